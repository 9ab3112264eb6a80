/* fuzz_gateway.c - what the HTTP gateway parses: targets, transactions, sessions and JSON. Whatever it accepts must
 * make a valid operation, and its JSON must agree with Jansson's. */
#include <jansson.h>

#include "base/base64.h"
#include "kv/gateway/command.h"
#include "kv/gateway/json.h"
#include "tests/fuzz/fuzz.h"

enum { GET, PUT, DELETE, TXN, SESSION, JSON, STRING, KINDS };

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
    struct kv__json in = kv__json_of(text);
    struct slice string = {0};
    if (kv__json_at_string(&in))
        string = kv__json_string(&in);
    else
        kv__json_skip(&in);
    bool is_valid = kv__json_done(&in);
    if (expected && count_brackets(original) <= 32 && !memchr(original.p, 0, original.n)) check(is_valid);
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
    buf_free(&text);
    return 0;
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
        {STRING, "Zm8=\"\\\n\xc3\xbc\xf0\x9f\x98\x80\xff"},
    };
    for (size_t i = 0; i < sizeof seeds / sizeof *seeds; i++) fuzz_emit(emit, seeds[i].kind, slice_str(seeds[i].text));
}
