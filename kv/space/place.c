/* place.c - see place.h.
 *
 * This file connects three parts: place_view.h collects what the members report, place_plan.h decides, and budget.h
 * calculates the space. It has two activities.
 *
 * Every node runs kv__place_tick() once a second. That counts how long each member has been silent, and tells the Raft
 * node how many copies to keep, because each node decides by itself when to drop one.
 *
 * Only the leader runs rounds, in run_round():
 *
 *   1. survey() updates the view, and calculates the balance of space.
 *   2. The round ends there if operations of the previous one are still in flight, so that no decision is made twice.
 *   3. mark_members() proposes what has changed about the members, such as that one has been silent for too long.
 *   4. plan_decide() chooses the operations on bands, and propose_action() sends each through the log.
 *
 * A survey visits every band, which is too slow for each write. Admission therefore uses the balance of the last
 * survey, less the bytes that have been added since. */
#include "kv/space/place.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/format.h"
#include "kv/space/absence.h"
#include "kv/space/pace.h"
#include "kv/space/place_view.h"
#include "kv/store/space/copies.h"
#include "kv/store/query.h"
#include "raft/reread.h"

#define PAUSE_NS          (20 * NS_PER_MS) /* between two rounds, */
#define PAUSE_PER_BAND_NS 4000u            /* and this much more for each band */
#define OWN_WAIT_NS       (2 * NS_PER_S)   /* for the leader's log, if another member could lead */
#define PRESSED_NS        (250 * NS_PER_MS)
#define HOLD_NS           (100 * NS_PER_MS)
#define WARN_NS           (60 * NS_PER_S)
enum { IDLE_TICKS = 3, RATE_TICKS = 60, ABANDONED_TICKS = 120, NEEDED_TICKS = 12, MOVED_TICKS = 3 };
enum { SILENCE_STEPS = 32, SILENCE_STEP_MIN_S = 10, SILENCE_STEP_MAX_S = 600 };

struct kv__place {
    struct kv__place_env env;
    bool leading, has_leader;
    bool is_draining; /* this node */
    struct place_view *view;
    struct timer timer;
    bool armed;
    uint64_t round_at;
    uint64_t held_until;    /* A removal waits for the operations in flight, so no more are proposed. */
    uint32_t in_flight;     /* operations of the last round */
    uint64_t members_index; /* of the configuration in the last round */
    bool expects_change;    /* of the settings or of a drain */

    /* From the last survey. */
    bool surveyed;
    struct budget_balance balance;
    struct budget_balance lasting; /* the same if the members that are expected back were there */
    uint64_t without_residents;    /* see budget_available_without_residents() */
    bool lacks_sizes;              /* Nothing is known about the space of some voter. */
    uint64_t added_bytes;          /* since then */
    bool has_deaths;               /* likewise */
    uint64_t cut_bytes, transit_bytes;
    uint64_t paced[RAFT_PEERS_MAX];
    uint32_t npaced;

    uint64_t recent_bytes; /* of new data, less what has died; each tick halves it */
    struct pace pace;
    uint64_t pressed_until;
    uint32_t idle_ticks, moving_ticks;
    uint64_t warned_at;
};

static struct node *node_of(const struct kv__place *pl) { return *pl->env.node; }

/* ---- rounds ---- */

static struct budget_balance balance_of(const struct kv__place *pl, const struct budget *b)
{
    struct budget_balance balance = budget_balance(b);
    if (!pl->view->only_witnesses) return balance;
    balance.bounded = true;
    balance.available = 0;
    return balance;
}

/* Returns whether copies are on their way, or were in the last rounds. A round can come between two moves. */
static bool moves_copies(const struct kv__place *pl, const struct plan *p)
{
    plan_for_each(m, p->fetching & p->budget.reachable & ~p->budget.stalled & ~budget_cramped(&p->budget))
    {
        if (p->incoming[m]) pl->view->moved_ticks = MOVED_TICKS;
    }
    return pl->view->moved_ticks;
}

/* No snapshot is deleted for space that is going to come back by itself. */
static void foresee(struct kv__place *pl, const struct plan *p)
{
    const struct budget *b = &p->budget;
    const struct place_member *seen = pl->view->members;
    struct budget expected = *b;
    plan_ignore_recoding(p, &expected);
    pl->lacks_sizes = !absence_ignore(&expected, seen, pl->env.store->map);
    pl->lasting = balance_of(pl, &expected);
    const struct budget_balance unmoved = pl->lasting;
    if (!pl->view->only_witnesses)
        budget_look_ahead(&pl->lasting, &expected, moves_copies(pl, p) || absence_moves_data(b, seen));
    const bool frees_space = plan_frees_space(p) || budget_is_better(&pl->lasting, &unmoved);
    pl->balance.rearranging = frees_space && !(b->eligible & ~b->reachable);
    pl->balance.keeps_snapshots = frees_space || pl->view->only_witnesses || absence_keeps_snapshots(b, seen);
    pl->without_residents = pl->view->only_witnesses ? 0 : budget_available_without_residents(b);
}

static void survey(struct kv__place *pl, struct plan *p)
{
    struct plan_input *in = &pl->view->input;
    place_view_update(pl->view, &pl->env);
    in->cut = NULL;
    plan_survey(p, in);
    pl->balance = balance_of(pl, &p->budget);
    foresee(pl, p);
    plan_for_each(m, p->fetching) pl->view->members[m].fetching = true;
    pl->surveyed = true;
    /* A leader that is being removed no longer counts, and those that remain may still be marked as out. */
    bool is_leaving = pl->leading && !budget_find(&p->budget, pl->env.config->node.id);
    pl->balance.provisional = pl->view->awaits_reports || is_leaving;
    pl->added_bytes = 0;
    pl->has_deaths = false;
    pl->cut_bytes = p->budget.cut_bytes;
    pl->npaced = 0;
    plan_for_each(m, budget_paced(&p->budget)) pl->paced[pl->npaced++] = in->members[m].id;
    uint64_t transit = p->budget.open_bytes;
    plan_for_each(m, p->budget.all) transit += p->budget.transit[m];
    if (transit < pl->transit_bytes) pace_note_progress(&pl->pace);
    pl->transit_bytes = transit;
}

static void describe(struct kv__place *pl, struct kv_copies_status *out)
{
    struct plan plan;
    survey(pl, &plan);
    plan_decide(&plan);
    plan_describe(&plan, out);
    out->move_rate = out->moving_bytes && !out->stuck ? pl->view->moved_bytes / max_u64(pl->moving_ticks, 1) : 0;
}

static void propose(struct kv__place *pl, struct kv_op op)
{
    pl->in_flight++;
    pl->env.propose(pl->env.arg, &op);
}

static void mark_member(struct kv__place *pl, const struct plan *p, unsigned m)
{
    const struct place_member *seen = &pl->view->members[m];
    uint64_t id = seen->id;
    unsigned flags = kv__member_flags(pl->env.store->map, id) & ~(unsigned)MEMBER_DRAINING;
    bool is_overdue = p->budget.placing && seen->silent_ticks >= p->in->settings.out_after_s;
    bool out = !seen->reachable && (flags & MEMBER_OUT || is_overdue);
    unsigned wanted = (p->budget.witnesses & plan_one(m) ? MEMBER_WITNESS : 0) | (out ? MEMBER_OUT : 0);
    if (wanted & ~flags & MEMBER_OUT)
        trace_warn(pl->env.config->trace,
                   "node %" PRIu64 " has been silent for %" PRIu32 " s; copying its data to other members", id,
                   seen->silent_ticks);
    if (flags & ~wanted & MEMBER_OUT)
        trace_info(pl->env.config->trace, "node %" PRIu64 " is back and takes data again", id);
    if (wanted != flags) propose(pl, kv__op_member_mark(id, MEMBER_WITNESS | MEMBER_OUT, wanted));
}

/* A process that has never heard from the member continues the count of earlier leaders. */
static void record_silence(struct kv__place *pl, const struct plan *p, unsigned m)
{
    struct place_member *seen = &pl->view->members[m];
    uint32_t recorded = kv__member_silence(pl->env.store->map, seen->id);
    uint64_t step =
        min_u64(max_u64(p->in->settings.out_after_s / SILENCE_STEPS, SILENCE_STEP_MIN_S), SILENCE_STEP_MAX_S);
    if (p->budget.present & plan_one(m) && !seen->reachable) return;
    if (!seen->has_reported && seen->silent_ticks < recorded) seen->silent_ticks = recorded;
    bool is_due = p->budget.placing && !(p->budget.out & plan_one(m)) && seen->silent_ticks >= recorded + step;
    if (is_due || (recorded && seen->reachable)) propose(pl, kv__op_member_silent(seen->id, seen->silent_ticks));
}

static void record_space(struct kv__place *pl, const struct plan *p, unsigned m)
{
    const struct plan_member *member = &p->budget.members[m];
    const struct kv__store *st = pl->env.store;
    if (absence_needs_record(&p->budget, pl->view->members, m, st->map))
        propose(pl, kv__op_member_space(member->id, (struct member_space){member->capacity, member->disk_bytes}));
}

static void end_abandoned_drain(struct kv__place *pl, struct place_member *member)
{
    if (member->drained_ticks < ABANDONED_TICKS && member->needed_ticks < NEEDED_TICKS) return;
    trace_warn(pl->env.config->trace, "node %" PRIu64 " %s; it keeps data again", member->id,
               member->needed_ticks ? "was being drained, but the others cannot hold all copies"
                                    : "was drained but not removed");
    member->drained_ticks = member->needed_ticks = 0;
    propose(pl, kv__op_member_mark(member->id, MEMBER_DRAINING, 0));
}

static void mark_members(struct kv__place *pl, const struct plan *p)
{
    plan_for_each(m, p->budget.all) record_silence(pl, p, m);
    plan_for_each(m, p->budget.all) record_space(pl, p, m);
    plan_for_each(m, p->budget.all) mark_member(pl, p, m);
    plan_for_each(m, p->budget.all) end_abandoned_drain(pl, &pl->view->members[m]);
    for (uint64_t id = 0; (id = kv__member_flagged_after(pl->env.store->map, id));)
        if (place_view_find(pl->view, id) < 0) propose(pl, kv__op_member_mark(id, MEMBER_FLAGS_ALL, 0));
}

static bool auto_is_unrecorded(const struct kv__place *pl, const struct budget *b)
{
    return budget_auto_copies(b) != b->settings.recorded;
}

/* A member that has not reported yet may be a witness. */
static void record_auto_copies(struct kv__place *pl, const struct budget *b)
{
    if (auto_is_unrecorded(pl, b) && !pl->view->awaits_reports)
        propose(pl, kv__op_copies_record(budget_auto_copies(b)));
}

/* A replacement changes the number of voters twice, so the choice waits until no member is away or being removed. */
static void record_volume_parities(struct kv__place *pl, const struct budget *b)
{
    const unsigned chosen_for = kv__parity_choice(pl->env.store->map).voters, voters = plan_count(b->voters);
    const bool is_settled = b->reachable == b->all && b->eligible == (b->all & ~b->witnesses);
    if (!budget_mixes(b) || chosen_for == voters || !voters) return;
    if (pl->view->awaits_reports || (chosen_for && chosen_for != KV__PARITY_UNCHOSEN && !is_settled)) return;
    propose(pl, kv__op_parity_record((uint8_t)voters, (uint8_t)budget_volume_parities(b)));
}

static void record_waiver(struct kv__place *pl, const struct plan *p)
{
    const bool waives = budget_should_waive(&p->budget, p->in->reserved_bytes);
    if (pl->env.store->level >= LEVEL_0_15 && !pl->view->awaits_reports && waives == p->budget.may_reserve)
        propose(pl, kv__op_reserve_record(waives));
}

static void propose_action(struct kv__place *pl, const struct plan *p, const struct plan_action *action)
{
    struct band_members holders = {0};
    plan_for_each(m, action->holders) band_add(&holders, p->in->members[m].id);
    struct kv_op op = (action->mixed ? kv_op_band_mix : kv_op_band_code)(action->first, action->last, &holders,
                                                                         action->k, pl->env.store->local.applied);
    op.len = action->model;
    propose(pl, holders.n ? op : kv_op_band_delete(action->last));
}

static uint64_t find_cut(void *store, uint64_t first, uint64_t max_bytes, uint64_t *bytes)
{
    return kv__bands_cut(store, first, max_bytes, bytes);
}

/* A witness waits for the data of its thin entries to settle, and a trickle of small writes must not prevent that. */
static bool is_idle(const struct kv__place *pl)
{
    const struct plan_input *in = &pl->view->input;
    for (unsigned m = 0; m < in->nmembers; m++)
        if (plan_omits(&in->members[m], in->open_first) && pl->view->members[m].omitted_ticks >= IDLE_TICKS)
            return true;
    return pl->idle_ticks >= IDLE_TICKS;
}

static void run_round(struct timer *timer)
{
    struct kv__place *pl = timer->arg;
    struct plan_input *in = &pl->view->input;
    struct plan plan;
    pl->armed = false;
    if (!pl->leading) return;
    pl->round_at = clock_now(pl->env.clock);
    survey(pl, &plan);
    if (pl->in_flight || pl->round_at < pl->held_until || !node_formats(node_of(pl)).caught_up) return;
    pl->members_index = node_members_index(node_of(pl));
    in->cut = pl->env.config->manual_bands ? NULL : find_cut;
    in->arg = pl->env.store;
    in->open_idle = is_idle(pl);
    in->pressed = pl->round_at < pl->pressed_until;
    mark_members(pl, &plan);
    record_auto_copies(pl, &plan.budget);
    record_volume_parities(pl, &plan.budget);
    record_waiver(pl, &plan);
    if (!pl->env.config->manual_bands) plan_decide(&plan);
    for (uint32_t i = 0; i < plan.nactions; i++) propose_action(pl, &plan, &plan.actions[i]);
    bool is_moving = plan.waiting_bytes > 0;
    plan_for_each(m, plan.budget.reachable) is_moving |= plan.incoming[m] > 0;
    if (!is_moving) pl->view->moved_bytes = pl->moving_ticks = 0;
}

static void wake(struct kv__place *pl)
{
    if (!pl->leading || pl->armed) return;
    pl->armed = true;
    clock_arm(pl->env.clock, &pl->timer, pl->round_at + PAUSE_NS + PAUSE_PER_BAND_NS * pl->view->input.nbands);
}

/* ---- events ---- */

struct kv__place *kv__place_new(const struct kv__place_env *env)
{
    struct kv__place *pl = xcalloc(1, sizeof *pl);
    pl->env = *env;
    pl->view = xcalloc(1, sizeof *pl->view);
    pl->timer = (struct timer){.fire = run_round, .arg = pl};
    return pl;
}

void kv__place_free(struct kv__place *pl)
{
    clock_disarm(pl->env.clock, &pl->timer);
    place_view_forget_bands(pl->view);
    free(pl->view);
    free(pl);
}

static void warn_only_witnesses(struct kv__place *pl)
{
    uint64_t now = clock_now(pl->env.clock);
    if (pl->warned_at && now - pl->warned_at < WARN_NS) return;
    pl->warned_at = now;
    trace_error(pl->env.config->trace,
                "every member is a witness, so new data is refused; restart one without --witness");
}

/* Returns the budget without any data, which needs no survey. */
static struct budget bare_budget(const struct kv__place *pl)
{
    const struct plan_input *in = &pl->view->input;
    struct budget b = {.settings = kv__copies_load(pl->env.store->map), .nmembers = in->nmembers};
    memcpy(b.members, in->members, sizeof b.members);
    budget_derive(&b);
    return b;
}

/* Every node needs the target, because it decides by itself when to drop a copy. */
static void pass_on_target(struct kv__place *pl)
{
    struct budget b = bare_budget(pl);
    if (pl->env.config->manual_bands) b.kept = b.min = 1;
    const uint32_t marked_target = kv_parity_columns(&b.settings.parity, b.kept) + 1;
    node_set_copies(node_of(pl), (struct node_copies){b.kept, b.min, marked_target});
}

/* Its successor may die before the removal. This cannot wait for a tick, because the first bands move at once. */
static void keep_copies_while_draining(struct kv__place *pl)
{
    const struct kv__store *st = pl->env.store;
    bool drains = kv__member_flags(st->map, pl->env.config->node.id) & MEMBER_DRAINING && !pl->env.config->node.witness;
    if (drains != pl->is_draining) node_keep_surplus(node_of(pl), drains ? st->local.applied : 0);
    pl->is_draining = drains;
}

/* Data from before a drain or a change of members does not pass for new. This cannot wait for a tick either. */
static void reread_before_changes(struct kv__place *pl)
{
    const struct plan_input *in = &pl->view->input;
    if (in->nmembers && kv__member_flagged_after(pl->env.store->map, 0)) place_view_members(pl->view, &pl->env);
    for (uint32_t m = 0; m < in->nmembers; m++) node_reread_until(node_of(pl), in->members[m].drain_index);
    node_reread_until(node_of(pl), node_members_index(node_of(pl)));
}

/* Returns whether readable data lacks a copy that no wait will bring back. A member that is not out yet may return. */
static bool repair_lacks_members(const struct budget *b, const struct kv_copies_status *status)
{
    if (status->short_bytes <= status->bytes_by_copies[0] || b->eligible & ~b->reachable & ~b->out) return false;
    return status->stuck && (status->stuck != KV_STUCK_SOURCE || !status->moving_bytes);
}

/* A drain that lowers the number of copies leaves the member's own in place, but they are no longer counted or
 * scrubbed. That must not last if its command is gone. Nor may a drain keep a sound member from a repair that the
 * others cannot do. A command that still runs gives up sooner. */
static void watch_drains(struct kv__place *pl)
{
    const struct budget b = bare_budget(pl);
    struct kv_copies_status status = {0};
    plan_set draining = b.all & ~b.witnesses & ~b.eligible;
    if (pl->leading && (draining || b.k < b.kept)) describe(pl, &status);
    plan_for_each(m, b.all)
    {
        const struct kv_member_copies *member = &status.members[m];
        bool is_drained =
            b.k < b.kept && member->state == KV_MEMBER_DRAINING && !member->held_bytes && !status.moving_bytes;
        pl->view->members[m].drained_ticks = is_drained ? pl->view->members[m].drained_ticks + 1 : 0;
        bool can_help = draining & b.complete & ~b.degraded & plan_one(m) && !b.members[m].leaving;
        bool is_needed = can_help && (member->stuck || !member->held_bytes) && repair_lacks_members(&b, &status);
        pl->view->members[m].needed_ticks = is_needed ? pl->view->members[m].needed_ticks + 1 : 0;
    }
}

/* A leader that lacks data or a disk gains no space by waiting for bands to settle. */
static bool should_hand_over(struct kv__place *pl)
{
    const struct node_report *own = node_own_report(node_of(pl));
    if (pl->leading && pl->surveyed && !pl->balance.placing) { /* Its own log may be all that refuses writes. */
        const struct budget_balance balance = kv__place_balance(pl);
        return budget_refuses_writes(&balance);
    }
    return pace_has_blocked(&pl->pace, !own->complete || own->degraded ? 0 : OWN_WAIT_NS);
}

void kv__place_tick(struct kv__place *pl)
{
    if (pl->has_leader) place_view_tick(pl->view, &pl->env);
    place_view_members(pl->view, &pl->env);
    pass_on_target(pl);
    keep_copies_while_draining(pl);
    watch_drains(pl);
    if (pl->view->only_witnesses) warn_only_witnesses(pl);
    if (should_hand_over(pl)) node_hand_over(node_of(pl));
    pl->recent_bytes /= 2;
    pl->idle_ticks += pl->idle_ticks < IDLE_TICKS;
    pl->expects_change = false;
    pl->view->moved_ticks -= pl->view->moved_ticks > 0;
    if (++pl->moving_ticks == RATE_TICKS) {
        pl->moving_ticks /= 2;
        pl->view->moved_bytes /= 2;
    }
    wake(pl);
}

/* Higher settings cannot wait for a tick, because the node may drop a copy at any moment. The target also depends on
 * the members, which a checkpoint may have replaced since the last tick. */
static void follow_settings(struct kv__place *pl)
{
    struct kv_copies *known = &pl->view->input.settings;
    const struct kv_copies settings = kv__copies_load(pl->env.store->map);
    bool changed = settings.min != known->min || settings.copies != known->copies ||
                   settings.parity.volume_parities != known->parity.volume_parities;
    *known = settings;
    if (!changed || !pl->view->input.nmembers) return;
    place_view_members(pl->view, &pl->env);
    pass_on_target(pl);
    node_reread_until(node_of(pl), pl->env.store->local.applied);
}

void kv__place_applied(struct kv__place *pl)
{
    place_view_forget_retractions(pl->view);
    follow_settings(pl);
    if (!pl->leading) return;
    bool is_cut_due = pl->balance.placing && kv__bands_open_bytes(pl->env.store) >= pl->cut_bytes;
    if (is_cut_due || pl->expects_change || pl->members_index != node_members_index(node_of(pl))) wake(pl);
}

void kv__place_role(struct kv__place *pl, bool leading, bool has_leader)
{
    pl->leading = leading;
    pl->has_leader = has_leader;
}

void kv__place_reset(struct kv__place *pl)
{
    place_view_forget_bands(pl->view);
    pl->surveyed = false;
    pl->pace = pace_of_new_leader(clock_now(pl->env.clock));
    pl->view->moved_bytes = pl->moving_ticks = 0;
    pl->members_index = UINT64_MAX;
}

void kv__place_band_changed(struct kv__place *pl, uint64_t last)
{
    place_view_band_changed(pl->view, last);
    if (node_of(pl)) {
        keep_copies_while_draining(pl);
        reread_before_changes(pl);
    }
    wake(pl);
}

void kv__place_claimed(struct kv__place *pl, uint64_t member, const struct band_claim *claim)
{
    place_view_claimed(pl->view, member, claim);
}

void kv__place_lost(struct kv__place *pl, uint64_t member, uint64_t last, uint64_t bytes)
{
    place_view_lost(pl->view, member, last, bytes);
}

void kv__place_volume_added(struct kv__place *pl) { pl->view->knows_volumes = false; }

void kv__place_data_added(struct kv__place *pl, uint64_t bytes)
{
    pl->added_bytes += bytes;
    pl->recent_bytes += bytes;
    pl->idle_ticks = 0;
}

void kv__place_data_awaited(struct kv__place *pl)
{
    pl->idle_ticks = IDLE_TICKS;
    wake(pl);
}

void kv__place_data_died(struct kv__place *pl, uint64_t bytes)
{
    pl->recent_bytes = plan_minus(pl->recent_bytes, bytes); /* Its overhead dies with it. */
    pl->has_deaths = true;
}

void kv__place_finished(struct kv__place *pl, enum kv_code code)
{
    bool is_placement = code == KV_BAND_ASSIGN || code == KV_BAND_CODE || code == KV_BAND_MIX ||
                        code == KV_BAND_DELETE || code == KV_MEMBER_MARK || code == KV_MEMBER_SILENT ||
                        code == KV_MEMBER_SPACE || code == KV_COPIES_RECORD;
    if (is_placement && pl->in_flight && --pl->in_flight == 0) wake(pl);
}

/* ---- status ---- */

void kv__place_status(struct kv__place *pl, struct kv_copies_status *out)
{
    describe(pl, out);
    struct kv_statfs df = kv__place_df(pl);
    out->reports_pending = place_view_is_starting(pl->view) && (out->short_bytes || !df.avail);
    out->size_bytes = df.total;
    out->avail_bytes = df.avail;
}

void kv__place_census(struct kv__place *pl, struct census *out)
{
    struct plan plan;
    survey(pl, &plan);
    plan_census(&plan, out);
    out->promised = pl->env.promised(pl->env.arg);
}

void kv__place_query(struct kv__place *pl, struct kv__result *res)
{
    struct kv_copies_status status;
    kv__place_status(pl, &status);
    kv__query_blank(pl->env.store, res);
    kv_copies_status_encode(&status, &res->data);
    res->reply.data = buf_slice(&res->data);
}

/* ---- space ---- */

static struct budget_balance less_new_data(const struct kv__place *pl, struct budget_balance b)
{
    b.available = plan_minus(b.available, pl->added_bytes);
    b.log_room = plan_minus(b.log_room, pl->added_bytes);
    b.unreported = 2 * pl->recent_bytes; /* A report can be older than the last tick. */
    return b;
}

/* df offers the space of snapshots, but they do not yield to one member whose disk other programs have mostly used.
 * Writes get that much by continuing without the member. */
static struct budget_balance beyond_residents(const struct kv__place *pl, struct budget_balance b)
{
    if (pl->without_residents <= b.available) return b;
    const uint64_t offered = budget_gain(&pl->lasting, pl->env.expendable(pl->env.arg));
    b.keeps_snapshots |= b.available + offered < pl->without_residents; /* Their deletion would add nothing. */
    b.available = min_u64(b.available + offered, pl->without_residents);
    return b;
}

static struct budget_balance placed_balance(struct kv__place *pl)
{
    struct plan plan;
    if (!pl->surveyed) survey(pl, &plan);
    struct budget_balance b = less_new_data(pl, beyond_residents(pl, pl->balance));
    /* For a few seconds after a start, only the acknowledgements tell how much space there is. */
    if (b.provisional) b.available = max_u64(b.available, node_room(node_of(pl)));
    b.keeps_snapshots |= node_awaits_store(node_of(pl)); /* The survey learns of that only a second later. */
    b.keeps_snapshots |= pace_has_given_up(&pl->pace, clock_now(pl->env.clock));
    return b;
}

static uint64_t own_room(struct kv__place *pl)
{
    struct node *node = node_of(pl);
    for (const struct place_member *m = pl->view->members; m < pl->view->members + pl->view->input.nmembers; m++)
        if (node_member_report(node, m->id) == node_own_report(node)) return node_member_room(node, m->id);
    return UINT64_MAX;
}

/* The acknowledgements are newer than the reports, but they count this log in every majority. If it is their limit and
 * a majority has reported more, another member takes over when it is full. */
static uint64_t free_in_logs(struct kv__place *pl, uint64_t reported)
{
    uint64_t room = node_room(node_of(pl));
    bool is_limit = room && reported > node_own_report(node_of(pl))->free_bytes && own_room(pl) <= room;
    return is_limit ? max_u64(room, reported) : room;
}

struct budget_balance kv__place_balance(struct kv__place *pl)
{
    struct budget_balance b = {.segment_bytes = node_room_step(node_of(pl))};
    if (pl->env.store->born) b = placed_balance(pl);
    /* The reported free space does not show the newest writes, which could then take reserved space. */
    if (!b.placing) b.log_free = free_in_logs(pl, min_u64(b.log_free, b.log_room));
    b.promised = pl->env.promised(pl->env.arg);
    return b;
}

void kv__place_recheck(struct kv__place *pl)
{
    node_recheck_space(node_of(pl));
    if (pl->has_deaths || (pl->balance.keeps_snapshots && pl->added_bytes)) pl->surveyed = false;
    for (const struct place_member *m = pl->view->members; m < pl->view->members + pl->view->input.nmembers; m++) {
        const struct node_report *report = node_member_report(node_of(pl), m->id);
        if (m->reachable && report && report->free_bytes > m->report.free_bytes) pl->surveyed = false;
    }
}

struct kv_statfs kv__place_df(struct kv__place *pl)
{
    struct budget_balance b = kv__place_balance(pl);
    if (!b.size) {
        struct node_status status;
        node_status(node_of(pl), &status);
        /* Nodes on one disk divide its free space. The report has this node's share of its size. */
        const struct node_report *own = node_member_report(node_of(pl), status.raft.id);
        b.size = own && own->disk_bytes ? own->disk_bytes : status.disk_total;
    }
    return budget_df(&b);
}

static bool has_new_capacity(struct kv__place *pl)
{
    for (const struct place_member *m = pl->view->members; m < pl->view->members + pl->view->input.nmembers; m++) {
        const struct node_report *report = node_member_report(node_of(pl), m->id);
        if (m->reachable && report && report->capacity != m->report.capacity) return true;
    }
    return false;
}

struct budget_balance kv__place_lasting(struct kv__place *pl)
{
    if (pl->has_deaths || has_new_capacity(pl) || pl->lacks_sizes) pl->surveyed = false;
    const struct budget_balance present = kv__place_balance(pl);
    if (!pl->env.store->born || !pl->lasting.size) return present;
    struct budget_balance b = less_new_data(pl, pl->lasting);
    b.log_free = 0;
    b.provisional = present.provisional && pl->lacks_sizes;
    b.promised = present.promised;
    return b;
}

/* A leader with a full disk stays in office only if no other member can take over. */
bool kv__place_logs_refuse(struct kv__place *pl)
{
    const struct shortage own = shortage_of(node_own_report(node_of(pl)), pl->balance.segment_bytes, 0);
    bool is_stuck = pl->balance.waits_in_vain || (own.level >= SHORTAGE_FULL && shortage_is_imposed(own));
    return is_stuck && shortage_refuses(node_gross_room(node_of(pl)), min_u64(KV_DATA_MAX, pl->balance.segment_bytes));
}

int kv__place_pace(struct kv__place *pl, uint64_t bytes)
{
    uint64_t now = clock_now(pl->env.clock);
    struct pace_facts facts = {.blocks_commit = shortage_refuses(node_gross_room(node_of(pl)), bytes),
                               .in_vain = pl->balance.waits_in_vain};
    for (uint32_t i = 0; i < pl->npaced; i++)
        facts.some_full |= shortage_refuses(node_member_room(node_of(pl), pl->paced[i]), bytes);
    int verdict = pace_decide(&pl->pace, facts, now);
    if (verdict != -EAGAIN) return verdict;
    if (now >= pl->pressed_until) wake(pl);
    pl->pressed_until = now + PRESSED_NS;
    return -EAGAIN;
}

/* ---- members ---- */

static bool is_last_storage(const struct plan_input *in, unsigned member, bool draining_counts)
{
    for (unsigned m = 0; m < in->nmembers; m++)
        if (m != member && !in->members[m].witness && (draining_counts || !in->members[m].draining)) return false;
    return !in->members[member].witness;
}

int kv__place_admit(struct kv__place *pl, const struct kv_op *op)
{
    if (op->code == KV_MEMBER_ZONE) return node_member(*pl->env.node, op->ino, &(struct raft_member){0}) ? 0 : -ENOENT;
    const bool sets = op->code == KV_COPIES_SET || op->code == KV_PARITY_SET || op->code == KV_PARITY_SCOPE;
    if (op->code != KV_MEMBER_DRAIN && !sets) return 0;
    pl->expects_change = true;
    if (op->code != KV_MEMBER_DRAIN) return 0;
    place_view_members(pl->view, &pl->env);
    int member = place_view_find(pl->view, op->ino);
    if (member < 0) return -ENOENT;
    return op->flags && is_last_storage(&pl->view->input, (unsigned)member, false) ? -EPERM : 0;
}

/* A member that has just connected or restarted has yet to report. */
static bool awaits_report(const struct plan_input *in, uint64_t except)
{
    for (const struct plan_member *m = in->members; m < in->members + in->nmembers; m++)
        if (m->id != except && m->present && !m->complete) return true;
    return false;
}

/* Operations in flight could make it the only holder of a band, so they are awaited. Later rounds see it leaving. */
int kv__place_may_remove(struct kv__place *pl, uint64_t id, bool forced, struct buf *why)
{
    const struct place_view *view = pl->view;
    struct kv_copies_status status;
    if (!pl->leading) return 0;
    describe(pl, &status);
    int member = place_view_find(view, id);
    if (!node_formats(node_of(pl)).caught_up) {
        buf_printf(why, "the leader is new and has not committed anything yet");
        return QE_BUSY;
    }
    const struct budget members = bare_budget(pl);
    if (!forced && auto_is_unrecorded(pl, &members)) { /* It would record too few copies for a replacement. */
        buf_printf(why, "the leader has yet to record the number of copies; repeat the command");
        return QE_BUSY;
    }
    if (member < 0 || status.nmembers == 1 || !status.placing) return 0;
    if (is_last_storage(&view->input, (unsigned)member, true)) {
        buf_printf(why, "node %" PRIu64 " is the last member that is not a witness; add another one first", id);
        return -EPERM;
    }
    uint64_t bytes = status.members[member].last_copy_bytes;
    if (forced) return 0;
    if (bytes) {
        buf_printf(why,
                   "node %" PRIu64 " may have the last copy of %" PRIu64
                   " MiB of file data; `quorumfs member remove` moves it away first, or gives it up "
                   "with --force",
                   id, (bytes + MIB - 1) / MIB);
        return awaits_report(&view->input, id) ? QE_BUSY : -EBUSY;
    }
    if (pl->in_flight == 0) return 0;
    pl->held_until = clock_now(pl->env.clock) + HOLD_NS;
    buf_printf(why, "data is being assigned to members; repeat the command");
    return QE_BUSY;
}
