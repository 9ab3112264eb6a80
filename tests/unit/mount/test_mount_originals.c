/* The originals of pages, compared with a model that has one entry for each byte. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "mount/kernel/originals.h"

enum { BLOCKS = 4, BYTES = BLOCKS * ORIGINAL_BYTES, STEPS = 400 };

struct model {
    uint8_t bytes[BYTES];
    bool exists[BLOCKS], survives_drop[BLOCKS];
};

static struct byte_range random_range(struct prng *rng)
{
    const uint64_t unit = prng_below(rng, 2) ? ORIGINAL_BYTES : 1, off = prng_below(rng, BYTES / unit);
    return (struct byte_range){off * unit, (off + 1 + prng_below(rng, BYTES / unit - off)) * unit};
}

static void load(struct originals *o, struct model *model, struct byte_range range, struct slice data)
{
    originals__load(o, range, data);
    memset(model->bytes + range.off, 0, range.end - range.off);
    memcpy(model->bytes + range.off, data.p, data.n);
    for (uint64_t block = 0; block < BLOCKS; block++)
        if (range.off <= block * ORIGINAL_BYTES && (block + 1) * ORIGINAL_BYTES <= range.end)
            model->exists[block] = model->survives_drop[block] = true;
}

static void compare(const struct originals *o, const struct model *model, const uint8_t *pages)
{
    bool changed[BYTES] = {false};
    for (struct byte_range run = {0}; run.end < BYTES;) {
        run = originals__next_changed(o, 0, slice_of(pages, BYTES), (struct byte_range){run.end, BYTES});
        for (uint64_t at = run.off; at < run.end; at++) changed[at] = true;
    }
    for (size_t at = 0; at < BYTES; at++)
        if (changed[at] != (!model->exists[at / ORIGINAL_BYTES] || pages[at] != model->bytes[at])) fail_msg("%zu", at);
}

static void restart(struct originals *o)
{
    struct buf saved = {0};
    originals__save(o, &saved);
    originals__free(o);
    struct reader in = reader_of(buf_slice(&saved));
    originals__restore(o, &in);
    assert_true(reader_done(&in));
    buf_free(&saved);
}

static void test_random_steps_match_the_model(void **state)
{
    static struct model model;
    static uint8_t pages[BYTES];
    struct originals o = {0};
    struct prng rng;
    prng_seed(&rng, 1);
    for (unsigned step = 0; step < STEPS; step++) {
        const struct byte_range range = random_range(&rng), written = random_range(&rng);
        const bool drops = step % 3 == 0;
        for (size_t at = 0; at < BYTES; at++) pages[at] = (uint8_t)prng_below(&rng, 2);
        memset(model.survives_drop, 0, sizeof model.survives_drop);
        if (drops) originals__begin_drop(&o);
        load(&o, &model, range, slice_of(pages, prng_below(&rng, range.end - range.off + 1)));
        originals__update(&o, written.off, slice_of(pages, written.end - written.off));
        memcpy(model.bytes + written.off, pages, written.end - written.off);
        if (drops) originals__end_drop(&o);
        if (drops) memcpy(model.exists, model.survives_drop, sizeof model.exists);
        if (step % 7 == 0) restart(&o);
        compare(&o, &model, pages);
    }
    originals__free(&o);
}

static enum original_kind kind_of(const struct originals *o, uint64_t block)
{
    return originals__kind(o, (struct byte_range){block * ORIGINAL_BYTES, (block + 1) * ORIGINAL_BYTES});
}

/* A block without either would be written whole, over the changes of other mounts. */
static void test_a_drop_leaves_a_checksum_for_a_late_write(void **state)
{
    static const uint8_t block[ORIGINAL_BYTES] = {1};
    struct originals o = {0};
    originals__load(&o, (struct byte_range){0, sizeof block}, slice_of(block, sizeof block));
    originals__begin_drop(&o);
    originals__end_drop(&o);
    assert_int_equal(kind_of(&o, 0), ORIGINAL_SUMMED);
    originals__recognize(&o, 0, slice_of(block, sizeof block));
    assert_int_equal(kind_of(&o, 0), ORIGINAL_KEPT);
    originals__free(&o);
}

static void test_a_checksum_recognizes_only_its_original(void **state)
{
    static uint8_t file[BYTES] = {1, [ORIGINAL_BYTES] = 2, [2 * ORIGINAL_BYTES] = 3};
    const uint64_t third = 2ULL * ORIGINAL_BYTES;
    struct originals o = {0};
    originals__load(&o, (struct byte_range){0, third}, slice_of(file, third));
    originals__condense(&o, (struct byte_range){third, third + ORIGINAL_BYTES}, slice_of(file + third, 1));
    assert_int_equal(originals__bytes(&o), 0);
    assert_int_equal(kind_of(&o, 0), ORIGINAL_SUMMED);
    assert_int_equal(kind_of(&o, 3), ORIGINAL_UNKNOWN);

    file[1] = 'a'; /* This mount has written it back. */
    originals__update(&o, 0, slice_of(file, ORIGINAL_BYTES));
    file[ORIGINAL_BYTES + 1] = 'b'; /* Another one has. */
    originals__recognize(&o, 0, slice_of(file, BYTES));
    assert_int_equal(kind_of(&o, 0), ORIGINAL_KEPT);
    assert_int_equal(kind_of(&o, 1), ORIGINAL_SUMMED);
    assert_int_equal(kind_of(&o, 2), ORIGINAL_KEPT);
    assert_int_equal(kind_of(&o, 3), ORIGINAL_UNKNOWN);
    assert_int_equal(originals__kind(&o, (struct byte_range){0, BYTES}), ORIGINAL_SUMMED);
    originals__free(&o);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_random_steps_match_the_model),
        cmocka_unit_test(test_a_checksum_recognizes_only_its_original),
        cmocka_unit_test(test_a_drop_leaves_a_checksum_for_a_late_write),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
