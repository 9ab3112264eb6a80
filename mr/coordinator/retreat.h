/* retreat.h - withdraws a job that has guessed its cuts in CSV files (mr/plan/guess.h) and has failed. Its second
 * run gives the result, or the error, that the user would have got without the guesses. */
#ifndef QFS_MR_COORDINATOR_RETREAT_H
#define QFS_MR_COORDINATOR_RETREAT_H

#include "mr/coordinator/coord.h"

/* Returns true if a guess may have made a task of this phase fail. */
bool mr__retreat_may_help(const struct run *r, enum sched_phase phase);

/* If a guess has made the task fail, it removes the job's directory and sets RUN_RETREATS. It may read the task's file
 * up to the end of its split. Call it before the workers are dismissed, because those of a chain stay only if their
 * job is over. */
void mr__retreat_after(struct run *r, uint32_t task);

#endif
