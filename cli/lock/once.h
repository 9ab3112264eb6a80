/* once.h - `lock --once-per`: records the last successful run in an attribute of the lock file.
 *
 * Cron starts a line when the machine's own clock shows its time, so all machines agree on that reading however their
 * clocks differ. The cluster's clock covers the calls that do not follow such a schedule. */
#ifndef QFS_CLI_LOCK_ONCE_H
#define QFS_CLI_LOCK_ONCE_H

#include "base/base.h"

/* When `quorumfs lock` was called, in milliseconds since 1970. */
struct once_time {
    uint64_t own_ms, cluster_ms;
};

/* The margin of a twentieth allows for a late start by cron, and for a day of 23 hours. */
static inline bool once_same_period(struct once_time a, struct once_time b, uint64_t period_ms)
{
    uint64_t own = max_u64(a.own_ms, b.own_ms) - min_u64(a.own_ms, b.own_ms);
    uint64_t cluster = max_u64(a.cluster_ms, b.cluster_ms) - min_u64(a.cluster_ms, b.cluster_ms);
    return own < period_ms - period_ms / 20 || cluster < period_ms / 2;
}

struct once {
    uint64_t period_ms;
    uint64_t began; /* by supervisor_now() */
    struct once_time called;
    bool has_run;
};

/* Call this before waiting for the lock. */
struct once once_begin(uint64_t period_ms);
/* Both take a descriptor that holds the lock, and return 0 or a negative errno. The first sets `has_run`. */
int once_check(struct once *once, int fd);
int once_record(const struct once *once, int fd);

#endif
