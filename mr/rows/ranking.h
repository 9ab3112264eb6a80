/* ranking.h - applies --sort-key and --limit to the rows of a summary, inside its only reduce task. */
#ifndef QFS_MR_ROWS_RANKING_H
#define QFS_MR_ROWS_RANKING_H

#include "mr/job/programs/program.h"
#include "mr/shuffle/shuffle.h"

/* Returns the sink for the summary. `space` has the memory for the rows, and names the files to which they spill. */
struct sink *mr__ranking_new(const struct program_context *c, const struct merge_options *space);
/* Writes the rows to `out` unless `rc` is an error, and frees the ranking. Returns 0, or a negative error and `why`. */
int mr__ranking_finish(struct sink *ranking, int rc, struct sink *out, struct buf *why);

#endif
