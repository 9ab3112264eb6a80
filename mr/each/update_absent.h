/* update_absent.h - decides which of the inputs that an update no longer finds have been deleted.
 *
 * A name must be absent below every --input, the run must have the --input that it came from, and the same filesystem
 * must be mounted there (mr/plan/origin.h). An input that has another path or disk by now counts as the same if most of
 * its files are found unchanged. While its former directory still has a file, that may be the input of a second job,
 * unless the paths show a series (series.h). All other results stay.
 *
 * Plain jobs and release 0.7.0 recorded no origins. Their results stay unless the job's directory has supplied the
 * --input, and the input's directory is still in use. */
#ifndef QFS_MR_EACH_UPDATE_ABSENT_H
#define QFS_MR_EACH_UPDATE_ABSENT_H

#include "mr/each/update.h"
#include "mr/plan/origin.h"

/* Fills the plan's `deleted` and `update`, apart from the origins, and adds to `records` what the manifest should
 * learn. `selected` maps the names of the plan's files to their positions. `superseded` gets the earlier roots of which
 * this run has a later version, each with a NUL. Returns 0, or a negative error and the run's `why` if --delete is
 * refused. */
int mr__update_judge_absent(struct run *r, const struct omap *selected, struct mr_origins *origins, struct buf *records,
                            struct buf *superseded);

#endif
