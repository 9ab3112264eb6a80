/* idle.h - measures how long the workers of a job have no task. It is pure, like the scheduler. */
#ifndef QFS_MR_SCHED_IDLE_H
#define QFS_MR_SCHED_IDLE_H

#include "mr/sched/sched.h"

#define SCHED_HOST_BYTES 80U

/* An attempt that has finished its task, or that a backup has overtaken. */
struct sched_timing {
    uint32_t task;
    uint64_t ns, bytes;
    bool was_overtaken;
    char host[SCHED_HOST_BYTES];
};

/* Only time in which some task runs is counted. */
struct sched_idle_phase {
    uint64_t ns;
    uint64_t mostly_idle_ns;     /* At least half of the workers had no task, and had deferred none. */
    double worker_ns, unused_ns; /* summed over the workers */
    uint32_t workers;            /* the most at one time */
    struct sched_timing last;    /* of the task that finished last */
    uint32_t earlier_n;          /* the tasks before it, and their sums */
    double earlier_ns, earlier_bytes;
};

/* A zeroed one has seen nothing. */
struct sched_idle {
    struct sched_idle_phase phases[2];
    enum sched_phase phase;
    uint32_t workers, busy, deferred;
    uint64_t since;
    bool has_several_hosts;
};

/* Call it after each step of the scheduler. */
void sched_idle_observe(struct sched_idle *idle, enum sched_phase phase, const struct sched *s, uint64_t now);

/* Call the first when an attempt finishes its task, and the second for one that was cancelled then. */
void sched_idle_finished(struct sched_idle *idle, const struct sched_effect *e, uint64_t bytes, const char *host);
void sched_idle_cancelled(struct sched_idle *idle, const struct sched_effect *e, const char *host);

/* Returns how many times longer the last task ran than its size explains, or 0 if there is nothing to compare. */
double sched_idle_slowness(const struct sched_idle_phase *p);

/* Returns the unused share of the workers' time, from 0 to 1. */
double sched_idle_share(const struct sched_idle_phase *p);

/* Returns true if the workers were mostly idle for more than three seconds and a tenth of the phase. */
bool sched_idle_is_notable(const struct sched_idle_phase *p);

#endif
