/* check_reasons.c - what the log does not explain by itself, because the leader found it out or decided it beforehand:
 * - contents that it compared (kv/cas.c, kv/txn_leader.c) were as it says at the version that it names;
 * - a compare-and-set that it refused would have been refused at some time between the question and the refusal, and it
 *   refuses nothing else, but for lack of space (workload.c knows whether any disk lacked it), or for a quota
 *   while unlinked files counted against one;
 * - bytes that a transaction had read, and that it says are no longer kept when it is asked again, belong to no file;
 * - a session ends only when nothing was heard of its client for its time, and cluster time, which tells that, does not run
 *   ahead of the clocks. */
#include <stdlib.h>

#include "kv/store/locks/dormant.h"
#include "kv/store/txn.h"
#include "sim/check/witness.h"

#define STEP_NS (2 * (int64_t)NS_PER_S) /* what kv/propose.c counts at once, at most */

/* ---- what it compared ---- */

static void check_word(struct witness *w, const struct sim_record *r, const struct kv_cond *said, struct slice value)
{
    struct kv__result res = {0};
    const struct kv_reply *is = sim__get(w, said->key, &res);
    bool same = is->status >= 0 && is->attr.ino == said->ino && is->attr.version == said->version;
    if (same && slice_eq(is->data, value) != (said->kind == KV_IF_EQUAL_AT))
        sim__wrong(w, r, "the leader's comparison was wrong");
    kv__result_free(&res);
}

static void check_conditions(struct witness *w, const struct sim_record *r, struct slice asked, struct slice did)
{
    static struct kv_txn a, d;
    if (kv_txn_decode(asked, &a) || kv_txn_decode(did, &d) || a.nconds != d.nconds) return;
    for (unsigned i = 0; i < a.nconds; i++)
        if (a.conds[i].kind == KV_IF_VALUE && d.conds[i].kind != KV_IF_VALUE)
            check_word(w, r, &d.conds[i], a.conds[i].value);
}

void sim__before_record(struct witness *w, const struct kv__record *rec)
{
    const struct sim_record *r = sim__find(w, rec);
    struct kv_op asked, did;
    int err;
    if (!r || kv__refusal(rec->op, &err) || slice_eq(rec->op, buf_slice(&r->op))) return;
    if (kv_op_decode(rec->op, &did) || kv_op_decode(buf_slice(&r->op), &asked)) return;
    if (did.code == KV_TXN) check_conditions(w, r, asked.data, did.data);
    if (did.code != KV_CAS) return;
    struct kv_cond equal = {.kind = KV_IF_EQUAL_AT, .key = did.name, .ino = did.ino, .version = did.off};
    check_word(w, r, &equal, asked.name2);
}

/* ---- what it refused ---- */

/* Returns the highest index that had been answered when the question was asked. */
static uint64_t answered_before(const struct witness *w, const struct sim_record *r)
{
    uint64_t before = 0;
    for (const struct sim_record *x = w->history->v; x < r; x++)
        if (x->known && x->returned < r->invoked) before = max_u64(before, x->index);
    return before;
}

static bool unlinked_files_count(const struct fs *fs)
{
    for (struct fs_volume v = {0}; fs_volume_next(fs, v.id, &v);)
        if (v.unlinked.files && (v.limit.bytes || v.limit.files)) return true;
    return false;
}

/* Has the key changed since anything was answered before the question? */
static bool changed_since(const struct witness *w, const struct sim_record *r, struct slice key)
{
    const struct kv__history *h = &w->store->local.history;
    struct kv__cursor at;
    struct kv_event ev;
    struct slice raw;
    check(kv__history_seek(h, answered_before(w, r) + 1, 0, &at) == 0);
    while (kv__history_next(h, &at, &ev, &raw) == 1)
        if (slice_eq(ev.key, key)) return true;
    return false;
}

static int compare(struct witness *w, const struct kv_op *cas)
{
    struct kv__result res = {0};
    const struct kv_reply *is = sim__get(w, cas->name, &res);
    int err = is->status == -ENOENT ? QE_MISMATCH : is->status;
    if (!err && !slice_eq(is->data, cas->name2)) err = QE_MISMATCH;
    kv__result_free(&res);
    return err;
}

/* The whole batch has been executed: only then its events are told. */
void sim__after_batch(struct witness *w)
{
    if (unlinked_files_count(&w->store->fs)) w->unlinked_at = w->index;
    for (uint32_t i = 0; i < w->nrecords; i++) {
        const struct sim_record *r = sim__find(w, &w->records[i]);
        struct kv_op asked;
        int err;
        if (!r || !kv__refusal(w->records[i].op, &err) || w->found[r - w->history->v] != w->index) continue;
        if (err == -ENOSPC || kv_op_decode(buf_slice(&r->op), &asked)) continue;
        if (err == -EDQUOT && w->unlinked_at && w->unlinked_at >= answered_before(w, r)) continue;
        if (asked.code == KV_MEMBER_DRAIN && (err == -EPERM || err == -ENOENT)) continue; /* by the leader's view of the members */
        if (asked.code != KV_CAS || (compare(w, &asked) != err && !changed_since(w, r, asked.name)))
            sim__wrong(w, r, "refused without a reason");
    }
}

/* ---- what it says is gone ---- */

/* When entry `upto` was asked for, the answer had been given: by then bytes of it have to be dead. */
struct gone {
    const struct sim_record *record;
    uint64_t upto;
    struct kv__piece piece; /* one of those it was made from */
};

void sim__said_gone(struct witness *w, const struct sim_record *r, const struct kv_reply *draft)
{
    struct kv__result res = {0};
    uint64_t upto = UINT64_MAX;
    const struct sim_record *end = w->history->v + w->history->n;
    for (const struct sim_record *x = r; x < end; x++)
        if (x->change && x->known && x->invoked > r->returned) upto = min_u64(upto, x->index);
    check(kv__txn_reply(draft, &res) == 0);
    w->gone = xrealloc(w->gone, (w->ngone + res.npieces) * sizeof *w->gone);
    for (uint32_t i = 0; i < res.npieces; i++) w->gone[w->ngone++] = (struct gone){r, upto, res.pieces[i]};
    kv__result_free(&res);
}

struct part {
    uint32_t off, end, live;
};

static void count_live(void *ctx, uint32_t off, uint32_t len)
{
    struct part *p = ctx;
    uint32_t from = off > p->off ? off : p->off, to = off + len < p->end ? off + len : p->end;
    if (from < to) p->live += to - from;
}

static bool is_whole(const struct witness *w, const struct kv__piece *piece)
{
    struct part p = {.off = piece->off, .end = piece->off + piece->stored.bytes};
    fs_live_ranges(&w->store->fs, piece->index, count_live, &p);
    return p.live == piece->stored.bytes;
}

/* Judges those that had been answered before entry `index` was asked for. */
static void check_gone(struct witness *w, uint64_t index)
{
    size_t keep = 0;
    for (size_t i = 0, next; i < w->ngone; i = next) {
        const struct sim_record *r = w->gone[i].record;
        bool due = w->gone[i].upto <= index, whole = true;
        for (next = i; next < w->ngone && w->gone[next].record == r; next++) {
            if (due)
                whole = whole && is_whole(w, &w->gone[next].piece);
            else
                w->gone[keep++] = w->gone[next];
        }
        if (due && whole) sim__wrong(w, r, "data that still exists was reported as gone");
    }
    w->ngone = keep;
}

void sim__before_batch(struct witness *w) { check_gone(w, w->index); }

/* ---- sessions ---- */

struct life {
    uint64_t id, ttl, seen; /* seen: cluster time of the last sign of life */
    bool over;
};

static int by_id(const void *a, const void *b)
{
    const struct life *x = a, *y = b;
    return x->id < y->id ? -1 : x->id > y->id;
}

static struct life *life_of(const struct witness *w, uint64_t id)
{
    struct life key = {.id = id};
    return w->nlives ? bsearch(&key, w->lives, w->nlives, sizeof key, by_id) : NULL;
}

/* Opened, or asked for again. Ids rise. */
static void opened(struct witness *w, uint64_t id, uint64_t ttl_ms)
{
    struct life *l = life_of(w, id);
    if (!l) {
        w->lives = xrealloc(w->lives, (w->nlives + 1) * sizeof *l);
        l = &w->lives[w->nlives++];
        *l = (struct life){.id = id, .ttl = ttl_ms * NS_PER_MS};
    }
    l->seen = w->now;
}

/* A dormant session may end at any moment until its next change, so it too must have outlived its timeout. */
static void expired(struct witness *w, uint64_t id)
{
    struct life *l = life_of(w, id);
    struct kv__session still;
    if (!l || (kv__session_load(w->store->map, id, &still) && !kv__is_dormant(w->store->map, id))) return;
    if (!l->over && w->now - l->seen <= l->ttl)
        sim_fail(w->cluster, "session %llx ends at index %llu, %llu ms after its last renewal; its timeout is %llu ms",
                 (unsigned long long)id, (unsigned long long)w->index,
                 (unsigned long long)((w->now - l->seen) / NS_PER_MS), (unsigned long long)(l->ttl / NS_PER_MS));
    l->over = true;
}

/* Between two changes no more cluster time has passed than between the first one's question and the second one's answer, on
 * the fastest clock that there may be (nemesis.c); but what a leader counts it counts in steps. */
static void check_pace(struct witness *w, const struct sim_record *r)
{
    int64_t now = (int64_t)w->now, asked = (int64_t)(r->invoked / 4 * 5), answered = (int64_t)(r->returned / 4 * 5);
    if (now - answered > w->pace + STEP_NS) sim__wrong(w, r, "cluster time runs ahead");
    if (now - asked < w->pace) w->pace = now - asked;
}

/* The holder of a lock that others want is evicted before its timeout. */
static void evicted(struct witness *w, uint64_t id)
{
    struct life *l = life_of(w, id);
    struct kv__session still;
    if (l && !kv__session_load(w->store->map, id, &still)) l->over = true;
}

static void check_life(struct witness *w, const struct kv__record *rec, const struct kv_reply *reply)
{
    struct life *l = life_of(w, rec->session);
    struct kv_op op;
    if (l && reply->status == QE_SESSION) {
        if (!l->over)
            sim_fail(w->cluster, "session %llx is unknown at index %llu", (unsigned long long)l->id,
                     (unsigned long long)w->index);
    } else if (l) {
        l->seen = w->now;
        l->over = kv_op_decode(rec->op, &op) == 0 && op.code == KV_SESSION_CLOSE;
    } else if (kv_op_decode(rec->op, &op) == 0) {
        if (op.code == KV_SESSION_OPEN) opened(w, reply->off, op.len);
        if (op.code == KV_SESSION_EXPIRE) expired(w, op.ino);
        if (op.code == KV_LOCK_EVICT) evicted(w, op.ino);
    }
}

void sim__after_record(struct witness *w, const struct kv__record *rec, const struct kv_reply *reply)
{
    const struct sim_record *r = sim__find(w, rec);
    if (reply->status == QE_BUSY) sim_fail(w->cluster, "a change was refused for exceeding the request window");
    /* A refusal for lack of space can be sent before its entry is made, and then says nothing about that entry's time. */
    if (r && r->returned && r->known && w->found[r - w->history->v] == w->index && r->index >= w->index) check_pace(w, r);
    check_life(w, rec, reply);
}

/* Who was told that its session is lost had lost it. */
void sim__after_all(struct witness *w)
{
    check_gone(w, UINT64_MAX);
    for (size_t i = 0; i < w->history->n; i++) {
        const struct sim_record *r = &w->history->v[i];
        if (!r->returned || r->status != QE_SESSION || !r->session) continue;
        const struct life *l = life_of(w, r->session);
        if (!l || !l->over) sim__wrong(w, r, "its session has not ended");
    }
}
