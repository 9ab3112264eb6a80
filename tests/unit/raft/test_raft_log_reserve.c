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

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_larger_second_file_does_not_replace_the_first)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
