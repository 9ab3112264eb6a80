/* decimal.c - see decimal.h. */
#include "mr/decimal.h"

#include "mr/util.h"

#define BASE            10
#define FIXED_SCALE_MAX 38

static bool take(struct slice *text, uint8_t byte)
{
    if (text->n == 0 || text->p[0] != byte) return false;
    *text = slice_after(*text, 1);
    return true;
}

bool mr__decimal_parse(struct slice text, struct decimal *out)
{
    int64_t exponent = 0;
    text = text_trim(text);
    if (text.n > 1 && text.p[1] != '-') take(&text, '+');
    text = slice_after(text, mr__decimal_prefix(text, out));
    if (text.n && !((take(&text, 'e') || take(&text, 'E')) && mr__number(text, &exponent))) return false;
    if (exponent > MR_DECIMAL_DIGITS_MAX || exponent < -MR_DECIMAL_DIGITS_MAX) return false;
    out->scale = (int64_t)out->fraction.n - exponent;
    size_t digits = out->whole.n + out->fraction.n;
    return digits > 0 && digits <= MR_DECIMAL_DIGITS_MAX;
}

/* Returns the digit at this position of the whole part followed by the fraction. Zeros follow them. */
static int digit_at(const struct decimal *d, size_t at)
{
    if (at < d->whole.n) return d->whole.p[at] - '0';
    return at - d->whole.n < d->fraction.n ? d->fraction.p[at - d->whole.n] - '0' : 0;
}

/* Returns -1, 0 or 1, and sets `first` to the position of the first digit that is not 0. */
static int sign_of(const struct decimal *d, size_t *first)
{
    for (*first = 0; *first < d->whole.n + d->fraction.n; ++*first)
        if (digit_at(d, *first)) return d->negative ? -1 : 1;
    return 0;
}

int mr__decimal_compare(const struct decimal *a, const struct decimal *b)
{
    size_t a_first, b_first;
    int sign = sign_of(a, &a_first), other_sign = sign_of(b, &b_first);
    if (sign != other_sign || sign == 0) return sign - other_sign;
    size_t a_digits = a->whole.n + a->fraction.n - a_first, b_digits = b->whole.n + b->fraction.n - b_first;
    int64_t order = ((int64_t)a_digits - a->scale) - ((int64_t)b_digits - b->scale);
    for (size_t i = 0; order == 0 && i < max_u64(a_digits, b_digits); i++)
        order = digit_at(a, a_first + i) - digit_at(b, b_first + i);
    return sign * ((order > 0) - (order < 0));
}

static bool append_digits(__int128 *units, struct slice digits)
{
    for (size_t i = 0; i < digits.n; i++)
        if (__builtin_mul_overflow(*units, BASE, units) || __builtin_add_overflow(*units, digits.p[i] - '0', units))
            return false;
    return true;
}

static bool append_zeros(__int128 *units, int64_t count)
{
    for (; count > 0; count--)
        if (__builtin_mul_overflow(*units, BASE, units)) return false;
    return true;
}

static bool parse_fixed(struct slice text, struct fixed_sum *out)
{
    struct decimal d;
    int64_t units;
    *out = (struct fixed_sum){0};
    if (mr__decimal_parse_plain(text, MR_TERM_DIGITS, &units, &out->scale) || mr__number(text_trim(text), &units)) {
        out->units = units;
        out->has_decimals = out->scale > 0;
        return true;
    }
    if (!mr__decimal_parse(text, &d) || d.scale > FIXED_SCALE_MAX) return false;
    if (!append_digits(&out->units, d.whole) || !append_digits(&out->units, d.fraction)) return false;
    if (d.negative) out->units = -out->units;
    out->scale = d.scale > 0 ? (uint32_t)d.scale : 0;
    out->has_decimals = true;
    return append_zeros(&out->units, -d.scale);
}

bool mr__fixed_add(struct fixed_sum *sum, struct slice text)
{
    struct fixed_sum term;
    __int128 units = sum->units;
    if (!parse_fixed(text, &term)) return false;
    int64_t more_places = (int64_t)term.scale - sum->scale;
    if ((units && !append_zeros(&units, more_places)) || !append_zeros(&term.units, -more_places)) return false;
    if (__builtin_add_overflow(units, term.units, &units)) return false;
    sum->units = units;
    sum->has_decimals |= term.has_decimals;
    if (more_places > 0) sum->scale = term.scale;
    return true;
}

struct slice mr__fixed_print(const struct fixed_sum *sum, char space[MR_FIXED_TEXT_MAX])
{
    char *end = space + MR_FIXED_TEXT_MAX, *at = end;
    unsigned __int128 left = sum->units < 0 ? -(unsigned __int128)sum->units : (unsigned __int128)sum->units;
    check(sum->scale <= FIXED_SCALE_MAX);
    for (uint32_t digits = 0; left || digits <= sum->scale; digits++) {
        unsigned __int128 rest = left <= UINT64_MAX ? (uint64_t)left / BASE : left / BASE; /* 64 bits are faster. */
        if (digits && digits == sum->scale) *--at = '.';
        *--at = (char)('0' + (left - rest * BASE));
        left = rest;
    }
    if (sum->units < 0) *--at = '-';
    return slice_of(at, (size_t)(end - at));
}

/* Appends the signed integer `units` divided by 10^scale, with `scale` digits after the point. */
static void print_scaled(struct buf *out, struct slice units, size_t scale)
{
    if (take(&units, '-')) put_u8(out, '-');
    size_t whole = units.n > scale ? units.n - scale : 0;
    put_bytes(out, whole ? slice_of(units.p, whole) : slice_str("0"));
    if (scale) put_u8(out, '.');
    for (size_t i = units.n; i < scale; i++) put_u8(out, '0');
    put_bytes(out, slice_after(units, whole));
}

void mr__decimal_complain(struct buf *why, const char *verb, struct slice key, struct slice value)
{
    buf_printf(why, "the key '%s' has a value that cannot be %s: '%s'; ", text_show(key).text, verb,
               text_show(value).text);
    if (value.n == 0)
        buf_printf(why, "the mapper must print a key, a TAB and a number");
    else
        buf_printf(why, "expected a number such as 12, -0.5 or 1e6, of at most %d digits", MR_DECIMAL_DIGITS_MAX);
}

void mr__sum_init(struct decimal_sum *s)
{
    *s = (struct decimal_sum){0};
    mpz_inits(s->units, s->term, s->power, NULL);
}

void mr__sum_free(struct decimal_sum *s)
{
    mpz_clears(s->units, s->term, s->power, NULL);
    buf_free(&s->digits);
}

static void shift_left(struct decimal_sum *s, mpz_t number, int64_t places)
{
    if (places <= 0) return;
    mpz_ui_pow_ui(s->power, BASE, (unsigned long)places);
    mpz_mul(number, number, s->power);
}

void mr__sum_add(struct decimal_sum *s, const struct decimal *d)
{
    buf_clear(&s->digits);
    if (d->negative) put_u8(&s->digits, '-');
    put_bytes(&s->digits, d->whole);
    put_bytes(&s->digits, d->fraction);
    put_u8(&s->digits, 0);
    int rc = mpz_set_str(s->term, (const char *)s->digits.p, BASE);
    check(rc == 0);
    shift_left(s, s->term, s->scale - d->scale);
    shift_left(s, s->units, d->scale - s->scale);
    if (d->scale > s->scale) s->scale = d->scale;
    mpz_add(s->units, s->units, s->term);
}

void mr__sum_divide(struct decimal_sum *s, uint64_t divisor)
{
    int sign = mpz_sgn(s->units), added = MR_QUOTIENT_PLACES;
    check(divisor > 0);
    shift_left(s, s->units, added);
    mpz_abs(s->units, s->units);
    mpz_add_ui(s->units, s->units, divisor / 2);
    mpz_tdiv_q_ui(s->units, s->units, divisor);
    for (; added && mpz_divisible_ui_p(s->units, BASE); added--) mpz_divexact_ui(s->units, s->units, BASE);
    if (sign < 0) mpz_neg(s->units, s->units);
    s->scale += added;
}

void mr__sum_print(struct decimal_sum *s, struct buf *out)
{
    buf_clear(&s->digits);
    buf_reserve(&s->digits, mpz_sizeinbase(s->units, BASE) + sizeof "-");
    print_scaled(out, slice_str(mpz_get_str((char *)s->digits.p, BASE, s->units)), (size_t)s->scale);
}

void mr__decimal_print(const struct decimal *d, struct buf *out)
{
    struct decimal_sum sum;
    mr__sum_init(&sum);
    mr__sum_add(&sum, d);
    mr__sum_print(&sum, out);
    mr__sum_free(&sum);
}
