/* survey.h - collects the status of all members in parallel, without blocking the loop. facts_ask() waits for it. */
#ifndef QFS_CLUSTER_SURVEY_H
#define QFS_CLUSTER_SURVEY_H

#include "admin/client/cluster.h"

struct survey;

/* Calls done() once, never before returning, and then frees the survey. The callback takes over the contents of `facts`
 * (facts_free). If `local` is not NULL, it is read directly in place of the first address of `cluster`. */
struct survey *survey_start(struct io_loop *loop, const struct cluster *cluster, struct kv_server *local,
                            uint64_t reply_ms, void (*done)(void *arg, const struct cluster_facts *facts), void *arg);
/* Suppresses done(). The survey is freed when its last connection closes. */
void survey_cancel(struct survey *s);

#endif
