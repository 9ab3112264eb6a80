/* waiter.h (public) - runs operations for code that waits for their replies, as a command does.
 *
 * For example, kv_ask(waiter, &op, &reply, &data) sends an operation and runs the event loop until its reply arrives.
 * To share round trips, start several requests and then finish each (kv/client/request.h). */
#ifndef QFS_KV_WAITER_H
#define QFS_KV_WAITER_H

#include "kv/kv.h"

struct kv_request;

/* How a program waits. Only `wait` is required. */
struct kv_waiter {
    struct kv_client *client; /* Without one, nothing is sent, and wait() has to make the reply. */
    uint64_t timeout_ms;      /* as for kv_call_patiently() */
    void *arg;
    /* Runs the loop until request->done is set, and returns the status. It may give up earlier with an error. */
    int (*wait)(struct kv_request *request);
    void (*wake)(void *arg);                  /* It is called when a request is done, and stops the loop. */
    void (*send)(struct kv_request *request); /* It takes the place of kv_call_patiently(). */
    /* Reports the error of kv_ask() or kv_requests_wait() to the user, and returns it or a more exact one. */
    int (*explain)(void *arg, const struct kv_op *op, int err);
};

/* Runs one operation, and returns its status. The reply's data is appended to `data`. Both results may be NULL. */
int kv_ask(struct kv_waiter waiter, const struct kv_op *op, struct kv_reply *reply, struct buf *data);
/* Returns 0, or the error with which the waiter has given up. */
int kv_sleep(struct kv_waiter waiter, uint64_t ns);

#endif
