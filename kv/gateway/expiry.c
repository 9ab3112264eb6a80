/* expiry.c - see expiry.h. */
#include "kv/gateway/expiry.h"

#include <stdlib.h>

#include "kv/gateway/readers.h"
#include "kv/gateway/render.h"

#define ROUND_NS   NS_PER_S
#define PASSING_NS (2 * NS_PER_S) /* A connection that has moved data so recently is alive. */

struct kv__expiry {
    struct kv_gateway *gateway;
    struct timer timer;
    struct kv_call query;
    uint64_t watched; /* the revision of the watch when the query was sent */
    struct kv_call bypass;
    bool is_querying, is_bypassing;
    struct kv_call renewal;
    struct kv_client *renewing; /* the client of `renewal` while it is in flight */
    struct kv_call *endings;    /* one for each session that was due */
    unsigned endings_sent, endings_done;
    int query_error, change_error; /* the last ones, so that each is logged once */
};

static void send_action(struct kv__expiry *e, struct kv_client *client, struct kv_call *call,
                        enum kv_sessions_action action, struct kv_uuid id)
{
    struct kv_gateway *g = e->gateway;
    const struct kv_entry_session session = {.id = id, .node = g->node, .machine = g->config.machine};
    call->arg = e;
    check(kv_op_entry_session(g->volume, action, &session, &g->encoded, &call->op) == 0);
    kv_call(client, call);
}

static void log_new_error(struct kv__expiry *e, int *last, int status, const char *what)
{
    struct buf text = {0};
    if (status < 0 && status != *last && status != -EINTR) {
        kv__render_error(&text, status, e->gateway->config.volume);
        trace_warn(e->gateway->config.trace, "cannot %s: %.*s", what, (int)text.n, (const char *)text.p);
    }
    *last = status;
    buf_free(&text);
}

static void on_renewed(struct kv_call *call, const struct kv_reply *reply)
{
    struct kv__expiry *e = call->arg;
    e->renewing = NULL;
    log_new_error(e, &e->change_error, reply->status, "renew the sessions of this machine");
}

static void on_ended(struct kv_call *call, const struct kv_reply *reply)
{
    struct kv__expiry *e = call->arg;
    e->endings_done++;
    log_new_error(e, &e->change_error, reply->status, "end an expired session");
}

/* Returns whether one of the sessions relied on this machine's renewals. */
static bool end_sessions(struct kv__expiry *e, struct slice sessions)
{
    struct kv_entry_session session;
    unsigned count = 0;
    bool has_own = false;
    for (struct reader in = reader_of(sessions); kv_entry_session_next(&in, &session); count++)
        has_own |= !session.ttl_ns && slice_eq(session.node, e->gateway->node) &&
                   session.machine == e->gateway->config.machine;
    if (!count || e->endings_done < e->endings_sent) return has_own;
    free(e->endings);
    e->endings = xcalloc(count, sizeof *e->endings);
    e->endings_sent = e->endings_done = 0;
    for (struct reader in = reader_of(sessions); kv_entry_session_next(&in, &session);) {
        struct kv_call *call = &e->endings[e->endings_sent++];
        call->done = on_ended;
        send_action(e, e->gateway->client, call, KV_SESSIONS_EXPIRE, session.id);
    }
    return has_own;
}

/* After a long absence of this machine, the renewal follows the endings on their client. It would otherwise revive
 * the locks of programs that have died with the machine. */
static void act_on(struct kv__expiry *e, const struct kv_reply *reply)
{
    struct kv_gateway *g = e->gateway;
    bool was_absent = end_sessions(e, reply->data);
    if (!reply->off || e->renewing) return;
    e->renewing = was_absent ? g->client : g->renewals;
    e->renewal = (struct kv_call){.done = on_renewed};
    send_action(e, e->renewing, &e->renewal, KV_SESSIONS_RENEW_NODE, (struct kv_uuid){0});
}

static void on_due(struct kv_call *call, const struct kv_reply *reply)
{
    struct kv__expiry *e = call->arg;
    struct kv_gateway *g = e->gateway;
    if (reply->status == -EINTR) return;
    e->is_querying = false;
    kv__gateway_heard(g, reply);
    clock_arm(g->clock, &e->timer, clock_now(g->clock) + ROUND_NS);
    log_new_error(e, &e->query_error, reply->status, "serve keys");
    /* A demotion or the loss of the volume has no events, and a log that was rolled back has none for a long time. */
    if (reply->status < 0) return kv__readers_wake_all(g->readers);
    kv__readers_watch(g->readers, e->watched > reply->index + 1);
    if (!g->config.read_only) act_on(e, reply);
}

static void on_bypassed(struct kv_call *call, const struct kv_reply *reply)
{
    struct kv__expiry *e = call->arg;
    e->is_bypassing = false;
    if (reply->status < 0) return;
    kv__gateway_heard(e->gateway, reply);
    if (!e->gateway->config.read_only) act_on(e, reply);
}

/* On a slow link the query waits behind large values. Moving data does not prove that there is a leader, so the other
 * client asks meanwhile. */
static void bypass_transfer(struct kv__expiry *e)
{
    struct kv_gateway *g = e->gateway;
    uint64_t passed = kv_client_passed_at(g->client);
    if (e->is_bypassing || !passed || clock_now(g->clock) > passed + PASSING_NS) return;
    e->is_bypassing = true;
    e->bypass = (struct kv_call){.done = on_bypassed};
    send_action(e, g->renewals, &e->bypass, KV_SESSIONS_DUE, (struct kv_uuid){0});
}

static void start_round(struct timer *timer)
{
    struct kv__expiry *e = timer->arg;
    clock_arm(e->gateway->clock, timer, clock_now(e->gateway->clock) + ROUND_NS);
    if (e->is_querying) return bypass_transfer(e);
    e->is_querying = true;
    e->watched = kv__readers_revision(e->gateway->readers);
    e->query = (struct kv_call){.done = on_due};
    send_action(e, e->gateway->client, &e->query, KV_SESSIONS_DUE, (struct kv_uuid){0});
}

struct kv__expiry *kv__expiry_new(struct kv_gateway *g)
{
    struct kv__expiry *e = xmalloc(sizeof *e);
    *e = (struct kv__expiry){.gateway = g, .timer = {.fire = start_round, .arg = e}};
    start_round(&e->timer);
    return e;
}

void kv__expiry_free(struct kv__expiry *e)
{
    struct kv_gateway *g = e->gateway;
    kv_cancel(g->client, &e->query);
    if (e->is_bypassing) kv_cancel(g->renewals, &e->bypass);
    if (e->renewing) kv_cancel(e->renewing, &e->renewal);
    for (unsigned i = 0; i < e->endings_sent; i++) kv_cancel(g->client, &e->endings[i]);
    clock_disarm(g->clock, &e->timer);
    free(e->endings);
    free(e);
}
