/* feedback.h - recognizes the earlier results of a job in its input, where each run would convert them once more. */
#ifndef QFS_MR_COORDINATOR_FEEDBACK_H
#define QFS_MR_COORDINATOR_FEEDBACK_H

#include "mr/plan/earlier.h"

/* An mr_earlier_fn. It finds the outputs that the same programs have made from the current input, as a line with the
 * date in its output does. */
void mr__feedback_find_outputs(const void *job, const char *directory, struct mr_earlier *earlier);

#endif
