/* band_rig.h - a simulated cluster whose bands a test assigns itself, and a client that checks the values. */
#ifndef QFS_TESTS_SIM_BAND_RIG_H
#define QFS_TESTS_SIM_BAND_RIG_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "kv/server/server.h"
#include "raft/data/data_priv.h"
#include "raft/node/node_priv.h"
#include "sim/check/check_bands.h"
#include "sim/scene.h"
#include "sim/swarm.h"

enum { VALUE_BYTES = 100000, VALUES = 12, BAND_BYTES = VALUES * VALUE_BYTES, PATIENCE_MS = 60000, PENDING = 1 };

static uint8_t value[VALUE_BYTES];

/* ---- the cluster ---- */

/* Server 1 leads, and the servers are named by their ids. */
static struct sim_cluster *cluster;

static inline struct sim_server *server(unsigned id) { return &cluster->servers[id - 1]; }
static inline struct kv_server *leader(void) { return server(1)->kv; }
static inline struct log *log_of(unsigned id) { return server(id)->node->log; }

#define AWAIT(condition)                                                                                               \
    for (uint64_t until = sim_ms(cluster) + PATIENCE_MS; !(condition); sim_sleep(cluster, 1))                          \
        if (sim_ms(cluster) > until) sim_fail(cluster, "line %d: never %s", __LINE__, #condition)

static inline struct node_status status_of(unsigned id)
{
    struct node_status st;
    sim_status(cluster, id - 1, &st);
    return st;
}

static inline void put_values(char prefix, unsigned count)
{
    char key[16];
    for (unsigned i = 0; i < count; i++) {
        snprintf(key, sizeof key, "%c%u", prefix, i);
        scene_put(cluster, key, value, sizeof value);
    }
}

static inline void start_with(uint64_t seed, const char *title, unsigned n, unsigned members)
{
    struct sim_options o = scene_short_log(seed, title, n, members);
    o.copies = 1;
    o.node.log.compact_slack_bytes = 1;
    cluster = sim_cluster_new(&o);
    for (size_t i = 0; i < sizeof value; i++) value[i] = (uint8_t)prng_u64(&cluster->rng);
    sim_start_all(cluster);
    put_values('f', 1);
    sim_sleep(cluster, 500);
    if (sim_leader(cluster) != 0) node_transfer(cluster->servers[sim_leader(cluster)].node, 1);
    AWAIT(sim_leader(cluster) == 0);
}

static inline void start(uint64_t seed, const char *title, unsigned n) { start_with(seed, title, n, n); }

static inline void finish(void)
{
    sim_bands_await(cluster, PATIENCE_MS);
    sim_cluster_free(cluster);
}

static inline void stop(unsigned id) { sim_server_end(cluster, id - 1, SIM_POWER_CUT); }
static inline void restart(unsigned id) { sim_server_start(cluster, id - 1); }
static inline void set_link(uint64_t bytes_per_s) { sim_net_config(cluster->net)->bytes_per_s = bytes_per_s; }

/* ---- bands ---- */

static inline struct band row(uint64_t last)
{
    struct band b;
    assert_true(kv__band_from(leader()->store->map, last, &b));
    return b;
}

static inline bool is_settled(uint64_t last)
{
    struct band b = row(last);
    return band_settled(&b);
}

static inline bool has_confirmed(uint64_t last, unsigned id)
{
    struct band b = row(last);
    return band_has(&b.confirmed, id);
}

static inline void apply(struct kv_op op)
{
    uint64_t before = leader()->store->local.applied;
    kv__propose_own(leader(), &op);
    AWAIT(leader()->store->local.applied > before && leader()->store->local.applied == log_last(log_of(1)) &&
          !kv__propose_has_queue(leader()));
}

/* `ids` has a digit for each holder. */
static inline void assign(uint64_t first, uint64_t last, const char *ids)
{
    struct band_members holders = {0};
    while (*ids) band_add(&holders, (uint64_t)(*ids++ - '0'));
    apply(kv_op_band_assign(first, last, &holders, leader()->store->local.applied));
}

static inline void reassign(uint64_t last, const char *ids) { assign(row(last).first, last, ids); }

/* Writes values and returns their band once it has settled. The log is then trimmed beyond it. */
static inline uint64_t new_band(char prefix, const char *ids)
{
    put_values(prefix, VALUES);
    uint64_t last = leader()->store->local.applied;
    assign(kv__bands_open_first(leader()->store), last, ids);
    AWAIT(is_settled(last));
    put_values('f', 1);
    put_values('f', 1);
    sim_bands_await(cluster, PATIENCE_MS);
    return last;
}

struct tally {
    struct log *log;
    uint64_t first, last, bytes;
};

static inline void add_stored(void *ctx, uint64_t index, uint32_t off, uint32_t len)
{
    struct tally *t = ctx;
    if (index >= t->first && index <= t->last && log_has(t->log, index, off, len)) t->bytes += len;
}

static inline uint64_t stored_bytes(unsigned id, uint64_t last)
{
    struct tally t = {.log = log_of(id), .first = row(last).first, .last = last};
    fs_all_ranges(&leader()->store->fs, add_stored, &t);
    return t.bytes;
}

/* Changes a byte in each segment of the server. */
static inline void rot_segment(void *ctx, const char *name, uint64_t size)
{
    if (strncmp(name, "seg-", 4) == 0 || strncmp(name, "pay-", 4) == 0)
        sim_disk_flip(ctx, name, 10 * DISK_BLOCK + 100, 1);
}

static inline void rot(unsigned id)
{
    server(id)->suspect = true;
    disk_list(sim_disk_door(server(id)->disk), rot_segment, server(id)->disk);
}

/* ---- a client of the leader ---- */

struct request {
    struct kv_client *kv;
    struct kv_call call;
    int status;
    struct buf data;
};

static inline void replied(struct kv_call *call, const struct kv_reply *reply)
{
    struct request *r = call->arg;
    r->status = reply->status < 0 ? reply->status : 0;
    put_bytes(&r->data, reply->data);
}

static inline void send_request(struct request *r, struct kv_op op)
{
    const unsigned proc = SIM_CLIENT_PROC + 1;
    const char *addr = server(1)->addr;
    struct kv_client_config config = {.addrs = &addr, .naddrs = 1, .name = "reader", .seed = prng_u64(&cluster->rng)};
    if (!sim_alive(cluster->world, proc)) sim_start(cluster->world, proc);
    *r = (struct request){.status = PENDING, .call = {.op = op, .done = replied, .arg = r}};
    r->kv = kv_client_new(sim_net_door(cluster->net, proc), sim_clock(cluster->world, proc), &config);
    kv_call(r->kv, &r->call);
}

static inline struct kv_op get(const char *key) { return (struct kv_op){.code = KV_GET, .name = slice_str(key)}; }

static inline void end_request(struct request *r, int status)
{
    struct kv_txn_result first;
    AWAIT(r->status != PENDING);
    assert_int_equal(r->status, status);
    struct slice got = buf_slice(&r->data);
    struct reader results = reader_of(got);
    if (r->call.op.code == KV_TXN && kv_txn_next(&results, &first)) got = first.value;
    if (!status && r->call.op.code != KV_CAS && r->call.op.code != KV_APPEND)
        assert_true(slice_eq(got, slice_of(value, sizeof value)));
    sim_kill(cluster->world, SIM_CLIENT_PROC + 1);
    kv_client_free(r->kv);
    buf_free(&r->data);
}

static inline void expect(struct kv_op op, int status)
{
    struct request r;
    send_request(&r, op);
    end_request(&r, status);
}

static inline void read_values(char prefix)
{
    char key[16];
    for (unsigned i = 0; i < VALUES; i++) {
        snprintf(key, sizeof key, "%c%u", prefix, i);
        expect(get(key), 0);
    }
}

#endif
