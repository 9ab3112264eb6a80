/* delta.h (public) - the difference between two trees, as records that turn one into the other. From LEVEL_0_6.
 *
 * Records name inodes by number and contain no paths, so a rename is two entries whatever lies below it. They have one
 * total order, and a delta can continue at any position. A tree is inconsistent until all records have been applied. */
#ifndef QFS_FS_DELTA_H
#define QFS_FS_DELTA_H

#include "fs/fs.h"

/* These stand in for the id of a snapshot. */
#define FS_DELTA_EMPTY 0U
#define FS_DELTA_LIVE  (UINT32_MAX - 1)

#define FS_DELTA_INO_END     (FS_INO_END / 2) /* An import must leave numbers for the time after a promotion. */
#define FS_DELTA_DATA_MAX    ((uint64_t)MIB)
#define FS_DELTA_SHARE_MAX   ((uint64_t)16 * MIB)
#define FS_DELTA_OTHERS_MAX  128U
#define FS_DELTA_RESERVE_MAX ((uint64_t)1024 * MIB)

/* ---- positions ---- */

enum fs_part { FS_PART_INODE, FS_PART_XATTRS, FS_PART_ENTRIES, FS_PART_RANGES, FS_PART_REMOVAL };

/* Positions sort by their fields, in this order. A zeroed struct is the start. */
struct fs_position {
    uint64_t ino;
    enum fs_part part;
    uint64_t off;
    uint8_t name[FS_NAME_MAX], name_bytes;
};

/* The settings of volumes follow all inodes, and `off` is the volume. */
#define FS_POSITION_VOLUMES ((struct fs_position){.ino = FS_INO_END})
#define FS_POSITION_END     ((struct fs_position){.ino = FS_INO_END + 1})

bool fs_position_before(const struct fs_position *a, const struct fs_position *b);
void fs_position_encode(const struct fs_position *position, struct buf *out);
/* Sets in->bad if the input is malformed. */
struct fs_position fs_position_decode(struct reader *in);

/* ---- records ---- */

enum fs_record_kind {
    FS_RECORD_INODE = 1, /* value: the attributes, and the target of a symbolic link */
    FS_RECORD_XATTR,     /* name, value */
    FS_RECORD_NO_XATTR,  /* name */
    FS_RECORD_ENTRY,     /* name; value: the entry's row */
    FS_RECORD_NO_ENTRY,  /* name */
    FS_RECORD_HOLE,      /* off, len */
    FS_RECORD_RESERVED,  /* off, len */
    FS_RECORD_DATA,      /* off, len; the bytes travel separately */
    FS_RECORD_FROM_BASE, /* off, len: shares the data that the base has at donor_off of the file `donor` */
    FS_RECORD_FROM_TREE, /* the same for an earlier position of the tree that is being built */
    FS_RECORD_NO_INODE,
    FS_RECORD_VOLUME, /* value: the settings */
    /* From LEVEL_0_7: */
    FS_RECORD_FROM_OTHER, /* as FS_RECORD_FROM_BASE, but the donor is in `snapshot` */
    FS_RECORD_MISSING,    /* off, len: a hole in place of data that the sender cannot read */
    /* From LEVEL_0_9, and only in an import: */
    FS_RECORD_PACKED, /* as FS_RECORD_DATA, but its blocks travel; value: fs_pack_encode() */
    /* From LEVEL_0_13, and only in an import: */
    FS_RECORD_PARITY, /* The volume `ino` has parity, unless it exists already. This precedes a comparison. */
    /* From LEVEL_0_14, and only before the other records of a transfer: */
    FS_RECORD_LAST_RIGHTS, /* name, value: see fs/snapshots/last_rights.h */
    FS_RECORD_KINDS,
};

struct fs_record {
    enum fs_record_kind kind;
    uint64_t ino, off, len, donor, donor_off;
    uint32_t snapshot;
    struct slice name, value;
};

void fs_record_encode(const struct fs_record *record, struct buf *out);
/* Returns false at the end of the input, or with in->bad set if it is malformed. The record borrows from the input. */
bool fs_record_next(struct reader *in, struct fs_record *out);
/* These two take a decoded record of any kind. The second returns the length of the bytes that travel separately. */
struct fs_pack fs_record_pack(const struct fs_record *record);
struct fs_stored fs_record_stored(const struct fs_record *record);
struct fs_position fs_record_position(const struct fs_record *record);
/* Returns whether it is the FS_RECORD_VOLUME of a parity volume. */
bool fs_record_has_parity(const struct fs_record *record);

/* ---- computing a delta ---- */

/* Also accepts FS_DELTA_EMPTY and FS_DELTA_LIVE. The view is opened only if the result is true. With `bounded`, it may
 * become exhausted. */
bool fs_delta_view_open(struct fs_view *view, const struct fs *fs, uint64_t id, bool bounded);

/* Remembers where the shared data of recent deltas can be found. It is not replicated. */
struct fs_donors;
struct fs_donors *fs_donors_new(void);
void fs_donors_free(struct fs_donors *donors);
/* Forgets the deltas whose snapshots have been deleted. */
void fs_donors_prune(struct fs_donors *donors, const struct fs *fs);

enum fs_delta_style {
    FS_DELTA_CHANGES,
    /* From FS_DELTA_EMPTY. Equal trees give equal records however their data is stored, and the ranges of a file
     * cover all offsets. A page describes at most FS_DELTA_LISTED_MAX bytes of data. */
    FS_DELTA_LISTING,
    /* All data is shared with `to`, as the base. The result depends only on replicated state. */
    FS_DELTA_REWIND,
    /* Only the FS_RECORD_LAST_RIGHTS that have been kept since `from`. */
    FS_DELTA_LAST_RIGHTS,
};
#define FS_DELTA_LISTED_MAX (4 * FS_DELTA_DATA_MAX)

struct fs_delta {
    uint64_t from, to; /* Either may be the older one. */
    enum fs_delta_style style;
    /* The receiver has LEVEL_0_13. The settings then have FS_VOLUME_CARRIED. Parity must precede the data, which
     * can even precede the volume's root, so the record of each regular file has that option too. */
    bool with_options;
    struct fs_donors *donors; /* needed for FS_DELTA_CHANGES, unless shared data may be repeated */
    struct slice others;      /* the u32 ids of further snapshots that the receiver has, in order of their age */
    struct fs_position at, until;
    uint64_t data_bytes; /* of the FS_RECORD_DATA in the last page */
};

/* Does a bounded amount of work, appends the records and advances delta->at. Fails with -ESTALE if a snapshot does not
 * exist, and with -EAGAIN if it has only prepared for a repetition of the call. */
int fs_delta_page(const struct fs *fs, struct fs_delta *delta, struct buf *records);

/* Reports a bounded number of the extents that a snapshot has in the log, and advances `at`, whose inode is FS_INO_END
 * after the last one. If `emit` returns false, the page ends after that extent. Fails with -ESTALE. */
int fs_delta_extents(const struct fs *fs, uint64_t snapshot, struct fs_extent_at *at, fs_extent_fn *emit, void *ctx);

/* ---- the same difference as paths ---- */

/* A directory does not count as changed because of its entries, which are reported themselves. */
struct fs_path_change {
    struct slice path;            /* below the start */
    struct fs_attr before, after; /* zeroed if that tree lacks the path */
    bool below;                   /* Everything below the path may differ too, and is not reported. */
};

#define FS_PATH_PASSES 3U

struct fs_path_delta {
    uint64_t from, to;
    uint64_t start; /* a directory of both trees */
    /* With `exact`, new times count as a change of a directory too, and so does being a volume that a tree omits. */
    bool exact, all_volumes; /* The second makes every volume count. */
    /* The paths come in no order, and one may come repeatedly. */
    void (*report)(void *ctx, const struct fs_path_change *change);
    void *ctx;
    unsigned pass; /* from 0 to FS_PATH_PASSES, which is the end */
    struct fs_position at;
};

/* Does a bounded amount of work, and advances `pass` and `at`. Fails with -ESTALE or -ENAMETOOLONG. */
int fs_path_delta_page(const struct fs *fs, struct fs_path_delta *delta);

/* ---- applying a delta ---- */

struct fs_import {
    uint32_t base;
    struct slice records;
    struct slice data; /* of each FS_RECORD_DATA and FS_RECORD_PACKED in turn */
    struct fs_loc loc; /* of `data`; the index is always required */
    bool rewinds;      /* The records are those of FS_DELTA_REWIND. */
    /* Marked data never stays in a file outside the parity volumes (fs/data/parity_mark.h). Where that would happen, as
     * after a reuse of inode numbers, the file gets holes and this is set. If it is NULL, the import fails with -EXDEV.
     */
    bool *left_holes;
};

/* Returns false while unlinked files exist, whose numbers an import could need. */
bool fs_import_ready(const struct fs *fs);
/* The records need not be trusted: none can change a snapshot. After an error, the earlier ones stay applied.
 * It fails with -ENOTEMPTY instead of changing files that only this site has (unsent.h). */
int fs_import_page(struct fs *fs, const struct fs_import *page);
/* Gives a file the contents that it has in the snapshot `base`, or else those of the file that it has replaced since.
 * A file that has no such version is removed. `index` is that of the log entry. */
int fs_import_withhold(struct fs *fs, uint32_t base, uint64_t ino, uint64_t index);
/* Returns whether the tree can be rewound to the snapshot. It must have the own volumes of unsent.h, and must not be
 * older than the parity mark of any data. Otherwise only a comparison can change the tree. */
bool fs_import_may_rewind(const struct fs *fs, uint32_t snapshot);
/* Follows the last page. Inode numbers below `next_ino` will not be allocated. */
void fs_import_finish(struct fs *fs, uint64_t next_ino);

#endif
