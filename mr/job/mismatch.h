/* mismatch.h - combinations of programs and formats that work, but do not give what the shell pipeline would. */
#ifndef QFS_MR_JOB_MISMATCH_H
#define QFS_MR_JOB_MISMATCH_H

#include "mr/job/job.h"

/* Adds a warning (warning.h) with advice for each one. */
void mr__mismatch_warn(const struct job *j, struct buf *warnings);

#endif
