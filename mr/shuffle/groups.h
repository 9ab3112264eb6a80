/* groups.h - the hash table in which map and reduce tasks add up the rows of each key.
 *
 * A group, and a row on its way in, is some 64-bit words: a head, the key padded with zeros to two words or more, and
 * the state. The head has the length of the key, and the decimal places of each value. The state has the rows, and then
 * the sums, counts, minima and maxima of the values, but only the kinds that some figure needs.
 *
 * When a sum would overflow, or a time has another layout, the row starts a further group of its key, a twin. The
 * job's reducer joins twins. */
#ifndef QFS_MR_SHUFFLE_GROUPS_H
#define QFS_MR_SHUFFLE_GROUPS_H

#include "mr/job/totals.h"

#define MR_INLINE static inline __attribute__((always_inline))

#define GROUP_WORD        sizeof(uint64_t)
#define GROUP_KEY_MAX     UINT16_MAX
#define GROUP_LENGTH_BITS 16U
#define GROUP_SCALE_BITS  5U
#define GROUP_SCALE_MAX   31
#define GROUP_VALUES_MAX  9U /* Their scales fill the head. */
#define GROUP_WORDS_MAX   (3 + GROUP_KEY_MAX / GROUP_WORD + (size_t)4 * GROUP_VALUES_MAX)
#define GROUP_EXTREME_MAX (INT64_MAX >> (GROUP_SCALE_BITS + 1))
#define GROUP_FIRST       4U /* the position of the first; groups of four words then never span two cache lines */
#define GROUP_BATCH_ROWS  64U
#define GROUP_BATCH_WORDS 2048U

/* The offsets in a state. The sums start at `has_rows`, and a kind that is absent has no words. */
struct mr_shape {
    uint32_t values, counts, minima, maxima, words;
    uint32_t head_bytes; /* that are in use */
    bool has_rows;
};

/* A group of this shape is only its key. */
#define MR_SHAPE_OF_SET ((struct mr_shape){.head_bytes = GROUP_LENGTH_BITS / 8})

struct mr_groups {
    struct mr_shape shape;
    uint64_t *heap, *slots; /* A slot has 32 bits of a hash above the position of its group. 0 is free. */
    size_t memory, used;    /* the budget in bytes, and the words in the heap */
    size_t slots_n, count;  /* `count` has the groups since the slots were last cleared */
    bool has_twins;
    size_t batch_n, batch_used;
    struct {
        uint32_t hash, at;
    } rows[2 * GROUP_BATCH_ROWS];
    uint64_t batch[(size_t)2 * GROUP_BATCH_WORDS + GROUP_WORDS_MAX];
};

MR_INLINE size_t group_key_bytes(const uint64_t *g) { return (uint16_t)g[0]; }
MR_INLINE size_t group_key_words(size_t bytes) { return bytes <= 2 * GROUP_WORD ? 2 : (bytes - 1) / GROUP_WORD + 1; }
MR_INLINE size_t group_state_at(const uint64_t *g) { return 1 + group_key_words(group_key_bytes(g)); }
MR_INLINE struct slice group_key(const uint64_t *g) { return slice_of(g + 1, group_key_bytes(g)); }
MR_INLINE unsigned group_scale_shift(size_t value) { return (unsigned)(GROUP_LENGTH_BITS + GROUP_SCALE_BITS * value); }
MR_INLINE uint8_t group_scale(const uint64_t *g, size_t value)
{
    return g[0] >> group_scale_shift(value) & GROUP_SCALE_MAX;
}

/* An extreme has the scale of its group, above the places that it was written with. So one comparison also lets the
 * more precise of equal numbers win. */
MR_INLINE int64_t group_extreme(struct mr_term term, bool is_min)
{
    if (term.scale == MR_TERM_EMPTY) return is_min ? INT64_MAX : INT64_MIN;
    return term.units * (GROUP_SCALE_MAX + 1) + (is_min ? GROUP_SCALE_MAX - term.scale : term.scale);
}

MR_INLINE uint64_t group_mix(uint64_t a, uint64_t b)
{
    unsigned __int128 product = (unsigned __int128)(a ^ 0x9e3779b97f4a7c15ULL) * (b ^ 0xd1b54a32d192ed03ULL);
    return (uint64_t)product ^ (uint64_t)(product >> 64);
}

/* The highest 16 bits choose a bucket, and the next 32 a slot. It is not seeded, so hostile input can make it slow. */
MR_INLINE uint64_t group_hash(const uint64_t *g)
{
    uint64_t hash = group_mix(g[1], g[2] + group_key_bytes(g));
    for (size_t i = 3, end = group_state_at(g); i < end; i += 2) hash = group_mix(g[i], g[i + (i + 1 < end)] ^ hash);
    return (hash ^ hash >> 32) * 0x9e3779b97f4a7c15ULL;
}

/* Returns a word of the mask for the first `bytes` of sixteen. */
MR_INLINE uint64_t group_mask(size_t bytes, size_t word)
{
    static const uint8_t ones[4 * GROUP_WORD] = {[0 ... 2 * GROUP_WORD - 1] = UINT8_MAX};
    return load_u64(ones + 2 * GROUP_WORD - bytes + word * GROUP_WORD);
}

/* Writes the key of a row. Reading beyond a short key is harmless within its page, or where 16 bytes follow it. */
MR_INLINE void group_put_key(uint64_t *g, struct slice key, bool has_margin)
{
#if !defined(__SANITIZE_ADDRESS__)
    const uintptr_t page = 4096;
    has_margin = has_margin || (key.n && (uintptr_t)key.p % page <= page - 2 * GROUP_WORD);
#endif
    if (__builtin_expect(key.n <= 2 * GROUP_WORD && has_margin, true)) {
        g[1] = load_u64(key.p) & group_mask(key.n, 0);
        g[2] = load_u64(key.p + GROUP_WORD) & group_mask(key.n, 1);
    } else if (key.n > 2 * GROUP_WORD) {
        size_t last = group_key_words(key.n);
        for (size_t i = 1; i < last; i++) g[i] = load_u64(key.p + (i - 1) * GROUP_WORD);
        g[last] = load_u64(key.p + key.n - GROUP_WORD) >> 8 * (last * GROUP_WORD - key.n);
    } else {
        g[1] = g[2] = 0;
        for (size_t i = 0; i < key.n; i++) ((uint8_t *)(g + 1))[i] = key.p[i];
    }
}

/* Copies the key with its padding, and returns the end of the key. */
MR_INLINE uint8_t *group_copy_key(uint8_t *to, const uint64_t *g)
{
    memcpy(to, g + 1, 2 * GROUP_WORD);
    for (size_t i = 3, end = group_state_at(g); i < end; i++) store_u64(to + (i - 1) * GROUP_WORD, g[i]);
    return to + group_key_bytes(g);
}

/* A row is built here, and then pushed. */
MR_INLINE uint64_t *groups_next_row(struct mr_groups *t) { return t->batch + t->batch_used; }

/* Returns true if the batch is full, and must be settled before the next row. */
MR_INLINE bool groups_push(struct mr_groups *t, const uint64_t *row, size_t words)
{
    uint32_t hash = (uint32_t)(group_hash(row) >> 16);
    __builtin_prefetch(&t->slots[hash & (t->slots_n - 1)]);
    t->rows[t->batch_n].hash = hash;
    t->rows[t->batch_n].at = (uint32_t)t->batch_used;
    t->batch_used += words;
    return ++t->batch_n == GROUP_BATCH_ROWS || t->batch_used >= GROUP_BATCH_WORDS;
}

/* Returns the shape for the figures of a summary, or for the reducer sum, count, min, max or mean. */
struct mr_shape mr__shape_of(const struct format *f);
/* Returns the function of such a reducer. */
enum mr_function mr__function_of(const struct format *f);

struct mr_groups *mr__groups_new(struct mr_shape shape, uint64_t memory);
/* `t` may be NULL. */
void mr__groups_free(struct mr_groups *t);
/* Adds the rows of the batch. Returns true if the table must be cleared before the next batch, given that the caller
 * needs `more` bytes of the budget. */
bool mr__groups_settle(struct mr_groups *t, size_t more);
/* Returns the one word of a key's state, which starts as 0. The table takes no batches then, but is still settled
 * after each new key. */
uint64_t *mr__groups_find(struct mr_groups *t, struct slice key);
/* Keeps the groups up to the position `used`, but no later row finds them. */
void mr__groups_forget(struct mr_groups *t, size_t used);

/* Sets a figure of a group. Returns false if that is empty or a mean. */
bool mr__group_figure(const struct mr_shape *s, const uint64_t *g, const struct mr_figure *f, struct mr_term *out);
/* Returns the totals of a value. The parts that no figure needs are arbitrary. Those of times must be freed. */
struct mr_totals mr__group_totals(const struct mr_shape *s, const uint64_t *g, size_t value);
/* Appends the value of the pair in which the job's reducer gets these totals. */
void mr__put_totals(const struct format *f, uint64_t rows, struct mr_totals *totals, struct buf *out);
/* Returns that value for a group. It lies in `space`. */
struct slice mr__group_value(const struct format *f, const struct mr_shape *s, const uint64_t *g, struct buf *space);

/* group_sort.c: sorts the `count` groups in the heap by their keys. `items` has room for twice as many words, and gets
 * their positions in the bits of the returned mask. */
uint64_t mr__groups_sort(const struct mr_groups *t, uint64_t *items, size_t count);

#endif
