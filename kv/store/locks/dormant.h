/* dormant.h - keeps the file locks of a silent mount until another client wants one. From LEVEL_0_7.
 *
 *               its time to live passes              a conflicting request, or a week
 *     active -----------------------------> dormant ----------------------------------> ended
 *            <-----------------------------
 *                   its next change
 *
 * A dormant session keeps only its lock records, stored replies and confinement. It holds no lease, deleted file or
 * snapshot, and no list shows it. A conflicting request ends it before that request is executed, so it delays nobody.
 * Its lock polls fail, which makes a mount of any release send a change before it relies on a lock again.
 *
 *   key               value
 *   M | 0 | session   u64 locked files that have a name, u32 held snapshot or 0, u8 whether it sends close hints */
#ifndef QFS_KV_STORE_DORMANT_H
#define QFS_KV_STORE_DORMANT_H

#include "kv/store/store.h"

#define KV_DORMANT_MAX 4096U /* Further sessions end when they expire. */
/* So does one with more locks, whose memory nobody could find or free. */
#define KV_DORMANT_LOCKS_MAX 65536U

/* Makes the current session, which has expired, dormant. The caller releases the rest. Returns false if it must end. */
bool kv__dormant_begin(struct kv__store *st);
/* Makes the current session active again. Returns false if it must end, because a file that it locks was deleted. */
bool kv__dormant_wake(struct kv__store *st);
void kv__dormant_forget(struct kv__store *st, uint64_t session);
bool kv__is_dormant(const struct omap *map, uint64_t session);
/* Returns a dormant session whose locks are in the way of the operation, or 0. */
uint64_t kv__dormant_obstacle(const struct kv__store *st, const struct kv_op *op);

#endif
