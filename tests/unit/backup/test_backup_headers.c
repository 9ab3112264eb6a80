/* The parts of an archive that backup/ reads itself: pax records, seals and member paths. */
#include "tests/unit/kv/rig.h"

#include <stdio.h>

#include "admin/backup/archive/pax.h"
#include "admin/backup/archive/seal.h"

static void assert_text(struct slice actual, const char *expected)
{
    assert_int_equal(actual.n, strlen(expected));
    if (actual.n) assert_memory_equal(actual.p, expected, actual.n);
}

static bool take(struct backup__pax *pax, char *records)
{
    return backup__pax_take(pax, (uint8_t *)records, strlen(records));
}

static void attributes_are_taken_out_of_a_header(void **state)
{
    struct backup__pax pax = {0};
    char records[] = "12 path=a/b\n31 SCHILY.xattr.user.a%20b=x=y\n30 LIBARCHIVE.xattr.user.c=eA\n";
    assert_true(take(&pax, records));
    struct reader in = reader_of(buf_slice(&pax.xattrs));
    assert_text(get_slice32(&in), "user.a b");
    assert_text(get_slice32(&in), "x=y");
    assert_true(reader_done(&in));
    assert_string_equal(records, "12 path=a/b\n31 comment=                   \n30 comment=                  \n");
    backup__pax_free(&pax);
}

static void numbers_that_libarchive_refuses_are_kept(void **state)
{
    struct backup__pax pax = {0};
    char records[] = "43 GNU.sparse.realsize=2305843009213693952\n26 SCHILY.devminor=300000\n";
    assert_true(take(&pax, records));
    assert_int_equal(pax.size, UINT64_C(1) << 61);
    assert_int_equal(pax.minor, 300000);
    assert_non_null(strstr(records, "realsize=0000000000000000001\n"));
    backup__pax_free(&pax);
}

static void a_malformed_header_is_refused_as_a_whole(void **state)
{
    static const char *const endings[] = {
        "7 a=b\n", "5 a=b\n", "6 a b\n", "6_a=b\n", "0 ", "a=b\n", "99999999999999999999999 a=b\n"};
    for (size_t i = 0; i < sizeof endings / sizeof *endings; i++) {
        struct backup__pax pax = {0};
        char records[100];
        snprintf(records, sizeof records, "25 SCHILY.xattr.user.a=x\n%s", endings[i]);
        assert_false(take(&pax, records));
        assert_int_equal(pax.xattrs.n, 0);
    }
}

static void the_first_seal_identifies_a_backup(void **state)
{
    char blocks[SEAL_BYTES];
    struct backup__seal written = {.id = 7, .base_id = 5, .index = 99}, read = {0};
    backup__seal_header(blocks);
    backup__seal_add(&written, slice_of(blocks, TAR_BLOCK));
    backup__seal_record(&written, false, blocks + TAR_BLOCK);
    assert_int_equal(backup__seal_first(slice_of(blocks, sizeof blocks), &read), 1);
    assert_int_equal(read.id, 7);
    assert_int_equal(read.base_id, 5);
    assert_int_equal(read.index, 99);
    memset(blocks, 0, sizeof blocks);
    assert_int_equal(backup__seal_first(slice_of(blocks, sizeof blocks), &read), 0);
}

static void paths_are_normalized_and_split(void **state)
{
    struct buf path = {0};
    assert_false(kv_path_normalize("a/../b", &path));
    assert_true(kv_path_normalize("/./", &path));
    assert_int_equal(path.n, 0);
    assert_true(kv_path_normalize("//a/./..b//c/", &path));
    struct slice rest = buf_slice(&path);
    assert_text(rest, "a/..b/c");
    assert_true(kv_path_contains(slice_str("a/..b"), rest));
    assert_false(kv_path_contains(slice_str("a/.."), rest));
    assert_text(kv_path_last(&rest), "c");
    assert_text(kv_path_next(&rest), "a");
    assert_text(kv_path_last(&rest), "..b");
    assert_text(kv_path_last(&rest), "");
    buf_free(&path);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(attributes_are_taken_out_of_a_header),
        cmocka_unit_test(numbers_that_libarchive_refuses_are_kept),
        cmocka_unit_test(a_malformed_header_is_refused_as_a_whole),
        cmocka_unit_test(the_first_seal_identifies_a_backup),
        cmocka_unit_test(paths_are_normalized_and_split),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
