/* listen.c - chooses the TCP addresses to listen on.
 *
 * Debian maps a machine's own name to 127.0.1.1, so listening on that name would shut out all other machines. Such a
 * listener moves to all interfaces: at once with TLS, and otherwise when the process first dials a remote peer, so that
 * an unauthenticated cluster on one machine is never exposed. An explicit loopback address stays as it is. */
#include <netdb.h>
#include <strings.h>
#include <stdlib.h>
#include <unistd.h>

#include "io/io_priv.h"

#define DEBIAN_HOST_ADDRESS 0x7f000101u /* 127.0.1.1 */

bool io__all_loopback(const struct io__addresses *list)
{
    for (unsigned i = 0; i < list->n; i++) {
        const union io__address *a = &list->v[i];
        bool loopback = a->any.sa_family == AF_INET6
                            ? IN6_IS_ADDR_LOOPBACK(&a->v6.sin6_addr)
                            : ntohl(a->v4.sin_addr.s_addr) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET;
        if (!loopback) return false;
    }
    return true;
}

static bool names_this_machine(const struct io__endpoint *e)
{
    char own[HOST_NAME_MAX + 1] = "";
    struct io__addresses numeric;
    io__lookup(e->address.host, e->address.port, AI_NUMERICHOST, &numeric);
    if (numeric.n || strncasecmp(e->address.host, "localhost", strlen("localhost")) == 0) return false;
    for (unsigned i = 0; i < e->found.n; i++) {
        const struct sockaddr_in *a = &e->found.v[i].v4;
        if (a->sin_family == AF_INET && ntohl(a->sin_addr.s_addr) == DEBIAN_HOST_ADDRESS) return true;
    }
    return gethostname(own, sizeof own - 1) == 0 && strcasecmp(own, e->address.host) == 0;
}

/* Skips addresses that this machine does not have. Any other failure undoes the whole call. */
static int bind_all(struct io__net *n, const struct io__endpoint *e, const struct io__addresses *list)
{
    int result = -EADDRNOTAVAIL;
    for (unsigned i = 0; i < list->n; i++) {
        int fd = io__addr_listen_tcp(&list->v[i]);
        int err = fd < 0 ? fd : io__net_listen_fd(n, fd, e);
        if (err == -EADDRNOTAVAIL || err == -EAFNOSUPPORT) continue;
        if (err) {
            io__net_unlisten(n, e);
            return err;
        }
        result = 0;
    }
    return result;
}

static int bind_everywhere(struct io__net *n, const struct io__endpoint *e)
{
    struct io__addresses any;
    io__lookup(NULL, e->address.port, AI_PASSIVE, &any);
    int err = bind_all(n, e, &any);
    if (!err)
        trace_info(n->loop->trace,
                   "net: %s is a loopback address on this machine; listening on port %s of all interfaces instead",
                   e->address.host, e->address.port);
    return err;
}

int io__listen_tcp(struct io__net *n, const char *addr, void (*accept)(void *arg, struct conn *c), void *arg)
{
    struct io__endpoint e = {.id = ++n->endpoints, .accept = accept, .arg = arg};
    int err = address_parse(addr, &e.address) ? 0 : -EINVAL;
    if (!err) err = io__tls_prepare(n);
    if (err) return err;
    io__lookup(e.address.host[0] ? e.address.host : NULL, e.address.port, AI_PASSIVE, &e.found);
    if (e.found.n == 0) return QE_HOST;
    if (!io__all_loopback(&e.found)) return bind_all(n, &e, &e.found);
    e.movable = names_this_machine(&e);
    if (e.movable && n->tls.ctx) return bind_everywhere(n, &e);
    err = bind_all(n, &e, &e.found);
    if (err) return err;
    n->loopback = xrealloc(n->loopback, sizeof e);
    *n->loopback = e;
    if (e.movable)
        trace_warn(n->loop->trace,
                   "net: %s is a loopback address on this machine; other machines cannot connect unless "
                   "this process has a remote peer or listens on *:%s",
                   e.address.host, e.address.port);
    return 0;
}

void io__listen_remote_peer(struct io__net *n, const char *peer)
{
    if (!n->loopback) return;
    struct io__endpoint e = *n->loopback;
    free(n->loopback);
    n->loopback = NULL;
    if (e.movable) {
        io__net_unlisten(n, &e);
        if (bind_everywhere(n, &e) == 0) return;
        int err = bind_all(n, &e, &e.found);
        if (err)
            trace_error(n->loop->trace, "net: cannot listen on %s:%s: %s", e.address.host, e.address.port,
                        err_text(err));
    }
    trace_warn(n->loop->trace,
               "net: this process listens only on loopback (%s:%s), where its remote peer %s cannot reach it; use "
               "--listen '*:%s'",
               e.address.host, e.address.port, peer, e.address.port);
}
