/* groups.c - see groups.h. The groups lie one after the other in a heap. A slot has half of a key's hash and the
 * position of its group. Rows are added in batches, so that they wait for the memory together.
 *
 * A large table gains nothing while keys rarely repeat. After such a trial, each row becomes a pair until the next one.
 */
#include "mr/tables/groups.h"

#include <stdlib.h>

#include "mr/shuffle/table.h"
#include "mr/tables/varint.h"
#include "mr/util.h"

#define BATCH_ROWS   64U
#define BATCH_BYTES  (64UL * KIB)
#define FIRST_SLOTS  2048U
#define CACHED_SLOTS 16384U /* A table up to this size needs no prefetching. */
#define TRIAL_ROWS   30000U
#define HITS_MIN     (TRIAL_ROWS / 16) /* Fewer suggest millions of keys, which is more than a split has rows. */
#define PAUSE_ROWS   240000U           /* A table with fewer groups is cheap, and its keys may come in cycles. */
#define FIRST_HEAP   (256UL * KIB)
#define MEMORY_MAX   (1024UL * MIB) /* Positions have 32 bits. */
#define WORD         sizeof(uint64_t)

/* Its key follows the totals, padded with zeros to whole words. */
struct group {
    uint64_t rows, key_bytes;
    struct mr_totals totals[];
};

struct slot {
    uint32_t hash, key; /* the offset of the key in the heap; 0: the slot is free */
};

struct waiting {
    size_t at, key_bytes; /* in `keys` */
    uint32_t hash;
};

struct mr_groups {
    const struct format *format;
    struct collect *out;
    size_t values_n, head_bytes; /* of each group */
    uint64_t memory, allocated;  /* the limit, and what totals hold outside the heap */
    struct slot *slots;
    size_t slots_n, groups_n;
    size_t trial_rows, trial_groups, pause_rows;
    struct group *single; /* for a row during a pause */
    uint8_t *heap;
    size_t heap_used, heap_size;
    struct waiting batch[BATCH_ROWS];
    size_t batch_n;
    struct mr_term *terms;
    struct buf keys, value;
};

uint64_t mr__groups_memory(const struct job *j)
{
    bool reduces_alike = j->combine && strcmp(j->combine, j->reduce) == 0;
    bool folds = j->format.table.summary > MR_SUMMARY_COUNT && reduces_alike && strcmp(j->map, "identity") == 0;
    return folds || mr__summarizes(&j->format) ? min_u64(j->memory / 2, MEMORY_MAX) : 0;
}

struct mr_groups *mr__groups_new(const struct format *f, uint64_t memory, struct collect *out)
{
    struct mr_groups *g = xmalloc(sizeof *g);
    size_t values_n = mr__summarizes(f) ? f->table.query->values_n : 1;
    check(memory <= MEMORY_MAX);
    *g = (struct mr_groups){.format = f,
                            .out = out,
                            .values_n = values_n,
                            .head_bytes = sizeof(struct group) + values_n * sizeof(struct mr_totals),
                            .memory = memory,
                            .slots = mr__table_pages_new(FIRST_SLOTS * sizeof *g->slots),
                            .slots_n = FIRST_SLOTS,
                            .heap = mr__table_pages_new(FIRST_HEAP),
                            .heap_size = FIRST_HEAP,
                            .terms = xcalloc(BATCH_ROWS * values_n + 1, sizeof *g->terms)};
    g->single = xmalloc(g->head_bytes);
    buf_reserve(&g->value, 1);
    return g;
}

static inline size_t padded(size_t key_bytes) { return key_bytes / WORD * WORD + WORD; }

/* ---- emitting ---- */

static void put_for_reducer(struct mr_groups *g, struct mr_totals *t)
{
    char digits[MR_DECIMAL_MAX];
    enum mr_summary summary = g->format->table.summary;
    if (summary != MR_SUMMARY_MEAN) {
        mr__totals_print(t, summary == MR_SUMMARY_MIN ? MR_MIN : MR_MAX, &g->value);
    } else if (t->count) {
        mr__totals_print(t, MR_SUM, &g->value);
        put_u8(&g->value, '/');
        put_bytes(&g->value, mr__decimal(digits, (int64_t)t->count));
    }
}

static inline void emit_group(struct mr_groups *g, struct group *group, struct slice key)
{
    bool summarizes = mr__summarizes(g->format);
    buf_clear(&g->value);
    if (summarizes) mr__put_varint(&g->value, group->rows);
    for (struct mr_totals *t = group->totals; t < group->totals + g->values_n; t++) {
        if (summarizes)
            mr__totals_encode(&g->value, t);
        else
            put_for_reducer(g, t);
        if (t->rest) mr__totals_free(t);
    }
    mr__collect_pair(g->out, key, buf_slice(&g->value));
}

static void emit_groups(struct mr_groups *g)
{
    uint64_t rows = 0;
    for (size_t at = 0; at < g->heap_used;) {
        struct group *group = (struct group *)(g->heap + at);
        emit_group(g, group, slice_of(g->heap + at + g->head_bytes, group->key_bytes));
        rows += group->rows;
        at += g->head_bytes + padded(group->key_bytes);
    }
    mr__collect_recount(g->out, g->groups_n, rows);
}

static __attribute__((noinline)) void emit_row(struct mr_groups *g, struct slice key)
{
    g->single->rows = 1;
    for (size_t i = 0; i < g->values_n; i++) {
        g->single->totals[i] = (struct mr_totals){0};
        mr__totals_add(&g->single->totals[i], g->terms[i]);
    }
    emit_group(g, g->single, key);
}

static void start_over(struct mr_groups *g)
{
    emit_groups(g);
    memset(g->slots, 0, g->slots_n * sizeof *g->slots);
    memset(g->heap, 0, g->heap_used);
    g->heap_used = g->groups_n = g->allocated = 0;
}

/* ---- finding a group ---- */

static void grow_slots(struct mr_groups *g)
{
    size_t count = 2 * g->slots_n;
    struct slot *slots = mr__table_pages_new(count * sizeof *slots);
    for (const struct slot *old = g->slots; old < g->slots + g->slots_n; old++) {
        if (!old->key) continue;
        size_t at = old->hash & (count - 1);
        while (slots[at].key) at = (at + 1) & (count - 1);
        slots[at] = *old;
    }
    mr__table_pages_free(g->slots, g->slots_n * sizeof *slots);
    g->slots = slots;
    g->slots_n = count;
}

/* The heap grows to its limit at once, because pages cost nothing until they are used. */
static void grow_heap(struct mr_groups *g, size_t needed)
{
    size_t size = max_u64(g->memory, needed);
    check(size <= UINT32_MAX);
    uint8_t *heap = memcpy(mr__table_pages_new(size), g->heap, g->heap_used);
    mr__table_pages_free(g->heap, g->heap_size);
    g->heap = heap;
    g->heap_size = size;
}

static void make_space(struct mr_groups *g, size_t groups, size_t key_bytes)
{
    size_t needed = groups * g->head_bytes + key_bytes;
    bool is_dense = 2 * (g->groups_n + groups) > g->slots_n;
    size_t slot_bytes = (is_dense ? 3 : 1) * g->slots_n * sizeof *g->slots;
    if (g->heap_used + needed + slot_bytes + g->allocated > g->memory)
        start_over(g);
    else if (is_dense)
        grow_slots(g);
    if (g->heap_used + needed > g->heap_size) grow_heap(g, g->heap_used + needed);
}

static inline bool same_words(const uint8_t *a, const uint8_t *b, size_t bytes)
{
    uint64_t difference = 0;
    for (size_t at = 0; at < bytes; at += WORD) difference |= load_u64(a + at) ^ load_u64(b + at);
    return !difference;
}

static inline struct group *group_of(struct mr_groups *g, const struct waiting *row)
{
    const uint8_t *key = g->keys.p + row->at;
    size_t bytes = padded(row->key_bytes), at = row->hash;
    struct slot *slot;
    for (; (slot = &g->slots[at & (g->slots_n - 1)])->key; at++) {
        struct group *group = (struct group *)(g->heap + slot->key - g->head_bytes);
        if (slot->hash == row->hash && group->key_bytes == row->key_bytes &&
            same_words(g->heap + slot->key, key, bytes))
            return group;
    }
    struct group *group = (struct group *)(g->heap + g->heap_used);
    *slot = (struct slot){row->hash, (uint32_t)(g->heap_used + g->head_bytes)};
    group->key_bytes = row->key_bytes;
    memcpy(g->heap + slot->key, key, bytes);
    g->heap_used = slot->key + bytes;
    g->groups_n++;
    g->trial_groups++;
    return group;
}

/* Returns the bytes after the last whole word of the key, without reading beyond it. */
static inline uint64_t tail_of(struct slice key)
{
    size_t n = key.n % WORD;
    if (key.n >= WORD) return load_u64(key.p + key.n - WORD) >> 8 >> 8 * (WORD - 1 - n);
    if (n >= 4) return load_u32(key.p) | (uint64_t)load_u32(key.p + n - 4) << 8 * (n - 4);
    return n ? key.p[0] | (uint64_t)key.p[n / 2] << 8 * (n / 2) | (uint64_t)key.p[n - 1] << 8 * (n - 1) : 0;
}

static inline __attribute__((always_inline)) struct waiting keep_key(struct mr_groups *g, struct slice key)
{
    size_t start = g->keys.n, at = 0;
    uint8_t *copy = buf_extend(&g->keys, padded(key.n));
    uint64_t hash = (uint64_t)key.n << 8 * (WORD - 1), tail = tail_of(key);
    for (; at + WORD <= key.n; at += WORD) {
        uint64_t word = load_u64(key.p + at);
        store_u64(copy + at, word);
        hash = hash_mix(hash ^ word);
    }
    store_u64(copy + at, tail);
    return (struct waiting){start, key.n, (uint32_t)hash_mix(hash ^ tail)};
}

/* ---- adding ---- */

static void add_batch(struct mr_groups *g)
{
    const struct waiting *end = g->batch + g->batch_n;
    const struct mr_term *term = g->terms;
    size_t values_n = g->values_n, allocated = 0;
    make_space(g, g->batch_n, g->keys.n);
    for (const struct waiting *row = g->batch; g->slots_n > CACHED_SLOTS && row < end; row++) {
        const struct slot *slot = &g->slots[row->hash & (g->slots_n - 1)];
        if (slot->hash != row->hash) slot = &g->slots[(row->hash + 1) & (g->slots_n - 1)];
        size_t key = slot->hash == row->hash && slot->key ? slot->key : g->head_bytes;
        __builtin_prefetch(g->heap + key - g->head_bytes);
        __builtin_prefetch(g->heap + key - g->head_bytes / 2);
        __builtin_prefetch(g->heap + key + WORD);
    }
    for (const struct waiting *row = g->batch; row < end; row++) {
        struct group *group = group_of(g, row);
        group->rows++;
        for (size_t i = 0; i < values_n; i++) allocated += mr__totals_add(&group->totals[i], *term++);
    }
    g->allocated += allocated;
    g->trial_rows += g->batch_n;
    if (g->trial_rows >= TRIAL_ROWS) {
        if (g->groups_n > PAUSE_ROWS && g->trial_groups + HITS_MIN > g->trial_rows) g->pause_rows = PAUSE_ROWS;
        g->trial_rows = g->trial_groups = 0;
    }
    g->batch_n = 0;
    buf_clear(&g->keys);
}

struct mr_term *mr__groups_terms(struct mr_groups *g) { return g->terms + g->batch_n * g->values_n; }

struct mr_term *mr__groups_add(struct mr_groups *g, struct slice key)
{
    if (g->pause_rows) {
        g->pause_rows--;
        emit_row(g, key);
        return g->terms;
    }
    struct waiting row = keep_key(g, key);
    __builtin_prefetch(&g->slots[row.hash & (g->slots_n - 1)]);
    g->batch[g->batch_n++] = row;
    if (g->batch_n == BATCH_ROWS || g->keys.n >= BATCH_BYTES) add_batch(g);
    return g->terms + g->batch_n * g->values_n;
}

void mr__groups_add_text(struct mr_groups *g, struct slice key, size_t value, struct slice text)
{
    struct waiting row = keep_key(g, key);
    check(value < g->values_n);
    make_space(g, 1, padded(key.n));
    g->allocated += mr__totals_add_text(&group_of(g, &row)->totals[value], text);
    g->keys.n = row.at;
}

void mr__groups_finish(struct mr_groups *g)
{
    if (!g) return;
    add_batch(g);
    emit_groups(g);
    mr__table_pages_free(g->slots, g->slots_n * sizeof *g->slots);
    mr__table_pages_free(g->heap, g->heap_size);
    free(g->terms);
    free(g->single);
    buf_free(&g->keys);
    buf_free(&g->value);
    free(g);
}
