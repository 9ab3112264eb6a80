/* blanks.h - divides records at runs of spaces and TABs, as awk does. Both functions take a dialect whose separator is
 * a space. */
#ifndef QFS_MR_CELLS_BLANKS_H
#define QFS_MR_CELLS_BLANKS_H

#include "mr/cells/fields.h"

/* Appends the fields of a record with one space between them, and returns their number. */
size_t mr__blanks_squeeze(struct dialect d, struct slice record, struct buf *out);

/* Returns the offset of the first line in which a further space moves one of the first `fields`, or lines.n. */
size_t mr__blanks_find_run(struct dialect d, struct slice lines, uint32_t fields);

#endif
