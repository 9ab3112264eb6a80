/* The ranges of striped entries under random changes, beside a filesystem in which nothing is striped. */
#include <fcntl.h>

#include "fs/data/payload.h"
#include "fs/data/remnant.h"
#include "fs/snapshots/delta.h"
#include "fs/snapshots/dry_run.h"
#include "tests/unit/fs/world.h"
#include "util/lz4_block.h"

enum { FILES = 3, SPAN = 3 * FS_PACK_BLOCK, PAGE = 4096, PUNCH = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE };

static uint64_t striped_below;
static uint64_t files[FILES];

static bool is_striped(const struct omap *map, uint64_t index, bool marked) { return index < striped_below; }

static struct world *new_world(bool stripes)
{
    struct world *w = world_new();
    w->fs.extended = true;
    w->fs.level = LEVEL_NEWEST;
    w->fs.is_striped = stripes ? is_striped : NULL;
    w->expand = lz4_block_expand;
    world_log(w, S("No data has the index 0."));
    for (unsigned i = 0; i < FILES; i++) files[i] = world_file(w, FS_ROOT_INO, (char[]){(char)('a' + i), 0});
    striped_below = 0;
    return w;
}

static void write_some(struct world *w, struct prng *rng, uint64_t ino, uint64_t off, size_t len)
{
    static uint8_t bytes[SPAN];
    struct buf stored = {0}, table = {0};
    struct fs_pack pack;
    for (size_t i = 0; i < len; i++) bytes[i] = i % 64 < 8 ? (uint8_t)prng_u64(rng) : '.';
    if (prng_chance(rng, 50) && fs_pack_data(lz4_block_compress, slice_of(bytes, len), &stored, &table)) {
        const struct fs_loc loc = world_log(w, buf_slice(&stored));
        assert_true(fs_pack_of_write(buf_slice(&table), &pack));
        assert_int_equal(fs_write_packed(&w->fs, &w->ctx, ino, off, false, &pack, loc, NULL, NULL), 0);
    } else {
        assert_int_equal(world_write(w, ino, off, bytes, len), 0);
    }
    buf_free(&stored);
    buf_free(&table);
}

static void toggle_snapshot(struct world *w, struct slice name)
{
    struct fs_snapshot found, created = {.name = name, .index = w->entries - 1};
    if (fs_snapshot_named(&w->fs, name, &found))
        assert_int_equal(fs_snapshot_delete(&w->fs, found.id), 0);
    else
        assert_int_equal(fs_snapshot_create(&w->fs, &created), 0);
}

static void change(struct world *w, struct prng rng)
{
    struct fs *fs = &w->fs;
    const uint64_t ino = files[prng_below(&rng, FILES)], other = files[prng_below(&rng, FILES)];
    const uint64_t off = prng_below(&rng, SPAN), len = 1 + prng_below(&rng, prng_chance(&rng, 50) ? PAGE : SPAN);
    const uint64_t tag = fs->newest.id && prng_chance(&rng, 50) ? fs_snapshot_tag(fs->newest.id) : 0;
    fs->freed = prng_chance(&rng, 20) ? UINT32_MAX : 0; /* A busy entry leaves extents to the sweep. */
    switch (prng_below(&rng, 10)) {
    case 0:
        fs_fallocate(fs, &w->ctx, ino, PUNCH, off, len, NULL);
        break;
    case 1:
        fs_setattr(fs, &w->ctx, ino, FS_SET_SIZE, &(struct fs_attr){.size = off}, NULL);
        break;
    case 2:
        fs_copy_range(fs, &w->ctx, other | tag, prng_below(&rng, SPAN), ino, off, len, NULL);
        break;
    case 3:
        toggle_snapshot(w, slice_of("snap", 1 + prng_below(&rng, 3)));
        break;
    case 4:
        fs_unpin(fs, 1);
        if (prng_chance(&rng, 30)) fs_pin(fs, 1, w->entries - 1);
        break;
    case 5:
    case 6:
        fs_sweep(fs);
        break;
    default:
        write_some(w, &rng, ino, off, len);
    }
}

struct range {
    uint64_t index;
    uint32_t off, len;
};

static void collect(void *ranges, uint64_t index, uint32_t off, uint32_t len)
{
    if (index < striped_below) buf_append(ranges, &(struct range){index, off, len}, sizeof(struct range));
}

/* Exactly those of the earlier ranges must remain of which the plain filesystem still has a byte. */
static void expect_whole_ranges(const struct world *w, const struct world *plain, const struct buf *before)
{
    struct buf expected = {0}, found = {0};
    for (size_t i = 0; i < before->n / sizeof(struct range); i++) {
        const struct range *r = (const struct range *)before->p + i;
        const uint8_t *live = plain->log[r->index].live + r->off;
        if (memchr(live, 1, r->len)) buf_append(&expected, r, sizeof *r);
        assert_int_equal(fs_is_referenced(&w->fs, (struct fs_loc){r->index, r->off}, r->len), !memchr(live, 0, r->len));
    }
    fs_all_ranges(&w->fs, collect, &found);
    assert_true(slice_eq(buf_slice(&found), buf_slice(&expected)));
    buf_free(&expected);
    buf_free(&found);
}

static uint64_t freed_by_newest_snapshot(const struct world *w)
{
    struct fs_dry_run_result result;
    struct omap *copy = omap_new();
    omap_rollback(copy, omap_snapshot(w->fs.map));
    struct fs_dry_run *run = fs_dry_run_new(&w->fs, copy, slice_of(&w->fs.newest.id, sizeof w->fs.newest.id));
    while (!fs_dry_run_step(run, &result)) continue;
    fs_dry_run_free(run);
    omap_free(copy);
    return result.freed;
}

static void test_a_striped_range_keeps_its_bounds_until_it_dies(void **state)
{
    uint64_t remnants = 0;
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct world *w = new_world(true), *plain = new_world(false);
        for (uint64_t step = 0; step < 150; step++) {
            struct prng rng;
            struct buf before = {0};
            prng_seed(&rng, seed << 32 | step);
            if (prng_chance(&rng, 20)) striped_below = w->entries;
            fs_all_ranges(&w->fs, collect, &before);
            change(w, rng);
            change(plain, rng);
            expect_whole_ranges(w, plain, &before);
            buf_free(&before);
            assert_false(world_damaged(w));
            assert_int_equal(w->live_bytes - world_remnants(w), plain->live_bytes);
            assert_int_equal(fs_snapshot_totals(&w->fs).retained, fs_snapshot_totals(&plain->fs).retained);
            assert_int_equal(freed_by_newest_snapshot(w), freed_by_newest_snapshot(plain));
        }
        remnants += world_remnants(w);
        world_free(w);
        world_free(plain);
    }
    assert_true(remnants > 0);
}

static void test_the_check_finds_a_misplaced_remnant(void **state)
{
    static const uint8_t page[PAGE];
    struct world *w = new_world(true);
    struct key k;
    struct slice row;
    struct buf remnant = {0};
    const struct fs_loc loc = world_log(w, slice_of(page, PAGE));
    assert_int_equal(fs_write(&w->fs, &w->ctx, files[0], 0, false, slice_of(page, PAGE), loc, NULL, NULL), 0);
    striped_below = w->entries;
    assert_int_equal(fs_fallocate(&w->fs, &w->ctx, files[0], PUNCH, PAGE - 100, 100, NULL), 0);
    world_check(w);
    assert_true(omap_get(w->fs.map, fs__key_payload(&k, loc.index, loc.off + PAGE - 100), &row));
    put_bytes(&remnant, row);
    const uint32_t places[] = {0, loc.off + 1, loc.off + PAGE, 2 * PAGE};
    for (size_t i = 0; i < sizeof places / sizeof *places; i++) {
        const struct slice key = fs__key_payload(&k, loc.index, places[i]);
        omap_put(w->fs.map, key, buf_slice(&remnant));
        assert_true(world_damaged(w));
        omap_del(w->fs.map, key);
    }
    assert_false(world_damaged(w));
    striped_below = 0;
    assert_true(world_damaged(w));
    buf_free(&remnant);
    world_free(w);
}

/* ---- moves ---- */

struct mover {
    struct world *world;
    struct fs_remnant_survey *survey;
    struct buf plan, data;
};

static bool wants_all(void *ctx, struct fs_remnant_range range) { return true; }

static void read_piece(void *mover, const struct fs_piece *piece)
{
    struct mover *m = mover;
    const uint8_t gap[FS_MOVE_GAP] = {0};
    const uint8_t *entry = m->world->log[piece->loc.index].bytes;
    buf_append(&m->data, piece->kind == FS_PIECE_LOG ? entry + piece->loc.off : gap, piece->len);
}

static enum fs_survey_result plan_move(struct mover *m)
{
    struct fs_remnant_range range;
    if (!m->survey) m->survey = fs_remnant_survey_new(wants_all, NULL);
    const enum fs_survey_result result = fs_remnant_survey_step(m->survey, &m->world->fs, &range, &m->plan);
    if (result == FS_SURVEY_PLANNED) fs_move_pieces(buf_slice(&m->plan), read_piece, m);
    if (result != FS_SURVEY_DONE) return result;
    fs_remnant_survey_free(m->survey);
    m->survey = NULL;
    return result;
}

static void apply_move(struct mover *m)
{
    if (!m->data.n) return;
    const struct fs_loc to = world_log(m->world, buf_slice(&m->data));
    assert_int_equal(fs_move(&m->world->fs, buf_slice(&m->plan), to, (uint32_t)m->data.n - 1), -EINVAL);
    assert_int_equal(fs_move(&m->world->fs, buf_slice(&m->plan), to, (uint32_t)m->data.n), 0);
    buf_free(&m->plan);
    buf_free(&m->data);
}

static void finish_survey(struct mover *m)
{
    for (apply_move(m); plan_move(m) != FS_SURVEY_DONE;) apply_move(m);
}

static void read_trees(const struct world *w, struct buf *out)
{
    struct fs_view view;
    world_dump(w, &w->fs, out);
    for (struct fs_snapshot s = {0}; fs_snapshot_next(&w->fs, s.id, &s); fs_view_close(&view)) {
        fs_view_open(&view, &w->fs, &s, NULL);
        world_dump(w, &(struct fs){.map = view.map}, out);
    }
}

static void expect_same_trees(const struct world *w, const struct world *plain)
{
    struct buf found = {0}, expected = {0};
    read_trees(w, &found);
    read_trees(plain, &expected);
    assert_true(slice_eq(buf_slice(&found), buf_slice(&expected)));
    buf_free(&found);
    buf_free(&expected);
}

static void settle(struct world *w)
{
    fs_unpin(&w->fs, 1);
    while (fs_unswept(&w->fs)) fs_sweep(&w->fs);
}

/* With `is_late`, changes also come between a plan and its move, which may end some sharing. */
static void move_among_changes(uint64_t seed, bool is_late)
{
    struct world *w = new_world(true), *plain = new_world(false);
    struct mover m = {.world = w};
    for (uint64_t step = 0; step < 150; step++) {
        struct prng rng;
        prng_seed(&rng, seed << 32 | step);
        if (prng_chance(&rng, 20)) striped_below = w->entries;
        if (!m.data.n) plan_move(&m);
        if (!is_late || prng_chance(&rng, 30)) apply_move(&m);
        change(w, rng);
        change(plain, rng);
        assert_false(world_damaged(w));
        if (step % 10 == 0) expect_same_trees(w, plain);
    }
    settle(w);
    settle(plain);
    finish_survey(&m);
    finish_survey(&m);
    world_check(w);
    expect_same_trees(w, plain);
    assert_true(fs_remnants(&w->fs).moved_index > 0);
    assert_int_equal(world_remnants(w), 0);
    if (!is_late) assert_int_equal(w->live_bytes, plain->live_bytes);
    world_free(w);
    world_free(plain);
}

static void test_moves_free_every_remnant_and_keep_all_sharing(void **state)
{
    for (uint64_t seed = 0; seed < 20; seed++) move_among_changes(seed, false);
}

static void test_an_outdated_plan_changes_no_contents(void **state)
{
    for (uint64_t seed = 0; seed < 20; seed++) move_among_changes(seed, true);
}

static void test_very_many_clones_take_several_moves(void **state)
{
    enum { MOVES = 3, KEPT = 1000 };
    static const uint8_t data[SPAN] = {1};
    struct world *w = new_world(true);
    assert_int_equal(world_write(w, files[0], 0, data, SPAN), 0);
    striped_below = w->entries;
    for (uint64_t i = 0; i < MOVES * FS_MOVE_EXTENTS - 1; i++)
        assert_int_equal(fs_copy_range(&w->fs, &w->ctx, files[0], 0, files[1], i * PAGE, KEPT, NULL), KEPT);
    assert_int_equal(fs_unlink(&w->fs, &w->ctx, FS_ROOT_INO, S("a"), false), 0);
    settle(w);
    for (unsigned i = 0; i < MOVES; i++) finish_survey(&(struct mover){.world = w});
    assert_int_equal(w->live_bytes, MOVES * KEPT);
    world_check(w);
    world_free(w);
}

static void test_a_write_and_a_clone_overtake_the_survey(void **state)
{
    static const uint8_t old[2 * PAGE] = {1}, newer[PAGE] = {2};
    struct world *w = new_world(true);
    struct mover m = {.world = w};
    for (unsigned i = 0; i < 2; i++) {
        assert_int_equal(world_write(w, files[i], 0, old, sizeof old), 0);
        striped_below = w->entries;
        assert_int_equal(fs_setattr(&w->fs, &w->ctx, files[i], FS_SET_SIZE, &(struct fs_attr){.size = PAGE}, NULL), 0);
    }
    while (plan_move(&m) == FS_SURVEY_BUSY) continue;
    assert_int_equal(m.data.n, PAGE);
    assert_int_equal(world_write(w, files[0], 0, newer, PAGE), 0);
    assert_int_equal(fs_copy_range(&w->fs, &w->ctx, files[1], 0, files[2], 0, PAGE / 2, NULL), PAGE / 2);
    assert_int_equal(fs_copy_range(&w->fs, &w->ctx, files[1], PAGE / 2, files[2], PAGE / 2, PAGE, NULL), PAGE / 2);
    finish_survey(&m);
    finish_survey(&m);
    world_expect(w, files[0], newer, PAGE);
    world_expect(w, files[2], old, PAGE);
    assert_int_equal(w->live_bytes, 2 * PAGE);
    world_free(w);
}

/* A standby imports many files with one entry. */
static void test_a_deleted_neighbour_is_freed(void **state)
{
    static uint8_t data[FILES][PAGE];
    struct world *w = new_world(true);
    for (int i = 0; i < FILES; i++) memset(data[i], 'a' + i, PAGE);
    struct fs_loc loc = world_log(w, slice_of(data, sizeof data));
    for (unsigned i = 0; i < FILES; i++, loc.off += PAGE)
        assert_int_equal(fs_write(&w->fs, &w->ctx, files[i], 0, false, slice_of(data[i], PAGE), loc, NULL, NULL), 0);
    striped_below = w->entries;
    assert_int_equal(fs_unlink(&w->fs, &w->ctx, FS_ROOT_INO, S("b"), false), 0);
    assert_int_equal(w->live_bytes, sizeof data);
    finish_survey(&(struct mover){.world = w});
    assert_int_equal(w->live_bytes, sizeof data - PAGE);
    world_expect(w, files[0], data[0], PAGE);
    world_expect(w, files[2], data[2], PAGE);
    world_free(w);
}

/* Continues the delta up to this inode, and returns the bytes of data that it sends. */
static uint64_t send_until(const struct world *w, struct fs_delta *delta, uint64_t ino)
{
    struct buf records = {0};
    uint64_t bytes = 0;
    for (delta->until.ino = ino; fs_position_before(&delta->at, &delta->until);) {
        const int err = fs_delta_page(&w->fs, delta, &records);
        assert_true(err == 0 || err == -EAGAIN);
        if (!err) bytes += delta->data_bytes;
    }
    buf_free(&records);
    return bytes;
}

static void test_clones_that_move_during_a_transfer_are_sent_once(void **state)
{
    enum { KEPT = 512 * KIB };
    static const uint8_t data[2 * KEPT] = {1};
    struct world *w = new_world(true);
    assert_int_equal(world_write(w, files[0], 0, data, sizeof data), 0);
    striped_below = w->entries;
    assert_int_equal(fs_setattr(&w->fs, &w->ctx, files[0], FS_SET_SIZE, &(struct fs_attr){.size = KEPT}, NULL), 0);
    for (unsigned i = 1; i < FILES; i++)
        assert_int_equal(fs_copy_range(&w->fs, &w->ctx, files[0], 0, files[i], 0, KEPT, NULL), KEPT);
    toggle_snapshot(w, S("sent"));
    struct fs_delta delta = {
        .from = FS_DELTA_EMPTY, .to = w->fs.newest.id, .style = FS_DELTA_CHANGES, .donors = fs_donors_new()};
    assert_int_equal(send_until(w, &delta, files[1]), KEPT);
    finish_survey(&(struct mover){.world = w});
    assert_true(fs_remnants(&w->fs).moved_index > 0);
    assert_int_equal(send_until(w, &delta, FS_INO_END), 0);
    fs_donors_free(delta.donors);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_striped_range_keeps_its_bounds_until_it_dies),
        cmocka_unit_test(test_the_check_finds_a_misplaced_remnant),
        cmocka_unit_test(test_moves_free_every_remnant_and_keep_all_sharing),
        cmocka_unit_test(test_an_outdated_plan_changes_no_contents),
        cmocka_unit_test(test_very_many_clones_take_several_moves),
        cmocka_unit_test(test_a_write_and_a_clone_overtake_the_survey),
        cmocka_unit_test(test_a_deleted_neighbour_is_freed),
        cmocka_unit_test(test_clones_that_move_during_a_transfer_are_sent_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
