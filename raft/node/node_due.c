/* node_due.c - decides when the node writes a checkpoint.
 *
 * A checkpoint costs its size in disk writes, and saves a restart the work that has accumulated since the previous one.
 * Replaying a command costs about as much as writing its bytes to a checkpoint. File data is only read and verified, so
 * DATA_FACTOR bytes of it count as one. Checkpoints thus add about an eighth to large writes, at any size of the map.
 */
#include "raft/log/redundancy.h"
#include "raft/node/node_priv.h"

#define DATA_FACTOR        8u
#define UNCOVERED_SEGMENTS 16u /* A restart may always have to read this many. */
#define FALLBACK_INTERVALS 16u /* The last complete state is worth a restart that replays this many times more. */
#define TIGHT_INTERVAL_NS  (30 * NS_PER_S) /* the least time between checkpoints of a quiet node with a full disk */
#define TIGHT_BYTES_PER_MS 4096u           /* A large checkpoint lengthens that interval. */

uint64_t node__logged_since_ckpt(const struct node *n)
{
    return max_u64(n->since_ckpt, log_logged(n->log) - n->ckpt_logged);
}

/* Only a checkpoint releases the log and its dead data. Time alone is no reason to restart a snapshot transfer. */
static bool frees_needed_space(struct node *n, uint64_t now, bool sending)
{
    uint64_t size = log_ckpt_file_bytes(n->log);
    uint64_t at = n->ckpt_begun_at + max_u64(TIGHT_INTERVAL_NS, size / TIGHT_BYTES_PER_MS * NS_PER_MS);
    if (!log_tight(n->log)) return false;
    if (node__logged_since_ckpt(n) >= max_u64(n->cfg.log.segment_bytes, size)) return true;
    if (now < at) node__slow_at(n, at);
    return now >= at && !sending;
}

bool node__ckpt_due(struct node *n, uint64_t now, bool sending)
{
    uint64_t logged = node__logged_since_ckpt(n), data = min_u64(logged, log_referenced(n->log) - n->ckpt_referenced);
    if (log_blocked(n->log) && n->applied > log_durable(n->log) && node__acts_as_witness(n))
        return false; /* It could not finish. */
    if (n->ckpt_wanted || frees_needed_space(n, now, sending)) return true;
    if (data_keeps_fallback(n->data))
        return logged / FALLBACK_INTERVALS >= max_u64(n->cfg.checkpoint_bytes, log_ckpt_file_bytes(n->log));
    if (n->cfg.checkpoint_eager) return n->since_ckpt >= n->cfg.checkpoint_bytes;
    return logged >= n->cfg.checkpoint_bytes && logged - data + data / DATA_FACTOR >= log_ckpt_file_bytes(n->log);
}

void node__ckpt_cover(struct node *n)
{
    uint64_t least = max_u64(n->cfg.checkpoint_bytes, (uint64_t)UNCOVERED_SEGMENTS * n->cfg.log.segment_bytes);
    uint64_t exposed = log_exposed_index(n->log);
    if (data_keeps_fallback(n->data)) return;
    if (!exposed && log_uncovered(n->log) < max_u64(least, DATA_FACTOR * log_ckpt_file_bytes(n->log))) return;
    if (!n->dead && !n->in.active && clock_now(n->clock) >= n->in_pause_until && !n->in_wanted)
        node__ckpt_request(n, max_u64(exposed, n->ckpt_index));
}

/* ---- requesting one ---- */

/* A checkpoint is named by its index, so an idle cluster needs a new entry before a node can write another. */
static void advance_log(struct node *n, uint64_t index)
{
    if (log_last(n->log) <= index) node__members_again(n);
}

void node__ckpt_advance(struct node *n, struct slice payload)
{
    struct reader r = reader_of(payload);
    uint64_t index = get_u64(&r);
    if (reader_done(&r) && !n->dead) advance_log(n, index);
}

static void request_entry(struct node *n, uint64_t after)
{
    if (n->role == RAFT_LEADER) {
        advance_log(n, after);
        return;
    }
    struct peer *leader = n->leader ? node__peer(n, n->leader) : NULL;
    if (!leader || !leader->up || leader->level < LEVEL_0_2) return;
    uint8_t payload[sizeof after];
    store_u64(payload, after);
    struct slice v = slice_of(payload, sizeof payload);
    conn_send(leader->out, RAFT_FRAME_ADVANCE, &v, 1);
}

void node__ckpt_request(struct node *n, uint64_t after)
{
    if (n->ckpt) return;
    if (n->applied <= after) {
        request_entry(n, after);
        return;
    }
    n->ckpt_wanted = true;
    node__wake(n);
}
