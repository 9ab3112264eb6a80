/* csv_output.c - see csv_output.h. */
#include "mr/job/csv_output.h"

#include "mr/job/format.h"
#include "mr/util.h"

/* A number is none, also with a percent or currency sign, as in -5%, -$1.50 or -1,50 €. */
static bool is_formula(struct slice cell)
{
    SCOPED_BUF space = {0};
    while (cell.n && cell.p[0] <= ' ') cell = slice_after(cell, 1);
    if (cell.n == 0 || !strchr("=+-@", cell.p[0]) || mr__is_number(cell)) return false;
    bool is_amount = mr__number_take_sign(&cell, &space) && mr__is_number(cell);
    return !is_amount;
}

/* Depending on its language, a spreadsheet also divides rows at semicolons and TABs. */
static bool needs_quotes(struct slice cell)
{
    static const bool special[UINT8_MAX + 1] = {
        [','] = true, ['"'] = true, ['\n'] = true, ['\r'] = true, [';'] = true, ['\t'] = true};
    for (size_t i = 0; i < cell.n; i++)
        if (special[cell.p[i]]) return true;
    return false;
}

static void put_cell(struct row_writer *w, struct slice cell)
{
    bool formula = !w->format->table.csv.keeps_formulas && is_formula(cell);
    if (w->cells++) put_u8(w->out, ',');
    if (!formula && !needs_quotes(cell)) {
        put_bytes(w->out, cell);
        return;
    }
    if (formula && w->formulas++ == 0) {
        w->formula_line = w->lines + 1;
        put_bytes(&w->formula, cell);
    }
    mr__put_quoted(MR_COMMAS, formula ? "'" : "", cell, w->out);
    w->lines += mr__count(cell, '\n');
}

static void put_fields(struct row_writer *w, struct dialect d, struct slice record)
{
    for (bool more = true; more;) put_cell(w, mr__fields_take(d, &record, &more, &w->field));
}

/* Readers skip an empty line, so a row of one empty cell gets quotes. `start` is where the row began. */
static void end_row(struct row_writer *w, size_t start)
{
    check(w->cells > 0);
    put_bytes(w->out, slice_str(w->out->n == start ? "\"\"\n" : "\n"));
    w->cells = 0;
    w->lines++;
}

static void put_row(struct row_writer *w, struct dialect d, struct slice record)
{
    size_t start = w->out->n;
    put_fields(w, d, record);
    end_row(w, start);
}

static struct dialect line_dialect(const struct format *f)
{
    if (f->table.csv.cells == CELLS_QUOTED_TABS) return MR_QUOTED_TABS;
    return f->table.csv.cells == CELLS_TABS ? MR_TABS : mr__input_dialect(f);
}

struct dialect mr__header_dialect(const struct format *f)
{
    const struct table_format *t = &f->table;
    if (!t->copies_header)
        return mr__find(buf_slice(&t->output_header), '\t') < t->output_header.n ? MR_TABS : MR_COMMAS;
    return t->csv.cells == CELLS_TABS ? mr__input_dialect(f) : line_dialect(f);
}

void mr__row_of_header(struct row_writer *w)
{
    put_row(w, mr__header_dialect(w->format), buf_slice(&w->format->table.output_header));
}

void mr__row_of_line(struct row_writer *w, struct slice line) { put_row(w, line_dialect(w->format), line); }

/* The mapper identity removes the quotes from a key that it cuts at CSV fields. Other keys are the start of a record.
 */
static bool has_unquoted_key(const struct format *f)
{
    return mr__has_quotes(f) && !f->order.by_mapper && (f->key_fields > 1 || mr__identity_dialect(f).csv);
}

static void put_key(struct row_writer *w, struct slice key)
{
    const struct format *f = w->format;
    if (!has_unquoted_key(f))
        put_fields(w, mr__input_dialect(f), key);
    else if (f->key_fields > 1)
        put_fields(w, MR_TABS, key);
    else
        put_cell(w, key);
}

/* Writes the record that was cut into this pair at `separator`. */
static void put_rejoined(struct row_writer *w, struct slice key, uint8_t separator, struct slice value, bool has_value)
{
    buf_clear(&w->record);
    buf_reserve(&w->record, 1);
    put_bytes(&w->record, key);
    if (has_value) put_u8(&w->record, separator);
    put_bytes(&w->record, value);
    put_fields(w, line_dialect(w->format), buf_slice(&w->record));
}

static void put_identity_pair(struct row_writer *w, struct slice key, struct slice value)
{
    bool marked = value.n && value.p[value.n - 1] == MR_CELL_MARK;
    value.n -= marked;
    if (!has_unquoted_key(w->format)) {
        put_rejoined(w, key, mr__identity_dialect(w->format).separator, value, marked || value.n);
        return;
    }
    put_key(w, key);
    if (marked)
        put_cell(w, value);
    else if (value.n)
        put_fields(w, mr__input_dialect(w->format), value);
}

void mr__row_of_pair(struct row_writer *w, struct slice key, struct slice value)
{
    enum cell_source cells = w->format->table.csv.cells;
    size_t start = w->out->n;
    if (cells == CELLS_IDENTITY) {
        put_identity_pair(w, key, value);
    } else if (cells == CELLS_TOTALS) {
        put_key(w, key);
        put_cell(w, value);
    } else {
        put_rejoined(w, key, '\t', value, value.n || cells == CELLS_TABS);
    }
    end_row(w, start);
}

void mr__row_writer_free(struct row_writer *w)
{
    buf_free(&w->field);
    buf_free(&w->record);
    buf_free(&w->formula);
}
