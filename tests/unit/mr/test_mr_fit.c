/* Tasks that fit the workers: the shares of a compressed file, the balance of a plan, and the count of idle time. */
#include <zlib.h>

#include "mr/coordinator/fit.h"
#include "mr/plan/cut.h"
#include "mr/util.h"
#include "tests/unit/mr/test_mr.h"

#define ROUNDS 300

static struct input_file write_gzip(struct slice text)
{
    const char *path = in_dir("log.gz");
    struct stat st;
    gzFile file = gzopen(path, "w");
    assert_int_equal(gzwrite(file, text.p, (unsigned)text.n), text.n);
    assert_int_equal(gzclose(file), Z_OK);
    assert_int_equal(stat(path, &st), 0);
    return *PLANNED(path, (uint64_t)st.st_size, mr__mtime(&st));
}

/* Appends each record with its offset and the header. Returns the bytes of the file that the split has counted. */
static uint64_t read_split(const struct input_file *file, struct split s, const struct format *f,
                           struct split_file *kept, struct buf *out)
{
    struct split_reader *r;
    struct buf why = {0};
    struct slice chunk;
    uint64_t at, taken = 0;
    assert_int_equal(mr__split_reopen(kept, file, s.off, s.len, f, &r, &why), 0);
    for (; mr__split_next(r, &chunk, &at, &why) > 0; taken += mr__split_taken(r)) {
        for (struct format_record record; mr__format_record(f, &chunk, &record); at += record.raw.n) {
            put_u64(out, at);
            put_bytes(out, mr__split_header(r));
            put_bytes(out, record.raw);
        }
    }
    assert_int_equal(why.n, 0);
    taken += mr__split_taken(r);
    mr__split_close(r);
    return taken;
}

static struct format random_input(struct prng *r, struct buf *text)
{
    static const char *const records[] = {"a,1\n\n", "b,22\r\nc,\r\n", "\"x\ny\",123\n", "d,\re\n"};
    static const enum mr_input_format inputs[] = {MR_IN_LINES, MR_IN_LINES, MR_IN_CSV, MR_IN_RECORDS};
    uint64_t kind = prng_below(r, 4);
    struct format f = {.input = inputs[kind], .separator = ',', .record_bytes = 5};
    f.record_lines = kind == 0 ? 2 : 0;
    f.text.normalize = f.input != MR_IN_RECORDS;
    f.text.header = f.table.layout.finds_header = f.text.normalize && !f.record_lines && prng_chance(r, 50);
    if (f.text.normalize && prng_chance(r, 50)) buf_printf(text, "\xef\xbb\xbf");
    if (f.text.header) buf_printf(text, "%sname,n\n", prng_chance(r, 50) ? "A title\n" : "");
    for (uint64_t n = prng_between(r, 1, 12); n > 0; n--) buf_printf(text, "%s", records[prng_below(r, 4)]);
    return f;
}

static void shares_have_each_record_once_whatever_the_estimate(void **state)
{
    struct prng r;
    prng_seed(&r, 1);
    for (int round = 0; round < ROUNDS; round++) {
        struct buf text = {0}, whole = {0}, shares = {0};
        struct split_file kept[2] = {{.fd = -1}, {.fd = -1}};
        struct format f = random_input(&r, &text);
        struct input_file file = write_gzip(buf_slice(&text));
        read_split(&file, (struct split){.len = file.size}, &f, NULL, &whole);
        file.stream_bytes = prng_between(&r, 1, 3 * text.n);
        for (struct split s = {0}; s.off < file.size; s.off += s.len) {
            s.len = min_u64(prng_between(&r, 1, 12), file.size - s.off);
            uint64_t worker = prng_below(&r, 3); /* The third has no kept reader. */
            assert_int_equal(read_split(&file, s, &f, worker < 2 ? &kept[worker] : NULL, &shares), s.len);
        }
        mr__split_forget(&kept[0]);
        mr__split_forget(&kept[1]);
        assert_true(whole.n && slice_eq(buf_slice(&shares), buf_slice(&whole)));
        buf_free(&text);
        buf_free(&whole);
        buf_free(&shares);
    }
}

static void count_touch(void *touches, uint64_t bytes) { ++*(unsigned *)touches; }

/* Otherwise --task-timeout would end a late share of a large file. */
static void reaching_a_share_is_progress(void **state)
{
    struct buf text = {0}, why = {0};
    struct split_reader *r;
    unsigned touches = 0;
    memset(buf_extend(&text, (size_t)4 * MIB), '\n', (size_t)4 * MIB);
    struct input_file file = write_gzip(buf_slice(&text));
    file.stream_bytes = text.n;
    assert_int_equal(mr__split_open(&file, file.size - 1, 1, &mr__format_default, &r, &why), 0);
    assert_int_equal(mr__split_reach(r, count_touch, &touches, &why), 0);
    assert_int_equal(touches, 16);
    mr__split_close(r);
    buf_free(&text);
}

/* Returns how many chunks the reader had to pass. */
static unsigned open_quarter(struct split_file *kept, const struct input_file *file, uint64_t quarter)
{
    struct buf why = {0};
    struct split_reader *r;
    struct slice chunk;
    unsigned touches = 0;
    uint64_t length = file->size / 4, at;
    assert_int_equal(mr__split_reopen(kept, file, quarter * length, length, &mr__format_default, &r, &why), 0);
    assert_int_equal(mr__split_reach(r, count_touch, &touches, &why), 0);
    assert_int_equal(mr__split_next(r, &chunk, &at, &why), 1);
    assert_int_equal(at, mr__scale(quarter * length, file->stream_bytes, file->size));
    while (mr__split_next(r, &chunk, &at, &why) > 0) continue;
    mr__split_close(r);
    return touches;
}

static void a_worker_continues_its_stream_only_forward(void **state)
{
    struct buf text = {0};
    struct split_file kept = {.fd = -1};
    memset(buf_extend(&text, (size_t)4 * MIB), '\n', (size_t)4 * MIB);
    struct input_file file = write_gzip(buf_slice(&text));
    file.stream_bytes = text.n - KIB;
    assert_true(open_quarter(&kept, &file, 1) >= 1);
    assert_int_equal(open_quarter(&kept, &file, 2), 0);
    assert_true(open_quarter(&kept, &file, 2) >= 2);
    assert_int_equal(open_quarter(&kept, &file, 0), 0);
    assert_true(open_quarter(&kept, &file, 3) >= 2);
    mr__split_forget(&kept);
    buf_free(&text);
}

enum { WORKERS = 6 };

/* Runs the scheduler with map tasks that each take `durations` nanoseconds. */
static struct sched_idle_phase simulate(const uint64_t *durations, uint32_t n)
{
    struct sched_config config = {.maps = n, .attempts = 1, .losses = 1, .silence_ns = INT64_MAX, .shared = true};
    struct sched *s = sched_new(&config, 0);
    struct sched_idle idle = {0};
    struct sched_event next[WORKERS];
    uint64_t due[WORKERS] = {0};
    sched_largest_first(s, durations);
    for (uint32_t w = 0; w < WORKERS; w++) next[w] = (struct sched_event){.kind = SCHED_JOINED, .worker = w};
    while (!sched_facts(s).over) {
        uint32_t w = 0;
        for (uint32_t other = 1; other < WORKERS; other++) w = due[other] < due[w] ? other : w;
        uint64_t now = due[w];
        due[w] = UINT64_MAX;
        for (size_t i = sched_step(s, &next[w], now); i-- > 0;) {
            const struct sched_effect *e = &sched_effects(s)[i];
            if (e->kind != SCHED_ASSIGN) continue;
            next[e->worker] = (struct sched_event){.kind = SCHED_DONE, .worker = e->worker, .task = e->task};
            due[e->worker] = now + durations[e->task];
        }
        sched_idle_observe(&idle, SCHED_MAP, s, now);
    }
    sched_free(s);
    return idle.phases[SCHED_MAP];
}

static void the_largest_task_starts_first(void **state)
{
    struct sched_idle_phase p = simulate((uint64_t[]){1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 2}, 11);
    assert_int_equal(p.ns, 2);
    assert_float_equal(sched_idle_share(&p), 0, 1e-6);
}

static void only_long_idleness_is_notable(void **state)
{
    const uint64_t s = NS_PER_S;
    struct sched_idle_phase p = simulate((uint64_t[]){4 * s, 2 * s}, 2);
    assert_float_equal(sched_idle_share(&p), 0.75, 1e-6);
    assert_true(sched_idle_is_notable(&p));
    p = simulate((uint64_t[]){2 * s}, 1);
    assert_false(sched_idle_is_notable(&p));
    p = simulate((uint64_t[]){110 * s, 100 * s, 100 * s, 100 * s}, 4);
    assert_int_equal(p.mostly_idle_ns, 10 * s);
    assert_false(sched_idle_is_notable(&p));
}

static void any_files_keep_the_workers_busy(void **state)
{
    enum { FILES_MAX = 70 };
    struct plan_options options = {.fit = {WORKERS, MR_FIT_ROUNDS, 1, 2 * WORKERS, 0}};
    struct format f = {0};
    char *paths[FILES_MAX];
    struct prng r;
    prng_seed(&r, 1);
    for (size_t n = 1; n <= FILES_MAX; n++) {
        struct buf why = {0};
        struct plan p;
        char *name = str_printf("file%zu", n);
        paths[n - 1] = str_printf("%s", write_file(name, slice_str("\n")));
        uint64_t most = prng_between(&r, 4, 40) * MIB;
        for (size_t i = 0; i < n; i++)
            assert_int_equal(truncate(paths[i], (off_t)(n % 2 ? most : prng_between(&r, 2ULL * MIB, most))), 0);
        assert_int_equal(mr__plan_with((const char *const *)paths, n, 16ULL * MIB, &f, &options, &p, &why), 0);
        uint64_t *work = xcalloc(p.splits_n, sizeof *work);
        for (size_t i = 0; i < p.splits_n; i++) work[i] = mr__plan_task_work(&p, &f, &p.splits[i]);
        struct sched_idle_phase idle = simulate(work, (uint32_t)p.splits_n);
        assert_true(sched_idle_share(&idle) < 1.0 / 7);
        mr__plan_free(&p);
        free(work);
        free(name);
    }
    for (size_t i = 0; i < FILES_MAX; i++) free(paths[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(shares_have_each_record_once_whatever_the_estimate),
                                       cmocka_unit_test(a_worker_continues_its_stream_only_forward),
                                       cmocka_unit_test(reaching_a_share_is_progress),
                                       cmocka_unit_test(the_largest_task_starts_first),
                                       cmocka_unit_test(only_long_idleness_is_notable),
                                       cmocka_unit_test(any_files_keep_the_workers_busy)};
    return cmocka_run_group_tests(tests, test_begin, test_end);
}
