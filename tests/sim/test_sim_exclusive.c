/* Three machines compete for one volume with exclusive mounts, while they and the servers fail. Each mount appends
 * records with the number of its tenure to one file. These properties are checked:
 *
 * - A mount gets the volume only after the session of the previous one has ended.
 * - No record follows one of a later tenure, and every synced record is in the file.
 * - No mount sees the file without a record that was synced before it asked.
 * - A mount keeps the volume if nobody asks for it, and a mount that responds keeps it in any case.
 * - The volume of a dead machine passes within 15 s, and a waiting mount holds no deleted file.
 *
 * Law 13 is checked in the same file. An ordinary mount and a command keep appending to it, and a rollback, which may
 * be killed, appends a few records and then a last one.
 *
 * - No other record lies between two of one holder.
 * - No mount's record follows that of a rollback, unless that was its last. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "mount/cache/cache.h"
#include "kv/exclusive.h"
#include "kv/handover.h"
#include "kv/lock/table.h"
#include "kv/store/session.h"
#include "sim/cluster.h"

enum { MACHINES = 3, SERVERS = 3, SEEDS = 6, ROUNDS = 8, STEP_MS = 100, TAKEOVER_MS = 15000, RECORD_BYTES = 8 };

/* The upper half of a record is the tenure of its holder, or 0. These bits of the lower half mark those of a rollback.
 */
enum { OF_ROLLBACK = 1 << 30, LAST_OF_ROLLBACK = 1 << 29, ROLLBACK_RECORDS = 3 };

struct machine {
    unsigned process;
    enum { OFF, WAITING, SERVING, ENDED } state;
    struct kv_client *client;
    struct kv_takeover *takeover;
    struct cache *cache;
    struct kv_locks *locks;
    struct kv_published published;
    int refusal; /* of its last takeover */
    uint32_t tenure;
    struct kv_call call;
    bool busy;
    uint8_t record[RECORD_BYTES];
    uint64_t written_size; /* of the file after its last write */
    uint64_t due_size;     /* what its GETATTR must show at least */
};

static struct {
    struct sim_cluster *cluster;
    struct machine machines[MACHINES];
    struct machine intruder, command; /* The first is an ordinary mount. */
    struct kv_heartbeat *heartbeat;   /* of the command */
    struct kv_call append;            /* of the tool */
    bool intrudes;
    struct kv_client *tool;
    struct kv_reply reply; /* to the tool; its data is in `data` */
    struct buf data;
    bool writeback;
    uint64_t volume, file, holder_session, synced_size;
    uint32_t tenure, serial;
    struct buf synced; /* u64 offset and u64 record */
} w;

static struct {
    unsigned takeovers, ends, restarts, refusals, sleeps, intrusions, refused_intrusions, rollbacks, killed_rollbacks;
} totals;

static uint32_t below(uint32_t n) { return (uint32_t)prng_below(&w.cluster->rng, n); }

static struct kv_client *connect_client(unsigned process, struct kv_client_config config)
{
    const char *addrs[SERVERS];
    for (unsigned i = 0; i < SERVERS; i++) addrs[i] = w.cluster->servers[i].addr;
    config.addrs = addrs;
    config.naddrs = SERVERS;
    config.seed = prng_u64(&w.cluster->rng);
    config.trace = &w.cluster->trace;
    return kv_client_new(sim_net_door(w.cluster->net, process), sim_clock(w.cluster->world, process), &config);
}

/* ---- a client that is no mount ---- */

static void on_tool_reply(struct kv_call *call, const struct kv_reply *reply)
{
    w.reply = *reply;
    buf_clear(&w.data);
    put_bytes(&w.data, reply->data);
    call->done = NULL;
}

static bool is_done(void *call) { return ((struct kv_call *)call)->done == NULL; }

static int call_through(struct kv_client *client, struct kv_op op)
{
    struct kv_call call = {.op = op, .done = on_tool_reply};
    kv_call(client, &call);
    if (!sim_wait(w.cluster, is_done, &call, 60000)) sim_fail(w.cluster, "%s got no reply", kv_code_name(op.code));
    return w.reply.status;
}

static int tool(struct kv_op op) { return call_through(w.tool, op); }

/* ---- a mount, as mount/ and daemon/ assemble it ---- */

static bool on_invalidate(void *arg, uint64_t ino) { return true; }
static void on_lost_change(void *arg, uint64_t ino) {}
static void ignore(void *arg) {}
static bool is_wanted(void *arg) { return true; }
static void on_lost_lock(void *arg, uint32_t pid, uint64_t handle) {}
static void send_change(void *m, struct kv_call *call) { kv_call(((struct machine *)m)->client, call); }
static void cancel_change(void *m, struct kv_call *call) { kv_cancel(((struct machine *)m)->client, call); }

static void on_session_lost(void *arg)
{
    struct machine *m = arg;
    if (m->state != SERVING || !kv_locks_session_lost(m->locks)) return;
    m->state = ENDED;
    totals.ends++;
    sim_kill(w.cluster->world, m->process);
}

static void start_process(struct machine *m, bool is_successor)
{
    sim_start(w.cluster->world, m->process);
    const struct kv_client_config config = {.name = "machine",
                                            .mount = !is_successor,
                                            .mount_mode = KV_MOUNT | (w.writeback ? KV_MOUNT_WRITEBACK : 0),
                                            .session_lost = on_session_lost,
                                            .arg = m};
    m->client = connect_client(m->process, config);
}

static void stop_process(struct machine *m)
{
    m->state = OFF;
    sim_kill(w.cluster->world, m->process);
    if (m->takeover) kv_takeover_cancel(m->takeover);
    kv_locks_free(m->locks);
    if (m->cache) cache_free(m->cache);
    kv_client_free(m->client);
    *m = (struct machine){.process = m->process, .published = m->published, .tenure = m->tenure, .refusal = m->refusal};
}

static void start_serving(struct machine *m)
{
    struct clock *clock = sim_clock(w.cluster->world, m->process);
    const struct cache_hooks hooks = {.invalidate = on_invalidate, .lost = on_lost_change, .shrunk = ignore};
    m->state = SERVING;
    m->cache =
        cache_new(clock, m->client, &(struct cache_config){.bytes = MIB, .writeback = w.writeback, .hooks = hooks});
    m->locks = kv_locks_new(&(struct kv_locks_config){.clock = clock,
                                                      .client = m->client,
                                                      .send = send_change,
                                                      .cancel = cancel_change,
                                                      .confirmed = ignore,
                                                      .lost = on_lost_lock,
                                                      .arg = m});
}

static void check_previous_session(uint64_t session)
{
    const int leader = sim_leader(w.cluster);
    struct kv__session row;
    if (leader < 0) return;
    const struct omap *map = kv_server_map(w.cluster->servers[leader].kv);
    const bool has_applied_it = kv__session_load(map, session, &row);
    if (has_applied_it && kv__session_load(map, w.holder_session, &row))
        sim_fail(w.cluster, "two mounts have the volume");
}

static void on_takeover(void *arg, const struct kv_takeover_result *result)
{
    struct machine *m = arg;
    m->takeover = NULL;
    m->refusal = result->status;
    m->state = ENDED;
    if (result->status == -EAGAIN)
        assert_true(slice_eq(result->use.holder, slice_str(m == &w.command || !w.heartbeat ? "machine" : "command")));
    if (result->status == -EUCLEAN) assert_true(slice_eq(result->use.advice, slice_str("repeat it")));
    if (result->status < 0) return;
    assert_int_equal(result->volume, w.volume);
    check_previous_session(kv_client_session(m->client));
    w.holder_session = kv_client_session(m->client);
    m->tenure = ++w.tenure;
    if (m == &w.command) {
        w.heartbeat = kv_heartbeat_start(sim_clock(w.cluster->world, m->process), m->client);
        return;
    }
    m->published = (struct kv_published){0};
    kv_client_publish(m->client, &m->published);
    start_serving(m);
    kv_locks_keep_volume(m->locks, w.volume);
    totals.takeovers++;
}

static void mount_volume(struct machine *m, uint64_t wait_ms)
{
    stop_process(m);
    start_process(m, false);
    m->state = WAITING;
    m->takeover = kv_takeover_start(&(struct kv_takeover_config){.clock = sim_clock(w.cluster->world, m->process),
                                                                 .client = m->client,
                                                                 .path = "/db/sub",
                                                                 .wait_ns = wait_ms * NS_PER_MS,
                                                                 .is_wanted = is_wanted,
                                                                 .done = on_takeover,
                                                                 .arg = m});
}

/* It does nothing while a crash would lose write-back changes, and so end the mount. */
static void crash_and_restart(struct machine *m)
{
    if (m->state != SERVING || cache_log_uncommitted(m->cache, "")) return;
    const struct kv_position position = {m->published.session, m->published.next_seq, kv_client_level(m->client)};
    stop_process(m);
    start_process(m, true);
    kv_client_publish(m->client, &m->published);
    start_serving(m);
    kv_client_continue(m->client, &position);
    kv_locks_keep_volume(m->locks, w.volume);
    kv_locks_reclaim(m->locks, false);
    cache_unpause(m->cache);
    totals.restarts++;
}

/* ---- its program, which ignores errors ---- */

static void on_synced(struct kv_call *call, const struct kv_reply *reply)
{
    struct machine *m = call->arg;
    m->busy = false;
    if (m->state != SERVING || reply->status < 0) return;
    put_u64(&w.synced, m->written_size - RECORD_BYTES);
    put_u64(&w.synced, load_u64(m->record));
    w.synced_size = max_u64(w.synced_size, m->written_size);
}

static void on_written(struct kv_call *call, const struct kv_reply *reply)
{
    struct machine *m = call->arg;
    m->busy = m->state == SERVING && reply->status >= 0 && below(2);
    if (!m->busy) return;
    m->written_size = reply->attr.size;
    m->call = (struct kv_call){.op.ino = w.file, .done = on_synced, .arg = m};
    cache_sync(m->cache, &m->call);
}

static void on_size(struct kv_call *call, const struct kv_reply *reply)
{
    struct machine *m = call->arg;
    m->busy = false;
    if (m->state == SERVING && reply->status >= 0 && reply->attr.size < m->due_size)
        sim_fail(w.cluster, "the mount of tenure %u has served an old state", m->tenure);
}

static void use_volume(struct machine *m)
{
    if (m->state != SERVING || m->busy || !sim_runs(w.cluster->world, m->process)) return;
    m->busy = true;
    m->due_size = w.synced_size;
    store_u64(m->record, (uint64_t)m->tenure << 32 | ++w.serial);
    const struct kv_op append = {
        .code = KV_WRITE, .ino = w.file, .flags = KV_AT_END, .data = slice_of(m->record, RECORD_BYTES)};
    m->call = (struct kv_call){.op = append, .done = on_written, .arg = m};
    if (below(2)) m->call = (struct kv_call){.op = {.code = KV_GETATTR, .ino = w.file}, .done = on_size, .arg = m};
    cache_call(m->cache, &m->call);
}

/* ---- other writers ---- */

static void on_intruded(struct kv_call *call, const struct kv_reply *reply)
{
    call->done = NULL;
    totals.intrusions += reply->status >= 0;
    totals.refused_intrusions += reply->status == (call == &w.append ? -EBUSY : -EROFS);
}

static struct kv_op append_of(const uint8_t record[RECORD_BYTES])
{
    return (struct kv_op){.code = KV_WRITE, .ino = w.file, .flags = KV_AT_END, .data = slice_of(record, RECORD_BYTES)};
}

static void intrude(void)
{
    struct machine *m = &w.intruder;
    if (!w.intrudes || below(4)) return;
    struct kv_call *call = below(4) ? &m->call : &w.append;
    if (call->done || !sim_runs(w.cluster->world, m->process)) return;
    *call = (struct kv_call){.op = append_of(m->record), .done = on_intruded};
    if (call == &w.append)
        kv_call(w.tool, call);
    else
        cache_call(m->cache, call);
}

static void start_intruder(void)
{
    stop_process(&w.intruder);
    start_process(&w.intruder, false);
    assert_int_equal(call_through(w.intruder.client, (struct kv_op){.code = KV_SESSION_KEEP}), 0);
    start_serving(&w.intruder);
    w.intrudes = true;
}

static void work(uint64_t ms)
{
    for (uint64_t end = sim_ms(w.cluster) + ms; sim_ms(w.cluster) < end; sim_sleep(w.cluster, 1 + below(2 * STEP_MS))) {
        for (struct machine *m = w.machines; m < w.machines + MACHINES; m++) use_volume(m);
        intrude();
    }
}

/* Returns how long it took. */
static uint64_t await_takeover(const struct machine *m)
{
    const uint64_t began = sim_ms(w.cluster);
    while (m->state == WAITING && sim_ms(w.cluster) < began + 60000) work(1);
    return sim_ms(w.cluster) - began;
}

/* ---- faults ---- */

static void silence(const struct machine *m, bool pauses)
{
    if (pauses) return sim_pause(w.cluster->world, m->process, true);
    for (unsigned server = 0; server < SERVERS; server++) {
        sim_cut(w.cluster->net, server, m->process, true);
        sim_cut(w.cluster->net, m->process, server, true);
    }
}

static void hurt_leader(void)
{
    const int leader = sim_leader(w.cluster);
    if (leader >= 0 && below(2))
        sim_server_end(w.cluster, (unsigned)leader, SIM_POWER_CUT);
    else if (leader >= 0)
        sim_isolate(w.cluster, (unsigned)leader, true);
}

static void heal(void)
{
    sim_start_all(w.cluster);
    sim_join(w.cluster);
    for (struct machine *m = w.machines; m < w.machines + MACHINES; m++)
        if (m->state == SERVING || m->state == WAITING) sim_pause(w.cluster->world, m->process, false);
    work(8000);
}

static struct machine *other_than(const struct machine *m)
{
    return &w.machines[((unsigned)(m - w.machines) + 1 + below(MACHINES - 1)) % MACHINES];
}

static void expect_to_serve(const struct machine *m, const char *after)
{
    const uint64_t size = w.synced_size;
    work(5000);
    if (m->state != SERVING || w.synced_size == size) sim_fail(w.cluster, "the mount does not work after %s", after);
}

static struct machine *lose_machine(struct machine *holder)
{
    struct machine *next = other_than(holder);
    silence(holder, below(2));
    if (below(2)) hurt_leader();
    mount_volume(next, 0);
    const uint64_t ms = await_takeover(next);
    if (ms > TAKEOVER_MS) sim_fail(w.cluster, "the takeover needed %llu ms", (unsigned long long)ms);
    expect_to_serve(next, "its takeover");
    heal();
    if (holder->state != ENDED) sim_fail(w.cluster, "a mount has outlived the loss of its volume");
    return next;
}

static void fail_without_rival(struct machine *holder)
{
    const bool sleeps = below(2);
    if (sleeps)
        silence(holder, below(2));
    else
        sim_end_all(w.cluster, SIM_POWER_CUT);
    if (sleeps && below(2)) assert_int_equal(tool((struct kv_op){.code = KV_GETATTR, .ino = w.file}), 0);
    work(below(2) ? 70000 : below(20000));
    totals.sleeps += sleeps;
    heal();
    crash_and_restart(holder);
    expect_to_serve(holder, "a fault during which nobody asked");
}

static void ask_in_vain(struct machine *holder)
{
    struct machine *rival = other_than(holder);
    mount_volume(rival, 0);
    work(below(6000));
    if (below(2)) hurt_leader();
    crash_and_restart(holder);
    await_takeover(rival);
    assert_int_equal(rival->refusal, -EAGAIN);
    totals.refusals++;
    heal();
    expect_to_serve(holder, "a refused takeover");
}

/* Two rivals ask while the holder is silent for about the limit, so any of the three may win. */
static struct machine *race(struct machine *holder)
{
    struct machine *winner = NULL;
    silence(holder, below(2));
    for (struct machine *m = w.machines; m < w.machines + MACHINES; m++)
        if (m != holder) mount_volume(m, below(15000));
    work(8000 + below(5000));
    if (below(2)) hurt_leader();
    work(below(1500));
    if (sim_runs(w.cluster->world, holder->process)) crash_and_restart(holder);
    heal();
    for (struct machine *m = w.machines; m < w.machines + MACHINES; m++) await_takeover(m);
    work(3000);
    for (struct machine *m = w.machines; m < w.machines + MACHINES; m++) {
        if (m->state == SERVING && winner) sim_fail(w.cluster, "two mounts are still serving");
        if (m->state == SERVING) winner = m;
    }
    if (winner) return winner;
    /* The rivals were refused by the holder's last sign of life, which came too late to stop its eviction. */
    mount_volume(holder, 0);
    await_takeover(holder);
    return holder;
}

/* ---- a rollback ---- */

static void stop_command(void)
{
    kv_heartbeat_stop(w.heartbeat);
    w.heartbeat = NULL;
    stop_process(&w.command);
}

/* Returns the status of its takeover. */
static int start_command(void)
{
    struct machine *m = &w.command;
    stop_command();
    sim_start(w.cluster->world, m->process);
    m->client = connect_client(m->process, (struct kv_client_config){.name = "command"});
    m->state = WAITING;
    m->takeover = kv_takeover_start(&(struct kv_takeover_config){.clock = sim_clock(w.cluster->world, m->process),
                                                                 .client = m->client,
                                                                 .volume = w.volume,
                                                                 .is_wanted = is_wanted,
                                                                 .done = on_takeover,
                                                                 .arg = m});
    if (await_takeover(m) > TAKEOVER_MS) sim_fail(w.cluster, "a dead holder has blocked a command");
    return m->refusal;
}

static int mark(const char *advice)
{
    return call_through(w.command.client,
                        (struct kv_op){.code = KV_VOLUME_MARK, .ino = w.volume, .data = slice_str(advice)});
}

static int replace_a_file(uint32_t kind)
{
    store_u64(w.command.record, (uint64_t)w.command.tenure << 32 | kind | ++w.serial);
    return call_through(w.command.client, append_of(w.command.record));
}

static void begin_rollback(void)
{
    assert_int_equal(start_command(), 0);
    assert_int_equal(mark("repeat it"), 0);
    for (unsigned i = 0; i < ROLLBACK_RECORDS; i++) {
        assert_int_equal(replace_a_file(OF_ROLLBACK), 0);
        work(below(1500));
    }
}

/* The holder dies, and another machine waits for the volume during the whole rollback. */
static struct machine *roll_back(struct machine *holder)
{
    struct machine *next = other_than(holder);
    stop_process(holder);
    begin_rollback();
    mount_volume(next, 600000);
    if (below(2)) hurt_leader();
    if (below(2)) {
        stop_command();
        work(below(2) ? 70000 : 15000);
        begin_rollback();
        totals.killed_rollbacks++;
    }
    assert_int_equal(replace_a_file(OF_ROLLBACK | LAST_OF_ROLLBACK), 0);
    assert_int_equal(mark(""), 0);
    stop_command();
    await_takeover(next);
    heal();
    expect_to_serve(next, "a rollback");
    totals.rollbacks++;
    return next;
}

/* The intruder gets write-back while nobody holds the volume, and may be silent when the next holder comes. */
static struct machine *leave_to_intruder(struct machine *holder)
{
    struct machine *next = other_than(holder);
    struct buf data = {0};
    stop_process(holder);
    assert_int_equal(start_command(), 0);
    assert_int_equal(call_through(w.command.client, kv_op_volume_release(w.volume, &data)), 0);
    w.holder_session = 0;
    buf_free(&data);
    stop_command();
    work(5000);
    if (below(2)) silence(&w.intruder, false);
    work(1500);
    mount_volume(next, 0);
    await_takeover(next);
    expect_to_serve(next, "a time without a holder");
    heal();
    return next;
}

/* ---- runs ---- */

static struct machine *start(uint64_t seed)
{
    struct sim_options options;
    sim_options_default(&options, seed);
    options.title = "exclusive mounts";
    memset(&w, 0, sizeof w);
    w.cluster = sim_cluster_new(&options);
    w.writeback = seed % 2;
    sim_start_all(w.cluster);
    w.tool = connect_client(SIM_CLIENT_PROC + MACHINES, (struct kv_client_config){0});
    assert_int_equal(tool(kv_op_volume_create(FS_ROOT_INO, slice_str("db"), &(struct fs_volume){0}, 0, 0)), 0);
    w.volume = w.reply.attr.ino;
    assert_int_equal(tool((struct kv_op){.code = KV_MKNOD, .ino = w.volume, .name = slice_str("sub"), .mode = S_IFDIR}),
                     0);
    assert_int_equal(
        tool((struct kv_op){.code = KV_MKNOD, .ino = w.volume, .name = slice_str("rows"), .mode = S_IFREG}), 0);
    w.file = w.reply.attr.ino;
    for (unsigned i = 0; i < MACHINES; i++) w.machines[i].process = SIM_CLIENT_PROC + i;
    w.intruder.process = SIM_CLIENT_PROC + MACHINES + 1;
    w.command.process = SIM_CLIENT_PROC + MACHINES + 2;
    mount_volume(w.machines, 0);
    await_takeover(w.machines);
    expect_to_serve(w.machines, "its start");
    return w.machines;
}

static void check_one_writer(void)
{
    uint64_t previous = 0; /* the last record of a holder */
    bool has_intrusion = false;
    for (size_t at = 0; at < w.data.n; at += RECORD_BYTES) {
        const uint64_t record = load_u64(w.data.p + at), tenure = record >> 32;
        if (!tenure) {
            has_intrusion = true;
            continue;
        }
        if (tenure < previous >> 32) sim_fail(w.cluster, "a former holder has written at offset %zu", at);
        if (tenure == previous >> 32 && has_intrusion) sim_fail(w.cluster, "law 13: two writers before offset %zu", at);
        if (!(record & OF_ROLLBACK) && (previous & (OF_ROLLBACK | LAST_OF_ROLLBACK)) == OF_ROLLBACK)
            sim_fail(w.cluster, "law 13: a mount has written after half a rollback, at offset %zu", at);
        previous = record;
        has_intrusion = false;
    }
}

static void check_file_and_stop(void)
{
    if (w.intruder.client) stop_process(&w.intruder);
    for (struct machine *m = w.machines; m < w.machines + MACHINES; m++) stop_process(m);
    assert_true(tool((struct kv_op){.code = KV_READ, .ino = w.file, .len = MIB}) >= 0);
    check_one_writer();
    for (struct reader in = reader_of(buf_slice(&w.synced)); reader_left(&in);) {
        const uint64_t at = get_u64(&in), record = get_u64(&in);
        if (at >= w.data.n || load_u64(w.data.p + at) != record) sim_fail(w.cluster, "a synced record is lost");
    }
    kv_client_free(w.tool);
    buf_free(&w.data);
    buf_free(&w.synced);
    sim_cluster_free(w.cluster);
}

static void run(uint64_t seed)
{
    struct machine *holder = start(seed);
    start_intruder();
    for (unsigned round = 0; round < ROUNDS; round++) {
        const uint32_t kind = below(9);
        if (kind == 0) fail_without_rival(holder);
        if (kind == 1) ask_in_vain(holder);
        if (kind > 1 && kind < 6) holder = kind < 4 ? lose_machine(holder) : race(holder);
        if (kind >= 6) holder = kind < 8 ? roll_back(holder) : leave_to_intruder(holder);
    }
    check_file_and_stop();
}

static void test_one_writer_under_faults(void **state)
{
    sim_seeds(1, SEEDS, run);
    if (sim_seed_count(SEEDS) < SEEDS) return;
    assert_true(totals.takeovers > SEEDS && totals.ends && totals.restarts && totals.refusals && totals.sleeps);
    assert_true(totals.intrusions && totals.refused_intrusions && totals.killed_rollbacks);
}

static void test_waiting_mount_releases_deleted_files(void **state)
{
    struct machine *holder = start(2), *rival = holder + 1;
    mount_volume(rival, 600000);
    work(10000);
    assert_int_equal(call_through(holder->client, (struct kv_op){.code = KV_TMPFILE, .ino = w.volume, .mode = S_IFREG}),
                     0);
    assert_int_equal(
        tool((struct kv_op){.code = KV_MKNOD, .ino = FS_ROOT_INO, .name = slice_str("f"), .mode = S_IFREG}), 0);
    assert_int_equal(tool((struct kv_op){.code = KV_UNLINK, .ino = FS_ROOT_INO, .name = slice_str("f")}), 0);
    work(1000);
    assert_int_equal(tool((struct kv_op){.code = KV_OWED, .off = kv_client_session(holder->client)}), 0);
    assert_int_equal(w.data.n, 2 * sizeof(uint64_t));
    assert_int_equal(tool((struct kv_op){.code = KV_OWED, .off = kv_client_session(rival->client)}), 0);
    assert_int_equal(w.data.n, 0);
    check_file_and_stop();
}

static void test_no_restore_under_a_sleeping_holder(void **state)
{
    silence(start(2), true);
    work(70000);
    assert_int_equal(tool((struct kv_op){.code = KV_UNLINK, .ino = w.volume, .name = slice_str("rows")}), -EBUSY);
    assert_int_equal(tool((struct kv_op){.code = KV_LINK, .ino = w.file, .ino2 = w.volume, .name = slice_str("new")}),
                     -EBUSY);
    check_file_and_stop();
}

/* Another mount has been delegated the volume's locks, and does not return them. */
static void test_a_recall_is_no_grant(void **state)
{
    struct machine *next = start(2), *delegate = next + 1;
    const struct kv_op close = {.code = KV_SESSION_CLOSE};
    struct buf lock = {0};
    assert_int_equal(call_through(next->client, close), 0);
    stop_process(delegate);
    start_process(delegate, false);
    kv_volume_lock_encode(&lock);
    const struct kv_op request = {
        .code = KV_LOCK, .ino = w.volume, .mode = LOCK_SET, .flags = LOCK_DELEGATE, .data = buf_slice(&lock)};
    assert_int_equal(call_through(delegate->client, request), 0);
    buf_free(&lock);
    mount_volume(next, 0);
    work(2000);
    assert_int_equal(next->state, WAITING);
    assert_int_equal(call_through(delegate->client, close), 0);
    await_takeover(next);
    expect_to_serve(next, "the end of the delegation");
    check_file_and_stop();
}

/* Archives and old logs mark an exclusive volume with the attribute. */
static void test_the_attribute_sets_the_option(void **state)
{
    start(2);
    const struct slice name = slice_str(KV_EXCLUSIVE_XATTR);
    const struct kv_op ask = {.code = KV_GETXATTR, .ino = w.volume, .name = name};
    assert_int_equal(tool(ask), -ENODATA);
    assert_int_equal(tool((struct kv_op){.code = KV_SETXATTR, .ino = w.volume, .name = name}), 0);
    assert_int_equal(tool((struct kv_op){.code = KV_REMOVEXATTR, .ino = w.volume, .name = name}), 0);
    assert_int_equal(tool(ask), 0);
    assert_int_equal(tool((struct kv_op){.code = KV_VOLUME_LIST}), 0);
    struct reader in = reader_of(buf_slice(&w.data));
    struct kv_volume listed;
    assert_true(kv_volume_next(&in, &listed));
    assert_int_equal(listed.volume.id, w.volume);
    assert_true(listed.volume.exclusive);
    check_file_and_stop();
}

static uint64_t committed_size(void)
{
    assert_int_equal(tool((struct kv_op){.code = KV_PEEK, .ino = w.file}), 0);
    return w.reply.attr.size;
}

/* Returns the committed size once the intruder, which is cut off, has a change that only it knows. */
static uint64_t leave_unsent_change(struct machine *holder)
{
    stop_process(holder);
    assert_int_equal(start_command(), 0);
    assert_int_equal(call_through(w.command.client, (struct kv_op){.code = KV_SESSION_CLOSE}), 0);
    stop_command();
    start_intruder();
    w.intrudes = false;
    for (unsigned i = 0; i < 20; i++) {
        if (i == 19) silence(&w.intruder, false);
        w.intruder.call = (struct kv_call){.op = append_of(w.intruder.record), .done = on_intruded};
        cache_call(w.intruder.cache, &w.intruder.call);
        sim_sleep(w.cluster, 100);
    }
    assert_true(cache_log_uncommitted(w.intruder.cache, "") > 0);
    return committed_size();
}

/* The new holder touches nothing, so only its takeover can have ended the lease. */
static void test_late_write_back_is_rescued(void **state)
{
    const uint64_t size = leave_unsent_change(start(1));
    cache_set_root(w.intruder.cache, w.volume);
    assert_int_equal(start_command(), 0);
    heal();
    assert_int_equal(committed_size(), size);
    assert_int_equal(cache_log_uncommitted(w.intruder.cache, ""), 0);
    assert_int_equal(tool((struct kv_op){.code = KV_LOOKUP, .ino = FS_ROOT_INO, .name = slice_str("lost+found")}), 0);
    assert_int_equal(w.reply.attr.size, 1);
    stop_command();
    check_file_and_stop();
}

static void test_command_keeps_its_hold_or_stops_writing(void **state)
{
    struct machine *holder = start(2), *rival = holder + 1;
    assert_int_equal(start_command(), -EAGAIN);
    stop_command();
    stop_process(holder);
    assert_int_equal(start_command(), 0);
    mount_volume(rival, 30000);
    await_takeover(rival);
    assert_int_equal(rival->refusal, -EAGAIN);
    assert_int_equal(mark("repeat it"), 0);
    assert_int_equal(tool((struct kv_op){.code = KV_VOLUME_MARK, .ino = w.volume}), -EBUSY);
    assert_int_equal(replace_a_file(OF_ROLLBACK), 0);
    silence(&w.command, false);
    work(70000);
    heal();
    mount_volume(rival, 0);
    await_takeover(rival);
    assert_int_equal(rival->refusal, -EUCLEAN);
    for (unsigned i = 0; i < 2; i++) assert_int_equal(replace_a_file(OF_ROLLBACK), QE_SESSION);
    assert_int_equal(mark(""), QE_SESSION);
    stop_command();
    check_file_and_stop();
}

static void test_held_volume_is_not_removed_or_shared(void **state)
{
    start(2);
    const struct slice db = slice_str("db"), label = slice_str("trusted.quorumfs.claim");
    const struct kv_op refused[] = {
        {.code = KV_RENAME, .ino = FS_ROOT_INO, .name = db, .ino2 = FS_ROOT_INO, .name2 = slice_str("removed")},
        {.code = KV_VOLUME_DELETE, .ino = FS_ROOT_INO, .name = db},
        {.code = KV_VOLUME_EXCLUSIVE, .ino = w.volume, .flags = FS_VOLUME_EXCLUSIVE},
        {.code = KV_SETATTR, .ino = w.volume, .flags = FS_SET_MODE},
        {.code = KV_SETXATTR, .ino = w.volume, .name = slice_str("user.note")},
        {.code = KV_SETXATTR, .ino = w.file, .name = label},
        {.code = KV_TMPFILE, .ino = w.volume, .mode = S_IFREG},
        {.code = KV_PUT, .name = slice_str("db/sub/new/key")},
        {.code = KV_DELETE, .name = slice_str("db/rows")},
    };
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++) assert_int_equal(tool(refused[i]), -EBUSY);
    assert_int_equal(tool((struct kv_op){.code = KV_SETXATTR, .ino = w.volume, .name = label}), 0);
    assert_int_equal(tool((struct kv_op){.code = KV_PUT, .name = slice_str("outside")}), 0);
    check_file_and_stop();
}

static void test_demotion_ends_the_mount(void **state)
{
    struct machine *holder = start(2);
    assert_int_equal(tool((struct kv_op){.code = KV_STANDBY_DEMOTE, .name = slice_str("0123456789abcdef")}), 0);
    work(3000);
    assert_int_equal(holder->state, ENDED);
    mount_volume(holder, 0);
    await_takeover(holder);
    assert_int_equal(holder->refusal, -EROFS);
    check_file_and_stop();
}

int main(void)
{
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_one_writer_under_faults),
        cmocka_unit_test(test_waiting_mount_releases_deleted_files),
        cmocka_unit_test(test_no_restore_under_a_sleeping_holder),
        cmocka_unit_test(test_a_recall_is_no_grant),
        cmocka_unit_test(test_the_attribute_sets_the_option),
        cmocka_unit_test(test_late_write_back_is_rescued),
        cmocka_unit_test(test_command_keeps_its_hold_or_stops_writing),
        cmocka_unit_test(test_held_volume_is_not_removed_or_shared),
        cmocka_unit_test(test_demotion_ends_the_mount),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
