/* However a text file is encoded and split, its splits together deliver each record of the clean file exactly once. */
#include "mr/coordinator/progress.h"
#include "mr/cells/decode.h"
#include "mr/plan/split.h"
#include "mr/job/layout.h"
#include "tests/unit/mr/test_mr.h"

#define ROUNDS 600

static void read_split(const struct plan *p, size_t i, const struct format *f, const char *header, struct buf *out)
{
    struct split_reader *r;
    struct buf why = {0};
    struct buf space = {0};
    struct slice chunk;
    uint64_t off;
    const struct input_file *file = p->files;
    assert_int_equal(mr__split_open(file, p->splits[i].off, p->splits[i].len, f, &r, &why), 0);
    assert_true(slice_eq(mr__clean_lines(mr__split_header(r), &space), slice_str(header)));
    while (mr__split_next(r, &chunk, &off, &why) > 0) put_bytes(out, mr__clean_lines(chunk, &space));
    assert_int_equal(why.n, 0);
    mr__split_close(r);
    buf_free(&space);
}

/* Frees both buffers. */
static void check_file(struct buf *stored, struct buf *clean, enum mr_input_format input, uint64_t split,
                       const char *header)
{
    struct format f = {.input = input, .separator = ',', .text = {.normalize = true, .header = *header}};
    const char *path = write_file("text", buf_slice(stored));
    struct buf why = {0};
    struct buf got = {0};
    struct plan p;
    assert_int_equal(mr__plan(&path, 1, split, &f, &p, &why), 0);
    for (size_t i = 0; i < p.splits_n; i++) read_split(&p, i, &f, header, &got);
    assert_true(slice_eq(buf_slice(&got), buf_slice(clean)));
    mr__plan_free(&p);
    buf_free(&got);
    buf_free(stored);
    buf_free(clean);
}

static void put_with_ends(struct buf *out, const char *text, const char *line_end)
{
    for (; *text; text++) put_bytes(out, *text == '\n' ? slice_str(line_end) : slice_of(text, 1));
}

static void any_split(void **state)
{
    static const char *const records[] = {"\n", "a\n", "\"x\ny\",1\n", "5\" nail,\"\"\"\n\"\n", "\"\",\xc3\xa4\n"};
    static const char *const ends[] = {"\n", "\r\n", "\r"};
    struct prng r;
    prng_seed(&r, 1);
    for (int round = 0; round < ROUNDS; round++) {
        struct buf stored = {0};
        struct buf clean = {0};
        const char *header = prng_chance(&r, 50) ? "id,name\n" : "";
        if (prng_chance(&r, 50)) put_bytes(&stored, slice_str("\xef\xbb\xbf"));
        put_with_ends(&stored, header, ends[round % 3]);
        for (uint64_t n = prng_below(&r, 8); n > 0; n--) {
            const char *record = records[prng_below(&r, sizeof records / sizeof *records)];
            size_t kept = round % 2 ? strlen(record) - 1 : 0; /* A line end inside the quotes of CSV is data. */
            put_bytes(&stored, slice_of(record, kept));
            put_with_ends(&stored, record + kept, ends[round % 3]);
            put_bytes(&clean, slice_str(record));
        }
        check_file(&stored, &clean, round % 2 ? MR_IN_CSV : MR_IN_LINES, prng_between(&r, 1, 12), header);
    }
}

/* The shifts put every byte of the repeated pattern at the end of a read. */
static void check_read_boundaries(struct slice bom, struct slice letter, struct slice pattern, const char *meaning)
{
    for (size_t shift = 0; shift * letter.n < pattern.n; shift++) {
        struct buf stored = {0};
        struct buf clean = {0};
        put_bytes(&stored, bom);
        for (size_t i = 0; i < shift; i++) {
            put_bytes(&stored, letter);
            put_u8(&clean, 'x');
        }
        while (stored.n < (size_t)5 * MIB) {
            put_bytes(&stored, pattern);
            put_bytes(&clean, slice_str(meaning));
        }
        check_file(&stored, &clean, MR_IN_LINES, UINT32_MAX, "");
    }
}

static void line_ends_across_reads(void **state)
{
    check_read_boundaries(slice_str(""), slice_str("x"), slice_str("a\r\r\n"), "a\n\n");
}

static void characters_across_reads(void **state)
{
    check_read_boundaries(slice_str("\xff\xfe"), slice_of("x", 2), slice_of("\x3d\xd8\x00\xde\r\0\n", 8),
                          "\xf0\x9f\x98\x80\n");
}

static void slow_planning_shows_progress(void **state)
{
    struct progress progress = {0}; /* It began long ago. */
    struct plan_options options = {.progress = mr__progress_planned, .arg = &progress};
    const char *path = write_file("text", slice_str("a\n"));
    struct buf why = {0};
    struct plan p;
    assert_int_equal(mr__plan_with(&path, 1, MIB, &mr__format_default, &options, &p, &why), 0);
    assert_true(progress.shown);
    mr__plan_free(&p);
}

static struct format table_format(enum mr_input_format input)
{
    struct format f = mr__format_default;
    f.input = input;
    f.separator = input == MR_IN_CSV ? ',' : '\t';
    f.text.normalize = f.text.header = true;
    f.table.columns = (char *)(uintptr_t) "k,v";
    f.table.layout = (struct layout_format){.finds_header = true, .finds_separator = true};
    return f;
}

/* Appends the header and the records, or returns false if the file is refused. */
static bool read_table(const char *path, const struct format *f, uint64_t split, struct buf *out)
{
    struct buf why = {0};
    struct plan p;
    int rc = mr__plan(&path, 1, split, f, &p, &why);
    for (size_t i = 0; rc == 0 && i < p.splits_n; i++) {
        struct split_reader *r = NULL;
        struct slice chunk;
        uint64_t off;
        rc = mr__split_open(p.files, p.splits[i].off, p.splits[i].len, f, &r, &why);
        if (rc == 0 && i + 1 == p.splits_n) buf_printf(&why, "[%s]", text_show(mr__split_header(r)).text);
        while (rc >= 0 && (rc = mr__split_next(r, &chunk, &off, &why)) > 0) put_bytes(out, chunk);
        mr__split_close(r);
    }
    if (rc == 0) put_bytes(out, buf_slice(&why));
    mr__plan_free(&p);
    buf_free(&why);
    return rc == 0;
}

/* `expected` is NULL for a file that must be refused. */
static void check_table(const char *text, const char *expected)
{
    const char *path = write_file("table", slice_str(text));
    for (uint64_t split = 1; split <= strlen(text); split++) {
        struct format f = table_format(split % 2 ? MR_IN_LINES : MR_IN_CSV);
        struct buf out = {0};
        assert_int_equal(read_table(path, &f, split, &out), expected != NULL);
        put_u8(&out, 0);
        if (expected) assert_string_equal((const char *)out.p, expected);
        buf_free(&out);
    }
}

static void every_split_finds_the_same_header(void **state)
{
    check_table("Title\n\n# a;b;c\nK;V\na;1\nb;2\n", "a;1\nb;2\n[K;V\\n]");
    check_table("\xef\xbb\xbfsep=|\rk|v\ra|1", "a|1[k|v\\n]");
    check_table("x,y\nk,v\na,1\n", NULL);
    check_table("Title\nk;v\nk,v\n", NULL);
    check_table("a;k;v;b|c\nz,k,v,x;k;v\n", NULL);
}

static void numbers_are_read_only_with_certainty(void **state)
{
    static const struct {
        enum number_style style;
        const char *text, *plain; /* NULL: it is refused */
    } cases[] = {
        {NUMBERS_EITHER, "1,234", NULL},
        {NUMBERS_EITHER, "-1.234", NULL},
        {NUMBERS_EITHER, "0,234", "0.234"},
        {NUMBERS_EITHER, "1234,567", "1234.567"},
        {NUMBERS_EITHER, "1.234,5", "1234.5"},
        {NUMBERS_EITHER, "1,234.5", "1234.5"},
        {NUMBERS_EITHER, "1,23,456", "1,23,456"},
        {NUMBERS_EITHER, "1.2.2024", "1.2.2024"},
        {NUMBERS_EITHER, "1,234E+03", "1.234E+03"},
        {NUMBERS_EITHER, "1 234'567", "1 234'567"},
        {NUMBERS_POINT, "1,234", "1234"},
        {NUMBERS_POINT, "2,5", NULL},
        {NUMBERS_COMMA, "1,234", "1.234"},
        {NUMBERS_COMMA, "1.234", "1234"},
        {NUMBERS_FOUND, "1.234", "1.234"},
        {NUMBERS_FOUND, "2,5", "2.5"},
        {NUMBERS_FOUND, "1,234", NULL},
    };
    struct buf space = {0};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct slice text = slice_str(cases[i].text);
        assert_int_equal(mr__number_read(cases[i].style, &text, &space, &(unsigned){0}), cases[i].plain != NULL);
        if (cases[i].plain) assert_string_equal(text_show(text).text, cases[i].plain);
    }
    buf_free(&space);
}

/* The second line is cut directly after a quote, which could pass for the end of the first line's field. */
static void a_cut_line_of_a_log_is_one_record(void **state)
{
    const struct dialect log = {.separator = ' ', .csv = true};
    const char *const texts[] = {"a \"x\nb \"y\"\n", "a \"x\nb \"\n", "a \"x\nb\n"};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        assert_int_equal(mr__csv_record_end(log, slice_str(texts[i])), strlen("a \"x"));
    assert_int_equal(mr__csv_record_end(log, slice_str("a \"x\ny\" b\n")), strlen("a \"x\ny\" b"));
}

static void a_word_before_the_names_is_refused(void **state)
{
    char columns[] = "k";
    struct format f = {.separator = '\t', .text.header = true, .table.columns = columns};
    struct slice header = slice_str("#fields\tk\tv\n");
    struct buf why = {0};
    assert_int_equal(mr__layout_check_rows(&f, "log", header, slice_str("1\ta\t2\n"), true, &why), 0);
    assert_int_equal(mr__layout_check_rows(&f, "log", header, slice_str("a\t2\n"), true, &why), -EINVAL);
    buf_free(&why);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(any_split),
                                       cmocka_unit_test(slow_planning_shows_progress),
                                       cmocka_unit_test(line_ends_across_reads),
                                       cmocka_unit_test(characters_across_reads),
                                       cmocka_unit_test(every_split_finds_the_same_header),
                                       cmocka_unit_test(a_cut_line_of_a_log_is_one_record),
                                       cmocka_unit_test(a_word_before_the_names_is_refused),
                                       cmocka_unit_test(numbers_are_read_only_with_certainty)};
    return cmocka_run_group_tests(tests, test_begin, test_end);
}
