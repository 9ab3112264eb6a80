/* excerpts.h - a short report of what successful tasks wrote to stderr, which may be the only sign that a stage of a
 * pipeline has crashed.
 *
 * The last lines travel among the task's warnings (warning.h), so they reach the journal and survive a resume. */
#ifndef QFS_MR_JOB_EXCERPTS_H
#define QFS_MR_JOB_EXCERPTS_H

#include "base/base.h"

/* The name of an attempt's log in the job's stderr directory, from its phase, task and attempt. */
#define MR_LOG_NAME "%s-%u-%u"

struct mr_excerpts;

/* Adds the last lines of a task's stderr to its warnings. */
void mr__excerpt_attach(struct buf *warnings, struct slice text);

/* Moves those lines from `warnings` to *all, which starts as NULL. */
void mr__excerpts_collect(struct mr_excerpts **all, struct buf *warnings, const char *phase, uint32_t task,
                          uint32_t attempt);

/* Appends the report. It shows the rarest excerpts, so that routine messages do not hide a crash. */
void mr__excerpts_report(struct mr_excerpts *all, const char *job_directory, struct buf *out);

void mr__excerpts_free(struct mr_excerpts *all);

/* After the report, removes all logs but a few, among them one for each of the rarest messages. `all` may be NULL. */
void mr__excerpts_prune_logs(const struct mr_excerpts *all, const char *job_directory);

#endif
