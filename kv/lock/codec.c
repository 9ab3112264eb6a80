/* codec.c - the encoding of lock records in rows, operations and replies.
 *
 * kv/lock/table.h numbers the actions, flags and outcomes. A *lock result* is u8 outcome and three u8 booleans: the
 * owner holds a lock, other mounts use the file, the table is delegated. Records follow: the conflicting lock for
 * outcomes 1 and 7 (for 7, with the text16 name of its mount), the session's grant notices, and the table if it is
 * delegated. The leader sends a stored refusal as outcome 6 (repeat) if the conflicting lock's mount is silent.
 *
 * A delegated or recalled record of type shared is one range in the *scope* of a read delegation. The result of a
 * request for one has the session's held locks and the granted scope, which includes them. LOCK_RETURN and
 * LOCK_RECLAIM accept only shared locks within that scope. LOCK_RECLAIM can take two steps (kv/lock/reclaim.h). An
 * upgrade of a mount saves a read delegation as a recalled table. The end of a session that has only read
 * delegations does not fence its streams, so a mount that held a lock must not continue them.
 *
 * A *lock record* is u64 session, owner, first byte, last byte, request id; u32 pid; u8 kind, type and state
 * (kv/lock/lock.h). A *lock entry* is u64 ino, a record, text16 path and text16 mount name. LOCK and LOCK_QUERY
 * carry one record and LOCK_RETURN the table, and each returns a lock result. LOCK_LIST and LOCK_POLL return lock
 * entries, the latter with their digest in off. */
#include "kv/lock/table.h"

#include "base/codec.h"

static void code_lock(struct codec c, struct kv_lock *lock)
{
    code_u64(c, lock->session);
    code_u64(c, lock->owner);
    code_u64(c, lock->first);
    code_u64(c, lock->last);
    code_u64(c, lock->id);
    code_u32(c, lock->pid);
    code_u8(c, lock->kind);
    code_u8(c, lock->type);
    code_u8(c, lock->state);
    codec_expect(c, lock->first <= lock->last && lock->last <= KV_LOCK_EOF);
    codec_expect(c, lock->kind <= KV_LOCK_FLOCK && lock->type <= KV_LOCK_EXCLUSIVE && lock->state <= KV_LOCK_RECALLED);
}

void kv__lock_encode(const struct kv_lock *lock, struct buf *out) { ENCODE(code_lock, lock, out); }
bool kv__lock_decode(struct reader *r, struct kv_lock *out) { return DECODE(code_lock, out, r); }

void kv_lock_encode_whole(enum kv_lock_kind kind, struct buf *out)
{
    kv__lock_encode(&(struct kv_lock){.last = KV_LOCK_EOF, .kind = kind, .type = KV_LOCK_EXCLUSIVE}, out);
}

void kv__lock_table_encode(const struct lock_table *table, struct buf *out)
{
    for (size_t i = 0; i < table->n; i++) kv__lock_encode(&table->v[i], out);
}

bool kv__lock_table_decode(struct slice in, struct lock_table *table)
{
    struct reader r = reader_of(in);
    struct kv_lock lock;
    while (reader_left(&r) && kv__lock_decode(&r, &lock)) kv__lock_append(table, &lock);
    return reader_done(&r);
}

static void code_result(struct codec c, struct lock_result *result)
{
    code_at_most(c, result->outcome, LOCK_OPEN_ELSEWHERE);
    code_u8(c, result->holds);
    code_u8(c, result->shared);
    code_u8(c, result->delegated);
    if (kv__lock_refused(result)) code_lock(c, &result->conflict);
    if (result->outcome == LOCK_OPEN_ELSEWHERE) code_slice16(c, result->mount);
}

void kv__lock_result_encode(const struct lock_result *result, const struct lock_table *records, struct buf *out)
{
    ENCODE(code_result, result, out);
    kv__lock_table_encode(records, out);
}

bool kv__lock_result_decode(struct slice in, struct lock_result *result, struct lock_table *records)
{
    struct reader r = reader_of(in);
    return DECODE(code_result, result, &r) && kv__lock_table_decode(get_bytes(&r, reader_left(&r)), records);
}

uint64_t kv__lock_result_postpone(struct slice in, struct buf *out)
{
    struct lock_result result;
    struct lock_table records = {0};
    const bool refused = kv__lock_result_decode(in, &result, &records) && kv__lock_refused(&result);
    result.outcome = LOCK_RECALLING;
    if (refused) kv__lock_result_encode(&result, &records, out);
    kv__lock_table_free(&records);
    return refused ? result.conflict.session : 0;
}

bool kv__lock_claims_next(struct reader *in, uint64_t *ino, struct slice *records)
{
    if (in->bad || !reader_left(in)) return false;
    *ino = get_u64(in);
    *records = get_bytes(in, (size_t)get_u32(in) * LOCK_RECORD_BYTES);
    return !in->bad;
}

static void code_entry(struct codec c, struct kv_lock_entry *entry)
{
    code_u64(c, entry->ino);
    code_lock(c, &entry->lock);
    code_slice16(c, entry->path);
    code_slice16(c, entry->mount);
}

void kv__lock_entry_encode(const struct kv_lock_entry *entry, struct buf *out) { ENCODE(code_entry, entry, out); }
bool kv_lock_entry_next(struct reader *r, struct kv_lock_entry *out) { return DECODE_NEXT(code_entry, out, r); }
