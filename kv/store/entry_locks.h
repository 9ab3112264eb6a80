/* entry_locks.h - gives a holder time to notice that its lock has ended, before another session gets it. From
 * LEVEL_0_9.
 *
 * The end of a session starts its lock delay (entry_sessions.c). A lock can end in two more ways:
 *
 *   - Its file loses its name, which makes the hold void. The lock delay starts when the store *retires* that hold: in
 *     the next maintenance, and at the latest when a change uses the key.
 *   - Its volume continues without its sessions. All keys have a *grace period* after a promotion or `recover`, and in
 *     a volume that may replace a deleted or renamed one. In a restored or copied volume, the existing keys have one.
 */
#ifndef QFS_KV_STORE_ENTRY_LOCKS_H
#define QFS_KV_STORE_ENTRY_LOCKS_H

#include "kv/store/entry_rows.h"
#include "kv/store/query.h"

/* Each `now` is the cluster time. */

/* Does nothing unless the key has a void hold. */
void kv__entry_retire_hold(const struct kv__entries *v, struct slice key, uint64_t now);
bool kv__entry_is_in_grace(const struct kv__entries *v, struct slice key, uint64_t now);
/* Retires the void holds of the keys that an ENTRY_CHANGE locks, which must stay so if the change fails. Returns
 * whether one of those keys is in a grace period. */
bool kv__entry_locks_prepare(const struct kv__store *st, const struct kv_op *op);

/* Marks a volume of keys, unless it has the mark. */
void kv__entry_service_begin(const struct kv__entries *v, uint64_t now);
/* Returns whether the volume lacks that mark, or kv__entry_locks_maintain() would retire a hold. */
bool kv__entry_locks_need_maintenance(const struct kv__entries *v);
void kv__entry_locks_maintain(const struct kv__entries *v, uint64_t now);
/* Returns whether every user may enter the volume. */
bool kv__entry_root_is_public(const struct fs *fs, uint64_t volume);

/* These end the sessions of a deleted volume or of all volumes, and change no file. */
void kv__entry_sessions_drop_volume(const struct kv__store *st, uint64_t volume);
void kv__entry_sessions_drop(struct kv__store *st);

/* Replies to KV_SESSIONS_LOCKS. */
int kv__entry_locks_list(const struct fs *fs, const struct kv_op *op, struct kv__result *res);

#endif
