/* idle_advice.h - says in a job's summary why its workers were idle, and which option helps. */
#ifndef QFS_MR_COORDINATOR_IDLE_ADVICE_H
#define QFS_MR_COORDINATOR_IDLE_ADVICE_H

#include "mr/coordinator/coord.h"

/* These take the effects that end an attempt on `host`. */
void mr__idle_note_commit(struct run *r, const struct sched_effect *e, const char *host, const struct counters *c);
void mr__idle_note_cancel(struct run *r, const struct sched_effect *e, const char *host);

/* Appends text or JSON members to the summary. */
void mr__idle_report(const struct run *r, const struct sched_facts *facts, struct buf *summary);

#endif
