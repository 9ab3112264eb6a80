/* decimal.h - exact sums of decimal numbers such as 12, -0.25 and 1e+06. */
#ifndef QFS_MR_DECIMAL_H
#define QFS_MR_DECIMAL_H

#include <gmp.h>

#include "base/base.h"

#define MR_DECIMAL_DIGITS_MAX 1000 /* the limit for the digits of a number, and for its exponent */

/* A parsed number. It borrows its digits, and its value is (whole fraction) / 10^scale. */
struct decimal {
    struct slice whole, fraction;
    int64_t scale;
    bool negative;
};

/* Parses all of `text`, apart from white space around it. */
bool mr__decimal_parse(struct slice text, struct decimal *out);

/* Parses the start of `text`: a minus, digits, a point and more digits, each of which may be absent. Returns its
 * length. */
static inline size_t mr__decimal_prefix(struct slice text, struct decimal *d)
{
    size_t first = text.n && text.p[0] == '-', at = first;
    while (at < text.n && (uint8_t)(text.p[at] - '0') < 10) at++;
    *d = (struct decimal){.whole = {first ? text.p + 1 : text.p, at - first}, .negative = first};
    if (at < text.n && text.p[at] == '.') {
        for (d->fraction.p = text.p + ++at; at < text.n && (uint8_t)(text.p[at] - '0') < 10; at++) d->fraction.n++;
        d->scale = (int64_t)d->fraction.n;
    }
    return at;
}

/* Compares the values exactly. Returns a negative number, 0 or a positive number. */
int mr__decimal_compare(const struct decimal *a, const struct decimal *b);

/* Returns true if `number` replaces a minimum or maximum. Of equal numbers the more precise one wins, so that the order
 * of the values does not matter. */
static inline bool mr__decimal_beats(const struct decimal *number, const struct decimal *best, bool smallest)
{
    int order = mr__decimal_compare(number, best);
    return order ? (order < 0) == smallest : number->scale > best->scale;
}

/* Parses an optional minus and up to `length` characters, which are digits with at most one point. Its value is
 * units / 10^scale. */
static inline bool mr__decimal_parse_plain(struct slice text, size_t length, int64_t *units, uint32_t *scale)
{
    size_t first = text.n && text.p[0] == '-', places = 0;
    int64_t n = 0;
    if (text.n == first || text.n - first > length) return false;
    for (size_t i = first; i < text.n; i++) {
        if (text.p[i] >= '0' && text.p[i] <= '9')
            n = n * 10 + (text.p[i] - '0');
        else if (text.p[i] == '.' && !places && i + 1 < text.n)
            places = text.n - i - 1;
        else
            return false;
    }
    *units = first ? -n : n;
    *scale = (uint32_t)places;
    return true;
}

#define MR_TERM_DIGITS 18U
#define MR_TERM_EMPTY  UINT8_MAX /* as a scale */

/* The number units / 10^scale. */
struct mr_term {
    int64_t units;
    uint8_t scale;
};

static inline bool mr__term_parse(struct slice text, struct mr_term *out)
{
    uint32_t scale = 0;
    bool ok = mr__decimal_parse_plain(text, MR_TERM_DIGITS, &out->units, &scale);
    out->scale = (uint8_t)scale;
    return ok;
}

static inline int64_t mr__power_of_ten(unsigned exponent)
{
    int64_t power = 1;
    check(exponent <= MR_TERM_DIGITS);
    while (exponent--) power *= 10;
    return power;
}

/* Returns -1, 0 or 1. Neither term may be empty. */
static inline int mr__term_compare(struct mr_term a, struct mr_term b)
{
    __int128 x = a.units, y = b.units;
    for (unsigned scale = a.scale; scale < b.scale; scale++) x *= 10;
    for (unsigned scale = b.scale; scale < a.scale; scale++) y *= 10;
    return (x > y) - (x < y);
}

/* A sum of up to 38 digits, which needs no allocation. A zeroed one is 0. */
struct fixed_sum {
    __int128 units;
    uint32_t scale;
    bool has_decimals; /* some term was not written as a 64-bit integer */
};

#define MR_FIXED_TEXT_MAX 48U

/* Returns false, and changes nothing, if `text` is not a number or the sum would not fit. */
bool mr__fixed_add(struct fixed_sum *sum, struct slice text);
/* Returns the sum with `scale` digits after the point. The text ends where `space` does. */
struct slice mr__fixed_print(const struct fixed_sum *sum, char space[MR_FIXED_TEXT_MAX]);

static inline bool mr__fixed_overflows_integer(const struct fixed_sum *sum)
{
    return !sum->has_decimals && (sum->units > INT64_MAX || sum->units < INT64_MIN);
}

/* Appends the message for a value that mr__decimal_parse() refuses. `verb` is a word such as "summed". */
void mr__decimal_complain(struct buf *why, const char *verb, struct slice key, struct slice value);

/* A sum of any precision. It has as many decimal places as its most precise term. */
struct decimal_sum {
    mpz_t units, term, power;
    int64_t scale;
    struct buf digits;
};

void mr__sum_init(struct decimal_sum *s);
void mr__sum_add(struct decimal_sum *s, const struct decimal *d);
/* The quotient keeps the decimal places of the sum, and gets up to MR_QUOTIENT_PLACES more where it needs them. Halves
 * are rounded away from zero. */
#define MR_QUOTIENT_PLACES 16
void mr__sum_divide(struct decimal_sum *s, uint64_t divisor);
void mr__sum_print(struct decimal_sum *s, struct buf *out);
void mr__sum_free(struct decimal_sum *s);
/* Appends a number as a sum of it alone is printed. */
void mr__decimal_print(const struct decimal *d, struct buf *out);

#endif
