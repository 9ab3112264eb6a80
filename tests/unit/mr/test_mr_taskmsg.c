/* What is sent between processes: every field survives, and no bytes whatever crash a decoder. */
#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>

#include "mr/coordinator/coord.h"
#include "mr/job/msg.h"
#include "mr/define/define.h"
#include "mr/task/task.h"
#include "tests/unit/mr/test_mr.h"

/* ---- decoders, so that the garbage test can go through all ---- */

static void try_task(struct slice in)
{
    struct task t;
    if (mr__task_decode(in, &t) == 0) mr__task_free(&t);
}

static void try_result(struct slice in)
{
    struct task_result r;
    if (mr__result_decode(in, &r) == 0) mr__result_free(&r);
}

static void try_job(struct slice in)
{
    struct job j;
    if (mr__job_decode(in, &j) == 0) mr__job_free(&j);
}

static void try_counters(struct slice in)
{
    struct counters c = {0};
    if (mr__counters_decode(in, &c)) mr__counters_free(&c);
}

/* Cut, changed, and random bytes: answered, never believed beyond their end (the sanitizers watch). */
static void torment(const struct buf *good, void (*decode)(struct slice in), uint64_t seed)
{
    struct prng r;
    prng_seed(&r, seed);
    size_t step = good->n / 300 + 1;
    for (size_t n = 0; n <= good->n; n += step) {
        uint8_t *copy = xmalloc(n + 1); /* of its exact size */
        memcpy(copy, good->p, n);
        decode(slice_of(copy, n));
        free(copy);
    }
    for (size_t i = 0; i < 20000 / step; i++) {
        uint8_t *copy = xmalloc(good->n + 1);
        memcpy(copy, good->p, good->n);
        for (uint64_t k = prng_between(&r, 1, 4); k > 0; k--)
            copy[prng_below(&r, good->n)] = prng_chance(&r, 30) ? 0xff : (uint8_t)prng_below(&r, 256);
        decode(slice_of(copy, good->n));
        free(copy);
    }
}

static void map_tasks(void **state)
{
    struct task t = {.phase = SCHED_MAP,
                     .no = 7,
                     .attempt = 3,
                     .path = (char *)(uintptr_t) "/a b/c",
                     .size = 1ull << 40,
                     .off = 1 << 20,
                     .len = 99,
                     .mtime_ns = -5},
                got;
    struct buf b = {0};
    mr__task_encode(&b, &t);
    assert_int_equal(mr__task_decode(buf_slice(&b), &got), 0);
    assert_string_equal(got.path, t.path);
    assert_true(got.phase == t.phase && got.no == 7 && got.attempt == 3 && got.size == t.size && got.off == t.off &&
                got.len == 99 && got.mtime_ns == -5);
    mr__task_free(&got);
    torment(&b, try_task, 1);
    buf_clear(&b);
    t.len = t.size; /* a split beyond the end of its file */
    mr__task_encode(&b, &t);
    assert_int_equal(mr__task_decode(buf_slice(&b), &got), -EBADMSG);
    buf_free(&b);
}

static void reduce_tasks(void **state)
{
    struct run_source v[3] = {{(char *)(uintptr_t) "/x/1", 5, 4, mr__output_tag(0, 9), {0}},
                              {(char *)(uintptr_t) "/x/2", 5, 4, mr__output_tag(1, 0), {.off = 16, .bytes = 7}},
                              {(char *)(uintptr_t) "/x/3", 1, 0, UINT64_MAX, {0}}};
    struct task t = {.phase = SCHED_REDUCE, .no = 4, .attempt = 1, .sources = v, .sources_n = 3}, got;
    struct buf b = {0};
    mr__task_encode(&b, &t);
    assert_int_equal(mr__task_decode(buf_slice(&b), &got), 0);
    assert_int_equal(got.sources_n, 3);
    for (size_t i = 0; i < 3; i++) {
        assert_string_equal(got.sources[i].path, v[i].path);
        assert_true(got.sources[i].parts == v[i].parts && got.sources[i].part == v[i].part &&
                    got.sources[i].tag == v[i].tag);
        assert_true(got.sources[i].at.off == v[i].at.off && got.sources[i].at.bytes == v[i].at.bytes);
    }
    mr__task_free(&got);
    torment(&b, try_task, 2);
    v[1].part = 5; /* no such partition */
    buf_clear(&b);
    mr__task_encode(&b, &t);
    assert_int_equal(mr__task_decode(buf_slice(&b), &got), -EBADMSG);
    t.sources_n = 0;
    buf_clear(&b);
    mr__task_encode(&b, &t);
    assert_int_equal(mr__task_decode(buf_slice(&b), &got), 0);
    mr__task_free(&got);
    buf_free(&b);
}

static void read_message(int fd, uint8_t *type, struct buf *b)
{
    uint8_t head[5];
    assert_int_equal(file_read_all(fd, head, sizeof head), 0);
    *type = head[4];
    buf_clear(b);
    assert_int_equal(file_read_all(fd, buf_extend(b, load_u32(head)), load_u32(head)), 0);
}

/* A reduce task of very many maps, here with long paths instead: none of the files is there, and that is what it says. */
static void a_reduce_task_with_very_many_sources(void **state)
{
    enum { SOURCES = 20000, PATH = 3500 };
    struct job j = {.id = (char *)"j",
                    .map = (char *)"identity",
                    .reduce = (char *)"identity",
                    .attempts = (char *)"/nonexistent",
                    .reducers = 1,
                    .memory = 64 * MIB,
                    .task_timeout_ns = NS_PER_S,
                    .beat_ns = NS_PER_S,
                    .format = {.partition = MR_PARTITION_HASH, .key_fields = 1, .partition_fields = 1}};
    struct task t = {.phase = SCHED_REDUCE, .sources_n = SOURCES};
    struct buf b = {0};
    int to[2], from[2];
    uint8_t type;

    signal(SIGPIPE, SIG_IGN);
    assert_int_equal(pipe2(to, O_CLOEXEC) | pipe2(from, O_CLOEXEC), 0);
    pid_t pid = fork();
    if (pid == 0) {
        dup2(to[0], 0);
        dup2(from[1], 1);
        close(to[1]);
        _exit(mr_executor());
    }
    close(to[0]);
    close(from[1]);
    put_slice32(&b, slice_str("/tmp"));
    mr__job_encode(&b, &j);
    assert_int_equal(mr__exec_send(to[1], MR_EXEC_JOB, buf_slice(&b)), 0);
    char *path = xmalloc(PATH + 1);
    for (int i = 0; i < PATH; i++) path[i] = i % 2 ? 'x' : '/';
    path[PATH] = 0;
    t.sources = xcalloc(SOURCES, sizeof *t.sources);
    for (uint32_t i = 0; i < SOURCES; i++) t.sources[i] = (struct run_source){.path = path, .parts = 1, .tag = i};
    buf_clear(&b);
    mr__task_encode(&b, &t);
    assert_true(b.n > MR_EXEC_MAX);
    assert_int_equal(mr__exec_send(to[1], MR_EXEC_TASK, buf_slice(&b)), 0);
    do read_message(from[0], &type, &b);
    while (type != MR_EXEC_RESULT);
    struct task_result r;
    assert_int_equal(mr__result_decode(buf_slice(&b), &r), 0);
    assert_int_equal(r.outcome, TASK_STARVED);
    mr__result_free(&r);
    close(to[1]);
    close(from[0]);
    assert_int_equal(waitpid(pid, NULL, 0), pid);
    free(t.sources);
    free(path);
    buf_free(&b);
}

static void results(void **state)
{
    struct task_result r = {.phase = SCHED_REDUCE,
                            .no = 2,
                            .attempt = 5,
                            .outcome = TASK_STARVED,
                            .digest = 1ull << 60},
                       got;
    struct buf b = {0};
    mr__result_lose(&r, mr__output_tag(3, 4));
    mr__result_lose(&r, mr__output_tag(9, 0));
    buf_printf(&r.why, "because");
    buf_printf(&r.err, "stderr\nof it");
    r.counters.built_in[MR_OUTPUT_LINES] = 77;
    assert_true(mr__counters_add(&r.counters, slice_str("b"), 2));
    assert_true(mr__counters_add(&r.counters, slice_str("a"), -1));
    mr__result_encode(&b, &r);
    assert_int_equal(mr__result_decode(buf_slice(&b), &got), 0);
    assert_true(got.phase == r.phase && got.no == 2 && got.attempt == 5 && got.outcome == TASK_STARVED &&
                got.digest == 1ull << 60 && got.lost_n == 2 && got.lost[0] == r.lost[0] && got.lost[1] == r.lost[1]);
    assert_true(slice_eq(buf_slice(&got.why), buf_slice(&r.why)) && slice_eq(buf_slice(&got.err), buf_slice(&r.err)));
    assert_int_equal(got.counters.built_in[MR_OUTPUT_LINES], 77);
    assert_string_equal(got.counters.user[0].name, "a");
    mr__result_free(&got);
    torment(&b, try_result, 3);
    buf_free(&b);
    mr__result_free(&r);
}

static void pieces(void **state)
{
    struct piece piece = {.map = 2, .attempt = 5, .bytes = 100, .records = 3, .run_bytes = 150, .pairs = 4};
    struct task_result r = {.phase = SCHED_MAP, .no = 2, .attempt = 5, .piece = piece}, got;
    struct task t = {.phase = SCHED_REDUCE, .uses_pieces = true, .pieces = &piece, .pieces_n = 1}, task;
    struct buf b = {0};
    mr__result_encode(&b, &r);
    assert_int_equal(mr__result_decode(buf_slice(&b), &got), 0);
    assert_memory_equal(&got.piece, &piece, sizeof piece);
    mr__result_free(&got);

    buf_clear(&b);
    r.no = 3; /* A task cannot name the piece of another. */
    mr__result_encode(&b, &r);
    assert_int_equal(mr__result_decode(buf_slice(&b), &got), -EBADMSG);

    buf_clear(&b);
    mr__task_encode(&b, &t);
    assert_int_equal(mr__task_decode(buf_slice(&b), &task), 0);
    assert_true(task.uses_pieces && task.pieces_n == 1);
    assert_memory_equal(task.pieces, &piece, sizeof piece);
    mr__task_free(&task);
    assert_int_equal(mr__task_decode(slice_of(b.p, b.n - 1), &task), -EBADMSG);
    buf_free(&b);
}

static void jobs(void **state)
{
    struct mr_options o = {.map = "cat", .reduce = "./x.so", .combine = "none", .reducers = 3};
    struct buf b = {0}, why = {0};
    struct job j, got;
    assert_true(mr__job_make(&o, NULL, &j, &why) < 0); /* no ./x.so */
    o.reduce = "sort";
    assert_int_equal(mr__job_make(&o, NULL, &j, &why), 0);
    assert_null(j.combine);
    j.attempts = str_printf("/out.tmp/attempts");
    mr__job_encode(&b, &j);
    assert_int_equal(mr__job_decode(buf_slice(&b), &got), 0);
    assert_string_equal(got.id, j.id);
    assert_string_equal(got.map, "cat");
    assert_null(got.combine);
    assert_string_equal(got.cwd, j.cwd);
    assert_true(got.reducers == 3 && got.memory == j.memory && got.task_timeout_ns == j.task_timeout_ns &&
                got.beat_ns == j.beat_ns);
    mr__job_free(&got);
    torment(&b, try_job, 4);
    /* Times that keep a worker busy with nothing else, or whose sums overflow. */
    static const uint64_t times[] = {0, 1, NS_PER_MS - 1, UINT64_MAX / 2, UINT64_MAX};
    for (size_t i = 0; i < 2 * sizeof times / sizeof *times; i++) {
        struct job odd = j;
        *(i % 2 ? &odd.beat_ns : &odd.task_timeout_ns) = times[i / 2];
        buf_clear(&b);
        mr__job_encode(&b, &odd);
        assert_int_equal(mr__job_decode(buf_slice(&b), &got), -EBADMSG);
    }
    /* An id that does not fit into the messages that name it. */
    struct job named = j;
    struct buf id = {0};
    while (id.n < 70000) put_u8(&id, 'a');
    put_u8(&id, 0);
    named.id = (char *)id.p;
    buf_clear(&b);
    mr__job_encode(&b, &named);
    assert_int_equal(mr__job_decode(buf_slice(&b), &got), -EBADMSG);
    buf_free(&id);
    mr__job_free(&j);
    /* The combiner that an application brings, and when not. */
    o = (struct mr_options){.map = "wc", .reduce = "wc"};
    assert_int_equal(mr__job_make(&o, NULL, &j, &why), 0);
    assert_string_equal(j.combine, "wc");
    mr__job_free(&j);
    o.reduce = "cat";
    assert_int_equal(mr__job_make(&o, NULL, &j, &why), 0);
    assert_null(j.combine);
    mr__job_free(&j);
    buf_clear(&why);
    o.memory_bytes = 1000;
    assert_true(mr__job_make(&o, NULL, &j, &why) < 0);
    assert_true(has_text(&why, "--memory"));
    buf_free(&b);
    buf_free(&why);
}

static void counters_add_up(void **state)
{
    struct counters a = {0}, b = {0};
    struct buf text = {0};
    char name[MR_COUNTER_NAME_MAX + 1];
    assert_false(mr__counters_add(&a, slice_str(""), 1));
    assert_false(mr__counters_add(&a, slice_str("a\xff"), 1));
    assert_false(mr__counters_add(&a, slice_of("a\0b", 3), 1));
    memset(name, 'n', sizeof name);
    assert_false(mr__counters_add(&a, slice_of(name, sizeof name), 1));
    assert_true(mr__counters_add(&a, slice_of(name, MR_COUNTER_NAME_MAX), 1));
    mr__counters_free(&a);
    for (unsigned i = 0; i < MR_COUNTERS_MAX; i++) {
        snprintf(name, sizeof name, "c%u", i * 7919 % MR_COUNTERS_MAX);
        assert_true(mr__counters_add(&a, slice_str(name), i));
    }
    assert_false(mr__counters_add(&a, slice_str("one-more"), 1));
    assert_true(mr__counters_add(&a, slice_str("c0"), 1));
    for (size_t i = 1; i < a.user_n; i++) assert_true(strcmp(a.user[i - 1].name, a.user[i].name) < 0);
    mr__counters_encode(&text, &a);
    torment(&text, try_counters, 5);
    assert_true(mr__counters_decode(buf_slice(&text), &b));
    mr__counters_merge(&b, &a);
    for (size_t i = 0; i < a.user_n; i++) assert_int_equal(b.user[i].n, 2 * a.user[i].n);
    mr__counters_free(&b);
    static const char *const some[] = {"a", "c1", "c100", "c7", "d"};
    for (size_t i = 0; i < 5; i++) assert_true(mr__counters_add(&b, slice_str(some[i]), 1));
    mr__counters_merge(&b, &a); /* two are too many */
    assert_int_equal(b.user_n, MR_COUNTERS_MAX);
    for (size_t i = 1; i < b.user_n; i++) assert_true(strcmp(b.user[i - 1].name, b.user[i].name) < 0);
    mr__counters_free(&a);
    a.built_in[MR_INPUT_BYTES] = 5;
    assert_true(mr__counters_add(&a, slice_str("x.y"), -3));
    buf_clear(&text);
    mr__counters_json(&text, &a);
    put_u8(&text, 0);
    assert_non_null(strstr((char *)text.p, "{\n  \"input_bytes\": 5,\n"));
    assert_non_null(strstr((char *)text.p, "\"x.y\": -3\n}\n"));
    mr__counters_free(&a);
    mr__counters_free(&b);
    buf_free(&text);
}

static struct counters counted(int64_t n, const char *name)
{
    struct counters c = {.built_in = {[MR_INPUT_BYTES] = (uint64_t)n}};
    assert_true(mr__counters_add(&c, slice_str(name), n));
    return c;
}

static void commit(struct run *r, enum sched_phase phase, uint32_t task, int64_t n, const char *name)
{
    struct counters c = counted(n, name);
    mr__run_commit(r, phase, task, 0, &c);
}

static void expect_so_far(struct run *r, uint64_t bytes, const char *want)
{
    const struct counters *c = mr__run_so_far(r);
    struct buf b = {0};
    for (size_t i = 0; i < c->user_n; i++) buf_printf(&b, "%s %lld ", c->user[i].name, (long long)c->user[i].n);
    assert_int_equal(c->built_in[MR_INPUT_BYTES], bytes);
    assert_true(slice_eq(buf_slice(&b), slice_str(want)));
    buf_free(&b);
}

/* What counts so far is asked for with each beat: what has been added up is not looked at again. */
static void counted_once(void **state)
{
    struct counters maps[3] = {0}, reduces[1] = {0};
    uint32_t by[1];
    struct run r = {.of_maps = maps, .of_reduces = reduces, .final_attempts = by, .plan.splits_n = 3, .job.reducers = 1};
    commit(&r, SCHED_MAP, 0, 1, "b");
    commit(&r, SCHED_MAP, 1, 2, "a");
    expect_so_far(&r, 3, "a 2 b 1 ");
    maps[0].built_in[MR_INPUT_BYTES] = 1000;
    commit(&r, SCHED_MAP, 2, 4, "b");
    commit(&r, SCHED_REDUCE, 0, 8, "c");
    expect_so_far(&r, 15, "a 2 b 5 c 8 ");
    /* But where one counts in place of another. */
    maps[0].built_in[MR_INPUT_BYTES] = 1;
    commit(&r, SCHED_MAP, 1, 16, "d");
    commit(&r, SCHED_MAP, 0, 32, "b");
    expect_so_far(&r, 60, "b 36 c 8 d 16 ");
    for (int i = 0; i < 3; i++) mr__counters_free(&maps[i]);
    mr__counters_free(&reduces[0]);
    mr__counters_free(&r.so_far);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(map_tasks), cmocka_unit_test(reduce_tasks),
                                       cmocka_unit_test(a_reduce_task_with_very_many_sources), cmocka_unit_test(results),
                                       cmocka_unit_test(pieces), cmocka_unit_test(jobs),
                                       cmocka_unit_test(counters_add_up), cmocka_unit_test(counted_once)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
