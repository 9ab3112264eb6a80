/* request.h (public) - operations that are in flight while their caller does something else. See kv/waiter.h. */
#ifndef QFS_KV_CLIENT_REQUEST_H
#define QFS_KV_CLIENT_REQUEST_H

#include "kv/waiter.h"

/* An operation and its reply. It starts zeroed, must keep its address, and can be used repeatedly. */
struct kv_request {
    struct kv_waiter waiter;
    struct kv_call call;
    bool done;
    struct kv_reply reply;
    struct buf data; /* holds reply.data */
    void *owner;     /* see kv_requests_add() */
};

void kv_request_start(struct kv_request *request, struct kv_waiter waiter, const struct kv_op *op);
/* Waits for the reply, and returns its status. Returns 0 if the request has not been started. */
int kv_request_finish(struct kv_request *request);
/* Cancels the request unless it is done, and zeroes it. */
void kv_request_free(struct kv_request *request);

enum { KV_REQUESTS_MAX = 250 };

/* Independent operations that share their round trips. Set the waiter, and zero the rest. */
struct kv_requests {
    struct kv_waiter waiter;
    unsigned n;
    struct kv_request all[KV_REQUESTS_MAX];
};

/* Sends an operation. Its slices must stay valid until kv_requests_clear(). `owner` is for the caller. */
void kv_requests_add(struct kv_requests *r, const struct kv_op *op, void *owner);
/* Waits for all replies, and returns 0 or the first error. An error that repeats the last is not explained again. */
int kv_requests_wait(struct kv_requests *r);
/* Frees the replies, which makes room for further operations. */
void kv_requests_clear(struct kv_requests *r);

#endif
