/* exclusive.h - the replicated rules for the lock of an exclusive mount (kv/exclusive.h). From LEVEL_0_12. */
#ifndef QFS_KV_STORE_EXCLUSIVE_H
#define QFS_KV_STORE_EXCLUSIVE_H

#include "kv/store/query.h"

/* Returns the session that has the volume, which may be dormant, or 0. */
uint64_t kv__exclusive_holder(const struct kv__store *st, uint64_t volume);
/* Returns whether a session other than the current one has it, from LEVEL_0_13. */
bool kv__exclusive_bars(const struct kv__store *st, uint64_t volume);
/* Returns whether a holder would lose its volume at once to anybody who asks. Only queries may call it. */
bool kv__exclusive_is_silent(const struct kv__store *st, const struct kv__session *session);
/* Returns the error with which a change of the current session is refused, or 0. */
int kv__exclusive_refusal(const struct kv__store *st, const struct kv_op *op);
/* Returns whether it takes or releases a volume, which is the only use of locks by a session that is no mount. */
bool kv__exclusive_is_hold(const struct kv__store *st, const struct kv_op *op);
/* Returns whether a GETXATTR asks for KV_EXCLUSIVE_XATTR of an exclusive volume. */
bool kv__exclusive_stands_for(const struct fs *fs, const struct kv_op *op);
/* These execute VOLUME_USE, VOLUME_MARK and VOLUME_EXCLUSIVE. */
int kv__exclusive_use(const struct kv__store *st, const struct kv_op *op, struct kv__result *res);
int kv__exclusive_mark(struct kv__store *st, const struct kv_op *op);
int kv__exclusive_set(struct kv__store *st, const struct kv_op *op);
/* Moves KV_EXCLUSIVE_XATTR into the record of a volume, from LEVEL_0_13. It accepts any inode. */
void kv__exclusive_adopt(struct fs *fs, uint64_t volume);
/* Gives each volume the options that its attributes show when the cluster reaches LEVEL_0_13. */
void kv__exclusive_upgrade(struct kv__store *st);
/* Executes a VOLUME_LIST with KV_VOLUME_HOLDERS. It visits each volume at most once. */
int kv__exclusive_list(const struct kv__store *st, const struct kv_op *op, struct kv__result *res);

#endif
