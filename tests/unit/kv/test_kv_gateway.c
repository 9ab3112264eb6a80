/* The HTTP gateway on three servers and a virtual clock: waiters, outages, the expiry of sessions, and memory. */
#include "world.h"

#include <stdio.h>

#include "base/format.h"
#include "kv/client/client.h"
#include "kv/gateway/readers.h"

#define TOKEN  "the-token-of-these-tests"
#define MEMORY ((size_t)MIB)

struct site {
    struct world *w;
    struct kv_client *client, *renewals;
    struct kv_gateway *gateway;
};

struct exchange {
    struct kv_gateway_request *request;
    struct kv_gateway_response response;
    struct buf body; /* with a NUL */
};

struct scene {
    struct world *w;
    struct site a, b;
};

static void on_response(void *arg, const struct kv_gateway_response *response)
{
    struct exchange *x = arg;
    assert_int_equal(x->response.status, 0);
    x->response = *response;
    buf_printf(&x->body, "%.*s", (int)response->body.n, response->body.n ? (const char *)response->body.p : "");
}

static void open_site(struct site *s, struct world *w, const char *node, bool read_only)
{
    const struct kv_gateway_config config = {
        "v", node, TOKEN, read_only, MEMORY, prng_u64(&w->f.rng), .respond = on_response};
    *s = (struct site){w, client(w, config.seed + 1, false), client(w, config.seed + 2, false),
                       kv_gateway_new(&w->f.clock, &config)};
    kv_gateway_attach(s->gateway, s->client, s->renewals);
}

static void close_site(struct site *s)
{
    kv_gateway_detach(s->gateway);
    kv_gateway_free(s->gateway);
    kv_client_free(s->client);
    kv_client_free(s->renewals);
}

static int32_t native(struct scene *s, struct kv_op op)
{
    struct sync sync = {0};
    struct kv_client *c = client(s->w, prng_u64(&s->w->f.rng), false);
    int32_t status = call(s->w, c, &sync, op);
    buf_free(&sync.data);
    kv_client_free(c);
    return status;
}

static int set_up(void **state)
{
    struct scene *s = *state = xcalloc(1, sizeof *s);
    s->w = world_new(1);
    assert_int_equal(native(s, kv_op_volume_create(FS_ROOT_INO, slice_str("v"), &(struct fs_volume){0}, 0, 0)), 0);
    open_site(&s->a, s->w, "a", false);
    open_site(&s->b, s->w, "b", false);
    return 0;
}

static int tear_down(void **state)
{
    struct scene *s = *state;
    close_site(&s->a);
    close_site(&s->b);
    world_free(s->w);
    free(s);
    return 0;
}

static void pass(struct scene *s, uint64_t ns) { fake_run(&s->w->f, ns); }

/* `line` is the method, a space and what follows /v1/. */
static void begin(struct site *s, struct exchange *x, const char *line, uint64_t length)
{
    const char *space = strchr(line, ' ');
    char *method = str_printf("%.*s", (int)(space - line), line), *target = str_printf("/v1/%s", space + 1);
    *x = (struct exchange){0};
    x->request = kv_gateway_begin(s->gateway, &(struct kv_gateway_head){method, target, TOKEN, "", length, "", ""}, x);
    free(method);
    free(target);
}

static void submit(struct site *s, struct exchange *x, const char *line, const char *body)
{
    begin(s, x, line, strlen(body));
    kv_gateway_feed(x->request, slice_str(body));
    kv_gateway_run(x->request);
}

static bool is_answered(void *arg) { return ((struct exchange *)arg)->response.status != 0; }

static void drop(struct exchange *x)
{
    kv_gateway_end(x->request);
    buf_free(&x->body);
}

/* Requires the response within that time, and ends the request. Returns the index. */
static uint64_t finish(struct site *s, struct exchange *x, uint64_t ns, unsigned status, const char *part)
{
    assert_true(fake_until(&s->w->f, is_answered, x, ns));
    if (x->response.status != status || !strstr((const char *)x->body.p, part))
        fail_msg("expected %u with '%s', but got %u %.200s", status, part, x->response.status, x->body.p);
    drop(x);
    return x->response.index;
}

static uint64_t ask(struct site *s, const char *line, const char *body, unsigned status, const char *part)
{
    struct exchange x;
    submit(s, &x, line, body);
    return finish(s, &x, S, status, part);
}

static void put(struct site *s, const char *key, const char *value)
{
    char *line = str_printf("PUT kv/%s", key);
    ask(s, line, value, 200, "true");
    free(line);
}

/* Starts a blocking query from the present index. `query` has a parameter. */
static void watch(struct site *s, struct exchange *x, const char *query)
{
    char *line = str_printf("GET kv/%s", query);
    submit(s, x, line, "");
    assert_true(fake_until(&s->w->f, is_answered, x, S));
    char *blocking = str_printf("%s&index=%llu", line, (unsigned long long)x->response.index);
    drop(x);
    submit(s, x, blocking, "");
    free(line);
    free(blocking);
}

/* Creates a session that holds the key, and returns its id, which the caller frees. */
static char *hold(struct site *s, const char *key, const char *session)
{
    struct exchange x;
    submit(s, &x, "PUT session/create", session);
    assert_true(fake_until(&s->w->f, is_answered, &x, S));
    char *id = str_printf("%.36s", x.body.p + strlen("{\"ID\":\"")),
         *line = str_printf("PUT kv/%s?acquire=%s", key, id);
    finish(s, &x, 0, 200, "ID");
    ask(s, line, "held", 200, "true");
    free(line);
    return id;
}

/* ---- tokens ---- */

static void test_every_request_needs_the_token(void **state)
{
    struct scene *s = *state;
    static const struct {
        struct kv_gateway_head head;
        unsigned status;
    } cases[] = {
        {{"GET", "/v1/agent/self", TOKEN, "", 0, "", ""}, 200},
        {{"GET", "/v1/agent/self", "", "bearer  " TOKEN, 0, "", ""}, 200},
        {{"GET", "/v1/agent/self?token=" TOKEN, "", "", 0, "", ""}, 200},
        {{"GET", "/v1/agent/self", "", "", 0, "", ""}, 403},
        {{"GET", "/v1/agent/self?token=", "", "Bearer ", 0, "", ""}, 403},
        {{"GET", "/v1/agent/self", "the-token", "", 0, "", ""}, 403},
        {{"GET", "/v1/agent/self", TOKEN TOKEN, "", 0, "", ""}, 403},
        {{"GET", "/v1/agent/self", "the-token-of-these-testz", "", 0, "", ""}, 403},
        {{"GET", "/v1/agent/self", "", "Basic " TOKEN, 0, "", ""}, 403},
        {{"GET", "/nothing", "", "", 0, "", ""}, 403},
        {{"PUT", "/v1/kv/a", "", "", MEMORY / 2, "", ""}, 403},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct exchange x = {0};
        x.request = kv_gateway_begin(s->a.gateway, &cases[i].head, &x);
        assert_int_equal(is_answered(&x), cases[i].status == 403);
        assert_int_equal(kv_gateway_has_token(x.request), cases[i].status != 403);
        assert_true(s->a.gateway->memory < KIB);
        kv_gateway_run(x.request);
        finish(&s->a, &x, 0, cases[i].status, "");
    }
}

static void test_a_read_only_gateway_changes_nothing(void **state)
{
    struct scene *s = *state;
    put(&s->a, "k", "v");
    close_site(&s->b);
    open_site(&s->b, s->w, "b", true);
    ask(&s->b, "DELETE kv/k", "", 403, "read-only");
    ask(&s->b, "PUT session/create", "", 403, "read-only");
    ask(&s->b, "PUT txn", "[{\"KV\": {\"Verb\": \"delete\", \"Key\": \"k\"}}]", 403, "read-only");
    ask(&s->b, "PUT txn", "[{\"KV\": {\"Verb\": \"get\", \"Key\": \"k\"}}]", 200, "\"Value\":\"dg==\"");
}

/* ---- waiters ---- */

static void test_a_change_wakes_only_its_waiters(void **state)
{
    struct scene *s = *state;
    static const char *const woken[] = {"d/ab?raw", "d/ab?recurse", "d/a?keys", "d/?keys", "d?recurse", "?keys"};
    static const char *const others[] = {"d/a?raw", "d/abc?keys", "d/ab/?keys", "e?raw"};
    struct exchange w[6], o[4];
    put(&s->a, "d/a", "1");
    put(&s->a, "d/abc", "1");
    put(&s->a, "e", "1");
    for (unsigned i = 0; i < 6; i++) watch(&s->b, &w[i], woken[i]);
    for (unsigned i = 0; i < 4; i++) watch(&s->b, &o[i], others[i]);
    pass(s, 10 * S);
    for (unsigned i = 0; i < 6; i++) assert_false(is_answered(&w[i]));
    assert_int_equal(native(s, op_put("v/d/ab", "d/ab")), 0);
    for (unsigned i = 0; i < 6; i++) finish(&s->b, &w[i], 50 * MS, 200, "d/ab");
    pass(s, 10 * S);
    for (unsigned i = 0; i < 4; i++) {
        assert_false(is_answered(&o[i]));
        drop(&o[i]);
    }
}

/* The change falls before, during and after the waiter's first read, and the start of the gateway's watch. */
static void test_no_change_is_missed(void **state)
{
    struct scene *s = *state;
    s->w->f.delay_max = 5 * MS;
    put(&s->a, "k", "first");
    for (unsigned round = 0; round < 300; round++) {
        struct exchange waiter, writer;
        char value[16];
        snprintf(value, sizeof value, "value %u", round);
        char *line = str_printf("GET kv/k?raw&index=%llu", (unsigned long long)ask(&s->a, "GET kv/k", "", 200, ""));
        if (round % 2) kv_gateway_detach(s->b.gateway);
        submit(&s->a, &writer, "PUT kv/k", value);
        pass(s, prng_below(&s->w->f.rng, 10 * MS));
        if (round % 2) kv_gateway_attach(s->b.gateway, s->b.client, s->b.renewals);
        submit(&s->b, &waiter, line, "");
        finish(&s->a, &writer, S, 200, "true");
        finish(&s->b, &waiter, 100 * MS, 200, value);
        free(line);
    }
}

static void test_an_event_may_overtake_a_read(void **state)
{
    struct scene *s = *state;
    struct exchange waiter;
    char *in_the_log = memset(xcalloc(1, KIB + 1), 'x', KIB);
    put(&s->a, "k", in_the_log);
    watch(&s->b, &waiter, "k?raw");
    s->w->c->payload_late = 100;
    s->w->c->late_delay = 500 * MS;
    pass(s, 100 * MS);
    put(&s->a, "k", "new");
    pass(s, 50 * MS);
    assert_false(is_answered(&waiter));
    finish(&s->b, &waiter, S, 200, "new");
    free(in_the_log);
}

static void test_a_change_between_two_watches_is_noticed(void **state)
{
    struct scene *s = *state;
    struct exchange waiter;
    watch(&s->b, &waiter, "k?raw");
    pass(s, 100 * MS);
    fake_freeze(s->b.client->conn, true);
    kv__readers_watch(s->b.gateway->readers, true);
    put(&s->a, "k", "new");
    pass(s, 100 * MS);
    assert_false(is_answered(&waiter));
    fake_freeze(s->b.client->conn, false);
    finish(&s->b, &waiter, 100 * MS, 200, "new");
}

static void test_a_read_does_not_share_an_earlier_one(void **state)
{
    struct scene *s = *state;
    struct exchange early, late;
    put(&s->a, "k", "old");
    put(&s->b, "other", "");
    pass(s, 100 * MS);
    s->w->c->lease = true;
    s->w->f.delay_min = s->w->f.delay_max = 200 * MS;
    submit(&s->b, &early, "GET kv/k?raw", "");
    pass(s, 300 * MS); /* The reply is on its way. */
    s->w->f.delay_min = s->w->f.delay_max = MS;
    put(&s->a, "k", "new");
    submit(&s->b, &late, "GET kv/k?raw", "");
    assert_false(is_answered(&early));
    finish(&s->b, &early, S, 200, "old");
    finish(&s->b, &late, S, 200, "new");
}

static void test_the_end_of_a_wait(void **state)
{
    struct scene *s = *state;
    struct exchange x;
    put(&s->a, "k", "v");
    watch(&s->a, &x, "k?raw&wait=20s");
    pass(s, 19900 * MS);
    assert_false(is_answered(&x));
    finish(&s->a, &x, 200 * MS, 200, "v");

    submit(&s->a, &x, "GET kv/k?raw&index=1000000000000", "");
    pass(s, 900 * MS);
    assert_false(is_answered(&x));
    finish(&s->a, &x, 200 * MS, 200, "v");
}

static void test_waiters_learn_that_the_volume_is_gone(void **state)
{
    struct scene *s = *state;
    struct exchange x;
    watch(&s->a, &x, "k?raw");
    pass(s, S);
    assert_int_equal(native(s, (struct kv_op){.code = KV_VOLUME_DELETE, .ino = FS_ROOT_INO, .name = slice_str("v")}),
                     0);
    finish(&s->a, &x, 2 * S, 500, "/v: the volume has been deleted");
}

/* Puts PREFIX0-0, PREFIX0-1 and so on. */
static void put_hundreds(struct site *s, const char *prefix, unsigned hundreds)
{
    for (unsigned group = 0; group < hundreds; group++) {
        struct buf txn = {0};
        for (unsigned n = 0; n < 100; n++)
            buf_printf(&txn, "%c{\"KV\": {\"Verb\": \"set\", \"Key\": \"%s%u-%u\"}}", n ? ',' : '[', prefix, group, n);
        buf_printf(&txn, "]");
        ask(s, "PUT txn", (const char *)txn.p, 200, "");
        buf_free(&txn);
    }
}

static void test_a_listing_skips_keys_but_not_their_changes(void **state)
{
    struct scene *s = *state;
    static const char names[] = "[\"app/data/\",\"app/data0\"]";
    struct exchange x;
    put_hundreds(&s->a, "app/data/", 3);
    put(&s->a, "app/data0", "");
    watch(&s->b, &x, "app/?keys&separator=/");
    put(&s->a, "other", "");
    pass(s, 2 * S);
    assert_false(is_answered(&x));
    put(&s->a, "app/data/2-99", "changed");
    uint64_t index = finish(&s->b, &x, 50 * MS, 200, names);
    put(&s->a, "other", "changed");
    assert_int_equal(ask(&s->b, "GET kv/app/?keys&separator=/", "", 200, names), index);

    /* A new gateway has no event of this change. Its index is too high only because it has skipped the key. */
    close_site(&s->b);
    put(&s->a, "app/data/2-99", "again");
    put(&s->a, "other", "again");
    open_site(&s->b, s->w, "b", false);
    pass(s, 2 * S);
    index = ask(&s->b, "GET kv/app/?keys", "", 200, "2-99");
    assert_true(ask(&s->b, "GET kv/app/?keys&separator=/", "", 200, names) > index);
}

static void test_a_long_listing_lets_other_reads_pass(void **state)
{
    struct scene *s = *state;
    struct exchange all, one;
    put_hundreds(&s->a, "k", 60);
    submit(&s->a, &all, "GET kv/?keys", "");
    submit(&s->a, &one, "GET kv/k0-0", "");
    s->w->f.delay_min = s->w->f.delay_max;
    finish(&s->a, &one, S, 200, "k0-0");
    assert_false(is_answered(&all));
    finish(&s->a, &all, S, 200, "\"k9-98\",\"k9-99\"]");
}

static void test_an_equal_put_wakes_no_waiter(void **state)
{
    struct scene *s = *state;
    static const size_t sizes[] = {FS_INLINE_MAX + 1, 2000, (size_t)KV_ENTRY_COMPARED_MAX};
    struct exchange x;
    for (unsigned round = 0; round < 6; round++) {
        size_t size = sizes[round / 2];
        char *value = memset(xcalloc(1, size + 1), 'x', size);
        s->w->c->payload_late = round % 2 * 100;
        assert_int_equal(native(s, op_put("v/k", value)), 0);
        watch(&s->b, &x, "k?raw");
        put(&s->a, "k", value);
        pass(s, S);
        assert_false(is_answered(&x));
        value[size - 1] = 'y';
        put(&s->a, "k", value);
        finish(&s->b, &x, S, 200, "xy");
        put(&s->a, "k?flags=3", value);
        ask(&s->a, "PUT txn", "[{\"KV\": {\"Verb\": \"check-session\", \"Key\": \"k\"}}]", 200, "\"Flags\":3");
        free(value);
        ask(&s->a, "DELETE kv/k", "", 200, "true");
    }
}

/* ---- routes ---- */

static void test_the_smaller_routes_and_parameters(void **state)
{
    struct scene *s = *state;
    char *id = hold(&s->a, "a%22,[b%5C", "{\"Checks\": []}");
    ask(&s->b, "GET session/node/A", "", 200, id);
    ask(&s->b, "GET session/node/b?pretty", "", 200, "[]\n");
    ask(&s->b, "GET session/node/", "", 400, "NodeName");
    ask(&s->b, "GET session/list?pretty", "", 200, ",\n        \"NodeChecks\": [],\n");
    ask(&s->b, "GET kv/?keys&pretty", "", 200, "[\n    \"a\\\",[b\\\\\"\n]\n");
    for (unsigned node = 1; node <= 3; node++) ask(&s->b, "GET status/peers", "", 200, ADDR[node]);
    static const char get[] = "[{\"KV\": {\"Verb\": \"get-or-empty\", \"Key\": \"k\"}}]";
    ask(&s->b, "PUT txn", get, 200, "\"Key\":\"k\",\"Flags\":0,\"Value\":null,\"CreateIndex\":0,");
    put(&s->a, "k", "v");
    ask(&s->b, "PUT txn", get, 200, "\"Value\":\"dg==\"");
    free(id);
}

/* ---- outages ---- */

static void test_requests_outlast_an_election(void **state)
{
    struct scene *s = *state;
    struct exchange waiter, writer;
    watch(&s->b, &waiter, "k?raw");
    down(s->w, 1);
    fake_lead(s->w->c, 0, 0, 0);
    submit(&s->a, &writer, "PUT kv/k", "v");
    pass(s, 3 * S);
    fake_lead(s->w->c, 2, 0, 0);
    finish(&s->a, &writer, S, 200, "true");
    finish(&s->b, &waiter, S, 200, "v");
}

static void test_silence_fails_all_requests(void **state)
{
    struct scene *s = *state;
    struct exchange waiter, writer, late;
    put(&s->a, "k", "v");
    watch(&s->a, &waiter, "k?raw");
    for (unsigned id = 1; id <= 3; id++) fake_freeze_addr(&s->w->f, ADDR[id], true);
    submit(&s->a, &writer, "PUT kv/other", "v");
    pass(s, 4900 * MS);
    assert_false(is_answered(&waiter) || is_answered(&writer));
    finish(&s->a, &waiter, 200 * MS, 500, "No cluster leader");
    finish(&s->a, &writer, 0, 500, "may or may not have happened");
    submit(&s->a, &late, "GET kv/k", "");
    finish(&s->a, &late, 700 * MS, 500, "No cluster leader");
    for (unsigned id = 1; id <= 3; id++) fake_freeze_addr(&s->w->f, ADDR[id], false);
    pass(s, 2 * S);
    watch(&s->a, &waiter, "k?raw");
    pass(s, 10 * S);
    put(&s->b, "k", "again");
    finish(&s->a, &waiter, 100 * MS, 200, "again");
}

static void test_a_renewal_fails_in_time_if_nothing_commits(void **state)
{
    struct scene *s = *state;
    struct exchange x;
    char *id = hold(&s->a, "lock", "{\"TTL\": \"10s\"}"), *renew = str_printf("PUT session/renew/%s", id);
    ask(&s->a, renew, "", 200, id);
    s->w->c->lease = s->w->c->stalled = true;
    submit(&s->a, &x, renew, "");
    finish(&s->a, &x, 8 * S, 500, "not answered in time");
    s->w->c->stalled = false;
    free(id);
    free(renew);
}

/* ---- sessions ---- */

static void test_another_gateway_ends_a_session_after_twice_its_ttl(void **state)
{
    struct scene *s = *state;
    struct exchange waiter;
    char *id = hold(&s->a, "lock", "{\"TTL\": \"10s\", \"Behavior\": \"delete\"}");
    char *renew = str_printf("PUT session/renew/%s", id);
    watch(&s->b, &waiter, "lock?raw");
    pass(s, 15 * S);
    ask(&s->a, renew, "", 200, id);
    kv_gateway_detach(s->a.gateway);
    pass(s, 19900 * MS);
    assert_false(is_answered(&waiter));
    finish(&s->b, &waiter, 2500 * MS, 404, "");
    ask(&s->b, renew, "", 404, "not found");
    kv_gateway_attach(s->a.gateway, s->a.client, s->a.renewals);
    free(id);
    free(renew);
}

static void test_a_session_without_a_ttl_lives_as_long_as_its_machine(void **state)
{
    struct scene *s = *state;
    struct exchange waiter;
    free(hold(&s->a, "lock", "{\"Behavior\": \"delete\"}"));
    watch(&s->b, &waiter, "lock?raw&wait=10m");
    close_site(&s->a);
    pass(s, 30 * S);
    open_site(&s->a, s->w, "a", false);
    pass(s, 200 * S);
    close_site(&s->a);
    open_site(&s->a, s->w, "another machine", false);
    pass(s, 60 * S);
    assert_false(is_answered(&waiter));
    finish(&s->b, &waiter, 10 * S, 404, "");
}

static void test_the_delay_of_a_deleted_lock_starts_by_itself(void **state)
{
    struct scene *s = *state;
    free(hold(&s->a, "lock", "{\"TTL\": \"1h\"}"));
    assert_int_equal(native(s, (struct kv_op){.code = KV_DELETE, .name = slice_str("v/lock")}), 0);
    pass(s, KV_LOCK_DELAY_NS + 2 * S);
    free(hold(&s->b, "lock", ""));
}

static void test_a_machine_of_the_same_name_renews_no_session(void **state)
{
    struct scene *s = *state;
    close_site(&s->b);
    open_site(&s->b, s->w, "a", false);
    s->b.gateway->config.machine = 2;
    free(hold(&s->a, "dead", "{\"Behavior\": \"delete\"}"));
    free(hold(&s->b, "alive", "{\"Behavior\": \"delete\"}"));
    kv_gateway_detach(s->a.gateway);
    pass(s, 80 * S);
    ask(&s->b, "GET kv/?keys", "", 200, "[\"alive\"]");
    kv_gateway_attach(s->a.gateway, s->a.client, s->a.renewals);
}

static void test_a_machine_that_returns_late_revives_no_session(void **state)
{
    struct scene *s = *state;
    free(hold(&s->a, "lock", "{\"Behavior\": \"delete\"}"));
    close_site(&s->a);
    close_site(&s->b);
    pass(s, 100 * S);
    open_site(&s->b, s->w, "b", true);
    ask(&s->b, "GET kv/lock?raw", "", 200, "held");
    open_site(&s->a, s->w, "a", false);
    pass(s, 3 * S);
    ask(&s->b, "GET kv/lock?raw", "", 404, "");
}

/* ---- memory ---- */

static void test_large_bodies_share_a_budget(void **state)
{
    struct scene *s = *state;
    struct exchange first, second, readers[50];
    char *value = memset(xcalloc(1, MEMORY / 3 + 1), 'x', MEMORY / 3);
    put(&s->a, "big/1", value);
    put(&s->a, "big/2", value);
    ask(&s->a, "GET kv/big/?recurse", "", 413, "too large");
    ask(&s->a, "GET kv/big/?keys", "", 200, "[\"big/1\",\"big/2\"]");

    begin(&s->a, &first, "PUT kv/k", MEMORY);
    begin(&s->a, &second, "PUT kv/k", MEMORY / 8);
    finish(&s->a, &second, 0, 429, "try again");
    ask(&s->a, "GET kv/big/1", "", 429, "try again");
    free(hold(&s->a, "small", ""));
    assert_false(is_answered(&first));
    drop(&first);

    for (unsigned i = 0; i < 50; i++) submit(&s->a, &readers[i], "GET kv/big/1?raw", "");
    pass(s, S);
    assert_int_equal(s->a.gateway->memory, MEMORY / 3);
    for (unsigned i = 0; i < 50; i++) finish(&s->a, &readers[i], 0, 200, value);

    begin(&s->a, &first, "PUT kv/k", KV_DATA_MAX + 1);
    finish(&s->a, &first, 0, 413, "too large");
    assert_int_equal(s->a.gateway->memory, 0);
    free(value);
}

static void test_requests_may_end_at_any_moment(void **state)
{
    struct scene *s = *state;
    static const char *const lines[] = {"PUT kv/k",
                                        "GET kv/k",
                                        "GET kv/?recurse&index=1",
                                        "PUT session/create",
                                        "GET session/list?index=1",
                                        "DELETE kv/?recurse",
                                        "GET status/leader"};
    struct prng *rng = &s->w->f.rng;
    struct exchange slots[8] = {0};
    for (unsigned step = 0; step < 2000; step++) {
        struct exchange *x = &slots[prng_below(rng, 8)];
        if (is_answered(x)) assert_true(x->response.status == 200 || x->response.status == 404);
        if (x->request) drop(x);
        submit(&s->a, x, lines[prng_below(rng, sizeof lines / sizeof *lines)], "");
        pass(s, prng_below(rng, MS));
    }
    for (unsigned i = 0; i < 8; i++) drop(&slots[i]);
    assert_int_equal(s->a.gateway->memory, 0);
    put(&s->a, "k", "v");
}

#define SCENE(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        SCENE(test_every_request_needs_the_token),
        SCENE(test_a_read_only_gateway_changes_nothing),
        SCENE(test_a_change_wakes_only_its_waiters),
        SCENE(test_no_change_is_missed),
        SCENE(test_an_event_may_overtake_a_read),
        SCENE(test_a_change_between_two_watches_is_noticed),
        SCENE(test_a_read_does_not_share_an_earlier_one),
        SCENE(test_the_end_of_a_wait),
        SCENE(test_waiters_learn_that_the_volume_is_gone),
        SCENE(test_a_listing_skips_keys_but_not_their_changes),
        SCENE(test_a_long_listing_lets_other_reads_pass),
        SCENE(test_an_equal_put_wakes_no_waiter),
        SCENE(test_the_smaller_routes_and_parameters),
        SCENE(test_the_delay_of_a_deleted_lock_starts_by_itself),
        SCENE(test_requests_outlast_an_election),
        SCENE(test_silence_fails_all_requests),
        SCENE(test_a_renewal_fails_in_time_if_nothing_commits),
        SCENE(test_another_gateway_ends_a_session_after_twice_its_ttl),
        SCENE(test_a_session_without_a_ttl_lives_as_long_as_its_machine),
        SCENE(test_a_machine_of_the_same_name_renews_no_session),
        SCENE(test_a_machine_that_returns_late_revives_no_session),
        SCENE(test_large_bodies_share_a_budget),
        SCENE(test_requests_may_end_at_any_moment),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
