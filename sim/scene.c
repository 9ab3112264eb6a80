/* scene.c - see scene.h. */
#include "sim/scene.h"

#include <stdio.h>

#include "raft/data/data_priv.h"
#include "raft/node/node_priv.h"

struct sim_options scene_options(uint64_t seed, const char *title)
{
    struct sim_options o;
    sim_options_default(&o, seed);
    o.title = title;
    return o;
}

void scene_call_done(struct kv_call *call, const struct kv_reply *reply) { *(int *)call->arg = reply->status < 0 ? reply->status : 0; }
bool scene_answered(void *arg) { return *(int *)arg != 1; }

/* One call of a client of its own: its status. */
int scene_ask_within(struct sim_cluster *c, const struct kv_op *op, uint64_t ms)
{
    const char *addrs[3] = {c->servers[0].addr, c->servers[1].addr, c->servers[2].addr};
    struct kv_client_config cfg = {.addrs = addrs, .naddrs = 3, .name = "asker", .seed = prng_u64(&c->rng)};
    if (!sim_alive(c->world, SIM_CLIENT_PROC)) sim_start(c->world, SIM_CLIENT_PROC);
    struct kv_client *kv = kv_client_new(sim_net_door(c->net, SIM_CLIENT_PROC), sim_clock(c->world, SIM_CLIENT_PROC), &cfg);
    int status = 1;
    struct kv_call call = {.op = *op, .done = scene_call_done, .arg = &status};
    kv_call(kv, &call);
    if (!sim_wait(c, scene_answered, &status, ms)) sim_fail(c, "no answer");
    sim_kill(c->world, SIM_CLIENT_PROC);
    kv_client_free(kv);
    return status;
}

int scene_ask(struct sim_cluster *c, const struct kv_op *op) { return scene_ask_within(c, op, 10000); }

void scene_put(struct sim_cluster *c, const char *key, const uint8_t *bytes, uint32_t n)
{
    struct kv_op op = {.code = KV_PUT, .name = slice_str(key), .data = slice_of(bytes, n)};
    int status = scene_ask(c, &op);
    if (status < 0) sim_fail(c, "put: %s", err_text(status));
}

void scene_put_values(struct sim_cluster *c, const uint8_t *bytes, uint32_t n)
{
    static const char *const keys[SCENE_VALUES] = {"a", "b", "c"};
    for (unsigned i = 0; i < SCENE_VALUES; i++) scene_put(c, keys[i], bytes, n);
}

bool scene_installed(void *arg)
{
    struct sim_server *s = arg;
    struct node_status st;
    sim_status(s->cluster, s->at, &st);
    return st.snapshots_installed > 0 && st.raft.standing == RAFT_VOTER;
}

/* Each value lies in a segment of its own, and the first, by now, in none that a start has to read. */
struct sim_options scene_short_log(uint64_t seed, const char *title, unsigned n, unsigned members)
{
    struct sim_options o = scene_options(seed, title);
    o.n = n;
    o.members = members;
    o.node.log.segment_bytes = 384 * KIB;
    o.node.log.whole_entries = true;
    o.node.log.cache_bytes = 8 * KIB;
    o.node.log.trail_bytes = 4 * KIB;
    o.node.checkpoint_bytes = 64 * KIB;
    o.node.inflight_bytes = 32 * KIB;
    return o;
}

struct sim_cluster *scene_with_values(const struct sim_options *o, uint8_t *bytes, uint32_t nbytes)
{
    struct sim_cluster *c = sim_cluster_new(o);
    for (uint32_t i = 0; i < nbytes; i++) bytes[i] = (uint8_t)prng_u64(&c->rng);
    sim_start_all(c);
    scene_put_values(c, bytes, nbytes);
    sim_sleep(c, 2000);
    return c;
}

/* A server that a replica is missing of: with an emptied disk, or a new one that is added. */
struct sim_server *scene_wipe(struct sim_cluster *c, unsigned i)
{
    sim_server_end(c, i, SIM_KILLED);
    sim_server_wipe(c, i);
    sim_server_start(c, i);
    return &c->servers[i];
}

void scene_must_install(struct sim_server *s)
{
    if (!sim_wait(s->cluster, scene_installed, s, 30000)) sim_fail(s->cluster, "server %u gets no snapshot", s->at + 1);
}

bool scene_has_installed(void *arg) { return ((struct sim_server *)arg)->node->snapshots_installed > 0; }

void scene_must_have(void *ctx, uint64_t index, uint32_t off, uint32_t len)
{
    struct sim_server *s = ctx;
    if (!log_has(s->node->log, index, off, len))
        sim_fail(s->cluster, "server %u lacks %u bytes of entry %llu", s->at + 1, len, (unsigned long long)index);
}

bool scene_receives(void *arg) { return ((struct sim_server *)arg)->node->in.active; }

bool scene_caught_up(void *arg)
{
    struct sim_server *s = arg;
    struct node_status st, leader;
    int l = sim_leader(s->cluster);
    if (l < 0) return false;
    sim_status(s->cluster, s->at, &st);
    sim_status(s->cluster, (unsigned)l, &leader);
    return st.raft.applied == leader.raft.applied && st.raft.persisted == leader.raft.persisted && st.filled;
}

bool scene_refills(void *arg)
{
    const struct node *n = ((struct sim_server *)arg)->node;
    return n && data__refilling(n->data) && n->data->refill.pass_bytes && n->data->refill.missing;
}

static void series_go_on(struct series *s, struct kv_call *call);

static void series_done(struct kv_call *call, const struct kv_reply *reply)
{
    struct series *s = call->arg;
    s->flying--;
    s->refused += reply->status == -ENOSPC;
    series_go_on(s, call);
}

static void series_go_on(struct series *s, struct kv_call *call)
{
    char *name = s->names[call - s->calls];
    s->next += s->but && s->next % s->but == 0;
    if (s->next >= s->end) return;
    snprintf(name, sizeof s->names[0], "%090u", s->next++);
    *call = (struct kv_call){.op = s->op, .done = series_done, .arg = s};
    call->op.name = slice_str(s->key ? s->key : name);
    s->flying++;
    kv_call(s->kv, call);
}

/* Its client reaches all servers. */
void series_begin(struct sim_cluster *c, struct series *s)
{
    const char *addrs[3] = {c->servers[0].addr, c->servers[1].addr, c->servers[2].addr};
    struct kv_client_config cfg = {.addrs = addrs, .naddrs = c->opt.n, .name = "series", .seed = c->opt.seed};
    sim_start_all(c);
    if (!sim_alive(c->world, SIM_CLIENT_PROC + 1)) sim_start(c->world, SIM_CLIENT_PROC + 1);
    struct net *net = sim_net_door(c->net, SIM_CLIENT_PROC + 1);
    *s = (struct series){.kv = kv_client_new(net, sim_clock(c->world, SIM_CLIENT_PROC + 1), &cfg)};
}

void series_end(struct sim_cluster *c, struct series *s)
{
    sim_kill(c->world, SIM_CLIENT_PROC + 1);
    kv_client_free(s->kv);
}

static bool series_over(void *arg) { return ((struct series *)arg)->flying == 0; }

void series_run(struct sim_cluster *c, struct series *s, enum kv_code code, struct slice data, unsigned n, unsigned width)
{
    s->op = (struct kv_op){.code = code, .data = data};
    s->next = s->refused = 0;
    s->end = n;
    for (unsigned i = 0; i < width; i++) series_go_on(s, &s->calls[i]);
    if (!sim_wait(c, series_over, s, 300000)) sim_fail(c, "no answer to call %u", s->next);
}
