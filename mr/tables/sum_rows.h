/* sum_rows.h - the fast path of `--map identity --reduce sum`. It takes ordinary rows from the input straight to the
 * sums. Every other row, and so every error and warning, is left to the mapper. */
#ifndef QFS_MR_TABLES_SUM_ROWS_H
#define QFS_MR_TABLES_SUM_ROWS_H

#include "mr/tables/columns.h"
#include "mr/shuffle/collect.h"

/* In both functions, `selection` is NULL without --columns. */
bool mr__sum_rows_applies(const struct format *f, const struct selection *selection);

/* Sums the leading ordinary rows of `text`, and returns the rest. */
struct slice mr__sum_rows(const struct format *f, const struct selection *selection, enum number_style numbers,
                          struct slice text, struct collect *out);

#endif
