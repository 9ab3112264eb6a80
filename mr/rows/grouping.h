/* grouping.h - the key that --by makes of a row, and the jobs that give its sorted groups to a program.
 *
 * Such a job runs the mapper sort. Its columns are those of --by, one for each --sort-key, and then those of --columns.
 * A stored key starts with the encoded group, which alone chooses the part, and its value is the reducer's line. */
#ifndef QFS_MR_ROWS_GROUPING_H
#define QFS_MR_ROWS_GROUPING_H

#include "mr/rows/context.h"
#include "mr/rows/rows.h"

/* Takes the cells of --by off the selected `row`, and appends them with TABs between. Returns false if the row is bad.
 */
bool mr__grouping_key(struct context *x, struct dialect d, struct slice *row, struct buf *space, struct buf *out);

/* Appends one such cell, which has the form of key_text.h. `rest` is the line after it. */
bool mr__grouping_cell(struct mr_rows *rows, const struct selection *s, size_t key, struct slice cell,
                       struct slice rest, struct buf *out);

/* Appends the rest of the reducer's line, from what mr__grouping_key() has left of the row. */
bool mr__grouping_value(struct context *x, struct slice row, struct buf *space, struct buf *out);

/* Adds a remedy to the problem of a cell in the file's `column`. */
void mr__grouping_advise(struct mr_rows *rows, uint32_t column, struct slice cell);

#endif
