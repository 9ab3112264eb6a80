/* extras.h - the settings of a job beyond those of struct mr_options. They are encoded after all other fields. */
#ifndef QFS_MR_JOB_EXTRAS_H
#define QFS_MR_JOB_EXTRAS_H

#include "mr/job/job.h"

/* Returns the built-in program, other than sum, that gets the mapper's values. */
enum mr_summary mr__job_summary(const struct job *j);

/* Reading fails if a field is invalid. */
void mr__extras_code(struct codec c, struct job *j);

#endif
