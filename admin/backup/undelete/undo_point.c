/* undo_point.c - records where an unfinished rollback began (backup.h).
 *
 * The record is an attribute of the root directory, because the rollback may create or replace its own path. */
#include "admin/backup/archive/member.h"

#include <inttypes.h>
#include <stdio.h>

enum { NAME_BYTES = sizeof UNDO_XATTR_PREFIX "0123456789abcdef" };

static struct kv_op request_for(enum kv_code code, const char *path, char name[NAME_BYTES])
{
    snprintf(name, NAME_BYTES, UNDO_XATTR_PREFIX "%016" PRIx64, hash64(0, path, strlen(path)));
    return (struct kv_op){.code = code, .ino = FS_ROOT_INO, .name = slice_str(name)};
}

uint32_t backup_undo_point(struct backup_cmd *cmd, const char *path)
{
    char name[NAME_BYTES];
    SCOPED_BUF value = {0};
    const struct kv_op op = request_for(KV_GETXATTR, path, name);
    uint64_t id = 0;
    const int err = backup__ask(cmd, &op, NULL, &value);
    if (err >= 0)
        backup__decimal(buf_slice(&value), &id);
    else if (err != -ENODATA)
        backup_fail(cmd, err, "cannot look for an unfinished rollback of " PATH_FORMAT ": %s", path, err_text(err));
    return id <= UINT32_MAX ? (uint32_t)id : 0;
}

void backup_set_undo_point(struct backup_cmd *cmd, const char *path, uint32_t id)
{
    char name[NAME_BYTES], value[sizeof "4294967295"];
    struct kv_op op = request_for(id ? KV_SETXATTR : KV_REMOVEXATTR, path, name);
    snprintf(value, sizeof value, "%" PRIu32, id);
    if (id) op.data = slice_str(value);
    int err = backup__call(cmd, &op, NULL);
    if (err && err != -ENODATA && !cmd->err)
        backup__warn(cmd,
                     "cannot record the progress of this rollback: %s; keep the undo command of this run, because a "
                     "later run may name another snapshot",
                     err_text(err));
}
