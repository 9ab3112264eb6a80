/* claims.c - see claims.h. Offsets are hashes already, so they index the table directly. */
#include "mount/ops/claims.h"

#include <stdlib.h>

#define FIRST_CAPACITY 32u

void claims__free(struct offset_claims *set)
{
    free(set->slots);
    *set = (struct offset_claims){0};
}

static struct offset_claim *slot_of(const struct offset_claims *set, uint32_t offset)
{
    size_t mask = set->capacity - 1, i = offset & mask;
    while (set->slots[i].offset && set->slots[i].offset != offset) i = (i + 1) & mask;
    return &set->slots[i];
}

const struct offset_claim *claims__find(const struct offset_claims *set, uint32_t offset)
{
    const struct offset_claim *slot = set->count ? slot_of(set, offset) : NULL;
    return slot && slot->offset ? slot : NULL;
}

static void grow(struct offset_claims *set)
{
    struct offset_claims larger = {.count = set->count, .capacity = max_u64(2 * set->capacity, FIRST_CAPACITY)};
    larger.slots = xcalloc(larger.capacity, sizeof *larger.slots);
    for (size_t i = 0; i < set->capacity; i++)
        if (set->slots[i].offset) *slot_of(&larger, set->slots[i].offset) = set->slots[i];
    free(set->slots);
    *set = larger;
}

void claims__add(struct offset_claims *set, struct offset_claim claim)
{
    if (set->count >= set->capacity / 5 * 4) grow(set);
    struct offset_claim *slot = slot_of(set, claim.offset);
    check(claim.offset && !slot->offset);
    *slot = claim;
    set->count++;
}
