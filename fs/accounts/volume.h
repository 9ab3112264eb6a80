/* volume.h - directories with their own accounting and limits. Included by fs.h.
 *
 * A volume is named by the inode number of its root directory. Every inode inherits that number and keeps it, because
 * renames and links between volumes fail with EXDEV. Volumes do not nest, and all other inodes have the number 0. Only
 * an adoption (adoption.h) moves existing inodes into a volume. */
#ifndef QFS_FS_VOLUME_H
#define QFS_FS_VOLUME_H

#include "base/base.h"

struct fs;
struct fs_attr;
struct fs_ctx;

#define FS_VOLUMES_MAX 4096u

/* A mount saves conflicting write-back changes in such a directory, so it may exceed the limits by this much. */
#define FS_RESCUE_NAME  "lost+found"
#define FS_RESCUE_BYTES ((uint64_t)64 * MIB)
#define FS_RESCUE_FILES 65536u

struct fs_amount {
    uint64_t bytes, files; /* blocks * 512; inodes of any type, without the volume's root */
};

struct fs_volume {
    uint64_t id;
    struct fs_amount limit;    /* 0: none */
    struct fs_amount used;     /* by files that have a name */
    struct fs_amount unlinked; /* by files that a mount may still have open */
    bool no_snapshots;         /* Snapshots show it as an empty directory. */
    bool exclusive;            /* Containers only get mounts of it that hold it (kv/exclusive.h). */
    bool parity;               /* Its data may be stored with parity. A volume never loses this. */
    bool no_standby;           /* Standbys do not get its files (fs/snapshots/unsent.h). */
    bool unfinished;           /* A command has begun to replace its files, so no mount can hold it. */
    uint8_t write_mode;        /* FS_VOLUME_WRITES_BACK, one of its two flags for the mounts of containers, or 0 */
    uint64_t predecessor;      /* the deleted volume that it was restored from, or 0 */
};

/* The options above travel as these flags, in rows, operations, lists, archives and the records of standbys. */
enum {
    FS_VOLUME_NO_SNAPSHOTS = 1,
    FS_VOLUME_EXCLUSIVE = 2,
    FS_VOLUME_PARITY = 4,
    FS_VOLUME_UNFINISHED = 8,
    FS_VOLUME_WRITEBACK = 32, /* KV_UNSCHEDULED has taken 16. */
    FS_VOLUME_NO_WRITEBACK = 64,
    FS_VOLUME_NO_STANDBY = 128, /* from LEVEL_0_15 */
    FS_VOLUME_WRITE_MODES = FS_VOLUME_WRITEBACK | FS_VOLUME_NO_WRITEBACK,
    FS_VOLUME_WRITES_BACK = FS_VOLUME_WRITE_MODES, /* Every mount writes back in it, from LEVEL_0_15. */
    /* These need that level. */
    FS_VOLUME_OPTIONS_0_13 = FS_VOLUME_EXCLUSIVE | FS_VOLUME_PARITY | FS_VOLUME_UNFINISHED | FS_VOLUME_WRITE_MODES,
    /* Archives and the records of standbys have these as one number. */
    FS_VOLUME_CARRIED = FS_VOLUME_OPTIONS_0_13 | FS_VOLUME_NO_STANDBY,
    FS_VOLUME_OPTIONS = FS_VOLUME_NO_SNAPSHOTS | FS_VOLUME_CARRIED,
};
uint32_t fs_volume_options(const struct fs_volume *volume);
void fs_volume_take_options(struct fs_volume *volume, uint32_t options);

/* Returns the volume of an inode, or 0 if it is in none or does not exist. */
uint64_t fs_volume_of(const struct fs *fs, uint64_t ino);
/* Both return false if there is no such volume. */
bool fs_volume_get(const struct fs *fs, uint64_t id, struct fs_volume *out);
bool fs_volume_next(const struct fs *fs, uint64_t after, struct fs_volume *out);
/* Returns whether what a snapshot has in the volume `past` belongs to the history of the volume `id`. */
bool fs_volume_owns(const struct fs *fs, uint64_t id, uint64_t past);
/* Returns the volume whose root has this key, or 0. */
uint64_t fs_volume_at(const struct fs *fs, struct slice key);
/* Appends the key of the volume's root, or of any other directory but the root. Returns 0 or an error of fs_path(). */
int fs_volume_key(const struct fs *fs, uint64_t id, struct buf *out);
/* Followed by a volume's id, this stands for the directory that holds the volume. No key has a component "..". */
#define FS_VOLUME_ALIAS "../volume-"
/* Appends the alias, and the name of the volume's root in that directory. */
void fs_volume_alias(const struct fs *fs, uint64_t id, struct buf *out);
/* Appends what a report shows: the key, or the alias of a volume that lies too deep to have one. */
void fs_volume_label(const struct fs *fs, uint64_t id, struct buf *out);

/* Makes a new or empty directory a volume, with the limit and the options of `settings`. Fails with EEXIST if it is
 * one, with EXDEV if `parent` is in one, with EMLINK if there are too many, and with ENOTEMPTY or ENOTDIR. */
int fs_volume_create(struct fs *fs, const struct fs_ctx *ctx, uint64_t parent, struct slice name,
                     const struct fs_volume *settings, struct fs_attr *out);
/* Both fail with ENODEV if the directory is not a volume. rmdir and rename refuse to remove one with EBUSY. */
int fs_volume_set(struct fs *fs, uint64_t id, struct fs_amount limit);
int fs_volume_delete(struct fs *fs, const struct fs_ctx *ctx, uint64_t parent, struct slice name);
/* Turns FS_VOLUME_EXCLUSIVE, FS_VOLUME_UNFINISHED or FS_VOLUME_NO_STANDBY of an existing volume on or off. */
void fs_volume_switch(struct fs *fs, uint64_t id, uint32_t option, bool on);
/* Fails with ENODEV if the directory is not a volume. */
int fs_volume_set_write_mode(struct fs *fs, uint64_t id, uint8_t mode);
/* An unfinished volume can have a text that says how to finish it. An empty one removes it. */
#define FS_VOLUME_ADVICE_MAX 1024u
struct slice fs_volume_advice(const struct fs *fs, uint64_t id);
void fs_volume_advise(struct fs *fs, uint64_t id, struct slice advice);

/* Adds the unlinked files that a session holds to *sum, but only those of `account` unless that is 0. `seen` collects
 * their numbers, so that each counts once. Returns false if *budget, a number of files to examine, has run out. */
bool fs_session_holdings(const struct fs *fs, uint64_t session, uint64_t account, struct omap *seen, uint32_t *budget,
                         struct fs_amount *sum);
/* From now on, a mount session gets orphan references only to files of this volume. */
void fs_session_confine(struct fs *fs, uint64_t session, uint64_t volume);

#endif
