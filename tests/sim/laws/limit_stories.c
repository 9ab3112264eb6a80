/* limit_stories.c - faults that limit what the cluster can do, and what still holds then. */
#include "tests/sim/laws/story.h"

#include "raft/log/stores/store_change.h"

static struct change_intent removal_of(unsigned id) { return (struct change_intent){CHANGE_REMOVE, .leaves = id}; }

/* The witness has kept copies of member 2's data, whose damage nobody knows of. A scrub repairs that later. */
static void removal_cannot_know_of_unscrubbed_damage(uint64_t seed)
{
    struct laws *w = story_begin(seed, "00www", 2, 0);
    story_elect(w, 1);
    sim_disk_capacity(story_machine(w, 5)->server->disk, 3 * LAWS_WRITTEN_MAX);
    laws_switch_off(w, story_machine(w, 4));
    story_cut_link(w, 2, 5);
    laws_sleep(w, LAWS_NOTICE_MS);
    story_write(w, 2 * MIB);
    laws_switch_on(w, story_machine(w, 4));
    laws_sleep(w, 20000);
    story_strike(w, 2, FAULT_CORRUPT_BLOCKS);
    story_strike(w, 2, FAULT_SWITCHED_OFF);
    laws_require_success(w, removal_of(5));
    laws_each_file(f, w) REQUIRE(w, laws_intact_copies(w, f));
    laws_end_faults(w, UINT64_MAX);
    laws_scrub(w);
    story_end(w);
}

/* Member 4 loses its disk, and is removed while it is still fetching. Member 2 lacks the same data. */
static void removal_does_not_wait_for_a_rebuild(uint64_t seed)
{
    struct laws *w = story_begin(seed, "00000", KV_COPIES_ALL, 0);
    struct laws_machine *m = story_machine(w, 4);
    story_elect(w, 1);
    story_strike(w, 2, FAULT_SWITCHED_OFF);
    story_write(w, 3 * MIB);
    sim_limit_machine(w->cluster->net, m->server->at, 256 * KIB, 256 * KIB);
    REQUIRE(w, laws_inject_lasting(w, m, FAULT_EMPTY_DISK));
    while (laws_copy_on(w->files, m)->state != COPY_INTACT) {
        REQUIRE(w, m->server->lost);
        laws_sleep(w, LAWS_TICK_MS);
    }
    laws_require_success(w, removal_of(4));
    REQUIRE(w, m->was_rebuilding);
    laws_end_faults(w, UINT64_MAX);
    story_end(w);
}

/* A store of member 3 is away during a recovery, and the data directory that would recognize it is lost afterwards. */
static struct laws *begin_with_a_former_store(uint64_t seed, const char *layout)
{
    struct laws *w = story_begin(seed, layout, 3, 2 * MIB);
    story_elect(w, 1);
    story_strike(w, 3, FAULT_STORE_UNMOUNTED);
    laws_recover_from(w, (struct band_members){.n = 3, .ids = {1, 2, 3}});
    story_strike(w, 3, FAULT_EMPTY_DISK);
    laws_end_faults(w, UINT64_MAX);
    laws_check_repair(w);
    laws_require_problem(w, LAW_REPAIR, PROBLEM_DISK_FAULTY, story_machine(w, 3));
    return w;
}

static void only_store_of_a_former_cluster_is_reported(uint64_t seed)
{
    struct laws *w = begin_with_a_former_store(seed, "001");
    REQUIRE(w, laws_has_only_former_stores(story_machine(w, 3)));
    story_end(w);
}

static void second_store_replaces_one_of_a_former_cluster(uint64_t seed)
{
    struct laws *w = begin_with_a_former_store(seed, "002");
    REQUIRE(w, !laws_has_only_former_stores(story_machine(w, 3)));
    laws_each_file(f, w) REQUIRE(w, laws_intact_copies(w, f) == 3);
    story_end(w);
}

/* `disk remove` is killed after the node has released the store, so the configuration still lists it. */
static void released_store_of_a_former_cluster_is_no_fault(uint64_t seed)
{
    struct laws *w = begin_with_a_former_store(seed, "002");
    struct laws_machine *m = story_machine(w, 3);
    bool is_second = change_find_store(&facts_find(&w->facts, 3)->status, sim_store_path(1))->faulty;
    log_store_remove(node_log(m->server->node), sim_store_path(is_second));
    laws_check_repair(w);
    REQUIRE(w, !laws_reports(w, PROBLEM_DISK_FAULTY, 3, "") && laws_working_stores(m) == 1);
    story_end(w);
}

/* The second of two members has no vote, so the first keeps its quorum without the link. */
static void copy_without_a_route_returns_with_its_link(uint64_t seed)
{
    struct laws *w = story_begin(seed, "0", 1, 0);
    laws_provision(w, story_machine(w, 2), false);
    laws_require_success(w, (struct change_intent){CHANGE_JOIN, .node = 2});
    story_write(w, 3 * MIB);
    laws_sleep(w, 20000);
    while (!laws_inject_lasting(w, story_machine(w, 2), FAULT_ONE_LINK_CUT)) continue;
    laws_try_reads(w);
    REQUIRE(w, laws_is_split_pair(w));
    laws_end_faults(w, UINT64_MAX);
    story_end(w);
}

/* While the full member runs, writes fail, but the files can be read. */
static void witnesses_cannot_replace_the_only_storage_member(uint64_t seed)
{
    struct laws *w = story_begin(seed, "0ww", 1, MIB);
    story_strike(w, 1, FAULT_NO_SPACE);
    laws_try_without_faulty(w, FILE_BYTES);
    REQUIRE(w, laws_write(w, FILE_BYTES) == -ENOSPC);
    laws_try_reads(w);
    laws_end_faults(w, UINT64_MAX);
    story_end(w);
}

/* With a minimum of two copies, the witness fills up in place of member 2. The last snapshot of the deleted files
 * expires 40 seconds after the trial has begun, when that member is off. */
static void expiring_snapshot_ends_a_shortage(uint64_t seed)
{
    struct laws *w = story_begin(seed, "00w", 2, 0);
    story_elect(w, 1);
    story_require_two_copies(w, 600);
    story_write(w, MIB);
    story_strike(w, 2, FAULT_NO_SPACE);
    for (unsigned refused = 0; refused < 60; laws_sleep(w, 1000)) refused = laws_write(w, FILE_BYTES) ? refused + 1 : 0;
    laws_schedule_snapshots(w);
    laws_sleep(w, 22000 - laws_now(w) % 10000);
    while (w->nfiles) laws_delete(w, w->files);
    laws_sleep(w, 160000);
    laws_try_without_faulty(w, FILE_BYTES);
    REQUIRE(w, laws_write(w, FILE_BYTES) == 0);
    laws_end_faults(w, UINT64_MAX);
    story_end(w);
}

/* The file is deleted, so the census no longer follows it, but a snapshot still refers to its damaged only copy. */
static void disk_with_damaged_snapshot_data_stays(uint64_t seed)
{
    struct laws *w = story_begin(seed, "2", 1, MIB);
    struct laws_machine *m = story_machine(w, 1);
    struct laws_block b;
    REQUIRE(w, laws_locate(m, w->files, FILE_BYTES / 2, &b) && b.disk != m->server->disk);
    story_corrupt(w, m, w->files);
    laws_scrub(w);
    laws_schedule_snapshots(w);
    laws_sleep(w, 20000);
    laws_delete(w, w->files);
    const struct change_intent intent =
        laws_disk_command(m, sim_store_path(b.disk != m->server->stores->disks[0]), false);
    REQUIRE(w, !laws_is_safe(w, &intent) && sim_has_lost_data(w->cluster));
    REQUIRE(w, laws_run_command(w, intent) != 0);
    story_end(w);
}

/* A snapshot refers to files that a recovery has lost. The new member is assigned their bands while member 2 is gone,
 * and can no longer learn that it had none of them. The command advises --force, which costs no readable file. */
static void holder_of_lost_snapshot_data_stays(uint64_t seed)
{
    struct laws *w = story_begin(seed, "11w0", 1, 3 * MIB);
    story_elect(w, 1);
    laws_schedule_snapshots(w);
    laws_sleep(w, 20000);
    unsigned files = w->nfiles;
    laws_recover_from(w, (struct band_members){.n = 3, .ids = {1, 2, 3}});
    REQUIRE(w, w->nfiles < files);
    story_set_copies(w, 3);
    laws_sleep(w, 20000);
    laws_scrub(w);
    REQUIRE(w, !kv_copies_member(laws_copies(w), 2)->last_copy_bytes);
    REQUIRE(w, sim_has_lost_data(w->cluster));
    uint64_t fresh = laws_id(laws_reinstall(w, story_machine(w, 2)));
    laws_require_success(w, (struct change_intent){CHANGE_JOIN, .node = fresh});
    laws_replace_after_loss(w, (struct change_intent){CHANGE_JOIN, fresh, .leaves = 2});
    laws_read_everything(w);
    story_end(w);
}

/* Each turn of the schedule frees data, whose space the other programs take at once. */
static void rotating_snapshots_do_not_prolong_a_wait(uint64_t seed)
{
    enum { TURNS = 8, TURN_MS = 10000 };
    struct laws *w = story_begin(seed, "000", 3, 0);
    REQUIRE(w, !laws_set_schedule(w, (struct kv_schedule){.every_s = 10, .keep[KV_SNAPSHOT_EVERY] = TURNS}));
    for (unsigned turn = 0; turn < TURNS; turn++) {
        story_write(w, 4 * FILE_BYTES);
        laws_sleep(w, TURN_MS - laws_now(w) % TURN_MS + TURN_MS / 2);
        while (w->nfiles) REQUIRE(w, laws_delete(w, w->files) == 0);
    }
    for (unsigned id = 1; id <= 3; id++) story_strike(w, id, FAULT_NO_SPACE);
    laws_restart_together(w);
    laws_sleep(w, 3000);
    for (unsigned refusals = 0, writes = 0; refusals < 2; writes++) {
        const uint64_t begun = laws_now(w);
        const int err = laws_write(w, FILE_BYTES);
        REQUIRE(w, writes < 100 && (!err || err == -ENOSPC) && laws_now(w) - begun < TURN_MS * 3 / 2);
        refusals += err != 0;
    }
    REQUIRE(w, fs_snapshot_totals(&w->model->store->fs).retained > 0);
    laws_end_faults(w, UINT64_MAX);
    story_end(w);
}

const struct story limit_stories[] = {
    {STORY(rotating_snapshots_do_not_prolong_a_wait)},
    {STORY(removal_cannot_know_of_unscrubbed_damage)},
    {STORY(removal_does_not_wait_for_a_rebuild)},
    {STORY(only_store_of_a_former_cluster_is_reported)},
    {STORY(second_store_replaces_one_of_a_former_cluster)},
    {STORY(copy_without_a_route_returns_with_its_link)},
    {STORY(witnesses_cannot_replace_the_only_storage_member)},
    {STORY(expiring_snapshot_ends_a_shortage)},
    {STORY(disk_with_damaged_snapshot_data_stays)},
    {STORY(holder_of_lost_snapshot_data_stays)},
    {STORY(released_store_of_a_former_cluster_is_no_fault)},
    {0},
};
