/* test_kv_last_day.c - which snapshot keeps a day of history, for how long, and under which stored settings. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "kv/store/snapshots/last_day.h"
#include "kv/store/snapshots/named.h"
#include "kv/store/store.h"

#define HOUR_S   UINT64_C(3600)
#define DAY_S    (24 * HOUR_S)
#define MONDAY_S (20003 * DAY_S)

static struct kv__store *store;
static struct kv_reply reply;
static enum format_level level;
static uint64_t now_s, seq, session;

static void on_outcome(void *arg, uint32_t pos, enum kv__outcome what, enum kv_code code, const struct kv_reply *r)
{
    reply = *r;
}

static int apply(uint64_t sender, struct kv_op op)
{
    struct kv__batch batch = {0};
    struct buf bytes = {0};
    kv_op_encode(&op, &bytes, NULL);
    seq += sender != 0;
    kv__batch_add(&batch, &(struct kv__record){sender, seq, seq, buf_slice(&bytes)});
    kv__batch_stamp(&batch, (int64_t)(now_s * NS_PER_S), 0);
    kv__batch_set_version(&batch, level);
    assert_int_equal(kv__store_apply(store, store->local.applied + 1, blob_slice(batch.blob)), 0);
    kv__batch_free(&batch);
    buf_free(&bytes);
    return reply.status;
}

static void schedule(struct kv_schedule wanted)
{
    struct buf data = {0};
    kv_schedule_encode(&wanted, &data);
    assert_int_equal(apply(session, (struct kv_op){.code = KV_SNAPSHOT_SCHEDULE, .data = buf_slice(&data)}), 0);
    buf_free(&data);
}

static void begin(enum format_level at, struct kv_schedule wanted)
{
    store = kv__store_new(&(struct kv__store_cb){.outcome = on_outcome});
    level = at;
    now_s = MONDAY_S;
    seq = 0;
    assert_int_equal(apply(0, (struct kv_op){.code = KV_SESSION_OPEN}), 0);
    session = reply.off;
    schedule(wanted);
}

static int end(void **state)
{
    kv__store_free(store);
    return 0;
}

/* Returns the id of the newest snapshot. */
static uint32_t run_schedule_at(uint64_t time_s)
{
    now_s = time_s;
    apply(0, kv_op_snapshot_due(now_s));
    return store->fs.newest.id;
}

static int choose(uint32_t action) { return apply(session, (struct kv_op){.code = KV_WHEN_FULL_SET, .mode = action}); }
static uint32_t kept_at(uint64_t time_s) { return kv__last_day_snapshot(store, (int64_t)(time_s * NS_PER_S), NULL); }

static bool expires(uint32_t id)
{
    apply(0, kv_op_snapshot_expire(id));
    return !fs_snapshot_get(&store->fs, id, &(struct fs_snapshot){0});
}

static const struct kv_schedule HOURLY = {.keep[KV_SNAPSHOT_HOURLY] = 100};

static void the_newest_that_is_a_day_old_or_else_the_oldest(void **state)
{
    begin(LEVEL_0_14, HOURLY);
    assert_int_equal(apply(session, (struct kv_op){.code = KV_SNAPSHOT_CREATE, .name = slice_str("manual")}), 0);
    assert_int_equal(kept_at(now_s), 0);
    const uint32_t first = run_schedule_at(MONDAY_S + HOUR_S), second = run_schedule_at(MONDAY_S + 2 * HOUR_S);
    const uint32_t third = run_schedule_at(MONDAY_S + 3 * HOUR_S);
    assert_int_equal(kept_at(0), first);
    assert_int_equal(kept_at(MONDAY_S + DAY_S + 2 * HOUR_S - 1), first);
    assert_int_equal(kept_at(MONDAY_S + DAY_S + 2 * HOUR_S), second);
    assert_int_equal(kept_at(MONDAY_S + 100 * DAY_S), third);
    run_schedule_at(10 * HOUR_S); /* A leader has started without a clock. */
    assert_int_equal(kept_at(MONDAY_S + DAY_S + 2 * HOUR_S), second);
}

static void an_entry_cannot_expire_it(void **state)
{
    begin(LEVEL_0_14, HOURLY);
    for (unsigned hour = 1; hour <= 3; hour++) run_schedule_at(MONDAY_S + hour * HOUR_S);
    assert_false(expires(1));
    assert_true(expires(2));
    now_s += DAY_S + 1;
    assert_false(expires(3));
    assert_true(expires(1));
    assert_int_equal(kv__named_summary(store).expired, 2);
}

static void put(const char *key)
{
    assert_int_equal(apply(session, (struct kv_op){.code = KV_PUT, .name = slice_str(key), .data = slice_str("x")}), 0);
}

static void the_empty_snapshots_of_a_new_cluster_keep_no_history(void **state)
{
    begin(LEVEL_0_15, HOURLY);
    const uint32_t empty = run_schedule_at(MONDAY_S + HOUR_S);
    put("first");
    const uint32_t small = run_schedule_at(MONDAY_S + 5 * HOUR_S);
    put("second");
    const uint32_t large = run_schedule_at(MONDAY_S + 6 * HOUR_S);
    run_schedule_at(MONDAY_S + 7 * HOUR_S);
    assert_int_equal(kept_at(now_s), large);
    assert_int_equal(kept_at(MONDAY_S + DAY_S + 2 * HOUR_S), large);
    assert_true(expires(empty));
    now_s = MONDAY_S + DAY_S + 4 * HOUR_S;
    assert_false(expires(small));

    /* A later empty one counts, or the space of a cluster that has been emptied would never return. */
    for (const char *const *key = (const char *[]){"first", "second", NULL}; *key; key++)
        assert_int_equal(apply(session, (struct kv_op){.code = KV_DELETE, .name = slice_str(*key)}), 0);
    const uint32_t emptied = run_schedule_at(now_s);
    assert_int_equal(store->fs.newest.bytes, 0);
    assert_int_equal(kept_at(now_s + DAY_S), emptied);
}

static void the_schedule_of_init_keeps_a_snapshot_of_23_to_25_hours(void **state)
{
    struct fs_snapshot kept;
    begin(LEVEL_0_15,
          (struct kv_schedule){.keep = {[KV_SNAPSHOT_HOURLY] = 24, [KV_SNAPSHOT_DAILY] = 7, [KV_SNAPSHOT_WEEKLY] = 4}});
    put("file");
    for (; now_s < MONDAY_S + 4 * DAY_S; now_s += 600) {
        if (kv__named_due(store, now_s)) run_schedule_at(now_s);
        assert_true(fs_snapshot_get(&store->fs, kept_at(now_s), &kept));
        if (now_s >= MONDAY_S + DAY_S)
            assert_in_range(now_s - (uint64_t)kept.time / NS_PER_S, 23 * HOUR_S, 25 * HOUR_S);
    }
}

static void an_upgrade_gives_a_stored_schedule_the_new_default(void **state)
{
    begin(LEVEL_0_13, HOURLY);
    assert_int_equal(choose(KV_WHEN_FULL_KEEP_DAY), -EINVAL);
    assert_int_equal(choose(KV_WHEN_FULL_DELETE), 0);
    assert_true(expires(run_schedule_at(MONDAY_S + HOUR_S)));
    const uint32_t id = run_schedule_at(MONDAY_S + 2 * HOUR_S);
    level = LEVEL_0_14;
    assert_false(expires(id));
    assert_int_equal(kv__named_when_full(store), KV_WHEN_FULL_KEEP_DAY);
    assert_int_equal(choose(KV_WHEN_FULL_DELETE), 0);
    schedule(HOURLY);
    assert_true(expires(id));
    assert_int_equal(choose(KV_WHEN_FULL_KEEP_DAY + 1), -EINVAL);
    assert_int_equal(choose(KV_WHEN_FULL_KEEP_DAY), 0);
    assert_false(expires(run_schedule_at(MONDAY_S + 3 * HOUR_S)));
}

static void an_upgrade_leaves_keep_as_it_is(void **state)
{
    begin(LEVEL_0_13, HOURLY);
    assert_int_equal(choose(KV_WHEN_FULL_KEEP), 0);
    run_schedule_at(MONDAY_S + HOUR_S);
    level = LEVEL_0_14;
    assert_false(expires(run_schedule_at(MONDAY_S + 2 * HOUR_S)));
    assert_int_equal(kv__named_when_full(store), KV_WHEN_FULL_KEEP);
}

/* The schedule runs every minute, and the announced time must be that of the change, to the minute. */
static void the_announced_time_is_kept(void **state)
{
    static const struct kv_schedule schedules[] = {
        {.keep = {[KV_SNAPSHOT_HOURLY] = 24, [KV_SNAPSHOT_DAILY] = 7, [KV_SNAPSHOT_WEEKLY] = 4}},
        {.keep[KV_SNAPSHOT_HOURLY] = 5},
        {.keep[KV_SNAPSHOT_DAILY] = 1},
        {.keep[KV_SNAPSHOT_WEEKLY] = 2},
        {.every_s = 600, .keep[KV_SNAPSHOT_EVERY] = 3}};
    for (size_t i = 0; i < 2 * (sizeof schedules / sizeof *schedules); i++) {
        if (i) end(state);
        begin(i % 2 ? LEVEL_0_15 : LEVEL_0_14, schedules[i / 2]);
        put("file");
        const uint32_t newest = run_schedule_at(MONDAY_S + 60);
        const uint64_t ends = kv__last_day_ends(store, newest, now_s);
        while (kept_at(now_s) <= newest && now_s < MONDAY_S + 10 * DAY_S)
            if (kv__named_due(store, now_s += 60)) run_schedule_at(now_s);
        assert_in_range(ends, now_s - 60, now_s + 1);
    }
    schedule((struct kv_schedule){0});
    assert_int_equal(kv__last_day_ends(store, store->fs.newest.id, now_s), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(the_newest_that_is_a_day_old_or_else_the_oldest, end),
        cmocka_unit_test_teardown(an_entry_cannot_expire_it, end),
        cmocka_unit_test_teardown(the_empty_snapshots_of_a_new_cluster_keep_no_history, end),
        cmocka_unit_test_teardown(the_schedule_of_init_keeps_a_snapshot_of_23_to_25_hours, end),
        cmocka_unit_test_teardown(an_upgrade_gives_a_stored_schedule_the_new_default, end),
        cmocka_unit_test_teardown(an_upgrade_leaves_keep_as_it_is, end),
        cmocka_unit_test_teardown(the_announced_time_is_kept, end)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
