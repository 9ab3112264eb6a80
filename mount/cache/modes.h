/* modes.h (public) - where a mount writes back: everywhere with -o writeback, and otherwise in the volumes that have
 * that option.
 *
 * A mount that *follows* the volumes learns the mode of one from the reply to each lease request or change in it. The
 * store grants it no exclusive lease elsewhere, so a wrong belief cannot defer a change there.
 *
 * All such volumes share one stream. A change or sync *outside* them neither waits for the stream nor fails with it.
 * Removals, renames and truncations do both, so that mv(1) into such a volume removes its source only when the copy is
 * durable. So does a sync of the mount's root. However, a rescue fails only the removals of the users whose changes it
 * saves. If the side of an inode is unknown, its call waits, and the store is asked before the call fails. */
#ifndef QFS_CACHE_MODES_H
#define QFS_CACHE_MODES_H

#include "mount/cache/cache.h"

/* Call it before the first call. It has no effect on a cache that writes back everywhere. */
void cache_follow_volumes(struct cache *c);
/* Returns in how many volumes a following mount has been told to write back. */
uint64_t cache_writeback_volumes(const struct cache *c);
/* Whether the inode is known to lie where the mount writes back. */
bool cache_writes_back(const struct cache *c, uint64_t ino);
/* The same, but true if that is unknown and the mount writes back somewhere. */
bool cache_may_write_back(const struct cache *c, uint64_t ino);
/* Whether the inode has changes that are not committed. */
bool cache_has_unsent(const struct cache *c, uint64_t ino);

/* In the flags of cache_sync(): the caller has a loss of its own to report, unless the reply's OFF is 1, which says
 * that the inode is outside. */
#define CACHE_SYNC_LOCATES 2u
#define CACHE_SYNC_VOLUMES 4u /* The sync covers the stream, although its inode may be outside. */

/* The rest is for mount/cache/. */
struct footprint;
/* Returns whether the volume no longer writes back. */
bool cache__take_mode(struct cache *c, const struct kv_lease_image *image, bool has_unreported_loss);
/* Takes the update in the reply to a synchronous change. */
void cache__learn_modes(const struct footprint *f, struct slice update);
/* Returns the inode whose side decides whether a change or sync depends on the stream, or 0 if it does anyway. */
uint64_t cache__border_inode(const struct cache *c, const struct kv_op *op);
/* The same for a change that has waited for the stream, whose changes are about to be rescued. */
uint64_t cache__border_after_loss(const struct cache *c, const struct kv_op *op);
/* Whether the replica shows that no change in the stream is on the inode's side. */
bool cache__is_beside_stream(const struct cache *c, uint64_t ino);
/* Returns the root of the write-back volume that is known to lie above the inode, or else that of the mount. */
uint64_t cache__rescue_home(const struct cache *c, uint64_t ino);
/* Judges the store's reply to kv_op_volume_settings(). */
bool cache__is_outside(const struct cache *c, const struct kv_reply *settings);

#endif
