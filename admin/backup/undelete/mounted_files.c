/* mounted_files.c - see mounted_files.h. */
#include "admin/backup/undelete/mounted_files.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "util/listing.h"

#define STEP_BYTES ((size_t)1024 * MIB)
#define SHARED_MIN ((off_t)MIB) /* A write-back mount may read and write a smaller range, which fills its holes. */

enum { FD_PATH_BYTES = sizeof "/proc/self/fd/-2147483648", COMPARED_BYTES = MIB };

static const char *path_of(int fd, char out[FD_PATH_BYTES])
{
    snprintf(out, FD_PATH_BYTES, "/proc/self/fd/%d", fd);
    return out;
}

static uint64_t nanoseconds(struct timespec t) { return (uint64_t)t.tv_sec * NS_PER_S + (uint64_t)t.tv_nsec; }

struct fs_attr mounted__attributes_of(const struct stat *st)
{
    return (struct fs_attr){.ino = fs_untagged(st->st_ino),
                            .mode = st->st_mode,
                            .size = (uint64_t)st->st_size,
                            .mtime = (int64_t)nanoseconds(st->st_mtim),
                            .version = nanoseconds(st->st_ctim)};
}

struct backup__guard mounted__guard_of(int fd)
{
    char path[FD_PATH_BYTES];
    uint8_t acl[FS_ACL_BYTES_MAX];
    struct stat st;
    if (fstat(fd, &st)) return (struct backup__guard){0};
    ssize_t size = S_ISLNK(st.st_mode) ? 0 : getxattr(path_of(fd, path), FS_XATTR_ACL_ACCESS, acl, sizeof acl);
    struct backup__guard guard =
        backup__guard_of(st.st_uid, st.st_gid, st.st_mode, slice_of(acl, size > 0 ? (size_t)size : 0));
    guard.is_stand_in = S_ISDIR(st.st_mode) && st.st_uid != geteuid() && getxattr(path, STAND_IN_XATTR, NULL, 0) >= 0;
    return guard;
}

struct backup__guard mounted__guard_at(const char *path)
{
    int fd = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) return (struct backup__guard){0};
    const struct backup__guard guard = mounted__guard_of(fd);
    close(fd);
    return guard;
}

bool mounted__is_omitted(int dir, const char *name, const struct stat *st)
{
    if (!S_ISDIR(st->st_mode)) return false;
    LISTING_AT(list, dir, name, 0);
    return list.err == -ENODATA || (st->st_size && !listing_next(&list) && !list.err);
}

ssize_t mounted__get_xattr(int fd, const char *name, void *value, size_t size)
{
    char path[FD_PATH_BYTES];
    const ssize_t got = fgetxattr(fd, name, value, size);
    return got < 0 && errno == EBADF ? getxattr(path_of(fd, path), name, value, size) : got;
}

int mounted__link(int fd, int dir, const char *name)
{
    char path[FD_PATH_BYTES];
    return linkat(AT_FDCWD, path_of(fd, path), dir, name, AT_SYMLINK_FOLLOW) ? -errno : 0;
}

void mounted__put_place(struct buf *out, uint64_t ino, const char *path)
{
    put_u64(out, ino);
    put_bytes(out, slice_of(path, strlen(path) + 1));
}

bool mounted__link_from(struct slice place, int dir, const char *name)
{
    struct stat st;
    int fd = open((const char *)place.p + sizeof(uint64_t), O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) return false;
    bool linked = fstat(fd, &st) == 0 && st.st_ino == load_u64(place.p) && mounted__link(fd, dir, name) == 0;
    close(fd);
    return linked;
}

/* ---- contents ---- */

/* Returns `size` if no data follows, and -1 after a failure. */
static off_t next_data(int fd, off_t at, off_t size)
{
    off_t data = lseek(fd, at, SEEK_DATA);
    return data < 0 && errno == ENXIO ? size : data;
}

/* Copies a part of the data that starts at *at, and advances *at. Returns the bytes copied, or -1. */
static ssize_t copy_step(int from, int to, off_t *at, off_t size, bool shares)
{
    off_t same = *at;
    bool keeps_holes = shares && size - *at > SHARED_MIN;
    off_t end = keeps_holes ? size : lseek(from, *at, SEEK_HOLE);
    if (end < 0) return -1;
    size_t length = min_u64((uint64_t)(end - *at), STEP_BYTES);
    if (shares) return copy_file_range(from, at, to, &same, length, 0);
    return lseek(to, *at, SEEK_SET) < 0 ? -1 : sendfile(to, from, at, length);
}

int mounted__copy_contents(int from, int to, off_t size)
{
    struct stat st;
    bool shares = true;
    for (off_t at = 0; at < size && (at = next_data(from, at, size)) < size;) {
        ssize_t copied = at < 0 ? -1 : copy_step(from, to, &at, size, shares);
        if (copied < 0 && shares && at >= 0 && (errno == EXDEV || errno == EOPNOTSUPP))
            shares = false;
        else if (copied <= 0)
            return copied ? -errno : -EIO;
    }
    return fstat(to, &st) || (st.st_size != size && ftruncate(to, size)) ? -errno : 0;
}

static bool same_data(const int fds[2], off_t size, uint8_t *blocks)
{
    for (off_t at = 0; at < size;) {
        off_t first = next_data(fds[0], at, size), second = next_data(fds[1], at, size);
        if (first < 0 || second < 0) return false;
        at = first < second ? first : second;
        ssize_t length = (ssize_t)min_u64((uint64_t)(size - at), COMPARED_BYTES);
        for (size_t i = 0; i < 2; i++)
            if (pread(fds[i], blocks + i * COMPARED_BYTES, (size_t)length, at) != length) return false;
        if (memcmp(blocks, blocks + COMPARED_BYTES, (size_t)length) != 0) return false;
        at += length;
    }
    return true;
}

bool mounted__same_contents(int a, int b, off_t size)
{
    char path[FD_PATH_BYTES];
    int fds[2];
    uint8_t *blocks = xmalloc((size_t)2 * COMPARED_BYTES);
    for (unsigned i = 0; i < 2; i++) fds[i] = open(path_of(i ? b : a, path), O_RDONLY | O_CLOEXEC);
    bool same = fds[0] >= 0 && fds[1] >= 0 && same_data(fds, size, blocks);
    for (unsigned i = 0; i < 2; i++)
        if (fds[i] >= 0) close(fds[i]);
    free(blocks);
    return same;
}

bool mounted__is_unreadable(int dir, const char *name, struct backup_check *check)
{
    int fd = openat(dir, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) return false;
    uint8_t *block = xmalloc(COMPARED_BYTES);
    ssize_t got = 1;
    for (off_t at = 0, size = lseek(fd, 0, SEEK_END); got > 0 && at < size; at += got) {
        at = size - at > COMPARED_BYTES ? next_data(fd, at, size) : at;
        got = at < 0 ? -1 : pread(fd, block, COMPARED_BYTES, at);
        if (got > 0 && check->progress) check->progress(check, (uint64_t)got);
    }
    bool is_lost = got < 0 && errno == EIO;
    free(block);
    close(fd);
    return is_lost;
}
