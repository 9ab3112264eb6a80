/* quota.h - counts what each volume uses, and enforces its limits. See volume.h.
 *
 * A deleted file stays until every mount has released it. Its space is available to named files at once, as long as
 * the volume stays within twice its limit. Only the leader can learn which of these files are really open. From
 * LEVEL_0_4 they therefore count only while it tries a change out (fs.open_unlinked), and not when the change is
 * applied. */
#ifndef QFS_FS_QUOTA_H
#define QFS_FS_QUOTA_H

#include "fs/data.h"

static inline bool fs__is_volume_root(const struct inode *n) { return n->volume == n->a.ino; }

void fs__volume_put(struct omap *map, const struct fs_volume *volume);
/* Call this before the row of an inode in a volume changes. `next` is NULL if the row is deleted. */
void fs__quota_account(struct omap *map, uint64_t ino, const struct inode *next);

/* These return 0 or -EDQUOT. The first is for new inodes at and below `name`, which is empty for an unlinked file. */
int fs__quota_create(const struct fs *fs, const struct fs_ctx *ctx, const struct inode *dir, struct slice name,
                     struct fs_amount more);
int fs__quota_plan(const struct fs *fs, const struct fs_ctx *ctx, const struct data *d);
/* For a file whose contents are replaced by `bytes` bytes. */
int fs__quota_replace(const struct fs *fs, const struct fs_ctx *ctx, const struct inode *n, uint64_t bytes);

/* Recounts all volumes. Returns 0, or the number of an inode or volume that contradicts the others. */
uint64_t fs__quota_check(const struct fs *fs);

#endif
