/* json_lines.h - reads the lines of a split as JSON objects, and accounts for them. The rest of the job sees a table
 * whose header has the paths that its options name. */
#ifndef QFS_MR_ROWS_JSON_LINES_H
#define QFS_MR_ROWS_JSON_LINES_H

#include "mr/cells/json_row.h"
#include "mr/rows/rows.h"

/* Returns true if a line near the start of the input has a member with the very name of a key such as hour:ts. */
bool mr__json_lines_name_period(const struct format *f, const struct plan *plan);

/* Free `json` with mr__json_row_free(). */
void mr__json_lines_open(struct mr_rows *r, struct mr_json_row *json);

/* Appends the row of a line to `out`. It drops a blank line, and gives a bad one a `problem`. */
enum mr_verdict mr__json_lines_read(struct mr_rows *r, struct mr_json_row *json, struct slice line, struct buf *out);

#endif
