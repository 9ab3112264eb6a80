/* A directory becomes a volume while mounts cache it and programs change it. */
#include "tests/sim/cache_rig.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "base/scoped.h"
#include "kv/proto/protection.h"
#include "kv/server/server.h"

#define ROOMY (64ULL * MIB)
#define SYNC  ((struct kv_op){0})
enum { MANY = 5000 }; /* more than one step of either walk passes */

static struct kv_op named(enum kv_code code, uint64_t dir, const char *name)
{
    return (struct kv_op){.code = code, .ino = dir, .name = slice_str(name), .mode = S_IFREG | S_IRWXU};
}

static struct kv_op renaming(uint64_t from, const char *name, uint64_t to)
{
    return (struct kv_op){
        .code = KV_RENAME, .ino = from, .name = slice_str(name), .ino2 = to, .name2 = slice_str(name)};
}

/* Returns the state of the server that has applied the most. */
static const struct fs *fs_of(const struct rig *r)
{
    const struct kv__store *best = NULL;
    for (unsigned i = 0; i < r->cluster->opt.n; i++) {
        const struct kv_server *server = r->cluster->servers[i].kv;
        if (server && (!best || server->store->local.applied > best->local.applied)) best = server->store;
    }
    check(best);
    return &best->fs;
}

static void begin_adoption(struct rig *r, uint64_t dir)
{
    SCOPED_BUF data = {0};
    fs_volume_settings_encode(&(struct fs_volume_settings){.volume = {.id = dir, .parity = true}}, &data);
    assert_int_equal(rig_call(&r->kv, (struct kv_op){.code = KV_VOLUME_ADOPT, .ino = dir, .data = buf_slice(&data)}),
                     0);
}

static bool has_ended(void *rig) { return !fs_adoption_root(fs_of(rig)); }

static void await_adoption(struct rig *r) { assert_true(sim_wait(r->cluster, has_ended, r, 30000)); }

static void finish(struct rig *r, uint64_t volume, uint64_t files)
{
    struct fs_volume found = {0};
    assert_int_equal(rig_call(&r->a, SYNC), 0);
    assert_int_equal(rig_call(&r->b, SYNC), 0);
    assert_int_equal(r->a.lost_inodes + r->b.lost_inodes, 0);
    await_adoption(r);
    assert_int_equal(fs_check(fs_of(r), NULL), 0);
    assert_int_equal(fs_volume_get(fs_of(r), volume, &found), files > 0);
    assert_int_equal(found.used.files, files);
    assert_false(found.unfinished);
    rig_stop(r);
}

/* Mount A has write-back, and has not sent the last of these. */
static uint64_t make_tree(struct rig *r, unsigned files)
{
    char name[16];
    const uint64_t dir = rig_make(&r->a, FS_ROOT_INO, "data", S_IFDIR);
    for (unsigned i = 0; i < files; i++) {
        snprintf(name, sizeof name, "f%u", i);
        rig_make(&r->a, dir, name, S_IFREG);
    }
    return dir;
}

static void unsent_changes_arrive_in_the_volume_and_the_mount_learns_its_border(void **state)
{
    struct rig r;
    rig_start(&r, true, ROOMY);
    const uint64_t dir = make_tree(&r, 0), outside = rig_make(&r.a, FS_ROOT_INO, "outside", S_IFDIR);
    const uint64_t inner = rig_make(&r.a, dir, "inner", S_IFDIR), file = rig_make(&r.a, inner, "file", S_IFREG);
    assert_int_equal(rig_call(&r.a, SYNC), 0);
    rig_make(&r.a, inner, "unsent", S_IFREG);
    rig_append(&r.a, file, "text");
    assert_int_equal(r.a.took_ns, 0);
    rig_pause(&r.a, true);
    begin_adoption(&r, dir);
    assert_false(sim_wait(r.cluster, has_ended, &r, 500));
    rig_pause(&r.a, false);
    await_adoption(&r);

    assert_string_equal(rig_read(&r.b, file), "text");
    for (unsigned i = 0; i < 3; i++) {
        rig_append(&r.a, file, "");
        assert_int_equal(rig_call(&r.a, renaming(inner, "file", outside)), -EXDEV);
        assert_int_equal(rig_call(&r.a, renaming(inner, "unsent", dir)), 0);
        assert_int_equal(rig_call(&r.a, renaming(dir, "unsent", inner)), 0);
    }
    finish(&r, dir, 3);
}

static void changes_of_names_wait_and_all_others_go_on(void **state)
{
    struct rig r;
    rig_start(&r, true, ROOMY);
    const uint64_t dir = make_tree(&r, MANY), outside = rig_make(&r.b, FS_ROOT_INO, "outside", S_IFDIR);
    const uint64_t file = rig_make(&r.b, dir, "database", S_IFREG);
    rig_append(&r.a, rig_warm(&r.a, dir, "f99"), "holds the walk up");
    rig_pause(&r.a, true);
    begin_adoption(&r, dir);
    rig_append(&r.b, file, "row");
    rig_make(&r.b, outside, "other", S_IFREG);
    assert_false(has_ended(&r));

    rig_begin(&r.b, renaming(outside, "other", dir));
    rig_begin(&r.kv, named(KV_MKNOD, dir, "a-new-file"));
    assert_false(sim_wait(r.cluster, has_ended, &r, 500));
    assert_true(r.b.busy && r.kv.busy);
    rig_pause(&r.a, false);
    assert_int_equal(rig_finish(&r.kv), 0);
    assert_true(has_ended(&r));
    assert_int_equal(rig_finish(&r.b), -EXDEV); /* as for any volume, so mv(1) copies the file */
    finish(&r, dir, MANY + 2);
}

static void no_snapshot_has_half_a_volume(void **state)
{
    struct rig r;
    struct fs_view view;
    rig_start(&r, true, ROOMY);
    const uint64_t dir = make_tree(&r, MANY), last = rig_warm(&r.a, dir, "f999");
    assert_int_equal(rig_call(&r.a, SYNC), 0);
    begin_adoption(&r, dir);
    assert_int_equal(rig_call(&r.kv, (struct kv_op){.code = KV_SNAPSHOT_CREATE}), 0);
    fs_view_open(&view, fs_of(&r), &fs_of(&r)->newest, NULL);
    assert_int_equal(fs_volume_of(&(struct fs){.map = view.map}, last), dir);
    fs_view_close(&view);
    finish(&r, dir, MANY);
}

static void a_link_that_leaves_the_tree_ends_the_adoption_and_the_wait(void **state)
{
    struct rig r;
    rig_start(&r, true, ROOMY);
    const uint64_t dir = make_tree(&r, 1);
    struct kv_op link = named(KV_LINK, rig_warm(&r.a, dir, "f0"), "link");
    link.ino2 = FS_ROOT_INO;
    assert_int_equal(rig_call(&r.a, SYNC), 0);
    assert_int_equal(rig_call(&r.a, link), 0);
    begin_adoption(&r, dir);
    rig_make(&r.b, dir, "later", S_IFREG);
    finish(&r, dir, 0);
}

static bool is_moving(void *rig) { return fs_volume_of(fs_of(rig), fs_adoption_root(fs_of(rig))) != 0; }

/* The command is gone from the start. All servers stop in the first walk, and again in the second. */
static void any_leader_finishes_it(void **state)
{
    struct rig r;
    rig_start(&r, true, ROOMY);
    const uint64_t dir = make_tree(&r, 2 * MANY);
    assert_int_equal(rig_call(&r.a, SYNC), 0);
    begin_adoption(&r, dir);
    for (unsigned walk = 0; walk < 2; walk++) {
        if (walk) assert_true(sim_wait(r.cluster, is_moving, &r, 30000));
        assert_false(has_ended(&r));
        assert_int_equal(fs_check(fs_of(&r), NULL), 0);
        for (unsigned i = 0; i < r.cluster->opt.n; i++) sim_server_end(r.cluster, i, SIM_KILLED);
        for (unsigned i = 0; i < r.cluster->opt.n; i++) sim_server_start(r.cluster, i);
        while (!r.cluster->servers[0].kv) assert_true(sim_step(r.cluster->world));
    }
    assert_int_equal(rig_call(&r.kv, (struct kv_op){.code = KV_VOLUME_MARK, .ino = dir}), 0); /* `release --force` */
    assert_true(has_ended(&r));
    finish(&r, dir, 2 * MANY);
}

/* The end of the adoption sets all options of the volume. */
static void a_new_write_mode_outlasts_the_adoption(void **state)
{
    struct rig r;
    struct fs_volume volume;
    rig_start(&r, true, ROOMY);
    const uint64_t dir = make_tree(&r, 2 * MANY);
    assert_int_equal(rig_call(&r.a, SYNC), 0);
    begin_adoption(&r, dir);
    assert_true(sim_wait(r.cluster, is_moving, &r, 30000));
    assert_false(has_ended(&r));
    const struct kv_op op = {.code = KV_VOLUME_WRITE_MODE, .ino = dir, .flags = FS_VOLUME_WRITES_BACK};
    assert_int_equal(rig_call(&r.kv, op), 0);
    await_adoption(&r);
    assert_true(fs_volume_get(fs_of(&r), dir, &volume));
    assert_int_equal(volume.write_mode, FS_VOLUME_WRITES_BACK);
    finish(&r, dir, 2 * MANY);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(unsent_changes_arrive_in_the_volume_and_the_mount_learns_its_border),
        cmocka_unit_test(changes_of_names_wait_and_all_others_go_on),
        cmocka_unit_test(no_snapshot_has_half_a_volume),
        cmocka_unit_test(a_link_that_leaves_the_tree_ends_the_adoption_and_the_wait),
        cmocka_unit_test(any_leader_finishes_it),
        cmocka_unit_test(a_new_write_mode_outlasts_the_adoption),
    };
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
