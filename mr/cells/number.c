/* number.c - see number.h. */
#include "mr/cells/number.h"

#include <ctype.h>
#include <utf8proc.h>

#include "base/affix.h"
#include "mr/util.h"

#define GROUP_DIGITS 3U

/* A number as it is written. */
struct written {
    bool negative;
    struct slice whole;    /* with the marks between its thousands */
    struct slice fraction; /* the digits after the decimal mark, and the exponent */
    bool has_mark;
};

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
        for (struct slice rest = *text; slice_take_prefix(&rest, marks[i]) && skip_digits(&rest) == GROUP_DIGITS;)
            *text = rest;
    return text->n < length;
}

static bool parse_written(struct slice text, char mark, struct written *out)
{
    int64_t exponent;
    text = text_trim(text);
    *out = (struct written){.negative = slice_take_prefix(&text, "-") || slice_take_prefix(&text, "\u2212")};
    if (!out->negative) slice_take_prefix(&text, "+");
    out->whole = text;
    size_t digits = skip_digits(&text);
    bool grouped = digits && digits <= GROUP_DIGITS && out->whole.p[0] != '0' && skip_groups(&text, mark);
    out->whole.n -= text.n;
    out->has_mark = slice_take_prefix(&text, mark == '.' ? "." : ",");
    out->fraction = text;
    digits += skip_digits(&text);
    if (digits == 0 || text.n == 0) return digits > 0;
    return !grouped && (slice_take_prefix(&text, "e") || slice_take_prefix(&text, "E")) && mr__number(text, &exponent);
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

bool mr__number_read(enum number_style style, struct slice *text, struct buf *space, unsigned *shows)
{
    struct written point, comma;
    *shows = 0;
    if (style == NUMBERS_UNCHANGED) return true;
    bool fits_point = parse_written(*text, '.', &point), fits_comma = parse_written(*text, ',', &comma);
    if (!fits_point && !fits_comma) return true;
    if (fits_point != fits_comma) *shows = fits_point ? MR_SHOWS_POINT : MR_SHOWS_COMMA;
    if (fits_point && fits_comma && (point.has_mark || comma.has_mark)) *shows = MR_SHOWS_BOTH;
    bool must_choose = style == NUMBERS_EITHER || (style == NUMBERS_FOUND && !point.has_mark);
    if (*shows == MR_SHOWS_BOTH && must_choose) return false;
    if ((style == NUMBERS_POINT && !fits_point) || (style == NUMBERS_COMMA && !fits_comma)) return false;
    *text = print_plain(style != NUMBERS_COMMA && fits_point ? &point : &comma, space);
    return true;
}

void mr__number_complain(enum number_style style, struct slice text, struct buf *why)
{
    struct written point, comma;
    SCOPED_BUF first = {0}, second = {0};
    bool fits_point = parse_written(text, '.', &point), fits_comma = parse_written(text, ',', &comma);
    check(fits_point || fits_comma);
    buf_printf(why, "the number '%s' ", text_show(text).text);
    if (style == NUMBERS_POINT || style == NUMBERS_COMMA)
        buf_printf(why, "does not fit --decimal-mark '%c'; correct it", style == NUMBERS_POINT ? '.' : ',');
    else
        buf_printf(why, "is ambiguous: it is %s with --decimal-mark '.', and %s with --decimal-mark ','; give one",
                   text_show(print_plain(&point, &first)).text, text_show(print_plain(&comma, &second)).text);
}

bool mr__is_number(struct slice text)
{
    struct written unused;
    return parse_written(text, '.', &unused) || parse_written(text, ',', &unused);
}

bool mr__is_address(enum number_style style, struct slice text)
{
    return style != NUMBERS_COMMA && mr__count(text, '.') == 3 && mr__find(text, ',') == text.n;
}

/* Returns the character at one end of the text and sets its length, or returns 0. */
static int32_t character_at(struct slice text, bool at_end, size_t *length)
{
    int32_t character = 0;
    size_t at = at_end && text.n ? text.n - 1 : 0;
    while (at && (text.p[at] & 0xc0) == 0x80) at--;
    if (text.n == 0 || is_digit(text.p[at])) return 0;
    utf8proc_ssize_t n = utf8proc_iterate(text.p + at, (utf8proc_ssize_t)(text.n - at), &character);
    *length = (size_t)n;
    return n > 0 ? character : 0;
}

/* It also takes the spaces between the sign and the number. */
static uint32_t take_sign_at(struct slice *text, bool at_end)
{
    size_t length = 0;
    int32_t sign = character_at(*text, at_end, &length);
    if (!sign || (sign != '%' && utf8proc_category(sign) != UTF8PROC_CATEGORY_SC)) return 0;
    do {
        *text = slice_sub(*text, at_end ? 0 : length, text->n - length);
    } while (utf8proc_category(character_at(*text, at_end, &length)) == UTF8PROC_CATEGORY_ZS);
    return (uint32_t)sign;
}

uint32_t mr__number_take_sign(struct slice *text, struct buf *space)
{
    struct slice rest = text_trim(*text);
    bool negative = slice_take_prefix(&rest, "-") || slice_take_prefix(&rest, "\u2212");
    if (!negative) slice_take_prefix(&rest, "+");
    uint32_t sign = take_sign_at(&rest, false);
    if (!sign) sign = take_sign_at(&rest, true);
    if (!sign) return 0;
    buf_clear(space);
    if (negative) put_u8(space, '-');
    put_bytes(space, rest);
    *text = buf_slice(space);
    return sign;
}

bool mr__looks_like_amount(struct slice cell)
{
    const size_t unit_letters_max = strlen("MiB");
    SCOPED_BUF space = {0};
    if (cell.n == 0 || isalpha(cell.p[0])) return false;
    uint8_t last = cell.p[cell.n - 1];
    bool has_brackets = cell.p[0] == '(' && last == ')', is_negative = has_brackets || last == '-';
    struct slice number = is_negative ? slice_sub(cell, has_brackets, cell.n - 1 - has_brackets) : cell;
    while (!is_negative && isalpha(number.p[number.n - 1])) number.n--;
    if (cell.n - number.n > unit_letters_max) return false;
    mr__number_take_sign(&number, &space);
    return number.n < cell.n && mr__is_number(number);
}

bool mr__is_placeholder(struct slice cell)
{
    char letters[sizeof "undefined"] = "";
    for (size_t i = 0, n = 0; i < cell.n; i++) {
        if (isalpha(cell.p[i]) && n + 1 == sizeof letters) return false;
        if (isalpha(cell.p[i])) letters[n++] = (char)tolower(cell.p[i]);
    }
    return !*letters || text_word_position("na nan nat nd n null none nil missing unknown undefined", letters) >= 0;
}
