/* drain.c - see drain.h. */
#include "admin/client/drain.h"

#include "admin/client/at_risk.h"
#include "admin/client/copies.h"
#include "admin/client/preview.h"

#define CALL_MS     30000
#define POLL_MS     200
#define PROGRESS_NS (2 * NS_PER_S)
#define REPORTS_NS  (3 * NS_PER_S)
#define STUCK_NS    (5 * NS_PER_S) /* a new leader needs the members' reports before it can move anything */

/* A member as the leader last described it. */
struct view {
    struct kv_copies_status status;
    struct kv_member_copies member;
    enum drain_step step;
    enum kv_stuck obstacle; /* that the leader has met, or else that the forecast shows */
    uint64_t bytes, lagging;
};

static struct forecast_change removal_of(uint64_t id, bool succeeded)
{
    return (struct forecast_change){.leave = id, .join.id = succeeded ? REMOVAL_ANY_SUCCESSOR : 0};
}

/* With --force, a removal that is going to fail still moves what it can. */
static struct view look(struct admin *j, const struct forecast_change *change)
{
    struct safety_view members = copies_view(&j->f);
    struct removal r = removal_judge(&members, change, j->drain_since);
    struct view v = {.member.id = change->leave, .step = r.step, .bytes = r.bytes, .lagging = r.lagging};
    copies_of_cluster(&j->f, &v.status);
    if (kv_copies_member(&v.status, change->leave)) v.member = *kv_copies_member(&v.status, change->leave);
    if (j->force && v.step == DRAIN_BLOCKED && v.status.placing && v.member.held_bytes) v.step = DRAIN_MOVE;
    v.obstacle = v.member.stuck || v.step != DRAIN_BLOCKED ? v.member.stuck : r.obstacle;
    return v;
}

static bool is_draining(struct admin *j, uint64_t id)
{
    return look(j, &(struct forecast_change){.leave = id}).member.state == KV_MEMBER_DRAINING;
}

static uint64_t now(const struct admin *j) { return clock_now(io_clock(j->loop)); }

/* Until the members have reported to a new leader, it assumes that any of them may have the last copy. A
 * backlog usually ends within that time too. */
static int look_steadily(struct admin *j, const struct forecast_change *change, struct view *v)
{
    int code = EXIT_OK;
    for (uint64_t end = now(j) + REPORTS_NS; !code; code = admin_find_leader(j)) {
        *v = look(j, change);
        if ((v->step != DRAIN_STRANDED && v->step != DRAIN_BLOCKED && !v->lagging) || now(j) >= end) break;
        pause_ms(POLL_MS);
    }
    return code;
}

static int set_draining(struct admin *j, uint64_t id, bool on)
{
    struct cluster members = j->cluster;
    if (j->f.leader >= 0) admin_leader_first(j, &members);
    int err = copies_call(&members, kv_op_member_drain(id, on), CALL_MS);
    if (!err) return EXIT_OK;
    return fail(err == -ETIMEDOUT ? EXIT_UNREACHABLE : EXIT_FAILED, "cannot %s moving the data of node %" PRIu64 ": %s",
                on ? "start" : "stop", id,
                err == -EACCES  ? "that needs the role admin"
                : err == -EPERM ? "no other storage member would remain"
                                : err_text(err));
}

void drain_list_last_copies(const struct cluster_facts *f, uint64_t id)
{
    struct kv_copies_status status;
    copies_of_cluster(f, &status);
    const struct kv_member_copies *member = kv_copies_member(&status, id);
    if (!member || !member->last_copy_bytes || status.nmembers == 1) return;
    fprintf(stderr, "node %" PRIu64 " has the only copy of %s of file data\n", id, sized(member->last_copy_bytes).text);
    struct cluster leader = {.members[0] = f->nodes[f->leader].member, .n = 1};
    struct at_risk files = {0};
    if (at_risk_find(&leader, &id, 1, CALL_MS, &files) == EXIT_OK) at_risk_print(stderr, &files);
    at_risk_free(&files);
}

/* ---- refusals ---- */

static int refuse_too_few(const struct view *v)
{
    if (copies_storage_members(&v->status) == 1)
        return fail(EXIT_FAILED,
                    "node %" PRIu64 " is the last storage member, and a witness keeps no file data. Nothing was "
                    "changed; add a storage member first",
                    v->member.id);
    return fail(EXIT_FAILED,
                "without node %" PRIu64 ", writes would fail, because they need %" PRIu32 " copies. Nothing was "
                "changed; add a storage member first, or lower `quorumfs copies --min`",
                v->member.id, v->status.settings.min);
}

static int refuse(struct admin *j, const struct view *v)
{
    uint64_t id = v->member.id;
    if (v->step == DRAIN_TOO_FEW) return refuse_too_few(v);
    drain_list_last_copies(&j->f, id);
    if (v->step == DRAIN_STRANDED)
        return fail(EXIT_FAILED,
                    "node %" PRIu64 " does not answer, and stays a member. Start it and repeat the command. If it is "
                    "gone for ever, `quorumfs member remove %" PRIu64 " --force` gives up that data",
                    id, id);
    return fail(EXIT_FAILED,
                "node %" PRIu64 " stays a member, because %s of its data cannot move: %s. %s. With --force, it is "
                "removed anyway and that data %s",
                id, sized(v->bytes).text, copies_obstacle(v->obstacle),
                v->obstacle >= KV_STUCK_SOURCE ? "Bring back the members and disks that `quorumfs status` reports"
                                               : "Add or start a member, delete files, or lower `quorumfs copies`",
                v->member.last_copy_bytes ? "is lost or has fewer copies" : "has fewer copies");
}

int drain_check_change(struct admin *j, const struct forecast_change *change)
{
    struct view v;
    if (j->force && !j->dry_run) return EXIT_OK;
    int code = look_steadily(j, change, &v);
    if (code) return code;
    if (j->dry_run) preview_print(j, change);
    if (v.step == DRAIN_DONE || v.step == DRAIN_MOVE) return EXIT_OK;
    if (!j->force || (v.step == DRAIN_TOO_FEW && copies_storage_members(&v.status) == 1)) return refuse(j, &v);
    drain_list_last_copies(&j->f, change->leave);
    return EXIT_OK;
}

int drain_check(struct admin *j, uint64_t id, bool succeeded)
{
    const struct forecast_change change = removal_of(id, succeeded);
    return drain_check_change(j, &change);
}

int drain_abort(struct admin *j, uint64_t id, int code)
{
    if (code == EXIT_FAILED && j->started_drain && set_draining(j, id, false) == EXIT_OK)
        j->started_drain = false;
    else if (code && (j->started_drain || is_draining(j, id)))
        fail(code,
             "node %" PRIu64 " is still draining; repeat the command, or keep the node with `quorumfs member remove "
             "%" PRIu64 " --cancel`",
             id, id);
    return code;
}

/* ---- moving the data ---- */

/* If several members will still keep everything, nothing moves. The removal only waits until they have the data. */
static bool only_waits(const struct view *v) { return !v->status.placing && v->status.effective > 2; }

static int time_out(const struct admin *j, const struct view *v)
{
    for (const struct node_facts *n = j->f.nodes; n < j->f.nodes + j->f.n && only_waits(v); n++)
        if (n->is_member && n->answered && n->member.id != v->member.id && safety_is_catching_up(&n->status))
            return fail(EXIT_UNREACHABLE,
                        "cannot remove node %" PRIu64 ": node %" PRIu64
                        " is still fetching its file data; repeat the command later",
                        v->member.id, n->member.id);
    if (v->lagging)
        return fail(EXIT_UNREACHABLE,
                    "cannot remove node %" PRIu64 ": node %" PRIu64
                    " has yet to store the newest writes; repeat the command later",
                    v->member.id, v->lagging);
    return fail(EXIT_UNREACHABLE, "node %" PRIu64 " still holds %s", v->member.id, sized(v->bytes).text);
}

/* Returns 0 when `v` shows that the data has moved, or that it cannot. */
static int await_move(struct admin *j, struct view *v, const struct forecast_change *change)
{
    uint64_t id = v->member.id, least = UINT64_MAX, unstuck = now(j), show_at = now(j);
    for (bool seen = false; v->step == DRAIN_MOVE;) {
        bool is_waiting = v->lagging || only_waits(v); /* Its bytes then only follow the clients' changes. */
        if (v->bytes < least && !j->strict && !is_waiting)
            j->deadline = max_u64(j->deadline, now(j) + ADMIN_TIMEOUT_MS * NS_PER_MS);
        least = v->bytes;
        if (!v->obstacle && !(j->force && is_waiting)) unstuck = now(j);
        if (now(j) - unstuck >= STUCK_NS) break;
        if (seen && v->member.state != KV_MEMBER_DRAINING) {
            j->started_drain = false;
            return fail(EXIT_FAILED, "the removal of node %" PRIu64 " was cancelled", id);
        }
        seen = v->member.state == KV_MEMBER_DRAINING;
        if (now(j) >= j->deadline) return time_out(j, v);
        if (now(j) >= show_at) {
            fprintf(stderr, "moving data off node %" PRIu64 ": %s\n", id,
                    copies_progress(v->bytes, v->status.move_rate).text);
            show_at = now(j) + PROGRESS_NS;
        }
        pause_ms(POLL_MS);
        int code = admin_find_leader(j);
        if (!code) code = look_steadily(j, change, v);
        if (code) return code;
    }
    return EXIT_OK;
}

void drain_announce(const struct admin *j, const struct forecast_change *change)
{
    unsigned before = preview_forecast(&j->f, NULL).copies, after = preview_forecast(&j->f, change).copies;
    if (!after || after >= before) return;
    fail(EXIT_OK, "warning: without node %" PRIu64 ", the cluster keeps %s of the data instead of %u", change->leave,
         counted(after, "copy", "copies").text, before);
}

int drain_run(struct admin *j, uint64_t id, bool succeeded)
{
    struct forecast_change change = {.leave = id};
    struct view v = look(j, &change);
    if (j->abandons) return EXIT_OK;
    j->drain_since = admin_commit_index(j);
    /* A successor or --force overrides the minimum, but the data is still saved on the present members. */
    struct kv_copies settings = v.status.settings;
    settings.min = 1;
    if (succeeded || j->force) change.settings = &settings;
    int code = look_steadily(j, &change, &v);
    bool proceeds = !code && (j->force || v.step == DRAIN_DONE || v.step == DRAIN_MOVE);
    if (proceeds && !j->replacing && !j->announced) drain_announce(j, &change);
    if (!code && v.step == DRAIN_MOVE && !only_waits(&v) && v.member.state != KV_MEMBER_DRAINING) {
        code = set_draining(j, id, true);
        j->started_drain = !code;
    }
    if (!code) code = await_move(j, &v, &change);
    if (!code && v.step != DRAIN_DONE && (!j->force || v.step == DRAIN_TOO_FEW)) code = refuse(j, &v);
    if (code || v.step == DRAIN_DONE) return drain_abort(j, id, code);
    drain_list_last_copies(&j->f, id);
    fail(EXIT_OK, "warning: removing node %" PRIu64 " anyway, %s", id,
         v.member.last_copy_bytes ? "which loses that data" : "which leaves some data with fewer copies");
    j->abandons = true;
    return EXIT_OK;
}

int drain_cancel(struct admin *j, uint64_t id)
{
    const struct node_facts *n = facts_find(&j->f, id);
    if (!n || !n->is_member) return fail(EXIT_FAILED, "there is no node %" PRIu64 " in the cluster", id);
    bool draining = is_draining(j, id);
    int code = draining ? set_draining(j, id, false) : EXIT_OK;
    if (!code) admin_say(j, id, slice_str(draining ? "stays a member, and keeps data again" : "is not being removed"));
    return code;
}

/* ---- after the removal of a dead member ---- */

void drain_await_repair(struct admin *j)
{
    struct kv_copies_status s = {0};
    uint64_t least = UINT64_MAX, moving_at = now(j), show_at = now(j) + PROGRESS_NS;
    for (;; pause_ms(POLL_MS)) {
        if (admin_find_leader(j) || !copies_of_cluster(&j->f, &s) || !s.placing) return;
        uint64_t left = s.short_bytes - s.bytes_by_copies[0];
        if (!left) return;
        if (left < least && !j->strict) j->deadline = max_u64(j->deadline, now(j) + ADMIN_TIMEOUT_MS * NS_PER_MS);
        if (left < least || (s.moving_bytes && !s.stuck)) moving_at = now(j);
        least = left;
        if (now(j) - moving_at >= STUCK_NS || (j->strict && now(j) >= j->deadline)) break;
        if (now(j) < show_at) continue;
        fprintf(stderr, "restoring copies: %s\n", copies_progress(left, s.move_rate).text);
        show_at = now(j) + PROGRESS_NS;
    }
    fail(EXIT_OK, "warning: %s of file data still has fewer than %s; see `quorumfs status`", sized(least).text,
         counted(s.effective, "copy", "copies").text);
}
