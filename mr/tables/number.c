/* number.c - see number.h. */
#include "mr/tables/number.h"

#include "mr/util.h"

#define GROUP_DIGITS 3U

/* A number as it is written. */
struct written {
    bool negative;
    struct slice whole;    /* with the marks between its thousands */
    struct slice fraction; /* the digits after the decimal mark, and the exponent */
    bool has_mark;
};

static bool take_prefix(struct slice *text, const char *prefix)
{
    bool found = mr__starts_with(*text, slice_str(prefix));
    if (found) *text = slice_after(*text, strlen(prefix));
    return found;
}

static bool is_digit(uint8_t byte) { return byte >= '0' && byte <= '9'; }

static size_t skip_digits(struct slice *text)
{
    size_t n = 0;
    while (n < text->n && is_digit(text->p[n])) n++;
    *text = slice_after(*text, n);
    return n;
}

/* Skips groups of three digits that all follow the same mark. Returns true if there was one. */
static bool skip_groups(struct slice *text, char decimal_mark)
{
    const char *marks[] = {decimal_mark == '.' ? "," : ".", " ", "'", "\u00a0", "\u2009", "\u2019", "\u202f"};
    size_t length = text->n;
    for (size_t i = 0; i < sizeof marks / sizeof *marks && text->n && text->n == length; i++)
        for (struct slice rest = *text; take_prefix(&rest, marks[i]) && skip_digits(&rest) == GROUP_DIGITS;)
            *text = rest;
    return text->n < length;
}

static bool parse_written(struct slice text, char mark, struct written *out)
{
    int64_t exponent;
    text = text_trim(text);
    *out = (struct written){.negative = take_prefix(&text, "-") || take_prefix(&text, "\u2212")};
    if (!out->negative) take_prefix(&text, "+");
    out->whole = text;
    size_t digits = skip_digits(&text);
    bool grouped = digits && digits <= GROUP_DIGITS && out->whole.p[0] != '0' && skip_groups(&text, mark);
    out->whole.n -= text.n;
    out->has_mark = take_prefix(&text, mark == '.' ? "." : ",");
    out->fraction = text;
    digits += skip_digits(&text);
    if (digits == 0 || text.n == 0) return digits > 0;
    return !grouped && (take_prefix(&text, "e") || take_prefix(&text, "E")) && mr__number(text, &exponent);
}

static struct slice print_plain(const struct written *number, struct buf *out)
{
    buf_clear(out);
    if (number->negative) put_u8(out, '-');
    for (size_t i = 0; i < number->whole.n; i++)
        if (is_digit(number->whole.p[i])) put_u8(out, number->whole.p[i]);
    if (number->has_mark) put_u8(out, '.');
    put_bytes(out, number->fraction);
    return buf_slice(out);
}

static bool has_comma(struct slice text) { return mr__find(text, ',') < text.n; }

bool mr__number_read(enum number_style style, struct slice *text, struct buf *space)
{
    struct written point, comma;
    if (style == NUMBERS_UNCHANGED) return true;
    if (style == NUMBERS_PLAIN) return !has_comma(*text) || !mr__is_number(*text);
    bool fits_point = parse_written(*text, '.', &point), fits_comma = parse_written(*text, ',', &comma);
    if (!fits_point && !fits_comma) return true;
    if (style == NUMBERS_EITHER && fits_point && fits_comma && (point.has_mark || comma.has_mark)) return false;
    if ((style == NUMBERS_POINT && !fits_point) || (style == NUMBERS_COMMA && !fits_comma)) return false;
    *text = print_plain(style != NUMBERS_COMMA && fits_point ? &point : &comma, space);
    return true;
}

bool mr__number_is_ambiguous(enum number_style style, struct slice text)
{
    struct written point, comma;
    if (style != NUMBERS_EITHER && !(style == NUMBERS_PLAIN && has_comma(text))) return false;
    return parse_written(text, '.', &point) && parse_written(text, ',', &comma) && (point.has_mark || comma.has_mark);
}

void mr__number_complain(enum number_style style, struct slice text, struct buf *why)
{
    struct written point, comma;
    struct buf first = {0}, second = {0};
    bool fits_point = parse_written(text, '.', &point), fits_comma = parse_written(text, ',', &comma);
    check(fits_point || fits_comma);
    buf_printf(why, "the number '%s' ", text_show(text).text);
    if (style == NUMBERS_POINT || style == NUMBERS_COMMA)
        buf_printf(why, "does not fit --decimal-mark '%c'; correct it", style == NUMBERS_POINT ? '.' : ',');
    else if (fits_point && fits_comma)
        buf_printf(why, "is ambiguous: it is %s with --decimal-mark '.', and %s with --decimal-mark ','; give one",
                   text_show(print_plain(&point, &first)).text, text_show(print_plain(&comma, &second)).text);
    else
        buf_printf(why, "has a comma; give --decimal-mark '%c' to read it as %s", fits_point ? '.' : ',',
                   text_show(print_plain(fits_point ? &point : &comma, &first)).text);
    buf_free(&first);
    buf_free(&second);
}

bool mr__is_number(struct slice text)
{
    struct written unused;
    return parse_written(text, '.', &unused) || parse_written(text, ',', &unused);
}

void mr__number_observe(struct number_evidence *evidence, struct slice text)
{
    struct written number;
    if (has_comma(text))
        evidence->comma |= mr__is_number(text);
    else if (!evidence->decimal_point && mr__find(text, '.') < text.n)
        evidence->decimal_point = parse_written(text, '.', &number) && !parse_written(text, ',', &number);
}
