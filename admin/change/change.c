/* change.c - runs the steps of a procedure. See change.h and step.h. */
#include "admin/change/step.h"

#include "base/format.h"

static void go_to(struct change *c, change_step_fn *const *step)
{
    c->step = *step ? step : NULL;
    c->watch =
        (struct change_watch){.begun_at = c->now, .moved_at = c->now, .unhindered_at = c->now, .contact_at = c->now};
    c->removal.trusted_at = c->now;
    if (!change__is_late(c)) change__extend_deadline(c);
}

static void advance(struct change *c, enum step_result result)
{
    if (result == STEP_DONE) go_to(c, c->step + 1);
    if (result == STEP_FAILED) go_to(c, change__procedure(&c->intent).undo);
    if (result == STEP_LAST) c->step = NULL;
}

/* A change of disks needs no leader, because the cluster may be waiting for that disk. A step that undoes something
 * finds out by itself whether it needs one. */
static enum step_result run_step(struct change *c)
{
    enum step_result ready = STEP_DONE;
    if (!c->code) ready = c->intent.kind == CHANGE_DISKS ? change__await_node(c) : change__await_leader(c);
    return ready == STEP_DONE ? (*c->step)(c) : ready;
}

struct change *change_new(const struct change_intent *intent, const struct change_output *output, uint64_t now_ms)
{
    struct change *c = xcalloc(1, sizeof *c);
    *c = (struct change){.intent = *intent, .output = *output, .now = now_ms, .leaderless_at = now_ms};
    c->deadline = now_ms + (intent->timeout_ms ? intent->timeout_ms : ADMIN_TIMEOUT_MS);
    go_to(c, change__procedure(intent).steps);
    return c;
}

void change_free(struct change *c)
{
    if (!c) return;
    free(c->scrubs);
    free(c->labels);
    free(c);
}

const char *change_node_to_ask(const struct change *c, const struct cluster_facts *facts)
{
    return c->intent.kind == CHANGE_DISKS || !change__find_member(facts, c->intent.node) ? c->intent.addr : NULL;
}

struct change_action change_step(struct change *c, const struct change_input *in)
{
    check(c->step && !c->on_reply && in->now_ms >= c->now);
    c->in = in;
    c->now = in->now_ms;
    c->action = (struct change_action){.verb = CHANGE_WAIT};
    for (enum step_result result = STEP_DONE; c->step && result != STEP_PENDING;) {
        result = run_step(c);
        check(result == STEP_PENDING || !c->on_reply);
        advance(c, result);
    }
    if (c->on_reply) change__remember_labels(c);
    c->in = NULL;
    return c->action;
}

void change_report(struct change *c, int outcome, struct slice text, uint64_t now_ms)
{
    change_reply_fn *on_reply = c->on_reply;
    check(on_reply && now_ms >= c->now);
    bool is_local = c->action.verb != CHANGE_SEND_ADMIN && c->action.verb != CHANGE_SEND_OP;
    char *reason = str_printf("%.*s", (int)text.n, text.n ? (const char *)text.p : "");
    c->on_reply = NULL;
    c->now = c->leaderless_at = now_ms;
    if (is_local) change__extend_deadline(c);
    advance(c, is_local && outcome ? change__fail_silently(c, outcome) : on_reply(c, outcome, reason));
    free(reason);
}

bool change_has_ended(const struct change *c) { return !c->step; }

int change_exit_code(const struct change *c)
{
    check(change_has_ended(c));
    return c->code;
}
