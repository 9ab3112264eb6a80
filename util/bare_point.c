/* bare_point.c - see bare_point.h.
 *
 * A *seal* is the directory's immutable flag. A *block* is an empty file in the place of an entry, and a *plug* one in
 * the place of the point. A *cover* is an empty filesystem. */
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
#define COVER_FLAGS  (MS_NOSUID | MS_NODEV | MS_NOEXEC)
#define DPKG_LISTS   "/var/lib/dpkg/info"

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

/* Returns 1 if it has changed the flag. A directory on a read-only mount counts as sealed. */
static int set_seal(int directory, bool on)
{
    int flags = 0;
    struct statvfs filesystem;
    int err = ioctl(directory, FS_IOC_GETFLAGS, &flags) ? -errno : 0;
    int wanted = on ? flags | FS_IMMUTABLE_FL : flags & ~FS_IMMUTABLE_FL;
    if (!err && wanted != flags)
        err = ioctl(directory, FS_IOC_SETFLAGS, &wanted) ? -errno : on ? file_sync(directory) : 0;
    if (err && on && fstatvfs(directory, &filesystem) == 0 && (filesystem.f_flag & ST_RDONLY)) return 0;
    return err ? err : wanted != flags;
}

static int seal(const char *point, bool on)
{
    const int fd = open_local(point), result = fd < 0 ? fd : set_seal(fd, on);
    if (fd >= 0) close(fd);
    return result;
}

/* A block has no permissions, which tells it from a user's empty file. */
static bool is_block(const struct stat *st) { return st->st_mode == S_IFREG && st->st_size == 0; }

static int block(int directory, const char *entry)
{
    struct stat st;
    if (mknodat(directory, entry, S_IFREG, 0) == 0) return file_sync(directory);
    if (errno != EEXIST) return -errno;
    return fstatat(directory, entry, &st, AT_SYMLINK_NOFOLLOW) == 0 && is_block(&st) ? 0 : -EEXIST;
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

static int set_aside(int directory, const char *entry, char renamed[NAME_MAX + 1])
{
    int err = -EEXIST;
    for (int n = snprintf(renamed, NAME_MAX + 1, "%s", entry); err == -EEXIST;) {
        if (n <= NAME_MAX) n += snprintf(renamed + n, (size_t)(NAME_MAX + 1 - n), "+local");
        err = n > NAME_MAX                                                        ? -ENAMETOOLONG
              : renameat2(directory, entry, directory, renamed, RENAME_NOREPLACE) ? -errno
                                                                                  : 0;
    }
    if (err) renamed[0] = '\0';
    return err == -EROFS || err == -ENOENT ? 0 : err;
}

int bare_point_guard_entry(const char *point, const char *entry, char renamed[NAME_MAX + 1])
{
    const int fd = open_local(point);
    int err = 0;
    renamed[0] = '\0';
    if (fd < 0) return fd;
    if (set_seal(fd, true) < 0) {
        err = block(fd, entry);
        if (err == -EEXIST && !(err = set_aside(fd, entry, renamed))) err = block(fd, entry);
    } else if (faccessat(fd, entry, F_OK, AT_SYMLINK_NOFOLLOW) == 0 || errno != ENOENT) {
        set_seal(fd, false);
        err = set_aside(fd, entry, renamed);
        set_seal(fd, true);
    }
    close(fd);
    return err;
}

static int plug(const char *point)
{
    if (bare_point_top(point) != TOP_OTHER || seal(point, false) <= 0) return 0;
    if (rmdir(point) != 0) return seal(point, true);
    return mknod(point, S_IFREG | 0600, 0) == 0 ? 0 : -errno;
}

static int unplug(const char *point)
{
    struct stat st;
    if (bare_point_top(point) != TOP_OTHER || lstat(point, &st) != 0 || !S_ISREG(st.st_mode) || st.st_size) return 0;
    return unlink(point) == 0 && mkdir(point, 0755) == 0 ? seal(point, true) : -errno;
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

static void allow_inodes(const char *point, uint64_t count)
{
    SCOPED_TEXT options = str_printf("nr_inodes=%ju", (uintmax_t)count);
    mount(NULL, point, NULL, MS_REMOUNT | COVER_FLAGS, options);
}

/* Gives the cover an empty file or directory, and leaves it no inode to spare. */
static void add_to_cover(const char *point, const char *path, bool is_directory)
{
    struct statvfs before;
    if (!path_is_within(path, point) || access(path, F_OK) == 0 || statvfs(point, &before) != 0) return;
    allow_inodes(point, before.f_files + 1);
    if ((is_directory ? mkdir(path, 0755) : mknod(path, S_IFREG, 0)) != 0) allow_inodes(point, before.f_files);
}

/* dpkg cannot unpack a package without its directories, and nginx-common would create its page again. */
static void add_packaged_directories(const char *point, int hidden)
{
    LISTING(lists, DPKG_LISTS);
    struct stat st;
    while (listing_next(&lists)) {
        if (fnmatch("*.list", lists.name, 0) != 0) continue;
        SCOPED_TEXT list = str_printf(DPKG_LISTS "/%s", lists.name), text = file_read_text(list);
        for (char *rest = text && strstr(text, point) ? text : NULL, *path; (path = strsep(&rest, "\n"));) {
            if (!path_is_within(path, point) || !path[strlen(point)]) continue;
            if (fstatat(hidden, path + strlen(point) + 1, &st, 0) != 0 || S_ISDIR(st.st_mode))
                add_to_cover(point, path, true);
        }
    }
    add_to_cover(point, "/var/www/html", true);
    add_to_cover(point, "/var/www/html/index.nginx-debian.html", false);
}

/* The cover has no inode to spare. Unlike a read-only one, it lets a package's script set its owner and mode. The
 * scripts of MariaDB also demand free space, and replace each empty file debian-VERSION.flag, so it has those files. */
static int cover(const char *point)
{
    const enum bare_point_top top = bare_point_top(point);
    struct stat st;
    if (top == TOP_QUORUMFS) return 0;
    if (lstat(point, &st) != 0) return -errno;
    if (!S_ISDIR(st.st_mode)) return -ENOTDIR;
    const int hidden = top == TOP_COVER ? open_local(point) : open(point, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    LISTING_AT(files, hidden, ".", 0);
    if (hidden >= 0) close(hidden);
    SCOPED_TEXT first = str_printf("nr_inodes=1,mode=%o,uid=%u,gid=%u", st.st_mode & ALLPERMS, st.st_uid, st.st_gid);
    if (top == TOP_OTHER && mount(COVER_SOURCE, point, "tmpfs", COVER_FLAGS, first) != 0) return -errno;
    mount(NULL, point, NULL, MS_REMOUNT | COVER_FLAGS, "size=1g");
    add_packaged_directories(point, files.fd);
    while (listing_next(&files)) {
        SCOPED_TEXT path = str_printf("%s/%s", point, files.name);
        if (fnmatch("debian-*.flag", files.name, 0) == 0) add_to_cover(point, path, false);
    }
    return 0;
}

static int uncover(const char *point)
{
    return bare_point_top(point) != TOP_COVER || umount2(point, MNT_DETACH | UMOUNT_NOFOLLOW) == 0 ? 0 : -errno;
}

int bare_point_guard(const char *point, enum bare_point_need need)
{
    const int result = need == BARE_LASTING ? seal(point, true) : need == BARE_HIDING ? cover(point) : plug(point);
    return result < 0 ? result : 0;
}

int bare_point_release(const char *point, enum bare_point_need need)
{
    const int result = need == BARE_LASTING ? seal(point, false) : need == BARE_HIDING ? uncover(point) : unplug(point);
    return result < 0 ? result : 0;
}

int bare_point_try_guard(const char *point)
{
    const int result = seal(point, true);
    if (result) seal(point, false);
    return result < 0 ? result : 0;
}
