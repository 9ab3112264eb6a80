/* warning.h - a bounded list of distinct warnings, stored in a buffer with one warning on each line. Warnings of one
 * kind are shown as one line, so that a flaw that many files share cannot hide another. */
#ifndef QFS_MR_JOB_WARNING_H
#define QFS_MR_JOB_WARNING_H

#include "base/base.h"

/* Adds a warning unless the list has it already. Its kind is the format string. */
__attribute__((format(printf, 2, 3))) void mr__warn(struct buf *list, const char *format, ...);

/* Adds a warning whose kind is given separately. */
void mr__warn_as(struct buf *list, struct slice kind, struct slice text);

void mr__warnings_merge(struct buf *list, struct slice other);

/* Removes the warnings of one kind from the list, and appends their texts to `lines`. */
void mr__warnings_extract(struct buf *list, struct slice kind, struct buf *lines);

/* Appends a line to `lines` for each kind that has warnings which are not yet in `shown`, and adds these to `shown`.
 * Unless `repeat` is set, it skips the kinds that `shown` already has. */
void mr__warnings_group(struct slice list, struct buf *shown, bool repeat, struct buf *lines);

/* Writes a line for each kind to stderr. */
void mr__warnings_print(struct slice list);

/* Takes the text of the next warning, or the next line of mr__warnings_group(), off `rest`. Returns false at the end.
 */
bool mr__warnings_next(struct slice *rest, struct slice *warning);

#endif
