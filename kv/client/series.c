/* series.c - the functions of kv/path.h and kv/proto/ that wait for a series of replies. The rest needs no client. */
#include <sys/stat.h>

#include "base/scoped.h"
#include "kv/path.h"
#include "kv/proto/kept.h"
#include "kv/proto/quota.h"
#include "kv/proto/scan.h"

#define PARENT_MODE (S_IFDIR | 0755)

int kv_path_walk(struct kv_waiter waiter, struct slice path, enum kv_path_mode mode, struct fs_attr *at)
{
    while (path.n) {
        struct kv_reply reply;
        struct slice name = kv_path_next(&path);
        if (name.n == 0) continue;
        const struct kv_op lookup = {.code = KV_LOOKUP, .ino = at->ino, .name = name};
        const struct kv_op create = {
            .code = KV_MKNOD, .ino = at->ino, .name = name, .mode = PARENT_MODE, .uid = at->uid, .gid = at->gid};
        int err = kv_ask(waiter, &lookup, &reply, NULL);
        if (err == -ENOENT && mode == KV_PATH_CREATE) err = kv_ask(waiter, &create, &reply, NULL);
        if (err == -EEXIST) err = kv_ask(waiter, &lookup, &reply, NULL);
        if (err < 0) return err;
        *at = reply.attr;
    }
    return 0;
}

int kv_kept_list(struct kv_waiter waiter, struct slice path, struct buf *out)
{
    SCOPED_BUF prefix = {0};
    struct kv_reply page = {0};
    int err;
    put_bytes(&prefix, path);
    if (path.n) put_u8(&prefix, '/');
    do {
        const struct kv_op op = {.code = KV_KEPT_LIST, .ino = page.off, .name = buf_slice(&prefix)};
        err = kv_ask(waiter, &op, &page, out);
    } while (!err && page.off);
    return err == -EOPNOTSUPP ? 0 : err;
}

int kv_quota_list(struct kv_waiter waiter, uint32_t flags, struct buf *entries, uint64_t *state)
{
    struct kv_op op = {.code = KV_QUOTA_LIST, .flags = flags};
    for (struct kv_reply page;;) {
        int err = kv_ask(waiter, &op, &page, entries);
        if (!err && state && !op.off) *state = page.off;
        if (err || !page.data.n) return err;
        struct reader in = reader_of(page.data);
        for (struct kv_quota entry; kv_quota_next(&in, &entry); op.off = entry.account.id)
            if (entry.account.id <= op.off) return QE_FRAME;
        if (in.bad) return QE_FRAME;
    }
}

int kv_await_releases(struct kv_waiter waiter, unsigned patience_ms)
{
    enum { POLLS = 20 };
    struct kv_reply reply = {.off = 1};
    int err = 0;
    for (unsigned i = 0; i < POLLS && !err && reply.off; i++) {
        err = kv_ask(waiter, &(struct kv_op){.code = KV_RELEASE_ASK}, &reply, NULL);
        if (!err && reply.off) err = kv_sleep(waiter, patience_ms * NS_PER_MS / POLLS);
    }
    return err;
}
