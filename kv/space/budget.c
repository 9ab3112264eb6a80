/* budget.c - see budget.h.
 *
 * With k copies, the space is the largest x for which the sum of min(capacity, x) over the storage members is at least
 * k * x. A member's capacity is what its disks could hold after compaction, because using free space would make `df`
 * follow every checkpoint. */
#include "kv/space/budget.h"

enum {
    DEGRADED_FILL_PERCENT = 75,
    BANDS_PER_DISK = 50,
    BANDS_PER_WITNESS = 8,
    BAND_BYTES_MIN = 4096,
    RESERVE_BANDS = 2, /* the open range, and a band that is settling */
    RESERVE_SEGMENTS = 3,
    /* A disk keeps no reserve for parity unless it has both sizes. They are about equal with default segments. */
    RESERVES_PER_DISK = 4,
    RESERVING_DISK_MIN = 230 * MIB,
    SHORT_SEGMENTS = 4, /* With less room, writes are about to fail. */
    CRAMPED_SEGMENTS = 2,
    SPARED_DIVISOR = 16,
    SPARED_SEGMENTS = 4,
    GAIN_DIVISOR = 32, /* A further column has to add this part to the space. */
    /* node_room() omits the rest of the open segment, and counts a spare segment twice while that is being prepared. */
    UNDERSTATED_SEGMENTS = 2,
};

/* ---- the members ---- */

/* A member with more than the average cannot use the excess, so it takes one copy of everything and leaves the sum. */
uint64_t budget_bound(const uint64_t space[RAFT_PEERS_MAX], plan_set members, unsigned k)
{
    if (k == 0 || plan_count(members) < k) return 0;
    for (;; k--) {
        uint64_t sum = 0;
        unsigned largest = plan_first(members);
        plan_for_each(m, members)
        {
            sum += space[m];
            if (space[m] > space[largest]) largest = m;
        }
        if (k == 1 || space[largest] <= sum / k) return sum / k;
        members &= (plan_set)~plan_one(largest);
    }
}

static void classify_members(struct budget *b)
{
    b->all = b->voters = b->witnesses = b->out = b->eligible = 0;
    b->reachable = b->present = b->complete = b->degraded = b->stalled = 0;
    for (unsigned m = 0; m < b->nmembers; m++) {
        const struct plan_member *member = &b->members[m];
        check(member->reachable >= member->complete && member->present >= member->reachable);
        b->all |= plan_one(m);
        if (member->witness) b->witnesses |= plan_one(m);
        if (member->out && !member->reachable) b->out |= plan_one(m);
        if (member->reachable) b->reachable |= plan_one(m);
        if (member->present) b->present |= plan_one(m);
        if (member->complete) b->complete |= plan_one(m);
        if (!member->witness && !member->draining) b->eligible |= plan_one(m);
        if (member->voter) b->voters |= plan_one(m);
        if (member->degraded) b->degraded |= plan_one(m);
        if (member->stalled) b->stalled |= plan_one(m);
    }
}

/* The drain that leaves a single member needs bands, so that the leader knows when the last copy is verified. */
static bool drains_to_one(const struct budget *b)
{
    plan_for_each(m, b->reachable & ~b->eligible)
    {
        if (!b->members[m].leaving && plan_count(b->eligible) == 1) return true;
    }
    return false;
}

/* Bands begin with the first parity volume, even while parity is off. */
static bool has_marks(const struct budget *b) { return b->has_parity_volume || b->marked_bytes; }

/* Returns whether `auto` keeps everything on each of at least three members, as in a cluster that has no bands yet. */
static bool keeps_full_copies(const struct budget *b)
{
    return b->settings.recorded && b->k >= BUDGET_AUTO_VOTERS && b->k >= plan_count(b->eligible) && !has_marks(b);
}

/* A member that has lost a disk needs bands to act as a witness. They begin before its remaining disks are full. */
static bool outgrows_degraded(const struct budget *b)
{
    plan_for_each(m, b->degraded)
    {
        if (b->open_bytes > b->members[m].capacity / 100 * DEGRADED_FILL_PERCENT) return keeps_full_copies(b);
    }
    return false;
}

static void choose_copies(struct budget *b)
{
    unsigned voters = 0;
    plan_for_each(m, b->voters) voters += !b->members[m].draining;
    unsigned storage = plan_count(b->all & ~b->witnesses), eligible = plan_count(b->eligible);
    b->min = (unsigned)min_u64(b->settings.min, storage);
    b->k = (unsigned)max_u64(kv_copies_effective(&b->settings, voters, eligible), b->min);
    b->kept = (unsigned)max_u64(kv_copies_effective(&b->settings, plan_count(b->voters), storage), b->k);
    b->placing = storage && (b->has_bands || has_marks(b) || b->witnesses || b->k < eligible || drains_to_one(b) ||
                             outgrows_degraded(b));
}

/* A member of which nothing is known counts like the largest. */
static void usual_sizes(const struct budget *b, uint64_t sizes[RAFT_PEERS_MAX])
{
    uint64_t largest = 0;
    plan_for_each(m, b->eligible) sizes[m] = max_u64(b->members[m].disk_bytes, b->members[m].usual_bytes);
    plan_for_each(m, b->eligible) largest = max_u64(largest, sizes[m]);
    plan_for_each(m, b->eligible) sizes[m] = sizes[m] ? sizes[m] : largest;
}

static uint64_t reserve_bytes(const struct budget *b)
{
    return RESERVE_BANDS * b->cut_bytes + RESERVE_SEGMENTS * b->segment_bytes;
}

static bool has_members_for_parity(const struct budget *b)
{
    return plan_count(b->voters & ~b->witnesses) > BAND_K_MIN;
}

static bool affords_reserve(const struct budget *b)
{
    uint64_t sizes[RAFT_PEERS_MAX] = {0};
    usual_sizes(b, sizes);
    plan_for_each(m, b->eligible & b->voters)
    {
        if (sizes[m] < max_u64(RESERVES_PER_DISK * reserve_bytes(b), RESERVING_DISK_MIN)) return false;
    }
    return true;
}

static void choose_sizes(struct budget *b)
{
    b->band_bytes = b->cut_bytes = b->band_bytes_max ? b->band_bytes_max : BUDGET_BAND_BYTES_MAX;
    plan_for_each(m, b->present)
    {
        uint64_t disk = b->members[m].disk_bytes;
        if (disk == 0) continue;
        if (b->eligible & plan_one(m))
            b->band_bytes = min_u64(b->band_bytes, max_u64(disk / BANDS_PER_DISK, BAND_BYTES_MIN));
        b->cut_bytes = min_u64(b->cut_bytes, max_u64(disk / BANDS_PER_WITNESS, BAND_BYTES_MIN));
    }
    b->cut_bytes = min_u64(b->cut_bytes, b->band_bytes);
    b->reserves = b->may_reserve && has_members_for_parity(b) && affords_reserve(b);
    b->reserve = b->placing || b->reserves ? reserve_bytes(b) : 0;
}

void budget_derive(struct budget *b)
{
    check(b->nmembers <= RAFT_PEERS_MAX);
    classify_members(b);
    choose_copies(b);
    choose_sizes(b);
}

void budget_set_free(struct budget *b, unsigned member, uint64_t free_bytes)
{
    struct plan_member *changed = &b->members[member];
    changed->free_bytes = free_bytes;
    changed->shortage = shortage_with_free(changed->shortage, free_bytes, b->segment_bytes);
}

uint32_t budget_auto_copies(const struct budget *b)
{
    const struct kv_copies settings = {.copies = KV_COPIES_AUTO, .min = 1};
    unsigned voters = plan_count(b->voters), storage = plan_count(b->all & ~b->witnesses);
    if (b->settings.recorded || b->settings.copies != KV_COPIES_AUTO || voters < BUDGET_AUTO_VOTERS)
        return b->settings.recorded;
    return kv_copies_effective(&settings, voters, storage);
}

bool budget_should_waive(const struct budget *b, uint64_t promised)
{
    plan_set roomy = 0;
    plan_for_each(m, b->complete)
    {
        const uint64_t needed = b->assigned[m] + b->open_bytes + promised + 2 * reserve_bytes(b);
        if (b->members[m].capacity >= needed) roomy |= plan_one(m);
    }
    if (has_members_for_parity(b)) return !b->may_reserve && b->eligible & ~roomy;
    return !b->may_reserve || (b->eligible & b->complete & ~roomy && affords_reserve(b));
}

plan_set budget_find(const struct budget *b, uint64_t id)
{
    for (unsigned m = 0; m < b->nmembers && id; m++)
        if (b->members[m].id == id) return plan_one(m);
    return 0;
}

/* No data merely passes through a member that keeps everything, so it loses no space when bands begin. Beside a
 * witness, two such members do keep the reserve, or a small third one would lower the space. */
uint64_t budget_usable(const struct budget *b, unsigned member)
{
    bool keeps_everything = keeps_full_copies(b) && b->eligible & ~b->degraded & plan_one(member);
    return plan_minus(b->members[member].capacity, keeps_everything && !b->reserves ? 0 : b->reserve);
}

uint64_t budget_room(const struct budget *b, unsigned member)
{
    return plan_minus(budget_usable(b, member), b->assigned[member]);
}

uint64_t budget_spared(const struct budget *b, unsigned member)
{
    return budget_usable(b, member) / SPARED_DIVISOR + SPARED_SEGMENTS * b->segment_bytes;
}

uint64_t budget_holds(const struct budget *b, plan_set members)
{
    uint64_t usable[RAFT_PEERS_MAX] = {0};
    plan_for_each(m, members) usable[m] = budget_usable(b, m);
    return budget_bound(usable, members, (unsigned)min_u64(b->k, plan_count(members)));
}

unsigned budget_width(const struct budget *b, unsigned columns, bool mixed)
{
    const struct kv_parity all = {0};
    const unsigned parities = kv_parity_columns(mixed ? &b->settings.parity : &all, b->k);
    return columns ? (unsigned)max_u64(columns + parities, b->k) : b->k;
}

unsigned budget_target(const struct budget *b, bool mixed)
{
    return mixed ? (unsigned)min_u64(kv_parity_columns(&b->settings.parity, b->k) + 1, b->k) : b->k;
}

unsigned budget_weakest(const struct budget *b) { return budget_target(b, has_marks(b) && budget_columns(b)); }

uint64_t budget_holds_coded(const struct budget *b, plan_set members, unsigned columns)
{
    uint64_t usable[RAFT_PEERS_MAX] = {0};
    plan_for_each(m, members) usable[m] = budget_usable(b, m);
    return columns * budget_bound(usable, members, budget_width(b, columns, budget_mixes(b)));
}

unsigned budget_columns(const struct budget *b)
{
    const struct kv_parity parity = b->settings.parity;
    const plan_set members = b->voters & ~b->witnesses & ~b->eligible ? b->eligible : b->eligible & b->voters;
    const unsigned width = (unsigned)min_u64(plan_count(members), plan_count(b->voters & ~b->witnesses));
    const unsigned parities = kv_parity_columns(&parity, b->k);
    if (!parity.on || b->k < 2 || width < BAND_K_MIN + parities || width < b->k) return 0;
    const unsigned widest = (unsigned)min_u64(width - parities, parity.columns ? parity.columns : BAND_K_MAX);
    if (parity.columns) return widest;
    uint64_t sizes[RAFT_PEERS_MAX] = {0};
    usual_sizes(b, sizes);
    uint64_t most = budget_bound(sizes, members, b->k);
    unsigned best = 0;
    for (unsigned columns = BAND_K_MIN; columns <= widest; columns++) {
        const uint64_t holds = columns * budget_bound(sizes, members, budget_width(b, columns, budget_mixes(b)));
        if (holds <= most + most / GAIN_DIVISOR) continue;
        most = holds;
        best = columns;
    }
    return best;
}

uint64_t budget_zone_of(struct slice name) { return name.n ? hash64(0, name.p, name.n) | 1 : 0; }

static plan_set in_zone(const struct budget *b, uint64_t zone)
{
    plan_set members = 0;
    plan_for_each(m, b->all) members |= zone && b->members[m].zone == zone ? plan_one(m) : 0;
    return members;
}

unsigned budget_volume_parities(const struct budget *b)
{
    const plan_set storing = b->voters & b->eligible;
    const struct kv_parity widest = {.volume_parities =
                                         (uint32_t)max_u64(plan_minus(plan_count(storing), BAND_K_MIN), 1)};
    const unsigned most = kv_parity_columns(&widest, b->k);
    unsigned parities = (unsigned)min_u64(kv_volume_parities(plan_count(b->voters), b->k), most);
    plan_for_each(m, storing)
    {
        const unsigned together = plan_count(storing & in_zone(b, b->members[m].zone));
        if (together > parities && together <= most) parities = together;
    }
    return parities;
}

plan_set budget_full(const struct budget *b)
{
    plan_set result = 0;
    plan_for_each(m, b->present) result |= b->members[m].shortage.level >= SHORTAGE_FULL ? plan_one(m) : 0;
    return result;
}

static plan_set imposed(const struct budget *b)
{
    plan_set result = 0;
    plan_for_each(m, b->present) result |= shortage_is_imposed(b->members[m].shortage) ? plan_one(m) : 0;
    return result;
}

/* Returns the members that lack data and have no space for it, as after the loss of a disk. */
static plan_set undersized(const struct budget *b)
{
    plan_set result = 0;
    plan_for_each(m, b->reachable & ~b->complete)
    {
        if ((b->placing ? b->assigned[m] : b->open_bytes) > b->members[m].capacity) result |= plan_one(m);
    }
    return result;
}

plan_set budget_takers(const struct budget *b) { return b->eligible & b->present & (plan_set)~undersized(b); }

/* While storage members are absent or undersized, writes continue with fewer copies. Below the minimum, the members
 * that merely keep the data until it settles have to make up the number, but they add no space. */
static uint64_t available_without(const struct budget *b, plan_set off)
{
    uint64_t room[RAFT_PEERS_MAX] = {0};
    plan_set takers = budget_takers(b) & ~off;
    unsigned k = (unsigned)min_u64(b->k, plan_count(takers));
    plan_for_each(m, b->present) room[m] = budget_room(b, m);
    uint64_t bytes = budget_bound(room, takers, k);
    if (k < b->min) {
        plan_for_each(m, b->present & ~takers) room[m] = plan_minus(room[m], b->transit[m]);
        bytes = min_u64(takers ? bytes : UINT64_MAX, budget_bound(room, b->present & ~off, b->min));
    }
    return plan_minus(bytes, b->open_bytes);
}

/* Writes are refused before they reach a member's reserve. Its loss therefore points to another program, even if this
 * leader has not seen the disk fill. */
static bool has_lost_reserve(const struct budget *b, unsigned m)
{
    const struct plan_member *member = &b->members[m];
    bool keeps_reserve = budget_usable(b, m) < member->capacity;
    return keeps_reserve && member->shortage.cause != SHORTAGE_BY_CLUSTER && budget_full(b) & plan_one(m) &&
           member->capacity < b->assigned[m] + b->reserve / 2;
}

/* Returns the members that are full because another program has taken their space. */
static plan_set squeezed(const struct budget *b)
{
    plan_set result = imposed(b) & budget_full(b);
    plan_for_each(m, imposed(b))
    {
        if (budget_room(b, m) < b->open_bytes + SHORT_SEGMENTS * b->segment_bytes) result |= plan_one(m);
    }
    return result;
}

/* Returns the members that have lost a disk or its space, or whose rebuild has stalled or has run out of space. */
static plan_set faulty(const struct budget *b)
{
    plan_set stopped = b->stalled | (budget_full(b) & b->reachable);
    return b->degraded | squeezed(b) | (stopped & ~b->complete);
}

/* These members add what space they have, but never limit the others more than if they were off. */
static uint64_t available_despite(const struct budget *b, plan_set members)
{
    plan_set optional = budget_takers(b) & members;
    uint64_t most = available_without(b, 0);
    for (plan_set off = optional; off; off = (plan_set)(off - 1) & optional)
        if (off != (b->present & ~b->witnesses)) most = max_u64(most, available_without(b, off));
    return most;
}

/* Returns the learners if the voters suffice for all copies. Their `join` may have been refused or killed. */
static plan_set spare_learners(const struct budget *b)
{
    return plan_count(b->eligible & b->voters) >= b->k ? b->eligible & ~b->voters : 0;
}

static plan_set troubled(const struct budget *b)
{
    plan_set result = faulty(b);
    plan_for_each(m, b->present) result |= has_lost_reserve(b, m) ? plan_one(m) : 0;
    return result;
}

static plan_set optional_members(const struct budget *b) { return troubled(b) | spare_learners(b); }

uint64_t budget_available(const struct budget *b) { return available_despite(b, optional_members(b)); }

/* Returns what would be available once the copies of absent and draining members have been replaced, and all copies
 * have been spread evenly. It is negative if the data does not fit. */
static int64_t evened_without(const struct budget *b, plan_set off)
{
    uint64_t space[RAFT_PEERS_MAX] = {0}, copies = 0;
    const plan_set takers = budget_takers(b) & ~off;
    const unsigned k = (unsigned)min_u64(b->k, plan_count(takers));
    if (!k) return 0;
    plan_for_each(m, takers) space[m] = plan_minus(budget_usable(b, m), b->coded[m]);
    plan_for_each(m, k < b->k ? takers : b->all) copies += plan_minus(b->assigned[m], b->coded[m]);
    return (int64_t)budget_bound(space, takers, k) - (int64_t)(copies / k + b->open_bytes);
}

static int64_t evened(const struct budget *b)
{
    const plan_set takers = budget_takers(b), optional = takers & optional_members(b);
    int64_t most = evened_without(b, 0);
    for (plan_set off = optional; off; off = (plan_set)(off - 1) & optional)
        if (off != takers && evened_without(b, off) > most) most = evened_without(b, off);
    return most;
}

static uint64_t size_on(const struct budget *b, plan_set members)
{
    uint64_t size[RAFT_PEERS_MAX] = {0};
    plan_set known = 0;
    plan_for_each(m, members)
    {
        size[m] = plan_minus(b->members[m].disk_bytes, b->coded[m]);
        if (b->members[m].disk_bytes) known |= plan_one(m);
    }
    if (!known) return 0;
    return b->coded_bytes + budget_bound(size, known, (unsigned)min_u64(b->k, plan_count(known)));
}

uint64_t budget_size(const struct budget *b)
{
    plan_set members = b->eligible & ~b->out;
    return max_u64(size_on(b, members), size_on(b, members & ~b->degraded));
}

plan_set budget_paced(const struct budget *b)
{
    plan_set paced = 0;
    plan_for_each(m, b->complete)
    {
        if (b->members[m].capacity > b->assigned[m] + b->segment_bytes) paced |= plan_one(m);
    }
    return paced;
}

plan_set budget_cramped(const struct budget *b)
{
    plan_set cramped = budget_full(b);
    const uint64_t last_bytes = CRAMPED_SEGMENTS * b->segment_bytes;
    plan_for_each(m, b->reachable) cramped |= b->members[m].free_bytes <= last_bytes ? plan_one(m) : 0;
    /* Moves may use only a part of the system disk that stands in for a lost store. */
    plan_for_each(m, b->degraded) cramped |= budget_room(b, m) ? 0 : plan_one(m);
    return cramped;
}

uint64_t budget_cramped_bytes(const struct budget *b)
{
    return (CRAMPED_SEGMENTS + UNDERSTATED_SEGMENTS) * b->segment_bytes;
}

bool budget_waits_in_vain(const struct budget *b)
{
    plan_set stuck = 0;
    plan_for_each(m, budget_cramped(b) & imposed(b) & b->voters)
    {
        if (b->members[m].free_bytes > b->segment_bytes) continue;
        if (b->transit[m] + b->open_bytes < b->segment_bytes) stuck |= plan_one(m);
    }
    return stuck && plan_count(b->voters & b->present & ~stuck) <= plan_count(b->voters) / 2;
}

/* ---- the cluster as one filesystem ---- */

/* The log adds headers and padding, and leaves up to a sixteenth of each segment unused. On a nearly full disk, it
 * compacts segments in which all that exceeds a thirteenth. */
enum { OVERHEAD_DIVISOR = 12 };

/* One segment is for the last writes in flight, which shortage_space_for() counts twice. */
enum { MARGIN_SEGMENTS = UNDERSTATED_SEGMENTS + 1 };

/* Between statfs and fallocate, the log may take another segment and the mount may get write-back credit. A small disk
 * sets only this fraction aside for the credit, or it would seem full. */
enum { CREDIT_DIVISOR = 16 };

/* Returns the largest value that a majority of the voters reach, if only `members` count. */
static uint64_t reached_by_majority(const struct budget *b, const uint64_t values[RAFT_PEERS_MAX], plan_set members)
{
    uint64_t most = 0;
    plan_for_each(m, members)
    {
        unsigned as_much = 0;
        for (unsigned other = 0; other < b->nmembers; other++)
            as_much += members & b->voters & plan_one(other) && values[other] >= values[m];
        if (as_much > plan_count(b->voters) / 2) most = max_u64(most, values[m]);
    }
    return most;
}

/* As budget_available(), where a majority of the logs limits the space. A member without a report limits nothing. */
static uint64_t available_to_majority(const struct budget *b)
{
    uint64_t rooms[RAFT_PEERS_MAX] = {0};
    plan_for_each(m, b->all)
    {
        const bool is_known = b->present & plan_one(m) && b->members[m].disk_bytes;
        rooms[m] = is_known ? plan_minus(budget_usable(b, m), b->open_bytes) : LOG_CAPACITY_MAX;
    }
    return reached_by_majority(b, rooms, b->all);
}

struct budget_balance budget_balance(const struct budget *b)
{
    uint64_t sizes[RAFT_PEERS_MAX] = {0}, frees[RAFT_PEERS_MAX] = {0}, rooms[RAFT_PEERS_MAX] = {0};
    uint64_t columns = 0;
    bool bounded = b->placing || b->settings.copies != KV_COPIES_ALL || b->settings.min > 1;
    plan_for_each(m, b->all)
    {
        sizes[m] = b->members[m].disk_bytes;
        columns += b->coded[m];
        frees[m] = b->members[m].free_bytes;
        rooms[m] = plan_minus(budget_usable(b, m), b->open_bytes);
    }
    return (struct budget_balance){.bounded = bounded,
                                   .reserves = b->reserves,
                                   .placing = b->placing,
                                   .waits_in_vain = budget_waits_in_vain(b),
                                   .available =
                                       !bounded && b->reserves ? available_to_majority(b) : budget_available(b),
                                   .size = bounded ? budget_size(b) : reached_by_majority(b, sizes, b->present),
                                   .coded_bytes = b->coded_bytes,
                                   .coded_weight = min_u64(columns / max_u64(b->k, 1), b->coded_bytes),
                                   .codes_only_marked = budget_mixes(b),
                                   .log_free = reached_by_majority(b, frees, b->reachable),
                                   .log_room = reached_by_majority(b, rooms, b->reachable),
                                   .segment_bytes = b->segment_bytes};
}

static uint64_t free_bytes(const struct budget_balance *b)
{
    return min_u64(b->placing ? UINT64_MAX : b->log_free, b->bounded || b->reserves ? b->available : UINT64_MAX);
}

/* The same once dead data has been compacted. A reservation takes no disk blocks, so it need not wait for that. */
static uint64_t room_bytes(const struct budget_balance *b)
{
    struct budget_balance compacted = *b;
    compacted.log_free = max_u64(b->log_free, b->log_room);
    return free_bytes(&compacted);
}

uint64_t budget_compacted_room(const struct budget_balance *b) { return room_bytes(b); }

/* ---- what deletions achieve ---- */

void budget_look_ahead(struct budget_balance *balance, const struct budget *b, bool data_moves)
{
    uint64_t capacities[RAFT_PEERS_MAX] = {0};
    plan_for_each(m, b->all) capacities[m] = budget_usable(b, m);
    const int64_t in_the_end = evened(b);
    if (data_moves && in_the_end > 0 && plan_count(budget_takers(b)) > b->k)
        balance->available = max_u64(balance->available, (uint64_t)in_the_end);
    balance->debt = 0;
    if (balance->bounded && in_the_end < (int64_t)balance->available)
        balance->debt = (uint64_t)((int64_t)balance->available - in_the_end);
    if (!balance->placing && !balance->log_room)
        balance->debt =
            max_u64(balance->debt, plan_minus(b->open_bytes, reached_by_majority(b, capacities, b->reachable)));
}

/* Data that only snapshots retain is mostly old. As far as parity applies to it, it is therefore taken to be the coded
 * data, which frees less. */
uint64_t budget_gain(const struct budget_balance *b, struct fs_tally dying)
{
    const uint64_t coded = min_u64(b->codes_only_marked ? dying.marked : dying.bytes, b->coded_bytes);
    check(dying.marked <= dying.bytes);
    if (coded) dying.bytes -= (uint64_t)((double)coded * (1 - (double)b->coded_weight / (double)b->coded_bytes));
    return plan_minus(dying.bytes, b->debt);
}

bool budget_makes_up(const struct budget_balance *b, struct fs_tally dying, uint64_t lacking)
{
    return dying.bytes >= b->segment_bytes && budget_gain(b, dying) >= lacking;
}

bool budget_is_better(const struct budget_balance *a, const struct budget_balance *b)
{
    return room_bytes(a) > room_bytes(b) + SHORT_SEGMENTS * b->segment_bytes;
}

/* Deleting a snapshot cannot be undone, so it needs evidence: the cluster must be as short of space once other
 * programs have given theirs back. A member in trouble can also stop writes in ways that the budget does not show. */
bool budget_keeps_snapshots(const struct budget *b, plan_set given_up)
{
    const plan_set awaited = b->all & ~b->witnesses & ~given_up & (~b->reachable | b->degraded | ~b->eligible);
    if (awaited || budget_waits_in_vain(b)) return true;
    struct budget relieved = *b;
    plan_for_each(m, imposed(b))
    {
        relieved.members[m].capacity = max_u64(b->members[m].capacity, b->members[m].disk_bytes);
    }
    struct budget_balance best = budget_balance(&relieved), present = budget_balance(b);
    best.log_free = present.log_free = 0; /* The reports do not show the newest writes. */
    const struct budget_balance none = {.segment_bytes = b->segment_bytes};
    return budget_is_better(&best, (troubled(b) | undersized(b)) & ~b->witnesses & ~given_up ? &none : &present);
}

uint64_t budget_available_without_residents(const struct budget *b)
{
    plan_set residents = 0;
    plan_for_each(m, b->present) residents |= b->members[m].shortage.cause == SHORTAGE_BY_RESIDENTS ? plan_one(m) : 0;
    uint64_t most = 0;
    for (plan_set off = residents; off; off = (plan_set)(off - 1) & residents) {
        if (plan_count(b->voters & b->reachable & ~off) <= plan_count(b->voters) / 2) continue;
        most = max_u64(most, available_despite(b, optional_members(b) | off));
    }
    return most && most > budget_available(b) + SHORT_SEGMENTS * b->segment_bytes ? most : 0;
}

/* ---- df and admission ---- */

/* Returns the free space that is needed to write the reserved bytes and `more`. */
static uint64_t held_back(const struct budget_balance *b, uint64_t more)
{
    uint64_t reserved = b->promised.reserved + more;
    return reserved ? reserved + reserved / OVERHEAD_DIVISOR + MARGIN_SEGMENTS * b->segment_bytes : 0;
}

static uint64_t pending_bytes(const struct budget_balance *b) { return b->promised.in_flight + b->promised.credit; }

uint64_t budget_unreserved(const struct budget_balance *b) { return plan_minus(free_bytes(b), held_back(b, 0)); }

static uint64_t reservable(const struct budget_balance *b, uint64_t space, uint64_t pending)
{
    if (b->waits_in_vain) return 0; /* The holders may have space, but no write gets through the logs. */
    uint64_t slack = b->segment_bytes + min_u64(KV_LEASE_CREDIT, space / CREDIT_DIVISOR);
    uint64_t left = plan_minus(space, slack + pending + MARGIN_SEGMENTS * b->segment_bytes);
    uint64_t all = left / (OVERHEAD_DIVISOR + 1) * OVERHEAD_DIVISOR; /* the inverse of held_back() */
    return plan_minus(all, b->promised.reserved);
}

struct kv_statfs budget_df(const struct budget_balance *b)
{
    struct kv_statfs df = {.total = b->size, .avail = reservable(b, free_bytes(b), pending_bytes(b))};
    /* A member that is away limits the size, but not what can be written now. */
    if (b->bounded) df.total = max_u64(df.total, df.avail);
    return df;
}

uint64_t budget_offer(const struct budget_balance *b, struct fs_tally returning)
{
    uint64_t room = room_bytes(b);
    return reservable(b, room + min_u64(budget_gain(b, returning), UINT64_MAX - room), 0);
}

static bool copies_fit(const struct budget_balance *b, uint64_t bytes)
{
    return !(b->bounded || b->reserves) || !shortage_refuses(b->available, bytes);
}

bool budget_fits(const struct budget_balance *b, uint64_t bytes)
{
    uint64_t needed = pending_bytes(b) + bytes;
    if (!copies_fit(b, needed)) return false;
    return !b->promised.reserved || needed + b->unreported / OVERHEAD_DIVISOR + held_back(b, 0) <= room_bytes(b);
}

bool budget_refuses_writes(const struct budget_balance *b)
{
    uint64_t large = min_u64(KV_DATA_MAX, b->segment_bytes);
    return shortage_refuses(budget_unreserved(b), b->promised.credit + large) && !budget_df(b).avail;
}

/* Write-back credit is granted only from unreserved space, so it does not count against these writes. */
bool budget_fits_reserved(const struct budget_balance *b, uint64_t bytes)
{
    return copies_fit(b, b->promised.in_flight + bytes);
}

bool budget_fits_reservation(const struct budget_balance *b, uint64_t bytes, uint64_t reserves)
{
    uint64_t needed = pending_bytes(b) + bytes;
    return copies_fit(b, needed) && (!reserves || needed + held_back(b, reserves) <= room_bytes(b));
}

uint64_t budget_unbacked(const struct budget_balance *b)
{
    return min_u64(b->promised.reserved, plan_minus(held_back(b, 0), room_bytes(b)));
}

bool budget_has_margin(const struct budget_balance *b, uint64_t bytes, uint64_t reserves)
{
    uint64_t margin = max_u64(held_back(b, reserves), MARGIN_SEGMENTS * b->segment_bytes);
    return shortage_space_for(pending_bytes(b) + bytes) + b->unreported / OVERHEAD_DIVISOR + margin <= room_bytes(b);
}

uint64_t budget_shortfall(const struct budget_balance *b, uint64_t bytes, uint64_t reserves)
{
    return plan_minus(shortage_space_for(bytes) + held_back(b, reserves), room_bytes(b));
}
