/* lookup.c - see lookup.h.
 *
 * An entry is the u64 offset of the next one, u32 key length, u32 value length, key and value. The entries of a key
 * form a ring. A slot is 0, or holds 16 bits of the hash below 1 + the offset of the key's last entry. */
#include "mr/join/lookup.h"

#include "mr/shuffle/arena.h"
#include "mr/job/sorted.h"

#define HASH_BITS 64U
#define TAG_BITS  16U
#define TAG_MASK  ((1U << TAG_BITS) - 1)

void mr__lookup_open(struct mr_lookup *lookup, uint64_t rows, uint64_t bytes)
{
    check(!lookup->slots);
    *lookup = (struct mr_lookup){
        .slots_n = mr__lookup_slots(rows), .rows_left = rows, .capacity = rows * MR_LOOKUP_HEAD_BYTES + bytes};
    lookup->slots = mr__pages_new(mr__lookup_memory(rows, bytes));
    lookup->entries = (uint8_t *)(lookup->slots + lookup->slots_n);
}

void mr__lookup_close(struct mr_lookup *lookup)
{
    mr__pages_free(lookup->slots, lookup->slots_n * sizeof *lookup->slots + lookup->capacity);
    *lookup = (struct mr_lookup){0};
}

static uint64_t home_of(const struct mr_lookup *lookup, uint64_t hash)
{
    return (uint64_t)((unsigned __int128)hash * lookup->slots_n >> HASH_BITS);
}

static uint8_t *entry_of(const struct mr_lookup *lookup, uint64_t slot)
{
    return lookup->entries + (slot >> TAG_BITS) - 1;
}

static struct slice key_of(const uint8_t *entry)
{
    return slice_of(entry + MR_LOOKUP_HEAD_BYTES, load_u32(entry + MR_LOOKUP_LINK_BYTES));
}

/* Returns the first slot from `at` that is empty or has these bits of the hash. One slot is always empty. */
static uint64_t candidate(const struct mr_lookup *lookup, uint64_t at, uint64_t hash)
{
    for (;; at++) {
        if (at == lookup->slots_n) at = 0;
        if (!lookup->slots[at] || ((lookup->slots[at] ^ hash) & TAG_MASK) == 0) return at;
    }
}

static uint64_t *slot_of(const struct mr_lookup *lookup, uint64_t hash, struct slice key)
{
    uint64_t at = candidate(lookup, home_of(lookup, hash), hash);
    while (lookup->slots[at] && !slice_eq(key_of(entry_of(lookup, lookup->slots[at])), key))
        at = candidate(lookup, at + 1, hash);
    return &lookup->slots[at];
}

void mr__lookup_prefetch_slot(const struct mr_lookup *lookup, uint64_t hash)
{
    __builtin_prefetch(&lookup->slots[home_of(lookup, hash)]);
}

void mr__lookup_prefetch_entry(const struct mr_lookup *lookup, uint64_t hash)
{
    uint64_t slot = lookup->slots[candidate(lookup, home_of(lookup, hash), hash)];
    if (!slot) return;
    __builtin_prefetch(entry_of(lookup, slot));
    __builtin_prefetch(entry_of(lookup, slot) + MR_LOOKUP_HEAD_BYTES);
}

bool mr__lookup_add(struct mr_lookup *lookup, uint64_t hash, struct slice key, struct slice value)
{
    uint64_t offset = lookup->used;
    uint64_t size = MR_LOOKUP_HEAD_BYTES + key.n + value.n;
    check(key.n <= UINT32_MAX && value.n <= UINT32_MAX);
    if (lookup->rows_left == 0 || size > lookup->capacity - offset) return false;
    uint8_t *entry = lookup->entries + offset;
    uint64_t *slot = slot_of(lookup, hash, key);
    record_store(entry + MR_LOOKUP_LINK_BYTES, key, value);
    store_u64(entry, *slot ? load_u64(entry_of(lookup, *slot)) : offset);
    if (*slot) store_u64(entry_of(lookup, *slot), offset);
    *slot = (offset + 1) << TAG_BITS | (hash & TAG_MASK);
    lookup->used += size;
    lookup->rows_left--;
    return true;
}

struct mr_matches mr__lookup_find(const struct mr_lookup *lookup, uint64_t hash, struct slice key)
{
    uint64_t slot = *slot_of(lookup, hash, key);
    if (!slot) return (struct mr_matches){0};
    const uint8_t *last = entry_of(lookup, slot);
    return (struct mr_matches){lookup->entries, lookup->entries + load_u64(last), last};
}
