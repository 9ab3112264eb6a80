/* header.h - what a job derives from the header of its input: the positions of named columns, the header of its parts,
 * and the check that all files have the same columns. */
#ifndef QFS_MR_ROWS_HEADER_H
#define QFS_MR_ROWS_HEADER_H

#include "mr/job/columns.h"
#include "mr/job/job.h"
#include "mr/plan/split.h"
#include "mr/rows/rows.h"

/* Reads the first header of a new job's input, and completes the job's format. Returns 0, or an error and `why`. */
int mr__header_plan(struct job *j, struct plan *plan, struct buf *why);

/* For a table whose files are all empty, returns -EINVAL and `why` if the job needs their header, and otherwise 0. */
int mr__header_refuse_absence(const struct format *f, const struct plan *plan, struct buf *why);

/* Compares the header of a file with the job's, and resolves --columns for that file. Returns 0, or -EINVAL and `why`.
 * The caller zeroes `selection` and frees it in either case. */
int mr__header_check(const struct program *map, const struct program_context *c, const struct split_reader *in,
                     struct selection *selection, struct buf *why);

/* Returns the highest column of the file that the mapper selects, sorts or groups by, or 0. */
uint32_t mr__header_last_used(const struct mr_app *app, const struct selection *selection, const struct mr_rows *rows);

/* Declares the columns by which the mapper `app` groups its rows. */
void mr__header_keys(const struct mr_app *app, const struct selection *selection, struct mr_rows *rows);

/* Declares the columns that the mapper `app` sums or sorts as numbers. Returns -EINVAL and `why` if the header has a
 * number there, and otherwise 0. */
int mr__header_numbers(const struct mr_app *app, const struct selection *selection, struct mr_rows *rows,
                       struct buf *why);

#endif
