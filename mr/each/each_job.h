/* each_job.h - what the coordinator does differently for `mr each` (each.h). */
#ifndef QFS_MR_EACH_EACH_JOB_H
#define QFS_MR_EACH_EACH_JOB_H

#include "mr/coordinator/publication.h"

/* Fails if the command writes beside its input, or writes nothing in place of earlier results.
 * Returns 0, or -ECANCELED and `why`. */
int mr__each_check_empty(const struct run *r, const struct counters *all, struct buf *why);

#endif
