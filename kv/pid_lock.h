/* pid_lock.h (public) - the lock that keeps other sessions from destroying the pid file of a live process.
 *
 * It is an ordinary exclusive flock on the file's inode number with KV_PID_LOCK added. It therefore has a table of its
 * own, and never meets the locks that programs take on the file. That table is never delegated, because the store has
 * to know the holder. mount/pid_file.h says who takes the lock, and kv/store/locks/pid_files.h what it prevents. */
#ifndef QFS_KV_PID_LOCK_H
#define QFS_KV_PID_LOCK_H

#include "kv/kv.h"

#define KV_PID_LOCK (UINT64_C(1) << 62) /* above the tag of a snapshot */

static inline bool kv_is_pid_lock(uint64_t table) { return (table & KV_PID_LOCK) != 0; }
/* Returns the inode that a lock table belongs to. */
static inline uint64_t kv_locked_file(uint64_t table) { return table & ~KV_PID_LOCK; }

#endif
