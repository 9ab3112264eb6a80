/* test_kv_held.c - what a command can do to a held volume at the earlier levels, whose rules still decide when a log is
 * replayed. sim-exclusive checks the newest level. */
#include "rig.h"

#include <sys/stat.h>

#include "kv/exclusive.h"
#include "kv/lock/table.h"
#include "kv/proto/volume.h"
#include "kv/store/locks/exclusive.h"

static struct kv__store *store;
static struct kv_reply reply;
static enum format_level level;
static uint64_t seq, holder, command, volume, file;

static void on_outcome(void *arg, uint32_t pos, enum kv__outcome what, enum kv_code code, const struct kv_reply *r)
{
    assert_int_not_equal(what, KV__BLOCKED);
    reply = *r;
}

static int apply(uint64_t session, struct kv_op op)
{
    struct kv__batch batch = {0};
    struct buf bytes = {0};
    kv_op_encode(&op, &bytes, NULL);
    seq++;
    kv__batch_add(&batch, &(struct kv__record){session, seq, seq, buf_slice(&bytes)});
    kv__batch_stamp(&batch, (int64_t)seq, seq);
    kv__batch_set_version(&batch, level);
    assert_int_equal(kv__store_apply(store, store->local.applied + 1, blob_slice(batch.blob)), 0);
    kv__batch_free(&batch);
    buf_free(&bytes);
    return reply.status;
}

static uint64_t open_session(bool mount)
{
    assert_int_equal(apply(0, (struct kv_op){.code = KV_SESSION_OPEN, .flags = mount, .off2 = seq}), 0);
    return reply.off;
}

static uint64_t make(struct kv_op op)
{
    assert_int_equal(apply(command, op), 0);
    return reply.attr.ino;
}

static struct kv_op in_volume(enum kv_code code, const char *name, uint32_t mode)
{
    return (struct kv_op){.code = code, .ino = volume, .name = slice_str(name), .mode = mode};
}

static struct kv_op renaming(uint64_t dir, const char *from, const char *to)
{
    return (struct kv_op){.code = KV_RENAME, .ino = dir, .name = slice_str(from), .ino2 = dir, .name2 = slice_str(to)};
}

static void hold_at(enum format_level first_level)
{
    struct buf lock = {0};
    store = kv__store_new(&(struct kv__store_cb){.outcome = on_outcome});
    level = first_level;
    holder = open_session(true);
    command = open_session(false);
    volume = make(kv_op_volume_create(FS_ROOT_INO, slice_str("db"), &(struct fs_volume){0}, 0, 0));
    file = make(in_volume(KV_MKNOD, "rows", S_IFREG));
    make(in_volume(KV_MKNOD, "sub", S_IFDIR));
    kv_volume_lock_encode(&lock);
    const struct kv_op request = {.code = KV_LOCK, .ino = volume, .mode = LOCK_SET, .data = buf_slice(&lock)};
    assert_int_equal(apply(holder, request), 0);
    buf_free(&lock);
    assert_int_equal(store->level, level);
    assert_int_equal(kv__exclusive_holder(store, volume), holder);
}

static void release(void) { assert_int_equal(apply(holder, (struct kv_op){.code = KV_SESSION_CLOSE}), 0); }

static void a_restore_changes_no_name_at_the_level_of_0_12(void **state)
{
    hold_at(LEVEL_0_12);
    const struct kv_op changes[] = {
        in_volume(KV_MKNOD, "made", S_IFREG),
        in_volume(KV_CREATE, "created", S_IFREG),
        {.code = KV_TMPFILE, .ino = volume, .mode = S_IFREG},
        {.code = KV_LINK, .ino = file, .ino2 = volume, .name = slice_str("linked")},
        renaming(volume, "rows", "renamed"),
        in_volume(KV_RMDIR, "sub", 0),
        in_volume(KV_UNLINK, "linked", 0),
    };
    for (size_t i = 0; i < sizeof changes / sizeof *changes; i++) assert_int_equal(apply(command, changes[i]), -EBUSY);
    release();
    for (size_t i = 0; i < sizeof changes / sizeof *changes; i++) assert_int_equal(apply(command, changes[i]), 0);
}

/* From LEVEL_0_14 on, an earlier check refuses both. */
static void only_a_mount_renames_the_volume_at_the_level_of_0_13(void **state)
{
    hold_at(LEVEL_0_13);
    assert_int_equal(apply(open_session(true), renaming(FS_ROOT_INO, "db", "moved")), 0);
    assert_int_equal(apply(command, renaming(FS_ROOT_INO, "moved", "removed")), -EBUSY);
    release();
    assert_int_equal(apply(command, renaming(FS_ROOT_INO, "moved", "removed")), 0);
}

static int teardown(void **state)
{
    kv__store_free(store);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_restore_changes_no_name_at_the_level_of_0_12, teardown),
        cmocka_unit_test_teardown(only_a_mount_renames_the_volume_at_the_level_of_0_13, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
