/* operator.c - the operator's commands. None is forced, and the product's own functions decide what they may do. */
#include "tests/sim/laws/laws.h"

#define CALL_MS 3000u

/* ---- join, leave, replace and cancel ---- */

static struct clock *operator_clock(const struct laws *w) { return sim_clock(w->cluster->world, SIM_CLIENT_PROC); }

static void administered(struct kv_admin_call *call, int err, struct slice text)
{
    struct laws *w = call->arg;
    w->change.busy = false;
    if (err) sim_say(w->cluster, "laws: the leader replies: %.*s", (int)text.n, text.n ? (const char *)text.p : "");
}

static void administer(struct laws *w, enum kv_admin_what what, const struct laws_machine *m)
{
    struct kv_admin_call *call = &w->change.admin;
    *call = (struct kv_admin_call){.what = what, .id = laws_id(m), .wait_ms = CALL_MS, .done = administered, .arg = w};
    call->deadline = clock_now(operator_clock(w)) + NS_PER_MS * 2 * CALL_MS;
    snprintf(call->addr, sizeof call->addr, "%s", w->view.leader->addr);
    snprintf(call->member_addr, sizeof call->member_addr, "%s", m->server->addr);
    w->change.busy = true;
    kv_admin(sim_net_door(w->cluster->net, SIM_CLIENT_PROC), operator_clock(w), call);
}

static void drain_was_set(struct kv_call *call, const struct kv_reply *reply)
{
    struct laws_change *change = call->arg;
    change->busy = false;
    if (change->phase == CHANGE_CANCEL && reply->status != -ETIMEDOUT) *change = (struct laws_change){0};
}

static void set_draining(struct laws *w, bool on)
{
    struct laws_change *change = &w->change;
    change->call = (struct kv_call){.op = kv_op_member_drain(laws_id(change->leaves), on),
                                    .deadline = clock_now(operator_clock(w)) + CALL_MS * NS_PER_MS,
                                    .done = drain_was_set,
                                    .arg = change};
    change->busy = true;
    kv_call(w->client, &change->call);
}

static void continue_removal(struct laws *w)
{
    struct laws_machine *m = w->change.leaves;
    if (!w->change.since) w->change.since = status_or(w->view.leader->commit, 0);
    enum drain_step step =
        removal_judge(&w->view, &(struct forecast_change){.leave = laws_id(m)}, w->change.since).step;
    if (!laws_serves(m)) m->absent_in_removal = true;
    if (step == DRAIN_DONE)
        administer(w, KV_ADMIN_REMOVE, m);
    else if (step != DRAIN_MOVE)
        w->change.cancel_at = 0;
    else if (kv_copies_member(laws_copies(w), laws_id(m))->state != KV_MEMBER_DRAINING)
        set_draining(w, true);
}

static void advance_phase(struct laws *w)
{
    struct laws_change *c = &w->change;
    if (c->phase == CHANGE_ADD && (!c->joins || c->joins->member)) c->phase = CHANGE_PROMOTE;
    if (c->phase == CHANGE_PROMOTE && (!c->joins || c->joins->voter)) c->phase = CHANGE_DRAIN;
    if (c->phase == CHANGE_DRAIN && (!c->leaves || !c->leaves->member)) *c = (struct laws_change){0};
    if (c->phase == CHANGE_DRAIN && laws_now(w) >= c->cancel_at) {
        sim_say(w->cluster, "laws: the removal is cancelled");
        c->phase = CHANGE_CANCEL;
    }
}

void laws_continue_change(struct laws *w)
{
    struct laws_change *c = &w->change;
    if (c->busy) return;
    advance_phase(w);
    if (c->phase == CHANGE_NONE) return;
    laws_survey(w);
    if (!laws_copies(w)) return;
    if (c->phase == CHANGE_ADD) administer(w, KV_ADMIN_ADD, c->joins);
    if (c->phase == CHANGE_PROMOTE) administer(w, KV_ADMIN_PROMOTE, c->joins);
    if (c->phase == CHANGE_DRAIN) continue_removal(w);
    if (c->phase == CHANGE_CANCEL) set_draining(w, false);
}

static struct laws_machine *unused_machine(struct laws *w)
{
    laws_each_machine(m, w)
    {
        if (!m->used) return m;
    }
    return NULL;
}

void laws_begin_change(struct laws *w, struct laws_machine *joins, struct laws_machine *leaves, uint64_t patience_ms)
{
    w->change = (struct laws_change){CHANGE_ADD, joins, leaves, .cancel_at = laws_now(w) + patience_ms};
    if (joins) laws_provision(w, joins, leaves ? leaves->server->witness : prng_chance(&w->rng, 20));
    if (!leaves) return;
    sim_say(w->cluster, "laws: server %u %s", laws_id(leaves), joins ? "is being replaced" : "is leaving");
    leaves->removal_begun_at = laws_now(w);
    leaves->absent_in_removal = false;
    laws_note_surplus(w, leaves);
}

static void begin_change(struct laws *w, struct laws_machine *joins, struct laws_machine *leaves)
{
    if (w->change.phase != CHANGE_NONE) return;
    laws_begin_change(w, joins, leaves, prng_chance(&w->rng, 20) ? prng_below(&w->rng, CALL_MS) : LAWS_PATIENCE_MS);
}

static void join(struct laws *w) { begin_change(w, unused_machine(w), NULL); }

static void leave(struct laws *w)
{
    if (w->view.nmembers > 2) begin_change(w, NULL, laws_any_member(w));
}

static void replace(struct laws *w)
{
    if (unused_machine(w)) begin_change(w, unused_machine(w), laws_any_member(w));
}

/* ---- disks and settings ---- */

static void add_store(struct laws *w)
{
    struct laws_machine *m = laws_any_member(w);
    if (m->server->witness || (m->server->stores && m->server->stores->n == SIM_STORES_MAX)) return;
    sim_say(w->cluster, "laws: server %u gets another store", laws_id(m));
    laws_switch_off(w, m);
    sim_server_add_store(m->server, 3 * LAWS_WRITTEN_MAX);
    laws_switch_on(w, m);
}

static void retire_store(struct laws *w)
{
    struct laws_machine *m = laws_any_member(w);
    struct sim_stores *stores = m->server->stores;
    if (!stores || stores->n < 2 || m->half_broken) return;
    sim_say(w->cluster, "laws: server %u retires its first store", laws_id(m));
    sim_store_touch(&stores->places[0], LOG_STORE_RETIRE);
}

void laws_set_copies(struct laws *w)
{
    static const uint32_t choices[] = {KV_COPIES_AUTO, KV_COPIES_AUTO, KV_COPIES_ALL, 1, 2, 2, 2, 3};
    struct kv_copies settings = {.copies = choices[prng_below(&w->rng, sizeof choices / sizeof *choices)]};
    settings.min = settings.copies != 1 && prng_chance(&w->rng, 15) ? 2 : 1;
    settings.out_after_s = (uint32_t)prng_between(&w->rng, 10, 40);
    sim_say(w->cluster, "laws: copies %u, min %u, repair after %u s", settings.copies, settings.min,
            settings.out_after_s);
    int err = laws_call(w, kv_op_copies_set(&settings, KV_COPIES_SET_ALL));
    /* An accepted lower number applies even if no status can be fetched afterwards. */
    if (!err && settings.copies != KV_COPIES_AUTO && settings.copies < w->last_target)
        w->target_seen_until[settings.copies] = laws_now(w) + LAWS_NOTICE_MS;
    laws_survey(w);
}

void laws_scrub(struct laws *w)
{
    sim_say(w->cluster, "laws: scrub");
    laws_sleep(w, 1);
    laws_each_machine(m, w)
    {
        if (!laws_serves(m)) continue;
        laws_each_file(f, w) laws_copy_on(f, m)->counted = laws_is_counted(w, f, m);
        m->scrub_begun_at = laws_now(w);
        m->scrub_pass = node_scrub(m->server->node, 0);
    }
}

void laws_operate(struct laws *w)
{
    static void (*const commands[])(struct laws *) = {
        join, leave, replace, replace, add_store, retire_store, laws_set_copies, laws_set_copies, laws_scrub};
    commands[prng_below(&w->rng, sizeof commands / sizeof *commands)](w);
    w->disturbed_at = laws_now(w);
}
