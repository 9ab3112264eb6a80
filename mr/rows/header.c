/* header.c - see header.h. */
#include "mr/rows/header.h"

#include "mr/rows/apps/apps.h"
#include "mr/rows/rows.h"
#include "mr/job/key_column.h"
#include "mr/job/layout.h"
#include "mr/rows/context.h"
#include "mr/shuffle/order.h"
#include "mr/util.h"

#define HEADER_BYTES_MAX MIB /* Every worker gets the header in one message. */

static int read_first_header(struct format *f, const struct plan *plan, struct buf *why)
{
    for (const struct input_file *file = plan->files; file < plan->files + plan->files_n && !f->table.source; file++) {
        struct split_reader *in;
        struct slice text;
        if (file->size == 0) continue;
        int rc = mr__split_open(file, 0, 1, f, &in, why);
        if (rc < 0) return rc;
        if (mr__split_header_text(in, &text)) {
            f->separator = mr__split_format(in)->separator;
            put_bytes(&f->table.header, slice_of(text.p, min_u64(text.n, HEADER_BYTES_MAX)));
            f->table.source = str_printf("%s", file->path);
        }
        mr__split_close(in);
    }
    return 0;
}

/* ---- sort keys ---- */

#define EXPECTED_KEY                                                                                                   \
    "expected field numbers such as 2,2nr, or NAME[,NAME][:OPTS] with compatible OPTS from " SORT_OPTIONS

/* After the mapper identity, sort keys count the fields of the pair. They reach the value only after a TAB. */
static bool is_reachable(const struct format *f, size_t column, size_t columns)
{
    bool whole_record = !f->table.columns && (!mr__has_quotes(f) || f->key_fields == 1);
    if (f->order.by_mapper || whole_record || column <= f->key_fields) return true;
    return mr__has_quotes(f) ? columns == f->key_fields + 1 : f->separator == '\t';
}

static int resolve_key(struct format *f, uint32_t i, const struct mr_key_scope *scope, struct buf *why)
{
    const char *text = f->table.key_texts[i];
    struct slice header = scope->headers[0];
    size_t columns = mr__fields_count(scope->dialect, header);
    enum mr_key_match match = mr__key_resolve(scope, text, &f->order.keys[i]);
    uint32_t last = f->order.keys[i].to.field;
    if (match == MR_KEY_POSITION || match == MR_KEY_BEYOND) return 0;
    if (match == MR_KEY_NAME && is_reachable(f, last, columns)) return 0;
    buf_printf(why, "invalid --sort-key '%s': ", text);
    if (match == MR_KEY_NAME)
        buf_printf(why,
                   "the column is not part of the key; raise --key-fields to %u, and keep the groups together with "
                   "--partition field:%u, or let --by COLUMN do both",
                   last, f->key_fields);
    else if (match == MR_KEY_AMBIGUOUS)
        buf_printf(why, MR_KEY_TWO_MEANINGS MR_KEY_ROW_REMEDY);
    else if (match == MR_KEY_REPEATED)
        buf_printf(why, "the header has that name several times; use a field number");
    else if (f->table.columns)
        buf_printf(why, EXPECTED_KEY "; add its column to --columns, which selects '%s'", text_show(header).text);
    else
        buf_printf(why, EXPECTED_KEY ", and names from the header '%s'", text_show(header).text);
    return -EINVAL;
}

/* Makes a key of each column in a range such as town,units. Returns false if there would be too many. */
static bool divide_range(struct format *f, uint32_t i)
{
    struct sort_key *keys = f->order.keys;
    char **texts = f->table.key_texts;
    if (f->order.keys_n == MR_SORT_KEYS_MAX) return false;
    for (uint32_t at = f->order.keys_n++; at > i; at--) {
        keys[at] = keys[at - 1];
        texts[at] = texts[at - 1];
    }
    texts[i + 1] = str_printf("%s", texts[i]);
    keys[i].to.field = keys[i + 1].from.field++;
    return true;
}

/* Lets the resolved keys without options sort by value, if they are names or cells of JSON. Returns false if their
 * ranges have too many columns. */
static bool order_by_value(struct format *f)
{
    for (uint32_t i = 0; i < f->order.keys_n; i++) {
        struct sort_key *key = &f->order.keys[i];
        uint32_t flags = mr__sort_flags(f, key);
        bool is_json_cell = f->input == MR_IN_JSONL && mr__key_is_field(key);
        if (!mr__sorts_plainly(flags) || !(is_json_cell || mr__sorts_by_name(f, i))) continue;
        if (key->to.field > key->from.field && !divide_range(f, i)) return false;
        key->flags = flags | SORT_CELL;
    }
    return true;
}

static int resolve_keys(struct job *j, struct slice header, struct buf *why)
{
    struct format *f = &j->format;
    struct mr_key_scope scope = {.dialect = mr__input_dialect(f),
                                 .headers = &header,
                                 .headers_n = 1,
                                 .kind =
                                     f->input == MR_IN_JSONL && !f->table.columns ? MR_KEYS_OF_JSON : MR_KEYS_OF_ROWS,
                                 .flags = mr__sort_flags(f, &(struct sort_key){.flags = 0})};
    int rc = 0;
    for (uint32_t i = 0; rc == 0 && i < f->order.keys_n; i++)
        if (f->table.key_texts[i]) rc = resolve_key(f, i, &scope, why);
    if (rc == 0 && !order_by_value(f)) rc = mr__refuse(why, "--sort-key may name at most %u columns", MR_SORT_KEYS_MAX);
    bool groups =
        mr__program_is_built_in(j->reduce) && strcmp(j->reduce, "sort") != 0 && strcmp(j->reduce, "identity") != 0;
    if (rc < 0 || !groups || !mr__order_separates_keys(f)) return rc;
    return mr__refuse(why, "the first --sort-key lies outside the key; sort the result with --then --app sort");
}

/* ---- the header of the parts ---- */

static void put_pair(void *arg, struct slice key, struct slice value)
{
    put_bytes(arg, key);
    if (value.n) put_u8(arg, '\t');
    put_bytes(arg, value);
}

static void put_count(void *arg, struct slice key, struct slice value) { put_pair(arg, key, slice_str("count")); }

static void ignore_progress(void *arg, uint64_t bytes) {}

/* The mapper identity divides the header as it does the records. */
static int make_output_header(struct job *j, struct slice header, struct buf *why)
{
    struct format *f = &j->format;
    struct counters counters = {0};
    struct program_context c = {.format = f,
                                .path = f->table.source ? f->table.source : "--columns",
                                .counters = &counters,
                                .touch = ignore_progress};
    struct context x;
    if (f->table.csv.cells == CELLS_TOTALS && mr__program_summary(j->reduce) == MR_SUMMARY_COUNT) {
        struct dialect d = mr__has_quotes(f) && f->key_fields > 1 ? mr__input_dialect(f) : mr__identity_dialect(f);
        if (!f->order.by_mapper) header.n = mr__fields_length(d, header, f->key_fields);
        put_bytes(&f->table.output_header, header);
        buf_printf(&f->table.output_header, "%ccount", f->separator);
        return 0;
    }
    if (strcmp(j->map, "identity") != 0 || mr__writes_csv(f)) {
        put_bytes(&f->table.output_header, header);
        return 0;
    }
    mr__context_init(&x, &c, why);
    x.pair = mr__program_summary(j->reduce) == MR_SUMMARY_COUNT ? put_count : put_pair;
    x.arg = &f->table.output_header;
    int rc =
        mr__context_result(&x, mr__app_identity.map(&x.pub, &(struct mr_record){.text = mr__bytes(header)}), "map");
    mr__counters_free(&counters);
    return rc;
}

static struct slice first_header(const struct format *f)
{
    return buf_slice(f->input == MR_IN_JSONL ? &f->table.query->paths : &f->table.header);
}

/* Replaces the header with its selected names. */
static int select_names(const struct format *f, struct selection *selection, struct slice *header, struct buf *why)
{
    int rc = mr__selection_of_job(f, selection, mr__input_dialect(f), *header, f->table.source, why);
    selection->pads = false;
    if (rc < 0 || !mr__has_names(f) || mr__selection_apply(selection, header)) return rc;
    return mr__refuse(why, "%s selects column %u, but the header of %s is '%s'; check --field-separator",
                      mr__selection_option(f), selection->highest, f->table.source, text_show(*header).text);
}

/* A failed export leaves an empty file. A job of a chain may print nothing, and a directory may have no new file. */
int mr__header_refuse_absence(const struct format *f, const struct plan *plan, struct buf *why)
{
    if (!f->text.header || !mr__uses_cells(f) || !plan->files_n || f->chain.exact_csv || f->chain.exact_lines) return 0;
    return mr__refuse(why, "%s is empty, and no input has a header; check that it was written completely",
                      mr__input_name(plan->files));
}

int mr__header_plan(struct job *j, struct plan *plan, struct buf *why)
{
    struct format *f = &j->format;
    SCOPED_SELECTION selection = {0}, tested = {0};
    SCOPED_TYPES types = {0};
    int rc = f->text.header ? read_first_header(f, plan, why) : 0;
    if (rc == 0 && f->input == MR_IN_JSONL && mr__json_lines_name_period(f, plan)) rc = mr__query_drop_periods(f, why);
    bool is_empty = f->text.header && !f->table.source, has_names = mr__has_names(f) && !is_empty;
    struct slice header = first_header(f);
    if (rc == 0 && is_empty) rc = mr__header_refuse_absence(f, plan, why);
    /* A wrong name is reported before any task runs. */
    if (rc == 0 && mr__filters(f) && !is_empty)
        rc = mr__selection_open("--where", &tested, mr__input_dialect(f), f->table.query->tested, header,
                                f->table.source, why);
    if (rc == 0 && !is_empty) rc = mr__types_open(&types, f, mr__input_dialect(f), header, why);
    if (rc == 0 && mr__sorts_groups(f) && has_names && f->input != MR_IN_JSONL)
        rc = mr__grouping_resolve(f, header, why);
    if (rc == 0 && f->table.columns && (has_names || ((mr__summarizes(f) || mr__sorts_groups(f)) && !is_empty)))
        rc = select_names(f, &selection, &header, why);
    if (rc == 0 && mr__summarizes(f)) {
        rc = mr__summary_header_plan(f, f->table.source && f->table.columns ? &selection : NULL, header, why);
    } else if (rc == 0 && has_names) {
        rc = resolve_keys(j, header, why);
        if (rc == 0 && f->table.copies_header) rc = make_output_header(j, header, why);
    }
    if (rc == 0 && f->table.query && f->table.query->missing && f->input != MR_IN_JSONL && !is_empty)
        rc = mr__missing_check(f, f->table.query->missing, why);
    return rc;
}

/* ---- each file ---- */

static bool filters_by_number(const struct format *f)
{
    struct name_count names = {0};
    if (!mr__filters(f)) return false;
    mr__columns_count(MR_TABS, f->table.query->tested, slice_str(""), &names);
    return names.wanted < f->table.query->conditions_n;
}

int mr__header_check(const struct program *map, const struct program_context *c, const struct split_reader *in,
                     struct selection *selection, struct buf *why)
{
    const struct format *f = c->format;
    const struct table_format *t = &f->table;
    struct dialect dialect = mr__input_dialect(mr__split_format(in));
    struct slice header, first = buf_slice(&t->header);
    if (!mr__split_header_text(in, &header) && f->text.header) return 0;
    if (f->input == MR_IN_JSONL) header = first_header(f);
    int rc = t->columns ? mr__selection_of_job(f, selection, dialect, header, c->path, why) : 0;
    bool counts_as_awk = mr__divides_at_blanks(f) && !mr__layout_uses_names(f);
    if (f->text.header && !counts_as_awk &&
        (t->columns || f->order.keys_n || mr__filters(f) || mr__summarizes(f) || mr__rules(f)->fills_rows))
        selection->width = mr__fields_count(dialect, header);
    selection->unquote = mr__app_scans_text(map->app);
    header.n = min_u64(header.n, HEADER_BYTES_MAX);
    if (rc < 0 || !t->source || (selection->by_name && !filters_by_number(f) && !mr__groups_whole_rows(f))) return rc;
    if (mr__layout_applies(f) ? mr__headers_alike(mr__input_dialect(f), first, dialect, header)
                              : mr__headers_equal(dialect, header, first))
        return 0;
    if (mr__app_scans_text(map->app) && !t->columns && !t->copies_header && !mr__filters(f)) return 0;
    return mr__refuse(
        why,
        "the header of %s, '%s', differs from that of %s, '%s'; correct the file, or select the columns by name "
        "with %s%s",
        c->path, text_show(header).text, t->source, text_show(first).text,
        filters_by_number(f)       ? "--where"
        : mr__groups_whole_rows(f) ? "--columns"
                                   : mr__selection_option(f),
        map->command || map->shared ? " in a job before this one" : "");
}

uint32_t mr__header_last_used(const struct mr_app *app, const struct selection *selection, const struct mr_rows *rows)
{
    const struct format *f = rows->task->format;
    const char *key = app == &mr__app_sort ? mr__format_param(f, "key") : NULL;
    uint64_t last = selection->highest;
    int64_t field;
    if (selection->count || (app != &mr__app_sort && app != &mr__app_identity)) return (uint32_t)last;
    if (f->table.csv.cells == CELLS_RECORDS || f->table.csv.cells == CELLS_IDENTITY) return UINT32_MAX;
    for (const struct sort_key *k = f->order.keys; k < f->order.keys + f->order.keys_n; k++)
        last = max_u64(last, max_u64(k->from.field, k->to.field));
    if (key && mr__number(slice_str(key), &field)) last = max_u64(last, (uint64_t)field);
    if (f->partition == MR_PARTITION_FIELD) last = max_u64(last, f->partition_fields);
    return (uint32_t)max_u64(last, rows->missing->keys_n);
}

void mr__header_keys(const struct mr_app *app, const struct selection *selection, struct mr_rows *rows)
{
    const struct format *f = rows->task->format;
    if (mr__summarizes(f) || mr__sorts_groups(f)) rows->missing->keys_n = f->table.query->keys_n;
    if (app == &mr__app_identity && !f->order.map_only) rows->missing->keys_n = f->key_fields;
    if (!selection->count) return;
    rows->missing->keys = selection->columns;
    rows->missing->keys_n = min_u64(rows->missing->keys_n, selection->count);
}

static void add_sort_keys(const struct mr_app *app, const struct selection *selection, struct mr_rows *rows)
{
    const struct format *f = rows->task->format;
    bool numeric = app == &mr__app_sort && mr__format_param(f, "numeric");
    const char *key = mr__format_param(f, "key");
    int64_t field = 1;
    /* Other lines are sorted as by sort(1). */
    bool reads_cells = f->text.header || f->table.layout.numbers || mr__sorts_groups(f);
    for (const struct sort_key *k = f->order.keys; k < f->order.keys + f->order.keys_n; k++) {
        const struct mr_type *type = mr__type_of_key(rows->types, selection, k, mr__sort_flags(f, k));
        if (type ? type->kind == MR_KIND_NUMBER : reads_cells && mr__sorts_numbers(k->flags, numeric))
            mr__rows_add_column(rows, selection, k->from.field);
    }
    if (!reads_cells) return;
    if (numeric && !f->order.keys_n && (!key || (mr__number(slice_str(key), &field) && field > 0 && field < INT32_MAX)))
        mr__rows_add_column(rows, selection, (uint32_t)field);
}

/* Returns true if the job has given this number, such as a year, as the name of a column. */
static bool is_used_as_name(const struct mr_rows *rows, struct slice cell)
{
    const struct format *f = rows->task->format;
    int64_t number;
    for (uint32_t i = 0; i < f->order.keys_n; i++)
        if (mr__sorts_by_name(f, i)) return true;
    if (!f->table.columns || !mr__number(cell, &number) || number <= (int64_t)rows->width) return false;
    return memmem(f->table.columns, strlen(f->table.columns), cell.p, cell.n) != NULL;
}

/* A filter such as awk drops the header, and --header then takes a row. */
static int check_header_has_names(struct mr_rows *rows, struct buf *why)
{
    struct slice header;
    if (!rows->is_first || !mr__split_header_text(rows->in, &header)) return 0;
    struct mr_line line = mr__rows_divide(rows, header);
    for (const struct mr_column *c = rows->columns + rows->conditions_n; c < rows->columns + rows->columns_n; c++) {
        struct slice cell = c->evidence.column <= line.fields ? text_trim(mr__rows_cell(rows, line, c)) : slice_str("");
        if (!mr__is_number(cell) || is_used_as_name(rows, cell)) continue;
        return mr__refuse(
            why,
            "--header leaves out the first line of %s, '%s', which has a number where a name belongs; omit "
            "--header if it is data, or else give the columns by their names",
            rows->task->path, text_show(header).text);
    }
    return 0;
}

int mr__header_numbers(const struct mr_app *app, const struct selection *selection, struct mr_rows *rows,
                       struct buf *why)
{
    const struct format *f = rows->task->format;
    const struct mr_query *q = f->table.query;
    for (uint32_t i = 0; q && i < q->values_n; i++)
        if (q->demands[i] != MR_ANY_TEXT) mr__rows_add_column(rows, selection, (uint32_t)q->keys_n + i + 1);
    if (app == &mr__app_identity && f->sums)
        mr__rows_add_column(rows, selection, f->key_fields + 1);
    else if (app == &mr__app_identity || app == &mr__app_sort)
        add_sort_keys(app, selection, rows);
    return mr__layout_uses_names(f) || selection->by_name ? 0 : check_header_has_names(rows, why);
}
