/* network.c - see network.h. */
#include "admin/setup/network.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>

#include "base/format.h"
#include "admin/client/address.h"

static void default_route_interface(char out[IF_NAMESIZE + 1])
{
    char line[256], name[IF_NAMESIZE + 1], destination[16], mask[16];
    FILE *routes = fopen("/proc/net/route", "re");
    out[0] = '\0';
    while (routes && !out[0] && fgets(line, sizeof line, routes))
        if (sscanf(line, "%16s %15s %*s %*s %*s %*s %*s %15s", name, destination, mask) == 3 &&
            strcmp(destination, "00000000") == 0 && strcmp(mask, "00000000") == 0)
            memcpy(out, name, sizeof name);
    if (routes) fclose(routes);
}

static bool is_reachable(const struct ifaddrs *a, int family)
{
    if (!a->ifa_addr || a->ifa_addr->sa_family != family || !(a->ifa_flags & IFF_UP) || a->ifa_flags & IFF_LOOPBACK)
        return false;
    return family == AF_INET || !IN6_IS_ADDR_LINKLOCAL(&((const struct sockaddr_in6 *)(void *)a->ifa_addr)->sin6_addr);
}

static void format_host(const struct ifaddrs *a, char host[NI_MAXHOST])
{
    socklen_t size = a->ifa_addr->sa_family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6);
    check(getnameinfo(a->ifa_addr, size, host, NI_MAXHOST, NULL, 0, NI_NUMERICHOST) == 0);
}

/* Returns the number of candidates and writes the first. An address of the preferred interface is the only one. */
static unsigned find_host(const struct ifaddrs *all, int family, const char *preferred, char host[NI_MAXHOST])
{
    unsigned found = 0;
    for (const struct ifaddrs *a = all; a; a = a->ifa_next) {
        if (!is_reachable(a, family)) continue;
        bool best = strcmp(a->ifa_name, preferred) == 0;
        if (best || found++ == 0) format_host(a, host);
        if (best) return 1;
    }
    return found;
}

/* An address rather than the host name, which other machines often cannot resolve. */
static int guess_address(const char *command, struct machine *m)
{
    char host[NI_MAXHOST] = "127.0.0.1", preferred[IF_NAMESIZE + 1];
    struct ifaddrs *all = NULL;
    if (getifaddrs(&all) != 0) return usage_error(command, "cannot list this machine's addresses; give --address");
    default_route_interface(preferred);
    unsigned found = find_host(all, AF_INET, preferred, host);
    if (!found) found = find_host(all, AF_INET6, preferred, host);
    freeifaddrs(all);
    if (found > 1)
        return usage_error(command,
                           "this machine has several addresses; choose the one that the others reach with "
                           "--address, such as --address %s",
                           host);
    if (!found && m->system) return usage_error(command, "this machine has no network address; give --address");
    check(address_format(host, NETWORK_PORT, m->node.addr, ADDR_MAX));
    return EXIT_OK;
}

void network_name_choice(const struct machine *m)
{
    char host[NI_MAXHOST];
    struct address chosen;
    struct buf others = {0};
    struct ifaddrs *all = NULL;
    if (!address_parse(m->node.addr, &chosen) || getifaddrs(&all) != 0) return;
    for (const struct ifaddrs *a = all; a; a = a->ifa_next) {
        if (!is_reachable(a, AF_INET) && !is_reachable(a, AF_INET6)) continue;
        format_host(a, host);
        if (strcmp(host, chosen.host) != 0) buf_printf(&others, "%s%s (%s)", others.n ? ", " : "", host, a->ifa_name);
    }
    freeifaddrs(all);
    if (others.n)
        printf(
            "address: chose %s, but this machine also has %s.\nIf the other machines must use one of those, repeat the "
            "command with --address, or run `quorumfs address` later.\n",
            chosen.host, (char *)others.p);
    buf_free(&others);
}

const char *network_parse(const char *given, const char *port, char out[ADDR_MAX])
{
    struct in6_addr v6;
    const char *rest = given + address_host_part(given).n;
    bool fits = false;
    if (inet_pton(AF_INET6, given, &v6) == 1)
        fits = address_format(given, port, out, ADDR_MAX);
    else if (rest[0] && !strchr(rest, ']'))
        fits = snprintf(out, ADDR_MAX, "%s", given) < ADDR_MAX;
    else
        fits = snprintf(out, ADDR_MAX, "%s:%s", given, port) < ADDR_MAX;
    const char *fault = fits ? address_fault(out, false) : "it is too long";
    if (fault) return fault;
    if (address_is_local(out)) return "other machines cannot reach a unix socket";
    if (address_is_wildcard(out)) return "it must name this machine as the others reach it";
    return strpbrk(out, "'\"\\$`, \t\n") ? "it contains a quote, a comma or a space" : NULL;
}

/* The page has no authentication, so one that is bound to loopback never moves to a network. */
static void move_http(struct machine *m, const char *old_host, const char *new_host)
{
    struct address page;
    char moved[ADDR_MAX];
    if (!old_host[0] || !address_parse(m->http, &page) || strcasecmp(page.host, old_host) != 0) return;
    if (address_is_loopback(m->http) && !address_is_loopback(m->node.addr)) return;
    if (address_format(new_host, page.port, moved, sizeof moved)) memcpy(m->http, moved, sizeof moved);
}

/* The node listens only on an address that was given and that this machine has. A name or a forwarded address may stand
 * for any interface. */
int network_choose(const char *command, const char *given, struct machine *m)
{
    struct address a, old;
    if (!address_parse(m->node.addr, &old)) old = (struct address){.port = NETWORK_PORT};
    const char *fault = given ? network_parse(given, old.port, m->node.addr) : NULL;
    if (fault) return usage_error(command, "the address must be HOST or HOST:PORT, not '%s': %s", given, fault);
    if (!given) snprintf(m->node.addr, ADDR_MAX, ":" NETWORK_PORT);
    int code = !given && m->founder ? guess_address(command, m) : EXIT_OK;
    if (code) return code;
    check(address_parse(m->node.addr, &a));
    if (given) move_http(m, old.host, a.host);
    int err = given ? address_try_listen(m->node.addr) : -EINVAL;
    bool exact = (err != -EINVAL && err != -EADDRNOTAVAIL) || strncmp(a.host, "localhost", strlen("localhost")) == 0;
    if (exact)
        memcpy(m->listen, m->node.addr, ADDR_MAX);
    else
        check(address_format("*", a.port, m->listen, ADDR_MAX));
    return EXIT_OK;
}

int network_check_port(const struct machine *m)
{
    int err = address_try_listen(m->listen);
    if (!err || err == -EINVAL) return EXIT_OK;
    return fail(EXIT_FAILED, "cannot listen on %s: %s; choose another port, as in HOST:7101", m->listen, err_text(err));
}

int network_check_http(const char *addr)
{
    int err = addr[0] ? address_try_listen(addr) : 0;
    if (!err || err == -EINVAL) return EXIT_OK;
    return fail(EXIT_FAILED, "cannot serve HTTP on %s: %s; give --http another address", addr, err_text(err));
}
