/* address.h (public) - takes network addresses apart. An address is HOST:PORT, [IPV6]:PORT or unix:PATH. No name is
 * resolved. */
#ifndef QFS_BASE_ADDRESS_H
#define QFS_BASE_ADDRESS_H

#include "base/buf.h"

#define ADDRESS_HOST_MAX 256

struct address {
    char host[ADDRESS_HOST_MAX]; /* without brackets; empty if it was "*" or missing */
    char port[8];                /* a decimal number of at most 65535 */
};

/* Returns false unless `addr` is a TCP address. */
bool address_parse(const char *addr, struct address *out);
/* Writes HOST:PORT, with brackets around an IPv6 address. Returns false if it does not fit. */
bool address_format(const char *host, const char *port, char *out, size_t size);

/* Returns the path of a unix socket, or NULL for any other address. */
const char *address_unix_path(const char *addr);
static inline bool address_is_local(const char *addr) { return address_unix_path(addr) != NULL; }
/* Returns what precedes the last colon, with any brackets, or the whole address if it has none. */
struct slice address_host_part(const char *addr);
/* Returns true if a listener at this address accepts connections on every interface. */
bool address_is_wildcard(const char *addr);
bool address_is_loopback(const char *addr);

#endif
