/* size.c - makes the kernel adopt a smaller file size before lseek(SEEK_END) uses it.
 *
 * No notification reduces the size, and the kernel ignores a GETATTR reply that crosses another update of the inode.
 * A notifier thread therefore calls statx(2) on the caller's descriptor until the kernel has accepted a reply. The
 * caller holds the inode lock meanwhile, so no local write competes. */
#include "mount/caller/thread.h"
#include "mount/state.h"

#include <fcntl.h>
#include <sys/stat.h>

enum { ATTEMPTS_MAX = 32 };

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

void mount__size_reload(pid_t caller, dev_t device, uint64_t ino)
{
    thread__with_descriptor(caller, device, ino, reload, NULL);
}
