/* report.c - see report.h. */
#include "sim/report.h"

#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/time.h>

#include "sim/cluster.h"

#define LINES       512u
#define LINES_SHOWN 80u
#define LINE_BYTES  240u
#define RUN_SECONDS 300u /* of CPU, so that a busy machine changes nothing. The longest runs take 1, under valgrind 50 */

/* The run that is under way, also for messages when the program ends by a failed check(), a crash, an endless loop or a
 * sanitizer's finding. */
static struct {
    struct sim_cluster *cluster;
    const char *title;
    char replay[512];
    uint64_t seed, runs; /* runs: how many were begun in this program */
    bool told;           /* that it fails */
    enum sim_loudness loud;
    uint64_t lines;
    char line[LINES][LINE_BYTES];
} run;

enum sim_loudness sim_loudness(void) { return run.loud; }
void sim_set_loudness(enum sim_loudness l) { run.loud = l; }

/* ---- what is said ---- */

void sim_report_line(const char *text)
{
    uint64_t now = run.cluster && run.cluster->world ? sim_now(run.cluster->world) : 0;
    char *line = run.line[run.lines++ % LINES];
    snprintf(line, LINE_BYTES, "%10.3f ms  %s", (double)now / (double)NS_PER_MS, text);
    if (run.loud) printf("%s\n", line);
}

void sim_say(struct sim_cluster *c, const char *fmt, ...)
{
    char text[LINE_BYTES];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    sim_report_line(text);
}

/* ---- the end of a run that failed ---- */

static void report(void)
{
    uint64_t from = run.lines > LINES_SHOWN ? run.lines - LINES_SHOWN : 0;
    if (!run.runs || run.told) return;
    run.told = true;
    fflush(stdout);
    fprintf(stderr, "\n--- the last of %llu lines\n", (unsigned long long)run.lines);
    for (uint64_t i = from; i < run.lines; i++) fprintf(stderr, "%s\n", run.line[i % LINES]);
    fprintf(stderr, "--- seed %llu%s%s, commit %s\n", (unsigned long long)run.seed, run.title ? " of " : "",
            run.title ? run.title : "", sim_commit);
    fprintf(stderr, "--- run %llu\n", (unsigned long long)run.runs);
    if (run.cluster) fprintf(stderr, "--- options: %s\n", run.cluster->opt.text);
    fprintf(stderr, "--- to replay with a trace: %s\n", run.replay);
    fflush(stderr);
}

void sim_fail(struct sim_cluster *c, const char *fmt, ...)
{
    va_list ap;
    char text[1024];
    va_start(ap, fmt);
    vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    report();
    fprintf(stderr, "--- FAILED at %llu ms: %s\n", (unsigned long long)(c && c->world ? sim_ms(c) : 0), text);
    fflush(stderr);
    _Exit(1);
}

void __asan_on_error(void);
void __asan_on_error(void) { report(); }
void __ubsan_on_report(void);
void __ubsan_on_report(void) { report(); }
void __sanitizer_print_stack_trace(void) __attribute__((weak));

/* Whoever sent it, the program then ends by it: the signal has its default again and is blocked until this returns. */
static void on_deadly(int sig)
{
    report();
    if (__sanitizer_print_stack_trace) __sanitizer_print_stack_trace();
    raise(sig);
}

/* For each run, as cmocka puts its own handlers in place for each test. On a stack of its own: that of an endless recursion
 * is full. */
static void watch_run(void)
{
    static const int deadly[] = {SIGABRT, SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGVTALRM};
    static char stack[64 * KIB];
    struct sigaction on = {.sa_handler = on_deadly, .sa_flags = (int)(SA_RESETHAND | SA_ONSTACK)};
    struct itimerval limit = {.it_value.tv_sec = RUN_SECONDS};
    sigaltstack(&(stack_t){.ss_sp = stack, .ss_size = sizeof stack}, NULL);
    for (size_t i = 0; i < sizeof deadly / sizeof *deadly; i++) sigaction(deadly[i], &on, NULL);
    setitimer(ITIMER_VIRTUAL, &limit, NULL);
}

void sim_report_begin(uint64_t seed, const char *title, const char *replay, ...)
{
    va_list ap;
    va_start(ap, replay);
    vsnprintf(run.replay, sizeof run.replay, replay, ap);
    va_end(ap);
    run.runs++;
    run.seed = seed;
    run.title = title;
    run.lines = 0;
    run.told = false;
    watch_run();
}

void sim_report_cluster(struct sim_cluster *c)
{
    run.cluster = c;
    if (!c) return;
    run.lines = 0;
    if (c->opt.title) run.title = c->opt.title;
}

/* ---- seeds ---- */

unsigned sim_seed_count(unsigned usual)
{
    const char *seeds = getenv("QFS_SEEDS"), *slow = getenv("QFS_SLOW");
    if (getenv("QFS_SEED")) return 1;
    if (seeds) return (unsigned)strtoul(seeds, NULL, 10);
    return slow && slow[0] && slow[0] != '0' ? (usual + 9) / 10 : usual;
}

void sim_seeds_of(const char *test, uint64_t first, unsigned usual, void (*one)(uint64_t seed))
{
    const char *seed = getenv("QFS_SEED"), *loud = getenv("QFS_TRACE");
    if (loud) run.loud = (enum sim_loudness)min_u64(strtoul(loud, NULL, 10), SIM_FRAMES);
    if (seed) first = strtoull(seed, NULL, 10);
    for (unsigned i = 0; i < sim_seed_count(usual); i++) {
        sim_report_begin(first + i, NULL, "QFS_ONLY=%s QFS_SEED=%llu QFS_TRACE=1 %s", test, (unsigned long long)(first + i),
                         program_invocation_name);
        one(first + i);
    }
}
