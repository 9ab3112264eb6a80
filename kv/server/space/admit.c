/* admit.c - see admit.h.
 *
 * A write that fits but finds a log full waits for bands to settle, and gets ENOSPC if none has for 40 s. It waits
 * less for logs that its commit does not need. A single deadline would either delay a certain refusal, or refuse
 * writes while a slow member is still settling data. */
#include "kv/proto/quota.h"
#include "kv/server/data/defrag.h"
#include "kv/server/space/available.h"
#include "kv/server/space/memory.h"
#include "kv/server/space/quotas.h"
#include "kv/server/leases/resends.h"
#include "kv/server/snapshots/snapshots.h"
#include "kv/space/place.h"
#include "kv/server/space/space.h"
#include "kv/store/space/rehearsal.h"

#include <stdlib.h>

#define RELEASE_NS       (1500 * NS_PER_MS) /* A change waits this long for mounts to release files. */
#define RELEASE_AGAIN_NS (50 * NS_PER_MS)   /* It waits only this long if such a wait has just been in vain. */
#define CREDIT_NS        (8 * NS_PER_S)     /* A change waits this long for mounts to return their credit. */
#define RECENT_NS        (10 * NS_PER_S)
#define REUSE_NS         (KV_REUSE_TICKS * KV_TICK_NS)
#define COMPACTION_NS    (120 * NS_PER_S) /* instead, while compaction runs and is going to free enough */
#define RETRY_MIN_NS     (2 * NS_PER_MS)
#define RETRY_MAX_NS     (100 * NS_PER_MS)
#define ABANDONED_NS     (2 * NS_PER_S)

struct kv__admission {
    struct omap *waits;            /* the hash of a change to the time when it began to wait; may be NULL */
    uint64_t died[KV_REUSE_TICKS]; /* bytes of the log in each of the last ticks */
    unsigned tick;
    uint64_t unused_bytes;        /* what has died, less what has been written since */
    uint64_t credit_wanted_until; /* No credit is granted before this time. */
    uint64_t unreturned_credit;   /* for which a change has waited in vain */
    struct kv__resends *resends;
};

/* One decision about one change. */
struct applicant {
    struct kv_server *server;
    struct kv__conn *conn;
    uint64_t session;
    const struct kv_op *op;
    uint64_t now;
    struct kv__orphans orphans; /* as last counted */
    uint64_t counted;           /* the account that they were counted for, or 0 */
    bool expects_mount;         /* The files that kv__orphans_expected() counts may help. */
};

/* ---- how long a change has waited ---- */

struct wait {
    uint64_t since, seen;
};

/* A change that is sent again has a new number, so it is recognized by its arguments. */
static uint64_t identity_of(const struct applicant *a)
{
    const struct kv_op *op = a->op;
    const uint64_t fields[] = {a->session, op->code, op->ino, op->ino2, op->off, op->off2, op->len, op->data.n};
    uint64_t hash = hash64(0, fields, sizeof fields);
    if (op->code == KV_ENTRY_CHANGE) hash = hash64(hash, op->data.p, min_u64(op->data.n, FS_KEY_MAX));
    return op->name.n ? hash64(hash, op->name.p, op->name.n) : hash;
}

static struct wait wait_of(struct slice value)
{
    struct wait wait;
    check(value.n == sizeof wait);
    memcpy(&wait, value.p, sizeof wait);
    return wait;
}

static uint64_t time_waited(const struct applicant *a)
{
    const struct omap *waits = a->server->admission->waits;
    uint64_t key = identity_of(a);
    struct slice value;
    return waits && omap_get(waits, slice_of(&key, sizeof key), &value) ? a->now - wait_of(value).since : 0;
}

static void note_wait(const struct applicant *a)
{
    struct kv__admission *admission = a->server->admission;
    uint64_t key = identity_of(a), waited = time_waited(a);
    const struct wait wait = {.since = a->now - waited, .seen = a->now};
    if (!admission->waits) admission->waits = omap_new();
    omap_put(admission->waits, slice_of(&key, sizeof key), slice_of(&wait, sizeof wait));
    const uint64_t pause = a->expects_mount ? RETRY_MAX_NS : min_u64(waited / 2, RETRY_MAX_NS);
    a->conn->applicant.retry_at = a->now + max_u64(RETRY_MIN_NS, pause);
}

static void end_wait(const struct applicant *a)
{
    if (!a->server->admission->waits) return;
    uint64_t key = identity_of(a);
    omap_del(a->server->admission->waits, slice_of(&key, sizeof key));
}

static void forget_abandoned(struct kv__admission *admission, uint64_t now)
{
    struct omap_iter it;
    struct omap *kept = NULL;
    if (!admission->waits) return;
    for (omap_seek(&it, admission->waits, slice_of("", 1)); it.valid; omap_next(&it)) {
        if (now - wait_of(omap_iter_value(&it)).seen >= ABANDONED_NS) continue;
        if (!kept) kept = omap_new();
        omap_put(kept, omap_iter_key(&it), omap_iter_value(&it));
    }
    omap_free(admission->waits);
    admission->waits = kept;
}

/* Returns whether the change may be refused with QE_LEASED, which lets the later ones of its session pass. */
static bool is_sent_again(const struct applicant *a)
{
    struct kv__holder holder;
    return a->op->code != KV_LEASE_RESUME && kv__holder_load(a->server->store->map, a->session, &holder);
}

/* ---- files that mounts have not released ---- */

/* Asks the mounts. Returns 0 once the files that they still hold must be really open. */
static int await_release(const struct applicant *a)
{
    struct kv__applicant *applicant = &a->conn->applicant;
    bool again = applicant->refused_at && a->now - applicant->refused_at < RECENT_NS;
    bool sends_again = is_sent_again(a);
    /* One user's quota must not hold up the other users of a mount. */
    bool delays_others = !sends_again && a->conn->mount_mode && a->counted > FS_DEFAULT_ACCOUNT;
    if (time_waited(a) >= (delays_others || (again && !a->orphans.awaited) ? RELEASE_AGAIN_NS : RELEASE_NS)) {
        applicant->refused_at = a->now;
        return 0;
    }
    kv__orphans_ask(a->server);
    return sends_again ? QE_LEASED : KV__ADMIT_WAIT;
}

bool kv__admit_overtakes(const struct kv__conn *c, const struct kv_op *op)
{
    const struct list *waiting = &c->blocked.changes;
    struct kv__holder holder;
    if (op->code != KV_RELEASE || op->data.n == 0 || list_empty(waiting)) return false;
    return container_of(waiting->next, struct kv__query, link)->awaits_space &&
           !kv__holder_load(c->server->store->map, c->session, &holder);
}

/* ---- quotas ---- */

struct estimate {
    const struct fs *fs;
    struct fs_amount growth; /* an upper bound */
    bool tight;
};

static bool may_exceed(uint64_t limit, uint64_t used, uint64_t growth)
{
    return limit && (growth > limit || used > limit - growth);
}

static void estimate_account(void *ctx, uint64_t id, uint64_t ino)
{
    struct estimate *e = ctx;
    struct fs_account a;
    if (!fs_account_get(e->fs, id, &a) || !a.unlinked.files) return;
    e->tight |= may_exceed(a.limit.bytes, a.used.bytes + a.unlinked.bytes, e->growth.bytes) ||
                may_exceed(a.limit.files, a.used.files + a.unlinked.files, e->growth.files);
}

/* Returns whether unlinked files could matter to a quota that the change is subject to. A step of a transaction takes
 * more than 8 bytes and wastes less than a block, and each name in a key takes a byte. */
static bool is_tight(const struct fs *fs, const struct kv_op *op)
{
    enum { BLOCK = 512, BLOCKS_PER_TXN_BYTE = BLOCK / 8 };
    struct fs_volume first;
    struct estimate e = {.fs = fs, .growth = {.bytes = kv_op_plain_bytes(op) + BLOCK, .files = 1 + op->name.n}};
    if (!fs_volume_next(fs, 0, &first) && !fs_accounting(fs).generation) return false;
    const enum kv_adds adds = kv__op_info(op->code)->adds;
    if (adds == KV_ADDS_RESERVED || adds == KV_ADDS_SHARED) e.growth.bytes += min_u64(op->len, FS_SIZE_MAX);
    if (adds == KV_ADDS_STEPS) e.growth = (struct fs_amount){op->data.n * BLOCKS_PER_TXN_BYTE, op->data.n};
    kv_payers(fs, op, estimate_account, &e);
    return e.tight;
}

/* Without a complete count, all of the account's unlinked files count. */
static struct fs_amount count_open(void *arg, uint64_t id)
{
    struct applicant *a = arg;
    struct fs_account account;
    a->orphans = kv__orphans_count(a->conn, id);
    a->counted = id;
    check(fs_account_get(&a->server->store->fs, id, &account));
    return a->orphans.uncounted && a->orphans.held.files ? account.unlinked : a->orphans.held;
}

static int admit_to_accounts(struct applicant *a)
{
    struct kv__store *st = a->server->store;
    if (!is_tight(&st->fs, a->op)) return 0;
    st->fs.local.open_unlinked = count_open;
    st->fs.local.open_unlinked_arg = a;
    int err = kv__rehearse(st, a->session, a->op);
    st->fs.local.open_unlinked = NULL;
    if (err != -EDQUOT || !a->counted || kv__rehearse(st, a->session, a->op) != 0) return 0; /* The store decides. */
    int verdict = await_release(a);
    return verdict ? verdict : -EDQUOT;
}

/* ---- disks ---- */

static uint64_t recently_died(const struct kv__admission *admission)
{
    uint64_t bytes = 0;
    for (unsigned i = 0; i < KV_REUSE_TICKS; i++) bytes += admission->died[i];
    return bytes;
}

/* Returns 0 if the wait is in vain, as for a mount that has died. */
static int await_credit(const struct applicant *a)
{
    struct kv__admission *admission = a->server->admission;
    uint64_t credit = kv__space_credit(a->server);
    if (time_waited(a) >= CREDIT_NS) admission->unreturned_credit = credit;
    if (credit <= admission->unreturned_credit) return 0;
    admission->credit_wanted_until = a->now + KV_TICK_NS;
    return is_sent_again(a) ? QE_LEASED : KV__ADMIT_WAIT;
}

bool kv__admit_wants_credit(const struct kv_server *s)
{
    return clock_now(s->clock) < s->admission->credit_wanted_until;
}

static bool could_free(struct kv__orphans orphans, uint64_t bytes)
{
    return orphans.uncounted || (orphans.held.bytes && orphans.held.bytes >= bytes);
}

/* What may still give a change the space that it lacks. */
struct prospects {
    struct kv__space_lack lack;
    struct budget_balance balance;
    uint64_t useful, died; /* the bytes that would help, and those that have just become dead */
    bool releases;         /* Connected mounts may release deleted files. */
    bool mount_suffices;   /* So may a mount that is expected, and no snapshot would have to go. */
    bool frees;            /* Work that frees space is in progress. */
    bool reuses;           /* It is worth waiting for that work, or for the logs. */
    bool snapshots;        /* Scheduled snapshots may retain the space. */
};

/* Less than a segment frees nothing on a disk, but a reservation ends with its file. */
static void consider_orphans(struct applicant *a, struct prospects *p)
{
    const struct fs *fs = &a->server->store->fs;
    const uint64_t lacking = plan_minus(fs_reserved(fs) ? p->lack.bytes : p->useful, p->died);
    const uint64_t beyond_snapshots = plan_minus(lacking, fs_snapshot_totals(fs).retained);
    a->orphans = kv__orphans_count(a->conn, 0);
    a->counted = 0;
    const struct kv__orphans expected = kv__orphans_expected(a->server);
    p->releases = could_free(a->orphans, beyond_snapshots);
    p->mount_suffices = could_free(expected, lacking);
    a->expects_mount = could_free(expected, beyond_snapshots);
    if (p->mount_suffices) end_wait(a); /* The deadlines begin once that mount is here. */
}

static uint64_t count_release(const struct fs *fs, const struct kv_op *op)
{
    return op->code == KV_RELEASE && op->data.n;
}

static void consider_reuse(const struct applicant *a, struct prospects *p)
{
    struct kv_server *s = a->server;
    /* A snapshot that is deleted for space starts the wait again, or it could be in vain for a change that has waited
     * long. One that merely leaves its schedule does not, because the next may follow every few seconds. */
    bool patient = time_waited(a) < REUSE_NS || a->now < kv__snapshots_reclaim_until(s, a->now - time_waited(a));
    const bool has_room = p->lack.may_fit && !p->balance.placing;
    const bool moves = kv__reclaim_may_free(kv__defrag_reclaim(s), p->useful);
    p->frees = moves || p->balance.rearranging || fs_unswept(&s->store->fs) || kv__defrag_may_free(s, a->op->ino);
    p->frees |= kv__propose_sum(s, count_release) > 0; /* Until its commit, the mount seems silent. */
    patient |= has_room && !p->balance.keeps_snapshots && p->lack.compacts && time_waited(a) < COMPACTION_NS;
    patient |= moves && kv__reclaim_is_advancing(kv__defrag_reclaim(s));
    p->reuses = (p->died >= p->useful || has_room || p->frees) && patient;
}

static struct prospects prospects_of(struct applicant *a, struct kv__space_lack lack)
{
    struct kv_server *s = a->server;
    struct prospects p = {
        .lack = lack, .useful = max_u64(lack.bytes, node_room_step(s->node)), .died = recently_died(s->admission)};
    consider_orphans(a, &p);
    p.balance = kv__place_balance(s->place);
    p.snapshots = (!p.balance.keeps_snapshots || p.balance.provisional) && kv__snapshots_may_help(s);
    consider_reuse(a, &p);
    return p;
}

/* Returns whether a snapshot is going to be deleted for the change. */
static bool expire_snapshot(const struct applicant *a, const struct prospects *p)
{
    struct kv_server *s = a->server;
    /* Once new data has taken most of the space of the dead data, a wait for the rest would only stall the writer. */
    const bool is_reused = p->died < node_room_step(s->node) || s->admission->unused_bytes < p->died / 2;
    const bool proven = p->snapshots && p->balance.size && !p->lack.has_margin && is_reused && !p->frees;
    if (p->balance.keeps_snapshots || p->mount_suffices) return false;
    return (proven || !p->reuses) && kv__snapshots_make_space(s, p->lack.bytes, proven, time_waited(a));
}

static int admit_to_disks(struct applicant *a)
{
    struct kv_server *s = a->server;
    if (fs_inos_exhausted(&s->store->fs)) return -ENOSPC;
    const struct kv__space_lack lack = kv__space_lack(s, a->op);
    int delay = lack.only_credit ? await_credit(a) : 0;
    if (delay) return delay;
    const struct prospects p = prospects_of(a, lack);
    if (!p.releases && !p.reuses && !p.snapshots && !a->expects_mount) return -ENOSPC;
    if (kv__rehearse(s->store, a->session, a->op) != 0) return -ENOSPC; /* It would fail even with the space. */
    int verdict = p.releases ? await_release(a) : 0;
    if (verdict) return verdict;
    if (p.snapshots && p.balance.provisional) return KV__ADMIT_WAIT;
    const bool expires = expire_snapshot(a, &p);
    if (expires && is_sent_again(a)) return QE_LEASED; /* A deletion must not wait until the snapshot is gone. */
    if (expires || p.reuses) return KV__ADMIT_WAIT;
    if (!a->expects_mount) return -ENOSPC;
    end_wait(a);
    return await_release(a);
}

/* ---- memory ---- */

/* The memory of deleted files and snapshots returns a little later, so a refused change waits for it. */
static int await_memory(struct applicant *a)
{
    struct kv_server *s = a->server;
    a->orphans = kv__orphans_count(a->conn, 0);
    int verdict = a->orphans.uncounted || a->orphans.held.files ? await_release(a) : 0;
    if (verdict) return verdict;
    bool may_change = fs_unswept(&s->store->fs) || !kv__memory_is_certain(s);
    return may_change && time_waited(a) < REUSE_NS ? KV__ADMIT_WAIT : -ENOSPC;
}

/* A deleted file has rows for each mount that has not released it. */
static int postpone_deletion(struct applicant *a)
{
    a->now = clock_now(a->server->clock);
    a->orphans = kv__orphans_count(a->conn, 0);
    int verdict = await_release(a);
    /* If no file is held, this deletion is too large by itself, and a smaller one would not wait in vain. */
    if (!verdict && !a->orphans.held.files && !a->orphans.uncounted) a->conn->applicant.refused_at = 0;
    if (verdict)
        note_wait(a);
    else
        end_wait(a);
    return verdict ? verdict : -ENOSPC;
}

/* ---- copies from snapshots ---- */

/* Returns false if the search has to continue in a later loop iteration. */
static bool find_gaps(const struct applicant *a, struct buf *gaps)
{
    const struct kv__store *st = a->server->store;
    const struct kv_op *op = a->op;
    return op->code != KV_COPY_RANGE || fs_copy_gaps_find(&st->fs, op->ino, op->off, op->len, gaps);
}

/* ---- kept pages ---- */

struct kv__resends *kv__admit_resends(const struct kv_server *s) { return s->admission->resends; }

/* Returns 0 once the store can decide. */
static int await_kept_pages(struct applicant *a)
{
    const struct kv__store *st = a->server->store;
    struct kv__holder holder;
    if (a->op->code != KV_KEPT_MARK && !kv__marks_exist(st->map)) return 0;
    a->now = clock_now(a->server->clock);
    const struct kv__resend_call call = {a->session, a->op, a->now - time_waited(a), a->now};
    if (!kv__resends_delay(a->server->admission->resends, st, call)) return 0;
    note_wait(a);
    return kv__holder_load(st->map, a->session, &holder) ? QE_LEASED : KV__ADMIT_WAIT;
}

/* ---- the decision ---- */

static int decide(struct applicant *a, int refusal)
{
    int shortage = kv__memory_admit(a->server, a->session, a->op);
    if (shortage) return shortage == -ENOSPC ? await_memory(a) : shortage;
    int verdict = refusal == -ENOSPC || !refusal ? kv__quotas_admit(a->server, a->op, refusal) : refusal;
    if (!verdict) verdict = admit_to_accounts(a);
    return verdict || !refusal ? verdict : admit_to_disks(a);
}

int kv__admit(struct kv__conn *c, uint64_t session, const struct kv_op *op, int refusal)
{
    struct kv_server *s = c->server;
    struct applicant a = {.server = s, .conn = c, .session = session, .op = op};
    struct buf gaps = {0};
    int delay = await_kept_pages(&a);
    if (delay) return delay;
    if ((op->code == KV_RENAME || op->code == KV_SETFLAGS) && !refusal) refusal = kv__quotas_admit(s, op, false);
    if (!refusal && kv__memory_needs_releases(s, op)) return postpone_deletion(&a);
    if (kv__op_info(op->code)->space == KV_SPACE_NEVER) {
        end_wait(&a);
        return refusal ? refusal : kv__memory_admit(s, session, op);
    }
    a.now = clock_now(s->clock);
    bool searching = !find_gaps(&a, &gaps);
    int verdict = searching ? KV__ADMIT_WAIT : decide(&a, refusal);
    if (searching)
        c->applicant.retry_at = a.now + RETRY_MIN_NS;
    else if (verdict == KV__ADMIT_WAIT || verdict == QE_LEASED)
        note_wait(&a);
    else
        end_wait(&a);
    if (verdict == 0 && gaps.n) kv__propose_own(s, &(struct kv_op){.code = KV_SNAPSHOT_GAPS, .data = buf_slice(&gaps)});
    buf_free(&gaps);
    return verdict;
}

void kv__admit_note_live(struct kv_server *s, int64_t bytes)
{
    struct kv__admission *admission = s->admission;
    uint64_t died = bytes < 0 ? (uint64_t)-bytes : 0, written = bytes > 0 ? (uint64_t)bytes : 0;
    admission->died[admission->tick] += died;
    admission->unused_bytes = plan_minus(admission->unused_bytes + died, written);
}

void kv__admit_tick(struct kv_server *s)
{
    struct kv__admission *admission = s->admission;
    admission->tick = (admission->tick + 1) % KV_REUSE_TICKS;
    admission->died[admission->tick] = 0;
    admission->unused_bytes = min_u64(admission->unused_bytes, recently_died(admission));
    admission->unreturned_credit = min_u64(admission->unreturned_credit, kv__space_credit(s));
    forget_abandoned(admission, clock_now(s->clock));
    kv__resends_tick(admission->resends, clock_now(s->clock));
}

void kv__admit_init(struct kv_server *s)
{
    s->admission = xcalloc(1, sizeof *s->admission);
    s->admission->resends = kv__resends_new();
}

void kv__admit_free(struct kv_server *s)
{
    omap_free(s->admission->waits);
    kv__resends_free(s->admission->resends);
    free(s->admission);
}
