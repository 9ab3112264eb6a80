/* earlier.h - finds the earlier outputs of a job while its input is searched. It looks only in an input directory
 * that also holds the job's output. */
#ifndef QFS_MR_PLAN_EARLIER_H
#define QFS_MR_PLAN_EARLIER_H

#include "mr/plan/select.h"

struct mr_earlier;

/* Calls mr__earlier_add() for each output in `directory` that `job` has made before (coordinator/feedback.h). */
typedef void mr_earlier_fn(const void *job, const char *directory, struct mr_earlier *e);

/* Nothing is found if `output` or `find` is NULL. */
struct mr_earlier *mr__earlier_new(const char *output, const struct mr_selection *selection, mr_earlier_fn *find,
                                   const void *job);
void mr__earlier_free(struct mr_earlier *e);

/* Announces the next input. `pattern` is its part from the name with the first wildcard on, or empty. */
void mr__earlier_enter(struct mr_earlier *e, const char *pattern);

/* Returns the start of `path` that names an earlier output, or NULL. The first `root_bytes` of the path are the input
 * directory. The caller frees the result. */
char *mr__earlier_find(struct mr_earlier *e, const char *path, size_t root_bytes);

/* For an mr_earlier_fn. Returns true if the current input covers this input of an earlier job. */
bool mr__earlier_covers(const struct mr_earlier *e, const char *path, bool is_file);
void mr__earlier_add(struct mr_earlier *e, const char *name);

#endif
