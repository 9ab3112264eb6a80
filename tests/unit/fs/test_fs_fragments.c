/* Fragmented files: block counts, freeing in bounded steps, and rewriting. */
#include "world.h"

#include <fcntl.h>

#include "fs/accounts/account.h"
#include "fs/data/extent.h"
#include "fs/data/padding.h"

enum { RECORD = 100, RECORDS = 20000, SIZE = RECORD * RECORDS, SPAN = 8192, SEEDS = 15, STEPS = 400 };
enum { HOLE = 0, RESERVED = 1, DATA = 2 };
enum {
    KEEP = FALLOC_FL_KEEP_SIZE,
    PUNCH = FALLOC_FL_PUNCH_HOLE | KEEP,
    ZERO = FALLOC_FL_ZERO_RANGE | KEEP,
};

static struct world *start(bool extended, uint64_t records, uint64_t *ino)
{
    struct world *w = world_new();
    uint8_t record[RECORD];
    w->fs.extended = extended;
    *ino = world_file(w, FS_ROOT_INO, "log");
    for (uint64_t i = records; i-- > 0;) { /* backwards, so that no record is stored inline */
        memset(record, (uint8_t)i, RECORD);
        assert_int_equal(world_write(w, *ino, i * RECORD, record, RECORD), 0);
    }
    w->fs.freed = 0;
    return w;
}

static void resize(struct world *w, uint64_t ino, uint64_t size)
{
    assert_int_equal(fs_setattr(&w->fs, &w->ctx, ino, FS_SET_SIZE, &(struct fs_attr){.size = size}, NULL), 0);
}

static void allocate(struct world *w, uint64_t ino, uint32_t mode, uint64_t off, uint64_t len)
{
    assert_int_equal(fs_fallocate(&w->fs, &w->ctx, ino, mode, off, len, NULL), 0);
}

struct copy {
    struct fs_run run;
    uint64_t fingerprint;
    struct fs_loc loc;
};

static struct copy read_run(struct world *w, uint64_t ino, uint64_t off)
{
    struct copy copy = {0};
    struct buf bytes = {0};
    if (!fs_next_run(&w->fs, ino, off, &copy.run)) return copy;
    copy.fingerprint = fs_fingerprint(&w->fs, ino, copy.run.off, copy.run.len);
    if (world_read(w, &w->fs, ino, copy.run.off, copy.run.len, &bytes) > 0) copy.loc = world_log(w, buf_slice(&bytes));
    buf_free(&bytes);
    return copy;
}

static int rewrite(struct world *w, uint64_t ino, struct copy copy)
{
    return fs_rewrite(&w->fs, ino, copy.run.off, copy.run.len, copy.fingerprint, copy.loc);
}

static void old_block_counts_are_corrected_only_after_the_upgrade(void **state)
{
    uint64_t ino;
    struct fs_usage usage;
    struct world *w = start(false, 512, &ino);
    assert_int_equal(world_attr(w, ino).blocks, 512);
    assert_int_equal(rewrite(w, ino, read_run(w, ino, 0)), -EOPNOTSUPP);
    w->fs.extended = true;
    assert_int_equal(world_write(w, ino, 7, "x", 1), 0);
    assert_int_equal(world_attr(w, ino).blocks, RECORD);
    fs_usage(&w->fs, &usage);
    assert_int_equal(usage.bytes, 512 * RECORD);
    world_check(w);
    world_free(w);
}

static void rewriting_changes_nothing_visible(void **state)
{
    uint64_t ino;
    struct buf before = {0};
    struct buf after = {0};
    struct world *w = start(true, 1000, &ino);
    struct copy copy = read_run(w, ino, 0);
    assert_int_equal(copy.run.fragments, 1000);
    assert_int_equal(world_write(w, ino, copy.run.len, "appended", 8), 0);
    assert_int_equal(fs_setattr(&w->fs, &w->ctx, ino, FS_SET_MODE, &(struct fs_attr){.mode = 06755}, NULL), 0);
    assert_int_equal(fs_setflags(&w->fs, &w->ctx, ino, FS_FLAG_IMMUTABLE, FS_FLAGS_ALL, NULL), 0);
    world_dump(w, &w->fs, &before);
    assert_int_equal(rewrite(w, ino, copy), 0);
    world_dump(w, &w->fs, &after);
    assert_true(slice_eq(buf_slice(&before), buf_slice(&after)));
    assert_int_equal(read_run(w, ino, 0).run.extents, 2);
    world_check(w);
    buf_free(&before);
    buf_free(&after);
    world_free(w);
}

/* A step may also release the two extents at the borders of its range. */
static void expect_small_steps(struct world *w, uint64_t ino, uint64_t live_before, uint64_t live_after)
{
    assert_int_equal(world_attr(w, ino).blocks, fs__blocks(live_after + fs_reserved(&w->fs)));
    world_check(w);
    for (;; fs_sweep(&w->fs)) {
        assert_in_range(live_before - w->live_bytes, 0, (2 * PIECES_STEP + 2) * RECORD);
        assert_in_range(w->fs.freed, 0, 2 * PIECES_STEP + 2);
        live_before = w->live_bytes;
        if (!fs_unswept(&w->fs)) break;
    }
    assert_int_equal(w->live_bytes, live_after);
    world_check(w);
    world_free(w);
}

static void every_removal_takes_small_steps(void **state)
{
    static const uint8_t zeros[SIZE / 2];
    const uint64_t sizes[] = {0, 5001, SIZE / 3, SIZE / 3 * 2};
    const uint32_t modes[] = {PUNCH, ZERO};
    uint64_t ino;
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        struct world *w = start(true, RECORDS, &ino);
        resize(w, ino, sizes[i]);
        expect_small_steps(w, ino, SIZE, sizes[i]);
    }
    for (size_t i = 0; i < sizeof modes / sizeof *modes; i++) {
        struct world *w = start(true, RECORDS, &ino);
        allocate(w, ino, modes[i], SIZE / 3, SIZE / 2);
        expect_small_steps(w, ino, SIZE, SIZE / 2);
    }
    struct world *w = start(true, RECORDS, &ino);
    assert_int_equal(world_write(w, ino, SIZE / 3, zeros, sizeof zeros), 0);
    expect_small_steps(w, ino, SIZE + sizeof zeros, SIZE);
}

struct model {
    struct prng rng;
    uint64_t ino;
    uint8_t bytes[SPAN]; /* HOLE, RESERVED, or a data byte of at least DATA */
    struct copy copy;
    unsigned rewritten, stale, discarding;
};

/* Lengths are multiples of 8, so that new extents often start where discarded ones do. */
static void write_pieces(struct world *w, struct model *m, uint64_t off, uint64_t end, uint64_t longest)
{
    for (uint64_t len; off < end; off += len) {
        len = min_u64(8 * prng_between(&m->rng, 1, longest / 8), end - off);
        memset(m->bytes + off, (int)prng_between(&m->rng, DATA, UINT8_MAX), len);
        assert_int_equal(world_write(w, m->ino, off, m->bytes + off, len), 0);
    }
}

static void random_step(struct world *w, struct model *m)
{
    uint64_t off = 8 * prng_below(&m->rng, SPAN / 8);
    uint64_t len = prng_between(&m->rng, 1, min_u64(SPAN - off, SPAN / 4));
    w->fs.freed = prng_chance(&m->rng, 80) ? PIECES_MAX : 0;
    switch (prng_below(&m->rng, 12)) {
    case 0:
        resize(w, m->ino, off);
        resize(w, m->ino, SPAN);
        memset(m->bytes + off, HOLE, SPAN - off);
        break;
    case 1:
    case 2:
        allocate(w, m->ino, len % 2 ? PUNCH : ZERO, off, len);
        memset(m->bytes + off, len % 2 ? HOLE : RESERVED, len);
        break;
    case 3:
    case 4:
        ++*(rewrite(w, m->ino, m->copy) ? &m->stale : &m->rewritten);
        m->copy = read_run(w, m->ino, off);
        break;
    case 5:
        w->fs.freed = PIECES_STEP - len % 64;
        fs__discard_sweep(&w->fs);
        break;
    default:
        write_pieces(w, m, off, off + len, len % 8 ? 80 : SPAN);
    }
    m->discarding += fs__discard_pending(w->fs.map);
}

static void compare(struct world *w, struct model *m)
{
    uint8_t contents[SPAN];
    uint64_t allocated = 0;
    uint64_t from = prng_below(&m->rng, SPAN);
    uint64_t holes = 0;
    struct inode inode;
    for (size_t i = 0; i < SPAN; i++) {
        contents[i] = m->bytes[i] < DATA ? 0 : m->bytes[i];
        allocated += m->bytes[i] != HOLE;
        holes += i >= from && m->bytes[i] == HOLE;
    }
    world_expect(w, m->ino, contents, SPAN);
    assert_int_equal(fs_unallocated(&w->fs, m->ino, from, SPAN - from), holes);
    assert_int_equal(fs__inode_get(w->fs.map, m->ino, &inode), 0);
    assert_int_equal(fs__allocated(&inode), allocated);
    assert_int_equal(inode.a.blocks, fs__blocks(allocated));
}

static void random_operations_match_the_model(void **state)
{
    for (unsigned seed = 0; seed < SEEDS; seed++) {
        struct model m = {0};
        struct world *w = start(true, 0, &m.ino);
        prng_seed(&m.rng, seed);
        resize(w, m.ino, SPAN);
        for (unsigned i = 0; i < STEPS; i++) {
            random_step(w, &m);
            compare(w, &m);
        }
        assert_true(m.rewritten && m.stale && m.discarding);
        world_check(w);
        assert_int_equal(fs_unlink(&w->fs, &w->ctx, FS_ROOT_INO, S("log"), false), 0);
        while (fs_unswept(&w->fs)) fs_sweep(&w->fs);
        assert_int_equal(w->live_bytes, 0);
        assert_int_equal(omap_count(w->fs.map), 2);
        world_free(w);
    }
}

static void changed_inline_bytes_prevent_a_rewrite(void **state)
{
    uint64_t ino;
    struct world *w = start(true, 10, &ino);
    assert_int_equal(world_write(w, ino, 500, "old", 3), 0);
    struct copy copy = read_run(w, ino, 0);
    assert_int_equal(world_write(w, ino, 500, "new", 3), 0);
    assert_int_equal(rewrite(w, ino, copy), -ESTALE);
    world_free(w);
}

static void limit_owner(struct world *w, uint64_t ino, uint64_t bytes)
{
    const struct fs_limits limit = {.given = FS_LIMIT_BYTES, .bytes = bytes};
    assert_int_equal(fs_account_set(&w->fs, fs_user(world_attr(w, ino).uid), 0, &limit), 0);
    while (fs_is_counting(fs_accounting(&w->fs))) fs_sweep(&w->fs);
}

/* Each refusal stands for a change between the leader's read and its entry. */
static void padding_is_checked_when_it_is_applied(void **state)
{
    enum { START = 1000, LENGTH = 6000 };
    uint64_t ino;
    uint32_t padding;
    struct copy copy;
    struct buf bytes = {0};
    struct world *w = start(true, 100, &ino);
    w->fs.level = LEVEL_0_7;
    allocate(w, ino, PUNCH, START, LENGTH);
    assert_true(fs_next_padded_run(&w->fs, ino, 0, &copy.run, &padding));
    assert_int_equal(padding, LENGTH);
    assert_int_equal(world_read(w, &w->fs, ino, 0, copy.run.len, &bytes), 100 * RECORD);
    copy.fingerprint = fs_padded_fingerprint(&w->fs, ino, 0, copy.run.len);
    copy.loc = world_log(w, buf_slice(&bytes));

    w->fs.level = LEVEL_0_6;
    assert_int_equal(rewrite(w, ino, copy), -ESTALE);
    w->fs.level = LEVEL_0_7;
    assert_int_equal(world_write(w, ino, START + 1, "x", 1), 0);
    assert_int_equal(rewrite(w, ino, copy), -ESTALE);
    allocate(w, ino, PUNCH, START, LENGTH);
    allocate(w, ino, ZERO, START, RECORD);
    limit_owner(w, ino, LENGTH);
    assert_int_equal(rewrite(w, ino, copy), -EDQUOT);
    limit_owner(w, ino, MIB);
    assert_int_equal(rewrite(w, ino, copy), 0);
    assert_int_equal(world_attr(w, ino).blocks, fs__blocks(bytes.n));
    assert_int_equal(fs_reserved(&w->fs), 0);
    world_check(w);
    buf_free(&bytes);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(old_block_counts_are_corrected_only_after_the_upgrade),
        cmocka_unit_test(rewriting_changes_nothing_visible),
        cmocka_unit_test(every_removal_takes_small_steps),
        cmocka_unit_test(random_operations_match_the_model),
        cmocka_unit_test(changed_inline_bytes_prevent_a_rewrite),
        cmocka_unit_test(padding_is_checked_when_it_is_applied),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
