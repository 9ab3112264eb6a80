/* in_use.h - finds the programs that hold locks in a tree that is about to be rolled back. */
#ifndef QFS_CLI_IN_USE_H
#define QFS_CLI_IN_USE_H

#include "cli/cli.h"

/* Prints the lock holders of `files`, which are u64 inode numbers and get sorted. Each line starts with `prefix`.
 * Returns the number of lock holders, or an error. */
int in_use_report(struct cli_client *client, uint64_t timeout_ms, struct buf *files, const char *prefix);

/* The same for the locked keys at or below `path`, such as "/services/vault". It also warns of those that are elsewhere
 * in the same top directory of the volume, because one lock often guards all keys of a program. */
int in_use_report_keys(struct cli_client *client, uint64_t timeout_ms, const char *path, const char *prefix);
/* Ends the sessions that hold keys at or below `path`, and prints them. It waits for their lock delays, in which
 * their programs may still write, and no successor gets the keys for as long again. Returns 0 or an error. */
int in_use_end_sessions(struct cli_client *client, uint64_t timeout_ms, const char *path);

#endif
