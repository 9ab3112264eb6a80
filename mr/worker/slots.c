/* slots.c - runs one worker process for each slot (session.h).
 *
 * The supervisor replaces a worker that crashes or is killed, passes signals on, and prints each distinct line of the
 * workers' stderr once. It ends when they all have. If it dies, they get SIGTERM. */
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/address.h"
#include "mr/plan/state/address.h"
#include "mr/job/launched.h"
#include "mr/job/warning.h"
#include "mr/util.h"
#include "mr/worker/session.h"
#include "util/subprocess.h"

#define RESTARTS_PER_SLOT 10U
#define READ_BYTES        4096U
#define PRINTED_BYTES     ((size_t)64 * KIB)
#define OWN_PREFIX        "quorumfs mr: "
#define GOODBYE_NS        (300 * NS_PER_MS) /* after the end of stdin, for the coordinator's goodbye to arrive */
#define KILL_NS           (5 * NS_PER_S)    /* after SIGTERM */
#define TICK_MS           50

struct supervisor {
    const struct worker_setup *setup;
    pid_t *pids; /* by slot; 0: none */
    uint32_t running, restarts;
    int signals, messages[2];
    sigset_t old_mask;
    struct buf line, printed;
    uint64_t signal_at; /* when the workers get `next_signal`; 0: they are not being stopped */
    int next_signal;
    int code;
};

void mr__worker_report(const char *format, ...)
{
    SCOPED_BUF text = {0};
    va_list args;
    va_start(args, format);
    buf_vprintf(&text, format, args);
    va_end(args);
    mr__say("%s%s: %s", &MR_REPORT_PREFIX[strlen(OWN_PREFIX)], mr__machine_name(), (const char *)text.p);
}

/* With --listen HOST:PORT, the slots use consecutive ports. */
static char *listen_address(const char *listen, uint32_t slot)
{
    struct address tcp;
    if (!address_parse(listen, &tcp)) return str_printf("%s.%u", listen, slot);
    return str_printf("%.*s:%lu", (int)address_host_part(listen).n, listen, strtoul(tcp.port, NULL, 10) + slot);
}

static __attribute__((noreturn)) void run_slot(const struct supervisor *s, uint32_t slot)
{
    struct worker_setup setup = *s->setup;
    if (dup2(s->messages[1], 2) < 0) _exit(MR_EXIT_FAILED);
    close(s->signals);
    close(s->messages[0]);
    sigprocmask(SIG_SETMASK, &s->old_mask, NULL);
    if (setup.options.listen) setup.options.listen = listen_address(setup.options.listen, slot);
    _exit(mr__worker_follow(&setup));
}

static void print_once(struct supervisor *s, const char *line)
{
    struct slice rest = buf_slice(&s->printed);
    if (strncmp(line, OWN_PREFIX, strlen(OWN_PREFIX)) == 0) line += strlen(OWN_PREFIX);
    for (struct slice known; mr__warnings_next(&rest, &known);)
        if (slice_eq(known, slice_str(line))) return;
    if (s->printed.n >= PRINTED_BYTES) buf_clear(&s->printed);
    buf_printf(&s->printed, "%s\n", line);
    if (s->setup->launched)
        mr__worker_report("%s", line);
    else
        mr__say("%s", line);
}

static void start_slot(struct supervisor *s, uint32_t slot)
{
    pid_t pid = subprocess_fork(SIGTERM);
    if (pid == 0) run_slot(s, slot);
    if (pid < 0) {
        print_once(s, "cannot start a process for every slot");
        s->code = MR_EXIT_FAILED;
        return;
    }
    s->pids[slot] = pid;
    s->running++;
}

static void read_messages(struct supervisor *s)
{
    uint8_t bytes[READ_BYTES];
    for (ssize_t n; (n = read(s->messages[0], bytes, sizeof bytes)) > 0;) {
        for (ssize_t i = 0; i < n; i++) {
            put_u8(&s->line, bytes[i] == '\n' ? 0 : bytes[i]);
            if (bytes[i] != '\n') continue;
            print_once(s, (const char *)s->line.p);
            buf_clear(&s->line);
        }
    }
}

static void signal_all(const struct supervisor *s, int signum)
{
    for (uint32_t slot = 0; slot < s->setup->settings.slots; slot++)
        if (s->pids[slot]) kill(s->pids[slot], signum);
}

static void stop_after(struct supervisor *s, uint64_t delay_ns)
{
    if (s->signal_at) return;
    s->signal_at = mr__now() + delay_ns;
    s->next_signal = SIGTERM;
}

static bool is_crash(int status)
{
    return WIFSIGNALED(status) && WTERMSIG(status) != SIGTERM && WTERMSIG(status) != SIGINT &&
           WTERMSIG(status) != SIGHUP;
}

static void reap(struct supervisor *s)
{
    for (uint32_t slot = 0; slot < s->setup->settings.slots; slot++) {
        int status = 0;
        if (!s->pids[slot] || waitpid(s->pids[slot], &status, WNOHANG) == 0) continue;
        s->pids[slot] = 0;
        s->running--;
        if (is_crash(status) && !s->signal_at && s->restarts++ < RESTARTS_PER_SLOT * s->setup->settings.slots) {
            SCOPED_TEXT text = str_printf("a worker was killed by signal %d and was replaced", WTERMSIG(status));
            print_once(s, text);
            start_slot(s, slot);
        } else if (status != 0) {
            s->code = MR_EXIT_FAILED;
        }
    }
}

static void take_signals(struct supervisor *s)
{
    for (struct signalfd_siginfo info; read(s->signals, &info, sizeof info) == sizeof info;) {
        if (info.ssi_signo == SIGHUP) signal_all(s, SIGHUP);
        if (info.ssi_signo == SIGINT || info.ssi_signo == SIGTERM) stop_after(s, 0);
    }
    reap(s);
}

static void supervise(struct supervisor *s)
{
    for (uint32_t slot = 0; slot < s->setup->settings.slots; slot++) start_slot(s, slot);
    while (s->running) {
        struct pollfd fds[] = {{.fd = s->setup->watches_stdin && !s->signal_at ? 0 : -1, .events = POLLIN},
                               {.fd = s->signals, .events = POLLIN},
                               {.fd = s->messages[0], .events = POLLIN}};
        poll(fds, sizeof fds / sizeof *fds, s->signal_at ? TICK_MS : -1);
        if (fds[0].revents) stop_after(s, GOODBYE_NS);
        take_signals(s);
        read_messages(s);
        if (!s->signal_at || mr__now() < s->signal_at) continue;
        signal_all(s, s->next_signal);
        s->next_signal = SIGKILL;
        s->signal_at = mr__now() + KILL_NS;
    }
}

int mr__worker_supervise(const struct worker_setup *setup)
{
    struct supervisor s = {.setup = setup, .pids = xcalloc(setup->settings.slots, sizeof *s.pids), .code = MR_EXIT_OK};
    sigset_t handled;

    sigemptyset(&handled);
    sigaddset(&handled, SIGCHLD);
    sigaddset(&handled, SIGHUP);
    sigaddset(&handled, SIGINT);
    sigaddset(&handled, SIGTERM);
    sigprocmask(SIG_BLOCK, &handled, &s.old_mask);
    signal(SIGCHLD, SIG_DFL);
    signal(SIGPIPE, SIG_IGN);
    s.signals = signalfd(-1, &handled, SFD_NONBLOCK | SFD_CLOEXEC);
    if (s.signals < 0 || pipe2(s.messages, O_CLOEXEC) < 0) {
        mr__say("cannot start the workers: %s", err_text(-errno));
        s.code = MR_EXIT_FAILED;
    } else {
        fcntl(s.messages[0], F_SETFL, O_NONBLOCK);
        supervise(&s);
        close(s.messages[0]);
        close(s.messages[1]);
    }
    if (s.signals >= 0) close(s.signals);
    sigprocmask(SIG_SETMASK, &s.old_mask, NULL);
    buf_free(&s.line);
    buf_free(&s.printed);
    free(s.pids);
    return s.code;
}
