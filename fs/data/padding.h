/* padding.h (public) - merges extents across tiny holes, by storing the holes as zeros. fs/data/defrag.c implements it.
 *
 * Programs such as `rsync -S` seek over a few zeros at a time, and each hole costs an extent. A hole is tiny if it
 * contains no aligned block. SEEK_HOLE does not report it, and a local filesystem would allocate it too. Space
 * that fallocate has reserved counts as a hole.
 *
 * From LEVEL_0_7, fs_rewrite() accepts a range with tiny holes, even if a snapshot has it. The padding counts as the
 * file's data, so the call can fail with -EDQUOT. */
#ifndef QFS_FS_PADDING_H
#define QFS_FS_PADDING_H

#include "fs/fs.h"

#define FS_HOLE_BLOCK 4096U

static inline bool fs_hole_is_tiny(uint64_t start, uint64_t end)
{
    return start < end && end / FS_HOLE_BLOCK <= (start + FS_HOLE_BLOCK - 1) / FS_HOLE_BLOCK;
}

/* As fs_next_run(), but the run continues across tiny holes. *padding is their total length. */
bool fs_next_padded_run(const struct fs *fs, uint64_t ino, uint64_t off, struct fs_run *run, uint32_t *padding);
/* As fs_fingerprint(), but from LEVEL_0_7 the range may have tiny holes. fs_rewrite() compares this value. */
uint64_t fs_padded_fingerprint(const struct fs *fs, uint64_t ino, uint64_t off, uint32_t len);

#endif
