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

/* Returns the offset that the zone of the format has when its clocks show this time. That is 0 only if the time has one
 * reading, which is that of UTC. */
int mr__time_format_offset(const struct mr_time_format *f, const struct mr_time *local);

/* A packed time is its second, and which of its month, day and hour lack their leading zero. */
#define MR_SPELLINGS 8

/* Packs the time of a cell into a number with the same order. Returns false if that would not give the cell again. */
bool mr__time_format_pack(const struct mr_time_format *f, struct slice cell, const struct mr_time *time,
                          int64_t *packed, struct buf *space);
/* Appends that cell. */
void mr__time_format_unpack(const struct mr_time_format *f, int64_t packed, struct buf *out);
struct mr_time mr__time_format_instant(int64_t packed);

/* Appends the usual formats that fit both cells, each with a NUL. */
void mr__time_formats_of(struct slice first, struct slice second, struct buf *out);

#endif
