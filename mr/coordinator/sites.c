/* sites.c - tells the scheduler which machines keep the input of each map task, and measures the local share (state.h).
 *
 * Each member of the input's cluster is a site (mr/sched/queue.h), and a worker belongs to the member that serves the
 * reads of its mount. The first questions precede all tasks. A pool thread asks the others while the job runs. */
#include <stdatomic.h>
#include <stdlib.h>

#include "mr/coordinator/state.h"
#include "mr/plan/cut.h"
#include "mr/plan/where.h"
#include "mr/util.h"

#define TASK_BYTES_MIN ((uint64_t)16 * KIB) /* Fetching less costs no more than asking where it is. */
#define BATCH_TASKS    256U
#define BATCH_NS       (200 * NS_PER_MS)

/* An idle worker waits this long, unless a slow link would carry all of the input sooner. */
#define WAIT_NS (2 * NS_PER_S)

/* The shares are in percent. */
struct placed_task {
    bool is_known, has_run;
    uint8_t everywhere, shares[SCHED_SITES_MAX];
    uint16_t ran_at; /* a site, or none */
};

struct question {
    uint64_t bytes;
    uint32_t task;
};

struct sites {
    struct coord *coord;
    void (*stopped)(struct coord *c);
    const char *path; /* of an input in the cluster; NULL until one is found */
    uint64_t cluster, members[SCHED_SITES_MAX];
    struct placed_task *tasks;
    struct question *questions; /* the largest task first */
    size_t questions_n, asked;
    bool is_asking;
    atomic_bool stops;
    struct locality replies[BATCH_TASKS]; /* to the questions from `asked` on; the cluster is 0 if there was none */
    size_t replies_n;
};

static int largest_first(const void *a, const void *b)
{
    const struct question *x = a, *y = b;
    if (x->bytes != y->bytes) return x->bytes > y->bytes ? -1 : 1;
    return (x->task > y->task) - (x->task < y->task);
}

/* Returns the bytes of their tasks. */
static uint64_t list_questions(struct sites *s)
{
    const struct run *r = s->coord->run;
    uint64_t total = 0;
    s->questions = xcalloc(r->plan.splits_n + 1, sizeof *s->questions);
    for (uint32_t i = 0; i < r->plan.splits_n; i++) {
        uint64_t bytes = mr__plan_task_bytes(&r->plan, &r->plan.splits[i]);
        if (bytes < TASK_BYTES_MIN || (r->restored[SCHED_MAP] && r->restored[SCHED_MAP][i].done)) continue;
        s->questions[s->questions_n++] = (struct question){bytes, i};
        total += bytes;
    }
    qsort(s->questions, s->questions_n, sizeof *s->questions, largest_first);
    return total;
}

static void ask_batch(void *sites)
{
    struct sites *s = sites;
    const struct plan *plan = &s->coord->run->plan;
    size_t count = min_u64(BATCH_TASKS, s->questions_n - s->asked);
    uint64_t deadline = mr__now() + BATCH_NS;
    for (s->replies_n = 0; s->replies_n < count && !s->stops && (!s->replies_n || mr__now() < deadline);
         s->replies_n++) {
        struct locality *reply = &s->replies[s->replies_n];
        if (!mr__where_is_task(plan, &plan->splits[s->questions[s->asked + s->replies_n].task], reply))
            reply->cluster = 0;
    }
}

/* Returns SCHED_SITES_MAX if there are too many members. */
static unsigned site_of(struct sites *s, uint64_t member)
{
    unsigned site = 0;
    while (site < SCHED_SITES_MAX && s->members[site] && s->members[site] != member) site++;
    if (site < SCHED_SITES_MAX) s->members[site] = member;
    return site;
}

/* A task prefers the sites that keep nearly as much as the best one, unless most of its input is everywhere. */
static sched_sites preferred_sites(const struct placed_task *t)
{
    unsigned most = 0;
    sched_sites sites = 0;
    for (unsigned site = 0; site < SCHED_SITES_MAX; site++) most = t->shares[site] > most ? t->shares[site] : most;
    for (unsigned site = 0; site < SCHED_SITES_MAX && most > t->everywhere / 2U; site++)
        if (4U * t->shares[site] >= 3 * most) sites |= 1U << site;
    return sites;
}

static void take_reply(struct sites *s, uint32_t task, const struct locality *reply)
{
    const struct plan *plan = &s->coord->run->plan;
    struct placed_task *t = &s->tasks[task];
    if (!reply->cluster || (s->path && reply->cluster != s->cluster)) return;
    if (!s->path) s->path = plan->files[plan->splits[task].file].path;
    s->cluster = reply->cluster;
    t->is_known = true;
    t->everywhere = reply->everywhere;
    for (unsigned i = 0; i < reply->count; i++) {
        unsigned site = site_of(s, reply->keepers[i].member);
        if (site < SCHED_SITES_MAX) t->shares[site] = reply->keepers[i].share;
    }
    sched_place(s->coord->sched, task, preferred_sites(t));
}

static void take_batch(void *sites)
{
    struct sites *s = sites;
    struct coord *c = s->coord;
    for (size_t i = 0; i < s->replies_n; i++) take_reply(s, s->questions[s->asked++].task, &s->replies[i]);
    s->is_asking = s->path && s->asked < s->questions_n && !s->stops;
    if (s->is_asking) io_work(c->loop, ask_batch, take_batch, s);
    if (!s->is_asking) s->stopped(c);
}

void mr__sites_start(struct coord *c, void (*stopped)(struct coord *c))
{
    const struct run *r = c->run;
    if (!r->launch && !r->o->listen) return;
    struct sites *s = c->sites = xcalloc(1, sizeof *s);
    s->coord = c;
    s->stopped = stopped;
    s->tasks = xcalloc(r->plan.splits_n + 1, sizeof *s->tasks);
    uint64_t bytes = list_questions(s);
    uint32_t machines = r->launch ? (uint32_t)r->settings->hosts_n + (c->wanted > 0) : 0;
    sched_favor_sites(c->sched, min_u64(mr__scale(bytes, NS_PER_S, SCHED_SLOW_LINK_RATE), WAIT_NS), machines);
    ask_batch(s);
    take_batch(s);
    if (!s->path) mr__sites_free(c);
}

void mr__sites_stop(struct coord *c)
{
    if (c->sites) c->sites->stops = true;
}

bool mr__sites_are_busy(const struct coord *c) { return c->sites && c->sites->is_asking; }

void mr__sites_free(struct coord *c)
{
    if (!c->sites) return;
    free(c->sites->tasks);
    free(c->sites->questions);
    free(c->sites);
    c->sites = NULL;
}

/* ---- workers ---- */

const char *mr__sites_input(const struct coord *c) { return c->sites->path; }

sched_sites mr__sites_of_reader(struct coord *c, uint64_t cluster, uint64_t member)
{
    unsigned site = member && cluster == c->sites->cluster ? site_of(c->sites, member) : SCHED_SITES_MAX;
    return site < SCHED_SITES_MAX ? 1U << site : 0;
}

void mr__sites_note_run(const struct peer *p, const struct sched_effect *e)
{
    if (!p->c->sites) return;
    struct placed_task *t = &p->c->sites->tasks[e->task];
    t->has_run = true;
    t->ran_at = (uint16_t)p->site;
    const struct plan *plan = &p->c->run->plan;
    if (preferred_sites(t) & p->site)
        sched_note_local_run(p->c->sched, mr__plan_task_bytes(plan, &plan->splits[e->task]), e->ran_ns);
}

double mr__sites_local_share(const struct coord *c)
{
    double bytes = 0, local = 0;
    for (size_t i = 0; c->sites && i < c->sites->asked; i++) {
        const struct question *q = &c->sites->questions[i];
        const struct placed_task *t = &c->sites->tasks[q->task];
        if (!t->is_known || !t->has_run) continue;
        bytes += (double)q->bytes;
        if (t->ran_at) local += (double)q->bytes * (t->everywhere + t->shares[__builtin_ctz(t->ran_at)]) / 100;
    }
    return bytes > 0 ? local / bytes : -1;
}
