/* ACLs, inode flags, privileges and unnamed files: invalid input, limits and the rules of older batches. The case
 * real/attributes-ext4 compares the ordinary behaviour with ext4. */
#include "world.h"

#include <stdio.h>

enum { OWNER = 1, USER = 2, GROUP = 4, MASK = 16, OTHER = 32, ENTRIES_MAX = 6, SESSION = 7 };

/* Pairs of tag and permissions, ended by tag 0. */
static const uint16_t shared_acl[ENTRIES_MAX][2] = {{OWNER, 7}, {USER, 7}, {GROUP, 5}, {MASK, 7}, {OTHER, 0}};

static int set_acl(struct world *w, uint64_t ino, const char *name, const uint16_t entries[][2])
{
    struct buf value = {0};
    put_u32(&value, 2);
    for (size_t i = 0; entries[i][0]; i++) {
        put_u16(&value, entries[i][0]);
        put_u16(&value, entries[i][1]);
        put_u32(&value, 1000);
    }
    int err = fs_setxattr(&w->fs, &w->ctx, ino, S(name), buf_slice(&value), 0);
    buf_free(&value);
    return err;
}

static int set_flags(struct world *w, uint64_t ino, uint32_t flags)
{
    return fs_setflags(&w->fs, &w->ctx, ino, flags, FS_FLAGS_ALL, NULL);
}

static struct fs_attr key_attr(struct world *w, const char *key)
{
    struct fs_attr attr;
    assert_int_equal(fs_walk(&w->fs, S(key), &attr), 0);
    return attr;
}

static int setup(void **state)
{
    struct world *w = world_new();
    w->fs.extended = true;
    *state = w;
    return 0;
}

static int teardown(void **state)
{
    world_check(*state);
    world_free(*state);
    return 0;
}

static void invalid_acls_change_nothing(void **state)
{
    static const uint16_t invalid[][ENTRIES_MAX][2] = {
        {{0}},
        {{OWNER, 7}, {GROUP, 5}},
        {{GROUP, 7}, {OWNER, 5}, {OTHER, 0}},
        {{OWNER, 8}, {GROUP, 5}, {OTHER, 0}},
        {{OWNER, 7}, {OWNER, 7}, {GROUP, 5}, {OTHER, 0}},
        {{OWNER, 7}, {USER, 7}, {GROUP, 5}, {OTHER, 0}},
        {{OWNER | GROUP, 7}, {OTHER, 0}},
        {{OWNER, 7}, {GROUP, 5}, {OTHER, 0}, {2 * OTHER, 0}},
    };
    static const uint8_t huge[FS_ACL_BYTES_MAX + 4] = {2};
    struct world *w = *state;
    uint64_t file = world_file(w, FS_ROOT_INO, "f");
    uint64_t digest = omap_digest(w->fs.map);
    for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++)
        assert_int_equal(set_acl(w, file, FS_XATTR_ACL_ACCESS, invalid[i]), -EINVAL);
    assert_int_equal(fs_setxattr(&w->fs, &w->ctx, file, S(FS_XATTR_ACL_ACCESS), S("x"), 0), -EINVAL);
    assert_int_equal(fs_setxattr(&w->fs, &w->ctx, file, S(FS_XATTR_ACL_ACCESS), slice_of(huge, sizeof huge), 0),
                     -E2BIG);
    assert_int_equal(set_acl(w, file, FS_XATTR_ACL_DEFAULT, shared_acl), -EACCES);
    assert_int_equal(omap_digest(w->fs.map), digest);
}

static void older_batches_do_not_interpret_xattrs(void **state)
{
    struct world *w = *state;
    assert_int_equal(set_acl(w, FS_ROOT_INO, FS_XATTR_ACL_DEFAULT, shared_acl), 0);
    for (int extended = 0; extended <= 1; extended++) {
        struct slice value;
        w->fs.extended = extended;
        assert_int_equal(world_put(w, "dir/key", "a", 1), 0);
        struct fs_attr key = key_attr(w, "dir/key");
        assert_int_equal(key.mode, S_IFREG | (extended ? 0660 : 0644));
        assert_int_equal(fs_setxattr(&w->fs, &w->ctx, key.ino, S(FS_XATTR_CAPABILITY), S("caps"), 0), 0);
        assert_int_equal(world_put(w, "dir/key", "b", 1), 0);
        assert_int_equal(fs_getxattr(&w->fs, key.ino, S(FS_XATTR_CAPABILITY), &value), extended ? -ENODATA : 0);
        assert_int_equal(fs_delete(&w->fs, &w->ctx, S("dir/key")), 0);
        assert_int_equal(fs_walk(&w->fs, S("dir"), NULL), -ENOENT);
    }
}

static unsigned fill_xattrs(struct world *w, uint64_t ino)
{
    for (unsigned count = 0; count <= FS_XATTR_MAX; count++) {
        char name[32];
        snprintf(name, sizeof name, "user.%u", count);
        if (fs_setxattr(&w->fs, &w->ctx, ino, S(name), S("v"), 0) == -ENOSPC) return count;
    }
    return 0;
}

static void xattr_limit_depends_on_the_batch(void **state)
{
    struct world *w = *state;
    w->fs.extended = false;
    assert_int_equal(fill_xattrs(w, FS_ROOT_INO), 256);
    w->fs.extended = true;
    assert_int_equal(fill_xattrs(w, FS_ROOT_INO), 2048);
}

static void protected_directory_stops_pruning(void **state)
{
    struct world *w = *state;
    assert_int_equal(set_flags(w, FS_ROOT_INO, FS_FLAG_APPEND), 0);
    assert_int_equal(world_put(w, "a/b/key", "v", 1), 0);
    assert_int_equal(fs_delete(&w->fs, &w->ctx, S("a/b/key")), 0);
    assert_int_equal(key_attr(w, "a").size, 0);
}

static void only_permitted_flags_change(void **state)
{
    struct world *w = *state;
    assert_int_equal(set_flags(w, FS_ROOT_INO, FS_FLAGS_ALL + 1), -EOPNOTSUPP);
    assert_int_equal(set_flags(w, FS_ROOT_INO, FS_FLAG_IMMUTABLE), 0);
    assert_int_equal(set_flags(w, FS_ROOT_INO, FS_FLAG_IMMUTABLE | FS_FLAG_NODUMP), -EPERM);
    assert_int_equal(fs_setflags(&w->fs, &w->ctx, FS_ROOT_INO, FS_FLAG_NODUMP, FS_FLAG_NODUMP, NULL), -EPERM);
    assert_int_equal(world_attr(w, FS_ROOT_INO).flags, FS_FLAG_IMMUTABLE);
}

static void whiteout_rename_replaces_a_target(void **state)
{
    struct world *w = *state;
    uint64_t source = world_dir(w, FS_ROOT_INO, "from");
    world_dir(w, FS_ROOT_INO, "to");
    for (int extended = 0; extended <= 1; extended++) {
        w->fs.extended = extended;
        int err = fs_rename(&w->fs, &w->ctx, FS_ROOT_INO, S("from"), FS_ROOT_INO, S("to"), FS_RENAME_WHITEOUT, false);
        assert_int_equal(err, extended ? 0 : -EINVAL);
    }
    assert_int_equal(key_attr(w, "to").ino, source);
    assert_int_equal(key_attr(w, "from").mode, S_IFCHR);
}

static void unnamed_files_end_with_their_session(void **state)
{
    struct world *w = *state;
    struct fs_attr linked;
    struct fs_attr exclusive;
    const struct fs_ctx other = {.session = SESSION + 1};
    fs_session_add(&w->fs, SESSION);
    w->ctx.session = SESSION;
    assert_int_equal(fs_tmpfile(&w->fs, &w->ctx, FS_ROOT_INO, 0600, false, &linked), 0);
    assert_int_equal(fs_tmpfile(&w->fs, &w->ctx, FS_ROOT_INO, 0600, true, &exclusive), 0);
    assert_int_equal(world_write(w, linked.ino, 0, "kept", 4), 0);
    world_check(w);
    assert_int_equal(fs_link(&w->fs, &w->ctx, exclusive.ino, FS_ROOT_INO, S("f"), NULL), -ENOENT);
    assert_int_equal(fs_link(&w->fs, &other, linked.ino, FS_ROOT_INO, S("f"), NULL), -ENOENT);
    assert_int_equal(fs_link(&w->fs, &w->ctx, linked.ino, FS_ROOT_INO, S("f"), NULL), 0);
    world_check(w);
    fs_session_del(&w->fs, SESSION);
    assert_int_equal(fs_getattr(&w->fs, exclusive.ino, NULL), -ENOENT);
    world_expect(w, linked.ino, "kept", 4);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(invalid_acls_change_nothing, setup, teardown),
        cmocka_unit_test_setup_teardown(older_batches_do_not_interpret_xattrs, setup, teardown),
        cmocka_unit_test_setup_teardown(xattr_limit_depends_on_the_batch, setup, teardown),
        cmocka_unit_test_setup_teardown(protected_directory_stops_pruning, setup, teardown),
        cmocka_unit_test_setup_teardown(only_permitted_flags_change, setup, teardown),
        cmocka_unit_test_setup_teardown(whiteout_rename_replaces_a_target, setup, teardown),
        cmocka_unit_test_setup_teardown(unnamed_files_end_with_their_session, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
