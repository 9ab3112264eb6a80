/* authority.c - see authority.h.
 *
 * A token is `qfs1` and then, in unpadded lower-case base 32: the grant, a 16-byte secret, the comma-separated
 * addresses, and the CRC-32C of these. The grant is u8 1, a 16-byte id, u8 role (1 read-only, 2 read-write, 3 admin,
 * 4 node) and i64 expiry in seconds. A confined grant starts with u8 2 and ends with the text16 key of its volume. A
 * replacing grant starts with u8 3 and ends with the u64 id of the member and a u8 that is 1 for a learner. The
 * grant is the identity of a TLS 1.3 pre-shared key. The secret is the start of the HMAC-SHA-256, keyed with the CA
 * key in PEM, of `quorumfs join token` and the grant. */
#include "base/authority.h"

#include <inttypes.h>
#include <stdio.h>

/* The second form ends with a volume, and the third with a member. */
enum { GRANT_PLAIN = 1, GRANT_CONFINED = 2, GRANT_REPLACING = 3 };

#define ORIGIN_DIGITS  32
#define CHECKED_DIGITS (ORIGIN_DIGITS + 4) /* the origin and a random part; a checksum of them follows */

static uint8_t form_of(const struct token_grant *grant)
{
    return grant->replaces ? GRANT_REPLACING : grant->volume[0] ? GRANT_CONFINED : GRANT_PLAIN;
}

void token_grant_encode(const struct token_grant *grant, struct buf *out)
{
    check(!grant->replaces || !grant->volume[0]);
    put_u8(out, form_of(grant));
    buf_append(out, grant->id, sizeof grant->id);
    put_u8(out, (uint8_t)grant->role);
    put_i64(out, grant->expires);
    if (grant->volume[0]) put_slice16(out, slice_str(grant->volume));
    if (!grant->replaces) return;
    put_u64(out, grant->replaces);
    put_u8(out, grant->replaces_learner);
}

bool token_grant_decode(struct reader *r, struct token_grant *out)
{
    uint8_t version = get_u8(r);
    struct slice id = get_bytes(r, sizeof out->id);
    uint8_t role = get_u8(r);
    out->expires = get_i64(r);
    struct slice volume = version == GRANT_CONFINED ? get_slice16(r) : slice_str("");
    out->replaces = version == GRANT_REPLACING ? get_u64(r) : 0;
    uint8_t learner = version == GRANT_REPLACING ? get_u8(r) : 0;
    out->replaces_learner = learner;
    if (r->bad || learner > 1 || (out->replaces && role != ROLE_NODE)) return false;
    if (role < ROLE_READ_ONLY || role > ROLE_NODE) return false;
    if (volume.n > IDENTITY_VOLUME_MAX || memchr(volume.p, 0, volume.n)) return false;
    memcpy(out->volume, volume.p, volume.n);
    out->volume[volume.n] = '\0';
    memcpy(out->id, id.p, id.n);
    out->role = (enum role)role;
    return version == form_of(out);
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

/* X.509 allows 159 bits, so only the serial numbers that quorumfs chooses can be extended. */
static void renewal_prefix(const char *origin, char out[IDENTITY_SERIAL_MAX + 1])
{
    size_t n = strlen(origin);
    if (n == ORIGIN_DIGITS && origin[0] <= '7')
        memcpy(out, origin, n + 1);
    else
        snprintf(out, IDENTITY_SERIAL_MAX + 1, "%016" PRIX64 "%016" PRIX64,
                 hash64(1, origin, n) >> 2 | UINT64_C(1) << 62, hash64(2, origin, n));
}

void serial_renew(const char *origin, uint16_t random, char out[IDENTITY_SERIAL_MAX + 1])
{
    renewal_prefix(origin, out);
    snprintf(out + ORIGIN_DIGITS, 5, "%04X", random);
    append_checksum(out);
}

bool identity_listed(const struct identity *id, bool (*listed)(const void *list, const char *serial), const void *list)
{
    char prefix[IDENTITY_SERIAL_MAX + 1];
    renewal_prefix(id->origin.serial, prefix);
    return listed(list, id->serial) || listed(list, id->origin.serial) || listed(list, prefix);
}
