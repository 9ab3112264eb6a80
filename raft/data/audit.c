/* audit.c - see audit.h. */
#include "raft/data/audit.h"

#include "raft/data/data_priv.h"

#define QUEUE_MAX   256u /* Further requests are ignored, and their senders repeat them. */
#define STEP_GAP_NS (2 * NS_PER_MS)
#define POLL_NS     (20 * NS_PER_MS)

struct data_audits {
    struct node_data *data;
    struct timer timer;
    struct index_span queue[QUEUE_MAX]; /* The first is being read. */
    uint32_t count, nbatch;
    struct log_position at, next; /* before and after the batch */
    struct log_range batch[LOG_VERIFY_RANGES];
    struct log_verify verify;
    bool has_failed; /* The batch is being repaired, or read for the second time. */
};

static void step_in(struct data_audits *a, uint64_t ns)
{
    clock_arm(a->data->clock, &a->timer, clock_now(a->data->clock) + ns);
}

static void continue_at(struct data_audits *a, struct log_position at)
{
    a->at = at;
    a->has_failed = false;
    step_in(a, a->nbatch ? 0 : STEP_GAP_NS);
}

static void end_audit(struct data_audits *a)
{
    memmove(a->queue, a->queue + 1, --a->count * sizeof *a->queue);
    if (a->count) continue_at(a, (struct log_position){.index = a->queue[0].first});
}

/* The queue finds out which ranges are damaged. Absent ones are left to the refill. */
static void repair_batch(struct data_audits *a)
{
    struct node_data *nd = a->data;
    uint64_t until;
    for (const struct log_range *r = a->batch; r < a->batch + a->nbatch; r++) {
        const struct repair_request request = {.cause = REPAIR_COMPACTION, .range = {r->index, r->off, r->n}};
        if (log_has(nd->log, r->index, r->off, r->n) && data__keeps(nd, r->index, &until))
            repair_submit(nd->queue, request);
    }
    a->has_failed = true;
    step_in(a, POLL_NS);
}

static void verified(struct log_verify *v, bool intact)
{
    struct data_audits *a = v->arg;
    if (intact)
        continue_at(a, a->next);
    else if (a->has_failed)
        end_audit(a);
    else
        repair_batch(a);
}

static void read_batch(struct data_audits *a)
{
    struct log *log = a->data->log;
    a->next = a->at;
    a->nbatch = 0;
    for (uint32_t i = 0, listed = data__share_list(a->data, &a->next, a->queue[0].last, a->batch); i < listed; i++)
        if (log_is_live(log, a->batch[i])) a->batch[a->nbatch++] = a->batch[i];
    if (a->nbatch)
        log_verify_ranges(log, &a->verify, a->batch, a->nbatch);
    else
        continue_at(a, a->next);
}

static void step(struct timer *t)
{
    struct data_audits *a = t->arg;
    struct node_data *nd = a->data;
    check(a->count > 0);
    if (data__view(nd).stopped) return;
    if (data__view(nd).receiving || (a->has_failed && !repair_idle(nd->queue, REPAIR_COMPACTION))) {
        step_in(a, POLL_NS);
    } else if (a->at.index <= a->queue[0].last) {
        read_batch(a);
    } else {
        data__receipts_send(nd, a->queue[0]);
        end_audit(a);
    }
}

/* Only a node that has applied the entries knows which of their bytes are live. */
void data__audit(struct node_data *nd, struct index_span span)
{
    struct data_audits *a = nd->reading->audits;
    if (span.last > data__view(nd).applied || a->count == QUEUE_MAX) return;
    for (uint32_t i = 0; i < a->count; i++)
        if (a->queue[i].first == span.first && a->queue[i].last == span.last) return;
    a->queue[a->count++] = span;
    if (a->count == 1) continue_at(a, (struct log_position){.index = span.first});
}

void data_audit_requested(struct node_data *nd, struct slice payload)
{
    struct index_span span;
    if (data__span_decode(payload, &span)) data__audit(nd, span);
}

struct data_audits *data__audits_new(struct node_data *nd)
{
    struct data_audits *a = xcalloc(1, sizeof *a);
    a->data = nd;
    a->timer = (struct timer){.fire = step, .arg = a};
    a->verify = (struct log_verify){.done = verified, .arg = a};
    return a;
}

void data__audits_free(struct data_audits *a)
{
    clock_disarm(a->data->clock, &a->timer);
    free(a);
}
