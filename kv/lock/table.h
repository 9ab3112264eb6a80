/* table.h - the lock table of one file. The store and a mount that holds a delegation run this same code. */
#ifndef QFS_KV_LOCK_TABLE_H
#define QFS_KV_LOCK_TABLE_H

#include "kv/kv.h"

#define LOCK_RECORD_BYTES 47U
#define LOCK_SEARCH_MAX   256U /* owners that one deadlock search visits */
/* A table can exceed KV_LOCKS_MAX because granting a waiter may split a range. */
#define LOCK_RETURNED_MAX       (KV_LOCKS_MAX + 3 * KV_LOCK_WAITERS_MAX)
#define LOCK_READER_RECORDS_MAX 256U /* A mount with more locks on a file has no read delegation for it. */

/* A zeroed table is empty. Waiters are in arrival order. The held ranges of one owner never overlap. */
struct lock_table {
    struct kv_lock *v;
    size_t n;
    size_t sorted; /* So many leading records are held locks in the order of their owners and ranges. */
};

enum lock_action {
    LOCK_SET,      /* lock or unlock without waiting */
    LOCK_WAIT,     /* lock, or join the queue */
    LOCK_TEST,     /* find a conflicting lock */
    LOCK_OVERTAKE, /* waiter `id` stops deferring to earlier waiters */
    LOCK_CANCEL,   /* remove waiter `id`; the outcome is LOCK_DONE if it already has its lock */
    LOCK_WITHDRAW, /* remove waiter `id` and all locks of its owner */
};

/* The flags of KV_LOCK. */
enum {
    LOCK_DELEGATE = 1,
    LOCK_ONE_MOUNT = 2,      /* fail if only other mounts hold locks on the range */
    LOCK_DELEGATE_READS = 4, /* failing LOCK_DELEGATE, the further records are a scope to delegate */
    LOCK_DELEGATE_ANY = LOCK_DELEGATE | LOCK_DELEGATE_READS,
};

enum lock_outcome {
    LOCK_DONE,
    LOCK_CONFLICT,
    LOCK_QUEUED,
    LOCK_CANCELLED,
    LOCK_DEADLOCK,
    LOCK_FULL,
    LOCK_RECALLING,      /* from the store only: another mount has a delegation or is silent; repeat the request */
    LOCK_OPEN_ELSEWHERE, /* from the store only: the refusal of a request with LOCK_ONE_MOUNT */
};

struct lock_result {
    enum lock_outcome outcome;
    bool holds;              /* the owner has a lock on the file afterwards */
    bool shared;             /* from the store only: other mounts use the file */
    bool delegated;          /* from the store only: the reply carries the table, or a scope and the mount's locks */
    struct kv_lock conflict; /* valid if kv__lock_refused() */
    struct slice mount;      /* the holder's name for LOCK_OPEN_ELSEWHERE; borrowed */
};

static inline bool kv__lock_refused(const struct lock_result *result)
{
    return result->outcome == LOCK_CONFLICT || result->outcome == LOCK_OPEN_ELSEWHERE;
}

/* Gives the deadlock search access to other files. visit() must call kv__lock_follow() for each table in which
 * `session` has waiters. */
struct lock_search;
struct lock_graph {
    void (*visit)(void *arg, uint64_t session, struct lock_search *search);
    void *arg;
};

static inline bool kv__lock_waits(const struct kv_lock *lock)
{
    return lock->state == KV_LOCK_WAITING || lock->state == KV_LOCK_OVERTAKING;
}

static inline bool kv__lock_same_owner(const struct kv_lock *a, const struct kv_lock *b)
{
    return a->owner == b->owner && a->session == b->session && a->kind == b->kind;
}

static inline bool kv__lock_overlap(const struct kv_lock *a, const struct kv_lock *b)
{
    return a->first <= b->last && b->first <= a->last && a->kind == b->kind;
}

static inline bool kv__lock_conflicts(const struct kv_lock *a, const struct kv_lock *b)
{
    return kv__lock_overlap(a, b) && !kv__lock_same_owner(a, b) &&
           (a->type == KV_LOCK_EXCLUSIVE || b->type == KV_LOCK_EXCLUSIVE);
}

/* Returns whether the record is a range of a read delegation (reading.h). */
static inline bool kv__lock_is_scope(const struct kv_lock *lock)
{
    return lock->state >= KV_LOCK_DELEGATED && lock->type == KV_LOCK_SHARED;
}

/* Returns the session that has the whole table, or 0. */
static inline uint64_t kv__lock_delegate_of(const struct lock_table *table)
{
    bool delegated = table->n == 1 && table->v[0].state >= KV_LOCK_DELEGATED && !kv__lock_is_scope(&table->v[0]);
    return delegated ? table->v[0].session : 0;
}

/* table.c */
void kv__lock_table_free(struct lock_table *table);
void kv__lock_append(struct lock_table *table, const struct kv_lock *lock);
/* Sorts the held locks if many are out of order, so that requests can skip most of them. The store never does that,
 * because the order of its records is replicated. */
void kv__lock_sort_if_due(struct lock_table *table);
/* Returns the first position from `from` on whose record may overlap or touch the range. */
size_t kv__lock_near(const struct lock_table *table, size_t from, const struct kv_lock *range);
#define lock_each_near(i, table, range)                                                                                \
    for (size_t i = kv__lock_near(table, 0, range); (i) < (table)->n; (i) = kv__lock_near(table, (i) + 1, range))
/* Returns a lock that the owner holds, or NULL. */
const struct kv_lock *kv__lock_first_held(const struct lock_table *table, const struct kv_lock *owner);
/* Gives the owner exactly the requested type on the range, without looking at other owners. */
void kv__lock_assign(struct lock_table *table, const struct kv_lock *request);
/* Returns the conflicting held lock with the lowest offset, or NULL. */
const struct kv_lock *kv__lock_blocker(const struct lock_table *table, const struct kv_lock *request);
/* Returns a held lock on the request's range, or NULL if there is none or the request's session has one. */
const struct kv_lock *kv__lock_held_elsewhere(const struct lock_table *table, const struct kv_lock *request);
/* Executes one request, then grants the locks of the waiters that can proceed. */
struct lock_result kv__lock_execute(struct lock_table *table, enum lock_action action, const struct kv_lock *request,
                                    const struct lock_graph *graph);
/* Moves the session's GRANTED notices to `out`. */
void kv__lock_take_grants(struct lock_table *table, uint64_t session, struct lock_table *out);
/* Removes the session's records, then grants the locks of the waiters that can proceed. */
void kv__lock_remove_session(struct lock_table *table, uint64_t session);
/* The same, but the session keeps the locks in `held`. */
void kv__lock_replace_session(struct lock_table *table, uint64_t session, const struct lock_table *held);
/* A scope is a table of ranges that neither overlap nor touch. It covers only shared locks. */
void kv__lock_scope_add(struct lock_table *scope, const struct kv_lock *range);
bool kv__lock_scope_covers(const struct lock_table *scope, const struct kv_lock *lock);
bool kv__lock_scope_overlaps(const struct lock_table *scope, const struct kv_lock *lock);

/* deadlock.c */
bool kv__lock_deadlocks(const struct lock_table *table, const struct kv_lock *request, const struct lock_graph *graph);
void kv__lock_follow(struct lock_search *search, const struct lock_table *table);

/* codec.c. Decoders return false for malformed input. Records are appended to the given table. */
void kv__lock_encode(const struct kv_lock *lock, struct buf *out);
bool kv__lock_decode(struct reader *r, struct kv_lock *out);
void kv__lock_table_encode(const struct lock_table *table, struct buf *out);
bool kv__lock_table_decode(struct slice in, struct lock_table *table);
void kv__lock_result_encode(const struct lock_result *result, const struct lock_table *records, struct buf *out);
bool kv__lock_result_decode(struct slice in, struct lock_result *result, struct lock_table *records);
/* If the encoded result is a refusal, appends the same result with the outcome LOCK_RECALLING to `out`, and returns the
 * session of the conflicting lock. Otherwise returns 0. */
uint64_t kv__lock_result_postpone(struct slice in, struct buf *out);
/* Reads the records of one file from the data of KV_LOCK_RECLAIM. Returns false at the end, or with in->bad set. */
bool kv__lock_claims_next(struct reader *in, uint64_t *ino, struct slice *records);
void kv__lock_entry_encode(const struct kv_lock_entry *entry, struct buf *out);

#endif
