/* What a server does not let happen to itself, and the life around the calls: strangers, nonsense, clients that do
 * not read or send too much, a full disk, sessions that end, stopping, the status text. */
#include <malloc.h>
#include <stdio.h>
#include <string.h>

#include "world.h"

/* ---- a raw connection ---- */

struct raw {
    struct conn *conn;
    struct world *w;
    bool open, closed;
    bool repeats; /* It marks its calls as sent before. */
    int refused;
    unsigned acks, replies, redirects, admins;
    int32_t status;
    uint64_t off, redirect_to;
    size_t bytes, last; /* of all frames; of the last reply */
};

static void raw_open(struct conn *c) { ((struct raw *)c->arg)->open = true; }

static void raw_closed(struct conn *c, int err)
{
    struct raw *r = c->arg;
    r->closed = true;
    r->conn = NULL;
}

static void raw_frame(struct conn *c, uint8_t type, struct slice p)
{
    struct raw *r = c->arg;
    struct slice text;
    uint64_t id;
    struct kv_reply reply;
    r->bytes += p.n;
    if (type == KV_FRAME_HELLO_ACK) r->acks++;
    if (type == KV_FRAME_REFUSED) assert_int_equal(kv__refused_decode(p, &r->refused, &text), 0);
    if (type == KV_FRAME_REDIRECT) {
        assert_int_equal(kv__redirect_decode(p, &id, &r->redirect_to, &text), 0);
        r->redirects++;
    }
    if (type == KV_FRAME_ADMIN_RESP) {
        char addr[ADDR_MAX];
        int status;
        assert_int_equal(kv__admin_resp_decode(p, &status, &id, addr, &text), 0);
        r->status = status;
        r->admins++;
    }
    if (type != KV_FRAME_REPLY) return;
    r->replies++;
    r->last = p.n;
    assert_int_equal(kv_reply_decode((enum kv_code)p.p[8], slice_sub(p, 9, p.n - 9), &reply), 0);
    r->status = reply.status;
    r->off = reply.off;
}

static const struct conn_cb raw_cb = {.open = raw_open, .frame = raw_frame, .closed = raw_closed};

static void raw_dial(struct world *w, struct raw *r, const char *addr)
{
    *r = (struct raw){.w = w};
    r->conn = net_dial(&w->f.net, addr, &raw_cb, r);
}

static void raw_send(struct raw *r, uint8_t type, const void *p, size_t n)
{
    struct slice v = slice_of(p, n);
    if (r->conn) conn_send(r->conn, type, &v, 1);
}

static void raw_hello(struct raw *r, uint32_t version, uint64_t cluster)
{
    struct buf b = {0};
    struct kv__hello h = {.version = version, .cluster = cluster};
    kv__hello_encode(&h, &b);
    raw_send(r, KV_FRAME_HELLO, b.p, b.n);
    buf_free(&b);
}

static void raw_call(struct raw *r, uint64_t session, uint64_t seq, uint64_t floor, struct kv_op op)
{
    struct buf b = {0};
    struct kv__call c = {.id = 1, .session = session, .seq = seq, .floor = floor, .flags = r->repeats ? KV_CALL_RESENT : 0};
    kv__call_encode(&c, buf_extend(&b, KV_CALL_HEAD));
    kv_op_encode(&op, &b, NULL);
    raw_send(r, KV_FRAME_CALL, b.p, b.n);
    buf_free(&b);
}

static void raw_close(struct world *w, struct raw *r)
{
    if (r->conn) conn_close(r->conn);
    fake_run(&w->f, 1 * MS);
    assert_true(r->closed);
}

static void raw_client(struct world *w, struct raw *r, const char *addr)
{
    raw_dial(w, r, addr);
    fake_run(&w->f, 1 * MS);
    raw_hello(r, KV_VERSION, 0);
    fake_run(&w->f, 1 * MS);
    assert_int_equal(r->acks, 1);
}

static struct kv_op op_open(uint64_t nonce, bool mount)
{
    return (struct kv_op){.code = KV_SESSION_OPEN, .flags = mount, .off2 = nonce};
}

/* ---- who may talk ---- */

static void strangers(void **state)
{
    struct world *w = world_new(1);
    static struct raw r[KV_STRANGERS_MAX + 10];
    for (unsigned i = 0; i < KV_STRANGERS_MAX + 10; i++) raw_dial(w, &r[i], "n1");
    fake_run(&w->f, 10 * MS);
    unsigned refused = 0, closed = 0;
    for (unsigned i = 0; i < KV_STRANGERS_MAX + 10; i++) refused += r[i].closed;
    assert_int_equal(refused, 10);
    fake_run(&w->f, 7 * S);                 /* those who say nothing have to go */
    for (unsigned i = 0; i < KV_STRANGERS_MAX + 10; i++) closed += r[i].closed;
    assert_int_equal(closed, KV_STRANGERS_MAX + 10);
    assert_int_equal(w->servers[1]->nstrangers, 0);
    world_free(w);
}

static void refusals(void **state)
{
    struct world *w = world_new(2);
    struct raw r;
    static const struct { uint32_t version; uint64_t cluster; int err; } hellos[] = {
        {KV_VERSION + 1, 0, QE_VERSION}, {KV_VERSION, 1234, QE_CLUSTER}, {KV_VERSION, 4711, 0}, {KV_VERSION, 0, 0}};
    for (unsigned i = 0; i < 4; i++) {
        raw_dial(w, &r, "n2");
        fake_run(&w->f, 1 * MS);
        raw_hello(&r, hellos[i].version, hellos[i].cluster);
        fake_run(&w->f, 1 * MS);
        assert_int_equal(r.refused, hellos[i].err);
        assert_int_equal(r.closed, hellos[i].err != 0);
        assert_int_equal(r.acks, hellos[i].err == 0);
        raw_close(w, &r);
    }
    raw_dial(w, &r, "n1");                  /* a call without a greeting */
    fake_run(&w->f, 1 * MS);
    raw_call(&r, 0, 0, 0, op_open(1, false));
    fake_run(&w->f, 1 * MS);
    assert_true(r.refused == QE_FRAME && r.closed);
    static uint8_t inos[8 * KV_RELEASE_MAX + 8];
    raw_dial(w, &r, "n1");                  /* one change that would take long */
    fake_run(&w->f, 1 * MS);
    raw_hello(&r, KV_VERSION, 0);
    raw_call(&r, 0, 0, 0, (struct kv_op){.code = KV_RELEASE, .data = slice_of(inos, sizeof inos)});
    fake_run(&w->f, 1 * MS);
    assert_true(r.refused == QE_FRAME && r.closed);
    raw_dial(w, &r, "n1");                  /* a peer: the node's matter (which closes it here) */
    fake_run(&w->f, 1 * MS);
    raw_send(&r, RAFT_FRAME_HELLO, "x", 1);
    fake_run(&w->f, 1 * MS);
    assert_true(r.refused == 0 && r.closed);
    assert_int_equal(w->servers[1]->nstrangers, 0);
    assert_int_equal(w->servers[1]->nclients, 0);
    world_free(w);
}

static void too_many_clients(void **state)
{
    enum { CLIENTS = 1000 };
    struct world *w = world_new(3);
    w->servers[1]->config.clients_max = CLIENTS;
    struct raw *r = xcalloc(CLIENTS + 5, sizeof *r), one;
    for (unsigned i = 0; i < CLIENTS + 5; i++) {
        raw_dial(w, &r[i], "n1");
        if (i % 200 == 199 || i > CLIENTS) {
            fake_run(&w->f, 1 * MS);
            for (unsigned k = i >= 199 && i % 200 == 199 ? i - 199 : 0; k <= i; k++)
                if (r[k].conn && !r[k].acks) raw_hello(&r[k], KV_VERSION, 0);
            fake_run(&w->f, 1 * MS);
        }
    }
    unsigned acks = 0, refused = 0;
    for (unsigned i = 0; i < CLIENTS + 5; i++) {
        acks += r[i].acks > 0;
        refused += r[i].refused == QE_BUSY && r[i].closed;
    }
    assert_int_equal(acks, CLIENTS);
    assert_int_equal(refused, 5);
    raw_close(w, &r[7]);
    raw_client(w, &one, "n1");              /* one went, so there is a place */
    raw_close(w, &one);
    for (unsigned i = 0; i < CLIENTS + 5; i++)
        if (r[i].conn) conn_close(r[i].conn);
    fake_run(&w->f, 10 * MS);
    free(r);
    world_free(w);
}

static void damaged_frames(void **state)
{
    struct world *w = world_new(4);
    struct prng rng;
    prng_seed(&rng, 4);
    unsigned refused = 0;
    for (unsigned i = 0; i < 400; i++) {
        struct raw r;
        raw_client(w, &r, "n1");
        struct buf b = {0};
        struct kv__call c = {.id = 1, .session = 5, .seq = 2, .floor = 1};
        struct kv_op op = i % 2 ? op_put("key", "value") : op_get("key");
        kv__call_encode(&c, buf_extend(&b, KV_CALL_HEAD));
        kv_op_encode(&op, &b, NULL);
        if (prng_chance(&rng, 50)) b.n = prng_below(&rng, b.n);
        else b.p[KV_CALL_HEAD + prng_below(&rng, b.n - KV_CALL_HEAD)] ^= (uint8_t)(1 + prng_below(&rng, 255));
        raw_send(&r, (uint8_t)(prng_chance(&rng, 80) ? KV_FRAME_CALL : prng_between(&rng, 64, 80)), b.p, b.n);
        fake_run(&w->f, 2 * MS);
        refused += r.refused == QE_FRAME;
        buf_free(&b);
        raw_close(w, &r);
    }
    assert_true(refused > 200);
    struct raw r;
    struct kv_op forbidden[] = {{.code = KV_SESSION_EXPIRE, .ino = 1},
                                {.code = KV_LOCK_EVICT, .ino = 1},
                                {.code = KV_REWRITE, .ino = 1},
                                {.code = KV_JOIN},
                                {.code = KV_SNAPSHOT_RETIRE},
                                {.code = KV_VOLUME_PIN},
                                {.code = KV_CAS, .name = slice_str("k"), .flags = 2}};
    for (unsigned i = 0; i < sizeof forbidden / sizeof *forbidden; i++) {
        raw_client(w, &r, "n1");
        raw_call(&r, 0, 0, 0, forbidden[i]);
        fake_run(&w->f, 2 * MS);
        assert_int_equal(r.refused, QE_FRAME);
        raw_close(w, &r);
    }
    assert_replicas_equal(w);
    world_free(w);
}

/* ---- redirects ---- */

static void sent_away(void **state)
{
    struct world *w = world_new(5);
    struct raw r;
    raw_client(w, &r, "n2");
    raw_call(&r, 0, 0, 0, op_open(1, false));
    raw_call(&r, 0, 0, 0, op_get("k"));
    fake_run(&w->f, 2 * MS);
    assert_int_equal(r.redirects, 2);
    assert_int_equal(r.redirect_to, 1);
    /* Even when it leads, it answers nothing more on this connection: no call may overtake an earlier one. */
    fake_lead(w->c, 2, 0, 0);
    fake_run(&w->f, 10 * MS);
    raw_call(&r, 0, 0, 0, op_open(1, false));
    fake_run(&w->f, 10 * MS);
    assert_int_equal(r.redirects, 3);
    assert_int_equal(r.redirect_to, 2);
    raw_close(w, &r);
    raw_client(w, &r, "n2");
    raw_call(&r, 0, 0, 0, op_open(1, false));
    fake_run(&w->f, 10 * MS);
    assert_int_equal(r.replies, 1);
    uint64_t id = r.off;
    /* Waiting when the leader is deposed: sent away, whether or not the entry survives. */
    w->c->stalled = true;
    raw_call(&r, id, 1, 1, op_append("k", "x"));
    raw_call(&r, id, 2, 1, op_append("k", "y"));
    fake_run(&w->f, 2 * MS);
    w->c->stalled = false;
    fake_lead(w->c, 3, 1, 0);
    fake_run(&w->f, 10 * MS);
    assert_int_equal(r.redirects, 2);
    assert_int_equal(r.replies, 1);
    raw_close(w, &r);
    assert_replicas_equal(w);
    world_free(w);
}

/* ---- bounds ---- */

static void one_entry_a_turn(void **state)
{
    struct world *w = world_new(6);
    struct kv_client *c = client(w, 1, false);
    static struct sync s[1000];
    assert_int_equal(call(w, c, &s[0], op_put("k", "")), 0);
    uint64_t before = w->c->entries;
    w->f.delay_max = w->f.delay_min;            /* all arrive at once */
    for (unsigned i = 0; i < 1000; i++) start(c, &s[i], op_append("k", "x"));
    fake_run(&w->f, 50 * MS);
    for (unsigned i = 0; i < 1000; i++) assert_true(s[i].done && s[i].reply.status == 0);
    assert_true(w->c->entries - before <= 3);
    kv_client_free(c);
    for (unsigned i = 0; i < 1000; i++) buf_free(&s[i].data);
    world_free(w);
}

static uint64_t changes_in(const struct fake_cluster *c, uint64_t index)
{
    int64_t wall;
    uint64_t cluster;
    uint32_t n;
    struct reader r;
    if (!c->log[index].data) return 0;
    assert_int_equal(kv__batch_open(blob_slice(c->log[index].data), &wall, &cluster, &n, &r), 0);
    return n;
}

/* Many small changes are little to send and long to apply: they are several entries. */
static void many_small_changes(void **state)
{
    enum { CLIENTS = 5, EACH = 1000 };
    struct world *w = world_new(26);
    struct kv_client *c[CLIENTS];
    static struct sync s[CLIENTS][EACH];
    struct sync last = {0};
    uint64_t most = 0;
    for (unsigned i = 0; i < CLIENTS; i++) {
        c[i] = client(w, 1 + i, false);
        assert_int_equal(call(w, c[i], &s[i][0], op_put("k", "")), 0);
    }
    w->c->busy = true;                          /* they all wait in the queue */
    for (unsigned i = 0; i < CLIENTS * EACH; i++) start(c[i / EACH], &s[i / EACH][i % EACH], op_append("k", "x"));
    fake_run(&w->f, 50 * MS);
    w->c->busy = false;
    assert_int_equal(call(w, c[0], &last, op_append("k", "x")), 0);
    fake_run(&w->f, 50 * MS);
    buf_free(&last.data);
    for (unsigned i = 0; i < CLIENTS * EACH; i++) {
        assert_true(s[i / EACH][i % EACH].done && s[i / EACH][i % EACH].reply.status == 0);
        buf_free(&s[i / EACH][i % EACH].data);
    }
    for (uint64_t i = 1; i <= w->c->last; i++) most = max_u64(most, changes_in(w->c, i));
    assert_int_equal(most, KV_ENTRY_CHANGES);
    for (unsigned i = 0; i < CLIENTS; i++) kv_client_free(c[i]);
    world_free(w);
}

/* These wait in the queue together, and are done: how many there are in one entry, at most. */
static uint64_t most_of(struct world *w, struct kv_client *c, const struct kv_op *ops, unsigned n)
{
    struct sync *s = xcalloc(n, sizeof *s), last = {0};
    uint64_t before = w->c->last, most = 0;
    w->c->busy = true;
    for (unsigned i = 0; i < n; i++) start(c, &s[i], ops[i]);
    fake_run(&w->f, 50 * MS);
    w->c->busy = false;
    assert_int_equal(call(w, c, &last, op_put("last", "v")), 0);
    for (unsigned i = 0; i < n; i++) {
        assert_true(fake_until(&w->f, sync_is_done, &s[i], 1 * S));
        assert_int_equal(s[i].reply.status, 0);
        buf_free(&s[i].data);
    }
    for (uint64_t i = before + 1; i <= w->c->last; i++) most = max_u64(most, changes_in(w->c, i));
    buf_free(&last.data);
    free(s);
    return most;
}

/* Some changes may be as long as hundreds of others: an entry has few of them. */
static void many_dear_changes(void **state)
{
    enum { N = 500 };
    struct world *w = world_new(27);
    struct kv_client *c = client(w, 1, false);
    struct sync last = {0};
    struct kv_op ops[N];
    struct kv_txn t = {.nsteps[KV_TXN_THEN] = KV_TXN_MAX};
    struct buf txn = {0};
    for (unsigned i = 0; i < KV_TXN_MAX; i++) t.steps[KV_TXN_THEN][i] = (struct kv_step){.code = KV_GET, .key = slice_str("k")};
    assert_int_equal(kv_txn_encode(&t, &txn), 0);
    assert_int_equal(call(w, c, &last, op_put("a", "")), 0);
    for (unsigned i = 0; i < N; i++) {
        const char *from = i / 2 % 2 ? "b" : "a", *to = i / 2 % 2 ? "a" : "b";
        struct kv_op rename = {.code = KV_RENAME, .ino = 1, .name = slice_str(from), .ino2 = 1, .name2 = slice_str(to)};
        ops[i] = i % 2 ? (struct kv_op){.code = KV_TXN, .data = buf_slice(&txn)} : rename;
    }
    uint64_t most = most_of(w, c, ops, N);
    assert_true(most > 1 && most <= 16);
    buf_free(&txn);
    buf_free(&last.data);
    kv_client_free(c);
    world_free(w);
}

/* Each mount is asked about each file that goes: the more there are, the fewer deletions has an entry. */
static void deletions_beside_many_mounts(void **state)
{
    enum { N = 300, MOUNTS = 320 };
    struct world *w = world_new(28);
    struct kv_client *c = client(w, 1, false);
    struct sync last = {0};
    struct kv_op ops[N];
    char key[N][8];
    for (unsigned i = 0; i < MOUNTS; i++) assert_int_equal(call(w, c, &last, op_open(1 + i, true)), 0);
    for (unsigned i = 0; i < N; i++) {
        snprintf(key[i], sizeof key[i], "%u", i);
        assert_int_equal(call(w, c, &last, op_put(key[i], "v")), 0);
        ops[i] = (struct kv_op){.code = KV_DELETE, .name = slice_str(key[i])};
    }
    uint64_t most = most_of(w, c, ops, N);
    assert_true(most > 1 && most <= 50);
    buf_free(&last.data);
    kv_client_free(c);
    world_free(w);
}

/* A put makes all directories of its key, and a delete removes them: an entry has few where there are thousands. */
static void very_deep_keys(void **state)
{
    enum { N = 50 };
    struct world *w = world_new(29);
    struct kv_client *c = client(w, 1, false);
    static char keys[N][FS_KEY_MAX];
    struct kv_op ops[N];
    for (unsigned i = 0; i < N; i++) {
        for (size_t k = 0; k < FS_KEY_MAX; k++) keys[i][k] = k % 2 ? '/' : k ? 'k' : (char)('0' + i);
        ops[i] = (struct kv_op){.code = KV_PUT, .name = slice_of(keys[i], FS_KEY_MAX)};
    }
    uint64_t most = most_of(w, c, ops, N);
    assert_true(most > 1 && most <= 8);
    for (unsigned i = 0; i < N; i++) ops[i].code = KV_DELETE;
    most = most_of(w, c, ops, N);
    assert_true(most > 1 && most <= 8);
    kv_client_free(c);
    world_free(w);
}

/* The same where they are steps of transactions. */
static void transactions_that_delete(void **state)
{
    enum { N = 20, STEPS = 16, MOUNTS = 320 };
    struct world *w = world_new(31);
    struct kv_client *c = client(w, 1, false);
    struct sync last = {0};
    struct kv_txn t = {.nsteps[KV_TXN_THEN] = STEPS};
    struct buf txns[N] = {0};
    struct kv_op ops[N];
    char key[N][STEPS][8];
    for (unsigned i = 0; i < MOUNTS; i++) assert_int_equal(call(w, c, &last, op_open(1 + i, true)), 0);
    for (unsigned i = 0; i < N; i++) {
        for (unsigned k = 0; k < STEPS; k++) {
            snprintf(key[i][k], sizeof key[i][k], "%u.%u", i, k);
            assert_int_equal(call(w, c, &last, op_put(key[i][k], "v")), 0);
            t.steps[KV_TXN_THEN][k] = (struct kv_step){.code = KV_DELETE, .key = slice_str(key[i][k])};
        }
        assert_int_equal(kv_txn_encode(&t, &txns[i]), 0);
        ops[i] = (struct kv_op){.code = KV_TXN, .data = buf_slice(&txns[i])};
    }
    uint64_t most = most_of(w, c, ops, N);
    assert_true(most > 1 && most * STEPS <= 50);
    for (unsigned i = 0; i < N; i++) buf_free(&txns[i]);
    buf_free(&last.data);
    kv_client_free(c);
    world_free(w);
}

/* After many deletions each mount says of thousands of files that it has them not open, all mounts at the same time. */
static void many_releases(void **state)
{
    enum { N = 40, FILES = 4096 };
    struct world *w = world_new(30);
    struct kv_client *c = client(w, 1, false);
    struct buf inos = {0};
    struct kv_op ops[N];
    for (uint64_t i = 0; i < FILES; i++) put_u64(&inos, 1000 + i);
    for (unsigned i = 0; i < N; i++) ops[i] = (struct kv_op){.code = KV_RELEASE, .data = buf_slice(&inos)};
    uint64_t most = most_of(w, c, ops, N);
    assert_true(most > 1 && most <= 8);
    buf_free(&inos);
    kv_client_free(c);
    world_free(w);
}

/* More than a connection may have under way: it is not read from, and everything is answered in the end. */
static void back_pressure(void **state)
{
    struct world *w = world_new(7);
    struct kv_client *c = client(w, 1, false);
    static uint8_t big[1024 * 1024];
    static struct sync s[48];
    struct kv_op op = op_append("k", "");
    op.data = slice_of(big, sizeof big);
    assert_int_equal(call(w, c, &s[0], op_put("k", "")), 0);
    w->c->stalled = true;
    for (unsigned i = 0; i < 48; i++) start(c, &s[i], op);
    fake_run(&w->f, 200 * MS);
    struct kv__conn *conn = container_of(w->servers[1]->conns.next, struct kv__conn, link);
    assert_true(conn->paused);
    assert_true(conn->bytes > KV_CONN_BYTES && conn->bytes <= KV_CONN_BYTES + 2 * MIB);
    w->c->stalled = false;
    fake_run(&w->f, 1 * S);
    for (unsigned i = 0; i < 48; i++) assert_true(s[i].done && s[i].reply.status == 0);
    assert_int_equal(s[47].reply.attr.size, 48 * MIB);
    assert_int_equal(kv__flow_load(w->servers[1])->writes_bytes, 0);
    kv_client_free(c);
    for (unsigned i = 0; i < 48; i++) buf_free(&s[i].data);
    world_free(w);
}

/* Changes of the members that wait: as many as calls, and each is answered. */
static void many_changes(void **state)
{
    struct world *w = world_new(11);
    struct kv__admin_ask ask = {.what = KV_ADMIN_ADD, .id = 4, .wait_ms = 5000, .addr = "n4"};
    struct buf b = {0};
    struct raw r;
    kv__admin_encode(&ask, &b);
    w->c->refuse_changes = QE_BUSY;         /* later, perhaps */
    raw_client(w, &r, "n1");
    struct kv__conn *conn = container_of(w->servers[1]->conns.prev, struct kv__conn, link);
    for (unsigned i = 0; i < 2 * KV_CONN_CALLS; i++) {
        raw_send(&r, KV_FRAME_ADMIN, b.p, b.n);
        if (i % 100 == 0) fake_run(&w->f, 1 * MS);
    }
    fake_run(&w->f, 100 * MS);
    assert_true(conn->paused && conn->calls <= KV_CONN_CALLS + 1);
    assert_int_equal(r.admins, 0);
    w->c->refuse_changes = -EPERM;
    fake_run(&w->f, 1 * S);
    assert_int_equal(r.admins, 2 * KV_CONN_CALLS);
    assert_int_equal(r.status, -EPERM);
    w->c->refuse_changes = 0;               /* taken, but nothing commits: the answer comes when it is */
    w->c->stalled = true;
    raw_send(&r, KV_FRAME_ADMIN, b.p, b.n);
    fake_run(&w->f, 1 * S);
    assert_int_equal(r.admins, 2 * KV_CONN_CALLS);
    w->c->stalled = false;
    fake_run(&w->f, 100 * MS);
    assert_int_equal(r.admins, 2 * KV_CONN_CALLS + 1);
    assert_int_equal(r.status, 0);
    assert_int_equal(conn->calls, 0);
    raw_close(w, &r);
    buf_free(&b);
    world_free(w);
}

/* Each of many connections brings one large change before it can be held back: all are, once there are too many, and
 * everything is answered in the end. */
static void a_flood(void **state)
{
    enum { N = 100 };
    struct world *w = world_new(17);
    struct kv_server *server = w->servers[1];
    static struct raw r[N];
    static uint8_t big[100 * 1024];
    uint64_t session[N];
    kv__flow_set_limits(server, 1 * MIB, KV_UNSENT_BYTES);
    for (unsigned i = 0; i < N; i++) {
        raw_client(w, &r[i], "n1");
        raw_call(&r[i], 0, 0, 0, op_open(100 + i, false));
        fake_run(&w->f, 5 * MS);
        session[i] = r[i].off;
    }
    w->c->stalled = true;
    struct kv_op put = op_put("k", "");
    put.data = slice_of(big, sizeof big);
    for (unsigned i = 0; i < N; i++) raw_call(&r[i], session[i], 1, 1, put);
    fake_run(&w->f, 50 * MS);
    assert_true(kv__flow_load(server)->flooded);
    assert_true(kv__flow_load(server)->calls_bytes > 2 * MIB && kv__flow_load(server)->calls_bytes <= 2 * MIB + sizeof big + 1024);
    w->c->stalled = false;
    fake_run(&w->f, 2 * S);
    assert_false(kv__flow_load(server)->flooded);
    for (unsigned i = 0; i < N; i++) {
        assert_true(r[i].replies == 2 && r[i].status == 0);
        raw_close(w, &r[i]);
    }
    assert_true(kv__flow_load(server)->calls_bytes == 0 && kv__flow_load(server)->writes_bytes == 0 && kv__flow_load(server)->unsent_bytes == 0);
    assert_replicas_equal(w);
    world_free(w);
}

/* Others have too many changes under way: who only reads goes on. */
static void readers_beside_a_crowd_that_writes(void **state)
{
    enum { N = 30 };
    struct world *w = world_new(23);
    struct kv_server *server = w->servers[1];
    struct kv_client *writer = client(w, 1, false), *reader = client(w, 2, false);
    struct sync s = {0};
    static struct sync many[N];
    static uint8_t big[100 * 1024];
    kv__flow_set_limits(server, 1 * MIB, KV_UNSENT_BYTES);
    assert_int_equal(call(w, writer, &s, op_put("k", "v")), 0);
    w->c->stalled = true;
    struct kv_op put = op_put("big", "");
    put.data = slice_of(big, sizeof big);
    for (unsigned i = 0; i < N; i++) start(writer, &many[i], put);
    fake_run(&w->f, 100 * MS);
    assert_true(kv__flow_load(server)->writes_bytes > 1 * MIB && kv__flow_load(server)->choked);
    for (unsigned i = 0; i < 5; i++) assert_int_equal(call(w, reader, &s, op_get("k")), 0);
    assert_true(kv__flow_load(server)->writes_bytes > 1 * MIB);
    w->c->stalled = false;
    for (unsigned i = 0; i < N; i++) assert_true(fake_until(&w->f, sync_is_done, &many[i], 5 * S));
    kv_client_free(writer);
    kv_client_free(reader);
    for (unsigned i = 0; i < N; i++) buf_free(&many[i].data);
    buf_free(&s.data);
    world_free(w);
}

/* An answer that no frame can carry is an error, not the end of the connection. */
static void an_answer_too_large(void **state)
{
    struct world *w = world_new(22);
    static struct raw r;
    static uint8_t big[FRAME_PAYLOAD_MAX];
    raw_client(w, &r, "n1");
    struct kv__conn *c = container_of(w->servers[1]->conns.next, struct kv__conn, link);
    kv__send_reply(c, 7, KV_GET, &(struct kv_reply){.data = slice_of(big, sizeof big)});
    fake_run(&w->f, 10 * MS);
    assert_true(r.replies == 1 && r.status == -E2BIG && !r.closed);
    raw_close(w, &r);
    world_free(w);
}

/* Who is not read from, as there is too much to do, does not get an answer to a ping, either: it is told that the server
 * lives, else it would connect anew and bring all that it has sent once more. */
static void a_client_that_is_held_back(void **state)
{
    enum { N = 30 };
    struct world *w = world_new(21);
    struct kv_server *server = w->servers[1];
    struct kv_client *c = client(w, 1, false);
    struct sync s = {0};
    static struct sync many[N];
    static uint8_t big[100 * 1024];
    kv__flow_set_limits(server, 1 * MIB, KV_UNSENT_BYTES);
    assert_int_equal(call(w, c, &s, op_put("k", "v")), 0);
    uint64_t since = container_of(server->conns.next, struct kv__conn, link)->since;
    w->c->stalled = true;
    struct kv_op put = op_put("k", "");
    put.data = slice_of(big, sizeof big);
    for (unsigned i = 0; i < N; i++) start(c, &many[i], put);
    fake_run(&w->f, 10 * S);
    assert_true(container_of(server->conns.next, struct kv__conn, link)->paused);
    w->c->stalled = false;
    for (unsigned i = 0; i < N; i++) assert_true(fake_until(&w->f, sync_is_done, &many[i], 5 * S));
    assert_int_equal(container_of(server->conns.next, struct kv__conn, link)->since, since);
    kv_client_free(c);
    for (unsigned i = 0; i < N; i++) buf_free(&many[i].data);
    buf_free(&s.data);
    world_free(w);
}

/* A crowd that reads nothing: what is unsent to all of them together stays bounded, small answers go on, large ones,
 * too, to a client that has read much before; others wait until some of the crowd have been closed. */
static void a_crowd_that_does_not_read(void **state)
{
    enum { N = 20 };
    struct world *w = world_new(18);
    struct kv_server *server = w->servers[1];
    struct kv_client *c = client(w, 1, false), *d = client(w, 2, false);
    struct sync s = {0}, large = {0};
    static struct raw r[N];
    static uint8_t big[1024 * 1024];
    struct kv_op put = op_put("big", "");
    put.data = slice_of(big, sizeof big);
    assert_int_equal(call(w, c, &s, put), 0);
    assert_int_equal(call(w, c, &s, op_put("small", "v")), 0);
    for (unsigned i = 0; i < 17; i++) assert_int_equal(call(w, c, &s, op_get("big")), 0);
    kv__flow_set_limits(server, KV_WRITES_BYTES, 10 * MIB);
    for (unsigned i = 0; i < N; i++) {
        raw_client(w, &r[i], "n1");
        conn_pause(r[i].conn, true);
        for (unsigned k = 0; k < 10; k++) raw_call(&r[i], 0, 0, 0, op_get("big"));
    }
    fake_run(&w->f, 2 * S);
    assert_true(kv__flow_load(server)->unsent_bytes > 9 * MIB && kv__flow_load(server)->unsent_bytes <= 12 * MIB);
    assert_int_equal(call(w, c, &s, op_get("small")), 0);
    assert_int_equal(call(w, c, &s, op_put("small", "w")), 0);
    assert_int_equal(call(w, c, &s, op_get("big")), 0);
    assert_int_equal(call(w, d, &large, op_get("small")), 0);
    start(d, &large, op_get("big"));
    fake_run(&w->f, 3 * S);
    assert_false(large.done);
    assert_true(fake_until(&w->f, sync_is_done, &large, N * 30 * S));
    assert_int_equal(large.reply.data.n, sizeof big);
    for (unsigned i = 0; i < N; i++)
        if (r[i].conn) raw_close(w, &r[i]);
    kv_client_free(c);
    kv_client_free(d);
    buf_free(&s.data);
    buf_free(&large.data);
    world_free(w);
}

/* More answers than may be unsent wait for `full`, which does not read; there is a small key "k". */
static void leave_no_room(struct world *w, struct kv_client *c, struct raw *full)
{
    static uint8_t big[1024 * 1024];
    struct sync s = {0};
    struct kv_op put = op_put("big", "");
    put.data = slice_of(big, sizeof big);
    assert_int_equal(call(w, c, &s, put), 0);
    assert_int_equal(call(w, c, &s, op_put("k", "v")), 0);
    kv__flow_set_limits(w->servers[1], KV_WRITES_BYTES, 1 * MIB);
    raw_client(w, full, "n1");
    conn_pause(full->conn, true);
    for (unsigned k = 0; k < 3; k++) raw_call(full, 0, 0, 0, op_get("big"));
    buf_free(&s.data);
}

/* While a crowd reads nothing, small queries of others go on, also where a client has several under way. */
static void small_queries_in_a_crowd(void **state)
{
    enum { N = 20 };
    struct world *w = world_new(20);
    struct kv_client *c = client(w, 1, false);
    struct sync s = {0};
    static struct sync many[N];
    static struct raw full;
    leave_no_room(w, c, &full);
    fake_run(&w->f, 10 * MS);
    uint64_t begin = w->f.now;
    for (unsigned i = 0; i < N; i++) start(c, &many[i], op_get("k"));
    for (unsigned i = 0; i < N; i++) assert_true(fake_until(&w->f, sync_is_done, &many[i], 60 * S));
    assert_true(w->f.now - begin < 100 * MS);
    raw_close(w, &full);
    kv_client_free(c);
    for (unsigned i = 0; i < N; i++) buf_free(&many[i].data);
    buf_free(&s.data);
    world_free(w);
}

/* How many queries of c that are held have been executed in vain: the sizes of their answers are known. */
static uint64_t executed_in_vain(const struct kv__conn *c)
{
    uint64_t n = 0;
    list_for_each(l, &c->held) n += container_of(l, struct kv__query, link)->want > 0;
    return n;
}

static void expect_none_in_vain(struct world *w, struct raw *r, struct kv_op op)
{
    enum { N = 100 };
    uint64_t most = 0, end = w->f.now + 10 * S;
    raw_client(w, r, "n1");
    struct kv__conn *conn = container_of(w->servers[1]->conns.prev, struct kv__conn, link);
    for (unsigned i = 0; i < N; i++) raw_call(r, 0, 0, 0, op);
    while (r->replies < N && w->f.now < end && fake_step(&w->f)) most = max_u64(most, executed_in_vain(conn));
    assert_int_equal(r->replies, N);
    assert_true(r->last > 900 * KIB && most < 3);
    raw_close(w, r);
}

/* Making a page of a MiB of names takes 10 ms, and finding the pieces of a large value may take longer: a turn does that for no
 * more of them than it may send, however many are asked for. */
static void many_large_answers(void **state)
{
    enum { SESSIONS = 4000, KEYS = 300, NAME = 250, DEPTH = 14 };
    struct world *w = world_new(23);
    struct kv_client *c = client(w, 1, false);
    struct sync s = {0};
    static struct raw r;
    static uint8_t big[1024 * 1024];
    struct kv_op put = op_put("big", "");
    static char key[DEPTH * (NAME + 1) + 16];
    for (unsigned i = 0; i < DEPTH; i++) {
        memset(key + i * (NAME + 1), 'd', NAME);
        key[i * (NAME + 1) + NAME] = '/';
    }
    for (unsigned i = 0; i < KEYS; i++) {
        snprintf(key + DEPTH * (NAME + 1), 16, "%u", i);
        assert_int_equal(call(w, c, &s, op_put(key, "v")), 0);
    }
    expect_none_in_vain(w, &r, (struct kv_op){.code = KV_LIST, .len = 100000});
    put.data = slice_of(big, sizeof big);
    assert_int_equal(call(w, c, &s, put), 0);
    expect_none_in_vain(w, &r, op_get("big"));
    for (unsigned i = 0; i < SESSIONS; i++) {
        struct kv_op open = {.code = KV_SESSION_OPEN, .name = slice_of(key, NAME), .off2 = 1 + i};
        assert_int_equal(call(w, c, &s, open), 0);
    }
    expect_none_in_vain(w, &r, (struct kv_op){.code = KV_SESSIONS});
    kv_client_free(c);
    buf_free(&s.data);
    world_free(w);
}

/* One that asks again as soon as it has its answer. */
struct asker {
    struct kv_call call;
    struct kv_client *c;
    unsigned *answers;
};
static bool asking;

static void ask_again(struct kv_call *call, const struct kv_reply *reply)
{
    struct asker *a = call->arg;
    if (reply->status) return;
    ++*a->answers;
    if (asking) kv_call(a->c, &a->call);
}

/* `width` calls at a time of each client, until there are so many answers in all. The last client asks `last`, the others `op`.
 * answers[i]: those to client i. */
static void ask_until(struct world *w, struct kv_client **c, unsigned n, const unsigned *width, struct kv_op op, struct kv_op last,
                      unsigned total, unsigned *answers)
{
    struct asker **askers = xcalloc(n, sizeof *askers);
    unsigned sum = 0;
    asking = true;
    for (unsigned i = 0; i < n; i++) {
        askers[i] = xcalloc(width[i], sizeof *askers[i]);
        answers[i] = 0;
        for (unsigned k = 0; k < width[i]; k++) {
            askers[i][k] = (struct asker){
                .call = {.op = i + 1 < n ? op : last, .done = ask_again, .arg = &askers[i][k]}, .c = c[i], .answers = &answers[i]};
            kv_call(c[i], &askers[i][k].call);
        }
    }
    while (sum < total) {
        for (unsigned i = 0; i < 50; i++) {
            assert_true(fake_step(&w->f));
            w->f.now += 5 * NS_PER_US;  /* computing takes time */
        }
        sum = 0;
        for (unsigned i = 0; i < n; i++) sum += answers[i];
    }
    asking = false;
    for (unsigned i = 0; i < n; i++) kv_client_free(c[i]);
    for (unsigned i = 0; i < n; i++) free(askers[i]);
    free(askers);
}

/* Whoever reads much, or has very many questions at a time, keeps nobody else from an answer. */
static void readers_share(void **state)
{
    enum { MANY = 20 };
    static char big[1024 * 1024];
    struct kv_client *c[MANY + 1];
    unsigned width[MANY + 1], answers[MANY + 1];
    static const char *const kinds[] = {"large values", "large reads", "small values"};
    for (int kind = 0; kind < 3; kind++) {
        bool small = kind == 2;
        struct world *w = world_new(33);
        w->f.delay_min = w->f.delay_max = 10 * NS_PER_US;
        w->f.kernel_bytes = 64 * MIB; /* they read as fast as it is sent */
        struct sync last = {0};
        struct kv_op put = op_put("k", "small");
        if (!small) put.data = slice_of(big, sizeof big);
        for (unsigned i = 0; i <= MANY; i++) {
            c[i] = client(w, i + 1, false);
            width[i] = i == MANY ? 1 : small ? 1500 : 40;
        }
        assert_int_equal(call(w, c[0], &last, put), 0);
        struct kv_op read = {.code = KV_READ, .ino = last.reply.attr.ino, .len = sizeof big};
        struct kv_op op = kind == 1 ? read : op_get("k");
        ask_until(w, c, MANY + 1, width, op, op, small ? 200000 : 400, answers);
        unsigned least = UINT32_MAX, most = 0;
        for (unsigned i = 0; i < MANY; i++) {
            if (answers[i] < least) least = answers[i];
            if (answers[i] > most) most = answers[i];
        }
        print_message("%s: %u to %u answers, %u to who has one question at a time\n", kinds[kind], least, most, answers[MANY]);
        assert_true(least >= most / 4);
        assert_true(answers[MANY] >= most / width[0] / 4);
        buf_free(&last.data);
        world_free(w);
    }
}

/* A crowd asks for a value of 1 MiB by `theirs`, `each` calls at a time, more than there is room for; one more client asks about it
 * by `own`, one call at a time. Returns how many of `total` answers go to that one. */
static unsigned beside_a_crowd(struct world *w, enum kv_code theirs, unsigned each, enum kv_code own, unsigned total)
{
    enum { CROWD = 300 };
    static char big[1024 * 1024];
    struct kv_client *c[CROWD + 1];
    unsigned width[CROWD + 1], answers[CROWD + 1];
    w->f.delay_min = w->f.delay_max = 10 * NS_PER_US;
    w->f.kernel_bytes = 64 * MIB;
    for (unsigned i = 0; i <= CROWD; i++) {
        c[i] = client(w, i + 1, false);
        width[i] = i == CROWD ? 1 : each;
    }
    struct sync last = {0};
    struct kv_op put = op_put("k", "");
    put.data = slice_of(big, sizeof big);
    assert_int_equal(call(w, c[0], &last, put), 0);
    struct kv_op ops[] = {
        [KV_GET] = op_get("k"),
        [KV_READ] = {.code = KV_READ, .ino = last.reply.attr.ino, .len = sizeof big},
        [KV_GETATTR] = {.code = KV_GETATTR, .ino = last.reply.attr.ino},
    };
    ask_until(w, c, CROWD + 1, width, ops[theirs], ops[own], total, answers);
    print_message("%u of %u answers\n", answers[CROWD], total);
    buf_free(&last.data);
    return answers[CROWD];
}

/* Large readers wait in turn. Who asks for little does not wait with them. */
static void small_queries_pass_a_crowd(void **state)
{
    struct world *w = world_new(34);
    assert_in_range(beside_a_crowd(w, KV_READ, 16, KV_GETATTR, 600), 20, 300);
    world_free(w);
}

/* A get does not tell how large its value is. Large ones that wait for the disk do not take the room kept for small queries. */
static void large_gets_are_no_small_queries(void **state)
{
    struct world *w = world_new(35);
    w->c->payload_late = 100;
    w->c->late_delay = 200 * MS;
    assert_in_range(beside_a_crowd(w, KV_GET, 1, KV_READ, 3000), 7, 30); /* its share is 10 */
    world_free(w);
}

/* Of many large queries that a client has under way at any time, each has its turn. */
static void large_queries_in_turn(void **state)
{
    enum { LEAST = 28, MOST = 31, ROUNDS = 20 };
    static uint8_t big[1024 * 1024];
    static struct sync s[MOST];
    struct world *w = world_new(24);
    struct kv_client *c = client(w, 1, false);
    struct kv_op put = op_put("big", ""), read = {.code = KV_READ, .len = sizeof big};
    put.data = slice_of(big, sizeof big);
    assert_int_equal(call(w, c, &s[0], put), 0);
    read.ino = s[0].reply.attr.ino;
    w->f.delay_max = w->f.delay_min;
    for (unsigned n = LEAST; n <= MOST; n++) {
        unsigned count[MOST] = {0};
        for (unsigned i = 0; i < n; i++) start(c, &s[i], read);
        for (unsigned total = 0; total < n * ROUNDS;) {
            assert_true(fake_step(&w->f));
            for (unsigned i = 0; i < n; i++) {
                if (!s[i].done) continue;
                assert_int_equal(s[i].reply.status, 0);
                count[i]++;
                total++;
                start(c, &s[i], read);
            }
        }
        for (unsigned i = 0; i < n; i++) {
            assert_true(count[i] > ROUNDS / 2);
            assert_true(fake_until(&w->f, sync_is_done, &s[i], 1 * S));
        }
    }
    for (unsigned i = 0; i < MOST; i++) buf_free(&s[i].data);
    kv_client_free(c);
    world_free(w);
}

/* Queries that wait take more memory than the bytes that asked for them: a connection may not have many. */
static void a_crowd_that_asks(void **state)
{
    enum { N = 100 };
    struct world *w = world_new(19);
    struct kv_client *c = client(w, 1, false);
    struct sync s = {0};
    static struct raw full, r[N];
    leave_no_room(w, c, &full);
    for (unsigned i = 0; i < N; i++) {
        raw_client(w, &r[i], "n1");
        conn_pause(r[i].conn, true);
    }
    size_t before = mallinfo2().uordblks;
    for (unsigned i = 0; i < N; i++) {
        for (unsigned k = 0; k < KV_CONN_CALLS; k++) raw_call(&r[i], 0, 0, 0, op_get("k"));
        fake_run(&w->f, 1 * MS);
    }
    size_t taken = mallinfo2().uordblks - before;
    assert_true(taken < N * 512 * KIB);     /* half of it is frames in the fake network */
    raw_close(w, &full);
    for (unsigned i = 0; i < N; i++) raw_close(w, &r[i]);
    kv_client_free(c);
    buf_free(&s.data);
    world_free(w);
}

/* A client that asks for much and reads nothing: what is unsent stays bounded, and after a while it is closed. */
static void a_client_that_does_not_read(void **state)
{
    for (unsigned late = 0; late <= 100; late += 50) {
        struct world *w = world_new(8 + late);
        struct kv_client *c = client(w, 1, false);
        struct sync s = {0};
        static uint8_t big[1024 * 1024];
        struct kv_op put = op_put("k", "");
        put.data = slice_of(big, sizeof big);
        assert_int_equal(call(w, c, &s, put), 0);
        w->c->payload_late = late;
        struct raw r;
        raw_client(w, &r, "n1");
        conn_pause(r.conn, true);
        struct kv__conn *conn = container_of(w->servers[1]->conns.prev, struct kv__conn, link);
        for (unsigned i = 0; i < 1000; i++) raw_call(&r, 0, 0, 0, op_get("k"));
        for (unsigned i = 0; i < 100; i++) {
            fake_run(&w->f, 100 * MS);
            assert_true(conn_queued(conn->conn) <= KV_CONN_SEND_HIGH + KV_CONN_BYTES);
        }
        assert_false(r.closed);
        assert_int_equal(call(w, c, &s, op_get("k")), 0);       /* others do not notice */
        if (late == 50) {                                        /* it reads after all */
            conn_pause(r.conn, false);
            fake_run(&w->f, 5 * S);
            assert_int_equal(r.replies, 1000);
            raw_close(w, &r);
        } else {
            fake_run(&w->f, 30 * S);
            assert_true(fake_conns_at(&w->f, "n1") == 1);
            if (r.conn) conn_pause(r.conn, false);
            fake_run(&w->f, 1 * S);
            assert_true(r.closed);
        }
        assert_int_equal(kv__flow_load(w->servers[1])->reads_bytes, 0);
        kv_client_free(c);
        buf_free(&s.data);
        world_free(w);
    }
}

static void full_disk(void **state)
{
    struct world *w = world_new(9);
    struct kv_client *c = client(w, 1, false);
    struct sync s = {0};
    assert_int_equal(call(w, c, &s, op_put("k", "value")), 0);
    w->c->disk_full = true;
    assert_int_equal(call(w, c, &s, op_put("k", "other")), -ENOSPC);
    assert_int_equal(call(w, c, &s, op_append("k", "more")), -ENOSPC);
    assert_int_equal(call(w, c, &s, op_get("k")), 0);
    assert_true(slice_eq(s.reply.data, slice_str("value")));
    assert_int_equal(call(w, c, &s, (struct kv_op){.code = KV_DELETE, .name = slice_str("k")}), 0);
    /* A change that had been executed before the disk was full is answered as it was. */
    w->c->disk_full = false;
    start(c, &s, op_append("j", "x"));
    fake_run(&w->f, 150 * NS_PER_US);
    assert_false(s.done);
    fake_cut_addr(&w->f, "n1");
    w->c->disk_full = true;
    assert_true(fake_until(&w->f, sync_is_done, &s, 5 * S));
    assert_int_equal(s.reply.status, 0);
    w->c->disk_full = false;
    assert_int_equal(call(w, c, &s, op_get("j")), 0);
    assert_true(slice_eq(s.reply.data, slice_str("x")));
    assert_replicas_equal(w);
    kv_client_free(c);
    buf_free(&s.data);
    world_free(w);
}

/* ---- sessions in time ---- */

/* A transaction that is repeated while its first try is under way, and finds a full disk: the log answers it with what
 * the first try did, bytes and all. (Found by the swarm, which was told a transaction's draft: seed 1005 with churn.) */
static void full_disk_and_a_transaction(void **state)
{
    struct world *w = world_new(10);
    struct kv_client *c = client(w, 1, false);
    struct sync s = {0};
    struct raw first, again;
    static uint8_t big[10000];
    struct kv_op put = op_put("k", "");
    put.data = slice_of(big, sizeof big);
    assert_int_equal(call(w, c, &s, put), 0);
    static struct kv_txn t = {.nsteps[KV_TXN_THEN] = 2};
    t.steps[KV_TXN_THEN][0] = (struct kv_step){.code = KV_GET, .key = slice_str("k")};
    t.steps[KV_TXN_THEN][1] = (struct kv_step){.code = KV_PUT, .key = slice_str("j"), .value = slice_str("x")};
    struct buf b = {0};
    assert_int_equal(kv_txn_encode(&t, &b), 0);
    struct kv_op txn = {.code = KV_TXN, .data = buf_slice(&b)};
    raw_client(w, &first, "n1");
    raw_client(w, &again, "n1");
    raw_call(&first, 0, 0, 0, op_open(77, false));
    fake_run(&w->f, 10 * MS);
    uint64_t session = first.off;
    w->c->stalled = true;
    raw_call(&first, session, 1, 1, txn);
    fake_run(&w->f, 10 * MS);
    w->c->disk_full = true;
    again.repeats = true;
    raw_call(&again, session, 1, 1, txn);
    fake_run(&w->f, 10 * MS);
    w->c->stalled = false;
    fake_run(&w->f, 100 * MS);
    assert_true(first.replies == 2 && again.replies == 1 && again.status == 0);
    assert_true(first.last > sizeof big && again.last == first.last);
    raw_close(w, &first);
    raw_close(w, &again);
    kv_client_free(c);
    buf_free(&b);
    buf_free(&s.data);
    world_free(w);
}

static void abandoned_sessions_end(void **state)
{
    struct world *w = world_new(10);
    struct kv_client *a = client(w, 1, true), *b = client(w, 2, false), *c = client(w, 3, false);
    struct sync s = {0};
    assert_int_equal(call(w, a, &s, op_put("k", "v")), 0);
    assert_int_equal(call(w, b, &s, op_put("k", "v")), 0);
    assert_int_equal(call(w, c, &s, op_put("k", "v")), 0);
    assert_int_equal(w->servers[1]->store->sessions, 3);
    assert_int_equal(w->servers[1]->store->mounts, 1);
    kv_client_free(a);
    kv_client_free(b);
    fake_run(&w->f, 50 * S);
    assert_int_equal(w->servers[1]->store->sessions, 3);
    fake_lead(w->c, 0, 0, 0);           /* a time without a leader counts for nobody */
    fake_run(&w->f, 300 * S);
    fake_lead(w->c, 2, 0, 0);
    fake_run(&w->f, 2 * S);
    assert_int_equal(w->servers[1]->store->sessions, 3);
    fake_run(&w->f, 65 * S);
    assert_int_equal(w->servers[1]->store->sessions, 1);
    assert_int_equal(w->servers[1]->store->mounts, 0);
    assert_int_equal(call(w, c, &s, op_put("k", "w")), 0);      /* it gave signs of life */
    fake_run(&w->f, 500 * S);
    assert_int_equal(w->servers[1]->store->sessions, 1);
    assert_replicas_equal(w);
    kv_client_free(c);
    buf_free(&s.data);
    world_free(w);
}

/* They end, and what was deleted goes, also where so much is written that changes wait at any moment. */
static void sessions_end_among_many_changes(void **state)
{
    struct world *w = world_new(25);
    struct kv_client *gone = client(w, 1, true), *c = client(w, 2, false);
    struct kv__store *st = w->servers[1]->store;
    struct sync s = {0}, next = {0};
    struct fs_usage u;
    fake_run(&w->f, 500 * MS);
    assert_int_equal(call(w, c, &s, op_put("k", "v")), 0);
    assert_int_equal(st->mounts, 1);
    assert_int_equal(call(w, c, &s, (struct kv_op){.code = KV_DELETE, .name = slice_str("k")}), 0);
    kv_client_free(gone);
    for (unsigned i = 0; i < 80; i++) {
        w->c->busy = true;
        start(c, &s, op_put("l", "v"));
        fake_run(&w->f, 1 * S);
        assert_true(kv__propose_has_queue(w->servers[1]));
        w->c->busy = false;
        start(c, &next, op_put("l", "w"));
        assert_true(fake_until(&w->f, sync_is_done, &next, 10 * MS));
    }
    assert_int_equal(st->mounts, 0);
    fs_usage(&st->fs, &u);
    assert_int_equal(u.files, 1);
    kv_client_free(c);
    buf_free(&s.data);
    buf_free(&next.data);
    world_free(w);
}

/* A leader's clock was a year ahead for a moment, and then it is behind for a moment: files get the right times again soon. */
static void a_wrong_clock(void **state)
{
    const int64_t year = 365 * 24 * 3600 * (int64_t)S;
    struct world *w = world_new(33);
    struct kv_client *c = client(w, 1, false);
    struct sync s = {0};
    w->f.wall_skew += year;
    assert_int_equal(call(w, c, &s, op_put("old", "v")), 0);
    w->f.wall_skew -= year;
    for (unsigned i = 0; i < 12; i++) {
        fake_run(&w->f, 50 * S);
        assert_int_equal(call(w, c, &s, op_put("old", "w")), 0);
    }
    assert_true(s.reply.attr.mtime - (int64_t)w->f.now - w->f.wall_skew < (int64_t)S);
    assert_int_equal(call(w, c, &s, op_put("new", "v")), 0);
    assert_true(s.reply.attr.mtime - (int64_t)w->f.now - w->f.wall_skew < (int64_t)S);
    int64_t before = s.reply.attr.mtime;
    w->f.wall_skew -= year;
    for (unsigned i = 0; i < 4; i++) {
        fake_run(&w->f, 50 * S);
        assert_int_equal(call(w, c, &s, op_put("new", "w")), 0);
        assert_true(s.reply.attr.mtime > before && s.reply.attr.mtime < before + (int64_t)S);
    }
    assert_replicas_equal(w);
    kv_client_free(c);
    buf_free(&s.data);
    world_free(w);
}

/* A copy has thousands of extents after one change: what is deleted goes as fast as others come, or the map would grow for ever. */
static void copied_and_deleted_again(void **state)
{
    enum { PIECES = 32768, COPIES = 8 };
    static const char line[] = "0123456789abcdef0123456789abcdef0123456789abcdef";
    struct world *w = world_new(32);
    struct kv_client *c = client(w, 1, false);
    struct kv__store *st = w->servers[1]->store;
    static struct sync s[512];
    struct fs_usage u;
    assert_int_equal(call(w, c, &s[0], op_put("log", "x")), 0);
    uint64_t ino = s[0].reply.attr.ino;
    for (unsigned i = 0; i < PIECES; i++) {
        struct sync *at = &s[i % 512];
        if (i >= 512) assert_true(fake_until(&w->f, sync_is_done, at, 1 * S));
        start(c, at, op_append("log", line));
    }
    fake_run(&w->f, 1 * S);
    for (unsigned i = 0; i < COPIES; i++) {
        struct kv_op copy = {.code = KV_COPY_RANGE, .ino = ino, .len = 1 << 30};
        assert_int_equal(call(w, c, &s[0], op_put("copy", "")), 0);
        copy.ino2 = s[0].reply.attr.ino;
        for (; copy.off < PIECES * (sizeof line - 1); copy.off = copy.off2 += s[0].reply.off) assert_int_equal(call(w, c, &s[0], copy), 0);
        assert_int_equal(call(w, c, &s[0], (struct kv_op){.code = KV_DELETE, .name = slice_str("copy")}), 0);
    }
    fake_run(&w->f, 2 * S);
    fs_usage(&st->fs, &u);
    assert_int_equal(u.files, 1);
    assert_false(fs_unswept(&st->fs));
    assert_replicas_equal(w);
    kv_client_free(c);
    for (unsigned i = 0; i < 512; i++) buf_free(&s[i].data);
    world_free(w);
}

static unsigned owed_calls;
/* A leader is there, and nothing commits: nobody can renew anything, so no session ends by that. */
static void sessions_outlast_a_stall(void **state)
{
    struct world *w = world_new(24);
    struct kv_client *c = client(w, 1, true);
    struct sync s = {0}, waits = {0};
    assert_int_equal(call(w, c, &s, op_put("k", "v")), 0);
    uint64_t session = s.call.session;
    for (unsigned i = 0; i < 3; i++) {
        fake_run(&w->f, (7 + 10 * i) * S);
        w->c->stalled = true;
        start(c, &waits, op_append("k", "x"));
        fake_run(&w->f, 300 * S);
        w->c->stalled = false;
        assert_true(fake_until(&w->f, sync_is_done, &waits, 200 * S));
        assert_int_equal(waits.reply.status, 0);
        assert_true(session && waits.call.session == session);
    }
    assert_int_equal(waits.reply.attr.size, 4);
    kv_client_free(c);
    buf_free(&s.data);
    buf_free(&waits.data);
    world_free(w);
}

static void on_owed(void *arg) { owed_calls++; }

static void mounts_learn_what_they_owe(void **state)
{
    struct world *w = world_new(11);
    struct kv_client_config cfg = {
        .addrs = ADDR + 1, .naddrs = 3, .mount = true, .seed = 5, .ttl_ms = 30000, .owed = on_owed};
    struct kv_client *m = kv_client_new(&w->f.net, &w->f.clock, &cfg), *c = client(w, 2, false);
    struct sync s = {0};
    fake_run(&w->f, 1 * S);
    uint64_t session = kv_client_session(m);
    assert_true(session != 0);
    assert_int_equal(call(w, c, &s, op_put("k", "v")), 0);
    uint64_t ino = s.reply.attr.ino;
    owed_calls = 0;
    fake_run(&w->f, 25 * S);
    assert_int_equal(owed_calls, 0);
    assert_int_equal(call(w, c, &s, (struct kv_op){.code = KV_DELETE, .name = slice_str("k")}), 0);
    fake_run(&w->f, 12 * S);
    assert_true(owed_calls >= 1);
    assert_int_equal(call(w, m, &s, (struct kv_op){.code = KV_OWED, .off = session}), 0);
    assert_int_equal(s.reply.data.n, 8);
    assert_int_equal(load_u64(s.reply.data.p), ino);
    uint8_t inos[8];
    store_u64(inos, ino);
    assert_int_equal(call(w, m, &s, (struct kv_op){.code = KV_RELEASE, .data = slice_of(inos, 8)}), 0);
    assert_int_equal(call(w, m, &s, (struct kv_op){.code = KV_GETATTR, .ino = ino}), -ENOENT);
    kv_client_free(m);
    kv_client_free(c);
    buf_free(&s.data);
    world_free(w);
}

static bool closed;
static void on_close(void *arg) { closed = true; }

static void closing_ends_the_session(void **state)
{
    struct world *w = world_new(12);
    struct kv_client *c = client(w, 1, true);
    struct sync s = {0};
    assert_int_equal(call(w, c, &s, op_put("k", "v")), 0);
    closed = false;
    kv_client_close(c, w->f.now + 5 * S, on_close, NULL);
    fake_run(&w->f, 100 * MS);
    assert_true(closed);
    assert_int_equal(w->servers[1]->store->sessions, 0);
    kv_client_free(c);
    buf_free(&s.data);
    world_free(w);
}

/* ---- stopping, status ---- */

static bool stopped;
static void on_stop(void *arg) { stopped = true; }

static void stopping(void **state)
{
    struct world *w = world_new(13);
    struct kv_client *c = client(w, 1, false);
    struct sync s = {0};
    assert_int_equal(call(w, c, &s, op_put("k", "v")), 0);
    stopped = false;
    kv_server_stop(w->servers[1], on_stop, NULL);       /* the leader hands over first */
    fake_run(&w->f, 10 * MS);
    assert_true(stopped);
    assert_true(w->c->leader != 1);
    assert_int_equal(call(w, c, &s, op_put("k", "w")), 0);
    down(w, 1);
    uint64_t other = w->c->leader == 2 ? 3 : 2;
    stopped = false;
    kv_server_stop(w->servers[other], on_stop, NULL);
    assert_false(stopped);                              /* never from inside */
    fake_run(&w->f, 1 * MS);
    assert_true(stopped);
    down(w, other);
    stopped = false;
    kv_server_stop(w->servers[w->c->leader], on_stop, NULL);        /* nobody is left to take it */
    fake_run(&w->f, 900 * MS);
    assert_false(stopped);
    fake_run(&w->f, 200 * MS);
    assert_true(stopped);
    kv_client_free(c);
    buf_free(&s.data);
    world_free(w);
}

struct asked {
    struct kv_status_call call;
    char text[8192];
    int err;
};

static void asked_done(struct kv_status_call *call, int err, struct slice text)
{
    struct asked *a = call->arg;
    assert_true(text.n < sizeof a->text);
    a->err = err;
    memcpy(a->text, text.p, text.n);
}

static void status_text(void **state)
{
    struct world *w = world_new(14);
    struct kv_client *c = client(w, 1, true);
    struct sync s = {0};
    assert_int_equal(call(w, c, &s, op_put("dir/k", "value")), 0);
    static struct asked a;
    fake_run(&w->f, 20 * MS);
    a = (struct asked){.call = {.addr = "n2", .done = asked_done, .arg = &a}, .err = 1};
    kv_status(&w->f.net, &w->f.clock, &a.call);
    fake_run(&w->f, 10 * MS);
    assert_int_equal(a.err, 0);
    static const char *const lines[] = {"id 2\n",
                                        "role follower\n",
                                        "leader 1\n",
                                        "leader_addr n1\n",
                                        "standing voter\n",
                                        "files 1\n",
                                        "dirs 2\n",
                                        "sessions 1\n",
                                        "mounts 1\n",
                                        "mount.0 test client\n",
                                        "disk_avail 400000\n",
                                        "damaged 0\n",
                                        "clients 0\n",
                                        "cluster 0000000000001267\n"};
    for (unsigned i = 0; i < sizeof lines / sizeof *lines; i++)
        if (!strstr(a.text, lines[i])) fail_msg("no line %s in\n%s", lines[i], a.text);
    static const char *const keys[] = {"version ",
                                       "term ",
                                       "commit ",
                                       "applied ",
                                       "persisted ",
                                       "first ",
                                       "last ",
                                       "digest ",
                                       "digest_index ",
                                       "log_disk_bytes ",
                                       "log_live_bytes ",
                                       "log_replay_bytes ",
                                       "disk_total ",
                                       "sync_us_p50 ",
                                       "sync_us_p99 ",
                                       "sync_us_max ",
                                       "checkpoint ",
                                       "snapshots_sent ",
                                       "snapshots_installed ",
                                       "repairs ",
                                       "bytes ",
                                       "map_bytes "};
    for (unsigned i = 0; i < sizeof keys / sizeof *keys; i++) {
        char line[64];
        snprintf(line, sizeof line, "\n%s", keys[i]);
        if (i && !strstr(a.text, line)) fail_msg("no key %s in\n%s", keys[i], a.text);
    }
    kv_client_free(c);
    buf_free(&s.data);
    world_free(w);
}

/* A restarted node executes the whole log again, and forgets nothing that was answered. */
static void restarts(void **state)
{
    struct world *w = world_new(15);
    struct kv_client *c = client(w, 1, false);
    struct sync s = {0};
    for (unsigned i = 0; i < 30; i++) {
        assert_int_equal(call(w, c, &s, op_append("k", "x")), 0);
        uint64_t id = 1 + i % 3;
        if (w->c->leader == id) fake_lead(w->c, id % 3 + 1, 0, 0);
        down(w, id);
        fake_run(&w->f, 5 * MS);
        up(w, id);
    }
    assert_int_equal(call(w, c, &s, op_get("k")), 0);
    assert_int_equal(s.reply.data.n, 30);
    assert_replicas_equal(w);
    kv_client_free(c);
    buf_free(&s.data);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(strangers),
        cmocka_unit_test(refusals),
        cmocka_unit_test(too_many_clients),
        cmocka_unit_test(damaged_frames),
        cmocka_unit_test(sent_away),
        cmocka_unit_test(one_entry_a_turn),
        cmocka_unit_test(many_small_changes),
        cmocka_unit_test(many_dear_changes),
        cmocka_unit_test(deletions_beside_many_mounts),
        cmocka_unit_test(very_deep_keys),
        cmocka_unit_test(transactions_that_delete),
        cmocka_unit_test(many_releases),
        cmocka_unit_test(back_pressure),
        cmocka_unit_test(many_changes),
        cmocka_unit_test(a_flood),
        cmocka_unit_test(readers_beside_a_crowd_that_writes),
        cmocka_unit_test(an_answer_too_large),
        cmocka_unit_test(a_client_that_is_held_back),
        cmocka_unit_test(a_crowd_that_does_not_read),
        cmocka_unit_test(small_queries_in_a_crowd),
        cmocka_unit_test(a_crowd_that_asks),
        cmocka_unit_test(many_large_answers),
        cmocka_unit_test(readers_share),
        cmocka_unit_test(small_queries_pass_a_crowd),
        cmocka_unit_test(large_gets_are_no_small_queries),
        cmocka_unit_test(large_queries_in_turn),
        cmocka_unit_test(a_client_that_does_not_read),
        cmocka_unit_test(full_disk),
        cmocka_unit_test(full_disk_and_a_transaction),
        cmocka_unit_test(abandoned_sessions_end),
        cmocka_unit_test(sessions_end_among_many_changes),
        cmocka_unit_test(copied_and_deleted_again),
        cmocka_unit_test(a_wrong_clock),
        cmocka_unit_test(sessions_outlast_a_stall),
        cmocka_unit_test(mounts_learn_what_they_owe),
        cmocka_unit_test(closing_ends_the_session),
        cmocka_unit_test(stopping),
        cmocka_unit_test(status_text),
        cmocka_unit_test(restarts),
    };
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
