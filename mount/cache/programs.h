/* programs.h (public) - keeps other clients from overwriting the programs that run from this mount.
 *
 * While a file runs, the cache returns its lease only down to KV_LEASE_NAME. On a regular file, that level conflicts
 * with changes of the contents and with nothing else (kv/store/leases/lease_conflict.c). The leader refuses such a
 * change with ETXTBSY if the holder is alive, and otherwise revokes the lease as usual. A start therefore costs no
 * commit if the file is leased, and a loss of the lease fences nobody.
 *
 * The mount also reports its programs to the leader, which has them only in memory. That lets the leader refuse an open
 * for writing without recalling the leases of readers, and lets `quorumfs locks` list them.
 *
 * The cluster does not know who has a file open for writing, so it cannot refuse a start during a copy. A writer that
 * has already changed the file therefore goes on. The program's mount gives its lease up, and asks again a second
 * later. */
#ifndef QFS_CACHE_PROGRAMS_H
#define QFS_CACHE_PROGRAMS_H

#include "mount/cache/cache.h"

/* The calls for one inode nest. */
void cache_program_begins(struct cache *c, uint64_t ino);
void cache_program_ends(struct cache *c, uint64_t ino);
/* They mark the first change of the contents through a descriptor, and its close. These calls nest too. */
void cache_writer_begins(struct cache *c, uint64_t ino);
void cache_writer_ends(struct cache *c, uint64_t ino);

/* The rest is for mount/cache/. */
void cache__programs_init(struct cache *c);
void cache__programs_retire(struct cache *c);
void cache__programs_free(struct cache *c);
/* Whether a program needs the lease of the file. */
bool cache__is_running(const struct cache *c, uint64_t ino);
bool cache__is_being_written(const struct cache *c, uint64_t ino);
/* Lets the program do without its lease for a while. Returns false if the file does not run. */
bool cache__program_yields(struct cache *c, uint64_t ino);
/* Asks for the leases that the programs lack. */
void cache__programs_tick(struct cache *c);
/* Schedules that, because all leases have ended. */
void cache__programs_recheck(struct cache *c);
/* Call it with each poll, because a new leader knows no programs. */
void cache__programs_report(struct cache *c);

#endif
