/* test_kv_replicas.c - a store that has restored an image continues exactly like one that has applied every entry. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "kv/store/leases/interrupted.h"
#include "kv/store/store.h"

/* The entries after LAST_BATCH and up to IMAGE are no batches. */
enum { OPENED = 2, LAST_BATCH = 3, IMAGE = 7 };

static const uint64_t SESSION = OPENED << 10, EPOCH = LAST_BATCH << 10;

static void apply(struct kv__store *st, enum format_level level, uint64_t index, uint64_t session, struct kv_op op)
{
    struct kv__batch batch = {0};
    struct buf bytes = {0};
    kv_op_encode(&op, &bytes, NULL);
    kv__batch_add(&batch, &(struct kv__record){session, session != 0, session != 0, buf_slice(&bytes)});
    kv__batch_stamp(&batch, (int64_t)(index * 3600 * NS_PER_S), index * 3600 * NS_PER_S);
    kv__batch_set_version(&batch, level);
    assert_int_equal(kv__store_apply(st, index, blob_slice(batch.blob)), 0);
    kv__batch_free(&batch);
    buf_free(&bytes);
}

static struct kv__store *with_writeback_mount(enum format_level level)
{
    struct kv__store *st = kv__store_new(&(struct kv__store_cb){0});
    apply(st, level, OPENED, 0, (struct kv_op){.code = KV_SESSION_OPEN, .flags = 1, .off2 = 1});
    apply(st, level, LAST_BATCH, SESSION, (struct kv_op){.code = KV_LEASE_OPEN, .flags = KV_LEASE_WRITEBACK});
    return st;
}

static struct kv__store *restored_from(struct kv__store *source)
{
    struct kv__store *st = kv__store_new(&(struct kv__store_cb){0});
    struct buf block = {0};
    void *image = kv__snap_begin(source);
    kv__restore_begin(st);
    for (; kv__snap_next(image, &block); buf_clear(&block))
        assert_int_equal(kv__restore_block(st, buf_slice(&block)), 0);
    assert_int_equal(kv__restore_end(st, IMAGE), 0);
    kv__snap_end(image);
    buf_free(&block);
    return st;
}

/* Interrupts the mount's stream in each possible way, by a batch of version `after`. */
static void expect_stored_index(enum format_level before, enum format_level after, uint64_t expected)
{
    const struct kv_op interruptions[] = {
        {.code = KV_LEASE_REVOKE, .ino = SESSION, .off = EPOCH, .flags = KV_REVOKE_ALL},
        {.code = KV_SESSION_EXPIRE, .ino = SESSION},
        {.code = KV_LOCK_EVICT, .ino = SESSION},
    };
    for (size_t i = 0; i < sizeof interruptions / sizeof *interruptions; i++) {
        struct kv__store *running = with_writeback_mount(before), *restarted = restored_from(running);
        struct kv__interrupted row;
        apply(running, after, IMAGE + 1, 0, interruptions[i]);
        apply(restarted, after, IMAGE + 1, 0, interruptions[i]);
        assert_true(kv__interrupted_load(running->map, EPOCH, &row));
        assert_int_equal(row.index, expected);
        assert_int_equal(kv__store_digest(restarted), kv__store_digest(running));
        kv__store_free(running);
        kv__store_free(restarted);
    }
}

static void test_an_interruption_stores_the_index_before_its_entry(void **state)
{
    for (enum format_level before = LEVEL_0_3; before <= LEVEL_NEWEST; before++)
        expect_stored_index(before, LEVEL_NEWEST, IMAGE);
}

/* That is what a running node of 0.6.0 or 0.7.0 stores. */
static void test_earlier_levels_store_the_index_of_the_last_batch(void **state)
{
    expect_stored_index(LEVEL_0_6, LEVEL_0_6, LAST_BATCH);
    expect_stored_index(LEVEL_0_6, LEVEL_0_7, LAST_BATCH);
    expect_stored_index(LEVEL_0_7, LEVEL_0_7, LAST_BATCH);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_interruption_stores_the_index_before_its_entry),
        cmocka_unit_test(test_earlier_levels_store_the_index_of_the_last_batch),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
