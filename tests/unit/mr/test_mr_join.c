/* The parts of a join: its hash table, the form of its rows, its reducer's spill file and its stored definition. */
#include "mr/job/account.h"
#include "mr/job/join.h"
#include "mr/join/join_rows.h"
#include "mr/define/define.h"
#include "tests/unit/mr/test_mr.h"

#define KEYS      700U
#define ROWS      2000U
#define ROW_BYTES 8U

static void assert_text(const struct buf *b, const char *expected)
{
    char *text = mr__str(buf_slice(b));
    assert_string_equal(text, expected);
    free(text);
}

/* With few distinct hashes, keys share slots and tags, and the search wraps around the end. */
static void lookup_keeps_every_value_in_order(void **state)
{
    struct mr_lookup lookup = {0};
    mr__lookup_open(&lookup, ROWS, (uint64_t)ROWS * ROW_BYTES);
    for (uint32_t row = 0; row < ROWS; row++) {
        uint32_t key = row % KEYS;
        assert_true(mr__lookup_add(&lookup, ~(uint64_t)(key % 3), slice_of(&key, 4), slice_of(&row, 4)));
    }
    assert_false(mr__lookup_add(&lookup, 0, slice_str("k"), slice_str("")));
    for (uint32_t key = 0; key <= KEYS; key++) {
        struct mr_matches matches = mr__lookup_find(&lookup, ~(uint64_t)(key % 3), slice_of(&key, 4));
        struct slice value;
        for (uint32_t row = key; key < KEYS && row < ROWS; row += KEYS)
            assert_true(mr__matches_next(&matches, &value) && slice_eq(value, slice_of(&row, 4)));
        assert_false(mr__matches_next(&matches, &value));
    }
    mr__lookup_close(&lookup);
}

static void plan_join(const char *input, const char *other, struct job *job, struct plan *plan)
{
    const char *inputs[] = {write_file("in", slice_str(input))};
    const char *with[] = {write_file("other", slice_str(other))};
    const char *on[] = {"1,2"};
    struct mr_options o = {.inputs = inputs, .inputs_n = 1, .map = "join", .reduce = "join", .input_format = MR_IN_CSV};
    struct mr_settings s = {.join = {.with = with, .with_n = 1, .on = on, .on_n = 1, .kind = MR_JOIN_LEFT}};
    struct buf why = {0};
    assert_int_equal(mr__job_make(&o, &s, job, &why), 0);
    assert_int_equal(mr__join_plan(job, &o, MIB, &(struct plan_options){0}, plan, &why), 0);
    buf_free(&why);
}

static int list_row(void *arg, struct slice key, struct slice text, struct mr_place place)
{
    buf_printf(arg, "[%.*s|%.*s]", (int)key.n, key.p, (int)text.n, text.p);
    return 0;
}

static void ignore_progress(void *arg, uint64_t bytes) {}

static void rows_have_one_form(void **state)
{
    struct job job;
    struct plan plan;
    struct buf rows = {0};
    plan_join("x,y\n", "a,b,1\n\"a\",\"b\",\"2,\"\na,\"\",3\n\"a\tb\",c,\"\"\"\"\na,b\tc,5\"\n", &job, &plan);
    struct mr_join_scan scan = {.format = &job.format,
                                .side = MR_JOIN_OTHER,
                                .row = list_row,
                                .progress = ignore_progress,
                                .arg = &rows,
                                .warnings = &plan.warnings};
    assert_int_equal(mr__join_scan(&scan, &plan.files[0], 0, plan.files[0].size), 0);
    assert_text(&rows, "[a\tb|\t1][a\tb|\t2,][|\t3][\"a\tb\"\tc|\t\"\"\"\"][a\t\"b\tc\"|\t5\"]");
    assert_true(job.format.order.map_only);
    assert_int_equal(job.format.table.join.other.rows, 4);
    buf_free(&rows);
    mr__plan_free(&plan);
    mr__job_free(&job);
}

struct pairs {
    struct sorted sorted;
    const char *const *next; /* each is a key of one byte, the table's digit, and the text */
    struct buf value;
};

static bool next_pair(struct sorted *sorted, struct slice *key, struct slice *value)
{
    struct pairs *pairs = container_of(sorted, struct pairs, sorted);
    const char *pair = *pairs->next++;
    if (!pair) return false;
    buf_clear(&pairs->value);
    put_u8(&pairs->value, (uint8_t)(pair[1] - '0'));
    if (pair[1] - '0' == MR_JOIN_INPUT) put_bytes(&pairs->value, slice_of("\0\0", 3)); /* its place */
    put_bytes(&pairs->value, slice_str(pair + 2));
    *key = slice_of(pair, 1);
    *value = buf_slice(&pairs->value);
    return true;
}

struct lines {
    struct sink sink;
    struct buf text;
};

static void take_line(struct sink *sink, struct slice line)
{
    buf_printf(&container_of(sink, struct lines, sink)->text, "%.*s ", (int)line.n, line.p);
}

static void rows_of_a_key_spill(void **state)
{
    static const char *const given[] = {"a1p", "a1q", "a1r", "a0A", "a0B", "b1s", "b1t", "c0C", "d1u", "d0D", NULL};
    struct format format = {.table.join = {.kind = MR_JOIN_LEFT, .tables[MR_JOIN_OTHER].printed = 1}};
    struct counters counters = {0};
    struct program_context c = {.format = &format, .counters = &counters, .touch = ignore_progress};
    struct merge_options space = {.dir = test_dir, .name = "rows", .memory = 1};
    struct pairs in = {.sorted.next = next_pair, .next = given};
    struct lines out = {.sink.line = take_line};
    struct buf why = {0};
    assert_int_equal(mr__join_reduce(&c, &space, &in.sorted, &out.sink, &why), 0);
    assert_text(&out.text, "Ap Aq Ar Bp Bq Br C\t Du ");
    assert_int_equal(counters.user[0].n, 3);
    assert_int_equal(counters.account->counts[MR_ROWS_UNMATCHED], 1);
    assert_int_equal(access(in_dir("rows"), F_OK), -1);

    space.dir = in_dir("absent");
    in.next = given;
    assert_int_equal(mr__join_reduce(&c, &space, &in.sorted, &out.sink, &why), -ENOENT);
    assert_true(has_text(&why, "the rows of the key 'a'"));
    mr__counters_free(&counters);
    buf_free(&why);
    buf_free(&in.value);
    buf_free(&out.text);
}

static void a_job_keeps_its_definition(void **state)
{
    struct job job;
    struct job copy;
    struct plan plan;
    struct buf stored = {0};
    struct buf again = {0};
    plan_join("x,y\n", "a,b,1\n", &job, &plan);
    job.attempts = str_printf("/attempts");
    job.format.table.layout.finds_separator = false; /* No optional field then follows that of the join. */
    mr__job_encode(&stored, &job);
    assert_int_equal(mr__job_decode(buf_slice(&stored), &copy), 0);
    mr__job_encode(&again, &copy);
    assert_true(slice_eq(buf_slice(&stored), buf_slice(&again)));
    assert_int_equal(copy.format.table.join.kind, MR_JOIN_LEFT);
    mr__job_free(&copy);
    for (size_t n = 0; n < stored.n; n++) assert_int_equal(mr__job_decode(slice_of(stored.p, n), &copy), -EBADMSG);
    buf_free(&stored);
    buf_free(&again);
    mr__plan_free(&plan);
    mr__job_free(&job);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lookup_keeps_every_value_in_order),
        cmocka_unit_test(rows_have_one_form),
        cmocka_unit_test(rows_of_a_key_spill),
        cmocka_unit_test(a_job_keeps_its_definition),
    };
    return cmocka_run_group_tests(tests, test_begin, test_end);
}
