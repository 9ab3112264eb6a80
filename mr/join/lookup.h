/* lookup.h - the hash table of a join in memory. A key may have several values, which keep their order. Its size is
 * known in advance, so it never grows. */
#ifndef QFS_MR_JOIN_LOOKUP_H
#define QFS_MR_JOIN_LOOKUP_H

#include "mr/job/join.h"

/* A zeroed one is closed. */
struct mr_lookup {
    uint64_t *slots;
    uint64_t slots_n, rows_left;
    uint8_t *entries;
    uint64_t used, capacity;
};

void mr__lookup_open(struct mr_lookup *lookup, uint64_t rows, uint64_t bytes);
void mr__lookup_close(struct mr_lookup *lookup);

static inline uint64_t mr__lookup_hash(struct slice key) { return hash64(0, key.p, key.n); }

/* Most of the time of a search is spent waiting for memory. A caller with several keys can wait for all at once, if it
 * calls the first function for each of them, and then the second. */
void mr__lookup_prefetch_slot(const struct mr_lookup *lookup, uint64_t hash);
void mr__lookup_prefetch_entry(const struct mr_lookup *lookup, uint64_t hash);

/* Returns false if the pair exceeds what the table was opened for. */
bool mr__lookup_add(struct mr_lookup *lookup, uint64_t hash, struct slice key, struct slice value);

struct mr_matches {
    const uint8_t *entries, *next, *last; /* `next` is NULL at the end */
};

struct mr_matches mr__lookup_find(const struct mr_lookup *lookup, uint64_t hash, struct slice key);

static inline bool mr__matches_next(struct mr_matches *matches, struct slice *value)
{
    const uint8_t *entry = matches->next;
    if (!entry) return false;
    const uint8_t *lengths = entry + MR_LOOKUP_LINK_BYTES;
    *value = slice_of(entry + MR_LOOKUP_HEAD_BYTES + load_u32(lengths), load_u32(lengths + sizeof(uint32_t)));
    matches->next = entry == matches->last ? NULL : matches->entries + load_u64(entry);
    return true;
}

#endif
