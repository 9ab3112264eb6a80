/* unchanged.h - decides whether an input file still has the bytes that its job was planned for. */
#ifndef QFS_MR_PLAN_UNCHANGED_H
#define QFS_MR_PLAN_UNCHANGED_H

#include "mr/plan/split.h"

/* Computes the mark (growing.h) of a file's first `size` bytes, which is never 0. Returns 0 or a negative error. */
int mr__input_mark(int fd, uint64_t size, uint64_t *mark);

/* Both return 0, -ESTALE if the file has changed, or another negative error. A negative `fd` stands for errno. */
int mr__input_check(const struct input_file *file, int fd);
int mr__input_check_path(const struct input_file *file, const char *path);

/* Describes the error of a check, with the next step, and returns it. */
int mr__input_explain(const struct input_file *file, const struct format *f, int err, struct buf *why);

/* Returns true if the file was changed, renamed or deleted. An absent file may be on a disk that is not mounted, so it
 * counts only if its directory has changed since the job began. */
bool mr__input_has_changed(const struct input_file *file, int64_t began_ns);

/* Returns that time for the job in this directory, or INT64_MAX if it is unknown. */
int64_t mr__job_began(const char *job_dir);

#endif
