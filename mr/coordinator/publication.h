/* publication.h - publishes an output of files with their own names: the results of final map tasks, or what reducers
 * have written into $MR_FILES. Functions that return an int return 0, or a negative error and `why`. */
#ifndef QFS_MR_COORDINATOR_PUBLICATION_H
#define QFS_MR_COORDINATOR_PUBLICATION_H

#include "mr/coordinator/coord.h"
#include "mr/coordinator/ticker.h"
#include "mr/plan/results.h"

/* Returns true if a finished reduce task still has all files that it has named. */
bool mr__publication_has_named_files(const struct run *r, uint32_t task);

/* Returns the directory of the task's attempt that counts. The caller frees it. */
char *mr__publication_directory(const struct run *r, uint32_t task);

/* The fields after `arg` start as zero, and cover all tasks that were walked. */
struct mr_publication_walk {
    mr_result_fn *visit;
    void *arg;
    struct stat attempts; /* of that directory, which has the job's owner and group */
    uint64_t checksum;
    bool has_other_owners;
};

/* Gives the results of a task to the job's user, visits them, and checks that they are complete. */
int mr__publication_walk(const struct run *r, uint32_t task, struct mr_publication_walk *w, struct buf *why);

/* Links the files of the attempts that count into one tree, and publishes it like mr__output_publish(). */
int mr__publish_files(struct run *r, struct counters *all, struct mr_ticker *ticker, struct buf *why);

/* Does the same with the parts, and with the named files if there are any. */
int mr__publish_parts(struct run *r, struct counters *all, struct buf *why);

#endif
