/* snapshot.h - named snapshots of the whole filesystem, or of one volume (of_volume.h). Included by fs.h.
 *
 * Creating a snapshot stores one record. From then on, the old value of each row is saved before its first change
 * (fs/snapshots/history.h), and a view combines the saved and the current rows into the tree as it was. */
#ifndef QFS_FS_SNAPSHOT_H
#define QFS_FS_SNAPSHOT_H

#include "base/base.h"

struct fs;

/* An inode of a snapshot is addressed by its own number plus the snapshot's tag, which takes bits 40 to 55. */
#define FS_TAG_SHIFT 40u
#define FS_INO_END   (UINT64_C(1) << FS_TAG_SHIFT)
/* With this tag, the number of a directory addresses a list of the snapshots that contain the directory. */
#define FS_TAG_LIST (UINT64_C(0xffff) << FS_TAG_SHIFT)

static inline uint64_t fs_tag_of(uint64_t ino) { return ino & FS_TAG_LIST; }
static inline uint64_t fs_untagged(uint64_t ino) { return ino & ~FS_TAG_LIST; }

/* Returns whether the inode numbers are about to reach FS_INO_END. The leader then admits no more files. */
bool fs_inos_exhausted(const struct fs *fs);

#define FS_SNAPSHOTS_MAX        10000u /* of the cluster */
#define FS_VOLUME_SNAPSHOTS_MAX 20000u /* of all volumes together; kv/ sets a lower limit for users */

struct fs_snapshot {
    uint32_t id;           /* rises with each snapshot and is never reused */
    uint8_t kind;          /* not interpreted by fs/ */
    uint64_t index;        /* of the log entry that created it */
    int64_t time;          /* ns since 1970 */
    uint64_t next_ino;     /* it has no inode with this or a higher number */
    uint64_t files, bytes; /* as in struct fs_usage; from LEVEL_0_11, only of files that have a name */
    uint64_t volume;       /* 0: it is a snapshot of the cluster */
    struct slice name;     /* borrows from the map */
};

/* Takes a snapshot with the kind, index, time, volume and name of *snapshot, and sets its id. Fails with EEXIST, with
 * EINVAL or ENAMETOOLONG for a name that no directory entry can have, or with EMLINK if there are too many. It fails
 * with ENODEV if the volume does not exist, and with EPERM if that has no snapshots at all. */
int fs_snapshot_create(struct fs *fs, struct fs_snapshot *snapshot);
/* Removes a snapshot at once; fs_sweep() then frees what only this snapshot needed. */
int fs_snapshot_delete(struct fs *fs, uint32_t id);
/* Changes the kind of an existing snapshot and, unless `name` is empty, its name. The name must be valid and unused. */
void fs_snapshot_relabel(struct fs *fs, uint32_t id, uint8_t kind, struct slice name);
/* Call this on reaching LEVEL_0_14. fs_sweep() then gives the inodes that are already gone their last permissions
 * (last_rights.h), as far as the snapshots know them. */
void fs_snapshots_upgrade(struct fs *fs);
/* Must be called after fs->map has been replaced. `fs` must then keep its address. */
void fs_snapshots_load(struct fs *fs);

/* Each of these returns false if there is no such snapshot. Only an id or a tag can select one of a volume. */
bool fs_snapshot_get(const struct fs *fs, uint64_t id, struct fs_snapshot *out);
bool fs_snapshot_next(const struct fs *fs, uint32_t after, struct fs_snapshot *out);
bool fs_snapshot_named(const struct fs *fs, struct slice name, struct fs_snapshot *out);
/* `after` has at most FS_NAME_MAX bytes. */
bool fs_snapshot_next_named(const struct fs *fs, struct slice after, struct fs_snapshot *out);
bool fs_snapshot_tagged(const struct fs *fs, uint64_t ino, struct fs_snapshot *out);

uint64_t fs_snapshot_tag(uint32_t id);

struct fs_snapshot_totals {
    uint32_t count;
    uint32_t of_volumes;      /* the part of that count */
    uint32_t last_id;         /* the highest id that was ever used */
    uint64_t retained;        /* bytes of the log that only snapshots refer to */
    uint64_t retained_marked; /* the part of those that has the parity mark (fs/data/parity_mark.h) */
    bool sweeping;            /* deleted snapshots may still hold rows and data */
};
struct fs_snapshot_totals fs_snapshot_totals(const struct fs *fs);
/* Once all snapshots are deleted and swept, this removes the row of their totals, and otherwise it does nothing. The
 * last id joins the filesystem's counters, so that ids and tags continue as inode numbers do. */
void fs_snapshots_retire(struct fs *fs);
bool fs_snapshots_retirable(const struct fs *fs);

/* A read-only filesystem with the contents of a snapshot. Its inode numbers carry no tag.
 *
 * A view skips the rows that are newer than its snapshot. With `gaps`, it remembers long runs of such rows, and it
 * gives up after a bounded number of them. The caller must then discard its results and try again, which makes
 * progress. */
struct fs_view {
    struct omap *map; /* for a struct fs */
    bool exhausted;
    /* The remaining fields are private. */
    const struct omap *rows;
    struct omap *gaps;
    struct buf *trail; /* receives the gaps that the view passes; may be NULL */
    uint32_t id;
    uint64_t budget, next_ino, volume;
    struct omap *moved_root; /* has the volume's root with its present parent; may be NULL */
    bool hides;              /* see fs/snapshots/hidden.h */
    struct slice unsent;     /* the u64 ids of further volumes that it shows as empty (fs/snapshots/unsent.h) */
    bool omits_otherwise;    /* than the view with which a delta compares it */
};
/* `gaps` is NULL, or a map that all views of `fs` share and that is not replicated. The view must keep its address, and
 * it is valid until the next change of `fs`. */
void fs_view_open(struct fs_view *view, const struct fs *fs, const struct fs_snapshot *snapshot, struct omap *gaps);
void fs_view_close(struct fs_view *view);
/* Lets the view use its gaps without ever giving up, so that its results do not depend on them. */
void fs_view_unbound(struct fs_view *view);

/* One seek, scan or copy passes at most this many extents of a snapshot. */
#define FS_VIEW_EXTENTS 512u

/* Every replica executes fs_copy_range() in one step. The leader therefore finds the gaps in the source beforehand and
 * passes them on, which changes only the time that the copy takes. The first function appends them to `out`, if there
 * are any. It returns false if it has given up and must be called again. */
bool fs_copy_gaps_find(const struct fs *fs, uint64_t ino, uint64_t off, uint64_t len, struct buf *out);
void fs_copy_gaps_add(struct fs *fs, struct slice gaps);

/* Finds a current directory in the view `past`. If the snapshot lacks it, the result is the directory that was in its
 * place, as before a restore: it has the same path below the nearest ancestor that the snapshot has. That one must not
 * belong to the history of another volume. */
struct fs_attr;
bool fs_follow_directory(const struct fs *fs, const struct fs *past, uint64_t dir, struct fs_attr *out);
/* Finds the place of a current path in the same way. Returns 0 or an error of fs_walk(). */
int fs_follow(const struct fs *fs, const struct fs *past, struct slice key, struct fs_attr *out);

/* Data that only snapshots refer to is reported as one pseudo file for each log entry, at its offsets in the entry. */
#define FS_INO_RETAINED (UINT64_C(1) << 63)

#endif
