/* Space that fallocate reserves, compared with a model that tracks every byte. */
#include "world.h"

#include <fcntl.h>

enum { SPAN = 2048, SEEDS = 200, STEPS = 60, HOLE = 0, RESERVED = 1, DATA = 2 };
enum { KEEP = FALLOC_FL_KEEP_SIZE, PUNCH = FALLOC_FL_PUNCH_HOLE, ZERO = FALLOC_FL_ZERO_RANGE };

struct model {
    uint64_t ino, size;
    uint8_t bytes[SPAN]; /* HOLE, RESERVED, or a data byte of at least DATA */
};

static void step_write(struct world *w, struct model *m, uint64_t off, uint64_t len)
{
    memset(m->bytes + off, (int)(DATA + len % 200), len);
    assert_int_equal(world_write(w, m->ino, off, m->bytes + off, len), 0);
    m->size = max_u64(m->size, off + len);
}

static void step_truncate(struct world *w, struct model *m, uint64_t size)
{
    assert_int_equal(fs_setattr(&w->fs, &w->ctx, m->ino, FS_SET_SIZE, &(struct fs_attr){.size = size}, NULL), 0);
    if (size <= m->size) memset(m->bytes + size, HOLE, SPAN - size);
    m->size = size;
}

static void step_fallocate(struct world *w, struct model *m, uint32_t mode, uint64_t off, uint64_t len)
{
    assert_int_equal(fs_fallocate(&w->fs, &w->ctx, m->ino, mode, off, len, NULL), 0);
    if (mode & (PUNCH | ZERO)) memset(m->bytes + off, HOLE, len);
    for (uint64_t i = off; i < off + len && !(mode & PUNCH); i++)
        if (m->bytes[i] == HOLE) m->bytes[i] = RESERVED;
    if (!(mode & KEEP)) m->size = max_u64(m->size, off + len);
}

/* A small file stores its holes as inline zeros, which need no reservation. */
static void compare(struct world *w, const struct model *m)
{
    uint8_t contents[SPAN];
    uint64_t reserved = 0;
    uint64_t holes = 0;
    for (size_t i = 0; i < SPAN; i++) {
        contents[i] = m->bytes[i] < DATA ? 0 : m->bytes[i];
        reserved += m->bytes[i] == RESERVED;
        holes += i >= FS_INLINE_MAX && m->bytes[i] == HOLE;
    }
    world_expect(w, m->ino, contents, m->size);
    assert_in_range(fs_reserved(&w->fs), reserved - min_u64(reserved, FS_INLINE_MAX), reserved);
    assert_int_equal(fs_unallocated(&w->fs, m->ino, FS_INLINE_MAX, SPAN - FS_INLINE_MAX), holes);
}

static void random_step(struct world *w, struct model *m, struct prng *rng)
{
    static const uint32_t modes[] = {0, KEEP, PUNCH | KEEP, ZERO, ZERO | KEEP};
    uint64_t off = prng_below(rng, prng_chance(rng, 60) ? 100 : SPAN / 2);
    uint64_t len = prng_between(rng, 1, prng_chance(rng, 60) ? 60 : SPAN / 2);
    w->fs.freed = prng_chance(rng, 20) ? UINT32_MAX : 0; /* a busy log entry leaves the freeing to fs_sweep */
    if (prng_chance(rng, 20))
        step_truncate(w, m, off);
    else if (prng_chance(rng, 50))
        step_write(w, m, off, len);
    else
        step_fallocate(w, m, modes[prng_below(rng, sizeof modes / sizeof *modes)], off, len);
    world_check(w);
    while (fs_unswept(&w->fs)) fs_sweep(&w->fs);
}

static void random_operations_match_the_model(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct prng rng;
        struct world *w = world_new();
        struct model m = {.ino = world_file(w, FS_ROOT_INO, "f")};
        w->fs.extended = true;
        prng_seed(&rng, seed);
        for (int step = 0; step < STEPS; step++) {
            random_step(w, &m, &rng);
            compare(w, &m);
        }
        w->fs.freed = 0;
        assert_int_equal(seed % 2 ? world_put(w, "f", "v", 1) : fs_delete(&w->fs, &w->ctx, S("f")), 0);
        assert_int_equal(fs_reserved(&w->fs), 0);
        world_check(w);
        world_free(w);
    }
}

static void reserved_space_is_a_hole_that_has_blocks(void **state)
{
    const uint64_t size = (uint64_t)1 << 40;
    struct world *w = world_new();
    uint64_t file = world_file(w, FS_ROOT_INO, "f");
    uint64_t copy = world_file(w, FS_ROOT_INO, "copy");
    assert_int_equal(fs_fallocate(&w->fs, &w->ctx, file, 0, 0, size, NULL), 0);
    struct fs_attr legacy = world_attr(w, file);
    assert_int_equal(legacy.blocks, 0);
    w->fs.extended = true;
    assert_int_equal(fs_fallocate(&w->fs, &w->ctx, file, 0, 0, FS_SIZE_MAX, NULL), -ENOSPC);
    assert_int_equal(fs_fallocate(&w->fs, &w->ctx, file, 0, 0, size, NULL), 0);
    assert_int_equal(world_attr(w, file).blocks, size / 512);
    assert_int_equal(world_attr(w, file).version, legacy.version);
    assert_int_equal(world_write(w, file, size / 2, "x", 1), 0);
    assert_int_equal(fs_seek(&w->fs, file, 0, false, NULL), size / 2);
    assert_int_equal(fs_seek(&w->fs, file, size / 2, true, NULL), size / 2 + 1);
    assert_int_equal(fs_seek(&w->fs, file, size / 2 + 1, false, NULL), -ENXIO);
    assert_int_equal(fs_copy_range(&w->fs, &w->ctx, file, 0, copy, 0, size, NULL), size);
    assert_int_equal(fs_reserved(&w->fs), size - 1);
    world_check(w);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(random_operations_match_the_model),
        cmocka_unit_test(reserved_space_is_a_hole_that_has_blocks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
