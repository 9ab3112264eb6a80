/* adoption_row.h - the keys of the rows in adoption.h. */
#ifndef QFS_FS_ADOPTION_ROW_H
#define QFS_FS_ADOPTION_ROW_H

#include "fs/key.h"

static inline struct slice fs__adoption_key(struct key *k) { return fs__key_name(k, ROW_VOLUME, 0, slice_str("d")); }

static inline struct slice fs__adoption_border_key(struct key *k, uint64_t volume)
{
    return fs__key_name(k, ROW_VOLUME, volume, slice_str("b"));
}

#endif
