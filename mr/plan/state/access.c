/* access.c - see access.h. Only root can give a file away, so another user's output changes its owner, with a warning.
 * A group that cannot be kept is an error if its rights would pass to another group. */
#include "mr/plan/state/access.h"

#include <fcntl.h>
#include <linux/limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "mr/plan/omitted.h"
#include "mr/util.h"
#include "util/listing.h"

#define ACL_PREFIX  "system.posix_acl_"
#define ACCESS_ACL  ACL_PREFIX "access"
#define DEFAULT_ACL ACL_PREFIX "default"
#define GROUP_SHIFT 3 /* from the bits of the group to those of the others */
#define READ_SHIFT  2 /* from the bits for reading to those for executing */

/* Removes the attribute from `to` if `from` lacks it. */
static int copy_attribute(const char *from, const char *source_name, const char *to, const char *name)
{
    SCOPED_TEXT value = xmalloc(XATTR_SIZE_MAX);
    ssize_t n = lgetxattr(from, source_name, value, XATTR_SIZE_MAX);
    int rc = n < 0 ? -errno : 0;
    if (n >= 0 && lsetxattr(to, name, value, (size_t)n, 0) < 0) rc = -errno;
    if (rc == -ENODATA) rc = lgetxattr(to, name, NULL, 0) >= 0 && lremovexattr(to, name) < 0 ? -errno : 0;
    return n < 0 && rc == -EOPNOTSUPP ? 0 : rc;
}

/* A user may not set every attribute that can be read, so failures are ignored. */
static void copy_other_attributes(const char *from, const char *to)
{
    SCOPED_TEXT names = xmalloc(XATTR_LIST_MAX);
    ssize_t n = llistxattr(from, names, XATTR_LIST_MAX);
    for (ssize_t at = 0; at < n; at += (ssize_t)strlen(names + at) + 1)
        if (strncmp(names + at, ACL_PREFIX, strlen(ACL_PREFIX)) != 0) copy_attribute(from, names + at, to, names + at);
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
                   "cannot replace %s and keep its group %u; run the job as a member of that group, or choose "
                   "another --output",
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
    if (lstat(directory, &st) < 0) return errno == ENOENT || errno == ENOTDIR ? 0 : -errno;
    if (!S_ISDIR(st.st_mode)) return 0;
    if (st.st_mode & S_ISGID) (void)!lchown(to, (uid_t)-1, st.st_gid); /* The directory's turn reports a failure. */
    if (lgetxattr(directory, DEFAULT_ACL, NULL, 0) <= 0) return 0;
    int rc = copy_attribute(directory, DEFAULT_ACL, to, ACCESS_ACL);
    if (rc < 0) return rc;
    return lstat(to, &st) < 0 || chmod(to, st.st_mode & DEFFILEMODE) < 0 ? -errno : 0;
}

/* A file follows its namesake, or else the first old part. Returns NULL if there is neither. The caller frees it. */
static char *find_model(const char *directory, const char *name, struct stat *st)
{
    const char *models[] = {name, "part-00000", "part-00000.gz", "part-00000.zst"};
    for (size_t i = 0; i < sizeof models / sizeof *models; i++) {
        char *path = str_printf("%s/%s", directory, models[i]);
        if (is_file(path, st)) return path;
        free(path);
    }
    return NULL;
}

int mr__access_succeed(const char *fresh, const char *output, const char *name, struct buf *why)
{
    struct stat wanted;
    SCOPED_TEXT model = find_model(output, name, &wanted);
    return model ? copy_access(model, &wanted, fresh, why) : inherit(output, fresh);
}

static int copy_directory_access(const char *from, const struct stat *wanted, const char *to, struct buf *why)
{
    int rc = copy_attribute(from, DEFAULT_ACL, to, DEFAULT_ACL);
    if (rc < 0) return rc;
    copy_other_attributes(from, to);
    return copy_access(from, wanted, to, why);
}

int mr__access_carry_over(const char *output, const char *fresh, bool has_parts, struct buf *why)
{
    struct stat wanted, st;
    if (lstat(output, &wanted) < 0 || !S_ISDIR(wanted.st_mode)) return 0;
    LISTING(dir, fresh);
    int rc = 0;
    while (rc == 0 && listing_next(&dir)) {
        if (!(has_parts && mr__is_part(dir.name)) && !mr__is_output_record(dir.name)) continue;
        SCOPED_TEXT path = str_printf("%s/%s", fresh, dir.name);
        if (is_file(path, &st)) rc = mr__access_succeed(path, output, dir.name, why);
    }
    if (rc == 0) rc = dir.err;
    return rc < 0 ? rc : copy_directory_access(output, &wanted, fresh, why);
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

/* The attempt's directory shows the usual mode, so any difference from it is the command's choice. */
static mode_t apply_choice(mode_t mode, const struct mr_result *result)
{
    mode_t chosen = result->st->st_mode;
    mode_t usual = result->directory->st_mode & (S_ISDIR(chosen) ? ACCESSPERMS : DEFFILEMODE);
    if (usual & ~chosen) mode &= chosen | ~(mode_t)ACCESSPERMS;
    if (S_ISREG(chosen)) mode |= chosen & (mode & (S_IRUSR | S_IRGRP | S_IROTH)) >> READ_SHIFT;
    return mode;
}

static int impose_choice(const struct mr_result *result, const char *path)
{
    struct stat st;
    if (lstat(path, &st) < 0) return -errno;
    mode_t mode = apply_choice(st.st_mode, result);
    return mode != st.st_mode && chmod(path, mode & ALLPERMS) < 0 ? -errno : 0;
}

/* Returns 0 if the filesystem does not record it. */
static uint64_t birth_ns(const char *path)
{
    struct statx st;
    if (statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW, STATX_BTIME, &st) < 0 || !(st.stx_mask & STATX_BTIME)) return 0;
    return (uint64_t)st.stx_btime.tv_sec * NS_PER_S + st.stx_btime.tv_nsec;
}

/* A hard link to a file that is older than the attempt, such as an input, must not change that file. */
static bool is_borrowed(const struct mr_result *result)
{
    if (result->st->st_nlink == 1) return false;
    SCOPED_TEXT attempt = mr__str(slice_of(result->path, strlen(result->path) - strlen(result->name)));
    uint64_t began = birth_ns(attempt);
    return !began || birth_ns(result->path) < began;
}

int mr__access_replace_file(const struct mr_result *result, const char *output, struct buf *why)
{
    struct stat wanted;
    if (!S_ISREG(result->st->st_mode) || is_borrowed(result)) return 0;
    SCOPED_TEXT target = str_printf("%s/%s", output, result->name), parent = mr__str(mr__parent(target));
    SCOPED_TEXT model = find_model(parent, basename(target), &wanted);
    if (model) wanted.st_mode = apply_choice(wanted.st_mode, result);
    int rc = model ? copy_access(model, &wanted, result->path, why) : inherit(parent, result->path);
    if (rc == 0 && !model) rc = impose_choice(result, result->path);
    return rc;
}

int mr__access_replace_directory(const struct mr_result *result, const char *output, const char *fresh, struct buf *why)
{
    struct stat wanted;
    SCOPED_TEXT old = str_printf("%s/%s", output, result->name);
    if (lstat(old, &wanted) < 0 || !S_ISDIR(wanted.st_mode)) return 0;
    wanted.st_mode = apply_choice(wanted.st_mode, result);
    return copy_directory_access(old, &wanted, fresh, why);
}

/* Returns true if root works in a directory of another user, and then sets *st to that of the parent of `path`. */
static bool is_guest(const char *path, struct stat *st)
{
    SCOPED_TEXT parent = mr__str(mr__parent(path));
    return geteuid() == 0 && stat(parent, st) == 0 && st->st_uid != 0;
}

int mr__access_update_directory(const struct mr_result *result, const char *target)
{
    struct stat st, parent;
    if (lstat(target, &st) == 0) return S_ISDIR(st.st_mode) ? impose_choice(result, target) : -ENOTDIR;
    if (mkdir(target, ACCESSPERMS) < 0 || lstat(target, &st) < 0) return -errno;
    bool inherits = (st.st_mode & S_ISGID) || lgetxattr(target, DEFAULT_ACL, NULL, 0) > 0;
    int rc = inherits ? impose_choice(result, target) : mr__access_copy_directory(result->path, target);
    if (rc == 0 && result->st->st_uid == 0 && is_guest(target, &parent))
        (void)!lchown(target, parent.st_uid, (gid_t)-1);
    return rc;
}

/* A directory is given away last, so its new owner cannot interfere with the walk. */
static void give_directories(int at, const char *name, uid_t owner)
{
    LISTING_AT(listing, at, name, O_NOFOLLOW);
    while (listing_next(&listing)) give_directories(listing.fd, listing.name, owner);
    if (listing.fd >= 0) (void)!fchown(listing.fd, owner, (gid_t)-1);
}

bool mr__access_is_guest(const char *path) { return is_guest(path, &(struct stat){0}); }

void mr__access_hand_over_job(const struct jobdir *job)
{
    struct stat parent, output, ours, found;
    if (!is_guest(job->path, &parent) || lstat(job->output, &output) < 0 || output.st_uid != parent.st_uid) return;
    int fd = open(job->path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) return;
    /* That user could have put another directory in its place. */
    SCOPED_TEXT journal = str_printf("%s/journal", basename(job->own));
    if (fstat(job->journal, &ours) == 0 && fstatat(fd, journal, &found, AT_SYMLINK_NOFOLLOW) == 0 &&
        found.st_dev == ours.st_dev && found.st_ino == ours.st_ino)
        give_directories(fd, ".", parent.st_uid);
    close(fd);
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
