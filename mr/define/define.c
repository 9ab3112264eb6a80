/* define.c - see define.h. */
#include "mr/define/define.h"

#include <ctype.h>
#include <unistd.h>

#include "mr/cells/decode.h"
#include "mr/define/programs.h"
#include "mr/define/validate.h"
#include "mr/job/job.h"
#include "mr/job/join.h"
#include "mr/job/programs/shipped.h"
#include "mr/job/query.h"
#include "mr/rows/apps/apps.h"
#include "mr/rows/context.h"
#include "mr/util.h"

#define MEMORY_DEFAULT         (256ull * MIB)
#define TASK_TIMEOUT_DEFAULT   300u
#define WORKER_TIMEOUT_DEFAULT 10u

/* ---- the settings ---- */

/* Whole files may be images or archives, so they count as text only if the mapper or the user says so. */
static bool reads_text(const struct format *f, const struct mr_extras *x, const struct mr_app *map)
{
    if (x->raw_input) return false;
    if (f->input == MR_IN_FILES) return x->encoding || mr__app_scans_text(map);
    return f->input == MR_IN_LINES || f->input == MR_IN_CSV || f->input == MR_IN_JSONL;
}

/* A key that may name a column is parsed when the header is known (header.h). */
static int parse_key(struct format *f, const char *text, bool may_name, struct buf *why)
{
    struct sort_key *key = &f->order.keys[f->order.keys_n];
    size_t said = why->n;
    int rc = mr__sort_key_parse(text, key, why);
    if (!may_name || !*text) {
        if (rc < 0 && !isdigit((unsigned char)*text))
            buf_printf(why, "; a column name needs --header and the mapper sort or identity");
        return rc;
    }
    if (rc < 0) *key = (struct sort_key){.from.field = 1, .to.field = 1};
    why->n = said;
    f->table.key_texts[f->order.keys_n] = str_printf("%s", text);
    return 0;
}

static int parse_keys(struct format *f, const struct mr_settings *s, const struct mr_app *map, struct buf *why)
{
    const struct mr_extras *x = &s->extras;
    bool may_name = mr__has_names(f) && (map == &mr__app_sort || map == &mr__app_identity);
    int rc = 0;
    if (x->sort_keys_n > MR_SORT_KEYS_MAX) {
        buf_printf(why, "--sort-key may be given at most %u times", MR_SORT_KEYS_MAX);
        return -EINVAL;
    }
    if (map == &mr__app_summary || (s->query && s->query->by)) return 0; /* Its query reads the keys. */
    for (; rc == 0 && f->order.keys_n < x->sort_keys_n; f->order.keys_n++)
        rc = parse_key(f, x->sort_keys[f->order.keys_n], may_name, why);
    return rc;
}

static bool sums_values(const struct job *j)
{
    return strcmp(j->combine && strcmp(j->combine, "distinct") != 0 ? j->combine : j->reduce, "sum") == 0;
}

static void apply_input(struct job *j, const struct mr_settings *s)
{
    struct format *f = &j->format;
    f->table.summary = mr__job_summary(j);
    f->sums = sums_values(j) || f->table.summary > MR_SUMMARY_COUNT;
    f->stateful = s->stateful;
    f->grace_ms = s->grace_ms;
    f->pipefail = s->pipefail;
    f->backup_attempts = s->backup_attempts;
    for (char *const *word = s->command; word && *word; word++) buf_append(&j->command, *word, strlen(*word) + 1);
    f->record_lines = s->record_lines > 1 ? s->record_lines : 0;
    f->task_records = s->task_records;
    if (s->query && s->query->csv_escape != '"') f->table.escape = (uint8_t)s->query->csv_escape;
    if (s->pipes & MR_WRITES_PIPE) f->chain.header = MR_HEADER_ONCE;
    f->table.layout.finds_header = f->text.header;
    if (s->query && s->query->decimal_mark)
        f->table.layout.numbers = s->query->decimal_mark == ',' ? NUMBERS_COMMA : NUMBERS_POINT;
    if (s->query && (s->query->comment || s->query->fills_rows || s->query->types.n)) {
        f->table.rules = xmalloc(sizeof *f->table.rules);
        *f->table.rules = (struct row_rules){.comment = (uint8_t)s->query->comment, .fills_rows = s->query->fills_rows};
        f->table.rules->types_pairs = !mr__program_is_built_in(j->map);
        put_bytes(&f->table.rules->types, slice_of(s->query->types.p, s->query->types.n));
    }
    f->table.columns = s->columns ? str_printf("%s", s->columns) : NULL;
    f->table.copies_header = s->output_header && !*s->output_header;
    if (s->output_header) put_bytes(&f->table.output_header, slice_str(s->output_header));
}

static enum cell_source choose_cells(const struct job *j, const struct mr_settings *s, const struct programs *p)
{
    const struct format *f = &j->format;
    bool is_table = mr__reads_lines(f) || f->input == MR_IN_CSV;
    bool built_in = mr__program_is_built_in(j->reduce) && (!j->combine || mr__program_is_built_in(j->combine));
    if (strcmp(j->map, MR_JOIN_PROGRAM) == 0 || p->map.app == &mr__app_summary) return CELLS_QUOTED_TABS;
    if (mr__has_quotes(f) && p->map.app == &mr__app_sort && s->query && s->query->by) return CELLS_QUOTED_TABS;
    if (!is_table || !built_in || (p->map.app != &mr__app_identity && !f->order.by_mapper)) return CELLS_TABS;
    if (f->order.map_only) return CELLS_RECORDS;
    if (p->reduce.app != &mr__app_identity && p->reduce.app != &mr__app_sort) return CELLS_TOTALS;
    if (f->order.by_mapper) return CELLS_RECORDS;
    return f->sums || f->table.summary ? CELLS_TOTALS : CELLS_IDENTITY;
}

/* The header of the input is copied whenever it also names the columns of the output. */
static void apply_csv_output(struct job *j, const struct mr_settings *s, const struct programs *p)
{
    struct table_format *t = &j->format.table;
    t->csv = (struct csv_format){s->csv_output ? choose_cells(j, s, p) : CELLS_NONE, s->keeps_formulas};
    bool has_own_columns = t->csv.cells == CELLS_TABS || (p->map.app == &mr__app_sort && s->query && s->query->by);
    if (t->csv.cells && !has_own_columns && mr__has_names(&j->format) && !s->output_header) t->copies_header = true;
}

static int apply_settings(struct job *j, const struct mr_settings *s, const struct programs *p, struct buf *why)
{
    const struct mr_extras *x = &s->extras;
    struct format *f = &j->format;
    struct decoder decoder;
    j->force = x->force;
    if (s->planning) j->planning = *s->planning;
    j->update.deletes = s->deletes;
    j->planning.selects = mr_selects(&s->selection);
    f->compression = (enum mr_compression)x->compression;
    f->text = (struct text_format){
        .normalize = reads_text(f, x, p->map.app),
        .untouched = x->raw_input,
        .header = x->header,
        .encoding = x->encoding ? str_printf("%s", x->encoding) : NULL,
    };
    f->order.by_mapper = p->map.app == &mr__app_sort;
    f->order.map_only = strcmp(j->reduce, "none") == 0;
    if (f->order.map_only) f->partition = MR_PARTITION_HASH;
    if (p->reduce.app == &mr__app_sort && !f->order.by_mapper) f->sort_values = true;
    f->streams_files = f->input == MR_IN_FILES && p->map.command && f->pipe == MR_PIPE_LINES && !f->text.normalize;
    apply_input(j, s);
    apply_csv_output(j, s, p);
    int rc = mr__decoder_open(&decoder, (struct slice){0}, mr__fallback_encoding(x->encoding), why);
    mr__decoder_close(&decoder);
    if (rc == 0) rc = parse_keys(f, s, p->map.app, why);
    bool copies = p->reduce.app == &mr__app_identity || (p->reduce.app == &mr__app_sort && !f->order.by_mapper);
    f->order.removes_keys = mr__has_internal_keys(j) && (p->reduce.command || copies);
    return rc;
}

/* ---- the job ---- */

/* A combiner runs by default only where the application says that it may, and reduces what it mapped. The
 * reducers sum, count, min, max and mean are exact in any order, so they combine after every mapper. */
static char *choose_combine(const struct mr_options *o, const struct program *map)
{
    if (o->combine) return strcmp(o->combine, "none") == 0 ? NULL : mr__program_absolute(o->combine);
    if (strcmp(o->reduce, "sum") == 0 || mr__program_summary(o->reduce)) return str_printf("%s", o->reduce);
    if (!map->app || strcmp(o->map, o->reduce) != 0) return NULL;
    return map->app->combine || map->app->fold != MR_FOLD_NONE ? mr__program_absolute(o->map) : NULL;
}

static int check_options(const struct mr_options *o, struct buf *why)
{
    if (!o->map || !o->reduce) {
        buf_printf(why, "a job needs --map and --reduce (or --app)");
        return -EINVAL;
    }
    if (o->reducers > MR_REDUCERS_MAX) {
        buf_printf(why, "--reducers must be at most %u", MR_REDUCERS_MAX);
        return -EINVAL;
    }
    return 0;
}

/* What the application wants, where the user did not say. */
static void adapt_format(const struct mr_app *app, const struct mr_options *o, struct format *f)
{
    if (!app) return;
    if (app->unit == MR_FILE) f->input = MR_IN_FILES;
    if (o->partition == MR_PARTITION_DEFAULT && app->partition) f->partition = (enum mr_partition)app->partition;
}

static void put_params(struct buf *b, const char *program, const char *params)
{
    if (*params) buf_printf(b, "; %s has ", program);
    for (; *params; params++)
        if (*params == ' ')
            buf_printf(b, ", ");
        else
            put_u8(b, (uint8_t)*params);
}

/* What no program of the job knows would be passed over in silence. Other programs than ours may know anything. */
static int check_params(const struct job *j, const struct programs *p, struct buf *why)
{
    const char *map = mr__program_params(&p->map), *reduce = mr__program_params(&p->reduce);
    if (!map || !reduce || !mr__program_params(&p->combine)) return 0;
    for (size_t i = 0; i < j->format.params_n; i++) {
        const char *param = j->format.params[i];
        SCOPED_TEXT name = mr__str(slice_of(param, strcspn(param, "=")));
        if (text_word_position(map, name) >= 0 || text_word_position(reduce, name) >= 0) continue;
        buf_printf(why, "no program of this job has a parameter '%s' (--set)", name);
        put_params(why, j->map, map);
        if (strcmp(j->map, j->reduce) != 0) put_params(why, j->reduce, reduce);
        return -EINVAL;
    }
    return 0;
}

/* Shipped applications begin and end without effects: what is wrong with their parameters is said before there is a
 * job. */
static int try_params(const struct job *j, const struct program *p, struct buf *why)
{
    struct program_context c = {.job = j->id, .format = &j->format};
    struct context x;
    if (!p->app || !p->app->begin || !mr__program_params(p)) return 0;
    mr__context_init(&x, &c, why);
    int rc = mr__context_result(&x, p->app->begin(&x.pub), "begin");
    return rc == 0 && p->app->end ? mr__context_result(&x, p->app->end(&x.pub), "end") : rc;
}

static int make_resolved(const struct mr_options *o, const struct mr_settings *s, struct job *out, struct buf *why)
{
    struct programs p;
    struct program map = {0};
    struct format format = {0};
    struct job shipping = {0};
    int rc = check_options(o, why);

    *out = (struct job){0};
    if (rc == 0) rc = mr__shipped_make(s, &shipping.files, why);
    if (rc == 0) rc = mr__shipped_open_program(&shipping, o->map, s->command ? PROGRAM_EACH : PROGRAM_MAP, &map, why);
    if (rc == 0) rc = mr__format_make(o, &format, why);
    if (rc < 0) {
        mr__program_close(&map);
        mr__shipped_free(&shipping.files);
        return rc;
    }
    adapt_format(map.app, o, &format);
    *out = (struct job){
        .id = mr__job_id(),
        .map = mr__program_absolute(o->map),
        .combine = choose_combine(o, &map),
        .reduce = mr__program_absolute(o->reduce),
        .cwd = getcwd(NULL, 0),
        .reducers = o->reducers ? o->reducers : 1,
        .memory = MEMORY_DEFAULT,
        .task_timeout_ns = TASK_TIMEOUT_DEFAULT * NS_PER_S,
        .beat_ns = WORKER_TIMEOUT_DEFAULT * NS_PER_S / 8,
        .format = format,
        .files = shipping.files,
    };
    mr__program_close(&map);
    rc = mr__programs_open(out, &p, why);
    if (rc == 0) rc = apply_settings(out, s, &p, why);
    out->format.table.layout.finds_separator = !o->separator;
    if (rc == 0) rc = mr__join_define(&out->format, s, why);
    if (rc == 0) rc = mr__query_define(out, s, why);
    if (rc == 0) rc = mr__job_set_limits(out, o, why);
    if (rc == 0) rc = check_params(out, &p, why);
    if (rc == 0) rc = mr__job_validate(out, o, &p, why);
    if (rc == 0) rc = try_params(out, &p.map, why);
    if (rc == 0) rc = try_params(out, &p.reduce, why);
    mr__programs_close(&p);
    if (rc < 0) mr__job_free(out);
    return rc;
}

int mr__job_make(const struct mr_options *o, const struct mr_settings *s, struct job *out, struct buf *why)
{
    static const struct mr_settings defaults;
    const struct mr_settings *settings = s ? s : &defaults;
    struct mr_options resolved = *o;
    *out = (struct job){0};
    resolved.combine = mr__program_resolve(o->combine, settings->files, settings->files_n);
    resolved.reduce = mr__program_resolve(o->reduce, settings->files, settings->files_n);
    int rc = mr__join_resolve(&resolved, settings, why);
    if (rc == 0) rc = mr__query_resolve(&resolved, settings, why);
    return rc < 0 ? rc : make_resolved(&resolved, settings, out, why);
}
