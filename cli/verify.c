/* verify.c - `quorumfs verify`: its command line and its report. */
#include "cli/cli.h"
#include "verify/verify.h"

#include <getopt.h>
#include <jansson.h>

#define DEFAULT_TIME_MS    10000U
#define DEFAULT_TIMEOUT_MS 120000U
#define DEFAULT_PROCESSES  3U
#define TIME_MAX_MS        (365ULL * 24 * 3600 * 1000)

static const char help[] = "usage: quorumfs verify [OPTIONS] DIR_A [DIR_B...]\n"
                           "\n"
                           "Checks that concurrent file operations are linearizable. The arguments are paths to one\n"
                           "shared directory, usually through different mounts. Any filesystem can be checked. All\n"
                           "files are created in a scratch subdirectory, which is removed afterwards.\n"
                           "\n"
                           "  -t, --time TIME     run for this long (default 10s)\n"
                           "  -p, --processes N   processes per directory (default 3, at most 256 in total)\n"
                           "  --only LIST         run only these comma-separated workloads:\n"
                           "                      overwrite, append, rename, create, flock, posix-lock, ofd-lock\n"
                           "  --atomic-reads      also fail if a read sees part of a write that is still running\n"
                           "                      (quorumfs prevents this; ext4 and tmpfs do not)\n"
                           "  --timeout TIME      give up if the filesystem hangs for this long (default 2m)\n"
                           "  --json              print the result as JSON\n"
                           "\n"
                           "Exit status: 0 passed, 1 failed or interrupted, 2 invalid arguments, 3 timed out.\n";

struct arguments {
    struct verify_options options;
    bool json, help;
};

/* ---- the command line ---- */

static int parse_workloads(char *list, unsigned *selected)
{
    for (const char *name; (name = strsep(&list, ","));) {
        unsigned i = 0;
        while (i < VERIFY_WORKLOADS && strcmp(name, verify_workload_name(i)) != 0) i++;
        if (i == VERIFY_WORKLOADS) return usage_error("verify", "unknown workload '%s'", name);
        *selected |= 1U << i;
    }
    return 0;
}

static int parse_time(const char *option, const char *text, uint64_t *ms)
{
    if (parse_ms(text, ms) && *ms > 0 && *ms <= TIME_MAX_MS) return 0;
    return usage_error("verify", "%s needs a time between 1ms and a year, such as 30s, not '%s'", option, text);
}

static int parse_processes(const char *text, unsigned *processes)
{
    uint64_t n;
    if (!parse_u64(text, &n) || n == 0 || n > VERIFY_PROCESSES_MAX)
        return usage_error("verify", "--processes needs a number from 1 to %u, not '%s'", VERIFY_PROCESSES_MAX, text);
    *processes = (unsigned)n;
    return 0;
}

static int parse_option(int option, struct arguments *a)
{
    switch (option) {
    case 't':
        return parse_time("--time", optarg, &a->options.duration_ms);
    case 'T':
        return parse_time("--timeout", optarg, &a->options.timeout_ms);
    case 'p':
        return parse_processes(optarg, &a->options.processes);
    case 'o':
        return parse_workloads(optarg, &a->options.workloads);
    case 'a':
        a->options.atomic_reads = true;
        return 0;
    case 'j':
        a->json = true;
        return 0;
    case 'h':
        a->help = true;
        return 0;
    default:
        return usage_option("verify");
    }
}

static int parse_arguments(int argc, char **argv, struct arguments *a)
{
    static const struct option options[] = {{"time", required_argument, NULL, 't'},
                                            {"timeout", required_argument, NULL, 'T'},
                                            {"processes", required_argument, NULL, 'p'},
                                            {"only", required_argument, NULL, 'o'},
                                            {"atomic-reads", no_argument, NULL, 'a'},
                                            {"json", no_argument, NULL, 'j'},
                                            {"help", no_argument, NULL, 'h'},
                                            {0}};
    struct verify_options *o = &a->options;
    for (int option; (option = getopt_long(argc, argv, "t:p:h", options, NULL)) != -1;) {
        int code = parse_option(option, a);
        if (code || a->help) return code;
    }
    o->dirs = argv + optind;
    o->ndirs = (unsigned)(argc - optind);
    if (!o->workloads) o->workloads = (1U << VERIFY_WORKLOADS) - 1;
    if (!o->ndirs) return usage_error("verify", "give the directories to check, one for each mount");
    if (o->ndirs * o->processes > VERIFY_PROCESSES_MAX)
        return usage_error("verify", "at most %u processes can run in total; lower --processes", VERIFY_PROCESSES_MAX);
    return 0;
}

/* ---- the report ---- */

static const char *verdict_of(const struct verify_result *result)
{
    if (result->failure.reason[0]) return "failed";
    return result->rounds ? "passed" : "not run";
}

static void print_result(const struct verify_options *o, const char *name, const struct verify_result *result)
{
    const struct verify_failure *failure = &result->failure;
    printf("%-10s  %-7s %9llu operations\n", name, verdict_of(result), (unsigned long long)result->operations);
    if (result->torn_reads)
        printf("  note: %llu reads saw part of a running write; --atomic-reads treats this as a failure\n",
               (unsigned long long)result->torn_reads);
    if (failure->reason[0]) printf("  %s\n", failure->reason);
    for (const struct verify_event *e = failure->events; e < failure->events + failure->n; e++)
        printf("  %9.3f to %9.3f ms  process %u in %s: %s %llu\n", (double)e->start / NS_PER_MS,
               (double)e->end / NS_PER_MS, e->process, o->dirs[e->process % o->ndirs], e->what,
               (unsigned long long)e->value);
}

static json_t *result_json(const struct verify_options *o, const char *name, const struct verify_result *result)
{
    const struct verify_failure *failure = &result->failure;
    json_t *events = json_array();
    for (const struct verify_event *e = failure->events; e < failure->events + failure->n; e++)
        json_array_append_new(events, json_pack("{sI sI si si ss sI}", "start_ns", (json_int_t)e->start, "end_ns",
                                                (json_int_t)e->end, "process", (int)e->process, "directory",
                                                (int)(e->process % o->ndirs + 1), "operation", e->what, "value",
                                                (json_int_t)e->value));
    return json_pack("{ss ss sI sI ss? so}", "name", name, "result", verdict_of(result), "operations",
                     (json_int_t)result->operations, "torn_reads", (json_int_t)result->torn_reads, "reason",
                     failure->reason[0] ? failure->reason : NULL, "counterexample", events);
}

/* Returns the number of workloads that failed. */
static unsigned print_report(const struct arguments *a, const struct verify_report *report, bool complete)
{
    json_t *list = json_array();
    unsigned failed = 0;
    for (unsigned i = 0; i < VERIFY_WORKLOADS; i++) {
        const struct verify_result *result = &report->results[i];
        if (!(a->options.workloads & 1U << i)) continue;
        failed += result->failure.reason[0] != '\0';
        if (a->json)
            json_array_append_new(list, result_json(&a->options, verify_workload_name(i), result));
        else
            print_result(&a->options, verify_workload_name(i), result);
    }
    if (a->json)
        put_json(json_pack("{sb sO}", "passed", complete && !failed, "workloads", list), JSON_INDENT(2));
    else if (complete && !failed)
        puts("All histories are linearizable.");
    json_decref(list);
    return failed;
}

static int conclude(const struct arguments *a, const struct verify_report *report, int err)
{
    if (err == -EINVAL) return usage_error("verify", "%s", report->error);
    unsigned failed = print_report(a, report, !err);
    if (fflush(stdout) != 0) return fail(EXIT_FAILED, "cannot write the report: %s", err_text(-errno));
    if (err == -ETIMEDOUT)
        return fail(EXIT_UNREACHABLE, "the filesystem stopped responding; check the mounts or raise --timeout");
    if (err == -EINTR) return fail(EXIT_FAILED, "the check was interrupted");
    if (err == -ECANCELED) return fail(EXIT_FAILED, "a test process was killed, so the check is incomplete");
    if (err) return fail(EXIT_FAILED, "cannot start the test processes: %s; lower --processes", err_text(err));
    return failed ? fail(EXIT_FAILED, "%u of the workloads failed", failed) : EXIT_OK;
}

int cmd_verify(int argc, char **argv)
{
    struct arguments a = {.options = {.processes = DEFAULT_PROCESSES,
                                      .duration_ms = DEFAULT_TIME_MS,
                                      .timeout_ms = DEFAULT_TIMEOUT_MS,
                                      .seed = io_random()}};
    struct verify_report report;
    int code = parse_arguments(argc, argv, &a);
    if (a.help) fputs(help, stdout);
    if (code || a.help) return code;
    code = conclude(&a, &report, verify_run(&a.options, &report));
    if (report.scratch[0]) fail(code, "could not remove '%s/%s'; delete it if it exists", argv[optind], report.scratch);
    return code;
}
