/* csv_output.h - writes the lines and pairs of a job as rows of CSV (RFC 4180, with LF line ends).
 *
 * A spreadsheet runs a cell that starts with =, +, - or @ as a formula, even in quotes. Such a cell gets an apostrophe
 * in front, unless it is a number or the job keeps formulas. */
#ifndef QFS_MR_JOB_CSV_OUTPUT_H
#define QFS_MR_JOB_CSV_OUTPUT_H

#include "mr/cells/fields.h"

/* How the lines and pairs that reach a part divide into the cells of CSV output. The values are stored. */
enum cell_source {
    CELLS_NONE,        /* the output is not CSV */
    CELLS_TABS,        /* at each TAB */
    CELLS_QUOTED_TABS, /* at the TABs outside quotes */
    CELLS_RECORDS,     /* as the records of the input do */
    CELLS_IDENTITY,    /* likewise, but the mapper identity has cut each record into a pair */
    CELLS_TOTALS,      /* the keys are cut from the input, and each value is one cell */
};

/* With CELLS_IDENTITY, this byte ends a value that is one cell but might pass for none or several. No record ends so.
 */
#define MR_CELL_MARK '\n'

/* CSV output is a form of MR_OUT_LINES. */
struct csv_format {
    enum cell_source cells;
    bool keeps_formulas;
};

/* Start with a zeroed one and set the first two fields. Each function appends one row to `out`. */
struct row_writer {
    const struct format *format;
    struct buf *out;
    size_t cells; /* of the current row */
    struct buf field, record;
    uint64_t lines;
    uint64_t formulas, formula_line; /* the cells that got an apostrophe, and the line of the first */
    struct buf formula;              /* its text */
};

void mr__row_of_header(struct row_writer *w);
void mr__row_of_line(struct row_writer *w, struct slice line);
void mr__row_of_pair(struct row_writer *w, struct slice key, struct slice value);
void mr__row_writer_free(struct row_writer *w);

/* Returns how the output header of a job with CSV output divides into cells. */
struct dialect mr__header_dialect(const struct format *f);

#endif
