/* token_text.c - the text of a join token: a prefix, and then in base 32 the token, the addresses of the members and a
 * checksum. The alphabet needs no quoting in a shell, and a double click selects the whole word. */
#include "admin/client/identities/enroll.h"

#include <inttypes.h>
#include "base/format.h"
#include "util/text.h"

#define PREFIX     "qfs1"
#define DIGIT_BITS 5u
#define SPACE      " \t\r\n"

static const char digits[] = "abcdefghijklmnopqrstuvwxyz234567";

char *token_format(const struct token *token, const struct raft_member *members, uint32_t n)
{
    struct buf bytes = {0}, text = {0};
    unsigned pending = 0, bits = 0;
    token_encode(token, &bytes);
    for (uint32_t i = 0; i < n; i++) {
        if (i) put_u8(&bytes, ',');
        put_bytes(&bytes, slice_str(members[i].addr));
    }
    put_u32(&bytes, crc32c(0, bytes.p, bytes.n));
    put_bytes(&text, slice_str(PREFIX));
    for (size_t i = 0; i < bytes.n; i++) {
        pending = pending << 8 | bytes.p[i];
        for (bits += 8; bits >= DIGIT_BITS; bits -= DIGIT_BITS)
            put_u8(&text, (uint8_t)digits[pending >> (bits - DIGIT_BITS) & 31]);
    }
    if (bits) put_u8(&text, (uint8_t)digits[pending << (DIGIT_BITS - bits) & 31]);
    put_u8(&text, 0);
    buf_free(&bytes);
    return (char *)text.p;
}

/* Skips white space, which copying a wrapped line adds. */
static bool decode_digits(const char *text, struct buf *bytes)
{
    unsigned pending = 0, bits = 0;
    for (; *(text += strspn(text, SPACE)); text++) {
        const char *digit = strchr(digits, *text);
        if (!digit) return false;
        pending = pending << DIGIT_BITS | (unsigned)(digit - digits);
        bits += DIGIT_BITS;
        if (bits < 8) continue;
        bits -= 8;
        put_u8(bytes, (uint8_t)(pending >> bits));
    }
    return bits < DIGIT_BITS && (pending & ((1u << bits) - 1)) == 0;
}

static bool remove_checksum(struct buf *bytes)
{
    if (bytes->n <= sizeof(uint32_t)) return false;
    bytes->n -= sizeof(uint32_t);
    return load_u32(bytes->p + bytes->n) == crc32c(0, bytes->p, bytes->n);
}

static bool decode_fields(struct buf *bytes, struct token *token, struct cluster *cluster)
{
    put_u8(bytes, 0);
    struct reader r = reader_of(slice_of(bytes->p, bytes->n - 1));
    *cluster = (struct cluster){0};
    if (!token_decode(&r, token) || cluster_list((const char *)r.p, cluster) != 0) return false;
    for (unsigned i = 0; i < cluster->n; i++)
        if (address_is_local(cluster->members[i].addr)) return false; /* A unix socket would skip the handshake. */
    return true;
}

const char *token_parse(const char *text, struct token *token, struct cluster *cluster)
{
    struct buf bytes = {0};
    const char *fault = NULL;
    text = (const char *)text_skip_bom(slice_str(text + strspn(text, SPACE))).p;
    text += strspn(text, SPACE);
    if (strncmp(text, PREFIX, strlen(PREFIX)) != 0)
        fault = "this is not a quorumfs token, or it is mistyped: a token starts with " PREFIX
                "; get one with `quorumfs token create` on a member";
    else if (!decode_digits(text + strlen(PREFIX), &bytes) || !remove_checksum(&bytes))
        fault = "the token is mistyped or incomplete: its checksum does not match; copy it again";
    else if (!decode_fields(&bytes, token, cluster))
        fault = "this release cannot read the token; install the release that the cluster runs";
    buf_free(&bytes);
    return fault;
}

struct token_grant token_grant_of(enum role role, const char *volume)
{
    struct token_grant grant = {.role = role};
    snprintf(grant.volume, sizeof grant.volume, "%s", volume);
    return grant;
}

struct token_command token_command_for(const struct token_grant *grant)
{
    struct token_command command;
    struct buf text = {0};
    char path[sizeof grant->volume + 1];
    snprintf(path, sizeof path, "/%s", grant->volume);
    buf_printf(&text, "quorumfs token create");
    if (grant->role != ROLE_NODE) buf_printf(&text, " --role %s", identity_role_name(grant->role));
    if (grant->replaces) buf_printf(&text, " --replace %" PRIu64, grant->replaces);
    if (grant->volume[0]) text_shell_option(&text, "--volume", path);
    snprintf(command.text, sizeof command.text, "%s", (const char *)text.p);
    buf_free(&text);
    return command;
}
