/* addresses.h - the IP addresses that move with a service. Each goes on the interface that has its subnet. */
#ifndef QFS_ADMIN_SERVICE_ADDRESSES_H
#define QFS_ADMIN_SERVICE_ADDRESSES_H

#include <netinet/in.h>

#include "base/base.h"

enum { MOVING_ADDRESSES_MAX = 8, ETHERNET_BYTES = 6 };

struct moving_address {
    char text[INET6_ADDRSTRLEN + sizeof "/128"];
    sa_family_t family;
    uint8_t bytes[sizeof(struct in6_addr)], length, prefix;
    /* moving_address_place() sets the rest. */
    unsigned interface;
    uint8_t hardware[ETHERNET_BYTES];
    bool is_assigned; /* This machine has the address. */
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

/* Returns false if no Ethernet interface has another address in the subnet. */
bool moving_address_place(struct moving_address *a);

/* The others need a placed address, and return a negative errno if they fail. */

/* Assigns it for some seconds, after which the kernel removes it. With 0, it is removed now. */
int moving_address_hold(const struct moving_address *a, unsigned seconds);
/* Tells the neighbors that it is here now. */
int moving_address_announce(const struct moving_address *a);

#endif
