/* group_sort.c - sorts the groups of a table (groups.h) by their keys.
 *
 * An item is the position of a group below a number that orders as its key does. That number has a digit for each byte
 * in which the keys differ, with only as many values as occur there, so six decimal digits take 20 bits wherever they
 * stand. */
#include <stdlib.h>

#include "mr/shuffle/groups.h"

#define PLACES_MAX 12U
#define LOOK_WORDS 16U
#define FEW        24U /* items, which are compared instead */
#define DEPTH_MAX  16U

MR_INLINE uint8_t byte_of(const uint64_t *g, size_t at)
{
    return at < group_key_bytes(g) ? ((const uint8_t *)(g + 1))[at] : 0;
}

/* Sorts by the bits from `low` on. */
static void sort_numbers(uint64_t *v, uint64_t *spare, size_t n, unsigned low)
{
    uint32_t ends[1U << 11];
    uint64_t differing = 0;
    for (size_t i = 1; n > FEW && i < n; i++) differing |= v[i] ^ v[0];
    if (n > FEW && !(differing >> low)) return;
    if (n > FEW) {
        unsigned top = 64 - (unsigned)__builtin_clzll(differing);
        unsigned bits = (unsigned)min_u64(min_u64(n > 65536 ? 9 : 11, 64 - (unsigned)__builtin_clzll(n)), top - low);
        uint32_t mask = (1U << bits) - 1, total = 0, largest = 0;
        unsigned shift = top - bits;
        memset(ends, 0, (mask + 1) * sizeof *ends);
        for (size_t i = 0; i < n; i++) ends[(spare[i] = v[i]) >> shift & mask]++;
        for (uint32_t d = 0; d <= mask; d++) {
            uint32_t count = ends[d];
            largest = count > largest ? count : largest;
            ends[d] = total;
            total += count;
        }
        for (size_t i = 0; i < n; i++) v[ends[spare[i] >> shift & mask]++] = spare[i];
        if (shift == low) return;
        for (uint32_t d = 0, start = 0; largest > FEW && d <= mask; start = ends[d++])
            if (ends[d] - start > 1) sort_numbers(v + start, spare, ends[d] - start, low);
        if (largest > FEW) return;
    }
    for (size_t i = 1; i < n; i++) {
        uint64_t item = v[i];
        size_t at = i;
        for (; at > 0 && item < v[at - 1]; at--) v[at] = v[at - 1];
        v[at] = item;
    }
}

struct sorting {
    const uint64_t *heap;
    uint64_t *spare, mask; /* of the position in an item */
    unsigned low;
};

static int by_key(const void *a, const void *b, void *arg)
{
    const struct sorting *s = arg;
    return slice_cmp(group_key(s->heap + (*(const uint64_t *)a & s->mask)),
                     group_key(s->heap + (*(const uint64_t *)b & s->mask)));
}

/* Numbers the items by their bytes from `from` on. Returns the offset up to which equal numbers mean equal bytes, or 0
 * if the keys have no more. */
static __attribute__((noinline)) size_t number_items(const struct sorting *s, uint64_t *v, size_t n, size_t from)
{
    uint64_t differing[LOOK_WORDS] = {0}, model[LOOK_WORDS] = {0}, values = 1;
    uint8_t digits[PLACES_MAX][256] = {0};
    size_t first = from / GROUP_WORD, places[PLACES_MAX], radix[PLACES_MAX], count = 0, end = from, longest = 0,
           least = SIZE_MAX;
    for (size_t i = 0; i < n; i++) {
        const uint64_t *g = s->heap + (v[i] & s->mask);
        size_t words = group_key_words(group_key_bytes(g)), last = min_u64(words, first + LOOK_WORDS);
        for (size_t w = first; i == 0 && w < last; w++) model[w - first] = g[1 + w];
        for (size_t w = first; w < last; w++) differing[w - first] |= g[1 + w] ^ model[w - first];
        longest = max_u64(longest, group_key_bytes(g));
        least = min_u64(least, words);
    }
    if (longest <= from) return 0;
    for (size_t w = max_u64(least, first); w < first + LOOK_WORDS; w++) differing[w - first] |= model[w - first];
    for (; end < min_u64(longest, (first + LOOK_WORDS) * GROUP_WORD) && count < PLACES_MAX; end++)
        if (((const uint8_t *)differing)[end - first * GROUP_WORD]) places[count++] = end;
    bool is_padded = end <= least * GROUP_WORD;
    for (size_t i = 0; i < n; i++) {
        const uint64_t *g = s->heap + (v[i] & s->mask);
        for (size_t p = 0; p < count; p++)
            digits[p][is_padded ? ((const uint8_t *)(g + 1))[places[p]] : byte_of(g, places[p])] = 1;
    }
    for (size_t p = 0; p < count; p++) {
        radix[p] = 0;
        for (size_t byte = 0; byte < 256; byte++)
            if (digits[p][byte]) digits[p][byte] = (uint8_t)radix[p]++;
        if ((values *= radix[p]) <= 1ULL << (64 - s->low)) continue;
        end = places[p];
        count = p;
    }
    for (size_t i = 0; i < n; i++) {
        const uint64_t *g = s->heap + (v[i] & s->mask);
        uint64_t number = 0;
        for (size_t p = 0; p < count; p++)
            number = number * radix[p] +
                     digits[p][is_padded ? ((const uint8_t *)(g + 1))[places[p]] : byte_of(g, places[p])];
        v[i] = number << s->low | (v[i] & s->mask);
    }
    return end;
}

static void sort_items(struct sorting *s, uint64_t *v, size_t n, size_t from, unsigned depth)
{
    size_t end = n > FEW && depth < DEPTH_MAX ? number_items(s, v, n, from) : 0;
    if (!end) {
        qsort_r(v, n, sizeof *v, by_key, s);
        return;
    }
    sort_numbers(v, s->spare, n, s->low);
    for (size_t start = 0, next; start < n; start = next) {
        for (next = start + 1; next < n && (v[next] ^ v[start]) >> s->low == 0;) next++;
        if (next - start > 1) sort_items(s, v + start, next - start, end, depth + 1);
    }
}

uint64_t mr__groups_sort(const struct mr_groups *t, uint64_t *items, size_t count)
{
    struct sorting s = {.heap = t->heap, .spare = items + count, .low = 64 - (unsigned)__builtin_clzll(t->used)};
    size_t n = 0;
    s.mask = (1ULL << s.low) - 1;
    for (size_t at = GROUP_FIRST; at < t->used; at += group_state_at(t->heap + at) + t->shape.words) items[n++] = at;
    check(n == count);
    sort_items(&s, items, count, 0, 0);
    return s.mask;
}
