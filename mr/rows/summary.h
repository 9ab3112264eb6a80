/* summary.h - reads the cells of a row for a summary: its keys, and then its values. */
#ifndef QFS_MR_ROWS_SUMMARY_H
#define QFS_MR_ROWS_SUMMARY_H

#include "mr/shuffle/fold.h"
#include "mr/rows/rows.h"

struct mr_summary_row {
    const struct mr_query *query;
    struct mr_rows *rows;
    const struct selection *selection;
    struct mr_cell *cells; /* The text of a key has the form that it has in the result. */
    struct buf *texts;     /* for each cell */
    struct buf key, space;
};

/* The arguments are borrowed. */
struct mr_summary_row *mr__summary_row_new(const struct mr_query *q, struct mr_rows *rows,
                                           const struct selection *selection);
void mr__summary_row_free(struct mr_summary_row *r);

/* Reads one cell from its field, after which the line has `rest`. Returns false and a `problem` if the row is bad. */
bool mr__summary_read(struct mr_summary_row *r, size_t index, struct slice field, struct slice rest);
/* Adds the row, once all its cells are read. */
void mr__summary_add(struct mr_summary_row *r, struct mr_folder *folder);

#endif
