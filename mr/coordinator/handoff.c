/* handoff.c - see handoff.h. */
#include "mr/coordinator/handoff.h"

#include <jansson.h>
#include <stdlib.h>

#include "mr/plan/results.h"
#include "mr/plan/state/chain.h"
#include "mr/job/account.h"
#include "mr/job/columns.h"
#include "mr/job/query.h"
#include "mr/job/types.h"
#include "mr/coordinator/kind.h"
#include "mr/define/programs.h"
#include "mr/util.h"

/* A join and a summary write TABs, and know the names of their columns. */
static bool makes_table(const struct format *f) { return mr__joins(f) || mr__summarizes(f); }

static bool copies_rows(const struct job *j)
{
    const struct format *f = &j->format;
    if (f->output != MR_OUT_LINES) return false;
    if (f->order.map_only) return strcmp(j->map, "identity") == 0;
    return f->order.by_mapper && strcmp(j->reduce, "sort") == 0;
}

static bool copies_json_cells(const struct job *j)
{
    return j->format.input == MR_IN_JSONL && j->format.table.columns && copies_rows(j);
}

/* Returns the separator of a result that is known to have the quotes of CSV, or 0. */
static uint8_t quoted_separator(const struct job *j)
{
    const struct format *f = &j->format;
    if (mr__writes_csv(f)) return ',';
    if (mr__sorts_groups(f) && mr__has_quotes(f) && f->output == MR_OUT_LINES) return '\t';
    if (!f->table.join.quotes && !copies_json_cells(j)) return 0;
    return makes_table(f) ? '\t' : f->separator;
}

/* This is not stored, because it follows from the jobs of the chain. */
static void pass_quotes(const struct job *earlier, struct job *later)
{
    struct format *to = &later->format;
    uint8_t separator = quoted_separator(earlier);
    if (separator && to->input == MR_IN_CSV && to->separator == separator && copies_rows(later))
        to->table.join.quotes = true;
}

/* A quoted field of a join's result may hold a TAB or a newline, so the next job must know about the quotes. */
static bool needs_csv(const struct job *earlier, const struct mr_options *o, const struct mr_settings *s)
{
    struct program map = {0};
    SCOPED_BUF unused = {0};
    if (!quoted_separator(earlier) || mr__writes_csv(&earlier->format)) return false;
    if (s->record_lines > 1 || (o->separator && (uint8_t)o->separator != quoted_separator(earlier))) return false;
    bool reads_files = o->map && mr__program_is_shared_object(o->map) &&
                       mr__program_open(o->map, PROGRAM_MAP, &map, &unused) == 0 && map.app->unit == MR_FILE;
    mr__program_close(&map);
    return !reads_files && (o->input_format == MR_IN_LINES || o->input_format == MR_IN_CSV);
}

/* ---- the table of the earlier job ---- */

static bool has_name(const char *list)
{
    struct name_count count = {0};
    if (list) mr__columns_count(MR_TABS, list, slice_str(""), &count);
    return count.wanted;
}

/* Returns true if an option gives a column by its name. */
static bool names_columns(const struct mr_settings *s)
{
    const struct mr_query_settings *q = s->query ? s->query : &(struct mr_query_settings){0};
    SCOPED_BUF list = {0};
    struct slice name;
    const char *figures = q->compute;
    for (bool more = figures != NULL; more;) {
        more = mr__take_name(&figures, ",", &name);
        size_t colon = mr__find(name, ':');
        if (colon < name.n) buf_printf(&list, "%.*s,", (int)(name.n - colon - 1), name.p + colon + 1);
    }
    for (size_t i = 0; i < q->where_n; i++) {
        mr__take_name(&(const char *){q->where[i]}, "<>!=~", &name);
        buf_printf(&list, "%.*s,", (int)name.n, name.p);
    }
    buf_printf(&list, "1");
    bool found = has_name((const char *)list.p) || has_name(q->by) || has_name(s->columns);
    for (size_t i = 0; !q->by && !q->compute && i < s->extras.sort_keys_n; i++)
        found |= mr__sort_key_parse(s->extras.sort_keys[i], &(struct sort_key){0}, NULL) < 0;
    return found;
}

static bool selects_columns(const struct mr_settings *s)
{
    return s->columns || s->extras.sort_keys_n ||
           (s->query && (s->query->by || s->query->compute || s->query->where_n));
}

static bool knows_names(const struct job *j)
{
    const struct format *f = &j->format;
    if (mr__summarizes(f) || copies_json_cells(j)) return true;
    return f->text.header && (mr__joins(f) || copies_rows(j));
}

/* Returns true if the result has the rows of the input in their own format. */
static bool keeps_format(const struct job *j)
{
    const struct format *f = &j->format;
    return copies_rows(j) && !mr__writes_csv(f) && !mr__joins(f) && !copies_json_cells(j);
}

/* A plain sort or copy knows nothing of the table that passes through it. */
uint32_t mr__handoff_source(const struct stage *stages, uint32_t later)
{
    uint32_t i = later - 1;
    for (const struct format *f; i && keeps_format(&stages[i].job); i--)
        if (f = &stages[i].job.format, mr__uses_cells(f) || f->table.query || f->table.rules) break;
    return i;
}

bool mr__handoff_needs_names(const struct mr_settings *s, bool next_needs_names)
{
    bool summarizes = s->query && (s->query->by || s->query->compute);
    return s->extras.header || names_columns(s) || (next_needs_names && !summarizes);
}

static bool has_named_type(const struct format *f)
{
    bool found = false;
    for (struct slice types = buf_slice(&mr__rules(f)->types), name; mr__type_next(&types, &name);)
        found |= !mr__number(name, &(int64_t){0});
    return found;
}

/* A job that does not say how to read its columns takes that from the job before it. mr__handoff_resolve() adds what
 * only the plan of that job shows. */
static void inherit_table(const struct handoff *h, struct mr_options *o, struct mr_settings *s, struct buf *words)
{
    const struct format *f = &h->source->format;
    if (!selects_columns(s) || o->input_format != MR_IN_LINES || o->separator || s->record_lines > 1) return;
    if (!o->map || !(mr__program_is_built_in(o->map) || mr__names_summary(o->map))) return;
    if (keeps_format(h->source) && f->input == MR_IN_JSONL && names_columns(s) && !s->extras.header) {
        o->input_format = MR_IN_JSONL;
        buf_printf(words, " --input-format jsonl");
        return;
    }
    bool keeps = keeps_format(h->source) && !quoted_separator(h->earlier);
    if (keeps && f->input == MR_IN_CSV) {
        o->input_format = MR_IN_CSV;
        h->query->csv_escape = (char)f->table.escape;
        buf_printf(words, " --input-format csv");
        if (h->query->csv_escape)
            buf_printf(words, " --csv-escape %s", text_word((char[]){h->query->csv_escape, 0}).text);
    }
    if (keeps && !f->table.layout.finds_separator) {
        o->separator = (char)f->separator;
        h->query->blanks = mr__divides_at_blanks(f);
        buf_printf(words, " --field-separator %s",
                   h->query->blanks ? "blanks" : text_word((char[]){o->separator, 0}).text);
    }
    if (s->extras.header || !knows_names(h->earlier) || !(h->needs_names || has_named_type(f))) return;
    s->extras.header = true;
    buf_printf(words, " --header");
}

/* ---- what the plan of the earlier job has resolved ---- */

/* The mapper identity makes a key of the first fields. Only these reducers also keep a single value. */
static const struct mr_type *type_in_result(const struct job *j, const struct mr_field_types *t, uint32_t field)
{
    const struct format *f = &j->format;
    if (mr__summarizes(f)) return mr__type_of_figure(t, f->table.query, field);
    bool keeps_value = t->columns.count == f->key_fields + 1 &&
                       text_word_position("identity sort " MR_BUILT_IN "min " MR_BUILT_IN "max", j->reduce) >= 0;
    bool is_key =
        strcmp(j->map, "identity") == 0 && mr__program_is_built_in(j->reduce) && field <= f->key_fields + keeps_value;
    return copies_rows(j) || mr__joins(f) || is_key ? mr__type_of_field(&t->types, &t->columns, field) : NULL;
}

static void put_type(struct slice column, const struct mr_type *type, struct buf *types, struct buf *words)
{
    const char *rest = type->text;
    size_t start = types->n;
    mr__take_name(&rest, "=", &(struct slice){0});
    buf_printf(types, "%.*s=%s%c", (int)column.n, column.p, rest, 0);
    buf_printf(words, " --type ");
    text_shell_quote(words, (const char *)types->p + start);
}

/* The hours and minutes of a time zone are written without an offset. Returns their --type, or NULL. */
static char *type_of_period(const struct format *f, const struct selection *s, uint32_t field)
{
    const struct period_key *key = s->periods && field <= s->count ? &s->periods[field - 1] : NULL;
    if (!mr__summarizes(f) || !key || !key->zone || key->period >= MR_DAY) return NULL;
    struct slice name = {0};
    for (const char *by = f->table.query->by; field--;) mr__take_name(&by, ",", &name);
    const uint8_t *zone = memrchr(name.p, '@', name.n);
    return str_printf("=time:%%FT%%R%.*s", (int)mr__find(slice_after(name, (size_t)(zone - name.p)), '"'), zone);
}

/* A number selects its position unless the header has it as a name. */
static void put_types_by_position(const struct job *source, const struct format *to, struct buf *types,
                                  struct buf *words)
{
    const struct format *f = &source->format;
    struct mr_field_types *t = mr__field_types_new(f);
    struct slice header = to->text.header ? buf_slice(&f->table.output_header) : slice_str("");
    struct dialect d = mr__joins(f) || mr__summarizes(f) ? MR_QUOTED_TABS : mr__input_dialect(f);
    size_t fields = mr__summarizes(f) ? f->table.query->keys_n + f->table.query->figures_n : t->columns.count;
    for (size_t i = 0; !f->table.columns && i < t->types.n; i++) fields = max_u64(fields, t->types.v[i].column);
    SCOPED_BUF name = {0}, space = {0};
    for (uint32_t field = 1; field <= fields; field++) {
        SCOPED_TEXT text = type_of_period(f, &t->columns, field);
        const struct mr_type period = {.text = text}, *type = text ? &period : type_in_result(source, t, field);
        if (!type) continue;
        buf_clear(&name);
        buf_printf(&name, "%u", field);
        if (mr__find_column(buf_slice(&name), d, header) != field) {
            buf_clear(&name);
            mr__put_quoted(MR_COMMAS, "", mr__fields_at(d, header, field, &space), &name);
        }
        put_type(buf_slice(&name), type, types, words);
    }
    mr__field_types_free(t);
}

/* Lines of JSON keep their paths. A job takes only the types of those that it uses, because others may be gone. */
static void put_types_by_path(const struct format *from, const struct format *to, struct buf *types, struct buf *words)
{
    struct slice list = buf_slice(&mr__rules(from)->types), name;
    for (const char *text; (text = mr__type_next(&list, &name));)
        if (mr__find_column(name, MR_QUOTED_TABS, buf_slice(&to->table.query->paths)))
            put_type(name, &(struct mr_type){.text = text}, types, words);
}

static uint8_t written_separator(const struct job *j)
{
    return mr__writes_csv(&j->format) ? ',' : keeps_format(j) ? j->format.separator : '\t';
}

bool mr__handoff_takes_columns(const struct job *j)
{
    return mr__program_is_built_in(j->map) && (mr__uses_cells(&j->format) || j->format.table.query);
}

/* Lines that were not divided at any TAB may be CSV to the later job. */
static void take_separator(const struct format *from, struct format *to, struct buf *words)
{
    bool is_divided = from->input == MR_IN_CSV || from->separator != '\t';
    if (!is_divided || !to->table.layout.finds_separator || to->separator == from->separator) return;
    to->separator = from->separator;
    to->table.layout.finds_separator = false;
    if (!mr__joins(to)) buf_printf(words, " --field-separator %s", text_word((char[]){(char)to->separator, 0}).text);
}

bool mr__handoff_resolve(const struct job *source, struct job *later, struct buf *words)
{
    const struct format *from = &source->format;
    struct format *to = &later->format;
    bool writes_json = from->input == MR_IN_JSONL && keeps_format(source), reads_json = to->input == MR_IN_JSONL;
    struct buf types = {0};
    if (!mr__program_is_built_in(source->map) || writes_json != reads_json) return false;
    if (!reads_json && keeps_format(source)) take_separator(from, to, words);
    if (later->combine && strcmp(later->combine, later->reduce) != 0) return false;
    if (reads_json)
        put_types_by_path(from, to, &types, words);
    else if (to->separator == written_separator(source))
        put_types_by_position(source, to, &types, words);
    if (!types.n) return reads_json;
    if (!to->table.rules) to->table.rules = xcalloc(1, sizeof *to->table.rules);
    put_bytes(&types, buf_slice(&to->table.rules->types));
    buf_free(&to->table.rules->types);
    to->table.rules->types = types;
    return reads_json;
}

/* A user's mapper without a reducer keeps the order of the rows, and so may pass the last one on. */
bool mr__handoff_may_have_totals(const struct stage *stages, uint32_t later)
{
    const struct job *j = &stages[later - 1].job;
    if (!mr__program_is_built_in(j->map)) return j->format.order.map_only;
    bool is_table = j->format.text.header || j->format.input == MR_IN_CSV;
    return !is_table && copies_rows(j) && (later == 1 || mr__handoff_may_have_totals(stages, later - 1));
}

void mr__handoff_options(const struct handoff *h, struct mr_options *o, struct mr_settings *s, struct buf *words)
{
    const struct job *earlier = h->earlier;
    /* Raw output has no records, and the other two options say how the user wants the bytes to be read. */
    if (earlier->format.output == MR_OUT_RAW || s->extras.encoding || s->extras.raw_input) return;
    if (s->join.with_n) return; /* Its options also describe the other table; see connect_join(). */
    inherit_table(h, o, s, words);
    if (needs_csv(earlier, o, s)) {
        o->input_format = MR_IN_CSV;
        o->separator = (char)quoted_separator(earlier);
        buf_printf(words, " --input-format csv --field-separator '%s'", o->separator == ',' ? "," : "\\t");
    }
    if (o->input_format != MR_IN_LINES) return;
    if (earlier->format.output == MR_OUT_PAIRS) {
        o->input_format = MR_IN_PAIRS;
        buf_printf(words, " --input-format pairs");
    } else if (mr__writes_csv(&earlier->format)) {
        o->input_format = MR_IN_CSV;
        buf_printf(words, " --input-format csv");
    } else {
        s->extras.raw_input = true;
        buf_printf(words, " --raw-input");
    }
}

/* A program of the user may print a header of its own, and a plain copy of the input keeps the one that it had. */
static bool may_write_header(const struct job *j)
{
    if (j->format.table.copies_header || j->format.table.output_header.n) return true;
    if (!j->format.order.map_only) return !mr__program_is_built_in(j->reduce);
    return !mr__program_is_built_in(j->map) || !mr__has_names(&j->format);
}

static bool writes_tabs(const struct job *j)
{
    if (makes_table(&j->format) || mr__program_summary(j->reduce)) return true;
    return mr__program_is_built_in(j->reduce) && text_word_position("sum wc ii", j->reduce) >= 0;
}

/* The user's options describe the other table. They describe the input only if the previous job does not. */
static int connect_join(const struct job *earlier, struct format *to, struct buf *why)
{
    if (earlier->format.output != MR_OUT_LINES) {
        buf_printf(why, "a join reads a table, so the job before it needs --output-format lines");
        return -EINVAL;
    }
    bool has_own_rows = mr__sorts_groups(&earlier->format) && !mr__writes_csv(&earlier->format);
    uint8_t separator = has_own_rows ? 0 : quoted_separator(earlier);
    bool is_known = separator || writes_tabs(earlier);
    if (is_known) {
        to->input = separator ? MR_IN_CSV : MR_IN_LINES;
        to->separator = separator ? separator : '\t';
        to->table.escape = 0;
        to->table.layout.finds_separator = false;
        to->table.join.quotes |= to->input == MR_IN_CSV;
    }
    const struct format *from = &earlier->format;
    bool is_divided = from->input == MR_IN_CSV || (from->separator != '\t' && !mr__divides_at_blanks(from));
    if (!is_known && keeps_format(earlier) && is_divided) {
        to->input = from->input;
        to->separator = from->separator;
        to->table.escape = from->table.escape;
        to->table.layout.finds_separator = from->table.layout.finds_separator;
        to->table.join.quotes |= to->input == MR_IN_CSV;
    }
    if (is_known || !earlier->format.text.untouched) {
        free(to->text.encoding);
        to->text.encoding = NULL;
    }
    if (!to->text.encoding) {
        to->text.untouched = to->input == MR_IN_LINES;
        to->text.normalize = to->input == MR_IN_CSV;
    }
    return mr__join_runs.check_early(to, why);
}

int mr__handoff_connect(struct job *earlier, struct job *later, bool asked_for_raw, struct buf *why)
{
    struct format *from = &earlier->format, *to = &later->format;
    int rc = mr__joins(to) ? connect_join(earlier, to, why) : 0;
    if (rc < 0) return rc;
    if (mr__summarizes(from) && to->table.layout.numbers == NUMBERS_COMMA) {
        buf_printf(why, "a summary writes its figures with a decimal point; omit --decimal-mark in the job after it");
        return -EINVAL;
    }
    if (knows_names(earlier) && to->text.header && !from->table.output_header.n) from->table.copies_header = true;
    if (to->text.header && !may_write_header(earlier)) {
        buf_printf(why, "--header after --then would drop the first record of each part, because the job before it "
                        "writes no header; give that job --output-header, or omit --header");
        return -EINVAL;
    }
    pass_quotes(earlier, later);
    if (mr__writes_csv(from) && !mr__writes_csv(to) && to->input == MR_IN_CSV && to->separator == ',' &&
        copies_rows(later))
        to->table.csv =
            (struct csv_format){CELLS_RECORDS, from->table.csv.keeps_formulas || to->table.csv.keeps_formulas};
    from->table.csv.keeps_formulas = mr__writes_csv(from); /* No spreadsheet opens it. */
    if (!to->text.header && (from->table.copies_header || from->table.output_header.n))
        from->chain.header = MR_HEADER_NOWHERE;
    from->chain.hides_rows = mr__joins(from) || (from->skip_bad && mr__reads_table(from));
    to->chain.exact_lines = to->text.untouched && !asked_for_raw;
    /* CSV keeps CRLF as its line end, so it cannot be raw input. */
    to->chain.exact_csv =
        to->input == MR_IN_CSV && to->text.normalize && !to->text.encoding && from->output == MR_OUT_LINES;
    if (to->chain.exact_csv) to->text.normalize = false;
    return 0;
}

bool mr__handoff_may_pass_csv(const struct job *j)
{
    if (writes_tabs(j)) return false;
    return strcmp(j->map, "identity") != 0 || j->format.order.map_only || !mr__program_is_built_in(j->reduce);
}

/* ---- numbers in doubt ---- */

#define DOUBT_COUNTER "table_numbers_in_doubt"

/* The parts of one result follow each other, so its counters are read once. */
static bool reads_doubt(const struct plan *plan)
{
    struct slice seen = {0};
    for (const struct input_file *file = plan->files; file < plan->files + plan->files_n; file++) {
        struct slice parent = mr__parent(file->path);
        if (!mr__starts_with(slice_str(file->path + parent.n), slice_str("part-")) ||
            (seen.p && slice_eq(parent, seen)))
            continue;
        SCOPED_TEXT output = mr__str(parent);
        if (mr__results_counter(output, DOUBT_COUNTER, &(uint64_t){0})) return true;
        seen = parent;
    }
    return false;
}

void mr__handoff_mark_doubt(const struct job *j, const struct plan *plan, bool saw_doubt, struct counters *all)
{
    const struct format *f = &j->format;
    if (f->sums || f->table.summary || mr__summarizes(f)) return; /* Its results are plain numbers. */
    if (mr__maps_are_final(j) || f->table.layout.numbers == NUMBERS_POINT) return;
    if (saw_doubt || f->table.layout.numbers == NUMBERS_COMMA || f->separator == ';' ||
        (mr__joins(f) && f->table.join.other.dialect.separator == ';') || reads_doubt(plan))
        buf_printf(&all->earlier_accounts, ",\n  \"" DOUBT_COUNTER "\": 1");
}

void mr__handoff_numbers(struct job *later, const struct plan *plan)
{
    struct format *to = &later->format;
    bool reads_numbers = to->order.by_mapper || mr__query_reads_numbers(to->table.query) || mr__rules(to)->types.n ||
                         ((to->sums || to->order.keys_n) && strcmp(later->map, "identity") == 0);
    if (reads_numbers && !to->table.layout.numbers && reads_doubt(plan)) to->table.layout.numbers = NUMBERS_EITHER;
}

/* ---- one task alone ---- */

/* The options of the printed command cannot say that the two tables of a join have different formats. */
int mr__handoff_task(const char *input, struct job *j, struct buf *why)
{
    struct chainfile chain = {0};
    struct slice parent = mr__parent(input);
    if (parent.n == 0) return 0;
    SCOPED_TEXT directory = mr__str(slice_of(parent.p, parent.n - 1));
    bool in_chain = mr__chain_is(directory) && mr__chain_read(directory, &chain);
    int rc = 0;
    for (uint32_t i = 0; in_chain && i < chain.n; i++) {
        SCOPED_TEXT output = mr__chain_output(directory, i);
        if (i) pass_quotes(&chain.v[i - 1].job, &chain.v[i].job);
        if (strcmp(output, input) == 0 && mr__joins(&j->format))
            rc = mr__handoff_connect(&chain.v[i].job, j, false, why);
    }
    mr__chainfile_free(&chain);
    return rc;
}

/* ---- the account ---- */

/* Keeps a counter of this job's account, or one that has the prefix of an earlier job already. */
static bool keep_in_account(const char *name, json_int_t value, uint32_t job, struct buf *out)
{
    size_t prefix = strspn(name, "job0123456789_");
    if (!mr__account_has_counter(name + prefix)) return false;
    buf_printf(out, ",\n  \"");
    if (!prefix) buf_printf(out, "job%u_", job);
    buf_printf(out, "%s\": %" JSON_INTEGER_FORMAT, name, value);
    return true;
}

static int parse_counters(struct slice text, uint32_t job, struct counters *out)
{
    static const char *const built_in[] = {
#define X(name, text) text,
        MR_COUNTERS(X)
#undef X
    };
    json_t *counters = json_loadb((const char *)text.p, text.n, 0, NULL);
    int rc = json_is_object(counters) ? 0 : QE_CORRUPT;
    out->built_in[MR_SKIPPED] = (uint64_t)json_integer_value(json_object_get(counters, built_in[MR_SKIPPED]));
    for (size_t i = 0; rc == 0 && i < MR_COUNTERS_BUILT_IN; i++) json_object_del(counters, built_in[i]);
    json_object_del(counters, DOUBT_COUNTER);
    for (void *at = json_object_iter(counters); at; at = json_object_iter_next(counters, at)) {
        const char *name = json_object_iter_key(at);
        json_int_t value = json_integer_value(json_object_iter_value(at));
        if (!keep_in_account(name, value, job, &out->earlier_accounts)) mr__counters_add(out, slice_str(name), value);
    }
    json_decref(counters);
    return rc;
}

int mr__handoff_read_account(const char *output, uint32_t job, struct counters *out, struct buf *why)
{
    SCOPED_TEXT counters = str_printf("%s/_counters", output), skipped = str_printf("%s/_skipped", output);
    SCOPED_BUF text = {0};
    int rc = file_read(counters, SIZE_MAX, &text);
    if (rc == 0) rc = parse_counters(buf_slice(&text), job, out);
    if (rc == 0 && out->built_in[MR_SKIPPED]) rc = file_read(skipped, SIZE_MAX, &out->skipped);
    if (rc < 0) buf_printf(why, "cannot read the counters and skipped records in %s: %s", output, err_text(rc));
    return rc;
}
