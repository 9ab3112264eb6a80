/* supervisor_process.c - the supervisor's side of supervisor.h. */
#include "util/supervisor_process.h"

#include <ctype.h>
#include <fcntl.h>
#include <limits.h>
#include <malloc.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "util/descendants.h"
#include "util/file.h"
#include "util/supervisor_plan.h"

#define TICK_MS       50
#define SURVEY_NS     (250 * NS_PER_MS) /* between searches for new process groups */
#define SURVEY_SHARE  200U              /* Those searches take at most this fraction of the time. */
#define LIFELINES_MAX 128U

/* Only the supervisor has this pipe open. If it is killed, closing one end makes the kernel signal the other's owner.
 */
struct lifeline {
    pid_t group; /* 0: unused */
    int ends[2];
};

struct supervision {
    const struct supervisor_options *options;
    struct supervisor__shared *shared;
    struct supervisor_plan plan;
    pid_t command, caller_group;
    int caller, signals, terminal; /* `caller` is -1 after the order to stop, and `terminal` until it is needed */
    int stop_signal;               /* the last request to stop that was passed on, or 0 */
    unsigned empty_searches;       /* in a row; a single search can miss a process */
    uint64_t survey_at;
    char outputs[2][PATH_MAX]; /* the names of the command's stdout and stderr in /proc */
    struct lifeline lifelines[LIFELINES_MAX];
};

uint64_t supervisor_now(void)
{
    struct timespec now;
    clock_gettime(CLOCK_BOOTTIME, &now);
    return (uint64_t)now.tv_sec * NS_PER_S + (uint64_t)now.tv_nsec;
}

/* ---- lifelines ---- */

static void arm_lifeline(struct lifeline *line, pid_t group)
{
    line->group = group;
    for (int end = 0; end < 2; end++) {
        fcntl(line->ends[end], F_SETOWN, -group);
        fcntl(line->ends[end], F_SETSIG, SIGKILL);
        fcntl(line->ends[end], F_SETFL, O_ASYNC);
    }
}

static void drop_lifeline(struct lifeline *line)
{
    if (!line->group) return;
    for (int end = 0; end < 2; end++) fcntl(line->ends[end], F_SETFL, 0);
    for (int end = 0; end < 2; end++) close(line->ends[end]);
    line->group = 0;
}

static struct lifeline *lifeline_of(struct supervision *s, pid_t group)
{
    for (size_t i = 0; i < LIFELINES_MAX; i++)
        if (s->lifelines[i].group == group) return &s->lifelines[i];
    return NULL;
}

static void survey_groups(struct supervision *s, uint64_t now)
{
    if (now < s->survey_at) return;
    clock_t start = clock();
    struct descendants all = descendants_of(getpid());
    for (struct lifeline *line = s->lifelines; line < s->lifelines + LIFELINES_MAX; line++)
        if (line->group && kill(-line->group, 0) && errno == ESRCH) drop_lifeline(line);
    for (size_t i = 0; i < all.count; i++) {
        pid_t group = getpgid(all.pids[i]);
        if (group <= 1 || group == s->caller_group || lifeline_of(s, group)) continue;
        struct lifeline *unused = lifeline_of(s, 0);
        if (unused && pipe2(unused->ends, O_CLOEXEC) == 0) arm_lifeline(unused, group);
    }
    free(all.pids);
    s->survey_at = now + max_u64(SURVEY_NS, (uint64_t)(clock() - start) * (NS_PER_S / CLOCKS_PER_SEC) * SURVEY_SHARE);
}

/* ---- the processes that are followed ---- */

static bool writes_to(pid_t pid, const char *name)
{
    return name[0] && strcmp(name, "/dev/null") != 0 && descendant_writes(pid, name);
}

static bool is_daemon(const struct supervision *s, pid_t pid)
{
    const char *results = s->options->results;
    if (getsid(pid) == getsid(0) || writes_to(pid, s->outputs[0]) || writes_to(pid, s->outputs[1])) return false;
    return !results[0] || !(writes_to(pid, results) || descendant_mentions(pid, results));
}

static struct descendants followed(const struct supervision *s)
{
    struct descendants list = descendants_of(getpid());
    size_t kept = 0;
    for (size_t i = 0; i < list.count; i++)
        if (!supervisor_plan_spares_daemons(&s->plan) || !is_daemon(s, list.pids[i])) list.pids[kept++] = list.pids[i];
    list.count = kept;
    return list;
}

/* The number of a group may be reused once its lifeline has been dropped. */
static bool signal_group(struct supervision *s, int signal_number)
{
    return lifeline_of(s, s->command) && kill(-s->command, signal_number) == 0;
}

/* Returns false if no process could be signalled. The list comes first, because exits hide children from a search. */
static bool signal_all(struct supervision *s, int signal_number)
{
    struct descendants list = followed(s);
    bool reached = signal_group(s, signal_number);
    for (size_t i = 0; i < list.count; i++)
        if (getpgid(list.pids[i]) != s->command) reached |= kill(list.pids[i], signal_number) == 0;
    free(list.pids);
    return reached;
}

static void ask_to_stop(struct supervision *s, int signal_number)
{
    s->stop_signal = signal_number;
    signal_all(s, signal_number);
    signal_all(s, SIGCONT);
}

/* A shell starts its background jobs with SIGINT and SIGQUIT ignored. */
static void stop_background_jobs(const struct supervision *s)
{
    struct descendants list = followed(s);
    for (size_t i = 0; i < list.count; i++)
        if (descendant_ignores(list.pids[i], s->stop_signal)) kill(list.pids[i], SIGTERM);
    free(list.pids);
}

static void record_overdue(const struct supervision *s)
{
    struct supervisor_outcome *outcome = &s->shared->outcome;
    struct descendants list = followed(s);
    char *name = list.count ? descendant_read(list.pids[0], "comm") : NULL;
    outcome->overdue = (unsigned)list.count;
    for (size_t i = 0; name && i + 1 < min_u64(strlen(name), sizeof outcome->overdue_name); i++)
        outcome->overdue_name[i] = iscntrl((unsigned char)name[i]) ? (char)'?' : name[i];
    for (size_t i = 0; i < list.count; i++) outcome->writes_result |= writes_to(list.pids[i], s->options->results);
    free(name);
    free(list.pids);
}

/* ---- the terminal ---- */

/* The command gets the terminal only when it needs it, because a pager in the same pipeline may need it instead. */
static void on_stopped(struct supervision *s, int signal_number)
{
    bool needs_terminal = signal_number == SIGTTIN || signal_number == SIGTTOU;
    if (s->terminal < 0) s->terminal = open("/dev/tty", O_RDWR | O_CLOEXEC);
    if (needs_terminal && tcgetpgrp(s->terminal) == s->caller_group) tcsetpgrp(s->terminal, s->command);
    if (signal_number != SIGSTOP && tcgetpgrp(s->terminal) == s->command) signal_group(s, SIGCONT);
}

/* While the command had the terminal, Ctrl-C did not reach the caller and its script. */
static void return_terminal(const struct supervision *s)
{
    int status = s->shared->outcome.status;
    if (s->terminal < 0 || tcgetpgrp(s->terminal) != s->command) return;
    tcsetpgrp(s->terminal, s->caller_group);
    bool interrupted =
        WIFSIGNALED(status) ? WTERMSIG(status) == SIGINT : WEXITSTATUS(status) == SHELL_SIGNAL_BASE + SIGINT;
    if (interrupted && !s->stop_signal) killpg(s->caller_group, SIGINT);
}

/* ---- events ---- */

/* Returns false if no descendant is left. */
static bool reap(struct supervision *s)
{
    bool was_running = !s->plan.exited;
    int status;
    pid_t pid;
    while ((pid = waitpid(-1, &status, WNOHANG | WUNTRACED)) > 0) {
        if (WIFSTOPPED(status)) {
            on_stopped(s, WSTOPSIG(status));
        } else if (pid == s->command && !s->plan.exited) {
            s->shared->outcome.status = status;
            s->plan.exited = true;
            s->plan.failed = status != 0;
            return_terminal(s);
        }
    }
    if (pid < 0) return false;
    if (!was_running || !s->plan.exited) return true;
    if (s->stop_signal)
        stop_background_jobs(s);
    else if (WIFSIGNALED(s->shared->outcome.status))
        ask_to_stop(s, SIGTERM);
    return true;
}

static void pass_signals(struct supervision *s)
{
    for (struct signalfd_siginfo info; read(s->signals, &info, sizeof info) > 0;) {
        int number = (int)info.ssi_signo;
        if (number == SIGCHLD) continue;
        if (number == SIGINT || number == SIGQUIT || number == SIGTERM || s->plan.kind != SUPERVISE_LOCKED) {
            s->plan.signalled = s->shared->outcome.asked_to_stop = true;
            ask_to_stop(s, number);
            if (s->plan.exited) stop_background_jobs(s);
        } else {
            signal_group(s, number);
            signal_group(s, SIGCONT);
        }
    }
}

static bool only_daemons_remain(struct supervision *s)
{
    if (!supervisor_plan_spares_daemons(&s->plan) || signal_group(s, 0)) return false;
    struct descendants list = followed(s);
    free(list.pids);
    return list.count == 0;
}

/* Returns false if the supervisor has finished although descendants remain. */
static bool act(struct supervision *s, uint64_t now)
{
    struct supervisor_outcome *outcome = &s->shared->outcome;
    s->plan.deadline = s->caller < 0 ? 0 : s->shared->deadline;
    s->plan.awaits_output = s->shared->awaits_output;
    enum supervisor_action action = supervisor_plan_step(&s->plan, now);
    bool is_empty = only_daemons_remain(s);
    s->shared->in_grace = s->plan.grace_ends != 0;
    outcome->stopped = s->plan.stopped;
    switch (action) {
    case SUPERVISOR_WAIT:
        survey_groups(s, now);
        break;
    case SUPERVISOR_LEAVE:
        record_overdue(s);
        outcome->left_running = true;
        return false;
    case SUPERVISOR_TERMINATE:
        if (!s->plan.stopped) record_overdue(s);
        ask_to_stop(s, SIGTERM);
        break;
    case SUPERVISOR_KILL:
        /* The processes of another user, which sudo has started, cannot be ended. */
        outcome->left_running = !signal_all(s, SIGKILL) && !is_empty && s->plan.exited;
        is_empty |= outcome->left_running;
        break;
    }
    s->empty_searches = is_empty ? s->empty_searches + 1 : 0;
    return s->empty_searches < 2;
}

static void supervise(struct supervision *s)
{
    do {
        struct pollfd inputs[] = {{.fd = s->signals, .events = POLLIN}, {.fd = s->caller, .events = POLLIN}};
        poll(inputs, 2, TICK_MS);
        if (inputs[1].revents) s->caller = -1;
        pass_signals(s);
        s->shared->outcome.left_running = false;
    } while (reap(s) && act(s, supervisor_now()));
    for (size_t i = 0; i < LIFELINES_MAX; i++) drop_lifeline(&s->lifelines[i]);
}

/* ---- the start ---- */

static _Noreturn void fail_to_start(const struct supervision *s)
{
    s->shared->outcome.exec_error = -errno;
    _exit(errno == ENOENT ? SHELL_NOT_FOUND : SHELL_CANNOT_RUN);
}

/* The caller's handlers must not run here, because they may write to its event loop. */
static void reset_signals(const sigset_t *caught)
{
    sigset_t none;
    for (int number = 1; number < SIGRTMIN; number++) {
        struct sigaction action;
        if (sigismember(caught, number) == 1 && !sigaction(number, NULL, &action) && action.sa_handler != SIG_IGN)
            signal(number, SIG_DFL);
    }
    signal(SIGPIPE, SIG_DFL);
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
}

static void spawn(struct supervision *s, const sigset_t *caught)
{
    if (pipe2(s->lifelines[0].ends, O_CLOEXEC) || (s->command = fork()) < 0) fail_to_start(s);
    setpgid(s->command, s->command); /* in both processes, because either may run first */
    s->lifelines[0].group = s->command;
    if (s->command) return;
    arm_lifeline(&s->lifelines[0], getpid());
    reset_signals(caught);
    for (int fd = 0; fd <= STDERR_FILENO; fd++)
        if (dup2(s->options->streams[fd], fd) < 0) fail_to_start(s);
    s->options->execute(s->options->request);
    fail_to_start(s);
}

static void name_outputs(struct supervision *s)
{
    for (int i = 0; i < 2; i++) {
        char link[32];
        snprintf(link, sizeof link, "/proc/self/fd/%d", s->options->streams[STDOUT_FILENO + i]);
        (void)!readlink(link, s->outputs[i], sizeof s->outputs[i] - 1);
    }
}

/* The readers of the caller's pipes must see their end. Its stderr stays open, and shows that the command may run. */
static void close_inherited(const struct supervision *s)
{
    const int *lifeline = s->lifelines[0].ends;
    int fd = STDERR_FILENO + 1;
    for (; fd <= s->caller || fd <= lifeline[0] || fd <= lifeline[1]; fd++)
        if (fd != s->caller && fd != lifeline[0] && fd != lifeline[1]) close(fd);
    closefrom(fd);
}

static void run_command(struct supervision *s, const sigset_t *caught)
{
    s->plan = (struct supervisor_plan){.kind = s->options->kind, .grace_ms = s->options->grace_ms};
    s->terminal = -1;
    s->survey_at = supervisor_now() + TICK_MS * NS_PER_MS;
    spawn(s, caught);
    name_outputs(s);
    if (s->plan.kind != SUPERVISE_LOCKED) close_inherited(s);
    s->signals = signalfd(-1, caught, SFD_NONBLOCK | SFD_CLOEXEC);
    if (s->signals < 0) fail_to_start(s);
    supervise(s);
}

static bool receive_task(const struct supervisor *self, struct supervisor_options *options, struct buf *request)
{
    struct supervisor__streams message;
    struct msghdr *header = supervisor__streams_init(&message);
    if (send(self->fd, "", 1, MSG_NOSIGNAL) != 1 || recvmsg(self->fd, header, MSG_CMSG_CLOEXEC) != 1) return false;
    const struct cmsghdr *rights = CMSG_FIRSTHDR(header);
    if (!rights || header->msg_flags & MSG_CTRUNC) return false;
    *options = self->shared->options;
    memcpy(options->streams, CMSG_DATA(rights), sizeof options->streams);
    buf_clear(request);
    int err = file_read_all(self->fd, buf_extend(request, options->request.n), options->request.n);
    options->request = buf_slice(request);
    return !err;
}

void supervisor__run(const struct supervisor *self, const struct supervisor_options *options, const sigset_t *caught)
{
    struct supervisor_options current = *options;
    struct buf request = {0};
    pid_t caller_group = getpgrp();
    sigset_t blocked = *caught;
    sigaddset(&blocked, SIGTTOU);
    sigprocmask(SIG_BLOCK, &blocked, NULL);
    setpgid(0, 0); /* A signal to the caller's group must not stop the supervisor. */
    prctl(PR_SET_NAME, "qfs-supervisor");
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    malloc_trim(0); /* Otherwise the caller would copy each free page when it uses that page again. */
    do {
        struct supervision s = {
            .options = &current, .shared = self->shared, .caller_group = caller_group, .caller = self->fd};
        run_command(&s, caught);
    } while (current.kind == SUPERVISE_TASK && waitpid(-1, NULL, WNOHANG) < 0 &&
             receive_task(self, &current, &request));
    _exit(0);
}
