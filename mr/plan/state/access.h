/* access.h - passes the owner, group, mode and ACLs of an output on to the one that replaces it. The first two
 * functions do nothing if there is no directory at `output`, and return 0, or a negative error and `why`. */
#ifndef QFS_MR_PLAN_ACCESS_H
#define QFS_MR_PLAN_ACCESS_H

#include <sys/stat.h>

#include "mr/plan/state/jobdir.h"
#include "mr/plan/results.h"

/* Restricts the new, empty directory of a job like its output. Whoever may not read the output then cannot read its
 * parts before they are published. */
int mr__access_restrict_job(const char *output, const char *directory, struct buf *why);

/* Gives the directory `fresh` the access and the extended attributes of `output`, and applies mr__access_succeed() to
 * the job's records in it. If it has parts rather than results of `mr each`, they are included. */
int mr__access_carry_over(const char *output, const char *fresh, bool has_parts, struct buf *why);

/* Gives the file `fresh` the access of `name` in `output`, or else of the first old part, or else what it would inherit
 * if it were created there. */
int mr__access_succeed(const char *fresh, const char *output, const char *name, struct buf *why);

/* Gives the directory `to` the mode, ACLs and times of `from`, and its owner, group and other extended attributes as
 * far as that is permitted. Returns 0 or a negative error. */
int mr__access_copy_directory(const char *from, const char *to);

/* These give a result of an attempt, or its copy `fresh`, the access of its predecessor in `output`. If its command has
 * made it private or executable, it stays so. */
int mr__access_replace_file(const struct mr_result *result, const char *output, struct buf *why);
int mr__access_replace_directory(const struct mr_result *result, const char *output, const char *fresh,
                                 struct buf *why);

/* Creates `target` like the result. If it exists, or inherits a default ACL or a group, it only becomes as private as
 * the command has made the result. Root gives it to the owner of its parent. Returns 0 or a negative error. */
int mr__access_update_directory(const struct mr_result *result, const char *target);

/* If root has finished a job for a user who owns both the output and its parent, gives that user the job's directories,
 * so that the user's next job can remove them. */
void mr__access_hand_over_job(const struct jobdir *job);
/* Returns true if that applies to a job in this place, because root runs it in the directory of another user. */
bool mr__access_is_guest(const char *path);

/* A worker may run as another user or group than its job. Gives a file the owner and group of `job` where it has those
 * of `worker`. Returns false if that is not permitted. */
bool mr__access_adopt(const char *path, const struct stat *file, const struct stat *worker, const struct stat *job);

/* Does the same for a part in the job's directory `attempts`. */
bool mr__access_adopt_part(const char *path, const char *attempts);

void mr__access_warn_of_owners(const char *output);

#endif
