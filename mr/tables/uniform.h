/* uniform.h - checks whether all rows of a file share a habit that would be a fault in a single row.
 *
 * A task asks when it first meets such a row. The file is then read from its start up to the first exception, so the
 * answer depends neither on the splits nor on the order of the rows. A process remembers its latest answers. */
#ifndef QFS_MR_TABLES_UNIFORM_H
#define QFS_MR_TABLES_UNIFORM_H

#include "mr/job/plan/split.h"
#include "mr/tables/missing.h"

/* With a `sign`, every number in `column` has it. Without one, no row ends after that column, the header's last. */
struct mr_habit {
    uint32_t column, sign;
    const struct mr_missing *missing;
    void (*touch)(void *arg, uint64_t bytes);
    void *arg;
};

#define MR_NO_EXCEPTION UINT64_MAX

/* Finds the offset of the first exception in the file that `in` reads. Returns 0, or a negative error and `why`. */
int mr__find_exception(const struct split_reader *in, const struct mr_habit *habit, uint64_t *offset, struct buf *why);

#endif
