/* Random runs that check the laws of laws.h. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>
#undef fail /* The commands have a function of that name. */

#include "tests/sim/laws/story.h"

enum { STEPS = 16, SHORTAGE_EVERY = 4, SEEDS = 600, DISK_SEEDS = 60, COVERING_SEEDS = 50, STORY_SEEDS = 10 };

static void write_files(struct laws *w)
{
    uint64_t end = min_u64(w->written + prng_between(&w->rng, 100 * KIB, 1500 * KIB), LAWS_WRITTEN_MAX);
    sim_say(w->cluster, "laws: writing up to %" PRIu64 " KiB", end / KIB);
    while (w->written < end) {
        uint32_t bytes = (uint32_t)prng_between(&w->rng, 8 * KIB, 40 * KIB);
        if (laws_write(w, bytes) == 0) continue;
        laws_try_without_faulty(w, bytes);
        return;
    }
}

static void delete_files(struct laws *w)
{
    for (unsigned count = w->nfiles / 4; count && laws_copies(w); count--)
        laws_delete(w, &w->files[prng_below(&w->rng, w->nfiles)]);
}

static void restart_all(struct laws *w) { (prng_chance(&w->rng, 50) ? laws_restart_together : laws_restart_in_turn)(w); }

static void take_step(struct laws *w)
{
    static void (*const steps[])(struct laws *) = {
        laws_inject, laws_inject, laws_inject, laws_inject,  laws_operate,   laws_operate,    laws_operate,
        write_files, write_files, write_files, delete_files, laws_try_claim, laws_try_command};
    unsigned nfiles = w->nfiles;
    steps[prng_below(&w->rng, sizeof steps / sizeof *steps)](w);
    if (w->nfiles != nfiles && (!w->recovered_all || w->nfiles < nfiles)) laws_try_full_member(w);
    if (prng_chance(&w->rng, 20)) laws_scrub(w);
    if (prng_chance(&w->rng, 3)) restart_all(w);
    if (prng_chance(&w->rng, 2)) laws_recover(w);
    uint64_t longest_pause = prng_chance(&w->rng, 50) ? 1000 : 10000;
    laws_sleep(w, prng_below(&w->rng, longest_pause));
}

static unsigned recovered_runs;

static void run_with(uint64_t seed, bool failing_disks)
{
    struct laws *w = laws_new(seed, NULL);
    w->failing_disks = failing_disks;
    laws_sleep(w, 3000);
    laws_set_copies(w);
    if (prng_chance(&w->rng, 60)) laws_schedule_snapshots(w);
    write_files(w);
    for (unsigned i = 0; i < STEPS; i++) take_step(w);

    sim_say(w->cluster, "laws: only the lasting faults remain");
    laws_end_faults(w, UINT64_MAX - 1);
    if (prng_chance(&w->rng, 25)) restart_all(w);
    laws_check_repair(w);
    laws_try_reads(w);

    sim_say(w->cluster, "laws: all faults end");
    laws_end_faults(w, UINT64_MAX);
    laws_check_repair(w);
    laws_scrub(w);
    laws_check_repair(w);
    laws_check_unfinished(w);
    laws_try_command(w);
    laws_try_claim(w);
    if (seed % SHORTAGE_EVERY == 1) laws_try_shortage(w, prng_below(&w->rng, LAWS_SHORTAGES), prng_chance(&w->rng, 50));
    recovered_runs += w->recovered_all;
    laws_free(w);
}

static void run(uint64_t seed) { run_with(seed, false); }

static void run_with_failing_disks(uint64_t seed) { run_with(seed, true); }

static void check_ceilings(unsigned runs)
{
    if (laws_overused_exception(runs))
        sim_fail(NULL, "too many runs need the exception to %s", laws_overused_exception(runs));
}

static void test_failing_disks(void **state)
{
    sim_seeds(1, DISK_SEEDS, run_with_failing_disks);
    check_ceilings(sim_seed_count(DISK_SEEDS));
    if (sim_seed_count(DISK_SEEDS) >= DISK_SEEDS && laws_unused_fault(true))
        sim_fail(NULL, "no server %s", laws_unused_fault(true));
}

static void tell_stories(const struct story *stories)
{
    const char *only = getenv("QFS_ONLY");
    for (const struct story *s = stories; s->name; s++)
        if (!only || strcmp(only, "test_stories") == 0 || strcmp(only, s->name) == 0)
            sim_seeds_of(s->name, (uint64_t)(s - stories), STORY_SEEDS, s->tell);
}

static void test_stories(void **state)
{
    tell_stories(remedy_stories);
    tell_stories(restart_stories);
    tell_stories(placement_stories);
    tell_stories(log_stories);
    tell_stories(space_stories);
    tell_stories(endurance_stories);
    tell_stories(recover_stories);
    tell_stories(exception_stories);
    tell_stories(claim_stories);
    tell_stories(command_stories);
    const char *only = getenv("QFS_ONLY");
    if ((!only || strcmp(only, "test_stories") == 0) && laws_unused_exception())
        sim_fail(NULL, "no story has the exception to %s", laws_unused_exception());
}

static void test_laws(void **state)
{
    sim_seeds(1, SEEDS, run);
    check_ceilings(sim_seed_count(SEEDS));
    print_message("law 7 has judged %u of %u runs\n", recovered_runs, sim_seed_count(SEEDS));
    for (enum laws_shortage which = 0; which < LAWS_SHORTAGES && sim_seed_count(SEEDS) >= SEEDS; which++)
        assert_true(laws_refusing_trials(which) >= SEEDS / 100);
    if (sim_seed_count(SEEDS) >= COVERING_SEEDS) assert_true(3 * recovered_runs >= sim_seed_count(SEEDS));
    if (sim_seed_count(SEEDS) >= COVERING_SEEDS) assert_true(laws_safe_commands() >= sim_seed_count(SEEDS) / 4);
    if (sim_seed_count(SEEDS) >= COVERING_SEEDS && laws_unused_fault(false))
        sim_fail(NULL, "no server %s", laws_unused_fault(false));
}

static int print_exceptions(void **state)
{
    laws_print_exceptions();
    laws_forget_trials();
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test_teardown(test_stories, print_exceptions),
                                       cmocka_unit_test_teardown(test_laws, print_exceptions),
                                       cmocka_unit_test_teardown(test_failing_disks, print_exceptions)};
    const char *only = getenv("QFS_ONLY");
    bool names_story = only && strncmp(only, "test_", strlen("test_")) != 0;
    cmocka_set_test_filter(names_story ? "test_stories" : only);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
