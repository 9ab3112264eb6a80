/* deadlock.c - a bounded breadth-first search of the wait-for graph of range locks. An edge leads from a waiter to
 * each owner that holds a conflicting lock. As on Linux, flock locks take no part. */
#include "kv/lock/table.h"

struct lock_search {
    struct lock_table owners; /* the requester, then the owners that it would wait for */
    size_t current;           /* the owner whose edges are being followed */
    bool cycle;
};

static void reach(struct lock_search *search, const struct kv_lock *owner)
{
    for (size_t i = 0; i < search->owners.n; i++) {
        if (!kv__lock_same_owner(&search->owners.v[i], owner)) continue;
        if (i == 0) search->cycle = true;
        return;
    }
    if (search->owners.n < LOCK_SEARCH_MAX) kv__lock_append(&search->owners, owner);
}

static void reach_blockers(struct lock_search *search, const struct lock_table *table, const struct kv_lock *waiter)
{
    for (size_t i = 0; i < table->n; i++)
        if (table->v[i].state == KV_LOCK_HELD && kv__lock_conflicts(&table->v[i], waiter)) reach(search, &table->v[i]);
}

void kv__lock_follow(struct lock_search *search, const struct lock_table *table)
{
    for (size_t i = 0; i < table->n; i++) {
        const struct kv_lock *lock = &table->v[i];
        if (kv__lock_waits(lock) && kv__lock_same_owner(lock, &search->owners.v[search->current]))
            reach_blockers(search, table, lock);
    }
}

bool kv__lock_deadlocks(const struct lock_table *table, const struct kv_lock *request, const struct lock_graph *graph)
{
    if (request->kind != KV_LOCK_RANGE) return false;
    struct lock_search search = {0};
    kv__lock_append(&search.owners, request);
    reach_blockers(&search, table, request);
    for (search.current = 1; search.current < search.owners.n && !search.cycle; search.current++)
        graph->visit(graph->arg, search.owners.v[search.current].session, &search);
    kv__lock_table_free(&search.owners);
    return search.cycle;
}
