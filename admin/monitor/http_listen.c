/* http_listen.c - see http_listen.h. */
#include "admin/monitor/http_listen.h"

#include <netdb.h>
#include <netinet/in.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/address.h"

bool http_address_valid(const char *addr)
{
    struct address a;
    return address_parse(addr, &a) && address_host_part(addr).n && addr[1] != ']' &&
           strspn(a.port, "0") < strlen(a.port);
}

static int listen_on(const struct sockaddr *addr, socklen_t length)
{
    int on = 1, off = 0, fd = socket(addr->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) return -errno;
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (addr->sa_family == AF_INET6) setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
    if (bind(fd, addr, length) == 0 && listen(fd, SOMAXCONN) == 0) return fd;
    int err = -errno;
    close(fd);
    return err;
}

static bool is_loopback(const struct sockaddr *addr)
{
    if (addr->sa_family == AF_INET6) return IN6_IS_ADDR_LOOPBACK(&((const struct sockaddr_in6 *)addr)->sin6_addr);
    return ntohl(((const struct sockaddr_in *)addr)->sin_addr.s_addr) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET;
}

/* A name with several addresses stands for its first IPv4 address, if it has one. */
static int listen_on_host(const char *host, const char *port, bool loopback_only, const char **why)
{
    struct addrinfo *list, hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    int err = getaddrinfo(host, port, &hints, &list);
    if (err) {
        *why = gai_strerror(err);
        return QE_HOST;
    }
    const struct addrinfo *chosen = list;
    while (chosen->ai_next && chosen->ai_family != AF_INET) chosen = chosen->ai_next;
    if (chosen->ai_family != AF_INET) chosen = list;
    bool is_refused = loopback_only && !is_loopback(chosen->ai_addr);
    int fd = is_refused ? HTTP_NOT_LOOPBACK : listen_on(chosen->ai_addr, chosen->ai_addrlen);
    freeaddrinfo(list);
    if (fd < 0) *why = is_refused ? "it is not a loopback address" : err_text(fd);
    return fd;
}

static bool is_abandoned(const struct sockaddr_un *addr)
{
    struct stat st;
    if (lstat(addr->sun_path, &st) != 0 || !S_ISSOCK(st.st_mode)) return false;
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) return false;
    bool is_refused = connect(fd, (const struct sockaddr *)addr, sizeof *addr) != 0 && errno == ECONNREFUSED;
    close(fd);
    return is_refused;
}

static int listen_on_path(const char *path, const char **why)
{
    struct sockaddr_un addr = {.sun_family = AF_UNIX};
    int fd = path[0] ? -ENAMETOOLONG : -ENOENT;
    if (path[0] && strlen(path) < sizeof addr.sun_path) {
        memcpy(addr.sun_path, path, strlen(path));
        if (is_abandoned(&addr)) unlink(path);
        fd = listen_on((const struct sockaddr *)&addr, sizeof addr);
    }
    if (fd < 0) *why = err_text(fd);
    return fd;
}

/* "*" means all addresses of both families, or only those of IPv4 on a machine without IPv6. */
int http_listen(const char *addr, bool loopback_only, const char **why)
{
    struct address a;
    if (address_is_local(addr)) return listen_on_path(address_unix_path(addr), why);
    if (!address_parse(addr, &a)) {
        *why = gai_strerror(EAI_NONAME);
        return QE_HOST;
    }
    if (a.host[0]) return listen_on_host(a.host, a.port, loopback_only, why);
    int fd = listen_on_host("::", a.port, loopback_only, why);
    return fd == -EAFNOSUPPORT || fd == -EADDRNOTAVAIL ? listen_on_host("0.0.0.0", a.port, loopback_only, why) : fd;
}

bool http_listener_address(int fd, char out[ADDR_MAX])
{
    struct sockaddr_storage bound = {0};
    struct address a;
    socklen_t length = sizeof bound;
    return getsockname(fd, (struct sockaddr *)&bound, &length) == 0 && bound.ss_family != AF_UNIX &&
           getnameinfo((struct sockaddr *)&bound, length, a.host, sizeof a.host, a.port, sizeof a.port,
                       NI_NUMERICHOST | NI_NUMERICSERV) == 0 &&
           address_format(a.host, a.port, out, ADDR_MAX);
}
