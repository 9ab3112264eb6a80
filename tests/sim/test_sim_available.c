/* df on a mount falls only when something is written or capacity is given up, and all of its figure can be used.
 *
 * The test keeps its own list of the files and of what protects them, and compares that with the replies to statfs. */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "kv/proto/repack.h"
#include "kv/server/server.h"
#include "kv/server/space/space.h"
#include "kv/space/place.h"
#include "kv/space/shortage.h"
#include "kv/store/snapshots/named.h"
#include "raft/log/stores/store_change.h"
#include "sim/codec.h"
#include "sim/scene.h"
#include "sim/stores.h"

enum { SEGMENT = 128 * KIB, WRITE_BYTES = 15000, FILE_BYTES = 80 * WRITE_BYTES, DISK_BYTES = 40 * MIB };
enum { SERVERS = 3, FILES_MAX = 64, KEPT_MAX = 12, STEPS = 40, PATIENCE_MS = 60000, OUT_AFTER_S = 120 };
/* A member's capacity follows its open and spare segments. */
enum { NOISE = 4 * SEGMENT };
enum { LARGE_SEGMENT = 4 * SEGMENT };
enum { PAYLOAD_BYTES = 48 * KIB }; /* Such writes go to payload segments, which are freed without compaction. */

struct party {
    unsigned proc;
    struct kv_client *client;
    struct kv_call call, release;
    int status; /* 1 until the reply */
    uint64_t ino;
    struct buf reply, owed;
    bool releasing, asked_again;
    uint64_t open; /* a file that it does not release */
};

static struct {
    struct sim_cluster *c;
    struct party a, b, backup; /* A does all the work, and B is another mount. */
    struct prng rng;
    uint64_t live, in_manual; /* a bit for each file */
    unsigned next;
    uint64_t empty; /* the figure without any file */
    bool b_is_paused, backup_runs, has_manual;
} w;

#define REQUIRE(condition) ((condition) ? (void)0 : sim_fail(w.c, "line %d: %s", __LINE__, #condition))

/* ---- the clients ---- */

static void list_owed(void *arg);

static void released(struct kv_call *call, const struct kv_reply *reply)
{
    struct party *p = call->arg;
    p->releasing = false;
    if (p->asked_again) list_owed(p);
}

static void listed(struct kv_call *call, const struct kv_reply *reply)
{
    struct party *p = call->arg;
    buf_clear(&p->owed);
    for (struct reader in = reader_of(reply->data); reader_left(&in);) {
        uint64_t ino = get_u64(&in);
        if (ino != p->open) put_u64(&p->owed, ino);
    }
    if (!p->owed.n) return released(call, reply);
    p->release = (struct kv_call){.op = {.code = KV_RELEASE, .data = buf_slice(&p->owed)}, .done = released, .arg = p};
    kv_call(p->client, &p->release);
}

static void list_owed(void *arg)
{
    struct party *p = arg;
    p->asked_again = p->releasing;
    if (p->releasing) return;
    p->releasing = true;
    p->release =
        (struct kv_call){.op = {.code = KV_OWED, .off = kv_client_session(p->client)}, .done = listed, .arg = p};
    kv_call(p->client, &p->release);
}

static void replied(struct kv_call *call, const struct kv_reply *reply)
{
    struct party *p = call->arg;
    p->status = reply->status < 0 ? reply->status : 0;
    p->ino = reply->attr.ino;
    buf_clear(&p->reply);
    put_bytes(&p->reply, reply->data);
}

static void start_call(struct party *p, struct kv_op op)
{
    p->status = 1;
    p->call = (struct kv_call){.op = op, .done = replied, .arg = p};
    kv_call(p->client, &p->call);
}

static int ask(struct party *p, struct kv_op op)
{
    start_call(p, op);
    REQUIRE(sim_wait(w.c, scene_answered, &p->status, PATIENCE_MS));
    return p->status;
}

static void run(struct kv_op op)
{
    if (ask(&w.a, op))
        sim_fail(w.c, "operation %u at offset %llu fails: %s", op.code, (unsigned long long)op.off,
                 err_text(w.a.status));
}

static void attach(struct party *p, unsigned number, bool mount)
{
    const char *addrs[SERVERS] = {w.c->servers[0].addr, w.c->servers[1].addr, w.c->servers[2].addr};
    const struct kv_client_config config = {.addrs = addrs,
                                            .naddrs = SERVERS,
                                            .mount = mount,
                                            .mount_mode = mount ? KV_MOUNT : 0,
                                            .seed = number,
                                            .compress = sim_compress,
                                            .owed = list_owed,
                                            .arg = p};
    p->proc = SIM_CLIENT_PROC + number;
    if (!sim_alive(w.c->world, p->proc)) sim_start(w.c->world, p->proc);
    p->client = kv_client_new(sim_net_door(w.c->net, p->proc), sim_clock(w.c->world, p->proc), &config);
    REQUIRE(ask(p, (struct kv_op){.code = KV_RELEASE}) == 0);
}

static void detach(struct party *p)
{
    sim_kill(w.c->world, p->proc);
    p->asked_again = false;
    kv_client_free(p->client);
    buf_free(&p->reply);
    buf_free(&p->owed);
}

static uint64_t now_ms(void) { return sim_now(w.c->world) / NS_PER_MS; }

static struct kv_statfs figures_in(uint64_t dir)
{
    struct kv_statfs out;
    run((struct kv_op){.code = KV_VOLUME_STATFS, .ino = dir});
    REQUIRE(kv_statfs_decode(buf_slice(&w.a.reply), &out) == 0);
    return out;
}

static uint64_t df(void) { return figures_in(FS_ROOT_INO).avail; }

static const struct fs *leader_fs(void)
{
    df();
    return &w.c->servers[sim_leader(w.c)].kv->store->fs;
}

static void attach_all(uint32_t copies)
{
    attach(&w.a, 0, true);
    attach(&w.b, 1, true);
    attach(&w.backup, 2, false);
    const struct kv_copies settings = {.copies = copies, .min = 1, .out_after_s = OUT_AFTER_S};
    run(kv_op_copies_set(&settings, KV_COPIES_SET_ALL));
    sim_sleep(w.c, 4000);
    w.empty = df();
}

static void begin_as(struct sim_options o, uint32_t copies, unsigned stores)
{
    o.n = o.members = SERVERS;
    w = (typeof(w)){.c = sim_cluster_new(&o)};
    prng_seed(&w.rng, o.seed);
    for (struct sim_server *s = w.c->servers; s < w.c->servers + SERVERS; s++) {
        sim_disk_capacity(s->disk, stores ? DISK_BYTES / 2 : DISK_BYTES);
        for (unsigned i = 0; i < stores; i++) sim_server_add_store(s, DISK_BYTES / stores);
    }
    sim_start_all(w.c);
    attach_all(copies);
    REQUIRE(w.empty > DISK_BYTES / 4 * 3);
}

static void begin_with(uint64_t seed, const char *title, uint32_t copies, unsigned stores, uint32_t segment)
{
    struct sim_options o = scene_options(seed, title);
    o.node.log.segment_bytes = segment;
    if (segment > SEGMENT) o.node.log.tight_bytes = segment / 4; /* Compaction then starts late, as on a large disk. */
    begin_as(o, copies, stores);
}

static void begin(uint64_t seed, const char *title, uint32_t copies) { begin_with(seed, title, copies, 0, SEGMENT); }

static void end(void)
{
    detach(&w.a);
    detach(&w.b);
    detach(&w.backup);
    sim_cluster_free(w.c);
}

/* ---- files and snapshots ---- */

static struct kv_op on_name(enum kv_code code, const char *name)
{
    return (struct kv_op){.code = code, .ino = FS_ROOT_INO, .name = slice_str(name), .mode = S_IFREG};
}

static uint64_t create(const char *name)
{
    run(on_name(KV_MKNOD, name));
    return w.a.ino;
}

/* Returns the longest time that one write has taken. */
static uint64_t fill_by(uint64_t ino, uint64_t bytes, uint64_t step)
{
    static const uint8_t data[PAYLOAD_BYTES] = {1};
    uint64_t longest_ms = 0;
    for (uint64_t off = 0; off < bytes; off += step) {
        uint64_t began = now_ms();
        struct slice part = slice_of(data, min_u64(step, bytes - off));
        run((struct kv_op){.code = KV_WRITE, .ino = ino, .off = off, .data = part});
        longest_ms = max_u64(longest_ms, now_ms() - began);
    }
    return longest_ms;
}

static uint64_t fill(uint64_t ino, uint64_t bytes) { return fill_by(ino, bytes, WRITE_BYTES); }

static const char *name_of(unsigned file)
{
    static char name[16];
    snprintf(name, sizeof name, "f%u", file);
    return name;
}

static uint64_t kept_files(void) { return (uint64_t)__builtin_popcountll(w.live | w.in_manual); }

static void add_file(void)
{
    if (w.next == FILES_MAX || kept_files() >= KEPT_MAX) return;
    fill(create(name_of(w.next)), FILE_BYTES);
    w.live |= UINT64_C(1) << w.next++;
}

static void remove_oldest(void)
{
    if (!w.live) return;
    run(on_name(KV_UNLINK, name_of((unsigned)__builtin_ctzll(w.live))));
    w.live &= w.live - 1;
}

/* Without a day of history, all of df's figure can be used. */
static void schedule(uint32_t every_s, uint32_t keep)
{
    struct buf data = {0};
    run((struct kv_op){.code = KV_WHEN_FULL_SET, .mode = KV_WHEN_FULL_DELETE});
    kv_schedule_encode(&(struct kv_schedule){.every_s = every_s, .keep = {[KV_SNAPSHOT_EVERY] = keep}}, &data);
    run((struct kv_op){.code = KV_SNAPSHOT_SCHEDULE, .data = buf_slice(&data)});
    buf_free(&data);
}

static void toggle_manual_snapshot(void)
{
    run(on_name(w.has_manual ? KV_SNAPSHOT_DELETE : KV_SNAPSHOT_CREATE, "manual"));
    w.has_manual = !w.has_manual;
    w.in_manual = w.has_manual ? w.live : 0;
}

/* ---- the property ---- */

/* The log's overhead and the slack take a part of each byte that is freed. */
static void check_figure(void)
{
    uint64_t kept = kept_files() * FILE_BYTES, shown = df();
    if (shown + kept + NOISE < w.empty || shown + kept / 10 * 8 > w.empty + NOISE)
        sim_fail(w.c, "df shows %llu of %llu bytes while the cluster keeps %llu", (unsigned long long)shown,
                 (unsigned long long)w.empty, (unsigned long long)kept);
}

static void watch(uint64_t ms)
{
    for (uint64_t until = now_ms() + ms; now_ms() < until; sim_sleep(w.c, 200)) check_figure();
}

static unsigned any_server(void) { return (unsigned)prng_between(&w.rng, 0, SERVERS - 1); }

static void restart(unsigned server)
{
    sim_server_end(w.c, server, SIM_KILLED);
    watch(8000);
    remove_oldest();
    check_figure();
    sim_server_start(w.c, server);
    watch(3000);
}

static void restart_leader(void) { restart((unsigned)sim_leader(w.c)); }
static void restart_any(void) { restart(any_server()); }

static void restart_all_but_one(void)
{
    unsigned late = any_server();
    sim_end_all(w.c, SIM_KILLED);
    for (unsigned i = 0; i < SERVERS; i++)
        if (i != late) sim_server_start(w.c, i);
    watch(8000);
    sim_server_start(w.c, late);
    watch(3000);
}

static void toggle_other_mount(void)
{
    w.b_is_paused = !w.b_is_paused;
    sim_pause(w.c->world, w.b.proc, w.b_is_paused);
    if (!w.b_is_paused) sim_sleep(w.c, 2000); /* Until it has released its files, they may be open. */
}

static void toggle_backup(void)
{
    w.backup_runs = !w.backup_runs;
    REQUIRE(ask(&w.backup, (struct kv_op){.code = w.backup_runs ? KV_SNAPSHOT_OPEN : KV_SESSION_CLOSE}) == 0);
    if (w.backup_runs) return;
    detach(&w.backup);
    w.backup = (struct party){0};
    attach(&w.backup, 2, false);
}

static void idle(void) { watch(3000); }

static void end_passing_states(void)
{
    if (w.b_is_paused) toggle_other_mount();
    if (w.backup_runs) toggle_backup();
    watch(10000);
}

static uint32_t copies_for(uint64_t seed) { return (const uint32_t[]){KV_COPIES_AUTO, 2, KV_COPIES_ALL}[seed % 3]; }

static void follows_only_what_is_kept(uint64_t seed)
{
    static void (*const steps[])(void) = {add_file,
                                          add_file,
                                          add_file,
                                          add_file,
                                          remove_oldest,
                                          remove_oldest,
                                          idle,
                                          restart_leader,
                                          restart_any,
                                          toggle_backup,
                                          toggle_other_mount,
                                          restart_all_but_one,
                                          toggle_manual_snapshot};
    struct sim_options o = scene_options(seed, __func__);
    o.node.log.segment_bytes = LARGE_SEGMENT; /* Compaction cannot pack smaller segments as tightly as df assumes. */
    begin_as(o, copies_for(seed), 0);
    schedule(5, 20);
    for (unsigned i = 0; i < STEPS; i++) {
        steps[prng_between(&w.rng, 0, sizeof steps / sizeof *steps - 1)]();
        check_figure();
    }
    end_passing_states();
    uint64_t offered = df(), file = create("all");
    if (seed % 2) run((struct kv_op){.code = KV_FALLOCATE, .ino = file, .len = offered});
    fill(file, offered);
    REQUIRE(df() < offered / 6);
    end();
}

/* ---- the property on a nearly full cluster ----
 *
 * A seed chooses the disks, the copies and how files were deleted. No maintenance may then lower df, refuse a write or
 * cost a snapshot. In the end, the cluster enters a lasting state, and must take a file of the size that df shows. */

enum layout { PLAIN_DISKS, DATA_DISKS, SHARED_DISK, ONE_LARGE_MACHINE, LAYOUTS };
enum ending { AS_IT_IS, PART_GIVEN_UP, IMAGE_OVERWRITTEN, CACHE_FILLED, ENDINGS };
enum { SPARE = SERVERS, MAINTENANCE_STEPS = 3, PHOTO_BYTES = PAYLOAD_BYTES, SORTED_OUT = 18 };
enum { MACHINE_BYTES = 256 * MIB };
enum { COMPACTING_MS = 10000 }; /* A member that has made space for missing data goes on compacting for a while. */

static struct {
    enum layout layout;
    unsigned servers;
    uint32_t copies;
    uint64_t noise;
    uint64_t floor;          /* what df showed before the maintenance */
    uint64_t state, cache;   /* a file that is overwritten all the time, and a volume without snapshots */
    struct sim_server *weak; /* the server whose disks are changed, or that fails */
    unsigned store;          /* its store that is in use */
    bool repairs;            /* The copies of a missing disk are being replaced, which may take all space. */
} m;

static uint64_t expired(void)
{
    df();
    return kv__named_summary(w.c->servers[sim_leader(w.c)].kv->store).expired;
}

static void begin_layout(uint64_t seed, const char *title, enum layout layout, uint32_t copies)
{
    struct sim_options o = scene_options(seed, title);
    m = (typeof(m)){.layout = layout, .copies = copies};
    const bool is_alone = m.layout == ONE_LARGE_MACHINE;
    m.servers = o.members = is_alone ? 1 : SERVERS;
    o.n = SERVERS + 1;
    o.node.log.segment_bytes = is_alone ? MIB : LARGE_SEGMENT;
    o.node.log.tight_bytes = o.node.log.segment_bytes / 2;
    m.noise = 4ULL * o.node.log.segment_bytes;
    w = (typeof(w)){.c = sim_cluster_new(&o)};
    prng_seed(&w.rng, seed);
    m.weak = &w.c->servers[prng_below(&w.rng, m.servers)];
    for (struct sim_server *s = w.c->servers; s < w.c->servers + o.n; s++) {
        const bool has_store = m.layout == DATA_DISKS || is_alone;
        sim_disk_capacity(s->disk, has_store ? DISK_BYTES / 4 : DISK_BYTES);
        if (has_store) sim_server_add_store(s, is_alone ? MACHINE_BYTES : DISK_BYTES);
    }
    if (m.layout == SHARED_DISK) {
        sim_disk_capacity(m.weak->disk, 2ULL * DISK_BYTES);
        sim_disk_occupy(m.weak->disk, DISK_BYTES + DISK_BYTES / 3);
    }
    for (unsigned i = 0; i < m.servers; i++) sim_server_start(w.c, i);
    attach_all(copies);
}

/* Scheduled snapshots keep the deleted files, which are neighbors or lie scattered. */
static void fill_and_sort_out(void)
{
    const bool scatters = m.layout == ONE_LARGE_MACHINE; /* The margin of df would hide them on small disks. */
    const unsigned files = (unsigned)(w.empty / 100 * (scatters ? 97 : 80) / PHOTO_BYTES);
    m.state = create("state");
    run(kv_op_volume_create(FS_ROOT_INO, slice_str("cache"), &(struct fs_volume){.no_snapshots = true}, 0, 0));
    m.cache = w.a.ino;
    for (unsigned file = 0; file < files; file++) fill_by(create(name_of(file)), PHOTO_BYTES, PHOTO_BYTES);
    schedule(3600, 2);
    sim_sleep(w.c, 2000);
    for (unsigned file = 0; file < files; file++)
        if (scatters ? file % SORTED_OUT == 0 : file < files / 4) run(on_name(KV_UNLINK, name_of(file)));
    sim_sleep(w.c, 32000); /* A missing disk is also ignored because its node has just started. */
}

static void work_for(uint64_t ms)
{
    for (uint64_t until = now_ms() + ms; now_ms() < until; sim_sleep(w.c, 250)) {
        const uint64_t shown = df();
        if (shown + m.noise < m.floor)
            sim_fail(w.c, "maintenance has lowered df from %llu to %llu", (unsigned long long)m.floor,
                     (unsigned long long)shown);
        static const uint8_t data[KIB] = {1};
        const int err = ask(&w.a, (struct kv_op){.code = KV_WRITE, .ino = m.state, .data = {data, sizeof data}});
        REQUIRE(!err || (err == -ENOSPC && m.repairs));
        REQUIRE(expired() == 0);
    }
}

static bool is_listed(const char *path, enum log_disk_state state)
{
    const struct log_disk *disks;
    for (uint32_t i = log_disks(node_log(m.weak->node), &disks); i-- > 0;)
        if (strcmp(disks[i].path, path) == 0) return disks[i].state == state;
    return false;
}

static void work_until_listed(unsigned store, enum log_disk_state state)
{
    for (uint64_t until = now_ms() + PATIENCE_MS; !is_listed(sim_store_path(store), state); work_for(1))
        REQUIRE(now_ms() < until);
}

static void replace_disk(void)
{
    struct sim_stores *stores = m.weak->stores;
    if (!stores || stores->n == SIM_STORES_MAX) return;
    const unsigned old = m.store++;
    struct log *log = node_log(m.weak->node);
    sim_server_add_store(m.weak, m.layout == DATA_DISKS ? DISK_BYTES : MACHINE_BYTES);
    sim_store_touch(&stores->places[m.store], LOG_STORE_NEW);
    log_store_add(log, (struct log_store_dir){sim_store_path(m.store), &stores->places[m.store].door});
    work_until_listed(m.store, LOG_DISK_OK);
    sim_disk_slow(stores->disks[m.store], 20);
    sim_store_touch(&stores->places[old], LOG_STORE_RETIRE);
    work_until_listed(old, LOG_DISK_RETIRED);
    sim_disk_slow(stores->disks[m.store], 1);
    stores->unlisted[old] = true;
    while (is_listed(sim_store_path(old), LOG_DISK_RETIRED)) {
        log_store_remove(log, sim_store_path(old));
        work_for(1);
    }
}

static void unplug_disk(void)
{
    m.weak->stores->places[m.store].mounted = NULL;
    work_until_listed(m.store, LOG_DISK_MISSING);
}

static void unplug_disk_briefly(void)
{
    if (m.layout != DATA_DISKS) return;
    m.repairs = true;
    unplug_disk();
    work_for(15000);
    m.weak->stores->places[m.store].mounted = m.weak->stores->disks[m.store];
    work_until_listed(m.store, LOG_DISK_OK);
}

static void reboot(void)
{
    if (m.servers == 1) return;
    sim_server_end(w.c, m.weak->at, SIM_KILLED);
    work_for(8000);
    sim_server_start(w.c, m.weak->at);
}

static void change_members(enum node_change_what what, const struct sim_server *s)
{
    struct node_change change = {.what = what, .id = s->at + 1};
    struct buf why = {0};
    snprintf(change.addr, sizeof change.addr, "%s", s->addr);
    for (uint64_t until = now_ms() + PATIENCE_MS;; work_for(1)) {
        df();
        if (node_change(w.c->servers[sim_leader(w.c)].node, &change, &why) > 0) break;
        REQUIRE(now_ms() < until);
    }
    work_for(1000);
    buf_free(&why);
}

/* With `all`, a fourth member would change which majority has to have the space. */
static void add_member(void)
{
    if (m.servers != SERVERS || m.copies == KV_COPIES_ALL) return;
    m.servers++;
    sim_server_start(w.c, SPARE);
    change_members(NODE_CHANGE_ADD, &w.c->servers[SPARE]);
    change_members(NODE_CHANGE_PROMOTE, &w.c->servers[SPARE]);
}

static bool is_drained(void)
{
    struct kv_copies_status status;
    run((struct kv_op){.code = KV_COPIES_STATUS});
    REQUIRE(kv_copies_status_decode(buf_slice(&w.a.reply), &status) == 0);
    const struct kv_member_copies *member = kv_copies_member(&status, m.weak->at + 1);
    return !member->held_bytes && !member->last_copy_bytes && !status.moving_bytes;
}

static void replace_member(void)
{
    if (m.servers != SERVERS || m.copies == KV_COPIES_ALL) return;
    add_member();
    run(kv_op_member_drain(m.weak->at + 1, true));
    for (uint64_t until = now_ms() + PATIENCE_MS; !is_drained(); work_for(1)) REQUIRE(now_ms() < until);
    change_members(NODE_CHANGE_REMOVE, m.weak);
    sim_server_end(w.c, m.weak->at, SIM_KILLED);
    m.weak = &w.c->servers[SPARE];
    m.store = 0;
}

static void maintain(void)
{
    static void (*const steps[])(void) = {replace_disk, unplug_disk_briefly, reboot, add_member, replace_member};
    enum { KINDS = sizeof steps / sizeof *steps };
    const unsigned first = (unsigned)prng_below(&w.rng, KINDS);
    for (unsigned i = 0; i < MAINTENANCE_STEPS; i++) {
        m.floor = df();
        steps[(first + 2 * i) % KINDS]();
        work_for(12000);
        m.repairs = false;
    }
    m.floor = 0;
}

/* The guest's writes leave a quarter of each compressed block in use, so the image grows until it is rewritten. */
static void overwrite_compressed_image(void)
{
    enum { STRIDE = 16 * KIB, OVERWRITTEN = 12 * KIB, BLOCK = 64 * KIB };
    static uint8_t data[BLOCK];
    for (size_t i = 0; i < sizeof data; i++) data[i] = (uint8_t)(i / 4);
    run((struct kv_op){.code = KV_COMPRESSION_SET, .mode = 1});
    sim_sleep(w.c, 2000);
    run(on_name(KV_MKNOD, "probe")); /* Its reply tells the client of the setting. */
    struct kv_op write = on_name(KV_MKNOD, "image");
    write.ino = m.cache;
    run(write);
    write = (struct kv_op){.code = KV_WRITE, .ino = w.a.ino, .data = slice_of(data, BLOCK)};
    const uint64_t size = figures_in(m.cache).avail / 10 * 16 / BLOCK * BLOCK;
    run((struct kv_op){.code = KV_WHEN_FULL_SET, .mode = KV_WHEN_FULL_KEEP});
    for (; write.off < size && df() > m.noise; write.off += BLOCK) run(write);
    sim_sleep(w.c, 3000);
    const uint64_t end = write.off;
    m.floor = df();
    write.data.n = OVERWRITTEN;
    for (write.off = 0; write.off < end && ask(&w.a, write) == 0;) write.off += STRIDE;
    sim_sleep(w.c, 25000);
    REQUIRE(df() >= m.floor / 2);
    m.floor = 0;
    write.off = 0;
    run(write);
    run((struct kv_op){.code = KV_WHEN_FULL_SET, .mode = KV_WHEN_FULL_DELETE});
    run((struct kv_op){.code = KV_COMPRESSION_SET, .mode = 0});
    sim_sleep(w.c, 2000);
}

static void give_up_a_part(void)
{
    if (m.servers == 1) return;
    if (m.layout == DATA_DISKS)
        unplug_disk();
    else
        sim_server_end(w.c, m.weak->at, SIM_KILLED);
    sim_sleep(w.c, (OUT_AFTER_S + 20) * UINT64_C(1000));
}

static void use_all_of_df(uint64_t dir)
{
    const uint64_t offered = figures_in(dir).avail;
    struct kv_op op = on_name(KV_MKNOD, "all");
    op.ino = dir;
    if (offered) run(op);
    fill_by(w.a.ino, offered, PAYLOAD_BYTES);
    sim_sleep(w.c, 3000);
}

static void finish(enum ending ending)
{
    if (ending == PART_GIVEN_UP) give_up_a_part();
    if (ending == IMAGE_OVERWRITTEN) overwrite_compressed_image();
    if (ending == CACHE_FILLED) use_all_of_df(m.cache);
    REQUIRE(expired() == 0);
    use_all_of_df(FS_ROOT_INO);
    end();
}

static void keeps_its_word_when_nearly_full(uint64_t seed)
{
    begin_layout(seed, __func__, seed % LAYOUTS, copies_for(seed));
    fill_and_sort_out();
    if (m.layout != SHARED_DISK) maintain();
    finish(seed / LAYOUTS % ENDINGS);
}

/* The tests below fix one combination each, so that every run of this program has it. */

static void scattered_deletions_survive_a_new_disk_and_a_cache(uint64_t seed)
{
    begin_layout(seed, __func__, ONE_LARGE_MACHINE, KV_COPIES_AUTO);
    fill_and_sort_out();
    m.floor = df();
    replace_disk();
    finish(CACHE_FILLED);
}

static void an_unplugged_disk_and_a_new_member_lower_nothing(uint64_t seed)
{
    begin_layout(seed, __func__, DATA_DISKS, seed % 2 ? 2 : KV_COPIES_AUTO);
    fill_and_sort_out();
    m.floor = df();
    unplug_disk_briefly();
    add_member();
    work_for(5000);
    end();
}

static void a_disk_that_is_late_after_a_reboot_counts(uint64_t seed)
{
    begin_layout(seed, __func__, ONE_LARGE_MACHINE, KV_COPIES_AUTO);
    m.state = create("state");
    m.floor = df();
    sim_server_end(w.c, m.weak->at, SIM_KILLED);
    m.weak->stores->places[0].mounted = NULL;
    sim_server_start(w.c, m.weak->at);
    work_for(40000);
    sim_sleep(w.c, OUT_AFTER_S * UINT64_C(1000));
    REQUIRE(df() < DISK_BYTES);
    end();
}

static void writes_continue_without_a_shared_disk(uint64_t seed)
{
    begin_layout(seed, __func__, SHARED_DISK, KV_COPIES_AUTO);
    fill_and_sort_out();
    use_all_of_df(FS_ROOT_INO);
    REQUIRE(expired() == 0);
    end();
}

/* The two remaining members cannot hold all copies, so the repair takes a part of what the snapshots free. */
static void snapshots_yield_once_a_member_is_given_up(uint64_t seed)
{
    begin_layout(seed, __func__, PLAIN_DISKS, 2);
    fill_and_sort_out();
    give_up_a_part();
    use_all_of_df(FS_ROOT_INO);
    REQUIRE(expired() > 0);
    end();
}

/* Here the repair takes more than the margin of df could hide. */
static void a_repair_gets_the_space_of_snapshots_first(uint64_t seed)
{
    begin_layout(seed, __func__, PLAIN_DISKS, 2);
    fill_and_sort_out();
    fill_by(create("more"), DISK_BYTES / 10, PAYLOAD_BYTES);
    give_up_a_part();
    REQUIRE(df() > 0 && expired() == 0);
    REQUIRE(kv__place_lasting(w.c->servers[sim_leader(w.c)].kv->place).debt > 2 * m.noise);
    use_all_of_df(FS_ROOT_INO);
    end();
}

/* A recorder has deleted its files by df, and would otherwise fail until the schedule has expired the snapshots. */
static void snapshots_yield_to_files_that_have_settled(uint64_t seed)
{
    enum { SETTLING_MS = 310000 };
    begin_layout(seed, __func__, ONE_LARGE_MACHINE, KV_COPIES_AUTO);
    struct sim_disk *store = m.weak->stores->disks[0];
    const uint64_t ino = create("clip");
    fill_by(create("old"), MACHINE_BYTES / 8, PAYLOAD_BYTES);
    schedule(3600, 2);
    sim_sleep(w.c, 2000);
    run(on_name(KV_UNLINK, "old"));
    sim_sleep(w.c, 5000);
    sim_disk_occupy(store, sim_disk_room(store) - 16 * MIB);
    sim_sleep(w.c, (OUT_AFTER_S + 10) * UINT64_C(1000));

    static const uint8_t data[PAYLOAD_BYTES] = {1};
    struct kv_op write = {.code = KV_WRITE, .ino = ino, .data = {data, sizeof data}};
    while (ask(&w.a, write) == 0) write.off += sizeof data;
    REQUIRE(w.a.status == -ENOSPC && expired() == 0);
    run((struct kv_op){.code = KV_SETATTR, .ino = ino, .flags = FS_SET_SIZE});
    sim_sleep(w.c, SETTLING_MS);
    REQUIRE(df() > write.off && expired() == 0);
    use_all_of_df(FS_ROOT_INO);
    REQUIRE(expired() > 0);
    end();
}

static void a_full_cluster_repacks_an_image(uint64_t seed)
{
    begin_layout(seed, __func__, PLAIN_DISKS, KV_COPIES_ALL);
    fill_and_sort_out();
    overwrite_compressed_image();
    end();
}

/* The segments stay too dense to be compacted before their space is needed. */
static void deletions_end_the_shortage_of_a_member(uint64_t seed)
{
    unsigned files = 0;
    begin_layout(seed, __func__, PLAIN_DISKS, KV_COPIES_AUTO);
    for (unsigned i = 0; i < SERVERS; i++) sim_disk_capacity(w.c->servers[i].disk, 3ULL * DISK_BYTES);
    while (files % 8 || df() > 2 * m.noise) fill_by(create(name_of(files++)), PHOTO_BYTES, PHOTO_BYTES);
    /* The last files wait for the members' reports, without which df is exact only to m.noise. */
    for (; df(); sim_sleep(w.c, 500)) fill_by(create(name_of(files++)), PHOTO_BYTES, PHOTO_BYTES);
    sim_sleep(w.c, COMPACTING_MS);
    REQUIRE(shortage_of(node_own_report(m.weak->node), LARGE_SEGMENT, 0).level == SHORTAGE_LOW);
    for (unsigned file = 0; file < files; file += 9) run(on_name(KV_UNLINK, name_of(file)));
    sim_sleep(w.c, 3000);
    REQUIRE(sim_disk_room(m.weak->disk) < 3ULL * DISK_BYTES / 20);
    REQUIRE(shortage_of(node_own_report(m.weak->node), LARGE_SEGMENT, 0).level == SHORTAGE_NONE);
    end();
}

static unsigned fill_with_photos(unsigned file, uint64_t left_bytes)
{
    while (df() > left_bytes) fill_by(create(name_of(file++)), PHOTO_BYTES, PHOTO_BYTES);
    return file;
}

static bool some_member_lacks_data(void)
{
    for (unsigned i = 0; i < SERVERS; i++) {
        const struct node_report *report = node_own_report(w.c->servers[i].node);
        if (report->missing_bytes || !report->complete) return true;
    }
    return false;
}

static uint64_t short_bytes(void)
{
    struct kv_copies_status status;
    run((struct kv_op){.code = KV_COPIES_STATUS});
    REQUIRE(kv_copies_status_decode(buf_slice(&w.a.reply), &status) == 0);
    return status.short_bytes;
}

/* The leader's claim may be one report old. */
static void await_all_copies(void)
{
    const uint64_t until = now_ms() + PATIENCE_MS;
    for (sim_sleep(w.c, 3000); some_member_lacks_data(); sim_sleep(w.c, 1000)) {
        REQUIRE(short_bytes() || !some_member_lacks_data());
        REQUIRE(now_ms() < until);
    }
    sim_sleep(w.c, 2000);
    REQUIRE(short_bytes() == 0);
}

/* The others compact faster, so they commit data for which this member has yet to make space. */
static void a_slow_member_stores_all_of_a_burst(uint64_t seed)
{
    begin_layout(seed, __func__, PLAIN_DISKS, KV_COPIES_AUTO);
    for (unsigned i = 0; i < SERVERS; i++) sim_disk_capacity(w.c->servers[i].disk, 3ULL * DISK_BYTES);
    sim_sleep(w.c, 2000);
    sim_disk_slow(m.weak->disk, 1 + seed % 4);
    fill_with_photos(0, 2 * m.noise);
    await_all_copies();
    end();
}

/* Its segments are too dense to be compacted unless something needs their space. */
static void a_member_compacts_for_the_data_that_it_lacks(uint64_t seed)
{
    begin_layout(seed, __func__, PLAIN_DISKS, KV_COPIES_AUTO);
    const unsigned files = fill_with_photos(0, m.noise);
    await_all_copies();
    sim_server_end(w.c, m.weak->at, SIM_KILLED);
    for (unsigned file = 0; file < files; file += 6) run(on_name(KV_UNLINK, name_of(file)));
    sim_sleep(w.c, 3000);
    fill_with_photos(files, m.noise / 2);
    sim_server_start(w.c, m.weak->at);
    await_all_copies();
    end();
}

static struct kv_repack_result repack(uint64_t ino, uint32_t flags)
{
    struct kv_repack_result result;
    uint8_t inodes[sizeof ino];
    store_u64(inodes, ino);
    run((struct kv_op){.code = KV_REPACK_STEP, .flags = flags, .data = slice_of(inodes, sizeof inodes)});
    REQUIRE(kv_repack_decode(buf_slice(&w.a.reply), &result));
    return result;
}

/* The deletions leave dense segments. No write lacks space, so a wait for their compaction would never end. */
static void a_rewrite_uses_what_df_offers(uint64_t seed)
{
    enum { NEEDED = 2 * KV_DATA_MAX };
    unsigned files = 0;
    struct sim_options o = scene_options(seed, __func__);
    o.n = o.members = SERVERS;
    o.node.log.segment_bytes = LARGE_SEGMENT;
    o.node.log.tight_bytes = KV_DATA_MAX + LARGE_SEGMENT; /* As by default, compaction makes space for any one write. */
    w = (typeof(w)){.c = sim_cluster_new(&o)};
    for (unsigned i = 0; i < SERVERS; i++) sim_disk_capacity(w.c->servers[i].disk, 3ULL * DISK_BYTES);
    sim_start_all(w.c);
    attach_all(KV_COPIES_ALL);
    const uint64_t ino = create("text");
    fill_by(ino, PHOTO_BYTES, PHOTO_BYTES);
    while (files % 8 || df() > NEEDED - 2 * MIB) fill_by(create(name_of(files++)), PHOTO_BYTES, PHOTO_BYTES);
    run((struct kv_op){.code = KV_COMPRESSION_SET, .mode = 1});
    sim_sleep(w.c, COMPACTING_MS);
    REQUIRE(df() < NEEDED && repack(ino, 0).obstacle == KV_REPACK_SPACE);
    for (unsigned file = 0; file < files; file += 9) run(on_name(KV_UNLINK, name_of(file)));
    sim_sleep(w.c, 30000);
    REQUIRE(df() > NEEDED + MIB && kv__space_statfs(w.c->servers[sim_leader(w.c)].kv).avail < NEEDED);
    REQUIRE(repack(ino, KV_REPACK_DRY_RUN).obstacle == KV_REPACK_FREE);
    REQUIRE(repack(ino, 0).counts[KV_REPACK_REWRITTEN] == PHOTO_BYTES);
    end();
}

/* ---- single rules ---- */

static void add_files(unsigned count)
{
    while (count--) add_file();
}

static void remove_and_check(unsigned count)
{
    while (count--) {
        remove_oldest();
        check_figure();
    }
}

static void rises_despite_snapshots_a_backup_and_an_absent_mount(uint64_t seed)
{
    begin(seed, __func__, copies_for(seed));
    add_files(12);
    remove_and_check(3);
    toggle_backup();
    remove_and_check(3);
    REQUIRE(fs_pinned_bytes(leader_fs()) == 3ULL * FILE_BYTES);
    schedule(3600, 2);
    watch(2000);
    remove_and_check(3);
    REQUIRE(fs_snapshot_totals(leader_fs()).retained == 3ULL * FILE_BYTES);
    toggle_other_mount();
    remove_and_check(3);
    REQUIRE(fs_next_debtor(leader_fs(), 0));
    watch(70000);
    REQUIRE(!fs_next_debtor(leader_fs(), 0)); /* Its session has expired. */
    toggle_backup();
    watch(2000);
    REQUIRE(fs_pinned_bytes(leader_fs()) == 0);
    end();
}

static void protected_snapshots_free_nothing(uint64_t seed)
{
    begin(seed, __func__, copies_for(seed));
    add_files(4);
    toggle_manual_snapshot();
    add_files(4);
    schedule(3600, 2);
    watch(2000);
    remove_and_check(8);
    restart_all_but_one();
    uint64_t manual = w.in_manual;
    run((struct kv_op){.code = KV_WHEN_FULL_SET, .mode = KV_WHEN_FULL_KEEP});
    w.in_manual = (UINT64_C(1) << w.next) - 1;
    check_figure();
    run((struct kv_op){.code = KV_WHEN_FULL_SET, .mode = KV_WHEN_FULL_DELETE});
    w.in_manual = manual;
    check_figure();
    toggle_manual_snapshot();
    check_figure();
    end();
}

static void a_later_snapshot_keeps_no_removed_file(uint64_t seed)
{
    begin(seed, __func__, KV_COPIES_AUTO);
    add_files(4);
    schedule(3600, 2);
    watch(2000);
    toggle_other_mount();
    remove_and_check(4);
    toggle_manual_snapshot();
    check_figure();
    end_passing_states();
    REQUIRE(fs_snapshot_totals(leader_fs()).retained == 4ULL * FILE_BYTES);
    end();
}

static void an_absent_mount_frees_only_unshared_data(uint64_t seed)
{
    const uint64_t bytes = 4ULL * FILE_BYTES;
    begin(seed, __func__, KV_COPIES_AUTO);
    uint64_t original = create("original");
    fill(original, bytes);
    run((struct kv_op){.code = KV_COPY_RANGE, .ino = original, .ino2 = create("clone"), .len = bytes});
    run((struct kv_op){.code = KV_FALLOCATE, .ino = create("reserved"), .len = bytes});
    toggle_other_mount();
    sim_sleep(w.c, 3000);
    uint64_t before = df();
    run(on_name(KV_UNLINK, "clone"));
    assert_in_range(df(), before - NOISE, before + NOISE);
    run(on_name(KV_UNLINK, "original"));
    assert_in_range(df(), before + bytes / 10 * 8, before + bytes);
    run(on_name(KV_UNLINK, "reserved"));
    assert_in_range(df(), before + 2 * bytes / 10 * 8, before + 2 * bytes);
    end();
}

static void an_open_file_delays_one_call(uint64_t seed)
{
    begin(seed, __func__, KV_COPIES_AUTO);
    add_files(4);
    run(on_name(KV_LOOKUP, name_of(0)));
    w.b.open = w.a.ino;
    w.in_manual = 1;
    remove_oldest();
    uint64_t began = now_ms();
    check_figure();
    assert_in_range(now_ms() - began, 1000, 1200);
    began = now_ms();
    remove_and_check(3);
    assert_in_range(now_ms() - began, 0, 500);
    end();
}

static void a_member_counts_until_it_is_given_up(uint64_t seed)
{
    begin(seed, __func__, 2);
    sim_server_end(w.c, any_server(), SIM_KILLED);
    watch((OUT_AFTER_S - 5) * UINT64_C(1000));
    sim_sleep(w.c, 15000);
    assert_in_range(df(), w.empty / 10 * 6, w.empty / 10 * 7);
    end();
}

/* The other members are larger, so no guess would give the same figure. */
static void a_restart_forgets_no_capacity(uint64_t seed)
{
    begin(seed, __func__, 2);
    sim_disk_capacity(w.c->servers[0].disk, DISK_BYTES / 2);
    sim_sleep(w.c, 4000);
    w.empty = df();
    sim_end_all(w.c, SIM_KILLED);
    for (unsigned i = 1; i < SERVERS; i++) sim_server_start(w.c, i);
    watch(10000);
    end();
}

static void data_disks_count_through_restarts(uint64_t seed)
{
    begin_with(seed, __func__, copies_for(seed), 2, SEGMENT);
    add_files(4);
    restart_leader();
    restart_any();
    restart_all_but_one();
    unsigned late = any_server();
    struct sim_stores *stores = w.c->servers[late].stores;
    sim_server_end(w.c, late, SIM_KILLED);
    watch(2000);
    stores->places[0].mounted = NULL;
    sim_server_start(w.c, late);
    watch(10000);
    REQUIRE(node_own_report(w.c->servers[late].kv->node)->degraded);
    stores->places[0].mounted = stores->disks[0];
    watch(40000);
    end();
}

/* --repair-after has already passed for this member, so the second disk counts only because the node is starting. */
static void a_late_disk_counts_beside_a_dead_one(uint64_t seed)
{
    begin_with(seed, __func__, 2, 2, SEGMENT);
    const int leader = sim_leader(w.c);
    const struct sim_server *late = &w.c->servers[(leader + 1) % SERVERS];
    late->stores->places[0].mounted = NULL;
    sim_sleep(w.c, (OUT_AFTER_S + 10) * UINT64_C(1000));
    const uint64_t before = df();
    REQUIRE(before + NOISE < w.empty);
    sim_server_end(w.c, late->at, SIM_KILLED);
    sim_sleep(w.c, 2000);
    late->stores->places[1].mounted = NULL;
    sim_server_start(w.c, late->at);
    for (uint64_t until = now_ms() + 20000; now_ms() < until; sim_sleep(w.c, 200)) REQUIRE(df() + NOISE >= before);
    REQUIRE(node_own_report(late->node)->disk_bytes == DISK_BYTES / 2 && sim_leader(w.c) == leader);
    late->stores->places[1].mounted = late->stores->disks[1];
    sim_sleep(w.c, 20000);
    assert_in_range(df(), before - NOISE, before + NOISE);
    end();
}

/* It keeps the cluster 95 % full, so its new files need the space of snapshots again and again. */
static void a_recorder_pauses_briefly(uint64_t seed)
{
    unsigned oldest = 0, long_pauses = 0;
    begin(seed, __func__, copies_for(seed));
    schedule(2, 100);
    for (unsigned file = 0; file < 3 * w.empty / FILE_BYTES; file++) {
        while (df() < w.empty / 20 + FILE_BYTES) run(on_name(KV_UNLINK, name_of(oldest++)));
        const uint64_t pause_ms = fill(create(name_of(file)), FILE_BYTES);
        assert_in_range(pause_ms, 0, 3500);
        long_pauses += pause_ms > 1500;
        sim_sleep(w.c, 1000);
    }
    REQUIRE(kv__named_summary(w.c->servers[sim_leader(w.c)].kv->store).expired >= 5);
    assert_in_range(long_pauses, 0, 5); /* If a member has lately omitted data, the leader confirms the shortage. */
    end();
}

/* The other mount makes no call, but each removed file waits for its release. */
static void an_idle_mount_keeps_nothing_after_an_election(uint64_t seed)
{
    begin(seed, __func__, KV_COPIES_AUTO);
    for (unsigned file = 0; file < w.empty / FILE_BYTES; file++) fill(create(name_of(file)), FILE_BYTES);
    const unsigned former = (unsigned)sim_leader(w.c);
    if (seed % 2) {
        node_transfer(w.c->servers[former].kv->node, 0);
    } else {
        sim_server_end(w.c, former, SIM_KILLED);
        sim_sleep(w.c, 2000);
        sim_server_start(w.c, former);
    }
    sim_sleep(w.c, 2000);
    REQUIRE(sim_leader(w.c) != (int)former);
    for (unsigned file = 0; file < 8; file++) run(on_name(KV_UNLINK, name_of(file)));
    const uint64_t offered = df();
    REQUIRE(offered > 6 * FILE_BYTES);
    fill(create("new"), offered);
    end();
}

static void resume_b(struct timer *t) { sim_pause(w.c->world, w.b.proc, false); }

/* Each election follows within the time for which a write waits for the mount, which never returns. */
static void elections_do_not_restart_the_wait_for_a_mount(uint64_t seed)
{
    static const uint8_t data[WRITE_BYTES] = {1};
    begin(seed, __func__, KV_COPIES_AUTO);
    for (unsigned file = 0; file < w.empty / FILE_BYTES; file++) fill(create(name_of(file)), FILE_BYTES);
    REQUIRE(ask(&w.b, (struct kv_op){.code = KV_RELEASE}) == 0);
    sim_pause(w.c->world, w.b.proc, true);
    const uint64_t paused_ms = now_ms();
    for (unsigned file = 0; file < 8; file++) run(on_name(KV_UNLINK, name_of(file)));
    for (unsigned election = 0; election < 3; election++) {
        const int former = sim_leader(w.c);
        node_transfer(w.c->servers[former].kv->node, 0);
        sim_sleep(w.c, 1000);
        REQUIRE(sim_leader(w.c) != former);
        if (election < 2) sim_sleep(w.c, 8000);
    }
    const struct kv_op append = {
        .code = KV_WRITE, .ino = create("new"), .flags = KV_AT_END, .data = {data, sizeof data}};
    while (ask(&w.a, append) == 0) continue;
    assert_int_equal(w.a.status, -ENOSPC);
    assert_in_range(now_ms() - paused_ms, 25000, 38000);
    resume_b(NULL);
    end();
}

/* As after a power failure, nothing tells the idle mount that its leader is gone. */
static void a_write_waits_for_a_mount_to_find_the_new_leader(uint64_t seed)
{
    const bool returns = seed % 2;
    begin(seed, __func__, KV_COPIES_AUTO);
    for (unsigned file = 0; file < w.empty / FILE_BYTES; file++) fill(create(name_of(file)), FILE_BYTES);
    REQUIRE(ask(&w.b, (struct kv_op){.code = KV_RELEASE}) == 0); /* Its next keepalive is now 20 s away. */
    const unsigned former = (unsigned)sim_leader(w.c);
    sim_pause(w.c->world, w.b.proc, true);
    node_transfer(w.c->servers[former].kv->node, 0);
    sim_sleep(w.c, 1000);
    REQUIRE(sim_leader(w.c) != (int)former);
    const uint64_t elected_ms = now_ms();
    for (unsigned file = 0; file < 8; file++) run(on_name(KV_UNLINK, name_of(file)));
    const uint64_t offered = df(), ino = create("new");
    REQUIRE(offered > 6 * FILE_BYTES);
    struct timer wake = {.fire = resume_b};
    if (returns) {
        clock_arm(sim_clock(w.c->world, w.a.proc), &wake, clock_now(sim_clock(w.c->world, w.a.proc)) + 18 * NS_PER_S);
        REQUIRE(fill(ino, offered) > 10000);
    } else {
        static const uint8_t data[WRITE_BYTES] = {1};
        const struct kv_op append = {.code = KV_WRITE, .ino = ino, .flags = KV_AT_END, .data = {data, sizeof data}};
        while (ask(&w.a, append) == 0) continue;
        assert_int_equal(w.a.status, -ENOSPC);
        assert_in_range(now_ms() - elected_ms, 20000, 40000);
        resume_b(&wake);
    }
    end();
}

/* The snapshot frees a single segment, which is no more than the margin of a log that has been full. */
static void a_small_snapshot_makes_space_at_once(uint64_t seed)
{
    static const uint8_t data[PAYLOAD_BYTES] = {1};
    begin_with(seed, __func__, KV_COPIES_AUTO, 0, LARGE_SEGMENT);
    fill_by(create("old"), LARGE_SEGMENT + PAYLOAD_BYTES, PAYLOAD_BYTES);
    schedule(3600, 2);
    sim_sleep(w.c, 2000);
    run(on_name(KV_UNLINK, "old"));
    uint32_t id = leader_fs()->newest.id;
    run(kv_op_snapshot_hold(id));
    struct kv_op write = {.code = KV_WRITE, .ino = create("large"), .data = slice_of(data, sizeof data)};
    for (uint64_t before = 1; write.off != before; sim_sleep(w.c, 5000)) {
        before = write.off;
        while (ask(&w.a, write) == 0) write.off += sizeof data;
    }
    assert_int_equal(w.a.status, -ENOSPC);
    run(kv_op_snapshot_unhold(id));
    sim_sleep(w.c, 5000 + 300 * seed); /* to anywhere between two ticks */
    uint64_t began = now_ms();
    run(write);
    REQUIRE(!leader_fs()->newest.id);
    assert_in_range(now_ms() - began, 1, 600);
    end();
}

/* The margin that reservations need is open to plain writes. It does not grow with the disks. */
static void writes_end_a_few_segments_beyond_zero(uint64_t seed)
{
    static const uint8_t data[WRITE_BYTES] = {1};
    begin_with(seed, __func__, copies_for(seed), 0, LARGE_SEGMENT);
    for (unsigned i = 0; i < SERVERS; i++) sim_disk_capacity(w.c->servers[i].disk, (1 + seed % 2) * DISK_BYTES / 2);
    sim_sleep(w.c, 4000);
    for (unsigned file = 0; df() > 0; file++, sim_sleep(w.c, 1500)) fill(create(name_of(file)), df() / 2 + WRITE_BYTES);
    struct kv_op write = {.code = KV_WRITE, .ino = create("beyond"), .data = slice_of(data, sizeof data)};
    while (ask(&w.a, write) == 0) write.off += sizeof data;
    assert_int_equal(w.a.status, -ENOSPC);
    assert_in_range(write.off, 0, 5ULL * LARGE_SEGMENT);
    end();
}

/* Slow disks keep the logs full for a while after a deletion. */
static void dead_data_is_used_before_snapshots(uint64_t seed)
{
    static const uint8_t data[WRITE_BYTES] = {1};
    begin(seed, __func__, KV_COPIES_ALL);
    add_files(2);
    schedule(3600, 2);
    sim_sleep(w.c, 2000);
    remove_and_check(2);
    uint32_t id = leader_fs()->newest.id;
    run(kv_op_snapshot_hold(id));
    struct kv_op write = {.code = KV_WRITE, .ino = create("large"), .data = slice_of(data, sizeof data)};
    while (ask(&w.a, write) == 0) write.off += sizeof data;
    assert_int_equal(w.a.status, -ENOSPC);
    run(kv_op_snapshot_unhold(id));
    sim_sleep(w.c, 5000);
    for (unsigned i = 0; i < SERVERS; i++) sim_disk_slow(w.c->servers[i].disk, 700);
    run(on_name(KV_UNLINK, "large"));
    uint64_t longest_ms = fill(create("next"), 3ULL * FILE_BYTES);
    REQUIRE(fs_snapshot_totals(leader_fs()).retained == 2ULL * FILE_BYTES);
    assert_in_range(longest_ms, 500, PATIENCE_MS);
    end();
}

/* A scheduled snapshot retains two files, and so much is left beside it. */
static void begin_beside_snapshot(uint64_t seed, const char *title, uint64_t left)
{
    begin(seed, title, seed % 2 ? KV_COPIES_AUTO : KV_COPIES_ALL);
    add_files(2);
    schedule(3600, 2);
    sim_sleep(w.c, 2000);
    for (unsigned file = w.next; df() > left + PAYLOAD_BYTES; file++, sim_sleep(w.c, 1500))
        fill_by(create(name_of(file)), (df() - left) / 2 + PAYLOAD_BYTES, PAYLOAD_BYTES);
    remove_oldest();
    remove_oldest();
    df();
    sim_sleep(w.c, 12000);
}

static bool lacks_space(const struct kv_op *write)
{
    return kv__space_admit(w.c->servers[sim_leader(w.c)].kv, write, write->data.n) == -ENOSPC;
}

/* The write has to wait, and all disks hang for longer than a proven shortage needs to cost a snapshot. */
static void write_while_disks_hang(struct party *p, struct kv_op write)
{
    REQUIRE(lacks_space(&write));
    for (unsigned i = 0; i < SERVERS; i++) sim_disk_hang(w.c->servers[i].disk, true);
    start_call(p, write);
    sim_sleep(w.c, 1200);
    for (unsigned i = 0; i < SERVERS; i++) sim_disk_hang(w.c->servers[i].disk, false);
    REQUIRE(sim_wait(w.c, scene_answered, &p->status, PATIENCE_MS) && p->status == 0);
}

static bool is_released(void *leader) { return !fs_next_debtor(&((struct kv_server *)leader)->store->fs, 0); }

/* The worst-case overhead of all that it has lately written exceeds the free space, but that data is dead. */
static void a_fast_recorder_costs_no_snapshot(uint64_t seed)
{
    enum { CLIP_BYTES = 20 * PAYLOAD_BYTES, CLIPS = 30 };
    static const uint8_t data[2 * PAYLOAD_BYTES] = {1};
    begin_beside_snapshot(seed, __func__, CLIP_BYTES);
    const struct kv_op write = {.code = KV_WRITE, .ino = create("last"), .data = slice_of(data, sizeof data)};
    for (unsigned clip = 0; clip <= CLIPS || !lacks_space(&write); clip++) {
        REQUIRE(clip < 2 * CLIPS);
        struct kv_op part = {.code = KV_WRITE, .ino = create("clip"), .data = slice_of(data, PAYLOAD_BYTES)};
        for (; part.off < CLIP_BYTES || (clip >= CLIPS && !lacks_space(&part)); part.off += PAYLOAD_BYTES) run(part);
        run(on_name(KV_UNLINK, "clip"));
        struct kv_server *leader = w.c->servers[sim_leader(w.c)].kv;
        kv__orphans_ask(leader);
        REQUIRE(sim_wait(w.c, is_released, leader, PATIENCE_MS));
    }
    write_while_disks_hang(&w.a, write);
    REQUIRE(expired() == 0);
    end();
}

/* A command writes. The mounts seem silent, because their releases of the deleted clip wait for the disks. */
static void a_slow_release_costs_no_snapshot(uint64_t seed)
{
    static const uint8_t data[2 * PAYLOAD_BYTES] = {1};
    begin_beside_snapshot(seed, __func__, 2ULL * FILE_BYTES);
    const uint64_t next = create("next");
    struct kv_op write = {.code = KV_WRITE, .ino = create("clip"), .data = slice_of(data, PAYLOAD_BYTES)};
    run((struct kv_op){.code = KV_WHEN_FULL_SET, .mode = KV_WHEN_FULL_KEEP});
    while (ask(&w.a, write) == 0 || !lacks_space(&write)) write.off += PAYLOAD_BYTES;
    run((struct kv_op){.code = KV_WHEN_FULL_SET, .mode = KV_WHEN_FULL_DELETE});
    run(on_name(KV_UNLINK, "clip"));
    write_while_disks_hang(&w.backup, (struct kv_op){.code = KV_WRITE, .ino = next, .data = {data, sizeof data}});
    REQUIRE(expired() == 0);
    end();
}

static void punch_for_a(struct timer *t)
{
    const uint64_t *round = t->arg;
    start_call(&w.b, (struct kv_op){.code = KV_FALLOCATE,
                                    .flags = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                                    .ino = m.state,
                                    .off = *round * FILE_BYTES,
                                    .len = FILE_BYTES});
}

/* Whenever a write has waited for 100 ms, the other mount frees space. */
static void brief_shortages_do_not_add_up(uint64_t seed)
{
    enum { ROUNDS = 6 };
    static const uint8_t data[PAYLOAD_BYTES] = {1};
    begin_beside_snapshot(seed, __func__, (ROUNDS + 1ULL) * FILE_BYTES);
    m.state = create("cache");
    fill_by(m.state, (uint64_t)ROUNDS * FILE_BYTES, PAYLOAD_BYTES);
    sim_sleep(w.c, 3000);
    struct clock *clock = sim_clock(w.c->world, w.b.proc);
    struct kv_op write = {.code = KV_WRITE, .ino = create("large"), .data = slice_of(data, sizeof data)};
    for (uint64_t round = 0; round < ROUNDS; round++, sim_sleep(w.c, 500)) {
        struct timer rescue = {.fire = punch_for_a, .arg = &round};
        for (w.b.call.op.code = 0; !w.b.call.op.code; write.off += sizeof data) {
            clock_arm(clock, &rescue, clock_now(clock) + 100 * NS_PER_MS);
            run(write);
            clock_disarm(clock, &rescue);
        }
        REQUIRE(sim_wait(w.c, scene_answered, &w.b.status, PATIENCE_MS) && w.b.status == 0);
    }
    REQUIRE(expired() == 0);
    end();
}

/* A real shortage costs the older snapshot. The next write needs a clip that the idle mount has yet to release. */
static void an_idle_mount_costs_no_snapshot(uint64_t seed)
{
    enum { CLIP_BYTES = 4 * FILE_BYTES };
    static const uint8_t data[PAYLOAD_BYTES] = {1};
    begin_beside_snapshot(seed, __func__, CLIP_BYTES + 2 * FILE_BYTES);
    fill(create("later"), FILE_BYTES);
    schedule(600, 2);
    sim_sleep(w.c, 2000);
    run(on_name(KV_UNLINK, "later"));
    list_owed(&w.b);
    fill_by(create("clip"), CLIP_BYTES, PAYLOAD_BYTES);
    REQUIRE(ask(&w.b, (struct kv_op){.code = KV_RELEASE}) == 0);
    const int former = sim_leader(w.c);
    sim_pause(w.c->world, w.b.proc, true);
    node_transfer(w.c->servers[former].kv->node, 0);
    sim_sleep(w.c, 1000);
    REQUIRE(sim_leader(w.c) != former);
    const struct kv_op append = {
        .code = KV_WRITE, .ino = create("large"), .flags = KV_AT_END, .data = {data, sizeof data}};
    while (!expired()) run(append);
    REQUIRE(expired() == 1 && fs_snapshot_totals(leader_fs()).retained == FILE_BYTES);
    run(on_name(KV_UNLINK, "clip"));
    struct timer wake = {.fire = resume_b};
    clock_arm(sim_clock(w.c->world, w.a.proc), &wake, clock_now(sim_clock(w.c->world, w.a.proc)) + 15 * NS_PER_S);
    REQUIRE(fill_by(create("next"), CLIP_BYTES, PAYLOAD_BYTES) > 10000);
    REQUIRE(expired() == 1);
    end();
}

/* The file that the idle mount has yet to release is too small to help. */
static void a_snapshot_yields_beside_an_idle_mount(uint64_t seed)
{
    begin_beside_snapshot(seed, __func__, FILE_BYTES);
    fill(create("small"), KIB);
    REQUIRE(ask(&w.b, (struct kv_op){.code = KV_RELEASE}) == 0);
    sim_pause(w.c->world, w.b.proc, true);
    node_transfer(w.c->servers[sim_leader(w.c)].kv->node, 0);
    sim_sleep(w.c, 1000);
    run(on_name(KV_UNLINK, "small"));
    df();
    REQUIRE(kv__orphans_expected(w.c->servers[sim_leader(w.c)].kv).held.bytes > 0);
    const uint64_t ino = create("large");
    assert_in_range(fill_by(ino, 3ULL * FILE_BYTES, PAYLOAD_BYTES), 300, 5000);
    REQUIRE(expired() == 1);
    resume_b(NULL);
    end();
}

/* The disks shrink, so the snapshot frees enough for each write, but not for the whole reservation. */
static void a_reserved_file_gets_the_space_of_snapshots(uint64_t seed)
{
    enum { RESERVED = 8 * FILE_BYTES };
    begin_beside_snapshot(seed, __func__, RESERVED + FILE_BYTES);
    const uint64_t ino = create("reserved");
    run((struct kv_op){.code = KV_FALLOCATE, .ino = ino, .len = RESERVED});
    for (unsigned i = 0; i < SERVERS; i++)
        sim_disk_capacity(w.c->servers[i].disk, DISK_BYTES + 3ULL * FILE_BYTES - sim_disk_room(w.c->servers[i].disk));
    sim_sleep(w.c, 5000);
    REQUIRE(expired() == 0);
    fill_by(ino, 3ULL * FILE_BYTES, PAYLOAD_BYTES);
    REQUIRE(expired() == 1);
    end();
}

/* The deletions also free the log's overhead. The checkpoints shrink only later, which stays within the noise. */
static void fast_deletions_show_at_once(uint64_t seed)
{
    unsigned files = 0;
    begin(seed, __func__, copies_for(seed));
    while (df() > 2ULL * FILE_BYTES) fill(create(name_of(files++)), FILE_BYTES);
    sim_sleep(w.c, 3000); /* A full leader may have handed over, and the other mount must find its successor. */
    for (unsigned file = 0; file < files; file++) {
        df();
        run(on_name(KV_UNLINK, name_of(file)));
    }
    assert_in_range(df(), w.empty - 2ULL * NOISE, w.empty + NOISE);
    end();
}

/* A follower's report of a deletion can arrive after the survey that the deletion has caused. */
static void a_late_report_shows_at_once(uint64_t seed)
{
    begin(seed, __func__, KV_COPIES_ALL);
    for (uint64_t gain = 4ULL * MIB; gain <= 12ULL * MIB; gain += 4ULL * MIB) {
        for (unsigned i = 0; i < SERVERS; i++) sim_disk_capacity(w.c->servers[i].disk, DISK_BYTES + gain);
        sim_sleep(w.c, 200);
        for (unsigned i = 0; i < SERVERS; i++) node_check_space(w.c->servers[i].kv->node);
        sim_sleep(w.c, 20);
        assert_in_range(df(), w.empty + gain / 10 * 8, w.empty + gain);
    }
    end();
}

/* The holes are too small for compaction until the logs are full, and too old to count as recent deletions.
 * Compaction cannot pack smaller segments as tightly as df assumes. */
static void a_fast_writer_waits_for_compaction(uint64_t seed)
{
    enum { STRIDE = 8 * WRITE_BYTES, OLD_BYTES = 18 * FILE_BYTES };
    begin_with(seed, __func__, seed % 2 ? KV_COPIES_AUTO : KV_COPIES_ALL, 0, LARGE_SEGMENT);
    struct kv_op punch = {.code = KV_FALLOCATE,
                          .flags = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                          .ino = create("old"),
                          .len = WRITE_BYTES};
    fill(punch.ino, OLD_BYTES);
    for (; punch.off < OLD_BYTES; punch.off += STRIDE) run(punch);
    sim_sleep(w.c, 15000);
    uint64_t longest_ms = 0;
    for (unsigned file = 0; df() >= FILE_BYTES / 2; file++)
        longest_ms = max_u64(longest_ms, fill(create(name_of(file)), FILE_BYTES / 2));
    assert_in_range(longest_ms, 10, 5000);
    end();
}

/* A log that was full keeps one more segment back for three seconds. */
static void the_margin_of_a_full_log_is_available(uint64_t seed)
{
    begin(seed, __func__, KV_COPIES_ALL);
    for (unsigned i = 0; i < SERVERS; i++) sim_disk_capacity(w.c->servers[i].disk, 4ULL * SEGMENT);
    sim_sleep(w.c, 3000);
    REQUIRE(df() == 0);
    for (unsigned i = 0; i < SERVERS; i++) sim_disk_capacity(w.c->servers[i].disk, DISK_BYTES);
    sim_sleep(w.c, 1200);
    uint64_t shown = df();
    sim_sleep(w.c, 5000);
    assert_in_range(df(), shown - SEGMENT / 2, shown + SEGMENT / 2);
    end();
}

static uint64_t free_inodes(void)
{
    const struct kv_statfs now = figures_in(FS_ROOT_INO);
    REQUIRE(now.limit.files);
    return now.limit.files - now.used.files - now.used.dirs;
}

static void limit_memory(uint64_t bytes)
{
    for (unsigned i = 0; i < SERVERS; i++) w.c->servers[i].memory_limit = bytes;
    sim_sleep(w.c, 7000);
}

/* Otherwise a full disk would make a cleaner of inodes delete empty files in vain. */
static void data_takes_no_inodes(uint64_t seed)
{
    begin(seed, __func__, KV_COPIES_AUTO);
    limit_memory(1024ULL * MIB);
    uint64_t file = create("all"), before = free_inodes();
    run((struct kv_op){.code = KV_FALLOCATE, .ino = file, .len = df()});
    assert_in_range(free_inodes(), before / 100 * 99, before);
    end();
}

/* The last 256 removals may be missing from df. */
static void deleting_empty_files_frees_inodes(uint64_t seed)
{
    enum { WANTED = 150 };
    unsigned files = 0, deleted = 0;
    begin(seed, __func__, KV_COPIES_AUTO);
    limit_memory(MIB);
    while (free_inodes() > 20) create(name_of(files++));
    REQUIRE(files > 1000);
    while (deleted < files && free_inodes() < WANTED) run(on_name(KV_UNLINK, name_of(deleted++)));
    assert_in_range(deleted, WANTED - 20, 512);
    end();
}

/* A band has both its copies and its columns until the change has settled. */
static void coding_never_lowers_it(uint64_t seed)
{
    begin(seed, __func__, 2);
    add_files(KEPT_MAX);
    sim_sleep(w.c, 15000);
    for (unsigned i = 0; i < SERVERS; i++) sim_disk_slow(w.c->servers[i].disk, 30);
    uint64_t before = df(), highest = before;
    run(kv_op_parity_set((struct kv_parity){.on = true}));
    for (uint64_t until = now_ms() + 15000; now_ms() < until; sim_sleep(w.c, 10)) {
        uint64_t shown = df();
        assert_in_range(shown, highest - SEGMENT, w.empty);
        highest = max_u64(highest, shown);
    }
    REQUIRE(highest > before + (uint64_t)KEPT_MAX * FILE_BYTES / 6);
    run(kv_op_parity_set((struct kv_parity){0}));
    for (uint64_t until = now_ms() + 15000; now_ms() < until; sim_sleep(w.c, 10))
        assert_in_range(df(), before - NOISE, w.empty);
    assert_in_range(df(), 0, before + NOISE);
    end();
}

#define SCENARIO(name, seeds)                                                                                          \
    static void test_##name(void **state) { sim_seeds(1, seeds, name); }
SCENARIO(follows_only_what_is_kept, 20)
SCENARIO(keeps_its_word_when_nearly_full, 16)
SCENARIO(scattered_deletions_survive_a_new_disk_and_a_cache, 1)
SCENARIO(an_unplugged_disk_and_a_new_member_lower_nothing, 2)
SCENARIO(a_disk_that_is_late_after_a_reboot_counts, 1)
SCENARIO(writes_continue_without_a_shared_disk, 1)
SCENARIO(snapshots_yield_once_a_member_is_given_up, 1)
SCENARIO(a_repair_gets_the_space_of_snapshots_first, 1)
SCENARIO(snapshots_yield_to_files_that_have_settled, 1)
SCENARIO(a_full_cluster_repacks_an_image, 1)
SCENARIO(deletions_end_the_shortage_of_a_member, 1)
SCENARIO(a_slow_member_stores_all_of_a_burst, 2)
SCENARIO(a_member_compacts_for_the_data_that_it_lacks, 20)
SCENARIO(a_rewrite_uses_what_df_offers, 1)
SCENARIO(rises_despite_snapshots_a_backup_and_an_absent_mount, 3)
SCENARIO(protected_snapshots_free_nothing, 1)
SCENARIO(a_later_snapshot_keeps_no_removed_file, 1)
SCENARIO(an_absent_mount_frees_only_unshared_data, 1)
SCENARIO(an_open_file_delays_one_call, 1)
SCENARIO(a_member_counts_until_it_is_given_up, 1)
SCENARIO(a_restart_forgets_no_capacity, 1)
SCENARIO(data_disks_count_through_restarts, 3)
SCENARIO(a_late_disk_counts_beside_a_dead_one, 1)
SCENARIO(a_recorder_pauses_briefly, 3)
SCENARIO(an_idle_mount_keeps_nothing_after_an_election, 11)
SCENARIO(a_write_waits_for_a_mount_to_find_the_new_leader, 4)
SCENARIO(elections_do_not_restart_the_wait_for_a_mount, 1)
SCENARIO(a_small_snapshot_makes_space_at_once, 3)
SCENARIO(writes_end_a_few_segments_beyond_zero, 2)
SCENARIO(dead_data_is_used_before_snapshots, 1)
SCENARIO(a_fast_recorder_costs_no_snapshot, 4)
SCENARIO(a_slow_release_costs_no_snapshot, 4)
SCENARIO(brief_shortages_do_not_add_up, 2)
SCENARIO(an_idle_mount_costs_no_snapshot, 2)
SCENARIO(a_snapshot_yields_beside_an_idle_mount, 2)
SCENARIO(a_reserved_file_gets_the_space_of_snapshots, 2)
SCENARIO(fast_deletions_show_at_once, 3)
SCENARIO(a_late_report_shows_at_once, 1)
SCENARIO(a_fast_writer_waits_for_compaction, 6)
SCENARIO(the_margin_of_a_full_log_is_available, 1)
SCENARIO(deleting_empty_files_frees_inodes, 1)
SCENARIO(data_takes_no_inodes, 1)
SCENARIO(coding_never_lowers_it, 2)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_follows_only_what_is_kept),
        cmocka_unit_test(test_keeps_its_word_when_nearly_full),
        cmocka_unit_test(test_scattered_deletions_survive_a_new_disk_and_a_cache),
        cmocka_unit_test(test_an_unplugged_disk_and_a_new_member_lower_nothing),
        cmocka_unit_test(test_a_disk_that_is_late_after_a_reboot_counts),
        cmocka_unit_test(test_writes_continue_without_a_shared_disk),
        cmocka_unit_test(test_snapshots_yield_once_a_member_is_given_up),
        cmocka_unit_test(test_a_repair_gets_the_space_of_snapshots_first),
        cmocka_unit_test(test_snapshots_yield_to_files_that_have_settled),
        cmocka_unit_test(test_a_full_cluster_repacks_an_image),
        cmocka_unit_test(test_deletions_end_the_shortage_of_a_member),
        cmocka_unit_test(test_a_slow_member_stores_all_of_a_burst),
        cmocka_unit_test(test_a_member_compacts_for_the_data_that_it_lacks),
        cmocka_unit_test(test_a_rewrite_uses_what_df_offers),
        cmocka_unit_test(test_rises_despite_snapshots_a_backup_and_an_absent_mount),
        cmocka_unit_test(test_protected_snapshots_free_nothing),
        cmocka_unit_test(test_a_later_snapshot_keeps_no_removed_file),
        cmocka_unit_test(test_an_absent_mount_frees_only_unshared_data),
        cmocka_unit_test(test_an_open_file_delays_one_call),
        cmocka_unit_test(test_a_member_counts_until_it_is_given_up),
        cmocka_unit_test(test_a_restart_forgets_no_capacity),
        cmocka_unit_test(test_data_disks_count_through_restarts),
        cmocka_unit_test(test_a_late_disk_counts_beside_a_dead_one),
        cmocka_unit_test(test_a_recorder_pauses_briefly),
        cmocka_unit_test(test_an_idle_mount_keeps_nothing_after_an_election),
        cmocka_unit_test(test_a_write_waits_for_a_mount_to_find_the_new_leader),
        cmocka_unit_test(test_elections_do_not_restart_the_wait_for_a_mount),
        cmocka_unit_test(test_a_small_snapshot_makes_space_at_once),
        cmocka_unit_test(test_writes_end_a_few_segments_beyond_zero),
        cmocka_unit_test(test_dead_data_is_used_before_snapshots),
        cmocka_unit_test(test_a_fast_recorder_costs_no_snapshot),
        cmocka_unit_test(test_a_slow_release_costs_no_snapshot),
        cmocka_unit_test(test_brief_shortages_do_not_add_up),
        cmocka_unit_test(test_an_idle_mount_costs_no_snapshot),
        cmocka_unit_test(test_a_snapshot_yields_beside_an_idle_mount),
        cmocka_unit_test(test_a_reserved_file_gets_the_space_of_snapshots),
        cmocka_unit_test(test_fast_deletions_show_at_once),
        cmocka_unit_test(test_a_late_report_shows_at_once),
        cmocka_unit_test(test_a_fast_writer_waits_for_compaction),
        cmocka_unit_test(test_the_margin_of_a_full_log_is_available),
        cmocka_unit_test(test_deleting_empty_files_frees_inodes),
        cmocka_unit_test(test_data_takes_no_inodes),
        cmocka_unit_test(test_coding_never_lowers_it),
    };
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
