/* address.h - the file in a job's directory that tells workers where its coordinator listens.
 *
 * It is one line of TAB-separated fields: the address for workers on the coordinator's machine, that machine's identity
 * (mr__this_host()), and any number of addresses that other machines may try. */
#ifndef QFS_MR_JOB_ADDRESS_H
#define QFS_MR_JOB_ADDRESS_H

#include "base/base.h"

#define MR_ADDRESSES_MAX 16U

struct addresses {
    char *items[MR_ADDRESSES_MAX];
    unsigned count;
};

/* Returns the address at which this machine reaches its own listener. The caller frees it. */
char *mr__address_local(const char *listen);

/* The same for other machines. */
char *mr__address_public(const char *listen);

/* Appends the line for a coordinator that listens on `listen`. Unless `advertised`, it offers other machines nothing.
 */
void mr__address_line(struct buf *line, const char *listen, bool advertised, const char *host);

/* Lists the addresses that a worker on `host` should try, best first. `line` and `given`, an address that the user
 * gave, may be NULL. */
struct addresses mr__addresses_for(const char *line, const char *host, const char *given);
void mr__addresses_free(struct addresses *list);

/* Returns true if `address` is TCP and not a loopback address. */
bool mr__address_is_remote(const char *address);

/* Returns this machine's name, for messages. */
const char *mr__machine_name(void);

#endif
