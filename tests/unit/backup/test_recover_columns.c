/* Tests which bytes `recover` rebuilds from incomplete columns, by comparing them with a count of each row's cells. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "admin/recover/recover_columns.h"

enum { INDEX = 77, OFFSET = 100, BYTES_MAX = 24 * KIB, PARITIES = 2, ROUNDS = 300 };

struct byte {
    uint8_t value;
    bool is_stored;
};

static struct byte planes[LOG_PARITY_OFFSET / LOG_PLANE_BYTES + LOG_PLANES][BYTES_MAX];

static struct byte *byte_at(uint32_t off) { return &planes[off / LOG_PLANE_BYTES][off % LOG_PLANE_BYTES - OFFSET]; }

static void set_stored(struct node_range range, bool is_stored)
{
    for (uint32_t i = 0; i < range.n; i++) byte_at(range.off + i)->is_stored = is_stored;
}

static bool read_stored(void *arg, struct node_range *range, uint8_t *to)
{
    const struct byte *bytes = byte_at(range->off);
    uint32_t n = 0;
    for (; n < range->n && bytes[n].is_stored == bytes->is_stored; n++)
        if (to && bytes->is_stored) to[n] = bytes[n].value;
    range->n = n;
    return bytes->is_stored;
}

/* Returns a range of which nothing is stored yet. Its data and the parity of every code have their values. */
static struct node_range new_range(uint32_t bytes)
{
    const struct node_range whole = {INDEX, OFFSET, bytes};
    uint8_t data[BYTES_MAX], parity[BYTES_MAX];
    memset(planes, 0, sizeof planes);
    for (uint32_t i = 0; i < bytes; i++) byte_at(OFFSET + i)->value = data[i] = (uint8_t)hash_mix(bytes + i);
    for (struct stripe s = {whole, BAND_K_MIN}; s.k <= BAND_K_MAX; s.k++) {
        const uint8_t *columns[BAND_K_MAX];
        for (unsigned j = 0; j < s.k; j++) columns[j] = data + (stripe_column(s, j).off - OFFSET);
        for (unsigned j = s.k; j < s.k + PARITIES; j++) {
            const struct node_range column = stripe_column(s, j);
            stripe_encode(s, j, stripe_rows_of(s, column), columns, parity);
            for (uint32_t i = 0; i < column.n; i++) byte_at(column.off + i)->value = parity[i];
        }
    }
    return whole;
}

/* Returns how many bytes cannot be rebuilt, and asserts that the others are right. */
static uint32_t lost_in(struct node_range whole, struct node_range part, bool only_counts)
{
    uint8_t bytes[BYTES_MAX];
    uint32_t lost = 0;
    for (uint32_t end = part.off + part.n; part.off < end; part.off += part.n) {
        part.n = end - part.off;
        if (read_stored(NULL, &part, NULL)) continue;
        if (!recover_rebuild(&(struct recover_columns){whole, read_stored, NULL}, &part, only_counts ? NULL : bytes))
            lost += part.n;
        else if (!only_counts)
            for (uint32_t i = 0; i < part.n; i++) assert_int_equal(bytes[i], byte_at(part.off + i)->value);
    }
    return lost;
}

static uint32_t absent_in_cell(struct stripe s, unsigned column, uint32_t row)
{
    const struct node_range cell = stripe_cells(s, column, (struct stripe_rows){row, row + 1});
    uint32_t absent = 0;
    for (uint32_t i = 0; i < cell.n; i++) absent += !byte_at(cell.off + i)->is_stored;
    return absent;
}

static uint32_t expected_loss(struct stripe s, unsigned column)
{
    uint32_t lost = 0;
    for (uint32_t row = 0; row < stripe_rows_of(s, stripe_column(s, 0)).end; row++) {
        unsigned intact = 0;
        for (unsigned j = 0; j < s.k + PARITIES; j++) intact += !absent_in_cell(s, j, row);
        if (intact < s.k) lost += absent_in_cell(s, column, row);
    }
    return lost;
}

static void test_only_rows_with_too_few_cells_are_lost(void **state)
{
    struct prng rng;
    unsigned lossy = 0;
    prng_seed(&rng, 1);
    for (unsigned round = 0; round < ROUNDS; round++) {
        const unsigned k = BAND_K_MIN + round % 3;
        const uint64_t any = STRIPE_BYTES_MIN + prng_below(&rng, BYTES_MAX - STRIPE_BYTES_MIN);
        const uint32_t with_empty_cell = 2 * k * STRIPE_CELL_BYTES + 1;
        const struct stripe s = {new_range(round % 4 ? (uint32_t)any : with_empty_cell), k};
        for (unsigned j = 0; j < k + PARITIES; j++) {
            const struct node_range column = stripe_column(s, j);
            const uint32_t at = (uint32_t)prng_below(&rng, column.n), n = (uint32_t)prng_below(&rng, column.n - at);
            set_stored(column, prng_chance(&rng, 85));
            set_stored((struct node_range){INDEX, column.off + at, n / 2}, false);
        }
        for (unsigned j = 0; j < k + PARITIES; j++) {
            assert_int_equal(lost_in(s.range, stripe_column(s, j), false), expected_loss(s, j));
            assert_int_equal(lost_in(s.range, stripe_column(s, j), true), expected_loss(s, j));
        }
        lossy += lost_in(s.range, s.range, false) > 0;
    }
    assert_in_range(lossy, ROUNDS / 10, ROUNDS - ROUNDS / 10);
}

/* The first quarter and the parity of two columns give the third quarter, which the code of four columns needs. */
static void test_two_codes_complete_each_other(void **state)
{
    const struct node_range whole = new_range(BYTES_MAX);
    const struct stripe two = {whole, 2}, four = {whole, 4};
    set_stored(stripe_column(four, 0), true);
    set_stored(stripe_column(four, 4), true);
    set_stored(stripe_column(four, 5), true);
    assert_int_equal(lost_in(whole, whole, false), BYTES_MAX / 4 * 3);
    set_stored(stripe_column(two, 2), true);
    assert_int_equal(lost_in(whole, whole, false), 0);
}

static void test_wrong_parity_costs_only_its_row(void **state)
{
    const struct stripe s = {new_range(BYTES_MAX), 3};
    for (unsigned j = 1; j <= 3; j++) set_stored(stripe_column(s, j), true);
    byte_at(stripe_cells(s, 3, (struct stripe_rows){2, 3}).off)->value ^= 1;
    assert_int_equal(lost_in(s.range, s.range, false), STRIPE_CELL_BYTES);
    set_stored(stripe_column(s, 4), true);
    byte_at(stripe_cells(s, 4, (struct stripe_rows){5, 6}).off)->value ^= 1;
    assert_int_equal(lost_in(s.range, s.range, false), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_only_rows_with_too_few_cells_are_lost),
                                       cmocka_unit_test(test_two_codes_complete_each_other),
                                       cmocka_unit_test(test_wrong_parity_costs_only_its_row)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
