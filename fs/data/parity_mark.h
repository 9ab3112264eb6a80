/* parity_mark.h (public) - which file data belongs to parity volumes. From LEVEL_0_13.
 *
 * A mixed band (raft/band.h) gives the weaker code only to ranges that have a *parity mark*. Two rules keep all other
 * data whole:
 *
 *   1. A range gets its mark at birth, from the volume that it is written to, and a move inherits it. From
 *      LEVEL_0_15, a pass can also add it while the range's band has never had a code. Nothing removes it.
 *   2. Only the files of parity volumes refer to marked ranges.
 *
 * The mark is part of the payload rows (payload.h), so it outlives the file and its volume. */
#ifndef QFS_FS_PARITY_MARK_H
#define QFS_FS_PARITY_MARK_H

#include "fs/fs.h"

/* Returns whether this byte is live and marked. */
bool fs_is_marked(const struct fs *fs, struct fs_loc loc);
/* Returns the live, marked bytes of these entries. */
uint64_t fs_marked_bytes(const struct fs *fs, uint64_t first, uint64_t last);

/* ---- the pass, in parity_pass.c. fs_sweep() takes its steps. ---- */

/* Gives a volume parity, and begins a pass over the files of all parity volumes. Fails with ENODEV. */
int fs_volume_give_parity(struct fs *fs, uint64_t id);
bool fs_is_marking(const struct fs *fs);
/* A standby pauses the pass during a transfer, because a rewind could not remove the marks. */
void fs_marks_pause(struct fs *fs, bool pauses);
/* Returns the data that the last pass could not mark; see fs__payload_mark(). */
uint64_t fs_marks_left_bytes(const struct fs *fs);
/* Returns whether a pass has marked data since the snapshot, which may have it in a file outside the parity volumes. */
bool fs_marks_postdate(const struct fs *fs, uint32_t snapshot);
void fs__marks_begin(struct fs *fs);
void fs__marks_sweep(struct fs *fs);

/* ---- the volumes, in accounts/volume_row.c ---- */

/* Returns false for 0, and for a volume that has been deleted. */
bool fs_volume_has_parity(const struct fs *fs, uint64_t id);
/* It visits up to FS_VOLUMES_MAX rows. */
bool fs_has_parity_volume(const struct fs *fs);

#endif
