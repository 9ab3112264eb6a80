/* supervisor_process.c - the supervisor's side of supervisor.h. */
#include "util/supervisor_process.h"

#include <ctype.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "util/descendants.h"
#include "util/file.h"
#include "util/supervisor_plan.h"
#include "util/supervisor_spawn.h"
#include "util/suspend.h"
#include "util/group_probe.h"
#include "util/now.h"

#define TICK_MS       50
#define SURVEY_NS     (250 * NS_PER_MS) /* between searches for new process groups */
#define SURVEY_SHARE  200U              /* Those searches take at most this fraction of the time. */
#define LIFELINES_MAX 128U

struct supervision {
    const struct supervisor_options *options;
    struct supervisor__shared *shared;
    struct supervisor_plan plan;
    struct supervisor__command command;
    struct group_probe probe; /* in the shell's job, if the caller passes signals on */
    int caller, signals;      /* `caller` is -1 after the order to stop */
    int stop_signal;          /* the last request to stop that was passed on, or 0 */
    unsigned empty_searches;  /* in a row; a single search can miss a process */
    uint64_t survey_at;
    char outputs[2][PATH_MAX]; /* the names of the command's stdout and stderr in /proc */
    struct supervisor__lifeline lifelines[LIFELINES_MAX];
};

/* The processes that get a signal. */
enum reach {
    REACH_ALL,
    REACH_OUTSIDE_JOB, /* The shell's job already has it, as after Ctrl-C or `kill %1`. */
    REACH_SESSION,     /* the same, without other sessions: their own job control, as in sudo, would be confused */
    REACH_GROUP,       /* the group in which the command started, and any that it leads */
};

uint64_t supervisor_now(void) { return now_ns(CLOCK_BOOTTIME); }

/* ---- lifelines ---- */

static struct supervisor__lifeline *lifeline_of(struct supervision *s, pid_t owner)
{
    for (size_t i = 0; i < LIFELINES_MAX; i++)
        if (s->lifelines[i].owner == owner) return &s->lifelines[i];
    return NULL;
}

static void tie(struct supervision *s, pid_t pid)
{
    pid_t group = getpgid(pid);
    bool alone = (s->command.in_job && group == s->command.group) || group == getpgrp();
    pid_t owner = alone ? pid : -group;
    if ((!alone && group <= 1) || lifeline_of(s, owner)) return;
    struct supervisor__lifeline *unused = lifeline_of(s, 0);
    if (unused && pipe2(unused->ends, O_CLOEXEC) == 0) supervisor__arm_lifeline(unused, owner);
}

static void survey_groups(struct supervision *s, uint64_t now)
{
    if (now < s->survey_at) return;
    clock_t start = clock();
    struct descendants all = descendants_of(getpid());
    for (struct supervisor__lifeline *line = s->lifelines; line < s->lifelines + LIFELINES_MAX; line++)
        if (line->owner && kill(line->owner, 0) && errno == ESRCH) supervisor__drop_lifeline(line);
    for (size_t i = 0; i < all.count; i++) tie(s, all.pids[i]);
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
    supervisor__release_leader();
    struct descendants list = descendants_of(getpid());
    size_t kept = 0;
    for (size_t i = 0; i < list.count; i++) {
        if (list.pids[i] == s->probe.pid) continue;
        if (!supervisor_plan_spares_daemons(&s->plan) || !is_daemon(s, list.pids[i])) list.pids[kept++] = list.pids[i];
    }
    list.count = kept;
    return list;
}

/* The number of a group may be reused once its lifeline has been dropped. */
static bool signal_own_group(struct supervision *s, int signal_number)
{
    return !s->command.in_job && lifeline_of(s, -s->command.group) && kill(-s->command.group, signal_number) == 0;
}

static bool needs_own_signal(const struct supervision *s, enum reach reach, pid_t pid)
{
    pid_t group = getpgid(pid);
    if (group == s->command.group) return s->command.in_job && (reach == REACH_ALL || reach == REACH_GROUP);
    if (reach == REACH_SESSION) return getsid(pid) == getsid(0);
    return reach != REACH_GROUP || group == s->command.pid;
}

/* Returns false if no process could be signalled. The list comes first, because exits hide children from a search. */
static bool send_signal(struct supervision *s, enum reach reach, int signal_number)
{
    struct descendants list = followed(s);
    bool reached = signal_own_group(s, signal_number);
    for (size_t i = 0; i < list.count; i++)
        if (needs_own_signal(s, reach, list.pids[i])) reached |= kill(list.pids[i], signal_number) == 0;
    /* Without /proc, this still finds a command that has left its group. */
    if (!list.count && !s->plan.exited && getpgid(s->command.pid) == s->command.pid)
        reached |= kill(-s->command.pid, signal_number) == 0;
    free(list.pids);
    return reached;
}

static void ask_to_stop(struct supervision *s, enum reach reach, int signal_number)
{
    s->stop_signal = signal_number;
    send_signal(s, reach, signal_number);
    send_signal(s, REACH_ALL, SIGCONT);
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

/* ---- events ---- */

/* Returns false if no descendant is left. */
static bool reap(struct supervision *s)
{
    bool was_running = !s->plan.exited;
    int status;
    pid_t pid;
    while ((pid = waitpid(-1, &status, WNOHANG | WUNTRACED)) > 0) {
        if (WIFSTOPPED(status)) {
            if (WSTOPSIG(status) == SIGTSTP && s->command.in_job && suspend_lacks_shell(s->command.group))
                send_signal(s, REACH_GROUP, SIGCONT);
        } else if (pid == s->command.pid && !s->plan.exited) {
            s->shared->outcome.status = status;
            s->plan.exited = true;
            s->plan.failed = status != 0;
        }
    }
    if (pid < 0) return false;
    if (!was_running || !s->plan.exited) return true;
    if (s->stop_signal)
        stop_background_jobs(s);
    else if (WIFSIGNALED(s->shared->outcome.status))
        ask_to_stop(s, REACH_ALL, SIGTERM);
    return true;
}

static void pass_signal(struct supervision *s, int number, bool job_has_it)
{
    if (number == SIGTSTP || number == SIGCONT) {
        if (s->plan.suspended == (number == SIGTSTP)) return;
        s->plan.suspended = number == SIGTSTP;
        send_signal(s, REACH_SESSION, number);
    } else if (number == SIGINT || number == SIGQUIT || number == SIGTERM || s->plan.kind != SUPERVISE_LOCKED) {
        s->plan.signalled = s->shared->outcome.asked_to_stop = true;
        ask_to_stop(s, job_has_it ? REACH_OUTSIDE_JOB : REACH_ALL, number);
        if (s->plan.exited) stop_background_jobs(s);
    } else {
        if (!job_has_it || getpgid(s->command.pid) != s->command.group) send_signal(s, REACH_GROUP, number);
        send_signal(s, REACH_GROUP, SIGCONT);
    }
}

static void pass_signals(struct supervision *s)
{
    for (struct signalfd_siginfo info; read(s->signals, &info, sizeof info) > 0;) {
        int number = (int)info.ssi_signo;
        if (number != SUPERVISOR__RELAY && number != SIGCHLD)
            pass_signal(s, number, info.ssi_code != SI_USER);
        else if (info.ssi_code == SI_QUEUE && info.ssi_int > 0 && info.ssi_int < NSIG)
            pass_signal(s, info.ssi_int, group_probe_saw(&s->probe, info.ssi_int));
    }
}

static bool only_daemons_remain(struct supervision *s)
{
    if (!supervisor_plan_spares_daemons(&s->plan) || signal_own_group(s, 0)) return false;
    struct descendants list = followed(s);
    free(list.pids);
    return list.count == 0;
}

/* Returns false if the supervisor has finished although descendants remain. */
static bool act(struct supervision *s, uint64_t now)
{
    struct supervisor_outcome *outcome = &s->shared->outcome;
    supervisor__release_leader();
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
        ask_to_stop(s, REACH_ALL, SIGTERM);
        break;
    case SUPERVISOR_KILL:
        /* The processes of another user, which sudo has started, cannot be ended. */
        outcome->left_running = !send_signal(s, REACH_ALL, SIGKILL) && !is_empty && s->plan.exited;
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
    for (size_t i = 0; i < LIFELINES_MAX; i++) supervisor__drop_lifeline(&s->lifelines[i]);
}

/* ---- the start ---- */

static void name_outputs(struct supervision *s)
{
    for (int i = 0; i < 2; i++) {
        char link[32];
        snprintf(link, sizeof link, "/proc/self/fd/%d", s->options->streams[STDOUT_FILENO + i]);
        (void)!readlink(link, s->outputs[i], sizeof s->outputs[i] - 1);
    }
}

/* The readers of the caller's pipes must see their end. Its stderr stays open, and shows that the command may run. */
static void close_unused(const struct supervision *s, bool is_first)
{
    const int kept[] = {s->caller, s->signals, s->lifelines[0].ends[0], s->lifelines[0].ends[1]};
    if (is_first) supervisor__close_private(kept, sizeof kept / sizeof *kept);
    for (int i = 0; !is_first && i <= STDERR_FILENO; i++) close(s->options->streams[i]);
}

static void run_command(struct supervision *s, bool is_first)
{
    s->plan = (struct supervisor_plan){.kind = s->options->kind, .grace_ms = s->options->grace_ms};
    s->survey_at = supervisor_now() + TICK_MS * NS_PER_MS;
    s->command = supervisor__spawn(s->options, &s->shared->outcome, &s->lifelines[0]);
    name_outputs(s);
    if (s->plan.kind != SUPERVISE_LOCKED) close_unused(s, is_first);
    if (s->plan.kind != SUPERVISE_TASK && s->command.in_job && s->command.group)
        group_probe_start(&s->probe, s->command.group);
    supervise(s);
    group_probe_stop(&s->probe);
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
    bool is_first = true;
    supervisor__prepare(current.kind);
    int signals = signalfd(-1, caught, SFD_NONBLOCK | SFD_CLOEXEC);
    if (signals < 0) {
        self->shared->outcome.exec_error = -errno;
        _exit(SHELL_CANNOT_RUN);
    }
    do {
        struct supervision s = {.options = &current, .shared = self->shared, .caller = self->fd, .signals = signals};
        run_command(&s, is_first);
        is_first = false;
    } while (current.kind == SUPERVISE_TASK && waitpid(-1, NULL, WNOHANG) < 0 &&
             receive_task(self, &current, &request));
    supervisor__release_leader();
    _exit(0);
}
