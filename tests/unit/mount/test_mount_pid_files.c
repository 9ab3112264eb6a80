/* Which files are pid files, and who inherits their locks. tests/real/locks/pid-files.sh has the cases with restarts.
 */
#include "helper.h"

#include <sched.h>
#include <signal.h>

/* A child of a process with threads cannot use cmocka. */
#define require(condition)                                                                                             \
    do {                                                                                                               \
        if (!(condition)) _exit(dprintf(STDERR_FILENO, "line %d: %s\n", __LINE__, #condition) != 0);                   \
    } while (0)

static void create(const char *name, size_t size)
{
    char text[1024];
    const int n = snprintf(text, sizeof text, "%d\n%*s", getpid(), (int)size, "");
    const int fd = open(at(name), O_WRONLY | O_CREAT | O_EXCL, 0600);
    require(fd >= 0 && write(fd, text, size ? size : (size_t)n) > 0 && close(fd) == 0);
}

/* The other mount tries a truncation that changes nothing. */
static bool is_locked(const char *name)
{
    struct stat st;
    require(stat(on(1, name), &st) == 0);
    const int err = truncate(on(1, name), st.st_size) ? errno : 0;
    require(err == 0 || err == EBUSY);
    return err == EBUSY;
}

static void (*scenario)(void);

static int run_scenario(void)
{
    require(getpid() == 1);
    scenario();
    return 0;
}

static int enter_container(void) { return unshare(CLONE_NEWPID) ? 1 : in_child(run_scenario); }

static void as_process_1(void (*fn)(void))
{
    scenario = fn;
    assert_int_equal(in_child(enter_container), 0);
}

static void names(void)
{
    static const char *const fitting[] = {"postmaster.pid", "LOCK", "LCK..ttyS0", ".s.PGSQL.5432.lock"};
    for (size_t i = 0; i < sizeof fitting / sizeof *fitting; i++) {
        create(fitting[i], 0);
        require(is_locked(fitting[i]));
    }
    create("counter", 0);
    require(!is_locked("counter"));
}

static void sizes(void)
{
    create("large.pid", 513);
    require(!is_locked("large.pid"));
    create("growing.pid", 512);
    require(is_locked("growing.pid"));
    const int fd = open(at("growing.pid"), O_WRONLY | O_APPEND);
    require(write(fd, "x", 1) == 1 && eventually(!is_locked("growing.pid")));
    create("grown", 0);
    require(truncate(at("grown"), 513) == 0 && rename(at("grown"), at("grown.pid")) == 0 && !is_locked("grown.pid"));
}

static void renames(void)
{
    create("a", 0);
    require(rename(at("a"), at("a.pid")) == 0 && is_locked("a.pid"));
    require(rename(at("a.pid"), at("a.lock")) == 0 && is_locked("a.lock"));
    require(rename(at("a.lock"), at("a")) == 0 && eventually(!is_locked("a")));
    require(rename(at("a"), at("a.pid")) == 0 && is_locked("a.pid"));
    create("b", 0);
    require(renameat2(AT_FDCWD, at("a.pid"), AT_FDCWD, at("b"), RENAME_EXCHANGE) == 0);
    require(is_locked("a.pid") && eventually(!is_locked("b")));
}

static void links(void)
{
    create("c", 0);
    require(link(at("c"), at("c.pid")) == 0 && is_locked("c.pid"));
    require(unlink(at("c")) == 0 && is_locked("c.pid"));
    require(link(at("c.pid"), at("copy")) == 0 && is_locked("c.pid"));
    require(unlink(at("c.pid")) == 0 && eventually(!is_locked("copy")));
}

static void test_a_small_id_needs_a_fitting_name(void **state) { as_process_1(names); }
static void test_a_pid_file_is_small(void **state) { as_process_1(sizes); }
static void test_a_rename_decides_again(void **state) { as_process_1(renames); }
static void test_a_link_decides_again(void **state) { as_process_1(links); }

struct server {
    pid_t process, worker;
};

static struct server start_server(const char *name)
{
    int ends[2];
    struct server server;
    ok(pipe(ends));
    ok(server.process = fork());
    if (server.process == 0) {
        create(name, 0);
        const pid_t worker = fork() ? 0 : getpid();
        require(!worker ||
                (open(at("table"), O_WRONLY | O_CREAT, 0600) >= 0 && write(ends[1], &worker, sizeof worker) > 0));
        _exit((int)sleep(200));
    }
    close(ends[1]);
    assert_int_equal(read(ends[0], &server.worker, sizeof server.worker), sizeof server.worker);
    close(ends[0]);
    return server;
}

static void kill_server(struct server server)
{
    ok(kill(server.process, SIGKILL));
    ok(waitpid(server.process, NULL, 0));
}

static void test_a_lock_passes_only_to_the_workers_of_its_server(void **state)
{
    const struct server first = start_server("first.pid"), second = start_server("second.pid");
    kill_server(first);
    kill_server(second);
    const bool have_passed = is_locked("first.pid") && is_locked("second.pid");
    ok(kill(second.worker, SIGKILL));
    const bool has_ended = eventually(!is_locked("second.pid")), stays = is_locked("first.pid");
    ok(kill(first.worker, SIGKILL));
    assert_true(have_passed && has_ended && stays);
    assert_true(eventually(!is_locked("first.pid")));
}

static int setup(void **state) { return setup_mounts(2); }

int main(void)
{
    const struct CMUnitTest tests[] = {
        test_of(test_a_small_id_needs_a_fitting_name),
        test_of(test_a_pid_file_is_small),
        test_of(test_a_rename_decides_again),
        test_of(test_a_link_decides_again),
        test_of(test_a_lock_passes_only_to_the_workers_of_its_server),
    };
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, setup, teardown_mounts);
}
