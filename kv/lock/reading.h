/* reading.h - decides when a mount asks for a read delegation, and which requests it can execute under one.
 *
 * A read delegation lets a mount grant shared locks on certain ranges, which are its *scope*. Any number of mounts can
 * have one for the same file. A mount asks for one when it keeps locking the same ranges, and none exclusively. It asks
 * only for those ranges, because a writer that needs a part of the scope of a silent mount ends that mount's session.
 */
#ifndef QFS_KV_LOCK_READING_H
#define QFS_KV_LOCK_READING_H

#include "base/contention.h"
#include "kv/lock/table.h"

/* A zeroed struct has seen no request. */
struct lock_reading {
    bool delegated;
    struct lock_table scope; /* what has been granted, or else what the mount would ask for */
    unsigned extensions;     /* how often the scope has grown */
    unsigned repeats;        /* shared locks since it last grew */
    uint64_t noted_at;
    struct contention contention;
};

/* Records a request to lock or unlock that is about to be executed. */
void kv__lock_reading_note(struct lock_reading *reading, const struct kv_lock *request, uint64_t now);
bool kv__lock_reading_wanted(const struct lock_reading *reading, uint64_t now);
/* Takes the scope from the records of a reply, if they have one. */
void kv__lock_reading_accept(struct lock_reading *reading, const struct lock_table *records);
/* Returns whether no lock of another mount can affect the request. */
bool kv__lock_reading_decides(const struct lock_reading *reading, const struct kv_lock *request);

#endif
