/* tenure.h (public) - leases that the mount relies on for the kernel's pages of a file (mount/kernel/mappings.h).
 *
 * A *tenure* is a number that stays the same from the grant of a lease to its return. No other client changes the file
 * during a tenure. Even a cache without memory takes these leases. */
#ifndef QFS_CACHE_TENURE_H
#define QFS_CACHE_TENURE_H

#include "mount/cache/cache.h"

/* Whether the leases for which the hook lease_ends() has not run are known to be in force. */
bool cache_leases_are_valid(struct cache *c);
/* Returns 0 unless the inode's lease is known to be in force. */
uint64_t cache_tenure(struct cache *c, uint64_t ino);
/* Stores the current attributes if they are known without a request. */
bool cache_leased_attr(struct cache *c, uint64_t ino, struct fs_attr *attr);
/* Whether a write at `off` would now be applied at the end of the file, before any change by another client. */
bool cache_owns_end(struct cache *c, uint64_t ino, uint64_t off);

/* Asks for the lease unless it is contended, and keeps it while it is idle. Returns true if the outcome is still open,
 * in which case the call must be repeated. */
bool cache_want_lease(struct cache *c, uint64_t ino);
/* Undoes that and cache_delay_return(). */
void cache_unwant_lease(struct cache *c, uint64_t ino);
/* While `delays` is set, a recall of the current lease is not answered. The leader revokes it after some seconds. */
void cache_delay_return(struct cache *c, uint64_t ino, bool delays);

#endif
