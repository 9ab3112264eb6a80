/* time_format.h - reads and prints times by the FORMAT[@YEAR][@ZONE][@earlier|@later] of a --type.
 *
 * A cell is valid if its time, printed with the format, gives the cell again. It may differ in letter case and spaces,
 * in the leading zero of a number that touches no other digit, and in how far a name or an offset is spelled out. */
#ifndef QFS_MR_CELLS_TIME_FORMAT_H
#define QFS_MR_CELLS_TIME_FORMAT_H

#include "mr/cells/date.h"

struct mr_time_format;

/* Returns NULL, or what it has expected. The caller frees `*out` in either case. */
const char *mr__time_format_new(struct slice text, struct mr_time_format **out);
/* `f` may be NULL. */
void mr__time_format_free(struct mr_time_format *f);

/* Returns false if the format lacks the day, month or year that the period would print. */
bool mr__time_format_has(const struct mr_time_format *f, enum mr_period period);

/* Reads the time that fills `cell`, and may continue in the first words of `rest`. Unless `spelled` is NULL, it appends
 * the time there as the format prints it, in UTC if the cell has an offset. */
enum mr_time_fault mr__time_format_read(const struct mr_time_format *f, struct slice cell, struct slice rest,
                                        struct mr_time *out, struct buf *spelled);

/* Takes a time that was read without an offset for a local one, if the format has a zone. */
enum mr_time_fault mr__time_format_place(const struct mr_time_format *f, struct mr_time *time);

/* Appends the usual formats that fit both cells, each with a NUL. */
void mr__time_formats_of(struct slice first, struct slice second, struct buf *out);

#endif
