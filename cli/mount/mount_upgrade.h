/* mount_upgrade.h - `quorumfs mount --upgrade`, which asks a running mount to replace its process. */
#ifndef QFS_CLI_MOUNT_UPGRADE_H
#define QFS_CLI_MOUNT_UPGRADE_H

/* Prints the result and returns the exit code. */
int mount_upgrade_command(const char *path);

#endif
