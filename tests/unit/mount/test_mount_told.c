/* A quick reply that proves untrue stops its receiver, and nobody else for long. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <sys/stat.h>

#include "mount/quickstat/told.h"

enum { DIR = 7, OLD_S = 100, NEW_S = 200, OPEN = S_IFDIR | 0755, CLOSED = S_IFDIR | 0750 };

static const struct told_caller reader = {DIR, 10, 1}, sibling = {DIR, 11, 1}, stranger = {DIR, 12, 2};
static struct told told;

static struct told_reply attributes(uint32_t mode, int64_t seconds)
{
    const struct fs_attr attr = {.mode = mode, .mtime = seconds * (int64_t)NS_PER_S + 1};
    return told__reply_of(ROOT_ATTR, &attr, slice_str(""));
}

static struct told_reply acl(const char *value) { return told__reply_of(ROOT_ACL, NULL, slice_str(value)); }

static int judge(struct told_caller caller, enum directory_use use)
{
    enum root_query needed;
    return told__judge(&told, caller, use, NULL, &needed);
}

static int judge_change(struct told_caller caller, struct new_attributes sets)
{
    enum root_query needed;
    return told__judge(&told, caller, USE_ATTRIBUTES, &sets, &needed);
}

static struct new_attributes mode_of(uint32_t mode)
{
    return (struct new_attributes){FS_SET_MODE, .mode = mode & ACCESSPERMS};
}

static struct new_attributes time_of(int64_t seconds)
{
    return (struct new_attributes){FS_SET_MTIME, .seconds = seconds};
}

static void mislead(struct told_caller caller)
{
    told__add(&told, caller, attributes(OPEN, OLD_S));
    told__prove(&told, DIR, attributes(CLOSED, OLD_S), 0);
}

static int forget_all(void **state)
{
    buf_free(&told.records);
    return 0;
}

static void test_a_true_reply_is_forgotten(void **state)
{
    told__add(&told, reader, attributes(OPEN, OLD_S));
    told__prove(&told, DIR, attributes(OPEN, OLD_S), 0);
    assert_false(told__concerns(&told, DIR, 0));
    told__prove(&told, DIR, attributes(CLOSED, OLD_S), 0);
    assert_int_equal(judge(reader, USE_ATTRIBUTES), 0);
}

static void test_each_reply_needs_its_own_proof(void **state)
{
    enum root_query needed;
    told__add(&told, reader, attributes(OPEN, OLD_S));
    told__add(&told, reader, acl(""));
    told__prove(&told, DIR, attributes(OPEN, OLD_S), 0);
    told__prove(&told, DIR + 1, acl(""), 0);
    assert_int_equal(told__judge(&told, reader, USE_ENTRIES, NULL, &needed), 1);
    assert_int_equal(needed, ROOT_ACL);
    told__prove(&told, DIR, acl("entries"), 0);
    assert_int_equal(judge(reader, USE_ENTRIES), -ECANCELED);
}

static void test_one_of_two_replies_is_untrue(void **state)
{
    assert_true(told__add(&told, reader, attributes(OPEN, OLD_S)));
    assert_false(told__add(&told, reader, attributes(CLOSED, OLD_S)));
    told__prove(&told, DIR, attributes(CLOSED, OLD_S), 0);
    assert_int_equal(judge(reader, USE_ENTRIES), -ECANCELED);
}

static void test_a_process_must_be_refused_and_then_look_again(void **state)
{
    mislead(reader);
    told__correct(&told, DIR, reader.process);
    assert_int_equal(judge(reader, USE_ENTRIES), -ECANCELED);
    assert_int_equal(judge(reader, USE_ATTRIBUTES), -ECANCELED);
    assert_int_equal(judge(sibling, USE_ATTRIBUTES), 0);
    told__correct(&told, DIR, reader.process);
    assert_int_equal(judge(reader, USE_ATTRIBUTES), 0);
}

static void test_a_session_is_refused_one_change_of_attributes(void **state)
{
    mislead(reader);
    mislead((struct told_caller){DIR, 13, reader.session});
    assert_int_equal(judge(stranger, USE_ATTRIBUTES), 0);
    assert_int_equal(judge((struct told_caller){DIR + 1, reader.process, reader.session}, USE_ATTRIBUTES), 0);
    assert_int_equal(judge(sibling, USE_ENTRIES), 0);
    assert_int_equal(judge(sibling, USE_ATTRIBUTES), -ECANCELED);
    assert_int_equal(judge(sibling, USE_ATTRIBUTES), 0);
    assert_int_equal(judge(reader, USE_ENTRIES), -ECANCELED);
}

static void test_an_old_time_is_only_not_written_back(void **state)
{
    told__add(&told, reader, attributes(OPEN, OLD_S));
    told__prove(&told, DIR, attributes(OPEN, NEW_S), 0);
    assert_int_equal(judge(reader, USE_ENTRIES), 0);
    assert_int_equal(judge_change(reader, time_of(1)), 0);
    assert_int_equal(judge_change(stranger, time_of(OLD_S)), 0);
    assert_int_equal(judge_change((struct told_caller){DIR + 1, reader.process, reader.session}, time_of(OLD_S)), 0);
    assert_int_equal(judge_change(reader, time_of(OLD_S)), -ECANCELED);
}

static void test_another_session_is_refused_the_untrue_value_once(void **state)
{
    told__add(&told, reader, attributes(OPEN, OLD_S));
    assert_int_equal(judge_change(stranger, mode_of(CLOSED)), 0);
    assert_int_equal(judge_change(stranger, mode_of(OPEN)), 1);
    told__prove(&told, DIR, attributes(CLOSED, OLD_S), 0);
    assert_int_equal(judge_change(stranger, (struct new_attributes){.mask = FS_SET_UID | FS_SET_GID}), 0);
    assert_int_equal(judge_change(stranger, mode_of(OPEN)), -ECANCELED);
    assert_int_equal(judge_change(stranger, mode_of(OPEN)), 0);
    assert_int_equal(judge_change(sibling, mode_of(OPEN)), -ECANCELED);
}

static void test_an_untrue_owner_is_not_copied_to_another_file(void **state)
{
    const struct fs_attr real = {.mode = OPEN, .uid = 1};
    const struct new_attributes root = {.mask = FS_SET_UID};
    const struct told_caller copier = {DIR + 1, sibling.process, sibling.session};
    told__add(&told, reader, attributes(OPEN, OLD_S));
    told__prove(&told, DIR, told__reply_of(ROOT_ATTR, &real, slice_str("")), 0);
    assert_true(told__has_old_permissions(&told, &root));
    assert_int_equal(judge_change((struct told_caller){DIR + 1, stranger.process, stranger.session}, root), 0);
    assert_int_equal(judge_change(copier, mode_of(OPEN)), 0);
    assert_int_equal(judge_change(copier, root), -ECANCELED);
    assert_int_equal(judge_change(copier, root), 0);
    assert_int_equal(judge_change(sibling, root), -ECANCELED);
}

static void test_passing_through_misleads_nobody(void **state)
{
    told__add(&told, reader, attributes(OPEN, OLD_S));
    told__withdraw(&told, DIR, reader.process);
    told__prove(&told, DIR, attributes(CLOSED, OLD_S), 0);
    assert_int_equal(judge(reader, USE_ENTRIES), 0);
}

static void test_records_are_limited(void **state)
{
    mislead(reader);
    assert_true(told__concerns(&told, DIR, TOLD_KEPT_NS - 1));
    assert_false(told__concerns(&told, DIR, TOLD_KEPT_NS));
    for (pid_t process = 1; process <= (pid_t)TOLD_MAX + 1; process++)
        told__add(&told, (struct told_caller){DIR, process, process}, attributes(OPEN, OLD_S));
    assert_true(told__concerns(&told, DIR, 2 * TOLD_KEPT_NS));
    assert_int_equal(judge((struct told_caller){DIR, 1, 1}, USE_ENTRIES), 0);
    assert_int_equal(judge((struct told_caller){DIR, 2, 2}, USE_ENTRIES), 1);
}

static void test_a_successor_gets_the_newest_records(void **state)
{
    enum { ROOM_FOR_ONE = 200 };
    struct buf saved = {0};
    mislead(stranger);
    mislead(reader);
    told__encode(&told, ROOM_FOR_ONE, &saved);
    assert_true(saved.n <= ROOM_FOR_ONE);
    forget_all(state);
    told__decode(&told, buf_slice(&saved));
    assert_int_equal(judge(stranger, USE_ENTRIES), 0);
    assert_int_equal(judge(reader, USE_ENTRIES), -ECANCELED);
    forget_all(state);
    saved.p[saved.n - 1] ^= 1;
    told__decode(&told, buf_slice(&saved));
    assert_false(told__concerns(&told, DIR, 0));
    buf_free(&saved);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_a_true_reply_is_forgotten, forget_all),
        cmocka_unit_test_teardown(test_each_reply_needs_its_own_proof, forget_all),
        cmocka_unit_test_teardown(test_one_of_two_replies_is_untrue, forget_all),
        cmocka_unit_test_teardown(test_a_process_must_be_refused_and_then_look_again, forget_all),
        cmocka_unit_test_teardown(test_a_session_is_refused_one_change_of_attributes, forget_all),
        cmocka_unit_test_teardown(test_an_old_time_is_only_not_written_back, forget_all),
        cmocka_unit_test_teardown(test_another_session_is_refused_the_untrue_value_once, forget_all),
        cmocka_unit_test_teardown(test_an_untrue_owner_is_not_copied_to_another_file, forget_all),
        cmocka_unit_test_teardown(test_passing_through_misleads_nobody, forget_all),
        cmocka_unit_test_teardown(test_records_are_limited, forget_all),
        cmocka_unit_test_teardown(test_a_successor_gets_the_newest_records, forget_all),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
