/* rows.c - opens the rows of rows.h, and checks the shape of each. */
#include "mr/rows/rows.h"

#include <stdlib.h>

#include "mr/cells/fields.h"
#include "mr/input/diagnose.h"
#include "mr/input/magic.h"
#include "mr/job/layout.h"
#include "mr/job/warning.h"
#include "mr/util.h"

/* Spreadsheets write semicolons where the comma is the decimal mark. */
static uint8_t shown_by_separator(const struct mr_rows *r)
{
    return r->dialect.separator == ';' && r->style == NUMBERS_FOUND ? MR_SHOWS_SEMICOLONS : 0;
}

static struct mr_column new_column(const struct mr_rows *r, uint32_t column, uint32_t use)
{
    return (struct mr_column){
        .settled = mr__rows_read_json(r) ? MR_SHOWS_POINT | MR_SHOWS_BOTH : 0,
        .has_plain = mr__rows_read_json(r),
        .use = use,
        .evidence = {.column = column, .shows = shown_by_separator(r), .example.place = r->place}};
}

void mr__rows_add_column(struct mr_rows *r, const struct selection *selection, uint32_t field)
{
    check(field > 0);
    if (selection->count && field > selection->count) return;
    struct mr_column c =
        new_column(r, selection->count ? selection->columns[field - 1] : field, mr__use(MR_USE_FIGURE, r->columns_n));
    c.field = field;
    r->columns = xrealloc(r->columns, (r->columns_n + 1) * sizeof c);
    r->columns[r->columns_n++] = c;
}

struct mr_column *mr__rows_column(const struct mr_rows *r, uint32_t field)
{
    for (size_t i = r->conditions_n; i < r->columns_n; i++)
        if (r->columns[i].field == field) return &r->columns[i];
    return NULL;
}

/* The 1.000 of a condition is as doubtful as it would be in its column. */
static void note_bound(struct mr_rows *r, const struct mr_condition *c, struct mr_column *column)
{
    struct mr_evidence *evidence = &column->evidence;
    struct slice bound = text_trim(c->value);
    struct decimal written;
    bool is_short = c->test == MR_TEST_NUMBER && !mr__rows_query(r)->missing && mr__term_parse(bound, &column->bound) &&
                    mr__decimal_parse(bound, &written) && mr__decimal_compare(&written, &c->number) == 0;
    if (!is_short) column->bound.scale = MR_TERM_EMPTY;
    if (c->test != MR_TEST_NUMBER || r->style != NUMBERS_FOUND) return;
    if (mr__number_read(NUMBERS_EITHER, &bound, &r->space->number, &(unsigned){0})) return;
    evidence->shows |= MR_SHOWS_BOTH;
    evidence->example = mr__example(r->place, bound);
}

/* A value is written like the cells, or as a time of date.h. */
static int type_condition(struct mr_rows *r, const struct mr_condition *c, struct mr_column *column, struct buf *why)
{
    const struct mr_type *type = mr__type_of(r->types, column->evidence.column);
    struct mr_typed value = {.text = c->test == MR_TEST_NUMBER && c->digits.n ? buf_slice(&c->digits) : c->value};
    bool is_text = c->test == MR_TEST_PATTERN || (c->test == MR_TEST_TEXT && text_trim(c->value).n == 0);
    if (is_text || (!type && !c->needs_type)) return 0;
    if (type && type->kind != MR_KIND_NUMBER) value.text = c->value;
    column->type = type;
    if (type && type->kind != MR_KIND_NUMBER) {
        column->bound.scale = MR_TERM_EMPTY;
        column->evidence.shows = 0;
    }
    SCOPED_BUF problem = {0};
    if (type && mr__type_bound(type, &value, &column->typed_bound, &problem)) return 0;
    return mr__refuse(why, "invalid --where '%s': %s", text_show(slice_str(c->text)).text,
                      type ? (const char *)problem.p : "expected " MR_EXPECTED_BOUND);
}

static int open_conditions(struct mr_rows *r, struct mr_query *q, struct slice header, struct buf *why)
{
    SCOPED_SELECTION tested = {0};
    int rc = mr__selection_open("--where", &tested, r->dialect, q->tested, header, r->task->path, why);
    check(rc < 0 || tested.count == q->conditions_n);
    while (rc == 0 && r->conditions_n < tested.count) mr__rows_add_column(r, &tested, (uint32_t)++r->conditions_n);
    for (size_t i = 0; i < r->conditions_n; i++) note_bound(r, &q->conditions[i], &r->columns[i]);
    for (size_t i = 0; rc == 0 && i < r->conditions_n; i++)
        rc = type_condition(r, &q->conditions[i], &r->columns[i], why);
    for (enum mr_tally_kind kind = 0; kind <= MR_TALLY_EQUAL; kind++)
        mr__tallies_extend(r->account, kind, q->conditions_n);
    return rc < 0 ? rc : mr__query_compile(q, why);
}

struct slice mr__rows_names(const struct mr_rows *r)
{
    struct slice header;
    mr__split_header_text(r->in, &header);
    return mr__rows_read_json(r) ? buf_slice(&mr__rows_query(r)->paths) : header;
}

int mr__rows_open(struct mr_rows *r, enum mr_join_side side, struct buf *why)
{
    const struct format *f = mr__split_format(r->in);
    struct slice header;
    r->dialect = mr__input_dialect(f);
    r->types = xcalloc(1, sizeof *r->types);
    r->space = xcalloc(1, sizeof *r->space);
    r->forms = xmalloc(sizeof *r->forms);
    *r->forms = (struct mr_forms){.account = mr__reads_table(r->task->format) ? r->account : NULL, .place = &r->place};
    if (r->dialect.separator == ';' && r->forms->account) put_u8(&r->space->copied, MR_COPIES_COMMA | MR_COPIES_BOTH);
    r->style = f->table.layout.numbers || !mr__reads_table(f) ? f->table.layout.numbers : NUMBERS_FOUND;
    if (mr__split_header_text(r->in, &header)) r->width = mr__fields_count(r->dialect, header);
    r->records = xmalloc(sizeof *r->records);
    *r->records = (struct mr_records){.in = r->in, .path = r->task->path, .types = r->types};
    if (mr__rows_read_json(r)) r->style = NUMBERS_UNCHANGED;
    header = mr__rows_names(r);
    r->missing = mr__missing_new(mr__rows_query(r) ? mr__rows_query(r)->missing : NULL, r->dialect, header);
    if (r->width && r->is_first) {
        uint64_t rows = max_u64(1, mr__split_layout(r->in)->line);
        r->place.offset = mr__split_header_offset(r->in);
        r->account->read += rows;
        mr__account_note(r->account, MR_ROWS_HEADER, rows, r->place, (struct slice){0});
    }
    if ((f->text.header && !r->width) || mr__rules(f)->types_pairs) return 0;
    int rc =
        mr__joins(f) ? mr__types_of_join(r->types, f, side, why) : mr__types_open(r->types, f, r->dialect, header, why);
    r->space->packs_formats = mr__rows_read_json(r) || (!mr__joins(f) && slice_eq(header, buf_slice(&f->table.header)));
    r->space->typed = xcalloc(r->types->n + 1, sizeof *r->space->typed);
    for (size_t i = 0; i < r->types->n; i++)
        r->space->typed[i] = new_column(r, r->types->v[i].column, mr__use(MR_USE_TYPE, i));
    return rc == 0 && mr__filters(f) ? open_conditions(r, f->table.query, header, why) : rc;
}

static void close_column(struct mr_rows *r, struct mr_column *column)
{
    buf_free(&column->typed_bound);
    if (column->evidence.shows & ~MR_SHOWS_SEMICOLONS && mr__reads_table(r->task->format))
        buf_append(&r->account->evidence, &column->evidence, sizeof column->evidence);
}

int mr__rows_close(struct mr_rows *r, int rc, struct buf *why)
{
    if (!r->records) return rc; /* They were not opened. */
    struct buf *buffers[] = {&r->starts,  &r->cell,          &r->bare,       &r->space->number,
                             &r->emptied, &r->space->filled, &r->space->key, &r->problem};
    for (size_t i = 0; i < r->columns_n; i++) close_column(r, &r->columns[i]);
    for (size_t i = 0; i < r->types->n; i++) close_column(r, &r->space->typed[i]);
    for (uint32_t i = 0; i < r->space->copied.n; i++) {
        struct mr_evidence e = {.column = i + 1, .shows = r->space->copied.p[i], .example.place = r->place};
        if (e.shows) buf_append(&r->account->evidence, &e, sizeof e);
    }
    struct mr_place header = {r->place.task, r->place.file, r->records->first_header};
    r->account->read += r->records->headers;
    mr__account_note(r->account, MR_ROWS_HEADER, r->records->headers, header, (struct slice){0});
    buf_free(&r->space->copied);
    free(r->space->typed);
    buf_free(&r->forms->seen);
    free(r->forms);
    mr__missing_free(r->missing);
    mr__types_free(r->types);
    free(r->types);
    if (r->records->error) {
        buf_clear(why);
        put_bytes(why, buf_slice(&r->records->failure));
        rc = r->records->error;
    }
    buf_free(&r->records->failure);
    free(r->records);
    free(r->columns);
    for (size_t i = 0; i < sizeof buffers / sizeof *buffers; i++) buf_free(buffers[i]);
    free(r->space);
    return rc;
}

/* ---- whole rows ---- */

void mr__rows_tally(struct mr_rows *r, enum mr_tally_kind kind)
{
    if (!r->task->counters || r->account != r->task->counters->account) return;
    mr__tallies_extend(r->account, kind, 1);
    mr__tally_note(mr__tally(r->account, kind, 0), &r->place, (struct slice){0});
}

/* Counting the lines for each of many skipped rows would take too long. */
void mr__rows_explain(const struct mr_rows *r, struct buf *why)
{
    if (r->task->skip && !r->is_ambiguous)
        buf_printf(why, "%s, byte %llu", r->task->path, (unsigned long long)r->place.offset);
    else
        mr__split_locate(r->in, r->task->path, r->place.offset, why);
    buf_printf(why, ": %.*s", (int)r->problem.n, r->problem.p);
}

struct text_shown mr__rows_column_name(const struct mr_rows *r, uint32_t column)
{
    SCOPED_BUF space = {0};
    char digits[MR_DECIMAL_MAX];
    return text_show(mr__rows_read_json(r) ? mr__fields_at(r->dialect, mr__rows_names(r), column, &space)
                                           : mr__decimal(digits, column));
}

void mr__rows_count(struct mr_rows *r, struct slice chunk)
{
    if (!r->task->counters->account || chunk.n == 0) return;
    if (mr__split_may_quote_lines(r->in))
        for (struct format_record row; mr__format_record(mr__split_format(r->in), &chunk, &row);) r->account->read++;
    else
        r->account->read += mr__count(chunk, '\n') + (chunk.p[chunk.n - 1] != '\n');
}

uint32_t mr__rows_highest(const struct mr_rows *r, uint32_t least)
{
    for (size_t i = 0; i < r->columns_n; i++) least = (uint32_t)max_u64(least, r->columns[i].evidence.column);
    return least;
}

/* ---- chunks ---- */

static int check_start(const struct mr_rows *r, struct slice chunk, struct buf *why)
{
    const struct format *f = mr__split_format(r->in);
    const char *path = r->task->path;
    struct slice first, rest = chunk;
    struct format_record record;
    bool has_header = mr__split_header_text(r->in, &first), is_csv = f->input == MR_IN_CSV;
    bool has_keys = f->order.by_mapper || r->missing->keys_n; /* Those of other mappers are not cells. */
    bool divides = f->table.columns || mr__joins(f) || f->table.csv.cells >= CELLS_RECORDS || r->conditions_n ||
                   (has_keys && (f->order.keys_n || f->sums || f->table.summary));
    if (!(is_csv || f->input == MR_IN_LINES) || f->record_lines) return 0;
    int rc = is_csv && divides && !mr__is_log(r->dialect) ? mr__diagnose_padded_quotes(f, path, chunk, why) : 0;
    if (rc < 0 || mr__layout_uses_names(f)) return rc;
    if (!has_header && mr__format_record(f, &rest, &record)) first = record.text;
    if (has_header && !mr__divides_at_blanks(f)) rc = mr__diagnose_header(f, path, first, chunk, why);
    bool is_table = is_csv || has_header || mr__joins(f);
    return rc == 0 && divides && is_table ? mr__diagnose_separator(f, path, first, why) : rc;
}

/* Below a header, the width of a row shows whether two spaces enclose an empty cell. */
static int check_spaces(const struct mr_rows *r, uint32_t last, struct slice chunk, uint64_t offset, struct buf *why)
{
    if (r->dialect.separator != ' ' || r->width || mr__divides_at_blanks(r->task->format)) return 0;
    size_t at = mr__blanks_find_run(r->dialect, chunk, last);
    if (at == chunk.n) return 0;
    mr__split_locate(r->in, r->task->path, offset + at, why);
    return mr__refuse(why,
                      " has a leading or repeated space, which would move the later columns; --field-separator blanks "
                      "divides lines as awk does");
}

/* In plain text, a quotation may well span several lines. Where rows have one width, that shows such a cut. */
static int check_quotes(const struct mr_rows *r, uint32_t last, struct slice chunk, uint64_t offset, struct buf *why)
{
    const struct format *f = mr__split_format(r->in);
    uint8_t separator = f->separator;
    bool multiline = separator != '\t' && !mr__joins(f) && !(r->width && mr__uses_cells(f));
    if (!mr__reads_lines(f) || mr__has_quotes(f) || mr__divides_at_blanks(f) || mr__reads_bytes(f)) return 0;
    size_t at = mr__fields_find_cut(separator, chunk, last, multiline);
    if (at == chunk.n && separator == '\t' && mr__is_named_csv(r->task->path))
        at = mr__fields_find_cut(separator = ',', chunk, 0, true);
    if (at == chunk.n) return 0;
    mr__split_locate(r->in, r->task->path, offset + at, why);
    return mr__refuse(why,
                      " has a quoted field that would be cut at a separator or line end; use --input-format csv%s, or "
                      "--raw-input if quotes are data",
                      separator == '\t'  ? " --field-separator '\\t'"
                      : separator == ' ' ? " and count each quoted field as one column, keep awk's columns with "
                                           "--field-separator blanks"
                                         : "");
}

int mr__rows_next(struct mr_rows *r, uint32_t last, bool minds_quotes, struct slice *chunk, uint64_t *offset,
                  struct buf *why)
{
    const struct format *f = mr__split_format(r->in);
    bool starts = r->is_first && r->records->at == 0;
    int rc = r->records->error ? r->records->error : mr__records_next(r->records, chunk, offset, why);
    if (rc <= 0) return rc;
    if (r->records->ends_table) mr__rows_find_totals(r, *chunk, *offset);
    r->records->needs_care = mr__split_may_have_broken_quote(r->in) || r->records->has_invalid_text ||
                             r->records->has_nul || r->records->totals != MR_NO_TOTALS;
    last = mr__rows_highest(r, last);
    rc = starts ? check_start(r, *chunk, why) : 0;
    if (rc == 0 && f->input == MR_IN_CSV) rc = mr__diagnose_escapes(f, r->task->path, *chunk, why);
    if (rc == 0) rc = check_spaces(r, last, *chunk, *offset, why);
    if (rc == 0 && minds_quotes) rc = check_quotes(r, last, *chunk, *offset, why);
    return rc < 0 ? rc : 1;
}

/* ---- bad rows ---- */

void mr__rows_fail(struct mr_rows *r)
{
    if (r->records->error) return;
    r->records->error = -EINVAL;
    mr__split_locate(r->in, r->task->path, r->place.offset, &r->records->failure);
    buf_printf(&r->records->failure, ": %.*s", (int)r->problem.n, r->problem.p);
}

/* A separator that should have been quoted, or a missing one, moves the later fields away from their names. */
bool mr__rows_has_other_width(struct mr_rows *r, struct slice record, size_t fields, size_t width)
{
    const struct format *f = r->task->format;
    if (fields == width || (fields > width && !mr__uses_cells(f))) return false; /* A count needs no cell. */
    if (fields < width && fields >= (r->width ? mr__fields_filled(r->dialect, mr__rows_names(r)) : width)) return false;
    buf_clear(&r->problem);
    buf_printf(&r->problem, "the row has %zu field%s, but %s has %zu: '%s'; ", fields, fields == 1 ? "" : "s",
               r->width ? "the header" : "the first row", width, text_show(record).text);
    if (!r->dialect.csv && mr__find(record, '"') < record.n && !mr__divides_at_blanks(r->task->format))
        buf_printf(&r->problem, "use --input-format csv to keep its quoted field whole");
    else if (r->dialect.separator == ' ' && mr__blanks_find_run(r->dialect, record, UINT32_MAX) < record.n)
        buf_printf(&r->problem, "--field-separator blanks divides lines as awk does");
    else if (record.n && record.p[0] == '#')
        buf_printf(&r->problem, "use --comment '#' to leave out such lines");
    else if (fields < width && fields > 1 && r->width)
        buf_printf(&r->problem, "use --fill-rows if it only lacks empty cells at its end, or else correct it");
    else
        buf_printf(&r->problem, "correct it, or use --skip-bad");
    mr__rows_tally(r, MR_TALLY_BROKEN);
    return true;
}

bool mr__rows_is_invalid(struct mr_rows *r, struct slice text)
{
    if (!r->records->has_invalid_text || text_valid_prefix(text) == text.n) return false;
    buf_clear(&r->problem);
    buf_printf(&r->problem, "'%s' is not valid UTF-8; %s", text_show(text).text,
               r->records->is_mostly_utf8 ? MR_DAMAGE_ADVICE : MR_ENCODING_ADVICE);
    return true;
}

bool mr__rows_is_broken(struct mr_rows *r, struct slice record)
{
    if (r->records->has_nul && mr__find(record, 0) < record.n) {
        buf_clear(&r->problem);
        buf_printf(&r->problem, "the line contains NUL bytes; use --skip-bad if it is damaged, or " MR_NUL_ADVICE);
        mr__rows_tally(r, MR_TALLY_BROKEN);
        return true;
    }
    if (!mr__split_may_have_broken_quote(r->in)) return false;
    if (!mr__has_broken_quote(mr__record_dialect(mr__split_format(r->in)), record)) return false;
    buf_clear(&r->problem);
    mr__explain_broken_quote(r->dialect, record, &r->problem);
    mr__rows_tally(r, MR_TALLY_BROKEN);
    return true;
}

bool mr__rows_is_blank(const struct mr_rows *r, struct slice record)
{
    if (record.n && record.p[0] > '"' && record.p[0] != r->dialect.separator) return false;
    if (mr__rows_read_json(r)) return false;
    return text_trim(record).n == 0 || (r->width && mr__fields_are_empty(r->dialect, record));
}

/* It reads the file from its start, so the answer does not depend on the splits. */
static bool some_row_has_width(struct mr_rows *r, struct input_file file)
{
    const struct format *f = mr__split_format(r->in);
    struct mr_records whole = {.path = r->task->path, .types = r->types};
    struct slice chunk;
    bool found = false;
    int rc = mr__split_open(&file, 0, file.size, f, &whole.in, &whole.failure);
    for (uint64_t at; rc >= 0 && !found && (rc = mr__records_next(&whole, &chunk, &at, &whole.failure)) > 0;) {
        for (struct format_record row; !found && mr__format_record(f, &chunk, &row);)
            found = mr__fields_count(r->dialect, row.text) == r->width && !mr__rows_is_blank(r, row.text);
        r->task->touch(r->task->arg, 0);
    }
    mr__records_end_search(r->records, &whole, rc);
    return found || rc < 0;
}

/* The splits of a file ask in turn, so a process remembers the last file that it has had to read to its end. */
static bool all_rows_trail(struct mr_rows *r)
{
    static uint64_t known;
    struct input_file file = mr__split_file(r->in);
    uint64_t facts[] = {file.size,
                        (uint64_t)file.mtime_ns,
                        r->width,
                        r->dialect.separator,
                        r->dialect.csv,
                        r->dialect.escape,
                        mr__rules(r->task->format)->comment};
    uint64_t question = hash64(hash64(0, facts, sizeof facts), file.path, strlen(file.path));
    if (question != known && !some_row_has_width(r, file)) known = question;
    return question == known;
}

struct slice mr__rows_trim(struct mr_rows *r, struct slice record)
{
    if (!r->width || !record.n || record.p[record.n - 1] != r->dialect.separator) return record;
    if (r->trailing == MR_TRAILS_NOT || mr__fields_count(r->dialect, record) != r->width + 1) return record;
    if (r->trailing == MR_TRAILS_UNKNOWN) {
        r->trailing = all_rows_trail(r) ? MR_TRAILS : MR_TRAILS_NOT;
        if (r->trailing == MR_TRAILS && r->task->counters)
            mr__warn(&r->task->counters->warnings, "%s is assumed to have a spare separator at the end of each row",
                     r->task->path);
    }
    return slice_of(record.p, record.n - (r->trailing == MR_TRAILS));
}

struct slice mr__rows_fill(struct mr_rows *r, struct slice record)
{
    if (!mr__rules(r->task->format)->fills_rows) return record;
    size_t fields = mr__fields_count(r->dialect, record);
    if (fields >= r->width || text_trim(record).n == 0) return record;
    mr__rows_tally(r, MR_TALLY_SHORT);
    buf_clear(&r->space->filled);
    put_bytes(&r->space->filled, record);
    for (; fields < r->width; fields++) put_u8(&r->space->filled, r->dialect.separator);
    return buf_slice(&r->space->filled);
}

struct mr_line mr__rows_divide(struct mr_rows *r, struct slice record)
{
    size_t at = 0, highest = mr__rows_highest(r, 0), fields = 0;
    buf_clear(&r->starts);
    buf_append(&r->starts, &at, sizeof at);
    for (; fields < highest && (at <= record.n || mr__divides_at_blanks(r->task->format)); fields++) {
        at += at <= record.n ? mr__fields_length(r->dialect, slice_after(record, at), 1) + 1 : 1;
        buf_append(&r->starts, &at, sizeof at);
    }
    return (struct mr_line){record.p, (const size_t *)r->starts.p, fields, record.n};
}

/* A user who names the key's column in --missing means to empty it. */
static void check_emptied_key(struct mr_rows *r, uint32_t column, struct slice cell)
{
    for (size_t i = 0; r->task->counters && i < r->missing->keys_n; i++) {
        if (column != (r->missing->keys ? r->missing->keys[i] : i + 1)) continue;
        buf_clear(&r->problem);
        buf_printf(&r->problem,
                   "--missing would empty the key '%s' in column %s; name each column that it should empty, as in "
                   "--missing COLUMN=TEXT",
                   text_show(cell).text, mr__rows_column_name(r, column).text);
        mr__rows_fail(r);
    }
}

/* The figures distinct:v and sum:v select one column twice. */
static bool is_selected_earlier(const struct selection *applied, uint32_t index)
{
    for (uint32_t i = 0; applied && index < applied->count && i < index; i++)
        if (applied->columns[i] == applied->columns[index]) return true;
    return false;
}

struct slice mr__rows_empty_missing(struct mr_rows *r, struct slice record, const struct selection *applied)
{
    bool more = true;
    if (!r->missing->markers.n) return record;
    buf_clear(&r->emptied);
    buf_reserve(&r->emptied, 1);
    for (uint32_t i = 0; more; i++) {
        struct slice field = record, cell = mr__fields_take(r->dialect, &record, &more, &r->cell);
        uint32_t column = applied && i < applied->count ? applied->columns[i] : i + 1;
        enum mr_missing_match match = mr__missing_match(r->missing, column, cell);
        if (match == MR_MISSING_ANYWHERE) check_emptied_key(r, column, cell);
        if (!match)
            put_bytes(&r->emptied, slice_of(field.p, field.n - record.n - more));
        else if (!is_selected_earlier(applied, i))
            mr__account_note(r->account, MR_CELLS_MISSING, 1, r->place, cell);
        if (more) put_u8(&r->emptied, r->dialect.separator);
    }
    return buf_slice(&r->emptied);
}
