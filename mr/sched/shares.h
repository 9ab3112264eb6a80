/* shares.h - limits how many workers read the shares of one compressed file. It is pure.
 *
 * The shares start in order, and a worker that takes a later share of the same file continues where it was. Each such
 * *reader* therefore decompresses the file once. A further one is admitted only if the mapper is slow enough to make
 * that a small part of the work, which keeps the processor time below twice that of a single task. */
#ifndef QFS_MR_SCHED_SHARES_H
#define QFS_MR_SCHED_SHARES_H

#include "base/base.h"

struct sched_stream {
    struct list link;
    uint32_t first, end; /* its map tasks */
    uint32_t next;       /* the first share that has not started; the later ones are not queued */
    uint32_t readers;
    uint64_t unpack_ns; /* for the whole file */
    /* The time of the shares that had nothing to skip: */
    uint64_t timed_ns, timed_since;
    uint32_t timed_n;
    bool is_timing; /* One of them is running. */
};

/* A worker's place in a stream. It starts zeroed. */
struct sched_reader {
    struct sched_stream *stream;
    uint32_t position;
    bool is_timed;
};

bool mr__readers_may_grow(const struct sched_stream *s, uint64_t now);
/* The worker starts a task of the stream `s`, or another task if that is NULL. */
void mr__reader_start(struct sched_reader *r, struct sched_stream *s, uint32_t task, uint64_t now);
void mr__reader_end(struct sched_reader *r, uint64_t now);

#endif
