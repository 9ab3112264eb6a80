/* helper.h - the thread that makes the system calls of a replay.
 *
 * The helper reads each order as an attribute of the mount's root. It therefore acts only on a filesystem that has
 * just recognized it. It works in a private copy of the mount, so it neither keeps umount(8) from succeeding nor enters
 * the filesystems that are mounted inside. */
#ifndef QFS_MOUNT_INOTIFY_HELPER_H
#define QFS_MOUNT_INOTIFY_HELPER_H

#include <sys/types.h>

#include "mount/inotify/plan.h"

/* The errno of the previous order follows in the name. An empty value dismisses the helper. */
#define HELPER_XATTR "system.quorumfs.replay."

struct helper_order {
    enum replay_action action;
    bool directory;
    struct helper_place {
        uint64_t node;
        char path[FS_NAME_MAX + 1]; /* relative to the node; empty for the node itself */
    } target, destination;
};

struct helper_config {
    const char *point;
    dev_t device;
    int32_t *thread; /* holds the helper's thread id while it uses the mount, and otherwise 0 */
};

/* Carries out orders until it is dismissed. Returns 0 or a negative errno. */
int helper__run(const void *config);
/* Returns whether this process has the privileges for that. */
bool helper__permitted(void);

#endif
