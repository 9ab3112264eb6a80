/* check_locks.c - no two sessions hold conflicting locks at any point of the replayed log. */
#include <inttypes.h>

#include "kv/lock/rows.h"
#include "sim/check/witness.h"

/* This does not use kv__lock_conflicts(), which is under test. */
static bool exclude_each_other(const struct kv_lock *a, const struct kv_lock *b)
{
    if (a->state != KV_LOCK_HELD || b->state != KV_LOCK_HELD) return false;
    if (a->session == b->session || a->kind != b->kind) return false;
    if (a->type == KV_LOCK_SHARED && b->type == KV_LOCK_SHARED) return false;
    return max_u64(a->first, b->first) <= min_u64(a->last, b->last);
}

void sim__check_locks(const struct witness *w)
{
    struct lock_table table = {0};
    for (uint64_t ino = 0; kv__lock_next_id(w->store->map, LOCK_ROW_TABLE, &ino);) {
        kv__lock_load(w->store->map, ino, &table);
        for (size_t i = 0; i < table.n; i++)
            for (size_t k = 0; k < i; k++)
                if (exclude_each_other(&table.v[i], &table.v[k]))
                    sim_fail(w->cluster, "two sessions hold conflicting locks on inode %" PRIu64 " at index %" PRIu64,
                             ino, w->index);
    }
    kv__lock_table_free(&table);
}
