/* trials.c - the checks that switch machines off and see what a client can do. */
#include "tests/sim/laws/laws.h"

#include "admin/client/reports/preview.h"
#include "admin/monitor/health.h"

#define SMALL_WRITE 8192u
#define REPORT_MS   2000u /* The members report once a second. */
#define FAILOVER_MS 10000u
#define ADAPT_MS    30000u /* for a cluster to work around a half-broken machine */

void laws_begin_trial(struct laws *w)
{
    uint64_t hang_noticed_at = 0;
    w->in_trial = true;
    laws_each_machine(m, w) hang_noticed_at = max_u64(hang_noticed_at, m->hang_noticed_at);
    while (w->command.busy || laws_now(w) < max_u64(w->disturbed_at, hang_noticed_at) + LAWS_NOTICE_MS)
        laws_sleep(w, LAWS_TICK_MS);
    laws_survey(w);
}

static int write_within(struct laws *w, uint32_t bytes, uint64_t ms)
{
    for (uint64_t end = laws_now(w) + ms;; laws_sleep(w, 1000)) {
        int err = laws_write(w, bytes);
        if (!err || laws_now(w) >= end) return err;
    }
}

/* ---- law 1 ---- */

struct victims {
    uint64_t ids[SIM_SERVERS_MAX];
    unsigned n;
};

static struct victims draw_victims(struct laws *w, unsigned count)
{
    struct victims v = {0};
    laws_each_machine(m, w)
    {
        if (laws_serves(m)) v.ids[v.n++] = laws_id(m);
    }
    while (v.n > count) {
        uint64_t spared = prng_below(&w->rng, v.n);
        v.ids[spared] = v.ids[--v.n];
    }
    return v;
}

static bool has_unmet_damage(struct laws *w, struct laws_file *f)
{
    laws_each_machine(m, w)
    {
        const struct laws_copy *copy = laws_copy_on(f, m);
        if (laws_serves(m) && copy->state == COPY_DAMAGED && laws_now(w) < copy->excused_until) return true;
    }
    return false;
}

static void stop_victims(struct laws *w, const struct victims *v, const char *claim)
{
    sim_say(w->cluster, "laws: trying %s for %u members", claim, v->n);
    for (unsigned i = 0; i < v->n; i++) laws_switch_off(w, &w->machines[v->ids[i] - 1]);
    int err = write_within(w, SMALL_WRITE, FAILOVER_MS);
    if (err) laws_broken(w, LAW_CLAIMS, "after %s, a write fails: %s", claim, err_text(err));
    laws_each_file(f, w)
    {
        if (err || has_unmet_damage(w, f) || (laws_intact_copies(w, f) && !prng_chance(&w->rng, 20))) continue;
        err = laws_read(w, f);
        if (err)
            laws_broken(w, LAW_CLAIMS, "after %s, %s is unreadable: %s", claim, laws_describe(w, f).text,
                        err_text(err));
    }
    for (unsigned i = 0; i < v->n; i++) laws_switch_on(w, &w->machines[v->ids[i] - 1]);
}

static bool is_ok_to_stop(const struct laws *w, const struct victims *v)
{
    struct forecast_change change = {0};
    memcpy(change.stop, v->ids, v->n * sizeof *v->ids);
    char *objection = preview_objection(&w->facts, &change);
    bool ok = !objection;
    free(objection);
    return ok;
}

void laws_try_claim(struct laws *w)
{
    laws_begin_trial(w);
    unsigned survives = health_survives(&w->facts);
    struct victims v = draw_victims(w, survives + 1);
    if (v.n && is_ok_to_stop(w, &v)) {
        stop_victims(w, &v, "\"ok to stop\"");
    } else if (survives) {
        v = draw_victims(w, survives);
        stop_victims(w, &v, "\"survives\"");
    }
    w->in_trial = false;
}

/* ---- law 4 ---- */

static bool is_faulty(const struct laws_machine *m)
{
    return m->member && m->server->node && (m->half_broken || m->server->lost);
}

/* A new leader may admit a write before it has heard that the others are full, so only later ones count. A single one
 * does not count either, because a member can have one segment more for a moment after a checkpoint or a roll. */
static bool writes_resume(struct laws *w, uint32_t bytes)
{
    laws_sleep(w, LAWS_NOTICE_MS);
    if (write_within(w, bytes, ADAPT_MS / 2)) return false;
    laws_sleep(w, REPORT_MS);
    return write_within(w, bytes, ADAPT_MS / 2) == 0;
}

/* Witnesses accept a few writes, but clients cannot work without any of their files. */
static bool is_last_storage(struct laws *w, const struct laws_machine *faulty)
{
    laws_each_machine(m, w)
    {
        if (m != faulty && laws_serves(m) && !m->server->witness) return false;
    }
    return !faulty->server->witness;
}

/* Returns whether writes still fail. A shortage can also end by itself, so it has to return with the machine. */
static bool judge_faulty(struct laws *w, struct laws_machine *m, uint32_t bytes)
{
    laws_begin_trial(w);
    int err = write_within(w, bytes, ADAPT_MS);
    if (!err || !is_faulty(m)) return err;
    if (err == -ENOSPC && is_last_storage(w, m)) return true;
    sim_say(w->cluster, "laws: trying without server %u", laws_id(m));
    laws_switch_off(w, m);
    bool helps = writes_resume(w, bytes);
    laws_switch_on(w, m);
    if (helps && err == -ENOSPC && writes_resume(w, bytes)) return false;
    if (helps)
        laws_stalled(w, LAW_HALF_BROKEN, "writes fail (%s) until server %u is switched off", err_text(err), laws_id(m));
    return true;
}

void laws_try_without_faulty(struct laws *w, uint32_t bytes)
{
    laws_each_machine(m, w)
    {
        if (is_faulty(m) && !judge_faulty(w, m, bytes)) break;
    }
    w->in_trial = false;
}

/* ---- law 5 ---- */

/* A copy that no route connects to the leader is like one on a machine that is off. */
static bool has_reachable_copy(struct laws *w, struct laws_file *f)
{
    bool is_remote = !(f->copies[w->view.leader->id.value - 1].intact & LAWS_WHOLE);
    return laws_intact_copies(w, f) && !(is_remote && laws_is_split_pair(w));
}

void laws_try_reads(struct laws *w)
{
    laws_begin_trial(w);
    laws_each_file(f, w)
    {
        if (!laws_copies(w) || !has_reachable_copy(w, f)) continue;
        int err = laws_read(w, f);
        if (!err || !laws_copies(w)) continue;
        laws_stalled(w, LAW_DAMAGE, "%s has an intact copy, but is unreadable: %s", laws_describe(w, f).text,
                     err_text(err));
        break;
    }
    w->in_trial = false;
}
