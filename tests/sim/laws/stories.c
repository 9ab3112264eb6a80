/* stories.c - stories about the placement and the repair of copies. */
#include "tests/sim/laws/story.h"

#include "raft/node/node_priv.h"

/* The first file is in no band when member 2 stops. Once the witness is full, its band goes to member 1 alone. */
static void returning_member_keeps_the_last_copy(uint64_t seed)
{
    struct laws *w = story_begin(seed, "00w", 2, 0);
    story_write(w, FILE_BYTES);
    laws_sleep(w, 1000);
    laws_switch_off(w, &w->machines[1]);
    story_write(w, 3 * MIB);
    story_strike(w, 1, FAULT_SWITCHED_OFF);
    REQUIRE(w, laws_intact_copies(w, w->files) == 0);
    laws_switch_on(w, &w->machines[1]);
    laws_sleep(w, 20000);
    REQUIRE(w, laws_read(w, w->files) == 0);
    story_end(w);
}

/* Member 2 keeps its surplus copy, because the holder is gone by the time that it learns of the move. */
static void surplus_copy_is_a_source(uint64_t seed)
{
    struct laws *w = story_begin(seed, "00000", 5, MIB);
    story_strike(w, 2, FAULT_CUT_OFF);
    story_set_copies(w, 1);
    laws_sleep(w, 20000);
    REQUIRE(w, laws_intact_copies(w, w->files) == 1);
    laws_each_machine(m, w)
    {
        if (laws_serves(m) && laws_copy_on(w->files, m)->state == COPY_INTACT)
            story_strike(w, laws_id(m), FAULT_SWITCHED_OFF);
    }
    story_set_copies(w, 2);
    REQUIRE(w, laws_intact_copies(w, w->files) == 0);
    w->faults[0].ends_at = 0;
    laws_sleep(w, 90000);
    laws_each_file(f, w) REQUIRE(w, laws_intact_copies(w, f) >= 2);
    story_end(w);
}

static void smaller_disk_is_not_counted(uint64_t seed)
{
    struct laws *w = story_begin(seed, "0000", 2, LAWS_WRITTEN_MAX);
    story_strike(w, 4, FAULT_SMALLER_DISK);
    story_end(w);
}

/* The move cannot end, because one of the new holders is off. */
static void scrub_covers_moving_data(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", 2, LAWS_WRITTEN_MAX);
    story_strike(w, 1, FAULT_SWITCHED_OFF);
    story_set_copies(w, 3);
    laws_sleep(w, 20000);
    story_strike(w, 3, FAULT_CORRUPT_BLOCKS);
    laws_scrub(w);
    laws_sleep(w, 20000);
    laws_each_file(f, w) REQUIRE(w, laws_intact_copies(w, f) == 2);
    story_end(w);
}

static void corrupt_copy_is_read_elsewhere(uint64_t seed)
{
    struct laws *w = story_begin(seed, "00w", 2, 2 * MIB);
    story_strike(w, (unsigned)sim_leader(w->cluster) + 1, FAULT_CORRUPT_BLOCKS);
    story_end(w);
}

static void dead_store_is_repaired_elsewhere(uint64_t seed)
{
    struct laws *w = story_begin(seed, "0001", 3, 3 * MIB);
    story_strike(w, 4, FAULT_STORE_DEAD);
    story_end(w);
}

/* Without the real witness, every commit needs the member whose store is gone. */
static void member_without_its_store_is_a_witness(uint64_t seed)
{
    struct laws *w = story_begin(seed, "11w", 2, MIB / 4);
    story_strike(w, 2, FAULT_STORE_UNMOUNTED);
    story_write(w, 3 * MIB);
    story_strike(w, 3, FAULT_SWITCHED_OFF);
    story_write(w, 3 * MIB);
    laws_end_faults(w, UINT64_MAX);
    story_end(w);
}

static void repair_leaves_space_for_writes(uint64_t seed)
{
    struct laws *w = story_begin(seed, "11w", 2, 3 * MIB);
    story_strike(w, 2, FAULT_STORE_DEAD);
    story_strike(w, 3, FAULT_SWITCHED_OFF);
    story_write(w, 3 * MIB);
    story_end(w);
}

/* A slow member counts as complete for seconds after a burst. The others form a majority without it. */
static void removal_waits_for_a_backlog(uint64_t seed, const char *layout)
{
    struct laws *w = story_begin(seed, layout, KV_COPIES_ALL, 0);
    struct laws_machine *slow = &w->machines[sim_leader(w->cluster) == 0], *leaver = &w->machines[strlen(layout) - 1];
    if (sim_leader(w->cluster) == (int)leaver->server->at) leaver--;
    REQUIRE(w, laws_inject_lasting(w, slow, FAULT_SLOW_LINK));
    story_write(w, MIB / 2);
    laws_sleep(w, 10);
    laws_census(w);
    struct laws_file *newest = &w->files[w->nfiles - 1];
    REQUIRE(w, laws_copy_on(newest, slow)->state == COPY_ABSENT);
    REQUIRE(w, laws_run_command(w, (struct change_intent){CHANGE_REMOVE, .leaves = laws_id(leaver)}) == EXIT_OK);
    REQUIRE(w, !leaver->member && laws_copy_on(newest, slow)->state == COPY_INTACT);
    story_end(w);
}

static void full_copy_stays_during_a_backlog(uint64_t seed) { removal_waits_for_a_backlog(seed, "0000"); }

static void witness_stays_during_a_backlog(uint64_t seed) { removal_waits_for_a_backlog(seed, "0000w"); }

/* The member keeps replying, and reports much free space. The witness must keep the space that deletions need. */
static void hanging_disk_costs_no_quorum(uint64_t seed)
{
    struct laws *w = story_begin(seed, "00w", 2, 0);
    struct sim_disk *disk = w->machines[sim_leader(w->cluster) == 0].server->disk;
    story_require_two_copies(w, 60);
    sim_disk_hang(disk, true);
    while (laws_write(w, FILE_BYTES) == 0) REQUIRE(w, w->written < LAWS_WRITTEN_MAX);
    laws_sleep(w, 60000);
    REQUIRE(w, laws_copies(w));
    while (w->nfiles) laws_delete(w, w->files);
    laws_sleep(w, 10000);
    story_write(w, FILE_BYTES);
    sim_disk_hang(disk, false);
    story_end(w);
}

/* Only the witness reaches both storage members. It is full by the time that it leads, and its data moves slowly. */
static void full_witness_leads_until_its_data_settles(uint64_t seed)
{
    struct laws *w = story_begin(seed, "00w", 2, 0);
    story_require_two_copies(w, 60);
    sim_limit_machine(w->cluster->net, sim_leader(w->cluster) == 0, 128 * KIB, 128 * KIB);
    uint64_t term = status_or(w->view.leader->term, 0);
    story_cut_link(w, 1, 2);
    while (sim_leader(w->cluster) != 2 && laws_write(w, FILE_BYTES) == 0) continue;
    REQUIRE(w, w->machines[2].full_until);
    laws_sleep(w, 30000);
    REQUIRE(w, sim_leader(w->cluster) == 2 && status_equals(w->view.leader->term, term + 1));
    story_write(w, FILE_BYTES);
    sim_heal(w->cluster->net);
    story_end(w);
}

/* No member reaches all others, so another leader would not help. Only followers can fetch some of the last copies. */
static void repair_goes_around_a_cut_link(uint64_t seed)
{
    struct laws *w = story_begin(seed, "0000", 1, LAWS_WRITTEN_MAX);
    const struct laws_machine *beyond = &w->machines[(unsigned)sim_leader(w->cluster) ^ 1];
    for (unsigned i = 0; i < 4; i++) sim_cut(w->cluster->net, i, i ^ 1, true);
    laws_sleep(w, LAWS_NOTICE_MS + 4000);
    const struct kv_member_copies *seen = kv_copies_member(laws_copies(w), laws_id(beyond));
    REQUIRE(w, !seen->reachable && seen->last_copy_bytes);
    laws_sleep(w, 90000);
    story_strike(w, laws_id(beyond), FAULT_SWITCHED_OFF);
    laws_each_file(f, w) REQUIRE(w, laws_intact_copies(w, f));
    sim_heal(w->cluster->net);
    story_end(w);
}

/* The member dies before its first report, so `auto` has yet to record its number when the removal is requested. */
static void early_removal_keeps_the_number_of_copies(uint64_t seed)
{
    struct laws *w = laws_new(seed, "000w");
    while (sim_leader(w->cluster) < 0) laws_sleep(w, 10);
    story_set_copies(w, KV_COPIES_AUTO);
    struct laws_machine *dead = &w->machines[sim_leader(w->cluster) == 0];
    laws_switch_off(w, dead);
    REQUIRE(w, laws_run_command(w, (struct change_intent){CHANGE_REMOVE, .leaves = laws_id(dead)}) == EXIT_OK);
    laws_sleep(w, LAWS_NOTICE_MS);
    struct forecast_change successor = {.join = {.id = 5, .capacity = LAWS_WRITTEN_MAX}};
    REQUIRE(w, !dead->member && safety_forecast(&w->view, &successor).copies == 3);
    story_end(w);
}

/* The witness has no free space at all when the link fails. Only under its lead do both storage members get entries. */
static void full_witness_takes_over_across_a_cut_link(uint64_t seed)
{
    struct laws *w = story_begin(seed, "00w", 2, 0);
    story_elect(w, 1);
    story_leave_free(w, 3, 2 * LAWS_SEGMENT);
    laws_sleep(w, 3000);
    REQUIRE(w, status_nonzero(safety_member(&w->view, 3)->status->disk_full));
    story_cut_link(w, 1, 2);
    laws_sleep(w, 30000);
    REQUIRE(w, sim_leader(w->cluster) == 2);
    sim_heal(w->cluster->net);
    story_end(w);
}

/* The entries that assign its data to others arrive when its log can store nothing more. */
static void blocked_member_applies_the_entries_that_free_it(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", 2, 3 * MIB);
    struct sim_disk *disk = story_machine(w, 3)->server->disk;
    story_elect(w, 1);
    story_leave_free(w, 3, LAWS_SEGMENT);
    laws_sleep(w, 60000);
    struct node *node = story_machine(w, 3)->server->node;
    if (node->ckpt.index < node->applied) node__ckpt_request(node, node->ckpt.index);
    laws_sleep(w, 1000);
    sim_disk_exhaust(disk, true);
    story_set_copies(w, 1);
    laws_sleep(w, LAWS_NOTICE_MS);
    const struct status *full = safety_member(&w->view, 3)->status;
    REQUIRE(w, status_nonzero(full->log_blocked));
    REQUIRE(w, full->applied.value > full->persisted.value);
    sim_disk_exhaust(disk, false);
    sim_disk_occupy(disk, 0);
    story_end(w);
}

/* Member 2 has no space for what it has lost, but the reserve of its log takes deletions, and status must say so. */
static void full_member_that_lacks_data_is_no_outage(uint64_t seed)
{
    struct laws *w = story_begin(seed, "010", KV_COPIES_ALL, 3 * MIB);
    story_elect(w, 1);
    story_strike(w, 2, FAULT_STORE_UNMOUNTED);
    story_leave_free(w, 2, 4 * LAWS_SEGMENT);
    story_strike(w, 3, FAULT_SWITCHED_OFF);
    const struct status *full = safety_member(&w->view, 2)->status;
    REQUIRE(w, status_nonzero(full->disk_full) && status_nonzero(full->snapshot_lacks_bytes));
    REQUIRE(w, laws_call(w, (struct kv_op){.code = KV_DELETE, .name = slice_str("none")}) == -ENOENT);
    REQUIRE(w, laws_copies(w));
    laws_end_faults(w, UINT64_MAX);
    story_end(w);
}

/* Two members are drained but never removed, and their disks fill up. Returns the copies that remain of a file. */
static unsigned copies_after_full_drains(uint64_t seed, uint32_t min)
{
    const struct kv_copies settings = {.copies = KV_COPIES_ALL, .min = min, .out_after_s = 60};
    struct laws *w = story_begin(seed, "000w", KV_COPIES_ALL, 2 * MIB);
    REQUIRE(w, laws_call(w, kv_op_copies_set(&settings, KV_COPIES_SET_ALL)) == 0);
    for (unsigned id = 2; id <= 3; id++) REQUIRE(w, laws_call(w, kv_op_member_drain(id, true)) == 0);
    laws_sleep(w, 20000);
    REQUIRE(w, laws_intact_copies(w, w->files) == 3);
    for (unsigned id = 2; id <= 3; id++) story_strike(w, id, FAULT_NO_SPACE);
    unsigned copies = laws_intact_copies(w, w->files);
    laws_free(w);
    return copies;
}

static void full_draining_members_keep_the_minimum(uint64_t seed)
{
    for (uint32_t min = 1; min <= 2; min++) check(copies_after_full_drains(seed, min) == min);
}

/* Member 1 gets an empty disk of that size, just as member 2 fails. A third of the files are then
 * unreachable, and the others have their only copy on member 3. */
static struct laws *rebuild_beside_a_failure(uint64_t seed, uint64_t bytes)
{
    struct laws *w = story_begin(seed, "000ww", 2, 0);
    story_elect(w, 3);
    for (unsigned id = 1; id <= 3; id++) {
        sim_disk_occupy(story_machine(w, id)->server->disk, 0);
        sim_disk_capacity(story_machine(w, id)->server->disk, 3 * LAWS_WRITTEN_MAX);
    }
    story_write(w, 6 * MIB);
    laws_sleep(w, 20000);
    REQUIRE(w, laws_inject_lasting(w, story_machine(w, 1), FAULT_EMPTY_DISK));
    /* On a slow link, each file gets its own outline and padding, and segments this small are never compacted. */
    if (sim_net_config(w->cluster->net)->bytes_per_s) bytes += MIB;
    sim_disk_capacity(story_machine(w, 1)->server->disk, bytes);
    story_machine(w, 1)->small = w->may_be_full = true;
    story_strike(w, 2, FAULT_SWITCHED_OFF);
    laws_sleep(w, 100000);
    REQUIRE(w, story_machine(w, 1)->server->lost && laws_reports(w, PROBLEM_DATA_UNREACHABLE, 0, ""));
    return w;
}

static unsigned files_with_one_copy(struct laws *w)
{
    unsigned count = 0;
    laws_each_file(f, w) count += laws_intact_copies(w, f) == 1;
    return count;
}

static void end_with_two_copies(struct laws *w)
{
    laws_end_faults(w, UINT64_MAX);
    laws_sleep(w, 120000);
    REQUIRE(w, !story_machine(w, 1)->server->lost);
    laws_each_file(f, w) REQUIRE(w, laws_intact_copies(w, f) >= 2);
    laws_read_everything(w);
    story_end(w);
}

static void rebuild_keeps_no_space_for_unreachable_data(uint64_t seed)
{
    struct laws *w = rebuild_beside_a_failure(seed, 13 * MIB / 2);
    REQUIRE(w, !files_with_one_copy(w) && !laws_reports(w, PROBLEM_CLUSTER_FULL, 0, ""));
    story_write(w, MIB / 4);
    end_with_two_copies(w);
}

/* Member 3 cannot take the bands for which member 1 has no space left, so member 1 has to give others back. */
static void rebuild_regains_the_space_that_repairs_have_taken(uint64_t seed)
{
    struct laws *w = rebuild_beside_a_failure(seed, 11 * MIB / 2);
    REQUIRE(w, files_with_one_copy(w) < w->nfiles / 5);
    REQUIRE(w, sim_disk_room(story_machine(w, 1)->server->disk) < 3 * MIB / 2); /* less than the unreachable files */
    sim_disk_capacity(story_machine(w, 3)->server->disk, 11 * MIB / 2);
    story_machine(w, 3)->small = true;
    end_with_two_copies(w);
}

/* The witnesses have far more space than the storage members. */
static void waiting_rebuild_limits_the_writes_that_need_it(uint64_t seed)
{
    struct laws *w = rebuild_beside_a_failure(seed, 11 * MIB / 2);
    REQUIRE(w, laws_copies(w)->avail_bytes < MIB);
    for (unsigned id = 4; id <= 5; id++) sim_disk_capacity(story_machine(w, id)->server->disk, 100 * MIB);
    story_require_two_copies(w, 60);
    laws_sleep(w, LAWS_NOTICE_MS);
    for (unsigned n = 0; laws_write(w, FILE_BYTES) != -ENOSPC; n++) REQUIRE(w, n < MIB / FILE_BYTES);
    end_with_two_copies(w);
}

static void lost_data_takes_no_space(uint64_t seed)
{
    struct laws *w = rebuild_beside_a_failure(seed, 13 * MIB / 2);
    laws_require_success(w, (struct change_intent){CHANGE_REMOVE, .leaves = 2, .force = true});
    laws_sleep(w, 60000);
    REQUIRE(w, !story_machine(w, 1)->server->lost && sim_has_lost_data(w->cluster));
    story_write(w, MIB / 2);
    story_end(w);
}

const struct story placement_stories[] = {
    {STORY(returning_member_keeps_the_last_copy)},
    {STORY(smaller_disk_is_not_counted)},
    {STORY(scrub_covers_moving_data)},
    {STORY(corrupt_copy_is_read_elsewhere)},
    {STORY(dead_store_is_repaired_elsewhere)},
    {STORY(member_without_its_store_is_a_witness)},
    {STORY(repair_leaves_space_for_writes)},
    {STORY(surplus_copy_is_a_source)},
    {STORY(full_copy_stays_during_a_backlog)},
    {STORY(witness_stays_during_a_backlog)},
    {STORY(hanging_disk_costs_no_quorum)},
    {STORY(full_witness_leads_until_its_data_settles)},
    {STORY(repair_goes_around_a_cut_link)},
    {STORY(early_removal_keeps_the_number_of_copies)},
    {STORY(full_witness_takes_over_across_a_cut_link)},
    {STORY(blocked_member_applies_the_entries_that_free_it)},
    {STORY(full_member_that_lacks_data_is_no_outage)},
    {STORY(full_draining_members_keep_the_minimum)},
    {STORY(rebuild_keeps_no_space_for_unreachable_data)},
    {STORY(rebuild_regains_the_space_that_repairs_have_taken)},
    {STORY(waiting_rebuild_limits_the_writes_that_need_it)},
    {STORY(lost_data_takes_no_space)},
    {0},
};
