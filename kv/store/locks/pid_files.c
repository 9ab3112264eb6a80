/* pid_files.c - see pid_files.h. */
#include "kv/store/locks/pid_files.h"

#include "kv/lock/rows.h"
#include "kv/pid_lock.h"

static bool any_exist(const struct kv__store *st)
{
    return st->level >= LEVEL_0_13 && kv__lock_next_id(st->map, LOCK_ROW_TABLE, &(uint64_t){KV_PID_LOCK});
}

uint64_t kv__pid_file_holder(const struct kv__store *st, uint64_t ino)
{
    struct lock_table table = {0};
    if (!any_exist(st)) return 0;
    kv__lock_load(st->map, ino | KV_PID_LOCK, &table);
    const uint64_t session = table.n ? table.v[0].session : 0;
    kv__lock_table_free(&table);
    return session == st->cur.id ? 0 : session;
}

/* A stream is resumed only if its files are unchanged, so it cannot touch one whose id was written after its lease. */
static bool spares_files(const struct kv_op *op)
{
    const enum kv_footprint footprint = kv__op_info(op->code)->footprint;
    if (footprint == KV_FOOTPRINT_SETS) return !(op->flags & FS_SET_SIZE);
    return footprint == KV_FOOTPRINT_LINKS || footprint == KV_FOOTPRINT_RIGHTS || footprint == KV_FOOTPRINT_RESUMES;
}

struct holders {
    const struct kv__store *st;
    uint64_t active, dormant;
};

static void note_holder(void *holders, uint64_t ino, enum kv_access access)
{
    struct holders *h = holders;
    const uint64_t session = access >= KV_ACCESS_WRITE ? kv__pid_file_holder(h->st, ino) : 0;
    struct kv__session holder;
    if (!session || !kv__session_load(h->st->map, session, &holder)) return;
    *(holder.dormant ? &h->dormant : &h->active) = session;
}

static struct holders holders_against(const struct kv__store *st, const struct kv_op *op)
{
    struct holders holders = {.st = st};
    if (!spares_files(op) && any_exist(st)) kv_footprint(&st->fs, op, note_holder, &holders);
    return holders;
}

uint64_t kv__pid_file_sleeper(const struct kv__store *st, const struct kv_op *op)
{
    return holders_against(st, op).dormant;
}

int kv__pid_file_refusal(struct kv__store *st, const struct kv_op *op)
{
    const uint64_t holder = holders_against(st, op).active;
    if (!holder) return 0;
    kv__lock_set_wanted(st->map, holder, st->cluster);
    return -EBUSY;
}
