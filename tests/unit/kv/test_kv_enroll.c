/* Join tokens: each works once, also across a change of leader, and only an admin gets one. The CA is a fake. */
#include "world.h"

#include "kv/server/identities/enroll.h"

static struct world *w;

struct fake_authority {
    struct authority base;
    authority_accept_fn *accept;
    void *arg;
};
static struct fake_authority authorities[4];

/* The next connection uses this token, or else has this role. */
static const struct token_grant *next_grant;
static enum role next_role;
static char next_origin[IDENTITY_SERIAL_MAX + 1];

static void listen_for_tokens(struct authority *base, authority_accept_fn *accept, void *arg)
{
    struct fake_authority *a = container_of(base, struct fake_authority, base);
    a->accept = accept;
    a->arg = arg;
}

static void mint(struct authority *a, struct token *token)
{
    static uint8_t count;
    token->grant.id[0] = ++count;
}

static int issue(struct authority *a, const struct identity *subject, struct slice request, struct buf *pem)
{
    put_bytes(pem, slice_str(identity_role_name(subject->role)));
    return 0;
}

static void share(struct authority *a, struct buf *pem) { put_bytes(pem, slice_str("the CA key")); }

static void accept_next(void *server, struct conn *conn)
{
    struct fake_authority *a = &authorities[((struct kv_server *)server)->config.node.id];
    conn->identity.role = next_role;
    memcpy(conn->identity.origin.serial, next_origin, sizeof next_origin);
    if (next_grant)
        a->accept(a->arg, conn, next_grant);
    else
        kv__serve_accept(server, conn);
}

static int setup(void **state)
{
    w = world_new(1);
    next_origin[0] = '\0';
    for (unsigned id = 1; id <= 3; id++) {
        authorities[id].base = (struct authority){listen_for_tokens, mint, issue, .share = share};
        kv_server_use_authority(w->servers[id], &authorities[id].base);
        fake_listener(&w->f, ADDR[id])->accept = accept_next;
    }
    fake_run(&w->f, 2 * S);
    return 0;
}

static struct attempt {
    struct kv_status_call call;
    struct kv_enroll_reply reply;
    struct buf bytes;
} attempts[2];

static int teardown(void **state)
{
    fake_run(&w->f, S);
    assert_replicas_equal(w);
    world_free(w);
    for (unsigned i = 0; i < 2; i++) buf_free(&attempts[i].bytes);
    return 0;
}

static void replied(struct kv_status_call *call, int err, struct slice bytes)
{
    struct attempt *a = call->arg;
    put_bytes(&a->bytes, bytes);
    a->reply.status = err;
    if (!err) assert_int_equal(kv_enroll_reply_decode(buf_slice(&a->bytes), &a->reply), 0);
}

static void send_request(struct attempt *a, unsigned node, const struct kv_enroll_request *request)
{
    struct buf bytes = {0};
    buf_free(&a->bytes);
    *a = (struct attempt){.call = {.done = replied, .arg = a}, .reply.status = -EINPROGRESS};
    memcpy(a->call.addr, ADDR[node], strlen(ADDR[node]) + 1);
    kv_enroll_request_encode(request, &bytes);
    kv_enroll(&w->f.net, &w->f.clock, &a->call, buf_slice(&bytes));
    buf_free(&bytes);
}

static int ask(unsigned node, const struct token_grant *grant, struct kv_enroll_request request)
{
    next_grant = grant;
    send_request(&attempts[0], node, &request);
    fake_run(&w->f, S);
    return attempts[0].reply.status;
}

static int64_t now(void) { return kv__enroll_now(w->servers[1]); }

static struct token_grant grant_of(uint8_t id, enum role role)
{
    return (struct token_grant){.id = {1, id}, .role = role, .expires = now() + 30};
}

static struct kv_enroll_request join_as(uint8_t machine)
{
    struct slice any = slice_str("request");
    return (struct kv_enroll_request){.kind = KV_ENROLL_JOIN,
                                      .seconds = now(),
                                      .name = "machine",
                                      .nonce = {machine},
                                      .member.addr = "new:7100",
                                      .requests = {any, any, any}};
}

static void a_token_admits_one_machine(void **state)
{
    struct token_grant first = grant_of(1, ROLE_NODE), second = grant_of(2, ROLE_NODE);
    struct kv_enroll_request one = join_as(1), other = join_as(2);
    next_grant = &first;
    send_request(&attempts[0], 1, &one);
    send_request(&attempts[1], 1, &other);
    fake_run(&w->f, S);
    bool one_won = attempts[0].reply.status == 0;
    assert_int_equal(attempts[!one_won].reply.status, 0);
    assert_int_equal(attempts[one_won].reply.status, -EALREADY);
    assert_int_equal(attempts[one_won].reply.data.n, 0);

    fake_lead(w->c, 2, 0, 0);
    fake_run(&w->f, S);
    assert_int_equal(ask(1, &first, one), QE_NOT_LEADER);
    assert_string_equal(attempts[0].reply.member.addr, ADDR[2]);
    assert_int_equal(ask(2, &first, one_won ? other : one), -EALREADY);
    assert_int_equal(ask(2, &first, one_won ? one : other), 0);
    assert_int_equal(attempts[0].reply.member.id, 4);
    assert_true(slice_eq(attempts[0].reply.data, slice_str("the CA key")));
    assert_int_equal(ask(2, &second, join_as(3)), 0);
    assert_int_equal(attempts[0].reply.member.id, 5); /* Node 4 is not a member yet, but its id is taken. */
}

static void a_refusal_does_not_spend_the_token(void **state)
{
    struct token_grant grant = grant_of(1, ROLE_NODE), expired = grant;
    struct kv_enroll_request ahead = join_as(1), behind = ahead, taken = ahead;
    expired.expires = now() - 1;
    ahead.seconds = INT64_MAX;
    behind.seconds -= 2L * KV_ENROLL_SKEW_S;
    memcpy(taken.member.addr, ADDR[3], strlen(ADDR[3]) + 1);
    assert_int_equal(ask(1, &grant, ahead), -ETIME);
    assert_int_equal(ask(1, &grant, behind), -ETIME);
    assert_int_equal(ask(1, &grant, taken), -EADDRINUSE);
    assert_int_equal(ask(1, &expired, join_as(1)), -EKEYEXPIRED);
    assert_int_equal(ask(1, &grant, join_as(2)), 0);
}

static void a_token_grants_only_its_role(void **state)
{
    struct token_grant grant = grant_of(1, ROLE_READ_ONLY);
    struct kv_enroll_request request = join_as(1);
    request.role = ROLE_NODE;
    assert_int_equal(ask(1, &grant, request), 0);
    assert_true(slice_eq(attempts[0].reply.certificates[0], slice_str("read-only")));
    assert_int_equal(attempts[0].reply.certificates[1].n + attempts[0].reply.certificates[2].n, 0);
    assert_int_equal(attempts[0].reply.data.n, 0);
    assert_int_equal(attempts[0].reply.member.id, 0);
    request = (struct kv_enroll_request){.kind = KV_ENROLL_TOKEN, .role = ROLE_NODE, .seconds = 60};
    assert_int_equal(ask(1, &grant, request), -ECONNRESET);
}

static void only_an_admin_creates_tokens(void **state)
{
    struct kv_enroll_request request = {.kind = KV_ENROLL_TOKEN, .role = ROLE_NODE, .seconds = 60};
    for (next_role = ROLE_READ_ONLY; next_role <= ROLE_NODE; next_role++)
        assert_int_equal(ask(1, NULL, request), next_role == ROLE_ADMIN ? 0 : -EACCES);
    next_role = ROLE_ADMIN;
    assert_int_equal(ask(2, NULL, request), QE_NOT_LEADER);
    assert_int_equal(attempts[0].reply.data.n, 0);
    assert_int_equal(ask(1, NULL, join_as(1)), QE_FRAME);
    request.seconds = INT64_MAX;
    assert_int_equal(ask(1, NULL, request), -EINVAL);
}

static int revoke_as(const struct token_grant *own, enum role role, const struct token_grant *target)
{
    struct kv_enroll_request request = {.kind = KV_ENROLL_REVOKE_MACHINE};
    memcpy(request.id, target->id, sizeof request.id);
    next_role = role;
    token_serial(own->id, role, next_origin);
    return ask(1, NULL, request);
}

static void a_mount_revokes_only_a_machine_that_has_nothing_else(void **state)
{
    struct token_grant writer = grant_of(1, ROLE_READ_WRITE), other = grant_of(2, ROLE_READ_WRITE);
    struct token_grant node = grant_of(3, ROLE_NODE);
    assert_int_equal(ask(1, &writer, join_as(1)), 0);
    assert_int_equal(ask(1, &other, join_as(2)), 0);
    assert_int_equal(ask(1, &node, join_as(3)), 0);
    assert_int_equal(revoke_as(&writer, ROLE_READ_WRITE, &other), -EACCES);
    assert_int_equal(revoke_as(&node, ROLE_READ_WRITE, &node), -EACCES);
    assert_int_equal(revoke_as(&writer, ROLE_READ_WRITE, &writer), 0);
    assert_int_equal(ask(1, &writer, join_as(1)), -EKEYREVOKED);
}

static void a_join_loses_against_an_earlier_revocation_in_the_same_batch(void **state)
{
    struct token_grant grant = grant_of(1, ROLE_NODE);
    struct kv_enroll_request revocation = {.kind = KV_ENROLL_REVOKE_TOKEN}, join = join_as(1);
    memcpy(revocation.id, grant.id, sizeof grant.id);
    w->c->stalled = true;
    next_role = ROLE_ADMIN;
    next_grant = NULL;
    send_request(&attempts[1], 1, &revocation);
    fake_run(&w->f, 100 * MS);
    next_grant = &grant;
    send_request(&attempts[0], 1, &join);
    fake_run(&w->f, 100 * MS);
    assert_int_equal(attempts[0].reply.status, -EINPROGRESS);
    assert_int_equal(attempts[1].reply.status, -EINPROGRESS);
    w->c->stalled = false;
    fake_run(&w->f, S);
    assert_int_equal(attempts[1].reply.status, 0);
    assert_int_equal(attempts[0].reply.status, -ECANCELED);
    assert_int_equal(attempts[0].reply.data.n, 0);
}

static void truncated_messages_are_refused(void **state)
{
    struct buf request = {0}, reply = {0};
    struct kv_enroll_request whole = join_as(1), decoded;
    struct kv_enroll_reply replied_with = {.nmembers = 2, .data = slice_str("data")};
    kv_enroll_request_encode(&whole, &request);
    kv_enroll_reply_encode(&replied_with, &reply);
    for (size_t n = 0; n < request.n; n++)
        assert_int_equal(kv_enroll_request_decode(slice_of(request.p, n), &decoded), QE_FRAME);
    for (size_t n = 0; n < reply.n; n++)
        assert_int_equal(kv_enroll_reply_decode(slice_of(reply.p, n), &replied_with), QE_FRAME);
    buf_free(&request);
    buf_free(&reply);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(a_token_admits_one_machine),
        TEST(a_refusal_does_not_spend_the_token),
        TEST(a_token_grants_only_its_role),
        TEST(only_an_admin_creates_tokens),
        TEST(truncated_messages_are_refused),
        TEST(a_mount_revokes_only_a_machine_that_has_nothing_else),
        TEST(a_join_loses_against_an_earlier_revocation_in_the_same_batch),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
