/* propose.c - changes on their way: into the batch of this turn, through the log, back to whoever waits.
 *
 * Changes that come while an entry is under way become the next one (kv/group.h; several where they are many bytes). When the
 * node has enough under way, batches wait and are tried again when something was applied. When an entry is applied, the store
 * reports the outcome of each record and the answer goes out. When leadership is lost, everybody who waits is sent to
 * the new leader and repeats under the same number; the store knows what has been done already.
 *
 * What has to be compared (kv/cas.c) is out of date when it is applied if somebody else has written the key meanwhile.
 * Where others do so without pause, that would go on for ever: after a few comparisons in vain all other changes wait in
 * the queue, until what is under way is applied and the next comparison decides.
 *
 * The batch's times are stamped when it is proposed. Wall time rises, also where this clock is behind. Where it stays far behind,
 * the one before was wrong, and this one counts: not at once, for a machine that has just started may not know the time yet.
 * Cluster time is the log's plus the time this node has led, so that an outage of the whole cluster ends no session. A
 * leader looks at the clock every KV_TICK_NS; where it has not, it stood still (a machine that slept), and nobody could
 * have renewed anything with it. The same holds while changes are under way and none is applied. */
#include "kv/space/place.h"
#include "kv/server/delayed.h"
#include "kv/server/server.h"
#include "kv/server/upgrade.h"

#include <stdlib.h>

#define FREE_PENDING_WAITERS 4096u
#define STEP_MAX_NS          (2 * KV_TICK_NS) /* of cluster time, between two looks */
#define UNDECIDED_MAX        3u               /* comparisons in vain before others wait */
#define ALONE_NS             (500 * NS_PER_MS)
#define BEHIND_NS            (5 * 60 * NS_PER_S)
#define BATCH_SPAN_NS        10000 /* Each change of an inode raises its time by 1 ns or 2, also within one batch. */

/* ---- time ---- */

uint64_t kv__cluster_now(struct kv_server *s)
{
    uint64_t now = clock_now(s->clock);
    if ((list_empty(&s->inflight) && list_empty(&s->bulk.batches)) || s->store->applied != s->counted) {
        s->cluster += min_u64(now - s->mono, STEP_MAX_NS);
        s->mono = now;
        s->counted = s->store->applied;
    }
    s->cluster = max_u64(s->cluster, s->store->cluster);
    return s->cluster;
}

/* No change in the log has a later time. */
static int64_t latest(const struct kv_server *s)
{
    int64_t last = s->wall > s->store->wall ? s->wall : s->store->wall;
    return last < INT64_MAX - 2 * BATCH_SPAN_NS ? last + BATCH_SPAN_NS : last;
}

int64_t kv__wall_now(const struct kv_server *s)
{
    int64_t last = latest(s), now = clock_wall(s->clock);
    return now > last ? now : last;
}

static bool is_far_ahead(int64_t time, int64_t of) { return time > of && (uint64_t)time - (uint64_t)of > FS_AHEAD_MAX; }

/* A mount's estimate of the time can be ahead, so a batch gets a later time than the changes that it streams. The limit counts
 * from the clock, or chunks could move the time ever further, unless the clock is too far behind for chunks to be the cause. */
static void follow_stream(struct kv_server *s, struct slice records)
{
    struct kv_lease_record record;
    int64_t now = clock_wall(s->clock), last = latest(s);
    int64_t base = is_far_ahead(last, now + (int64_t)NS_PER_S) ? last : now;
    for (struct reader in = reader_of(records); kv_lease_record_next(&in, &record);)
        if (record.op.n && record.time > s->wall && !is_far_ahead(record.time, base)) s->wall = record.time;
}

static void stamp(struct kv_server *s, struct kv__pending *p)
{
    int64_t last = latest(s), now = clock_wall(s->clock);
    uint64_t mono = clock_now(s->clock);
    if (now > last) s->behind = 0;
    else if (!s->behind) s->behind = mono;
    bool sure = s->behind && mono - s->behind >= BEHIND_NS;
    s->wall = sure || now > last ? fs_time_after(last, now) : last + 1;
    kv__batch_stamp(&p->batch, s->wall, kv__cluster_now(s));
    kv__batch_set_version(&p->batch, kv__batch_version(s));
}

/* ---- batches ---- */

static struct kv__pending *pending_new(struct kv_server *s)
{
    struct list *l = list_pop_front(&s->free_pending);
    struct kv__pending *p = l ? container_of(l, struct kv__pending, link) : xcalloc(1, sizeof *p);
    list_init(&p->link);
    return p;
}

static void pending_free(struct kv_server *s, struct kv__pending *p)
{
    if (p->batch.blob) s->writes_bytes -= p->batch.blob->n;
    kv__batch_free(&p->batch);
    p->n = p->work = 0;
    p->sealed = p->refused = false;
    p->transfer = p->holders.stage = 0;
    if (s->node && p->cap <= FREE_PENDING_WAITERS && list_empty(&s->free_pending)) {
        list_push_back(&s->free_pending, &p->link);
        return;
    }
    free(p->waiters);
    free(p);
}

/* What a change by key may do beside its file: make or remove the directories of the key, and ask each mount about a file that
 * goes. */
static uint64_t rows_of(const struct kv_server *s, enum kv_code code, struct slice key)
{
    uint64_t n = code == KV_DELETE ? s->store->mounts : 0;
    for (size_t i = 0; i < key.n && code != KV_GET; i++) n += key.p[i] == '/';
    return n;
}

static uint64_t rows_of_steps(const struct kv_server *s, struct slice request)
{
    struct kv_txn t;
    uint64_t n = 0;
    if (kv_txn_decode(request, &t)) return 0;
    for (unsigned b = 0; b < 2; b++)
        for (unsigned i = 0; i < t.nsteps[b]; i++) n += rows_of(s, t.steps[b][i].code, t.steps[b][i].key);
    return n;
}

/* Pieces that a transaction reads, keys below a directory, extents of a range, answers of a session: there may be thousands. */
static uint32_t work_of(const struct kv_server *s, const struct kv_op *op)
{
    uint64_t rows = 0;
    uint32_t work = 1;
    switch (op->code) {
    case KV_TXN:
        work = KV_DEAR_CHANGE;
        rows = rows_of_steps(s, op->data);
        break;
    case KV_RENAME:
    case KV_DISPLACE:
    case KV_FALLOCATE:
    case KV_LOCK_RECALL:
    case KV_LOCK_EVICT:
    case KV_SESSION_CLOSE:
    case KV_SESSION_EXPIRE: work = KV_DEAR_CHANGE; break;
    case KV_LEASE_RESUME:
    case KV_LEASE_ACQUIRE: rows = op->data.n; break;
    case KV_LEASE_STREAM: work += (uint32_t)min_u64(op->len, KV_ENTRY_CHANGES); break;
    case KV_UNLINK: rows = s->store->mounts; break;
    case KV_RELEASE: rows = op->data.n / sizeof(uint64_t); break;
    case KV_PUT:
    case KV_APPEND:
    case KV_CAS:
    case KV_DELETE: rows = rows_of(s, op->code, op->name); break;
    default: break;
    }
    return work + (uint32_t)min_u64(rows / KV_MORE_ROWS, KV_ENTRY_CHANGES);
}

/* The batch that takes the next change, of `bytes` bytes and so much work. */
static struct kv__pending *filling(struct kv_server *s, struct kv__conn *c, size_t bytes, uint32_t work, bool staged)
{
    struct list *batches = kv__bulk_route(s, c, bytes, staged);
    if (!list_empty(batches) && !staged) {
        struct kv__pending *p = container_of(batches->prev, struct kv__pending, link);
        bool open = !p->sealed && !p->refused && !p->holders.stage;
        if (open && p->batch.blob->n + bytes <= KV_ENTRY_BYTES && p->work + work <= KV_ENTRY_CHANGES) return p;
    }
    struct kv__pending *p = pending_new(s);
    list_push_back(batches, &p->link);
    return p;
}

static struct kv__waiter *add_waiter(struct kv__pending *p)
{
    if (p->n == p->cap) {
        p->cap = p->cap ? p->cap * 2 : 16;
        p->waiters = xrealloc(p->waiters, p->cap * sizeof *p->waiters);
    }
    return &p->waiters[p->n++];
}

static struct kv__pending *before_all(struct kv_server *s)
{
    struct kv__pending *p = pending_new(s);
    list_push_front(&s->queue, &p->link);
    return p;
}

static bool is_alone(const struct kv_server *s, const struct kv__waiter *w) { return w->cas && w->cas == s->alone; }

/* op: what rec->op encodes; NULL: a refusal with `err`. */
static void enqueue(struct kv_server *s, const struct kv__record *rec, const struct kv_op *op, int err, const struct kv__waiter *w)
{
    uint32_t work = op ? work_of(s, op) : 1;
    if (op && op->code == KV_LEASE_STREAM) follow_stream(s, op->data);
    bool staged = !w->cas && kv__stage_matches(s, rec);
    struct kv__pending *p = is_alone(s, w) ? before_all(s) : filling(s, w->conn, KV_RECORD_HEAD + rec->op.n, work, staged);
    size_t before = p->batch.blob ? p->batch.blob->n : 0;
    if (staged) kv__stage_adopt(s, p, rec);
    else if (op) kv__batch_add(&p->batch, rec);
    else kv__batch_refuse(&p->batch, rec, err);
    s->writes_bytes += p->batch.blob->n - before;
    *add_waiter(p) = *w;
    p->work += work;
    check(p->n == p->batch.n);
    clock_arm(s->clock, &s->turn, 0);
}

void kv__propose(struct kv_server *s, struct kv__conn *c, const struct kv__call *call, const struct kv_op *op,
                 struct slice bytes, struct kv__query *cas)
{
    struct kv__record rec = {.session = call->session, .seq = call->seq, .floor = call->floor, .op = bytes};
    struct kv__waiter w = {.conn = c, .id = call->id, .code = op->code, .bytes = (uint32_t)bytes.n, .cas = cas};
    enqueue(s, &rec, op, 0, &w);
    if (!cas) kv__conn_begin(c, w.bytes);
    kv__flow_change(c);
}

void kv__propose_refusal(struct kv_server *s, struct kv__conn *c, const struct kv__call *call, enum kv_code code,
                         int err, struct kv__query *cas)
{
    struct kv__record rec = {.session = call->session, .seq = call->seq, .floor = call->floor};
    struct kv__waiter w = {.conn = c, .id = call->id, .code = code, .cas = cas};
    enqueue(s, &rec, NULL, err, &w);
    if (!cas) kv__conn_begin(c, 0);
}

void kv__propose_own(struct kv_server *s, const struct kv_op *op)
{
    struct buf bytes = {0};
    kv_op_encode(op, &bytes, NULL);
    enqueue(s, &(struct kv__record){.op = buf_slice(&bytes)}, op, 0, &(struct kv__waiter){.code = op->code});
    buf_free(&bytes);
}

static void propose_end(struct kv_server *s, uint64_t session)
{
    struct buf bytes = {0};
    struct kv_op op = {.code = KV_SESSION_EXPIRE, .ino = session};
    kv_op_encode(&op, &bytes, NULL);
    struct kv__record rec = {.op = buf_slice(&bytes)};
    struct kv__waiter nobody = {.code = KV_SESSION_EXPIRE, .id = session};
    enqueue(s, &rec, &op, 0, &nobody);
    if (session) s->ends++;
    else s->sweeping = true;
    buf_free(&bytes);
}

/* One entry frees no more than another one can make, so the next follows at once, behind the changes that wait. */
static void propose_sweep(struct kv_server *s)
{
    if (s->leading && !s->sweeping && (fs_unswept(&s->store->fs) || kv__upgrade_due(s))) propose_end(s, 0);
}

/* Signs of life may wait in a connection that is not read from, or behind a large frame that is still coming. */
static bool may_live(const struct kv_server *s, uint64_t session)
{
    uint64_t now = clock_now(s->clock);
    list_for_each(l, &s->conns)
    {
        const struct kv__conn *c = container_of(l, struct kv__conn, link);
        if (c->session == session && (!list_empty(&c->blocked.changes) || kv__bulk_holds(s, c))) return true;
        if (c->session == session && c->conn && c->alive_at && now - c->alive_at < 2 * KV_TICK_NS) return true;
    }
    return false;
}

/* Looks at all sessions, but only when the first of them is due, as far as the last look told: a sign of life since then
 * only makes it later, and a new session says when it is due itself. */
static void propose_expired(struct kv_server *s)
{
    uint64_t now = kv__cluster_now(s), due = UINT64_MAX;
    struct kv__session ss = {0};
    unsigned found = 0;
    if (now <= s->store->due) return;
    while (found < KV_EXPIRE_MAX && kv__session_next(s->store->map, ss.id, &ss)) {
        due = min_u64(due, kv__session_due(&ss));
        if (!kv__session_expired(&ss, now) || may_live(s, ss.id) || !kv__leases_fence(s, ss.id)) continue;
        propose_end(s, ss.id);
        found++;
    }
    s->store->due = found < KV_EXPIRE_MAX ? due : 0;
}

void kv__propose_tick(struct kv_server *s)
{
    if (s->alone && clock_now(s->clock) >= s->alone_until) kv__propose_yield(s->alone);
    /* Signs of life may wait in connections that are not read from. */
    if (s->leading && !s->ends && !s->choked && !s->flooded) propose_expired(s);
    propose_sweep(s);
}

/* ---- waiters ---- */

static void release(struct kv_server *s, struct kv__waiter *w)
{
    if (w->cas) kv__query_drop(w->cas);
    else if (w->conn) kv__conn_end(w->conn, w->bytes);
    else if (w->code == KV_REWRITE) kv__defrag_finished(s);
    else if (w->code == KV_SESSION_EXPIRE && w->id) s->ends--;
    else if (w->code == KV_SESSION_EXPIRE) s->sweeping = false;
    else kv__place_finished(s->place, w->code);
}

static void send_away(struct kv_server *s, struct kv__pending *p)
{
    for (uint32_t i = 0; i < p->n; i++) {
        struct kv__waiter *w = &p->waiters[i];
        if (w->conn) kv__send_redirect(w->conn, w->id);
        release(s, w);
    }
    pending_free(s, p);
}

static void send_all_away(struct kv_server *s, struct list *from)
{
    struct list lost;
    list_init(&lost);
    for (struct list *l; (l = list_pop_front(from));) list_push_back(&lost, l);
    for (struct list *l; (l = list_pop_front(&lost));) send_away(s, container_of(l, struct kv__pending, link));
}

/* A leader refuses batches while it hands over, and takes them again if that fails. A waiting batch would then overtake
 * the earlier changes of its clients. It keeps its place until its turn, because a relay may be using its bytes. */
static void refuse_waiting(struct list *batches)
{
    list_for_each(link, batches)
    {
        struct kv__pending *p = container_of(link, struct kv__pending, link);
        p->refused = true;
        for (uint32_t i = 0; i < p->n; i++)
            if (p->waiters[i].conn) p->waiters[i].conn->away = true;
    }
}

void kv__propose_orphan(struct kv_server *s)
{
    kv__bulk_release(s);
    send_all_away(s, &s->inflight);
    send_all_away(s, &s->queue);
}

/* ---- into the log ---- */

/* The batch at the head is worth more if it waits: for what is under way, then for those that it answers. */
static bool grows(struct kv_server *s)
{
    struct kv__pending *p = container_of(s->queue.next, struct kv__pending, link);
    if (p->sealed) return false;
    if (!s->leading || s->alone || s->queue.next != s->queue.prev || p->batch.blob->n >= KV_GROUP_BYTES) return false;
    uint64_t now = clock_now(s->clock), until;
    if (list_empty(&s->inflight)) until = kv__group_wait(&s->group, p->n, now);
    else until = container_of(s->inflight.prev, struct kv__pending, link)->proposed + KV_GROUP_BEHIND_NS;
    if (until <= now) return false;
    clock_arm(s->clock, &s->group_timer, until);
    return true;
}

static void propose_queue(struct kv_server *s)
{
    if (!list_empty(&s->queue) && grows(s)) return;
    for (struct list *l; (l = list_pop_front(&s->queue));) {
        struct kv__pending *p = container_of(l, struct kv__pending, link);
        if (!s->leading || p->refused) {
            send_away(s, p);
            continue;
        }
        if (s->alone && !is_alone(s, &p->waiters[0])) {
            list_push_front(&s->queue, &p->link);
            return;
        }
        stamp(s, p);
        kv__batch_fit(&p->batch);
        p->term = s->term;
        int64_t index = node_propose_relayed(s->node, blob_ref(p->batch.blob), p->transfer);
        if (index == QE_BUSY) {
            list_push_front(&s->queue, &p->link);
            return;
        }
        if (index < 0 || !s->leading || s->term != p->term) {   /* the proposal itself may have ended the leadership */
            refuse_waiting(&s->queue);
            refuse_waiting(&s->bulk.batches);
            send_away(s, p);
            continue;
        }
        p->index = (uint64_t)index;
        p->proposed = clock_now(s->clock);
        list_push_back(&s->inflight, &p->link);
    }
}

void kv__propose_flush(struct kv_server *s)
{
    kv__bulk_release(s);
    propose_queue(s);
    kv__bulk_start(s);
}

/* ---- and out of it ---- */

void kv__propose_yield(struct kv__query *q)
{
    struct kv_server *s = q->server;
    if (s->alone != q) return;
    s->alone = NULL;
    clock_arm(s->clock, &s->turn, 0);
}

static void compare_again(struct kv_server *s, struct kv__query *q)
{
    if (++q->undecided > UNDECIDED_MAX && !s->alone) {
        s->alone = q;
        s->alone_until = clock_now(s->clock) + ALONE_NS;
    }
    kv__query_start(q);
}

/* Copies a blocked change out of its batch. */
static void keep_blocked(struct kv_server *s, struct kv__waiter *w)
{
    const struct kv__record *rec = s->store->record;
    const struct kv__call call = {.id = w->id, .session = rec->session, .seq = rec->seq, .floor = rec->floor};
    struct kv__query *q = w->cas ? w->cas : kv__query_new(w->conn, &call, rec->op);
    if (!w->cas) release(s, w);
    *w = (struct kv__waiter){0};
    kv__blocked_add_change(q);
}

static void send_outcome(struct kv_server *s, const struct kv__waiter *w, enum kv_code code, struct kv_reply reply)
{
    reply.update = kv__leases_update(s);
    if (w->code == KV_SESSION_OPEN && reply.status == 0) w->conn->session = reply.off;
    kv__send_change_reply(w->conn, w->id, code ? code : w->code, &reply);
}

void kv__propose_outcome(void *arg, uint32_t pos, enum kv__outcome what, enum kv_code code,
                         const struct kv_reply *reply)
{
    struct kv_server *s = arg;
    struct kv__pending *p = s->applying;
    if (!p) return;
    check(pos < p->n);
    struct kv__waiter *w = &p->waiters[pos];
    if (what == KV__BLOCKED) {
        keep_blocked(s, w);
        return;
    }
    if (what == KV__UNDECIDED && w->cas) {
        struct kv__query *q = w->cas;
        *w = (struct kv__waiter){0};
        compare_again(s, q);
        return;
    }
    if (w->cas) kv__propose_yield(w->cas);
    if (what == KV__ANSWER && w->cas && code == KV_TXN) {
        struct kv__query *q = w->cas;
        *w = (struct kv__waiter){0};
        kv__txn_answer(q, reply);
        return;
    }
    if (what == KV__ANSWER && w->conn) send_outcome(s, w, code, *reply);
    release(s, w);
    *w = (struct kv__waiter){0};
}

static void answered(struct kv_server *s, const struct kv__pending *p)
{
    const struct kv__pending *next = list_empty(&s->queue) ? NULL : container_of(s->queue.next, struct kv__pending, link);
    uint64_t now = clock_now(s->clock);
    kv__group_applied(&s->group, p->n, next ? next->n : 0, now - p->proposed, now);
}

void kv__propose_apply(struct kv_server *s, uint64_t index, uint64_t term, struct slice entry)
{
    struct list *l = s->inflight.next;
    struct kv__pending *p = l == &s->inflight ? NULL : container_of(l, struct kv__pending, link);
    if (p && p->index == index) {
        list_remove(l);
        if (p->term != term) {
            send_away(s, p);
            p = NULL;
        }
    } else {
        p = NULL;
    }
    if (p) kv__traffic_commit(&s->traffic, entry.n, clock_now(s->clock) - p->proposed);
    s->applying = p;
    bool sweeping = s->sweeping;
    int err = kv__store_apply(s->store, index, entry);
    s->applying = NULL;
    if (p && list_empty(&s->inflight)) answered(s, p);
    if (p) pending_free(s, p);
    if (sweeping && !s->sweeping) propose_sweep(s);
    if (err)
        s->config.fatal(s->config.fatal_arg, err,
                        "cannot decode a log entry; if a newer version wrote it, upgrade this node");
}

void kv__propose_free(struct kv_server *s)
{
    struct list *lists[] = {&s->inflight, &s->queue, &s->bulk.batches, &s->free_pending};
    for (unsigned i = 0; i < sizeof lists / sizeof *lists; i++) {
        for (struct list *l; (l = list_pop_front(lists[i]));) {
            struct kv__pending *p = container_of(l, struct kv__pending, link);
            for (uint32_t k = 0; k < p->n; k++) release(s, &p->waiters[k]);
            pending_free(s, p);
        }
    }
}
