/* test_fs_quotas.c - who is charged for a name, who may exceed a limit, and the new count at the format switch. */
#include <stdio.h>

#include "fs/accounts/account.h"
#include "world.h"

#define ROOT FS_ROOT_INO

enum { ANN = 1, BOB = 2, LAB = 3, MOUNT = 7 };

static void finish_count(struct world *w)
{
    while (fs_unswept(&w->fs)) fs_sweep(&w->fs);
}

static void limit(struct world *w, uint64_t id, uint64_t files)
{
    assert_int_equal(fs_account_set(&w->fs, id, 0, &(struct fs_limits){.given = FS_LIMIT_FILES, .files = files}), 0);
    finish_count(w);
}

static struct world *start(enum format_level level)
{
    struct world *w = world_new();
    w->fs.level = level;
    w->fs.extended = true;
    limit(w, FS_DEFAULT_ACCOUNT, 0);
    return w;
}

static void finish(struct world *w)
{
    world_check(w);
    world_free(w);
}

/* The following changes come from a process of this user on a mount. */
static struct world *as(struct world *w, uint32_t uid)
{
    w->ctx = (struct fs_ctx){
        .now = w->ctx.now, .session = MOUNT, .uid = uid, .gid = uid, .caller = {.known = true, .uid = uid, .gid = uid}};
    return w;
}

static uint64_t files_of(const struct world *w, uint64_t id)
{
    struct fs_account account;
    assert_true(fs_account_get(&w->fs, id, &account));
    return account.used.files;
}

#define HAVE(w, ann, bob)                                                                                              \
    do {                                                                                                               \
        assert_int_equal(files_of(w, fs_user(ANN)), ann);                                                              \
        assert_int_equal(files_of(w, fs_user(BOB)), bob);                                                              \
    } while (0)

static int add_name(struct world *w, uint64_t ino, uint64_t dir, unsigned number)
{
    char name[sizeof "4294967295"];
    snprintf(name, sizeof name, "%u", number);
    return fs_link(&w->fs, &w->ctx, ino, dir, S(name), NULL);
}

static int move(struct world *w, uint64_t from, const char *name, uint64_t to, const char *new_name, uint32_t flags)
{
    return fs_rename(&w->fs, &w->ctx, from, S(name), to, S(new_name), flags, false);
}

static int give(struct world *w, uint64_t ino, uint32_t mask, uint32_t owner)
{
    return fs_setattr(&w->fs, &w->ctx, ino, mask, &(struct fs_attr){.uid = owner, .gid = owner}, NULL);
}

/* ---- further names ---- */

static void links_of_another_user_never_charge_the_owner(void **state)
{
    struct world *w = start(LEVEL_0_8);
    uint64_t bob = world_dir(as(w, BOB), ROOT, "bob"), ann = world_dir(as(w, ANN), ROOT, "ann");
    uint64_t sub = world_dir(w, ann, "sub"), file = world_file(w, ann, "f");
    limit(w, FS_DEFAULT_ACCOUNT, 3);
    for (unsigned i = 0; i < 2; i++) assert_int_equal(add_name(as(w, BOB), file, bob, i), 0);
    assert_int_equal(add_name(w, file, bob, 2), -EDQUOT);
    HAVE(w, 3, 3);
    assert_int_equal(move(as(w, ANN), ann, "f", sub, "g", 0), 0);
    HAVE(w, 3, 3);
    assert_int_equal(fs_unlink(&w->fs, &w->ctx, sub, S("g"), false), 0);
    HAVE(w, 3, 2);
    finish(w);
}

static void a_directory_takes_its_further_names_to_a_new_owner(void **state)
{
    struct world *w = start(LEVEL_0_8);
    uint64_t dir = world_dir(as(w, BOB), ROOT, "dir"), file = world_file(as(w, ANN), ROOT, "f");
    for (unsigned i = 0; i < 4; i++) assert_int_equal(add_name(as(w, BOB), file, dir, i), 0);
    limit(w, fs_group(LAB), 4);
    assert_int_equal(give(w, dir, FS_SET_GID, LAB), -EDQUOT);
    limit(w, fs_group(LAB), 5);
    assert_int_equal(give(w, dir, FS_SET_GID, LAB), 0);
    assert_int_equal(add_name(w, file, dir, 4), -EDQUOT);
    assert_int_equal(give(as(w, 0), dir, FS_SET_UID, ANN), 0);
    HAVE(w, 6, 0);
    assert_int_equal(give(w, file, FS_SET_UID, BOB), 0);
    HAVE(w, 5, 1);
    finish(w);
}

static void a_rename_takes_no_further_name_beyond_a_limit(void **state)
{
    struct world *w = start(LEVEL_0_8);
    uint64_t ann = world_dir(as(w, ANN), ROOT, "ann"), bob = world_dir(as(w, BOB), ROOT, "bob");
    uint64_t sub = world_dir(w, bob, "sub"), file = world_file(w, bob, "f");
    world_file(w, ann, "plain");
    assert_int_equal(add_name(w, file, sub, 0), 0);
    limit(w, FS_DEFAULT_ACCOUNT, 1);
    assert_int_equal(move(w, sub, "0", ann, "0", 0), -EDQUOT);
    assert_int_equal(move(w, ann, "plain", sub, "0", FS_RENAME_EXCHANGE), -EDQUOT);
    assert_int_equal(move(w, bob, "f", ann, "f", 0), 0);
    assert_int_equal(move(w, sub, "0", bob, "0", 0), 0);
    HAVE(w, 1, 5);
    finish(w);
}

static void a_directory_without_a_limit_grants_no_user_more_names(void **state)
{
    struct world *w = start(LEVEL_0_8);
    uint64_t shared = world_dir(as(w, 0), ROOT, "shared"), bob = world_dir(as(w, BOB), ROOT, "bob");
    uint64_t file = world_file(w, bob, "f");
    limit(w, FS_DEFAULT_ACCOUNT, 8);
    for (unsigned i = 0; i < 6; i++) assert_int_equal(add_name(w, file, shared, i), 0);
    assert_int_equal(add_name(w, file, shared, 6), -EDQUOT);
    assert_int_equal(add_name(w, file, bob, 6), 0);
    assert_int_equal(move(w, bob, "6", shared, "6", 0), -EDQUOT);
    assert_int_equal(add_name(as(w, 0), file, shared, 6), 0);
    HAVE(w, 0, 3);
    finish(w);
}

static void one_users_links_leave_room_for_the_others(void **state)
{
    struct world *w = start(LEVEL_0_8);
    uint64_t shared = world_dir(as(w, 0), ROOT, "shared"), bobs = world_file(as(w, BOB), shared, "bobs");
    limit(w, FS_DEFAULT_ACCOUNT, 10);
    for (unsigned i = 0; i < 10; i++) assert_int_equal(add_name(w, bobs, shared, i), i < 9 ? 0 : -EDQUOT);
    uint64_t anns = world_file(as(w, ANN), shared, "anns");
    for (unsigned i = 1; i < FS_GUEST_NAMES; i++) assert_int_equal(add_name(w, anns, shared, 10 + i), 0);
    HAVE(w, 1, 1);
    finish(w);
}

static void a_guest_does_not_use_up_a_larger_limit(void **state)
{
    struct world *w = start(LEVEL_0_8);
    uint64_t inbox = world_dir(as(w, ANN), ROOT, "inbox"), file = world_file(as(w, BOB), ROOT, "f");
    limit(w, fs_user(ANN), 100);
    limit(w, fs_user(BOB), 10);
    for (unsigned i = 0; i < 10; i++) assert_int_equal(add_name(w, file, inbox, i), i < 9 ? 0 : -EDQUOT);
    finish(w);
}

static void names_in_an_exempt_volume_count_for_nobody(void **state)
{
    struct world *w = as(start(LEVEL_0_8), BOB);
    struct fs_attr root;
    assert_int_equal(fs_volume_create(&w->fs, &w->ctx, ROOT, S("v"), &(struct fs_volume){0}, &root), 0);
    assert_int_equal(add_name(w, world_file(as(w, ANN), root.ino, "f"), root.ino, 0), 0);
    HAVE(w, 1, 2);
    for (unsigned exempt = 2; exempt-- > 0;) {
        const struct fs_limits setting = {.given = exempt ? FS_LIMIT_EXEMPT : 0};
        assert_int_equal(fs_account_set(&w->fs, root.ino, FS_LIMIT_EXEMPT, &setting), 0);
        finish_count(w);
        HAVE(w, 1 - exempt, 2 - exempt);
    }
    finish(w);
}

/* ---- exceeding a limit ---- */

static int make_file(struct world *w, uint64_t dir, const char *name)
{
    return fs_mknod(&w->fs, &w->ctx, dir, S(name), S_IFREG, 0, S(""), NULL);
}

static void only_a_mount_itself_exceeds_a_limit_in_lost_and_found(void **state)
{
    for (enum format_level level = LEVEL_0_7; level <= LEVEL_0_8; level++) {
        struct world *w = as(start(level), BOB);
        const int refusal = level < LEVEL_0_8 ? 0 : -EDQUOT;
        uint64_t dir = world_dir(w, ROOT, FS_RESCUE_NAME), file = world_file(w, dir, "f");
        assert_int_equal(
            fs_account_set(&w->fs, fs_user(BOB), 0, &(struct fs_limits){FS_LIMIT_BYTES | FS_LIMIT_FILES, 1, 1, 0}), 0);
        assert_int_equal(make_file(w, dir, "program"), refusal);
        assert_int_equal(world_write(w, file, 0, "ab", 2), refusal);
        w->ctx.caller = (struct fs_caller){0};
        assert_int_equal(add_name(w, file, dir, 0), refusal); /* A mount of 0.7.0 names no caller for a link. */
        assert_int_equal(make_file(w, dir, "rescued"), 0);
        assert_int_equal(world_write(w, file, 0, "ab", 2), 0);
        assert_int_equal(make_file(w, ROOT, "elsewhere"), -EDQUOT);
        w->ctx.session = 0;
        assert_int_equal(world_put(w, FS_RESCUE_NAME "/key", "", 0), refusal);
        finish(w);
    }
}

static void root_gives_a_copy_to_a_full_owner(void **state)
{
    for (enum format_level level = LEVEL_0_7; level <= LEVEL_0_8; level++) {
        struct world *w = as(start(level), ANN);
        const int refusal = level < LEVEL_0_8 ? -EDQUOT : 0;
        uint64_t home = world_dir(w, ROOT, "ann"), own = world_file(w, home, "own");
        uint64_t copy = world_file(as(w, 0), home, "copy");
        assert_int_equal(
            fs_account_set(&w->fs, fs_user(ANN), 0, &(struct fs_limits){FS_LIMIT_BYTES | FS_LIMIT_FILES, 1, 1, 0}), 0);
        limit(w, fs_group(ANN), 1);
        assert_int_equal(give(as(w, BOB), copy, FS_SET_GID, ANN), -EDQUOT);
        assert_int_equal(give(as(w, 0), copy, FS_SET_UID | FS_SET_GID, ANN), refusal);
        assert_int_equal(fs_setxattr(&w->fs, &w->ctx, own, S("user.a"), S("b"), 0), refusal);
        assert_int_equal(add_name(w, own, home, 0), refusal);
        assert_int_equal(world_write(w, own, 0, "a", 1), -EDQUOT);
        HAVE(w, refusal ? 2 : 4, 0);
        finish(w);
    }
}

/* ---- the format switch ---- */

static void the_switch_counts_a_file_with_many_names_in_steps(void **state)
{
    enum { DIRS = 3000 };
    static uint64_t dirs[DIRS];
    struct world *w = as(start(LEVEL_0_7), BOB);
    uint64_t early = world_dir(w, ROOT, "early"), ann = world_dir(as(w, ANN), ROOT, "ann");
    uint64_t file = world_file(w, ann, "f"), steps_at_file = 0;
    for (unsigned i = 0; i < DIRS; i++) {
        char name[sizeof "d4294967295"];
        snprintf(name, sizeof name, "d%u", i);
        dirs[i] = world_dir(as(w, BOB), early, name);
        assert_int_equal(add_name(w, file, dirs[i], 0), 0);
    }
    assert_int_equal(add_name(w, file, early, 0), 0);
    HAVE(w, DIRS + 3, DIRS + 1);
    assert_false(fs_unswept(&w->fs));

    w->fs.level = LEVEL_0_8;
    for (unsigned step = 0; fs_unswept(&w->fs); step++) {
        fs_sweep(&w->fs);
        steps_at_file += fs_accounting(&w->fs).cursor == file;
        assert_int_equal(move(w, dirs[step], "0", dirs[DIRS - 1 - step], "1", 0), 0);
        assert_int_equal(move(w, dirs[DIRS - 1 - step], "0", dirs[step], "1", 0), 0);
        world_check(w);
    }
    assert_true(steps_at_file >= 4);
    HAVE(w, 2, 2 * DIRS + 2);
    finish(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(links_of_another_user_never_charge_the_owner),
        cmocka_unit_test(a_directory_takes_its_further_names_to_a_new_owner),
        cmocka_unit_test(a_rename_takes_no_further_name_beyond_a_limit),
        cmocka_unit_test(a_directory_without_a_limit_grants_no_user_more_names),
        cmocka_unit_test(one_users_links_leave_room_for_the_others),
        cmocka_unit_test(a_guest_does_not_use_up_a_larger_limit),
        cmocka_unit_test(names_in_an_exempt_volume_count_for_nobody),
        cmocka_unit_test(only_a_mount_itself_exceeds_a_limit_in_lost_and_found),
        cmocka_unit_test(root_gives_a_copy_to_a_full_owner),
        cmocka_unit_test(the_switch_counts_a_file_with_many_names_in_steps),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
