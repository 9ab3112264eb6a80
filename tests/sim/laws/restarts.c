/* restarts.c - law 8: after any members restart and report, a lasting fault has the same problems and permits the same
 * writes, and no snapshot is deleted that was kept before. */
#include "tests/sim/laws/restarts.h"

#define PROBE_BYTES  8192u
#define REST_MS      25000u  /* The leader takes 20 s to find that a member has stalled. */
#define LOSS_REST_MS 65000u  /* A node looks for lost data again once a minute. */
#define LAG_REST_MS  65000u  /* A node that had no space for a checkpoint accepts the next one within a minute. */
#define OUT_REST_MS  50000u  /* In random runs, a silent member is out after at most 40 s. */
#define PASSING_MS   30000u  /* A difference that ends sooner needs no exception. */
#define SETTLE_MS    150000u /* A stalled member is tried again after a minute. */

/* The result of comparing the present problems with earlier ones. */
struct comparison {
    struct laws_text unexplained; /* describes one such difference, or is empty */
    bool explained[LAWS_EXCEPTION_COUNT];
    bool differs;
};

/* Adds the problems that only one of the two lists has. */
static void find_differences(struct laws *w, struct laws_difference d, struct comparison *out)
{
    const struct problems *with = d.begun ? d.now : &d.before->problems,
                          *without = d.begun ? &d.before->problems : d.now;
    problems_each(p, with)
    {
        if (laws_lists_problem(without, p)) continue;
        d.problem = p;
        enum laws_exception exception = laws_explain(w, &d);
        out->differs = true;
        if (exception < LAWS_EXCEPTION_COUNT)
            out->explained[exception] = true;
        else
            snprintf(out->unexplained.text, sizeof out->unexplained.text, "%s has %s: %.180s",
                     problem_code_name(p->code), d.begun ? "begun" : "ended", p->text);
    }
}

static struct comparison compare(struct laws *w, const struct laws_before *before)
{
    struct comparison out = {0};
    struct problems now = health_check(&w->facts);
    find_differences(w, (struct laws_difference){before, &now, .begun = true}, &out);
    find_differences(w, (struct laws_difference){before, &now, .begun = false}, &out);
    problems_free(&now);
    return out;
}

/* The other exceptions mean that the faults or the disks are no longer the same. */
static bool has_same_facts(const struct comparison *c)
{
    for (unsigned i = 0; i < LAWS_EXCEPTION_COUNT; i++)
        if (c->explained[i] && i != EXCEPT_LINK_MEASURED && i != EXCEPT_SCRUB_REPEATED && i != EXCEPT_LOSS_REPORTER)
            return false;
    return !c->unexplained.text[0];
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

static void note_state(struct laws *w, struct laws_before *out)
{
    problems_free(&out->problems);
    laws_note_before(w, out);
    out->problems = health_check(&w->facts);
}

/* The caller frees the problems, also if they keep changing. */
static bool await_rest(struct laws *w, struct laws_before *out)
{
    uint64_t changed_at = laws_now(w);
    note_state(w, out);
    for (uint64_t end = laws_now(w) + SETTLE_MS; laws_now(w) < end && laws_copies(w); laws_sleep(w, 1000)) {
        laws_survey(w); /* note_state() must not be the first to see a change. */
        const struct comparison c = compare(w, out);
        bool had_loss = problems_find(&out->problems, PROBLEM_DATA_LOST, 0);
        note_state(w, out);
        bool loss_ended = had_loss && !problems_find(&out->problems, PROBLEM_DATA_LOST, 0);
        if (loss_ended || !has_same_facts(&c)) changed_at = laws_now(w);
        if (laws_now(w) >= changed_at + rest_ms(w, &out->problems)) return true;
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

/* Returns false if the facts have changed, so that the trial has to be repeated. Nothing has been written since the
 * problems were noted, so no exception explains the deletion of a snapshot. */
static bool check_problems(struct laws *w, const struct laws_before *before, const char *how)
{
    uint64_t begun_at = laws_now(w);
    struct comparison c;
    for (laws_sleep(w, LAWS_NOTICE_MS + 1000);; laws_sleep(w, 1000)) {
        c = compare(w, before);
        if (!c.differs || laws_now(w) >= begun_at + (c.unexplained.text[0] ? SETTLE_MS : PASSING_MS)) break;
    }
    if (laws_expired_snapshots(w) > before->expired)
        laws_broken(w, LAW_RESTART, "after restarts %s, a snapshot was deleted", how);
    if (c.unexplained.text[0]) laws_broken(w, LAW_RESTART, "after restarts %s, %s", how, c.unexplained.text);
    for (unsigned i = 0; i < LAWS_EXCEPTION_COUNT; i++) laws_excuse(w, i, c.explained[i]);
    return has_same_facts(&c);
}

static int try_write(struct laws *w, uint32_t bytes)
{
    int err = laws_write(w, bytes);
    return err == -ETIMEDOUT ? laws_write(w, bytes) : err;
}

/* `earlier` is the result of a write before the restarts. `had_space` means that it was not the last one that fits.
 * A refusal has a margin too, because a start counts on compacting segments that an attempt had found too full. */
static void check_write(struct laws *w, const struct laws_before *before, int earlier, bool had_space)
{
    if (earlier ? earlier != -ENOSPC || had_space : !had_space) return;
    int err = try_write(w, earlier ? PROBE_BYTES + LAWS_SEGMENT / 2 : PROBE_BYTES);
    if (err != earlier)
        laws_broken(w, LAW_RESTART, "after restarts, a write %s", err ? "fails" : "is no longer refused");
    if (laws_expired_snapshots(w) > before->expired)
        laws_broken(w, LAW_RESTART, "after restarts, a write has deleted a snapshot");
}

static bool restart_and_compare(struct laws *w, const struct laws_before *before, int write)
{
    bool had_space = laws_copies(w)->avail_bytes > 0;
    laws_say_health(w);
    sim_say(w->cluster, "laws: restarting all members together");
    laws_restart_together(w);
    if (!check_problems(w, before, "of all members together")) return false;
    sim_say(w->cluster, "laws: restarting all members in turn");
    restart_in_turn(w);
    if (!check_problems(w, before, "of all members in turn")) return false;
    check_write(w, before, write, had_space);
    return true;
}

bool laws_try_restarts(struct laws *w)
{
    enum { ATTEMPTS = 2 };
    bool judged = false;
    laws_begin_trial(w);
    for (unsigned i = 0; i < ATTEMPTS && !judged && laws_copies(w); i++) {
        struct laws_before before = {0};
        int write = try_write(w, PROBE_BYTES);
        judged = await_rest(w, &before) && laws_copies(w) && restart_and_compare(w, &before, write);
        problems_free(&before.problems);
    }
    w->in_trial = false;
    return judged;
}
