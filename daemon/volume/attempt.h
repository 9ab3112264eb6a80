/* attempt.h - calls the driver with a time limit. The driver runs in a process of its own, because only SIGKILL ends a
 * call into a mount that has no quorum. */
#ifndef QFS_DAEMON_VOLUME_ATTEMPT_H
#define QFS_DAEMON_VOLUME_ATTEMPT_H

#include "daemon/volume/driver.h"

struct attempt {
    enum driver_outcome outcome;
    json_t *reply; /* never NULL; the caller owns it */
};

/* `timeout_ms` replaces the driver's own limit, and 0 means none. */
struct attempt attempt_call(const struct driver *d, enum driver_verb verb, const json_t *request, uint64_t timeout_ms);
/* Reads the monotonic clock. */
uint64_t attempt_now_ms(void);

#endif
