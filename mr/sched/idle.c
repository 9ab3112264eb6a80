/* idle.c - see idle.h. */
#include "mr/sched/idle.h"

#include <stdio.h>

#define NOTABLE_NS (3 * NS_PER_S)

void sched_idle_observe(struct sched_idle *idle, enum sched_phase phase, const struct sched *s, uint64_t now)
{
    const struct sched_facts facts = sched_facts(s);
    check(facts.busy <= facts.workers && now >= idle->since);
    struct sched_idle_phase *p = &idle->phases[idle->phase];
    uint64_t ns = idle->busy ? now - idle->since : 0;
    p->ns += ns;
    p->worker_ns += (double)ns * idle->workers;
    p->unused_ns += (double)ns * (idle->workers - idle->busy);
    if (2 * (idle->busy + idle->deferred) <= idle->workers) p->mostly_idle_ns += ns;
    if (idle->workers > p->workers) p->workers = idle->workers;
    idle->phase = phase;
    idle->workers = facts.workers;
    idle->busy = facts.busy;
    idle->deferred = sched_deferred(s);
    idle->since = now;
}

static void set_host(struct sched_idle *idle, struct sched_timing *timing, const char *host)
{
    for (enum sched_phase phase = SCHED_MAP; phase <= SCHED_REDUCE; phase++) {
        const char *known = idle->phases[phase].last.host;
        idle->has_several_hosts |= *known && strncmp(known, host, SCHED_HOST_BYTES - 1) != 0;
    }
    snprintf(timing->host, sizeof timing->host, "%s", host);
}

void sched_idle_finished(struct sched_idle *idle, const struct sched_effect *e, uint64_t bytes, const char *host)
{
    struct sched_idle_phase *p = &idle->phases[e->phase];
    struct sched_timing timing = {.task = e->task, .ns = e->ran_ns, .bytes = bytes};
    if (p->last.ns && !p->last.was_overtaken) {
        p->earlier_n++;
        p->earlier_ns += (double)p->last.ns;
        p->earlier_bytes += (double)p->last.bytes;
    }
    set_host(idle, &timing, host);
    p->last = timing;
}

void sched_idle_cancelled(struct sched_idle *idle, const struct sched_effect *e, const char *host)
{
    struct sched_timing *last = &idle->phases[e->phase].last;
    if (e->task != last->task || !last->ns || e->ran_ns <= last->ns) return;
    set_host(idle, last, host);
    last->ns = e->ran_ns;
    last->was_overtaken = true;
}

/* A task also has a fixed cost, so one that is smaller than the others need not be faster. */
double sched_idle_slowness(const struct sched_idle_phase *p)
{
    if (!p->earlier_n) return 0;
    double size = ((double)p->last.bytes + 1) / (p->earlier_bytes / p->earlier_n + 1);
    return (double)p->last.ns / (p->earlier_ns / p->earlier_n) / (size > 1 ? size : 1);
}

double sched_idle_share(const struct sched_idle_phase *p) { return p->ns ? p->unused_ns / p->worker_ns : 0; }

bool sched_idle_is_notable(const struct sched_idle_phase *p)
{
    return p->mostly_idle_ns > NOTABLE_NS && p->mostly_idle_ns > p->ns / 10;
}
