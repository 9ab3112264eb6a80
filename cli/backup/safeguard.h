/* safeguard.h - what a command checks before it deletes or replaces the files of a volume.
 *
 * The target must have one meaning (scope_target()), and its service must be stopped. An archive must be whole and
 * belong to the volume (admin/backup/replacing.h). There must be a way back, unless the user gives --no-undo: rollbacks
 * and restores take a snapshot, and a deletion looks for one. The functions print their errors, and return exit codes.
 */
#ifndef QFS_CLI_BACKUP_SAFEGUARD_H
#define QFS_CLI_BACKUP_SAFEGUARD_H

#include "cli/cli.h"

/* Refuses a volume whose service should run, whether or not it does. Call it before you hold the volume, which would
 * evict a silent machine. */
int safeguard_volume(struct cli_client *client, uint64_t timeout_ms, uint64_t volume);
/* The same for a path in the cluster. It accepts one that is no volume. */
int safeguard_path(struct cli_client *client, uint64_t timeout_ms, const char *path);
/* Appends the name and date of the newest snapshot of the cluster that has files of the volume, if there is one. */
int safeguard_find_copy(struct cli_client *client, uint64_t timeout_ms, const struct fs_volume *volume,
                        struct buf *out);

#endif
