/* authority.h (public) - the TLS side of joining and renewal: a node's CA, connections that use a token, and identity
 * files whose key never leaves the machine. Functions that take `why` fail with a NUL-terminated message in it. */
#ifndef QFS_IO_AUTHORITY_H
#define QFS_IO_AUTHORITY_H

#include "base/authority.h"
#include "io/io.h"

#define IO_DAY_S           (INT64_C(24) * 3600)
#define IO_CERT_LIFETIME_S (730 * IO_DAY_S)

/* Returns the CA in `dir`, or NULL. It belongs to the loop. A second call reads the files again, and leaves the CA as
 * it was if that fails. */
struct authority *io_authority_open(struct io_loop *l, const char *dir, struct buf *why);
/* Computes the secret of a grant with the CA in `dir`. */
int io_authority_seal(const char *dir, struct token *token, struct buf *why);
/* Stores the output of authority.share() in `dir`. */
int io_authority_install(const char *dir, struct slice pem, struct buf *why);

/* Makes a new loop authenticate with a token instead of an identity. Its dials fail with -EKEYREJECTED if the node has
 * another CA, and with -ENOKEY if it has none. */
void io_tls_use_token(struct io_loop *l, const struct token *token);
/* Closes the TLS connections that this process dialled, so that their users connect again with the current identity. */
void io_tls_redial(struct io_loop *l);

/* A private key that waits for its certificate. */
struct io_key;
/* Appends a certificate request for the new key. */
struct io_key *io_key_new(struct buf *request);
void io_key_free(struct io_key *key);
/* Writes an identity file from the key and the PEM certificates, if that gives a valid identity. An existing identity
 * is replaced atomically, and passes on its trusted CAs and its revocations. */
int io_identity_install(const char *path, const struct io_key *key, struct slice pem, struct buf *why);

/* Gives an identity that is not valid now a new key and certificate, if the CA in `ca_dir` issued it and is valid.
 * Returns 1 with the reason in `why`, 0 if that does not apply, or an error. */
int io_identity_reissue(const char *path, const char *ca_dir, struct buf *why);

/* The validity of a certificate, in seconds since 1970. */
struct io_validity {
    int64_t starts, ends;
    int64_t span; /* ends - starts, without what was added to allow for a wrong clock */
};
/* These return false if the file is not a valid identity, or if the loop has loaded none. */
bool io_identity_validity(const char *path, struct io_validity *out);
bool io_tls_validity(struct io_loop *l, struct io_validity *out);

#endif
