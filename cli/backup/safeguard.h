/* safeguard.h - what a command checks before it deletes or replaces the files of a volume.
 *
 * The target must have one meaning (scope_target()), and its service must be stopped. An archive must be whole and
 * belong to the volume (admin/backup/replacing.h). There must be a way back, unless the user gives --no-undo: rollbacks
 * and restores take a snapshot, and a deletion looks for one. The functions print their errors, and return exit codes.
 */
#ifndef QFS_CLI_BACKUP_SAFEGUARD_H
#define QFS_CLI_BACKUP_SAFEGUARD_H

#include "admin/client/scope.h"
#include "admin/client/volumes.h"
#include "cli/cli.h"

/* Refuses a volume whose service should run, whether or not it does. Call it before you hold the volume, which would
 * evict a silent machine. */
int safeguard_volume(struct cli_client *client, uint64_t timeout_ms, uint64_t volume);
/* The same for a path in the cluster. It accepts one that is no volume. */
int safeguard_path(struct cli_client *client, uint64_t timeout_ms, const char *path);
/* Refuses to delete a volume with --no-standby that the former source may have files in. That site would keep them, and
 * stop copying. It accepts a path that is no volume. */
int safeguard_other_site(struct volumes *v, const char *path);
/* Returns 1 if anything but directories is below this one, which may be in a snapshot, 0 if not, or a negative error
 * that it has not printed. */
int safeguard_has_file(struct cli_client *client, uint64_t timeout_ms, uint64_t directory);
/* Describes the newest snapshot of the cluster that has a file of the volume, with the volume's path there, if any. */
int safeguard_find_copy(struct cli_client *client, uint64_t timeout_ms, struct scope *scope,
                        const struct fs_volume *volume, struct buf *out);

#endif
