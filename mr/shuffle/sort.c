/* sort.c - an in-place radix sort. An entry carries eight bytes of its key, so a pass touches no record. Entries that
 * agree in those bytes load the next eight. No two entries are equal (seq), so the result does not depend on the
 * algorithm. */
#include "mr/shuffle/sort.h"

#include <stdlib.h>

#include "mr/job/sorted.h"
#include "mr/util.h"

#define SMALL      24u
#define RADIX_BITS 12u  /* at most; this covers three decimal digits */
#define RUNS       3u
#define COPIED_MAX 2048u /* So many entries stay in the cache, where distributing a copy is faster than swapping. */
#define DEPTH_MAX  256u /* Keys that share this many bytes are compared instead. */
#define AHEAD      32u
#define INLINE     static inline __attribute__((always_inline))

enum sort_field { BY_PART, BY_PREFIX };

static inline uint64_t field_of(const struct sort_entry *e, enum sort_field field)
{
    return field == BY_PART ? e->part : e->prefix;
}

static inline struct slice key_of(const struct sort_entry *e) { return slice_of(e->record + 8, load_u32(e->record)); }

static inline unsigned bit_length(uint64_t n) { return 64 - (unsigned)__builtin_clzll(n); }

static void insertion_sort(struct sort_entry *v, size_t n, enum sort_field field)
{
    for (size_t i = 1; i < n; i++) {
        struct sort_entry e = v[i];
        size_t at = i;
        for (; at > 0 && field_of(&e, field) < field_of(&v[at - 1], field); at--) v[at] = v[at - 1];
        v[at] = e;
    }
}

/* A digit joins the leading runs of the bits in which the entries differ. In text, about half of the bits never do. */
struct digit {
    uint32_t shifts[RUNS], masks[RUNS]; /* Each mask applies after its shift. */
    uint32_t values;
    bool is_last; /* No differing bit is left. */
};

static struct digit choose_digit(uint64_t differing, unsigned bits_max)
{
    struct digit d = {0};
    unsigned bits = 0;
    for (unsigned run = 0; run < RUNS && differing && bits < bits_max; run++) {
        unsigned top = bit_length(differing);
        unsigned width = (unsigned)min_u64(bits_max - bits, (unsigned)__builtin_clzll(~(differing << (64 - top)) | 1));
        for (unsigned earlier = 0; earlier < run; earlier++) {
            d.shifts[earlier] -= width;
            d.masks[earlier] <<= width;
        }
        d.shifts[run] = top - width;
        d.masks[run] = (1u << width) - 1;
        differing &= (UINT64_C(1) << (top - width)) - 1;
        bits += width;
    }
    d.values = 1u << bits;
    d.is_last = !differing;
    return d;
}

INLINE uint32_t digit_of(const struct sort_entry *e, enum sort_field field, const struct digit *d)
{
    uint64_t x = field_of(e, field);
    _Static_assert(RUNS == 3, "the runs are written out");
    return (uint32_t)((x >> d->shifts[0] & d->masks[0]) | (x >> d->shifts[1] & d->masks[1]) |
                      (x >> d->shifts[2] & d->masks[2]));
}

/* Every swap puts one entry into its bucket, and consecutive swaps do not wait for each other. */
INLINE void swap_into_buckets(struct sort_entry *v, enum sort_field field, struct digit d, uint32_t *next,
                              const uint32_t *ends)
{
    for (uint32_t digit = 0; digit < d.values; digit++) {
        while (next[digit] < ends[digit]) {
            for (uint32_t at = next[digit], end = ends[digit]; at < end; at++) {
                struct sort_entry e = v[at];
                uint32_t target = next[digit_of(&e, field, &d)]++;
                v[at] = v[target];
                v[target] = e;
            }
        }
    }
}

/* Orders the entries by their digit, and stores where each digit's bucket ends. Returns the size of the largest. */
static __attribute__((noinline)) uint32_t distribute(struct sort_entry *v, size_t n, enum sort_field field,
                                                     struct digit d, uint32_t *ends)
{
    struct sort_entry copy[COPIED_MAX];
    uint32_t next[1u << RADIX_BITS], total = 0, largest = 0;

    memset(ends, 0, d.values * sizeof *ends);
    for (size_t i = 0; i < n; i++) ends[digit_of(&v[i], field, &d)]++;
    for (uint32_t digit = 0; digit < d.values; digit++) {
        largest = ends[digit] > largest ? ends[digit] : largest;
        next[digit] = total;
        total += ends[digit];
        ends[digit] = total;
    }
    if (n > COPIED_MAX) {
        swap_into_buckets(v, field, d, next, ends);
    } else {
        memcpy(copy, v, n * sizeof *v);
        for (size_t i = 0; i < n; i++) v[next[digit_of(&copy[i], field, &d)]++] = copy[i];
    }
    return largest;
}

static void radix_sort(struct sort_entry *v, size_t n, enum sort_field field)
{
    uint32_t ends[1u << RADIX_BITS];
    uint64_t differing = 0;

    if (n <= SMALL) {
        insertion_sort(v, n, field);
        return;
    }
    for (size_t i = 1; i < n; i++) differing |= field_of(&v[i], field) ^ field_of(v, field);
    if (!differing) return;
    struct digit d = choose_digit(differing, (unsigned)min_u64(RADIX_BITS, bit_length(n)));
    uint32_t largest = distribute(v, n, field, d, ends);
    if (d.is_last) return;
    if (largest <= SMALL) {
        insertion_sort(v, n, field);
        return;
    }
    for (uint32_t digit = 0, start = 0; digit < d.values; start = ends[digit++])
        if (ends[digit] - start > 1) radix_sort(v + start, ends[digit] - start, field);
}

static int by_key_and_emission(const void *a, const void *b)
{
    const struct sort_entry *x = a, *y = b;
    int order = slice_cmp(key_of(x), key_of(y));
    return order ? order : (x->seq > y->seq) - (x->seq < y->seq);
}

static void sort_keys(struct sort_entry *v, size_t n, size_t depth);

/* The keys agree in their first `depth` bytes, where a shorter key counts as padded with zeros. */
static void break_ties(struct sort_entry *v, size_t n, size_t depth)
{
    uint64_t shared = v->prefix;
    bool longer = false;

    for (size_t i = 0; i < n; i++) {
        struct slice key = key_of(&v[i]);
        longer |= key.n > depth;
        v[i].prefix = key.n > depth ? key_prefix(slice_after(key, depth)) : 0;
    }
    if (!longer) {
        for (size_t i = 0; i < n; i++) v[i].prefix = (uint64_t)key_of(&v[i]).n << 32 | v[i].seq;
        radix_sort(v, n, BY_PREFIX);
    } else if (depth < DEPTH_MAX) {
        sort_keys(v, n, depth);
    } else {
        qsort(v, n, sizeof *v, by_key_and_emission);
    }
    for (size_t i = 0; i < n; i++) v[i].prefix = shared;
}

/* The prefixes hold the bytes of the keys from `depth` on. */
static void sort_keys(struct sort_entry *v, size_t n, size_t depth)
{
    radix_sort(v, n, BY_PREFIX);
    for (size_t start = 0, end, ahead = 1; start < n; start = end) {
        for (end = start + 1; end < n && v[end].prefix == v[start].prefix;) end++;
        for (; depth == 0 && ahead < n && ahead < end + AHEAD; ahead++) {
            if (v[ahead].prefix != v[ahead - 1].prefix) continue;
            __builtin_prefetch(v[ahead - 1].record);
            __builtin_prefetch(v[ahead].record + 8 + sizeof v->prefix);
        }
        if (end - start > 1) break_ties(v + start, end - start, depth + sizeof v->prefix);
    }
}

void mr__sort(struct sort_entry *v, size_t n, size_t shared)
{
    check(n <= UINT32_MAX);
    radix_sort(v, n, BY_PART);
    for (size_t start = 0, end; start < n; start = end) {
        for (end = start + 1; end < n && v[end].part == v[start].part;) end++;
        sort_keys(v + start, end - start, shared);
    }
}
