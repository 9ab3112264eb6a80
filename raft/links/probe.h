/* probe.h - measures the rate of a link with bursts that double until they take long enough to be timed.
 *
 * The first burst is empty and gives the round trip. The last size is sent twice, because its first burst may have
 * passed on the credit of a traffic shaper or waited for TCP's slow start. */
#ifndef QFS_RAFT_LINKS_PROBE_H
#define QFS_RAFT_LINKS_PROBE_H

#include "raft/links/link.h"

/* A zeroed struct is at the start. */
struct link_probe {
    uint64_t bytes; /* of the burst to send */
    uint64_t round_trip_ns;
    bool repeated;
};

/* Takes the time from sending the burst to its echo. Returns the bytes per second, or 0 if another burst is needed. */
uint64_t link_probe_step(struct link_probe *p, uint64_t took_ns, uint64_t usual_rate);

#endif
