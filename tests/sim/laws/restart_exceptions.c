/* restart_exceptions.c - see restarts.h. */
#include "tests/sim/laws/restarts.h"

#include "raft/log/store_change.h"

#define IS(p, name) ((p)->code == PROBLEM_##name)

/* ---- the evidence ---- */

static unsigned count_copies_on_small(struct laws *w)
{
    unsigned count = 0;
    laws_each_machine(m, w)
    {
        laws_each_file(f, w) count += laws_serves(m) && m->small && laws_copy_on(f, m)->state == COPY_INTACT;
    }
    return count;
}

static unsigned count_damaged(struct laws *w, const struct laws_machine *m)
{
    unsigned count = 0;
    laws_each_file(f, w) count += laws_copy_on(f, m)->state == COPY_DAMAGED;
    return count;
}

/* `disk remove` was killed after the node had released the empty store, and before the configuration was changed. */
static bool lists_released_store(struct laws *w, const struct laws_machine *m)
{
    const struct node_facts *n = facts_find(&w->facts, laws_id(m));
    const struct sim_stores *stores = m->server->stores;
    for (unsigned i = 0; n && n->answered && stores && i < stores->n; i++)
        if (!stores->unlisted[i] && !change_find_store(&n->status, sim_store_path(i)) && laws_store_retires(m, i))
            return true;
    return false;
}

static uint64_t free_bytes(const struct laws_machine *m)
{
    return m->server->node ? sim_disk_room(m->server->disk) : 0;
}

static uint64_t checkpoint_index(const struct laws_machine *m)
{
    struct node_status status = {0};
    if (m->server->node) node_status(m->server->node, &status);
    return status.checkpoint_index;
}

_Static_assert(SIM_SERVERS_MAX <= CHAR_BIT, "laws_before.droppers has a bit for each machine");

static uint8_t droppers_of(struct laws *w, struct laws_file *f)
{
    unsigned set = 0;
    laws_each_machine(m, w) set |= (unsigned)(laws_serves(m) && laws_copy_on(f, m)->dropped) << m->server->at;
    return laws_intact_copies(w, f) ? 0 : (uint8_t)set;
}

void laws_note_before(struct laws *w, struct laws_before *out)
{
    out->copies_on_small = count_copies_on_small(w);
    laws_each_file(f, w) out->droppers[f - w->files] = droppers_of(w, f);
    out->expired = laws_expired_snapshots(w);
    out->snapshot_bytes = w->view.leader ? status_or(w->view.leader->snapshot_bytes, 0) : 0;
    laws_each_machine(m, w)
    {
        out->machines[m->server->at].met_quota = laws_has_met_quota(m);
        out->machines[m->server->at].avail = free_bytes(m);
        out->machines[m->server->at].checkpoint = checkpoint_index(m);
        bool *has_file = out->machines[m->server->at].has_file;
        laws_each_file(f, w) has_file[f - w->files] = laws_copy_on(f, m)->state == COPY_INTACT;
        out->machines[m->server->at].damaged_copies = count_damaged(w, m);
        out->machines[m->server->at].lists_released_store = lists_released_store(w, m);
    }
}

bool laws_lists_problem(const struct problems *list, const struct problem *p)
{
    problems_each(other, list)
    {
        if (problem_id(other) == problem_id(p)) return true;
    }
    return false;
}

/* ---- the exceptions ---- */

static bool concerns_copies(const struct problem *p)
{
    return IS(p, COPIES_MISSING) || IS(p, REPAIR_STUCK) || IS(p, MOVE_STUCK) || IS(p, NODE_CATCHING_UP) ||
           IS(p, FETCH_STALLED);
}

static bool concerns_loss(const struct problem *p) { return IS(p, DATA_LOST) || IS(p, DATA_UNREACHABLE); }

static bool concerns_cluster_space(const struct problem *p) { return IS(p, CLUSTER_FULL) || IS(p, CLUSTER_FILLING); }

static bool concerns_member_space(const struct problem *p)
{
    return IS(p, DISK_FILLING) || IS(p, DISK_FULL) || IS(p, LOG_FULL);
}

/* The quality of a link is measured from its recent traffic. */
static bool has_measured_link(struct laws *w, const struct laws_difference *d)
{
    bool has_fault = false;
    laws_each_machine(m, w) has_fault |= laws_has_link_fault(w, m);
    return (IS(d->problem, LINK_SLOW) || IS(d->problem, LINK_LOSSY)) && (has_fault || !d->begun);
}

/* A start repeats a scrub that has left damage, and the new one may succeed. */
static bool has_repeated_scrub(struct laws *w, const struct laws_difference *d)
{
    bool had_fault = false; /* A member with sound disks can lack data that was lost elsewhere. */
    laws_each_machine(m, w) had_fault |= m->had_disk_fault;
    return IS(d->problem, SCRUB_UNREPAIRED) && had_fault;
}

/* Besides its holders, any member that has tried to fetch or read such data reports it. */
static bool has_other_reporter(struct laws *w, const struct laws_difference *d)
{
    const struct problems *other = d->begun ? &d->before->problems : d->now;
    if (!IS(d->problem, DATA_LOST) && !IS(d->problem, NODE_CATCHING_UP)) return false;
    return problems_find(other, PROBLEM_DATA_LOST, 0) || problems_find(other, PROBLEM_DATA_UNREACHABLE, 0);
}

/* A start reads and writes disks that were idle. It also scans the newest file data, and omits its damaged pages. */
static bool has_met_fault(struct laws *w, const struct laws_difference *d, const struct laws_machine *m)
{
    bool found = count_damaged(w, m) < d->before->machines[m->server->at].damaged_copies;
    problems_each(p, d->now) found |= (IS(p, DISK_FAULTY) || IS(p, DISK_ERRORS)) && p->node == laws_id(m) &&
                                      !laws_lists_problem(&d->before->problems, p);
    return (found && m->had_disk_fault) || (laws_has_met_quota(m) && !d->before->machines[m->server->at].met_quota);
}

/* A drain whose command is gone ends when a repair needs the member. Its disks must have a copy that counts again. */
static bool has_recalled_leaver(struct laws *w, const struct laws_difference *d)
{
    if (!IS(d->problem, REMOVAL_UNFINISHED) || d->begun) return false;
    const struct laws_machine *m = &w->machines[d->problem->node - 1];
    bool counts = false;
    laws_each_file(f, w) counts |= laws_copy_on(f, m)->state == COPY_INTACT && laws_is_counted(w, f, m);
    return counts;
}

static bool has_found_disk_fault(struct laws *w, const struct laws_difference *d)
{
    const struct problem *p = d->problem;
    bool is_own = IS(p, DISK_FAULTY) || IS(p, DISK_ERRORS) || concerns_member_space(p);
    bool is_shared = concerns_copies(p) || concerns_loss(p) || concerns_cluster_space(p) || has_recalled_leaver(w, d);
    laws_each_machine(m, w)
    {
        if ((is_shared || (is_own && p->node == laws_id(m))) && has_met_fault(w, d, m)) return true;
    }
    return false;
}

/* The schedule goes on during a trial, and may drop the last snapshot that refers to lost data. */
static bool has_loss_aged_out(struct laws *w, const struct laws_difference *d)
{
    const struct status *leader = w->view.leader;
    bool follows_loss = concerns_loss(d->problem) || concerns_copies(d->problem) || IS(d->problem, SCRUB_UNREPAIRED);
    if (d->begun || !follows_loss || !leader) return false;
    bool aged_out = problems_find(&d->before->problems, PROBLEM_DATA_LOST, 0) &&
                    !problems_find(d->now, PROBLEM_DATA_LOST, 0) &&
                    status_below(leader->snapshot_bytes, d->before->snapshot_bytes);
    laws_each_file(f, w) aged_out &= laws_intact_copies(w, f) > 0;
    return aged_out;
}

/* A node does not sync the deletion of a surplus copy, and uses the copy if a start finds it. No serving member may
 * have had the file before, and it must now be intact on one that had dropped it. */
static bool has_regained_dropped_copy(struct laws *w, const struct laws_difference *d)
{
    bool regained = false;
    laws_each_machine(m, w)
    {
        laws_each_file(f, w) regained |=
            d->before->droppers[f - w->files] >> m->server->at & 1 && laws_copy_on(f, m)->state == COPY_INTACT;
    }
    return regained && (concerns_copies(d->problem) || (concerns_loss(d->problem) && !d->begun));
}

/* Only a start reads the configuration. */
static bool has_found_released_store(struct laws *w, const struct laws_difference *d)
{
    return IS(d->problem, DISK_REMOVAL_UNFINISHED) && d->before->machines[d->problem->node - 1].lists_released_store;
}

/* A start can gain a full member enough space for its backlog. The disks must show that no copy is missing any more. */
static bool has_stored_missing_copies(struct laws *w, const struct laws_difference *d)
{
    bool stored = !d->begun && concerns_copies(d->problem) && count_copies_on_small(w) > d->before->copies_on_small;
    laws_each_file(f, w) stored &= laws_excused_copies(w, f) >= laws_recent_target(w);
    return stored;
}

/* A member without its store can put a small backlog into a segment that compaction opens. It must have lacked space
 * before, and its disk must now have a file that it lacked. */
static bool has_stored_own_backlog(struct laws *w, const struct laws_difference *d)
{
    const struct problem *p = d->problem, *stuck = problems_find(&d->before->problems, PROBLEM_REPAIR_STUCK, 0);
    if (d->begun || !IS(p, NODE_CATCHING_UP) || !problems_find(d->now, PROBLEM_DISK_FAULTY, p->node)) return false;
    const struct laws_machine *m = &w->machines[p->node - 1];
    const bool *had_file = d->before->machines[m->server->at].has_file;
    bool stored = false;
    laws_each_file(f, w) stored |= !had_file[f - w->files] && laws_copy_on(f, m)->state == COPY_INTACT;
    return stored && stuck && strstr(stuck->text, "too little free space");
}

/* A witness stands in for a full holder until its own space runs out, which a start can bring about. It must have kept
 * more data than it has free now, and its free space must have changed. */
static bool has_filled_witness(struct laws *w, const struct laws_difference *d)
{
    if (!d->begun || !(IS(d->problem, COPIES_MISSING) || IS(d->problem, REPAIR_STUCK))) return false;
    laws_each_machine(m, w)
    {
        const bool *had_file = d->before->machines[m->server->at].has_file;
        uint64_t kept = 0, then = d->before->machines[m->server->at].avail;
        laws_each_file(f, w) kept += had_file[f - w->files] ? f->range.n : 0;
        if (m->server->witness && laws_serves(m) && kept > free_bytes(m) && free_bytes(m) != then) return true;
    }
    return false;
}

static bool stores_no_entries(const struct problems *list, const struct laws_machine *m)
{
    const struct problem *p = problems_find(list, PROBLEM_LOG_FULL, laws_id(m));
    return p && strstr(p->text, "cannot store new entries");
}

/* A checkpoint that has outgrown its file fits again when the member discards data that the cluster has deleted. It
 * must have stored no entries before, and must now have a newer checkpoint and store entries. */
static bool has_fitted_checkpoint(struct laws *w, const struct laws_difference *d)
{
    if (d->begun || !(concerns_copies(d->problem) || IS(d->problem, DATA_UNREACHABLE))) return false;
    laws_each_machine(m, w)
    {
        bool resumed = stores_no_entries(&d->before->problems, m) && !stores_no_entries(d->now, m);
        if (resumed && checkpoint_index(m) > d->before->machines[m->server->at].checkpoint) return true;
    }
    return false;
}

/* A start closes the open payload segment, its elections add entries, and its checkpoint releases the log. On a nearly
 * full disk, that crosses a limit. The free space must have changed, and for a member's own problem in the direction
 * that it indicates. The cluster can gain space when a member loses some, because it then continues without that
 * member. */
static bool has_changed_space(struct laws *w, const struct laws_difference *d)
{
    const struct problem *p = d->problem;
    laws_each_machine(m, w)
    {
        uint64_t then = d->before->machines[m->server->at].avail, now = free_bytes(m);
        if (concerns_cluster_space(p) && m->small && now != then) return true;
        if (concerns_member_space(p) && p->node == laws_id(m) && (d->begun ? now < then : now > then)) return true;
    }
    return false;
}

enum laws_exception laws_explain(struct laws *w, const struct laws_difference *d)
{
    static const struct {
        enum laws_exception exception;
        bool (*applies)(struct laws *w, const struct laws_difference *d);
    } rules[] = {
        {EXCEPT_LINK_MEASURED, has_measured_link},         {EXCEPT_SCRUB_REPEATED, has_repeated_scrub},
        {EXCEPT_LOSS_REPORTER, has_other_reporter},        {EXCEPT_FOUND_AT_START, has_found_disk_fault},
        {EXCEPT_LOSS_AGED_OUT, has_loss_aged_out},         {EXCEPT_DROP_UNDONE, has_regained_dropped_copy},
        {EXCEPT_RELEASED_STORE, has_found_released_store}, {EXCEPT_SPACE_CHANGED, has_stored_missing_copies},
        {EXCEPT_SPACE_CHANGED, has_changed_space},         {EXCEPT_SPACE_CHANGED, has_stored_own_backlog},
        {EXCEPT_SPACE_CHANGED, has_fitted_checkpoint},     {EXCEPT_SPACE_CHANGED, has_filled_witness},
    };
    for (size_t i = 0; i < sizeof rules / sizeof *rules; i++)
        if (rules[i].applies(w, d)) return rules[i].exception;
    return LAWS_EXCEPTION_COUNT;
}
