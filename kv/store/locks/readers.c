/* readers.c - see readers.h. */
#include "kv/store/locks/readers.h"

static bool prevents_delegation(const struct kv_lock *record, uint64_t session, const struct lock_table *scope)
{
    if (kv__lock_waits(record)) return true;
    if (record->session == session) return record->type != KV_LOCK_SHARED;
    return record->type == KV_LOCK_EXCLUSIVE && kv__lock_scope_overlaps(scope, record);
}

static void move_to_mount(struct lock_table *table, uint64_t session, struct lock_table *scope, struct lock_table *out)
{
    for (size_t i = 0; i < table->n; i++) {
        if (table->v[i].session != session) continue;
        check(table->v[i].state == KV_LOCK_HELD && kv__lock_scope_covers(scope, &table->v[i]));
        kv__lock_append(out, &table->v[i]);
    }
    for (size_t i = 0; i < scope->n; i++) {
        scope->v[i].session = session;
        scope->v[i].state = KV_LOCK_DELEGATED;
        kv__lock_append(out, &scope->v[i]);
    }
    kv__lock_replace_session(table, session, scope);
}

bool kv__readers_delegate(struct lock_table *table, uint64_t session, const struct lock_table *wanted,
                          struct lock_table *out)
{
    struct lock_table scope = {0};
    size_t records = wanted->n;
    for (size_t i = 0; i < table->n; i++) records += table->v[i].session == session;
    if (wanted->n == 0 || records > LOCK_READER_RECORDS_MAX || table->n > KV_LOCKS_MAX / 2) return false;
    for (size_t i = 0; i < wanted->n; i++) kv__lock_scope_add(&scope, &wanted->v[i]);
    for (size_t i = 0; i < table->n; i++)
        if (table->v[i].session == session) kv__lock_scope_add(&scope, &table->v[i]);
    bool granted = true;
    for (size_t i = 0; granted && i < table->n; i++) granted = !prevents_delegation(&table->v[i], session, &scope);
    if (granted) move_to_mount(table, session, &scope, out);
    kv__lock_table_free(&scope);
    return granted;
}

bool kv__readers_include(const struct lock_table *table, uint64_t session)
{
    for (size_t i = 0; i < table->n; i++)
        if (table->v[i].session == session) return kv__lock_is_scope(&table->v[i]);
    return false;
}

bool kv__readers_allow(const struct lock_table *table, uint64_t session, const struct lock_table *locks)
{
    struct lock_table scope = {0};
    bool allowed = true;
    check(kv__readers_include(table, session));
    for (size_t i = 0; i < table->n; i++)
        if (table->v[i].session == session) kv__lock_append(&scope, &table->v[i]);
    for (size_t i = 0; allowed && i < locks->n; i++)
        allowed = locks->v[i].state == KV_LOCK_HELD && kv__lock_scope_covers(&scope, &locks->v[i]);
    kv__lock_table_free(&scope);
    return allowed;
}

bool kv__readers_obstruct(const struct kv_lock *record, const struct kv_lock *request)
{
    return kv__lock_is_scope(record) && request->type == KV_LOCK_EXCLUSIVE && kv__lock_overlap(record, request);
}
