/* Only viewers may receive attributes that can be out of date. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cmocka.h>

#include "mount/caller/program.h"
#include "mount/caller/system_call.h"

static bool is_viewer(const char *name)
{
    assert_int_equal(prctl(PR_SET_NAME, name), 0);
    return program__is_viewer(getpid());
}

static void test_an_unknown_program_is_no_viewer(void **state)
{
    static const char *const viewers[] = {"systemd", "systemd-fstab-generator", "(nginx)", "df", "ls", "umount", "sh"};
    static const char *const others[] = {"python3", "chmod", "find", "systemd-tmpfiles", "lsyncd", "d", ""};
    for (size_t i = 0; i < sizeof viewers / sizeof *viewers; i++) assert_true(is_viewer(viewers[i]));
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) assert_false(is_viewer(others[i]));
    assert_false(program__is_viewer(0));
}

static bool is_changeable(uint64_t number, uint64_t mask)
{
    const struct system_call call = {.number = number, .arguments = {[3] = mask}};
    assert_true(system_call__examines(&call));
    return system_call__returns_changeable(&call);
}

static void test_calls_that_return_changeable_attributes(void **state)
{
    static const unsigned fields[] = {STATX_MODE, STATX_UID, STATX_GID, STATX_MTIME, STATX_NLINK};
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) assert_true(is_changeable(SYS_statx, fields[i]));
    assert_true(is_changeable(SYS_fstat, 0));
    assert_true(is_changeable(SYS_lgetxattr, 0));
    assert_true(is_changeable(SYS_llistxattr, 0));
    assert_false(is_changeable(SYS_statx, STATX_TYPE | STATX_INO));
    assert_false(is_changeable(SYS_statfs, 0));
    assert_false(is_changeable(SYS_openat, 0));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_unknown_program_is_no_viewer),
        cmocka_unit_test(test_calls_that_return_changeable_attributes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
