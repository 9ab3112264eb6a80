/* The manifest of `mr each --update`: later records win, and damage or a hostile name ends the log. */
#include "mr/each/manifest.h"
#include "mr/each/naming.h"
#include "mr/plan/origin.h"
#include "tests/unit/mr/test_mr.h"

static void put(struct buf *log, const char *input, uint64_t recipe, const char *result)
{
    struct buf list = {0};
    if (result) mr__made_put(&list, result, &(struct stat){.st_mode = S_IFREG, .st_size = 3});
    mr__manifest_put(log, &(struct mr_manifest_entry){.input = input, .recipe = recipe, .results = buf_slice(&list)});
    buf_free(&list);
}

/* Applies the log, which must leave only the input "a" with this result. */
static void expect(struct buf *log, bool intact, const char *result)
{
    struct mr_manifest *m = mr__manifest_new();
    struct mr_manifest_entry e;
    struct mr_made made;
    size_t cursor = 0;
    assert_int_equal(mr__manifest_apply(m, log), intact);
    assert_true(mr__manifest_next(m, &cursor, &e));
    assert_false(mr__manifest_next(m, &cursor, &e));
    assert_true(mr__manifest_find(m, "a", &e));
    assert_true(mr__made_next(&e.results, &made));
    assert_string_equal(made.name, result);
    assert_int_equal(made.size, 3);
    mr__manifest_free(m);
}

static void later_records_win(void **state)
{
    struct buf log = {0};
    put(&log, "b", 1, "b");
    put(&log, "a", 1, "old");
    put(&log, "a", 0, ".../..new");
    put(&log, "b", 0, NULL);
    expect(&log, true, ".../..new");
}

static void damage_ends_the_log(void **state)
{
    struct buf record = {0}, log = {0};
    put(&record, "a", 1, "new");
    for (size_t at = 1; at < record.n; at++) {
        put(&log, "a", 1, "old");
        buf_append(&log, record.p, at);
        expect(&log, false, "old");
        put(&log, "a", 1, "old");
        put_bytes(&log, buf_slice(&record));
        log.p[log.n - at] ^= 1;
        expect(&log, false, "old");
    }
    buf_free(&record);
}

static void names_stay_inside_the_output(void **state)
{
    const char *const names[] = {"..", "../x", "x/../../y", "/x", "x//y", "."};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        struct buf log = {0};
        put(&log, "a", 1, "old");
        put(&log, "a", 1, names[i]);
        expect(&log, false, "old");
    }
}

static void an_origin_is_kept_or_ends_the_log(void **state)
{
    struct buf origin = {0}, log = {0};
    struct mr_manifest *m = mr__manifest_new();
    struct mr_manifest_entry e = {.input = "a", .recipe = 1};
    struct mr_origin read;
    mr__origin_put(&origin, &(struct mr_origin){.root = "/in", .mount = "/in/disk", .root_id = 2, .filesystem = 3});
    e.origin = buf_slice(&origin);
    mr__manifest_put(&log, &e);
    for (e.origin.n--; e.origin.n; e.origin.n--) {
        struct buf cut = {0};
        put(&cut, "a", 1, "old");
        mr__manifest_put(&cut, &e);
        expect(&cut, false, "old");
    }
    assert_true(mr__manifest_apply(m, &log) && mr__manifest_find(m, "a", &e) && mr__origin_get(e.origin, &read));
    assert_string_equal(read.root, "/in");
    assert_string_equal(read.mount, "/in/disk");
    assert_true(read.root_id == 2 && read.filesystem == 3);
    mr__manifest_free(m);
    buf_free(&origin);
}

static void a_mount_below_the_input_is_another_origin(void **state)
{
    struct mr_origins *cache = mr__origins_new();
    struct mr_origin top = mr__origins_find(cache, "", slice_str(""));
    struct mr_origin mounted = mr__origins_find(cache, "", slice_str("proc/self/"));
    assert_string_equal(top.mount, "/");
    assert_string_equal(mounted.mount, "/proc");
    assert_true(top.filesystem && mounted.filesystem && top.filesystem != mounted.filesystem);
    assert_int_equal(mr__origins_find(cache, "", slice_str("proc/absent/")).filesystem, 0);
    mr__origins_free(cache);
}

static void results_are_named_after_whole_words(void **state)
{
    const char *const after[] = {"d/1", "d/1.jpg", "d/1.raw.gz", "d/1-small.png", "d/1/page"};
    const char *const others[] = {"d", "1.raw", "d/10.raw", "d/1\xc3\xa9.raw", "d/small-1.raw"};
    struct omap *inputs = omap_new();
    mr__naming_add_input(inputs, "d/1.raw");
    for (size_t i = 0; i < sizeof after / sizeof *after; i++)
        assert_true(mr__naming_is_after(after[i], "d/1.raw") && mr__naming_covers(inputs, after[i]));
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        assert_false(mr__naming_is_after(others[i], "d/1.raw") || mr__naming_covers(inputs, others[i]));
    omap_free(inputs);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(later_records_win),
                                       cmocka_unit_test(damage_ends_the_log),
                                       cmocka_unit_test(names_stay_inside_the_output),
                                       cmocka_unit_test(an_origin_is_kept_or_ends_the_log),
                                       cmocka_unit_test(a_mount_below_the_input_is_another_origin),
                                       cmocka_unit_test(results_are_named_after_whole_words)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
