/* groups.h - the hash table in which a map task folds the rows of each key into totals. When it is full, and at the
 * end, each group becomes one pair: encoded totals for a summary, or what the combiner min, max or mean would emit. */
#ifndef QFS_MR_TABLES_GROUPS_H
#define QFS_MR_TABLES_GROUPS_H

#include "mr/shuffle/collect.h"
#include "mr/tables/totals.h"

/* Returns the part of a task's memory that the table may take, or 0 if the job has no use for one. */
uint64_t mr__groups_memory(const struct job *j);

struct mr_groups;
struct mr_groups *mr__groups_new(const struct format *f, uint64_t memory, struct collect *out);
/* Emits the remaining groups, and frees the table. */
void mr__groups_finish(struct mr_groups *g);

/* Returns the place for the values of the next row. */
struct mr_term *mr__groups_terms(struct mr_groups *g);
/* Adds that row, and returns the place for the next. */
struct mr_term *mr__groups_add(struct mr_groups *g, struct slice key);
/* Adds a cell that is no term to a value of the key. */
void mr__groups_add_text(struct mr_groups *g, struct slice key, size_t value, struct slice text);

#endif
