/* helper.c - see helper.h.
 *
 * The helper opens directories by file handle, because a successor does not know their paths. That is why the option
 * needs root. */
#include "mount/inotify/helper.h"

#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "mount/kernel/inspector.h"
#include "util/syscalls.h"

static int move(int dir, const struct helper_order *order)
{
    int to = inspector__open_node(AT_FDCWD, order->destination.node, O_PATH);
    int result = to < 0 ? -1 : renameat(dir, order->target.path, to, order->destination.path), err = errno;
    if (to >= 0) close(to);
    errno = err;
    return result;
}

static int open_and_close(int dir, const struct helper_place *place)
{
    const int flags = O_WRONLY | O_NONBLOCK | O_CLOEXEC;
    int fd = place->path[0] ? openat(dir, place->path, flags | O_NOFOLLOW)
                            : inspector__open_node(AT_FDCWD, place->node, flags);
    return fd < 0 ? -1 : close(fd);
}

/* The kernel reports a change of the mtime alone as MODIFY, and a change of both times as ATTRIB. */
static int call(int dir, const struct helper_order *order)
{
    static const struct timespec only_mtime[] = {{.tv_nsec = UTIME_OMIT}, {.tv_nsec = UTIME_NOW}};
    const char *path = order->target.path;
    switch (order->action) {
    case REPLAY_CREATE:
        return order->directory ? mkdirat(dir, path, 0) : mknodat(dir, path, S_IFREG, 0);
    case REPLAY_DELETE:
        return unlinkat(dir, path, order->directory ? AT_REMOVEDIR : 0);
    case REPLAY_MOVE:
        return move(dir, order);
    case REPLAY_CLOSE:
        return open_and_close(dir, &order->target);
    case REPLAY_RESTORE:
        return statx(dir, path, AT_SYMLINK_NOFOLLOW | AT_STATX_DONT_SYNC, 0, &(struct statx){0});
    default:
        return utimensat(dir, path, order->action == REPLAY_MODIFY ? only_mtime : NULL,
                         AT_SYMLINK_NOFOLLOW | AT_EMPTY_PATH);
    }
}

/* Returns an errno. */
static int carry_out(const struct helper_order *order)
{
    int dir = inspector__open_node(AT_FDCWD, order->target.node, O_PATH);
    int err = dir >= 0 && call(dir, order) == 0 ? 0 : errno;
    if (dir >= 0) close(dir);
    return err;
}

/* With the path ".", the kernel would check the root's permissions, and so request its attributes, for each order. */
static int serve(void)
{
    struct helper_order order;
    char name[sizeof HELPER_XATTR + 16];
    const char *root = access("/proc/thread-self", F_OK) == 0 ? "/proc/thread-self/cwd" : ".";
    for (int err = 0;; err = carry_out(&order)) {
        snprintf(name, sizeof name, HELPER_XATTR "%d", err);
        ssize_t size = getxattr(root, name, &order, sizeof order);
        if (size != sizeof order) return size < 0 ? -errno : 0;
    }
}

static int enter(int tree, dev_t device)
{
    struct statx st;
    struct mount_attr attr = {.attr_clr = MOUNT_ATTR_RDONLY, .propagation = MS_PRIVATE};
    if (statx(tree, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, 0, &st) != 0) return -errno;
    if (makedev(st.stx_dev_major, st.stx_dev_minor) != device) return -ENODEV;
    if (sys_mount_setattr(tree, &attr, sizeof attr) != 0) return -errno;
    return unshare(CLONE_FS) == 0 && fchdir(tree) == 0 ? 0 : -errno;
}

int helper__run(const void *arg)
{
    const struct helper_config *config = arg;
    int tree = sys_open_tree(AT_FDCWD, config->point, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_NO_AUTOMOUNT);
    if (tree < 0) return -errno;
    __atomic_store_n(config->thread, gettid(), __ATOMIC_SEQ_CST);
    int err = enter(tree, config->device);
    if (!err) {
        err = serve();
        if (chdir("/") != 0) err = -errno;
    }
    close(tree);
    __atomic_store_n(config->thread, 0, __ATOMIC_SEQ_CST);
    return err;
}

/* The call checks the privilege before it rejects these arguments. */
bool helper__permitted(void)
{
    if (sys_mount_setattr(-1, &(struct mount_attr){0}, sizeof(struct mount_attr)) != 0 &&
        (errno == EPERM || errno == ENOSYS))
        return false;
    return inspector__may_open_nodes();
}
