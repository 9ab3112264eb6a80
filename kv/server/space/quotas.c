/* quotas.c - see quotas.h.
 *
 * What snapshots retain for an account is not replicated, because shared data has no single owner. */
#include "kv/server/space/quotas.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "base/format.h"
#include "kv/proto/quota.h"
#include "kv/proto/tight.h"
#include "kv/server/identities/access.h"
#include "kv/server/space/memory.h"
#include "kv/space/memory.h"
#include "kv/space/place.h"
#include "kv/store/space/volumes.h"

#define STEP_PAUSE_NS NS_PER_MS
#define REVIEW_NS     (20 * NS_PER_MS)  /* Changes cause a look at the free space at most this often. */
#define REST_NS       (250 * NS_PER_MS) /* A survey of several steps is followed by this pause, */
enum { REST_FACTOR = 4 };               /* and by so many times its own duration. */
enum { STATUS_ACCOUNTS_MAX = 256, PAGE_BYTES = 32 * KIB };

struct kv__quotas {
    struct fs_yield *running, *result; /* Either may be NULL. */
    struct timer step;
    uint64_t started_at, rests_until;
    uint64_t retained, swept_bytes, generation; /* when the latest survey began */
    uint64_t review_at;
    bool pressed;          /* The cluster is so full that the limits on retained data apply. */
    uint64_t memory_share; /* 0 unless the memory is so full that the limits apply to retained metadata */
    struct buf tight;
    uint64_t tight_revision; /* the fs_accounting.revision of that list; 0: it is out of date */
};

/* ---- the survey ---- */

static bool advance_survey(struct kv_server *s)
{
    struct kv__quotas *quotas = s->quotas;
    if (!fs_yield_step(quotas->running, &s->store->fs)) {
        clock_arm(s->clock, &quotas->step, clock_now(s->clock) + STEP_PAUSE_NS);
        return false;
    }
    fs_yield_free(quotas->result);
    quotas->result = quotas->running;
    quotas->running = NULL;
    quotas->tight_revision = 0;
    return true;
}

static void on_step(struct timer *timer)
{
    struct kv_server *s = timer->arg;
    uint64_t now = clock_now(s->clock);
    if (advance_survey(s)) s->quotas->rests_until = now + REST_NS + REST_FACTOR * (now - s->quotas->started_at);
}

static void forget_surveys(struct kv_server *s)
{
    struct kv__quotas *quotas = s->quotas;
    if (quotas->running) clock_disarm(s->clock, &quotas->step);
    if (quotas->result) quotas->tight_revision = 0;
    fs_yield_free(quotas->running);
    fs_yield_free(quotas->result);
    quotas->running = quotas->result = NULL;
}

static bool is_current(const struct kv__quotas *quotas, const struct fs *fs)
{
    return !quotas->running && quotas->retained == fs_snapshot_totals(fs).retained &&
           quotas->swept_bytes == fs->local.swept_bytes && quotas->generation == fs_accounting(fs).generation;
}

static void refresh_survey(struct kv_server *s)
{
    struct kv__quotas *quotas = s->quotas;
    const struct fs *fs = &s->store->fs;
    uint64_t now = clock_now(s->clock), retained = fs_snapshot_totals(fs).retained;
    if (retained == 0) return forget_surveys(s);
    if (quotas->running || (quotas->result && (now < quotas->rests_until || is_current(quotas, fs)))) return;
    quotas->retained = retained;
    quotas->swept_bytes = fs->local.swept_bytes;
    quotas->generation = fs_accounting(fs).generation;
    quotas->started_at = now;
    quotas->running = fs_yield_new_by_account(fs);
    advance_survey(s);
}

static bool is_pressed(struct kv_server *s)
{
    if (!s->leading || !fs_snapshot_totals(&s->store->fs).retained || kv__place_balance(s->place).provisional)
        return false;
    const struct kv_statfs df = kv__place_df(s->place);
    return df.total && df.avail <= df.total / 100 * (100 - KV_RETAINED_PERCENT);
}

static void review(struct kv_server *s)
{
    struct kv__quotas *quotas = s->quotas;
    uint64_t now = clock_now(s->clock);
    if (now < quotas->review_at) return;
    quotas->review_at = now + REVIEW_NS;
    if (quotas->pressed != is_pressed(s)) {
        quotas->pressed = !quotas->pressed;
        forget_surveys(s); /* The result of an earlier query may be very old. */
    }
    if (quotas->pressed) refresh_survey(s);
    uint64_t budget = kv__memory_is_certain(s) ? kv__memory_budget_if_filled(s, KV_RETAINED_PERCENT) : 0;
    if (quotas->memory_share != memory_share(budget)) quotas->tight_revision = 0;
    quotas->memory_share = memory_share(budget);
}

/* ---- accounts ---- */

static bool retains_too_much(const struct kv_quota *entry)
{
    return entry->account.limit.retained && entry->retained > entry->account.limit.retained;
}

/* Returns the present limit on the account's retained metadata, or 0. Setting --retained to 0 lifts it. */
static uint64_t metadata_limit(const struct kv_server *s, const struct fs_account *a)
{
    uint64_t share = s->quotas->memory_share;
    if (!share || a->limit.retained) return min_u64(a->limit.retained, share);
    uint32_t given = a->limit.given | (fs_account_inherits(a->id) ? fs_accounting(&s->store->fs).defaults.given : 0);
    return a->id > FS_DEFAULT_ACCOUNT && a->limit.files && !(given & FS_LIMIT_RETAINED) ? share : 0;
}

static bool retains_too_much_metadata(const struct kv_server *s, const struct fs_account *a)
{
    uint64_t limit = metadata_limit(s, a);
    return limit && fs_owners_retained(kv__memory_owners(s), a->id) > limit;
}

static void judge_retained(const struct kv_server *s, struct kv_quota *entry)
{
    entry->refused = (s->quotas->pressed && retains_too_much(entry)) || retains_too_much_metadata(s, &entry->account);
}

static bool load(const struct kv_server *s, uint64_t id, struct kv_quota *out)
{
    *out = (struct kv_quota){.retained = s->quotas->result ? fs_yield_retained(s->quotas->result, id) : 0};
    if (!fs_account_get(&s->store->fs, id, &out->account)) return false;
    judge_retained(s, out);
    return true;
}

/* Merges the stored accounts with those of the two surveys, which alone know a user whose files are all deleted. Every
 * status visits all accounts, so a step avoids searches. */
struct account_walk {
    const struct kv_server *server;
    struct fs_account_iter stored;
    uint64_t surveyed, in_memory; /* the next ids, or 0 */
};

static void walk_after(struct account_walk *w, const struct kv_server *s, uint64_t id)
{
    w->server = s;
    fs_account_iter_seek(&w->stored, &s->store->fs, id);
    w->surveyed = s->quotas->result ? fs_yield_next_account(s->quotas->result, id) : 0;
    w->in_memory = s->quotas->memory_share ? fs_owners_next_account(kv__memory_owners(s), id) : 0;
}

static uint64_t first_id(uint64_t a, uint64_t b) { return a && b ? min_u64(a, b) : a | b; }

static bool walk_next(struct account_walk *w, struct kv_quota *entry)
{
    const struct kv_server *s = w->server;
    for (uint64_t id; (id = first_id(w->stored.account.id, first_id(w->surveyed, w->in_memory)));) {
        bool is_stored = id == w->stored.account.id;
        *entry = (struct kv_quota){.account = w->stored.account};
        if (is_stored) fs_account_iter_next(&w->stored);
        if (id == w->in_memory) w->in_memory = fs_owners_next_account(kv__memory_owners(s), id);
        if (id == w->surveyed) {
            entry->retained = fs_yield_retained(s->quotas->result, id);
            w->surveyed = fs_yield_next_account(s->quotas->result, id);
        }
        if (!is_stored && !fs_account_get(&s->store->fs, id, &entry->account)) continue;
        judge_retained(s, entry);
        return true;
    }
    return false;
}

/* ---- admission ---- */

struct verdict {
    const struct kv_server *server;
    bool may_be_rescue; /* Unlike a program's changes, those of a rescue have no caller. */
    bool limits_data;
    bool limited, refused;
};

/* A rescue must succeed, and snapshots retain nothing of a volume that they leave out. */
static bool is_always_writable(const struct verdict *v, uint64_t ino)
{
    const struct fs *fs = &v->server->store->fs;
    return (v->may_be_rescue && fs_is_rescued(fs, ino)) || !kv__has_snapshots(fs, ino);
}

static void judge_payer(void *ctx, uint64_t account, uint64_t ino)
{
    struct verdict *v = ctx;
    struct kv_quota entry;
    if (!load(v->server, account, &entry)) return;
    v->limited |= entry.account.limit.retained != 0;
    bool exceeds = (v->limits_data && retains_too_much(&entry)) || retains_too_much_metadata(v->server, &entry.account);
    v->refused |= exceeds && !is_always_writable(v, ino);
}

/* COPY_RANGE only shares data, so `undelete` keeps working. */
static bool stores_data(const struct kv__store *st, const struct kv_op *op)
{
    const enum kv_adds adds = kv__op_info(op->code)->adds;
    return (adds == KV_ADDS_DATA || adds == KV_ADDS_RESERVED || adds == KV_ADDS_STEPS) && kv__full_disk_error(st, op);
}

static bool stores_metadata(const struct kv__store *st, const struct kv_op *op)
{
    const enum kv_adds adds = kv__op_info(op->code)->adds;
    if (op->code == KV_MKNOD) return op->caller.known || !slice_eq(op->name, slice_str(FS_RESCUE_NAME));
    return (adds == KV_ADDS_NAME || adds == KV_ADDS_XATTR || adds == KV_ADDS_SHARED) && kv__full_disk_error(st, op);
}

int kv__quotas_admit(struct kv_server *s, const struct kv_op *op, bool lacks_space)
{
    const struct fs *fs = &s->store->fs;
    if (!fs->last.id || !fs_accounting(fs).revision) return 0;
    review(s);
    bool has_data = stores_data(s->store, op);
    bool rescue_uses =
        op->code == KV_WRITE || op->code == KV_MKNOD || op->code == KV_SETATTR || op->code == KV_SETXATTR;
    struct verdict v = {.server = s,
                        .may_be_rescue = rescue_uses && !op->caller.known,
                        .limits_data = has_data && (s->quotas->pressed || lacks_space)};
    if (s->quotas->memory_share) kv_retainers(fs, op, judge_payer, &v);
    if (v.refused) return -EDQUOT;
    bool limits_metadata = s->quotas->memory_share && (has_data || stores_metadata(s->store, op));
    if (!v.limits_data && !limits_metadata) return 0;
    if (has_data && lacks_space) refresh_survey(s);
    kv_payers(fs, op, judge_payer, &v);
    if (v.refused) return -EDQUOT;
    return v.limited && has_data && lacks_space && s->quotas->running && !s->quotas->result ? KV__ADMIT_WAIT : 0;
}

/* ---- write-back ---- */

static void list_tight(const struct kv_server *s, struct buf *list)
{
    struct kv_quota entry;
    check(load(s, FS_DEFAULT_ACCOUNT, &entry));
    bool by_default = fs_account_is_tight(&entry.account);
    buf_clear(list);
    put_u8(list, by_default ? KV_TIGHT_USERS : KV_TIGHT_NONE);
    struct account_walk walk;
    for (walk_after(&walk, s, 0); walk_next(&walk, &entry);) {
        uint64_t id = entry.account.id;
        bool tight = entry.refused || (id > FS_DEFAULT_ACCOUNT && fs_account_is_tight(&entry.account));
        if (tight != (by_default && fs_account_inherits(id))) put_u64(list, id);
    }
    if (list->n / sizeof entry.account.id <= KV_TIGHT_EXCEPTIONS_MAX) return;
    buf_clear(list);
    put_u8(list, KV_TIGHT_ALL);
}

struct slice kv__quotas_tight(struct kv_server *s)
{
    struct kv__quotas *quotas = s->quotas;
    uint64_t revision = fs_accounting(&s->store->fs).revision;
    if (revision == 0) return (struct slice){0};
    review(s);
    if (quotas->tight_revision != revision) list_tight(s, &quotas->tight);
    quotas->tight_revision = revision;
    return buf_slice(&quotas->tight);
}

/* ---- reports ---- */

/* A mount asks on behalf of a process, and names its accounts. */
static bool may_see_path(const struct kv__query *q, uint64_t volume)
{
    return q->op.code == KV_QUOTA_LIST || !q->op.data.n || fs_may_see_path(&q->server->store->fs, volume, q->op.data);
}

static void put_entry(const struct kv__query *q, struct kv_quota entry, struct buf *out)
{
    struct buf key = {0};
    if (q->op.flags & KV_QUOTA_SETTINGS && !entry.account.limit.given) return;
    if (fs_account_kind(entry.account.id) == FS_ACCOUNT_VOLUME && may_see_path(q, entry.account.id))
        fs_volume_label(&q->server->store->fs, entry.account.id, &key);
    entry.key = buf_slice(&key);
    kv_quota_encode(&entry, out);
    buf_free(&key);
}

static bool is_filling(uint64_t used, uint64_t limit) { return limit && used >= limit - limit / 10; }

/* The use of volumes has lines of its own. */
static bool needs_warning(const struct kv_quota *entry)
{
    const struct fs_account *a = &entry->account;
    return entry->refused || (a->id > FS_DEFAULT_ACCOUNT &&
                              (is_filling(a->used.bytes, a->limit.bytes) || is_filling(a->used.files, a->limit.files)));
}

/* New files in a setgid directory are charged to its group. Other users see that group only if it is nearly full. */
static void put_directory_group(const struct kv__query *q, struct buf *out)
{
    struct fs_attr dir;
    struct kv_quota entry;
    if (fs_getattr(&q->server->store->fs, q->op.ino, &dir)) return;
    if (!S_ISDIR(dir.mode) || !(dir.mode & S_ISGID)) return;
    for (struct reader in = reader_of(q->op.data); reader_left(&in);)
        if (get_u64(&in) == fs_group(dir.gid)) return;
    if (load(q->server, fs_group(dir.gid), &entry) && needs_warning(&entry)) put_entry(q, entry, out);
}

static void put_entries(const struct kv__query *q, struct buf *out)
{
    const struct kv_server *s = q->server;
    struct kv_quota entry;
    if (q->op.code == KV_QUOTA_LIST) {
        struct account_walk walk;
        for (walk_after(&walk, s, q->op.off); out->n < PAGE_BYTES && walk_next(&walk, &entry);)
            put_entry(q, entry, out);
        return;
    }
    /* An inode of a snapshot has no volume here. Its permissions are old, so they give no right to present figures. */
    if (load(s, fs_volume_of(&s->store->fs, q->op.ino), &entry)) put_entry(q, entry, out);
    for (struct reader in = reader_of(q->op.data); reader_left(&in) && !kv__confined(q->conn);)
        if (load(s, get_u64(&in), &entry) && entry.account.id >= FS_DEFAULT_ACCOUNT) put_entry(q, entry, out);
    if (!(q->op.flags & KV_QUOTA_SETTINGS) && !kv__confined(q->conn)) put_directory_group(q, out);
}

void kv__quotas_query(const struct kv__query *q, bool informed, struct kv__result *res)
{
    struct kv_server *s = q->server;
    const struct kv_op *op = &q->op;
    const struct fs_accounting state = fs_accounting(&s->store->fs);
    kv__query_blank(s->store, res);
    if (op->flags > KV_QUOTA_SETTINGS || op->data.n % sizeof(uint64_t) ||
        op->data.n / sizeof(uint64_t) > KV_QUOTA_GET_MAX) {
        res->reply.status = -EINVAL;
        return;
    }
    if (!(op->flags & KV_QUOTA_SETTINGS)) refresh_survey(s);
    put_entries(q, &res->data);
    res->reply.data = buf_slice(&res->data);
    res->reply.off = (state.generation ? KV_QUOTA_ENABLED : 0) | (fs_is_counting(state) ? KV_QUOTA_COUNTING : 0) |
                     (s->quotas->running ? KV_QUOTA_SURVEYING : 0) | (informed ? 0 : KV_QUOTA_SPREADING) |
                     (kv__confined(q->conn) ? KV_QUOTA_CONFINED : 0);
}

static void put_line(const struct kv_quota *entry, struct buf *out)
{
    const struct fs_account *a = &entry->account;
    buf_printf(out, "account.%" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %d\n",
               a->id, a->used.bytes, a->limit.bytes, a->used.files, a->limit.files, entry->retained, a->limit.retained,
               entry->refused);
}

void kv__quotas_status(const struct kv_server *s, struct buf *out)
{
    struct kv_quota largest[FS_ACCOUNT_GROUP + 1] = {0};
    unsigned warnings[2] = {0}; /* by `refused`, so that accounts that are only filling cannot hide those */
    struct account_walk walk;
    struct kv_quota entry;
    if (!s->leading) return;
    for (walk_after(&walk, s, 0); walk_next(&walk, &entry);) {
        struct kv_quota *of_kind = &largest[fs_account_kind(entry.account.id)];
        if (entry.refused &&
            retains_too_much_metadata(s, &entry.account)) { /* The warning names the amounts that cause it. */
            entry.retained = fs_owners_retained(kv__memory_owners(s), entry.account.id);
            entry.account.limit.retained = metadata_limit(s, &entry.account);
        }
        if (needs_warning(&entry) && warnings[entry.refused]++ < STATUS_ACCOUNTS_MAX)
            put_line(&entry, out);
        else if (s->quotas->pressed && entry.retained > of_kind->retained)
            *of_kind = entry;
    }
    for (unsigned kind = 0; kind <= FS_ACCOUNT_GROUP; kind++)
        if (largest[kind].retained) put_line(&largest[kind], out);
    for (unsigned refused = 0; refused < 2; refused++)
        if (warnings[refused] > STATUS_ACCOUNTS_MAX)
            buf_printf(out, "account_omitted.%u %u\n", refused, warnings[refused] - STATUS_ACCOUNTS_MAX);
}

/* ---- lifetime ---- */

void kv__quotas_tick(struct kv_server *s)
{
    if (!s->leading) forget_surveys(s);
    if (s->quotas->memory_share) s->quotas->tight_revision = 0; /* The survey of the memory may have a new result. */
    review(s);
}

void kv__quotas_init(struct kv_server *s)
{
    s->quotas = xcalloc(1, sizeof *s->quotas);
    s->quotas->step = (struct timer){.fire = on_step, .arg = s};
}

void kv__quotas_free(struct kv_server *s)
{
    forget_surveys(s);
    buf_free(&s->quotas->tight);
    free(s->quotas);
}
