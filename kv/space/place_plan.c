/* place_plan.c - see place_plan.h.
 *
 * New bands go to the disks that are least full in proportion. However, a member whose free space exceeds what the
 * others can match gets every band, so that no space is stranded. Always choosing the most free space would leave
 * small disks empty for long. Rebalancing runs while two members' fill differs by five points and no repair waits.
 *
 * A member keeps no space for data that is lost, or that it cannot fetch because no copy is reachable. Repairs and
 * writes may use that space. If the data returns and no longer fits, a rebuilding member gives other bands away.
 *
 * If the members are too small for a repair, it stops early enough to leave a sixteenth of their space for writes.
 * If a member fetches nothing for 20 seconds, its share goes to other members. */
#include "kv/space/place_plan.h"

#include "kv/space/place_recode.h"

enum {
    CUTS_MAX = 16, /* in one round; each walks the live ranges of a band */
    /* A member is sent this many bands or segments at a time, whichever is more. A rebalance uses half. */
    WINDOW_BANDS = 4,
    WINDOW_SEGMENTS = 32,
    FILL_SCALE = 1000000,
    FILL_GAP = FILL_SCALE / 20, /* Members that differ by less are balanced. */
    SMALL_DIVISOR = 4,          /* Bands below this part of the full size are merged. */
    CHECKSUM_DIVISOR = 256,     /* The checksums add this part to a parity column. */
    MERGE_RATIO = 8,            /* Holders verify a merged band again, so a large one does not take tiny ones. */
};

/* Returns whether the counted copies or columns on these members give the whole band. */
static bool is_served_by(const struct plan_band *b, plan_set members)
{
    return b->kept_k ? plan_equivalent(b, b->copies & members) > 0 : (b->copies & members) != 0;
}

/* Returns whether a mixed band has whole data that can be fetched, even if its columns cannot. */
static bool has_whole_source(const struct plan *p, const struct plan_band *b)
{
    return b->kept_k && plan_whole(b) && b->copies & p->budget.reachable;
}

/* Returns the members that have what the band's present code asks of them. */
static plan_set supplied(const struct plan *p, const struct plan_band *b)
{
    return plan_recodes(b) ? b->confirmed : plan_copies(p, b);
}

/* Returns the members that can fetch a band whose copies are all cut off from the leader. A member that has only just
 * fallen silent may be dead, although the others still report a link to it. */
static plan_set go_betweens(const struct plan *p, const struct plan_band *b)
{
    plan_set members = 0;
    if (!b->proven || b->offered & p->budget.reachable || is_served_by(b, p->budget.reachable)) return 0;
    plan_for_each(m, p->budget.reachable)
    {
        plan_set heard = 0;
        for (unsigned source = 0; source < p->in->nmembers; source++)
            if (p->in->heard_by[source] & plan_one(m)) heard |= plan_one(source);
        if (is_served_by(b, p->budget.reachable | (heard & ~p->budget.present))) members |= plan_one(m);
    }
    return members;
}

static plan_set cut_off(const struct plan *p, const struct plan_band *b)
{
    return plan_cut_off(p, b) & ~supplied(p, b);
}

/* Returns the holders whose space the band takes. Neither a rebuild nor a move keeps space for data that it cannot
 * fetch, because that data may never return. */
static plan_set charged_holders(const struct plan *p, const struct plan_band *b)
{
    if (!b->proven || is_served_by(b, p->budget.present) || go_betweens(p, b)) return b->holders;
    plan_set waiting = p->budget.reachable & ~b->offered & ~b->copies;
    return b->holders & (plan_set) ~(is_served_by(b, p->budget.all) ? waiting : waiting & ~p->budget.complete);
}

/* A change of code may be taken back, so the space that it frees is not offered before it has settled. While data of
 * the band is lost, the old columns stay even then. */
static void charge(const struct plan *p, const struct plan_band *b, uint64_t assigned[RAFT_PEERS_MAX])
{
    const plan_set holders = charged_holders(p, b);
    plan_for_each(m, holders) assigned[m] += b->bytes;
    if (has_whole_source(p, b)) plan_for_each(m, b->holders & ~holders) assigned[m] += plan_whole(b);
    if (b->excused && b->former_k && b->kept_k)
        plan_for_each(m, b->keepers) assigned[m] += plan_share(plan_split(b), b->former_k);
    if (!plan_recodes(b)) return;
    plan_for_each(m, b->keepers) assigned[m] += plan_minus(plan_kept_bytes(b), holders & plan_one(m) ? b->bytes : 0);
}

static void count_columns(struct plan *p, const struct plan_band *b)
{
    p->budget.coded_bytes += plan_split(b);
    plan_for_each(m, b->keepers) p->budget.coded[m] += plan_share(plan_split(b), b->kept_k);
}

/* Lost data takes no space either, although its bands count it until its files are deleted. */
static void discount_lost_data(struct plan *p)
{
    uint64_t excused[RAFT_PEERS_MAX] = {0};
    for (const struct plan_band *b = p->in->bands; b < p->in->bands + p->in->nbands; b++)
        if (b->excused) plan_for_each(m, b->excused & charged_holders(p, b)) excused[m] += b->bytes;
    plan_for_each(m, p->budget.all) p->budget.assigned[m] -= min_u64(excused[m], p->in->members[m].lost_bytes);
}

void plan_survey(struct plan *p, const struct plan_input *in)
{
    *p = (struct plan){.in = in,
                       .budget = {.settings = in->settings,
                                  .nmembers = in->nmembers,
                                  .open_bytes = in->open_bytes,
                                  .marked_bytes = in->open_marked,
                                  .segment_bytes = in->segment_bytes,
                                  .band_bytes_max = in->band_bytes_max,
                                  .has_bands = in->nbands > 0,
                                  .has_parity_volume = in->has_parity_volume,
                                  .may_reserve = in->may_reserve}};
    for (size_t i = 0; i < in->nbands; i++) p->budget.marked_bytes += in->bands[i].marked;
    memcpy(p->budget.members, in->members, sizeof in->members);
    budget_derive(&p->budget);
    for (const struct plan_band *b = in->bands; b < in->bands + in->nbands; b++) {
        charge(p, b, p->budget.assigned);
        if (b->kept_k) count_columns(p, b);
        p->band_total += plan_live(b);
        p->band_weight += b->k ? b->bytes * plan_width(p, b, b->k) / max_u64(p->budget.k, 1) : b->bytes;
        plan_set lacking = b->holders & ~supplied(p, b);
        bool has_source = is_served_by(b, p->budget.reachable);
        if (b->proven) {
            plan_set linked = has_source ? p->budget.all : go_betweens(p, b);
            if (b->bytes) p->fetching |= lacking & linked;
            plan_for_each(m, lacking & ~linked) p->stranded[m] += b->bytes;
            plan_for_each(m, lacking) p->incoming[m] += b->bytes;
        } else {
            if (b->bytes && has_source) p->fetching |= lacking & p->budget.degraded;
            plan_for_each(m, p->budget.all & ~b->holders) p->budget.transit[m] += b->bytes;
        }
    }
    discount_lost_data(p);
    plan_for_each(m, p->budget.all) p->budget.assigned[m] += p->budget.coded[m] / CHECKSUM_DIVISOR;
}

void plan_ignore_recoding(const struct plan *p, struct budget *budget)
{
    for (const struct plan_band *b = p->in->bands; b < p->in->bands + p->in->nbands; b++) {
        if (!plan_recodes(b)) continue;
        uint64_t both[RAFT_PEERS_MAX] = {0};
        charge(p, b, both);
        const bool shrinks = b->k > b->kept_k;
        plan_for_each(m, shrinks ? b->keepers : charged_holders(p, b))
        {
            both[m] -= shrinks ? plan_kept_bytes(b) : b->bytes;
        }
        plan_for_each(m, budget->all) budget->assigned[m] = plan_minus(budget->assigned[m], both[m]);
    }
}

bool plan_frees_space(const struct plan *p)
{
    struct recoding r;
    if (!p->in->settings.parity.on) return false;
    recode_survey(&r, p);
    return recode_frees_space(&r);
}

static bool can_act(const struct plan *p) { return p->nactions < PLAN_ACTIONS_MAX; }

/* Two actions of a round never concern the same band, because the second would have no effect. */
static bool is_taken(const struct plan *p, const struct plan_band *b)
{
    for (uint32_t i = 0; i < p->nactions; i++)
        if (p->actions[i].first <= b->last && b->first <= p->actions[i].last) return true;
    return false;
}

static void act(struct plan *p, uint64_t first, uint64_t last, plan_set holders)
{
    check(can_act(p) && first <= last && !(holders & ~p->budget.all));
    p->actions[p->nactions++] = (struct plan_action){.first = first, .last = last, .holders = holders};
}

/* Gives a band, which may first be extended up to `last`, these holders with this K. */
static void act_on(struct plan *p, const struct plan_band *b, uint64_t last, plan_set holders, uint8_t k)
{
    act(p, b->first, last, holders);
    check(plan_count(holders) >= k);
    p->actions[p->nactions - 1].k = k;
    p->actions[p->nactions - 1].mixed = k && b->mixed;
}

static void reassign(struct plan *p, const struct plan_band *b, plan_set holders)
{
    check(holders && !plan_recodes(b));
    act_on(p, b, b->last, holders, b->k);
    plan_for_each(m, holders & ~b->holders)
    {
        p->budget.assigned[m] += b->bytes;
        if (b->proven && !(b->copies & plan_one(m))) p->incoming[m] += b->bytes;
    }
    plan_for_each(m, charged_holders(p, b) & ~holders) p->budget.assigned[m] -=
        min_u64(p->budget.assigned[m], b->bytes);
}

/* ---- choosing members ---- */

static uint64_t usable(const struct plan *p, unsigned member) { return max_u64(budget_usable(&p->budget, member), 1); }

static uint64_t fill_with(const struct plan *p, unsigned member, uint64_t bytes)
{
    double fill = (double)bytes / (double)usable(p, member);
    return (uint64_t)((fill < FILL_SCALE ? fill : FILL_SCALE) * FILL_SCALE);
}

static uint64_t fill_of(const struct plan *p, unsigned member)
{
    return fill_with(p, member, p->budget.assigned[member]);
}

static plan_set with_room(const struct plan *p, plan_set members, uint64_t bytes)
{
    plan_set result = 0;
    plan_for_each(m, members) result |= budget_room(&p->budget, m) >= bytes ? plan_one(m) : 0;
    return result;
}

/* A repair that cannot finish anyway leaves some of each member's space for new writes. */
static plan_set with_room_for_repair(const struct plan *p, plan_set members, uint64_t bytes)
{
    const struct budget *b = &p->budget;
    plan_set result = 0;
    if (p->band_weight <= budget_holds(b, b->eligible & b->reachable)) return with_room(p, members, bytes);
    plan_for_each(m, members) result |= with_room(p, plan_one(m), bytes + budget_spared(b, m));
    return result;
}

/* Returns the members that have so much more room than the others that they need a copy of all further data. Leaving
 * them out of a band of this size would waste space. */
static plan_set indispensable(const struct plan *p, uint64_t bytes, unsigned width)
{
    uint64_t room[RAFT_PEERS_MAX] = {0};
    plan_set takers = p->budget.eligible & p->budget.reachable;
    plan_for_each(m, takers) room[m] = budget_room(&p->budget, m);
    uint64_t bound = budget_bound(room, takers, width);
    return bound > bytes ? with_room(p, takers, bound - bytes + 1) : 0;
}

static plan_set emptiest(const struct plan *p, plan_set members, uint64_t bytes)
{
    unsigned best = plan_first(members);
    plan_for_each(m, members)
    {
        if (fill_with(p, m, p->budget.assigned[m] + bytes) < fill_with(p, best, p->budget.assigned[best] + bytes))
            best = m;
    }
    return plan_one(best);
}

static plan_set best_taker(const struct plan *p, plan_set members, uint64_t bytes, unsigned width)
{
    return emptiest(p, plan_prefer(members, indispensable(p, bytes, width)), bytes);
}

/* Returns the members that may be sent another band. One that may never arrive does not delay the others. */
static plan_set with_window(const struct plan *p, plan_set members, unsigned divisor)
{
    uint64_t window = max_u64(WINDOW_BANDS * p->budget.band_bytes, WINDOW_SEGMENTS * p->in->segment_bytes) / divisor;
    plan_set result = 0;
    plan_for_each(m, members & ~p->budget.stalled) result |= p->incoming[m] - p->stranded[m] < window ? plan_one(m) : 0;
    return result;
}

/* ---- cutting ---- */

/* A member that has lost a disk acts as a witness for the data that it has no room for, if the minimum allows that. A
 * learner that does not report may be a witness. */
static plan_set possible_holders(const struct plan *p, uint64_t bytes)
{
    const struct budget *b = &p->budget;
    plan_set storage = plan_prefer(b->all & ~b->witnesses, b->voters | b->reachable);
    plan_set exhausted = b->degraded & ~with_room(p, b->degraded, bytes);
    return plan_count(b->eligible & b->reachable & ~exhausted) >= b->min ? storage & ~exhausted : storage;
}

/* The data exists already, so it gets holders even if they are full or absent. An absent holder keeps the band from
 * settling, and the other members then keep their copies in its place. */
static plan_set first_holders(const struct plan *p, uint64_t bytes)
{
    plan_set holders = 0, possible = possible_holders(p, bytes);
    while (plan_count(holders) < p->budget.k && holders != possible) {
        plan_set members = plan_prefer(possible & ~holders, p->budget.eligible);
        members = plan_prefer(plan_prefer(members, ~p->budget.out), p->budget.reachable);
        members = plan_prefer(plan_prefer(members, with_room(p, members, 1)), p->budget.complete);
        holders |= best_taker(p, members, bytes, p->budget.k);
    }
    return holders;
}

/* A member that has lost a disk is released from data that it has no space for only once that data is in a band. */
static bool degraded_member_waits(const struct plan *p, uint64_t first)
{
    if (plan_count(p->budget.eligible & p->budget.complete) < p->budget.min) return false;
    plan_for_each(m, p->budget.degraded & ~p->budget.complete)
    {
        if (p->in->open_idle || first <= p->in->members[m].loss_index) return true;
    }
    return false;
}

static bool is_cut_due(const struct plan *p, uint64_t first)
{
    const struct plan_input *in = p->in;
    if (p->budget.open_bytes == 0) return false;
    if (p->budget.open_bytes >= p->budget.cut_bytes || in->pressed || degraded_member_waits(p, first)) return true;
    plan_for_each(m, p->budget.all & ~p->budget.eligible & ~p->budget.witnesses)
    {
        if (first <= in->members[m].drain_index) return true;
    }
    bool can_settle = plan_count(p->budget.eligible & p->budget.complete) >= p->budget.k;
    bool frees_space = p->budget.witnesses || in->nbands == 0 || p->budget.open_bytes >= in->segment_bytes;
    return can_settle && ((in->open_idle && frees_space) || recode_wants_cut(p));
}

static void cut(struct plan *p)
{
    const struct plan_input *in = p->in;
    for (uint64_t first = in->open_first; in->cut && p->nactions < CUTS_MAX && is_cut_due(p, first);) {
        uint64_t bytes, last = in->cut(in->arg, first, p->budget.cut_bytes, &bytes);
        check(bytes > 0 && bytes <= p->budget.open_bytes);
        plan_set holders = first_holders(p, bytes);
        act(p, first, last, holders);
        plan_for_each(m, holders) p->budget.assigned[m] += bytes;
        plan_for_each(m, p->budget.all & ~holders) p->budget.transit[m] += bytes;
        p->budget.open_bytes -= bytes;
        first = last + 1;
    }
}

/* ---- shedding ---- */

static plan_set ready_holders(const struct plan *p, const struct plan_band *b)
{
    return b->holders & p->budget.reachable & plan_copies(p, b);
}

static bool is_stalled(const struct plan *p, const struct plan_band *b)
{
    return !b->proven && b->holders & ~b->confirmed & ~p->budget.complete;
}

/* Bands that are about to settle do not count, so the same shortage is not answered twice. If writes wait although the
 * figures show space, one band goes at a time. */
static void shed(struct plan *p)
{
    const struct plan_input *in = p->in;
    const struct plan_band *end = in->bands + in->nbands;
    uint64_t stalled[RAFT_PEERS_MAX] = {0};
    bool insists = in->pressed;
    for (const struct plan_band *b = in->bands; b < end; b++) {
        if (is_stalled(p, b))
            plan_for_each(m, p->budget.reachable & ~b->holders) stalled[m] += b->bytes;
        else if (!b->proven && b->bytes)
            insists = false;
    }
    for (const struct plan_band *b = in->bands; b < end && can_act(p); b++) {
        if (!is_stalled(p, b) || !b->bytes || plan_count(ready_holders(p, b)) < p->budget.min) continue;
        plan_set keeping = p->budget.reachable & ~b->holders;
        bool is_short = insists && keeping;
        plan_for_each(m, keeping) is_short |= stalled[m] > budget_room(&p->budget, m);
        if (!is_short) continue;
        plan_for_each(m, keeping) stalled[m] -= b->bytes;
        reassign(p, b, ready_holders(p, b));
        insists = false;
    }
}

/* ---- mending ---- */

/* Returns the holders that lack the band and have no space for it. One that has lost a disk needs its reserve. */
static plan_set overfull_holders(const struct plan *p, const struct plan_band *b)
{
    plan_set result = 0;
    plan_for_each(m, b->holders & p->budget.reachable & ~supplied(p, b))
    {
        const struct plan_member *member = &p->in->members[m];
        uint64_t limit = member->degraded ? budget_usable(&p->budget, m) : member->capacity;
        if (p->budget.assigned[m] > limit) result |= plan_one(m);
    }
    return result;
}

static plan_set stalled_holders(const struct plan *p, const struct plan_band *b)
{
    return b->holders & p->budget.stalled & ~supplied(p, b);
}

/* Returns the holders that should stay. One that lacks the band is not worth waiting for if it cannot fetch it. */
static plan_set sound_holders(const struct plan *p, const struct plan_band *b)
{
    plan_set sound = b->holders & p->budget.eligible & ~p->budget.out & (plan_copies(p, b) | p->budget.present);
    plan_set draining = p->budget.reachable & ~p->budget.eligible & ~p->budget.witnesses;
    /* A band leaves a draining member only when all of its holders have confirmed it. */
    if ((b->holders | b->keepers) & draining) sound &= p->budget.present;
    /* A move to members that are all absent is taken back, or they would count as its only holders. */
    bool is_absent = !band_equivalent(b->k, plan_count(b->holders & p->budget.present));
    if (!b->settled && is_absent && is_served_by(b, p->budget.reachable)) sound &= p->budget.present;
    /* A copy that is not counted takes the place of absent ones at once, because reads wait for them. */
    if (b->offered & p->budget.reachable && !is_served_by(b, p->budget.present)) sound &= p->budget.present;
    plan_set linked = go_betweens(p, b);
    if (linked && !(linked & sound)) sound &= b->copies;
    return sound & ~cut_off(p, b) & ~overfull_holders(p, b) & ~stalled_holders(p, b);
}

static bool is_sound(const struct plan *p, const struct plan_band *b)
{
    return !b->departed && sound_holders(p, b) == b->holders && plan_count(b->holders) == plan_width(p, b, b->k);
}

static plan_set with_lowest_column(const struct plan_band *b, plan_set members)
{
    unsigned best = plan_first(members);
    plan_for_each(m, members) best = b->columns[m] < b->columns[best] ? m : best;
    return plan_one(best);
}

/* Adds the best of `members` to `holders`, until they are enough. Data columns stay, because reads need them. */
static plan_set retain(const struct plan *p, const struct plan_band *b, plan_set holders, plan_set members)
{
    if (plan_count(holders | members) <= plan_width(p, b, b->k)) return holders | members;
    while (plan_count(holders) < plan_width(p, b, b->k)) {
        plan_set best = plan_prefer(plan_prefer(members & ~holders, p->budget.reachable), plan_copies(p, b));
        holders |= b->k ? with_lowest_column(b, best) : best_taker(p, best, 0, p->budget.k);
    }
    return holders;
}

/* The members that are present keep an unproven band anyway, so it does not have to leave one that is merely out. */
static void note_stuck(struct plan *p, const struct plan_band *b, plan_set members, enum kv_stuck why)
{
    if (!b->proven && plan_copies(p, b) & p->budget.reachable)
        members &= (plan_set) ~(p->budget.out & p->budget.eligible);
    plan_for_each(m, members) p->stuck[m] = why > p->stuck[m] ? why : p->stuck[m];
    if (why > p->obstacle) p->obstacle = why;
    p->lacks_room |= why == KV_STUCK_SPACE;
}

/* Returns why `candidates` do not yield the `needed` further holders. A member that is full cannot fetch anything. */
static enum kv_stuck lack_of_holders(const struct plan *p, const struct plan_band *b, plan_set candidates,
                                     unsigned needed)
{
    plan_set stalled = stalled_holders(p, b) | (candidates & p->budget.stalled);
    if (overfull_holders(p, b) || stalled & budget_cramped(&p->budget)) return KV_STUCK_SPACE;
    if (stalled) return KV_STUCK_STALLED;
    return plan_count(candidates) < needed ? KV_STUCK_MEMBERS : KV_STUCK_SPACE;
}

/* Adds new holders as far as the windows allow. An unproven band gets only members that have it, so that it settles. */
static plan_set recruit(struct plan *p, const struct plan_band *b, plan_set holders)
{
    plan_set copies = plan_copies(p, b), leaving = b->holders & ~holders;
    plan_set members = p->budget.eligible & (b->proven ? p->budget.reachable : p->budget.complete) & ~b->holders;
    members &= (plan_set)~cut_off(p, b);
    plan_set roomy = with_room(p, members & copies, b->bytes);
    roomy |= with_room_for_repair(p, members & ~p->budget.stalled, b->bytes);
    /* The last copy of a member that leaves matters more than space for writes. */
    if (!plan_equivalent(b, copies & p->budget.eligible)) roomy |= with_room(p, members & ~p->budget.stalled, b->bytes);
    if (plan_count(holders) >= plan_width(p, b, b->k)) return holders;
    const bool exists = plan_equivalent(b, copies) > 0;
    if (!plan_equivalent(b, copies & p->budget.reachable) && (exists || !b->proven)) {
        note_stuck(p, b, leaving, KV_STUCK_SOURCE);
        if (!(b->offered & p->budget.reachable) && !has_whole_source(p, b)) roomy &= go_betweens(p, b);
        if (!roomy) return holders;
    }
    unsigned needed = plan_width(p, b, b->k) - plan_count(holders);
    unsigned possible = (unsigned)min_u64(needed, plan_count(roomy));
    if (possible && exists) p->advancing |= leaving;
    if (possible < needed) note_stuck(p, b, leaving, lack_of_holders(p, b, members, needed));
    p->lacks_room |= possible < needed && members & ~roomy & ~p->budget.stalled;
    plan_set open = can_act(p) ? (roomy & copies) | with_window(p, roomy, 1) : 0;
    for (; possible && open & ~holders; possible--)
        holders |= best_taker(p, plan_prefer(open & ~holders, copies | b->offered), b->bytes, plan_width(p, b, b->k));
    p->waiting_bytes += possible * b->bytes;
    return holders;
}

/* Returns the holders that have lost the band with a disk and cannot take it again, if others have all of it. An
 * unproven band is left to shed() if a further member keeps it, because settling would end that copy. */
static plan_set released_holders(const struct plan *p, const struct plan_band *b)
{
    if (!b->proven && b->holders != p->budget.all) return 0;
    const plan_set whole = ready_holders(p, b) & ~b->excused & ~p->budget.degraded;
    const uint64_t of_columns = min_u64(p->budget.min, budget_target(&p->budget, b->mixed));
    bool is_safe = plan_count(whole) >= p->budget.min && plan_equivalent(b, whole) >= of_columns;
    return is_safe ? (overfull_holders(p, b) | stalled_holders(p, b)) & p->budget.degraded : 0;
}

/* Any other holder that should leave stays until it has a successor. */
static void mend(struct plan *p, const struct plan_band *b)
{
    plan_set holders = recruit(p, b, retain(p, b, 0, sound_holders(p, b)));
    holders = retain(p, b, holders, b->holders & ~holders & ~released_holders(p, b));
    if (!holders && !b->k) holders = first_holders(p, b->bytes);
    if (plan_count(holders) < b->k) holders = retain(p, b, holders, b->keepers & ~holders);
    if (plan_count(holders) < b->k || (holders == b->holders && !b->departed)) return;
    p->advancing |= b->holders & ~holders;
    if (can_act(p) && !is_taken(p, b)) reassign(p, b, holders);
}

/* Returns whether no copy is whole, and no absent member or disk could change that. The holders then fetch what is
 * left, and the band settles without the rest. If nothing is absent, an incomplete keeper is merely still searching. */
static bool is_partly_lost(const struct plan *p, const struct plan_band *b)
{
    bool none_absent = p->budget.reachable == p->budget.all && !p->budget.degraded;
    return !is_served_by(b, p->budget.all) && b->keepers &&
           (none_absent || !(b->keepers & (~p->budget.complete | p->budget.degraded)));
}

/* Members that were replaced as holders wait for the band to settle. */
static void note_unsettled(struct plan *p, const struct plan_band *b)
{
    plan_set leaving = (b->proven ? b->keepers : p->budget.all) & ~b->holders;
    if (b->proven && !is_served_by(b, p->budget.reachable) && !is_partly_lost(p, b))
        note_stuck(p, b, leaving, KV_STUCK_SOURCE);
    else if (b->holders & ~b->confirmed & ~p->budget.reachable)
        note_stuck(p, b, leaving, KV_STUCK_MEMBERS);
    else if (b->proven && (overfull_holders(p, b) || stalled_holders(p, b)))
        note_stuck(p, b, leaving, lack_of_holders(p, b, 0, 0));
    else if (b->proven)
        p->advancing |= leaving;
}

static unsigned urgency_of(const struct plan *p, const struct plan_band *b)
{
    return plan_equivalent(b, plan_copies(p, b) & p->budget.reachable);
}

/* ---- changing the code ---- */

/* A keeper has a part of what it needs already. */
static plan_set holders_for(const struct plan *p, const struct plan_band *b, unsigned k, struct recode_options options)
{
    const uint64_t share = plan_band_share(b, k);
    const plan_set needed = indispensable(p, share, plan_width(p, b, k));
    plan_set holders = 0;
    while (plan_count(holders) < options.width)
        holders |= emptiest(p, plan_prefer(plan_prefer(options.takers & ~holders, needed), b->keepers), share);
    return holders;
}

/* Returns false if it has to wait for other changes. */
static bool begin_recoding(struct plan *p, struct recoding *r, const struct plan_band *b, unsigned k,
                           struct recode_options options)
{
    if (!can_act(p) || plan_count(options.open) < options.width) return false;
    uint64_t before[RAFT_PEERS_MAX] = {0};
    struct plan_band next = *b;
    next.holders = holders_for(p, b, k, options);
    if (next.holders & ~with_window(p, options.open, 2)) return false;
    next.k = (uint8_t)k;
    next.coded_live = plan_live(b);
    next.bytes = plan_band_share(b, k);
    act_on(p, b, b->last, next.holders, next.k);
    charge(p, b, before);
    charge(p, &next, p->budget.assigned);
    plan_for_each(m, p->budget.all) p->budget.assigned[m] = plan_minus(p->budget.assigned[m], before[m]);
    plan_for_each(m, next.holders) p->incoming[m] += next.bytes;
    recode_note_running(r, &next);
    return true;
}

/* Takes a change back if it has lost a holder, even one that has confirmed, because it would settle with less
 * redundancy than the keepers have. If only the new code can still be read, the change goes on without that holder.
 * If the members are too few for either code, the band gets copies. */
static void watch_recoding(struct plan *p, const struct plan_band *b)
{
    const plan_set objecting = recode_is_repair(p, b, b->k) ? 0 : b->excused;
    const plan_set sound = sound_holders(p, b) & p->budget.present & ~objecting, done = b->confirmed & sound;
    if (!can_act(p) || (sound == b->holders && !b->departed)) return;
    if (!is_served_by(b, p->budget.present) && band_equivalent(b->k, plan_count(done))) {
        act_on(p, b, b->last, done, b->k);
        return;
    }
    plan_set holders = b->keepers;
    plan_for_each(m, p->budget.eligible) holders |= band_equivalent(b->kept_k, plan_count(holders)) ? 0 : plan_one(m);
    if (band_equivalent(b->kept_k, plan_count(holders)))
        act_on(p, b, b->last, holders, b->kept_k);
    else if (b->departed && b->holders && plan_count(b->holders) >= b->k)
        act_on(p, b, b->last, b->holders, b->k);
    else if (b->departed && p->budget.eligible)
        act_on(p, b, b->last, first_holders(p, plan_live(b)), 0);
}

/* A band that is due for fewer columns is mended by that change. Returns false if it has to be mended as it is. */
static bool narrow(struct plan *p, struct recoding *r, const struct plan_band *b)
{
    const unsigned k = recode_wanted(r, b);
    if (k >= b->k) return false;
    const struct recode_options options = recode_options(r, b, k);
    const plan_set sound = sound_holders(p, b), leaving = (b->holders | b->keepers) & ~sound;
    if (options.stuck) {
        if (!plan_is_too_wide(p, b) || p->budget.eligible & ~b->holders) return false;
        /* No wait brings lost data back, so it is an obstacle only to the members that hold the rest of its band. */
        const bool is_lost = options.stuck == KV_STUCK_SOURCE && (b->excused || is_partly_lost(p, b));
        if (!r->running && (leaving || !is_lost)) note_stuck(p, b, leaving, options.stuck);
        return !b->departed;
    }
    p->advancing |= leaving;
    if (begin_recoding(p, r, b, k, options)) return true;
    p->waiting_bytes += options.width * plan_band_share(b, k);
    r->rescue_waits |= recode_is_rescue(r, b);
    return true;
}

/* After a loss, the members may be too few for a band's code, so that it could never be assigned again. As copies, what
 * is left of it regains its redundancy, and the excused holders keep all columns. A holder needs space for all data
 * and for the parity that may return to it. Without such a member, the code stays until more columns are offered. */
static void abandon_code(struct plan *p, const struct plan_band *b)
{
    plan_set holders = 0;
    if (plan_count(p->budget.eligible) >= b->kept_k || is_served_by(b, p->budget.all)) return;
    if (!b->departed || (b->k && plan_count(b->holders) >= b->k) || !can_act(p) || is_taken(p, b)) return;
    plan_for_each(m, p->budget.eligible & p->budget.reachable)
    {
        if (budget_usable(&p->budget, m) / 2 >= p->band_total) holders |= plan_one(m);
    }
    if (holders) act_on(p, b, b->last, holders, 0);
}

static bool needs_mending(const struct plan *p, const struct plan_band *b)
{
    return b->bytes && !plan_recodes(b) && !is_sound(p, b);
}

static void mend_all(struct plan *p, struct recoding *r)
{
    const struct plan_band *end = p->in->bands + p->in->nbands;
    plan_set urgencies = 0;
    for (const struct plan_band *b = p->in->bands; b < end; b++) {
        if (b->bytes && !b->settled) note_unsettled(p, b);
        if (b->bytes && plan_recodes(b)) watch_recoding(p, b);
        if (b->bytes) abandon_code(p, b);
        if (needs_mending(p, b)) urgencies |= plan_one(urgency_of(p, b));
    }
    plan_for_each(urgency, urgencies)
    {
        for (const struct plan_band *b = p->in->bands; b < end; b++)
            if (urgency_of(p, b) == urgency && needs_mending(p, b) && !narrow(p, r, b)) mend(p, b);
        if (r->rescue_waits) return; /* Second copies would take the space that it needs. */
    }
}

/* ---- deleting and merging ---- */

/* The members in `excepted` need not be complete. */
static bool is_at_rest(const struct plan *p, const struct plan_band *b, plan_set excepted)
{
    plan_set ready = (p->budget.complete | excepted) & p->budget.eligible;
    return b->settled && b->bytes && !(b->holders & ~ready) && !b->departed;
}

static bool are_small(const struct plan *p, const struct plan_band *a, const struct plan_band *b)
{
    uint64_t smaller = min_u64(plan_live(a), plan_live(b)), larger = max_u64(plan_live(a), plan_live(b));
    if (larger >= p->budget.band_bytes / SMALL_DIVISOR) return false;
    return larger / MERGE_RATIO <= smaller || larger < p->in->segment_bytes / MERGE_RATIO;
}

static bool should_merge(const struct plan *p, const struct plan_band *a, const struct plan_band *b)
{
    return a->k == b->k && a->mixed == b->mixed && are_small(p, a, b) && is_at_rest(p, a, 0) && is_at_rest(p, b, 0);
}

static bool are_aligned(const struct plan *p, const struct plan_band *a, const struct plan_band *b)
{
    return memcmp(a->columns, b->columns, p->in->nmembers) == 0;
}

/* A keeper cannot change its column. The small band therefore returns to copies, and recode() then gives it the columns
 * of its neighbour. */
static void realign(struct plan *p, struct recoding *r, const struct plan_band *small, const struct plan_band *large)
{
    if (p->waiting_bytes || r->running || small->k != r->columns || !recode_is_old(p, small) || !is_sound(p, large))
        return;
    struct recode_options options = recode_options(r, small, 0);
    if (!options.stuck && !(large->holders & ~(options.takers & p->budget.voters)))
        begin_recoding(p, r, small, 0, options);
}

/* Only bands with the same keepers and columns can merge, so the smaller one may have to move first. */
static void merge(struct plan *p, struct recoding *r, const struct plan_band *a, const struct plan_band *b)
{
    const struct plan_band *small = a->bytes < b->bytes ? a : b, *large = small == a ? b : a;
    plan_set takers = large->holders & ~small->holders;
    if (is_taken(p, a) || is_taken(p, b) || takers & cut_off(p, small)) return;
    if (a->k && !are_aligned(p, a, b))
        realign(p, r, small, large);
    else if (a->holders == b->holders)
        act_on(p, a, b->last, a->holders, a->k);
    else if (!p->waiting_bytes && is_sound(p, large) && with_window(p, with_room(p, takers, small->bytes), 2) == takers)
        reassign(p, small, large->holders);
}

/* Bands that can merge as they are go first, or one of them might be realigned with its other neighbour. */
static void merge_aligned(struct plan *p, struct recoding *r)
{
    for (const struct plan_band *b = p->in->bands; b + 1 < p->in->bands + p->in->nbands && can_act(p); b++)
        if (b->k && should_merge(p, b, b + 1) && are_aligned(p, b, b + 1)) merge(p, r, b, b + 1);
}

static void tidy(struct plan *p, struct recoding *r)
{
    const struct plan_band *end = p->in->bands + p->in->nbands;
    merge_aligned(p, r);
    for (const struct plan_band *b = p->in->bands; b < end && can_act(p); b++) {
        if (b->bytes == 0) {
            act_on(p, b, b->last, 0, 0);
        } else if (b + 1 < end && should_merge(p, b, b + 1)) {
            merge(p, r, b, b + 1);
            b++;
        }
    }
}

/* ---- coding ---- */

/* Returns a neighbour with this K that the band could merge with, or NULL. One that is busy may be getting that K. */
static const struct plan_band *partner_of(const struct plan *p, const struct plan_band *b, unsigned k, plan_set takers)
{
    const struct plan_band *first = p->in->bands, *last = first + p->in->nbands - 1;
    const struct plan_band *sides[] = {b > first ? b - 1 : NULL, b < last ? b + 1 : NULL};
    for (unsigned i = 0; k && i < 2; i++) {
        const struct plan_band *side = sides[i];
        if (!side || !side->bytes || !are_small(p, side, b)) continue;
        if (is_taken(p, side) ||
            (side->k == k && side->mixed == b->mixed && is_sound(p, side) && !(side->holders & ~takers)))
            return side;
    }
    return NULL;
}

/* Returns true if more should change than the windows allow. */
static bool recode(struct plan *p, struct recoding *r)
{
    enum kv_stuck stuck = KV_STUCK_NOT;
    for (const struct plan_band *b = p->in->bands; b < p->in->bands + p->in->nbands; b++) {
        const unsigned k = recode_wanted(r, b);
        if (k == b->k || !b->bytes || !b->proven || plan_recodes(b) || is_taken(p, b)) continue;
        struct recode_options options = recode_options(r, b, k);
        if (options.stuck && (!stuck || stuck == KV_STUCK_SOURCE)) stuck = options.stuck;
        if (options.stuck || (!b->settled && is_sound(p, b))) continue;
        const struct plan_band *partner = partner_of(p, b, k, options.takers);
        if (partner && is_taken(p, partner)) continue;
        if (partner) options.takers = partner->holders;
        if (!begin_recoding(p, r, b, k, options)) return true;
        if (partner) p->actions[p->nactions - 1].model = partner->last;
    }
    if (!r->running) p->recoding_stuck = stuck;
    return false;
}

/* A drain that lacks space is not stuck while coding frees some. */
static void await_coding(struct plan *p, const struct recoding *r)
{
    if (!p->lacks_room || !recode_frees_space(r)) return;
    plan_for_each(m, p->budget.all) p->advancing |= p->stuck[m] == KV_STUCK_SPACE ? plan_one(m) : 0;
    if (p->obstacle == KV_STUCK_SPACE) p->obstacle = KV_STUCK_NOT;
}

/* ---- rebalancing ---- */

/* A learner gets no moves, which would delay its promotion. */
static plan_set emptier_than(const struct plan *p, unsigned source)
{
    plan_set result = 0;
    plan_for_each(m, p->budget.eligible & p->budget.complete & ~p->budget.stalled & ~p->budget.degraded)
    {
        if (p->in->members[m].voter && fill_of(p, m) + FILL_GAP < fill_of(p, source)) result |= plan_one(m);
    }
    return result;
}

/* Returns the members of `targets` that would still be the emptier one after the move. */
static plan_set helped_by(const struct plan *p, unsigned source, plan_set targets, uint64_t bytes)
{
    uint64_t left = fill_with(p, source, plan_minus(p->budget.assigned[source], bytes));
    plan_set result = 0;
    plan_for_each(m, with_room(p, targets, bytes))
    {
        if (fill_with(p, m, p->budget.assigned[m] + bytes) <= left) result |= plan_one(m);
    }
    return result;
}

/* Returns true if more should move than the windows allow. */
static bool relieve(struct plan *p, unsigned source)
{
    const struct plan_band *end = p->in->bands + p->in->nbands;
    plan_set targets = emptier_than(p, source);
    bool waits = false;
    for (const struct plan_band *b = p->in->bands; b < end && targets; b++) {
        if (!(b->holders & plan_one(source)) || !(targets & ~b->holders) || !is_at_rest(p, b, plan_one(source)) ||
            is_taken(p, b))
            continue;
        plan_set takers = helped_by(p, source, targets & ~b->holders & ~cut_off(p, b), b->bytes);
        plan_set open = can_act(p) ? with_window(p, takers, 2) : 0;
        waits |= takers != open;
        targets &= (plan_set) ~(takers & ~open);
        if (!open) continue;
        reassign(p, b, (b->holders & ~plan_one(source)) | emptiest(p, open, b->bytes));
        targets &= emptier_than(p, source);
    }
    return waits;
}

/* Estimates the rest of a rebalance. No member can have more than one copy of everything. */
static uint64_t excess_bytes(const struct plan *p)
{
    uint64_t share[RAFT_PEERS_MAX] = {0}, assigned = 0, excess = 0;
    plan_set members = p->budget.eligible & p->budget.complete;
    plan_for_each(m, members) share[m] = usable(p, m);
    plan_for_each(m, members) assigned += p->budget.assigned[m];
    uint64_t bound = budget_bound(share, members, p->budget.k);
    if (bound == 0) return 0;
    plan_for_each(m, members)
    {
        uint64_t fair = (uint64_t)((double)min_u64(share[m], bound) / (double)bound * (double)assigned / p->budget.k);
        excess += p->budget.assigned[m] - min_u64(p->budget.assigned[m], fair);
    }
    return excess;
}

/* Returns the members that cannot finish their rebuild unless they give up bands that they already have. */
static plan_set overcommitted(const struct plan *p)
{
    plan_set result = 0;
    plan_for_each(m, p->budget.reachable & ~p->budget.complete & ~p->budget.degraded)
    {
        if (p->incoming[m] && p->budget.assigned[m] > budget_usable(&p->budget, m)) result |= plan_one(m);
    }
    return result;
}

/* The fullest member is relieved first. The others wait, or they might pass on bands that they later get back. */
static void rebalance(struct plan *p)
{
    plan_set sources = p->budget.eligible & (p->budget.complete | overcommitted(p)) & ~indispensable(p, 1, p->budget.k);
    while (sources) {
        unsigned fullest = plan_first(sources);
        plan_for_each(m, sources) fullest = fill_of(p, m) > fill_of(p, fullest) ? m : fullest;
        if (relieve(p, fullest)) {
            p->waiting_bytes = excess_bytes(p);
            return;
        }
        sources &= (plan_set)~plan_one(fullest);
    }
}

void plan_decide(struct plan *p)
{
    if (!p->budget.placing) return;
    cut(p);
    shed(p);
    struct recoding r;
    recode_survey(&r, p);
    p->recoding_bytes = recode_pending(&r);
    mend_all(p, &r);
    const bool waits = p->waiting_bytes || (p->recoding_bytes && recode(p, &r));
    await_coding(p, &r);
    tidy(p, &r);
    if (!waits) rebalance(p);
}
