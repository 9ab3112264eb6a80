/* checkpoint_write.c - writes this node's checkpoints in the background, a few blocks in each loop iteration. */
#include "raft/node/node_priv.h"

#define BLOCKS_A_TURN  4
#define KEEP_INTERVALS 4u  /* the log that is kept for a follower, in checkpoint intervals */
#define KEEP_SNAPSHOTS 64u /* and in sizes of the snapshot */
#define CKPT_PAUSE_NS  (2 * NS_PER_MS)
#define CKPT_RETRY_NS  (10 * NS_PER_S) /* after one that could not be written */

static void ckpt_end(struct node *n)
{
    n->sm.snap_end(n->ckpt_snap);
    n->ckpt_snap = NULL;
    n->ckpt = NULL;
    n->ckpt_pending = false;
    clock_disarm(n->clock, &n->ckpt_timer);
}

void node__ckpt_abort(struct node *n)
{
    if (!n->ckpt) return;
    if (n->ckpt_snap) {
        log_ckpt_abort(n->ckpt);
        ckpt_end(n);
        n->since_ckpt += n->ckpt_behind;
    }
}

static bool waits_for_ckpt(const struct peer *p) { return p->snap.active && p->snap.index == 0; }

static void snap_start_waiting(struct node *n)
{
    for (uint32_t i = 0; i < n->npeers; i++)
        if (waits_for_ckpt(&n->peers[i])) node__snap_start(n, &n->peers[i]);
}

static void ckpt_done(void *arg, int err)
{
    struct node *n = arg;
    n->ckpt = NULL;
    n->ckpt_awaited = false;
    if (n->dead) return;
    if (err) {
        trace_warn(n->trace, "node %llu: checkpoint not written: %s; retrying later", (unsigned long long)n->cfg.id,
                   err_text(err));
        n->since_ckpt += n->ckpt_behind;
        n->ckpt_retry_at = clock_now(n->clock) + CKPT_RETRY_NS;
        for (uint32_t i = 0; i < n->npeers; i++) n->ckpt_wanted |= waits_for_ckpt(&n->peers[i]);
        node__slow_at(n, n->ckpt_retry_at); /* also where nothing else happens */
        return;
    }
    uint64_t index, term;
    uint32_t blocks;
    if (log_ckpt_newest(n->log, &index, &term, &blocks)) n->ckpt_index = index;
    trace_info(n->trace, "node %llu: checkpoint at %llu, %llu bytes", (unsigned long long)n->cfg.id,
               (unsigned long long)n->ckpt_index, (unsigned long long)n->ckpt_size);
    snap_start_waiting(n);
    node__wake(n); /* what was logged meanwhile may be enough for the next one */
}

static void ckpt_room(void *arg)
{
    struct node *n = arg;
    if (n->ckpt_snap) clock_arm(n->clock, &n->ckpt_timer, 0);
}

/* The index of the oldest checkpoint that a follower is being sent, or fills up; 0: none. */
static uint64_t oldest_sent(const struct node *n)
{
    uint64_t oldest = 0;
    for (uint32_t i = 0; i < n->npeers; i++) {
        const struct snap_out *s = &n->peers[i].snap;
        if (s->active && s->index && (!oldest || s->index < oldest)) oldest = s->index;
    }
    return oldest;
}

/* The last entry that a connected follower has, or will have once it has installed its snapshot; 0: none. */
static uint64_t resumes_after(struct node *n, const struct raft_peer_status *follower)
{
    const struct peer *p = node__peer(n, follower->id);
    if (!p || !p->up) return 0;
    return p->snap.active ? p->snap.index : follower->recent ? follower->match : 0;
}

/* The first entry that a follower needs to catch up without another snapshot; 0: none. A snapshot may be many times its
 * own size behind the log when it has arrived, so the limit grows with that size. Each entry may have cost a page of
 * padding. */
static uint64_t first_needed(struct node *n)
{
    uint64_t limit = n->cfg.log.trail_bytes + KEEP_INTERVALS * n->cfg.checkpoint_bytes + KEEP_SNAPSHOTS * n->ckpt_size;
    uint64_t first = 0, last = log_last(n->log);
    struct raft_status st;
    if (n->role != RAFT_LEADER || n->cfg.log.trail_bytes <= 1) return 0; /* --trail 0 keeps nothing. */
    raft_status(n->core, &st);
    for (uint32_t i = 0; i < st.npeers; i++) {
        uint64_t has = resumes_after(n, &st.peers[i]), bytes;
        if (!has || has >= last || has + 1 < log_first(n->log)) continue;
        if (log_span(n->log, has + 1, last, limit, &bytes) < last - has || bytes + (last - has) * DISK_BLOCK > limit)
            continue;
        if (!first || has + 1 < first) first = has + 1;
    }
    return first;
}

static void ckpt_fired(struct timer *t)
{
    struct node *n = t->arg;
    if (n->dead || !n->ckpt_snap) return;
    for (int i = 0; i < BLOCKS_A_TURN; i++) {
        if (!n->ckpt_pending) {
            buf_clear(&n->ckpt_block);
            bool head = n->ckpt_head;
            n->ckpt_head = false;
            if (head) {
                buf_append(&n->ckpt_block, n->ckpt_first.p, n->ckpt_first.n);
            } else if (!n->sm.snap_next(n->ckpt_snap, &n->ckpt_block)) {
                struct log_ckpt *ck = n->ckpt;
                ckpt_end(n);
                n->ckpt = ck; /* being committed: no second one meanwhile */
                log_ckpt_trail(ck, oldest_sent(n));
                log_ckpt_keep(ck, first_needed(n));
                log_ckpt_commit(ck, true, ckpt_done, n);
                return;
            }
            n->ckpt_size += n->ckpt_block.n;
        }
        n->ckpt_pending = log_ckpt_write(n->ckpt, buf_slice(&n->ckpt_block)) == -EAGAIN;
        if (n->ckpt_pending) return; /* ckpt_room goes on */
    }
    clock_arm(n->clock, &n->ckpt_timer, clock_now(n->clock) + CKPT_PAUSE_NS);
}

static bool sends_blocks(const struct node *n)
{
    bool any = false;
    for (uint32_t i = 0; i < n->npeers; i++) any |= n->peers[i].snap.held;
    return any;
}

/* There is no space for a third checkpoint on a full disk: who has not got all blocks of one that is no longer the
 * newest begins anew. */
static void send_newest(struct node *n)
{
    for (uint32_t i = 0; i < n->npeers; i++) {
        struct snap_out *s = &n->peers[i].snap;
        if (s->held && s->index != n->ckpt_index) node__snap_start(n, &n->peers[i]);
    }
}

void node__ckpt_maybe(struct node *n)
{
    /* Entries were quicker than the snapshot that was coming in, and its sender may never finish it. */
    if (n->in.active && n->in.index <= n->applied) node__snap_in_abort(n);
    if (n->ckpt || n->in.active || n->applied == n->ckpt_index) return;
    uint64_t now = clock_now(n->clock);
    if (!node__ckpt_due(n, now, sends_blocks(n)) || (n->ckpt_retry_at && now < n->ckpt_retry_at)) return;
    if (log_disk_full(n->log)) send_newest(n);
    n->ckpt = log_ckpt_begin(n->log, n->applied, n->applied_term, false);
    if (!n->ckpt) return;
    if (data_keeps_fallback(n->data)) data_abandon_fallback(n->data, "a checkpoint can wait no longer");
    n->ckpt_wanted = false;
    n->ckpt_retry_at = 0;
    n->ckpt_begun_at = now;
    n->ckpt_behind = node__logged_since_ckpt(n);
    n->since_ckpt = 0;
    n->ckpt_logged = log_logged(n->log);
    n->ckpt_referenced = log_referenced(n->log);
    n->ckpt_size = 0;
    n->ckpt_snap = n->sm.snap_begin(n->sm.arg);
    buf_clear(&n->ckpt_first);
    n->ckpt_head = n->members_applied.n > 0;
    if (n->ckpt_head) node__members_block(n, &n->ckpt_first);
    n->ckpt_timer = (struct timer){.fire = ckpt_fired, .arg = n};
    log_ckpt_on_room(n->ckpt, ckpt_room, n);
    clock_arm(n->clock, &n->ckpt_timer, 0);
}

void node__ckpt_timeouts(struct node *n, uint64_t now)
{
    if (log_tight(n->log)) node__wake(n); /* a checkpoint may be due */
    if (n->ckpt_retry_at > now)
        node__slow_at(n, n->ckpt_retry_at);
    else if (n->ckpt_retry_at)
        node__wake(n);
}
