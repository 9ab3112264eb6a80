/* defrag.h - finds fragmented ranges and replaces each by one extent. Included by fs.h.
 *
 * A run is a sequence of small data extents without a hole or a reservation between them. Snapshots have either
 * all of them or none. */
#ifndef QFS_FS_DEFRAG_H
#define QFS_FS_DEFRAG_H

#include "base/base.h"

#define FS_RUN_BYTES_MAX (512ULL * KIB)

struct fs;
struct fs_loc;
struct fs_pack;

struct fs_run {
    uint64_t off;
    uint32_t len;
    uint32_t extents;
    uint32_t fragments; /* Extents of at least a page that follow each other in one log entry count as one. */
    uint64_t newest;    /* the highest log index among the extents */
    uint32_t excess;    /* see fs/data/packing.h */
    bool is_packed;     /* at least in part */
    bool in_snapshot;   /* After a rewrite, a snapshot would retain the old copy. */
};

/* Returns the lowest inode number that is in use and at least `from`, or 0. */
uint64_t fs_next_inode(const struct fs *fs, uint64_t from);
/* Returns an upper bound on the number of a file's extents, without reading them. */
uint64_t fs_extents_bound(const struct fs *fs, uint64_t ino);
/* Finds the first run at or after `off`. A large or reserved extent is a run of its own. Returns false at the end of
 * the file, and for an inode that is missing, damaged or not a regular file. */
bool fs_next_run(const struct fs *fs, uint64_t ino, uint64_t off, struct fs_run *run);
/* Returns whether another extent refers to any of the run's data, as after copy_file_range. */
bool fs_run_is_shared(const struct fs *fs, uint64_t ino, const struct fs_run *run);
/* Returns a hash of the addresses of a range's data, or 0 if data does not fill the range. Data in the log is
 * immutable, so equal fingerprints mean equal contents. */
uint64_t fs_fingerprint(const struct fs *fs, uint64_t ino, uint64_t off, uint32_t len);
/* Points a range at the copy of its contents that the log holds at `loc`. Times, version, mode and size stay as they
 * are, and inode flags do not prevent it. Returns -ESTALE if the range no longer has that fingerprint or, from
 * LEVEL_0_4, if a snapshot has any of it. */
int fs_rewrite(struct fs *fs, uint64_t ino, uint64_t off, uint32_t len, uint64_t fingerprint, struct fs_loc loc);
int fs_rewrite_packed(struct fs *fs, uint64_t ino, uint64_t off, const struct fs_pack *pack, uint64_t fingerprint,
                      struct fs_loc loc);

#endif
