/* standby.h - standbys in the replicated store (kv/proto/standby.h).
 *
 *   key            value
 *   w              kv_site_state_encode(); absent in a cluster that has always been a primary
 *   w | machine    kv_standby_encode() of one standby of this cluster */
#ifndef QFS_KV_STORE_STANDBY_H
#define QFS_KV_STORE_STANDBY_H

#include "kv/proto/standby.h"
#include "kv/store/query.h"
#include "kv/store/store.h"

/* ---- standby.c: the role of this cluster, and its imports ---- */

struct kv_site_state kv__site_state(const struct kv__store *st);
void kv__site_save(struct kv__store *st, const struct kv_site_state *state);
/* Returns -EROFS or QE_STANDBY for a change that the cluster's role does not allow, and otherwise 0. */
int kv__site_refusal(const struct kv__store *st, const struct kv_op *op);
int kv__standby_exec(struct kv__store *st, const struct kv_op *op, struct fs_loc loc, struct kv_reply *reply);
/* Deletes the copies that were superseded long enough ago. */
void kv__standby_prune_copies(struct kv__store *st);

struct kv_snapshot_ref kv__snapshot_ref(const struct fs_snapshot *snapshot);
bool kv__snapshot_exists(const struct fs *fs, struct kv_snapshot_ref ref);

/* ---- standby_list.c: the standbys of this cluster ---- */

/* Replaces `standby` with the next one. Start with a zeroed struct. */
bool kv__standby_next(const struct kv__store *st, struct kv_standby *standby);
int kv__standby_list_exec(struct kv__store *st, const struct kv_op *op, struct kv_reply *reply);
void kv__standby_list_clear(struct kv__store *st);
/* Returns whether a transfer needs the snapshot. Its schedule then spares it, and a full disk deletes it last. */
bool kv__standby_needs(const struct kv__store *st, uint32_t id);

/* ---- standby_query.c ---- */

int kv__standby_query(const struct kv__store *st, const struct kv_op *op, struct kv__result *res);
/* Once its file data has been read, this replaces the data of a reply with the hashes that the query asks for. */
void kv__standby_hash(const struct kv_op *op, kv_hash_fn *hash, struct kv__result *res);

/* ---- standby_root.c: what clients see in place of a standby's current tree ---- */

bool kv__standby_root_answers(const struct kv__store *st, const struct kv_op *op);
int kv__standby_root_query(const struct kv__store *st, const struct kv_op *op, struct kv__result *res);

#endif
