/* authority.h (public) - join tokens, and the interface through which a node uses the cluster's certificate authority
 * (CA).
 *
 * A token is a grant and a secret. The secret is a keyed hash of the grant, so every node that holds the CA key can
 * check a token, and no secret is stored in the replicated map. */
#ifndef QFS_BASE_AUTHORITY_H
#define QFS_BASE_AUTHORITY_H

#include "base/base.h"

#define TOKEN_ID_BYTES       IDENTITY_ID_BYTES
#define TOKEN_SECRET_BYTES   16
#define TOKEN_IDENTITIES_MAX 3

/* What a token permits. The secret covers every field that token_grant_encode() writes. */
struct token_grant {
    uint8_t id[TOKEN_ID_BYTES];
    enum role role;
    int64_t expires;                      /* in seconds since 1970 */
    char volume[IDENTITY_VOLUME_MAX + 1]; /* as in struct identity */
    uint64_t replaces;                    /* the member whose place the new node takes, or 0 */
    bool replaces_learner;
};

struct token {
    struct token_grant grant;
    uint8_t secret[TOKEN_SECRET_BYTES];
};

void token_grant_encode(const struct token_grant *grant, struct buf *out);
bool token_grant_decode(struct reader *r, struct token_grant *out);
void token_encode(const struct token *token, struct buf *out);
bool token_decode(struct reader *r, struct token *out);

/* Lists the identities that a machine with this role gets, and returns their number. */
unsigned token_identities(enum role role, enum role out[TOKEN_IDENTITIES_MAX]);
/* The serial number of one of them. It follows from the token, so one record is enough to revoke them all. */
void token_serial(const uint8_t id[TOKEN_ID_BYTES], enum role role, char out[IDENTITY_SERIAL_MAX + 1]);

/* The serial number of a renewed certificate starts with that of the first one, or with a hash of it if quorumfs did
 * not choose it. serial_origin() returns that prefix, or the whole serial number of a certificate that was not renewed.
 */
void serial_origin(const char *serial, char out[IDENTITY_SERIAL_MAX + 1]);
void serial_renew(const char *origin, uint16_t random, char out[IDENTITY_SERIAL_MAX + 1]);
/* Returns true if a list of revoked serial numbers covers the identity. */
bool identity_listed(const struct identity *id, bool (*listed)(const void *list, const char *serial), const void *list);

typedef void authority_accept_fn(void *arg, struct conn *c, const struct token_grant *grant);

/* A `request` is a certificate request in DER. Functions that sign one append the new certificate and the CA's
 * certificate in PEM. They return 0, or -EINVAL for a bad request. */
struct authority {
    /* Passes the connections that were authenticated by a token to `accept`; NULL refuses them. */
    void (*listen)(struct authority *a, authority_accept_fn *accept, void *arg);
    /* Chooses the id and the secret for the other fields of the grant. */
    void (*mint)(struct authority *a, struct token *token);
    /* Ignores subject->expires. An origin without a serial number makes this certificate the first one. */
    int (*issue)(struct authority *a, const struct identity *subject, struct slice request, struct buf *pem);
    /* Repeats the subject, origin and lifetime of the peer's certificate. Returns -ENOKEY if another CA issued that,
     * and -EKEYEXPIRED if the CA expires too soon to extend it. */
    int (*renew)(struct authority *a, struct conn *peer, struct slice request, struct buf *pem);
    /* Appends the CA's key and certificate in PEM. */
    void (*share)(struct authority *a, struct buf *pem);
};

#endif
