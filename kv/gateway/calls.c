/* calls.c - see calls.h. */
#include "kv/gateway/calls.h"

#include "base/format.h"
#include "kv/enroll.h"
#include "kv/gateway/change.h"
#include "kv/gateway/json.h"
#include "kv/gateway/render.h"
#include "kv/gateway/syntax.h"

/* Sessions have no events, so a blocking query on them returns early, as the API permits. */
#define SESSION_POLL_NS NS_PER_S

/* A holder must learn in time that it cannot renew, even if the cluster answers its reads. */
#define RENEWAL_NS (KV_GATEWAY_SILENCE_NS + 2 * NS_PER_S)

#define READ_ONLY_TEXT "Permission denied: the gateway has a read-only identity; start it with another --identity"

static const struct kv_gateway_response JSON_OK = {.status = KV_HTTP_OK, .is_json = true};

static void on_reply(struct kv_call *call, const struct kv_reply *reply);

/* Sends call.op, unless building it has failed with `err`. */
static void send_call(struct kv_gateway_request *r, struct kv_client *client, int err)
{
    struct kv_gateway *g = r->gateway;
    if (err) return kv__refuse_error(r, err);
    bool is_change = kv_is_change(r->call.op.code);
    if (is_change && g->config.read_only) return kv__refuse(r, (struct kv__refusal){KV_HTTP_FORBIDDEN, READ_ONLY_TEXT});
    r->is_change = is_change;
    r->client = client;
    uint64_t limit = client == g->renewals ? RENEWAL_NS : KV_GATEWAY_CALL_NS;
    r->call = (struct kv_call){.op = r->call.op, .deadline = clock_now(g->clock) + limit, .done = on_reply, .arg = r};
    if (is_change && client == g->client)
        kv__change_start(g, &r->call);
    else
        kv_call(client, &r->call);
    buf_free(&r->upload); /* The client has a copy, for which the request stays charged. */
}

static void respond_text(struct kv_gateway_request *r, const char *json)
{
    struct buf body = {0};
    put_bytes(&body, slice_str(json));
    kv__respond_with(r, JSON_OK, &body);
}

static void respond_rendered(struct kv_gateway_request *r, struct kv_gateway_response response, struct buf *body,
                             bool is_valid)
{
    if (is_valid) return kv__respond_with(r, response, body);
    buf_free(body);
    kv__refuse_error(r, QE_FRAME);
}

/* ---- keys ---- */

static void start_write(struct kv_gateway_request *r, struct slice cursor)
{
    struct kv_gateway *g = r->gateway;
    struct kv_entry_step step = r->command.step;
    step.cursor = cursor;
    if (kv_verb_stores(step.verb)) step.value = buf_slice(&r->upload);
    uint32_t flags = step.verb == KV_VERB_DELETE_TREE ? KV_ENTRIES_IN_PARTS : 0;
    send_call(r, g->client, kv_op_entries(g->volume, &step, 1, flags, &g->encoded, &r->call.op));
}

static void finish_write(struct kv_gateway_request *r, struct kv_entries_reply *reply)
{
    struct kv_entry_failure failure;
    if (reply->outcome == KV_ENTRIES_DONE) return respond_text(r, "true");
    if (reply->outcome == KV_ENTRIES_MORE) return start_write(r, reply->cursor);
    if (!kv_entry_failure_next(&reply->items, &failure)) return kv__refuse_error(r, QE_FRAME);
    if (failure.cause <= KV_CAUSE_LOCK_DELAY) return respond_text(r, "false");
    struct buf text = {0};
    kv__respond_with(r, (struct kv_gateway_response){.status = kv__render_failure(&text, &failure)}, &text);
}

static void start_txn(struct kv_gateway_request *r)
{
    struct kv_gateway *g = r->gateway;
    struct kv__txn txn;
    struct buf body = {0};
    struct kv__refusal refusal = kv__txn_parse(&r->upload, &txn);
    if (refusal.status == KV_HTTP_CONFLICT) {
        kv__render_txn_refusal(&body, txn.count, refusal.text);
        kv__respond_with(r, (struct kv_gateway_response){.status = refusal.status, .is_json = true}, &body);
    } else if (refusal.status) {
        kv__refuse(r, refusal);
    } else {
        send_call(r, g->client, kv_op_entries(g->volume, txn.steps, txn.count, 0, &g->encoded, &r->call.op));
    }
}

static void finish_txn(struct kv_gateway_request *r, const struct kv_entries_reply *reply)
{
    struct buf body = {0};
    bool has_failed = reply->outcome == KV_ENTRIES_FAILED;
    const struct kv_gateway_response response = {
        .status = has_failed ? KV_HTTP_CONFLICT : KV_HTTP_OK, .is_json = true, .is_read = !r->is_change};
    /* Exceeding a limit is no conflict, because repeating the transaction cannot help. */
    struct reader items = reply->items;
    for (struct kv_entry_failure failure; has_failed && kv_entry_failure_next(&items, &failure); buf_clear(&body))
        if (kv__render_failure(&body, &failure) == KV_HTTP_TOO_LARGE)
            return kv__respond_with(r, (struct kv_gateway_response){.status = KV_HTTP_TOO_LARGE}, &body);
    respond_rendered(r, response, &body,
                     (has_failed ? kv__render_txn_failures : kv__render_txn_results)(&body, reply->items));
}

/* ---- sessions ---- */

static struct kv_uuid new_id(struct kv_gateway *g)
{
    struct kv_uuid id;
    store_u64(id.bytes, prng_u64(&g->prng));
    store_u64(id.bytes + sizeof(uint64_t), prng_u64(&g->prng));
    id.bytes[6] = (id.bytes[6] & 0x0f) | 0x40; /* version 4 */
    id.bytes[8] = (id.bytes[8] & 0x3f) | 0x80;
    return id;
}

static void start_session(struct kv_gateway_request *r, enum kv_sessions_action action)
{
    struct kv_gateway *g = r->gateway;
    struct kv_entry_session session = {0};
    if (action == KV_SESSIONS_CREATE) {
        struct kv__refusal refusal = kv__session_parse(&r->upload, g->node, &session);
        if (refusal.status) return kv__refuse(r, refusal);
        r->command.step.session = new_id(g);
        session.machine = g->config.machine;
    }
    session.id = r->command.step.session;
    send_call(r, action == KV_SESSIONS_RENEW || r->command.route == KV_ROUTE_PEERS ? g->renewals : g->client,
              kv_op_entry_session(g->volume, action, &session, &g->encoded, &r->call.op));
}

static void on_poll_over(struct timer *timer)
{
    struct kv_gateway_request *r = timer->arg;
    start_session(r, r->command.action);
}

static void finish_session(struct kv_gateway_request *r, const struct kv_reply *reply)
{
    struct buf body = {0};
    struct kv_gateway_response response = JSON_OK;
    char id[KV_UUID_TEXT];
    kv_uuid_format(r->command.step.session, id);
    if (r->command.action == KV_SESSIONS_DESTROY) return respond_text(r, "true");
    if (r->command.action == KV_SESSIONS_CREATE) {
        buf_printf(&body, "{\"ID\":\"%s\"}", id);
        return kv__respond_with(r, response, &body);
    }
    if (r->command.action == KV_SESSIONS_RENEW && !reply->data.n) {
        buf_printf(&body, "Session id '%s' not found", id);
        return kv__respond_with(r, (struct kv_gateway_response){.status = KV_HTTP_NOT_FOUND}, &body);
    }
    response.is_read = !r->is_change;
    response.index = r->is_change ? 0 : kv_stamp_limit(reply->index);
    respond_rendered(r, response, &body, kv__render_sessions(&body, reply->data, r->command.step.key));
}

static bool is_status(enum kv__route route) { return route == KV_ROUTE_LEADER || route == KV_ROUTE_PEERS; }

static void finish_status(struct kv_gateway_request *r)
{
    struct buf body = {0};
    if (r->command.route == KV_ROUTE_PEERS)
        put_bytes(&body, buf_slice(&r->gateway->peers));
    else
        kv__json_put_string(&body, slice_str(kv_client_address(r->gateway->client)));
    kv__respond_with(r, JSON_OK, &body);
}

/* ---- all of them ---- */

static void on_reply(struct kv_call *call, const struct kv_reply *reply)
{
    struct kv_gateway_request *r = call->arg;
    struct kv_entries_reply entries;
    if (!r->client) return;
    /* Only the client with the watch shows that waiters would hear of a change. */
    if (r->client == r->gateway->client) kv__gateway_heard(r->gateway, reply);
    r->client = NULL;
    if (reply->status < 0)
        kv__refuse_error(r, reply->status);
    else if (r->command.route == KV_ROUTE_SESSION)
        finish_session(r, reply);
    else if (is_status(r->command.route))
        finish_status(r);
    else if (kv_entries_reply_decode(reply, &entries))
        kv__refuse_error(r, QE_FRAME);
    else if (r->command.route == KV_ROUTE_TXN)
        finish_txn(r, &entries);
    else
        finish_write(r, &entries);
}

void kv__calls_start(struct kv_gateway_request *r)
{
    const struct kv__command *command = &r->command;
    check(command->route != KV_ROUTE_READ && command->route != KV_ROUTE_SELF);
    if (command->route == KV_ROUTE_WRITE) return start_write(r, (struct slice){0});
    if (command->route == KV_ROUTE_TXN) return start_txn(r);
    if (is_status(command->route)) return start_session(r, KV_SESSIONS_INFO); /* Only a leader answers. */
    bool is_read = command->action == KV_SESSIONS_INFO || command->action == KV_SESSIONS_LIST;
    if (!is_read || !command->index) return start_session(r, command->action);
    r->timer = (struct timer){.fire = on_poll_over, .arg = r};
    clock_arm(r->gateway->clock, &r->timer, r->started + min_u64(command->wait_ns, SESSION_POLL_NS));
}

void kv__calls_cancel(struct kv_gateway_request *r)
{
    struct kv_client *client = r->client;
    r->client = NULL;
    if (client && client == r->gateway->client && r->is_change)
        kv__change_cancel(&r->call);
    else if (client)
        kv_cancel(client, &r->call);
}
