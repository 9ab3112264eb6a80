/* missing.h - the items of --missing, resolved for one file.
 *
 * An item COLUMN=TEXT applies to that column. Any other item applies to all columns. One whose COLUMN the file
 * lacks, as the other table of a join may, is taken whole. */
#ifndef QFS_MR_JOB_MISSING_H
#define QFS_MR_JOB_MISSING_H

#include "mr/job/format.h"

struct mr_missing {
    struct buf markers; /* for each item: u32 column from 1, or 0 for all; slice32 text */
    /* The caller may set the columns by which it groups or joins. Without `keys`, they are the first ones. */
    const uint32_t *keys;
    size_t keys_n;
};

/* `list` may be NULL, and `header` may be empty. */
struct mr_missing *mr__missing_new(const char *list, struct dialect d, struct slice header);
void mr__missing_free(struct mr_missing *m);

enum mr_missing_match { MR_NOT_MISSING, MR_MISSING_ANYWHERE, MR_MISSING_HERE };
enum mr_missing_match mr__missing_match(const struct mr_missing *m, uint32_t column, struct slice cell);

static inline bool mr__is_missing(const struct mr_missing *m, uint32_t column, struct slice cell)
{
    return m->markers.n && mr__missing_match(m, column, cell);
}

/* Appends the COLUMN of each item to a list like that of --columns. */
void mr__missing_put_columns(const char *list, struct buf *out);
/* Returns -EINVAL and `why` for an item whose COLUMN no table of a planned job has, and otherwise 0. */
int mr__missing_check(const struct format *f, const char *list, struct buf *why);

#endif
