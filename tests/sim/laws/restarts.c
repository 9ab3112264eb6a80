/* restarts.c - law 8: after any members restart and report, a lasting fault has the same problems and permits the same
 * writes, and no snapshot is deleted that was kept before. */
#include "tests/sim/laws/laws.h"

#include "admin/monitor/health.h"
#include "raft/log/store_change.h"

#define PROBE_BYTES  8192u
#define REST_MS      25000u  /* The leader takes 20 s to find that a member has stalled. */
#define LOSS_REST_MS 65000u  /* A node looks for lost data again once a minute. */
#define LAG_REST_MS  65000u  /* A node that had no space for a checkpoint accepts the next one within a minute. */
#define OUT_REST_MS  50000u  /* In random runs, a silent member is out after at most 40 s. */
#define SETTLE_MS    150000u /* A stalled member is tried again after a minute. */

/* The simulated clocks differ from this machine's. The quality of a link is measured from its recent traffic. A start
 * repeats a scrub that has left damage, and the new one may succeed. */
static bool is_comparable(const struct problem *p)
{
    return p->code != PROBLEM_CLOCK_WRONG && p->code != PROBLEM_LINK_SLOW && p->code != PROBLEM_LINK_LOSSY &&
           p->code != PROBLEM_SCRUB_UNREPAIRED;
}

/* A start writes a checkpoint and gives up waiting entries, which moves a full member from one of these to another. */
static bool is_lack_of_space(struct laws *w, const struct problem *p)
{
    if (!p->node || !w->machines[p->node - 1].small) return false;
    return p->code == PROBLEM_LOG_FULL || p->code == PROBLEM_DISK_FULL || p->code == PROBLEM_DISK_FILLING ||
           p->code == PROBLEM_NODE_LAGGING || p->code == PROBLEM_NODE_CATCHING_UP || p->code == PROBLEM_FETCH_STALLED;
}

/* Besides its holders, any member that has tried to fetch or read such data reports it. */
static bool is_reported_otherwise(const struct problems *list, const struct problem *p)
{
    if (p->code != PROBLEM_DATA_LOST && p->code != PROBLEM_NODE_CATCHING_UP) return false;
    return problems_find(list, PROBLEM_DATA_LOST, 0) || problems_find(list, PROBLEM_DATA_UNREACHABLE, 0);
}

static bool has_same(struct laws *w, const struct problems *list, const struct problem *p)
{
    bool has_similar = p->code == PROBLEM_CLUSTER_FILLING && w->may_be_full;
    problems_each(other, list)
    {
        if (problem_id(other) == problem_id(p)) return true;
        has_similar |= other->node == p->node && is_lack_of_space(w, p) && is_lack_of_space(w, other);
    }
    return laws_excuse(w, EXCEPT_FULL_MEMBER, has_similar) ||
           laws_excuse(w, EXCEPT_LOSS_REPORTER, is_reported_otherwise(list, p));
}

/* Returns a problem of `a` that `b` lacks, or NULL. */
static const struct problem *find_missing(struct laws *w, const struct problems *a, const struct problems *b)
{
    problems_each(p, a)
    {
        if (is_comparable(p) && !has_same(w, b, p)) return p;
    }
    return NULL;
}

/* A start reads and writes disks that were idle, and may be the first to meet their fault. */
static bool has_found_disk_fault(struct laws *w, const struct problems *before)
{
    struct problems now = health_check(&w->facts);
    bool found = false;
    problems_each(p, &now) found |= (p->code == PROBLEM_DISK_FAULTY || p->code == PROBLEM_DISK_ERRORS) &&
                                    w->machines[p->node - 1].had_disk_fault && !has_same(w, before, p);
    problems_free(&now);
    return laws_excuse(w, EXCEPT_FOUND_AT_START, found);
}

/* Describes how the present problems differ from `before`. The text is empty if they are the same. */
static struct laws_text compare(struct laws *w, const struct problems *before)
{
    struct laws_text out = {""};
    struct problems now = health_check(&w->facts);
    const struct problem *ended = find_missing(w, before, &now), *begun = find_missing(w, &now, before);
    const struct problem *p = ended ? ended : begun;
    if (p)
        snprintf(out.text, sizeof out.text, "%s has %s: %.180s", problem_code_name(p->code), ended ? "ended" : "begun",
                 p->text);
    problems_free(&now);
    return out;
}

/* A silent member is declared out when its time has passed, with or without a restart. */
static uint64_t rest_ms(struct laws *w, const struct problems *problems)
{
    const struct kv_copies_status *copies = laws_copies(w);
    if (problems_find(problems, PROBLEM_DATA_LOST, 0)) return LOSS_REST_MS;
    if (problems_find(problems, PROBLEM_NODE_LAGGING, 0)) return LAG_REST_MS;
    for (unsigned i = 0; copies && copies->placing && i < copies->nmembers; i++)
        if (!copies->members[i].reachable && copies->members[i].state == KV_MEMBER_IN) return OUT_REST_MS;
    return REST_MS;
}

/* The caller frees `out`, also if the problems keep changing. */
static bool await_rest(struct laws *w, struct problems *out)
{
    uint64_t changed_at = laws_now(w);
    *out = health_check(&w->facts);
    for (uint64_t end = laws_now(w) + SETTLE_MS; laws_now(w) < end && laws_copies(w); laws_sleep(w, 1000)) {
        if (compare(w, out).text[0]) {
            problems_free(out);
            *out = health_check(&w->facts);
            changed_at = laws_now(w);
        }
        if (laws_now(w) >= changed_at + rest_ms(w, out)) return true;
    }
    return false;
}

static bool runs(const struct laws_machine *m) { return m->member && !m->off; }

void laws_restart_together(struct laws *w)
{
    bool ran[SIM_SERVERS_MAX] = {false};
    laws_each_machine(m, w)
    {
        ran[m->server->at] = runs(m);
        if (runs(m)) laws_switch_off(w, m);
    }
    laws_each_machine(m, w)
    {
        if (ran[m->server->at]) laws_switch_on(w, m);
    }
}

static void restart_in_turn(struct laws *w)
{
    laws_each_machine(m, w)
    {
        if (!runs(m)) continue;
        laws_switch_off(w, m);
        laws_switch_on(w, m);
        laws_sleep(w, 3000);
    }
}

static uint64_t expired_snapshots(struct laws *w)
{
    laws_survey(w);
    return w->view.leader ? status_or(w->view.leader->snapshots_expired, 0) : 0;
}

/* What the cluster has decided before the restarts. */
struct decisions {
    int write;
    bool has_space; /* so the write was not the last one that fits */
    uint64_t expired, snapshot_bytes;
    unsigned copies_on_small;
    bool lists_released_store[SIM_SERVERS_MAX];
    bool was_filling[SIM_SERVERS_MAX];
    uint64_t durable[SIM_SERVERS_MAX];
};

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

/* Only a start reads the configuration. */
static bool has_found_released_store(struct laws *w, const struct decisions *decided)
{
    struct problems now = health_check(&w->facts);
    bool found = false;
    problems_each(p, &now) found |=
        p->code == PROBLEM_DISK_REMOVAL_UNFINISHED && decided->lists_released_store[p->node - 1];
    problems_free(&now);
    return laws_excuse(w, EXCEPT_RELEASED_STORE, found);
}

/* The schedule goes on during a trial, and may drop the last snapshot that refers to lost data. */
static bool has_loss_aged_out(struct laws *w, const struct problems *before, const struct decisions *decided)
{
    const struct status *leader = w->view.leader;
    if (!leader || !problems_find(before, PROBLEM_DATA_LOST, 0)) return false;
    struct problems now = health_check(&w->facts);
    bool aged_out = !problems_find(&now, PROBLEM_DATA_LOST, 0) &&
                    status_below(leader->snapshot_bytes, decided->snapshot_bytes) &&
                    status_or(leader->snapshots_expired, 0) == decided->expired;
    problems_free(&now);
    laws_each_file(f, w) aged_out &= laws_intact_copies(w, f) > 0;
    return laws_excuse(w, EXCEPT_LOSS_AGED_OUT, aged_out);
}

static unsigned count_copies_on_small(struct laws *w)
{
    unsigned count = 0;
    laws_each_machine(m, w)
    {
        laws_each_file(f, w) count += laws_serves(m) && m->small && laws_copy_on(f, m)->state == COPY_INTACT;
    }
    return count;
}

/* A start can gain a full member enough space for its backlog. The disks must show that no copy is missing any more. */
static bool has_stored_missing_copies(struct laws *w, const struct problems *before, const struct decisions *decided)
{
    bool stored = problems_find(before, PROBLEM_COPIES_MISSING, 0) && laws_copies(w) && !laws_copies(w)->short_bytes &&
                  count_copies_on_small(w) > decided->copies_on_small;
    laws_each_file(f, w) stored &= laws_excused_copies(w, f) >= laws_recent_target(w);
    return laws_excuse(w, EXCEPT_STORED_AT_START, stored);
}

static bool is_filling(const struct laws_machine *m)
{
    uint64_t total, avail;
    return runs(m) && disk_space(sim_disk_door(m->server->disk), &total, &avail) == 0 && avail <= total / 10;
}

/* A checkpoint after the start releases log segments, which rightly ends the warning about their disk. */
static bool has_freed_disk(struct laws *w, const struct problems *before, const struct decisions *decided)
{
    struct problems now = health_check(&w->facts);
    const struct problem *p = find_missing(w, before, &now);
    problems_free(&now);
    return laws_excuse(w, EXCEPT_FREED_AT_START,
                       p && p->code == PROBLEM_DISK_FILLING && decided->was_filling[p->node - 1] &&
                           !is_filling(&w->machines[p->node - 1]));
}

static uint64_t durable_index(const struct laws_machine *m)
{
    return m->server->node ? log_durable(node_log(m->server->node)) : 0;
}

static bool lacks_next_segment(const struct laws_machine *m)
{
    uint64_t total, avail;
    return log_blocked(node_log(m->server->node)) && disk_space(sim_disk_door(m->server->disk), &total, &avail) == 0 &&
           avail < LAWS_SEGMENT;
}

/* Elections and scheduled snapshots add entries. A voter with a full disk stores them until its last segment ends. */
static bool has_used_up_log(struct laws *w, const struct problems *before, const struct decisions *decided)
{
    struct problems now = health_check(&w->facts);
    bool stalls = problems_find(&now, PROBLEM_COMMITS_STALLED, 0), used_up = false;
    problems_free(&now);
    laws_each_machine(m, w) used_up |= m->voter && m->small && !problems_find(before, PROBLEM_LOG_FULL, laws_id(m)) &&
                                       durable_index(m) > decided->durable[m->server->at] && lacks_next_segment(m);
    return laws_excuse(w, EXCEPT_LOG_USED_UP, stalls && used_up);
}

/* Returns false if the known faults have changed, so that there is nothing to compare. */
static bool check_problems(struct laws *w, const struct problems *before, const struct decisions *decided,
                           const char *how)
{
    uint64_t end = laws_now(w) + SETTLE_MS;
    laws_sleep(w, LAWS_NOTICE_MS + 1000);
    for (; compare(w, before).text[0] && laws_now(w) < end; laws_sleep(w, 1000))
        if (has_found_disk_fault(w, before) || has_loss_aged_out(w, before, decided) ||
            has_found_released_store(w, decided) || has_stored_missing_copies(w, before, decided) ||
            has_freed_disk(w, before, decided) || has_used_up_log(w, before, decided))
            return false;
    if (compare(w, before).text[0]) laws_broken(w, LAW_RESTART, "after restarts %s, %s", how, compare(w, before).text);
    return true;
}

static int try_write(struct laws *w)
{
    int err = laws_write(w, PROBE_BYTES);
    return err == -ETIMEDOUT ? laws_write(w, PROBE_BYTES) : err;
}

static void check_write(struct laws *w, const struct decisions *before)
{
    if (before->write ? before->write != -ENOSPC || before->has_space : !before->has_space) return;
    int err = try_write(w);
    if (err != before->write)
        laws_broken(w, LAW_RESTART, "after restarts, a write %s", err ? "fails" : "is no longer refused");
    if (expired_snapshots(w) > before->expired) laws_broken(w, LAW_RESTART, "after restarts, a snapshot was deleted");
}

static bool restart_and_compare(struct laws *w, const struct problems *problems, int write)
{
    struct decisions before = {.write = write, .has_space = laws_copies(w)->avail_bytes > 0};
    before.copies_on_small = count_copies_on_small(w);
    before.expired = expired_snapshots(w);
    before.snapshot_bytes = w->view.leader ? status_or(w->view.leader->snapshot_bytes, 0) : 0;
    laws_each_machine(m, w) before.lists_released_store[m->server->at] = lists_released_store(w, m);
    laws_each_machine(m, w) before.was_filling[m->server->at] = is_filling(m);
    laws_each_machine(m, w) before.durable[m->server->at] = durable_index(m);
    sim_say(w->cluster, "laws: restarting all members together");
    laws_restart_together(w);
    if (!check_problems(w, problems, &before, "of all members together")) return false;
    sim_say(w->cluster, "laws: restarting all members in turn");
    restart_in_turn(w);
    if (!check_problems(w, problems, &before, "of all members in turn")) return false;
    check_write(w, &before);
    return true;
}

bool laws_try_restarts(struct laws *w)
{
    enum { ATTEMPTS = 2 };
    bool judged = false;
    laws_begin_trial(w);
    for (unsigned i = 0; i < ATTEMPTS && !judged && laws_copies(w); i++) {
        struct problems problems;
        int write = try_write(w);
        judged = await_rest(w, &problems) && restart_and_compare(w, &problems, write);
        problems_free(&problems);
    }
    w->in_trial = false;
    return judged;
}
