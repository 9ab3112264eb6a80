/* mounted_drafts.c - see mounted_drafts.h. */
#include "admin/backup/undelete/mounted_drafts.h"

#include <fcntl.h>
#include <linux/fs.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "util/listing.h"

#define DISCARDED        (UINT64_C(1) << 32) /* added to the suffix */
#define DISCARDED_DIGITS 9

struct backup__draft_name mounted__draft_name(const char *name)
{
    return backup__draft_name(slice_str(name), geteuid());
}

bool mounted__takes_drafts(int dir)
{
    int flags = 0;
    const int fd = openat(dir, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const bool is_append_only = fd >= 0 && ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0 && (flags & FS_APPEND_FL);
    if (fd >= 0) close(fd);
    return !is_append_only;
}

/* Another run may be filling or deleting the same tree, and then removes the rest. */
static int unless_raced(int err) { return err == -ENOENT || err == -ESTALE || err == -ENOTEMPTY ? 0 : err; }

/* All of a draft belongs to its user, so it enters no directory of another. */
static int remove_tree(int dir, const char *name)
{
    struct stat st;
    if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW)) return unless_raced(-errno);
    if (!S_ISDIR(st.st_mode)) return unlinkat(dir, name, 0) ? unless_raced(-errno) : 0;
    if (st.st_uid != geteuid()) return -EPERM;
    if ((st.st_mode & S_IRWXU) != S_IRWXU) fchmodat(dir, name, S_IRWXU, AT_SYMLINK_NOFOLLOW);
    LISTING_AT(list, dir, name, O_NOFOLLOW);
    int err = 0;
    while (!err && listing_next(&list)) err = remove_tree(list.fd, list.name);
    if (err || list.err) return err ? err : unless_raced(list.err);
    return unlinkat(dir, name, AT_REMOVEDIR) ? unless_raced(-errno) : 0;
}

/* The draft loses its name first, so that a run which is still filling it cannot publish what is left of it. */
static int discard(int dir, const char *draft)
{
    struct stat st;
    struct backup__draft_name taken = backup__draft_name(slice_str(""), DISCARDED + geteuid());
    memcpy(taken.text, draft, DRAFT_STEM_BYTES);
    const int err = remove_tree(dir, taken.text);
    if (err || fstatat(dir, draft, &st, AT_SYMLINK_NOFOLLOW)) return err || errno == ENOENT ? err : -errno;
    if (st.st_uid != geteuid() || !S_ISDIR(st.st_mode)) return -EPERM;
    if (renameat(dir, draft, dir, taken.text)) return errno == ENOTEMPTY ? -EEXIST : unless_raced(-errno);
    return remove_tree(dir, taken.text);
}

int mounted__draft_discard(int dir, const char *name) { return discard(dir, mounted__draft_name(name).text); }

/* The suffixes of the user's own drafts are shorter than a random one. */
void mounted__drafts_discard_lent(int dir, const char *name)
{
    struct stat st;
    if (fstat(dir, &st) || st.st_nlink == 2) return;
    const struct backup__draft_name wanted = mounted__draft_name(name ? name : "");
    LISTING_AT(list, dir, ".", 0);
    while (listing_next(&list))
        if (backup__is_draft(slice_str(list.name)) && strlen(list.name) > DRAFT_STEM_BYTES + DISCARDED_DIGITS &&
            (!name || strncmp(list.name, wanted.text, DRAFT_STEM_BYTES) == 0))
            discard(dir, list.name);
}

static bool is_named(int dir, const char *name, int fd)
{
    struct stat own, named;
    return !fstat(fd, &own) && !fstatat(dir, name, &named, AT_SYMLINK_NOFOLLOW) && own.st_ino == named.st_ino;
}

bool mounted__draft_is_held(int dir, const char *name, int fd)
{
    return is_named(dir, mounted__draft_name(name).text, fd);
}

int mounted__draft_publish(int dir, const char *name, int fd)
{
    const struct backup__draft_name draft = mounted__draft_name(name);
    if (!is_named(dir, draft.text, fd)) return -EEXIST;
    int err = renameat2(dir, draft.text, dir, name, RENAME_NOREPLACE) ? -errno : 0;
    /* On a filesystem without that flag, a directory can replace only an empty one. */
    if (err == -EINVAL) err = renameat(dir, draft.text, dir, name) ? -errno : 0;
    return unless_raced(err) ? err : is_named(dir, name, fd) ? 0 : -EEXIST;
}

/* No run publishes a draft that has been taken, so that one needs no further rename. */
int mounted__draft_abandon(int dir, const char *name, int fd)
{
    const struct backup__draft_name draft = mounted__draft_name(name);
    if (is_named(dir, draft.text, fd)) return mounted__draft_discard(dir, name);
    LISTING_AT(list, dir, ".", 0);
    while (listing_next(&list))
        if (strncmp(list.name, draft.text, DRAFT_STEM_BYTES) == 0 && is_named(dir, list.name, fd))
            return remove_tree(dir, list.name);
    return 0;
}
