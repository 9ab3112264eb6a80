/* tree.h - connects to the cluster of a PATH operand, and finds the file or directory that it names there. */
#ifndef QFS_CLI_TREE_H
#define QFS_CLI_TREE_H

#include "admin/client/scope.h"

struct cli_tree {
    const char *spec; /* of the cluster, or NULL */
    uint64_t timeout_ms;
    bool absolute; /* The path starts at the root of the cluster, and never leads into a mount. */

    /* The caller zeroes the rest. */
    struct scope scope;
    struct cli_client client;
    struct fs_attr top;
    struct buf start; /* the path in the cluster, as "/a/b", or empty for the root */
    struct buf path;  /* scratch space */
};

/* `given` is a path in a mount or in the cluster, or NULL for the root. Prints its errors, and returns an exit code. */
int cli_tree_open(struct cli_tree *tree, const char *command, const char *given);
/* Is also needed after a failure. */
void cli_tree_close(struct cli_tree *tree);

#endif
