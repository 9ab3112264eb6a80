/* link(2) of a file that has a name succeeds, whatever the kernel learns while another name is being removed. */
#include "helper.h"

#include <dirent.h>
#include <linux/capability.h>
#include <stdatomic.h>
#include <sys/inotify.h>
#include <sys/mount.h>
#include <sys/syscall.h>
#include <sys/xattr.h>

#include "mount/proc_status.h"

enum { RACE_ROUNDS = 1500, RACERS = 2 };

struct scene {
    bool symlink, rename;
    void (*look)(void);
};

static int descriptor;

static void *remove_second_name(void *scene)
{
    int err =
        ((const struct scene *)scene)->rename ? rename(at("work/other"), at("work/file")) : unlink(at("work/file"));
    return err ? scene : NULL;
}

static void expect_links(nlink_t count)
{
    struct stat st;
    ok(fstatat(descriptor, "", &st, AT_EMPTY_PATH));
    assert_int_equal(st.st_nlink, count);
}

static void look_by_fstat(void) { expect_links(1); }

static void look_by_name(void) { ok(close(open(at("store/file"), O_PATH | O_NOFOLLOW))); }

static void look_by_listing(void)
{
    DIR *dir = opendir(at("store"));
    assert_non_null(dir);
    while (readdir(dir)) continue;
    closedir(dir);
}

/* The link is made through a descriptor, so that no lookup corrects the count, as while the name is lent. */
static void run(const struct scene *scene)
{
    enum kv_code code = scene->rename ? KV_RENAME : KV_UNLINK;
    char path[64];
    pthread_t remover;
    void *failed;
    ok(scene->symlink ? symlink("target", at("store/file")) : mknod(at("store/file"), S_IFREG | 0644, 0));
    ok(descriptor = open(at("store/file"), O_PATH | O_NOFOLLOW));
    ok(link(at("store/file"), at("work/file")));
    if (scene->rename) put("work/other", "x", 1);
    standin_hold_reply(s, 0, code, true);
    assert_int_equal(pthread_create(&remover, NULL, remove_second_name, (void *)scene), 0);
    standin_await_held(s, 1);
    scene->look();
    standin_hold_reply(s, 0, code, false);
    assert_int_equal(pthread_join(remover, &failed), 0);
    assert_null(failed);
    snprintf(path, sizeof path, "/proc/self/fd/%d", descriptor);
    ok(linkat(AT_FDCWD, path, AT_FDCWD, at("work/again"), AT_SYMLINK_FOLLOW));
    expect_links(2);
    ok(unlink(at("work/again")));
    expect_links(1);
    ok(unlink(at("store/file")));
    if (scene->rename) ok(unlink(at("work/file")));
    ok(close(descriptor));
}

static void run_all(void (*look)(void))
{
    for (unsigned i = 0; i < 4; i++) run(&(struct scene){.symlink = i & 1, .rename = i & 2, .look = look});
}

static void test_fstat_during_a_removal(void **state) { run_all(look_by_fstat); }
static void test_lookup_during_a_removal(void **state) { run_all(look_by_name); }
static void test_listing_during_a_removal(void **state) { run_all(look_by_listing); }

static atomic_uint failures;

static void *link_and_unlink(void *name)
{
    for (unsigned i = 0; i < RACE_ROUNDS; i++) failures += link(at("store/shared"), at(name)) || unlink(at(name));
    return NULL;
}

/* One thread's lookup falls between the reply to the other one's UNLINK and its change of the count. */
static void test_two_threads_link_one_file(void **state)
{
    static char names[RACERS][16] = {"work/first", "other/second"};
    pthread_t threads[RACERS];
    struct stat st;
    put("store/shared", "x", 1);
    for (unsigned i = 0; i < RACERS; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, link_and_unlink, names[i]), 0);
    for (unsigned i = 0; i < RACERS; i++) assert_int_equal(pthread_join(threads[i], NULL), 0);
    assert_int_equal(failures, 0);
    ok(stat(at("store/shared"), &st));
    assert_int_equal(st.st_nlink, 1);
}

/* ---- names that another client adds ---- */

static int work;

static void link_elsewhere(const char *name)
{
    struct stat file, dir;
    ok(fstat(descriptor, &file));
    ok(fstat(work, &dir));
    struct kv_op op = {.code = KV_LINK, .ino = file.st_ino, .ino2 = dir.st_ino, .name = slice_str(name)};
    assert_int_equal(standin_change(s, &op), 0);
}

static void *remove_added(void *unused) { return unlinkat(work, "added", 0) ? &work : NULL; }
static void *remove_original(void *unused) { return unlinkat(work, "original", 0) ? &work : NULL; }
static void *find_added(void *unused) { return close(openat(work, "added", O_PATH)) ? &work : NULL; }

static void write_byte(void) { assert_int_equal(write(descriptor, "x", 1), 1); }
static void add_name(void) { link_elsewhere("added"); }

static void interleave(void *(*call)(void *), void (*hold)(struct standin *, unsigned, enum kv_code, bool),
                       enum kv_code code, void (*meanwhile)(void))
{
    pthread_t thread;
    void *failed;
    hold(s, 0, code, true);
    assert_int_equal(pthread_create(&thread, NULL, call, NULL), 0);
    standin_await_held(s, 1);
    meanwhile();
    hold(s, 0, code, false);
    assert_int_equal(pthread_join(thread, &failed), 0);
    assert_null(failed);
}

static void create_original(void)
{
    ok(work = open(at("work"), O_DIRECTORY));
    ok(descriptor = openat(work, "original", O_WRONLY | O_CREAT | O_TRUNC, 0644));
}

/* link(2) goes by the kernel's own count. A further lookup would hide a wrong one, unless it is discarded too. */
static void expect_linkable(const char *name)
{
    struct statx cached;
    ok(statx(descriptor, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_NLINK, &cached));
    int err = linkat(work, name, work, "again", 0) | unlinkat(work, "again", 0) | unlinkat(work, name, 0);
    ok(err | close(descriptor) | close(work)); /* An open descriptor would keep the mount busy after a failure. */
    assert_int_equal(cached.stx_nlink, 1);
}

/* The write makes the kernel discard the count in the reply to the LOOKUP. */
static void test_removing_a_name_that_another_client_added(void **state)
{
    create_original();
    add_name();
    interleave(remove_added, standin_hold_reply, KV_LOOKUP, write_byte);
    expect_linkable("original");
}

static void test_another_client_adds_a_name_during_a_removal(void **state)
{
    create_original();
    interleave(remove_original, standin_hold, KV_UNLINK, add_name);
    interleave(find_added, standin_hold_reply, KV_LOOKUP, write_byte);
    expect_linkable("added");
}

/* ---- link(2) while the kernel discards the reply to its own lookup ---- */

/* For a set-user-id file the kernel asks for no attributes before a link, whatever fs.protected_hardlinks says. */
static void create_program(void)
{
    create_original();
    ok(fchmod(descriptor, S_ISUID | 0755));
}

static const char *linked;
static int source, target;
static _Atomic pid_t linker;

static void *link_again(void *failed)
{
    linker = gettid();
    *(int *)failed = linkat(source, linked, target, "again", 0) ? errno : 0;
    return NULL;
}

static void ask_for_attributes(void)
{
    struct statx st;
    ok(statx(descriptor, "", AT_EMPTY_PATH | AT_STATX_FORCE_SYNC, STATX_NLINK, &st));
}

static pthread_t begin_link(const char *dir, const char *name, unsigned held, void (*meanwhile)(void), int *error)
{
    pthread_t thread;
    linked = name;
    ok(source = open(at(dir), O_PATH));
    ok(target = open(at("other"), O_PATH));
    standin_hold_reply(s, 0, KV_LOOKUP, true);
    assert_int_equal(pthread_create(&thread, NULL, link_again, error), 0);
    standin_await_held(s, held + 1);
    meanwhile();
    standin_hold_reply(s, 0, KV_LOOKUP, false);
    return thread;
}

static void end_link(pthread_t thread, const int *error)
{
    struct stat st;
    assert_int_equal(pthread_join(thread, NULL), 0);
    int err = fstat(descriptor, &st) | unlinkat(target, "again", 0) | unlinkat(source, linked, 0);
    err |= close(source) | close(target) | close(descriptor) | close(work);
    assert_int_equal(*error, 0);
    ok(err);
    assert_int_equal(st.st_nlink, 2);
}

static void test_link_after_removing_an_added_name(void **state)
{
    int error;
    create_program();
    add_name();
    interleave(remove_added, standin_hold_reply, KV_LOOKUP, write_byte);
    end_link(begin_link("work", "original", 0, write_byte, &error), &error);
}

static void test_link_of_a_name_that_was_added_during_a_removal(void **state)
{
    int error;
    create_program();
    interleave(remove_original, standin_hold, KV_UNLINK, add_name);
    end_link(begin_link("work", "added", 0, write_byte, &error), &error);
}

static bool linker_waits_for_the_inode(void)
{
    struct proc_status status;
    return proc_status(linker, &status) && status.state == 'D';
}

/* The count is 1 before and after, and the kernel subtracts 1 only when the link has passed all its lookups. */
static void test_link_overtakes_the_reply_to_a_removal(void **state)
{
    pthread_t remover;
    struct stat file, dir;
    int error;
    create_program();
    ok(fstat(descriptor, &file) | stat(at("store"), &dir));
    uint64_t removals = standin_count(s, 0, KV_UNLINK);
    standin_hold(s, 0, KV_UNLINK, true);
    assert_int_equal(pthread_create(&remover, NULL, remove_original, NULL), 0);
    standin_await_held(s, 1);
    struct kv_op op = {.code = KV_LINK, .ino = file.st_ino, .ino2 = dir.st_ino, .name = slice_str("added")};
    assert_int_equal(standin_change(s, &op), 0);
    standin_hold_reply(s, 0, KV_UNLINK, true);
    standin_hold(s, 0, KV_UNLINK, false);
    assert_true(eventually(standin_count(s, 0, KV_UNLINK) > removals));
    pthread_t thread = begin_link("store", "added", 1, ask_for_attributes, &error);
    bool overtook = eventually(linker_waits_for_the_inode());
    standin_hold_reply(s, 0, KV_UNLINK, false);
    assert_int_equal(pthread_join(remover, NULL), 0);
    end_link(thread, &error);
    assert_true(overtook);
}

/* Afterwards the mount knows no name by which it could reach the file. */
static void test_link_after_removing_the_only_known_name(void **state)
{
    int error;
    create_program();
    add_name();
    interleave(remove_original, standin_hold_reply, KV_LOOKUP, write_byte);
    fails(faccessat(work, "absent", F_OK, 0), ENOENT);
    end_link(begin_link("work", "added", 0, write_byte, &error), &error);
}

static void test_count_after_removing_the_only_known_name(void **state)
{
    create_program();
    add_name();
    interleave(remove_original, standin_hold_reply, KV_LOOKUP, write_byte);
    expect_linkable("added");
}

/* ---- what a check may delay ---- */

/* Each query of the file would wait if a silent mount had its lease. */
static bool lookup_queries_the_file(void)
{
    uint64_t queries[2];
    for (unsigned i = 0; i < 2; i++) {
        uint64_t before = standin_count(s, 0, KV_GETATTR);
        fails(faccessat(work, "absent", F_OK, 0), ENOENT);
        queries[i] = standin_count(s, 0, KV_GETATTR) - before;
    }
    return queries[0] != queries[1];
}

static void test_other_programs_do_not_wait_for_the_file(void **state)
{
    pthread_t thread;
    create_program();
    interleave(remove_original, standin_hold, KV_UNLINK, add_name);
    assert_int_equal(pthread_create(&thread, NULL, find_added, NULL), 0);
    assert_int_equal(pthread_join(thread, NULL), 0);
    bool queried = lookup_queries_the_file();
    expect_linkable("added");
    assert_false(queried);
}

/* Only a removal on this mount can bring the kernel's count to 0. */
static void test_finder_does_not_wait_without_a_removal(void **state)
{
    create_program();
    add_name();
    assert_null(find_added(NULL));
    bool queried = lookup_queries_the_file();
    assert_null(remove_original(NULL));
    expect_linkable("added");
    assert_false(queried);
}

static unsigned long failed_checks(void)
{
    char text[8192] = "";
    ok(getxattr(at("."), MOUNT_STATS_XATTR, text, sizeof text - 1));
    const char *field = strstr(text, "failed_attribute_checks");
    assert_non_null(field);
    return strtoul(field + strcspn(field, "0123456789"), NULL, 10);
}

static uint64_t work_ino;

static void remove_original_elsewhere(void)
{
    struct kv_op op = {.code = KV_UNLINK, .ino = work_ino, .name = slice_str("original")};
    assert_int_equal(standin_change(s, &op), 0);
}

static void *link_beside(void *unused) { return linkat(work, "original", work, "beside", 0) ? &work : NULL; }

/* A check that lost the name would need the directory's lock, which the waiting caller holds. */
static void test_check_follows_a_name_that_another_client_removed(void **state)
{
    struct stat st;
    unsigned long before = failed_checks();
    create_program();
    ok(fstat(work, &st));
    work_ino = st.st_ino;
    add_name();
    interleave(link_beside, standin_hold_reply, KV_LOOKUP, remove_original_elsewhere);
    ok(unlinkat(work, "beside", 0));
    expect_linkable("added");
    assert_int_equal(failed_checks(), before);
}

/* ---- the kernel reports IN_DELETE_SELF only if its count reaches 0 ---- */

static void find_original(void) { ok(close(openat(work, "original", O_PATH))); }
static void *replace_original(void *unused) { return renameat(work, "new", work, "original") ? &work : NULL; }

static int watch_original(void)
{
    int watcher = inotify_init1(IN_NONBLOCK);
    ok(inotify_add_watch(watcher, at("work/original"), IN_DELETE_SELF));
    return watcher;
}

static void expect_deleted(int watcher)
{
    struct inotify_event event = {0};
    ok(close(descriptor) | close(work));
    bool reported = eventually(read(watcher, &event, sizeof event) > 0);
    ok(close(watcher));
    assert_true(reported);
    assert_int_equal(event.mask, IN_DELETE_SELF);
}

static void test_watcher_sees_the_deletion_of_a_file_in_use(void **state)
{
    create_original();
    int watcher = watch_original();
    interleave(remove_original, standin_hold, KV_UNLINK, find_original);
    expect_deleted(watcher);
}

static void test_watcher_sees_the_replacement_of_a_file_in_use(void **state)
{
    create_original();
    put("work/new", "x", 1);
    int watcher = watch_original();
    interleave(replace_original, standin_hold, KV_RENAME, find_original);
    ok(unlinkat(work, "original", 0));
    expect_deleted(watcher);
}

/* The first removal leaves the count too high, and the kernel discards the reply that would correct it. */
static void test_watcher_sees_the_removal_of_both_names(void **state)
{
    create_original();
    int watcher = watch_original();
    ok(linkat(work, "original", work, "added", 0));
    interleave(remove_added, standin_hold, KV_UNLINK, find_original);
    interleave(remove_original, standin_hold_reply, KV_LOOKUP, write_byte);
    expect_deleted(watcher);
}

/* ---- a check that needs the lock of a directory ---- */

static void *find_and_lose_added(void *barrier)
{
    void *failed = find_added(NULL);
    pthread_barrier_wait(barrier);
    pthread_barrier_wait(barrier);
    return mkdirat(work, "made", 0755) ? &work : failed;
}

/* A remount makes the kernel drop its unused names, which the mount does not learn. */
static void test_caller_with_the_lock_gives_way_to_the_check(void **state)
{
    pthread_barrier_t barrier;
    pthread_t thread;
    void *failed;
    create_program();
    add_name();
    assert_int_equal(pthread_barrier_init(&barrier, NULL, 2), 0);
    assert_int_equal(pthread_create(&thread, NULL, find_and_lose_added, &barrier), 0);
    pthread_barrier_wait(&barrier);
    int err = mount(NULL, standin_point(s, 0), NULL, MS_REMOUNT | MS_NOSUID | MS_NODEV, NULL);
    uint64_t start = now_ms();
    pthread_barrier_wait(&barrier);
    assert_int_equal(pthread_join(thread, &failed), 0);
    uint64_t elapsed = now_ms() - start;
    pthread_barrier_destroy(&barrier);
    ok(unlinkat(work, "made", AT_REMOVEDIR) | unlinkat(work, "added", 0));
    expect_linkable("original");
    if (err) skip();
    assert_null(failed);
    assert_in_range(elapsed, 0, 999); /* After a second, the mount would abandon the check. */
}

/* The inspector follows the dropped name, while link(2) holds the lock and asks for the file's attributes. */
static void test_link_beside_a_dropped_name(void **state)
{
    create_original();
    add_name();
    assert_null(find_added(NULL));
    int err = mount(NULL, standin_point(s, 0), NULL, MS_REMOUNT | MS_NOSUID | MS_NODEV, NULL);
    uint64_t start = now_ms();
    assert_null(link_beside(NULL));
    uint64_t elapsed = now_ms() - start;
    ok(unlinkat(work, "beside", 0) | unlinkat(work, "added", 0));
    expect_linkable("original");
    if (err) skip();
    assert_in_range(elapsed, 0, 999);
}

/* link(2) asks for the file's attributes while it holds the lock of the directory that had the old name. */
static void link_out_of_renamed_directory(bool replaced)
{
    struct stat dir;
    ok(mkdir(at("other/old"), 0755));
    ok(target = open(at("other"), O_PATH));
    ok(work = openat(target, "old", O_DIRECTORY));
    ok(descriptor = openat(work, "original", O_WRONLY | O_CREAT, 0644));
    ok(fstat(target, &dir));
    add_name();
    struct kv_op op = {
        .code = KV_RENAME, .ino = dir.st_ino, .name = slice_str("old"), .ino2 = dir.st_ino, .name2 = slice_str("new")};
    assert_int_equal(standin_change(s, &op), 0);
    op = (struct kv_op){.code = KV_MKNOD, .ino = dir.st_ino, .name = slice_str("old"), .mode = S_IFDIR | 0755};
    if (replaced) assert_int_equal(standin_change(s, &op), 0);
    uint64_t start = now_ms();
    int err = linkat(work, "original", target, "outside", 0);
    uint64_t elapsed = now_ms() - start;
    err |= unlinkat(target, "outside", 0) | unlinkat(work, "added", 0) | unlinkat(work, "original", 0);
    ok(err | close(descriptor) | close(work) | close(target));
    ok(rmdir(at("other/new")));
    if (replaced) ok(rmdir(at("other/old")));
    assert_in_range(elapsed, 0, 999);
}

static void test_link_out_of_a_renamed_directory(void **state) { link_out_of_renamed_directory(false); }
static void test_link_out_of_a_replaced_directory(void **state) { link_out_of_renamed_directory(true); }

static int setup(void **state)
{
    setup_mounts(1);
    return mkdir(at("store"), 0755) || mkdir(at("work"), 0755) || mkdir(at("other"), 0755);
}

/* The mount decides at its start whether it can open inodes by file handle. */
static int setup_without_handles(void **state)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3];
    if (syscall(SYS_capget, &header, sets)) return -1;
    sets[0].effective &= ~(1U << CAP_DAC_READ_SEARCH);
    return syscall(SYS_capset, &header, sets) ? -1 : setup(state);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        test_of(test_fstat_during_a_removal),
        test_of(test_lookup_during_a_removal),
        test_of(test_listing_during_a_removal),
        test_of(test_two_threads_link_one_file),
        test_of(test_removing_a_name_that_another_client_added),
        test_of(test_another_client_adds_a_name_during_a_removal),
    };
    const struct CMUnitTest discarded[] = {
        test_of(test_link_after_removing_an_added_name),
        test_of(test_link_of_a_name_that_was_added_during_a_removal),
        test_of(test_link_overtakes_the_reply_to_a_removal),
        test_of(test_link_after_removing_the_only_known_name),
        test_of(test_count_after_removing_the_only_known_name),
        test_of(test_other_programs_do_not_wait_for_the_file),
        test_of(test_finder_does_not_wait_without_a_removal),
        test_of(test_check_follows_a_name_that_another_client_removed),
        test_of(test_watcher_sees_the_deletion_of_a_file_in_use),
        test_of(test_watcher_sees_the_replacement_of_a_file_in_use),
        test_of(test_watcher_sees_the_removal_of_both_names),
        test_of(test_caller_with_the_lock_gives_way_to_the_check),
        test_of(test_link_beside_a_dropped_name),
        test_of(test_link_out_of_a_renamed_directory),
        test_of(test_link_out_of_a_replaced_directory),
    };
    int failed = cmocka_run_group_tests(tests, setup, teardown_mounts);
    failed += cmocka_run_group_tests_name("with handles", discarded, setup, teardown_mounts);
    return failed + cmocka_run_group_tests_name("without handles", discarded, setup_without_handles, teardown_mounts);
}
