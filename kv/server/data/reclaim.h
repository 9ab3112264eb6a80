/* reclaim.h - the part of the defragmenter that frees the remnants of coded ranges (fs/data/remnant.h).
 *
 * The leader surveys the ranges when the count of remnants has changed, and moves one at a time. Moved data has copies
 * until it is coded again, so a move can take more space than it frees:
 *
 * - A range is moved at once if copies of its used bytes are no larger than its columns. Nobody can therefore occupy
 *   more of the disks with parity than without it. This also runs on a full cluster, within its reserve.
 * - Other ranges are moved only while new data is coded promptly, and only a bounded amount ahead of the coding.
 * - A range of which less than a sixteenth is unused stays.
 * - In a band with lost data, any remnant is a reason to move. It may be the lost part, which nobody could overwrite or
 *   delete, and without which the parity cannot be repaired.
 *
 * A move changes no tree, so standbys do it too. None of this state is replicated. */
#ifndef QFS_KV_SERVER_RECLAIM_H
#define QFS_KV_SERVER_RECLAIM_H

#include "kv/kv.h"

struct kv__reclaim;

struct kv__reclaim *kv__reclaim_new(struct kv_server *s);
void kv__reclaim_free(struct kv__reclaim *r);
/* Called when leadership is won or lost. */
void kv__reclaim_reset(struct kv__reclaim *r);
void kv__reclaim_tick(struct kv__reclaim *r);
/* Called when the proposed MOVE has been applied or abandoned. */
void kv__reclaim_finished(struct kv__reclaim *r);

/* Returns the bytes of the remnants that are freed when their space is needed, or earlier. */
uint64_t kv__reclaim_expected(const struct kv__reclaim *r);
/* Returns whether a survey is running or due. */
bool kv__reclaim_pending(const struct kv__reclaim *r);
/* Returns whether a change that lacks so many bytes has reason to wait. */
bool kv__reclaim_may_free(const struct kv__reclaim *r, uint64_t bytes);
/* Returns whether a recent move frees its space only once it is coded. A change may have to wait for many of those. */
bool kv__reclaim_is_advancing(const struct kv__reclaim *r);

#endif
