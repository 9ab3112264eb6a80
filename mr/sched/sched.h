/* sched.h - which worker does what: a pure step function, events and the time in, effects out.
 *
 * A job is M map tasks, then R reduce tasks. A map task's output stays with the worker that made it; when that leaves,
 * another worker may be able to serve it, so it is awaited for a while before the task runs again. A reduce task's output
 * is on the shared filesystem under a name of its attempt and stays, unless a map task that runs again gives other pairs.
 * The driver owns connections and processes, hands in what happens to them in any order, late or twice, and carries out
 * the effects.
 *
 * A job may be taken over by another coordinator: sched_restore() says what is known to be done, and SCHED_HELD what a
 * worker says that it has. */
#ifndef QFS_MR_SCHED_H
#define QFS_MR_SCHED_H

#include "base/base.h"

enum sched_phase { SCHED_MAP, SCHED_REDUCE };

/* A set of machines that keep input data, with one bit for each (queue.h). */
#define SCHED_SITES_MAX 16U
typedef uint32_t sched_sites;

#define SCHED_SLOW_LINK_RATE UINT64_C(12500000) /* bytes per second, at 100 Mbit/s */

struct sched_config {
    uint32_t maps, reduces;        /* without reduce tasks, the map outputs are the result and must be `shared` */
    uint32_t attempts;             /* a task's own failures until the job is given up */
    uint32_t losses;               /* the same for attempts that ended by no fault of its own (dead workers ...) */
    uint64_t silence_ns;           /* a worker not heard of for so long is evicted */
    uint64_t backup_ns;            /* an attempt that runs so long, and for its weight thrice the mean, gets a second
                                    * one, and so does a sole reduce task, on another machine; 0: never */
    uint32_t first_attempt;        /* attempts are numbered from here: no number of an earlier coordinator's */
    uint64_t grace_ns;             /* so long map outputs are awaited, restored ones and those of workers that have left,
                                    * before their tasks run again */
    bool shared;                   /* map outputs lie where all can reach them: they stay when their worker leaves */
    bool once[2];                  /* by phase: a task must not start again, so the job is given up if it is lost */
    uint64_t company_ns;           /* for this long, further machines may join that can check skipped records */
};

enum sched_event_kind {
    SCHED_ARRIVED,                 /* worker: a new number, never used before. It tells what map outputs it has */
    SCHED_JOINED,                  /* worker: it takes tasks; it may be a new one */
    SCHED_LEFT,                    /* worker */
    SCHED_HEARD,                   /* worker: it lives */
    SCHED_DONE,                    /* worker, phase, task, attempt */
    SCHED_FAILED,                  /* the same: the task's own fault */
    SCHED_STARVED,                 /* the same: map outputs could not be read (each was told before) */
    SCHED_LOST,                    /* the same, of a reduce task: it cannot read the output `output` of map task `map` */
    SCHED_UNREACHED,               /* the same, because it cannot reach who has it */
    SCHED_HELD,                    /* worker, task, attempt: it has this map output, whoever made it */
    SCHED_UNCLAIMED,               /* task, attempt: nobody can say so of this one, it is awaited in vain */
    SCHED_UNSTORED,                /* the map outputs that were `stored` are only with their workers now */
    SCHED_TICK,                    /* only the time */
};

struct sched_event {
    enum sched_event_kind kind;
    enum sched_phase phase;
    uint32_t worker, task, attempt;
    uint32_t map, output;          /* a map task, and its attempt */
    uint32_t machine;              /* of a new worker: any number, the same for all that may be sick together */
    sched_sites site;              /* JOINED: the one whose data it reads without the network, or none */
    uint64_t digest;               /* of a map output (DONE, HELD): the same for the same pairs */
    uint64_t skipped;              /* the same: records on which a user's mapper failed (blame.h) */
    bool has_pairs;                /* the same: it is not empty */
    bool stored;                   /* the same: it has a copy that all can reach, so it does not need its worker */
    bool is_certain;               /* of a failure: another attempt would fail too */
};

enum sched_effect_kind {
    SCHED_ASSIGN,                  /* worker begins attempt `attempt` of the task */
    SCHED_CANCEL,                  /* worker ends that attempt: another one was faster */
    SCHED_EVICT,                   /* worker is given up; it is gone for the scheduler, close its connection */
    SCHED_COMMIT,                  /* this attempt's output (at `worker`) is the task's, in place of any named before */
    SCHED_REVOKE,                  /* the map task has no output any more */
    SCHED_ANEW,                    /* the map task's output is another one than reduce tasks have read: none of those is
                                    * done any more */
    SCHED_DISTRUST,                /* worker: its machine skipped records of the task that another machine could map */
    SCHED_FINISH,                  /* every task is done: publish. Last effect ever */
    SCHED_GIVE_UP,                 /* the task failed too often. Last effect ever */
};

struct sched_effect {
    enum sched_effect_kind kind;
    enum sched_phase phase;
    uint32_t worker, task, attempt;
    uint64_t ran_ns;               /* COMMIT and CANCEL: how long the attempt ran; 0 for a map output that was HELD */
};

struct sched;
struct sched *sched_new(const struct sched_config *config, uint64_t now);
void sched_free(struct sched *s);
/* Before the first step: that task is done, by an attempt of an earlier coordinator's. A map task is so only if a
 * worker says in time that it has the output. */
void sched_restore(struct sched *s, enum sched_phase phase, uint32_t task, uint32_t attempt);
/* The same for a map task whose output is `stored`, and is therefore not awaited. */
void sched_restore_stored(struct sched *s, uint32_t map, uint32_t attempt);
/* The same, whether or not its output is to be had: what the reduce tasks that are done have read of a map task. */
void sched_remember(struct sched *s, uint32_t map, uint64_t digest);
/* Before the first step: queues the map tasks by their `sizes`, the largest first. Sizes that agree in their eight
 * leading bits keep their order, so that the splits of a file are read from its start. */
void sched_largest_first(struct sched *s, const uint64_t *sizes);
/* Before the first step, and after that call: these map tasks are the shares of a file that takes `unpack_ns` to
 * decompress (shares.h). */
void sched_share_stream(struct sched *s, uint32_t first, uint32_t count, uint64_t unpack_ns);
/* At any time: these sites keep the input of the map task. */
void sched_place(struct sched *s, uint32_t map, sched_sites sites);
/* A worker that finds only tasks of other sites waits for `wait_ns`, once, and then takes them. Until workers of so
 * many `machines` have arrived, that includes the tasks of sites without workers. */
void sched_favor_sites(struct sched *s, uint64_t wait_ns, uint32_t machines);
/* A site has finished a task of its own. The wait starts again, up to three times its length.
 *
 * If most workers wait, they would more than double the speed. The wait then ends for good if the others together
 * process fewer bytes per second than a slow link would carry. Otherwise a site that keeps finishing tasks also keeps
 * its last two rounds, which cost little time. Load stretches the tasks, but changes neither count. */
void sched_note_local_run(struct sched *s, uint64_t bytes, uint64_t ran_ns);
/* The reducer may have side effects, so a sole reduce task gets a backup only if its machine was slow at map tasks. */
void sched_guard_reducer(struct sched *s);
/* How much work a task is beside the others of its phase (bytes, say); 1 if nothing is said. */
void sched_weigh(struct sched *s, enum sched_phase phase, uint32_t task, uint64_t weight);
void sched_weigh_running(struct sched *s, uint32_t worker, uint64_t weight);   /* the reduce task that it runs, if any */

bool sched_runs(const struct sched *s, const struct sched_event *e);       /* its worker runs that attempt */

/* The effects are sched_effects()[0 .. n-1] until the next step; returns n. Cannot fail; what does not fit (unknown
 * workers, attempts that are over) is counted and dropped. */
size_t sched_step(struct sched *s, const struct sched_event *e, uint64_t now);
const struct sched_effect *sched_effects(const struct sched *s);
uint64_t sched_deadline(const struct sched *s);    /* when to step with SCHED_TICK at the latest */

struct sched_facts {
    uint32_t workers, busy;
    uint32_t maps_done, reduces_done;
    uint32_t awaited;                              /* map tasks that were done, and whose output nobody has now */
    uint32_t assigned, failed, lost, backups;      /* attempts, over the job's life */
    uint32_t dropped;                              /* events */
    bool over;
};
struct sched_facts sched_facts(const struct sched *s);
/* Returns the number of map tasks that free workers leave to other sites for now. */
uint32_t sched_deferred(const struct sched *s);

struct sched_task_facts {
    const char *state;                             /* "idle", "running", "done", "awaited" */
    uint32_t attempts, failures, losses;           /* begun; its own failures; lost with workers */
    uint32_t attempt, worker;                      /* running: the latest; done: the one that counts */
    uint64_t ran_ns;                               /* running: for so long */
};
struct sched_task_facts sched_task(const struct sched *s, enum sched_phase phase, uint32_t task);

#endif
