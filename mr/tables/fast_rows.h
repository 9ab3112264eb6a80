/* fast_rows.h - the fast path of a summary, and of the mapper identity before sum, count, min, max and mean. It takes
 * ordinary rows from the input straight to their totals. Every other row, and so every error and warning, is left to
 * the mapper. */
#ifndef QFS_MR_TABLES_FAST_ROWS_H
#define QFS_MR_TABLES_FAST_ROWS_H

#include "mr/tables/groups.h"
#include "mr/tables/rows.h"

struct mr_fast_rows;

/* Returns NULL if the job's options leave no row ordinary. The arguments are borrowed. */
struct mr_fast_rows *mr__fast_rows_new(struct mr_rows *rows, const struct selection *selection, struct collect *out);
void mr__fast_rows_free(struct mr_fast_rows *fast);

/* Starts a chunk that lies at `offset` of the file. */
void mr__fast_rows_begin(struct mr_fast_rows *fast, struct slice chunk, uint64_t offset);
/* Takes the leading ordinary rows off the rest of that chunk. */
struct slice mr__fast_rows_take(struct mr_fast_rows *fast, struct slice rest);

/* Takes the current record, which the mapper has counted and rewritten as `row`. Returns false if it is not ordinary.
 * The contents of `row` may move. */
bool mr__fast_rows_take_one(struct mr_fast_rows *fast, struct buf *row);

#endif
