/* mr_options.c - the option table of `quorumfs mr`, and advice on options that it does not have. */
#include "cli/mr/mr_options.h"

#include <fnmatch.h>
#include <stdlib.h>

#include "base/format.h"
#include "cli/mr/mr_format.h"
#include "cli/mr/mr_hosts.h"
#include "util/text.h"

#define TIMEOUT_MAX_S (30 * 86400)
#define CHOICE_CSV    (MR_OUT_RAW + 1) /* of --output-format; mr.h has no value for it */

/* The tags of a row. */
enum {
    DEFINES = 1, /* it is part of the job's definition, which --resume cannot change */
    PROGRAM = 2, /* its value is a program */
};

/* ---- values ---- */

static const char *take_app(void *args, const char *value)
{
    struct mr_args *a = args;
    a->o.map = a->o.reduce = value;
    a->has_app = true;
    return NULL;
}

static const char *take_param(void *field, const char *value)
{
    if (!strchr(value, '=') || *value == '=') return "NAME=VALUE";
    option_list_add(field, value);
    return NULL;
}

static const char *take_seconds(void *field, const char *value)
{
    uint64_t ms = 0;
    if (!parse_ms(value, &ms)) return "a time such as 10s";
    if (ms < 1000 || ms / 1000 > TIMEOUT_MAX_S) return "a time from 1s to 30d";
    *(uint32_t *)field = (uint32_t)(ms / 1000);
    return NULL;
}

static const char *take_grace(void *field, const char *value)
{
    uint64_t ms = 0;
    if (!parse_ms(value, &ms) || ms / 1000 > TIMEOUT_MAX_S) return "a time from 0 to 30d";
    *(uint32_t *)field = (uint32_t)max_u64(ms, 1); /* A field of 0 selects the default. */
    return NULL;
}

static const char *take_output_header(void *field, const char *value)
{
    if (value && (!*value || strchr(value, '\n'))) return "one line of text";
    *(const char **)field = value ? value : "";
    return NULL;
}

static const char *take_decimal_mark(void *field, const char *value)
{
    *(char *)field = *value;
    return strcmp(value, ".") == 0 || strcmp(value, ",") == 0 ? NULL : "a point or a comma";
}

static const char *take_field_separator(void *args, const char *value)
{
    struct mr_args *a = args;
    a->query.blanks = strcmp(value, "blanks") == 0;
    if (!mr_take_separator(&a->o.separator, a->query.blanks ? " " : value)) return NULL;
    return "one ASCII character (or \\t), or the word blanks";
}

/* A repeated option continues the list. */
static const char *take_items(void *field, const char *value)
{
    char **list = field, *earlier = *list;
    if (!*value) return "a list with commas between its items";
    *list = str_printf("%s%s%s", earlier ? earlier : "", earlier ? "," : "", value);
    free(earlier);
    return NULL;
}

static const char *take_condition(void *field, const char *value)
{
    struct mr_query_settings *query = field;
    query->where = xrealloc(query->where, (query->where_n + 1) * sizeof *query->where);
    query->where[query->where_n++] = value;
    return NULL;
}

static const char *take_type(void *field, const char *value)
{
    struct mr_types_text *types = field;
    size_t length = strlen(value) + 1;
    types->p = xrealloc(types->p, types->n + length);
    memcpy(types->p + types->n, value, length);
    types->n += length;
    return NULL;
}

static const char *take_hosts(void *field, const char *value)
{
    *(const char **)field = value;
    return mr_hosts_check(value);
}

static const char *take_launcher(void *field, const char *value)
{
    *(const char **)field = value;
    return value[strspn(value, " \t\n")] ? NULL : "a command such as 'srun -n 16'";
}

static const char *take_ports(void *field, const char *value)
{
    return mr_ports_parse(value, field) ? NULL : "a range of ports such as 7200-7299";
}

/* ---- the table ---- */

#define FIELD(member) OPTION_FIELD(struct mr_args, member)
#define JOBS          "run coordinator"
#define EACH          " each"
#define TASKS         JOBS " task"

static const struct option_row options[] = {
    OPTION_HEADING("Programs:"),
    {"--app APP", OPTION_CALL, .help = "use APP as the mapper, combiner and reducer", .call = take_app, .verbs = TASKS,
     .tag = DEFINES | PROGRAM},
    {"--map PROGRAM", OPTION_TEXT, FIELD(o.map), "turn input records into pairs", .verbs = TASKS,
     .tag = DEFINES | PROGRAM},
    {"--combine PROGRAM", OPTION_TEXT, FIELD(o.combine), "reduce the output of each map task before the shuffle",
     .verbs = TASKS, .tag = DEFINES | PROGRAM},
    {"--reduce PROGRAM", OPTION_TEXT, FIELD(o.reduce), "turn the sorted pairs into the output", .verbs = TASKS,
     .tag = DEFINES | PROGRAM},
    {"--set NAME=VALUE", OPTION_CALL, FIELD(params), "set a parameter; commands get it as an environment variable",
     .call = take_param, .verbs = TASKS EACH, .tag = DEFINES},
    {"--file PATH", OPTION_LIST, FIELD(files),
     "run each task in a private directory that holds this file or directory; may be repeated", .verbs = TASKS EACH,
     .tag = DEFINES},
    {"--pipe FORMAT", OPTION_CHOICE, FIELD(o.pipe_format), "exchange lines (default) or binary pairs with commands",
     .choices = "lines pairs", .verbs = TASKS, .tag = DEFINES},
    {"--pipefail", OPTION_ON, FIELD(s.pipefail), "fail a command if any stage of its pipeline fails", .verbs = TASKS,
     .tag = DEFINES},
    {"--skip-bad N", OPTION_NUMBER, FIELD(o.skip_bad), "skip up to N input records or files on which the program fails",
     .max = 1000000, .verbs = TASKS EACH, .tag = DEFINES},
    {"--stateful", OPTION_ON, FIELD(s.stateful), "--skip-bad checks every record after all earlier ones",
     .verbs = TASKS, .tag = DEFINES},

    OPTION_HEADING("Input:"),
    {"--input FILES...", OPTION_LIST, FIELD(inputs), "read these files, patterns and directories; - is stdin",
     .verbs = TASKS EACH, .tag = DEFINES},
    {"--include PATTERN", OPTION_LIST, FIELD(includes), "read only files that match, as in '*.jpg'; may be repeated",
     .verbs = TASKS EACH, .tag = DEFINES},
    {"--exclude PATTERN", OPTION_LIST, FIELD(excludes), "leave out files and directories that match; may be repeated",
     .verbs = TASKS EACH, .tag = DEFINES},
    {"--files-from FILE", OPTION_PATH, FIELD(s.selection.files_from),
     "read only the files in this list (- is stdin), separated by newlines or NULs", .verbs = TASKS EACH,
     .tag = DEFINES},
    {"--input-format FORMAT", OPTION_CALL, FIELD(o.input_format),
     "lines (default), csv, jsonl, files (one record each) or pairs; compressed text is decompressed",
     .call = mr_take_input_format, .verbs = TASKS, .tag = DEFINES},
    {"--header", OPTION_ON, FIELD(s.extras.header), "the first record of each file names its columns", .verbs = TASKS,
     .tag = DEFINES},
    {"--columns LIST", OPTION_PATH, FIELD(s.columns),
     "give a built-in mapper only these columns, by name or number, such as town,3", .verbs = TASKS, .tag = DEFINES},
    {"--where CONDITION", OPTION_CALL, FIELD(query),
     "give a built-in mapper only rows with COLUMN=TEXT, or !=, <, <=, >, >=, ~REGEX, !~REGEX; may be repeated",
     .call = take_condition, .verbs = TASKS, .tag = DEFINES},
    {"--missing LIST", OPTION_CALL, FIELD(query.missing), "read these cells as empty, such as NA,- or COLUMN=NA",
     .call = take_items, .verbs = TASKS, .tag = DEFINES},
    {"--type COLUMN=TYPE", OPTION_CALL, FIELD(query.types),
     "compare a column as text, number, time or time:FORMAT, as in day=time:%d.%m.%Y; may be repeated",
     .call = take_type, .verbs = TASKS, .tag = DEFINES},
    {"--fill-rows", OPTION_ON, FIELD(query.fills_rows),
     "give a row that is shorter than the header empty cells at its end", .verbs = TASKS, .tag = DEFINES},
    {"--comment C", OPTION_CALL, FIELD(query.comment), "leave out the lines that start with this character",
     .call = mr_take_separator, .verbs = TASKS, .tag = DEFINES},
    {"--csv-escape C", OPTION_CALL, FIELD(query.csv_escape), "escapes a quote inside CSV quotes; Spark writes '\\'",
     .call = mr_take_separator, .verbs = TASKS, .tag = DEFINES},
    {"--field-separator C", OPTION_CALL,
     .help = "separates fields; blanks divides as awk does (default: found from column names, or CSV's comma, or TAB)",
     .call = take_field_separator, .verbs = TASKS, .tag = DEFINES},
    {"--decimal-mark C", OPTION_CALL, FIELD(query.decimal_mark), "read numbers such as 1,234.5 (.) or 1.234,5 (,)",
     .call = take_decimal_mark, .verbs = TASKS, .tag = DEFINES},
    {"--encoding NAME", OPTION_TEXT, FIELD(s.extras.encoding),
     "convert text without a byte order mark from this encoding; utf-8,NAME converts only files that are not UTF-8",
     .verbs = TASKS, .tag = DEFINES},
    {"--raw-input", OPTION_ON, FIELD(s.extras.raw_input), "do not convert encodings or line ends", .verbs = TASKS,
     .tag = DEFINES},
    {"--record-size BYTES", OPTION_SIZE, FIELD(o.record_bytes), "read binary records of this size", .min = 1,
     .max = 256 << 20, .verbs = TASKS, .tag = DEFINES},
    {"--record-lines N", OPTION_NUMBER, FIELD(s.record_lines), "read records of N lines, such as 4 for FASTQ", .min = 1,
     .verbs = TASKS, .tag = DEFINES},
    {"--no-decompress", OPTION_ON, FIELD(o.no_decompress), "read compressed files as they are", .verbs = TASKS,
     .tag = DEFINES},
    {"--no-recursive", OPTION_ON, FIELD(o.flat), "skip subdirectories", .verbs = TASKS EACH, .tag = DEFINES},
    {"--growing", OPTION_ON, FIELD(planning.growing),
     "read logs that are being appended to, up to their last line end at the start", .verbs = TASKS, .tag = DEFINES},
    {"--split-size BYTES", OPTION_SIZE, FIELD(o.split_bytes),
     "input for each map task (default: 16M for a command), or auto to fit the tasks to the workers", .min = 1,
     .choices = "auto", .verbs = TASKS, .tag = DEFINES},
    {"--task-records N", OPTION_NUMBER, FIELD(s.task_records), "give each map task N records instead", .min = 1,
     .verbs = TASKS, .tag = DEFINES},

    OPTION_HEADING("Summaries (--app summary):"),
    {"--by COLUMNS", OPTION_CALL, FIELD(query.by),
     "group by these columns, or by minute:, hour:, day:, week:, month: or year: of one (default: one row of totals)",
     .call = take_items, .verbs = TASKS, .tag = DEFINES},
    {"--compute LIST", OPTION_CALL, FIELD(query.compute),
     "count (default), or count, distinct, sum, min, max or mean of a column, as in count,sum:units",
     .call = take_items, .verbs = TASKS, .tag = DEFINES},

    OPTION_HEADING("Joins (--app join, or within a summary):"),
    {"--with FILES...", OPTION_LIST, FIELD(with), "the other table: files, patterns and directories", .verbs = TASKS,
     .tag = DEFINES},
    {"--on COLUMNS", OPTION_LIST, FIELD(on),
     "the key, by name or number, as in customer=id; one name if both tables use it; commas between several",
     .verbs = TASKS, .tag = DEFINES},
    {"--join KIND", OPTION_CHOICE, FIELD(s.join.kind),
     "inner (default), left (also the rows without a match) or anti (only those)", .min = MR_JOIN_INNER,
     .choices = "inner left anti", .verbs = TASKS, .tag = DEFINES},

    OPTION_HEADING("Sorting and partitioning:"),
    {"--reducers N", OPTION_NUMBER, FIELD(o.reducers),
     "number of output parts (default: 1), or auto for one per worker; 0 runs only the mapper, in input order",
     .max = 65536, .choices = "auto", .verbs = TASKS, .tag = DEFINES},
    {"--key-fields N", OPTION_NUMBER, FIELD(o.key_fields),
     "the first N TAB-separated fields of a line are its key (default: 1)", .min = 1, .max = 1000, .verbs = TASKS,
     .tag = DEFINES},
    {"--sort-key KEY", OPTION_LIST, FIELD(sort_keys),
     "order by a key as in `sort -k`, such as 2,2nr, or by a column, such as price:nr; may be repeated", .verbs = TASKS,
     .tag = DEFINES},
    {"--limit N", OPTION_NUMBER, FIELD(query.limit), "write only the first N rows of a sort or summary", .min = 1,
     .verbs = TASKS, .tag = DEFINES},
    {"--sort-values", OPTION_ON, FIELD(o.sort_values), "sort the values of each key by their bytes", .verbs = TASKS,
     .tag = DEFINES},
    {"--partition METHOD", OPTION_CALL, FIELD(o),
     "hash (default), range (parts are in order) or field:N (hash of N key fields)", .call = mr_take_partition,
     .verbs = TASKS, .tag = DEFINES},

    OPTION_HEADING("Output:"),
    {"--output DIR", OPTION_TEXT, FIELD(o.output),
     "create this directory when the job is complete; - prints the result", .verbs = JOBS EACH, .tag = DEFINES},
    {"--output-format FORMAT", OPTION_CHOICE, FIELD(o.output_format),
     "lines (default), csv (for spreadsheets), pairs or raw (no separators)", .choices = "lines pairs raw csv",
     .verbs = TASKS, .tag = DEFINES},
    {"--keep-formulas", OPTION_ON, FIELD(s.keeps_formulas),
     "in CSV output, put no apostrophe before a cell such as =A1", .verbs = TASKS, .tag = DEFINES},
    {"--output-header[=TEXT]", OPTION_CALL, FIELD(s.output_header), "start each part with the input's header, or TEXT",
     .call = take_output_header, .verbs = TASKS, .tag = DEFINES},
    {"--compress METHOD", OPTION_CHOICE, FIELD(s.extras.compression), "compress the output parts with gzip or zstd",
     .min = MR_COMPRESS_GZIP, .choices = "gzip zstd", .verbs = JOBS, .tag = DEFINES},
    {"--replace", OPTION_ON, FIELD(o.replace), "atomically replace an earlier job's output or an empty directory",
     .verbs = JOBS EACH},
    {"--update", OPTION_ON, FIELD(s.update), "each: keep the output, and run only new, changed and failed files",
     .verbs = "each", .tag = DEFINES},
    {"--delete", OPTION_ON, FIELD(s.deletes), "with --update, remove the results of deleted inputs", .verbs = "each",
     .tag = DEFINES},
    {"--max-delete N", OPTION_NUMBER, FIELD(s.max_delete),
     "let --delete remove at most N results, and fail if there are more", .verbs = "each", .tag = DEFINES},
    {"--force", OPTION_ON, FIELD(s.extras.force),
     "let --replace and --update destroy files that no job made; let --resume keep the finished jobs of a chain whose "
     "programs have changed",
     .verbs = JOBS EACH},

    OPTION_HEADING("Execution:"),
    {"--workers N", OPTION_NUMBER, FIELD(o.workers), "number of local workers (default: one for each CPU)", .min = 1,
     .max = 1000, .verbs = JOBS EACH},
    {"--hosts LIST", OPTION_CALL, FIELD(hosts),
     "start the workers through ssh, as in a,b:4,c (default: one for each CPU); 'cluster' means the members' machines",
     .call = take_hosts, .verbs = JOBS EACH},
    {"--launcher COMMAND", OPTION_CALL, FIELD(s.launcher), "start the workers through a scheduler, as in 'srun -n 16'",
     .call = take_launcher, .verbs = JOBS EACH},
    {"--fit-workers N", OPTION_NUMBER, FIELD(planning.workers),
     "let auto plan for N workers (default: those that the job starts; 16 for a launcher)", .min = 1, .max = 65536,
     .verbs = TASKS, .tag = DEFINES},
    {"--local", OPTION_ON, FIELD(o.local), "run all tasks in this process", .verbs = TASKS EACH},
    {"--attempts N", OPTION_NUMBER, FIELD(o.attempts), "fail the job when a task has failed N times (default: 4)",
     .min = 1, .max = 1000, .verbs = JOBS EACH},
    {"--backup-attempts", OPTION_ON, FIELD(s.backup_attempts),
     "let the command of a map-only job, or a sole reducer, run twice at once", .verbs = JOBS EACH, .tag = DEFINES},
    {"--memory BYTES", OPTION_SIZE, FIELD(o.memory_bytes),
     "memory that a task uses before it spills to disk (default: 256M)", .min = 1, .verbs = TASKS},
    {"--task-timeout TIME", OPTION_CALL, FIELD(o.task_timeout_s),
     "restart a task that makes no progress for this long (default: 300s)", .call = take_seconds, .verbs = TASKS EACH},
    {"--grace TIME", OPTION_CALL, FIELD(s.grace_ms),
     "wait this long for the processes that a command leaves behind (default: 30s)", .call = take_grace,
     .verbs = TASKS EACH},
    {"--worker-timeout TIME", OPTION_CALL, FIELD(o.worker_timeout_s),
     "drop a worker that does not respond for this long (default: 10s)", .call = take_seconds, .verbs = JOBS EACH},
    {"--workdir DIR", OPTION_TEXT, FIELD(o.workdir),
     "local directory for intermediate data (default: $TMPDIR or /var/tmp)", .verbs = TASKS EACH " worker cancel"},
    {"--listen ADDR", OPTION_TEXT, FIELD(o.listen), "accept workers at HOST:PORT or unix:PATH",
     .verbs = JOBS EACH " worker"},
    {"--ports FIRST-LAST", OPTION_CALL, FIELD(s.ports),
     "listen only on these TCP ports, one for each process (default: 20000-29999)", .call = take_ports,
     .verbs = JOBS EACH " worker"},
    {"--resume JOB", OPTION_TEXT, FIELD(o.resume), "continue an interrupted job", .verbs = JOBS EACH},
    {"--standby", OPTION_ON, FIELD(o.standby), "with --resume, wait and take over when the coordinator dies",
     .verbs = JOBS EACH},
    {"--dry-run", OPTION_ON, FIELD(o.dry_run), "print the plan and exit", .verbs = JOBS EACH},
    {"--json", OPTION_ON, FIELD(o.json), "print progress and the result as JSON lines", .verbs = JOBS EACH " status"},

    {"Other subcommands:", OPTION_NOTE, .verbs = ""},
    {"--slots N", OPTION_NUMBER, FIELD(worker.slots), "worker: run N tasks at a time (default: 1)", .min = 1,
     .max = MR_SLOTS_MAX, .verbs = "worker"},
    {"--wait", OPTION_ON, FIELD(worker.wait), "worker: wait for a job that has not started", .verbs = "worker"},
    {"--host NAME", OPTION_TEXT, FIELD(w.host), "worker: workers with the same NAME share files directly",
     .verbs = "worker"},
    {"--coordinator ADDR", OPTION_TEXT, FIELD(w.coordinator), NULL, .verbs = "worker"},
    {"--single-job", OPTION_ON, FIELD(worker.single_job), NULL, .verbs = "worker"},
    {"--key-on-stdin", OPTION_ON, FIELD(worker.key_on_stdin), NULL, .verbs = "worker"},
    {"--only TASK", OPTION_TEXT, FIELD(o.only), "task: the task to run, map:N or reduce:N", .verbs = "task"},
    {"--all", OPTION_ON, FIELD(all), "status: show every job in the directories", .verbs = "status"},
    {0},
};

static const char usage[] =
    "usage: quorumfs mr run --input FILES... --output DIR (--app APP | --map PROGRAM --reduce PROGRAM) [OPTIONS]\n"
    "                       [--then (--app APP | --map PROGRAM --reduce PROGRAM) [OPTIONS]]...\n"
    "       quorumfs mr run --resume JOB [--standby]          continue an interrupted job\n"
    "       quorumfs mr each --input FILES... --output DIR [OPTIONS] -- COMMAND [ARGUMENT...]\n"
    "       quorumfs mr each --resume JOB [--skip-bad N]      continue, and keep the finished files\n"
    "       quorumfs mr coordinator --listen ADDR [OPTIONS]   run a job without starting workers\n"
    "       quorumfs mr worker JOB|ADDR [--slots N] [--wait] [--workdir DIR] [--listen ADDR] [--host NAME]\n"
    "       quorumfs mr status JOB...|--all [DIR...] [--json]\n"
    "       quorumfs mr cancel JOB [--workdir DIR]            end a job without output\n"
    "       quorumfs mr task --only map:N|reduce:N [OPTIONS]  run one task and print its output\n"
    "       quorumfs mr lab --help                            the mode of the MIT 6.824 lab\n"
    "\n"
    "A JOB is a job's output path, its directory (.NAME.mr-ID) or its ID.\n"
    "\n"
    "@each\n"
    "each runs COMMAND once for each file, without a shell. {} is the file's path, {out} is its name in the\n"
    "output, and {out.} is that name without its extension. Without the last two, stdout becomes {out}.\n"
    "\n"
    "@run coordinator task\n"
    "A PROGRAM is a quoted shell command\n"
    "that reads stdin and prints \"key TAB value\" lines, a shared object (LIB.so), or a built-in application:\n"
    "wc, ii (inverted index), grep, sort, identity, join or summary. --reduce and --combine also take sum, count,\n"
    "min, max, mean and none, and --combine takes distinct.\n"
    "A job without a program summarizes if it has --by, sorts if it has --sort-key, and otherwise copies\n"
    "what --where and --columns select. With --by and --reduce, the reducer gets groups sorted by --sort-key.\n"
    "--then starts another job on the output of the previous one.\n";

/* ---- advice ---- */

static const struct {
    const char *name, *advice;
} hadoop_options[] = {
    {"input", "use --input"},
    {"output", "use --output"},
    {"mapper", "use --map"},
    {"reducer", "use --reduce"},
    {"combiner", "use --combine"},
    {"numReduceTasks", "use --reducers"},
    {"cmdenv", "use --set"},
    {"D", "use --set for a script's own properties"},
    {"jobconf", "use --set for a script's own properties"},
    {"partitioner", "use --partition field:N"},
    {"inputformat", "use --input-format"},
    {"outputformat", "use --output-format"},
    {"file", "use --file"},
    {"files", "use --file for each file"},
    {"archives", "extract the archive, and give its directory to --file"},
};

static const char *hadoop_advice(const char *option)
{
    const char *name = option + strspn(option, "-");
    if (name[0] == 'D') name = "D";
    for (size_t i = 0; i < sizeof hadoop_options / sizeof *hadoop_options; i++)
        if (strcmp(name, hadoop_options[i].name) == 0) return hadoop_options[i].advice;
    return NULL;
}

static const char *advise_quotes(const char *program, const char *word)
{
    static char text[1024];
    snprintf(text, sizeof text, "after the program '%s', put a command and its arguments in quotes: '%s %s'", program,
             program, word);
    return text;
}

static const char *advise(void *args, const char *word)
{
    static char text[256];
    const struct mr_args *a = args;
    const char *advice = hadoop_advice(word);
    if (!advice && a->s.command && !a->s.command[0]) return "put -- before the command";
    if (!advice) return a->program ? advise_quotes(a->program, word) : NULL;
    snprintf(text, sizeof text, "it is an option of Hadoop; %s", advice);
    return text;
}

/* ---- options that override earlier ones ---- */

static void warn_of_override(const struct option_row *earlier, const char *old, const struct option_row *row,
                             const char *value)
{
    if (!old || strcmp(old, value) == 0) return;
    fprintf(stderr, "quorumfs mr: warning: %s '%s' is ignored, because %s '%s' overrides it%s\n",
            option_name(earlier).spelling, text_show(slice_str(old)).text, option_name(row).spelling,
            text_show(slice_str(value)).text,
            row->tag & PROGRAM ? "; a job runs the same programs on all its inputs, so test $MR_INPUT_FILE in one "
                                 "mapper, or start another job with --then"
                               : "; give it once");
}

static bool is_among(const struct option_row *row, const char *spellings)
{
    return row->kind != OPTION_NOTE && text_word_position(spellings, option_name(row).spelling) >= 0;
}

static const char *earlier_param(const struct option_list *params, const char *last)
{
    for (size_t i = params->count - 1; i > 0; i--)
        if (strncmp(params->items[i - 1], last, strcspn(last, "=") + 1) == 0) return params->items[i - 1];
    return NULL;
}

/* --map or --reduce after --app replaces only one of its programs, which is how an application is adapted. */
static void check_override(struct mr_args *a, const struct option_row *row, const char *value)
{
    const char **last = &a->values[row - options];
    if (row->kind == OPTION_LIST || row->call == take_items || row->call == take_condition || row->call == take_type)
        return;
    warn_of_override(row, row->call == take_param ? earlier_param(&a->params, value) : *last, row, value);
    *last = value;
    for (const struct option_row *other = options; (row->tag & PROGRAM) && other->name; other++) {
        const char *old = a->values[other - options];
        if (row->call == take_app && is_among(other, "--map --reduce")) warn_of_override(other, old, row, value);
        if (other->call == take_app && old != a->o.map && old != a->o.reduce && is_among(row, "--map --reduce"))
            warn_of_override(other, old, row, value);
    }
}

void mr_args_inherit_values(struct mr_args *next, const struct mr_args *previous)
{
    for (size_t i = 0; options[i].name; i++)
        if (is_among(&options[i], "--workers --hosts --launcher --workdir --listen --ports"))
            next->values[i] = previous->values[i];
}

/* ---- parsing ---- */

static bool takes_no_arguments(const char *app)
{
    return fnmatch("@(wc|ii|grep|sort|identity|join|summary|*.so)", app, FNM_EXTMATCH) == 0;
}

/* An operand is an input, as when the shell expands --input *.txt, or it continues --with. Directly after a program it
 * is refused: it probably belongs to the command, and an interpreter without its script would execute the data. */
static int take_operand(struct mr_args *a, const char *word)
{
    if (a->program) return usage_error("mr", "unexpected argument '%s'; %s", word, advise_quotes(a->program, word));
    if (a->previous && is_among(a->previous, "--include --exclude"))
        return usage_error(
            "mr", "unexpected argument '%s'; quote the pattern, as in '*.jpg', and repeat the option for another",
            word);
    bool continues_with = a->previous && is_among(a->previous, "--with");
    option_list_add(continues_with ? &a->with : &a->inputs, word);
    if (continues_with) mr_rerun_add(&a->definition, a->previous, word);
    a->operands_seen++;
    return 0;
}

/* The inputs are left out, because operands add to them. */
static bool defines_tasks(const struct option_row *row)
{
    return (row->tag & DEFINES) && text_word_position(row->verbs, "task") >= 0 &&
           row->field.offset != offsetof(struct mr_args, inputs);
}

static int observe(void *args, const struct option_row *row, const char *word)
{
    struct mr_args *a = args;
    if (!row) return take_operand(a, word);
    check_override(a, row, word ? word : "");
    if ((row->tag & DEFINES) && !(a->s.command && is_among(row, "--skip-bad"))) a->defining = row;
    if (defines_tasks(row)) mr_rerun_add(&a->definition, row, word);
    a->program = (row->tag & PROGRAM) && !(row->call == take_app && takes_no_arguments(word)) ? word : NULL;
    a->previous = row;
    if (word && is_among(row, "--split-size")) a->planning.fits_splits = strcmp(word, "auto") == 0;
    if (word && is_among(row, "--reducers")) a->planning.fits_reducers = strcmp(word, "auto") == 0;
    if (!a->o.record_bytes) return 0;
    if (row->call == mr_take_input_format || (a->o.input_format && a->o.input_format != MR_IN_RECORDS))
        return usage_error("mr", "--record-size and --input-format cannot be combined");
    a->o.input_format = MR_IN_RECORDS;
    return 0;
}

const struct command_line mr_command_line = {
    .name = "mr",
    .usage = usage,
    .notes = "Exit codes: 0 success, 1 the job failed, 2 usage error.\n",
    .options = options,
    .operands = OPERANDS_ANY,
    .observe = observe,
    .advise = advise,
};

int mr_args_parse(struct mr_args *a, const char *verb, int argc, char **argv)
{
    struct parsed_line parsed;
    a->inputs.items = xcalloc(1, sizeof *a->inputs.items);
    int code = options_parse(&mr_command_line, argc, argv, a, &parsed);
    if (!code) code = options_check_verb(&parsed, verb);
    if (code) return code;
    for (int i = a->operands_seen; i < parsed.count; i++) option_list_add(&a->inputs, parsed.operands[i]);
    a->o.inputs = a->inputs.items;
    a->o.inputs_n = a->inputs.count;
    a->o.params = a->params.items;
    a->o.params_n = a->params.count;
    a->s.extras.sort_keys = a->sort_keys.items;
    a->s.extras.sort_keys_n = a->sort_keys.count;
    a->s.files = a->files.items;
    a->s.files_n = a->files.count;
    a->s.selection.includes = a->includes.items;
    a->s.selection.includes_n = a->includes.count;
    a->s.selection.excludes = a->excludes.items;
    a->s.selection.excludes_n = a->excludes.count;
    a->s.csv_output = a->o.output_format == CHOICE_CSV;
    if (a->s.csv_output) a->o.output_format = MR_OUT_LINES;
    a->s.join.with = a->with.items;
    a->s.join.with_n = a->with.count;
    a->s.join.on = a->on.items;
    a->s.join.on_n = a->on.count;
    a->s.query = &a->query;
    a->w.workdir = a->o.workdir;
    a->w.listen = a->o.listen;
    a->worker.ports = a->s.ports;
    a->map_only = options_given(&parsed, "--reducers") && a->o.reducers == 0 && !a->planning.fits_reducers;
    if (!options_given(&parsed, "--max-delete")) a->s.max_delete = UINT64_MAX;
    a->s.planning = &a->planning;
    a->has_workers |= options_given(&parsed, "--workers");
    return 0;
}

void mr_args_free(struct mr_args *a)
{
    free(a->inputs.items);
    free(a->params.items);
    free(a->files.items);
    free(a->includes.items);
    free(a->excludes.items);
    free(a->sort_keys.items);
    free(a->with.items);
    free(a->on.items);
    free(a->query.by);
    free(a->query.compute);
    free(a->query.missing);
    free(a->query.where);
    free(a->query.types.p);
    buf_free(&a->definition);
}
