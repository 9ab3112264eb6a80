/* host.c - the address of a machine's node, and what both kinds of host share. */
#include "setup/host.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <inttypes.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>
#include <unistd.h>

#include "cluster/address.h"
#include "cluster/identity.h"
#include "setup/up.h"
#include "kv/status_keys.h"

#define DEFAULT_PORT "7100"
#define SYSTEM_LOCK  "/run/quorumfs-setup.pid"
#define ASK_MS       2000

int host_lock(const struct machine *m)
{
    if (!m->system) return up_lock(m->dir);
    pid_t holder = 0;
    int lock = pidfile_lock(SYSTEM_LOCK, &holder);
    if (lock == QE_BUSY) return fail(lock, "another `quorumfs init`, `join` or `leave` is running (pid %d)", holder);
    return lock < 0 ? fail(lock, "cannot write " SYSTEM_LOCK ": %s", err_text(lock)) : lock;
}

int host_select_identity(const struct machine *m)
{
    return cli_identity_select(machine_identity(m->dir, m->role == ROLE_NODE ? ROLE_ADMIN : m->role).text);
}

struct machine_path host_mount_point(const struct machine *m)
{
    struct machine_path point = machine_path(m->dir, "mnt");
    if (m->mount[0]) snprintf(point.text, sizeof point.text, "%s", m->mount);
    return point;
}

bool host_peers(const struct machine *m, char out[HOST_PEERS_BYTES])
{
    struct cluster cluster;
    size_t used = 0;
    out[0] = '\0';
    if (cluster_load(m->dir, &cluster) != 0) return false;
    for (const struct raft_member *p = cluster.members; p < cluster.members + cluster.n; p++)
        if (p->id != m->node.id) used += (size_t)snprintf(out + used, ADDR_MAX + 1, "%s%s", used ? "," : "", p->addr);
    return used > 0;
}

int host_ask_node(struct io_loop *loop, const struct machine *m)
{
    struct buf status = {0};
    char text[32];
    uint64_t id = 0;
    int err = cli_node_status(loop, m->node.addr, ASK_MS, &status);
    if (!err &&
        !(status_value(buf_slice(&status), STATUS_ID, text, sizeof text) && parse_u64(text, &id) && id == m->node.id))
        err = -EADDRINUSE;
    buf_free(&status);
    return err;
}

int host_node_silent(const struct machine *m, int err, const char *log)
{
    return fail(EXIT_FAILED,
                "node %" PRIu64 " does not reply at %s: %s. If that is not an address of this machine, repeat the "
                "command with the right --address. Otherwise see %s",
                m->node.id, m->node.addr, err_text(err), log);
}

/* ---- choosing the address ---- */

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

/* Returns the number of candidates and writes the first. An address of the preferred interface is the only one. */
static unsigned find_host(const struct ifaddrs *all, int family, const char *preferred, char host[NI_MAXHOST])
{
    unsigned found = 0;
    for (const struct ifaddrs *a = all; a; a = a->ifa_next) {
        if (!is_reachable(a, family)) continue;
        bool best = strcmp(a->ifa_name, preferred) == 0;
        socklen_t size = family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6);
        if (best || found++ == 0) check(getnameinfo(a->ifa_addr, size, host, NI_MAXHOST, NULL, 0, NI_NUMERICHOST) == 0);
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
    snprintf(m->node.addr, ADDR_MAX, strchr(host, ':') ? "[%.64s]:" DEFAULT_PORT : "%.64s:" DEFAULT_PORT, host);
    return EXIT_OK;
}

/* Returns 0 or a negative errno. A name counts as -EADDRNOTAVAIL. */
static int try_listen(const char *addr)
{
    char host[ADDR_MAX];
    const char *colon = strrchr(addr, ':');
    int brackets = addr[0] == '[', on = 1;
    snprintf(host, sizeof host, "%.*s", (int)(colon - addr) - 2 * brackets, addr + brackets);
    struct addrinfo hints = {.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV, .ai_socktype = SOCK_STREAM}, *found = NULL;
    if (getaddrinfo(strcmp(host, "*") == 0 ? "0.0.0.0" : host, colon + 1, &hints, &found) != 0) return -EADDRNOTAVAIL;
    int fd = socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool bound = fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
                 bind(fd, found->ai_addr, found->ai_addrlen) == 0;
    int err = bound ? 0 : -errno;
    if (fd >= 0) close(fd);
    freeaddrinfo(found);
    return err;
}

static int parse_address(const char *command, const char *given, char out[ADDR_MAX])
{
    struct in6_addr v6;
    const char *colon = strrchr(given, ':');
    int length = 0;
    if (inet_pton(AF_INET6, given, &v6) == 1)
        length = snprintf(out, ADDR_MAX, "[%s]:" DEFAULT_PORT, given);
    else
        length = snprintf(out, ADDR_MAX, colon && !strchr(colon, ']') ? "%s" : "%s:" DEFAULT_PORT, given);
    const char *fault = length >= ADDR_MAX ? "it is too long" : address_fault(out, false);
    if (!fault && address_is_local(out)) fault = "other machines cannot reach a unix socket";
    if (!fault && (strncmp(out, "0.0.0.0:", strlen("0.0.0.0:")) == 0 || strncmp(out, "[::]:", strlen("[::]:")) == 0))
        fault = "it must name this machine as the others reach it";
    if (!fault && strpbrk(out, "'\"\\$` \n")) fault = "it contains a quote or a space";
    return fault ? usage_error(command, "--address needs HOST or HOST:PORT, not '%s': %s", given, fault) : EXIT_OK;
}

/* The node listens only on an address that was given and that this machine has. A name or a forwarded address may stand
 * for any interface. */
int host_choose_address(const char *command, const char *given, struct machine *m)
{
    int code = EXIT_OK;
    if (given)
        code = parse_address(command, given, m->node.addr);
    else if (m->founder)
        code = guess_address(command, m);
    else
        snprintf(m->node.addr, ADDR_MAX, ":" DEFAULT_PORT);
    if (code) return code;
    bool exact = given && (try_listen(m->node.addr) != -EADDRNOTAVAIL || strncmp(given, "localhost", 9) == 0);
    snprintf(m->listen, sizeof m->listen, exact ? "%s" : "*%.8s", exact ? m->node.addr : strrchr(m->node.addr, ':'));
    return EXIT_OK;
}

int host_check_port(const struct machine *m)
{
    int err = try_listen(m->listen);
    if (!err || err == -EADDRNOTAVAIL) return EXIT_OK;
    return fail(EXIT_FAILED, "cannot listen on %s: %s; choose another port with --address HOST:PORT", m->listen,
                err_text(err));
}
