/* delta_walk.h - what the files that implement delta.h share. */
#ifndef QFS_FS_DELTA_WALK_H
#define QFS_FS_DELTA_WALK_H

#include "fs/snapshots/delta.h"
#include "fs/data/extent.h"

/* The unit of work is passing over one saved row. */
enum { DELTA_ROW_WORK = 32, DELTA_PAGE_WORK = 8192 * DELTA_ROW_WORK };

/* Finds the first inode from *ino on that may differ between two views, or else FS_INO_END. Returns false if *work
 * reaches DELTA_PAGE_WORK first; the search then continues at *ino. */
bool fs__delta_next_inode(const struct fs_view *a, const struct fs_view *b, uint64_t *ino, uint64_t *work);

/* The value of FS_RECORD_INODE leaves out what each tree counts for itself: the version, the allocation, and the size
 * and link count of a directory. */
void fs__delta_inode_encode(const struct omap *map, const struct inode *n, struct buf *out);
bool fs__delta_inode_decode(const struct fs_record *record, struct inode *out, struct slice *target, int *options);
void fs__delta_volume_encode(const struct fs_volume *volume, struct buf *out);
/* Changes only the settings in *volume. */
bool fs__delta_volume_decode(struct slice value, struct fs_volume *volume, int *options);
/* Either value may continue with FS_VOLUME_CARRIED. Otherwise the decoders return -1 in *options. */
void fs__delta_options_encode(uint32_t options, struct buf *out);

/* ---- delta_donors.c ---- */

/* Maps the addresses of shared data to a place in a snapshot that the receiver has, or to their first place in the
 * changed files. */
struct donor_index;

bool fs__extent_is_shared(const struct omap *rows, const struct extent *e);
/* Returns NULL unless fs__donors_start() was called for this delta. */
struct donor_index *fs__donors_find(const struct fs_delta *delta);
/* Replaces the delta's index, if it has one. */
void fs__donors_start(const struct fs_delta *delta, const struct fs *fs);
/* Returns whether a move (fs/data/remnant.h) may have changed the extent's address since the index was started. */
bool fs__donors_predate(const struct donor_index *index, const struct fs *fs, const struct extent *e);
/* Does a bounded amount of work. Returns true if there was none left. */
bool fs__donors_build(struct donor_index *index, const struct fs *fs);
/* Makes a FS_RECORD_DATA for the bytes of `e` refer to a donor, if there is one. That may shorten the record. */
void fs__donors_apply(const struct donor_index *index, const struct extent *e, struct fs_record *record);

/* Returns whether the view shows the volume as empty, although the tree may have had files there. */
bool fs__view_omits(const struct fs_view *view, uint64_t volume);
/* Lets two views hide the volumes that standbys do not get. Those of a rewind hide only the standby's own. */
void fs__delta_pair(struct fs_view *a, struct fs_view *b, bool rewinds);

#endif
