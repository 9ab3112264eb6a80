/* preflight.c - see preflight.h.
 *
 * `df` shows what can be reserved, which is less than what can be written, and the leader may delete snapshots to make
 * space. A restore that needs only those margins therefore gets a warning instead of a refusal. */
#include "admin/backup/preflight.h"

#include <inttypes.h>
#include <unistd.h>

#include "admin/backup/coding.h"
#include "admin/backup/compression.h"
#include "admin/backup/replacing.h"
#include "base/format.h"
#include "kv/proto/compression.h"
#include "kv/proto/last_day.h"
#include "kv/proto/scan.h"
#include "util/number.h"

/* budget_df() holds back this fraction, four segments and the write-back credit. Segments have 16 MiB by default. */
enum { HELD_FRACTION = 12, HELD_BYTES = 80 * MIB };
enum { POLL_MS = 250, SETTLE_MS = 4000 };

struct preflight {
    struct backup_cmd *cmd;
    const struct backup_input *inputs;
    size_t count;
    struct kv_statfs df;
    uint64_t retained;      /* by the snapshots that the leader may delete */
    uint64_t freed;         /* by deleting the present files */
    uint64_t coding_gain;   /* what parity can add to the free space */
    uint64_t plain, packed; /* the data without and with compression; the second is measured only if it matters */
};

/* ---- the archives ---- */

int backup__check_order(struct backup_cmd *cmd, const struct backup_input *inputs, size_t at, uint64_t previous_id)
{
    if (at == 0 && cmd->archive.base_id)
        return backup_fail(cmd, -EINVAL,
                           PATH_FORMAT " is an increment; name its full backup and the earlier increments first",
                           inputs[0].name);
    if (at > 0 && !cmd->archive.base_id)
        return backup_fail(cmd, -EINVAL,
                           PATH_FORMAT " is not an increment; name one full backup and then its increments",
                           inputs[at].name);
    if (at > 0 && cmd->archive.base_id != previous_id)
        return backup_fail(cmd, -EINVAL,
                           PATH_FORMAT " does not continue " PATH_FORMAT
                                       "; an increment is missing, misordered or of another backup",
                           inputs[at].name, inputs[at - 1].name);
    return cmd->err;
}

/* Returns -1 for a stream. */
static off_t position_of(int fd)
{
    struct stat st;
    return fstat(fd, &st) == 0 && S_ISREG(st.st_mode) ? lseek(fd, 0, SEEK_CUR) : -1;
}

static int read_input(const struct preflight *p, size_t at, struct backup__demand *demand)
{
    struct backup_cmd *cmd = p->cmd;
    int fd = p->inputs[at].fd;
    uint64_t previous_id = cmd->archive.id;
    off_t start = position_of(fd);
    if (start < 0)
        return backup_fail(
            cmd, -ESPIPE,
            PATH_FORMAT
            " is not a regular file, so its place among the increments cannot be checked; save it to a file",
            p->inputs[at].name);
    if (backup__demand_add(demand, cmd, fd) || backup__check_order(cmd, p->inputs, at, previous_id)) return cmd->err;
    return lseek(fd, start, SEEK_SET) < 0 ? backup_fail(cmd, -EIO, "cannot rewind the archive: %m") : 0;
}

static struct backup__demand read_inputs(const struct preflight *p, bool compresses, struct backup__observer *observer)
{
    struct backup__demand demand = {.compresses = compresses, .observer = observer, .has_increments = p->count > 1};
    for (size_t at = 0; at < p->count && !p->cmd->err; at++) {
        p->cmd->damaged = 0;
        read_input(p, at, &demand);
    }
    backup__replacing_check_damage(p->cmd);
    backup__demand_free(&demand);
    p->cmd->progress = (struct backup_progress){.total_bytes = p->cmd->progress.bytes};
    p->cmd->damaged = 0;
    return demand;
}

/* ---- the space ---- */

static int ask_free_space(struct preflight *p, uint64_t dir)
{
    const int err = backup__statfs(p->cmd, dir, &p->df);
    return err ? backup_fail(p->cmd, err, "cannot read the cluster's free space: %s", err_text(err)) : 0;
}

/* Appends the u32 ids of the scheduled snapshots, without the one of kv/proto/last_day.h if `keeps_day`.
 * Returns what all snapshots retain. */
static uint64_t list_expirable(struct backup_cmd *cmd, bool keeps_day, struct buf *ids)
{
    struct kv_last_day day = {.wall = clock_wall(io_clock(cmd->loop))};
    SCOPED_BUF page = {0}, all = {0};
    struct kv_snapshot_summary summary = {0};
    struct fs_snapshot s = {0};
    for (unsigned count = KV_SNAPSHOT_PAGE; count == KV_SNAPSHOT_PAGE;) {
        if (backup__ask(cmd, &(struct kv_op){.code = KV_SNAPSHOT_LIST, .off = s.id}, NULL, &page)) break;
        struct reader in = reader_of(buf_slice(&page));
        if (!kv_snapshot_summary_decode(&in, &summary)) break;
        for (count = 0; kv_snapshot_next(&in, &s); count++) {
            if (s.kind == KV_SNAPSHOT_MANUAL) continue;
            if (keeps_day) kv_last_day_consider(&day, &s, 0);
            put_u32(&all, s.id);
        }
    }
    for (size_t at = 0; at < all.n; at += sizeof s.id)
        if (load_u32(all.p + at) != kv_last_day_id(&day)) put_u32(ids, load_u32(all.p + at));
    return summary.totals.retained;
}

/* Runs a dry run of kv/proto/scan.h. *freed stays as it is after an error. */
static int ask_freed(struct backup_cmd *cmd, struct kv_op op, uint64_t *freed)
{
    SCOPED_BUF page = {0};
    struct fs_du_item item;
    int err = 0;
    for (struct kv_reply reply = {0}; !err && !reply.off; op.off++) {
        err = backup__ask(cmd, &op, &reply, &page);
        for (struct reader in = reader_of(reply.data); !err && kv_scan_item_next(&in, &item);)
            if (item.kind == FS_DU_SNAPSHOTS) *freed = item.amount.bytes;
    }
    return err;
}

/* Returns what the leader can free by deleting snapshots, or all that they retain if it cannot compute that now. */
static uint64_t ask_retained(struct backup_cmd *cmd)
{
    SCOPED_BUF ids = {0};
    struct kv_reply policy;
    if (backup__call(cmd, &(struct kv_op){.code = KV_WHEN_FULL_GET}, &policy) || policy.off == KV_WHEN_FULL_KEEP)
        return 0;
    uint64_t retained = list_expirable(cmd, policy.off == KV_WHEN_FULL_KEEP_DAY, &ids);
    if (!ids.n) return 0;
    ask_freed(cmd, (struct kv_op){.code = KV_SNAPSHOT_DRY_RUN, .data = buf_slice(&ids)}, &retained);
    return retained;
}

/* A leader that cannot tell yet, during an upgrade, promises no space. */
static void ask_emptying(struct preflight *p, uint64_t volume)
{
    const int err = ask_freed(p->cmd, (struct kv_op){.code = KV_DU, .ino = volume, .flags = KV_DU_EMPTYING}, &p->freed);
    if (err && err != -EINVAL)
        backup_fail(p->cmd, err, "cannot find out what the present files would free: %s", err_text(err));
}

static int check_files(const struct preflight *p, uint64_t files)
{
    if (!p->df.limit.files || files <= p->df.limit.files) return 0;
    return backup_fail(p->cmd, -EDQUOT,
                       "nothing was restored, because the archive has %" PRIu64 " files and directories, and the "
                       "volume's limit is %" PRIu64 "; raise it with `quorumfs volume set --files`",
                       files, p->df.limit.files);
}

static int check_volume(const struct preflight *p)
{
    char needed[SIZE_TEXT_MAX], allowed[SIZE_TEXT_MAX];
    uint64_t limit = p->df.limit.bytes, left = limit;
    if (!p->cmd->restore.before_replacing) left -= min_u64(limit, p->df.used.bytes);
    if (!limit || p->plain <= left) return 0;
    return backup_fail(p->cmd, -EDQUOT,
                       "nothing was restored, because the files do not fit: they need %s, and the volume's quota has "
                       "%s left; free space, or raise the limit with `quorumfs volume set`",
                       size_text(p->plain, needed), size_text(left, allowed));
}

static bool may_fit(const struct preflight *p, uint64_t bytes)
{
    const uint64_t space = p->df.avail + p->coding_gain + p->freed;
    return bytes <= space + space / HELD_FRACTION + HELD_BYTES + p->retained;
}

static bool fits_now(const struct preflight *p, uint64_t bytes) { return bytes <= p->df.avail; }

/* The space of deleted files appears in `df` with a delay, so a refusal waits until that figure has stopped growing. */
static void await_space(struct preflight *p, uint64_t dir, uint64_t bytes,
                        bool (*fits)(const struct preflight *, uint64_t))
{
    uint64_t most = p->df.avail;
    for (unsigned quiet_ms = 0; !p->cmd->err && !fits(p, bytes) && quiet_ms < SETTLE_MS; quiet_ms += POLL_MS) {
        backup__run_for(p->cmd, POLL_MS * NS_PER_MS);
        if (ask_free_space(p, dir) || p->df.avail < most + MIB) continue;
        most = p->df.avail;
        quiet_ms = 0;
    }
}

void backup__await_freed(struct backup_cmd *cmd, uint64_t dir)
{
    struct preflight p = {.cmd = cmd};
    if (!cmd->err && !ask_free_space(&p, dir)) await_space(&p, dir, cmd->progress.total_bytes, fits_now);
}

static void check_disks(const struct preflight *p, bool compresses)
{
    char size[SIZE_TEXT_MAX], available[SIZE_TEXT_MAX];
    SCOPED_BUF text = {0};
    uint64_t bytes = compresses ? p->packed : p->plain;
    if (p->cmd->err || bytes <= p->df.avail) return;
    buf_printf(&text, "they need %s%s, and the cluster has %s of free space; ", size_text(bytes, size),
               compresses ? " with compression" : "", size_text(p->df.avail, available));
    if (p->coding_gain) buf_printf(&text, "parity adds about %s; ", size_text(p->coding_gain, size));
    if (p->packed < bytes && may_fit(p, p->packed))
        buf_printf(&text, "after `quorumfs compression on` they need %s", size_text(p->packed, size));
    else
        buf_printf(&text, "delete files or snapshots, or add a disk with `quorumfs disk add`");
    if (p->cmd->restore.before_replacing && !p->cmd->restore.frees_space)
        buf_printf(&text, ". With --no-undo, the restore uses the space of the present files, which are then lost");
    if (p->cmd->restore.frees_space)
        buf_printf(&text,
                   ". The present files would free %s of space, which excludes what they share with a clone or with a "
                   "snapshot of `quorumfs snapshot list`",
                   size_text(p->freed, size));
    if (may_fit(p, bytes))
        backup__warn(p->cmd, "the files may not fit%s: %s",
                     p->retained ? ", and the leader may delete scheduled snapshots for them" : "",
                     backup__text(&text));
    else
        backup_fail(p->cmd, -ENOSPC, "nothing was restored, because the files do not fit: %s", backup__text(&text));
}

bool backup__preflight(struct backup_cmd *cmd, const struct backup_input *inputs, size_t count, uint64_t dir,
                       bool is_cluster_empty, struct backup__observer *observer)
{
    struct preflight p = {.cmd = cmd, .inputs = inputs, .count = count};
    if (count == 1 && position_of(inputs[0].fd) < 0) return false;
    const struct backup__demand demand = read_inputs(&p, false, observer);
    p.plain = p.packed = demand.peak;
    if (cmd->err || ask_free_space(&p, dir) || check_volume(&p) || check_files(&p, demand.peak_files)) return true;
    if (p.plain > p.df.avail) {
        kv_await_releases(backup__waiter(cmd), SETTLE_MS); /* The data of a deleted clone still counts as shared. */
        p.retained = ask_retained(cmd);
        if (cmd->restore.frees_space) ask_emptying(&p, dir);
        if (demand.marked && !cmd->files_only && !cmd->restore.before_replacing) backup__offer_parity(cmd);
        p.coding_gain = backup__coding_gain(cmd, dir, demand.marked);
        p.packed = read_inputs(&p, true, NULL).peak;
    }
    bool compresses = kv_client_compression(cmd->kv) || demand.had_compression;
    if (compresses) await_space(&p, dir, p.packed, may_fit);
    if (demand.had_compression && may_fit(&p, p.packed))
        compresses = backup__compression_restore(cmd, is_cluster_empty);
    if (!compresses) await_space(&p, dir, p.plain, may_fit);
    check_disks(&p, compresses);
    return true;
}
