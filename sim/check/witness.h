/* witness.h - what check_history.c and check_reasons.c share: the store that executes the log once more. */
#ifndef QFS_TESTS_SIM_WITNESS_H
#define QFS_TESTS_SIM_WITNESS_H

#include "kv/store/query.h"
#include "sim/check/check_history.h"

struct life;
struct gone;

struct witness {
    struct sim_cluster *cluster;
    const struct sim_history *history;
    uint64_t unlinked_at; /* the last index after which a volume with a limit had unlinked files */
    struct buf snapshots; /* check_snapshots.c */
    struct kv__store *store;
    struct sim_record **changes; /* by (session, seq) */
    size_t nchanges;
    struct sim_record **queries; /* by index */
    size_t nqueries, next_query;
    uint64_t *found; /* by place in the history: the index at which it happened */
    uint64_t index;  /* the batch that is being executed, its cluster time and its records: */
    uint64_t now;
    struct kv__record *records;
    uint32_t nrecords, cap;
    struct life *lives; /* of sessions, by id */
    size_t nlives;
    int64_t pace; /* see check_pace() */
    struct gone *gone;
    size_t ngone;
};

/* check_history.c */
/* NULL: none of the workload's. */
struct sim_record *sim__find(const struct witness *w, const struct kv__record *rec);
__attribute__((noreturn)) void sim__wrong(struct witness *w, const struct sim_record *r, const char *what);
/* What a key holds now: the reply of a KV_GET, which lives as long as *res. */
const struct kv_reply *sim__get(struct witness *w, struct slice key, struct kv__result *res);

/* check_reasons.c: what the leader found out or refused by itself was so, and sessions end for a reason. */
void sim__before_record(struct witness *w, const struct kv__record *rec);
void sim__after_record(struct witness *w, const struct kv__record *rec, const struct kv_reply *reply);
void sim__before_batch(struct witness *w);
void sim__after_batch(struct witness *w);
/* A transaction was answered that bytes it had read are no longer kept. */
void sim__said_gone(struct witness *w, const struct sim_record *r, const struct kv_reply *draft);
void sim__after_all(struct witness *w);

/* check_locks.c */
void sim__check_locks(const struct witness *w);

/* check_snapshots.c. The first follows each record. The second ends the check and deletes the snapshots of w->store. */
void sim__snapshots_follow(struct witness *w);
void sim__snapshots_finish(struct witness *w);

#endif
