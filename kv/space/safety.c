/* safety.c - see safety.h. */
#include "kv/space/safety.h"

#define for_each_member(m, v) for (const struct safety_member *m = (v)->members; m < (v)->members + (v)->nmembers; m++)

static const struct status *newest_leader(const struct status *const *replies, unsigned count)
{
    const struct status *leader = NULL;
    for (unsigned i = 0; i < count; i++) {
        if (!status_is(replies[i]->role, "leader")) continue;
        if (!leader || status_or(replies[i]->term, 0) > status_or(leader->term, 0)) leader = replies[i];
    }
    return leader;
}

static struct safety_member member_of(const struct status *leader, const struct status_member *row)
{
    struct safety_member m = {.id = row->id, .fenced = row->fenced};
    m.votes = status_is(row->seat, "voter") || status_is(row->seat, "leaving") || status_is(row->seat, "joining");
    for (size_t i = 0; i < leader->peers.n; i++)
        if (leader->peers.v[i].id == m.id) m.silent = leader->peers.v[i].silent;
    return m;
}

struct safety_view safety_view_of(const struct status *const *replies, unsigned count)
{
    struct safety_view v = {.leader = newest_leader(replies, count)};
    for (; v.leader && v.nmembers < min_u64(v.leader->members.n, RAFT_PEERS_MAX); v.nmembers++) {
        struct safety_member *m = &v.members[v.nmembers];
        *m = member_of(v.leader, &v.leader->members.v[v.nmembers]);
        for (unsigned i = 0; i < count && !m->status; i++)
            if (status_equals(replies[i]->id, m->id)) m->status = replies[i];
    }
    return v;
}

/* ---- one node ---- */

bool safety_log_is_full(const struct status *status)
{
    return status_nonzero(status->log_blocked) || status_nonzero(status->snapshot_lacks_bytes);
}

bool safety_is_catching_up(const struct status *status)
{
    return !status_is(status->standing, "voter") || status_nonzero(status->snapshot_blocks_left) ||
           status_is(status->file_data, "checking") || status_is(status->file_data, "refilling");
}

const char *safety_node_fault(const struct status *status)
{
    if (!status) return "does not answer";
    if (status_is(status->standing, "unformed")) return "has not joined a cluster yet";
    if (status_is(status->standing, "fenced")) return "has lost data and is being rebuilt";
    if (!status_nonzero(status->leader)) return "has no leader";
    if (safety_log_is_full(status)) return "has a full disk and cannot store new entries";
    if (status_is(status->disk, "late")) return "has a stalled disk";
    if (status_nonzero(status->commit_stalled)) return "leads but cannot commit";
    return NULL;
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
    return !status_is(m->status->standing, "fenced") && !status_is(m->status->standing, "unformed");
}

bool safety_has_majority(const struct safety_view *v)
{
    unsigned sound = 0;
    for_each_member(m, v) sound += is_sound(m);
    return sound >= majority_of(v);
}

const char *safety_outage(const struct safety_view *v)
{
    unsigned storing = 0;
    if (!safety_has_majority(v)) return NULL;
    for_each_member(m, v) storing += is_sound(m) && !safety_log_is_full(m->status);
    if (storing < majority_of(v)) return "too few of the running voters have disk space for new log entries";
    if (status_nonzero(v->leader->commit_stalled))
        return "the leader cannot commit, because too few voters are storing its entries";
    return NULL;
}

bool safety_has_quorum(const struct safety_view *v) { return safety_has_majority(v) && !safety_outage(v); }

static bool is_working(const struct safety_member *m)
{
    return m->votes && !m->silent && !m->fenced && !safety_node_fault(m->status) && !safety_is_catching_up(m->status) &&
           !status_nonzero(m->status->missing_bytes);
}

unsigned safety_working_voters(const struct safety_view *v)
{
    unsigned working = 0;
    for_each_member(m, v) working += is_working(m);
    return working;
}

unsigned safety_survives(const struct safety_view *v)
{
    unsigned working = safety_working_voters(v), majority = majority_of(v);
    if (!safety_has_quorum(v) || working <= majority) return 0;
    const struct kv_copies_status *copies = v->leader->copies;
    return (unsigned)min_u64(working - majority, copies && copies->placing ? copies->survives : UINT32_MAX);
}

bool safety_may_stop(const struct safety_view *v, const uint64_t *ids, unsigned count)
{
    return count <= safety_survives(v);
}

/* ---- removal ---- */

enum drain_step drain_step(const struct kv_copies_status *status, uint64_t id, bool answers, bool succeeded)
{
    const struct kv_member_copies *member = kv_copies_member(status, id);
    if (!member || status->nmembers == 1) return DRAIN_DONE;
    unsigned storage = 0;
    for (uint32_t i = 0; i < status->nmembers; i++) storage += !status->members[i].witness;
    bool down = !member->reachable && !answers;
    if (!member->witness && !succeeded && storage <= status->settings.min) return DRAIN_TOO_FEW;
    if (!status->placing) return DRAIN_DONE;
    if (down && member->last_copy_bytes) return DRAIN_STRANDED;
    if (down) return DRAIN_DONE; /* The repair that follows its removal uses the same sources as a drain. */
    bool others_keep_all = status->effective >= storage;
    return member->last_copy_bytes || (member->held_bytes && !others_keep_all) ? DRAIN_MOVE : DRAIN_DONE;
}
