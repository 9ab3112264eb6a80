/* node_peer.c - the connections between members. Each node dials every other one and sends on the connection it
 * dialled; what the other has to say arrives on the connection that the other dialled. Answers to snapshot blocks and
 * payload requests go back on the connection the question came on.
 *
 * A connection begins with HELLO (version, cluster id or 0 while unknown, from, to) and HELLO_ACK, which says who
 * answers, also if it is not who was meant; then the connection ends, with a trace line on both sides. A broken
 * connection is told to the core at once (PEER_DOWN): the kernel resets a dead process's connections, which is the fastest
 * sign of its death. Dialling again backs off from 20 ms to 1 s, and goes to two addresses in turn where the
 * configuration, the list (node_members.c) and the peer's own HELLO say different ones.
 *
 * raft/raft.h lists the frames. node_snap.c specifies SNAPSHOT and its acknowledgement, and raft/data/fetch.h
 * specifies FETCH, which asks for at most 8 MiB. They leave out these details:
 *
 * - HELLO_ACK is like HELLO, with +extended.N (the newest batch version supported) in place of the address. The
 *   version is that of the level in use, while HELLO always has 8. A node also sends it before refusing a
 *   connection, so the peer can see which id differs.
 * - PROCESS is sent on a connection that comes up within 4 seconds of the previous one.
 * - CHALLENGE is random, and is sent when a second connection arrives under the peer's id. Its PROOF may precede
 *   HELLO_ACK.
 * - REPORT is sent each second. struct node_report describes its u64 fields, and raft/node/node_report.c lists them
 *   in order.
 * - CLAIMS goes to the leader. For each band it has u64 last index, u64 generation, and u8 0 (lacking), 1 (complete)
 *   or 2 (complete except for lost ranges). A keeper's claim also counts if it has not confirmed the generation or
 *   is no longer a holder. Generation 0 offers an uncounted copy as a source for repair, and changes no row.
 *   Generation 0 with 2 is no offer; a u64 follows with the bytes of that band that the sender has lost.
 * - RECEIPT goes to all members, also without an AUDIT.
 *
 * Each node opens a further connection, whose HELLO has the address +links and gets no reply. It carries these
 * frames:
 *
 * - LINKS is specified by raft/links/table.c.
 * - FILLER also appears on the main connection. ECHO ends a burst of a probe.
 *
 * raft/node/relay_pieces.c specifies PIECE, and how an APPEND refers to relayed data.
 *
 * A leader's failed FETCH_RESP omits the members that are being removed. In the columns that a denial names, column
 * c of a code with K data columns is bit 9 * (K - 2) + c.
 *
 * A large entry can delay heartbeats beyond the election timeout. Progress on a partial frame therefore counts as
 * contact, although it never confirms a read. */
#include <stdio.h>

#include "raft/core/thinning.h"
#include "raft/node/node_priv.h"

#define SAY_AGAIN_NS (60 * NS_PER_S)
#define HALT_NS      (1 * NS_PER_S)
#define STAYS_NS     (1 * NS_PER_S)

#define BACKOFF_MIN_NS (20 * NS_PER_MS)
#define BACKOFF_MAX_NS (1 * NS_PER_S)

struct peer *node__peer(struct node *n, uint64_t id)
{
    for (uint32_t i = 0; i < n->npeers; i++)
        if (n->peers[i].used && n->peers[i].member.id == id) return &n->peers[i];
    return NULL;
}

static void tell_core(struct node *n, uint64_t id, enum raft_event_kind kind)
{
    struct raft_event ev = {.kind = kind, .now = clock_now(n->clock), .peer = id};
    if (n->core) node__step(n, &ev);
}

static void drop_deferred(struct peer *p)
{
    list_for_each_safe(l, next, &p->deferred)
    {
        struct deferred *d = container_of(l, struct deferred, link);
        if (d->fetching) {
            d->peer = NULL; /* fetched() frees it */
            list_remove(&d->link);
        } else {
            list_remove(&d->link);
            free(d);
        }
    }
    p->ndeferred = 0;
    node__thrift_discard(p);
}

/* A greeting that does not get away would be waited for for ever: the connection is closed, and dialled again. */
static void greet(struct node *n, struct conn *c, uint8_t type, uint64_t to, const char *text)
{
    struct buf b = {0};
    bool ack = type == RAFT_FRAME_HELLO_ACK;
    put_u32(&b, NODE_WIRE_VERSION + (ack ? log_level(n->log) - LEVEL_0_1 : 0));
    put_u64(&b, n->cluster_id);
    put_u64(&b, n->cfg.id);
    put_u64(&b, to);
    put_slice16(&b, slice_str(text));
    struct slice v = buf_slice(&b);
    if (conn_send(c, type, &v, 1)) conn_close(c);
    buf_free(&b);
}

static void send_hello(struct node *n, struct conn *c, uint8_t type, uint64_t to)
{
    char level[ADDR_MAX];
    node__level_text(node_config_level(&n->cfg), level);
    greet(n, c, type, to, type == RAFT_FRAME_HELLO_ACK ? level : node__hello_addr(n));
}

void node__send_side_hello(struct peer *p, struct conn *c, const char *purpose)
{
    greet(p->node, c, RAFT_FRAME_HELLO, p->member.id, purpose);
}

struct hello {
    uint64_t cluster, from, to;
    char addr[ADDR_MAX];
};

static int read_hello(struct slice payload, struct hello *h)
{
    struct reader r = reader_of(payload);
    uint32_t version = get_u32(&r);
    h->cluster = get_u64(&r);
    h->from = get_u64(&r);
    h->to = get_u64(&r);
    h->addr[0] = 0;
    if (!r.bad && version - NODE_WIRE_VERSION > LEVEL_NEWEST - LEVEL_0_1) return QE_VERSION;
    struct slice addr = get_slice16(&r);
    if (!reader_done(&r) || addr.n >= ADDR_MAX || (addr.n && memchr(addr.p, 0, addr.n))) return QE_FRAME;
    if (addr.n) memcpy(h->addr, addr.p, addr.n);
    h->addr[addr.n] = 0;
    return 0;
}

/* A connection that has not been answered yet, because it may come from a clone (clones.h). */
struct rival {
    struct conn *conn;
    struct hello hello;
    uint64_t challenge;
    uint64_t heard; /* bytes of the challenged process when `silence` was armed */
    struct timer silence;
};

static void drop_rival(struct peer *p)
{
    if (!p->rival) return;
    clock_disarm(p->node->clock, &p->rival->silence);
    node__hang_up(&p->rival->conn);
    free(p->rival);
    p->rival = NULL;
}

/* ---- the connection we dial ---- */

static void out_open(struct conn *c)
{
    struct peer *p = c->arg;
    p->greeted_at = clock_now(p->node->clock);
    send_hello(p->node, c, RAFT_FRAME_HELLO, p->member.id);
}

static int hello_fits(struct node *n, const struct hello *h, uint64_t from)
{
    if (h->from != from || h->to != n->cfg.id) return QE_FRAME;
    if (h->cluster && n->cluster_id && h->cluster != n->cluster_id) return QE_CLUSTER;
    return 0;
}

/* Who answers is not who was dialled. */
static void misfit(struct peer *p, const struct hello *h, int err)
{
    struct node *n = p->node;
    unsigned long long me = n->cfg.id, id = p->member.id;
    const char *addr = p->addrs[p->dialled];
    uint64_t now = clock_now(n->clock);
    if (now < p->misfit_until) return;
    p->misfit_until = now + SAY_AGAIN_NS;
    if (err == QE_CLUSTER)
        trace_error(n->trace,
                    "node %llu: member %llu at %s belongs to cluster %016llx, this node to %016llx: one of them has the data of "
                    "another cluster, or formed a new one when it was empty",
                    me, id, addr, (unsigned long long)h->cluster, (unsigned long long)n->cluster_id);
    else if (err == QE_VERSION && node__outdated(p))
        trace_error(n->trace, "node %llu: member %llu at %s runs quorumfs %s, which cannot read the formats that this "
                    "cluster uses; stop that node, install release %s there, and start it again", me, id, addr,
                    level_release(p->level), level_release(node_config_level(&n->cfg)));
    else if (err == QE_FRAME && h->from && h->from != id)
        trace_error(n->trace, "node %llu: the node at %s is node %llu, not node %llu: check the addresses given to --cluster", me, addr,
                    (unsigned long long)h->from, id);
    else
        trace_error(n->trace, "node %llu: member %llu at %s sent an invalid reply (%s)", me, id, addr, err_text(err));
}

/* The peer may be wondering whether this node has a clone (clones.h). */
static void introduce(struct peer *p, uint64_t now)
{
    uint8_t bytes[2 * sizeof(uint64_t)];
    if (!p->up_at || now >= p->up_at + CLONE_WINDOW_NS) return;
    store_u64(bytes, hash_mix(p->node->cfg.seed) | 1);
    store_u64(bytes + sizeof(uint64_t), p->connections);
    (void)conn_send(p->out, RAFT_FRAME_PROCESS, &(struct slice){bytes, sizeof bytes}, 1);
}

static void out_acked(struct peer *p, struct slice payload)
{
    struct node *n = p->node;
    struct hello h = {0};
    int err = read_hello(payload, &h);
    if (!err) err = hello_fits(n, &h, p->member.id);
    if (!err) p->level = node__level_parse(h.addr);
    if (!err && node__outdated(p)) err = QE_VERSION;
    if (err) {
        misfit(p, &h, err);
        conn_close(p->out);
        return;
    }
    p->connections++;
    introduce(p, clock_now(n->clock));
    p->up = true;
    p->up_at = clock_now(n->clock);
    p->relay.round_trip = p->up_at - p->greeted_at;
    memcpy(p->member.addr, p->addrs[p->dialled], ADDR_MAX);
    trace_info(n->trace, "node %llu: connected to member %llu", (unsigned long long)n->cfg.id,
               (unsigned long long)p->member.id);
    node__link_connected(p);
    tell_core(n, p->member.id, RAFT_EV_PEER_UP);
    node__snap_peer_up(n);
    data_members_changed(n->data);
}

static void out_frame(struct conn *c, uint8_t type, struct slice payload)
{
    struct peer *p = c->arg;
    struct node *n = p->node;
    if (n->dead) return;
    if (!p->up) {
        if (type == RAFT_FRAME_HELLO_ACK)
            out_acked(p, payload);
        else
            conn_close(c);
        return;
    }
    if (type == RAFT_FRAME_SNAPSHOT_ACK)
        node__snap_acked(n, p, payload);
    else if (type == RAFT_FRAME_FETCH_RESP)
        data_fetch_replied(n->data, p->member.id, payload);
    else
        conn_close(c);
}

static void admit_rival(struct peer *p);

static void out_closed(struct conn *c, int err)
{
    struct peer *p = c->arg;
    struct node *n = p->node;
    bool was_up = p->up;
    p->out = NULL;
    p->up = false;
    p->greeted_at = 0;
    drop_deferred(p);
    node__relay_disconnect(p, false);
    link_channel_disconnect(p->link.channel);
    node__relay_bypass(p);
    if (n->dead) return;
    if (was_up && clock_now(n->clock) >= p->up_at + STAYS_NS) p->backoff_ns = BACKOFF_MIN_NS;
    if (was_up)
        trace_info(n->trace, "node %llu: connection to member %llu was lost (%s)", (unsigned long long)n->cfg.id,
                   (unsigned long long)p->member.id, err_text(err));
    if (p->is_member || p->in)
        clock_arm(n->clock, &p->redial, clock_now(n->clock) + p->backoff_ns / 2 + prng_below(&n->rng, p->backoff_ns));
    p->backoff_ns = min_u64(p->backoff_ns * 2, BACKOFF_MAX_NS);
    if (!was_up && p->addrs[!p->dialled][0]) p->dialled = !p->dialled;
    if (!was_up) return;
    node__snap_stop(n, p, true);
    data_peer_down(n->data, p->member.id);
    tell_core(n, p->member.id, RAFT_EV_PEER_DOWN);
    if (p->rival && !n->dead) admit_rival(p); /* The challenged process is gone, or cannot be reached. */
}

static const struct conn_cb out_cb = {.open = out_open, .frame = out_frame, .closed = out_closed};

static void redial_fired(struct timer *t)
{
    struct peer *p = t->arg;
    if (p->node->dead || p->out || !p->used || !p->addrs[p->dialled][0]) return;
    p->out = net_dial(p->node->net, p->addrs[p->dialled], &out_cb, p);
}

/* ---- members and guests ---- */

static void refused_frame(struct conn *c, uint8_t type, struct slice payload) {}
static void refused_closed(struct conn *c, int err) {}
static const struct conn_cb refused_cb = {.frame = refused_frame, .closed = refused_closed};

void node__hang_up(struct conn **c)
{
    struct conn *old = *c;
    *c = NULL;
    if (!old) return;
    old->cb = &refused_cb; /* its end concerns nobody, least of all a node that is gone by then */
    conn_close(old);
}

static struct peer *take_place(struct node *n, const struct raft_member *m)
{
    uint32_t i = 0;
    while (i < n->npeers && n->peers[i].used) i++;
    if (i == NODE_PEERS) return NULL;
    if (i == n->npeers) n->npeers++;
    struct peer *p = &n->peers[i];
    *p = (struct peer){.node = n, .used = true, .member = *m, .backoff_ns = BACKOFF_MIN_NS};
    memcpy(p->addrs[0], m->addr, ADDR_MAX);
    p->redial = (struct timer){.fire = redial_fired, .arg = p};
    list_init(&p->deferred);
    node__thrift_init(p);
    node__link_init(p);
    return p;
}

/* Its connections end and its place is free. */
static void retire(struct peer *p)
{
    struct node *n = p->node;
    uint64_t id = p->member.id;
    clock_disarm(n->clock, &p->redial);
    drop_deferred(p);
    node__snap_stop(n, p, false);
    node__hang_up(&p->out);
    node__hang_up(&p->in);
    drop_rival(p);
    node__link_free(p);
    node__relay_disconnect(p, true);
    node__relay_bypass(p);
    node__thrift_free(p);
    p->up = p->used = p->is_member = false;
    if (!n->dead) data_peer_down(n->data, id);
}

/* A member by the configuration in effect. It may be at `other`, too, unless that is ""; then it may be where it says that
 * it is: the configuration may be older than its address, and a node that was told only whom to join has no list. */
void node__peer_join(struct node *n, const struct raft_member *m, const char *other)
{
    struct peer *p = node__peer(n, m->id);
    for (uint32_t i = 0; !p && i < n->npeers; i++) /* a guest makes room */
        if (n->npeers == NODE_PEERS && n->peers[i].used && !n->peers[i].is_member) retire(&n->peers[i]);
    if (!p) p = take_place(n, m);
    check(p);
    if (!other[0] && strcmp(p->said, m->addr) != 0) other = p->said;
    if (p->is_member && strcmp(p->addrs[0], m->addr) == 0 && strcmp(p->addrs[1], other) == 0) return;
    bool moved = strcmp(p->member.addr, m->addr) != 0 && strcmp(p->addrs[0], m->addr) != 0;
    p->is_member = true;
    p->member = *m;
    p->dialled = 0;
    memcpy(p->addrs[0], m->addr, ADDR_MAX);
    memcpy(p->addrs[1], other, strlen(other) + 1);
    if (moved && p->out) conn_close(p->out); /* out_closed() dials the new address */
    p->backoff_ns = BACKOFF_MIN_NS;
    if (!p->out) clock_arm(n->clock, &p->redial, 0);
}

/* No member any more: it stays as a guest while it is connected, so that its questions are answered. */
void node__peer_leave(struct peer *p)
{
    p->is_member = false;
    node__snap_stop(p->node, p, false);
    if (!p->in) retire(p);
}

/* Parts of something large are on their way. TCP may repeat what was lost before it goes on, so a short halt is none. */
static bool flows(struct flow *f, uint64_t moved, uint64_t now)
{
    if (moved != f->seen) {
        f->seen = moved;
        f->at = now;
    }
    return moved != f->whole && now < f->at + HALT_NS;
}

static void tell_if_busy(struct peer *p, uint64_t now)
{
    struct node *n = p->node;
    bool in = p->in && flows(&p->in_flow, p->in->moved, now);
    if (p->in && p->relay.in && flows(&p->piece_flow, p->relay.in->moved, now)) in = true;
    /* Only a leader sends what is large. An answer to a leader that has vanished is on its way for ever. */
    bool out = n->role == RAFT_LEADER && p->out && flows(&p->out_flow, conn_flow(p->out), now);
    if (in || out) tell_core(n, p->member.id, RAFT_EV_PEER_BUSY);
}

/* Before the core judges by time who is there: a large entry on a slow link takes longer than its timeouts, and all else to
 * that peer waits behind it. The leader comes first, because the event for a relaying follower could start an election. */
void node__peers_busy(struct node *n)
{
    uint64_t now = clock_now(n->clock);
    struct peer *leader = node__peer(n, n->leader);
    if (leader && !n->dead) tell_if_busy(leader, now);
    for (uint32_t i = 0; i < n->npeers && !n->dead; i++)
        if (n->peers[i].used && &n->peers[i] != leader) tell_if_busy(&n->peers[i], now);
}

/* ---- the connection the peer dials ---- */

static void in_msg(struct peer *p, struct slice payload)
{
    struct node *n = p->node;
    struct raft_msg m;
    struct slice rest;
    if (raft_msg_decode(payload, &m, &rest) || m.from != p->member.id || m.to != n->cfg.id) {
        trace_warn(n->trace, "node %llu: a message from member %llu cannot be decoded: connection closed",
                   (unsigned long long)n->cfg.id, (unsigned long long)p->member.id);
        conn_close(p->in);
        return;
    }
    if (m.type == RAFT_MSG_PREVOTE || m.type == RAFT_MSG_VOTE) node__peers_busy(n); /* is there a leader? */
    if (m.type == RAFT_MSG_APPEND_RESP) node__relay_heard(p, &m);
    if (m.type == RAFT_MSG_APPEND_RESP) node__thrift_heard(p, &m);
    node__msg(n, &m, rest);
}

static void report_clone(const struct peer *p)
{
    trace_error(p->node->trace, "node %llu: two nodes use the id %llu, from %s and %s: stop one of them",
                (unsigned long long)p->node->cfg.id, (unsigned long long)p->member.id, p->clones.origins[1], p->clones.origins[0]);
}

static void in_process(struct peer *p, struct slice payload)
{
    struct reader r = reader_of(payload);
    uint64_t process = get_u64(&r), number = get_u64(&r);
    if (r.bad) conn_close(p->in);
    else if (node__clones_introduced(&p->clones, process, number, clock_now(p->node->clock))) report_clone(p);
}

static bool meets_challenge(const struct peer *p, struct slice proof)
{
    return p->rival && proof.n == sizeof(uint64_t) && load_u64(proof.p) == p->rival->challenge;
}

/* The connected process has announced a new address, while the rival claims the recorded one. */
static bool rival_claims_place(const struct peer *p)
{
    return p->dialled && strcmp(p->said, p->addrs[0]) != 0 && strcmp(p->rival->hello.addr, p->addrs[0]) == 0;
}

static void yield_to_rival(struct peer *p)
{
    p->dialled = 0;
    conn_close(p->out); /* out_closed() admits the rival */
}

/* The rival's claim may be false, so it is tried only at intervals. Another node must lead, because the rival lacks what
 * the clone has acknowledged. */
static bool may_yield(const struct peer *p)
{
    const struct node *n = p->node;
    if (!rival_claims_place(p)) return false;
    return n->leader && n->leader != p->member.id && clock_now(n->clock) >= p->up_at + CLONE_WINDOW_NS;
}

static void in_proof(struct peer *p, struct slice payload)
{
    if (!meets_challenge(p, payload)) return;
    if (node__clones_refused(&p->clones, p->rival->conn->peer, clock_now(p->node->clock))) report_clone(p);
    if (may_yield(p)) yield_to_rival(p);
    else drop_rival(p);
}

static void in_frame(struct conn *c, uint8_t type, struct slice payload)
{
    struct peer *p = c->arg;
    if (p->node->dead || p->in != c) return;
    if (type != RAFT_FRAME_PIECE) p->in_flow = (struct flow){c->moved, c->moved, clock_now(p->node->clock)};
    switch (type) {
    case RAFT_FRAME_MSG:
        in_msg(p, payload);
        break;
    case RAFT_FRAME_SNAPSHOT:
        node__snap_frame(p->node, p, payload);
        break;
    case RAFT_FRAME_FETCH:
        data_fetch_requested(p->node->data, p->member.id, c, payload);
        break;
    case RAFT_FRAME_ADVANCE:
        node__ckpt_advance(p->node, payload);
        break;
    case RAFT_FRAME_PIECE:
        if (!node__relay_piece(p->node, payload)) p->in_flow.whole = c->moved;
        break;
    case RAFT_FRAME_PIECES_ACK:
        node__relay_acked(p, payload);
        break;
    case RAFT_FRAME_REPORT:
        node__report_received(p, payload);
        break;
    case RAFT_FRAME_CLAIMS:
        data_claims_received(p->node->data, p->member.id, payload);
        break;
    case RAFT_FRAME_AUDIT:
        data_audit_requested(p->node->data, payload);
        break;
    case RAFT_FRAME_RECEIPT:
        data_receipt_received(p->node->data, p->member.id, payload);
        break;
    case RAFT_FRAME_PROCESS:
        in_process(p, payload);
        break;
    case RAFT_FRAME_CHALLENGE:
        if (p->out && p->greeted_at) (void)conn_send(p->out, RAFT_FRAME_PROOF, &payload, 1);
        if (p->up) node__handover_from_clone(p->node, p->member.id);
        break;
    case RAFT_FRAME_PROOF:
        in_proof(p, payload);
        break;
    case RAFT_FRAME_FILLER:
        break;
    case RAFT_FRAME_DIGEST:
        node__digest_told(p, payload);
        break;
    default:
        conn_close(c);
    }
}

static void in_closed(struct conn *c, int err)
{
    struct peer *p = c->arg;
    if (p->in != c) return; /* replaced by a newer one */
    p->in = NULL;
    struct node *n = p->node;
    uint64_t id = p->member.id;
    node__relay_bypass(p);
    if (n->in.active && n->in.from == id && !n->in.installing) node__snap_in_abort(n);
    if (!n->dead) tell_core(n, id, RAFT_EV_PEER_DOWN);
    if (!n->dead && p->used && p->member.id == id && !p->in && !p->is_member) retire(p);
}

static const struct conn_cb in_cb = {.frame = in_frame, .closed = in_closed};

/* Of a cluster that both know to be the same, or that this node, empty, is to become part of. */
static struct peer *take_guest(struct node *n, const struct hello *h)
{
    struct raft_member m = {.id = h->from};
    memcpy(m.addr, h->addr, sizeof m.addr);
    struct raft_status st;
    raft_status(n->core, &st);
    bool may_join = !n->cluster_id && st.standing != RAFT_VOTER;
    bool same = h->cluster && (h->cluster == n->cluster_id || may_join);
    bool empty = !h->cluster && n->cluster_id; /* it lost its disk, or waits to be added */
    if (!h->from || h->from == n->cfg.id || (!same && !empty)) return NULL;
    struct peer *p = take_place(n, &m);
    if (p) trace_info(n->trace, "node %llu: node %llu at %s is not in this node's member list",
                      (unsigned long long)n->cfg.id, (unsigned long long)m.id, m.addr[0] ? m.addr : "?");
    return p;
}

static bool is_in_own_list(const struct node *n, const char *addr)
{
    for (uint32_t i = 0; i < n->cfg.nmembers; i++)
        if (strcmp(n->cfg.members[i].addr, addr) == 0) return true;
    return false;
}

/* That is its second address where nobody knows another. An address must not outlast a clone that said it. One from this
 * node's list stays, because a moved member that has no list says its recorded address. */
static void says_where(struct peer *p, const char *addr)
{
    bool was_said = p->said[0] && strcmp(p->addrs[1], p->said) == 0;
    bool free = !p->addrs[1][0] || was_said || node__has_moved(p->node);
    bool replaces = strcmp(p->addrs[0], addr) != 0 ? free : was_said && !is_in_own_list(p->node, p->said);
    if (addr[0] && replaces) snprintf(p->addrs[1], ADDR_MAX, "%s", addr);
    snprintf(p->said, ADDR_MAX, "%s", addr);
}

/* Takes over a further connection of a peer, which may be unknown. Returns false if it is the main one. */
static bool accept_side(struct peer *p, struct conn *c, const char *purpose)
{
    bool for_pieces = strcmp(purpose, RELAY_HELLO) == 0;
    if (!for_pieces && strcmp(purpose, LINK_CHANNEL_HELLO) != 0) return false;
    if (!p || p->node->dead) node__hang_up(&c);
    else if (for_pieces) node__relay_accept(p, c);
    else link_channel_accept(p->link.channel, c);
    return true;
}

static void admit(struct peer *p, struct conn *c, const struct hello *h)
{
    struct node *n = p->node;
    bool again = p->in;
    if (node__clones_connected(&p->clones, c->peer, h->addr, again, clock_now(n->clock))) report_clone(p);
    node__hang_up(&p->in);
    p->in = c;
    p->in_flow = (struct flow){.whole = c->moved};
    p->in_cluster = h->cluster;
    p->report_until = min_u64(p->report_until, clock_now(n->clock)); /* it may have lost its disk since */
    says_where(p, h->addr);
    c->cb = &in_cb;
    c->arg = p;
    if (again) {
        tell_core(n, p->member.id, RAFT_EV_PEER_DOWN); /* it may have lost its disk in between */
        if (p->up) tell_core(n, p->member.id, RAFT_EV_PEER_UP);
    }
    send_hello(n, c, RAFT_FRAME_HELLO_ACK, h->from);
    if (node__outdated(p)) return; /* the two would refuse and redial each other without a pause */
    if (!p->out) { /* it lives: no need to wait for the back-off */
        p->backoff_ns = BACKOFF_MIN_NS;
        clock_arm(n->clock, &p->redial, 0);
    }
}

static void admit_rival(struct peer *p)
{
    const struct rival rival = *p->rival;
    p->rival->conn = NULL;
    drop_rival(p);
    admit(p, rival.conn, &rival.hello);
}

static void rival_frame(struct conn *c, uint8_t type, struct slice payload)
{
    struct peer *p = c->arg;
    check(p->rival && p->rival->conn == c);
    if (type != RAFT_FRAME_PROOF) drop_rival(p);
    else if (!p->node->dead && meets_challenge(p, payload)) admit_rival(p);
}

static void rival_closed(struct conn *c, int err)
{
    struct peer *p = c->arg;
    check(p->rival && p->rival->conn == c);
    p->rival->conn = NULL;
    drop_rival(p);
}

static void await_silence(struct peer *p)
{
    p->rival->heard = p->in->moved;
    clock_arm(p->node->clock, &p->rival->silence, clock_now(p->node->clock) + CLONE_WINDOW_NS);
}

/* A frozen clone keeps its connections open, but must not exclude the original for longer than one that is off. */
static void on_silence(struct timer *timer)
{
    struct peer *p = timer->arg;
    if (p->node->dead || !p->up || !rival_claims_place(p)) return;
    if (p->in && p->in->moved != p->rival->heard) await_silence(p);
    else yield_to_rival(p);
}

static void challenge(struct peer *p, struct conn *c, const struct hello *h)
{
    static const struct conn_cb rival_cb = {.frame = rival_frame, .closed = rival_closed};
    uint8_t bytes[sizeof(uint64_t)];
    p->rival = xmalloc(sizeof *p->rival);
    *p->rival = (struct rival){.conn = c, .hello = *h, .challenge = prng_u64(&p->node->rng)};
    p->rival->silence = (struct timer){.fire = on_silence, .arg = p};
    await_silence(p);
    c->cb = &rival_cb;
    c->arg = p;
    store_u64(bytes, p->rival->challenge);
    if (conn_send(p->out, RAFT_FRAME_CHALLENGE, &(struct slice){bytes, sizeof bytes}, 1)) drop_rival(p);
}

void node_accept(struct node *n, struct conn *c, struct slice hello)
{
    struct hello h = {0};
    int unread = read_hello(hello, &h), err = unread;
    struct peer *p = err ? NULL : node__peer(n, h.from);
    if (!err) err = hello_fits(n, &h, h.from);
    if (!err && accept_side(p, c, h.addr)) return;
    if (!err && !p && !n->dead) p = take_guest(n, &h);
    if (!err && !p) err = QE_CLUSTER;
    if (err || n->dead) {
        uint64_t now = clock_now(n->clock);
        if (n->refused != h.from || now >= n->refused_until) {
            trace_error(n->trace, "node %llu: refused a connection of node %llu from %s: %s", (unsigned long long)n->cfg.id,
                        (unsigned long long)h.from, c->peer, !unread && h.to != n->cfg.id ? "it expects a different node at this address" : err_text(err));
            n->refused = h.from;
            n->refused_until = now + SAY_AGAIN_NS;
        }
        /* The answer names us and our cluster, so that the other side can say what is wrong, too. */
        c->cb = &refused_cb;
        if (!unread && !n->dead) send_hello(n, c, RAFT_FRAME_HELLO_ACK, h.from);
        conn_close(c);
        return;
    }
    drop_rival(p);
    if (p->in && p->up) challenge(p, c, &h);
    else admit(p, c, &h);
}

/* ---- sending ---- */

/* Replaces a command by its thin form, whose blob is added to `bodies`. Unless `always`, that must save much. */
static void make_thin(const struct node *n, struct log_entry *e, bool always, struct buf *bodies)
{
    if (e->kind != RAFT_COMMAND || !e->data || (!always && e->data->n < node__thin_bytes(n))) return;
    struct blob *body = thin_encode(blob_slice(e->data), n->sm.file_data);
    if (!body || (!always && body->n > e->data->n / 2)) {
        blob_unref(body);
        return;
    }
    e->kind = RAFT_THIN;
    e->data = body;
    buf_append(bodies, &body, sizeof body);
}

/* The message's header into n->out, its entries as slices behind it. Returns the number of slices, 0 if an entry is not
 * in memory. The metas live in n->out, too, so its space is reserved first. */
static uint32_t gather(struct peer *p, const struct raft_msg *m, struct buf *bodies)
{
    struct node *n = p->node;
    buf_clear(&n->out);
    raft_msg_encode(m, &n->out);
    size_t head = n->out.n;
    buf_reserve(&n->out, (size_t)m->n * (13 + sizeof(uint64_t)));
    if (n->scratch.iov_cap < 2 * m->n + 1) {
        n->scratch.iov_cap = 2 * m->n + 64;
        n->scratch.iov = xrealloc(n->scratch.iov, n->scratch.iov_cap * sizeof *n->scratch.iov);
    }
    uint32_t nv = 0;
    bool omits_all = m->thin && raft_is_full(n->core, p->member.id);
    n->scratch.iov[nv++] = slice_of(n->out.p, head);
    for (uint32_t i = 0; i < m->n; i++) {
        struct log_entry e;
        if (!log_cached(n->log, m->index + 1 + i, &e)) return 0;
        uint32_t len = e.data ? e.data->n : 0;
        const struct relay_reference *held =
            len >= n->cfg.relay_bytes / NODE_COMPRESSION_FACTOR ? node__relay_reference(p, e.index) : NULL;
        size_t at = n->out.n;
        if (omits_all) held = NULL;
        if (m->thin && !held) make_thin(n, &e, omits_all, bodies);
        if (len) len = held ? held->head : e.data->n;
        put_u64(&n->out, e.term);
        put_u8(&n->out, (uint8_t)(held ? e.kind | RELAY_REFERENCE : e.kind));
        put_u32(&n->out, held ? len + (uint32_t)sizeof held->id : len);
        if (held) put_u64(&n->out, held->id);
        n->scratch.iov[nv++] = slice_of(n->out.p + at, n->out.n - at);
        if (len) n->scratch.iov[nv++] = slice_of(e.data->p, len);
    }
    return nv;
}

static bool transmit(struct peer *p, const struct raft_msg *m)
{
    struct buf bodies = {0};
    uint32_t nv = gather(p, m, &bodies);
    if (nv && conn_send(p->out, RAFT_FRAME_MSG, p->node->scratch.iov, nv))
        trace_debug(p->node->trace, "node %llu: message to %llu dropped, %zu bytes are queued",
                    (unsigned long long)p->node->cfg.id, (unsigned long long)p->member.id, conn_queued(p->out));
    for (size_t i = 0; i < bodies.n / sizeof(struct blob *); i++) blob_unref(((struct blob **)bodies.p)[i]);
    buf_free(&bodies);
    return nv > 0;
}

static void pump_deferred(struct peer *p);

/* Entries that followers need cannot be read back: what has been applied goes to them as a snapshot from now on, a fresh
 * one; without an answer they would wait for ever. */
static void unreadable(struct node *n, uint64_t last, int err)
{
    if (last > n->applied) return; /* later */
    trace_warn(n->trace, "node %llu: entries up to %llu cannot be read back (%s): members that need them will get a snapshot",
               (unsigned long long)n->cfg.id, (unsigned long long)last, err_text(err));
    node__ckpt_want(n);
    struct raft_event ev = {.kind = RAFT_EV_LOG_TRIMMED, .now = clock_now(n->clock), .index = last + 1};
    node__step(n, &ev);
}

static void fetched(struct log_fetch *f, int err)
{
    struct deferred *d = f->arg;
    d->fetching = false;
    if (!d->peer) {
        free(d);
        return;
    }
    struct peer *p = d->peer;
    d->ready = true;
    if (err) { /* QE_GONE: trimmed meanwhile, which the core learns from LOG_TRIMMED, and sends a snapshot */
        struct node *n = p->node;
        uint64_t last = f->last;
        drop_deferred(p);
        if (err != QE_GONE) unreadable(n, last, err);
        return;
    }
    pump_deferred(p);
}

/* Sends from the front what is in memory; brings the first that is not back from disk. */
static void pump_deferred(struct peer *p)
{
    struct node *n = p->node;
    while (!list_empty(&p->deferred)) {
        struct deferred *d = container_of(p->deferred.next, struct deferred, link);
        if (d->fetching) return;
        bool stale = d->msg.term != n->term || n->role != RAFT_LEADER || d->msg.index + d->msg.n > log_last(n->log);
        if (!stale && p->up && !transmit(p, &d->msg) && !d->ready) {
            d->fetching = true;
            d->fetch = (struct log_fetch){
                .first = d->msg.index + 1, .last = d->msg.index + d->msg.n, .done = fetched, .arg = d};
            log_fetch(n->log, &d->fetch);
            return;
        }
        list_remove(&d->link);
        p->ndeferred--;
        free(d);
    }
}

void node__send_now(struct peer *p, const struct raft_msg *m)
{
    struct node *n = p->node;
    if (m->type != RAFT_MSG_APPEND || m->n == 0 || (list_empty(&p->deferred) && log_first(n->log) <= m->index + 1)) {
        if (transmit(p, m)) return;
    }
    if (p->ndeferred >= NODE_DEFERRED_MAX) return;
    struct deferred *d = xcalloc(1, sizeof *d);
    d->peer = p;
    d->msg = *m;
    d->msg.entries = NULL;
    list_push_back(&p->deferred, &d->link);
    p->ndeferred++;
    pump_deferred(p);
}

void node__send(struct node *n, const struct raft_msg *m)
{
    struct peer *p = node__peer(n, m->to);
    if (p && p->up && !node__thrift_collect(p, m)) node__send_now(p, m);
}

/* ---- life ---- */

void node__peers_stop(struct node *n)
{
    for (uint32_t i = 0; i < n->npeers; i++) {
        struct peer *p = &n->peers[i];
        if (!p->used) continue;
        clock_disarm(n->clock, &p->redial);
        drop_deferred(p);
        buf_free(&p->snap.last);
        p->up = false;
        node__hang_up(&p->out);
        node__hang_up(&p->in);
        drop_rival(p);
        node__relay_disconnect(p, true);
        node__link_free(p);
        node__thrift_free(p);
    }
}
