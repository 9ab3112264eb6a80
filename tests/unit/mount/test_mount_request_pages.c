/* The sizes of an atomic call in docs/SEMANTICS.md, with each page size of Linux. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "mount/session/request_pages.h"
#include "mount/state.h"

#define KERNEL_PAGES_MAX 256 /* the default of fs.fuse.max_pages_limit */

/* Returns the most that the kernel puts into one request from a buffer that starts at this offset of a page. */
static uint64_t unsplit_bytes(unsigned page, unsigned offset)
{
    uint64_t pages = min_u64(mount__request_pages(MOUNT_IO_MAX, page), KERNEL_PAGES_MAX);
    return min_u64(pages * page - offset, MOUNT_IO_MAX);
}

static void small_pages_need_alignment_for_a_mebibyte(void **state)
{
    assert_int_equal(unsplit_bytes(4096, 0), MIB);
    assert_true(unsplit_bytes(4096, 4095) / KIB >= 1020);
}

static void larger_pages_need_no_alignment(void **state)
{
    for (unsigned page = 8192; page <= 65536; page *= 2) assert_int_equal(unsplit_bytes(page, page - 1), MIB);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(small_pages_need_alignment_for_a_mebibyte),
        cmocka_unit_test(larger_pages_need_no_alignment),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
