/* discard.h - extent rows that belong to no file any more and wait for fs_sweep().
 *
 * An operation that removes too many extents for one step stores a discarded range instead. Every extent row whose
 * offset lies in such a range is invisible, whatever its length. The ranges of one file do not overlap. They never
 * include offset 0, so files with a single extent need no lookup. */
#ifndef QFS_FS_DISCARD_H
#define QFS_FS_DISCARD_H

#include "fs/key.h"

/* The offsets [lo, hi). */
struct discard {
    uint64_t lo, hi;
    uint32_t hidden_from; /* see fs/snapshots/hidden.h; 0: the range was discarded before LEVEL_0_4 */
};

/* Returns false if the row is damaged. */
bool fs__discard_decode(struct slice key, struct slice row, struct discard *out);
/* Returns the first range that ends after `off`. Both bounds are UINT64_MAX if there is none. */
struct discard fs__discard_next(const struct omap *map, uint64_t contents, uint64_t off);
void fs__discard_add(struct fs *fs, uint64_t contents, struct discard range);
/* Makes an offset available for a new extent row, and frees the discarded row that may be there. */
void fs__discard_reuse(struct fs *fs, uint64_t contents, uint64_t off);

bool fs__discard_pending(const struct omap *map);
/* Frees discarded rows until fs->freed reaches fs__step(). */
void fs__discard_sweep(struct fs *fs);

#endif
