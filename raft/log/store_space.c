/* store_space.c - the figures of a log's disks. */
#include "raft/log/log_priv.h"

const char *log_disk_state_name(enum log_disk_state state)
{
    static const char *const names[] = {"ok", "scanning", "retiring", "retired", "missing", "failed", "hanging", "foreign"};
    return names[state];
}

void log_space(struct log *log, struct log_space *out)
{
    *out = (struct log_space){.log_room = log_room(log)};
    if (disk_space(log->disk, &out->total, &out->avail)) out->total = out->avail = 0;
}

uint32_t log_disks(struct log *log, const struct log_disk **out)
{
    struct log_stats stats;
    struct log_space space;
    const char *path = log->cfg.stores.data_path;
    log_stats(log, &stats);
    log_space(log, &space);
    log->data_disk = (struct log_disk){path ? path : "-", "", LOG_DISK_OK, space.total, space.avail, stats.disk_bytes};
    *out = &log->data_disk;
    return 1;
}
