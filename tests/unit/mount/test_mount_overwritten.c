/* The record of overwritten bytes, against an array with the serial number of each byte's last change. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "mount/kernel/overwritten.h"

enum { BYTES = 96, STEPS = 20000 };

static struct byte_range random_range(struct prng *random, uint64_t longest)
{
    uint64_t off = prng_below(random, BYTES);
    return (struct byte_range){off, min_u64(off + prng_below(random, longest), BYTES)};
}

static void expect_parts(const struct overwritten *o, const uint64_t *serials, struct byte_range rest)
{
    while (rest.off < rest.end) {
        struct byte_range part = overwritten__next_intact(o, rest);
        assert_true(rest.off <= part.off && part.off <= part.end && part.end <= rest.end);
        for (uint64_t i = rest.off; i < part.end; i++) assert_int_equal(serials[i] == 0, i >= part.off);
        assert_true(part.end == rest.end || serials[part.end]);
        rest.off = part.end;
    }
}

static void test_model(void **state)
{
    struct overwritten o = {0};
    uint64_t serials[BYTES] = {0};
    struct prng random;
    prng_seed(&random, 1);
    for (int step = 0; step < STEPS; step++) {
        struct byte_range range = random_range(&random, prng_chance(&random, 80) ? 8 : BYTES);
        bool written = prng_chance(&random, 60);
        (written ? overwritten__add : overwritten__loaded)(&o, range);
        for (uint64_t i = range.off; i < range.end; i++) serials[i] = written ? o.serial : 0;

        range = random_range(&random, BYTES);
        expect_parts(&o, serials, range);
        uint64_t since = o.serial - min_u64(o.serial, prng_below(&random, 6));
        bool missed = false;
        for (uint64_t i = range.off; i < range.end; i++) missed |= serials[i] > since;
        assert_int_equal(overwritten__since(&o, range, since), missed);
    }
    overwritten__free(&o);
}

static void test_only_the_oldest_ranges_are_dropped(void **state)
{
    const uint64_t total = 3ULL * OVERWRITTEN_MAX;
    struct overwritten o = {0};
    for (uint64_t i = 0; i < total; i++) overwritten__add(&o, (struct byte_range){i, i + 1});
    assert_int_equal(o.count, OVERWRITTEN_MAX);
    assert_int_equal(overwritten__next_intact(&o, (struct byte_range){0, total}).end, total - OVERWRITTEN_MAX);
    overwritten__free(&o);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_model),
                                       cmocka_unit_test(test_only_the_oldest_ranges_are_dropped)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
