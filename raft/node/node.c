/* node.c - the run loop of one member: feeds the core with what happens, carries out what it answers, applies what is
 * committed. See core.h for the ordering contract; the one place that keeps it is carry_out().
 *
 * The state machine is called only at the end of a turn (turn_fired) or as the last act of a step, so it may call back
 * into the node at any time. A fatal error (the disk failed, the state digest differs) is reported once; afterwards the
 * node does nothing any more and the process is expected to stop. */
#include "raft/log/space/capacity.h"
#include "raft/node/node_priv.h"

#include <stdio.h>

#include "base/format.h"
#include "raft/core/thinning.h"
#include "raft/log/damage/redundancy.h"
#include "raft/log/stores/store_change.h"
#include "raft/log/segment_size.h"

static struct raft_event event(struct node *n, enum raft_event_kind kind)
{
    return (struct raft_event){.kind = kind, .now = clock_now(n->clock)};
}

void node__wake(struct node *n) { clock_arm(n->clock, &n->turn, 0); }

void node__fatal(struct node *n, int err, const char *text)
{
    if (n->dead) return;
    n->dead = true;
    trace_error(n->trace, "node %llu: %s (%s)", (unsigned long long)n->cfg.id, text, err_text(err));
    n->sm.fatal(n->sm.arg, err, text);
}

void node__core(struct node *n, const struct raft_event *ev, struct raft_update *up)
{
    raft_step(n->core, ev, up);
    if (n->cfg.watch) n->cfg.watch->stepped(n->cfg.watch->arg, n->core, ev);
}

void node__restored(struct node *n, uint64_t index)
{
    memset(n->digests, 0, sizeof n->digests);
    n->doubt.index = 0;
    data_state_replaced(n->data);
    if (n->cfg.watch) n->cfg.watch->restored(n->cfg.watch->arg, index, n->sm.digest(n->sm.arg));
}

/* ---- effects ---- */

static void note_name(struct node *n, const struct log_entry *e)
{
    struct raft_members ms;
    uint64_t cluster;
    if (e->kind != RAFT_CONFIG || !e->data || raft_members_decode(blob_slice(e->data), &cluster, &ms)) return;
    if (cluster) n->config_name = cluster;
}

void node__append(struct node *n, const struct log_entry *e)
{
    log_append(n->log, e);
    if (e->kind == RAFT_THIN) data_appended_thin(n->data, e->index);
    note_name(n, e);
    if (n->cfg.watch) n->cfg.watch->appended(n->cfg.watch->arg, e);
}

static void append_received(struct node *n, const struct raft_update *up)
{
    for (uint32_t i = 0; i < up->append_n; i++) {
        uint32_t at = up->append_skip + i;
        struct slice body = n->scratch.bodies[at];
        struct log_entry e = {.index = up->append_first + i, .term = n->scratch.metas[at].term, .kind = n->scratch.metas[at].kind};
        e.data = node__relay_blob(n, body);
        if (body.n && !e.data) {
            e.data = blob_new(body.n);
            memcpy(e.data->p, body.p, body.n);
        }
        node__append(n, &e);
        blob_unref(e.data);
    }
}

static void fail_reads(struct node *n)
{
    struct list failed;
    list_init(&failed);
    struct list *l;
    while ((l = list_pop_front(&n->reads_asked))) list_push_back(&failed, l);
    while ((l = list_pop_front(&n->reads_new))) list_push_back(&failed, l);
    while ((l = list_pop_front(&failed))) {
        struct node_read *r = container_of(l, struct node_read, link);
        r->done(r, QE_NOT_LEADER, false);
    }
}

static void role_changed(struct node *n)
{
    if (n->role != RAFT_LEADER) {
        for (uint32_t i = 0; i < n->npeers; i++) node__snap_stop(n, &n->peers[i], false);
    }
    node__relay_reset(n);
    n->inflight_bytes = 0;
    n->inflight_first = log_last(n->log) + 1;
    n->sm.role(n->sm.arg, n->role, n->term, n->leader);
}

static bool is_sole_voter(const struct node *n)
{
    const struct raft_members *members = raft_members_now(n->core);
    bool alone = !members->joint && raft_members_find(members, n->cfg.id) >= 0;
    for (uint32_t i = 0; i < members->n; i++) alone &= (members->seat[i] == RAFT_VOTING) == (members->m[i].id == n->cfg.id);
    return alone;
}

/* No leader could rebuild a sole voter. */
static void set_redundancy(struct node *n) { log_set_redundant(n->log, is_sole_voter(n)); }

/* kind, proposal: of the entry that was proposed, if any. */
static void carry_out(struct node *n, const struct raft_update *up, enum raft_kind kind, struct blob *proposal)
{
    bool leads = up->flags & RAFT_UP_ROLE && up->role == RAFT_LEADER;
    if (leads || up->flags & RAFT_UP_COMMIT || n->commit == log_last(n->log)) n->moved_at = clock_now(n->clock);
    if (up->flags & RAFT_UP_TRUNCATE) {
        log_truncate(n->log, up->truncate_from);
        n->change_lost = n->change_lost ? min_u64(n->change_lost, up->truncate_from) : up->truncate_from;
    }
    if (up->flags & RAFT_UP_APPEND) append_received(n, up);
    if (up->flags & RAFT_UP_NOOP) {
        struct log_entry e = {.index = up->noop_index, .term = up->term, .kind = RAFT_NOOP};
        node__append(n, &e);
        n->noop_index = up->noop_index;
    }
    if (up->flags & RAFT_UP_PROPOSED) {
        struct log_entry e = {.index = up->proposed_first, .term = up->term, .kind = (uint8_t)kind, .data = proposal};
        node__append(n, &e);
    }
    if (up->flags & RAFT_UP_CONFIG) node__members_append(n, up);
    if (up->flags & RAFT_UP_HARD) log_set_hard(n->log, &up->hard);
    if (up->flags & RAFT_UP_HARD) data_set_standing(n->data, up->hard.standing);
    for (uint32_t i = 0; i < up->nmsgs; i++) {
        struct raft_msg *m = &up->msgs[i];
        if (m->type == RAFT_MSG_APPEND_RESP) m->commit = raft_room_encode(data_own_room(n->data));
        node__send(n, m);
    }
    if (up->flags & RAFT_UP_COMMIT) {
        check(up->commit >= n->commit);
        n->commit = up->commit;
        log_committed(n->log, n->commit);
        node__wake(n);
    }
    if (up->flags & RAFT_UP_READS) {
        list_for_each_safe(l, next, &n->reads_asked)
        {
            struct node_read *r = container_of(l, struct node_read, link);
            if (r->id > up->reads_upto) break;
            r->id = up->reads_index;
            list_remove(l);
            list_push_back(&n->reads_ready, l);
        }
        node__wake(n);
    }
    clock_arm(n->clock, &n->tick, up->deadline);

    /* From here on other code may call back and step again: what is needed is copied. */
    unsigned flags = up->flags;
    bool keep_suffix = up->keep_suffix;
    uint32_t nsnap = up->nsnapshot_to;
    uint64_t snap_to[RAFT_PEERS_MAX];
    memcpy(snap_to, up->snapshot_to, sizeof snap_to);
    if (flags & RAFT_UP_ROLE) {
        n->role = up->role;
        n->term = up->term;
        n->leader = up->leader;
    }
    if (flags & RAFT_UP_MEMBERS) set_redundancy(n);
    if (flags & RAFT_UP_MEMBERS) node__peers_fit(n);
    if (flags & RAFT_UP_MEMBERS) data_members_changed(n->data);
    if (flags & RAFT_UP_INSTALL && !keep_suffix) n->change_lost = n->commit + 1;
    if (flags & RAFT_UP_INSTALL) node__snap_install(n, keep_suffix);
    if (flags & RAFT_UP_IGNORE_SNAPSHOT) node__snap_ignore(n);
    for (uint32_t i = 0; i < nsnap; i++) {
        struct peer *p = node__peer(n, snap_to[i]);
        if (p && p->is_member) node__snap_start(n, p);
    }
    if (flags & RAFT_UP_ROLE && n->role == RAFT_LEADER) node__digest_doubt(n);
    if (flags & RAFT_UP_ROLE) role_changed(n);
    if (flags & RAFT_UP_READS_FAILED) fail_reads(n);
}

void node__carry_out(struct node *n, const struct raft_update *up) { carry_out(n, up, RAFT_COMMAND, NULL); }

void node__step(struct node *n, struct raft_event *ev)
{
    if (n->dead) return;
    struct raft_update up;
    node__core(n, ev, &up);
    carry_out(n, &up, RAFT_COMMAND, NULL);
}

/* ---- received messages ---- */

static int parse_config(struct node *n, struct raft_msg *m, uint32_t at)
{
    uint64_t cluster;
    array_reserve(n->scratch.configs, m->nmembers, n->scratch.configs_cap, 4);
    struct raft_members *ms = &n->scratch.configs[m->nmembers];
    if (raft_members_decode(n->scratch.bodies[at], &cluster, ms)) return QE_FRAME;
    ms->index = m->index + 1 + at;
    if (ms->n) m->nmembers++;
    m->members = n->scratch.configs;
    return 0;
}

static int parse_entries(struct node *n, struct raft_msg *m, struct slice rest)
{
    struct reader r = reader_of(rest);
    if (m->n > rest.n / 13) return QE_FRAME;
    if (m->n > n->scratch.metas_cap) {
        n->scratch.metas_cap = m->n + 64;
        n->scratch.metas = xrealloc(n->scratch.metas, n->scratch.metas_cap * sizeof *n->scratch.metas);
        n->scratch.bodies = xrealloc(n->scratch.bodies, n->scratch.metas_cap * sizeof *n->scratch.bodies);
    }
    for (uint32_t i = 0; i < m->n; i++) {
        n->scratch.metas[i].term = get_u64(&r);
        n->scratch.metas[i].kind = get_u8(&r);
        n->scratch.metas[i].len = get_u32(&r);
        n->scratch.bodies[i] = get_bytes(&r, n->scratch.metas[i].len);
        if (!r.bad && n->scratch.metas[i].kind == (RAFT_COMMAND | RELAY_REFERENCE)) {
            if (!node__relay_resolve(n, m, &n->scratch.bodies[i])) return QE_GONE;
            n->scratch.metas[i].kind = RAFT_COMMAND;
            n->scratch.metas[i].len = (uint32_t)n->scratch.bodies[i].n;
        }
        if (r.bad || n->scratch.metas[i].len > LOG_ENTRY_MAX || n->scratch.metas[i].kind < RAFT_NOOP || n->scratch.metas[i].kind > RAFT_THIN)
            return QE_FRAME;
        if (n->scratch.metas[i].kind == RAFT_THIN && !thin_is_valid(n->scratch.bodies[i])) return QE_FRAME;
        if (n->scratch.metas[i].kind == RAFT_CONFIG && parse_config(n, m, i)) return QE_FRAME;
    }
    m->entries = n->scratch.metas;
    return reader_done(&r) ? 0 : QE_FRAME;
}

void node__msg(struct node *n, struct raft_msg *m, struct slice rest)
{
    if (n->dead) return;
    int err = m->type == RAFT_MSG_APPEND ? parse_entries(n, m, rest) : 0;
    if (err == QE_FRAME) /* QE_GONE: relayed data is missing, and the leader will send the entries again */
        trace_warn(n->trace, "node %llu: an append from node %llu cannot be decoded: dropped",
                   (unsigned long long)n->cfg.id, (unsigned long long)m->from);
    struct raft_event ev = event(n, RAFT_EV_MSG);
    ev.msg = m;
    if (!err) node__step(n, &ev);
    node__relay_release(n);
}

/* ---- applying ---- */

void node__sized(struct node *n)
{
    if (n->sm.bytes) log_ckpt_state(n->log, n->sm.bytes(n->sm.arg));
}

static void apply_fetched(struct log_fetch *f, int err)
{
    struct node *n = f->arg;
    n->reload.busy = false;
    if (n->applied >= f->first) err = 0; /* a snapshot has taken the place of these entries meanwhile */
    bool again = err && !n->reload.again; /* a read may fail once; the log has been found sound at the start */
    n->reload.again = again;
    if (err && !again) {
        node__fatal(n, err, "a committed entry cannot be read back from the log; " LOG_EMPTY_IT);
        return;
    }
    node__wake(n);
}

static void apply_command(struct node *n, const struct log_entry *e, struct slice command)
{
    if (n->cfg.watch) n->cfg.watch->applying(n->cfg.watch->arg, e->index, e->term, command);
    n->sm.apply(n->sm.arg, e->index, e->term, command);
}

static void apply_thin(struct node *n, const struct log_entry *e, struct slice body)
{
    enum { REPLAY_DIVISOR = 16 }; /* A restart only clears the omitted bytes, instead of reading them. */
    struct blob *command = thin_expand(body);
    if (!command) {
        node__fatal(n, QE_CORRUPT, "a thin entry of the log is invalid; " LOG_EMPTY_IT);
        return;
    }
    if (log_is_thin(n->log, e->index)) data_applying_thin(n->data, e->index);
    apply_command(n, e, blob_slice(command));
    node__ckpt_count_applied(n, command->n / REPLAY_DIVISOR);
    blob_unref(command);
}

static void apply_one(struct node *n, const struct log_entry *e)
{
    struct slice data = e->data ? blob_slice(e->data) : (struct slice){NULL, 0};
    if (e->kind == RAFT_COMMAND) {
        apply_command(n, e, data);
    } else if (e->kind == RAFT_THIN) {
        apply_thin(n, e, data);
    } else if (e->kind == RAFT_CONFIG) {
        node__members_applied(n, e->index, data);
    }
    n->applied = e->index;
    n->applied_term = e->term;
    history_add(&n->history, e->index, e->term);
    node__ckpt_count_applied(n, data.n + 64);
    if (n->role == RAFT_LEADER && e->index >= n->inflight_first)
        n->inflight_bytes -= min_u64(n->inflight_bytes, data.n);
    if (e->index % NODE_DIGEST_EVERY == 0) node__digest_note(n);
}

/* Applies what is committed; false when it has to wait for the disk or for the loop's next turn. */
static void apply_committed(struct node *n)
{
    uint64_t before = n->applied, bytes = 0, begun = clock_now(n->clock), waste = log_waste(n->log);
    uint64_t limit = n->applied < n->commit ? node__decide(n).apply_to : 0, prepared = 0;
    while (n->applied < limit && !n->reload.busy && !n->dead) {
        struct log_entry e;
        if (bytes > NODE_APPLY_BYTES || clock_now(n->clock) - begun > NODE_APPLY_NS) {
            node__wake(n);
            break;
        }
        if (!log_cached(n->log, n->applied + 1, &e)) {
            uint64_t got, last = n->applied + log_span(n->log, n->applied + 1, n->commit, 4 * MIB, &got);
            n->reload.fetch = (struct log_fetch){.first = n->applied + 1, .last = last, .done = apply_fetched, .arg = n};
            n->reload.busy = true;
            log_fetch(n->log, &n->reload.fetch);
            break;
        }
        if (n->applied >= prepared) prepared = node__ckpt_prepare_apply(n, limit);
        struct blob *keep = e.data ? blob_ref(e.data) : NULL;
        apply_one(n, &e);
        bytes += keep ? keep->n : 0;
        blob_unref(keep);
    }
    if (n->applied == before) return;
    log_applied(n->log, n->applied);
    node__report_changes(n, waste);
    struct raft_event ev = event(n, RAFT_EV_APPLIED);
    ev.index = n->applied;
    node__step(n, &ev);
    if (n->dead) return;
    if (n->cfg.watch) n->cfg.watch->applied(n->cfg.watch->arg, n->applied, n->sm.digest(n->sm.arg));
    n->sm.applied(n->sm.arg, n->applied);
}

/* ---- reads ---- */

static void reads_ask(struct node *n)
{
    if (list_empty(&n->reads_new)) return;
    if (n->role != RAFT_LEADER) {
        fail_reads(n);
        return;
    }
    uint64_t id = ++n->read_id;
    struct list *l;
    while ((l = list_pop_front(&n->reads_new))) {
        container_of(l, struct node_read, link)->id = id;
        list_push_back(&n->reads_asked, l);
    }
    struct raft_event ev = event(n, RAFT_EV_READ);
    ev.read_id = id;
    node__step(n, &ev);
}

/* Under a valid lease a read may run as soon as all that is committed is applied. */
static bool reads_by_lease(struct node *n)
{
    return n->role == RAFT_LEADER && n->applied >= n->commit && raft_lease_valid(n->core, clock_now(n->clock));
}

static void reads_run(struct node *n)
{
    struct list run;
    list_init(&run);
    struct list *l;
    bool lease = !list_empty(&n->reads_new) && reads_by_lease(n);
    if (lease) {
        while ((l = list_pop_front(&n->reads_new))) list_push_back(&run, l);
        while ((l = list_pop_front(&run))) {
            struct node_read *r = container_of(l, struct node_read, link);
            r->done(r, 0, true);
        }
    }
    reads_ask(n);
    list_for_each_safe(ready, next, &n->reads_ready)
    {
        if (container_of(ready, struct node_read, link)->id > n->applied) break;
        list_remove(ready);
        list_push_back(&run, ready);
    }
    while ((l = list_pop_front(&run))) {
        struct node_read *r = container_of(l, struct node_read, link);
        r->done(r, 0, false);
    }
}

static void turn_fired(struct timer *t)
{
    struct node *n = t->arg;
    if (n->dead) return;
    apply_committed(n);
    if (!n->dead) node__name_cluster(n);
    if (n->dead) return;
    reads_run(n);
    if (!n->dead && n->in.active && node__decide(n).state == NODE_LOG_SUPERSEDED) node__snap_in_abort(n);
    if (!n->dead) node__ckpt_maybe(n);
    if (!n->dead) node__snap_in_wanted(n);
}

static void tick_fired(struct timer *t)
{
    struct node *n = t->arg;
    node__peers_busy(n);
    struct raft_event ev = event(n, RAFT_EV_TICK);
    node__step(n, &ev);
    if (!n->dead) node__name_cluster(n); /* a transfer that came to nothing may have been in its way */
}

/* One timer for all: it fires for the earliest. */
void node__slow_at(struct node *n, uint64_t at)
{
    if (n->slow_at && n->slow_at <= at) return;
    n->slow_at = at;
    clock_arm(n->clock, &n->slow, at);
}

static void slow_fired(struct timer *t)
{
    struct node *n = t->arg;
    n->slow_at = 0;
    if (n->dead) return;
    uint64_t now = clock_now(n->clock);
    node__snap_timeouts(n, now);
}

/* ---- the log's reports ---- */

static void log_persisted(void *arg, uint64_t index, uint64_t term)
{
    struct node *n = arg;
    struct raft_event ev = event(n, RAFT_EV_PERSISTED);
    ev.index = index;
    ev.term = term;
    node__step(n, &ev);
    if (n->applied < n->commit || n->ckpt.awaits_log) node__wake(n);
}

static void log_hard_persisted(void *arg, const struct raft_hard *hard)
{
    struct node *n = arg;
    struct raft_event ev = event(n, RAFT_EV_HARD_PERSISTED);
    ev.hard = *hard;
    node__step(n, &ev);
    if (n->offers.wanted) node__wake(n);
}

static void log_failed(void *arg, int err, const char *what) { node__fatal(arg, err, what); }

static void log_trimmed(void *arg, uint64_t first)
{
    struct node *n = arg;
    struct raft_event ev = event(n, RAFT_EV_LOG_TRIMMED);
    ev.index = first;
    if (!n->core) return;
    node__step(n, &ev);
    data_log_trimmed(n->data);
}

static void log_live_ranges(void *arg, uint64_t index, void (*emit)(void *ctx, uint32_t off, uint32_t len), void *ctx)
{
    struct node *n = arg;
    data_live_ranges(n->data, index, emit, ctx);
}

static void log_damaged(void *arg, uint64_t index, uint32_t off, uint32_t len)
{
    struct node *n = arg;
    data_damaged(n->data, (struct node_range){index, off, len});
}

/* The leader keeps sending file data until it hears of the shortage. */
static void log_starved(void *arg)
{
    struct node *n = arg;
    node__ckpt_want(n);
    if (!n->dead && n->core && raft_ack_early(n->core)) clock_arm(n->clock, &n->tick, clock_now(n->clock));
}

static bool log_may_take_reserve(void *n) { return node__decide(n).append; }

static void log_stores_changed(void *arg)
{
    struct node *n = arg;
    if (n->dead) return;
    data_refill(n->data, 0);
    data_retry_lost(n->data);
}

/* ---- creation ---- */

static void set_defaults(struct node_config *c)
{
    if (!c->heartbeat_ms) c->heartbeat_ms = 100;
    if (!c->election_ms) c->election_ms = 300;
    if (!c->checkpoint_bytes) c->checkpoint_bytes = 64 * MIB;
    if (!c->inflight_bytes) c->inflight_bytes = NODE_INFLIGHT_BYTES;
    if (!c->scrub.interval_s) c->scrub.interval_s = 7 * 24 * 3600;
    if (!c->scrub.rate) c->scrub.rate = 32 * MIB;
    if (!c->log.segment_bytes) c->log.segment_bytes = LOG_SEGMENT_DEFAULT;
    if (!c->log.spare_segments) c->log.spare_segments = 2;
    c->log.cushion_segments = c->inflight_bytes > c->log.segment_bytes ? 2 : 1;
    if (!c->log.cache_bytes) c->log.cache_bytes = NODE_LOG_CACHE_BYTES;
    if (!c->log.trail_bytes) c->log.trail_bytes = 32 * MIB;
    if (!c->log.compact_live_percent) c->log.compact_live_percent = 50;
    if (!c->log.compact_slack_bytes) c->log.compact_slack_bytes = c->checkpoint_bytes;
    /* What a checkpoint and compaction set free at once is soon needed again. */
    uint64_t freed = (c->checkpoint_bytes + c->log.compact_slack_bytes) / c->log.segment_bytes;
    if (!c->log.spare_keep) c->log.spare_keep = c->log.spare_segments + (uint32_t)min_u64(freed, 16);
    c->log.node_id = c->id;
}

struct loading {
    struct node *node;
    uint64_t bytes;
};

static int restore_block(void *arg, struct slice block)
{
    struct loading *loading = arg;
    struct node *n = loading->node;
    bool first = loading->bytes == 0;
    loading->bytes += block.n;
    if (first) {
        struct raft_members ms;
        int ours = node__members_from_block(block, &ms, &n->cluster_id, &n->history);
        if (ours < 0) return ours;
        if (ours && ms.n) n->members_applied = ms;
        if (ours) return 0;
    }
    return n->sm.restore_block(n->sm.arg, block);
}

static int restore_checkpoint(struct node *n, struct buf *why)
{
    uint64_t index, term;
    uint32_t blocks;
    if (!log_ckpt_newest(n->log, &index, &term, &blocks)) {
        log_applied(n->log, 0); /* nothing is referred to yet: what a snapshot that is given up brings can be freed */
        return 0;
    }
    n->sm.restore_begin(n->sm.arg);
    struct loading loading = {.node = n};
    int err = log_ckpt_load(n->log, restore_block, &loading);
    if (!err) err = n->sm.restore_end(n->sm.arg, index);
    if (err) {
        n->sm.restore_cancel(n->sm.arg);
        static const char text[] = "the checkpoint cannot be loaded; " LOG_EMPTY_IT;
        buf_append(why, text, sizeof text - 1);
        return err;
    }
    node__restored(n, index);
    n->applied = n->commit = index;
    node__ckpt_adopt(n, index, loading.bytes);
    n->applied_term = term;
    log_applied(n->log, index);
    node__sized(n);
    return 0;
}

static struct raft *make_core(struct node *n, struct raft_recovered *from)
{
    struct raft_members told[3], first = node__first_members(n);
    from->nmembers = node__members_recovered(n, from->snapshot_index, told);
    from->members = told;
    from->committed = n->cluster_id ? log_sure(n->log) : 0; /* without a name it takes that of a leader first */
    struct raft_config rc = {
        .id = n->cfg.id,
        .members = &first,
        .election_ns = n->cfg.election_ms * NS_PER_MS,
        .form_ns = n->cfg.form_ms * NS_PER_MS,
        .heartbeat_ns = n->cfg.heartbeat_ms * NS_PER_MS,
        .drift_ppm = 1000,
        .lease_reads = n->cfg.lease_reads,
        .append_bytes_max = 1 * MIB,
        .window_bytes = 8 * MIB,
        .thin_bytes = node__thin_bytes(n),
        .backlog_bytes = n->cfg.inflight_bytes / 16,
        .room_step = node_room_step(n) / 2, /* Acknowledgements give half of the free space. */
        .seed = prng_u64(&n->rng),
        .span = log_span,
        .span_arg = n->log,
        .trace = n->trace,
    };
    return raft_new(&rc, from);
}

static void init_reads_and_timers(struct node *n)
{
    list_init(&n->reads_new);
    list_init(&n->reads_asked);
    list_init(&n->reads_ready);
    n->tick = (struct timer){.fire = tick_fired, .arg = n};
    n->turn = (struct timer){.fire = turn_fired, .arg = n};
    n->slow = (struct timer){.fire = slow_fired, .arg = n};
}

/* Whoever formed a cluster alone, saw it grow and lost its disk has nobody in its list to ask whether it is new. */
static void await_others(struct node *n)
{
    if (n->cfg.join || n->cfg.nmembers != 1 || !n->cfg.form_ms || n->cluster_id) return;
    n->cfg.join = true;
    n->members_applied = node__first_members(n);
    trace_warn(n->trace, "node %llu: the data directory is empty and no other member is listed; waiting for a cluster to "
               "contact this node. To form a new cluster, use --new", (unsigned long long)n->cfg.id);
}

int node_new(struct disk *disk, struct net *net, struct clock *clock, const struct node_config *config,
             const struct node_sm *sm, struct node **out, struct buf *why)
{
    struct node *n = xcalloc(1, sizeof *n);
    n->net = net;
    n->clock = clock;
    n->cfg = *config;
    n->sm = *sm;
    n->trace = config->trace;
    set_defaults(&n->cfg);
    n->members_applied = node__first_members(n);
    prng_seed(&n->rng, config->seed);
    init_reads_and_timers(n);
    node__ckpt_init(n);
    node__relay_init(n);
    node__links_init(n);
    node__handover_init(n);
    n->cfg.log.cb = (struct log_callbacks){.arg = n,
                                           .persisted = log_persisted,
                                           .hard_persisted = log_hard_persisted,
                                           .failed = log_failed,
                                           .trimmed = log_trimmed,
                                           .live_ranges = log_live_ranges,
                                           .damaged = log_damaged,
                                           .starved = log_starved,
                                           .may_take_reserve = log_may_take_reserve,
                                           .stores_changed = log_stores_changed};
    n->cfg.log.stores.seed = config->seed;
    n->cfg.log.trace = n->trace;
    n->cfg.log.file_data = n->sm.file_data;
    *out = n; /* restore_end() reports live payload through the caller's pointer */
    struct log_recovered rec;
    int err = log_open(disk, clock, &n->cfg.log, &n->log, &rec, why);
    if (!err) node__data_init(n);
    if (!err) err = restore_checkpoint(n, why);
    if (err) {
        data_free(n->data);
        if (n->log) log_close(n->log);
        node__links_free(n);
        node__handover_free(n);
        free(n);
        *out = NULL;
        return err;
    }
    if (rec.cluster_id) n->cluster_id = rec.cluster_id;
    else if (n->cluster_id) log_set_identity(n->log, n->cluster_id); /* it ended right after its first snapshot */
    n->damaged = rec.damaged;
    if (rec.raft.hard.standing == RAFT_UNFORMED) await_others(n);
    n->core = make_core(n, &rec.raft);
    set_redundancy(n);
    data_attach(n->data, n->core, rec.raft.hard.standing);
    bool stray = raft_members_now(n->core)->n == 0;
    if (stray && !n->cfg.join && n->cfg.nmembers == 0) {
        static const char text[] = "this data directory has no member list yet: list the members with --cluster, or use --join "
                                   "to add this node to an existing cluster";
        buf_append(why, text, sizeof text - 1);
        node_free(n);
        *out = NULL;
        return -EINVAL;
    }
    if (is_sole_voter(n) && log_store_ahead(n->log)) {
        buf_printf(why, "the data disk %s has newer file data than this data directory, which must be an older copy. Put "
                   "the newest data directory back. To continue from this copy instead, run `quorumfs recover "
                   "--from-survivor` with it", log_store_ahead(n->log));
        node_free(n);
        *out = NULL;
        return -ESTALE;
    }
    node_raise_level(n, LEVEL_FLOOR); /* This cannot be undone, so it follows the last refusal to start. */
    if (is_sole_voter(n)) log_expect_no_later_data(n->log);
    node__peers_fit(n);
    if (stray)
        trace_info(n->trace, "node %llu: not a member yet; waiting to be added with: quorumfs member add %llu=%s -C ...",
                   (unsigned long long)n->cfg.id, (unsigned long long)n->cfg.id, node__own_addr(n));
    struct raft_event ev = event(n, RAFT_EV_START);
    node__step(n, &ev);
    data_start(n->data);
    node_check_space(n); /* It may lead, and admit data by its own report, before the first second is over. */
    return 0;
}

void node_free(struct node *n)
{
    if (!n) return;
    n->dead = true;
    clock_disarm(n->clock, &n->tick);
    clock_disarm(n->clock, &n->turn);
    clock_disarm(n->clock, &n->slow);
    node__ckpt_free(n);
    node__snap_in_abort(n);
    node__peers_stop(n);
    node__relay_free(n);
    node__links_free(n);
    node__handover_free(n);
    data_free(n->data);
    log_close(n->log); /* a start that failed behind us (the address is in use): nothing is under way yet */
    raft_free(n->core);
    buf_free(&n->out);
    free(n->scratch.configs);
    free(n->scratch.metas);
    free(n->scratch.bodies);
    free(n->scratch.iov);
    free(n);
}

/* ---- what the layer above asks for ---- */

int64_t node_propose(struct node *n, struct blob *data)
{
    int64_t result = QE_NOT_LEADER;
    if (n->dead || n->role != RAFT_LEADER) goto out;
    result = -EMSGSIZE;
    if (data->n > LOG_ENTRY_MAX) goto out;
    result = QE_BUSY;
    if (n->inflight_bytes > n->cfg.inflight_bytes || log_last(n->log) - n->applied > NODE_INFLIGHT_ENTRIES) goto out;
    struct raft_entry_meta meta = {.kind = RAFT_COMMAND, .len = data->n};
    struct raft_event ev = event(n, RAFT_EV_PROPOSE);
    ev.metas = &meta;
    ev.n = 1;
    struct raft_update up;
    node__core(n, &ev, &up);
    result = QE_NOT_LEADER;
    if (up.flags & RAFT_UP_PROPOSED) {
        result = (int64_t)up.proposed_first;
        n->inflight_bytes += data->n;
    }
    carry_out(n, &up, RAFT_COMMAND, data);
out:
    blob_unref(data);
    return result;
}

void node_read(struct node *n, struct node_read *r)
{
    list_push_back(&n->reads_new, &r->link);
    node__wake(n);
}

bool node_read_valid(struct node *n)
{
    return !n->dead && n->role == RAFT_LEADER && raft_lease_valid(n->core, clock_now(n->clock));
}

void node_live_add(struct node *n, uint64_t index, int64_t delta)
{
    log_live_add(n->log, index, delta);
    if (delta < 0) data_released(n->data, n->applied + 1);
    if (delta < 0) data_died(n->data, index);
}

/* Logs and acknowledgements give half of the free space. */
static uint64_t whole(uint64_t room) { return 2 * min_u64(room, UINT64_MAX / 2); }

uint64_t node_member_room(const struct node *n, uint64_t id)
{
    return whole(id == n->cfg.id ? data_own_room(n->data) : raft_follower_room(n->core, id));
}

uint64_t node_room(const struct node *n) { return whole(min_u64(data_own_room(n->data), raft_room(n->core))); }

/* Only raft_room() has subtracted the entries in flight. */
uint64_t node_gross_room(const struct node *n)
{
    return whole(min_u64(data_own_room(n->data), min_u64(raft_room(n->core), UINT64_MAX / 2) + n->inflight_bytes));
}

bool node_majority_has_room(const struct node *n) { return raft_majority_has_room(n->core); }

uint64_t node_room_step(const struct node *n) { return n->cfg.log.segment_bytes; }

uint64_t node_cluster(const struct node *n) { return n->cluster_id; }

uint64_t node_last_index(const struct node *n) { return log_last(n->log); }

uint64_t node_known_commit(const struct node *n) { return raft_known_commit(n->core); }

void node_status(struct node *n, struct node_status *out)
{
    *out = (struct node_status){.cluster_id = n->cluster_id,
                                .digest_index = n->applied,
                                .digest = n->sm.digest(n->sm.arg),
                                .checkpoint_index = n->ckpt.index,
                                .snapshots_sent = n->snapshots_sent,
                                .snapshots_installed = n->snapshots_installed,
                                .relayed_bytes = n->relay.bytes,
                                .relay_exclusions = n->relay.exclusions,
                                .damaged = n->damaged};
    raft_status(n->core, &out->raft);
    log_stats(n->log, &out->log);
    out->ndisks = log_disks(n->log, &out->disks);
    node__snap_status(n, out);
    data_status(n->data, out);
    node__health_status(n, out);
    for (uint32_t i = 0; i < n->npeers; i++) out->peers_connected += n->peers[i].up && n->peers[i].is_member;
}

bool node_member(const struct node *n, uint64_t id, struct raft_member *out)
{
    for (uint32_t i = 0; i < n->npeers; i++) {
        if (!n->peers[i].used || n->peers[i].member.id != id) continue;
        *out = n->peers[i].member;
        return out->addr[0];
    }
    if (id != n->cfg.id) return false;
    const char *addr = node__own_addr(n);
    out->id = id;
    memcpy(out->addr, addr, strlen(addr) + 1);
    return addr[0];
}

const char *raft_standing_name(enum raft_standing s)
{
    static const char *const names[] = {"unformed", "fenced", "voter"};
    return (unsigned)s < 3 ? names[s] : "?";
}

void node_expect_compression(struct node *n, bool expected)
{
    n->cfg.compressed = expected;
    raft_set_thin_bytes(n->core, node__thin_bytes(n));
}
