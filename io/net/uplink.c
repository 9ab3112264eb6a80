/* uplink.c - see uplink.h. It follows a packet through the kernel's tables: the route names the next hop, the neighbour
 * table has its hardware address, and a bridge's forwarding table has the port for that. It uses rtnetlink(7), because
 * /sys may belong to another network namespace. */
#include "io/net/uplink.h"

#include <linux/rtnetlink.h>
#include <net/ethernet.h>
#include <netinet/in.h>
#include <unistd.h>

#include "base/base.h"

#define LAYERS_MAX  8u
#define REPLY_BYTES (32 * KIB)

struct hop {
    uint8_t family;
    uint8_t address[sizeof(struct in6_addr)];
    uint8_t hardware[ETH_ALEN];
    uint32_t interface;
};

static struct slice address_of(const struct hop *hop)
{
    return slice_of(hop->address, hop->family == AF_INET ? sizeof(struct in_addr) : sizeof(struct in6_addr));
}

/* ---- rtnetlink ---- */

/* Gets the body of a reply. Returns true if it was the wanted one, and has then updated `hop`. */
typedef bool reply_fn(struct slice body, struct hop *hop);

static bool receive(int fd, reply_fn *take, struct hop *hop)
{
    _Alignas(struct nlmsghdr) uint8_t buffer[REPLY_BYTES];
    for (ssize_t left; (left = recv(fd, buffer, sizeof buffer, MSG_DONTWAIT)) > 0;) {
        for (struct nlmsghdr *reply = (struct nlmsghdr *)buffer; NLMSG_OK(reply, left);
             reply = NLMSG_NEXT(reply, left)) {
            if (reply->nlmsg_type < NLMSG_MIN_TYPE) return false;
            if (take(slice_of(NLMSG_DATA(reply), NLMSG_PAYLOAD(reply, 0)), hop)) return true;
        }
    }
    return false;
}

/* The kernel prepares each reply within the calls here, so nothing waits. */
static bool query(uint16_t type, uint16_t flags, struct slice body, reply_fn *take, struct hop *hop)
{
    struct nlmsghdr header = {
        .nlmsg_len = (uint32_t)NLMSG_LENGTH(body.n), .nlmsg_type = type, .nlmsg_flags = NLM_F_REQUEST | flags};
    struct buf request = {0};
    int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
    if (fd < 0) return false;
    buf_append(&request, &header, sizeof header);
    put_bytes(&request, body);
    bool found = send(fd, request.p, request.n, 0) > 0 && receive(fd, take, hop);
    buf_free(&request);
    close(fd);
    return found;
}

/* Returns the value of an attribute that follows the fixed part of `body`, or an empty slice. */
static struct slice attribute(struct slice body, size_t fixed_bytes, int type)
{
    if (body.n <= fixed_bytes) return (struct slice){0};
    ssize_t left = (ssize_t)(body.n - fixed_bytes);
    for (struct rtattr *a = (struct rtattr *)(body.p + fixed_bytes); RTA_OK(a, left); a = RTA_NEXT(a, left))
        if ((a->rta_type & NLA_TYPE_MASK) == type) return slice_of(RTA_DATA(a), RTA_PAYLOAD(a));
    return (struct slice){0};
}

static bool copy_value(void *out, size_t size, struct slice value)
{
    if (!value.p || value.n != size) return false;
    memcpy(out, value.p, size);
    return true;
}

/* ---- the tables ---- */

static bool take_route(struct slice body, struct hop *hop)
{
    copy_value(hop->address, address_of(hop).n, attribute(body, sizeof(struct rtmsg), RTA_GATEWAY));
    return copy_value(&hop->interface, sizeof hop->interface, attribute(body, sizeof(struct rtmsg), RTA_OIF));
}

static void put_address(struct buf *out, uint16_t type, struct slice address)
{
    const struct rtattr header = {.rta_len = (uint16_t)RTA_LENGTH(address.n), .rta_type = type};
    buf_append(out, &header, sizeof header);
    put_bytes(out, address);
}

/* Replaces the destination in `hop` with the next hop towards it. */
static bool follow_route(const struct hop *source, struct hop *hop)
{
    const struct rtmsg route = {.rtm_family = hop->family};
    struct buf body = {0};
    buf_append(&body, &route, sizeof route);
    put_address(&body, RTA_SRC, address_of(source));
    put_address(&body, RTA_DST, address_of(hop));
    bool found = query(RTM_GETROUTE, 0, buf_slice(&body), take_route, hop);
    buf_free(&body);
    return found;
}

static bool take_neighbour(struct slice body, struct hop *hop)
{
    const struct ndmsg *entry = (const struct ndmsg *)body.p;
    return slice_eq(attribute(body, sizeof *entry, NDA_DST), address_of(hop)) &&
           (uint32_t)entry->ndm_ifindex == hop->interface &&
           copy_value(hop->hardware, sizeof hop->hardware, attribute(body, sizeof *entry, NDA_LLADDR));
}

static bool take_port(struct slice body, struct hop *hop)
{
    const struct ndmsg *entry = (const struct ndmsg *)body.p;
    if (!slice_eq(attribute(body, sizeof *entry, NDA_MASTER), slice_of(&hop->interface, sizeof hop->interface)) ||
        !slice_eq(attribute(body, sizeof *entry, NDA_LLADDR), slice_of(hop->hardware, sizeof hop->hardware)))
        return false;
    hop->interface = (uint32_t)entry->ndm_ifindex;
    return true;
}

static bool search_neighbours(uint8_t family, reply_fn *take, struct hop *hop)
{
    const struct ndmsg all = {.ndm_family = family};
    return query(RTM_GETNEIGH, NLM_F_DUMP, slice_of(&all, sizeof all), take, hop);
}

/* The kinds vlan, macvlan and ipvlan send through a parent, which a container cannot see. */
static bool take_parent(struct slice body, struct hop *hop)
{
    const size_t fixed = sizeof(struct ifinfomsg);
    struct slice kind = attribute(attribute(body, fixed, IFLA_LINKINFO), 0, IFLA_INFO_KIND);
    return kind.n && memmem(kind.p, kind.n, "vlan", strlen("vlan")) && !attribute(body, fixed, IFLA_LINK_NETNSID).n &&
           copy_value(&hop->interface, sizeof hop->interface, attribute(body, fixed, IFLA_LINK));
}

/* Moves to the parent or the bridge port below the interface, if it has one. */
static bool descend(struct hop *hop)
{
    const struct ifinfomsg link = {.ifi_index = (int)hop->interface};
    return query(RTM_GETLINK, 0, slice_of(&link, sizeof link), take_parent, hop) ||
           search_neighbours(AF_BRIDGE, take_port, hop);
}

static struct hop hop_at(const struct sockaddr_storage *end)
{
    struct hop hop = {.family = AF_INET};
    struct sockaddr_in6 ipv6;
    memcpy(&ipv6, end, sizeof ipv6);
    const struct in6_addr *v6 = &ipv6.sin6_addr;
    if (end->ss_family == AF_INET) {
        memcpy(hop.address, &((const struct sockaddr_in *)end)->sin_addr, sizeof(struct in_addr));
    } else if (IN6_IS_ADDR_V4MAPPED(v6)) {
        memcpy(hop.address, v6->s6_addr + sizeof *v6 - sizeof(struct in_addr), sizeof(struct in_addr));
    } else {
        hop.family = AF_INET6;
        hop.interface = ipv6.sin6_scope_id; /* of a link-local address */
        memcpy(hop.address, v6, sizeof *v6);
    }
    return hop;
}

bool io__socket_uplink(int fd, char name[IF_NAMESIZE])
{
    struct sockaddr_storage own = {0}, peer = {0};
    if (getsockname(fd, (struct sockaddr *)&own, &(socklen_t){sizeof own}) || own.ss_family == AF_UNIX) return false;
    if (getpeername(fd, (struct sockaddr *)&peer, &(socklen_t){sizeof peer})) return false;
    struct hop source = hop_at(&own), hop = hop_at(&peer);
    if (!hop.interface && !follow_route(&source, &hop)) return false;
    search_neighbours(hop.family, take_neighbour, &hop);
    for (unsigned layer = 0; layer < LAYERS_MAX; layer++)
        if (!descend(&hop)) break;
    return if_indextoname(hop.interface, name) != NULL;
}
