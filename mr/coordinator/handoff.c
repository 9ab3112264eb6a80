/* handoff.c - see handoff.h. */
#include "mr/coordinator/handoff.h"

#include <jansson.h>
#include <stdlib.h>

#include "mr/plan/results.h"
#include "mr/plan/state/chain.h"
#include "mr/job/join.h"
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

/* Returns true if a list like that of --columns has this name, which is no number. */
static bool is_listed(const char *list, struct slice name)
{
    struct slice item;
    for (bool more = list && !mr__number(name, &(int64_t){0}); more;) {
        more = mr__take_name(&list, ",", &item);
        if (slice_eq(item, name)) return true;
    }
    return false;
}

/* Returns true if the result has this column of the input, under the same name or number. */
static bool keeps_column(const struct job *j, struct slice name)
{
    const struct format *f = &j->format;
    const struct mr_join_table *tables = f->table.join.tables;
    if (mr__summarizes(f)) return is_listed(f->table.query->by, name);
    if (mr__joins(f))
        return is_listed(tables[MR_JOIN_INPUT].keys, name) || !is_listed(tables[MR_JOIN_OTHER].keys, name);
    return copies_rows(j) && (!f->table.columns || is_listed(f->table.columns, name));
}

/* A job that does not say how to read its columns takes that from the job before it. */
static void inherit_table(const struct job *earlier, struct mr_options *o, struct mr_settings *s, struct buf *words)
{
    const struct format *f = &earlier->format;
    if (!selects_columns(s) || o->input_format != MR_IN_LINES || o->separator || s->record_lines > 1) return;
    if (!o->map || !(mr__program_is_built_in(o->map) || mr__names_summary(o->map))) return;
    bool copies = copies_rows(earlier) && !mr__writes_csv(f) && !mr__joins(f);
    if (copies && f->input == MR_IN_JSONL && !f->table.columns && names_columns(s) && !s->extras.header) {
        o->input_format = MR_IN_JSONL;
        buf_printf(words, " --input-format jsonl");
        return;
    }
    if (copies && f->input == MR_IN_CSV && !quoted_separator(earlier) && !mr__divides_at_blanks(f)) {
        o->input_format = MR_IN_CSV;
        s->csv_escape = (char)f->table.escape;
        buf_printf(words, " --input-format csv");
        if (s->csv_escape) buf_printf(words, " --csv-escape %s", text_word((char[]){s->csv_escape, 0}).text);
    }
    if (copies && !f->table.layout.finds_separator && !quoted_separator(earlier) && !mr__divides_at_blanks(f)) {
        o->separator = (char)f->separator;
        buf_printf(words, " --field-separator %s", text_word((char[]){o->separator, 0}).text);
    }
    bool has_types = false;
    for (struct slice types = buf_slice(&mr__rules(f)->types), name; mr__type_next(&types, &name);)
        has_types |= keeps_column(earlier, name) && !mr__number(name, &(int64_t){0});
    if (s->extras.header || !knows_names(earlier) || !(names_columns(s) || has_types)) return;
    s->extras.header = true;
    buf_printf(words, " --header");
}

static void pass_type(const char *text, struct buf *types, struct buf *words)
{
    buf_append(types, text, strlen(text) + 1);
    buf_printf(words, " --type ");
    text_shell_quote(words, text);
}

/* The columns min_NAME and max_NAME of a summary have the type of NAME. */
static void pass_type_of_extremes(const struct format *f, const char *text, struct slice name, struct buf *types,
                                  struct buf *words)
{
    const struct mr_query *q = f->table.query;
    if (!mr__summarizes(f) || f->table.output_header.n || mr__number(name, &(int64_t){0})) return;
    for (const struct mr_figure *figure = q->figures; figure < q->figures + q->figures_n; figure++) {
        const char *list = f->table.columns;
        struct slice column = {0};
        if (figure->function != MR_MIN && figure->function != MR_MAX) continue;
        for (size_t i = 0; i <= q->keys_n + figure->value; i++) mr__take_name(&list, ",", &column);
        if (!slice_eq(column, name)) continue;
        int quote = text[0] == '"';
        char *renamed = str_printf("%.*s%s_%s", quote, text, mr__figure_name(q, figure), text + quote);
        pass_type(renamed, types, words);
        free(renamed);
    }
}

void mr__handoff_types(const struct job *earlier, const struct mr_options *o, const struct mr_settings *s,
                       struct buf *types, struct buf *words)
{
    struct slice list = buf_slice(&mr__rules(&earlier->format)->types), name;
    bool sorts = mr__names_summary(o->map) || (o->map && strcmp(o->map, "sort") == 0) || (s->query && s->query->by);
    bool compares =
        s->join.with_n || (selects_columns(s) && o->map && (sorts || (mr__program_is_built_in(o->map) && !o->combine)));
    for (const char *text; compares && (text = mr__type_next(&list, &name));) {
        bool has_names = s->extras.header || o->input_format == MR_IN_JSONL;
        if (has_names) pass_type_of_extremes(&earlier->format, text, name, types, words);
        if (keeps_column(earlier, name) && (has_names || mr__number(name, &(int64_t){0})))
            pass_type(text, types, words);
    }
    if (s->query) put_bytes(types, slice_of(s->query->types.p, s->query->types.n));
}

void mr__handoff_options(const struct job *earlier, struct mr_options *o, struct mr_settings *s, struct buf *words)
{
    /* Raw output has no records, and the other two options say how the user wants the bytes to be read. */
    if (earlier->format.output == MR_OUT_RAW || s->extras.encoding || s->extras.raw_input) return;
    if (s->join.with_n) return; /* Its options also describe the other table; see connect_join(). */
    inherit_table(earlier, o, s, words);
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
    from->chain.omits_header = !to->text.header && (from->table.copies_header || from->table.output_header.n);
    from->chain.hides_rows = mr__joins(from) || (from->skip_bad && mr__reads_table(from));
    to->chain.exact_lines = to->text.untouched && !asked_for_raw;
    /* CSV keeps CRLF as its line end, so it cannot be raw input. */
    to->chain.exact_csv =
        to->input == MR_IN_CSV && to->text.normalize && !to->text.encoding && from->output == MR_OUT_LINES;
    if (to->chain.exact_csv) to->text.normalize = false;
    return 0;
}

bool mr__handoff_may_add(const struct job *j) { return !copies_rows(j) && !mr__writes_joined_rows(&j->format); }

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
        char *output = mr__str(parent);
        bool has_doubt = mr__results_counter(output, DOUBT_COUNTER, &(uint64_t){0});
        free(output);
        if (has_doubt) return true;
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
    char *directory = mr__str(slice_of(parent.p, parent.n - 1));
    bool in_chain = mr__chain_is(directory) && mr__chain_read(directory, &chain);
    int rc = 0;
    for (uint32_t i = 0; in_chain && i < chain.n; i++) {
        char *output = mr__chain_output(directory, i);
        if (i) pass_quotes(&chain.v[i - 1].job, &chain.v[i].job);
        if (strcmp(output, input) == 0 && mr__joins(&j->format))
            rc = mr__handoff_connect(&chain.v[i].job, j, false, why);
        free(output);
    }
    mr__chainfile_free(&chain);
    free(directory);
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
    char *counters = str_printf("%s/_counters", output), *skipped = str_printf("%s/_skipped", output);
    SCOPED_BUF text = {0};
    int rc = file_read(counters, SIZE_MAX, &text);
    if (rc == 0) rc = parse_counters(buf_slice(&text), job, out);
    if (rc == 0 && out->built_in[MR_SKIPPED]) rc = file_read(skipped, SIZE_MAX, &out->skipped);
    if (rc < 0) buf_printf(why, "cannot read the counters and skipped records in %s: %s", output, err_text(rc));
    free(counters);
    free(skipped);
    return rc;
}
