/* state_limit.c - see state_limit.h. */
#include "kv/server/state_limit.h"

#include <sys/stat.h>

#include "kv/space/memory.h"
#include "kv/space/shortage.h"
#include "kv/store/lease_table.h"

enum { FEW_ROWS_MIN = 16, FEW_ROWS_MAX = 512, SEGMENT_BYTES_PER_ROW = 32768 };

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

/* Returns how many records of one kind all mounts may have beyond the limit. The slack grows with the segments. */
static uint32_t few_rows(const struct kv_server *s)
{
    return (uint32_t)min_u64(max_u64(node_room_step(s->node) / SEGMENT_BYTES_PER_ROW, FEW_ROWS_MIN), FEW_ROWS_MAX);
}

static bool fits(const struct kv_server *s, uint64_t limit, uint64_t growth)
{
    return !shortage_lacks_memory(limit, omap_bytes(s->store->map) + kv__propose_growth(s) + growth);
}

/* A mount whose request fails gives up all its leases, and continues to work. */
static int admit_leases(const struct kv_server *s, uint64_t limit, uint64_t session, const struct kv_op *op)
{
    struct kv__holder holder;
    if (fits(s, limit, memory_growth_of(op)) || !kv__holder_load(s->store->map, session, &holder)) return 0;
    return (holder.leases + op->data.n / KV_LEASE_REQUEST_BYTES) * s->store->mounts > few_rows(s) ? -ENOSPC : 0;
}

int kv__state_limit_admit(const struct kv_server *s, uint64_t limit, uint64_t session, const struct kv_op *op)
{
    if (op->code == KV_LEASE_ACQUIRE) return admit_leases(s, limit, session, op);
    if (fits(s, limit, 0) || kv__full_disk_error(s->store, op)) return 0;
    return copies_inode(&s->store->fs, op) ? -ENOSPC : memory_refusal_at_ceiling(s->store, session, op);
}

static bool may_orphan(const struct kv__store *st, const struct kv_op *op)
{
    struct fs_attr target;
    if (op->code == KV_UNLINK) return op->flags || st->mounts > 1;
    if (op->code == KV_RENAME) return fs_lookup(&st->fs, op->ino2, op->name2, &target) == 0;
    return op->code == KV_DELETE || op->code == KV_DISPLACE;
}

bool kv__state_limit_needs_releases(const struct kv_server *s, uint64_t limit, const struct kv_op *op)
{
    uint64_t inos[FEW_ROWS_MAX];
    if (!may_orphan(s->store, op) || !shortage_lacks_memory(limit, omap_bytes(s->store->map))) return false;
    uint32_t left = few_rows(s);
    for (struct kv__session mount = {0}; left && kv__session_next(s->store->map, mount.id, &mount);)
        left -= fs_owed(&s->store->fs, mount.id, 0, inos, left);
    return left == 0;
}
