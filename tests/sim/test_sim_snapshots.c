/* Deleting snapshots gives back their rows and their space, and none is deleted in vain or while it is in use. */
#include "tests/sim/cache_rig.h"

#include <stdio.h>
#include <sys/stat.h>

#include "fs/key.h"
#include "kv/server/server.h"
#include "kv/store/snapshots/named.h"
#include "kv/store/leases/silent.h"

enum { WRITE_BYTES = 64800, FILE_WRITES = 100 };

static int by_name(struct rig *rig, enum kv_code code, const char *name)
{
    return rig_call(&rig->kv, (struct kv_op){.code = code, .ino = FS_ROOT_INO, .name = slice_str(name)});
}

static uint32_t take(struct rig *rig, const char *name)
{
    assert_int_equal(by_name(rig, KV_SNAPSHOT_CREATE, name), 0);
    return (uint32_t)rig->kv.reply.off;
}

static int append(struct rig *rig, uint64_t ino)
{
    static const uint8_t data[WRITE_BYTES] = {1};
    return rig_call(
        &rig->kv,
        (struct kv_op){.code = KV_WRITE, .ino = ino, .flags = KV_AT_END, .data = slice_of(data, sizeof data)});
}

static bool has_snapshot_rows(const struct sim_server *server)
{
    struct omap_iter it;
    return omap_seek(&it, kv_server_map(server->kv), slice_of(&(uint8_t){ROW_SNAPSHOT}, 1)) &&
           omap_iter_key(&it).p[0] <= ROW_SNAPSHOT_NAME;
}

static void the_last_deletion_leaves_no_row_and_frees_no_id(void **state)
{
    struct rig rig;
    rig_start(&rig, false, 64ULL * MIB);
    for (uint32_t id = 1; id <= 3; id++) {
        assert_int_equal(take(&rig, "s"), id);
        for (uint32_t old = 1; old < id; old++) {
            const struct kv_op op = {.code = KV_GETATTR, .ino = FS_ROOT_INO | fs_snapshot_tag(old)};
            assert_int_equal(rig_call(&rig.kv, op), -ESTALE);
        }
        rig_put(&rig.kv, "key", "value");
        assert_int_equal(by_name(&rig, KV_SNAPSHOT_DELETE, "s"), 0);
        sim_sleep(rig.cluster, 3000);
        for (unsigned i = 0; i < rig.cluster->opt.n; i++) assert_false(has_snapshot_rows(&rig.cluster->servers[i]));
    }
    rig_stop(&rig);
}

static uint64_t write_until_full(struct rig *rig)
{
    int status;
    uint64_t file = rig_make(&rig->kv, FS_ROOT_INO, "runaway", S_IFREG);
    rig_leave_free(rig, 8ULL * MIB);
    for (unsigned round = 0; round < 3; round++) {
        sim_sleep(rig->cluster, 3000);
        while ((status = append(rig, file)) == 0) continue;
        assert_int_equal(status, -ENOSPC);
    }
    return file;
}

/* Leaves the disks full, with data that only the snapshot "s" holds. Returns the file that has filled them. */
static uint64_t fill_behind_snapshot(struct rig *rig)
{
    rig_start(rig, false, 64ULL * MIB);
    uint64_t old = rig_make(&rig->kv, FS_ROOT_INO, "old", S_IFREG);
    for (unsigned i = 0; i < FILE_WRITES; i++) assert_int_equal(append(rig, old), 0);
    take(rig, "s");
    assert_int_equal(rig_call(&rig->kv, (struct kv_op){.code = KV_SETATTR, .ino = old, .flags = FS_SET_SIZE}), 0);
    const struct fs *fs = &rig->cluster->servers[sim_leader(rig->cluster)].kv->store->fs;
    assert_int_equal(fs_snapshot_totals(fs).retained, FILE_WRITES * WRITE_BYTES);
    return write_until_full(rig);
}

static void a_write_waits_for_the_space_of_a_deleted_snapshot(void **state)
{
    struct rig rig;
    int status;
    uint64_t file = fill_behind_snapshot(&rig);
    assert_int_equal(by_name(&rig, KV_SNAPSHOT_DELETE, "s"), 0);
    for (unsigned i = 0; i < FILE_WRITES / 2; i++) assert_int_equal(append(&rig, file), 0);
    while ((status = append(&rig, file)) == 0) continue;
    assert_int_equal(status, -ENOSPC);
    rig_stop(&rig);
}

static void a_reservation_waits_for_it_too(void **state)
{
    struct rig rig;
    uint64_t file = fill_behind_snapshot(&rig);
    const struct kv_op op = {.code = KV_FALLOCATE, .ino = file, .off = 64ULL * MIB, .len = MIB};
    assert_int_equal(rig_call(&rig.kv, op), -ENOSPC);
    assert_int_equal(by_name(&rig, KV_SNAPSHOT_DELETE, "s"), 0);
    assert_int_equal(rig_call(&rig.kv, op), 0);
    rig_stop(&rig);
}

/* ---- scheduled snapshots on full disks ---- */

static struct kv__store *leader_store(const struct rig *rig)
{
    return rig->cluster->servers[sim_leader(rig->cluster)].kv->store;
}

static bool exists(const struct rig *rig, uint32_t id)
{
    struct fs_snapshot snapshot;
    return fs_snapshot_get(&leader_store(rig)->fs, id, &snapshot);
}

/* Returns the id of the newest snapshot once the schedule has run. */
static uint32_t schedule(struct rig *rig, struct kv_schedule schedule)
{
    struct buf encoded = {0};
    assert_int_equal(rig_call(&rig->kv, (struct kv_op){.code = KV_WHEN_FULL_SET, .mode = KV_WHEN_FULL_DELETE}), 0);
    kv_schedule_encode(&schedule, &encoded);
    assert_int_equal(rig_call(&rig->kv, (struct kv_op){.code = KV_SNAPSHOT_SCHEDULE, .data = buf_slice(&encoded)}), 0);
    buf_free(&encoded);
    sim_sleep(rig->cluster, 1500);
    return leader_store(rig)->fs.newest.id;
}

/* Returns a scheduled snapshot that alone has the data of so many writes. Each one needs another kind. */
static uint32_t retain(struct rig *rig, enum kv_snapshot_kind kind, unsigned writes)
{
    struct kv_schedule once = {0};
    uint64_t file = rig_make(&rig->kv, FS_ROOT_INO, kv_snapshot_kind_name(kind), S_IFREG);
    for (unsigned i = 0; i < writes; i++) assert_int_equal(append(rig, file), 0);
    once.keep[kind] = 1;
    uint32_t id = schedule(rig, once);
    schedule(rig, (struct kv_schedule){0});
    assert_int_equal(rig_call(&rig->kv, (struct kv_op){.code = KV_SETATTR, .ino = file, .flags = FS_SET_SIZE}), 0);
    return id;
}

static void only_a_snapshot_that_frees_a_useful_amount_is_deleted(void **state)
{
    struct rig rig;
    rig_start(&rig, false, 64ULL * MIB);
    uint32_t small = retain(&rig, KV_SNAPSHOT_WEEKLY, 2), large = retain(&rig, KV_SNAPSHOT_DAILY, FILE_WRITES);
    uint32_t empty = retain(&rig, KV_SNAPSHOT_HOURLY, 0);
    write_until_full(&rig);
    assert_false(exists(&rig, large));
    assert_true(exists(&rig, small) && exists(&rig, empty));
    assert_int_equal(kv__named_summary(leader_store(&rig)).expired, 1);
    rig_stop(&rig);
}

static void a_change_that_fails_anyway_deletes_nothing(void **state)
{
    struct rig rig;
    rig_start(&rig, false, 64ULL * MIB);
    const struct fs_volume settings = {.limit.bytes = KIB};
    assert_int_equal(rig_call(&rig.kv, kv_op_volume_create(FS_ROOT_INO, slice_str("v"), &settings, 0, 0)), 0);
    uint64_t limited = rig_make(&rig.kv, rig.kv.reply.attr.ino, "limited", S_IFREG);
    uint64_t frozen = rig_make(&rig.kv, FS_ROOT_INO, "frozen", S_IFREG);
    const struct kv_op freeze = {.code = KV_SETFLAGS, .ino = frozen, .flags = FS_FLAG_IMMUTABLE, .mode = FS_FLAGS_ALL};
    assert_int_equal(rig_call(&rig.kv, freeze), 0);
    uint32_t id = retain(&rig, KV_SNAPSHOT_DAILY, FILE_WRITES);
    assert_int_equal(rig_call(&rig.kv, kv_op_snapshot_hold(id)), 0);
    uint64_t file = write_until_full(&rig);
    assert_int_equal(rig_call(&rig.kv, kv_op_snapshot_unhold(id)), 0);

    assert_int_equal(append(&rig, limited), -ENOSPC);
    assert_int_equal(append(&rig, frozen), -ENOSPC);
    assert_int_equal(append(&rig, file + 1000), -ENOSPC);
    const struct kv_op huge = {.code = KV_FALLOCATE, .ino = file, .off = 64ULL * MIB, .len = 64ULL * MIB};
    assert_int_equal(rig_call(&rig.kv, huge), -ENOSPC);
    sim_sleep(rig.cluster, 20000);
    assert_true(exists(&rig, id));
    assert_int_equal(append(&rig, file), 0);
    assert_false(exists(&rig, id));
    rig_stop(&rig);
}

/* A leader that has just started does not know yet whether the shortage would pass. */
static void a_write_after_a_start_waits_for_the_decision_about_snapshots(void **state)
{
    struct rig rig;
    rig_start(&rig, false, 64ULL * MIB);
    uint32_t id = retain(&rig, KV_SNAPSHOT_DAILY, FILE_WRITES);
    assert_int_equal(rig_call(&rig.kv, kv_op_snapshot_hold(id)), 0);
    uint64_t file = write_until_full(&rig);
    assert_int_equal(rig_call(&rig.kv, kv_op_snapshot_unhold(id)), 0);
    sim_end_all(rig.cluster, SIM_KILLED);
    sim_start_all(rig.cluster);
    for (unsigned i = 0; i < FILE_WRITES / 2; i++) assert_int_equal(append(&rig, file), 0);
    assert_false(exists(&rig, id));
    rig_stop(&rig);
}

static void nothing_is_deleted_while_a_backup_keeps_its_data(void **state)
{
    struct rig rig;
    rig_start(&rig, false, 64ULL * MIB);
    uint32_t id = retain(&rig, KV_SNAPSHOT_DAILY, FILE_WRITES);
    assert_int_equal(rig_call(&rig.kv, (struct kv_op){.code = KV_SNAPSHOT_OPEN}), 0);
    write_until_full(&rig);
    assert_true(exists(&rig, id));
    rig_stop(&rig);
}

/* ---- holds ---- */

static void a_held_snapshot_outlives_its_schedule(void **state)
{
    struct rig rig;
    rig_start(&rig, false, 64ULL * MIB);
    uint32_t id = schedule(&rig, (struct kv_schedule){.every_s = 2, .keep[KV_SNAPSHOT_EVERY] = 2});
    assert_int_equal(rig_call(&rig.kv, kv_op_snapshot_hold(id)), 0);
    assert_int_equal(rig_call(&rig.a, kv_op_snapshot_hold(FS_ROOT_INO | fs_snapshot_tag(id))), 0);
    unsigned leader = (unsigned)sim_leader(rig.cluster);
    sim_server_end(rig.cluster, leader, SIM_KILLED);
    sim_sleep(rig.cluster, 10000);
    sim_server_start(rig.cluster, leader);
    sim_sleep(rig.cluster, 8000); /* The schedule keeps another snapshot until that voter has caught up. */
    assert_int_equal(fs_snapshot_totals(&leader_store(&rig)->fs).count, 3);
    assert_int_equal(rig_call(&rig.kv, kv_op_snapshot_hold(id + 1)), -ESTALE);
    assert_int_equal(rig_call(&rig.kv, kv_op_snapshot_unhold(id)), 0);
    assert_true(exists(&rig, id));

    rig_pause(&rig.a, true);
    sim_sleep(rig.cluster, KV_TTL_MS_DEFAULT + 5000);
    assert_false(exists(&rig, id));
    assert_int_equal(fs_snapshot_totals(&leader_store(&rig)->fs).count, 2);
    rig_stop(&rig);
}

static uint32_t count_snapshots(const struct rig *rig) { return fs_snapshot_totals(&leader_store(rig)->fs).count; }

static void the_last_snapshot_that_a_full_voter_has_whole_outlives_its_schedule(void **state)
{
    struct rig rig;
    struct node_status status;
    rig_start(&rig, false, 64ULL * MIB);
    uint64_t file = rig_make(&rig.kv, FS_ROOT_INO, "file", S_IFREG);
    assert_int_equal(append(&rig, file), 0);
    schedule(&rig, (struct kv_schedule){.every_s = 2, .keep[KV_SNAPSHOT_EVERY] = 1});
    unsigned full = (unsigned)(sim_leader(rig.cluster) + 1) % 3;
    rig_leave_free(&rig, 256ULL * MIB);
    sim_sleep(rig.cluster, 3000);
    sim_disk_occupy(rig.cluster->servers[full].disk, 512ULL * MIB);
    sim_sleep(rig.cluster, 9000);
    uint32_t last_whole = leader_store(&rig)->fs.newest.id + 1;
    while (!exists(&rig, last_whole)) sim_sleep(rig.cluster, 10);
    for (unsigned i = 0; i < FILE_WRITES; i++) assert_int_equal(append(&rig, file), 0);
    sim_sleep(rig.cluster, 10000);
    sim_status(rig.cluster, full, &status);
    assert_true(status.missing_bytes > 0);
    const struct kv_op stat = {.code = KV_GETATTR, .ino = file | fs_snapshot_tag(last_whole)};
    assert_int_equal(rig_call(&rig.kv, stat), 0);
    assert_int_equal(rig.kv.reply.attr.size, WRITE_BYTES);

    sim_end_all(rig.cluster, SIM_KILLED);
    for (unsigned i = 1; i <= 3; i++) {
        sim_server_start(rig.cluster, (full + i) % 3);
        sim_sleep(rig.cluster, 10000);
    }
    assert_true(exists(&rig, last_whole));
    assert_int_equal(count_snapshots(&rig), 2);

    sim_disk_occupy(rig.cluster->servers[full].disk, 0);
    sim_sleep(rig.cluster, 20000);
    assert_int_equal(count_snapshots(&rig), 1);
    rig_stop(&rig);
}

static void a_voter_that_returns_with_a_full_disk_keeps_a_whole_snapshot(void **state)
{
    for (unsigned all_restart = 0; all_restart < 2; all_restart++) {
        struct rig rig;
        struct node_status status;
        struct fs_snapshot oldest;
        rig_start(&rig, false, 64ULL * MIB);
        uint64_t file = rig_make(&rig.kv, FS_ROOT_INO, "file", S_IFREG);
        assert_int_equal(append(&rig, file), 0);
        schedule(&rig, (struct kv_schedule){.every_s = 4, .keep[KV_SNAPSHOT_EVERY] = 2});
        rig_leave_free(&rig, 256ULL * MIB);
        sim_sleep(rig.cluster, 3000);
        unsigned absent = (unsigned)sim_leader(rig.cluster);
        for (unsigned i = 0; i < 3; i++) {
            if (i == absent || all_restart) sim_server_end(rig.cluster, i, SIM_KILLED);
            if (i != absent && all_restart) sim_server_start(rig.cluster, i);
        }
        for (unsigned i = 0; i < FILE_WRITES; i++) assert_int_equal(append(&rig, file), 0);
        sim_sleep(rig.cluster, 20000);
        sim_disk_occupy(rig.cluster->servers[absent].disk, 512ULL * MIB);
        sim_server_start(rig.cluster, absent);
        sim_sleep(rig.cluster, 20000);
        sim_status(rig.cluster, absent, &status);
        assert_true(status.missing_bytes > 0);
        assert_true(fs_snapshot_next(&leader_store(&rig)->fs, 0, &oldest));
        const struct kv_op stat = {.code = KV_GETATTR, .ino = file | fs_snapshot_tag(oldest.id)};
        assert_int_equal(rig_call(&rig.kv, stat), 0);
        assert_int_equal(rig.kv.reply.attr.size, WRITE_BYTES);

        sim_disk_occupy(rig.cluster->servers[absent].disk, 0);
        sim_sleep(rig.cluster, 20000);
        assert_int_equal(count_snapshots(&rig), 2);
        rig_stop(&rig);
    }
}

/* Entries that cannot commit cannot be trimmed, so they would use up the reserve of a nearly full disk. */
static void a_due_snapshot_is_not_repeated_while_commits_stall(void **state)
{
    struct rig rig;
    rig_start(&rig, false, 64ULL * MIB);
    uint32_t id = schedule(&rig, (struct kv_schedule){.every_s = 2, .keep[KV_SNAPSHOT_EVERY] = 2});
    struct sim_server *servers = rig.cluster->servers, *leader = &servers[sim_leader(rig.cluster)];
    struct node_status before, after;
    for (unsigned i = 0; i < 3; i++) sim_disk_hang(servers[i].disk, &servers[i] != leader);
    node_status(leader->node, &before);
    sim_sleep(rig.cluster, 20000);
    node_status(leader->node, &after);
    assert_true(after.raft.role == RAFT_LEADER && after.raft.commit < after.raft.last);
    assert_in_range(after.raft.last - before.raft.last, 1, 5);

    for (unsigned i = 0; i < 3; i++) sim_disk_hang(servers[i].disk, false);
    sim_sleep(rig.cluster, 5000);
    assert_true(leader_store(&rig)->fs.newest.id >= id + 3);
    rig_stop(&rig);
}

/* ---- silent mounts ---- */

static unsigned silent_mounts(struct rig *rig)
{
    unsigned count = 0;
    assert_int_equal(rig_call(&rig->kv, (struct kv_op){.code = KV_SNAPSHOT_PREPARE}), 0);
    assert_int_equal(by_name(rig, KV_SNAPSHOT_TAKE, ""), 0);
    for (struct reader in = reader_of(rig->kv.reply.data); reader_left(&in) && !in.bad; count++) get_slice16(&in);
    return count;
}

static void a_snapshot_names_a_silent_writer_until_it_is_back(void **state)
{
    struct rig rig;
    rig_start(&rig, true, 64ULL * MIB);
    uint64_t file = rig_make(&rig.a, FS_ROOT_INO, "f", S_IFREG);
    assert_int_equal(silent_mounts(&rig), 0);
    for (unsigned tries = 0; tries == 0 || rig.a.took_ns; tries++) {
        assert_true(tries < 100);
        sim_sleep(rig.cluster, 100);
        rig_append(&rig.a, file, "text");
    }
    rig_pause(&rig.a, true);
    assert_int_equal(silent_mounts(&rig), 1);
    sim_sleep(rig.cluster, 2ULL * KV_TTL_MS_DEFAULT);
    assert_int_equal(silent_mounts(&rig), 1);
    rig_pause(&rig.a, false);
    assert_int_equal(rig_call(&rig.a, (struct kv_op){0}), 0);
    assert_int_equal(silent_mounts(&rig), 0);
    rig_stop(&rig);
}

static void check_last_silent_name(enum format_level level, unsigned mounts, const char *expected)
{
    struct kv__store *st = kv__store_new(&(struct kv__store_cb){0});
    struct buf names = {0};
    struct slice last = {0};
    st->level = level;
    for (unsigned i = 1; i <= mounts; i++) {
        struct kv__session session = {.id = i, .mount = true};
        session.name_n = (uint8_t)snprintf(session.name, sizeof session.name, "host:/%02u", i);
        kv__session_save(st->map, &session);
        kv__silent_add(st, i);
    }
    kv__silent_list(st, &names);
    for (struct reader in = reader_of(buf_slice(&names)); reader_left(&in) && !in.bad;) last = get_slice16(&in);
    assert_true(slice_eq(last, slice_str(expected)));
    buf_free(&names);
    kv__store_free(st);
}

static void a_long_list_of_silent_writers_counts_the_rest(void **state)
{
    check_last_silent_name(LEVEL_0_8, 32, "host:/32");
    check_last_silent_name(LEVEL_0_8, 40, "(and 8 more)");
    check_last_silent_name(LEVEL_0_7, 40, "host:/32");
}

/* ---- copies ---- */

static void every_node_gets_the_gaps_of_a_copy(void **state)
{
    enum { NEWER = 100, STRIDE = 4096 };
    struct rig rig;
    rig_start(&rig, false, 64ULL * MIB);
    uint64_t image = rig_make(&rig.kv, FS_ROOT_INO, "image", S_IFREG), size = (uint64_t)(NEWER + 1) * STRIDE;
    rig_append(&rig.kv, image, "old");
    assert_int_equal(
        rig_call(&rig.kv, (struct kv_op){.code = KV_SETATTR, .ino = image, .flags = FS_SET_SIZE, .len = size}), 0);
    uint64_t tag = fs_snapshot_tag(take(&rig, "s")), copy = rig_make(&rig.kv, FS_ROOT_INO, "copy", S_IFREG);
    for (uint64_t i = 1; i <= NEWER; i++) {
        const struct kv_op write = {.code = KV_WRITE, .ino = image, .off = i * STRIDE, .data = slice_str("new")};
        assert_int_equal(rig_call(&rig.kv, write), 0);
    }
    /* A copy into a directory fails before it reads the source, so a follower cannot have found the gap by itself. */
    struct kv_op op = {.code = KV_COPY_RANGE, .ino = image | tag, .ino2 = FS_ROOT_INO, .len = size};
    assert_int_equal(rig_call(&rig.kv, op), -EISDIR);
    sim_sleep(rig.cluster, 1000);
    for (unsigned i = 0; i < rig.cluster->opt.n; i++)
        assert_int_equal(omap_count(rig.cluster->servers[i].kv->store->fs.local.gaps), 1);
    op.ino2 = copy;
    assert_int_equal(rig_call(&rig.kv, op), 0);
    assert_int_equal(rig.kv.reply.off, size);
    assert_string_equal(rig_read(&rig.kv, copy), "old");
    rig_stop(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_last_deletion_leaves_no_row_and_frees_no_id),
        cmocka_unit_test(a_write_waits_for_the_space_of_a_deleted_snapshot),
        cmocka_unit_test(a_reservation_waits_for_it_too),
        cmocka_unit_test(only_a_snapshot_that_frees_a_useful_amount_is_deleted),
        cmocka_unit_test(a_change_that_fails_anyway_deletes_nothing),
        cmocka_unit_test(a_write_after_a_start_waits_for_the_decision_about_snapshots),
        cmocka_unit_test(nothing_is_deleted_while_a_backup_keeps_its_data),
        cmocka_unit_test(a_held_snapshot_outlives_its_schedule),
        cmocka_unit_test(the_last_snapshot_that_a_full_voter_has_whole_outlives_its_schedule),
        cmocka_unit_test(a_voter_that_returns_with_a_full_disk_keeps_a_whole_snapshot),
        cmocka_unit_test(a_due_snapshot_is_not_repeated_while_commits_stall),
        cmocka_unit_test(a_snapshot_names_a_silent_writer_until_it_is_back),
        cmocka_unit_test(a_long_list_of_silent_writers_counts_the_rest),
        cmocka_unit_test(every_node_gets_the_gaps_of_a_copy),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
