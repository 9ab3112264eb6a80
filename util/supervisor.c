/* supervisor.c - the caller's side of supervisor.h.
 *
 * The supervisor never traces the command, because that would disable setuid programs. */
#include <poll.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/format.h"
#include "util/caller.h"
#include "util/descendants.h"
#include "util/file.h"
#include "util/interrupt.h"
#include "util/supervisor_process.h"
#include "util/suspend.h"

/* ---- signals ---- */

static const int passed_signals[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};
#define PASSED_SIGNALS (sizeof passed_signals / sizeof *passed_signals)

static struct sigaction former_actions[PASSED_SIGNALS];
static volatile sig_atomic_t receiver, last_signal;

static void pass_signal(int signal_number, siginfo_t *info, void *context)
{
    int saved = errno;
    last_signal = signal_number;
    if (info->si_code == SI_KERNEL && signal_number != SIGHUP) { /* A hangup reaches only the session's leader. */
        interrupt_note(signal_number);
        sigqueue(receiver, signal_number, (union sigval){0});
    } else if (sigqueue(receiver, SUPERVISOR__RELAY, (union sigval){.sival_int = signal_number}) < 0) {
        kill(receiver, signal_number);
    }
    errno = saved;
}

static void start_passing(pid_t pid, enum supervisor_kind kind)
{
    const struct sigaction passing = {.sa_sigaction = pass_signal, .sa_flags = SA_RESTART | SA_SIGINFO};
    check(!receiver);
    receiver = pid;
    last_signal = 0;
    for (size_t i = 0; i < PASSED_SIGNALS; i++) {
        sigaction(passed_signals[i], NULL, &former_actions[i]);
        if (kind == SUPERVISE_LOCKED || former_actions[i].sa_handler != SIG_IGN)
            sigaction(passed_signals[i], &passing, NULL);
    }
}

static void stop_passing(struct supervisor_outcome *outcome)
{
    for (size_t i = 0; i < PASSED_SIGNALS; i++) sigaction(passed_signals[i], &former_actions[i], NULL);
    receiver = 0;
    outcome->signal = last_signal;
    if (supervisor_exit_code(outcome) == SHELL_SIGNAL_BASE + SIGINT) interrupt_note(last_signal);
}

/* ---- the orphans of a supervisor that was killed under a lock ---- */

static struct descendants bystanders; /* They were there before the command, as the reader in `> >(tee log)` is. */

static void adopt_orphans(void)
{
    bystanders = descendants_of(getpid());
    prctl(PR_SET_CHILD_SUBREAPER, 1);
}

static bool kill_orphan(pid_t pid)
{
    for (size_t i = 0; i < bystanders.count; i++)
        if (bystanders.pids[i] == pid) return false;
    pid_t ended = waitpid(pid, NULL, WNOHANG); /* It fails unless the process is a child. */
    return ended > 0 || (ended == 0 && kill(pid, SIGKILL) == 0 && waitpid(pid, NULL, 0) == pid);
}

/* The lifelines miss the processes that the supervisor had not seen yet. */
static void end_adoption(bool was_killed)
{
    for (bool found = was_killed; found;) {
        struct descendants all = descendants_of(getpid());
        found = false;
        for (size_t i = 0; i < all.count; i++) found |= kill_orphan(all.pids[i]);
        free(all.pids);
    }
    prctl(PR_SET_CHILD_SUBREAPER, 0);
    free(bystanders.pids);
    bystanders = (struct descendants){0};
}

/* ---- the process ---- */

void supervisor_execvp(struct slice request)
{
    char *const *words = (char *const *)request.p;
    execvp(words[0], words);
}

static int start_process(struct supervisor *s, const struct supervisor_options *options)
{
    int ends[2];
    sigset_t caught, all, original;
    struct sigaction on_child;
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends)) return -errno;
    if (sigaction(SIGCHLD, NULL, &on_child) == 0 && on_child.sa_handler == SIG_IGN) signal(SIGCHLD, SIG_DFL);
    sigemptyset(&caught);
    sigaddset(&caught, SIGCHLD);
    sigaddset(&caught, SIGTSTP);
    sigaddset(&caught, SIGCONT);
    sigaddset(&caught, SUPERVISOR__RELAY);
    for (size_t i = 0; i < PASSED_SIGNALS; i++) sigaddset(&caught, passed_signals[i]);
    caller_state();
    if (options->kind == SUPERVISE_LOCKED) adopt_orphans();
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, &original);
    s->pid = fork();
    int err = s->pid < 0 ? -errno : 0;
    s->fd = ends[s->pid == 0];
    close(ends[s->pid != 0]);
    if (s->pid == 0) supervisor__run(s, options, &caught);
    if (err)
        close(s->fd);
    else
        suspend_add_follower(s->pid);
    if (!err && options->kind != SUPERVISE_TASK) start_passing(s->pid, options->kind);
    sigprocmask(SIG_SETMASK, &original, NULL);
    return err;
}

/* Returns the supervisor's own wait status. */
static int end_process(const struct supervisor *s)
{
    int status = 0;
    suspend_remove_follower(s->pid);
    shutdown(s->fd, SHUT_WR);
    kill(s->pid, SIGCONT);
    while (waitpid(s->pid, &status, 0) < 0 && errno == EINTR) continue;
    if (s->shared->options.kind == SUPERVISE_LOCKED) end_adoption(WIFSIGNALED(status));
    munmap(s->shared, sizeof *s->shared);
    close(s->fd);
    return status;
}

static void share_options(const struct supervisor *s, const struct supervisor_options *options)
{
    *s->shared = (struct supervisor__shared){.options = *options,
                                             .deadline = options->deadline ? options->deadline : UINT64_MAX,
                                             .awaits_output = options->awaits_output,
                                             .outcome.status = W_EXITCODE(SHELL_CANNOT_RUN, 0)};
}

/* ---- reuse ---- */

#define IDLE_MAX 2U /* A combiner runs beside its mapper. */

static struct {
    pid_t owner; /* A child of that process must not use them. */
    struct supervisor list[IDLE_MAX];
    size_t count;
} idle;

void supervisor_reuse(bool on)
{
    while (idle.owner == getpid() && idle.count) end_process(&idle.list[--idle.count]);
    idle.count = 0;
    idle.owner = on ? getpid() : 0;
}

static bool start_in_idle(struct supervisor *s, const struct supervisor_options *options)
{
    struct supervisor__streams message;
    if (options->kind != SUPERVISE_TASK || idle.owner != getpid() || !idle.count) return false;
    *s = idle.list[--idle.count];
    share_options(s, options);
    struct msghdr *header = supervisor__streams_init(&message);
    struct cmsghdr *rights = CMSG_FIRSTHDR(header);
    *rights = (struct cmsghdr){
        .cmsg_len = CMSG_LEN(sizeof options->streams), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
    memcpy(CMSG_DATA(rights), options->streams, sizeof options->streams);
    if (sendmsg(s->fd, header, MSG_NOSIGNAL) == 1 && !file_write_all(s->fd, options->request.p, options->request.n))
        return true;
    end_process(s);
    return false;
}

static bool keep_idle(const struct supervisor *s)
{
    char ready;
    if (idle.owner != getpid() || idle.count == IDLE_MAX || read(s->fd, &ready, 1) != 1) return false;
    idle.list[idle.count++] = *s;
    return true;
}

/* ---- a command ---- */

int supervisor_start(struct supervisor *s, const struct supervisor_options *options)
{
    if (start_in_idle(s, options)) return 0;
    s->shared = mmap(NULL, sizeof *s->shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (s->shared == MAP_FAILED) return -errno;
    share_options(s, options);
    int err = start_process(s, options);
    if (err) munmap(s->shared, sizeof *s->shared);
    return err;
}

void supervisor_extend(const struct supervisor *s, uint64_t deadline)
{
    s->shared->deadline = max_u64(s->shared->deadline, deadline);
}

void supervisor_output_ended(const struct supervisor *s) { s->shared->awaits_output = false; }

bool supervisor_in_grace(const struct supervisor *s) { return s->shared->in_grace; }

bool supervisor_ends_within(const struct supervisor *s, int ms)
{
    return poll(&(struct pollfd){.fd = s->fd, .events = POLLIN}, 1, ms) > 0;
}

struct supervisor_outcome supervisor_finish(const struct supervisor *s)
{
    bool had_finished = supervisor_ends_within(s, 0);
    if (!had_finished) {
        shutdown(s->fd, SHUT_WR);
        kill(s->pid, SIGCONT);
        while (!supervisor_ends_within(s, -1)) continue;
    }
    struct supervisor_outcome outcome = s->shared->outcome;
    if (receiver == s->pid) stop_passing(&outcome);
    int status = had_finished && keep_idle(s) ? 0 : end_process(s);
    if (status) outcome.status = status;
    return outcome;
}

/* ---- the outcome ---- */

int supervisor_exit_code(const struct supervisor_outcome *outcome)
{
    return WIFEXITED(outcome->status) ? WEXITSTATUS(outcome->status) : SHELL_SIGNAL_BASE + WTERMSIG(outcome->status);
}

char *supervisor_overdue_text(const struct supervisor_outcome *outcome)
{
    if (!outcome->overdue) return NULL;
    return str_printf("the command's process '%s'%s did not finish in time, and %s %s; use `wait` in the script, or "
                      "change --grace",
                      outcome->overdue_name, outcome->overdue > 1 ? " and others" : "",
                      outcome->overdue > 1 ? "were" : "was", outcome->left_running ? "left running" : "ended");
}
