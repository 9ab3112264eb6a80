/* probe.c - see probe.h. */
#include "raft/links/probe.h"

#define BURST_MIN   (UINT64_C(4) * KIB)
#define BURST_MAX   (UINT64_C(2) * MIB)
#define FAST_NS     (12 * NS_PER_MS)
#define SLOW_NS     (60 * NS_PER_MS) /* A busy receiver can delay its acknowledgement by 40 ms. */
#define LONGEST_NS  (100 * NS_PER_MS)
#define ROUND_TRIPS 2u

uint64_t link_probe_step(struct link_probe *p, uint64_t took_ns, uint64_t usual_rate)
{
    check(p->bytes <= BURST_MAX);
    p->round_trip_ns = p->bytes ? min_u64(p->round_trip_ns, took_ns) : took_ns;
    uint64_t transfer_ns = took_ns - p->round_trip_ns;
    uint64_t rate = min_u64(p->bytes * NS_PER_S / (transfer_ns + 1) + 1, LINK_RATE_MAX);
    uint64_t needed_ns = (2 * rate < usual_rate ? SLOW_NS : FAST_NS) + ROUND_TRIPS * p->round_trip_ns;
    bool long_enough = transfer_ns >= min_u64(needed_ns, LONGEST_NS);
    if (long_enough && p->repeated) return rate;
    if (!long_enough && p->bytes == BURST_MAX) return max_u64(rate, usual_rate / 2);
    p->repeated = long_enough;
    if (!long_enough) p->bytes = max_u64(2 * p->bytes, BURST_MIN);
    return 0;
}
