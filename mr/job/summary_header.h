/* summary_header.h - names the columns of a summary's result, and finds those that its --sort-key names. */
#ifndef QFS_MR_JOB_SUMMARY_HEADER_H
#define QFS_MR_JOB_SUMMARY_HEADER_H

#include "mr/job/columns.h"

/* `names` is the result of applying the selection to the first header. Without a selection, the options give the names.
 * Returns 0, or -EINVAL and `why`. */
int mr__summary_header_plan(struct format *f, const struct selection *selection, struct slice names, struct buf *why);

#endif
