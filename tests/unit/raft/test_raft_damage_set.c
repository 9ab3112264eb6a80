/* Compares the set of damaged ranges with an array that has one state for each byte. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "raft/data/damage_set.h"

enum { ENTRIES = 3, BYTES = 40, CHANGES = 20000 };

static uint8_t model[ENTRIES][BYTES];

static uint32_t change_model(struct node_range range, unsigned clear, unsigned add)
{
    uint32_t gained = 0;
    for (uint32_t off = range.off; off < range.off + range.n; off++) {
        uint8_t *state = &model[range.index - 1][off];
        gained += (add & ~(unsigned)*state) != 0;
        *state = (uint8_t)((*state & ~clear) | add);
    }
    return gained;
}

static void compare_with_model(const struct damage_set *set)
{
    uint8_t listed[ENTRIES][BYTES] = {0};
    for (struct damage_item item = {0}; damage_set_next(set, &item, UINT64_MAX, DAMAGE_ANY);)
        memset(&listed[item.range.index - 1][item.range.off], (int)item.state, item.range.n);
    assert_memory_equal(listed, model, sizeof model);
    assert_null(damage_set_invariant(set));
}

static void test_random_changes(void **state)
{
    struct damage_set set;
    struct prng rng;
    prng_seed(&rng, 1);
    damage_set_init(&set);
    for (unsigned i = 0; i < CHANGES; i++) {
        struct node_range range = {.index = prng_between(&rng, 1, ENTRIES)};
        range.off = (uint32_t)prng_below(&rng, BYTES);
        range.n = (uint32_t)prng_between(&rng, 1, BYTES - range.off);
        unsigned clear = (unsigned)prng_below(&rng, DAMAGE_ANY + 1);
        unsigned add = (unsigned)prng_below(&rng, DAMAGE_ANY + 1);
        uint32_t gained = damage_set_change(&set, range, clear, add);
        assert_int_equal(gained, change_model(range, clear, add));
        compare_with_model(&set);
    }
    damage_set_free(&set);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_random_changes)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
