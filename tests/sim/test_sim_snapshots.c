/* Deleting snapshots gives back their rows and their space. */
#include "tests/sim/cache_rig.h"

#include <sys/stat.h>

#include "fs/key.h"
#include "kv/server/server.h"

static int by_name(struct rig *rig, enum kv_code code, const char *name)
{
    return rig_call(&rig->kv, (struct kv_op){.code = code, .ino = FS_ROOT_INO, .name = slice_str(name)});
}

static uint32_t take(struct rig *rig, const char *name)
{
    assert_int_equal(by_name(rig, KV_SNAPSHOT_CREATE, name), 0);
    return (uint32_t)rig->kv.reply.off;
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_last_deletion_leaves_no_row_and_frees_no_id),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
