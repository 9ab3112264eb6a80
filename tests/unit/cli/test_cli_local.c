/* test_cli_local.c - `service add` finds each way in which the files that it hides could still be written.
 *
 * The tests run in namespaces of their own, so that they see no other process. That needs root. */
#include <fcntl.h>
#include <sched.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "admin/service/local.h"

#define TOP   "/mnt"
#define POINT TOP "/srv/db"
#define ROWS  POINT "/rows"

enum { EXIT_SKIPPED = 77 };

static int setup(void **state)
{
    return mount("none", TOP, "tmpfs", 0, NULL) || mkdir(TOP "/srv", 0755) || mkdir(TOP "/view", 0755) ||
           mkdir(POINT, 0755) || mknod(ROWS, S_IFREG | 0644, 0);
}

static int teardown(void **state) { return umount2(TOP, MNT_DETACH); }

static void test_a_writable_file_may_have_no_name_outside(void **state)
{
    assert_int_equal(link(ROWS, POINT "/twin"), 0);
    assert_int_equal(local_refuse_hard_links(POINT, POINT), 0);
    assert_int_equal(link(ROWS, TOP "/link"), 0);
    assert_int_equal(local_refuse_hard_links(POINT, POINT), 1);
    assert_int_equal(chmod(ROWS, 0444), 0);
    assert_int_equal(local_refuse_hard_links(POINT, POINT), 0);
}

static void test_a_write_changes_the_survey(void **state)
{
    struct omap *inodes = omap_new();
    const uint64_t before = local_survey(POINT, inodes);
    assert_int_equal(local_survey(POINT, inodes), before);
    assert_int_equal(truncate(ROWS, 1), 0);
    assert_int_not_equal(local_survey(POINT, inodes), before);
    omap_free(inodes);
}

/* Covers the mount point after another process has taken a way to its files, and returns the verdict. */
static int verdict_on(bool (*take_way)(void))
{
    int status;
    struct omap *inodes = omap_new();
    local_survey(POINT, inodes);
    const pid_t child = fork();
    if (!child) _exit(!take_way() || raise(SIGSTOP));
    assert_true(waitpid(child, &status, WUNTRACED) == child && WIFSTOPPED(status));
    assert_int_equal(mount("none", POINT, "tmpfs", 0, NULL), 0);
    const int code = local_refuse_writers(inodes, POINT, -1);
    assert_int_equal(umount(POINT), 0);
    assert_true(kill(child, SIGKILL) == 0 && waitpid(child, NULL, 0) == child);
    omap_free(inodes);
    return code;
}

static bool open_for_reading(void) { return open(ROWS, O_RDONLY | O_CLOEXEC) >= 0; }
static bool open_for_writing(void) { return open(ROWS, O_WRONLY | O_CLOEXEC) >= 0; }
static bool enter_directory(void) { return chdir(POINT) == 0; }

static bool enter_container(const char *given, unsigned long flags)
{
    return !unshare(CLONE_NEWNS) && !mount(given, TOP "/view", NULL, MS_BIND, NULL) &&
           !mount(NULL, TOP "/view", NULL, MS_BIND | MS_REMOUNT | flags, NULL) &&
           !mount("none", TOP "/srv", "tmpfs", 0, NULL);
}

static bool bind_tree(void) { return enter_container(POINT, 0); }
static bool bind_parent(void) { return enter_container(TOP "/srv", 0); }
static bool bind_parent_for_reading(void) { return enter_container(TOP "/srv", MS_RDONLY); }

static void test_a_process_that_could_write_later_is_refused(void **state)
{
    assert_int_equal(verdict_on(open_for_writing), 1);
    assert_int_equal(verdict_on(enter_directory), 1);
    assert_int_equal(verdict_on(bind_tree), 1);
    assert_int_equal(verdict_on(bind_parent), 1);
}

static void test_a_reader_is_accepted(void **state)
{
    assert_int_equal(verdict_on(open_for_reading), 0);
    assert_int_equal(verdict_on(bind_parent_for_reading), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(test_##name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_writable_file_may_have_no_name_outside),
        TEST(a_write_changes_the_survey),
        TEST(a_process_that_could_write_later_is_refused),
        TEST(a_reader_is_accepted),
    };
    int status;
    if (unshare(CLONE_NEWNS | CLONE_NEWPID) || mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL)) return EXIT_SKIPPED;
    const pid_t child = fork();
    if (child) _exit(waitpid(child, &status, 0) == child && WIFEXITED(status) ? WEXITSTATUS(status) : 1);
    return mount("proc", "/proc", "proc", 0, NULL) ? EXIT_SKIPPED : cmocka_run_group_tests(tests, NULL, NULL);
}
