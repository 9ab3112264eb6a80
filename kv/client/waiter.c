/* waiter.c - see kv/waiter.h and request.h. */
#include "kv/client/request.h"

#include "base/format.h"
#include "kv/client/client.h"

static void set_done(struct kv_request *request)
{
    request->done = true;
    if (request->waiter.wake) request->waiter.wake(request->waiter.arg);
}

static void keep_reply(struct kv_call *call, const struct kv_reply *reply)
{
    struct kv_request *request = call->arg;
    put_bytes(&request->data, reply->data);
    request->reply = *reply;
    request->reply.data = buf_slice(&request->data);
    request->reply.update = (struct slice){0};
    set_done(request);
}

static void cancel(struct kv_request *request)
{
    if (request->waiter.client && !request->done) kv_cancel(request->waiter.client, &request->call);
}

void kv_request_start(struct kv_request *request, struct kv_waiter waiter, const struct kv_op *op)
{
    cancel(request);
    buf_clear(&request->data);
    *request = (struct kv_request){waiter, {.op = *op, .done = keep_reply, .arg = request}, .data = request->data};
    if (waiter.send)
        waiter.send(request);
    else if (waiter.client)
        kv_call_patiently(waiter.client, &request->call, waiter.timeout_ms);
}

int kv_request_finish(struct kv_request *request) { return request->waiter.wait ? request->waiter.wait(request) : 0; }

void kv_request_free(struct kv_request *request)
{
    cancel(request);
    buf_free(&request->data);
    *request = (struct kv_request){0};
}

static int explained(const struct kv_request *r, int status)
{
    return status < 0 && r->waiter.explain ? r->waiter.explain(r->waiter.arg, &r->call.op, status) : status;
}

int kv_ask(struct kv_waiter waiter, const struct kv_op *op, struct kv_reply *reply, struct buf *data)
{
    struct kv_request request = {0};
    kv_request_start(&request, waiter, op);
    const int status = explained(&request, kv_request_finish(&request));
    const size_t start = data ? data->n : 0;
    if (data) put_bytes(data, request.reply.data);
    request.reply.data = data ? slice_after(buf_slice(data), start) : (struct slice){0};
    if (reply) *reply = request.reply;
    kv_request_free(&request);
    return status;
}

static void end_sleep(struct timer *timer) { set_done(timer->arg); }

int kv_sleep(struct kv_waiter waiter, uint64_t ns)
{
    struct clock *clock = waiter.client->clock;
    struct kv_request sleep = {.waiter = waiter};
    struct timer timer = {.fire = end_sleep, .arg = &sleep};
    clock_arm(clock, &timer, clock_now(clock) + ns);
    const int err = kv_request_finish(&sleep);
    clock_disarm(clock, &timer);
    return err;
}

void kv_requests_add(struct kv_requests *r, const struct kv_op *op, void *owner)
{
    check(r->n < KV_REQUESTS_MAX);
    kv_request_start(&r->all[r->n], r->waiter, op);
    r->all[r->n++].owner = owner;
}

int kv_requests_wait(struct kv_requests *r)
{
    int first = 0, last = 0, result = 0;
    for (unsigned i = 0; i < r->n; i++) r->all[i].reply.status = kv_request_finish(&r->all[i]);
    for (struct kv_request *request = r->all; request < r->all + r->n; request++) {
        if (request->reply.status >= 0) continue;
        if (request->reply.status != last) result = explained(request, request->reply.status);
        last = request->reply.status;
        request->reply.status = result;
        if (!first) first = result;
    }
    return first;
}

void kv_requests_clear(struct kv_requests *r)
{
    while (r->n) kv_request_free(&r->all[--r->n]);
}
