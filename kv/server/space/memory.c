/* memory.c - see memory.h. */
#include "kv/server/space/memory.h"

#include <stdlib.h>

#include "base/address.h"
#include "kv/lock/rows.h"
#include "kv/proto/entries.h"
#include "kv/proto/protection.h"
#include "kv/server/space/state_limit.h"
#include "kv/space/memory.h"
#include "kv/space/shortage.h"
#include "kv/status.h"
#include "raft/log/space/circulation.h"
#include "raft/log/stores/store_change.h"

#define STARTING_CACHE_BYTES (UINT64_C(4) * MIB) /* The log is read before the size of the map is known. */
#define GROWTH_PER_MS        (UINT64_C(1) * MIB) /* the fastest growth that the measurements keep up with */
#define MEASURE_MS_MIN       50
#define REPORTS_AGE_NS       NS_PER_MS
#define SURVEY_PAUSE_NS      (2 * NS_PER_MS)
#define SURVEY_AGE_NS        (600 * NS_PER_S)

enum { SURVEY_ROWS = 4096, SURVEY_PERCENT = 70 };
enum { LOCK_ROWS_PER_TICK = 32768, LOCK_ROW_OVERHEAD = 48 /* a table's slot, and its row in the index by session */ };

/* The size of all lock tables, which is measured in repeated passes. */
struct lock_count {
    struct buf cursor; /* the next key; empty between passes */
    uint64_t partial, bytes;
};

struct survey {
    struct fs_owner_survey *running; /* may be NULL */
    struct timer timer;
    uint64_t begun_at, map_bytes, files; /* of the last one */
    struct fs_snapshot_totals snapshots; /* likewise */
    uint32_t newest_snapshot;
    uint64_t rest_until;
    struct fs_owners result;
};

struct kv__memory {
    uint64_t own_budget, budget; /* of this node and of the cluster; 0: unknown */
    bool certain, full;
    uint64_t log_cache; /* as configured */
    uint64_t measure_at;
    uint64_t unlimited_until; /* see state_limit() */
    struct survey survey;
    struct lock_count locks;
};

static uint64_t map_bytes(const struct kv_server *s) { return omap_bytes(s->store->map); }

static uint64_t both_maps_bytes(const struct kv_server *s)
{
    return map_bytes(s) + (s->store->local.restore ? omap_bytes(kv__restore_map(s->store)) : 0);
}

static uint64_t count_files(const struct kv_server *s)
{
    struct fs_usage used;
    fs_usage(&s->store->fs, &used);
    return used.files + used.dirs;
}

/* ---- this node ---- */

static unsigned count_local_members(const struct kv_server *s)
{
    struct raft_member members[RAFT_PEERS_MAX];
    unsigned local = 0;
    for (uint32_t i = node_members(s->node, members); i-- > 0;)
        local += address_is_local(members[i].addr) || address_is_loopback(members[i].addr);
    return local ? local : 1;
}

/* A backup retains the old version of every page that changes, even through a deletion. */
static void end_backups(struct kv_server *s)
{
    if (s->store->local.pins.n == 0 || kv__pins_releasing(s->store)) return;
    trace_warn(s->trace, "this node is almost out of memory, so it stops serving the running backups");
    kv__pins_end_all(&s->store->local.pins);
    clock_arm(s->clock, &s->unpin, 0);
}

static void measure(struct kv_server *s)
{
    struct kv__memory *m = s->memory;
    struct log *log = node_log(s->node);
    const struct kv_memory memory = s->config.memory(s->config.memory_arg, count_local_members(s));
    m->measure_at = clock_now(s->clock) + max_u64(memory.available / GROWTH_PER_MS, MEASURE_MS_MIN) * NS_PER_MS;
    const struct memory_plan plan = memory_plan_of(&memory, both_maps_bytes(s), log_cache_used(log));
    m->own_budget = node_own_report(s->node)->memory_budget = memory.limit ? plan.budget : 0;
    if (!memory.limit) return;
    log_set_cache(log, min_u64(plan.log_cache, m->log_cache));
    kv__flow_set_limits(s, min_u64(plan.writes, KV_WRITES_BYTES), min_u64(plan.unsent, KV_UNSENT_BYTES));
    if (plan.critical) end_backups(s);
}

bool kv__memory_lacks_second_map(const struct kv_server *s)
{
    uint64_t budget = s->memory->own_budget;
    return budget && map_bytes(s) > budget / 64 && both_maps_bytes(s) > budget;
}

/* ---- the cluster ---- */

/* What a majority of the voters can hold. A size of 0 limits nothing. */
struct capacity {
    bool is_crowded; /* Other programs have caused a voter's state limit. */
    bool compacts;   /* The logs can still keep a few small values. */
    uint64_t budget, state_limit;
    bool certain;
};

static struct capacity read_reports(const struct kv_server *s)
{
    bool is_crowded = false;
    struct node_seat seats[RAFT_PEERS_MAX];
    uint64_t budgets[RAFT_PEERS_MAX] = {0}, limits[RAFT_PEERS_MAX] = {0};
    unsigned reported = 0, voters = 0, compacting = 0;
    for (uint32_t i = node_seats(s->node, seats); i-- > 0;) {
        const struct node_report *report = node_member_report(s->node, seats[i].id);
        voters += seats[i].voter;
        if (!seats[i].voter || !report) continue;
        is_crowded |=
            report->state_limit && shortage_of(report, node_room_step(s->node), 0).cause != SHORTAGE_BY_CLUSTER;
        compacting += report->exhausted != LOG_EXHAUSTED;
        budgets[reported] = report->memory_budget;
        limits[reported++] = report->state_limit ? report->state_limit : UINT64_MAX;
    }
    uint64_t limit = memory_majority_budget(limits, reported, voters);
    return (struct capacity){.is_crowded = is_crowded,
                             .compacts = compacting > voters / 2,
                             .budget = memory_majority_budget(budgets, reported, voters),
                             .state_limit = limit == UINT64_MAX ? 0 : limit,
                             .certain = reported > voters / 2};
}

static void collect_budgets(struct kv_server *s)
{
    const struct capacity capacity = read_reports(s);
    s->memory->budget = capacity.budget;
    s->memory->certain = capacity.certain;
}

/* Returns the limit of state_limit.h, or 0. Every change asks, so the absence of a limit is remembered briefly. */
static uint64_t state_limit(struct kv_server *s)
{
    uint64_t now = clock_now(s->clock);
    if (now < s->memory->unlimited_until && !node_own_report(s->node)->state_limit) return 0;
    uint64_t limit = read_reports(s).state_limit;
    s->memory->unlimited_until = limit ? 0 : now + REPORTS_AGE_NS;
    return limit;
}

static void count_locks(struct lock_count *count, const struct omap *map)
{
    struct omap_iter it;
    if (count->cursor.n == 0) put_u8(&count->cursor, LOCK_ROW_TABLE);
    omap_seek(&it, map, buf_slice(&count->cursor));
    buf_clear(&count->cursor);
    for (unsigned rows = 0; it.valid && omap_iter_key(&it).p[0] == LOCK_ROW_TABLE; omap_next(&it), rows++) {
        if (rows == LOCK_ROWS_PER_TICK) return put_bytes(&count->cursor, omap_iter_key(&it));
        count->partial += LOCK_ROW_OVERHEAD + omap_iter_key(&it).n + omap_iter_value(&it).n;
    }
    count->bytes = count->partial;
    count->partial = 0;
}

bool kv__memory_is_ample(const struct kv_server *s)
{
    return !s->memory->budget || map_bytes(s) < s->memory->budget / 4 * 3;
}

bool kv__memory_is_certain(const struct kv_server *s) { return s->memory->certain; }

/* An adoption cannot stop halfway, and each inode that it changes leaves a saved row for the snapshots. */
static bool lacks_memory_to_adopt(const struct kv_server *s, const struct kv_op *op)
{
    enum { SAVED_INODE_BYTES = 128 };
    struct kv_volume_trial trial;
    if (op->code != KV_VOLUME_ADOPT || !s->store->fs.last.id || !kv_volume_trial_decode(op->data, &trial)) return false;
    const uint64_t growth = min_u64(trial.files, count_files(s)) * SAVED_INODE_BYTES;
    return growth && shortage_lacks_memory(s->memory->budget, map_bytes(s) + growth);
}

int kv__memory_admit(struct kv_server *s, uint64_t session, const struct kv_op *op)
{
    const struct kv__memory *m = s->memory;
    uint64_t growth = kv__propose_growth(s);
    uint64_t limit = state_limit(s);
    int refusal = limit ? kv__state_limit_admit(s, limit, session, op) : 0;
    if (limit && !refusal && op->code == KV_ENTRY_CHANGE && op->flags & KV_ENTRIES_RESERVE) {
        const struct capacity capacity = read_reports(s);
        if (capacity.is_crowded) refusal = kv__state_limit_admit_values(s, op, capacity.compacts);
    }
    if (refusal) return refusal;
    if (lacks_memory_to_adopt(s, op)) return -ENOMEM;
    if (m->budget && memory_exceeds_lock_share(s->store, m->budget, m->locks.bytes, session, op)) return -ENOLCK;
    if (!shortage_lacks_memory(m->budget, map_bytes(s) + growth)) return 0;
    collect_budgets(s);
    if (!m->budget) return 0;
    refusal = memory_refusal(s->store, m->budget, session, op);
    if (refusal) return refusal;
    return growth > m->budget / 64 && kv__full_disk_error(s->store, op) ? KV__ADMIT_WAIT : 0;
}

bool kv__memory_needs_releases(struct kv_server *s, const struct kv_op *op)
{
    uint64_t limit = state_limit(s);
    return limit && kv__state_limit_needs_releases(s, limit, op);
}

void kv__memory_shorten_deletion(struct kv_server *s, const struct kv_op *op, struct buf *out)
{
    uint64_t limit = op->code == KV_ENTRY_CHANGE && op->flags & KV_ENTRIES_IN_PARTS ? state_limit(s) : 0;
    if (limit) kv__state_limit_shorten(s, limit, op, out);
}

/* A mount hears of the end of its credit with its next reply, and has at most 100 ms of changes in flight. */
bool kv__memory_has_credit(const struct kv_server *s)
{
    uint64_t budget = s->memory->budget;
    uint64_t margin = min_u64(budget / 4, 2 * KV_LEASE_CREDIT * (s->store->leases.writers + 1));
    return !shortage_lacks_memory(budget, map_bytes(s) + kv__propose_growth(s) + margin);
}

void kv__memory_withhold_delegation(const struct kv_server *s, const struct kv_op *op, struct buf *out)
{
    const struct kv__memory *m = s->memory;
    if (op->code != KV_LOCK || !(op->flags & LOCK_DELEGATE_ANY) || !m->budget) return;
    if (kv__memory_has_credit(s) && m->locks.bytes < memory_share(m->budget)) return;
    struct kv_op plain = *op;
    plain.flags &= ~(uint32_t)LOCK_DELEGATE_ANY;
    kv_op_encode(&plain, out, NULL);
}

uint64_t kv__memory_files_max(const struct kv_server *s)
{
    uint64_t files = count_files(s), budget = s->memory->budget;
    return budget ? files + memory_files_left(budget, map_bytes(s), files) : 0;
}

/* ---- the largest owners ---- */

uint64_t kv__memory_budget_if_filled(const struct kv_server *s, unsigned percent)
{
    return s->leading && map_bytes(s) >= s->memory->budget / 100 * percent ? s->memory->budget : 0;
}

const struct fs_owners *kv__memory_owners(const struct kv_server *s) { return &s->memory->survey.result; }

static bool needs_owners(const struct kv_server *s) { return kv__memory_budget_if_filled(s, SURVEY_PERCENT) != 0; }

static void survey_step(struct timer *timer)
{
    struct kv_server *s = timer->arg;
    struct survey *survey = &s->memory->survey;
    bool done = fs_owner_survey_step(survey->running, &s->store->fs, SURVEY_ROWS, &survey->result);
    uint64_t now = clock_now(s->clock);
    if (!done) return clock_arm(s->clock, timer, now + SURVEY_PAUSE_NS);
    fs_owner_survey_free(survey->running);
    survey->running = NULL;
    survey->rest_until = now + 4 * (now - survey->begun_at);
}

static bool differ_much(uint64_t a, uint64_t b) { return max_u64(a, b) - min_u64(a, b) > a / 32; }

/* The deletion of a snapshot can end the refusal of an account, even if it frees little. */
static bool snapshots_changed(const struct survey *survey, const struct fs *fs)
{
    const struct fs_snapshot_totals now = fs_snapshot_totals(fs);
    return survey->snapshots.sweeping || survey->snapshots.count != now.count || survey->newest_snapshot != fs->last.id;
}

/* A deletion under a snapshot changes the number of files, but hardly the size of the map. */
static void survey_if_outdated(struct kv_server *s)
{
    struct survey *survey = &s->memory->survey;
    uint64_t now = clock_now(s->clock);
    if (!needs_owners(s)) fs_owners_clear(&survey->result);
    if (!needs_owners(s) || survey->running || now < survey->rest_until) return;
    bool changed = differ_much(survey->map_bytes, map_bytes(s)) || differ_much(survey->files, count_files(s));
    changed |= !survey->result.retained || snapshots_changed(survey, &s->store->fs);
    if (!changed && now - survey->begun_at < SURVEY_AGE_NS) return;
    survey->running = fs_owner_survey_new();
    survey->begun_at = now;
    survey->map_bytes = map_bytes(s);
    survey->files = count_files(s);
    survey->snapshots = fs_snapshot_totals(&s->store->fs);
    survey->newest_snapshot = s->store->fs.last.id;
    survey_step(&survey->timer);
}

void kv__memory_status(struct kv_server *s, struct buf *out)
{
    const struct kv__memory *m = s->memory;
    const struct fs_owners *owners = &m->survey.result;
    if (m->own_budget) STATUS_PUT(out, memory_budget, m->own_budget);
    if (s->leading && m->budget && m->certain) STATUS_PUT(out, map_limit, m->budget);
    survey_if_outdated(s);
    if (!needs_owners(s) || !owners->largest[0].bytes) return;
    STATUS_PUT(out, map_snapshot_bytes, owners->snapshot_bytes);
    buf_printf(out, "%s", STATUS_KEY(map_owners));
    for (unsigned i = 0; i < FS_OWNERS_MAX && owners->largest[i].bytes; i++)
        buf_printf(out, " %" PRIu32 ":%" PRIu64, owners->largest[i].uid, owners->largest[i].bytes);
    if (owners->retainer.bytes) buf_printf(out, " retainer:%" PRIu32, owners->retainer.uid);
    buf_printf(out, " locks:%" PRIu64 "\n", m->locks.bytes);
}

/* ---- events ---- */

void kv__memory_tick(struct kv_server *s)
{
    struct kv__memory *m = s->memory;
    if (s->config.memory) measure(s);
    collect_budgets(s);
    count_locks(&m->locks, s->store->map);
    survey_if_outdated(s);
    bool full = s->leading && m->certain && m->budget && map_bytes(s) >= m->budget;
    if (full && !m->full)
        trace_warn(s->trace, "writes fail, because metadata has filled its %" PRIu64 " MiB; see `quorumfs status`",
                   m->budget / MIB);
    m->full = full || (m->full && !kv__memory_has_credit(s));
}

void kv__memory_applied(struct kv_server *s)
{
    if (s->config.memory && clock_now(s->clock) >= s->memory->measure_at) kv__memory_tick(s);
}

void kv__memory_init(struct kv_server *s)
{
    uint64_t *cache = &s->config.node.log.cache_bytes;
    s->memory = xcalloc(1, sizeof *s->memory);
    s->memory->survey.timer = (struct timer){.fire = survey_step, .arg = s};
    s->memory->log_cache = *cache ? *cache : NODE_LOG_CACHE_BYTES;
    if (s->config.memory && !*cache && s->config.memory(s->config.memory_arg, 1).limit) *cache = STARTING_CACHE_BYTES;
}

void kv__memory_free(struct kv_server *s)
{
    clock_disarm(s->clock, &s->memory->survey.timer);
    fs_owner_survey_free(s->memory->survey.running);
    fs_owners_clear(&s->memory->survey.result);
    buf_free(&s->memory->locks.cursor);
    free(s->memory);
}
