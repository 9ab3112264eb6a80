/* Servers and clients together, over a shared fake log: what is promised to clients holds whatever happens to
 * leaders. */
#include "kv/server/batches.h"
#include "rig.h"

#include <stdio.h>

#include "kv/client/client.h"
#include "world.h"

static void all_kinds_of_calls(void **state)
{
    struct world *w = world_new(1);
    struct kv_client *c = client(w, 5, false);
    struct sync s = {0};
    assert_int_equal(call(w, c, &s, op_get("none")), -ENOENT);
    assert_int_equal(kv_client_session(c), 0);          /* a query needs no session */
    assert_int_equal(call(w, c, &s, op_put("dir/k", "hello")), 0);
    assert_true(kv_client_session(c) != 0);
    assert_int_equal(s.reply.attr.size, 5);
    assert_int_equal(call(w, c, &s, op_append("dir/k", " world")), 0);
    uint64_t index = s.reply.index;
    assert_true(index > 0);
    assert_int_equal(call(w, c, &s, op_get("dir/k")), 0);
    assert_true(slice_eq(s.reply.data, slice_str("hello world")));
    assert_true(s.reply.index >= index);
    assert_int_equal(call(w, c, &s, (struct kv_op){.code = KV_LOOKUP, .ino = 1, .name = slice_str("dir")}), 0);
    assert_int_equal(call(w, c, &s, (struct kv_op){.code = KV_STATFS}), 0);
    struct kv_statfs sf;
    assert_int_equal(kv_statfs_decode(s.reply.data, &sf), 0);
    assert_true(sf.total == 1000000 && sf.avail == 255912 && sf.used.files == 1 && sf.used.dirs == 2);
    assert_int_equal(call(w, c, &s, (struct kv_op){.code = KV_SESSIONS}), 0);
    assert_true(s.reply.data.n > 20);
    struct kv_op huge = op_put("huge", "");
    huge.data = slice_of("x", KV_DATA_MAX + 1);
    assert_int_equal(call(w, c, &s, huge), -EFBIG);
    assert_replicas_equal(w);
    kv_client_free(c);
    buf_free(&s.data);
    world_free(w);
}

/* Large values; payload from memory, late, or gone for a while. */
static void large_values(void **state)
{
    struct world *w = world_new(2);
    struct kv_client *c = client(w, 5, false);
    struct sync s = {0};
    struct prng r;
    prng_seed(&r, 4);
    uint8_t *big = malloc(KV_DATA_MAX);
    random_bytes(&r, big, KV_DATA_MAX);
    struct kv_op put = {.code = KV_PUT, .name = slice_str("big"), .data = slice_of(big, KV_DATA_MAX)};
    assert_int_equal(call(w, c, &s, put), 0);
    uint64_t ino = s.reply.attr.ino;
    for (unsigned late = 0; late <= 100; late += 50) {
        w->c->payload_late = late;
        w->c->payload_gone = late / 2;
        assert_int_equal(call(w, c, &s, op_get("big")), 0);
        assert_int_equal(s.reply.data.n, KV_DATA_MAX);
        assert_memory_equal(s.reply.data.p, big, KV_DATA_MAX);
        for (unsigned i = 0; i < 10; i++) {
            uint64_t off = prng_below(&r, KV_DATA_MAX), len = prng_below(&r, 100000);
            assert_int_equal(call(w, c, &s, (struct kv_op){.code = KV_READ, .ino = ino, .off = off, .len = len}), 0);
            assert_int_equal(s.reply.data.n, min_u64(len, KV_DATA_MAX - off));
            assert_memory_equal(s.reply.data.p, big + off, s.reply.data.n);
        }
        if (late == 50) w->c->payload_gone = 0;
    }
    w->c->payload_gone = 100;
    assert_int_equal(call(w, c, &s, op_get("big")), -EIO);
    kv_client_free(c);
    free(big);
    buf_free(&s.data);
    world_free(w);
}

/* Bytes that only a member has that is down are waited for; the other queries of that client are not. */
static void one_file_is_waited_for(void **state)
{
    struct world *w = world_new(8);
    struct kv_client *c = client(w, 5, false);
    struct sync s = {0}, bad = {0};
    char x[5001];
    memset(x, 'x', 5000);
    x[5000] = 0;
    assert_int_equal(call(w, c, &s, op_put("k", "v")), 0);
    assert_int_equal(call(w, c, &s, op_put("bad", x)), 0);
    w->c->absent = s.reply.index;
    start(c, &bad, op_get("bad"));
    fake_run(&w->f, 10 * MS);
    uint64_t begin = w->f.now;
    for (unsigned i = 0; i < 20; i++) assert_int_equal(call(w, c, &s, op_get("k")), 0);
    assert_false(bad.done);
    assert_true(w->f.now - begin < 100 * MS);
    w->c->absent = 0;
    assert_true(fake_until(&w->f, sync_is_done, &bad, 5 * S));
    assert_true(bad.reply.status == 0 && bad.reply.data.n == 5000);
    kv_client_free(c);
    buf_free(&bad.data);
    buf_free(&s.data);
    world_free(w);
}

/* Also where they are more than are gathered for one client at a time, and more calls than it may have held: the others have their
 * turn, and what waits keeps no memory. */
static void large_files_are_waited_for(void **state)
{
    struct world *w = world_new(8);
    struct kv_client *c = client(w, 5, false);
    static struct sync bad[200];
    struct sync s = {0};
    char *x = malloc(KV_DATA_MAX + 1);
    size_t kept = 0;
    memset(x, 'x', KV_DATA_MAX);
    x[KV_DATA_MAX] = 0;
    assert_int_equal(call(w, c, &s, op_put("k", "v")), 0);
    assert_int_equal(call(w, c, &s, op_put("bad", x)), 0);
    w->c->absent = s.reply.index;
    for (unsigned i = 0; i < 200; i++) start(c, &bad[i], op_get("bad"));
    fake_run(&w->f, 5 * S);
    list_for_each(l, &w->servers[1]->conns)
    {
        struct kv__conn *k = container_of(l, struct kv__conn, link);
        struct list *lists[] = {&k->held, &k->absent};
        for (unsigned i = 0; i < 2; i++)
            list_for_each(at, lists[i]) kept += container_of(at, struct kv__query, link)->res.data.cap;
    }
    uint64_t begin = w->f.now;
    assert_int_equal(call(w, c, &s, op_get("k")), 0);
    assert_true(w->f.now - begin < 100 * MS);
    assert_true(kept <= KV_CONN_BYTES);
    w->c->absent = 0;
    for (unsigned i = 0; i < 200; i++) assert_true(fake_until(&w->f, sync_is_done, &bad[i], 5 * S));
    kv_client_free(c);
    for (unsigned i = 0; i < 200; i++) buf_free(&bad[i].data);
    buf_free(&s.data);
    free(x);
    world_free(w);
}

/* Each answer takes some seconds, for its bytes come from afar, and the client has asked for many: it gets them, one after the other. */
static void many_slow_answers(void **state)
{
    struct world *w = world_new(8);
    struct kv_client *c = client(w, 5, false);
    static struct sync get[150];
    struct sync s = {0};
    char *x = malloc(KV_DATA_MAX + 1);
    memset(x, 'x', KV_DATA_MAX);
    x[KV_DATA_MAX] = 0;
    assert_int_equal(call(w, c, &s, op_put("k", x)), 0);
    w->c->payload_late = 100;
    w->c->late_delay = 8 * S;
    for (unsigned i = 0; i < 150; i++) start(c, &get[i], op_get("k"));
    unsigned done = 0;
    fake_run(&w->f, 60 * S);
    for (unsigned i = 0; i < 150; i++) done += get[i].done;
    assert_true(done > 20);
    w->c->late_delay = 10 * MS;
    for (unsigned i = 0; i < 150; i++) assert_true(fake_until(&w->f, sync_is_done, &get[i], 20 * S));
    kv_client_free(c);
    for (unsigned i = 0; i < 150; i++) buf_free(&get[i].data);
    buf_free(&s.data);
    free(x);
    world_free(w);
}

/* A file of very many pieces is read in portions: each piece may be a read of the disk, and nothing else happens while
 * they are begun. */
static void thousands_of_pieces(void **state)
{
    enum { PIECES = 10000, EACH = 40 };
    struct world *w = world_new(9);
    struct kv_client *c = client(w, 5, false);
    static struct sync s[500];
    static char text[EACH * PIECES + 1];
    for (unsigned i = 0; i < EACH * PIECES; i++) text[i] = (char)('a' + i % 23);
    for (unsigned i = 0; i < PIECES; i++) {
        struct sync *at = &s[i % 500];
        if (i >= 500) assert_true(fake_until(&w->f, sync_is_done, at, 1 * S));
        start(c, at, (struct kv_op){.code = KV_APPEND, .name = slice_str("k"), .data = slice_of(text + EACH * i, EACH)});
    }
    fake_run(&w->f, 1 * S);
    for (unsigned late = 0; late <= 100; late += 50) {
        w->c->payload_late = late;
        assert_int_equal(call(w, c, &s[0], op_get("k")), 0);
        assert_true(slice_eq(s[0].reply.data, slice_str(text)));
        assert_true(w->c->pieces_most <= 1000);
    }
    struct kv_op cas = {.code = KV_CAS, .name = slice_str("k"), .name2 = slice_str(text), .data = slice_str("v")};
    assert_int_equal(call(w, c, &s[0], cas), 0);
    assert_true(w->c->pieces_most <= 1000);
    kv_client_free(c);
    for (unsigned i = 0; i < 500; i++) buf_free(&s[i].data);
    world_free(w);
}

/* Programs that copy ask where the next hole is. Where there is none for long, others have their turn meanwhile. */
static void looks_long_for_a_hole(void **state)
{
    enum { PIECES = 16000, EACH = 40, COPIES = 12, ALL = (1 + COPIES) * PIECES * EACH };
    struct world *w = world_new(10);
    struct kv_client *c = client(w, 5, false);
    static struct sync s[500];
    static uint8_t line[EACH];
    for (unsigned i = 0; i < PIECES; i++) {
        struct sync *at = &s[i % 500];
        if (i >= 500) assert_true(fake_until(&w->f, sync_is_done, at, 1 * S));
        start(c, at, (struct kv_op){.code = KV_APPEND, .name = slice_str("k"), .data = slice_of(line, EACH)});
    }
    fake_run(&w->f, 1 * S);
    struct kv_op seek = {.code = KV_SEEK, .ino = s[0].reply.attr.ino, .off = 100, .flags = 1};
    struct kv_op copy = {.code = KV_COPY_RANGE, .ino = seek.ino, .ino2 = seek.ino, .len = PIECES * EACH};
    for (unsigned i = 0; i < COPIES; i++) {
        copy.off2 += copy.len;
        assert_int_equal(call(w, c, &s[0], copy), 0);
        assert_int_equal(s[0].reply.off, copy.len);
    }
    uint64_t reads = w->c->reads;
    assert_int_equal(call(w, c, &s[0], seek), 0);
    assert_int_equal(s[0].reply.off, ALL);
    assert_true(w->c->reads > reads + 2);
    uint64_t rounds = w->c->reads - reads;
    reads = w->c->reads;                                /* of a crowd only some go on in each turn */
    for (unsigned i = 0; i < 100; i++) start(c, &s[i], seek);
    for (unsigned i = 0; i < 100; i++) assert_true(fake_until(&w->f, sync_is_done, &s[i], 10 * S));
    assert_true(w->c->reads > reads + 2 * 100 * rounds);
    w->c->lease = false;                                /* slower: the file is cut while somebody looks behind that */
    start(c, &s[0], seek);
    start(c, &s[1], (struct kv_op){.code = KV_SETATTR, .ino = seek.ino, .flags = FS_SET_SIZE, .len = 1000});
    assert_true(fake_until(&w->f, sync_is_done, &s[0], 1 * S));
    assert_int_equal(s[0].reply.status, 0);
    assert_int_equal(s[0].reply.off, 1000);
    kv_client_free(c);
    for (unsigned i = 0; i < 500; i++) buf_free(&s[i].data);
    world_free(w);
}

/* One transaction waits for bytes of a member that is down: the client's session must live, whatever else it does. */
static void a_waiting_txn_and_others(void **state)
{
    struct world *w = world_new(8);
    struct kv_client *c = client(w, 5, false);
    struct sync s = {0}, waits = {0};
    static struct kv_txn t = {.nsteps[KV_TXN_THEN] = 2};
    struct buf b = {0};
    char x[5001];
    memset(x, 'x', 5000);
    x[5000] = 0;
    assert_int_equal(call(w, c, &s, op_put("bad", x)), 0);
    w->c->absent = s.reply.index;
    t.steps[KV_TXN_THEN][0] = (struct kv_step){.code = KV_GET, .key = slice_str("bad")};
    t.steps[KV_TXN_THEN][1] = (struct kv_step){.code = KV_PUT, .key = slice_str("done"), .value = slice_str("v")};
    assert_int_equal(kv_txn_encode(&t, &b), 0);
    start(c, &waits, (struct kv_op){.code = KV_TXN, .data = buf_slice(&b)});
    fake_run(&w->f, 10 * MS);
    for (unsigned i = 0; i < KV_WINDOW; i++) {
        start(c, &s, op_put("k", "v"));
        fake_until(&w->f, sync_is_done, &s, 200 * S);
    }
    assert_int_equal(call(w, c, &s, op_get("done")), 0);        /* it has happened, */
    assert_false(waits.done && waits.reply.status == QE_SESSION);      /* and must not be said to be lost */
    kv_client_free(c);
    buf_free(&waits.data);
    buf_free(&s.data);
    buf_free(&b);
    world_free(w);
}

static void compare_and_set_of_long_contents(void **state)
{
    struct world *w = world_new(3);
    struct kv_client *c = client(w, 5, false), *d = client(w, 6, false);
    struct sync s = {0}, t = {0};
    char x[5001], y[5001];
    memset(x, 'x', 5000);
    memset(y, 'y', 5000);
    x[5000] = y[5000] = 0;
    struct kv_op cas = {.code = KV_CAS, .name = slice_str("k"), .name2 = slice_str(x), .data = slice_str(y)};
    assert_int_equal(call(w, c, &s, cas), QE_MISMATCH);
    assert_int_equal(call(w, c, &s, op_put("k", x)), 0);
    assert_int_equal(call(w, c, &s, cas), 0);
    assert_int_equal(call(w, c, &s, cas), QE_MISMATCH);
    assert_int_equal(call(w, c, &s, op_get("k")), 0);
    assert_true(slice_eq(s.reply.data, slice_str(y)));
    /* Somebody writes between the comparison and the change: it is compared again. */
    w->c->payload_late = 100;
    w->c->late_delay = 20 * MS;
    struct kv_op back = {.code = KV_CAS, .name = slice_str("k"), .name2 = slice_str(y), .data = slice_str(x)};
    for (unsigned i = 0; i < 2; i++) {
        start(d, &t, back);
        fake_run(&w->f, 6 * MS);
        assert_false(t.done);
        assert_int_equal(call(w, c, &s, op_put("k", i ? x : y)), 0);       /* first the same bytes, then others */
        assert_true(fake_until(&w->f, sync_is_done, &t, 10 * S));
        assert_int_equal(t.reply.status, i ? QE_MISMATCH : 0);
        assert_int_equal(call(w, c, &s, op_put("k", y)), 0);
    }
    assert_int_equal(call(w, c, &s, (struct kv_op){.code = KV_CAS, .name = slice_str(""), .name2 = slice_str(x)}),
                     -EINVAL);
    assert_replicas_equal(w);
    kv_client_free(c);
    kv_client_free(d);
    buf_free(&s.data);
    buf_free(&t.data);
    world_free(w);
}

/* ---- chaos: every acknowledged append is there once, in its client's order ---- */

#define CLIENTS 6
#define KEYS 3

struct writer {
    struct world *w;
    struct kv_client *c;
    unsigned id, next, ends;
    unsigned seen[KEYS];            /* last acknowledged token of each key */
    struct prng r;
    bool stop;
    unsigned timeouts, cancelled;
    uint8_t fate[20000];            /* by token: 0 not tried, 1 acknowledged, 2 unknown, 3 refused, 4 under way */
    unsigned busy;
    uint64_t last_index;            /* of acknowledged changes and reads: never falls for calls one after the other */
    unsigned changes;               /* under way; at least one place is kept for reads */
};

struct pending_call {
    struct kv_call call;
    struct writer *wr;
    unsigned n, key, before[CLIENTS];       /* query: each client's last acknowledged token of the key when it began */
    char text[32];
    uint64_t index_before;
    bool query, alone;
};

static void next_op(struct writer *wr);

static unsigned count_tokens(struct slice data, unsigned id, struct writer *wr, unsigned *last)
{
    unsigned n = 0;
    *last = 0;
    for (size_t i = 0; i < data.n;) {
        unsigned who = 0, num = 0;
        char text[32] = {0};
        size_t end = i;
        while (end < data.n && data.p[end] != ';') end++;
        assert_true(end < data.n && end - i < sizeof text);     /* whole tokens only: appends are atomic */
        memcpy(text, data.p + i, end - i);
        assert_int_equal(sscanf(text, "%u.%u", &who, &num), 2);
        if (who == id) {
            assert_true(num > *last);           /* each once, in the order of the calls */
            *last = num;
            n++;
            assert_true(wr->fate[num] != 0 && wr->fate[num] != 3);
        }
        i = end + 1;
    }
    return n;
}

static void token_done(struct kv_call *call, const struct kv_reply *reply)
{
    struct pending_call *t = call->arg;
    struct writer *wr = t->wr;
    wr->busy--;
    if (t->query) {
        if (reply->status == 0) {
            struct writer *all = wr - wr->id;
            for (unsigned i = 0; i < CLIENTS; i++) {
                unsigned last;
                count_tokens(reply->data, i, &all[i], &last);
                assert_true(last >= t->before[i]);      /* all that was acknowledged before the read began is in it */
            }
            assert_true(reply->index >= t->index_before);
        } else {
            assert_true(reply->status == -ENOENT ? t->before[wr->id] == 0
                                                 : reply->status == -ETIMEDOUT || reply->status == -EINTR);
        }
        wr->last_index = max_u64(wr->last_index, reply->index);
    } else {
        wr->changes--;
        if (reply->status == 0) {
            wr->fate[t->n] = 1;
            wr->seen[t->key] = t->n > wr->seen[t->key] ? t->n : wr->seen[t->key];
            wr->last_index = max_u64(wr->last_index, reply->index);
        } else {
            assert_true(reply->status == -ETIMEDOUT || reply->status == -EINTR);
            wr->timeouts++;
            wr->fate[t->n] = 2;
        }
    }
    free(t);
    next_op(wr);
}

static void next_op(struct writer *wr)
{
    static const char *const keys[KEYS] = {"k0", "k1", "dir/k2"};
    while (!wr->stop && wr->busy < 4) {
        struct pending_call *t = xcalloc(1, sizeof *t);
        t->wr = wr;
        t->key = (unsigned)prng_below(&wr->r, KEYS);
        t->query = wr->changes == 3 || prng_chance(&wr->r, 20);
        t->call = (struct kv_call){.done = token_done, .arg = t};
        t->index_before = wr->last_index;
        if (t->query) {
            for (unsigned i = 0; i < CLIENTS; i++) t->before[i] = (wr - wr->id)[i].seen[t->key];
            t->call.op = op_get(keys[t->key]);
        } else {
            wr->changes++;
            t->n = ++wr->next;
            wr->fate[t->n] = 4;
            snprintf(t->text, sizeof t->text, "%u.%u;", wr->id, t->n);
            t->call.op = op_append(keys[t->key], t->text);
        }
        if (prng_chance(&wr->r, 5)) t->call.deadline = wr->w->f.now + prng_below(&wr->r, 300) * MS;
        wr->busy++;
        kv_call(wr->c, &t->call);
        if (prng_chance(&wr->r, 1)) kv_cancel(wr->c, &t->call);
    }
}

static bool writers_idle(void *arg)
{
    struct writer *wr = arg;
    for (unsigned i = 0; i < CLIENTS; i++)
        if (wr[i].busy) return false;
    return true;
}

static void disturb(struct world *w, struct prng *r)
{
    uint64_t id = prng_between(r, 1, 3);
    if (w->servers[id]) fake_listener(&w->f, ADDR[id])->up = true;
    switch (prng_below(r, 9)) {
    case 0: if (w->servers[id]) fake_lead(w->c, id, prng_below(r, 4), prng_below(r, 100) * MS); break;
    case 1:             /* a deposed leader that does not know it, and still has some of the clients */
        if (!w->servers[id] || w->c->leader == id || !w->c->leader) break;
        fake_listener(&w->f, ADDR[w->c->leader])->up = false;
        fake_cut_some(&w->f, ADDR[w->c->leader], 50);
        fake_lead(w->c, id, prng_below(r, 4), 500 * MS);
        break;
    case 2: fake_lead(w->c, 0, prng_below(r, 3), prng_below(r, 50) * MS); break;
    case 3: fake_cut_addr(&w->f, ADDR[id]); break;
    case 4:
        if (!w->servers[id]) up(w, id);
        else if (w->servers[id % 3 + 1] && w->servers[(id + 1) % 3 + 1]) {
            if (w->c->leader == id) fake_lead(w->c, id % 3 + 1, prng_below(r, 3), 0);
            down(w, id);
        }
        break;
    case 5: fake_freeze_addr(&w->f, ADDR[id], prng_chance(r, 50)); break;
    case 6: w->c->busy = prng_chance(r, 30); break;
    case 7: w->c->stalled = prng_chance(r, 30); break;
    default: w->c->lease = prng_chance(r, 50); break;
    }
}

static void calm(struct world *w)
{
    w->c->busy = w->c->stalled = false;
    for (uint64_t id = 1; id <= 3; id++) {
        if (!w->servers[id]) up(w, id);
        fake_freeze_addr(&w->f, ADDR[id], false);
        fake_listener(&w->f, ADDR[id])->up = true;
    }
    fake_run(&w->f, 10 * MS);
    fake_lead(w->c, prng_between(&w->f.rng, 1, 3), 1, 10 * MS);
}

static void check_end(struct world *w, struct writer *wr)
{
    struct sync s = {0};
    static const char *const keys[KEYS] = {"k0", "k1", "dir/k2"};
    struct kv_client *c = client(w, 99, false);
    unsigned found[CLIENTS] = {0};
    for (unsigned k = 0; k < KEYS; k++) {
        if (call(w, c, &s, op_get(keys[k])) == -ENOENT) continue;
        assert_int_equal(s.reply.status, 0);
        for (unsigned i = 0; i < CLIENTS; i++) {
            unsigned last;
            found[i] += count_tokens(s.reply.data, i, &wr[i], &last);
        }
    }
    for (unsigned i = 0; i < CLIENTS; i++) {
        unsigned acked = 0, unknown = 0;
        for (unsigned n = 1; n <= wr[i].next; n++) {
            acked += wr[i].fate[n] == 1;
            unknown += wr[i].fate[n] == 2;
        }
        assert_true(found[i] >= acked && found[i] <= acked + unknown);
    }
    kv_client_free(c);
    buf_free(&s.data);
}

static unsigned chaos(uint64_t seed)
{
    struct world *w = world_new(seed);
    struct prng r;
    prng_seed(&r, seed * 31);
    w->c->lease_breaks = 20;
    w->c->payload_late = 30;
    w->c->commit_delay = 8 * MS;
    w->f.delay_min = 200 * NS_PER_US;
    w->f.delay_max = 2 * MS;
    struct writer *wr = xcalloc(CLIENTS, sizeof *wr);
    for (unsigned i = 0; i < CLIENTS; i++) {
        wr[i].w = w;
        wr[i].id = i;
        wr[i].c = client(w, seed * 100 + i, false);
        prng_seed(&wr[i].r, seed + i);
        next_op(&wr[i]);
    }
    for (unsigned i = 0; i < 30; i++) {
        fake_run(&w->f, prng_below(&r, 100) * MS);
        disturb(w, &r);
        if (prng_chance(&r, 30)) calm(w);
        if (w->c->last > 15000) break;
        for (unsigned k = 0; k < CLIENTS; k++)
            if (wr[k].next > 15000) i = 1000;
    }
    for (unsigned i = 0; i < CLIENTS; i++) wr[i].stop = true;
    calm(w);
    assert_true(fake_until(&w->f, writers_idle, wr, 30 * S));
    check_end(w, wr);
    unsigned done = 0;
    for (unsigned i = 0; i < CLIENTS; i++) {
        for (unsigned n = 1; n <= wr[i].next; n++) done += wr[i].fate[n] == 1;
        kv_client_free(wr[i].c);
    }
    assert_replicas_equal(w);
    world_free(w);
    free(wr);
    return done;
}

static void random_faults(void **state)
{
    unsigned done = 0;
    const char *more = getenv("KV_SEEDS");      /* for a longer search: how many, from 1 on */
    uint64_t seeds = more ? strtoull(more, NULL, 10) : 5;
    for (uint64_t seed = 1; seed <= seeds; seed++) done += chaos(seed);
    assert_true(done > 200 * seeds);
}

/* All machines sleep for an hour, and wake up with the same leader: nobody was away for the time of a session. */
static void asleep(void **state)
{
    struct world *w = world_new(6);
    struct kv_client *c = client(w, 5, false);
    struct sync s = {0};
    assert_int_equal(call(w, c, &s, op_put("k", "1")), 0);
    uint64_t session = kv_client_session(c);
    for (unsigned i = 0; i < 3; i++) {
        w->f.now += 3600 * S;
        fake_run(&w->f, 5 * S);
        assert_int_equal(call(w, c, &s, op_append("k", "1")), 0);
        assert_int_equal(kv_client_session(c), session);
    }
    assert_true(kv_server_map(w->servers[1]) && w->servers[1]->store->cluster < 120 * S);
    assert_replicas_equal(w);
    buf_free(&s.data);
    kv_client_free(c);
    world_free(w);
}

static bool one_session(void *arg) { return ((struct kv__store *)arg)->sessions == 1; }

/* Sessions are looked at when the first of them may be due, not at each tick, and end no later for that. */
static void sessions_end_when_due(void **state)
{
    struct world *w = world_new(7);
    struct kv_client_config cfg = {.addrs = ADDR + 1, .naddrs = 3, .name = "short", .seed = 6, .ttl_ms = 5000};
    struct kv_client *c = client(w, 5, false), *shorter = kv_client_new(&w->f.net, &w->f.clock, &cfg);
    struct kv_server *leader = w->servers[1];
    struct kv__store *st = leader->store;
    struct sync s = {0};
    assert_int_equal(call(w, c, &s, op_put("k", "1")), 0);
    fake_run(&w->f, 2 * S);
    assert_true(st->local.due > kv__cluster_now(leader) + 30 * S);
    assert_int_equal(call(w, shorter, &s, op_put("l", "1")), 0);
    uint64_t due = st->local.due;
    assert_true(due <= kv__cluster_now(leader) + 5 * S);
    kv_client_free(shorter);
    assert_int_equal(st->sessions, 2);
    assert_true(fake_until(&w->f, one_session, st, 20 * S));
    assert_true(st->cluster > due && st->cluster <= due + 2 * KV_TICK_NS);
    fake_run(&w->f, 2 * S);
    assert_true(st->local.due > kv__cluster_now(leader) + 30 * S);
    kv_client_free(c);
    st->local.due = UINT64_MAX;
    fake_run(&w->f, 90 * S);
    assert_int_equal(st->sessions, 1); /* nobody has looked */
    st->local.due = 0;
    fake_run(&w->f, 2 * S);
    assert_int_equal(st->sessions, 0);
    assert_replicas_equal(w);
    buf_free(&s.data);
    world_free(w);
}

/* A given-up compare-and-set whose contents have yet to be read is proposed once more when they are: not behind changes that have
 * been answered meanwhile. */
static void given_up_while_it_compares(void **state)
{
    for (int how = 0; how < 2; how++) {
        struct world *w = world_new(12);
        struct kv_client *c = client(w, 5, false);
        struct sync s = {0}, given_up = {0};
        struct buf value = {0};
        static char text[400];
        memset(text, 'x', sizeof text - 1);
        assert_int_equal(call(w, c, &s, op_put("k", text)), 0);
        w->c->payload_late = 100;
        w->c->late_delay = 200 * MS;
        struct kv_op op = {.code = KV_CAS, .name = slice_str("k"), .name2 = slice_str(text), .data = slice_str("changed")};
        static struct kv_txn t = {.nconds = 1, .nsteps = {[KV_TXN_THEN] = 1}};
        t.conds[0] = (struct kv_cond){.kind = KV_IF_VALUE, .key = slice_str("k"), .value = slice_str(text)};
        t.steps[KV_TXN_THEN][0] = (struct kv_step){.code = KV_PUT, .key = slice_str("k"), .value = slice_str("changed")};
        if (how) {
            assert_int_equal(kv_txn_encode(&t, &value), 0);
            op = (struct kv_op){.code = KV_TXN, .data = buf_slice(&value)};
        }
        start(c, &given_up, op);
        fake_run(&w->f, 20 * MS);
        assert_false(given_up.done);
        kv_cancel(c, &given_up.call);
        assert_int_equal(call(w, c, &s, op_put("other", "1")), 0);
        assert_int_equal(call(w, c, &s, op_get("k")), 0);
        size_t then = s.reply.data.n;
        fake_run(&w->f, 2 * S);
        assert_int_equal(call(w, c, &s, op_get("k")), 0);
        assert_int_equal(s.reply.data.n, then);
        buf_free(&value);
        buf_free(&s.data);
        buf_free(&given_up.data);
        kv_client_free(c);
        world_free(w);
    }
}

static bool keeps(void *arg) { return ((struct kv_client *)arg)->keeping; }

static void reachable(struct world *w, bool on)
{
    for (unsigned i = 1; i <= 3; i++) fake_listener(&w->f, ADDR[i])->up = on;
}

/* A sign of life was applied, its answer lost, and it comes again after a while: that is a sign of life, too. */
static void repeated_sign_of_life(void **state)
{
    struct world *w = world_new(10);
    struct kv_client_config cfg = {.addrs = ADDR + 1, .naddrs = 3, .name = "away", .seed = 6, .ttl_ms = 6000};
    struct kv_client *c = kv_client_new(&w->f.net, &w->f.clock, &cfg);
    struct kv__store *st = w->servers[1]->store;
    struct sync s = {0};
    assert_int_equal(call(w, c, &s, op_put("k", "1")), 0);
    uint64_t session = kv_client_session(c), applied = st->local.applied;
    assert_true(fake_until(&w->f, keeps, c, 10 * S));
    while (st->local.applied == applied) assert_true(fake_step(&w->f));
    assert_true(c->keeping);
    reachable(w, false);
    fake_cut_addr(&w->f, ADDR[1]);
    fake_run(&w->f, 5 * S);
    assert_true(c->keeping);
    reachable(w, true);
    fake_run(&w->f, 30 * S);
    assert_int_equal(kv_client_session(c), session);
    assert_int_equal(call(w, c, &s, op_put("k", "2")), 0);
    assert_int_equal(kv_client_session(c), session);
    buf_free(&s.data);
    kv_client_free(c);
    world_free(w);
}

/* A client that has too much under way is not read from, its signs of life neither: it is no dead one for that. */
static void silenced_client_stays(void **state)
{
    struct world *w = world_new(11);
    struct kv_client_config cfg = {.addrs = ADDR + 1, .naddrs = 3, .name = "busy", .seed = 6, .ttl_ms = 4000};
    struct kv_client *c = kv_client_new(&w->f.net, &w->f.clock, &cfg);
    struct sync s = {0};
    assert_int_equal(call(w, c, &s, op_put("k", "1")), 0);
    uint64_t session = kv_client_session(c);
    struct kv__conn *k = container_of(w->servers[1]->conns.next, struct kv__conn, link);
    while (k->session != session) k = container_of(k->link.next, struct kv__conn, link);
    k->calls += 2 * KV_CONN_CALLS;
    kv__flow_sent(k);
    assert_true(k->paused);
    fake_run(&w->f, 12 * S);
    assert_int_equal(w->servers[1]->store->sessions, 1);
    k->calls -= 2 * KV_CONN_CALLS;
    fake_run(&w->f, 12 * S);
    k->conn->waits = true; /* for room for a large frame, behind which they lie */
    conn_pause(k->conn, true);
    fake_run(&w->f, 12 * S);
    k->conn->waits = false; /* it has that, and has yet to come */
    fake_run(&w->f, S + S / 2);
    assert_int_equal(w->servers[1]->store->sessions, 1);
    conn_pause(k->conn, false);
    fake_run(&w->f, 12 * S);
    assert_int_equal(call(w, c, &s, op_put("k", "2")), 0);
    assert_int_equal(kv_client_session(c), session);
    buf_free(&s.data);
    kv_client_free(c);
    world_free(w);
}

static bool ends_one(void *arg) { return ((struct kv_server *)arg)->batches->ends == 1; }

/* Deposed while the end of a session is on its way, and leader again before anybody else has ended it. */
static void deposed_while_ending_a_session(void **state)
{
    struct world *w = world_new(9);
    struct kv_client_config cfg = {.addrs = ADDR + 1, .naddrs = 3, .name = "short", .seed = 6, .ttl_ms = 5000};
    struct kv_client *c = client(w, 5, false), *shorter = kv_client_new(&w->f.net, &w->f.clock, &cfg);
    struct sync s = {0};
    assert_int_equal(call(w, c, &s, op_put("k", "1")), 0);
    assert_int_equal(call(w, shorter, &s, op_put("l", "1")), 0);
    kv_client_free(shorter);
    w->c->stalled = true;
    assert_true(fake_until(&w->f, ends_one, w->servers[1], 20 * S));
    fake_lead(w->c, 2, 0, 0);
    fake_run(&w->f, 5 * MS);
    w->c->stalled = false;
    fake_lead(w->c, 1, 0, 0);
    assert_int_equal(w->servers[1]->store->sessions, 2);
    assert_true(fake_until(&w->f, one_session, w->servers[1]->store, 20 * S));
    assert_replicas_equal(w);
    buf_free(&s.data);
    kv_client_free(c);
    world_free(w);
}

static uint64_t files_of(const struct kv__store *st)
{
    struct fs_usage u;
    fs_usage(&st->fs, &u);
    return u.files;
}

static bool no_file(void *arg) { return files_of(arg) == 0; }

/* Copied behind itself again and again, a file has 65,536 extents: the leader sees to it that all replicas free them,
 * in portions, while nobody asks for anything. */
static void huge_files_go_in_portions(void **state)
{
    struct world *w = world_new(8);
    struct kv_client *c = client(w, 5, false);
    struct sync s = {0};
    char text[301];
    memset(text, 'x', 300);
    text[300] = 0;
    assert_int_equal(call(w, c, &s, op_put("h", text)), 0);
    struct kv_op copy = {.code = KV_COPY_RANGE, .ino = s.reply.attr.ino, .ino2 = s.reply.attr.ino};
    for (uint64_t size = 300; size < 300ull << 16; size += copy.len) {
        copy.off = size >= 300ull << 15 ? size - (300ull << 15) : 0;
        copy.off2 = size;
        copy.len = min_u64(size, 300ull << 14);
        assert_int_equal(call(w, c, &s, copy), 0);
        assert_int_equal(s.reply.off, copy.len);
    }
    assert_int_equal(call(w, c, &s, (struct kv_op){.code = KV_DELETE, .name = slice_str("h")}), 0);
    assert_int_equal(files_of(w->servers[1]->store), 1);
    assert_true(fake_until(&w->f, no_file, w->servers[1]->store, 10 * S));
    fake_run(&w->f, 1 * S);
    assert_replicas_equal(w);
    buf_free(&s.data);
    kv_client_free(c);
    world_free(w);
}

/* The lease ends during half of the reads, which the node then has to confirm again. */
static void read_is_repeated_if_the_lease_has_ended(void **state)
{
    enum { READS = 40 };
    struct world *w = world_new(3);
    struct kv_client *c = client(w, 5, false);
    struct sync s = {0};
    assert_int_equal(call(w, c, &s, op_put("k", "v")), 0);
    w->c->lease = true;
    w->c->lease_breaks = 50;
    const uint64_t before = w->c->reads;
    for (unsigned i = 0; i < READS; i++) assert_int_equal(call(w, c, &s, op_get("k")), 0);
    assert_in_range(w->c->reads - before, READS + READS / 2, 3 * READS);
    kv_client_free(c);
    buf_free(&s.data);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_kinds_of_calls),
        cmocka_unit_test(large_values),
        cmocka_unit_test(one_file_is_waited_for),
        cmocka_unit_test(many_slow_answers),
        cmocka_unit_test(thousands_of_pieces),
        cmocka_unit_test(looks_long_for_a_hole),
        cmocka_unit_test(large_files_are_waited_for),
        cmocka_unit_test(a_waiting_txn_and_others),
        cmocka_unit_test(compare_and_set_of_long_contents),
        cmocka_unit_test(random_faults),
        cmocka_unit_test(asleep),
        cmocka_unit_test(sessions_end_when_due),
        cmocka_unit_test(given_up_while_it_compares),
        cmocka_unit_test(repeated_sign_of_life),
        cmocka_unit_test(silenced_client_stays),
        cmocka_unit_test(deposed_while_ending_a_session),
        cmocka_unit_test(huge_files_go_in_portions),
        cmocka_unit_test(read_is_repeated_if_the_lease_has_ended),
    };
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
