/* omitted.c - see omitted.h. */
#include "raft/data/data_priv.h"

#define POLL_NS      (50 * NS_PER_MS)
#define PATIENCE_NS  (60 * NS_PER_S)
#define STEP_ENTRIES 4096u

static uint64_t now(const struct node_data *nd) { return clock_now(nd->clock); }

struct search {
    const struct log *log;
    uint64_t index;
    bool lacks;
};

static void find_absent(void *ctx, uint32_t off, uint32_t len)
{
    struct search *s = ctx;
    s->lacks |= !log_has(s->log, s->index, off, len);
}

bool data__lacks_data_of(const struct node_data *nd, uint64_t index)
{
    struct search search = {.log = nd->log, .index = index};
    data__share(&(struct data_share){.data = nd, .only_owed = true}, index, find_absent, &search);
    return search.lacks;
}

/* Returns the entry itself if the cluster may still rely on this node for its data, and otherwise a later one. */
static uint64_t skip_unneeded(const struct node_data *nd, uint64_t index)
{
    struct band b;
    if (data__band_at(nd, index, &b) && !band_owed_by(&b, nd->cfg->id)) return b.last + 1;
    return data__lacks_data_of(nd, index) ? index : log_next_payload(nd->log, index + 1);
}

bool data__lacks_owed_data(const struct node_data *nd)
{
    uint64_t applied = data__view(nd).applied;
    for (uint64_t index = log_next_payload(nd->log, 0), next; index <= applied; index = next) {
        next = skip_unneeded(nd, index);
        if (next == index) return true;
    }
    return false;
}

static void advance(struct node_data *nd, uint64_t applied)
{
    struct omitted *o = &nd->omitted;
    for (uint32_t i = 0; i < STEP_ENTRIES && o->first <= min_u64(o->last, applied); i++) {
        uint64_t next = min_u64(skip_unneeded(nd, o->first), applied + 1);
        if (next == o->first) return;
        o->first = next;
        o->changed_at = now(nd);
    }
}

static bool awaits_settling(const struct node_data *nd)
{
    return nd->cfg->witness && !nd->surplus.fenced && now(nd) < nd->omitted.changed_at + PATIENCE_NS;
}

static void step(struct timer *timer)
{
    struct node_data *nd = timer->arg;
    struct omitted *o = &nd->omitted;
    struct data_view view = data__view(nd);
    if (view.stopped) return;
    if (!view.receiving) advance(nd, view.applied);
    bool is_due = !view.receiving && o->first <= min_u64(o->last, view.applied) && !awaits_settling(nd);
    if (is_due && data__refill_resume(nd, o->first)) o->first = view.applied + 1;
    if (o->first <= o->last) {
        clock_arm(nd->clock, timer, now(nd) + POLL_NS);
        return;
    }
    nd->report->omitted_index = o->last = 0;
    nd->host.set_filled(nd->host.arg, nd->refill.filled);
}

void data_appended_thin(struct node_data *nd, uint64_t index)
{
    struct omitted *o = &nd->omitted;
    if (!o->last) {
        *o = (struct omitted){.timer = {.fire = step, .arg = nd}, .first = index};
        clock_arm(nd->clock, &o->timer, now(nd) + POLL_NS);
    }
    o->first = min_u64(o->first, index);
    nd->report->omitted_index = o->last = max_u64(o->last, index);
    o->changed_at = now(nd);
}

/* The refill covers the entries before the checkpoint, but a witness is to fetch as little as possible. */
void data__omitted_start(struct node_data *nd)
{
    uint64_t first = nd->cfg->witness ? log_first(nd->log) : data__view(nd).applied + 1;
    for (uint64_t index = first; index <= log_last(nd->log); index++)
        if (log_is_thin(nd->log, index)) data_appended_thin(nd, index);
}

void data__omitted_free(struct node_data *nd) { clock_disarm(nd->clock, &nd->omitted.timer); }
