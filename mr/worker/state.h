/* state.h - the state of a worker's session, which worker.c and the files below share. */
#ifndef QFS_MR_WORKER_STATE_H
#define QFS_MR_WORKER_STATE_H

#include "mr/plan/state/jobdir.h"
#include "mr/plan/state/jobfile.h"
#include "mr/job/programs/named.h"
#include "mr/plan/state/owner.h"
#include "mr/plan/state/address.h"
#include "mr/worker/estate.h"
#include "mr/worker/fetch.h"
#include "mr/worker/session.h"
#include "mr/worker/worker.h"

#define SILENCE_NS (10 * NS_PER_S) /* until a job says otherwise */
#define ORPHAN     6u              /* so many times the silence of a lost one a new coordinator is looked for */

/* A map task that is done: its result, as it was sent, and which of our directories has the output. */
struct held {
    size_t dir;
    struct buf result;
};

/* A directory that is to be taken over, as soon as its worker is dead. */
struct adoption {
    char *dir;
    uint64_t until;
    size_t at;           /* of our directories, once it is one */
    struct estate *rest; /* of what is there; NULL: not begun, or over */
    bool over;           /* all of it is held; or it cannot be had */
    unsigned asked;      /* on this connection: so often the coordinator wants to hear that all was said */
};

struct worker {
    const struct worker_setup *setup;
    const struct mr_worker_options *o;
    struct io_loop *loop;
    bool needs_revocations;        /* it uses TLS and knows no cluster yet */
    struct conn *conn;             /* to the coordinator; NULL: none */
    char *coordinator;             /* its address */
    unsigned misses;               /* connections that ended without a welcome; it selects the next address to try */
    int last_error;                /* of the last one */
    char **environment;            /* the job's, if it was sent on this connection */
    struct named_files named;      /* the coordinator's, until they are compared */
    struct comparison *comparison; /* NULL: none is running */
    bool fit;                      /* on this connection: this machine has those files */
    struct list probes;
    uint64_t began;  /* the session */
    bool reached;    /* a connection to a coordinator has opened */
    bool complained; /* that none has */
    char *host, *dir, *addr;
    int code;
    char **dirs; /* our own, and those taken over */
    int *locks;
    size_t dirs_n;
    int list; /* of what is finished in our own; -1: none */
    struct adoption *adoptions;
    size_t adoptions_n;
    bool welcome, known, stopped; /* on this connection; there is a job; the end */
    bool beats;                   /* on this connection: all was said that is held, and we take tasks */
    bool told_to_end;             /* by a signal */
    struct job job;
    char *place, *theirs; /* the job's directory; what the coordinator calls it. NULL: not known yet */
    struct moved moved;   /* from theirs to ours */
    struct job_site site; /* while `known` */
    struct held *held;
    size_t held_n, held_cap, told; /* told: so many of them, on this connection */
    struct fetch_server server;
    struct runner *runner;
    struct gather *gather; /* of the reduce task at hand, before it runs */
    struct task *reduce;   /* while it runs: its fetched files are to be removed */
    uint32_t no, attempt;  /* of the gather */
    struct timer beat, touch, seek, silence, adopt, unreached;
    uint64_t seek_until; /* 0: not looking */
    uint64_t bytes;      /* read since the last beat */
    uint64_t weight;     /* of the reduce task at hand, once it is known */
};

static inline uint64_t worker_now(const struct worker *w) { return clock_now(io_clock(w->loop)); }
static inline void worker_arm(struct worker *w, struct timer *t, uint64_t at) { clock_arm(io_clock(w->loop), t, at); }

/* link.c */
void mr__worker_stop(struct worker *w, int code);
void mr__worker_send(struct worker *w, uint8_t type, const struct buf *payload);
void mr__worker_beat(struct timer *t);
void mr__worker_silent(struct timer *t);
void mr__worker_seek(struct timer *t);
void mr__worker_dial(struct worker *w);
/* Returns true if the error means that nothing listens at an address, and not that a peer rejects this worker. */
bool mr__worker_is_absence(int err);
struct addresses mr__worker_addresses(const struct worker *w, const struct job_look *look);
bool mr__worker_job_ended(const struct worker *w, int rc, const struct job_look *l);

/* Runs until a coordinator is reached. It reports a long wait, and ends the session if the job is over. */
void mr__worker_watch_dialling(struct timer *t);
/* Reports a coordinator that was dialled in vain, before the session ends. */
void mr__worker_explain_absence(struct worker *w);

/* compare.c */
/* Sets w->fit at once if the coordinator named no files, and otherwise when they have been compared. */
void mr__worker_compare(struct worker *w);
void mr__worker_stop_comparing(struct worker *w);

/* probe.c */
int mr__worker_take_probe(struct worker *w, struct slice payload);
void mr__worker_end_probes(struct worker *w);

/* tasks.c */
void mr__worker_forget_reduce(struct worker *w);
void mr__worker_end_task(struct worker *w, bool map_too);
int mr__worker_take_task(struct worker *w, uint8_t type, struct slice payload);
void mr__worker_new_runner(struct worker *w);

/* held.c */
void mr__worker_touch_dirs(struct timer *t);
void mr__worker_keep(struct worker *w, const struct task_result *r, size_t dir);
void mr__worker_add_dir(struct worker *w, char *path, int lock);
void mr__worker_adopt_all(struct worker *w);
void mr__worker_forget_adoption(struct worker *w, size_t i);
void mr__worker_tell(struct worker *w);
void mr__worker_adopt_some(struct timer *t);
int mr__worker_take_adopt(struct worker *w, struct slice payload);

#endif
