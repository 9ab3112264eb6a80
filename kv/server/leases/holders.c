/* holders.c - renews, recalls and revokes leases. See leases.h.
 *
 * Safety rests on one rule: the leader proposes a revocation only when the last renewal has run out, with a margin for
 * clock drift, and it does not renew that epoch afterwards. */
#include "base/scoped.h"
#include "kv/lock/table.h"
#include "kv/proto/programs.h"
#include "kv/proto/tight.h"
#include "kv/server/cluster/clients.h"
#include "kv/server/space/memory.h"
#include "kv/server/space/quotas.h"
#include "kv/server/space/space.h"
#include "kv/space/shortage.h"

#include <stdlib.h>

#define SHARED_SILENCE_NS    (2700 * NS_PER_MS)
#define EXCLUSIVE_SILENCE_NS (9500 * NS_PER_MS)
#define GRACE_NS             (1 * NS_PER_S) /* The least time between a recall and the revocation of exclusive leases. */
#define PAUSE_NS             (KV_TICK_NS + 250 * NS_PER_MS) /* A running leader looks at the clock more often. */
#define IGNORED_NS           (4 * NS_PER_S) /* A holder that leaves a recall unanswered for this long is not renewed. */
#define RECALL_BYTES_MAX     ((size_t)4096 * KV_LEASE_REQUEST_BYTES)

struct kv__leases {
    struct list holders;
    uint64_t awake_since; /* when this node was elected, or resumed after a pause */
    uint64_t looked;      /* the last call of kv__leases_awake_since() */
    uint64_t reviews;     /* how many have started */
    struct buf scratch;
};

struct holder {
    struct list link;
    uint64_t session, epoch;
    uint64_t renewed;
    uint64_t streamed;  /* when its stream last made progress */
    uint64_t recalled;  /* since when some call has been waiting for it; 0: none has */
    uint64_t review;    /* the last review in which a call was waiting for it */
    uint32_t tight_tag; /* of the list that it is known to have, or 0 */
    bool writeback, fenced;
    enum kv_lease revoked; /* the highest level whose revocation has been proposed */
    struct buf recalls;    /* not delivered yet */
    struct buf programs;   /* of its last LEASE_PROGRAMS */
};

static struct holder *find(struct kv_server *s, uint64_t epoch)
{
    list_for_each(link, &s->leases->holders)
    {
        struct holder *h = container_of(link, struct holder, link);
        if (h->epoch == epoch) return h;
    }
    return NULL;
}

static struct holder *find_or_add(struct kv_server *s, uint64_t session, uint64_t epoch)
{
    struct holder *h = find(s, epoch);
    if (h) return h;
    h = xmalloc(sizeof *h);
    *h = (struct holder){.session = session, .epoch = epoch};
    list_push_front(&s->leases->holders, &h->link);
    return h;
}

/* The session's holder if its leases can be renewed, or else NULL. */
static struct holder *renewable(struct kv_server *s, uint64_t session)
{
    struct kv__holder row;
    if (!kv__holder_load(s->store->map, session, &row) || !row.epoch || row.expired) return NULL;
    struct holder *h = find_or_add(s, session, row.epoch);
    h->writeback = row.writeback;
    return h->fenced ? NULL : h;
}

static void forget(struct holder *h)
{
    list_remove(&h->link);
    buf_free(&h->recalls);
    buf_free(&h->programs);
    free(h);
}

void kv__leases_init(struct kv_server *s)
{
    s->leases = xcalloc(1, sizeof *s->leases);
    list_init(&s->leases->holders);
}

void kv__leases_reset(struct kv_server *s)
{
    s->leases->awake_since = clock_now(s->clock);
    list_for_each_safe(link, next, &s->leases->holders) forget(container_of(link, struct holder, link));
}

void kv__leases_free(struct kv_server *s)
{
    kv__leases_reset(s);
    buf_free(&s->leases->scratch);
    free(s->leases);
}

uint64_t kv__leases_awake_since(struct kv_server *s)
{
    uint64_t now = clock_now(s->clock);
    if (now - s->leases->looked > PAUSE_NS) s->leases->awake_since = now;
    s->leases->looked = now;
    return s->leases->awake_since;
}

uint64_t kv__leases_woke_at(const struct kv_server *s) { return s->leases->awake_since; }

/* How long the leader has been running since `time`. */
static uint64_t awake_after(struct kv_server *s, uint64_t time)
{
    uint64_t start = max_u64(time, kv__leases_awake_since(s));
    return s->leases->looked - start;
}

void kv__leases_tick(struct kv_server *s)
{
    kv__leases_awake_since(s);
    list_for_each_safe(link, next, &s->leases->holders)
    {
        struct holder *h = container_of(link, struct holder, link);
        struct kv__holder row;
        if (!kv__holder_load(s->store->map, h->session, &row) || row.epoch != h->epoch) forget(h);
    }
}

/* ---- renewals ---- */

/* Credit is withdrawn early enough for the changes that holders make before they hear of it. */
static bool has_room_for_credit(struct kv_server *s)
{
    uint64_t needed = kv__flow_bytes(s) + 2 * (kv__space_credit(s) + KV_LEASE_CREDIT);
    if (kv__admit_wants_credit(s) || shortage_refuses(node_gross_room(s->node), needed)) return false;
    return needed <= kv__space_available(s) && kv__memory_has_credit(s);
}

static bool lacks_list(const struct holder *h, struct slice tight)
{
    return h->writeback && tight.n && h->tight_tag != kv_tight_tag(tight);
}

static void report_tight(const struct kv__conn *c, struct holder *h, struct kv_lease_renewal *renewal)
{
    struct slice tight = kv__quotas_tight(c->server);
    if (lacks_list(h, tight)) {
        renewal->tight = tight;
        h->tight_tag = 0;
    }
}

bool kv__leases_informed(struct kv_server *s)
{
    struct slice tight = kv__quotas_tight(s);
    for (struct kv__holder row = {0}; tight.n && kv__holder_next(s->store->map, row.session, &row);) {
        const struct holder *h = find(s, row.epoch);
        if (row.exclusive && (!h || h->tight_tag != kv_tight_tag(tight))) return false;
    }
    return true;
}

static struct buf *start_renewal(const struct kv__conn *c, struct holder *h)
{
    struct kv_server *s = c->server;
    struct kv_lease_renewal renewal = {
        .epoch = h ? h->epoch : 0, .wall = kv__wall_now(s), .credit = has_room_for_credit(s)};
    if (h && h->writeback) report_tight(c, h, &renewal);
    buf_clear(&s->leases->scratch);
    kv_lease_renewal_encode(&renewal, &s->leases->scratch);
    return &s->leases->scratch;
}

bool kv__leases_poll(struct kv__query *q)
{
    struct kv_server *s = q->server;
    struct holder *h = renewable(s, q->call.session);
    uint64_t now = clock_now(s->clock);
    if (h && h->epoch != q->op.off) h = NULL;
    if (h && !q->poll_until) {
        bool urgent = q->op.flags & KV_LEASE_NO_WAIT || q->call.flags & KV_CALL_RESENT;
        h->tight_tag = q->op.flags & ~KV_LEASE_NO_WAIT;
        urgent |= lacks_list(h, kv__quotas_tight(s));
        h->renewed = now;
        q->poll_until = urgent ? now : now + KV_LEASE_POLL_NS;
    }
    if (h && h->recalls.n == 0 && now < q->poll_until) return false;
    struct buf *out = start_renewal(q->conn, h);
    if (h) {
        kv__clients_count_recalls(q->conn, h->recalls.n / KV_LEASE_REQUEST_BYTES);
        put_bytes(out, buf_slice(&h->recalls));
        buf_free(&h->recalls);
    }
    kv__query_answer(q, &(struct kv_reply){.data = buf_slice(out), .index = s->store->local.as_of});
    return true;
}

struct slice kv__leases_update(const struct kv__conn *c)
{
    struct kv_server *s = c->server;
    const struct kv_op *op = s->store->leases.op;
    if (!op) return (struct slice){0};
    uint64_t now = clock_now(s->clock);
    if (op->code == KV_LEASE_STREAM) find_or_add(s, s->store->cur.id, op->off)->streamed = now;
    struct holder *h = renewable(s, s->store->cur.id);
    if (h) h->renewed = now;
    struct buf *out = start_renewal(c, h);
    kv__lease_images(s->store, out);
    return buf_slice(out);
}

bool kv__leases_by_volume(const struct kv_server *s, uint64_t session)
{
    struct kv__holder row;
    return s->store->leases.present && kv__holder_load(s->store->map, session, &row) && row.by_volume && row.writeback;
}

struct slice kv__leases_time(struct kv_server *s)
{
    buf_clear(&s->leases->scratch);
    kv_lease_renewal_encode(&(struct kv_lease_renewal){.wall = kv__wall_now(s)}, &s->leases->scratch);
    return buf_slice(&s->leases->scratch);
}

/* ---- running programs ---- */

static int note_programs(const struct kv__query *q)
{
    struct holder *h = renewable(q->server, q->call.session);
    if (q->op.data.n % sizeof(uint64_t) || q->op.data.n > KV_PROGRAMS_MAX * sizeof(uint64_t)) return -EINVAL;
    if (!h || h->epoch != q->op.off) return -ESTALE;
    buf_free(&h->programs);
    put_bytes(&h->programs, q->op.data);
    return 0;
}

static bool keep_first_path(void *path, struct slice key)
{
    put_bytes(path, key);
    return false;
}

static void list_program(const struct kv__store *st, uint64_t session, uint64_t ino, struct buf *page)
{
    SCOPED_BUF path = {0};
    struct kv__session mount = {0};
    fs_keys(&st->fs, ino, keep_first_path, &path);
    kv__session_load(st->map, session, &mount);
    const struct kv_lock lock = {.session = session, .last = KV_LOCK_EOF, .type = KV_LOCK_SHARED};
    kv__lock_entry_encode(&(struct kv_lock_entry){ino, lock, buf_slice(&path), slice_of(mount.name, mount.name_n)},
                          page);
}

/* A file is busy only while it is leased, so a mount cannot list a file that it may not use. */
static void list_programs(struct kv_server *s, uint64_t skip, struct buf *page)
{
    const struct kv__store *st = s->store;
    uint64_t count = 0;
    list_for_each(link, &s->leases->holders)
    {
        const struct holder *h = container_of(link, struct holder, link);
        struct kv__holder row;
        if (!h->programs.n || !kv__holder_load(st->map, h->session, &row) || row.epoch != h->epoch || row.expired)
            continue;
        for (struct reader in = reader_of(buf_slice(&h->programs)); page->n < KV_PAGE_MAX && reader_left(&in);) {
            const uint64_t ino = get_u64(&in);
            if (kv__lease_get(st->map, &row, ino) != KV_LEASE_NONE && count++ >= skip)
                list_program(st, row.session, ino, page);
        }
    }
}

void kv__leases_programs(struct kv__query *q)
{
    SCOPED_BUF page = {0};
    const int status = q->op.code == KV_LEASE_PROGRAMS ? note_programs(q) : 0;
    if (q->op.code == KV_PROGRAM_LIST) list_programs(q->server, q->op.off, &page);
    kv__query_answer(
        q, &(struct kv_reply){.status = status, .data = buf_slice(&page), .index = q->server->store->local.as_of});
}

bool kv__leases_runs(struct kv_server *s, const struct kv__conflict *lease)
{
    const struct holder *h = find(s, lease->epoch);
    for (size_t at = 0; h && at < h->programs.n; at += sizeof(uint64_t))
        if (load_u64(h->programs.p + at) == lease->ino) return true;
    return false;
}

/* ---- recalls and revocations ---- */

static void revoke_up_to(struct kv_server *s, struct holder *h, enum kv_lease level)
{
    bool all = level == KV_LEASE_EXCLUSIVE;
    if (h->revoked >= level) return;
    h->fenced = true;
    h->revoked = level;
    trace_warn(s->trace, "session %llx did not answer a recall; revoking %s", (unsigned long long)h->session,
               all ? "all its leases" : "its read leases");
    kv__propose_own(
        s,
        &(struct kv_op){.code = KV_LEASE_REVOKE, .ino = h->session, .off = h->epoch, .flags = all ? KV_REVOKE_ALL : 0});
}

/* When the holder last advanced its stream. On a slow link, one chunk can take longer than any timeout. */
static uint64_t last_progress(const struct kv_server *s, const struct holder *h)
{
    uint64_t at = h->streamed;
    list_for_each(link, &s->conns)
    {
        const struct kv__conn *c = container_of(link, struct kv__conn, link);
        if (c->session == h->session) at = max_u64(at, c->sending_at);
    }
    return at;
}

void kv__leases_begin_review(struct kv_server *s) { s->leases->reviews++; }

static void await_return(struct kv_server *s, struct holder *h, uint64_t now)
{
    if (!h->recalled || h->review + 1 < s->leases->reviews) h->recalled = now;
    if (h->review != s->leases->reviews) h->streamed = last_progress(s, h);
    h->review = s->leases->reviews;
    if (awake_after(s, max_u64(h->recalled, h->streamed)) >= IGNORED_NS) h->fenced = true;
}

/* The holder of a running program rightly keeps its lease. The recall only makes it poll again at once. */
uint64_t kv__leases_recall(struct kv_server *s, const struct kv__conflict *conflict)
{
    struct holder *h = find_or_add(s, conflict->session, conflict->epoch);
    uint64_t now = clock_now(s->clock);
    if (!kv__is_program(conflict)) await_return(s, h, now);
    /* Each review queues the outstanding recalls again, which covers both this limit and lost replies. */
    if (h->recalls.n < RECALL_BYTES_MAX)
        kv_lease_request_encode(&(struct kv_lease_request){.ino = conflict->ino, .level = conflict->keep}, &h->recalls);
    if (conflict->level != KV_LEASE_EXCLUSIVE) {
        if (awake_after(s, h->renewed) >= SHARED_SILENCE_NS) revoke_up_to(s, h, KV_LEASE_SHARED);
    } else if (awake_after(s, max_u64(h->renewed, h->streamed)) >= EXCLUSIVE_SILENCE_NS &&
               now - h->recalled >= GRACE_NS) {
        revoke_up_to(s, h, KV_LEASE_EXCLUSIVE);
    }
    return h->renewed;
}

bool kv__leases_have_recalls(struct kv_server *s, uint64_t epoch)
{
    const struct holder *h = find(s, epoch);
    return h && h->recalls.n > 0;
}

bool kv__leases_fence(struct kv_server *s, uint64_t session)
{
    struct kv__holder row;
    if (!kv__holder_load(s->store->map, session, &row) || !row.epoch) return true;
    struct holder *h = find_or_add(s, session, row.epoch);
    if (awake_after(s, h->renewed) < SHARED_SILENCE_NS) return false;
    h->fenced = true;
    return true;
}
