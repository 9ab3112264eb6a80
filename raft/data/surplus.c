/* surplus.c - see surplus.h. */
#include "raft/log/space/drop.h"
#include "raft/data/data_priv.h"
#include "raft/data/vacancy.h"

#define STEP_ENTRIES 4096u
#define TRIM_COST    16u /* A search for the share of an entry counts as so many entries. */
#define STEP_GAP_NS  (2 * NS_PER_MS)
#define POLL_NS      (100 * NS_PER_MS)
#define REVIEW_NS    (1 * NS_PER_S)
#define OFFER_BANDS  256u /* examined per second */
#define OFFER_RANGES 4096u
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
bool data__knows_confirmations(const struct node_data *nd, uint64_t as_of)
{
    if (nd->surplus.fenced) return raft_fence_goal(nd->core) && as_of >= raft_fence_goal(nd->core);
    return as_of >= min_u64(nd->surplus.floor, log_last(nd->log));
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

/* Describes the entry of a band whose row is that of the entry `as_of`. */
static struct drop_case case_of(const struct node_data *nd, const struct band *b, uint64_t index, uint64_t as_of,
                                bool is_short)
{
    const struct surplus *s = &nd->surplus;
    const struct data_view view = data__view(nd);
    struct drop_case c = {.band = b,
                          .self = nd->cfg->id,
                          .now = clock_now(nd->clock),
                          .receipts = data__receipts_of(nd, b),
                          .target = s->copies.target,
                          .marked_target = s->copies.marked_target,
                          .min = s->copies.min,
                          .later_min = s->later_min,
                          .keep_until = s->keep_until,
                          .is_short = is_short && !log_on_faulty_store(nd->log, index),
                          .keeps_fallback = nd->fallback.state == FALLBACK_KEPT,
                          .row_is_recent = s->current,
                          .row_is_latest = view.leader && as_of >= raft_known_commit(nd->core),
                          .knows_confirmations = as_of >= view.applied && data__knows_confirmations(nd, as_of),
                          .is_old = index <= nd->reading->old_until,
                          .is_stored = log_stores_some(nd->log, index, index)};
    for (uint32_t i = 0; i < b->confirmed.n; i++) {
        const uint64_t id = b->confirmed.ids[i];
        const struct data_peer peer = data__peer(nd, id);
        c.reports[i] = peer.is_member || id == c.self ? nd->host.report(nd->host.arg, id) : NULL;
    }
    return c;
}

/* Applies the rule, and asks for the receipts that it misses. */
static enum drop_verdict decide(struct node_data *nd, const struct drop_case *c)
{
    const struct drop_decision decision = data__drop_decide(c);
    if (decision.unread.n) data__receipts_ask(nd, c->band, &decision.unread, c->is_short);
    if (decision.verdict == DROP_AWAITS_RECEIPTS) note_unread(nd);
    if (decision.verdict == DROP_ALLOWED && data__drop_needs_receipts(c)) data__receipts_stop_asking(nd, c->band);
    return decision.verdict;
}

/* Asserts that the rule allows the drop, and that the case covers all of these entries. It does not describe them
 * again, because a report or a receipt may have become too old since the decision. */
static void check_drop(const struct node_data *nd, const struct drop_case *c, uint64_t first, uint64_t last)
{
    check(data__drop_decide(c).verdict == DROP_ALLOWED);
    check(c->band->first <= first && first <= last && last <= c->band->last);
    check(!band_has(&c->band->holders, nd->cfg->id));
    check(data__drop_needs_receipts(c) || first > nd->reading->old_until || !log_stores_some(nd->log, first, last));
}

bool data_drops_for_checkpoint(struct node_data *nd, const struct band *b, uint64_t index, uint64_t checkpoint,
                               bool *awaits_receipts)
{
    if (!band_surplus_on(b, nd->cfg->id)) return false; /* This only saves time. */
    const struct drop_case c = case_of(nd, b, index, checkpoint, true);
    enum drop_verdict verdict = decide(nd, &c);
    *awaits_receipts |= verdict == DROP_AWAITS_RECEIPTS;
    if (verdict != DROP_ALLOWED) return false;
    check_drop(nd, &c, index, index);
    return true;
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
    if (!s->kept.last || top(s) || (clock_now(nd->clock) < s->kept_at + REVIEW_NS && !log_is_short(nd->log))) return;
    data__surplus_review(nd, s->kept.first, s->kept.last);
    s->kept.last = 0;
}

/* Returns the index at which to continue. A case without live data covers the entries up to the next that has some. */
static uint64_t drop(struct node_data *nd, const struct drop_case *c, uint64_t first, uint64_t last, uint32_t *budget)
{
    if (c->is_stored)
        fallback_note_drop(&nd->fallback, data__view(nd).applied);
    else
        last = log_skip_unstored(nd->log, first, last) - 1;
    check_drop(nd, c, first, last);
    if (nd->cfg->watch && nd->cfg->watch->dropping) nd->cfg->watch->dropping(nd->cfg->watch->arg, first, last);
    return log_drop(nd->log, first, last, budget);
}

/* Most entries have one range, and this spares a start the search for it. */
static bool has_size_of_share(const struct node_data *nd, const struct band *b, uint64_t index)
{
    uint64_t live, stored = log_stored_bytes(nd->log, index, &live);
    const struct stripe stripe = {{.n = (uint32_t)live}, b->kept_code.k};
    const int column = band_kept_column(b, nd->cfg->id);
    return !stored || (column >= 0 && stored == stripe_column(stripe, (unsigned)column).n);
}

/* Drops the columns of an entry's dead ranges, of which its live count says nothing, and if the rule allows it the
 * columns of other members. Returns false if the rule stands in the way. */
static bool trim_entry(struct node_data *nd, struct data_share *share, uint64_t index, bool is_short)
{
    const struct band *b = &share->band;
    const struct log_lister lister = {data__share, share};
    if (data__lingers(nd, index) || log_is_moving(nd->log, index)) {
        keep(nd, index, index);
        return true;
    }
    const struct log_excess excess = log_excess(nd->log, index, lister);
    if (excess.dead && (b->code.k || b->kept_code.k || b->former_k)) log_drop_dead(nd->log, index);
    if (!excess.live || !band_trims_on(b, nd->cfg->id)) return true;
    /* Its report shows a failed disk only a second later. */
    if (data__lacks_data_of(nd, index) || (is_short && log_on_faulty_store(nd->log, index))) {
        keep(nd, index, index);
        return true;
    }
    const struct drop_case c = case_of(nd, b, index, data__view(nd).applied, is_short);
    if (decide(nd, &c) != DROP_ALLOWED) return false;
    check(!band_recodes(b) && band_has(&b->keepers, nd->cfg->id) &&
          (!c.is_stored || band_has(&c.receipts.readers, c.self)));
    fallback_note_drop(&nd->fallback, data__view(nd).applied);
    log_drop_unlisted(nd->log, index, lister);
    if (nd->cfg->watch && nd->cfg->watch->trimmed) nd->cfg->watch->trimmed(nd->cfg->watch->arg, index);
    return true;
}

/* Returns the index at which to continue. */
static uint64_t trim(struct node_data *nd, const struct band *b, struct index_span span, uint32_t *budget)
{
    struct data_share share = {.data = nd, .band = *b};
    const bool is_short = log_is_short(nd->log);
    uint64_t index = span.first;
    for (; *budget && (index = log_next_payload(nd->log, index)) <= span.last; index++) {
        const bool is_trimmed = has_size_of_share(nd, b, index);
        *budget -= (uint32_t)min_u64(*budget, is_trimmed ? 1 : TRIM_COST);
        if (is_trimmed || trim_entry(nd, &share, index, is_short)) continue;
        keep(nd, index, span.last);
        return span.last + 1;
    }
    return min_u64(index, span.last + 1);
}

/* Returns false if the node has to wait. */
static bool drop_some(struct node_data *nd, struct index_span *span, uint32_t *budget)
{
    struct band b;
    uint64_t last = min_u64(span->last, log_first(nd->log) - 1);
    bool is_short = log_is_short(nd->log);
    --*budget;
    if (span->first > last || !data__band_from(nd, span->first, &b) || b.first > last) {
        nd->surplus.spans.n -= sizeof *span;
        return true;
    }
    if (!band_surplus_on(&b, nd->cfg->id)) {
        const struct index_span part = {max_u64(span->first, b.first), min_u64(last, b.last)};
        span->first = b.striped ? trim(nd, &b, part, budget) : b.last + 1;
        return true;
    }
    uint64_t first = max_u64(span->first, b.first);
    const struct drop_case c = case_of(nd, &b, first, data__view(nd).applied, is_short);
    enum drop_verdict verdict = decide(nd, &c);
    last = min_u64(last, b.last);
    if (is_short) last = log_last_alike(nd->log, first, last, budget);
    if (verdict == DROP_REFUSED && log_stores_some(nd->log, first, last)) log_leave_on_faulty_stores(nd->log);
    if (verdict == DROP_ALLOWED) {
        span->first = drop(nd, &c, first, last, budget);
    } else if (verdict != DROP_AWAITS_LOG) {
        keep(nd, first, last);
        span->first = last + 1;
    }
    return verdict != DROP_AWAITS_LOG;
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
    if (top(s) && top(s)->first == first && top(s)->last == last) return;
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

void data_died(struct node_data *nd, uint64_t index)
{
    struct band b;
    if (log_stores_some(nd->log, index, index) && data__band_at(nd, index, &b) && b.striped)
        data__surplus_review(nd, index, index);
}

void data_set_standing(struct node_data *nd, enum raft_standing standing)
{
    if (nd->surplus.fenced) nd->surplus.floor = log_last(nd->log);
    nd->surplus.fenced = standing != RAFT_VOTER;
}

static bool is_out_of_reach(const struct node_data *nd, const struct band *b)
{
    const struct band_members copies = band_copies(b);
    struct band_members heard = {0};
    for (uint32_t i = 0; i < copies.n; i++)
        if (nd->host.report(nd->host.arg, copies.ids[i])) band_add(&heard, copies.ids[i]);
    return b->keepers.n && copies.n && !band_has(&copies, nd->cfg->id) && !band_copies_among(b, &heard);
}

/* Advances the search through the band. */
static bool has_offer(struct node_data *nd, const struct band *b, uint32_t *budget)
{
    const struct band_members copies = band_copies(b);
    if (band_has(&b->keepers, nd->cfg->id) && band_has(&copies, nd->cfg->id) && data__is_stranded(nd, b))
        return data__finds_other_column(nd, b, &nd->surplus.offered, budget);
    nd->surplus.offered = b->last;
    return is_out_of_reach(nd, b) && log_stores_some(nd->log, b->first, b->last);
}

static void offer_copies(struct node_data *nd)
{
    struct surplus *s = &nd->surplus;
    struct buf offers = {0};
    struct band b;
    if (!s->current || data__view(nd).stopped || data__view(nd).receiving) return;
    if (!data__band_from(nd, s->offered + 1, &b)) s->offered = 0;
    for (uint32_t i = 0, budget = OFFER_RANGES; i < OFFER_BANDS && budget && data__band_from(nd, s->offered + 1, &b);
         i++)
        if (has_offer(nd, &b, &budget)) band_claim_encode(&(struct band_claim){.last = b.last}, &offers);
    if (offers.n) data__send_claims(nd, buf_slice(&offers));
    buf_free(&offers);
}

/* The state machine calls this once a second. */
void data_set_copies(struct node_data *nd, struct node_copies copies)
{
    struct surplus *s = &nd->surplus;
    s->copies = copies;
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
