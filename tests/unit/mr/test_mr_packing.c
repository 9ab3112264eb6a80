/* test_mr_packing.c - when a worker compresses the shuffle, on modelled links and processors. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "mr/worker/packing.h"

#define PIECE ((uint64_t)256 * KIB)
#define MB    UINT64_C(1000000)

struct model {
    struct packing packing;
    uint64_t now;
    uint64_t link, packer; /* bytes per second; a link of 0 reports nothing */
    unsigned connections;  /* that wait at once if the link is the limit */
};

/* Serves some windows of data that shrinks to a third, and returns the percentage that was compressed. */
static uint64_t serve(struct model *m, uint64_t windows)
{
    uint64_t pieces = windows * MR_PACKING_WINDOW / PIECE, packed = 0;
    for (uint64_t i = 0; i < pieces; i++) {
        bool packs = mr__packing_next(&m->packing, PIECE, m->now);
        uint64_t sent = packs ? PIECE / 3 : PIECE, pack_ns = packs ? PIECE * NS_PER_S / m->packer : 0;
        uint64_t link_ns = m->link ? sent * NS_PER_S / m->link : 0;
        if (packs) mr__packing_packed(&m->packing, PIECE, pack_ns);
        if (m->link) mr__packing_delivered(&m->packing, sent, link_ns > pack_ns ? link_ns * m->connections : link_ns);
        m->now += max_u64(pack_ns, link_ns);
        packed += packs;
    }
    return packed * 100 / pieces;
}

static struct model model_of(uint64_t link, unsigned connections)
{
    return (struct model){.now = NS_PER_S, .link = link, .packer = 100 * MB, .connections = connections};
}

static void test_a_slower_link_gets_everything_compressed(void **state)
{
    for (uint64_t link = MB; link < 100 * MB; link *= 3) {
        for (unsigned connections = 1; connections <= 16; connections *= 4) {
            struct model m = model_of(link, connections);
            assert_int_equal(serve(&m, 10), 100);
        }
    }
}

static void test_a_faster_link_gets_only_the_first_window_compressed(void **state)
{
    for (uint64_t link = 120 * MB; link < 20000 * MB; link *= 3) {
        for (unsigned connections = 1; connections <= 16; connections *= 4) {
            struct model m = model_of(link, connections);
            assert_int_equal(serve(&m, 1), 100);
            assert_int_equal(serve(&m, 20), 0);
        }
    }
}

static void test_the_decision_follows_the_link(void **state)
{
    struct model m = model_of(1000 * MB, 1);
    serve(&m, 2);
    m.link = 10 * MB;
    serve(&m, 1);
    assert_int_equal(serve(&m, 5), 100);
    m.link = 1000 * MB;
    serve(&m, 1);
    assert_int_equal(serve(&m, 5), 0);
}

static void test_a_compressor_that_was_slowed_is_measured_again(void **state)
{
    struct model m = model_of(50 * MB, 1);
    m.packer = 10 * MB;
    serve(&m, 1);
    assert_int_equal(serve(&m, 1), 0);
    m.packer = 100 * MB;
    serve(&m, 3);
    assert_int_equal(serve(&m, 5), 100);
}

static void test_a_link_without_figures_counts_as_slow(void **state)
{
    struct model m = model_of(0, 1);
    assert_int_equal(serve(&m, 5), 100);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_slower_link_gets_everything_compressed),
        cmocka_unit_test(test_a_faster_link_gets_only_the_first_window_compressed),
        cmocka_unit_test(test_the_decision_follows_the_link),
        cmocka_unit_test(test_a_compressor_that_was_slowed_is_measured_again),
        cmocka_unit_test(test_a_link_without_figures_counts_as_slow),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
