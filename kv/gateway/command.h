/* command.h - turns the text of an HTTP request into what it asks for. Nothing here knows the cluster.
 *
 * The parsers decode in place, and their results borrow from the input. */
#ifndef QFS_KV_GATEWAY_COMMAND_H
#define QFS_KV_GATEWAY_COMMAND_H

#include "kv/proto/entry_sessions.h"

#define KV_DATACENTER      "dc1"
#define KV_NODE_CHECK      "serfHealth"
#define KV_WAIT_DEFAULT_NS (300 * NS_PER_S)
#define KV_WAIT_MAX_NS     (600 * NS_PER_S)

enum kv__http_status {
    KV_HTTP_OK = 200,
    KV_HTTP_BAD_REQUEST = 400,
    KV_HTTP_FORBIDDEN = 403,
    KV_HTTP_NOT_FOUND = 404,
    KV_HTTP_BAD_METHOD = 405,
    KV_HTTP_CONFLICT = 409,
    KV_HTTP_TOO_LARGE = 413,
    KV_HTTP_TOO_MANY = 429,
    KV_HTTP_FAILED = 500,
};

/* A status of 0 means that nothing is refused. The text is static, so it never repeats a part of the request. */
struct kv__refusal {
    enum kv__http_status status;
    const char *text;
};

enum kv__route {
    KV_ROUTE_READ = 1,
    KV_ROUTE_WRITE, /* a put or a delete */
    KV_ROUTE_TXN,
    KV_ROUTE_SESSION,
    KV_ROUTE_SELF,
    KV_ROUTE_LEADER,
    KV_ROUTE_PEERS,
};

struct kv__command {
    enum kv__route route;
    enum kv_sessions_action action; /* of KV_ROUTE_SESSION; the id is step.session, and a list's machine step.key */
    struct kv_entry_step step;      /* without its value */
    struct slice token;             /* from the query. It is set even if the request is refused. */
    const char *allowed;            /* the methods of the route, for a 405 */
    bool raw, pretty;
    uint64_t index, wait_ns; /* A read waits while its index is at most `index`. */
};

struct kv__refusal kv__command_parse(const char *method, struct buf *target, struct kv__command *out);

struct kv__txn {
    struct kv_entry_step steps[KV_ENTRY_STEPS_MAX];
    unsigned count;
};

/* Consul reports some invalid steps like failed ones. Their status is 409, and out->count is their position. */
struct kv__refusal kv__txn_parse(struct buf *body, struct kv__txn *out);
/* Sets everything but the id. `node` is the name of this machine. */
struct kv__refusal kv__session_parse(struct buf *body, struct slice node, struct kv_entry_session *out);

static inline struct kv__refusal kv__refuse_input(const char *text)
{
    return (struct kv__refusal){text ? KV_HTTP_BAD_REQUEST : 0, text};
}

/* Returns NULL if this is the name of the only namespace or partition, and otherwise the text of the refusal. */
const char *kv__namespace_fault(struct slice name);
/* Returns NULL, or what is wrong with the key or prefix of a step. */
const char *kv__step_key_fault(const struct kv_entry_step *step);

#endif
