/* Small log writes on the loop's own thread, and what happens when one hangs (io/deputy.h). The C library's writes are
 * interposed here. Callbacks can come on either thread, so they use check(). */
#include "helper.h"

#include <semaphore.h>
#include <stdatomic.h>
#include <sys/eventfd.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>

#include "io/deputy.h"

#define PATIENCE_S scaled_deadline(3)
#define WRITES     500u

static struct io_loop *loop;
static struct disk *disk;
static char dir[64];
static _Alignas(DISK_BLOCK) uint8_t page[DISK_BLOCK];
static struct disk_io first, second;
static struct timer start, timer, patience;

static void (*_Atomic in_write)(void); /* is called by each write to the log */
static sem_t resumed;
static atomic_uint begun;
static atomic_int writer; /* the thread of the last write */
static pid_t submitter;
static unsigned completed, errands, takeovers;

static void note_write(void)
{
    writer = gettid();
    begun++;
    if (in_write) in_write();
}

ssize_t pwrite(int fd, const void *p, size_t n, off_t off)
{
    if (p == page) note_write();
    return syscall(SYS_pwrite64, fd, p, n, off);
}

static void submit(struct disk_io *io, void (*done)(struct disk_io *io, int64_t result))
{
    *io = (struct disk_io){
        .op = DISK_WRITE, .lane = DISK_LANE_LOG, .name = "log", .p = page, .n = sizeof page, .done = done};
    submitter = gettid();
    disk_submit(disk, io);
}

static void arm(struct timer *t, void (*fire)(struct timer *t), uint64_t ns)
{
    t->fire = fire;
    clock_arm(io_clock(loop), t, ns ? clock_now(io_clock(loop)) + ns : 0);
}

static void give_up(struct timer *t) { check(!"the loop waits for something that has happened"); }

/* The delay lets libuv register its descriptors. */
static void run(void (*begin)(struct timer *t))
{
    arm(&start, begin, 50 * NS_PER_MS);
    arm(&patience, give_up, 2 * (uint64_t)PATIENCE_S * NS_PER_S);
    io_loop_run_with_deputy(loop);
}

static int set_up(void **state)
{
    struct buf why = {0};
    begun = completed = errands = takeovers = 0;
    in_write = NULL;
    start = timer = patience = (struct timer){0};
    check(sem_init(&resumed, 0, 0) == 0);
    loop = io_loop_new();
    make_dir(dir);
    return io_disk_open(loop, dir, &disk, &why);
}

static int tear_down(void **state)
{
    io_disk_close(disk);
    io_loop_free(loop);
    remove_tree(dir);
    return sem_destroy(&resumed);
}

/* ---- writes that end by themselves ---- */

static void write_again(struct disk_io *io, int64_t result)
{
    check(result == sizeof page && begun == ++completed);
    errands += writer == submitter;
    takeovers += gettid() != submitter;
    if (completed == WRITES)
        io_loop_stop(loop);
    else
        submit(io, write_again);
}

static void begin_writes(struct timer *t) { submit(&first, write_again); }

static void test_an_idle_loop_writes_by_itself(void **state)
{
    run(begin_writes);
    assert_in_range(errands, WRITES - 10, WRITES);
    assert_in_range(takeovers, 0, 1); /* The timer that has begun the writes may still be readable. */
}

static void spin(struct timer *t) { arm(t, spin, 0); }

static void test_a_busy_loop_leaves_writes_to_the_lane(void **state)
{
    arm(&timer, spin, 0);
    run(begin_writes);
    assert_int_equal(completed, WRITES);
    assert_int_equal(errands, 0);
}

static void tick(struct timer *t)
{
    static atomic_bool is_running;
    check(!atomic_exchange(&is_running, true));
    usleep(20);
    arm(t, tick, (1 + completed % 7) * 100 * NS_PER_US);
    is_running = false;
}

static void dawdle(void) { usleep(200); }

static void test_the_threads_take_turns(void **state)
{
    in_write = dawdle;
    arm(&timer, tick, 1);
    run(begin_writes);
    assert_int_equal(completed, WRITES);
    assert_true(errands > 1 && takeovers > 1);
}

/* ---- a write that hangs ---- */

static void hang(void)
{
    const struct timespec deadline = {.tv_sec = time(NULL) + PATIENCE_S};
    in_write = NULL;
    check(sem_timedwait(&resumed, &deadline) == 0);
    usleep(20000); /* The loop goes back to sleep. */
}

static void resume(void *unused) { check(sem_post(&resumed) == 0); }
static void resume_by_timer(struct timer *t) { resume(NULL); }
static void resume_by_signal(void *arg, int signum) { resume(NULL); }

static atomic_bool awaits_loop;

static void await_loop(void)
{
    awaits_loop = true;
    check(sem_wait(&resumed) == 0);
}

static void interrupt(struct timer *t)
{
    if (atomic_exchange(&awaits_loop, false)) resume(NULL);
    arm(t, interrupt, NS_PER_MS);
}

static void test_a_loop_that_is_needed_during_each_write_seldom_leaves(void **state)
{
    in_write = await_loop;
    arm(&timer, interrupt, 1);
    run(begin_writes);
    assert_int_equal(completed, WRITES);
    assert_in_range(errands, 4, WRITES / 20);
}

static void stop(struct disk_io *io, int64_t result)
{
    check(result == sizeof page);
    completed++;
    io_loop_stop(loop);
}

static void await_hang(struct timer *t)
{
    if (begun)
        resume(NULL);
    else
        arm(t, await_hang, 20 * NS_PER_MS);
}

static void write_beside_timer(struct timer *t)
{
    submit(&first, stop);
    arm(&timer, await_hang, 20 * NS_PER_MS);
}

static void test_timers_fire_during_a_write(void **state)
{
    in_write = hang;
    run(write_beside_timer);
    assert_int_equal(completed, 1);
}

static void hang_with_signal(void)
{
    sigset_t blocked;
    check(pthread_sigmask(SIG_SETMASK, NULL, &blocked) == 0 && sigismember(&blocked, SIGUSR1));
    check(kill(getpid(), SIGUSR1) == 0);
    hang();
}

static void write_once(struct timer *t) { submit(&first, stop); }

static void test_signals_arrive_during_a_write(void **state)
{
    io_on_signal(loop, SIGUSR1, resume_by_signal, NULL);
    in_write = hang_with_signal;
    run(write_once);
    assert_int_equal(completed, 1);
    assert_int_equal(writer, submitter);
}

static int readable;

static void write_beside_new_watch(struct timer *t)
{
    submit(&first, stop);
    check(io_watch_readable(loop, readable, resume, NULL));
}

static void test_a_new_descriptor_is_watched_during_a_write(void **state)
{
    readable = eventfd(1, EFD_CLOEXEC);
    in_write = hang;
    run(write_beside_new_watch);
    assert_int_equal(completed, 1);
}

static void count(struct disk_io *io, int64_t result) { check(result == sizeof page && completed++ == 0); }

static void resume_if_second_waits(struct timer *t)
{
    check(begun == 1);
    resume(NULL);
}

static void write_second(struct timer *t)
{
    if (begun) submit(&second, stop);
    arm(t, begun ? resume_if_second_waits : write_second, 50 * NS_PER_MS);
}

static void write_first(struct timer *t)
{
    submit(&first, count);
    arm(&timer, write_second, 20 * NS_PER_MS);
}

static void test_a_later_write_waits_for_the_errand(void **state)
{
    in_write = hang;
    run(write_first);
    assert_int_equal(completed, 2);
}

static void write_second_by_itself(struct timer *t)
{
    submit(&second, stop);
    arm(t, resume_if_second_waits, 50 * NS_PER_MS);
}

static void await_lane(struct timer *t) { arm(t, begun ? write_second_by_itself : await_lane, NS_PER_MS); }

static void test_an_errand_does_not_overtake_the_lane(void **state)
{
    in_write = hang;
    submit(&first, count);
    run(await_lane);
    assert_int_equal(completed, 2);
}

static void write_and_stop(struct timer *t)
{
    submit(&first, count);
    io_loop_stop(loop);
}

static void test_a_stop_loses_no_write(void **state)
{
    in_write = hang;
    run(write_and_stop);
    first.done = stop;
    arm(&timer, resume_by_timer, NS_PER_MS);
    io_loop_run(loop);
    assert_int_equal(completed, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_an_idle_loop_writes_by_itself, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_busy_loop_leaves_writes_to_the_lane, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_the_threads_take_turns, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_loop_that_is_needed_during_each_write_seldom_leaves, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_timers_fire_during_a_write, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_signals_arrive_during_a_write, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_new_descriptor_is_watched_during_a_write, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_later_write_waits_for_the_errand, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_an_errand_does_not_overtake_the_lane, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_stop_loses_no_write, set_up, tear_down),
    };
    alarm(WATCHDOG_S);
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
