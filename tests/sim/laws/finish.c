/* finish.c - law 6: a command that is safe and fits succeeds, and one that is killed leaves a trace in health. */
#include "tests/sim/laws/laws.h"

#include "admin/monitor/health.h"

/* ---- what the machines and their disks allow ---- */

static bool is_sound(const struct laws_machine *m)
{
    return laws_serves(m) && !m->half_broken && !m->small && !m->bad_sectors && !m->server->lost &&
           !laws_has_only_former_stores(m);
}

/* The law makes no demand beside a half-broken member, or while another change is unfinished. */
static bool is_calm(struct laws *w)
{
    laws_each_machine(m, w)
    {
        if (m->member && (!m->voter || m->draining || !(m->off || is_sound(m)))) return false;
    }
    return laws_copies(w);
}

static bool all_files_are_whole(struct laws *w)
{
    laws_each_file(f, w)
    {
        if (!laws_intact_copies(w, f)) return false;
        laws_each_machine(m, w)
        {
            if (m->member && laws_copy_on(f, m)->state == COPY_DAMAGED) return false;
        }
    }
    return true;
}

struct headcount {
    unsigned voters, running, storage, running_storage;
};

static struct headcount count_after(struct laws *w, const struct change_intent *intent)
{
    struct headcount h = {0};
    laws_each_machine(m, w)
    {
        if (laws_id(m) == intent->leaves || !(m->member || laws_id(m) == intent->node)) continue;
        h.voters++;
        h.running += !m->off;
        h.storage += !m->server->witness;
        h.running_storage += !m->off && !m->server->witness;
    }
    return h;
}

/* Every sound storage machine has space for all data, also without one of two stores. */
bool laws_is_safe(struct laws *w, const struct change_intent *intent)
{
    if (!is_calm(w) || !all_files_are_whole(w)) return false;
    if (intent->kind == CHANGE_DISKS) /* A disk stays while it may have the remains of lost data. */
        return !w->machines[intent->node - 1].off && !(intent->disks.removed[0] && sim_has_lost_data(w->cluster));
    const struct headcount h = count_after(w, intent);
    const struct kv_copies settings = laws_copies(w)->settings; /* laws_reports() replaces the status. */
    if (h.running <= h.voters / 2) return false;
    if (!intent->leaves) return true;
    if (h.storage < settings.min) return false;
    /* Lost data that has returned from a snapshot has no record, but the member may have its remains. */
    if (sim_has_lost_data(w->cluster) && laws_reports(w, PROBLEM_DATA_UNREACHABLE, 0, "")) return false;
    if (h.running < h.voters && !w->machines[intent->leaves - 1].off && laws_snapshot_is_out_of_reach(w)) return false;
    uint64_t columns = max_u64(laws_copies(w)->parity.columns, 1);
    laws_each_file(f, w) columns = max_u64(columns, f->k);
    uint64_t holders = min_u64(kv_copies_effective(&settings, h.voters, h.storage) + columns - 1, h.storage);
    return w->machines[intent->leaves - 1].off || h.running_storage >= holders;
}

/* ---- commands that must succeed ---- */

static bool has_happened(struct laws *w, const struct change_intent *intent)
{
    if (intent->kind == CHANGE_CHECK_REPLACEABLE || intent->kind == CHANGE_CANCEL_REMOVAL) return true;
    if (intent->leaves && w->machines[intent->leaves - 1].member) return false;
    if (!intent->node) return true;
    const struct laws_machine *m = &w->machines[intent->node - 1];
    for (unsigned i = 0; intent->kind == CHANGE_DISKS && i < m->server->stores->n; i++) {
        bool is_added = strcmp(sim_store_path(i), intent->disks.added) == 0;
        bool is_removed = !is_added && strcmp(sim_store_path(i), intent->disks.removed) == 0;
        if (m->server->stores->unlisted[i] ? is_added : is_removed) return false;
    }
    return m->voter || (m->member && w->facts.voters == 1);
}

static struct kv_parity_status parity_of(struct laws *w)
{
    return laws_copies(w) ? laws_copies(w)->parity : (struct kv_parity_status){0};
}

/* While the successor and its predecessor are both members, a band may get a code that needs all running members. The
 * predecessor then has to stay until the absent member returns. */
static bool code_has_outgrown(struct laws *w, const struct change_intent *intent, struct kv_parity_status before)
{
    const struct headcount h = count_after(w, intent);
    const struct kv_parity_status now = parity_of(w);
    return intent->node && intent->leaves && h.running < h.voters && now.columns > before.columns &&
           now.coded_bytes > before.coded_bytes && !laws_is_safe(w, intent);
}

void laws_require_success(struct laws *w, struct change_intent intent)
{
    const struct kv_parity_status before = parity_of(w);
    int code = laws_run_command(w, intent);
    if (code && code_has_outgrown(w, &intent, before)) return;
    if (code) laws_stalled(w, LAW_FINISH, "a safe command exits with %d: %s", code, w->command.problem.text);
    laws_sleep(w, 2000);
    if (!code && !has_happened(w, &intent)) laws_broken(w, LAW_FINISH, "a command succeeds without doing its work");
}

static struct laws_machine *stop_unrelated(struct laws *w, const struct change_intent *intent)
{
    struct laws_machine *m = laws_any_member(w);
    if (laws_id(m) == intent->node || laws_id(m) == intent->leaves || !health_survives(&w->facts)) return NULL;
    sim_say(w->cluster, "laws: fault: server %u, which the next command does not concern, is off", laws_id(m));
    laws_switch_off(w, m);
    laws_sleep(w, LAWS_NOTICE_MS);
    return m;
}

static unsigned safe_commands;

unsigned laws_safe_commands(void) { return safe_commands; }

void laws_try_command(struct laws *w)
{
    struct change_intent intent;
    if (w->command.change) return;
    laws_begin_trial(w);
    if (prng_chance(&w->rng, 25)) {
        laws_try_reinstall(w);
    } else if (is_calm(w) && laws_draw_command(w, &intent)) {
        struct laws_machine *unrelated = prng_chance(&w->rng, 40) ? stop_unrelated(w, &intent) : NULL;
        if (laws_is_safe(w, &intent)) {
            laws_damage_before_change(w);
            laws_require_success(w, intent);
            safe_commands++;
        }
        if (unrelated) laws_switch_on(w, unrelated);
    }
    w->in_trial = false;
}

/* ---- commands that have not finished ---- */

/* A store that the node has emptied and released does no harm, even if the configuration still lists it. */
static bool has_retiring_store(struct laws *w, const struct laws_machine *m)
{
    const struct status *status = &facts_find(&w->facts, laws_id(m))->status;
    const struct sim_stores *stores = m->server->stores;
    for (unsigned i = 0; stores && i < stores->n; i++)
        if (!stores->unlisted[i] && laws_store_retires(m, i) && change_find_store(status, sim_store_path(i)))
            return true;
    return false;
}

void laws_require_problem(struct laws *w, enum law law, enum problem_code code, const struct laws_machine *m)
{
    struct problems problems = health_check(&w->facts);
    if (!problems_find(&problems, code, laws_id(m)))
        laws_stalled(w, law, "health does not report %s for server %u", problem_code_name(code), laws_id(m));
    problems_free(&problems);
}

void laws_check_unfinished(struct laws *w)
{
    laws_survey(w);
    if (w->command.change || !laws_copies(w) || laws_now(w) < w->disturbed_at + LAWS_NOTICE_MS) return;
    laws_each_machine(m, w)
    {
        if (!is_sound(m)) continue;
        if (m->draining) laws_require_problem(w, LAW_FINISH, PROBLEM_REMOVAL_UNFINISHED, m);
        if (!m->voter && !m->draining && w->facts.voters > 1)
            laws_require_problem(w, LAW_FINISH, PROBLEM_JOIN_UNFINISHED, m);
        if (has_retiring_store(w, m)) laws_require_problem(w, LAW_FINISH, PROBLEM_DISK_REMOVAL_UNFINISHED, m);
    }
}
