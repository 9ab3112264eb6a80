/* join.h - the definition of a join (--app join), and the choice of its method.
 *
 * If the other table (--with) fits into memory, the job is map-only, and each map task looks its rows up in that
 * table. Otherwise both tables are shuffled by their keys. In either case the other table's files come first in the
 * plan, but only in the second do they have splits. A summary joins only in memory (join_summary.h). */
#ifndef QFS_MR_JOB_JOIN_H
#define QFS_MR_JOB_JOIN_H

#include "mr/job/job.h"

#define MR_JOIN_COLUMNS_MAX (1U << 20)
#define MR_JOIN_MATCHED     "join:matched_rows" /* counts the rows of the input that have a match; absent if none has */

/* Replaces the programs of `o` with the built-in join if `s` asks for one. Returns 0, or -EINVAL and `why`. */
int mr__join_resolve(struct mr_options *o, const struct mr_settings *s, struct buf *why);
/* Sets f->table.join, if the job is a join. The rest of `f` must be complete. Returns 0, or -EINVAL and `why`. */
int mr__join_define(struct format *f, const struct mr_settings *s, struct buf *why);

/* Returns the format in which one of the tables is read. It borrows from `f`, and its columns are the table's key. */
struct format mr__join_format(const struct format *f, enum mr_join_side side);

#define MR_LOOKUP_LINK_BYTES 8U
#define MR_LOOKUP_HEAD_BYTES 16U /* of an entry: its link and two lengths */

/* A small table can afford free slots, which let most searches end at the first. */
static inline uint64_t mr__lookup_slots(uint64_t rows) { return max_u64(rows + rows / 2, min_u64(8 * rows, 8192)) + 1; }

/* Returns the memory of a hash table with this many pairs, whose keys and values have `bytes` together. */
static inline uint64_t mr__lookup_memory(uint64_t rows, uint64_t bytes)
{
    return mr__lookup_slots(rows) * sizeof(uint64_t) + rows * MR_LOOKUP_HEAD_BYTES + bytes;
}

/* Returns the memory that the other table takes in a map task. */
uint64_t mr__join_memory(const struct format *f);
/* Returns what the other table leaves of a map task's memory. */
static inline uint64_t mr__join_spare_memory(const struct format *f, uint64_t memory)
{
    return memory - min_u64(mr__join_memory(f), memory / 4 * 3);
}
/* Returns the least --memory of a task that holds so much. The rest is for the task's output. */
static inline uint64_t mr__join_least_memory(uint64_t table_bytes) { return table_bytes + table_bytes / 3; }

/* Reading fails if a field is invalid. The format's other fields must have been read. */
void mr__join_code(struct codec c, struct format *f);

/* Returns true if the programs of a decoded job agree with its format. */
bool mr__join_is_sane(const struct job *j);

#endif
