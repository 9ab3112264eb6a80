/* offsets.c - see offsets.h. A full young generation replaces the old one.
 *
 * Listing in the order of the hashes would need no table here, but a second index in the store. */
#include "mount/ops/offsets.h"

#include <stdlib.h>

#define SLOTS (2 * (size_t)DIR_OFFSETS_KEPT)

/* A record is a u64 directory, a u32 offset, a u8 length and the name. */
enum { AT_OFFSET = 8, AT_LENGTH = 12, AT_NAME = 13 };

static void free_generation(struct offset_generation *g)
{
    free(g->slots);
    buf_free(&g->records);
    *g = (struct offset_generation){0};
}

void offsets__free(struct dir_offsets *t)
{
    for (unsigned i = 0; i < DIR_PAUSED_CLAIMS; i++) offsets__drop_claims(t, &t->paused[i].claims);
    for (int kind = 0; kind < OFFSET_CLASSES; kind++) {
        free_generation(&t->young[kind]);
        free_generation(&t->old[kind]);
    }
}

/* Returns the slot that has the offset, or else the free slot for it. */
static uint32_t *slot_of(const struct offset_generation *g, uint64_t dir, uint32_t offset)
{
    for (size_t i = (hash_mix(dir) + offset) % SLOTS;; i = (i + 1) % SLOTS) {
        if (g->slots[i] == 0) return &g->slots[i];
        const uint8_t *record = g->records.p + g->slots[i] - 1;
        if (load_u32(record + AT_OFFSET) == offset && load_u64(record) == dir) return &g->slots[i];
    }
}

static struct slice find_in(const struct offset_generation *g, uint64_t dir, uint32_t offset)
{
    uint32_t position = g->slots ? *slot_of(g, dir, offset) : 0;
    if (position == 0) return (struct slice){0};
    const uint8_t *record = g->records.p + position - 1;
    return slice_of(record + AT_NAME, record[AT_LENGTH]);
}

struct slice offsets__find(const struct dir_offsets *t, uint64_t dir, uint32_t offset)
{
    struct slice name = {0};
    for (int kind = 0; kind < OFFSET_CLASSES && name.n == 0; kind++) {
        name = find_in(&t->young[kind], dir, offset);
        if (name.n == 0) name = find_in(&t->old[kind], dir, offset);
    }
    return name;
}

void offsets__keep(struct dir_offsets *t, enum offset_class kind, uint64_t dir, uint32_t offset, struct slice name)
{
    struct offset_generation *g = &t->young[kind];
    check(name.n > 0 && name.n <= UINT8_MAX);
    if (slice_eq(find_in(g, dir, offset), name)) return;
    if (g->count == DIR_OFFSETS_KEPT) {
        free_generation(&t->old[kind]);
        t->old[kind] = *g;
        *g = (struct offset_generation){0};
    }
    if (!g->slots) g->slots = xcalloc(SLOTS, sizeof *g->slots);
    *slot_of(g, dir, offset) = (uint32_t)g->records.n + 1;
    g->count++;
    put_u64(&g->records, dir);
    put_u32(&g->records, offset);
    put_u8(&g->records, (uint8_t)name.n);
    put_bytes(&g->records, name);
}

/* ---- claims ---- */

static uint64_t hash_of(struct slice name) { return hash64(0, name.p, name.n); }
static uint32_t fingerprint_of(uint64_t hash) { return (uint32_t)(hash >> 32); }

/* Returns the fingerprint of the name that has the offset from now on. A name in the table keeps its offset. */
static uint32_t claim(struct dir_offsets *t, struct offset_claims *claims, uint64_t dir, struct offset_claim wanted)
{
    const struct offset_claim *earlier = claims__find(claims, wanted.offset);
    if (earlier) return earlier->fingerprint;
    struct slice owner = offsets__find(t, dir, wanted.offset);
    if (owner.n) wanted.fingerprint = fingerprint_of(hash_of(owner));
    t->claim_bytes -= claims__bytes(claims);
    claims__add(claims, wanted);
    t->claim_bytes += claims__bytes(claims);
    return wanted.fingerprint;
}

uint32_t offsets__assign(struct dir_offsets *t, struct offset_claims *claims, uint64_t dir, struct slice name)
{
    uint64_t hash = hash_of(name);
    for (uint32_t fingerprint = fingerprint_of(hash);; hash++) {
        uint32_t offset = DIR_OFFSET_START + 1 + (uint32_t)(hash % (DIR_OFFSET_MAX - DIR_OFFSET_START));
        if (claim(t, claims, dir, (struct offset_claim){offset, fingerprint}) != fingerprint) continue;
        offsets__keep(t, OFFSET_LISTED, dir, offset, name);
        return offset;
    }
}

struct slice offsets__find_claimed(const struct dir_offsets *t, const struct offset_claims *claims, uint64_t dir,
                                   uint32_t offset)
{
    struct slice name = offsets__find(t, dir, offset);
    const struct offset_claim *own = name.n ? claims__find(claims, offset) : NULL;
    return own && own->fingerprint != fingerprint_of(hash_of(name)) ? (struct slice){0} : name;
}

void offsets__drop_claims(struct dir_offsets *t, struct offset_claims *claims)
{
    check(t->claim_bytes >= claims__bytes(claims));
    t->claim_bytes -= claims__bytes(claims);
    claims__free(claims);
}

void offsets__pause_claims(struct dir_offsets *t, struct offset_claims *claims, uint64_t dir)
{
    struct paused_claims *slot = &t->paused[hash_mix(dir) % DIR_PAUSED_CLAIMS];
    offsets__drop_claims(t, &slot->claims);
    *slot = (struct paused_claims){dir, *claims};
    *claims = (struct offset_claims){0};
}

void offsets__resume_claims(struct dir_offsets *t, struct offset_claims *claims, uint64_t dir)
{
    struct paused_claims *slot = &t->paused[hash_mix(dir) % DIR_PAUSED_CLAIMS];
    check(claims->count == 0);
    if (slot->dir != dir) return;
    *claims = slot->claims;
    *slot = (struct paused_claims){0};
}
