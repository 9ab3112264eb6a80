/* tls_local.c - moves an authenticated connection between two processes of one machine to a unix socket.
 *
 * Encryption takes more than half of the time of a local read. A connected unix socket needs none, because only its two
 * ends can read or write it. Both sides agree on the move through ALPN, and then exchange three bytes inside TLS. Each
 * byte is 1 to continue, or 0 to stay with TLS.
 *
 *   1. The dialler listens on an abstract name.
 *   2. The acceptor connects to that name and writes a secret there.
 *   3. The dialler has found the connection with the secret. Both replace the TCP socket with it.
 *
 * Any local user can see the name and connect to it, but cannot know the secret. The acceptor trusts its socket only
 * after step 3, which shows that the dialler held the name. The name and the secret are exported from the TLS session
 * for this kernel, network namespace and pair of TCP addresses. Processes with a proxy between them therefore compute
 * different names, and cannot be joined by someone who forwards the secret.
 *
 * The connection keeps its TLS state, so revocation, expiry and reloads close it like any other.
 *
 * Plain TCP would not do, because it is open to packet capture. */
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/un.h>

#include "io/net/local.h"
#include "io/tls/tls.h"
#include "util/boot_id.h"

#define ALPN         "\016quorumfs-local" /* with its length */
#define EXPORT_LABEL "EXPORTER-quorumfs-local"
#define BACKLOG      8

struct rendezvous {
    uint64_t name[2];
    uint8_t secret[32];
};

/* ---- negotiation ---- */

static int select_protocol(SSL *ssl, const uint8_t **out, uint8_t *length, const uint8_t *offer, unsigned n, void *arg)
{
    if (!slice_eq(slice_of(offer, n), slice_str(ALPN))) return SSL_TLSEXT_ERR_NOACK;
    *length = offer[0];
    *out = offer + 1;
    return SSL_TLSEXT_ERR_OK;
}

void io__tls_local_accept(SSL_CTX *ctx) { SSL_CTX_set_alpn_select_cb(ctx, select_protocol, NULL); }

void io_tls_prefer_local(struct io_loop *l) { l->net.tls.prefers_local = true; }

void io__tls_local_offer(struct io__conn *c)
{
    if (c->net->tls.prefers_local && io__peer_is_local(c->fd))
        check(SSL_set_alpn_protos(c->tls->ssl, (const uint8_t *)ALPN, sizeof ALPN - 1) == 0);
}

static bool is_agreed(const struct io__conn *c)
{
    const uint8_t *protocol;
    unsigned length;
    SSL_get0_alpn_selected(c->tls->ssl, &protocol, &length);
    return length > 0;
}

/* ---- the unix socket ---- */

/* Describes where the TCP connection is. Both sides get the same bytes only if it joins them directly. */
static bool describe_place(const struct io__conn *c, struct buf *out)
{
    struct sockaddr_storage ends[2] = {0}; /* the dialler's first */
    struct stat namespace;
    bool accepted = c->tls->accept != NULL;
    char *boot = boot_id();
    if (!boot) return false;
    put_bytes(out, slice_str(boot));
    free(boot);
    if (stat("/proc/self/ns/net", &namespace) ||
        getsockname(c->fd, (struct sockaddr *)&ends[accepted], &(socklen_t){sizeof *ends}) ||
        getpeername(c->fd, (struct sockaddr *)&ends[!accepted], &(socklen_t){sizeof *ends}))
        return false;
    put_u64(out, namespace.st_ino);
    buf_append(out, ends, sizeof ends);
    return true;
}

static bool derive(const struct io__conn *c, struct rendezvous *out)
{
    struct buf place = {0};
    bool derived =
        describe_place(c, &place) && SSL_export_keying_material(c->tls->ssl, (uint8_t *)out, sizeof *out, EXPORT_LABEL,
                                                                sizeof EXPORT_LABEL - 1, place.p, place.n, 1) == 1;
    buf_free(&place);
    return derived;
}

/* The dialler listens and the acceptor connects. Neither call waits. */
static bool open_socket(struct io__conn *c)
{
    struct rendezvous r;
    struct sockaddr_un at = {.sun_family = AF_UNIX};
    if (!derive(c, &r)) return false;
    int n = snprintf(at.sun_path + 1, sizeof at.sun_path - 1, "quorumfs-%016llx%016llx", (unsigned long long)r.name[0],
                     (unsigned long long)r.name[1]);
    socklen_t size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)n);
    int fd = c->tls->local_fd = io__addr_socket(AF_UNIX);
    if (fd < 0) return false;
    if (!c->tls->accept) return bind(fd, (struct sockaddr *)&at, size) == 0 && listen(fd, BACKLOG) == 0;
    return connect(fd, (struct sockaddr *)&at, size) == 0 &&
           send(fd, r.secret, sizeof r.secret, MSG_NOSIGNAL) == (ssize_t)sizeof r.secret;
}

void io__tls_local_close(struct io__conn *c)
{
    if (c->tls->local_fd >= 0) close(c->tls->local_fd);
    c->tls->local_fd = -1;
}

/* Replaces the listener with the acceptor's connection, which is already in the queue with its secret. */
static bool find_acceptor(struct io__conn *c)
{
    struct rendezvous r;
    uint8_t secret[sizeof r.secret];
    if (!derive(c, &r)) return false;
    for (unsigned i = 0; i <= BACKLOG; i++) {
        int fd = accept4(c->tls->local_fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0) break;
        if (recv(fd, secret, sizeof secret, 0) == (ssize_t)sizeof secret &&
            CRYPTO_memcmp(secret, r.secret, sizeof secret) == 0) {
            io__tls_local_close(c);
            io__addr_tune(fd, AF_UNIX);
            c->tls->local_fd = fd;
            return true;
        }
        close(fd);
    }
    return false;
}

/* The descriptor keeps its number, so the connection keeps its poll handle. */
static int move(struct io__conn *c)
{
    io__conn_poll(c, 0, NULL);
    if (dup3(c->tls->local_fd, c->fd, O_CLOEXEC) < 0) return -errno;
    c->encrypted = false;
    return 0;
}

/* ---- the exchange ---- */

static int receive_step(struct io__conn *c)
{
    uint8_t proceed;
    int n = SSL_read(c->tls->ssl, &proceed, 1);
    if (n <= 0) return SSL_get_error(c->tls->ssl, n) == SSL_ERROR_WANT_READ ? -EAGAIN : io__tls_error(c);
    c->tls->local_steps++;
    return proceed <= 1 ? proceed : QE_TLS;
}

/* A peer that has refused the certificate may have closed the connection already. Its alert says why. */
static int send_step(struct io__conn *c, uint8_t proceed)
{
    c->tls->local_steps++;
    if (SSL_write(c->tls->ssl, &proceed, 1) == 1) return proceed;
    int err = io__tls_error(c), alert = receive_step(c);
    return identity_error(alert) ? alert : err;
}

/* Returns the byte of the next step, or an error. */
static int take_step(struct io__conn *c)
{
    unsigned step = c->tls->local_steps + 1;
    bool ours = c->tls->accept ? step == 2 : step != 2;
    if (!ours) return receive_step(c);
    return send_step(c, step == 3 ? find_acceptor(c) : open_socket(c));
}

int io__tls_local_continue(struct io__conn *c)
{
    int result = is_agreed(c);
    while (result == 1 && c->tls->local_steps < 3) result = take_step(c);
    if (result == 1) result = move(c);
    if (result != -EAGAIN) io__tls_local_close(c);
    return result;
}
