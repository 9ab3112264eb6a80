/* define.h - makes a job from the user's options. */
#ifndef QFS_MR_DEFINE_DEFINE_H
#define QFS_MR_DEFINE_DEFINE_H

#include "mr/job/job.h"

/* Checks the options that concern every task and opens the programs once to see that they are there. 0 or a negative
 * error and `why`. `s` may be NULL. */
int mr__job_make(const struct mr_options *o, const struct mr_settings *s, struct job *out, struct buf *why);

#endif
