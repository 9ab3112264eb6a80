/* silence.h - measures how long the cluster has left a probe without any sign of life. Pure.
 *
 * The probe needs a majority but no lease, so a slow recall is no silence. Neither is a slow link that moves bytes. */
#ifndef QFS_MOUNT_QUICKSTAT_SILENCE_H
#define QFS_MOUNT_QUICKSTAT_SILENCE_H

#include "base/base.h"

#define SILENCE_POLL_NS (50 * NS_PER_MS)
/* A client leaves a leader that hangs after 2 s, and its leases end then. */
#define SILENCE_ABSENT_NS (2500 * NS_PER_MS)

/* It is all zeros while no probe is in flight. */
struct silence {
    bool probing;
    uint64_t traffic, sampled_at;
    uint64_t length;
};

/* `traffic` is the value of kv_client_traffic(). */
static inline struct silence silence__begin(uint64_t traffic, uint64_t now)
{
    return (struct silence){.probing = true, .traffic = traffic, .sampled_at = now};
}

/* A long gap between two samples counts only without a connection. This process may have been paused, with the reply
 * waiting in its socket. */
static inline void silence__sample(struct silence *s, uint64_t traffic, uint64_t now)
{
    check(s->probing && now >= s->sampled_at);
    s->length += traffic ? min_u64(now - s->sampled_at, 2 * SILENCE_POLL_NS) : now - s->sampled_at;
    if (traffic && traffic != s->traffic) s->length = 0;
    s->traffic = traffic;
    s->sampled_at = now;
}

#endif
