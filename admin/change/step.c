/* step.c - the functions that the steps share. See step.h. */
#include "admin/change/step.h"

#include "admin/client/reports/diagnose.h"
#include "base/format.h"

#define OUTAGE_MS       10000u /* that a running command sits out even if it has no --timeout */
#define PROGRESS_MS     2000u
#define REMOVAL_WAIT_MS 3000u /* at the leader; the removal is then judged again */

/* ---- messages ---- */

__attribute__((format(printf, 3, 0))) static void say(struct change *c, enum change_tone tone, const char *format,
                                                      va_list args)
{
    struct buf text = {0};
    buf_vprintf(&text, format, args);
    c->output.say(c->output.arg, tone, 0, (const char *)text.p);
    buf_free(&text);
}

/* A failure while the change is being undone ends it, and keeps the first exit code. */
enum step_result change__fail_silently(struct change *c, int code)
{
    check(code != EXIT_OK);
    if (c->code) return STEP_LAST;
    c->code = code;
    return STEP_FAILED;
}

enum step_result change__fail(struct change *c, int code, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    say(c, CHANGE_PROBLEM, format, args);
    va_end(args);
    return change__fail_silently(c, code);
}

void change__warn(struct change *c, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    say(c, CHANGE_PROBLEM, format, args);
    va_end(args);
}

void change__progress(struct change *c, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    say(c, CHANGE_PROGRESS, format, args);
    va_end(args);
    c->watch.shown_at = c->now;
}

bool change__progress_is_due(struct change *c)
{
    return !c->watch.shown_at || c->now - c->watch.shown_at >= PROGRESS_MS;
}

void change__result(struct change *c, uint64_t node, const char *text)
{
    c->output.say(c->output.arg, CHANGE_RESULT, node, text);
}

void change__show_forecast(struct change *c, const struct forecast_change *proposal)
{
    if (c->output.show_forecast) c->output.show_forecast(c->output.arg, proposal);
}

enum step_result change__refuse_for_reservations(struct change *c, const char *part, uint64_t bytes)
{
    return change__fail(c, EXIT_FAILED,
                        "without %s, %s that programs have reserved with fallocate would not fit. Nothing was changed; "
                        "add space or delete files first. With --force, writes to the reserved ranges can fail",
                        part, sized(bytes).text);
}

/* ---- time ---- */

uint64_t change__track(struct change *c, uint64_t position)
{
    if (position != c->watch.position) c->watch.moved_at = c->now;
    c->watch.position = position;
    return c->now - c->watch.moved_at;
}

void change__extend_deadline(struct change *c)
{
    if (!c->intent.timeout_ms) c->deadline = c->now + ADMIN_TIMEOUT_MS;
}

/* ---- the members ---- */

const struct node_facts *change__find_member(const struct cluster_facts *f, uint64_t id)
{
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++)
        if (n->is_member && n->member.id == id) return n;
    return NULL;
}

const struct node_facts *change__member(const struct change *c, uint64_t id)
{
    return change__find_member(c->in->facts, id);
}

const struct node_facts *change__leader(const struct change *c)
{
    check(c->in->facts->leader >= 0);
    return &c->in->facts->nodes[c->in->facts->leader];
}

struct change_label {
    uint64_t id;
    struct member_words words;
};

void change__remember_labels(struct change *c)
{
    free(c->labels);
    struct change_label *label = c->labels = xcalloc(c->in->facts->n + 1, sizeof *c->labels);
    change__each_node(n, c)
    {
        if (n->member.id) *label++ = (struct change_label){n->member.id, change__label(c, n->member.id)};
    }
}

struct member_words change__label(const struct change *c, uint64_t id)
{
    for (const struct change_label *label = c->labels; !c->in && label && label->id; label++)
        if (label->id == id) return label->words;
    return member_label(c->in ? c->in->facts : NULL, id);
}

bool change__is_voter(const struct change *c, uint64_t id)
{
    const struct node_facts *n = change__member(c, id);
    return n && (n->decoded_seat == STATUS_SEAT_VOTER || n->decoded_seat == STATUS_SEAT_JOINING);
}

const struct node_facts *change__other_learner(const struct change *c, uint64_t own)
{
    change__each_node(n, c)
    {
        if (n->is_member && !n->listed.votes && n->member.id != own && status_nonzero(n->status.leader)) return n;
    }
    return NULL;
}

enum step_result change__await_leader(struct change *c)
{
    const struct cluster_facts *f = c->in->facts;
    if (f->leader >= 0) {
        c->leaderless_at = c->now;
        c->patient_until = c->now + OUTAGE_MS;
        return STEP_DONE;
    }
    bool may_return = admin_expects_leader(f, c->now, &c->leaderless_at) || c->now < c->patient_until;
    may_return |= c->in->patient && !diagnose_is_shut_out(f);
    if (may_return && !change__is_late(c)) return STEP_PENDING;
    if (c->output.explain_no_leader) c->output.explain_no_leader(c->output.arg);
    return change__fail_silently(c, EXIT_UNREACHABLE);
}

/* ---- actions ---- */

enum step_result change__request(struct change *c, struct change_action action, change_reply_fn *on_reply)
{
    check(action.verb != CHANGE_WAIT && !c->on_reply);
    check(!c->intent.dry_run || action.verb == CHANGE_CHECK_PATHS);
    c->action = action;
    c->on_reply = on_reply;
    return STEP_PENDING;
}

static enum step_result ran_locally(struct change *c, int code, const char *text) { return STEP_DONE; }

enum step_result change__run_locally(struct change *c, enum change_verb verb, const char *path)
{
    return change__request(c, (struct change_action){.verb = verb, .path = path}, ran_locally);
}

enum step_result change__ask_leader(struct change *c, enum kv_admin_what what, uint64_t id, change_reply_fn *on_reply)
{
    uint64_t longest = what == KV_ADMIN_REMOVE ? REMOVAL_WAIT_MS : KV_ADMIN_WAIT_MAX_MS;
    struct kv_admin_call call = {.what = what, .id = id};
    call.wait_ms = (uint32_t)min_u64(plan_minus(c->deadline, c->now), longest);
    memcpy(call.addr, change__leader(c)->member.addr, sizeof call.addr);
    if (what == KV_ADMIN_ADD) snprintf(call.member_addr, sizeof call.member_addr, "%s", c->intent.addr);
    return change__request(c, (struct change_action){.verb = CHANGE_SEND_ADMIN, .admin = call}, on_reply);
}

/* A node that replies gives a text. Without one, the connection has failed. */
enum step_result change__conclude(struct change *c, int err, const char *text, const char *verb, const char *done)
{
    const struct kv_admin_call *call = &c->action.admin;
    const char *why = text[0] ? text : err_text(err);
    if (err == 0 || err == -EALREADY) {
        change__result(c, call->id, err ? why : done);
        return STEP_DONE;
    }
    bool leader_is_gone = err == QE_NOT_LEADER || (err != QE_FRAME && !text[0]);
    bool is_early = err == -EAGAIN || err == -ETIMEDOUT || err == QE_BUSY;
    if ((leader_is_gone || (is_early && call->what == KV_ADMIN_REMOVE)) && !change__is_late(c)) return STEP_PENDING;
    return change__fail(c, leader_is_gone || is_early ? EXIT_UNREACHABLE : EXIT_FAILED,
                        "cannot %s node %" PRIu64 ": %s", verb, call->id, why);
}
