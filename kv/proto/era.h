/* era.h - lets a mount notice that its cluster has gone back in time.
 *
 * After a rollback, log indexes, terms, session ids and inode numbers are all used again. The log is therefore divided
 * into *eras* (kv/store/cluster/eras.h), whose ids differ between two histories. The leader tells a mount the current
 * *moment* before any reply that depends on it. On a new connection, the mount sends nothing else until ERA_CHECK has
 * confirmed that its last moment is part of the leader's history. */
#ifndef QFS_KV_PROTO_ERA_H
#define QFS_KV_PROTO_ERA_H

#include "kv/kv.h"

struct kv_moment {
    uint64_t era; /* its number, from 1; 0: there is none yet */
    uint64_t id;
    uint64_t index; /* of a command in that era */
};

/* It fails with -ESTALE if the history lacks the moment, or if the session exists and has not executed the change
 * `seq`. */
static inline struct kv_op kv_op_era_check(struct kv_moment moment, uint64_t session, uint64_t seq)
{
    return (struct kv_op){
        .code = KV_ERA_CHECK, .ino = moment.era, .ino2 = session, .off = moment.index, .off2 = moment.id, .len = seq};
}

/* Makes the client of a mount keep its last moment in *stored, which may hold that of a predecessor. If the cluster
 * loses that moment, the client calls rolled_back() and sends no further call. */
void kv_client_track_history(struct kv_client *c, struct kv_moment *stored, void (*rolled_back)(void *arg));

#endif
