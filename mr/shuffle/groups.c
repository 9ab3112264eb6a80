/* groups.c - see groups.h. */
#include "mr/shuffle/groups.h"

#include <stdlib.h>

#include "mr/shuffle/arena.h"
#include "mr/cells/varint.h"
#include "mr/util.h"

_Static_assert(MR_TERM_FORMATTED <= GROUP_SCALE_MAX, "each layout needs a scale");

#define FIRST_SLOTS 4096U
#define SMALL_SLOTS (128U * KIB)        /* A smaller table grows fourfold. */
#define MEMORY_MIN  (512U * KIB)        /* for the first slots and some batches */
#define MEMORY_MAX  (16ULL * KIB * MIB) /* Positions have 32 bits. */

enum mr_function mr__function_of(const struct format *f)
{
    static const enum mr_function functions[] = {MR_SUM, MR_SUM, MR_MIN, MR_MAX, MR_MEAN};
    return functions[f->table.summary];
}

struct mr_shape mr__shape_of(const struct format *f)
{
    const struct mr_query *q = mr__summarizes(f) ? f->table.query : NULL;
    unsigned needs = q ? 0 : 1U << mr__function_of(f);
    for (size_t i = 0; q && i < q->figures_n; i++) needs |= 1U << q->figures[i].function;
    struct mr_shape s = {.values = q ? (uint32_t)q->values_n : 1, .has_rows = needs & 1U << MR_ROW_COUNT};
    uint32_t extremes = needs & (1U << MR_MIN | 1U << MR_MAX) ? s.values : 0;
    s.counts = s.has_rows + s.values;
    s.minima = s.counts + (needs & (1U << MR_COUNT | 1U << MR_MEAN) ? s.values : 0);
    s.maxima = s.minima + extremes;
    s.words = s.maxima + extremes;
    s.head_bytes = (group_scale_shift(s.values) + 7) / 8;
    return s;
}

/* ---- the table ---- */

struct mr_groups *mr__groups_new(struct mr_shape shape, uint64_t memory)
{
    struct mr_groups *t = xcalloc(1, sizeof *t);
    t->shape = shape;
    t->memory = max_u64(mr__pages_affordable(min_u64(memory, MEMORY_MAX)), MEMORY_MIN);
    t->heap = mr__pages_growing(t->memory);
    t->used = GROUP_FIRST;
    t->slots_n = FIRST_SLOTS;
    t->slots = mr__pages_new(FIRST_SLOTS * GROUP_WORD);
    return t;
}

void mr__groups_free(struct mr_groups *t)
{
    if (!t) return;
    mr__pages_free(t->heap, t->memory);
    mr__pages_free(t->slots, t->slots_n * GROUP_WORD);
    free(t);
}

void mr__groups_forget(struct mr_groups *t, size_t used)
{
    check(t->batch_n == 0 && used <= t->used);
    memset(t->slots, 0, t->slots_n * GROUP_WORD);
    t->count = 0;
    t->used = used;
}

static void grow(struct mr_groups *t, size_t count)
{
    uint64_t *slots = mr__pages_new(count * GROUP_WORD);
    for (const uint64_t *old = t->slots; old < t->slots + t->slots_n; old++) {
        if (!*old) continue;
        size_t at = *old >> 32 & (count - 1);
        while (slots[at]) at = (at + 1) & (count - 1);
        slots[at] = *old;
    }
    mr__pages_free(t->slots, t->slots_n * GROUP_WORD);
    t->slots = slots;
    t->slots_n = count;
}

/* Changes nothing if a sum would overflow. */
MR_INLINE bool add_state(struct mr_shape s, int64_t *to, const int64_t *from)
{
    int64_t sum;
    bool overflows = false;
    for (size_t i = 0; i < s.minima; i++) overflows |= __builtin_add_overflow(to[i], from[i], &sum);
    if (overflows) return false;
    for (size_t i = 0; i < s.minima; i++) to[i] += from[i];
    for (size_t i = s.minima; i < s.maxima; i++) to[i] = from[i] < to[i] ? from[i] : to[i];
    for (size_t i = s.maxima; i < s.words; i++) to[i] = from[i] > to[i] ? from[i] : to[i];
    return true;
}

/* Gives a value more decimal places, or an empty one the layout of a time. Changes nothing if that would overflow. */
static bool rescale(const struct mr_shape *s, uint64_t *g, size_t value, unsigned places)
{
    int64_t *state = (int64_t *)g + group_state_at(g), sum, extremes[2];
    int64_t *own[] = {state + s->minima + value, state + s->maxima + value};
    size_t count = s->words > s->minima && *own[0] != INT64_MAX ? 2 : 0;
    bool is_time = group_scale(g, value) + places >= MR_TERM_TIME;
    int64_t factor = is_time ? 0 : mr__power_of_ten(places);
    if ((is_time && count) || __builtin_mul_overflow(state[s->has_rows + value], factor, &sum)) return false;
    for (size_t i = 0; i < count; i++)
        if (__builtin_mul_overflow(*own[i] & ~GROUP_SCALE_MAX, factor, &extremes[i])) return false;
    for (size_t i = 0; i < count; i++) *own[i] = extremes[i] | (*own[i] & GROUP_SCALE_MAX);
    state[s->has_rows + value] = sum;
    g[0] += (uint64_t)places << group_scale_shift(value);
    return true;
}

/* Gives both the finer scale of each value. After a failure, both still mean what they did to the reducer, which
 * prints the finest scale of all twins. */
static __attribute__((noinline)) bool align(const struct mr_shape *s, uint64_t *g, uint64_t *row)
{
    for (size_t i = 0; i < s->values; i++) {
        int more = group_scale(g, i) - group_scale(row, i);
        if (more && !rescale(s, more > 0 ? row : g, i, (unsigned)abs(more))) return false;
    }
    return true;
}

/* Returns the slot of the row's key, or the free one where it belongs. */
MR_INLINE uint64_t *slot_of(const uint64_t *heap, uint64_t *slots, size_t mask, const uint64_t *row, uint64_t hash,
                            size_t at)
{
    for (uint64_t slot; (slot = slots[at & mask]); at++) {
        if (slot >> 32 != hash) continue;
        const uint64_t *g = heap + (uint32_t)slot;
        uint64_t differs = (uint16_t)(g[0] ^ row[0]) | (g[1] ^ row[1]) | (g[2] ^ row[2]);
        for (size_t i = 3, end = group_state_at(row); i < end && !differs; i++) differs = g[i] ^ row[i];
        if (!differs) break;
    }
    return &slots[at & mask];
}

/* The rows of a batch wait for the memory together. It is compiled once more for the most common shape. */
MR_INLINE void add_batch(struct mr_groups *t, struct mr_shape s)
{
    uint64_t *heap = t->heap, *slots = t->slots;
    size_t mask = t->slots_n - 1, rows = t->batch_n, used = t->used, count = t->count;
    uint8_t skips[2 * GROUP_BATCH_ROWS];
    for (size_t i = 0; i < rows; i++) { /* Most groups that have missed their slot are in the next. */
        uint64_t hash = t->rows[i].hash, own = slots[hash & mask], next = slots[(hash + 1) & mask];
        skips[i] = (own >> 32 != hash) & (next >> 32 == hash) & (next != 0);
        const uint64_t *g = heap + (uint32_t)slots[(hash + skips[i]) & mask];
        size_t words = group_state_at(t->batch + t->rows[i].at) + s.words;
        __builtin_prefetch(g);
        if (words <= GROUP_FIRST) continue;
        __builtin_prefetch(g + words / 2);
        __builtin_prefetch(g + words - 1);
    }
    for (size_t i = 0; i < rows; i++) {
        uint64_t *row = t->batch + t->rows[i].at, hash = t->rows[i].hash;
        uint64_t *slot = slot_of(heap, slots, mask, row, hash, hash + skips[i]), *g = heap + (uint32_t)*slot;
        size_t state = group_state_at(row);
        if (*slot) {
            bool is_aligned = g[0] == row[0] || align(&t->shape, g, row);
            if (is_aligned && add_state(s, (int64_t *)g + state, (int64_t *)row + state)) continue;
            t->has_twins = true;
        }
        *slot = hash << 32 | used;
        memcpy(heap + used, row, GROUP_FIRST * GROUP_WORD);
        for (size_t k = GROUP_FIRST; k < state + s.words; k++) heap[used + k] = row[k];
        used += state + s.words;
        count++;
    }
    t->used = used;
    t->count = count;
    t->batch_n = t->batch_used = 0;
}

/* The slots grow only if the old ones fit beside them, so a table that was cleared always has room. */
bool mr__groups_settle(struct mr_groups *t, size_t more)
{
    if (t->shape.words == 1)
        add_batch(t, (struct mr_shape){.minima = 1, .maxima = 1, .words = 1});
    else
        add_batch(t, t->shape);
    bool is_dense = 2 * (t->count + GROUP_BATCH_ROWS) > t->slots_n;
    size_t grown = is_dense ? (t->slots_n < SMALL_SLOTS ? 4 : 2) * t->slots_n : 0;
    if ((t->used + t->slots_n + grown) * GROUP_WORD + sizeof t->batch + more > t->memory) return true;
    if (grown) grow(t, grown);
    return false;
}

uint64_t *mr__groups_find(struct mr_groups *t, struct slice key)
{
    uint64_t *row = t->heap + t->used;
    check(key.n <= GROUP_KEY_MAX && t->shape.words == 1);
    row[0] = key.n;
    group_put_key(row, key, false);
    uint64_t hash = (uint32_t)(group_hash(row) >> 16), state = group_state_at(row);
    uint64_t *slot = slot_of(t->heap, t->slots, t->slots_n - 1, row, hash, hash);
    if (!*slot) {
        *slot = hash << 32 | t->used;
        row[state] = 0;
        t->used += state + 1;
        t->count++;
    }
    return t->heap + (uint32_t)*slot + state;
}

/* ---- the figures of a group ---- */

bool mr__group_figure(const struct mr_shape *s, const uint64_t *g, const struct mr_figure *f, struct mr_term *out)
{
    const int64_t *state = (const int64_t *)g + group_state_at(g);
    if (f->function == MR_SUM) *out = (struct mr_term){state[s->has_rows + f->value], group_scale(g, f->value)};
    if (f->function == MR_COUNT) *out = (struct mr_term){state[s->counts + f->value], 0};
    if (f->function == MR_ROW_COUNT) *out = (struct mr_term){state[0], 0};
    if (f->function != MR_MIN && f->function != MR_MAX) return f->function != MR_MEAN;
    if (state[s->minima + f->value] == INT64_MAX) return false;
    int64_t extreme = state[(f->function == MR_MIN ? s->minima : s->maxima) + f->value];
    out->scale = (f->function == MR_MIN ? ~extreme : extreme) & GROUP_SCALE_MAX;
    out->units = extreme >> GROUP_SCALE_BITS;
    for (unsigned scale = group_scale(g, f->value); scale > out->scale; scale--) out->units /= 10;
    return true;
}

struct mr_totals mr__group_totals(const struct mr_shape *s, const uint64_t *g, size_t value)
{
    const int64_t *state = (const int64_t *)g + group_state_at(g);
    struct mr_term sum = {state[s->has_rows + value], group_scale(g, value)}, min = sum, max = sum;
    uint64_t count = s->minima > s->counts ? (uint64_t)state[s->counts + value] : 2; /* 1 is encoded without a sum. */
    bool has_extremes = s->words > s->minima;
    if (!count || (has_extremes && !mr__group_figure(s, g, &(struct mr_figure){MR_MIN, value}, &min)))
        return (struct mr_totals){0};
    if (has_extremes) mr__group_figure(s, g, &(struct mr_figure){MR_MAX, value}, &max);
    if (sum.scale >= MR_TERM_TIME) {
        struct mr_totals times = {0};
        mr__totals_add(&times, min);
        mr__totals_add(&times, max);
        times.count = count;
        return times;
    }
    return (struct mr_totals){.sum = sum.units,
                              .min = min.units,
                              .max = max.units,
                              .count = count,
                              .sum_scale = sum.scale,
                              .min_scale = min.scale,
                              .max_scale = max.scale,
                              .has_terms = true};
}

void mr__put_totals(const struct format *f, uint64_t rows, struct mr_totals *totals, struct buf *out)
{
    char digits[MR_DECIMAL_MAX];
    if (mr__summarizes(f)) {
        mr__put_varint(out, rows);
        for (size_t i = 0; i < f->table.query->values_n; i++) mr__totals_encode(out, &totals[i]);
    } else if (mr__function_of(f) != MR_MEAN) {
        mr__totals_print(totals, mr__function_of(f), NULL, out);
    } else if (totals->count) {
        mr__totals_print(totals, MR_SUM, NULL, out);
        put_u8(out, '/');
        put_bytes(out, mr__decimal(digits, (int64_t)totals->count));
    }
}

struct slice mr__group_value(const struct format *f, const struct mr_shape *s, const uint64_t *g, struct buf *space)
{
    struct mr_totals totals[GROUP_VALUES_MAX];
    totals->count = 0;
    check(s->values <= GROUP_VALUES_MAX);
    buf_clear(space);
    buf_reserve(space, 1);
    for (size_t i = 0; i < s->values; i++) totals[i] = mr__group_totals(s, g, i);
    if (s->words) mr__put_totals(f, s->has_rows ? g[group_state_at(g)] : 0, totals, space);
    for (size_t i = 0; i < s->values; i++)
        if (totals[i].rest) mr__totals_free(&totals[i]);
    return buf_slice(space);
}
