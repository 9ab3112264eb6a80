/* Coordinator, worker and the lab's master as they are, and peers that lie: over a network in memory, frame by frame.
 */
#include <sys/syscall.h>

#include "mr/worker/estate.h"
#include "mr/worker/fetch.h"
#include "mr/plan/state/jobdir.h"
#include "mr/job/msg.h"
#include "mr/job/warning.h"
#include "mr/coordinator/resume.h"
#include "mr/coordinator/scribe.h"
#include "mr/shuffle/shuffle.h"
#include "mr/task/task.h"
#include "mr/plan/state/workdir.h"
#include "tests/unit/mr/fake_io.h"
#include "tests/unit/mr/test_mr.h"

#define STEP (5 * NS_PER_MS)
#define MAPS 14u

static struct io_loop *loop;

struct far {
    struct conn *conn;
    bool open, closed, has;  /* has: a task: */
    struct task_result task; /* its numbers */
    struct task_result reduce;
    unsigned tasks;
    char adopt[64]; /* the directory that it is asked to take over */
    unsigned got[256]; /* frames of each type */
    unsigned before_beat; /* of map outputs that it has heard of, when the first beat came */
};

static bool says_nothing; /* no beat by itself: a test says first what the worker has */

static int beat(struct conn *c)
{
    static const uint8_t nothing[16];
    struct slice s = slice_of(nothing, sizeof nothing);
    return conn_send(c, MR_BEAT, &s, 1);
}

static void far_open(struct conn *c) { ((struct far *)c->arg)->open = true; }

static void far_frame(struct conn *c, uint8_t type, struct slice payload)
{
    struct far *f = c->arg;
    struct task t;
    if (type == MR_BEAT && !f->got[type]) f->before_beat = f->got[MR_HELD];
    f->got[type]++;
    if (type == MR_LAB_TASK) payload = slice_sub(payload, 4 + load_u32(payload.p), payload.n - 4 - load_u32(payload.p));
    if (type == MR_WELCOME && !says_nothing) assert_int_equal(beat(c), 0);
    if (type == MR_ADOPT) snprintf(f->adopt, sizeof f->adopt, "%.*s", (int)payload.n - 2, payload.p + 2);
    if (type == MR_TASK_REDUCE)
        f->reduce =
            (struct task_result){.phase = SCHED_REDUCE, .no = load_u32(payload.p), .attempt = load_u32(payload.p + 4)};
    if (type != MR_TASK_MAP && type != MR_LAB_TASK) return;
    assert_int_equal(mr__task_decode(payload, &t), 0);
    f->task = (struct task_result){.phase = t.phase, .no = t.no, .attempt = t.attempt};
    f->has = true;
    f->tasks++;
    mr__task_free(&t);
}

static void far_closed(struct conn *c, int err)
{
    struct far *f = c->arg;
    f->conn = NULL;
    f->closed = true;
}

static const struct conn_cb far_cb = {.open = far_open, .frame = far_frame, .closed = far_closed};

static void send(struct far *f, uint8_t type, const struct buf *b)
{
    struct slice s = buf_slice(b);
    assert_int_equal(conn_send(f->conn, type, &s, 1), 0);
    fake_io_run(loop, STEP);
}

static void send_result(struct far *f, uint8_t type, const struct task_result *r)
{
    struct buf b = {0};
    if (type == MR_HELD) put_slice16(&b, slice_str(f->adopt[0] ? f->adopt : "/work"));
    mr__result_encode(&b, r);
    send(f, type, &b);
    buf_free(&b);
}

static void done(struct far *f)
{
    struct task_result r = f->task;
    assert_true(f->has);
    f->has = false;
    send_result(f, MR_RESULT, &r);
}

static void join_in(struct far *f, const char *host, const char *dir)
{
    struct buf b = {0};
    *f = (struct far){0};
    f->conn = net_dial(io_net(loop), "c:1", &far_cb, f);
    fake_io_run(loop, STEP);
    put_u32(&b, MR_PROTOCOL);
    put_u32(&b, 1);
    put_slice16(&b, slice_str(host));
    put_slice16(&b, slice_str(dir));
    put_slice16(&b, slice_str(":1"));
    put_slice16(&b, slice_str(""));
    send(f, MR_HELLO, &b);
    buf_free(&b);
}

static void join(struct far *f) { join_in(f, "elsewhere", "/work"); }

/* ---- the coordinator ---- */

static uint32_t attempts = 1;

static int coordinate(void (*play)(struct io_loop *l))
{
    struct buf lines = {0};
    for (unsigned i = 0; i < MAPS; i++) put_bytes(&lines, slice_str("a\n"));
    const char *in = write_file("in", buf_slice(&lines)), *out = in_dir("out");
    struct mr_options o = {.inputs = &in,
                           .inputs_n = 1,
                           .output = out,
                           .map = "identity",
                           .reduce = "identity",
                           .workers = -1,
                           .attempts = attempts,
                           .split_bytes = 2,
                           .workdir = test_dir,
                           .listen = "c:1"};
    fake_io_play = play;
    buf_free(&lines);
    return mr_run(&o);
}

/* What the job's directory has, in all; the job is gone then. */
static struct buf job_says(const char *what)
{
    char *cmd = str_printf("cat '%s'/.out.mr-*/%s >'%s/said'; rm -rf '%s'/.out.mr-*", test_dir, what, test_dir, test_dir);
    assert_int_equal(system(cmd), 0);
    free(cmd);
    return read_file(in_dir("said"));
}

static void end(struct io_loop *l)
{
    if (!l->stopped) fake_io_signal(l, SIGTERM);
    fake_io_run(l, 10 * NS_PER_S);
    assert_true(l->stopped);
}

/* A worker dies behind its last map task. The next one has found the outputs: none of them is made again. */
static void bring_outputs(struct io_loop *l)
{
    struct far a, b;
    struct task_result made[MAPS];
    loop = l;
    join(&a);
    for (unsigned i = 0; i < MAPS; i++) {
        assert_true(a.has);
        made[i] = a.task;
        done(&a);
    }
    assert_false(a.has);
    conn_close(a.conn);
    fake_io_run(l, STEP);
    says_nothing = true;
    join(&b);
    for (unsigned i = 0; i < MAPS; i++) send_result(&b, MR_HELD, &made[i]);
    assert_true(b.tasks == 0 && b.reduce.attempt == 0);
    assert_int_equal(beat(b.conn), 0);
    fake_io_run(l, STEP);
    assert_true(b.tasks == 0 && b.reduce.attempt > 0);
    says_nothing = false;
    end(l);
}

static void outputs_that_are_brought(void **state)
{
    assert_int_equal(coordinate(bring_outputs), MR_EXIT_FAILED);
    struct buf b = job_says("now/failed");
    assert_true(has_text(&b, "stopped by SIGTERM"));
    buf_free(&b);
}

/* Task 0's output is lost again and again, as a reduce task says. */
static void lie_about_another(struct io_loop *l)
{
    struct far f;
    uint64_t tag = 0;
    loop = l;
    join(&f);
    for (unsigned lies = 0; lies < 10;) {
        if (f.has) {
            if (f.task.no == 0) tag = mr__output_tag(0, f.task.attempt);
            done(&f);
            continue;
        }
        struct task_result lie = f.reduce;
        lie.outcome = TASK_STARVED;
        lie.lost = &tag;
        lie.lost_n = 1;
        put_bytes(&lie.why, slice_str("a lie"));
        send_result(&f, MR_RESULT, &lie);
        buf_free(&lie.why);
        lies++;
    }
    end(l);
}

static void the_task_that_is_given_up_is_named(void **state)
{
    assert_int_equal(coordinate(lie_about_another), MR_EXIT_FAILED);
    struct buf b = job_says("now/failed");
    if (!has_text(&b, "map task 0 ") || has_text(&b, "a lie")) fail_msg("%.*s", (int)b.n, b.p);
    buf_free(&b);
}

static void say_numbers(struct io_loop *l)
{
    struct far f;
    loop = l;
    for (unsigned i = 0; i < 4; i++) {
        join(&f);
        struct task_result r = f.task;
        r.phase = i == 1 ? SCHED_REDUCE : SCHED_MAP;
        r.no = i == 1 ? 1 : i == 3 ? UINT32_MAX : MAPS;
        send_result(&f, i < 2 ? MR_RESULT : MR_HELD, &r);
        assert_true(f.closed);
    }
    end(l);
}

static void tasks_that_do_not_exist(void **state)
{
    assert_int_equal(coordinate(say_numbers), MR_EXIT_FAILED);
    struct buf b = job_says("now/failed");
    assert_true(has_text(&b, "stopped by SIGTERM"));
    buf_free(&b);
}

/* Of its own attempt, of others of that task, of another task; then too much. */
static void say_much(struct io_loop *l)
{
    struct far f;
    loop = l;
    join(&f);
    struct task_result r = f.task;
    put_bytes(&r.err, slice_str("mine"));
    buf_clear(&r.err);
    put_bytes(&r.err, slice_str("not mine"));
    for (uint32_t i = 1; i < 4; i++) {
        r.attempt = f.task.attempt + i;
        send_result(&f, MR_RESULT, &r);
    }
    r.no = f.task.no + 1;
    r.attempt = f.task.attempt;
    send_result(&f, MR_RESULT, &r);
    r.no = f.task.no;
    buf_clear(&r.err);
    put_bytes(&r.err, slice_str("mine"));
    send_result(&f, MR_RESULT, &r);
    assert_false(f.closed);
    while (r.err.n <= MR_STDERR_MAX) put_bytes(&r.err, slice_str("too much"));
    send_result(&f, MR_RESULT, &r);
    assert_true(f.closed);
    buf_free(&r.err);
    end(l);
}

static void stderr_of_what_somebody_runs(void **state)
{
    assert_int_equal(coordinate(say_much), MR_EXIT_FAILED);
    struct buf b = job_says("stderr/*");
    if (b.n != 4 || !has_text(&b, "mine")) fail_msg("%.*s", (int)b.n, b.p);
    buf_free(&b);
}

static void say_hello(struct io_loop *l)
{
    struct buf b = {0}, text = {0};
    struct far f = {0};
    loop = l;
    while (text.n < 5000) put_u8(&text, '/');
    f.conn = net_dial(io_net(l), "c:1", &far_cb, &f);
    fake_io_run(l, STEP);
    put_u32(&b, MR_PROTOCOL);
    put_u32(&b, 1);
    for (unsigned i = 0; i < 4; i++) put_slice16(&b, i < 3 ? buf_slice(&text) : (struct slice){0});
    send(&f, MR_HELLO, &b);
    assert_true(f.closed);
    buf_free(&b);
    buf_free(&text);
    end(l);
}

/* All that others are told of it goes into one frame for each reduce task. */
static void long_names(void **state)
{
    assert_int_equal(coordinate(say_hello), MR_EXIT_FAILED);
    struct buf b = job_says("now/failed");
    buf_free(&b);
}

/* It could not read compressed map outputs. */
static void come_from_an_older_release(struct io_loop *l)
{
    struct buf b = {0};
    struct far f = {0};
    loop = l;
    f.conn = net_dial(io_net(l), "c:1", &far_cb, &f);
    fake_io_run(l, STEP);
    put_u32(&b, 8); /* the protocol of 0.7.0 */
    put_u32(&b, 1);
    for (unsigned i = 0; i < 4; i++) put_slice16(&b, slice_str(i < 3 ? "/old" : ""));
    send(&f, MR_HELLO, &b);
    assert_true(f.closed && f.got[MR_REFUSED] == 1 && f.got[MR_WELCOME] == 0);
    buf_free(&b);
    end(l);
}

static void a_worker_of_another_release_is_refused(void **state)
{
    assert_int_equal(coordinate(come_from_an_older_release), MR_EXIT_FAILED);
    struct buf b = job_says("now/failed");
    buf_free(&b);
}

/* More lost outputs than there are; each would be a step of the scheduler. */
static void say_all_lost(struct io_loop *l)
{
    struct far f;
    loop = l;
    join(&f);
    struct task_result r = f.task;
    r.outcome = TASK_STARVED;
    for (uint32_t i = 0; i < MAPS; i++) mr__result_lose(&r, mr__output_tag(i, 9));
    send_result(&f, MR_RESULT, &r);
    assert_false(f.closed);
    mr__result_lose(&r, 0);
    send_result(&f, MR_RESULT, &r);
    assert_true(f.closed);
    mr__result_free(&r);
    end(l);
}

static void more_lost_than_there_are(void **state)
{
    assert_int_equal(coordinate(say_all_lost), MR_EXIT_FAILED);
    struct buf b = job_says("now/failed");
    buf_free(&b);
}

/* Who does not join is no worker that is missed. */
static void say_nothing(struct io_loop *l)
{
    struct far f = {0};
    loop = l;
    f.conn = net_dial(io_net(l), "c:1", &far_cb, &f);
    fake_io_run(l, STEP);
    assert_true(f.open);
    fake_io_run(l, 20 * NS_PER_S);
    assert_true(f.closed);
    end(l);
}

static void nobody_who_never_joins(void **state)
{
    assert_int_equal(coordinate(say_nothing), MR_EXIT_FAILED);
    struct buf b = job_says("now/failed");
    buf_free(&b);
}

static void join_too_late(struct io_loop *l)
{
    struct far f;
    loop = l;
    says_nothing = true;
    fake_io_signal(l, SIGTERM);
    fake_io_run(l, STEP);
    l->stopped = false; /* as if the coordinator still waited for one of its own workers */
    join(&f);
    says_nothing = false;
    assert_true(f.got[MR_WELCOME] == 1 && f.got[MR_BYE] == 1 && f.got[MR_REFUSED] == 0);
}

static void a_late_worker_is_told_goodbye(void **state)
{
    assert_int_equal(coordinate(join_too_late), MR_EXIT_FAILED);
    struct buf b = job_says("now/failed");
    buf_free(&b);
}

/* The first warning of a kind is printed after a delay, and the rest of that kind at the end. */
static void warnings_are_held_and_grouped(void **state)
{
    struct buf list = {0}, lines = {0};
    struct notices n = {.warnings = &list};
    mr__warnings_merge(&list, slice_str("a line from the journal of 0.2.0\n"));
    for (unsigned i = 0; i < 8; i++) mr__warn(&list, "file-%u is odd", i / 2);
    mr__notices_due(&n, 1, &lines);
    assert_int_equal(lines.n, 0);
    mr__notices_due(&n, 1 + MR_NOTICE_DELAY_NS, &lines);
    for (unsigned i = 0; i < 5000; i++) mr__warn(&list, "file-%u is odd", i);
    mr__warn(&list, "this one matters");
    mr__notices_due(&n, 2 * MR_NOTICE_DELAY_NS, &lines);
    mr__notices_due(&n, 3 * MR_NOTICE_DELAY_NS, &lines);
    mr__notices_rest(&n, &lines);
    put_u8(&lines, 0);
    assert_string_equal((char *)lines.p, "a line from the journal of 0.2.0\n"
                                         "file-0 is odd (also file-1, file-2 and 1 more)\n"
                                         "this one matters\n"
                                         "file-4 is odd (also file-5, file-6 and at least 93 more)\n");
    mr__notices_free(&n);
    buf_free(&list);
    buf_free(&lines);
}

static void leave(struct far *f)
{
    conn_close(f->conn);
    fake_io_run(loop, STEP);
}

static void adopted(struct far *f)
{
    struct buf b = {0};
    put_slice16(&b, slice_str(f->adopt));
    send(f, MR_ADOPTED, &b);
    buf_free(&b);
    f->adopt[0] = 0;
}

/* Of four outputs of a dead worker's another one of its host has two, and dies; the next one has one of them. */
static void die_one_after_the_other(struct io_loop *l)
{
    struct far first, second, third, other;
    struct task_result r[4];
    loop = l;
    join_in(&first, "host", "/1");
    for (unsigned i = 0; i < 4; i++) {
        r[i] = first.task;
        done(&first);
    }
    join_in(&other, "other", "/1");
    join_in(&second, "host", "/2");
    leave(&first);
    assert_string_equal(second.adopt, "/1");
    assert_string_equal(other.adopt, "");
    send_result(&second, MR_HELD, &r[0]);
    send_result(&second, MR_HELD, &r[1]);
    adopted(&second);
    /* The question to the third one is about what the second one had taken over, and about nothing of its own. */
    leave(&second);
    join_in(&third, "host", "/3");
    assert_string_equal(third.adopt, "");
    unsigned given[MAPS] = {0};
    for (unsigned i = 0; i < 40 && (other.has || third.has); i++) {
        struct far *f = other.has ? &other : &third;
        given[f->task.no]++;
        done(f);
    }
    for (unsigned i = 0; i < 4; i++) assert_int_equal(given[r[i].no], 1); /* nobody was there to ask */
    end(l);
}

static void taken_over_in_parts(struct io_loop *l)
{
    struct far first, second, other;
    struct task_result r[4];
    unsigned given[MAPS] = {0};
    loop = l;
    join_in(&first, "host", "/1");
    for (unsigned i = 0; i < 4; i++) {
        r[i] = first.task;
        done(&first);
    }
    join_in(&second, "host", "/2");
    join_in(&other, "other", "/1");
    leave(&first);
    assert_string_equal(second.adopt, "/1");
    send_result(&second, MR_HELD, &r[0]);
    send_result(&second, MR_HELD, &r[3]);
    for (unsigned i = 0; i < 40 && (other.has || second.has); i++) {
        struct far *f = other.has ? &other : &second;
        given[f->task.no]++;
        done(f);
        if (i == 5) adopted(&second);
    }
    for (unsigned i = 0; i < 4; i++) assert_int_equal(given[r[i].no], i == 1 || i == 2);
    end(l);
}

static void outputs_of_the_dead(void **state)
{
    assert_int_equal(coordinate(die_one_after_the_other), MR_EXIT_FAILED);
    struct buf b = job_says("now/failed");
    buf_free(&b);
    assert_int_equal(coordinate(taken_over_in_parts), MR_EXIT_FAILED);
    b = job_says("now/failed");
    buf_free(&b);
}

/* Accepts whoever calls, in arg. */
static void on_call(void *arg, struct conn *c)
{
    c->cb = &far_cb;
    c->arg = arg;
    *(struct far *)arg = (struct far){.conn = c, .open = true, .tasks = ((struct far *)arg)->tasks};
}

/* ---- the worker ---- */

static struct far boss;
static struct jobdir place;

static struct buf make_job(uint64_t beat_ns)
{
    struct job j = {.id = "j",
                    .map = "identity",
                    .reduce = "identity",
                    .attempts = place.attempts,
                    .reducers = 1,
                    .memory = 64 * MIB,
                    .task_timeout_ns = NS_PER_S,
                    .beat_ns = beat_ns,
                    .format = {.partition = MR_PARTITION_HASH, .key_fields = 1, .partition_fields = 1}};
    struct buf b = {0};
    mr__job_encode(&b, &j);
    return b;
}

/* The worker has dialled; it is told the job. */
static void welcome(uint64_t beat_ns)
{
    struct buf b = make_job(beat_ns);
    assert_true(boss.conn != NULL);
    send(&boss, MR_WELCOME, &b);
    buf_free(&b);
    assert_false(boss.closed);
}

static void listen_to_workers(struct io_loop *l)
{
    loop = l;
    assert_int_equal(net_listen(io_net(l), "c:1", on_call, &boss), 0);
}

static int work(void (*play)(struct io_loop *l))
{
    struct mr_worker_options o = {.coordinator = "c:1", .workdir = test_dir};
    struct buf why = {0};
    char *path = str_printf("%s/.out.mr-j", test_dir);
    assert_int_equal(mr__jobdir_create(path, in_dir("out"), slice_str("a job"), test_dir, &place, &why), 0);
    assert_int_equal(mr__write_file(place.own, "address", slice_str("c:1\tnobody\tc:1\n")), 0);
    fake_io_begin = listen_to_workers;
    fake_io_play = play;
    int code = mr_worker(&o);
    fake_io_begin = NULL;
    mr__rmtree(path);
    mr__jobdir_close(&place);
    free(path);
    return code;
}

/* A coordinator that publishes refuses everybody; it may yet fail, and what the worker has be of use. */
static void refuse_while_it_publishes(struct io_loop *l)
{
    fake_io_run(l, STEP);
    welcome(NS_PER_S);
    conn_close(boss.conn);
    for (int i = 0; i < 2; i++) {
        struct buf b = {0};
        fake_io_run(l, NS_PER_S / 3);
        assert_true(boss.conn != NULL);
        put_bytes(&b, slice_str("the job is over"));
        send(&boss, MR_REFUSED, &b);
        buf_free(&b);
        assert_false(l->stopped);
    }
    assert_int_equal(mr__jobdir_abolish(place.path, 0), 0);
    fake_io_run(l, NS_PER_S);
    assert_true(l->stopped);
}

static void a_worker_that_is_refused(void **state) { assert_int_equal(work(refuse_while_it_publishes), MR_EXIT_OK); }

/* It takes longer than a beat until the connection to the next coordinator is open. */
static void come_back_slowly(struct io_loop *l)
{
    fake_io_run(l, STEP);
    welcome(NS_PER_S / 10);
    conn_close(boss.conn);
    fake_io_run(l, STEP);
    l->f.delay_min = l->f.delay_max = NS_PER_S / 4;
    boss = (struct far){0};
    fake_io_run(l, NS_PER_S);
    assert_true(boss.conn && !boss.closed);
    welcome(NS_PER_S / 10);
    fake_io_signal(l, SIGTERM);
}

static void a_worker_that_comes_back_slowly(void **state) { assert_int_equal(work(come_back_slowly), MR_EXIT_FAILED); }

/* Sweepers take a lock that was not touched for ten minutes for one that nobody takes over any more. */
static void beat_once_a_day(struct io_loop *l)
{
    char *old = str_printf("touch -d @1000 '%s'/quorumfs-mr-*/lock", test_dir);
    char *young = str_printf("test $(stat -c %%Y '%s'/quorumfs-mr-*/lock) -gt 1000", test_dir);
    fake_io_run(l, STEP);
    welcome(24 * 3600 * NS_PER_S);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(system(old), 0);
        fake_io_run(l, 60 * NS_PER_S);
        assert_int_equal(system(young), 0);
    }
    fake_io_signal(l, SIGTERM);
    free(old);
    free(young);
}

static void a_worker_with_long_timeouts(void **state) { assert_int_equal(work(beat_once_a_day), MR_EXIT_FAILED); }

/* In place of the C library's. */
static unsigned asked;
static bool mount_is_away;
int statx(int dir, const char *restrict path, int flags, unsigned mask, struct statx *restrict st)
{
    asked++;
    errno = EIO;
    return mount_is_away ? -1 : (int)syscall(SYS_statx, dir, path, flags, mask, st);
}

static void give_map(uint32_t no)
{
    struct task t = {.phase = SCHED_MAP, .no = no, .path = "/elsewhere/in"};
    struct buf b = {0};
    mr__task_encode(&b, &t);
    send(&boss, MR_TASK_MAP, &b);
    buf_clear(&b);
    put_u8(&b, SCHED_MAP);
    put_u32(&b, no);
    put_u32(&b, 0);
    send(&boss, MR_CANCEL, &b);
    buf_free(&b);
    assert_false(boss.closed);
}

/* The next coordinator has another mount point. Where its own one is the worker asks the filesystem, which may hang,
 * once and not for each task. */
static void have_another_mount_point(struct io_loop *l)
{
    char *own = place.attempts;
    fake_io_run(l, STEP);
    welcome(NS_PER_S);
    conn_close(boss.conn);
    fake_io_run(l, NS_PER_S / 3);
    place.attempts = "/elsewhere/.out.mr-j/attempts";
    mount_is_away = true;
    welcome(NS_PER_S);
    place.attempts = own;
    mount_is_away = false;
    asked = 0;
    give_map(0);
    assert_true(asked > 0); /* it had no answer yet */
    asked = 0;
    give_map(1);
    assert_int_equal(asked, 0);
    fake_io_signal(l, SIGTERM);
}

static void a_worker_with_another_mount_point(void **state)
{
    assert_int_equal(work(have_another_mount_point), MR_EXIT_FAILED);
}

/* What a worker has left that is dead, with so many outputs, all the same file; with counters as large as may be. */
static char *leave_outputs(unsigned n)
{
    struct buf why = {0}, b = {0};
    struct task_result r = {.phase = SCHED_MAP, .outcome = TASK_DONE};
    struct run_writer *w;
    char *dir, *first, name[MR_COUNTER_NAME_MAX + 1];
    int lock;

    assert_int_equal(mr__workdir_make(test_dir, &dir, &lock, &why), 0);
    int list = mr__estate_begin(dir, "j");
    for (int i = 0; i < (int)MR_COUNTERS_MAX; i++) {
        snprintf(name, sizeof name, "%0*d", (int)MR_COUNTER_NAME_MAX, i);
        assert_true(mr__counters_add(&r.counters, slice_str(name), 1));
    }
    first = mr__map_output(dir, 0, 0);
    assert_int_equal(mr__run_create(first, 1, &w), 0);
    assert_int_equal(mr__run_finish(w, NULL, NULL), 0);
    for (; r.no < n; r.no++) {
        char *path = mr__map_output(dir, r.no, 0);
        if (r.no) assert_int_equal(link(first, path), 0);
        buf_clear(&b);
        mr__result_encode(&b, &r);
        assert_int_equal(mr__estate_add(list, &b), 0);
        free(path);
    }
    close(list);
    close(lock);
    free(first);
    buf_free(&b);
    mr__result_free(&r);
    return dir;
}

#define LEFT 4000u /* more than a connection takes at once */

static char *left;

static void hear_of_very_many(struct io_loop *l)
{
    struct buf b = {0};
    fake_io_run(l, STEP);
    welcome(NS_PER_S);
    fake_io_run(l, NS_PER_S / 2);
    assert_true(boss.conn && !boss.closed);
    assert_int_equal(boss.got[MR_HELD], LEFT);
    assert_int_equal(boss.got[MR_BEAT], 1);
    /* And again on the next connection; but once on each, also if it is asked for. */
    conn_close(boss.conn);
    fake_io_run(l, NS_PER_S / 3);
    welcome(NS_PER_S);
    fake_io_run(l, NS_PER_S / 2);
    assert_int_equal(boss.got[MR_HELD], LEFT);
    put_slice16(&b, slice_str(left));
    send(&boss, MR_ADOPT, &b);
    fake_io_run(l, STEP);
    assert_int_equal(boss.got[MR_ADOPTED], 1);
    assert_int_equal(boss.got[MR_HELD], LEFT);
    buf_free(&b);
    fake_io_signal(l, SIGTERM);
}

static void a_worker_with_much_to_tell(void **state)
{
    left = leave_outputs(LEFT);
    assert_int_equal(work(hear_of_very_many), MR_EXIT_FAILED);
    mr__rmtree(left);
    free(left);
}

/* In place of the C library's: once for each output that is looked into. */
static unsigned looked;
off_t lseek(int fd, off_t off, int whence)
{
    looked++;
    return (off_t)syscall(SYS_lseek, fd, off, whence);
}

static void take_over_bit_by_bit(struct io_loop *l)
{
    fake_io_run(l, STEP);
    struct buf b = make_job(NS_PER_S);
    struct slice s = buf_slice(&b);
    assert_int_equal(conn_send(boss.conn, MR_WELCOME, &s, 1), 0);
    unsigned all = 0;
    while (boss.got[MR_HELD] < 50) {
        looked = 0;
        assert_true(fake_step(&l->f));
        assert_true(looked <= 2);
        all += looked;
    }
    assert_true(all >= 50);
    assert_int_equal(boss.before_beat, 0);
    buf_free(&b);
    fake_io_signal(l, SIGTERM);
}

/* The disk may be slow: who reads all that a dead worker has left before he beats is given up himself. */
static void outputs_on_a_slow_disk(void **state)
{
    left = leave_outputs(50);
    assert_int_equal(work(take_over_bit_by_bit), MR_EXIT_FAILED);
    /* The next coordinator looks for them, too, and a standby watches. */
    struct run r = {.plan.splits_n = 50, .job = {.id = "j", .map = "cat", .reducers = 1}, .dir = left};
    struct buf why = {0};
    char *path = str_printf("%s/.out.mr-j", test_dir);
    assert_int_equal(mr__jobdir_create(path, in_dir("out"), slice_str("a job"), test_dir, &r.place, &why), 0);
    assert_int_equal(mr__resume_replay(&r), 0);
    assert_true(r.place.beats >= 50);
    free(r.restored[SCHED_MAP]);
    free(r.restored[SCHED_REDUCE]);
    mr__jobdir_close(&r.place);
    mr__rmtree(path);
    free(path);
    mr__rmtree(left);
    free(left);
}

/* ---- the coordinator, of reduce tasks ---- */

/* The file of that reduce attempt, as it may be. */
static void make_part(const struct task_result *r, const char *text)
{
    char *cmd =
        str_printf("printf '%s' > \"$(echo '%s'/.out.mr-*/attempts)\"/reduce-%u-%u", text, test_dir, r->no, r->attempt);
    assert_int_equal(system(cmd), 0);
    free(cmd);
}

/* Nothing is there; half of it is there; it is there. */
static void say_done_and_have_nothing(struct io_loop *l)
{
    struct far f;
    loop = l;
    join(&f);
    while (f.has) done(&f);
    for (int i = 0; i < 3; i++) {
        struct task_result r = f.reduce;
        assert_int_equal(r.attempt & 0xffff, i);
        r.counters.built_in[MR_OUTPUT_BYTES] = 4;
        if (i) make_part(&r, i == 1 ? "a" : "a\tb\n");
        send_result(&f, MR_RESULT, &r);
        if (i == 0) send_result(&f, MR_RESULT, &r);
        fake_io_run(l, STEP);
        if (i == 0 && attempts == 1) break;
    }
    fake_io_run(l, 10 * NS_PER_S);
    assert_true(l->stopped);
}

static void a_part_that_is_not_there(void **state)
{
    assert_int_equal(coordinate(say_done_and_have_nothing), MR_EXIT_FAILED);
    struct buf b = job_says("now/failed");
    if (!has_text(&b, "reduce task 0 failed") || !has_text(&b, "is not there")) fail_msg("%.*s", (int)b.n, b.p);
    buf_free(&b);
    attempts = 3;
    assert_int_equal(coordinate(say_done_and_have_nothing), MR_EXIT_OK);
    attempts = 1;
    b = read_file(in_dir("out/part-00000"));
    assert_true(slice_eq(buf_slice(&b), slice_str("a\tb\n")));
    buf_free(&b);
    b = job_says("now/tasks");
    assert_true(has_text(&b, "reduce 0 done attempt=2 failures=2"));
    buf_free(&b);
}

/* ---- map outputs over the network ---- */

static struct conn *fetcher; /* the server's end */
static int fetched;          /* 1: well */
static unsigned sent;        /* frames of the server */

/* A network that takes all at once. */
static struct net_ops swift, usual;
static size_t nothing_queued(struct conn *c) { return 0; }
static int send_swiftly(struct conn *c, uint8_t type, const struct slice *v, unsigned nv)
{
    sent++;
    return usual.send(c, type, v, nv);
}

static void on_fetch(void *server, struct conn *c)
{
    fetcher = c;
    mr__fetch_accept(server, c);
    swift = usual = *c->ops;
    swift.queued = nothing_queued;
    swift.send = send_swiftly;
    c->ops = &swift;
}

static void on_fetched(void *arg, int err, enum fetch_fault fault, uint32_t at) { fetched = err ? err : 1; }

/* Of one part, with so many MiB. */
static void make_output(uint32_t mib)
{
    char *path = mr__map_output(test_dir, 0, 0), *value = xcalloc(1, MIB);
    struct run_writer *w;
    assert_int_equal(mr__run_create(path, 1, &w), 0);
    for (uint32_t i = 0; i < mib; i++) mr__run_add(w, 0, slice_str("k"), slice_of(value, MIB));
    assert_int_equal(mr__run_finish(w, NULL, NULL), 0);
    free(value);
    free(path);
}

static void fetch(struct io_loop *l)
{
    static const struct fetch_output wanted = {0, 0};
    static struct run_range where;
    struct fetch_options o = {.addr = "w:1",
                              .job = "j",
                              .parts = 1,
                              .v = &wanted,
                              .n = 1,
                              .path = in_dir("fetched"),
                              .where = &where,
                              .timeout_ns = NS_PER_S,
                              .done = on_fetched};
    fetched = 0;
    mr__fetch_start(l, &o);
}

static void serve(struct fetch_server *server)
{
    static char *dir;
    dir = test_dir;
    loop = io_loop_new();
    *server = (struct fetch_server){.clock = io_clock(loop), .job = "j", .dirs = &dir, .dirs_n = 1};
    assert_int_equal(net_listen(io_net(loop), "w:1", on_fetch, server), 0);
}

/* However fast the network is, a worker that serves an output has time for its coordinator. */
static void serving_leaves_time(void **state)
{
    struct fetch_server server;
    unsigned pieces = 0;
    make_output(32);
    serve(&server);
    fetch(loop);
    while (!fetched) {
        sent = 0;
        assert_true(fake_step(&loop->f));
        assert_true(sent <= 8);
        pieces += sent;
    }
    assert_int_equal(fetched, 1);
    assert_true(pieces > 32);
    io_loop_free(loop);
    char *same = str_printf("cmp -n 32M '%s/map-0-0' '%s/fetched'", test_dir, test_dir);
    assert_int_equal(system(same), 0);
    free(same);
}

/* ---- patience ---- */

static void join_and_look(struct io_loop *l)
{
    struct far f;
    loop = l;
    join(&f);
    assert_true(fake_is_patient(f.conn));
    end(l);
}

static void be_dialled_and_look(struct io_loop *l)
{
    fake_io_run(l, STEP);
    assert_true(boss.conn && fake_is_patient(boss.conn));
    fake_io_signal(l, SIGTERM);
}

/* When somebody has been silent for too long --worker-timeout says, and not the kernel after a few seconds. */
static void nobody_breaks_connections_early(void **state)
{
    struct fetch_server server;
    struct far f = {0};

    assert_int_equal(coordinate(join_and_look), MR_EXIT_FAILED);
    struct buf b = job_says("now/failed");
    buf_free(&b);
    assert_int_equal(work(be_dialled_and_look), MR_EXIT_FAILED);
    make_output(1);
    serve(&server);
    f.conn = net_dial(io_net(loop), "w:1", &far_cb, &f);
    assert_true(fake_is_patient(f.conn));
    fetch(loop);
    assert_true(fake_is_patient(fetcher));
    fake_io_run(loop, STEP);
    assert_int_equal(fetched, 1);
    io_loop_free(loop);
}

/* ---- the files that people look at ---- */

/* Two are under way at a time, and each is said anew before it is its turn. */
static void files_keep_their_place(void **state)
{
    static const char *const names[] = {"x", "y", "first", "second", "third", "third", "second", "first"};
    struct jobdir d = {.journal = -1, .beat = -1};
    struct io_loop *l = io_loop_new();
    struct scribe *s = mr__scribe_new(l, &d, NULL, NULL);
    for (unsigned i = 0; i < sizeof names / sizeof *names; i++)
        mr__scribe_file(s, test_dir, names[i], slice_str(i < 5 ? "old" : "new"));
    fake_io_run(l, 60 * NS_PER_US);
    assert_int_equal(access(in_dir("first"), F_OK), 0);
    assert_int_equal(access(in_dir("second"), F_OK), 0);
    assert_int_equal(access(in_dir("third"), F_OK), -1);
    mr__scribe_stop(s);
    io_loop_free(l);
    mr__scribe_end(s);
    struct buf b = read_file(in_dir("third"));
    assert_true(slice_eq(buf_slice(&b), slice_str("new")));
    buf_free(&b);
}

/* ---- the lab's master ---- */

static struct far callee[2];

static void sign_up(const char *addr)
{
    struct far f = {0};
    struct buf b = {0};
    f.conn = net_dial(io_net(loop), "m:1", &far_cb, &f);
    fake_io_run(loop, STEP);
    put_slice16(&b, slice_str(addr));
    send(&f, MR_LAB_REGISTER, &b);
    buf_free(&b);
    conn_close(f.conn);
    fake_io_run(loop, STEP);
}

static void answer_for_another(struct io_loop *l)
{
    loop = l;
    assert_int_equal(net_listen(io_net(l), "w:1", on_call, &callee[0]), 0);
    assert_int_equal(net_listen(io_net(l), "w:2", on_call, &callee[1]), 0);
    sign_up("w:1");
    assert_true(callee[0].has && callee[0].task.no == 0);
    callee[0].task.no = 1;
    done(&callee[0]);
    sign_up("w:2");
    assert_true(callee[1].has && callee[1].task.no == 0);
    fake_io_signal(l, SIGTERM);
    fake_io_run(l, NS_PER_S);
    if (callee[1].conn) conn_close(callee[1].conn);
    fake_io_run(l, NS_PER_S);
}

/* Its worker would be thought busy for ever. */
static void an_answer_about_another_task(void **state)
{
    const char *in[2] = {write_file("a", slice_str("a\n")), write_file("b", slice_str("b\n"))};
    struct mr_lab_options o = {
        .job = "lab", .app = "wc", .inputs = in, .inputs_n = 2, .dir = test_dir, .address = "m:1", .workdir = test_dir};
    fake_io_play = answer_for_another;
    assert_int_equal(mr_lab_master(&o), MR_EXIT_FAILED);
}

/* It has the task, and says nothing to the end, not even that it shuts down. */
static void say_nothing_at_the_end(struct io_loop *l)
{
    loop = l;
    assert_int_equal(net_listen(io_net(l), "w:1", on_call, &callee[0]), 0);
    sign_up("w:1");
    fake_io_signal(l, SIGTERM);
    fake_io_run(l, 100 * NS_PER_S);
    assert_false(l->stopped); /* it may still answer how many tasks it has begun */
    fake_io_signal(l, SIGINT);
    assert_true(l->stopped);
}

static void a_master_that_waits_can_be_stopped(void **state)
{
    const char *in = write_file("a", slice_str("a\n"));
    struct mr_lab_options o = {.job = "lab",
                               .app = "wc",
                               .inputs = &in,
                               .inputs_n = 1,
                               .dir = test_dir,
                               .address = "m:1",
                               .workdir = test_dir};
    fake_io_play = say_nothing_at_the_end;
    assert_int_equal(mr_lab_master(&o), MR_EXIT_FAILED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_task_that_is_given_up_is_named),
        cmocka_unit_test(tasks_that_do_not_exist),
        cmocka_unit_test(a_late_worker_is_told_goodbye),
        cmocka_unit_test(warnings_are_held_and_grouped),
        cmocka_unit_test(outputs_that_are_brought),
        cmocka_unit_test(stderr_of_what_somebody_runs),
        cmocka_unit_test(long_names),
        cmocka_unit_test(a_worker_of_another_release_is_refused),
        cmocka_unit_test(more_lost_than_there_are),
        cmocka_unit_test(nobody_who_never_joins),
        cmocka_unit_test(an_answer_about_another_task),
        cmocka_unit_test(a_master_that_waits_can_be_stopped),
        cmocka_unit_test(outputs_of_the_dead),
        cmocka_unit_test(nobody_breaks_connections_early),
        cmocka_unit_test(serving_leaves_time),
        cmocka_unit_test(a_part_that_is_not_there),
        cmocka_unit_test(files_keep_their_place),
        cmocka_unit_test(a_worker_that_is_refused),
        cmocka_unit_test(a_worker_that_comes_back_slowly),
        cmocka_unit_test(a_worker_with_long_timeouts),
        cmocka_unit_test(a_worker_with_another_mount_point),
        cmocka_unit_test(a_worker_with_much_to_tell),
        cmocka_unit_test(outputs_on_a_slow_disk),
    };
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, test_begin, test_end);
}
