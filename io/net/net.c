/* net.c - the net door: listening, dialling, and the turn's steps for all connections. conn.c has a connection's life
 * once it is up.
 *
 * Happy path of a dial: resolve the name (resolve.c), connect to its addresses in
 * turn, open(). Failures come as closed() before the loop waits again, never from inside net_dial(). A listener that
 * runs out of descriptors rests for a moment instead of spinning. */
#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "io/io_priv.h"
#include "io/net/local.h"
#include "io/net/meter.h"
#include "io/net/uplink.h"
#include "io/tls/handshake_queue.h"
#include "base/address.h"

#define ACCEPT_BURST   64
#define ACCEPT_REST_NS (50 * NS_PER_MS)
#define RETRY_NS       (1 * NS_PER_MS)
#define RETRY_NS_MAX   (64 * NS_PER_MS)
#define RETRIES_MAX    80 /* about 5 s */

static struct io__net *of(struct net *n) { return container_of(n, struct io__net, base); }
static struct clock *clock_of(struct io__net *n) { return &n->loop->clock.base; }

/* ---- listening --------------------------------------------------------------------------------------------------- */

struct listener {
    struct io__owned owned;
    struct io__net *net;
    int fd;
    uv_poll_t poll;
    void (*accept)(void *arg, struct conn *c);
    void *arg;
    struct timer rest;
    unsigned endpoint;
    char *path; /* a unix socket's file, and which one it was when we made it */
    dev_t dev;
    ino_t ino;
};

void io__net_established(struct io__conn *c, void (*accept)(void *arg, struct conn *c), void *arg)
{
    c->state = IO_CONN_OPEN;
    if (accept) accept(arg, &c->base);
    if (!c->base.cb) {
        io__conn_fail(c, 0);
        return;
    }
    io__conn_up(c);
    if (!accept && c->state == IO_CONN_OPEN && c->base.cb->open) c->base.cb->open(&c->base);
}

static void accepted(struct listener *l, int fd, int family)
{
    struct io__conn *c = io__conn_new(l->net);
    c->fd = fd;
    io__addr_tune(fd, family);
    io__addr_name(fd, c->base.peer, sizeof(c->base.peer));
    if (family != AF_UNIX && l->net->tls.path)
        io__tls_start(c, l->accept, l->arg);
    else
        io__net_established(c, l->accept, l->arg);
}

static void on_connection(uv_poll_t *p, int status, int events)
{
    struct listener *l = container_of(p, struct listener, poll);
    for (int i = 0; i < ACCEPT_BURST; i++) {
        struct sockaddr_storage sa;
        socklen_t n = sizeof(sa);
        int fd = accept4(l->fd, (struct sockaddr *)&sa, &n, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd >= 0)
            accepted(l, fd, sa.ss_family);
        else if (errno == EAGAIN)
            return;
        else if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM)
            break;
    }
    if (errno != EMFILE && errno != ENFILE && errno != ENOBUFS && errno != ENOMEM) return;
    if (io__warn_due(l->net, slice_str("accept"), -errno))
        trace_warn(l->net->loop->trace, "net: cannot accept a connection: %s", err_text(-errno));
    uv_poll_stop(&l->poll);
    clock_arm(clock_of(l->net), &l->rest, clock_now(clock_of(l->net)) + ACCEPT_REST_NS);
}

static void on_rested(struct timer *t)
{
    struct listener *l = t->arg;
    uv_poll_start(&l->poll, UV_READABLE, on_connection);
}

static void on_listener_closed(uv_handle_t *h)
{
    struct listener *l = container_of((uv_poll_t *)h, struct listener, poll);
    free(l->path);
    free(l);
}

static void close_listener(struct io__owned *o)
{
    struct listener *l = container_of(o, struct listener, owned);
    struct stat st;
    if (l->path && lstat(l->path, &st) == 0 && st.st_dev == l->dev && st.st_ino == l->ino) unlink(l->path);
    clock_disarm(clock_of(l->net), &l->rest);
    uv_close((uv_handle_t *)&l->poll, on_listener_closed);
    close(l->fd);
}

static int listen_on(struct io__net *n, int fd, const char *path, const struct io__endpoint *e)
{
    struct listener *l = xcalloc(1, sizeof(*l));
    *l = (struct listener){.owned.close = close_listener, .net = n, .fd = fd, .accept = e->accept, .arg = e->arg};
    l->endpoint = e->id;
    l->rest = (struct timer){.fire = on_rested, .arg = l};
    int err = uv_poll_init(&n->loop->uv, &l->poll, fd);
    if (err < 0) {
        close(fd);
        free(l);
        return err;
    }
    struct stat st;
    if (path && lstat(path, &st) == 0) {
        l->path = strdup(path);
        l->dev = st.st_dev;
        l->ino = st.st_ino;
    }
    list_push_back(&n->loop->owned, &l->owned.link);
    check(uv_poll_start(&l->poll, UV_READABLE, on_connection) == 0);
    return 0;
}

int io__net_listen_fd(struct io__net *n, int fd, const struct io__endpoint *e) { return listen_on(n, fd, NULL, e); }

void io__net_unlisten(struct io__net *n, const struct io__endpoint *e)
{
    list_for_each_safe(link, next, &n->loop->owned)
    {
        struct io__owned *o = container_of(link, struct io__owned, link);
        if (o->close != close_listener || container_of(o, struct listener, owned)->endpoint != e->id) continue;
        list_remove(link);
        close_listener(o);
    }
}

static int op_listen(struct net *base, const char *addr, void (*accept)(void *arg, struct conn *c), void *arg)
{
    struct io__net *n = of(base);
    const char *path = address_unix_path(addr);
    if (!path) return io__listen_tcp(n, addr, accept, arg);
    int fd = io__addr_listen_unix(path);
    return fd < 0 ? fd : listen_on(n, fd, path, &(struct io__endpoint){.accept = accept, .arg = arg});
}

/* ---- dialling ---------------------------------------------------------------------------------------------------- */

static void on_writable(uv_poll_t *p, int status, int events)
{
    struct io__conn *c = container_of(p, struct io__conn, poll);
    int err = 0;
    socklen_t n = sizeof(err);
    if (getsockopt(c->fd, SOL_SOCKET, SO_ERROR, &err, &n) < 0) err = errno;
    if (!err && status < 0) err = ECONNREFUSED;
    if (!err && io__addr_self(c->fd)) err = ECONNREFUSED;
    if (err) {
        c->err = -err;
        io__conn_unpoll(c); /* then the next address */
        return;
    }
    if (!address_unix_path(c->addr) && c->net->tls.path)
        io__tls_start(c, NULL, NULL);
    else
        io__net_established(c, NULL, NULL);
}

static int connect_to(struct io__conn *c, const union io__address *ai)
{
    int fd = io__addr_socket(ai ? ai->any.sa_family : AF_UNIX);
    if (fd < 0) return fd;
    int err;
    if (ai)
        err = connect(fd, &ai->any, sizeof(*ai)) < 0 ? -errno : 0;
    else
        err = io__addr_connect_unix(fd, address_unix_path(c->addr));
    if (err && err != -EINPROGRESS) {
        close(fd);
        return err;
    }
    c->fd = fd;
    io__conn_poll(c, UV_WRITABLE, on_writable);
    return 0;
}

/* A unix socket whose backlog is full refuses a non-blocking connect; there is nothing to poll for. */
static bool retry_later(struct io__conn *c)
{
    if (c->err != -EAGAIN || c->tries >= RETRIES_MAX) return false;
    uint64_t wait = min_u64(RETRY_NS << (c->tries < 16 ? c->tries : 16), RETRY_NS_MAX);
    c->tries++;
    clock_arm(clock_of(c->net), &c->retry, clock_now(clock_of(c->net)) + wait);
    return true;
}

void io__conn_dial(struct io__conn *c)
{
    if (address_unix_path(c->addr)) {
        if (!c->err || c->err == -EAGAIN) {
            c->err = connect_to(c, NULL);
            if (c->err == 0 || retry_later(c)) return;
        }
    } else {
        while (c->found->tried < c->found->n) {
            c->err = connect_to(c, &c->found->v[c->found->tried++]);
            if (c->err == 0) return;
        }
    }
    io__conn_fail(c, c->err == -EAGAIN ? -ETIMEDOUT : c->err);
}

static void on_retry(struct timer *t) { io__conn_dial(t->arg); }

static struct conn *op_dial(struct net *base, const char *addr, const struct conn_cb *cb, void *arg)
{
    struct io__net *n = of(base);
    struct io__conn *c = io__conn_new(n);
    c->base.cb = cb;
    c->base.arg = arg;
    snprintf(c->base.peer, sizeof(c->base.peer), "%s", addr);
    c->addr = strdup(addr);
    check(c->addr);
    c->retry = (struct timer){.fire = on_retry, .arg = c};
    if (n->loop->closing) {
        c->base.cb = NULL; /* nobody is left to hear of it */
        io__conn_fail(c, QE_STOPPED);
    } else if (address_unix_path(addr)) {
        io__conn_dial(c);
    } else {
        int err = io__tls_prepare(n);
        if (!err) err = io__resolve(c);
        if (err) io__conn_fail(c, err);
    }
    return &c->base;
}

/* ---- the turn's steps -------------------------------------------------------------------------------------------- */

static bool op_local(struct conn *c) { return io__peer_is_local(container_of(c, struct io__conn, base)->fd); }

/* The pacing rate also limits how much of the connection's data waits in the interface's queue. A failure is harmless. */
static void op_pace(struct conn *c, uint64_t bytes_per_s)
{
    uint32_t rate = bytes_per_s ? (uint32_t)min_u64(bytes_per_s, UINT32_MAX) : UINT32_MAX;
    (void)!setsockopt(container_of(c, struct io__conn, base)->fd, SOL_SOCKET, SO_MAX_PACING_RATE, &rate, sizeof rate);
}

static struct conn_stats op_stats(struct conn *c) { return io__meter_socket(container_of(c, struct io__conn, base)->fd); }

static struct net_traffic op_traffic(struct conn *base)
{
    struct io__conn *c = container_of(base, struct io__conn, base);
    if (!c->interface[0] && !io__socket_uplink(c->fd, c->interface)) return (struct net_traffic){0};
    return io__meter_interface(c->interface);
}

const struct net_ops io__net_ops = {
    .listen = op_listen,
    .dial = op_dial,
    .send = io__conn_send,
    .queued = io__conn_queued,
    .pause = io__conn_pause,
    .close = io__conn_close,
    .flow = io__conn_flow,
    .patient = io__conn_patient,
    .identity = io__tls_identity,
    .revocations = io__tls_revocations,
    .local = op_local,
    .crowded = io__handshake_crowded,
    .pace = op_pace,
    .stats = op_stats,
    .traffic = op_traffic,
};

void io__net_init(struct io__net *n, struct io_loop *l)
{
    n->base.ops = &io__net_ops;
    n->loop = l;
    list_init(&n->dirty);
    list_init(&n->later);
    list_init(&n->unread);
    list_init(&n->names);
    io__tls_init(&n->tls);
    io__grant_init(n);
}

bool io__net_idle(const struct io__net *n) { return list_empty(&n->dirty) && list_empty(&n->later) && list_empty(&n->unread); }
