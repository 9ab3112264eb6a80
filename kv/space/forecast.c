/* forecast.c - see forecast.h. A change is applied to a copy of the input, which is then assessed like any other. */
#include "kv/space/forecast.h"

#include "raft/log/margin.h"

/* ---- assessing a state ---- */

static plan_set logs_with_space(const struct budget *b)
{
    plan_set result = 0;
    plan_for_each(m, b->reachable & ~budget_full(b))
    {
        if (shortage_suffices(b->members[m].free_bytes, b->segment_bytes)) result |= plan_one(m);
    }
    return result;
}

static plan_set with_memory(const struct budget *b)
{
    plan_set result = 0;
    plan_for_each(m, b->all) result |= b->members[m].shortage.memory ? 0 : plan_one(m);
    return result;
}

static bool is_majority(const struct budget *b, plan_set members)
{
    return plan_count(members & b->voters) > plan_count(b->voters) / 2;
}

static plan_set keeping_up(const struct forecast_input *in)
{
    plan_set result = 0;
    plan_for_each(m, in->working) result |= in->backlog_ms[m] <= FORECAST_BACKLOG_MAX_MS ? plan_one(m) : 0;
    return result;
}

/* Returns the members that the best connected of these voters would not reach as the leader. */
static plan_set beyond_reach(const struct forecast_input *in, plan_set voters)
{
    plan_set least = voters ? in->cut[plan_first(voters)] : 0;
    plan_for_each(m, voters) least = plan_count(in->cut[m] & voters) < plan_count(least & voters) ? in->cut[m] : least;
    return least;
}

static uint64_t first_id(const struct budget *b, plan_set set) { return set ? b->members[plan_first(set)].id : 0; }

static uint64_t fullest_id(const struct budget *b, plan_set members)
{
    if (!members) return 0;
    unsigned fullest = plan_first(members);
    plan_for_each(m, members) fullest = budget_room(b, m) < budget_room(b, fullest) ? m : fullest;
    return b->members[fullest].id;
}

/* The first entry of a new leader may begin a segment, and the free space of a log falls by whole segments. */
static struct budget after_election(struct budget b)
{
    plan_for_each(m, b.all) budget_set_free(&b, m, plan_minus(b.members[m].free_bytes, b.segment_bytes));
    return b;
}

static struct budget without(struct budget b, plan_set stopped)
{
    plan_for_each(m, stopped) b.members[m].reachable = b.members[m].present = b.members[m].complete = false;
    budget_derive(&b);
    return b;
}

static void note_fault(struct forecast *f, enum forecast_fault fault, uint64_t member)
{
    f->writes &= fault == FORECAST_UNREADABLE;
    if (f->fault) return;
    f->fault = fault;
    f->limiting = member;
}

static struct forecast assess(const struct forecast_input *in, plan_set stopped)
{
    struct budget b = stopped ? after_election(in->census.budget) : in->census.budget;
    stopped |= beyond_reach(in, keeping_up(in) & in->census.budget.voters & ~stopped);
    b = without(b, stopped);
    struct budget_balance balance = budget_balance(&b);
    balance.promised = in->census.promised;
    const struct kv_statfs df = budget_df(&balance);
    plan_set able = keeping_up(in) & b.voters & ~stopped, storing = able & logs_with_space(&b);
    struct forecast f = {.fullest = fullest_id(&b, b.eligible & b.present),
                         .quorum = is_majority(&b, able),
                         .writes = true,
                         .voters = plan_count(b.voters),
                         .storage_members = plan_count(b.all & ~b.witnesses),
                         .copies = b.k,
                         .size_bytes = df.total,
                         .avail_bytes = df.avail};
    census_count(&in->census, in->serving & b.reachable, f.bytes_by_copies);
    if (!f.quorum) note_fault(&f, FORECAST_NO_QUORUM, first_id(&b, b.voters & ~able & ~stopped));
    if (f.bytes_by_copies[0]) note_fault(&f, FORECAST_UNREADABLE, 0);
    if (!is_majority(&b, storing)) note_fault(&f, FORECAST_LOGS_FULL, first_id(&b, able & ~storing));
    if (plan_count(b.present & in->serving) < b.min) note_fault(&f, FORECAST_TOO_FEW, 0);
    if (!shortage_suffices(budget_unreserved(&balance), b.segment_bytes))
        note_fault(&f, FORECAST_NO_SPACE, fullest_id(&b, budget_takers(&b)));
    if (!is_majority(&b, able & with_memory(&b)))
        note_fault(&f, FORECAST_NO_MEMORY, first_id(&b, able & ~with_memory(&b)));
    return f;
}

/* Data that is written later gets only k copies, however many the present data has. */
static unsigned count_survived(const struct forecast_input *in, plan_set stopped)
{
    const struct budget *b = &in->census.budget;
    unsigned fatal = b->k;
    for (plan_set more = 0; more <= b->all; more++)
        if (plan_count(more) < fatal && assess(in, stopped | more).fault) fatal = plan_count(more);
    return fatal ? fatal - 1 : 0;
}

/* ---- applying a change ---- */

static plan_set move_position(plan_set set, unsigned from, unsigned to)
{
    return (plan_set)(((set & ~plan_one(to)) | (set & plan_one(from) ? plan_one(to) : 0)) & ~plan_one(from));
}

static void remove_member(struct forecast_input *in, unsigned m)
{
    struct budget *b = &in->census.budget;
    check(b->nmembers > 0 && m < b->nmembers);
    unsigned last = --b->nmembers;
    b->members[m] = b->members[last];
    b->assigned[m] = b->assigned[last];
    in->backlog_ms[m] = in->backlog_ms[last];
    in->cut[m] = in->cut[last];
    in->cut[last] = 0;
    for (unsigned i = 0; i < last; i++) in->cut[i] = move_position(in->cut[i], last, m);
    in->serving = move_position(in->serving, last, m);
    in->working = move_position(in->working, last, m);
}

static void add_member(struct forecast_input *in, const struct forecast_change *change)
{
    struct budget *b = &in->census.budget;
    if (b->nmembers == RAFT_PEERS_MAX) return;
    unsigned m = b->nmembers++;
    b->members[m] = (struct plan_member){.id = change->join.id,
                                         .witness = change->join.witness,
                                         .reachable = true,
                                         .present = true,
                                         .complete = true,
                                         .capacity = change->join.capacity,
                                         .disk_bytes = change->join.disk_bytes,
                                         .free_bytes = change->join.capacity};
    b->assigned[m] = in->backlog_ms[m] = 0;
    in->serving |= plan_one(m);
    in->working |= plan_one(m);
}

static uint64_t resized(uint64_t bytes, const struct forecast_change *change)
{
    return plan_minus(bytes + change->disk.added_bytes, change->disk.removed_bytes);
}

static void change_members(struct forecast_input *in, const struct forecast_change *change)
{
    struct budget *b = &in->census.budget;
    plan_for_each(m, budget_find(b, change->leave)) remove_member(in, m);
    if (change->join.id && !budget_find(b, change->join.id)) add_member(in, change);
    plan_for_each(m, budget_find(b, change->promote[0]) | budget_find(b, change->promote[1])) b->members[m].voter =
        true;
    plan_for_each(m, budget_find(b, change->disk.member))
    {
        b->members[m].capacity = resized(b->members[m].capacity, change);
        b->members[m].disk_bytes = resized(b->members[m].disk_bytes, change);
        if (change->disk.ends_fault) b->members[m].degraded = false;
    }
    if (change->settings) b->settings = *change->settings;
    budget_derive(b);
    b->settings.recorded = budget_auto_copies(b); /* as the leader is going to do */
}

/* Gives each member the part of the data that rebalancing aims at. */
static void assign_shares(struct budget *b, plan_set holders, uint64_t bytes)
{
    uint64_t limit = budget_holds(b, holders);
    double fill = bytes < limit ? (double)bytes / (double)limit : 1;
    b->open_bytes = b->placing ? 0 : bytes;
    plan_for_each(m, b->all)
    {
        uint64_t share = b->placing && holders & plan_one(m) ? min_u64(budget_usable(b, m), limit) : 0;
        b->transit[m] = 0;
        b->assigned[m] = (uint64_t)((double)share * fill);
        if (holders & plan_one(m))
            budget_set_free(b, m, plan_minus(b->members[m].capacity, b->assigned[m] + b->open_bytes));
    }
}

/* Returns the positions that these members of `before` have in `b`. */
static plan_set same_members(const struct budget *before, plan_set members, const struct budget *b)
{
    plan_set result = 0;
    plan_for_each(m, members) result |= budget_find(b, before->members[m].id);
    return result;
}

/* Returns whether the missing copies fit while the others stay where they are. Those need no space, even on a member
 * that other programs have left less capacity than its data takes. */
static bool fits_in_place(const struct census *before, const struct budget *b)
{
    plan_set holders = b->eligible & ~b->out;
    uint64_t room[RAFT_PEERS_MAX] = {0}, copies = min_u64(b->k, plan_count(holders));
    plan_for_each(m, holders) room[m] = budget_usable(b, m);
    for (plan_set set = 1; set <= before->budget.all; set++)
        plan_for_each(m, same_members(&before->budget, set, b)) room[m] -= min_u64(room[m], census_bytes(before, set));
    for (plan_set set = 1; set <= before->budget.all; set++) {
        plan_set keepers = same_members(&before->budget, set, b) & holders;
        uint64_t bytes = census_bytes(before, set), missing = bytes * plan_minus(copies, plan_count(keepers));
        plan_for_each(m, holders & ~keepers)
        {
            uint64_t taken = min_u64(min_u64(missing, bytes), room[m]);
            room[m] -= taken;
            missing -= taken;
        }
        if (missing) return false;
    }
    return true;
}

/* The data that does not fit after a change. */
struct excess {
    uint64_t bytes, member;
    bool is_unknown; /* the size of that member */
};

/* Returns the data that an absent member has to keep with or without the change, or 0 for any other member. */
static uint64_t kept_while_absent(const struct budget *old, uint64_t id, uint64_t total)
{
    plan_set own = budget_find(old, id) & old->eligible & ~old->reachable;
    if (!own) return 0;
    return old->k >= plan_count(old->eligible) ? total : old->assigned[plan_first(own)] + old->open_bytes;
}

/* An absent member counts with the data that it has to keep anyway, and with more only on the evidence of a report.
 * A member that is out counts if the change adds a copy that only it can take. */
static struct excess excess_after(const struct budget *old, const struct budget *b, uint64_t total, uint64_t resized_id)
{
    uint64_t space[RAFT_PEERS_MAX] = {0};
    plan_set holders = b->eligible & ~b->out, unknown = 0;
    if (b->k > old->k && b->k > plan_count(holders)) holders = b->eligible;
    plan_for_each(m, holders)
    {
        uint64_t id = b->members[m].id;
        space[m] = max_u64(budget_usable(b, m), id == resized_id ? 0 : kept_while_absent(old, id, total));
        if (!b->members[m].disk_bytes && space[m] < total) unknown |= plan_one(m);
    }
    if (unknown & b->reachable) return (struct excess){0}; /* A successor that is yet to be chosen may have any size. */
    uint64_t bytes = plan_minus(total, budget_bound(space, holders, (unsigned)min_u64(b->k, plan_count(holders))));
    if (!bytes || !holders) return (struct excess){.bytes = bytes};
    plan_set suspects = plan_prefer(holders, unknown);
    unsigned smallest = plan_first(suspects);
    plan_for_each(m, suspects) smallest = space[m] < space[smallest] ? m : smallest;
    return (struct excess){bytes, b->members[smallest].id, unknown != 0};
}

/* Places the data anew. The excess gets one copy less. */
static void settle(struct census *c, uint64_t readable, uint64_t unreadable, uint64_t excess)
{
    struct budget *b = &c->budget;
    plan_set holders = b->eligible & ~b->out;
    unsigned copies = (unsigned)min_u64(b->k, plan_count(holders));
    assign_shares(b, holders, readable);
    memset(c->settled, 0, sizeof c->settled);
    memset(c->fresh, 0, sizeof c->fresh);
    c->settled[0] = unreadable;
    census_spread(c, readable - excess, holders, copies);
    census_spread(c, excess, holders, copies ? copies - 1 : 0);
}

/* A member that fetches bands leaves its last segments to new writes. Those are held against it only as far as it is
 * smaller than all others, so that a full cluster accepts a machine like its own. */
static struct budget without_last_segments(const struct budget *b, plan_set fetching, uint64_t total)
{
    struct budget result = *b;
    plan_for_each(m, fetching & b->eligible)
    {
        uint64_t own = b->members[m].capacity, unusable = min_u64(budget_cramped_bytes(b), total);
        for (unsigned other = 0; other < b->nmembers; other++)
            if (other != m && b->eligible & b->reachable & plan_one(other))
                unusable = min_u64(unusable, plan_minus(b->members[other].capacity, own));
        result.members[m].capacity = plan_minus(own, unusable);
    }
    return result;
}

static struct excess apply(struct forecast_input *in, const struct census *before, const struct forecast_change *change)
{
    const struct budget *b = &in->census.budget;
    uint64_t total = census_total(&in->census), by_copies[RAFT_PEERS_MAX + 1];
    plan_set wiped = change->disk.loses_data ? budget_find(b, change->disk.member) : 0;
    unsigned k = b->k;
    census_count(&in->census, b->reachable & ~wiped, by_copies);
    change_members(in, change);
    bool moves_data = change->leave || change->join.id || change->disk.member || b->k != k;
    plan_set fetching = b->k > k && b->has_bands ? b->all : 0;
    if (change->leave && !budget_find(&before->budget, change->join.id)) fetching |= budget_find(b, change->join.id);
    const struct budget tight = without_last_segments(b, fetching, total);
    bool fits = !moves_data || (change->leave && !change->disk.member && fits_in_place(before, &tight));
    struct excess excess = {0};
    if (!fits) excess = excess_after(&before->budget, &tight, total - by_copies[0], change->disk.member);
    if (moves_data) settle(&in->census, total - by_copies[0], by_copies[0], excess.bytes);
    return excess;
}

struct forecast forecast_of(const struct forecast_input *in, const struct forecast_change *change)
{
    static const struct forecast_change none;
    const struct budget *before = &in->census.budget;
    struct forecast_input after = *in;
    plan_set stopped = 0;
    if (!change) change = &none;
    const struct excess excess = apply(&after, &in->census, change);
    for (unsigned i = 0; i < RAFT_PEERS_MAX; i++) stopped |= budget_find(&after.census.budget, change->stop[i]);
    struct forecast f = assess(&after, stopped);
    f.survives = count_survived(&after, stopped);
    f.excess_bytes = excess.bytes;
    f.too_small = excess.member;
    f.too_small_is_unknown = excess.is_unknown;
    plan_for_each(m, budget_find(before, change->disk.member))
    {
        uint64_t capacity = resized(before->members[m].capacity, change);
        f.displaced_bytes = plan_minus(before->assigned[m] + before->open_bytes, capacity);
    }
    check(f.fault == FORECAST_OK || f.survives == 0);
    return f;
}

/* ---- the space that a change lacks ---- */

static struct forecast with_more_space(struct forecast_input in, struct forecast_change change, uint64_t member,
                                       uint64_t bytes)
{
    struct budget *b = &in.census.budget;
    plan_for_each(m, member ? budget_find(b, member) : b->all)
    {
        b->members[m].capacity += bytes;
        b->members[m].disk_bytes += bytes;
    }
    if (!member || member == change.join.id) {
        change.join.capacity += bytes;
        change.join.disk_bytes += bytes;
    }
    return forecast_of(&in, &change);
}

uint64_t forecast_space_needed(const struct forecast_input *in, const struct forecast_change *change, uint64_t member)
{
    uint64_t total = census_total(&in->census), segment = in->census.budget.segment_bytes;
    uint64_t too_little = 0, enough = LOG_CAPACITY_MAX;
    const struct forecast least = forecast_of(in, change), most = with_more_space(*in, *change, member, enough);
    if (most.excess_bytes || (!least.excess_bytes && least.writes >= most.writes)) return 0;
    while (enough - too_little > 1) {
        uint64_t middle = too_little + (enough - too_little) / 2;
        const struct forecast f = with_more_space(*in, *change, member, middle);
        *(!f.excess_bytes && f.writes >= most.writes ? &enough : &too_little) = middle;
    }
    return enough + log_space_margin(max_u64(total, enough), segment);
}
