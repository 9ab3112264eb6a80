/* pinned.h - keeps the data of running backups live in the replicated state. From LEVEL_0_4.
 *
 * A pin is a log index. If data that was written up to that index loses its last reference while the pin is open, a
 * *pinned range* takes the reference over. The members therefore keep, move and repair it like any other data, even
 * those that have restarted or joined since. fs_sweep() drops the ranges that no open pin needs.
 *
 *   key                          value
 *   h                            u8 1 while ranges may be obsolete; u64 owner and u64 index of each pin, oldest first;
 *                                from LEVEL_0_11, u64 bytes of the ranges unless that is 0
 *   h | newest | index | offset  u32 length; `newest` was the newest pin when the data lost its last reference
 *
 * A range is needed while there is a pin from `index` to `newest`. */
#ifndef QFS_FS_PINNED_H
#define QFS_FS_PINNED_H

#include "fs/key.h"

struct pinned_range {
    uint64_t newest;
    struct fs_loc loc;
    uint32_t len;
};

/* Returns false unless the iterator is at a well-formed pinned range. */
bool fs__pinned_at(const struct omap_iter *it, struct pinned_range *out);
/* Called for data that is about to lose its last reference. Returns true if a new pinned range takes it over. */
bool fs__keep_if_pinned(struct fs *fs, struct fs_loc loc, uint32_t len);
bool fs__pinned_sweeping(const struct omap *map);
/* Drops obsolete ranges, until fs->freed reaches fs__step(). */
void fs__pinned_sweep(struct fs *fs);

#endif
