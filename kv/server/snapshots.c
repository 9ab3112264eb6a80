/* snapshots.c - see snapshots.h. */
#include <inttypes.h>

#include "kv/server/space.h"
#include "kv/store/named.h"

/* A lack of space must last this long, because a leader whose own disk is full hands over instead. */
#define CONFIRM_NS (3 * NS_PER_S)
#define RECLAIM_NS (10 * NS_PER_S)
#define EXPLAIN_NS (60 * NS_PER_S)

static bool is_confirmed(struct kv__expiry *e, uint64_t now)
{
    if (!e->short_seen || now - e->short_seen > 2 * KV_TICK_NS) e->short_since = now;
    e->short_seen = now;
    return now - e->short_since >= CONFIRM_NS;
}

static uint64_t unawaited_bytes(const struct kv_server *s) { return s->store->fs.swept_bytes - s->expiry.awaited; }

/* Starts the wait for the space of a finished sweep. Less than a segment frees nothing, unless it was all there is. */
static void note_sweep(struct kv_server *s)
{
    uint64_t bytes = unawaited_bytes(s);
    if (bytes == 0) return;
    struct fs_snapshot_totals totals = fs_snapshot_totals(&s->store->fs);
    if (totals.sweeping || (bytes < node_room_step(s->node) && totals.retained)) return;
    s->expiry.awaited += bytes;
    s->expiry.reclaim_until = clock_now(s->clock) + RECLAIM_NS;
}

/* Returns true until all deletions have had their effect, whoever asked for them. */
static bool awaits_deletion(struct kv_server *s, const struct fs_snapshot_totals *totals, uint64_t now)
{
    struct kv__expiry *e = &s->expiry;
    struct fs_snapshot snapshot;
    if (e->deleting && e->term == s->term && fs_snapshot_get(&s->store->fs, e->deleting, &snapshot)) return true;
    e->deleting = 0;
    return (totals->sweeping && (totals->retained || unawaited_bytes(s))) || now < e->reclaim_until;
}

static void explain(struct kv_server *s, const struct fs_snapshot_totals *totals, uint64_t now)
{
    if (totals->retained == 0 || (s->expiry.explained_at && now - s->expiry.explained_at < EXPLAIN_NS)) return;
    s->expiry.explained_at = now;
    trace_warn(s->trace,
               "the disks are full, and manual snapshots retain %" PRIu64 " bytes; see `quorumfs snapshot list`",
               totals->retained);
}

/* Returns true while space may become free. */
static bool expire_oldest(struct kv_server *s)
{
    struct kv__expiry *e = &s->expiry;
    struct fs_snapshot_totals totals = fs_snapshot_totals(&s->store->fs);
    uint64_t now = clock_now(s->clock);
    if (node_reclaiming(s->node, kv__flow_bytes(s) + kv__leases_credit(s))) return true;
    bool confirmed = is_confirmed(e, now);
    if (awaits_deletion(s, &totals, now)) return true;
    uint32_t oldest = totals.retained ? kv__named_oldest_scheduled(s->store) : 0;
    if (!oldest) explain(s, &totals, now);
    if (!oldest || !confirmed) return oldest != 0;
    if (node_hand_over(s->node)) return true; /* Only this node's disk lacks the space. */
    trace_warn(s->trace, "the disks are full: deleting the oldest scheduled snapshot");
    e->deleting = oldest;
    e->term = s->term;
    kv__propose_own(s, &(struct kv_op){.code = KV_SNAPSHOT_DUE, .off2 = oldest});
    return true;
}

bool kv__snapshots_make_space(struct kv_server *s, const struct kv_op *op)
{
    note_sweep(s);
    /* A reservation that cannot fit in any case must not cost the history. */
    uint64_t most = kv__space_available(s) + fs_snapshot_totals(&s->store->fs).retained + unawaited_bytes(s);
    bool hopeless = op->code == KV_FALLOCATE && op->len > most && clock_now(s->clock) >= s->expiry.reclaim_until;
    return !hopeless && expire_oldest(s);
}

void kv__snapshots_tick(struct kv_server *s)
{
    int64_t wall = clock_wall(s->clock);
    note_sweep(s); /* A follower may lead before the space is back. */
    if (!s->leading || s->store->level < LEVEL_0_3) return;
    if (s->store->fs.newest.id && kv__space_available(s) < node_room_step(s->node)) expire_oldest(s);
    if (fs_snapshots_retirable(&s->store->fs)) kv__propose_own(s, &(struct kv_op){.code = KV_SNAPSHOT_RETIRE});
    if (wall > 0 && kv__named_due(s->store, (uint64_t)wall / NS_PER_S))
        kv__propose_own(s, &(struct kv_op){.code = KV_SNAPSHOT_DUE, .off = (uint64_t)wall / NS_PER_S});
}
