/* copier_guards.c - reads the permissions of a copy, and of the directories above it for the rules of merge.h. */
#include "admin/backup/undelete/copier.h"

#include "admin/backup/marks.h"
#include "fs/snapshots/narrowed.h"

static bool is_access_acl(struct slice name) { return slice_eq(name, slice_str(FS_XATTR_ACL_ACCESS)); }
static bool is_narrowed(struct slice name) { return slice_eq(name, slice_str(FS_NARROWED_XATTR)); }

void backup__member_set_acl(struct backup__member *member, struct slice acl)
{
    backup__member_remove_xattrs(member, is_access_acl);
    if (acl.n) backup__member_add_xattr(member, slice_str(FS_XATTR_ACL_ACCESS), acl);
}

void backup__copier_narrow(struct backup__copier *c, struct backup__member *member, const struct fs_attr *found)
{
    struct slice value;
    struct fs_rights rights;
    if (!backup__member_get_xattr(member, FS_NARROWED_XATTR, &value)) return;
    if (!fs_rights_decode(value, &rights)) backup__restore_failed(c->cmd, QE_FRAME, backup__text(&c->shown));
    backup__member_remove_xattrs(member, is_narrowed);
    if (found && S_ISDIR(found->mode) && !backup__looks_unfinished(&member->attr, found) &&
        !backup__read_mark(c->cmd, 0, found).created)
        return;
    member->attr.mode = (member->attr.mode & S_IFMT) | (rights.mode & ALLPERMS);
    member->attr.uid = rights.uid;
    member->attr.gid = rights.gid;
    backup__member_set_acl(member, slice_of(rights.acl, rights.acl_bytes));
    c->pending->narrowed += !found;
}

struct backup__guard backup__member_guard(const struct backup__member *member)
{
    struct slice acl = {0};
    if (!backup__member_get_xattr(member, FS_XATTR_ACL_ACCESS, &acl)) acl.n = 0;
    return backup__guard_of(member->attr.uid, member->attr.gid, member->attr.mode, acl);
}

struct backup__guard backup__read_guard(struct backup_cmd *cmd, const struct fs_attr *attr)
{
    SCOPED_BUF value = {0};
    if (attr->has_xattr) backup__get_xattr(cmd, attr->ino, FS_XATTR_ACL_ACCESS, &value);
    struct backup__guard guard = backup__guard_of(attr->uid, attr->gid, attr->mode, buf_slice(&value));
    guard.is_stand_in =
        S_ISDIR(attr->mode) && attr->has_xattr && backup__get_xattr(cmd, attr->ino, STAND_IN_XATTR, &value) >= 0;
    return guard;
}

static bool look_up_directory(struct backup_cmd *cmd, struct slice name, struct fs_attr *at)
{
    struct kv_reply reply;
    const struct kv_op op = {.code = name.n ? KV_LOOKUP : KV_GETATTR, .ino = at->ino, .name = name};
    if (backup__call(cmd, &op, &reply) || !S_ISDIR(reply.attr.mode)) return false;
    *at = reply.attr;
    return true;
}

/* Enters the existing directories above the target except the last, which it returns. *missing gets the number of the
 * others. */
static struct backup__guard enter_present(struct backup__copier *c, unsigned *missing)
{
    struct backup__guard last = {0};
    struct fs_attr at = {.ino = FS_ROOT_INO};
    struct slice rest = buf_slice(&c->to), name = slice_str("");
    kv_path_last(&rest);
    for (*missing = 0;; name = kv_path_next(&rest)) {
        if (*missing || !look_up_directory(c->cmd, name, &at)) {
            ++*missing;
        } else {
            backup__merge_enter(&c->merge, (struct backup__guard){0}, last);
            last = backup__read_guard(c->cmd, &at);
        }
        if (!rest.n) return last;
    }
}

/* Enters the directories above the source, except the `skipped` innermost ones and the next, which it returns. It
 * climbs from the parent, because that may have had another place. A confined identity finds none above its volume. */
static struct backup__guard enter_past(struct backup__copier *c, unsigned skipped)
{
    struct backup__guard innermost = {0};
    struct fs_attr at;
    struct slice parent = buf_slice(&c->from);
    SCOPED_BUF path = {0};
    kv_path_last(&parent);
    backup__put_absolute(&path, parent, slice_str(""));
    bool found = backup_find(c->cmd, c->cmd->snapshot, backup__text(&path), &at, NULL) == 0;
    at.ino |= fs_snapshot_tag(c->cmd->snapshot->id);
    for (unsigned up = 0; found; up++) {
        if (up == skipped) innermost = backup__read_guard(c->cmd, &at);
        if (up > skipped) backup__merge_enter(&c->merge, backup__read_guard(c->cmd, &at), (struct backup__guard){0});
        found = fs_untagged(at.ino) != FS_ROOT_INO && look_up_directory(c->cmd, slice_str(".."), &at);
    }
    return innermost;
}

void backup__copier_enter_parents(struct backup__copier *c)
{
    const struct backup__guard none = {0};
    bool in_place = slice_eq(buf_slice(&c->from), buf_slice(&c->to));
    unsigned missing = 0;
    const struct backup__guard present = c->to.n ? enter_present(c, &missing) : none;
    const struct backup__guard past = c->from.n ? enter_past(c, in_place ? missing : 0) : none;
    backup__merge_enter_parent(&c->merge, past, present, in_place);
    c->cmd->action = "restore";
}
