/* totals.c - see totals.h. */
#include "mr/job/totals.h"

#include <ctype.h>
#include <stdlib.h>

#include "mr/job/types.h"
#include "mr/cells/varint.h"
#include "mr/util.h"

#define ALLOCATOR_BYTES 256U /* the overhead for the pieces of one struct mr_long_totals */

enum { HAS_TERMS = 1, HAS_REST = 2, FLAG_BITS = 2 };

struct mr_long_totals {
    struct decimal_sum sum;
    struct buf min, max; /* as they were written */
    bool has_dates, has_numbers;
};

static struct slice print_scaled(__int128 units, unsigned scale, char space[MR_FIXED_TEXT_MAX])
{
    return mr__fixed_print(&(struct fixed_sum){.units = units, .scale = scale}, space);
}

/* ---- long numbers and dates ---- */

static size_t memory_of(const struct mr_long_totals *rest)
{
    if (!rest) return 0;
    size_t limbs = 3 * mpz_size(rest->sum.units) * sizeof(mp_limb_t);
    return sizeof *rest + ALLOCATOR_BYTES + rest->min.cap + rest->max.cap + rest->sum.digits.cap + limbs;
}

static size_t growth(const struct mr_totals *t, size_t before) { return max_u64(memory_of(t->rest), before) - before; }

static struct mr_long_totals *rest_of(struct mr_totals *t)
{
    if (t->rest) return t->rest;
    t->rest = xcalloc(1, sizeof *t->rest);
    mr__sum_init(&t->rest->sum);
    return t->rest;
}

/* A printed sum may have more digits than mr__decimal_parse() accepts. */
static bool add_printed(struct mr_totals *t, struct slice text)
{
    struct decimal d = {.negative = text.n && text.p[0] == '-'};
    text = slice_after(text, d.negative);
    d.whole = slice_of(text.p, mr__find(text, '.'));
    d.fraction = slice_after(text, min_u64(d.whole.n + 1, text.n));
    d.scale = (int64_t)d.fraction.n;
    for (size_t i = 0; i < text.n; i++)
        if (!isdigit(text.p[i]) && i != d.whole.n) return false;
    if (d.whole.n) mr__sum_add(&rest_of(t)->sum, &d);
    return d.whole.n > 0;
}

static void offer_ranked(struct mr_totals *t, struct slice ranked)
{
    rest_of(t)->has_dates = true;
    mr__ranked_offer(&t->rest->min, ranked, true);
    mr__ranked_offer(&t->rest->max, ranked, false);
}

/* The bytes decide between two forms of one instant, so that the order of the rows does not matter. */
static void offer_time(struct mr_totals *t, struct mr_time time, struct slice text)
{
    struct buf *ranked = &rest_of(t)->sum.digits; /* Dates have no sum. */
    buf_clear(ranked);
    put_u8(ranked, MR_RANKED);
    mr__collate_time(ranked, &time, false);
    put_bytes(ranked, text);
    put_u32(ranked, (uint32_t)text.n);
    offer_ranked(t, buf_slice(ranked));
}

static bool offer_text(struct mr_totals *t, struct slice text)
{
    struct decimal number, other;
    struct mr_time time;
    if (mr__is_ranked(text)) {
        offer_ranked(t, text);
    } else if (mr__decimal_parse(text, &number)) {
        rest_of(t)->has_numbers = true;
        for (int smallest = 0; smallest < 2; smallest++) {
            struct buf *best = smallest ? &t->rest->min : &t->rest->max;
            if (mr__decimal_parse(buf_slice(best), &other) && !mr__decimal_beats(&number, &other, smallest)) continue;
            buf_clear(best);
            put_bytes(best, text);
        }
    } else {
        if (mr__time_read(text, NULL, &time)) return false;
        offer_time(t, time, text);
    }
    return true;
}

size_t mr__totals_add_text(struct mr_totals *t, struct slice text)
{
    t->count++;
    size_t before = memory_of(t->rest);
    struct decimal number;
    bool is_valid = offer_text(t, text);
    check(is_valid);
    if (t->rest->has_numbers && mr__decimal_parse(text, &number)) mr__sum_add(&t->rest->sum, &number);
    return growth(t, before);
}

/* A time with a format stays packed until it is printed. Its text is then a NUL, which no time has, and its units. */
size_t mr__totals_add_time(struct mr_totals *t, struct mr_term term)
{
    uint8_t text[MR_PACKED_TIME_MAX] = {0};
    if (term.scale != MR_TERM_FORMATTED)
        return mr__totals_add_text(t, slice_of(text, mr__time_unpack(term.scale - MR_TERM_TIME, term.units, text)));
    size_t before = memory_of(t->rest);
    store_be64(text + 1, (uint64_t)term.units);
    offer_time(t, mr__time_format_instant(term.units), slice_of(text, 1 + sizeof term.units));
    t->count++;
    return growth(t, before);
}

void mr__totals_free(struct mr_totals *t)
{
    if (t->rest) {
        mr__sum_free(&t->rest->sum);
        buf_free(&t->rest->min);
        buf_free(&t->rest->max);
        free(t->rest);
    }
    *t = (struct mr_totals){0};
}

/* ---- terms ---- */

static inline bool rescale(__int128 *units, unsigned from, unsigned to)
{
    return from == to || !__builtin_mul_overflow(*units, mr__power_of_ten(to - from), units);
}

static inline void add_to_sum(struct mr_totals *t, __int128 units, uint8_t scale)
{
    char space[MR_FIXED_TEXT_MAX];
    uint8_t finer = scale > t->sum_scale ? scale : t->sum_scale;
    __int128 sum = t->sum, term = units;
    if (!rescale(&sum, t->sum_scale, finer) || !rescale(&term, scale, finer) ||
        __builtin_add_overflow(sum, term, &sum)) {
        add_printed(t, print_scaled(units, scale, space));
        return;
    }
    t->sum = sum;
    t->sum_scale = finer;
}

/* The same rule as mr__decimal_beats(). */
static inline bool term_beats(struct mr_term a, struct mr_term b, bool smallest)
{
    int order = mr__term_compare(a, b);
    return order ? (order < 0) == smallest : a.scale > b.scale;
}

static inline void offer_terms(struct mr_totals *t, struct mr_term low, struct mr_term high)
{
    if (!t->has_terms || term_beats(low, (struct mr_term){t->min, t->min_scale}, true)) {
        t->min = low.units;
        t->min_scale = low.scale;
    }
    if (!t->has_terms || term_beats(high, (struct mr_term){t->max, t->max_scale}, false)) {
        t->max = high.units;
        t->max_scale = high.scale;
    }
    t->has_terms = true;
}

size_t mr__totals_add_slowly(struct mr_totals *t, struct mr_term term)
{
    size_t before = memory_of(t->rest);
    add_to_sum(t, term.units, term.scale);
    offer_terms(t, term, term);
    t->count++;
    return growth(t, before);
}

/* ---- as bytes ---- */

static inline void put_term(struct buf *b, int64_t units, uint8_t scale)
{
    mr__put_varint(b, (uint64_t)units << 1 ^ (uint64_t)(units >> 63));
    mr__put_varint(b, scale);
}

static inline bool take_term(struct slice *in, struct mr_term *term)
{
    uint64_t units, scale;
    if (!mr__take_varint(in, &units) || !mr__take_varint(in, &scale) || scale >= MR_TERM_TIME) return false;
    *term = (struct mr_term){(int64_t)(units >> 1 ^ -(units & 1)), (uint8_t)scale};
    return true;
}

void mr__totals_encode(struct buf *b, const struct mr_totals *t)
{
    mr__put_varint(b, t->count << FLAG_BITS | (t->has_terms ? HAS_TERMS : 0) | (t->rest ? HAS_REST : 0));
    if (t->has_terms) put_term(b, t->min, t->min_scale);
    if (t->has_terms && t->count > 1) {
        put_term(b, t->max, t->max_scale);
        put_term(b, (int64_t)t->sum, t->sum_scale);
        mr__put_varint(b, (uint64_t)(t->sum >> 64) + ((int64_t)t->sum < 0)); /* It is 0 if the sum fits into 64 bits. */
    }
    if (!t->rest) return;
    SCOPED_BUF sum = {0};
    mr__sum_print(&t->rest->sum, &sum);
    put_u8(b, t->rest->has_dates && t->rest->has_numbers);
    put_slice32(b, buf_slice(&sum));
    put_slice32(b, buf_slice(&t->rest->min));
    put_slice32(b, buf_slice(&t->rest->max));
}

static bool merge_rest(struct mr_totals *t, struct slice *in)
{
    struct reader r = reader_of(*in);
    bool is_mixed = get_u8(&r);
    struct slice sum = get_slice32(&r), min = get_slice32(&r), max = get_slice32(&r);
    if (r.bad || !add_printed(t, sum)) return false;
    if (is_mixed) t->rest->has_dates = t->rest->has_numbers = true;
    *in = slice_after(*in, in->n - reader_left(&r));
    return min.n == 0 || (offer_text(t, min) && offer_text(t, max));
}

bool mr__totals_merge(struct mr_totals *t, struct slice *in)
{
    struct mr_term min, max, sum;
    uint64_t head, high;
    if (!mr__take_varint(in, &head)) return false;
    if (head == (1 << FLAG_BITS | HAS_TERMS)) {
        if (!take_term(in, &min)) return false;
        mr__totals_add(t, min);
        return true;
    }
    t->count += head >> FLAG_BITS;
    if (head & HAS_TERMS) {
        if (!take_term(in, &min) || !take_term(in, &max) || !take_term(in, &sum) || !mr__take_varint(in, &high))
            return false;
        add_to_sum(t, (__int128)(((unsigned __int128)high << 64) + (unsigned __int128)sum.units), sum.scale);
        offer_terms(t, min, max);
    }
    return !(head & HAS_REST) || merge_rest(t, in);
}

/* ---- as text ---- */

static void move_terms_to_rest(struct mr_totals *t)
{
    char space[MR_FIXED_TEXT_MAX];
    if (t->has_terms) {
        add_printed(t, print_scaled(t->sum, t->sum_scale, space));
        offer_text(t, print_scaled(t->min, t->min_scale, space));
        offer_text(t, print_scaled(t->max, t->max_scale, space));
    }
    *t = (struct mr_totals){.count = t->count, .rest = rest_of(t)};
}

static bool print_long(struct mr_totals *t, enum mr_function function, const struct mr_time_format *format,
                       struct buf *out)
{
    struct decimal_sum result;
    struct decimal number;
    move_terms_to_rest(t);
    struct slice best = buf_slice(function == MR_MIN ? &t->rest->min : &t->rest->max);
    if (t->rest->has_dates) {
        struct slice text = mr__is_ranked(best) ? mr__ranked_text(best) : best;
        if (format && text.n == 1 + sizeof(uint64_t) && text.p[0] == 0)
            mr__time_format_unpack(format, (int64_t)load_be64(text.p + 1), out);
        else
            put_bytes(out, text);
        return !t->rest->has_numbers && mr__ranked_is_certain(best);
    }
    mr__sum_init(&result);
    if (function == MR_SUM || function == MR_MEAN) {
        mpz_set(result.units, t->rest->sum.units);
        result.scale = t->rest->sum.scale;
    } else if (mr__decimal_parse(best, &number)) {
        mr__sum_add(&result, &number);
    }
    if (function == MR_MEAN) mr__sum_divide(&result, t->count);
    mr__sum_print(&result, out);
    mr__sum_free(&result);
    return true;
}

/* The same as mr__sum_divide(), for a sum of up to 64 bits. */
static struct fixed_sum mean_of(const struct mr_totals *t)
{
    uint64_t size = (uint64_t)(t->sum < 0 ? -t->sum : t->sum), unit = (uint64_t)mr__power_of_ten(MR_QUOTIENT_PLACES);
    uint64_t fraction = (uint64_t)(((unsigned __int128)(size % t->count) * unit + t->count / 2) / t->count);
    uint32_t added = MR_QUOTIENT_PLACES;
    for (; added && fraction % 10 == 0; added--) {
        fraction /= 10;
        unit /= 10;
    }
    __int128 units = (__int128)(size / t->count) * unit + fraction;
    return (struct fixed_sum){.units = t->sum < 0 ? -units : units, .scale = t->sum_scale + added};
}

bool mr__totals_print(struct mr_totals *t, enum mr_function function, const struct mr_time_format *format,
                      struct buf *out)
{
    char space[MR_FIXED_TEXT_MAX];
    struct fixed_sum result = {.units = t->sum, .scale = t->sum_scale};
    check(function != MR_ROW_COUNT);
    if (t->count == 0 && function > MR_SUM) return true;
    if (function != MR_COUNT && (t->rest || t->sum != (int64_t)t->sum)) return print_long(t, function, format, out);
    if (function == MR_COUNT) result = (struct fixed_sum){.units = t->count};
    if (function == MR_MIN) result = (struct fixed_sum){.units = t->min, .scale = t->min_scale};
    if (function == MR_MAX) result = (struct fixed_sum){.units = t->max, .scale = t->max_scale};
    if (function == MR_MEAN) result = mean_of(t);
    put_bytes(out, mr__fixed_print(&result, space));
    return true;
}

bool mr__totals_are_mixed(const struct mr_totals *t) { return t->rest && t->rest->has_dates && t->rest->has_numbers; }
