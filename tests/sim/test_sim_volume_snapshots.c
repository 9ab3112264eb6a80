/* The snapshots of a volume keep their schedule and their limits, outlast full disks, and leave the rest alone. */
#include "tests/sim/cache_rig.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "fs/snapshots/of_volume.h"
#include "kv/proto/quota.h"
#include "kv/proto/volume_snapshots.h"
#include "kv/server/server.h"
#include "kv/server/snapshots/snapshots.h"
#include "kv/store/snapshots/volume_schedule.h"

enum { PIECE = 64800, PIECES = 100, HOUR_S = 3600 };

static struct rig rig;

static int finish(void **state)
{
    rig_stop(&rig);
    return 0;
}

static int run(struct kv_op op) { return rig_call(&rig.kv, op); }
static struct kv_server *leader(void) { return rig.cluster->servers[sim_leader(rig.cluster)].kv; }
static const struct fs *leader_fs(void) { return &leader()->store->fs; }
static bool exists(uint32_t id) { return fs_snapshot_get(leader_fs(), id, &(struct fs_snapshot){0}); }

static uint64_t make_volume(const char *name)
{
    assert_int_equal(run(kv_op_volume_create(FS_ROOT_INO, slice_str(name), &(struct fs_volume){0}, 0, 0)), 0);
    return rig.kv.reply.attr.ino;
}

static int try_take(uint64_t volume, const char *name)
{
    assert_int_equal(run((struct kv_op){.code = KV_VSNAP_PREPARE, .ino = volume}), 0);
    return run((struct kv_op){.code = KV_VSNAP_TAKE, .ino = volume, .name = slice_str(name)});
}

static uint32_t take(uint64_t volume, const char *name)
{
    assert_int_equal(try_take(volume, name), 0);
    return (uint32_t)rig.kv.reply.off;
}

/* The volume 0 stands for the cluster. */
static int schedule(uint64_t volume, struct kv_schedule wanted)
{
    struct buf encoded = {0};
    kv_schedule_encode(&wanted, &encoded);
    const int status = run((struct kv_op){
        .code = volume ? KV_VSNAP_SCHEDULE : KV_SNAPSHOT_SCHEDULE, .ino = volume, .data = buf_slice(&encoded)});
    buf_free(&encoded);
    return status;
}

static uint32_t count_of(uint64_t volume)
{
    uint32_t count = 0;
    for (struct fs_snapshot s = {0}; fs_volume_snapshot_next(leader_fs(), volume, s.id, &s);) count++;
    return count;
}

static uint32_t newest_of(uint64_t volume)
{
    struct fs_snapshot newest;
    assert_true(fs_volume_snapshot_at_most(leader_fs(), volume, UINT32_MAX, &newest));
    return newest.id;
}

static int add_piece(uint64_t file)
{
    static const uint8_t data[PIECE] = {1};
    return run((struct kv_op){.code = KV_WRITE, .ino = file, .flags = KV_AT_END, .data = slice_of(data, sizeof data)});
}

static uint64_t make_large(uint64_t dir, const char *name)
{
    const uint64_t file = rig_make(&rig.kv, dir, name, S_IFREG);
    for (unsigned i = 0; i < PIECES; i++) assert_int_equal(add_piece(file), 0);
    return file;
}

static void empty(uint64_t file)
{
    assert_int_equal(run((struct kv_op){.code = KV_SETATTR, .ino = file, .flags = FS_SET_SIZE}), 0);
}

/* ---- taking one ---- */

/* Afterwards the mount has a change of the file that it has not sent. */
static void leave_unsent(struct party *mount, uint64_t file)
{
    do rig_append(mount, file, "x");
    while (mount->took_ns);
}

static void it_recalls_only_the_leases_of_its_volume(void **state)
{
    rig_start_writers(&rig);
    const uint64_t db = make_volume("db"), films = make_volume("films");
    const uint64_t table = rig_make(&rig.a, db, "table", S_IFREG), film = rig_make(&rig.b, films, "film", S_IFREG);
    leave_unsent(&rig.b, film);
    rig_pause(&rig.b, true);
    leave_unsent(&rig.a, table);
    rig_append(&rig.a, table, "!");
    const uint32_t id = take(db, "s");
    assert_true(rig.kv.took_ns < NS_PER_S);
    assert_non_null(strchr(rig_read(&rig.kv, table | fs_snapshot_tag(id)), '!'));
    rig_pause(&rig.b, false);
    rig_append(&rig.b, film, "x");
    assert_int_equal(rig.b.took_ns, 0);
}

static void a_name_that_the_cluster_has_too_is_refused(void **state)
{
    const struct kv_op find = {.code = KV_VSNAP_FIND, .name = slice_str("db"), .name2 = slice_str("s")};
    rig_start(&rig, false, 64ULL * MIB);
    const uint64_t db = make_volume("db");
    const uint32_t id = take(db, "s");
    assert_int_equal(run(find), 0);
    assert_int_equal(rig.kv.reply.attr.ino, db | fs_snapshot_tag(id));
    assert_int_equal(run((struct kv_op){.code = KV_SNAPSHOT_PREPARE}), 0);
    assert_int_equal(run((struct kv_op){.code = KV_SNAPSHOT_CREATE, .name = slice_str("s")}), 0);
    assert_int_equal(run(find), -ENOTUNIQ);
    assert_int_equal(run((struct kv_op){.code = KV_SNAPSHOT_DELETE, .name = slice_str("s")}), 0);
    assert_int_equal(run(find), 0);
}

static void nothing_lists_the_directories_above_it(void **state)
{
    rig_start(&rig, false, 64ULL * MIB);
    const uint64_t db = make_volume("db");
    rig_put(&rig.kv, "db/table", "rows");
    rig_put(&rig.kv, "other", "file");
    const uint32_t id = take(db, "s");
    struct kv_op scan = {.code = KV_SNAPSHOT_SCAN, .off = KV_SNAPSHOT_NAMED | id, .len = KV_PAGE_MAX};
    assert_int_equal(run(scan), -EXDEV);
    assert_int_equal(run((struct kv_op){.code = KV_READDIR, .ino = FS_ROOT_INO | fs_snapshot_tag(id)}), -EXDEV);
    scan.name = slice_str("other");
    assert_int_equal(run(scan), -ENOENT);
    scan.name = slice_str("db");
    assert_int_equal(run(scan), 0);
    assert_non_null(memmem(rig.kv.data.p, rig.kv.data.n, "table", strlen("table")));
    assert_int_equal(run((struct kv_op){.code = KV_DELETE, .name = slice_str("db/table")}), 0);
    assert_int_equal(run((struct kv_op){.code = KV_VOLUME_DELETE, .ino = FS_ROOT_INO, .name = slice_str("db")}),
                     -ETOOMANYREFS);
    assert_string_equal(rig_get(&rig.kv, "db/.snapshots/s/table"), "rows");
}

/* ---- the schedule ---- */

static void a_held_one_outlives_its_schedule(void **state)
{
    rig_start(&rig, false, 64ULL * MIB);
    const uint64_t db = make_volume("db");
    const uint32_t manual = take(db, "manual");
    assert_int_equal(schedule(db, (struct kv_schedule){.every_s = 2, .keep[KV_SNAPSHOT_EVERY] = 2}), 0);
    sim_sleep(rig.cluster, 1500);
    const uint32_t held = newest_of(db);
    assert_int_equal(run(kv_op_snapshot_hold(held)), 0);
    sim_server_end(rig.cluster, (unsigned)sim_leader(rig.cluster), SIM_KILLED);
    sim_sleep(rig.cluster, 12000);
    assert_true(exists(manual) && exists(held) && newest_of(db) > held + 2);
    assert_int_equal(count_of(db), 4);
    assert_int_equal(run(kv_op_snapshot_unhold(held)), 0);
    assert_false(exists(held));
    assert_int_equal(leader_fs()->newest.id, 0);
}

static void an_unfinished_volume_gets_no_scheduled_one(void **state)
{
    rig_start(&rig, false, 64ULL * MIB);
    assert_int_equal(
        run(kv_op_volume_create(FS_ROOT_INO, slice_str("db"), &(struct fs_volume){.unfinished = true}, 0, 0)), 0);
    const uint64_t db = rig.kv.reply.attr.ino;
    assert_int_equal(schedule(db, (struct kv_schedule){.keep[KV_SNAPSHOT_WEEKLY] = 1}), 0);
    sim_sleep(rig.cluster, 3000);
    assert_int_equal(count_of(db), 0);
    const struct kv__volume_schedule row = kv__volume_schedule_load(leader_fs()->map, db);
    assert_true(row.slot[KV_SNAPSHOT_WEEKLY] == 0 && row.idle_until - row.idle_from <= 10);
}

static void a_schedule_is_due_again_after_the_clock_has_gone_back(void **state)
{
    rig_start(&rig, false, 64ULL * MIB);
    const uint64_t db = make_volume("db"), now_s = (uint64_t)leader()->store->wall / NS_PER_S;
    assert_int_equal(schedule(db, (struct kv_schedule){.keep[KV_SNAPSHOT_HOURLY] = 5}), 0);
    sim_sleep(rig.cluster, 1500);
    const struct kv__volume_schedule row = kv__volume_schedule_load(leader_fs()->map, db);
    assert_true(row.idle_until == row.idle_from + HOUR_S && row.idle_until > now_s);
    assert_int_equal(kv__volume_schedule_due(leader_fs()->map, row.idle_from - 1), db);
    assert_int_equal(kv__volume_schedule_due(leader_fs()->map, row.idle_from), 0);
    assert_int_equal(kv__volume_schedule_due(leader_fs()->map, row.idle_until - 1), 0);
    assert_int_equal(kv__volume_schedule_due(leader_fs()->map, row.idle_until), db);
}

static void an_accepted_schedule_always_has_room(void **state)
{
    enum { FULL_VOLUMES = KV_SNAPSHOTS_OF_VOLUMES / KV_SNAPSHOTS_PER_VOLUME };
    const struct kv_schedule most = {.keep[KV_SNAPSHOT_WEEKLY] = KV_SNAPSHOTS_PER_VOLUME};
    uint64_t volumes[FULL_VOLUMES + 1];
    rig_start(&rig, false, 64ULL * MIB);
    for (unsigned i = 0; i <= FULL_VOLUMES; i++) {
        char name[sizeof "v4294967295"];
        snprintf(name, sizeof name, "v%u", i);
        volumes[i] = make_volume(name);
        assert_int_equal(schedule(volumes[i], most), i < FULL_VOLUMES ? 0 : -ENFILE);
    }
    const uint64_t last = volumes[FULL_VOLUMES];
    assert_int_equal(try_take(volumes[0], "s"), -EMLINK);
    for (unsigned i = 0; i < KV_SNAPSHOTS_OF_VOLUMES % KV_SNAPSHOTS_PER_VOLUME; i++) take(last, "");
    assert_int_equal(try_take(last, "s"), -ENFILE);
    sim_sleep(rig.cluster, 1500);
    for (unsigned i = 0; i < FULL_VOLUMES; i++) assert_int_equal(count_of(volumes[i]), 1);
    assert_int_equal(schedule(volumes[0], (struct kv_schedule){0}), 0);
    take(last, "s");

    for (struct fs_snapshot s = {0}; fs_volume_snapshot_next(leader_fs(), 0, s.id, &s);) {
        char name[FS_NAME_MAX + 1];
        snprintf(name, sizeof name, "%.*s", (int)s.name.n, (const char *)s.name.p);
        assert_int_equal(run((struct kv_op){.code = KV_VSNAP_DELETE, .ino = s.volume, .name = slice_str(name)}), 0);
    }
    for (unsigned i = 0; i <= FULL_VOLUMES; i++) {
        char name[sizeof "v4294967295"];
        snprintf(name, sizeof name, "v%u", i);
        assert_int_equal(run((struct kv_op){.code = KV_VOLUME_DELETE, .ino = FS_ROOT_INO, .name = slice_str(name)}), 0);
    }
    assert_int_equal(kv__volume_claims_load(leader_fs()->map), 0);
    assert_int_equal(kv__volume_schedule_next(leader_fs()->map, 0), 0);
}

/* ---- space ---- */

/* The volume's snapshot lies between two of the cluster's, which share the film. */
static void a_full_disk_deletes_only_the_snapshots_of_the_cluster(void **state)
{
    int status;
    rig_start(&rig, false, 64ULL * MIB);
    assert_int_equal(run((struct kv_op){.code = KV_WHEN_FULL_SET, .mode = KV_WHEN_FULL_DELETE}), 0);
    const uint64_t db = make_volume("db"), table = make_large(db, "table"), film = make_large(FS_ROOT_INO, "film");
    assert_int_equal(schedule(0, (struct kv_schedule){.keep[KV_SNAPSHOT_DAILY] = 1}), 0);
    sim_sleep(rig.cluster, 1500);
    assert_int_equal(schedule(db, (struct kv_schedule){.keep[KV_SNAPSHOT_WEEKLY] = 1}), 0);
    sim_sleep(rig.cluster, 1500);
    assert_int_equal(schedule(0, (struct kv_schedule){.keep[KV_SNAPSHOT_WEEKLY] = 1}), 0);
    sim_sleep(rig.cluster, 1500);
    const uint32_t own = newest_of(db);
    assert_true(exists(own - 1) && exists(own + 1));
    empty(table);
    empty(film);
    assert_int_equal(fs_snapshot_totals(leader_fs()).retained, 2 * PIECES * PIECE);
    assert_int_equal(kv__snapshots_expendable(leader()).data.bytes, PIECES * PIECE);
    sim_end_all(rig.cluster, SIM_KILLED);
    sim_start_all(rig.cluster);
    sim_sleep(rig.cluster, 5000);
    assert_int_equal(kv__snapshots_expendable(leader()).data.bytes, PIECES * PIECE);

    rig_leave_free(&rig, 8ULL * MIB);
    for (unsigned round = 0; round < 3; round++) {
        sim_sleep(rig.cluster, 3000);
        while ((status = add_piece(film)) == 0) continue;
        assert_int_equal(status, -ENOSPC);
    }
    assert_true(exists(own) && !exists(own - 1) && !exists(own + 1));
    assert_int_equal(fs_snapshot_totals(leader_fs()).retained, PIECES * PIECE);
    assert_int_equal(kv__snapshots_expendable(leader()).data.bytes, 0);

    assert_int_equal(schedule(db, (struct kv_schedule){0}), 0);
    char name[FS_NAME_MAX + 1];
    struct fs_snapshot snapshot;
    assert_true(fs_snapshot_get(leader_fs(), own, &snapshot));
    snprintf(name, sizeof name, "%.*s", (int)snapshot.name.n, (const char *)snapshot.name.p);
    assert_int_equal(run((struct kv_op){.code = KV_VSNAP_DELETE, .ino = db, .name = slice_str(name)}), 0);
    for (unsigned i = 0; i < PIECES / 2; i++) assert_int_equal(add_piece(film), 0);
}

static void it_counts_toward_the_retained_limit_and_not_the_size(void **state)
{
    rig_start(&rig, false, 64ULL * MIB);
    const uint64_t db = make_volume("db"), table = make_large(db, "table");
    const uint64_t other = rig_make(&rig.kv, FS_ROOT_INO, "other", S_IFREG);
    assert_int_equal(
        run((struct kv_op){.code = KV_VOLUME_SET, .ino = db, .flags = KV_VOLUME_BYTES, .len = (PIECES + 1) * PIECE}),
        0);
    assert_int_equal(run(kv_op_quota_set(db, 0, (struct fs_limits){.given = FS_LIMIT_RETAINED, .retained = MIB})), 0);
    take(db, "s");
    empty(table);
    for (unsigned i = 0; i < PIECES / 2; i++) assert_int_equal(add_piece(table), 0);
    rig_leave_free(&rig, 1000ULL * MIB);
    sim_sleep(rig.cluster, 3000);
    assert_int_equal(run((struct kv_op){.code = KV_FALLOCATE, .ino = other, .len = 750ULL * MIB}), 0);
    sim_sleep(rig.cluster, 5000);
    assert_int_equal(add_piece(table), -EDQUOT);
    assert_int_equal(add_piece(other), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(it_recalls_only_the_leases_of_its_volume, finish),
        cmocka_unit_test_teardown(a_name_that_the_cluster_has_too_is_refused, finish),
        cmocka_unit_test_teardown(nothing_lists_the_directories_above_it, finish),
        cmocka_unit_test_teardown(a_held_one_outlives_its_schedule, finish),
        cmocka_unit_test_teardown(an_unfinished_volume_gets_no_scheduled_one, finish),
        cmocka_unit_test_teardown(a_schedule_is_due_again_after_the_clock_has_gone_back, finish),
        cmocka_unit_test_teardown(an_accepted_schedule_always_has_room, finish),
        cmocka_unit_test_teardown(a_full_disk_deletes_only_the_snapshots_of_the_cluster, finish),
        cmocka_unit_test_teardown(it_counts_toward_the_retained_limit_and_not_the_size, finish),
    };
    if (getenv("QFS_ONLY")) cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
