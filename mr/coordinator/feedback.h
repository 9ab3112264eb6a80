/* feedback.h - recognizes the earlier results of a job in its input, where each run would convert them once more. */
#ifndef QFS_MR_COORDINATOR_FEEDBACK_H
#define QFS_MR_COORDINATOR_FEEDBACK_H

#include "mr/each/update.h"
#include "mr/job/plan/earlier.h"

/* An mr_earlier_fn. It finds the outputs that the same programs have made from the current input, as a line with the
 * date in its output does. */
void mr__feedback_find_outputs(const void *job, const char *directory, struct mr_earlier *earlier);

/* Returns the set of the results in a manifest that have another name than their input. The caller frees it. */
struct omap *mr__feedback_results(const struct mr_manifest *manifest);

/* Returns true if the file is new to the update, and a copy of the one of those results that has its name. */
bool mr__feedback_is_copy(const struct mr_update *u, const struct omap *results, const struct input_file *file);

#endif
