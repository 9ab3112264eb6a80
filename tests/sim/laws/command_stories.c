/* command_stories.c - stories about the operator's commands, and about space that other programs take. */
#include "tests/sim/laws/story.h"

#include "admin/monitor/health.h"
#include "raft/log/stores/store_change.h"

static unsigned provision(struct laws *w, bool witness)
{
    struct laws_machine *m = laws_unused_machine(w);
    laws_provision(w, m, witness);
    return laws_id(m);
}

static void require_copies(struct laws *w, unsigned copies)
{
    laws_each_file(f, w) REQUIRE(w, laws_intact_copies(w, f) >= copies);
}

/* ---- a full system disk ---- */

static struct laws *begin_with_snapshot_of_deleted_files(uint64_t seed, const char *layout)
{
    struct laws *w = story_begin(seed, layout, KV_COPIES_AUTO, 2 * MIB);
    laws_schedule_snapshots(w);
    laws_sleep(w, 12000);
    while (w->nfiles > 1) laws_delete(w, w->files);
    return w;
}

/* Every survey checks that no snapshot has expired. */
static void write_beside_a_runaway_log(uint64_t seed, const char *layout, unsigned id)
{
    struct laws *w = begin_with_snapshot_of_deleted_files(seed, layout);
    story_elect(w, 1);
    story_strike(w, id, FAULT_NO_SPACE);
    REQUIRE(w, status_nonzero(safety_member(&w->view, id)->status->disk_full));
    story_write(w, 2 * MIB);
    laws_end_faults(w, UINT64_MAX);
    story_end(w);
}

static void full_system_disk_beside_empty_stores(uint64_t seed) { write_beside_a_runaway_log(seed, "111", 3); }

static void full_system_disk_of_the_leader(uint64_t seed) { write_beside_a_runaway_log(seed, "11w", 1); }

static void full_system_disk_without_stores(uint64_t seed) { write_beside_a_runaway_log(seed, "000", 3); }

/* The other files came with the disk, so they count as usual, but the cluster's own data still does not explain the
 * shortage. Writes get the space of the snapshots by continuing without that member. */
static void full_system_disk_after_a_restart_of_all(uint64_t seed)
{
    struct laws *w = begin_with_snapshot_of_deleted_files(seed, "000");
    struct sim_disk *disk = story_machine(w, 3)->server->disk;
    sim_disk_occupy(disk, 0);
    sim_disk_capacity(disk, sim_disk_used(disk) + 3 * LAWS_SEGMENT);
    laws_sleep(w, 2000);
    sim_disk_capacity(disk, 4 * LAWS_WRITTEN_MAX);
    story_leave_free(w, 3, 3 * LAWS_SEGMENT);
    laws_sleep(w, 2000);
    for (unsigned id = 1; id <= 3; id++) laws_switch_off(w, story_machine(w, id));
    for (unsigned id = 1; id <= 3; id++) laws_switch_on(w, story_machine(w, id));
    laws_sleep(w, LAWS_NOTICE_MS);
    while (w->written + 2 * FILE_BYTES < LAWS_WRITTEN_MAX) {
        REQUIRE(w, laws_write(w, FILE_BYTES) == 0);
        laws_sleep(w, 1000);
    }
    REQUIRE(w, shortage_is_full(safety_member(&w->view, 3)->status));
    REQUIRE(w, !status_nonzero(w->view.leader->snapshots_expired));
    sim_disk_occupy(story_machine(w, 3)->server->disk, 0);
    story_end(w);
}

/* After the deletions, member 3 has little data, but it still cannot store the entries that would assign it more. */
static void repair_avoids_a_member_with_a_blocked_log(uint64_t seed)
{
    struct laws *w = story_begin(seed, "111", 1, 3 * MIB);
    story_elect(w, 1);
    story_remove_reserve(w, 3);
    story_strike(w, 3, FAULT_NO_SPACE);
    while (!status_nonzero(safety_member(&w->view, 3)->status->log_blocked)) {
        REQUIRE(w, w->written < LAWS_WRITTEN_MAX);
        story_write(w, FILE_BYTES);
        REQUIRE(w, laws_write(w, 512) == 0); /* This takes a page of the log, even if file data bypasses it. */
        laws_sleep(w, 1000);
    }
    while (w->nfiles > 512 * KIB / FILE_BYTES) laws_delete(w, &w->files[w->nfiles - 1]);
    story_set_copies(w, 3);
    laws_sleep(w, 2000);
    laws_require_success(w, (struct change_intent){CHANGE_JOIN, .node = provision(w, false)});
    laws_sleep(w, 60000);
    require_copies(w, 3);
    story_end(w);
}

static void new_leader_writes_beside_a_filled_disk(uint64_t seed)
{
    struct laws *w = story_begin(seed, "00w", 2, MIB);
    story_strike(w, 2, FAULT_NO_SPACE);
    for (unsigned id = 1; id <= 3; id++) laws_switch_off(w, story_machine(w, id));
    for (unsigned id = 1; id <= 3; id++) laws_switch_on(w, story_machine(w, id));
    laws_sleep(w, LAWS_NOTICE_MS);
    story_write(w, MIB);
    laws_end_faults(w, UINT64_MAX);
    story_end(w);
}

static void full_learner_gets_no_deciding_vote(uint64_t seed)
{
    struct laws *w = story_begin(seed, "0", KV_COPIES_AUTO, MIB);
    const struct change_intent promote = {CHANGE_PROMOTE, .node = provision(w, false)};
    laws_require_success(w, (struct change_intent){CHANGE_ADD, promote.node, .learner = true});
    laws_sleep(w, LAWS_NOTICE_MS);
    story_strike(w, 2, FAULT_NO_SPACE);
    REQUIRE(w, laws_run_command(w, promote) == EXIT_FAILED && strstr(w->command.problem.text, "full disk"));
    laws_end_faults(w, UINT64_MAX);
    laws_require_success(w, promote);
    REQUIRE(w, story_machine(w, 2)->voter);
    story_end(w);
}

/* The first checkpoint fails. Before the next attempt, the log takes all segments that it may. */
static struct laws *fill_log_before_first_checkpoint(uint64_t seed, uint64_t free_bytes)
{
    struct laws *w = story_begin(seed, "111", 3, 0);
    const struct log *log = node_log(story_machine(w, 3)->server->node);
    struct sim_disk *disk = story_machine(w, 3)->server->disk;
    story_elect(w, 1);
    story_ignore_full_followers(w, 1);
    story_remove_reserve(w, 3);
    story_leave_free(w, 3, 0);
    laws_sleep(w, 1000);
    story_write(w, 3 * FILE_BYTES);
    laws_sleep(w, 1000);
    sim_disk_fault(disk, SIM_DISK_ERROR, 1u << DISK_WRITE, 1, -ENOSPC); /* for the attempt that the new space causes */
    sim_disk_fault_only(disk, "tmp-ckpt");
    story_leave_free(w, 3, free_bytes);
    laws_sleep(w, 2000);
    REQUIRE(w, !sim_disk_fault_due(disk));
    while (!log_blocked(log)) {
        REQUIRE(w, w->written < LAWS_WRITTEN_MAX);
        story_write(w, FILE_BYTES);
        laws_sleep(w, 20);
    }
    return w;
}

static void end_with_a_checkpoint(struct laws *w)
{
    const struct log *log = node_log(story_machine(w, 3)->server->node);
    laws_sleep(w, 60000);
    REQUIRE(w, log_ckpt_file_bytes(log) && !log_blocked(log));
    story_end(w);
}

static void log_leaves_space_for_the_first_checkpoint(uint64_t seed)
{
    for (uint64_t blocks = 1; blocks <= 3; blocks++)
        end_with_a_checkpoint(fill_log_before_first_checkpoint(seed, 6 * LAWS_SEGMENT + blocks * DISK_BLOCK));
}

/* After further writes, the leader's checkpoint can arrive while the member's entries still wait for space. */
static void fall_behind_with_a_full_log(uint64_t seed, uint64_t odd_bytes, bool cut_off)
{
    struct laws *w = fill_log_before_first_checkpoint(seed, 6 * LAWS_SEGMENT + odd_bytes);
    if (cut_off) story_cut_link(w, 1, 3);
    story_write(w, 3 * MIB / 2);
    sim_heal(w->cluster->net);
    laws_sleep(w, 30000);
    struct node_status status;
    node_status(story_machine(w, 3)->server->node, &status);
    REQUIRE(w, !cut_off || status.snapshots_installed > 0);
    end_with_a_checkpoint(w);
}

static void log_leaves_space_for_the_leaders_checkpoint(uint64_t seed)
{
    for (uint64_t blocks = 1; blocks <= 3; blocks++) {
        fall_behind_with_a_full_log(seed, blocks * DISK_BLOCK, false);
        fall_behind_with_a_full_log(seed, blocks * DISK_BLOCK, true);
    }
}

/* ---- abandoned commands ---- */

enum { SUCCESSOR = 4 };

/* The command is killed when member 2 has begun to drain. */
static struct laws *begin_with_abandoned_replacement(uint64_t seed)
{
    struct laws *w = story_begin(seed, "01w", KV_COPIES_AUTO, 3 * MIB);
    provision(w, false);
    sim_limit_machine(w->cluster->net, SUCCESSOR - 1, 256 * KIB, 256 * KIB);
    laws_begin_command(w, (struct change_intent){CHANGE_JOIN, SUCCESSOR, .leaves = 2});
    while (w->command.change && !story_machine(w, 2)->draining) laws_sleep(w, LAWS_TICK_MS);
    laws_kill_command(w);
    return w;
}

static void successor_leaves_only_after_the_cancellation(uint64_t seed)
{
    const struct change_intent leave = {CHANGE_LEAVE, .leaves = SUCCESSOR};
    struct laws *w = begin_with_abandoned_replacement(seed);
    laws_sleep(w, 30000);
    REQUIRE(w, laws_run_command(w, leave) == EXIT_FAILED && strstr(w->command.problem.text, "remove 2 --cancel"));
    laws_require_success(w, (struct change_intent){CHANGE_CANCEL_REMOVAL, .leaves = 2});
    laws_require_success(w, leave);
    require_copies(w, 2);
    story_end(w);
}

static void remove_dead_successor(struct laws *w, bool force)
{
    story_strike(w, SUCCESSOR, FAULT_SWITCHED_OFF);
    laws_require_success(w, (struct change_intent){CHANGE_REMOVE, .leaves = SUCCESSOR, .force = force});
    laws_sleep(w, 15000);
    require_copies(w, 2);
    REQUIRE(w, !story_machine(w, 2)->draining && safety_survives(&w->view) == 1);
}

static void abandoned_replacement_keeps_both_copies(uint64_t seed)
{
    struct laws *w = begin_with_abandoned_replacement(seed);
    remove_dead_successor(w, false);
    story_end(w);
}

/* The successor dies early, halfway or after it has received everything, and nobody intervenes. */
static void dead_successor_costs_no_copy(uint64_t seed)
{
    static const unsigned lifetimes_ms[] = {1000, 6000, 60000};
    for (size_t i = 0; i < sizeof lifetimes_ms / sizeof *lifetimes_ms; i++) {
        struct laws *w = begin_with_abandoned_replacement(seed);
        laws_sleep(w, lifetimes_ms[i]);
        story_strike(w, SUCCESSOR, FAULT_SWITCHED_OFF);
        REQUIRE(w, story_machine(w, 2)->draining);
        require_copies(w, 2);
        laws_sleep(w, 100000);
        require_copies(w, 2);
        REQUIRE(w, !laws_copies(w)->short_bytes);
        story_end(w);
    }
}

/* Member 2 has given its data to the successor, and has to confirm it again. */
static void late_death_of_a_successor_is_repaired(uint64_t seed)
{
    struct laws *w = begin_with_abandoned_replacement(seed);
    laws_sleep(w, 60000);
    remove_dead_successor(w, seed % 2);
    story_end(w);
}

static void abandoned_removal_is_reported_and_cancelled(uint64_t seed)
{
    struct laws *w = story_begin(seed, "01w", KV_COPIES_AUTO, 3 * MIB);
    REQUIRE(w, laws_call(w, kv_op_member_drain(2, true)) == 0);
    laws_sleep(w, 3000);
    story_write(w, MIB); /* The member keeps these too, because the others have only one copy. */
    laws_sleep(w, 25000);
    REQUIRE(w, story_machine(w, 2)->draining);
    laws_check_unfinished(w);
    require_copies(w, 2);
    struct problems problems = health_check(&w->facts);
    const struct problem *missing = problems_find(&problems, PROBLEM_COPIES_MISSING, 2);
    REQUIRE(w, missing && strstr(missing->remedy, "remove 2 --cancel"));
    problems_free(&problems);
    laws_sleep(w, 150000);
    REQUIRE(w, !story_machine(w, 2)->draining && safety_survives(&w->view) == 1);
    require_copies(w, 2);
    story_end(w);
}

/* Each run of the command gets one step further, and is left alone for a while. */
static void repeat_until_done(struct laws *w, struct change_intent intent)
{
    unsigned steps = 0;
    do {
        laws_begin_command(w, intent);
        w->command.steps_left = ++steps;
        while (w->command.change) laws_sleep(w, LAWS_TICK_MS);
        laws_sleep(w, LAWS_NOTICE_MS + 1000);
        laws_check_unfinished(w);
        require_copies(w, 2);
    } while (w->command.code == LAWS_KILLED);
    REQUIRE(w, steps > 2 && w->command.code == EXIT_OK);
}

static void killed_commands_can_be_repeated(uint64_t seed)
{
    struct laws *w = story_begin(seed, "11w", 2, MIB);
    repeat_until_done(w, laws_disk_command(story_machine(w, 1), sim_store_path(0), true));
    repeat_until_done(w, (struct change_intent){CHANGE_JOIN, provision(w, false), .leaves = 2});
    REQUIRE(w, story_machine(w, 1)->server->stores->unlisted[0] && !story_machine(w, 2)->member);
    story_end(w);
}

/* The command is killed after the node has released the store, and before the configuration drops it. */
static void released_store_is_reported_after_a_restart(uint64_t seed)
{
    struct laws *w = story_begin(seed, "21w", 2, MIB);
    struct laws_machine *m = story_machine(w, 1);
    laws_begin_command(w, laws_disk_command(m, sim_store_path(0), false));
    while (w->command.change && change_find_store(safety_member(&w->view, 1)->status, sim_store_path(0))) {
        laws_sleep(w, LAWS_TICK_MS / 10);
        laws_survey(w);
    }
    laws_kill_command(w);
    REQUIRE(w, !m->server->stores->unlisted[0]);
    laws_sleep(w, LAWS_NOTICE_MS);
    laws_check_unfinished(w);
    REQUIRE(w, !laws_reports(w, PROBLEM_DISK_REMOVAL_UNFINISHED, 1, ""));
    require_copies(w, 2);
    laws_restart_together(w);
    laws_sleep(w, 2 * (uint64_t)LAWS_NOTICE_MS);
    REQUIRE(w, change_find_store(safety_member(&w->view, 1)->status, sim_store_path(0)));
    laws_check_unfinished(w);
    require_copies(w, 2);
    story_end(w);
}

/* ---- joins that fit ---- */

static void reused_store_counts_as_space(uint64_t seed)
{
    struct laws *w = story_begin(seed, "11w", KV_COPIES_AUTO, LAWS_WRITTEN_MAX);
    unsigned fresh = laws_id(laws_reinstall(w, story_machine(w, 2)));
    laws_require_success(w, (struct change_intent){CHANGE_REMOVE, .leaves = 2});
    laws_require_success(w, (struct change_intent){CHANGE_JOIN, .node = fresh});
    story_end(w);
}

static void reinstalled_machine_brings_the_last_copies(uint64_t seed)
{
    struct laws *w = story_begin(seed, "111", 1, 3 * MIB);
    laws_delete_doomed_files(w, story_machine(w, 2));
    unsigned fresh = laws_id(laws_reinstall(w, story_machine(w, 2)));
    laws_require_success(w, (struct change_intent){CHANGE_CHECK_REPLACEABLE, .leaves = 2});
    REQUIRE(w, strstr(w->command.problem.text, "has the only copy"));
    REQUIRE(w,
            laws_run_command(w, (struct change_intent){CHANGE_JOIN, provision(w, false), .leaves = 2}) == EXIT_FAILED);
    laws_require_success(w, (struct change_intent){CHANGE_CHECK_REPLACEABLE, .leaves = 2, .with_stores = true});
    laws_require_success(w, (struct change_intent){CHANGE_JOIN, fresh, .leaves = 2});
    require_copies(w, 1);
    story_end(w);
}

/* Without bands, a member needs space for all data. Its store has most of it, but is scanned only after a checkpoint.
 */
static struct laws *begin_with_a_nearly_full_store(uint64_t seed)
{
    struct laws *w = story_begin(seed, "111", KV_COPIES_ALL, LAWS_WRITTEN_MAX);
    struct sim_disk *store = story_machine(w, 2)->server->stores->disks[0];
    REQUIRE(w, !laws_copies(w)->placing && sim_disk_used(store) > 3 * MIB);
    sim_disk_capacity(store, LAWS_WRITTEN_MAX + MIB);
    return w;
}

static void reinstalled_machine_needs_no_space_for_what_its_store_has(uint64_t seed)
{
    struct laws *w = begin_with_a_nearly_full_store(seed);
    unsigned fresh = laws_id(laws_reinstall(w, story_machine(w, 2)));
    laws_require_success(w, (struct change_intent){CHANGE_REMOVE, .leaves = 2});
    laws_require_success(w, (struct change_intent){CHANGE_JOIN, .node = fresh});
    require_copies(w, 3);
    story_end(w);
}

static void rebuilt_member_needs_no_space_for_what_its_store_has(uint64_t seed)
{
    struct laws *w = begin_with_a_nearly_full_store(seed);
    story_strike(w, 2, FAULT_EMPTY_DISK);
    laws_sleep(w, 30000);
    REQUIRE(w, !story_machine(w, 2)->server->lost);
    require_copies(w, 3);
    story_end(w);
}

/* The witness gets a checkpoint without bands before its first report tells the leader what it is. */
static void small_witness_joins(uint64_t seed)
{
    struct laws *w = laws_new(seed, "00");
    sim_limit_machine(w->cluster->net, 2, 100 * MIB, 100 * MIB);
    laws_sleep(w, 3000);
    story_write(w, LAWS_WRITTEN_MAX);
    laws_require_success(w, (struct change_intent){CHANGE_JOIN, .node = provision(w, true)});
    story_end(w);
}

/* ---- an unrelated member is off ---- */

static void disk_is_replaced_beside_an_absent_member(uint64_t seed)
{
    struct laws *w = story_begin(seed, "111", KV_COPIES_AUTO, 2 * MIB);
    story_strike(w, 3, FAULT_SWITCHED_OFF);
    laws_require_success(w, laws_disk_command(story_machine(w, 1), sim_store_path(0), true));
    story_strike(w, 2, FAULT_STORE_DEAD);
    laws_require_success(w, laws_disk_command(story_machine(w, 2), sim_store_path(0), true));
    require_copies(w, 2);
    story_end(w);
}

static void member_leaves_beside_an_absent_member(uint64_t seed)
{
    struct laws *w = story_begin(seed, "00000", 3, 3 * MIB);
    const struct change_intent leave = {CHANGE_LEAVE, .leaves = 4};
    REQUIRE(w, laws_take_snapshot(w) == 0);
    story_strike(w, 5, FAULT_SWITCHED_OFF);
    REQUIRE(w, laws_is_safe(w, &leave));
    laws_require_success(w, leave);
    story_end(w);
}

/* Member 4 might have uncounted copies of the snapshot's data, so it stays until member 5 is back. */
static void removal_awaits_the_data_of_a_snapshot(uint64_t seed)
{
    struct laws *w = story_begin(seed, "00000", 1, 3 * MIB);
    const struct change_intent leave = {CHANGE_LEAVE, .leaves = 4};
    REQUIRE(w, laws_take_snapshot(w) == 0);
    while (w->nfiles) REQUIRE(w, laws_delete(w, w->files) == 0);
    story_strike(w, 5, FAULT_SWITCHED_OFF);
    REQUIRE(w, laws_reports(w, PROBLEM_DATA_UNREACHABLE, 0, "no reachable copy"));
    REQUIRE(w, !laws_is_safe(w, &leave));
    REQUIRE(w, laws_run_command(w, leave) && strstr(w->command.problem.text, "Bring back the members"));
    laws_end_faults(w, UINT64_MAX);
    laws_sleep(w, LAWS_NOTICE_MS);
    REQUIRE(w, laws_is_safe(w, &leave));
    laws_require_success(w, leave);
    laws_read_everything(w);
    story_end(w);
}

/* The leader has not yet noticed the loss of member 2 when it makes that member the only holder of some bands. */
static void dead_member_is_removed_after_fewer_copies(uint64_t seed)
{
    struct laws *w = story_begin(seed, "00w", 2, 2 * MIB);
    story_elect(w, 1);
    story_cut_link(w, 1, 2);
    story_cut_link(w, 3, 2);
    story_set_copies(w, 1);
    laws_sleep(w, LAWS_TICK_MS);
    story_strike(w, 2, FAULT_SWITCHED_OFF);
    laws_each_file(f, w) REQUIRE(w, laws_copy_on(f, story_machine(w, 1))->state == COPY_INTACT);
    laws_require_success(w, (struct change_intent){CHANGE_REMOVE, .leaves = 2});
    story_end(w);
}

static void smaller_machine_joins_beside_an_absent_member(uint64_t seed)
{
    struct laws *w = story_begin(seed, "0000ww", KV_COPIES_AUTO, MIB);
    struct laws_machine *m = laws_unused_machine(w);
    sim_disk_capacity(m->server->disk, 2 * LAWS_WRITTEN_MAX);
    sim_server_start(w->cluster, m->server->at);
    story_strike(w, 2, FAULT_SWITCHED_OFF);
    laws_require_success(w, (struct change_intent){CHANGE_JOIN, .node = laws_id(m)});
    story_end(w);
}

/* The join raises the number of copies, but member 2 has to keep all data anyway. */
static void join_succeeds_beside_a_member_that_left_full(uint64_t seed)
{
    struct laws *w = story_begin(seed, "00w", KV_COPIES_ALL, 2 * MIB);
    story_elect(w, 1);
    story_strike(w, 2, FAULT_NO_SPACE);
    laws_switch_off(w, story_machine(w, 2));
    laws_end_faults(w, UINT64_MAX);
    laws_sleep(w, LAWS_NOTICE_MS);
    const struct change_intent join = {CHANGE_JOIN, .node = provision(w, false)};
    REQUIRE(w, laws_is_safe(w, &join));
    laws_require_success(w, join);
    laws_switch_on(w, story_machine(w, 2));
    story_end(w);
}

static void command_sits_out_a_short_outage(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", KV_COPIES_AUTO, MIB);
    laws_begin_command(w, (struct change_intent){CHANGE_JOIN, .node = provision(w, false)});
    laws_sleep(w, LAWS_TICK_MS);
    for (unsigned id = 1; id <= 2; id++) laws_switch_off(w, story_machine(w, id));
    laws_sleep(w, 4000);
    REQUIRE(w, w->command.change && w->facts.leader < 0);
    for (unsigned id = 1; id <= 2; id++) laws_switch_on(w, story_machine(w, id));
    while (w->command.change) laws_sleep(w, LAWS_TICK_MS);
    REQUIRE(w, w->command.code == EXIT_OK && story_machine(w, 4)->voter);
    story_end(w);
}

/* ---- unrelated data is lost ---- */

static void disk_is_replaced_despite_lost_data(uint64_t seed)
{
    struct laws *w = story_begin(seed, "111", 1, 3 * MIB);
    story_strike(w, 3, FAULT_SWITCHED_OFF);
    laws_require_success(w, (struct change_intent){CHANGE_REMOVE, .leaves = 3, .force = true});
    story_set_copies(w, 2);
    laws_sleep(w, 30000);
    REQUIRE(w, laws_copies(w)->bytes_by_copies[0]);
    laws_require_success(w, laws_disk_command(story_machine(w, 1), sim_store_path(0), true));
    REQUIRE(w, strstr(w->command.problem.text, "has not regained its copies"));
    story_end(w);
}

static void disk_is_replaced_despite_a_loss_elsewhere(uint64_t seed)
{
    struct laws *w = story_begin(seed, "111", 1, 3 * MIB);
    struct laws_machine *holder = w->machines;
    while (!laws_is_counted(w, w->files, holder)) holder++;
    struct laws_machine *other = story_machine(w, laws_id(holder) % 3 + 1);
    story_elect(w, laws_id(holder));
    story_corrupt(w, holder, w->files);
    laws_scrub(w);
    laws_sleep(w, 30000);
    REQUIRE(w, laws_copies(w)->bytes_by_copies[0]);
    laws_require_success(w, laws_disk_command(other, sim_store_path(0), true));
    story_end(w);
}

/* Member 2 finds its damage while it is cut off, and pauses ever longer between its attempts to repair it. */
static void removal_awaits_the_repair_of_known_damage(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", KV_COPIES_ALL, MIB);
    struct laws_machine *damaged = story_machine(w, 2);
    story_elect(w, 1);
    story_cut_link(w, 1, 2);
    story_cut_link(w, 2, 3);
    laws_sleep(w, LAWS_NOTICE_MS);
    story_corrupt(w, damaged, w->files);
    laws_scrub(w);
    laws_sleep(w, 34000);
    sim_heal(w->cluster->net);
    REQUIRE(w, laws_copy_on(w->files, damaged)->state == COPY_DAMAGED);
    laws_require_success(w, (struct change_intent){CHANGE_REMOVE, .leaves = 3});
    laws_survey(w);
    REQUIRE(w, laws_copy_on(w->files, damaged)->state == COPY_INTACT);
    story_end(w);
}

/* The leader dies between two ticks of the checks, which must still learn that only two copies are needed now. */
static void removal_counts_although_its_leader_dies(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", 3, MIB);
    struct laws_machine *leader = story_machine(w, 1), *other = story_machine(w, 2);
    struct raft_member members[RAFT_PEERS_MAX];
    story_elect(w, 1);
    laws_begin_command(w, (struct change_intent){CHANGE_LEAVE, .leaves = 3});
    while (node_members(other->server->node, members) == 3) laws_sleep(w, 1);
    laws_sleep(w, 20);
    REQUIRE(w, story_machine(w, 3)->member);
    laws_switch_off(w, leader);
    laws_sleep(w, LAWS_NOTICE_MS);
    REQUIRE(w, !story_machine(w, 3)->member);
    laws_switch_on(w, leader);
    laws_sleep(w, LAWS_NOTICE_MS);
    laws_each_file(f, w) REQUIRE(w, laws_intact_copies(w, f) == 2);
    story_end(w);
}

/* ---- failed commands ---- */

static void failed_disk_add_is_undone(uint64_t seed)
{
    struct laws *w = story_begin(seed, "111", KV_COPIES_AUTO, MIB);
    struct sim_stores *stores = story_machine(w, 1)->server->stores;
    const struct change_intent add = laws_disk_command(story_machine(w, 1), "", true);
    sim_disk_break(stores->disks[1], 1u << DISK_WRITE | 1u << DISK_ALLOC, -EROFS);
    REQUIRE(w, laws_run_command(w, add) == EXIT_FAILED);
    laws_sleep(w, LAWS_NOTICE_MS);
    REQUIRE(w, stores->unlisted[1] && !change_find_store(safety_member(&w->view, 1)->status, sim_store_path(1)));
    sim_disk_break(stores->disks[1], 0, 0);
    laws_require_success(w, add);
    story_end(w);
}

static void failed_join_is_undone(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", KV_COPIES_ALL, LAWS_WRITTEN_MAX);
    struct laws_machine *m = laws_unused_machine(w);
    const struct change_intent join = {CHANGE_JOIN, .node = laws_id(m)};
    sim_disk_capacity(m->server->disk, LAWS_SYSTEM_BYTES);
    sim_server_start(w->cluster, m->server->at);
    REQUIRE(w, laws_run_command(w, join) == EXIT_FAILED && strstr(w->command.problem.text, "was not added"));
    const struct change_intent unchecked = {CHANGE_JOIN, .node = join.node,
                                            .force = true}; /* as if the data grew later */
    REQUIRE(w, laws_run_command(w, unchecked) == EXIT_FAILED && strstr(w->command.problem.text, "more free space"));
    laws_sleep(w, 2000);
    REQUIRE(w, !m->member && m->off);
    sim_disk_capacity(m->server->disk, 3 * LAWS_WRITTEN_MAX);
    laws_switch_on(w, m);
    laws_require_success(w, join);
    story_end(w);
}

/* Member 2 fetched nothing while its data disk hung, and its bands went to others. It is now the only possible taker.
 */
static void recovered_member_takes_data_at_once(uint64_t seed)
{
    struct laws *w = story_begin(seed, "0100", 2, 2 * MIB);
    struct laws_machine *m = story_machine(w, 2);
    struct forecast_input in = {0};
    story_elect(w, 1);
    story_leave_free(w, 2, 16 * LAWS_SEGMENT);
    REQUIRE(w, laws_inject_lasting(w, m, FAULT_STORE_HANGING));
    story_set_copies(w, 3);
    for (unsigned seconds = 0; !in.census.budget.stalled; seconds++) {
        REQUIRE(w, seconds < 60);
        laws_sleep(w, 1000);
        safety_input(&w->view, &in);
    }
    laws_sleep(w, 15000);
    laws_end_faults(w, UINT64_MAX);
    laws_sleep(w, LAWS_NOTICE_MS);
    laws_require_success(w, (struct change_intent){CHANGE_REMOVE, .leaves = 4});
    story_end(w);
}

/* Member 3 is the only holder of some bands when it stops. The repair would begin only after a minute. */
static void uncounted_copies_replace_an_absent_holder(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", 3, 2 * MIB);
    story_elect(w, 1);
    story_cut_link(w, 2, 3); /* Member 2 keeps the copies whose holder it cannot reach. */
    laws_sleep(w, LAWS_NOTICE_MS);
    story_set_copies(w, 1);
    laws_sleep(w, 20000);
    REQUIRE(w, kv_copies_member(laws_copies(w), 3)->last_copy_bytes);
    story_strike(w, 3, FAULT_SWITCHED_OFF);
    sim_heal(w->cluster->net);
    laws_require_success(w, (struct change_intent){CHANGE_REMOVE, .leaves = 3});
    laws_each_file(f, w) REQUIRE(w, laws_read(w, f) == 0);
    story_end(w);
}

/* No data moves while the others are no majority. The leader would keep a request waiting for the report of member 3,
 * and grant it when the absent members return. */
static void returning_majority_lets_no_undrained_member_go(uint64_t seed)
{
    struct laws *w = story_begin(seed, "00000", 3, 2 * MIB);
    story_elect(w, 1);
    story_strike(w, 3, FAULT_NO_SPACE);
    story_write(w, 2 * MIB);
    laws_sleep(w, 2 * (uint64_t)LAWS_NOTICE_MS);
    for (unsigned id = 4; id <= 5; id++) laws_switch_off(w, story_machine(w, id));
    laws_sleep(w, LAWS_NOTICE_MS);
    REQUIRE(w, kv_copies_member(w->view.leader->copies, 2)->last_copy_bytes);
    laws_begin_command(w, (struct change_intent){CHANGE_REMOVE, .leaves = 2});
    laws_sleep(w, 500);
    for (unsigned id = 4; id <= 5; id++) laws_switch_on(w, story_machine(w, id));
    laws_sleep(w, 3000);
    laws_end_faults(w, UINT64_MAX);
    laws_sleep(w, 2 * (uint64_t)LAWS_NOTICE_MS);
    REQUIRE(w, story_machine(w, 2)->member);
    REQUIRE(w, w->command.code == EXIT_FAILED && strstr(w->command.problem.text, "start or add voters"));
    laws_require_success(w, (struct change_intent){CHANGE_REMOVE, .leaves = 2});
    require_copies(w, 3);
    story_end(w);
}

/* Members report once a second, so the witness joins at each quarter of that period. */
static void witness_that_dies_after_its_promotion_stays_a_witness(uint64_t seed)
{
    for (uint64_t delay = 0; delay < 1000; delay += LAWS_TICK_MS) {
        struct laws *w = story_begin(seed, "00w", 3, MIB / 4);
        struct laws_machine *m = story_machine(w, provision(w, true));
        laws_sleep(w, delay);
        laws_begin_command(w, (struct change_intent){CHANGE_ADD, .node = laws_id(m)});
        while (w->command.change) laws_sleep(w, 10);
        REQUIRE(w, w->command.code == EXIT_OK);
        story_strike(w, laws_id(m), FAULT_SWITCHED_OFF);
        REQUIRE(w, kv_copies_member(laws_copies(w), laws_id(m))->witness && !laws_copies(w)->short_bytes);
        laws_require_success(w, (struct change_intent){CHANGE_JOIN, provision(w, false), .leaves = 1});
        story_end(w);
    }
}

/* For a moment after its death, the leader still takes the learner for one that has caught up. */
static void witness_that_dies_unreported_gets_no_vote(uint64_t seed)
{
    unsigned unreported = 0;
    for (uint64_t delay = 0; delay < 1000; delay += LAWS_TICK_MS) {
        struct laws *w = story_begin(seed, "00w", 3, MIB / 4);
        struct laws_machine *m = story_machine(w, provision(w, true));
        laws_sleep(w, delay);
        laws_begin_command(w, (struct change_intent){CHANGE_ADD, .node = laws_id(m)});
        while (!node_known_commit(m->server->node)) laws_sleep(w, 10);
        laws_sleep(w, 200);
        laws_switch_off(w, m);
        laws_sleep(w, LAWS_NOTICE_MS);
        const struct kv_member_copies *known = kv_copies_member(laws_copies(w), laws_id(m));
        unreported += !known || !known->witness;
        REQUIRE(w, !m->voter || (known && known->witness));
        laws_kill_command(w);
        laws_free(w);
    }
    check(unreported);
}

const struct story command_stories[] = {
    {STORY(full_system_disk_beside_empty_stores)},
    {STORY(full_system_disk_of_the_leader)},
    {STORY(full_system_disk_without_stores)},
    {STORY(full_system_disk_after_a_restart_of_all)},
    {STORY(abandoned_replacement_keeps_both_copies)},
    {STORY(killed_commands_can_be_repeated)},
    {STORY(reused_store_counts_as_space)},
    {STORY(reinstalled_machine_brings_the_last_copies)},
    {STORY(reinstalled_machine_needs_no_space_for_what_its_store_has)},
    {STORY(rebuilt_member_needs_no_space_for_what_its_store_has)},
    {STORY(small_witness_joins)},
    {STORY(disk_is_replaced_beside_an_absent_member)},
    {STORY(member_leaves_beside_an_absent_member)},
    {STORY(removal_awaits_the_data_of_a_snapshot)},
    {STORY(failed_disk_add_is_undone)},
    {STORY(failed_join_is_undone)},
    {STORY(successor_leaves_only_after_the_cancellation)},
    {STORY(late_death_of_a_successor_is_repaired)},
    {STORY(abandoned_removal_is_reported_and_cancelled)},
    {STORY(join_succeeds_beside_a_member_that_left_full)},
    {STORY(command_sits_out_a_short_outage)},
    {STORY(repair_avoids_a_member_with_a_blocked_log)},
    {STORY(new_leader_writes_beside_a_filled_disk)},
    {STORY(full_learner_gets_no_deciding_vote)},
    {STORY(smaller_machine_joins_beside_an_absent_member)},
    {STORY(disk_is_replaced_despite_lost_data)},
    {STORY(released_store_is_reported_after_a_restart)},
    {STORY(log_leaves_space_for_the_first_checkpoint)},
    {STORY(log_leaves_space_for_the_leaders_checkpoint)},
    {STORY(recovered_member_takes_data_at_once)},
    {STORY(uncounted_copies_replace_an_absent_holder)},
    {STORY(dead_successor_costs_no_copy)},
    {STORY(returning_majority_lets_no_undrained_member_go)},
    {STORY(witness_that_dies_after_its_promotion_stays_a_witness)},
    {STORY(witness_that_dies_unreported_gets_no_vote)},
    {STORY(dead_member_is_removed_after_fewer_copies)},
    {STORY(removal_awaits_the_repair_of_known_damage)},
    {STORY(removal_counts_although_its_leader_dies)},
    {STORY(disk_is_replaced_despite_a_loss_elsewhere)},
    {0},
};
