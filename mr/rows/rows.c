/* rows.c - see rows.h. */
#include "mr/rows/rows.h"

#include <ctype.h>
#include <stdlib.h>

#include "mr/cells/pattern.h"
#include "mr/cells/blanks.h"
#include "mr/input/diagnose.h"
#include "mr/rows/last_row.h"
#include "mr/cells/scan.h"
#include "mr/cells/date.h"
#include "mr/input/magic.h"
#include "mr/job/key_text.h"
#include "mr/job/layout.h"
#include "mr/job/warning.h"
#include "mr/util.h"

static const struct mr_query *query_of(const struct mr_rows *r) { return r->task->format->table.query; }

static bool reads_json(const struct mr_rows *r) { return r->task->format->input == MR_IN_JSONL; }

/* Spreadsheets write semicolons where the comma is the decimal mark. */
static uint8_t shown_by_separator(const struct mr_rows *r)
{
    return r->dialect.separator == ';' && r->style == NUMBERS_FOUND ? MR_SHOWS_SEMICOLONS : 0;
}

static struct mr_column new_column(const struct mr_rows *r, uint32_t column, uint32_t use)
{
    return (struct mr_column){
        .settled = reads_json(r) ? MR_SHOWS_POINT | MR_SHOWS_BOTH : 0,
        .has_plain = reads_json(r),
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
    bool is_short = c->test == MR_TEST_NUMBER && !query_of(r)->missing && mr__term_parse(bound, &column->bound) &&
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
    if (type && mr__type_bound(type, &value, &column->typed_bound)) return 0;
    buf_printf(why, "invalid --where '%s': ", text_show(slice_str(c->text)).text);
    if (type)
        mr__type_complain(type, &value, why);
    else
        buf_printf(why, "expected " MR_EXPECTED_BOUND);
    return -EINVAL;
}

static int open_conditions(struct mr_rows *r, struct mr_query *q, struct slice header, struct buf *why)
{
    struct selection tested;
    int rc = mr__selection_open("--where", &tested, r->dialect, q->tested, header, r->task->path, why);
    check(rc < 0 || tested.count == q->conditions_n);
    while (rc == 0 && r->conditions_n < tested.count) mr__rows_add_column(r, &tested, (uint32_t)++r->conditions_n);
    for (size_t i = 0; i < r->conditions_n; i++) note_bound(r, &q->conditions[i], &r->columns[i]);
    for (size_t i = 0; rc == 0 && i < r->conditions_n; i++)
        rc = type_condition(r, &q->conditions[i], &r->columns[i], why);
    mr__selection_free(&tested);
    for (enum mr_tally_kind kind = 0; kind <= MR_TALLY_EQUAL; kind++)
        mr__tallies_extend(r->account, kind, q->conditions_n);
    return rc < 0 ? rc : mr__query_compile(q, why);
}

struct slice mr__rows_names(const struct mr_rows *r)
{
    struct slice header;
    mr__split_header_text(r->in, &header);
    return reads_json(r) ? buf_slice(&query_of(r)->paths) : header;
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
    if (reads_json(r)) r->style = NUMBERS_UNCHANGED;
    header = mr__rows_names(r);
    r->missing = mr__missing_new(query_of(r) ? query_of(r)->missing : NULL, r->dialect, header);
    if (r->width && r->is_first) {
        uint64_t rows = max_u64(1, mr__split_layout(r->in)->line);
        r->place.offset = mr__split_header_offset(r->in);
        r->account->read += rows;
        mr__account_note(r->account, MR_ROWS_HEADER, rows, r->place, (struct slice){0});
    }
    if ((f->text.header && !r->width) || mr__rules(f)->types_pairs) return 0;
    int rc =
        mr__joins(f) ? mr__types_of_join(r->types, f, side, why) : mr__types_open(r->types, f, r->dialect, header, why);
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
    struct text_shown name = text_show(reads_json(r) ? mr__fields_at(r->dialect, mr__rows_names(r), column, &space)
                                                     : mr__decimal(digits, column));
    return name;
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
    buf_printf(why, " has a leading or repeated space, which would move the later columns; --field-separator blanks "
                    "divides lines as awk does");
    return -EINVAL;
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
    buf_printf(why,
               " has a quoted field that would be cut at a separator or line end; use --input-format csv%s, or "
               "--raw-input if quotes are data",
               separator == '\t'  ? " --field-separator '\\t'"
               : separator == ' ' ? " and count each quoted field as one column, keep awk's columns with "
                                    "--field-separator blanks"
                                  : "");
    return -EINVAL;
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
    if (reads_json(r)) return false;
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

bool mr__rows_spell(struct mr_rows *r, uint32_t column, enum mr_spelling spelling, struct slice *cell,
                    struct slice rest)
{
    const struct mr_type *type = mr__type_of(r->types, column);
    struct mr_typed typed = {.text = *cell, .rest = rest, .spelling = spelling};
    if (!mr__type_spells(type) || cell->n == 0) return true;
    buf_clear(&r->space->key);
    if (!mr__rows_typed_key(r, type, NULL, &typed, &r->space->key)) return false;
    buf_reserve(&r->space->key, MR_ROW_MARGIN);
    *cell = buf_slice(&r->space->key);
    return true;
}

bool mr__rows_rank(struct mr_rows *r, const struct mr_type *type, bool adds, struct mr_typed cell, struct buf *out)
{
    const struct format *f = r->task->format;
    buf_clear(&r->problem);
    if (adds) {
        buf_printf(&r->problem, "a column with --type '%s' has no sum or mean", text_show(slice_str(type->text)).text);
        r->is_ambiguous = true;
        return false;
    }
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
        char *text = mr__str(text_trim(cell));
        if (cell.n < TEXT_SHOWN_BYTES && !strpbrk(text, "0123456789,\"")) {
            buf_printf(out, "; --missing ");
            char *rest = str_printf("=%s", text);
            mr__put_column_word(r->dialect, mr__rows_names(r), column, rest, out);
            free(rest);
            buf_printf(out, " reads such cells as empty");
        }
        buf_printf(out, "; --skip-bad N leaves such records out");
        free(text);
    }
}

static inline struct slice written_cell(struct mr_rows *r, struct mr_line line, const struct mr_column *column)
{
    const size_t *start = &line.starts[column->evidence.column - 1];
    struct slice cell = slice_of(line.text + start[0], start[1] - start[0] - 1);
    return cell.n && cell.p[0] == '"' ? mr__fields_unquote(r->dialect, cell, &r->cell) : cell;
}

static inline struct slice cell_of(struct mr_rows *r, struct mr_line line, const struct mr_column *column)
{
    struct slice cell = written_cell(r, line, column);
    return mr__is_missing(r->missing, column->evidence.column, cell) ? slice_str("") : cell;
}

struct slice mr__rows_cell(struct mr_rows *r, struct mr_line line, const struct mr_column *column)
{
    return cell_of(r, line, column);
}

void mr__rows_observe(struct mr_rows *r, struct mr_line line)
{
    for (size_t i = 0; r->style == NUMBERS_FOUND && i < r->columns_n; i++) {
        struct mr_column *column = &r->columns[i];
        if (column->evidence.column > line.fields) continue;
        if (i < r->conditions_n && query_of(r)->conditions[i].test != MR_TEST_NUMBER) continue;
        const struct mr_type *type = mr__type_of(r->types, column->evidence.column);
        if (type && type->kind != MR_KIND_NUMBER) continue;
        struct slice cell = cell_of(r, line, column);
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

/* ---- --where ---- */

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
    struct slice operand = query_of(r)->conditions[index].value;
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
        const struct mr_condition *c = &query_of(r)->conditions[index];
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
    enum mr_time_fault fault = read_time(r, NULL, r->columns[c - query_of(r)->conditions].use, &typed);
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
    struct mr_typed cell = {.text = cell_of(r, line, column), .rest = fields_after(line, column)};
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
    struct slice cell = is_text ? key_of(r, line, column) : cell_of(r, line, column);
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
    const struct mr_condition *c = &query_of(r)->conditions[index];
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
            (!as_number || query_of(r)->conditions[i].test == MR_TEST_NUMBER))
            return true;
    return false;
}

static bool mapper_empties(const struct mr_rows *r, const struct selection *selection, uint32_t column)
{
    if (mr__joins(r->task->format)) return true;
    if (!selection || !selection->count)
        return !mr__summarizes(r->task->format) && (!reads_json(r) || r->task->format->order.keys_n);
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

static bool may_alter_tested(const struct mr_query *q) { return q && (q->tests_numbers || q->missing); }

/* A cell counts once, even if several conditions and the mapper read it. */
static void count_tested(struct mr_rows *r, struct mr_line line, bool is_kept, const struct selection *selection)
{
    const struct mr_query *q = query_of(r);
    for (size_t i = 0; i < r->conditions_n; i++) {
        struct mr_column *column = &r->columns[i];
        bool is_numeric = column->type ? column->type->kind == MR_KIND_NUMBER : q->conditions[i].test == MR_TEST_NUMBER;
        if (column->evidence.column > line.fields || !(is_numeric || q->missing)) continue;
        struct slice cell = written_cell(r, line, column), plain = cell;
        if (mr__is_missing(r->missing, column->evidence.column, cell)) {
            if (!is_tested_earlier(r, i, false) && !(is_kept && mapper_empties(r, selection, column->evidence.column)))
                mr__account_note(r->account, MR_CELLS_MISSING, 1, r->place, cell);
        } else if (is_numeric && needs_look(r, column, cell)) {
            if (is_tested_earlier(r, i, true) || (is_kept && mapper_converts(r, column->evidence.column))) continue;
            bool had_sign = drop_sign(r, &plain);
            if (mr__number_read(r->style, &plain, &r->space->number, &(unsigned){0}))
                count_number(r, cell, plain, had_sign);
        }
    }
}

void mr__rows_count_tested(struct mr_rows *r, struct mr_line line, const struct selection *selection)
{
    if (may_alter_tested(query_of(r))) count_tested(r, line, true, selection);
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
        const struct mr_condition *c = &query_of(r)->conditions[i];
        struct mr_column *column = &r->columns[i];
        enum mr_verdict verdict = MR_ROW_BAD;
        struct mr_term number;
        if (column->evidence.column <= line.fields) {
            bool is_plain = is_plain_number(line, column, &number);
            verdict = is_plain ? verdict_of(c, mr__term_compare(number, column->bound)) : test_cell(r, c, line, column);
            if (c->is_time && c->test == MR_TEST_NUMBER && c->time.is_date && !column->type &&
                mistakes_unit(r, c, cell_of(r, line, column)))
                verdict = MR_ROW_BAD;
            unseen -= is_plain || c->test != MR_TEST_NUMBER;
        }
        if (verdict == MR_ROW_BAD) bad = i;
        if (verdict != MR_ROW_DROPPED) continue;
        r->is_ambiguous = false;
        note_dropped(r, line, i);
        if (unseen) mr__rows_observe(r, line);
        if ((unseen && query_of(r)->tests_numbers) || query_of(r)->missing) count_tested(r, line, false, NULL);
        return MR_ROW_DROPPED;
    }
    if (bad == SIZE_MAX) return MR_ROW_KEPT;
    if (r->problem.n == 0) explain_test(r, line, bad);
    return MR_ROW_BAD;
}
