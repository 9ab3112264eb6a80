/* ticker.h - shows the progress of a long, blocking step of the coordinator on stderr, from a thread of its own. */
#ifndef QFS_MR_COORDINATOR_TICKER_H
#define QFS_MR_COORDINATOR_TICKER_H

#include "mr/plan/state/jobdir.h"

struct mr_ticker;

/* `files` is 0 for a step that counts nothing. Unless `job` is NULL, the ticker also writes its heartbeat. */
struct mr_ticker *mr__ticker_start(const char *step, size_t files, struct jobdir *job);
void mr__ticker_count(struct mr_ticker *t);
void mr__ticker_stop(struct mr_ticker *t);

#endif
