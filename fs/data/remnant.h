/* remnant.h - the unused parts of coded ranges.
 *
 * Parity covers a live range of a striped band as a whole. Bytes that lose their last reference stay live as a
 * *remnant* until the rest of their range has lost its references too. */
#ifndef QFS_FS_REMNANT_H
#define QFS_FS_REMNANT_H

#include "fs/fs.h"

/* Returns whether a file, a snapshot or a backup refers to each of these bytes. */
bool fs_is_referenced(const struct fs *fs, struct fs_loc loc, uint32_t len);

#endif
