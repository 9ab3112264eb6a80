/* move.h - the extents in the plan of a move (remnant.h), and the count of remnants. */
#ifndef QFS_FS_MOVE_H
#define QFS_FS_MOVE_H

#include "fs/data/extent.h"
#include "fs/data/remnant.h"

struct move_row {
    uint64_t ino; /* needed only for a current row */
    uint64_t contents, off;
    uint32_t saved_id; /* 0: the current row */
};

struct move_part {
    struct fs_loc loc;
    uint32_t len;
    struct slice rows; /* encoded */
};

void fs__move_row_encode(const struct move_row *row, struct buf *out);
void fs__move_part_encode(const struct move_part *part, struct buf *out);
/* Returns whether all of the extent's stored bytes are among these. */
bool fs__extent_is_within(const struct extent *e, struct fs_loc loc, uint32_t len);
void fs__remnants_add(struct fs *fs, int64_t bytes);
void fs__remnants_note_move(struct fs *fs, uint64_t index);

#endif
