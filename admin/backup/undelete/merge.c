/* merge.c - see merge.h. */
#include "admin/backup/undelete/merge.h"

#include <inttypes.h>
#include <sys/stat.h>

#define NO_USER     UINT32_MAX
#define NO_GROUP    UINT64_MAX
#define EVERY_GROUP (UINT64_MAX - 1) /* of the present directories */

enum { GROUP_SHIFT = 3, OWNER_SHIFT = 6, ACL_SHIFT = 32 };

struct level {
    struct backup__guard past, present;
    bool differs;   /* here or further up */
    bool is_chosen; /* with --to */
    bool refused;
};

struct backup__guard backup__guard_of(uint32_t uid, uint32_t gid, uint32_t mode, struct slice acl)
{
    uint64_t acl_number = acl.n ? hash64(0, acl.p, acl.n) % INT32_MAX + 1 : 0;
    return (struct backup__guard){.uid = uid, .mode = mode, .group = acl_number << ACL_SHIFT | gid};
}

bool backup__same_guard(struct backup__guard a, struct backup__guard b)
{
    return a.uid == b.uid && a.mode == b.mode && a.group == b.group;
}

static struct level *first_level(const struct backup__merge *m) { return (struct level *)m->levels.p; }
static size_t depth(const struct backup__merge *m) { return m->levels.n / sizeof(struct level); }

static struct level *innermost(const struct backup__merge *m)
{
    check(depth(m) > 0);
    return &first_level(m)[depth(m) - 1];
}

void backup__merge_enter(struct backup__merge *m, struct backup__guard past, struct backup__guard present)
{
    bool differs = !backup__same_guard(past, present) || (depth(m) && innermost(m)->differs);
    buf_append(&m->levels, &(struct level){.past = past, .present = present, .differs = differs}, sizeof(struct level));
}

void backup__merge_enter_parent(struct backup__merge *m, struct backup__guard past, struct backup__guard present,
                                bool in_place)
{
    backup__merge_enter(m, past, present);
    innermost(m)->is_chosen = !in_place;
}

void backup__merge_leave(struct backup__merge *m)
{
    check(depth(m) > 0);
    m->levels.n -= sizeof(struct level);
}

/* ---- visibility ---- */

/* A user who may exist. Nothing here knows the real members of a group. */
struct visitor {
    uint32_t uid;
    uint64_t groups[2];
};

static bool is_member(const struct backup__merge *m, const struct visitor *v, uint64_t group)
{
    for (size_t i = 0; v->groups[0] == EVERY_GROUP && i < depth(m); i++)
        if (first_level(m)[i].present.mode && first_level(m)[i].present.group == group) return true;
    return group == v->groups[0] || group == v->groups[1];
}

/* `access` has permission bits of the class "other", of which one suffices. */
static bool permits(const struct backup__merge *m, struct backup__guard guard, const struct visitor *v, uint32_t access)
{
    unsigned shift = guard.uid == v->uid ? OWNER_SHIFT : is_member(m, v, guard.group) ? GROUP_SHIFT : 0;
    return !guard.mode || guard.mode >> shift & access;
}

static bool gains_access(const struct backup__merge *m, struct backup__guard entry, const struct visitor *v)
{
    bool could = true, can = permits(m, entry, v, S_ISDIR(entry.mode) ? S_IROTH | S_IXOTH : S_IROTH);
    for (size_t i = 0; can && i < depth(m); i++) {
        could &= permits(m, first_level(m)[i].past, v, S_IXOTH);
        can = permits(m, first_level(m)[i].present, v, S_IXOTH);
    }
    return can && !could;
}

/* The visitor may also be in the entry's own group. */
static bool exposes_to(const struct backup__merge *m, struct backup__guard entry, uint32_t uid, uint64_t group)
{
    return gains_access(m, entry, &(struct visitor){uid, {group, NO_GROUP}}) ||
           gains_access(m, entry, &(struct visitor){uid, {group, entry.group}});
}

static bool is_stranger(const struct backup__merge *m, struct backup__guard entry, uint32_t uid)
{
    return uid != 0 && uid != entry.uid && uid != m->cmd->copy.caller;
}

static bool exposes(const struct backup__merge *m, struct backup__guard entry)
{
    if (exposes_to(m, entry, NO_USER, NO_GROUP) || exposes_to(m, entry, NO_USER, EVERY_GROUP)) return true;
    for (size_t i = 0; i < depth(m); i++) {
        const struct backup__guard dir = first_level(m)[i].present;
        if (dir.mode && exposes_to(m, entry, NO_USER, dir.group)) return true;
        if (dir.mode && is_stranger(m, entry, dir.uid) && exposes_to(m, entry, dir.uid, NO_GROUP)) return true;
    }
    return false;
}

/* ---- stand-ins ---- */

/* The owner of the innermost directory has written to the nearest one above it that is another's. The owner is also in
 * the directory's own group, unless that may have been inherited or is an ACL. */
static struct visitor owner_with_proven_groups(const struct backup__merge *m)
{
    const struct backup__guard own = innermost(m)->present;
    struct visitor owner = {own.uid, {NO_GROUP, NO_GROUP}};
    for (size_t i = depth(m); i-- > 0;) {
        const struct backup__guard above = first_level(m)[i].present;
        if (!above.mode || above.uid == own.uid) continue;
        if ((above.mode & (S_IWGRP | S_IWOTH)) == S_IWGRP) owner.groups[0] = above.group;
        if (own.group >> ACL_SHIFT == 0 && !(above.mode & S_ISGID && own.group == (uint32_t)above.group))
            owner.groups[1] = own.group;
        break;
    }
    return owner;
}

static bool still_guards(const struct backup__merge *m, struct backup__guard past)
{
    for (size_t i = 0; i < depth(m); i++)
        if (backup__same_guard(first_level(m)[i].present, past)) return true;
    return false;
}

static bool is_safe_stand_in(const struct backup__merge *m)
{
    const struct level *dir = innermost(m);
    const struct visitor owner = owner_with_proven_groups(m);
    bool is_safe =
        dir->present.is_stand_in && dir->present.mode & (S_IXGRP | S_IXOTH) && permits(m, dir->past, &owner, S_IROTH);
    for (size_t i = 0; is_safe && i < depth(m); i++)
        is_safe = permits(m, first_level(m)[i].past, &owner, S_IXOTH) || still_guards(m, first_level(m)[i].past);
    return is_safe;
}

/* ---- entries ---- */

/* Returns false. */
static bool refuse(struct backup__merge *m, const char *path)
{
    struct level *dir = innermost(m);
    const char *slash = strrchr(path, '/');
    if (!m->refused) {
        buf_clear(&m->first_path);
        put_bytes(&m->first_path, slice_of(path, slash && slash > path ? (size_t)(slash - path) : 1));
        m->first_owner = dir->present.uid;
    }
    m->refused += !dir->refused;
    dir->refused = true;
    return false;
}

bool backup__merge_may_fill(struct backup__merge *m, const char *path)
{
    const struct level *dir = innermost(m);
    if (dir->is_chosen || !dir->past.mode || !dir->present.mode) return true;
    if (dir->present.uid == dir->past.uid || dir->present.uid == m->cmd->copy.caller) return true;
    return is_safe_stand_in(m) || refuse(m, path);
}

bool backup__merge_admits(struct backup__merge *m, const char *path, struct backup__guard entry)
{
    const struct level *dir = innermost(m);
    if (!backup__merge_may_fill(m, path)) return false;
    if (!dir->differs || !exposes(m, entry)) return true;
    if (dir->is_chosen && is_stranger(m, entry, dir->present.uid)) return refuse(m, path);
    if (!m->first_path.n) put_bytes(&m->first_path, slice_str(path));
    return false;
}

void backup__merge_finish(struct backup__merge *m)
{
    if (m->refused)
        backup_fail(m->cmd, -EPERM,
                    PATH_FORMAT " belongs to another user (id %" PRIu32 "), so nothing has been restored into it%s. "
                                "Restore to another path with --to, or have that directory renamed first",
                    backup__text(&m->first_path), m->first_owner,
                    m->refused > 1 ? " or into further such directories" : "");
    else if (m->first_path.n)
        backup_fail(m->cmd, -EPERM,
                    PATH_FORMAT " would become visible to more users than it was in the snapshot, so it has not been "
                                "restored, nor have other such entries. Close the directory above it with `chmod go=`, "
                                "or make the copy in a directory from `mkdir -m 700`",
                    backup__text(&m->first_path));
    buf_free(&m->levels);
    buf_free(&m->first_path);
}

void backup__mention_narrowed(struct backup_cmd *cmd, uint64_t count)
{
    if (!count || cmd->err || !cmd->warn) return;
    backup__warn(cmd, "%" PRIu64 " %s fewer permissions than in the snapshot, because access was withdrawn later",
                 count, count == 1 ? "entry has" : "entries have");
}
