/* size.c - makes the kernel adopt a smaller file size before lseek(SEEK_END) uses it.
 *
 * No notification reduces the size, and the kernel ignores a GETATTR reply that crosses another update of the inode.
 * A notifier thread therefore calls statx(2) on the caller's descriptor until the kernel has accepted a reply. The
 * caller holds the inode lock meanwhile, so no local write competes. */
#include "mount/state.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

enum { ATTEMPTS_MAX = 32, PROC_PATH_MAX = 48 };

static bool refers_to(int dir, const char *name, dev_t device, uint64_t ino)
{
    struct statx st;
    return statx(dir, name, AT_STATX_DONT_SYNC, STATX_INO, &st) == 0 && st.stx_ino == ino &&
           makedev(st.stx_dev_major, st.stx_dev_minor) == device;
}

/* Returns false if the descriptor has been closed or the mount fails the call. */
static bool reload(int dir, const char *name, void *unused)
{
    for (int i = 0; i < ATTEMPTS_MAX; i++) {
        struct statx current, cached;
        if (statx(dir, name, AT_STATX_FORCE_SYNC, STATX_SIZE, &current) != 0) return false;
        if (statx(dir, name, AT_STATX_DONT_SYNC, STATX_SIZE, &cached) != 0) return false;
        if (cached.stx_size == current.stx_size) break;
    }
    return true;
}

bool mount__with_descriptor(pid_t caller, dev_t device, uint64_t ino, descriptor_fn *use, void *arg)
{
    char path[PROC_PATH_MAX];
    snprintf(path, sizeof path, "/proc/%d/fd", (int)caller);
    DIR *descriptors = opendir(path);
    if (!descriptors) return false;
    bool used = false;
    int dir = dirfd(descriptors);
    for (const struct dirent *entry; !used && (entry = readdir(descriptors));)
        used = refers_to(dir, entry->d_name, device, ino) && use(dir, entry->d_name, arg);
    closedir(descriptors);
    return used;
}

void mount__size_reload(pid_t caller, dev_t device, uint64_t ino)
{
    mount__with_descriptor(caller, device, ino, reload, NULL);
}
