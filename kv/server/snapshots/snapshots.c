/* snapshots.c - see snapshots.h. */
#include <inttypes.h>
#include <stdlib.h>

#include "kv/server/snapshots/snapshots.h"
#include "kv/server/snapshots/last_whole.h"
#include "kv/server/space/space.h"
#include "kv/server/leases/unsaved.h"
#include "kv/space/place.h"
#include "kv/status.h"
#include "kv/store/snapshots/last_day.h"
#include "kv/store/snapshots/last_whole.h"
#include "kv/store/snapshots/named.h"
#include "kv/store/snapshots/volume_schedule.h"
#include "kv/store/standbys/standby_exec.h"

/* A lack of space must last this long, because a leader whose own disk is full hands over instead. */
#define CONFIRM_NS (3 * NS_PER_S)
#define PROVEN_NS  (300 * NS_PER_MS) /* instead, if the reports of the members show it */
#define RECLAIM_NS (KV_REUSE_TICKS * KV_TICK_NS)
#define PAUSE_NS   (2 * NS_PER_MS) /* between the steps of a survey */
#define FRESH_NS   (10 * NS_PER_S) /* A survey is used for this long. */
#define EXPLAIN_NS (60 * NS_PER_S)
#define REPORT_NS  (60 * NS_PER_S) /* The status uses a survey, and remembers a refusal, for this long. */
#define NAMES_MAX  64u             /* in the status */

struct kv__expiry {
    uint64_t short_since, short_seen; /* when the current lack of space began, and when it was last noticed */
    uint64_t doubted_at;              /* when the members' shortages last gave a reason to keep all snapshots */
    uint64_t expired_at;              /* when this node last deleted snapshots for lack of space */
    uint32_t deleting;                /* the id of a snapshot whose deletion has not been applied yet, or 0 */
    uint64_t term;                    /* in which that was proposed */
    uint64_t awaited;                 /* fs.local.swept_bytes when reclaim_until was last set */
    uint64_t reclaim_until;           /* The nodes have this long to reuse the freed space. */
    uint64_t explained_at;
    struct timer timer;      /* the next step of the survey */
    struct fs_yield *survey; /* may be NULL */
    bool surveyed;           /* It is complete. */
    uint64_t surveyed_at;
    uint64_t retained, swept_bytes, pinned; /* when it began */
    struct kv__expendable *expendable;
    uint32_t spared;       /* the id of the day of history when in_the_way was filled */
    struct buf in_the_way; /* the u32 ids of the snapshots that would go but for the day of history, newest first */
    uint64_t refused_room, refused_until; /* what the last change that failed for them needed; how long that counts */
};

static bool has_lasted(struct kv__expiry *e, uint64_t now, uint64_t ns)
{
    if (!e->short_seen || now - e->short_seen > 2 * KV_TICK_NS) e->short_since = now;
    e->short_seen = now;
    return now - e->short_since >= ns;
}

static uint64_t unawaited_bytes(const struct kv_server *s)
{
    return s->store->fs.local.swept_bytes - s->expiry->awaited;
}

/* Starts the wait for the space of a finished sweep. Less than a segment frees nothing, unless it was all there is. */
static void note_sweep(struct kv_server *s)
{
    uint64_t bytes = unawaited_bytes(s);
    if (bytes == 0) return;
    struct fs_snapshot_totals totals = fs_snapshot_totals(&s->store->fs);
    if (totals.sweeping || (bytes < node_room_step(s->node) && totals.retained)) return;
    s->expiry->awaited += bytes;
    s->expiry->reclaim_until = clock_now(s->clock) + RECLAIM_NS;
}

static uint32_t last_day(const struct kv_server *s)
{
    return kv__last_day_snapshot(s->store, clock_wall(s->clock), s->expiry->surveyed ? s->expiry->survey : NULL);
}

/* Returns true until all deletions have had their effect, whoever asked for them. */
static bool awaits_deletion(struct kv_server *s, const struct fs_snapshot_totals *totals, uint64_t now)
{
    struct kv__expiry *e = s->expiry;
    struct fs_snapshot snapshot;
    bool exists = e->deleting && e->term == s->term && fs_snapshot_get(&s->store->fs, e->deleting, &snapshot);
    if (exists && kv__named_expirable(s->store, &snapshot) &&
        snapshot.id != kv__last_day_guarded(s->store, clock_wall(s->clock)))
        return true;
    e->deleting = 0;
    return (totals->sweeping && (totals->retained || unawaited_bytes(s))) || now < e->reclaim_until;
}

static void explain(struct kv_server *s, const struct fs_snapshot_totals *totals, uint64_t now)
{
    if (totals->retained == 0 || (s->expiry->explained_at && now - s->expiry->explained_at < EXPLAIN_NS)) return;
    s->expiry->explained_at = now;
    const char *why = "deleting scheduled ones would not free enough";
    if (kv__named_when_full(s->store) == KV_WHEN_FULL_KEEP) why = "this cluster keeps them";
    if (s->expiry->in_the_way.n) why = "this cluster keeps a day of history";
    trace_warn(s->trace,
               "the disks are full, and snapshots retain %" PRIu64 " bytes, but %s; see `quorumfs snapshot list`",
               totals->retained, why);
}

/* ---- which snapshots free how much ---- */

static void survey_step(struct timer *timer)
{
    struct kv_server *s = timer->arg;
    struct kv__expiry *e = s->expiry;
    e->surveyed = fs_yield_step(e->survey, &s->store->fs);
    e->surveyed_at = clock_now(s->clock);
    if (!e->surveyed) clock_arm(s->clock, timer, e->surveyed_at + PAUSE_NS);
}

static void drop_survey(struct kv_server *s)
{
    if (s->expiry->survey) clock_disarm(s->clock, &s->expiry->timer);
    fs_yield_free(s->expiry->survey);
    s->expiry->survey = NULL;
}

static bool is_outdated(const struct kv_server *s, uint64_t retained)
{
    const struct kv__expiry *e = s->expiry;
    uint64_t change = max_u64(retained, e->retained) - min_u64(retained, e->retained);
    return change >= node_room_step(s->node) / 2 || e->swept_bytes != s->store->fs.local.swept_bytes ||
           e->pinned != fs_pin_newest(&s->store->fs);
}

/* Returns true if a complete survey describes the present state. Otherwise one is running. */
static bool survey(struct kv_server *s, uint64_t retained, uint64_t fresh_ns)
{
    struct kv__expiry *e = s->expiry;
    const bool is_stale = clock_now(s->clock) - e->surveyed_at > fresh_ns;
    if (e->survey && e->surveyed && (is_stale || is_outdated(s, retained))) drop_survey(s);
    if (e->survey) return e->surveyed;
    e->retained = retained;
    e->swept_bytes = s->store->fs.local.swept_bytes;
    e->pinned = fs_pin_newest(&s->store->fs);
    e->survey = fs_yield_new(&s->store->fs, e->pinned);
    e->timer = (struct timer){.fire = survey_step, .arg = s};
    survey_step(&e->timer);
    return e->surveyed;
}

/* ---- making space ---- */

struct candidates {
    const struct kv__store *store;
    uint32_t spared; /* an id, or 0 */
};

static bool is_expirable(void *candidates, const struct fs_snapshot *snapshot)
{
    const struct candidates *c = candidates;
    return snapshot->id != c->spared && kv__named_expirable(c->store, snapshot);
}

static bool is_dispensable(void *candidates, const struct fs_snapshot *snapshot)
{
    const struct candidates *c = candidates;
    if (kv__is_last_whole(c->store->map, snapshot->id)) return false;
    return is_expirable(candidates, snapshot) && !kv__standby_needs(c->store, snapshot->id);
}

struct shortfall {
    struct budget_balance lasting; /* from which df follows */
    uint64_t bytes;
};

static bool makes_up(const void *shortfall, struct fs_tally freed)
{
    const struct shortfall *lack = shortfall;
    return budget_makes_up(&lack->lasting, freed, lack->bytes);
}

/* The snapshots that standbys or full voters need go last. */
static bool choose_among(const struct kv_server *s, const struct shortfall *lack, uint32_t spared, struct buf *ids)
{
    const struct fs_yield_goal goal = {makes_up, lack};
    struct candidates candidates = {s->store, spared};
    return fs_yield_choose(s->expiry->survey, &s->store->fs, goal, is_dispensable, &candidates, ids) ||
           fs_yield_choose(s->expiry->survey, &s->store->fs, goal, is_expirable, &candidates, ids);
}

/* Also notes whether only the day of history prevents a choice. */
static bool choose(struct kv_server *s, const struct shortfall *lack, struct buf *ids)
{
    const uint32_t spared = s->expiry->spared = last_day(s);
    buf_clear(&s->expiry->in_the_way);
    if (choose_among(s, lack, spared, ids)) return true;
    if (spared) choose_among(s, lack, 0, &s->expiry->in_the_way);
    return false;
}

static void expire(struct kv_server *s, struct slice ids)
{
    struct fs_snapshot snapshot;
    s->expiry->term = s->term;
    s->expiry->expired_at = clock_now(s->clock);
    for (struct reader in = reader_of(ids); reader_left(&in);) {
        check(fs_snapshot_get(&s->store->fs, get_u32(&in), &snapshot));
        trace_warn(s->trace, "the disks are full: deleting the scheduled snapshot %.*s", (int)snapshot.name.n,
                   (const char *)snapshot.name.p);
        if (kv__standby_needs(s->store, snapshot.id))
            trace_warn(s->trace, "a standby needed that snapshot, so its next transfer may compare all files");
        const struct kv_op op = kv_op_snapshot_expire(snapshot.id);
        s->expiry->deleting = snapshot.id;
        kv__propose_own(s, &op);
    }
    drop_survey(s);
}

struct kv__expendable_count kv__snapshots_expendable(const struct kv_server *s)
{
    return kv__expendable_count(s->expiry->expendable);
}

struct fs_tally kv__snapshots_expendable_data(void *server)
{
    const struct kv_server *s = server;
    return kv__expendable_data(s->expiry->expendable);
}

uint64_t kv__snapshots_reclaim_until(const struct kv_server *s, uint64_t since)
{
    return s->expiry->expired_at >= since ? s->expiry->reclaim_until : 0;
}

bool kv__snapshots_may_help(struct kv_server *s)
{
    struct fs_snapshot_totals totals = fs_snapshot_totals(&s->store->fs);
    note_sweep(s);
    return totals.retained || awaits_deletion(s, &totals, clock_now(s->clock));
}

bool kv__snapshots_make_space(struct kv_server *s, uint64_t lacking, bool proven, uint64_t waited_ns)
{
    const struct shortfall lack = {kv__place_lasting(s->place), lacking};
    struct fs_snapshot_totals totals = fs_snapshot_totals(&s->store->fs);
    uint64_t now = clock_now(s->clock);
    struct buf ids = {0};
    note_sweep(s);
    if (proven) s->expiry->reclaim_until = 0;
    bool hopeless = !makes_up(&lack, (struct fs_tally){totals.retained + unawaited_bytes(s), totals.retained_marked});
    if (!hopeless && awaits_deletion(s, &totals, now)) return true;
    if (!hopeless && !survey(s, totals.retained, FRESH_NS)) return true;
    bool helps = !hopeless && choose(s, &lack, &ids);
    if (!hopeless && s->expiry->in_the_way.n) {
        const struct budget_balance present = kv__place_balance(s->place);
        s->expiry->refused_until = now + REPORT_NS;
        s->expiry->refused_room = budget_compacted_room(&present) + lacking;
    }
    if (!helps) explain(s, &totals, now);
    bool is_certain = helps && has_lasted(s->expiry, now, proven ? PROVEN_NS : CONFIRM_NS) &&
                      now >= s->expiry->doubted_at + CONFIRM_NS;
    /* has_lasted() joins brief shortages, which must not add up to the first deletion. */
    is_certain &= waited_ns >= PROVEN_NS || s->expiry->expired_at >= s->expiry->short_since;
    /* If the leader can hand over, only its own disk lacks the space. */
    if (is_certain && !kv__space_hand_over(s)) expire(s, buf_slice(&ids));
    buf_free(&ids);
    return helps;
}

/* ---- the day of history ---- */

/* A full cluster needs no attempt to write, so a restart hides nothing. Only a refusal shows that a large reservation
 * lacks space in a cluster that is not full. */
static void review_last_day(struct kv_server *s)
{
    struct kv__expiry *e = s->expiry;
    const struct budget_balance present = kv__place_balance(s->place);
    const uint64_t retained = fs_snapshot_totals(&s->store->fs).retained, room = budget_compacted_room(&present);
    const uint64_t large = min_u64(KV_DATA_MAX, present.segment_bytes);
    if (clock_now(s->clock) >= e->refused_until || room >= e->refused_room) e->refused_room = 0;
    const bool is_full = budget_refuses_writes(&present) && (present.placing || !kv__space_may_fit(s, large));
    if (!(is_full || e->refused_room) || present.keeps_snapshots || !retained || !last_day(s)) {
        buf_clear(&e->in_the_way);
    } else if (survey(s, retained, REPORT_NS)) {
        const uint64_t lacking = max_u64(budget_shortfall(&present, large, 0), plan_minus(e->refused_room, room));
        struct buf ids = {0};
        choose(s, &(struct shortfall){kv__place_lasting(s->place), lacking}, &ids);
        buf_free(&ids);
    }
}

void kv__snapshots_status(struct kv_server *s, struct buf *out)
{
    const struct slice ids = buf_slice(&s->expiry->in_the_way);
    struct fs_snapshot snapshot;
    struct buf names = {0};
    if (!ids.n || !fs_snapshot_get(&s->store->fs, s->expiry->spared, &snapshot)) return;
    STATUS_PRINT(out, last_day_snapshot, "%.*s", (int)snapshot.name.n, (const char *)snapshot.name.p);
    STATUS_PUT(out, last_day_ends,
               kv__last_day_ends(s->store, load_u32(ids.p), (uint64_t)clock_wall(s->clock) / NS_PER_S));
    for (struct reader in = reader_of(ids); ids.n <= NAMES_MAX * sizeof(uint32_t) && reader_left(&in);)
        if (fs_snapshot_get(&s->store->fs, get_u32(&in), &snapshot))
            buf_printf(&names, "%s%.*s", names.n ? " " : "", (int)snapshot.name.n, (const char *)snapshot.name.p);
    if (names.n) STATUS_PRINT(out, last_day_in_the_way, "%s", (const char *)names.p);
    buf_free(&names);
}

/* ---- once a second ---- */

void kv__snapshots_tick(struct kv_server *s)
{
    int64_t wall = clock_wall(s->clock);
    note_sweep(s); /* A follower may lead before the space is back. */
    kv__expendable_count(s->expiry->expendable);
    if (!s->leading || clock_now(s->clock) - s->expiry->surveyed_at > REPORT_NS) drop_survey(s);
    if (!s->leading) {
        buf_clear(&s->expiry->in_the_way);
        return;
    }
    review_last_day(s);
    /* A log that has met a full disk reports its space again only after its next attempt to write. */
    if (kv__place_balance(s->place).keeps_snapshots) s->expiry->doubted_at = clock_now(s->clock);
    bool is_short = s->store->fs.last.id && kv__space_available(s) < node_room_step(s->node);
    if (is_short && has_lasted(s->expiry, clock_now(s->clock), CONFIRM_NS)) kv__space_hand_over(s);
    if (node_commits_stall(s->node)) return;
    if (fs_snapshots_retirable(&s->store->fs)) kv__propose_own(s, &(struct kv_op){.code = KV_SNAPSHOT_RETIRE});
    kv__last_whole_review(s);
    if (wall > 0 && s->store->site == KV_SITE_PRIMARY &&
        kv__volume_schedule_due(s->store->map, (uint64_t)wall / NS_PER_S))
        kv__propose_own(s, &(struct kv_op){.code = KV_VSNAP_DUE, .off = (uint64_t)wall / NS_PER_S});
    if (wall <= 0 || !kv__named_due(s->store, (uint64_t)wall / NS_PER_S)) return;
    const struct kv_op due = kv_op_snapshot_due((uint64_t)wall / NS_PER_S);
    kv__unsaved_warn(s, "the scheduled snapshot");
    kv__propose_own(s, &due);
}

void kv__snapshots_init(struct kv_server *s)
{
    s->expiry = xcalloc(1, sizeof *s->expiry);
    s->expiry->expendable = kv__expendable_new(s->store, s->clock);
}

void kv__snapshots_free(struct kv_server *s)
{
    drop_survey(s);
    kv__expendable_free(s->expiry->expendable);
    buf_free(&s->expiry->in_the_way);
    free(s->expiry);
}
