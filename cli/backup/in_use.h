/* in_use.h - finds the programs that hold locks in a tree that is about to be rolled back. */
#ifndef QFS_CLI_IN_USE_H
#define QFS_CLI_IN_USE_H

#include "admin/backup/backup.h"
#include "cli/cli.h"

/* Returns 0 if no file at or below `path` can be locked, 1 if one may be, or an error. */
int in_use_suspect(struct cli_client *client, struct backup_cmd *cmd, const char *path);

/* Prints the lock holders of `files`, which are u64 inode numbers and get sorted. Each line starts with `prefix`.
 * Returns the number of lock holders, or an error. */
int in_use_report(struct cli_client *client, uint64_t timeout_ms, struct buf *files, const char *prefix);

/* The same for the locked keys at or below `path`, such as "/services/vault". It also warns of those that are elsewhere
 * in the same top directory of the volume, because one lock often guards all keys of a program. */
int in_use_report_keys(struct cli_client *client, uint64_t timeout_ms, const char *path, const char *prefix);

/* Warns of the holders of the volumes that contain `path` or lie below it. */
void in_use_report_volumes(struct cli_client *client, uint64_t timeout_ms, const char *path);

/* Both return 0 or an error, and raise *wait_ns to the time in which the holders of keys at or below `path` may still
 * write. The first keeps new holders away until the client is closed. The second ends and prints the present ones. */
int in_use_suspend_locking(struct cli_client *client, uint64_t timeout_ms, const char *path, uint64_t *wait_ns);
int in_use_end_sessions(struct cli_client *client, uint64_t timeout_ms, const char *path, uint64_t *wait_ns);

#endif
