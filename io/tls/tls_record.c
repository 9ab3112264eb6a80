/* tls_record.c - encrypts and decrypts the bytes of an established connection.
 *
 * OpenSSL works on memory here, so one system call moves many records. All connections of a loop share the ciphertext
 * buffers; a connection keeps only what the kernel did not accept. No close_notify is sent, because frames carry their
 * own length and a truncated one is never delivered. */
#include "io/tls/tls.h"

#define RECORD_BYTES  ((size_t)SSL3_RT_MAX_PLAIN_LENGTH)
#define SEAL_BYTES    (16 * RECORD_BYTES) /* encrypted per system call */
#define RECEIVE_BYTES (8 * RECORD_BYTES)
#define GUEST_BYTES   (4 * RECORD_BYTES) /* read from a guest that has no grant (grant.c) */

static int bio_write(BIO *bio, const char *bytes, size_t n, size_t *written)
{
    struct io__conn *c = BIO_get_data(bio);
    buf_append(&c->net->tls.sealed, bytes, n);
    *written = n;
    return 1;
}

static int bio_read(BIO *bio, char *to, size_t n, size_t *got)
{
    struct slice *arrived = &((struct io__conn *)BIO_get_data(bio))->tls->arrived;
    BIO_clear_retry_flags(bio);
    *got = min_u64(n, arrived->n);
    if (*got == 0) {
        BIO_set_retry_read(bio);
        return 0;
    }
    memcpy(to, arrived->p, *got);
    *arrived = slice_sub(*arrived, *got, arrived->n - *got);
    return 1;
}

static long bio_control(BIO *bio, int command, long number, void *pointer) { return command == BIO_CTRL_FLUSH; }

void io__tls_records_begin(struct io__conn *c)
{
    struct io__tls *tls = &c->net->tls;
    if (!tls->bio) {
        tls->bio = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "quorumfs");
        check(tls->bio && BIO_meth_set_write_ex(tls->bio, bio_write) && BIO_meth_set_read_ex(tls->bio, bio_read) &&
              BIO_meth_set_ctrl(tls->bio, bio_control));
        tls->received = xmalloc(RECEIVE_BYTES);
    }
    BIO *bio = BIO_new(tls->bio);
    check(bio);
    BIO_set_data(bio, c);
    BIO_set_init(bio, 1);
    SSL_set_bio(c->tls->ssl, bio, bio);
}

/* ---- sending ---- */

/* Sends what the kernel accepts and leaves the rest in the buffer. */
static int transmit(struct io__conn *c, struct buf *bytes)
{
    if (bytes->n == 0) return 0;
    ssize_t n = send(c->fd, bytes->p, bytes->n, MSG_NOSIGNAL | MSG_DONTWAIT);
    if (n < 0) return errno == EAGAIN || errno == EINTR ? 0 : -errno;
    c->sent += (size_t)n;
    bytes->n -= (size_t)n;
    memmove(bytes->p, bytes->p + n, bytes->n);
    return 0;
}

/* Empties the shared buffer, which the next connection needs. */
static void keep_sealed(struct io__conn *c)
{
    struct buf *sealed = &c->net->tls.sealed;
    if (sealed->n) buf_append(&c->tls->unsent, sealed->p, sealed->n);
    buf_clear(sealed);
}

struct plaintext {
    const struct iovec *v, *end;
    size_t at; /* in *v */
};

static struct slice take(struct plaintext *p, size_t most)
{
    size_t n = min_u64(p->v->iov_len - p->at, most);
    struct slice piece = slice_of(n ? (const uint8_t *)p->v->iov_base + p->at : NULL, n);
    p->at += n;
    if (p->at == p->v->iov_len) *p = (struct plaintext){.v = p->v + 1, .end = p->end};
    return piece;
}

/* Returns the contents of the next record. Short pieces are joined so that they do not each cost a record. */
static struct slice next_record(struct plaintext *p, uint8_t joined[RECORD_BYTES])
{
    if (p->v + 1 == p->end || p->v->iov_len - p->at >= RECORD_BYTES) return take(p, RECORD_BYTES);
    size_t n = 0;
    while (n < RECORD_BYTES && p->v < p->end) {
        struct slice piece = take(p, RECORD_BYTES - n);
        if (piece.n) memcpy(joined + n, piece.p, piece.n);
        n += piece.n;
    }
    return slice_of(joined, n);
}

/* The peer is asked to update its key too, because 0.2.0 never does so by itself. */
static void count_sent_record(struct io__conn *c)
{
    if (++c->tls->records < c->net->tls.records_max) return;
    if (SSL_key_update(c->tls->ssl, SSL_KEY_UPDATE_REQUESTED)) c->tls->records = 0;
    ERR_clear_error();
}

static int seal(struct io__conn *c, struct plaintext *p, size_t *consumed)
{
    uint8_t joined[RECORD_BYTES];
    while (p->v < p->end && c->net->tls.sealed.n < SEAL_BYTES) {
        struct slice record = next_record(p, joined);
        if (record.n == 0) continue;
        count_sent_record(c);
        if (SSL_write(c->tls->ssl, record.p, (int)record.n) <= 0) return io__tls_error(c);
        *consumed += record.n;
    }
    return 0;
}

ssize_t io__tls_send(struct io__conn *c, const struct iovec *v, int nv)
{
    struct plaintext p = {.v = v, .end = v + nv};
    struct buf *unsent = &c->tls->unsent;
    size_t consumed = 0;
    int err = transmit(c, unsent);
    while (!err && unsent->n == 0 && p.v < p.end) {
        err = seal(c, &p, &consumed);
        if (!err) err = transmit(c, &c->net->tls.sealed);
        keep_sealed(c);
    }
    if (err || unsent->n == 0) buf_free(unsent);
    return err ? err : (ssize_t)consumed;
}

size_t io__tls_unsent(const struct io__conn *c) { return c->tls ? c->tls->unsent.n : 0; }

/* ---- receiving ---- */

ssize_t io__tls_receive(struct io__conn *c, bool *more)
{
    size_t most = c->base.guest && !c->grant ? GUEST_BYTES : RECEIVE_BYTES;
    ssize_t n = recv(c->fd, c->net->tls.received, most, 0);
    if (n <= 0) return n == 0 ? -ECONNRESET : errno == EINTR ? -EAGAIN : -errno;
    c->tls->arrived = slice_of(c->net->tls.received, (size_t)n);
    *more = (size_t)n == most;
    return n;
}

ssize_t io__tls_decrypt(struct io__conn *c, uint8_t *to, size_t size)
{
    struct io__tls_conn *t = c->tls;
    if (t->arrived.n == 0 && SSL_pending(t->ssl) == 0) return 0;
    int n = SSL_read(t->ssl, to, (int)min_u64(size, RECORD_BYTES));
    keep_sealed(c); /* reading can produce an alert or a key update */
    t->records += n > 0;
    if (n > 0) return n;
    return SSL_get_error(t->ssl, n) == SSL_ERROR_WANT_READ && t->unsent.n <= 2 * SEAL_BYTES ? 0 : io__tls_error(c);
}
