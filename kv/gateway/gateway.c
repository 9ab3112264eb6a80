/* gateway.c - admits requests, and fails them when the cluster is silent. See gateway.h.
 *
 * Each request is one operation, because optimistic transactions in the gateway would starve on a busy key. Renewals
 * have their own client, so that they do not wait behind large values. */
#include "kv/gateway/gateway.h"

#include <stdlib.h>

#include "kv/enroll.h"
#include "kv/gateway/calls.h"
#include "kv/gateway/expiry.h"
#include "kv/gateway/readers.h"
#include "kv/gateway/render.h"
#include "kv/gateway/syntax.h"

#define SILENCE_CHECK_NS (100 * NS_PER_MS) /* during an outage */
/* Even during an outage a request gets this long, because the cluster may have just returned. */
#define GRACE_NS (500 * NS_PER_MS)

/* Clients recognize the first words of these texts. */
#define NO_LEADER_TEXT "No cluster leader has answered for 5 seconds; see `quorumfs status`"
#define NO_TOKEN_TEXT                                                                                                  \
    "Permission denied: send the gateway's token in the header X-Consul-Token; it is in the file that `quorumfs kv "   \
    "serve` prints as CONSUL_HTTP_TOKEN_FILE"
#define STOPPING_TEXT "the gateway is stopping; try again"

_Static_assert(KV_GATEWAY_SILENCE_NS + GRACE_NS < KV_ENTRY_TTL_MIN_NS, "a holder must learn of a partition in time");

/* ---- requests ---- */

/* Its time depends only on the length of the given token. */
static bool is_token(const char *token, struct slice given)
{
    size_t length = strlen(token);
    volatile uint8_t difference = given.n != length;
    for (size_t i = 0; i < given.n; i++) difference |= given.p[i] ^ (uint8_t)token[i % length];
    return !difference;
}

static struct slice given_token(const struct kv_gateway_head *head, const struct kv__command *command)
{
    if (command->token.n) return command->token;
    return head->token[0] ? slice_str(head->token) : kv__bearer_token(slice_str(head->authorization));
}

/* Refuses the request unless its body may have this length. */
static void reserve_upload(struct kv_gateway_request *r, uint64_t length)
{
    if (length > KV_DATA_MAX)
        kv__refuse_error(r, -EFBIG);
    else if (length > r->charged && !kv__gateway_charge(r->gateway, &r->charged, length))
        kv__refuse(r, (struct kv__refusal){KV_HTTP_TOO_MANY, KV_NO_MEMORY_TEXT});
    else
        buf_reserve(&r->upload, r->charged - r->upload.n);
}

struct kv_gateway_request *kv_gateway_begin(struct kv_gateway *g, const struct kv_gateway_head *head, void *arg)
{
    struct kv_gateway_request *r = xmalloc(sizeof *r);
    *r = (struct kv_gateway_request){.gateway = g, .arg = arg};
    list_init(&r->link);
    put_bytes(&r->target, slice_str(head->target));
    struct kv__refusal refusal = kv__command_parse(head->method, &r->target, &r->command);
    if (!refusal.status) refusal = kv__refuse_input(kv__namespace_fault(slice_str(head->ns)));
    if (!refusal.status) refusal = kv__refuse_input(kv__namespace_fault(slice_str(head->partition)));
    r->has_token = is_token(g->config.token, given_token(head, &r->command));
    if (!r->has_token) refusal = (struct kv__refusal){KV_HTTP_FORBIDDEN, NO_TOKEN_TEXT};
    if (refusal.status)
        kv__refuse(r, refusal);
    else
        reserve_upload(r, head->length);
    return r;
}

bool kv_gateway_has_token(const struct kv_gateway_request *r) { return r->has_token; }

bool kv_gateway_is_blocking(const struct kv_gateway_request *r)
{
    return r->command.route == KV_ROUTE_READ && r->command.index;
}

void kv_gateway_feed(struct kv_gateway_request *r, struct slice part)
{
    check(list_empty(&r->link));
    if (!r->body) reserve_upload(r, r->upload.n + part.n);
    if (!r->body) put_bytes(&r->upload, part);
}

void kv_gateway_run(struct kv_gateway_request *r)
{
    struct kv_gateway *g = r->gateway;
    struct buf body = {0};
    if (r->body) return;
    check(r->has_token && list_empty(&r->link));
    r->started = clock_now(g->clock);
    list_push_back(&g->running, &r->link);
    if (!g->client) {
        kv__refuse_unanswered(r, STOPPING_TEXT);
    } else if (r->command.route == KV_ROUTE_SELF) {
        kv__render_self(&body, g->node);
        kv__respond_with(r, (struct kv_gateway_response){.status = KV_HTTP_OK, .is_json = true}, &body);
    } else if (r->command.route == KV_ROUTE_READ) {
        kv__readers_add(g->readers, r);
    } else {
        kv__calls_start(r);
    }
}

static void interrupt(struct kv_gateway_request *r)
{
    kv__readers_remove(r);
    kv__calls_cancel(r);
}

void kv_gateway_end(struct kv_gateway_request *r)
{
    struct kv_gateway *g = r->gateway;
    interrupt(r);
    list_remove(&r->link);
    clock_disarm(g->clock, &r->timer);
    kv__gateway_charge(g, &r->charged, 0);
    kv__body_release(g, r->body);
    buf_free(&r->upload);
    buf_free(&r->target);
    free(r);
}

/* ---- the cluster ---- */

static void fail_running(struct kv_gateway *g, uint64_t started_by, const char *text)
{
    while (!list_empty(&g->running)) {
        struct kv_gateway_request *r = container_of(g->running.next, struct kv_gateway_request, link);
        if (r->started > started_by) return;
        interrupt(r);
        kv__refuse_unanswered(r, text);
    }
}

uint64_t kv_gateway_silence(const struct kv_gateway *g) { return clock_now(g->clock) - g->heard; }

static void check_silence(struct timer *timer)
{
    struct kv_gateway *g = timer->arg;
    uint64_t now = clock_now(g->clock);
    uint64_t due = g->heard + KV_GATEWAY_SILENCE_NS;
    clock_arm(g->clock, timer, now < due ? due : now + SILENCE_CHECK_NS);
    if (now < due) return;
    if (!g->is_cut_off) {
        char reason[KV_EXPLANATION_MAX];
        kv_client_explain(g->client, reason);
        trace_warn(g->config.trace, "no leader has answered for 5 seconds, so requests fail%s%s", reason[0] ? ": " : "",
                   reason);
    }
    g->is_cut_off = true;
    fail_running(g, now - GRACE_NS, NO_LEADER_TEXT);
}

static void on_members(void *gateway, const struct raft_member *members, uint32_t count)
{
    struct kv_gateway *g = gateway;
    buf_clear(&g->peers);
    kv__render_peers(&g->peers, members, count);
}

void kv_gateway_attach(struct kv_gateway *g, struct kv_client *client, struct kv_client *renewals)
{
    check(!g->client && client != renewals);
    g->client = client;
    g->renewals = renewals;
    kv_client_on_members(renewals, on_members, g);
    g->readers = kv__readers_new(g);
    g->expiry = kv__expiry_new(g);
    clock_arm(g->clock, &g->silence_check, 0);
}

void kv_gateway_detach(struct kv_gateway *g)
{
    check(g->client);
    fail_running(g, UINT64_MAX, g->is_cut_off ? NO_LEADER_TEXT : STOPPING_TEXT);
    kv__expiry_free(g->expiry);
    kv__readers_free(g->readers);
    clock_disarm(g->clock, &g->silence_check);
    kv_client_on_members(g->renewals, NULL, NULL);
    g->client = g->renewals = NULL;
}

struct kv_gateway *kv_gateway_new(struct clock *clock, const struct kv_gateway_config *config)
{
    check(config->token[0] && config->node[0] && strlen(config->node) <= KV_ENTRY_TEXT_MAX);
    struct kv_gateway *g = xmalloc(sizeof *g);
    *g = (struct kv_gateway){.clock = clock,
                             .config = *config,
                             .volume = slice_str(config->volume),
                             .node = slice_str(config->node),
                             .silence_check = {.fire = check_silence, .arg = g},
                             .heard = clock_now(clock)};
    list_init(&g->running);
    prng_seed(&g->prng, config->seed);
    return g;
}

void kv_gateway_free(struct kv_gateway *g)
{
    check(!g->client && g->memory == 0);
    buf_free(&g->encoded);
    buf_free(&g->peers);
    free(g);
}
