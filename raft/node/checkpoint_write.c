/* checkpoint_write.c - writes this node's checkpoints in the background, a few blocks in each loop iteration. */
#include "raft/node/node_priv.h"
#include "raft/stream.h"

#define BLOCKS_A_TURN  4
#define KEEP_INTERVALS 4u  /* the log that is kept for a follower, in checkpoint intervals */
#define KEEP_SNAPSHOTS 64u /* and in sizes of the snapshot */
#define CKPT_PAUSE_NS  (2 * NS_PER_MS)
#define CKPT_RETRY_NS  (10 * NS_PER_S) /* after one that could not be written */

/* ---- the state that it is written from ---- */

static struct node_retained *retain(struct node *n)
{
    struct node_retained *state = xmalloc(sizeof *state);
    *state = (struct node_retained){.index = n->applied,
                                    .term = n->applied_term,
                                    .applied_bytes = n->ckpt.applied_bytes,
                                    .snap = n->sm.snap_begin(n->sm.arg)};
    if (n->members_applied.n) node__members_block(n, &state->members);
    list_push_back(&n->ckpt.retained, &state->link);
    return state;
}

/* Returns the last entry of the half segment that follows `index`. That is `index` if the next entry is larger. */
static uint64_t half_segment_after(const struct node *n, uint64_t index, uint64_t last)
{
    uint64_t bytes, half = n->cfg.log.segment_bytes / 2;
    uint32_t count = log_span(n->log, index + 1, last, half, &bytes);
    return bytes <= half ? index + count : index;
}

/* Returns how far the log can store its entries even if the disk fills up. This saves a node that is only slightly
 * ahead of its log from retaining states. */
static uint64_t surely_stored(const struct node *n, uint64_t last)
{
    uint64_t durable = log_durable(n->log);
    if (last <= durable) return last;
    return log_has_spare(n->log) ? half_segment_after(n, durable, last) : durable;
}

uint64_t node__ckpt_prepare_apply(struct node *n, uint64_t last)
{
    const struct node_ckpt *c = &n->ckpt;
    const struct node_retained *newest = node__retained_at(&c->retained, UINT64_MAX);
    uint64_t limit = surely_stored(n, last);
    check(n->applied < last);
    if (newest) limit = max_u64(limit, half_segment_after(n, newest->index, last));
    if (limit > n->applied) return limit;
    if (n->applied > (newest ? newest->index : c->index)) retain(n);
    return max_u64(n->applied + 1, half_segment_after(n, n->applied, last));
}

uint64_t node__ckpt_candidate(const struct node *n)
{
    const struct node_ckpt *c = &n->ckpt;
    if (c->writing) return c->writing;
    if (surely_stored(n, n->applied) == n->applied) return n->applied > c->index ? n->applied : 0;
    const struct node_retained *stored = node__retained_at(&c->retained, log_durable(n->log));
    return stored ? stored->index : 0;
}

static void drop_outdated_states(struct node *n)
{
    struct node_ckpt *c = &n->ckpt;
    const struct node_retained *stored = node__retained_at(&c->retained, log_durable(n->log));
    if (surely_stored(n, n->applied) == n->applied)
        node__retained_drop_before(&c->retained, UINT64_MAX, &n->sm);
    else if (stored)
        node__retained_drop_before(&c->retained, stored->index, &n->sm);
}

/* ---- writing ---- */

static struct log_ckpt *end_blocks(struct node *n)
{
    struct node_ckpt *c = &n->ckpt;
    struct log_ckpt *file = c->file;
    n->sm.snap_end(c->snap);
    c->snap = c->file = NULL;
    clock_disarm(n->clock, &c->timer);
    return file;
}

void node__ckpt_abort(struct node *n)
{
    if (!n->ckpt.file) return;
    log_ckpt_abort(end_blocks(n));
    n->ckpt.writing = 0;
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
    struct node_ckpt *c = &n->ckpt;
    uint64_t index = c->writing;
    c->writing = 0;
    c->awaited = false;
    if (n->dead) return;
    node__wake(n); /* what was logged meanwhile may be enough for the next one */
    if (err) {
        trace_warn(n->trace, "node %llu: checkpoint not written: %s; retrying later", (unsigned long long)n->cfg.id,
                   err_text(err));
        c->retry_at = clock_now(n->clock) + CKPT_RETRY_NS;
        node__slow_at(n, c->retry_at); /* also where nothing else happens */
        return;
    }
    c->index = index;
    c->size = c->written;
    c->covered = c->covering;
    node__retained_drop_before(&c->retained, index + 1, &n->sm);
    trace_info(n->trace, "node %llu: checkpoint at %llu, %llu bytes", (unsigned long long)n->cfg.id,
               (unsigned long long)c->index, (unsigned long long)c->size);
    snap_start_waiting(n);
}

static void ckpt_room(void *arg)
{
    struct node *n = arg;
    if (n->ckpt.file) clock_arm(n->clock, &n->ckpt.timer, 0);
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
    if (!p || !p->up || (n->ckpt.reclaim.wanted && p->snap.held == SNAP_STALLED)) return 0;
    return p->snap.active ? p->snap.index : follower->recent ? follower->match : 0;
}

/* The first entry that a follower needs to catch up without another snapshot; 0: none. A snapshot may be many times its
 * own size behind the log when it has arrived, so the limit grows with that size. A voter also fetches the newest data
 * first (bytes_before_newest()), however short the interval is. Each entry may have cost a page of padding. */
static uint64_t first_needed(struct node *n)
{
    uint64_t interval = max_u64(n->cfg.checkpoint_bytes, n->cfg.inflight_bytes);
    uint64_t limit = n->cfg.log.trail_bytes + KEEP_INTERVALS * interval + KEEP_SNAPSHOTS * n->ckpt.written;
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

static void commit(struct node *n)
{
    struct log_ckpt *file = end_blocks(n);
    node_end_stream(n); /* On a tight disk, the entries of a batch would be gone before it leaves. */
    log_ckpt_trail(file, oldest_sent(n));
    log_ckpt_keep(file, first_needed(n));
    if (n->ckpt.reclaim.wanted) log_ckpt_omit_trail(file);
    n->ckpt.reclaim.wanted = false;
    log_ckpt_commit(file, true, ckpt_done, n);
}

static void ckpt_fired(struct timer *t)
{
    struct node *n = t->arg;
    struct node_ckpt *c = &n->ckpt;
    if (n->dead || !c->file) return;
    for (int i = 0; i < BLOCKS_A_TURN; i++) {
        if (!c->block.n && !n->sm.snap_next(c->snap, &c->block)) {
            commit(n);
            return;
        }
        if (log_ckpt_write(c->file, buf_slice(&c->block)) == -EAGAIN) return; /* ckpt_room goes on */
        c->written += c->block.n;
        buf_clear(&c->block);
    }
    clock_arm(n->clock, &c->timer, clock_now(n->clock) + CKPT_PAUSE_NS);
}

/* There is no space for a third checkpoint on a full disk: who has not got all blocks of one that is no longer the
 * newest begins anew. */
static void send_newest(struct node *n)
{
    for (uint32_t i = 0; i < n->npeers; i++) {
        struct snap_out *s = &n->peers[i].snap;
        if (s->held && s->index != n->ckpt.index) node__snap_start(n, &n->peers[i]);
    }
}

static void begin(struct node *n, uint64_t index)
{
    struct node_ckpt *c = &n->ckpt;
    struct node_retained *state = node__retained_at(&c->retained, index);
    if (!state || state->index < index) state = retain(n);
    check(state->index == index && !c->writing);
    if (log_disk_full(n->log)) send_newest(n);
    if (data_keeps_fallback(n->data)) data_abandon_fallback(n->data, "a checkpoint can wait no longer");
    c->writing = index;
    c->snap = n->sm.snap_copy(state->snap); /* If it fails, the next attempt may have no other state. */
    c->file = log_ckpt_begin(n->log, index, state->term, false);
    check(c->file);
    c->covering = (struct node_ckpt_work){state->applied_bytes, log_logged(n->log), log_referenced(n->log)};
    c->begun_at = clock_now(n->clock);
    c->retry_at = c->written = 0;
    buf_clear(&c->block);
    put_bytes(&c->block, buf_slice(&state->members));
    log_ckpt_on_room(c->file, ckpt_room, n);
    clock_arm(n->clock, &c->timer, 0);
    drop_outdated_states(n);
}

/* ---- events ---- */

void node__ckpt_maybe(struct node *n)
{
    struct node_ckpt *c = &n->ckpt;
    drop_outdated_states(n);
    c->awaits_log = surely_stored(n, n->applied) < n->applied;
    if (node__decide(n).checkpoint) begin(n, node__ckpt_candidate(n));
}

void node__ckpt_want(struct node *n)
{
    n->ckpt.wanted = max_u64(n->applied, n->ckpt.index + 1);
    node__wake(n);
}

void node__ckpt_want_before_install(struct node *n)
{
    n->ckpt.awaited = n->applied > n->ckpt.index;
    n->ckpt.wanted = n->applied;
    node__wake(n);
}

void node__ckpt_count_applied(struct node *n, uint64_t bytes) { n->ckpt.applied_bytes += bytes; }

void node__ckpt_adopt(struct node *n, uint64_t index, uint64_t size)
{
    struct node_ckpt *c = &n->ckpt;
    check(!c->writing && index >= c->index);
    node__retained_drop_before(&c->retained, UINT64_MAX, &n->sm);
    c->index = index;
    c->size = size;
    c->awaited = false;
    c->covered = (struct node_ckpt_work){c->applied_bytes, log_logged(n->log), log_referenced(n->log)};
}

void node__ckpt_init(struct node *n)
{
    n->ckpt = (struct node_ckpt){.timer = {.fire = ckpt_fired, .arg = n}};
    list_init(&n->ckpt.retained);
}

void node__ckpt_free(struct node *n)
{
    struct node_ckpt *c = &n->ckpt;
    node__ckpt_abort(n);
    node__retained_drop_before(&c->retained, UINT64_MAX, &n->sm);
    buf_free(&c->block);
}

void node__ckpt_timeouts(struct node *n, uint64_t now)
{
    if (log_tight(n->log)) node__wake(n); /* a checkpoint may be due */
    if (n->ckpt.retry_at > now)
        node__slow_at(n, n->ckpt.retry_at);
    else if (n->ckpt.retry_at)
        node__wake(n);
}
