/* verify.c - `quorumfs verify`: its command line and its report. */
#include "cli/options.h"
#include "admin/verify/verify.h"
#include "mount/mount.h"

#include <jansson.h>
#include <linux/limits.h>
#include <sys/utsname.h>
#include <sys/xattr.h>
#include <unistd.h>

#define DEFAULT_TIME_MS    10000U
#define DEFAULT_TIMEOUT_MS 120000U
#define DEFAULT_PROCESSES  3U
#define TIME_MAX_MS        (365ULL * 24 * 3600 * 1000)

static const char usage[] = "usage: quorumfs verify [OPTIONS] DIR_A [DIR_B...]\n"
                            "\n"
                            "Checks that concurrent file operations are linearizable. The arguments are paths to one\n"
                            "shared directory, usually through different mounts. Any filesystem can be checked. All\n"
                            "files are created in a scratch subdirectory, which is removed afterwards.\n";

struct arguments {
    struct verify_options options;
    bool json;
};

/* ---- the command line ---- */

#define WORKLOADS "overwrite, append, rename, create, flock, posix-lock, ofd-lock, quiet, modes"

static const char *take_workloads(void *selected, const char *list)
{
    do {
        size_t length = strcspn(list, ",");
        unsigned i = 0;
        while (i < VERIFY_WORKLOADS &&
               (strlen(verify_workload_name(i)) != length || strncmp(list, verify_workload_name(i), length) != 0))
            i++;
        if (i == VERIFY_WORKLOADS) return "a list of workloads (" WORKLOADS ")";
        *(unsigned *)selected |= 1U << i;
        list += length;
    } while (*list++);
    return NULL;
}

#define FIELD(member) OPTION_FIELD(struct arguments, member)

static const struct option_row rows[] = {
    {"-t, --time TIME", OPTION_TIME, FIELD(options.duration_ms), "run for this long (default 10s)", .min = 1,
     .max = TIME_MAX_MS},
    {"-p, --processes N", OPTION_NUMBER, FIELD(options.processes),
     "processes per directory (default 3, at most 256 in total)", .min = 1, .max = VERIFY_PROCESSES_MAX},
    {"--only LIST", OPTION_CALL, FIELD(options.workloads), "run only these comma-separated workloads: " WORKLOADS,
     .call = take_workloads},
    {"--atomic-reads", OPTION_ON, FIELD(options.atomic_reads),
     "also fail if a read sees part of a write that is still running (quorumfs prevents this; ext4 and tmpfs do not)"},
    {"--timeout TIME", OPTION_TIME, FIELD(options.timeout_ms),
     "give up if the filesystem hangs for this long (default 2m)", .min = 1, .max = TIME_MAX_MS},
    {"--json", OPTION_ON, FIELD(json), "print the result as JSON"},
    {0},
};

static const struct command_line command_line = {
    .name = "verify",
    .usage = usage,
    .notes = "Exit status: 0 passed, 1 failed or interrupted, 2 invalid arguments, 3 timed out.\n",
    .options = rows,
    .operands = OPERANDS_ANY,
};

static int parse_arguments(int argc, char **argv, struct arguments *a)
{
    struct verify_options *o = &a->options;
    struct parsed_line parsed;
    int code = options_parse(&command_line, argc, argv, a, &parsed);
    if (code) return code;
    o->dirs = parsed.operands;
    o->ndirs = (unsigned)parsed.count;
    unsigned forbidden = geteuid() == 0 ? 0 : VERIFY_ROOT_WORKLOADS;
    if (o->workloads & forbidden)
        return usage_error("verify", "the workload modes acts as a second user; run it as root");
    if (!o->workloads) o->workloads = ((1U << VERIFY_WORKLOADS) - 1) & ~forbidden;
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
    if (result->unsupported) puts("  note: root cannot give a private file to a second user here");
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

/* Prints the remedy if the directory is on a mount whose reads are known not to be atomic. */
static void explain_page_cache(const char *dir)
{
    char text[XATTR_SIZE_MAX];
    struct utsname system;
    ssize_t length = getxattr(dir, MOUNT_STATS_XATTR, text, sizeof text);
    json_t *stats = length < 0 ? NULL : json_loadb(text, (size_t)length, 0, NULL);
    const char *reason = json_string_value(json_object_get(stats, "page_cache_reason"));
    if (reason && strcmp(reason, "option") == 0)
        fail(EXIT_FAILED, "%s has -o pagecache, so a read can see a running write; mount it with -o strict instead",
             dir);
    else if (reason && uname(&system) == 0)
        fail(EXIT_FAILED,
             "Linux %s reads %s through its page cache, so a read can see a running write; mount it with -o strict, "
             "or use Linux 6.6 or later",
             system.release, dir);
    json_decref(stats);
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
    for (unsigned i = 0; failed && i < a->options.ndirs; i++) explain_page_cache(a->options.dirs[i]);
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
    if (code) return code;
    code = conclude(&a, &report, verify_run(&a.options, &report));
    if (report.scratch[0])
        fail(code, "could not remove '%s/%s'; delete it if it exists", a.options.dirs[0], report.scratch);
    return code;
}
