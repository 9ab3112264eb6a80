/* I/O errors at every ordinal, lying disks, full disks. A failed durable operation stops the log and nothing is written any
 * more; what was reported durable is there after a restart. A full disk stops nothing: the log says so early, what frees space
 * still runs, and with space it goes on. */
#include "tests/unit/raft/log_life.h"

static void small_act(struct rig *r)
{
    uint64_t k = prng_below(&r->rng, 100);
    if (k < 45) append_some(r);
    else if (k < 50) truncate_some(r);
    else if (k < 65) apply_some(r);
    else if (k < 70) change_hard(r);
    else if (k < 80) checkpoint(r);
    else rig_run(r, prng_between(&r->rng, 0, 4 * NS_PER_MS));
}

static struct rig *start(uint64_t seed)
{
    struct rig *r = rig_new(seed);
    r->cfg.spare_segments = 1;
    r->cfg.trail_bytes = 60000;
    assert_int_equal(rig_open(r), 0);
    return r;
}

/* One life with one fault. Returns false once the fault has not come any more. */
static bool life_with(enum sim_disk_fault what, unsigned op, uint64_t nth, const char *prefix, int err, bool fatal)
{
    struct rig *r = start(3);
    sim_disk_fault(r->disk, what, 1u << op, nth, err);
    sim_disk_fault_only(r->disk, prefix);
    for (int i = 0; i < 120 && !r->failed; i++) small_act(r);
    for (int i = 0; i < 50 && !r->failed; i++) rig_run(r, 20 * NS_PER_MS);
    bool came = !sim_disk_fault_due(r->disk);
    if (fatal) assert_int_equal(came, r->failed != 0);
    if (err == -ENOSPC) assert_int_equal(r->failed, 0);
    if (r->failed) {
        uint64_t writes = sim_disk_ops(r->disk, DISK_WRITE), durable = r->durable;
        while (sim_disk_pending(r->disk)) rig_step(r);          /* what was under way */
        writes = sim_disk_ops(r->disk, DISK_WRITE);
        append_some(r);
        change_hard(r);
        rig_run(r, NS_PER_S);
        assert_int_equal(sim_disk_ops(r->disk, DISK_WRITE), writes);
        assert_int_equal(r->durable, durable);
    }
    sim_disk_fault(r->disk, what, 0, 0, 0);
    sim_disk_crash(r->disk);
    log_close(r->log);
    r->log = NULL;
    assert_int_equal(rig_open(r), 0);       /* strict */
    rig_check_refs(r);
    rig_settle(r);
    assert_int_equal(r->durable, r->last);
    rig_free(r);
    return came;
}

static void every_ordinal_err(enum sim_disk_fault what, unsigned op, const char *prefix, int err, bool fatal)
{
    uint64_t n = 1;
    while (life_with(what, op, n, prefix, err, fatal)) n += n < 20 ? 1 : 3;
    print_message("%llu ordinals\n", (unsigned long long)n);
    assert_true(n > 1);
}

static void every_ordinal(enum sim_disk_fault what, unsigned op, const char *prefix, bool fatal)
{
    every_ordinal_err(what, op, prefix, -EIO, fatal);
}

static void test_write_error(void **state) { every_ordinal(SIM_DISK_ERROR, DISK_WRITE, NULL, true); }
static void test_short_write(void **state) { every_ordinal(SIM_DISK_SHORT, DISK_WRITE, NULL, true); }
static void test_sync_error(void **state) { every_ordinal(SIM_DISK_ERROR, DISK_SYNC, NULL, true); }
static void test_rename_error(void **state) { every_ordinal(SIM_DISK_ERROR, DISK_RENAME, NULL, true); }
static void test_write_without_space(void **state) { every_ordinal_err(SIM_DISK_ERROR, DISK_WRITE, NULL, -ENOSPC, false); }
static void test_payload_sync_without_space(void **state) { every_ordinal_err(SIM_DISK_ERROR, DISK_SYNC, "pay-", -ENOSPC, false); }
/* A full disk may have no block for the directory, which a new name can need. (The log failed, and the node stopped.) */
static void test_rename_without_space(void **state) { every_ordinal_err(SIM_DISK_ERROR, DISK_RENAME, NULL, -ENOSPC, false); }
/* Some filesystems find out only now that a file has no space. (That was taken for a disk that fails, too.) */
static void test_sync_without_space(void **state) { every_ordinal_err(SIM_DISK_ERROR, DISK_SYNC, CKPT_TMP, -ENOSPC, false); }
static void test_segment_error(void **state) { every_ordinal(SIM_DISK_ERROR, DISK_ALLOC, "seg-", true); }
static void test_spare_error(void **state) { every_ordinal(SIM_DISK_ERROR, DISK_ALLOC, "free-", false); }
static void test_remove_error(void **state) { every_ordinal(SIM_DISK_ERROR, DISK_REMOVE, NULL, false); }

/* A disk that says a log write is done though it is not, or did it elsewhere. */
static bool lied_to(enum sim_disk_fault what, uint64_t nth)
{
    struct rig *r = start(4);
    sim_disk_fault(r->disk, what, 1u << DISK_WRITE, nth, 0);
    sim_disk_fault_only(r->disk, "seg-");
    for (int i = 0; i < 100; i++) small_act(r);
    if (r->ckpt && !r->ckpt_committing) rig_ckpt_commit(r);
    rig_settle(r);
    bool came = !sim_disk_fault_due(r->disk);
    uint64_t durable = r->durable;
    sim_disk_kill(r->disk);
    log_close(r->log);
    r->log = NULL;
    r->strict = !came;
    assert_int_equal(rig_open(r), 0);
    if (!r->rec.damaged) RIG_CHECK(r, nth, r->rec.raft.last >= durable);
    rig_check_entries(r, r->log, &r->rec, true);
    rig_check_refs(r);
    rig_free(r);
    return came;
}

static void test_lost_write(void **state)
{
    for (uint64_t n = 1; lied_to(SIM_DISK_LOST, n);) n++;
}

static void test_misdirected_write(void **state)
{
    for (uint64_t n = 1; lied_to(SIM_DISK_MISDIRECT, n);) n++;
}

/* ---- full ---- */

static void forget_refs(struct rig *r, uint64_t upto)
{
    for (uint64_t i = 1; i <= upto; i++)
        for (int k = 0; k < RIG_REFS; k++)
            if (r->sm.refs[i][k].len) ref_set(r, &r->sm, i, k, (struct ref){0, 0});
}

static void checkpoint_now(struct rig *r)
{
    if (rig_ckpt_start(r)) rig_ckpt_commit(r);
    for (int i = 0; i < 200 && r->ckpt; i++) rig_run(r, NS_PER_MS);
}

static int plenty(struct disk *d, struct disk_usage *out)
{
    *out = (struct disk_usage){1ull << 40, 1ull << 40, UINT64_MAX, 0};
    return 0;
}

/* By quota: the filesystem tells of plenty of space, and gives none. */
static void fill_and_free(uint64_t seed, bool quota)
{
    struct rig *r = rig_new(seed);
    struct disk *door = sim_disk_door(r->disk);
    struct disk_ops ops = *door->ops;
    if (quota) ops.space = plenty;
    door->ops = &ops;
    r->cfg.spare_segments = 2;
    r->cfg.trail_bytes = 50000;
    r->cfg.compact_live_percent = 60;
    r->no_kills = true;
    sim_disk_capacity(r->disk, 2 * MIB);
    assert_int_equal(rig_open(r), 0);
    for (int round = 0; round < 3; round++) {
        for (int i = 0; i < 1000 && !log_disk_full(r->log); i++) {
            rig_append_version(r, r->term, 20000, RAFT_COMMAND);
            rig_apply_to(r, r->last);
            rig_run(r, 5 * NS_PER_MS);
            if (i % 10 == 9) checkpoint_now(r);
        }
        assert_true(log_disk_full(r->log));
        int rounds = 0;
        for (uint64_t gone = 0; log_disk_full(r->log) && rounds < 500; rounds++) {
            gone = min_u64(gone + 5, r->sm.index);
            forget_refs(r, gone);               /* a deletion: a small entry */
            rig_append_version(r, r->term, 60, RAFT_COMMAND);
            rig_apply_to(r, r->last);
            rig_run(r, 10 * NS_PER_MS);
            if (rounds % 5 == 4) checkpoint_now(r);
            assert_int_equal(r->failed, 0);
        }
        assert_false(log_disk_full(r->log));
        rig_settle(r);
        assert_int_equal(r->durable, r->last);
        rig_check_refs(r);
    }
    rig_free(r);
}

static void test_disk_full(void **state) { fill_and_free(12, false); }

static void test_quota(void **state)
{
    for (uint64_t seed = 1; seed <= 20; seed++) fill_and_free(seed, true);
}

static void quota_is_reached(struct rig *r)
{
    if (r->log->making && r->log->nspares >= 4) sim_disk_capacity(r->disk, sim_disk_used(r->disk));
}

/* A spare is denied by quota while segments that were freed become spares, more than are needed. Once there is space again
 * that is noticed, though no spare is wanted. */
static void test_denied_with_many_spares(void **state)
{
    struct rig *r = rig_new(5);
    struct disk *door = sim_disk_door(r->disk);
    struct disk_ops ops = *door->ops;
    ops.space = plenty;
    door->ops = &ops;
    r->cfg.spare_segments = 2;
    r->cfg.spare_keep = 10;
    r->cfg.trail_bytes = 50000;
    r->cfg.compact_live_percent = 50;
    assert_int_equal(rig_open(r), 0);
    r->each_step = quota_is_reached;
    sim_disk_slow(r->disk, 10); /* making a segment takes as long as one of 16 MiB */
    for (int i = 0; i < 9000 && !log_disk_full(r->log); i++) {
        rig_append_version(r, r->term, 200, RAFT_COMMAND);
        rig_apply_to(r, r->last);
        if (r->last > 100) forget_refs(r, r->last - 50);
        rig_run(r, 8 * NS_PER_MS);
        if (i % 300 == 299 && rig_ckpt_start(r)) rig_ckpt_commit(r);
    }
    assert_true(log_disk_full(r->log));
    assert_in_range(r->log->nspares, r->cfg.spare_segments + 2, 100);
    r->each_step = NULL;
    sim_disk_capacity(r->disk, 0);
    rig_run(r, 5 * NS_PER_S);
    assert_false(log_disk_full(r->log));
    rig_free(r);
}

/* Nothing is left, not even a reserve: entries wait, and go on when there is space. */
static void test_no_space_at_all(void **state)
{
    struct rig *r = rig_new(13);
    r->cfg.spare_segments = 1;
    assert_int_equal(rig_open(r), 0);
    rig_run(r, 50 * NS_PER_MS);
    sim_disk_capacity(r->disk, sim_disk_used(r->disk));
    for (int i = 0; i < 30; i++) rig_append_version(r, 1, 9000, RAFT_COMMAND);
    rig_run(r, 2 * NS_PER_S);
    assert_true(log_disk_full(r->log));
    assert_int_equal(r->failed, 0);
    assert_true(r->durable < r->last);
    uint64_t was = r->durable;
    change_hard(r);
    rig_run(r, 50 * NS_PER_MS);
    assert_int_equal(r->hard_durable.term, r->hard.term);           /* votes need no space */
    struct sim_disk *copy = sim_disk_clone(r->disk, &r->clock.c, 1);
    sim_disk_free(copy);
    sim_disk_capacity(r->disk, 0);
    rig_settle(r);
    assert_true(was < r->durable);
    assert_int_equal(r->durable, r->last);
    rig_run(r, 2 * NS_PER_S);                                       /* the reserve is made again */
    assert_false(log_disk_full(r->log));
    rig_free(r);
}

/* Entries of `len` bytes, each a batch and durable without delay, until the log has begun `segments` more segments. Returns how
 * many of these were spares. */
static uint64_t spares_taken(struct rig *r, uint32_t len, unsigned segments)
{
    uint64_t renames = sim_disk_ops(r->disk, DISK_RENAME);
    while (segments) {
        uint64_t seg = r->log->w.dur_seg;
        rig_append_version(r, r->term, len, RAFT_COMMAND);
        rig_run(r, RETRY_NS / 4);
        assert_int_equal(r->durable, r->last);
        segments -= r->log->w.dur_seg != seg;
    }
    return sim_disk_ops(r->disk, DISK_RENAME) - renames;
}

/* Each spare that is taken is made anew, of zeros. Large batches leave them to small ones, until there is no other space. */
static void test_large_batches_leave_the_spares(void **state)
{
    struct rig *r = rig_new(15);
    struct disk *door = sim_disk_door(r->disk);
    struct disk_ops ops = *door->ops;
    ops.space = plenty;
    door->ops = &ops;
    r->cfg.segment_bytes = MIB;
    r->cfg.spare_segments = 2;
    assert_int_equal(rig_open(r), 0);
    rig_settle(r);
    spares_taken(r, 300000, 3);
    assert_int_equal(spares_taken(r, 300000, 5), 0);
    spares_taken(r, 20000, 1);
    assert_int_equal(spares_taken(r, 20000, 3), 3);
    spares_taken(r, 300000, 3);
    sim_disk_capacity(r->disk, sim_disk_used(r->disk));
    assert_int_equal(spares_taken(r, 300000, 2), 2);
    sim_disk_crash(r->disk);
    log_close(r->log);
    assert_int_equal(rig_open(r), 0);
    rig_free(r);
}

static void count_line(void *arg, enum trace_level level, const char *text) { ++*(unsigned *)arg; }

/* That there is no space is said once, not at each try: the disk may stay full for days, and what is said lies on it, too. */
static void test_full_is_said_once(void **state)
{
    for (int quota = 0; quota < 2; quota++) {
        struct rig *r = rig_new(13);
        struct disk *door = sim_disk_door(r->disk);
        struct disk_ops ops = *door->ops;
        unsigned lines = 0;
        struct trace tr = {TRACE_WARN, count_line, &lines};
        if (quota) ops.space = plenty;
        door->ops = &ops;
        r->cfg.trace = &tr;
        r->cfg.spare_segments = 1;
        assert_int_equal(rig_open(r), 0);
        rig_run(r, 50 * NS_PER_MS);
        for (unsigned times = 1; times < 3; times++) {
            sim_disk_capacity(r->disk, sim_disk_used(r->disk));
            for (int i = 0; i < 30; i++) rig_append_version(r, 1, 9000, RAFT_COMMAND);
            rig_run(r, 600 * NS_PER_S);
            assert_true(r->durable < r->last);
            assert_in_range(lines, times, 2 * times);
            sim_disk_capacity(r->disk, 0);
            rig_run(r, 10 * NS_PER_S);
            assert_int_equal(r->durable, r->last);
        }
        rig_free(r);
    }
}

/* A checkpoint that does not fit fails alone. */
static void test_checkpoint_without_space(void **state)
{
    struct rig *r = rig_new(14);
    r->cfg.spare_segments = 0; /* Such a log reserves nothing. */
    assert_int_equal(rig_open(r), 0);
    for (int i = 0; i < 20; i++) append_some(r);
    rig_settle(r);
    rig_apply_to(r, r->last);
    sim_disk_capacity(r->disk, sim_disk_used(r->disk) + 2 * PAGE_BYTES);
    r->ckpt_failed = false;
    checkpoint_now(r);
    rig_settle(r);
    assert_true(r->ckpt_failed);
    assert_int_equal(r->ckpt_index, 0);
    assert_int_equal(r->failed, 0);
    sim_disk_capacity(r->disk, 0);
    checkpoint_now(r);
    assert_int_equal(r->ckpt_index, r->sm.index);
    sim_disk_crash(r->disk);
    log_close(r->log);
    assert_int_equal(rig_open(r), 0);
    rig_check_refs(r);
    rig_free(r);
}

static int store_range(struct rig *r, uint64_t index, struct ref ref)
{
    struct bytes_got got = {0};
    struct log_store s = {.index = index, .off = ref.off, .data = blob_new(ref.len), .done = rig_store_done, .arg = &got};
    content(index, r->terms[index], ref.off, ref.len, s.data->p);
    ref_set(r, &r->sm, index, 0, ref);
    log_store(r->log, &s);
    blob_unref(s.data);
    while (!got.done) assert_true(rig_step(r));
    return got.err;
}

/* As with thin entries, the ranges lie beyond the bytes that the log has. */
static void test_fetched_data_leaves_space_for_a_checkpoint(void **state)
{
    const struct ref absent = {.off = 1000, .len = 20000};
    struct rig *r = rig_new(15);
    r->cfg.spare_segments = 2;
    assert_int_equal(rig_open(r), 0);
    for (int i = 0; i < 40; i++) rig_append_version(r, r->term, 60, RAFT_COMMAND);
    rig_settle(r);
    rig_apply_to(r, 39);
    checkpoint_now(r);
    rig_settle(r);
    rig_apply_to(r, 40);
    sim_disk_capacity(r->disk, sim_disk_used(r->disk) + 3 * r->cfg.segment_bytes + PAGE_BYTES);
    uint64_t index = 1;
    while (index < r->last && store_range(r, index, absent) == 0) index++;
    assert_in_range(index, 6, r->last - 1);
    checkpoint_now(r);
    rig_settle(r);
    assert_int_equal(r->ckpt_index, r->last);
    assert_int_equal(raft__spares_ready(r->log), r->cfg.spare_segments);
    assert_int_equal(store_range(r, index, absent), -ENOSPC);
    assert_int_equal(store_range(r, 1, absent), 0); /* It replaces bytes, as the repair of damage does. */
    rig_free(r);
}

/* `recover` opens a log without a number of spares. The node needs them afterwards. */
static void test_log_that_makes_no_spares_keeps_those_it_finds(void **state)
{
    struct rig *r = rig_new(15);
    r->cfg.spare_segments = 2;
    assert_int_equal(rig_open(r), 0);
    rig_append_version(r, r->term, 60, RAFT_COMMAND);
    rig_settle(r);
    assert_int_equal(raft__spares_ready(r->log), 2);
    log_close(r->log);
    sim_disk_capacity(r->disk, sim_disk_used(r->disk));
    r->cfg.spare_segments = 0;
    assert_int_equal(rig_open(r), 0);
    rig_append_version(r, r->term, 60, RAFT_COMMAND);
    rig_run(r, 5 * NS_PER_S);
    assert_int_equal(raft__spares_ready(r->log), 2);
    rig_free(r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_write_error),   cmocka_unit_test(test_short_write),       cmocka_unit_test(test_sync_error),
        cmocka_unit_test(test_rename_error),  cmocka_unit_test(test_segment_error),     cmocka_unit_test(test_spare_error),
        cmocka_unit_test(test_sync_without_space),
        cmocka_unit_test(test_write_without_space),
        cmocka_unit_test(test_payload_sync_without_space),
        cmocka_unit_test(test_rename_without_space), cmocka_unit_test(test_full_is_said_once),
        cmocka_unit_test(test_remove_error),  cmocka_unit_test(test_lost_write),        cmocka_unit_test(test_misdirected_write),
        cmocka_unit_test(test_disk_full),     cmocka_unit_test(test_no_space_at_all),   cmocka_unit_test(test_checkpoint_without_space),
        cmocka_unit_test(test_quota),         cmocka_unit_test(test_denied_with_many_spares),
        cmocka_unit_test(test_large_batches_leave_the_spares),
        cmocka_unit_test(test_fetched_data_leaves_space_for_a_checkpoint),
        cmocka_unit_test(test_log_that_makes_no_spares_keeps_those_it_finds),
    };
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
