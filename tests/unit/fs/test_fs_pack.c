/* Packed extents with the real codec, against plain arrays of bytes. */
#include <fcntl.h>
#include <stdlib.h>

#include "fs/accounts/account.h"
#include "fs/data/discard.h"
#include "fs/data/extent.h"
#include "tests/unit/fs/world.h"
#include "util/lz4_block.h"

enum {
    BLOCK = FS_PACK_BLOCK,
    SPAN = 8 * BLOCK,
    LINE = 64,
    PAGE = 4096,
    FILES = 2,
    PUNCH = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE
};

static struct prng rng;
static struct world *w;
static struct buf stored, table;

static int start(void **state)
{
    prng_seed(&rng, 1);
    w = world_new();
    w->fs.extended = true;
    w->fs.level = LEVEL_NEWEST;
    w->expand = lz4_block_expand;
    return 0;
}

static int stop(void **state)
{
    world_check(w);
    world_free(w);
    buf_free(&stored);
    buf_free(&table);
    return 0;
}

/* Each line starts with this many random bytes. */
static struct slice fill(uint8_t *bytes, size_t length, uint64_t random)
{
    for (size_t i = 0; i < length; i++) bytes[i] = i % LINE < random ? (uint8_t)prng_u64(&rng) : '.';
    return slice_of(bytes, length);
}

static struct slice half_random(size_t length)
{
    static uint8_t bytes[SPAN];
    return fill(bytes, length, LINE / 2);
}

static struct fs_pack pack_of(struct slice data)
{
    struct fs_pack pack = {0};
    if (fs_pack_data(lz4_block_compress, data, &stored, &table))
        assert_true(fs_pack_of_write(buf_slice(&table), &pack));
    return pack;
}

static int write_at(uint64_t ino, uint64_t off, struct slice data)
{
    const struct fs_pack pack = pack_of(data);
    if (!pack.sizes) return world_write(w, ino, off, data.p, data.n);
    return fs_write_packed(&w->fs, &w->ctx, ino, off, false, &pack, world_log(w, buf_slice(&stored)), NULL, NULL);
}

static void resize(uint64_t ino, uint64_t size)
{
    assert_int_equal(fs_setattr(&w->fs, &w->ctx, ino, FS_SET_SIZE, &(struct fs_attr){.size = size}, NULL), 0);
}

static uint64_t make_volume(uint64_t bytes)
{
    struct fs_attr root;
    assert_int_equal(
        fs_volume_create(&w->fs, &w->ctx, FS_ROOT_INO, S("v"), &(struct fs_volume){.limit.bytes = bytes}, &root), 0);
    return root.ino;
}

/* ---- tables and blocks ---- */

static unsigned attempts;

static size_t count_attempt(struct slice plain, uint8_t *out, size_t capacity)
{
    attempts++;
    return lz4_block_compress(plain, out, capacity);
}

static void data_that_gains_little_stays_plain(void **state)
{
    static uint8_t bytes[64 * BLOCK];
    assert_null(pack_of(fill(bytes, PAGE - 1, 0)).sizes);
    assert_non_null(pack_of(fill(bytes, PAGE, 0)).sizes);
    assert_false(fs_pack_data(count_attempt, fill(bytes, sizeof bytes, LINE), &stored, &table));
    assert_int_equal(attempts, 10);
    fill(bytes, SPAN - BLOCK, 0);
    assert_null(pack_of(slice_of(bytes, sizeof bytes)).sizes);
}

/* The record is incompressible, so it is stored as it is. All such records of one length have the same CRC. */
static void records_that_end_in_their_crc_get_different_tags(void **state)
{
    static uint8_t bytes[2 * BLOCK];
    uint32_t tags[2];
    uint8_t *record = bytes + BLOCK;
    const size_t length = fill(record, BLOCK, LINE).n - sizeof(uint32_t);
    for (unsigned i = 0; i < 2; i++) {
        record[0]++;
        store_u32(record + length, crc32c(0, record, length));
        tags[i] = pack_of(slice_of(bytes, sizeof bytes)).tag;
        assert_memory_equal(stored.p + stored.n - BLOCK, record, BLOCK);
    }
    assert_int_not_equal(tags[0], tags[1]);
}

static void a_wrong_table_is_refused(void **state)
{
    struct fs_pack pack = pack_of(half_random(BLOCK + 100));
    for (size_t length = 0; length < table.n; length++)
        assert_false(fs_pack_of_write(slice_of(table.p, length), &pack));
    store_u16(table.p + table.n - 2, 100);
    assert_false(fs_pack_of_write(buf_slice(&table), &pack));
    store_u16(table.p + table.n - 2, 99);
    assert_true(fs_pack_of_write(buf_slice(&table), &pack));
    table.p[sizeof pack.plain]++;
    assert_false(fs_pack_of_write(buf_slice(&table), &pack));
}

static void parts_of_one_block_have_different_fingerprints(void **state)
{
    const uint64_t ino = world_file(w, FS_ROOT_INO, "f");
    assert_int_equal(write_at(ino, 0, half_random(BLOCK)), 0);
    assert_int_not_equal(fs_fingerprint(&w->fs, ino, 0, 100), fs_fingerprint(&w->fs, ino, 1, 100));
}

static void only_a_clone_shares_a_run(void **state)
{
    struct fs_run run;
    const uint64_t ino = world_file(w, FS_ROOT_INO, "f"), clone = world_file(w, FS_ROOT_INO, "g");
    assert_int_equal(write_at(ino, 0, half_random(BLOCK)), 0);
    assert_int_equal(write_at(ino, PAGE, half_random(PAGE)), 0);
    assert_true(fs_next_run(&w->fs, ino, 0, &run) && run.is_packed && run.excess);
    assert_false(fs_run_is_shared(&w->fs, ino, &run));
    assert_int_equal(fs_copy_range(&w->fs, &w->ctx, ino, 0, clone, 0, 100, NULL), 100);
    assert_true(fs_run_is_shared(&w->fs, ino, &run));
}

/* ---- quotas ---- */

static void punched_holes_do_not_evade_a_quota(void **state)
{
    const uint64_t ino = world_file(w, make_volume(SPAN), "f");
    int err = 0;
    for (uint64_t off = 0; off < 100ULL * BLOCK && !err; off += BLOCK) {
        err = write_at(ino, off, half_random(BLOCK));
        assert_int_equal(fs_fallocate(&w->fs, &w->ctx, ino, PUNCH, off + 1, BLOCK - 1, NULL), 0);
    }
    assert_int_equal(err, -EDQUOT);
    assert_in_range(w->live_bytes, SPAN - 2 * BLOCK, SPAN);
    resize(ino, 0);
    assert_int_equal(write_at(ino, 0, half_random(SPAN)), 0);
}

/* Each write leaves one byte of the previous one, and the file never grows. */
static void overwrites_do_not_evade_a_quota(void **state)
{
    const uint64_t ino = world_file(w, make_volume(SPAN), "f");
    int err = write_at(ino, 0, half_random(SPAN));
    for (uint64_t off = 0; off < 100 && !err; off++) err = write_at(ino, off, half_random(BLOCK));
    assert_int_equal(err, -EDQUOT);
    assert_in_range(w->live_bytes, SPAN, 2 * SPAN + BLOCK);
}

static void a_database_can_use_its_reservation_in_a_full_volume(void **state)
{
    const uint64_t ino = world_file(w, make_volume(SPAN), "f");
    assert_int_equal(fs_fallocate(&w->fs, &w->ctx, ino, 0, 0, SPAN, NULL), 0);
    assert_int_equal(write_at(ino, 0, half_random(BLOCK)), 0);
    assert_int_equal(fs_reserved(&w->fs), SPAN - BLOCK);
    assert_int_equal(write_at(ino, 0, half_random(SPAN)), 0);
    for (uint64_t page = 0; page < SPAN / PAGE; page += 2)
        assert_int_equal(write_at(ino, page * PAGE, half_random(PAGE)), 0);
    assert_int_equal(write_at(ino, SPAN, half_random(PAGE)), -EDQUOT);
}

static void scattered_overwrites_leave_space_for_a_journal(void **state)
{
    static const uint64_t lengths[] = {PAGE, 512, 8}, strides[] = {2ULL * PAGE, 2048, 512};
    const uint64_t volume = make_volume(SPAN + PAGE);
    const uint64_t ino = world_file(w, volume, "f"), journal = world_file(w, volume, "journal");
    for (size_t i = 0; i < sizeof lengths / sizeof *lengths; i++) {
        assert_int_equal(write_at(ino, 0, half_random(SPAN)), 0);
        for (uint64_t off = 0; off < SPAN; off += strides[i])
            assert_int_equal(write_at(ino, off, half_random(lengths[i])), 0);
        assert_in_range(fs_stored_bytes(&w->fs), w->live_bytes, w->live_bytes + PAGE);
        assert_int_equal(write_at(journal, 0, half_random(PAGE)), 0);
        resize(journal, 0);
    }
}

/* ---- random changes ---- */

static void change(uint64_t ino, uint8_t *bytes, uint64_t other, const uint8_t *others)
{
    const uint64_t len = 1 + prng_below(&rng, prng_chance(&rng, 30) ? 100 : SPAN / 2);
    const uint64_t off = prng_below(&rng, SPAN - len);
    const uint64_t from = prng_below(&rng, SPAN - len);
    const uint64_t kind = prng_below(&rng, 10);
    if (kind < 5) {
        fill(bytes + off, len, prng_below(&rng, LINE));
        if (kind == 0) fill(bytes + off, len / 3, LINE);
        assert_int_equal(write_at(ino, off, slice_of(bytes + off, len)), 0);
    } else if (kind < 7) {
        const int64_t copied = fs_copy_range(&w->fs, &w->ctx, other, from, ino, off, len, NULL);
        assert_in_range(copied, 1, len);
        memcpy(bytes + off, others + from, (size_t)copied);
    } else if (kind < 9) {
        assert_int_equal(fs_fallocate(&w->fs, &w->ctx, ino, PUNCH, off, len, NULL), 0);
        memset(bytes + off, 0, len);
    } else {
        resize(ino, off);
        resize(ino, SPAN);
        memset(bytes + off, 0, SPAN - off);
        assert_int_equal(fs_setattr(&w->fs, &w->ctx, ino, FS_SET_UID, &(struct fs_attr){.uid = (uint32_t)len}, NULL),
                         0);
    }
}

static void random_changes_match_plain_bytes(void **state)
{
    static uint8_t bytes[FILES][SPAN];
    const uint64_t volume = make_volume(0), inos[FILES] = {world_file(w, volume, "a"), world_file(w, volume, "b")};
    for (unsigned i = 0; i < FILES; i++) resize(inos[i], SPAN);
    for (unsigned step = 0; step < 1500; step++) {
        const unsigned i = step % FILES;
        w->fs.freed = prng_chance(&rng, 20) ? PIECES_MAX + 1 : 0; /* A busy entry leaves extents to fs_sweep(). */
        change(inos[i], bytes[i], inos[!i], bytes[!i]);
        if (step == 300)
            assert_int_equal(
                fs_account_set(&w->fs, FS_DEFAULT_ACCOUNT, 0, &(struct fs_limits){.given = FS_LIMIT_FILES}), 0);
        if (prng_chance(&rng, 10)) fs_sweep(&w->fs);
        world_expect(w, inos[i], bytes[i], SPAN);
        assert_int_equal(fs_check(&w->fs, NULL), 0);
    }
    assert_int_equal(fs_unlink(&w->fs, &w->ctx, volume, S("a"), false), 0);
    assert_int_equal(fs_unlink(&w->fs, &w->ctx, volume, S("b"), false), 0);
    while (fs_unswept(&w->fs)) fs_sweep(&w->fs);
    assert_int_equal(w->live_bytes, 0);
    assert_int_equal(fs_stored_bytes(&w->fs), 0);
}

static void the_sums_follow_many_rests_of_one_block(void **state)
{
    const uint64_t ino = world_file(w, make_volume(0), "f");
    for (unsigned step = 0; step < 4000; step++) {
        const uint64_t off = BLOCK - PAGE + prng_below(&rng, 2ULL * PAGE);
        const uint64_t len = 1 + prng_below(&rng, prng_chance(&rng, 2) ? 1000 : 80);
        w->fs.freed = prng_chance(&rng, 20) ? PIECES_MAX + 1 : 0;
        if (step % 500 == 0) assert_int_equal(write_at(ino, 0, half_random(SPAN)), 0);
        if (step % 4)
            assert_int_equal(write_at(ino, off, half_random(len)), 0);
        else
            assert_int_equal(fs_fallocate(&w->fs, &w->ctx, ino, PUNCH, off, len, NULL), 0);
        assert_int_equal(fs_check(&w->fs, NULL), 0);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, start, stop)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(data_that_gains_little_stays_plain),
        TEST(records_that_end_in_their_crc_get_different_tags),
        TEST(a_wrong_table_is_refused),
        TEST(parts_of_one_block_have_different_fingerprints),
        TEST(only_a_clone_shares_a_run),
        TEST(punched_holes_do_not_evade_a_quota),
        TEST(overwrites_do_not_evade_a_quota),
        TEST(a_database_can_use_its_reservation_in_a_full_volume),
        TEST(scattered_overwrites_leave_space_for_a_journal),
        TEST(the_sums_follow_many_rests_of_one_block),
        TEST(random_changes_match_plain_bytes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
