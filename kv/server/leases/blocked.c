/* blocked.c - calls that wait at the leader for a lease, and polls that wait for a recall. See leases.h.
 *
 * Nothing records what a call is waiting for. A review computes its conflicts again, because returning one lease can
 * change where a path leads. */
#include "kv/proto/programs.h"
#include "fs/accounts/adoption.h"
#include "kv/server/cluster/clients.h"
#include "kv/server/space/memory.h"
#include "kv/server/space/refusals.h"
#include "kv/server/leases/resends.h"
#include "kv/server/leases/unsaved.h"
#include "kv/server/space/space.h"
#include "kv/store/space/protection.h"

#include <stdlib.h>

#define REVIEW_NS  (100 * NS_PER_MS)
#define PROGRAM_NS (250 * NS_PER_MS) /* The lease of a program that has just ended is back by then. */
/* Waiting changes must not trigger the backpressure that would keep holders from returning their leases. */
#define BLOCKED_BYTES_MAX ((size_t)64 * MIB)

struct kv__review {
    struct timer timer;
    uint64_t at;       /* UINT64_MAX: not armed */
    uint64_t releases; /* kv__lease_state.releases at the last review */
    size_t blocked_bytes;
};

static struct kv__query *query_of(struct list *link) { return container_of(link, struct kv__query, link); }

static void review_by(struct kv_server *s, uint64_t at)
{
    if (at >= s->review->at) return;
    s->review->at = at;
    clock_arm(s->clock, &s->review->timer, at);
}

struct program_wait {
    struct kv_server *server;
    enum kv_program_wait how;
    kv__conflict_fn *report;
    void *ctx;
    bool found;
};

static void filter_conflict(void *ctx, const struct kv__conflict *conflict)
{
    struct program_wait *w = ctx;
    struct kv__conflict lease = *conflict;
    if (w->how == KV_WAIT_ONLY_PROGRAMS && !kv__is_program(&lease) && !kv__leases_runs(w->server, &lease)) return;
    if (w->how == KV_WAIT_ENDS_PROGRAMS && kv__is_program(&lease)) lease.keep = KV_LEASE_NONE;
    w->found = true;
    if (w->report) w->report(w->ctx, &lease);
}

/* Below level 0.15.0 no mount reports its programs, so only a recall finds them. */
static bool conflicts(const struct kv__query *q, kv__conflict_fn *report, void *ctx)
{
    const struct kv__store *st = q->server->store;
    struct kv_op awaited;
    bool waits = q->op.code == KV_LEASE_WAIT && kv_op_decode(q->op.data, &awaited) == 0;
    if (!waits || awaited.code != KV_WRITE || st->level < LEVEL_0_15)
        return kv__conflicts(st, q->call.session, waits ? &awaited : &q->op, report, ctx);
    struct program_wait w = {.server = q->server, .how = awaited.flags, .report = report, .ctx = ctx};
    kv__conflicts(st, q->call.session, &awaited, filter_conflict, &w);
    return w.found;
}

enum obstacle { OBSTACLE_NONE, OBSTACLE_LEASE, OBSTACLE_PROGRAM };

struct recall {
    const struct kv__query *q;
    enum obstacle worst;
};

static void recall_one(void *ctx, const struct kv__conflict *conflict)
{
    struct recall *r = ctx;
    const bool is_alive = kv__leases_recall(r->q->server, conflict) >= r->q->parked_at + PROGRAM_NS;
    if (r->worst != OBSTACLE_PROGRAM)
        r->worst = kv__is_program(conflict) && is_alive ? OBSTACLE_PROGRAM : OBSTACLE_LEASE;
}

/* Recalls the leases that a waiting call needs. */
static enum obstacle recall_for(const struct kv__query *q)
{
    struct recall recall = {.q = q};
    return conflicts(q, recall_one, &recall) && !recall.worst ? OBSTACLE_LEASE : recall.worst;
}

static void recall_for_adoption(void *server, const struct kv__conflict *conflict)
{
    kv__leases_recall(server, conflict);
}

static bool is_poll(const struct kv__query *q) { return q->op.code == KV_LEASE_POLL || q->op.code == KV_KEPT_POLL; }

static bool awaits_resend(const struct kv__query *q)
{
    struct kv_server *s = q->server;
    if (kv_asks_for_write_back(&q->op)) return kv__unsaved_await(q);
    if (kv_is_change(q->op.code) || (q->op.code != KV_KEPT_POLL && !kv__marks_exist(s->store->map))) return false;
    uint64_t now = clock_now(s->clock);
    const struct kv__resend_call call = {q->call.session, &q->op, q->parked_at ? q->parked_at : now, now};
    return kv__resends_delay(kv__admit_resends(s), s->store, call);
}

static bool behind_barrier(const struct kv__store *st, const struct kv__call *call)
{
    struct kv__barrier barrier;
    struct kv__session session;
    if (!st->leases.present || !kv__barrier_load(st->map, call->session, &barrier)) return false;
    return call->seq > call->floor && kv__session_load(st->map, call->session, &session) &&
           kv__behind_barrier(st, &session, call->seq);
}

/* ---- adding and removing ---- */

static void redirect(struct kv__query *q)
{
    kv__send_redirect(q->conn, q->call.id);
    kv__query_drop(q);
}

static void park(struct kv__query *q, struct list *after)
{
    kv__propose_yield(q);
    kv__query_pause(q);
    list_insert_after(after, &q->link);
    q->server->review->blocked_bytes += q->nbytes;
    q->parked_at = clock_now(q->server->clock);
    if (!is_poll(q)) kv__clients_count_wait(q->conn);
    review_by(q->server, q->poll_until);
}

static struct kv__query *unpark(struct list *link)
{
    struct kv__query *q = query_of(link);
    list_remove(link);
    q->server->review->blocked_bytes -= q->nbytes;
    if (!is_poll(q)) kv__clients_count_waited(q->conn, clock_now(q->server->clock) - q->parked_at);
    return q;
}

bool kv__blocked_take_query(struct kv__query *q)
{
    struct kv__conn *c = q->conn;
    if (q->op.code == KV_LEASE_PROGRAMS || q->op.code == KV_PROGRAM_LIST) {
        kv__leases_programs(q);
        return true;
    }
    if (q->op.code == KV_LEASE_POLL) {
        if (kv__leases_poll(q)) return true;
    } else if (q->op.code == KV_LEASE_WAIT && !q->poll_until && clock_now(q->server->clock) < c->applicant.retry_at) {
        q->poll_until = c->applicant.retry_at; /* The change was refused to make way for a RELEASE: see admit.h. */
    } else if (q->applied || !(awaits_resend(q) || conflicts(q, NULL, NULL))) {
        if (q->op.code != KV_LEASE_WAIT && q->op.code != KV_KEPT_POLL) return false;
        struct kv_reply reply = {0};
        if (q->op.code == KV_KEPT_POLL)
            reply = kv__resends_deliver(kv__admit_resends(q->server), q->call.session, clock_now(q->server->clock));
        reply.index = q->server->store->local.as_of;
        kv__query_answer(q, &reply);
        return true;
    }
    c->blocked.nqueries++;
    park(q, c->blocked.queries.prev);
    c->refs++;
    kv__query_release_held(c);
    kv__conn_unref(c);
    return true;
}

bool kv__blocked_ahead(const struct kv__conn *c, const struct kv__call *call)
{
    return call->seq && (!list_empty(&c->blocked.changes) || behind_barrier(c->server->store, call));
}

void kv__blocked_add_change(struct kv__query *q)
{
    struct list *changes = &q->conn->blocked.changes;
    struct list *after = changes->prev;
    if (!q->conn->conn || q->server->review->blocked_bytes > BLOCKED_BYTES_MAX) {
        redirect(q);
        return;
    }
    while (after != changes && query_of(after)->call.seq > q->call.seq) after = after->prev;
    park(q, after);
}

void kv__blocked_clear(struct kv__conn *c)
{
    c->refs++;
    c->blocked.nqueries = 0;
    while (!list_empty(&c->blocked.changes)) redirect(unpark(c->blocked.changes.next));
    while (!list_empty(&c->blocked.queries)) redirect(unpark(c->blocked.queries.next));
    kv__conn_unref(c);
}

/* ---- reviews ---- */

static int admit_again(struct kv__query *q, uint64_t now)
{
    struct kv__conn *c = q->conn;
    int verdict = KV__ADMIT_WAIT;
    if (now >= c->applicant.retry_at)
        verdict = kv__admit(c, q->call.session, &q->op, kv__space_admit(c->server, &q->op, q->nbytes));
    if (verdict == KV__ADMIT_WAIT) review_by(c->server, c->applicant.retry_at);
    return verdict;
}

/* A barrier waits for every earlier number, and thus for the refusals that have not been proposed. */
static bool awaits_predecessor(struct kv__query *q)
{
    if (!behind_barrier(q->server->store, &q->call)) return false;
    kv__refusals_propose(q->conn, &q->call);
    return true;
}

/* Moves the changes that are refused without a log entry to `refused`, because a reply can close the connection. */
static void review_changes(struct kv__conn *c, uint64_t now, struct list *refused)
{
    uint64_t successor = 0; /* of the change that was proposed last */
    bool stopped = c->away; /* The client repeats them after an earlier change, which they must not overtake. */
    list_for_each_safe(link, next, &c->blocked.changes)
    {
        struct kv__query *q = query_of(link);
        const enum obstacle obstacle = recall_for(q);
        stopped |= obstacle == OBSTACLE_LEASE;
        stopped = stopped || (q->call.seq != successor && awaits_predecessor(q));
        /* Deletions that have waited for a lease were admitted without regard to each other. */
        if (!stopped && !q->awaits_space) q->awaits_space = kv__memory_needs_releases(c->server, &q->op);
        int refusal = obstacle == OBSTACLE_PROGRAM ? -ETXTBSY : !stopped && q->awaits_space ? admit_again(q, now) : 0;
        stopped = stopped || refusal == KV__ADMIT_WAIT;
        if (stopped) continue;
        successor = q->call.seq + 1;
        if (kv__refusals_defer(c, &q->call, refusal)) {
            q->res.reply = (struct kv_reply){.status = refusal, .index = c->server->store->local.as_of};
            list_push_back(refused, &unpark(link)->link);
        } else if (refusal) {
            kv__propose_refusal(c->server, c, &q->call, q->op.code, refusal, unpark(link));
        } else {
            kv__propose(c->server, c, &q->call, &q->op, slice_of(q->bytes, q->nbytes), unpark(link));
        }
    }
    if (stopped) review_by(c->server, now + REVIEW_NS);
}

static bool must_wait(const struct kv__query *q, uint64_t now)
{
    if (q->op.code != KV_LEASE_POLL) return now < q->poll_until || awaits_resend(q);
    return now < q->poll_until && !kv__leases_have_recalls(q->server, q->op.off);
}

static void review_queries(struct kv__conn *c, bool polls, uint64_t now, struct list *ready, struct list *refused)
{
    list_for_each_safe(link, next, &c->blocked.queries)
    {
        struct kv__query *q = query_of(link);
        if (polls != (q->op.code == KV_LEASE_POLL)) continue;
        const enum obstacle obstacle = polls ? OBSTACLE_NONE : recall_for(q);
        if (obstacle == OBSTACLE_LEASE || must_wait(q, now)) {
            review_by(c->server, polls || now < q->poll_until ? q->poll_until : now + REVIEW_NS);
            continue;
        }
        c->blocked.nqueries--;
        if (obstacle) q->res.reply = (struct kv_reply){.status = -ETXTBSY, .index = c->server->store->local.as_of};
        list_push_back(obstacle ? refused : ready, &unpark(link)->link);
    }
}

static void review(struct timer *timer)
{
    struct kv_server *s = timer->arg;
    uint64_t now = clock_now(s->clock);
    struct list ready, refused;
    list_init(&ready);
    list_init(&refused);
    s->review->at = UINT64_MAX;
    s->review->releases = s->store->local.lease_releases;
    kv__leases_begin_review(s);
    list_for_each(link, &s->conns)
    {
        review_changes(container_of(link, struct kv__conn, link), now, &refused);
        review_queries(container_of(link, struct kv__conn, link), false, now, &ready, &refused);
    }
    if (s->leading && kv__adoption_conflicts(s->store, recall_for_adoption, s)) review_by(s, now + REVIEW_NS);
    /* Polls come last, so that they deliver the recalls of this review. */
    list_for_each(link, &s->conns)
        review_queries(container_of(link, struct kv__conn, link), true, now, &ready, &refused);
    while (!list_empty(&ready)) kv__query_start(query_of(list_pop_front(&ready)));
    while (!list_empty(&refused)) {
        struct kv__query *q = query_of(list_pop_front(&refused));
        kv__query_answer(q, &q->res.reply);
    }
}

void kv__blocked_applied(struct kv_server *s)
{
    const bool waits = s->review->blocked_bytes || (s->leading && fs_adoption_root(&s->store->fs));
    const bool has_news = s->review->releases != s->store->local.lease_releases;
    if (waits && (has_news || (s->review->at == UINT64_MAX && !s->review->blocked_bytes))) review_by(s, 0);
}

void kv__blocked_end_polls(struct kv__conn *c)
{
    list_for_each(link, &c->blocked.queries)
    {
        if (query_of(link)->op.code == KV_LEASE_POLL) query_of(link)->poll_until = clock_now(c->server->clock);
    }
    review_by(c->server, 0);
}

void kv__blocked_reset(struct kv_server *s)
{
    list_for_each_safe(link, next, &s->conns) kv__blocked_clear(container_of(link, struct kv__conn, link));
}

void kv__blocked_init(struct kv_server *s)
{
    s->review = xmalloc(sizeof *s->review);
    *s->review = (struct kv__review){.timer = {.fire = review, .arg = s}, .at = UINT64_MAX};
}

void kv__blocked_free(struct kv_server *s)
{
    kv__blocked_reset(s);
    clock_disarm(s->clock, &s->review->timer);
    free(s->review);
}
