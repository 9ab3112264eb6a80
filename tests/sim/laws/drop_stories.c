/* drop_stories.c - stories in which copies are silently damaged before others are dropped. None scrubs before that. */
#include <stdlib.h>

#include "raft/data/data_priv.h"
#include "raft/node/node_priv.h"
#include "tests/sim/laws/story.h"

enum { SETTLE_MS = 30000, STEP_MS = 50 };

/* Damages every third of the member's copies. */
static void damage(struct laws *w, unsigned id)
{
    struct laws_machine *m = story_machine(w, id);
    struct laws_block b;
    unsigned seen = 0;
    laws_census(w);
    laws_each_file(f, w)
    {
        if (!laws_locate(m, f, f->range.n / 2, &b) || b.replayed || seen++ % 3) continue;
        story_corrupt(w, m, f);
        REQUIRE(w, laws_copy_on(f, m)->state == COPY_DAMAGED);
    }
    REQUIRE(w, seen > 3);
}

static void require_intact(struct laws *w, struct laws_file *f, unsigned copies)
{
    if (laws_intact_copies(w, f) < copies)
        laws_broken(w, LAW_NO_HARM, "fewer than %u intact copies remain of %s", copies, laws_describe(w, f).text);
}

/* Requires that copies are dropped, and that each drop leaves so many intact ones. */
static void watch_drops(struct laws *w, unsigned copies)
{
    bool has_dropped = false;
    for (uint64_t end = laws_now(w) + SETTLE_MS; laws_now(w) < end; laws_sleep(w, LAWS_TICK_MS)) {
        laws_each_file(f, w) laws_each_machine(m, w)
        {
            has_dropped |= laws_copy_on(f, m)->dropped;
            if (laws_copy_on(f, m)->dropped) require_intact(w, f, copies);
        }
    }
    REQUIRE(w, has_dropped);
}

static struct laws *begin(uint64_t seed, const char *layout, uint32_t copies)
{
    struct laws *w = story_begin(seed, layout, copies, 2 * MIB);
    laws_each_file(f, w) laws_each_machine(m, w) laws_copy_on(f, m)->dropped = false;
    return w;
}

static void begin_join(struct laws *w)
{
    struct laws_machine *m = laws_unused_machine(w);
    laws_provision(w, m, false);
    laws_begin_command(w, (struct change_intent){CHANGE_ADD, .node = laws_id(m)});
}

static void delay_reads(struct sim_server *s, uint64_t ms)
{
    sim_disk_slow_reads(s->disk, ms * NS_PER_MS);
    for (unsigned i = 0; s->stores && i < s->stores->n; i++) sim_disk_slow_reads(s->stores->disks[i], ms * NS_PER_MS);
}

static void slow_down_reads(struct laws *w) { laws_each_machine(m, w) if (m->used) delay_reads(m->server, 10); }

/* ---- copies and rebalancing ---- */

static void lower_copies(struct laws *w)
{
    damage(w, 2);
    story_set_copies(w, 2);
    watch_drops(w, 2);
    laws_each_file(f, w) REQUIRE(w, laws_band_of(w, f).keepers.n == 2);
    laws_free(w);
}

static void fewer_copies_are_read_first(uint64_t seed) { lower_copies(begin(seed, "000", 3)); }

static void fewer_copies_of_bands_are_read_first(uint64_t seed) { lower_copies(begin(seed, "0101", 3)); }

static void fewer_copies_are_read_on_full_disks(uint64_t seed)
{
    struct laws *w = begin(seed, "000", 3);
    w->may_be_full = true;
    for (unsigned id = 1; id <= 3; id++) story_leave_free(w, id, 8 * LAWS_SEGMENT);
    int err;
    while ((err = laws_write(w, FILE_BYTES)) == 0) REQUIRE(w, w->written < LAWS_WRITTEN_MAX);
    REQUIRE(w, err == -ENOSPC);
    damage(w, 2);
    story_set_copies(w, 2);
    watch_drops(w, 2);
    story_write(w, FILE_BYTES);
    laws_free(w);
}

static void rebalance_reads_the_copy_that_stays(uint64_t seed)
{
    struct laws *w = begin(seed, "000", 3);
    story_write(w, MIB);
    damage(w, 2);
    begin_join(w);
    watch_drops(w, 3);
    laws_free(w);
}

/* Returns a file that has reached the member's disk in a move that the member has yet to confirm. */
static struct laws_file *find_arrival(struct laws *w, unsigned id)
{
    struct laws_block block;
    laws_each_file(f, w)
    {
        const struct band b = laws_band_of(w, f);
        if (!b.keepers.n || !band_has(&b.holders, id) || band_has(&b.confirmed, id)) continue;
        if (laws_locate(story_machine(w, id), f, f->range.n / 2, &block) && !block.replayed) return f;
    }
    return NULL;
}

static void rebalance_reads_the_copy_that_arrives(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", 2, 3 * MIB);
    struct laws_file *moved;
    laws_each_file(f, w) laws_each_machine(m, w) laws_copy_on(f, m)->dropped = false;
    begin_join(w);
    slow_down_reads(w);
    for (uint64_t end = laws_now(w) + SETTLE_MS; !(moved = find_arrival(w, 4)); laws_sleep(w, 2))
        REQUIRE(w, laws_now(w) < end);
    story_corrupt(w, story_machine(w, 4), moved);
    REQUIRE(w, laws_copy_on(moved, story_machine(w, 4))->state == COPY_DAMAGED);
    watch_drops(w, 2);
    laws_free(w);
}

/* ---- removals ---- */

static void remove_third_member(struct laws *w, unsigned copies)
{
    bool was_there[LAWS_FILES_MAX] = {0};
    damage(w, 2);
    laws_each_file(f, w) was_there[f->number] = laws_copy_on(f, story_machine(w, 3))->state == COPY_INTACT;
    laws_require_success(w, (struct change_intent){CHANGE_REMOVE, .leaves = 3});
    laws_census(w);
    REQUIRE(w, !story_machine(w, 3)->member);
    laws_each_file(f, w) if (was_there[f->number]) require_intact(w, f, copies);
    laws_free(w);
}

static void removal_reads_the_remaining_bands(uint64_t seed) { remove_third_member(begin(seed, "0000", 3), 3); }

static void removal_reads_the_remaining_full_copies(uint64_t seed)
{
    remove_third_member(begin(seed, "000", KV_COPIES_ALL), 2);
}

static void remove_store(struct laws *w)
{
    laws_require_success(w, laws_disk_command(story_machine(w, 1), sim_store_path(0), false));
    laws_each_file(f, w) REQUIRE(w, laws_read(w, f) == 0);
    laws_free(w);
}

static void disk_removal_keeps_the_intact_copy(uint64_t seed)
{
    struct laws *w = begin(seed, "20w", 2);
    damage(w, 2);
    remove_store(w);
}

/* The store can still be read, but its machine has no other space for the data. */
static void failed_disk_stays_until_the_others_are_read(uint64_t seed)
{
    struct laws *w = begin(seed, "10w", 2);
    w->may_be_full = true;
    story_require_two_copies(w, 60);
    story_strike(w, 1, FAULT_STORE_READ_ONLY);
    while (!laws_reports(w, PROBLEM_DISK_FAULTY, 1, "")) story_write(w, FILE_BYTES);
    laws_sleep(w, LAWS_NOTICE_MS);
    struct laws_block b;
    unsigned damaged = 0;
    laws_each_file(f, w)
    {
        const struct laws_machine *m = story_machine(w, 1);
        if (laws_copy_on(f, m)->state != COPY_INTACT || !laws_locate(m, f, f->range.n / 2, &b)) continue;
        if (b.disk != m->server->disk && damaged++ < 3) story_corrupt(w, story_machine(w, 2), f);
    }
    REQUIRE(w, damaged);
    remove_store(w);
}

/* Each member has a copy or column of every film and file, so nobody can take over from the first. */
static struct laws *begin_without_spare_member(uint64_t seed)
{
    struct laws *w = story_begin(seed, seed % 2 ? "100" : "10w", 2, 3 * MIB);
    if (seed % 2) REQUIRE(w, laws_call(w, kv_op_parity_set((struct kv_parity){.on = true, .columns = 2})) == 0);
    laws_sleep(w, SETTLE_MS);
    REQUIRE(w, w->has_coded == seed % 2);
    w->may_be_full = true;
    return w;
}

static void shortage_drops_nothing_from_a_failed_disk(uint64_t seed)
{
    struct laws *w = begin_without_spare_member(seed);
    REQUIRE(w, laws_try_failed_disk(w, story_machine(w, 1)));
    story_end(w);
}

/* New data fills the system disk again and again. Each time that has been dropped, it has space for old data. */
static void failed_disk_is_not_emptied_through_the_system_disk(uint64_t seed)
{
    struct laws *w = begin_without_spare_member(seed);
    struct laws_machine *m = story_machine(w, 1);
    sim_disk_occupy(m->server->disk, 0);
    sim_disk_capacity(m->server->disk, 40 * LAWS_SEGMENT);
    m->small = true;
    story_strike(w, 1, FAULT_STORE_READ_ONLY);
    REQUIRE(w, laws_notice_failed_disk(w, m));
    laws_sleep(w, LAWS_NOTICE_MS);
    bool was_there[LAWS_FILES_MAX] = {0};
    unsigned count = 0;
    laws_each_file(f, w) count += was_there[f->number] = laws_copy_on(f, m)->on_failed_store;
    REQUIRE(w, count > w->nfiles / 2);
    for (unsigned i = 0; i < 3; i++, laws_sleep(w, LAWS_NOTICE_MS)) {
        story_write(w, MIB / 2);
        story_leave_free(w, 1, 4 * LAWS_SEGMENT);
        laws_sleep(w, LAWS_NOTICE_MS);
        REQUIRE(w, laws_now(w) < m->full_until);
        sim_disk_occupy(m->server->disk, 0);
    }
    laws_each_file(f, w) if (was_there[f->number]) require_intact(w, f, 2);
    laws_switch_off(w, story_machine(w, 2));
    laws_try_reads(w);
    laws_free(w);
}

static bool is_on_data_disk(const struct laws_machine *m, const struct laws_file *f, uint32_t off)
{
    struct laws_block b;
    return laws_locate(m, f, off, &b) && b.disk != m->server->disk;
}

/* The system disk is more than half full, and its compaction opens new segments while the member repairs its bands. */
static void repair_does_not_fill_the_system_disk(uint64_t seed)
{
    struct laws *w = begin_without_spare_member(seed);
    struct laws_machine *m = story_machine(w, 1);
    sim_disk_occupy(m->server->disk, 0);
    sim_disk_capacity(m->server->disk, 64 * LAWS_SEGMENT);
    m->small = true;
    story_leave_free(w, 1, (28 + seed % 3) * LAWS_SEGMENT);
    REQUIRE(w, laws_inject_lasting(w, m, FAULT_STORE_READ_ONLY));
    bool was_there[LAWS_FILES_MAX] = {0};
    unsigned count = 0;
    laws_each_file(f, w) count += was_there[f->number] =
        is_on_data_disk(m, f, 0) && is_on_data_disk(m, f, f->range.n - 1);
    REQUIRE(w, count > w->nfiles / 2);
    story_write(w, MIB / 2);
    REQUIRE(w, laws_notice_failed_disk(w, m));
    laws_sleep(w, LAWS_NOTICE_MS);
    story_leave_free(w, 1, 4 * LAWS_SEGMENT);
    laws_sleep(w, LAWS_NOTICE_MS);
    laws_each_file(f, w) if (was_there[f->number]) require_intact(w, f, 2);
    laws_free(w);
}

/* One of two data disks fails. The other has space for only a part of its data, and the system disk for none. */
static struct laws *begin_with_small_second_disk(uint64_t seed)
{
    struct laws *w = story_begin(seed, "20w", 2, 3 * MIB);
    struct laws_machine *m = story_machine(w, 1);
    laws_sleep(w, SETTLE_MS);
    m->small = w->may_be_full = true;
    for (unsigned i = 0; i < m->server->stores->n; i++) {
        struct sim_disk *disk = m->server->stores->disks[i];
        sim_disk_capacity(disk, sim_disk_used(disk) + (16 + seed % 4) * LAWS_SEGMENT);
    }
    story_leave_free(w, 1, 7 * LAWS_SEGMENT);
    laws_sleep(w, LAWS_NOTICE_MS);
    REQUIRE(w, laws_inject_lasting(w, m, FAULT_STORE_READ_ONLY));
    REQUIRE(w, laws_notice_failed_disk(w, m));
    laws_sleep(w, SETTLE_MS);
    return w;
}

static void repair_does_not_fill_the_second_disk(uint64_t seed)
{
    struct laws *w = begin_with_small_second_disk(seed);
    laws_each_file(f, w) require_intact(w, f, 2);
    laws_free(w);
}

/* Each shortage frees space on the second disk. */
static void failed_disk_is_not_emptied_through_the_second_disk(uint64_t seed)
{
    struct laws *w = begin_with_small_second_disk(seed);
    struct laws_machine *m = story_machine(w, 1);
    bool was_there[LAWS_FILES_MAX] = {0};
    unsigned count = 0;
    laws_each_file(f, w)
    {
        const struct band b = laws_band_of(w, f);
        count += was_there[f->number] = laws_copy_on(f, m)->on_failed_store && band_surplus_on(&b, laws_id(m));
    }
    REQUIRE(w, count > 0);
    for (unsigned i = 0; i < 3; i++, laws_sleep(w, LAWS_NOTICE_MS)) {
        story_leave_free(w, 1, 0);
        laws_sleep(w, LAWS_NOTICE_MS);
        story_leave_free(w, 1, 7 * LAWS_SEGMENT);
    }
    laws_each_file(f, w) if (was_there[f->number]) require_intact(w, f, 2);
    laws_free(w);
}

/* ---- silent members ---- */

static void silent_member_stays_for_the_only_good_copy(uint64_t seed)
{
    static const char *const layouts[] = {"00w", "000", "000", "000", "0000"};
    static const uint32_t copies[] = {2, KV_COPIES_ALL, 2, 2, 3};
    struct laws *w = story_begin(seed, layouts[seed % 5], copies[seed % 5], 2 * MIB);
    if (seed % 5 == 3) REQUIRE(w, laws_call(w, kv_op_parity_set((struct kv_parity){.on = true, .columns = 2})) == 0);
    laws_sleep(w, SETTLE_MS);
    REQUIRE(w, laws_try_silent_removal(w, story_machine(w, 2)));
    REQUIRE(w, strstr(w->command.problem.text, "Start it and repeat the command"));
    laws_require_success(w, (struct change_intent){CHANGE_REMOVE, .leaves = 2});
    laws_read_everything(w);
    laws_free(w);
}

/* ---- copies that return after they were replaced ---- */

/* The cluster keeps two copies, and its third member is about to be absent. */
static struct laws *begin_absence(uint64_t seed, const char *layout)
{
    const struct kv_copies settings = {.copies = 2, .min = 1, .out_after_s = 5};
    struct laws *w = begin(seed, layout, 2);
    REQUIRE(w, laws_call(w, kv_op_copies_set(&settings, KV_COPIES_SET_ALL)) == 0);
    story_elect(w, 1);
    return w;
}

/* The newest files may stay outside any band. */
static bool is_replaced(struct laws *w)
{
    bool has_bands = false;
    laws_each_file(f, w)
    {
        const struct band b = laws_band_of(w, f);
        has_bands |= b.holders.n > 0;
        if (b.holders.n && !band_surplus_on(&b, 3)) return false;
    }
    return has_bands;
}

static void await_replacement(struct laws *w)
{
    for (uint64_t end = laws_now(w) + LAWS_PATIENCE_MS; !is_replaced(w); laws_sleep(w, LAWS_TICK_MS))
        REQUIRE(w, laws_now(w) < end);
    laws_sleep(w, LAWS_NOTICE_MS);
    laws_each_file(f, w) laws_each_machine(m, w) laws_copy_on(f, m)->dropped = false;
}

static struct laws *replace_stopped_member(uint64_t seed)
{
    struct laws *w = begin_absence(seed, "000");
    laws_switch_off(w, story_machine(w, 3));
    await_replacement(w);
    return w;
}

static bool third_has_dropped(struct laws *w)
{
    laws_each_file(f, w) if (laws_copy_on(f, story_machine(w, 3))->dropped) return true;
    return false;
}

static void end_absence(struct laws *w)
{
    watch_drops(w, 2);
    REQUIRE(w, third_has_dropped(w));
    laws_free(w);
}

static void return_after_a_stop(uint64_t seed)
{
    struct laws *w = replace_stopped_member(seed);
    damage(w, 2);
    laws_switch_on(w, story_machine(w, 3));
    end_absence(w);
}

static void return_after_a_partition(uint64_t seed)
{
    struct laws *w = begin_absence(seed, "000");
    story_write(w, MIB);
    story_strike(w, 3, FAULT_CUT_OFF);
    await_replacement(w);
    damage(w, 2);
    laws_end_faults(w, UINT64_MAX);
    end_absence(w);
}

static void pause_member(struct laws *w, unsigned id, bool on)
{
    story_machine(w, id)->unreachable = on;
    sim_pause(w->cluster->world, story_machine(w, id)->server->at, on);
}

/* The others read for the lower number while they still count on the member, so their receipts await it. */
static void return_after_a_pause(uint64_t seed)
{
    struct laws *w = begin(seed, "000", 3);
    story_elect(w, 1);
    pause_member(w, 3, true);
    story_require_two_copies(w, 5);
    await_replacement(w);
    damage(w, 2);
    pause_member(w, 3, false);
    end_absence(w);
}

static void return_of_a_disk(uint64_t seed)
{
    struct laws *w = begin_absence(seed, "001");
    story_strike(w, 3, FAULT_STORE_UNMOUNTED);
    laws_sleep(w, SETTLE_MS);
    laws_each_file(f, w) laws_each_machine(m, w) laws_copy_on(f, m)->dropped = false;
    damage(w, 2);
    laws_end_faults(w, UINT64_MAX);
    watch_drops(w, 2);
    laws_free(w);
}

static void return_amid_restarts(uint64_t seed)
{
    struct laws *w = replace_stopped_member(seed);
    damage(w, 2);
    delay_reads(story_machine(w, 2)->server, 300);
    laws_switch_on(w, story_machine(w, 3));
    for (unsigned id = 2; id <= 3; id++) {
        laws_sleep(w, 5000);
        laws_switch_off(w, story_machine(w, id));
        laws_switch_on(w, story_machine(w, id));
    }
    delay_reads(story_machine(w, 2)->server, 0);
    end_absence(w);
}

/* The member has to drop its copies before it can store the checkpoint that releases them. */
static void return_with_a_full_disk(uint64_t seed)
{
    struct laws *w = begin_absence(seed, "000");
    struct laws_machine *m = story_machine(w, 3);
    w->may_be_full = m->small = true;
    laws_switch_off(w, m);
    story_write(w, MIB);
    await_replacement(w);
    damage(w, 2);
    sim_disk_exhaust(m->server->disk, true);
    story_leave_free(w, 3, 0);
    laws_switch_on(w, m);
    end_absence(w);
}

static void return_only_to_leave(uint64_t seed)
{
    struct laws *w = replace_stopped_member(seed);
    delay_reads(story_machine(w, 2)->server, 200);
    laws_switch_on(w, story_machine(w, 3));
    remove_third_member(w, 2);
}

/* No band counts on the member any more. */
static void replaced_member_stays_for_the_only_good_copy(uint64_t seed)
{
    struct laws *w = replace_stopped_member(seed);
    struct laws_file *victim = NULL;
    struct laws_block b[2];
    laws_each_file(f, w)
    {
        bool fits = laws_copy_on(f, story_machine(w, 3))->state == COPY_INTACT;
        for (unsigned i = 0; i < 2; i++)
            fits &= laws_locate(&w->machines[i], f, f->range.n / 2, &b[i]) && !b[i].replayed;
        if (fits) victim = f;
    }
    REQUIRE(w, victim);
    for (unsigned i = 0; i < 2; i++) story_corrupt(w, &w->machines[i], victim);
    REQUIRE(w, laws_run_command(w, (struct change_intent){CHANGE_REMOVE, .leaves = 3}) == EXIT_FAILED);
    laws_switch_on(w, story_machine(w, 3));
    laws_sleep(w, SETTLE_MS);
    laws_require_success(w, (struct change_intent){CHANGE_REMOVE, .leaves = 3});
    laws_read_everything(w);
    laws_free(w);
}

static void return_to_a_drain(uint64_t seed)
{
    struct laws *w = replace_stopped_member(seed);
    REQUIRE(w, laws_call(w, kv_op_member_drain(3, true)) == 0);
    laws_switch_on(w, story_machine(w, 3));
    laws_sleep(w, LAWS_NOTICE_MS);
    remove_third_member(w, 2);
}

static bool third_has_asked(struct laws *w)
{
    laws_each_file(f, w)
    {
        const struct band b = laws_band_of(w, f);
        if (data__receipts_of(story_machine(w, 3)->server->node->data, &b).has_asked) return true;
    }
    return false;
}

/* The member may drop the copy of a band that moves meanwhile, because the holders read that one unasked. */
static void return_waits_for_a_repair(uint64_t seed)
{
    struct laws *w = begin_absence(seed, "00000");
    const struct sim_server *rebuilt = story_machine(w, 5)->server;
    story_write(w, 2 * MIB);
    laws_switch_off(w, story_machine(w, 3));
    await_replacement(w);
    story_set_copies(w, 2);
    sim_limit_machine(w->cluster->net, rebuilt->at, 160 * KIB, 160 * KIB);
    REQUIRE(w, laws_inject_lasting(w, story_machine(w, 5), FAULT_EMPTY_DISK));
    laws_sleep(w, 1000);
    /* Member 3 must hear of the repair, over that slow link, before it can ask the holders. */
    for (unsigned holder = 1; holder <= 4; holder++)
        if (holder != 3) story_cut_link(w, 3, holder);
    laws_switch_on(w, story_machine(w, 3));
    laws_sleep(w, 2000);
    sim_heal(w->cluster->net);
    sim_limit_machine(w->cluster->net, rebuilt->at, 160 * KIB, 160 * KIB);
    laws_sleep(w, 5000);
    REQUIRE(w, node_own_report(rebuilt->node)->missing_bytes && !third_has_asked(w));
    sim_heal(w->cluster->net);
    end_absence(w);
}

/* ---- receipts ---- */

/* The holders read for the drain, but the member keeps its copies until that is cancelled, two minutes later. */
static void old_receipts_allow_no_drop(uint64_t seed)
{
    struct laws *w = begin(seed, "000", 2);
    REQUIRE(w, laws_call(w, kv_op_member_drain(3, true)) == 0);
    await_replacement(w);
    laws_sleep(w, 4 * SETTLE_MS);
    damage(w, 2);
    REQUIRE(w, laws_call(w, kv_op_member_drain(3, false)) == 0);
    end_absence(w);
}

/* Has the second member audit the band, and returns whether the first gets a receipt. */
static bool audit_gives_receipt(struct laws *w, const struct band *b)
{
    struct node_data *asker = story_machine(w, 1)->server->node->data;
    const struct band_members holder = {.n = 1, .ids = {2}};
    data__receipts_forget(asker->reading->receipts);
    data__receipts_ask(asker, b, &holder, true);
    laws_sleep(w, SETTLE_MS);
    const struct drop_receipts receipts = data__receipts_of(asker, b);
    return band_has(&receipts.readers, 2);
}

static struct laws_file *find_on_both(struct laws *w)
{
    struct laws_block block;
    laws_census(w);
    laws_each_file(f, w)
    {
        bool is_on_both = laws_band_of(w, f).keepers.n == 2;
        for (unsigned id = 1; id <= 2; id++)
            is_on_both &= laws_locate(story_machine(w, id), f, f->range.n / 2, &block) && !block.replayed;
        if (is_on_both) return f;
    }
    return NULL;
}

static void failed_repair_gives_no_receipt(uint64_t seed)
{
    struct laws *w = begin(seed, "00w", 2);
    struct laws_file *f = find_on_both(w);
    REQUIRE(w, f);
    struct band b = laws_band_of(w, f);
    story_corrupt(w, story_machine(w, 2), f);
    REQUIRE(w, laws_intact_copies(w, f) == 1);
    REQUIRE(w, audit_gives_receipt(w, &b));
    laws_census(w);
    REQUIRE(w, laws_intact_copies(w, f) == 2);

    for (unsigned id = 1; id <= 2; id++) story_corrupt(w, story_machine(w, id), f);
    REQUIRE(w, laws_intact_copies(w, f) == 0);
    REQUIRE(w, !audit_gives_receipt(w, &b));
    laws_free(w);
}

/* ---- the cost ---- */

static uint64_t bytes_read(struct laws *w)
{
    uint64_t bytes = 0;
    laws_each_machine(m, w)
    {
        if (!m->used) continue;
        const struct sim_server *s = m->server;
        bytes += sim_disk_bytes_read(s->disk);
        for (unsigned i = 0; s->stores && i < s->stores->n; i++) bytes += sim_disk_bytes_read(s->stores->disks[i]);
    }
    return bytes;
}

static bool all_have_copies(struct laws *w, unsigned copies)
{
    laws_census(w);
    laws_each_file(f, w) if (laws_intact_copies(w, f) < copies) return false;
    return true;
}

static void repair_precedes_the_reading(uint64_t seed)
{
    struct laws *w = begin(seed, "0000", 3);
    uint64_t lost = 0, before = bytes_read(w), began = laws_now(w);
    slow_down_reads(w);
    laws_each_file(f, w) lost += laws_is_counted(w, f, story_machine(w, 4)) ? f->range.n : 0;
    laws_switch_off(w, story_machine(w, 4));
    for (; !all_have_copies(w, 3); laws_sleep(w, STEP_MS)) REQUIRE(w, laws_now(w) < began + LAWS_PATIENCE_MS);
    sim_say(w->cluster, "cost: a repair of %" PRIu64 " KiB read %" PRIu64 " KiB and ended after %" PRIu64 " ms",
            lost / KIB, (bytes_read(w) - before) / KIB, laws_now(w) - began);
    REQUIRE(w, lost && bytes_read(w) - before < lost + lost / 2);
    laws_free(w);
}

static uint64_t bytes_read_by_others(struct laws *w)
{
    return bytes_read(w) - sim_disk_bytes_read(story_machine(w, 3)->server->disk);
}

/* Two holders read each band for the drop, and again if the member gets it back in a rebalance. */
static void return_has_each_copy_read_once(uint64_t seed)
{
    struct laws *w = replace_stopped_member(seed);
    uint64_t stored = 0, before = bytes_read_by_others(w);
    laws_each_file(f, w) stored += laws_copy_on(f, story_machine(w, 3))->state == COPY_INTACT ? f->range.n : 0;
    laws_switch_on(w, story_machine(w, 3));
    laws_sleep(w, SETTLE_MS);
    uint64_t cost = bytes_read_by_others(w) - before;
    sim_say(w->cluster, "cost: a return with %" PRIu64 " KiB read %" PRIu64 " KiB", stored / KIB, cost / KIB);
    REQUIRE(w, stored && cost < 5 * stored);
    laws_free(w);
}

/* Each band that moves is read for the transfer, by the keeper that stays, and by the new holder. The new member
 * may also fetch data that is unsettled in its checkpoint, which the holders then read before it drops that. */
static void rebalance_reads_each_copy_once(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", 2, 3 * MIB);
    uint64_t moved = 0, before = bytes_read(w), began = laws_now(w), took = 0;
    slow_down_reads(w);
    begin_join(w);
    for (; laws_now(w) < began + SETTLE_MS / 2; laws_sleep(w, STEP_MS)) {
        uint64_t kept = 0;
        laws_each_file(f, w)
        {
            const struct band b = laws_band_of(w, f);
            kept += band_has(&b.keepers, 4) ? f->range.n : 0;
        }
        if (kept > moved) took = laws_now(w) - began;
        moved = kept;
    }
    sim_say(w->cluster, "cost: a rebalance of %" PRIu64 " KiB read %" PRIu64 " KiB and took %" PRIu64 " ms",
            moved / KIB, (bytes_read(w) - before) / KIB, took);
    REQUIRE(w, moved && bytes_read(w) - before < 3 * (moved + moved / 2) + MIB);
    laws_free(w);
}

/* The leader takes bands away from a member that makes no progress for 20 seconds. */
static void reading_back_counts_as_progress(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", 2, 3 * MIB);
    uint64_t moved = 0;
    begin_join(w);
    laws_sleep(w, SETTLE_MS / 2);
    laws_each_file(f, w) moved += laws_is_counted(w, f, story_machine(w, 4)) ? f->range.n : 0;
    REQUIRE(w, moved && node_own_report(story_machine(w, 4)->server->node)->fetched_bytes > moved + moved / 2);
    laws_free(w);
}

static void new_writes_are_not_read_back(uint64_t seed)
{
    struct laws *w = story_begin(seed, "00w", 2, 0);
    uint64_t before = bytes_read(w);
    story_write(w, MIB);
    laws_sleep(w, LAWS_NOTICE_MS);
    laws_each_file(f, w) REQUIRE(w, laws_band_of(w, f).keepers.n == 2);
    sim_say(w->cluster, "cost: writing 1024 KiB read %" PRIu64 " KiB", (bytes_read(w) - before) / KIB);
    REQUIRE(w, bytes_read(w) - before < MIB);
    laws_free(w);
}

/* Returns a file that the member uses on its data disk, but of which its log still has an earlier copy. */
static struct laws_file *file_stored_twice(struct laws *w, struct laws_machine *m)
{
    struct sim_disk *store = m->server->stores->disks[0];
    struct laws_file *found = NULL;
    struct laws_block b;
    sim_disk_break(store, 1u << DISK_READ, -EIO);
    struct ranges stored = sim_stored_ranges(m->server);
    sim_disk_break(store, 0, 0);
    laws_each_file(f, w) if (laws_locate(m, f, 0, &b) && b.disk == store && sim_overlaps(&stored, f->range)) found = f;
    free(stored.v);
    return found;
}

/* The holder's next checkpoint frees the copy in its log, and the others drop theirs before they hear of the disk. The
 * fault has destroyed that copy, and the cluster repairs it. */
static void disk_dies_while_the_log_has_an_earlier_copy(uint64_t seed)
{
    struct laws *w = story_begin(seed, "11111", 3, 0);
    struct laws_machine *m = NULL;
    struct laws_file *f = NULL;
    REQUIRE(w, laws_call(w, kv_op_parity_set((struct kv_parity){.on = true, .columns = 2})) == 0);
    while (!f) {
        REQUIRE(w, w->written < 2 * MIB);
        for (unsigned i = 0; i < 8; i++) REQUIRE(w, !laws_write(w, (uint32_t)prng_between(&w->rng, 8 * KIB, 40 * KIB)));
        laws_sleep(w, 5000);
        for (unsigned id = 1; !f && id <= 5; id++) f = file_stored_twice(w, m = story_machine(w, id));
    }
    const struct node_range range = f->range;
    REQUIRE(w, laws_inject_lasting(w, m, FAULT_STORE_DEAD));
    REQUIRE(w, sim_is_destroyed(m->server, range));
    story_write(w, MIB / 2);
    story_end(w);
}

const struct story drop_stories[] = {
    {STORY(fewer_copies_are_read_first)},
    {STORY(fewer_copies_of_bands_are_read_first)},
    {STORY(fewer_copies_are_read_on_full_disks)},
    {STORY(rebalance_reads_the_copy_that_stays)},
    {STORY(removal_reads_the_remaining_bands)},
    {STORY(removal_reads_the_remaining_full_copies)},
    {STORY(disk_removal_keeps_the_intact_copy)},
    {STORY(failed_disk_stays_until_the_others_are_read)},
    {STORY(repair_precedes_the_reading)},
    {STORY(rebalance_reads_each_copy_once)},
    {STORY(new_writes_are_not_read_back)},
    {STORY(rebalance_reads_the_copy_that_arrives)},
    {STORY(reading_back_counts_as_progress)},
    {STORY(return_after_a_stop)},
    {STORY(return_after_a_partition)},
    {STORY(return_after_a_pause)},
    {STORY(return_of_a_disk)},
    {STORY(return_amid_restarts)},
    {STORY(return_with_a_full_disk)},
    {STORY(return_only_to_leave)},
    {STORY(return_waits_for_a_repair)},
    {STORY(return_has_each_copy_read_once)},
    {STORY(return_to_a_drain)},
    {STORY(old_receipts_allow_no_drop)},
    {STORY(failed_repair_gives_no_receipt)},
    {STORY(disk_dies_while_the_log_has_an_earlier_copy)},
    {STORY(shortage_drops_nothing_from_a_failed_disk)},
    {STORY(failed_disk_is_not_emptied_through_the_system_disk)},
    {STORY(silent_member_stays_for_the_only_good_copy)},
    {STORY(replaced_member_stays_for_the_only_good_copy)},
    {STORY(repair_does_not_fill_the_system_disk)},
    {STORY(repair_does_not_fill_the_second_disk)},
    {STORY(failed_disk_is_not_emptied_through_the_second_disk)},
    {0},
};
