/* dry_run.h (public) - finds out how much data the deletion of some snapshots would free, by deleting them in a copy of
 * the map.
 *
 * The copy shares its pages with the original until either changes. Unlike the estimate of fs/snapshots/yield.h, the
 * result is exact for any set of snapshots. It excludes what earlier deletions are about to free anyway. */
#ifndef QFS_FS_DRY_RUN_H
#define QFS_FS_DRY_RUN_H

#include "fs/fs.h"

struct fs_dry_run_result {
    uint64_t freed;  /* bytes of the log that would be freed at once */
    uint64_t pinned; /* those that would be freed when the running backups have ended */
};

struct fs_dry_run;

/* `copy` is a snapshot of fs->map that omap_rollback() has made writable. It stays the caller's. `ids` are u32. */
struct fs_dry_run *fs_dry_run_new(const struct fs *fs, struct omap *copy, struct slice ids);
/* Makes the result what emptying a volume would free once those snapshots are gone, including its reservations. Data
 * that a snapshot, a backup or a file elsewhere shares does not count. Call it before the first step. */
void fs_dry_run_empty(struct fs_dry_run *run, uint64_t volume);
/* Accepts NULL. */
void fs_dry_run_free(struct fs_dry_run *run);
/* Does at most the work of one fs_sweep(). Returns true when *out is complete. A missing snapshot frees nothing. */
bool fs_dry_run_step(struct fs_dry_run *run, struct fs_dry_run_result *out);

#endif
