/* entry_reserve.h - lets a volume store a few small keys while disks, memory or a quota refuse files. From LEVEL_0_9.
 *
 * The reserve counts the keys that have been put since the shortage began, each of them once. A deletion takes one off,
 * and the first put that finds ordinary space empties the reserve. A request may fill it only up to the limit of its
 * rank, so that busy programs cannot prevent an election. */
#ifndef QFS_KV_STORE_ENTRY_RESERVE_H
#define QFS_KV_STORE_ENTRY_RESERVE_H

#include "kv/store/entries/entry_rows.h"
#include "kv/store/store.h"

#define KV_RESERVE_VALUE_MAX      4096U
#define KV_RESERVE_COMPONENTS_MAX 8U /* of a new key, which may need a directory for each */
#define KV_RESERVE_TAKEOVER_NS    (60 * NS_PER_S)

/* Each value is the limit of its rank. */
enum kv__reserve_rank {
    KV_RESERVE_REFUSED = 0,
    KV_RESERVE_PUT = 256,
    KV_RESERVE_TAKEOVER = 512, /* The request takes a lock, or checks one that is at most KV_RESERVE_TAKEOVER_NS old. */
    KV_RESERVE_LOCK = 1664,    /* It stores values only with LOCK and UNLOCK. */
};

/* Returns whether the key has at most KV_RESERVE_COMPONENTS_MAX components. */
bool kv__entry_key_is_shallow(struct slice key);
/* Returns the rank with which an ENTRY_CHANGE fits into the reserve. */
enum kv__reserve_rank kv__reserve_admit(const struct kv__store *st, const struct kv_op *op);

/* Both take the file as it was before the change. */
void kv__reserve_note_put(const struct kv__entries *v, const struct kv_entry_step *step, const struct fs_entry *before,
                          bool uses_reserve);
void kv__reserve_note_deletion(const struct kv__entries *v, const struct fs_entry *before);

#endif
