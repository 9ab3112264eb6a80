/* fuzz_token.c - join tokens, as the text that a user pastes and as the grant that a TLS handshake carries. What is
 * accepted must encode to the same bytes, because the secret covers the encoding. */
#include "admin/client/identities/enroll.h"
#include "tests/fuzz/fuzz.h"

enum { TEXT, SEALED, GRANT, KINDS };

static void take_text(const char *text)
{
    static struct cluster cluster, again;
    struct token token, second;
    if (token_parse(text, &token, &cluster)) return;
    check(cluster.n > 0 && cluster.n <= RAFT_PEERS_MAX);
    for (unsigned i = 0; i < cluster.n; i++) check(strncmp(cluster.members[i].addr, "unix:", strlen("unix:")) != 0);
    char *formatted = token_format(&token, cluster.members, cluster.n);
    if (!token_parse(formatted, &second, &again)) check(!memcmp(token.secret, second.secret, sizeof token.secret));
    free(formatted);
}

/* The input is a token and then any list of addresses, which token_format() gives the right checksum. */
static void take_sealed(struct slice in)
{
    struct reader r = reader_of(in);
    struct raft_member list = {0};
    struct token token;
    if (!token_decode(&r, &token)) return;
    if (reader_left(&r)) memcpy(list.addr, r.p, min_u64(reader_left(&r), sizeof list.addr - 1));
    char *text = token_format(&token, &list, 1);
    take_text(text);
    free(text);
}

static void take_grant(struct slice in)
{
    struct reader r = reader_of(in);
    struct token_grant grant;
    struct buf again = {0};
    if (!token_grant_decode(&r, &grant) || !reader_done(&r)) return;
    check(!grant.replaces || grant.role == ROLE_NODE);
    token_grant_encode(&grant, &again);
    check(slice_eq(in, buf_slice(&again)));
    buf_free(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) return 0;
    struct slice in = slice_of(data + 1, size - 1);
    char *text = memcpy(xcalloc(1, size), in.p, in.n);
    if (data[0] % KINDS == TEXT) take_text(text);
    if (data[0] % KINDS == SEALED) take_sealed(in);
    if (data[0] % KINDS == GRANT) take_grant(in);
    free(text);
    return 0;
}

void fuzz_seeds(void (*emit)(struct slice seed))
{
    static const struct raft_member members[] = {{1, "host1:7100"}, {2, "[::1]:7100"}};
    static const struct token tokens[] = {
        {.grant = {.id = {1}, .role = ROLE_NODE, .expires = 1800000000}, .secret = {2}},
        {.grant = {.role = ROLE_READ_ONLY, .volume = "teams/web"}},
        {.grant = {.role = ROLE_NODE, .replaces = 3, .replaces_learner = true}},
    };
    struct buf bytes = {0};
    for (size_t i = 0; i < sizeof tokens / sizeof *tokens; i++) {
        char *text = token_format(&tokens[i], members, 2);
        fuzz_emit(emit, TEXT, slice_str(text));
        free(text);
        token_grant_encode(&tokens[i].grant, &bytes);
        fuzz_emit_buf(emit, GRANT, &bytes);
        token_encode(&tokens[i], &bytes);
        put_bytes(&bytes, slice_str("host1:7100,host2:7100"));
        fuzz_emit_buf(emit, SEALED, &bytes);
    }
    buf_free(&bytes);
}
