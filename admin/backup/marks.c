/* marks.c - see marks.h. */
#include "admin/backup/marks.h"

#include "base/affix.h"

struct backup__mark backup__read_mark(struct backup_cmd *cmd, uint64_t tag, const struct fs_attr *dir)
{
    SCOPED_BUF value = {0};
    struct backup__mark mark = {0};
    uint64_t id;
    if (!S_ISDIR(dir->mode) || !dir->has_xattr) return mark;
    const int err = backup__get_xattr(cmd, dir->ino | tag, UNFINISHED_XATTR, &value);
    const size_t digits = backup__decimal(buf_slice(&value), &id);
    const bool is_lent = digits < value.n && slice_eq(slice_after(buf_slice(&value), digits), slice_str(MARK_LENT));
    if (err >= 0 && id <= UINT32_MAX) mark = (struct backup__mark){(uint32_t)id, digits < value.n, is_lent};
    if (err < 0 && err != -ENODATA && err != -ENOENT && err != -ESTALE)
        backup_fail(cmd, err, "cannot read the attributes of a directory: %s", err_text(err));
    return mark;
}

uint32_t backup_unfinished(struct backup_cmd *cmd, const struct fs_snapshot *snapshot, const struct fs_attr *dir)
{
    return backup__read_mark(cmd, snapshot ? fs_snapshot_tag(snapshot->id) : 0, dir).snapshot;
}

int backup_show_unfinished(struct backup_cmd *cmd, uint64_t id, bool is_unfinished)
{
    static const char no_snapshot[] = "4294967295"; /* `undelete` stores the id of its snapshot there. */
    struct kv_op op = {
        .code = is_unfinished ? KV_SETXATTR : KV_REMOVEXATTR, .ino = id, .name = slice_str(UNFINISHED_XATTR)};
    if (is_unfinished) op.data = slice_str(no_snapshot);
    if (cmd->err) return cmd->err;
    const int err = backup__call(cmd, &op, NULL);
    /* A root that is immutable, or has no room for another attribute, goes without it. */
    if (!err || err == -ENODATA || err == -EPERM || err == -ENOSPC) return 0;
    return backup_fail(cmd, err, "cannot mark a volume as %sfinished: %s", is_unfinished ? "un" : "", err_text(err));
}

bool backup__has_room_for_mark(const struct backup__member *member)
{
    unsigned fields = 0;
    for (struct reader in = reader_of(buf_slice(&member->xattrs)); reader_left(&in); fields++) get_slice32(&in);
    return fields / 2 < FS_XATTR_MAX;
}
