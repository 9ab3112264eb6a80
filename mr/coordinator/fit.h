/* fit.h - fits the tasks of a new job to its workers: --split-size auto, --reducers auto and the order of the tasks. */
#ifndef QFS_MR_COORDINATOR_FIT_H
#define QFS_MR_COORDINATOR_FIT_H

#include "mr/coordinator/coord.h"

/* With this many tasks for each worker, the last round leaves less than a seventh of the time idle. */
#define MR_FIT_ROUNDS 6U

/* Sets the number of reducers if that is `auto`, and returns how the input is to be divided. The result has no workers
 * if the splits do not depend on them. `s` may be NULL. */
struct plan_fit mr__fit_job(struct job *j, const struct mr_options *o, const struct mr_settings *s);

/* Adds --fit-workers to the options that run one task alone, if the plan may depend on it. */
void mr__fit_note_rerun(struct run *r);

/* Returns true if the job can have only one part. */
bool mr__fit_has_one_part(const struct job *j);

/* Returns true if a slow task gets a backup attempt. */
bool mr__fit_makes_backups(const struct run *r);

/* Makes the scheduler start the largest map tasks first. */
void mr__fit_order(const struct run *r, struct sched *s);

/* Afterwards, makes it limit the workers that decompress the same file (mr/sched/shares.h). */
void mr__fit_streams(const struct run *r, struct sched *s);

/* Returns true if the planner may guess where the records of CSV files start (retreat.c). */
bool mr__fit_may_guess(const struct run *r);

#endif
