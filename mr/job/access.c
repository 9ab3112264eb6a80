/* access.c - see access.h. Only root can give a file away, so another user's output changes its owner, with a warning.
 * A group that cannot be kept is an error if its rights would pass to another group. */
#include "mr/job/access.h"

#include <dirent.h>
#include <fcntl.h>
#include <linux/limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "mr/util.h"

#define ACL_PREFIX  "system.posix_acl_"
#define ACCESS_ACL  ACL_PREFIX "access"
#define DEFAULT_ACL ACL_PREFIX "default"
#define GROUP_SHIFT 3 /* from the bits of the group to those of the others */

/* Removes the attribute from `to` if `from` lacks it. */
static int copy_attribute(const char *from, const char *source_name, const char *to, const char *name)
{
    char *value = xmalloc(XATTR_SIZE_MAX);
    ssize_t n = lgetxattr(from, source_name, value, XATTR_SIZE_MAX);
    int rc = n < 0 ? -errno : 0;
    if (n >= 0 && lsetxattr(to, name, value, (size_t)n, 0) < 0) rc = -errno;
    if (rc == -ENODATA) rc = lgetxattr(to, name, NULL, 0) >= 0 && lremovexattr(to, name) < 0 ? -errno : 0;
    free(value);
    return n < 0 && rc == -EOPNOTSUPP ? 0 : rc;
}

/* A user may not set every attribute that can be read, so failures are ignored. */
static void copy_other_attributes(const char *from, const char *to)
{
    char *names = xmalloc(XATTR_LIST_MAX);
    ssize_t n = llistxattr(from, names, XATTR_LIST_MAX);
    for (ssize_t at = 0; at < n; at += (ssize_t)strlen(names + at) + 1)
        if (strncmp(names + at, ACL_PREFIX, strlen(ACL_PREFIX)) != 0) copy_attribute(from, names + at, to, names + at);
    free(names);
}

static bool group_matters(const char *path, const struct stat *st)
{
    return ((st->st_mode & S_IRWXG) >> GROUP_SHIFT) != (st->st_mode & S_IRWXO) ||
           lgetxattr(path, ACCESS_ACL, NULL, 0) > 0;
}

/* Gives `to` the access ACL of `from`, and the owner, group and mode in `wanted`. */
static int copy_access(const char *from, const struct stat *wanted, const char *to, struct buf *why)
{
    struct stat st;
    int rc = lstat(to, &st) < 0 ? -errno : 0;
    if (rc == 0 && st.st_gid != wanted->st_gid && lchown(to, (uid_t)-1, wanted->st_gid) < 0 &&
        group_matters(from, wanted)) {
        buf_printf(why,
                   "cannot replace %s and keep its group %u; run the job as a member of that group, or remove the "
                   "output first",
                   from, (unsigned)wanted->st_gid);
        return -EPERM;
    }
    if (rc == 0) rc = copy_attribute(from, ACCESS_ACL, to, ACCESS_ACL);
    mode_t mode = wanted->st_mode & (S_ISDIR(wanted->st_mode) ? ALLPERMS : ACCESSPERMS);
    if (rc == 0 && lstat(to, &st) < 0) rc = -errno;
    if (rc == 0 && (st.st_mode & ALLPERMS) != mode && chmod(to, mode) < 0) rc = -errno;
    if (rc == 0 && st.st_uid != wanted->st_uid && lchown(to, wanted->st_uid, (gid_t)-1) < 0 && S_ISDIR(st.st_mode))
        mr__say("warning: the output %s passes from user %u to user %u, because only root can keep another owner", from,
                (unsigned)wanted->st_uid, (unsigned)st.st_uid);
    if (rc < 0) buf_printf(why, "cannot give the new output the permissions of %s: %s", from, err_text(rc));
    return rc;
}

int mr__access_restrict_job(const char *output, const char *directory, struct buf *why)
{
    struct stat wanted, own;
    if (lstat(output, &wanted) < 0 || !S_ISDIR(wanted.st_mode) || lstat(directory, &own) < 0) return 0;
    /* Whoever can change a job's directory can make its workers run commands, so nobody gains that right. */
    wanted.st_mode = (wanted.st_mode & (own.st_mode | ~(mode_t)(S_IWGRP | S_IWOTH))) | S_IRWXU;
    wanted.st_uid = own.st_uid;
    return copy_access(output, &wanted, directory, why);
}

static bool is_file(const char *path, struct stat *st) { return lstat(path, st) == 0 && S_ISREG(st->st_mode); }

/* As the kernel does for a new file, this applies the default ACL without its rights to execute. */
static int inherit(const char *directory, const char *to)
{
    struct stat st;
    if (lstat(directory, &st) < 0) return -errno;
    if (st.st_mode & S_ISGID) (void)!lchown(to, (uid_t)-1, st.st_gid); /* The directory's turn reports a failure. */
    if (lgetxattr(directory, DEFAULT_ACL, NULL, 0) <= 0) return 0;
    int rc = copy_attribute(directory, DEFAULT_ACL, to, ACCESS_ACL);
    if (rc < 0) return rc;
    return lstat(to, &st) < 0 || chmod(to, st.st_mode & DEFFILEMODE) < 0 ? -errno : 0;
}

static int copy_file_access(const char *output, const char *fresh, const char *name, struct buf *why)
{
    const char *models[] = {name, "part-00000", "part-00000.gz", "part-00000.zst"};
    char *to = str_printf("%s/%s", fresh, name);
    bool found = false;
    int rc = 0;
    for (size_t i = 0; i < sizeof models / sizeof *models && !found; i++) {
        struct stat wanted;
        char *from = str_printf("%s/%s", output, models[i]);
        found = is_file(from, &wanted);
        if (found) rc = copy_access(from, &wanted, to, why);
        free(from);
    }
    if (!found) rc = inherit(output, to);
    free(to);
    return rc;
}

/* The output of `mr each` may also have directories and symbolic links. */
static int copy_entry_access(const char *output, const char *fresh, const char *name, struct buf *why)
{
    char *from = str_printf("%s/%s", output, name), *to = str_printf("%s/%s", fresh, name);
    struct stat st;
    int rc = lstat(to, &st) < 0 ? -errno : 0;
    if (rc == 0 && S_ISDIR(st.st_mode)) rc = mr__access_carry_over(from, to, why);
    if (rc == 0 && S_ISREG(st.st_mode)) rc = copy_file_access(output, fresh, name, why);
    free(from);
    free(to);
    return rc;
}

int mr__access_carry_over(const char *output, const char *fresh, struct buf *why)
{
    struct stat wanted;
    if (lstat(output, &wanted) < 0 || !S_ISDIR(wanted.st_mode)) return 0;
    DIR *dir = opendir(fresh);
    if (!dir) return -errno;
    int rc = 0;
    for (const struct dirent *e; rc == 0 && (e = readdir(dir));)
        if (e->d_name[0] != '.') rc = copy_entry_access(output, fresh, e->d_name, why);
    closedir(dir);
    if (rc == 0) rc = copy_attribute(output, DEFAULT_ACL, fresh, DEFAULT_ACL);
    if (rc < 0) return rc;
    copy_other_attributes(output, fresh);
    return copy_access(output, &wanted, fresh, why);
}

int mr__access_copy_directory(const char *from, const char *to)
{
    struct stat wanted, st;
    if (lstat(from, &wanted) < 0 || lstat(to, &st) < 0) return -errno;
    if (st.st_uid != wanted.st_uid || st.st_gid != wanted.st_gid) (void)!lchown(to, wanted.st_uid, wanted.st_gid);
    copy_other_attributes(from, to);
    int rc = copy_attribute(from, DEFAULT_ACL, to, DEFAULT_ACL);
    if (rc == 0) rc = copy_attribute(from, ACCESS_ACL, to, ACCESS_ACL);
    if (rc < 0) return rc;
    if (st.st_mode != wanted.st_mode && chmod(to, wanted.st_mode & ALLPERMS) < 0) return -errno;
    const struct timespec times[] = {wanted.st_atim, wanted.st_mtim};
    return utimensat(AT_FDCWD, to, times, 0) < 0 && errno != EPERM ? -errno : 0;
}

bool mr__access_adopt(const char *path, const struct stat *file, const struct stat *worker, const struct stat *job)
{
    uid_t owner = file->st_uid == worker->st_uid ? job->st_uid : file->st_uid;
    gid_t group = file->st_gid == worker->st_gid ? job->st_gid : file->st_gid;
    if (owner == file->st_uid && group == file->st_gid) return true;
    if (!S_ISDIR(file->st_mode) && file->st_nlink > 1) return false; /* It may be a link to an input. */
    return lchown(path, owner, group) == 0;
}

bool mr__access_adopt_part(const char *path, const char *attempts)
{
    struct stat part, job;
    return lstat(path, &part) < 0 || stat(attempts, &job) < 0 || mr__access_adopt(path, &part, &part, &job);
}

void mr__access_warn_of_owners(const char *output)
{
    mr__say("warning: some files of %s keep the user or group of a worker; run all workers as the job's user and group",
            output);
}
