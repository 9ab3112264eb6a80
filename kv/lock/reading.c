/* reading.c - see reading.h. */
#include "kv/lock/reading.h"

#define REPEATS_MIN    3U  /* SQLite repeats one shared lock between two writes. */
#define EXTENSIONS_MAX 64U /* A program that locks more ranges than these gets the whole file. */
#define MEMORY_NS      (10 * NS_PER_S)

void kv__lock_reading_note(struct lock_reading *reading, const struct kv_lock *request, uint64_t now)
{
    bool outdated = now - reading->noted_at > MEMORY_NS;
    check(!reading->delegated || kv__lock_reading_decides(reading, request));
    if (request->type == KV_LOCK_NONE) return;
    reading->noted_at = now;
    if (reading->delegated) return;
    if (outdated || request->type == KV_LOCK_EXCLUSIVE) reading->scope.n = reading->extensions = reading->repeats = 0;
    if (request->type == KV_LOCK_EXCLUSIVE) return;
    if (kv__lock_scope_covers(&reading->scope, request)) {
        reading->repeats += reading->repeats < REPEATS_MIN;
        return;
    }
    const struct kv_lock whole = {.kind = request->kind, .last = KV_LOCK_EOF};
    kv__lock_scope_add(&reading->scope, ++reading->extensions > EXTENSIONS_MAX ? &whole : request);
    reading->repeats = 0;
}

bool kv__lock_reading_wanted(const struct lock_reading *reading, uint64_t now)
{
    return reading->repeats == REPEATS_MIN && contention_may_ask(&reading->contention, now);
}

void kv__lock_reading_accept(struct lock_reading *reading, const struct lock_table *records)
{
    for (size_t i = 0; i < records->n; i++) {
        if (!kv__lock_is_scope(&records->v[i])) continue;
        if (!reading->delegated) reading->scope.n = 0;
        reading->delegated = true;
        kv__lock_scope_add(&reading->scope, &records->v[i]);
    }
}

bool kv__lock_reading_decides(const struct lock_reading *reading, const struct kv_lock *request)
{
    return request->type == KV_LOCK_NONE || kv__lock_scope_covers(&reading->scope, request);
}
