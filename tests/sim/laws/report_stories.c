/* report_stories.c - what the commands say after more losses than the cluster has promised to survive.
 *
 * The disks are so small that no member could hold all data, unless a story says otherwise. */
#include "tests/sim/laws/story.h"

#include <stdlib.h>

#include "admin/client/reports/preview.h"

#define DISK_BYTES (48 * LAWS_SEGMENT) /* of which file data can use a little over half */
#define DATA_BYTES (DISK_BYTES + LAWS_SEGMENT)
#define SETTLE_MS  90000u

static bool has_code(struct laws *w, unsigned k, unsigned copies)
{
    laws_each_file(f, w)
    {
        if (f->k != k || laws_intact_copies(w, f) != copies) return false;
    }
    return laws_copies(w) && !laws_copies(w)->parity.pending_bytes && !laws_copies(w)->moving_bytes;
}

static bool reaches_code(struct laws *w, unsigned k, unsigned copies)
{
    for (uint64_t end = laws_now(w) + SETTLE_MS; !has_code(w, k, copies) && laws_now(w) < end;) laws_sleep(w, 1000);
    return has_code(w, k, copies);
}

/* Later writes push the files out of the logs, after which the members drop what they need not keep. */
static void age(struct laws *w)
{
    for (unsigned i = 0; i < 8 * LAWS_SEGMENT / FILE_BYTES; i++) {
        const struct laws_text name = laws_name_of(w->next_number);
        REQUIRE(w, laws_write(w, FILE_BYTES) == 0);
        REQUIRE(w, laws_call(w, (struct kv_op){.code = KV_DELETE, .name = slice_str(name.text)}) == 0);
    }
    laws_sleep(w, LAWS_NOTICE_MS);
}

/* `k` is the number of data columns, or 0 for copies. */
static struct laws *begin(uint64_t seed, const char *layout, unsigned k, unsigned copies, uint64_t bytes)
{
    struct laws *w = story_begin(seed, layout, copies, 0);
    for (unsigned id = 1; id <= strlen(layout) && layout[id - 1] == '0'; id++) {
        sim_disk_occupy(story_machine(w, id)->server->disk, 0);
        sim_disk_capacity(story_machine(w, id)->server->disk, DISK_BYTES);
        story_machine(w, id)->small = w->may_be_full = true;
    }
    REQUIRE(w, laws_call(w, kv_op_parity_set((struct kv_parity){.on = k > 0, .columns = k})) == 0);
    laws_sleep(w, LAWS_NOTICE_MS);
    for (uint64_t end = laws_now(w) + 2 * (uint64_t)SETTLE_MS; w->written < bytes; laws_sleep(w, 50)) {
        REQUIRE(w, laws_now(w) < end);
        laws_write(w, FILE_BYTES);
    }
    laws_sleep(w, LAWS_NOTICE_MS);
    age(w);
    REQUIRE(w, reaches_code(w, k, copies));
    return w;
}

static struct laws_file *oldest_file(struct laws *w)
{
    struct laws_file *oldest = w->files;
    laws_each_file(f, w) oldest = f->range.index < oldest->range.index ? f : oldest;
    return oldest;
}

/* Returns the n-th of the members that have a copy or a column of the file. */
static struct laws_machine *holder_of(struct laws *w, const struct laws_file *f, uint64_t n)
{
    const struct band b = laws_band_of(w, f);
    return story_machine(w, (unsigned)b.holders.ids[n % b.holders.n]);
}

/* Only a scrub tells the member of the damage. */
static void spoil(struct laws *w, struct laws_machine *m, const struct laws_file *f)
{
    story_corrupt(w, m, f);
    laws_scrub(w);
    laws_sleep(w, 2 * (uint64_t)LAWS_NOTICE_MS);
}

static void give_up(struct laws *w, const struct laws_machine *m)
{
    REQUIRE(w, laws_run_command(w, (struct change_intent){CHANGE_REMOVE, .leaves = laws_id(m), .force = true}) == 0);
}

/* ---- lists of files ---- */

/* The seed decides whether the dead member and the bad sector have data or parity. */
static void lose_a_member_and_a_sector(uint64_t seed, unsigned k)
{
    struct laws *w = begin(seed, "0000", k, 2, DATA_BYTES);
    struct laws_file *f = oldest_file(w);
    struct laws_machine *dead = holder_of(w, f, seed), *damaged = holder_of(w, f, seed + 1);
    laws_switch_off(w, dead);
    spoil(w, damaged, f);
    const unsigned lost = laws_check_removal_list(w, dead);
    REQUIRE(w, lost >= 1 && lost <= 2); /* A sector can have parts of two files. */
    give_up(w, dead);
    REQUIRE(w, laws_check_scrub_list(w) == lost);
    laws_free(w);
}

static void bad_sector_beside_a_dead_column_costs_one_file(uint64_t seed) { lose_a_member_and_a_sector(seed, 3); }

static void bad_sector_beside_a_dead_copy_costs_one_file(uint64_t seed) { lose_a_member_and_a_sector(seed, 0); }

/* The damaged file is only in the first snapshot, because it is deleted before the second. */
static void bad_sector_costs_only_the_snapshots_with_its_file(uint64_t seed)
{
    struct laws *w = begin(seed, "0000", seed % 2 ? 3 : 0, 2, DATA_BYTES);
    struct laws_file *f = oldest_file(w);
    struct laws_machine *dead = holder_of(w, f, seed), *damaged = holder_of(w, f, seed + 1);
    REQUIRE(w, laws_take_snapshot(w) == 0);
    laws_switch_off(w, dead);
    spoil(w, damaged, f);
    REQUIRE(w, laws_delete(w, oldest_file(w)) == 0 && laws_take_snapshot(w) == 0);
    laws_check_removal_list(w, dead);
    give_up(w, dead);
    laws_check_scrub_list(w);
    REQUIRE(w, laws_reports(w, PROBLEM_DATA_LOST, 0, ""));
    laws_free(w);
}

static void two_dead_members_cost_the_files_that_they_share(uint64_t seed)
{
    struct laws *w = begin(seed, "00000", seed % 2 ? 2 : 0, 2, DATA_BYTES);
    struct laws_machine *first = holder_of(w, oldest_file(w), 0), *second = holder_of(w, oldest_file(w), 1);
    laws_switch_off(w, first);
    laws_switch_off(w, second);
    laws_sleep(w, LAWS_NOTICE_MS);
    const unsigned lost = laws_check_removal_list(w, first);
    REQUIRE(w, lost > 0 && lost < w->nfiles);
    give_up(w, first);
    REQUIRE(w, laws_check_removal_list(w, second) == lost);
    give_up(w, second);
    REQUIRE(w, laws_check_scrub_list(w) == lost);
    laws_free(w);
}

/* The member runs and may lead, so the trial has to leave it out, and must not take its data for lost. */
static void preview_lists_the_files_of_a_running_member(uint64_t seed)
{
    struct laws *w = begin(seed, "000", 0, 1, DATA_BYTES);
    story_elect(w, 1);
    const unsigned lost = laws_check_removal_list(w, story_machine(w, 1 + seed % 2));
    REQUIRE(w, lost > 0 && lost < w->nfiles);
    laws_sleep(w, LAWS_NOTICE_MS);
    REQUIRE(w, !laws_reports(w, PROBLEM_DATA_LOST, 0, ""));
    laws_free(w);
}

/* Every member keeps everything here, so there are no bands. */
static void removal_lists_what_is_damaged_in_all_other_copies(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", KV_COPIES_ALL, 16 * FILE_BYTES);
    age(w);
    laws_switch_off(w, story_machine(w, 3));
    story_corrupt(w, story_machine(w, 1), oldest_file(w));
    spoil(w, story_machine(w, 2), oldest_file(w));
    const unsigned lost = laws_check_removal_list(w, story_machine(w, 3));
    REQUIRE(w, !laws_copies(w)->placing && lost >= 1 && lost <= 2);
    laws_free(w);
}

static void scrub_lists_the_files_of_a_lone_survivor(uint64_t seed)
{
    struct laws *w = begin(seed, "000", seed % 2 ? 2 : 0, 2, DISK_BYTES / 8 * 5);
    laws_recover_with_losses(w, (struct band_members){.n = 1, .ids = {1 + seed % 3}});
    laws_sleep(w, LAWS_NOTICE_MS);
    const unsigned lost = laws_check_scrub_list(w);
    REQUIRE(w, seed % 2 ? lost == w->nfiles : lost > 0 && lost < w->nfiles);
    laws_free(w);
}

/* ---- reinstalled machines ---- */

/* A successor with the address of the old member can join only after that has gone, so it has to rely on the size of
 * its stores. */
static void stores_with_a_column_each_replace_dead_members(uint64_t seed)
{
    struct laws *w = begin(seed, "11111", 4, 2, LAWS_WRITTEN_MAX / 2);
    struct laws_machine *fresh[2];
    for (unsigned i = 0; i < 2; i++) fresh[i] = laws_reinstall(w, story_machine(w, 2 + 2 * i));
    laws_survey(w);
    const struct removal r = removal_judge(&w->view, &(struct forecast_change){.leave = 2}, 0);
    const uint64_t on_store = sim_disk_used(fresh[0]->server->stores->disks[0]);
    REQUIRE(w, r.step == DRAIN_STRANDED && on_store < kv_copies_member(laws_copies(w), 2)->last_copy_bytes);
    REQUIRE(w, r.bytes <= on_store && r.bytes >= w->nfiles * FILE_BYTES / 4);
    laws_free(w);
}

/* ---- advice ---- */

/* Follows the advice to remove a dead member, or does so against it. */
static void removal_is_advised_only_if_the_narrower_code_fits(uint64_t seed)
{
    const bool fits = seed % 2;
    struct laws *w = begin(seed, "00000", 3, 3, fits ? DATA_BYTES / 2 : DATA_BYTES + DATA_BYTES / 3);
    const struct forecast_change removal = {.leave = 2};
    laws_switch_off(w, story_machine(w, 2));
    laws_sleep(w, 70000);
    REQUIRE(w, laws_reports(w, PROBLEM_REPAIR_STUCK, 0, "replace one"));
    REQUIRE(w, laws_reports(w, PROBLEM_REPAIR_STUCK, 0, "member remove") == fits);
    char *shortfall = preview_shortfall(&w->facts, &removal);
    const bool warns = shortfall && strstr(shortfall, "does not fit in 2+2 columns");
    free(shortfall);
    REQUIRE(w, warns == !fits);
    REQUIRE(w, laws_run_command(w, (struct change_intent){CHANGE_REMOVE, .leaves = 2}) == 0);
    REQUIRE(w, reaches_code(w, 2, 3) == fits);
    laws_free(w);
}

const struct story report_stories[] = {
    {STORY(bad_sector_beside_a_dead_column_costs_one_file)},
    {STORY(bad_sector_beside_a_dead_copy_costs_one_file)},
    {STORY(bad_sector_costs_only_the_snapshots_with_its_file)},
    {STORY(two_dead_members_cost_the_files_that_they_share)},
    {STORY(preview_lists_the_files_of_a_running_member)},
    {STORY(removal_lists_what_is_damaged_in_all_other_copies)},
    {STORY(scrub_lists_the_files_of_a_lone_survivor)},
    {STORY(stores_with_a_column_each_replace_dead_members)},
    {STORY(removal_is_advised_only_if_the_narrower_code_fits)},
    {0},
};
