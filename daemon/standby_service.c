/* standby_service.c - see standby_service.h. */
#include "daemon/standby_service.h"

#include <signal.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "admin/client/host/machine.h"
#include "base/backoff.h"

#define CHECK_NS NS_PER_S

static const struct backoff_rule RESTARTS = {.first_ns = NS_PER_S, .max_ns = 30 * NS_PER_S, .memory_ns = 2 * NS_PER_S};

struct standby_service {
    struct io_loop *loop;
    const struct trace *trace;
    struct machine_path home;
    char node[sizeof "18446744073709551615"];
    struct timer timer;
    struct io_child *child;
    struct timespec settings_time; /* as the child found them */
    struct backoff restart;
};

static void on_exit_of_child(void *arg, int64_t status, int signum)
{
    struct standby_service *s = arg;
    s->child = NULL;
    if (signum == SIGTERM) return;
    trace_warn(s->trace, "the standby service has ended with %s %d; restarting it", signum ? "signal" : "exit code",
               signum ? signum : (int)status);
    backoff_fail(&s->restart, &RESTARTS, clock_now(io_clock(s->loop)));
}

static void spawn(struct standby_service *s)
{
    char *argv[] = {"/proc/self/exe", "standby", "run", "--dir", s->home.text, "--node", s->node, NULL};
    const struct io_child_options options = {.argv = argv,
                                             .stdin_fd = -1,
                                             .stdout_fd = STDERR_FILENO,
                                             .stderr_fd = STDERR_FILENO,
                                             .die_with_parent = true,
                                             .exited = on_exit_of_child,
                                             .arg = s};
    int err = io_spawn(s->loop, &options, &s->child);
    if (!err) return;
    trace_warn(s->trace, "cannot start the standby service: %s", err_text(err));
    backoff_fail(&s->restart, &RESTARTS, clock_now(io_clock(s->loop)));
}

static void on_timer(struct timer *timer)
{
    struct standby_service *s = timer->arg;
    struct clock *clock = io_clock(s->loop);
    struct stat settings = {0};
    bool paired = stat(machine_path(s->home.text, MACHINE_PAIRING "/" MACHINE_PAIRING_SETTINGS).text, &settings) == 0;
    bool changed =
        settings.st_mtim.tv_sec != s->settings_time.tv_sec || settings.st_mtim.tv_nsec != s->settings_time.tv_nsec;
    s->settings_time = settings.st_mtim;
    if (s->child && changed) io_child_kill(s->child, SIGTERM);
    if (!s->child && paired && !backoff_active(&s->restart, clock_now(clock))) spawn(s);
    clock_arm(clock, timer, clock_now(clock) + CHECK_NS);
}

struct standby_service *standby_service_start(struct io_loop *loop, const char *ca, uint64_t node,
                                              const struct trace *trace)
{
    struct machine_path home;
    if (!ca || !realpath(machine_path(ca, "..").text, home.text)) return NULL;
    struct standby_service *s = xmalloc(sizeof *s);
    *s = (struct standby_service){loop, trace, home, .timer = {.fire = on_timer, .arg = s}};
    snprintf(s->node, sizeof s->node, "%llu", (unsigned long long)node);
    on_timer(&s->timer);
    return s;
}

void standby_service_stop(struct standby_service *service)
{
    if (!service) return;
    clock_disarm(io_clock(service->loop), &service->timer);
    if (service->child) {
        io_child_kill(service->child, SIGKILL);
        io_child_release(service->child);
    }
    free(service);
}
