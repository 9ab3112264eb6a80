/* Sweeps and flushes wait for the page writes that are in progress. Kernels before 6.16 do not, so this mount has no
 * kernel, and the test supplies the write. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <fcntl.h>

#include "io/io.h"
#include "mount/kernel/caching.h"
#include "mount/kernel/mappings.h"
#include "mount/locks.h"

enum { INO = 5 };

static struct io_loop *loop;
static struct mount m;
static struct request page_write;

static int begin_page_write(void **state)
{
    loop = io_loop_new();
    m = (struct mount){.clock = io_clock(loop), .dead = true};
    m.client = kv_client_new(io_net(loop), m.clock, &(struct kv_client_config){0});
    mount__ledger_open(&m.ledger, 0);
    mount__requests_init(&m);
    mount__root_init(&m, &(struct mount_options){0});
    mount__nodes_init(&m.nodes, 0);
    mount__caching_init(&m, &(struct mount_options){0});
    m.cache = cache_new(m.clock, m.client, &m.cache_config);
    m.kept = kept_new(m.cache);
    mount__locks_start(&m);
    struct node *n = mount__node_get(&m, INO);
    n->pages.fills = 1;
    assert_true(mount__mappings_open(&m, mount__handle_new(&m, n, &(struct fuse_file_info){.flags = O_RDWR})));
    page_write = (struct request){.m = &m, .node = n, .fi.writepage = true};
    list_push_back(&m.active, &page_write.link);
    return 0;
}

static int stop(void **state)
{
    kept_stop(m.kept);
    mount__locks_free(&m);
    mount__mappings_free(&m);
    mount__handles_free(&m);
    kept_free(m.kept);
    cache_free(m.cache);
    mount__nodes_free(&m.nodes);
    mount__ledger_close(&m.ledger);
    kv_client_free(m.client);
    io_loop_free(loop);
    return 0;
}

static void expect_end_after_write(void)
{
    struct timer *steps = &m.locks.mappings->sweeps.timer;
    steps->fire(steps);
    assert_false(mount__sweeps_are_idle(&m));
    list_remove(&page_write.link);
    steps->fire(steps);
    assert_true(mount__sweeps_are_idle(&m));
}

static void test_a_sweep_waits_for_page_writes(void **state)
{
    mount__sweep(&m, mount__mapping_find(&m, INO), SWEEP_ALL);
    expect_end_after_write();
}

static void test_a_flush_waits_for_page_writes(void **state)
{
    const uint64_t releases = mount__flush(&m, true);
    assert_true(m.locks.mappings->flushes.written < releases);
    expect_end_after_write();
    assert_int_equal(m.locks.mappings->flushes.written, releases);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_sweep_waits_for_page_writes, begin_page_write, stop),
        cmocka_unit_test_setup_teardown(test_a_flush_waits_for_page_writes, begin_page_write, stop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
