/* sched.c - the scheduler (sched.h): PURE, no clock, no system call.
 *
 * A task is idle (in its phase's queue), running (one attempt, or two where a backup was started), done, or awaited: a
 * map task that is done, but whose output is with nobody we know, until a worker says that it has it, or the grace is
 * over. Reduce tasks are assigned only while every map task is done. Each attempt has a number of its own within its
 * task, so whatever arrives late about an old one finds nothing and is dropped; the first attempt that is done wins.
 *
 * Failure modes: a worker leaves (its attempt counts as a loss, its map outputs are awaited), falls silent (evicted,
 * then as if it had left), fails a task (counted, and tried elsewhere; too many: the job is given up), cannot read a
 * map output (the map task runs again, the reduce task waits), or not reach who has it (who may have died: the output
 * is awaited). What a reduce attempt says of an output that has found another holder since the attempt began is out of
 * date. A map task that runs again gives other pairs than before: reduce tasks that have read the old ones run again,
 * too. The driver itself may have been frozen: time in which nobody could be heard does not count as silence. */
#include "mr/sched/sched.h"

#include <stdlib.h>

#include "mr/sched/blame.h"
#include "mr/sched/queue.h"
#include "mr/sched/shares.h"

#define TICK_NS        (1 * NS_PER_S)    /* while a backup may become due */
#define STREAM_TICK_NS (100 * NS_PER_MS) /* while a worker may soon be admitted to a stream */
#define SLOW_EXCESS_NS (1 * NS_PER_S)    /* A machine that has lost less time may only have been unlucky. */
#define WAITS_MAX      3U
#define NOBODY         UINT32_MAX

enum task_state { IDLE, RUNNING, DONE, AWAITED };

struct place {
    uint32_t worker, machine;
};

struct attempt {
    uint32_t worker, no; /* worker NOBODY: none */
    uint64_t began, step;
};

struct task {
    struct sched_stream *stream; /* of which it is a share, or NULL */
    enum task_state state;
    uint32_t next_attempt, failures, losses;
    struct place *failed_at; /* or made an output there that nobody could reach */
    uint32_t failed_at_n;
    uint32_t done_by, done_attempt; /* while DONE; while AWAITED, whose it was */
    uint64_t since, until;          /* DONE: the step in which that was said; AWAITED: so long */
    uint64_t digest;                /* of a map task's last output, which reduce tasks may have read; 0: none */
    bool stored;                    /* while DONE: as in its event */
    struct attempt run[2];
    uint64_t weight;
    struct skip_reports reports; /* of a map task that has skipped records and is not done */
};

struct worker {
    uint32_t id, machine;
    uint64_t heard;
    bool joined;       /* it takes tasks */
    struct task *task; /* what it does; NULL: it is free */
    sched_sites site;
    bool defers;          /* It last found only a task of another site, and left it to that site. */
    uint64_t waits_until; /* at least, for the tasks of other sites; 0: it has not yet wanted one */
    struct sched_reader reader;
    uint64_t map_ns, map_weight; /* of its map attempts that won or were overtaken */
};

/* Why a free worker may leave a task to others. */
struct restraint {
    bool guards_reducer;
    uint64_t wait_ns, prolonged_until;
    uint64_t local_bytes, local_ns; /* of the tasks that have finished at a site with their input */
    bool have_most_waited, is_wait_over;
    uint32_t missing_machines;
    uint32_t site_workers[SCHED_SITES_MAX];
    struct list streams;
    uint64_t review_at; /* when such a worker may get a task after all */
};

struct sched {
    struct sched_config config;
    struct task *tasks[2]; /* by phase */
    struct sched_queue *idle[2];
    struct restraint *restraint;
    uint32_t done[2];
    uint64_t spent_ns[2], spent_weight[2]; /* time and weight of the attempts that won: what is usual */
    uint32_t awaited;
    uint64_t grace_end; /* when the wait for one of those may be over */
    struct worker *workers;
    size_t workers_n, workers_cap;
    uint64_t now, steps;
    struct machines machines;
    uint64_t company_end;
    struct sched_facts facts;
    struct sched_effect *out;
    size_t out_n, out_cap;
};

static uint32_t phase_size(const struct sched *s, enum sched_phase p)
{
    return p == SCHED_MAP ? s->config.maps : s->config.reduces;
}

struct sched *sched_new(const struct sched_config *config, uint64_t now)
{
    struct sched *s = xcalloc(1, sizeof *s);
    check((config->reduces > 0 || config->shared) && config->attempts > 0 && config->losses > 0);
    s->config = *config;
    s->now = now;
    s->grace_end = UINT64_MAX;
    s->company_end = now + config->company_ns;
    s->restraint = xcalloc(1, sizeof *s->restraint);
    s->restraint->review_at = UINT64_MAX;
    list_init(&s->restraint->streams);
    for (enum sched_phase p = SCHED_MAP; p <= SCHED_REDUCE; p++) {
        s->idle[p] = mr__queue_new(phase_size(s, p));
        s->tasks[p] = xcalloc(phase_size(s, p) + 1, sizeof *s->tasks[p]);
        for (uint32_t i = 0; i < phase_size(s, p); i++) {
            struct task *t = &s->tasks[p][i];
            t->run[0].worker = t->run[1].worker = NOBODY;
            t->next_attempt = config->first_attempt;
            t->weight = 1;
        }
    }
    return s;
}

void sched_free(struct sched *s)
{
    if (!s) return;
    for (enum sched_phase p = SCHED_MAP; p <= SCHED_REDUCE; p++) {
        for (uint32_t i = 0; i < phase_size(s, p); i++) {
            free(s->tasks[p][i].failed_at);
            free(s->tasks[p][i].reports.v);
        }
        free(s->tasks[p]);
        mr__queue_free(s->idle[p]);
    }
    for (struct list *it; (it = list_pop_front(&s->restraint->streams));) free(container_of(it, struct sched_stream, link));
    free(s->restraint);
    free(s->workers);
    free(s->machines.v);
    free(s->out);
    free(s);
}

static void await(struct sched *s, struct task *t)
{
    check(t->state == DONE);
    s->done[SCHED_MAP]--;
    s->awaited++;
    t->state = AWAITED;
    t->until = s->now + s->config.grace_ns;
    s->grace_end = min_u64(s->grace_end, t->until);
}

void sched_restore(struct sched *s, enum sched_phase phase, uint32_t task, uint32_t attempt)
{
    check(phase <= SCHED_REDUCE && task < phase_size(s, phase));
    struct task *t = &s->tasks[phase][task];
    check(t->state == IDLE);
    mr__queue_remove(s->idle[phase], task);
    t->done_by = NOBODY;
    t->done_attempt = attempt;
    t->state = DONE;
    s->done[phase]++;
    if (phase == SCHED_MAP && !s->config.shared && !t->stored) await(s, t);
}

void sched_restore_stored(struct sched *s, uint32_t map, uint32_t attempt)
{
    check(map < s->config.maps);
    s->tasks[SCHED_MAP][map].stored = true;
    sched_restore(s, SCHED_MAP, map, attempt);
}

void sched_remember(struct sched *s, uint32_t map, uint64_t digest)
{
    check(map < s->config.maps);
    s->tasks[SCHED_MAP][map].digest = digest;
}

void sched_weigh(struct sched *s, enum sched_phase phase, uint32_t task, uint64_t weight)
{
    check(phase <= SCHED_REDUCE && task < phase_size(s, phase));
    s->tasks[phase][task].weight = max_u64(weight, 1);
    mr__queue_weigh(s->idle[phase], task, max_u64(weight, 1));
}

void sched_place(struct sched *s, uint32_t map, sched_sites sites)
{
    check(map < s->config.maps && sites >> SCHED_SITES_MAX == 0);
    mr__queue_place(s->idle[SCHED_MAP], map, sites);
}

void sched_favor_sites(struct sched *s, uint64_t wait_ns, uint32_t machines)
{
    s->restraint->wait_ns = wait_ns;
    s->restraint->missing_machines = machines;
}

void sched_guard_reducer(struct sched *s) { s->restraint->guards_reducer = true; }

void sched_note_local_run(struct sched *s, uint64_t bytes, uint64_t ran_ns)
{
    struct restraint *r = s->restraint;
    uint32_t waiting = 0, working = r->missing_machines;
    for (const struct worker *w = s->workers; w < s->workers + s->workers_n; w++) {
        working += w->task != NULL;
        waiting += w->joined && !w->task && w->defers;
    }
    r->local_bytes += bytes;
    r->local_ns += ran_ns;
    r->prolonged_until = s->now + r->wait_ns;
    if (waiting <= working) return;
    r->have_most_waited = true;
    r->is_wait_over |= (double)r->local_bytes * working * NS_PER_S < (double)r->local_ns * SCHED_SLOW_LINK_RATE;
    r->review_at = s->now;
}

/* Queues the next share if the previous one has started. It comes last, because its readers take it out of turn. */
static void offer_share(struct sched *s, struct sched_stream *stream)
{
    uint32_t offered = stream->next;
    while (stream->next < stream->end && s->tasks[SCHED_MAP][stream->next].state != IDLE) stream->next++;
    if (stream->next > offered && stream->next < stream->end) mr__queue_push_back(s->idle[SCHED_MAP], stream->next);
}

void sched_share_stream(struct sched *s, uint32_t first, uint32_t count, uint64_t unpack_ns)
{
    struct sched_stream *stream = xmalloc(sizeof *stream);
    check(s->steps == 0 && count && first + count <= s->config.maps);
    *stream = (struct sched_stream){.first = first, .end = first + count, .next = first, .unpack_ns = unpack_ns};
    list_push_back(&s->restraint->streams, &stream->link);
    for (uint32_t i = first; i < stream->end; i++) {
        s->tasks[SCHED_MAP][i].stream = stream;
        if (i > first) mr__queue_remove(s->idle[SCHED_MAP], i);
    }
    offer_share(s, stream);
}

struct ranked {
    uint64_t size;
    struct task *task;
};

static int by_rank(const void *a, const void *b)
{
    const struct ranked *x = a, *y = b;
    if (x->size != y->size) return x->size > y->size ? -1 : 1;
    return (x->task > y->task) - (x->task < y->task);
}

void sched_largest_first(struct sched *s, const uint64_t *sizes)
{
    struct ranked *v = xcalloc(s->config.maps + 1, sizeof *v);
    check(s->steps == 0);
    for (uint32_t i = 0; i < s->config.maps; i++) {
        unsigned dropped = 0;
        while (sizes[i] >> dropped > UINT8_MAX) dropped++;
        v[i] = (struct ranked){sizes[i] >> dropped << dropped, &s->tasks[SCHED_MAP][i]};
    }
    qsort(v, s->config.maps, sizeof *v, by_rank);
    for (uint32_t i = 0; i < s->config.maps; i++)
        if (v[i].task->state == IDLE) mr__queue_push_back(s->idle[SCHED_MAP], (uint32_t)(v[i].task - s->tasks[SCHED_MAP]));
    free(v);
}

void sched_weigh_running(struct sched *s, uint32_t worker, uint64_t weight)
{
    for (size_t i = 0; i < s->workers_n; i++) {
        struct task *t = s->workers[i].id == worker ? s->workers[i].task : NULL;
        if (t && t >= s->tasks[SCHED_REDUCE] && t < s->tasks[SCHED_REDUCE] + s->config.reduces)
            t->weight = max_u64(weight, 1);
    }
}

const struct sched_effect *sched_effects(const struct sched *s) { return s->out; }

struct sched_facts sched_facts(const struct sched *s)
{
    struct sched_facts f = s->facts;
    f.workers = (uint32_t)s->workers_n;
    f.busy = 0;
    for (size_t i = 0; i < s->workers_n; i++) f.busy += s->workers[i].task != NULL;
    f.maps_done = s->done[SCHED_MAP];
    f.reduces_done = s->done[SCHED_REDUCE];
    f.awaited = s->awaited;
    return f;
}

uint32_t sched_deferred(const struct sched *s)
{
    uint32_t deferring = 0, queued = s->config.maps - s->done[SCHED_MAP];
    for (size_t i = 0; i < s->workers_n; i++) {
        const struct worker *w = &s->workers[i];
        deferring += !w->task && w->defers;
        queued -= w->task && queued;
    }
    return (uint32_t)min_u64(deferring, queued);
}

struct sched_task_facts sched_task(const struct sched *s, enum sched_phase phase, uint32_t task)
{
    static const char *const words[] = {"idle", "running", "done", "awaited"};
    check(phase <= SCHED_REDUCE && task < phase_size(s, phase));
    const struct task *t = &s->tasks[phase][task];
    struct sched_task_facts f = {.state = words[t->state],
                                 .attempts = t->next_attempt - s->config.first_attempt,
                                 .failures = t->failures,
                                 .losses = t->losses,
                                 .attempt = t->done_attempt,
                                 .worker = t->done_by};
    for (int i = 0; i < 2 && t->state == RUNNING; i++) {
        const struct attempt *a = &t->run[i];
        if (a->worker == NOBODY || (f.ran_ns && a->no < f.attempt)) continue;
        f.attempt = a->no;
        f.worker = a->worker;
        f.ran_ns = s->now - a->began + 1;
    }
    return f;
}

static enum sched_phase phase_of(const struct sched *s, const struct task *t)
{
    return t >= s->tasks[SCHED_MAP] && t < s->tasks[SCHED_MAP] + s->config.maps ? SCHED_MAP : SCHED_REDUCE;
}

static uint32_t number_of(const struct sched *s, const struct task *t)
{
    return (uint32_t)(t - s->tasks[phase_of(s, t)]);
}

static void emit(struct sched *s, enum sched_effect_kind kind, uint32_t worker, const struct task *t, uint32_t attempt)
{
    check(!s->facts.over);
    array_reserve(s->out, s->out_n, s->out_cap, 16);
    struct sched_effect *e = &s->out[s->out_n++];
    *e = (struct sched_effect){.kind = kind, .worker = worker, .attempt = attempt};
    if (t) e->phase = phase_of(s, t), e->task = number_of(s, t);
    s->facts.over = kind == SCHED_FINISH || kind == SCHED_GIVE_UP;
}

static struct worker *find_worker(struct sched *s, uint32_t id)
{
    for (size_t i = 0; i < s->workers_n; i++)
        if (s->workers[i].id == id) return &s->workers[i];
    return NULL;
}

static struct attempt *attempt_of(struct task *t, uint32_t worker)
{
    for (int i = 0; i < 2; i++)
        if (t->run[i].worker == worker) return &t->run[i];
    return NULL;
}

static void remember_failure(struct task *t, const struct worker *w)
{
    t->failed_at = xrealloc(t->failed_at, (t->failed_at_n + 1) * sizeof *t->failed_at);
    t->failed_at[t->failed_at_n++] = (struct place){w->id, w->machine};
}

/* ---- from state to state ---- */

/* A task that has failed does not wait for its sites, so that a hopeless job ends soon. */
static void to_idle(struct sched *s, struct task *t)
{
    t->state = IDLE;
    (t->failures || t->reports.n ? mr__queue_push_urgent : mr__queue_push_front)(s->idle[phase_of(s, t)], number_of(s, t));
}

static void from_idle(struct sched *s, struct task *t, enum task_state state)
{
    t->state = state;
    mr__queue_remove(s->idle[phase_of(s, t)], number_of(s, t));
    if (t->stream) offer_share(s, t->stream);
}

/* The attempt is over, however it went; its worker, if it is still there, is free. */
static void end_attempt(struct sched *s, struct task *t, struct attempt *a)
{
    struct worker *w = find_worker(s, a->worker);
    if (w) w->task = NULL;
    if (w) mr__reader_end(&w->reader, s->now);
    a->worker = NOBODY;
    if (t->run[0].worker != NOBODY || t->run[1].worker != NOBODY) return;
    if (t->state == RUNNING) to_idle(s, t);
}

static void give_up_if(struct sched *s, struct task *t, bool too_many, uint32_t worker, uint32_t attempt)
{
    if (too_many && t->state == IDLE && !s->facts.over) emit(s, SCHED_GIVE_UP, worker, t, attempt);
}

static void count_loss(struct sched *s, struct task *t, uint32_t worker, uint32_t attempt)
{
    s->facts.lost++;
    t->losses++;
    give_up_if(s, t, t->losses >= s->config.losses, worker, attempt);
}

/* Its program may have started. */
static void lose_started(struct sched *s, struct task *t, uint32_t worker, uint32_t attempt)
{
    count_loss(s, t, worker, attempt);
    give_up_if(s, t, s->config.once[phase_of(s, t)], worker, attempt);
}

/* A map task's output is gone, and a reduce task still has to read it: after the last one the job is over. */
static void revoke(struct sched *s, struct task *t)
{
    const struct worker *w = t->state == AWAITED ? find_worker(s, t->done_by) : NULL;
    check((t->state == DONE || t->state == AWAITED) && phase_of(s, t) == SCHED_MAP);
    if (w) remember_failure(t, w); /* it lives, and was awaited in vain: a firewall, say */
    if (t->state == DONE)
        s->done[SCHED_MAP]--;
    else
        s->awaited--;
    to_idle(s, t);
    if (t->done_by == NOBODY) return; /* an earlier coordinator's */
    emit(s, SCHED_REVOKE, t->done_by, t, t->done_attempt);
    lose_started(s, t, t->done_by, t->done_attempt);
}

static void remove_worker(struct sched *s, struct worker *w)
{
    struct task *t = w->task;
    uint32_t id = w->id;

    mr__reader_end(&w->reader, s->now);
    mr__reader_start(&w->reader, NULL, 0, s->now);
    if (w->site) s->restraint->site_workers[__builtin_ctz(w->site)]--;
    *w = s->workers[--s->workers_n];
    if (t) {
        struct attempt *a = attempt_of(t, id);
        check(a);
        uint32_t no = a->no;
        end_attempt(s, t, a);
        lose_started(s, t, id, no);
    }
    for (uint32_t i = 0; i < s->config.maps && !s->config.shared; i++) {
        struct task *m = &s->tasks[SCHED_MAP][i];
        if (m->state == DONE && m->done_by == id && !m->stored) await(s, m);
    }
}

/* ---- events ---- */

static void arrived(struct sched *s, const struct sched_event *e)
{
    check(!find_worker(s, e->worker) && e->worker != NOBODY);
    array_reserve(s->workers, s->workers_n, s->workers_cap, 8);
    s->workers[s->workers_n++] = (struct worker){.id = e->worker, .machine = e->machine, .heard = s->now};
}

static void joined(struct sched *s, struct worker *w, sched_sites site)
{
    bool is_new_machine = true;
    check(site >> SCHED_SITES_MAX == 0 && (site & (site - 1)) == 0);
    if (w->joined) return;
    for (size_t i = 0; i < s->workers_n; i++) is_new_machine &= !s->workers[i].joined || s->workers[i].machine != w->machine;
    if (is_new_machine && s->restraint->missing_machines) s->restraint->missing_machines--;
    if (site) s->restraint->site_workers[__builtin_ctz(site)]++;
    w->site = site;
    w->joined = true;
}

static void emit_end(struct sched *s, enum sched_effect_kind kind, const struct task *t, const struct attempt *a)
{
    struct worker *w = find_worker(s, a->worker);
    emit(s, kind, a->worker, t, a->no);
    s->out[s->out_n - 1].ran_ns = s->now - a->began + 1;
    if (!w || phase_of(s, t) != SCHED_MAP) return;
    w->map_ns += s->now - a->began;
    w->map_weight += t->weight;
}

static void cancel_others(struct sched *s, struct task *t)
{
    for (int i = 0; i < 2; i++) {
        struct attempt *a = &t->run[i];
        if (a->worker == NOBODY) continue;
        emit_end(s, SCHED_CANCEL, t, a);
        end_attempt(s, t, a);
    }
}

/* A map program may say other things when it runs again. Parts that were made of both would lack records, or have them
 * twice: what has been reduced so far does not count. */
static void compare(struct sched *s, struct task *t, uint64_t digest)
{
    bool same = !t->digest || t->digest == digest, any = false;
    t->digest = digest;
    for (uint32_t i = 0; i < s->config.reduces && !same; i++) {
        struct task *r = &s->tasks[SCHED_REDUCE][i];
        any = any || r->state != IDLE;
        if (r->state == DONE) {
            s->done[SCHED_REDUCE]--;
            to_idle(s, r);
        }
        cancel_others(s, r);
    }
    if (any) emit(s, SCHED_ANEW, t->done_by, t, t->done_attempt);
}

static void done(struct sched *s, struct task *t, struct attempt *a, uint64_t digest)
{
    enum sched_phase p = phase_of(s, t);
    t->state = DONE;
    t->done_by = a->worker;
    t->done_attempt = a->no;
    t->since = s->steps;
    s->done[p]++;
    s->spent_ns[p] += s->now - a->began;
    s->spent_weight[p] += t->weight;
    emit_end(s, SCHED_COMMIT, t, a);
    end_attempt(s, t, a);
    cancel_others(s, t);
    if (p == SCHED_MAP) compare(s, t, digest);
}

static struct task *task_of(const struct sched *s, const struct sched_event *e)
{
    return e->phase <= SCHED_REDUCE && e->task < phase_size(s, e->phase) ? &s->tasks[e->phase][e->task] : NULL;
}

bool sched_runs(const struct sched *s, const struct sched_event *e)
{
    struct task *t = task_of(s, e);
    struct attempt *a = t ? attempt_of(t, e->worker) : NULL;
    return a && a->no == e->attempt;
}

/* How near to w the task has failed: 0 not on its machine, 1 there, 2 at w itself. */
static int has_failed_at(const struct task *t, const struct worker *w)
{
    int near = 0;
    for (uint32_t i = 0; i < t->failed_at_n && near < 2; i++)
        if (t->failed_at[i].machine == w->machine) near = t->failed_at[i].worker == w->id ? 2 : 1;
    return near;
}

/* ---- skipped records ---- */

static bool is_new_reporter(const struct sched *s, const struct task *t, const struct worker *w)
{
    return !mr__blame_heard(&t->reports, w->machine) && !mr__machine_is_broken(&s->machines, w->machine) &&
           !has_failed_at(t, w);
}

static bool is_credible(const struct sched *s, const struct task *t, const struct worker *w)
{
    return mr__blame_is_credible(&t->reports, &s->machines, w->machine);
}

static bool any_worker(const struct sched *s, const struct task *t,
                       bool (*is)(const struct sched *s, const struct task *t, const struct worker *w))
{
    for (size_t i = 0; i < s->workers_n; i++)
        if (is(s, t, &s->workers[i])) return true;
    return false;
}

static bool needs_report(const struct sched *s, const struct task *t)
{
    if (mr__blame_is_settled(&t->reports, &s->machines)) return false;
    return s->now < s->company_end || any_worker(s, t, is_new_reporter);
}

static void distrust(struct sched *s, const struct task *t, uint32_t machine)
{
    for (size_t i = 0; i < s->workers_n; i++) {
        if (s->workers[i].machine != machine) continue;
        emit(s, SCHED_DISTRUST, s->workers[i].id, t, 0);
        return;
    }
}

static void failed(struct sched *s, struct task *t, struct attempt *a, bool is_certain)
{
    uint32_t worker = a->worker, no = a->no;
    s->facts.failed++;
    t->failures++;
    remember_failure(t, find_worker(s, worker));
    end_attempt(s, t, a);
    give_up_if(s, t, is_certain || t->failures >= s->config.attempts, worker, no);
}

/* An attempt that skipped records counts only when the other machines have had their say. */
static void finished(struct sched *s, struct task *t, struct attempt *a, const struct sched_event *e)
{
    const struct worker *w = find_worker(s, e->worker);
    if (e->has_pairs) mr__machine_produced(&s->machines, w->machine);
    if (e->skipped || t->reports.n) mr__blame_add(&t->reports, w->machine, e->skipped);
    for (uint32_t machine; mr__blame_convict(&t->reports, &s->machines, &machine);) distrust(s, t, machine);
    if (e->skipped && needs_report(s, t)) {
        end_attempt(s, t, a);
    } else if (!e->skipped || is_credible(s, t, w)) {
        t->reports.n = 0;
        t->stored = e->stored;
        done(s, t, a, e->digest);
    } else if (any_worker(s, t, is_credible)) {
        end_attempt(s, t, a);
    } else {
        failed(s, t, a, false);
    }
}

/* The three ways in which a worker says that an attempt is over. */
static void ended(struct sched *s, const struct sched_event *e)
{
    struct task *t = task_of(s, e);
    struct attempt *a = t ? attempt_of(t, e->worker) : NULL;

    if (!sched_runs(s, e)) {
        s->facts.dropped++;
    } else if (e->kind == SCHED_DONE) {
        finished(s, t, a, e);
    } else if (e->kind == SCHED_FAILED) {
        failed(s, t, a, e->is_certain);
    } else {
        end_attempt(s, t, a);
        count_loss(s, t, e->worker, e->attempt);
    }
}

static void output_lost(struct sched *s, const struct sched_event *e)
{
    struct task *t = e->map < s->config.maps ? &s->tasks[SCHED_MAP][e->map] : NULL;
    const struct attempt *a = sched_runs(s, e) ? attempt_of(task_of(s, e), e->worker) : NULL;
    if (!a || !t || t->state != DONE || t->done_attempt != e->output || a->step < t->since)
        s->facts.dropped++;
    else if (e->kind == SCHED_LOST)
        revoke(s, t);
    else
        await(s, t);
}

static void unclaimed(struct sched *s, const struct sched_event *e)
{
    struct task *t = e->task < s->config.maps ? &s->tasks[SCHED_MAP][e->task] : NULL;
    if (t && t->state == AWAITED && t->done_attempt == e->attempt)
        revoke(s, t);
    else
        s->facts.dropped++;
}

/* A worker that has joined brings a map output: as good as any other, whoever made it, and whoever coordinated then. It
 * may have taken it over from a worker of which we do not know yet that it is dead. */
static void held(struct sched *s, const struct sched_event *e, bool joined_worker)
{
    struct task *t = e->task < s->config.maps ? &s->tasks[SCHED_MAP][e->task] : NULL;
    bool moved = t && t->state == DONE && t->done_attempt == e->attempt && t->done_by != e->worker;
    bool unconfirmed = t && e->skipped && ((t->state != DONE && t->state != AWAITED) || t->done_attempt != e->attempt);
    if (!t || !joined_worker || (t->state == DONE && !moved) || unconfirmed) {
        s->facts.dropped++;
        return;
    }
    if (t->state == AWAITED) s->awaited--;
    if (t->state == IDLE) from_idle(s, t, DONE);
    if (!moved) s->done[SCHED_MAP]++;
    t->state = DONE;
    t->done_by = e->worker;
    t->done_attempt = e->attempt;
    t->stored = e->stored;
    t->since = s->steps;
    emit(s, SCHED_COMMIT, e->worker, t, e->attempt);
    cancel_others(s, t);
    compare(s, t, e->digest);
}

static void unstored(struct sched *s)
{
    for (uint32_t i = 0; i < s->config.maps; i++) {
        struct task *t = &s->tasks[SCHED_MAP][i];
        if (t->stored && t->state == DONE && !find_worker(s, t->done_by)) await(s, t);
        t->stored = false;
    }
}

static void handle(struct sched *s, const struct sched_event *e)
{
    struct worker *w = e->kind == SCHED_ARRIVED || e->kind == SCHED_UNCLAIMED || e->kind == SCHED_TICK
                           ? NULL
                           : find_worker(s, e->worker);
    if (w) w->heard = s->now;
    switch (e->kind) {
    case SCHED_ARRIVED:
        arrived(s, e);
        break;
    case SCHED_JOINED:
        if (!w) arrived(s, e);
        joined(s, find_worker(s, e->worker), e->site);
        break;
    case SCHED_LEFT:
        if (w)
            remove_worker(s, w);
        else
            s->facts.dropped++;
        break;
    case SCHED_DONE:
    case SCHED_FAILED:
    case SCHED_STARVED:
        ended(s, e);
        break;
    case SCHED_LOST:
    case SCHED_UNREACHED:
        output_lost(s, e);
        break;
    case SCHED_UNCLAIMED:
        unclaimed(s, e);
        break;
    case SCHED_HELD:
        held(s, e, w != NULL);
        break;
    case SCHED_UNSTORED:
        unstored(s);
        break;
    case SCHED_HEARD:
    case SCHED_TICK:
        break;
    }
}

/* ---- what follows from the state and the time ---- */

static void evict_silent(struct sched *s)
{
    for (size_t i = 0; i < s->workers_n && !s->facts.over;) {
        struct worker *w = &s->workers[i];
        if (s->now - w->heard < s->config.silence_ns) {
            i++;
            continue;
        }
        emit(s, SCHED_EVICT, w->id, NULL, 0);
        remove_worker(s, w);
    }
}

/* The phase whose tasks may begin now. */
static enum sched_phase open_phase(const struct sched *s)
{
    return s->done[SCHED_MAP] == s->config.maps ? SCHED_REDUCE : SCHED_MAP;
}

/* So long the task may take for its weight. */
static uint64_t patience(const struct sched *s, enum sched_phase p, const struct task *t)
{
    double usual = s->spent_weight[p] ? (double)s->spent_ns[p] / (double)s->spent_weight[p] : 0;
    double ns = 3 * usual * (double)t->weight;
    return max_u64(s->config.backup_ns, ns < 1e18 ? (uint64_t)ns : (uint64_t)1e18);
}

/* Returns true if the machine's map tasks took thrice as long for their weight as those of the other machines. */
static bool has_mapped_slowly(const struct sched *s, uint32_t machine)
{
    double ns[2] = {0}, weight[2] = {0};
    for (const struct worker *w = s->workers; w < s->workers + s->workers_n; w++) {
        ns[w->machine == machine] += (double)w->map_ns;
        weight[w->machine == machine] += (double)w->map_weight;
    }
    if (weight[false] == 0) return false;
    double usual = ns[false] / weight[false] * weight[true];
    return ns[true] >= 3 * usual && ns[true] >= usual + SLOW_EXCESS_NS;
}

/* The one attempt that is behind the most, if any: slow for its weight, not only heavy. w is to make a backup of it. */
static struct task *straggler(struct sched *s, enum sched_phase p, const struct worker *w)
{
    struct task *worst = NULL;
    uint64_t most = 0;

    /* Nothing shows how long a sole reduce task should take, so only another machine can prove that its own is slow. */
    bool is_sole = p == SCHED_REDUCE && !s->spent_weight[p] && s->done[p] + 1 == s->config.reduces;
    if (!s->config.backup_ns || (!s->spent_weight[p] && !is_sole)) return NULL;
    for (size_t i = 0; i < s->workers_n; i++) {
        struct task *t = s->workers[i].task;
        if (!t || phase_of(s, t) != p) continue;
        if (is_sole && (t->failures || s->workers[i].machine == w->machine)) continue;
        if (is_sole && s->restraint->guards_reducer && !has_mapped_slowly(s, s->workers[i].machine)) continue;
        /* No backup is to be its last failure, nor is a sick worker to use up all but that. */
        if (t->failures && (t->failures + 1 >= s->config.attempts || (t->failures > 1 && has_failed_at(t, w)))) continue;
        if (t->run[0].worker != NOBODY && t->run[1].worker != NOBODY) continue;
        uint64_t ran = s->now - attempt_of(t, s->workers[i].id)->began, may = patience(s, p, t);
        if (ran < may || (worst && ran - may <= most)) continue;
        worst = t;
        most = ran - may;
    }
    return worst;
}

static void assign(struct sched *s, struct worker *w, struct task *t)
{
    struct attempt *a = attempt_of(t, NOBODY);
    check(a && !w->task);
    if (t->state == IDLE)
        from_idle(s, t, RUNNING);
    else
        s->facts.backups++;
    mr__reader_start(&w->reader, t->stream, number_of(s, t), s->now);
    *a = (struct attempt){.worker = w->id, .no = t->next_attempt++, .began = s->now, .step = s->steps};
    w->task = t;
    s->facts.assigned++;
    emit(s, SCHED_ASSIGN, w->id, t, a->no);
}

/* It may be the worker that is sick, or its machine: what failed there goes to all others first. */
static bool may_take(const struct sched *s, const struct worker *w, const struct task *t)
{
    if (t->reports.n && needs_report(s, t)) return is_new_reporter(s, t, w);
    if (t->reports.n && any_worker(s, t, is_credible)) return is_credible(s, t, w);
    int near = has_failed_at(t, w);
    bool other = false;
    for (size_t i = 0; i < s->workers_n && near && !other; i++)
        other = s->workers[i].joined && has_failed_at(t, &s->workers[i]) < near;
    return !other;
}

struct picking {
    struct sched *s;
    enum sched_phase phase;
    const struct worker *w;
};

static void review_by(struct sched *s, uint64_t at) { s->restraint->review_at = min_u64(s->restraint->review_at, at); }

static bool may_pick(void *arg, uint32_t task)
{
    const struct picking *p = arg;
    const struct task *t = &p->s->tasks[p->phase][task];
    bool adds_reader = t->stream && t->stream->next == task && p->w->reader.stream != t->stream;
    if (!adds_reader || mr__readers_may_grow(t->stream, p->s->now)) return may_take(p->s, p->w, t);
    review_by(p->s, p->s->now + STREAM_TICK_NS);
    return false;
}

static bool waits_for_sites(struct sched *s, struct worker *w, bool is_due_soon)
{
    const struct restraint *r = s->restraint;
    if (r->is_wait_over) return false;
    if (!w->waits_until) w->waits_until = s->now + r->wait_ns;
    uint64_t until = max_u64(w->waits_until, r->prolonged_until);
    if (!is_due_soon || r->have_most_waited) until = min_u64(until, w->waits_until + (WAITS_MAX - 1) * r->wait_ns);
    if (s->now < until) review_by(s, until);
    return s->now < until;
}

/* Its next task; NULL: none now. */
static struct task *pick(struct sched *s, enum sched_phase p, struct worker *w)
{
    struct picking picking = {s, p, w};
    const struct sched_stream *own = p == SCHED_MAP ? w->reader.stream : NULL;
    if (own && own->next < own->end && may_pick(&picking, own->next)) return &s->tasks[p][own->next];
    struct sched_taker taker = {w->site, s->restraint->site_workers, w->site && s->restraint->missing_machines, may_pick, &picking};
    struct sched_choice choice = mr__queue_choose(s->idle[p], &taker);
    w->defers = choice.is_remote && waits_for_sites(s, w, choice.is_due_soon);
    return choice.task == SCHED_NO_TASK || w->defers ? NULL : &s->tasks[p][choice.task];
}

static uint32_t running_on(const struct sched *s, uint32_t machine)
{
    uint32_t n = 0;
    for (size_t i = 0; i < s->workers_n; i++) n += s->workers[i].machine == machine && s->workers[i].task;
    return n;
}

/* Serves the workers whose machines run at most `load` tasks. Returns the next load to serve, or 0 if there is none. */
static uint32_t assign_up_to(struct sched *s, uint32_t load)
{
    uint32_t next = 0;
    for (size_t i = 0; i < s->workers_n; i++) {
        struct worker *w = &s->workers[i];
        enum sched_phase p = open_phase(s);
        if (!w->joined || w->task) continue;
        struct task *t = pick(s, p, w);
        if (!t) t = straggler(s, p, w);
        if (!t) continue;
        uint32_t running = running_on(s, w->machine);
        if (running <= load)
            assign(s, w, t);
        else if (!next || running < next)
            next = running;
    }
    return next;
}

/* The least busy machines come first, so that few tasks use many links and processors. */
static void assign_all(struct sched *s)
{
    s->restraint->review_at = UINT64_MAX;
    for (uint32_t load = 0; (load = assign_up_to(s, load));) continue;
}

static void end_grace(struct sched *s)
{
    if (s->now < s->grace_end) return;
    s->grace_end = UINT64_MAX;
    for (uint32_t i = s->config.maps; i-- > 0 && !s->facts.over;) {
        struct task *t = &s->tasks[SCHED_MAP][i];
        if (t->state != AWAITED) continue;
        if (s->now >= t->until)
            revoke(s, t);
        else
            s->grace_end = min_u64(s->grace_end, t->until);
    }
}

/* A driver that was frozen heard nobody meanwhile: that time is no silence of the workers'. */
static void forgive_own_sleep(struct sched *s, uint64_t now)
{
    uint64_t gap = now - s->now;
    if (gap < s->config.silence_ns / 2) return;
    for (size_t i = 0; i < s->workers_n; i++) s->workers[i].heard += gap;
}

uint64_t sched_deadline(const struct sched *s)
{
    uint64_t at = UINT64_MAX;
    if (s->facts.over) return at;
    for (size_t i = 0; i < s->workers_n; i++) at = min_u64(at, s->workers[i].heard + s->config.silence_ns);
    if (s->workers_n) at = min_u64(at, s->now + s->config.silence_ns / 4);
    if (s->now < s->company_end) at = min_u64(at, s->company_end);
    if (s->awaited) at = min_u64(at, s->grace_end);
    if (s->config.backup_ns && sched_facts(s).busy) at = min_u64(at, s->now + TICK_NS);
    return min_u64(at, s->restraint->review_at);
}

size_t sched_step(struct sched *s, const struct sched_event *e, uint64_t now)
{
    enum sched_phase last = s->config.reduces ? SCHED_REDUCE : SCHED_MAP;
    s->out_n = 0;
    if (s->facts.over) return 0;
    s->steps++;
    if (now > s->now) {
        forgive_own_sleep(s, now);
        s->now = now;
    }
    handle(s, e);
    if (!s->facts.over) evict_silent(s);
    if (!s->facts.over) end_grace(s);
    if (!s->facts.over && s->done[last] == phase_size(s, last)) emit(s, SCHED_FINISH, NOBODY, NULL, 0);
    if (!s->facts.over) assign_all(s);
    return s->out_n;
}
