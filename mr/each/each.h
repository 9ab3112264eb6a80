/* each.h - the command and the file names of `mr each`.
 *
 * Such a job has one map task for each file and no reduce task. An attempt writes into a directory of its own
 * (results.h). The job's mapper is the command as a shell would read it, which serves only for messages and to find the
 * files that it names. */
#ifndef QFS_MR_EACH_EACH_H
#define QFS_MR_EACH_EACH_H

#include "mr/job/job.h"
#include "mr/plan/document.h"

/* Returns the digest of the file's task: its version, and in an update also its contents unless it is very large. */
uint64_t mr__each_digest(const struct job *j, const struct input_file *file);

/* Returns true if the file is still what it was when it had this stamp and digest. A stamp of 0 is not compared. */
bool mr__each_is_current(const struct job *j, const struct input_file *file, uint64_t stamp, uint64_t digest);

/* Returns true if the command has {out} or {out.}. */
bool mr__each_names_output(const struct job *j);

/* Returns the command with its placeholders replaced, as a vector that ends in NULL. One free() releases it. */
char **mr__each_expand(const struct job *j, const char *input, const char *output);

/* Appends the command for this file as a shell would read it, with its output in `directory`. */
void mr__each_describe(struct buf *out, const struct job *j, const struct input_file *file, const char *directory);

/* Warns about likely mistakes in the command, and refuses files whose outputs would have one name. Returns 0, or a
 * negative error and `why`. */
int mr__each_check(const struct job *j, struct plan *plan, struct buf *why);

/* The part of that check which needs no plan. */
int mr__each_check_command(const struct job *j, struct buf *why);

#endif
