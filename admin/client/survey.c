/* survey.c - collects the status of all members without blocking the loop.
 *
 * Each round runs facts_collect() on the replies received so far, and sends a request to each new address that it asks
 * for. The first round that needs no new address has the result. */
#include "admin/client/survey.h"

#include <stdlib.h>
#include <time.h>

#define DEFAULT_REPLY_MS 1500
#define REQUESTS_MAX     (3 * RAFT_PEERS_MAX)

struct request {
    struct kv_status_call call;
    struct buf text;
    int err;
    int64_t replied_at;
};

struct survey {
    struct io_loop *loop;
    struct cluster cluster;
    struct facts_source source;
    uint64_t reply_ms;
    struct timer round;
    struct request requests[REQUESTS_MAX];
    unsigned count, pending;
    void (*done)(void *arg, const struct cluster_facts *facts); /* NULL after survey_cancel() */
    void *arg;
};

static void survey_free(struct survey *s)
{
    for (unsigned i = 0; i < s->count; i++) buf_free(&s->requests[i].text);
    free(s);
}

static void on_reply(struct kv_status_call *call, int err, struct slice text)
{
    struct survey *s = call->arg;
    struct request *r = container_of(call, struct request, call);
    r->err = err;
    r->replied_at = time(NULL);
    if (!err) buf_append(&r->text, text.p, text.n);
    if (--s->pending) return;
    if (s->done)
        clock_arm(io_clock(s->loop), &s->round, 0);
    else
        survey_free(s);
}

static struct request *add_request(struct survey *s, const char *addr)
{
    struct request *r = &s->requests[s->count++];
    r->call = (struct kv_status_call){.done = on_reply, .arg = s};
    r->call.deadline = clock_now(io_clock(s->loop)) + s->reply_ms * NS_PER_MS;
    memcpy(r->call.addr, addr, strnlen(addr, sizeof r->call.addr - 1));
    return r;
}

static int look_up(void *arg, const char *addr, struct buf *text)
{
    struct survey *s = arg;
    for (const struct request *r = s->requests; r < s->requests + s->count; r++) {
        if (strcmp(r->call.addr, addr) != 0) continue;
        if (!r->err) buf_append(text, r->text.p, r->text.n);
        s->source.replied_at = r->replied_at;
        return r->err;
    }
    if (s->count == REQUESTS_MAX) return QE_BUSY;
    struct request *r = add_request(s, addr);
    r->err = -EINPROGRESS;
    s->pending++;
    kv_status(io_net(s->loop), io_clock(s->loop), &r->call);
    return -EINPROGRESS;
}

static void run_round(struct timer *timer)
{
    struct survey *s = timer->arg;
    struct cluster_facts facts;
    facts_collect(&s->source, &s->cluster, &facts);
    if (s->pending) {
        facts_free(&facts);
        return;
    }
    s->done(s->arg, &facts);
    survey_free(s);
}

struct survey *survey_start(struct io_loop *loop, const struct cluster *cluster, struct kv_server *local,
                            uint64_t reply_ms, void (*done)(void *arg, const struct cluster_facts *facts), void *arg)
{
    struct survey *s = xmalloc(sizeof *s);
    *s = (struct survey){.loop = loop,
                         .cluster = *cluster,
                         .reply_ms = reply_ms,
                         .round = {.fire = run_round, .arg = s},
                         .done = done,
                         .arg = arg};
    s->source = (struct facts_source){.status = look_up, .arg = s};
    if (local) kv_server_status(local, &add_request(s, cluster->members[0].addr)->text);
    clock_arm(io_clock(loop), &s->round, 0);
    return s;
}

void survey_cancel(struct survey *s)
{
    s->done = NULL;
    clock_disarm(io_clock(s->loop), &s->round);
    if (!s->pending) survey_free(s);
}

struct awaited_survey {
    struct io_loop *loop;
    struct cluster_facts *out; /* NULL once it has been filled */
};

static void deliver(void *arg, const struct cluster_facts *facts)
{
    struct awaited_survey *a = arg;
    *a->out = *facts;
    a->out = NULL;
    io_loop_stop(a->loop);
}

void facts_ask_within(struct io_loop *loop, const struct cluster *cluster, uint64_t reply_ms, struct cluster_facts *out)
{
    struct awaited_survey a = {loop, out};
    survey_start(loop, cluster, NULL, reply_ms ? reply_ms : DEFAULT_REPLY_MS, deliver, &a);
    while (a.out) io_loop_run(loop);
}

void facts_ask(struct io_loop *loop, const struct cluster *cluster, struct cluster_facts *out)
{
    facts_ask_within(loop, cluster, 0, out);
}
