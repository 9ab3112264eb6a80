/* census.c - see census.h. */
#include "kv/space/census.h"

#include "base/codec.h"

bool census_next(const struct census *c, struct census_part *part)
{
    enum { SETTLED, FRESH, CODED, CODES = BAND_K_MAX - BAND_K_MIN + 1, MARKED = CODED + CODES, END = MARKED + CODES };
    for (unsigned array = part->next / PLAN_SETS, set = part->next % PLAN_SETS; array < END; array++, set = 0) {
        const uint64_t *bytes = array == SETTLED ? c->settled
                                : array == FRESH ? c->fresh
                                : array < MARKED ? c->coded[array - CODED]
                                                 : c->marked[array - MARKED];
        while (set <= c->budget.all && !bytes[set]) set++;
        if (set > c->budget.all) continue;
        *part = (struct census_part){.bytes = bytes[set],
                                     .members = (plan_set)set,
                                     .k = array < CODED ? 0 : BAND_K_MIN + (array - CODED) % CODES,
                                     .is_fresh = array == FRESH,
                                     .is_marked = array >= MARKED,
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

/* The shortage follows the flags and one unused bit. */
enum { MEMORY_BIT = NFLAGS + 1, CAUSE_SHIFT, CAUSE_MASK = 3 };

static void code_bits(struct codec c, struct plan_member *member)
{
    uint32_t bits = (uint32_t)member->shortage.memory << MEMORY_BIT | member->shortage.cause << CAUSE_SHIFT;
    for (unsigned i = 0; i < NFLAGS; i++) bits |= *(const bool *)((const char *)member + flags[i]) ? 1u << i : 0;
    code_u32(c, bits);
    if (!c.reads) return;
    for (unsigned i = 0; i < NFLAGS; i++) *(bool *)((char *)member + flags[i]) = bits >> i & 1;
    member->shortage = (struct shortage){.cause = bits >> CAUSE_SHIFT & CAUSE_MASK, .memory = bits >> MEMORY_BIT & 1};
}

static void code_member(struct codec c, struct budget *b, unsigned m)
{
    struct plan_member *member = &b->members[m];
    code_u64(c, member->id);
    code_bits(c, member);
    code_u64(c, member->capacity);
    code_u64(c, member->disk_bytes);
    code_u64(c, member->free_bytes);
    if (c.reads) budget_set_free(b, m, member->free_bytes);
    code_u64(c, b->assigned[m]);
    code_u64(c, b->transit[m]);
    codec_expect(c, member->complete <= member->reachable && member->reachable <= member->present);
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

static void code_sets(struct codec c, unsigned nmembers, uint64_t bytes[PLAN_SETS])
{
    if (c.reads)
        get_sets(c.in, nmembers, bytes);
    else
        put_sets(c.out, bytes);
}

/* The settled bytes come again, because release 0.12.0 counts coded data among the first ones. */
static void code_parity(struct codec c, struct census *census)
{
    struct budget *b = &census->budget;
    if (c.reads)
        b->settings.parity = kv_parity_decode(c.in);
    else
        kv_parity_encode(b->settings.parity, c.out);
    for (unsigned m = 0; m < b->nmembers; m++) code_u64(c, b->members[m].usual_bytes);
    if (c.reads) memset(census->settled, 0, sizeof census->settled);
    code_sets(c, b->nmembers, census->settled);
    for (unsigned k = BAND_K_MIN; k <= BAND_K_MAX; k++) {
        uint64_t both[PLAN_SETS], *coded = census_sets(census, k, false);
        for (unsigned set = 0; set < PLAN_SETS; set++) both[set] = coded[set] + census_sets(census, k, true)[set];
        code_sets(c, b->nmembers, c.reads ? coded : both);
    }
}

/* The columns of mixed bands come again, because release 0.12.0 has to count them among the coded data. */
static void code_marks(struct codec c, struct census *census)
{
    struct budget *b = &census->budget;
    code_u32(c, b->settings.parity.volume_parities);
    code_u8(c, b->has_parity_volume);
    code_u64(c, b->marked_bytes);
    for (unsigned k = BAND_K_MIN; k <= BAND_K_MAX; k++) {
        uint64_t *marked = census_sets(census, k, true), *coded = census_sets(census, k, false);
        code_sets(c, b->nmembers, marked);
        for (unsigned set = 0; c.reads && set < PLAN_SETS; set++)
            if (codec_expect(c, marked[set] <= coded[set])) coded[set] -= marked[set];
    }
}

static void code_census(struct codec c, struct census *census)
{
    struct budget *b = &census->budget;
    code_u32(c, b->settings.copies);
    code_u32(c, b->settings.min);
    code_u32(c, b->settings.out_after_s);
    code_u32(c, b->settings.recorded);
    code_u8(c, b->has_bands);
    code_u64(c, b->open_bytes);
    code_u64(c, b->segment_bytes);
    code_u64(c, b->band_bytes_max);
    code_u64(c, census->promised.reserved);
    code_u64(c, census->promised.in_flight);
    code_u64(c, census->promised.credit);
    code_u32(c, b->nmembers);
    if (!codec_expect(c, b->nmembers <= RAFT_PEERS_MAX)) return;
    for (unsigned m = 0; m < b->nmembers; m++) code_member(c, b, m);
    code_sets(c, b->nmembers, census->settled);
    code_sets(c, b->nmembers, census->fresh);
    const bool has_marks = budget_mixes(b) || b->has_parity_volume || b->marked_bytes || b->may_reserve;
    if (codec_has(c, b->settings.parity.on || census_coded(census) || has_marks)) code_parity(c, census);
    if (codec_has(c, has_marks)) code_marks(c, census);
    if (codec_has(c, b->may_reserve)) code_u8(c, b->may_reserve);
}

void census_encode(const struct census *c, struct buf *out) { ENCODE(code_census, c, out); }

/* A later release may append fields. */
int census_decode(struct slice in, struct census *out)
{
    struct reader r = reader_of(in);
    if (!DECODE(code_census, out, &r) || kv_copies_problem(&out->budget.settings)) return QE_FRAME;
    budget_derive(&out->budget);
    return 0;
}
