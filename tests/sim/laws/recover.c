/* recover.c - the loss of machines, after which the operator runs `quorumfs recover` and follows its steps. */
#include "tests/sim/laws/laws.h"

#include "admin/recover/recover_return.h"
#include "raft/data/data_priv.h"
#include "raft/node/node_priv.h"
#include "sim/check/check_log.h"
#include "tests/sim/laws/full_member.h"
#include "tests/sim/laws/survivors.h"

#define ADD_MS 30000u

static bool is_among(const struct band_members *set, const struct laws_machine *m) { return band_has(set, laws_id(m)); }

static struct survivor *open_machine(struct laws_survivors *run, const struct laws_machine *m)
{
    struct sim_server *s = m->server;
    s->gate.shut = false; /* A process runs on the machine again. */
    return laws_survivors_add(run, (struct laws_directory){s, s->disk, s->stores, s->at});
}

/* The files that were written after the fork are gone, and those that were deleted after it have returned. */
static void follow_fork(struct laws *w, const struct recovery *r)
{
    sim_checks_forked(w->cluster->checks, r->chosen->log, &r->chosen->fork);
    for (size_t i = w->documents.n; i-- > 0;)
        if (w->documents.v[i].index > r->chosen->fork.last) w->documents.v[i] = w->documents.v[--w->documents.n];
    laws_model_free(w->model);
    w->model = laws_model_new(w->cluster);
    laws_follow_files(w);
    laws_events[LAWS_OUTLASTED_RECOVERY] += w->model->volume_snapshots > 0;
    w->members_index = r->chosen->last;
    w->committed.index = 0;
    laws_each_machine(m, w)
    {
        m->member = raft_members_find(&r->members, laws_id(m)) >= 0;
        m->voter = laws_id(m) == survivor_id(r->chosen);
        m->draining = false;
        m->removal_begun_at = 0;
    }
}

struct laws_machine *laws_run_recover(struct laws *w, const struct band_members *here,
                                      const struct band_members *elsewhere)
{
    struct laws_survivors *run = laws_survivors_begin(w->cluster->world);
    struct recovery *r = &run->command;
    laws_each_machine(m, w)
    {
        if (is_among(here, m)) open_machine(run, m);
    }
    struct laws_machine *best = &w->machines[survivor_id(recover_best(&r->all)) - 1];
    r->address = best->server->addr;
    r->cluster = prng_u64(&w->rng) | 1;
    r->elsewhere = *elsewhere;
    int code = recover_continue(r);
    if (!code) follow_fork(w, r);
    laws_survivors_end(run, true);
    return code ? NULL : best;
}

static bool rejoin(struct laws *w, struct laws_machine *m, uint64_t former, uint64_t cluster)
{
    struct kv_fork fork;
    struct buf reply = {0};
    if (laws_ask(w, kv_op_fork_get(former), &reply) || !kv_fork_decode(buf_slice(&reply), &fork))
        sim_fail(w->cluster, "the recovered cluster does not report its fork");
    buf_free(&reply);
    laws_survey(w);
    struct laws_survivors *run = laws_survivors_begin(w->cluster->world);
    struct survivor *s = open_machine(run, m);
    int code = recover_check_rejoin(s, &fork, facts_find(&w->facts, laws_id(m)));
    if (!code) code = recover_enter(s, &fork, cluster);
    laws_survivors_end(run, true);
    if (code && m->member) laws_broken(w, LAW_FINISH, "server %u has stayed a member, but cannot rejoin", laws_id(m));
    return code == EXIT_OK;
}

static void add_survivors(struct laws *w, const struct band_members *survivors, uint64_t former, uint64_t cluster)
{
    laws_each_machine(m, w)
    {
        if (is_among(survivors, m) && !m->voter && rejoin(w, m, former, cluster)) laws_switch_on(w, m);
    }
    laws_each_machine(m, w)
    {
        if (!m->off && is_among(survivors, m) && !m->voter)
            laws_run_command(w, (struct change_intent){CHANGE_ADD, laws_id(m), .timeout_ms = ADD_MS});
    }
}

/* The operator gives up the files that had no copy on a survivor. */
static void delete_lost_files(struct laws *w)
{
    laws_census(w);
    laws_each_file(f, w)
    {
        if (f->survives && !laws_intact_copies(w, f))
            laws_broken(w, LAW_NO_HARM, "the recovery has cost %s", laws_describe(w, f).text);
    }
    for (unsigned i = w->nfiles; i-- > 0;)
        while (i < w->nfiles && !laws_intact_copies(w, &w->files[i]) && sim_is_lost(w->cluster, w->files[i].range))
            if (laws_delete(w, &w->files[i])) return;
}

static void stop_all(struct laws *w, const struct band_members *survivors)
{
    laws_census(w);
    laws_each_file(f, w)
    {
        laws_shares shares[SIM_SERVERS_MAX] = {0};
        laws_each_machine(m, w) shares[m->server->at] =
            is_among(survivors, m) && laws_copy_on(f, m)->committed ? laws_copy_on(f, m)->intact : 0;
        f->survives = laws_equivalent(shares) > 0;
    }
    laws_disconnect(w);
    laws_each_machine(m, w)
    {
        if (m->used) laws_switch_off(w, m);
    }
}

/* If the leader survives, the others may stay on their machines, and are then named with --survivor. */
void laws_recover_with_losses(struct laws *w, struct band_members survivors)
{
    struct band_members here = survivors, elsewhere = {0};
    uint64_t former = node_cluster(w->machines[survivors.ids[0] - 1].server->node);
    int leader = sim_leader(w->cluster);
    if (leader >= 0 && is_among(&survivors, &w->machines[leader]) && prng_chance(&w->rng, 50) &&
        log_durable(w->machines[leader].server->node->log) >= sim_applied_last(w->cluster->checks)) {
        here = (struct band_members){.n = 1, .ids = {(uint64_t)leader + 1}};
        elsewhere = survivors;
        band_remove(&elsewhere, here.ids[0]);
    }
    sim_say(w->cluster, "laws: quorumfs recover, with %u survivors here and %u elsewhere", here.n, elsewhere.n);
    stop_all(w, &survivors);
    struct laws_machine *best = laws_run_recover(w, &here, &elsewhere);
    if (!best) { /* It asks for the missing disks. */
        laws_end_faults(w, UINT64_MAX);
        best = laws_run_recover(w, &here, &elsewhere);
    }
    if (!best) sim_fail(w->cluster, "`recover` fails although all faults have ended");
    sim_record_disaster(w->cluster, &survivors);
    laws_switch_on(w, best);
    sim_start(w->cluster->world, SIM_CLIENT_PROC);
    laws_connect(w);
    w->in_trial = true;
    add_survivors(w, &survivors, former, node_cluster(best->server->node));
    w->in_trial = false;
}

void laws_recover_from(struct laws *w, struct band_members survivors)
{
    laws_recover_with_losses(w, survivors);
    w->in_trial = true;
    delete_lost_files(w);
    w->in_trial = false;
}

/* The survivors may lag, lack a data disk or be witnesses, but one of them can store all data. */
void laws_recover(struct laws *w)
{
    struct band_members survivors = {0};
    bool has_storage = false;
    laws_each_machine(m, w)
    {
        if (!laws_serves(m) || !m->voter || m->server->lost || m->small || !prng_chance(&w->rng, 60)) continue;
        band_add(&survivors, laws_id(m));
        has_storage |= !m->server->witness && (!m->half_broken || !m->server->stores);
    }
    if (has_storage && !w->command.change) laws_recover_from(w, survivors);
}

/* ---- law 7 ---- */

static bool is_candidate(const struct laws_machine *m)
{
    struct node *n = m->server->node;
    if (!n || !m->voter || m->server->witness || m->had_disk_fault) return false;
    return !n->data->surplus.fenced && !n->data->refill.replaying && !n->in.active;
}

static bool admits_incomplete_state(const struct laws_machine *m)
{
    struct node_status status;
    node_status(m->server->node, &status);
    return status.no_complete_state;
}

/* It counts as a full member only because the bands that it lacked have been deleted since it fell behind. */
static bool was_partial(const struct laws_machine *m)
{
    const struct fallback *kept = &m->server->node->data->fallback;
    return kept->state == FALLBACK_KEPT && !laws_was_assigned_all(m->server, kept->index);
}

/* Only a fault can keep data from a member. Its status then has to warn of that. */
static void judge(struct laws *w, struct laws_machine *m)
{
    const struct laws_recovery r = laws_try_recovery_of(m->server, &w->documents);
    if (!r.assigned_all || (r.unreadable_bytes && was_partial(m))) return;
    w->recovered_all |= r.intact_bytes && !r.unreadable_bytes;
    uint64_t expired = m->small ? laws_expired_snapshots(w) : 0; /* for space, which law 2 judges */
    if (r.has_whole_snapshot) m->expired_before = expired;
    if (r.unreadable_bytes && m->owes_snapshot && !r.has_whole_snapshot && expired == m->expired_before)
        laws_broken(w, LAW_FULL_MEMBER, "the full server %u has lost its last whole snapshot", laws_id(m));
    m->owes_snapshot |= m->small && r.has_whole_snapshot;
    m->was_hindered &= r.unreadable_bytes || r.index < sim_applied_last(w->cluster->checks);
    m->was_hindered |= m->small || laws_has_link_fault(w, m); /* The next tick would be too late. */
    m->was_incomplete |= r.unreadable_bytes > 0;
    if (r.unreadable_bytes && !(m->was_hindered && admits_incomplete_state(m)))
        laws_broken(w, LAW_FULL_MEMBER,
                    "recovery from server %u at entry %" PRIu64 " leaves %" PRIu64 " bytes unreadable", laws_id(m),
                    r.index, r.unreadable_bytes);
}

/* A trial copies the disks, so it is repeated only while a member lacks data or entries, and rarely once it warns. */
void laws_check_full_members(struct laws *w)
{
    unsigned storage = 0;
    laws_each_machine(m, w) storage += m->member && !m->server->witness;
    laws_each_machine(m, w)
    {
        m->owes_snapshot &= m->small && laws_recent_target(w) >= storage;
        const struct node *n = m->server->node;
        if (!is_candidate(m) || n->applied == m->judged_at) continue;
        bool lacks = n->report.omitted_index || n->report.missing_bytes || n->applied > log_durable(n->log);
        if (!lacks || (m->was_incomplete && admits_incomplete_state(m) && w->ticks % LAWS_REVIEW_TICKS)) continue;
        judge(w, m);
        m->judged_at = n->report.omitted_index || n->report.missing_bytes ? 0 : n->applied;
    }
}

static bool owes_all_files(struct laws *w, const struct laws_machine *m)
{
    struct band b;
    laws_each_file(f, w)
    {
        if (data__band_at(m->server->node->data, f->range.index, &b) &&
            ((f->k && !(f->is_film && b.kept_code.mixed)) || !band_owed_by(&b, laws_id(m))))
            return false;
    }
    return true;
}

void laws_try_full_member(struct laws *w)
{
    struct laws_machine *last = NULL;
    laws_each_machine(m, w)
    {
        if (!is_candidate(m) || !owes_all_files(w, m)) continue;
        if (!last || log_durable(m->server->node->log) <= log_durable(last->server->node->log)) last = m;
    }
    if (last) judge(w, last);
}
