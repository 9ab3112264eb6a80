/* Directory streams and their offsets, against an array of names. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "mount/ops/dir.h"

/* With so many names, several pairs have the same hash. */
enum { DIR = 7, NAMES = 200000, PAGE = 100, BATCH = 60 };

static struct dir_offsets table;
static bool deleted[NAMES];
static unsigned fetched; /* entries */

static int reset(void **state)
{
    offsets__free(&table);
    memset(deleted, 0, sizeof deleted);
    fetched = 0;
    return 0;
}

static struct dir_stream open_dir(void) { return (struct dir_stream){.offsets = &table, .dir = DIR}; }

/* The name and the inode number of an entry are its index. */
static void fetch(struct dir_stream *s)
{
    char name[16] = "";
    if (s->after.n) memcpy(name, s->after.p, s->after.n);
    unsigned i = s->after.n ? (unsigned)atoi(name) + 1 : 0;
    dir__begin_page(s, false);
    for (; i < NAMES && s->count < PAGE; i++) {
        if (deleted[i]) continue;
        snprintf(name, sizeof name, "%07u", i);
        dir__add(s, slice_str(name), i, 0);
        fetched++;
    }
    s->ended = i == NAMES;
}

/* One READDIR. It advances *offset and returns the number of entries. */
static size_t read_batch(struct dir_stream *s, uint64_t *offset, unsigned *indexes)
{
    size_t first;
    while (!dir__seek(s, *offset, &first)) fetch(s);
    size_t count = min_u64(s->count - first, BATCH);
    for (size_t i = 0; i < count; i++) {
        indexes[i] = (unsigned)s->entries[first + i].ino;
        *offset = s->entries[first + i].offset;
        assert_in_range(*offset, DIR_OFFSET_START + 1, INT32_MAX - 1);
    }
    dir__replied(s, first, first + count);
    return count;
}

static size_t reopen_and_read(uint64_t *offset, unsigned *indexes)
{
    struct dir_stream s = open_dir();
    size_t count = read_batch(&s, offset, indexes);
    dir__close(&s);
    return count;
}

static unsigned next_after(uint64_t offset)
{
    unsigned indexes[BATCH];
    assert_true(reopen_and_read(&offset, indexes) > 0);
    return indexes[0];
}

static uint64_t offset_after_batches(unsigned batches)
{
    unsigned indexes[BATCH];
    uint64_t offset = 0;
    while (batches--) assert_int_equal(reopen_and_read(&offset, indexes), BATCH);
    return offset;
}

static uint32_t assign(uint64_t dir, struct slice name)
{
    struct offset_claims claims = {0};
    uint32_t offset = offsets__assign(&table, &claims, dir, name);
    offsets__drop_claims(&table, &claims);
    return offset;
}

static void list_other_directories(void)
{
    for (uint64_t dir = DIR + 1; dir < 3 * DIR_OFFSETS_KEPT; dir++) assign(dir, slice_str("name"));
}

static void test_reopening_lists_each_name_once_at_linear_cost(void **state)
{
    struct prng random;
    unsigned indexes[BATCH], expected = 0;
    uint64_t offset = 0;
    prng_seed(&random, 1);
    for (size_t count; (count = reopen_and_read(&offset, indexes));) {
        for (size_t i = 0; i < count; i++) {
            assert_int_equal(indexes[i], expected++);
            deleted[indexes[i]] = prng_chance(&random, 50);
        }
    }
    assert_int_equal(expected, NAMES);
    assert_in_range(fetched, NAMES, 2 * NAMES);
}

static void test_names_with_one_hash_get_different_offsets(void **state)
{
    uint32_t offset = assign(DIR, slice_str("a"));
    offsets__free(&table);
    offsets__keep(&table, OFFSET_PAUSED, DIR, offset, slice_str("b"));
    uint32_t other = assign(DIR, slice_str("a"));
    assert_int_not_equal(other, offset);
    assert_int_equal(assign(DIR, slice_str("a")), other);
    assert_true(slice_eq(offsets__find(&table, DIR, offset), slice_str("b")));
    assert_true(slice_eq(offsets__find(&table, DIR, other), slice_str("a")));
    assert_int_equal(offsets__find(&table, DIR + 1, other).n, 0);
}

static void test_paused_listing_survives_a_tree_walk(void **state)
{
    uint64_t offset = offset_after_batches(3);
    deleted[3 * BATCH - 1] = true;
    list_other_directories();
    assert_int_equal(next_after(offset), 3 * BATCH);
}

static void test_open_stream_needs_no_table(void **state)
{
    struct dir_stream s = open_dir();
    unsigned indexes[BATCH], expected = 0;
    uint64_t offset = 0;
    while (expected < 5 * PAGE) {
        size_t count = read_batch(&s, &offset, indexes);
        assert_int_equal(indexes[0], expected);
        expected += (unsigned)count;
        deleted[expected - 1] = true;
        offsets__free(&table);
    }
    dir__close(&s);
}

static void test_offset_works_on_another_mount(void **state)
{
    uint64_t offset = offset_after_batches(10);
    offsets__free(&table);
    deleted[5] = true;
    assert_int_equal(next_after(offset), 10 * BATCH);
}

static void test_lost_offset_starts_over(void **state)
{
    uint64_t offset = offset_after_batches(10);
    offsets__free(&table);
    deleted[0] = deleted[10 * BATCH - 1] = true;
    assert_int_equal(next_after(offset), 1);
}

static void test_offset_out_of_range_is_the_end(void **state)
{
    unsigned indexes[BATCH];
    assert_int_equal(reopen_and_read(&(uint64_t){INT64_MAX}, indexes), 0);
    assert_int_equal(fetched, 0);
}

static uint32_t offset_of[NAMES];

static void list_all(struct dir_stream *s, bool reopens)
{
    unsigned indexes[BATCH];
    for (uint64_t offset = 0; read_batch(s, &offset, indexes);) {
        for (size_t i = s->replied_first; i < s->replied_end; i++) offset_of[s->entries[i].ino] = s->entries[i].offset;
        if (!reopens) continue;
        dir__close(s);
        *s = open_dir();
    }
}

/* Each name that has lost its hash to another is sought, and so is the other. */
static void test_distant_names_never_share_an_offset(void **state)
{
    for (int reopens = 0; reopens < 2; reopens++) {
        struct dir_stream s = open_dir();
        struct omap *owners = omap_new();
        unsigned indexes[BATCH], neighbors = 0;
        list_all(&s, reopens);
        for (unsigned i = 0; i < NAMES; i++) omap_put(owners, slice_of(&offset_of[i], sizeof *offset_of), slice_of(&i, sizeof i));
        assert_int_equal(omap_count(owners), NAMES);
        for (unsigned i = 0; i < NAMES - 1 && !reopens; i++) {
            struct slice other;
            if (!omap_get(owners, slice_of(&(uint32_t){offset_of[i] - 1}, sizeof *offset_of), &other)) continue;
            read_batch(&s, &(uint64_t){offset_of[i]}, indexes);
            assert_int_equal(indexes[0], i + 1);
            read_batch(&s, &(uint64_t){offset_of[i] - 1}, indexes);
            assert_int_equal(indexes[0], load_u32(other.p) + 1);
            neighbors++;
        }
        assert_true(reopens || neighbors > 0);
        omap_free(owners);
        dir__close(&s);
        offsets__free(&table);
        assert_int_equal(table.claim_bytes, 0);
    }
}

static void test_rereading_a_changing_directory_takes_bounded_memory(void **state)
{
    struct dir_stream s = open_dir();
    unsigned indexes[BATCH];
    for (unsigned pass = 0; pass < 100; pass++) {
        dir__rewind(&s);
        read_batch(&s, &(uint64_t){0}, indexes);
        memset(&deleted[indexes[0]], true, PAGE);
        assert_in_range(s.claims.count, PAGE, 4 * PAGE);
    }
    dir__close(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_reopening_lists_each_name_once_at_linear_cost, reset),
        cmocka_unit_test_teardown(test_names_with_one_hash_get_different_offsets, reset),
        cmocka_unit_test_teardown(test_distant_names_never_share_an_offset, reset),
        cmocka_unit_test_teardown(test_rereading_a_changing_directory_takes_bounded_memory, reset),
        cmocka_unit_test_teardown(test_paused_listing_survives_a_tree_walk, reset),
        cmocka_unit_test_teardown(test_open_stream_needs_no_table, reset),
        cmocka_unit_test_teardown(test_offset_works_on_another_mount, reset),
        cmocka_unit_test_teardown(test_lost_offset_starts_over, reset),
        cmocka_unit_test_teardown(test_offset_out_of_range_is_the_end, reset),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
