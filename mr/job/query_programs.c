/* query_programs.c - checks that a query (query.h) suits the programs and the other options of its job. */
#include <ctype.h>
#include <fnmatch.h>

#include "mr/job/query.h"
#include "mr/util.h"

static bool is_named(const char *program, const char *name) { return program && strcmp(program, name) == 0; }

bool mr__names_summary(const char *program)
{
    return is_named(program, "summary") || is_named(program, MR_SUMMARY_PROGRAM);
}

static bool asks_for_summary(const struct mr_options *o, const struct mr_settings *s, const struct mr_query_settings *q)
{
    if (q->by || q->compute || is_named(o->map, MR_SUMMARY_PROGRAM) || is_named(o->reduce, MR_SUMMARY_PROGRAM))
        return true;
    return !s->command && mr__names_summary(o->map) && !mr__program_exists(o->map, s->files, s->files_n);
}

static bool combines(const struct mr_options *o) { return o->combine && !is_named(o->combine, "none"); }

static const char *check_summary(const struct mr_options *o, const struct mr_settings *s,
                                 const struct mr_query_settings *q)
{
    if (!mr__names_summary(o->map))
        return "--by and --compute apply only to --app summary, and --by also to a reducer of your own without --map";
    if (!mr__names_summary(o->reduce) || combines(o))
        return "a summary takes no other reducer or combiner; write --app summary, and process its result after --then";
    if (o->output_format != MR_OUT_LINES) return "a summary writes a table; use --output-format lines or csv";
    if (s->columns || o->key_fields > 1)
        return "a summary takes its columns from --by and --compute; omit --columns and --key-fields";
    if (o->partition || o->sort_values)
        return "a summary takes no --sort-values or --partition; order its result with --sort-key";
    return NULL;
}

static bool asks_for_groups(const struct mr_options *o, const struct mr_query_settings *q)
{
    return q->by && !q->compute && o->reduce && !mr__program_is_built_in(o->reduce) && !mr__names_summary(o->reduce) &&
           (is_named(o->map, "identity") || is_named(o->map, "sort"));
}

static const char *check_groups(const struct mr_options *o, const struct mr_settings *s)
{
    if (o->key_fields > 1 || o->partition || combines(o))
        return "--by sets the key and the partitioning; omit --key-fields, --partition and --combine";
    if (s->output_header && !*s->output_header)
        return "the output of this application has other columns than its input; write --output-header=TEXT";
    for (size_t i = 0; i < o->params_n; i++)
        if (fnmatch("@(key|key-bytes|numeric|reverse|unique)=*", o->params[i], FNM_EXTMATCH) == 0)
            return "key, key-bytes, numeric, reverse and unique would change the sort of --by; rename the parameter";
    return NULL;
}

static const char *check_limit(const struct mr_options *o)
{
    if (is_named(o->map, "sort") && is_named(o->reduce, "sort") && !combines(o)) return NULL;
    return "--limit applies only to a summary and to --app sort, as in --then --app sort --sort-key 2,2nr --limit 10";
}

/* A line of JSON has no field that could be given by its position. */
static bool names_paths(const struct mr_options *o, const struct mr_extras *x)
{
    for (size_t i = 0; i < o->params_n; i++)
        if (mr__starts_with(slice_str(o->params[i]), slice_str("key="))) return false;
    for (size_t i = 0; i < x->sort_keys_n; i++)
        if (isdigit((unsigned char)*x->sort_keys[i]) && strchr(x->sort_keys[i], ',')) return false;
    return true;
}

static bool copies_lines(const struct mr_options *o, const struct mr_settings *s)
{
    if (s->csv_output || o->output_format != MR_OUT_LINES || s->output_header) return false;
    if (is_named(o->map, "identity")) return is_named(o->reduce, "none");
    return is_named(o->map, "sort") && is_named(o->reduce, "sort") && names_paths(o, &s->extras);
}

static const char *check_json(const struct mr_options *o, const struct mr_settings *s,
                              const struct mr_query_settings *q)
{
    if (o->map && !mr__program_is_built_in(o->map))
        return "--input-format jsonl applies only to the built-in mappers; omit it, and your mapper gets each line";
    if (s->extras.header || o->separator || q->decimal_mark)
        return "JSON defines its own names and numbers; omit --header, --field-separator and --decimal-mark";
    if (s->columns || q->by || is_named(o->map, MR_SUMMARY_PROGRAM) || copies_lines(o, s)) return NULL;
    return "this job needs --columns with the paths to read from JSON, as in --columns status,request.uri";
}

int mr__query_resolve(struct mr_options *o, const struct mr_settings *s, struct buf *why)
{
    const struct mr_query_settings *q = s->query ? s->query : &(struct mr_query_settings){0};
    bool groups = asks_for_groups(o, q), summarizes = !groups && asks_for_summary(o, s, q);
    bool reads_cells = summarizes || groups || q->where_n || q->missing || q->blanks;
    const char *problem = summarizes ? check_summary(o, s, q) : groups ? check_groups(o, s) : NULL;
    if (groups) o->map = "sort";
    if (groups) o->partition = MR_PARTITION_HASH;
    if (summarizes) o->map = o->reduce = MR_SUMMARY_PROGRAM;
    if (!problem && q->limit && !summarizes) problem = check_limit(o);
    if (!problem && q->blanks && o->map && !mr__program_is_built_in(o->map))
        problem =
            "--field-separator blanks applies only to the built-in mappers; omit it, and let your mapper divide and "
            "select its lines";
    if (!problem && reads_cells && o->map && !mr__program_is_built_in(o->map))
        problem = "--where and --missing apply only to the built-in mappers; give them to a first job with --map "
                  "identity --reducers 0, and --output-header if it has --header; start this one with --then";
    if (o->input_format == MR_IN_JSONL)
        problem = problem ? problem : check_json(o, s, q);
    else if (reads_cells && ((o->input_format != MR_IN_LINES && o->input_format != MR_IN_CSV) || s->record_lines > 1))
        problem = "a summary, --where, --missing and --field-separator blanks read tables; use --input-format lines, "
                  "csv or jsonl, without --record-lines";
    return problem ? mr__refuse(why, "%s", problem) : 0;
}

bool mr__query_is_sane(const struct job *j)
{
    bool maps = is_named(j->map, MR_SUMMARY_PROGRAM), reduces = is_named(j->reduce, MR_SUMMARY_PROGRAM);
    if (j->format.input == MR_IN_JSONL && (!j->format.table.query || j->format.separator != '\t')) return false;
    if (mr__sorts_groups(&j->format))
        return is_named(j->map, "sort") && j->format.order.by_mapper && j->format.order.removes_keys && !reduces &&
               mr__fields_count(MR_COMMAS, slice_str(j->format.table.columns)) >=
                   j->format.table.query->keys_n + j->format.order.keys_n;
    if (!mr__summarizes(&j->format)) return !maps && !reduces;
    return maps && reduces && !j->combine && (mr__reads_lines(&j->format) || j->format.input == MR_IN_CSV);
}
