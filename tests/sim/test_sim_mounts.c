/* Random runs of caching mounts under faults. sim/mounts/check.c judges each of them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "sim/mounts/mounts.h"
#include "sim/codec.h"

#define SEEDS 500u

static struct sim_sums sums;
static struct sim_mount_sums seen;

static void run_seed(uint64_t seed)
{
    struct sim_swarm swarm;
    sim_swarm_draw(seed, NULL, 0, &swarm);
    sim_mounts_run(&swarm, &sums, &seen);
}

static void random_runs(void **state)
{
    sim_seeds(50, SEEDS, run_seed);
    if (sums.runs < SEEDS / 10) return; /* A replayed seed need not contain every fault. */
    assert_true(seen.hits && seen.kernel_hits && seen.local_changes && seen.recalls && seen.conflicts);
    assert_true(seen.local_bytes && seen.follower_bytes && seen.fallbacks);
    assert_true(seen.fetched_pages && seen.confirmed_pages && seen.short_listings && seen.merged_writes);
    assert_true(seen.staged_bytes && seen.stage_fallbacks);
    assert_true(seen.crashes && seen.pauses && seen.partitions && seen.cancellations);
    assert_true(seen.lost_changes && seen.reported_losses && seen.rescued_files);
    assert_true(seen.late_changes && seen.late_in_new_session);
    assert_true(sums.crashes && sums.snapshots);
}

static void earlier_levels(void **state)
{
    if (getenv("QFS_SEED")) return; /* random_runs() has replayed it. */
    for (unsigned i = 0; i < 3; i++) {
        unsigned long long seed = SIM_FEATURE_SEEDS + i * SIM_EARLIER_LEVEL_EVERY;
        sim_report_begin(seed, NULL, "QFS_SEED=%llu QFS_TRACE=1 %s", seed, program_invocation_name);
        run_seed(seed);
    }
}

static void runs_with_entries(void **state)
{
    if (getenv("QFS_SEED")) return;
    for (unsigned long long seed = SIM_ENTRY_SEEDS + 1; seed < SIM_ENTRY_SEEDS + 40; seed += SIM_EARLIER_LEVEL_EVERY) {
        sim_report_begin(seed, NULL, "QFS_SEED=%llu QFS_TRACE=1 %s", seed, program_invocation_name);
        run_seed(seed);
    }
    assert_true(seen.entry_wakes && seen.expired_sessions);
}

static void runs_with_watchers(void **state)
{
    if (getenv("QFS_SEED")) return;
    seen = (struct sim_mount_sums){0};
    for (unsigned long long seed = SIM_WATCHED_SEEDS; seed < SIM_WATCHED_SEEDS + 12 * SIM_WATCHED_EVERY; seed++) {
        if (seed % SIM_WATCHED_EVERY) continue;
        sim_report_begin(seed, NULL, "QFS_SEED=%llu QFS_TRACE=1 %s", seed, program_invocation_name);
        run_seed(seed);
    }
    assert_true(seen.local_changes && seen.recalls && seen.conflicts && seen.injured_watchers);
    assert_true(seen.crashes && seen.pauses && seen.partitions);
}

static void runs_with_compression(void **state)
{
    if (getenv("QFS_SEED")) return;
    for (unsigned long long seed = SIM_COMPRESSION_SEEDS; seed < SIM_COMPRESSION_SEEDS + 12; seed++) {
        sim_report_begin(seed, NULL, "QFS_SEED=%llu QFS_TRACE=1 %s", seed, program_invocation_name);
        if (sim_compresses(seed)) run_seed(seed);
    }
    assert_true(sim_expanded_blocks() > 0);
}

/* The seeds that remain must contain every fault that their test asserts. */
static unsigned half_if_sampled(unsigned seeds) { return sim_seed_count(seeds) < seeds ? seeds / 2 : seeds; }

static void runs_with_walks(void **state)
{
    if (getenv("QFS_SEED")) return;
    seen = (struct sim_mount_sums){0};
    for (unsigned i = 0; i < half_if_sampled(30); i++) {
        unsigned long long seed = SIM_WALK_SEEDS + 1 + i * SIM_WATCHED_EVERY;
        sim_report_begin(seed, NULL, "QFS_SEED=%llu QFS_TRACE=1 %s", seed, program_invocation_name);
        run_seed(seed);
    }
    assert_true(seen.passage_hits && seen.local_changes && seen.injured_passers && seen.displacements);
    assert_true(seen.crashes && seen.pauses && seen.partitions && seen.upgrades);
}

static void walks_without_faults_need_no_timer(void **state)
{
    if (getenv("QFS_SEED")) return;
    seen = (struct sim_mount_sums){0};
    for (unsigned i = 0; i < half_if_sampled(12); i++) {
        const unsigned long long seed = SIM_WALK_SEEDS + 1 + i * SIM_WATCHED_EVERY;
        struct sim_swarm swarm;
        sim_report_begin(seed, NULL, "QFS_ONLY=%s QFS_TRACE=1 %s", __func__, program_invocation_name);
        sim_swarm_draw(seed, &(sim_fault_set){0}, 0, &swarm);
        sim_mounts_run(&swarm, &sums, &seen);
    }
    assert_true(seen.passage_hits && seen.expiries && seen.stale_under_lock);
}

static void runs_with_a_volume_that_writes_back(void **state)
{
    if (getenv("QFS_SEED")) return;
    seen = (struct sim_mount_sums){0};
    for (unsigned i = 0; i < sim_seed_count(90) || i < 9; i++) {
        const unsigned long long seed = SIM_BORDER_SEEDS + 2 + i * SIM_WATCHED_EVERY;
        sim_report_begin(seed, NULL, "QFS_SEED=%llu QFS_TRACE=1 %s", seed, program_invocation_name);
        if (seed % SIM_EARLIER_LEVEL_EVERY) run_seed(seed);
    }
    assert_true(seen.local_changes && seen.options_turned_off && seen.crashes && seen.partitions);
    assert_true(seen.lost_changes && seen.reported_losses && seen.spared_calls);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(random_runs),
                                       cmocka_unit_test(earlier_levels),
                                       cmocka_unit_test(runs_with_entries),
                                       cmocka_unit_test(runs_with_watchers),
                                       cmocka_unit_test(runs_with_compression),
                                       cmocka_unit_test(runs_with_walks),
                                       cmocka_unit_test(runs_with_a_volume_that_writes_back),
                                       cmocka_unit_test(walks_without_faults_need_no_timer)};
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
