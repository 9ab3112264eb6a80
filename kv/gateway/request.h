/* request.h - what the files of the gateway share: a request, its response, and the memory that both take. */
#ifndef QFS_KV_GATEWAY_REQUEST_H
#define QFS_KV_GATEWAY_REQUEST_H

#include "kv/gateway/command.h"
#include "kv/gateway/gateway.h"

/* No operation takes this long, even if it waits for a silent mount. */
#define KV_GATEWAY_CALL_NS (30 * NS_PER_S)

struct kv_gateway {
    struct clock *clock;
    struct kv_gateway_config config;
    struct slice volume, node;
    struct kv_client *client, *renewals; /* NULL while it is detached */
    struct kv__readers *readers;
    struct kv__expiry *expiry;
    struct list running; /* requests, the oldest first */
    struct timer silence_check;
    struct buf encoded; /* the data of the operation that is being sent */
    struct buf peers;   /* the addresses of the members, as JSON */
    struct prng prng;
    size_t memory;  /* in use */
    uint64_t heard; /* when the cluster last answered */
    bool is_cut_off;
};

/* The body of a response, which the readers of one query share. */
struct kv__body {
    struct buf bytes;
    size_t charged;
    unsigned refs;
};

struct kv_gateway_request {
    struct kv_gateway *gateway;
    void *arg;
    struct list link; /* in kv_gateway.running */
    uint64_t started;
    struct buf target; /* `command` borrows from it */
    struct kv__command command;
    struct buf upload;
    size_t charged;
    struct kv__body *body; /* It is set once the request has its response. */
    bool has_token;
    bool is_change; /* It has been given to a client, and may take effect. */
    struct timer timer;
    /* A read of keys waits in a query (readers.h), and any other request for its own call (calls.h). */
    struct kv__query *query;
    struct list query_link;
    uint64_t first_read;      /* the first read of the query that it may use */
    struct kv_client *client; /* while `call` is in flight */
    struct kv_call call;
};

/* Changes what one owner has been charged. Returns false, and changes nothing, if there is no memory for it. */
bool kv__gateway_charge(struct kv_gateway *g, size_t *charged, size_t bytes);
/* Notes that the cluster has answered, unless the client has made up the reply. */
void kv__gateway_heard(struct kv_gateway *g, const struct kv_reply *reply);

struct kv__body *kv__body_new(void);
void kv__body_release(struct kv_gateway *g, struct kv__body *body);

/* Responds with a share of the body, which has been charged. The request must have left its query or call. */
void kv__respond(struct kv_gateway_request *r, struct kv_gateway_response response, struct kv__body *body);
/* The same with bytes that it takes over. If there is no memory for those of a read, it refuses instead. */
void kv__respond_with(struct kv_gateway_request *r, struct kv_gateway_response response, struct buf *bytes);
void kv__refuse(struct kv_gateway_request *r, struct kv__refusal refusal);
/* The same for a request that ends without the cluster's answer. It adds whether a change may have happened. */
void kv__refuse_unanswered(struct kv_gateway_request *r, const char *text);
void kv__refuse_error(struct kv_gateway_request *r, int err);

#define KV_NO_MEMORY_TEXT "the gateway is busy with other large requests; try again, or send fewer at a time"

#endif
