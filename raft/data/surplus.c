/* surplus.c - see surplus.h. */
#include "raft/log/drop.h"
#include "raft/node/node_priv.h"

#define STEP_ENTRIES 4096u
#define STEP_GAP_NS  (2 * NS_PER_MS)
#define POLL_NS      (100 * NS_PER_MS)
#define REVIEW_NS    (1 * NS_PER_S)
#define SPANS_MAX    4096u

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

bool node__can_spare(struct node *n, const struct band *b, bool short_of_space)
{
    uint32_t needed = short_of_space ? n->surplus.min : n->surplus.target, copies = 0;
    if (!needed || !band_surplus_on(b, n->cfg.id)) return false;
    for (const uint64_t *id = b->confirmed.ids; id < b->confirmed.ids + b->confirmed.n; id++) {
        const struct node_report *report = node_member_report(n, *id);
        if (report && node__peer(n, *id)->is_member)
            copies += short_of_space ? !report->disowns : report->complete != 0;
    }
    return copies >= needed;
}

/* This becomes true before a refill stops for lack of space, and before writes have to wait. */
static bool is_short_of_space(const struct node *n)
{
    return log_room(n->log) < max_u64(2 * node_room_step(n), n->cfg.log.tight_bytes);
}

static void keep(struct node *n, uint64_t first, uint64_t last)
{
    struct surplus *s = &n->surplus;
    if (!s->kept.last) s->kept_at = clock_now(n->clock);
    s->kept = (struct index_span){s->kept.last ? min_u64(s->kept.first, first) : first, max_u64(s->kept.last, last)};
}

static void review_kept(struct node *n)
{
    struct surplus *s = &n->surplus;
    if (!s->kept.last || top(s) || (clock_now(n->clock) < s->kept_at + REVIEW_NS && !is_short_of_space(n))) return;
    node__surplus_review(n, s->kept.first, s->kept.last);
    s->kept.last = 0;
}

/* Returns false if the node has to wait. */
static bool drop_some(struct node *n, struct index_span *span, uint32_t *budget)
{
    struct band b;
    uint64_t last = min_u64(span->last, log_first(n->log) - 1);
    bool is_short = is_short_of_space(n);
    --*budget;
    if (span->first > last || !node__band_from(n, span->first, &b) || b.first > last) {
        n->surplus.spans.n -= sizeof *span;
    } else if (!band_surplus_on(&b, n->cfg.id)) {
        span->first = b.last + 1;
    } else if (!node__can_spare(n, &b, is_short) || !(n->surplus.current || is_short)) {
        keep(n, max_u64(span->first, b.first), min_u64(last, b.last));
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
    review_kept(n);
    for (uint32_t budget = STEP_ENTRIES; budget && !waits && top(&n->surplus);)
        waits = !drop_some(n, top(&n->surplus), &budget);
    if (top(&n->surplus))
        step_in(n, waits ? POLL_NS : STEP_GAP_NS);
    else if (n->surplus.kept.last)
        step_in(n, POLL_NS);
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

/* The state machine calls this once a second. */
void node_set_copies(struct node *n, uint32_t target, uint32_t min)
{
    struct surplus *s = &n->surplus;
    s->target = target;
    s->min = min;
    s->current = n->leader && s->horizon && n->applied >= s->horizon;
    s->horizon = n->leader ? raft_known_commit(n->core) : 0;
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
