/* log_lane.c - the queue of changes on the LOG lane, which waits when a write finds no space.
 *
 * A copy-on-write filesystem can refuse a write to a preallocated file. Unlike a sync, a durable write can be repeated
 * safely: it writes all its pages again from memory, and everything before them is already durable. Later operations
 * wait behind it, because a batch must not overtake a write of `meta` that fences the node.
 *
 * A thread writes the log, because Linux AIO's `io_submit` can block the event loop on a hanging disk. */
#include "raft/log/log_priv.h"

static void submit_head(struct log *log) { disk_submit(log->disk, &log->lane.io); }

static void retry_fired(struct timer *t)
{
    struct log *log = t->arg;
    if (!log->failed) submit_head(log);
}

static void set_stalled(struct log *log, bool stalled)
{
    if (log->lane.stalled == stalled) return;
    log->lane.stalled = stalled;
    if (stalled)
        trace_warn(log->trace, "log: no space to write %s; waiting until space is freed on this disk",
                   log->lane.io.name);
    else
        trace_info(log->trace, "log: the disk accepts writes again");
    raft__space_check(log);
}

static void start_head(struct log *log);

static void completed(struct disk_io *io, int64_t result)
{
    struct log *log = io->arg;
    struct log_lane *lane = &log->lane;
    if (io->op == DISK_WRITE && io->durable && result == -ENOSPC && !log->failed) {
        set_stalled(log, true);
        lane->retry = (struct timer){.fire = retry_fired, .arg = log};
        clock_arm(log->clock, &lane->retry, clock_now(log->clock) + RETRY_NS);
        return;
    }
    if (result >= 0) set_stalled(log, false);
    struct disk_io *finished = container_of(list_pop_front(&lane->queue), struct disk_io, link);
    if (!list_empty(&lane->queue)) start_head(log);
    finished->done(finished, result);
}

static void start_head(struct log *log)
{
    struct log_lane *lane = &log->lane;
    lane->io = *container_of(lane->queue.next, struct disk_io, link);
    lane->io.done = completed;
    lane->io.arg = log;
    list_init(&lane->io.link);
    submit_head(log);
}

void raft__lane_submit(struct log *log, struct disk_io *io)
{
    bool idle = list_empty(&log->lane.queue);
    list_push_back(&log->lane.queue, &io->link);
    if (idle) start_head(log);
}
