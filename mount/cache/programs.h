/* programs.h - keeps other clients from overwriting the programs that run from this mount.
 *
 * While a file runs, the cache returns its lease only down to KV_LEASE_NAME. On a regular file, that level conflicts
 * with changes of the contents and with nothing else (kv/store/leases/lease_conflict.c). The leader refuses such a
 * change with ETXTBSY if the holder is alive, and otherwise revokes the lease as usual. A start therefore costs no
 * commit if the file is leased, and a loss of the lease fences nobody. */
#ifndef QFS_CACHE_PROGRAMS_H
#define QFS_CACHE_PROGRAMS_H

#include "mount/cache/cache.h"

/* The calls for one inode nest. */
void cache_program_begins(struct cache *c, uint64_t ino);
void cache_program_ends(struct cache *c, uint64_t ino);

/* The rest is for mount/cache/. */
bool cache__is_running(const struct cache *c, uint64_t ino);
/* Asks for the leases that the programs lack. */
void cache__programs_tick(struct cache *c);

#endif
