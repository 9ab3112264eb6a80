/* bare_point.c - see bare_point.h. */
#include "util/bare_point.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <libgen.h>
#include <linux/fs.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/format.h"
#include "base/scoped.h"
#include "util/file.h"
#include "util/listing.h"
#include "util/mounts.h"
#include "util/path.h"
#include "util/syscalls.h"

#define COVER_SOURCE "quorumfs-elsewhere"

/* A copy of the parent's mount lacks the mounts below it. Only a privileged process can make one. */
static int open_local(const char *point)
{
    const int flags = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;
    char *parent = str_printf("%s", point), *name = str_printf("%s", point);
    const int copy = sys_open_tree(AT_FDCWD, dirname(parent), OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
    int fd = -1;
    if (copy >= 0)
        fd = openat(copy, basename(name), flags);
    else if (bare_point_top(point) == TOP_OTHER)
        fd = open(point, flags);
    else
        errno = EPERM;
    if (fd < 0) fd = -errno;
    if (copy >= 0) close(copy);
    free(parent);
    free(name);
    return fd;
}

int bare_point_seal(const char *point, bool on)
{
    int flags = 0;
    struct statvfs filesystem;
    const int fd = open_local(point);
    if (fd < 0) return fd;
    int err = ioctl(fd, FS_IOC_GETFLAGS, &flags) ? -errno : 0;
    int wanted = on ? flags | FS_IMMUTABLE_FL : flags & ~FS_IMMUTABLE_FL;
    if (!err && wanted != flags) err = ioctl(fd, FS_IOC_SETFLAGS, &wanted) ? -errno : on ? file_sync(fd) : 0;
    if (err && on && fstatvfs(fd, &filesystem) == 0 && (filesystem.f_flag & ST_RDONLY)) err = 0;
    close(fd);
    return err;
}

static bool is_sealed(const char *point)
{
    int flags = 0;
    const int fd = open_local(point);
    if (fd < 0) return false;
    const bool found = ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0 && (flags & FS_IMMUTABLE_FL);
    close(fd);
    return found;
}

/* A block has no permissions, which tells it from a user's empty file. */
static bool is_block(const struct stat *st) { return st->st_mode == S_IFREG && st->st_size == 0; }

int bare_point_try_seal(const char *point)
{
    if (is_sealed(point)) return 0;
    const int err = bare_point_seal(point, true);
    bare_point_seal(point, false);
    return err;
}

int bare_point_block(const char *point, const char *entry)
{
    struct stat st;
    const int fd = open_local(point);
    if (fd < 0) return fd;
    int err = mknodat(fd, entry, S_IFREG, 0) ? -errno : file_sync(fd);
    if (err == -EEXIST && fstatat(fd, entry, &st, AT_SYMLINK_NOFOLLOW) == 0 && is_block(&st)) err = 0;
    close(fd);
    return err;
}

bool bare_point_has_files(const char *point)
{
    const int fd = open_local(point);
    if (fd < 0) return false;
    LISTING_AT(files, fd, ".", 0);
    bool found = false;
    for (struct stat st; !found && listing_next(&files);)
        found = fstatat(fd, files.name, &st, AT_SYMLINK_NOFOLLOW) != 0 || !is_block(&st);
    close(fd);
    return found;
}

int bare_point_set_aside(const char *point, const char *entry, char renamed[NAME_MAX + 1])
{
    const int fd = open_local(point);
    if (fd < 0) return fd;
    int err = faccessat(fd, entry, F_OK, AT_SYMLINK_NOFOLLOW) == 0 ? -EEXIST : -errno;
    if (err == -EEXIST) {
        bare_point_seal(point, false);
        for (int n = snprintf(renamed, NAME_MAX + 1, "%s", entry); err == -EEXIST;) {
            n += snprintf(renamed + n, (size_t)(NAME_MAX + 1 - n), "+local");
            err = n > NAME_MAX ? -ENAMETOOLONG : renameat2(fd, entry, fd, renamed, RENAME_NOREPLACE) ? -errno : 0;
        }
        bare_point_seal(point, true);
    }
    close(fd);
    return err;
}

void bare_point_plug(const char *point)
{
    if (bare_point_top(point) != TOP_OTHER || !is_sealed(point) || bare_point_seal(point, false)) return;
    if (rmdir(point) == 0)
        mknod(point, S_IFREG | 0600, 0);
    else
        bare_point_seal(point, true);
}

void bare_point_unplug(const char *point)
{
    struct stat st;
    if (bare_point_top(point) != TOP_OTHER || lstat(point, &st) != 0 || !S_ISREG(st.st_mode) || st.st_size) return;
    if (unlink(point) == 0 && mkdir(point, 0755) == 0) bare_point_seal(point, true);
}

enum bare_point_top bare_point_top(const char *point)
{
    struct mounts mounts = mounts_read(0);
    enum bare_point_top top = TOP_OTHER;
    for (size_t i = 0; i < mounts.n; i++) {
        const struct mounts_row *row = &mounts.v[i];
        if (top == TOP_COVER && path_is_within(point, row->point)) top = TOP_OTHER; /* A later mount hides it. */
        if (strcmp(row->point, point) != 0) continue;
        top = row->is_quorumfs ? TOP_QUORUMFS : strcmp(row->source, COVER_SOURCE) == 0 ? TOP_COVER : TOP_OTHER;
    }
    mounts_free(&mounts);
    return top;
}

/* The cover has no inode to spare. Unlike a read-only one, it lets a package's script set its owner and mode. */
int bare_point_cover(const char *point)
{
    struct stat st;
    if (bare_point_top(point) != TOP_OTHER) return 0;
    if (lstat(point, &st) != 0) return -errno;
    if (!S_ISDIR(st.st_mode)) return -ENOTDIR;
    char *options =
        str_printf("nr_inodes=1,size=4k,mode=%o,uid=%u,gid=%u", st.st_mode & ALLPERMS, st.st_uid, st.st_gid);
    const int err = mount(COVER_SOURCE, point, "tmpfs", MS_NOSUID | MS_NODEV | MS_NOEXEC, options) == 0 ? 0 : -errno;
    free(options);
    return err;
}

/* The scripts of MariaDB demand free space, and replace an empty file debian-VERSION.flag. The cover therefore has an
 * inode for each such file that it hides. */
int bare_point_cover_for_packages(const char *point)
{
    const enum bare_point_top top = bare_point_top(point);
    if (top == TOP_QUORUMFS) return 0;
    const int hidden = top == TOP_COVER ? open_local(point) : open(point, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    LISTING_AT(files, hidden, ".", 0);
    if (hidden >= 0) close(hidden);
    const int err = bare_point_cover(point);
    const unsigned long flags = MS_REMOUNT | MS_NOSUID | MS_NODEV | MS_NOEXEC;
    if (!err) mount(NULL, point, NULL, flags, "size=1g");
    for (unsigned inodes = 1; !err && listing_next(&files);) {
        if (fnmatch("debian-*.flag", files.name, 0) != 0) continue;
        SCOPED_TEXT options = str_printf("nr_inodes=%u", ++inodes), path = str_printf("%s/%s", point, files.name);
        mount(NULL, point, NULL, flags, options);
        mknod(path, S_IFREG, 0);
    }
    return err;
}

void bare_point_uncover(const char *point)
{
    if (bare_point_top(point) == TOP_COVER) umount2(point, MNT_DETACH | UMOUNT_NOFOLLOW);
}
