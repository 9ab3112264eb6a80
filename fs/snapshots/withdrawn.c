/* withdrawn.c - see withdrawn.h. */
#include "fs/snapshots/withdrawn.h"

#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <sys/stat.h>

#include "fs/access.h"
#include "fs/accounts/account.h"
#include "fs/accounts/marks.h"
#include "fs/snapshots/heirs.h"

enum { STEPS_MAX = 8 * FS_KEY_MAX, RENAMED_MAX = 16 };

struct judge {
    const struct fs *now, *past;
    const struct fs *fs; /* Unlike a view, it finds the names of an inode. */
    const struct fs_old_access *access;
    uint64_t top;      /* the directory of the snapshot that corresponds to access->root */
    bool trusts_past;  /* The kernel has checked this very path, because the inode had no other. */
    bool is_owner;     /* of the snapshot's inode */
    unsigned steps;    /* bounds the work */
    uint64_t obstacle; /* the result of a refusal */
    unsigned names;    /* of the snapshot's inode that have been considered */
    bool is_named;     /* One of them was right. */
    bool is_open;
    struct narrower *narrower; /* If this is set, it gets each inode that would be judged, and all are open. */
};

struct narrower {
    struct fs_narrowing *result;
    struct fs_attr inode;           /* of the snapshot */
    struct slice levels;            /* of its path */
    bool is_at_inode;               /* The last level is being judged. */
    struct fs_last_rights above;    /* the directory of the snapshot at a higher level */
    struct fs_last_rights occupant; /* the other directory that has its path now, or zeros */
};

/* An inode of the snapshot, and its name in the one above. */
struct level {
    uint64_t ino;
    size_t name_at, name_length;
};

/* The inodes that stand for a level. The first may be gone, and the second is 0 if there is none. */
struct heirs {
    uint64_t same, namesake;
    bool has_left_path;            /* The same inode no longer has the path that it has in the snapshot. */
    uint64_t renamed[RENAMED_MAX]; /* the present directories that have had that path, and have left it again */
    unsigned renamed_count;
};

static bool may_step(struct judge *j)
{
    if (++j->steps <= STEPS_MAX) return true;
    j->obstacle = fs_user(0);
    return false;
}

/* ---- one inode ---- */

static uint64_t parent_of(const struct fs *fs, uint64_t dir) { return fs_child(fs, dir, slice_str(".."), NULL); }

static bool is_user(const struct judge *j, uint32_t uid)
{
    struct slice accounts = j->access->process;
    const struct fs_process process = fs_process_of(&accounts);
    return process.is_user(process.arg, uid);
}

/* Loads an inode that has a name now. */
static bool find_present(const struct judge *j, uint64_t ino, struct fs_last_rights *out)
{
    *out = (struct fs_last_rights){0};
    if (fs_getattr(j->now, ino, &out->attr) || !out->attr.nlink) return false;
    if (j->access->visit) j->access->visit(j->access->ctx, ino, S_ISDIR(out->attr.mode));
    out->acl = fs__acl_of(j->now, &out->attr);
    out->dir = S_ISDIR(out->attr.mode) ? parent_of(j->now, ino) : 0;
    return true;
}

/* The kernel's verdict stands for such an inode. A mount does not know the groups of every caller. */
static bool is_unchanged(const struct judge *j, const struct fs_last_rights *heir, const struct fs_attr *old)
{
    const uint64_t volume = j->access->only_volume;
    if (volume && old && fs_volume_of(j->past, old->ino) != volume) return false;
    return j->trusts_past && old && heir->attr.mode == old->mode && heir->attr.uid == old->uid &&
           heir->attr.gid == old->gid && slice_eq(heir->acl, fs__acl_of(j->past, old));
}

/* The caller cannot read the ACL of an inode that is gone, and thus cannot ask about the accounts that it names. */
static bool shuts_out_named(const struct judge *j, const struct fs_last_rights *heir, const struct fs_attr *old,
                            unsigned rights)
{
    struct buf named = {0};
    bool shuts_out = false;
    if (!heir->snapshot || !old || old->ino != j->access->ino || !is_user(j, FS_ANY_USER)) return false;
    struct reader in = reader_of(heir->acl);
    for (get_u32(&in); !shuts_out && reader_left(&in) >= sizeof(struct posix_acl_xattr_entry); buf_clear(&named)) {
        const uint16_t tag = get_u16(&in);
        get_u16(&in);
        const uint32_t id = get_u32(&in);
        if (tag != ACL_USER && tag != ACL_GROUP) continue;
        put_bytes(&named, j->access->process);
        put_u64(&named, tag == ACL_USER ? fs_user(id) : fs_group(id));
        struct slice accounts = buf_slice(&named);
        shuts_out = fs_grants(old, fs__acl_of(j->past, old), fs_process_of(&accounts), rights) &&
                    !fs_grants(&heir->attr, heir->acl, fs_process_of(&accounts), rights);
    }
    buf_free(&named);
    return shuts_out;
}

static bool is_on_path(const struct narrower *n, uint64_t dir)
{
    for (size_t at = 0; at < n->levels.n; at += sizeof(struct level))
        if (((const struct level *)(n->levels.p + at))->ino == dir) return true;
    return dir == FS_ROOT_INO;
}

/* Returns whether somebody can search the directory `dir`, but not `other`. */
static bool admits_more(const struct fs_last_rights *dir, const struct fs_rights *other)
{
    struct fs_rights searching = fs_rights_of(&dir->attr, dir->acl);
    searching.mode &= S_IXGRP | S_IXOTH;
    return fs_rights_limit(&searching, other);
}

/* A directory above the inode that has been closed protects the copy itself, unless a more open one has taken its path.
 * The other names of a file say nothing about this one, and neither does the unfinished copy of a directory. */
static void narrow(struct narrower *n, const struct fs_last_rights *heir, const struct fs_attr *old)
{
    struct fs_rights *rights = &n->result->rights;
    if ((!n->is_at_inode && !n->occupant.attr.ino) || (!old && is_on_path(n, heir->attr.ino))) return;
    if (old && heir->attr.ino != old->ino && (heir->attr.mode & ~(uint32_t)S_ISGID) == (S_IFDIR | FS_DRAFT_MODE))
        return;
    const struct fs_rights last = fs_rights_of(&heir->attr, heir->acl);
    if (!n->is_at_inode) {
        if (admits_more(&n->above, &last) && admits_more(&n->occupant, &last)) fs_rights_confine(rights, &last);
    } else if (!old) {
        if (S_ISDIR(n->inode.mode) || n->inode.nlink == 1) fs_rights_confine(rights, &last);
    } else if (heir->attr.ino == old->ino || last.uid == rights->uid) {
        fs_rights_succeed(rights, &last);
    } else {
        fs_rights_limit(rights, &last);
    }
}

/* `old` is what the inode stands for in the snapshot, or NULL. */
static bool permits(struct judge *j, const struct fs_last_rights *heir, const struct fs_attr *old, unsigned rights)
{
    struct slice accounts = j->access->process;
    if (j->narrower) narrow(j->narrower, heir, old);
    if (j->narrower || j->access->visit || is_user(j, heir->attr.uid) || is_unchanged(j, heir, old)) return true;
    if (fs_grants(&heir->attr, heir->acl, fs_process_of(&accounts), rights) && !shuts_out_named(j, heir, old, rights))
        return true;
    j->obstacle = fs_user(heir->attr.uid);
    return false;
}

/* ---- where an inode is now, or was last ---- */

/* The `parents` have been judged already. */
static bool can_be_entered(struct judge *j, uint64_t dir, struct heirs parents)
{
    struct fs_last_rights heir;
    for (; dir && dir != parents.same && dir != parents.namesake && dir != j->access->root; dir = heir.dir) {
        if (!find_present(j, dir, &heir) && !fs__last_rights_of(j->fs, dir, &heir)) break;
        if (!may_step(j) || !permits(j, &heir, NULL, S_IXOTH)) return false;
        if (dir == FS_ROOT_INO) break;
    }
    return true;
}

struct search {
    struct judge *judge;
    uint64_t ino;
    struct heirs parents;
    unsigned names;
    bool is_named, is_open;
};

static bool try_present_name(void *search, uint64_t dir, struct slice name)
{
    struct search *s = search;
    struct judge *j = s->judge;
    if (fs_child(j->now, dir, name, NULL) != s->ino) return ++s->names < FS_WITHDRAWN_NAMES;
    s->is_named = true;
    s->is_open = can_be_entered(j, dir, s->parents);
    return (!s->is_open || j->access->visit) && ++s->names < FS_WITHDRAWN_NAMES;
}

/* A transfer to a standby may have removed the names that its latest copy has. */
static bool can_be_reached(struct judge *j, uint64_t ino, struct heirs parents)
{
    struct search s = {.judge = j, .ino = ino, .parents = parents};
    struct fs_last_rights last;
    fs_names(j->fs, ino, try_present_name, &s);
    if (s.is_named) return s.is_open;
    return !fs__last_rights_of(j->fs, ino, &last) || can_be_entered(j, last.dir, parents);
}

/* ---- one path of the snapshot ---- */

static void add_renamed(struct judge *j, struct heirs *heirs, uint64_t dir)
{
    struct fs_last_rights present;
    for (unsigned i = 0; i < heirs->renamed_count; i++)
        if (heirs->renamed[i] == dir) return;
    if (heirs->renamed_count < RENAMED_MAX && find_present(j, dir, &present))
        heirs->renamed[heirs->renamed_count++] = dir;
}

/* Judges the inodes that have had the name of `old` since the snapshot, and have lost it again. */
static bool judge_former_namesakes(struct judge *j, const struct fs_attr *old, struct slice name, unsigned rights,
                                   struct heirs parents, struct heirs *heirs)
{
    struct fs_last_rights heir;
    for (unsigned i = 0; i < parents.renamed_count; i++) {
        const uint64_t ino = fs_child(j->now, parents.renamed[i], name, NULL);
        if (ino == old->ino || !find_present(j, ino, &heir) || (heir.attr.mode ^ old->mode) & S_IFMT) continue;
        if (!may_step(j) || !permits(j, &heir, old, rights)) return false;
        if (S_ISDIR(old->mode)) add_renamed(j, heirs, ino);
    }
    for (struct reader in = fs__last_rights_at(j->fs, parents.same, name); fs__last_rights_next(&in, &heir);) {
        if (heir.snapshot < j->access->snapshot || heir.attr.ino == old->ino || (heir.attr.mode ^ old->mode) & S_IFMT)
            continue;
        if (!permits(j, &heir, old, rights) || !can_be_entered(j, heir.dir, parents)) return false;
        if (S_ISDIR(old->mode)) add_renamed(j, heirs, heir.attr.ino);
    }
    return true;
}

/* Judges the file that has replaced `old` by rename. */
static bool judge_successor(struct judge *j, const struct fs_attr *old, unsigned rights, struct heirs parents)
{
    struct fs_last_rights heir;
    const struct fs_heirs line = fs__heirs_of(j->fs, old->ino);
    const uint64_t candidates[] = {line.newest, j->access->latest ? line.earlier : 0};
    for (unsigned i = 0; i < 2 && candidates[i] && candidates[i] != old->ino; i++) {
        if (find_present(j, candidates[i], &heir))
            return permits(j, &heir, old, rights) && can_be_reached(j, candidates[i], parents);
        if (fs__last_rights_of(j->fs, candidates[i], &heir))
            return permits(j, &heir, old, rights) && can_be_entered(j, heir.dir, parents);
    }
    return true;
}

/* Advances `heirs` from the directory above to the inode `ino` of the snapshot. The top has an empty name. */
static bool judge_level(struct judge *j, uint64_t ino, struct slice name, struct heirs *heirs)
{
    const unsigned rights = ino == j->access->ino ? j->access->rights : S_IXOTH;
    const struct heirs parents = *heirs;
    const uint64_t namesakes[] = {name.n ? fs_child(j->now, parents.same, name, NULL) : 0,
                                  name.n ? fs_child(j->now, parents.namesake, name, NULL) : j->access->root};
    const bool has_stayed = !name.n || namesakes[0] == ino || namesakes[1] == ino;
    struct fs_attr old;
    struct fs_last_rights heir;
    *heirs = (struct heirs){.same = ino, .has_left_path = parents.has_left_path || !has_stayed};
    if (fs_getattr(j->past, ino, &old)) return true;
    if (j->narrower) {
        j->narrower->is_at_inode = ino == j->access->ino;
        j->narrower->above = (struct fs_last_rights){.attr = old, .acl = fs__acl_of(j->past, &old)};
        j->narrower->occupant = (struct fs_last_rights){0};
        j->narrower->result->has_left_path = heirs->has_left_path;
    }
    for (unsigned i = 0; i < 2 && !j->is_owner; i++) {
        if (namesakes[i] == ino || !find_present(j, namesakes[i], &heir) || (heir.attr.mode ^ old.mode) & S_IFMT)
            continue;
        if (!permits(j, &heir, &old, rights)) return false;
        heirs->namesake = heir.attr.ino;
        if (j->narrower) j->narrower->occupant = heir;
    }
    const bool only_itself = j->is_owner || has_stayed;
    if (!j->is_owner && heirs->has_left_path && !judge_former_namesakes(j, &old, name, rights, parents, heirs))
        return false;
    if (!j->is_owner && S_ISREG(old.mode) && !judge_successor(j, &old, rights, parents)) return false;
    if (find_present(j, ino, &heir))
        return permits(j, &heir, &old, rights) && (only_itself || can_be_reached(j, ino, parents));
    if (!fs__last_rights_of(j->fs, ino, &heir)) return true;
    return permits(j, &heir, &old, rights) && (only_itself || can_be_entered(j, heir.dir, parents));
}

struct path {
    struct judge *judge;
    struct buf levels, names; /* from the bottom up */
    uint64_t above;
};

/* Extends the path by an entry if the snapshot has it. Returns false, so that a search for names ends. */
static bool add_level(void *path, uint64_t dir, struct slice name)
{
    struct path *p = path;
    if (slice_eq(name, slice_str(".")) || slice_eq(name, slice_str(".."))) return false;
    if (fs_child(p->judge->past, dir, name, NULL) != p->above) return false;
    buf_append(&p->levels, &(struct level){p->above, p->names.n, name.n}, sizeof(struct level));
    put_bytes(&p->names, name);
    p->above = dir;
    return false;
}

static bool try_entry(void *path, struct slice name, const struct fs_attr *entry)
{
    struct path *p = path;
    if (entry->ino != p->above) return may_step(p->judge);
    return add_level(p, parent_of(p->judge->past, p->above), name);
}

/* Finds the name of the path's highest directory. Returns false if that takes too long. */
static bool climb(struct path *p, struct reader *entries)
{
    struct judge *j = p->judge;
    const uint64_t dir = p->above, hinted = get_u64(entries);
    add_level(p, hinted, get_slice16(entries));
    if (p->above == dir) fs_names(j->fs, dir, add_level, p);
    if (p->above == dir) fs_entries(j->past, parent_of(j->past, dir), (struct slice){0}, try_entry, p);
    if (p->above != dir) return may_step(j);
    j->obstacle = fs_user(0);
    return false;
}

static bool judge_path(struct judge *j, const struct path *p)
{
    struct heirs heirs = {0};
    struct level level;
    if (j->narrower) j->narrower->levels = buf_slice(&p->levels);
    /* A further name of a file can lie outside the mount's directory. */
    if (p->above != j->top) heirs.same = FS_ROOT_INO;
    bool is_open = p->above != j->top || judge_level(j, j->top, (struct slice){0}, &heirs);
    for (size_t end = p->levels.n; is_open && end; end -= sizeof level) {
        memcpy(&level, p->levels.p + end - sizeof level, sizeof level);
        is_open = judge_level(j, level.ino, slice_of(p->names.p + level.name_at, level.name_length), &heirs);
    }
    return is_open;
}

static bool try_old_name(void *judge, uint64_t dir, struct slice name)
{
    struct judge *j = judge;
    struct path path = {.judge = j, .above = j->access->ino};
    struct reader entries = reader_of(j->access->entries);
    get_u64(&entries);
    get_slice16(&entries);
    add_level(&path, dir, name);
    if (path.levels.n) {
        bool is_found = true;
        while (is_found && path.above != j->top && path.above != FS_ROOT_INO) is_found = climb(&path, &entries);
        j->is_open = is_found && judge_path(j, &path);
        j->is_named = true;
    }
    buf_free(&path.levels);
    buf_free(&path.names);
    return (!j->is_open || j->access->visit) && ++j->names < FS_WITHDRAWN_NAMES;
}

static bool try_old_entry(void *judge, struct slice name, const struct fs_attr *entry)
{
    struct judge *j = judge;
    if (entry->ino != j->access->ino) return may_step(j);
    try_old_name(j, parent_of(j->past, entry->ino), name);
    return false;
}

static int judge_inode(struct judge *j)
{
    const struct fs_old_access *access = j->access;
    const struct fs *fs = j->fs, *past = j->past;
    struct reader entries = reader_of(access->entries);
    struct fs_attr inode;
    if (fs_follow_directory(fs, past, access->root, &inode)) j->top = inode.ino;
    int err = fs_getattr(past, access->ino, &inode);
    if (err) return err;
    j->trusts_past = S_ISDIR(inode.mode) || inode.nlink == 1;
    j->is_owner = is_user(j, inode.uid);
    if (access->ino == j->top) {
        j->is_named = true;
        j->is_open = judge_level(j, j->top, (struct slice){0}, &(struct heirs){0});
    } else {
        const uint64_t dir = get_u64(&entries);
        const bool wants_more = try_old_name(j, dir, get_slice16(&entries));
        if (wants_more && !(j->is_named && j->trusts_past)) fs_names(fs, access->ino, try_old_name, j);
    }
    if (!j->is_named && S_ISDIR(inode.mode))
        fs_entries(past, parent_of(past, access->ino), (struct slice){0}, try_old_entry, j);
    if (!j->is_named) return -ESTALE;
    check(j->is_open || j->obstacle);
    return 0;
}

int fs_find_withdrawal(const struct fs *fs, const struct fs *past, const struct fs_old_access *access,
                       uint64_t *obstacle)
{
    struct judge j = {
        .now = access->latest ? access->latest : fs, .past = past, .fs = fs, .access = access, .top = access->root};
    const int err = judge_inode(&j);
    if (!err) *obstacle = j.is_open ? 0 : j.obstacle;
    return err;
}

int fs_narrow(const struct fs *fs, const struct fs *past, const struct fs_old_access *access, struct fs_narrowing *out)
{
    struct narrower n = {.result = out};
    const struct fs_old_access anybody = {
        .ino = access->ino, .snapshot = access->snapshot, .root = FS_ROOT_INO, .entries = access->entries};
    struct judge j = {.now = fs, .past = past, .fs = fs, .access = &anybody, .top = FS_ROOT_INO, .narrower = &n};
    int err = fs_getattr(past, access->ino, &n.inode);
    if (err) return err;
    const struct fs_rights old = fs_rights_of(&n.inode, fs__acl_of(past, &n.inode));
    *out = (struct fs_narrowing){.rights = old};
    if (!S_ISLNK(old.mode)) err = judge_inode(&j);
    if (j.obstacle) { /* The search has taken too long. */
        fs_rights_limit(&out->rights, &(struct fs_rights){0});
        out->has_left_path = true;
    }
    out->differs = memcmp(&out->rights, &old, sizeof old) != 0;
    out->steps = j.steps + 1;
    return err;
}
