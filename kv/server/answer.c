/* answer.c - queries: each waits until the node says that its state may be read, is executed on the map, and gets the
 * bytes that are in the log filled in. Under a valid leader lease, with the bytes in memory, all of it happens in the
 * loop turn in which the query came.
 *
 * The lease is looked at again after the map was read: the process may have stood still in between. What is read from
 * the log afterwards is immutable, so it needs no further check; but if compaction took the bytes away meanwhile (the
 * file was overwritten), the query starts again. Bytes that no node has any more are EIO.
 *
 * A query does not start while its connection has too many unsent or unfinished answers; it is held, in order. */
#include "kv/server/identities/access.h"
#include "kv/server/cluster/advice.h"
#include "kv/server/data/any_node.h"
#include "kv/server/data/repack.h"
#include "kv/server/data/unpack.h"
#include "kv/server/cluster/clients.h"
#include "kv/server/watches/feed.h"
#include "kv/server/entries/listings.h"
#include "kv/server/locks/locks.h"
#include "kv/server/space/lost.h"
#include "kv/server/space/quotas.h"
#include "kv/server/space/scans.h"
#include "kv/space/place.h"
#include "kv/server/server.h"
#include "kv/server/space/available.h"
#include "kv/store/entries/entries.h"
#include "kv/server/leases/unsaved.h"
#include "kv/store/leases/kept.h"
#include "kv/store/snapshots/named.h"
#include "kv/server/standbys/standby_node.h"
#include "kv/store/standbys/standby_exec.h"
#include "raft/links.h"
#include "raft/log/stores/store_change.h"

#include <stdlib.h>

#define FREE_QUERIES_MAX 1024u
#define THREADED_BYTES (10u * MIB)
#define RETRY_NS (2 * NS_PER_MS)

struct kv__queries {
    struct list active, unused;
    struct list repacks, unpackings;
    uint32_t nunused;
    uint64_t count;
    uint64_t snapshot_read_at;
    struct kv__result scratch;
    struct kv__listings *listings;
    struct timer retry;     /* for the statfs calls that wait */
};

static void retry_statfs(struct timer *timer);

void kv__query_init(struct kv_server *s)
{
    s->queries = xcalloc(1, sizeof *s->queries);
    list_init(&s->queries->active);
    list_init(&s->queries->unused);
    list_init(&s->queries->repacks);
    list_init(&s->queries->unpackings);
    s->queries->listings = kv__listings_new(s->clock, kv__query_again);
    s->queries->retry = (struct timer){.fire = retry_statfs, .arg = s};
}

uint64_t kv__query_count(const struct kv_server *s) { return s->queries->count; }
uint64_t kv__query_snapshot_read_at(const struct kv_server *s) { return s->queries->snapshot_read_at; }
struct list *kv__query_repacks(struct kv_server *s) { return &s->queries->repacks; }
struct kv__result *kv__query_scratch(struct kv_server *s) { return &s->queries->scratch; }

/* ---- life of a query ---- */

struct kv__query *kv__query_new(struct kv__conn *c, const struct kv__call *call, struct slice op)
{
    struct kv_server *s = c->server;
    struct list *l = op.n <= KV_QUERY_INLINE ? list_pop_front(&s->queries->unused) : NULL;
    struct kv__query *q;
    if (l) {
        q = container_of(l, struct kv__query, link);
        s->queries->nunused--;
    } else {
        q = xmalloc(sizeof *q + max_u64(op.n, KV_QUERY_INLINE));
    }
    *q = (struct kv__query){.server = s, .conn = c, .call = *call, .order = ++s->queries->count, .nbytes = op.n};
    list_init(&q->link);
    list_init(&q->read.link);
    memcpy(q->bytes, op.p, op.n);
    check(kv_op_decode(slice_of(q->bytes, q->nbytes), &q->op) == 0);
    kv__conn_begin(c, q->nbytes);
    return q;
}

/* Bytes of the answer: an estimate, until it has turned out to be larger. */
static size_t cost_of(const struct kv__query *q)
{
    if (q->want) return q->want;
    if (q->op.code == KV_READ || kv__any_node_op(q->op.code)) return min_u64(q->op.len, KV_DATA_MAX) + 1;
    if (q->op.code == KV_READ_PROBE) return min_u64(min_u64(q->op.len, q->op.off2), KV_DATA_MAX) + 1;
    if (q->op.code == KV_SNAPSHOT_READ || q->op.code == KV_SNAPSHOT_SCAN) return min_u64(q->op.len, KV_DATA_MAX) + 1;
    if (q->op.code == KV_DELTA_READ) return min_u64(q->op.len, KV_DATA_MAX) + 1;
    if (q->op.code == KV_SESSIONS || q->op.code == KV_LOCK_LIST || q->op.code == KV_SNAPSHOT_LIST) return KV_PAGE_MAX;
    if (q->op.code == KV_VSNAP_LIST || q->op.code == KV_VSNAP_VOLUMES || q->op.code == KV_PROGRAM_LIST) return KV_PAGE_MAX;
    if (q->op.code == KV_DELTA || q->op.code == KV_DELTA_HASH || q->op.code == KV_SNAPSHOT_DIFF) return KV_PAGE_MAX;
    if (q->op.code == KV_LEASE_PAGE) return min_u64(q->op.len, KV_LEASE_PAGE_MAX) * FS_NAME_MAX + 1;
    if (q->op.code == KV_READDIR) return min_u64(q->op.len, KV_PAGE_MAX) + 1;
    if (q->op.code == KV_LIST && q->op.len > KV_LIST_DEFAULT) return KV_PAGE_MAX;
    if (q->op.code == KV_REPACK_STEP) return KV_DATA_MAX;
    if (q->op.code == KV_CAS) return q->op.name2.n + 1;
    if (q->op.code == KV_TXN) return q->nbytes;
    return KV_SMALL_ANSWER;
}

/* The same after a look at the value that a get asks for, which is worth its time where room is short. */
static size_t true_cost_of(const struct kv__query *q)
{
    struct fs_attr attr;
    if (q->op.code != KV_GET || fs_walk(&q->server->store->fs, q->op.name, &attr)) return cost_of(q);
    return max_u64(cost_of(q), min_u64(attr.size, KV_DATA_MAX));
}

void kv__query_pause(struct kv__query *q)
{
    list_remove(&q->link);
    kv__flow_drop_reads(q->conn, q->cost);
    q->cost = 0;
}

static void destroy(struct kv__query *q)
{
    struct kv_server *s = q->server;
    kv__result_free(&q->res);
    free(q->reads);
    buf_free(&q->kept);
    if (q->nbytes > KV_QUERY_INLINE || s->queries->nunused >= FREE_QUERIES_MAX) {
        free(q);
        return;
    }
    list_push_back(&s->queries->unused, &q->link);
    s->queries->nunused++;
}

void kv__query_drop(struct kv__query *q)
{
    struct kv__conn *c = q->conn;
    size_t nbytes = q->nbytes;
    check(q->reading == 0);
    kv__listings_forget(q->server->queries->listings, q);
    kv__propose_yield(q);
    kv__query_pause(q);
    destroy(q);
    c->refs++;
    kv__conn_end(c, nbytes);
    kv__query_release_held(c);
    kv__conn_unref(c);
}

/* A write-back mount gives its changes their times. They must be later than those of the changes that it has seen. */
static bool needs_time(const struct kv__query *q)
{
    enum kv_code code = q->op.code;
    if (kv_is_change(code) || kv__any_node_op(code) || code == KV_LEASE_POLL) return false;
    return q->conn->mount_mode & KV_MOUNT_WRITEBACK || kv__leases_by_volume(q->server, q->call.session);
}

void kv__query_answer(struct kv__query *q, const struct kv_reply *reply)
{
    struct kv_reply timed;
    if (needs_time(q)) {
        timed = *reply;
        timed.update = kv__leases_time(q->server);
        reply = &timed;
    }
    kv__send_reply(q->conn, q->call.id, q->op.code, reply);
    kv__query_drop(q);
}

static void send_away(struct kv__query *q)
{
    kv__send_redirect(q->conn, q->call.id);
    kv__query_drop(q);
}

/* ---- holding ---- */

/* What gets free while others wait is for the connections in turn (kv__flow_release), not for who happens to ask. Two do not wait
 * for their turn: a connection's only query if it is small, and the one that all changes are waiting for. */
static bool may_begin(struct kv__query *q)
{
    struct kv__conn *c = q->conn;
    struct kv_server *s = q->server;
    const struct kv__load *load = kv__flow_load(s);
    size_t cost = cost_of(q);
    bool scarce = load->starved || load->reads_bytes + cost > KV_READS_BYTES;
    bool modest = scarce && !c->busy && true_cost_of(q) <= KV_SMALL_ANSWER;
    if (load->starved && !modest && kv__propose_alone(s) != q) return false;
    if (!kv__flow_may_answer(c, cost)) return false;
    if (c->busy && c->busy + cost > KV_CONN_BYTES) return false;
    if (load->reads_bytes && load->reads_bytes + cost > KV_READS_BYTES + (modest ? KV_MODEST_BYTES : 0)) {
        kv__flow_starve(s);
        return false;
    }
    return true;
}

static uint64_t order_of(const struct list *l) { return container_of(l, struct kv__query, link)->order; }

/* Many may be started for whom there turns out to be no room. Were they to stand behind the others again, some would never
 * have their turn. */
static void hold(struct kv__query *q)
{
    struct list *held = &q->conn->held, *behind = held;
    kv__propose_yield(q);
    kv__query_pause(q);
    if (!list_empty(held) && order_of(held->prev) > q->order)
        for (behind = held->next; order_of(behind) < q->order;) behind = behind->next;
    list_push_back(behind, &q->link);
}

/* They have waited longest. */
void kv__query_release_absent(struct kv__conn *c)
{
    while (!list_empty(&c->absent)) {
        struct list *l = c->absent.prev;
        list_remove(l);
        list_push_front(&c->held, l);
    }
}

void kv__query_drop_held(struct kv__conn *c)
{
    kv__query_release_absent(c);
    for (struct list *l; (l = list_pop_front(&c->held));) kv__query_drop(container_of(l, struct kv__query, link));
}

/* Its answer turns out to be of that size, and there is no room for it among the unsent ones. */
static bool must_wait(struct kv__query *q, size_t bytes)
{
    if (kv__flow_may_answer(q->conn, bytes)) {
        if (bytes > KV_SMALL_ANSWER) kv__flow_took(q->conn, bytes);
        return false;
    }
    q->want = max_u64(q->want, bytes);
    hold(q);
    return true;
}

/* The query lets others pass until kv__query_release_absent(). */
static void set_aside(struct kv__query *q)
{
    struct kv__conn *c = q->conn;
    kv__query_pause(q);
    list_push_back(&c->absent, &q->link);
    c->refs++;
    kv__query_release_held(c);
    kv__conn_unref(c);
}

static bool is_statfs(const struct kv__query *q) { return q->op.code == KV_STATFS || q->op.code == KV_VOLUME_STATFS; }

static void retry_statfs(struct timer *timer)
{
    struct kv_server *s = timer->arg;
    list_for_each_safe(link, after, &s->conns) {
        struct kv__conn *c = container_of(link, struct kv__conn, link);
        list_for_each_safe(waiting, next, &c->absent) {
            if (!is_statfs(container_of(waiting, struct kv__query, link))) continue;
            list_remove(waiting);
            list_push_front(&c->held, waiting);
        }
        c->refs++;
        kv__query_release_held(c);
        kv__conn_unref(c);
    }
}

static void postpone_statfs(struct kv__query *q)
{
    struct kv_server *s = q->server;
    clock_arm(s->clock, &s->queries->retry, (clock_now(s->clock) / RETRY_NS + 1) * RETRY_NS);
    set_aside(q);
}

/* ---- reading the state ---- */

/* A file of very many extents is looked through in several turns; if it was cut meanwhile, from the beginning. */
static bool seeks_on(struct kv__query *q, const struct kv__result *res)
{
    struct kv_op first;
    if (q->op.code != KV_SEEK) return res->more;
    check(kv_op_decode(slice_of(q->bytes, q->nbytes), &first) == 0);
    bool cut = res->reply.status == -ENXIO && q->op.off != first.off;
    if (cut) q->op = first;
    else if (res->more) q->op.off = res->reply.off;
    return cut || res->more;
}

/* The log of an idle cluster does not tell how much time has passed. */
static void read_entry_sessions(struct kv_server *s, const struct kv_op *op, struct kv__result *res)
{
    kv__query_blank(s->store, res);
    res->reply.status = kv__entry_sessions_read(s->store, op, kv__cluster_now(s), res);
}

static void read_store(struct kv__query *q, const struct kv_statfs *disk, struct kv__result *res)
{
    const struct kv__store *st = q->server->store;
    struct kv__listings *listings = q->server->queries->listings;
    if (kv__listings_have(listings, q)) return kv__listings_collect(listings, q, res);
    kv__query_blank(st, res);
    if (!kv__kept_query(st, q->call.session, &q->op, res)) {
        if (q->op.code == KV_ENTRY_READ) kv__listings_start(listings, q, res);
        else kv__query(st, &q->op, disk, res);
    }
    if (q->op.code == KV_KEPT_LIST) kv__unsaved_list(q, res);
    kv__kept_hide_holes(st, q->call.session, &res->reply.attr);
}

static void execute(struct kv__query *q, bool lease)
{
    struct kv_server *s = q->server;
    struct kv__result *res = &s->queries->scratch;
    struct kv_statfs disk = {0};
    if (kv_reads_snapshot(&q->op)) s->queries->snapshot_read_at = clock_now(s->clock);
    if (is_statfs(q) && !kv__available_query(q, &disk)) return postpone_statfs(q);
    if (kv__any_node_op(q->op.code)) kv__any_node_query(s, &q->op, res);
    else if (kv__is_scan(q->op.code)) kv__scans_query(q, res);
    else if (q->op.code == KV_RELEASE_ASK) kv__orphans_query(q->conn, res);
    else if (q->op.code == KV_QUOTA_LIST || q->op.code == KV_QUOTA_GET) kv__quotas_query(q, kv__leases_informed(s), res);
    else if (q->op.code == KV_STANDBY_DAMAGE || q->op.code == KV_STANDBY_LOSSES) kv__standby_damage(s, &q->op, res);
    else if (q->op.code == KV_COPIES_STATUS) kv__place_query(s->place, res);
    else if (q->op.code == KV_ENTRY_SESSION_READ) read_entry_sessions(s, &q->op, res);
    else read_store(q, &disk, res);
    if (lease && !node_read_valid(s->node)) {
        kv__listings_forget(s->queries->listings, q);
        node_read(s->node, &q->read);
        return;
    }
    if (kv__listings_have(s->queries->listings, q)) return;
    if (q->op.code == KV_LOCK_POLL && kv__locks_park(q, &res->reply)) return;
    if (q->op.code == KV_FEED_POLL && kv__feed_park(q, &res->reply)) return;
    if (q->op.code == KV_LOCK_QUERY) kv__locks_review_query(s, &res->reply);
    if (seeks_on(q, res)) {
        q->resumed = true;
        bool ends_turn = kv__named_answers(&q->op) || kv__is_scan(q->op.code) || q->op.code == KV_DELTA ||
                         q->op.code == KV_DELTA_READ;
        kv__flow_took(q->conn, ends_turn ? KV_TURN_BYTES + 1 : KV_TURN_BYTES / KV_TURN_SEEKS);
        kv__query_again(q);
    } else if (res->npieces) {
        kv__query_payload(q, res);
    } else if (!must_wait(q, res->data.n)) {
        kv__standby_hash(&q->op, s->config.hash, res);
        kv__query_answer(q, &res->reply);
    }
}

/* Is there room for its answer? Where a turn has made many large ones, that is found out before the work. */
static bool has_turn(const struct kv__query *q)
{
    bool spent = kv__flow_load(q->server)->turn_bytes > KV_TURN_BYTES;
    size_t bytes = max_u64(q->want, q->cost);
    if (spent) bytes = max_u64(bytes, true_cost_of(q));
    if ((q->op.code == KV_SEEK || q->resumed) && spent) bytes = KV_SMALL_ANSWER + 1;
    return kv__flow_may_answer(q->conn, bytes);
}

static void wait_for_turn(struct kv__query *q)
{
    kv__flow_next(q->conn);
    hold(q);
}

/* Takes over a query that the caller's identity does not permit. */
static bool denies(struct kv__query *q, bool lease)
{
    int err = kv__access_query(q);
    if (err && lease && !node_read_valid(q->server->node)) node_read(q->server->node, &q->read);
    else if (err) kv__query_answer(q, &(struct kv_reply){.status = err, .index = q->server->store->local.as_of});
    return err != 0;
}

static void repacked(struct kv__query *q, const struct kv_reply *reply)
{
    if (!q->conn->conn) kv__query_drop(q);
    else if (reply) kv__query_answer(q, reply);
    else send_away(q);
}

static void may_read(struct node_read *r, int err, bool lease)
{
    struct kv__query *q = r->arg;
    if (!q->conn->conn) kv__query_drop(q);
    else if (err) send_away(q);
    else if (denies(q, lease) || (!kv__listings_have(q->server->queries->listings, q) && kv__blocked_take_query(q))) return;
    else if (!has_turn(q)) wait_for_turn(q);
    else if (q->op.code == KV_CAS) kv__cas_compare(q, lease);
    else if (q->applied) kv__txn_fill(q);
    else if (q->op.code == KV_TXN) kv__txn_compare(q, lease);
    else if (q->op.code == KV_REPACK_STEP) kv__repack_start(&q->server->queries->repacks, q, repacked);
    else execute(q, lease);
}

void kv__query_again(struct kv__query *q)
{
    q->read = (struct node_read){.done = may_read, .arg = q};
    list_init(&q->read.link);
    if (kv__any_node_op(q->op.code)) may_read(&q->read, 0, false);
    else node_read(q->server->node, &q->read);
}

static void take_room(struct kv__query *q, size_t cost)
{
    kv__flow_add_reads(q->conn, cost);
    q->cost += cost;
}

void kv__query_activate(struct kv__query *q) { list_push_back(&q->server->queries->active, &q->link); }

static void begin(struct kv__query *q)
{
    take_room(q, cost_of(q));
    kv__query_activate(q);
    kv__query_again(q);
}

static bool may_answer(const struct kv__query *q) { return q->server->leading || kv__any_node_op(q->op.code); }

void kv__query_start(struct kv__query *q)
{
    struct kv__conn *c = q->conn;
    check(q->cost == 0 && list_empty(&q->link));
    if (!c->conn) {
        kv__query_drop(q);
        return;
    }
    if (!may_answer(q)) {
        send_away(q);
        return;
    }
    if (list_empty(&c->held) && may_begin(q)) begin(q);
    else hold(q);
}

void kv__query_release_held(struct kv__conn *c)
{
    if (c->releasing) return;       /* dropping a query releases others, too: not one inside the other */
    c->releasing = true;
    while (c->conn && !list_empty(&c->held)) {
        struct kv__query *q = container_of(c->held.next, struct kv__query, link);
        if (!may_begin(q)) break;
        list_remove(&q->link);
        if (may_answer(q)) begin(q);
        else send_away(q);
    }
    c->releasing = false;
    kv__flow_ease(c);
}

/* ---- bytes out of the log ---- */

static void payload_done(struct kv__query *q, struct kv__result *res, int err)
{
    if (!q->conn->conn) {
        kv__query_drop(q);
        return;
    }
    if (err && kv__any_node_op(q->op.code)) {
        kv__query_answer(q, &(struct kv_reply){.status = -EAGAIN});
        return;
    }
    bool may_pass = err && err != KV__INVALID_BLOCK;
    bool settled = q->applied, died = may_pass && kv__piece_died(q, &res->pieces[q->read_bad]);
    /* Rotten or missing here, and no peer to ask: the tick tries again; others go on. */
    if (err == -ENOTCONN && !died) {
        kv__propose_yield(q);
        kv__result_free(&q->res);
        set_aside(q);
        return;
    }
    /* What has died is not lost: the file has other bytes now. */
    if (may_pass && (++q->tries < KV_READ_TRIES || (died && !settled))) {
        kv__query_again(q);
        return;
    }
    if (q->op.code == KV_CAS) {
        kv__cas_bytes(q, res, err);
        return;
    }
    if (q->applied ? err != 0 : q->op.code == KV_TXN) {
        kv__txn_bytes(q, res, err);
        return;
    }
    if (err) {
        if (may_pass) trace_error(q->server->trace, "%s: cannot read file data: %s", kv_code_name(q->op.code), err_text(err));
        res->reply = (struct kv_reply){.status = -EIO, .index = res->reply.index};
    }
    kv__standby_hash(&q->op, q->server->config.hash, res);
    kv__query_answer(q, &res->reply);
}

/* An answer holds its memory while it waits for a thread. Beyond this limit, the loop handles cached data itself. */
static bool threads_have_room(const struct kv_server *s) { return kv__flow_load(s)->reads_bytes <= THREADED_BYTES; }

/* Sets the length of each read that has succeeded to 0. */
static void try_reads(struct kv_server *s, struct log_read *reads, uint32_t n)
{
    uint32_t tried = 0;
    for (struct log_read *r = reads; r < reads + n; r++) {
        bool goes_alone = r->n >= LOG_LARGE_READ ? !threads_have_room(s) : n == 1;
        if (goes_alone && node_try_payload(s->node, r->index, r->off, r->n, r->p) == 0) r->n = 0;
        tried += goes_alone;
    }
    if (tried < n) node_try_payloads(s->node, reads, n);
}

/* Fills in the next portion of the pieces. Those that would wait for the disk, how many it returns, are the first of it then; if
 * there is a next portion, so does the last one, so that the loop gets its turn. */
static uint32_t next_portion(struct kv__query *q, struct kv__result *res)
{
    uint32_t left = 0, most = KV_READ_PIECES << 2 * min_u64(q->tries, KV_READ_GROWS);
    uint32_t end = q->passed + kv__piece_portion(res, q->passed, most);
    q->portion = q->passed;
    q->passed = end;
    uint32_t n = end - q->portion;
    struct log_read *reads = kv__piece_reads(res, q->portion, n, NULL, NULL);
    try_reads(q->server, reads, n - (end < res->npieces));
    for (uint32_t i = 0; i < n && !q->read_err; i++) {
        const struct kv__piece piece = res->pieces[q->portion + i];
        bool unpacks_later = piece.table && piece.plain >= LOG_LARGE_READ && threads_have_room(q->server);
        if (reads[i].n || unpacks_later) res->pieces[q->portion + left++] = piece;
        else q->read_err = kv__lost_finish_piece(q->server, res, q->portion + i, &reads[i]);
    }
    free(reads);
    return q->read_err ? 0 : left;
}

static void begin_reads(struct kv__query *q, uint32_t n);

static uint32_t piece_of(const struct kv__query *q, const struct log_read *r) { return q->portion + (uint32_t)(r - q->reads); }

static void piece_filled(struct log_read *r, int err)
{
    struct kv__query *q = r->arg;
    if (err && !q->read_err) {
        q->read_err = err;
        q->read_bad = piece_of(q, r);
    }
    if (--q->reading > 0) return;
    free(q->reads);
    q->reads = NULL;
    uint32_t n = q->read_err || !q->conn->conn ? 0 : next_portion(q, &q->res);
    if (n) begin_reads(q, n);
    else payload_done(q, &q->res, q->read_err);
}

static void piece_read(struct log_read *r, int err)
{
    struct kv__query *q = r->arg;
    const struct kv__unpack piece = {q->server, &q->res, piece_of(q, r), r, piece_filled};
    if (q->reads_locally) kv__advice_read_ended(q->server);
    if (err) piece_filled(r, err);
    else kv__unpack_start(&q->server->queries->unpackings, &piece);
}

static bool is_small(const struct kv__query *q)
{
    bool of_one_file = q->op.code == KV_READ || q->op.code == KV_READ_AT || q->op.code == KV_READ_PROBE;
    return log_hot_note_read(node_log(q->server->node),
                             (struct log_file_range){of_one_file ? q->op.ino : 0, q->op.off, q->res.reply.data.n});
}

static void begin_reads(struct kv__query *q, uint32_t n)
{
    struct kv_server *s = q->server;
    q->reads = kv__piece_reads(&q->res, q->portion, n, piece_read, q);
    const bool small = is_small(q);
    for (uint32_t i = 0; i < n; i++) q->reads[i].small = small;
    q->reading = n;
    q->reads_locally = node_has_payloads(s->node, q->reads, n);
    if (q->reads_locally) kv__advice_reads_began(s, n);
    node_payloads(s->node, q->reads, n);
}

/* Some pieces wait for the disk: the buffer goes over to the query until they are all there. */
static void read_later(struct kv__query *q, struct kv__result *res, uint32_t n)
{
    if (res != &q->res) {
        kv__result_free(&q->res);
        q->res = *res;
        *res = (struct kv__result){0};
    }
    begin_reads(q, n);
}

/* The answer is of this size. False: there is no room for it now. */
static bool fits(struct kv__query *q, size_t bytes)
{
    if (bytes <= q->cost) return true;
    q->want = bytes;
    if (q->conn->busy > q->cost && q->conn->busy - q->cost + bytes > KV_CONN_BYTES) return false;
    take_room(q, bytes - q->cost);
    return true;
}

void kv__query_payload(struct kv__query *q, struct kv__result *res)
{
    size_t cost = kv__result_cost(res);
    if (must_wait(q, cost)) return;
    q->passed = 0;
    q->read_err = 0;
    uint32_t left = next_portion(q, res);
    if (left == 0) payload_done(q, res, q->read_err);
    else if (fits(q, cost)) read_later(q, res, left);
    else hold(q);
}

void kv__query_free_all(struct kv_server *s)
{
    clock_disarm(s->clock, &s->queries->retry);
    kv__unpack_cancel_all(&s->queries->unpackings);
    kv__repack_free(&s->queries->repacks);
    for (struct list *l; (l = list_pop_front(&s->queries->active));) {
        struct kv__query *q = container_of(l, struct kv__query, link);
        q->reading = 0;
        kv__query_drop(q);
    }
    for (struct list *l; (l = list_pop_front(&s->queries->unused));) free(container_of(l, struct kv__query, link));
    kv__result_free(&s->queries->scratch);
    kv__listings_free(s->queries->listings);
    free(s->queries);
}
