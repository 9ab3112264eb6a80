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

/* Gets the signed digits of a number that has a fraction and is short enough for a map task to sum in 64 bits. */
bool mr__decimal_units(const struct decimal *d, int64_t *units);

/* Appends the signed integer `units` divided by 10^scale, with `scale` digits after the point. */
void mr__decimal_print(struct buf *out, struct slice units, size_t scale);

/* Appends the message for a value that mr__decimal_parse() refuses. */
void mr__decimal_complain(struct buf *why, struct slice key, struct slice value);

/* A sum of any precision. It has as many decimal places as its most precise term. */
struct decimal_sum {
    mpz_t units, term, power;
    int64_t scale;
    struct buf digits;
};

void mr__sum_init(struct decimal_sum *s);
void mr__sum_add(struct decimal_sum *s, const struct decimal *d);
void mr__sum_print(struct decimal_sum *s, struct buf *out);
void mr__sum_free(struct decimal_sum *s);

#endif
