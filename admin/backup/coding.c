/* coding.c - see coding.h. */
#include "admin/backup/coding.h"

#include "admin/backup/volume_fit.h"
#include "kv/proto/volume_changes.h"

#define NEARLY_FULL_BYTES (6 * BACKUP_CODING_STEP) /* The leader counts a step and the writes in flight twice. */
#define POLL_NS           (250 * NS_PER_MS)
#define CATCH_UP_NS       (60 * NS_PER_S)  /* for a member that has fallen behind */
#define PATIENCE_NS       (600 * NS_PER_S) /* for the largest band on slow disks */

/* Returns whether the cluster codes its old data. */
static bool ask_status(struct backup_cmd *cmd, struct kv_copies_status *status)
{
    SCOPED_BUF data = {0};
    const struct kv_op op = kv_op_copies_status();
    return !backup__ask(cmd, &op, NULL, &data) && !kv_copies_status_decode(buf_slice(&data), status) &&
           status->parity.columns && status->effective;
}

void backup__offer_parity(struct backup_cmd *cmd)
{
    const struct kv_op op = kv_op_parity_by_default();
    struct kv_copies_status status = {0};
    if (cmd->has_offered_parity) return;
    cmd->has_offered_parity = true;
    backup__call(cmd, &op, NULL);
    if (!ask_status(cmd, &status) && status.effective)
        backup__warn(cmd, "a volume has --parity, but %s", kv_parity_obstacle(&status));
}

uint64_t backup__coding_gain(struct backup_cmd *cmd, uint64_t dir, uint64_t marked)
{
    struct kv_copies_status status;
    if (!ask_status(cmd, &status)) return 0;
    const uint64_t columns = status.parity.columns,
                   width = columns + kv_parity_columns(&status.settings.parity, status.effective);
    const uint64_t saved = columns * status.effective - width; /* columns of each stripe, against its copies */
    uint64_t bytes = status.avail_bytes;
    for (unsigned copies = 0; copies <= RAFT_PEERS_MAX; copies++) bytes += status.bytes_by_copies[copies];
    bytes -= min_u64(bytes, status.parity.coded_bytes);
    const uint64_t most = bytes / width * saved;
    struct fs_volume_settings around;
    if (!status.settings.parity.volume_parities || (backup__settings_of(cmd, dir, &around) && around.volume.parity))
        return most;
    marked += status.parity.marked_bytes - min_u64(status.parity.marked_bytes, status.parity.coded_bytes);
    return min_u64(most, marked / (columns * status.effective) * saved);
}

uint64_t backup__await_coding(struct backup_cmd *cmd)
{
    struct clock *clock = io_clock(cmd->loop);
    uint64_t saved = 0, advanced_at = clock_now(clock);
    for (struct kv_copies_status s; clock_now(clock) - advanced_at < PATIENCE_NS && ask_status(cmd, &s);) {
        if (s.avail_bytes >= NEARLY_FULL_BYTES)
            return max_u64(BACKUP_CODING_STEP, (s.avail_bytes - NEARLY_FULL_BYTES) / 2);
        const bool is_stuck = s.parity.stuck && clock_now(clock) - advanced_at >= CATCH_UP_NS;
        if (!s.parity.pending_bytes || s.parity.stuck == KV_STUCK_SPACE || is_stuck) return BACKUP_CODING_STEP;
        if (s.parity.saved_bytes > saved) advanced_at = clock_now(clock);
        saved = max_u64(saved, s.parity.saved_bytes);
        backup__run_for(cmd, POLL_NS);
    }
    return UINT64_MAX;
}
