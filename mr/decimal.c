/* decimal.c - see decimal.h. */
#include "mr/decimal.h"

#include "mr/util.h"

#define BASE         10
#define SHORT_DIGITS 8U /* 90 billion such values fit into 64 bits. */

static bool take(struct slice *text, uint8_t byte)
{
    if (text->n == 0 || text->p[0] != byte) return false;
    *text = slice_after(*text, 1);
    return true;
}

static struct slice take_digits(struct slice *text)
{
    struct slice digits = {text->p, 0};
    while (digits.n < text->n && text->p[digits.n] >= '0' && text->p[digits.n] <= '9') digits.n++;
    *text = slice_after(*text, digits.n);
    return digits;
}

bool mr__decimal_parse(struct slice text, struct decimal *out)
{
    int64_t exponent = 0;
    text = text_trim(text);
    *out = (struct decimal){.negative = take(&text, '-')};
    if (!out->negative) take(&text, '+');
    out->whole = take_digits(&text);
    if (take(&text, '.')) out->fraction = take_digits(&text);
    if (text.n && !((take(&text, 'e') || take(&text, 'E')) && mr__number(text, &exponent))) return false;
    if (exponent > MR_DECIMAL_DIGITS_MAX || exponent < -MR_DECIMAL_DIGITS_MAX) return false;
    out->scale = (int64_t)out->fraction.n - exponent;
    size_t digits = out->whole.n + out->fraction.n;
    return digits > 0 && digits <= MR_DECIMAL_DIGITS_MAX;
}

bool mr__decimal_units(const struct decimal *d, int64_t *units)
{
    int64_t n = 0;
    if (d->scale <= 0 || d->scale > SHORT_DIGITS || d->whole.n + d->fraction.n > SHORT_DIGITS) return false;
    for (size_t i = 0; i < d->whole.n; i++) n = n * BASE + d->whole.p[i] - '0';
    for (size_t i = 0; i < d->fraction.n; i++) n = n * BASE + d->fraction.p[i] - '0';
    *units = d->negative ? -n : n;
    return true;
}

void mr__decimal_print(struct buf *out, struct slice units, size_t scale)
{
    if (take(&units, '-')) put_u8(out, '-');
    size_t whole = units.n > scale ? units.n - scale : 0;
    put_bytes(out, whole ? slice_of(units.p, whole) : slice_str("0"));
    if (scale) put_u8(out, '.');
    for (size_t i = units.n; i < scale; i++) put_u8(out, '0');
    put_bytes(out, slice_after(units, whole));
}

void mr__decimal_complain(struct buf *why, struct slice key, struct slice value)
{
    buf_printf(why, "the key '%s' has a value that cannot be summed: '%s'; ", text_show(key).text,
               text_show(value).text);
    if (value.n == 0)
        buf_printf(why, "the mapper must print a key, a TAB and a number");
    else
        buf_printf(why,
                   "expected a number such as 12, -0.5 or 1e6, of at most %d digits (--header skips a header line)",
                   MR_DECIMAL_DIGITS_MAX);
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

void mr__sum_print(struct decimal_sum *s, struct buf *out)
{
    buf_clear(&s->digits);
    buf_reserve(&s->digits, mpz_sizeinbase(s->units, BASE) + sizeof "-");
    mr__decimal_print(out, slice_str(mpz_get_str((char *)s->digits.p, BASE, s->units)), (size_t)s->scale);
}
