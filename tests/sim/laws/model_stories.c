/* model_stories.c - stories about changed files, snapshots, and the record of what faults have destroyed. */
#include "tests/sim/laws/story.h"

static void changes_outlast_defragmentation_and_restarts(uint64_t seed)
{
    struct laws *w = story_begin(seed, "01w", 2, 4 * FILE_BYTES);
    uint64_t ino = w->files->ino;
    for (uint64_t i = 0; i < 8; i++) REQUIRE(w, laws_overwrite(w, ino, i * 2 * KIB, KIB) == 0);
    laws_sleep(w, 20000);
    REQUIRE(w, w->model->store->local.rewritten_bytes && w->nfiles == 4);
    for (uint64_t i = 0; i < 2; i++) {
        REQUIRE(w, laws_clone(w, ino) == 0 && laws_take_snapshot(w) == 0);
        REQUIRE(w, laws_overwrite(w, ino, i * KIB, 4 * KIB) == 0);
    }
    laws_restart_together(w);
    laws_read_everything(w);
    story_end(w);
}

static void only_the_last_destroyed_copy_is_a_loss(uint64_t seed)
{
    struct laws *w = story_begin(seed, "00", 2, MIB);
    story_corrupt(w, story_machine(w, 1), w->files);
    REQUIRE(w, sim_is_destroyed(story_machine(w, 1)->server, w->files->range) && !sim_has_lost_data(w->cluster));
    story_corrupt(w, story_machine(w, 2), w->files);
    laws_each_file(f, w) REQUIRE(w, sim_is_lost(w->cluster, f->range) == (f == w->files));
    laws_read_everything(w);
    REQUIRE(w, laws_read(w, w->files) != 0);
    story_end(w);
}

/* The shortage lasts longer than the schedule keeps its snapshots. */
static void full_voter_keeps_a_whole_snapshot(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", 3, 8 * FILE_BYTES);
    struct laws_machine *m = story_machine(w, 3);
    story_elect(w, 1);
    laws_schedule_snapshots(w);
    laws_sleep(w, 12000);
    story_strike(w, 3, FAULT_NO_SPACE);
    for (unsigned round = 0; round < 8; round++, laws_sleep(w, 40000)) {
        for (uint64_t ino = FS_ROOT_INO + 1; ino <= FS_ROOT_INO + 8; ino++)
            REQUIRE(w, laws_overwrite(w, ino, 0, FILE_BYTES) == 0);
        if (round == 3) laws_restart_together(w);
    }
    REQUIRE(w, m->was_incomplete && m->owes_snapshot);
    laws_end_faults(w, UINT64_MAX);
    laws_read_everything(w);
    story_end(w);
}

/* The read-only store keeps the copies that member 2 has replaced. */
static void damage_beside_a_replaced_copy_is_recorded(uint64_t seed)
{
    struct laws *w = story_begin(seed, "020", 3, MIB);
    struct laws_machine *m = story_machine(w, 2);
    story_strike(w, 2, FAULT_STORE_READ_ONLY);
    story_write(w, MIB / 2);
    for (unsigned i = 0; m->bad_sectors < 10; i++, laws_inject_lasting(w, m, FAULT_BAD_SECTORS)) REQUIRE(w, i < 100);
    laws_sleep(w, 20000);
    laws_each_file(f, w) REQUIRE(w, laws_copy_on(f, m)->state != COPY_DAMAGED || sim_is_destroyed(m->server, f->range));
    story_end(w);
}

static bool hides_damage(struct laws *w, const struct laws_machine *m)
{
    struct ranges stored = sim_stored_ranges(m->server);
    bool hides = false;
    laws_each_file(f, w) hides |= laws_copy_on(f, m)->state == COPY_DAMAGED && sim_overlaps(&stored, f->range);
    free(stored.v);
    return hides;
}

/* The unmounted store keeps the copies that member 2 has replaced, until it returns. */
static void hidden_damage_is_repaired_after_a_recovery(uint64_t seed)
{
    struct laws *w = story_begin(seed, "020", 3, MIB);
    struct laws_machine *m = story_machine(w, 2);
    story_strike(w, 2, FAULT_STORE_UNMOUNTED);
    story_write(w, MIB / 2);
    for (unsigned i = 0; !hides_damage(w, m); i++, laws_inject_lasting(w, m, FAULT_CORRUPT_BLOCKS)) REQUIRE(w, i < 100);
    w->cluster->opt.trusts_claims = false;
    laws_recover_from(w, (struct band_members){.n = 2, .ids = {1, 2}});
    laws_each_file(f, w) REQUIRE(w, laws_copy_on(f, m)->state != COPY_DAMAGED || sim_is_destroyed(m->server, f->range));
    laws_end_faults(w, UINT64_MAX);
    laws_sleep(w, LAWS_NOTICE_MS);
    laws_scrub(w);
    laws_sleep(w, 30000);
    laws_each_file(f, w) REQUIRE(w, laws_intact_copies(w, f) == 2 && !sim_is_destroyed(m->server, f->range));
    story_end(w);
}

static struct laws *unmount_last_intact_copy(uint64_t seed)
{
    struct laws *w = story_begin(seed, "02", KV_COPIES_ALL, MIB);
    struct laws_machine *m = story_machine(w, 2);
    story_strike(w, 2, FAULT_STORE_UNMOUNTED);
    story_write(w, MIB / 2);
    struct laws_file *f = w->files;
    for (story_corrupt(w, m, f); !hides_damage(w, m); story_corrupt(w, m, f)) REQUIRE(w, ++f < w->files + w->nfiles);
    story_corrupt(w, story_machine(w, 1), f);
    REQUIRE(w, !laws_intact_copies(w, f) && !sim_has_lost_data(w->cluster));
    return w;
}

/* The operator mounts the store, and scrubs as `status` advises. */
static void end_with_return(struct laws *w)
{
    laws_end_faults(w, UINT64_MAX);
    laws_sleep(w, 1500);
    laws_scrub(w);
    laws_sleep(w, LAWS_NOTICE_MS);
    for (unsigned id = 1; id <= 2; id++) REQUIRE(w, !laws_reports(w, PROBLEM_DATA_LOST, id, ""));
    laws_each_file(f, w) REQUIRE(w, laws_read(w, f) == 0);
    story_end(w);
}

static void returning_store_has_the_last_intact_copy(uint64_t seed) { end_with_return(unmount_last_intact_copy(seed)); }

static void returning_store_ends_the_report_of_a_loss(uint64_t seed)
{
    struct laws *w = unmount_last_intact_copy(seed);
    laws_scrub(w);
    laws_sleep(w, LAWS_NOTICE_MS);
    REQUIRE(w, laws_reports(w, PROBLEM_DATA_LOST, 2, ""));
    end_with_return(w);
}

const struct story model_stories[] = {
    {STORY(changes_outlast_defragmentation_and_restarts)},
    {STORY(only_the_last_destroyed_copy_is_a_loss)},
    {STORY(full_voter_keeps_a_whole_snapshot)},
    {STORY(damage_beside_a_replaced_copy_is_recorded)},
    {STORY(hidden_damage_is_repaired_after_a_recovery)},
    {STORY(returning_store_has_the_last_intact_copy)},
    {STORY(returning_store_ends_the_report_of_a_loss)},
    {0},
};
