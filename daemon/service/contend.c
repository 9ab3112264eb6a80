/* contend.c - see contend.h. */
#include "daemon/service/contend.h"

#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "admin/client/cluster.h"
#include "admin/service/outside.h"
#include "base/format.h"
#include "base/scoped.h"
#include "daemon/service/children.h"
#include "daemon/upkeep.h"
#include "util/descendants.h"
#include "util/fatal.h"
#include "util/file.h"
#include "util/now.h"
#include "util/subprocess.h"

#define INHERITED_VARIABLE "QUORUMFS_ANSWERS_UNTIL"
#define RELOAD_NS          (5 * NS_PER_S)
#define ANNOUNCE_NS        (60 * NS_PER_S)
#define LINKS_NS           NS_PER_S /* between two looks at the links */
#define RENEWAL_NS         (6 * NS_PER_S)
#define IDLE_STEP_NS       (250 * NS_PER_MS)
#define CHECK_PAUSE_NS     (5 * NS_PER_S)
#define CHECK_LIMIT_NS     (10 * NS_PER_S)

enum { ANNOUNCEMENTS = 4, LOW_DESCRIPTORS = 32, FILE_MODE = 0644 };

struct child {
    pid_t pid;
    child_fn *run; /* NULL if there is none */
};

/* The state of the addresses. */
struct links {
    unsigned announcements; /* since one of them was assigned */
    uint64_t announced_at, placed_at;
    char dead_link[KV_SERVICE_TEXT_MAX + 1];
};

struct writes {
    struct child child;
    char *outside; /* the first file that the child has recorded, or NULL */
};

struct process {
    struct service_setup *setup;
    char host[HOST_NAME_MAX + 1];
    char *notify_socket;
    struct cli_client client;
    struct mount_upkeep upkeep;
    uint64_t reloaded_at;
    struct contender *contender;
    struct contender_machine machine;
    struct timer step;
    struct child mount_child, unit_child, survey_child, check_child;
    struct child_news *news;
    uint64_t answers_until; /* as the kernel and systemd know it */
    bool is_frozen, must_replace;
    struct links *links;
    struct writes *writes;
    uint64_t checked_at;
    int code;
};

/* ---- settings ---- */

static const char *variable(const char *name) { return getenv(name) ? getenv(name) : ""; }

static uint64_t now_of(const struct process *p) { return clock_now(io_clock(p->client.loop)); }

static int read_setup(struct service_setup *s, const char *name)
{
    *s = (struct service_setup){.name = name, .runtime = variable("RUNTIME_DIRECTORY"), .groups = groups_find()};
    const char *end = strstr(s->runtime, "/quorumfs-volume/");
    if (!end) return fail(EXIT_USAGE, "only the unit %s can run this command", units_contender(name).text);
    s->manager_runtime = str_printf("%.*s", (int)(end - s->runtime), s->runtime);
    settings_from_environment(&s->settings);
    SCOPED_UNITS given = settings_points(&s->settings);
    s->points = points_resolve(&given);
    if (s->settings.v[SERVICE_VOLUME][0] != '/' || !s->points.n)
        return fail(EXIT_USAGE, "VOLUME and MOUNTPOINT must be absolute paths without '..'");
    s->root = s->points.n > 1 ? str_printf("%s/quorumfs-service/%s", s->manager_runtime, name)
                              : str_printf("%s", s->points.v[0]);
    if (!moving_addresses_parse(&s->addresses, s->settings.v[SERVICE_ADDRESSES]))
        return fail(EXIT_USAGE, "ADDRESSES must have at most %d addresses such as 192.0.2.50/24", MOVING_ADDRESSES_MAX);
    return EXIT_OK;
}

static void free_setup(struct service_setup *s)
{
    settings_free(&s->settings);
    unit_list_free(&s->points);
    buf_free(&s->description);
    free(s->groups.path);
    free(s->manager_runtime);
    free(s->root);
}

/* ---- children ---- */

/* Programs such as timeout and su leave the process group of a check. */
static void cancel_child(struct child *child)
{
    const struct descendants all = child->run == child_check ? descendants_of(child->pid) : (struct descendants){0};
    for (size_t i = 0; i < all.count; i++) kill(all.pids[i], SIGKILL);
    free(all.pids);
    if (child->run) {
        kill(-child->pid, SIGKILL);
        subprocess_wait(child->pid);
    }
    *child = (struct child){0};
}

/* The low numbers stay taken, because libuv closes two of them in the child of each further fork. */
static void release_descriptors(void)
{
    closefrom(STDERR_FILENO + 1);
    for (int fd = STDERR_FILENO + 1; fd < LOW_DESCRIPTORS; fd++) fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, fd);
}

/* If no process can be started, the next step tries again. */
static bool start_child(struct process *p, struct child *child, child_fn *run)
{
    cancel_child(child);
    const pid_t pid = subprocess_fork(SIGKILL);
    if (pid < 0) return false;
    setpgid(pid, 0);
    *child = (struct child){pid, run};
    if (pid) return true;
    signal(SIGTERM, SIG_DFL);
    signal(SIGHUP, SIG_IGN);
    release_descriptors();
    _exit(run(p->setup, p->news));
}

/* Returns the function of a child that has just ended, or NULL. */
static child_fn *reap_child(struct process *p, struct child *child)
{
    child_fn *run = child->run;
    int status;
    if (!run || waitpid(child->pid, &status, WNOHANG) <= 0) return NULL;
    if (WIFEXITED(status) && WEXITSTATUS(status) == EXIT_USAGE) p->code = EXIT_USAGE;
    p->machine.must_exit |= p->code != EXIT_OK;
    *child = (struct child){0};
    /* The cause may be unrelated, such as a lack of memory, so a removal is then repeated. */
    return WIFEXITED(status) || run == child_mount || run == child_run ? run : NULL;
}

/* ---- answering ---- */

static void place_addresses(struct process *p)
{
    struct moving_addresses *list = &p->setup->addresses;
    p->links->placed_at = now_of(p);
    p->links->dead_link[0] = '\0';
    for (struct moving_address *a = list->v; a < list->v + list->n; a++)
        if (!moving_address_place(a))
            snprintf(p->links->dead_link, sizeof p->links->dead_link, NO_LINK_FORMAT, a->text);
}

static void drop_addresses(struct moving_addresses *list)
{
    for (struct moving_address *a = list->v; a < list->v + list->n; a++) {
        moving_address_place(a);
        moving_address_drop(a);
    }
}

/* Returns NULL, or an address that the kernel has refused. One without a link is left out until it has one again. */
static const char *hold_addresses(struct process *p, unsigned seconds)
{
    struct moving_addresses *list = &p->setup->addresses;
    place_addresses(p);
    for (struct moving_address *a = list->v; a < list->v + list->n; a++) {
        if (a->assigned != a->interface) moving_address_drop(a);
        if (a->interface && !a->assigned) p->links->announcements = 0;
        const int err = a->interface ? moving_address_hold(a, seconds) : 0;
        if (err && err != -ENODEV) return a->text;
    }
    if (p->links->announcements == ANNOUNCEMENTS && now_of(p) < p->links->announced_at + ANNOUNCE_NS) return NULL;
    p->links->announcements += p->links->announcements < ANNOUNCEMENTS;
    p->links->announced_at = now_of(p);
    for (const struct moving_address *a = list->v; a < list->v + list->n; a++)
        if (a->interface) moving_address_announce(a);
    return NULL;
}

/* Has systemd kill this process unless it calls again in time. The unit then runs service_clean_up(). 0 means never. */
static void set_watchdog(const struct process *p, uint64_t ns)
{
    struct sockaddr_un to = {.sun_family = AF_UNIX};
    const size_t length = min_u64(strlen(p->notify_socket), sizeof to.sun_path);
    char *text = str_printf("WATCHDOG_USEC=%" PRIu64, (uint64_t)(ns / (NS_PER_MS / 1000)));
    const int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    memcpy(to.sun_path, p->notify_socket, length);
    if (to.sun_path[0] == '@') to.sun_path[0] = '\0';
    sendto(fd, text, strlen(text), 0, (struct sockaddr *)&to,
           (socklen_t)(offsetof(struct sockaddr_un, sun_path) + length));
    close(fd);
    free(text);
}

static void stop_answering(struct process *p)
{
    if (!p->answers_until) return;
    drop_addresses(&p->setup->addresses);
    set_watchdog(p, 0);
    p->answers_until = 0;
    p->links->announcements = 0;
    p->news->has_addresses = false;
}

/* Each renewal wakes systemd, so it waits until the former one has only some seconds left. */
static bool needs_renewal(const struct process *p)
{
    const struct moving_addresses *list = &p->setup->addresses;
    for (const struct moving_address *a = list->v; a < list->v + list->n; a++)
        if (a->assigned != a->interface) return true;
    return p->links->announcements < ANNOUNCEMENTS || p->answers_until < now_of(p) + RENEWAL_NS;
}

static void answer_until(struct process *p, uint64_t until)
{
    const uint64_t left_ns = until - min_u64(until, now_of(p));
    if (until == p->answers_until || left_ns < NS_PER_S || !needs_renewal(p)) return;
    p->answers_until = until;
    set_watchdog(p, left_ns);
    const char *refused = hold_addresses(p, (unsigned)(left_ns / NS_PER_S));
    p->news->has_addresses = !refused;
    if (p->is_frozen) {
        child_apply(p->setup, GROUPS_THAW);
        unlink(runtime_file(p->setup, "frozen").path);
    }
    p->is_frozen = false;
    if (!refused || p->unit_child.run != child_run) return;
    cancel_child(&p->unit_child);
    snprintf(p->news->cause, sizeof p->news->cause, "the address %s cannot be assigned", refused);
    p->machine.units = CONTENDER_FAILED;
}

/* The file keeps systemd from starting a unit, which would get a new group. Freezing is repeated for a start that had
 * begun. child_kill() thaws what it has killed. */
static void follow_promise(struct process *p, const struct contender_plan *plan)
{
    if (!p->news->wants_addresses || p->unit_child.run == child_kill) return;
    if (plan->answers_until) return answer_until(p, plan->answers_until);
    if (!p->is_frozen) {
        p->news->frozen_at = now_ns(CLOCK_MONOTONIC) / NS_PER_US;
        file_replace(runtime_file(p->setup, "frozen").path, slice_str(""), FILE_MODE);
    }
    child_apply(p->setup, GROUPS_FREEZE);
    p->is_frozen = true;
    stop_answering(p);
}

/* ---- steps ---- */

/* A mount would get the new name, and the contender would take it for another machine's. systemd restarts the unit. */
static bool is_renamed(const struct process *p)
{
    char host[sizeof p->host] = "";
    gethostname(host, HOST_NAME_MAX);
    return strcmp(host, p->host) != 0;
}

static void observe_check(struct process *p)
{
    int status = 0;
    p->machine.verdict = CONTENDER_NO_VERDICT;
    if (!p->check_child.run) return;
    const bool has_ended = waitpid(p->check_child.pid, &status, WNOHANG) > 0;
    if (!has_ended && now_of(p) < p->checked_at + CHECK_LIMIT_NS) return;
    p->machine.verdict = has_ended && !status ? CONTENDER_CHECK_PASSED : CONTENDER_CHECK_FAILED;
    p->checked_at = now_of(p);
    if (has_ended) p->check_child = (struct child){0};
    cancel_child(&p->check_child);
}

static void observe_setup(struct process *p)
{
    struct service_setup *s = p->setup;
    reap_child(p, &p->survey_child);
    if (atomic_exchange(&p->news->has_surveyed, false)) {
        buf_clear(&s->description);
        file_read(runtime_file(s, "description").path, SIZE_MAX, &s->description);
        p->machine.description = settings_description_in(buf_slice(&s->description));
    }
    if (!p->links->placed_at || now_of(p) >= p->links->placed_at + LINKS_NS) place_addresses(p);
    p->machine.dead_link = p->links->dead_link[0] ? p->links->dead_link : NULL;
}

static void observe_writes(struct process *p)
{
    reap_child(p, &p->writes->child);
    free(p->writes->outside);
    p->machine.outside = p->writes->outside = file_first_line(runtime_file(p->setup, OUTSIDE_RECORD).path);
}

static void observe(struct process *p)
{
    struct contender_machine *m = &p->machine;
    child_fn *ended = reap_child(p, &p->mount_child);
    if (ended) m->mount = ended == child_mount ? CONTENDER_MOUNT_ENDED : CONTENDER_NO_MOUNT;
    if (p->mount_child.run == child_mount && p->news->is_mounted) m->mount = CONTENDER_MOUNTED;
    m->must_exit |= m->mount == CONTENDER_NO_MOUNT && is_renamed(p);

    ended = reap_child(p, &p->unit_child);
    if (ended) m->units = ended == child_run ? CONTENDER_FAILED : CONTENDER_NO_UNITS;
    if (ended && ended != child_run) {
        stop_answering(p);
        unlink(runtime_file(p->setup, "units").path);
        unlink(runtime_file(p->setup, "frozen").path);
        p->news->wants_addresses = p->is_frozen = false;
    }
    const bool is_watched = p->unit_child.run == child_run;
    if (is_watched) m->units = p->news->units;
    m->cause = p->news->cause[0] ? p->news->cause : "the process that watches its units has ended";
    m->warning = p->news->warning[0] ? p->news->warning : NULL;
    m->is_deactivating = is_watched && p->news->is_deactivating;
    m->cannot_stay_frozen = !p->setup->groups.path || m->must_exit || m->is_deactivating;
    observe_setup(p);
    observe_check(p);
    observe_writes(p);
}

static void follow_check(struct process *p, bool may_check)
{
    if (!may_check) return cancel_child(&p->check_child);
    if (!p->setup->settings.v[SERVICE_CHECK][0] || p->check_child.run || now_of(p) < p->checked_at + CHECK_PAUSE_NS)
        return;
    p->checked_at = now_of(p);
    start_child(p, &p->check_child, child_check);
}

static void follow_plan(struct process *p, const struct contender_plan *plan)
{
    struct contender_machine *m = &p->machine;
    child_fn *ending = plan->units == CONTENDER_KILL ? child_kill : child_stop;
    follow_promise(p, plan);
    follow_check(p, plan->may_check);
    if (plan->units == CONTENDER_RUN) cancel_child(&p->survey_child);
    if (plan->units != CONTENDER_RUN && m->units == CONTENDER_NO_UNITS && !p->survey_child.run && !m->must_exit)
        start_child(p, &p->survey_child, child_survey);
    if (plan->units == CONTENDER_RUN && m->units == CONTENDER_NO_UNITS) {
        *p->news = (struct child_news){.is_mounted = true, .units = CONTENDER_STARTING};
        if (start_child(p, &p->unit_child, child_run)) m->units = CONTENDER_STARTING;
    } else if (plan->units != CONTENDER_RUN && m->units != CONTENDER_NO_UNITS && p->unit_child.run != ending) {
        start_child(p, &p->unit_child, ending);
    }
    if (m->units != CONTENDER_NO_UNITS && !p->writes->child.run) start_child(p, &p->writes->child, child_record_writes);
    if (plan->has_mount && m->mount == CONTENDER_NO_MOUNT) {
        p->news->is_mounted = false;
        if (start_child(p, &p->mount_child, child_mount)) m->mount = CONTENDER_MOUNTING;
    } else if (!plan->has_mount && m->mount != CONTENDER_NO_MOUNT && p->mount_child.run != child_unmount) {
        start_child(p, &p->mount_child, child_unmount);
    }
}

/* The mount and the units are no descendants of the children, so they keep running. */
static void replace_program(struct process *p)
{
    char *const line[] = {program_invocation_name, "service", "contend", "--", (char *)p->setup->name, NULL};
    char *until = str_printf("%" PRIu64, p->answers_until);
    cancel_child(&p->mount_child);
    cancel_child(&p->unit_child);
    cancel_child(&p->survey_child);
    cancel_child(&p->check_child);
    cancel_child(&p->writes->child);
    setenv(INHERITED_VARIABLE, until, 1);
    setenv("NOTIFY_SOCKET", p->notify_socket, 1);
    execvp(line[0], line);
    fatal_unless(false, "run the installed program");
}

static void on_step(struct timer *timer)
{
    struct process *p = timer->arg;
    struct clock *clock = io_clock(p->client.loop);
    char explanation[KV_EXPLANATION_MAX];
    observe(p);
    const struct contender_plan plan = contender_step(p->contender, &p->machine);
    follow_plan(p, &plan);
    if (plan.is_done) return io_loop_stop(p->client.loop);

    const bool is_steady = plan.units == CONTENDER_RUN && p->machine.units == CONTENDER_RUNNING && p->answers_until;
    if (p->must_replace && !p->machine.must_exit && (is_steady || p->machine.mount == CONTENDER_NO_MOUNT))
        replace_program(p);
    /* The members may have new addresses, or the machine a new certificate. */
    if (clock_now(clock) > p->reloaded_at + RELOAD_NS && kv_client_waiting(p->client.kv, explanation)) {
        p->reloaded_at = clock_now(clock);
        mount_upkeep_reload(&p->upkeep);
    }
    clock_arm(clock, timer, clock_now(clock) + (is_steady ? IDLE_STEP_NS : CONTENDER_STEP_NS));
}

static void on_signal(void *process, int signum)
{
    struct process *p = process;
    if (signum == SIGHUP) {
        p->must_replace = true;
        return;
    }
    /* After a restart of the unit, the other machines go first. */
    if (p->machine.mount == CONTENDER_MOUNTED)
        file_replace(runtime_file(p->setup, "yielded").path, slice_str(""), FILE_MODE);
    p->machine.must_exit = true;
}

static void log_line(void *process, const char *text) { fprintf(stderr, "%s\n", text); }

static void adopt_service(struct process *p)
{
    *p->news = (struct child_news){.is_mounted = true, .wants_addresses = true, .units = CONTENDER_RUNNING};
    p->machine = (struct contender_machine){.mount = CONTENDER_MOUNTED, .units = CONTENDER_RUNNING};
    fatal_unless(start_child(p, &p->mount_child, child_mount) && start_child(p, &p->unit_child, child_run),
                 "start a process");
}

static void run_loop(struct process *p, const struct cluster *cluster, uint64_t inherited)
{
    const char *addresses[RAFT_PEERS_MAX];
    SCOPED_TEXT mount_name = str_printf("%s:%s", p->host, p->setup->root);
    for (unsigned i = 0; i < cluster->n; i++) addresses[i] = cluster->members[i].addr;
    struct kv_client_config config = {.addrs = addresses,
                                      .naddrs = cluster->n,
                                      .name = "service",
                                      .ttl_ms = CONTENDER_TTL_MS,
                                      .seed = io_random(),
                                      .trace = &p->client.trace};
    gethostname(config.host, sizeof config.host - 1);
    p->client.loop = io_loop_new();
    io_trace_fd(&p->client.trace, STDERR_FILENO, TRACE_WARN);
    p->client.kv = kv_client_new(io_net(p->client.loop), io_clock(p->client.loop), &config);
    struct clock *clock = io_clock(p->client.loop);
    mount_upkeep_start(&p->upkeep, p->client.loop, p->client.kv, cluster, &p->client.trace);
    io_on_signal(p->client.loop, SIGTERM, on_signal, p);
    io_on_signal(p->client.loop, SIGHUP, on_signal, p);
    if (inherited) adopt_service(p);
    p->contender = contender_new(&(struct contender_config){
        .clock = clock,
        .client = p->client.kv,
        .machine = service_machine_id(p->setup->name),
        .name = p->setup->name,
        .path = p->setup->settings.v[SERVICE_VOLUME],
        .host = p->host,
        .mount_name = mount_name,
        .has_check = p->setup->settings.v[SERVICE_CHECK][0],
        .yields = unlink(runtime_file(p->setup, "yielded").path) == 0,
        .inherited = inherited,
        .log = log_line,
    });
    p->step = (struct timer){.fire = on_step, .arg = p};
    clock_arm(clock, &p->step, 0);
    io_loop_run(p->client.loop);
    contender_free(p->contender);
    mount_upkeep_stop(&p->upkeep);
    cli_client_close(&p->client);
}

int service_contend(const char *name)
{
    struct cluster cluster;
    struct service_setup setup;
    struct process p = {.setup = &setup,
                        .links = &(struct links){0},
                        .writes = &(struct writes){.outside = NULL},
                        .notify_socket = str_printf("%s", variable("NOTIFY_SOCKET"))};
    const uint64_t inherited = (uint64_t)atoll(variable(INHERITED_VARIABLE));
    unsetenv("NOTIFY_SOCKET");
    unsetenv(INHERITED_VARIABLE);
    signal(SIGHUP, SIG_IGN);
    p.news = mmap(NULL, sizeof *p.news, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    fatal_unless(p.news != MAP_FAILED, "map shared memory");
    gethostname(p.host, HOST_NAME_MAX);
    p.code = read_setup(&setup, name);
    if (!p.code && !inherited) p.code = child_guard(&setup, p.news);
    if (!p.code) p.code = cluster_parse("service", setup.settings.v[SERVICE_CLUSTER], &cluster);
    if (!p.code) run_loop(&p, &cluster, inherited);
    free_setup(&setup);
    free(p.writes->outside);
    free(p.notify_socket);
    return p.code;
}

/* systemd has killed the mount's process, so the units can save nothing. */
int service_clean_up(const char *name)
{
    struct service_setup s;
    const int code = read_setup(&s, name);
    if (!code) {
        child_apply(&s, GROUPS_FREEZE);
        if (runtime_has(&s, "units")) drop_addresses(&s.addresses);
        if (runtime_has(&s, "units") || runtime_has(&s, "held")) child_kill(&s, NULL);
        unlink(runtime_file(&s, "units").path);
        unlink(runtime_file(&s, "frozen").path);
        child_unmount(&s, NULL);
    }
    free_setup(&s);
    return code;
}
