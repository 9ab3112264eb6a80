/* reservations.h - keeps a recalled lease or delegation free until the client that needed it has had its turn.
 *
 * A mount asks again after a pause that suits its own link (base/contention.h). A more distant client would find the
 * inode taken each time that it repeats its change. The leader therefore *reserves* the inodes of a refused change, and
 * removes them from the requests of other mounts until that change has run. If the client is soon refused again, its
 * reservation also lasts from one change to the next.
 *
 * A reservation delays no call and protects no data, so it exists only in the leader's memory. */
#ifndef QFS_KV_SERVER_RESERVATIONS_H
#define QFS_KV_SERVER_RESERVATIONS_H

#include "kv/store/store.h"

/* Takes the reply to the record that the store is applying. */
void kv__reservations_note(struct omap *all, const struct kv__store *st, enum kv_code code,
                           const struct kv_reply *reply, uint64_t now);
/* If `op` asks for something that is reserved for another session, encodes it without that request. */
void kv__reservations_withhold(const struct omap *all, uint64_t session, const struct kv_op *op, uint64_t now,
                               struct buf *out);
void kv__reservations_expire(struct omap *all, uint64_t now);

#endif
