/* values.c - reads the cells of rows.h as numbers and times. */
#include <ctype.h>

#include "mr/cells/scan.h"
#include "mr/job/key_text.h"
#include "mr/job/totals.h"
#include "mr/rows/rows.h"
#include "mr/util.h"

/* ---- numbers ---- */

static bool needs_look(const struct mr_rows *r, const struct mr_column *column, struct slice cell)
{
    /* The sum allows for one point. A branch for each byte would often be mispredicted. */
    static const uint8_t weights[UINT8_MAX + 1] = {['0' ... '9'] = 2, ['-'] = 2, ['.'] = 1};
    size_t plain = 0;
    if (!r->style || cell.n == 0) return false;
    for (size_t i = 0; i < cell.n; i++) plain += weights[cell.p[i]];
    if (plain == 2 * cell.n) return !column->has_plain;
    return plain + 1 < 2 * cell.n || !mr__column_is_settled(column, cell);
}

/* Removes the currency or percent sign of a number, and returns it. */
static uint32_t drop_sign(struct mr_rows *r, struct slice *cell)
{
    struct slice bare = *cell;
    uint32_t sign = mr__number_take_sign(&bare, &r->bare);
    if (!sign || !mr__is_number(bare) || !mr__reads_table(r->task->format)) return 0;
    *cell = bare;
    return sign;
}

static void add_evidence(struct mr_rows *r, struct mr_column *column, unsigned shows, struct slice cell)
{
    if (column->settled & shows || r->style == NUMBERS_COMMA) return;
    column->settled |= shows;
    if (r->style != NUMBERS_FOUND) return;
    column->evidence.shows |= (uint8_t)shows;
    if (shows == MR_SHOWS_BOTH) column->evidence.example = mr__example(r->place, cell);
}

static void count_number(struct mr_rows *r, struct slice original, struct slice plain, bool had_sign)
{
    struct slice written = text_trim(original);
    if (written.n && written.p[0] == '+') written = slice_after(written, 1);
    if (had_sign || (plain.p != original.p && !slice_eq(plain, written)))
        mr__account_note(r->account, had_sign ? MR_CELLS_SIGN : MR_CELLS_NUMBER, 1, r->place, original);
}

void mr__rows_count_number(struct mr_rows *r, const struct mr_column *column, struct slice cell)
{
    struct slice plain = cell;
    if (!needs_look(r, column, cell)) return;
    bool had_sign = drop_sign(r, &plain);
    if (mr__number_read(r->style, &plain, &r->space->number, &(unsigned){0})) count_number(r, cell, plain, had_sign);
}

bool mr__rows_number(struct mr_rows *r, struct mr_column *column, struct slice *cell, bool is_used)
{
    if (!needs_look(r, column, *cell)) return true;
    struct slice original = *cell = mr__drop_padded_quotes(r->dialect, *cell);
    column->sign = drop_sign(r, cell);
    struct slice written = text_trim(*cell);
    unsigned shows = 0;
    if (!mr__number_read(r->style, cell, &r->space->number, &shows)) {
        r->is_ambiguous = shows == MR_SHOWS_BOTH;
        buf_clear(&r->problem);
        mr__number_complain(r->style, written, &r->problem);
        return false;
    }
    add_evidence(r, column, shows, written);
    if (column->sign || (!column->has_plain && mr__is_number(written))) {
        if (!column->is_deferred) mr__forms_note(r->forms, column->use, MR_TRAIT_SIGN, 1 + column->sign, original);
        column->has_plain |= !column->sign;
    }
    if (is_used) count_number(r, original, *cell, column->sign);
    return true;
}

bool mr__rows_sort_number(struct mr_rows *r, struct mr_column *column, uint32_t flags, struct slice *cell)
{
    bool by_value = mr__sorts_by_value(flags);
    if (by_value && cell->n && (isalpha(cell->p[0]) || mr__has_date_marks(*cell))) return true;
    if (!needs_look(r, column, *cell) || (by_value && mr__is_address(r->style, *cell))) return true;
    return mr__rows_number(r, column, cell, true);
}

bool mr__rows_typed_key(struct mr_rows *r, const struct mr_type *type, struct mr_column *column, struct mr_typed *cell,
                        struct buf *out)
{
    if (!column) column = &r->space->typed[type - r->types->v];
    cell->text = mr__drop_padded_quotes(r->dialect, cell->text);
    if (r->dialect.separator != ' ') cell->rest = (struct slice){0};
    if (type->kind == MR_KIND_NUMBER && !mr__rows_number(r, column, &cell->text, false)) return false;
    if (mr__type_key(type, cell, out)) {
        mr__forms_note_time(r->forms, column->use, &cell->time, cell->text);
        return true;
    }
    buf_clear(&r->problem);
    mr__type_complain(type, cell, &r->problem);
    r->is_ambiguous |= cell->fault == MR_TIME_REPEATED;
    mr__rows_advise(r, type->column, cell->text, &r->problem);
    return false;
}

bool mr__rows_sort_key(struct mr_rows *r, const struct mr_type *type, struct mr_column *column, struct mr_typed *cell,
                       struct buf *out)
{
    if (!mr__rows_typed_key(r, type, column, cell, out)) return false;
    if (cell->time.repeats_after)
        mr__forms_note_sorted_time(r->forms, r->space->typed[type - r->types->v].use, &cell->time, cell->text);
    return true;
}

/* Most numbers differ from their spelling at most in the zeros at their end. */
static bool spell_term(const struct mr_column *column, struct slice *cell)
{
    struct mr_term term;
    if (!mr__term_parse(*cell, &term) || !mr__column_is_settled(column, *cell)) return false;
    if (cell->p[term.units < 0] < '1') return false;
    for (; term.scale && cell->p[cell->n - 1] == '0'; term.scale--) cell->n--;
    cell->n -= cell->p[cell->n - 1] == '.';
    return true;
}

bool mr__rows_spell(struct mr_rows *r, uint32_t column, enum mr_spelling spelling, struct slice *cell,
                    struct slice rest)
{
    const struct mr_type *type = mr__type_of(r->types, column);
    struct mr_typed typed = {.text = *cell, .rest = rest, .spelling = spelling};
    if (!mr__type_spells(type) || cell->n == 0) return true;
    if (type->kind == MR_KIND_NUMBER && spell_term(&r->space->typed[type - r->types->v], cell)) return true;
    buf_clear(&r->space->key);
    if (!mr__rows_typed_key(r, type, NULL, &typed, &r->space->key)) return false;
    buf_reserve(&r->space->key, MR_ROW_MARGIN);
    *cell = buf_slice(&r->space->key);
    return true;
}

/* A cell that is not packed is read again, which also reports its faults. */
static bool pack(struct mr_rows *r, const struct mr_type *type, struct mr_typed *cell, struct mr_term *term)
{
    struct mr_term packed = {.scale = MR_TERM_FORMATTED};
    if (type->kind != MR_KIND_TIME || r->dialect.separator == ' ') return false;
    if (!type->format) return mr__term_parse_time(cell->text, term);
    if (!r->space->packs_formats || strpbrk(type->text, "\t\n\r\"")) return false; /* Its cells may need quotes. */
    if (mr__time_format_read(type->format, cell->text, (struct slice){0}, &cell->time, NULL) ||
        !mr__time_format_pack(type->format, cell->text, &cell->time, &packed.units, &r->space->key))
        return false;
    *term = packed;
    return true;
}

bool mr__rows_rank(struct mr_rows *r, const struct mr_type *type, bool adds, struct mr_typed cell, struct mr_term *term,
                   struct buf *out)
{
    const struct format *f = r->task->format;
    buf_clear(&r->problem);
    if (adds) {
        buf_printf(&r->problem, "a column with --type '%s' has no sum or mean", text_show(slice_str(type->text)).text);
        r->is_ambiguous = true;
        return false;
    }
    if (term && pack(r, type, &cell, term)) return true;
    put_u8(out, MR_RANKED);
    if (!mr__rows_typed_key(r, type, NULL, &cell, out)) return false;
    size_t start = out->n;
    if (!mr__put_between_tabs(out, cell.text, mr__summarizes(f) && f->table.join.quotes) && mr__summarizes(f)) {
        buf_printf(&r->problem, "the cell '%s' has a TAB, which only --output-format csv can quote",
                   text_show(cell.text).text);
        return false;
    }
    if (cell.time.taken) buf_printf(out, " %.*s", (int)cell.time.taken, cell.rest.p);
    put_u32(out, (uint32_t)(out->n - start) | (cell.time.repeats_after ? MR_RANKED_REPEATS : 0));
    return true;
}

/* ---- times ---- */

/* In a table, the column after a date may be unrelated to it, so a time continues only in a log. */
static inline enum mr_time_fault read_time(struct mr_rows *r, const struct mr_type *type, uint32_t use,
                                           struct mr_typed *cell)
{
    if (r->dialect.separator != ' ') cell->rest = (struct slice){0};
    enum mr_time_fault fault =
        type ? mr__type_time(type, cell) : mr__time_read(cell->text, cell->rest.p ? &cell->rest : NULL, &cell->time);
    if (!fault) mr__forms_note_time(r->forms, use, &cell->time, cell->text);
    return fault;
}

enum mr_time_fault mr__rows_time(struct mr_rows *r, uint32_t use, struct mr_typed *cell)
{
    return read_time(r, NULL, use, cell);
}

static inline bool put_period(const struct period_key *key, struct mr_time time, struct buf *out)
{
    bool moves = key->zone && !time.is_date;
    if (moves && !mr__time_shift(&time, mr__zone_offset(key->zone, time.minutes - MR_1970_MINUTES))) return false;
    mr__period_put(out, key->period, time.minutes);
    return true;
}

/* Returns true if the second reading of a repeated time has the period that `out` has from `start` on. */
static bool has_one_period(const struct period_key *key, struct mr_time time, struct buf *out, size_t start)
{
    SCOPED_BUF other = {0};
    return mr__time_shift(&time, time.repeats_after) && put_period(key, time, &other) &&
           slice_eq(buf_slice(&other), slice_after(buf_slice(out), start));
}

enum mr_time_fault mr__rows_period(struct mr_rows *r, const struct selection *selection, size_t key, struct slice cell,
                                   struct slice rest, struct buf *out)
{
    const struct period_key *period = &selection->periods[key];
    const struct mr_type *type = r->types->n ? mr__type_of(r->types, selection->columns[key]) : NULL;
    struct mr_typed typed = {.text = cell, .rest = rest};
    const struct mr_time *time = &typed.time;
    size_t start = out->n;
    if (period->more_columns && type && type->format)
        typed.more = mr__fields_join(r->dialect, slice_str(""), rest, period->more_columns, &r->bare);
    else if (period->more_columns && r->dialect.separator != ' ')
        typed.text = mr__fields_join(r->dialect, cell, rest, period->more_columns, &r->bare);
    enum mr_time_fault fault = read_time(r, type, mr__use(MR_USE_PERIOD, key), &typed);
    if (fault) return fault;
    if (type && !mr__type_has_period(type, period->period)) return MR_TIME_NO_DAY;
    if (time->is_date && period->period < MR_DAY) return MR_TIME_NO_CLOCK;
    if (time->is_shifted && !period->zone && !mr__tallies(r->account, MR_TALLY_SHIFTED))
        mr__rows_tally(r, MR_TALLY_SHIFTED);
    if (!put_period(period, *time, out)) return MR_TIME_UNKNOWN;
    return !time->repeats_after || has_one_period(period, *time, out, start) ? MR_TIME_VALID : MR_TIME_REPEATED;
}

void mr__rows_blame_time(struct mr_rows *r, uint32_t column, struct slice cell, enum mr_time_fault fault)
{
    const struct mr_type *type = mr__type_of(r->types, column);
    buf_clear(&r->problem);
    if (type && (type->format ? fault == MR_TIME_UNKNOWN : type->counts_seconds && fault == MR_TIME_AMBIGUOUS))
        mr__type_complain(type, &(struct mr_typed){.text = cell}, &r->problem);
    else
        buf_printf(&r->problem, "'%s' in column %s %s", text_show(cell).text, mr__rows_column_name(r, column).text,
                   mr__time_fault_text(fault));
    if (!type && fault == MR_TIME_UNKNOWN && mr__looks_like_time(cell))
        mr__forms_advise_format(r->dialect, mr__rows_names(r), column, cell, &r->problem);
    r->is_ambiguous |= (!type || fault == MR_TIME_REPEATED) && mr__time_needs_format(fault);
}

void mr__rows_advise(struct mr_rows *r, uint32_t column, struct slice cell, struct buf *out)
{
    if (!r->dialect.csv && mr__starts_with(cell, slice_str("\""))) {
        buf_printf(out, "; --input-format csv removes the quotes%s",
                   r->dialect.separator == ' ' ? ", and counts each quoted field as one column" : "");
    } else if (!r->task->skip && !r->is_ambiguous) {
        SCOPED_TEXT text = mr__str(text_trim(cell));
        if (cell.n < TEXT_SHOWN_BYTES && !strpbrk(text, "0123456789,\"")) {
            buf_printf(out, "; --missing ");
            SCOPED_TEXT rest = str_printf("=%s", text);
            mr__put_column_word(r->dialect, mr__rows_names(r), column, rest, out);
            buf_printf(out, " reads such cells as empty");
        }
        buf_printf(out, "; --skip-bad N leaves such records out");
    }
}

/* ---- evidence from cells that the job does not use ---- */

void mr__rows_observe(struct mr_rows *r, struct mr_line line)
{
    for (size_t i = 0; r->style == NUMBERS_FOUND && i < r->columns_n; i++) {
        struct mr_column *column = &r->columns[i];
        if (column->evidence.column > line.fields) continue;
        if (i < r->conditions_n && mr__rows_query(r)->conditions[i].test != MR_TEST_NUMBER) continue;
        const struct mr_type *type = mr__type_of(r->types, column->evidence.column);
        if (type && type->kind != MR_KIND_NUMBER) continue;
        struct slice cell = mr__rows_cell(r, line, column);
        unsigned shows = 0;
        if (!needs_look(r, column, cell)) continue;
        drop_sign(r, &cell);
        mr__number_read(r->style, &cell, &r->space->number, &shows);
        if (shows != MR_SHOWS_BOTH) add_evidence(r, column, shows, cell);
    }
}

/* Returns true if a comma precedes a digit, or a point precedes exactly three. */
static bool may_cast_doubt(struct slice text)
{
    for (size_t i = 0; i < text.n; i++) {
        size_t end = i + 1;
        if (text.p[i] != ',' && text.p[i] != '.') continue;
        while (end < text.n && isdigit(text.p[end])) end++;
        if (text.p[i] == ',' ? end > i + 1 : end - i == strlen(".234")) return true;
    }
    return false;
}

/* Where commas separate the fields, a cell has one only between quotes. */
static bool row_may_cast_doubt(struct slice record, uint8_t separator)
{
    if (!mr__may_have_groups(record, separator == ',' ? '"' : ',')) return false;
    if (separator != ',' || mr__may_have_groups(record, '\n')) return true;
    struct slice quoted = slice_after(record, mr__find(record, '"'));
    while (quoted.n && quoted.p[quoted.n - 1] != '"') quoted.n--;
    return may_cast_doubt(quoted);
}

void mr__rows_observe_copy(struct mr_rows *r, struct slice record)
{
    bool more = r->style == NUMBERS_FOUND && row_may_cast_doubt(record, r->dialect.separator);
    for (size_t i = 0; more; i++) {
        struct slice cell = mr__fields_take(r->dialect, &record, &more, &r->cell);
        unsigned shows = 0;
        if (i == r->space->copied.n) put_u8(&r->space->copied, 0);
        if (!may_cast_doubt(cell) || mr__is_missing(r->missing, (uint32_t)i + 1, cell)) continue;
        mr__number_take_sign(&cell, &r->bare);
        mr__number_read(r->style, &cell, &r->space->number, &shows);
        if (shows == MR_SHOWS_COMMA) r->space->copied.p[i] |= MR_COPIES_COMMA;
        if (shows == MR_SHOWS_BOTH) r->space->copied.p[i] |= MR_COPIES_BOTH;
    }
}
