/* The space of a deleted file is available at once, unless a mount that responds has the file open. */
#include "tests/sim/cache_rig.h"

#include <stdlib.h>
#include <sys/stat.h>

#include "kv/client/client.h"
#include "kv/server/server.h"
#include "kv/store/snapshots/named.h"

enum { PIECE = 100 * KIB, LIMIT_PIECES = 6, FILE_PIECES = 4, ROUNDS = 8 };

#define PROMPT_NS (100 * NS_PER_MS)

static const uint8_t data[PIECE] = {1};

/* Stands in for mount/owed.c. It releases files only when it is asked to. */
struct releaser {
    struct party *party;
    struct kv_call call;
    struct buf inos;
    bool busy, keeps_open;
};

static struct rig rig;
static struct releaser a, b;

static void on_released(struct kv_call *call, const struct kv_reply *reply)
{
    ((struct releaser *)call->arg)->busy = false;
}

static void on_listed(struct kv_call *call, const struct kv_reply *reply)
{
    struct releaser *r = call->arg;
    r->busy = reply->status == 0 && !r->keeps_open;
    if (!r->busy) return;
    buf_clear(&r->inos);
    put_bytes(&r->inos, reply->data);
    r->call = (struct kv_call){.op = {.code = KV_RELEASE, .data = buf_slice(&r->inos)}, .done = on_released, .arg = r};
    cache_call(r->party->cache, &r->call);
}

static void on_asked(void *releaser)
{
    struct releaser *r = releaser;
    if (r->busy) return;
    r->busy = true;
    r->call = (struct kv_call){
        .op = {.code = KV_OWED, .off = kv_client_session(r->party->client)}, .done = on_listed, .arg = r};
    kv_call(r->party->client, &r->call);
}

static void attach(struct releaser *r, struct party *party)
{
    *r = (struct releaser){.party = party};
    party->client->config.owed = on_asked;
    party->client->config.arg = r;
}

static void start(bool writeback)
{
    rig_start(&rig, writeback, 64ULL * MIB);
    attach(&a, &rig.a);
    attach(&b, &rig.b);
}

static void stop(void)
{
    assert_int_equal(fs_check(&rig.cluster->servers[sim_leader(rig.cluster)].kv->store->fs, NULL), 0);
    rig_stop(&rig);
    buf_free(&a.inos);
    buf_free(&b.inos);
}

static uint64_t make_volume(struct fs_amount limit)
{
    const struct fs_volume settings = {.limit = limit};
    assert_int_equal(rig_call(&rig.kv, kv_op_volume_create(FS_ROOT_INO, slice_str("v"), &settings, 0, 0)), 0);
    return rig.kv.reply.attr.ino;
}

static int append(struct party *p, uint64_t file)
{
    return rig_call(p,
                    (struct kv_op){.code = KV_WRITE, .ino = file, .flags = KV_AT_END, .data = slice_of(data, PIECE)});
}

static void remove_file(struct party *p, uint64_t dir)
{
    assert_int_equal(
        rig_call(p, (struct kv_op){.code = KV_UNLINK, .ino = dir, .name = slice_str("f"), .flags = KV_HELD_OPEN}), 0);
}

/* Writes a scratch file and deletes it. Returns the longest time that a write took. */
static uint64_t scratch(struct party *p, uint64_t dir, unsigned pieces)
{
    uint64_t file = rig_make(p, dir, "f", S_IFREG), longest = 0;
    for (unsigned i = 0; i < pieces; i++) {
        assert_int_equal(append(p, file), 0);
        longest = max_u64(longest, p->took_ns);
    }
    remove_file(p, dir);
    return longest;
}

static void deleted_files_leave_the_quota_at_once(void **state)
{
    for (unsigned writeback = 0; writeback < 2; writeback++) {
        start(writeback);
        uint64_t volume = make_volume((struct fs_amount){.bytes = (uint64_t)LIMIT_PIECES * PIECE});
        for (unsigned round = 0; round < ROUNDS; round++) assert_true(scratch(&rig.a, volume, FILE_PIECES) < PROMPT_NS);
        for (unsigned round = 0; round < ROUNDS; round++)
            assert_true(scratch(&rig.kv, volume, FILE_PIECES) < PROMPT_NS);
        stop();
    }
}

/* Such a mount cannot be told to send its change again, so its RELEASE has to overtake that change. */
static void a_mount_without_leases_can_release_while_it_waits(void **state)
{
    const char *addrs[SIM_SERVERS_MAX];
    start(false);
    for (unsigned i = 0; i < rig.cluster->opt.n; i++) addrs[i] = rig.cluster->servers[i].addr;
    const struct kv_client_config config = {.addrs = addrs, .naddrs = rig.cluster->opt.n, .mount = true, .seed = 9};
    struct party plain = {.cluster = rig.cluster, .proc = rig.kv.proc + 1};
    struct clock *clock = sim_clock(rig.cluster->world, plain.proc);
    struct releaser releaser;
    plain.client = kv_client_new(sim_net_door(rig.cluster->net, plain.proc), clock, &config);
    plain.cache = cache_new(clock, plain.client, &(struct cache_config){0});
    attach(&releaser, &plain);
    uint64_t volume = make_volume((struct fs_amount){.files = 1});
    for (unsigned round = 0; round < ROUNDS; round++) scratch(&plain, volume, 1);
    sim_kill(rig.cluster->world, plain.proc);
    cache_free(plain.cache);
    kv_client_free(plain.client);
    buf_free(&plain.data);
    buf_free(&releaser.inos);
    stop();
}

static void a_silent_mount_delays_one_write_and_blocks_none(void **state)
{
    unsigned slow = 0;
    start(false);
    uint64_t volume = make_volume((struct fs_amount){.bytes = (uint64_t)LIMIT_PIECES * PIECE});
    rig_pause(&rig.b, true);
    for (unsigned round = 0; round < ROUNDS; round++) slow += scratch(&rig.a, volume, FILE_PIECES) >= PROMPT_NS;
    assert_int_equal(slow, 1);
    stop();
}

/* After a redirect, the client repeats all its changes. One that waits at the leader must not run before the others. */
static void a_waiting_change_follows_a_redirected_one(void **state)
{
    unsigned waiting = 0;
    struct fs_attr attr;
    start(false);
    uint64_t volume = make_volume((struct fs_amount){.bytes = (uint64_t)LIMIT_PIECES * PIECE});
    struct kv_server *leader = rig.cluster->servers[sim_leader(rig.cluster)].kv;
    b.keeps_open = true;
    for (unsigned round = 0; round < 2 * LIMIT_PIECES / FILE_PIECES; round++) scratch(&rig.b, volume, FILE_PIECES);
    uint64_t file = rig_make(&rig.kv, volume, "g", S_IFREG);
    rig_begin(&rig.kv, (struct kv_op){.code = KV_WRITE, .ino = file, .data = slice_of(data, PIECE)});
    sim_sleep(rig.cluster, 50);
    rig_pause(&rig.kv, true);
    list_for_each(link, &leader->conns)
    {
        struct kv__conn *c = container_of(link, struct kv__conn, link);
        if (list_empty(&c->blocked.changes)) continue;
        kv__send_redirect(c, container_of(c->blocked.changes.next, struct kv__query, link)->call.id);
        waiting++;
    }
    assert_int_equal(waiting, 1);
    b.keeps_open = false;
    sim_sleep(rig.cluster, 5000);
    assert_int_equal(fs_getattr(&leader->store->fs, file, &attr), 0);
    assert_int_equal(attr.size, 0);
    rig_pause(&rig.kv, false);
    assert_int_equal(rig_finish(&rig.kv), 0);
    stop();
}

static void open_files_count_until_they_are_closed(void **state)
{
    for (unsigned own = 0; own < 2; own++) {
        start(false);
        struct releaser *holder = own ? &a : &b;
        uint64_t volume = make_volume((struct fs_amount){.bytes = (uint64_t)LIMIT_PIECES * PIECE});
        holder->keeps_open = true;
        for (unsigned round = 0; round < 2 * LIMIT_PIECES / FILE_PIECES; round++) scratch(&rig.a, volume, FILE_PIECES);
        uint64_t file = rig_make(&rig.a, volume, "g", S_IFREG);
        assert_int_equal(append(&rig.a, file), -EDQUOT);
        assert_int_equal(append(&rig.a, file), -EDQUOT);
        assert_true(rig.a.took_ns < 2 * PROMPT_NS);
        assert_int_equal(
            rig_call(&rig.kv, (struct kv_op){.code = KV_PUT, .name = slice_str("v/key"), .data = slice_str("x")}),
            -EDQUOT);
        holder->keeps_open = false;
        assert_int_equal(append(&rig.a, file), 0);
        stop();
    }
}

static void an_unlinked_file_cannot_outgrow_the_limit(void **state)
{
    start(false);
    uint64_t volume = make_volume((struct fs_amount){.bytes = (uint64_t)LIMIT_PIECES * PIECE});
    a.keeps_open = true;
    assert_int_equal(rig_call(&rig.a, (struct kv_op){.code = KV_TMPFILE, .ino = volume}), 0);
    uint64_t file = rig.a.reply.attr.ino;
    for (unsigned i = 0; i < LIMIT_PIECES; i++) assert_int_equal(append(&rig.a, file), 0);
    assert_int_equal(append(&rig.a, file), -EDQUOT);
    assert_true(rig.a.took_ns < PROMPT_NS);
    assert_int_equal(append(&rig.a, rig_make(&rig.a, volume, "named", S_IFREG)), 0);
    assert_int_equal(
        rig_call(&rig.a, (struct kv_op){.code = KV_LINK, .ino = file, .ino2 = volume, .name = slice_str("f")}),
        -EDQUOT);
    stop();
}

static void deleted_files_leave_the_disks_at_once(void **state)
{
    enum { LARGE_PIECES = 120 };
    start(false);
    rig_leave_free(&rig, 24ULL * MIB);
    for (unsigned round = 0; round < 4; round++) scratch(&rig.a, FS_ROOT_INO, LARGE_PIECES);
    const struct kv_op reserve = {
        .code = KV_FALLOCATE, .ino = rig_make(&rig.a, FS_ROOT_INO, "f", S_IFREG), .len = 10ULL * MIB};
    assert_int_equal(rig_call(&rig.a, reserve), 0);
    remove_file(&rig.a, FS_ROOT_INO);
    assert_int_equal(rig_call(&rig.a, (struct kv_op){.code = KV_FALLOCATE,
                                                     .ino = rig_make(&rig.a, FS_ROOT_INO, "f", S_IFREG),
                                                     .len = reserve.len}),
                     0);
    stop();
}

static uint64_t expired_snapshots(void)
{
    return kv__named_summary(rig.cluster->servers[sim_leader(rig.cluster)].kv->store).expired;
}

static void store(const char *name, unsigned pieces)
{
    struct kv_op write = {.code = KV_WRITE, .ino = rig_make(&rig.a, FS_ROOT_INO, name, S_IFREG), .data = {data, PIECE}};
    for (; write.off < (uint64_t)pieces * PIECE; write.off += PIECE) assert_int_equal(rig_call(&rig.a, write), 0);
    assert_int_equal(rig_call(&rig.a, (struct kv_op){0}), 0);
}

static void on_cleaned(struct kv_call *call, const struct kv_reply *reply) { *(int *)call->arg = reply->status; }

/* The deletion comes from the mount whose write is waiting, or needs its leases. */
static void a_cleaner_passes_a_write_that_waits_for_space(void **state)
{
    for (unsigned variant = 0; variant < 4; variant++) {
        struct buf schedule = {0};
        struct kv_op unlink = {.code = KV_UNLINK, .ino = FS_ROOT_INO, .name = slice_str("old")};
        start(variant & 1);
        store("old", 80);
        assert_int_equal(rig_call(&rig.kv, (struct kv_op){.code = KV_WHEN_FULL_SET, .mode = KV_WHEN_FULL_DELETE}), 0);
        kv_schedule_encode(&(struct kv_schedule){.every_s = 3600, .keep = {[KV_SNAPSHOT_EVERY] = 2}}, &schedule);
        assert_int_equal(rig_call(&rig.kv, (struct kv_op){.code = KV_SNAPSHOT_SCHEDULE, .data = buf_slice(&schedule)}),
                         0);
        buf_free(&schedule);
        sim_sleep(rig.cluster, 2000);
        assert_int_equal(rig_call(&rig.a, unlink), 0);
        store("clip", 80);
        rig_leave_free(&rig, 16ULL * MIB);
        sim_sleep(rig.cluster, 12000);
        struct kv_op write = {
            .code = KV_WRITE, .ino = rig_make(&rig.a, FS_ROOT_INO, "new", S_IFREG), .data = {data, PIECE}};
        rig_warm(&rig.a, FS_ROOT_INO, "clip");
        for (; !rig.a.busy; write.off += PIECE) {
            rig_begin(&rig.a, write);
            sim_sleep(rig.cluster, 80);
        }
        unlink.name = slice_str("clip");
        int status = 1;
        struct kv_call cleaning = {.op = unlink, .done = on_cleaned, .arg = &status};
        cache_call(variant & 2 ? rig.a.cache : rig.b.cache, &cleaning);
        assert_int_equal(rig_finish(&rig.a), 0);
        assert_int_equal(status, 0);
        assert_int_equal(expired_snapshots(), 0);
        for (; !expired_snapshots(); write.off += PIECE) assert_int_equal(rig_call(&rig.a, write), 0);
        stop();
    }
}

static void much_deleted_data_is_released_without_a_waiting_change(void **state)
{
    struct fs_usage usage;
    start(false);
    scratch(&rig.a, FS_ROOT_INO, 100);
    sim_sleep(rig.cluster, 1500);
    fs_usage(&rig.cluster->servers[sim_leader(rig.cluster)].kv->store->fs, &usage);
    assert_int_equal(usage.bytes, 0);
    stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(deleted_files_leave_the_quota_at_once),
        cmocka_unit_test(a_mount_without_leases_can_release_while_it_waits),
        cmocka_unit_test(a_silent_mount_delays_one_write_and_blocks_none),
        cmocka_unit_test(a_waiting_change_follows_a_redirected_one),
        cmocka_unit_test(open_files_count_until_they_are_closed),
        cmocka_unit_test(an_unlinked_file_cannot_outgrow_the_limit),
        cmocka_unit_test(deleted_files_leave_the_disks_at_once),
        cmocka_unit_test(a_cleaner_passes_a_write_that_waits_for_space),
        cmocka_unit_test(much_deleted_data_is_released_without_a_waiting_change),
    };
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
