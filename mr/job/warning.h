/* warning.h - a bounded list of distinct warnings, stored in a buffer with one warning on each line. */
#ifndef QFS_MR_JOB_WARNING_H
#define QFS_MR_JOB_WARNING_H

#include "base/base.h"

/* Adds a warning unless the list has it already. A full list ends with a line that says so. */
__attribute__((format(printf, 2, 3))) void mr__warn(struct buf *list, const char *format, ...);

void mr__warnings_merge(struct buf *list, struct slice other);

/* Writes the warnings to stderr. */
void mr__warnings_print(struct slice list);

/* Takes the next warning off `rest`. Returns false at the end. */
bool mr__warnings_next(struct slice *rest, struct slice *warning);

#endif
