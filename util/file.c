/* file.c - see file.h. */
#include "util/file.h"

#include <fcntl.h>
#include <ftw.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/format.h"

int file_write_all(int fd, const void *p, size_t n)
{
    const uint8_t *at = p;
    while (n) {
        ssize_t w = write(fd, at, n);
        if (w < 0 && errno == EINTR) continue;
        if (w < 0) return -errno;
        at += w;
        n -= (size_t)w;
    }
    return 0;
}

int64_t file_read_at(int fd, void *p, size_t n, uint64_t off)
{
    size_t done = 0;
    while (done < n) {
        ssize_t r = pread(fd, (uint8_t *)p + done, n - done, (off_t)(off + done));
        if (r < 0 && errno == EINTR) continue;
        if (r < 0) return -errno;
        if (r == 0) break;
        done += (size_t)r;
    }
    return (int64_t)done;
}

int file_read_all(int fd, void *p, size_t n)
{
    size_t done = 0;
    while (done < n) {
        ssize_t r = read(fd, (uint8_t *)p + done, n - done);
        if (r < 0 && errno == EINTR) continue;
        if (r < 0) return -errno;
        if (r == 0) return QE_STOPPED;
        done += (size_t)r;
    }
    return 0;
}

char *file_absolute(const char *path)
{
    if (path[0] == '/') return str_printf("%s", path);
    char *cwd = getcwd(NULL, 0), *r = cwd ? str_printf("%s/%s", cwd, path) : str_printf("%s", path);
    free(cwd);
    return r;
}

int file_make_directories(const char *path, mode_t parents, mode_t mode)
{
    if (!path[0]) return -ENOENT;
    char *p = str_printf("%s", path);
    int rc = 0;
    for (char *at = p + 1; rc == 0; at++) {
        if (*at && *at != '/') continue;
        char end = *at;
        bool last = !at[strspn(at, "/")];
        *at = 0;
        if (mkdir(p, last ? mode : parents) < 0 && errno != EEXIST) rc = -errno;
        *at = end;
        if (!end) break;
    }
    struct stat st;
    if (rc == 0 && stat(path, &st) < 0)
        rc = -errno;
    else if (rc == 0 && !S_ISDIR(st.st_mode))
        rc = -ENOTDIR;
    free(p);
    return rc;
}

static int remove_one(const char *path, const struct stat *st, int kind, struct FTW *at)
{
    return (kind == FTW_DP || kind == FTW_DNR ? rmdir(path) : unlink(path)) < 0 && errno != ENOENT ? -errno : 0;
}

int file_remove_tree(const char *path)
{
    int rc = nftw(path, remove_one, 16, FTW_DEPTH | FTW_PHYS);
    if (rc == -1) return errno == ENOENT ? 0 : -errno;
    return rc;
}

int file_sync(int fd) { return fsync(fd) < 0 && errno != EINVAL ? -errno : 0; }

int file_sync_directory(const char *path)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return -errno;
    int rc = file_sync(fd);
    close(fd);
    return rc;
}

int file_sync_parent(const char *path)
{
    char *copy = str_printf("%s", path);
    int rc = file_sync_directory(dirname(copy));
    free(copy);
    return rc;
}

char *file_first_line(const char *path)
{
    char text[512] = {0};
    FILE *f = fopen(path, "re");
    char *got = f ? fgets(text, sizeof text, f) : NULL;
    if (f) fclose(f);
    text[strcspn(text, "\n")] = 0;
    return got ? str_printf("%s", text) : NULL;
}

int file_read(const char *path, size_t max, struct buf *b)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return -errno;
    buf_reserve(b, 4096);
    for (size_t had = b->n;;) {
        buf_reserve(b, 1);
        ssize_t n = read(fd, b->p + b->n, b->cap - b->n);
        if (n < 0 && errno == EINTR) continue;
        int rc = n < 0 ? -errno : 0;
        if (n > 0) b->n += (size_t)n;
        if (rc == 0 && b->n - had > max) rc = -EFBIG;
        if (n > 0 && rc == 0) continue;
        close(fd);
        return rc;
    }
}

char *file_read_text(const char *path)
{
    struct buf text = {0};
    int err = file_read(path, SIZE_MAX, &text);
    put_u8(&text, 0);
    if (!err) return (char *)text.p;
    buf_free(&text);
    errno = -err;
    return NULL;
}

/* ---- replacing a file ---- */

static int fill(int fd, const char *path, struct slice contents, mode_t mode)
{
    struct stat old;
    if (stat(path, &old) == 0) {
        mode = old.st_mode & ALLPERMS;
        if (fchown(fd, old.st_uid, old.st_gid) != 0 && old.st_uid != geteuid()) return -errno;
    }
    int err = file_write_all(fd, contents.p, contents.n);
    if (err) return err;
    return fchmod(fd, mode) == 0 && fsync(fd) == 0 ? 0 : -errno;
}

/* A link is followed only to a file of the link's owner, so that nobody can make root replace somebody else's file. */
static int resolve(const char *path, char target[PATH_MAX])
{
    struct stat link, file;
    if (lstat(path, &link) != 0 || !S_ISLNK(link.st_mode))
        return snprintf(target, PATH_MAX, "%s", path) < PATH_MAX ? 0 : -ENAMETOOLONG;
    if (!realpath(path, target) || stat(target, &file) != 0) return -errno;
    return link.st_uid == 0 || link.st_uid == file.st_uid ? 0 : -EPERM;
}

int file_replace(const char *path, struct slice contents, mode_t mode)
{
    char target[PATH_MAX], temporary[PATH_MAX + sizeof ".XXXXXX"];
    int err = resolve(path, target);
    if (err) return err;
    snprintf(temporary, sizeof temporary, "%s.XXXXXX", target);
    int fd = mkostemp(temporary, O_CLOEXEC);
    if (fd < 0) return -errno;
    err = fill(fd, target, contents, mode);
    close(fd);
    if (!err && rename(temporary, target) != 0) err = -errno;
    if (err) unlink(temporary);
    return err ? err : file_sync_parent(target);
}
