/* A listing skips the dot names, and tells a failure from the end of its directory. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>
#include <unistd.h>

#include "util/listing.h"

static void test_entries(void **state)
{
    char path[] = "/tmp/qfs-listing-XXXXXX";
    assert_non_null(mkdtemp(path));
    LISTING(entries, path);
    assert_int_equal(symlinkat("target", entries.fd, "only"), 0);
    rewinddir(entries.stream);
    assert_true(listing_next(&entries));
    assert_string_equal(entries.name, "only");
    assert_false(listing_next(&entries));
    assert_int_equal(entries.err, 0);
    assert_int_equal(unlinkat(entries.fd, "only", 0), 0);
    assert_int_equal(rmdir(path), 0);
}

static void test_numbers(void **state)
{
    LISTING(processes, "/proc");
    int found = 0;
    for (int pid; (pid = listing_next_number(&processes));) found += pid == getpid();
    assert_int_equal(found, 1);
}

static void test_failed_open(void **state)
{
    LISTING(missing, "/proc/self/missing");
    assert_false(listing_next(&missing));
    assert_int_equal(missing.err, -ENOENT);
    LISTING_AT(link, AT_FDCWD, "/proc/self", O_NOFOLLOW);
    assert_int_equal(link.err, -ENOTDIR);
}

static void test_failed_read(void **state)
{
    LISTING(root, "/");
    const int file = open("/dev/null", O_RDONLY | O_CLOEXEC);
    assert_true(file >= 0 && dup2(file, root.fd) == root.fd && close(file) == 0);
    assert_false(listing_next(&root));
    assert_int_equal(root.err, -ENOTDIR);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_entries),
        cmocka_unit_test(test_numbers),
        cmocka_unit_test(test_failed_open),
        cmocka_unit_test(test_failed_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
