/* mounted_copy.c - copies what a file or tree lacks from .snapshots, with the caller's own permissions.
 *
 * A file gets its name when it is complete, a missing directory is built as a draft (draft.h), and nothing is
 * overwritten. A top directory that exists records the snapshot's name meanwhile. The
 * tree is written through descriptors, so that another user of a shared directory cannot redirect the copy with a
 * symbolic link. Each object is a task, so a directory is completed after its entries, while the walk is further on. */
#include "admin/backup/undelete/mounted.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "admin/backup/undelete/mounted_drafts.h"
#include "admin/backup/undelete/mounted_files.h"
#include "admin/backup/undelete/mounted_links.h"
#include "admin/backup/undelete/mounted_tasks.h"
#include "base/format.h"
#include "fs/accounts/marks.h"
#include "fs/snapshots/narrowed.h"
#include "util/listing.h"

struct copy {
    const char *snapshot;
    struct backup_cmd *cmd;
    struct backup__merge merge;
    struct mounted__links *survivors; /* NULL for a copy under another path, which stays independent */
    struct omap *links;               /* the place of the copy, for each inode with several names */
    struct omap *copying;             /* such inodes whose first copy is an unfinished task */
    struct mounted__tasks *tasks;
    int top; /* the target if it is an open directory, and otherwise -1 */
    uint64_t narrowed;
    bool marked;
    bool resuming; /* An earlier run has left its mark on the target. */
};

/* One object. The names are relative to the two directories. */
struct entry {
    int from_dir, to_dir;
    const char *from, *to;
    const char *path;  /* of the copy */
    const char *route; /* Above the target, this leads to it, as "/a/b". It is "" at the target, and NULL below. */
    size_t draft_end;  /* the length of the part of `path` that is a draft for now, or 0 */
    struct stat st;
    bool is_absent; /* This run has made `to_dir`. A lookup there would wait for the links in flight. */
};

struct task {
    struct mounted__task base;
    struct copy *copy;
    struct entry entry; /* with strings of its own */
    int err;
    bool same_group, is_linked, is_narrowed;
    struct buf first; /* the place of the copy of another name */
    /* These are for a directory. */
    struct listing from;
    int to;
    bool unfinished;
};

static int result_of(long returned) { return returned < 0 ? -errno : 0; }

/* ---- attributes ---- */

static int remove_inherited(int to, const char *name)
{
    return fgetxattr(to, name, NULL, 0) < 0 ? 0 : result_of(fremovexattr(to, name));
}

static int copy_xattr(int from, int to, const char *name)
{
    char value[FS_XATTR_VALUE_MAX];
    ssize_t size = mounted__get_xattr(from, name, value, sizeof value);
    if (size >= 0) return result_of(fsetxattr(to, name, value, (size_t)size, 0));
    return errno == ENODATA ? remove_inherited(to, name) : -errno;
}

static int copy_user_xattrs(int from, int to)
{
    char names[FS_XATTR_LIST_MAX];
    ssize_t size = flistxattr(from, names, sizeof names);
    int err = size < 0 && errno == EBADF ? 0 : result_of(size); /* See copy_directory(). */
    for (const char *name = names; !err && name - names < size; name += strlen(name) + 1)
        if (strncmp(name, "user.", strlen("user.")) == 0 && strcmp(name, FS_USER_MARK) != 0)
            err = copy_xattr(from, to, name);
    return err;
}

/* A copy must not lend the caller's rights to a program, or the original group's rights to another group. */
static mode_t mode_of_copy(const struct stat *st, bool same_group)
{
    mode_t mode = st->st_mode & ALLPERMS;
    if (st->st_uid != geteuid() && !S_ISDIR(st->st_mode)) mode &= ~(mode_t)(S_ISUID | S_ISGID);
    return same_group ? mode : mode & (~(mode_t)(S_ISGID | S_IRWXG) | (mode & S_IRWXO) << 3);
}

static void count(const struct task *t)
{
    struct backup_cmd *cmd = t->copy->cmd;
    cmd->progress.entries++;
    cmd->copy.adopted += !t->same_group || t->entry.st.st_uid != geteuid();
    t->copy->narrowed += t->is_narrowed;
}

/* Gives the entry its narrowed mode and group, if it has any. A mount or leader of 0.14.0 does not know them. */
static int narrow(struct task *t, int from, struct fs_rights *rights)
{
    uint8_t value[FS_RIGHTS_BYTES_MAX];
    if (S_ISFIFO(t->entry.st.st_mode)) return 0; /* It has no contents, and the mount does not track its name. */
    const ssize_t size = mounted__get_xattr(from, FS_NARROWED_XATTR, value, sizeof value);
    if (size < 0) return errno == ENODATA || errno == EOPNOTSUPP || errno == ERANGE || errno == EINVAL ? 0 : -errno;
    if (!fs_rights_decode(slice_of(value, (size_t)size), rights)) return -EPROTO;
    t->entry.st.st_mode = rights->mode;
    t->entry.st.st_gid = rights->gid;
    t->is_narrowed = true;
    return 0;
}

static int set_acl(int to, const struct fs_rights *rights)
{
    if (rights->acl_bytes) return result_of(fsetxattr(to, FS_XATTR_ACL_ACCESS, rights->acl, rights->acl_bytes, 0));
    return remove_inherited(to, FS_XATTR_ACL_ACCESS);
}

/* The mode comes last, because it opens the object to other users. */
static int copy_attributes(struct task *t, int from, int to)
{
    const struct stat *st = &t->entry.st;
    struct fs_rights rights = {0};
    int err = narrow(t, from, &rights);
    if (err) return err;
    const bool same_group = t->same_group = fchown(to, (uid_t)-1, st->st_gid) == 0;
    err = same_group || errno == EPERM || errno == EINVAL ? copy_user_xattrs(from, to) : -errno;
    if (!err && S_ISDIR(st->st_mode)) err = copy_xattr(from, to, FS_XATTR_ACL_DEFAULT);
    if (!err) err = result_of(futimens(to, (struct timespec[]){st->st_atim, st->st_mtim}));
    if (!err) err = t->is_narrowed ? set_acl(to, &rights) : copy_xattr(from, to, FS_XATTR_ACL_ACCESS);
    if (!err) err = result_of(fchmod(to, mode_of_copy(st, same_group)));
    return err;
}

/* ---- marks ---- */

/* The user may be unable to mark a directory of somebody else. A repeated run then chooses a snapshot anew. */
static void mark(struct copy *c)
{
    if (c->top < 0 || c->marked) return;
    fsetxattr(c->top, FS_USER_MARK, c->snapshot, strlen(c->snapshot), 0);
    c->marked = true;
}

/* A directory is created in place if its parent is append-only. Release 0.13.0 has created all of them so. */
static bool is_left_in_place(const struct stat *st)
{
    return st->st_uid == geteuid() && (st->st_mode & ~(mode_t)S_ISGID) == (S_IFDIR | FS_DRAFT_MODE);
}

/* ---- files ---- */

/* Before Linux 6.1, the unfinished file needs a name. */
static int write_file(struct task *t, int from)
{
    const struct entry *e = &t->entry;
    char name[sizeof ".undelete-0123456789abcdef"];
    int to = openat(e->to_dir, ".", O_TMPFILE | O_WRONLY | O_CLOEXEC, S_IRUSR | S_IWUSR);
    bool named = to < 0 && errno == EOPNOTSUPP;
    if (named) {
        snprintf(name, sizeof name, ".undelete-%016llx", (unsigned long long)io_random());
        to = openat(e->to_dir, name, O_CREAT | O_EXCL | O_WRONLY | O_CLOEXEC, S_IRUSR | S_IWUSR);
    }
    if (to < 0) return -errno;
    int err = mounted__copy_contents(from, to, e->st.st_size);
    if (!err) err = copy_attributes(t, from, to);
    if (!err) err = mounted__link(to, e->to_dir, e->to);
    if (named) unlinkat(e->to_dir, name, 0);
    return close(to) && !err ? -errno : err;
}

static int copy_file(struct task *t)
{
    int from = openat(t->entry.from_dir, t->entry.from, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    if (from < 0) return -errno;
    int err = write_file(t, from);
    close(from);
    return err;
}

static int copy_fifo(struct task *t)
{
    const struct entry *e = &t->entry;
    const int flags = O_RDONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC;
    int from = openat(e->from_dir, e->from, flags);
    if (from < 0) return -errno;
    int to = mkfifoat(e->to_dir, e->to, S_IRUSR | S_IWUSR) ? -1 : openat(e->to_dir, e->to, flags);
    int err = to < 0 ? -errno : copy_attributes(t, from, to);
    if (to >= 0) close(to);
    close(from);
    return err;
}

static int copy_special(struct task *t)
{
    const struct entry *e = &t->entry;
    char target[FS_SYMLINK_MAX + 1] = "";
    bool is_link = S_ISLNK(e->st.st_mode);
    if (is_link && readlinkat(e->from_dir, e->from, target, FS_SYMLINK_MAX) < 0) return -errno;
    mode_t private = e->st.st_mode & (S_IFMT | S_IRWXU);
    if (is_link ? symlinkat(target, e->to_dir, e->to) : mknodat(e->to_dir, e->to, private, e->st.st_rdev))
        return -errno;
    t->same_group = fchownat(e->to_dir, e->to, (uid_t)-1, e->st.st_gid, AT_SYMLINK_NOFOLLOW) == 0;
    if (!is_link && fchmodat(e->to_dir, e->to, mode_of_copy(&e->st, t->same_group), AT_SYMLINK_NOFOLLOW)) return -errno;
    return result_of(
        utimensat(e->to_dir, e->to, (struct timespec[]){e->st.st_atim, e->st.st_mtim}, AT_SYMLINK_NOFOLLOW));
}

static bool looks_equal(const struct stat *a, const struct stat *b)
{
    return (a->st_mode & S_IFMT) == (b->st_mode & S_IFMT) && a->st_size == b->st_size &&
           a->st_mtim.tv_sec == b->st_mtim.tv_sec && a->st_mtim.tv_nsec == b->st_mtim.tv_nsec;
}

static struct slice link_key(const struct entry *e) { return slice_of(&e->st.st_ino, sizeof e->st.st_ino); }

/* Returns where the object is until its draft has been published. The caller frees the result. */
static char *path_in_draft(const struct entry *e)
{
    if (!e->draft_end) return str_printf("%s", e->path);
    struct slice above = slice_of(e->path, e->draft_end);
    const struct slice name = kv_path_last(&above);
    return str_printf("%.*s%s%s", (int)(name.p - (const uint8_t *)e->path), e->path,
                      backup__draft_name(name, geteuid()).text, e->path + e->draft_end);
}

/* It records two places, because the draft may be published before the next name is linked. */
static void remember_link(struct copy *c, const struct entry *e)
{
    struct stat copy;
    if (e->st.st_nlink < 2 || strlen(e->path) >= PATH_MAX) return;
    if (fstatat(e->to_dir, e->to, &copy, AT_SYMLINK_NOFOLLOW) || copy.st_uid != geteuid()) return;
    SCOPED_BUF place = {0};
    SCOPED_TEXT hidden = path_in_draft(e);
    mounted__put_place(&place, copy.st_ino, hidden);
    mounted__put_place(&place, copy.st_ino, e->path);
    omap_put(c->links, link_key(e), buf_slice(&place));
}

static void note_copied(struct copy *c, const struct entry *e)
{
    const struct fs_attr attr = mounted__attributes_of(&e->st);
    backup__note_copied(c->cmd, &attr, slice_str(""));
}

static int judge(struct copy *c, const struct entry *e, int err);
static int fail_at(struct copy *c, const char *path, int err);

static struct task *task_new(struct copy *c, const struct entry *e, struct mounted__task base)
{
    struct task *t = xmalloc(sizeof *t);
    *t = (struct task){.base = base, .copy = c, .entry = *e};
    t->entry.from = str_printf("%s", e->from);
    t->entry.to = str_printf("%s", e->to);
    t->entry.path = str_printf("%s", e->path);
    return t;
}

static void task_end(struct task *t)
{
    judge(t->copy, &t->entry, t->err);
    free((char *)t->entry.from);
    free((char *)t->entry.to);
    free((char *)t->entry.path);
    buf_free(&t->first);
    free(t);
}

static void write_leaf(struct mounted__task *base)
{
    struct task *t = container_of(base, struct task, base);
    const mode_t mode = t->entry.st.st_mode;
    for (struct slice place = buf_slice(&t->first); place.n && !t->is_linked;) {
        t->is_linked = mounted__link_from(place, t->entry.to_dir, t->entry.to);
        place = slice_after(place, sizeof(uint64_t) + strlen((const char *)place.p + sizeof(uint64_t)) + 1);
    }
    if (!t->is_linked) t->err = S_ISREG(mode) ? copy_file(t) : S_ISFIFO(mode) ? copy_fifo(t) : copy_special(t);
}

static void finish_leaf(struct mounted__task *base)
{
    struct task *t = container_of(base, struct task, base);
    struct copy *c = t->copy;
    if (!t->first.n) omap_del(c->copying, link_key(&t->entry));
    c->cmd->progress.entries += t->is_linked;
    c->cmd->changed |= !t->err && !t->entry.draft_end;
    if (!t->err && !t->is_linked) {
        count(t);
        remember_link(c, &t->entry);
    }
    task_end(t);
}

static int copy_leaf(struct copy *c, const struct entry *e)
{
    struct slice first;
    note_copied(c, e);
    while (omap_get(c->copying, link_key(e), &first)) mounted__tasks_finish_one(c->tasks);
    if (c->survivors && e->st.st_nlink > 1 && mounted__link_again(c->survivors, &e->st, e->to_dir, e->to)) {
        c->cmd->progress.entries++;
        return 0;
    }
    struct task *t = task_new(c, e, (struct mounted__task){.work = write_leaf, .finish = finish_leaf});
    if (omap_get(c->links, link_key(e), &first))
        put_bytes(&t->first, first);
    else if (e->st.st_nlink > 1)
        omap_put(c->copying, link_key(e), slice_str(""));
    mounted__tasks_add(c->tasks, &t->base);
    return 0;
}

/* Equal sizes and times prove nothing, because programs set times. */
static bool has_contents(const struct entry *e)
{
    const int flags = O_PATH | O_NOFOLLOW | O_CLOEXEC;
    const int from = openat(e->from_dir, e->from, flags), to = openat(e->to_dir, e->to, flags);
    const bool same = from >= 0 && to >= 0 && mounted__same_contents(from, to, e->st.st_size);
    if (from >= 0) close(from);
    if (to >= 0) close(to);
    return same;
}

static int keep(struct copy *c, const struct entry *e, const struct stat *found)
{
    bool equal = looks_equal(&e->st, found);
    if (e->route && !equal) return e->route[0] ? -ENOTDIR : -EEXIST;
    bool takes_links = equal && found->st_ino != fs_untagged(e->st.st_ino) && e->st.st_nlink > 1;
    if (takes_links && (S_ISREG(e->st.st_mode) ? has_contents(e) : c->resuming)) remember_link(c, e);
    if (equal && c->resuming) note_copied(c, e);
    c->cmd->copy.kept += !equal;
    return 0;
}

/* ---- directories ---- */

static int visit(struct copy *c, struct entry *e);

static int visit_child(struct copy *c, const struct entry *parent, struct entry child, struct slice name)
{
    SCOPED_TEXT path = str_printf("%s/%.*s", parent->path, (int)name.n, (const char *)name.p);
    child.path = path;
    child.from = child.to = strrchr(path, '/') + 1;
    return visit(c, &child);
}

static int visit_children(struct copy *c, const struct entry *e, struct listing *from, int to, bool is_new)
{
    struct entry child = {.from_dir = from->fd,
                          .to_dir = to,
                          .draft_end = e->draft_end,
                          .is_absent = is_new && !(e->route && e->route[0])};
    if (e->route && e->route[0]) {
        child.route = strchrnul(e->route + 1, '/');
        return visit_child(c, e, child, slice_of(e->route + 1, (size_t)(child.route - e->route - 1)));
    }
    while (listing_next(from)) {
        int err = backup__is_draft(slice_str(from->name)) ? 0 : visit_child(c, e, child, slice_str(from->name));
        if (err) return err;
    }
    return from->stream ? from->err : 0;
}

static bool is_draft(const struct entry *e) { return e->draft_end == strlen(e->path); }

/* The failures that follow from the loss of a draft would hide their cause. */
static int fail_as_loser(struct backup_cmd *cmd, const char *path)
{
    if (cmd->err == -ENOENT || cmd->err == -ESTALE) cmd->err = 0;
    return backup_fail(cmd, -EEXIST, DRAFT_LOST, path);
}

/* No run continues a draft, so a failure removes it. */
static void finish_draft(struct task *t, struct timespec atime)
{
    struct backup_cmd *cmd = t->copy->cmd;
    const struct entry *e = &t->entry;
    if (!t->err && !cmd->err) t->err = mounted__draft_publish(e->to_dir, e->to, t->to);
    if (!t->err && !cmd->err) {
        cmd->changed = true;
        futimens(t->to, (struct timespec[]){atime, {.tv_nsec = UTIME_OMIT}});
        return;
    }
    if (t->err == -EEXIST || !mounted__draft_is_held(e->to_dir, e->to, t->to)) fail_as_loser(cmd, e->path);
    SCOPED_TEXT path = path_in_draft(e);
    if (mounted__draft_abandon(e->to_dir, e->to, t->to)) backup__warn(cmd, DRAFT_ADVICE, path);
}

/* After a failure of the command, some of the entries may be missing. */
static void finish_directory(struct mounted__task *base)
{
    struct task *t = container_of(base, struct task, base);
    struct copy *c = t->copy;
    const bool is_top = t->to == c->top, failed = t->err || c->cmd->err;
    if (!failed && is_top && fgetxattr(t->to, FS_USER_MARK, NULL, 0) >= 0) fremovexattr(t->to, FS_USER_MARK);
    const struct timespec atime = t->entry.st.st_atim;
    if (is_draft(&t->entry)) t->entry.st.st_atim = (struct timespec){.tv_nsec = DRAFT_ATIME};
    if (!failed && t->unfinished) t->err = copy_attributes(t, t->from.fd, t->to);
    if (!failed && t->unfinished && !t->err) count(t);
    if (is_draft(&t->entry)) finish_draft(t, atime);
    if (is_top) c->top = -1;
    close(t->to);
    listing_close(&t->from);
    task_end(t);
}

/* Takes over the two directories. */
static void fill_directory(struct copy *c, const struct entry *e, struct listing from, int to, bool exists)
{
    struct stat st;
    struct task *t = task_new(c, e, (struct mounted__task){.finish = finish_directory});
    bool is_top = exists && e->route && !e->route[0];
    bool is_own = fstat(to, &st) == 0 && st.st_uid == geteuid(); /* Another user may have replaced the new one. */
    t->from = from;
    t->to = to;
    t->unfinished = is_own && (!exists || (is_left_in_place(&st) && !is_left_in_place(&e->st)));
    const struct backup__guard past = mounted__guard_of(from.fd);
    backup__merge_enter(&c->merge, past, t->unfinished ? past : mounted__guard_of(to));
    if (is_top) c->top = to;
    if (is_top) c->resuming = fgetxattr(to, FS_USER_MARK, NULL, 0) >= 0;
    if (t->unfinished) mark(c);
    if (exists && !(e->route && e->route[0])) mounted__drafts_discard_lent(to, NULL);
    if (t->unfinished && c->survivors && e->st.st_uid != geteuid()) fsetxattr(to, STAND_IN_XATTR, "", 0, 0);
    t->err = visit_children(c, e, &t->from, to, is_own && !exists);
    backup__merge_leave(&c->merge);
    mounted__tasks_add(c->tasks, &t->base);
}

/* An omitted volume cannot be listed, and a directory on the way to the target need not be. */
static int copy_directory(struct copy *c, struct entry *e, bool exists)
{
    struct listing from = listing_open(e->from_dir, e->from, O_NOFOLLOW);
    int err = from.err;
    if (err == -ENODATA || (err == -EACCES && e->route && e->route[0]))
        err = result_of(from.fd = openat(e->from_dir, e->from, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
    const struct backup__draft_name draft = mounted__draft_name(e->to);
    if (!exists && !e->draft_end && mounted__takes_drafts(e->to_dir)) e->draft_end = strlen(e->path);
    const char *name = is_draft(e) ? draft.text : e->to;
    if (!err && is_draft(e)) err = mounted__draft_discard(e->to_dir, e->to);
    if (!err && e->route) mounted__drafts_discard_lent(e->to_dir, e->to);
    if (exists && (c->resuming || e->route)) mounted__draft_discard(e->to_dir, e->to);
    if (!err && !exists) err = result_of(mkdirat(e->to_dir, name, FS_DRAFT_MODE));
    const int to = err ? -1 : openat(e->to_dir, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (!err) err = result_of(to);
    if (from.fd >= 0 && is_draft(e) && (err == -EEXIST || err == -ENOENT)) fail_as_loser(c->cmd, e->path);
    if (err)
        listing_close(&from);
    else
        fill_directory(c, e, from, to, exists);
    return err;
}

/* ---- the tree ---- */

/* A mount does not tell why a snapshot omits a volume. */
static void warn_if_omitted(struct copy *c, const struct entry *e, bool is_empty)
{
    if (!mounted__is_omitted(e->from_dir, e->from, &e->st)) return;
    c->cmd->omitted++;
    backup__warn(c->cmd, PATH_FORMAT " %s, because this snapshot leaves out the volume", e->path,
                 is_empty ? "is empty" : "stays as it is");
}

static int complete_entry(struct copy *c, struct entry *e, const struct stat *found)
{
    if (!S_ISDIR(e->st.st_mode) || !S_ISDIR(found->st_mode)) return keep(c, e, found);
    warn_if_omitted(c, e, !found->st_size);
    return copy_directory(c, e, true);
}

static int copy_entry(struct copy *c, struct entry *e)
{
    struct stat found;
    if (fstatat(e->from_dir, e->from, &e->st, AT_SYMLINK_NOFOLLOW)) return -errno;
    if (!e->is_absent && fstatat(e->to_dir, e->to, &found, AT_SYMLINK_NOFOLLOW) == 0)
        return complete_entry(c, e, &found);
    if (!e->is_absent && errno != ENOENT) return -errno;
    const struct backup__guard guard = backup__guard_of(e->st.st_uid, e->st.st_gid, e->st.st_mode, slice_str(""));
    if (!backup__merge_admits(&c->merge, e->path, guard)) return 0;
    mark(c);
    warn_if_omitted(c, e, true);
    return S_ISDIR(e->st.st_mode) ? copy_directory(c, e, false) : copy_leaf(c, e);
}

static int fail_at(struct copy *c, const char *path, int err)
{
    if (err == -EEXIST)
        return backup_fail(c->cmd, err,
                           PATH_FORMAT " exists, and undelete never overwrites; name another path with --to", path);
    return backup_fail(c->cmd, err, "cannot restore " PATH_FORMAT ": %s", path,
                       err == -ESTALE ? "it or its snapshot has just been deleted" : strerror(-err));
}

/* Reports the result of one object. Returns cmd->err. */
static int judge(struct copy *c, const struct entry *e, int err)
{
    if (!err || c->cmd->err) return c->cmd->err;
    bool is_lost = err == -EIO && S_ISREG(e->st.st_mode) &&
                   mounted__is_unreadable(e->from_dir, e->from, &(struct backup_check){0});
    if (err == -EEXIST && !e->route) return 0; /* Below the target, a program has just created it. */
    if (err != -EACCES && err != -EPERM && !is_lost) return fail_at(c, e->path, err);
    backup__warn(c->cmd, "cannot restore " PATH_FORMAT ": %s", e->path, strerror(-err));
    c->cmd->copy.denied += !is_lost;
    c->cmd->damaged += is_lost;
    return 0;
}

static int visit(struct copy *c, struct entry *e) { return judge(c, e, copy_entry(c, e)); }

/* Returns how many bytes at the end of the target lie below its first directory that is missing or unfinished. Only the
 * last `most` bytes are considered. */
static size_t route_length(char *target, size_t most)
{
    struct stat st;
    for (char *slash = target + strlen(target) - most; *slash && (slash = strchr(slash + 1, '/'));) {
        *slash = '\0';
        bool needs_copy = lstat(target, &st) ? errno == ENOENT : is_left_in_place(&st);
        *slash = '/';
        if (needs_copy) return strlen(slash);
    }
    return 0;
}

/* A failure shows when the target is created. */
static void make_parents(char *target)
{
    for (char *slash = target; (slash = strchr(slash + 1, '/')); *slash = '/') {
        *slash = '\0';
        mkdir(target, ACCESSPERMS);
    }
}

/* Enters the directories above a path by themselves, except its parent, which it returns. */
static struct backup__guard enter_parents(struct copy *c, const char *path, bool is_past)
{
    const struct backup__guard none = {0};
    struct backup__guard last = none;
    for (const char *slash = path; slash; slash = strchr(slash + 1, '/')) {
        SCOPED_TEXT dir = str_printf("%.*s/", (int)(slash - path), path);
        backup__merge_enter(&c->merge, is_past ? last : none, is_past ? none : last);
        last = mounted__guard_at(dir);
    }
    return last;
}

static void visit_first(struct copy *c, const char *from, const char *to, const char *route, bool in_place)
{
    const char *name = strrchr(to, '/') + 1;
    SCOPED_TEXT parent = str_printf("%.*s", (int)(name - to), to);
    struct entry e = {.from_dir = AT_FDCWD, .from = from, .to = name, .path = to, .route = route};
    e.to_dir = open(parent, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (e.to_dir < 0) {
        fail_at(c, to, -errno);
    } else {
        const struct backup__guard past = enter_parents(c, from, true);
        enter_parents(c, to, false);
        backup__merge_enter_parent(&c->merge, past, mounted__guard_of(e.to_dir), in_place);
        visit(c, &e);
        while (mounted__tasks_finish_one(c->tasks)) continue;
        close(e.to_dir);
    }
}

int mounted_undelete(struct backup_cmd *cmd, const struct mounted_versions *all, const struct mounted_version *version,
                     const char *target)
{
    struct copy c = {.snapshot = version->snapshot,
                     .cmd = cmd,
                     .merge.cmd = cmd,
                     .links = omap_new(),
                     .copying = omap_new(),
                     .tasks = mounted__tasks_new(),
                     .top = -1};
    SCOPED_TEXT from = mounted_version_path(all, version), to = str_printf("%s", target);
    bool in_place = strcmp(target, all->current) == 0;
    size_t route = in_place ? route_length(to, min_u64(strlen(to), version->unchanged)) : 0;
    if (in_place) c.survivors = mounted__links_new(all, version);
    mode_t mask = umask(0);
    umask(mask & ~(mode_t)S_IRWXU); /* The user must be able to fill what this copy creates. */
    if (!in_place) make_parents(to);
    from[strlen(from) - route] = '\0';
    to[strlen(to) - route] = '\0';
    visit_first(&c, from, to, target + strlen(to), in_place);
    umask(mask);
    backup__mention_narrowed(cmd, c.narrowed);
    backup__merge_finish(&c.merge);
    mounted__links_free(c.survivors);
    omap_free(c.links);
    omap_free(c.copying);
    mounted__tasks_free(c.tasks);
    return cmd->err;
}
