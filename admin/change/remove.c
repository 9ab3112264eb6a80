/* remove.c - the steps that move a member's file data to the others, and then remove it.
 *
 * The cluster records a drain, so it continues if the command is interrupted. kv/space/removal.h has the rules. */
#include "admin/change/step.h"

#include "admin/client/member_name.h"

#define OFFERS_MS  30000u /* for a successor to offer and confirm some of the data on its reused stores */
#define READING_MS 10000u /* for a member to catch up and have its surplus copies read */

/* ---- the verdict ---- */

/* A member as the leader last described it. */
struct view {
    struct kv_copies_status status;
    struct kv_member_copies member;
    enum drain_step step;
    enum kv_stuck obstacle; /* that the leader has met, or else that the forecast shows */
    uint64_t bytes, lagging;
};

/* With --force, a removal that is going to fail still moves what it can. */
static struct view look(const struct change *c, const struct forecast_change *proposal)
{
    struct safety_view members = copies_view(c->in->facts);
    struct removal r = removal_judge(&members, proposal, c->removal.since);
    struct view v = {.member.id = proposal->leave, .step = r.step, .bytes = r.bytes, .lagging = r.lagging};
    copies_of_cluster(c->in->facts, &v.status);
    if (kv_copies_member(&v.status, proposal->leave)) v.member = *kv_copies_member(&v.status, proposal->leave);
    if (c->intent.force && v.step == DRAIN_BLOCKED && v.status.placing && v.member.held_bytes) v.step = DRAIN_MOVE;
    v.obstacle = v.member.stuck || v.step != DRAIN_BLOCKED ? v.member.stuck : r.obstacle;
    return v;
}

/* A successor or --force overrides the minimum, but the data is still saved on the present members. */
static struct view look_at_drain(const struct change *c)
{
    struct kv_copies_status status;
    struct forecast_change proposal = {.leave = c->removal.id};
    copies_of_cluster(c->in->facts, &status);
    status.settings.min = 1;
    if (c->removal.makes_way || c->intent.force) proposal.settings = &status.settings;
    return look(c, &proposal);
}

/* Until the members have reported to a new leader, it assumes that any of them may have the last copy. A backlog
 * usually ends within that time too. */
static bool is_in_doubt(struct change *c, const struct view *v)
{
    if (v->step == DRAIN_STRANDED || v->step == DRAIN_BLOCKED || v->lagging)
        return c->now - c->removal.trusted_at < CHANGE_REPORTS_MS;
    c->removal.trusted_at = c->now;
    return false;
}

static uint64_t bytes_on_stores(const struct status *node)
{
    uint64_t bytes = 0;
    for (size_t i = 1; i < node->disks.n; i++) bytes += node->disks.v[i].used;
    return bytes;
}

/* The last copies of a dead member may have come back on the stores of its successor. If the member has to go before
 * those can be scanned, their size is the only evidence. */
static bool is_inherited(const struct change *c, const struct view *v)
{
    if (v->step != DRAIN_STRANDED || !c->brings_stores) return false;
    return !c->removal.makes_way || bytes_on_stores(c->in->node) >= v->bytes;
}

static bool can_finish(const struct change *c, const struct view *v)
{
    return v->step == DRAIN_DONE || v->step == DRAIN_MOVE || is_inherited(c, v);
}

/* If several members will still keep everything, nothing moves. The removal only waits until they have the data. */
static bool only_waits(const struct view *v) { return !v->status.placing && v->status.effective > 2; }

static bool is_draining(const struct change *c, uint64_t id)
{
    return look(c, &(struct forecast_change){.leave = id}).member.state == KV_MEMBER_DRAINING;
}

/* Returns another member whose unfinished drain would make this removal cost a copy, or 0. */
static uint64_t find_earlier_drain(const struct change *c, const struct view *v, const struct forecast_change *proposal)
{
    const struct kv_copies_status *s = &v->status;
    if (c->intent.force && v->member.reachable) return 0;
    if (v->member.witness || v->member.state == KV_MEMBER_DRAINING) return 0;
    const struct forecast after = preview_forecast(c->in->facts, proposal);
    if (after.copies >= min_u64(s->effective, kv_copies_effective(&s->settings, after.voters, after.storage_members)))
        return 0;
    for (const struct kv_member_copies *m = s->members; m < s->members + s->nmembers; m++)
        if (m->state == KV_MEMBER_DRAINING && m->reachable && !m->witness) return m->id;
    return 0;
}

static bool is_heard(const struct node_facts *n) { return n->answered || !n->listed.silent; }

static bool majority_remains(const struct change *c, uint64_t id)
{
    unsigned voters = 0, heard = 0;
    change__each_node(n, c)
    {
        voters += n->listed.votes && n->member.id != id;
        heard += n->listed.votes && n->member.id != id && is_heard(n);
    }
    return heard > voters / 2;
}

/* ---- refusals ---- */

/* Returns whether the removal may lose data. The leader counts a member with one bad range as lacking its whole band,
 * so its figure is only an upper bound. */
static bool list_last_copies(struct change *c, const struct view *v)
{
    if (!v->member.last_copy_bytes) return false;
    return !c->output.list_last_copies || c->output.list_last_copies(c->output.arg, v->member.id);
}

/* Without bands, no data of a dead member has to move, but the others may have the same damage. */
static void list_unplaced_loss(struct change *c, const struct view *v)
{
    if (v->step == DRAIN_DONE && !v->status.placing && !v->member.reachable) list_last_copies(c, v);
}

static enum step_result refuse_too_few(struct change *c, const struct view *v)
{
    if (copies_storage_members(&v->status) == 1)
        return change__fail(c, EXIT_FAILED,
                            "%s is the last storage member, and a witness keeps no file data. Nothing was changed; add "
                            "a storage member first",
                            change__label(c, v->member.id).text);
    return change__fail(c, EXIT_FAILED,
                        "without %s, writes would fail, because they need %" PRIu32
                        " copies. Nothing was changed; add a storage member first, or lower `quorumfs copies --min`",
                        change__label(c, v->member.id).text, v->status.settings.min);
}

/* The member may have the only good copy of data that is damaged on the others, and nobody can ask it. A successor that
 * has its stores gives up no copy, and one that has its address shows that the machine is gone. */
static bool leaves_in_silence(const struct change *c, const struct view *v)
{
    const struct node_facts *n = change__member(c, v->member.id);
    if (!n || n->answered || v->member.reachable || c->intent.force || c->brings_stores) return false;
    if (c->intent.node && c->intent.addr && strcmp(n->member.addr, c->intent.addr) == 0) return false;
    return (n->listed.votes && !v->member.witness) || (v->status.placing && v->member.held_bytes);
}

static enum step_result refuse_silent(struct change *c, uint64_t id)
{
    return change__fail(c, EXIT_FAILED,
                        "%s does not answer, and stays a member. Start it and repeat the command. If it is gone for "
                        "ever, `quorumfs member remove %" PRIu64 " --force` gives up that data",
                        change__label(c, id).text, id);
}

static enum step_result refuse_stranded(struct change *c, uint64_t id, bool loses)
{
    if (!loses)
        change__warn(c, "note: the other members have not confirmed all of that node's data, but can read every file");
    else if (c->brings_stores)
        change__warn(c,
                     "note: the reused stores lack some of that data. If %s had other stores, name all of them with "
                     "--store, and repeat the command",
                     change__label(c, id).text);
    else if (facts_joined(c->in->facts) && !facts_from_chart(c->in->facts))
        change__warn(
            c,
            "note: if its stores have survived, give them to `quorumfs join` with --store, and use a token from "
            "`quorumfs token create --replace %" PRIu64 "`",
            id);
    return refuse_silent(c, id);
}

static enum step_result refuse(struct change *c, const struct view *v)
{
    if (v->step == DRAIN_TOO_FEW) return refuse_too_few(c, v);
    const bool loses = list_last_copies(c, v);
    if (v->step == DRAIN_STRANDED) return refuse_stranded(c, v->member.id, loses);
    const struct forecast_change removal = {.leave = v->member.id};
    if (preview_forecast(c->in->facts, &removal).too_small_is_unknown)
        change__warn(c, "note: only known space counts; %s", preview_space_advice(c->in->facts, &removal, 0).text);
    const char *remedy = v->obstacle >= KV_STUCK_SOURCE
                             ? "Bring back the members and disks that `quorumfs status` reports"
                             : "Add or start a member, delete files, or lower `quorumfs copies`";
    return change__fail(c, EXIT_FAILED,
                        "%s stays a member, because %s of its data cannot move: %s. %s. With --force, it is removed "
                        "anyway and that data %s",
                        change__label(c, v->member.id).text, sized(v->bytes).text, copies_obstacle(v->obstacle), remedy,
                        loses ? "is lost or has fewer copies" : "has fewer copies");
}

static enum step_result refuse_second_drain(struct change *c, uint64_t earlier)
{
    return change__fail(c, EXIT_FAILED,
                        "%s is being removed too, and without both the data would have fewer copies. First finish that "
                        "removal, or keep that node with `quorumfs member remove %" PRIu64 " --cancel`",
                        change__label(c, earlier).text, earlier);
}

static enum step_result refuse_unknown(struct change *c)
{
    return change__fail(c, EXIT_FAILED, "there is no node %" PRIu64 " in the cluster", c->intent.leaves);
}

static enum step_result refuse_minority(struct change *c, uint64_t id)
{
    change__each_node(n, c)
    {
        if (n->listed.votes && n->member.id != id && !is_heard(n))
            change__warn(c, "note: %s is unreachable; restore or remove it first", change__label(c, n->member.id).text);
    }
    return change__fail(c, EXIT_FAILED, "the cluster would have no majority without %s; start or add voters first",
                        change__label(c, id).text);
}

/* The space of a member that is down is gone anyway, and a successor that is yet to be chosen may have any size. */
static bool breaks_reservations(const struct change *c, const struct view *v, const struct forecast_change *proposal)
{
    if (c->intent.force || !v->member.reachable || (proposal->join.id && !proposal->join.disk_bytes)) return false;
    return preview_broken_reservations(c->in->facts, proposal);
}

static enum step_result refuse_for_reservations(struct change *c, const struct forecast_change *proposal)
{
    const struct member_words name = change__label(c, proposal->leave);
    return change__refuse_for_reservations(c, name.text, preview_broken_reservations(c->in->facts, proposal));
}

enum step_result change__check_removal(struct change *c, const struct forecast_change *proposal)
{
    if (c->intent.force && !c->intent.dry_run) return STEP_DONE;
    const struct view v = look(c, proposal);
    if (is_in_doubt(c, &v)) return STEP_PENDING;
    if (c->intent.dry_run) change__show_forecast(c, proposal);
    uint64_t earlier = find_earlier_drain(c, &v, proposal);
    if (earlier && v.member.reachable) return refuse_second_drain(c, earlier);
    if (earlier && c->intent.dry_run)
        change__warn(c, "note: the removal of %s would be cancelled first, to keep its copy",
                     change__label(c, earlier).text);
    if (!can_finish(c, &v)) {
        bool is_last_storage = v.step == DRAIN_TOO_FEW && copies_storage_members(&v.status) == 1;
        if (!c->intent.force || is_last_storage) return refuse(c, &v);
        list_last_copies(c, &v);
    }
    if (c->intent.dry_run) list_unplaced_loss(c, &v);
    if (c->intent.dry_run && leaves_in_silence(c, &v))
        change__warn(
            c,
            "note: this preview has read no copy. The removal first scrubs the other members, and is refused if "
            "they need the data of %s",
            change__label(c, v.member.id).text);
    if (breaks_reservations(c, &v, proposal)) return refuse_for_reservations(c, proposal);
    if (c->intent.kind == CHANGE_CHECK_REPLACEABLE && is_inherited(c, &v) && !c->intent.with_stores)
        change__warn(c,
                     "warning: %s does not answer, and has the only copy of %s. `quorumfs join` replaces it only if it "
                     "is given that node's stores with --store",
                     change__label(c, v.member.id).text, sized(v.member.last_copy_bytes).text);
    return c->intent.dry_run ? STEP_LAST : STEP_DONE;
}

enum step_result change__plan_removal(struct change *c)
{
    uint64_t id = c->intent.leaves;
    if (!c->intent.dry_run) {
        c->removal.id = id;
        return STEP_DONE;
    }
    if (!change__member(c, id)) return refuse_unknown(c);
    if (majority_remains(c, id)) return change__check_removal(c, &(struct forecast_change){.leave = id});
    return refuse_minority(c, id);
}

/* ---- starting and stopping a drain ---- */

static void show_move(struct change *c, uint64_t bytes, uint64_t rate)
{
    change__progress(c, "moving data off node %" PRIu64 ": %s", c->removal.id, copies_progress(bytes, rate).text);
}

static enum step_result drain_was_set(struct change *c, int err, const char *text)
{
    const struct kv_op *op = &c->action.op;
    const char *why = err_text(err);
    if (!err) {
        c->removal.started_drain = op->flags != 0;
        if (c->removal.started_drain && c->removal.bytes) show_move(c, c->removal.bytes, 0);
        if (c->intent.kind == CHANGE_CANCEL_REMOVAL) change__result(c, op->ino, "stays a member, and keeps data again");
        return STEP_DONE;
    }
    if (err == -EACCES) why = "that needs the role admin";
    if (err == -EPERM) why = "no other storage member would remain";
    return change__fail(c, err == -ETIMEDOUT ? EXIT_UNREACHABLE : EXIT_FAILED, "cannot %s moving the data of %s: %s",
                        op->flags ? "start" : "stop", change__label(c, op->ino).text, why);
}

static enum step_result set_draining(struct change *c, uint64_t id, bool on)
{
    const struct change_action action = {.verb = CHANGE_SEND_OP, .op = kv_op_member_drain(id, on)};
    return change__request(c, action, drain_was_set);
}

static enum step_result earlier_drain_was_cancelled(struct change *c, int err, const char *text)
{
    if (err) return drain_was_set(c, err, text);
    change__warn(c, "note: the removal of %s was cancelled, because the cluster needs its copy without %s",
                 change__label(c, c->action.op.ino).text, change__label(c, c->removal.id).text);
    return STEP_PENDING;
}

/* A drain that relied on a dead member ends before that member is removed, so the number of copies never falls. A
 * removal that is already in the log cannot be cancelled. */
static enum step_result cancel_earlier_drain(struct change *c, uint64_t id)
{
    const struct change_action action = {.verb = CHANGE_SEND_OP, .op = kv_op_member_drain(id, false)};
    const struct node_facts *member = change__member(c, id);
    if (!member || member->decoded_seat == STATUS_SEAT_LEAVING || change__is_late(c)) return refuse_second_drain(c, id);
    return change__request(c, action, earlier_drain_was_cancelled);
}

enum step_result change__cancel_drain(struct change *c)
{
    if (!change__member(c, c->intent.leaves)) return refuse_unknown(c);
    if (is_draining(c, c->intent.leaves)) return set_draining(c, c->intent.leaves, false);
    change__result(c, c->intent.leaves, "is not being removed");
    return STEP_DONE;
}

enum step_result change__undo_drain(struct change *c)
{
    uint64_t id = c->removal.id;
    if (c->code == EXIT_FAILED && c->removal.started_drain) return set_draining(c, id, false);
    if (c->removal.started_drain || (id && is_draining(c, id)))
        change__warn(c,
                     "%s is still draining; repeat the command, or keep the node with `quorumfs member remove %" PRIu64
                     " --cancel`",
                     change__label(c, id).text, id);
    return STEP_DONE;
}

void change__announce_removal(struct change *c, const struct forecast_change *proposal)
{
    unsigned before = preview_forecast(c->in->facts, NULL).copies;
    const struct forecast after = preview_forecast(c->in->facts, proposal);
    if (after.copies && after.copies < before)
        change__warn(c, "warning: without %s, the cluster keeps %s of the data instead of %u",
                     change__label(c, proposal->leave).text, counted(after.copies, "copy", "copies").text, before);
    char *shortfall = preview_shortfall(c->in->facts, proposal);
    if (shortfall) change__warn(c, "warning: %s", shortfall);
    free(shortfall);
}

/* No data moves for a removal that the leader is going to refuse. `leave` has checked that, and may name an heir. */
static bool needs_drain(const struct change *c)
{
    if (!c->removal.id || c->removal.abandons) return false;
    return c->intent.kind == CHANGE_LEAVE || majority_remains(c, c->removal.id);
}

static enum step_result give_up(struct change *c, const struct view *v)
{
    if (!c->intent.force || v->step == DRAIN_TOO_FEW) return refuse(c, v);
    const bool loses = list_last_copies(c, v);
    change__warn(c, "warning: removing %s anyway, %s", change__label(c, v->member.id).text,
                 loses ? "which loses that data" : "which leaves some data with fewer copies");
    c->removal.abandons = true;
    return STEP_DONE;
}

/* A member that has just returned has copies that no drain covers, because their bands have already moved. */
static enum step_result await_reading(struct change *c, const struct view *v)
{
    const struct node_facts *n = change__member(c, v->member.id);
    if (c->intent.force || !n || !n->answered || n->stranger || !status_nonzero(n->status.unread_surplus))
        return STEP_DONE;
    if (change__waited(c) < READING_MS && !change__is_late(c)) return STEP_PENDING;
    return change__scrub_others(c, v->member.id);
}

enum step_result change__begin_drain(struct change *c)
{
    struct change_removal *r = &c->removal;
    if (!c->watch.goal) r->since = c->watch.goal = status_or(change__leader(c)->status.commit, 0);
    if (!needs_drain(c)) return STEP_DONE;
    const struct view v = look_at_drain(c);
    if (is_in_doubt(c, &v)) return STEP_PENDING;
    const struct forecast_change proposal = {.leave = r->id};
    uint64_t earlier = find_earlier_drain(c, &v, &proposal);
    if (earlier && v.member.reachable) return refuse_second_drain(c, earlier);
    if (earlier && (c->intent.force || can_finish(c, &v))) return cancel_earlier_drain(c, earlier);
    /* The other commands have checked this before they changed anything. */
    if (c->intent.kind == CHANGE_REMOVE && !r->announced && can_finish(c, &v) && breaks_reservations(c, &v, &proposal))
        return refuse_for_reservations(c, &proposal);
    if (!r->announced && (c->intent.force || can_finish(c, &v))) change__announce_removal(c, &proposal);
    if (!r->announced) list_unplaced_loss(c, &v);
    r->announced = true;
    if (!can_finish(c, &v)) return give_up(c, &v);
    /* A successor that has taken the member's address and stores can offer their data only after the removal. */
    r->abandons = is_inherited(c, &v) && r->makes_way;
    if (r->abandons)
        change__warn(c,
                     "note: %s had the only copy of %s; what is on the reused stores returns when this node has joined",
                     change__label(c, r->id).text, sized(v.member.last_copy_bytes).text);
    r->bytes = v.bytes;
    bool starts = v.step != DRAIN_DONE && !r->abandons && !only_waits(&v) && v.member.state != KV_MEMBER_DRAINING;
    /* A command that has no time left still starts the drain, and leaves the reading to its repetition. */
    enum step_result reading = starts && change__is_late(c) ? STEP_DONE : await_reading(c, &v);
    return starts && reading == STEP_DONE ? set_draining(c, r->id, true) : reading;
}

/* ---- waiting for the data ---- */

static enum step_result time_out(struct change *c, const struct view *v)
{
    static const char format[] = "cannot remove %s: %s %s; repeat the command later";
    uint64_t id = v->member.id;
    change__each_node(n, c)
    {
        if (only_waits(v) && n->is_member && n->answered && n->member.id != id && safety_is_catching_up(&n->status))
            return change__fail(c, EXIT_UNREACHABLE, format, change__label(c, id).text,
                                change__label(c, n->member.id).text, "is still fetching its file data");
    }
    if (v->lagging)
        return change__fail(c, EXIT_UNREACHABLE, format, change__label(c, id).text, change__label(c, v->lagging).text,
                            "has yet to store the newest writes");
    return change__fail(c, EXIT_UNREACHABLE, "%s still holds %s", change__label(c, id).text, sized(v->bytes).text);
}

static bool is_scanning(const struct node_facts *n)
{
    for (size_t i = 0; n && i < n->status.disks.n; i++)
        if (status_disk_is(&n->status.disks.v[i], LOG_DISK_SCANNING)) return true;
    return false;
}

static enum step_result await_offers(struct change *c, const struct view *v)
{
    if (is_scanning(change__member(c, c->intent.node))) c->watch.moved_at = c->now;
    if (change__track(c, v->member.last_copy_bytes) >= OFFERS_MS || change__is_late(c)) return give_up(c, v);
    change__extend_deadline(c);
    if (change__progress_is_due(c))
        change__progress(c, "looking for the last copies of node %" PRIu64 " on the reused stores: %s left",
                         v->member.id, sized(v->member.last_copy_bytes).text);
    return STEP_PENDING;
}

static enum step_result await_move(struct change *c, const struct view *v)
{
    struct change_watch *watch = &c->watch;
    bool is_waiting = v->lagging || only_waits(v); /* Its bytes then only follow the clients' changes. */
    if (v->bytes < watch->position && !is_waiting) change__extend_deadline(c);
    watch->position = v->bytes;
    if (!v->obstacle && !(c->intent.force && is_waiting)) watch->unhindered_at = c->now;
    if (c->now - watch->unhindered_at >= CHANGE_STUCK_MS) return give_up(c, v);
    if (watch->seen && v->member.state != KV_MEMBER_DRAINING) {
        c->removal.started_drain = false;
        return change__fail(c, EXIT_FAILED, "the removal of %s was cancelled", change__label(c, v->member.id).text);
    }
    watch->seen = v->member.state == KV_MEMBER_DRAINING;
    if (change__is_late(c)) return time_out(c, v);
    if (c->removal.started_drain && !watch->shown_at) watch->shown_at = watch->begun_at;
    if (change__progress_is_due(c)) show_move(c, v->bytes, v->status.move_rate);
    return STEP_PENDING;
}

/* Without bands, no confirmation has made the others read their copies. */
static bool has_full_copy(const struct change *c, const struct view *v)
{
    const struct node_facts *n = change__member(c, v->member.id);
    return !v->status.placing && v->member.held_bytes && n && (n->answered || v->member.reachable);
}

/* The verdict covers only the bands that count on the member, but its disks may also have replaced copies. */
static enum step_result read_remaining_copies(struct change *c, const struct view *v)
{
    const enum step_result read = change__scrub_others(c, v->member.id);
    if (read != STEP_DONE || !change__scrubs_left_damage(c)) return read;
    if (!v->member.last_copy_bytes && !v->status.bytes_by_copies[0]) return STEP_DONE;
    change__warn(c,
                 "note: the other members have damaged data, of which %s may have a good copy; `quorumfs scrub "
                 "--list-damaged` names the files",
                 change__label(c, v->member.id).text);
    return refuse_silent(c, v->member.id);
}

enum step_result change__await_drain(struct change *c)
{
    if (!needs_drain(c)) return STEP_DONE;
    const struct view v = look_at_drain(c);
    if (is_in_doubt(c, &v)) return STEP_PENDING;
    if (v.step == DRAIN_DONE && leaves_in_silence(c, &v)) return read_remaining_copies(c, &v);
    if (v.step == DRAIN_DONE) return has_full_copy(c, &v) ? change__scrub_others(c, v.member.id) : STEP_DONE;
    if (is_inherited(c, &v)) return await_offers(c, &v);
    return v.step == DRAIN_MOVE ? await_move(c, &v) : give_up(c, &v);
}

/* ---- the removal ---- */

/* The removed member may have been the only one whose address the command knows, so this is counted beforehand. */
static void count_remaining_voters(struct change *c)
{
    struct change_removal *r = &c->removal;
    unsigned voters = 0, running = 0;
    change__each_node(n, c)
    {
        if (!n->listed.votes || n->member.id == r->id) continue;
        voters++;
        running += !n->stranger && n->status.decoded.standing == STATUS_VOTER;
    }
    const char *how_to_enlarge = facts_joined(c->in->facts) && !facts_from_chart(c->in->facts)
                                     ? "Add a machine with `quorumfs token create` and `quorumfs join`."
                                     : "Add a voter with `quorumfs member add`.";
    r->warning[0] = 0;
    if (!voters || running > voters / 2 + 1) return;
    snprintf(r->warning, sizeof r->warning,
             "the cluster will not survive a failure: %u of %.32s running, and it needs %u. %s", running,
             counted(voters, "voter is", "voters are").text, voters / 2 + 1,
             running < voters ? "Start the other voters." : how_to_enlarge);
}

static enum step_result was_removed(struct change *c, int err, const char *text)
{
    struct change_removal *r = &c->removal;
    if (err == -ENOENT && r->was_member) err = 0; /* An earlier request has taken effect. */
    enum step_result result = change__conclude(c, err, text, "remove", "removed");
    if (result != STEP_DONE) return result;
    if (r->warning[0]) change__warn(c, "warning: %s", r->warning);
    *r = (struct change_removal){0};
    return STEP_DONE;
}

/* The leader cannot be relied on to refuse a removal whose drain was skipped, because the majority may return. */
static enum step_result check_drained(struct change *c)
{
    if (c->removal.abandons || needs_drain(c)) return change__await_drain(c);
    return look_at_drain(c).step == DRAIN_DONE ? STEP_DONE : refuse_minority(c, c->removal.id);
}

/* Each request rests on a new verdict, until the removal is in the log. */
enum step_result change__remove(struct change *c)
{
    struct change_removal *r = &c->removal;
    if (!r->id) return STEP_DONE;
    const struct node_facts *member = change__member(c, r->id);
    enum step_result drained = member && member->decoded_seat != STATUS_SEAT_LEAVING ? check_drained(c) : STEP_DONE;
    if (drained != STEP_DONE) return drained;
    /* With no time left to wait for the outcome, the command could not say whether the member has gone. */
    if (member && r->started_drain && !r->was_member && change__is_late(c))
        return change__fail(c, EXIT_UNREACHABLE, "the time ran out before %s could be removed",
                            change__label(c, r->id).text);
    r->was_member |= member != NULL;
    if (member && member->listed.votes && !c->intent.node) count_remaining_voters(c);
    return change__ask_leader(c, r->abandons ? KV_ADMIN_REMOVE_FORCED : KV_ADMIN_REMOVE, r->id, was_removed);
}
