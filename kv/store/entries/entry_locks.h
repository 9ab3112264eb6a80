/* entry_locks.h - gives a holder time to notice that its lock has ended, before another session gets it. From
 * LEVEL_0_9.
 *
 * The end of a session starts its lock delay (entry_sessions.c). If a locked file loses its name, the hold is void. The
 * delay then starts when the store *retires* that hold: in the next maintenance, or when a change uses the key.
 *
 * Programs know a lock by its path. When the tree at a path is replaced, that path therefore gets a *grace period*, in
 * which no key gets a new holder. It lasts until the former holders have had their lock delay, or the longest possible
 * one if the cluster cannot know them.
 */
#ifndef QFS_KV_STORE_ENTRY_LOCKS_H
#define QFS_KV_STORE_ENTRY_LOCKS_H

#include "kv/store/entries/entry_rows.h"
#include "kv/store/query.h"

/* Each `now` is the cluster time. */

/* Does nothing unless the key has a void hold. */
void kv__entry_retire_hold(const struct kv__entries *v, struct slice key, uint64_t now);
/* Returns false for a held key, which its holder may lock again. */
bool kv__entry_is_in_grace(const struct kv__store *st, const struct kv__entries *v, struct slice key);
/* Retires the void holds of the keys that an ENTRY_CHANGE locks, which must stay so if the change fails. Returns
 * whether one of those keys is in a grace period. */
bool kv__entry_locks_prepare(const struct kv__store *st, const struct kv_op *op);

/* Marks a volume of keys, unless it has the mark. If it is new at its path, this starts the grace period there. */
void kv__entry_service_begin(const struct kv__entries *v, uint64_t now);
/* Returns whether the volume lacks that mark, or kv__entry_locks_maintain() would retire a hold. */
bool kv__entry_locks_need_maintenance(const struct kv__entries *v);
void kv__entry_locks_maintain(const struct kv__entries *v, uint64_t now);
/* Returns whether every user may enter the volume. */
bool kv__entry_root_is_public(const struct fs *fs, uint64_t volume);

/* These end the sessions of a deleted volume or of all volumes, and change no file. */
void kv__entry_sessions_drop_volume(const struct kv__store *st, uint64_t volume);
void kv__entry_sessions_drop(struct kv__store *st);

/* Executes KV_SESSIONS_SUSPEND. The reply's data is in st->draft. */
int kv__entry_locks_suspend(struct kv__store *st, const struct kv_op *op, struct kv_reply *reply);
/* Ends the suspensions of a session of the store. */
void kv__entry_locks_resume(const struct kv__store *st, uint64_t session);

/* Replies to KV_SESSIONS_LOCKS. */
int kv__entry_locks_list(const struct fs *fs, const struct kv_op *op, struct kv__result *res);

#endif
