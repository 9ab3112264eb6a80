/* each_job.h - what the coordinator does differently for `mr each` (mr/job/each.h). */
#ifndef QFS_MR_COORDINATOR_EACH_JOB_H
#define QFS_MR_COORDINATOR_EACH_JOB_H

#include "mr/coordinator/coord.h"
#include "mr/job/journal.h"

/* Appends the commands that the job would run. */
void mr__each_dry_run(const struct run *r, struct buf *out);

/* Makes a resumed job accept the file as it is now, because the user may have repaired it. */
void mr__each_refresh_input(struct plan *plan, size_t task);

/* Returns true if a finished task still counts: it skipped nothing, its input is unchanged and its files are there. */
bool mr__each_is_kept(const struct run *r, const struct journal_entry *entry, const struct counters *reported);

/* Links the files of the attempts that count into one tree, and publishes it like mr__output_publish(). */
int mr__each_publish(struct run *r, struct counters *all, struct buf *why);

#endif
