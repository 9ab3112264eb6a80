/* Tests the addresses and the bytes of columns. Both are stored, so they must be the same on every architecture. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "raft/stripe.h"

enum { INDEX = 77, OFFSET = 100 };

/* Some rows of all columns. Each has a buffer of its exact size. */
struct coded {
    struct stripe stripe;
    struct stripe_rows rows;
    uint8_t *columns[RAFT_PEERS_MAX];
};

static struct coded encode(unsigned k, uint32_t bytes, bool only_last_row)
{
    struct coded c = {.stripe = {{INDEX, OFFSET, bytes}, k}};
    c.rows = stripe_rows_of(c.stripe, stripe_column(c.stripe, 0));
    if (only_last_row) c.rows.first = c.rows.end - 1;
    for (unsigned j = 0; j < RAFT_PEERS_MAX; j++) {
        const struct node_range cells = stripe_cells(c.stripe, j, c.rows);
        c.columns[j] = xmalloc(max_u64(cells.n, 1));
        for (uint64_t i = 0, at = cells.off - OFFSET; j < k && i < cells.n; i++, at++)
            c.columns[j][i] = (uint8_t)((at * at / 7 + at) % 251);
        if (j >= k) stripe_encode(c.stripe, j, c.rows, (const uint8_t *const *)c.columns, c.columns[j]);
    }
    return c;
}

static void coded_free(struct coded *c)
{
    for (unsigned j = 0; j < RAFT_PEERS_MAX; j++) free(c->columns[j]);
}

/* Whatever is rebuilt must be right. */
static bool rebuilds(const struct coded *c, unsigned column, unsigned given)
{
    const uint8_t *sources[RAFT_PEERS_MAX];
    const uint32_t bytes = stripe_cells(c->stripe, column, c->rows).n;
    uint8_t *out = xmalloc(max_u64(bytes, 1));
    for (unsigned j = 0; j < RAFT_PEERS_MAX; j++) sources[j] = given >> j & 1 ? c->columns[j] : NULL;
    const bool rebuilt = stripe_decode(c->stripe, column, c->rows, sources, out);
    if (rebuilt) assert_memory_equal(out, c->columns[column], bytes);
    free(out);
    return rebuilt;
}

/* These values were computed without ISA-L, by the definition in docs/dev/FORMATS.md. */
static void test_parity_is_pinned(void **state)
{
    static const struct {
        uint32_t k, column, bytes, parity_off, parity_bytes, crc;
    } pins[] = {
        {2, 2, 64, 0x2000064, 36, 0xd8f32c01},      {2, 8, 2049, 0x8000064, 1033, 0x016a5551},
        {3, 3, 10000, 0xa000064, 3350, 0xac2cce39}, {3, 4, 10000, 0xb000064, 3350, 0xb8842371},
        {4, 4, 4097, 0x12000064, 1033, 0xbd585802}, {4, 5, 70001, 0x13000064, 17573, 0xad6d3ff4},
    };
    for (size_t i = 0; i < sizeof pins / sizeof *pins; i++) {
        struct coded c = encode(pins[i].k, pins[i].bytes, false);
        const struct node_range parity = stripe_column(c.stripe, pins[i].column);
        assert_int_equal(parity.off, pins[i].parity_off);
        assert_int_equal(parity.n, pins[i].parity_bytes);
        assert_int_equal(crc32c(0, c.columns[pins[i].column], parity.n), pins[i].crc);
        coded_free(&c);
    }
}

static void check_addresses(struct stripe s)
{
    uint32_t end = OFFSET;
    for (unsigned j = 0; j < RAFT_PEERS_MAX; j++) {
        const struct node_range column = stripe_column(s, j);
        assert_true(column.n && log_is_payload(column.off, column.n));
        assert_int_equal(stripe_column_at(s, column.off), j);
        assert_int_equal(stripe_column_at(s, column.off + column.n - 1), j);
        assert_int_equal(column.off - log_plane_of(column.off), j < s.k ? end : OFFSET);
        if (j < s.k) end += column.n;
    }
    assert_int_equal(end, OFFSET + s.range.n);
}

static void test_data_columns_tile_the_range(void **state)
{
    for (unsigned k = BAND_K_MIN; k <= BAND_K_MAX; k++) {
        for (uint32_t bytes = STRIPE_BYTES_MIN; bytes < 9000; bytes++)
            check_addresses((struct stripe){{INDEX, OFFSET, bytes}, k});
        check_addresses((struct stripe){{INDEX, OFFSET, LOG_ENTRY_MAX - OFFSET}, k});
        const struct node_range tiny = stripe_column((struct stripe){{INDEX, OFFSET, 63}, k}, k);
        assert_true(tiny.off == OFFSET && tiny.n == 63);
    }
}

static void test_any_k_columns_suffice(void **state)
{
    static const uint32_t sizes[] = {64, 65, 67, 2047, 2048, 2049, 3073, 4097, 4099, 12345};
    for (unsigned k = BAND_K_MIN; k <= BAND_K_MAX; k++) {
        for (size_t i = 0; i < 2 * sizeof sizes / sizeof *sizes; i++) {
            struct coded c = encode(k, sizes[i / 2], i % 2);
            for (unsigned given = 0; given < 1u << RAFT_PEERS_MAX; given++)
                for (unsigned j = 0; j < k; j++)
                    if (!(given >> j & 1))
                        assert_int_equal(rebuilds(&c, j, given), __builtin_popcount(given) >= (int)k);
            coded_free(&c);
        }
    }
}

static void test_a_wrong_source_is_noticed_and_avoided(void **state)
{
    struct coded c = encode(3, 7000, false);
    for (unsigned j = 1; j <= 3; j++) {
        for (uint32_t at = 0; at < stripe_column(c.stripe, j).n; at++) {
            c.columns[j][at] ^= 0x10;
            assert_false(rebuilds(&c, 0, 0x0e));
            assert_true(rebuilds(&c, 0, 0x1e));
            c.columns[j][at] ^= 0x10;
        }
    }
    c.stripe.range.index++;
    assert_false(rebuilds(&c, 0, 0x1fe));
    coded_free(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_parity_is_pinned),
        cmocka_unit_test(test_data_columns_tile_the_range),
        cmocka_unit_test(test_any_k_columns_suffice),
        cmocka_unit_test(test_a_wrong_source_is_noticed_and_avoided),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
