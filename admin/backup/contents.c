/* contents.c - see contents.h. */
#include "admin/backup/contents.h"

/* A longer range is first compared by the fingerprints of its locations in the log. */
#define SHORT_RANGE_MAX 4096u

struct comparison {
    struct backup_cmd *cmd;
    uint64_t inos[2];
    struct kv_request requests[2];
};

/* Sends the operation for both files. Returns whether both requests have succeeded. */
static bool ask_both(struct comparison *c, struct kv_op op)
{
    for (unsigned i = 0; i < 2; i++) {
        op.ino = c->inos[i];
        kv_request_start(&c->requests[i], backup__waiter(c->cmd), &op);
    }
    int first = kv_request_finish(&c->requests[0]);
    return kv_request_finish(&c->requests[1]) >= 0 && first >= 0;
}

static bool same_range(struct comparison *c, uint64_t off, uint64_t len)
{
    const struct kv_reply *a = &c->requests[0].reply, *b = &c->requests[1].reply;
    if (len > SHORT_RANGE_MAX) {
        if (!ask_both(c, (struct kv_op){.code = KV_READ_PROBE, .off = off, .len = len})) return false;
        if (a->off && a->off == b->off) return true;
    }
    return ask_both(c, (struct kv_op){.code = KV_READ, .off = off, .len = len}) && a->data.n == len &&
           slice_eq(a->data, b->data);
}

bool backup__same_contents(struct backup_cmd *cmd, const struct backup__member *a, const struct backup__member *b,
                           const uint64_t tags[2])
{
    struct comparison c = {.cmd = cmd, .inos = {a->attr.ino | tags[0], b->attr.ino | tags[1]}};
    const struct kv_file_range *ours = (const void *)a->ranges.p, *theirs = (const void *)b->ranges.p;
    bool same = a->attr.size == b->attr.size && a->ranges.n == b->ranges.n;
    for (size_t i = 0; same && i < a->ranges.n / sizeof *ours; i++) {
        same = ours[i].off == theirs[i].off && ours[i].len == theirs[i].len;
        for (uint64_t done = 0; same && done < ours[i].len; done += KV_DATA_MAX)
            same = same_range(&c, ours[i].off + done, min_u64(ours[i].len - done, KV_DATA_MAX));
    }
    buf_free(&c.requests[0].data);
    buf_free(&c.requests[1].data);
    return same;
}
