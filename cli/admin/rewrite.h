/* rewrite.h - `quorumfs compression rewrite`: walks a tree, and has the leader rewrite its files step by step. */
#ifndef QFS_CLI_REWRITE_H
#define QFS_CLI_REWRITE_H

#include "cli/admin/tree.h"

/* Prints the progress, the result and any error. Returns an exit code. */
int rewrite_tree(struct cli_tree *tree, bool dry_run, bool json);

#endif
