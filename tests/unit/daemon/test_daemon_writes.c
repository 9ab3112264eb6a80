/* test_daemon_writes.c - a contender records the files that its service writes outside the mount points.
 *
 * The test is the service's only process, in namespaces of its own. That needs root. */
#include <fcntl.h>
#include <sched.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/fanotify.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>
#undef fail /* admin/client/cluster.h has a function of that name. */

#include "admin/service/outside.h"
#include "base/scoped.h"
#include "daemon/service/children.h"
#include "tests/unit/deadline.h"
#include "util/file.h"
#include "util/pidfile.h"

#define TOP    "/srv"
#define RECORD TOP "/run/" OUTSIDE_RECORD
/* This word is in /proc/PID/cgroup of every process, so it stands in for the name of a unit. */
#define UNIT "0::"

enum { EXIT_SKIPPED = 77, POLL_MS = 20, PATIENCE_MS = 10000 };

static struct service_setup setup = {.runtime = TOP "/run"};

static int set_up(void **state)
{
    for (unsigned i = 0; i < SERVICE_VARIABLES; i++) settings_set(&setup.settings, i, "");
    settings_set(&setup.settings, SERVICE_MOUNTPOINT, TOP "/point");
    settings_set(&setup.settings, SERVICE_LOCAL, TOP "/run");
    if (mount("none", TOP, "tmpfs", 0, NULL) || chdir(TOP)) return -1;
    return mkdir("run", 0755) || mkdir("point", 0755) || mkdir("a", 0755) || mkdir("b", 0755) || mkdir("c", 0755);
}

static int tear_down(void **state)
{
    settings_free(&setup.settings);
    return chdir("/") || umount2(TOP, MNT_DETACH);
}

static int create(const char *path)
{
    const int fd = open(path, O_RDWR | O_CREAT, 0644);
    assert_true(fd >= 0);
    return fd;
}

/* The test's own output may be a file too. */
static void expect_open(const char *unit, const char *file)
{
    SCOPED_UNITS settled = outside_settled(&setup.settings), units = {0}, found = {0};
    unit_list_add(&units, unit);
    outside_note_open(&found, &settled, &units);
    size_t count = 0;
    for (size_t i = 0; i < found.n; i++) count += strncmp(found.v[i], TOP "/", strlen(TOP "/")) == 0;
    assert_int_equal(count, file != NULL);
    assert_true(!file || unit_list_has(&found, file));
}

static void test_only_a_file_that_the_service_can_write_counts(void **state)
{
    close(create("a/read"));
    const int fds[] = {create("point/table"), create("b/deleted"), open("a/read", O_RDONLY)};
    assert_int_equal(unlink("b/deleted"), 0);
    expect_open(UNIT, NULL);
    const int table = create("c/table");
    expect_open(UNIT, TOP "/c/table");
    expect_open("other.service", NULL);
    void *mapping = mmap(NULL, 1, PROT_WRITE, MAP_SHARED, table, 0);
    close(table);
    expect_open(UNIT, TOP "/c/table");
    munmap(mapping, 1);
    for (size_t i = 0; i < sizeof fds / sizeof *fds; i++) close(fds[i]);
}

static void test_logs_and_scratch_files_do_not_count(void **state)
{
    const int errors = dup(STDERR_FILENO), log = create("a/log");
    SCOPED_UNITS settled = outside_settled(&setup.settings), units = {0}, found = {0};
    unit_list_add(&units, UNIT);
    dup2(log, STDERR_FILENO);
    outside_note_open(&found, &settled, &units);
    dup2(errors, STDERR_FILENO);
    close(errors);
    assert_false(unit_list_has(&found, TOP "/a/log"));
    expect_open(UNIT, TOP "/a/log");
    close(log);

    assert_int_equal(mount("none", "/mnt", "tmpfs", 0, NULL), 0);
    SCOPED_UNITS alone = outside_settled(&setup.settings);
    assert_true(outside_is_within("/mnt/file", &alone));
    assert_int_equal(mkdir("/mnt/disk", 0755) || mount(TOP "/a", "/mnt/disk", NULL, MS_BIND, NULL), 0);
    SCOPED_UNITS with_mount = outside_settled(&setup.settings);
    assert_false(unit_list_has(&with_mount, "/mnt"));
    assert_int_equal(umount2("/mnt", MNT_DETACH), 0);
}

static void test_a_link_may_not_lead_to_local_data(void **state)
{
    SCOPED_UNITS points = settings_points(&setup.settings);
    const struct service_plan plan = {.settings = setup.settings, .resolved = points};
    const struct {
        const char *target;
        bool is_refused;
    } links[] = {{"../a", true}, {"../a/table", true}, {"../run", false}, {"/etc/passwd", false}, {"/missing", false}};
    close(create("a/table"));
    for (size_t i = 0; i < sizeof links / sizeof *links; i++) {
        assert_int_equal(symlink(links[i].target, "point/link"), 0);
        assert_int_equal(outside_refuse_links(&plan) != 0, links[i].is_refused);
        assert_int_equal(unlink("point/link"), 0);
    }
}

static bool is_recorded(const char *file)
{
    SCOPED_TEXT lines = file_read_text(RECORD);
    return lines && strstr(lines, file);
}

static void await_record(const char *file)
{
    for (uint64_t ms = 0; !is_recorded(file); ms += POLL_MS) {
        assert_true(ms < scaled_deadline(PATIENCE_MS));
        pause_ms(POLL_MS);
    }
}

static void test_a_closed_file_is_recorded_under_its_last_name(void **state)
{
    const int events = fanotify_init(FAN_CLASS_NOTIF, O_RDONLY);
    if (events < 0) skip();
    close(events);
    assert_int_equal(file_replace("run/units", slice_str(UNIT "\n"), 0644), 0);
    const int table = create("a/table");
    const pid_t job = fork();
    if (!job) _exit(child_record_writes(&setup, &(struct child_news){0}));
    await_record(TOP "/a/table\n");
    close(table);

    close(create("point/table"));
    close(create("b/new"));
    assert_int_equal(rename("b/new", "c/photo"), 0);
    assert_int_equal(unlink("a/table"), 0);
    await_record(TOP "/c/photo\n");
    assert_false(is_recorded(TOP "/a/") || is_recorded(TOP "/b/") || is_recorded(TOP "/point/"));
    kill(job, SIGKILL);
    waitpid(job, NULL, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_only_a_file_that_the_service_can_write_counts, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_logs_and_scratch_files_do_not_count, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_link_may_not_lead_to_local_data, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_closed_file_is_recorded_under_its_last_name, set_up, tear_down),
    };
    int status;
    SCOPED_TEXT groups = file_read_text("/proc/self/cgroup");
    if (!groups || !strstr(groups, UNIT "/")) return EXIT_SKIPPED;
    if (unshare(CLONE_NEWNS | CLONE_NEWPID) || mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL)) return EXIT_SKIPPED;
    const pid_t child = fork();
    if (child) _exit(waitpid(child, &status, 0) == child && WIFEXITED(status) ? WEXITSTATUS(status) : 1);
    if (access(TOP, F_OK) != 0) return EXIT_SKIPPED;
    return mount("proc", "/proc", "proc", 0, NULL) ? EXIT_SKIPPED : cmocka_run_group_tests(tests, NULL, NULL);
}
