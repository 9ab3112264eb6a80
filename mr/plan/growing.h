/* growing.h - --growing: reads a log only as far as it was complete when the job was planned.
 *
 * The plan gives such a file the size of its complete records, and a mark. The mark is a hash of the inode number and
 * of the first and last 64 KiB of those records. It takes the place of the size and the mtime in every later check. */
#ifndef QFS_MR_PLAN_GROWING_H
#define QFS_MR_PLAN_GROWING_H

#include "mr/plan/split.h"

/* Shortens and marks the files of a plan that has no splits yet. Returns 0, or a negative error and `why`. */
int mr__growing_plan(struct plan *p, const struct format *f, const struct plan_options *o, struct buf *why);

/* Appends to a job's summary how many bytes it has left unread. */
void mr__growing_report(const struct plan *p, bool json, struct buf *summary);

#endif
