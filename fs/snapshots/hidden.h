/* hidden.h - rows that snapshots cannot show, and therefore need not keep. From LEVEL_0_4.
 *
 * These are the extents of a file that has no name, discarded extents, and everything in a volume without snapshots.
 * Such a row is hidden from the snapshots whose id is at least some bound. Older snapshots still get a saved row.
 *
 *   key             value
 *   A | contents    the bound for these extents
 *
 * A discarded range carries its own bound. A file in a volume without snapshots needs a row `A` only if its contents
 * are not found by its own number. */
#ifndef QFS_FS_HIDDEN_H
#define QFS_FS_HIDDEN_H

#include "fs/key.h"

#define HIDDEN_FROM_ALL  1u
#define HIDDEN_FROM_NONE UINT32_MAX

/* Returns whether the volume exists and is excluded from snapshots. */
bool fs__volume_excluded(const struct omap *map, uint64_t volume);

/* Returns the bound for a row of a kind that snapshots cover. */
uint32_t fs__hidden_from(const struct fs *fs, struct slice key);
/* Returns the bound for extents that become invisible now. */
uint32_t fs__hidden_from_now(const struct fs *fs, uint64_t contents);
/* Hides the extents from all later snapshots. */
void fs__hide(struct fs *fs, uint64_t contents);
/* Call this when a file's extents are found by another number from now on, and the old ones have left it. */
void fs__hidden_move(struct fs *fs, uint64_t old_contents, uint64_t new_contents);
/* Call this when the extents have been freed, or when their file has got a name. */
void fs__hidden_forget(struct fs *fs, uint64_t contents);

#endif
