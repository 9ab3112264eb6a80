/* scan.c - see scan.h. */
#include "admin/client/scan.h"

enum { RELEASE_MS = 500, ATTEMPTS = 10 };

static int read_pages(struct cli_client *client, struct kv_op op, uint64_t timeout_ms, struct buf *items)
{
    struct kv_reply reply = {0};
    struct buf page = {0};
    int err = 0;
    buf_clear(items);
    for (op.off = 0; !err && !reply.off; op.off++) {
        buf_clear(&page);
        err = cli_call(client, &op, timeout_ms, &reply, &page);
        put_bytes(items, buf_slice(&page));
    }
    buf_free(&page);
    return err;
}

static const char *reason(int err)
{
    if (err == -EUSERS) return "the leader is running too many such scans; try again later";
    if (err == QE_GONE) return "the connection to the leader keeps breaking; see `quorumfs status`";
    return err == -ESTALE ? "the snapshot has been deleted" : err_text(err);
}

int scan_run(struct cli_client *client, struct kv_op op, uint64_t timeout_ms, const char *action, struct buf *items)
{
    const bool counts_deleted = op.code == KV_SNAPSHOT_DRY_RUN || op.ino == FS_ROOT_INO;
    int err = counts_deleted ? kv_await_releases(cli_waiter(client, timeout_ms), RELEASE_MS) : 0;
    if (!err) err = read_pages(client, op, timeout_ms, items);
    for (unsigned i = 1; err == QE_GONE && i < ATTEMPTS; i++) err = read_pages(client, op, timeout_ms, items);
    if (err == -ETIMEDOUT) return fail(EXIT_UNREACHABLE, NO_ANSWER_TEXT);
    return err ? fail(EXIT_FAILED, "cannot %s: %s", action, reason(err)) : 0;
}
