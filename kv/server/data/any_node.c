/* any_node.c - see any_node.h.
 *
 * Every change of contents raises a file's version, and nodes apply only committed entries. A node that has reached
 * a version which was current during the call therefore returns data that was current too, without a clock or a
 * ReadIndex round. A follower of a growing log is nearly always one version short, so it also replies if the range
 * has the same addresses as on the leader. These reads have their own connections, because one redirect ends all
 * later calls of a connection. */
#include "kv/server/data/any_node.h"

#include <stdlib.h>

/* A node that has no leader, or cannot keep up with it, does not learn of revoked certificates. It keeps serving only
 * long enough for an election. */
#define STALE_NS (3 * NS_PER_S)

struct kv__any_node {
    uint64_t serves_until;           /* Reads are declined after this time. */
    uint64_t awaited, awaited_since; /* a committed index, and when this node learned of it */
};

void kv__any_node_init(struct kv_server *s) { s->any_node = xcalloc(1, sizeof *s->any_node); }
void kv__any_node_free(struct kv_server *s) { free(s->any_node); }

void kv__any_node_tick(struct kv_server *s)
{
    if (!s->leader || s->store->local.as_of < s->any_node->awaited) return;
    uint64_t reached_since = s->any_node->awaited_since;
    s->any_node->awaited = node_known_commit(s->node);
    s->any_node->awaited_since = clock_now(s->clock);
    s->any_node->serves_until =
        (s->store->local.as_of < s->any_node->awaited ? reached_since : s->any_node->awaited_since) + STALE_NS;
}

static bool is_serving(struct kv_server *s)
{
    kv__any_node_tick(s);
    return clock_now(s->clock) < s->any_node->serves_until && !node_installing(s->node);
}

/* Tags are reused, so a node that lags may still have a deleted snapshot with this tag. */
static bool has_snapshot_file(const struct kv__store *store, const struct kv_op *op, struct kv__result *res)
{
    kv__query(store, &(struct kv_op){.code = KV_GETATTR, .ino = op->ino}, NULL, res);
    return res->reply.status == 0 && res->reply.attr.version == op->off2;
}

/* A follower of a growing log is nearly always a version behind, but most ranges are the same in both versions. */
static bool has_contents(const struct fs *fs, const struct kv_op *op)
{
    struct fs_attr attr;
    if (fs_getattr(fs, op->ino, &attr)) return false;
    return attr.version >= op->off2 || (op->ino2 && op->ino2 == kv__read_fingerprint(fs, &attr, op));
}

/* Uses `res` as scratch space. */
static bool can_answer(const struct kv__store *store, const struct kv_op *op, struct kv__result *res)
{
    if (op->code == KV_SNAPSHOT_READ_AT) return store->local.as_of >= op->off2;
    return fs_tag_of(op->ino) ? has_snapshot_file(store, op, res) : has_contents(&store->fs, op);
}

void kv__any_node_query(struct kv_server *s, const struct kv_op *op, struct kv__result *res)
{
    const struct kv__store *store = s->store;
    struct kv_op read = *op;
    read.code = op->code == KV_READ_AT ? KV_READ : KV_SNAPSHOT_READ;
    bool current = can_answer(store, op, res);
    kv__query_blank(store, res);
    if (!is_serving(s)) {
        res->reply.status = QE_NOT_LEADER;
    } else if (!current) {
        res->reply.status = -EAGAIN;
    } else {
        kv__query(store, &read, NULL, res);
    }
}
