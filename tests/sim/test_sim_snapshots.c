/* Deleting snapshots gives back their rows and their space. */
#include "tests/sim/cache_rig.h"

#include <sys/stat.h>

#include "fs/key.h"
#include "kv/server/server.h"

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
    return rig_call(&rig->kv,
                    (struct kv_op){.code = KV_WRITE, .ino = ino, .flags = 1, .data = slice_of(data, sizeof data)});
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

/* Leaves the disks full, with data that only the snapshot "s" holds. Returns the file that has filled them. */
static uint64_t fill_behind_snapshot(struct rig *rig)
{
    int status = 0;
    rig_start(rig, false, 64ULL * MIB);
    uint64_t old = rig_make(&rig->kv, FS_ROOT_INO, "old", S_IFREG);
    for (unsigned i = 0; i < FILE_WRITES; i++) assert_int_equal(append(rig, old), 0);
    take(rig, "s");
    assert_int_equal(rig_call(&rig->kv, (struct kv_op){.code = KV_SETATTR, .ino = old, .flags = FS_SET_SIZE}), 0);
    const struct fs *fs = &rig->cluster->servers[sim_leader(rig->cluster)].kv->store->fs;
    assert_int_equal(fs_snapshot_totals(fs).retained, FILE_WRITES * WRITE_BYTES);
    uint64_t file = rig_make(&rig->kv, FS_ROOT_INO, "new", S_IFREG);
    rig_leave_free(rig, 8ULL * MIB);
    for (unsigned round = 0; round < 3; round++) {
        sim_sleep(rig->cluster, 3000);
        while ((status = append(rig, file)) == 0) continue;
    }
    assert_int_equal(status, -ENOSPC);
    return file;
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_last_deletion_leaves_no_row_and_frees_no_id),
        cmocka_unit_test(a_write_waits_for_the_space_of_a_deleted_snapshot),
        cmocka_unit_test(a_reservation_waits_for_it_too),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
