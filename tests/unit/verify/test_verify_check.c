/* test_verify_check.c - the history checks, compared with an exhaustive search on small random histories. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "admin/verify/check.h"

enum { EVENTS = 7, HISTORIES = 50000 };

static bool is_legal(const struct verify_event *event, uint64_t state, bool counter)
{
    switch (event->kind) {
    case VERIFY_WRITE:
        return !counter || event->value == state + 1;
    case VERIFY_READ_AT_LEAST:
        return state >= event->value;
    case VERIFY_READ_BELOW:
        return state < event->value;
    default:
        return state == event->value;
    }
}

/* Tries every order of the events in the bit set `left`. */
static bool has_order(const struct verify_event *events, unsigned left, uint64_t state, bool counter)
{
    for (unsigned i = 0; i < EVENTS; i++) {
        bool can_be_next = left >> i & 1 && is_legal(&events[i], state, counter);
        for (unsigned k = 0; k < EVENTS && can_be_next; k++)
            can_be_next = !(left >> k & 1) || events[k].end >= events[i].start;
        if (!can_be_next) continue;
        if (has_order(events, left & ~(1U << i), events[i].kind == VERIFY_WRITE ? events[i].value : state, counter))
            return true;
    }
    return !left;
}

static void draw_history(struct prng *rng, struct verify_event *events, bool counter)
{
    uint64_t writes = 0;
    for (unsigned i = 0; i < EVENTS; i++) {
        struct verify_event *event = &events[i];
        *event = (struct verify_event){.process = i, .start = 2 * i + prng_below(rng, 8)};
        event->end = event->start + prng_below(rng, 8);
        if (i == 0 || prng_chance(rng, 40)) {
            event->value = counter && prng_chance(rng, 3) ? writes : ++writes;
        } else {
            event->kind = counter ? (unsigned)prng_between(rng, VERIFY_READ, VERIFY_READ_BELOW) : VERIFY_READ;
            event->value = prng_between(rng, 1, writes + 1);
        }
    }
}

static void compare_with_search(bool counter)
{
    struct prng rng;
    unsigned linearizable = 0;
    prng_seed(&rng, 1);
    for (unsigned i = 0; i < HISTORIES; i++) {
        struct verify_event events[EVENTS];
        struct verify_failure failure = {0};
        const struct history history = {events, EVENTS};
        draw_history(&rng, events, counter);
        bool expected = has_order(events, (1U << EVENTS) - 1, 0, counter);
        assert_int_equal((counter ? verify__check_counter : verify__check_register)(history, &failure), expected);
        assert_int_equal(failure.n == 0, expected);
        if (!expected && !counter) assert_false(has_order(failure.events, (1U << failure.n) - 1, 0, false));
        linearizable += expected;
    }
    assert_in_range(linearizable, HISTORIES / 10, HISTORIES * 9 / 10);
}

static void test_register(void **state) { compare_with_search(false); }
static void test_counter(void **state) { compare_with_search(true); }

static bool excludes(unsigned first_kind, unsigned last_kind, uint64_t last_start)
{
    struct verify_event events[] = {{.start = 1, .end = 10, .kind = first_kind},
                                    {.start = last_start, .end = 20, .kind = last_kind}};
    return verify__check_exclusion((struct history){events, 2}, &(struct verify_failure){0});
}

static void test_exclusion(void **state)
{
    assert_true(excludes(VERIFY_READ, VERIFY_READ, 9));
    assert_true(excludes(VERIFY_WRITE, VERIFY_WRITE, 10));
    assert_false(excludes(VERIFY_WRITE, VERIFY_WRITE, 9));
    assert_false(excludes(VERIFY_READ, VERIFY_WRITE, 9));
    assert_false(excludes(VERIFY_WRITE, VERIFY_READ, 9));
}

static bool tolerates_torn_read(uint64_t start, uint64_t end, bool atomic)
{
    struct verify_event events[] = {{.start = 10, .end = 20}, {.start = start, .end = end, .kind = VERIFY_READ_TORN}};
    struct history history = {events, 2};
    uint64_t count = 0;
    bool tolerated = verify__check_torn(&history, atomic, &count, &(struct verify_failure){0});
    if (tolerated) assert_true(count == 1 && history.n == 1 && events[0].kind == VERIFY_WRITE);
    return tolerated;
}

static void test_torn_reads(void **state)
{
    assert_true(tolerates_torn_read(5, 11, false));
    assert_true(tolerates_torn_read(19, 25, false));
    assert_false(tolerates_torn_read(19, 25, true));
    assert_false(tolerates_torn_read(5, 9, false));
    assert_false(tolerates_torn_read(21, 25, false));
}

int main(void)
{
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_register),
        cmocka_unit_test(test_counter),
        cmocka_unit_test(test_exclusion),
        cmocka_unit_test(test_torn_reads),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
