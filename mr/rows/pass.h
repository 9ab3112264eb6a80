/* pass.h - the direct path of the built-in mappers through a table.
 *
 * It finds the fields of each ordinary row once, applies --where, and takes the row from those offsets to its totals or
 * to its encoded sort key. Every other row, and so every error, is left to the mapper, which gives the same pairs. */
#ifndef QFS_MR_ROWS_PASS_H
#define QFS_MR_ROWS_PASS_H

#include "mr/shuffle/collect.h"
#include "mr/rows/rows.h"

/* What the mapper does with the rows that pass --where. */
enum mr_aim {
    MR_AIM_OTHER,  /* The pass only drops rows. */
    MR_AIM_TOTALS, /* a summary, or the mapper identity before sum, count, min, max or mean */
    MR_AIM_SORT,   /* the mapper sort, also for sorted groups */
};

struct mr_pass;

/* Returns NULL if the job's options leave it nothing to do. The arguments are borrowed. */
struct mr_pass *mr__pass_new(enum mr_aim aim, struct mr_rows *rows, const struct selection *selection,
                             struct collect *out);
void mr__pass_free(struct mr_pass *p);

/* Takes the leading ordinary rows off `rest`, which starts at `offset` of the file. Returns true if the next row has
 * its shape and has passed --where, so that the mapper must not test or count its cells again. */
bool mr__pass_take(struct mr_pass *p, struct slice *rest, uint64_t offset);

/* Takes the current record, which the mapper has counted and rewritten as `row`. Returns false if it is not ordinary.
 * The contents of `row` may move. */
bool mr__pass_take_rewritten(struct mr_pass *p, struct buf *row);

#endif
