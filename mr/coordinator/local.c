/* local.c - a job in this one process: the same scheduler with one worker, which is a function call; the same bytes
 * come out.
 *
 * What the programs write to stderr goes straight to ours. SIGINT and SIGTERM wait until the next sign of progress, or
 * until we wait for a command, so that nothing is left behind.
 * Commands that hang are killed; an application that does hangs us, too: the second signal ends us as
 * it would have without us. */
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "mr/coordinator/coord.h"
#include "mr/plan/state/address.h"
#include "mr/util.h"
#include "util/interrupt.h"
#include "util/supervisor.h"

struct local {
    struct run *run;
    struct programs programs;
    struct sched *sched;
    uint32_t *held_attempt;   /* by map task */
    char *self;               /* "HOST PID", for the journal */
    struct buf journal;       /* not written yet */
    struct sched_effect next; /* the assignment to carry out */
    bool assigned, over;
    int code;
    uint64_t beaten;
    struct split_file input;
    struct task_result *result; /* while a step is about it */
};

static volatile sig_atomic_t asked; /* to stop, by this signal */

static void on_stop(int signum)
{
    asked = signum;
    interrupt_note(signum);
    signal(SIGINT, SIG_DFL);
    signal(SIGTERM, SIG_DFL);
}

static void stop_if_asked(struct run *r)
{
    if (!asked) return;
    mr__stopped_by(&r->why, asked);
    mr__run_leave(r);
}

/* Shows that this job has a coordinator, now and then; if it has another one now, this one ends. */
static void beat(struct local *l)
{
    uint64_t now = mr__now();
    if (now - l->beaten < l->run->job.beat_ns) return;
    l->beaten = now;
    int rc = mr__jobdir_beat(&l->run->place);
    if (rc == 0) return;
    mr__run_lost(l->run, rc);
    mr__run_leave(l->run);
}

static void idle(void *arg)
{
    struct local *l = arg;
    struct sched_facts f = sched_facts(l->sched);
    stop_if_asked(l->run);
    beat(l);
    mr__progress_show(&l->run->progress, &f);
}

static void touch(void *arg, uint64_t bytes)
{
    struct local *l = arg;
    mr__progress_bytes(&l->run->progress, bytes);
    idle(arg);
}

static void finish(struct local *l)
{
    struct sched_facts f = sched_facts(l->sched);

    l->over = true;
    mr__progress_clear(&l->run->progress);
    int rc = mr__run_publish(l->run, &l->run->why);
    if (rc == -ESTALE) mr__run_lost(l->run, rc);
    if (rc < 0) return;
    l->code = MR_EXIT_OK;
    mr__run_report(l->run, &f, -1);
    mr__run_clean(l->run);
}

static void give_up(struct local *l, const struct sched_effect *e)
{
    l->over = true;
    check(l->result);
    if (mr__jobdir_mine(&l->run->place) == -ESTALE) {
        mr__run_lost(l->run, -ESTALE);
        return;
    }
    mr__run_note_failed_task(l->run, l->result);
    mr__notices_drop_failures(&l->run->progress.notices);
    mr__report(&l->run->why, l->run->o, &l->run->job, &l->run->plan, l->result, mr__run_attempts(l->run), NULL);
    if (mr__retreat_may_help(l->run, e->phase)) mr__retreat_after(l->run, e->task);
}

/* Map outputs are in our own directory and end with us: what the journal says of them is worth no more than the reduce
 * tasks that have read them, and is written with these. */
static void commit(struct local *l, const struct sched_effect *e)
{
    int rc = 0;
    mr__run_journal(&l->journal, e->phase, e->task, e->attempt, l->self, l->result);
    if (e->phase == SCHED_REDUCE || mr__maps_are_final(&l->run->job)) {
        rc = mr__jobdir_append(&l->run->place, buf_slice(&l->journal));
        buf_clear(&l->journal);
    }
    if (l->run->update) l->run->digests[e->task] = l->result->digest;
    mr__run_commit(l->run, e->phase, e->task, e->attempt, &l->result->counters);
    if (rc == 0) return;
    mr__run_lost(l->run, rc);
    l->over = true;
}

static void step(struct local *l, struct sched_event e)
{
    size_t n = sched_step(l->sched, &e, mr__now());
    for (size_t i = 0; i < n; i++) {
        const struct sched_effect *f = &sched_effects(l->sched)[i];
        switch (f->kind) {
        case SCHED_ASSIGN:
            l->next = *f;
            l->assigned = true;
            break;
        case SCHED_COMMIT:
            if (f->phase == SCHED_MAP) l->held_attempt[f->task] = f->attempt;
            commit(l, f);
            break;
        case SCHED_ANEW:
            mr__run_anew(l->run, f->task);
            break;
        case SCHED_FINISH:
            if (!l->over) finish(l);
            break;
        case SCHED_GIVE_UP:
            give_up(l, f);
            break;
        case SCHED_DISTRUST:
        case SCHED_CANCEL:
        case SCHED_EVICT:
        case SCHED_REVOKE:
            break;
        }
    }
}

static void make_task(struct local *l, const struct sched_effect *e, struct task *t)
{
    struct run *r = l->run;
    if (e->phase == SCHED_MAP) {
        mr__run_map_task(r, e->task, e->attempt, t);
        return;
    }
    *t = (struct task){.phase = SCHED_REDUCE, .no = e->task, .attempt = e->attempt};
    t->sources = xcalloc(r->plan.splits_n + 1, sizeof *t->sources);
    mr__run_add_pieces(r, t);
    for (uint32_t m = 0; m < r->plan.splits_n; m++) {
        if (!mr__run_reads_run(r, e->task, m)) continue;
        t->sources[t->sources_n++] = (struct run_source){.path = mr__map_output(r->dir, m, l->held_attempt[m]),
                                                         .parts = r->job.reducers,
                                                         .part = e->task,
                                                         .tag = mr__output_tag(m, l->held_attempt[m])};
    }
}

static void run_assigned(struct local *l)
{
    static const enum sched_event_kind kinds[] = {SCHED_DONE, SCHED_FAILED, SCHED_STARVED, SCHED_STARVED};
    struct task_place at = {.dir = l->run->dir, .input = &l->input, .touch = touch, .idle = idle, .arg = l};
    struct sched_effect e = l->next;
    struct task_result result;
    struct task t;

    l->assigned = false;
    make_task(l, &e, &t);
    mr__task_run(&l->run->job, &l->programs, &t, &at, &result);
    stop_if_asked(l->run);
    beat(l);
    l->result = &result;
    if (result.outcome != TASK_DONE) mr__notices_failure(&l->run->progress.notices, &result, mr__machine_name());
    if (mr__result_drops_pieces(&result)) {
        mr__run_drop_pieces(l->run);
        step(l, (struct sched_event){.kind = SCHED_UNSTORED});
    }
    for (size_t i = 0; i < result.lost_n; i++)
        step(l, (struct sched_event){.kind = SCHED_LOST,
                                     .phase = e.phase,
                                     .worker = 1,
                                     .task = e.task,
                                     .attempt = e.attempt,
                                     .map = (uint32_t)(result.lost[i] >> 32),
                                     .output = (uint32_t)result.lost[i]});
    step(l, (struct sched_event){.kind = kinds[result.outcome],
                                 .is_certain = result.is_certain,
                                 .phase = e.phase,
                                 .worker = 1,
                                 .task = e.task,
                                 .attempt = e.attempt,
                                 .digest = result.digest});
    l->result = NULL;
    mr__result_free(&result);
    mr__task_free(&t);
}

/* They are looked for where the job was started: it may be gone on with from elsewhere. */
static int open_programs(struct run *r, struct programs *out)
{
    int here = open(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    (void)!chdir(r->job.cwd ? r->job.cwd : "/");
    int rc = mr__programs_open(&r->job, out, &r->why);
    if (here >= 0) (void)!fchdir(here);
    if (here >= 0) close(here);
    return rc;
}

int mr__run_local(struct run *r)
{
    struct local l = {.run = r, .code = MR_EXIT_FAILED, .input.fd = -1};
    struct sigaction stop = {.sa_handler = on_stop, .sa_flags = SA_RESTART}, old_int, old_term;

    asked = 0;
    if (open_programs(r, &l.programs) == 0) {
        sigemptyset(&stop.sa_mask);
        sigaction(SIGINT, &stop, &old_int);
        sigaction(SIGTERM, &stop, &old_term);
        l.held_attempt = xcalloc(r->plan.splits_n + 1, sizeof *l.held_attempt);
        SCOPED_TEXT host = mr__this_host();
        l.self = str_printf("%s %d", host, (int)getpid());
        l.sched = mr__run_sched(r, mr__now());
        step(&l, (struct sched_event){.kind = SCHED_JOINED, .worker = 1});
        supervisor_reuse(true);
        while (!l.over && !mr__run_skips_too_many(r)) {
            check(l.assigned);
            run_assigned(&l);
        }
        supervisor_reuse(false);
        sigaction(SIGINT, &old_int, NULL);
        sigaction(SIGTERM, &old_term, NULL);
        r->asked = asked;
    }
    mr__split_forget(&l.input);
    mr__programs_close(&l.programs);
    sched_free(l.sched);
    free(l.held_attempt);
    free(l.self);
    buf_free(&l.journal);
    return l.code;
}
