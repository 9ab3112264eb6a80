/* launch.c - see launch.h and mr/job/launched.h.
 *
 * Each process has its own session, so that Ctrl-C reaches only the coordinator, which then stops the workers in order.
 * Workers normally end when the coordinator says goodbye. Those behind ssh also end when their stdin does, which covers
 * a coordinator that is killed. A launcher is sent SIGTERM in that case, and is expected to end its tasks.
 *
 * The stdin of ssh also carries the environment and the job's key. That key is an identity from a CA whose own key is
 * discarded at once, so it needs no second kind of handshake. */
#include "mr/coordinator/launch.h"

#include <fcntl.h>
#include <linux/close_range.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "mr/job/programs/environment.h"
#include "mr/job/launched.h"
#include "mr/job/warning.h"
#include "mr/key.h"
#include "mr/util.h"

#define LINE_BYTES      4096U
#define READS_MAX       16U
#define FOREIGN_MAX     5U /* lines of a launcher's own output that are shown while it runs */
#define REPORTED_BYTES  ((size_t)64 * KIB)
#define FINISH_NS       (3 * NS_PER_S) /* for workers to leave after a job that succeeded */
#define STOP_NS         NS_PER_S       /* the same after any other job, and after SIGTERM */
#define REPLY_NS        (9 * NS_PER_S) /* until a silent host is reported; its mount may hang */
#define COUNT_NS        (5 * NS_PER_S) /* for hosts to report their CPUs */
#define END_POLL_MS     10
#define EXIT_SSH_FAILED 255
#define EXIT_NOT_RUN    127

struct process {
    const struct mr_host *host; /* NULL: the launcher */
    pid_t pid;                  /* 0: it has ended */
    int input, output;          /* -1: closed */
    size_t sent;                /* bytes of the secrets */
    unsigned name;              /* the position of the host's name that is in use */
    char *first_failure;        /* of the logins under its earlier names */
    struct buf line;            /* incomplete */
    char *last_line;            /* the last one that was neither a report nor shown */
    unsigned foreign_lines;
    uint32_t cpus; /* 0: not reported */
    bool ready, complained;
    bool late;      /* it was reported as silent */
    bool submitted; /* the launcher succeeded without any report, so a scheduler may start its workers later */
};

struct launch {
    const struct mr_settings *settings;
    struct process *processes;
    size_t count;
    uint64_t started;
    struct launch_job job; /* its strings are owned */
    struct buf key;        /* empty: the job has none of its own */
    char *key_file;        /* NULL: the key is not stored */
    struct buf secrets;    /* what ssh carries: the environment and the key */
    struct buf reported;   /* one problem on each line */
    launch_warn_fn *warn;  /* NULL: problems are not reported */
    void *arg;
};

struct launch *mr__launch_new(const struct mr_settings *settings)
{
    if (!settings || (settings->hosts_n == 0 && !settings->launcher)) return NULL;
    struct launch *l = xcalloc(1, sizeof *l);
    l->settings = settings;
    return l;
}

int mr__launch_secure(struct launch *l, const char *scratch, const char *epoch_directory, bool open_to_others,
                      struct buf *why)
{
    if (!l || !l->settings->wants_key || l->key.n) return 0;
    int rc = mr__job_key_make(scratch, &l->key, why);
    if (rc < 0) return rc;
    rc = mr__job_key_use(buf_slice(&l->key));
    if (rc == 0 && (l->settings->launcher || open_to_others)) {
        l->key_file = mr__job_key_store(epoch_directory, buf_slice(&l->key));
        if (!l->key_file && l->settings->launcher) rc = -errno;
    }
    if (rc < 0) buf_printf(why, "cannot store the job's key: %s; use --identity FILE", err_text(rc));
    return rc;
}

static const char *host_name(const struct process *p) { return p->host->names[p->name]; }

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
    free(argv);
}

static char *copy_or_null(const char *text) { return text ? str_printf("%s", text) : NULL; }

bool mr__launch_started(const struct launch *l) { return l && l->processes; }

void mr__launch_start(struct launch *l, const struct launch_job *job)
{
    const struct mr_settings *s = l->settings;
    if (l->processes) return;
    l->started = mr__now();
    put_u32(&l->secrets, 0);
    mr__environment_export(&l->secrets);
    store_u32(l->secrets.p, (uint32_t)(l->secrets.n - sizeof(uint32_t)));
    put_slice32(&l->secrets, buf_slice(&l->key));
    l->job = (struct launch_job){.directory = copy_or_null(job->directory),
                                 .workdir = copy_or_null(job->workdir),
                                 .identity = copy_or_null(l->key.n ? MR_LAUNCHED_KEY : job->identity),
                                 .input = copy_or_null(job->input)};
    l->processes = xcalloc(s->hosts_n + 1, sizeof *l->processes);
    for (; l->count < s->hosts_n; l->count++)
        start(&l->processes[l->count], &s->hosts[l->count], mr__command_for_host(&s->hosts[l->count], 0, &l->job));
    if (s->launcher) start(&l->processes[l->count++], NULL, mr__command_for_launcher(s->launcher, &l->job));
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
    const char *cpus = strstr(line, MR_CPUS_PREFIX);
    if (cpus) {
        p->cpus = (uint32_t)min_u64(strtoul(cpus + strlen(MR_CPUS_PREFIX), NULL, 10), MR_SLOTS_MAX);
    } else if (colon && strcmp(colon + 2, MR_REPORT_READY) == 0) {
        p->ready = true;
    } else if (colon) {
        p->complained = true;
        report(l, p->host ? str_printf("host %s%s", host_name(p), colon) : str_printf("host %s", host));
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
    SCOPED_TEXT line = mr__str(text_trim(buf_slice(&p->line)));
    take_line(l, p, line);
    buf_clear(&p->line);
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
    SCOPED_TEXT how = p->last_line          ? str_printf("%s", p->last_line)
                      : WIFSIGNALED(status) ? str_printf("it was killed by signal %d", WTERMSIG(status))
                                            : str_printf("it exited with status %d", WEXITSTATUS(status));
    if (p->host && p->first_failure && !p->ready)
        report(l, str_printf("host %s: cannot start workers: %s (its other names, such as %s, failed too)",
                             p->host->names[0], p->first_failure, host_name(p)));
    else if (p->host)
        report(l, str_printf("host %s: %s: %s", host_name(p),
                             p->ready ? "its workers were lost" : "cannot start workers", how));
    else
        report(l, str_printf("the launcher failed: %s", how));
}

/* Starts ssh again with the next name of the host. Returns false if the login did not fail or there is no such name. */
static bool try_next_name(struct launch *l, struct process *p, int status)
{
    bool login_failed = WIFEXITED(status) && WEXITSTATUS(status) == EXIT_SSH_FAILED && !p->ready && !p->complained;
    if (!login_failed || !p->host || p->input < 0) return false;
    if (p->name + 1 == MR_HOST_NAMES_MAX || !p->host->names[p->name + 1]) return false;
    struct process failed = *p;
    start(p, failed.host, mr__command_for_host(failed.host, failed.name + 1, &l->job));
    p->name = failed.name + 1;
    p->late = failed.late;
    p->first_failure = failed.first_failure ? failed.first_failure : copy_or_null(failed.last_line);
    close_fd(&failed.input);
    close_fd(&failed.output);
    buf_free(&failed.line);
    free(failed.last_line);
    return true;
}

static void poll_process(struct launch *l, struct process *p)
{
    int status = 1;
    if (p->input >= 0 && p->sent < l->secrets.n) {
        ssize_t n = write(p->input, l->secrets.p + p->sent, l->secrets.n - p->sent);
        if (n > 0) p->sent += (size_t)n;
    }
    bool ended = p->pid < 0 || (p->pid > 0 && waitpid(p->pid, &status, WNOHANG) != 0);
    read_output(l, p);
    if (!ended && p->pid && p->host && !p->ready && !p->complained && !p->late && mr__now() > l->started + REPLY_NS) {
        p->late = true;
        report(l, str_printf("host %s: no reply yet; check its ssh port, its login and its mount", host_name(p)));
    }
    if (!ended || try_next_name(l, p, status)) return;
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

static void discard(struct process *p)
{
    signal_process(p, SIGKILL);
    if (p->pid > 0) waitpid(p->pid, NULL, WNOHANG);
    close_fd(&p->input);
    close_fd(&p->output);
    buf_free(&p->line);
    free(p->last_line);
    free(p->first_failure);
}

/* A host's problems are reported later, when its workers are started. */
void mr__launch_count_cpus(struct mr_host *hosts, size_t n)
{
    struct launch l = {.processes = xcalloc(n, sizeof *l.processes), .started = mr__now()};
    for (struct mr_host *host = hosts; host < hosts + n; host++)
        if (!host->slots) start(&l.processes[l.count++], host, mr__command_for_host(host, 0, &l.job));
    await_all(&l, COUNT_NS, NULL);
    for (struct process *p = l.processes; p < l.processes + l.count; p++) {
        hosts[p->host - hosts].slots = p->cpus;
        discard(p);
    }
    free(l.processes);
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
        if (succeeded && p->pid && p->host && !p->ready && !p->complained && !p->late)
            mr__say("warning: host %s: no reply before the job ended", host_name(p));
        signal_process(p, SIGTERM);
    }
    await_all(l, STOP_NS, NULL);
    for (size_t i = 0; i < l->count; i++) discard(&l->processes[i]);
    if (l->key_file) unlink(l->key_file);
    mr__job_key_forget();
    const char *strings[] = {l->key_file, l->job.directory, l->job.workdir, l->job.identity, l->job.input};
    for (size_t i = 0; i < sizeof strings / sizeof *strings; i++) free((void *)(uintptr_t)strings[i]);
    buf_free(&l->key);
    buf_free(&l->secrets);
    buf_free(&l->reported);
    free(l->processes);
    free(l);
}
