/* resolve.c - resolves the host names of dialled connections.
 *
 * A loop remembers the last result for each address and refreshes it in the background, so only the first dial waits
 * for the resolver. A failed refresh keeps the previous addresses. Each lookup runs on a detached thread that shares
 * only a socket with the loop: a slow lookup delays neither other lookups nor the exit of the process. */
#include <netdb.h>
#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>

#include "io/io_priv.h"

#define REFRESH_NS (1 * NS_PER_S)

struct io__name {
    struct list link; /* net.names */
    struct io__net *net;
    struct io__addresses found;
    uint64_t found_at;      /* 0 until the first lookup has finished */
    unsigned abandoned;     /* dials that their user gave up; selects the address to try first */
    struct io_watch *watch; /* on fd, while a lookup runs */
    int fd;
    struct list waiting; /* connections, through their `later` link */
    char addr[];
};

struct lookup {
    struct address address;
    int fd;
};

static void add_unique(struct io__addresses *list, const struct addrinfo *ai)
{
    if (list->n == IO_ADDRESSES_MAX || ai->ai_addrlen > sizeof list->v[0]) return;
    for (unsigned i = 0; i < list->n; i++)
        if (memcmp(&list->v[i].any, ai->ai_addr, ai->ai_addrlen) == 0) return;
    memcpy(&list->v[list->n++], ai->ai_addr, ai->ai_addrlen);
}

void io__lookup(const char *host, const char *port, int flags, struct io__addresses *out)
{
    struct addrinfo *found, hints = {.ai_socktype = SOCK_STREAM, .ai_flags = flags | AI_NUMERICSERV};
    memset(out, 0, sizeof *out);
    if (getaddrinfo(host, port, &hints, &found) != 0) return;
    for (const struct addrinfo *ai = found; ai; ai = ai->ai_next) add_unique(out, ai);
    freeaddrinfo(found);
}

static void *run_lookup(void *arg)
{
    struct lookup lookup = *(struct lookup *)arg;
    struct io__addresses found;
    free(arg);
    io__lookup(lookup.address.host, lookup.address.port, 0, &found);
    send(lookup.fd, &found, sizeof found, MSG_NOSIGNAL);
    close(lookup.fd);
    return NULL;
}

static void dial(struct io__conn *c, const struct io__addresses *found, unsigned first)
{
    c->base.resolving = false;
    c->found = xcalloc(1, sizeof *c->found);
    c->found->n = found->n;
    for (unsigned i = 0; i < found->n; i++) c->found->v[i] = found->v[(first + i) % found->n];
    c->err = QE_HOST; /* reported if there is no address to try */
    if (found->n && !io__all_loopback(found)) io__listen_remote_peer(c->net, c->addr);
    io__conn_dial(c);
}

static void on_result(void *arg)
{
    struct io__name *name = arg;
    struct io__addresses found;
    if (recv(name->fd, &found, sizeof found, 0) == (ssize_t)sizeof found && found.n) name->found = found;
    name->found_at = clock_now(io_clock(name->net->loop));
    io_watch_stop(name->watch);
    name->watch = NULL;
    close(name->fd);
    for (struct list *link; (link = list_pop_front(&name->waiting));)
        dial(container_of(link, struct io__conn, later), &name->found, 0);
}

static int start_lookup(struct io__name *name, const struct lookup *what)
{
    int fds[2];
    pthread_t thread;
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, fds) < 0) return -errno;
    struct lookup *lookup = xmalloc(sizeof *lookup);
    *lookup = *what;
    lookup->fd = fds[1];
    int err = -pthread_create(&thread, NULL, run_lookup, lookup);
    if (err) {
        free(lookup);
        close(fds[0]);
        close(fds[1]);
        return err;
    }
    pthread_detach(thread);
    name->fd = fds[0];
    name->watch = io_watch_readable(name->net->loop, name->fd, on_result, name);
    check(name->watch);
    return 0;
}

static struct io__name *name_for(struct io__net *n, const char *addr)
{
    list_for_each(link, &n->names)
    {
        struct io__name *name = container_of(link, struct io__name, link);
        if (strcmp(name->addr, addr) == 0) return name;
    }
    struct io__name *name = xcalloc(1, sizeof *name + strlen(addr) + 1);
    name->net = n;
    memcpy(name->addr, addr, strlen(addr) + 1);
    list_init(&name->waiting);
    list_push_back(&n->names, &name->link);
    return name;
}

static int resolve_name(struct io__conn *c, const struct lookup *what)
{
    struct io__name *name = c->name = name_for(c->net, c->addr);
    bool stale = !name->found_at || clock_now(io_clock(c->net->loop)) - name->found_at > REFRESH_NS;
    int err = stale && !name->watch ? start_lookup(name, what) : 0;
    if (name->found_at) {
        dial(c, &name->found, name->abandoned);
        return 0;
    }
    c->base.resolving = true;
    list_push_back(&name->waiting, &c->later);
    return err;
}

int io__resolve(struct io__conn *c)
{
    struct lookup what = {0};
    struct io__addresses numeric;
    if (!address_parse(c->addr, &what.address) || !what.address.host[0]) return -EINVAL;
    io__lookup(what.address.host, what.address.port, AI_NUMERICHOST, &numeric);
    if (numeric.n == 0) return resolve_name(c, &what);
    dial(c, &numeric, 0);
    return 0;
}

void io__resolve_abandoned(const struct io__conn *c)
{
    if (c->name && c->found) c->name->abandoned += c->found->tried;
}

void io__resolve_free(struct io__net *n)
{
    list_for_each_safe(link, next, &n->names)
    {
        struct io__name *name = container_of(link, struct io__name, link);
        if (name->watch) close(name->fd); /* the loop has already closed the watch */
        free(name);
    }
}
