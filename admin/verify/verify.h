/* verify.h - checks through system calls that several paths to one directory behave like a single copy of it.
 * quorumfs-verify(1) describes the command, and the files work_*.c the workloads. */
#ifndef QFS_VERIFY_H
#define QFS_VERIFY_H

#include "base/base.h"

#include <limits.h>

#define VERIFY_WORKLOADS      9U
#define VERIFY_ROOT_WORKLOADS (1U << 8) /* the bits of those that need root */
#define VERIFY_PROCESSES_MAX  256U      /* over all directories */
#define VERIFY_EXAMPLE_MAX    6U

/* One operation of a history. Its meaning for the checks is in check.h. */
struct verify_event {
    uint64_t start, end; /* ns since the round began */
    uint64_t value;
    uint64_t tag;     /* identifies the record that was appended, or the last one read */
    const char *what; /* a string constant that reads well when the value follows it */
    unsigned process; /* it uses directory number process % ndirs */
    enum { VERIFY_WRITE, VERIFY_READ, VERIFY_READ_AT_LEAST, VERIFY_READ_BELOW, VERIFY_READ_TORN } kind;
};

struct verify_failure {
    char reason[256];                               /* empty if nothing failed */
    struct verify_event events[VERIFY_EXAMPLE_MAX]; /* a counterexample, ordered by start */
    unsigned n;
};

struct verify_result {
    uint64_t rounds, operations;
    uint64_t torn_reads; /* those that were tolerated */
    bool unsupported;    /* The workload found no second user, and has not run. */
    struct verify_failure failure;
};

struct verify_options {
    char *const *dirs;
    unsigned ndirs, processes; /* per directory */
    unsigned workloads;        /* bit i selects workload i */
    uint64_t duration_ms, timeout_ms, seed;
    bool atomic_reads; /* a read must not see part of a concurrent write */
};

struct verify_report {
    struct verify_result results[VERIFY_WORKLOADS];
    char scratch[64];           /* the name of the scratch directory, if it may have been left behind */
    char error[PATH_MAX + 256]; /* why the directories cannot be used */
};

const char *verify_workload_name(unsigned workload);
/* Runs each selected workload at least once, in child processes. The caller must be single-threaded. Returns 0 if the
 * run was completed, whatever it found, -EINVAL with report->error set, -ETIMEDOUT if the filesystem stopped
 * responding, -EINTR after SIGINT or SIGTERM, or another error if the processes could not be run. */
int verify_run(const struct verify_options *options, struct verify_report *report);

#endif
