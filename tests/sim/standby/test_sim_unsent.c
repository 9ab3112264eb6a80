/* A standby and the three changes of protection: adoption, parity, and volumes that it does not get. pair_attempt()
 * checks that every published snapshot equals its origin outside those volumes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "base/scoped.h"
#include "fs/data/parity_mark.h"
#include "fs/snapshots/of_volume.h"
#include "fs/snapshots/unsent.h"
#include "kv/proto/protection.h"
#include "sim/scene.h"
#include "tests/sim/standby/pair.h"
#include "tests/sim/standby/tree.h"

enum { FILM_BYTES = 64 * KIB, SEEDS = 40, ROUNDS = 14 };

static void start(struct pair *p, uint64_t seed)
{
    struct sim_options options[2] = {scene_options(2 * seed + 1, "source"), scene_options(2 * seed + 2, "standby")};
    for (unsigned i = 0; i < 2; i++) {
        options[i].n = 1;
        options[i].defrag = KV_DEFRAG_OFF;
    }
    pair_start(p, &options[0], &options[1]);
}

static void stop(struct pair *p)
{
    for (unsigned i = 0; i < 2; i++) tree_check(place_fs(&p->places[i]));
    pair_stop(p);
}

static void put(struct place *place, const char *key)
{
    static const uint8_t film[FILM_BYTES] = {1};
    const struct kv_op op = {.code = KV_PUT, .name = slice_str(key), .data = slice_of(film, sizeof film)};
    assert_int_equal(place_ask(place, op), 0);
}

/* Returns 0 if there is none. */
static uint64_t inode_of(struct place *place, const char *key)
{
    struct fs_attr attr;
    return fs_walk(place_fs(place), slice_str(key), &attr) ? 0 : attr.ino;
}

static void settle(struct place *place)
{
    while (fs_adoption_root(place_fs(place)) || fs_is_marking(place_fs(place))) standby_sleep(&place->user, NS_PER_MS);
}

static int adopt(struct place *place, uint64_t dir, uint32_t options)
{
    SCOPED_BUF data = {0};
    struct fs_volume_settings settings = {.volume.id = dir};
    fs_volume_take_options(&settings.volume, options);
    fs_volume_settings_encode(&settings, &data);
    return place_ask(place, (struct kv_op){.code = KV_VOLUME_ADOPT, .ino = dir, .data = buf_slice(&data)});
}

static int set_standby(struct place *place, uint64_t volume, bool on)
{
    return place_ask(place, kv_op_volume_protect(volume, on ? 0 : FS_VOLUME_NO_STANDBY, on ? FS_VOLUME_NO_STANDBY : 0));
}

/* Returns the bytes of file data that a new snapshot costs. */
static uint64_t copy_now(struct pair *p)
{
    const uint64_t before = p->link.fetched_bytes;
    place_snapshot(p->source);
    pair_sync(p);
    return p->link.fetched_bytes - before;
}

/* A new pairing fences the service's session, which takes a moment to come back. */
static int attempt(struct pair *p)
{
    const int result = pair_attempt(p, UINT64_MAX);
    if (result != QE_SESSION) return result;
    standby_sleep(&p->source->user, NS_PER_S);
    return pair_attempt(p, UINT64_MAX);
}

static int list_in_copy(struct pair *p, uint64_t dir)
{
    const uint64_t tag = fs_snapshot_tag(place_status(p->standby).state.base.id);
    return place_ask(p->standby, (struct kv_op){.code = KV_READDIR, .ino = dir | tag, .len = KIB});
}

static void count_difference(void *count, struct slice path, bool unreadable) { ++*(unsigned *)count; }

static void verify(struct pair *p)
{
    unsigned count = 0;
    assert_int_equal(standby_verify(&p->link, count_difference, &count), 0);
    assert_int_equal(count, 0);
}

static void promote(struct pair *p, bool force) { assert_int_equal(standby_promote(&p->standby->user, force), 0); }

static void switch_sites(struct pair *p)
{
    const struct kv_op op = {.code = KV_STANDBY_DEMOTE, .name = slice_of(p->link.settings.machine, IDENTITY_ID_BYTES)};
    assert_int_equal(place_ask(p->source, op), 0);
    pair_sync(p);
    promote(p, false);
    pair_reverse(p);
}

static bool is_unfinished(struct place *place, uint64_t id)
{
    struct fs_volume volume;
    assert_true(fs_volume_get(place_fs(place), id, &volume));
    return volume.unfinished;
}

/* Returns the volume of films, which the standby has copied. */
static uint64_t start_with_films(struct pair *p)
{
    start(p, 0);
    put(p->source, "films/old/1");
    put(p->source, "films/2");
    put(p->source, "letter");
    copy_now(p);
    const uint64_t films = inode_of(p->source, "films");
    assert_int_equal(adopt(p->source, films, 0), 0);
    assert_int_equal(copy_now(p), 0);
    assert_int_equal(fs_volume_of(place_fs(p->standby), inode_of(p->standby, "films/old/1")), films);
    return films;
}

/* ---- stories ---- */

static void the_option_removes_the_files_from_the_next_copy_and_clearing_it_sends_them(void **state)
{
    struct pair p;
    const uint64_t films = start_with_films(&p), old = inode_of(p.source, "films/2");
    const uint32_t before = place_status(p.standby).state.base.id;
    assert_int_equal(set_standby(p.source, films, false), 0);
    put(p.source, "films/3");
    put(p.source, "thesis");
    assert_int_equal(copy_now(&p), FILM_BYTES);
    assert_int_equal(place_status(p.source).newest_bytes, 2 * FILM_BYTES);
    assert_int_equal(list_in_copy(&p, films), -ENODATA);
    assert_int_equal(inode_of(p.standby, "films/2"), 0);
    assert_int_equal(place_ask(p.standby, (struct kv_op){.code = KV_GETATTR, .ino = old | fs_snapshot_tag(before)}), 0);
    verify(&p);

    assert_int_equal(set_standby(p.source, films, true), 0);
    assert_int_equal(copy_now(&p), 3 * FILM_BYTES);
    assert_int_equal(list_in_copy(&p, films), 0);
    verify(&p);
    stop(&p);
}

static void each_site_keeps_its_own_files_across_switches(void **state)
{
    struct pair p;
    const uint64_t films = start_with_films(&p);
    struct place *home = p.source, *vault = p.standby;
    assert_int_equal(set_standby(home, films, false), 0);
    switch_sites(&p);
    assert_true(is_unfinished(vault, films));
    assert_int_equal(list_in_copy(&(struct pair){.standby = vault}, films), -ENODATA);
    put(vault, "films/of-the-vault");
    put(vault, "note");
    assert_int_equal(copy_now(&p), FILM_BYTES);
    assert_int_equal(list_in_copy(&p, films), 0);
    verify(&p);
    switch_sites(&p);
    copy_now(&p);
    assert_true(inode_of(home, "films/old/1") && inode_of(home, "note") && !inode_of(home, "films/of-the-vault"));
    assert_true(inode_of(vault, "films/of-the-vault") && !inode_of(vault, "films/old/1"));
    assert_false(is_unfinished(home, films));

    /* The standby refuses to mix the two, and resumes when the source gives up. */
    assert_int_equal(set_standby(home, films, true), 0);
    place_snapshot(home);
    assert_int_equal(attempt(&p), -ENOTEMPTY);
    assert_int_equal(set_standby(home, films, false), 0);
    copy_now(&p);
    assert_true(inode_of(vault, "films/of-the-vault") && !inode_of(vault, "films/old/1"));

    /* The other way out is to remove the standby's files. */
    assert_int_equal(set_standby(home, films, true), 0);
    promote(&p, true);
    assert_int_equal(place_ask(vault, (struct kv_op){.code = KV_DELETE, .name = slice_str("films/of-the-vault")}), 0);
    pair_again(&p);
    copy_now(&p);
    assert_true(inode_of(vault, "films/old/1") && !inode_of(vault, "films/of-the-vault"));
    stop(&p);
}

static void a_former_source_keeps_its_files_although_the_common_snapshot_predates_the_option(void **state)
{
    struct pair p;
    const uint64_t films = start_with_films(&p);
    struct place *home = p.source, *vault = p.standby;
    assert_int_equal(set_standby(home, films, false), 0);
    put(home, "films/3");
    assert_int_equal(place_ask(home, (struct kv_op){.code = KV_DELETE, .name = slice_str("films/old/1")}), 0);
    promote(&p, true);
    pair_reverse(&p);
    place_snapshot(vault);
    assert_int_equal(attempt(&p), -ENOTEMPTY);
    assert_int_equal(set_standby(vault, films, false), 0);
    assert_int_equal(copy_now(&p), 0);
    assert_true(inode_of(home, "films/2") && inode_of(home, "films/3"));
    verify(&p);
    stop(&p);
}

static void the_deletion_of_the_empty_volume_at_the_other_site_deletes_no_film(void **state)
{
    struct pair p;
    const uint64_t films = start_with_films(&p);
    assert_int_equal(set_standby(p.source, films, false), 0);
    switch_sites(&p);
    const struct kv_op delete = {.code = KV_VOLUME_DELETE, .ino = FS_ROOT_INO, .name = slice_str("films")};
    assert_int_equal(place_ask(p.source, delete), 0);
    place_snapshot(p.source);
    assert_int_equal(attempt(&p), -ENOTEMPTY);
    promote(&p, true);
    assert_true(inode_of(p.standby, "films/old/1"));
    stop(&p);
}

/* The service is killed at each of its steps, and the standby is then promoted. */
static void a_promotion_during_a_change_of_the_option_gives_one_whole_state(void **state)
{
    for (unsigned sends = 0, interrupted = 0; sends < 2; sends++, interrupted = 0) {
        for (int result = -EINTR; result == -EINTR; interrupted++) {
            struct pair p;
            const uint64_t films = start_with_films(&p);
            assert_int_equal(set_standby(p.source, films, false), 0);
            if (sends) copy_now(&p);
            assert_int_equal(set_standby(p.source, films, sends), 0);
            place_snapshot(p.source);
            result = pair_attempt(&p, interrupted + 1);
            standby_sleep(&p.standby->user, NS_PER_S);
            const bool has_films = list_in_copy(&p, films) == 0;
            promote(&p, true);
            assert_int_equal(inode_of(p.standby, "films/old/1") && inode_of(p.standby, "films/2"), has_films);
            assert_int_equal(is_unfinished(p.standby, films), !has_films);
            stop(&p);
        }
        assert_true(interrupted > 5);
    }
}

static void a_standby_takes_no_snapshot_of_a_volume_that_it_does_not_get(void **state)
{
    struct pair p;
    SCOPED_BUF schedule = {0};
    const uint64_t films = start_with_films(&p);
    kv_schedule_encode(&(struct kv_schedule){.keep[KV_SNAPSHOT_HOURLY] = 1}, &schedule);
    const struct kv_op op = {.code = KV_VSNAP_SCHEDULE, .ino = films, .data = buf_slice(&schedule)};
    assert_int_equal(set_standby(p.source, films, false), 0);
    assert_int_equal(place_ask(p.source, op), 0);
    copy_now(&p);
    assert_false(fs_volume_snapshot_next(place_fs(p.standby), films, 0, &(struct fs_snapshot){0}));
    stop(&p);
}

static void the_option_is_refused_while_a_standby_does_not_know_it(void **state)
{
    struct pair p;
    SCOPED_BUF report = {0};
    const uint64_t films = start_with_films(&p);
    kv_standby_progress_encode(&(struct kv_standby_progress){.name = "vault"}, &report);
    put_u8(&report, KV_REPORT_TAKES_BLOCKS);
    const struct slice machine = slice_of(p.link.settings.machine, IDENTITY_ID_BYTES);
    const struct kv_op create =
        kv_op_volume_create(FS_ROOT_INO, slice_str("new"), &(struct fs_volume){.no_standby = true}, 0, 0);
    assert_int_equal(
        place_ask(p.source, (struct kv_op){.code = KV_STANDBY_REPORT, .name = machine, .data = buf_slice(&report)}), 0);
    assert_int_equal(set_standby(p.source, films, false), KV_STANDBY_IS_OLDER);
    assert_int_equal(place_ask(p.source, create), KV_STANDBY_IS_OLDER);
    copy_now(&p);
    assert_int_equal(set_standby(p.source, films, false), 0);
    stop(&p);
}

static void a_standby_marks_its_own_copy_of_the_films(void **state)
{
    struct pair p;
    const uint64_t films = start_with_films(&p);
    assert_int_equal(place_ask(p.source, kv_op_volume_protect(films, FS_VOLUME_PARITY, 0)), 0);
    assert_int_equal(copy_now(&p), 0);
    for (unsigned i = 0; i < 2; i++) {
        settle(&p.places[i]);
        assert_int_equal(fs_marked_bytes(place_fs(&p.places[i]), 1, UINT64_MAX), 2 * FILM_BYTES);
    }
    stop(&p);
}

/* The files are documents again, so they must lose their marked data. */
static void a_former_source_survives_the_loss_of_an_adoption_with_parity(void **state)
{
    struct pair p;
    start(&p, 0);
    put(p.source, "films/1");
    copy_now(&p);
    assert_int_equal(adopt(p.source, inode_of(p.source, "films"), FS_VOLUME_PARITY), 0);
    settle(p.source);
    promote(&p, true);
    pair_reverse(&p);
    assert_int_equal(copy_now(&p), FILM_BYTES);
    verify(&p);
    stop(&p);
}

/* ---- random runs ---- */

static struct {
    unsigned adoptions, marked, omitted, refusals, switches, drills;
} seen;

static uint64_t draw_top_directory(struct pair *p)
{
    static const char *const names[] = {"a", "ab", "b"};
    const struct slice name = slice_str(names[prng_below(&p->rng, 3)]);
    place_ask(p->source, (struct kv_op){.code = KV_MKNOD, .ino = FS_ROOT_INO, .name = name, .mode = S_IFDIR | S_IRWXU});
    return fs_child(place_fs(p->source), FS_ROOT_INO, name, NULL);
}

static void change_protection(struct pair *p)
{
    const uint64_t dir = draw_top_directory(p), what = prng_below(&p->rng, 6);
    const uint32_t options = what == 0 ? FS_VOLUME_PARITY : what < 3 ? FS_VOLUME_NO_STANDBY : 0;
    if (fs_volume_of(place_fs(p->source), dir)) {
        place_ask(p->source, kv_op_volume_protect(dir, options, what >= 4 ? FS_VOLUME_NO_STANDBY : 0));
    } else if (adopt(p->source, dir, options) == 0) {
        settle(p->source);
        seen.adoptions += fs_volume_of(place_fs(p->source), dir) != 0;
    }
    settle(p->source);
}

/* After a refusal, the owner follows its advice, and gives up the files of the standby. */
static void synchronize(struct pair *p)
{
    int result;
    place_snapshot(p->source);
    for (unsigned attempts = 0; (result = attempt(p)) != 0; attempts++) {
        if (attempts == 20) fail_msg("the standby does not catch up: %s", p->link.error);
        if (result != -ENOTEMPTY) continue;
        seen.refusals++;
        promote(p, true);
        for (struct fs_volume v = {0}; fs_volume_next(place_fs(p->standby), v.id, &v);)
            set_standby(p->standby, v.id, true);
        pair_again(p);
    }
    verify(p);
}

static void run_randomly(uint64_t seed)
{
    struct pair p;
    start(&p, seed);
    synchronize(&p);
    for (unsigned round = 0; round < ROUNDS; round++) {
        place_mutate(p.source, &p.rng, prng_below(&p.rng, 60));
        change_protection(&p);
        place_snapshot(p.source);
        place_mutate(p.source, &p.rng, prng_below(&p.rng, 10));
        if (prng_chance(&p.rng, 30)) change_protection(&p);
        pair_attempt(&p, prng_between(&p.rng, 1, 30));
        const uint64_t what = prng_below(&p.rng, 10);
        if (what == 0) place_destroy_snapshot(p.source, place_status(p.standby).state.progress.origin.id);
        if (what == 1 || what == 2) {
            standby_sleep(&p.standby->user, NS_PER_S);
            promote(&p, true);
            tree_check(place_fs(p.standby));
            (what == 1 ? pair_reverse : pair_again)(&p);
            seen.switches += what == 1;
            seen.drills += what == 2;
        }
        if (what <= 5) synchronize(&p);
        if (what <= 5) tree_check(place_fs(p.standby));
        seen.omitted += fs_unsent_next(place_fs(p.standby), 0) != 0;
    }
    synchronize(&p);
    seen.marked += fs_marked_bytes(place_fs(p.standby), 1, UINT64_MAX) > 0;
    stop(&p);
}

static void random_changes_of_protection_keep_each_copy_equal_to_its_origin(void **state)
{
    sim_seeds(1, SEEDS, run_randomly);
    if (sim_seed_count(SEEDS) < SEEDS) return;
    assert_true(seen.adoptions && seen.marked && seen.omitted && seen.refusals && seen.switches && seen.drills);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_option_removes_the_files_from_the_next_copy_and_clearing_it_sends_them),
        cmocka_unit_test(each_site_keeps_its_own_files_across_switches),
        cmocka_unit_test(a_former_source_keeps_its_files_although_the_common_snapshot_predates_the_option),
        cmocka_unit_test(the_deletion_of_the_empty_volume_at_the_other_site_deletes_no_film),
        cmocka_unit_test(a_promotion_during_a_change_of_the_option_gives_one_whole_state),
        cmocka_unit_test(a_standby_takes_no_snapshot_of_a_volume_that_it_does_not_get),
        cmocka_unit_test(the_option_is_refused_while_a_standby_does_not_know_it),
        cmocka_unit_test(a_standby_marks_its_own_copy_of_the_films),
        cmocka_unit_test(a_former_source_survives_the_loss_of_an_adoption_with_parity),
        cmocka_unit_test(random_changes_of_protection_keep_each_copy_equal_to_its_origin),
    };
    if (getenv("QFS_ONLY")) cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
