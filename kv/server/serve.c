/* serve.c - connections and frames: who is at the other end, what it asks, and how much of it may be under way.
 *
 * The first frame of an accepted connection says what it is: a peer's (the node takes it over), a client's (HELLO) or
 * somebody who wants the status text. A client's calls go to propose.c or answer.c at once; nothing waits here. A
 * node that does not lead sends every call away with what it knows of the leader. Once one call of a connection was
 * sent away, all later ones are, even if the node leads again: the client repeats all of them elsewhere, and none may
 * overtake an earlier one. The reads of any_node.h are exempt from both rules.
 *
 * Watches (watch.c) go with their connection.
 *
 * How much may be under way is kv/flow.c's matter; here: a connection that does not take its answers is closed after
 * a while, and more clients than there is room for are told so and closed. */
#include "kv/server/cluster/admin.h"
#include "kv/server/cluster/advice.h"
#include "kv/server/cluster/clients.h"
#include "kv/server/entries/entry_admit.h"
#include "kv/server/locks/locks.h"
#include "kv/server/space/memory.h"
#include "kv/server/space/scans.h"
#include "kv/server/server.h"
#include "kv/server/space/refusals.h"
#include "kv/server/space/space.h"
#include "kv/server/data/stage.h"
#include "kv/server/cluster/tunnel.h"
#include "kv/server/cluster/upgrade.h"
#include "kv/server/identities/access.h"
#include "kv/server/snapshots/delayed.h"
#include "kv/server/identities/enroll.h"
#include "kv/server/identities/machines.h"
#include "kv/server/data/any_node.h"
#include "kv/server/watches/watch.h"
#include "kv/store/entries/entries.h"
#include "raft/stream.h"

#include <stdio.h>
#include <stdlib.h>

/* What all clients have last been sent. */
struct kv__announced {
    uint64_t members_index;
    enum format_level level;
    uint8_t wants;
};

/* ---- life of a connection ---- */

static void forget(struct kv__conn *c)
{
    struct kv_server *s = c->server;
    if (!c->conn) return;
    c->conn = NULL;
    kv__flow_closed(c);
    if (c->client) s->nclients--;
    else s->nstrangers--;
    kv__query_drop_held(c);
    kv__blocked_clear(c);
    kv__refusals_forget(c);
    kv__delayed_drop(c);
    kv__watch_drop_all(c);
    kv__enroll_drop(c);
    kv__stage_forget(c);
    kv__scans_forget(c);
    kv__clients_forget(c);
    kv__conn_unref(c);
}

/* ---- answers ---- */

static uint8_t wants_of(const struct kv__store *st)
{
    return (uint8_t)((st->subscribed ? KV_WANTS_FEED : 0) | (fs_compression(&st->fs) ? KV_WANTS_COMPRESSION : 0));
}

static void send_ack(struct kv__conn *c)
{
    struct kv_server *s = c->server;
    struct kv__ack a = {
        .version = c->version, .cluster = node_cluster(s->node), .node = s->config.node.id, .leader = s->leader};
    a.n = node_members(s->node, a.members);
    a.level = c->known_level = kv__level(s);
    a.wants = wants_of(s->store);
    kv__ack_encode(&a, kv__out(c));
    kv__send_out(c, KV_FRAME_HELLO_ACK);
}

/* A client that stays connected would else know only who was a member when it came. */
void kv__tell_members(struct kv_server *s)
{
    uint8_t wants = wants_of(s->store);
    bool changed = node_members_index(s->node) != s->announced->members_index || wants != s->announced->wants;
    enum format_level level = kv__level(s);
    if (!changed && level == s->announced->level) return;
    s->announced->level = level;
    s->announced->wants = wants;
    node_expect_compression(s->node, wants & KV_WANTS_COMPRESSION);
    s->announced->members_index = node_members_index(s->node);
    list_for_each_safe(l, next, &s->conns)
    {
        struct kv__conn *c = container_of(l, struct kv__conn, link);
        if (!c->greeted || !c->conn || (!changed && c->known_level == level)) continue;
        c->refs++;
        send_ack(c);
        kv__conn_unref(c);
    }
}

static void send_status(struct kv__conn *c)
{
    struct buf text = {0};
    kv_server_status(c->server, &text);
    kv__access_status(c, &text);
    struct slice v = buf_slice(&text);
    kv__send_frame(c, KV_FRAME_STATUS_RESP, &v, 1);
    buf_free(&text);
}

/* ---- frames ---- */

/* False: there are too many, and it was told so. */
static bool become_client(struct kv__conn *c)
{
    struct kv_server *s = c->server;
    if (c->client) return true;
    if (s->nclients >= s->config.clients_max) {
        char text[128];
        snprintf(text, sizeof text, "this node has reached its limit of %u clients; close some clients or try another node",
                 s->config.clients_max);
        kv__conn_refuse(c, QE_BUSY, text);
        return false;
    }
    c->client = true;
    conn_patient(c->conn);
    s->nstrangers--;
    s->nclients++;
    kv__flow_joined(c);
    return true;
}

/* After QE_VERSION, a client would offer each earlier protocol in turn, and so hide its release. */
static void refuse_old_client(struct kv__conn *c, uint32_t version)
{
    char text[160];
    snprintf(text, sizeof text, "the client runs quorumfs %s, and this node serves only %s and later; upgrade the client, and mount again",
             level_release(kv_level_of(version)), level_release(LEVEL_FLOOR));
    kv__conn_refuse(c, -EPROTONOSUPPORT, text);
}

static void on_hello(struct kv__conn *c, struct slice payload)
{
    struct kv_server *s = c->server;
    struct kv__hello h;
    uint64_t cluster = node_cluster(s->node);
    if (kv__hello_decode(payload, &h)) {
        kv__conn_refuse(c, QE_FRAME, "the client's handshake cannot be decoded");
        return;
    }
    if (h.version < kv_version_of(LEVEL_0_1) || h.version > kv_version_of(node_config_level(&s->config.node)))
        kv__conn_refuse(c, QE_VERSION, "client and server speak different protocol versions");
    else if (h.version < kv_version_of(LEVEL_FLOOR))
        refuse_old_client(c, h.version);
    else if (h.cluster && cluster && h.cluster != cluster)
        kv__conn_refuse(c, QE_CLUSTER, "this node belongs to another cluster");
    if (!c->conn || !become_client(c)) return;
    c->session = kv__access_session(c, h.session) ? h.session : 0;
    c->greeted = true;
    c->version = h.version;
    c->mount_mode = h.mount_mode;
    c->restarts = h.restarts;
    send_ack(c);
}

/* A change that may have been sent before may have been answered before: then it need not go through the log again. */
static bool answered_before(struct kv__conn *c, const struct kv__call *call, enum kv_code code, struct slice bytes)
{
    struct slice stored;
    struct kv_reply reply;
    struct kv__session session;
    const struct omap *map = c->server->store->map;
    if (!(call->flags & KV_CALL_RESENT) || !kv__session_load(map, call->session, &session) ||
        !kv__answer_get(map, &session, call->seq, &stored))
        return false;
    if (stored.n < 1 || kv_reply_decode((enum kv_code)stored.p[0], slice_sub(stored, 1, stored.n - 1), &reply))
        return false;
    if (reply.status >= 0 && stored.p[0] != code) return false;
    struct buf data = {0};
    kv__locks_review_change(c, code, &reply, &data);
    if (kv__is_draft(code, &reply)) kv__txn_answer(kv__query_new(c, call, bytes), &reply);
    else kv__send_change_reply(c, call->id, code, &reply);
    buf_free(&data);
    return true;
}

/* A change is refused through the log, because an earlier attempt with the same number may have been executed. */
static void refuse_call(struct kv__conn *c, const struct kv__call *call, enum kv_code code, int err)
{
    if (kv_is_change(code) && call->seq) kv__propose_refusal(c->server, c, call, code, err, NULL);
    else kv__send_reply(c, call->id, code, &(struct kv_reply){.status = err, .index = c->server->store->local.as_of});
}

static void on_change(struct kv__conn *c, const struct kv__call *call, const struct kv_op *op, struct slice bytes);

/* Returns true if a change that lacks space has gone to the reserve for keys. */
static bool use_reserve(struct kv__conn *c, const struct kv__call *call, const struct kv_op *op)
{
    struct buf bytes = {0};
    struct kv_op tagged;
    if (!kv__entries_to_reserve(c->server, op, &bytes)) return false;
    check(kv_op_decode(buf_slice(&bytes), &tagged) == 0);
    on_change(c, call, &tagged, buf_slice(&bytes));
    buf_free(&bytes);
    return true;
}

static void on_change(struct kv__conn *c, const struct kv__call *call, const struct kv_op *op, struct slice bytes)
{
    struct kv_server *s = c->server;
    if (op->code != KV_SESSION_KEEP && answered_before(c, call, op->code, bytes)) return; /* a KEEP is for what the log does */
    bool reads_log = op->code == KV_CAS || op->code == KV_TXN || kv__entries_return_values(op);
    if (kv__entries_need_releases(s, op)) kv__orphans_ask(s);
    /* With this change, a backup tells the followers that its pin is committed. It reads from them next. */
    if (op->code == KV_RELEASE && s->store->local.pins.n) node_end_stream(s->node);
    int refusal = kv__space_admit(s, op, bytes.n);
    if (refusal && use_reserve(c, call, op)) return;
    if (refusal == -ENOSPC && kv__space_hand_over(s)) return kv__send_redirect(c, call->id);
    refusal = kv__admit(c, call->session, op, refusal);
    if (refusal && use_reserve(c, call, op)) return;
    if (refusal == KV__ADMIT_WAIT && kv_entries_are_retried(s->store->level, op)) refusal = QE_LEASED;
    if (!refusal && kv__entries_may_be_equal(s, call->session, op)) refusal = QE_MISMATCH;
    struct kv__query *q = reads_log ? kv__query_new(c, call, bytes) : NULL;
    if (refusal && op->code == KV_SESSION_OPEN) return refuse_call(c, call, op->code, refusal);
    if (refusal == KV__ADMIT_WAIT) {
        if (!q) q = kv__query_new(c, call, bytes);
        q->awaits_space = true;
        kv__blocked_add_change(q);
    } else if (kv__refusals_defer(c, call, refusal)) {
        const struct kv_reply reply = {.status = refusal, .index = s->store->local.as_of};
        if (q) kv__query_answer(q, &reply);
        else kv__send_reply(c, call->id, op->code, &reply);
    } else if (refusal) kv__propose_refusal(s, c, call, op->code, refusal, q);
    else if (kv__blocked_ahead(c, call) && !kv__admit_overtakes(c, op)) kv__blocked_add_change(q ? q : kv__query_new(c, call, bytes));
    else kv__propose(s, c, call, op, bytes, q);
}

/* What a client may not ask: the leader's own operations, fields that are the leader's, and what keeps all nodes busy for long. */
static bool forbidden(const struct kv_op *op)
{
    struct kv_txn t;
    if (kv__op_info(op->code)->sender != KV_SENDER_CLIENT) return true;
    if (op->code == KV_TXN) return kv_txn_decode(op->data, &t) || !kv__txn_plain(&t);
    if (op->code == KV_ENTRY_CHANGE) return op->flags & KV_ENTRIES_RESERVE;
    if (op->code == KV_RELEASE) return op->data.n > 8 * KV_RELEASE_MAX;
    return op->code == KV_CAS && (op->flags & ~kv_cas_flags(kv_effect_of(op))) > 1;
}

/* A new leader may have the switch to a higher level in its log without having applied it: the client retries. */
static void on_unsupported(struct kv__conn *c, const struct kv__call *call, enum kv_code code)
{
    if (node_formats(c->server->node).caught_up) refuse_call(c, call, code, -EOPNOTSUPP);
    else kv__send_redirect(c, call->id);
}

static void dispatch(struct kv__conn *c, const struct kv__call *call, const struct kv_op *op, struct slice bytes)
{
    kv__refusals_inherit(c, call);
    kv__orphans_note_call(c, op);
    kv__clients_count_call(c, op);
    int denied = kv__access_op(c, op);
    if (denied) refuse_call(c, call, op->code, denied);
    else if (kv__op_level(op) > kv__level(c->server)) on_unsupported(c, call, op->code);
    else if (kv_is_change(op->code)) on_change(c, call, op, bytes);
    else kv__query_start(kv__query_new(c, call, bytes));
}

static void on_call(struct kv__conn *c, struct slice payload, bool staged)
{
    struct kv_server *s = c->server;
    struct kv__call call;
    struct kv_op op;
    struct slice bytes;
    bool bad = kv__call_decode(payload, &call, &bytes) || (staged && bytes.n != sizeof(uint64_t));
    if (!bad && staged && !kv__stage_claim(c, &call, load_u64(bytes.p), &bytes)) {
        kv__send_redirect(c, call.id); /* The client repeats this call and all later ones, with their bytes. */
        return;
    }
    if (bad || kv_op_decode(bytes, &op) || bytes.n > KV_OP_BYTES_MAX || forbidden(&op)) {
        kv__conn_refuse(c, QE_FRAME, "the client sent an operation that cannot be decoded");
        return;
    }
    /* A session that is not the caller's is treated as expired. A new leader may not know all sessions yet. */
    bool foreign = !kv__access_session(c, call.session);
    if (foreign) call.session = 0;
    if (call.session) c->session = call.session;
    if (kv__any_node_op(op.code)) {
        kv__clients_count_call(c, &op);
        int denied = kv__access_op(c, &op);
        if (denied) refuse_call(c, &call, op.code, denied);
        else kv__query_start(kv__query_new(c, &call, bytes));
        return;
    }
    if (!s->leading || c->away || (foreign && !node_formats(s->node).caught_up)) {
        kv__send_redirect(c, call.id);
        return;
    }
    struct buf tagged = {0};
    kv__access_tag_session(c, &op, &tagged);
    kv__memory_withhold_delegation(s, &op, &tagged);
    kv__memory_shorten_deletion(s, &op, &tagged);
    if (tagged.n) check(kv_op_decode(buf_slice(&tagged), &op) == 0);
    dispatch(c, &call, &op, tagged.n ? buf_slice(&tagged) : bytes);
    buf_free(&tagged);
}

static void on_admin(struct kv__conn *c, struct slice payload)
{
    struct kv__admin_ask ask;
    if (kv__admin_decode(payload, &ask)) {
        kv__conn_refuse(c, QE_FRAME, "the client sent a request that cannot be decoded");
        return;
    }
    if (!kv__access_admin(c, &ask) || !become_client(c)) return;
    kv__admin(c, &ask);
}

static void on_enroll(struct kv__conn *c, struct slice payload)
{
    if (become_client(c)) kv__enroll(c, payload);
}

static void on_introduce(struct kv__conn *c, struct slice payload)
{
    if (!kv__clients_introduce(c, payload)) kv__conn_refuse(c, QE_FRAME, "the client's introduction cannot be decoded");
}

static void on_kept(struct kv__conn *c, struct slice payload)
{
    if (!kv__clients_note_kept(c, payload)) kv__conn_refuse(c, QE_FRAME, "the mount's report cannot be decoded");
}

static void on_forward(struct kv__conn *c)
{
    struct conn *conn = c->conn;
    conn->arg = NULL;
    forget(c);
    kv__tunnel_open(c->server, conn);
}

static void on_join_relay(struct kv__conn *c, struct slice payload)
{
    struct conn *conn = c->conn;
    if (!kv__access_peer(c)) return;
    conn->arg = NULL;
    forget(c);
    kv__join_relayed(c->server, conn, payload);
}

static void take_frame(struct kv__conn *c, uint8_t type, struct slice payload)
{
    bool forwarded = c->conn->forwarded;
    kv__machines_notice(c);
    if (type == KV_FRAME_HELLO) on_hello(c, payload);
    else if (type == KV_FRAME_STATUS) send_status(c);
    else if (type == KV_FRAME_ADMIN) on_admin(c, payload);
    else if (type == KV_FRAME_ENROLL) on_enroll(c, payload);
    else if (type == KV_FRAME_CALL && c->client) on_call(c, payload, false);
    else if (type == KV_FRAME_STAGED_CALL && c->greeted) on_call(c, payload, true);
    else if (type == KV_FRAME_STAGE && c->greeted) kv__stage_request(c, payload);
    else if (type == KV_FRAME_ADVISE && c->greeted) kv__advice_subscribe(c);
    else if (type == KV_FRAME_FORWARD && c->greeted && !forwarded) on_forward(c);
    else if (type == KV_FRAME_FORWARDED && !c->client) kv__tunnel_accept(c, payload);
    else if (type == KV_FRAME_INTRODUCE && c->greeted) on_introduce(c, payload);
    else if (type == KV_FRAME_KEPT && c->greeted) on_kept(c, payload);
    else if (type == KV_FRAME_JOIN_RELAY && !c->client)
        on_join_relay(c, payload);
    else if (type == KV_FRAME_WATCH && c->client) kv__watch_open(c, payload);
    else if (type == KV_FRAME_WATCH_STOP && c->client) kv__watch_stop(c, payload);
    else kv__conn_refuse(c, QE_FRAME, "the client sent an unexpected frame");
}

static void on_frame(struct conn *conn, uint8_t type, struct slice payload)
{
    struct kv__conn *c = conn->arg;
    if (!c) return;
    c->refs++;
    c->framed = conn->moved;
    if (type != RAFT_FRAME_HELLO || c->client || conn->forwarded) {
        take_frame(c, type, payload);
        kv__stage_release(c->server);
    } else if (kv__access_peer(c)) {
        conn->arg = NULL;       /* the node's from now on */
        conn->guest = false;
        forget(c);
        node_accept(c->server->node, conn, payload);
    }
    kv__conn_unref(c);
}

static void on_drained(struct conn *conn)
{
    struct kv__conn *c = conn->arg;
    if (!c) return;
    c->refs++;
    kv__flow_sent(c);
    kv__flow_ease(c);
    kv__query_release_held(c);
    kv__watch_pump(c);
    kv__conn_unref(c);
}

static void on_closed(struct conn *conn, int err)
{
    struct kv__conn *c = conn->arg;
    if (c) forget(c);
}

static const struct conn_cb serve_cb = {.frame = on_frame, .drained = on_drained, .closed = on_closed};

void kv__serve_accept(void *arg, struct conn *conn)
{
    struct kv_server *s = arg;
    struct kv__conn *c = xcalloc(1, sizeof *c);
    *c = (struct kv__conn){.server = s, .conn = conn, .refs = 1, .since = clock_now(s->clock)};
    c->version = KV_VERSION;
    list_init(&c->held);
    list_init(&c->absent);
    list_init(&c->delayed);
    list_init(&c->blocked.changes);
    list_init(&c->blocked.queries);
    list_init(&c->watches);
    list_init(&c->watch_link);
    list_push_back(&s->conns, &c->link);
    s->nstrangers++;
    conn->cb = &serve_cb;
    conn->arg = c;
    conn->guest = true;
    if (s->nstrangers > s->config.strangers_max)
        kv__conn_refuse(c, QE_BUSY, "this node has too many connections that have not sent a greeting yet; try again");
}

/* ---- once a second ---- */

static void look_at(struct kv__conn *c, uint64_t now)
{
    if (!c->conn) return;
    if (kv__flow_unread(c, now)) {
        trace_warn(c->server->trace, "client at %s is not reading its replies; connection closed", c->conn->peer);
        kv__conn_close(c);
    } else if ((!c->client && now - c->since >= KV_STRANGER_NS) || kv__tunnel_expired(c)) {
        kv__conn_close(c);
    }
}

static void look_for_life(struct kv__conn *c, uint64_t now)
{
    if (c->paused || c->conn->waits || c->conn->moved != c->moved) c->alive_at = now;
    /* Whole frames do not count, because a mount that cannot hear the leader keeps sending pings. */
    bool held_back = c->choked || kv__flow_load(c->server)->flooded || c->conn->waits;
    if (held_back || c->conn->moved > max_u64(c->moved, c->framed)) c->sending_at = now;
    c->moved = c->conn->moved;
    uint64_t flow = c->session ? conn_flow(c->conn) : 0;
    if (flow && c->flow && flow != c->flow) c->receiving_at = now;
    c->flow = flow;
}

/* Its pings are not read while it is held back: without a sign of life it would connect anew and send all once more. */
static void sign_of_life(struct kv__conn *c)
{
    if (!c->greeted || !c->conn || !(c->paused || c->conn->waits) || conn_queued(c->conn)) return;
    send_ack(c);
}

void kv__serve_tick(struct kv_server *s)
{
    uint64_t now = clock_now(s->clock);
    kv__any_node_tick(s);
    list_for_each_safe(l, next, &s->conns)
    {
        struct kv__conn *c = container_of(l, struct kv__conn, link);
        c->refs++;
        look_at(c, now);
        if (c->conn) {
            look_for_life(c, now);
            kv__flow_ease(c);
            kv__query_release_absent(c);
            kv__query_release_held(c);
            kv__watch_tick(c);
            sign_of_life(c);
        }
        kv__conn_unref(c);
    }
}

void kv__serve_init(struct kv_server *s)
{
    list_init(&s->conns);
    list_init(&s->tunnels);
    kv__sender_init(s, forget);
    s->announced = xcalloc(1, sizeof *s->announced);
}

void kv__serve_free(struct kv_server *s)
{
    kv__tunnels_free(s);
    list_for_each_safe(l, next, &s->conns) kv__conn_close(container_of(l, struct kv__conn, link));
    free(s->announced);
}
