/* The texts of /proc that do and do not identify a permission check. sharing-paths tries the running kernel. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "mount/caller/permission_check.h"

#define FRAME(name) "[<0>] " name "+0x1c/0x2a0 [fuse]\n"
#define WAITS       FRAME("request_wait_answer") FRAME("fuse_simple_request")
#define GETATTR     WAITS FRAME("fuse_do_getattr")

#define SEVEN                   " 0 0 0 0 0 0 0"
#define STAT(name, state, tail) "77 (" name ") " state SEVEN SEVEN SEVEN SEVEN SEVEN " " tail

static void only_the_sender_of_the_request_counts(void **state)
{
    assert_true(permission_check__is_in_stack(GETATTR FRAME("fuse_permission") FRAME("vfs_statx")));
    assert_true(permission_check__is_in_stack(GETATTR FRAME("fuse_perm_getattr")));
    assert_true(permission_check__is_in_stack(WAITS FRAME("fuse_do_getattr.isra.0") FRAME("fuse_permission")));
    assert_false(permission_check__is_in_stack(GETATTR FRAME("fuse_getattr") FRAME("fuse_permission")));
    assert_false(permission_check__is_in_stack(GETATTR FRAME("fuse_permissions")));
    assert_false(permission_check__is_in_stack(WAITS FRAME("fuse_permission")));
    assert_false(permission_check__is_in_stack(GETATTR "[<0>] fuse_permission"));
    assert_false(permission_check__is_in_stack("[<0>] 0xffffffffc0a01234\n"));
    assert_false(permission_check__is_in_stack(""));
}

static void a_thread_that_may_be_running_is_not_at_rest(void **state)
{
    assert_true(permission_check__is_at_rest(STAT("cat", "S", "12 0"), 1));
    assert_true(permission_check__is_at_rest(STAT("cat", "R", "12 0"), 12));
    assert_false(permission_check__is_at_rest(STAT("cat", "R", "12 0"), 0));
    assert_false(permission_check__is_at_rest(STAT("a) S (b", "R", "12 0"), 0));
    assert_false(permission_check__is_at_rest(STAT("cat", "R", "1"), 1));
    assert_false(permission_check__is_at_rest("", 0));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_the_sender_of_the_request_counts),
                                       cmocka_unit_test(a_thread_that_may_be_running_is_not_at_rest)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
