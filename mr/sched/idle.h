/* idle.h - measures how long the workers of a job have no task. It is pure, like the scheduler. */
#ifndef QFS_MR_SCHED_IDLE_H
#define QFS_MR_SCHED_IDLE_H

#include "mr/sched/sched.h"

/* Only time in which some task runs is counted. */
struct sched_idle_phase {
    uint64_t ns;
    uint64_t mostly_idle_ns;     /* At least half of the workers had no task. */
    double worker_ns, unused_ns; /* summed over the workers */
    uint32_t workers;            /* the most at one time */
    uint32_t last_task;          /* the one that finished last; the driver sets it */
};

/* A zeroed one has seen nothing. */
struct sched_idle {
    struct sched_idle_phase phases[2];
    enum sched_phase phase;
    uint32_t workers, busy;
    uint64_t since;
};

/* Call it after each step of the scheduler. */
void sched_idle_observe(struct sched_idle *idle, enum sched_phase phase, const struct sched_facts *facts, uint64_t now);

/* Returns the unused share of the workers' time, from 0 to 1. */
double sched_idle_share(const struct sched_idle_phase *p);

/* Returns true if the workers were mostly idle for more than three seconds and a tenth of the phase. */
bool sched_idle_is_notable(const struct sched_idle_phase *p);

#endif
