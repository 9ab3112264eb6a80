/* cells.h - writes the lines and pairs of a job as rows of CSV (RFC 4180, with LF line ends).
 *
 * A spreadsheet runs a cell that starts with =, +, - or @ as a formula, even in quotes. Such a cell gets an apostrophe
 * in front, unless it is a number or the job keeps formulas. */
#ifndef QFS_MR_TABLES_CELLS_H
#define QFS_MR_TABLES_CELLS_H

#include "mr/job/format.h"

/* Start with a zeroed one and set the first two fields. Each function appends one row to `out`. */
struct row_writer {
    const struct format *format;
    struct buf *out;
    size_t cells; /* of the current row */
    struct buf field, record;
};

void mr__row_of_header(struct row_writer *w);
void mr__row_of_line(struct row_writer *w, struct slice line);
void mr__row_of_pair(struct row_writer *w, struct slice key, struct slice value);
void mr__row_writer_free(struct row_writer *w);

/* Returns how the output header of a job with CSV output divides into cells. */
struct dialect mr__header_dialect(const struct format *f);

#endif
