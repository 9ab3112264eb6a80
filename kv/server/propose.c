/* propose.c - changes on their way: into the batch of this turn, through the log, back to whoever waits.
 *
 * Changes that come while an entry is under way become the next one (kv/group.h; several where they are many bytes). When the
 * node has enough under way, batches wait and are tried again when something was applied. When an entry is applied, the store
 * reports the outcome of each record and the answer goes out. When leadership is lost, everybody who waits is sent to
 * the new leader and repeats under the same number; the store knows what has been done already.
 *
 * What has to be compared (kv/cas.c) is out of date when it is applied if somebody else has written the key meanwhile.
 * Where others do so without pause, that would go on for ever: after a few comparisons in vain all other changes wait in
 * the queue, until what is under way is applied and the next comparison decides. */
#include "kv/server/data/defrag.h"
#include "kv/server/data/repack.h"
#include "kv/space/place.h"
#include "kv/server/snapshots/delayed.h"
#include "kv/server/batches.h"
#include "kv/server/leases/reservations.h"
#include "kv/server/locks/locks.h"
#include "kv/server/cluster/upgrade.h"
#include "kv/store/entries/entries.h"
#include "fs/accounts/adoption.h"
#include "fs/data/parity_mark.h"
#include "kv/store/space/protection.h"
#include "raft/log/stores/store_change.h"

#include <stdlib.h>

#define UNDECIDED_MAX        3u               /* comparisons in vain before others wait */
#define ALONE_NS             (500 * NS_PER_MS)

/* ---- ends of sessions ---- */

static void propose_end(struct kv_server *s, uint64_t session)
{
    struct buf bytes = {0};
    struct kv_op op = {.code = KV_SESSION_EXPIRE, .ino = session};
    kv_op_encode(&op, &bytes, NULL);
    struct kv__record rec = {.op = buf_slice(&bytes)};
    struct kv__waiter nobody = {.code = KV_SESSION_EXPIRE, .id = session};
    kv__batches_add(s, &rec, &op, 0, &nobody);
    if (session) s->batches->ends++;
    else s->batches->sweeping = true;
    buf_free(&bytes);
}

/* One entry frees no more than another one can make, so the next follows at once, behind the changes that wait. */
static void propose_sweep(struct kv_server *s)
{
    if (!s->leading || s->batches->sweeping) return;
    const bool adopts = fs_adoption_root(&s->store->fs) && !kv__adoption_conflicts(s->store, NULL, NULL);
    if (adopts || fs_unswept(&s->store->fs) || kv__upgrade_due(s)) propose_end(s, 0);
}

/* Signs of life may wait in a connection that is not read from, or behind a large frame that is still coming. A client
 * also sends none while the reply to the last one waits behind large replies. */
static bool may_live(const struct kv_server *s, uint64_t session)
{
    uint64_t now = clock_now(s->clock);
    list_for_each(l, &s->conns)
    {
        const struct kv__conn *c = container_of(l, struct kv__conn, link);
        if (c->session == session && (!list_empty(&c->blocked.changes) || kv__bulk_holds(s, c))) return true;
        if (c->session == session && c->conn && c->alive_at && now - c->alive_at < 2 * KV_TICK_NS) return true;
        if (c->session == session && c->receiving_at && now - c->receiving_at < KV_UNREAD_NS) return true;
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
    if (now <= s->store->local.due) return;
    while (found < KV_EXPIRE_MAX && kv__session_next(s->store->map, ss.id, &ss)) {
        due = min_u64(due, kv__session_due(&ss));
        if (!kv__session_expired(&ss, now) || may_live(s, ss.id) || !kv__leases_fence(s, ss.id)) continue;
        propose_end(s, ss.id);
        found++;
    }
    s->store->local.due = found < KV_EXPIRE_MAX ? due : 0;
}

void kv__propose_tick(struct kv_server *s)
{
    if (s->batches->alone && clock_now(s->clock) >= s->batches->alone_until) kv__propose_yield(s->batches->alone);
    /* Signs of life may wait in connections that are not read from. */
    if (s->leading && !s->batches->ends && !kv__flow_load(s)->choked && !kv__flow_load(s)->flooded) propose_expired(s);
    kv__reservations_expire(s->batches->reservations, clock_now(s->clock));
    propose_sweep(s);
}

/* A new standby has ended its sessions. An idle mount would otherwise learn that from the failure of a change. */
static void prompt_mounts(struct kv_server *s)
{
    list_for_each_safe(l, next, &s->conns)
    {
        struct kv__conn *c = container_of(l, struct kv__conn, link);
        kv__blocked_end_polls(c);
        if (c->conn && c->mount_mode)
            kv__send_reply(c, 0, KV_SESSION_KEEP, &(struct kv_reply){.status = QE_SESSION});
    }
}

/* ---- waiters ---- */

static void release(struct kv_server *s, struct kv__waiter *w)
{
    if (w->code == KV_VOLUME_CREATE_WITH || w->code == KV_VOLUME_PROTECT) kv__place_volume_added(s->place);
    if (w->cas) kv__query_drop(w->cas);
    else if (w->conn) kv__conn_end(w->conn, w->bytes);
    else if (w->code == KV_REPACK && w->id) kv__repack_finished(kv__query_repacks(s), w->id);
    else if (kv_is_rewrite(w->code)) kv__defrag_finished(s, kv__query_count(s));
    else if (w->code == KV_MOVE) kv__reclaim_finished(kv__defrag_reclaim(s));
    else if (w->code == KV_SESSION_EXPIRE && w->id) s->batches->ends--;
    else if (w->code == KV_SESSION_EXPIRE) s->batches->sweeping = false;
    else kv__place_finished(s->place, w->code);
}

static void send_away(struct kv_server *s, struct kv__pending *p)
{
    for (uint32_t i = 0; i < p->n; i++) {
        struct kv__waiter *w = &p->waiters[i];
        if (w->conn) kv__send_redirect(w->conn, w->id);
        release(s, w);
    }
    kv__pending_free(s, p);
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
    send_all_away(s, &s->batches->inflight);
    send_all_away(s, &s->batches->queue);
}

/* ---- into the log ---- */

/* The batch at the head is worth more if it waits: for what is under way, then for those that it answers. */
static bool grows(struct kv_server *s)
{
    struct kv__pending *p = container_of(s->batches->queue.next, struct kv__pending, link);
    if (p->sealed) return false;
    if (!s->leading || s->batches->alone || s->batches->queue.next != s->batches->queue.prev || p->batch.blob->n >= KV_GROUP_BYTES) return false;
    uint64_t now = clock_now(s->clock), until;
    if (list_empty(&s->batches->inflight)) until = kv__group_wait(&s->batches->group, p->n, now);
    else until = container_of(s->batches->inflight.prev, struct kv__pending, link)->proposed + KV_GROUP_BEHIND_NS;
    if (until <= now) return false;
    clock_arm(s->clock, &s->batches->group_timer, until);
    return true;
}

/* Returns the index of the new entry, or an error of node_propose(). */
static int64_t append(struct kv_server *s, struct kv__batch *batch, uint64_t transfer)
{
    kv__times_stamp(s, batch);
    kv__batch_set_version(batch, kv__batch_version(s));
    kv__batch_fit(batch);
    return node_propose_relayed(s->node, blob_ref(batch->blob), transfer);
}

static void propose_queue(struct kv_server *s)
{
    if (!list_empty(&s->batches->queue) && grows(s)) return;
    for (struct list *l; (l = list_pop_front(&s->batches->queue));) {
        struct kv__pending *p = container_of(l, struct kv__pending, link);
        if (!s->leading || p->refused) {
            send_away(s, p);
            continue;
        }
        if (s->batches->alone && !kv__waiter_is_alone(s, &p->waiters[0])) {
            list_push_front(&s->batches->queue, &p->link);
            return;
        }
        p->term = s->term;
        int64_t index = append(s, &p->batch, p->transfer);
        if (index == QE_BUSY) {
            list_push_front(&s->batches->queue, &p->link);
            return;
        }
        if (index < 0 || !s->leading || s->term != p->term) {   /* the proposal itself may have ended the leadership */
            refuse_waiting(&s->batches->queue);
            refuse_waiting(&s->batches->bulk.batches);
            send_away(s, p);
            continue;
        }
        p->index = (uint64_t)index;
        p->proposed = clock_now(s->clock);
        list_push_back(&s->batches->inflight, &p->link);
    }
}

void kv__propose_flush(struct kv_server *s)
{
    kv__bulk_release(s);
    propose_queue(s);
    kv__bulk_start(s);
}

/* ---- and out of it ---- */

static void compare_again(struct kv_server *s, struct kv__query *q)
{
    if (++q->undecided > UNDECIDED_MAX && !s->batches->alone) {
        s->batches->alone = q;
        s->batches->alone_until = clock_now(s->clock) + ALONE_NS;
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
    kv__reservations_note(s->batches->reservations, s->store, w->code, &reply, clock_now(s->clock));
    reply.update = kv__leases_update(w->conn);
    if (w->code == KV_SESSION_OPEN && reply.status == 0) w->conn->session = reply.off;
    struct buf data = {0};
    kv__locks_review_change(w->conn, w->code, &reply, &data);
    kv__send_change_reply(w->conn, w->id, code ? code : w->code, &reply);
    buf_free(&data);
    if (w->code == KV_STANDBY_FOLLOW && reply.status == 0) prompt_mounts(s);
}

void kv__propose_outcome(void *arg, uint32_t pos, enum kv__outcome what, enum kv_code code,
                         const struct kv_reply *reply)
{
    struct kv_server *s = arg;
    struct kv__pending *p = s->batches->applying;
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
    if (what == KV__ANSWER && w->cas && kv__is_draft(code, reply)) {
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
    const struct kv__pending *next = list_empty(&s->batches->queue) ? NULL : container_of(s->batches->queue.next, struct kv__pending, link);
    uint64_t now = clock_now(s->clock);
    kv__group_applied(&s->batches->group, p->n, next ? next->n : 0, now - p->proposed, now);
}

/* A write may be waiting for the space of such a snapshot, so the sweep must not wait for the next tick. */
static bool may_expire_snapshot(const struct kv__pending *p)
{
    for (uint32_t i = 0; p && i < p->n; i++)
        if (p->waiters[i].code == KV_SNAPSHOT_DUE) return true;
    return false;
}

void kv__propose_apply(struct kv_server *s, uint64_t index, uint64_t term, struct slice entry)
{
    struct list *l = s->batches->inflight.next;
    struct kv__pending *p = l == &s->batches->inflight ? NULL : container_of(l, struct kv__pending, link);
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
    s->batches->applying = p;
    bool sweeps = s->batches->sweeping || may_expire_snapshot(p);
    int err = kv__store_apply(s->store, index, entry);
    s->batches->applying = NULL;
    if (p && list_empty(&s->batches->inflight)) answered(s, p);
    if (p) kv__pending_free(s, p);
    if (sweeps || fs_adoption_root(&s->store->fs) || fs_is_marking(&s->store->fs)) propose_sweep(s);
    if (err)
        s->config.fatal(s->config.fatal_arg, err,
                        "cannot decode a log entry; if a newer version wrote it, upgrade this node");
}

static void group_fired(struct timer *t) { kv__propose_flush(t->arg); }

void kv__propose_init(struct kv_server *s)
{
    s->batches = xcalloc(1, sizeof *s->batches);
    s->batches->group_timer = (struct timer){.fire = group_fired, .arg = s};
    list_init(&s->batches->queue);
    list_init(&s->batches->inflight);
    list_init(&s->batches->bulk.batches);
    list_init(&s->batches->free_pending);
    list_init(&s->batches->debts);
    s->batches->reservations = omap_new();
}

void kv__propose_drop_all(struct kv_server *s)
{
    struct list *lists[] = {&s->batches->inflight, &s->batches->queue, &s->batches->bulk.batches, &s->batches->free_pending};
    for (unsigned i = 0; i < sizeof lists / sizeof *lists; i++) {
        for (struct list *l; (l = list_pop_front(lists[i]));) {
            struct kv__pending *p = container_of(l, struct kv__pending, link);
            for (uint32_t k = 0; k < p->n; k++) release(s, &p->waiters[k]);
            kv__pending_free(s, p);
        }
    }
}

void kv__propose_free(struct kv_server *s)
{
    clock_disarm(s->clock, &s->batches->group_timer);
    omap_free(s->batches->reservations);
    free(s->batches);
}
