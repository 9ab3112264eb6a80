/* worker.h - one round of a workload, and the processes that take part in it. */
#ifndef QFS_VERIFY_WORKER_H
#define QFS_VERIFY_WORKER_H

#include "admin/verify/check.h"

#include <stdatomic.h>

#define WORKER_EVENTS_MAX 5000U
#define WORKER_FILE       "file"

/* A round is in memory that its processes share. Each process works in the round's own directory. */
struct round {
    const struct verify_options *options;
    const struct workload *workload;
    char path[96]; /* relative to each of options->dirs */
    uint64_t seed, began, duration_ns;
    uint32_t write_percent, pause_percent;
    struct verify_result *result;
    atomic_bool failed;
    atomic_size_t nevents;
    struct verify_event events[];
};

struct worker {
    struct round *round;
    unsigned process;
    struct prng rng;
    int fd;                        /* WORKER_FILE, kept open for the whole round; -1 until it is needed */
    uint64_t cursor, cursor_moved; /* for the workload's own use; they start at 0 */
};

struct workload {
    const char *name;
    void (*prepare)(struct worker *w); /* runs alone, first; may be NULL */
    /* Performs one operation and describes it. The caller fills in the times unless this function sets `end`. */
    void (*operate)(struct worker *w, bool write, struct verify_event *event);
    void (*judge)(struct worker *w, struct history history, struct verify_failure *failure); /* runs alone, last */
};

extern const struct workload verify__overwrite, verify__append, verify__rename, verify__create, verify__flock,
    verify__posix_lock, verify__ofd_lock, verify__quiet, verify__modes;

/* The three phases of a round, for verify__run_children(). */
void verify__round_prepare(void *round, unsigned process);
void verify__round_work(void *round, unsigned process);
void verify__round_check(void *round, unsigned process);

/* The judge of a workload whose history is that of a counter. */
void verify__judge_counter(struct worker *w, struct history history, struct verify_failure *failure);

/* Returns ns since the round began. */
uint64_t verify__now(const struct worker *w);
/* Performs one operation of the workload and adds it to the history. */
void verify__operate(struct worker *w, bool write);
/* Fails the round and ends this process. */
__attribute__((noreturn, format(printf, 2, 3))) void verify__fail(struct worker *w, const char *format, ...);
/* Returns the result of a system call, or fails the round with errno if it is negative. */
uint64_t verify__must(struct worker *w, int64_t result, const char *call);
/* Fails the round unless a read or write has transferred exactly `bytes`. */
void verify__must_transfer(struct worker *w, int64_t result, size_t bytes, const char *call);
int verify__open(struct worker *w, const char *name, int flags);
/* Returns w->fd, which the first call opens with O_RDWR, O_CREAT and `flags`. */
int verify__kept_file(struct worker *w, int flags);

/* A record repeats one non-zero value, so that a mixture of two records is recognizable. */
uint64_t verify__new_record(const struct worker *w, const struct verify_event *event, uint64_t *words, size_t n);
bool verify__record_is_whole(const uint64_t *words, size_t n);

#endif
