/* last_row.c - the row of totals with which a spreadsheet may end.
 *
 * A last row that has a label such as Total and a number is bad. It is data if the same column has that label in the
 * 1,000 rows before it, or has the type text. */
#include "mr/rows/rows.h"

#include <stdlib.h>
#include <strings.h>

#include "mr/cells/fields.h"
#include "mr/util.h"

#define FOOTNOTES_MAX 20U
#define EARLIER_ROWS  1000U

struct label {
    uint32_t column; /* 0: the row has none */
    char *text;
};

static const char *const totals[] = {"total", "totals", "grand total", "sum", "summe", "gesamt", NULL};
/* These are ordinary words, except below a row of totals. */
static const char *const statistics[] = {"average", "avg", "mean",    "median", "min",
                                         "minimum", "max", "maximum", "count",  NULL};

static bool is_label(struct slice cell, const char *const *labels)
{
    while (cell.n && (cell.p[cell.n - 1] == ':' || cell.p[cell.n - 1] == ' ')) cell.n--;
    for (; *labels; labels++)
        if (cell.n == strlen(*labels) && strncasecmp((const char *)cell.p, *labels, cell.n) == 0) return true;
    return false;
}

/* Without quotes as a dialect, a cell may still have them. */
static struct slice bare(struct slice cell)
{
    cell = text_trim(cell);
    return cell.n > 1 && cell.p[0] == '"' && cell.p[cell.n - 1] == '"' ? slice_sub(cell, 1, cell.n - 2) : cell;
}

static bool is_figure(struct slice cell) { return mr__looks_like_amount(bare(cell)) || mr__is_number(bare(cell)); }

/* The caller frees the text of the row's first label after the column `after`. */
static struct label find_label(const struct mr_rows *r, struct slice record, const char *const *labels, uint32_t after)
{
    SCOPED_BUF space = {0};
    struct label label = {0};
    bool more = true;
    for (uint32_t column = 1; more && !label.column; column++) {
        struct slice cell = text_trim(mr__fields_take(r->dialect, &record, &more, &space));
        if (column > after && is_label(bare(cell), labels)) label = (struct label){column, mr__str(cell)};
    }
    return label;
}

/* Returns the last line that has several cells and a figure. The lines below it may be statistics, or notes on the
 * source. */
static struct slice last_row(const struct mr_rows *r, struct slice rows)
{
    uint8_t separator = r->dialect.separator;
    SCOPED_BUF space = {0}, squeezing = {0};
    for (unsigned notes = 0; rows.n && notes <= FOOTNOTES_MAX; notes++) {
        size_t end = rows.n;
        while (end && (rows.p[end - 1] <= ' ' || rows.p[end - 1] == separator || rows.p[end - 1] == '"')) end--;
        const uint8_t *lf = end ? memrchr(rows.p, '\n', end) : NULL;
        struct slice line = slice_after(rows, lf ? (size_t)(lf - rows.p) + 1 : 0);
        rows.n -= line.n;
        line.n = mr__find(line, '\n');
        line.n -= line.n && line.p[line.n - 1] == '\r';
        size_t cells = 0;
        bool has_figure = false, has_total = false, has_statistic = false;
        struct slice rest = mr__squeezed(mr__split_format(r->in), line, &squeezing);
        for (bool more = true; more;) {
            const struct slice cell = text_trim(mr__fields_take(r->dialect, &rest, &more, &space));
            cells += cell.n > 0;
            has_figure |= is_figure(cell);
            has_total |= is_label(bare(cell), totals);
            has_statistic |= is_label(bare(cell), statistics);
        }
        if (cells > 1 && has_figure && (has_total || !has_statistic)) return line;
    }
    return slice_of(rows.p, 0);
}

/* How far back the label has occurred. */
struct search {
    uint64_t rows, labelled; /* so far, and up to the last one with the label */
};

static void search_rows(const struct mr_rows *r, const struct label *label, struct slice rows, struct search *s)
{
    SCOPED_BUF space = {0}, line = {0};
    for (struct format_record row; mr__format_record(mr__split_format(r->in), &rows, &row);) {
        struct slice cell =
            mr__fields_at(r->dialect, mr__squeezed(mr__split_format(r->in), row.text, &line), label->column, &space);
        s->rows++;
        if (slice_eq(text_trim(cell), slice_str(label->text))) s->labelled = s->rows;
    }
}

/* The answer must not depend on the splits, so a short last chunk needs the file from its start. */
static bool occurs_before(struct mr_rows *r, const struct label *label, struct slice above, uint64_t offset)
{
    struct input_file file = mr__split_file(r->in);
    struct mr_records whole = {.path = r->task->path, .types = r->types};
    struct search s = {0};
    search_rows(r, label, above, &s);
    if (!s.labelled && s.rows < EARLIER_ROWS) {
        struct slice chunk;
        int rc = mr__split_open(&file, 0, file.size, mr__split_format(r->in), &whole.in, &whole.failure);
        s.rows = 0;
        for (uint64_t at; rc >= 0 && (rc = mr__records_next(&whole, &chunk, &at, &whole.failure)) > 0 && at < offset;) {
            search_rows(r, label, slice_of(chunk.p, min_u64(chunk.n, offset - at)), &s);
            r->task->touch(r->task->arg, 0);
        }
        mr__records_end_search(r->records, &whole, rc);
    }
    return s.labelled && s.rows - s.labelled < EARLIER_ROWS;
}

/* Without a header or quotes, lines such as word counts may end with the word "total". A built-in job of a chain has
 * already applied the rule to the rows that it passes on. */
void mr__rows_find_totals(struct mr_rows *r, struct slice chunk, uint64_t offset)
{
    const struct format *f = mr__split_format(r->in);
    bool is_checked = (f->chain.exact_csv || f->chain.exact_lines) && !f->chain.may_have_totals;
    if (is_checked || !(r->width || f->input == MR_IN_CSV)) return;
    SCOPED_BUF space = {0};
    struct slice row = last_row(r, chunk), above = slice_of(chunk.p, (size_t)(row.p - chunk.p));
    struct label label = find_label(r, mr__squeezed(mr__split_format(r->in), row, &space), totals, 0);
    const struct mr_type *type = label.column ? mr__type_of(r->types, label.column) : NULL;
    if (label.column && !(type && type->kind == MR_KIND_TEXT) && !occurs_before(r, &label, above, offset + above.n))
        r->records->totals = offset + above.n;
    free(label.text);
}

bool mr__rows_holds_totals(struct mr_rows *r, struct slice record, bool may_filter)
{
    if (r->records->totals == MR_NO_TOTALS || r->place.offset < r->records->totals) return false;
    bool is_below = r->place.offset > r->records->totals;
    struct label label = find_label(r, record, is_below ? statistics : totals, 0), inner = {.column = label.column};
    if (is_below && !label.column) return false;
    /* The last of several labels also marks the rows of subtotals, which the condition must drop too. */
    for (struct label next; (next = find_label(r, record, totals, inner.column)).column; inner = next) free(inner.text);
    SCOPED_TEXT condition = str_printf("!=%s", inner.text ? inner.text : label.text ? label.text : "");
    buf_clear(&r->problem);
    buf_printf(&r->problem, "the last row seems to hold totals: '%s'", text_show(record).text);
    if (may_filter || !mr__summarizes(r->task->format)) buf_printf(&r->problem, "; leave it out with ");
    if (may_filter && label.column) {
        buf_printf(&r->problem, "--where ");
        mr__put_column_word(r->dialect, mr__rows_names(r), inner.column, condition, &r->problem);
        buf_printf(&r->problem, " or ");
    }
    if (may_filter || !mr__summarizes(r->task->format))
        buf_printf(&r->problem, "--skip-bad 1%s", inner.text ? " if there are no subtotals" : "");
    if (label.column && (may_filter || r->width) && !mr__rules(r->task->format)->types_pairs) {
        buf_printf(&r->problem, "; if it is data, give --type ");
        mr__put_column_word(r->dialect, mr__rows_names(r), label.column, "=text", &r->problem);
    }
    free(inner.text);
    free(label.text);
    return true;
}
