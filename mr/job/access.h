/* access.h - passes the owner, group, mode and ACLs of an output on to the one that replaces it. Each function does
 * nothing if there is no directory at `output`, and returns 0, or a negative error and `why`. */
#ifndef QFS_MR_JOB_ACCESS_H
#define QFS_MR_JOB_ACCESS_H

#include "base/base.h"

/* Restricts the new, empty directory of a job like its output. Whoever may not read the output then cannot read its
 * parts before they are published. */
int mr__access_restrict_job(const char *output, const char *directory, struct buf *why);

/* Gives the directory `fresh` the access and the extended attributes of `output`. Each file in it gets the access of
 * its namesake, or else of the first old part, or else what it would inherit if it were created in `output`. */
int mr__access_carry_over(const char *output, const char *fresh, struct buf *why);

#endif
