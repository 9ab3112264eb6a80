/* tree.h - walks a file or directory that --file names, in the same order on every machine. */
#ifndef QFS_MR_JOB_TREE_H
#define QFS_MR_JOB_TREE_H

#include "base/base.h"

#define MR_TREE_ENTRIES_MAX 10000U

struct mr_tree_entry {
    const char *path;
    const char *suffix; /* what follows the root in `path`: "" or "/a/b" */
    bool is_directory;
    uint32_t mode;
};

/* Returns 0 or a negative errno, which ends the walk. */
typedef int mr_tree_fn(void *arg, const struct mr_tree_entry *entry);

/* Visits `root` and everything below it, each directory before its entries. Symbolic links are followed, because other
 * machines may lack their targets. On failure, it appends the path and the cause to `why`, unless that is NULL. */
int mr__tree_walk(const char *root, mr_tree_fn *visit, void *arg, struct buf *why);

#endif
