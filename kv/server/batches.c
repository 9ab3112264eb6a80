/* batches.c - adds changes to the batches that wait to be proposed. See batches.h. */
#include "kv/server/batches.h"
#include "kv/proto/packed.h"
#include "kv/proto/entry_sessions.h"
#include "kv/server/space/refusals.h"
#include "kv/server/leases/reservations.h"
#include "kv/server/data/stage.h"
#include "kv/space/memory.h"

#include <stdlib.h>

#define FREE_PENDING_WAITERS 4096u

static struct kv__pending *pending_new(struct kv_server *s)
{
    struct list *l = list_pop_front(&s->batches->free_pending);
    struct kv__pending *p = l ? container_of(l, struct kv__pending, link) : xcalloc(1, sizeof *p);
    list_init(&p->link);
    return p;
}

void kv__pending_free(struct kv_server *s, struct kv__pending *p)
{
    if (p->batch.blob) kv__flow_drop_writes(s, p->batch.blob->n);
    kv__batch_free(&p->batch);
    p->n = p->work = 0;
    s->batches->growth -= p->growth;
    p->growth = 0;
    p->sealed = p->refused = false;
    p->transfer = p->holders.stage = 0;
    if (s->node && p->cap <= FREE_PENDING_WAITERS && list_empty(&s->batches->free_pending)) {
        list_push_back(&s->batches->free_pending, &p->link);
        return;
    }
    free(p->waiters);
    free(p);
}

/* A change by key may also create or remove the directories of the key, and write a row for each mount. */
static uint64_t rows_of(const struct kv_server *s, enum kv_code code, struct slice key)
{
    uint64_t n = code == KV_DELETE || kv_may_replace(code) ? s->store->mounts : 0;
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

static uint64_t rows_of_entries(const struct kv_server *s, struct slice request)
{
    struct kv_entry_step step;
    uint64_t n = 0;
    for (struct reader in = reader_of(request); kv_entry_step_next(&in, &step);)
        n +=
            kv_verb_takes_prefix(step.verb) ? KV_ENTRY_DELETE_MAX : KV_MORE_ROWS / 2 + rows_of(s, KV_REPLACE, step.key);
    return n;
}

/* Estimates the cost of applying a change. Some operations can touch thousands of rows. */
static uint32_t work_of(const struct kv_server *s, const struct kv_op *op)
{
    const enum kv_work declared = kv__op_info(op->code)->work;
    if (declared != KV_WORK_VARIES) return declared == KV_WORK_DEAR ? KV_DEAR_CHANGE : 1;
    uint64_t rows = 0;
    uint32_t work = 1;
    switch (op->code) {
    case KV_TXN:
        work = KV_DEAR_CHANGE;
        rows = rows_of_steps(s, op->data);
        break;
    case KV_ENTRY_CHANGE:
        rows = rows_of_entries(s, op->data);
        break;
    case KV_ENTRY_SESSION_CHANGE:
        if (op->mode != KV_SESSIONS_RENEW) work = KV_DEAR_CHANGE;
        break;
    case KV_LEASE_RESUME:
    case KV_LEASE_ACQUIRE:
        rows = op->data.n;
        break;
    case KV_LEASE_STREAM:
        work += (uint32_t)min_u64(op->len, KV_ENTRY_CHANGES);
        break;
    case KV_UNLINK:
        rows = s->store->mounts;
        break;
    case KV_RELEASE:
        rows = op->data.n / sizeof(uint64_t);
        break;
    default:
        check(kv__op_info(op->code)->footprint == KV_FOOTPRINT_KEY && "work_of() needs a case for this operation");
        rows = rows_of(s, kv_effect_of(op), op->name);
    }
    return work + (uint32_t)min_u64(rows / KV_MORE_ROWS, KV_ENTRY_CHANGES);
}

/* Returns the batch that takes the next change. */
static struct kv__pending *filling(struct kv_server *s, struct kv__conn *c, size_t bytes, size_t saved, uint32_t work,
                                   bool staged)
{
    struct list *batches = kv__bulk_route(s, c, min_u64(bytes + saved, bytes * NODE_COMPRESSION_FACTOR), staged);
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
    array_reserve(p->waiters, p->n, p->cap, 16);
    return &p->waiters[p->n++];
}

static struct kv__pending *before_all(struct kv_server *s)
{
    struct kv__pending *p = pending_new(s);
    list_push_front(&s->batches->queue, &p->link);
    return p;
}

bool kv__waiter_is_alone(const struct kv_server *s, const struct kv__waiter *w)
{
    return w->cas && w->cas == s->batches->alone;
}

void kv__batches_add(struct kv_server *s, const struct kv__record *rec, const struct kv_op *op, int err,
                     const struct kv__waiter *w)
{
    uint32_t work = op ? work_of(s, op) : 1;
    if (op && op->code == KV_LEASE_STREAM) kv__times_follow_stream(s, op->data);
    size_t saved = op ? kv__packed_savings(op) : 0;
    bool staged = !w->cas && kv__stage_matches(s, rec);
    struct kv__pending *p = kv__waiter_is_alone(s, w)
                                ? before_all(s)
                                : filling(s, w->conn, KV_RECORD_HEAD + rec->op.n, saved, work, staged);
    size_t before = p->batch.blob ? p->batch.blob->n : 0;
    if (staged)
        kv__stage_adopt(s, p, rec);
    else if (op)
        kv__batch_add(&p->batch, rec);
    else
        kv__batch_refuse(&p->batch, rec, err);
    kv__flow_add_writes(s, p->batch.blob->n - before);
    *add_waiter(p) = *w;
    p->work += work;
    uint64_t growth = op ? memory_growth_of(op) : 0;
    p->growth += growth;
    s->batches->growth += growth;
    check(p->n == p->batch.n);
    clock_arm(s->clock, &s->turn, 0);
}

void kv__propose(struct kv_server *s, struct kv__conn *c, const struct kv__call *call, const struct kv_op *op,
                 struct slice bytes, struct kv__query *cas)
{
    struct kv__record rec = {.session = call->session, .seq = call->seq, .floor = call->floor, .op = bytes};
    struct kv__waiter w = {.conn = c, .id = call->id, .code = op->code, .bytes = (uint32_t)bytes.n, .cas = cas};
    struct buf reduced = {0};
    kv__reservations_withhold(s->batches->reservations, call->session, op, clock_now(s->clock), &reduced);
    if (reduced.n) rec.op = buf_slice(&reduced);
    kv__refusals_propose(c, call);
    kv__batches_add(s, &rec, op, 0, &w);
    buf_free(&reduced);
    if (!cas) kv__conn_begin(c, w.bytes);
    kv__flow_change(c);
}

void kv__propose_refusal(struct kv_server *s, struct kv__conn *c, const struct kv__call *call, enum kv_code code,
                         int err, struct kv__query *cas)
{
    struct kv__record rec = {.session = call->session, .seq = call->seq, .floor = call->floor};
    struct kv__waiter w = {.conn = c, .id = call->id, .code = code, .cas = cas};
    kv__refusals_propose(c, call);
    kv__batches_add(s, &rec, NULL, err, &w);
    if (!cas) kv__conn_begin(c, 0);
}

void kv__propose_own(struct kv_server *s, const struct kv_op *op) { kv__propose_tagged(s, op, 0); }

void kv__propose_tagged(struct kv_server *s, const struct kv_op *op, uint64_t tag)
{
    struct buf bytes = {0};
    kv_op_encode(op, &bytes, NULL);
    kv__batches_add(s, &(struct kv__record){.op = buf_slice(&bytes)}, op, 0,
                    &(struct kv__waiter){.id = tag, .code = op->code});
    buf_free(&bytes);
}

void kv__propose_yield(struct kv__query *q)
{
    struct kv_server *s = q->server;
    if (s->batches->alone != q) return;
    s->batches->alone = NULL;
    clock_arm(s->clock, &s->turn, 0);
}

const struct kv__query *kv__propose_alone(const struct kv_server *s) { return s->batches->alone; }
uint64_t kv__propose_growth(const struct kv_server *s) { return s->batches->growth; }
bool kv__propose_has_queue(const struct kv_server *s) { return !list_empty(&s->batches->queue); }

bool kv__propose_in_flight(const struct kv_server *s)
{
    return !list_empty(&s->batches->inflight) || !list_empty(&s->batches->bulk.batches);
}

static uint64_t sum_of(const struct kv_server *s, const struct list *batches, kv__measure_fn *measure)
{
    uint64_t total = 0;
    list_for_each(link, batches)
    {
        const struct blob *entry = container_of(link, struct kv__pending, link)->batch.blob;
        struct reader in = reader_of(slice_of(entry->p + KV_BATCH_HEAD, entry->n - KV_BATCH_HEAD));
        struct kv__record record;
        struct kv_op op;
        while (kv__batch_next(&in, &record) == 0)
            if (kv_op_decode(record.op, &op) == 0) total += measure(&s->store->fs, &op);
    }
    return total;
}

uint64_t kv__propose_sum(const struct kv_server *s, kv__measure_fn *measure)
{
    const struct kv__batches *b = s->batches;
    return sum_of(s, &b->queue, measure) + sum_of(s, &b->inflight, measure) + sum_of(s, &b->bulk.batches, measure);
}
