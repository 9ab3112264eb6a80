/* address.c - see address.h. */
#include "mr/plan/state/address.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <limits.h>
#include <net/if.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#include "base/address.h"
#include "base/affix.h"
#include "mr/settings.h"
#include "mr/util.h"

static bool is_any_ipv4(const char *listen) { return address_is_wildcard(listen) && *listen != '['; }

static bool is_any_ipv6(const char *listen) { return address_is_wildcard(listen) && *listen == '['; }

/* With its colon. */
static const char *port_of(const char *address) { return address + address_host_part(address).n; }

bool mr__address_is_remote(const char *address) { return !address_is_local(address) && !address_is_loopback(address); }

const char *mr__machine_name(void)
{
    static char name[HOST_NAME_MAX + 1];
    return gethostname(name, sizeof name - 1) == 0 && *name ? name : "localhost";
}

static void add(struct addresses *list, struct slice address)
{
    for (unsigned i = 0; i < list->count; i++)
        if (slice_eq(slice_str(list->items[i]), address)) return;
    if (address.n && list->count < MR_ADDRESSES_MAX) list->items[list->count++] = mr__str(address);
}

void mr__addresses_free(struct addresses *list)
{
    while (list->count) free(list->items[--list->count]);
}

/* Lists the numeric addresses of the interfaces that are up, except for loopback and link-local ones. */
static struct addresses interface_addresses(int family)
{
    struct addresses list = {0};
    struct ifaddrs *all;
    if (getifaddrs(&all) < 0) return list;
    for (const struct ifaddrs *i = all; i; i = i->ifa_next) {
        char text[INET6_ADDRSTRLEN];
        if (!i->ifa_addr || i->ifa_addr->sa_family != family || (i->ifa_flags & (IFF_UP | IFF_LOOPBACK)) != IFF_UP)
            continue;
        const void *raw = &((const struct sockaddr_in *)(const void *)i->ifa_addr)->sin_addr;
        if (family == AF_INET6) raw = &((const struct sockaddr_in6 *)(const void *)i->ifa_addr)->sin6_addr;
        if (inet_ntop(family, raw, text, sizeof text) && !str_starts_with(text, "fe80:")) add(&list, slice_str(text));
    }
    freeifaddrs(all);
    return list;
}

bool mr_names_this_machine(const char *name)
{
    struct addresses own = interface_addresses(AF_INET);
    bool found =
        strcmp(name, "localhost") == 0 || strcmp(name, "127.0.0.1") == 0 || strcasecmp(name, mr__machine_name()) == 0;
    for (unsigned i = 0; i < own.count; i++) found = found || strcmp(own.items[i], name) == 0;
    mr__addresses_free(&own);
    return found;
}

char *mr__address_local(const char *listen)
{
    if (is_any_ipv4(listen)) return str_printf("127.0.0.1%s", port_of(listen));
    if (is_any_ipv6(listen)) return str_printf("[::1]%s", port_of(listen));
    return str_printf("%s", listen);
}

char *mr__address_public(const char *listen)
{
    if (address_is_wildcard(listen)) return str_printf("%s%s", mr__machine_name(), port_of(listen));
    return str_printf("%s", listen);
}

static void put_interfaces(struct buf *line, const char *port, int family)
{
    struct addresses own = interface_addresses(family);
    for (unsigned i = 0; i < own.count; i++)
        buf_printf(line, family == AF_INET6 ? "\t[%s]%s" : "\t%s%s", own.items[i], port);
    mr__addresses_free(&own);
}

/* Other machines may not know this machine's name, so its numeric addresses follow. */
static void put_all_interfaces(struct buf *line, const char *listen)
{
    const char *port = port_of(listen);
    buf_printf(line, "%s%s", mr__machine_name(), port);
    if (is_any_ipv4(listen)) put_interfaces(line, port, AF_INET);
    if (is_any_ipv6(listen) || *listen == '*') put_interfaces(line, port, AF_INET6);
}

void mr__address_line(struct buf *line, const char *listen, bool advertised, const char *host)
{
    SCOPED_TEXT local = mr__address_local(listen);
    buf_printf(line, "%s\t%s\t", local, host);
    if (address_is_wildcard(listen))
        put_all_interfaces(line, listen);
    else if (advertised)
        buf_printf(line, "%s", listen);
    put_u8(line, '\n');
}

static struct slice take_field(struct slice *rest)
{
    struct slice field = slice_of(rest->p, mr__find(*rest, '\t'));
    *rest = slice_after(*rest, min_u64(field.n + 1, rest->n));
    return field;
}

/* A worker that was started through ssh can reach the address from which that connection came. */
static bool is_ssh_client(struct slice address)
{
    const char *connection = getenv("SSH_CONNECTION");
    if (!connection) return false;
    size_t n = strcspn(connection, " ");
    return address.n > n && memcmp(address.p, connection, n) == 0 && address.p[n] == ':';
}

struct addresses mr__addresses_for(const char *line, const char *host, const char *given)
{
    struct addresses list = {0};
    struct slice rest = slice_str(line ? line : "");
    struct slice local = take_field(&rest);
    bool here = slice_eq(take_field(&rest), slice_str(host));

    if (given) add(&list, slice_str(given));
    if (here) add(&list, local);
    for (struct slice others = rest; others.n;) {
        struct slice address = take_field(&others);
        if (is_ssh_client(address)) add(&list, address);
    }
    while (rest.n) add(&list, take_field(&rest));
    return list;
}
