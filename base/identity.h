/* identity.h - the name and role that a TLS certificate proves. io/ authenticates; the pure code only reads this. */
#ifndef QFS_IDENTITY_H
#define QFS_IDENTITY_H

#include <stdbool.h>
#include <stdint.h>

#define IDENTITY_NAME_MAX   64  /* bytes; X.509 allows 64 characters in a common name */
#define IDENTITY_SERIAL_MAX 40  /* hexadecimal digits; X.509 allows 20 bytes */
#define IDENTITY_VOLUME_MAX 255 /* bytes */
#define IDENTITY_ID_BYTES   16  /* of the id of a machine or a join token */
#define IDENTITY_ID_TEXT    (2 * IDENTITY_ID_BYTES + 1)

enum role {
    ROLE_UNRESTRICTED, /* no certificate: a unix socket, or a process that runs without an identity */
    ROLE_READ_ONLY,
    ROLE_READ_WRITE,
    ROLE_ADMIN,
    ROLE_NODE,
};

/* Describes the first certificate of an identity. Renewals keep it, so that one revocation covers them all. */
struct identity_origin {
    char serial[IDENTITY_SERIAL_MAX + 1];
    int64_t issued_ms;                  /* since 1970 */
    uint8_t machine[IDENTITY_ID_BYTES]; /* zero if the issuer did not know the machine */
};

struct identity {
    enum role role;
    char name[IDENTITY_NAME_MAX + 1];     /* contains no control characters */
    char serial[IDENTITY_SERIAL_MAX + 1]; /* upper case, without leading zeros */
    int64_t expires;                      /* the earliest expiry in the chain, in seconds since 1970 */
    char volume[IDENTITY_VOLUME_MAX + 1]; /* the key of the volume to which it is confined, or "" */
    struct identity_origin origin;
};

const char *identity_role_name(enum role role);
/* Returns false unless `text` names a role that a certificate can have. */
bool identity_role_parse(const char *text, enum role *out);
bool identity_name_valid(const char *name);
/* Confines an identity whose role is set. Returns false unless that role is read-only or read-write, and `path` has the
 * form "/a/b" without control characters. */
bool identity_confine(struct identity *id, const char *path);
/* Normalizes a hexadecimal serial number, which may contain colons. Returns false if it is not valid. */
bool identity_serial_parse(const char *text, char out[IDENTITY_SERIAL_MAX + 1]);
/* Converts an id to lower-case hexadecimal text, which it returns, and back. */
const char *identity_id_format(const uint8_t id[IDENTITY_ID_BYTES], char out[IDENTITY_ID_TEXT]);
bool identity_id_parse(const char *text, uint8_t out[IDENTITY_ID_BYTES]);
/* Returns true for the errors that persist until a certificate or the TLS configuration is changed. */
bool identity_error(int err);

#endif
