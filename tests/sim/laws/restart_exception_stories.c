/* restart_exception_stories.c - the exceptions of restart_exceptions.c, and what still holds in them. */
#include "tests/sim/laws/story.h"

#include "raft/log/log_priv.h"
#include "raft/log/store_change.h"
#include "raft/node/node_priv.h"

#define FILLED "has its system disk filled by another program"

static struct log *log_of(const struct laws_machine *m) { return node_log(m->server->node); }

static void slow_link_is_measured_again(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", 3, 0);
    story_elect(w, 1);
    sim_net_config(w->cluster->net)->bytes_per_s = 0;
    story_strike(w, 3, "has a slow link");
    while (!laws_reports(w, PROBLEM_LINK_SLOW, 0, "")) {
        REQUIRE(w, w->written < 2 * LAWS_WRITTEN_MAX);
        story_write(w, MIB / 2);
        laws_sleep(w, 2000);
    }
    REQUIRE(w, laws_try_restarts(w) && w->excused[EXCEPT_LINK_MEASURED]);
    laws_end_faults(w, UINT64_MAX);
    story_end(w);
}

/* The other copy was out of reach during the scrub. */
static void start_repeats_a_scrub_that_left_damage(uint64_t seed)
{
    struct laws *w = story_begin(seed, "00w", 2, MIB);
    story_corrupt(w, story_machine(w, 1), w->files);
    story_strike(w, 2, "is switched off");
    laws_scrub(w);
    laws_sleep(w, 20000);
    laws_end_faults(w, UINT64_MAX);
    laws_sleep(w, 20000);
    REQUIRE(w, laws_reports(w, PROBLEM_SCRUB_UNREPAIRED, 1, ""));
    REQUIRE(w, laws_try_restarts(w) && w->excused[EXCEPT_SCRUB_REPEATED]);
    REQUIRE(w, laws_intact_copies(w, w->files) == 2);
    story_end(w);
}

/* The leader has asked for the lost file. After a restart, only its holder knows of it. */
static void former_reader_no_longer_reports_a_loss(uint64_t seed)
{
    struct laws *w = story_begin(seed, "00", 1, 2 * MIB);
    struct laws_machine *holder = story_machine(w, laws_is_counted(w, w->files, story_machine(w, 1)) ? 1 : 2);
    story_elect(w, 3 - laws_id(holder));
    story_corrupt(w, holder, w->files);
    REQUIRE(w, laws_read(w, w->files) != 0);
    laws_scrub(w);
    laws_sleep(w, 20000);
    REQUIRE(w, laws_try_restarts(w) && w->excused[EXCEPT_LOSS_REPORTER]);
    REQUIRE(w, laws_reports(w, PROBLEM_DATA_LOST, laws_id(holder), ""));
    story_end(w);
}

/* The last snapshot of the lost file is dropped just after the restart. */
static void loss_ages_out_during_a_restart(uint64_t seed)
{
    struct laws *w = story_begin(seed, "0", 1, MIB);
    story_corrupt(w, story_machine(w, 1), w->files);
    laws_scrub(w);
    laws_schedule_snapshots(w);
    laws_sleep(w, 22000 - laws_now(w) % 10000);
    laws_delete(w, w->files);
    laws_sleep(w, 128000);
    laws_try_restarts(w);
    REQUIRE(w, w->excused[EXCEPT_LOSS_AGED_OUT] && !laws_reports(w, PROBLEM_DATA_LOST, 0, ""));
    story_end(w);
}

/* Here no disk has had a fault. The scrub's alarm ends with the last snapshot of the files that a recovery has lost. */
static void loss_of_a_recovery_ages_out_during_a_restart(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", 1, 3 * MIB);
    laws_schedule_snapshots(w);
    laws_sleep(w, 22000 - laws_now(w) % 10000);
    uint64_t lost_at = laws_now(w);
    laws_recover_from(w, (struct band_members){.n = 1, .ids = {1}});
    laws_scrub(w);
    laws_sleep(w, lost_at + 128000 - laws_now(w));
    REQUIRE(w, laws_reports(w, PROBLEM_SCRUB_UNREPAIRED, 1, ""));
    laws_try_restarts(w);
    REQUIRE(w, w->excused[EXCEPT_LOSS_AGED_OUT] && !laws_reports(w, PROBLEM_SCRUB_UNREPAIRED, 1, ""));
    story_end(w);
}

/* The holder's report of the loss ends a moment before the leader's count of unreachable bytes. A trial must not take
 * that moment for a state of rest. */
static void loss_ages_out_before_a_restart(uint64_t seed)
{
    for (uint64_t phase_ms = 0; phase_ms < 1000; phase_ms += 250) {
        struct laws *w = story_begin(seed, "00", 1, 2 * MIB);
        story_corrupt(w, story_machine(w, laws_is_counted(w, w->files, story_machine(w, 1)) ? 1 : 2), w->files);
        laws_scrub(w);
        laws_schedule_snapshots(w);
        laws_sleep(w, 22000 - laws_now(w) % 10000);
        laws_delete(w, w->files);
        laws_sleep(w, 150000 + phase_ms);
        REQUIRE(w, laws_reports(w, PROBLEM_DATA_UNREACHABLE, 0, ""));
        REQUIRE(w, laws_try_restarts(w) && !laws_reports(w, PROBLEM_DATA_UNREACHABLE, 0, ""));
        REQUIRE(w, !w->excused[EXCEPT_LOSS_AGED_OUT]);
        story_end(w);
    }
}

/* Returns a file that compaction has moved into a payload segment of at least that number, or NULL. */
static struct laws_file *find_moved(struct laws *w, const struct laws_machine *m, uint64_t number)
{
    char first[DISK_NAME_MAX];
    struct laws_block b;
    raft__seg_name(first, PAGE_PAYLOAD, number);
    laws_each_file(f, w)
    {
        if (laws_locate(m, f, f->range.n / 2, &b) && b.name[0] == first[0] && strcmp(b.name, first) >= 0) return f;
    }
    return NULL;
}

/* A block goes bad that a full member has written since its last checkpoint, and nobody reads it. The disk shows the
 * damage before the restart. The start then omits the block, and has no space to repair it. */
static void start_meets_damage_that_was_there_before(uint64_t seed)
{
    struct laws *w = story_begin(seed, "00w", 2, 3 * MIB);
    struct laws_machine *m = story_machine(w, 1);
    story_elect(w, 2);
    uint64_t first_new = log_of(m)->next_no;
    story_remove_reserve(w, 1);
    story_ignore_full_followers(w, 2);
    m->server->node->ckpt.retry_at = UINT64_MAX; /* It could get freed space before the other program does. */
    story_strike(w, 1, FILLED);
    for (unsigned i = 0; i < 8; i++) laws_delete(w, &w->files[3 * i]);
    laws_sleep(w, LAWS_NOTICE_MS);
    for (unsigned i = 0; raft__spares_ready(log_of(m)); i++) REQUIRE(w, i < 100 && laws_write(w, 512) == 0);
    struct laws_file *f = find_moved(w, m, first_new);
    REQUIRE(w, f != NULL);
    story_corrupt(w, m, f);
    REQUIRE(w, laws_copy_on(f, m)->state == COPY_DAMAGED && !laws_reports(w, PROBLEM_COPIES_MISSING, 0, ""));
    laws_try_restarts(w);
    REQUIRE(w, w->excused[EXCEPT_FOUND_AT_START] && laws_copy_on(f, m)->state == COPY_ABSENT);
    REQUIRE(w, laws_reports(w, PROBLEM_REPAIR_STUCK, 0, "too little free space"));
    laws_end_faults(w, UINT64_MAX);
    story_end(w);
}

/* Member 4 is drained but not removed. Nothing writes to the store of member 1 until it starts again, and the others
 * then need member 4 for their third copy. */
static void start_meets_a_fault_that_ends_a_drain(uint64_t seed)
{
    struct laws *w = story_begin(seed, "1000", 3, 2 * MIB);
    struct laws_machine *m = story_machine(w, 4);
    story_elect(w, 2);
    sim_limit_machine(w->cluster->net, 0, 256 * KIB, 256 * KIB);
    laws_begin_command(w, (struct change_intent){CHANGE_REMOVE, .leaves = 4});
    while (w->command.change && !m->draining) laws_sleep(w, LAWS_TICK_MS);
    laws_kill_command(w);
    laws_sleep(w, 20000);
    story_strike(w, 1, "has a read-only store");
    REQUIRE(w, laws_reports(w, PROBLEM_REMOVAL_UNFINISHED, 4, "") && !laws_reports(w, PROBLEM_DISK_FAULTY, 1, ""));
    laws_try_restarts(w);
    REQUIRE(w, w->excused[EXCEPT_FOUND_AT_START] && !laws_reports(w, PROBLEM_REMOVAL_UNFINISHED, 4, ""));
    laws_sleep(w, LAWS_NOTICE_MS); /* The trial ends with a write. */
    laws_each_file(f, w) REQUIRE(w, laws_intact_copies(w, f) >= 3);
    laws_end_faults(w, UINT64_MAX);
    story_end(w);
}

/* The witness takes the second copy until it is full. Returns whether a small write fits again after a restart, when
 * the witness counts on compacting a segment that it had found too full for that. */
static bool gains_part_of_a_segment(uint64_t seed)
{
    struct laws *w = story_begin(seed, "01w", 2, 0);
    story_elect(w, 1);
    story_require_two_copies(w, 600);
    story_write(w, 2 * MIB);
    story_strike(w, 2, "has a store unmounted");
    for (unsigned refused = 0; refused < 10; laws_sleep(w, 200))
        refused =
            laws_write(w, (uint32_t)prng_between(&w->rng, 8 * KIB, refused ? 8 * KIB : 40 * KIB)) ? refused + 1 : 0;
    unsigned files = w->nfiles;
    bool gained = laws_try_restarts(w) && w->nfiles == files && laws_write(w, 8 * KIB) == 0;
    laws_sleep(w, LAWS_NOTICE_MS);
    REQUIRE(w, !gained || laws_intact_copies(w, &w->files[files]) >= 2);
    laws_end_faults(w, UINT64_MAX);
    story_end(w);
    return gained;
}

static void restart_moves_the_limit_by_part_of_a_segment(uint64_t seed)
{
    for (unsigned i = 0; !gains_part_of_a_segment(seed + i); i++) check(i < 100);
}

static uint64_t pages_left(const struct log *log) { return LAWS_SEGMENT / PAGE_BYTES - log->w.page; }

/* Member 3 is just above the limit of disk-full, and the election needs a new segment. The disk shows that. */
static void restart_takes_a_disk_across_a_limit(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", KV_COPIES_ALL, 0);
    struct laws_machine *m = story_machine(w, 3);
    uint64_t total, avail;
    for (unsigned i = 0; pages_left(log_of(m)) != 3; i++, laws_sleep(w, 50))
        REQUIRE(w, i < 40 && laws_write(w, 512) == 0);
    REQUIRE(w, disk_space(sim_disk_door(m->server->disk), &total, &avail) == 0);
    story_leave_free(w, 3, total / 20 + LAWS_SEGMENT / 2 + raft__cushion_bytes(log_of(m)));
    m->small = true;
    REQUIRE(w, !laws_reports(w, PROBLEM_DISK_FULL, 3, ""));
    laws_try_restarts(w);
    REQUIRE(w, w->excused[EXCEPT_SPACE_CHANGED] && sim_disk_room(m->server->disk) < total / 20);
    story_end(w);
}

/* Member 2 has lost its store, and may open no segment for fetched data. Returns whether it has caught up in one
 * that the compaction after a start has opened. */
static bool catches_up_without_a_store(uint64_t seed)
{
    struct laws *w = story_begin(seed, "01w", 2, 3 * MIB);
    struct laws_machine *m = story_machine(w, 2);
    story_elect(w, 1);
    story_leave_free(w, 2, MIB);
    laws_switch_off(w, m);
    story_write(w, MIB + FILE_BYTES);
    laws_switch_on(w, m);
    laws_sleep(w, 500);
    story_strike(w, 2, "has a dead store");
    for (unsigned i = 0; i < 30 && laws_reports(w, PROBLEM_NODE_CATCHING_UP, 2, ""); i++) laws_try_restarts(w);
    bool excused = w->excused[EXCEPT_SPACE_CHANGED] && !laws_reports(w, PROBLEM_NODE_CATCHING_UP, 2, "");
    sim_disk_occupy(m->server->disk, 0);
    laws_end_faults(w, UINT64_MAX);
    story_end(w);
    return excused;
}

static void member_without_a_store_catches_up_after_a_start(uint64_t seed)
{
    for (unsigned i = 0; !catches_up_without_a_store(seed + i); i++) check(i < 100);
}

/* Two members drop their copies of a file, and then its holder fails. Returns whether a restart brings one back. */
static bool regains_dropped_copy(uint64_t seed)
{
    struct laws *w = story_begin(seed, "111", 3, MIB);
    struct laws_machine *holder = NULL;
    while (w->nfiles > 1) laws_delete(w, &w->files[w->nfiles - 1]);
    story_set_copies(w, 1);
    laws_sleep(w, 20000);
    laws_each_machine(m, w) holder = m->member && laws_is_counted(w, w->files, m) ? m : holder;
    REQUIRE(w, holder && laws_intact_copies(w, w->files) == 1);
    story_strike(w, laws_id(holder), "is switched off");
    REQUIRE(w, laws_reports(w, PROBLEM_DATA_UNREACHABLE, 0, "") && laws_read(w, w->files) != 0);
    REQUIRE(w, laws_try_restarts(w));
    bool regained = laws_intact_copies(w, w->files) > 0;
    REQUIRE(w, w->excused[EXCEPT_DROP_UNDONE] == regained);
    REQUIRE(w, laws_reports(w, PROBLEM_DATA_UNREACHABLE, 0, "") != regained);
    REQUIRE(w, !regained || laws_read(w, w->files) == 0);
    laws_end_faults(w, UINT64_MAX);
    story_end(w);
    return regained;
}

/* The simulated disk decides by chance whether a deleted segment returns. */
static void restart_brings_a_dropped_copy_back(uint64_t seed)
{
    for (unsigned i = 0; !regains_dropped_copy(seed + i); i++) check(i < 40);
}

const struct story restart_exception_stories[] = {
    {STORY(slow_link_is_measured_again)},
    {STORY(start_repeats_a_scrub_that_left_damage)},
    {STORY(former_reader_no_longer_reports_a_loss)},
    {STORY(loss_ages_out_during_a_restart)},
    {STORY(loss_of_a_recovery_ages_out_during_a_restart)},
    {STORY(loss_ages_out_before_a_restart)},
    {STORY(start_meets_damage_that_was_there_before)},
    {STORY(restart_takes_a_disk_across_a_limit)},
    {STORY(restart_brings_a_dropped_copy_back)},
    {STORY(member_without_a_store_catches_up_after_a_start)},
    {STORY(start_meets_a_fault_that_ends_a_drain)},
    {STORY(restart_moves_the_limit_by_part_of_a_segment)},
    {0},
};
