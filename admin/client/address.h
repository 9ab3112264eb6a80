/* address.h - the syntax of node addresses and of the directory that may follow them. */
#ifndef QFS_CLUSTER_ADDRESS_H
#define QFS_CLUSTER_ADDRESS_H

#include <limits.h>
#include <stdbool.h>

/* Returns NULL if `addr` is a valid HOST:PORT or unix:PATH, and otherwise what is wrong with it. With `wildcard`, the
 * host may be "*" or empty. No name is resolved. */
const char *address_fault(const char *addr, bool wildcard);
/* Tries to bind a TCP address, whose host must be numeric or "*". Returns 0 or a negative errno, which is -EINVAL for a
 * name. */
int address_try_listen(const char *addr);
/* Returns true if the host is a numeric address that this machine does not have. */
bool address_is_missing(const char *addr);
/* Returns the ":/PATH" that ends a cluster specification, or NULL. */
const char *address_path_suffix(const char *spec);
/* Writes a path in the cluster as "/a/b", or "" for the root. Returns false if it contains ".." or is too long. */
bool cluster_path_normalize(const char *path, char out[PATH_MAX]);

#endif
