/* mr_lab.c - `quorumfs mr lab`: the lab's mode, with its command lines. */
#include <stdio.h>
#include <stdlib.h>

#include "cli/options.h"
#include "cli/mr/mr_format.h"

static const char usage[] =
    "usage: quorumfs mr lab sequential [OPTIONS] FILES...       run the tasks one after another\n"
    "       quorumfs mr lab master ADDRESS [OPTIONS] FILES...   run them on workers that register at ADDRESS\n"
    "       quorumfs mr lab worker MASTER ADDRESS [--limit N]   run a worker that listens at ADDRESS\n"
    "       quorumfs mr lab clean [OPTIONS] FILES...            delete the files of a job, including FILES\n"
    "\n"
    "This mode follows the MIT 6.824 lab. Each file is one map task. The job writes mrtmp.JOB-M-R,\n"
    "mrtmp.JOB-res-R and the result mrtmp.JOB (\"key: value\" lines) into one shared directory.\n";

static const char *take_limit(void *limit, const char *value)
{
    uint64_t n = 0;
    if (strcmp(value, "-1") != 0 && (!parse_u64(value, &n) || n == 0 || n > INT32_MAX)) return "a number of at least 1, or -1";
    *(int32_t *)limit = n ? (int32_t)n : -1;
    return NULL;
}

#define FIELD(member) OPTION_FIELD(struct mr_lab_options, member)
#define JOBS          "sequential master clean"

static const struct option_row options[] = {
    {"--app APP", OPTION_TEXT, FIELD(app), "wc (default), ii or LIB.so", .verbs = JOBS},
    {"--job NAME", OPTION_TEXT, FIELD(job), "the job name used in file names (default: APPseq)", .verbs = JOBS},
    {"--reducers R", OPTION_NUMBER, FIELD(reducers), "number of reduce tasks (default: 3)", .min = 1, .max = 65536, .verbs = JOBS},
    {"--dir DIR", OPTION_TEXT, FIELD(dir), "the shared directory (default: the current directory)", .verbs = JOBS},
    {"--limit N", OPTION_CALL, FIELD(limit), "number of connections that a worker accepts (default: 100; -1 means no limit)",
     .call = take_limit, .verbs = "worker"},
    {"--workdir DIR", OPTION_TEXT, FIELD(workdir), "local directory for scratch files (default: $TMPDIR or /var/tmp)",
     .verbs = "sequential master worker"},
    {0},
};

static const struct command_line command_line = {
    .name = "mr lab",
    .usage = usage,
    .notes = "An ADDRESS is HOST:PORT or unix:PATH. sequential prints the number of tasks, and master prints how many\n"
             "tasks each worker started.\n",
    .options = options,
    .verbs = "sequential master worker clean",
    .operands = OPERANDS_ANY,
};

/* "wcseq"; what is no plain name has none. */
static void default_job(struct mr_lab_options *o, char *space, size_t n)
{
    if (o->job || strchr(o->app, '/')) return;
    snprintf(space, n, "%sseq", o->app);
    o->job = space;
}

static int run(const char *what, struct mr_lab_options *o, const char *const *args, size_t n)
{
    bool master = strcmp(what, "master") == 0;
    size_t own = strcmp(what, "worker") == 0 ? 2 : master ? 1 : 0;

    if (n < own || (own < 2 && n == own) || (own == 2 && n > own))
        return usage_error("mr lab", "%s requires %s", what,
                           own == 2 ? "the master's address and its own" : master ? "an address, then files" : "files");
    o->inputs = args + own;
    o->inputs_n = n - own;
    o->address = own ? args[own - 1] : NULL;
    o->master = own == 2 ? args[0] : NULL;
    if (own == 2) return mr_lab_worker(o);
    if (master) return mr_lab_master(o);
    return strcmp(what, "clean") == 0 ? mr_lab_clean(o) : mr_lab_sequential(o);
}

int mr_lab(int argc, char **argv)
{
    struct mr_lab_options o = {.app = "wc", .limit = 100};
    char job[300];
    struct parsed_line parsed;
    int code = options_parse(&command_line, argc, argv, &o, &parsed);
    if (code) return code;
    default_job(&o, job, sizeof job);
    return run(parsed.verb_name, &o, (const char *const *)parsed.operands, (size_t)parsed.count);
}
