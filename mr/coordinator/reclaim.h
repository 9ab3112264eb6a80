/* reclaim.h - takes back the space that the stopped runs of an output hold, so that one failed run does not make the
 * next one fail. */
#ifndef QFS_MR_COORDINATOR_RECLAIM_H
#define QFS_MR_COORDINATOR_RECLAIM_H

#include "base/base.h"

/* Returns true if a stopped run of this output has failed for lack of space, if fewer than `bytes` are free beside the
 * output, or if a quota refuses a small file there. */
bool mr__reclaim_is_needed(const char *output, uint64_t bytes);

/* Before a new job begins, removes the stopped runs that cannot be resumed, and the others if their space is needed.
 * Runs of `mr each` stay. Returns true if there are some, and their space is needed too (leftovers.h). */
bool mr__reclaim_runs(const char *output, const char *workdir);

/* A mount frees a deleted file only later. The first function notes the free space beside the output. The second waits
 * a few seconds at most, until it has grown by about `bytes`. */
uint64_t mr__reclaim_free_bytes(const char *output);
void mr__reclaim_await(const char *output, uint64_t before, uint64_t bytes);

/* A coordinator that fails writes this file beside `failed`, with one of the two words. */
#define MR_CAUSE_FILE  "cause"
#define MR_CAUSE_SPACE "space"
#define MR_CAUSE_OTHER "other"

#endif
