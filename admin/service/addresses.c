/* addresses.c - see addresses.h. The packets are those of RFC 5227 for IPv4, and of RFC 4861 for IPv6. */
#include "admin/service/addresses.h"

#include <arpa/inet.h>
#include <limits.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <netinet/icmp6.h>
#include <netinet/if_ether.h>
#include <netpacket/packet.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/format.h"
#include "base/scoped.h"
#include "util/now.h"

enum { PROBES = 3, PROBE_MS = 200, NEIGHBOR_HOPS = 255, SOLICITED_BYTES = 3, DECIMAL = 10, DUMP_BYTES = 32768 };

/* ---- parsing ---- */

static bool bit_of(const uint8_t *bytes, unsigned bit)
{
    return bytes[bit / CHAR_BIT] >> (CHAR_BIT - 1 - bit % CHAR_BIT) & 1;
}

/* The first address of a subnet names it, and the last one is its broadcast address. */
static bool names_host(const struct moving_address *a)
{
    const unsigned bits = a->length * CHAR_BIT;
    unsigned ones = 0;
    for (unsigned bit = a->prefix; bit < bits; bit++) ones += bit_of(a->bytes, bit);
    return ones && ones < bits - a->prefix;
}

static bool parse(struct moving_address *a, const char *word, size_t length)
{
    char host[sizeof a->text], *end;
    if (length >= sizeof a->text) return false;
    *a = (struct moving_address){.family = memchr(word, ':', length) ? AF_INET6 : AF_INET};
    a->length = a->family == AF_INET ? sizeof(struct in_addr) : sizeof(struct in6_addr);
    memcpy(a->text, word, length);
    memcpy(host, a->text, sizeof host);
    char *slash = strchr(host, '/');
    if (!slash || slash[1] < '1' || slash[1] > '9') return false;
    *slash = '\0';
    const unsigned long prefix = strtoul(slash + 1, &end, DECIMAL);
    a->prefix = (uint8_t)prefix;
    return !*end && prefix < (unsigned long)a->length * CHAR_BIT && inet_pton(a->family, host, a->bytes) == 1 &&
           names_host(a);
}

bool moving_addresses_parse(struct moving_addresses *list, const char *words)
{
    while (*(words += strspn(words, " "))) {
        const size_t length = strcspn(words, " ");
        if (list->n == MOVING_ADDRESSES_MAX || !parse(&list->v[list->n], words, length)) return false;
        list->n++;
        words += length;
    }
    return true;
}

/* ---- the kernel's table ---- */

static unsigned common_bits(const struct moving_address *a, const uint8_t *other)
{
    unsigned bits = 0;
    while (bits < a->length * CHAR_BIT && bit_of(a->bytes, bits) == bit_of(other, bits)) bits++;
    return bits;
}

static void take_link(struct moving_address *a, int fd, unsigned index)
{
    struct ifreq request = {.ifr_ifindex = (int)index};
    if (ioctl(fd, SIOCGIFNAME, &request) != 0 || ioctl(fd, SIOCGIFFLAGS, &request) != 0) return;
    if ((request.ifr_flags & (IFF_RUNNING | IFF_NOARP)) != IFF_RUNNING) return;
    if (ioctl(fd, SIOCGIFHWADDR, &request) != 0 || request.ifr_hwaddr.sa_family != ARPHRD_ETHER) return;
    a->interface = index;
    memcpy(a->hardware, request.ifr_hwaddr.sa_data, sizeof a->hardware);
}

/* The address of another service is none of the machine's, and its flags show that. */
static void review_address(struct moving_address *a, int fd, const struct nlmsghdr *message)
{
    const struct ifaddrmsg *body = NLMSG_DATA(message);
    const uint32_t moving = IFA_F_DEPRECATED | IFA_F_NOPREFIXROUTE;
    const uint8_t *bytes = NULL;
    uint32_t flags = 0;
    unsigned left = (unsigned)IFA_PAYLOAD(message);
    for (const struct rtattr *at = IFA_RTA(body); RTA_OK(at, left); at = RTA_NEXT(at, left)) {
        if (at->rta_type == IFA_LOCAL || (at->rta_type == IFA_ADDRESS && !bytes)) bytes = RTA_DATA(at);
        if (at->rta_type == IFA_FLAGS) memcpy(&flags, RTA_DATA(at), sizeof flags);
    }
    const unsigned bits = bytes && body->ifa_family == a->family ? common_bits(a, bytes) : 0;
    if (bits == a->length * CHAR_BIT)
        a->assigned = body->ifa_index;
    else if (!a->interface && bits >= a->prefix && (flags & moving) != moving)
        take_link(a, fd, body->ifa_index);
}

bool moving_address_place(struct moving_address *a)
{
    const struct {
        struct nlmsghdr header;
        struct ifaddrmsg body;
    } request = {{sizeof request, RTM_GETADDR, NLM_F_REQUEST | NLM_F_DUMP, 0, 0}, {.ifa_family = (uint8_t)a->family}};
    struct nlmsghdr reply[DUMP_BYTES / sizeof(struct nlmsghdr)];
    const int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
    a->interface = a->assigned = 0;
    if (fd < 0) return false;
    for (bool has_more = send(fd, &request, sizeof request, 0) > 0; has_more;) {
        const ssize_t length = recv(fd, reply, sizeof reply, 0);
        unsigned left = length > 0 ? (unsigned)length : 0;
        has_more = left;
        for (const struct nlmsghdr *at = reply; has_more && NLMSG_OK(at, left); at = NLMSG_NEXT(at, left)) {
            has_more = at->nlmsg_type == RTM_NEWADDR;
            if (has_more) review_address(a, fd, at);
        }
    }
    close(fd);
    return a->interface != 0;
}

static void put_attribute(struct buf *message, unsigned short type, const void *value, size_t length)
{
    const struct rtattr header = {.rta_len = (unsigned short)RTA_LENGTH(length), .rta_type = type};
    check(length == RTA_ALIGN(length));
    buf_append(message, &header, sizeof header);
    buf_append(message, value, length);
}

/* An address that is never preferred is not chosen as the source of this machine's own connections. */
static int change_address(const struct moving_address *a, unsigned interface, unsigned prefix, unsigned seconds)
{
    const uint32_t flags = IFA_F_NODAD | IFA_F_NOPREFIXROUTE;
    const struct ifaddrmsg body = {
        .ifa_family = (uint8_t)a->family, .ifa_prefixlen = (uint8_t)prefix, .ifa_index = interface};
    const struct nlmsghdr header = {.nlmsg_type = seconds ? RTM_NEWADDR : RTM_DELADDR,
                                    .nlmsg_flags =
                                        NLM_F_REQUEST | NLM_F_ACK | (seconds ? NLM_F_CREATE | NLM_F_REPLACE : 0)};
    struct {
        struct nlmsghdr header;
        struct nlmsgerr body;
    } reply;
    SCOPED_BUF message = {0};
    buf_append(&message, &header, sizeof header);
    buf_append(&message, &body, sizeof body);
    put_attribute(&message, IFA_LOCAL, a->bytes, a->length);
    put_attribute(&message, IFA_FLAGS, &flags, sizeof flags);
    put_attribute(&message, IFA_CACHEINFO, &(struct ifa_cacheinfo){.ifa_valid = seconds}, sizeof(struct ifa_cacheinfo));
    ((struct nlmsghdr *)message.p)->nlmsg_len = (uint32_t)message.n;
    const int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
    const bool has_reply = fd >= 0 && send(fd, message.p, message.n, 0) > 0 && recv(fd, &reply, sizeof reply, 0) > 0;
    const int err = has_reply ? reply.body.error : -errno;
    if (fd >= 0) close(fd);
    return err;
}

int moving_address_hold(const struct moving_address *a, unsigned seconds)
{
    return change_address(a, a->interface, a->length * CHAR_BIT, seconds);
}

/* A service that has been running since release 0.14.0 may have the prefix of the subnet. */
void moving_address_drop(struct moving_address *a)
{
    if (!a->assigned) return;
    change_address(a, a->assigned, a->length * CHAR_BIT, 0);
    change_address(a, a->assigned, a->prefix, 0);
    a->assigned = 0;
}

/* ---- the neighbors ---- */

/* A solicitation has the same layout as an advertisement. */
struct neighbor_packet {
    struct nd_neighbor_advert head;
    struct nd_opt_hdr option;
    uint8_t hardware[ETHERNET_BYTES];
};

static struct sockaddr_ll everybody(const struct moving_address *a)
{
    struct sockaddr_ll to = {.sll_family = AF_PACKET,
                             .sll_protocol = htons(ETH_P_ARP),
                             .sll_ifindex = (int)a->interface,
                             .sll_halen = ETHERNET_BYTES};
    memset(to.sll_addr, UINT8_MAX, ETHERNET_BYTES);
    return to;
}

static int open_link(const struct moving_address *a)
{
    const int hops = NEIGHBOR_HOPS, options = SOCK_CLOEXEC | SOCK_NONBLOCK;
    const struct sockaddr_ll link = everybody(a);
    const bool is_arp = a->family == AF_INET;
    const int fd =
        is_arp ? socket(AF_PACKET, SOCK_DGRAM | options, 0) : socket(AF_INET6, SOCK_RAW | options, IPPROTO_ICMPV6);
    if (fd < 0) return -errno;
    if (is_arp ? bind(fd, (const struct sockaddr *)&link, sizeof link) == 0
               : setsockopt(fd, IPPROTO_IPV6, IPV6_MULTICAST_HOPS, &hops, sizeof hops) == 0)
        return fd;
    const int err = -errno;
    close(fd);
    return err;
}

static ssize_t send_arp(int fd, const struct moving_address *a, bool claims)
{
    const struct sockaddr_ll to = everybody(a);
    struct ether_arp packet = {
        .ea_hdr = {htons(ARPHRD_ETHER), htons(ETH_P_IP), ETHERNET_BYTES, sizeof(struct in_addr), htons(ARPOP_REQUEST)}};
    memcpy(packet.arp_sha, a->hardware, sizeof packet.arp_sha);
    memcpy(packet.arp_tpa, a->bytes, sizeof packet.arp_tpa);
    if (claims) memcpy(packet.arp_spa, a->bytes, sizeof packet.arp_spa);
    return sendto(fd, &packet, sizeof packet, 0, (const struct sockaddr *)&to, sizeof to);
}

static ssize_t send_icmp(int fd, const struct moving_address *a, bool claims)
{
    struct sockaddr_in6 to = {.sin6_family = AF_INET6, .sin6_scope_id = a->interface};
    struct neighbor_packet packet = {.option = {claims ? ND_OPT_TARGET_LINKADDR : ND_OPT_SOURCE_LINKADDR, 1}};
    const size_t solicited = sizeof a->bytes - SOLICITED_BYTES;
    packet.head.nd_na_type = claims ? ND_NEIGHBOR_ADVERT : ND_NEIGHBOR_SOLICIT;
    packet.head.nd_na_flags_reserved = claims ? ND_NA_FLAG_OVERRIDE : 0;
    memcpy(&packet.head.nd_na_target, a->bytes, sizeof a->bytes);
    memcpy(packet.hardware, a->hardware, sizeof packet.hardware);
    inet_pton(AF_INET6, claims ? "ff02::1" : "ff02::1:ff00:0", &to.sin6_addr);
    if (!claims) memcpy(to.sin6_addr.s6_addr + solicited, a->bytes + solicited, SOLICITED_BYTES);
    return sendto(fd, &packet, sizeof packet, 0, (const struct sockaddr *)&to, sizeof to);
}

static int send_packet(int fd, const struct moving_address *a, bool claims)
{
    return (a->family == AF_INET ? send_arp(fd, a, claims) : send_icmp(fd, a, claims)) < 0 ? -errno : 0;
}

static bool receive_claim(int fd, const struct moving_address *a)
{
    union {
        struct ether_arp arp;
        struct nd_neighbor_advert icmp;
    } packet;
    const ssize_t length = recv(fd, &packet, sizeof packet, 0);
    if (a->family == AF_INET)
        return length >= (ssize_t)sizeof packet.arp &&
               memcmp(packet.arp.arp_spa, a->bytes, sizeof(struct in_addr)) == 0;
    return length >= (ssize_t)sizeof packet.icmp && packet.icmp.nd_na_type == ND_NEIGHBOR_ADVERT &&
           memcmp(&packet.icmp.nd_na_target, a->bytes, sizeof a->bytes) == 0;
}

/* All are asked at once, because a takeover waits for this. Returns 1 if a neighbor has the address at `*at`. */
static int probe(const struct moving_addresses *list, unsigned *at)
{
    struct pollfd links[MOVING_ADDRESSES_MAX];
    int result = 0;
    for (unsigned i = 0; i < list->n; i++) links[i] = (struct pollfd){.fd = open_link(&list->v[i]), .events = POLLIN};
    for (unsigned round = 0; !result && list->n && round < PROBES; round++) {
        const uint64_t end = now_ns(CLOCK_MONOTONIC) + PROBE_MS * NS_PER_MS;
        for (unsigned i = 0; !result && i < list->n; *at = i++)
            result = links[i].fd < 0 ? links[i].fd : send_packet(links[i].fd, &list->v[i], false);
        while (!result && now_ns(CLOCK_MONOTONIC) < end) {
            poll(links, list->n, PROBE_MS);
            for (unsigned i = 0; !result && i < list->n; *at = i++) result = receive_claim(links[i].fd, &list->v[i]);
        }
    }
    for (unsigned i = 0; i < list->n; i++)
        if (links[i].fd >= 0) close(links[i].fd);
    return result;
}

char *moving_addresses_check(struct moving_addresses list, bool asks)
{
    unsigned at = 0;
    int taken = 0;
    for (unsigned i = 0; !taken && i < list.n; at = i++) {
        const bool is_placed = moving_address_place(&list.v[i]);
        taken = list.v[i].assigned != 0;
        if (!is_placed && !taken) return str_printf(NO_LINK_FORMAT, list.v[i].text);
    }
    if (!taken && asks) taken = probe(&list, &at);
    if (taken < 0) return str_printf("the address %s cannot be checked: %s", list.v[at].text, err_text(taken));
    return taken ? str_printf("the address %s is already in use", list.v[at].text) : NULL;
}

int moving_address_announce(const struct moving_address *a)
{
    const int fd = open_link(a);
    if (fd < 0) return fd;
    const int err = send_packet(fd, a, true);
    close(fd);
    return err;
}
