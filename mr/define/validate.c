/* validate.c - see validate.h. Each check returns a message, or NULL if it finds nothing wrong. */
#include "mr/define/validate.h"

#include "mr/rows/apps/apps.h"
#include "mr/job/programs/environment.h"
#include "mr/job/warning.h"
#include "mr/shuffle/order.h"
#include "mr/job/programs/script.h"
#include "mr/plan/split.h"
#include "mr/job/query.h"
#include "mr/job/types.h"
#include "mr/util.h"

static const char *check_input(const struct format *f, const struct mr_options *o)
{
    if (o->input_format != MR_IN_LINES && o->input_format != f->input)
        return "this application reads whole files; omit --input-format and --record-size";
    if (f->text.encoding && !f->text.normalize)
        return "--encoding applies only to text; it cannot be used with --raw-input, --record-size or pairs";
    if (f->text.header && f->input != MR_IN_LINES && f->input != MR_IN_CSV)
        return "--header applies only to --input-format lines or csv";
    if (f->input == MR_IN_CSV && strchr("\"\r\n", f->separator))
        return "the --field-separator of CSV input cannot be a quote or a line end";
    return NULL;
}

/* The parts of a map-only job and the sample of --partition range follow the splits, and a combiner sees one split. */
bool mr__splits_can_change_result(const struct job *j)
{
    const struct format *f = &j->format;
    if (!mr__program_is_built_in(j->map) || f->order.map_only) return true;
    if (j->combine && (strcmp(j->combine, j->reduce) != 0 || !mr__program_is_built_in(j->combine))) return true;
    bool has_fixed_parts = j->reducers > 1 && !j->planning.fits_reducers;
    if (mr__writes_joined_rows(f)) return has_fixed_parts || f->compression != MR_COMPRESS_NONE;
    return has_fixed_parts && f->partition == MR_PARTITION_RANGE;
}

static const char *check_planning(const struct job *j, const struct mr_options *o)
{
    const struct mr_planning *p = &j->planning;
    if (j->format.task_records && (o->split_bytes || p->fits_splits))
        return "--task-records and --split-size both size the tasks; omit one";
    if (p->growing && !mr__input_may_grow(&j->format))
        return "--growing does not apply to whole files or pairs; read a snapshot of them instead";
    if (p->workers && !p->fits_splits && !p->fits_reducers && (o->split_bytes || mr__splits_can_change_result(j)))
        return "--fit-workers has no effect on this job without --split-size auto or --reducers auto";
    return NULL;
}

static const char *check_records(const struct format *f)
{
    if (f->record_lines && f->input != MR_IN_LINES) return "--record-lines applies only to --input-format lines";
    if (f->record_lines && (f->text.header || f->table.columns))
        return "--record-lines cannot be combined with --header or --columns";
    if (f->task_records > 1 && f->input == MR_IN_FILES)
        return "a file that is read whole is always a task of its own; omit --task-records";
    return NULL;
}

static const char *check_table(const struct job *j, const struct programs *p)
{
    const struct format *f = &j->format;
    const struct table_format *t = &f->table;
    if (t->escape && f->input != MR_IN_CSV) return "--csv-escape applies only to --input-format csv";
    if (t->escape && (t->escape == f->separator || strchr("\r\n", t->escape)))
        return "--csv-escape cannot be the field separator or a line end";
    if (t->columns && !mr__program_is_built_in(j->map))
        return "--columns applies only to the built-in mappers; another mapper selects its own columns";
    if (t->columns && f->input != MR_IN_LINES && f->input != MR_IN_CSV && f->input != MR_IN_JSONL)
        return "--columns applies only to --input-format lines, csv or jsonl";
    bool has_mark = t->layout.numbers == NUMBERS_POINT || t->layout.numbers == NUMBERS_COMMA;
    if (has_mark && !(p->map.app == &mr__app_identity && f->sums) && !f->order.by_mapper && !mr__summarizes(f) &&
        !mr__filters(f))
        return "--decimal-mark applies only to a summary, --where, the mapper sort, and the values that the mapper "
               "identity gives to a reducer such as sum";
    if ((t->copies_header || t->output_header.n) && f->output != MR_OUT_LINES)
        return "--output-header applies only to --output-format lines or csv";
    if (t->csv.keeps_formulas && !mr__writes_csv(f)) return "--keep-formulas applies only to --output-format csv";
    if (t->copies_header && !mr__has_names(f) && !mr__summarizes(f))
        return "--output-header copies the header of the input; add --header, or write --output-header=TEXT";
    if (t->copies_header && mr__app_scans_text(p->map.app))
        return "the output of this application has other columns than its input; write --output-header=TEXT";
    return NULL;
}

static const char *check_cells(const struct job *j)
{
    const struct format *f = &j->format;
    const struct table_format *t = &f->table;
    if (mr__rules(f)->comment && !mr__reads_lines(f) && f->input != MR_IN_CSV)
        return "--comment applies only to lines, csv or jsonl";
    if (mr__rules(f)->comment && (mr__rules(f)->comment == f->separator || strchr("\"\r\n", mr__rules(f)->comment)))
        return "--comment cannot be the field separator, a quote or a line end";
    if (mr__rules(f)->fills_rows && (!f->text.header || !mr__program_is_built_in(j->map)))
        return "--fill-rows applies only to a built-in mapper with --header";
    if (mr__rules(f)->types.n && !f->order.keys_n && !(mr__program_is_built_in(j->map) && mr__has_cells(f)))
        return "--type applies only to --sort-key, and to a built-in mapper that reads a table";
    if (mr__rules(f)->types.n && mr__order_wraps(f) && f->order.keys_n && t->layout.numbers == NUMBERS_COMMA &&
        !f->sums)
        return "only the mapper sort orders by --type with a decimal comma; sort the result with --then --app sort";
    if (mr__rules(f)->types.n && j->combine && strcmp(j->combine, j->reduce) != 0 && t->summary > MR_SUMMARY_COUNT)
        return "--type does not apply to a combiner for another reducer; omit --combine";
    return NULL;
}

static const char *check_fields(const struct format *f, const struct mr_options *o, const struct programs *p)
{
    bool commands = p->map.command || p->combine.command || p->reduce.command;
    bool fixed_keys = mr__app_scans_text(p->map.app) || f->order.by_mapper;
    bool separates = f->input == MR_IN_CSV || f->partition == MR_PARTITION_FIELD || f->order.keys_n ||
                     (f->order.by_mapper && mr__format_param(f, "key")) || p->map.app == &mr__app_identity ||
                     f->table.columns || mr__joins(f) || f->table.query;
    if (f->pipe == MR_PIPE_PAIRS && !commands) return "--pipe applies only to commands, and this job runs none";
    if (f->pipefail && !commands)
        return "--pipefail applies only to commands, and this job runs none; in a chain, give it to each job that does";
    if (f->key_fields > 1 && fixed_keys && !commands)
        return "--key-fields does not apply to this application; to sort by fields, use --sort-key";
    if (o->separator && o->separator != '\t' && !separates)
        return "--field-separator has no effect without --input-format csv, --sort-key, --partition field:N or sort's "
               "key=N; a command always ends its key with a TAB";
    return NULL;
}

static const char *check_map_only(const struct job *j, const struct mr_options *o)
{
    if (j->combine) return "--combine does not apply to a map-only job";
    if (o->reducers || j->planning.fits_reducers) return "--reduce none makes a map-only job; omit --reducers";
    if (o->partition) return "--partition does not apply to a map-only job";
    if (j->format.order.keys_n || o->sort_values || j->format.order.by_mapper)
        return "a map-only job keeps the input order; sort, --sort-key and --sort-values need a reducer";
    if (o->key_fields > 1 && j->format.output == MR_OUT_LINES) return "--key-fields does not apply to a map-only job";
    return NULL;
}

static bool has_order_params(const struct format *f)
{
    return mr__format_param(f, "key") || mr__format_param(f, "key-bytes") || mr__format_param(f, "numeric") ||
           mr__format_param(f, "reverse");
}

bool mr__has_internal_keys(const struct job *j)
{
    const struct format *f = &j->format;
    if (f->order.map_only) return false;
    return f->order.by_mapper ? f->order.keys_n || has_order_params(f) || mr__sorts_groups(f)
                              : strcmp(j->map, "grep") == 0;
}

bool mr__has_binary_keys(const struct format *f)
{
    return !f->order.by_mapper || f->order.keys_n || mr__sorts_groups(f) || mr__flag_is_set(f, "numeric") ||
           mr__flag_is_set(f, "reverse");
}

/* The remaining built-in reducers print the key of each group. */
static const char *check_internal_keys(const struct job *j)
{
    if (!mr__has_internal_keys(j) || j->format.order.removes_keys || !mr__has_binary_keys(&j->format)) return NULL;
    if (strcmp(j->map, j->reduce) == 0 || !mr__program_is_built_in(j->reduce)) return NULL;
    return "this reducer cannot group the lines of the mapper sort or grep; filter a table with --where, or "
           "reduce them in a second job, as in --app sort --then --map identity --reduce sum";
}

/* A built-in reducer would take the results of another built-in combiner for the mapper's values. */
static const char *check_summary(const struct job *j)
{
    enum mr_summary combine = mr__program_summary(j->combine), reduce = mr__program_summary(j->reduce);
    if (combine == reduce || !j->combine) return NULL;
    if (combine == MR_SUMMARY_COUNT && strcmp(j->reduce, "sum") == 0) return NULL;
    if (!combine && strcmp(j->combine, "sum") != 0) return NULL;
    if (combine != MR_SUMMARY_MEAN && !mr__program_is_built_in(j->reduce)) return NULL;
    return "this combiner does not suit the reducer, so the result would depend on the splits; omit --combine";
}

static const char *check_order(const struct format *f, const struct programs *p)
{
    const struct mr_app *reduce = p->reduce.app;
    if (reduce == &mr__app_grep && p->map.app != reduce)
        return "the built-in reducer grep works only after the mapper grep; use --app grep";
    if (p->map.app == &mr__app_grep && f->order.keys_n)
        return "grep prints lines in input order; use --sort-key in a second job: --then --app sort";
    if (reduce == &mr__app_sort && !f->order.by_mapper && has_order_params(f))
        return "key, key-bytes, numeric and reverse are parameters of sort's mapper; after another mapper, use "
               "--sort-key";
    if (f->order.by_mapper && f->order.keys_n && (mr__format_param(f, "key") || mr__format_param(f, "key-bytes")))
        return "--sort-key cannot be combined with --set key or --set key-bytes";
    if (mr__order_separates_keys(f) && reduce && reduce != &mr__app_sort && reduce != &mr__app_identity)
        return "the first --sort-key lies outside the key, so the reducer would not get equal keys together; sort "
               "the result with --then --app sort";
    return NULL;
}

int mr__job_validate(const struct job *j, const struct mr_options *o, const struct programs *p, struct buf *why)
{
    const struct format *f = &j->format;
    const char *problem = check_input(f, o);
    if (!problem) problem = check_records(f);
    if (!problem) problem = check_planning(j, o);
    if (!problem) problem = check_table(j, p);
    if (!problem) problem = check_cells(j);
    if (!problem) problem = f->order.map_only ? check_map_only(j, o) : check_order(f, p);
    if (!problem) problem = check_internal_keys(j);
    if (!problem) problem = check_summary(j);
    if (!problem) problem = check_fields(f, o, p);
    if (!problem && f->backup_attempts && o->attempts == 1) problem = "--backup-attempts needs --attempts 2 or more";
    if (!problem) return mr__types_check(f, why);
    buf_printf(why, "%s", problem);
    return -EINVAL;
}

/* With a mapper that only copies, --task-records has no other use than to size the parts. */
void mr__job_limit_parts(struct job *j, struct buf *warnings)
{
    const struct format *f = &j->format;
    const char *cause = mr__one_part_cause(f);
    bool copies = mr__program_is_built_in(j->map) || strcmp(j->map, "cat") == 0;
    if (cause && j->reducers > 1) {
        mr__warn(warnings, "%s writes one part instead of %u; omit --reducers", cause, j->reducers);
        j->reducers = 1;
    }
    if (!f->order.map_only || mr__maps_are_final(j) || j->planning.fits_reducers) return;
    if (mr__joins(f) && j->reducers > j->maps && j->maps)
        mr__warn(warnings,
                 "this join needs no shuffle, and fills only %u of its %u parts; lower --split-size to fill more",
                 j->maps, j->reducers);
    else if (!mr__joins(f) && f->task_records && copies && j->maps > j->reducers)
        mr__warn(warnings,
                 "a map-only job writes at most %u parts, so its %u tasks share them; for more, give --reducers N "
                 "to a job with a reducer, such as --app sort",
                 j->reducers, j->maps);
}

/* Hadoop properties that change the result of a job there, and the options that replace them. */
static const struct {
    const char *property, *option;
} hadoop[] = {
    {"mapreduce.job.reduces", "--reducers"},
    {"mapred.reduce.tasks", "--reducers"},
    {"stream.num.map.output.key.fields", "--key-fields"},
    {"stream.map.output.field.separator", "--field-separator with --sort-key"},
    {"mapreduce.map.output.key.field.separator", "--field-separator"},
    {"map.output.key.field.separator", "--field-separator"},
    {"mapreduce.partition.keypartitioner.options", "--partition field:N"},
    {"mapred.text.key.partitioner.options", "--partition field:N"},
    {"mapreduce.partition.keycomparator.options", "--sort-key"},
    {"mapred.text.key.comparator.options", "--sort-key"},
    {"mapreduce.output.fileoutputformat.compress", "--compress"},
    {"mapred.output.compress", "--compress"},
};

/* ---- programs and formats that would not give the result which the user means ---- */

static bool is_one_of(const char *program, const char *names)
{
    return program && mr__program_is_built_in(program) && text_word_position(names, program) >= 0;
}

static const char *check_encoded_keys(const struct job *j)
{
    const struct format *f = &j->format;
    if (f->order.map_only && is_one_of(j->map, "wc"))
        return "the built-in wc counts nothing without its reducer; use --app wc, or --map 'wc -lwc' for wc(1)";
    if (!mr__has_internal_keys(j) || mr__sorts_groups(f)) return NULL;
    if (mr__is_command(j->combine)) return "--combine cannot take the lines of the mapper sort or grep; omit it";
    if (mr__program_is_shared_object(j->reduce))
        return "the mappers sort and grep give a shared object an encoded key, and the line as its value; to get the "
               "line's own key, use --app sort --then, or --app grep --then";
    return NULL;
}

static const char *check_combiner(const struct job *j)
{
    if (is_one_of(j->combine, "distinct") && is_one_of(j->reduce, "sort") && mr__format_param(&j->format, "unique"))
        return NULL;
    if (is_one_of(j->combine, "distinct") &&
        is_one_of(j->reduce, "identity sort sum wc " MR_BUILT_IN "count " MR_BUILT_IN "mean"))
        return "--combine distinct removes repeats only within a map task, so the result depends on the splits; use "
               "--reduce sort --set unique=1";
    if (is_one_of(j->combine, "sum") && is_one_of(j->reduce, "identity sort"))
        return "--combine sum adds only within a map task, so a key may keep several sums; use --reduce sum";
    return NULL;
}

static const char *check_count(const struct job *j)
{
    const struct format *f = &j->format;
    if (f->table.summary != MR_SUMMARY_COUNT || !f->table.columns || !is_one_of(j->map, "identity")) return NULL;
    if (mr__fields_count(MR_COMMAS, slice_str(f->table.columns)) <= f->key_fields) return NULL;
    return "count ignores the --columns after the key; to count by all of them, set --key-fields to their number, or "
           "use --app summary --by COLUMNS";
}

static const char *check_sort(const struct job *j)
{
    const struct format *f = &j->format;
    if (f->order.by_mapper && f->input == MR_IN_PAIRS)
        return "the mapper sort reads only the values of pairs; use --map identity to keep their keys";
    if (mr__order_separates_keys(f) && !is_one_of(j->reduce, "sort identity"))
        return "the first --sort-key lies outside the key, so the reducer would not get equal keys together; raise "
               "--key-fields to include it";
    if (mr__order_regroups_ties(f))
        return "equal keys stay together, so a --sort-key in the value does not order different keys that tie; raise "
               "--key-fields to include it, and keep the groups together with --partition field:N";
    if (f->order.by_mapper || !is_one_of(j->reduce, "sort")) return NULL;
    if (f->order.keys_n && mr__format_param(f, "unique"))
        return "after another mapper, unique compares whole lines and not the --sort-key; sort in a second job, with "
               "--reducers 0 --then --app sort";
    return NULL;
}

static const char *check_output_format(const struct job *j)
{
    const struct format *f = &j->format;
    bool copies = is_one_of(j->map, "identity sort");
    bool binary = f->input == MR_IN_RECORDS || f->input == MR_IN_FILES;
    bool has_lines =
        copies ? !binary && f->input != MR_IN_PAIRS : !mr__program_is_shared_object(j->map) && f->pipe == MR_PIPE_LINES;
    if (!mr__program_is_built_in(f->order.map_only ? j->map : j->reduce)) return NULL;
    if (f->output == MR_OUT_RAW && has_lines)
        return "--output-format raw joins the lines of a built-in program without separators; omit it to keep them";
    if (!binary || !copies || is_one_of(j->reduce, "sum") || mr__program_summary(j->reduce)) return NULL;
    if (f->output == MR_OUT_LINES)
        return "a newline would be added after each record; use --output-format raw to keep the bytes as they are";
    if (f->output == MR_OUT_RAW && !f->order.by_mapper && !f->order.map_only)
        return "the mapper identity may remove a TAB from a binary record; use --app sort to keep every byte";
    return NULL;
}

static const char *check_named_files(const struct job *j)
{
    if (!strstr(j->map, "$MR_FILES") && !strstr(j->map, "${MR_FILES")) return NULL;
    return "only a reducer gets $MR_FILES; write the files in --reduce, or use mr each and {out}";
}

/* Returns a message with advice for the first one of a planned job, or NULL. */
static const char *find_mismatch(const struct job *j)
{
    const char *found[] = {check_encoded_keys(j),  check_combiner(j), check_sort(j),
                           check_output_format(j), check_count(j),    check_named_files(j)};
    for (size_t i = 0; i < sizeof found / sizeof *found; i++)
        if (found[i]) return found[i];
    return NULL;
}

int mr__job_check(const struct job *j, struct buf *warnings, struct buf *why)
{
    const struct format *f = &j->format;
    for (size_t i = 0; i < sizeof hadoop / sizeof *hadoop; i++) {
        if (!mr__format_param(f, hadoop[i].property)) continue;
        buf_printf(why, "--set %s does not configure the job; use %s", hadoop[i].property, hadoop[i].option);
        return -EINVAL;
    }
    const char *problem = mr__maps_are_final(j) ? NULL : find_mismatch(j);
    if (problem) {
        buf_printf(why, "%s", problem);
        return -EINVAL;
    }
    if (f->order.removes_keys && !f->order.by_mapper && !mr__sorts_groups(f))
        mr__warn(warnings, "the mapper grep puts FILE:OFFSET: before each line; for the lines alone, use a command "
                           "such as --map \"awk '/PATTERN/'\"");
    if (!f->order.by_mapper && strcmp(j->reduce, "sort") == 0 && j->reducers > 1 && f->partition == MR_PARTITION_HASH)
        mr__warn(warnings, "each part is sorted by itself; add --partition range to sort across the parts");
    int rc = mr__script_check_line_ends(j->map, j->cwd, why);
    return rc < 0 ? rc : mr__script_check_line_ends(j->reduce, j->cwd, why);
}
