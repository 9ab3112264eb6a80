/* census.c - see census.h. */
#include "kv/space/census.h"

bool census_next(const struct census *c, struct census_part *part)
{
    enum { SETTLED, FRESH }; /* Each further array has the number of its K. */
    for (unsigned array = part->next / PLAN_SETS, set = part->next % PLAN_SETS; array <= BAND_K_MAX; array++, set = 0) {
        const uint64_t *bytes = array == SETTLED ? c->settled
                                : array == FRESH ? c->fresh
                                                 : c->coded[array - BAND_K_MIN];
        while (set <= c->budget.all && !bytes[set]) set++;
        if (set > c->budget.all) continue;
        *part = (struct census_part){.bytes = bytes[set],
                                     .members = (plan_set)set,
                                     .k = array < BAND_K_MIN ? 0 : array,
                                     .is_fresh = array == FRESH,
                                     .next = array * PLAN_SETS + set + 1};
        return true;
    }
    return false;
}

uint64_t census_total(const struct census *c)
{
    uint64_t total = 0;
    census_for_each(part, c) total += part.bytes;
    return total;
}

uint64_t census_coded(const struct census *c)
{
    uint64_t total = 0;
    census_for_each(part, c) total += part.k ? part.bytes : 0;
    return total;
}

/* Without a storage member, k is 0 and nothing is dropped. */
void census_count(const struct census *c, plan_set members, uint64_t bytes_by_copies[RAFT_PEERS_MAX + 1])
{
    memset(bytes_by_copies, 0, (RAFT_PEERS_MAX + 1) * sizeof *bytes_by_copies);
    census_for_each(part, c)
    {
        unsigned copies = census_copies(&part, members);
        bytes_by_copies[part.is_fresh && c->budget.k ? min_u64(copies, c->budget.k) : copies] += part.bytes;
    }
}

void census_spread(uint64_t by_set[PLAN_SETS], uint64_t bytes, plan_set members, unsigned holders)
{
    plan_set sets[PLAN_SETS];
    unsigned count = 0;
    for (plan_set set = 0; set <= members; set++)
        if (!(set & ~members) && plan_count(set) == min_u64(holders, plan_count(members))) sets[count++] = set;
    for (unsigned i = 0; i < count; i++) by_set[sets[i]] += bytes / count + (i < bytes % count);
}

/* ---- the encoding ---- */

/* The order on the wire. */
#define MEMBER(field) offsetof(struct plan_member, field)
static const size_t flags[] = {MEMBER(voter),     MEMBER(witness), MEMBER(out),      MEMBER(draining), MEMBER(leaving),
                               MEMBER(reachable), MEMBER(present), MEMBER(complete), MEMBER(degraded), MEMBER(stalled)};
#define NFLAGS (sizeof flags / sizeof *flags)

/* The shortage follows the flags. Releases up to 0.7.0 know only its first bit, and derive the rest from free_bytes. */
enum { IMPOSED_BIT = NFLAGS, MEMORY_BIT, CAUSE_SHIFT, CAUSE_MASK = 3 };

static uint32_t bits_of(struct shortage s)
{
    return (uint32_t)shortage_is_imposed(s) << IMPOSED_BIT | (uint32_t)s.memory << MEMORY_BIT | s.cause << CAUSE_SHIFT;
}

static struct shortage shortage_in(uint32_t bits)
{
    struct shortage s = {.cause = bits >> CAUSE_SHIFT & CAUSE_MASK, .memory = bits >> MEMORY_BIT & 1};
    if (bits >> IMPOSED_BIT & 1 && !shortage_is_imposed(s)) s.cause = SHORTAGE_BY_OTHERS;
    return s;
}

static void put_member(struct buf *out, const struct budget *b, unsigned m)
{
    const struct plan_member *member = &b->members[m];
    uint32_t bits = bits_of(member->shortage);
    for (unsigned i = 0; i < NFLAGS; i++) bits |= *(const bool *)((const char *)member + flags[i]) ? 1u << i : 0;
    put_u64(out, member->id);
    put_u32(out, bits);
    put_u64(out, member->capacity);
    put_u64(out, member->disk_bytes);
    put_u64(out, member->free_bytes);
    put_u64(out, b->assigned[m]);
    put_u64(out, b->transit[m]);
}

static void get_member(struct reader *in, struct budget *b, unsigned m)
{
    struct plan_member *member = &b->members[m];
    member->id = get_u64(in);
    uint32_t bits = get_u32(in);
    for (unsigned i = 0; i < NFLAGS; i++) *(bool *)((char *)member + flags[i]) = bits >> i & 1;
    member->capacity = get_u64(in);
    member->disk_bytes = get_u64(in);
    member->shortage = shortage_in(bits);
    budget_set_free(b, m, get_u64(in));
    b->assigned[m] = get_u64(in);
    b->transit[m] = get_u64(in);
    in->bad |= member->complete > member->reachable || member->reachable > member->present;
}

static void put_sets(struct buf *out, const uint64_t bytes[PLAN_SETS])
{
    uint32_t count = 0;
    for (unsigned set = 0; set < PLAN_SETS; set++) count += bytes[set] > 0;
    put_u32(out, count);
    for (unsigned set = 0; set < PLAN_SETS; set++) {
        if (!bytes[set]) continue;
        put_u32(out, set);
        put_u64(out, bytes[set]);
    }
}

static void get_sets(struct reader *in, unsigned nmembers, uint64_t bytes[PLAN_SETS])
{
    for (uint32_t count = get_u32(in); count && !in->bad; count--) {
        uint32_t set = get_u32(in);
        in->bad |= set >> nmembers != 0;
        if (!in->bad) bytes[set] = get_u64(in);
    }
}

/* Releases up to 0.10.0 know only copies. Coded data fails exactly like data whose equivalent copies are on every
 * choice of its holders, so each choice gets at least one byte. */
static void put_settled_as_copies(struct buf *out, const struct census *c)
{
    uint64_t bytes[PLAN_SETS];
    memcpy(bytes, c->settled, sizeof bytes);
    census_for_each(part, c)
    {
        if (!part.k) continue;
        census_spread(bytes, max_u64(part.bytes, PLAN_SETS), part.members, census_copies(&part, part.members));
    }
    put_sets(out, bytes);
}

static void put_parity(struct buf *out, const struct census *c)
{
    kv_parity_encode(c->budget.settings.parity, out);
    for (unsigned m = 0; m < c->budget.nmembers; m++) put_u64(out, c->budget.members[m].usual_bytes);
    put_sets(out, c->settled);
    for (unsigned k = BAND_K_MIN; k <= BAND_K_MAX; k++) put_sets(out, c->coded[k - BAND_K_MIN]);
}

static void get_parity(struct reader *in, struct census *c)
{
    c->budget.settings.parity = kv_parity_decode(in);
    for (unsigned m = 0; m < c->budget.nmembers; m++) c->budget.members[m].usual_bytes = get_u64(in);
    memset(c->settled, 0, sizeof c->settled);
    get_sets(in, c->budget.nmembers, c->settled);
    for (unsigned k = BAND_K_MIN; k <= BAND_K_MAX; k++) get_sets(in, c->budget.nmembers, census_sets(c, k));
}

void census_encode(const struct census *c, struct buf *out)
{
    const struct budget *b = &c->budget;
    put_u32(out, b->settings.copies);
    put_u32(out, b->settings.min);
    put_u32(out, b->settings.out_after_s);
    put_u32(out, b->settings.recorded);
    put_u8(out, b->has_bands);
    put_u64(out, b->open_bytes);
    put_u64(out, b->segment_bytes);
    put_u64(out, b->band_bytes_max);
    put_u64(out, c->promised.reserved);
    put_u64(out, c->promised.in_flight);
    put_u64(out, c->promised.credit);
    put_u32(out, b->nmembers);
    for (unsigned m = 0; m < b->nmembers; m++) put_member(out, b, m);
    put_settled_as_copies(out, c);
    put_sets(out, c->fresh);
    if (b->settings.parity.on || census_coded(c)) put_parity(out, c);
}

/* A later release may append fields. */
int census_decode(struct slice in, struct census *out)
{
    struct reader r = reader_of(in);
    struct budget *b = &out->budget;
    *out = (struct census){0};
    b->settings.copies = get_u32(&r);
    b->settings.min = get_u32(&r);
    b->settings.out_after_s = get_u32(&r);
    b->settings.recorded = get_u32(&r);
    b->has_bands = get_u8(&r);
    b->open_bytes = get_u64(&r);
    b->segment_bytes = get_u64(&r);
    b->band_bytes_max = get_u64(&r);
    out->promised.reserved = get_u64(&r);
    out->promised.in_flight = get_u64(&r);
    out->promised.credit = get_u64(&r);
    b->nmembers = get_u32(&r);
    if (b->nmembers > RAFT_PEERS_MAX) return QE_FRAME;
    for (unsigned m = 0; m < b->nmembers; m++) get_member(&r, b, m);
    get_sets(&r, b->nmembers, out->settled);
    get_sets(&r, b->nmembers, out->fresh);
    if (!r.bad && reader_left(&r)) get_parity(&r, out);
    if (r.bad || kv_copies_problem(&b->settings)) return QE_FRAME;
    budget_derive(b);
    return 0;
}
