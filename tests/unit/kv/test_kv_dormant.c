/* test_kv_dormant.c - what the session of a silent mount keeps, and for how long. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "kv/lock/rows.h"
#include "kv/store/locks/dormant.h"
#include "kv/store/snapshots/holds.h"

enum { TTL_S = 60, WEEK_S = 7 * 24 * 3600 };

static struct kv__store *store;
static struct kv_reply reply;
static enum format_level level;
static uint64_t seconds, seq, sleeper, other;
static struct fs_attr locked;

static void on_outcome(void *arg, uint32_t pos, enum kv__outcome what, enum kv_code code, const struct kv_reply *r)
{
    reply = *r;
}

static int apply(uint64_t session, struct kv_op op)
{
    struct kv__batch batch = {0};
    struct buf bytes = {0};
    kv_op_encode(&op, &bytes, NULL);
    seq += session != 0;
    kv__batch_add(&batch, &(struct kv__record){session, seq, seq, buf_slice(&bytes)});
    kv__batch_stamp(&batch, (int64_t)(seconds * NS_PER_S), seconds * NS_PER_S);
    kv__batch_set_version(&batch, level);
    assert_int_equal(kv__store_apply(store, store->local.applied + 1, blob_slice(batch.blob)), 0);
    kv__batch_free(&batch);
    buf_free(&bytes);
    return reply.status;
}

static uint64_t open_session(bool mount)
{
    assert_int_equal(apply(0, (struct kv_op){.code = KV_SESSION_OPEN, .flags = mount, .off2 = store->local.applied}),
                     0);
    return reply.off;
}

static struct fs_attr by_name(uint64_t session, enum kv_code code, const char *name)
{
    const struct kv_op op = {.code = code, .ino = FS_ROOT_INO, .name = slice_str(name), .mode = S_IFREG, .flags = 1};
    assert_int_equal(apply(session, op), 0);
    return reply.attr;
}

static void lock(uint64_t session, uint64_t ino)
{
    struct buf record = {0};
    kv__lock_encode(&(struct kv_lock){.type = KV_LOCK_EXCLUSIVE}, &record);
    assert_int_equal(apply(session, (struct kv_op){.code = KV_LOCK, .ino = ino, .data = buf_slice(&record)}), 0);
    buf_free(&record);
}

static void stay_silent(uint64_t duration_s)
{
    seconds += duration_s;
    apply(0, (struct kv_op){.code = KV_SESSION_EXPIRE, .ino = sleeper});
}

static int wake(void) { return apply(sleeper, (struct kv_op){.code = KV_SESSION_KEEP}); }
static bool exists(uint64_t ino) { return fs_getattr(&store->fs, ino, &(struct fs_attr){0}) == 0; }

static void assert_ended(void)
{
    assert_int_equal(wake(), QE_SESSION);
    assert_false(kv__is_dormant(store->map, sleeper) || kv__lock_next_id(store->map, LOCK_ROW_TABLE, &(uint64_t){0}));
    assert_true(store->sessions == 1 && store->mounts == 0);
}

static void locks_last_a_week(void **state)
{
    stay_silent(TTL_S + 1);
    stay_silent(WEEK_S - 1);
    assert_int_equal(wake(), 0);
    assert_true(store->sessions == 2 && store->mounts == 1);
    stay_silent(TTL_S + 1);
    stay_silent(WEEK_S);
    assert_ended();
}

static void a_change_whose_reply_was_lost_is_applied_once(void **state)
{
    uint64_t created = by_name(sleeper, KV_CREATE, "exclusive").ino;
    stay_silent(TTL_S + 1);
    seq--;
    assert_int_equal(by_name(sleeper, KV_CREATE, "exclusive").ino, created);
}

static uint64_t create_and_delete(void)
{
    uint64_t ino = by_name(other, KV_CREATE, "deleted").ino;
    by_name(other, KV_UNLINK, "deleted");
    return ino;
}

static void deleted_files_and_snapshots_are_held_only_while_awake(void **state)
{
    uint64_t before = create_and_delete();
    kv__hold_add(store->map, 5, sleeper);
    assert_true(exists(before));
    stay_silent(TTL_S + 1);
    assert_false(exists(before) || exists(create_and_delete()) || kv__is_held(store->map, 5));
    assert_int_equal(wake(), 0);
    assert_true(exists(create_and_delete()) && kv__is_held(store->map, 5));
}

static void an_early_deletion_takes_the_lock_away(void **state)
{
    stay_silent(TTL_S / 2);
    by_name(other, KV_UNLINK, "locked");
    stay_silent(TTL_S);
    assert_ended();
}

static void a_late_deletion_takes_the_lock_away(void **state)
{
    stay_silent(TTL_S + 1);
    by_name(other, KV_UNLINK, "locked");
    assert_ended();
}

static void the_mounts_own_deletion_does_not(void **state)
{
    by_name(sleeper, KV_UNLINK, "locked");
    stay_silent(TTL_S + 1);
    assert_int_equal(wake(), 0);
}

static void a_dormant_lock_does_not_stop_a_restore(void **state)
{
    const struct kv_op displace = {.code = KV_DISPLACE,
                                   .ino = FS_ROOT_INO,
                                   .name = slice_str("locked"),
                                   .off = locked.ino,
                                   .off2 = locked.version};
    assert_int_equal(apply(other, displace), -ETXTBSY);
    stay_silent(TTL_S + 1);
    assert_int_equal(apply(other, displace), 0);
    assert_ended();
}

static void dormant_sessions_are_limited(void **state)
{
    for (unsigned i = 0; i <= KV_DORMANT_MAX; i++) {
        sleeper = open_session(true);
        lock(sleeper, 1000 + i);
        stay_silent(TTL_S + 1);
        assert_int_equal(kv__is_dormant(store->map, sleeper), i < KV_DORMANT_MAX);
    }
}

static void earlier_batches_end_the_session(void **state)
{
    level = LEVEL_0_6;
    stay_silent(TTL_S + 1);
    assert_ended();
}

/* The lock is taken before the upgrade. */
static void masses_of_locks_end_with_the_session(void **state)
{
    for (uint64_t i = 1; i <= KV_DORMANT_LOCKS_MAX; i++) lock(sleeper, locked.ino + i);
    stay_silent(TTL_S + 1);
    assert_ended();
}

static int setup(void **state)
{
    store = kv__store_new(&(struct kv__store_cb){.outcome = on_outcome});
    level = LEVEL_0_6;
    sleeper = open_session(true);
    other = open_session(false);
    locked = by_name(other, KV_CREATE, "locked");
    lock(sleeper, locked.ino);
    level = LEVEL_0_7;
    return 0;
}

static int teardown(void **state)
{
    kv__store_free(store);
    return 0;
}

#define SCENARIO(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        SCENARIO(locks_last_a_week),
        SCENARIO(a_change_whose_reply_was_lost_is_applied_once),
        SCENARIO(deleted_files_and_snapshots_are_held_only_while_awake),
        SCENARIO(an_early_deletion_takes_the_lock_away),
        SCENARIO(a_late_deletion_takes_the_lock_away),
        SCENARIO(the_mounts_own_deletion_does_not),
        SCENARIO(a_dormant_lock_does_not_stop_a_restore),
        SCENARIO(dormant_sessions_are_limited),
        SCENARIO(earlier_batches_end_the_session),
        SCENARIO(masses_of_locks_end_with_the_session),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
