/* checkpoint_send.c - sends the newest checkpoint to a follower. node_snap.c describes the protocol. */
#include "raft/node/node_priv.h"

struct block_read {
    struct log_ckpt_read read;
    struct node *node;
    uint64_t peer;
};

static void snap_pump(struct node *n, struct peer *p);

static void send_block(struct node *n, struct peer *p, uint32_t no, struct slice block)
{
    struct snap_out *s = &p->snap;
    struct raft_msg m = {.type = RAFT_MSG_SNAPSHOT,
                         .from = n->cfg.id,
                         .to = p->member.id,
                         .term = n->term,
                         .index = s->index,
                         .log_term = s->term};
    struct buf head = {0};
    raft_msg_encode(&m, &head);
    put_u64(&head, n->cluster_id);
    put_u32(&head, no);
    put_u32(&head, s->blocks);
    struct slice v[2] = {buf_slice(&head), block};
    check(p->out);
    conn_send(p->out, RAFT_FRAME_SNAPSHOT, v, 2);
    buf_free(&head);
}

static void block_got(struct log_ckpt_read *r, int err, struct slice block)
{
    struct block_read *br = r->arg;
    struct node *n = br->node;
    struct peer *p = node__peer(n, br->peer);
    if (!p) { /* removed meanwhile */
        free(br);
        return;
    }
    struct snap_out *s = &p->snap;
    bool wanted = !n->dead && s->active && s->index == r->index;
    s->reading = false;
    if (wanted && err) {
        trace_warn(n->trace, "node %llu: block %u of checkpoint %llu cannot be read: %s", (unsigned long long)n->cfg.id,
                   r->block, (unsigned long long)r->index, err_text(err));
        node__ckpt_want(n); /* a fresh one replaces it; it needs a later index, also where nobody writes */
        node__snap_stop(n, p, true);
        if (n->applied == n->ckpt.index) node__members_again(n);
    } else if (wanted) {
        if (r->block + 1 == s->blocks && s->last.n == 0) buf_append(&s->last, block.p, block.n);
        if (p->up) send_block(n, p, r->block, block);
    }
    free(br);
    if (!n->dead) snap_pump(n, p);
}

/* All that may be under way, or all there is, has been sent or is being read. */
static bool all_out(const struct snap_out *s) { return s->next >= s->blocks || s->next >= s->acked + SNAP_WINDOW; }

/* The follower takes blocks in order only, and two reads may end in any order. */
static void snap_pump(struct node *n, struct peer *p)
{
    struct snap_out *s = &p->snap;
    if (!s->active || !s->index || s->reading || all_out(s)) return;
    if (!s->held) { /* the last one, once more */
        s->next = s->blocks;
        if (p->up) send_block(n, p, s->blocks - 1, buf_slice(&s->last));
        return;
    }
    struct block_read *br = xcalloc(1, sizeof *br);
    br->node = n;
    br->peer = p->member.id;
    br->read = (struct log_ckpt_read){.index = s->index, .block = s->next++, .done = block_got, .arg = br};
    s->reading = true;
    log_ckpt_read(n->log, &br->read);
}

/* The follower has all blocks, and may take hours to pull payload: the checkpoint's space is not to wait for that. */
static void let_go(struct node *n, struct snap_out *s)
{
    if (s->held) log_ckpt_hold(n->log, s->index, false);
    s->held = SNAP_RELEASED;
}

/* Starts sending the newest checkpoint, in place of what is being sent. */
void node__snap_start(struct node *n, struct peer *p)
{
    struct snap_out *s = &p->snap;
    uint64_t index, term;
    uint32_t blocks;
    node__snap_stop(n, p, false); /* the core has moved on since it asked for an older one */
    s->active = true;
    s->progress_at = clock_now(n->clock);
    if (!log_ckpt_newest(n->log, &index, &term, &blocks)) {
        node__ckpt_want(n); /* snap_start_waiting goes on */
        return;
    }
    s->index = index;
    s->term = term;
    s->blocks = blocks;
    s->acked = s->next = 0;
    s->held = SNAP_SENDING;
    log_ckpt_hold(n->log, index, true);
    trace_info(n->trace, "node %llu: sending snapshot %llu (%u blocks) to member %llu", (unsigned long long)n->cfg.id,
               (unsigned long long)index, blocks, (unsigned long long)p->member.id);
    node__slow_at(n, s->progress_at + SNAP_RETRY_NS);
    snap_pump(n, p);
}

/* Ends a transfer; failed: the core is told, so that it begins anew when there is reason to. */
void node__snap_stop(struct node *n, struct peer *p, bool failed)
{
    struct snap_out *s = &p->snap;
    if (!s->active) return;
    uint64_t index = s->index;
    let_go(n, s);
    buf_free(&s->last);
    s->active = false;
    s->index = 0;
    if (!failed || n->dead) return;
    struct raft_event ev = {
        .kind = RAFT_EV_SNAPSHOT_SENT, .now = clock_now(n->clock), .peer = p->member.id, .index = index};
    node__step(n, &ev);
}

void node__snap_acked(struct node *n, struct peer *p, struct slice payload)
{
    struct reader r = reader_of(payload);
    uint64_t index = get_u64(&r);
    uint32_t next = get_u32(&r);
    bool installed = get_u8(&r) != 0;
    struct snap_out *s = &p->snap;
    if (!reader_done(&r) || !s->active || index != s->index || next > s->blocks) return;
    s->progress_at = clock_now(n->clock);
    if (s->held) s->held = SNAP_SENDING;
    if (installed) {
        let_go(n, s);
        buf_free(&s->last);
        s->active = false;
        s->index = 0;
        n->snapshots_sent++;
        struct raft_event ev = {
            .kind = RAFT_EV_SNAPSHOT_SENT, .now = s->progress_at, .peer = p->member.id, .index = index, .ok = true};
        node__step(n, &ev);
        return;
    }
    bool waits = all_out(s) && !s->reading;
    if (next == 0 && s->acked > 0) { /* it gave up half-way: from the beginning, of what is the newest by now */
        /* it may have had no space for what has been deleted since */
        if (n->applied > n->ckpt.index) node__ckpt_want(n);
        node__snap_start(n, p);
        return;
    }
    if (next == s->blocks && s->last.n == 0) next--; /* it had all: by the last it will be asked how things stand */
    if (next == s->acked && waits) s->next = next;   /* it could not take what was sent since */
    if (next > s->acked) s->acked = next;
    if (s->next < s->acked) s->next = s->acked;
    if (s->acked == s->blocks && s->held) {
        let_go(n, s);
        node__wake(n); /* a checkpoint may have waited for this */
    }
    snap_pump(n, p);
}

void node__snap_send_timeouts(struct node *n, uint64_t now)
{
    for (uint32_t i = 0; i < n->npeers; i++) {
        struct peer *p = &n->peers[i];
        struct snap_out *s = &p->snap;
        if (!s->active || !s->index) continue;
        /* What is still on its way, on a slow link, would come later yet if it were sent once more. */
        bool moving = p->out && conn_flow(p->out) && now < s->progress_at + SNAP_MOVING_NS;
        if (now >= s->progress_at + SNAP_RETRY_NS && !moving) {
            s->progress_at = now;
            if (s->held) s->held = SNAP_STALLED;
            /* Everything may be there and being installed: one block again asks how things stand. */
            s->next = s->acked < s->blocks ? s->acked : s->blocks - 1;
            if (s->acked == s->blocks) s->acked = s->blocks - 1;
            snap_pump(n, p);
        }
        node__slow_at(n, max_u64(s->progress_at, moving ? now : 0) + SNAP_RETRY_NS);
    }
}
