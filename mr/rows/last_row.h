/* last_row.h - the row of totals with which a spreadsheet may end.
 *
 * A last row that has a label such as Total and a number is bad. It is data if the same column has that label in the
 * 1,000 rows before it, or has the type text. */
#ifndef QFS_MR_ROWS_LAST_ROW_H
#define QFS_MR_ROWS_LAST_ROW_H

#include "mr/rows/rows.h"

/* Sets the `totals` of the records if this chunk, which ends a table, has such a row. */
void mr__rows_find_totals(struct mr_rows *r, struct slice chunk, uint64_t offset);
/* Returns true and a `problem` if the current row is that one. `may_filter` says that --where would apply to it. */
bool mr__rows_holds_totals(struct mr_rows *r, struct slice record, bool may_filter);

#endif
