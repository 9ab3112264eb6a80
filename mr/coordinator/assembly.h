/* assembly.h - links the results of attempts into the tree that becomes the output. */
#ifndef QFS_MR_COORDINATOR_ASSEMBLY_H
#define QFS_MR_COORDINATOR_ASSEMBLY_H

#include "mr/plan/results.h"

/* The caller sets all but the last field. */
struct mr_assembly {
    const char *tree;
    const char *replaced; /* the output whose access the results get; NULL without --replace */
    int (*link)(const char *from, const char *to);
    struct buf *why;
    struct buf directories; /* pairs of an attempt's directory and its copy in the tree; each ends in a NUL */
};

/* Returns 0, -EEXIST if the tree has that name or reserves it, or another negative error. */
int mr__assembly_add(struct mr_assembly *a, const struct mr_result *result);

/* Gives the directories their attributes and syncs them, unless `rc` is an error. Frees the assembly. */
int mr__assembly_finish(struct mr_assembly *a, int rc);

#endif
