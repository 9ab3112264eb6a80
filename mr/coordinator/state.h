/* state.h - the state of a running coordinator, and the calls between its parts: the scheduler's effects and the end of
 * the job (coord.c), its listener (listen.c), the workers that it starts (children.c), the messages of workers
 * (peers.c), their directories (homes.c), the connections between them (reach.c) and the data near them (sites.c). */
#ifndef QFS_MR_COORDINATOR_STATE_H
#define QFS_MR_COORDINATOR_STATE_H

#include "io/io.h"
#include "mr/coordinator/coord.h"
#include "mr/coordinator/scribe.h"
#include "mr/job/programs/environment.h"

/* A directory with map outputs: a worker's own, or what one has left. */
struct home {
    struct list link;
    char *host, *dir;
    struct peer *keeper; /* who serves it; NULL: nobody */
    struct peer *asked;  /* whether it can */
    bool ask_again;      /* somebody has had it since, so that a no means nothing */
    uint32_t index;      /* in the message at hand */
};

struct peer {
    struct list link;
    struct coord *c;
    struct conn *conn;
    bool joined, beats; /* beats: it has said what it has */
    bool takes_tasks;
    uint32_t id; /* while joined, for the scheduler; never used again */
    pid_t pid;
    char *host, *addr;
    char *name;              /* of its machine, for messages */
    uint64_t heard, stalled; /* when its last message came, and when the last long gap between two ended */
    bool probed;             /* a worker of another machine has been asked to connect to it */
    bool dismissed;          /* nothing more is read from it */
    struct home *own;
    sched_sites site;
    bool owes_site;        /* It has yet to reply to MR_LOCATE. */
    struct timer stranger; /* until it has joined */
    bool claims;           /* to be done with a reduce task; the last one: */
    uint32_t claimed_no, claimed_attempt;
};

struct child {
    struct list link;
    struct coord *c;
    struct io_child *process;
    pid_t pid; /* `process` forgets it before it reports the exit */
};

enum coord_state { WORKING, PUBLISHING, LEAVING };
enum face { FACE_PROGRESS, FACE_PROGRESS_JSON, FACE_TASKS, FACE_COUNTERS, FACE_HEAVIEST, FACES };

struct coord {
    struct run *run;
    struct io_loop *loop;
    struct sched *sched;
    enum coord_state state;
    int code;
    struct list peers, homes, children;
    uint32_t next_id, wanted, deaths;
    char *addr, *host;     /* where our children find us; what they call this machine */
    struct home **held_in; /* by map task: where its output is, or was */
    uint32_t *held_attempt;
    struct task_result *result; /* while a step is about it */
    struct home *result_in;
    const char *result_from;          /* the name of the machine */
    struct environment_digest digest; /* what a worker must match if it cannot be sent the environment */
    bool has_digest;
    struct buf named;  /* the payload of MR_NAMED */
    struct buf barred; /* the hosts whose ports are blocked, each with its NUL */
    struct timer tick, spawn, goodbye, beat, launch;
    uint64_t staffed;      /* when a launch began, or last had a worker */
    bool reported_absence; /* of workers, since then */
    struct scribe *scribe;
    struct sites *sites;   /* NULL: no task prefers a machine */
    uint64_t shown[FACES]; /* hashes of what people see in the job's directory */
    struct buf publish_why;
    int publish_rc;
    bool publish_runs, given_away;
    bool writes; /* what is known so far, before it ends as it was asked to */
    bool over;   /* the job: done or cancelled, for everybody */
};

static inline uint64_t now(const struct coord *c) { return clock_now(io_clock(c->loop)); }
static inline void arm(struct coord *c, struct timer *t, uint64_t at) { clock_arm(io_clock(c->loop), t, at); }

/* ---- coord.c ---- */
void mr__coord_step(struct coord *c, struct sched_event e);
void mr__coord_send(struct peer *p, uint8_t type, const struct buf *payload);
/* Ends the job with this exit code and says goodbye to the workers. */
void mr__coord_leave(struct coord *c, int code);
/* Stops the loop if the coordinator is leaving and waits for nothing more. */
void mr__coord_end_loop(struct coord *c);
struct peer *mr__coord_find_peer(struct coord *c, uint32_t id);

/* ---- listen.c ---- */
/* Listens and writes the address file. Returns 0, or a negative error and the run's `why`. */
int mr__coord_listen(struct coord *c);

/* ---- children.c ---- */
uint32_t mr__children_wanted(const struct run *r);
void mr__children_spawn(struct timer *t);
void mr__children_kill(struct coord *c, const struct peer *p);
/* Starts the run's launch, if it has one, and polls it from then on. */
void mr__children_launch(struct coord *c);

/* ---- peers.c ---- */
void mr__peers_accept(void *arg, struct conn *conn);
/* Tells a worker why it must leave the job, and disconnects it. */
void mr__peer_dismiss(struct peer *p, const char *why);

/* ---- reach.c ---- */
/* Call it for each message of a worker. */
void mr__reach_heard(struct peer *p);
/* Has a new worker's port tested from another machine, or dismisses the worker if its machine's ports are blocked. */
void mr__reach_joined(struct peer *p);
void mr__reach_probe(struct peer *from, struct peer *to);
/* `from` has failed to connect to the worker with this number. */
void mr__reach_blocked(struct peer *from, uint32_t target, const char *address, const char *error);

/* ---- sites.c ---- */
/* Asks where the first tasks' input is, which blocks, and continues in the background until stopped(). */
void mr__sites_start(struct coord *c, void (*stopped)(struct coord *c));
void mr__sites_stop(struct coord *c);
/* Returns true while a thread is asking. */
bool mr__sites_are_busy(const struct coord *c);
void mr__sites_free(struct coord *c);
/* Returns the input about which each worker asks its own mount. */
const char *mr__sites_input(const struct coord *c);
sched_sites mr__sites_of_reader(struct coord *c, uint64_t cluster, uint64_t member);
/* Takes the effect that commits an attempt of a map task. */
void mr__sites_note_run(const struct peer *p, const struct sched_effect *e);
/* Returns the share of the input that the tasks' own machines keep, or a negative number if it is unknown. */
double mr__sites_local_share(const struct coord *c);

/* ---- homes.c ---- */
/* Records that `p` serves the directory, and takes `dir`. */
struct home *mr__home_of(struct coord *c, struct peer *p, char *dir);
bool mr__home_needed(const struct coord *c, const struct home *h);
void mr__home_abandon(struct coord *c, const struct home *h);
void mr__home_find_keeper(struct coord *c, struct home *h);
void mr__home_free(struct home *h);
void mr__homes_find_keepers(struct coord *c);
void mr__homes_forget_keeper(struct coord *c, const struct peer *p);
void mr__homes_free(struct coord *c, bool all);

#endif
