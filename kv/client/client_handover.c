/* client_handover.c - ends or continues the session of an earlier client. See kv/handover.h. */
#include "kv/client/client.h"
#include "kv/handover.h"

/* The last number of a crashed client is unknown. This one raises the session's floor above all of them. */
#define FINAL_SEQ  (UINT64_C(1) << 62)
#define FOREVER_NS (UINT64_C(3650) * 24 * 3600 * NS_PER_S)

void kv_client_publish_session(struct kv_client *c, uint64_t *id)
{
    c->published_session = id;
    if (c->session) *id = c->session;
}

bool kv_client_position(const struct kv_client *c, struct kv_position *out)
{
    *out = (struct kv_position){.session = c->session, .next_seq = c->next_seq, .level = c->protocol.level};
    return c->session && list_empty(&c->lane.flight) && list_empty(&c->lane.queue);
}

void kv_client_report_restarts(struct kv_client *c, uint32_t restarts) { c->restarts = restarts; }

static void adopt(struct kv_client *c, uint64_t session, uint64_t next_seq)
{
    check(!c->session && !c->opening);
    c->session = session;
    c->next_seq = next_seq;
    c->alive = c->last_change = clock_now(c->clock);
}

void kv_client_continue(struct kv_client *c, const struct kv_position *position)
{
    adopt(c, position->session, position->next_seq);
    c->config.mount = true;
    c->protocol.level = (enum format_level)position->level;
    clock_arm(c->clock, &c->keep, 0);
}

static void on_predecessor_closed(void *client)
{
    struct kv_client *c = client;
    kv_client_free(c->predecessor);
    c->predecessor = NULL;
    kv__client_pump(c);
}

static void close_predecessor(struct kv_client *c, uint64_t session)
{
    const char *addrs[KV_ADDRS_MAX];
    for (uint32_t i = 0; i < c->naddrs; i++) addrs[i] = c->addrs[i].addr;
    const struct kv_client_config config = {
        .addrs = addrs, .naddrs = c->naddrs, .name = c->name, .seed = prng_u64(&c->rng), .trace = c->trace};
    c->predecessor = kv_client_new(c->net, c->clock, &config);
    adopt(c->predecessor, session, FINAL_SEQ);
    kv_client_close(c->predecessor, clock_now(c->clock) + FOREVER_NS, on_predecessor_closed, c);
}

void kv_client_succeed(struct kv_client *c, uint64_t session, enum format_level level)
{
    c->protocol.level = level;
    if (session) close_predecessor(c, session);
    c->config.mount = true;
    kv__client_open_session(c);
}
