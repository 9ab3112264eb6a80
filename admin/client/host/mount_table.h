/* mount_table.h - finds quorumfs mounts in the kernel's table. Nothing here calls into a mount, which could block for
 * as long as its cluster is unavailable. */
#ifndef QFS_CLUSTER_MOUNT_TABLE_H
#define QFS_CLUSTER_MOUNT_TABLE_H

#include <limits.h>
#include <stdbool.h>
#include <sys/types.h>

struct mount_entry {
    char source[PATH_MAX], point[PATH_MAX];
    char bound[PATH_MAX]; /* of a bind mount: its directory within the original mount; otherwise "" */
    bool read_only;
    uid_t owner; /* who has mounted it */
    dev_t device;
};

/* Finds the innermost quorumfs mount that contains `path`, which is absolute and has no symbolic links. */
bool mount_table_find(const char *path, struct mount_entry *out);
/* Returns true if a path of this machine, which need not exist, leads into a quorumfs mount. `rest` gets the part below
 * the mount point, as "/a/b" or "". Within quorumfs, which may not respond, only the symbolic links that precede a
 * ".." are followed, because the path would otherwise name another directory than it does for the kernel. */
bool mount_table_locate(const char *path, struct mount_entry *out, char rest[PATH_MAX]);
/* Passes each quorumfs mount that no other mount covers. */
void mount_table_each(void (*visit)(void *arg, const struct mount_entry *mount), void *arg);
bool mount_table_in_fstab(const char *point);
/* Passes the source and the point of each quorumfs mount that fstab starts at boot, and that is not mounted. */
void mount_table_each_missing(void (*visit)(void *arg, const char *source, const char *point), void *arg);
/* Finds the mount of which a bind mount shows a part. */
bool mount_table_original(const struct mount_entry *bind, struct mount_entry *out);
/* Returns 1 if the device is mounted in the mount namespace of a process, 0 if not, and -1 if that is unknown. */
int mount_table_has_device(pid_t pid, dev_t device);

#endif
