/* place_view.c - see place_view.h. */
#include "kv/space/place_view.h"

#include <stdlib.h>

#include "fs/data/parity_mark.h"
#include "kv/store/store.h"
#include "raft/links.h"

enum {
    PRESENT_TICKS = 5,
    REPORTING_TICKS = 8,
    MENDING_TICKS = 10,
    GROWTH_SEGMENTS = 2, /* Less may be the node's own files, which are being created or deleted. */
    STALLED_TICKS = 20,
    STARTING_TICKS = 300, /* instead, while the member installs a checkpoint or finds out what it lacks */
    SHUNNED_TICKS = 60,   /* A member whose bands have gone to others is tried again after this long. */
};

/* ---- members ---- */

int place_view_find(const struct place_view *v, uint64_t id)
{
    for (uint32_t m = 0; m < v->input.nmembers; m++)
        if (v->members[m].id == id) return (int)m;
    return -1;
}

/* The sets in the bands refer to positions, so a change of the list invalidates them. */
static void follow_configuration(struct place_view *v, const struct node_seat *seats, uint32_t count)
{
    struct place_member members[RAFT_PEERS_MAX];
    bool same = count == v->input.nmembers;
    for (uint32_t m = 0; m < count && same; m++) same = v->members[m].id == seats[m].id;
    if (same) return;
    for (uint32_t m = 0; m < count; m++) {
        int known = place_view_find(v, seats[m].id);
        members[m] = known < 0 ? (struct place_member){.id = seats[m].id} : v->members[known];
    }
    memcpy(v->members, members, count * sizeof *members);
    v->input.nmembers = count;
    place_view_forget_bands(v);
}

/* The leader's map stands for the member's, which is going to have the same size. */
static struct shortage shortage_in(const struct node_report *report, const struct kv__place_env *env)
{
    return shortage_of(report, node_room_step(*env->node), omap_bytes(env->store->map));
}

static bool is_faulty(const struct node_report *report, const struct kv__place_env *env)
{
    return report->degraded || shortage_in(report, env).level >= SHORTAGE_FULL;
}

/* Returns whether a member that has stalled is worth another attempt. */
static bool has_recovered(const struct node_report *before, const struct node_report *now,
                          const struct kv__place_env *env)
{
    return now->fetched_bytes != before->fetched_bytes || (is_faulty(before, env) && !is_faulty(now, env));
}

static void take_report(struct place_member *member, const struct kv__place_env *env)
{
    const struct node_report *report = node_member_report(*env->node, member->id);
    member->reachable = report && (report->disk_bytes || report->capacity); /* This node's is empty at first. */
    if (!member->reachable) {
        member->present_ticks = 0;
        return;
    }
    if (report->degraded) member->mending_ticks = MENDING_TICKS;
    if (report->complete && !report->degraded &&
        (!member->mending_ticks || report->disk_bytes >= member->whole.disk_bytes))
        member->whole = (struct member_space){report->capacity, report->disk_bytes};
    if (has_recovered(&member->report, report, env)) member->waiting_ticks = member->shunned_ticks = 0;
    if (report->omitted_index != member->report.omitted_index) member->omitted_ticks = 0;
    member->report = *report;
    member->has_reported = true;
    member->silent_ticks = 0;
}

/* A member whose log cannot grow will not catch up, so it gets no time for that. */
static bool has_fallen_behind(const struct place_member *member, const struct kv__place_env *env)
{
    bool is_exhausted = shortage_in(&member->report, env).level >= SHORTAGE_EXHAUSTED;
    return member->lagging_ticks >= (is_exhausted ? 1 : PLACE_LAGGING_TICKS);
}

static struct plan_member describe(struct place_member *member, const struct node_seat *seat,
                                   const struct kv__place_env *env)
{
    unsigned flags = kv__member_flags(env->store->map, member->id);
    bool draining = flags & MEMBER_DRAINING || seat->leaving;
    bool present = member->silent_ticks < PRESENT_TICKS && (member->reachable || !(flags & MEMBER_OUT));
    const struct node_report *report = &member->report;
    member->drain_index = !draining ? 0 : member->drain_index ? member->drain_index : env->store->local.applied;
    member->loss_index = !report->degraded ? 0 : member->loss_index ? member->loss_index : env->store->local.applied;
    bool is_whole = member->reachable && report->complete && !report->degraded;
    uint64_t usual_bytes = is_whole ? 0 : kv__member_space(env->store->map, member->id).disk_bytes;
    return (struct plan_member){.id = member->id,
                                .voter = seat->voter,
                                .witness = member->reachable ? report->witness != 0 : (flags & MEMBER_WITNESS) != 0,
                                .out = flags & MEMBER_OUT,
                                .draining = draining,
                                .leaving = seat->leaving,
                                .reachable = member->reachable,
                                .present = present,
                                .complete = member->reachable && report->complete && !has_fallen_behind(member, env),
                                .degraded = member->reachable && report->degraded,
                                .stalled = member->reachable && member->shunned_ticks,
                                .shortage = shortage_in(report, env),
                                .zone = budget_zone_of(kv__member_zone(env->store->map, member->id)),
                                .capacity = min_u64(report->capacity, LOG_CAPACITY_MAX),
                                .disk_bytes = min_u64(report->disk_bytes, LOG_CAPACITY_MAX),
                                .usual_bytes = min_u64(usual_bytes, LOG_CAPACITY_MAX),
                                .free_bytes = report->free_bytes,
                                .lost_bytes = report->lost_bytes,
                                .drain_index = member->drain_index,
                                .loss_index = member->loss_index,
                                .omitted_index = member->reachable ? report->omitted_index : 0};
}

/* The data needs a holder, so the members that were storage members remain so. */
static void refuse_only_witnesses(struct place_view *v, const struct omap *map)
{
    struct plan_member *members = v->input.members, *end = members + v->input.nmembers;
    v->only_witnesses = members < end;
    for (const struct plan_member *m = members; m < end; m++) v->only_witnesses &= m->witness;
    if (!v->only_witnesses) return;
    for (struct plan_member *m = members; m < end; m++) m->witness = kv__member_flags(map, m->id) & MEMBER_WITNESS;
}

static void describe_links(struct place_view *v, const struct links *links, unsigned source)
{
    plan_set heard = 0, cut = 0;
    for (uint32_t m = 0; m < v->input.nmembers; m++) {
        if (links_hears(links, v->members[m].id, v->members[source].id)) heard |= plan_one(m);
        if (links_state(links, v->members[m].id, v->members[source].id) == LINK_DOWN) cut |= plan_one(m);
    }
    v->input.heard_by[source] = heard;
    v->input.cut_from[source] = cut;
}

void place_view_members(struct place_view *v, const struct kv__place_env *env)
{
    struct node_seat seats[RAFT_PEERS_MAX];
    follow_configuration(v, seats, node_seats(*env->node, seats));
    v->awaits_reports = false;
    v->input.disowning = 0;
    for (uint32_t m = 0; m < v->input.nmembers; m++) {
        take_report(&v->members[m], env);
        v->input.members[m] = describe(&v->members[m], &seats[m], env);
        if (v->members[m].reachable && v->members[m].report.disowns) v->input.disowning |= plan_one(m);
        describe_links(v, node_links(*env->node), m);
        v->awaits_reports |= v->input.members[m].present && !v->members[m].has_reported;
    }
    refuse_only_witnesses(v, env->store->map);
}

/* A member whose log is full cannot find out what it lacks, so it gets no extra time for that. */
static bool is_checking(const struct place_view *v, const struct place_member *member)
{
    bool is_full = v->input.members[member - v->members].shortage.level >= SHORTAGE_FULL;
    return !member->report.complete && !member->report.missing_bytes && !is_full;
}

bool place_view_is_starting(const struct place_view *v)
{
    bool waits = v->awaits_reports;
    for (const struct place_member *m = v->members; m < v->members + v->input.nmembers; m++)
        waits |= m->reachable && is_checking(v, m);
    return waits && v->ticks < REPORTING_TICKS;
}

static void watch_progress(const struct place_view *v, struct place_member *member)
{
    bool is_starting = is_checking(v, member);
    member->waiting_ticks = member->fetching && member->reachable ? member->waiting_ticks + 1 : 0;
    member->fetching = false;
    if (member->waiting_ticks >= (is_starting ? STARTING_TICKS : STALLED_TICKS))
        member->shunned_ticks = SHUNNED_TICKS;
    else if (member->shunned_ticks)
        member->shunned_ticks--;
}

/* A member whose entries are held up does not know that it lags, and keeps reporting that it is complete. Its progress
 * proves nothing while it stays behind. A new leader has yet to learn what it has, so the count rises gradually. */
static void watch_lag(const struct place_view *v, struct place_member *member, const struct raft_status *raft)
{
    uint32_t ticks = 0;
    for (const struct raft_peer_status *p = raft->peers; p < raft->peers + raft->npeers; p++)
        if (raft->role == RAFT_LEADER && p->id == member->id)
            while (ticks < PLACE_LAGGING_TICKS && p->match < v->commits[ticks]) ticks++;
    member->lagging_ticks = (uint32_t)min_u64(ticks, member->lagging_ticks + 1);
}

/* A program that is still filling the disk would take whatever the cluster frees. It has not settled merely because
 * it finds no more space. */
static void watch_other_programs(struct place_member *member, const struct kv__place_env *env)
{
    const struct node_report *r = &member->report;
    const uint64_t segment = node_room_step(*env->node);
    const bool has_grown = r->foreign_bytes > member->foreign_bytes + GROWTH_SEGMENTS * segment;
    if (has_grown || r->crowded || shortage_in(r, env).cause != SHORTAGE_BY_OTHERS) {
        member->foreign_bytes = r->foreign_bytes;
        member->settled_ticks = 0;
    } else if (member->reachable && r->free_bytes && r->avail_bytes >= segment) {
        member->settled_ticks += member->settled_ticks < UINT32_MAX;
    }
}

/* Counting ticks instead of time keeps a paused or isolated node from blaming the others. */
void place_view_tick(struct place_view *v, const struct kv__place_env *env)
{
    struct node_status status;
    node_status(*env->node, &status);
    v->ticks += v->ticks < REPORTING_TICKS;
    v->knows_volumes = false;
    v->input.open_s = kv__bands_open_bytes(env->store) ? v->input.open_s + 1 : 0;
    for (struct place_member *m = v->members; m < v->members + v->input.nmembers; m++) {
        m->silent_ticks += m->silent_ticks < UINT32_MAX;
        m->present_ticks += m->present_ticks < UINT32_MAX;
        m->omitted_ticks += m->omitted_ticks < UINT32_MAX;
        m->mending_ticks -= m->mending_ticks && !m->report.degraded;
        m->degraded_ticks = m->mending_ticks ? m->degraded_ticks + (m->degraded_ticks < UINT32_MAX) : 0;
        watch_lag(v, m, &status.raft);
        watch_other_programs(m, env);
        watch_progress(v, m);
    }
    memmove(v->commits + 1, v->commits, sizeof v->commits - sizeof *v->commits);
    v->commits[0] = status.raft.commit;
}

/* ---- bands ---- */

void place_view_forget_bands(struct place_view *v)
{
    static const struct plan_band none[1]; /* Loops add the count to this pointer, which C forbids for NULL. */
    free(v->bands);
    v->bands = NULL;
    v->input.bands = none;
    v->input.nbands = v->capacity = 0;
}

static int compare_last(const void *last, const void *band)
{
    uint64_t a = *(const uint64_t *)last, b = ((const struct plan_band *)band)->last;
    return (a > b) - (a < b);
}

static struct plan_band *find_band(const struct place_view *v, uint64_t last)
{
    return v->bands ? bsearch(&last, v->bands, v->input.nbands, sizeof *v->bands, compare_last) : NULL;
}

void place_view_claimed(struct place_view *v, uint64_t member, const struct band_claim *claim)
{
    struct plan_band *b = find_band(v, claim->last);
    int m = place_view_find(v, member);
    if (!b || m < 0) return;
    if (!claim->generation)
        b->offered |= plan_one((unsigned)m);
    else if (claim->holding == BAND_LACKING)
        b->retracting |= plan_one((unsigned)m);
    v->has_retractions |= b->retracting != 0;
}

void place_view_lost(struct place_view *v, uint64_t member, uint64_t last, uint64_t bytes)
{
    struct plan_band *b = find_band(v, last);
    int m = place_view_find(v, member);
    if (b && m >= 0) b->lost[m] = bytes;
}

void place_view_forget_retractions(struct place_view *v)
{
    for (size_t i = 0; v->has_retractions && i < v->input.nbands; i++) v->bands[i].retracting = 0;
    v->has_retractions = false;
}

void place_view_band_changed(struct place_view *v, uint64_t last)
{
    struct plan_band *b = find_band(v, last);
    if (b) b->stale = true;
}

static plan_set set_of(const struct place_view *v, const struct band_members *ids)
{
    plan_set set = 0;
    for (uint32_t i = 0; i < ids->n; i++) {
        int m = place_view_find(v, ids->ids[i]);
        if (m >= 0) set |= plan_one((unsigned)m);
    }
    return set;
}

static struct plan_band load_band(const struct place_view *v, const struct omap *map, uint64_t last)
{
    struct band row;
    check(kv__band_from(map, last, &row) && row.last == last);
    struct band_members copies = band_copies(&row);
    plan_set holders = set_of(v, &row.holders);
    struct plan_band b = {.first = row.first,
                          .born_s = row.born_s,
                          .k = row.code.k,
                          .kept_k = row.kept_code.k,
                          .mixed = row.code.mixed || row.kept_code.mixed,
                          .former_k = row.former_k,
                          .last = last,
                          .holders = holders,
                          .confirmed = set_of(v, &row.confirmed),
                          .keepers = set_of(v, &row.keepers),
                          .copies = set_of(v, &copies),
                          .excused = set_of(v, &row.excused),
                          .proven = row.settled_generation != 0,
                          .settled = band_settled(&row),
                          .departed = plan_count(holders) < row.holders.n};
    for (uint32_t m = 0; m < v->input.nmembers; m++) b.columns[m] = (uint8_t)band_kept_column(&row, v->members[m].id);
    return b;
}

static void note_arrivals(struct place_view *v, plan_set members, uint64_t bytes)
{
    v->moved_bytes += plan_count(members) * bytes;
    plan_for_each(m, members) v->members[m].waiting_ticks = v->members[m].shunned_ticks = 0;
}

/* Bands are added only at the end, so the list can be updated in place. */
static void update_bands(struct place_view *v, const struct kv__store *st)
{
    size_t count = kv__bands_count(st), known = v->input.nbands, from = 0;
    if (count > v->capacity) {
        v->capacity = count + count / 2;
        v->bands = xrealloc(v->bands, v->capacity * sizeof *v->bands);
        v->input.bands = v->bands;
    }
    for (size_t to = 0; to < count; to++) {
        const struct kv__band_size size = kv__band_size_at(st, to);
        const uint64_t last = size.last;
        while (from < known && (from < to || v->bands[from].last < last)) from++;
        const struct plan_band *old = from < known && v->bands[from].last == last ? &v->bands[from] : NULL;
        struct plan_band b = old && !old->stale ? *old : load_band(v, st->map, last);
        if (!b.k && !b.kept_k) b.mixed = v->input.settings.parity.volume_parities;
        b.bytes = b.coded_live = size.bytes;
        b.marked = size.marked;
        b.bytes = plan_band_share(&b, b.k);
        if (old && old->stale && (b.excused || !b.settled)) memcpy(b.lost, old->lost, sizeof b.lost);
        if (old && old->stale && old->proven)
            note_arrivals(v, plan_recodes(old) ? b.confirmed & ~old->confirmed : b.copies & ~old->copies, b.bytes);
        v->bands[to] = b;
    }
    v->input.nbands = count;
}

void place_view_update(struct place_view *v, const struct kv__place_env *env)
{
    place_view_members(v, env);
    v->input.settings = kv__copies_load(env->store->map);
    update_bands(v, env->store);
    if (!v->knows_volumes) v->input.has_parity_volume = fs_has_parity_volume(&env->store->fs);
    v->knows_volumes = true;
    v->input.may_reserve = env->store->level >= LEVEL_0_15 && !kv__reserve_is_waived(env->store->map);
    v->input.is_marking = fs_is_marking(&env->store->fs);
    const int64_t wall = clock_wall(env->clock);
    v->input.now_s = wall > 0 ? (uint64_t)wall / NS_PER_S : 0;
    v->input.reserved_bytes = fs_reserved(&env->store->fs);
    if (v->input.open_first != kv__bands_open_first(env->store)) v->input.open_s = 0;
    v->input.open_first = kv__bands_open_first(env->store);
    v->input.open_bytes = kv__bands_open_bytes(env->store);
    v->input.open_marked = kv__bands_open_marked(env->store);
    v->input.segment_bytes = node_room_step(*env->node);
    v->input.band_bytes_max = env->config->band_bytes;
}
