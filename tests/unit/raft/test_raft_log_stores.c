/* test_raft_log_stores.c - a log with stores that fail, disappear, return, fill up and retire. */
#define RIG_INDEX_MAX 1200u
#include "raft/log/space/drop.h"
#include "raft/log/space/grouping.h"
#include "raft/log/damage/salvage.h"
#include "raft/log/stores/store_change.h"
#include "sim/store.h"
#include "log_rig.h"

#define PLACES      3u
#define DISKS       5u
#define ENTRY_BYTES 9000u
#define STORE_BYTES (4u * MIB)
#define WRITES      (1u << DISK_WRITE | 1u << DISK_SYNC | 1u << DISK_ALLOC | 1u << DISK_REMOVE)

static const char *const paths[PLACES] = {"/mnt/a", "/mnt/b", "/mnt/c"};

struct fixture {
    struct rig *r;
    struct sim_store place[PLACES];
    struct sim_disk *disk[DISKS]; /* the first are mounted at first */
};

static unsigned changes;
static void count_change(void *arg) { changes++; }

static void run_s(struct fixture *f, unsigned seconds) { rig_run(f->r, seconds * NS_PER_S); }

/* Starts with the places whose letters are given. */
static void start(struct fixture *f, const char *given)
{
    struct log_stores_config *config = &f->r->cfg.stores;
    config->seed++;
    for (config->n = 0; *given; given++)
        config->dirs[config->n++] = (struct log_store_dir){paths[*given - 'a'], &f->place[*given - 'a'].door};
    assert_int_equal(rig_open(f->r), 0);
}

static void stop(struct fixture *f, bool power_cut)
{
    (power_cut ? sim_disk_crash : sim_disk_kill)(f->r->disk);
    for (unsigned i = 0; i < PLACES; i++) sim_store_end(&f->place[i], power_cut);
    log_close(f->r->log);
}

static void restart(struct fixture *f, const char *given)
{
    stop(f, true);
    start(f, given);
}

static void set_up(struct fixture *f, uint64_t seed, const char *given)
{
    struct rig *r = f->r = rig_new(seed);
    r->no_kills = true;
    r->cfg.cache_bytes = r->cfg.trail_bytes = 1;
    r->cfg.spare_segments = 1;
    r->cfg.cb.stores_changed = count_change;
    for (unsigned i = 0; i < DISKS; i++)
        f->disk[i] = sim_disk_new(&r->clock.c, &(struct sim_disk_config){seed + i, STORE_BYTES, 20000, 400000, 0, 30});
    for (unsigned i = 0; i < PLACES; i++) sim_store_init(&f->place[i], &r->clock.c, f->disk[i]);
    start(f, given);
    rig_run(r, 50 * NS_PER_MS);
}

/* Nothing may ever be written to a bare mount point. */
static void tear_down(struct fixture *f)
{
    assert_int_equal(f->r->failed, 0);
    assert_null(raft__place_invariant(f->r->log));
    stop(f, false);
    for (unsigned i = 0; i < PLACES; i++) {
        assert_int_equal(sim_disk_used(f->place[i].bare), 0);
        sim_store_free(&f->place[i]);
    }
    for (unsigned i = 0; i < DISKS; i++) sim_disk_free(f->disk[i]);
    f->r->log = NULL;
    rig_free(f->r);
}

static void append(struct fixture *f, unsigned entries)
{
    struct rig *r = f->r;
    while (entries--) rig_append_version(r, r->term, ENTRY_BYTES, RAFT_COMMAND);
    for (unsigned i = 0; r->durable < r->last; i++) assert_true(i < 10000 && rig_step(r));
    rig_apply_to(r, r->last);
}

static void checkpoint(struct fixture *f)
{
    append(f, 1);
    assert_true(rig_ckpt_start(f->r));
    rig_ckpt_commit(f->r);
    while (f->r->ckpt) assert_true(rig_step(f->r));
    assert_false(f->r->ckpt_failed);
}

/* Writes data, lets it move, and records its new places in a checkpoint. */
static void fill(struct fixture *f, unsigned entries)
{
    append(f, entries);
    checkpoint(f);
    run_s(f, 2);
    checkpoint(f);
    run_s(f, 1);
}

static struct log_disk disk_at(struct fixture *f, unsigned place)
{
    const struct log_disk *disks;
    for (uint32_t i = log_disks(f->r->log, &disks); i-- > 1;)
        if (strcmp(disks[i].path, paths[place]) == 0) return disks[i];
    return (struct log_disk){.state = (enum log_disk_state) - 1};
}
#define assert_state(f, place, expected) assert_int_equal(disk_at(f, place).state, LOG_DISK_##expected)

static void store_range(struct rig *r, uint64_t index, struct ref ref, int expected)
{
    struct bytes_got got = {0};
    struct log_store s = {
        .index = index, .off = ref.off, .data = blob_new(ref.len), .done = rig_store_done, .arg = &got};
    content(index, r->terms[index], ref.off, ref.len, s.data->p);
    log_store(r->log, &s);
    while (!got.done) assert_true(rig_step(r));
    blob_unref(s.data);
    assert_int_equal(got.err, expected);
}

/* Counts the live ranges that are not present, and stores them again as a refill would. */
static unsigned absent(struct fixture *f, bool refill)
{
    struct rig *r = f->r;
    unsigned count = 0;
    for (uint64_t i = 1; i <= r->sm.index; i++)
        for (const struct ref *ref = r->sm.refs[i]; ref < r->sm.refs[i] + RIG_REFS; ref++) {
            if (!ref->len || log_has(r->log, i, ref->off, ref->len)) continue;
            rig_check_runs(r, i, ref->off + ref->len);
            count++;
            if (refill) store_range(r, i, *ref, 0);
        }
    return count;
}

static void assert_whole(struct fixture *f)
{
    assert_int_equal(absent(f, false), 0);
    rig_check_refs(f->r);
}

static void report_complete(struct fixture *f)
{
    for (unsigned i = 0; i < 2; i++) {
        log_lacks_nothing(f->r->log);
        run_s(f, 1);
    }
}

static struct sim_disk *copy_disk(struct fixture *f, unsigned from, unsigned to)
{
    sim_disk_free(f->disk[to]);
    return f->disk[to] = sim_disk_clone(f->disk[from], &f->r->clock.c, to);
}

/* ---- placement and space ---- */

static void test_data_of_an_existing_node_moves_to_the_emptiest_store(void **state)
{
    struct fixture f;
    set_up(&f, 1, "");
    fill(&f, 200);
    uint64_t before = sim_disk_used(f.r->disk);
    sim_disk_capacity(f.disk[1], STORE_BYTES + 256 * KIB);
    restart(&f, "ab");
    run_s(&f, 3);
    assert_in_range(sim_disk_used(f.r->disk), 1, before / 3);
    assert_in_range(disk_at(&f, 1).used - disk_at(&f, 0).used, 128 * KIB, 384 * KIB);
    assert_in_range(disk_at(&f, 0).used, 128 * KIB, STORE_BYTES);
    struct log_stats stats;
    log_stats(f.r->log, &stats);
    assert_true(stats.disk_bytes > disk_at(&f, 0).used + disk_at(&f, 1).used); /* A scrub estimates its pass from it. */
    assert_whole(&f);
    restart(&f, "ba");
    assert_whole(&f);

    uint8_t meta[META_PAGES][PAGE_BYTES];
    assert_int_equal(disk_load(sim_disk_door(f.r->disk), META_NAME, 0, meta, sizeof meta), sizeof meta);
    assert_int_equal(max_u64(load_u32(meta[0] + 4), load_u32(meta[2] + 4)), 4); /* Release 0.3.0 reads up to 3. */
    assert_int_equal(log_level(f.r->log), LEVEL_0_1);
    tear_down(&f);
}

static void test_a_checkpoint_does_not_delay_a_new_store(void **state)
{
    struct fixture f;
    set_up(&f, 23, "");
    append(&f, 5);
    restart(&f, "a");
    assert_true(rig_ckpt_start(f.r));
    rig_ckpt_commit(f.r);
    assert_true(log_reclaiming(f.r->log)); /* so that a full node delays writes until then */
    rig_run(f.r, 100 * NS_PER_MS);
    assert_state(&f, 0, OK);
    tear_down(&f);
}

static void test_a_new_store_counts_from_the_start(void **state)
{
    struct fixture f;
    struct log_space space;
    set_up(&f, 25, "");
    restart(&f, "ab");
    log_space(f.r->log, &space);
    assert_in_range(space.store_free, 2 * (STORE_BYTES - 128 * KIB), 2 * STORE_BYTES);
    tear_down(&f);
}

static void test_a_filesystem_counts_once(void **state)
{
    struct fixture f;
    struct log_space space;
    set_up(&f, 2, "");
    sim_disk_capacity(f.r->disk, 16 * MIB);
    f.place[0].filesystem = f.place[1].filesystem = 7;
    f.place[2].with_data = true;
    restart(&f, "abc");
    run_s(&f, 1);
    log_space(f.r->log, &space);
    assert_int_equal(space.total, 16 * MIB + STORE_BYTES);
    assert_in_range(space.store_free, STORE_BYTES - 128 * KIB, STORE_BYTES);
    assert_int_equal(log_room(f.r->log), space.log_room + space.store_free / 2);
    sim_disk_capacity(f.disk[0], MIB); /* like a ZFS dataset with a quota */
    run_s(&f, 2);
    log_space(f.r->log, &space);
    assert_in_range(space.store_free, STORE_BYTES - 128 * KIB, STORE_BYTES);
    tear_down(&f);
}

static void test_a_full_data_disk_delays_entries(void **state)
{
    struct fixture f;
    unsigned waits = 0;
    set_up(&f, 3, "ab");
    sim_disk_capacity(f.r->disk, 768 * KIB);
    for (unsigned i = 0; i < 2; i++) sim_disk_slow(f.disk[i], 200);
    for (unsigned i = 0; i < 40; i++) {
        uint64_t begun = f.r->clock.now;
        append(&f, 8);
        waits += f.r->clock.now - begun > 20 * NS_PER_MS;
        checkpoint(&f);
        assert_true(log_room(f.r->log) > MIB);
        assert_false(log_blocked(f.r->log));
    }
    assert_true(waits > 0);
    assert_true(disk_at(&f, 0).used + disk_at(&f, 1).used > 768 * KIB);
    assert_whole(&f);
    tear_down(&f);
}

static void test_stores_give_no_room_while_other_files_fill_the_data_disk(void **state)
{
    struct fixture f;
    set_up(&f, 29, "a");
    fill(&f, 20);
    sim_disk_capacity(f.r->disk, sim_disk_used(f.r->disk));
    run_s(&f, 2);
    assert_int_equal(log_room(f.r->log), 0);
    sim_disk_capacity(f.r->disk, sim_disk_used(f.r->disk) + 128 * KIB); /* less than the log's reserve */
    run_s(&f, 2);
    assert_true(log_disk_full(f.r->log) && log_room(f.r->log) > MIB);
    tear_down(&f);
}

static void test_a_full_store_is_compacted(void **state)
{
    struct fixture f;
    struct log_space space;
    set_up(&f, 4, "a");
    sim_disk_capacity(f.disk[0], 640 * KIB);
    run_s(&f, 1);
    fill(&f, 300);
    log_space(f.r->log, &space);
    assert_in_range(space.store_free, 0, 16 * KIB);
    uint64_t left_behind = sim_disk_used(f.r->disk);
    for (uint64_t i = 1; i <= f.r->sm.index; i += 2)
        for (int k = 0; k < RIG_REFS; k++) ref_set(f.r, &f.r->sm, i, k, (struct ref){0, 0});
    fill(&f, 1);
    assert_in_range(sim_disk_used(f.r->disk), 0, left_behind - 256 * KIB);
    assert_state(&f, 0, OK);
    assert_whole(&f);
    tear_down(&f);
}

/* All moves happen between two measurements of the store. */
static void test_moves_leave_a_store_an_inode_for_compaction(void **state)
{
    struct fixture f;
    struct log_space space;
    set_up(&f, 4, "a");
    sim_disk_capacity(f.disk[0], 4 * MIB);
    uint64_t limit = sim_disk_files(f.disk[0]) + 4;
    sim_disk_limit_files(f.disk[0], limit);
    run_s(&f, 2);
    fill(&f, 300);
    log_space(f.r->log, &space);
    assert_in_range(space.store_free, 0, 16 * KIB);
    assert_int_equal(sim_disk_files(f.disk[0]), limit - 1);
    assert_whole(&f);
    tear_down(&f);
}

/* ---- crashes ---- */

/* Returns false if the move ended before the given step. */
static bool crash_during_move(unsigned step, bool retire)
{
    struct fixture f;
    set_up(&f, 5, retire ? "a" : "");
    fill(&f, 22);
    if (retire) sim_store_touch(&f.place[0], LOG_STORE_RETIRE);
    restart(&f, "ab");
    uint64_t until = f.r->clock.now + 500 * NS_PER_MS;
    for (unsigned i = 0; i < step; i++) assert_true(rig_step(f.r));
    bool during = f.r->clock.now < until;
    stop(&f, step % 3 != 0);
    start(&f, "ab");
    assert_int_equal(absent(&f, false), 0);
    run_s(&f, 1);
    restart(&f, retire ? "b" : "ab"); /* This loses whatever was wrongly taken for durable. */
    assert_whole(&f);
    assert_true(disk_at(&f, 0).used + disk_at(&f, 1).used > 0);
    tear_down(&f);
    return during;
}

static void test_a_crash_at_each_step_of_a_move(void **state)
{
    for (int retire = 0; retire < 2; retire++) {
        unsigned step = 0;
        while (crash_during_move(step, retire)) step++;
        assert_true(step > 40);
    }
}

/* ---- failures ---- */

static void test_an_unmounted_disk_gives_its_data_back(void **state)
{
    for (int running = 0; running < 2; running++) {
        struct fixture f;
        set_up(&f, 6, "ab");
        fill(&f, 60);
        append(&f, 40);
        checkpoint(&f);
        run_s(&f, 1); /* No checkpoint describes where these have moved. */
        changes = 0;
        f.place[0].mounted = NULL;
        if (!running) restart(&f, "ab");
        run_s(&f, 2);
        assert_state(&f, 0, MISSING);
        assert_int_equal(changes, running);
        assert_true(absent(&f, false) > 0 && log_awaits_store(f.r->log));
        fill(&f, 30);
        restart(&f, "ab");
        fill(&f, 1);
        changes = 0;
        f.place[0].mounted = f.disk[0];
        run_s(&f, 2);
        assert_state(&f, 0, OK);
        assert_true(changes > 0 && !log_awaits_store(f.r->log));
        assert_whole(&f);
        restart(&f, "ab");
        assert_whole(&f);
        tear_down(&f);
    }
}

/* The checkpoint lists a segment without its dropped entry, and the log forgets that segment during the absence. */
static void test_dropped_data_that_returns_with_its_disk_survives_a_restart(void **state)
{
    struct fixture f;
    set_up(&f, 3, "a");
    fill(&f, 100);
    log_drop(f.r->log, 1, 2, &(uint32_t){UINT32_MAX});
    checkpoint(&f);
    assert_false(log_stores_some(f.r->log, 1, 2));
    f.place[0].mounted = NULL;
    run_s(&f, 3);
    assert_state(&f, 0, MISSING);
    log_drop(f.r->log, 3, 100, &(uint32_t){UINT32_MAX});
    run_s(&f, 3);
    f.place[0].mounted = f.disk[0];
    for (unsigned i = 0; !log_stores_some(f.r->log, 1, 2); i++) assert_true(i < 10000 && rig_step(f.r));
    restart(&f, "a");
    run_s(&f, 3);
    assert_whole(&f);
    tear_down(&f);
}

static void test_a_bare_mount_point_never_becomes_a_store(void **state)
{
    struct fixture f;
    set_up(&f, 26, "");
    f.place[0].mounted = NULL;
    restart(&f, "a");
    fill(&f, 40);
    assert_state(&f, 0, MISSING);
    f.place[0].mounted = f.disk[0];
    run_s(&f, 3);
    assert_state(&f, 0, OK);
    assert_true(disk_at(&f, 0).used > 0);

    f.place[0].mounted = NULL;
    sim_store_touch(&f.place[0], LOG_STORE_NEW);
    fill(&f, 20);
    restart(&f, "a");
    run_s(&f, 2);
    assert_state(&f, 0, MISSING);
    assert_true(log_awaits_store(f.r->log));
    f.place[0].mounted = f.disk[0];
    run_s(&f, 2);
    assert_whole(&f);
    tear_down(&f);
}

static void test_forgetting_an_option_loses_nothing(void **state)
{
    struct fixture f;
    set_up(&f, 7, "ab");
    fill(&f, 80);
    restart(&f, "");
    assert_state(&f, 1, MISSING);
    report_complete(&f); /* as on a member that keeps the data without being its holder */
    fill(&f, 20);
    assert_true(log_awaits_store(f.r->log));
    restart(&f, "ab");
    assert_whole(&f);
    tear_down(&f);
}

static void test_disks_change_places(void **state)
{
    struct fixture f;
    set_up(&f, 8, "ab");
    fill(&f, 80);
    stop(&f, false);
    f.place[0].mounted = f.disk[1];
    f.place[1].mounted = f.place[2].mounted = NULL;
    start(&f, "abc");
    fill(&f, 20);
    assert_state(&f, 0, OK);
    assert_state(&f, 1, MISSING);
    assert_state(&f, 2, MISSING);
    f.place[2].mounted = f.disk[0];
    run_s(&f, 2);
    assert_state(&f, 2, OK);
    assert_whole(&f);
    tear_down(&f);
}

static void test_an_emptied_disk_is_refilled_and_replaced(void **state)
{
    struct fixture f;
    set_up(&f, 9, "ab");
    fill(&f, 80);
    sim_disk_wipe(f.disk[0]);
    run_s(&f, 2);
    assert_state(&f, 0, MISSING);
    assert_true(absent(&f, true) > 0);
    assert_int_equal(sim_disk_used(f.disk[0]), 0);
    report_complete(&f);
    assert_false(log_awaits_store(f.r->log));
    sim_store_touch(&f.place[0], LOG_STORE_NEW);
    run_s(&f, 1);
    fill(&f, 40);
    assert_state(&f, 0, OK);
    assert_true(disk_at(&f, 0).used > 0);
    assert_false(sim_disk_delete(f.disk[0], LOG_STORE_NEW));
    restart(&f, "ab");
    assert_whole(&f);
    tear_down(&f);
}

static void test_a_dead_disk_is_refilled_and_forgotten(void **state)
{
    struct fixture f;
    set_up(&f, 10, "ab");
    fill(&f, 80);
    sim_disk_break(f.disk[0], WRITES | 1u << DISK_READ, -EIO);
    run_s(&f, 2);
    assert_state(&f, 0, FAILED);
    assert_true(absent(&f, true) > 0);
    restart(&f, "ab");
    assert_state(&f, 0, FAILED);
    assert_whole(&f);
    restart(&f, "b");
    report_complete(&f);
    assert_null(disk_at(&f, 0).path);
    tear_down(&f);
}

static void break_first_disk(struct fixture *f)
{
    sim_disk_break(f->disk[0], WRITES | 1u << DISK_READ, -EIO);
    while (disk_at(f, 0).state != LOG_DISK_FAILED) assert_true(rig_step(f->r));
}

/* The operator can unmount a disk only after the log has let go of all its segments. */
static void assert_released(struct fixture *f)
{
    report_complete(f);
    run_s(f, 3);
    assert_whole(f);
    assert_null(f->r->log->stores.dirs[0].store);
}

static void test_a_disk_that_dies_during_a_move_is_released(void **state)
{
    for (unsigned steps = 0; steps < 200; steps += 6) {
        struct fixture f;
        set_up(&f, steps, "ab");
        fill(&f, 30);
        append(&f, 30);
        checkpoint(&f);
        for (unsigned i = 0; i < steps; i++) rig_step(f.r);
        break_first_disk(&f);
        assert_true(absent(&f, true) > 0);
        assert_released(&f);
        tear_down(&f);
    }
}

static void test_a_dead_disk_is_released_when_its_retained_data_dies(void **state)
{
    for (unsigned steps = 0; steps < 12; steps++) {
        struct fixture f;
        set_up(&f, 10, "ab");
        log_retain_dead(f.r->log, true);
        fill(&f, 30);
        break_first_disk(&f);
        for (unsigned i = 0; i < steps; i++) rig_step(f.r);
        log_retain_dead(f.r->log, false);
        assert_true(absent(&f, true) > 0);
        assert_released(&f);
        tear_down(&f);
    }
}

static void test_a_dead_disk_is_released_when_a_part_of_an_entry_is_deleted(void **state)
{
    for (unsigned steps = 0; steps < 12; steps++) {
        struct fixture f;
        set_up(&f, 10, "ab");
        fill(&f, 30);
        break_first_disk(&f);
        for (unsigned i = 0; i < steps; i++) rig_step(f.r);
        for (uint64_t i = 1; i <= f.r->sm.index; i++)
            for (int k = 0; k < RIG_REFS; k++) {
                const struct ref ref = f.r->sm.refs[i][k];
                if (ref.len) ref_set(f.r, &f.r->sm, i, k, (struct ref){ref.off + ref.len - 1, 1});
            }
        assert_true(absent(&f, true) > 0);
        assert_released(&f);
        tear_down(&f);
    }
}

static void test_a_dead_disk_with_fetched_data_of_the_trail_is_released(void **state)
{
    struct fixture f;
    set_up(&f, 10, "ab");
    append(&f, 30);
    for (uint64_t i = 1; i <= f.r->last; i++) store_range(f.r, i, (struct ref){0, ENTRY_BYTES}, 0);
    break_first_disk(&f);
    run_s(&f, 1);
    assert_true(absent(&f, true) > 0);
    checkpoint(&f);
    assert_released(&f);
    tear_down(&f);
}

static void test_a_read_only_disk_is_evacuated(void **state)
{
    for (int running = 0; running < 2; running++) {
        struct fixture f;
        set_up(&f, 11, "ab");
        fill(&f, 80);
        sim_disk_break(f.disk[0], WRITES, -EROFS);
        if (!running) restart(&f, "ab");
        fill(&f, 60);
        assert_state(&f, 0, FAILED);
        restart(&f, "b");
        assert_whole(&f);
        tear_down(&f);
    }
}

static void test_a_repaired_disk_is_used_again(void **state)
{
    for (int stale_request = 0; stale_request < 2; stale_request++) {
        struct fixture f;
        set_up(&f, 24, "ab");
        fill(&f, 30);
        if (stale_request) sim_store_touch(&f.place[0], LOG_STORE_NEW); /* The node cannot remove it now. */
        sim_disk_break(f.disk[0], WRITES, -EROFS);
        fill(&f, 60);
        run_s(&f, 10);
        assert_state(&f, 0, FAILED);
        sim_disk_break(f.disk[0], 0, 0);
        sim_store_touch(&f.place[0], LOG_STORE_NEW);
        run_s(&f, 7);
        assert_state(&f, 0, OK);
        assert_whole(&f);
        tear_down(&f);
    }
}

static void test_each_write_error_of_a_move_is_survived(void **state)
{
    for (unsigned nth = 1; nth <= 12; nth++) {
        struct fixture f;
        set_up(&f, 12, "ab");
        sim_disk_fault(f.disk[0], SIM_DISK_ERROR, WRITES, (nth + 1) / 2, nth % 2 ? -EIO : -ENOSPC);
        fill(&f, 90);
        assert_false(sim_disk_fault_due(f.disk[0]));
        assert_int_equal(disk_at(&f, 0).state, nth % 2 ? LOG_DISK_FAILED : LOG_DISK_OK);
        assert_whole(&f);
        restart(&f, nth % 2 ? "b" : "ab");
        assert_int_equal(absent(&f, false), 0);
        tear_down(&f);
    }
}

static void test_a_hanging_disk_stalls_neither_the_log_nor_reads(void **state)
{
    for (int running = 0; running < 2; running++) {
        struct fixture f;
        set_up(&f, 13, "ab");
        fill(&f, 80);
        sim_disk_hang(f.disk[0], true);
        if (!running) restart(&f, "ab");
        uint64_t begun = f.r->clock.now;
        append(&f, 60);
        checkpoint(&f);
        assert_true(f.r->clock.now - begun < NS_PER_S);
        f.r->strict = false;
        rig_check_refs(f.r);
        f.r->strict = true;
        assert_true(f.r->gone > 0);
        assert_state(&f, 0, HANGING);
        run_s(&f, 3);
        assert_true(list_empty(&f.r->log->stores.outgoing));
        sim_disk_hang(f.disk[0], false);
        run_s(&f, 2);
        assert_state(&f, 0, OK);
        assert_whole(&f);
        tear_down(&f);
    }
}

/* It keeps the job, because the effect of late work on a freed one would depend on the allocator. */
static void on_abandoned_read(struct job *job) { *(int *)job->user = job->err; }

static void test_a_late_disk_leaves_the_buffer_of_an_abandoned_read_alone(void **state)
{
    static uint8_t buffer[ENTRY_BYTES], untouched[ENTRY_BYTES];
    struct fixture f;
    int err = 0;
    set_up(&f, 13, "a");
    fill(&f, 80);
    uint64_t index = 1;
    while (!f.r->sm.refs[index][0].len) index++;
    const struct ref ref = f.r->sm.refs[index][0];
    struct job *job = raft__job_new(f.r->log, on_abandoned_read, &err);
    job->prompt = true;
    assert_true(raft__job_range(job, &f.r->log->places, index, ref.off, ref.len, buffer));
    sim_disk_hang(f.disk[0], true);
    raft__job_start(job);
    run_s(&f, 5);
    assert_int_equal(err, -EAGAIN);
    sim_disk_hang(f.disk[0], false);
    run_s(&f, 2);
    assert_memory_equal(buffer, untouched, sizeof buffer);
    raft__job_free(job);
    assert_whole(&f);
    tear_down(&f);
}

/* Damages a page inside each of the first long ranges on the first store, and returns the number of bytes on them. */
static uint64_t damage_pages(struct fixture *f, unsigned count, bool unreadable)
{
    char name[DISK_NAME_MAX];
    for (uint64_t i = 1, done = 0; done < count; i++) {
        assert_true(i <= f->r->sm.index);
        const struct ref *ref = f->r->sm.refs[i];
        const struct piece *p = ref->len ? raft__place_find(&f->r->log->places, i, ref->off) : NULL;
        if (!p) continue;
        uint32_t pos = p->pos + ref->off - p->off, page = raft__stream_pages(pos);
        if ((page + 1) * PAGE_DATA > min_u64(pos + ref->len, p->pos + p->len)) continue;
        raft__seg_name(name, PAGE_PAYLOAD, raft__seg_at(f->r->log, p->seg)->no);
        done += unreadable ? sim_disk_unreadable(f->disk[0], name, page)
                           : sim_disk_flip(f->disk[0], name, (uint64_t)page * PAGE_BYTES + 100, 1);
    }
    return (uint64_t)count * PAGE_DATA;
}

/* Checks the contents of all live data that is present, and returns the number of other bytes. */
static uint64_t absent_bytes(struct fixture *f)
{
    struct rig *r = f->r;
    uint8_t bytes[ENTRY_BYTES];
    uint64_t sum = 0;
    bool here;
    for (uint64_t i = 1; i <= r->sm.index; i++)
        for (const struct ref *ref = r->sm.refs[i]; ref < r->sm.refs[i] + RIG_REFS; ref++)
            for (uint32_t off = ref->off, end = off + ref->len, run; off < end; off += run) {
                run = log_run(r->log, &(struct log_read){.index = i}, off, end - off, &here);
                if (!here && ref == r->sm.refs[i]) sum += run; /* The other references overlap the first. */
                assert_true(!here || (rig_read_log(r, r->log, i, off, run, bytes) == 0 &&
                                      content_is(i, r->terms[i], off, run, bytes)));
            }
    return sum;
}

/* The second store is unmounted, and its data is fetched to the first. Returns the bytes that the first then uses. */
static uint64_t replace_second_store(struct fixture *f)
{
    set_up(f, 31, "b");
    fill(f, 60);
    f->place[1].mounted = NULL;
    restart(f, "ab");
    run_s(f, 2);
    assert_true(absent(f, true) > 0);
    report_complete(f);
    checkpoint(f);
    run_s(f, 2);
    return disk_at(f, 0).used;
}

/* A disk that has vanished once may do so again. */
static void test_intact_data_does_not_move_back_to_a_returning_disk(void **state)
{
    struct fixture f;
    uint64_t used = replace_second_store(&f);
    f.place[1].mounted = f.disk[1];
    run_s(&f, 3);
    assert_state(&f, 1, OK);
    assert_int_equal(disk_at(&f, 0).used, used);
    assert_int_equal(disk_at(&f, 1).used, 0);
    tear_down(&f);
}

static void damage_some_ranges(struct fixture *f, bool unreadable)
{
    char name[DISK_NAME_MAX];
    for (uint64_t i = 1, done = 0; done < 5; i += 3) {
        assert_true(i <= f->r->sm.index);
        const struct ref *ref = f->r->sm.refs[i];
        if (!ref->len) continue;
        const struct piece *p = raft__place_find(&f->r->log->places, i, ref->off);
        uint64_t page = (p->pos + ref->off - p->off) / PAGE_DATA;
        raft__seg_name(name, PAGE_PAYLOAD, raft__seg_at(f->r->log, p->seg)->no);
        done += unreadable ? sim_disk_unreadable(f->disk[0], name, page)
                           : sim_disk_flip(f->disk[0], name, page * PAGE_BYTES + 100, 1);
    }
}

/* Each step of the return is interrupted by a power cut, or by the absence of either disk. */
static void test_a_returning_disk_repairs_the_copies_that_replaced_it(void **state)
{
    for (unsigned variant = 0, during = true; during; variant += getenv("QFS_SLOW") ? 13 : 1) {
        struct fixture f;
        unsigned victim = variant % 3;
        replace_second_store(&f);
        assert_true(f.r->log->stores.known[0]->nsegs > 0); /* A segment was replaced only in part. */
        if (variant % 5 == 1) restart(&f, "ab");
        damage_some_ranges(&f, variant % 2);
        f.place[1].mounted = f.disk[1];
        while (!f.r->log->stores.dirs[1].nqueued) assert_true(rig_step(f.r));
        uint64_t until = f.r->clock.now + 500 * NS_PER_MS;
        for (unsigned i = 0; i < variant / 3; i++) assert_true(rig_step(f.r));
        during = f.r->clock.now < until;
        if (victim == 2) {
            restart(&f, "ab");
        } else {
            sim_disk_hang(f.disk[0], true); /* It holds up the check until the log has noticed the absence. */
            f.place[victim].mounted = NULL;
            run_s(&f, victim ? 3 : 25);
            assert_int_not_equal(disk_at(&f, victim).state, LOG_DISK_OK);
            sim_disk_hang(f.disk[0], false);
            run_s(&f, 1);
            f.place[victim].mounted = f.disk[victim];
        }
        run_s(&f, 3);
        assert_int_equal(absent_bytes(&f), 0);
        restart(&f, "ab");
        assert_int_equal(absent_bytes(&f), 0);
        assert_true(during || variant > 30);
        tear_down(&f);
    }
}

/* The segment is scanned because one range was replaced, and a reader then meets the same bad page. */
static void test_a_bad_page_of_a_returning_disk_counts_once(void **state)
{
    struct fixture f;
    uint8_t byte;
    char name[DISK_NAME_MAX];
    struct place_at at;
    set_up(&f, 31, "a");
    fill(&f, 60);
    assert_true(raft__place_seek(&f.r->log->places, 1, 0, &at));
    const struct piece p = *raft__place_get(&f.r->log->places, &at);
    raft__seg_name(name, PAGE_PAYLOAD, raft__seg_at(f.r->log, p.seg)->no);
    f.place[0].mounted = NULL;
    run_s(&f, 2);
    store_range(f.r, p.index, (struct ref){p.off + p.len - 1, 1}, 0);
    assert_true(sim_disk_unreadable(f.disk[0], name, p.pos / PAGE_DATA));
    f.place[0].mounted = f.disk[0];
    run_s(&f, 3);
    assert_int_equal(disk_at(&f, 0).errors.read, 1);
    assert_int_equal(rig_read_log(f.r, f.r->log, p.index, p.off, 1, &byte), QE_CORRUPT);
    assert_int_equal(disk_at(&f, 0).errors.read, 1);
    tear_down(&f);
}

static void test_a_damaged_disk_keeps_only_its_bad_pages(void **state)
{
    enum { BAD_PAGES = 3 };
    for (int unreadable = 0; unreadable < 2; unreadable++) {
        struct fixture f;
        set_up(&f, 41, "a");
        fill(&f, 300);
        uint64_t damaged = damage_pages(&f, BAD_PAGES, unreadable);
        f.r->strict = false;
        for (unsigned i = 0; i < 8; i++) rig_check_refs(f.r);
        assert_state(&f, 0, OK);
        assert_int_equal(disk_at(&f, 0).errors.read, unreadable * BAD_PAGES);
        assert_int_equal(disk_at(&f, 0).errors.checksum, !unreadable * BAD_PAGES);
        sim_store_touch(&f.place[0], LOG_STORE_RETIRE);
        run_s(&f, 5);
        assert_int_equal(disk_at(&f, 0).advice.step, DISK_STEP_REVIEW_DAMAGE);
        restart(&f, "");
        assert_int_equal(absent_bytes(&f), damaged);
        tear_down(&f);
    }
}

/* `disk replace` gives up with the note that it happens to read, so the note has to be true after every step. */
static void test_damage_is_never_called_a_lack_of_room(void **state)
{
    struct fixture f;
    set_up(&f, 41, "a");
    fill(&f, 300);
    damage_pages(&f, 3, false);
    f.r->strict = false;
    sim_store_touch(&f.place[0], LOG_STORE_RETIRE);
    for (unsigned attempt = 0; attempt < 2; attempt++) {
        for (uint64_t end = clock_now(&f.r->clock.c) + 5 * NS_PER_S; clock_now(&f.r->clock.c) < end;) {
            assert_true(rig_step(f.r));
            assert_null(strstr(disk_at(&f, 0).note, "room"));
        }
        assert_int_equal(disk_at(&f, 0).advice.step, DISK_STEP_REVIEW_DAMAGE);
        log_look_again(f.r->log);
    }
    tear_down(&f);
}

/* The other members wait for data that may return, so a rebuild would otherwise never end. */
static void test_only_a_dead_disk_may_regain_its_data(void **state)
{
    struct fixture f;
    set_up(&f, 44, "a");
    fill(&f, 800);
    damage_pages(&f, 16, true);
    f.r->strict = false;
    rig_check_refs(f.r);
    run_s(&f, 3);
    assert_state(&f, 0, FAILED);
    assert_false(log_may_regain_data(f.r->log));
    sim_disk_break(f.disk[0], 1u << DISK_READ, -EIO);
    run_s(&f, 2);
    assert_true(log_may_regain_data(f.r->log));
    tear_down(&f);
}

static void test_a_scan_passes_bad_sectors(void **state)
{
    struct fixture f;
    set_up(&f, 42, "a");
    append(&f, 300);
    checkpoint(&f);
    run_s(&f, 2);
    uint64_t damaged = damage_pages(&f, 2, true);
    assert_true(sim_disk_unreadable(f.disk[0], LOG_STORE_MARKER, 0));
    f.r->strict = false;
    stop(&f, false);
    start(&f, "a");
    run_s(&f, 2);
    assert_state(&f, 0, OK);
    assert_int_equal(absent_bytes(&f), damaged);
    tear_down(&f);
}

/* Returns the first page of a batch of over 256 KiB on the first store, and the name of its file. */
static uint32_t find_large_batch(struct fixture *f, char name[DISK_NAME_MAX])
{
    uint8_t bytes[PAGE_BYTES];
    struct batch_head h;
    for (uint32_t i = 0; i < f->r->log->nseg; i++) {
        const struct seg *s = f->r->log->seg[i];
        for (uint32_t page = 1; s && s->store && page < s->used; page++) {
            raft__seg_name(name, PAGE_PAYLOAD, s->no);
            assert_int_equal(disk_load(sim_disk_door(f->disk[0]), name, (uint64_t)page * PAGE_BYTES, bytes, PAGE_BYTES),
                             PAGE_BYTES);
            if (raft__batch_head_at(bytes, s->pages, PAGE_PAYLOAD, s->no, page, &h) == 0 && h.npages > 70) return page;
        }
    }
    fail_msg("there is no large batch");
    return 0;
}

/* The damage hits an outline, the header of its batch, and then the headers of records. */
static void test_a_scan_passes_damaged_headers(void **state)
{
    for (uint32_t page = 0; page < 6; page++) {
        struct fixture f;
        char name[DISK_NAME_MAX];
        set_up(&f, 44, "");
        f.r->cfg.segment_bytes = MIB;
        sim_disk_capacity(f.disk[0], 64 * MIB);
        restart(&f, "");
        fill(&f, 500);
        restart(&f, "a");
        run_s(&f, 3);
        uint32_t first = find_large_batch(&f, name);
        assert_true(sim_disk_flip(f.disk[0], name, (uint64_t)(first - 1 + page) * PAGE_BYTES + 100, 1));
        f.r->strict = false;
        stop(&f, false); /* A power cut could restore the segments that the data came from. */
        start(&f, "a");
        run_s(&f, 2);
        assert_int_equal(absent(&f, false) > 0, page > 0);
        assert_in_range(absent_bytes(&f), 0, PAGE_DATA);
        tear_down(&f);
    }
}

/* Moves entries of one size to the store, without a checkpoint that records their new places. */
static void move_uncovered(struct fixture *f, uint32_t entry_bytes)
{
    set_up(f, 45, "");
    for (uint32_t i = 0; i < min_u64(1000, 300 * KIB / entry_bytes); i++)
        rig_append_version(f->r, f->r->term, entry_bytes, RAFT_COMMAND);
    fill(f, 40);
    restart(f, "a");
    run_s(f, 3);
}

static const struct seg *oldest_in_store(const struct log *log)
{
    const struct seg *oldest = NULL;
    for (uint32_t i = 0; i < log->nseg; i++)
        if (log->seg[i] && log->seg[i]->store && (!oldest || log->seg[i]->no < oldest->no)) oldest = log->seg[i];
    assert_non_null(oldest);
    return oldest;
}

static void test_an_unreadable_page_of_a_small_batch_costs_only_its_data(void **state)
{
    static const uint32_t sizes[] = {100, 1500, ENTRY_BYTES};
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        uint64_t lost = 0;
        for (uint32_t page = 1, pages = 2; page < pages; page++) {
            struct fixture f;
            char name[DISK_NAME_MAX];
            move_uncovered(&f, sizes[i]);
            const struct seg *s = oldest_in_store(f.r->log);
            pages = s->last_page + 1;
            raft__seg_name(name, PAGE_PAYLOAD, s->no);
            assert_true(sim_disk_unreadable(f.disk[0], name, page));
            f.r->strict = false;
            stop(&f, false);
            start(&f, "a");
            run_s(&f, 2);
            uint64_t bytes = absent_bytes(&f);
            assert_in_range(bytes, 0, PAGE_DATA);
            lost += bytes;
            tear_down(&f);
        }
        assert_true(lost > PAGE_DATA);
    }
}

static void test_only_a_prompt_read_gives_up_on_a_slow_disk(void **state)
{
    struct fixture f;
    struct bytes_got got[2] = {0};
    uint8_t byte;
    uint64_t index = 1;
    set_up(&f, 43, "a");
    fill(&f, 80);
    while (!f.r->sm.refs[index][0].len) index++;
    struct log_read prompt = {
        .index = index, .off = f.r->sm.refs[index][0].off, .n = 1, .p = &byte, .done = rig_read_done, .arg = got};
    struct log_read patient = prompt;
    patient.arg = got + 1;
    assert_int_equal(log_try_read(f.r->log, index, prompt.off, 1, &byte), -EAGAIN);
    sim_disk_hang(f.disk[0], true);
    log_read_promptly(f.r->log, &prompt);
    log_read(f.r->log, &patient);
    run_s(&f, 4);
    assert_true(got[0].err == -EAGAIN && !got[1].done);
    sim_disk_hang(f.disk[0], false);
    run_s(&f, 1);
    assert_true(got[1].done && got[1].err == 0);
    tear_down(&f);
}

static void test_fetched_data_does_not_fill_the_data_disk(void **state)
{
    struct fixture f;
    set_up(&f, 14, "a");
    fill(&f, 40);
    f.place[0].mounted = NULL;
    sim_disk_capacity(f.r->disk, 30 * MIB);
    struct disk_io others = {.op = DISK_ALLOC, .name = "others", .off = 16 * MIB};
    assert_int_equal(sim_disk_run(f.r->disk, &others), 0);
    run_s(&f, 2);
    store_range(f.r, 1, (struct ref){0, 100}, -ENOSPC);
    sim_disk_capacity(f.r->disk, 100 * MIB);
    run_s(&f, 2);
    assert_true(absent(&f, true) > 0);
    assert_whole(&f);
    tear_down(&f);
}

/* A follower gets entries whatever room it reports. */
static void test_a_node_without_its_stores_leaves_space_on_the_data_disk(void **state)
{
    enum { DATA_BYTES = 6 * MIB };
    struct fixture f;
    set_up(&f, 27, "a");
    struct rig *r = f.r;
    sim_disk_capacity(r->disk, DATA_BYTES);
    f.place[0].mounted = NULL;
    run_s(&f, 2);
    while (log_room(r->log) > 0) append(&f, 4);
    assert_in_range(DATA_BYTES - sim_disk_used(r->disk), DATA_BYTES / 10, DATA_BYTES / 5);
    assert_true(log_lacks(r->log, DATA_BYTES / 10, 1) > 0);
    for (unsigned i = 0; i < 120; i++) rig_append_version(r, r->term, ENTRY_BYTES, RAFT_COMMAND);
    run_s(&f, 2);
    assert_true(log_blocked(r->log));
    assert_true(DATA_BYTES - sim_disk_used(r->disk) >= DATA_BYTES / 10 - r->cfg.segment_bytes);
    rig_apply_to(r, r->durable);
    assert_true(rig_ckpt_start(r));
    rig_ckpt_commit(r);
    run_s(&f, 2);
    assert_false(r->ckpt || r->ckpt_failed);

    f.place[0].mounted = f.disk[0];
    run_s(&f, 5);
    assert_int_equal(r->durable, r->last);
    assert_whole(&f);
    tear_down(&f);
}

static void test_a_snapshot_does_not_fill_the_data_disk(void **state)
{
    enum { DATA_BYTES = 6 * MIB, RANGE_BYTES = 64 * KIB };
    struct fixture f;
    struct bytes_got got = {0};
    set_up(&f, 28, "a");
    struct rig *r = f.r;
    sim_disk_capacity(r->disk, DATA_BYTES);
    f.place[0].mounted = NULL;
    run_s(&f, 2);
    assert_non_null(log_ckpt_begin(r->log, 1000, 1, true));
    for (uint64_t index = 1; !got.err; index++) {
        struct log_store s = {.index = index, .data = blob_new(RANGE_BYTES), .done = rig_store_done, .arg = &got};
        memset(s.data->p, 1, RANGE_BYTES);
        log_store(r->log, &s);
        for (got.done = false; !got.done;) assert_true(rig_step(r));
        blob_unref(s.data);
    }
    assert_int_equal(got.err, -ENOSPC);
    assert_in_range(DATA_BYTES - sim_disk_used(r->disk), DATA_BYTES / 10 - r->cfg.segment_bytes, DATA_BYTES / 5);
    tear_down(&f);
}

/* ---- markers ---- */

static void test_an_older_copy_counts_only_for_what_it_has(void **state)
{
    for (int restarted = 0; restarted < 2; restarted++) {
        struct fixture f;
        set_up(&f, 15, "a");
        fill(&f, 16);
        struct sim_disk *old = copy_disk(&f, 0, 3);
        if (restarted) restart(&f, "a");
        fill(&f, 60);
        stop(&f, false);
        f.place[0].mounted = old;
        if (restarted) {
            f.place[1].mounted = f.disk[0];
            start(&f, "ab");
            assert_state(&f, 0, FOREIGN);
            assert_whole(&f);
            stop(&f, false);
        }
        start(&f, "a");
        run_s(&f, 2);
        assert_true(log_has(f.r->log, 1, f.r->sm.refs[1][0].off, f.r->sm.refs[1][0].len));
        assert_true(absent(&f, true) > 0);
        assert_whole(&f);
        restart(&f, "a");
        assert_whole(&f);
        tear_down(&f);
    }
}

static void test_a_foreign_store_is_left_alone(void **state)
{
    struct fixture owner;
    set_up(&owner, 16, "a");
    fill(&owner, 30);
    for (unsigned other_cluster = 0; other_cluster < 2; other_cluster++) {
        struct fixture f;
        set_up(&f, 17, "");
        stop(&f, false);
        sim_disk_wipe(f.r->disk);
        f.r->cfg.cluster_id += other_cluster;
        f.r->cfg.node_id += !other_cluster;
        sim_disk_free(f.disk[0]);
        f.place[0].mounted = f.disk[0] = sim_disk_clone(owner.disk[0], &f.r->clock.c, 1);
        sim_store_touch(&f.place[0], LOG_STORE_NEW);
        uint64_t digest = sim_disk_digest(f.disk[0]);
        start(&f, "a");
        fill(&f, 30);
        assert_state(&f, 0, FOREIGN);
        assert_int_equal(sim_disk_digest(f.disk[0]), digest);
        tear_down(&f);
    }
    tear_down(&owner);
}

static void test_the_list_and_a_marker_can_be_lost(void **state)
{
    struct fixture f;
    set_up(&f, 18, "ab");
    fill(&f, 60);
    stop(&f, false);
    assert_true(sim_disk_delete(f.r->disk, "stores"));
    start(&f, "ab");
    run_s(&f, 1);
    assert_whole(&f);
    assert_true(sim_disk_delete(f.disk[0], LOG_STORE_MARKER));
    run_s(&f, 3);
    assert_state(&f, 0, FAILED);
    sim_store_touch(&f.place[0], LOG_STORE_NEW);
    run_s(&f, 2);
    assert_state(&f, 0, OK);
    restart(&f, "ab");
    assert_whole(&f);
    tear_down(&f);
}

static void start_without_entries(struct fixture *f)
{
    struct rig *r = f->r;
    struct log_recovered recovered;
    struct buf why = {0};
    assert_int_equal(log_open(sim_disk_door(r->disk), &r->clock.c, &r->cfg, &r->log, &recovered, &why), 0);
    log_applied(r->log, 0);
    run_s(f, 3);
}

/* The snapshot brings no file data, so the stores have the only copy. */
static void receive_snapshot(struct fixture *f)
{
    struct rig *r = f->r;
    r->ckpt_index = 0;
    r->ckpt = log_ckpt_begin(r->log, r->sm.index, r->terms[r->sm.index], true);
    rig_snapshot_blocks(r, &r->sm, r->ckpt);
    rig_ckpt_commit(r);
    while (r->ckpt) assert_true(rig_step(r));
    rig_report_refs(r);
    log_applied(r->log, r->sm.index);
    run_s(f, 3);
}

static void test_stores_outlive_their_data_directory(void **state)
{
    struct fixture f;
    set_up(&f, 19, "ab");
    fill(&f, 60);
    stop(&f, false);
    sim_disk_wipe(f.r->disk);
    start_without_entries(&f);
    assert_state(&f, 0, SCANNING);
    receive_snapshot(&f);
    assert_state(&f, 0, OK);
    assert_in_range(absent(&f, true), 0, 8); /* those of the last log segment */
    assert_whole(&f);
    tear_down(&f);
}

/* ---- after `quorumfs recover` ---- */

/* Leaves the log closed. */
static void recover(struct fixture *f, uint64_t shared)
{
    log_inspect_stores(f->r->log, true);
    log_move_to_cluster(f->r->log, ++f->r->cfg.cluster_id, shared);
    run_s(f, 1);
    stop(f, false);
}

static void test_an_unlisted_store_returns_after_recoveries(void **state)
{
    struct fixture f;
    set_up(&f, 60, "a");
    fill(&f, 60);
    stop(&f, false);
    assert_true(sim_disk_delete(f.r->disk, "stores"));
    for (unsigned i = 0; i < LOG_FORMER_MAX; i++) {
        start(&f, "");
        assert_true(absent(&f, false) > 0);
        recover(&f, 0);
    }
    start(&f, "a");
    run_s(&f, 2);
    assert_state(&f, 0, OK);
    assert_whole(&f);
    recover(&f, 0);
    start(&f, "a");
    assert_whole(&f);
    tear_down(&f);
}

static void test_a_recovery_keeps_the_data_of_thin_entries(void **state)
{
    const struct ref fetched = {.off = 100, .len = ENTRY_BYTES};
    struct fixture f;
    set_up(&f, 61, "a");
    struct rig *r = f.r;
    fill(&f, 5);
    rig_append_version(r, r->term, 60, RAFT_THIN);
    run_s(&f, 1);
    rig_apply_to(r, r->last);
    log_live_add(r->log, r->last, fetched.len);
    uint64_t before = sim_disk_digest(f.disk[0]);
    store_range(r, r->last, fetched, 0);
    run_s(&f, 2);
    assert_int_not_equal(sim_disk_digest(f.disk[0]), before);
    recover(&f, 0);
    start(&f, "a");
    assert_true(log_has(r->log, r->last, fetched.off, fetched.len));
    tear_down(&f);
}

static void assert_has_up_to(struct fixture *f, uint64_t last)
{
    const struct rig *r = f->r;
    for (uint64_t i = 1; i <= r->sm.index; i++)
        for (const struct ref *ref = r->sm.refs[i]; ref < r->sm.refs[i] + RIG_REFS; ref++)
            if (ref->len) assert_int_equal(log_has(r->log, i, ref->off, ref->len), i <= last);
}

static void assert_lacks_after(struct fixture *f, uint64_t last)
{
    const struct rig *r = f->r;
    for (uint64_t i = last + 1; i <= r->sm.index; i++)
        for (const struct ref *ref = r->sm.refs[i]; ref < r->sm.refs[i] + RIG_REFS; ref++)
            assert_false(ref->len && log_has(r->log, i, ref->off, ref->len));
}

/* The node has lost its data directory, and has received nothing when it rejoins. A second recovery shares less. */
static void test_a_rejoined_store_gives_exactly_the_shared_entries(void **state)
{
    enum { SHARED = 30 };
    for (unsigned variant = 0; variant < 4; variant++) {
        bool is_listed = variant & 1, recovers_twice = variant & 2;
        struct fixture f;
        set_up(&f, 62, "a");
        struct rig *r = f.r;
        fill(&f, 2 * SHARED);
        stop(&f, false);
        sim_disk_wipe(r->disk);
        r->cfg.stores.n = is_listed;
        start_without_entries(&f);
        if (recovers_twice) {
            recover(&f, r->sm.index);
            start_without_entries(&f);
        }
        recover(&f, SHARED);
        r->cfg.stores.n = 1;
        uint64_t digest = sim_disk_digest(f.disk[0]);
        start_without_entries(&f);
        receive_snapshot(&f);
        assert_state(&f, 0, FAILED);
        assert_has_up_to(&f, SHARED);
        assert_int_equal(sim_disk_digest(f.disk[0]), digest); /* The later entries may be last copies. */

        sim_store_touch(&f.place[0], LOG_STORE_NEW);
        run_s(&f, 5);
        assert_state(&f, 0, OK);
        assert_has_up_to(&f, SHARED);
        tear_down(&f);
    }
}

static void test_discarded_entries_do_not_return(void **state)
{
    for (uint64_t shared = 10; shared < 50; shared++) {
        struct fixture f;
        set_up(&f, 63, "a");
        fill(&f, 60);
        stop(&f, false);
        sim_disk_wipe(f.r->disk);
        start_without_entries(&f);
        recover(&f, shared);
        for (unsigned scans = 0; scans < 2; scans++) {
            start_without_entries(&f);
            receive_snapshot(&f);
            if (scans == 0) sim_store_touch(&f.place[0], LOG_STORE_NEW);
            run_s(&f, 5);
            assert_state(&f, 0, OK);
            assert_has_up_to(&f, shared);
            stop(&f, false);
            sim_disk_wipe(f.r->disk);
        }
        start_without_entries(&f);
        tear_down(&f);
    }
}

static int note_newest(void *newest, const struct log_salvaged *part)
{
    *(uint64_t *)newest = max_u64(*(uint64_t *)newest, part->index);
    return 0;
}

/* The segments with the discarded entries still exist for a while after the marker has been rewritten. */
static void test_discarded_entries_do_not_return_after_a_power_cut(void **state)
{
    enum { SHARED = 30 };
    unsigned exposed = 0;
    for (unsigned variant = 0; variant < 2 * 100; variant++) {
        bool loses_data_directory = variant & 1;
        struct fixture f;
        set_up(&f, 65 + variant % 7, "a");
        struct rig *r = f.r;
        fill(&f, 2 * SHARED);
        stop(&f, false);
        sim_disk_wipe(r->disk);
        start_without_entries(&f);
        recover(&f, SHARED);
        start_without_entries(&f);
        receive_snapshot(&f);
        assert_state(&f, 0, FAILED);

        uint64_t newest = 0;
        sim_store_touch(&f.place[0], LOG_STORE_NEW);
        while (!r->log->stores.dirs->active) assert_true(rig_step(r));
        assert_int_equal(log_salvage(sim_disk_door(f.disk[0]), note_newest, &newest), 0);
        exposed += newest > SHARED;
        for (unsigned steps = variant / 2; steps; steps--) assert_true(rig_step(r));
        stop(&f, true);
        if (loses_data_directory) sim_disk_wipe(r->disk);
        start_without_entries(&f);
        if (loses_data_directory) receive_snapshot(&f); /* Some of the shared entries had moved there. */
        assert_state(&f, 0, OK);
        assert_lacks_after(&f, SHARED);
        if (!loses_data_directory) assert_has_up_to(&f, SHARED);
        tear_down(&f);
    }
    assert_true(exposed > 0);
}

static void count_segment(void *count, const char *name, uint64_t size)
{
    *(unsigned *)count += raft__store_file_number(name) != 0;
}

static unsigned count_segments(struct sim_disk *disk)
{
    unsigned count = 0;
    assert_int_equal(disk_list(sim_disk_door(disk), count_segment, &count), 0);
    return count;
}

/* The data directory is a copy from the same run of the node, so the store's generation matches. The file `new` is
 * left from a command that the operator ran before any warning. */
static void test_newer_writes_are_kept_until_the_operator_has_been_warned(void **state)
{
    for (unsigned has_early_request = 0; has_early_request < 2; has_early_request++) {
        struct fixture f;
        set_up(&f, 66, "a");
        struct rig *r = f.r;
        fill(&f, 30);
        struct sim_disk *older = sim_disk_clone(r->disk, &r->clock.c, 1);
        fill(&f, 30);
        stop(&f, false);
        sim_disk_free(r->disk);
        r->disk = older;
        unsigned segments = count_segments(f.disk[0]);
        r->cfg.stores.n = 0;
        start_without_entries(&f);
        recover(&f, 0);
        r->cfg.stores.n = 1;
        if (has_early_request) sim_store_touch(&f.place[0], LOG_STORE_NEW);
        for (unsigned starts = 0; starts < 2; starts++) {
            if (starts) stop(&f, false);
            start_without_entries(&f);
            run_s(&f, 15);
            assert_state(&f, 0, FAILED);
            const struct log_disk disk = disk_at(&f, 0);
            assert_non_null(strstr(disk.note, "newer writes"));
            assert_int_equal(disk.advice.step, DISK_STEP_ADD);
            assert_ptr_equal(disk.note + disk.advice.cause_bytes, strchr(disk.note, ';'));
            assert_ptr_equal(disk.note + disk.advice.command_at, strstr(disk.note, "quorumfs disk add /"));
            assert_int_equal(count_segments(f.disk[0]), segments);
        }
        sim_store_touch(&f.place[0], LOG_STORE_NEW);
        run_s(&f, 5);
        assert_state(&f, 0, OK);
        tear_down(&f);
    }
}

/* A copy from before the recovery is mounted by mistake, and its scan does not finish. */
static void test_the_horizon_of_a_copy_does_not_limit_its_original(void **state)
{
    struct fixture f;
    set_up(&f, 64, "a");
    fill(&f, 30);
    struct sim_disk *old = copy_disk(&f, 0, 3);
    recover(&f, 0);
    start(&f, "a");
    fill(&f, 60);
    f.place[0].mounted = old;
    for (unsigned i = 0; !f.r->log->stores.known[0]->horizon; i++) assert_true(i < 10000 && rig_step(f.r));
    raft__store_dir_detach(f.r->log->stores.dirs);
    f.place[0].mounted = f.disk[0];
    run_s(&f, 5);
    assert_state(&f, 0, OK);
    assert_whole(&f);
    tear_down(&f);
}

/* ---- retiring ---- */

static void test_stores_retire_down_to_none(void **state)
{
    struct fixture f;
    set_up(&f, 20, "ab");
    fill(&f, 100);
    for (unsigned i = 0; i < 2; i++) {
        sim_store_touch(&f.place[i], LOG_STORE_RETIRE);
        run_s(&f, 4);
        assert_state(&f, i, RETIRED);
        assert_int_equal(sim_disk_used(f.disk[i]), STORE_MARKER_PAGES * PAGE_BYTES);
        f.place[i].mounted = NULL;
        fill(&f, 20);
        assert_state(&f, i, RETIRED);
        assert_whole(&f);
    }
    restart(&f, "");
    assert_null(disk_at(&f, 0).path);
    assert_false(log_awaits_store(f.r->log));
    assert_whole(&f);
    tear_down(&f);
}

static void test_retiring_waits_for_room(void **state)
{
    struct fixture f;
    set_up(&f, 21, "ab");
    fill(&f, 150);
    sim_disk_capacity(f.r->disk, sim_disk_used(f.r->disk) + MIB);
    sim_disk_capacity(f.disk[1], sim_disk_used(f.disk[1]) + 128 * KIB);
    sim_store_touch(&f.place[0], LOG_STORE_RETIRE);
    run_s(&f, 4);
    assert_state(&f, 0, RETIRING);
    assert_non_null(strstr(disk_at(&f, 0).note, "no other disk has room for its data; run `quorumfs disk add DIR`"));
    assert_whole(&f);
    restart(&f, "abc");
    run_s(&f, 4);
    assert_state(&f, 0, RETIRED);
    assert_whole(&f);
    tear_down(&f);
}

static void test_a_lost_store_can_be_given_up(void **state)
{
    struct fixture f;
    set_up(&f, 22, "ab");
    fill(&f, 60);
    f.place[0].mounted = NULL;
    run_s(&f, 2);
    assert_true(log_awaits_store(f.r->log));
    sim_store_touch(&f.place[0], LOG_STORE_RETIRE);
    run_s(&f, 2);
    assert_state(&f, 0, RETIRED);
    assert_false(log_awaits_store(f.r->log));
    fill(&f, 10);
    f.place[0].mounted = f.disk[0];
    run_s(&f, 3);
    assert_whole(&f);
    tear_down(&f);
}

/* ---- changes while the log runs ---- */

static void add_place(struct fixture *f, unsigned place)
{
    log_store_add(f->r->log, (struct log_store_dir){paths[place], &f->place[place].door});
    run_s(f, 3);
    assert_state(f, place, OK);
}

static void test_stores_are_exchanged_without_a_restart(void **state)
{
    struct fixture f;
    set_up(&f, 23, "");
    fill(&f, 40);
    add_place(&f, 0);
    for (unsigned i = 0; i < LOG_STORES_MAX + 2; i++) {
        unsigned old = i % 2;
        assert_true(sim_disk_used(f.disk[old]) > 10 * ENTRY_BYTES);
        add_place(&f, !old);
        log_store_remove(f.r->log, paths[old]);
        assert_state(&f, old, OK);
        log_store_retire(f.r->log, paths[old], true);
        run_s(&f, 4);
        assert_state(&f, old, RETIRED);
        log_store_remove(f.r->log, paths[old]);
        assert_null(disk_at(&f, old).path);
        assert_whole(&f);
    }
    restart(&f, "a");
    run_s(&f, 3);
    assert_whole(&f);
    tear_down(&f);
}

static void test_a_store_that_vanishes_while_it_retires_is_awaited(void **state)
{
    struct fixture f;
    set_up(&f, 24, "ab");
    fill(&f, 60);
    log_store_retire(f.r->log, paths[0], true);
    f.place[0].mounted = NULL;
    run_s(&f, 3);
    assert_state(&f, 0, MISSING);
    assert_true(log_awaits_store(f.r->log));
    tear_down(&f);
}

static void test_files_are_grouped_on_their_way_to_a_store(void **state)
{
    struct fixture f;
    unsigned reversed = 0;
    set_up(&f, 25, "a");
    for (uint64_t i = 1; i <= 100; i++) log_note_file(f.r->log, i, 0, ENTRY_BYTES, 1 + i % 2);
    fill(&f, 100);
    for (uint64_t i = 1; i < 80; i += 2) {
        struct places *places = &f.r->log->places;
        struct place_at odd, even;
        assert_true(raft__place_seek(places, i, 0, &odd) && raft__place_seek(places, i + 1, 0, &even));
        const struct piece *a = raft__place_get(places, &odd), *b = raft__place_get(places, &even);
        reversed += a->seg == b->seg && a->pos > b->pos;
    }
    assert_in_range(reversed, 10, 40);
    assert_whole(&f);
    restart(&f, "a");
    assert_whole(&f);
    tear_down(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_data_of_an_existing_node_moves_to_the_emptiest_store),
        cmocka_unit_test(test_a_checkpoint_does_not_delay_a_new_store),
        cmocka_unit_test(test_a_new_store_counts_from_the_start),
        cmocka_unit_test(test_a_filesystem_counts_once),
        cmocka_unit_test(test_a_full_data_disk_delays_entries),
        cmocka_unit_test(test_stores_give_no_room_while_other_files_fill_the_data_disk),
        cmocka_unit_test(test_a_full_store_is_compacted),
        cmocka_unit_test(test_moves_leave_a_store_an_inode_for_compaction),
        cmocka_unit_test(test_a_crash_at_each_step_of_a_move),
        cmocka_unit_test(test_an_unmounted_disk_gives_its_data_back),
        cmocka_unit_test(test_dropped_data_that_returns_with_its_disk_survives_a_restart),
        cmocka_unit_test(test_a_bare_mount_point_never_becomes_a_store),
        cmocka_unit_test(test_forgetting_an_option_loses_nothing),
        cmocka_unit_test(test_disks_change_places),
        cmocka_unit_test(test_an_emptied_disk_is_refilled_and_replaced),
        cmocka_unit_test(test_a_dead_disk_is_refilled_and_forgotten),
        cmocka_unit_test(test_a_disk_that_dies_during_a_move_is_released),
        cmocka_unit_test(test_a_dead_disk_is_released_when_its_retained_data_dies),
        cmocka_unit_test(test_a_dead_disk_is_released_when_a_part_of_an_entry_is_deleted),
        cmocka_unit_test(test_a_dead_disk_with_fetched_data_of_the_trail_is_released),
        cmocka_unit_test(test_a_read_only_disk_is_evacuated),
        cmocka_unit_test(test_a_repaired_disk_is_used_again),
        cmocka_unit_test(test_each_write_error_of_a_move_is_survived),
        cmocka_unit_test(test_a_late_disk_leaves_the_buffer_of_an_abandoned_read_alone),
        cmocka_unit_test(test_a_hanging_disk_stalls_neither_the_log_nor_reads),
        cmocka_unit_test(test_intact_data_does_not_move_back_to_a_returning_disk),
        cmocka_unit_test(test_a_returning_disk_repairs_the_copies_that_replaced_it),
        cmocka_unit_test(test_a_bad_page_of_a_returning_disk_counts_once),
        cmocka_unit_test(test_a_damaged_disk_keeps_only_its_bad_pages),
        cmocka_unit_test(test_damage_is_never_called_a_lack_of_room),
        cmocka_unit_test(test_only_a_dead_disk_may_regain_its_data),
        cmocka_unit_test(test_a_scan_passes_bad_sectors),
        cmocka_unit_test(test_a_scan_passes_damaged_headers),
        cmocka_unit_test(test_an_unreadable_page_of_a_small_batch_costs_only_its_data),
        cmocka_unit_test(test_only_a_prompt_read_gives_up_on_a_slow_disk),
        cmocka_unit_test(test_fetched_data_does_not_fill_the_data_disk),
        cmocka_unit_test(test_a_node_without_its_stores_leaves_space_on_the_data_disk),
        cmocka_unit_test(test_a_snapshot_does_not_fill_the_data_disk),
        cmocka_unit_test(test_an_older_copy_counts_only_for_what_it_has),
        cmocka_unit_test(test_a_foreign_store_is_left_alone),
        cmocka_unit_test(test_the_list_and_a_marker_can_be_lost),
        cmocka_unit_test(test_stores_outlive_their_data_directory),
        cmocka_unit_test(test_an_unlisted_store_returns_after_recoveries),
        cmocka_unit_test(test_a_recovery_keeps_the_data_of_thin_entries),
        cmocka_unit_test(test_a_rejoined_store_gives_exactly_the_shared_entries),
        cmocka_unit_test(test_discarded_entries_do_not_return),
        cmocka_unit_test(test_discarded_entries_do_not_return_after_a_power_cut),
        cmocka_unit_test(test_newer_writes_are_kept_until_the_operator_has_been_warned),
        cmocka_unit_test(test_the_horizon_of_a_copy_does_not_limit_its_original),
        cmocka_unit_test(test_stores_are_exchanged_without_a_restart),
        cmocka_unit_test(test_a_store_that_vanishes_while_it_retires_is_awaited),
        cmocka_unit_test(test_files_are_grouped_on_their_way_to_a_store),
        cmocka_unit_test(test_stores_retire_down_to_none),
        cmocka_unit_test(test_retiring_waits_for_room),
        cmocka_unit_test(test_a_lost_store_can_be_given_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
