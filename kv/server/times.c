/* times.c - see times.h. */
#include <stdlib.h>

#include "kv/server/server.h"

#define STEP_MAX_NS   (2 * KV_TICK_NS) /* of cluster time, between two readings */
#define BEHIND_NS     (300 * NS_PER_S)
#define BATCH_SPAN_NS 10000 /* Each change of an inode raises its time by 1 ns or 2, also within one batch. */

struct kv__times {
    int64_t wall;           /* the latest time that was stamped or streamed */
    uint64_t behind;        /* since when the clock has been earlier than that, or 0 */
    uint64_t cluster, mono; /* the cluster time at the local time `mono` */
    uint64_t counted;       /* the applied index at that time */
};

void kv__times_init(struct kv_server *s) { s->times = xcalloc(1, sizeof *s->times); }
void kv__times_free(struct kv_server *s) { free(s->times); }

void kv__times_elected(struct kv_server *s)
{
    s->times->mono = clock_now(s->clock);
    s->times->cluster = s->store->cluster;
    s->times->wall = s->store->wall;
    s->times->behind = 0;
}

/* The step passes at once even without progress. Catching up later would shorten the life of what is renewed meanwhile.
 */
uint64_t kv__cluster_now(struct kv_server *s)
{
    uint64_t now = clock_now(s->clock);
    uint64_t cluster = max_u64(s->times->cluster + min_u64(now - s->times->mono, STEP_MAX_NS), s->store->cluster);
    if (!kv__propose_in_flight(s) || s->store->local.applied != s->times->counted) {
        s->times->cluster = cluster;
        s->times->mono = now;
        s->times->counted = s->store->local.applied;
    }
    return cluster;
}

/* No change in the log has a later time. */
static int64_t latest(const struct kv_server *s)
{
    int64_t last = s->times->wall > s->store->wall ? s->times->wall : s->store->wall;
    return last < INT64_MAX - 2 * BATCH_SPAN_NS ? last + BATCH_SPAN_NS : last;
}

int64_t kv__wall_now(const struct kv_server *s)
{
    int64_t last = latest(s), now = clock_wall(s->clock);
    return now > last ? now : last;
}

static bool is_far_ahead(int64_t time, int64_t of) { return time > of && (uint64_t)time - (uint64_t)of > FS_AHEAD_MAX; }

/* A mount's estimate of the time can be ahead, so a batch gets a later time than the changes that it streams. The limit
 * counts from the clock, or chunks could move the time ever further, unless the clock is too far behind for chunks to
 * be the cause. */
void kv__times_follow_stream(struct kv_server *s, struct slice records)
{
    struct kv_lease_record record;
    int64_t now = clock_wall(s->clock), last = latest(s);
    int64_t base = is_far_ahead(last, now + (int64_t)NS_PER_S) ? last : now;
    for (struct reader in = reader_of(records); kv_lease_record_next(&in, &record);)
        if (record.op.n && record.time > s->times->wall && !is_far_ahead(record.time, base))
            s->times->wall = record.time;
}

void kv__times_stamp(struct kv_server *s, struct kv__batch *batch)
{
    int64_t last = latest(s), now = clock_wall(s->clock);
    uint64_t mono = clock_now(s->clock);
    if (now > last)
        s->times->behind = 0;
    else if (!s->times->behind)
        s->times->behind = mono;
    bool sure = s->times->behind && mono - s->times->behind >= BEHIND_NS;
    s->times->wall = sure || now > last ? fs_time_after(last, now) : last + 1;
    kv__batch_stamp(batch, s->times->wall, kv__cluster_now(s));
}
