/* probe.c - tests whether this worker can fetch from another, so that a firewall is found before the reducers run.
 *
 * A probe asks for the output of a job without a name. Any reply shows that the connection works. */
#include "mr/worker/state.h"

#include <stdlib.h>

#include "mr/job/msg.h"
#include "mr/util.h"

#define PROBE_NS (6 * NS_PER_S) /* long enough for TCP to repeat a lost packet twice */
#define RETRY_NS NS_PER_S

struct probe {
    struct list link;
    struct worker *worker; /* NULL: the probe has ended, and waits for its connection to close */
    uint32_t target;
    char *address;
    struct conn *conn; /* NULL: between two tries */
    struct timer retry, deadline;
    int error;
};

static void probe_free(struct probe *p)
{
    free(p->address);
    free(p);
}

static void end(struct probe *p)
{
    clock_disarm(io_clock(p->worker->loop), &p->retry);
    clock_disarm(io_clock(p->worker->loop), &p->deadline);
    list_remove(&p->link);
    p->worker = NULL;
    if (p->conn)
        conn_close(p->conn);
    else
        probe_free(p);
}

static void on_open(struct conn *c) { mr__fetch_ask(c, "", (struct fetch_output){0}, 1, 0); }

static void on_reply(struct conn *c, uint8_t type, struct slice payload)
{
    struct probe *p = c->arg;
    if (p->worker) end(p);
}

static void on_closed(struct conn *c, int err)
{
    struct probe *p = c->arg;
    p->conn = NULL;
    if (err) p->error = err;
    if (p->worker)
        worker_arm(p->worker, &p->retry, worker_now(p->worker) + RETRY_NS);
    else
        probe_free(p);
}

static void dial(struct timer *t)
{
    static const struct conn_cb cb = {.open = on_open, .frame = on_reply, .closed = on_closed};
    struct probe *p = t->arg;
    p->conn = net_dial(io_net(p->worker->loop), p->address, &cb, p);
    conn_patient(p->conn);
}

static void on_deadline(struct timer *t)
{
    struct probe *p = t->arg;
    struct worker *w = p->worker;
    SCOPED_BUF b = {0};
    put_u32(&b, p->target);
    put_slice16(&b, slice_str(p->address));
    put_slice16(&b, slice_str(err_text(p->error)));
    end(p);
    mr__worker_send(w, MR_BLOCKED, &b);
}

int mr__worker_take_probe(struct worker *w, struct slice payload)
{
    struct reader r = reader_of(payload);
    uint32_t target = get_u32(&r);
    char *address = mr__gather_address(&r, w->coordinator);
    bool running = false;
    list_for_each(it, &w->probes) running = running || container_of(it, struct probe, link)->target == target;
    if (!reader_done(&r) || running) {
        free(address);
        return reader_done(&r) ? 0 : -EBADMSG;
    }
    struct probe *p = xcalloc(1, sizeof *p);
    *p = (struct probe){.worker = w,
                        .target = target,
                        .address = address,
                        .retry = {.fire = dial, .arg = p},
                        .deadline = {.fire = on_deadline, .arg = p},
                        .error = -ETIMEDOUT};
    list_push_back(&w->probes, &p->link);
    worker_arm(w, &p->deadline, worker_now(w) + PROBE_NS);
    dial(&p->retry);
    return 0;
}

void mr__worker_end_probes(struct worker *w)
{
    list_for_each_safe(it, next, &w->probes) end(container_of(it, struct probe, link));
}
