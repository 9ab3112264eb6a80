/* Random runs that check the laws of laws.h.
 *
 * 1. Claims are true. The disks have the copies that `status` counts, at most 11 seconds after a fault. The
 *    members that may stop are switched off, and reads and a write must succeed. A clean scrub leaves no counted copy
 *    damaged.
 * 2. The cluster makes nothing worse. No deletion of a copy and no removal of a running member leaves fewer copies
 *    than the target, except that a full member may go down to `--min`. No snapshot expires while the disks are large
 *    enough. A silently damaged copy does not count if the deleted one has been assigned or out of reach since.
 *    A shortage excuses no drop from a failed disk, and an unforced removal of a silent member costs no file
 *    (readable.c). The snapshot that keeps a day of history is never deleted for space (model.c).
 * 3. Redundancy returns. Every file regains as many copies as the healthy members can hold. For each copy that is
 *    still missing, health names a member that lacks it, and a fault that this member really has.
 * 4. Half broken is no worse than off. If writes fail for 30 seconds, they also fail with the faulty machine
 *    switched off.
 * 5. Damage does not spread. A file with an intact copy on a reachable member is read correctly. A lost page of
 *    packed data costs only the blocks with bytes on it.
 * 6. Safe commands finish. If every member is sound or off, and enough remain for a majority and all copies, a
 *    command succeeds without `--force`. That includes a machine that is reinstalled with its stores. Health names
 *    what a killed command has left unfinished.
 * 7. A full member suffices. After writes and deletions, and while a member that is assigned all data catches up,
 *    `recover` runs on a copy of its disks. All file data is then intact, unless a fault has kept data from that
 *    member. Its status must then say so, and a full member must keep a whole scheduled snapshot. At least a third of
 *    the runs must read back such a member. `sim-full-member` adds overwrites behind a slow link.
 *    For coded data, any K holders of a band suffice (holder_stories.c).
 * 8. A restart changes no decision. Only stories check this (restart_stories.c). In random runs, restarts are a
 *    fault like any other.
 * 9. One user cannot stop the others. `sim-memory` grows each kind of metadata until it is refused. The maps stay
 *    within the memory, and reading and deleting work. `full-memory` repeats this under `ulimit -d`.
 * 10. A shortage refuses, and loses nothing. All members run out of bytes, inodes, a disk quota or memory, and may
 *    restart. Writes then fail with ENOSPC, health names the resource and the members, and files and snapshots stay.
 *    Within 10 seconds of the release, writes succeed, and health stops saying that they fail.
 * 12. Reports of loss are exact. After any loss, a scrub lists the files and snapshots whose reads fail, and no
 *    others, and `status` then names the same files. A removal lists those that cannot be read without its member.
 *    Stories go beyond what was promised, with more data than one member holds (report_stories.c).
 *
 * With a parity volume, each kind of data has its own target: P + 1 equivalent copies for coded films, and whole copies
 * for documents, also in snapshots. Law 7 then applies to the documents. See also volume_stories.c.
 * These runs also have snapshots of volumes, clones, rollbacks and undelete (volumes.c), and a standby (standby.c). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>
#undef fail /* The commands have a function of that name. */

#include "sim/codec.h"
#include "tests/sim/laws/story.h"

enum { STEPS = 16, SHORTAGE_EVERY = 4, SEEDS = 400, DISK_SEEDS = 60, COVERING_SEEDS = 40, STORY_SEEDS = 10 };
enum { ZONE_STORY_SEEDS = 2, HISTORY_STORY_SEEDS = 3 };
enum { PARITY_SEEDS = 16, PARITY_STORY_SEEDS = 4, VOLUME_SEEDS = 16, VOLUME_STORY_SEEDS = 3 };
enum { PROTECTION_SEEDS = 10 };

static void write_files(struct laws *w)
{
    uint64_t end = min_u64(w->written + prng_between(&w->rng, 100 * KIB, 1500 * KIB), LAWS_WRITTEN_MAX / 4 * 3);
    sim_say(w->cluster, "laws: writing up to %" PRIu64 " KiB", end / KIB);
    while (w->written < end) {
        uint32_t bytes = (uint32_t)prng_between(&w->rng, 8 * KIB, 40 * KIB);
        if ((w->film_percent && prng_chance(&w->rng, 25) ? laws_write_both : laws_write)(w, bytes) == 0) continue;
        laws_try_without_faulty(w, bytes);
        return;
    }
}

static void delete_files(struct laws *w)
{
    for (uint64_t count = omap_count(w->model->trees[0]) / 4; count && w->nfiles && laws_copies(w); count--)
        laws_delete(w, &w->files[prng_below(&w->rng, w->nfiles)]);
}

/* A burst of small writes makes the leader defragment the file. */
static int change_file(struct laws *w, uint64_t ino)
{
    uint64_t kind = prng_below(&w->rng, 8), off = prng_below(&w->rng, 32 * KIB);
    int err = 0;
    if (kind == 0) return (err = laws_clone(w, ino)) == -EXDEV ? 0 : err;
    if (kind == 1 || w->written >= LAWS_WRITTEN_MAX)
        return laws_call(w, (struct kv_op){.code = KV_SETATTR, .ino = ino, .flags = FS_SET_SIZE, .len = off});
    if (kind > 2) return laws_overwrite(w, ino, kind % 2 ? off : 0, (uint32_t)prng_between(&w->rng, 1, 32 * KIB));
    for (uint64_t i = 0; i < 6 && !err; i++) err = laws_overwrite(w, ino, off / 4 + i * 2 * KIB, KIB);
    return err;
}

static void change_files(struct laws *w)
{
    struct omap_iter oldest;
    if (sim_compresses(w->cluster->opt.seed) &&
        laws_call(w, (struct kv_op){.code = KV_COMPRESSION_SET, .mode = prng_chance(&w->rng, 75)}))
        return;
    if (prng_chance(&w->rng, 30) && laws_take_snapshot(w)) return;
    for (uint64_t count = prng_between(&w->rng, 4, 16); count && w->nfiles; count--) {
        const struct laws_file f = w->files[prng_below(&w->rng, w->nfiles)];
        if (sim_compresses(w->cluster->opt.seed) && prng_chance(&w->rng, 50) && laws_repack(w, f.ino)) return;
        if (change_file(w, f.ino) || (prng_chance(&w->rng, 30) && laws_read(w, &f))) return;
    }
    struct omap *names = omap_snapshot(w->model->manual);
    if (prng_chance(&w->rng, 20) && omap_seek(&oldest, names, slice_of("", 1)))
        laws_call(w, (struct kv_op){.code = KV_SNAPSHOT_DELETE, .name = omap_iter_key(&oldest)});
    omap_free(names);
}

static void restart_all(struct laws *w)
{
    (prng_chance(&w->rng, 50) ? laws_restart_together : laws_restart_in_turn)(w);
}

static void take_step(struct laws *w)
{
    static void (*const steps[])(struct laws *) = {
        laws_inject, laws_inject, laws_inject, laws_inject,  laws_operate,   laws_operate,    laws_operate,
        write_files, write_files, write_files, delete_files, laws_try_claim, laws_try_command};
    unsigned nfiles = w->nfiles;
    steps[prng_below(&w->rng, sizeof steps / sizeof *steps)](w);
    if (laws_copies(w) && prng_chance(&w->rng, 30)) change_files(w);
    if (w->uses_volumes && laws_copies(w)) laws_use_volumes(w);
    if (w->nfiles != nfiles && (!w->recovered_all || w->nfiles < nfiles)) laws_try_full_member(w);
    if (prng_chance(&w->rng, 20)) laws_scrub(w);
    if (prng_chance(&w->rng, 3)) restart_all(w);
    if (prng_chance(&w->rng, 2)) laws_recover(w);
    uint64_t longest_pause = prng_chance(&w->rng, 50) ? 1000 : 10000;
    laws_sleep(w, prng_below(&w->rng, longest_pause));
}

static unsigned recovered_runs, rewritten_runs, repacked_runs, lossy_runs, coded_runs, mixed_runs;
static unsigned kept_disks, kept_members; /* the trials of readable.c whose situation arose */

/* With a copy on every member, nobody can take over from the failed disk. */
static void try_failed_disk(struct laws *w)
{
    const struct kv_copies all = {.copies = KV_COPIES_ALL, .min = 1, .out_after_s = 60};
    laws_each_machine(m, w)
    {
        if (!laws_serves(m) || laws_working_stores(m) != 1) continue;
        if (!laws_draws_parity(w) && laws_call(w, kv_op_copies_set(&all, KV_COPIES_SET_ALL)) == 0) laws_check_repair(w);
        kept_disks += laws_try_failed_disk(w, m);
        return;
    }
}

static void try_silent_removal(struct laws *w)
{
    struct laws_machine *m = laws_any_member(w);
    for (unsigned i = 0; i < 4 && m->server->witness; i++) m = laws_any_member(w);
    kept_members += laws_try_silent_removal(w, m);
}

static void run_with(struct laws *w, bool failing_disks)
{
    const uint64_t seed = w->cluster->opt.seed;
    w->failing_disks = failing_disks;
    laws_sleep(w, 3000);
    laws_set_copies(w);
    if (laws_draws_parity(w)) laws_set_parity(w);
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
    if (w->film_percent) laws_check_documents(w);
    laws_check_unfinished(w);
    laws_try_command(w);
    laws_try_claim(w);
    if (seed % SHORTAGE_EVERY == 1) laws_try_shortage(w, prng_below(&w->rng, LAWS_SHORTAGES), prng_chance(&w->rng, 50));
    if (seed % 2 == 0) try_silent_removal(w);
    if (seed % SHORTAGE_EVERY == 3) try_failed_disk(w);
    if (w->uses_volumes) laws_finish_volumes(w);
    laws_read_everything(w);
    if (sim_has_lost_data(w->cluster)) laws_check_scrub_list(w);
    laws_check_healed(w);
    rewritten_runs += w->model->store->local.rewritten_bytes > 0;
    repacked_runs += w->repacked > 0;
    lossy_runs += sim_has_lost_data(w->cluster);
    coded_runs += w->has_coded;
    mixed_runs += w->has_mixed;
    recovered_runs += w->recovered_all;
    laws_free(w);
}

static void run(uint64_t seed) { run_with(laws_new(seed, NULL), false); }

static void run_with_failing_disks(uint64_t seed) { run_with(laws_new(seed, NULL), true); }

static void test_laws_on_failing_disks(void **state)
{
    sim_seeds(1, DISK_SEEDS, run_with_failing_disks);
    if (sim_seed_count(DISK_SEEDS) >= DISK_SEEDS && laws_unused_fault(true))
        sim_fail(NULL, "no server %s", laws_unused_fault(true));
}

static void test_laws_with_compression(void **state)
{
    sim_seeds(SIM_COMPRESSION_SEEDS, COVERING_SEEDS, run);
    print_message("%u runs have repacked a file\n", repacked_runs);
    if (sim_seed_count(COVERING_SEEDS) < COVERING_SEEDS) return;
    assert_true(sim_expanded_blocks() > 0 && repacked_runs >= COVERING_SEEDS / 4);
}

static void run_with_parity(uint64_t seed) { run_with(laws_new(seed, NULL), seed % 5 == 0); }

static void test_laws_with_parity(void **state)
{
    sim_seeds(SIM_PARITY_SEEDS, PARITY_SEEDS, run_with_parity);
    print_message("%u runs have stored a file only as columns\n", coded_runs);
    if (sim_seed_count(PARITY_SEEDS) >= PARITY_SEEDS) assert_true(coded_runs >= PARITY_SEEDS / 2);
}

static void run_with_volumes(uint64_t seed) { run_with(laws_new_mixed(seed, false), seed % 5 == 0); }

static void run_with_late_protection(uint64_t seed) { run_with(laws_new_mixed(seed, true), seed % 5 == 0); }

static void test_laws_with_late_protection(void **state)
{
    const struct laws_protections *seen = &laws_protections;
    sim_seeds(1, PROTECTION_SEEDS, run_with_late_protection);
    print_message("%u adoptions, %u conversions to parity, %u times --no-standby, and %u times --standby\n",
                  seen->adopted, seen->converted, seen->omitted, seen->sent_again);
    if (sim_seed_count(PROTECTION_SEEDS) < PROTECTION_SEEDS) return;
    assert_true(seen->adopted && seen->converted && seen->omitted && seen->sent_again);
}

static void test_laws_with_parity_volumes(void **state)
{
    sim_seeds(1, VOLUME_SEEDS, run_with_volumes);
    print_message("%u runs have kept a document whole in a band with columns\n", mixed_runs);
    for (unsigned i = 0; i < LAWS_EVENTS; i++) print_message("%u %s\n", laws_events[i], laws_event_names[i]);
    if (sim_seed_count(VOLUME_SEEDS) < VOLUME_SEEDS) return;
    assert_true(mixed_runs >= sim_seed_count(VOLUME_SEEDS) / 2);
    for (unsigned i = 0; i < LAWS_EVENTS; i++) assert_true(laws_events[i] > 0);
}

static void tell_with_seeds(const struct story *stories, unsigned seeds)
{
    const char *only = getenv("QFS_ONLY");
    for (const struct story *s = stories; s->name; s++) {
        if (only && strcmp(only, "test_stories") != 0 && strcmp(only, s->name) != 0) continue;
        print_message("[ STORY    ] %s\n", s->name); /* tests/runner/coverage.py reads this. */
        sim_seeds_of(s->name, (uint64_t)(s - stories), seeds, s->tell);
    }
}

static void tell_stories(const struct story *stories) { tell_with_seeds(stories, STORY_SEEDS); }

static void test_stories(void **state)
{
    tell_stories(remedy_stories);
    tell_with_seeds(zone_stories, ZONE_STORY_SEEDS);
    tell_stories(restart_stories);
    tell_stories(placement_stories);
    tell_stories(log_stories);
    tell_stories(space_stories);
    tell_with_seeds(history_stories, HISTORY_STORY_SEEDS);
    tell_stories(endurance_stories);
    tell_stories(recover_stories);
    tell_stories(holder_stories);
    tell_stories(limit_stories);
    tell_stories(claim_stories);
    tell_stories(command_stories);
    tell_stories(model_stories);
    tell_stories(drop_stories);
    tell_with_seeds(parity_stories, PARITY_STORY_SEEDS);
    tell_with_seeds(regain_stories, PARITY_STORY_SEEDS);
    tell_with_seeds(report_stories, PARITY_STORY_SEEDS);
    tell_with_seeds(volume_stories, VOLUME_STORY_SEEDS);
    tell_with_seeds(clone_stories, VOLUME_STORY_SEEDS);
}

static void test_laws(void **state)
{
    sim_seeds(1, SEEDS, run);
    unsigned runs = sim_seed_count(SEEDS);
    print_message(
        "of %u runs, law 7 has judged %u, %u have defragmented a file, and faults have destroyed data in %u\n", runs,
        recovered_runs, rewritten_runs, lossy_runs);
    print_message("%u silent members have stayed for their only good copy\n", kept_members);
    print_message("%u full members have kept released data on a failed disk\n", kept_disks);
    if (runs >= SEEDS) assert_true(kept_members > 0 && kept_disks > 0);
    for (enum laws_shortage which = 0; which < LAWS_SHORTAGES && runs >= SEEDS; which++)
        assert_true(laws_refusing_trials(which) >= SEEDS / 100);
    if (runs < COVERING_SEEDS) return;
    assert_true(recovered_runs >= runs / 3 && laws_safe_commands() >= runs / 4);
    assert_true(rewritten_runs >= runs / 4 && lossy_runs <= runs / 4);
    if (laws_unused_fault(false)) sim_fail(NULL, "no server %s", laws_unused_fault(false));
}

/* The argument selects tests, unless QFS_ONLY does. */
int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_laws),
                                       cmocka_unit_test(test_laws_on_failing_disks),
                                       cmocka_unit_test(test_laws_with_compression),
                                       cmocka_unit_test(test_laws_with_parity),
                                       cmocka_unit_test(test_laws_with_parity_volumes),
                                       cmocka_unit_test(test_laws_with_late_protection),
                                       cmocka_unit_test(test_stories)};
    const char *only = getenv("QFS_ONLY");
    bool names_story = only && strncmp(only, "test_", strlen("test_")) != 0;
    cmocka_set_test_filter(names_story ? "test_stories" : only ? only : argv[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
