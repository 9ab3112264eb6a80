/* The adoption of a directory, and the pass that marks the data of a volume with parity. */
#include "world.h"

#include <errno.h>
#include <stdio.h>

#include "base/scoped.h"
#include "fs/accounts/adoption.h"
#include "fs/data/parity_mark.h"

enum { BYTES = 8 * KIB, MANY = 5000 };

static struct world *w;
static uint64_t top;

static int set_up(void **state)
{
    w = world_new();
    w->fs.level = LEVEL_NEWEST;
    w->fs.extended = true;
    top = world_dir(w, FS_ROOT_INO, "top");
    return 0;
}

static int tear_down(void **state)
{
    world_check(w);
    world_free(w);
    return 0;
}

static uint64_t film(uint64_t dir, const char *name)
{
    static const uint8_t bytes[BYTES] = {1};
    const uint64_t ino = world_file(w, dir, name);
    assert_int_equal(world_write(w, ino, 0, bytes, sizeof bytes), 0);
    return ino;
}

static void link_to(uint64_t ino, uint64_t dir, const char *name)
{
    assert_int_equal(fs_link(&w->fs, &w->ctx, ino, dir, S(name), NULL), 0);
}

static uint32_t snapshot(uint64_t volume, const char *name)
{
    struct fs_snapshot s = {.volume = volume, .name = S(name)};
    assert_int_equal(fs_snapshot_create(&w->fs, &s), 0);
    return s.id;
}

static bool is_never_cached(void *ctx, uint64_t ino) { return false; }

/* Returns the number of steps. */
static unsigned adopt(struct fs_volume settings)
{
    unsigned steps = 0;
    settings.id = top;
    assert_int_equal(fs_adoption_begin(&w->fs, &(struct fs_volume_settings){.volume = settings}), 0);
    for (; fs_adoption_root(&w->fs); steps++) {
        assert_int_equal(fs_snapshot_create(&w->fs, &(struct fs_snapshot){.name = S("half")}), -EBUSY);
        fs_adoption_step(&w->fs, w->ctx.now, is_never_cached, NULL);
        world_check(w);
    }
    return steps;
}

static struct fs_survey survey(void)
{
    struct fs_survey s = {.root = top};
    while (!s.has_ended) assert_int_equal(fs_survey_page(&w->fs, &s), 0);
    return s;
}

/* A survey has to foresee the result. */
static uint64_t mark(void)
{
    while (fs_unswept(&w->fs)) fs_sweep(&w->fs);
    const uint64_t before = fs_marked_bytes(&w->fs, 0, UINT64_MAX);
    struct fs_survey s = {.root = top, .is_volume = true, .counts_data = true};
    while (!s.has_ended) assert_int_equal(fs_survey_page(&w->fs, &s), 0);
    assert_int_equal(fs_volume_give_parity(&w->fs, top), 0);
    while (fs_unswept(&w->fs)) fs_sweep(&w->fs);
    assert_int_equal(fs_marked_bytes(&w->fs, 0, UINT64_MAX), before + s.markable_bytes);
    assert_int_equal(fs_marks_left_bytes(&w->fs), s.left_bytes);
    return fs_marked_bytes(&w->fs, 0, UINT64_MAX);
}

/* ---- adoption ---- */

static void it_changes_nothing_but_the_volume_in_bounded_steps(void **state)
{
    char name[16];
    struct fs_volume volume;
    SCOPED_BUF before = {0};
    SCOPED_BUF after = {0};
    const uint64_t inner = world_dir(w, top, "inner"), file = film(inner, "film"), outside = film(FS_ROOT_INO, "z");
    for (unsigned i = 0; i < MANY; i++) {
        snprintf(name, sizeof name, "%u", i);
        world_file(w, i % 2 ? top : inner, name);
    }
    link_to(file, top, "second name");
    assert_int_equal(fs_setflags(&w->fs, &w->ctx, file, FS_FLAG_IMMUTABLE, FS_FLAGS_ALL, NULL), 0);
    assert_int_equal(fs_account_set(&w->fs, fs_user(0), 0, &(struct fs_limits){FS_LIMIT_FILES, .files = 2 * MANY}), 0);
    snapshot(0, "before");
    const struct fs_attr attr = world_attr(w, file);
    const struct fs_amount used = survey().used;
    world_dump_below(w, &w->fs, inner, &before);

    assert_in_range(adopt((struct fs_volume){.limit.bytes = MIB}), 6, 8);
    world_dump_below(w, &w->fs, inner, &after);
    assert_true(slice_eq(buf_slice(&before), buf_slice(&after)));
    assert_true(world_attr(w, file).version == attr.version && world_attr(w, file).ctime == attr.ctime);
    assert_true(fs_volume_get(&w->fs, top, &volume) && !volume.unfinished && volume.limit.bytes == MIB);
    assert_true(volume.used.files == MANY + 2 && volume.used.bytes == BYTES);
    assert_true(used.files == volume.used.files && used.bytes == volume.used.bytes);
    assert_true(fs_volume_of(&w->fs, file) == top && !fs_volume_of(&w->fs, outside));
}

/* The names of a file sort by their directories, which are made in this order. */
static void a_link_outside_is_found_wherever_it_sorts(void **state)
{
    const uint64_t dirs[] = {FS_ROOT_INO, top, world_dir(w, FS_ROOT_INO, "between"), world_dir(w, top, "inner"),
                             world_dir(w, FS_ROOT_INO, "last")};
    const uint64_t file = world_file(w, dirs[1], "file");
    link_to(file, dirs[3], "file");
    for (unsigned i = 0; i < 5; i += 2) {
        assert_int_equal(survey().obstacle, FS_NO_OBSTACLE);
        link_to(file, dirs[i], "file");
        assert_true(survey().obstacle == FS_OUTER_LINK && survey().culprit == file);
        adopt((struct fs_volume){0});
        assert_int_equal(fs_volume_of(&w->fs, top), 0);
        assert_int_equal(fs_unlink(&w->fs, &w->ctx, dirs[i], S("file"), false), 0);
    }
}

static void volumes_do_not_nest(void **state)
{
    struct fs_attr inner;
    assert_int_equal(fs_volume_create(&w->fs, &w->ctx, world_dir(w, top, "a"), S("v"), &(struct fs_volume){0}, &inner),
                     0);
    assert_true(survey().obstacle == FS_INNER_VOLUME && survey().culprit == inner.ino);
    adopt((struct fs_volume){0});
    assert_int_equal(fs_volume_of(&w->fs, top), 0);
    const struct {
        struct fs_volume volume;
        int err;
    } refused[] = {{{.id = inner.ino}, -EEXIST},
                   {{.id = world_dir(w, inner.ino, "d")}, -EXDEV},
                   {{.id = FS_ROOT_INO}, -EINVAL},
                   {{.id = world_file(w, top, "f")}, -ENOTDIR},
                   {{.id = top, .no_snapshots = true}, -ENOTEMPTY}};
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++)
        assert_int_equal(fs_adoption_begin(&w->fs, &(struct fs_volume_settings){.volume = refused[i].volume}),
                         refused[i].err);
}

static void a_file_without_a_name_joins_when_it_gets_one(void **state)
{
    struct fs_attr older, newer;
    w->ctx.session = 7;
    fs_session_add(&w->fs, w->ctx.session);
    assert_int_equal(fs_tmpfile(&w->fs, &w->ctx, top, S_IFREG, false, &older), 0);
    adopt((struct fs_volume){0});
    assert_int_equal(fs_tmpfile(&w->fs, &w->ctx, FS_ROOT_INO, S_IFREG, false, &newer), 0);
    link_to(older.ino, top, "older");
    assert_int_equal(fs_volume_of(&w->fs, older.ino), top);
    assert_int_equal(fs_link(&w->fs, &w->ctx, newer.ino, top, S("newer"), NULL), -EXDEV);
}

/* The emptying of a file with many extents gives the later ones another number. */
static void a_snapshot_of_the_volume_keeps_a_file_that_was_once_emptied(void **state)
{
    static const uint8_t old[BYTES] = {1}, new[BYTES] = {2};
    struct fs_snapshot s;
    struct fs_view view;
    SCOPED_BUF read = {0};
    const uint64_t file = world_file(w, top, "file");
    for (uint64_t i = 0; i < 4 * MANY; i++) assert_int_equal(world_write(w, file, 2 * i * KIB, old, KIB), 0);
    assert_int_equal(fs_setattr(&w->fs, &w->ctx, file, FS_SET_SIZE, &(struct fs_attr){0}, NULL), 0);
    while (fs_unswept(&w->fs)) fs_sweep(&w->fs);
    assert_int_equal(world_write(w, file, 0, old, BYTES), 0);
    adopt((struct fs_volume){0});
    assert_true(fs_snapshot_get(&w->fs, snapshot(top, "own"), &s));
    assert_int_equal(world_write(w, file, 0, new, BYTES), 0);
    fs_view_open(&view, &w->fs, &s, NULL);
    assert_int_equal(world_read(w, &(struct fs){.map = view.map}, file, 0, BYTES, &read), BYTES);
    fs_view_close(&view);
    assert_memory_equal(read.p, old, BYTES);
}

/* ---- the pass ---- */

static void share(uint64_t from, uint64_t to, uint64_t len)
{
    assert_int_equal(fs_copy_range(&w->fs, &w->ctx, from, 0, to, 0, len, NULL), len);
}

static void data_that_a_document_shares_stays_in_copies_until_the_next_pass(void **state)
{
    const uint64_t clip = world_file(w, FS_ROOT_INO, "clip");
    share(film(top, "shared"), clip, BYTES / 2);
    film(top, "alone");
    film(FS_ROOT_INO, "document");
    adopt((struct fs_volume){0});
    const uint32_t before = snapshot(0, "before");
    assert_false(fs_marks_postdate(&w->fs, before));
    assert_int_equal(mark(), BYTES);
    assert_int_equal(fs_marks_left_bytes(&w->fs), BYTES);
    assert_true(fs_marks_postdate(&w->fs, before));
    assert_int_equal(fs_unlink(&w->fs, &w->ctx, FS_ROOT_INO, S("clip"), false), 0);
    assert_int_equal(fs_snapshot_delete(&w->fs, before), 0);
    assert_int_equal(mark(), 2 * BYTES);
    assert_int_equal(fs_marks_left_bytes(&w->fs), 0);
}

static void no_border_divides_an_extent_of_a_snapshot_or_a_backup(void **state)
{
    for (unsigned pins = 0; pins < 2; pins++) {
        const uint64_t file = film(top, pins ? "pinned" : "saved");
        if (pins) fs_pin(&w->fs, 7, w->entries + 1);
        if (!pins) adopt((struct fs_volume){0}), snapshot(0, "before");
        assert_int_equal(fs_setattr(&w->fs, &w->ctx, file, FS_SET_SIZE, &(struct fs_attr){.size = BYTES / 2}, NULL), 0);
        if (!pins) continue;
        assert_int_equal(mark(), 0);
        fs_unpin(&w->fs, 7);
    }
    while (fs_unswept(&w->fs)) fs_sweep(&w->fs);
    assert_int_equal(mark(), BYTES / 2);
}

static bool is_always_striped(const struct omap *map, uint64_t index, bool marked) { return marked; }

static void a_band_that_has_had_a_code_gets_no_mark(void **state)
{
    film(top, "film");
    adopt((struct fs_volume){0});
    w->fs.is_striped = is_always_striped;
    assert_int_equal(mark(), 0);
    assert_int_equal(fs_marks_left_bytes(&w->fs), BYTES);
}

static void a_paused_pass_marks_nothing(void **state)
{
    film(top, "film");
    adopt((struct fs_volume){.parity = true});
    fs_marks_pause(&w->fs, true);
    fs_sweep(&w->fs);
    assert_true(!fs_unswept(&w->fs) && !fs_marked_bytes(&w->fs, 0, UINT64_MAX));
    fs_marks_pause(&w->fs, false);
    fs_sweep(&w->fs);
    assert_int_equal(fs_marked_bytes(&w->fs, 0, UINT64_MAX), BYTES);
}

static void a_clone_shares_the_data_that_has_stayed_in_copies(void **state)
{
    struct fs_attr clone;
    const uint64_t file = film(top, "film"), clip = world_file(w, FS_ROOT_INO, "clip");
    share(file, clip, BYTES);
    adopt((struct fs_volume){0});
    assert_int_equal(mark(), 0);
    assert_int_equal(
        fs_volume_create(&w->fs, &w->ctx, FS_ROOT_INO, S("clone"), &(struct fs_volume){.parity = true}, &clone), 0);
    const uint64_t copy = world_file(w, clone.ino, "film");
    assert_int_equal(fs_copy_range(&w->fs, &w->ctx, clip, 0, copy, 0, BYTES, NULL), -EXDEV);
    share(file, copy, BYTES);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(it_changes_nothing_but_the_volume_in_bounded_steps),
        TEST(a_link_outside_is_found_wherever_it_sorts),
        TEST(volumes_do_not_nest),
        TEST(a_file_without_a_name_joins_when_it_gets_one),
        TEST(a_snapshot_of_the_volume_keeps_a_file_that_was_once_emptied),
        TEST(data_that_a_document_shares_stays_in_copies_until_the_next_pass),
        TEST(no_border_divides_an_extent_of_a_snapshot_or_a_backup),
        TEST(a_band_that_has_had_a_code_gets_no_mark),
        TEST(a_paused_pass_marks_nothing),
        TEST(a_clone_shares_the_data_that_has_stayed_in_copies),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
