/* attach.c - attaches a FUSE session to its mount point with the requested kernel flags, and changes them later. */
#include "mount/ops/ops.h"
#include "mount/state.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

static unsigned long kernel_flags(const struct mount_options *o)
{
    unsigned long flags = MS_NOATIME; /* Reading never updates the access time. */
    if (o->readonly) flags |= MS_RDONLY;
    if (o->noexec) flags |= MS_NOEXEC;
    if (!o->suid) flags |= MS_NOSUID;
    if (!o->dev) flags |= MS_NODEV;
    if (o->nosymfollow) flags |= MS_NOSYMFOLLOW;
    if (o->sync) flags |= MS_SYNCHRONOUS;
    if (o->dirsync) flags |= MS_DIRSYNC;
    return flags;
}

int mount__attach_options(const struct mount_options *o, char **list)
{
    int bad = fuse_opt_add_opt(list, o->readonly ? "ro" : "rw");
    if (o->noexec) bad |= fuse_opt_add_opt(list, "noexec");
    if (o->suid) bad |= fuse_opt_add_opt(list, "suid");
    if (o->dev) bad |= fuse_opt_add_opt(list, "dev");
    if (o->sync) bad |= fuse_opt_add_opt(list, "sync");
    if (o->dirsync) bad |= fuse_opt_add_opt(list, "dirsync");
    return bad | fuse_opt_add_opt(list, "noatime");
}

int mount__adopt(struct fuse_session *se, int fd)
{
    char path[32];
    snprintf(path, sizeof path, "/dev/fd/%d", fd);
    if (fuse_session_mount(se, path) == 0) return 0;
    fuse_log(FUSE_LOG_ERR, "libfuse %s does not accept an open descriptor\n", fuse_pkgversion());
    close(fd);
    return -EBADF;
}

/* libfuse 3.14 does not know nosymfollow. A remount could add the flag, but not to the copies of the mount in other
 * namespaces. So this function calls mount(2) itself and gives libfuse the descriptor. */
static int attach_directly(struct fuse_session *se, const char *point, const struct mount_options *o)
{
    char data[256];
    int fd = open("/dev/fuse", O_RDWR | O_CLOEXEC);
    if (fd < 0) return -errno;
    snprintf(data, sizeof data, "fd=%d,rootmode=%o,user_id=%u,group_id=%u,default_permissions,max_read=%u%s", fd,
             S_IFDIR, getuid(), getgid(), MOUNT_IO_MAX, o->allow_other ? ",allow_other" : "");
    if (mount(o->fsname ? o->fsname : "quorumfs", point, MOUNT_TYPE, kernel_flags(o), data) != 0) {
        int err = -errno;
        fuse_log(FUSE_LOG_ERR, "the kernel refused the mount: %s\n", err_text(err));
        close(fd);
        return err;
    }
    int err = mount__adopt(se, fd);
    if (err) mount_abort(point, mount__place_device(point));
    return err;
}

/* fusermount3 writes its reason for a refusal to stderr, which a background mount has closed. The text is captured and
 * passed to the libfuse log. */
static int attach_through_libfuse(struct fuse_session *se, const char *point)
{
    char text[512] = "";
    int saved = fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, 0);
    int capture = saved < 0 ? -1 : memfd_create("fusermount3-stderr", MFD_CLOEXEC);
    if (capture >= 0) dup2(capture, STDERR_FILENO);
    int err = fuse_session_mount(se, point) == 0 ? 0 : -EPERM;
    if (capture >= 0) {
        dup2(saved, STDERR_FILENO);
        if (pread(capture, text, sizeof text - 1, 0) > 0) fuse_log(FUSE_LOG_ERR, "%s", text);
        close(capture);
    }
    if (saved >= 0) close(saved);
    return err;
}

int mount__attach(struct fuse_session *se, const char *point, const struct mount_options *o)
{
    return o->nosymfollow ? attach_directly(se, point, o) : attach_through_libfuse(se, point);
}

/* libfuse unmounts by path unless its descriptor reports POLLERR, which it does not while another namespace has a copy
 * of the mount. A broken pipe in place of the descriptor keeps it from removing whatever else is mounted there. */
void mount__detach(struct fuse_session *se, const char *point, dev_t device)
{
    int ends[2];
    if (mount__place_device(point) != device && pipe2(ends, O_CLOEXEC) == 0) {
        dup3(ends[1], fuse_session_fd(se), O_CLOEXEC);
        close(ends[0]);
        close(ends[1]);
    }
    fuse_session_unmount(se);
}

void mount_abort(const char *point, dev_t device) { mount__place_unmount(point, device, true); }

int mount_change_flags(const struct mount_options *o)
{
    unsigned long flags = MS_REMOUNT | kernel_flags(o);
    if (mount(NULL, o->mountpoint, NULL, flags, NULL) != 0) return -errno;
    return !o->sync || getxattr(o->mountpoint, MOUNT_SYNC_XATTR, NULL, 0) == 0 || errno == EOPNOTSUPP ? 0 : -errno;
}

int mount_set_quickstat(const char *point, bool on)
{
    return getxattr(point, on ? MOUNT_QUICKSTAT_XATTR : MOUNT_NOQUICKSTAT_XATTR, NULL, 0) == 0 ? 0 : -errno;
}
