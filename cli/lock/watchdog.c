/* watchdog.c - see watchdog.h. */
#include "cli/lock/watchdog.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "cli/cli.h"
#include "util/fatal.h"

#define GRACE_NS NS_PER_S /* from SIGTERM to SIGKILL; the rest of the notice allows for a busy machine */
#define TICK_MS  50

/* The exit codes of a shell. */
enum { EXIT_CANNOT_RUN = 126, EXIT_NOT_FOUND = 127, EXIT_SIGNAL_BASE = 128 };

static const int passed_signals[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};
#define PASSED_SIGNALS (sizeof passed_signals / sizeof *passed_signals)

struct job {
    pid_t group, caller_group;
    int deadlines, signals, terminal; /* `deadlines` is -1 after its end, and `terminal` without one */
    uint64_t deadline;
    uint64_t kill_at; /* 0 until the group has been asked to stop */
    int code;         /* -1 while the command runs */
    bool lock_lost;
};

uint64_t watchdog_now(void)
{
    struct timespec now;
    clock_gettime(CLOCK_BOOTTIME, &now);
    return (uint64_t)now.tv_sec * NS_PER_S + (uint64_t)now.tv_nsec;
}

static int exit_code(int status)
{
    return WIFEXITED(status) ? WEXITSTATUS(status) : EXIT_SIGNAL_BASE + WTERMSIG(status);
}

/* ---- the command's process ---- */

/* Only the watchdog keeps this pipe open. If it is killed, closing one end makes the kernel signal the other's owner.
 */
static void die_with_watchdog(const int lifeline[2])
{
    for (int end = 0; end < 2; end++) {
        fcntl(lifeline[end], F_SETOWN, -getpid());
        fcntl(lifeline[end], F_SETSIG, SIGKILL);
        fcntl(lifeline[end], F_SETFL, O_ASYNC);
    }
}

static pid_t spawn(char *const *command, const sigset_t *mask)
{
    int lifeline[2];
    fatal_unless(pipe2(lifeline, O_CLOEXEC) == 0, "create a pipe");
    pid_t pid = fork();
    fatal_unless(pid >= 0, "start a process");
    setpgid(pid, pid); /* in both processes, because either may run first */
    if (pid) return pid;
    die_with_watchdog(lifeline);
    signal(SIGPIPE, SIG_DFL);
    sigprocmask(SIG_SETMASK, mask, NULL);
    execvp(command[0], command);
    _exit(fail(errno == ENOENT ? EXIT_NOT_FOUND : EXIT_CANNOT_RUN, "cannot run %s: %s", command[0], err_text(-errno)));
}

/* ---- the watchdog's process ---- */

/* The command gets the terminal only when it needs it, because a pager in the same pipeline may need it instead. */
static void on_stopped(const struct job *job, int signal_number)
{
    bool needs_terminal = signal_number == SIGTTIN || signal_number == SIGTTOU;
    if (needs_terminal && tcgetpgrp(job->terminal) == job->caller_group) tcsetpgrp(job->terminal, job->group);
    if (signal_number != SIGSTOP && tcgetpgrp(job->terminal) == job->group) kill(-job->group, SIGCONT);
}

static void reap(struct job *job)
{
    int status;
    for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG | WUNTRACED)) > 0;) {
        if (WIFSTOPPED(status))
            on_stopped(job, WSTOPSIG(status));
        else if (pid == job->group)
            job->code = exit_code(status);
    }
}

static void pass_signals(const struct job *job)
{
    for (struct signalfd_siginfo info; read(job->signals, &info, sizeof info) > 0;) {
        if (info.ssi_signo == SIGCHLD) continue;
        kill(-job->group, (int)info.ssi_signo);
        kill(-job->group, SIGCONT);
    }
}

static void read_deadlines(struct job *job)
{
    uint64_t deadline;
    ssize_t n;
    while ((n = read(job->deadlines, &deadline, sizeof deadline)) > 0) job->deadline = max_u64(job->deadline, deadline);
    if (n != 0) return;
    job->deadlines = -1;
    job->deadline = 0;
}

static void enforce(struct job *job)
{
    uint64_t now = watchdog_now();
    if (!job->kill_at && (job->code >= 0 || now + WATCHDOG_NOTICE_NS >= job->deadline)) {
        job->lock_lost = job->code < 0;
        job->kill_at = now + GRACE_NS;
        kill(-job->group, SIGTERM);
    }
    if (job->kill_at && (now >= job->kill_at || now + WATCHDOG_NOTICE_NS >= job->deadline + GRACE_NS))
        kill(-job->group, SIGKILL);
}

static bool is_gone(const struct job *job) { return job->code >= 0 && kill(-job->group, 0) != 0 && errno == ESRCH; }

static int supervise(struct job *job)
{
    while (!is_gone(job)) {
        struct pollfd inputs[] = {{.fd = job->signals, .events = POLLIN}, {.fd = job->deadlines, .events = POLLIN}};
        enforce(job);
        poll(inputs, 2, TICK_MS);
        pass_signals(job);
        read_deadlines(job);
        reap(job);
    }
    if (tcgetpgrp(job->terminal) == job->group) tcsetpgrp(job->terminal, job->caller_group);
    if (!job->lock_lost) return job->code;
    return fail(EXIT_UNREACHABLE, "the command was stopped, because its lock is no longer confirmed and may pass to "
                                  "another machine; check the mount and `quorumfs status`");
}

static int run(char *const *command, struct job job, const sigset_t *caught, const sigset_t *original_mask)
{
    job.caller_group = getpgrp();
    job.terminal = open("/dev/tty", O_RDWR | O_CLOEXEC);
    job.signals = signalfd(-1, caught, SFD_NONBLOCK | SFD_CLOEXEC);
    fatal_unless(job.signals >= 0, "receive signals");
    setpgid(0, 0); /* A signal to the caller's group must not stop the watchdog. */
    prctl(PR_SET_NAME, "qfs-lock");
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    job.group = spawn(command, original_mask);
    signal(SIGTTOU, SIG_IGN);
    return supervise(&job);
}

/* ---- the parent ---- */

static volatile sig_atomic_t watchdog_pid;

static void pass_signal(int signal_number)
{
    int saved = errno;
    if (watchdog_pid) kill(watchdog_pid, signal_number);
    errno = saved;
}

int watchdog_start(struct watchdog *w, char *const *command, uint64_t deadline)
{
    int ends[2];
    sigset_t caught, original;
    if (pipe2(ends, O_CLOEXEC | O_NONBLOCK)) return -errno;
    sigemptyset(&caught);
    sigaddset(&caught, SIGCHLD);
    for (size_t i = 0; i < PASSED_SIGNALS; i++) sigaddset(&caught, passed_signals[i]);
    sigprocmask(SIG_BLOCK, &caught, &original);
    signal(SIGCHLD, SIG_DFL);
    *w = (struct watchdog){.pid = fork(), .deadlines = ends[1]};
    if (w->pid < 0) return -errno;
    if (w->pid == 0) {
        close(ends[1]);
        _exit(run(command, (struct job){.deadlines = ends[0], .deadline = deadline, .code = -1}, &caught, &original));
    }
    close(ends[0]);
    watchdog_pid = w->pid;
    const struct sigaction passing = {.sa_handler = pass_signal, .sa_flags = SA_RESTART};
    for (size_t i = 0; i < PASSED_SIGNALS; i++) sigaction(passed_signals[i], &passing, NULL);
    signal(SIGTSTP, SIG_IGN); /* A suspended parent could not extend the deadline. */
    sigprocmask(SIG_SETMASK, &original, NULL);
    return 0;
}

void watchdog_extend(const struct watchdog *w, uint64_t deadline)
{
    (void)!write(w->deadlines, &deadline, sizeof deadline);
}

bool watchdog_ends_within(const struct watchdog *w, int ms)
{
    return poll(&(struct pollfd){.fd = w->deadlines}, 1, ms) > 0;
}

int watchdog_finish(const struct watchdog *w)
{
    int status;
    close(w->deadlines);
    check(waitpid(w->pid, &status, 0) == w->pid);
    watchdog_pid = 0;
    return exit_code(status);
}
