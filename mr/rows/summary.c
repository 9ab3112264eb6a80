/* summary.c - the application summary. Its mapper gets the keys and then the values of each row that pass.h has left.
 * A pair has the keys in the form of the result, and as its value the number of rows and each value's totals. */
#include "mr/rows/summary.h"

#include <stdlib.h>

#include "mr/rows/apps/apps.h"
#include "mr/rows/context.h"
#include "mr/shuffle/collect.h"
#include "mr/cells/date.h"
#include "mr/rows/grouping.h"
#include "mr/job/totals.h"
#include "mr/rows/rows.h"
#include "mr/cells/varint.h"
#include "mr/job/key_text.h"
#include "mr/util.h"

struct summary {
    struct context *context;
    const struct mr_query *query;
    struct mr_summary_row *row;   /* NULL in a reducer */
    struct mr_field_types *types; /* NULL unless it is the reducer of a job with a --type */
    struct buf line;
    bool has_printed;
    struct mr_totals totals[];
};

static int summary_begin(struct mr_ctx *c)
{
    const struct mr_query *q = mr__context_task(c)->format->table.query;
    if (!q) {
        c->fail(c, "a summary needs mr run --app summary");
        return 1;
    }
    struct summary *s = c->user = xcalloc(1, sizeof *s + q->values_n * sizeof *s->totals);
    s->context = container_of(c, struct context, pub);
    s->query = q;
    if (s->context->rows) s->row = mr__summary_row_new(q, s->context->rows, s->context->selection);
    if (!s->row && mr__rules(s->context->c->format)->types.n) s->types = mr__field_types_new(s->context->c->format);
    buf_reserve(&s->line, 1);
    return 0;
}

/* ---- map ---- */

struct mr_summary_row *mr__summary_row_new(const struct mr_query *q, struct mr_rows *rows,
                                           const struct selection *selection)
{
    struct mr_summary_row *r = xmalloc(sizeof *r);
    *r = (struct mr_summary_row){.query = q,
                                 .rows = rows,
                                 .selection = selection,
                                 .cells = xcalloc(q->keys_n + q->values_n + 1, sizeof *r->cells),
                                 .texts = xcalloc(q->keys_n + q->values_n + 1, sizeof *r->texts)};
    return r;
}

void mr__summary_row_free(struct mr_summary_row *r)
{
    if (!r) return;
    for (size_t i = 0; i < r->query->keys_n + r->query->values_n; i++) buf_free(&r->texts[i]);
    buf_free(&r->key);
    buf_free(&r->space);
    free(r->cells);
    free(r->texts);
    free(r);
}

/* Extends the text of a cell by the fields in which its time continues. The totals read it again, as one cell. */
static enum mr_time_fault take_time(struct mr_rows *rows, uint32_t use, struct slice rest, struct buf *text)
{
    struct mr_typed cell = {.text = buf_slice(text), .rest = rest};
    enum mr_time_fault fault = mr__rows_time(rows, use, &cell);
    if (fault || cell.time.taken == 0) return fault;
    put_u8(text, ' ');
    put_bytes(text, text_trim(slice_of(rest.p, cell.time.taken)));
    return mr__time_read(buf_slice(text), NULL, &cell.time);
}

static bool read_value(struct mr_summary_row *r, size_t index, struct slice cell, struct slice rest)
{
    struct mr_rows *rows = r->rows;
    struct mr_term *term = &r->cells[index].term;
    enum mr_demand demand = r->query->demands[index - r->query->keys_n];
    cell = text_trim(mr__drop_padded_quotes(rows->dialect, cell));
    *term = (struct mr_term){.scale = cell.n ? 0 : MR_TERM_EMPTY};
    if (cell.n == 0 || demand == MR_ANY_TEXT) return true;
    struct mr_column *column = mr__rows_column(rows, (uint32_t)index + 1);
    const struct mr_type *type = mr__type_of(rows->types, column->evidence.column);
    if (mr__type_ranks(type))
        return mr__rows_rank(rows, type, demand == MR_NUMBER, (struct mr_typed){.text = cell, .rest = rest}, term,
                             &r->texts[index]);
    if (type) demand = MR_NUMBER;
    if (!mr__has_date_marks(cell) && !mr__rows_number(rows, column, &cell, true)) return false;
    if (mr__term_parse(cell, term)) return true;
    if (demand != MR_NUMBER && rows->dialect.separator != ' ' && mr__term_parse_time(cell, term)) return true;
    put_bytes(&r->texts[index], cell);
    enum mr_time_fault fault = mr__decimal_parse(cell, &(struct decimal){0}) ? MR_TIME_VALID : MR_TIME_UNKNOWN;
    if (fault && demand != MR_NUMBER) fault = take_time(rows, column->use, rest, &r->texts[index]);
    if (!fault) return true;
    cell = buf_slice(&r->texts[index]);
    if (fault == MR_TIME_UNKNOWN)
        buf_printf(&rows->problem, "'%s' in column %s is not a number such as 12, -0.5 or 1e6%s", text_show(cell).text,
                   mr__rows_column_name(rows, column->evidence.column).text,
                   demand == MR_NUMBER ? "" : ", or a date such as 2024-05-31, and the column has no --type");
    else
        mr__rows_blame_time(rows, column->evidence.column, cell, fault);
    mr__grouping_advise(rows, column->evidence.column, cell);
    return false;
}

bool mr__summary_read(struct mr_summary_row *r, size_t index, struct slice field, struct slice rest)
{
    const struct mr_query *q = r->query;
    const struct format *f = r->rows->task->format;
    struct dialect d = r->rows->dialect;
    struct buf *text = &r->texts[index];
    bool ok = true;
    buf_clear(text);
    r->cells[index].term = (struct mr_term){.scale = MR_TERM_EMPTY};
    if (index < q->keys_n) {
        ok = mr__grouping_cell(r->rows, r->selection, index, mr__key_text(f, d, field, &r->space), rest, text);
    } else if (q->is_distinct && q->is_distinct[index - q->keys_n]) {
        field = mr__key_text(f, d, field, &r->space);
        ok = mr__rows_spell(r->rows, r->selection->columns[index], MR_SPELL_COMMON, &field, rest);
        put_bytes(text, field);
    } else {
        ok = read_value(r, index, mr__fields_unquote(d, field, &r->space), rest);
    }
    r->cells[index].text = buf_slice(text);
    return ok;
}

void mr__summary_add(struct mr_summary_row *r, struct mr_folder *folder)
{
    size_t keys = r->query->keys_n;
    buf_clear(&r->key);
    for (size_t i = 0; keys > 1 && i < keys; i++) {
        if (i) put_u8(&r->key, '\t');
        put_bytes(&r->key, r->cells[i].text);
    }
    mr__fold_row(folder, keys == 1 ? r->cells->text : buf_slice(&r->key), r->cells + keys);
}

/* A bad row must add nothing, so all its cells are read first. */
static int summary_map(struct mr_ctx *c, const struct mr_record *r)
{
    struct summary *s = c->user;
    struct mr_rows *rows = s->context->rows;
    struct slice rest = slice_of(r->text.p, r->text.n);
    buf_clear(&rows->problem);
    for (size_t i = 0; i < s->query->keys_n + s->query->values_n; i++) {
        struct slice field = mr__fields_next(rows->dialect, &rest);
        if (!mr__summary_read(s->row, i, field, mr__selection_after(s->context->selection, i)))
            return mr__context_refuse_row(s->context);
    }
    mr__summary_add(s->row, mr__collect_folder(s->context->arg));
    mr__collect_count(s->context->arg, 1);
    return 0;
}

/* ---- reduce ---- */

static void print_row(struct mr_ctx *c, struct slice key, uint64_t rows)
{
    struct summary *s = c->user;
    const struct mr_query *q = s->query;
    char digits[MR_DECIMAL_MAX];
    buf_clear(&s->line);
    put_bytes(&s->line, key);
    for (const struct mr_figure *f = q->figures; f < q->figures + q->figures_n; f++) {
        if (q->keys_n || f > q->figures) put_u8(&s->line, '\t');
        if (f->function == MR_ROW_COUNT)
            put_bytes(&s->line, mr__decimal(digits, (int64_t)rows));
        else if (mr__totals_print(&s->totals[f->value], f->function, mr__format_of_figure(s->types, q, f), &s->line))
            continue;
        else if (!mr__totals_are_mixed(&s->totals[f->value]))
            c->fail(c, "item %zu of --compute for the key '%s' " MR_CONTESTED_TEXT, (size_t)(f - q->figures) + 1,
                    text_show(key).text);
        else
            c->fail(c,
                    "item %zu of --compute has both dates and numbers for the key '%s'; give --type NAME=time if "
                    "these count time since 1970, or name its placeholders with --missing",
                    (size_t)(f - q->figures) + 1, text_show(key).text);
    }
    c->emit_line(c, mr__bytes(buf_slice(&s->line)));
    s->has_printed = true;
}

static int summary_reduce(struct mr_ctx *c, struct mr_bytes key, struct mr_values *values)
{
    struct summary *s = c->user;
    size_t values_n = s->query->values_n;
    uint64_t rows = 0, more_rows = 0;
    bool ok = true;
    for (struct mr_bytes value; ok && values->next(values, &value); rows += more_rows) {
        struct slice in = slice_of(value.p, value.n);
        ok = mr__take_varint(&in, &more_rows);
        for (size_t i = 0; ok && i < values_n; i++) ok = mr__totals_merge(&s->totals[i], &in);
    }
    if (ok)
        print_row(c, slice_of(key.p, key.n), rows);
    else
        c->fail(c, "the output of a map task is damaged; start the job again");
    for (size_t i = 0; i < values_n; i++) mr__totals_free(&s->totals[i]);
    return 0;
}

/* Without --by, even an empty table has a row of totals. */
static int summary_end(struct mr_ctx *c)
{
    struct summary *s = c->user;
    if (s->context->line && !s->context->failed && !s->query->keys_n && !s->has_printed) print_row(c, slice_str(""), 0);
    buf_free(&s->line);
    mr__summary_row_free(s->row);
    mr__field_types_free(s->types);
    free(s);
    c->user = NULL;
    return 0;
}

const struct mr_app mr__app_summary = {.abi = MR_ABI,
                                       .unit = MR_LINE,
                                       .begin = summary_begin,
                                       .end = summary_end,
                                       .map = summary_map,
                                       .reduce = summary_reduce};
