/* edits.h (public) - remembers which bytes the latest changes of file contents have replaced.
 *
 * A mount that keeps pages without a mark (mount/cache/kept.h) asks for this, so that it undoes no later write. The
 * record is not part of the replicated state. Each edit names the versions before and after it, so a gap is always
 * noticed. */
#ifndef QFS_FS_EDITS_H
#define QFS_FS_EDITS_H

#include "fs/fs.h"

#define FS_EDITS_MAX 16384u

struct fs_edit {
    uint64_t ino;
    uint64_t before, after; /* versions */
    uint64_t off, end;      /* may be empty */
};

struct fs_edits *fs_edits_new(void);
void fs_edits_free(struct fs_edits *edits);
/* Call it when the map is replaced. */
void fs_edits_clear(struct fs_edits *edits);
/* `edits` may be NULL. An edit that is rolled back may stay, because the next one with its version supersedes it. */
void fs_edits_add(struct fs_edits *edits, struct fs_edit edit);
/* Appends a u64 start and end for each edit since that version. Returns false if some of them are not known. */
bool fs_edits_since(const struct fs_edits *edits, const struct fs_attr *current, uint64_t version, struct buf *out);

/* Gives a regular file a new version and new times, as a write would, and leaves its bytes alone. */
int fs_edit_nothing(struct fs *fs, uint64_t ino, int64_t now, struct fs_attr *out);

#endif
