/* memory.c - see memory.h.
 *
 * The budget exceeds half of the memory, so two maps must never be needed. If an incoming checkpoint does not fit
 * beside the map, the node first stores it, and then frees its map and loads the file, as in a restart.
 *
 * The budget shrinks if the node itself needs unusually much for other purposes, but not because of other programs.
 * The log's cache, changes in flight and unsent replies are each limited to about a sixteenth. */
#include "kv/space/memory.h"

#include "kv/space/budget.h"
#include "kv/proto/entries.h"
#include "kv/store/entries/entry_reserve.h"
#include "kv/store/leases/lease_table.h"
#include "kv/store/locks/locks.h"

#define BUFFER_BYTES   (UINT64_C(128) * MIB) /* the log's cache, the watch history and requests in flight */
#define SHORT_BYTES    (UINT64_C(96) * MIB)
#define CRITICAL_BYTES (UINT64_C(32) * MIB)
#define FILE_BYTES     UINT64_C(512) /* a file with a long name or with inline data */
#define EXTENT_BYTES   UINT64_C(64)
#define LEASE_BYTES    UINT64_C(128)

enum {
    ASSUMED_FILES = 1024, /* the weight of FILE_BYTES in the average size of a file */
    COPIED_EXTENTS_MAX = 16384,
    FEW_LEASES = 1024,
    FEW_SESSIONS = 1024,
    FEW_LOCKS = 64,         /* on one file */
    FEW_LOCKED_FILES = 256, /* of one mount */
};

/* ---- budgets ---- */

/* Two fifths remain for the ceiling, the log's index, gaps in the heap, and the old pages that a checkpoint or a backup
 * retains. If these take more, the budget shrinks. Other programs affect only the cache. */
struct memory_plan memory_plan_of(const struct kv_memory *memory, uint64_t map_bytes, uint64_t cached_bytes)
{
    uint64_t limit = memory->limit, share = (limit - min_u64(BUFFER_BYTES, limit / 2)) / 5 * 3;
    uint64_t overhead = plan_minus(memory->used, map_bytes + cached_bytes);
    uint64_t spare = plan_minus(memory->available + cached_bytes, min_u64(SHORT_BYTES, limit / 4));
    return (struct memory_plan){
        .budget = max_u64(min_u64(share, plan_minus(limit - limit / 6, overhead)), 1),
        .log_cache = max_u64(min_u64(spare, limit / 16), MIB),
        .writes = max_u64(limit / 16, KV_DATA_MAX),
        .unsent = max_u64(limit / 16, KV_DATA_MAX),
        .critical = memory->available < min_u64(CRITICAL_BYTES, limit / 8) && memory->used > limit / 2,
    };
}

uint64_t memory_ceiling(uint64_t budget) { return budget + budget / 8; }

uint64_t memory_majority_budget(const uint64_t *budgets, unsigned n, unsigned voters)
{
    uint64_t best = 0;
    check(n <= voters);
    for (unsigned i = 0; i < n; i++) {
        unsigned enough = 0;
        for (unsigned k = 0; k < n; k++) enough += !budgets[k] || budgets[k] >= budgets[i];
        if (enough > voters / 2 || enough == n) best = max_u64(best, budgets[i]);
    }
    return best;
}

uint64_t memory_files_left(uint64_t budget, uint64_t map_bytes, uint64_t files)
{
    uint64_t average = (map_bytes + ASSUMED_FILES * FILE_BYTES) / (files + ASSUMED_FILES) + 1;
    return (plan_minus(budget, map_bytes) + average - 1) / average;
}

/* ---- changes ---- */

/* A key can create a directory for each of its slashes. */
static uint64_t growth_of_key(struct slice key)
{
    uint64_t bytes = FILE_BYTES + 2 * key.n;
    for (size_t i = 0; i < key.n; i++) bytes += key.p[i] == '/' ? FILE_BYTES : 0;
    return bytes;
}

static uint64_t growth_of_transaction(struct slice request)
{
    struct kv_txn txn;
    uint64_t bytes = 0;
    if (kv_txn_decode(request, &txn)) return 0;
    for (unsigned branch = 0; branch < 2; branch++)
        for (unsigned i = 0; i < txn.nsteps[branch]; i++) bytes += growth_of_key(txn.steps[branch][i].key);
    return bytes;
}

/* A lock adds a hold, and any entry can move a file into a new directory. */
static uint64_t growth_of_entries(struct slice request)
{
    struct kv_entry_step step;
    uint64_t bytes = 0;
    for (struct reader in = reader_of(request); kv_entry_step_next(&in, &step);)
        if (kv_verb_stores(step.verb)) bytes += growth_of_key(step.key) + FILE_BYTES + step.key.n;
    return bytes;
}

static uint64_t varying_growth(const struct kv_op *op)
{
    if (op->code == KV_ENTRY_SESSION_CHANGE) return FILE_BYTES + op->data.n;
    if (op->code == KV_LEASE_ACQUIRE) return FILE_BYTES + op->data.n / KV_LEASE_REQUEST_BYTES * LEASE_BYTES;
    if (op->code == KV_LEASE_STREAM) return min_u64(op->len, KV_LEASE_BATCH_MAX) * FILE_BYTES;
    check(op->code == KV_STANDBY_IMPORT && "varying_growth() needs a case for this operation");
    return 4 * op->name2.n + min_u64(op->data.n, 16 * op->name2.n);
}

uint64_t memory_growth_of(const struct kv_op *op)
{
    switch (kv__op_info(op->code)->adds) {
    case KV_ADDS_ROWS:
    case KV_ADDS_NAME:
    case KV_ADDS_DATA:
        break;
    case KV_ADDS_XATTR:
        return FILE_BYTES + op->data.n;
    case KV_ADDS_RESERVED:
        return FILE_BYTES + min_u64(op->len, COPIED_EXTENTS_MAX) * EXTENT_BYTES;
    case KV_ADDS_SHARED: /* The extents may have tables of blocks. */
        return FILE_BYTES + min_u64(op->len, COPIED_EXTENTS_MAX) * EXTENT_BYTES +
               min_u64(op->len / FS_PACK_BLOCK * sizeof(uint16_t), (uint64_t)COPIED_EXTENTS_MAX * FS_PACK_ENCODED_MAX);
    case KV_ADDS_STEPS:
        return op->code == KV_TXN ? growth_of_transaction(op->data) : growth_of_entries(op->data);
    case KV_ADDS_VARIES:
        return varying_growth(op);
    }
    return growth_of_key(op->name) + 2 * op->name2.n + op->table.n;
}

/* Decides for a change that a full disk accepts. A mount whose request for leases fails gives up all its leases, and
 * continues to work. */
static bool enlarges_map(const struct kv__store *st, uint64_t session, const struct kv_op *op)
{
    struct kv__holder holder;
    bool saves_rows = st->fs.last.id != 0;
    switch (op->code) {
    case KV_ENTRY_CHANGE: /* Only an election may still use the reserve. */
        return op->flags & KV_ENTRIES_RESERVE && kv__reserve_admit(st, op) == KV_RESERVE_PUT;
    case KV_FALLOCATE: /* A hole splits an extent. */
        return true;
    case KV_RENAME:
        return saves_rows || op->flags & FS_RENAME_WHITEOUT || op->name2.n > op->name.n;
    case KV_SETATTR:
        return saves_rows && !(op->flags & FS_SET_SIZE && op->len == 0);
    case KV_SETFLAGS: /* Deleting a file can require clearing a flag. */
        return saves_rows && op->flags & op->mode;
    case KV_LEASE_ACQUIRE:
        return kv__holder_load(st->map, session, &holder) && holder.leases > FEW_LEASES;
    default:
        return false;
    }
}

/* These changes have been promised: writes that a mount has acknowledged, and writes to a range of fallocate. */
static bool is_promised(const struct fs *fs, const struct kv_op *op)
{
    return op->code == KV_LEASE_RESUME || (fs_reserved(fs) && kv__writes_allocated_range(fs, op));
}

/* Readers need locks too, so only masses of them are refused. An unlock may split a range up to the ceiling. */
static bool refuses_lock(const struct kv__store *st, bool at_ceiling, uint64_t session, const struct kv_op *op)
{
    const struct kv__lock_growth growth = kv__locks_growth(st, session, op);
    if (growth.after <= growth.before || (growth.unlocks && !at_ceiling)) return false;
    return growth.after > FEW_LOCKS || (at_ceiling && kv__locks_on_more_files(st, session, FEW_LOCKED_FILES));
}

bool memory_exceeds_lock_share(const struct kv__store *st, uint64_t budget, uint64_t lock_bytes, uint64_t session,
                               const struct kv_op *op)
{
    uint64_t share = memory_share(budget);
    check(budget > 0);
    if (op->code != KV_LOCK || lock_bytes < share) return false;
    return refuses_lock(st, lock_bytes >= memory_ceiling(share), session, op);
}

int memory_refusal_at_ceiling(const struct kv__store *st, uint64_t session, const struct kv_op *op)
{
    if (op->code == KV_LOCK) return refuses_lock(st, true, session, op) ? -ENOLCK : 0;
    if (op->code == KV_SESSION_OPEN) return st->sessions >= FEW_SESSIONS ? QE_BUSY : 0;
    return enlarges_map(st, session, op) ? -ENOSPC : 0;
}

int memory_refusal(const struct kv__store *st, uint64_t budget, uint64_t session, const struct kv_op *op)
{
    uint64_t used = omap_bytes(st->map);
    check(budget > 0);
    if (!shortage_lacks_memory(budget, used)) return 0;
    bool at_ceiling = used >= memory_ceiling(budget);
    if (op->code == KV_LOCK && !at_ceiling) return refuses_lock(st, false, session, op) ? -ENOLCK : 0;
    if (kv__full_disk_error(st, op)) return at_ceiling || !is_promised(&st->fs, op) ? -ENOSPC : 0;
    return at_ceiling ? memory_refusal_at_ceiling(st, session, op) : 0;
}
