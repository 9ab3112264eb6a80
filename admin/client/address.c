/* address.c - see address.h. */
#include "admin/client/address.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <unistd.h>

#include "admin/client/cluster.h"
#include "kv/path.h"

#define DIGITS     "0123456789"
#define NAME_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ" DIGITS ".-_"

static const char *host_fault(char *host, bool wildcard)
{
    size_t length = strlen(host);
    struct in6_addr v6;
    struct in_addr v4;
    if (!length || strcmp(host, "*") == 0) return wildcard ? NULL : "it names no host";
    if (host[0] == '[' && host[length - 1] == ']') {
        host[--length] = '\0';
        if (!strchr(++host, ':')) return host_fault(host, wildcard);
        host[strcspn(host, "%")] = '\0';
        return inet_pton(AF_INET6, host, &v6) == 1 ? NULL : "the brackets do not hold an IPv6 address";
    }
    if (strchr(host, ':')) return "it has more than one colon; write HOST:PORT or [IPV6]:PORT, separated by commas";
    if (strspn(host, NAME_CHARS) != length) return "a host name has only letters, digits, '.', '-' and '_'";
    if (strspn(host, DIGITS ".") == length && !inet_aton(host, &v4)) return "the host is not an IPv4 address";
    return NULL;
}

const char *address_fault(const char *addr, bool wildcard)
{
    char host[ADDR_MAX];
    uint64_t port;
    const char *colon = strrchr(addr, ':');
    if (strlen(addr) >= ADDR_MAX) return "it is too long";
    if (address_is_local(addr)) return address_unix_path(addr)[0] ? NULL : "it names no socket";
    if (!colon || strlen(colon + 1) > 5 || !parse_u64(colon + 1, &port) || port == 0 || port > UINT16_MAX)
        return "it does not end with a port from 1 to 65535";
    snprintf(host, sizeof host, "%.*s", (int)(colon - addr), addr);
    return host_fault(host, wildcard);
}

int address_try_listen(const char *addr)
{
    struct address a;
    struct addrinfo hints = {.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV, .ai_socktype = SOCK_STREAM}, *found = NULL;
    if (!address_parse(addr, &a) || getaddrinfo(a.host[0] ? a.host : "0.0.0.0", a.port, &hints, &found) != 0)
        return -EINVAL;
    int on = 1, fd = socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool bound = fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
                 bind(fd, found->ai_addr, found->ai_addrlen) == 0;
    int err = bound ? 0 : -errno;
    if (fd >= 0) close(fd);
    freeaddrinfo(found);
    return err;
}

/* Port 0 cannot get in the way of a node that is starting. */
bool address_is_missing(const char *addr)
{
    struct address a;
    char any_port[ADDR_MAX];
    return address_parse(addr, &a) && address_format(a.host, "0", any_port, sizeof any_port) &&
           address_try_listen(any_port) == -EADDRNOTAVAIL;
}

const char *address_path_suffix(const char *spec)
{
    const size_t prefix = strlen("unix");
    for (const char *at = strstr(spec, ":/"); at; at = strstr(at + 1, ":/")) {
        const char *word = at;
        while (word > spec && word[-1] != ',' && word[-1] != '=') word--;
        if ((size_t)(at - word) != prefix || strncmp(word, "unix", prefix) != 0) return at;
    }
    return NULL;
}

bool cluster_path_normalize(const char *path, char out[PATH_MAX])
{
    struct buf key = {0};
    bool valid = kv_path_normalize(path, &key) && key.n + 2 <= PATH_MAX;
    for (struct slice rest = buf_slice(&key); valid && rest.n;) valid = kv_path_next(&rest).n <= NAME_MAX;
    out[0] = '\0';
    if (valid && key.n) snprintf(out, PATH_MAX, "/%.*s", (int)key.n, (const char *)key.p);
    buf_free(&key);
    return valid;
}
