/* drafts.h - the directories that an `undelete` with an identity is building, so that health can report abandoned ones.
 * From LEVEL_0_15. See admin/backup/undelete/draft.h.
 *
 *   key                                   value
 *   _ | 9 | directory | hash64 of name    u64 inode; u64 session that has created or last renamed it, or 0 for a mount
 */
#ifndef QFS_KV_STORE_DRAFTS_H
#define QFS_KV_STORE_DRAFTS_H

#include "kv/kv.h"

struct kv__store;

/* Call this after an operation has succeeded. */
void kv__drafts_after(struct kv__store *st, const struct kv_op *op, const struct kv_reply *reply);
/* Counts the drafts whose session is not running, among the first few thousand, and appends the key of one. */
uint32_t kv__drafts_abandoned(const struct kv__store *st, bool (*is_running)(void *ctx, uint64_t session), void *ctx,
                              struct buf *key);

#endif
