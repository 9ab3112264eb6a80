/* place.c - see place.h. */
#include "kv/space/place.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/format.h"
#include "kv/space/place_view.h"
#include "kv/space/space.h"
#include "kv/store/copies.h"

#define PAUSE_NS          (20 * NS_PER_MS) /* between two rounds, */
#define PAUSE_PER_BAND_NS 4000u            /* and this much more for each band */
#define MAJORITY_WAIT_NS  (40 * NS_PER_S)  /* for the logs that a commit needs, since data last settled */
#define MINORITY_WAIT_NS  (10 * NS_PER_S)  /* for the other logs, which can catch up later */
#define PRESSED_NS        (250 * NS_PER_MS)
#define HOLD_NS           (100 * NS_PER_MS)
#define WARN_NS           (60 * NS_PER_S)
enum { IDLE_TICKS = 3, RATE_TICKS = 60 };

/* A lack of space in logs. */
struct shortage {
    uint64_t since, seen; /* `since` is 0 if there is none */
};

struct kv__place {
    struct place_view view;
    struct timer timer;
    bool armed;
    uint64_t round_at;
    uint64_t held_until;    /* A removal waits for the operations in flight, so no more are proposed. */
    uint32_t in_flight;     /* operations of the last round */
    uint64_t members_index; /* of the configuration in the last round */
    bool expects_change;    /* of the settings or of a drain */

    /* From the last survey. */
    bool surveyed, is_provisional;
    struct kv__place_space space;
    uint64_t added_bytes; /* since then */
    uint64_t cut_bytes, transit_bytes;
    uint64_t paced[RAFT_PEERS_MAX];
    uint32_t npaced;

    struct shortage majority, minority;
    uint64_t pressed_until;
    uint32_t idle_ticks, moving_ticks;
    uint64_t warned_at;
};

/* In a cluster that has no data yet, a row must not raise the format level before all members support it. */
static bool is_enabled(const struct kv_server *s)
{
    return s->store->level >= LEVEL_0_4 || node_formats(s->node).supported >= LEVEL_0_4;
}

/* ---- rounds ---- */

static void survey(struct kv_server *s, struct plan *p)
{
    struct kv__place *pl = s->place;
    struct plan_input *in = &pl->view.input;
    place_view_update(&pl->view, s);
    in->cut = NULL;
    plan_survey(p, in);
    bool only_witnesses = pl->view.only_witnesses;
    pl->space = (struct kv__place_space){.bounded = p->placing || only_witnesses ||
                                                    in->settings.copies != KV_COPIES_ALL || in->settings.min > 1,
                                         .placing = p->placing,
                                         .deleting_is_futile = only_witnesses || plan_count(plan_takers(p)) < p->min,
                                         .available = only_witnesses ? 0 : plan_available(p),
                                         .size = plan_size(p)};
    pl->surveyed = true;
    pl->is_provisional = pl->view.awaits_reports;
    pl->added_bytes = 0;
    pl->cut_bytes = p->cut_bytes;
    pl->npaced = 0;
    plan_for_each(m, plan_paced(p)) pl->paced[pl->npaced++] = in->members[m].id;
    uint64_t transit = p->open_bytes;
    plan_for_each(m, p->all) transit += p->transit[m];
    if (transit < pl->transit_bytes) pl->majority.since = 0;
    pl->transit_bytes = transit;
}

static void propose(struct kv_server *s, struct kv_op op)
{
    s->place->in_flight++;
    kv__propose_own(s, &op);
}

static void mark_member(struct kv_server *s, const struct plan *p, unsigned m)
{
    const struct place_member *seen = &s->place->view.members[m];
    uint64_t id = seen->id;
    unsigned flags = kv__member_flags(s->store->map, id) & ~(unsigned)MEMBER_DRAINING;
    bool is_overdue = p->placing && seen->silent_ticks >= p->in->settings.out_after_s;
    bool out = !seen->reachable && (flags & MEMBER_OUT || is_overdue);
    unsigned wanted = (p->witnesses & plan_one(m) ? MEMBER_WITNESS : 0) | (out ? MEMBER_OUT : 0);
    if (wanted & ~flags & MEMBER_OUT)
        trace_warn(s->trace, "node %" PRIu64 " has been silent for %" PRIu32 " s; copying its data to other members",
                   id, seen->silent_ticks);
    if (flags & ~wanted & MEMBER_OUT) trace_info(s->trace, "node %" PRIu64 " is back and takes data again", id);
    if (wanted != flags) propose(s, kv__op_member_mark(id, MEMBER_WITNESS | MEMBER_OUT, wanted));
}

static void mark_members(struct kv_server *s, const struct plan *p)
{
    plan_for_each(m, p->all) mark_member(s, p, m);
    for (uint64_t id = 0; (id = kv__member_flagged_after(s->store->map, id));)
        if (place_view_find(&s->place->view, id) < 0) propose(s, kv__op_member_mark(id, MEMBER_FLAGS_ALL, 0));
}

static void propose_action(struct kv_server *s, const struct plan *p, const struct plan_action *action)
{
    struct band_members holders = {0};
    plan_for_each(m, action->holders) band_add(&holders, p->in->members[m].id);
    propose(s, holders.n ? kv_op_band_assign(action->first, action->last, &holders, s->store->applied)
                         : kv_op_band_delete(action->last));
}

static uint64_t find_cut(void *store, uint64_t first, uint64_t max_bytes, uint64_t *bytes)
{
    return kv__bands_cut(store, first, max_bytes, bytes);
}

static void run_round(struct timer *timer)
{
    struct kv_server *s = timer->arg;
    struct kv__place *pl = s->place;
    struct plan_input *in = &pl->view.input;
    struct plan plan;
    pl->armed = false;
    if (!s->leading || !is_enabled(s)) return;
    pl->round_at = clock_now(s->clock);
    survey(s, &plan);
    if (pl->in_flight || pl->round_at < pl->held_until || !node_formats(s->node).caught_up) return;
    pl->members_index = node_members_index(s->node);
    in->cut = s->config.manual_bands ? NULL : find_cut;
    in->arg = s->store;
    in->open_idle = pl->idle_ticks >= IDLE_TICKS;
    in->pressed = pl->round_at < pl->pressed_until;
    mark_members(s, &plan);
    if (!s->config.manual_bands) plan_decide(&plan);
    for (uint32_t i = 0; i < plan.nactions; i++) propose_action(s, &plan, &plan.actions[i]);
    bool is_moving = plan.waiting_bytes > 0;
    plan_for_each(m, plan.reachable) is_moving |= plan.incoming[m] > 0;
    if (!is_moving) pl->view.moved_bytes = pl->moving_ticks = 0;
}

static void wake(struct kv_server *s)
{
    struct kv__place *pl = s->place;
    if (!s->leading || pl->armed) return;
    pl->armed = true;
    clock_arm(s->clock, &pl->timer, pl->round_at + PAUSE_NS + PAUSE_PER_BAND_NS * pl->view.input.nbands);
}

/* ---- events ---- */

void kv__place_init(struct kv_server *s)
{
    s->place = xcalloc(1, sizeof *s->place);
    s->place->timer = (struct timer){.fire = run_round, .arg = s};
}

void kv__place_free(struct kv_server *s)
{
    clock_disarm(s->clock, &s->place->timer);
    place_view_forget_bands(&s->place->view);
    free(s->place);
}

static void warn_only_witnesses(struct kv_server *s)
{
    uint64_t now = clock_now(s->clock);
    if (s->place->warned_at && now - s->place->warned_at < WARN_NS) return;
    s->place->warned_at = now;
    trace_error(s->trace, "every member is a witness, so new data is refused; restart one without --witness");
}

void kv__place_tick(struct kv_server *s)
{
    struct kv__place *pl = s->place;
    if (!is_enabled(s)) return;
    place_view_tick(&pl->view, s);
    if (pl->view.only_witnesses) warn_only_witnesses(s);
    /* A leader that needs its space for data that it lacks gains none by waiting for bands to settle. */
    if (pl->majority.since && !node_own_report(s->node)->complete) node_hand_over(s->node);
    pl->idle_ticks += pl->idle_ticks < IDLE_TICKS;
    pl->expects_change = false;
    if (++pl->moving_ticks == RATE_TICKS) {
        pl->moving_ticks /= 2;
        pl->view.moved_bytes /= 2;
    }
    wake(s);
}

void kv__place_applied(struct kv_server *s)
{
    const struct kv__place *pl = s->place;
    if (!s->leading || s->store->level < LEVEL_0_4) return;
    bool is_cut_due = pl->space.placing && kv__bands_open_bytes(s->store) >= pl->cut_bytes;
    if (is_cut_due || pl->expects_change || pl->members_index != node_members_index(s->node)) wake(s);
}

void kv__place_reset(struct kv_server *s)
{
    struct kv__place *pl = s->place;
    place_view_forget_bands(&pl->view);
    pl->surveyed = false;
    pl->majority = pl->minority = (struct shortage){0};
    pl->view.moved_bytes = pl->moving_ticks = 0;
    pl->members_index = UINT64_MAX;
}

void kv__place_band_changed(struct kv_server *s, uint64_t last)
{
    place_view_band_changed(&s->place->view, last);
    wake(s);
}

void kv__place_data_added(struct kv_server *s, uint64_t bytes)
{
    s->place->added_bytes += bytes;
    s->place->idle_ticks = 0;
}

void kv__place_finished(struct kv_server *s, enum kv_code code)
{
    bool is_placement = code == KV_BAND_ASSIGN || code == KV_BAND_DELETE || code == KV_MEMBER_MARK;
    if (is_placement && s->place->in_flight && --s->place->in_flight == 0) wake(s);
}

/* ---- status ---- */

static void describe(struct kv_server *s, struct kv_copies_status *out)
{
    const struct kv__place *pl = s->place;
    struct plan plan;
    survey(s, &plan);
    plan_decide(&plan);
    plan_describe(&plan, out);
    out->move_rate = out->moving_bytes ? pl->view.moved_bytes / max_u64(pl->moving_ticks, 1) : 0;
    plan_for_each(m, plan.reachable) out->members[m].free_bytes = pl->view.members[m].report.free_bytes;
}

void kv__place_status(struct kv_server *s, struct kv_copies_status *out)
{
    describe(s, out);
    struct kv_statfs df = kv__space_statfs(s);
    out->size_bytes = df.total;
    out->avail_bytes = df.avail;
}

void kv__place_query(struct kv_server *s, struct kv__result *res)
{
    struct kv_copies_status status;
    kv__place_status(s, &status);
    kv__query_blank(s->store, res);
    kv_copies_status_encode(&status, &res->data);
    res->reply.data = buf_slice(&res->data);
}

/* ---- space ---- */

struct kv__place_space kv__place_space(struct kv_server *s)
{
    struct kv__place *pl = s->place;
    struct plan plan;
    if (s->store->level < LEVEL_0_4) return (struct kv__place_space){0};
    if (!pl->surveyed) survey(s, &plan);
    struct kv__place_space space = pl->space;
    space.available -= min_u64(space.available, pl->added_bytes);
    /* For a few seconds after a start, only the acknowledgements tell how much space there is. */
    if (pl->is_provisional) space.available = max_u64(space.available, node_room(s->node));
    space.deleting_is_futile |= node_awaits_store(s->node); /* The survey learns of that only a second later. */
    space.deleting_is_futile |= pl->majority.since && clock_now(s->clock) - pl->majority.since >= MAJORITY_WAIT_NS;
    return space;
}

/* Returns whether the shortage is worth waiting for. One that no write has met for as long begins anew. */
static bool awaits(struct shortage *shortage, bool exists, uint64_t now, uint64_t patience)
{
    if (!exists || now - shortage->seen > patience) shortage->since = 0;
    if (!exists) return false;
    if (!shortage->since) shortage->since = now;
    shortage->seen = now;
    return now - shortage->since < patience;
}

int kv__place_pace(struct kv_server *s, uint64_t bytes)
{
    struct kv__place *pl = s->place;
    uint64_t now = clock_now(s->clock);
    bool blocks_commit = node_disk_full(s->node, bytes), some_full = false;
    for (uint32_t i = 0; i < pl->npaced; i++) some_full |= node_member_full(s->node, pl->paced[i], bytes);
    bool waits = awaits(&pl->majority, blocks_commit, now, MAJORITY_WAIT_NS);
    waits |= awaits(&pl->minority, some_full, now, MINORITY_WAIT_NS);
    if (!waits) return blocks_commit ? -ENOSPC : 0;
    if (now >= pl->pressed_until) wake(s);
    pl->pressed_until = now + PRESSED_NS;
    return KV__ADMIT_WAIT;
}

/* ---- members ---- */

static bool is_last_storage(const struct plan_input *in, unsigned member, bool draining_counts)
{
    for (unsigned m = 0; m < in->nmembers; m++)
        if (m != member && !in->members[m].witness && (draining_counts || !in->members[m].draining)) return false;
    return !in->members[member].witness;
}

int kv__place_admit(struct kv_server *s, const struct kv_op *op)
{
    struct kv__place *pl = s->place;
    if (op->code != KV_MEMBER_DRAIN && op->code != KV_COPIES_SET) return 0;
    pl->expects_change = true;
    if (op->code != KV_MEMBER_DRAIN) return 0;
    place_view_members(&pl->view, s);
    int member = place_view_find(&pl->view, op->ino);
    if (member < 0) return -ENOENT;
    return op->flags && is_last_storage(&pl->view.input, (unsigned)member, false) ? -EPERM : 0;
}

/* A member that has just connected or restarted has yet to report. */
static bool awaits_report(const struct plan_input *in, uint64_t except)
{
    for (const struct plan_member *m = in->members; m < in->members + in->nmembers; m++)
        if (m->id != except && m->present && !m->complete) return true;
    return false;
}

/* Operations in flight could make it the only holder of a band, so they are awaited. Later rounds see it leaving. */
int kv__place_may_remove(struct kv_server *s, uint64_t id, bool forced, struct buf *why)
{
    const struct place_view *view = &s->place->view;
    struct kv_copies_status status;
    if (!s->leading || !is_enabled(s)) return 0;
    describe(s, &status);
    int member = place_view_find(view, id);
    if (!node_formats(s->node).caught_up) {
        buf_printf(why, "the leader is new and has not committed anything yet");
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
                   " MiB of file data; `quorumfs member remove` of 0.4.0 or later moves it away first, or gives it up "
                   "with --force",
                   id, (bytes + MIB - 1) / MIB);
        return awaits_report(&view->input, id) ? QE_BUSY : -EBUSY;
    }
    if (s->place->in_flight == 0) return 0;
    s->place->held_until = clock_now(s->clock) + HOLD_NS;
    buf_printf(why, "data is being assigned to members; repeat the command");
    return QE_BUSY;
}
