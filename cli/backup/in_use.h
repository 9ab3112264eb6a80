/* in_use.h - finds the programs that hold locks in a tree that is about to be rolled back. */
#ifndef QFS_CLI_IN_USE_H
#define QFS_CLI_IN_USE_H

#include "cli/cli.h"

/* Prints the lock holders of `files`, which are u64 inode numbers and get sorted. Each line starts with `prefix`.
 * Returns the number of lock holders, or an error. */
int in_use_report(struct cli_client *client, uint64_t timeout_ms, struct buf *files, const char *prefix);

#endif
