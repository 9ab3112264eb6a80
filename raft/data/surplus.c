/* surplus.c - see surplus.h. */
#include "raft/log/drop.h"
#include "raft/data/data_priv.h"

#define STEP_ENTRIES 4096u
#define STEP_GAP_NS  (2 * NS_PER_MS)
#define POLL_NS      (100 * NS_PER_MS)
#define REVIEW_NS    (1 * NS_PER_S)
#define OFFER_BANDS  256u /* examined per second */
#define SPANS_MAX    4096u

static struct index_span *top(const struct surplus *s)
{
    return s->spans.n ? (struct index_span *)(s->spans.p + s->spans.n) - 1 : NULL;
}

static void step_in(struct node_data *nd, uint64_t ns)
{
    clock_arm(nd->clock, &nd->surplus.timer, clock_now(nd->clock) + ns);
}

/* A restart replays old rows, and a fenced node may have lost the newer ones. Either would delete a copy that it has
 * confirmed since. A fenced node knows all of them once it has the entry that the leader appended for it. */
bool data_may_drop(const struct node_data *nd, uint64_t as_of)
{
    if (nd->surplus.fenced) return raft_fence_goal(nd->core) && as_of >= raft_fence_goal(nd->core);
    return as_of >= min_u64(nd->surplus.floor, log_last(nd->log));
}

/* A holder that lacks data has retracted the bands concerned, but a node that is catching up has yet to see that. A
 * holder that has lost a disk is complete again once it has been released from those bands. */
static bool row_is_reliable(const struct node_data *nd, const struct node_report *holder, uint64_t as_of)
{
    if (holder->disowns || holder->retracts) return false;
    bool is_latest = data__view(nd).leader && as_of >= raft_known_commit(nd->core);
    return is_latest || (!holder->degraded && (holder->complete || !holder->missing_bytes));
}

static struct band_members counted_holders(const struct node_data *nd, const struct band *b, uint64_t as_of,
                                           bool short_of_space)
{
    struct band_members holders = {0};
    for (const uint64_t *id = b->confirmed.ids; id < b->confirmed.ids + b->confirmed.n; id++) {
        const struct node_report *report = nd->host.report(nd->host.arg, *id);
        if (!report || !data__peer(nd, *id).is_member) continue;
        if (short_of_space ? row_is_reliable(nd, report, as_of) : report->complete != 0) band_add(&holders, *id);
    }
    return holders;
}

bool data_can_spare(struct node_data *nd, const struct band *b, uint64_t as_of, bool short_of_space)
{
    uint32_t needed = short_of_space ? nd->surplus.min : nd->surplus.target;
    if (!needed || !band_surplus_on(b, nd->cfg->id)) return false;
    if (!short_of_space && b->first <= nd->surplus.keep_until && nd->surplus.keep_until) return false;
    uint32_t copies = counted_holders(nd, b, as_of, short_of_space).n;
    return copies >= needed && copies >= nd->surplus.later_min;
}

static void note_unread(struct node_data *nd)
{
    nd->reading->awaited_until = max_u64(nd->reading->awaited_until, clock_now(nd->clock) + 3 * REVIEW_NS);
}

/* A copy whose band is moving back here becomes surplus again if a drain ends that move. */
bool data_has_unread_surplus(const struct node_data *nd)
{
    for (struct band b = {0}; data__band_from(nd, b.last + 1, &b);) {
        bool moves_here = band_wanted_by(&b, nd->cfg->id) && !band_owed_by(&b, nd->cfg->id);
        if (!nd->surplus.current || (moves_here && log_stores_some(nd->log, b.first, b.last))) return true;
    }
    return clock_now(nd->clock) < nd->reading->awaited_until;
}

bool data_await_reading(struct node_data *nd, const struct band *b, uint64_t index, uint64_t as_of, bool short_of_space)
{
    if (index > nd->reading->old_until || !log_stores_some(nd->log, index, index)) return false;
    const struct band_members holders = counted_holders(nd, b, as_of, short_of_space);
    uint32_t min = short_of_space ? (uint32_t)max_u64(nd->surplus.min, nd->surplus.later_min) : 0;
    if (data__receipts_collect(nd, b, &holders, min)) return false;
    note_unread(nd);
    return true;
}

/* This becomes true before a refill stops for lack of space, and before writes have to wait. */
static bool is_short_of_space(const struct node_data *nd)
{
    return log_room(nd->log) < max_u64(2 * (uint64_t)nd->cfg->log.segment_bytes, nd->cfg->log.tight_bytes);
}

/* A node that has space drops nothing on obsolete rows, or that its last complete state needs. */
static bool is_at_ease(const struct node_data *nd)
{
    return nd->surplus.current && nd->fallback.state != FALLBACK_KEPT;
}

static void keep(struct node_data *nd, uint64_t first, uint64_t last)
{
    struct surplus *s = &nd->surplus;
    if (!s->current) note_unread(nd);
    if (!s->kept.last) s->kept_at = clock_now(nd->clock);
    s->kept = (struct index_span){s->kept.last ? min_u64(s->kept.first, first) : first, max_u64(s->kept.last, last)};
}

static void review_kept(struct node_data *nd)
{
    struct surplus *s = &nd->surplus;
    if (!s->kept.last || top(s) || (clock_now(nd->clock) < s->kept_at + REVIEW_NS && !is_short_of_space(nd))) return;
    data__surplus_review(nd, s->kept.first, s->kept.last);
    s->kept.last = 0;
}

/* Returns the index at which to continue. Entries without live data here need no reading. */
static uint64_t drop_if_read(struct node_data *nd, const struct band *b, uint64_t first, uint64_t last,
                             uint32_t *budget)
{
    uint64_t stored = log_skip_unstored(nd->log, first, last);
    if (stored > first) {
        last = stored - 1;
    } else if (data_await_reading(nd, b, first, data__view(nd).applied, is_short_of_space(nd))) {
        keep(nd, first, last);
        return last + 1;
    } else {
        fallback_note_drop(&nd->fallback, data__view(nd).applied);
    }
    if (nd->cfg->watch && nd->cfg->watch->dropping) nd->cfg->watch->dropping(nd->cfg->watch->arg, first, last);
    return log_drop(nd->log, first, last, budget);
}

/* Returns false if the node has to wait. */
static bool drop_some(struct node_data *nd, struct index_span *span, uint32_t *budget)
{
    struct band b;
    uint64_t last = min_u64(span->last, log_first(nd->log) - 1);
    bool is_short = is_short_of_space(nd);
    --*budget;
    if (span->first > last || !data__band_from(nd, span->first, &b) || b.first > last) {
        nd->surplus.spans.n -= sizeof *span;
    } else if (!band_surplus_on(&b, nd->cfg->id)) {
        span->first = b.last + 1;
    } else if (!data_can_spare(nd, &b, data__view(nd).applied, is_short) || !(is_at_ease(nd) || is_short)) {
        keep(nd, max_u64(span->first, b.first), min_u64(last, b.last));
        span->first = b.last + 1;
    } else if (data_may_drop(nd, data__view(nd).applied)) {
        span->first = drop_if_read(nd, &b, max_u64(span->first, b.first), min_u64(last, b.last), budget);
    } else {
        return false;
    }
    return true;
}

static void step(struct timer *t)
{
    struct node_data *nd = t->arg;
    bool waits = data__view(nd).receiving;
    if (data__view(nd).stopped) return;
    review_kept(nd);
    for (uint32_t budget = STEP_ENTRIES; budget && !waits && top(&nd->surplus);)
        waits = !drop_some(nd, top(&nd->surplus), &budget);
    if (top(&nd->surplus))
        step_in(nd, waits ? POLL_NS : STEP_GAP_NS);
    else if (nd->surplus.kept.last)
        step_in(nd, POLL_NS);
}

void data__surplus_review(struct node_data *nd, uint64_t first, uint64_t last)
{
    struct surplus *s = &nd->surplus;
    struct band b;
    if (!data__band_from(nd, first, &b) || b.first > last) return;
    struct index_span span = {first, last};
    if (!top(s)) step_in(nd, 0);
    if (s->spans.n == SPANS_MAX * sizeof span) {
        buf_clear(&s->spans);
        span = (struct index_span){0, UINT64_MAX};
    }
    buf_append(&s->spans, &span, sizeof span);
}

void data_log_trimmed(struct node_data *nd)
{
    data__surplus_review(nd, nd->surplus.trimmed, log_first(nd->log) - 1);
    nd->surplus.trimmed = log_first(nd->log);
}

void data_set_standing(struct node_data *nd, enum raft_standing standing)
{
    if (nd->surplus.fenced) nd->surplus.floor = log_last(nd->log);
    nd->surplus.fenced = standing != RAFT_VOTER;
}

static bool is_out_of_reach(const struct node_data *nd, const struct band *b)
{
    const struct band_members copies = band_copies(b);
    for (uint32_t i = 0; i < copies.n; i++)
        if (nd->host.report(nd->host.arg, copies.ids[i])) return false;
    return b->keepers.n && copies.n;
}

static void offer_copies(struct node_data *nd)
{
    struct surplus *s = &nd->surplus;
    struct buf offers = {0};
    struct band b;
    if (!s->current || data__view(nd).stopped || data__view(nd).receiving || log_level(nd->log) < LEVEL_0_5) return;
    if (!data__band_from(nd, s->offered + 1, &b)) s->offered = 0;
    for (uint32_t i = 0; i < OFFER_BANDS && data__band_from(nd, s->offered + 1, &b); i++) {
        s->offered = b.last;
        if (is_out_of_reach(nd, &b) && log_stores_some(nd->log, b.first, b.last))
            band_claim_encode(&(struct band_claim){.last = b.last}, &offers);
    }
    if (offers.n) data__send_claims(nd, buf_slice(&offers));
    buf_free(&offers);
}

/* The state machine calls this once a second. */
void data_set_copies(struct node_data *nd, uint32_t target, uint32_t min)
{
    struct surplus *s = &nd->surplus;
    s->target = target;
    s->min = min;
    if (data__view(nd).applied >= s->later_index) s->later_min = 0;
    s->current = data__view(nd).leader && s->horizon && data__view(nd).applied >= s->horizon;
    s->horizon = data__view(nd).leader ? raft_known_commit(nd->core) : 0;
    offer_copies(nd);
}

/* A draining node asks for no receipts, so what is unread at the start stays so. */
void data_keep_surplus(struct node_data *nd, uint64_t index)
{
    bool is_unread = data_has_unread_surplus(nd);
    nd->surplus.keep_until = index;
    nd->reading->awaited_until = index && is_unread ? UINT64_MAX : 0;
    if (is_unread) note_unread(nd);
}

void data_raise_min_copies(struct node_data *nd, uint32_t min, uint64_t index)
{
    nd->surplus.later_min = min;
    nd->surplus.later_index = index;
}

void data__surplus_init(struct node_data *nd)
{
    nd->surplus = (struct surplus){.timer = {.fire = step, .arg = nd}, .floor = log_last(nd->log)};
}

void data__surplus_free(struct node_data *nd)
{
    clock_disarm(nd->clock, &nd->surplus.timer);
    buf_free(&nd->surplus.spans);
}
