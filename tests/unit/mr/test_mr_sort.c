/* Sorting entries: against qsort() on keys of few letters (long common beginnings, zeros), on sorted, reversed and
 * adversarial orders; and the two functions that place a key. */
#include "mr/shuffle/buckets.h"
#include "mr/job/sorted.h"
#include "tests/unit/mr/test_mr.h"

static int by_all(const void *x, const void *y)
{
    const struct sort_entry *a = x, *b = y;
    struct slice ak, av, bk, bv;
    if (a->part != b->part) return a->part < b->part ? -1 : 1;
    sort_record(a, &ak, &av);
    sort_record(b, &bk, &bv);
    int c = slice_cmp(ak, bk);
    return c ? c : a->seq < b->seq ? -1 : a->seq > b->seq;
}

static struct sort_entry entry(const char *key, size_t n, uint32_t part, uint32_t seq)
{
    uint8_t *p = xmalloc(8 + n);
    store_u32(p, (uint32_t)n);
    store_u32(p + 4, 0);
    memcpy(p + 8, key, n);
    return (struct sort_entry){key_prefix(slice_of(key, n)), p, part, seq};
}

static void check_sorted(struct sort_entry *v, size_t n)
{
    struct sort_entry *want = xmalloc((n + 1) * sizeof *want);
    memcpy(want, v, n * sizeof *v);
    if (n) qsort(want, n, sizeof *want, by_all);
    mr__sort(v, n, 0);
    assert_memory_equal(v, want, n * sizeof *v);
    free(want);
}

static void random_keys(void **state)
{
    struct prng r;
    prng_seed(&r, 3);
    for (int round = 0; round < 300; round++) {
        size_t n = prng_below(&r, round < 100 ? 40 : 2000);
        struct sort_entry *v = xmalloc((n + 1) * sizeof *v);
        for (size_t i = 0; i < n; i++) {
            char key[300 + 24] = {0};
            size_t shared = round % 5 ? 0 : (size_t)round, len = shared + prng_below(&r, 24);
            for (size_t k = shared; k < len; k++) key[k] = "a\0b\xff"[prng_below(&r, round % 2 ? 2 : 4)];
            v[i] = entry(key, len, (uint32_t)prng_below(&r, 3), (uint32_t)i);
        }
        check_sorted(v, n);
        check_sorted(v, n); /* sorted already */
        for (size_t i = 0; i < n / 2; i++) {
            struct sort_entry t = v[i];
            v[i] = v[n - 1 - i];
            v[n - 1 - i] = t;
        }
        check_sorted(v, n);
        for (size_t i = 0; i < n; i++) free((void *)(uintptr_t)v[i].record);
        free(v);
    }
}

/* A large input takes several passes. */
static void organ_pipes(void **state)
{
    size_t n = 200000;
    struct sort_entry *v = xmalloc(n * sizeof *v);
    static const uint8_t record[8];
    for (size_t i = 0; i < n; i++) v[i] = (struct sort_entry){i < n / 2 ? i : n - i, record, 0, (uint32_t)i};
    mr__sort(v, n, 0);
    for (size_t i = 1; i < n; i++)
        assert_true(v[i - 1].prefix < v[i].prefix || (v[i - 1].prefix == v[i].prefix && v[i - 1].seq < v[i].seq));
    free(v);
}

/* The keys differ in few or many runs of bits, which may touch both ends of the prefix. */
static void scattered_bits(void **state)
{
    struct prng r;
    prng_seed(&r, 4);
    for (unsigned round = 0; round < 48; round++) {
        size_t n = 25 + prng_below(&r, round % 3 ? 300 : 6000);
        uint64_t shared = prng_u64(&r), differing = UINT64_MAX;
        for (unsigned i = 0; i < round % 6; i++) differing &= prng_u64(&r);
        if (round % 4 == 0) differing |= UINT64_C(1) << 63 | 1;
        struct sort_entry *v = xmalloc(n * sizeof *v);
        for (size_t i = 0; i < n; i++) {
            uint64_t bits = shared ^ (prng_u64(&r) & differing);
            v[i] = entry((const char *)&bits, sizeof bits, 0, (uint32_t)i);
        }
        check_sorted(v, n);
        for (size_t i = 0; i < n; i++) free((void *)(uintptr_t)v[i].record);
        free(v);
    }
}

/* The keys share leading bytes, also more than a range can tell apart, have zeros at their ends, are mostly equal, or
 * rise so that the sample misleads. */
static void buckets_continue_each_other(void **state)
{
    struct prng r;
    prng_seed(&r, 5);
    for (size_t round = 0; round < 14; round++) {
        const uint32_t pairs = 20000;
        struct mr_buckets *buckets = mr__buckets_new(true);
        struct sort_entry last = {0};
        size_t count = 0, filled = 0;
        for (uint32_t i = 0; i < pairs; i++) {
            uint8_t key[32] = {0}, value[5000];
            size_t length = round + prng_below(&r, 12);
            for (size_t k = round; k < length; k++) key[k] = (uint8_t)"\0ab\xff"[prng_below(&r, round % 2 ? 2 : 4)];
            if (round == 6) store_be32(key, i);
            if (round == 8 && i % 10) length = 0;
            store_u32(value, i);
            mr__buckets_add(buckets, (uint32_t)prng_below(&r, 1 + round % 3), slice_of(key, length),
                            slice_of(value, i % 500 ? sizeof i : sizeof value));
        }
        for (struct mr_bucket b; mr__buckets_next(buckets, &b); filled++) {
            mr__sort(b.entries, b.count, b.shared);
            for (struct sort_entry *e = b.entries; e < b.entries + b.count; last = *e++) {
                struct slice key, value;
                sort_record(e, &key, &value);
                e->seq = load_u32(value.p);
                assert_true(count++ == 0 || by_all(&last, e) < 0);
            }
        }
        assert_int_equal(count, pairs);
        assert_true(filled > 10 || round >= 8);
        mr__buckets_free(buckets);
    }
}

static void places(void **state)
{
    assert_int_equal(key_fnv(slice_str("")), 18652613);
    assert_int_equal(key_fnv(slice_str("a")), 1678518572);
    assert_true(key_prefix(slice_str("a")) < key_prefix(slice_str("ab")));
    assert_true(key_prefix(slice_str("abcdefgh")) == key_prefix(slice_str("abcdefghi")));
    assert_true(key_prefix(slice_str("\xff")) > key_prefix(slice_str("zzzzzzzzz")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(random_keys), cmocka_unit_test(organ_pipes),
                                       cmocka_unit_test(scattered_bits), cmocka_unit_test(buckets_continue_each_other),
                                       cmocka_unit_test(places)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
