/* test_fs_last_rights.c - what is closed in a snapshot stays closed when its inode goes, also on a standby. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>

#include "fs/access.h"
#include "fs/accounts/account.h"
#include "fs/accounts/volume.h"
#include "fs/dirent.h"
#include "fs/snapshots/delta.h"
#include "fs/snapshots/history.h"
#include "fs/snapshots/withdrawn.h"

enum { OWNER = 1000, COLLEAGUE, STRANGER, OPEN = 0755, PRIVATE = 0700, SEEDS = 150, STEPS = 120 };

static struct fs source, standby;
static uint32_t origin; /* the source's snapshot that the standby has last copied */
static struct fs_ctx ctx;
static const struct fs *latest; /* see struct fs_old_access */
static uint64_t only_volume;    /* likewise */

static void start(struct fs *fs)
{
    *fs = (struct fs){.map = omap_new(), .level = LEVEL_NEWEST, .extended = true};
    fs_format(fs, 1);
}

static int setup(void **state)
{
    start(&source);
    start(&standby);
    origin = FS_DELTA_EMPTY;
    only_volume = 0;
    ctx = (struct fs_ctx){.now = 1, .uid = OWNER, .gid = OWNER};
    return 0;
}

static unsigned rows_of(const struct fs *fs)
{
    static const uint8_t first[] = {ROW_SAVED, ROW_NAME};
    struct omap_iter it;
    struct saved_row row;
    unsigned rows = 0;
    omap_seek(&it, fs->map, slice_of(first, sizeof first));
    for (; fs__saved_row(&it, &row) && row.key.p[0] == ROW_NAME; omap_next(&it)) rows++;
    return rows;
}

static void forget(struct fs *fs, uint32_t snapshot)
{
    assert_int_equal(fs_snapshot_delete(fs, snapshot), 0);
    while (fs_unswept(fs)) fs_sweep(fs);
}

static void finish(struct fs *fs)
{
    assert_int_equal(fs_check(fs, NULL), 0);
    while (fs->last.id) forget(fs, fs->last.id);
    assert_int_equal(rows_of(fs), 0);
    omap_free(fs->map);
}

static int teardown(void **state)
{
    finish(&source);
    finish(&standby);
    return 0;
}

/* ---- changing the source ---- */

/* The inode is 0 if the path has none, and the directory is 0 if that is missing too. */
struct place {
    uint64_t dir, ino;
    struct slice name;
    bool is_directory;
};

static struct place find(const struct fs *fs, const char *path)
{
    struct place place = {.ino = FS_ROOT_INO};
    uint32_t type = S_IFDIR;
    for (struct slice rest = slice_str(path); rest.n;) {
        place.dir = type == S_IFDIR ? place.ino : 0;
        place.name = fs__take_name(&rest);
        place.ino = fs_child(fs, place.dir, place.name, &type);
    }
    place.is_directory = type == S_IFDIR;
    return place;
}

static int try_make(const char *path, uint32_t mode)
{
    const struct place at = find(&source, path);
    return fs_mknod(&source, &ctx, at.dir, at.name, mode, 0, (struct slice){0}, NULL);
}

static int try_chmod(const char *path, uint32_t mode)
{
    ctx.now++;
    return fs_setattr(&source, &ctx, find(&source, path).ino, FS_SET_MODE, &(struct fs_attr){.mode = mode}, NULL);
}

static int try_move(const char *path, const char *new_path)
{
    const struct place from = find(&source, path), to = find(&source, new_path);
    return fs_rename(&source, &ctx, from.dir, from.name, to.dir, to.name, 0, false);
}

static int try_remove(const char *path)
{
    const struct place at = find(&source, path);
    return at.is_directory ? fs_rmdir(&source, &ctx, at.dir, at.name)
                           : fs_unlink(&source, &ctx, at.dir, at.name, false);
}

static void make_file(const char *path, uint32_t mode) { assert_int_equal(try_make(path, S_IFREG | mode), 0); }
static void make_dir(const char *path, uint32_t mode) { assert_int_equal(try_make(path, S_IFDIR | mode), 0); }
static void set_mode(const char *path, uint32_t mode) { assert_int_equal(try_chmod(path, mode), 0); }
static void move(const char *path, const char *new_path) { assert_int_equal(try_move(path, new_path), 0); }
static void drop(const char *path) { assert_int_equal(try_remove(path), 0); }

/* Replaces a file as an editor does. */
static void save(const char *path, uint32_t mode)
{
    make_file("temporary", mode);
    move("temporary", path);
}

static void deny_stranger(const char *path)
{
    static const uint16_t tags[] = {ACL_USER_OBJ, ACL_USER, ACL_GROUP_OBJ, ACL_MASK, ACL_OTHER};
    struct buf acl = {0};
    put_u32(&acl, POSIX_ACL_XATTR_VERSION);
    for (size_t i = 0; i < sizeof tags / sizeof *tags; i++) {
        put_u16(&acl, tags[i]);
        put_u16(&acl, tags[i] == ACL_USER ? 0 : ACL_READ | ACL_EXECUTE | (i ? 0 : ACL_WRITE));
        put_u32(&acl, tags[i] == ACL_USER ? STRANGER : UINT32_MAX);
    }
    assert_int_equal(
        fs_setxattr(&source, &ctx, find(&source, path).ino, slice_str(FS_XATTR_ACL_ACCESS), buf_slice(&acl), 0), 0);
    buf_free(&acl);
}

/* ---- snapshots ---- */

static uint32_t take(struct fs *fs)
{
    char name[sizeof "4294967295"];
    snprintf(name, sizeof name, "%u", fs_snapshot_totals(fs).last_id);
    struct fs_snapshot snapshot = {.name = slice_str(name)};
    assert_int_equal(fs_snapshot_create(fs, &snapshot), 0);
    return snapshot.id;
}

static void transfer(struct fs_delta delta, uint32_t base)
{
    for (delta.until = FS_POSITION_END; fs_position_before(&delta.at, &delta.until);) {
        struct buf page = {0};
        assert_int_equal(fs_delta_page(&source, &delta, &page), 0);
        assert_int_equal(fs_import_page(&standby, &(struct fs_import){base, buf_slice(&page), .loc.index = 1}), 0);
        buf_free(&page);
    }
}

/* Takes a snapshot with the same id on both sites. */
static uint32_t copy(void)
{
    const uint32_t target = take(&source);
    transfer((struct fs_delta){.from = origin, .to = target, .style = FS_DELTA_LAST_RIGHTS}, origin);
    transfer((struct fs_delta){.from = origin, .to = target}, origin);
    fs_import_finish(&standby, source.last.next_ino);
    assert_int_equal(take(&standby), target);
    return origin = target;
}

/* Returns 1 if the present permits the user to read the path in the snapshot, 0 if not, or -1 if it is missing. */
static int verdict(const struct fs *fs, uint32_t snapshot, uint32_t uid, const char *path)
{
    struct fs_view view;
    struct buf entries = {0}, process = {0};
    uint64_t obstacle = 0;
    if (!fs_delta_view_open(&view, fs, snapshot, false)) return -1;
    const struct fs past = {.map = view.map, .extended = true, .view = true};
    const struct place at = find(&past, path);
    put_u64(&entries, at.dir);
    put_slice16(&entries, at.name);
    put_u64(&process, fs_user(uid));
    const struct fs_old_access access = {.ino = at.ino,
                                         .snapshot = snapshot,
                                         .latest = latest,
                                         .only_volume = only_volume,
                                         .root = FS_ROOT_INO,
                                         .rights = S_IROTH,
                                         .process = buf_slice(&process),
                                         .entries = buf_slice(&entries)};
    if (at.ino) assert_int_equal(fs_find_withdrawal(fs, &past, &access, &obstacle), 0);
    fs_view_close(&view);
    buf_free(&entries);
    buf_free(&process);
    return at.ino ? !obstacle : -1;
}

/* Checks a snapshot on the standby, and on the source if that still has it. */
#define EXPECT(snapshot, uid, path, expected)                                                                          \
    do {                                                                                                               \
        copy();                                                                                                        \
        assert_int_equal(verdict(&standby, snapshot, uid, path), expected);                                            \
        assert_int_not_equal(verdict(&source, snapshot, uid, path), !(expected));                                      \
    } while (0)
#define EXPECT_OPEN(snapshot, path) EXPECT(snapshot, STRANGER, path, 1)
#define EXPECT_CLOSED(snapshot, path)                                                                                  \
    do {                                                                                                               \
        EXPECT(snapshot, STRANGER, path, 0);                                                                           \
        EXPECT(snapshot, OWNER, path, 1);                                                                              \
    } while (0)

static uint32_t copy_of_small_tree(void)
{
    make_dir("a", OPEN);
    make_file("a/f", OPEN);
    make_file("g", OPEN);
    return copy();
}

/* ---- directed tests ---- */

static void test_modes_outlast_files_and_directories(void **state)
{
    const uint32_t first = copy_of_small_tree();
    set_mode("g", PRIVATE);
    set_mode("a", PRIVATE);
    drop("g");
    drop("a/f");
    drop("a");
    make_file("g", OPEN);
    EXPECT_CLOSED(first, "g");
    EXPECT_CLOSED(first, "a/f");
}

static void test_acls_outlast_files_and_directories(void **state)
{
    const uint32_t first = copy_of_small_tree();
    deny_stranger("g");
    deny_stranger("a");
    drop("g");
    drop("a/f");
    drop("a");
    EXPECT_CLOSED(first, "g");
    EXPECT_CLOSED(first, "a/f");
    EXPECT(first, COLLEAGUE, "g", 1);
    EXPECT(first, FS_ANY_USER, "g", 0);
}

static void test_a_file_that_a_mount_may_have_open_stays_closed(void **state)
{
    const uint32_t first = copy_of_small_tree();
    fs_session_add(&source, 1);
    set_mode("g", PRIVATE);
    drop("g");
    EXPECT_CLOSED(first, "g");
    fs_session_del(&source, 1);
    EXPECT_CLOSED(first, "g");
}

static void test_a_new_private_directory_outlasts_itself(void **state)
{
    const uint32_t first = copy_of_small_tree();
    make_dir("p", OPEN);
    make_dir("p/q", OPEN);
    move("g", "p/q/g");
    drop("p/q/g");
    set_mode("p", PRIVATE);
    drop("p/q");
    drop("p");
    EXPECT_CLOSED(first, "g");
    EXPECT_OPEN(first, "a/f");
}

static void test_a_directory_that_the_kernel_has_not_passed_protects_a_volume(void **state)
{
    struct fs_attr root;
    make_dir("home", PRIVATE);
    const uint64_t home = find(&source, "home").ino;
    assert_int_equal(fs_volume_create(&source, &ctx, home, slice_str("db"), &(struct fs_volume){0}, &root), 0);
    make_file("home/db/table", OPEN);
    only_volume = root.ino;
    const uint32_t snapshot = copy();
    EXPECT(snapshot, STRANGER, "home/db/table", 0);
    EXPECT(snapshot, OWNER, "home/db/table", 1);
    set_mode("home", OPEN);
    EXPECT_OPEN(snapshot, "home/db/table");
}

static void test_a_namesake_outlasts_itself(void **state)
{
    const uint32_t first = copy_of_small_tree();
    save("g", PRIVATE);
    drop("g");
    save("g", 0775);
    drop("g");
    save("a/f", OPEN);
    make_dir("p", PRIVATE);
    move("a/f", "p/f");
    EXPECT_CLOSED(first, "g");
    EXPECT_CLOSED(first, "a/f");
    make_file("g", OPEN);
    const uint32_t later = copy();
    drop("g");
    EXPECT_OPEN(later, "g");
}

static void test_a_file_that_returns_to_its_name_is_open_again(void **state)
{
    const uint32_t first = copy_of_small_tree();
    move("g", "aside");
    make_file("g", PRIVATE);
    move("aside", "g");
    EXPECT_OPEN(first, "g");
}

static void test_a_namesake_in_a_restored_directory_outlasts_itself(void **state)
{
    const uint32_t first = copy_of_small_tree();
    drop("a/f");
    drop("a");
    make_dir("a", OPEN);
    make_file("a/f", PRIVATE);
    drop("a/f");
    drop("a");
    EXPECT_CLOSED(first, "a/f");
}

static void test_a_restored_directory_counts_after_it_is_renamed(void **state)
{
    make_dir("a", OPEN);
    make_dir("a/sub", OPEN);
    for (const char *const *path = (const char *[]){"a/f", "a/later", "a/open", "a/sub/f", NULL}; *path; path++)
        make_file(*path, OPEN);
    const uint32_t first = copy();
    move("a", "aside");
    make_dir("a", OPEN);
    make_dir("a/sub", OPEN);
    make_file("a/f", PRIVATE);
    make_file("a/sub/f", PRIVATE);
    make_file("a/later", OPEN);
    make_file("a/open", OPEN);
    move("a", "b");
    make_dir("a", OPEN);
    make_dir("a/sub", OPEN);
    move("a", "c");
    set_mode("b/later", PRIVATE);
    for (unsigned round = 0; round < 2; round++) {
        EXPECT_CLOSED(first, "a/f");
        EXPECT_CLOSED(first, "a/later");
        EXPECT_CLOSED(first, "a/sub/f");
        EXPECT_OPEN(first, "a/open");
        for (const char *const *path = (const char *[]){"b/f", "b/later", "b/open", "b/sub/f", "b/sub", "b", NULL};
             !round && *path; path++)
            drop(*path);
    }
}

static void test_many_renamed_directories_close_nothing(void **state)
{
    char name[sizeof "release-4294967295"];
    const uint32_t first = copy_of_small_tree();
    for (unsigned i = 0; i < 1000; i++) {
        snprintf(name, sizeof name, "release-%u", i);
        move("a", name);
        make_dir("a", OPEN);
    }
    EXPECT_OPEN(first, "a/f");
    make_file("a/f", PRIVATE);
    move("a", "last");
    EXPECT_CLOSED(first, "a/f");
}

static void test_a_standby_follows_the_namesakes_of_snapshots_that_the_source_lacks(void **state)
{
    make_file("h", OPEN);
    const uint32_t first = copy_of_small_tree();
    save("g", OPEN);
    save("h", OPEN);
    drop("a/f");
    drop("a");
    make_dir("a", OPEN);
    make_file("a/f", PRIVATE);
    make_dir("p", PRIVATE);
    make_dir("q", OPEN);
    const uint32_t second = copy();
    forget(&source, first);
    move("g", "p/g");
    move("h", "q/h");
    move("a", "b");
    EXPECT_CLOSED(first, "g");
    EXPECT_CLOSED(first, "a/f");
    EXPECT_OPEN(first, "h");
    for (uint32_t id = second; id < origin; id++) {
        forget(&source, id);
        forget(&standby, id);
    }
    for (const char *const *path = (const char *[]){"p/g", "p", "b/f", "b", NULL}; *path; path++) drop(*path);
    EXPECT_CLOSED(first, "g");
    EXPECT_CLOSED(first, "a/f");
}

static void test_a_standby_keeps_the_rights_for_snapshots_that_the_source_lacks(void **state)
{
    make_file("h", OPEN);
    const uint32_t first = copy_of_small_tree();
    deny_stranger("g");
    save("h", OPEN);
    make_dir("p", PRIVATE);
    make_dir("p/q", OPEN);
    move("a/f", "p/q/f");
    copy();
    forget(&source, first);
    set_mode("h", PRIVATE);
    for (const char *const *path = (const char *[]){"g", "h", "p/q/f", "p/q", "p", NULL}; *path; path++) drop(*path);
    assert_int_equal(rows_of(&source), 1);
    EXPECT_CLOSED(first, "g");
    EXPECT_CLOSED(first, "h");
    EXPECT_CLOSED(first, "a/f");
}

static void test_a_file_stays_closed_while_its_deletion_is_transferred(void **state)
{
    struct fs_view view;
    const uint32_t first = copy_of_small_tree();
    make_dir("p", PRIVATE);
    move("g", "p/g");
    copy();
    drop("p/g");
    transfer((struct fs_delta){.from = origin, .to = take(&source)}, origin);
    assert_true(fs_delta_view_open(&view, &standby, origin, false));
    latest = &(struct fs){.map = view.map, .extended = true, .view = true};
    assert_int_equal(verdict(&standby, first, STRANGER, "g"), 0);
    latest = NULL;
    fs_view_close(&view);
}

static void test_what_was_never_closed_stays_open_and_costs_nothing(void **state)
{
    make_file("linked", OPEN);
    make_dir("p", PRIVATE);
    assert_int_equal(fs_link(&source, &ctx, find(&source, "linked").ino, find(&source, "p").ino, slice_str("f"), NULL),
                     0);
    const uint32_t first = copy_of_small_tree();
    drop("g");
    make_file("g", OPEN);
    copy();
    make_file("new", PRIVATE);
    for (const char *const *path = (const char *[]){"g", "a/f", "a", "new", "linked", "p/f", "p", NULL}; *path; path++)
        drop(*path);
    EXPECT_OPEN(first, "g");
    EXPECT_OPEN(first, "a/f");
    EXPECT_OPEN(first, "linked");
    assert_int_equal(rows_of(&source) + rows_of(&standby), 0);
}

static void test_only_the_original_directories_and_a_new_owner_stop_the_owner(void **state)
{
    ctx.uid = COLLEAGUE;
    make_dir("his", OPEN);
    make_dir("trash", PRIVATE);
    ctx.uid = OWNER;
    make_file("his/f", OPEN);
    make_file("given", OPEN);
    const uint32_t first = copy_of_small_tree();
    ctx.uid = COLLEAGUE;
    move("a", "trash/a");
    move("his", "trash/his");
    make_dir("his", PRIVATE);
    save("g", PRIVATE);
    EXPECT_CLOSED(first, "a/f");
    EXPECT_CLOSED(first, "his/f");
    EXPECT_CLOSED(first, "g");
    const struct fs_attr given = {.mode = PRIVATE, .uid = COLLEAGUE};
    assert_int_equal(fs_setattr(&source, &ctx, find(&source, "given").ino, FS_SET_MODE | FS_SET_UID, &given, NULL), 0);
    set_mode("trash/his", PRIVATE);
    for (const char *const *path =
             (const char *[]){"g", "given", "trash/a/f", "trash/a", "trash/his/f", "trash/his", NULL};
         *path; path++)
        drop(*path);
    EXPECT_CLOSED(first, "a/f");
    EXPECT_CLOSED(first, "g");
    EXPECT(first, OWNER, "given", 0);
    EXPECT(first, OWNER, "his/f", 0);
}

static void test_the_rights_go_with_the_last_snapshot_that_has_the_file(void **state)
{
    const uint32_t before = take(&source);
    make_file("g", OPEN);
    const uint32_t first = take(&source), second = take(&source);
    set_mode("g", PRIVATE);
    drop("g");
    take(&source);
    forget(&source, second);
    assert_int_equal(verdict(&source, first, STRANGER, "g"), 0);
    forget(&source, first);
    assert_int_equal(rows_of(&source), 0);
    assert_int_equal(verdict(&source, before, STRANGER, "g"), -1);
}

static void test_an_entry_with_too_many_records_is_closed(void **state)
{
    const uint32_t first = copy_of_small_tree();
    for (ctx.gid = 0; ctx.gid < 2000; ctx.gid++) save("g", 0705);
    EXPECT_CLOSED(first, "g");
}

static void test_the_previous_level_keeps_nothing(void **state)
{
    copy_of_small_tree();
    source.level = LEVEL_0_13;
    set_mode("g", PRIVATE);
    drop("g");
    assert_int_equal(rows_of(&source), 0);
}

/* ---- heirs ---- */

static void test_a_file_that_is_renamed_and_saved_in_any_order_can_be_closed(void **state)
{
    make_file("h", OPEN);
    const uint32_t first = copy_of_small_tree();
    move("g", "final");
    save("final", OPEN);
    save("h", OPEN);
    move("h", "a/h");
    const uint32_t second = copy();
    save("final", OPEN);
    save("final", OPEN);
    move("final", "a/last");
    EXPECT_OPEN(first, "g");
    EXPECT_OPEN(first, "h");
    set_mode("a/last", PRIVATE);
    make_dir("p", PRIVATE);
    move("a/h", "p/h");
    EXPECT_CLOSED(first, "g");
    EXPECT_CLOSED(second, "final");
    EXPECT_CLOSED(first, "h");
    set_mode("a/last", OPEN);
    EXPECT_OPEN(first, "g");
    set_mode("a/last", PRIVATE);
    drop("a/last");
    drop("p/h");
    drop("p");
    EXPECT_CLOSED(first, "g");
    EXPECT_CLOSED(first, "h");
    EXPECT_OPEN(first, "a/f");
}

static void test_two_lines_of_versions_join(void **state)
{
    const uint32_t first = copy_of_small_tree();
    save("g", OPEN);
    save("a/f", OPEN);
    move("g", "x");
    move("a/f", "y");
    copy();
    move("x", "y");
    save("y", OPEN);
    EXPECT_OPEN(first, "g");
    set_mode("y", PRIVATE);
    EXPECT_CLOSED(first, "g");
    EXPECT_CLOSED(first, "a/f");
}

static void test_many_saves_keep_few_rows_and_close_a_snapshot_that_the_source_lacks(void **state)
{
    const uint32_t first = copy_of_small_tree();
    move("g", "final");
    for (unsigned round = 0; round < 200; round++) {
        const uint32_t previous = origin;
        for (unsigned i = 0; i < 3; i++) save("final", OPEN);
        copy();
        forget(&source, previous);
        if (previous != first) forget(&standby, previous);
        assert_true(rows_of(&source) <= 4 && rows_of(&standby) <= 6);
    }
    EXPECT_OPEN(first, "g");
    save("final", PRIVATE);
    drop("final");
    EXPECT_CLOSED(first, "g");
}

static void test_a_standby_uses_the_heir_of_its_latest_copy(void **state)
{
    struct fs_view view;
    const uint32_t first = copy_of_small_tree();
    move("g", "final");
    save("final", PRIVATE);
    const uint32_t base = copy();
    save("final", PRIVATE);
    const uint32_t target = take(&source);
    save("final", PRIVATE);
    transfer((struct fs_delta){.from = base, .to = target, .style = FS_DELTA_LAST_RIGHTS}, base);
    assert_true(fs_delta_view_open(&view, &standby, base, false));
    latest = &(struct fs){.map = view.map, .extended = true, .view = true};
    assert_int_equal(verdict(&standby, first, STRANGER, "g"), 0);
    latest = NULL;
    fs_view_close(&view);
    transfer((struct fs_delta){.from = base, .to = target}, base);
    fs_import_finish(&standby, source.last.next_ino);
    assert_int_equal(verdict(&standby, first, STRANGER, "g"), 0);
}

static void test_a_rename_at_the_previous_level_makes_no_heir(void **state)
{
    copy_of_small_tree();
    source.level = LEVEL_0_14;
    save("g", OPEN);
    assert_int_equal(rows_of(&source), 0);
}

/* ---- narrowed permissions ---- */

static struct fs_rights narrowed(uint32_t snapshot, const char *path)
{
    struct fs_view view;
    struct buf entries = {0};
    struct fs_narrowing result;
    assert_true(fs_delta_view_open(&view, &source, snapshot, false));
    const struct fs past = {.map = view.map, .extended = true, .view = true};
    const struct place at = find(&past, path);
    put_u64(&entries, at.dir);
    put_slice16(&entries, at.name);
    const struct fs_old_access access = {.ino = at.ino, .snapshot = snapshot, .entries = buf_slice(&entries)};
    assert_int_equal(fs_narrow(&source, &past, &access, &result), 0);
    fs_view_close(&view);
    buf_free(&entries);
    return result.rights;
}

#define EXPECT_MODE(snapshot, path, expected) assert_int_equal(narrowed(snapshot, path).mode &ALLPERMS, expected)

static void test_a_copy_gets_what_both_the_old_and_the_last_mode_grant(void **state)
{
    static const uint32_t cases[][3] = {{0644, 0600, 0600},  {0644, 0400, 0400}, {0644, 0, 0600},
                                        {0600, 0644, 0600},  {0644, 0755, 0644}, {0755, 0644, 0644},
                                        {04755, 0755, 0755}, {0664, 0640, 0640}, {0644, 0644, 0644}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        make_file("f", cases[i][0]);
        const uint32_t snapshot = take(&source);
        if (i % 2) save("f", cases[i][1]);
        set_mode("f", cases[i][1]);
        drop("f");
        EXPECT_MODE(snapshot, "f", cases[i][2]);
    }
}

static void test_only_a_directory_that_no_longer_protects_the_copy_narrows_it(void **state)
{
    for (const char *const *path = (const char *[]){"home", "home/a", "home/b", "closed", "reopened", NULL}; *path;
         path++)
        make_dir(*path, OPEN);
    set_mode("home", PRIVATE);
    for (const char *const *path = (const char *[]){"home/a/f", "closed/f", "reopened/f", "hidden", NULL}; *path;
         path++)
        make_file(*path, 0644);
    const uint32_t first = take(&source);
    move("home/a/f", "home/b/f");
    move("hidden", "home/hidden");
    set_mode("closed", PRIVATE);
    set_mode("reopened", PRIVATE);
    for (const char *const *path = (const char *[]){"closed/f", "closed", "reopened/f", "reopened", NULL}; *path;
         path++)
        drop(*path);
    make_dir("reopened", OPEN);
    EXPECT_MODE(first, "home/a/f", 0644);
    EXPECT_MODE(first, "hidden", 0600);
    EXPECT_MODE(first, "closed", PRIVATE);
    EXPECT_MODE(first, "closed/f", 0644);
    EXPECT_MODE(first, "reopened/f", 0600);
    make_dir("closed", PRIVATE);
    EXPECT_MODE(first, "closed/f", 0644);
}

enum { IDS = 3 };

static struct fs_rights random_rights(struct prng *rng)
{
    struct buf acl = {0};
    const struct fs_attr attr = {
        .mode = S_IFREG | (uint32_t)prng_below(rng, 01000), .uid = OWNER, .gid = (uint32_t)prng_below(rng, IDS)};
    put_u32(&acl, POSIX_ACL_XATTR_VERSION);
    for (uint16_t tag = ACL_USER_OBJ; tag <= ACL_OTHER; tag *= 2)
        for (uint32_t id = 0, is_named = tag & (ACL_USER | ACL_GROUP); id < (is_named ? IDS : 1); id++) {
            if (is_named && prng_chance(rng, 70)) continue;
            const uint32_t own = attr.mode >> (tag == ACL_USER_OBJ ? 6 : tag == ACL_MASK ? 3 : 0) & S_IRWXO;
            put_u16(&acl, tag);
            put_u16(&acl, (uint16_t)(is_named || tag == ACL_GROUP_OBJ ? prng_below(rng, 8) : own));
            put_u32(&acl, id);
        }
    const struct fs_rights rights = fs_rights_of(&attr, prng_chance(rng, 50) ? buf_slice(&acl) : (struct slice){0});
    buf_free(&acl);
    return rights;
}

/* The bits of `who` above the user select the groups. */
static bool grants(const struct fs_rights *r, unsigned who, unsigned right)
{
    uint64_t ids[1 + IDS] = {fs_user(who & 3)}, count = 1;
    for (uint32_t gid = 0; gid < IDS; gid++)
        if (who >> (2 + gid) & 1) ids[count++] = fs_group(gid);
    struct slice accounts = slice_of(ids, count * sizeof *ids);
    const struct fs_attr attr = {.mode = r->mode, .uid = r->uid, .gid = r->gid};
    return fs_grants(&attr, slice_of(r->acl, r->acl_bytes), fs_process_of(&accounts), right);
}

static void test_narrowed_rights_grant_nobody_more_than_either_side(void **state)
{
    struct prng rng;
    unsigned granted = 0;
    prng_seed(&rng, 1);
    for (unsigned round = 0; round < 2000; round++) {
        const struct fs_rights old = random_rights(&rng), last = random_rights(&rng);
        struct fs_rights limited = old, succeeded = old, confined = old;
        assert_false(fs_rights_limit(&limited, &old));
        fs_rights_limit(&limited, &last);
        fs_rights_succeed(&succeeded, &last);
        fs_rights_confine(&confined, &last);
        for (unsigned who = 0; who < 4 << IDS; who++)
            for (unsigned right = S_IXOTH; right <= S_IROTH; right *= 2) {
                const bool before = grants(&old, who, right), both = before && grants(&last, who, right);
                assert_true(both || !(grants(&limited, who, right) || grants(&succeeded, who, right)));
                assert_true((before && grants(&last, who, S_IXOTH)) || !grants(&confined, who, right));
                if (!old.acl_bytes && !last.acl_bytes && old.gid == last.gid)
                    assert_int_equal(grants(&succeeded, who, right), both);
                granted += grants(&succeeded, who, right);
            }
    }
    assert_true(granted > 10000);
}

/* ---- what was deleted before the format switch ---- */

static void switch_format(struct fs *fs)
{
    fs->level = LEVEL_0_14;
    fs_snapshots_upgrade(fs);
}

static void sweep(struct fs *fs)
{
    while (fs_unswept(fs)) fs_sweep(fs);
}

static void drop_all(const char *const *paths)
{
    for (; *paths; paths++) drop(*paths);
}

static void test_the_switch_closes_what_a_later_snapshot_shows_as_closed(void **state)
{
    static const char *const closed[] = {"mode", "acl", "saved", "moved", "a/f", NULL};
    source.level = LEVEL_0_13;
    make_dir("a", OPEN);
    for (const char *const *path = closed; *path; path++) make_file(*path, OPEN);
    make_file("open", OPEN);
    const uint32_t first = take(&source);
    set_mode("mode", PRIVATE);
    deny_stranger("acl");
    save("saved", PRIVATE);
    make_dir("p", PRIVATE);
    make_dir("p/q", OPEN);
    move("moved", "p/q/moved");
    set_mode("a", PRIVATE);
    const uint32_t second = take(&source);
    drop_all((const char *[]){"mode", "acl", "saved", "p/q/moved", "p/q", "p", "a/f", "a", "open", NULL});
    make_file("saved", OPEN);
    const uint32_t third = take(&source);
    drop("saved");
    switch_format(&source);
    forget(&source, second);
    for (const char *const *path = closed; *path; path++) {
        if (verdict(&source, first, STRANGER, *path) != 0) fail_msg("%s is open", *path);
        assert_int_equal(verdict(&source, first, OWNER, *path), 1);
    }
    assert_int_equal(verdict(&source, first, COLLEAGUE, "acl"), 1);
    assert_int_equal(verdict(&source, first, STRANGER, "open"), 1);
    assert_int_equal(verdict(&source, third, STRANGER, "saved"), 1);
}

static void test_the_switch_keeps_the_latest_of_equal_namesakes(void **state)
{
    uint32_t open[2];
    source.level = LEVEL_0_13;
    for (unsigned i = 0; i < 2; i++) {
        save("g", OPEN);
        open[i] = take(&source);
        save("g", PRIVATE);
        take(&source);
    }
    drop("g");
    switch_format(&source);
    sweep(&source);
    for (unsigned i = 0; i < 2; i++) assert_int_equal(verdict(&source, open[i], STRANGER, "g"), 0);
}

static void test_a_deletion_just_after_the_switch_keeps_its_record(void **state)
{
    source.level = LEVEL_0_13;
    make_file("g", OPEN);
    make_file("reopened", OPEN);
    const uint32_t first = take(&source);
    set_mode("reopened", PRIVATE);
    take(&source);
    switch_format(&source);
    make_dir("p", PRIVATE);
    move("g", "p/g");
    set_mode("reopened", OPEN);
    drop_all((const char *[]){"p/g", "reopened", NULL});
    sweep(&source);
    assert_int_equal(verdict(&source, first, STRANGER, "g"), 0);
    assert_int_equal(verdict(&source, first, STRANGER, "reopened"), 1);
}

static void test_the_switch_adds_nothing_for_what_was_never_closed(void **state)
{
    source.level = LEVEL_0_13;
    make_dir("a", OPEN);
    make_file("a/f", OPEN);
    make_file("g", PRIVATE);
    take(&source);
    save("a/f", OPEN);
    take(&source);
    drop_all((const char *[]){"a/f", "a", "g", NULL});
    switch_format(&source);
    sweep(&source);
    assert_int_equal(rows_of(&source), 0);
}

/* ---- random histories ---- */

static const char *const PATHS[] = {"a", "b", "f", "g", "a/a", "a/f", "a/g", "b/a", "b/f", "a/a/f", "b/a/f"};
enum { PATH_COUNT = sizeof PATHS / sizeof *PATHS };

/* Returns a bit for each path that is closed. */
static uint32_t closed_paths(const struct fs *fs, uint32_t snapshot)
{
    uint32_t closed = 0;
    for (unsigned i = 0; i < PATH_COUNT; i++) closed |= (uint32_t)(verdict(fs, snapshot, STRANGER, PATHS[i]) == 0) << i;
    return closed;
}

static void remove_and_compare(const char *path, uint64_t seed, unsigned *checked)
{
    uint32_t before[STEPS + 1] = {0};
    for (uint32_t id = 1; id <= origin; id++) before[id] = closed_paths(&source, id);
    if (try_remove(path)) return;
    for (uint32_t id = 1; id <= origin; id++) {
        const uint32_t opened = before[id] & ~closed_paths(&source, id);
        if (opened) fail_msg("seed %d: removing %s opens %s in %u", (int)seed, path, PATHS[__builtin_ctz(opened)], id);
        *checked += before[id] != 0;
    }
}

static void copy_and_compare(uint64_t seed)
{
    copy();
    for (uint32_t id = 1; id < origin; id++) {
        const uint32_t opened = closed_paths(&source, id) & ~closed_paths(&standby, id);
        if (opened) fail_msg("seed %d: the standby opens %s in %u", (int)seed, PATHS[__builtin_ctz(opened)], id);
    }
}

static uint64_t seed_count(void) { return getenv("QFS_SEEDS") ? strtoull(getenv("QFS_SEEDS"), NULL, 0) : SEEDS; }

static void test_no_removal_opens_anything(void **state)
{
    const uint64_t seeds = seed_count();
    unsigned checked = 0;
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        struct prng rng;
        struct fs_snapshot old;
        prng_seed(&rng, seed);
        for (unsigned step = 0; step < STEPS; step++) {
            const char *path = PATHS[prng_below(&rng, PATH_COUNT)], *other = PATHS[prng_below(&rng, PATH_COUNT)];
            const bool is_directory = path[strlen(path) - 1] < 'f';
            const uint32_t mode = prng_chance(&rng, 25) ? PRIVATE : OPEN;
            const uint64_t choice = prng_below(&rng, 100);
            if (choice < 35)
                try_make(path, is_directory ? S_IFDIR | mode : S_IFREG | mode);
            else if (choice < 45)
                try_chmod(path, mode);
            else if (choice < 65 && is_directory == (other[strlen(other) - 1] < 'f'))
                try_move(path, other);
            else if (choice < 92)
                remove_and_compare(path, seed, &checked);
            else if (choice < 98)
                copy_and_compare(seed);
            else if (fs_snapshot_next(&source, (uint32_t)prng_below(&rng, origin + 1), &old) && old.id != origin)
                forget(&source, old.id);
        }
        teardown(state);
        setup(state);
    }
    assert_true(checked > seeds);
}

/* Odd seeds replace directories during the history, and even ones delete them at its end. The switch does not find a
 * namesake whose directory has both replaced another one and been deleted. */
static void test_the_switch_finds_what_the_last_snapshot_knew(void **state)
{
    unsigned checked = 0;
    for (uint64_t seed = 1; seed <= seed_count(); seed++) {
        struct prng rng;
        uint32_t before[STEPS + 2] = {0};
        prng_seed(&rng, seed);
        source.level = LEVEL_0_13;
        for (unsigned step = 0; step < STEPS; step++) {
            const char *path = PATHS[prng_below(&rng, PATH_COUNT)], *other = PATHS[prng_below(&rng, PATH_COUNT)];
            const bool is_directory = path[strlen(path) - 1] < 'f';
            const uint32_t mode = prng_chance(&rng, 25) ? PRIVATE : OPEN;
            const uint64_t choice = prng_below(&rng, 100);
            if (choice < 40)
                try_make(path, is_directory ? S_IFDIR | mode : S_IFREG | mode);
            else if (choice < 55)
                try_chmod(path, mode);
            else if (choice >= 92 || (is_directory && seed % 2 == 0))
                take(&source);
            else if (choice < 75 && is_directory == (other[strlen(other) - 1] < 'f'))
                try_move(path, other);
            else
                try_remove(path);
        }
        const uint32_t last = take(&source);
        for (uint32_t id = 1; id < last; id++) before[id] = closed_paths(&source, id);
        for (unsigned i = PATH_COUNT; i-- > 0;)
            if (seed % 2 == 0 || !find(&source, PATHS[i]).is_directory) try_remove(PATHS[i]);
        switch_format(&source);
        forget(&source, last);
        for (uint32_t id = 1; id < last; id++) {
            const uint32_t opened = before[id] & ~closed_paths(&source, id);
            if (opened) fail_msg("seed %d: %s is open in %u", (int)seed, PATHS[__builtin_ctz(opened)], id);
            checked += before[id] != 0;
        }
        teardown(state);
        setup(state);
    }
    assert_true(checked > seed_count());
}

#define TEST(name) cmocka_unit_test_setup_teardown(test_##name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(modes_outlast_files_and_directories),
        TEST(acls_outlast_files_and_directories),
        TEST(a_file_that_a_mount_may_have_open_stays_closed),
        TEST(a_new_private_directory_outlasts_itself),
        TEST(a_directory_that_the_kernel_has_not_passed_protects_a_volume),
        TEST(a_namesake_outlasts_itself),
        TEST(a_file_that_returns_to_its_name_is_open_again),
        TEST(a_namesake_in_a_restored_directory_outlasts_itself),
        TEST(a_restored_directory_counts_after_it_is_renamed),
        TEST(many_renamed_directories_close_nothing),
        TEST(a_standby_follows_the_namesakes_of_snapshots_that_the_source_lacks),
        TEST(a_standby_keeps_the_rights_for_snapshots_that_the_source_lacks),
        TEST(a_file_stays_closed_while_its_deletion_is_transferred),
        TEST(what_was_never_closed_stays_open_and_costs_nothing),
        TEST(only_the_original_directories_and_a_new_owner_stop_the_owner),
        TEST(the_rights_go_with_the_last_snapshot_that_has_the_file),
        TEST(an_entry_with_too_many_records_is_closed),
        TEST(the_previous_level_keeps_nothing),
        TEST(a_file_that_is_renamed_and_saved_in_any_order_can_be_closed),
        TEST(two_lines_of_versions_join),
        TEST(many_saves_keep_few_rows_and_close_a_snapshot_that_the_source_lacks),
        TEST(a_standby_uses_the_heir_of_its_latest_copy),
        TEST(a_rename_at_the_previous_level_makes_no_heir),
        TEST(a_copy_gets_what_both_the_old_and_the_last_mode_grant),
        TEST(only_a_directory_that_no_longer_protects_the_copy_narrows_it),
        TEST(narrowed_rights_grant_nobody_more_than_either_side),
        TEST(the_switch_closes_what_a_later_snapshot_shows_as_closed),
        TEST(the_switch_keeps_the_latest_of_equal_namesakes),
        TEST(a_deletion_just_after_the_switch_keeps_its_record),
        TEST(the_switch_adds_nothing_for_what_was_never_closed),
        TEST(no_removal_opens_anything),
        TEST(the_switch_finds_what_the_last_snapshot_knew),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
