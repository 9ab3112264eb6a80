/* leftovers.c - see leftovers.h. */
#include "admin/backup/leftovers.h"

#include <inttypes.h>

#include "admin/backup/scan.h"
#include "base/format.h"

#define RECORD_START " (checksum of its files: "

/* Every change of an object changes its version or its ctime. Returns cmd->err. */
static int put_record(struct backup_cmd *cmd, struct buf *key, struct buf *out)
{
    struct backup__tree tree;
    struct backup__scan scan;
    uint64_t sum = 0;
    cmd->action = "read";
    const int err = backup__tree_open(cmd, NULL, &tree);
    if (err) return err;
    backup__scan_open(&scan, cmd, tree, key);
    while (backup__scan_next(&scan)) {
        const struct fs_attr *attr = &scan.member.attr;
        const uint64_t state[] = {attr->ino, attr->version, (uint64_t)attr->ctime, attr->size};
        sum = hash64(hash64(sum, state, sizeof state), backup__text(&scan.member.path), scan.member.path.n);
    }
    backup__scan_close(&scan);
    buf_printf(out, RECORD_START "%016" PRIx64 ")", sum);
    return cmd->err;
}

void backup__leftovers_record(const struct backup_cmd *failed, struct holds *holds, uint64_t volume, struct buf *key)
{
    struct backup_cmd cmd = *failed;
    SCOPED_BUF advice = {0};
    if (cmd.err == -ETIMEDOUT || cmd.err == -EINTR || cmd.err == QE_SESSION || !cmd.advice) return;
    cmd.err = 0;
    buf_printf(&advice, "%s", cmd.advice);
    if (!put_record(&cmd, key, &advice) && advice.n <= FS_VOLUME_ADVICE_MAX)
        holds_begin(holds, volume, backup__text(&advice));
}

bool backup_has_only_leftovers(struct backup_cmd *cmd, uint64_t volume, const char *path)
{
    SCOPED_BUF reply = {0}, key = {0}, record = {0};
    struct kv_volume_use use;
    if (backup__ask(cmd, &(struct kv_op){.code = KV_VOLUME_USE, .ino = volume}, NULL, &reply) ||
        !kv_volume_use_decode(buf_slice(&reply), &use) || !use.is_unfinished || !use.advice.n ||
        !memmem(use.advice.p, use.advice.n, RECORD_START, strlen(RECORD_START)))
        return false;
    if (backup__path_argument(cmd, path, &key) || put_record(cmd, &key, &record)) return false;
    return memmem(use.advice.p, use.advice.n, record.p, record.n) != NULL;
}
