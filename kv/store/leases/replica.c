/* replica.c - runs the store's own query and change code on a partial copy of the map. See kv/proto/lease.h. */
#include "kv/store/query.h"

#include <stdlib.h>

#define OWN_SESSION 1u /* The only session that the copy knows. */

struct kv_replica {
    struct kv__store store;
    struct kv__result *result;
};

struct kv_replica *kv_replica_new(void)
{
    struct kv_replica *replica = xcalloc(1, sizeof *replica);
    struct kv__store *st = &replica->store;
    replica->result = xcalloc(1, sizeof *replica->result);
    st->map = st->fs.map = omap_new();
    st->cur.id = OWN_SESSION;
    st->cur.mount = true;
    fs_partial_init(&st->fs, OWN_SESSION);
    return replica;
}

void kv_replica_free(struct kv_replica *replica)
{
    omap_free(replica->store.map);
    kv__result_free(replica->result);
    free(replica->result);
    free(replica);
}

struct fs *kv_replica_fs(struct kv_replica *replica) { return &replica->store.fs; }

void kv_replica_query(struct kv_replica *replica, const struct kv_op *op, struct kv_reply *reply)
{
    kv__query(&replica->store, op, &(struct kv_statfs){0}, replica->result);
    *reply = replica->result->reply;
}

void kv_replica_change(struct kv_replica *replica, const struct kv_op *op, uint64_t ino, int64_t time,
                       struct kv_reply *reply)
{
    const struct kv_lease_record record = {.ino = ino, .time = time};
    *reply = (struct kv_reply){0};
    replica->store.fs.freed = 0;
    replica->store.streamed = &record;
    kv__exec_unwatched(&replica->store, op, 0, op->data.p, reply);
    replica->store.streamed = NULL;
}
