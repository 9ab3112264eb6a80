/* memory.h - keeps a node within its memory, and applies the cluster's memory budget (kv/space/memory.h) to changes.
 *
 * A lack of memory never deletes a snapshot or moves the leadership. */
#ifndef QFS_KV_SERVER_MEMORY_H
#define QFS_KV_SERVER_MEMORY_H

#include "fs/accounts/owners.h"
#include "kv/server/server.h"

/* Call it before the node starts, because it lowers the log's cache in the configuration. */
void kv__memory_init(struct kv_server *s);
void kv__memory_free(struct kv_server *s);
void kv__memory_tick(struct kv_server *s);
/* Measures the memory between ticks if it could be running out. */
void kv__memory_applied(struct kv_server *s);

/* Returns whether the checkpoint that is being received does not fit beside the present map. */
bool kv__memory_lacks_second_map(const struct kv_server *s);

/* Returns 0, an error of memory_refusal(), or KV__ADMIT_WAIT if the result depends on the changes in flight. */
int kv__memory_admit(struct kv_server *s, uint64_t session, const struct kv_op *op);
/* Returns whether a deletion would outgrow the checkpoints' files unless mounts release the files of earlier ones. */
bool kv__memory_needs_releases(struct kv_server *s, const struct kv_op *op);
/* If a recursive deletion would outgrow those files, this encodes a smaller part of it into `out`. */
void kv__memory_shorten_deletion(struct kv_server *s, const struct kv_op *op, struct buf *out);
/* Returns whether a majority has reported its budgets. Until then, a refusal may rest on too small a member. */
bool kv__memory_is_certain(const struct kv_server *s);
/* Returns whether mounts may acknowledge changes before they are committed. */
bool kv__memory_has_credit(const struct kv_server *s);
/* Returns whether background work may add to the map, which requires a quarter of the budget to be free. */
bool kv__memory_is_ample(const struct kv_server *s);
/* Locks that a mount grants itself cannot be refused later. If the operation asks for a delegation although mounts have
 * no credit or locks exceed their share, this encodes its replacement into `out`. */
void kv__memory_withhold_delegation(const struct kv_server *s, const struct kv_op *op, struct buf *out);
/* Returns how many files the cluster can hold in all, or 0 if that is unknown. */
uint64_t kv__memory_files_max(const struct kv_server *s);
/* Returns the cluster's budget if this node leads and the map takes at least `percent` of it, or else 0. */
uint64_t kv__memory_budget_if_filled(const struct kv_server *s, unsigned percent);
/* Returns the result of the latest survey, which is empty while much of the budget is free. */
const struct fs_owners *kv__memory_owners(const struct kv_server *s);
void kv__memory_status(struct kv_server *s, struct buf *out);

#endif
