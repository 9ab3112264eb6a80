/* request.c - sends one request to one node, and runs the loop until the reply arrives. */
#include "admin/client/cluster.h"
#include "kv/enroll.h"

struct awaited {
    struct io_loop *loop;
    struct buf *reply;
    int err;
    bool done;
};

static void finish(struct awaited *a, int err, struct slice reply)
{
    put_bytes(a->reply, reply);
    a->err = err;
    a->done = true;
    io_loop_stop(a->loop);
}

static int await(struct awaited *a)
{
    while (!a->done) io_loop_run(a->loop);
    return a->err;
}

static void on_status(struct kv_status_call *call, int err, struct slice reply)
{
    finish(call->arg, err, err ? (struct slice){0} : reply);
}

static void on_admin(struct kv_admin_call *call, int err, struct slice text) { finish(call->arg, err, text); }

static struct kv_status_call status_call(struct awaited *a, const char *addr, uint64_t timeout_ms)
{
    struct kv_status_call call = {.done = on_status, .arg = a};
    check(strlen(addr) < sizeof call.addr);
    memcpy(call.addr, addr, strlen(addr) + 1);
    call.deadline = clock_now(io_clock(a->loop)) + timeout_ms * NS_PER_MS;
    return call;
}

int cli_node_status(struct io_loop *loop, const char *addr, uint64_t timeout_ms, struct buf *text)
{
    struct awaited a = {.loop = loop, .reply = text};
    struct kv_status_call call = status_call(&a, addr, timeout_ms);
    kv_status(io_net(loop), io_clock(loop), &call);
    return await(&a);
}

int cli_node_enroll(struct io_loop *loop, const char *addr, struct slice request, uint64_t timeout_ms,
                    struct buf *reply)
{
    struct awaited a = {.loop = loop, .reply = reply};
    struct kv_status_call call = status_call(&a, addr, timeout_ms);
    kv_enroll(io_net(loop), io_clock(loop), &call, request);
    return await(&a);
}

int cli_node_admin(struct io_loop *loop, struct kv_admin_call *call, struct buf *text)
{
    struct awaited a = {.loop = loop, .reply = text};
    call->done = on_admin;
    call->arg = &a;
    kv_admin(io_net(loop), io_clock(loop), call);
    int err = await(&a);
    call->arg = NULL;
    return err;
}
