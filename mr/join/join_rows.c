/* join_rows.c - see join_rows.h.
 *
 * Every row gets the width of its table, so that the other table's columns always start at the same place. A row may
 * lack only the columns that the header does not name. */
#include "mr/join/join_rows.h"

#include <stdlib.h>

#include "mr/cells/scan.h"
#include "mr/job/columns.h"
#include "mr/job/join.h"
#include "mr/job/key_text.h"
#include "mr/job/warning.h"
#include "mr/input/diagnose.h"
#include "mr/rows/rows.h"
#include "mr/util.h"

struct rows {
    const struct mr_join_scan *scan;
    const struct mr_join *join;
    struct format format;
    const char *name;
    struct split_reader *in;
    struct dialect dialect;
    struct selection keys;
    struct mr_rows *common;
    size_t width;
    bool *is_key;                    /* by column */
    struct mr_join_summary *summary; /* NULL unless the job is one */

    /* The current row: */
    struct slice record;
    bool is_ascii;  /* It is known to be so, as in struct mr_row. */
    bool is_simple; /* It is known to have no quote or control character. */
    uint64_t offset, length;
    size_t fields;
    size_t *starts; /* of its fields in `record`, and after convert() in `text`. One more follows the last. */
    struct buf text, key, added, space;
};

/* The keys stay unresolved for a file that lacks even the header. */
static int open_rows(struct rows *r, const struct mr_join_scan *scan, const struct input_file *file, uint64_t offset,
                     uint64_t length)
{
    struct slice header;
    *r = (struct rows){.scan = scan, .join = &scan->format->table.join, .name = mr__input_name(file)};
    r->format = mr__join_format(scan->format, scan->side);
    int rc = mr__split_open(file, offset, length, &r->format, &r->in, scan->why);
    if (rc < 0) return rc;
    r->dialect = mr__input_dialect(mr__split_format(r->in));
    if (!mr__split_header_text(r->in, &header) && r->format.text.header) return 0;
    return mr__selection_open("--on", &r->keys, r->dialect, r->format.table.columns, header, r->name, scan->why);
}

static void close_rows(struct rows *r)
{
    if (r->in) mr__warnings_merge(r->scan->warnings, mr__split_warnings(r->in));
    mr__split_close(r->in);
    mr__selection_free(&r->keys);
    mr__join_summary_free(r->summary);
    free(r->is_key);
    free(r->starts);
    buf_free(&r->text);
    buf_free(&r->key);
    buf_free(&r->added);
    buf_free(&r->space);
}

static void set_width(struct rows *r, size_t width)
{
    check(!r->starts && r->keys.highest <= width);
    r->width = width;
    r->starts = xcalloc(width + 1, sizeof *r->starts);
    r->is_key = xcalloc(width, sizeof *r->is_key);
    for (size_t i = 0; i < r->keys.count; i++) r->is_key[r->keys.columns[i] - 1] = true;
}

/* ---- one row ---- */

/* Of a row that is too long, it only counts the further fields. */
static void divide(struct rows *r, struct slice record)
{
    r->record = record;
    r->is_simple = r->is_ascii = false;
    r->fields = 0;
    for (size_t at = 0; at <= record.n;) {
        at += mr__fields_length(r->dialect, slice_after(record, at), 1) + 1;
        if (++r->fields <= r->width) r->starts[r->fields] = at;
    }
}

/* Takes the next row off a chunk. */
static bool take_row(struct rows *r, struct slice *chunk)
{
    struct format_record record;
    struct mr_row row;
    r->offset += r->length;
    bool may_scan = !r->common->records->needs_care && mr__can_scan(r->dialect);
    if (may_scan && mr__scan_row(r->dialect, *chunk, &row) && row.fields <= r->width &&
        (row.starts[row.fields] == row.length || !r->format.text.untouched)) {
        r->record = slice_of(chunk->p, row.starts[row.fields] - 1);
        r->fields = row.fields;
        r->is_ascii = row.is_ascii;
        r->is_simple = row.is_ascii && !row.has_quotes;
        r->length = row.length;
        memcpy(r->starts, row.starts, (row.fields + 1) * sizeof *r->starts);
        *chunk = slice_after(*chunk, row.length);
        return true;
    }
    if (!mr__format_record(mr__split_format(r->in), chunk, &record)) return false;
    r->length = record.raw.n;
    divide(r, record.text);
    return true;
}

static bool contains(struct slice text, uint8_t byte) { return mr__find(text, byte) < text.n; }

static struct slice unquote(struct rows *r, struct slice field)
{
    if (!r->dialect.csv || field.n < 2 || field.p[0] != '"') return field;
    struct slice inside = slice_sub(field, 1, field.n - 2);
    bool is_simple = !contains(inside, '"') && !(r->dialect.escape && contains(inside, r->dialect.escape));
    return is_simple ? inside : mr__fields_unquote(r->dialect, field, &r->space);
}

/* Most rows need only their separators replaced. */
static bool is_plain(const struct rows *r)
{
    bool has_tabs = r->dialect.separator == '\t';
    if (!r->join->quotes && !r->dialect.csv) return has_tabs || !contains(r->record, '\t');
    return !contains(r->record, '"') && !contains(r->record, '\r') && (has_tabs || !contains(r->record, '\t'));
}

/* Fills `text`. Returns false if a field needs quotes, but the join has none. */
static bool convert(struct rows *r)
{
    bool ok = true;
    check(r->fields > 0 && r->fields <= r->width);
    buf_clear(&r->text);
    buf_reserve(&r->text, 1);
    if (r->is_simple || is_plain(r)) {
        put_bytes(&r->text, r->record);
        for (size_t i = 1; i < r->fields; i++) r->text.p[r->starts[i] - 1] = '\t';
    } else {
        for (size_t i = 0, start = 0; i < r->fields; i++) {
            if (i) put_u8(&r->text, '\t');
            ok &= mr__put_between_tabs(&r->text, unquote(r, slice_sub(r->record, start, r->starts[i + 1] - start - 1)),
                                       r->join->quotes);
            start = r->starts[i + 1];
            r->starts[i + 1] = r->text.n + 1;
        }
    }
    for (size_t i = r->fields; i < r->width; i++) {
        put_u8(&r->text, '\t');
        r->starts[i + 1] = r->text.n + 1;
    }
    return ok;
}

static struct slice field_of(const struct rows *r, size_t column)
{
    return slice_of(r->text.p + r->starts[column], r->starts[column + 1] - r->starts[column] - 1);
}

/* Call it before convert(). The key is empty if one of its cells is. Returns false and a `problem` for a bad row. */
static bool find_key(struct rows *r, struct slice *key)
{
    bool has_types = r->common->types->n;
    buf_clear(&r->key);
    for (size_t i = 0; i < r->keys.count; i++) {
        const size_t *start = &r->starts[r->keys.columns[i] - 1];
        struct slice cell = slice_sub(r->record, start[0], start[1] - start[0] - 1);
        if (!r->common->records->is_ascii || !mr__is_bare_key(cell))
            cell = mr__key_text(&r->format, r->dialect, cell, r->keys.count == 1 && !has_types ? &r->key : &r->space);
        if (has_types && !mr__rows_spell(r->common, r->keys.columns[i], MR_SPELL_COMMON, &cell, (struct slice){0}))
            return false;
        *key = cell;
        if (cell.n == 0 || (r->keys.count == 1 && !has_types)) return true;
        if (i) put_u8(&r->key, '\t');
        mr__put_between_tabs(&r->key, cell, true);
    }
    *key = buf_slice(&r->key);
    return true;
}

static bool is_printed(const struct rows *r, size_t column)
{
    return r->scan->side == MR_JOIN_INPUT || (r->join->kind != MR_JOIN_ANTI && !r->is_key[column]);
}

static struct slice printed_text(struct rows *r)
{
    if (r->scan->side == MR_JOIN_INPUT) return buf_slice(&r->text);
    buf_clear(&r->added);
    for (size_t column = 0; column < r->width; column++) {
        if (!is_printed(r, column)) continue;
        put_u8(&r->added, '\t');
        put_bytes(&r->added, field_of(r, column));
    }
    return buf_slice(&r->added);
}

/* ---- bad rows ---- */

#define NEEDS_QUOTES "has a TAB inside a field, which only --input-format csv or --output-format csv can quote"

static int skip_or_fail(struct rows *r)
{
    size_t error_at = r->scan->why->n;
    mr__rows_explain(r->common, r->scan->why);
    bool may_skip = r->scan->skip && !r->common->is_ambiguous;
    return may_skip && r->scan->skip(r->scan->arg, r->offset, r->length, error_at) ? 0 : -ECANCELED;
}

static int refuse_row(struct rows *r, const char *problem)
{
    buf_clear(&r->common->problem);
    buf_printf(&r->common->problem, "the row %s: '%s'; correct it, or use --skip-bad", problem,
               text_show(r->record).text);
    return skip_or_fail(r);
}

/* ---- a split ---- */

static bool is_blank(const struct rows *r)
{
    if (r->fields == 1) return (r->width > 1 ? text_trim(r->record) : r->record).n == 0;
    return r->format.text.header && mr__fields_are_empty(r->dialect, r->record);
}

static int give_cells(struct rows *r, struct slice key)
{
    const struct mr_join_scan *scan = r->scan;
    struct mr_line line = {r->record.p, r->starts, r->fields, r->record.n};
    bool is_input = scan->side == MR_JOIN_INPUT;
    if (r->common->records->needs_care && mr__rows_is_invalid(r->common, key)) return skip_or_fail(r);
    if (is_input ? !scan->summarize(scan->arg, r->summary, r->common, key, &line, r->is_ascii)
                 : !mr__join_summary_entry(r->summary, &line, &r->added))
        return skip_or_fail(r);
    r->common->account->has_data = true;
    return is_input ? 0 : scan->row(scan->arg, key, buf_slice(&r->added), r->common->place);
}

static int give_row(struct rows *r)
{
    struct mr_rows *common = r->common;
    const struct mr_query *query = r->scan->format->table.query;
    common->account->read++;
    common->place.offset = r->offset;
    if (common->records->needs_care && mr__rows_is_broken(common, r->record)) return skip_or_fail(r);
    if (r->scan->format->chain.hides_rows && !r->summary) mr__rows_observe_copy(common, r->record);
    if (is_blank(r)) {
        mr__rows_note(common, MR_ROWS_BLANK);
        return 0;
    }
    if (r->fields > r->width) divide(r, mr__rows_trim(common, r->record));
    if (r->fields < r->width) divide(r, mr__rows_fill(common, r->record));
    if (r->fields != r->width && mr__rows_has_other_width(common, r->record, r->fields, r->width))
        return skip_or_fail(r);
    if (r->fields < r->keys.highest) return refuse_row(r, "lacks a column of --on");
    if (query && (common->conditions_n || query->missing)) {
        struct mr_line line = {r->record.p, r->starts, r->fields, r->record.n};
        enum mr_verdict verdict = mr__rows_filter(common, line);
        if (verdict != MR_ROW_KEPT) return verdict == MR_ROW_BAD ? skip_or_fail(r) : 0;
        mr__rows_count_tested(common, line, NULL);
        if (query->missing) divide(r, mr__rows_empty_missing(common, r->record, NULL));
    }
    if (common->records->needs_care && mr__rows_holds_totals(common, r->record, r->scan->side == MR_JOIN_INPUT))
        return skip_or_fail(r);
    struct slice key;
    if (!find_key(r, &key)) return skip_or_fail(r);
    if (r->summary) return give_cells(r, key);
    if (!convert(r)) return refuse_row(r, NEEDS_QUOTES);
    struct slice text = printed_text(r);
    if (common->records->needs_care && (mr__rows_is_invalid(common, key) || mr__rows_is_invalid(common, text)))
        return skip_or_fail(r);
    common->account->has_data = true;
    return r->scan->row(r->scan->arg, key, text, common->place);
}

static int check_header(struct rows *r, const struct mr_join_table *table)
{
    struct slice header;
    if (!mr__split_header_text(r->in, &header)) return 0;
    struct dialect printed = {.separator = '\t', .csv = r->join->quotes};
    divide(r, header);
    if (r->fields == r->width && convert(r) &&
        mr__headers_alike(printed, buf_slice(&table->header), printed, buf_slice(&r->text)))
        return 0;
    return mr__refuse(r->scan->why,
                      "the header of %s, '%s', differs from that of the table's first file, '%s'; correct the file",
                      r->name, text_show(header).text, text_show(buf_slice(&table->header)).text);
}

static int scan_rows(struct rows *r, const struct mr_join_table *table)
{
    struct slice chunk;
    if (r->keys.highest > table->width)
        return mr__refuse(r->scan->why, "%s has other columns than the table's first file; correct the file", r->name);
    set_width(r, table->width);
    r->common->records->minds_totals = true;
    r->common->missing->keys = r->keys.columns;
    r->common->missing->keys_n = r->keys.count;
    if (mr__summarizes(r->scan->format)) r->summary = mr__join_summary_new(r->common, r->scan->side, &r->keys);
    int rc = check_header(r, table);
    if (rc == 0) rc = mr__split_reach(r->in, r->scan->progress, r->scan->arg, r->scan->why);
    while (rc == 0 && (rc = mr__rows_next(r->common, UINT32_MAX, true, &chunk, &r->offset, r->scan->why)) > 0) {
        r->length = 0;
        for (rc = 0; rc == 0 && take_row(r, &chunk);) rc = give_row(r);
        r->scan->progress(r->scan->arg, r->common->records->taken);
    }
    if (rc == 0) r->scan->progress(r->scan->arg, r->common->records->taken);
    return rc == 0 ? mr__split_check_end(r->in, r->scan->why) : rc;
}

/* Any task of a join in memory may read the whole other table, so only the first counts its cells. */
static void count_other_cells(const struct mr_join_scan *scan, const struct mr_account *other)
{
    const struct mr_example *example = &other->examples[MR_CELLS_MISSING];
    if (!scan->task || (mr__joins_in_memory(scan->format) && scan->task->task != 0)) return;
    mr__account_note(scan->task->counters->account, MR_CELLS_MISSING, other->counts[MR_CELLS_MISSING], example->place,
                     slice_str(example->cell));
    if (other->evidence.n) put_bytes(&scan->task->counters->account->evidence, buf_slice(&other->evidence));
}

int mr__join_scan(const struct mr_join_scan *scan, const struct input_file *file, uint64_t offset, uint64_t length)
{
    const struct mr_join_table *table = &scan->format->table.join.tables[scan->side];
    struct rows r;
    int rc = open_rows(&r, scan, file, offset, length);
    struct program_context planner = {
        .format = scan->format, .path = r.name, .touch = scan->progress, .arg = scan->arg};
    struct mr_account other = {0};
    struct mr_rows common = {
        .in = r.in, .task = scan->task ? scan->task : &planner, .account = &other, .is_first = !offset};
    common.place = (struct mr_place){.task = common.task->task, .file = common.task->file};
    if (scan->task && scan->side == MR_JOIN_INPUT) common.account = mr__account_of(scan->task->counters, scan->format);
    r.common = &common;
    if (rc == 0) rc = mr__rows_open(&common, scan->side, scan->why);
    if (rc == 0 && r.keys.count && table->width) rc = scan_rows(&r, table);
    rc = mr__rows_close(&common, rc, scan->why);
    count_other_cells(scan, &other);
    mr__account_clear(&other);
    close_rows(&r);
    return rc;
}

/* ---- the start of a table ---- */

/* Returns 1 and the header or the first row that is no blank or comment, 0 if there is none, or a negative error. */
static int first_record(struct rows *r, struct slice *text)
{
    struct slice chunk;
    int rc = 0;
    if (r->format.text.header) return mr__split_header_text(r->in, text);
    while ((rc = mr__split_next(r->in, &chunk, &r->offset, r->scan->why)) > 0) {
        for (struct format_record record; mr__format_record(mr__split_format(r->in), &chunk, &record);) {
            *text = record.text;
            if (text->n && !mr__starts_comment(mr__record_dialect(&r->format), *text)) return 1;
        }
    }
    return rc;
}

static int refuse_first(const struct rows *r, struct slice text, const char *problem)
{
    return mr__refuse(r->scan->why, "%s of %s, '%s', %s", r->format.text.header ? "the header" : "the first row",
                      r->name, text_show(text).text, problem);
}

/* Many programs write TABs, whatever they have read. The keys of such rows would silently match nothing. */
static bool is_result_with_tabs(const struct rows *r, struct slice text)
{
    if (text.n == 0 || !(r->format.chain.exact_csv || r->format.chain.exact_lines)) return false;
    struct slice first = slice_of(text.p, mr__fields_length(r->dialect, text, 1));
    return contains(first, '\t') && !(r->dialect.csv && first.p[0] == '"');
}

static int learn_from(struct rows *r, struct slice text, struct mr_join_table *table, struct buf *output_header)
{
    size_t width = mr__fields_count(r->dialect, text);
    if (is_result_with_tabs(r, text))
        return refuse_first(r, text, "has a TAB in its first field; give the job before the join --output-format csv");
    if (width < r->keys.highest) return refuse_first(r, text, "lacks a column of --on; check --field-separator");
    if ((r->format.text.header ? text.n : width) >= MR_JOIN_COLUMNS_MAX)
        return refuse_first(r, text, "is too long for a join; check the file's line ends");
    struct slice first = slice_of(text.p, mr__fields_length(r->dialect, text, 1));
    if (r->keys.columns[0] == 1 && mr__diagnose_grep_prefix(r->name, first, r->scan->why) < 0) return -EINVAL;
    set_width(r, width);
    table->width = (uint32_t)width;
    for (size_t column = 0; column < width; column++) table->printed += is_printed(r, column);
    if (!r->format.text.header) return 0;
    divide(r, text);
    if (!convert(r)) return refuse_first(r, text, NEEDS_QUOTES);
    put_bytes(&table->header, buf_slice(&r->text));
    put_bytes(output_header, printed_text(r));
    return 0;
}

int mr__join_learn(const struct mr_join_scan *scan, const struct input_file *file, struct mr_join_table *table,
                   struct buf *output_header)
{
    struct slice text = {0};
    struct rows r;
    check(table->width == 0);
    int rc = open_rows(&r, scan, file, 0, scan->format->text.header ? 1 : file->size);
    if (rc == 0) rc = first_record(&r, &text);
    if (rc > 0) rc = learn_from(&r, text, table, output_header);
    close_rows(&r);
    return rc;
}

void mr__join_put_unmatched(struct buf *line, const struct mr_join *join, struct slice text)
{
    uint32_t added = join->tables[MR_JOIN_OTHER].printed;
    /* A row of one empty field must not look like a blank line. */
    put_bytes(line, text.n || added || !join->quotes ? text : slice_str("\"\""));
    for (uint32_t i = 0; i < added; i++) put_u8(line, '\t');
}
