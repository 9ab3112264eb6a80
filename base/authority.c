/* authority.c - see authority.h. */
#include "base/authority.h"

#include <stdio.h>

enum { GRANT_VERSION = 1, GRANT_CONFINED = 2 }; /* The second form ends with a volume. */

#define ORIGIN_DIGITS  32
#define CHECKED_DIGITS (ORIGIN_DIGITS + 4) /* the origin and a random part; a checksum of them follows */

void token_grant_encode(const struct token_grant *grant, struct buf *out)
{
    put_u8(out, grant->volume[0] ? GRANT_CONFINED : GRANT_VERSION);
    buf_append(out, grant->id, sizeof grant->id);
    put_u8(out, (uint8_t)grant->role);
    put_i64(out, grant->expires);
    if (grant->volume[0]) put_slice16(out, slice_str(grant->volume));
}

bool token_grant_decode(struct reader *r, struct token_grant *out)
{
    uint8_t version = get_u8(r);
    struct slice id = get_bytes(r, sizeof out->id);
    uint8_t role = get_u8(r);
    out->expires = get_i64(r);
    struct slice volume = version == GRANT_CONFINED ? get_slice16(r) : slice_str("");
    if (r->bad || version != (volume.n ? GRANT_CONFINED : GRANT_VERSION)) return false;
    if (role < ROLE_READ_ONLY || role > ROLE_NODE) return false;
    if (volume.n > IDENTITY_VOLUME_MAX || memchr(volume.p, 0, volume.n)) return false;
    memcpy(out->volume, volume.p, volume.n);
    out->volume[volume.n] = '\0';
    memcpy(out->id, id.p, id.n);
    out->role = (enum role)role;
    return true;
}

void token_encode(const struct token *token, struct buf *out)
{
    token_grant_encode(&token->grant, out);
    buf_append(out, token->secret, sizeof token->secret);
}

bool token_decode(struct reader *r, struct token *out)
{
    const uint8_t *secret = token_grant_decode(r, &out->grant) ? reader_take(r, sizeof out->secret) : NULL;
    if (secret) memcpy(out->secret, secret, sizeof out->secret);
    return secret != NULL;
}

unsigned token_identities(enum role role, enum role out[TOKEN_IDENTITIES_MAX])
{
    unsigned n = 0;
    out[n++] = role == ROLE_READ_ONLY ? ROLE_READ_ONLY : ROLE_READ_WRITE;
    if (role == ROLE_ADMIN || role == ROLE_NODE) out[n++] = ROLE_ADMIN;
    if (role == ROLE_NODE) out[n++] = ROLE_NODE;
    return n;
}

void token_serial(const uint8_t id[TOKEN_ID_BYTES], enum role role, char out[IDENTITY_SERIAL_MAX + 1])
{
    uint8_t bytes[TOKEN_ID_BYTES];
    memcpy(bytes, id, sizeof bytes);
    bytes[0] = (uint8_t)(0x40 | (bytes[0] & 0x3f)); /* positive, and without a leading zero */
    bytes[sizeof bytes - 1] = (uint8_t)role;
    for (size_t i = 0; i < sizeof bytes; i++) snprintf(out + 2 * i, 3, "%02X", bytes[i]);
}

static void append_checksum(char serial[IDENTITY_SERIAL_MAX + 1])
{
    snprintf(serial + CHECKED_DIGITS, 5, "%04X", crc32c(0, serial, CHECKED_DIGITS) & UINT16_MAX);
}

/* The checksum keeps the long serial numbers of other CAs from being taken for renewals. */
void serial_origin(const char *serial, char out[IDENTITY_SERIAL_MAX + 1])
{
    snprintf(out, IDENTITY_SERIAL_MAX + 1, "%s", serial);
    if (strlen(serial) != IDENTITY_SERIAL_MAX) return;
    append_checksum(out);
    if (strcmp(out, serial) == 0)
        out[ORIGIN_DIGITS] = '\0';
    else
        memcpy(out, serial, IDENTITY_SERIAL_MAX);
}

bool serial_renew(const char *serial, uint16_t random, char out[IDENTITY_SERIAL_MAX + 1])
{
    serial_origin(serial, out);
    if (strlen(out) != (size_t)ORIGIN_DIGITS || out[0] > '7') return false; /* X.509 allows 159 bits */
    snprintf(out + ORIGIN_DIGITS, 5, "%04X", random);
    append_checksum(out);
    return true;
}
