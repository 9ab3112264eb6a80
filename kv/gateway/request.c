/* request.c - see request.h. */
#include "kv/gateway/request.h"

#include <stdlib.h>

#include "kv/gateway/json.h"
#include "kv/gateway/render.h"

#define EXEMPT_BYTES ((size_t)4 * KIB)
#define UNCERTAIN    "; the change may or may not have happened"

bool kv__gateway_charge(struct kv_gateway *g, size_t *charged, size_t bytes)
{
    check(*charged <= g->memory);
    size_t others = g->memory - *charged;
    if (bytes > max_u64(*charged, EXEMPT_BYTES) && others + bytes > g->config.memory) return false;
    g->memory = others + bytes;
    *charged = bytes;
    return true;
}

void kv__gateway_heard(struct kv_gateway *g, const struct kv_reply *reply)
{
    if (reply->status == -EINTR || reply->status == -ETIMEDOUT || reply->status == QE_STOPPED) return;
    g->heard = clock_now(g->clock);
    if (g->is_cut_off) trace_info(g->config.trace, "the cluster answers again");
    g->is_cut_off = false;
}

struct kv__body *kv__body_new(void)
{
    struct kv__body *body = xmalloc(sizeof *body);
    *body = (struct kv__body){.refs = 1};
    return body;
}

void kv__body_release(struct kv_gateway *g, struct kv__body *body)
{
    if (!body || --body->refs) return;
    kv__gateway_charge(g, &body->charged, 0);
    buf_free(&body->bytes);
    free(body);
}

void kv__respond(struct kv_gateway_request *r, struct kv_gateway_response response, struct kv__body *body)
{
    struct kv_gateway *g = r->gateway;
    check(!r->body && !r->query && !r->client);
    list_remove(&r->link);
    clock_disarm(g->clock, &r->timer);
    buf_free(&r->upload);
    kv__gateway_charge(g, &r->charged, 0);
    r->body = body;
    body->refs++;
    response.body = buf_slice(&body->bytes);
    g->config.respond(r->arg, &response);
}

/* A change has happened, so its response cannot be refused. KV_ENTRY_RESULTS_MAX keeps it small. */
void kv__respond_with(struct kv_gateway_request *r, struct kv_gateway_response response, struct buf *bytes)
{
    struct kv__body *body = kv__body_new();
    if (response.is_json && r->command.pretty) kv__json_indent(bytes);
    body->bytes = *bytes;
    *bytes = (struct buf){0};
    if (!kv__gateway_charge(r->gateway, &body->charged, body->bytes.n) && !r->is_change) {
        response = (struct kv_gateway_response){.status = KV_HTTP_TOO_MANY};
        buf_free(&body->bytes);
        put_bytes(&body->bytes, slice_str(KV_NO_MEMORY_TEXT));
    }
    kv__respond(r, response, body);
    kv__body_release(r->gateway, body);
}

void kv__refuse(struct kv_gateway_request *r, struct kv__refusal refusal)
{
    struct buf text = {0};
    put_bytes(&text, slice_str(refusal.text));
    const char *allowed = refusal.status == KV_HTTP_BAD_METHOD ? r->command.allowed : NULL;
    kv__respond_with(r, (struct kv_gateway_response){.status = refusal.status, .allowed = allowed}, &text);
}

void kv__refuse_unanswered(struct kv_gateway_request *r, const char *text)
{
    struct buf whole = {0};
    put_bytes(&whole, slice_str(text));
    if (r->is_change) put_bytes(&whole, slice_str(UNCERTAIN));
    kv__respond_with(r, (struct kv_gateway_response){.status = KV_HTTP_FAILED}, &whole);
}

void kv__refuse_error(struct kv_gateway_request *r, int err)
{
    struct buf text = {0};
    enum kv__http_status status = kv__render_error(&text, err, r->gateway->config.volume);
    if (err == -ETIMEDOUT && r->is_change) put_bytes(&text, slice_str(UNCERTAIN));
    kv__respond_with(r, (struct kv_gateway_response){.status = status}, &text);
}
