/* fuzz_gateway.c - what the HTTP gateway parses: targets, transactions, sessions, JSON and the nodes' replies. Whatever
 * it accepts must make a valid operation, and its JSON must agree with Jansson's. */
#include <jansson.h>
#include <strings.h>

#include "base/base64.h"
#include "kv/gateway/command.h"
#include "kv/gateway/json.h"
#include "kv/gateway/render.h"
#include "kv/gateway/syntax.h"
#include "kv/store/entries/entries.h"
#include "tests/fuzz/fuzz.h"

enum { GET, PUT, DELETE, TXN, SESSION, JSON, STRING, REPLY, AUTHORIZATION, KINDS };

#define ID "0123abcd-0000-4000-8000-0000000000ff"

static void check_steps(const struct kv_entry_step *steps, unsigned count)
{
    struct buf data = {0};
    struct kv_op op;
    check(kv_op_entries(slice_str("volume"), steps, count, 0, &data, &op) == 0);
    buf_free(&data);
}

static void take_target(const char *method, struct buf *text)
{
    struct kv__command command;
    struct kv__refusal refusal = kv__command_parse(method, text, &command);
    check(!refusal.status == !refusal.text);
    if (refusal.status) return;
    check(command.route && command.wait_ns <= KV_WAIT_MAX_NS);
    if (command.route != KV_ROUTE_READ && command.route != KV_ROUTE_WRITE) return;
    check(kv_verb_writes(command.step.verb) == (strcmp(method, "GET") != 0));
    check_steps(&command.step, 1);
}

static void take_authorization(struct slice header)
{
    struct slice token = kv__bearer_token(header);
    if (!token.n) return;
    check(strncasecmp((const char *)header.p, "bearer ", strlen("bearer ")) == 0);
    check(token.p[0] != ' ' && token.p + token.n == header.p + header.n);
}

static void take_txn(struct buf *text)
{
    struct kv__txn txn;
    if (!kv__txn_parse(text, &txn).status) check_steps(txn.steps, txn.count);
}

static void take_session(struct buf *text)
{
    struct kv_entry_session session;
    struct buf data = {0};
    struct kv_op op;
    if (kv__session_parse(text, slice_str("node"), &session).status) return;
    session.id.bytes[0] = 1;
    check(kv_op_entry_session(slice_str("volume"), KV_SESSIONS_CREATE, &session, &data, &op) == 0);
    buf_free(&data);
}

static json_t *load(struct slice text, json_error_t *error)
{
    return json_loadb(text.n ? (const char *)text.p : "", text.n, JSON_DECODE_ANY | JSON_ALLOW_NUL, error);
}

static size_t count_brackets(struct slice text)
{
    size_t count = 0;
    for (size_t i = 0; i < text.n; i++) count += text.p[i] == '[' || text.p[i] == '{';
    return count;
}

/* Jansson is stricter about encodings and large numbers, nests deeper, and overlooks a NUL after a number. */
static void take_json(struct slice original, struct buf *text)
{
    json_error_t error;
    json_t *expected = load(original, &error);
    struct json_reader in = kv__json_of(text);
    struct slice string = {0};
    if (json_read_at_string(&in))
        string = json_read_string(&in);
    else
        json_read_skip(&in);
    bool is_valid = json_read_done(&in);
    if (expected && count_brackets(original) <= JSON_READ_DEPTH_MAX && !memchr(original.p, 0, original.n))
        check(is_valid);
    if (!expected && is_valid)
        check(json_error_code(&error) != json_error_invalid_syntax || strstr(error.text, "invalid Unicode"));
    if (json_is_string(expected))
        check(slice_eq(string, slice_of(json_string_value(expected), json_string_length(expected))));
    json_decref(expected);
}

static void take_string(struct slice bytes, struct buf *text)
{
    struct buf out = {0};
    kv__json_put_string(&out, bytes);
    json_t *written = load(buf_slice(&out), NULL), *given = json_stringn(bytes.n ? (const char *)bytes.p : "", bytes.n);
    check(written && (!given || json_equal(written, given)));
    json_decref(written);
    json_decref(given);
    buf_clear(&out);
    base64_encode(bytes, &out);
    check(base64_decode(out.p, &out.n) && slice_eq(buf_slice(&out), bytes));
    buf_free(&out);
    if (base64_decode(text->p, &text->n)) check(text->n <= bytes.n);
}

static void check_rendered(bool is_valid, struct buf *text)
{
    struct json_reader in = kv__json_of(text);
    json_read_skip(&in);
    check(!is_valid || json_read_done(&in));
    buf_free(text);
}

/* Reads the bytes as each kind of reply, as a stored draft of one, and as the path of an event. */
static void take_reply(struct slice bytes)
{
    const struct kv_reply reply = {.off = KV_ENTRIES_DONE, .data = bytes};
    struct kv_entries_reply entries;
    struct kv__result result = {0};
    struct buf out = {0};
    struct buf key = {0};
    check_rendered(kv__render_sessions(&out, bytes, (struct slice){0}), &out);
    if (kv_entries_reply_decode(&reply, &entries) == 0) {
        check_rendered(kv__render_txn_results(&out, entries.items), &out);
        check_rendered(kv__render_txn_failures(&out, entries.items), &out);
    }
    if (kv__entries_reply(&reply, &result) == 0) check(result.reply.data.n < bytes.n);
    kv__result_free(&result);
    if (kv_entry_of_event(slice_str("v"), &(struct kv_event){.key = bytes}, &key)) check(key.n < bytes.n);
    buf_free(&key);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const methods[] = {"GET", "PUT", "DELETE"};
    if (size == 0 || size > MIB) return 0;
    unsigned kind = data[0] % KINDS;
    struct slice in = slice_of(data + 1, size - 1);
    struct buf text = {.p = in.n ? memcpy(xmalloc(in.n), in.p, in.n) : NULL, .n = in.n, .cap = in.n};
    if (kind <= DELETE) take_target(methods[kind], &text);
    if (kind == TXN) take_txn(&text);
    if (kind == SESSION) take_session(&text);
    if (kind == JSON) take_json(in, &text);
    if (kind == STRING) take_string(in, &text);
    if (kind == REPLY) take_reply(in);
    if (kind == AUTHORIZATION) take_authorization(in);
    buf_free(&text);
    return 0;
}

static void emit_replies(void (*emit)(struct slice seed))
{
    struct buf data = {0};
    kv_entry_session_encode(&(struct kv_entry_session){.id = {{1}}, .name = slice_str("n")}, &data);
    fuzz_emit(emit, REPLY, buf_slice(&data));
    kv_entries_reply_begin(&data);
    kv_entry_encode(&(struct kv_entry){.key = slice_str("a"), .session = {{1}}}, &data);
    kv_entries_reply_end(1, (struct slice){0}, &data);
    fuzz_emit(emit, REPLY, buf_slice(&data));
    kv_entries_reply_begin(&data);
    kv_entry_failure_encode(&(struct kv_entry_failure){0, KV_CAUSE_FILE_ERROR, -EPERM, slice_str("a")}, &data);
    kv_entries_reply_end(1, (struct slice){0}, &data);
    fuzz_emit(emit, REPLY, buf_slice(&data));
    buf_free(&data);
}

void fuzz_seeds(void (*emit)(struct slice seed))
{
    static const struct {
        uint8_t kind;
        const char *text;
    } seeds[] = {
        {GET, "/v1/kv/a/%C3%BC+b?raw&index=12&wait=1m0.5s&consistent&dc=dc1&token=t+%41"},
        {GET, "/v1/kv/a/?keys&separator=%2F&recurse&stale"},
        {GET, "/v1/session/info/" ID},
        {GET, "/v1/agent/self"},
        {PUT, "/v1/kv/a?flags=18446744073709551615&acquire=" ID},
        {PUT, "/v1/kv/a?cas=0&release=" ID},
        {PUT, "/v1/session/renew/" ID},
        {DELETE, "/v1/kv/a/?recurse"},
        {DELETE, "/v1/kv/a?cas=7"},
        {TXN, "[{\"KV\":{\"Verb\":\"lock\",\"Key\":\"a\",\"Value\":\"eHk=\",\"Flags\":1,\"Session\":\"" ID "\"}},"
              "{\"Node\":null,\"kv\":{\"verb\":\"delete-cas\",\"key\":\"b\\/c\",\"Index\":5,\"Namespace\":\"\"}},"
              "{\"KV\":{\"Verb\":\"get-tree\",\"Key\":\"\",\"Value\":null}}]"},
        {SESSION, "{\"Name\":\"n\",\"TTL\":\"10m30.5s\",\"LockDelay\":\"1ms\",\"Behavior\":\"delete\",\"Checks\":[]}"},
        {SESSION, "{\"Node\":\"node\",\"lockdelay\":60.5,\"NodeChecks\":[\"serfHealth\"],\"ServiceChecks\":null}"},
        {JSON, "{\"a\": [1, -0.5e+3, true, false, null, {}, [[]]]}"},
        {JSON, "\"\\\"\\\\\\/\\b\\f\\n\\r\\t\\u0000\\u00fc\\ud83d\\ude00\""},
        {AUTHORIZATION, "bEARER  " ID},
        {AUTHORIZATION, "Digest " ID},
        {REPLY, "v/a/.quorumfs-value"},
        {STRING, "Zm8=\"\\\n\xc3\xbc\xf0\x9f\x98\x80\xff"},
    };
    for (size_t i = 0; i < sizeof seeds / sizeof *seeds; i++) fuzz_emit(emit, seeds[i].kind, slice_str(seeds[i].text));
    emit_replies(emit);
}
