/* A log on a full disk keeps two files that can take its checkpoints, as long as the state is within its limit. */
#include "tests/unit/raft/log_rig.h"

static void grow_state(struct rig *r, uint64_t bytes)
{
    log_ckpt_state(r->log, bytes);
    rig_run(r, 50 * NS_PER_MS);
}

/* The files grow one after the other, so a state that grows meanwhile makes the second one larger. */
static void test_a_larger_second_file_does_not_replace_the_first(void **state)
{
    struct rig *r = rig_new(1);
    r->cfg.spare_segments = 2;
    assert_int_equal(rig_open(r), 0);
    rig_settle(r);
    uint64_t bytes = 400 * KIB;
    log_ckpt_state(r->log, bytes);
    while (!r->log->reserve.growing) assert_true(rig_step(r));
    grow_state(r, bytes += 16 * KIB);
    raft__space_check(r->log);
    rig_settle(r);
    uint64_t first = sim_disk_size(r->disk, CKPT_TMP), second = sim_disk_size(r->disk, CKPT_NEXT);
    assert_true(bytes < first && first < second);

    sim_disk_exhaust(r->disk, true);
    while (bytes + KIB < raft__reserve_state_limit(r->log, true)) grow_state(r, bytes += KIB);
    assert_int_equal(sim_disk_size(r->disk, CKPT_TMP) + sim_disk_size(r->disk, CKPT_NEXT), first + second);
    assert_false(raft__reserve_ready(r->log));
    rig_free(r);
}

/* Returns a log whose disk is full, which has one spare, and whose segments are about two thirds live. */
static struct rig *exhausted_with_dense_segments(void)
{
    enum { ENTRIES = 200, ENTRY_BYTES = 12000, LIVE_BYTES = 8000 };
    struct rig *r = rig_new(1);
    r->cfg.spare_segments = 1;
    r->cfg.trail_bytes = 1;
    r->cfg.compact_live_percent = 50;
    r->no_kills = true;
    sim_disk_capacity(r->disk, 64 * MIB);
    assert_int_equal(rig_open(r), 0);
    for (uint64_t i = 1; i <= ENTRIES; i++) {
        rig_append_version(r, r->term, ENTRY_BYTES, RAFT_COMMAND);
        rig_settle(r);
        rig_apply_to(r, i);
        for (int k = 0; k < RIG_REFS; k++) ref_set(r, &r->sm, i, k, (struct ref){0, k ? 0 : LIVE_BYTES});
    }
    assert_true(rig_ckpt_start(r));
    rig_ckpt_commit(r);
    rig_settle(r);
    sim_disk_occupy(r->disk, sim_disk_room(r->disk));
    assert_int_equal(raft__spares_ready(r->log), 1);
    return r;
}

static void test_dense_segments_are_compacted_with_the_last_spare(void **state)
{
    struct rig *r = exhausted_with_dense_segments();
    raft__space_check(r->log);
    rig_run(r, 5 * NS_PER_S);
    assert_true(log_room(r->log) > 0);
    assert_int_equal(raft__spares_ready(r->log), 1);
    rig_check_refs(r);
    rig_free(r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_larger_second_file_does_not_replace_the_first),
                                       cmocka_unit_test(test_dense_segments_are_compacted_with_the_last_spare)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
