/* place_census.c - counts the copies of the data, for status and for the check before a member is removed. */
#include "kv/space/place_plan.h"

enum { CHECKSUMS_DIVISOR = 128 }; /* Checksums and rounding add less than this part to the columns of large ranges. */

/* Returns the members that keep the band or are to fetch it. Every member keeps an unproven band, but new data does not
 * count for one that is draining, or its drain would never end. */
static plan_set held_by(const struct plan *p, const struct plan_band *b)
{
    plan_set members = b->holders | b->keepers;
    if (b->proven || !p->budget.placing) return members;
    plan_for_each(m, p->budget.all)
    {
        const struct plan_member *member = &p->in->members[m];
        if (member->witness && plan_omits(member, b->first)) continue;
        if (member->draining ? !member->witness && b->first <= member->drain_index : member->reachable)
            members |= plan_one(m);
    }
    return members;
}

/* Any member may have an unproven band. A sole holder counts before it has the band, because the others then drop it.
 * If no copy is whole, the keepers still have the remaining parts, or a disk that may come back. */
static plan_set last_copies(const struct plan *p, const struct plan_band *b)
{
    plan_set trusted = plan_copies(p, b) & p->budget.complete;
    plan_set result = band_equivalent(b->k, plan_count(b->holders)) <= 1 ? b->holders : 0;
    plan_for_each(m, trusted) result |= plan_equivalent(b, trusted & ~plan_one(m)) ? 0 : plan_one(m);
    if (plan_equivalent(b, trusted)) return result;
    if (!b->proven) return p->budget.all;
    return result | b->copies | (plan_equivalent(b, b->copies) ? 0 : b->keepers);
}

/* A member's total stands in until it has reported on the band. */
static uint64_t lost_on(const struct plan *p, const struct plan_band *b, unsigned m)
{
    const uint64_t total = p->in->members[m].lost_bytes;
    return min_u64(b->lost[m] ? min_u64(b->lost[m], total) : b->excused & plan_one(m) ? total : 0, b->bytes);
}

/* A member that has just restarted reports nothing yet, and if no other does, everything counts. Copies complete each
 * other, but each column can lack other rows. A change of code voids the excuses, although the data stays lost. */
uint64_t plan_lost(const struct plan *p, const struct plan_band *b)
{
    const plan_set excused = b->excused & p->budget.reachable;
    uint64_t least = UINT64_MAX, most = 0;
    plan_for_each(m, plan_recodes(b) ? p->budget.reachable : excused)
    {
        const uint64_t bytes = lost_on(p, b, m);
        if (bytes) least = min_u64(least, bytes);
        most = max_u64(most, bytes);
    }
    if (!most) return excused ? b->bytes : 0;
    return b->k ? most : least;
}

/* Data that gets no holders is lost if a complete member reports it, because that one has asked all others. */
static uint64_t lost_everywhere(const struct plan *p)
{
    uint64_t bytes = 0;
    plan_for_each(m, p->budget.complete) bytes = max_u64(bytes, p->in->members[m].lost_bytes);
    return p->in->nbands && p->budget.k ? 0 : bytes;
}

/* While a column moves, two members have it. The census names the one that is more certain to serve it. */
static plan_set one_for_each_column(const struct plan *p, const struct plan_band *b, plan_set members)
{
    plan_set by_column[RAFT_PEERS_MAX] = {0}, result = 0;
    if (!b->kept_k) return members;
    plan_for_each(m, members)
    {
        if (b->columns[m] < RAFT_PEERS_MAX) by_column[b->columns[m]] |= plan_one(m);
    }
    for (unsigned column = 0; column < RAFT_PEERS_MAX; column++) {
        plan_set best = plan_prefer(plan_prefer(by_column[column], p->budget.reachable), p->budget.complete);
        if (best) result |= plan_one(plan_first(plan_prefer(best, b->holders)));
    }
    return result;
}

/* A band with a mixed code counts twice: its marked data as columns, and the rest as copies. */
struct parts {
    struct plan_band split, whole;
};

static struct parts parts_of(const struct plan_band *b)
{
    struct parts parts = {.split = *b};
    if (!b->mixed || (!b->k && !b->kept_k)) return parts;
    parts.split.coded_live = b->marked;
    parts.split.bytes = plan_share(b->marked, b->k);
    parts.whole = *b;
    parts.whole.k = parts.whole.kept_k = 0;
    parts.whole.marked = 0;
    parts.whole.bytes = plan_whole(b);
    return parts;
}

static void count_part(const struct plan *p, const struct plan_band *b, uint64_t lost, struct census *out)
{
    uint64_t *settled = census_sets(out, b->kept_k, b->mixed);
    plan_set members = plan_copies(p, b) & ~b->retracting & ~p->in->disowning;
    plan_set intact = b->proven ? b->copies & b->confirmed & ~b->excused : 0;
    (b->proven ? settled : out->fresh)[one_for_each_column(p, b, members)] += plan_live(b) - lost;
    settled[one_for_each_column(p, b, intact)] += lost;
}

/* Returns the part of a band of copies that has come back to some excused members, and that the others have yet to
 * fetch. It counts as if those had retracted it. */
static struct plan_band returned_part(const struct plan *p, const struct plan_band *b, uint64_t lost)
{
    struct plan_band part = *b;
    part.bytes = 0;
    plan_for_each(m, b->excused & p->budget.reachable)
    {
        if (lost_on(p, b, m) <= lost) continue;
        part.bytes = max_u64(part.bytes, lost_on(p, b, m) - lost);
        part.retracting |= plan_one(m);
    }
    return part;
}

/* The members do not say of which kind their lost bytes are. Columns are lost first, and have checksums. */
static void count_band(const struct plan *p, const struct plan_band *b, uint64_t unplaced_lost, struct census *out)
{
    struct parts parts = parts_of(b);
    const uint64_t lost = plan_lost(p, b), column = parts.split.bytes + parts.split.bytes / CHECKSUMS_DIVISOR;
    if (b->excused && !b->k && !b->kept_k) {
        const struct plan_band returned = returned_part(p, b, max_u64(lost, unplaced_lost));
        count_part(p, &returned, 0, out);
        parts.split.bytes -= returned.bytes;
    }
    count_part(p, &parts.split, max_u64(unplaced_lost, min_u64(lost * max_u64(b->k, 1), plan_live(&parts.split))), out);
    if (parts.whole.bytes) count_part(p, &parts.whole, min_u64(plan_minus(lost, column), parts.whole.bytes), out);
}

static struct plan_band open_range(const struct plan_input *in)
{
    return (struct plan_band){.first = in->open_first, .bytes = in->open_bytes};
}

void plan_census(const struct plan *p, struct census *out)
{
    const struct plan_input *in = p->in;
    const struct plan_band open = open_range(in);
    uint64_t unplaced_lost = lost_everywhere(p);
    *out = (struct census){.budget = p->budget};
    for (const struct plan_band *b = in->bands; b < in->bands + in->nbands; b++) {
        uint64_t part = b->proven ? 0 : min_u64(unplaced_lost, b->bytes);
        unplaced_lost -= part;
        count_band(p, b, part, out);
    }
    count_part(p, &open, min_u64(unplaced_lost, open.bytes), out);
}

/* The newest writes are certain to be only on a majority. */
static void describe_copies(const struct plan *p, struct kv_copies_status *out)
{
    struct census census;
    unsigned fewest = (unsigned)min_u64(budget_weakest(&p->budget), plan_count(p->budget.voters) / 2 + 1);
    plan_census(p, &census);
    census_count(&census, p->budget.reachable, out->bytes_by_copies);
    census_for_each(part, &census)
    {
        const unsigned copies = census_copies(&part, p->budget.reachable);
        if (copies < census_target(&census, &part, p->budget.k)) out->short_bytes += part.bytes;
        if (copies < fewest) fewest = copies;
    }
    out->survives = fewest ? fewest - 1 : 0;
}

static void describe_part(const struct plan *p, const struct plan_band *b, struct kv_copies_status *out)
{
    const uint64_t live = plan_live(b), kept = plan_share(live, b->kept_k);
    plan_for_each(m, held_by(p, b)) out->members[m].held_bytes += b->holders & plan_one(m) ? b->bytes : kept;
    plan_for_each(m, last_copies(p, b)) out->members[m].last_copy_bytes += live;
}

static void describe_band(const struct plan *p, const struct plan_band *b, struct kv_copies_status *out)
{
    const struct parts parts = parts_of(b);
    const uint64_t kept = plan_kept_bytes(b) * plan_count(b->keepers);
    describe_part(p, &parts.split, out);
    if (parts.whole.bytes) describe_part(p, &parts.whole, out);
    if (!b->kept_k) return;
    const uint64_t copies = b->mixed ? min_u64(p->budget.k, plan_count(b->keepers)) : plan_equivalent(b, b->keepers);
    out->parity.coded_bytes += plan_split(b);
    out->parity.saved_bytes += plan_minus(plan_live(b) * copies, kept);
}

static void describe_member(const struct plan *p, unsigned m, struct kv_member_copies *out)
{
    const struct plan_member *member = &p->in->members[m];
    out->id = member->id;
    out->witness = member->witness;
    out->reachable = member->reachable;
    out->stalled = member->stalled && p->fetching & ~budget_cramped(&p->budget) & plan_one(m);
    out->state = member->draining ? KV_MEMBER_DRAINING : p->budget.out & plan_one(m) ? KV_MEMBER_OUT : KV_MEMBER_IN;
    out->disk_bytes = member->reachable ? member->disk_bytes : 0;
    out->free_bytes = member->reachable ? member->free_bytes : 0;
    if (!p->budget.placing) out->held_bytes = member->draining ? out->last_copy_bytes : p->in->open_bytes;
    if (out->state != KV_MEMBER_IN && out->held_bytes && !(p->advancing & plan_one(m))) out->stuck = p->stuck[m];
    if (member->draining && !member->witness && plan_count(p->budget.eligible) < p->budget.min)
        out->stuck = KV_STUCK_MEMBERS;
}

/* Health names an absent member anyway, but nothing else would show that one which runs is too small. */
static enum kv_stuck obstacle_of(const struct plan *p)
{
    return p->obstacle == KV_STUCK_MEMBERS && p->lacks_room ? KV_STUCK_SPACE : p->obstacle;
}

void plan_describe(const struct plan *p, struct kv_copies_status *out)
{
    const struct plan_input *in = p->in;
    const struct plan_band open = open_range(in);
    *out = (struct kv_copies_status){.settings = in->settings,
                                     .placing = p->budget.placing,
                                     .effective = p->budget.k,
                                     .moving_bytes = p->waiting_bytes,
                                     .bands = in->nbands,
                                     .stuck = obstacle_of(p),
                                     .nmembers = in->nmembers};
    out->parity = (struct kv_parity_status){.columns = budget_columns(&p->budget),
                                            .pending_bytes = p->recoding_bytes,
                                            .marked_bytes = p->budget.marked_bytes,
                                            .stuck = p->recoding_stuck};
    describe_copies(p, out);
    for (size_t i = 0; i < in->nbands; i++) describe_band(p, &in->bands[i], out);
    describe_band(p, &open, out);
    plan_for_each(m, p->budget.reachable) out->moving_bytes += p->incoming[m];
    plan_for_each(m, p->budget.all) describe_member(p, m, &out->members[m]);
}
