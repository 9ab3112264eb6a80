/* memory.c - see memory.h. */
#include "kv/server/memory.h"

#include <stdlib.h>
#include <sys/stat.h>

#include "base/address.h"
#include "kv/lock/rows.h"
#include "kv/space/memory.h"
#include "kv/space/shortage.h"
#include "kv/status.h"
#include "kv/store/lease_table.h"
#include "raft/log/store_change.h"

#define STARTING_CACHE_BYTES (UINT64_C(4) * MIB) /* The log is read before the size of the map is known. */
#define GROWTH_PER_MS        (UINT64_C(1) * MIB) /* the fastest growth that the measurements keep up with */
#define MEASURE_MS_MIN       50
#define SURVEY_PAUSE_NS      (2 * NS_PER_MS)
#define SURVEY_AGE_NS        (600 * NS_PER_S)

enum { FEW_ROWS_MIN = 16, FEW_ROWS_MAX = 512, SEGMENT_BYTES_PER_ROW = 32768 };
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

static void collect_budgets(struct kv_server *s)
{
    struct node_seat seats[RAFT_PEERS_MAX];
    uint64_t budgets[RAFT_PEERS_MAX] = {0};
    unsigned reported = 0, voters = 0;
    for (uint32_t i = node_seats(s->node, seats); i-- > 0;) {
        const struct node_report *report = node_member_report(s->node, seats[i].id);
        voters += seats[i].voter;
        if (seats[i].voter && report) budgets[reported++] = report->memory_budget;
    }
    s->memory->budget = memory_majority_budget(budgets, reported, voters);
    s->memory->certain = reported > voters / 2;
}

/* Returns the largest map that the checkpoints of a majority can take; 0 and UINT64_MAX mean any size. */
static uint64_t state_limit(const struct kv_server *s)
{
    struct node_seat seats[RAFT_PEERS_MAX];
    uint64_t limits[RAFT_PEERS_MAX] = {0};
    unsigned reported = 0, voters = 0;
    for (uint32_t i = node_seats(s->node, seats); i-- > 0;) {
        const struct node_report *report = node_member_report(s->node, seats[i].id);
        voters += seats[i].voter;
        if (seats[i].voter && report) limits[reported++] = report->state_limit ? report->state_limit : UINT64_MAX;
    }
    return memory_majority_budget(limits, reported, voters);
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

/* Finds the file from which a change removes something, if the file itself stays. */
static bool find_reduced_file(const struct fs *fs, const struct kv_op *op, struct fs_attr *file)
{
    switch (op->code) {
    case KV_SETATTR:
    case KV_SETFLAGS:
    case KV_REMOVEXATTR:
        return fs_getattr(fs, op->ino, file) == 0;
    case KV_UNLINK:
    case KV_DISPLACE:
        return fs_lookup(fs, op->ino, op->name, file) == 0 && !S_ISDIR(file->mode) && file->nlink > 1;
    case KV_DELETE:
        return fs_walk(fs, op->name, file) == 0 && !S_ISDIR(file->mode) && file->nlink > 1;
    default:
        return false;
    }
}

/* The first change of a file after a snapshot stores its inode twice. It frees no data, because the snapshot has it. */
static bool copies_inode(const struct fs *fs, const struct kv_op *op)
{
    struct fs_snapshot newest;
    struct fs_attr file, past;
    struct fs_view view;
    if (!fs_snapshot_get(fs, fs->newest.id, &newest) || !find_reduced_file(fs, op, &file)) return false;
    fs_view_open(&view, fs, &newest, NULL);
    bool is_in_snapshot = fs_getattr(&(struct fs){.map = view.map}, file.ino, &past) == 0;
    fs_view_close(&view);
    return is_in_snapshot && past.version == file.version && past.ctime == file.ctime;
}

/* Returns how many records of one kind all mounts may have beyond state_limit(). The slack grows with the segments. */
static uint32_t few_rows(const struct kv_server *s)
{
    return (uint32_t)min_u64(max_u64(node_room_step(s->node) / SEGMENT_BYTES_PER_ROW, FEW_ROWS_MIN), FEW_ROWS_MAX);
}

/* A mount whose request fails gives up all its leases, and continues to work. */
static int admit_leases(const struct kv_server *s, uint64_t session, const struct kv_op *op, uint64_t bytes)
{
    struct kv__holder holder;
    if (!shortage_lacks_memory(state_limit(s), bytes + memory_growth_of(op))) return 0;
    if (!kv__holder_load(s->store->map, session, &holder)) return 0;
    return (holder.leases + op->data.n / KV_LEASE_REQUEST_BYTES) * s->store->mounts > few_rows(s) ? -ENOSPC : 0;
}

/* A map that has outgrown the checkpoints' files on full disks would stop the log. The disks' own admission decides on
 * the changes that need space. */
static int admit_to_checkpoints(struct kv_server *s, uint64_t session, const struct kv_op *op, uint64_t bytes)
{
    if (!shortage_lacks_memory(state_limit(s), bytes) || kv__full_disk_error(s->store, op)) return 0;
    return copies_inode(&s->store->fs, op) ? -ENOSPC : memory_refusal_at_ceiling(s->store, session, op);
}

int kv__memory_admit(struct kv_server *s, uint64_t session, const struct kv_op *op)
{
    const struct kv__memory *m = s->memory;
    uint64_t growth = kv__propose_growth(s);
    int refusal = op->code == KV_LEASE_ACQUIRE ? admit_leases(s, session, op, map_bytes(s) + growth)
                                               : admit_to_checkpoints(s, session, op, map_bytes(s) + growth);
    if (refusal) return refusal;
    if (m->budget && memory_exceeds_lock_share(s->store, m->budget, m->locks.bytes, session, op)) return -ENOLCK;
    if (!shortage_lacks_memory(m->budget, map_bytes(s) + growth)) return 0;
    collect_budgets(s);
    if (!m->budget) return 0;
    refusal = memory_refusal(s->store, m->budget, session, op);
    if (refusal) return refusal;
    return growth > m->budget / 64 && kv__full_disk_error(s->store, op) ? KV__ADMIT_WAIT : 0;
}

static bool may_orphan(const struct kv__store *st, const struct kv_op *op)
{
    struct fs_attr target;
    if (op->code == KV_UNLINK) return op->flags || st->mounts > 1;
    if (op->code == KV_RENAME) return fs_lookup(&st->fs, op->ino2, op->name2, &target) == 0;
    return op->code == KV_DELETE || op->code == KV_DISPLACE;
}

bool kv__memory_needs_releases(const struct kv_server *s, const struct kv_op *op)
{
    uint64_t inos[FEW_ROWS_MAX];
    if (!may_orphan(s->store, op) || !shortage_lacks_memory(state_limit(s), map_bytes(s))) return false;
    uint32_t left = few_rows(s);
    for (struct kv__session mount = {0}; left && kv__session_next(s->store->map, mount.id, &mount);)
        left -= fs_owed(&s->store->fs, mount.id, 0, inos, left);
    return left == 0;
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
    if (op->code != KV_LOCK || !(op->flags & LOCK_DELEGATE) || !m->budget) return;
    if (kv__memory_has_credit(s) && m->locks.bytes < memory_share(m->budget)) return;
    struct kv_op plain = *op;
    plain.flags &= ~(uint32_t)LOCK_DELEGATE;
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
    return survey->snapshots.sweeping || survey->snapshots.count != now.count ||
           survey->newest_snapshot != fs->newest.id;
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
    survey->newest_snapshot = s->store->fs.newest.id;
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
