/* state_limit.c - see state_limit.h.
 *
 * At the limit, the mounts get no further leases. A deletion that exceeds the allowance waits for the mounts to
 * release their deleted files. It is refused if those files are open, if a mount is silent, or if it alone exceeds
 * the allowance. */
#include "kv/server/space/state_limit.h"

#include <sys/stat.h>

#include "kv/proto/file_effect.h"
#include "fs/snapshots/of_volume.h"
#include "kv/proto/entries.h"
#include "kv/space/memory.h"
#include "kv/space/shortage.h"
#include "kv/store/entries/entry_reserve.h"

enum { FEW_ROWS_MIN = 16, FEW_ROWS_MAX = 512, SEGMENT_BYTES_PER_ROW = 32768 };
enum { INODE_BYTES = 128, REFERENCE_BYTES = 64 }; /* in the map, generously */

/* What a change adds to the map by removing something from files. */
struct removal {
    const struct fs *fs;
    bool of_names;
    uint64_t orphans; /* files that may get a reference for each mount */
    uint64_t copies;  /* inodes that stay, and that a snapshot then stores too */
};

static bool is_as_in_snapshot(const struct fs *fs, const struct fs_attr *file)
{
    struct fs_snapshot newest;
    struct fs_attr past;
    struct fs_view view;
    if (!fs->last.id || !fs_snapshot_newest_in(fs, fs_volume_of(fs, file->ino), &newest)) return false;
    fs_view_open(&view, fs, &newest, NULL);
    bool is_in_snapshot = fs_getattr(&(struct fs){.map = view.map}, file->ino, &past) == 0;
    fs_view_close(&view);
    return is_in_snapshot && past.version == file->version && past.ctime == file->ctime;
}

/* A file with several names counts as both, because one change can remove them all. */
static void count_file(void *ctx, uint64_t ino, enum kv_access access)
{
    struct removal *r = ctx;
    struct fs_attr file;
    if (access < KV_ACCESS_WRITE || fs_getattr(r->fs, ino, &file) || (r->of_names && S_ISDIR(file.mode))) return;
    r->orphans += r->of_names && S_ISREG(file.mode);
    r->copies += (!r->of_names || file.nlink > 1) && is_as_in_snapshot(r->fs, &file);
}

/* Locks and sessions of entries do not count, because a database must keep its leader. */
static bool removes_names(const struct kv_op *op)
{
    struct kv_entry_step step;
    for (struct reader in = reader_of(op->data); op->code == KV_ENTRY_CHANGE && kv_entry_step_next(&in, &step);)
        if (kv_verb_writes(step.verb) && !kv_verb_stores(step.verb)) return true;
    return op->code == KV_UNLINK || op->code == KV_DISPLACE || op->code == KV_DELETE || op->code == KV_TXN;
}

static struct removal removal_of(const struct fs *fs, const struct kv_op *op)
{
    const struct kv_op unlink_target = {.code = KV_UNLINK, .ino = op->ino2, .name = op->name2};
    if (op->code == KV_RENAME) op = &unlink_target;
    struct removal r = {.fs = fs, .of_names = removes_names(op)};
    if (r.of_names || (kv_file_effect_of(op).attributes && op->code != KV_SETXATTR))
        kv_footprint(fs, op, count_file, &r);
    return r;
}

static uint64_t orphans_of(const struct fs *fs, const struct kv_op *op) { return removal_of(fs, op).orphans; }

/* Returns how many orphan references all mounts may have beyond the limit. The slack grows with the segments. */
static uint32_t few_rows(const struct kv_server *s)
{
    return (uint32_t)min_u64(max_u64(node_room_step(s->node) / SEGMENT_BYTES_PER_ROW, FEW_ROWS_MIN), FEW_ROWS_MAX);
}

static bool fits(const struct kv_server *s, uint64_t limit, uint64_t growth)
{
    return !shortage_lacks_memory(limit, omap_bytes(s->store->map) + kv__propose_growth(s) + growth);
}

/* A mount that is refused a lease gives up all its leases, and continues to work. */
int kv__state_limit_admit(const struct kv_server *s, uint64_t limit, uint64_t session, const struct kv_op *op)
{
    if (op->code == KV_LEASE_ACQUIRE) return fits(s, limit, memory_growth_of(op)) ? 0 : -ENOSPC;
    if (kv__full_disk_error(s->store, op)) return 0;
    uint64_t copies = removal_of(&s->store->fs, op).copies;
    if (fits(s, limit, copies * INODE_BYTES)) return 0;
    return copies ? -ENOSPC : memory_refusal_at_ceiling(s->store, session, op);
}

int kv__state_limit_admit_values(const struct kv_server *s, const struct kv_op *op, bool logs_compact)
{
    struct kv_entry_step step;
    bool stays_in_log = false;
    for (struct reader in = reader_of(op->data); kv_entry_step_next(&in, &step);)
        stays_in_log |= step.value.n > FS_INLINE_MAX;
    enum kv__reserve_rank rank = kv__reserve_admit(s->store, op);
    if (!stays_in_log || rank == KV_RESERVE_LOCK) return 0;
    return rank == KV_RESERVE_TAKEOVER && logs_compact ? 0 : -ENOSPC;
}

/* Returns how many files may be on their way to deletion beyond the limit. */
static uint64_t few_files(const struct kv_server *s) { return max_u64(few_rows(s) / s->store->mounts, 1); }

static bool mounts_owe_many(const struct kv_server *s)
{
    uint64_t inos[FEW_ROWS_MAX];
    uint32_t left = few_rows(s);
    for (struct kv__session mount = {0}; left && kv__session_next(s->store->map, mount.id, &mount);)
        left -= fs_owed(&s->store->fs, mount.id, 0, inos, left);
    return left == 0;
}

bool kv__state_limit_needs_releases(const struct kv_server *s, uint64_t limit, const struct kv_op *op)
{
    uint64_t mounts = s->store->mounts, files = mounts ? orphans_of(&s->store->fs, op) : 0;
    if (!files) return false;
    files += kv__propose_sum(s, orphans_of);
    if (fits(s, limit, files * (INODE_BYTES + mounts * REFERENCE_BYTES))) return false;
    return files > few_files(s) || mounts_owe_many(s);
}

void kv__state_limit_shorten(const struct kv_server *s, uint64_t limit, const struct kv_op *op, struct buf *out)
{
    struct reader in = reader_of(op->data);
    struct kv_entry_step step;
    if (!kv_entry_step_next(&in, &step) || !reader_done(&in) || step.verb != KV_VERB_DELETE_TREE) return;
    if (!kv__state_limit_needs_releases(s, limit, op)) return;
    struct buf data = {0};
    struct kv_op part = *op, encoded;
    step.keys_max = (uint16_t)few_files(s);
    if (kv_op_entries(op->name, &step, 1, op->flags, &data, &encoded) == 0) {
        part.data = encoded.data;
        kv_op_encode(&part, out, NULL);
    }
    buf_free(&data);
}
