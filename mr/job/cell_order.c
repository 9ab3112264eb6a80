/* cell_order.c - encodes a cell so that memcmp() orders it by its value; see mr__collator_append_cell().
 *
 * The first byte gives the kind, and for a number also its sign and magnitude. No encoding is the start of another.
 * The kinds keep their order in a reverse sort too. */
#include <ctype.h>
#include <math.h>
#include <stdlib.h>

#include "mr/decimal.h"
#include "mr/job/sortkey.h"
#include "mr/job/key_text.h"
#include "mr/job/types.h"
#include "mr/util.h"

#define INLINE static inline __attribute__((always_inline))

enum { HEAD_DATE = 1, HEAD_ZERO = MR_HEAD_ZERO, HEAD_TEXT = 0xf0, HEAD_EMPTY };

/* How far the first byte of a number is from HEAD_ZERO. Between TINY and HUGE, it counts the places before the point.
 */
enum { STEP_TINY = 1, STEP_BELOW_ONE = 40, STEP_HUGE = 100, STEP_INFINITE };

#define FORM_NUMBER 3U /* Other forms of MR_TRAIT_KIND are HEAD_DATE and the code points of signs. */
#define FORM_TEXT   4U /* Those of times of day follow it. */
#define TIME_BYTES  5U /* hold twice the minutes of 10,400 years, or the nanoseconds of a minute */

INLINE uint8_t digit_at(const struct decimal *d, size_t at)
{
    return (uint8_t)((at < d->whole.n ? d->whole.p[at] : d->fraction.p[at - d->whole.n]) - '0');
}

/* Each byte after the first has two significant digits, and a last bit that says whether more follow. */
INLINE void put_number(struct buf *out, const struct decimal *d, bool is_reversed)
{
    size_t at = 0, digits = d->whole.n + d->fraction.n, end = digits;
    while (at < end && digit_at(d, at) == 0) at++;
    while (at < end && digit_at(d, end - 1) == 0) end--;
    if (at == end) {
        put_u8(out, HEAD_ZERO);
        return;
    }
    int64_t places = (int64_t)(digits - at) - d->scale, step = STEP_BELOW_ONE + places;
    uint8_t flip = d->negative != is_reversed ? UINT8_MAX : 0;
    step = step < STEP_TINY ? STEP_TINY : step > STEP_HUGE ? STEP_HUGE : step;
    buf_reserve(out, 1 + sizeof(uint32_t) + digits);
    uint8_t *to = out->p + out->n;
    *to++ = (uint8_t)(flip ? HEAD_ZERO - step : HEAD_ZERO + step);
    if (step == STEP_TINY || step == STEP_HUGE) {
        store_be32(to, (uint32_t)(places - INT32_MIN) ^ (flip ? UINT32_MAX : 0));
        to += sizeof(uint32_t);
    }
    for (; at + 2 < end; at += 2) *to++ = (uint8_t)(20 * digit_at(d, at) + 2 * digit_at(d, at + 1) + 1) ^ flip;
    *to++ = (uint8_t)(20 * digit_at(d, at) + (at + 1 < end ? 2 * digit_at(d, at + 1) : 0)) ^ flip;
    out->n = (size_t)(to - out->p);
}

void mr__collate_time(struct buf *out, const struct mr_time *time, bool is_reversed)
{
    const unsigned shift = 8 * (sizeof(uint64_t) - TIME_BYTES);
    const int64_t minute = 60 * (int64_t)NS_PER_S;
    uint64_t flip = is_reversed ? UINT64_MAX : 0, ns = (uint64_t)(time->ns % minute); /* after a leap second */
    uint64_t minutes = (uint64_t)(time->minutes + time->ns / minute);
    buf_reserve(out, 1 + 2 * sizeof(uint64_t));
    uint8_t *to = out->p + out->n;
    *to = HEAD_DATE;
    store_be64(to + 1, ((2 * minutes + (ns != 0)) ^ flip) << shift);
    store_be64(to + 1 + TIME_BYTES, (ns ^ flip) << shift);
    out->n += 1 + (ns ? 2 * TIME_BYTES : TIME_BYTES);
}

void mr__collate_number(struct buf *out, const struct decimal *number, bool is_reversed)
{
    put_number(out, number, is_reversed);
}

int64_t mr__collated_minutes(struct slice encoded)
{
    int64_t twice = 0;
    for (size_t i = 1; i <= TIME_BYTES && i < encoded.n; i++) twice = twice << 8 | encoded.p[i];
    return twice / 2;
}

void mr__collate_text(struct buf *out, struct slice text, bool is_reversed)
{
    struct collator c = {.out = *out};
    put_u8(&c.out, text.n ? HEAD_TEXT : HEAD_EMPTY);
    if (text.n) mr__collator_append(&c, is_reversed ? SORT_REVERSE : 0, text);
    *out = c.out;
}

static bool has_digit(struct slice cell)
{
    for (size_t i = 0; i < cell.n; i++)
        if (isdigit(cell.p[i])) return true;
    return false;
}

static bool put_infinity(struct buf *out, struct slice cell, bool is_reversed)
{
    char *copy = mr__str(cell), *end;
    double value = strtod(copy, &end);
    bool is_infinite = isinf(value) && end == copy + cell.n;
    if (is_infinite) put_u8(out, (value < 0) != is_reversed ? HEAD_ZERO - STEP_INFINITE : HEAD_ZERO + STEP_INFINITE);
    free(copy);
    return is_infinite;
}

/* Each of the next two functions returns the cell's form, or 0 if it is something else or has a problem. */
static uint32_t put_written_number(struct collator *c, struct slice cell, bool is_reversed)
{
    struct decimal number;
    if (mr__is_address(c->numbers, cell)) return 0;
    uint32_t sign = mr__number_take_sign(&cell, &c->scratch);
    if (!mr__is_number(cell)) return 0;
    enum number_style style = c->numbers ? c->numbers : NUMBERS_FOUND;
    if (!mr__number_read(style, &cell, &c->filtered, &(unsigned){0})) {
        if (!c->problem.n) mr__number_complain(style, cell, &c->problem);
        return 0;
    }
    if (!mr__decimal_parse(cell, &number)) return 0;
    put_number(&c->out, &number, is_reversed);
    return sign ? sign : FORM_NUMBER;
}

static uint32_t put_written_time(struct collator *c, uint32_t use, uint32_t flags, struct slice cell)
{
    struct mr_time time;
    enum mr_time_fault fault = mr__time_read(cell, c->rest.p ? &c->rest : NULL, &time);
    if (!fault) {
        mr__forms_note_time(&c->forms, use, &time, cell);
        mr__collate_time(&c->out, &time, flags & SORT_REVERSE);
        return HEAD_DATE;
    }
    uint32_t shape = fault == MR_TIME_UNKNOWN ? mr__clock_read(cell, c->rest, &time) : 0;
    if (shape) {
        mr__collate_time(&c->out, &time, flags & SORT_REVERSE);
        return FORM_TEXT + shape;
    }
    if (flags & SORT_TIME ? !has_digit(cell) : fault != MR_TIME_BAD_CLOCK && fault != MR_TIME_BAD_ZONE) return 0;
    mr__collator_refuse(c, cell, mr__time_fault_text(fault),
                        fault == MR_TIME_UNKNOWN ? "; give its format, as in --type NAME=time:%m/%d/%Y" : "");
    c->is_ambiguous = mr__time_needs_format(fault);
    return 0;
}

/* One such cell among other text, like the name 3M, has no second one with which it could be out of order. */
static void note_text(struct collator *c, uint32_t use, struct slice cell)
{
    if (mr__looks_like_time(cell) || mr__looks_like_amount(cell))
        mr__forms_note(&c->forms, use, MR_TRAIT_UNREAD, 1 + crc32c(0, cell.p, cell.n) / 2, cell);
    mr__forms_note(&c->forms, use, MR_TRAIT_KIND, FORM_TEXT, cell);
}

static uint32_t put_other(struct collator *c, uint32_t use, uint32_t flags, struct slice cell)
{
    bool is_word = isalpha(cell.p[0]), has_marks = mr__has_date_marks(cell);
    uint32_t form = 0;
    if (!(flags & SORT_TIME) && !is_word && !has_marks) form = put_written_number(c, cell, flags & SORT_REVERSE);
    if (form) return form;
    if (!(flags & SORT_NUMBERS)) return is_word && !(flags & SORT_TIME) ? 0 : put_written_time(c, use, flags, cell);
    if (flags & SORT_GENERAL && put_infinity(&c->out, cell, flags & SORT_REVERSE)) return FORM_NUMBER;
    if (has_digit(cell))
        mr__collator_refuse(c, cell, "is not a number such as 12, -0.5 or 1e6",
                            "; convert it, or use the option t for times or V for digits within text");
    return 0;
}

void mr__collator_append_cell(struct collator *c, size_t index, uint32_t flags, struct slice cell)
{
    uint32_t use = mr__use(MR_USE_SORT_KEY, index), form = FORM_NUMBER;
    struct decimal number;
    if (cell.n && (cell.p[0] <= ' ' || cell.p[cell.n - 1] <= ' '))
        cell = text_trim(mr__drop_padded_quotes(c->dialect, cell));
    if (cell.n == 0 || flags & SORT_HUMAN) {
        put_u8(&c->out, cell.n == 0 ? HEAD_EMPTY : has_digit(cell) ? HEAD_ZERO : HEAD_TEXT);
        if (cell.n) mr__collator_append(c, flags, cell);
        return;
    }
    bool is_plain = !(flags & SORT_TIME) && mr__decimal_prefix(cell, &number) == cell.n && number.whole.n;
    if (is_plain && (c->numbers != NUMBERS_COMMA || !number.fraction.p))
        put_number(&c->out, &number, flags & SORT_REVERSE);
    else
        form = put_other(c, use, flags, cell);
    if (form) {
        mr__forms_note(&c->forms, use, MR_TRAIT_KIND, form, cell);
    } else {
        if (mr__sorts_by_value(flags) && !c->problem.n) note_text(c, use, cell);
        put_u8(&c->out, HEAD_TEXT);
        mr__collator_append(c, flags & SORT_REVERSE,
                            text_ascii_prefix(cell) == cell.n ? cell : mr__composed(cell, &c->filtered));
    }
}

bool mr__collator_select_typed(struct collator *c, const struct sort_key *key, uint32_t flags, struct slice line,
                               struct mr_typed *out)
{
    struct sort_key first = {.from.field = key->from.field, .to.field = key->from.field, .flags = SORT_CELL};
    struct slice after = slice_after(line, min_u64(mr__fields_length(c->dialect, line, key->from.field) + 1, line.n));
    bool is_range = flags & SORT_TIME && key->to.field > key->from.field;
    *out = (struct mr_typed){.is_reversed = flags & SORT_REVERSE};
    out->text = mr__drop_padded_quotes(c->dialect, mr__collator_select(c, &first, line));
    out->rest = c->rest;
    if (is_range)
        out->more = mr__fields_join(c->dialect, slice_str(""), after, key->to.field - key->from.field, &c->next);
    return is_range || mr__key_is_field(key);
}

/* Further fields of the key decide between equal cells. */
void mr__collator_append_typed(struct collator *c, size_t index, const struct mr_type *type, const struct sort_key *key,
                               struct slice line)
{
    struct mr_typed cell;
    bool is_whole = mr__collator_select_typed(c, key, key->flags, line, &cell);
    bool fits = mr__type_key(type, &cell, &c->out) ||
                (type->kind == MR_KIND_NUMBER && c->numbers && put_written_number(c, cell.text, cell.is_reversed));
    if (!fits && !c->problem.n) mr__type_complain(type, &cell, &c->problem);
    if (fits) mr__forms_note_sorted_time(&c->forms, mr__use(MR_USE_SORT_KEY, index), &cell.time, cell.text);
    if (!is_whole) mr__collator_append(c, key->flags & SORT_REVERSE, mr__collator_select(c, key, line));
}
