/* safety.c - see safety.h. */
#include "kv/space/safety.h"

#include "kv/space/zone_risk.h"
#include "raft/log/space/margin.h"

#define FOLLOWING_S 5 /* A node that is less far behind is following the log. */

#define for_each_member(m, v)                                                                                          \
    for (const struct safety_member *(m) = (v)->members; (m) < (v)->members + (v)->nmembers; (m)++)

static const struct status *newest_leader(const struct status *const *replies, unsigned count)
{
    const struct status *leader = NULL;
    for (unsigned i = 0; i < count; i++) {
        if (!replies[i]->decoded.leads) continue;
        if (!leader || status_or(replies[i]->term, 0) > status_or(leader->term, 0)) leader = replies[i];
    }
    return leader;
}

struct safety_member safety_member_of(const struct status *source, const struct status_member *row)
{
    struct safety_member m = {.id = row->id};
    m.votes = row->decoded_seat == STATUS_SEAT_VOTER || row->decoded_seat == STATUS_SEAT_LEAVING ||
              row->decoded_seat == STATUS_SEAT_JOINING;
    if (!source->decoded.leads) return m;
    m.fenced = row->fenced;
    for (size_t i = 0; i < source->peers.n; i++) {
        if (source->peers.v[i].id != m.id) continue;
        m.silent = source->peers.v[i].silent;
        m.match = source->peers.v[i].match;
        m.needs_checkpoint = source->peers.v[i].needs_checkpoint;
    }
    if (status_equals(source->id, m.id)) m.match = status_or(source->persisted, 0);
    return m;
}

struct safety_view safety_view_of(const struct status *const *replies, unsigned count)
{
    struct safety_view v = {.leader = newest_leader(replies, count)};
    for (; v.leader && v.nmembers < min_u64(v.leader->members.n, RAFT_PEERS_MAX); v.nmembers++) {
        struct safety_member *m = &v.members[v.nmembers];
        *m = safety_member_of(v.leader, &v.leader->members.v[v.nmembers]);
        for (unsigned i = 0; i < count && !m->status; i++)
            if (status_equals(replies[i]->id, m->id)) m->status = replies[i];
    }
    return v;
}

const struct safety_member *safety_member(const struct safety_view *v, uint64_t id)
{
    for_each_member(m, v)
    {
        if (m->id == id) return m;
    }
    return NULL;
}

/* ---- one node ---- */

/* A node that has no space for the data that it lacks may still store new entries. */
bool safety_log_is_full(const struct status *status)
{
    bool only_refill = status_nonzero(status->missing_bytes) && status_below(status->behind_seconds, FOLLOWING_S);
    return shortage_of_status(status).level == SHORTAGE_BLOCKED ||
           (status_nonzero(status->snapshot_lacks_bytes) && !only_refill);
}

bool safety_is_catching_up(const struct status *status)
{
    return status->decoded.standing != STATUS_VOTER || status_nonzero(status->snapshot_blocks_left) ||
           status->decoded.file_data == STATUS_DATA_CHECKING || status->decoded.file_data == STATUS_DATA_REFILLING;
}

bool safety_has_faulty_disk(const struct status *status)
{
    for (size_t i = 0; i < status->disks.n; i++)
        if (status->disks.v[i].faulty) return true;
    return false;
}

enum safety_fault safety_fault_of(const struct status *status)
{
    if (!status) return SAFETY_DOWN;
    if (status_nonzero(status->forked)) return SAFETY_FORKED;
    if (status->decoded.standing == STATUS_UNFORMED) return SAFETY_UNFORMED;
    if (status->decoded.standing == STATUS_FENCED) return SAFETY_FENCED;
    if (!status_nonzero(status->leader)) return SAFETY_LEADERLESS;
    if (safety_log_is_full(status)) return SAFETY_LOG_FULL;
    if (status->decoded.disk_is_late) return SAFETY_DISK_STALLED;
    return status_nonzero(status->commit_stalled) ? SAFETY_COMMIT_STALLED : SAFETY_SOUND;
}

const char *safety_node_fault(const struct status *status)
{
    static const char *const phrases[] = {
        [SAFETY_DOWN] = "does not answer",
        [SAFETY_FORKED] = "has acknowledged writes that the leader lacks; keep its data",
        [SAFETY_UNFORMED] = "has not joined a cluster yet",
        [SAFETY_FENCED] = "has lost data and is being rebuilt",
        [SAFETY_LEADERLESS] = "has no leader",
        [SAFETY_LOG_FULL] = "has a full disk and cannot store new entries",
        [SAFETY_DISK_STALLED] = "has a stalled disk",
        [SAFETY_COMMIT_STALLED] = "leads but cannot commit",
    };
    return phrases[safety_fault_of(status)];
}

/* ---- the quorum ---- */

static unsigned majority_of(const struct safety_view *v)
{
    unsigned voters = 0;
    for_each_member(m, v) voters += m->votes;
    return voters / 2 + 1;
}

/* Fenced voters follow a leader, but their acknowledgements do not count. */
static bool is_sound(const struct safety_member *m)
{
    if (!m->votes || !m->status) return false;
    return m->status->decoded.standing != STATUS_FENCED && m->status->decoded.standing != STATUS_UNFORMED;
}

bool safety_has_majority(const struct safety_view *v)
{
    unsigned sound = 0;
    for_each_member(m, v) sound += is_sound(m);
    return sound >= majority_of(v);
}

const char *safety_outage(const struct safety_view *v)
{
    unsigned full = 0, storing = 0, following = 0;
    if (!safety_has_majority(v)) return NULL;
    for_each_member(m, v)
    {
        if (!is_sound(m)) continue;
        bool is_full = safety_log_is_full(m->status);
        full += is_full;
        storing += !is_full;
        following += !is_full && status_nonzero(m->status->leader);
    }
    if (storing < majority_of(v)) return "too few of the running voters have disk space for new log entries";
    /* The full voters elect such a leader again and again, and it steps down before it would report a stall. */
    if (full && following < majority_of(v))
        return "too few of the voters that the leader reaches have disk space for new log entries";
    if (status_nonzero(v->leader->commit_stalled))
        return "the leader cannot commit, because too few voters are storing its entries";
    return NULL;
}

bool safety_has_quorum(const struct safety_view *v) { return safety_has_majority(v) && !safety_outage(v); }

/* A member that has caught up can still lack data that is lost for good, or that is on one of its faulty disks. */
static bool is_working(const struct safety_member *m)
{
    if (m->silent || m->fenced || safety_node_fault(m->status) || safety_is_catching_up(m->status)) return false;
    return !status_nonzero(m->status->missing_bytes) ||
           (m->status->decoded.file_data == STATUS_DATA_INCOMPLETE && !safety_has_faulty_disk(m->status));
}

unsigned safety_working_voters(const struct safety_view *v)
{
    unsigned working = 0;
    for_each_member(m, v) working += m->votes && is_working(m);
    return working;
}

/* ---- the input of the forecast ---- */

static bool read_census(const struct status *leader, struct census *out)
{
    struct buf bytes = {0};
    if (leader->census) status_decode_hex(leader->census, &bytes);
    bool valid = bytes.n && census_decode(buf_slice(&bytes), out) == 0;
    if (!valid) *out = (struct census){0};
    buf_free(&bytes);
    return valid;
}

static bool has_met_damage(const struct status *status)
{
    for (size_t i = 0; i < status->disks.n; i++)
        if (status_nonzero(status->disks.v[i].read_errors) || status_nonzero(status->disks.v[i].checksum_errors))
            return true;
    return status_nonzero(status->scrub_last_unrepaired);
}

/* A member's own status is newer than its last report to the leader, which may not have arrived at all. But only the
 * report says whether the member has repaired all the damage that it has met. */
static void update_member(struct budget *b, unsigned m, const struct safety_member *seen)
{
    struct plan_member *member = &b->members[m];
    if (!seen->status || seen->silent) return;
    const struct shortage own = shortage_of_status(seen->status);
    if (!member->reachable) {
        member->reachable = member->present = true;
        member->witness |= status_nonzero(seen->status->witness);
        member->shortage = own;
        budget_set_free(b, m, min_u64(status_or(seen->status->disk_avail, UINT64_MAX), LOG_CAPACITY_MAX));
        member->capacity = status_or(seen->status->capacity, member->free_bytes + b->assigned[m] + b->open_bytes);
        member->disk_bytes = status_or(seen->status->disk_total, 0);
    }
    if (own.level >= SHORTAGE_FULL) budget_set_free(b, m, 0);
    bool awaits_repair = !member->complete && has_met_damage(seen->status);
    if (!b->placing && !awaits_repair)
        member->complete = !safety_is_catching_up(seen->status) && !status_nonzero(seen->status->missing_bytes) &&
                           !safety_log_is_full(seen->status);
}

/* Without bands, exactly the complete members have the data that is not lost. */
static void recount_full_copies(struct census *c)
{
    uint64_t lost = c->settled[0], total = census_total(c);
    *c = (struct census){.budget = c->budget, .promised = c->promised, .settled[0] = lost};
    c->fresh[c->budget.complete] = total - lost;
}

static bool is_serving(const struct safety_member *m)
{
    return m->status && !m->silent && !m->fenced && !status_nonzero(m->status->forked) &&
           m->status->decoded.standing == STATUS_VOTER && m->status->decoded.file_data != STATUS_DATA_CHECKING &&
           !m->status->decoded.disk_is_late;
}

static uint64_t backlog_ms(const struct safety_view *v, const struct safety_member *m)
{
    uint64_t own = m->status ? status_or(m->status->behind_seconds, 0) : 0;
    return max_u64(own, status_link_to(v->leader, m->id).backlog_seconds) * (NS_PER_S / NS_PER_MS);
}

static bool is_down(const struct safety_member *from, const struct safety_member *to)
{
    return from->status && status_link_to(from->status, to->id).decoded_state == STATUS_LINK_DOWN;
}

static plan_set cut_from(const struct safety_view *v, const struct budget *b, const struct safety_member *m)
{
    plan_set cut = 0;
    for_each_member(other, v) cut |= is_down(m, other) && is_down(other, m) ? budget_find(b, other->id) : 0;
    return cut;
}

static void take_zones(const struct status *leader, struct budget *b)
{
    for (size_t i = 0; i < leader->members.n; i++) {
        const char *zone = leader->members.v[i].zone;
        plan_for_each(m, zone ? budget_find(b, leader->members.v[i].id) : 0) b->members[m].zone =
            budget_zone_of(slice_str(zone));
    }
}

void safety_input(const struct safety_view *v, struct forecast_input *out)
{
    struct budget *b = &out->census.budget;
    *out = (struct forecast_input){0};
    if (!v->leader || !read_census(v->leader, &out->census)) return;
    bool has_quorum = safety_has_quorum(v);
    for_each_member(seen, v)
    {
        plan_set own = budget_find(b, seen->id);
        if (!own) continue;
        update_member(b, plan_first(own), seen);
        if (is_serving(seen)) out->serving |= own;
        if (is_working(seen) && has_quorum) out->working |= own;
        out->backlog_ms[plan_first(own)] = backlog_ms(v, seen);
        out->cut[plan_first(own)] = cut_from(v, b, seen);
    }
    take_zones(v->leader, b);
    budget_derive(b);
    if (!b->placing) recount_full_copies(&out->census);
}

/* Returns the part of its data directory that a node leaves out of its capacity while it lacks a store. See
 * log_closed_to_moves() and raft__data_kept_free(). */
static uint64_t withheld_bytes(const struct status *node, bool has_bands)
{
    if (!node || !node->disks.n) return 0;
    const struct status_disk *data = node->disks.v;
    bool stands_in = true;
    for (size_t i = 1; i < node->disks.n; i++) stands_in &= node->disks.v[i].faulty || !node->disks.v[i].free;
    const uint64_t bytes =
        (has_bands ? data->size / LOG_CLOSED_DIVISOR : 0) + (stands_in ? data->size / LOG_KEPT_DIVISOR : 0);
    return min_u64(bytes, data->used + data->free);
}

static void return_withheld(const struct safety_view *v, uint64_t id, struct budget *b)
{
    const struct safety_member *seen = safety_member(v, id);
    plan_for_each(m, seen ? budget_find(b, id) & b->degraded : 0)
    {
        struct plan_member *member = &b->members[m];
        const uint64_t most = plan_minus(member->disk_bytes, member->capacity);
        member->capacity += min_u64(withheld_bytes(seen->status, b->has_bands), most);
    }
}

struct forecast safety_forecast(const struct safety_view *v, const struct forecast_change *change)
{
    struct forecast_input in;
    safety_input(v, &in);
    if (change && change->disk.ends_fault) return_withheld(v, change->disk.member, &in.census.budget);
    return forecast_of(&in, change);
}

unsigned safety_zone_risk(const struct safety_view *v, const struct forecast_change *change,
                          const uint64_t ids[RAFT_PEERS_MAX])
{
    struct forecast_input in;
    safety_input(v, &in);
    return zone_risk_of(&in, change, ids);
}

unsigned safety_survives(const struct safety_view *v) { return safety_forecast(v, NULL).survives; }

static bool stops(const struct forecast_change *change, uint64_t id)
{
    for (unsigned i = 0; i < RAFT_PEERS_MAX; i++)
        if (change->stop[i] == id) return true;
    return false;
}

bool safety_others_have(const struct safety_view *v, const struct forecast_change *change, uint64_t index)
{
    unsigned voters = 0, have = 0;
    for_each_member(m, v)
    {
        voters += m->votes;
        have += m->votes && !stops(change, m->id) && m->status && status_or(m->status->persisted, 0) >= index;
    }
    return have > voters / 2;
}
