/* log_stories.c - stories in which a member's log fills up, and the member has to free it by itself. */
#include "tests/sim/laws/story.h"

#include "raft/node/node_priv.h"

static struct node *node_of(struct laws *w, unsigned id) { return story_machine(w, id)->server->node; }

static uint64_t unstored_bytes(const struct node *n)
{
    uint64_t bytes;
    log_span(n->log, log_durable(n->log) + 1, n->applied, UINT64_MAX, &bytes);
    return bytes;
}

static void require_caught_up(struct laws *w, unsigned id)
{
    uint64_t commit = node_of(w, 1)->commit;
    laws_sleep(w, 30000);
    REQUIRE(w, log_durable(node_of(w, id)->log) >= commit && !node_of(w, id)->snapshots_installed);
}

/* While its system disk hangs, member 3 applies more entries than that disk can hold. Its data disk is empty. */
static struct laws *begin_far_ahead(uint64_t seed)
{
    struct laws *w = story_begin(seed, "001", 3, 0);
    struct sim_disk *disk = story_machine(w, 3)->server->disk;
    story_elect(w, 1);
    sim_net_config(w->cluster->net)->bytes_per_s = 0; /* A member that lags for a second gets thin entries. */
    sim_disk_hang(disk, true);
    story_write(w, MIB / 4); /* This burst widens the leader's window. */
    sim_disk_hang(disk, false);
    laws_sleep(w, 200);
    story_leave_free(w, 3, 7 * LAWS_SEGMENT);
    sim_disk_hang(disk, true);
    story_write(w, 14 * LAWS_SEGMENT);
    laws_sleep(w, 200);
    REQUIRE(w, unstored_bytes(node_of(w, 3)) >= 13 * LAWS_SEGMENT);
    return w;
}

static void member_that_applied_ahead_frees_its_log(uint64_t seed)
{
    struct laws *w = begin_far_ahead(seed);
    sim_disk_hang(story_machine(w, 3)->server->disk, false);
    require_caught_up(w, 3);
    story_end(w);
}

/* Its first checkpoints fail. The restart shows that the later ones are valid. */
static void retained_state_outlasts_a_failed_checkpoint(uint64_t seed)
{
    struct laws *w = begin_far_ahead(seed);
    struct laws_machine *m = story_machine(w, 3);
    story_leave_free(w, 3, 0);
    sim_disk_break(m->server->disk, 1u << DISK_SYNC, -ENOSPC);
    sim_disk_hang(m->server->disk, false);
    laws_sleep(w, 15000);
    REQUIRE(w, node_of(w, 3)->ckpt.retry_at && unstored_bytes(node_of(w, 3)));
    sim_disk_break(m->server->disk, 0, 0);
    story_leave_free(w, 3, LAWS_SEGMENT / 2);
    require_caught_up(w, 3);
    laws_switch_off(w, m);
    laws_switch_on(w, m);
    story_end(w);
}

/* The cluster has no bands. The deletions reach member 3 when it can no longer store them. */
static void waiting_deletions_free_a_full_log(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", KV_COPIES_ALL, 2 * MIB);
    story_elect(w, 1);
    story_ignore_full_followers(w, 1);
    story_leave_free(w, 3, 0);
    while (!log_blocked(node_of(w, 3)->log)) {
        REQUIRE(w, w->written < LAWS_WRITTEN_MAX);
        story_write(w, FILE_BYTES);
        story_leave_free(w, 3, 0);
        laws_sleep(w, LAWS_NOTICE_MS); /* Compaction may still free a segment. */
    }
    while (w->nfiles) laws_delete(w, w->files);
    require_caught_up(w, 3);
    story_end(w);
}

/* Two of these entries do not fit into one segment, so almost half of each segment stays unwritten. */
static void full_disk_regains_the_ends_of_segments(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", KV_COPIES_ALL, 0);
    struct sim_disk *disk = story_machine(w, 3)->server->disk;
    story_elect(w, 1);
    story_write(w, MIB);
    laws_sleep(w, 200); /* The log is still replacing a spare. */
    uint64_t used = sim_disk_used(disk);
    story_leave_free(w, 3, 2 * LAWS_SEGMENT);
    laws_sleep(w, 70000);
    REQUIRE(w, sim_disk_used(disk) + 4 * LAWS_SEGMENT <= used);
    story_end(w);
}

static void compact_files_of(uint64_t seed, uint32_t bytes)
{
    struct laws *w = story_begin(seed, "0", 1, 0);
    struct sim_disk *disk = story_machine(w, 1)->server->disk;
    for (unsigned i = 0; i < 60; i++) REQUIRE(w, laws_write(w, bytes) == 0);
    uint64_t used = sim_disk_used(disk);
    story_leave_free(w, 1, 2 * LAWS_SEGMENT);
    for (unsigned round = 0; round < 10; round++) {
        laws_sleep(w, 1000);
        story_leave_free(w, 1, 2 * LAWS_SEGMENT);
    }
    REQUIRE(w, sim_disk_used(disk) < used);
    uint64_t writes = sim_disk_ops(disk, DISK_WRITE);
    laws_sleep(w, 5000);
    REQUIRE(w, sim_disk_ops(disk, DISK_WRITE) < writes + 50);
    sim_disk_occupy(disk, 0);
    story_end(w);
}

/* A sole voter describes each batch in a further page. With files that nearly fill their pages, a copy then takes as
 * much space as its original. */
static void compaction_of_a_sole_voter_ends(uint64_t seed)
{
    static const uint32_t sizes[] = {16260, 16280, 24420, 28500, 32560};
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) compact_files_of(seed, sizes[i]);
}

const struct story log_stories[] = {
    {STORY(member_that_applied_ahead_frees_its_log)}, {STORY(retained_state_outlasts_a_failed_checkpoint)},
    {STORY(waiting_deletions_free_a_full_log)},       {STORY(full_disk_regains_the_ends_of_segments)},
    {STORY(compaction_of_a_sole_voter_ends)},         {0},
};
