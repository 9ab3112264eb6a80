/* gateway.h (public) - answers Consul's key, transaction and session API from the entries of one volume.
 *
 * The gateway is an ordinary client and stores nothing, so any number of them can serve a volume. Its caller speaks
 * HTTP, and passes each request through kv_gateway_begin(), kv_gateway_feed(), kv_gateway_run() and kv_gateway_end().
 *
 * Each second the gateway asks for the sessions that are due, and ends them. If the cluster has answered nothing for
 * KV_GATEWAY_SILENCE_NS, all requests fail. That is much sooner than a session can expire, so the holder of a lock
 * learns that it is cut off before another client can acquire the lock. */
#ifndef QFS_KV_GATEWAY_H
#define QFS_KV_GATEWAY_H

#include "kv/proto/entry_sessions.h"

#define KV_GATEWAY_SILENCE_NS (5 * NS_PER_S)
#define KV_GATEWAY_MEMORY     ((size_t)128 * MIB)
/* It takes the key of the volume's root. */
#define KV_GATEWAY_PUBLIC_FORMAT "every user of a mount can read the keys in /%s; to prevent that, run `chmod o=` on it"

struct kv_gateway_response {
    unsigned status;
    bool is_json;
    bool is_read;        /* It has the headers that say that a leader has answered. */
    uint64_t index;      /* for X-Consul-Index, or 0 */
    const char *allowed; /* for Allow, or NULL */
    struct slice body;   /* lives until kv_gateway_end() */
};

/* The gateway borrows the strings. */
struct kv_gateway_config {
    const char *volume; /* the key of its root, such as "services" */
    const char *node;   /* the name of this machine */
    const char *token;
    bool read_only;
    /* The bodies of all requests and responses may take this much, and one listing half of it. Small ones are exempt,
     * so that a session can always be renewed. */
    size_t memory;
    uint64_t seed;
    uint64_t machine; /* distinguishes machines of one name, and their boots; it survives a restart of the gateway */
    const struct trace *trace;
    /* It is called at most once for each request, possibly from within its own functions, and must not call the
     * gateway. */
    void (*respond)(void *request_arg, const struct kv_gateway_response *response);
    bool is_public; /* The caller has already warned with KV_GATEWAY_PUBLIC_FORMAT. */
};

struct kv_gateway;
struct kv_gateway_request;

struct kv_gateway *kv_gateway_new(struct clock *clock, const struct kv_gateway_config *config);
/* It must be detached, and all requests must have ended. */
void kv_gateway_free(struct kv_gateway *g);
/* Renewals have their own client, so that they never wait behind other changes. The gateway takes over its
 * kv_client_on_members(). */
void kv_gateway_attach(struct kv_gateway *g, struct kv_client *client, struct kv_client *renewals);
/* Fails the requests that are running, and stops using the clients. */
void kv_gateway_detach(struct kv_gateway *g);
/* Returns how long the cluster has answered nothing. */
uint64_t kv_gateway_silence(const struct kv_gateway *g);

struct kv_gateway_head {
    const char *method, *target;
    const char *token, *authorization; /* the headers X-Consul-Token and Authorization, or "" */
    uint64_t length;                   /* of the body, or 0 if it is unknown */
    const char *ns, *partition;        /* the headers X-Consul-Namespace and X-Consul-Partition, or "" */
};

/* It checks the token, the route and the length, so that a refused body need not be read. */
struct kv_gateway_request *kv_gateway_begin(struct kv_gateway *g, const struct kv_gateway_head *head, void *arg);
bool kv_gateway_has_token(const struct kv_gateway_request *r);
/* Returns true for a query that may wait for minutes. */
bool kv_gateway_is_blocking(const struct kv_gateway_request *r);
/* These two do nothing once the request has its response. */
void kv_gateway_feed(struct kv_gateway_request *r, struct slice part);
void kv_gateway_run(struct kv_gateway_request *r);
/* Frees the request. If it is still running, it gets no response, and a change may or may not happen. */
void kv_gateway_end(struct kv_gateway_request *r);

#endif
