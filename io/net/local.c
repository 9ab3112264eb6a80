/* local.c - see local.h. */
#include "io/net/local.h"

#include <ifaddrs.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>

static struct in_addr ipv4(const void *address) { return ((const struct sockaddr_in *)address)->sin_addr; }

static const struct in6_addr *ipv6(const void *address) { return &((const struct sockaddr_in6 *)address)->sin6_addr; }

static bool same_host(const struct sockaddr *a, const struct sockaddr *b)
{
    if (a->sa_family != b->sa_family) return false;
    if (a->sa_family == AF_INET) return ipv4(a).s_addr == ipv4(b).s_addr;
    return memcmp(ipv6(a), ipv6(b), sizeof(struct in6_addr)) == 0;
}

static bool is_own_address(const struct sockaddr *address)
{
    struct ifaddrs *all;
    bool found = false;
    if (getifaddrs(&all)) return false;
    for (const struct ifaddrs *one = all; one && !found; one = one->ifa_next)
        found = one->ifa_addr && same_host(address, one->ifa_addr);
    freeifaddrs(all);
    return found;
}

bool io__peer_is_local(int fd)
{
    struct sockaddr_storage own = {0};
    struct sockaddr_storage other = {0};
    struct sockaddr *peer = (struct sockaddr *)&other;
    if (getsockname(fd, (struct sockaddr *)&own, &(socklen_t){sizeof own})) return false;
    if (own.ss_family == AF_UNIX) return true;
    if (getpeername(fd, peer, &(socklen_t){sizeof other})) return false;
    if (other.ss_family == AF_INET && ntohl(ipv4(peer).s_addr) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET) return true;
    /* The kernel connects to a secondary address from the primary one. */
    return same_host(peer, (struct sockaddr *)&own) || is_own_address(peer);
}
