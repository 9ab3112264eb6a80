/* mr_help.c - the help text of `quorumfs mr`, and advice on options that it does not have. */
#include "cli/mr/mr_format.h"

const char mr_help[] =
    "usage: quorumfs mr run --input FILES... --output DIR (--app APP | --map PROGRAM --reduce PROGRAM) [OPTIONS]\n"
    "                       [--then (--app APP | --map PROGRAM --reduce PROGRAM) [OPTIONS]]...\n"
    "       quorumfs mr run --resume JOB [--standby]          continue an interrupted job\n"
    "       quorumfs mr coordinator --listen ADDR [OPTIONS]   run a job without starting workers\n"
    "       quorumfs mr worker JOB|ADDR [--workdir DIR] [--listen ADDR] [--host NAME]\n"
    "       quorumfs mr status JOB...|--all [DIR...] [--json]\n"
    "       quorumfs mr cancel JOB [--workdir DIR]            end a job without output\n"
    "       quorumfs mr task --only map:N|reduce:N [OPTIONS]  run one task and print its output\n"
    "       quorumfs mr lab --help                            the mode of the MIT 6.824 lab\n"
    "\n"
    "A JOB is a job's output path, its directory (.NAME.mr-ID) or its ID. A PROGRAM is a quoted shell command\n"
    "that reads stdin and prints \"key TAB value\" lines, a shared object (LIB.so), or a built-in application:\n"
    "wc, ii (inverted index), grep, sort or identity. --reduce also takes sum and none, and --combine takes\n"
    "sum, distinct and none. --then starts another job on the output of the previous one.\n"
    "\n"
    "Programs:\n"
    "  --app APP              use APP as the mapper, combiner and reducer\n"
    "  --combine PROGRAM      reduce the output of each map task before the shuffle\n"
    "  --set NAME=VALUE       set a parameter; commands get it as an environment variable\n"
    "  --pipe FORMAT          exchange lines (default) or binary pairs with commands\n"
    "  --skip-bad N           skip up to N input records on which the mapper fails\n"
    "\n"
    "Input (gzip, zstd, bzip2 and xz text is decompressed):\n"
    "  --input FILES...       read these files, patterns and directories\n"
    "  --input-format FORMAT  lines (default), csv, files (one record each) or pairs\n"
    "  --header               the first record of each file names its columns\n"
    "  --field-separator C    separates CSV and key fields (default: comma for CSV, otherwise TAB)\n"
    "  --encoding NAME        convert text from this encoding (default: UTF-8, or as a byte order mark says)\n"
    "  --raw-input            do not convert encodings or line ends\n"
    "  --record-size BYTES    read binary records of this size\n"
    "  --no-decompress        read compressed files as they are\n"
    "  --no-recursive         skip subdirectories\n"
    "  --split-size BYTES     input for each map task (default: 16M)\n"
    "\n"
    "Sorting and partitioning:\n"
    "  --reducers N           number of output parts (default: 1); 0 runs only the mapper, in input order\n"
    "  --key-fields N         the first N TAB-separated fields of a line are its key (default: 1)\n"
    "  --sort-key KEY         order by a key as in sort -k, such as 2,2nr; may be repeated\n"
    "  --sort-values          sort the values of each key by their bytes\n"
    "  --partition METHOD     hash (default), range (parts are in order) or field:N (hash of N key fields)\n"
    "\n"
    "Output:\n"
    "  --output DIR           create this directory when the job is complete\n"
    "  --output-format FORMAT lines (default), pairs or raw (no separators)\n"
    "  --compress gzip|zstd   compress the output parts\n"
    "  --replace              atomically replace an earlier job's output or an empty directory\n"
    "  --force                let --replace delete any directory; let --resume keep the finished jobs of\n"
    "                         a chain whose programs have changed\n"
    "\n"
    "Execution:\n"
    "  --workers N            number of worker processes (default: one for each CPU)\n"
    "  --local                run all tasks in this process\n"
    "  --attempts N           fail the job when a task has failed N times (default: 4)\n"
    "  --memory BYTES         memory that a task uses before it spills to disk (default: 256M)\n"
    "  --task-timeout SECS    restart a task that makes no progress for this long (default: 300)\n"
    "  --worker-timeout SECS  drop a worker that does not respond for this long (default: 10)\n"
    "  --workdir DIR          local directory for intermediate data (default: $TMPDIR or /var/tmp)\n"
    "  --listen ADDR          accept workers at HOST:PORT or unix:PATH\n"
    "  --standby              with --resume, wait and take over when the coordinator dies\n"
    "  --dry-run              print the plan and exit\n"
    "  --json                 print progress and the result as JSON lines\n"
    "\n"
    "Exit codes: 0 success, 1 the job failed, 2 usage error.\n";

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
    {"file", "omit it, because commands run in the current directory"},
    {"files", "omit it, because commands run in the current directory"},
    {"archives", "extract the archive into the current directory, where commands run"},
};

const char *mr_hadoop_advice(const char *option)
{
    const char *name = option + strspn(option, "-");
    if (name[0] == 'D') name = "D";
    for (size_t i = 0; i < sizeof hadoop_options / sizeof *hadoop_options; i++)
        if (strcmp(name, hadoop_options[i].name) == 0) return hadoop_options[i].advice;
    return NULL;
}
