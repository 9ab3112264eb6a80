/* restart_stories.c - stories about what the members must remember across restarts. */
#include "tests/sim/laws/story.h"

#include "raft/log/log_priv.h"
#include "admin/monitor/health.h"
#include "raft/data/data_priv.h"
#include "raft/log/stores/store_change.h"
#include "raft/node/node_priv.h"

/* Returns the event of a reported problem, with its lowest bit set, or 0. */
static uint64_t reported(struct laws *w, enum problem_code code)
{
    laws_survey(w);
    struct problems list = health_check(&w->facts);
    const struct problem *p = problems_find(&list, code, 0);
    uint64_t event = p ? p->event << 1 | 1 : 0;
    problems_free(&list);
    return event;
}

static bool advises(struct laws *w, enum problem_code code, const char *words)
{
    struct problems list = health_check(&w->facts);
    const struct problem *p = problems_find(&list, code, 0);
    bool found = p && strstr(p->remedy, words);
    problems_free(&list);
    return found;
}

/* Some faults need a store and some need none, and some draw a victim that does not apply. */
static void inject_somewhere(struct laws *w, enum laws_fault_code fault, uint64_t seed)
{
    for (unsigned i = 0; !laws_inject_lasting(w, &w->machines[(seed + i) % 2], fault); i++) REQUIRE(w, i < 40);
}

static void restart_both_ways(struct laws *w)
{
    laws_restart_together(w);
    laws_sleep(w, LAWS_NOTICE_MS);
    laws_restart_in_turn(w);
    laws_sleep(w, LAWS_NOTICE_MS);
}

static void every_fault_outlasts_restarts(uint64_t seed)
{
    static const char *const layouts[] = {"10w", "101", "1001"};
    for (enum laws_fault_code fault = 0; fault < FAULT_CODES; fault++) {
        struct laws *w = story_begin(seed, layouts[(seed + fault) % 3], KV_COPIES_AUTO, 3 * MIB / 2);
        inject_somewhere(w, fault, seed);
        laws_scrub(w);
        laws_sleep(w, 70000); /* A silent member is out by then. */
        bool has_faulty_disk = reported(w, PROBLEM_DISK_FAULTY), has_absent_node = reported(w, PROBLEM_NODE_DOWN);
        restart_both_ways(w);
        REQUIRE(w, !has_faulty_disk || reported(w, PROBLEM_DISK_FAULTY));
        REQUIRE(w, !has_absent_node || reported(w, PROBLEM_NODE_DOWN));
        story_write(w, FILE_BYTES);
        story_end(w);
    }
}

/* The other program takes less than half of the disk, so only the past shows that it has caused the shortage. */
static void filled_disk_deletes_no_snapshot_after_restarts(uint64_t seed)
{
    struct laws *w = story_begin(seed, "00w", 2, 0);
    struct sim_disk *disk = story_machine(w, 2)->server->disk;
    const uint64_t size = 10 * MIB;
    sim_disk_occupy(disk, 0);
    sim_disk_capacity(disk, size);
    story_write(w, 3 * MIB);
    laws_schedule_snapshots(w);
    laws_sleep(w, 12000);
    while (w->nfiles > 1) laws_delete(w, w->files);
    sim_disk_occupy(disk, size * 2 / 5);
    story_machine(w, 2)->small = true;
    laws_restart_together(w);
    laws_sleep(w, LAWS_NOTICE_MS);
    REQUIRE(w, status_at_least(w->view.leader->snapshot_bytes, 2 * MIB));
    REQUIRE(w, node_own_report(story_machine(w, 2)->server->node)->usual_foreign_bytes < size / 5);
    for (unsigned i = 0; i < 2 * MIB / FILE_BYTES; i++) {
        story_write(w, FILE_BYTES);
        laws_sleep(w, 500);
    }
    uint64_t lacking = 0;
    laws_each_file(f, w) lacking += laws_copy_on(f, story_machine(w, 2))->state == COPY_INTACT ? 0 : f->range.n;
    REQUIRE(w, lacking >= MIB / 2);
    REQUIRE(w, !status_nonzero(w->view.leader->snapshots_expired));
    story_end(w);
}

/* Both members are needed, and the first has little space without its data disk. Deleting the snapshots would let
 * writes go on, but everything fits once that disk is back. The fault lasts much longer than --repair-after. */
static void lacking_disk_costs_no_snapshot(uint64_t seed)
{
    static const enum laws_fault_code faults[] = {FAULT_STORE_HANGING, FAULT_STORE_UNMOUNTED, FAULT_STORE_READ_ONLY};
    for (unsigned i = 0; i < 2 * sizeof faults / sizeof *faults; i++) {
        struct laws *w = story_begin(seed, "10", KV_COPIES_AUTO, 3 * MIB);
        unsigned refused = 0;
        laws_schedule_snapshots(w);
        laws_sleep(w, 12000);
        while (w->nfiles > 1) laws_delete(w, w->files);
        story_shrink(w, 1, MIB);
        story_strike(w, 1, faults[i / 2]);
        if (i % 2) laws_restart_together(w);
        for (const uint64_t end = laws_now(w) + 120000; laws_now(w) < end; laws_sleep(w, 1000))
            refused += laws_write(w, FILE_BYTES) == -ENOSPC;
        REQUIRE(w, !laws_expired_snapshots(w) && status_at_least(w->view.leader->snapshot_bytes, 2 * MIB));
        REQUIRE(w, refused && laws_reports(w, PROBLEM_DISK_FAULTY, 1, ""));
        laws_end_faults(w, UINT64_MAX);
        laws_sleep(w, LAWS_RESUME_MS + LAWS_NOTICE_MS);
        story_write(w, 4 * FILE_BYTES);
        REQUIRE(w, !laws_expired_snapshots(w));
        story_end(w);
    }
}

/* A warning stays cleared as long as its event is the same. */
static void disk_errors_stay_the_same_event(uint64_t seed)
{
    for (unsigned victim = 0; victim < 2; victim++) {
        struct laws *w = story_begin(seed, "10w", 2, 2 * MIB);
        inject_somewhere(w, FAULT_CORRUPT_BLOCKS, victim);
        node_scrub(w->machines[victim].server->node, 0);
        laws_sleep(w, 20000);
        uint64_t event = reported(w, PROBLEM_DISK_ERRORS);
        laws_restart_together(w);
        laws_sleep(w, LAWS_NOTICE_MS);
        REQUIRE(w, event && reported(w, PROBLEM_DISK_ERRORS) == event);
        story_end(w);
    }
}

static void worn_store_stays_failed_until_it_is_accepted(uint64_t seed)
{
    struct laws *w = story_begin(seed, "20w", 2, LAWS_WRITTEN_MAX - MIB);
    struct laws_machine *m = story_machine(w, 1);
    for (unsigned i = 0; m->bad_sectors < 36 && i < 100; i++) laws_inject_lasting(w, m, FAULT_BAD_SECTORS);
    node_scrub(m->server->node, 0);
    laws_sleep(w, 30000);
    REQUIRE(w, reported(w, PROBLEM_DISK_FAULTY));
    for (unsigned i = 0; i < 2; i++) {
        laws_restart_together(w);
        laws_sleep(w, LAWS_NOTICE_MS);
        REQUIRE(w, reported(w, PROBLEM_DISK_FAULTY));
    }
    for (unsigned i = 0; i < 2; i++) sim_store_touch(&m->server->stores->places[i], LOG_STORE_NEW);
    laws_sleep(w, LAWS_NOTICE_MS);
    laws_restart_together(w);
    laws_sleep(w, LAWS_NOTICE_MS);
    REQUIRE(w, !reported(w, PROBLEM_DISK_FAULTY));
    story_end(w);
}

/* No process lives for the minute after which a silent member is out. */
static void restarts_do_not_postpone_a_repair(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", 2, MIB);
    story_strike(w, 3, FAULT_SWITCHED_OFF);
    REQUIRE(w, laws_copies(w)->short_bytes);
    for (unsigned i = 0; i < 4; i++) {
        laws_restart_together(w);
        laws_sleep(w, 30000);
    }
    laws_each_file(f, w) REQUIRE(w, laws_intact_copies(w, f) == 2);
    laws_end_faults(w, UINT64_MAX);
    laws_sleep(w, LAWS_NOTICE_MS);
    story_strike(w, 3, FAULT_SWITCHED_OFF);
    laws_restart_together(w);
    laws_sleep(w, 20000);
    REQUIRE(w, kv_copies_member(laws_copies(w), 3)->state == KV_MEMBER_IN);
    story_end(w);
}

static void start_raises_no_false_alarm(uint64_t seed)
{
    struct laws *w = story_begin(seed, seed % 2 ? "00w" : "0000", 2, MIB);
    bool was_pending = false;
    laws_restart_together(w);
    for (unsigned i = 0; i < 200; i++) {
        laws_sleep(w, 50);
        REQUIRE(w, !reported(w, PROBLEM_DATA_UNREACHABLE) && !reported(w, PROBLEM_COPIES_MISSING));
        REQUIRE(w, !reported(w, PROBLEM_TOO_FEW_MEMBERS) && !reported(w, PROBLEM_CLUSTER_FULL));
        was_pending |= advises(w, PROBLEM_REPORTS_PENDING, "Wait");
    }
    REQUIRE(w, was_pending && !reported(w, PROBLEM_REPORTS_PENDING));
    story_end(w);
}

static void members_boot_before_their_disks(uint64_t seed)
{
    struct laws *w = story_begin(seed, "11w", 2, 2 * MIB);
    for (unsigned id = 1; id <= 2; id++)
        REQUIRE(w, laws_inject_lasting(w, story_machine(w, id), FAULT_STORE_UNMOUNTED));
    laws_restart_together(w);
    laws_sleep(w, 25000);
    REQUIRE(w, advises(w, PROBLEM_NODE_CATCHING_UP, "Bring back or replace the faulty disks"));
    laws_end_faults(w, UINT64_MAX);
    laws_sleep(w, 20000);
    REQUIRE(w, !reported(w, PROBLEM_NODE_CATCHING_UP));
    story_end(w);
}

static void large_leader_does_not_make_the_cluster_full(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", KV_COPIES_ALL, MIB);
    sim_disk_capacity(story_machine(w, 1)->server->disk, 200 * LAWS_WRITTEN_MAX);
    story_elect(w, 1);
    REQUIRE(w, laws_copies(w)->size_bytes <= 12 * LAWS_WRITTEN_MAX && !reported(w, PROBLEM_CLUSTER_FILLING));
    story_end(w);
}

/* Member 3 frees deleted files, but has no space to record their deletion. After a restart it misses their data, in
 * bands of which it has the only copy. */
static void full_member_does_not_miss_deleted_data(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", 1, 2 * MIB);
    story_elect(w, 1);
    for (unsigned id = 1; id <= 2; id++) story_cut_link(w, id, 3); /* so that its bands stay */
    story_strike(w, 3, FAULT_NO_SPACE);
    sim_disk_break(story_machine(w, 3)->server->disk, 1u << DISK_RENAME, -ENOSPC); /* so that no checkpoint succeeds */
    story_write(w, MIB);
    for (unsigned i = w->nfiles; i-- > 0;)
        if (i % 8) laws_delete(w, &w->files[i]);
    story_write(w, MIB);
    laws_sleep(w, LAWS_NOTICE_MS);
    sim_heal(w->cluster->net);
    laws_sleep(w, 30000);
    REQUIRE(w, !reported(w, PROBLEM_DATA_UNREACHABLE));
    laws_restart_together(w);
    for (unsigned i = 0; i < 200; i++, laws_sleep(w, 200)) REQUIRE(w, !reported(w, PROBLEM_DATA_UNREACHABLE));
    REQUIRE(w, status_nonzero(facts_find(&w->facts, 3)->status.missing_bytes));
    laws_each_file(f, w) REQUIRE(w, laws_read(w, f) == 0);
    sim_disk_break(story_machine(w, 3)->server->disk, 0, 0);
    story_end(w);
}

static bool is_only_keeper(struct laws *w, const struct laws_file *f, unsigned id)
{
    const struct band b = laws_band_of(w, f);
    return band_has(&b.keepers, id) && !band_has(&b.holders, id);
}

/* Member 3 is being drained, and the new holder of its bands fails before it has fetched them. Member 3 then frees
 * deleted data as in the previous story. */
static struct laws *fill_a_keeper(uint64_t seed)
{
    struct laws *w = story_begin(seed, "0w0ww", 1, 2 * MIB);
    unsigned moving = 0;
    story_elect(w, 3);
    story_cut_link(w, 1, 3);
    REQUIRE(w, laws_call(w, (struct kv_op){.code = KV_MEMBER_DRAIN, .ino = 3, .flags = 1}) == 0);
    laws_sleep(w, 2000);
    story_strike(w, 1, FAULT_SWITCHED_OFF);
    story_strike(w, 3, FAULT_NO_SPACE);
    sim_disk_break(story_machine(w, 3)->server->disk, 1u << DISK_RENAME, -ENOSPC);
    for (unsigned i = 0; !log_blocked(node_log(story_machine(w, 3)->server->node)); i++, laws_sleep(w, 50))
        REQUIRE(w, i < 400 && laws_call(w, (struct kv_op){.code = KV_SESSION_KEEP}) == 0);
    for (unsigned i = w->nfiles; i-- > 0;)
        if (i % 8 || !is_only_keeper(w, &w->files[i], 3)) laws_delete(w, &w->files[i]);
    laws_sleep(w, 30000);
    laws_each_file(f, w) moving += is_only_keeper(w, f, 3);
    REQUIRE(w, moving && !reported(w, PROBLEM_DATA_UNREACHABLE));
    return w;
}

static void full_keeper_does_not_miss_deleted_data(uint64_t seed)
{
    struct laws *w = fill_a_keeper(seed);
    laws_restart_together(w);
    for (unsigned i = 0; i < 200; i++, laws_sleep(w, 200)) REQUIRE(w, !reported(w, PROBLEM_DATA_UNREACHABLE));
    laws_each_file(f, w) REQUIRE(w, laws_read(w, f) == 0);
    sim_disk_break(story_machine(w, 3)->server->disk, 0, 0);
    sim_heal(w->cluster->net);
    laws_end_faults(w, UINT64_MAX);
    story_end(w);
}

static void full_keeper_retracts_live_data_that_it_has_lost(uint64_t seed)
{
    struct laws *w = fill_a_keeper(seed);
    struct laws_machine *m = story_machine(w, 3);
    struct laws_block b;
    struct laws_file *f = w->files;
    for (; !laws_locate(m, f, 0, &b) || b.replayed; f++) REQUIRE(w, f + 1 < w->files + w->nfiles);
    REQUIRE(w, laws_is_counted(w, f, m));
    laws_switch_off(w, m);
    REQUIRE(w, sim_disk_delete(b.disk, b.name));
    m->had_disk_fault = true;
    laws_switch_on(w, m);
    laws_sleep(w, LAWS_NOTICE_MS);
    REQUIRE(w, laws_copy_on(f, m)->state == COPY_ABSENT && reported(w, PROBLEM_DATA_UNREACHABLE));
    REQUIRE(w, laws_serves(m) && !laws_is_counted(w, f, m));
    laws_free(w);
}

/* Member 1 has space for the data, but a commit also needs the log of the witness. */
static void full_voter_that_stops_writes_is_reported(uint64_t seed)
{
    struct laws *w = story_begin(seed, "00w", 2, MIB);
    REQUIRE(w, laws_inject_lasting(w, story_machine(w, 3), FAULT_NO_SPACE));
    w->faults[w->nfaults - 1].ends_at = UINT64_MAX - 1;
    laws_sleep(w, LAWS_NOTICE_MS);
    REQUIRE(w, !reported(w, PROBLEM_CLUSTER_FULL));
    story_strike(w, 2, FAULT_SWITCHED_OFF);
    for (unsigned i = 0; i < 2; i++) {
        REQUIRE(w, laws_write(w, FILE_BYTES) != 0);
        REQUIRE(w, reported(w, PROBLEM_CLUSTER_FULL) && advises(w, PROBLEM_CLUSTER_FULL, "Free space"));
        laws_restart_together(w);
        laws_sleep(w, LAWS_NOTICE_MS);
    }
    laws_end_faults(w, UINT64_MAX - 1); /* Member 2 stays off. */
    laws_sleep(w, 2 * (uint64_t)LAWS_NOTICE_MS);
    REQUIRE(w, !reported(w, PROBLEM_CLUSTER_FULL) && laws_write(w, FILE_BYTES) == 0);
    story_end(w);
}

/* A rebuilt member starts with the five founders as its member list. `auto` means three copies for those, and four for
 * the six members in its checkpoint. It decides by this number whether to delete the copies on its old store. */
static void rebuilt_member_counts_the_present_members(uint64_t seed)
{
    struct laws *w = story_begin(seed, "10000", KV_COPIES_ALL, MIB);
    struct laws_machine *m = story_machine(w, 1), *sixth = laws_unused_machine(w);
    laws_provision(w, sixth, false);
    laws_require_success(w, (struct change_intent){CHANGE_ADD, .node = laws_id(sixth)});
    story_elect(w, 2);
    story_write(w, MIB);
    REQUIRE(w, laws_inject_lasting(w, m, FAULT_EMPTY_DISK));
    sim_slow_way(w->cluster->net, 1, 0, 700 * NS_PER_MS); /* It derives its first target before the checkpoint. */
    while (!m->server->node->data->surplus.copies.target) laws_sleep(w, 1);
    REQUIRE(w, m->server->node->data->surplus.copies.target == 5);
    sim_slow_way(w->cluster->net, 1, 0, 0);
    while (!data__view(m->server->node->data).applied) laws_sleep(w, 1);
    story_set_copies(w, KV_COPIES_AUTO);
    for (unsigned ms = 0; ms < 2000; ms++, laws_sleep(w, 1))
        REQUIRE(w, m->server->node->data->surplus.copies.target >= 4);
    REQUIRE(w, m->server->node->data->surplus.copies.target == 4);
    story_end(w);
}

/* The disk is unmounted just as the command tries to create the file `retire` on it. */
static void disk_removal_without_its_file_outlasts_restarts(uint64_t seed)
{
    struct laws *w = story_begin(seed, "20w", 2, 2 * MIB);
    struct laws_machine *m = story_machine(w, 1);
    struct sim_stores *stores = m->server->stores;
    stores->places[0].mounted = NULL;
    log_store_retire(node_log(m->server->node), sim_store_path(0), true);
    laws_sleep(w, LAWS_NOTICE_MS);
    stores->places[0].mounted = stores->disks[0];
    for (unsigned i = 0; i < 2; i++) {
        laws_restart_together(w);
        laws_sleep(w, LAWS_NOTICE_MS);
        REQUIRE(w, !laws_store_retires(m, 0) && reported(w, PROBLEM_DISK_REMOVAL_UNFINISHED));
        REQUIRE(w, laws_working_stores(m) == 1);
    }
    log_store_retire(node_log(m->server->node), sim_store_path(0), false); /* as `disk add` does */
    laws_sleep(w, LAWS_NOTICE_MS);
    laws_restart_together(w);
    laws_sleep(w, LAWS_NOTICE_MS);
    REQUIRE(w, !reported(w, PROBLEM_DISK_REMOVAL_UNFINISHED));
    story_end(w);
}

/* Members 4 and 5 become holders of data that was written in their absence. They have nothing that could move. */
static void absent_member_has_no_new_data_to_move(uint64_t seed)
{
    struct laws *w = story_begin(seed, "00000", 4, 0);
    for (unsigned id = 4; id <= 5; id++) story_strike(w, id, FAULT_SWITCHED_OFF);
    laws_sleep(w, 70000);
    story_write(w, 2 * MIB);
    laws_sleep(w, LAWS_NOTICE_MS);
    REQUIRE(w, reported(w, PROBLEM_REPAIR_STUCK));
    REQUIRE(w, kv_copies_member(laws_copies(w), 4)->held_bytes + kv_copies_member(laws_copies(w), 5)->held_bytes);
    REQUIRE(w, !reported(w, PROBLEM_MOVE_STUCK));
    laws_end_faults(w, UINT64_MAX);
    story_end(w);
}

/* After a restart, the leader has to find out again that member 3 lacks the newest entries. */
static void blocked_member_is_no_copy_after_restarts(uint64_t seed)
{
    struct laws *w = story_begin(seed, "111", 3, MIB);
    story_elect(w, 1);
    story_remove_reserve(w, 3);
    story_strike(w, 3, FAULT_NO_INODES);
    while (!laws_lacks_next_segment(story_machine(w, 3))) {
        REQUIRE(w, w->written < LAWS_WRITTEN_MAX - MIB && laws_write(w, FILE_BYTES / 4) == 0);
        laws_sleep(w, 500);
    }
    do { /* A restart may gain it a little space. */
        REQUIRE(w, w->written < LAWS_WRITTEN_MAX - MIB);
        story_write(w, FILE_BYTES);
        laws_sleep(w, 2 * (uint64_t)LAWS_NOTICE_MS);
        laws_restart_together(w);
        laws_sleep(w, 3500);
    } while (laws_copy_on(&w->files[w->nfiles - 1], story_machine(w, 3))->state != COPY_ABSENT);
    laws_survey(w);
    REQUIRE(w, laws_copies(w) && laws_copies(w)->short_bytes);
    laws_end_faults(w, UINT64_MAX);
    story_end(w);
}

/* A burst that is larger than the data directory arrives before the periodic probe of the old stores. A member that is
 * short of space deletes copies that the cluster still wants. */
static void rebuilt_member_uses_its_stores_at_once(uint64_t seed)
{
    struct laws *w = story_begin(seed, "200", 3, MIB);
    struct laws_machine *m = story_machine(w, 1);
    struct sim_disk **stores = m->server->stores->disks;
    story_elect(w, 2);
    uint64_t before = sim_disk_used(stores[0]) + sim_disk_used(stores[1]);
    REQUIRE(w, laws_inject_lasting(w, m, FAULT_EMPTY_DISK));
    while (!data__view(m->server->node->data).applied) laws_sleep(w, 1);
    story_write(w, 3 * MIB);
    laws_sleep(w, 300);
    REQUIRE(w, sim_disk_used(stores[0]) + sim_disk_used(stores[1]) >= before + 2 * MIB);
    REQUIRE(w, !log_blocked(m->server->node->log));
    story_end(w);
}

/* Member 2 is declared out, and 12 s later the leader cancels the drain that prevents the repair. */
static void cancelled_drain_is_no_effect_of_a_restart(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", 2, MIB);
    story_elect(w, 3);
    story_require_two_copies(w, 33);
    REQUIRE(w, laws_call(w, kv_op_member_drain(3, true)) == 0);
    laws_sleep(w, 20000);
    story_strike(w, 2, FAULT_SWITCHED_OFF);
    REQUIRE(w, story_machine(w, 3)->draining);
    laws_sleep(w, 50000);
    REQUIRE(w, !story_machine(w, 3)->draining);
    restart_both_ways(w);
    REQUIRE(w, !story_machine(w, 3)->draining);
    laws_end_faults(w, UINT64_MAX);
    story_end(w);
}

/* Member 2 loses its store, and its bands begin to move away. They return to its new disk while their only source is
 * off. */
static void member_counts_the_bands_that_return_to_it(uint64_t seed)
{
    struct laws *w = story_begin(seed, "011", 2, 4 * MIB);
    story_elect(w, 3);
    REQUIRE(w, laws_inject_lasting(w, story_machine(w, 2), FAULT_STORE_DEAD));
    laws_switch_off(w, story_machine(w, 1));
    laws_sleep(w, LAWS_NOTICE_MS);
    laws_end_faults(w, UINT64_MAX);
    laws_sleep(w, 60000);
    REQUIRE(w, reported(w, PROBLEM_DATA_UNREACHABLE));
    REQUIRE(w, laws_reports(w, PROBLEM_NODE_CATCHING_UP, 2, "lacks"));
    restart_both_ways(w);
    REQUIRE(w, reported(w, PROBLEM_DATA_UNREACHABLE) && laws_reports(w, PROBLEM_NODE_CATCHING_UP, 2, "lacks"));
    laws_switch_on(w, story_machine(w, 1));
    story_end(w);
}

/* Member 2 has replaced everything that its faulty store had. Later it is to copy a file that the others have lost. */
static void nobody_waits_for_a_store_that_has_been_emptied(uint64_t seed)
{
    static const enum laws_fault_code faults[] = {FAULT_STORE_READ_ONLY, FAULT_STORE_UNMOUNTED};
    for (unsigned i = 0; i < sizeof faults / sizeof *faults; i++) {
        struct laws *w = story_begin(seed, "020", 3, MIB);
        story_strike(w, 2, faults[i]);
        story_write(w, MIB);
        struct laws_file *lost = w->files + w->nfiles; /* The store may have remains of the earlier files. */
        laws_sleep(w, 30000);
        REQUIRE(w, !node_awaits_store(story_machine(w, 2)->server->node));
        laws_switch_off(w, story_machine(w, 2));
        laws_sleep(w, LAWS_NOTICE_MS);
        story_write(w, 2 * MIB);
        laws_sleep(w, 10000);
        story_corrupt(w, story_machine(w, 1), lost);
        story_corrupt(w, story_machine(w, 3), lost);
        laws_restart_together(w); /* This empties their caches. */
        laws_switch_on(w, story_machine(w, 2));
        laws_sleep(w, 30000);
        REQUIRE(w, laws_reports(w, PROBLEM_DISK_FAULTY, 2, ""));
        laws_restart_together(w);
        laws_sleep(w, 90000);
        REQUIRE(w, reported(w, PROBLEM_DATA_LOST) && !reported(w, PROBLEM_FETCH_STALLED));
        REQUIRE(w, !node_awaits_store(story_machine(w, 2)->server->node));
        laws_delete(w, lost);
        laws_end_faults(w, UINT64_MAX);
        story_end(w);
    }
}

/* Member 2 starts without its store, whose bands have arrived since its last checkpoint. They begin to move away, but
 * their other copies are on member 1, which is off. */
static void store_that_no_checkpoint_describes_is_awaited(uint64_t seed)
{
    struct laws *w = story_begin(seed, "011", 1, 0);
    struct laws_machine *m = story_machine(w, 2);
    story_elect(w, 3);
    story_strike(w, 2, FAULT_STORE_UNMOUNTED);
    story_write(w, 4 * MIB);
    laws_sleep(w, 10000);
    laws_end_faults(w, UINT64_MAX);
    m->server->node->ckpt.retry_at = UINT64_MAX; /* The node must not notice the new space, which ends this pause. */
    for (unsigned i = 0; i < 30; i++, laws_sleep(w, 100)) m->server->node->health.least_share = 0;
    story_set_copies(w, 2);
    laws_sleep(w, 20000);
    REQUIRE(w, laws_inject_lasting(w, m, FAULT_STORE_UNMOUNTED));
    laws_switch_off(w, story_machine(w, 1));
    laws_switch_off(w, m);
    laws_switch_on(w, m);
    REQUIRE(w, node_log(m->server->node)->stores.known[0]->npieces == 0);
    laws_sleep(w, 40000);
    REQUIRE(w, reported(w, PROBLEM_DATA_UNREACHABLE));
    REQUIRE(w, node_awaits_store(m->server->node));
    laws_end_faults(w, UINT64_MAX);
    laws_switch_on(w, story_machine(w, 1));
    story_end(w);
}

const struct story restart_stories[] = {
    {STORY(every_fault_outlasts_restarts)},
    {STORY(filled_disk_deletes_no_snapshot_after_restarts)},
    {STORY(lacking_disk_costs_no_snapshot)},
    {STORY(disk_errors_stay_the_same_event)},
    {STORY(worn_store_stays_failed_until_it_is_accepted)},
    {STORY(restarts_do_not_postpone_a_repair)},
    {STORY(start_raises_no_false_alarm)},
    {STORY(members_boot_before_their_disks)},
    {STORY(large_leader_does_not_make_the_cluster_full)},
    {STORY(full_member_does_not_miss_deleted_data)},
    {STORY(full_keeper_does_not_miss_deleted_data)},
    {STORY(full_keeper_retracts_live_data_that_it_has_lost)},
    {STORY(full_voter_that_stops_writes_is_reported)},
    {STORY(rebuilt_member_counts_the_present_members)},
    {STORY(disk_removal_without_its_file_outlasts_restarts)},
    {STORY(absent_member_has_no_new_data_to_move)},
    {STORY(blocked_member_is_no_copy_after_restarts)},
    {STORY(rebuilt_member_uses_its_stores_at_once)},
    {STORY(cancelled_drain_is_no_effect_of_a_restart)},
    {STORY(member_counts_the_bands_that_return_to_it)},
    {STORY(nobody_waits_for_a_store_that_has_been_emptied)},
    {STORY(store_that_no_checkpoint_describes_is_awaited)},
    {0},
};
