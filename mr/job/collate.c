/* collate.c - the collator of sortkey.h, apart from the order of cells by their values. */
#include <ctype.h>
#include <math.h>
#include <stdlib.h>
#include <strings.h>
#include <utf8proc.h>

#include "mr/decimal.h"
#include "mr/job/sortkey.h"
#include "mr/job/types.h"
#include "mr/util.h"

void mr__collator_free(struct collator *c)
{
    buf_free(&c->out);
    buf_free(&c->unquoted);
    buf_free(&c->filtered);
    buf_free(&c->scratch);
    buf_free(&c->next);
    buf_free(&c->problem);
    buf_free(&c->forms.seen);
    mr__field_types_free(c->types);
}

void mr__collator_refuse(struct collator *c, struct slice cell, const char *fault, const char *advice)
{
    if (!c->problem.n) buf_printf(&c->problem, "the sort key '%s' %s%s", text_show(cell).text, fault, advice);
}

static size_t skip_blanks(struct slice text, size_t at)
{
    while (at < text.n && (text.p[at] == ' ' || text.p[at] == '\t')) at++;
    return at;
}

/* Decodes the character at *at and moves past it. An invalid byte yields a negative value. */
static int32_t next_character(struct slice text, size_t *at)
{
    int32_t ch;
    ssize_t n = utf8proc_iterate(text.p + *at, (ssize_t)(text.n - *at), &ch);
    *at += n > 0 ? (size_t)n : 1;
    return n > 0 ? ch : -1;
}

static size_t advance(struct slice text, size_t at, bool blanks, uint32_t characters)
{
    if (blanks) at = skip_blanks(text, at);
    for (; characters && at < text.n; characters--) next_character(text, &at);
    return at;
}

/* Returns more than line.n if the line does not have this field. */
static size_t field_start(const struct collator *c, struct slice line, uint32_t field)
{
    return field > 1 ? mr__fields_length(c->dialect, line, field - 1) + 1 : 0;
}

static void refuse_absent_field(struct collator *c, uint32_t field, struct slice line)
{
    if (c->pads || c->problem.n || text_trim(line).n == 0) return;
    buf_printf(&c->problem,
               "cannot sort '%s' by field %u, which it lacks; check --field-separator (now '%s') and --key-fields",
               text_show(line).text, field, text_show(slice_of(&c->dialect.separator, 1)).text);
}

/* A time starts in the key's first field. It may continue in a log's next fields, or in the key's other ones. */
static struct slice select_time(struct collator *c, const struct sort_key *key, struct slice text)
{
    bool more;
    struct slice cell = mr__fields_take(c->dialect, &text, &more, &c->unquoted);
    if (c->dialect.separator == ' ') c->rest = text;
    if (c->dialect.separator == ' ' || key->to.field <= key->from.field) return cell;
    return mr__fields_join(c->dialect, cell, text, key->to.field - key->from.field, &c->next);
}

struct slice mr__collator_select(struct collator *c, const struct sort_key *key, struct slice line)
{
    size_t start = field_start(c, line, key->from.field);
    c->rest = (struct slice){0};
    if (start > line.n) {
        refuse_absent_field(c, key->from.field, line);
        return slice_str("");
    }
    struct slice text = slice_after(line, start);
    if ((key->flags & SORT_TIME || mr__sorts_by_value(key->flags)) && key->from.character <= 1 && !key->to.character)
        return select_time(c, key, text);
    uint32_t fields = key->to.field ? key->to.field - key->from.field + 1 : 0;
    size_t last_field = 0;
    if (key->to.character) {
        struct slice before = slice_of(text.p, min_u64(field_start(c, text, fields), text.n));
        last_field = mr__fields_unquote(c->dialect, before, &c->unquoted).n;
    } else if (fields) {
        text.n = mr__fields_length(c->dialect, text, fields);
    }
    text = mr__fields_unquote(c->dialect, text, &c->unquoted);
    if (key->to.character) text.n = advance(text, last_field, key->flags & SORT_END_BLANKS, key->to.character);
    return slice_after(text,
                       advance(text, 0, key->flags & SORT_BLANKS, key->from.character ? key->from.character - 1 : 0));
}

static void invert(struct buf *b, size_t from)
{
    for (size_t i = from; i < b->n; i++) b->p[i] = (uint8_t)~b->p[i];
}

/* Like the other number encoders, it returns how much of the text it has used. */
static size_t put_decimal(struct buf *out, struct slice text)
{
    struct decimal number;
    size_t start = skip_blanks(text, 0), length = mr__decimal_prefix(slice_after(text, start), &number);
    mr__collate_number(out, &number, false);
    return start + length;
}

/* The signed rank of the unit comes before the number. `out` must be empty. */
static size_t put_human(struct buf *out, struct slice text)
{
    struct slice units = slice_str("KMGTPEZY");
    put_u8(out, MR_HEAD_ZERO);
    size_t end = put_decimal(out, text);
    if (end == text.n) return end;
    size_t rank = mr__find(units, text.p[end] == 'k' ? 'K' : text.p[end]);
    if (rank == units.n) return end;
    int sign = (out->p[1] > MR_HEAD_ZERO) - (out->p[1] < MR_HEAD_ZERO);
    out->p[0] = (uint8_t)(MR_HEAD_ZERO + sign * (int)(rank + 1));
    return end + 1;
}

/* Text that is not a number comes first, then NaN, then the numbers. */
static size_t put_float(struct buf *out, struct slice text)
{
    SCOPED_TEXT copy = mr__str(text);
    char *end;
    double value = strtod(copy, &end) + 0.0; /* The addition turns -0 into 0. */
    size_t used = (size_t)(end - copy);
    uint64_t bits = load_u64(&value);
    put_u8(out, used != 0);
    if (used && !isnan(value)) store_be64(buf_extend(out, sizeof bits), value < 0 ? ~bits : bits | 1ULL << 63);
    return used;
}

static void put_month(struct buf *out, struct slice text)
{
    text = slice_after(text, skip_blanks(text, 0));
    for (size_t i = 0; mr__month_names[i] && text.n >= 3; i++)
        if (strncasecmp((const char *)text.p, mr__month_names[i], 3) == 0) put_u8(out, (uint8_t)(i + 1));
}

static bool is_ignored(int32_t ch, uint32_t flags)
{
    utf8proc_category_t category = utf8proc_category(ch);
    bool alphanumeric = category >= UTF8PROC_CATEGORY_LU && category <= UTF8PROC_CATEGORY_ND;
    if (flags & SORT_DICTIONARY) return !alphanumeric && ch != ' ' && ch != '\t';
    return (flags & SORT_PRINTABLE) && category == UTF8PROC_CATEGORY_CC;
}

static void put_filtered(struct buf *out, struct slice text, uint32_t flags)
{
    for (size_t at = 0; at < text.n;) {
        uint8_t bytes[4];
        int32_t ch = next_character(text, &at);
        if (ch < 0)
            put_u8(out, text.p[at - 1]);
        else if (!is_ignored(ch, flags))
            buf_append(out, bytes, (size_t)utf8proc_encode_char(flags & SORT_FOLD ? utf8proc_toupper(ch) : ch, bytes));
    }
}

static struct slice filter(struct collator *c, struct slice text, uint32_t flags)
{
    if (!(flags & (SORT_FOLD | SORT_DICTIONARY | SORT_PRINTABLE))) return text;
    buf_clear(&c->filtered);
    put_filtered(&c->filtered, text, flags);
    return buf_slice(&c->filtered);
}

/* ---- the order of sort -V ---- */

/* A version alternates between text and numbers. Names are compared first
 * without their extensions, such as ".tar.gz", and then whole. */
/* Both lists are in sort order. */
enum { NAME_EMPTY, NAME_DOT, NAME_DOT_DOT, NAME_HIDDEN, NAME_ORDINARY };
enum { RANK_TILDE = 1, RANK_END, RANK_LETTER, RANK_OTHER };

static uint8_t rank_of(uint8_t ch)
{
    if (ch == '~') return RANK_TILDE;
    return (ch >= 'a' && ch <= 'z') || (ch >= 'A' && ch <= 'Z') ? RANK_LETTER : RANK_OTHER;
}

static uint8_t kind_of(struct slice name)
{
    if (name.n == 0) return NAME_EMPTY;
    if (name.p[0] != '.') return NAME_ORDINARY;
    if (name.n == 1) return NAME_DOT;
    return slice_eq(name, slice_str("..")) ? NAME_DOT_DOT : NAME_HIDDEN;
}

/* An extension is a dot followed by letters, digits and tildes, of which the first is not a digit. */
static struct slice without_extensions(struct slice name)
{
    for (size_t at = name.n; at-- > 0;) {
        if (isdigit(name.p[at]) || rank_of(name.p[at]) != RANK_OTHER) continue;
        if (name.p[at] != '.' || at + 1 == name.n || isdigit(name.p[at + 1])) break;
        name.n = at;
    }
    return name;
}

/* A missing number counts as zero. */
static void put_components(struct buf *out, struct slice text)
{
    size_t at = 0;
    do {
        for (; at < text.n && !isdigit(text.p[at]); at++) {
            put_u8(out, rank_of(text.p[at]));
            put_u8(out, text.p[at]);
        }
        put_u8(out, RANK_END);
        while (at < text.n && text.p[at] == '0') at++;
        size_t start = at;
        while (at < text.n && isdigit(text.p[at])) at++;
        store_be32(buf_extend(out, sizeof(uint32_t)), (uint32_t)(at - start));
        put_bytes(out, slice_sub(text, start, at - start));
    } while (at < text.n);
    put_u8(out, RANK_END);
}

/* Appends bytes that memcmp() orders as `sort -V` orders `text`. Job descriptions store them as range boundaries, so
 * the encoding must not change. */
static void put_version(struct buf *out, struct slice text)
{
    put_u8(out, kind_of(text));
    if (text.n == 0) return;
    put_components(out, without_extensions(text));
    put_components(out, text);
}

/* ---- all orders ---- */

/* The seed is fixed, because all tasks must agree on the order. The text separates keys whose hashes collide. */
static void put_shuffled(struct buf *out, struct slice text)
{
    put_u64(out, hash64(0, text.p, text.n));
    put_bytes(out, text);
}

/* As in sort(1), a word may follow the number or stand for it. Digits that the order would ignore are refused, as is
 * the detached unit of 10 MB. In CSV, the separator may be a quoted decimal comma. */
static void check_number(struct collator *c, uint32_t flags, struct slice text, size_t used)
{
    uint8_t separator = text.p == c->unquoted.p ? ' ' : c->dialect.separator;
    size_t at = used;
    while (at < text.n && !isblank(text.p[at]) && text.p[at] != separator && !isdigit(text.p[at])) at++;
    bool has_unit = flags & SORT_HUMAN && used && at == used && at + 1 < text.n && text.p[at] != c->dialect.separator &&
                    isdigit(text.p[at - 1]) && text.p[at + 1] && strchr("kKMGTPE", text.p[at + 1]);
    if (has_unit || (at < text.n && isdigit(text.p[at])))
        mr__collator_refuse(c, text, "is not a plain number",
                            "; convert it, or use the option g for exponents, t for times or V for digits within text");
}

struct slice mr__collator_transform(struct collator *c, uint32_t flags, struct slice text)
{
    buf_clear(&c->scratch);
    if (flags & SORT_NUMERIC)
        check_number(c, flags, text, put_decimal(&c->scratch, text));
    else if (flags & SORT_GENERAL)
        check_number(c, flags, text, put_float(&c->scratch, text));
    else if (flags & SORT_HUMAN)
        check_number(c, flags, text, put_human(&c->scratch, text));
    else if (flags & SORT_MONTH)
        put_month(&c->scratch, text);
    else if (flags & SORT_RANDOM)
        put_shuffled(&c->scratch, filter(c, text, flags));
    else if (flags & SORT_VERSION)
        put_version(&c->scratch, filter(c, text, flags));
    else
        return filter(c, text, flags);
    return buf_slice(&c->scratch);
}

/* A zero byte is written as 00 FF, and 00 00 ends the key. */
void mr__collator_append(struct collator *c, uint32_t flags, struct slice text)
{
    if (!mr__sorts_plainly(flags)) text = mr__collator_transform(c, flags, text);
    size_t start = c->out.n;
    buf_reserve(&c->out, 2 * text.n + 2);
    uint8_t *to = c->out.p + start;
    for (size_t i = 0; i < text.n; i++)
        if ((*to++ = text.p[i]) == 0) *to++ = UINT8_MAX;
    store_u16(to, 0);
    c->out.n = (size_t)(to - c->out.p) + 2;
    if (flags & SORT_REVERSE) invert(&c->out, start);
}

/* Numbers have the order of their texts if they are positive and have equally many digits before the point. */
static void note_width(struct collator *c, size_t index, struct slice text)
{
    struct decimal number;
    text.n = mr__find(text, c->dialect.separator);
    if (!mr__decimal_parse(text, &number)) return;
    bool has_width = !number.negative && number.scale == (int64_t)number.fraction.n;
    uint32_t form = has_width ? (uint32_t)mr__find(text, '.') + 1 : crc32c(0, text.p, text.n) | 1U << 31;
    mr__forms_note(&c->forms, mr__use(MR_USE_SORT_KEY, index), MR_TRAIT_WIDTH, form, text);
}

void mr__collator_append_key(struct collator *c, size_t index, uint32_t flags, struct slice text)
{
    if (c->has_limit && mr__sorts_plainly(flags)) note_width(c, index, text);
    if (flags & (SORT_CELL | SORT_TIME))
        mr__collator_append_cell(c, index, flags, text);
    else
        mr__collator_append(c, flags, text);
}

struct slice mr__collated_first(struct slice encoded)
{
    const uint8_t *end = memmem(encoded.p, encoded.n, "\0", 2);
    return end ? slice_of(encoded.p, (size_t)(end - encoded.p)) : encoded;
}
