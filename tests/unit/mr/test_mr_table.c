/* Totals that pass through the tables of map and reduce tasks equal those of a sorted list, whatever the memory is. */
#include "mr/job/name_map.h"
#include "mr/shuffle/collect.h"
#include "mr/shuffle/fold.h"
#include "mr/shuffle/groups.h"
#include "mr/shuffle/unfold.h"
#include "mr/cells/varint.h"
#include "tests/unit/mr/test_mr.h"

#define VALUES_MAX 11U
#define MAPS       3U

enum numbers { EVEN, MIXED_SCALES, VAST, WITH_EXPONENTS, KINDS_OF_NUMBERS };

struct row {
    struct buf key;
    uint64_t seed; /* of its cells */
};

struct trial {
    struct mr_query query;
    struct mr_figure figures[VALUES_MAX + 1];
    bool is_distinct[VALUES_MAX];
    struct job job;
    enum numbers numbers;
    uint64_t memory;
    struct row *rows;
    size_t rows_n;
    struct sink sink;
    struct buf got, texts[VALUES_MAX];
    struct mr_cell cells[VALUES_MAX];
};

static struct {
    unsigned printed, reduced, spilled;
} seen;

/* Keys share their starts and ends, and differ in trailing NULs. */
static void make_key(struct buf *key, uint64_t n)
{
    size_t padding = n % 5000 == 77 ? 65500 + n % 53 : n % 500 == 3 ? 490 + n % 47 : n % 3 ? 0 : n % 41;
    buf_reserve(key, 1);
    if (n == 0) return;
    memset(buf_extend(key, padding), 'k', padding);
    buf_printf(key, "%llu", (unsigned long long)n / 2);
    if (n % 2) put_u8(key, 0);
}

static void make_cells(struct trial *t, const struct row *row)
{
    struct prng r;
    prng_seed(&r, row->seed);
    for (size_t i = 0; i < t->query.values_n; i++) {
        struct mr_term term = {(int64_t)prng_below(&r, 41) * 10 - 200, t->numbers ? (uint8_t)prng_below(&r, 3) : 2};
        buf_clear(&t->texts[i]);
        if (t->numbers >= VAST && prng_chance(&r, 30)) term.units *= 4999999999999999;
        if (t->numbers >= VAST && prng_chance(&r, 5)) term.scale = 17;
        if (prng_chance(&r, 10) || t->is_distinct[i]) term.scale = MR_TERM_EMPTY;
        if (t->is_distinct[i])
            make_key(&t->texts[i], prng_below(&r, max_u64(3000, t->rows_n / 2)));
        else if (t->numbers == WITH_EXPONENTS && prng_chance(&r, 5))
            buf_printf(&t->texts[i], "%de%d", (int)prng_below(&r, 99), (int)prng_below(&r, 30));
        t->cells[i] = (struct mr_cell){term, buf_slice(&t->texts[i])};
    }
}

static void put_line(struct trial *t, struct slice key, uint64_t rows, struct mr_totals *totals, struct buf *out)
{
    put_bytes(out, key);
    for (const struct mr_figure *f = t->figures; f < t->figures + t->query.figures_n; f++) {
        put_u8(out, '\t');
        if (f->function == MR_ROW_COUNT)
            buf_printf(out, "%llu", (unsigned long long)rows);
        else
            assert_true(mr__totals_print(&totals[f->value], f->function, NULL, out));
    }
    put_u8(out, '\n');
    for (size_t i = 0; i < VALUES_MAX; i++) mr__totals_free(&totals[i]);
}

/* ---- the plain way ---- */

static int by_part_and_key(const void *a, const void *b, void *job)
{
    struct slice x = buf_slice(&((const struct row *)a)->key), y = buf_slice(&((const struct row *)b)->key);
    uint32_t parts = ((const struct job *)job)->reducers;
    int order = (int)(key_fnv(x) % parts) - (int)(key_fnv(y) % parts);
    return order ? order : slice_cmp(x, y);
}

static struct buf expected(struct trial *t)
{
    struct buf out = {0}, member = {0};
    struct mr_totals totals[VALUES_MAX] = {0};
    qsort_r(t->rows, t->rows_n, sizeof *t->rows, by_part_and_key, &t->job);
    for (size_t at = 0, end; at < t->rows_n; at = end) {
        struct omap *members = omap_new();
        for (end = at; end < t->rows_n && slice_eq(buf_slice(&t->rows[at].key), buf_slice(&t->rows[end].key)); end++) {
            make_cells(t, &t->rows[end]);
            for (size_t i = 0; i < t->query.values_n; i++) {
                const struct mr_cell *cell = &t->cells[i];
                buf_clear(&member);
                put_u8(&member, (uint8_t)i);
                put_u64(&member, hash64(0, cell->text.p, cell->text.n));
                if (!cell->text.n) {
                    mr__totals_add(&totals[i], cell->term);
                } else if (!t->is_distinct[i]) {
                    mr__totals_add_text(&totals[i], cell->text);
                } else if (!mr__name_get(members, buf_slice(&member), &(uint64_t){0})) {
                    mr__name_put(members, buf_slice(&member), 1);
                    mr__totals_add(&totals[i], (struct mr_term){1, 0});
                }
            }
        }
        put_line(t, buf_slice(&t->rows[at].key), end - at, totals, &out);
        omap_free(members);
    }
    buf_free(&member);
    return out;
}

/* ---- through the tables ---- */

static char *run_map(struct trial *t, uint32_t no)
{
    char *path = str_printf("%s/map-%u", test_dir, no);
    struct collect *c = mr__collect_new(&(struct collect_options){.parts = t->job.reducers,
                                                                  .format = &t->job.format,
                                                                  .memory = t->memory * (no + 1),
                                                                  .buckets = mr__fold_buckets(&t->job),
                                                                  .dir = test_dir,
                                                                  .name = "map"});
    for (size_t i = no; i < t->rows_n; i += MAPS) {
        make_cells(t, &t->rows[i]);
        mr__fold_row(mr__collect_folder(c), buf_slice(&t->rows[i].key), t->cells);
    }
    assert_int_equal(mr__collect_finish(c, path, NULL, NULL), 0);
    mr__collect_free(c);
    return path;
}

static void take_line(struct sink *sink, struct slice line)
{
    struct trial *t = container_of(sink, struct trial, sink);
    put_bytes(&t->got, line);
    put_u8(&t->got, '\n');
}

static void reduce_pairs(struct trial *t, struct sorted *in)
{
    struct mr_totals totals[VALUES_MAX] = {0};
    struct slice key, value;
    struct buf own = {0};
    for (bool more = in->next(in, &key, &value); more;) {
        uint64_t rows = 0, further = 0;
        buf_clear(&own);
        put_bytes(&own, key);
        for (; more && slice_eq(key, buf_slice(&own)); more = in->next(in, &key, &value), rows += further) {
            assert_true(mr__take_varint(&value, &further));
            for (size_t i = 0; i < t->query.values_n; i++) assert_true(mr__totals_merge(&totals[i], &value));
        }
        put_line(t, buf_slice(&own), rows, totals, &t->got);
    }
    assert_int_equal(in->err, 0);
    buf_free(&own);
}

static void run_reduce(struct trial *t, struct run_source *sources)
{
    struct merge_options space = {.dir = test_dir, .name = "reduce", .memory = t->memory};
    struct merge *merge;
    assert_int_equal(mr__merge_open(sources, MAPS, &space, &merge, &(size_t){0}), 0);
    space.name = "totals";
    struct mr_unfold *u = mr__unfold_new(&t->job, mr__merge_sorted(merge), &space);
    seen.spilled += access(in_dir("totals-groups-0"), F_OK) == 0;
    if (mr__unfold_print(u, &t->sink)) {
        seen.printed++;
    } else {
        seen.reduced++;
        reduce_pairs(t, mr__unfold_pairs(u));
    }
    mr__unfold_end(u);
    mr__merge_close(merge);
    assert_true(access(in_dir("totals-groups-0"), F_OK) < 0 && access(in_dir("totals-counts"), F_OK) < 0);
}

static void choose_figures(struct trial *t, struct prng *r, bool has_distinct)
{
    struct mr_query *q = &t->query;
    *q = (struct mr_query){.compute = "", .keys_n = 1, .figures = t->figures};
    q->values_n = prng_chance(r, 15) ? prng_between(r, 9, VALUES_MAX) : prng_between(r, 1, 3);
    for (; q->figures_n < q->values_n; q->figures_n++) {
        bool is_distinct = t->is_distinct[q->figures_n] = has_distinct && (!q->figures_n || prng_chance(r, 30));
        t->figures[q->figures_n] = (struct mr_figure){is_distinct ? MR_SUM : prng_below(r, MR_ROW_COUNT), q->figures_n};
    }
    if (prng_chance(r, 50)) t->figures[q->figures_n++].function = MR_ROW_COUNT;
    if (has_distinct) q->is_distinct = t->is_distinct;
}

static void run_trial(uint64_t seed, size_t rows, uint64_t keys, uint64_t memory)
{
    struct trial t = {.sink.line = take_line, .numbers = seed % KINDS_OF_NUMBERS, .memory = memory, .rows_n = rows};
    struct run_source sources[MAPS];
    struct prng r;
    prng_seed(&r, seed);
    choose_figures(&t, &r, seed % 3 == 0);
    t.job = (struct job){.format = mr__format_default, .maps = MAPS, .planning.workers = 8};
    t.job.reducers = seed % 17 == 15 ? 600 : (uint32_t)prng_between(&r, 1, 2);
    t.job.format.partition = MR_PARTITION_HASH;
    t.job.format.table.query = &t.query;
    t.rows = xcalloc(rows, sizeof *t.rows);
    for (size_t i = 0; i < rows; i++) {
        make_key(&t.rows[i].key, prng_below(&r, keys));
        t.rows[i].seed = prng_below(&r, UINT32_MAX);
    }
    for (uint32_t i = 0; i < MAPS; i++)
        sources[i] = (struct run_source){.path = run_map(&t, i), .parts = t.job.reducers};
    for (uint32_t part = 0; part < t.job.reducers; part++) {
        for (uint32_t i = 0; i < MAPS; i++) sources[i].part = part;
        run_reduce(&t, sources);
    }
    struct buf want = expected(&t);
    if (!slice_eq(buf_slice(&want), buf_slice(&t.got))) fail_msg("seed %llu differs", (unsigned long long)seed);
    for (uint32_t i = 0; i < MAPS; i++) free(sources[i].path);
    for (size_t i = 0; i < rows; i++) buf_free(&t.rows[i].key);
    for (size_t i = 0; i < VALUES_MAX; i++) buf_free(&t.texts[i]);
    free(t.rows);
    buf_free(&want);
    buf_free(&t.got);
}

static void few_rows(void **state)
{
    for (uint64_t seed = 0; seed < 48; seed++) run_trial(seed, 1 + seed * 31, 1 + seed * seed % 97, 33 * MIB + seed);
    assert_true(seen.printed > 0 && seen.reduced > 0);
}

static void odd_memory(void **state)
{
    for (uint64_t seed = 0; seed < 12; seed++) run_trial(seed, 40000, seed % 6 ? 30000 : 20, 700 * KIB + seed * 77777);
    assert_true(seen.spilled > 0);
}

/* Keys that never repeat make the table pause. */
static void many_keys(void **state) { run_trial(4, 200000, 4999999, 37 * MIB + 1); }

/* With so many reducers, each has one bucket, and that spills before its end. */
static void one_key_with_many_members(void **state) { run_trial(15, 60000, 1, 700 * KIB + 1); }

static void a_cleared_table_has_room(void **state)
{
    for (uint64_t memory = 512 * KIB; memory < 3 * MIB; memory += 199999) {
        struct mr_groups *t = mr__groups_new(MR_SHAPE_OF_SET, memory);
        for (uint64_t key = 0; key < 150000; key++) {
            uint64_t *row = groups_next_row(t);
            row[0] = sizeof key;
            group_put_key(row, slice_of(&key, sizeof key), false);
            if (!groups_push(t, row, group_state_at(row)) || !mr__groups_settle(t, 0)) continue;
            assert_in_range((t->used + t->slots_n) * GROUP_WORD, memory / 4, memory);
            assert_true(t->used * GROUP_WORD > memory / 8);
            mr__groups_forget(t, GROUP_FIRST);
        }
        mr__groups_free(t);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(few_rows), cmocka_unit_test(odd_memory),
                                       cmocka_unit_test(many_keys), cmocka_unit_test(one_key_with_many_members),
                                       cmocka_unit_test(a_cleared_table_has_room)};
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, test_begin, test_end);
}
