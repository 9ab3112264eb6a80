/* Mount A has the default mode, and writes back in the volume "fast". */
#include "tests/sim/writeback_scene.h"

#include <stdio.h>
#include <stdlib.h>

#include "kv/proto/volume_changes.h"
#include "mount/cache/modes.h"

struct border {
    struct scene s;
    uint64_t outside; /* a file of the root directory */
};

static struct kv_op write_of(uint64_t ino)
{
    return (struct kv_op){.code = KV_WRITE, .ino = ino, .flags = KV_AT_END, .data = slice_str("x")};
}

/* Returns whether one of several writes has completed without the cluster. */
static bool writes_back(struct party *p, uint64_t ino)
{
    bool is_local = false;
    for (unsigned i = 0; i < 20; i++) {
        assert_int_equal(rig_call(p, write_of(ino)), 0);
        is_local |= p->took_ns == 0;
    }
    return is_local;
}

static void set_mode(struct border *b, uint8_t mode)
{
    for (unsigned i = 0; i < 2; i++) assert_int_equal(rig_call(&b->s.r.kv, kv_op_write_mode(b->s.dir, mode)), 0);
}

static void start_at(struct border *b, uint8_t mode, enum format_level level)
{
    struct rig *r = &b->s.r;
    rig_start_mounts(r, (struct cache_config){.bytes = ROOMY}, (struct cache_config){.bytes = ROOMY}, level);
    cache_follow_volumes(r->a.cache);
    const struct fs_volume settings = {.write_mode = mode};
    assert_int_equal(rig_call(&r->kv, kv_op_volume_create(FS_ROOT_INO, slice_str("fast"), &settings, 0, 0)), 0);
    b->s.dir = rig_warm(&r->a, FS_ROOT_INO, "fast");
    b->s.file = rig_make(&r->a, b->s.dir, "f", S_IFREG);
    b->outside = rig_make(&r->a, FS_ROOT_INO, "source", S_IFREG);
    rig_append(&r->a, b->outside, "the only copy");
}

static void only_the_volume_writes_back(void **state)
{
    struct border b;
    start_at(&b, FS_VOLUME_WRITES_BACK, LEVEL_NEWEST);
    assert_true(writes_back(&b.s.r.a, b.s.file));
    assert_false(writes_back(&b.s.r.a, b.outside));
    assert_false(writes_back(&b.s.r.b, b.s.file)); /* It does not follow the volumes. */
    rig_stop(&b.s.r);
}

static void the_plugins_mode_and_an_earlier_level_stay_synchronous(void **state)
{
    for (unsigned is_earlier = 0; is_earlier < 2; is_earlier++) {
        struct border b;
        start_at(&b, is_earlier ? FS_VOLUME_WRITES_BACK : FS_VOLUME_WRITEBACK, is_earlier ? LEVEL_0_14 : LEVEL_NEWEST);
        assert_false(writes_back(&b.s.r.a, b.s.file));
        rig_stop(&b.s.r);
    }
}

static void the_store_refuses_a_mount_that_mistakes_the_volume(void **state)
{
    struct border b;
    start_at(&b, 0, LEVEL_NEWEST);
    cache__take_mode(b.s.r.a.cache, &(struct kv_lease_image){.ino = 0, .level = KV_LEASE_EXCLUSIVE}, false);
    set_mode(&b, FS_VOLUME_WRITES_BACK);
    assert_true(writes_back(&b.s.r.a, b.s.file));
    assert_true(cache_writes_back(b.s.r.a.cache, b.outside));
    assert_false(writes_back(&b.s.r.a, b.outside));
    rig_stop(&b.s.r);
}

static void turning_it_off_commits_the_changes(void **state)
{
    struct border b;
    struct party *a = &b.s.r.a;
    start_at(&b, 0, LEVEL_NEWEST);
    for (unsigned round = 0; round < 2; round++) {
        assert_false(writes_back(a, b.s.file));
        assert_int_equal(cache_writeback_volumes(a->cache), 0);
        set_mode(&b, FS_VOLUME_WRITES_BACK);
        sim_sleep(b.s.r.cluster, 3000);
        assert_true(writes_back(a, b.s.file));
        append_locally(a, b.s.file, "last");
        set_mode(&b, 0);
        assert_int_equal(cache_stats(a->cache).exclusive_leases, 0);
        assert_int_equal(cache_stats(a->cache).uncommitted_bytes, 0);
    }
    rig_stop(&b.s.r);
}

static bool has_lost_changes(void *party) { return cache_stats(((struct party *)party)->cache).losses > 0; }

/* Begins the call while the mount is cut off with a change that another client then overwrites. */
static int call_across_loss(struct border *b, struct kv_op op)
{
    struct rig *r = &b->s.r;
    assert_true(writes_back(&r->a, b->s.file));
    append_locally(&r->a, b->s.file, "the only copy");
    cut(&r->a, true, true);
    rig_put(&r->kv, "fast/f", "theirs");
    rig_begin(&r->a, op);
    cut(&r->a, false, false);
    const int status = rig_finish(&r->a);
    assert_true(sim_wait(r->cluster, has_lost_changes, &r->a, 10000));
    return status;
}

static void a_rescue_fails_no_write_or_sync_outside(void **state)
{
    for (unsigned i = 0; i < 4; i++) {
        struct border b;
        start_at(&b, FS_VOLUME_WRITES_BACK, LEVEL_NEWEST);
        const uint64_t unleased = rig_make(&b.s.r.kv, FS_ROOT_INO, "unleased", S_IFREG),
                       ino = i & 1 ? unleased : b.outside;
        assert_int_equal(call_across_loss(&b, i & 2 ? write_of(ino) : (struct kv_op){.ino = ino}), 0);
        assert_int_equal(rig_call(&b.s.r.a, (struct kv_op){.ino = ino}), 0);
        assert_int_equal(rig_call(&b.s.r.a, (struct kv_op){.ino = FS_ROOT_INO}), -EIO);
        rig_stop(&b.s.r);
    }
}

static void a_source_outlives_its_lost_copy(void **state)
{
    for (unsigned truncates = 0; truncates < 2; truncates++) {
        struct border b;
        start_at(&b, FS_VOLUME_WRITES_BACK, LEVEL_NEWEST);
        const struct kv_op truncation = {.code = KV_SETATTR, .ino = b.outside, .flags = FS_SET_SIZE};
        assert_int_equal(call_across_loss(&b, truncates ? truncation : named(KV_UNLINK, FS_ROOT_INO, "source")), -EIO);
        assert_string_equal(rig_get(&b.s.r.kv, "source"), "the only copy");
        rig_stop(&b.s.r);
    }
}

static void a_rescue_fails_only_the_removals_of_its_own_users(void **state)
{
    for (uint32_t uid = 1000; uid < 1002; uid++) {
        struct border b;
        start_at(&b, FS_VOLUME_WRITES_BACK, LEVEL_NEWEST);
        struct kv_op write = write_of(b.s.file), removal = named(KV_UNLINK, FS_ROOT_INO, "source");
        write.caller = (struct fs_caller){.known = true, .uid = 1000};
        removal.caller.uid = uid;
        assert_true(writes_back(&b.s.r.a, b.s.file));
        assert_int_equal(rig_call(&b.s.r.a, SYNC), 0);
        locally(&b.s.r.a, write);
        assert_int_equal(call_across_loss(&b, removal), uid == 1000 ? -EIO : 0);
        rig_stop(&b.s.r);
    }
}

static void a_rescue_fails_a_later_change_inside(void **state)
{
    struct border b;
    start_at(&b, FS_VOLUME_WRITES_BACK, LEVEL_NEWEST);
    const uint64_t dir = rig_make(&b.s.r.kv, b.s.dir, "unleased", S_IFDIR);
    assert_int_equal(call_across_loss(&b, named(KV_CREATE, dir, "done")), -EIO);
    rig_stop(&b.s.r);
}

/* Returns the inode of the only entry of a directory. */
static uint64_t only_entry(struct party *p, uint64_t dir, char name[FS_NAME_MAX + 1])
{
    struct slice found;
    struct fs_attr attr;
    assert_int_equal(rig_call(p, named(KV_READDIR, dir, "")), 0);
    struct reader in = reader_of(p->reply.data);
    assert_true(kv_dirent_next(&in, &found, &attr));
    assert_int_equal(reader_left(&in), 0);
    snprintf(name, FS_NAME_MAX + 1, "%.*s", (int)found.n, (const char *)found.p);
    return attr.ino;
}

/* Returns the name of the directory in lost+found. */
static const char *assert_rescued_in(struct rig *r, uint64_t home, const char *text)
{
    static char top[FS_NAME_MAX + 1];
    char name[FS_NAME_MAX + 1];
    assert_int_equal(rig_call(&r->kv, named(KV_LOOKUP, home, "lost+found")), 0);
    const uint64_t file = only_entry(&r->kv, only_entry(&r->kv, r->kv.reply.attr.ino, top), name);
    assert_string_equal(name, "f");
    assert_int_equal(rig_call(&r->kv, named(KV_READ, file, "")), 0);
    assert_true(r->kv.reply.data.n >= strlen(text));
    assert_memory_equal(r->kv.reply.data.p + r->kv.reply.data.n - strlen(text), text, strlen(text));
    return top;
}

static void a_rescue_stays_in_each_volume(void **state)
{
    struct border b;
    struct rig *r = &b.s.r;
    start_at(&b, FS_VOLUME_WRITES_BACK, LEVEL_NEWEST);
    const struct fs_volume settings = {.write_mode = FS_VOLUME_WRITES_BACK};
    assert_int_equal(rig_call(&r->kv, kv_op_volume_create(FS_ROOT_INO, slice_str("second"), &settings, 0, 0)), 0);
    assert_int_equal(rig_call(&r->a, named(KV_LOOKUP, FS_ROOT_INO, "second")), 0);
    const uint64_t second = r->a.reply.attr.ino, file = rig_make(&r->a, second, "f", S_IFREG);
    assert_true(writes_back(&r->a, b.s.file) && writes_back(&r->a, file));
    assert_int_equal(rig_call(&r->a, SYNC), 0);
    append_locally(&r->a, file, "another copy");
    assert_int_equal(call_across_loss(&b, SYNC), -EIO);
    assert_rescued_in(r, b.s.dir, "the only copy");
    assert_rescued_in(r, second, "another copy");
    assert_int_equal(rig_call(&r->kv, named(KV_LOOKUP, FS_ROOT_INO, "lost+found")), -ENOENT);
    rig_stop(r);
}

static void a_rescue_leaves_a_volume_that_is_gone_or_refuses_it(void **state)
{
    for (unsigned is_gone = 0; is_gone < 2; is_gone++) {
        struct border b;
        struct rig *r = &b.s.r;
        start_at(&b, FS_VOLUME_WRITES_BACK, LEVEL_NEWEST);
        assert_true(writes_back(&r->a, b.s.file));
        assert_int_equal(rig_call(&r->a, SYNC), 0);
        append_locally(&r->a, b.s.file, "the only copy");
        cut(&r->a, true, true);
        assert_int_equal(rig_call(&r->kv, named(KV_UNLINK, b.s.dir, "f")), 0);
        struct kv_op op = {.code = KV_SETFLAGS, .ino = b.s.dir, .flags = FS_FLAG_IMMUTABLE, .mode = FS_FLAGS_ALL};
        if (is_gone) op = (struct kv_op){.code = KV_VOLUME_DELETE, .ino = FS_ROOT_INO, .name = slice_str("fast")};
        assert_int_equal(rig_call(&r->kv, op), 0);
        cut(&r->a, false, false);
        assert_int_equal(rig_call(&r->a, SYNC), -EIO);
        assert_non_null(strstr(assert_rescued_in(r, FS_ROOT_INO, "the only copy"), "Z-fast"));
        rig_stop(r);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_volume_writes_back),
        cmocka_unit_test(the_plugins_mode_and_an_earlier_level_stay_synchronous),
        cmocka_unit_test(the_store_refuses_a_mount_that_mistakes_the_volume),
        cmocka_unit_test(turning_it_off_commits_the_changes),
        cmocka_unit_test(a_rescue_fails_no_write_or_sync_outside),
        cmocka_unit_test(a_source_outlives_its_lost_copy),
        cmocka_unit_test(a_rescue_fails_only_the_removals_of_its_own_users),
        cmocka_unit_test(a_rescue_stays_in_each_volume),
        cmocka_unit_test(a_rescue_leaves_a_volume_that_is_gone_or_refuses_it),
        cmocka_unit_test(a_rescue_fails_a_later_change_inside),
    };
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
