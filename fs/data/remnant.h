/* remnant.h (public) - the unused parts of coded ranges, and how their space is reclaimed. From LEVEL_0_11.
 *
 * Parity covers a live range of a striped band as a whole. Bytes that lose their last reference stay live as a
 * *remnant* until the rest of their range has lost its references too.
 *
 * A *move* copies that rest to a new log entry and points its extents there, including those of clones and snapshots.
 * Rewriting the files instead would give each clone its own copy, and would free nothing while a snapshot exists. Each
 * extent gets the bytes that it had, so a move is harmless whatever has changed since it was planned.
 *
 *   key    value
 *   ~      the fields of struct fs_remnants as u64; a row of zeros is left out
 *
 * The *plan* of a move is a sequence of parts. Each has u64 index, u32 offset, length and number of extents, and for
 * each extent u64 inode, contents and offset, and the u32 id of a saved row or 0. The data has the bytes of the parts
 * with FS_MOVE_GAP between them, so that each becomes a range of its own. */
#ifndef QFS_FS_REMNANT_H
#define QFS_FS_REMNANT_H

#include "fs/fs.h"

enum {
    FS_MOVE_GAP = 1,
    FS_MOVE_EXTENTS = 2048, /* A range with more extents takes several moves, each with its own copy. */
};

struct fs_remnants {
    uint64_t bytes;
    uint64_t moved_index; /* of the latest move. Data up to it can be in snapshots that are older than its entry. */
};

struct fs_remnants fs_remnants(const struct fs *fs);
/* Returns whether a file, a snapshot or a backup refers to each of these bytes. */
bool fs_is_referenced(const struct fs *fs, struct fs_loc loc, uint32_t len);

/* Applies a plan whose `len` bytes of data are at `to`. Returns 0, -EOPNOTSUPP, or -EINVAL if the two do not match. */
int fs_move(struct fs *fs, struct slice plan, struct fs_loc to, uint32_t len);
/* Reports the pieces of which a plan's data consists. The gaps are holes. */
void fs_move_pieces(struct slice plan, void (*emit)(void *ctx, const struct fs_piece *piece), void *ctx);

/* ---- planning ----
 *
 * No row leads from an address to its extents. A survey therefore collects many ranges with remnants, and finds their
 * extents in one pass. The filesystem may change between its steps. */

struct fs_remnant_range {
    struct fs_loc loc;
    uint32_t len, unused;
};

enum fs_survey_result {
    FS_SURVEY_BUSY,
    FS_SURVEY_PLANNED,
    FS_SURVEY_OUTDATED, /* A range has references that this survey has not found. */
    FS_SURVEY_DONE,
};

struct fs_remnant_survey;

/* `wants` is called once for each range that has remnants. */
struct fs_remnant_survey *fs_remnant_survey_new(bool (*wants)(void *ctx, struct fs_remnant_range range), void *ctx);
/* Accepts NULL. */
void fs_remnant_survey_free(struct fs_remnant_survey *survey);
/* Examines some thousand rows, or one range. With FS_SURVEY_PLANNED, it has set `range` and `plan`. */
enum fs_survey_result fs_remnant_survey_step(struct fs_remnant_survey *survey, const struct fs *fs,
                                             struct fs_remnant_range *range, struct buf *plan);

#endif
