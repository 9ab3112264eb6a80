/* tls.h - mutual TLS 1.3 on TCP connections. Private to io/.
 *
 * identity.c reads identity files, tls.c holds a loop's configuration and decides which peers it accepts,
 * tls_handshake.c authenticates a new connection, and tls_record.c encrypts and decrypts for conn.c. The user of a
 * connection first sees it when the handshake has succeeded. tls_local.c may then have moved it to a unix socket. */
#ifndef QFS_IO_TLS_H
#define QFS_IO_TLS_H

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "base/authority.h"
#include "io/io_priv.h"

#define IO_ROLE_PREFIX    "quorumfs:" /* an organizational unit that names a role */
#define IO_REVOKED_PREFIX "revoked "  /* a line of an identity file that names a rejected certificate */

/* The contents of an identity file. */
struct io__identity {
    struct identity self;
    EVP_PKEY *key;
    X509 *cert;
    X509_STORE *trusted;
    struct buf revoked; /* serial numbers, each in IDENTITY_SERIAL_MAX + 1 bytes */
};

/* The TLS state of one connection. */
struct io__tls_conn {
    SSL *ssl;
    struct list link;                          /* in net.tls.handshakes->all or net.tls.established */
    struct list ready;                         /* in the queue, while a step of an accepted handshake waits */
    bool is_member;                            /* the peer claims to be a node */
    bool is_crowded;                           /* see conn_crowded() */
    int verdict;                               /* why this side rejected the peer's certificate, or 0 */
    bool started;                              /* the peer's first byte has arrived and is not plaintext */
    struct slice arrived;                      /* received ciphertext that OpenSSL has not consumed yet */
    struct buf unsent;                         /* ciphertext that the kernel has not accepted yet */
    void (*accept)(void *arg, struct conn *c); /* NULL for a dialled connection */
    void *accept_arg;
    struct token_grant grant; /* of an accepted connection that uses a token */
    uint64_t records;         /* sent and received since the last key update */
    unsigned local_steps;     /* of the exchange in tls_local.c that are complete */
    int local_fd;             /* the unix socket during that exchange, or -1 */
};

/* ---- identity.c ---- */
/* Replaces `why` with a NUL-terminated message and returns QE_IDENTITY. */
__attribute__((format(printf, 2, 3))) int io__identity_fail(struct buf *why, const char *fmt, ...);
/* A machine may boot with a clock from before the creation of its CA. IO_VERIFY_EARLY lets a process start then, with a
 * warning in `why`. Its connections fail until the clock is corrected. */
enum io__verify { IO_VERIFY_ALL, IO_VERIFY_EARLY, IO_VERIFY_NO_DATES };
/* Reads and verifies an identity file. Returns 0, or QE_IDENTITY with a message in `why`. */
int io__identity_read(const char *path, enum io__verify mode, struct io__identity **out, struct buf *why);
int io__identity_parse(struct slice text, struct io__identity **out, struct buf *why);
void io__identity_free(struct io__identity *id);
/* `identity` is a struct io__identity. */
bool io__identity_revokes(const void *identity, const char *serial);
/* Returns false unless the certificate has a valid name and exactly one role. `chain` may be NULL. */
bool io__cert_describe(X509 *cert, STACK_OF(X509) * chain, struct identity *out);

/* ---- tls.c ---- */
/* Returns 0 if the peer's role is acceptable and its certificate is not revoked. */
int io__tls_authorize(const struct io__conn *c);

/* Ends the process if OpenSSL has refused an operation, as the machine's crypto policy may make it do. */
void io__tls_require(bool succeeded, const char *action);
/* Selects TLS 1.3, and the ciphers that suit this processor. */
bool io__tls_choose_ciphers(SSL_CTX *ctx);

/* ---- tls_token.c ---- */
/* Lets the clients of this context use a token while the loop has an authority that listens. */
void io__token_accept(SSL_CTX *ctx);
/* Completes a handshake that used a token. */
void io__token_established(struct io__conn *c);

/* ---- tls_local.c ---- */
/* Lets the clients of this context ask for a move to a unix socket. */
void io__tls_local_accept(SSL_CTX *ctx);
/* Asks for the move if the loop prefers it and the dialled address belongs to this machine. */
void io__tls_local_offer(struct io__conn *c);
/* Call it after the handshake, and again when the socket is readable while it returns -EAGAIN. It returns 0 when the
 * connection is ready, whether it has moved or not. */
int io__tls_local_continue(struct io__conn *c);
void io__tls_local_close(struct io__conn *c);

/* ---- tls_record.c ---- */
/* Takes the socket away from OpenSSL after the handshake. */
void io__tls_records_begin(struct io__conn *c);

/* ---- tls_handshake.c ---- */
/* Translates and clears OpenSSL's error queue after a call on this connection has failed. */
int io__tls_error(const struct io__conn *c);

#endif
