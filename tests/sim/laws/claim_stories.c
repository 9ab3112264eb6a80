/* claim_stories.c - stories in which the bands record a copy that is gone, and the truth has trouble getting through.
 */
#include "tests/sim/laws/story.h"

#include "admin/client/reports/catch_up.h"
#include "tests/sim/laws/full_member.h"

#include "raft/data/data_priv.h"
#include "raft/node/node_priv.h"

static unsigned count_copies(struct laws *w, unsigned id, enum copy_state state)
{
    unsigned count = 0;
    laws_each_file(f, w) count += laws_copy_on(f, story_machine(w, id))->state == state;
    return count;
}

/* The member finds the damage while it can neither report nor repair it, and then needs a checkpoint to catch up. */
static void damage_outlasts_an_installation(uint64_t seed)
{
    struct laws *w = story_begin(seed, "00w", 2, 2 * MIB);
    struct laws_machine *m = story_machine(w, 2);
    story_elect(w, 1);
    REQUIRE(w, laws_inject_lasting(w, m, FAULT_CORRUPT_BLOCKS));
    story_strike(w, 2, FAULT_CUT_OFF);
    node_scrub(m->server->node, 0);
    story_write(w, MIB);
    laws_sleep(w, 20000);
    REQUIRE(w, count_copies(w, 2, COPY_DAMAGED));
    REQUIRE(w, log_first(story_machine(w, 1)->server->node->log) > log_last(m->server->node->log) + 1);
    laws_end_faults(w, UINT64_MAX);
    laws_sleep(w, 30000);
    REQUIRE(w, !count_copies(w, 2, COPY_DAMAGED));
    story_end(w);
}

/* It runs after each event, and has the effect of an earlier pass that still waits for a silent member. */
static bool delay_refill(void *node)
{
    struct node *n = node;
    clock_arm(n->clock, &n->data->refill.timer, clock_now(n->clock) + NS_PER_S);
    return false;
}

/* The member catches up before its first report could void its confirmations. */
static void emptied_member_retracts_before_its_refill(uint64_t seed)
{
    struct laws *w = story_begin(seed, "00w", 2, 2 * MIB);
    struct laws_machine *m = story_machine(w, 2);
    story_elect(w, 1);
    laws_sleep(w, 60000); /* A checkpoint then covers all file data. */
    REQUIRE(w, laws_is_counted(w, w->files, m) && laws_inject_lasting(w, m, FAULT_EMPTY_DISK));
    sim_wait(w->cluster, delay_refill, m->server->node, LAWS_NOTICE_MS);
    laws_census(w);
    REQUIRE(w, laws_copy_on(w->files, m)->state == COPY_ABSENT && !laws_is_counted(w, w->files, m));
    story_end(w);
}

/* Member 1 leads and has the only copy of some files. Member 2 replies, but stores nothing. */
static struct laws *begin_with_stalled_commits(uint64_t seed)
{
    struct laws *w = story_begin(seed, "10w", 1, 3 * MIB);
    story_elect(w, 1);
    story_strike(w, 3, FAULT_SWITCHED_OFF);
    sim_disk_hang(story_machine(w, 2)->server->disk, true);
    REQUIRE(w, laws_call(w, (struct kv_op){.code = KV_DELETE, .name = slice_str("none")}) == -ETIMEDOUT);
    return w;
}

static void end_with_admitted_loss(struct laws *w)
{
    uint64_t unreadable = 0;
    laws_each_file(f, w) unreadable += laws_intact_copies(w, f) ? 0 : f->range.n;
    REQUIRE(w, unreadable && w->view.leader && status_nonzero(w->view.leader->commit_stalled));
    REQUIRE(w, w->view.leader->copies->bytes_by_copies[0] >= unreadable);
    sim_disk_hang(story_machine(w, 2)->server->disk, false);
    laws_end_faults(w, UINT64_MAX);
    story_end(w);
}

static void retraction_counts_before_it_commits(uint64_t seed)
{
    struct laws *w = begin_with_stalled_commits(seed);
    story_strike(w, 1, FAULT_STORE_UNMOUNTED);
    end_with_admitted_loss(w);
}

static bool has_leader(void *cluster) { return sim_leader(cluster) >= 0; }

/* The restarted leader cannot replay its log, so it cannot find out which bands were on the missing store. */
static void leader_without_its_store_doubts_its_copies(uint64_t seed)
{
    struct laws *w = begin_with_stalled_commits(seed);
    struct laws_machine *leader = story_machine(w, 1), *follower = story_machine(w, 2);
    REQUIRE(w, laws_call(w, (struct kv_op){.code = KV_DELETE, .name = slice_str("none")}) == -ETIMEDOUT);
    REQUIRE(w, laws_inject_lasting(w, leader, FAULT_STORE_UNMOUNTED));
    laws_switch_off(w, leader);
    laws_switch_off(w, follower);
    sim_disk_hang(follower->server->disk, false);
    laws_switch_on(w, leader);
    laws_switch_on(w, follower);
    REQUIRE(w, sim_wait(w->cluster, has_leader, w->cluster, 5000) && sim_leader(w->cluster) == 0);
    sim_disk_hang(follower->server->disk, true);
    laws_sleep(w, LAWS_NOTICE_MS);
    end_with_admitted_loss(w);
}

/* The same holds for a follower, although it has applied all that is committed. */
static void follower_without_its_store_doubts_its_copies(uint64_t seed)
{
    struct laws *w = story_begin(seed, "00w1", 1, 3 * MIB);
    struct laws_machine *follower = story_machine(w, 4);
    story_elect(w, 1);
    story_strike(w, 3, FAULT_SWITCHED_OFF);
    sim_disk_hang(story_machine(w, 2)->server->disk, true);
    REQUIRE(w, laws_call(w, (struct kv_op){.code = KV_DELETE, .name = slice_str("none")}) == -ETIMEDOUT);
    REQUIRE(w, laws_inject_lasting(w, follower, FAULT_STORE_UNMOUNTED));
    laws_switch_off(w, follower);
    laws_switch_on(w, follower);
    laws_sleep(w, LAWS_NOTICE_MS);
    end_with_admitted_loss(w);
}

/* Member 3 has a full disk that hangs, so it never applies the entry in which the only holder retracts. */
static void outdated_row_costs_no_surplus_copy(uint64_t seed)
{
    struct laws *w = story_begin(seed, "010", 3, 3 * MIB);
    struct sim_disk *disk = story_machine(w, 3)->server->disk;
    story_elect(w, 1);
    story_cut_link(w, 2, 3);
    laws_sleep(w, LAWS_NOTICE_MS);
    story_set_copies(w, 1);
    laws_sleep(w, 20000);
    story_leave_free(w, 3, 0);
    sim_disk_hang(disk, true);
    laws_sleep(w, 2000);
    bool was_kept[LAWS_FILES_MAX] = {false}; /* Other files may be moving from member 1 to the store. */
    laws_each_file(f, w) was_kept[f - w->files] = laws_copy_on(f, story_machine(w, 3))->state == COPY_INTACT;
    story_strike(w, 2, FAULT_STORE_UNMOUNTED);
    REQUIRE(w, count_copies(w, 2, COPY_HIDDEN));
    sim_heal(w->cluster->net);
    laws_sleep(w, 20000);
    laws_each_file(f, w) REQUIRE(w, !was_kept[f - w->files] || laws_intact_copies(w, f));
    sim_disk_hang(disk, false);
    sim_disk_occupy(disk, 0);
    laws_end_faults(w, UINT64_MAX);
    story_end(w);
}

/* The member stops while it has surplus copies, and the minimum rises. It has no space for the leader's checkpoint. */
static void snapshot_brings_its_own_minimum(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", 3, 2 * MIB);
    struct laws_machine *m = story_machine(w, 3);
    const struct kv_copies raised = {.copies = 3, .min = 2, .out_after_s = 600};
    story_elect(w, 1);
    story_cut_link(w, 2, 3); /* The member keeps the copies whose holder it cannot reach. */
    laws_sleep(w, LAWS_NOTICE_MS);
    story_set_copies(w, 1);
    laws_sleep(w, 20000);
    unsigned kept = count_copies(w, 3, COPY_INTACT);
    laws_switch_off(w, m);
    sim_disk_exhaust(m->server->disk, true);
    story_leave_free(w, 3, 0);
    story_write(w, MIB);
    REQUIRE(w, laws_call(w, kv_op_copies_set(&raised, KV_COPIES_SET_ALL)) == 0);
    story_write(w, MIB);
    laws_switch_on(w, m);
    laws_sleep(w, 2500);
    sim_heal(w->cluster->net);
    laws_sleep(w, 2500); /* The next checkpoint, which comes later, shows it that enough other copies exist. */
    REQUIRE(w, kept && count_copies(w, 3, COPY_INTACT) >= kept);
    sim_disk_exhaust(m->server->disk, false);
    sim_disk_occupy(m->server->disk, 0);
    story_end(w);
}

/* The member's reports get through, but the first entry that would tell it of its backlog does not. */
static void member_that_gets_no_entries_is_no_copy(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", 3, MIB);
    story_elect(w, 1);
    laws_switch_off(w, story_machine(w, 3));
    story_write(w, MIB);
    sim_limit_machine(w->cluster->net, 2, 8 * KIB, 8 * KIB);
    laws_switch_on(w, story_machine(w, 3));
    laws_sleep(w, 15000);
    REQUIRE(w, count_copies(w, 3, COPY_ABSENT) && laws_copies(w)->short_bytes);
    sim_heal(w->cluster->net);
    story_end(w);
}

/* The member keeps storing entries, but each of them later than the one before. */
static void member_that_stays_behind_is_no_copy(uint64_t seed)
{
    struct laws *w = story_begin(seed, "001", 3, MIB);
    unsigned overdue = 0;
    story_elect(w, 1);
    sim_net_config(w->cluster->net)->bytes_per_s = 0;
    sim_limit_machine(w->cluster->net, 2, 32 * KIB, 32 * KIB);
    for (unsigned round = 0; round < 20; round++) {
        story_write(w, 4 * FILE_BYTES);
        laws_sleep(w, 1000);
        laws_each_file(f, w)
        {
            if (laws_now(w) < f->written_at + LAWS_NOTICE_MS || laws_intact_copies(w, f) == 3) continue;
            REQUIRE(w, laws_copies(w)->short_bytes);
            overdue++;
        }
    }
    REQUIRE(w, overdue);
    sim_heal(w->cluster->net);
    story_end(w);
}

static bool admits_incomplete_state(struct laws *w, unsigned id)
{
    char *text = catch_up_text(facts_find(&w->facts, id));
    bool admits = text && strstr(text, "no complete state");
    free(text);
    return admits;
}

/* Member 3 frees the deleted files to make space for the leader's checkpoint, which still does not fit. */
static void failed_installation_admits_discarded_state(uint64_t seed)
{
    struct laws *w = story_begin(seed, "111", 3, MIB);
    story_elect(w, 1);
    story_ignore_full_followers(w, 1);
    story_remove_reserve(w, 3);
    story_strike(w, 3, FAULT_NO_SPACE);
    story_write(w, 3 * MIB / 2);
    laws_sleep(w, LAWS_NOTICE_MS);
    REQUIRE(w, !admits_incomplete_state(w, 3));
    while (w->nfiles) laws_delete(w, w->files);
    story_write(w, 3 * MIB / 2);
    laws_sleep(w, 70000);
    REQUIRE(w, laws_try_recovery(story_machine(w, 3)->server).unreadable_bytes);
    REQUIRE(w, admits_incomplete_state(w, 3));
    laws_try_full_member(w);
    REQUIRE(w, story_machine(w, 3)->was_incomplete);
    laws_end_faults(w, UINT64_MAX);
    laws_sleep(w, 90000);
    REQUIRE(w, !admits_incomplete_state(w, 3));
    story_end(w);
}

/* Member 2 installs a checkpoint and then gets thin entries. It counts their data only after the band that it is
 * fetching over its slow link. Returns whether it lacked data in between, which depends on the timing. */
static bool catch_up_during_writes(uint64_t seed)
{
    struct laws *w = story_begin(seed, "00w", KV_COPIES_ALL, MIB / 4);
    struct laws_machine *m = story_machine(w, 2);
    bool was_uncounted = false;
    story_elect(w, 1);
    sim_disk_capacity(story_machine(w, 3)->server->disk, 3 * LAWS_WRITTEN_MAX);
    story_strike(w, 2, FAULT_SWITCHED_OFF);
    story_write(w, MIB);
    laws_sleep(w, 20000);
    sim_limit_machine(w->cluster->net, m->server->at, 256 * KIB, 256 * KIB);
    laws_end_faults(w, UINT64_MAX);
    for (unsigned i = 0; i < 200; i++) {
        struct node_status status;
        if (i % 10 == 0 && i < 80) story_write(w, 10 * FILE_BYTES);
        laws_sleep(w, 100);
        node_status(m->server->node, &status);
        if (status.filled || status.missing_bytes || status.omitted_index) continue;
        struct laws_recovery r = laws_try_recovery(m->server);
        if (!r.assigned_all || !r.unreadable_bytes) continue;
        was_uncounted = true;
        REQUIRE(w, status.no_complete_state);
    }
    sim_limit_machine(w->cluster->net, m->server->at, 0, 0);
    laws_sleep(w, 30000);
    REQUIRE(w, !admits_incomplete_state(w, 2));
    story_end(w);
    return was_uncounted;
}

static void uncounted_data_is_no_complete_state(uint64_t seed)
{
    for (unsigned i = 0; !catch_up_during_writes(seed + i); i++)
        if (i == 30) sim_fail(NULL, "the member never lacks uncounted data");
}

/* Member 3 had everything before its first thin entry, but has since given some of that to the others. */
static void recovery_skips_a_state_that_was_given_away(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", 3, MIB);
    const struct sim_server *slow = story_machine(w, 3)->server;
    story_elect(w, 1);
    sim_limit_machine(w->cluster->net, slow->at, 32 * KIB, 32 * KIB);
    while (!node_own_report(slow->node)->missing_bytes) {
        REQUIRE(w, w->written < LAWS_WRITTEN_MAX);
        story_write(w, 4 * FILE_BYTES);
        laws_sleep(w, 1000);
    }
    REQUIRE(w, laws_try_recovery(slow).omitted_entries);
    story_set_copies(w, 2);
    for (unsigned i = 0; i < 40; i++) {
        story_write(w, FILE_BYTES);
        laws_sleep(w, LAWS_TICK_MS);
        const struct laws_recovery r = laws_try_recovery(slow);
        REQUIRE(w, !r.omitted_entries || !r.unreadable_bytes);
    }
    sim_heal(w->cluster->net);
    story_end(w);
}

/* The slow link prolongs the installation. Every survey compares the claimed copies with the disks. */
static void lost_store_is_admitted_during_an_installation(uint64_t seed)
{
    struct laws *w = story_begin(seed, "01w", 2, MIB);
    struct laws_machine *m = story_machine(w, 2);
    story_elect(w, 1);
    story_write(w, FILE_BYTES);
    REQUIRE(w, laws_inject_lasting(w, m, FAULT_STORE_DEAD));
    laws_switch_off(w, m);
    laws_end_faults(w, UINT64_MAX);
    story_write(w, 2 * MIB);
    laws_sleep(w, 15000);
    story_write(w, 512 * KIB);
    sim_limit_machine(w->cluster->net, m->server->at, 32 * KIB, 32 * KIB);
    laws_switch_on(w, m);
    laws_sleep(w, 15000);
    REQUIRE(w, count_copies(w, 2, COPY_ABSENT));
    sim_heal(w->cluster->net);
    story_end(w);
}

static bool votes_again(void *server) { return !((struct sim_server *)server)->lost; }

/* In the checkpoint that rebuilds member 4, its bands are moving away. The entries after it cancel that move. */
static void rebuilt_member_fetches_the_bands_that_return(uint64_t seed)
{
    struct laws *w = story_begin(seed, "0000w", KV_COPIES_ALL, MIB);
    struct laws_machine *m = story_machine(w, 4);
    story_elect(w, 1);
    sim_disk_hang(story_machine(w, 3)->server->disk, true); /* Nothing settles. */
    REQUIRE(w, laws_call(w, kv_op_member_drain(4, true)) == 0);
    laws_sleep(w, 1000);
    node__ckpt_want(story_machine(w, 1)->server->node);
    laws_sleep(w, 100);
    REQUIRE(w, laws_call(w, kv_op_member_drain(4, false)) == 0);
    laws_sleep(w, 1000);
    sim_limit_machine(w->cluster->net, m->server->at, 512 * KIB, 512 * KIB);
    REQUIRE(w, laws_inject_lasting(w, m, FAULT_EMPTY_DISK));
    REQUIRE(w, sim_wait(w->cluster, votes_again, m->server, 30000));
    laws_census(w);
    REQUIRE(w, count_copies(w, 4, COPY_INTACT) == w->nfiles);
    sim_disk_hang(story_machine(w, 3)->server->disk, false);
    sim_heal(w->cluster->net);
    story_end(w);
}

/* Member 2 finds its only copies missing. Their bands go to other members, which fetch them when the disk returns. */
static void loss_ends_when_the_disk_returns(uint64_t seed)
{
    struct laws *w = story_begin(seed, "010", 1, LAWS_WRITTEN_MAX);
    story_elect(w, 1);
    story_leave_free(w, 2, 12 * LAWS_SEGMENT);
    story_strike(w, 2, FAULT_STORE_UNMOUNTED);
    laws_require_problem(w, LAW_CLAIMS, PROBLEM_DATA_LOST, story_machine(w, 2));
    laws_end_faults(w, UINT64_MAX);
    laws_sleep(w, LAWS_NOTICE_MS + 4000);
    struct problems problems = health_check(&w->facts);
    REQUIRE(w, !problems_find(&problems, PROBLEM_DATA_LOST, 0));
    problems_free(&problems);
    story_end(w);
}

/* The disk of member 2 returns wrong bytes for a while. The leader learns of that only through a client's read. */
static void reader_forgets_a_loss_when_the_copy_returns(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", 1, LAWS_WRITTEN_MAX);
    struct laws_machine *m = story_machine(w, 2);
    struct laws_file *f = w->files;
    story_elect(w, 1);
    for (; !laws_is_counted(w, f, m) || laws_intact_copies(w, f) > 1; f++) REQUIRE(w, f + 1 < w->files + w->nfiles);
    story_corrupt(w, m, f);
    REQUIRE(w, laws_read(w, f) != 0);
    laws_scrub(w);
    laws_sleep(w, LAWS_NOTICE_MS);
    REQUIRE(w, status_nonzero(w->view.leader->lost_parts));
    story_corrupt(w, m, f); /* This flips the bit back. */
    laws_switch_off(w, m);
    laws_switch_on(w, m);
    laws_sleep(w, LAWS_NOTICE_MS);
    REQUIRE(w, !status_nonzero(w->view.leader->lost_parts));
    story_end(w);
}

/* Each member is assigned some files that no longer exist. It has all that it can get, and takes part in commits. */
static void members_keep_working_after_a_loss(uint64_t seed)
{
    struct laws *w = story_begin(seed, "0000", 1, 3 * MIB);
    story_elect(w, 1);
    laws_schedule_snapshots(w);
    laws_sleep(w, 20000);
    unsigned files = w->nfiles;
    laws_recover_from(w, (struct band_members){.n = 3, .ids = {1, 2, 3}});
    laws_sleep(w, 20000);
    laws_restart_together(w);
    laws_sleep(w, 20000);
    REQUIRE(w, w->nfiles < files && laws_reports(w, PROBLEM_NODE_CATCHING_UP, 0, "lacks"));
    REQUIRE(w, laws_write(w, FILE_BYTES) == 0 && safety_working_voters(&w->view) == 3);
    story_end(w);
}

const struct story claim_stories[] = {
    {STORY(damage_outlasts_an_installation)},
    {STORY(emptied_member_retracts_before_its_refill)},
    {STORY(retraction_counts_before_it_commits)},
    {STORY(leader_without_its_store_doubts_its_copies)},
    {STORY(outdated_row_costs_no_surplus_copy)},
    {STORY(member_that_gets_no_entries_is_no_copy)},
    {STORY(failed_installation_admits_discarded_state)},
    {STORY(uncounted_data_is_no_complete_state)},
    {STORY(recovery_skips_a_state_that_was_given_away)},
    {STORY(lost_store_is_admitted_during_an_installation)},
    {STORY(snapshot_brings_its_own_minimum)},
    {STORY(rebuilt_member_fetches_the_bands_that_return)},
    {STORY(loss_ends_when_the_disk_returns)},
    {STORY(follower_without_its_store_doubts_its_copies)},
    {STORY(members_keep_working_after_a_loss)},
    {STORY(reader_forgets_a_loss_when_the_copy_returns)},
    {STORY(member_that_stays_behind_is_no_copy)},
    {0},
};
