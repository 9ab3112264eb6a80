/* driver.h - answers the calls of Docker's volume plugin protocol. It keeps no state between calls. */
#ifndef QFS_CLI_VOLUME_DRIVER_H
#define QFS_CLI_VOLUME_DRIVER_H

#include <jansson.h>
#include <stdint.h>

struct driver {
    const char *directory; /* absolute, and inside a mount of the cluster; each volume is an entry of it */
    uint64_t timeout_ms;
};

/* Returns the reply, which has the member "Err" after a failure, or NULL if `call` is not part of the protocol.
 * `request` is NULL if the body was not JSON. */
json_t *driver_call(const struct driver *d, const char *call, const json_t *request);

#endif
