/* file.c - replaces a small file so that a crash leaves either its old or its new contents. */
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "io/authority.h"

static int fill(int fd, const char *path, struct slice contents, mode_t mode)
{
    struct stat old;
    if (stat(path, &old) == 0) {
        mode = old.st_mode & ALLPERMS;
        if (fchown(fd, old.st_uid, old.st_gid) != 0 && old.st_uid != geteuid()) return -errno;
    }
    for (size_t at = 0; at < contents.n;) {
        ssize_t n = write(fd, contents.p + at, contents.n - at);
        if (n < 0) return -errno;
        at += (size_t)n;
    }
    return fchmod(fd, mode) == 0 && fsync(fd) == 0 ? 0 : -errno;
}

static int sync_parent(char *path)
{
    int fd = open(dirname(path), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int err = fd < 0 || fsync(fd) != 0 ? -errno : 0;
    if (fd >= 0) close(fd);
    return err;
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

int io_file_replace(const char *path, struct slice contents, mode_t mode)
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
    return err ? err : sync_parent(target);
}
