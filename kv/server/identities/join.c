/* join.c - admits a machine that presents a token.
 *
 * Its connection has no identity and never reaches serve.c. The leader checks the request, records the token through
 * the log, and signs the certificates once the record is applied. The record holds the machine's nonce, so the machine
 * that used a token can ask again after an interruption, and no other one can. */
#include <stdio.h>
#include <stdlib.h>

#include "kv/server/identities/enroll.h"
#include "kv/server/cluster/upgrade.h"
#include "kv/store/identities/tokens.h"
#include "base/address.h"
#include "kv/store/standbys/standby_exec.h"

#define CONNECTIONS_MAX 64

struct join {
    struct list link;
    struct kv_server *server;
    struct conn *conn;
    struct token_grant grant;
    struct buf payload; /* `request` borrows from it */
    struct kv_enroll_request request;
    struct kv_enroll_reply reply;
    uint64_t term; /* in which the record was proposed */
    struct timer poll;
    struct conn *relay; /* to the leader, or NULL */
    bool relayed;       /* `conn` leads to a follower */
};

static void send_reply(struct join *j, int status)
{
    struct buf out = {0};
    j->reply.status = status;
    kv__enroll_reply(j->server, &j->reply, &out);
    conn_send(j->conn, KV_FRAME_ENROLL_RESP, &(struct slice){out.p, out.n}, 1);
    buf_free(&out);
}

static int sign_requests(struct join *j, const char *name, struct buf certificates[TOKEN_IDENTITIES_MAX])
{
    struct authority *authority = j->server->joins->authority;
    enum role roles[TOKEN_IDENTITIES_MAX];
    int err = 0;
    for (unsigned i = 0, n = token_identities(j->grant.role, roles); i < n && !err; i++) {
        struct identity subject = {.role = roles[i]};
        memcpy(subject.name, name, sizeof subject.name);
        token_serial(j->grant.id, roles[i], subject.serial);
        memcpy(subject.origin.machine, j->grant.id, sizeof j->grant.id);
        memcpy(subject.volume, j->grant.volume, sizeof subject.volume);
        struct slice request = j->request.requests[i];
        if (request.n) err = authority->issue(authority, &subject, request, &certificates[i]);
    }
    return err;
}

static void admit(struct join *j, const struct kv_machine *machine)
{
    struct buf certificates[TOKEN_IDENTITIES_MAX] = {0}, ca = {0};
    int err = sign_requests(j, machine->name, certificates);
    if (!err) {
        if (j->grant.role == ROLE_NODE) j->server->joins->authority->share(j->server->joins->authority, &ca);
        for (unsigned i = 0; i < TOKEN_IDENTITIES_MAX; i++) j->reply.certificates[i] = buf_slice(&certificates[i]);
        j->reply.data = buf_slice(&ca);
        j->reply.member = j->request.member;
        j->reply.member.id = machine->node;
        trace_info(j->server->trace, "audit: %s at %s joined with the role %s", machine->name, j->conn->peer,
                   identity_role_name(j->grant.role));
    }
    send_reply(j, err);
    for (unsigned i = 0; i < TOKEN_IDENTITIES_MAX; i++) buf_free(&certificates[i]);
    buf_free(&ca);
}

static bool same_nonce(const struct join *j, const struct kv_machine *machine)
{
    uint8_t difference = 0; /* in constant time */
    for (size_t i = 0; i < sizeof machine->nonce; i++) difference |= machine->nonce[i] ^ j->request.nonce[i];
    return difference == 0;
}

static void await_record(struct timer *t)
{
    struct join *j = t->arg;
    struct kv_server *s = j->server;
    struct kv_machine machine;
    bool recorded = kv__token_user(s->store, j->grant.id, &machine);
    int verdict = kv__token_verdict(s->store, j->grant.id);
    if (verdict)
        send_reply(j, verdict);
    else if (recorded && same_nonce(j, &machine))
        admit(j, &machine);
    else if (recorded)
        send_reply(j, -EALREADY);
    else if (!s->leading || s->term != j->term)
        send_reply(j, QE_NOT_LEADER);
    else
        clock_arm(s->clock, t, clock_now(s->clock) + KV_ENROLL_POLL_NS);
}

/* Completes an address that has no host with the one that the request came from. */
static void complete_address(struct join *j)
{
    struct address wanted, peer;
    char *addr = j->request.member.addr;
    if (addr[0] == ':' && address_parse(addr, &wanted) && address_parse(j->conn->peer, &peer))
        address_format(peer.host, wanted.port, addr, ADDR_MAX);
}

static bool has_replaced(const struct join *j, uint64_t node)
{
    struct kv_machine machine;
    return j->grant.replaces && kv__machine_of_node(j->server->store, node, &machine) &&
           machine.replaces == j->grant.replaces;
}

/* Refuses a node that could not be added, before its token is spent. Sets machine->node to the lowest possible id. The
 * member that the node replaces makes way for it. */
static int place_node(struct join *j, struct kv_machine *machine)
{
    struct raft_member members[RAFT_PEERS_MAX];
    const struct raft_member *old = NULL, *successor = NULL;
    uint32_t n = node_members(j->server->node, members);
    machine->node = j->request.member.id;
    if (machine->node) return 0;
    for (const struct raft_member *m = members; m < members + n; m++) {
        machine->node = max_u64(machine->node, m->id + 1);
        if (m->id == j->grant.replaces) old = m;
        if (has_replaced(j, m->id)) successor = m;
        if (m == old || strcmp(m->addr, j->request.member.addr) != 0) continue;
        j->reply.member = *m;
        return -EADDRINUSE;
    }
    if (old) return 0;
    if (successor) j->reply.member = *successor;
    return successor ? -EEXIST : n == RAFT_PEERS_MAX ? -EMLINK : 0;
}

static int propose_record(struct join *j)
{
    struct kv_machine machine = {.role = j->grant.role, .replaces = j->grant.replaces};
    struct buf value = {0};
    machine.joined_ms = kv__enroll_now_ms(j->server);
    int err = j->grant.role == ROLE_NODE ? place_node(j, &machine) : 0;
    if (err) return err;
    memcpy(machine.id, j->grant.id, sizeof machine.id);
    memcpy(machine.nonce, j->request.nonce, sizeof machine.nonce);
    memcpy(machine.name, j->request.name, sizeof machine.name);
    struct kv_op op = kv__join_op(&machine, &value);
    kv__propose_own(j->server, &op);
    buf_free(&value);
    return 0;
}

/* The clocks come first, because a wrong clock would also make a new token look expired. */
static int begin(struct join *j)
{
    struct kv_server *s = j->server;
    struct kv_machine machine;
    int64_t now = kv__enroll_now(s);
    if (!kv__enroll_leads(s)) return QE_NOT_LEADER;
    if (!identity_name_valid(j->request.name)) return -EINVAL;
    if (j->request.seconds < now - KV_ENROLL_SKEW_S || j->request.seconds > now + KV_ENROLL_SKEW_S) return -ETIME;
    bool recorded = kv__token_user(s->store, j->grant.id, &machine);
    if (recorded && !same_nonce(j, &machine)) return -EALREADY;
    if (now > j->grant.expires) return -EKEYEXPIRED;
    int verdict = kv__token_verdict(s->store, j->grant.id);
    if (verdict) return verdict;
    j->term = s->term;
    complete_address(j);
    return recorded ? 0 : propose_record(j);
}

/* A request without a name spends no token. */
static void refuse_with_cluster_id(struct join *j)
{
    struct node_status status;
    uint8_t id[sizeof status.cluster_id];
    node_status(j->server->node, &status);
    store_u64(id, status.cluster_id);
    j->reply.data = slice_of(id, sizeof id);
    send_reply(j, -EINVAL);
    j->reply.data = (struct slice){0};
}

/* ---- relaying ---- */

/* Another site may reach only one node, so a follower passes its request on. */
static bool is_for_other_site(const struct kv_server *s, const struct token_grant *grant)
{
    const struct kv_site_state state = kv__site_state(s->store);
    bool known = state.role != KV_SITE_PRIMARY && memcmp(state.pusher, grant->id, sizeof grant->id) == 0;
    for (struct kv_standby standby = {0}; !known && kv__standby_next(s->store, &standby);)
        known = memcmp(standby.machine, grant->id, sizeof grant->id) == 0;
    return known && grant->role == ROLE_READ_ONLY;
}

static void end_relay(struct join *j)
{
    if (!j->relay) return;
    j->relay->arg = NULL;
    conn_close(j->relay);
    j->relay = NULL;
}

static void on_relay_open(struct conn *conn)
{
    const struct join *j = conn->arg;
    struct buf grant = {0};
    if (!j) return;
    token_grant_encode(&j->grant, &grant);
    conn_send(conn, KV_FRAME_JOIN_RELAY, (struct slice[]){buf_slice(&grant), buf_slice(&j->payload)}, 2);
    buf_free(&grant);
}

static void on_relay_frame(struct conn *conn, uint8_t type, struct slice payload)
{
    struct join *j = conn->arg;
    if (!j || type != KV_FRAME_ENROLL_RESP) return;
    conn_send(j->conn, type, &payload, 1);
    end_relay(j);
}

static void on_relay_closed(struct conn *conn, int err)
{
    struct join *j = conn->arg;
    if (!j) return;
    j->relay = NULL;
    send_reply(j, QE_NOT_LEADER);
}

static bool start_relay(struct join *j)
{
    static const struct conn_cb callbacks = {.open = on_relay_open, .frame = on_relay_frame, .closed = on_relay_closed};
    struct kv_server *s = j->server;
    struct raft_member leader;
    if (j->relayed || s->leading || !is_for_other_site(s, &j->grant) || !node_member(s->node, s->leader, &leader))
        return false;
    j->relay = net_dial(s->net, leader.addr, &callbacks, j);
    return true;
}

/* ---- connections ---- */

static void forget(struct join *j)
{
    j->conn->arg = NULL;
    end_relay(j);
    clock_disarm(j->server->clock, &j->poll);
    list_remove(&j->link);
    j->server->joins->count--;
    buf_free(&j->payload);
    free(j);
}

static void hang_up(struct join *j)
{
    struct conn *conn = j->conn;
    forget(j);
    conn_close(conn);
}

static void on_frame(struct conn *conn, uint8_t type, struct slice payload)
{
    struct join *j = conn->arg;
    if (!j) return;
    bool first = j->payload.n == 0;
    if (first) put_bytes(&j->payload, payload);
    if (!first || type != KV_FRAME_ENROLL || kv_enroll_request_decode(buf_slice(&j->payload), &j->request) ||
        j->request.kind != KV_ENROLL_JOIN) {
        hang_up(j);
        return;
    }
    int err = begin(j);
    if (err == QE_NOT_LEADER && start_relay(j)) return;
    if (err == -EINVAL && !j->request.name[0])
        refuse_with_cluster_id(j);
    else if (err)
        send_reply(j, err);
    else
        await_record(&j->poll);
}

static void on_closed(struct conn *conn, int err)
{
    if (conn->arg) forget(conn->arg);
}

static void on_accept(void *arg, struct conn *conn, const struct token_grant *grant)
{
    static const struct conn_cb callbacks = {.frame = on_frame, .closed = on_closed};
    struct kv_server *s = arg;
    struct join *j = xmalloc(sizeof *j);
    *j = (struct join){.server = s, .conn = conn, .grant = *grant, .poll = {.fire = await_record, .arg = j}};
    list_push_back(&s->joins->connections, &j->link);
    conn->cb = &callbacks;
    conn->arg = j;
    conn->guest = true;
    /* A spent token still completes the handshake, so its holder must not be able to use up the descriptors. */
    if (++s->joins->count <= CONNECTIONS_MAX) return;
    hang_up(container_of(s->joins->connections.next, struct join, link));
}

void kv__join_relayed(struct kv_server *s, struct conn *follower, struct slice payload)
{
    struct reader in = reader_of(payload);
    struct token_grant grant;
    if (!s->joins || !token_grant_decode(&in, &grant) || !is_for_other_site(s, &grant)) {
        conn_close(follower);
        return;
    }
    on_accept(s, follower, &grant);
    struct join *j = follower->arg;
    j->relayed = true;
    on_frame(follower, KV_FRAME_ENROLL, get_bytes(&in, reader_left(&in)));
}

void kv_server_use_authority(struct kv_server *s, struct authority *authority)
{
    check(!s->joins);
    s->joins = xcalloc(1, sizeof *s->joins);
    s->joins->authority = authority;
    list_init(&s->joins->connections);
    authority->listen(authority, on_accept, s);
}

void kv__joins_free(struct kv_server *s)
{
    if (!s->joins) return;
    s->joins->authority->listen(s->joins->authority, NULL, NULL);
    list_for_each_safe(link, next, &s->joins->connections) hang_up(container_of(link, struct join, link));
    free(s->joins);
}
