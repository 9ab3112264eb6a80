/* add.c - the steps that examine a node, add it as a learner, and give it a vote. */
#include "admin/change/step.h"

#include "admin/client/reports/catch_up.h"
#include "admin/client/reports/diagnose.h"
#include "admin/client/member_name.h"
#include "admin/client/node_advice.h"

#define SAME_SPACE_DIVISOR 100    /* The figures of equal disks differ by less than this part of their size. */
#define QUIET_MS           1000u  /* A shorter wait shows no progress. */
#define RECLAIM_MS         10000u /* A node that has just caught up may still be freeing space. */

/* ---- the candidate ---- */

static enum step_result refuse_silent(struct change *c, int err)
{
    uint64_t id = c->intent.node;
    const char *addr = c->intent.addr;
    const struct node_facts *leader = change__leader(c);
    if (identity_error(err) || err == QE_HOST)
        return change__fail(c, EXIT_UNREACHABLE, "cannot connect to node %" PRIu64 " at %s: %s", id, addr,
                            err_text(err));
    if (facts_from_chart(c->in->facts))
        return change__fail(c, EXIT_UNREACHABLE,
                            "node %" PRIu64
                            " does not answer at %s (%s). Give its Node the label quorumfs/member=%" PRIu64
                            ", and wait until its pod runs",
                            id, addr, err_text(err), id);
    if (facts_joined(c->in->facts))
        return change__fail(c, EXIT_UNREACHABLE,
                            "node %" PRIu64
                            " does not answer at %s (%s). To add a machine, run `quorumfs token create` "
                            "here and `quorumfs join` there",
                            id, addr, err_text(err));
    return change__fail(c, EXIT_UNREACHABLE,
                        "node %" PRIu64 " does not answer at %s (%s). Start it first:\n"
                        "  quorumfs node --id %" PRIu64 " --data DIR --listen %s --join %s%s",
                        id, addr, err_text(err), id, addr, leader->member.addr,
                        node_security_option(addr, status_nonzero(leader->status.tls_expires)));
}

enum step_result change__check_candidate(struct change *c)
{
    const struct status *node = c->in->node, *leader = &change__leader(c)->status;
    const char *addr = c->intent.addr;
    c->is_new = !change__member(c, c->intent.node);
    if (!c->is_new) return STEP_DONE;
    if (c->in->node_err) return refuse_silent(c, c->in->node_err);
    if (!status_equals(node->id, c->intent.node))
        return change__fail(c, EXIT_FAILED, "the node at %s is node %s, not node %" PRIu64, addr,
                            shown_number(node->id).text, c->intent.node);
    if (status_cluster_id(node) && status_cluster_id(node) != status_cluster_id(leader))
        return change__fail(
            c, EXIT_FAILED,
            "the node at %s belongs to another cluster (%s, this one is %s): if it survived a recovery, "
            "see `quorumfs recover --rejoin`; otherwise move its data directory aside and start it with "
            "a new one",
            addr, node->cluster, status_shown(leader->cluster));
    if (diagnose_is_outdated(node) || (node->format_supported && leader->format_level &&
                                       strverscmp(node->format_supported, leader->format_level) < 0))
        return change__fail(
            c, EXIT_FAILED,
            "the node at %s runs quorumfs %s, which cannot read the formats that this cluster uses; "
            "upgrade and restart it first (after `join --dir`, run `quorumfs down --dir DIR` and join again)",
            addr, status_shown(node->version));
    return STEP_DONE;
}

/* A node attaches the stores of a former member only once it has joined, so its capacity omits them until then. */
static void count_reused_stores(struct change *c, const struct status *node)
{
    for (size_t i = 1; i < node->disks.n; i++) {
        const struct status_disk *d = &node->disks.v[i];
        c->brings_stores |= d->used > 0;
        if (!status_disk_is(d, LOG_DISK_SCANNING) || !d->note) continue;
        c->proposal.join.capacity += d->used + d->free;
        c->proposal.join.disk_bytes += d->size;
    }
}

/* If the node does not reply, its size stays unknown. */
enum step_result change__measure_candidate(struct change *c)
{
    const struct change_intent *intent = &c->intent;
    const struct node_facts *member = change__member(c, intent->node);
    const struct status *node = member ? &member->status : c->in->node;
    if (!member && status_equals(node->capacity, 0) && change__waited(c) < CHANGE_REPORTS_MS) return STEP_PENDING;
    c->proposal = (struct forecast_change){.leave = intent->leaves,
                                           .promote[0] = intent->learner ? 0 : intent->node,
                                           .join = {.id = intent->node,
                                                    .witness = status_nonzero(node->witness),
                                                    .capacity = status_or(node->capacity, 0),
                                                    .disk_bytes = status_or(node->disk_total, 0)}};
    count_reused_stores(c, node);
    return STEP_DONE;
}

/* ---- its effect on the space ---- */

static bool enlarges_cluster(const struct change *c)
{
    return c->is_new && !c->intent.leaves && c->proposal.join.disk_bytes && change__leader(c)->status.copies;
}

static enum step_result copies_were_set(struct change *c, int err, const char *text)
{
    c->resets_copies = true;
    if (!err) return STEP_DONE;
    return change__fail(c, err == -ETIMEDOUT ? EXIT_UNREACHABLE : EXIT_FAILED, "cannot keep the number of copies: %s",
                        err_text(err));
}

/* A new member restores a copy that a removal has cost. If that would lower the space, this sets `auto` again, which
 * makes the leader record the present number. */
enum step_result change__keep_space(struct change *c)
{
    if (!enlarges_cluster(c)) return STEP_DONE;
    struct kv_copies settings = change__leader(c)->status.copies->settings;
    const struct forecast before = preview_forecast(c->in->facts, NULL);
    const struct forecast after = preview_forecast(c->in->facts, &c->proposal);
    bool adds_copy = settings.recorded && before.voters >= BUDGET_AUTO_VOTERS && after.copies > before.copies;
    bool costs_space =
        after.excess_bytes || after.avail_bytes + before.size_bytes / SAME_SPACE_DIVISOR < before.avail_bytes;
    if (!adds_copy || !costs_space) return STEP_DONE;
    settings.recorded = 0;
    if (kv_copies_effective(&settings, before.voters, before.storage_members) != before.copies) return STEP_DONE;
    change__warn(c,
                 "warning: the cluster stays at %s, because %u would lower the free space from %s to %s; "
                 "`quorumfs copies auto` raises the number if the data fits",
                 counted(before.copies, "copy", "copies").text, after.copies, sized(before.avail_bytes).text,
                 sized(after.avail_bytes).text);
    const struct change_action set = {.verb = CHANGE_SEND_OP, .op = kv_op_copies_set(&settings, KV_COPIES_SET_COPIES)};
    return change__request(c, set, copies_were_set);
}

enum step_result change__await_copies_record(struct change *c)
{
    const struct kv_copies_status *copies = change__leader(c)->status.copies;
    if (!c->resets_copies || (copies && copies->settings.recorded)) return STEP_DONE;
    return change__is_late(c) ? copies_were_set(c, -ETIMEDOUT, "") : STEP_PENDING;
}

static enum step_result check_further_copy(struct change *c)
{
    char *objection = preview_copies_objection(c->in->facts, &c->proposal);
    enum step_result result = objection ? change__fail(c, EXIT_FAILED, "%s", objection) : STEP_DONE;
    free(objection);
    return result;
}

/* While a member is off, writes get fewer copies, so the free space is no basis for a comparison. */
static struct forecast forecast_with_all_present(const struct change *c, const struct forecast_change *change)
{
    const struct safety_view view = copies_view(c->in->facts);
    struct forecast_input in;
    struct budget *b = &in.census.budget;
    safety_input(&view, &in);
    for (struct plan_member *m = b->members; m < b->members + b->nmembers; m++) {
        m->present = true;
        m->out = false;
    }
    return forecast_of(&in, change);
}

/* Once some member no longer keeps everything, each one sets space aside for the data that passes through its log. */
enum step_result change__check_size(struct change *c)
{
    if (!enlarges_cluster(c) || c->proposal.join.witness) return STEP_DONE;
    const struct kv_copies_status *copies = change__leader(c)->status.copies;
    const struct forecast before = forecast_with_all_present(c, NULL);
    const struct forecast after = forecast_with_all_present(c, &c->proposal);
    if (after.copies > before.copies) return copies->placing ? check_further_copy(c) : STEP_DONE;
    bool begins_reserve = before.copies >= BUDGET_AUTO_VOTERS && before.copies == before.storage_members;
    if (!copies->settings.recorded || !begins_reserve || !before.survives || after.avail_bytes >= before.avail_bytes)
        return STEP_DONE;
    return change__fail(c, EXIT_FAILED,
                        "node %" PRIu64 " is so small that it would lower the free space from %s to %s, and was not "
                        "added; give it a larger disk",
                        c->intent.node, sized(before.avail_bytes).text, sized(after.avail_bytes).text);
}

/* A node that only adds space is welcome even if the data still does not fit. */
static bool is_too_small(const struct change *c)
{
    const struct forecast before = preview_forecast(c->in->facts, NULL);
    const struct forecast after = preview_forecast(c->in->facts, &c->proposal);
    bool must_fit = c->intent.leaves || (after.copies > before.copies && c->intent.kind == CHANGE_JOIN);
    return (must_fit && after.too_small == c->intent.node) || (before.writes && !after.writes);
}

/* Once the cluster counts a learner's copies, it cannot simply take that learner back. A node that is too small is
 * therefore refused before it is added. */
enum step_result change__check_capacity(struct change *c)
{
    if (!c->is_new || !c->proposal.join.disk_bytes || c->brings_stores || c->intent.force) return STEP_DONE;
    if (safety_has_faulty_disk(c->in->node)) return STEP_DONE; /* Such a member limits no writes. */
    uint64_t needed = is_too_small(c) ? preview_space_needed(c->in->facts, &c->proposal, c->intent.node) : 0;
    if (!needed) return STEP_DONE;
    return change__fail(c, EXIT_FAILED,
                        "node %" PRIu64
                        " is too small for its part of the data, and was not added; add %s to node %" PRIu64
                        ", delete files, or lower `quorumfs copies`, and repeat the command",
                        c->intent.node, sized(needed).text, c->intent.node);
}

enum step_result change__check_successor(struct change *c)
{
    return c->intent.leaves ? change__check_capacity(c) : STEP_DONE;
}

/* ---- adding it ---- */

static enum step_result was_added(struct change *c, int err, const char *text)
{
    c->added = c->is_new && (!err || err == -EALREADY);
    return change__conclude(c, err, text, "add", "added as a learner");
}

/* The leader compares the address of an existing member, which `join` has done already. */
enum step_result change__add_learner(struct change *c)
{
    c->added = !c->is_new && c->intent.kind == CHANGE_JOIN; /* by an interrupted run */
    if (c->added) return STEP_DONE;
    return change__ask_leader(c, KV_ADMIN_ADD, c->intent.node, was_added);
}

static enum step_result was_taken_back(struct change *c, int err, const char *text)
{
    return change__conclude(c, err, text, "remove", "removed again");
}

/* A learner stays if the cluster has begun to count its copies. */
enum step_result change__undo_add(struct change *c)
{
    if (!c->added || c->code != EXIT_FAILED) return STEP_DONE;
    enum step_result ready = change__await_leader(c);
    if (ready != STEP_DONE) return ready;
    uint64_t id = c->intent.node;
    const struct node_facts *learner = change__member(c, id);
    const struct safety_view view = copies_view(c->in->facts);
    if (!learner || learner->listed.votes) return STEP_DONE;
    if (removal_judge(&view, &(struct forecast_change){.leave = id}, 0).step == DRAIN_DONE)
        return change__ask_leader(c, KV_ADMIN_REMOVE, id, was_taken_back);
    change__warn(c, "node %" PRIu64 " stays a learner; to give it up, run `quorumfs member remove %" PRIu64 "`", id,
                 id);
    return STEP_DONE;
}

/* ---- giving it a vote ---- */

/* A node that stays a learner needs its data now only if it replaces a member. */
enum step_result change__choose_own(struct change *c)
{
    const struct change_intent *intent = &c->intent;
    bool is_finished = intent->learner ? !change__member(c, intent->leaves) : change__is_voter(c, intent->node);
    c->newcomer = is_finished && intent->kind != CHANGE_PROMOTE ? 0 : intent->node;
    return STEP_DONE;
}

/* A node that restarts meanwhile is waited for too. When the time is up, the next step says what is missing. */
enum step_result change__await_data(struct change *c)
{
    const struct node_facts *n = change__member(c, c->newcomer);
    if (!n || n->listed.votes || change__is_late(c)) return STEP_DONE;
    if (!n->answered) return c->watch.seen ? STEP_PENDING : STEP_DONE;
    if (!catch_up_pending(n)) return STEP_DONE;
    c->watch.seen = true;
    if (change__track(c, catch_up_position(n)) == 0) change__extend_deadline(c);
    if (change__waited(c) < QUIET_MS || !change__progress_is_due(c)) return STEP_PENDING;
    char *text = catch_up_text(n);
    change__progress(c, "catching up: node %" PRIu64 " %s", n->member.id, text ? text : "is being rebuilt");
    free(text);
    return STEP_PENDING;
}

static enum step_result was_promoted(struct change *c, int err, const char *text)
{
    return change__conclude(c, err, text, "promote", "has caught up and votes");
}

/* Returns whether commits would come to depend on a full disk. Not even a removal could then undo the promotion. */
static bool would_block_commits(const struct cluster_facts *facts, const struct node_facts *learner)
{
    unsigned able = 0;
    if (!learner || learner->listed.votes || !shortage_is_full(&learner->status)) return false;
    for (const struct node_facts *n = facts->nodes; n < facts->nodes + facts->n; n++)
        able += n->listed.votes && n->answered && !shortage_is_full(&n->status);
    return able > facts->voters / 2 && able <= (facts->voters + 1) / 2;
}

/* A witness that died before its first report to the leader would count as a storage member. */
static bool may_be_unreported_witness(const struct change *c, const struct node_facts *learner)
{
    const struct kv_copies_status *copies = change__leader(c)->status.copies;
    if (!copies || !learner) return false;
    if (learner->answered ? !status_nonzero(learner->status.witness) : learner->listed.silent) return false;
    const struct kv_member_copies *known = kv_copies_member(copies, learner->member.id);
    return !known || !(known->witness || known->reachable);
}

enum step_result change__promote(struct change *c)
{
    if (!c->newcomer || c->intent.learner) return STEP_DONE;
    const struct node_facts *learner = change__member(c, c->newcomer);
    if (may_be_unreported_witness(c, learner) && change__waited(c) < CHANGE_REPORTS_MS) return STEP_PENDING;
    if (would_block_commits(c->in->facts, learner)) {
        if (change__waited(c) < RECLAIM_MS) return STEP_PENDING;
        return change__fail(c, EXIT_FAILED,
                            "node %" PRIu64 " has a full disk, and would stop all writes as a voter; free some space "
                            "there and repeat the command, or give it up with `quorumfs member remove %" PRIu64 "`",
                            c->newcomer, c->newcomer);
    }
    return change__ask_leader(c, KV_ADMIN_PROMOTE, c->newcomer, was_promoted);
}
