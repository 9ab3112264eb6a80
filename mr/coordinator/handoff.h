/* handoff.h - what passes from one job of a chain to the next: its records, and the account of what it left out. */
#ifndef QFS_MR_COORDINATOR_HANDOFF_H
#define QFS_MR_COORDINATOR_HANDOFF_H

#include "mr/job/job.h"
#include "mr/plan/split.h"
#include "mr/plan/state/chainfile.h"

/* Returns the job that describes the input of the job `later`. Both count from 0. */
uint32_t mr__handoff_source(const struct stage *stages, uint32_t later);
/* Returns true if a job needs the names of its columns, for itself or for the next one. */
bool mr__handoff_needs_names(const struct mr_settings *s, bool next_needs_names);

struct handoff {
    const struct job *earlier, *source;
    bool needs_names;
    struct mr_query_settings *query; /* of the later job */
};

/* Adjusts the options of a job so that it reads the records of `earlier` as they were written. Appends the options that
 * it has added to `words`, for the command that reruns a task. */
void mr__handoff_options(const struct handoff *h, struct mr_options *o, struct mr_settings *s, struct buf *words);

/* Returns true if a job needs what only the plan of its source shows. */
bool mr__handoff_takes_columns(const struct job *j);
/* Gives it that: the separator, and the type of each column by its position. `source` is the job as it was planned.
 * Returns true if the source of `source` may have more for it. */
bool mr__handoff_resolve(const struct job *source, struct job *later, struct buf *words);

/* Returns true unless the input of the job `later` is known to have no row of totals (rows/last_row.c). */
bool mr__handoff_may_have_totals(const struct stage *stages, uint32_t later);

/* Completes both jobs after `later` was made from those options. `asked_for_raw` says that the user gave it
 * --raw-input. Returns 0, or -EINVAL and `why`. */
int mr__handoff_connect(struct job *earlier, struct job *later, bool asked_for_raw, struct buf *why);

/* In a table with semicolons, 1.234 may be a thousand. A job copies such a number but not always the separator, so a
 * counter of its output keeps the number in doubt for any job that reads it, in a chain or later. */

/* Adds that counter if `j` may have copied such numbers. */
void mr__handoff_mark_doubt(const struct job *j, const struct plan *plan, bool saw_doubt, struct counters *all);
/* Makes `later` refuse numbers with two meanings if one of its files is a part of such an output. */
void mr__handoff_numbers(struct job *later, const struct plan *plan);

/* Completes the job of `mr task` as its chain would, if `input` is the output of a job inside a chain. Returns 0, or
 * -EINVAL and `why`. */
int mr__handoff_task(const char *input, struct job *j, struct buf *why);

/* Reads the skipped records, the accounts of rows and the user's counters into the empty `out`, from the output of the
 * job with this number, from 1. Returns 0, or a negative
 * error and `why`. */
int mr__handoff_read_account(const char *output, uint32_t job, struct counters *out, struct buf *why);

/* Returns true if the job may print the rows of CSV that it reads, without knowing their cells. */
bool mr__handoff_may_pass_csv(const struct job *j);

#endif
