/* forecast.c - see forecast.h. A change is applied to a copy of the input, which is then assessed like any other. */
#include "kv/space/forecast.h"

#include "kv/space/place_plan.h"
#include "raft/log/space/margin.h"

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

static void count_columns(struct budget *b, const struct census *c)
{
    b->coded_bytes = census_coded(c);
    memset(b->coded, 0, sizeof b->coded);
    census_for_each(part, c)
    {
        if (part.k) plan_for_each(m, part.members) b->coded[m] += plan_share(part.bytes, part.k);
    }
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
    count_columns(&b, &in->census);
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
                         .weakest_copies = budget_weakest(&b),
                         .volume_parities = budget_volume_parities(&b),
                         .size_bytes = df.total,
                         .avail_bytes = df.avail,
                         .unbacked_bytes = budget_unbacked(&balance)};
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

/* Data that is written later gets only k copies or their columns, however many the present data has. */
static unsigned count_survived(const struct forecast_input *in, plan_set stopped)
{
    const struct budget *b = &in->census.budget;
    unsigned fatal = budget_weakest(b);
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
    uint64_t left_zone = 0; /* A successor inherits it. */
    plan_for_each(m, budget_find(b, change->leave)) left_zone = b->members[m].zone;
    plan_for_each(m, budget_find(b, change->leave)) remove_member(in, m);
    if (change->join.id && !budget_find(b, change->join.id)) add_member(in, change);
    plan_for_each(m, budget_find(b, change->join.id)) b->members[m].zone =
        b->members[m].zone ? b->members[m].zone : left_zone;
    plan_for_each(m, budget_find(b, change->promote[0]) | budget_find(b, change->promote[1])) b->members[m].voter =
        true;
    plan_for_each(m, budget_find(b, change->disk.member))
    {
        b->members[m].capacity = resized(b->members[m].capacity, change);
        b->members[m].disk_bytes = resized(b->members[m].disk_bytes, change);
        if (!change->disk.ends_fault) continue;
        b->members[m].degraded = false;
        b->members[m].usual_bytes = 0;
    }
    if (change->settings) b->settings = *change->settings;
    b->marked_bytes += change->marked_bytes;
    budget_derive(b);
    b->settings.recorded = budget_auto_copies(b); /* as the leader is going to do */
}

/* The readable data, in the form that it has after a change. */
struct load {
    uint64_t total, coded;
    uint64_t beside;  /* whole data in the bands of the coded part, if those have more holders than copies */
    unsigned columns; /* of the coded part */
    bool
        narrows; /* It gets fewer columns or another scope although the members suffice, and leaves space for writes. */
    bool must_narrow; /* The change leaves too few members for its columns. */
};

/* Returns how many of the holders get each band that has so many data columns, or copies if that is 0. */
static unsigned width_on(const struct budget *b, plan_set holders, unsigned columns)
{
    return (unsigned)min_u64(budget_width(b, columns, budget_mixes(b)), plan_count(holders));
}

static bool has_holders(const struct budget *b, plan_set members, unsigned columns, bool mixed)
{
    return plan_count(members) >= budget_width(b, columns, mixed);
}

/* Returns whether the settings and the members still allow the coded part of the load to have so many data columns. */
static bool may_keep(const struct budget *b, struct load load, unsigned columns)
{
    const struct kv_parity parity = b->settings.parity;
    if (!parity.on || b->k < 2 || (parity.columns && columns > parity.columns)) return false;
    return load.coded <= budget_holds_coded(b, b->eligible, columns);
}

/* Only bands that are wider than the copies show how much whole data they have. Without those, all of it counts. No
 * band is coded unless that saves space. */
static uint64_t whole_beside(const struct census *before, const struct budget *b, struct load load, bool ages)
{
    const unsigned width = width_on(b, b->eligible, load.columns);
    uint64_t seen = 0;
    bool is_known = false;
    if (!budget_mixes(b) || width <= b->k) return 0;
    census_for_each(part, before)
    {
        if (part.is_fresh || plan_count(part.members) <= before->budget.k) continue;
        is_known |= part.is_marked && !ages;
        seen += part.k ? 0 : part.bytes;
    }
    const uint64_t saved = plan_minus(load.coded * b->k, plan_share(load.coded, load.columns) * width);
    return min_u64(min_u64(load.total - load.coded, is_known ? seen : UINT64_MAX), saved / (width - b->k));
}

/* No code shrinks without need, or grows while the members for it are out. */
static struct load load_after(const struct census *before, plan_set sources, const struct budget *b, bool ages)
{
    const bool mixed = budget_mixes(b);
    struct load load = {.columns = budget_columns(b)};
    uint64_t marked = b->marked_bytes;
    unsigned widest = 0;
    census_for_each(part, before)
    {
        if (!census_copies(&part, sources)) {
            marked = plan_minus(marked, part.is_marked ? part.bytes : 0);
            continue;
        }
        load.total += part.bytes;
        load.coded += part.k || ages ? part.bytes : 0;
        if (part.is_marked == mixed)
            widest = (unsigned)max_u64(widest, part.k);
        else
            load.narrows |= part.k && has_holders(b, b->eligible, part.k, part.is_marked);
    }
    if (mixed) load.coded = min_u64(load.coded, marked);
    if (widest && !has_holders(b, b->eligible & ~b->out, load.columns, mixed))
        load.columns = (unsigned)min_u64(load.columns, widest);
    if (widest > load.columns && may_keep(b, load, widest)) load.columns = widest;
    load.narrows |= widest > load.columns && has_holders(b, b->eligible, widest, mixed);
    load.must_narrow = widest > load.columns && !has_holders(b, b->eligible, widest, mixed) &&
                       has_holders(&before->budget, before->budget.eligible, widest, mixed);
    if (!load.columns) load.coded = 0;
    load.beside = whole_beside(before, b, load, ages);
    return load;
}

/* These two return what the load takes on each holder of its bands. */
static uint64_t in_coded_bands(struct load load) { return plan_share(load.coded, load.columns) + load.beside; }
static uint64_t in_other_bands(struct load load) { return load.total - load.coded - load.beside; }

/* Returns how much of the load fits. No member takes more than one copy or column of a band, so the rest has to fit
 * without the largest member, without the two largest, and so on. */
static uint64_t fitting_bytes(const struct budget *b, const uint64_t space[RAFT_PEERS_MAX], plan_set holders,
                              struct load load)
{
    const unsigned copies = width_on(b, holders, 0), width = width_on(b, holders, load.columns);
    uint64_t fitting = copies ? load.total : 0;
    for (unsigned omitted = 0; holders && omitted < width; omitted++) {
        uint64_t sum = 0,
                 needed = in_other_bands(load) * plan_minus(copies, omitted) + in_coded_bands(load) * (width - omitted);
        unsigned largest = plan_first(holders);
        plan_for_each(m, holders)
        {
            sum += space[m];
            largest = space[m] > space[largest] ? m : largest;
        }
        const double part = sum < needed ? (double)sum / (double)needed : 1;
        if (part < 1) fitting = min_u64(fitting, (uint64_t)((double)load.total * part));
        holders &= (plan_set)~plan_one(largest);
    }
    return fitting;
}

/* Gives each holder the part of some bands that rebalancing aims at. They take `bytes` on each of their holders. */
static void add_shares(struct budget *b, plan_set holders, uint64_t bytes, unsigned columns)
{
    uint64_t room[RAFT_PEERS_MAX] = {0};
    plan_for_each(m, holders) room[m] = budget_room(b, m);
    uint64_t limit = budget_bound(room, holders, width_on(b, holders, columns));
    double fill = bytes < limit ? (double)bytes / (double)limit : 1;
    plan_for_each(m, holders) b->assigned[m] += (uint64_t)((double)min_u64(room[m], limit) * fill);
}

static void assign_shares(struct budget *b, plan_set holders, struct load load)
{
    b->open_bytes = b->placing ? 0 : load.total;
    plan_for_each(m, b->all) b->transit[m] = b->assigned[m] = 0;
    if (b->placing) {
        add_shares(b, holders, in_coded_bands(load), load.columns);
        add_shares(b, holders, in_other_bands(load), 0);
    }
    plan_for_each(m, holders) budget_set_free(b, m, plan_minus(b->members[m].capacity, b->assigned[m] + b->open_bytes));
}

static bool changes_code(const struct census *before, unsigned columns, bool mixed)
{
    census_for_each(part, before)
    {
        if (part.k && (part.k != columns || part.is_marked != mixed)) return true;
    }
    return false;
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
static bool fits_in_place(const struct census *before, const struct budget *b, struct load load)
{
    plan_set holders = b->eligible & ~b->out;
    uint64_t room[RAFT_PEERS_MAX] = {0};
    plan_for_each(m, holders) room[m] = budget_usable(b, m);
    census_for_each(part, before)
    {
        const uint64_t bytes = plan_share(part.bytes, part.k);
        plan_for_each(m, same_members(&before->budget, part.members, b)) room[m] -= min_u64(room[m], bytes);
    }
    census_for_each(part, before)
    {
        if (!census_copies(&part, part.members)) continue;
        plan_set keepers = same_members(&before->budget, part.members, b) & holders;
        uint64_t bytes = plan_share(part.bytes, part.k);
        const bool is_beside = !part.k && !part.is_fresh && load.beside && plan_count(part.members) > before->budget.k;
        uint64_t missing =
            bytes * plan_minus(width_on(b, holders, is_beside ? load.columns : part.k), plan_count(keepers));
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

/* Bands change whole, so the last one may not fit in what a member has left. Larger columns also bring more overhead,
 * which lowers its capacity while a drain runs. */
static uint64_t left_unused(const struct budget *b, unsigned m, struct load load)
{
    enum { OVERHEAD_DIVISOR = 64 };
    if (load.narrows) return budget_spared(b, m) + b->band_bytes;
    return load.must_narrow ? budget_usable(b, m) / OVERHEAD_DIVISOR + b->band_bytes : 0;
}

/* An absent member counts with the data that it has to keep anyway, and with more only on the evidence of a report.
 * A member that is out counts if the change adds a copy that only it can take. */
static struct excess excess_after(const struct budget *old, const struct budget *b, struct load load,
                                  uint64_t resized_id)
{
    const uint64_t total = load.total;
    uint64_t space[RAFT_PEERS_MAX] = {0};
    plan_set holders = b->eligible & ~b->out, unknown = 0;
    if (b->k > old->k && b->k > plan_count(holders)) holders = b->eligible;
    plan_for_each(m, holders)
    {
        uint64_t id = b->members[m].id;
        const uint64_t usable = plan_minus(budget_usable(b, m), left_unused(b, m, load));
        space[m] = max_u64(usable, id == resized_id ? 0 : kept_while_absent(old, id, total));
        if (!b->members[m].disk_bytes && space[m] < total) unknown |= plan_one(m);
    }
    if (unknown & b->reachable) return (struct excess){0}; /* A successor that is yet to be chosen may have any size. */
    uint64_t bytes = total - fitting_bytes(b, space, holders, load);
    if (!bytes || !holders) return (struct excess){.bytes = bytes};
    plan_set suspects = plan_prefer(holders, unknown);
    unsigned smallest = plan_first(suspects);
    plan_for_each(m, suspects) smallest = space[m] < space[smallest] ? m : smallest;
    return (struct excess){bytes, b->members[smallest].id, unknown != 0};
}

/* Places the data anew. The excess gets one column or copy less. */
static void settle(struct census *c, struct load load, uint64_t unreadable, uint64_t excess)
{
    struct budget *b = &c->budget;
    plan_set holders = b->eligible & ~b->out;
    const struct {
        uint64_t bytes;
        unsigned k, width;
    } parts[] = {{load.coded, load.columns, width_on(b, holders, load.columns)},
                 {load.beside, 0, width_on(b, holders, load.columns)},
                 {in_other_bands(load), 0, width_on(b, holders, 0)}};
    assign_shares(b, holders, load);
    *c = (struct census){.budget = *b, .promised = c->promised, .settled[0] = unreadable};
    for (unsigned i = 0; i < sizeof parts / sizeof *parts; i++) {
        uint64_t *sets = census_sets(c, parts[i].k, budget_mixes(b));
        const uint64_t lacking = min_u64(excess, parts[i].bytes);
        census_spread(sets, parts[i].bytes - lacking, holders, parts[i].width);
        census_spread(sets, lacking, holders, (unsigned)plan_minus(parts[i].width, 1));
        excess -= lacking;
    }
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

/* Returns whether parity is on, and the members that are not out suffice for its columns. */
static bool can_code(const struct budget *b)
{
    const unsigned columns = budget_columns(b);
    return columns && has_holders(b, b->eligible & ~b->out, columns, budget_mixes(b));
}

/* The census has no ages. A change that puts parity to use is treated like the command that turns it on. */
static bool codes_all(const struct budget *old, const struct budget *b)
{
    return can_code(b) && (!b->settings.parity.after_s || !budget_columns(old));
}

static struct excess apply(struct forecast_input *in, const struct census *before, const struct forecast_change *change,
                           struct load *load)
{
    const struct budget *old = &before->budget, *b = &in->census.budget;
    const uint64_t total = census_total(before);
    plan_set wiped = change->disk.loses_data ? budget_find(old, change->disk.member) : 0;
    change_members(in, change);
    const bool ages = (change->ages && can_code(b)) || codes_all(old, b);
    *load = load_after(before, old->reachable & ~wiped, b, ages);
    bool recodes = change->ages || changes_code(before, load->columns, budget_mixes(b));
    bool moves_data =
        change->leave || change->join.id || change->disk.member || b->k != old->k || (change->settings && recodes);
    if (!moves_data) return (struct excess){0};
    plan_set fetching = (b->k > old->k && b->has_bands) || recodes ? b->all : 0;
    if (change->leave && !budget_find(old, change->join.id)) fetching |= budget_find(b, change->join.id);
    const struct budget tight = without_last_segments(b, fetching, total);
    bool fits = change->leave && !change->disk.member && !recodes && fits_in_place(before, &tight, *load);
    struct excess excess = fits ? (struct excess){0} : excess_after(old, &tight, *load, change->disk.member);
    if (excess.bytes && !change->ages && (ages || (change->settings && can_code(b)))) {
        /* Data whose columns do not fit keeps its copies, and a shortage has data of any age coded. */
        const struct load other = load_after(before, old->reachable & ~wiped, b, !ages);
        if (!excess_after(old, &tight, other, change->disk.member).bytes) {
            *load = other;
            excess = (struct excess){0};
        }
    }
    settle(&in->census, *load, total - load->total, excess.bytes);
    return excess;
}

/* The data outside parity volumes stays as it is, and theirs fills the rest. */
static uint64_t mixed_limit(struct budget b, struct load load)
{
    const uint64_t whole = min_u64(plan_minus(load.total, b.marked_bytes), budget_holds(&b, b.eligible));
    const uint64_t beside = min_u64(load.beside, whole);
    uint64_t room[RAFT_PEERS_MAX] = {0};
    memset(b.assigned, 0, sizeof b.assigned);
    add_shares(&b, b.eligible, beside, load.columns);
    add_shares(&b, b.eligible, whole - beside, 0);
    plan_for_each(m, b.eligible) room[m] = budget_room(&b, m);
    return whole + load.columns * budget_bound(room, b.eligible, budget_width(&b, load.columns, true));
}

/* One member without space would leave none for columns, so one that lacks a disk or a report counts as repaired. */
static uint64_t limit_of(struct budget b, struct load load)
{
    uint64_t largest = 0;
    plan_for_each(m, b.eligible) largest = max_u64(largest, b.members[m].capacity);
    plan_for_each(m, b.eligible)
    {
        struct plan_member *member = &b.members[m];
        if (member->usual_bytes > member->disk_bytes)
            member->capacity = member->usual_bytes;
        else if (!member->disk_bytes)
            member->capacity = largest;
    }
    if (!load.columns) return budget_holds(&b, b.eligible);
    return budget_mixes(&b) ? mixed_limit(b, load) : budget_holds_coded(&b, b.eligible, load.columns);
}

static void describe_code(const struct census *c, struct load load, struct forecast *f)
{
    const struct budget *b = &c->budget;
    f->columns = load.columns;
    f->parities = load.columns ? kv_parity_columns(&b->settings.parity, b->k) : 0;
    f->codes_only_volumes = load.columns && budget_mixes(b);
    f->coded_bytes = census_coded(c);
    f->coding_awaits = budget_columns(b) && !can_code(b) ? first_id(b, b->eligible & b->out) : 0;
    f->limit_bytes = limit_of(*b, load);
    census_for_each(part, c)
    {
        const unsigned holders = part.is_fresh ? width_on(b, part.members, 0) : plan_count(part.members);
        f->stored_bytes += plan_share(part.bytes, part.k) * holders;
    }
}

struct forecast forecast_of(const struct forecast_input *in, const struct forecast_change *change)
{
    static const struct forecast_change none;
    const struct budget *before = &in->census.budget;
    struct forecast_input after = *in;
    struct load load;
    plan_set stopped = 0;
    if (!change) change = &none;
    const struct excess excess = apply(&after, &in->census, change, &load);
    for (unsigned i = 0; i < RAFT_PEERS_MAX; i++) stopped |= budget_find(&after.census.budget, change->stop[i]);
    struct forecast f = assess(&after, stopped);
    f.stopped_voters = plan_count(stopped & after.census.budget.voters);
    f.stopped_storage = plan_count(stopped & ~after.census.budget.witnesses);
    f.survives = count_survived(&after, stopped);
    describe_code(&after.census, load, &f);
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
