/* addresses.h - the IP addresses that move with a service. Each goes on the interface that has its subnet.
 *
 * It is assigned with the prefix /32 or /128. With the prefix of the subnet, it could become the primary address there,
 * and the kernel would then delete the machine's own address along with it. */
#ifndef QFS_ADMIN_SERVICE_ADDRESSES_H
#define QFS_ADMIN_SERVICE_ADDRESSES_H

#include <netinet/in.h>

#include "base/base.h"

#define NO_LINK_FORMAT "no Ethernet interface has a carrier and an address in the subnet of %.60s"

enum { MOVING_ADDRESSES_MAX = 8, ETHERNET_BYTES = 6 };

struct moving_address {
    char text[INET6_ADDRSTRLEN + sizeof "/128"];
    sa_family_t family;
    uint8_t bytes[sizeof(struct in6_addr)], length, prefix;
    /* moving_address_place() sets the rest. */
    unsigned interface;
    uint8_t hardware[ETHERNET_BYTES];
    unsigned assigned; /* the interface that has the address now, or 0 */
};

struct moving_addresses {
    struct moving_address v[MOVING_ADDRESSES_MAX];
    unsigned n;
};

/* Appends the words of a text such as "192.0.2.50/24 2001:db8::50/64". Returns false if one is no address of a host in
 * a subnet, or if there are too many. */
bool moving_addresses_parse(struct moving_addresses *list, const char *words);

/* Returns why this machine cannot take the addresses, for the caller to free, or NULL. If it `asks`, it also waits a
 * moment for a neighbor that has one of them. */
char *moving_addresses_check(struct moving_addresses list, bool asks);

/* Returns false if no Ethernet interface has a carrier and an address of the machine in the subnet. */
bool moving_address_place(struct moving_address *a);

/* Takes a placed address from the interface that has it. */
void moving_address_drop(struct moving_address *a);

/* The others need an address that has an interface, and return a negative errno if they fail. */

/* Assigns it for some seconds, after which the kernel removes it. */
int moving_address_hold(const struct moving_address *a, unsigned seconds);
/* Tells the neighbors that it is here now. */
int moving_address_announce(const struct moving_address *a);

#endif
