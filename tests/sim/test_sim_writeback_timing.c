/* Write-back over slow links and through pauses, its timestamps, and its lookups in contended directories. */
#include "tests/sim/writeback_scene.h"

#include <stdio.h>
#include <stdlib.h>

#include "sim/check_log.h"

#define SLOW_LINK 87500u /* bytes per second: 700 kbit/s */

/* ---- silence ---- */

static struct kv_op big_write(uint64_t ino, size_t bytes)
{
    static const uint8_t zeros[MIB];
    return (struct kv_op){.code = KV_WRITE, .ino = ino, .flags = 1, .data = slice_of(zeros, bytes)};
}

static void recall_over_a_slow_link(size_t write_bytes)
{
    struct scene s;
    start(&s);
    sim_limit_machine(s.r.cluster->net, s.r.a.proc, SLOW_LINK, 0);
    uint64_t until = sim_now(s.r.cluster->world) + 30 * NS_PER_S;
    for (unsigned tick = 0; sim_now(s.r.cluster->world) < until; tick++) {
        for (unsigned i = 0; i < 1000 && !s.r.a.busy; i++) rig_begin(&s.r.a, big_write(s.file, write_bytes));
        if (tick % 500 == 50) {
            assert_false(s.r.kv.busy);
            assert_in_range(s.r.kv.took_ns * (tick > 50), 0, 1200 * NS_PER_MS);
            rig_begin(&s.r.kv, named(KV_READDIR, s.dir, ""));
        }
        sim_sleep(s.r.cluster, 10);
    }
    assert_int_equal(rig_finish(&s.r.a), 0);
    assert_int_equal(rig_call(&s.r.a, SYNC), 0);
    assert_counts(&s, 0, 0);
    assert_true(sim_machine_sent(s.r.cluster->net, s.r.a.proc) > 25ULL * SLOW_LINK);
    rig_stop(&s.r);
}

static void a_recall_over_a_slow_link_takes_about_a_second(void **state)
{
    recall_over_a_slow_link((size_t)4 * KIB);
    recall_over_a_slow_link(MIB);
}

/* The link becomes slow after the mount has learned that it is fast. */
static void a_chunk_that_is_arriving_is_not_silence(void **state)
{
    struct scene s;
    start(&s);
    assert_int_equal(rig_call(&s.r.a, big_write(s.file, MIB)), 0);
    rig_append(&s.r.a, s.file, "x");
    assert_int_equal(rig_call(&s.r.a, SYNC), 0);
    sim_limit_machine(s.r.cluster->net, s.r.a.proc, SLOW_LINK / 2, 0);
    locally(&s.r.a, big_write(s.file, MIB));
    assert_int_equal(rig_call(&s.r.kv, named(KV_LOOKUP, s.dir, "f")), 0);
    assert_true(s.r.kv.took_ns > 20 * NS_PER_S);
    assert_true(s.r.kv.reply.attr.size > 2ULL * MIB);
    rig_stop(&s.r);
}

static void a_mount_that_only_pings_is_revoked(void **state)
{
    struct scene s;
    start(&s);
    cut(&s.r.a, false, true);
    sim_reset(s.r.cluster->net, s.r.a.proc, s.r.a.proc);
    assert_string_equal(rig_get(&s.r.kv, "d/f"), "synced");
    assert_in_range(s.r.kv.took_ns, 9 * NS_PER_S, 11 * NS_PER_S);
    rig_stop(&s.r);
}

static void pause_nodes(struct rig *r, bool paused)
{
    for (unsigned i = 0; i < r->cluster->opt.n; i++) sim_pause(r->cluster->world, i, paused);
}

static void a_pause_of_the_leader_is_not_the_silence_of_a_mount(void **state)
{
    struct scene s;
    start(&s);
    append_locally(&s.r.a, s.file, "+dirty");
    int leader = sim_leader(s.r.cluster);
    rig_pause(&s.r.a, true);
    rig_begin(&s.r.kv, named(KV_GET, 0, "d/f"));
    sim_sleep(s.r.cluster, 400);
    pause_nodes(&s.r, true);
    rig_pause(&s.r.kv, true);
    sim_sleep(s.r.cluster, 11000);
    pause_nodes(&s.r, false);
    rig_pause(&s.r.kv, false);
    sim_sleep(s.r.cluster, 5000);
    rig_pause(&s.r.a, false);
    assert_int_equal(rig_finish(&s.r.kv), 0);
    assert_string_equal((const char *)s.r.kv.data.p, "synced+dirty");
    assert_int_equal(sim_leader(s.r.cluster), leader);
    rig_stop(&s.r);
}

/* ---- times and lookups ---- */

/* A renewal waits in the paused mount's socket, so its time is old when the mount reads it. */
static void times_after_a_pause(int64_t clock_error)
{
    struct scene s;
    start(&s);
    uint64_t stamp = rig_make(&s.r.kv, FS_ROOT_INO, "stamp", S_IFREG);
    sim_wall_offset(s.r.cluster->world, s.r.a.proc, clock_error);
    for (unsigned round = 0; round < 10; round++) {
        rig_append(&s.r.a, s.file, "x");
        sim_sleep(s.r.cluster, 150);
        rig_pause(&s.r.a, true);
        sim_sleep(s.r.cluster, 400);
        rig_append(&s.r.kv, stamp, "x");
        rig_pause(&s.r.a, false);
        sim_sleep(s.r.cluster, 1);
        append_locally(&s.r.a, s.file, "x");
        assert_true(s.r.a.reply.attr.mtime > s.r.kv.reply.attr.mtime);
        rig_append(&s.r.kv, stamp, "x");
        assert_true(s.r.kv.reply.attr.mtime > s.r.a.reply.attr.mtime);
    }
    rig_stop(&s.r);
}

static void times_never_run_backwards(void **state)
{
    times_after_a_pause(0);
    times_after_a_pause(200 * (int64_t)NS_PER_MS);
    times_after_a_pause(-3600 * (int64_t)NS_PER_S);
}

static void a_busy_ancestor_costs_no_commits(void **state)
{
    enum { FILES = 300 };
    struct scene s;
    char name[16];
    start(&s);
    for (unsigned i = 0; i < 2; i++) {
        rig_warm(&s.r.a, FS_ROOT_INO, "d");
        rig_put(&s.r.kv, i ? "lock" : "other lock", "");
        sim_sleep(s.r.cluster, i ? 0 : 1100);
    }
    uint64_t commits = sim_applied_last(s.r.cluster->checks);
    for (unsigned i = 0; i < FILES; i++) {
        assert_int_equal(rig_call(&s.r.a, named(KV_LOOKUP, FS_ROOT_INO, "d")), 0);
        assert_true(s.r.a.took_ns > 0);
        assert_int_equal(s.r.a.reply.attr.size, 1 + i);
        snprintf(name, sizeof name, "%u", i);
        rig_make(&s.r.a, s.dir, name, S_IFREG);
    }
    assert_in_range(sim_applied_last(s.r.cluster->checks) - commits, 1, FILES / 10);
    rig_stop(&s.r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_recall_over_a_slow_link_takes_about_a_second),
        cmocka_unit_test(a_chunk_that_is_arriving_is_not_silence),
        cmocka_unit_test(a_mount_that_only_pings_is_revoked),
        cmocka_unit_test(a_pause_of_the_leader_is_not_the_silence_of_a_mount),
        cmocka_unit_test(times_never_run_backwards),
        cmocka_unit_test(a_busy_ancestor_costs_no_commits),
    };
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
