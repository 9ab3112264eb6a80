/* handoff.h - what passes from one job of a chain to the next: its records, and the account of what it left out. */
#ifndef QFS_MR_COORDINATOR_HANDOFF_H
#define QFS_MR_COORDINATOR_HANDOFF_H

#include "mr/job/job.h"
#include "mr/plan/split.h"

/* Adjusts the options of a job so that it reads the records of `earlier` as they were written. Appends the options that
 * it has added to `words`, for the command that reruns a task. */
void mr__handoff_options(const struct job *earlier, struct mr_options *o, struct mr_settings *s, struct buf *words);

/* Appends the types of the columns that `earlier` passes on, and then those of the job itself, each with a NUL. */
void mr__handoff_types(const struct job *earlier, const struct mr_options *o, const struct mr_settings *s,
                       struct buf *types, struct buf *words);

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

/* Returns true unless the job is known to keep its rows apart. */
bool mr__handoff_may_add(const struct job *j);

/* Returns true if the job may print the rows of CSV that it reads, without knowing their cells. */
bool mr__handoff_may_pass_csv(const struct job *j);

#endif
