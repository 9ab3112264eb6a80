/* local.h - finds the ways in which the local files of a new service could change after they are copied and covered. */
#ifndef QFS_ADMIN_SERVICE_LOCAL_H
#define QFS_ADMIN_SERVICE_LOCAL_H

#include <fts.h>

#include "base/base.h"

/* Starts a walk that follows no links, or returns NULL. */
FTS *local_walk(const char *top);
/* Adds the inodes of a tree to a set. The result differs after any change to the tree. */
uint64_t local_survey(const char *top, struct omap *inodes);

/* Both print their errors and return exit codes. `point` is the mount point that has the tree. */

/* Refuses a writable file that has a further name outside the tree. */
int local_refuse_hard_links(const char *top, const char *point);
/* Refuses a process that reaches one of the inodes despite the cover. The caller's own descriptor does not count. */
int local_refuse_writers(const struct omap *inodes, const char *point, int own_fd);

#endif
