/* survey.c - collects the status of all members without blocking the loop.
 *
 * Each round runs facts_collect() on the replies received so far, and sends a request to each new address that it asks
 * for. The first round that needs no new address has the result. */
#include "admin/monitor/survey.h"

#include <stdlib.h>

#define REPLY_MS     1000
#define REQUESTS_MAX (3 * RAFT_PEERS_MAX)

struct request {
    struct kv_status_call call;
    struct buf text;
    int err;
};

struct survey {
    struct io_loop *loop;
    struct cluster cluster;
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
    r->call.deadline = clock_now(io_clock(s->loop)) + REPLY_MS * NS_PER_MS;
    memcpy(r->call.addr, addr, strnlen(addr, sizeof r->call.addr - 1));
    return r;
}

static int look_up(void *arg, const char *addr, struct buf *text)
{
    struct survey *s = arg;
    for (const struct request *r = s->requests; r < s->requests + s->count; r++) {
        if (strcmp(r->call.addr, addr) != 0) continue;
        if (!r->err) buf_append(text, r->text.p, r->text.n);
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
    facts_collect(&(struct facts_source){.status = look_up, .arg = s}, &s->cluster, &facts);
    if (s->pending) {
        facts_free(&facts);
        return;
    }
    s->done(s->arg, &facts);
    survey_free(s);
}

struct survey *survey_start(struct io_loop *loop, const struct cluster *cluster, struct kv_server *local,
                            void (*done)(void *arg, const struct cluster_facts *facts), void *arg)
{
    struct survey *s = xmalloc(sizeof *s);
    *s = (struct survey){
        .loop = loop, .cluster = *cluster, .round = {.fire = run_round, .arg = s}, .done = done, .arg = arg};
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
