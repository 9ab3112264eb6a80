/* replace.c - the steps that connect the addition of one member with the removal of another. */
#include "admin/change/step.h"

#include <stdlib.h>

#include "admin/client/reports/catch_up.h"
#include "admin/client/reports/copies.h"
#include "admin/client/reports/zones.h"
#include "kv/proto/zone.h"

#define QUIET_MS 2000u /* A shorter repair shows no progress. */

/* Only `join` sees whether the new machine brings the stores with the last copies, and it checks that again. */
enum step_result change__check_replaceable(struct change *c)
{
    const struct forecast_change proposal = {.leave = c->intent.leaves, .join.id = REMOVAL_ANY_SUCCESSOR};
    c->brings_stores = true;
    return change__check_removal(c, &proposal);
}

/* The successor of a learner stays a learner. If the old member is gone, `join` knows its role from the token. */
enum step_result change__plan_replacement(struct change *c)
{
    struct change_intent *intent = &c->intent;
    const struct node_facts *old = change__member(c, intent->leaves), *own = change__member(c, intent->node);
    if (intent->kind == CHANGE_FINISH_JOIN) {
        if (old) intent->learner = !old->listed.votes;
        return STEP_DONE;
    }
    if (intent->learner && change__is_voter(c, intent->leaves))
        return change__fail(c, EXIT_USAGE,
                            "node %" PRIu64 " is a voter; --learner applies only when replacing a learner",
                            intent->leaves);
    if (intent->leaves == intent->node)
        return change__fail(c, EXIT_FAILED,
                            "the new member needs another number than %" PRIu64 ". A node that lost its disk needs no "
                            "replacement: start it again and it is rebuilt",
                            intent->leaves);
    if (!old && !own)
        return change__fail(c, EXIT_FAILED, "there is no node %" PRIu64 " in the cluster", intent->leaves);
    intent->learner |= old ? !old->listed.votes : !own->listed.votes;
    return STEP_DONE;
}

enum step_result change__check_replacement(struct change *c)
{
    bool is_checked_later = c->intent.kind == CHANGE_JOIN && !c->is_new;
    return !c->intent.leaves || is_checked_later ? STEP_DONE : change__check_removal(c, &c->proposal);
}

enum step_result change__announce_replacement(struct change *c)
{
    if (c->proposal.join.witness) change__announce_removal(c, &c->proposal);
    return STEP_DONE;
}

static enum step_result zone_was_set(struct change *c, int err, const char *text)
{
    if (!err) change__result(c, c->intent.node, ZONES_INHERITED);
    if (!err || !change__is_late(c)) return err ? STEP_PENDING : STEP_DONE;
    return change__fail(c, err == -ETIMEDOUT ? EXIT_UNREACHABLE : EXIT_FAILED,
                        "cannot set the zone of node %" PRIu64 ": %s", c->intent.node, err_text(err));
}

enum step_result change__inherit_zone(struct change *c)
{
    const char *zone = zones_name(c->in->facts, c->intent.leaves);
    if (!zones_is_inherited(c->in->facts, c->intent.node, zone)) return STEP_DONE;
    const struct change_action set = {.verb = CHANGE_SEND_OP, .op = kv_op_member_zone(c->intent.node, zone)};
    return change__request(c, set, zone_was_set);
}

enum step_result change__choose_predecessor(struct change *c)
{
    const struct change_intent *intent = &c->intent;
    const struct node_facts *own = change__member(c, intent->node);
    if (!own) return change__check_still_member(c);
    c->added = false;
    if (!change__member(c, intent->leaves)) {
        if (intent->kind != CHANGE_REPLACE) return STEP_DONE;
        change__result(c, intent->leaves, "is no longer a member");
        if (!own->listed.votes)
            change__result(c, intent->node, "stays a learner; `quorumfs member promote` gives it a vote");
        return STEP_DONE;
    }
    if (!own->listed.votes && own->answered && catch_up_pending(own))
        return change__fail(c, EXIT_UNREACHABLE, "%s does not have all data yet, so %s stays; repeat the command",
                            change__label(c, intent->node).text, change__label(c, intent->leaves).text);
    c->removal = (struct change_removal){.id = intent->leaves, .announced = true};
    return STEP_DONE;
}

static void warn_of_missing_copies(struct change *c, const struct kv_copies_status *s)
{
    const struct status *leader = &change__leader(c)->status;
    uint64_t unreadable = s->bytes_by_copies[0];
    char *shortfall = copies_shortfall(leader);
    if (s->short_bytes > unreadable) change__warn(c, "warning: %s; see `quorumfs status`", shortfall);
    free(shortfall);
    if (unreadable && c->brings_stores)
        change__warn(c,
                     "warning: %s of file data has %s. If %s had other stores, name all of them with "
                     "--store, and repeat the command. Otherwise see `quorumfs status`",
                     sized(unreadable).text, copies_remains(leader), change__label(c, c->intent.leaves).text);
}

/* The replacement itself has succeeded, so a repair that cannot finish is only a warning. */
enum step_result change__await_repair(struct change *c)
{
    const struct kv_copies_status *s = change__leader(c)->status.copies;
    struct change_watch *watch = &c->watch;
    if (!s || !s->placing) return STEP_DONE;
    uint64_t left = s->short_bytes - (c->brings_stores ? 0 : s->bytes_by_copies[0]);
    if (!left) return STEP_DONE;
    if (left < watch->position || (s->moving_bytes && !s->stuck)) watch->unhindered_at = c->now;
    watch->position = left;
    change__extend_deadline(c);
    if (c->now - watch->unhindered_at >= CHANGE_STUCK_MS || change__is_late(c)) {
        warn_of_missing_copies(c, s);
        return STEP_DONE;
    }
    if (change__waited(c) >= QUIET_MS && change__progress_is_due(c))
        change__progress(c, "restoring copies: %s", copies_progress(left, s->move_rate).text);
    return STEP_PENDING;
}
