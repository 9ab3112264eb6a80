/* compression.c - see compression.h. */
#include "admin/backup/compression.h"

#include "kv/proto/compression.h"

static bool is_setting(struct slice name) { return slice_eq(name, slice_str(COMPRESSION_XATTR)); }

void backup__compression_describe(struct backup_cmd *cmd, struct backup__member *member)
{
    if (member->path.n) return;
    backup__member_remove_xattrs(member, is_setting);
    if (!(cmd->offline ? cmd->offline->compression : kv_client_compression(cmd->kv))) return;
    struct buf others = member->xattrs; /* The setting is first, so that it is in the archive's first header. */
    member->xattrs = (struct buf){0};
    backup__member_add_xattr(member, slice_str(COMPRESSION_XATTR), slice_str("lz4"));
    if (others.n) put_bytes(&member->xattrs, buf_slice(&others));
    buf_free(&others);
}

/* The query ensures that the client has heard of the change before it sends any data. */
static int turn_on(struct backup_cmd *cmd)
{
    int err = backup__call(cmd, &(struct kv_op){.code = KV_COMPRESSION_SET, .mode = 1}, NULL);
    return err ? err : backup__call(cmd, &(struct kv_op){.code = KV_GETATTR, .ino = FS_ROOT_INO}, NULL);
}

/* Returns NULL for an error that makes the restore fail. */
static const char *explain(int err)
{
    switch (err) {
    case -ENOTEMPTY:
        return "this cluster already has files";
    case -EROFS:
    case -EACCES:
        return "a change needs an identity with the role admin";
    default:
        return NULL;
    }
}

bool backup__compression_restore(struct backup_cmd *cmd, bool is_empty)
{
    if (kv_client_compression(cmd->kv)) return true;
    int err = is_empty ? turn_on(cmd) : -ENOTEMPTY;
    if (cmd->err) return false;
    if (!err)
        cmd->restore.inform(cmd, "turned compression on, as in the cluster that the backup is from");
    else if (explain(err))
        backup__warn(cmd,
                     "the backup is from a cluster with compression, which stays off here because %s; to turn it on, "
                     "run `quorumfs compression on`",
                     explain(err));
    else
        backup_fail(cmd, err, "cannot turn compression on: %s", err_text(err));
    return !err;
}
