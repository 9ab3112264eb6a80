/* kind.h - what a coordinator leaves to the kind of its job. Any function but `plan` may be NULL. Those that return an
 * int return 0, or a negative error and `why`, by default that of the run. */
#ifndef QFS_MR_COORDINATOR_KIND_H
#define QFS_MR_COORDINATOR_KIND_H

#include "mr/coordinator/coord.h"
#include "mr/coordinator/ticker.h"

/* The finished work of stopped jobs with the same output. A new job of any kind calls these for every kind. */
struct mr_leftovers {
    int (*examine)(struct run *r, const char *output);        /* before it is created */
    void (*release)(const struct run *r, const char *output); /* then, if it needs the space */
    int (*take)(struct run *r, bool *any);                    /* only for its own kind; adds to its journal */
    void (*discard)(struct run *r);                           /* after it has published its output */
};

struct mr_run_kind {
    const char *units;                  /* what --skip-bad leaves out */
    const char *existing_output_advice; /* may be NULL */
    bool chooses_parts;                 /* Its plan sets their number, even if the job is map-only. */
    bool reopens_files;                 /* A task cannot continue the stream of an earlier one. */

    /* Checks what it can of a job in a chain, whose input does not exist yet. */
    int (*check_early)(const struct format *f, struct buf *why);
    int (*plan)(struct run *r, uint64_t split_bytes, struct plan_options *how);
    /* Opens what the job needs beside its directory, once it is planned and checked, or is resumed. */
    int (*settle)(struct run *r);
    bool (*lacks_input)(const struct run *r);               /* although its plan has files */
    void (*describe)(const struct run *r, struct buf *out); /* for --dry-run */
    /* Appends the command of the task for this file. */
    void (*describe_task)(struct buf *out, const struct job *j, const struct input_file *file, const char *output);

    /* A resumed job calls these for each map task, and for each one that the journal has as finished. */
    void (*refresh_input)(struct plan *plan, size_t task);
    bool (*is_kept)(const struct run *r, const struct journal_entry *entry, const struct counters *reported);

    /* Returns true if the finished tasks seem to have put their results outside the output. */
    bool (*writes_elsewhere)(const struct run *r);
    int (*publish)(struct run *r, struct counters *all, struct mr_ticker *ticker, struct buf *why);
    void (*warn)(struct run *r, const struct counters *all); /* about the published result */
    void (*close)(struct run *r);
    struct mr_leftovers leftovers;
};

extern const struct mr_run_kind mr__ordinary_runs, mr__each_runs, mr__join_runs;

static inline const struct mr_run_kind *mr__job_kind(const struct job *j)
{
    return j->command.n ? &mr__each_runs : mr__joins(&j->format) ? &mr__join_runs : &mr__ordinary_runs;
}

static inline const struct mr_run_kind *mr__kind(const struct run *r) { return mr__job_kind(&r->job); }

/* The steps of an ordinary job, which the other kinds extend. */
int mr__run_plan_input(struct run *r, uint64_t split_bytes, struct plan_options *how);
void mr__run_describe(const struct run *r, const char *more, struct buf *out);

#endif
