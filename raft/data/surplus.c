/* surplus.c - see surplus.h. */
#include "raft/log/drop.h"
#include "raft/node/node_priv.h"

#define STEP_ENTRIES 4096u
#define STEP_GAP_NS  (2 * NS_PER_MS)
#define POLL_NS      (100 * NS_PER_MS)
#define SPANS_MAX    4096u

struct index_span {
    uint64_t first, last;
};

static struct index_span *top(const struct surplus *s)
{
    return s->spans.n ? (struct index_span *)(s->spans.p + s->spans.n) - 1 : NULL;
}

static void step_in(struct node *n, uint64_t ns) { clock_arm(n->clock, &n->surplus.timer, clock_now(n->clock) + ns); }

/* A restart replays old rows, and a fenced node may have lost the newer ones. Either would delete a copy that it has
 * confirmed since. A fenced node knows all of them once it has the entry that the leader appended for it. */
bool node__may_drop(const struct node *n, uint64_t as_of)
{
    if (n->surplus.fenced) return raft_fence_goal(n->core) && as_of >= raft_fence_goal(n->core);
    return as_of >= min_u64(n->surplus.floor, log_last(n->log));
}

/* Returns false if the node has to wait. */
static bool drop_some(struct node *n, struct index_span *span, uint32_t *budget)
{
    struct band b;
    uint64_t last = min_u64(span->last, log_first(n->log) - 1);
    --*budget;
    if (span->first > last || !node__band_from(n, span->first, &b) || b.first > last) {
        n->surplus.spans.n -= sizeof *span;
    } else if (!band_surplus_on(&b, n->cfg.id)) {
        span->first = b.last + 1;
    } else if (node__may_drop(n, n->applied)) {
        uint64_t first = max_u64(span->first, b.first);
        last = min_u64(last, b.last);
        if (n->cfg.watch && n->cfg.watch->dropping) n->cfg.watch->dropping(n->cfg.watch->arg, first, last);
        span->first = log_drop(n->log, first, last, budget);
    } else {
        return false;
    }
    return true;
}

static void step(struct timer *t)
{
    struct node *n = t->arg;
    bool waits = n->in.active;
    if (n->dead) return;
    for (uint32_t budget = STEP_ENTRIES; budget && !waits && top(&n->surplus);)
        waits = !drop_some(n, top(&n->surplus), &budget);
    if (top(&n->surplus)) step_in(n, waits ? POLL_NS : STEP_GAP_NS);
}

void node__surplus_review(struct node *n, uint64_t first, uint64_t last)
{
    struct surplus *s = &n->surplus;
    struct band b;
    if (!node__band_from(n, first, &b) || b.first > last) return;
    struct index_span span = {first, last};
    if (!top(s)) step_in(n, 0);
    if (s->spans.n == SPANS_MAX * sizeof span) {
        buf_clear(&s->spans);
        span = (struct index_span){0, UINT64_MAX};
    }
    buf_append(&s->spans, &span, sizeof span);
}

void node__surplus_trimmed(struct node *n)
{
    node__surplus_review(n, n->surplus.trimmed, log_first(n->log) - 1);
    n->surplus.trimmed = log_first(n->log);
}

void node__surplus_standing(struct node *n, enum raft_standing standing)
{
    if (n->surplus.fenced) n->surplus.floor = log_last(n->log);
    n->surplus.fenced = standing != RAFT_VOTER;
}

void node_set_copies(struct node *n, uint32_t target, uint32_t min)
{
    n->surplus.target = target;
    n->surplus.min = min;
}

void node__surplus_init(struct node *n)
{
    n->surplus = (struct surplus){.timer = {.fire = step, .arg = n}, .floor = log_last(n->log)};
}

void node__surplus_free(struct node *n)
{
    clock_disarm(n->clock, &n->surplus.timer);
    buf_free(&n->surplus.spans);
}
