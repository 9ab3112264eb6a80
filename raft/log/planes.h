/* planes.h - the addresses of parity columns (raft/stripe.h).
 *
 * The offsets of an entry from LOG_PARITY_OFFSET on form *planes*, one for each kind of parity column. A byte of a
 * plane is live while the entry's byte at the same offset is. The log therefore needs no knowledge of a band's code,
 * and cannot lose parity while it replays older rows. */
#ifndef QFS_RAFT_LOG_PLANES_H
#define QFS_RAFT_LOG_PLANES_H

#include "raft/log/log.h"

#define LOG_PLANE_BYTES   (UINT32_C(1) << 24)
#define LOG_PLANES        24u
#define LOG_PARITY_OFFSET (2 * LOG_PLANE_BYTES)

_Static_assert(LOG_ENTRY_MAX < LOG_PLANE_BYTES, "an entry fits in a plane, and the body of a thin one precedes them");

static inline bool log_is_parity(uint32_t off)
{
    return off >= LOG_PARITY_OFFSET && off < LOG_PARITY_OFFSET + LOG_PLANES * LOG_PLANE_BYTES;
}

/* Returns the offset at which the plane of this byte begins, or 0 for a byte of the entry itself. */
static inline uint32_t log_plane_of(uint32_t off) { return log_is_parity(off) ? off - off % LOG_PLANE_BYTES : 0; }

/* Returns whether these addresses can hold file data or parity. */
static inline bool log_is_payload(uint32_t off, uint64_t n)
{
    return off - log_plane_of(off) + n <= (uint64_t)LOG_ENTRY_MAX;
}

#endif
