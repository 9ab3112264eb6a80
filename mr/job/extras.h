/* extras.h - the settings of a job beyond those of struct mr_options. They are encoded after all other fields. */
#ifndef QFS_MR_JOB_EXTRAS_H
#define QFS_MR_JOB_EXTRAS_H

#include "mr/job/job.h"

/* Sets them from the options and the job's programs. Returns 0, or -EINVAL and `why`. */
int mr__extras_apply(struct job *j, const struct mr_settings *s, const struct programs *p, struct buf *why);

/* Reading fails if a field is invalid. */
void mr__extras_code(struct codec c, struct job *j);

#endif
