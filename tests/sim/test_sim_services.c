/* Three machines run the real contender against simulated servers, each with a real lock client as its mount. The units
 * are a model, which also has systemd's watchdog. Law 14 is checked at every step: at most one machine answers, which
 * means that it has processes that are not frozen. After each round of faults, one does, and the cluster names it.
 * Law 15 is checked at every start: the machine has its link, and the parts with which the service has last run.
 *
 * The directed tests add progress, orders, and that an outage without a takeover ends nothing. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "kv/contender.h"
#include "kv/exclusive.h"
#include "sim/cluster.h"

enum { MACHINES = 3, SERVERS = 3, SEEDS = 6, ROUNDS = 12, STEP_MS = 100, TAKEOVER_MS = 16000, SETTLE_MS = 90000 };
enum { CHECK_STEPS = 50, CHECK_MS = CHECK_STEPS * STEP_MS };

struct machine {
    char host[8], mount_name[16];
    unsigned process, mount_process;
    struct kv_client *client, *mount;
    struct contender *contender;
    struct kv_takeover *takeover;
    struct kv_locks *locks;
    bool is_closing, is_closed;
    struct contender_machine state;
    bool has_processes, is_broken;
    bool is_hung, is_misjudged;  /* Its check fails, until the next start or for good. */
    char parts[24], address[24]; /* its description */
    unsigned check_steps;
    uint64_t answers_until;
    unsigned busy_steps, starts;
};

static struct {
    struct sim_cluster *cluster;
    struct machine machines[MACHINES];
    struct kv_client *tool;
    struct kv_reply reply;
    struct buf data;
    uint64_t volume;
    unsigned stop_steps; /* that the units take to stop */
    char parts[24];      /* with which the service has last run */
    bool is_unchecked;   /* The cluster cannot describe it yet. */
} w;

static struct {
    unsigned freezes, kills, watchdogs, starts;
} totals;

static uint32_t below(uint32_t n) { return (uint32_t)prng_below(&w.cluster->rng, n); }
static struct clock *clock_of(unsigned process) { return sim_clock(w.cluster->world, process); }
static uint64_t id_of(const struct machine *m) { return (uint64_t)(m - w.machines) + 1; }

static struct kv_client *connect_client(unsigned process, struct kv_client_config config)
{
    const char *addrs[SERVERS];
    for (unsigned i = 0; i < SERVERS; i++) addrs[i] = w.cluster->servers[i].addr;
    config.addrs = addrs;
    config.naddrs = SERVERS;
    config.seed = prng_u64(&w.cluster->rng);
    config.trace = &w.cluster->trace;
    sim_kill(w.cluster->world, process);
    sim_start(w.cluster->world, process);
    return kv_client_new(sim_net_door(w.cluster->net, process), clock_of(process), &config);
}

/* ---- the mount ---- */

static void ignore(void *arg) {}
static bool is_wanted(void *arg) { return true; }
static void on_lost_lock(void *arg, uint32_t pid, uint64_t handle) {}
static void send_change(void *m, struct kv_call *call) { kv_call(((struct machine *)m)->mount, call); }
static void cancel_change(void *m, struct kv_call *call) { kv_cancel(((struct machine *)m)->mount, call); }
static void on_closed(void *m) { ((struct machine *)m)->is_closed = true; }

static void on_session_lost(void *machine)
{
    struct machine *m = machine;
    if (!m->locks || !kv_locks_session_lost(m->locks)) return;
    m->state.mount = CONTENDER_MOUNT_ENDED;
    sim_kill(w.cluster->world, m->mount_process);
}

static void on_takeover(void *machine, const struct kv_takeover_result *result)
{
    struct machine *m = machine;
    m->takeover = NULL;
    m->state.mount = result->status ? CONTENDER_MOUNT_ENDED : CONTENDER_MOUNTED;
    if (result->status) return;
    m->locks = kv_locks_new(&(struct kv_locks_config){.clock = clock_of(m->mount_process),
                                                      .client = m->mount,
                                                      .send = send_change,
                                                      .cancel = cancel_change,
                                                      .confirmed = ignore,
                                                      .lost = on_lost_lock,
                                                      .arg = m});
    kv_locks_keep_volume(m->locks, result->volume);
}

static void start_mount(struct machine *m)
{
    const struct kv_client_config config = {
        .name = m->mount_name, .mount = true, .mount_mode = KV_MOUNT, .session_lost = on_session_lost, .arg = m};
    m->mount = connect_client(m->mount_process, config);
    m->state.mount = CONTENDER_MOUNTING;
    m->takeover = kv_takeover_start(&(struct kv_takeover_config){.clock = clock_of(m->mount_process),
                                                                 .client = m->mount,
                                                                 .path = "/apps/db",
                                                                 .wait_ns = 3600 * NS_PER_S,
                                                                 .is_wanted = is_wanted,
                                                                 .done = on_takeover,
                                                                 .arg = m});
}

static void drop_locks(struct machine *m)
{
    if (m->takeover) kv_takeover_cancel(m->takeover);
    kv_locks_free(m->locks);
    m->takeover = NULL;
    m->locks = NULL;
}

static void kill_mount(struct machine *m)
{
    if (!m->mount) return;
    sim_kill(w.cluster->world, m->mount_process);
    drop_locks(m);
    kv_client_free(m->mount);
    m->mount = NULL;
    m->is_closing = m->is_closed = false;
    m->state.mount = CONTENDER_MOUNT_ENDED;
}

/* This releases the volume at once. */
static void close_mount(struct machine *m)
{
    if (!m->mount || m->is_closing || !sim_runs(w.cluster->world, m->mount_process)) return;
    m->is_closing = true;
    m->state.mount = CONTENDER_MOUNT_ENDED;
    drop_locks(m);
    kv_client_close(m->mount, clock_now(clock_of(m->mount_process)) + 2 * NS_PER_S, on_closed, m);
}

/* ---- the machine, as daemon/service/ drives it ---- */

static void log_line(void *m, const char *text)
{
    trace_warn(&w.cluster->trace, "%s: %s", ((struct machine *)m)->host, text);
}

static void describe(struct machine *m)
{
    m->state.description = (struct kv_service_description){slice_str(m->address), slice_str(m->parts)};
}

static void boot(struct machine *m)
{
    m->client = connect_client(m->process, (struct kv_client_config){.name = "service", .ttl_ms = CONTENDER_TTL_MS});
    m->state = (struct contender_machine){.cause = "it is broken", .dead_link = m->state.dead_link};
    describe(m);
    m->contender = contender_new(&(struct contender_config){.clock = clock_of(m->process),
                                                            .client = m->client,
                                                            .machine = id_of(m),
                                                            .name = "db",
                                                            .path = "/apps/db",
                                                            .host = m->host,
                                                            .mount_name = m->mount_name,
                                                            .has_check = true,
                                                            .log = log_line,
                                                            .arg = m});
}

/* The end of the contender has the same effect, because systemd then kills the rest. */
static void power_off(struct machine *m)
{
    if (!m->contender) return;
    kill_mount(m);
    sim_kill(w.cluster->world, m->process);
    contender_free(m->contender);
    kv_client_free(m->client);
    m->contender = NULL;
    m->has_processes = false;
    m->answers_until = 0;
}

static bool answers(const struct machine *m) { return m->has_processes && m->answers_until; }

static void drive_units(struct machine *m, const struct contender_plan *plan)
{
    enum contender_units *units = &m->state.units;
    totals.freezes += answers(m) && !plan->answers_until && plan->units != CONTENDER_KILL;
    m->answers_until = plan->answers_until;
    if (plan->units == CONTENDER_KILL) {
        totals.kills += m->has_processes;
        m->has_processes = false;
        *units = CONTENDER_NO_UNITS;
    } else if (plan->units == CONTENDER_RUN && *units == CONTENDER_NO_UNITS) {
        if (m->state.dead_link) sim_fail(w.cluster, "%s starts without a link", m->host);
        if (!w.is_unchecked && strcmp(m->parts, w.parts) != 0) sim_fail(w.cluster, "%s starts other parts", m->host);
        m->has_processes = true;
        m->is_hung = false;
        m->busy_steps = 0;
        m->starts++;
        totals.starts++;
        *units = CONTENDER_STARTING;
    } else if (plan->units == CONTENDER_RUN) {
        if (*units == CONTENDER_STARTING && answers(m) && !below(5)) *units = CONTENDER_RUNNING;
        if (m->is_broken) *units = CONTENDER_FAILED;
    } else if (answers(m) && !m->is_hung && m->busy_steps++ >= w.stop_steps) {
        m->has_processes = false;
        *units = CONTENDER_NO_UNITS;
    }
}

static void drive(struct machine *m)
{
    if (!m->contender) return;
    /* The watchdog and the kernel's timer may be a second late. */
    if (answers(m) && clock_now(clock_of(m->process)) > m->answers_until + NS_PER_S) {
        totals.watchdogs++;
        power_off(m);
        return boot(m);
    }
    if (!sim_runs(w.cluster->world, m->process)) return;
    const struct contender_plan plan = contender_step(m->contender, &m->state);
    drive_units(m, &plan);
    m->state.verdict = CONTENDER_NO_VERDICT;
    if (plan.may_check && ++m->check_steps % CHECK_STEPS == 0)
        m->state.verdict = m->is_hung || m->is_misjudged ? CONTENDER_CHECK_FAILED : CONTENDER_CHECK_PASSED;
    if (plan.has_mount && m->state.mount == CONTENDER_NO_MOUNT) start_mount(m);
    if (!plan.has_mount && m->state.mount != CONTENDER_NO_MOUNT) {
        if (m->has_processes) sim_fail(w.cluster, "%s unmounts under its service", m->host);
        close_mount(m);
        if (m->is_closing && !m->is_closed) return;
        kill_mount(m);
        m->state.mount = CONTENDER_NO_MOUNT;
    }
    if (plan.is_done) power_off(m);
}

static struct machine *answering(void)
{
    struct machine *found = NULL;
    for (struct machine *m = w.machines; m < w.machines + MACHINES; m++) {
        if (!answers(m)) continue;
        if (found) sim_fail(w.cluster, "%s and %s both answer", found->host, m->host);
        found = m;
    }
    return found;
}

static void run_for(uint64_t ms)
{
    for (uint64_t passed = 0; passed < ms; passed += STEP_MS) {
        sim_sleep(w.cluster, STEP_MS);
        for (struct machine *m = w.machines; m < w.machines + MACHINES; m++) {
            drive(m);
            answering();
        }
    }
}

/* Returns the machine that runs the service, which must not be `former`. */
static struct machine *await_service(const struct machine *former, uint64_t ms)
{
    for (uint64_t passed = 0; passed < ms; passed += STEP_MS) {
        struct machine *m = answering();
        if (m && m != former && m->state.units == CONTENDER_RUNNING) return m;
        run_for(STEP_MS);
    }
    sim_fail(w.cluster, "no other machine runs the service after %llu ms", (unsigned long long)ms);
}

static void cut_off(const struct machine *m, bool on)
{
    for (unsigned i = 0; i < 2 * SERVERS; i++) {
        const unsigned process = i < SERVERS ? m->process : m->mount_process;
        sim_cut(w.cluster->net, i % SERVERS, process, on);
        sim_cut(w.cluster->net, process, i % SERVERS, on);
    }
}

/* ---- a command ---- */

static void on_tool_reply(struct kv_call *call, const struct kv_reply *reply)
{
    w.reply = *reply;
    buf_clear(&w.data);
    put_bytes(&w.data, reply->data);
    call->done = NULL;
}

static int tool(struct kv_op op)
{
    struct kv_call call = {.op = op, .done = on_tool_reply};
    kv_call(w.tool, &call);
    for (unsigned passed = 0; call.done; passed += STEP_MS) {
        if (passed > SETTLE_MS) sim_fail(w.cluster, "%s got no reply", kv_code_name(op.code));
        run_for(STEP_MS);
    }
    return w.reply.status;
}

static int order(enum kv_service_order what, const struct machine *to)
{
    return tool((struct kv_op){.code = KV_SERVICE_ORDER, .ino = w.volume, .mode = what, .off = to ? id_of(to) : 0});
}

static struct kv_service record(void)
{
    struct kv_service service;
    assert_int_equal(tool((struct kv_op){.code = w.is_unchecked ? KV_SERVICE_LIST : KV_SERVICE_SHOW,
                                         .name = slice_str("/apps/db/sub")}),
                     0);
    assert_true(kv_service_decode(buf_slice(&w.data), &service));
    return service;
}

static void expect_state(enum kv_service_state state, unsigned present)
{
    const struct kv_service service = record();
    assert_int_equal(kv_service_state(&service), state);
    assert_int_equal(kv_service_present(&service), present);
    assert_int_equal(kv_service_is_missing(&service), state == KV_SERVICE_DOWN);
}

static struct machine *start_at(uint64_t seed, enum format_level level)
{
    struct sim_options options;
    sim_options_default(&options, seed);
    options.title = "services";
    options.node.level = level;
    memset(&w, 0, sizeof w);
    w.is_unchecked = level < LEVEL_0_15;
    strcpy(w.parts, "part db@0\n");
    w.cluster = sim_cluster_new(&options);
    sim_start_all(w.cluster);
    w.tool = connect_client(SIM_CLIENT_PROC, (struct kv_client_config){.name = "tool"});
    assert_int_equal(
        tool((struct kv_op){.code = KV_MKNOD, .ino = FS_ROOT_INO, .name = slice_str("apps"), .mode = S_IFDIR}), 0);
    assert_int_equal(tool((struct kv_op){.code = KV_VOLUME_CREATE, .ino = w.reply.attr.ino, .name = slice_str("db")}),
                     0);
    w.volume = w.reply.attr.ino;
    for (unsigned i = 0; i < MACHINES; i++) {
        struct machine *m = &w.machines[i];
        m->process = SIM_CLIENT_PROC + 1 + 2 * i;
        m->mount_process = m->process + 1;
        snprintf(m->host, sizeof m->host, "host%u", i + 1);
        snprintf(m->mount_name, sizeof m->mount_name, "host%u:/srv", i + 1);
        strcpy(m->parts, w.parts);
        strcpy(m->address, "address 1\n");
        boot(m);
    }
    struct machine *first = await_service(NULL, 5000);
    run_for(2000);
    expect_state(KV_SERVICE_RUNNING, MACHINES);
    return first;
}

static struct machine *start(uint64_t seed) { return start_at(seed, LEVEL_NEWEST); }

/* As pg_upgradecluster does on the machine that runs the service. */
static void upgrade_parts(struct machine *runner, unsigned version)
{
    snprintf(w.parts, sizeof w.parts, "part db@%u\n", version);
    strcpy(runner->parts, w.parts);
    describe(runner);
    run_for(2000);
}

static void copy_parts(struct machine *m)
{
    strcpy(m->parts, w.parts);
    describe(m);
}

static void finish(void)
{
    for (struct machine *m = w.machines; m < w.machines + MACHINES; m++) power_off(m);
    kv_client_free(w.tool);
    buf_free(&w.data);
    sim_cluster_free(w.cluster);
}

static struct machine *next_to(const struct machine *m) { return &w.machines[id_of(m) % MACHINES]; }

/* ---- random faults ---- */

static void inject_fault(struct machine *m)
{
    struct sim_world *world = w.cluster->world;
    switch (below(13)) {
    case 0:
        return cut_off(m, true);
    case 1:
        return power_off(m);
    case 2:
        if (m->contender) sim_pause(world, m->process, true);
        return;
    case 3:
        if (m->mount && sim_runs(world, m->mount_process)) sim_pause(world, m->mount_process, true);
        return;
    case 4:
        return close_mount(m);
    case 5:
        return kill_mount(m);
    case 6:
        return sim_server_end(w.cluster, (unsigned)(sim_leader(w.cluster) + SERVERS) % SERVERS, SIM_POWER_CUT);
    case 7:
        return sim_end_all(w.cluster, SIM_KILLED);
    case 8:
        m->is_broken = true;
        return;
    case 9:
        m->state.must_exit = m->state.cannot_stay_frozen = true;
        return;
    case 10:
        m->state.dead_link = "it has no link";
        return;
    case 11:
        m->is_hung = true;
        return;
    default:
        return sim_isolate(w.cluster, below(SERVERS), true);
    }
}

static void heal(void)
{
    sim_join(w.cluster);
    sim_heal(w.cluster->net);
    sim_start_all(w.cluster);
    for (struct machine *m = w.machines; m < w.machines + MACHINES; m++) {
        m->is_broken = m->is_hung = false;
        m->state.dead_link = NULL;
        copy_parts(m);
        if (m->contender) sim_pause(w.cluster->world, m->process, false);
        if (m->mount) sim_pause(w.cluster->world, m->mount_process, false);
        if (m->state.must_exit) power_off(m);
        if (!m->contender) boot(m);
    }
}

static void run_seed(uint64_t seed)
{
    struct machine *runner = start(seed);
    for (unsigned round = 0; round < ROUNDS; round++) {
        w.stop_steps = below(2) ? below(200) : 0;
        if (!below(3)) upgrade_parts(runner, round + 1);
        if (below(2)) copy_parts(&w.machines[below(MACHINES)]);
        if (!below(3)) assert_int_equal(order(KV_SERVICE_MOVE, next_to(runner)), 0);
        for (unsigned faults = 1 + below(3); faults; faults--) {
            inject_fault(below(4) ? runner : next_to(runner));
            run_for(below(2) ? below(12000) : 0);
        }
        run_for(below(25000));
        heal();
        w.stop_steps = 0;
        run_for(TAKEOVER_MS + TAKEOVER_MS);
        await_service(NULL, SETTLE_MS);
        run_for(2000);
        runner = answering();
        const struct kv_service service = record();
        assert_int_equal(kv_service_state(&service), KV_SERVICE_RUNNING);
        assert_int_equal(kv_service_runner(&service)->id, id_of(runner));
    }
    finish();
}

static void test_one_machine_answers_under_faults(void **state)
{
    const char *only = getenv("QFS_SEED"), *count = getenv("QFS_SEEDS");
    if (only) return run_seed((uint64_t)atoll(only));
    for (uint64_t seed = 1; seed <= (count ? (uint64_t)atoll(count) : SEEDS); seed++) run_seed(seed);
    assert_true(count || (totals.freezes && totals.kills && totals.watchdogs && totals.starts > SEEDS * ROUNDS / 2));
}

/* ---- stories ---- */

static void test_cut_off_machine_freezes_and_is_killed(void **state)
{
    struct machine *former = start(1);
    cut_off(former, true);
    await_service(former, TAKEOVER_MS);
    assert_true(former->has_processes);
    cut_off(former, false);
    run_for(10000);
    assert_false(former->has_processes);
    expect_state(KV_SERVICE_RUNNING, MACHINES);
    finish();
}

static void test_unused_outage_ends_nothing(void **state)
{
    struct machine *runner = start(2);
    sim_end_all(w.cluster, SIM_POWER_CUT);
    run_for(300000);
    assert_null(answering());
    sim_start_all(w.cluster);
    run_for(20000);
    assert_ptr_equal(answering(), runner);
    assert_int_equal(runner->starts, 1);
    expect_state(KV_SERVICE_RUNNING, MACHINES);
    finish();
}

static void test_successor_waits_for_a_machine_that_hangs(void **state)
{
    struct machine *former = start(3);
    const unsigned watchdogs = totals.watchdogs;
    sim_pause(w.cluster->world, former->process, true);
    close_mount(former);
    await_service(former, TAKEOVER_MS);
    assert_int_equal(totals.watchdogs, watchdogs + 1);
    finish();
}

static void test_hung_mount_freezes_its_service(void **state)
{
    struct machine *former = start(10);
    sim_pause(w.cluster->world, former->mount_process, true);
    run_for(9500);
    assert_null(answering());
    await_service(former, TAKEOVER_MS);
    assert_false(former->has_processes);
    finish();
}

static void test_orders(void **state)
{
    struct machine *first = start(4), *second = next_to(next_to(first));
    w.stop_steps = 300;
    assert_int_equal(order(KV_SERVICE_MOVE, second), 0);
    assert_ptr_equal(await_service(first, 35000), second);
    w.stop_steps = 0;

    first->is_broken = true;
    assert_int_equal(order(KV_SERVICE_MOVE, first), 0);
    run_for(8000);
    struct kv_service service = record();
    assert_int_equal(kv_service_state(&service), KV_SERVICE_RUNNING);
    assert_true(slice_eq(kv_service_find(&service, id_of(first))->reason, slice_str("it is broken")));

    assert_int_equal(order(KV_SERVICE_STOP, NULL), 0);
    run_for(3000);
    for (struct machine *m = w.machines; m < w.machines + MACHINES; m++) power_off(m);
    sim_end_all(w.cluster, SIM_POWER_CUT);
    heal();
    run_for(60000);
    for (unsigned step = 0; step < 20; step++) assert_int_equal(record().holder, 0);
    assert_null(answering());
    expect_state(KV_SERVICE_STOPPED, MACHINES);
    assert_int_equal(order(KV_SERVICE_MOVE, first), -ESRCH);
    assert_int_equal(order(KV_SERVICE_START, NULL), 0);
    await_service(NULL, 5000);
    finish();
}

static void test_move_to_a_dead_machine_returns(void **state)
{
    struct machine *runner = start(5);
    power_off(next_to(runner));
    assert_int_equal(order(KV_SERVICE_MOVE, next_to(runner)), 0);
    run_for(3000);
    expect_state(KV_SERVICE_DOWN, MACHINES);
    await_service(NULL, TAKEOVER_MS);
    run_for(CONTENDER_TTL_MS);
    expect_state(KV_SERVICE_RUNNING, MACHINES - 1);
    finish();
}

static void test_hopeless_service_is_down_and_does_not_spin(void **state)
{
    start(6);
    for (struct machine *m = w.machines; m < w.machines + MACHINES; m++) m->is_broken = true;
    for (unsigned seconds = 0; seconds < 300; seconds++) {
        run_for(1000);
        const struct kv_service service = record();
        assert_true(kv_service_is_missing(&service));
    }
    for (struct machine *m = w.machines; m < w.machines + MACHINES; m++) assert_in_range(m->starts, 4, 10);
    w.machines[1].is_broken = false;
    assert_int_equal(order(KV_SERVICE_START, NULL), 0);
    assert_ptr_equal(await_service(NULL, 10000), &w.machines[1]);
    finish();
}

/* Three contenders, a mount and the tool each keep their session. */
static void test_idle_service_only_keeps_its_sessions(void **state)
{
    start(7);
    record();
    const uint64_t before = w.reply.index;
    run_for(60000);
    record();
    assert_in_range(w.reply.index - before, 1, MACHINES * 60000 * 3 / CONTENDER_TTL_MS + 10);
    finish();
}

static void test_held_volume_keeps_its_path(void **state)
{
    start(8);
    const struct slice apps = slice_str("apps"), other = slice_str("other");
    const struct kv_op away = {
        .code = KV_RENAME, .ino = FS_ROOT_INO, .name = apps, .ino2 = FS_ROOT_INO, .name2 = other};
    struct kv_op exchange = away;
    exchange.name = other;
    exchange.name2 = apps;
    exchange.flags = FS_RENAME_EXCHANGE;
    assert_int_equal(tool((struct kv_op){.code = KV_MKNOD, .ino = FS_ROOT_INO, .name = other, .mode = S_IFDIR}), 0);
    assert_int_equal(tool(away), -EBUSY);
    assert_int_equal(tool(exchange), -EBUSY);
    assert_int_equal(order(KV_SERVICE_STOP, NULL), 0);
    run_for(3000);
    assert_int_equal(tool(away), 0);
    finish();
}

static void test_stop_outlasts_a_swap_of_volumes(void **state)
{
    start(10);
    const struct slice db = slice_str("db");
    assert_int_equal(tool((struct kv_op){.code = KV_LOOKUP, .ino = FS_ROOT_INO, .name = slice_str("apps")}), 0);
    const uint64_t apps = w.reply.attr.ino;
    assert_int_equal(order(KV_SERVICE_STOP, NULL), 0);
    run_for(3000);
    assert_int_equal(
        tool((struct kv_op){.code = KV_RENAME, .ino = apps, .name = db, .ino2 = apps, .name2 = slice_str("old")}), 0);
    assert_int_equal(tool((struct kv_op){.code = KV_VOLUME_CREATE, .ino = apps, .name = db}), 0);
    const uint64_t former = w.volume;
    w.volume = w.reply.attr.ino;
    run_for(15000);
    expect_state(KV_SERVICE_STOPPED, MACHINES);
    assert_true(slice_eq(record().description.parts, slice_str(w.parts)));
    assert_int_equal(tool((struct kv_op){.code = KV_SERVICE_ORDER, .ino = former, .mode = KV_SERVICE_START}), -ESRCH);
    assert_int_equal(order(KV_SERVICE_START, NULL), 0);
    await_service(NULL, 10000);
    finish();
}

static int report(struct kv_service_machine machine)
{
    struct buf data = {0};
    kv_service_machine_encode(&machine, &data);
    const int status = tool(
        (struct kv_op){.code = KV_SERVICE_REPORT, .ino = w.volume, .name = slice_str("db"), .data = buf_slice(&data)});
    buf_free(&data);
    return status;
}

static void test_bad_reports_change_nothing(void **state)
{
    const struct machine *runner = start(9);
    const uint64_t stranger = 100;
    assert_int_equal(report((struct kv_service_machine){.id = id_of(runner)}), -ESTALE); /* from an older session */
    assert_int_equal(report((struct kv_service_machine){.id = stranger, .holder = 1, .state = KV_MACHINE_RUNNING}),
                     -ESTALE);
    assert_int_equal(report((struct kv_service_machine){.id = stranger, .state = KV_MACHINE_RUNNING}), -EINVAL);
    assert_int_equal(report((struct kv_service_machine){0}), -EINVAL);
    assert_int_equal(tool((struct kv_op){.code = KV_SERVICE_ORDER, .ino = w.volume, .mode = 9}), -EINVAL);
    assert_int_equal(tool((struct kv_op){.code = KV_SERVICE_ORDER, .ino = FS_ROOT_INO, .mode = KV_SERVICE_STOP}),
                     -ENODEV);
    expect_state(KV_SERVICE_RUNNING, MACHINES);
    for (uint64_t i = MACHINES; i <= KV_SERVICE_MACHINES_MAX; i++)
        assert_int_equal(report((struct kv_service_machine){.id = stranger + i}),
                         i < KV_SERVICE_MACHINES_MAX ? 0 : -EUSERS);
    assert_int_equal(report((struct kv_service_machine){.id = stranger + MACHINES, .state = KV_MACHINE_REMOVED}), 0);
    expect_state(KV_SERVICE_RUNNING, KV_SERVICE_MACHINES_MAX - 1);
    finish();
}

/* The stranger's mount stands for one that somebody has made by hand. */
static void test_foreign_mount_makes_the_service_missing(void **state)
{
    struct machine *stranger = next_to(start(11));
    for (struct machine *m = w.machines; m < w.machines + MACHINES; m++) power_off(m);
    snprintf(stranger->mount_name, sizeof stranger->mount_name, "laptop:/mnt");
    start_mount(stranger);
    run_for(TAKEOVER_MS);
    const struct kv_service service = record();
    assert_int_equal(kv_service_state(&service), KV_SERVICE_HELD);
    assert_true(kv_service_is_missing(&service));
    kill_mount(stranger);
    finish();
}

static void test_unfinished_add_is_down(void **state)
{
    start(12);
    for (struct machine *m = w.machines; m < w.machines + MACHINES; m++) power_off(m);
    run_for(2 * CONTENDER_TTL_MS);
    assert_int_equal(report((struct kv_service_machine){.id = 100, .state = KV_MACHINE_ADDING}), 0);
    expect_state(KV_SERVICE_DOWN, 0);
    finish();
}

/* ---- the description, links, checks and drains ---- */

static int set_description(const char *settings, uint32_t mode)
{
    return tool((struct kv_op){.code = KV_SERVICE_DESCRIBE,
                               .ino = w.volume,
                               .name = slice_str(settings),
                               .data = slice_str(w.parts),
                               .mode = mode});
}

static void expect_difference(const struct machine *m, const char *text)
{
    const struct kv_service service = record();
    assert_true(slice_eq(kv_service_find(&service, id_of(m))->difference, slice_str(text)));
}

static void test_machine_with_old_parts_does_not_take_over(void **state)
{
    struct machine *runner = start(13), *next = next_to(runner);
    upgrade_parts(runner, 1);
    expect_difference(runner, "");
    expect_difference(next, "lacks part db@1, and has part db@0");
    power_off(runner);
    run_for(SETTLE_MS);
    expect_state(KV_SERVICE_DOWN, MACHINES - 1);
    copy_parts(next);
    assert_ptr_equal(await_service(NULL, 5000), next);
    finish();
}

static void test_only_an_admin_changes_the_settings(void **state)
{
    struct machine *runner = start(14), *next = next_to(runner);
    assert_int_equal(set_description("address 2\n", KV_SERVICE_UNLESS_DESCRIBED), -EEXIST);
    assert_int_equal(set_description("", 0), -EINVAL);
    assert_int_equal(set_description("address 2\n", 0), 0);
    strcpy(next->address, "address 2\n");
    const struct kv_service_description forged = {slice_str("address 2\n"), slice_str("part forged\n")};
    assert_int_equal(report((struct kv_service_machine){.id = 100, .has_details = true, .description = forged}), 0);
    run_for(30000);
    assert_ptr_equal(answering(), runner);
    expect_difference(runner, "lacks address 2, and has address 1");
    expect_difference(next, "");
    power_off(runner);
    assert_ptr_equal(await_service(runner, TAKEOVER_MS), next);
    finish();
}

/* A contender of 0.14.0 sends no details, and takes no unfinished volume. */
static bool old_contender_may_take_it(void)
{
    struct kv_service service = record();
    const bool is_able = kv_machine_is_able(kv_service_find(&service, 100));
    assert_false(service.is_unfinished);
    assert_int_equal(tool((struct kv_op){.code = KV_SERVICE_LIST, .name = slice_str("/apps/db")}), 0);
    assert_true(kv_service_decode(buf_slice(&w.data), &service));
    assert_int_equal(service.is_unfinished, !is_able);
    return is_able;
}

static void test_old_contender_takes_only_an_unchanged_service(void **state)
{
    for (unsigned by_admin = 0; by_admin < 2; by_admin++) {
        struct machine *runner = start(23);
        assert_int_equal(report((struct kv_service_machine){.id = 100}), 0);
        assert_true(old_contender_may_take_it());
        if (by_admin) assert_int_equal(set_description("address 2\n", 0), 0);
        if (!by_admin) upgrade_parts(runner, 1);
        assert_false(old_contender_may_take_it());
        finish();
    }
}

static void test_cluster_of_previous_release_has_no_details(void **state)
{
    struct machine *runner = start_at(15, LEVEL_FLOOR);
    assert_false(record().has_details);
    assert_int_equal(report((struct kv_service_machine){.id = 100, .has_details = true}), -EINVAL);
    assert_int_equal(order(KV_SERVICE_DRAIN, runner), -EINVAL);
    assert_int_equal(set_description("address 2\n", 0), -EOPNOTSUPP);
    power_off(runner);
    await_service(runner, TAKEOVER_MS);
    finish();
}

static void test_dead_link_moves_it_only_to_a_better_machine(void **state)
{
    struct machine *runner = start(16), *spare = next_to(runner);
    runner->state.dead_link = "it has no link";
    run_for(5000);
    runner->state.dead_link = NULL;
    run_for(20000);
    assert_ptr_equal(answering(), runner);

    for (struct machine *m = w.machines; m < w.machines + MACHINES; m++) m->state.dead_link = "it has no link";
    run_for(60000);
    assert_ptr_equal(answering(), runner);
    assert_int_equal(runner->starts, 1);
    const struct kv_service service = record();
    assert_true(slice_eq(kv_service_runner(&service)->fault, slice_str("it has no link")));
    spare->state.dead_link = NULL;
    assert_ptr_equal(await_service(runner, 5000), spare);
    finish();
}

static void test_hung_service_is_killed_and_moves_each_time(void **state)
{
    struct machine *runner = start(17);
    for (unsigned hangs = 1; hangs <= MACHINES + 1; hangs++) {
        const unsigned kills = totals.kills;
        run_for(2 * CHECK_MS);
        runner->is_hung = true;
        run_for(2 * CHECK_MS);
        expect_state(KV_SERVICE_RUNNING, MACHINES);
        runner = await_service(runner, 30000);
        assert_int_equal(totals.kills, kills + 1);
    }
    finish();
}

static void test_move_of_a_hung_service_kills_it(void **state)
{
    struct machine *runner = start(24);
    for (unsigned checks = 0; checks < 2; checks++) {
        const unsigned kills = totals.kills;
        run_for(2 * CHECK_MS);
        runner->is_hung = true;
        run_for(checks * (CHECK_MS + 1000));
        assert_int_equal(order(KV_SERVICE_MOVE, next_to(runner)), 0);
        runner = await_service(runner, checks ? 30000 : 310000);
        assert_int_equal(totals.kills, kills + 1);
    }
    finish();
}

static void test_check_that_fails_everywhere_leaves_it_running(void **state)
{
    struct machine *first = start(18);
    run_for(2 * CHECK_MS);
    for (struct machine *m = w.machines; m < w.machines + MACHINES; m++) m->is_misjudged = true;
    const struct machine *second = await_service(first, 30000);
    run_for(240000); /* It may be recovering. */
    assert_ptr_equal(answering(), second);
    run_for(900000);
    for (struct machine *m = w.machines; m < w.machines + MACHINES; m++) assert_int_equal(m->starts, 1);
    const struct kv_service service = record();
    assert_true(slice_eq(kv_service_runner(&service)->fault, slice_str("its check fails")));
    finish();
}

static void test_outage_is_no_failed_check(void **state)
{
    struct machine *runner = start(19);
    run_for(2 * CHECK_MS);
    sim_end_all(w.cluster, SIM_POWER_CUT);
    runner->is_misjudged = true;
    run_for(60000);
    sim_start_all(w.cluster);
    await_service(NULL, 20000);
    run_for(CHECK_MS);
    runner->is_misjudged = false;
    run_for(30000);
    assert_ptr_equal(answering(), runner);
    assert_int_equal(runner->starts, 1);
    finish();
}

static void test_drain_lasts_until_it_is_undone(void **state)
{
    struct machine *drained = start(20);
    assert_int_equal(order(KV_SERVICE_DRAIN, drained), 0);
    await_service(drained, 5000);
    for (struct machine *m = w.machines; m < w.machines + MACHINES; m++) power_off(m);
    boot(drained);
    run_for(SETTLE_MS);
    expect_state(KV_SERVICE_DOWN, 1);
    assert_int_equal(drained->starts, 1);
    assert_int_equal(order(KV_SERVICE_UNDRAIN, drained), 0);
    await_service(NULL, 5000);

    /* The last machine keeps the service. */
    assert_int_equal(order(KV_SERVICE_DRAIN, drained), 0);
    run_for(30000);
    assert_ptr_equal(answering(), drained);
    finish();
}

static void test_only_frequent_failures_move_it(void **state)
{
    struct contender_strikes rare = {0}, frequent = {.failures = 7};
    for (uint64_t n = 1; n < 10; n++) assert_false(contender_keeps_failing(&rare, n, n * 601 * NS_PER_S));
    for (uint64_t n = 0; n <= 3; n++)
        assert_int_equal(contender_keeps_failing(&frequent, 7 + n, n * 599 * NS_PER_S), n == 3);
}

int main(void)
{
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_cut_off_machine_freezes_and_is_killed),
        cmocka_unit_test(test_unused_outage_ends_nothing),
        cmocka_unit_test(test_successor_waits_for_a_machine_that_hangs),
        cmocka_unit_test(test_hung_mount_freezes_its_service),
        cmocka_unit_test(test_orders),
        cmocka_unit_test(test_move_to_a_dead_machine_returns),
        cmocka_unit_test(test_hopeless_service_is_down_and_does_not_spin),
        cmocka_unit_test(test_idle_service_only_keeps_its_sessions),
        cmocka_unit_test(test_held_volume_keeps_its_path),
        cmocka_unit_test(test_stop_outlasts_a_swap_of_volumes),
        cmocka_unit_test(test_bad_reports_change_nothing),
        cmocka_unit_test(test_foreign_mount_makes_the_service_missing),
        cmocka_unit_test(test_unfinished_add_is_down),
        cmocka_unit_test(test_machine_with_old_parts_does_not_take_over),
        cmocka_unit_test(test_only_an_admin_changes_the_settings),
        cmocka_unit_test(test_old_contender_takes_only_an_unchanged_service),
        cmocka_unit_test(test_cluster_of_previous_release_has_no_details),
        cmocka_unit_test(test_dead_link_moves_it_only_to_a_better_machine),
        cmocka_unit_test(test_hung_service_is_killed_and_moves_each_time),
        cmocka_unit_test(test_move_of_a_hung_service_kills_it),
        cmocka_unit_test(test_check_that_fails_everywhere_leaves_it_running),
        cmocka_unit_test(test_outage_is_no_failed_check),
        cmocka_unit_test(test_drain_lasts_until_it_is_undone),
        cmocka_unit_test(test_only_frequent_failures_move_it),
        cmocka_unit_test(test_one_machine_answers_under_faults),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
