/* standby_exec.h - standbys in the replicated store (kv/proto/standby.h). Their rows are in site.h. */
#ifndef QFS_KV_STORE_STANDBY_EXEC_H
#define QFS_KV_STORE_STANDBY_EXEC_H

#include "kv/store/query.h"
#include "kv/store/standbys/site.h"

/* ---- standby_exec.c: the role of this cluster ---- */

/* Returns -EROFS or QE_STANDBY for a change that the cluster's role does not allow, and otherwise 0. */
int kv__site_refusal(const struct kv__store *st, const struct kv_op *op);
int kv__standby_exec(struct kv__store *st, const struct kv_op *op, struct fs_loc loc, struct kv_reply *reply);

/* ---- standby_transfer.c: the imports of a standby. The caller saves the state unless they fail. ---- */

/* Executes STANDBY_IMPORT, STANDBY_STEP or STANDBY_NOTE. */
int kv__transfer_exec(struct kv__store *st, struct kv_site_state *state, const struct kv_op *op, struct fs_loc loc);
/* Returns a part of the tree to the base. The phase is idle after the last part. */
int kv__transfer_rewind(struct kv__store *st, struct kv_site_state *state, uint64_t index);
/* Makes a new snapshot the base. */
int kv__transfer_take_base(struct kv__store *st, struct kv_site_state *state, enum kv_snapshot_kind kind,
                           const char *word, uint64_t index);

/* ---- standby_list.c: the standbys of this cluster ---- */

int kv__standby_list_exec(struct kv__store *st, const struct kv_op *op, struct kv_reply *reply);
/* Revokes a token of another site, or the identity that it has given. */
void kv__standby_revoke(struct kv__store *st, const uint8_t machine[IDENTITY_ID_BYTES]);
/* As kv__standby_next(), but a standby has a name as soon as it has an identity, and its lag counts from `as_of`. */
bool kv__standby_next_shown(const struct kv__store *st, struct kv_standby *standby);
/* Returns kv_site_status.current_at, or 0 unless the cluster is demoted. */
int64_t kv__standby_current_at(const struct kv__store *st);

/* ---- standby_query.c ---- */

int kv__standby_query(const struct kv__store *st, const struct kv_op *op, struct kv__result *res);
/* Once its file data has been read, this replaces the data of a reply with the hashes that the query asks for. */
void kv__standby_hash(const struct kv_op *op, kv_hash_fn *hash, struct kv__result *res);

/* ---- standby_root.c: what clients see in place of a standby's current tree ---- */

bool kv__standby_root_answers(const struct kv__store *st, const struct kv_op *op);
int kv__standby_root_query(const struct kv__store *st, const struct kv_op *op, struct kv__result *res);

#endif
