/* notices.h - decides when a running job prints its warnings and its failed attempts.
 *
 * Both are held for a few seconds, so that similar ones share a line. A kind that was printed once is not printed again
 * before the job ends. Only JSON output has the failed attempts of a job that may still succeed. The callers pass the
 * time, so nothing here reads a clock or writes. */
#ifndef QFS_MR_COORDINATOR_NOTICES_H
#define QFS_MR_COORDINATOR_NOTICES_H

#include "mr/task/task.h"

#define MR_NOTICE_DELAY_NS (5 * NS_PER_S)

struct notices {
    const struct buf *warnings; /* the job's list (warning.h); borrowed, may be NULL */
    struct buf failures, shown; /* lists of the same form */
    struct buf hosts;           /* on which attempts failed, separated by commas */
    bool holds_failures;        /* until mr__notices_rest() */
    size_t seen_bytes;          /* of the first two lists, when lines were last taken */
    uint64_t due;               /* 0: nothing is held */
};

/* Records an attempt that failed on `host`. Attempts with the same error on the same host count as one. */
void mr__notices_failure(struct notices *n, const struct task_result *result, const char *host);

/* Drops the failed attempts that were not printed, because the job has succeeded or its own error describes them. */
void mr__notices_drop_failures(struct notices *n);

/* Appends the lines that are due at `now`. */
void mr__notices_due(struct notices *n, uint64_t now, struct buf *lines);

/* Appends the lines for new kinds without the delay. */
void mr__notices_new(struct notices *n, struct buf *lines);

/* Appends lines for everything that was not printed. */
void mr__notices_rest(struct notices *n, struct buf *lines);

void mr__notices_free(struct notices *n);

#endif
