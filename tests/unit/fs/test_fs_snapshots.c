/* Named snapshots, compared with retained roots of the map. */
#include "tests/unit/fs/world.h"

#include <fcntl.h>
#include <stdio.h>

#include "fs/history.h"

enum { KEPT_MAX = 6, SEEDS = 40, STEPS = 400, NAMES = 6, DATA_MAX = 900 };

struct kept {
    uint32_t id;
    struct omap *root;
};

static struct world *start(void)
{
    struct world *w = world_new();
    w->fs.extended = true;
    return w;
}

static uint32_t take(struct world *w, const char *name)
{
    struct fs_snapshot snapshot = {.name = S(name), .index = w->entries};
    assert_int_equal(fs_snapshot_create(&w->fs, &snapshot), 0);
    return snapshot.id;
}

static void sweep(struct world *w)
{
    while (fs_unswept(&w->fs)) fs_sweep(&w->fs);
}

static void open_view(struct fs_view *view, const struct world *w, uint32_t id, struct omap *gaps)
{
    struct fs_snapshot snapshot;
    assert_true(fs_snapshot_get(&w->fs, id, &snapshot));
    fs_view_open(view, &w->fs, &snapshot, gaps);
}

static void expect_equal(const struct world *w, const struct kept *kept, struct omap *gaps)
{
    struct fs_view view;
    struct buf seen = {0}, expected = {0};
    open_view(&view, w, kept->id, gaps);
    world_dump(w, &(struct fs){.map = view.map}, &seen);
    world_dump(w, &(struct fs){.map = kept->root}, &expected);
    assert_int_equal(seen.n, expected.n);
    assert_memory_equal(seen.p, expected.p, seen.n);
    fs_view_close(&view);
    buf_free(&seen);
    buf_free(&expected);
}

/* One name is a prefix of the next, which tests the order of saved keys. */
static struct slice random_name(struct prng *rng) { return slice_of("ab\1cde", 1 + prng_below(rng, NAMES)); }

static uint64_t random_inode(struct world *w, struct prng *rng)
{
    struct fs_attr attr = {.ino = FS_ROOT_INO};
    for (uint64_t depth = prng_below(rng, 3); depth--;) fs_lookup(&w->fs, attr.ino, random_name(rng), &attr);
    return attr.ino;
}

/* Many of these changes fail, which must not matter either. */
static void random_change(struct world *w, struct prng *rng, uint64_t source_tag)
{
    uint8_t data[DATA_MAX];
    struct fs *fs = &w->fs;
    uint64_t ino = random_inode(w, rng), other = random_inode(w, rng);
    uint64_t off = prng_below(rng, 3 * DATA_MAX), len = 1 + prng_below(rng, prng_chance(rng, 30) ? 20 : DATA_MAX);
    struct slice name = random_name(rng);
    for (size_t i = 0; i < len; i++) data[i] = (uint8_t)prng_u64(rng);
    w->ctx.now++;
    fs->freed = prng_chance(rng, 10) ? 100000 : 0; /* A busy entry leaves its work to the sweep. */
    switch (prng_below(rng, 16)) {
    case 0:
        fs_mknod(fs, &w->ctx, ino, name, S_IFDIR | 0755, 0, S(""), NULL);
        break;
    case 1:
        fs_mknod(fs, &w->ctx, ino, name, S_IFLNK | 0777, 0, S("target"), NULL);
        break;
    case 2:
    case 3:
        fs_mknod(fs, &w->ctx, ino, name, S_IFREG | 0644, 0, S(""), NULL);
        break;
    case 4:
        fs_unlink(fs, &w->ctx, ino, name, false);
        break;
    case 5:
        fs_rmdir(fs, &w->ctx, ino, name);
        break;
    case 6:
        fs_rename(fs, &w->ctx, ino, name, other, random_name(rng), 0, false);
        break;
    case 7:
        fs_link(fs, &w->ctx, other, ino, name, NULL);
        break;
    case 8:
        fs_setxattr(fs, &w->ctx, ino, name, slice_of(data, len % 3), 0);
        break;
    case 9:
        fs_removexattr(fs, &w->ctx, ino, name);
        break;
    case 10:
        fs_setattr(fs, &w->ctx, ino, FS_SET_SIZE, &(struct fs_attr){.size = off * (len % 2)}, NULL);
        break;
    case 11:
        fs_fallocate(fs, &w->ctx, ino, len % 2 ? FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE : 0, off, len * 3, NULL);
        break;
    case 12:
        fs_copy_range(fs, &w->ctx, other | source_tag, off / 2, ino, off, len, NULL);
        break;
    default:
        world_write(w, ino, off * (len % 4 != 0), data, len);
    }
}

static void run_seed(uint64_t seed)
{
    struct world *w = start();
    struct omap *gaps = omap_new();
    struct kept kept[KEPT_MAX];
    struct omap_iter it;
    struct prng rng;
    unsigned count = 0;
    prng_seed(&rng, seed);
    for (unsigned step = 0; step < STEPS || count; step++) {
        char name[16];
        snprintf(name, sizeof name, "s%u", step);
        for (unsigned i = 0; i < 4; i++) random_change(w, &rng, count && i % 2 ? fs_snapshot_tag(kept[0].id) : 0);
        if (step < STEPS && count < KEPT_MAX && prng_chance(&rng, 12)) {
            kept[count].root = omap_snapshot(w->fs.map);
            kept[count++].id = take(w, name);
        } else if (count && prng_chance(&rng, 10)) {
            struct kept *victim = &kept[prng_below(&rng, count)];
            expect_equal(w, victim, gaps);
            assert_int_equal(fs_snapshot_delete(&w->fs, victim->id), 0);
            omap_free(victim->root);
            *victim = kept[--count];
        }
        if (prng_chance(&rng, 20)) fs_sweep(&w->fs);
        if (count && prng_chance(&rng, 10)) expect_equal(w, &kept[prng_below(&rng, count)], gaps);
        if (prng_chance(&rng, 3)) world_check(w);
    }
    sweep(w);
    world_check(w);
    assert_true(omap_seek(&it, w->fs.map, S("U")) && omap_iter_key(&it).p[0] > ROW_SNAPSHOT_NAME);
    assert_int_equal(fs_snapshot_totals(&w->fs).retained, 0);
    omap_free(gaps);
    world_free(w);
}

static void test_snapshots_equal_their_roots(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) run_seed(seed);
}

static bool count_extent(void *bytes, uint64_t ino, uint64_t off, struct fs_loc loc, uint32_t len)
{
    if (ino & FS_INO_RETAINED) *(uint64_t *)bytes += len;
    return true;
}

static void test_retained_data_is_counted_and_found(void **state)
{
    static const uint8_t data[4000];
    struct world *w = start();
    struct fs_extent_at at = {0};
    uint64_t file = world_file(w, FS_ROOT_INO, "f"), found = 0;
    assert_int_equal(world_write(w, file, 0, data, sizeof data), 0);
    uint32_t id = take(w, "s");
    assert_int_equal(world_write(w, file, 0, data, 1000), 0);
    assert_int_equal(world_write(w, file, 0, data, 1500), 0);
    assert_int_equal(fs_snapshot_totals(&w->fs).retained, 1500);
    while (fs_some_extents(&w->fs, &at, 2, count_extent, &found)) continue;
    assert_int_equal(found, 1500);

    assert_int_equal(fs_copy_range(&w->fs, &w->ctx, file | fs_snapshot_tag(id), 0, file, 0, 1000, NULL), 1000);
    assert_int_equal(fs_snapshot_totals(&w->fs).retained, 500);
    assert_int_equal(fs_snapshot_delete(&w->fs, id), 0);
    sweep(w);
    assert_int_equal(w->live_bytes, sizeof data);
    world_free(w);
}

static void test_temporary_files_leave_no_rows(void **state)
{
    static const uint8_t data[1000];
    struct world *w = start();
    uint64_t rows = 0;
    take(w, "s");
    for (unsigned i = 0; i < 50; i++) {
        char name[16];
        snprintf(name, sizeof name, "t%u", i);
        assert_int_equal(world_put(w, name, data, sizeof data), 0);
        assert_int_equal(fs_delete(&w->fs, &w->ctx, S(name)), 0);
        if (i == 0) rows = omap_count(w->fs.map);
    }
    assert_int_equal(omap_count(w->fs.map), rows);
    world_free(w);
}

static bool append_name(void *names, struct slice name, const struct fs_attr *attr)
{
    put_bytes(names, name);
    return true;
}

static void test_long_runs_of_newer_rows_take_bounded_steps(void **state)
{
    enum { NEWER = 20000 };
    struct world *w = start();
    struct omap *gaps = omap_new();
    struct buf names = {0};
    unsigned attempts = 0, sweeps = 0;
    world_file(w, FS_ROOT_INO, "a");
    world_file(w, FS_ROOT_INO, "z");
    uint32_t id = take(w, "s");
    for (unsigned i = 0; i < NEWER; i++) {
        char name[16];
        snprintf(name, sizeof name, "n%u", i);
        world_file(w, FS_ROOT_INO, name);
    }
    for (struct fs_view view = {.exhausted = true}; view.exhausted && attempts < 10; attempts++) {
        buf_clear(&names);
        open_view(&view, w, id, gaps);
        fs_readdir(&(struct fs){.map = view.map}, FS_ROOT_INO, S(""), append_name, &names);
        fs_view_close(&view);
    }
    assert_int_equal(attempts, 3);
    assert_true(slice_eq(buf_slice(&names), S("az")));
    assert_int_equal(omap_count(gaps), 1);
    assert_int_equal(fs_snapshot_delete(&w->fs, id), 0);
    for (; fs_unswept(&w->fs); sweeps++) fs_sweep(&w->fs);
    assert_int_equal(sweeps, 10);
    buf_free(&names);
    omap_free(gaps);
    world_free(w);
}

static void test_tags_are_reused_only_when_free(void **state)
{
    struct world *w = start();
    struct snapshot_state totals;
    struct fs_snapshot found;
    uint32_t first = take(w, "first");
    fs__snapshot_state_get(w->fs.map, &totals);
    totals.totals.last_id = 0xfffe;
    fs__snapshot_state_put(w->fs.map, &totals);
    uint32_t later = take(w, "later");
    assert_int_equal(later, 0x10000);
    assert_true(fs_snapshot_tagged(&w->fs, fs_snapshot_tag(first), &found) && found.id == first);
    assert_true(fs_snapshot_tagged(&w->fs, fs_snapshot_tag(later), &found) && found.id == later);
    assert_false(fs_snapshot_tagged(&w->fs, FS_TAG_LIST, &found));
    assert_int_equal(fs_snapshot_create(&w->fs, &(struct fs_snapshot){.name = S("first")}), -EEXIST);
    assert_int_equal(fs_snapshot_create(&w->fs, &(struct fs_snapshot){.name = S("..")}), -EINVAL);
    assert_int_equal(fs_snapshot_create(&w->fs, &(struct fs_snapshot){.name = S("a/b")}), -EINVAL);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_snapshots_equal_their_roots),
        cmocka_unit_test(test_retained_data_is_counted_and_found),
        cmocka_unit_test(test_temporary_files_leave_no_rows),
        cmocka_unit_test(test_long_runs_of_newer_rows_take_bounded_steps),
        cmocka_unit_test(test_tags_are_reused_only_when_free),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
