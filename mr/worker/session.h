/* session.h - the layers of `mr worker`. A supervisor (slots.c) runs several processes. Each follows a job or chain
 * (follow.c), and has one session (worker.c) for each job. */
#ifndef QFS_MR_WORKER_SESSION_H
#define QFS_MR_WORKER_SESSION_H

#include "mr/settings.h"

struct worker_setup {
    struct mr_worker_options options;
    struct mr_worker_settings settings;
    bool launched;      /* by the coordinator, which reads our stderr (mr/job/launched.h) */
    bool watches_stdin; /* the end of stdin stops the workers */
};

/* A session returns this instead of an exit code if the job has no TLS and the worker may drop its identity. */
#define SESSION_NEEDS_PLAIN (-1)

/* Works on one job and returns an exit code. `*place` is the job's directory, or NULL if only the coordinator's address
 * is known; the session then sets it once it has joined. The caller frees it. */
int mr__worker_session(const struct worker_setup *setup, char **place);

/* Works on a job, or on all remaining jobs of a chain, in this process. Returns an exit code. */
int mr__worker_follow(const struct worker_setup *setup);

/* Runs mr__worker_follow() in a child process for each slot. Returns an exit code. */
int mr__worker_supervise(const struct worker_setup *setup);

/* Writes a line in the form that the coordinator of a launched worker expects. */
__attribute__((format(printf, 1, 2))) void mr__worker_report(const char *format, ...);

#endif
