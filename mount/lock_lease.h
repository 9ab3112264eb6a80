/* lock_lease.h (public) - the ioctls by which `quorumfs lock` learns how long its flock(2) lock is safe. Both take a
 * descriptor that holds the lock, store a uint64_t, and fail with EIO once the lock is lost. */
#ifndef QFS_MOUNT_LOCK_LEASE_H
#define QFS_MOUNT_LOCK_LEASE_H

#include <stdint.h>
#include <sys/ioctl.h>

/* The nanoseconds for which no other mount can get the lock, even if this one stops, crashes or is cut off. */
#define MOUNT_IOC_LOCK_LEASE _IOR('q', 0xa0, uint64_t)
/* The index of a new log entry, which is greater than the number that any earlier holder got. */
#define MOUNT_IOC_LOCK_FENCE _IOR('q', 0xa1, uint64_t)

#endif
