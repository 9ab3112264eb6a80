/* grouping.c - see grouping.h. */
#include "mr/rows/grouping.h"

#include "mr/job/key_text.h"
#include "mr/util.h"

/* A header that is read as a row explains more than its cell does. */
void mr__grouping_advise(struct mr_rows *rows, uint32_t column, struct slice cell)
{
    bool is_first = !mr__has_names(rows->task->format) && rows->place.offset <= strlen("\ufeff");
    if (is_first && !rows->is_ambiguous && !(cell.n && cell.p[0] == '"'))
        buf_printf(&rows->problem, "; add --header if this line names the columns");
    else
        mr__rows_advise(rows, column, cell, &rows->problem);
}

static bool put_cell(struct mr_rows *rows, struct slice cell, struct buf *out)
{
    const struct format *f = rows->task->format;
    if (mr__put_between_tabs(out, cell, mr__has_quotes(f) || f->table.join.quotes)) return true;
    buf_clear(&rows->problem);
    buf_printf(&rows->problem, "the %s '%s' has a TAB, which only --%s-format csv can quote",
               mr__summarizes(f) ? "key" : "cell", text_show(cell).text, mr__summarizes(f) ? "output" : "input");
    return false;
}

static enum mr_period period_of(const struct selection *s, size_t key)
{
    return s->periods ? s->periods[key].period : MR_NO_PERIOD;
}

bool mr__grouping_cell(struct mr_rows *rows, const struct selection *s, size_t key, struct slice cell,
                       struct slice rest, struct buf *out)
{
    if (!period_of(s, key))
        return mr__rows_spell(rows, s->columns[key], MR_SPELL_GROUP, &cell, rest) && put_cell(rows, cell, out);
    cell = text_trim(cell);
    if (cell.n == 0) return true;
    enum mr_time_fault fault = mr__rows_period(rows, s, key, cell, rest, out);
    if (!fault) return true;
    mr__rows_blame_time(rows, s->columns[key], cell, fault);
    mr__grouping_advise(rows, s->columns[key], cell);
    return false;
}

bool mr__grouping_key(struct context *x, struct dialect d, struct slice *row, struct buf *space, struct buf *out)
{
    bool ok = true;
    for (size_t i = 0; ok && i < x->c->format->table.query->keys_n; i++) {
        struct slice field = mr__fields_next(d, row);
        if (i) put_u8(out, '\t');
        ok = mr__grouping_cell(x->rows, x->selection, i, mr__key_text(x->c->format, d, field, space),
                               mr__selection_after(x->selection, i), out);
    }
    return ok;
}

/* A column of the key is not repeated, but that of a period says more than the key. */
static bool put_value(struct context *x, uint32_t column, struct slice cell, struct buf *out)
{
    for (size_t i = 0; i < x->c->format->table.query->keys_n; i++)
        if (x->selection->columns[i] == column && !period_of(x->selection, i)) return true;
    put_u8(out, '\t');
    return mr__is_missing(x->rows->missing, column, cell) || put_cell(x->rows, cell, out);
}

bool mr__grouping_value(struct context *x, struct slice row, struct buf *space, struct buf *out)
{
    const struct format *f = x->c->format;
    const struct selection *s = x->selection;
    size_t keys = f->table.query->keys_n, first = keys + f->order.keys_n;
    bool ok = true, more = true;
    if (s->count > first) {
        for (size_t i = keys; ok && i < s->count; i++) {
            struct slice cell = mr__fields_take(mr__input_dialect(f), &row, &more, space);
            if (i >= first) ok = put_value(x, s->columns[i], cell, out);
        }
    } else if (f->input == MR_IN_JSONL) {
        put_u8(out, '\t');
        put_bytes(out, x->record);
    } else {
        row = x->record;
        for (uint32_t column = 1; ok && more; column++)
            ok = put_value(x, column, mr__fields_take(s->dialect, &row, &more, space), out);
    }
    return ok;
}
