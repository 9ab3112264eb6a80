/* slow_links.h (public) - a tiny filesystem in which every name is a symbolic link, whose target is decided when a
 * program follows it. It lets a server hand out a path before it knows where that path may lead. */
#ifndef QFS_MOUNT_SLOW_LINKS_H
#define QFS_MOUNT_SLOW_LINKS_H

#include <stddef.h>
#include <sys/types.h>

struct slow_links {
    /* Writes the target as a string, or returns a negative errno. It may block, and runs in several threads at once. */
    int (*resolve)(void *arg, pid_t caller, const char *name, char *target, size_t size);
    void *arg;
};

/* Mounts it, and serves it until the process exits. `links` must last as long.
 * Returns 0 or a negative errno. */
int slow_links_mount(struct slow_links *links, const char *point);
void slow_links_unmount(const char *point);

#endif
