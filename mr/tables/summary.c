/* summary.c - the application summary. Its mapper gets the keys and then the values of each row that pass.h has left.
 * A pair has the keys in the form of the result, and as its value the number of rows and each value's totals. */
#include <stdlib.h>

#include "mr/apps/apps.h"
#include "mr/job/programs/context.h"
#include "mr/tables/date.h"
#include "mr/tables/grouping.h"
#include "mr/tables/groups.h"
#include "mr/tables/rows.h"
#include "mr/tables/varint.h"
#include "mr/job/warning.h"
#include "mr/tables/key_text.h"
#include "mr/util.h"

struct summary {
    struct context *context;
    const struct mr_query *query;
    struct buf line, space, time;
    struct buf texts; /* for each cell of the row that is no term: u32 value, slice32 */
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
    buf_reserve(&s->line, 1);
    return 0;
}

/* ---- map ---- */

/* Extends the cell by the fields in which its time continues. The totals read the result again, as one cell. */
static enum mr_time_fault take_time(struct summary *s, size_t index, struct slice *cell)
{
    struct slice rest = mr__selection_after(s->context->selection, index);
    struct mr_time time;
    enum mr_time_fault fault = mr__time_read(*cell, s->context->rows->dialect.separator == ' ' ? &rest : NULL, &time);
    if (!fault) mr__forms_note_time(s->context->rows->forms, mr__use(MR_USE_FIGURE, index), fault, &time, *cell);
    if (fault || time.taken == 0) return fault;
    buf_clear(&s->time);
    put_bytes(&s->time, *cell);
    put_u8(&s->time, ' ');
    put_bytes(&s->time, text_trim(slice_of(rest.p, time.taken)));
    *cell = buf_slice(&s->time);
    return mr__time_read(*cell, NULL, &time);
}

static bool read_value(struct summary *s, uint32_t value, struct slice cell, struct mr_term *term)
{
    struct mr_rows *rows = s->context->rows;
    enum mr_demand demand = s->query->demands[value];
    cell = text_trim(mr__drop_padded_quotes(rows->dialect, cell));
    *term = (struct mr_term){.scale = cell.n ? 0 : MR_TERM_EMPTY};
    if (cell.n == 0 || demand == MR_ANY_TEXT) return true;
    struct mr_column *column = mr__rows_column(rows, (uint32_t)s->query->keys_n + value + 1);
    if (!mr__rows_number(rows, column, &cell, true)) return false;
    if (mr__term_parse(cell, term)) return true;
    term->scale = MR_TERM_EMPTY;
    enum mr_time_fault fault = mr__decimal_parse(cell, &(struct decimal){0}) ? MR_TIME_VALID : MR_TIME_UNKNOWN;
    if (fault && demand != MR_NUMBER) fault = take_time(s, s->query->keys_n + value, &cell);
    if (!fault) {
        put_u32(&s->texts, value);
        put_slice32(&s->texts, cell);
        return true;
    }
    if (fault == MR_TIME_UNKNOWN)
        buf_printf(&rows->problem, "'%s' in column %s is not a number such as 12, -0.5 or 1e6%s", text_show(cell).text,
                   mr__rows_column_name(rows, column->evidence.column).text,
                   demand == MR_NUMBER ? "" : ", or a date such as 2024-05-31");
    else
        mr__rows_blame_time(rows, column->evidence.column, cell, fault);
    mr__grouping_advise(rows, column, cell);
    return false;
}

/* A bad row must add nothing, so all its cells are read first. */
static int summary_map(struct mr_ctx *c, const struct mr_record *r)
{
    struct summary *s = c->user;
    struct mr_rows *rows = s->context->rows;
    struct mr_groups *groups = s->context->c->groups;
    struct mr_term *terms = mr__groups_terms(groups);
    struct slice rest = slice_of(r->text.p, r->text.n);
    bool more;
    buf_clear(&s->line);
    buf_clear(&s->texts);
    buf_clear(&rows->problem);
    bool ok = mr__grouping_key(s->context, rows->dialect, &rest, &s->space, &s->line);
    for (uint32_t i = 0; ok && i < s->query->values_n; i++)
        ok = read_value(s, i, mr__fields_take(rows->dialect, &rest, &more, &s->space), &terms[i]);
    if (!ok) return mr__context_refuse_row(s->context);
    mr__groups_add(groups, buf_slice(&s->line));
    for (struct reader texts = reader_of(buf_slice(&s->texts)); reader_left(&texts);) {
        uint32_t value = get_u32(&texts);
        mr__groups_add_text(groups, buf_slice(&s->line), value, get_slice32(&texts));
    }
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
        else if (!mr__totals_print(&s->totals[f->value], f->function, &s->line))
            c->fail(c,
                    "item %zu of --compute has both dates and numbers for the key '%s'; correct the column, or name "
                    "its placeholders with --missing",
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
    buf_free(&s->space);
    buf_free(&s->time);
    buf_free(&s->texts);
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
