/* test_kv_defaults.c - which file a SET changes, and what a snapshot refuses. */
#include "entry_rig.h"

#include <sys/stat.h>

#include "fs/accounts/account.h"
#include "fs/snapshots/last_rights.h"
#include "fs/snapshots/omitted.h"
#include "kv/lock/table.h"
#include "kv/store/query.h"
#include "kv/store/snapshots/named.h"

enum { OWNER = 1000, STRANGER = 1001 };

static struct entry_rig rig;
static uint64_t tag;

static int setup(void **state)
{
    rig_open(&rig);
    return 0;
}

static int teardown(void **state)
{
    rig_close(&rig);
    return 0;
}

static const struct kv_reply *succeed(struct kv_op op)
{
    assert_int_equal(rig_op(&rig, op), 0);
    return &rig.sync.reply;
}

static uint64_t store(enum kv_code code, const char *key)
{
    return succeed((struct kv_op){.code = code, .name = slice_str(key), .data = slice_str("value")})->attr.ino;
}

static uint64_t inode_of(const char *key)
{
    struct fs_attr attr;
    assert_int_equal(fs_walk(&rig_store(&rig)->fs, slice_str(key), &attr), 0);
    return attr.ino;
}

static void set_mode(uint64_t ino, uint32_t mode)
{
    succeed(
        (struct kv_op){.code = KV_SETATTR, .ino = ino, .flags = FS_SET_MODE | FS_SET_UID, .mode = mode, .uid = OWNER});
}

static void add_name(uint64_t ino, uint64_t dir, const char *name)
{
    succeed((struct kv_op){.code = KV_LINK, .ino = ino, .ino2 = dir, .name = slice_str(name)});
}

static void move(uint64_t from, const char *name, uint64_t to, const char *new_name)
{
    succeed((struct kv_op){
        .code = KV_RENAME, .ino = from, .name = slice_str(name), .ino2 = to, .name2 = slice_str(new_name)});
}

/* ---- SET ---- */

static void test_a_set_makes_a_new_file_unless_it_has_several_names(void **state)
{
    const uint64_t first = store(KV_SET, "key"), second = store(KV_SET, "key");
    assert_int_not_equal(first, second);
    add_name(second, FS_ROOT_INO, "other");
    assert_int_equal(store(KV_SET, "key"), second);
}

static void test_a_set_keeps_a_locked_file(void **state)
{
    const uint64_t ino = store(KV_SET, "key");
    struct kv_client *mount = client(rig.world, 2, true);
    struct buf lock = {0};
    kv_lock_encode_whole(KV_LOCK_FLOCK, &lock);
    const struct kv_op op = {.code = KV_LOCK, .ino = ino, .mode = LOCK_SET, .data = buf_slice(&lock)};
    assert_int_equal(call(rig.world, mount, &rig.sync, op), 0);
    assert_int_equal(store(KV_SET, "key"), ino);
    buf_free(&lock);
    kv_client_free(mount);
}

static void test_a_set_needs_only_the_quota_of_its_growth(void **state)
{
    static const uint8_t bytes[8 * KIB + 1];
    const struct fs_volume limits = {.limit = {.bytes = sizeof bytes - 1, .files = 1}};
    struct kv_op op = {.code = KV_SET, .name = slice_str("small/key"), .data = slice_of(bytes, sizeof bytes - 1)};
    succeed(kv_op_volume_create(FS_ROOT_INO, slice_str("small"), &limits, 0, 0));
    succeed(op);
    const uint64_t ino = succeed(op)->attr.ino;
    op.data.n++;
    assert_int_equal(rig_op(&rig, op), -EDQUOT);
    assert_int_equal(inode_of("small/key"), ino);
}

/* ---- WITHDRAWN ---- */

static void take_snapshot(void)
{
    succeed((struct kv_op){.code = KV_SNAPSHOT_CREATE, .name = slice_str("s")});
    tag = fs_snapshot_tag(rig_store(&rig)->fs.newest.id);
}

/* Returns 1 if the user may read the inode, 0 or an error. `dir` is 0 if the caller knows no name. */
static int may_read(uint32_t uid, uint64_t ino, uint64_t dir, const char *name)
{
    struct buf entries = {0};
    uint8_t process[sizeof(uint64_t)];
    store_u64(process, fs_user(uid));
    put_u64(&entries, dir);
    put_slice16(&entries, slice_str(name));
    const int status = rig_op(&rig, (struct kv_op){.code = KV_WITHDRAWN,
                                                   .ino = ino | tag,
                                                   .ino2 = FS_ROOT_INO,
                                                   .mode = S_IROTH,
                                                   .name = buf_slice(&entries),
                                                   .data = slice_of(process, sizeof process)});
    buf_free(&entries);
    return status ? status : rig.sync.reply.off == 0;
}

static void test_the_present_mode_closes_a_file_and_its_directories(void **state)
{
    const uint64_t file = store(KV_PUT, "a/b/file"), dir = inode_of("a");
    take_snapshot();
    for (unsigned i = 0; i < 2; i++) {
        assert_int_equal(may_read(STRANGER, file, 0, ""), 1);
        set_mode(i ? dir : file, 0);
        assert_int_equal(may_read(STRANGER, file, 0, ""), 0);
        assert_int_equal(may_read(OWNER, file, 0, ""), 1);
        set_mode(i ? dir : file, ACCESSPERMS);
    }
}

static void test_a_namesake_closes_a_deleted_file(void **state)
{
    const uint64_t file = store(KV_PUT, "a/file"), dir = inode_of("a");
    take_snapshot();
    set_mode(store(KV_REPLACE, "a/file"), S_IRWXU);
    assert_int_equal(may_read(STRANGER, file, dir, "file"), 0);
    assert_int_equal(may_read(STRANGER, file, dir, "wrong"), -ESTALE);
    move(FS_ROOT_INO, "a", FS_ROOT_INO, "renamed");
    assert_int_equal(may_read(STRANGER, file, dir, "file"), 0);
    succeed((struct kv_op){.code = KV_DELETE, .name = slice_str("renamed/file")});
    assert_int_equal(may_read(STRANGER, file, dir, "file"), 0);
    assert_int_equal(may_read(STRANGER, dir, 0, ""), 1);
}

static void test_a_move_into_a_private_directory_closes_a_file(void **state)
{
    const uint64_t file = store(KV_PUT, "file");
    store(KV_PUT, "private/other");
    const uint64_t dir = inode_of("private");
    set_mode(dir, S_IRWXU);
    take_snapshot();
    move(FS_ROOT_INO, "file", dir, "file");
    assert_int_equal(may_read(STRANGER, file, FS_ROOT_INO, "file"), 0);
    add_name(file, FS_ROOT_INO, "public");
    assert_int_equal(may_read(STRANGER, file, FS_ROOT_INO, "file"), 1);
}

static void test_a_name_that_was_always_closed_opens_nothing(void **state)
{
    const uint64_t file = store(KV_PUT, "public/file");
    store(KV_PUT, "private/other");
    add_name(file, inode_of("private"), "file");
    set_mode(inode_of("private"), S_IRWXU);
    take_snapshot();
    assert_int_equal(may_read(STRANGER, file, inode_of("private"), "file"), 1);
    set_mode(inode_of("public"), S_IRWXU);
    assert_int_equal(may_read(STRANGER, file, inode_of("private"), "file"), 0);
}

/* ---- omitted volumes ---- */

static int ask(struct kv__store *st, struct kv_op op)
{
    struct kv__result result = {0};
    kv__query(st, &op, NULL, &result);
    const int status = result.reply.status;
    kv__result_free(&result);
    return status;
}

static void test_an_omitted_volume_has_attributes_but_no_listing(void **state)
{
    struct kv__store *st = kv__store_new(&(struct kv__store_cb){0});
    struct fs_snapshot snapshot = {.name = slice_str("s")};
    struct fs_attr db;
    kv__store_set_level(st, LEVEL_NEWEST);
    assert_int_equal(
        fs_volume_create(&st->fs, &(struct fs_ctx){0}, FS_ROOT_INO, slice_str("db"), &(struct fs_volume){0}, &db), 0);
    assert_int_equal(fs_volume_set_unscheduled(&st->fs, db.ino, true), 0);
    assert_int_equal(fs_snapshot_create(&st->fs, &snapshot), 0);
    const uint64_t volume = db.ino | fs_snapshot_tag(snapshot.id), root = FS_ROOT_INO | fs_snapshot_tag(snapshot.id);
    assert_int_equal(ask(st, (struct kv_op){.code = KV_READDIR, .ino = volume}), 0);
    fs_snapshot_omit_unscheduled(&st->fs);
    assert_int_equal(ask(st, (struct kv_op){.code = KV_READDIR, .ino = volume}), -ENODATA);
    assert_int_equal(ask(st, (struct kv_op){.code = KV_GETATTR, .ino = volume}), 0);
    assert_int_equal(ask(st, (struct kv_op){.code = KV_READDIR, .ino = root}), 0);
    assert_int_equal(ask(st, (struct kv_op){.code = KV_LOOKUP, .ino = volume, .name = slice_str("table")}), -ENODATA);
    assert_int_equal(ask(st, (struct kv_op){.code = KV_LOOKUP, .ino = volume, .name = slice_str("..")}), 0);
    assert_int_equal(ask(st, (struct kv_op){.code = KV_LOOKUP, .ino = root, .name = slice_str("table")}), -ENOENT);
    kv__store_free(st);
}

static void test_a_renamed_volume_hides_only_the_prefixes_that_it_had(void **state)
{
    static const char *const lacking[] = {"", "s", "srv", "srv/", "srv/d", "srv/db", "srv/db/", "srv/db/a/b"};
    static const char *const whole[] = {"h", "home/", "new", "srv/da", "srv/dbs", "srv/data/", "srv/x/y", "x/"};
    struct kv__store *st = kv__store_new(&(struct kv__store_cb){0});
    struct fs_snapshot snapshot = {.name = slice_str("s")};
    const struct fs_ctx ctx = {0};
    struct fs_attr srv, db;
    kv__store_set_level(st, LEVEL_NEWEST);
    assert_int_equal(fs_mknod(&st->fs, &ctx, FS_ROOT_INO, slice_str("srv"), S_IFDIR, 0, (struct slice){0}, &srv), 0);
    assert_int_equal(fs_mknod(&st->fs, &ctx, srv.ino, slice_str("data"), S_IFDIR, 0, (struct slice){0}, NULL), 0);
    assert_int_equal(fs_volume_create(&st->fs, &ctx, srv.ino, slice_str("db"), &(struct fs_volume){0}, &db), 0);
    assert_int_equal(fs_volume_set_unscheduled(&st->fs, db.ino, true), 0);
    assert_int_equal(fs_snapshot_create(&st->fs, &snapshot), 0);
    fs_snapshot_omit_unscheduled(&st->fs);
    assert_int_equal(fs_rename(&st->fs, &ctx, srv.ino, slice_str("db"), FS_ROOT_INO, slice_str("new"), 0, false), 0);
    struct kv_op op = {.code = KV_LIST, .ino = FS_ROOT_INO | fs_snapshot_tag(snapshot.id)};
    struct kv__result result = {0};
    for (size_t i = 0; i < sizeof whole / sizeof *whole; i++) {
        op.name = slice_str(lacking[i]);
        assert_int_equal(kv__named_query(st, &op, &result), -ENODATA);
        op.name = slice_str(whole[i]);
        assert_int_equal(kv__named_query(st, &op, &result), 0);
    }
    kv__result_free(&result);
    kv__store_free(st);
}

/* ---- the format switch ---- */

static void ignore_outcome(void *arg, uint32_t pos, enum kv__outcome what, enum kv_code code, const struct kv_reply *r)
{
}

static void apply_at(struct kv__store *st, enum format_level level)
{
    struct kv__batch batch = {0};
    struct buf op = {0};
    kv_op_encode(&(struct kv_op){.code = KV_SESSION_OPEN}, &op, NULL);
    kv__batch_add(&batch, &(struct kv__record){0, 0, 0, buf_slice(&op)});
    kv__batch_stamp(&batch, 1, 0);
    kv__batch_set_version(&batch, level);
    assert_int_equal(kv__store_apply(st, st->local.applied + 1, blob_slice(batch.blob)), 0);
    kv__batch_free(&batch);
    buf_free(&op);
}

static void test_the_switch_records_the_rights_of_a_file_that_is_gone(void **state)
{
    struct kv__store *st = kv__store_new(&(struct kv__store_cb){.outcome = ignore_outcome});
    const struct fs_ctx ctx = {0};
    const struct slice name = slice_str("file");
    struct fs_attr file;
    struct fs_last_rights rights;
    apply_at(st, LEVEL_0_13);
    assert_int_equal(fs_mknod(&st->fs, &ctx, FS_ROOT_INO, name, S_IFREG | S_IROTH, 0, (struct slice){0}, &file), 0);
    assert_int_equal(fs_snapshot_create(&st->fs, &(struct fs_snapshot){.name = slice_str("open")}), 0);
    assert_int_equal(fs_setattr(&st->fs, &ctx, file.ino, FS_SET_MODE, &(struct fs_attr){.mode = S_IRUSR}, NULL), 0);
    assert_int_equal(fs_snapshot_create(&st->fs, &(struct fs_snapshot){.name = slice_str("closed")}), 0);
    assert_int_equal(fs_unlink(&st->fs, &ctx, FS_ROOT_INO, name, false), 0);
    apply_at(st, LEVEL_0_14);
    while (fs_unswept(&st->fs)) fs_sweep(&st->fs);
    assert_true(fs__last_rights_of(&st->fs, file.ino, &rights));
    assert_int_equal(rights.attr.mode, S_IFREG | S_IRUSR);
    kv__store_free(st);
}

#define TEST(name) cmocka_unit_test_setup_teardown(test_##name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_set_makes_a_new_file_unless_it_has_several_names),
        TEST(a_set_keeps_a_locked_file),
        TEST(a_set_needs_only_the_quota_of_its_growth),
        TEST(the_present_mode_closes_a_file_and_its_directories),
        TEST(a_namesake_closes_a_deleted_file),
        TEST(a_move_into_a_private_directory_closes_a_file),
        TEST(a_name_that_was_always_closed_opens_nothing),
        TEST(an_omitted_volume_has_attributes_but_no_listing),
        TEST(a_renamed_volume_hides_only_the_prefixes_that_it_had),
        TEST(the_switch_records_the_rights_of_a_file_that_is_gone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
