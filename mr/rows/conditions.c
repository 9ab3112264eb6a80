/* conditions.c - applies --where to the rows of rows.h. */
#include <ctype.h>

#include "mr/cells/pattern.h"
#include "mr/job/key_text.h"
#include "mr/rows/rows.h"
#include "mr/util.h"

static enum mr_verdict verdict_of(const struct mr_condition *c, __int128 order)
{
    return c->accepts & (order < 0 ? MR_BELOW : order > 0 ? MR_ABOVE : MR_EQUAL) ? MR_ROW_KEPT : MR_ROW_DROPPED;
}

static struct slice key_of(struct mr_rows *r, struct mr_line line, const struct mr_column *column)
{
    const size_t *start = &line.starts[column->evidence.column - 1];
    struct slice cell = slice_of(line.text + start[0], start[1] - start[0] - 1);
    if (!r->records->is_ascii || !mr__is_bare_key(cell))
        cell = mr__key_text(mr__split_format(r->in), r->dialect, cell, &r->cell);
    return mr__is_missing(r->missing, column->evidence.column, cell) ? slice_str("") : cell;
}

/* The spaces around an operand match those inside the quotes of a cell, or none. */
static bool equals_operand(struct mr_rows *r, size_t index, struct slice key)
{
    struct slice operand = mr__rows_query(r)->conditions[index].value;
    bool is_equal = slice_eq(key, operand) || (!mr__is_bare_key(operand) && slice_eq(key, text_trim(operand)));
    struct mr_row_tally *tally = mr__tally(r->account, MR_TALLY_EQUAL, index);
    if (is_equal && !tally->count) mr__tally_note(tally, &r->place, key);
    return is_equal;
}

/* 5 and 5.0 are one amount, while 1.1 and 1.10 may be two versions. */
static bool differs_only_in_zeros(struct slice a, struct slice b)
{
    struct slice longer = a.n > b.n ? a : b, shorter = a.n > b.n ? b : a;
    if (!shorter.n || longer.p[longer.n - 1] != '0' || !mr__starts_with(longer, shorter)) return false;
    size_t end = longer.n;
    while (end > shorter.n && longer.p[end - 1] == '0') end--;
    size_t mark = min_u64(mr__find(longer, '.'), mr__find(longer, ','));
    return mark < end && (end == shorter.n || (mark == shorter.n && end == mark + 1)) && mr__is_number(longer);
}

/* R writes 100000 as 1e+05, with one digit before any point. Without the sign, 1e5 may also be a hexadecimal code. */
static inline bool has_exponent(struct slice number, bool is_signed)
{
    size_t at = 0;
    if (number.n <= 2 || (number.p[0] != '-' && (uint8_t)(number.p[1] - '0') <= 9)) return false;
    while (at < number.n && (number.p[at] | ' ') != 'e') at++;
    return at + 1 < number.n && (!is_signed || !isdigit(number.p[at + 1]));
}

static enum mr_verdict test_text(struct mr_rows *r, const struct mr_condition *c, size_t index, struct slice key)
{
    bool is_equal = equals_operand(r, index, key);
    struct decimal number;
    bool has_its_value = !is_equal && c->is_number && (has_exponent(key, false) || has_exponent(c->value, false)) &&
                         mr__decimal_parse(key, &number) && mr__decimal_compare(&number, &c->number) == 0;
    if (has_its_value && (has_exponent(key, true) || has_exponent(c->value, true))) {
        mr__tally_note(mr__tally(r->account, MR_TALLY_EQUAL, index), &r->place, key);
        return verdict_of(c, 0);
    }
    if (is_equal || !(has_its_value || differs_only_in_zeros(key, c->value))) return verdict_of(c, !is_equal);
    r->is_ambiguous = true;
    buf_clear(&r->problem);
    buf_printf(&r->problem,
               "'%s' equals the number in --where '%s', but not its text; write the number as the cells do, compare "
               "numbers with < and >, match the text with ~ or !~, or give the column a --type",
               text_show(key).text, text_show(slice_str(c->text)).text);
    return MR_ROW_BAD;
}

/* A later != is not idle just because an earlier condition removes the rows that have its text. */
static void note_dropped(struct mr_rows *r, struct mr_line line, size_t index)
{
    mr__rows_note(r, MR_ROWS_FILTERED);
    mr__tally_note(mr__tally(r->account, MR_TALLY_FILTERED, index), &r->place, (struct slice){0});
    while (++index < r->conditions_n) {
        const struct mr_condition *c = &mr__rows_query(r)->conditions[index];
        struct mr_row_tally *equal = mr__tally(r->account, MR_TALLY_EQUAL, index);
        if (equal->count || !mr__excludes_text(c) || r->columns[index].evidence.column > line.fields) continue;
        equals_operand(r, index, key_of(r, line, &r->columns[index]));
    }
}

/* A date alone says nothing about a bound that lies within its day, unless that is the day's last minute. Where both
 * the bound and the cell have only a date, days are compared, so that 1<=2024-05-31 keeps all lines of that day. */
static enum mr_time_fault compare_time(struct mr_rows *r, const struct mr_condition *c, struct slice cell,
                                       struct slice rest, __int128 *order)
{
    struct mr_typed typed = {.text = cell, .rest = rest};
    __int128 bound = mr__time_instant(&c->time);
    enum mr_time_fault fault = mr__rows_time(r, r->columns[c - mr__rows_query(r)->conditions].use, &typed);
    struct mr_time time = typed.time;
    *order = mr__time_instant(&time) - bound;
    if (!fault && time.is_date && *order < 0 && *order > -MR_DAY_NS) {
        if (*order > 60 * (__int128)NS_PER_S - MR_DAY_NS) return MR_TIME_NO_CLOCK;
    } else if (!fault && time.taken && c->time.is_date && *order > 0 && *order < MR_DAY_NS) {
        if (mr__time_read(cell, NULL, &time) == MR_TIME_VALID && time.is_date) *order = 0;
    }
    return fault;
}

static struct slice fields_after(struct mr_line line, const struct mr_column *column)
{
    size_t start = min_u64(line.starts[column->evidence.column], line.length);
    return slice_of(line.text + start, line.length - start);
}

/* Returns false and a `problem` if the second reading of a repeated time has another verdict than the first. */
static bool is_certain(struct mr_rows *r, const struct mr_condition *c, const struct mr_column *column,
                       struct mr_typed cell, int order)
{
    cell.time.minutes += cell.time.repeats_after;
    buf_clear(&r->space->key);
    mr__collate_time(&r->space->key, &cell.time, false);
    if (verdict_of(c, order) == verdict_of(c, slice_cmp(buf_slice(&r->space->key), buf_slice(&column->typed_bound))))
        return true;
    mr__rows_blame_time(r, column->evidence.column, cell.text, MR_TIME_REPEATED);
    return false;
}

/* An empty cell differs from every value, and is neither below nor above it. */
static enum mr_verdict test_typed(struct mr_rows *r, const struct mr_condition *c, struct mr_line line,
                                  struct mr_column *column)
{
    struct mr_typed cell = {.text = mr__rows_cell(r, line, column), .rest = fields_after(line, column)};
    if (mr__rows_is_invalid(r, cell.text)) return MR_ROW_BAD;
    if (text_trim(cell.text).n == 0) return c->test == MR_TEST_TEXT ? verdict_of(c, 1) : MR_ROW_DROPPED;
    buf_clear(&r->space->key);
    if (!mr__rows_typed_key(r, column->type, column, &cell, &r->space->key)) return MR_ROW_BAD;
    int order = slice_cmp(buf_slice(&r->space->key), buf_slice(&column->typed_bound));
    if (cell.time.repeats_after && !is_certain(r, c, column, cell, order)) return MR_ROW_BAD;
    if (order == 0)
        mr__tally_note(mr__tally(r->account, MR_TALLY_EQUAL, (size_t)(column - r->columns)), &r->place, cell.text);
    return verdict_of(c, order);
}

static enum mr_verdict test_cell(struct mr_rows *r, const struct mr_condition *c, struct mr_line line,
                                 struct mr_column *column)
{
    if (column->type) return test_typed(r, c, line, column);
    bool is_text = c->test == MR_TEST_TEXT || c->test == MR_TEST_PATTERN;
    struct slice cell = is_text ? key_of(r, line, column) : mr__rows_cell(r, line, column);
    struct decimal number;
    __int128 order;
    if (r->records->has_invalid_text && mr__rows_is_invalid(r, cell)) return MR_ROW_BAD;
    if (c->test == MR_TEST_TEXT) return test_text(r, c, (size_t)(column - r->columns), cell);
    if (c->test == MR_TEST_PATTERN) return verdict_of(c, !mr__pattern_matches(c->pattern, cell));
    if (text_trim(cell).n == 0) return MR_ROW_DROPPED;
    if (c->test == MR_TEST_NUMBER) {
        if (!mr__rows_number(r, column, &cell, false)) return MR_ROW_BAD;
        if (mr__decimal_parse(cell, &number)) return verdict_of(c, mr__decimal_compare(&number, &c->number));
        if (!c->is_time) return MR_ROW_BAD;
    }
    return compare_time(r, c, cell, fields_after(line, column), &order) ? MR_ROW_BAD : verdict_of(c, order);
}

/* The bound 20240531 is below every count since 1970, which is hardly what the condition means. */
static bool mistakes_unit(struct mr_rows *r, const struct mr_condition *c, struct slice cell)
{
    struct mr_time time;
    enum mr_time_fault fault = mr__time_read(cell, NULL, &time);
    if (fault != MR_TIME_DATE_OR_COUNT && (fault || !time.unit)) return false;
    buf_clear(&r->problem);
    buf_printf(&r->problem,
               "'%s' and %s may be times in different units; write the condition with a date such as "
               "2024-05-31, or with a number such as 20240531.0",
               text_show(cell).text, text_show(c->value).text);
    return true;
}

static void explain_test(struct mr_rows *r, struct mr_line line, size_t index)
{
    const struct mr_condition *c = &mr__rows_query(r)->conditions[index];
    const struct mr_column *column = &r->columns[index];
    if (column->evidence.column > line.fields) {
        buf_printf(&r->problem, "the row has no column %u for --where; check --field-separator, or use --skip-bad",
                   column->evidence.column);
        return;
    }
    struct slice cell = mr__rows_cell(r, line, column);
    if (c->test == MR_TEST_DATE)
        mr__rows_blame_time(r, column->evidence.column, cell,
                            compare_time(r, c, cell, fields_after(line, column), &(__int128){0}));
    else
        buf_printf(&r->problem, "--where cannot compare '%s' with the number %s", text_show(cell).text,
                   text_show(c->value).text);
    mr__rows_advise(r, column->evidence.column, cell, &r->problem);
}

static bool is_tested_earlier(const struct mr_rows *r, size_t index, bool as_number)
{
    for (size_t i = 0; i < index; i++)
        if (r->columns[i].evidence.column == r->columns[index].evidence.column &&
            (!as_number || mr__rows_query(r)->conditions[i].test == MR_TEST_NUMBER))
            return true;
    return false;
}

static bool mapper_empties(const struct mr_rows *r, const struct selection *selection, uint32_t column)
{
    if (mr__joins(r->task->format)) return true;
    if (!selection || !selection->count)
        return !mr__summarizes(r->task->format) && (!mr__rows_read_json(r) || r->task->format->order.keys_n);
    for (size_t i = 0; i < selection->count; i++)
        if (selection->columns[i] == column) return true;
    return selection->unquote;
}

static bool mapper_converts(const struct mr_rows *r, uint32_t column)
{
    const struct format *f = r->task->format;
    for (size_t i = r->conditions_n; i < r->columns_n; i++)
        if (r->columns[i].evidence.column == column) return f->sums || f->order.by_mapper || mr__summarizes(f);
    return false;
}

/* A cell counts once, even if several conditions and the mapper read it. */
static void count_tested(struct mr_rows *r, struct mr_line line, bool is_kept, const struct selection *selection)
{
    const struct mr_query *q = mr__rows_query(r);
    for (size_t i = 0; i < r->conditions_n; i++) {
        struct mr_column *column = &r->columns[i];
        bool is_numeric = column->type ? column->type->kind == MR_KIND_NUMBER : q->conditions[i].test == MR_TEST_NUMBER;
        if (column->evidence.column > line.fields || !(is_numeric || q->missing)) continue;
        struct slice cell = mr__rows_written_cell(r, line, column);
        if (mr__is_missing(r->missing, column->evidence.column, cell)) {
            if (!is_tested_earlier(r, i, false) && !(is_kept && mapper_empties(r, selection, column->evidence.column)))
                mr__account_note(r->account, MR_CELLS_MISSING, 1, r->place, cell);
        } else if (is_numeric && !is_tested_earlier(r, i, true) &&
                   !(is_kept && mapper_converts(r, column->evidence.column))) {
            mr__rows_count_number(r, column, cell);
        }
    }
}

void mr__rows_count_tested(struct mr_rows *r, struct mr_line line, const struct selection *selection)
{
    const struct mr_query *q = mr__rows_query(r);
    if (q && (q->tests_numbers || q->missing)) count_tested(r, line, true, selection);
}

/* Most cells are short numbers that nothing has to examine, convert or count. */
static inline bool is_plain_number(struct mr_line line, const struct mr_column *column, struct mr_term *out)
{
    const size_t *start = &line.starts[column->evidence.column - 1];
    struct slice cell = slice_of(line.text + start[0], start[1] - start[0] - 1);
    return column->bound.scale != MR_TERM_EMPTY && mr__term_parse(cell, out) && mr__column_is_settled(column, cell);
}

/* A row that fails one condition is dropped even if another cannot be tested, so their order does not matter. */
enum mr_verdict mr__rows_filter(struct mr_rows *r, struct mr_line line)
{
    size_t bad = SIZE_MAX, unseen = r->columns_n; /* cells that may be numbers other than plain ones */
    buf_clear(&r->problem);
    for (size_t i = 0; i < r->conditions_n; i++) {
        const struct mr_condition *c = &mr__rows_query(r)->conditions[i];
        struct mr_column *column = &r->columns[i];
        enum mr_verdict verdict = MR_ROW_BAD;
        struct mr_term number;
        if (column->evidence.column <= line.fields) {
            bool is_plain = is_plain_number(line, column, &number);
            verdict = is_plain ? verdict_of(c, mr__term_compare(number, column->bound)) : test_cell(r, c, line, column);
            if (c->is_time && c->test == MR_TEST_NUMBER && c->time.is_date && !column->type &&
                mistakes_unit(r, c, mr__rows_cell(r, line, column)))
                verdict = MR_ROW_BAD;
            unseen -= is_plain || c->test != MR_TEST_NUMBER;
        }
        if (verdict == MR_ROW_BAD) bad = i;
        if (verdict != MR_ROW_DROPPED) continue;
        r->is_ambiguous = false;
        note_dropped(r, line, i);
        if (unseen) mr__rows_observe(r, line);
        if ((unseen && mr__rows_query(r)->tests_numbers) || mr__rows_query(r)->missing)
            count_tested(r, line, false, NULL);
        return MR_ROW_DROPPED;
    }
    if (bad == SIZE_MAX) return MR_ROW_KEPT;
    if (r->problem.n == 0) explain_test(r, line, bad);
    return MR_ROW_BAD;
}
