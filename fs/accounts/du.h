/* du.h (public) - adds up the space of a tree as du(1) does, in bounded steps.
 *
 * Space is allocated blocks, so holes do not count. A file with several names counts once, under the first of them in a
 * depth-first walk in byte order. A scan of the current root also reports the data that has no name. */
#ifndef QFS_FS_DU_H
#define QFS_FS_DU_H

#include "fs/fs.h"

#define FS_DU_DEPTH_MAX 1000u

/* The values are part of the client protocol. */
enum fs_du_kind {
    FS_DU_PATH = 1,  /* `name` is relative to the start, and `id` is its depth. A directory follows its children. */
    FS_DU_USER,      /* the inodes of user `id` */
    FS_DU_SESSION,   /* the unlinked files that mount session `id` holds */
    FS_DU_UNLINKED,  /* those of all mounts, each counted once */
    FS_DU_FREEING,   /* deleted files that wait for fs_sweep() */
    FS_DU_SNAPSHOTS, /* data that only named snapshots keep */
    FS_DU_BACKUPS,   /* data that only backup pins keep */
    FS_DU_RETAINED,  /* the part of FS_DU_SNAPSHOTS that belongs to account `id`; `name` is the key of a volume */
    FS_DU_CHARGED,   /* the part of the current tree that belongs to account `id`, which also pays for the next three */
    FS_DU_EXCESS,    /* see fs/data/packing.h */
    FS_DU_XATTRS,
    FS_DU_NAMES, /* further names of files */
    FS_DU_KINDS,
};

struct fs_du_item {
    enum fs_du_kind kind;
    uint64_t id;
    struct fs_amount amount;
    struct slice name;
};

struct fs_du_request {
    uint64_t ino;   /* may have the tag of a snapshot */
    uint64_t depth; /* of the deepest directories that are reported */
    bool by_user;
    void (*emit)(void *ctx, const struct fs_du_item *item);
    void *ctx;
};

struct fs_du;

/* The map of `fs` must not change while the scan exists. */
struct fs_du *fs_du_new(const struct fs *fs, const struct fs_du_request *request);
/* Accepts NULL. */
void fs_du_free(struct fs_du *du);
/* Examines about `rows` rows. Returns 0 if another step is needed, 1 at the end, or an error. */
int fs_du_step(struct fs_du *du, uint32_t rows);

#endif
