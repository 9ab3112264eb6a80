/* place_recode.c - see place_recode.h.
 *
 * A change to a larger K frees space, so it may use the members' reserves. A change to a smaller K or to copies takes
 * space. It leaves some for writes, unless the members are too few for the old code and all data fits in the new.
 *
 * A band with lost data changes only to regain its redundancy. Its old columns then stay beside the new ones, because
 * `recover --copy-to` may yet complete them, and the change leaves space for the data that this would bring back.
 *
 * Such a band does not change while it lacks a whole column. If the members are too few for K columns, it gets
 * copies only if all data fits twice on one member. Otherwise it waits for further columns (raft/data/vacancy.h),
 * which count once its code has changed. If the members lack the space for full redundancy, each such band first
 * gets a single copy. */
#include "kv/space/place_recode.h"

enum {
    RUNNING_MAX = 8,
    USED_PER_FREE = 4,    /* With more, age is ignored. */
    OPEN_MIN_S = 20,      /* An open range that keeps growing is cut after this long, */
    OPEN_DIVISOR = 8,     /* or after this part of the age for coding. */
    GAIN_DIVISOR = 16,    /* A mixed code has to free this part of a band's space. */
    REMNANT_DIVISOR = 16, /* A member that has less than this part of its column has lost it whole. */
};

/* A silent member counts with the space that it last reported. */
static bool is_nearly_full(const struct plan *p)
{
    const struct budget *b = &p->budget;
    const plan_set members = b->eligible & ~b->out;
    uint64_t room[RAFT_PEERS_MAX] = {0}, unplaced = b->open_bytes + p->in->reserved_bytes;
    plan_for_each(m, members) room[m] = b->members[m].disk_bytes ? budget_room(b, m) : LOG_CAPACITY_MAX;
    const uint64_t left = plan_minus(budget_bound(room, members, b->k), unplaced);
    return plan_count(members) >= b->k && left < (p->band_total + unplaced) / USED_PER_FREE;
}

bool recode_is_old(const struct plan *p, const struct plan_band *b)
{
    return plan_minus(p->in->now_s, b->born_s) >= p->in->settings.parity.after_s;
}

/* A larger K never needs more space, so it stays while the settings allow it and its holders can. The sizes of the
 * disks therefore cannot make a band change back and forth. */
static bool may_stay_wider(const struct plan *p, const struct plan_band *b)
{
    const struct budget *budget = &p->budget;
    const struct kv_parity parity = budget->settings.parity;
    if (!parity.on || budget->k < 2 || (parity.columns && b->k > parity.columns)) return false;
    plan_set possible = b->holders & budget->eligible;
    plan_for_each(m, budget->eligible & ~possible)
    {
        if (!budget->members[m].reachable || budget_room(budget, m) >= b->bytes) possible |= plan_one(m);
    }
    return plan_count(possible) >= plan_width(p, b, b->k);
}

/* Returns what the band takes on all of its holders together. */
static uint64_t cost_of(const struct plan *p, const struct plan_band *b, unsigned k)
{
    return plan_width(p, b, k) * plan_band_share(b, k);
}

/* Each further holder of a mixed band stores its whole data again, so a code may free little or nothing. Once coded,
 * the band stays so while it frees anything, or deletions would make it change back and forth. */
static unsigned worthwhile(const struct plan *p, const struct plan_band *b, unsigned k)
{
    const uint64_t as_copies = cost_of(p, b, 0);
    if (!b->k) return b->marked && cost_of(p, b, k) <= as_copies - as_copies / GAIN_DIVISOR ? k : 0;
    if (k > b->k && cost_of(p, b, k) >= cost_of(p, b, b->k)) k = b->k;
    return cost_of(p, b, k) < as_copies ? k : 0;
}

static bool has_other_scope(const struct plan *p, const struct plan_band *b)
{
    return p->budget.settings.parity.on && b->mixed != budget_mixes(&p->budget);
}

bool recode_is_rescue(const struct recoding *r, const struct plan_band *b)
{
    const struct plan *p = r->plan;
    if (plan_whole(b) && plan_count(p->budget.eligible) > 1) return false; /* Its whole data needs the other copies. */
    return !r->all_fits && b->offered & p->budget.reachable && plan_is_too_wide(p, b) && !plan_equivalent(b, b->copies);
}

unsigned recode_wanted(const struct recoding *r, const struct plan_band *b)
{
    const struct plan *p = r->plan;
    if (recode_is_rescue(r, b) || (!b->k && b->mixed && p->in->is_marking)) return 0;
    if (has_other_scope(p, b) || (!b->k && !r->ignores_age && !recode_is_old(p, b))) return 0;
    const unsigned k = b->k > r->columns && may_stay_wider(p, b) ? b->k : r->columns;
    return b->mixed ? worthwhile(p, b, k) : k;
}

void recode_note_running(struct recoding *r, const struct plan_band *b)
{
    r->running++;
    plan_for_each(m, b->holders & b->keepers) r->overlap[m] += min_u64(b->bytes, plan_kept_bytes(b));
}

void recode_survey(struct recoding *r, const struct plan *p)
{
    const struct budget *budget = &p->budget;
    *r = (struct recoding){.plan = p, .columns = budget_columns(budget)};
    r->ignores_age = r->columns && is_nearly_full(p);
    const plan_set members = budget->eligible & budget->reachable;
    const uint64_t whole =
        budget_mixes(budget) ? plan_minus(p->band_total + p->in->open_marked, budget->marked_bytes) : 0;
    r->all_fits = r->columns
                      ? p->band_total + whole * (r->columns - 1) <= budget_holds_coded(budget, members, r->columns)
                      : p->band_total <= budget_holds(budget, members);
    for (const struct plan_band *b = p->in->bands; b < p->in->bands + p->in->nbands; b++) {
        if (b->bytes && plan_recodes(b)) recode_note_running(r, b);
        const unsigned k = recode_wanted(r, b);
        if (k > b->kept_k) plan_for_each(m, b->keepers) r->gain[m] += plan_kept_bytes(b) - plan_band_share(b, k);
    }
    r->is_blocked = !recode_frees_space(r);
}

/* Returns the bytes that may be assigned to the member. It borrows from its reserve only what it is going to free.
 * Overhead can put two members beyond that limit, and each frees space only once the other has taken a column. One
 * change at a time may then borrow again. */
static uint64_t limit_of(const struct recoding *r, const struct plan_band *b, unsigned k, unsigned m)
{
    const struct budget *budget = &r->plan->budget;
    const uint64_t usable = budget_usable(budget, m);
    const uint64_t used = r->is_blocked && !r->running ? budget->assigned[m] : 0;
    if (k > b->k) return max_u64(usable, used) + min_u64(r->gain[m], budget->cut_bytes);
    if (recode_is_rescue(r, b)) return usable;
    if (r->all_fits && r->columns && b->mixed && has_other_scope(r->plan, b)) return usable; /* It is coded again. */
    return r->all_fits && plan_is_too_wide(r->plan, b) ? usable : plan_minus(usable, budget_spared(budget, m));
}

/* Any other member that is short of free space regains it by compaction. */
static plan_set squeezed(const struct budget *b)
{
    plan_set members = 0;
    plan_for_each(m, budget_cramped(b)) members |= shortage_is_imposed(b->members[m].shortage) ? plan_one(m) : 0;
    return members;
}

/* A keeper that is merely draining still has its columns, which would leave the cluster with it. */
bool recode_is_repair(const struct plan *p, const struct plan_band *b, unsigned k)
{
    const plan_set remaining = b->keepers & (p->budget.eligible | p->budget.reachable);
    return k < b->kept_k && plan_count(remaining) < plan_width(p, b, b->kept_k);
}

static bool lacks_column(const struct plan *p, const struct plan_band *b)
{
    return plan_lost(p, b) > b->bytes - b->bytes / REMNANT_DIVISOR;
}

/* If the members have too few counted columns, one that offers more may have the rest. A band that lacks a whole
 * column has no file left to protect. */
static bool has_source(const struct plan *p, const struct plan_band *b, unsigned k)
{
    const struct budget *budget = &p->budget;
    if (plan_equivalent(b, b->copies & b->keepers & budget->reachable))
        return !b->excused || (recode_is_repair(p, b, k) && !lacks_column(p, b));
    return b->offered & budget->reachable && !plan_equivalent(b, b->copies) && recode_is_repair(p, b, k);
}

struct recode_options recode_options(const struct recoding *r, const struct plan_band *b, unsigned k)
{
    const struct plan *p = r->plan;
    const struct budget *budget = &p->budget;
    check(b->proven && !plan_recodes(b));
    if (!has_source(p, b, k)) return (struct recode_options){.stuck = KV_STUCK_SOURCE};
    /* With a code that needs every running member, none could be replaced until the absent one returns. */
    const bool takes_all = plan_count(budget->eligible & budget->reachable) <= plan_width(p, b, k);
    if (k > b->k && takes_all && budget->eligible & ~budget->reachable & ~budget->out && !r->ignores_age)
        return (struct recode_options){.stuck = KV_STUCK_MEMBERS};
    plan_set able = budget->eligible & budget->complete & ~plan_cut_off(p, b) & (b->copies | ~b->keepers);
    if (!plan_is_too_wide(p, b)) able &= (plan_set)~budget->degraded;
    if (k > b->k) able &= budget->voters | b->holders;

    struct recode_options options = {.width = recode_is_rescue(r, b) ? 1 : plan_width(p, b, k)};
    const uint64_t share = plan_band_share(b, k);
    plan_for_each(m, able & ~squeezed(budget))
    {
        const uint64_t old = b->holders & plan_one(m) ? b->bytes : 0, peak = budget->assigned[m] + share;
        const uint64_t capacity = plan_minus(budget->members[m].capacity, k > b->k ? 0 : 2 * budget->segment_bytes);
        if (peak > capacity || (share > old && peak - old > limit_of(r, b, k, m))) continue;
        if (b->excused && peak + r->overlap[m] + budget->members[m].lost_bytes > limit_of(r, b, k, m)) continue;
        options.takers |= plan_one(m);
        const uint64_t unused = plan_minus(budget->members[m].free_bytes, budget_cramped_bytes(budget));
        const bool fits_beside = peak + r->overlap[m] <= capacity && p->incoming[m] + share <= unused;
        if (!r->running || (r->running < RUNNING_MAX && fits_beside)) options.open |= plan_one(m);
    }
    const unsigned width = options.width, roomy = plan_count(options.takers);
    options.takers &= (plan_set)~budget->stalled;
    options.open &= options.takers;
    if (plan_count(options.takers) < width)
        options.stuck = plan_count(able) < width ? KV_STUCK_MEMBERS : roomy < width ? KV_STUCK_SPACE : KV_STUCK_STALLED;
    return options;
}

bool recode_wants_cut(const struct plan *p)
{
    const uint32_t after_s = p->in->settings.parity.after_s, open_s = p->in->open_s;
    if (!budget_columns(&p->budget) || (budget_mixes(&p->budget) && !p->in->open_marked)) return false;
    return (p->in->open_idle && open_s >= after_s) || open_s >= max_u64(OPEN_MIN_S, after_s / OPEN_DIVISOR);
}

uint64_t recode_pending(const struct recoding *r)
{
    const struct plan_input *in = r->plan->in;
    const uint64_t open = budget_mixes(&r->plan->budget) ? in->open_marked : in->open_bytes;
    uint64_t bytes = r->columns && !in->settings.parity.after_s ? open : 0;
    for (const struct plan_band *b = in->bands; b < in->bands + in->nbands; b++)
        if (plan_recodes(b) || recode_wanted(r, b) != b->k) bytes += b->marked ? plan_split(b) : plan_live(b);
    return bytes;
}

bool recode_frees_space(const struct recoding *r)
{
    const struct plan_input *in = r->plan->in;
    for (const struct plan_band *b = in->bands; r->columns && b < in->bands + in->nbands; b++) {
        if (!b->bytes || !b->proven) continue;
        const unsigned k = plan_recodes(b) ? b->k : recode_wanted(r, b);
        if (k > b->kept_k && (plan_recodes(b) || !recode_options(r, b, k).stuck)) return true;
    }
    return false;
}
