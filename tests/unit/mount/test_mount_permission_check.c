/* The texts of /proc that do and do not identify a permission check. sharing-paths tries the running kernel. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "mount/caller/permission_check.h"

#define FRAME(name) "[<0>] " name "+0x1c/0x2a0 [fuse]\n"
#define WAITS       FRAME("request_wait_answer") FRAME("fuse_simple_request")
#define GETATTR     WAITS FRAME("fuse_do_getattr")
#define CHECK       GETATTR FRAME("fuse_permission") FRAME("inode_permission")

#define SEVEN                   " 0 0 0 0 0 0 0"
#define STAT(name, state, tail) "77 (" name ") " state SEVEN SEVEN SEVEN SEVEN SEVEN " " tail

#define assert_purpose(stack, purpose) assert_int_equal(permission_check__purpose_in(stack), purpose)

static void only_the_sender_of_the_request_counts(void **state)
{
    assert_purpose(GETATTR FRAME("fuse_permission") FRAME("vfs_statx"), GETATTR_FOR_CHECK);
    assert_purpose(GETATTR FRAME("fuse_perm_getattr"), GETATTR_FOR_CHECK);
    assert_purpose(WAITS FRAME("fuse_do_getattr.isra.0") FRAME("fuse_permission"), GETATTR_FOR_CHECK);
    assert_purpose(GETATTR FRAME("fuse_getattr") FRAME("fuse_permission"), GETATTR_FOR_STAT);
    assert_purpose(GETATTR FRAME("fuse_permissions"), GETATTR_FOR_STAT);
    assert_purpose(WAITS FRAME("fuse_permission"), GETATTR_FOR_STAT);
    assert_purpose(GETATTR "[<0>] fuse_permission", GETATTR_FOR_STAT);
    assert_purpose("[<0>] 0xffffffffc0a01234\n", GETATTR_FOR_STAT);
    assert_purpose("", GETATTR_FOR_STAT);
}

static void a_check_that_precedes_a_lookup_is_not_that_of_a_change(void **state)
{
    assert_purpose(CHECK FRAME("vfs_mkdir"), GETATTR_FOR_CHANGE);
    assert_purpose(CHECK FRAME("lookup_open.isra.0") FRAME("path_openat"), GETATTR_FOR_CHANGE);
    assert_purpose(CHECK FRAME("link_path_walk.part.0") FRAME("path_openat"), GETATTR_FOR_WALK);
    assert_purpose(CHECK FRAME("lookup_one_common") FRAME("ovl_unlink") FRAME("vfs_unlink"), GETATTR_FOR_CHECK);
    assert_purpose(CHECK FRAME("vfs_create_mount"), GETATTR_FOR_CHECK);
    assert_purpose(CHECK, GETATTR_FOR_CHECK);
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
                                       cmocka_unit_test(a_check_that_precedes_a_lookup_is_not_that_of_a_change),
                                       cmocka_unit_test(a_thread_that_may_be_running_is_not_at_rest)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
