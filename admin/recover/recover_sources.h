/* recover_sources.h - reads file data and parity from all the given directories. The argument of each recover_prefix_fn
 * is a struct recover_data. */
#ifndef QFS_RECOVER_RECOVER_SOURCES_H
#define QFS_RECOVER_RECOVER_SOURCES_H

#include "admin/recover/recover_columns.h"
#include "admin/recover/recover_data.h"

bool recover_has_failed(const struct recover_data *r);

/* These two verify the pages even if the bytes are not wanted. */
recover_prefix_fn recover_read_own;    /* from the target */
recover_prefix_fn recover_read_stored; /* from any directory */
/* It reads nothing, and so overlooks damage and the directories without a log. */
recover_prefix_fn recover_is_stored;
/* It also counts the shares of the survivors whose directories are not here, so it gives no bytes. */
recover_prefix_fn recover_may_be_stored;

/* Calls one of these, and rebuilds the prefix from other columns if it is not stored. */
bool recover_obtain(struct recover_data *r, recover_prefix_fn *read, struct node_range *range, uint8_t *to);

#endif
