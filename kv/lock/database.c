/* database.c - keeps a database whose processes share memory on one mount at a time.
 *
 * SQLite in WAL mode and LMDB map an index file, and each process holds a shared lock on one byte of it. A process
 * that finds no such lock rebuilds the index, and the others trust it. Mounts do not share memory, so that lock must
 * conflict between them.
 *
 * A process that has seen another mount's lock must not get its own even if the other has just ended, because it would
 * trust an index that a dead machine never wrote back. SQLite looks with F_GETLK, and starts over if it sees an
 * exclusive lock. LMDB tries an exclusive lock and then waits for a shared one, so the first refusal is remembered. */
#include "kv/lock/client.h"

#define SQLITE_OPEN_BYTE 128U
#define LMDB_OPEN_BYTE   0U
#define REPORT_NS        (60 * NS_PER_S) /* SQLite tries a hundred times before it fails. */

enum kv_lock_database kv_lock_database_named(struct slice name)
{
    const uint8_t *dash = memrchr(name.p, '-', name.n);
    struct slice suffix = dash ? slice_of(dash, name.n - (size_t)(dash - name.p)) : name;
    if (slice_eq(suffix, slice_str("-shm"))) return KV_DATABASE_SQLITE;
    bool lmdb = slice_eq(name, slice_str("lock.mdb")) || slice_eq(suffix, slice_str("-lock"));
    return lmdb ? KV_DATABASE_LMDB : KV_DATABASE_NONE;
}

enum kv_lock_database kv_lock_database_of(const struct kv_lock *lock)
{
    if (lock->kind != KV_LOCK_RANGE || lock->type == KV_LOCK_NONE || lock->first != lock->last) return KV_DATABASE_NONE;
    if (lock->first == SQLITE_OPEN_BYTE) return KV_DATABASE_SQLITE;
    return lock->first == LMDB_OPEN_BYTE ? KV_DATABASE_LMDB : KV_DATABASE_NONE;
}

static void report(struct lock_file *file, struct slice mount)
{
    const struct kv_locks_config *config = &file->locks->config;
    uint64_t now = kv__locks_now(file->locks), hash = hash64(0, mount.p, mount.n);
    if (now < file->database.quiet_until && hash == file->database.reported) return;
    file->database.quiet_until = now + REPORT_NS;
    file->database.reported = hash;
    config->database_refused(config->arg, file->ino, mount);
}

void kv__lock_database_forget(struct lock_file *file, uint64_t handle)
{
    if (!file->database.refusals) return;
    omap_del(file->database.refusals, slice_of(&handle, sizeof handle));
    if (omap_count(file->database.refusals)) return;
    omap_free(file->database.refusals);
    file->database.refusals = NULL;
}

/* Other programs may have files with LMDB's names, so only its sequence of requests is guarded. */
static enum lock_guard guard_lmdb(struct lock_file *file, const struct kv_lock_call *call)
{
    const struct omap *refusals = file->database.refusals;
    struct slice mount;
    if (call->lock.type == KV_LOCK_EXCLUSIVE) return call->wait ? LOCK_UNGUARDED : LOCK_GUARDED;
    if (!call->wait) return LOCK_UNGUARDED;
    /* No refusal is on record if the attempt has failed for another reason, or before a restart of the mount. */
    if (!refusals || !omap_get(refusals, slice_of(&call->handle, sizeof call->handle), &mount))
        return call->follows_attempt ? LOCK_GUARDED : LOCK_UNGUARDED;
    if (!mount.n) return LOCK_GUARDED;
    report(file, mount);
    return LOCK_FORBIDDEN;
}

enum lock_guard kv__lock_database_guard(struct lock_file *file, const struct kv_lock_call *call)
{
    if (call->database == KV_DATABASE_SQLITE)
        return call->wait && call->lock.type == KV_LOCK_EXCLUSIVE ? LOCK_UNGUARDED : LOCK_GUARDED;
    if (call->database == KV_DATABASE_NONE || call->test) return LOCK_UNGUARDED;
    enum lock_guard guard = guard_lmdb(file, call);
    kv__lock_database_forget(file, call->handle);
    return guard;
}

void kv__lock_database_refused(struct lock_file *file, const struct kv_lock_call *call,
                               const struct lock_result *result)
{
    bool elsewhere = result->outcome == LOCK_OPEN_ELSEWHERE;
    struct slice mount = elsewhere && !result->mount.n ? slice_str("another mount") : result->mount;
    check(call->database != KV_DATABASE_NONE);
    if (call->database == KV_DATABASE_LMDB && call->lock.type == KV_LOCK_EXCLUSIVE) {
        if (!file->database.refusals) file->database.refusals = omap_new();
        omap_put(file->database.refusals, slice_of(&call->handle, sizeof call->handle), mount);
    } else if (elsewhere) {
        report(file, mount);
    }
}
