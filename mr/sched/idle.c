/* idle.c - see idle.h. */
#include "mr/sched/idle.h"

#define NOTABLE_NS (3 * NS_PER_S)

void sched_idle_observe(struct sched_idle *idle, enum sched_phase phase, const struct sched_facts *facts, uint64_t now)
{
    check(facts->busy <= facts->workers && now >= idle->since);
    struct sched_idle_phase *p = &idle->phases[idle->phase];
    uint64_t ns = idle->busy ? now - idle->since : 0;
    p->ns += ns;
    p->worker_ns += (double)ns * idle->workers;
    p->unused_ns += (double)ns * (idle->workers - idle->busy);
    if (2 * idle->busy <= idle->workers) p->mostly_idle_ns += ns;
    if (idle->workers > p->workers) p->workers = idle->workers;
    idle->phase = phase;
    idle->workers = facts->workers;
    idle->busy = facts->busy;
    idle->since = now;
}

double sched_idle_share(const struct sched_idle_phase *p) { return p->ns ? p->unused_ns / p->worker_ns : 0; }

bool sched_idle_is_notable(const struct sched_idle_phase *p)
{
    return p->mostly_idle_ns > NOTABLE_NS && p->mostly_idle_ns > p->ns / 10;
}
