/* launch.c - see launch.h and mr/job/launched.h.
 *
 * Each process has its own session, so that Ctrl-C reaches only the coordinator, which then stops the workers in order.
 * Workers normally end when the coordinator says goodbye. Those behind ssh also end when their stdin does, which covers
 * a coordinator that is killed. A launcher is sent SIGTERM in that case, and is expected to end its tasks. */
#include "mr/coordinator/launch.h"

#include <fcntl.h>
#include <linux/close_range.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "mr/job/environment.h"
#include "mr/job/launched.h"
#include "mr/job/warning.h"
#include "mr/util.h"

#define LINE_BYTES     4096U
#define READS_MAX      16U
#define FOREIGN_MAX    5U /* lines of a launcher's own output that are shown while it runs */
#define REPORTED_BYTES ((size_t)64 * KIB)
#define FINISH_NS      (3 * NS_PER_S)  /* for workers to leave after a job that succeeded */
#define STOP_NS        NS_PER_S        /* the same after any other job, and after SIGTERM */
#define REPLY_NS       (30 * NS_PER_S) /* until a silent host is reported; its mount may hang */
#define END_POLL_MS    10
#define EXIT_NOT_RUN   127

struct process {
    const struct mr_host *host; /* NULL: the launcher */
    pid_t pid;                  /* 0: it has ended */
    int input, output;          /* -1: closed */
    size_t sent;                /* bytes of the environment */
    struct buf line;            /* incomplete */
    char *last_line;            /* the last one that was neither a report nor shown */
    unsigned foreign_lines;
    bool ready, complained;
    bool submitted; /* the launcher succeeded without any report, so a scheduler may start its workers later */
};

struct launch {
    const struct mr_settings *settings;
    struct process *processes;
    size_t count;
    uint64_t started;
    struct buf environment;
    struct buf reported;  /* one problem on each line */
    launch_warn_fn *warn; /* NULL: problems are not reported */
    void *arg;
};

struct launch *mr__launch_new(const struct mr_settings *settings)
{
    if (!settings || (settings->hosts_n == 0 && !settings->launcher)) return NULL;
    struct launch *l = xcalloc(1, sizeof *l);
    l->settings = settings;
    return l;
}

static void close_fd(int *fd)
{
    if (*fd >= 0) close(*fd);
    *fd = -1;
}

/* ---- starting ---- */

static __attribute__((noreturn)) void execute(char **argv, int input, int output, pid_t parent)
{
    static const char failure[] = "cannot run ssh; is it installed?\n";
    sigset_t none;
    for (int signum = 1; signum < NSIG; signum++) signal(signum, SIG_DFL);
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    setsid();
    prctl(PR_SET_PDEATHSIG, SIGTERM);
    if (getppid() != parent || dup2(input, 0) < 0 || dup2(output, 1) < 0 || dup2(output, 2) < 0) _exit(EXIT_NOT_RUN);
    close_range(3, ~0U, CLOSE_RANGE_CLOEXEC);
    execvp(argv[0], argv);
    (void)!write(2, failure, sizeof failure - 1);
    _exit(EXIT_NOT_RUN);
}

/* Signals are blocked during the fork, because the event loop's handlers must not run in the child. */
static pid_t spawn(char **argv, int input, int output)
{
    sigset_t all, old;
    pid_t parent = getpid();
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &old);
    pid_t pid = fork();
    if (pid == 0) execute(argv, input, output, parent);
    int err = errno;
    pthread_sigmask(SIG_SETMASK, &old, NULL);
    return pid < 0 ? -err : pid;
}

static void start(struct process *p, const struct mr_host *host, char **argv)
{
    int input[2] = {-1, -1}, output[2] = {-1, -1};
    pid_t pid = pipe2(input, O_CLOEXEC) < 0 || pipe2(output, O_CLOEXEC) < 0 ? -errno : spawn(argv, input[0], output[1]);
    *p = (struct process){.host = host, .pid = pid, .input = input[1], .output = output[0]};
    close_fd(&input[0]);
    close_fd(&output[1]);
    if (!host) close_fd(&p->input);
    if (p->input >= 0) fcntl(p->input, F_SETFL, O_NONBLOCK);
    if (p->output >= 0) fcntl(p->output, F_SETFL, O_NONBLOCK);
    if (pid < 0) p->last_line = str_printf("cannot start a process: %s", err_text(pid));
    mr__command_free(argv);
}

bool mr__launch_started(const struct launch *l) { return l && l->processes; }

void mr__launch_start(struct launch *l, const struct launch_job *job)
{
    const struct mr_settings *s = l->settings;
    if (l->processes) return;
    l->started = mr__now();
    put_u32(&l->environment, 0);
    mr__environment_export(&l->environment);
    store_u32(l->environment.p, (uint32_t)(l->environment.n - sizeof(uint32_t)));
    l->processes = xcalloc(s->hosts_n + 1, sizeof *l->processes);
    for (; l->count < s->hosts_n; l->count++)
        start(&l->processes[l->count], &s->hosts[l->count], mr__command_for_host(&s->hosts[l->count], job));
    if (s->launcher) start(&l->processes[l->count++], NULL, mr__command_for_launcher(s->launcher, job));
}

/* ---- reports ---- */

/* Frees `text`. */
static void report(struct launch *l, char *text)
{
    struct slice rest = buf_slice(&l->reported);
    bool known = l->reported.n >= REPORTED_BYTES;
    for (struct slice line; !known && mr__warnings_next(&rest, &line);) known = slice_eq(line, slice_str(text));
    if (!known && l->warn) {
        buf_printf(&l->reported, "%s\n", text);
        l->warn(l->arg, text);
    }
    free(text);
}

static void take_line(struct launch *l, struct process *p, const char *line)
{
    const char *marked = strstr(line, MR_REPORT_PREFIX); /* A scheduler may put a label before it. */
    const char *host = marked ? marked + strlen(MR_REPORT_PREFIX) : NULL;
    const char *colon = host ? strstr(host, ": ") : NULL;
    if (colon && strcmp(colon + 2, MR_REPORT_READY) == 0) {
        p->ready = true;
    } else if (colon) {
        p->complained = true;
        report(l, p->host ? str_printf("host %s%s", p->host->name, colon) : str_printf("host %s", host));
    } else if (*line && !p->host && p->foreign_lines++ < FOREIGN_MAX) {
        report(l, str_printf("the launcher says: %s", line));
    } else if (*line) {
        /* Login scripts print all kinds of things, which matter only if the process fails. */
        free(p->last_line);
        p->last_line = str_printf("%s", line);
    }
}

static void end_line(struct launch *l, struct process *p)
{
    char *line = mr__str(text_trim(buf_slice(&p->line)));
    take_line(l, p, line);
    buf_clear(&p->line);
    free(line);
}

static void read_output(struct launch *l, struct process *p)
{
    uint8_t bytes[LINE_BYTES];
    for (unsigned reads = 0; p->output >= 0 && reads < READS_MAX; reads++) {
        ssize_t n = read(p->output, bytes, sizeof bytes);
        if (n < 0) return;
        for (ssize_t i = 0; i < n; i++) {
            if (bytes[i] == '\n')
                end_line(l, p);
            else if (p->line.n < LINE_BYTES)
                put_u8(&p->line, bytes[i]);
        }
        if (n > 0) continue;
        end_line(l, p);
        close_fd(&p->output);
    }
}

static void report_end(struct launch *l, struct process *p, int status)
{
    p->submitted = !p->host && status == 0 && !p->ready && !p->complained;
    if (p->complained || p->submitted || (status == 0 && p->ready)) return;
    char *how = p->last_line          ? str_printf("%s", p->last_line)
                : WIFSIGNALED(status) ? str_printf("it was killed by signal %d", WTERMSIG(status))
                                      : str_printf("it exited with status %d", WEXITSTATUS(status));
    if (p->host)
        report(l, str_printf("host %s: %s: %s", p->host->name,
                             p->ready ? "its workers were lost" : "cannot start workers", how));
    else
        report(l, str_printf("the launcher failed: %s", how));
    free(how);
}

static void poll_process(struct launch *l, struct process *p)
{
    int status = 1;
    if (p->input >= 0 && p->sent < l->environment.n) {
        ssize_t n = write(p->input, l->environment.p + p->sent, l->environment.n - p->sent);
        if (n > 0) p->sent += (size_t)n;
    }
    bool ended = p->pid < 0 || (p->pid > 0 && waitpid(p->pid, &status, WNOHANG) != 0);
    read_output(l, p);
    if (!ended && p->pid && p->host && !p->ready && !p->complained && mr__now() > l->started + REPLY_NS) {
        p->complained = true;
        report(l, str_printf("host %s: no reply yet; check its login and its mount", p->host->name));
    }
    if (!ended) return;
    p->pid = 0;
    report_end(l, p, status);
}

bool mr__launch_poll(struct launch *l, launch_warn_fn *warn, void *arg)
{
    bool expected = false;
    l->warn = warn;
    l->arg = arg;
    for (struct process *p = l->processes; p < l->processes + l->count; p++) {
        poll_process(l, p);
        expected = expected || p->pid || p->submitted;
    }
    return expected;
}

/* ---- the end ---- */

static void print_warning(void *arg, const char *text) { mr__say("warning: %s", text); }

static void await_all(struct launch *l, uint64_t limit_ns, launch_warn_fn *warn)
{
    for (uint64_t deadline = mr__now() + limit_ns; mr__now() < deadline; poll(NULL, 0, END_POLL_MS)) {
        bool running = false;
        mr__launch_poll(l, warn, NULL);
        for (size_t i = 0; i < l->count; i++) running = running || l->processes[i].pid;
        if (!running) return;
    }
}

static void signal_process(const struct process *p, int signum)
{
    if (p->pid > 0 && kill(-p->pid, signum) < 0) kill(p->pid, signum); /* It may not have its session yet. */
}

void mr__launch_end(struct launch *l, bool succeeded)
{
    if (!l) return;
    for (size_t i = 0; i < l->count; i++) {
        close_fd(&l->processes[i].input);
        if (!succeeded && !l->processes[i].ready) signal_process(&l->processes[i], SIGTERM);
    }
    await_all(l, succeeded ? FINISH_NS : STOP_NS, succeeded ? print_warning : NULL);
    for (size_t i = 0; i < l->count; i++) {
        const struct process *p = &l->processes[i];
        if (succeeded && p->pid && p->host && !p->ready && !p->complained)
            mr__say("warning: host %s: no reply before the job ended", p->host->name);
        signal_process(p, SIGTERM);
    }
    await_all(l, STOP_NS, NULL);
    for (size_t i = 0; i < l->count; i++) {
        struct process *p = &l->processes[i];
        signal_process(p, SIGKILL);
        if (p->pid > 0) waitpid(p->pid, NULL, WNOHANG);
        close_fd(&p->output);
        buf_free(&p->line);
        free(p->last_line);
    }
    buf_free(&l->environment);
    buf_free(&l->reported);
    free(l->processes);
    free(l);
}
