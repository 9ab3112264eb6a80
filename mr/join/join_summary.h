/* join_summary.h - a summary with --with, whose columns are those of the joined rows.
 *
 * Those rows are never written. Each table's cells are read by the rules of their own file, and the lookup table holds
 * the cells of the other table as the summary needs them. */
#ifndef QFS_MR_JOIN_JOIN_SUMMARY_H
#define QFS_MR_JOIN_JOIN_SUMMARY_H

#include "mr/shuffle/fold.h"
#include "mr/join/lookup.h"
#include "mr/rows/rows.h"

/* Checks the columns against the joined header, which `f` has, and plans the result. Returns 0, or -EINVAL and `why`.
 */
int mr__join_summary_plan(struct format *f, struct buf *why);

/* Reads one file of a table. `keys` has its columns of --on. */
struct mr_join_summary *mr__join_summary_new(struct mr_rows *rows, enum mr_join_side side,
                                             const struct selection *keys);
/* `s` may be NULL. */
void mr__join_summary_free(struct mr_join_summary *s);

/* Writes the entry for a row of the other table. A bad cell makes only the rows bad that match it, so it returns false
 * and a `problem` only for an ambiguous number. */
bool mr__join_summary_entry(struct mr_join_summary *s, const struct mr_line *line, struct buf *out);

/* Adds a row of the input once for each match, or once with empty cells if it has none. `is_ascii` is as in struct
 * mr_row. Returns how often it did, or 0 and a `problem`. */
uint64_t mr__join_summary_add(struct mr_join_summary *s, const struct mr_line *line, bool is_ascii,
                              struct mr_matches *matches, struct mr_folder *folder);

#endif
