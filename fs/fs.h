/* fs.h - the one door of fs/: filesystem semantics. Every operation is a deterministic function over the ordered map:
 * same map, same arguments, same result, on every replica. It knows no FUSE, no network and no disk: file bytes are
 * named by where the log holds them (struct fs_loc), and small files sit inline in the map.
 *
 * Results are 0 (or a count) or a negative errno; an operation that fails has changed nothing. Rows that are damaged or
 * contradict each other are -EUCLEAN. Permissions are checked by the kernel (default_permissions), not here; what POSIX
 * says about the objects themselves (EEXIST, ENOTEMPTY, EISDIR, loops, link limits, name lengths, sizes) is checked
 * here.
 *
 * The whole key layout is the table in fs/key.c. */
#ifndef QFS_FS_H
#define QFS_FS_H

#include "base/base.h"
#include "fs/data/defrag.h"
#include "fs/data/pack.h"
#include "fs/partial.h"
#include "fs/rows.h"
#include "fs/snapshots/snapshot.h"
#include "fs/data/users.h"
#include "fs/accounts/volume.h"
#include "fs/snapshots/yield.h"

#define FS_ROOT_INO 1u
#define FS_NAME_MAX 255u
#define FS_SYMLINK_MAX 4095u
#define FS_XATTR_NAME_MAX 255u
#define FS_XATTR_VALUE_MAX (64u * 1024)
#define FS_XATTR_MAX 2048u            /* attributes of one inode: they all go with it, in one step */
#define FS_XATTR_MAX_LEGACY 256u      /* the limit without fs.extended */
#define FS_XATTR_ACL_ACCESS "system.posix_acl_access"
#define FS_XATTR_ACL_DEFAULT "system.posix_acl_default"
#define FS_XATTR_CAPABILITY "security.capability"
#define FS_ACL_BYTES_MAX 4096u        /* 511 entries: FUSE reads an ACL into one page */
#define FS_XATTR_LIST_MAX (64u * 1024)  /* of names that can be listed; Linux lists no more, either */
#define FS_SIZE_MAX ((uint64_t)1 << 62)
#define FS_INLINE_MAX 256u            /* a file of at most this many bytes has no payload in the log */
#define FS_LINK_MAX 65000u
#define FS_KEY_MAX 4095u              /* a key/value key, that is a path without the leading slash */

/* Inode flags, as in chattr(1). An operation that a protecting flag forbids fails with EPERM. */
enum {
    FS_FLAG_IMMUTABLE = 1, FS_FLAG_APPEND = 2, FS_FLAG_NODUMP = 4, FS_FLAG_NOATIME = 8,
    FS_FLAGS_PROTECTING = FS_FLAG_IMMUTABLE | FS_FLAG_APPEND,
    FS_FLAGS_INHERITED = FS_FLAG_NODUMP | FS_FLAG_NOATIME,
    FS_FLAGS_ALL = FS_FLAGS_PROTECTING | FS_FLAGS_INHERITED,
};

struct fs_attr {
    uint64_t ino;
    uint32_t mode;                    /* type and permissions, as in struct stat */
    uint32_t nlink, uid, gid;
    uint64_t rdev;
    uint64_t size, blocks;            /* bytes (of a directory: entries); 512-byte units of data held or reserved */
    int64_t atime, mtime, ctime, btime;    /* ns since 1970 */
    uint64_t version;                 /* rises with every change of the contents (for a directory: of its entries) */
    bool has_xattr;
    uint8_t flags;                    /* FS_FLAG_* */
};

/* Where a payload's first byte lies: entry `index` of the log, byte `off` of it. */
struct fs_loc {
    uint64_t index;
    uint32_t off;
};

/* The time of a change at `now`, when the one before was at `last`: it rises, for clocks differ. A clock that was more than
 * FS_AHEAD_MAX ahead was wrong, and its time is not kept. */
#define FS_AHEAD_MAX (60 * NS_PER_S)
static inline int64_t fs_time_after(int64_t last, int64_t now)
{
    return now > last || (uint64_t)last - (uint64_t)now > FS_AHEAD_MAX ? now : last + (last < INT64_MAX);
}

/* The process that requested a change. It is all zero for key/value clients, for mounts of 0.1.0 and without fs.extended;
 * no umask is applied then, and set-id bits are left alone. */
struct fs_caller {
    bool known;
    bool keeps_setid;                 /* it has CAP_FSETID */
    uint16_t umask;                   /* applies to a new object unless its directory has a default ACL */
    uint32_t uid, gid;                /* gid is the group of the changed file if the process is a member of it */
};

/* What every change needs to know about its circumstances, all of it from the log. */
struct fs_ctx {
    int64_t now;                      /* wall time of the entry, ns. ctime of an object rises by fs_time_after(); a change of
                                       * contents sets mtime to the new ctime */
    uint64_t session;                 /* who asks; 0: nobody (a tool without open files) */
    uint32_t uid, gid;                /* owner of what is created */
    struct fs_caller caller;
    uint64_t ino;                     /* a reserved number for the inode that is created; 0: the next free one */
    bool overdraws;                   /* a write-back change, which has completed on its mount: no quota refuses it */
    uint32_t merged;                  /* how many further writes its mount has merged into this one */
};

/* The part of a filesystem that differs between replicas. A change may report to it, but its result must not depend on it.
 * The `tidy` test enforces that (tests/tidy/replicas.py). */
struct fs_local {
    /* While the leader tries a change out, this returns the unlinked files of an account that are really open: see
     * fs/accounts/quota.h. Otherwise it is NULL. */
    struct fs_amount (*open_unlinked)(void *arg, uint64_t account);
    void *open_unlinked_arg;
    struct omap *gaps;                /* see struct fs_view; may be NULL */
    struct fs_edits *edits;           /* see fs/data/edits.h; may be NULL */
    uint64_t orphaned_bytes;          /* of all files so far that mounts had to release */
    uint64_t orphaned_files;          /* their number */
    uint64_t swept_bytes;             /* that deleted snapshots have released so far */
    uint64_t changing_volume;         /* during on_retained: of the file that has dropped or regained the data, or 0 */
};

struct fs {
    struct omap *map;                 /* shared with kv/'s own rows, which fs does not touch; the caller's */
    /* References to log payload change: `len` bytes at loc come to life (+1) or die (-1). For `marked`, see
     * fs/data/parity_mark.h. May be NULL. */
    void (*on_live)(void *arg, struct fs_loc loc, uint32_t len, int sign, bool marked);
    void *on_live_arg;
    /* Returns whether such a live range of this log entry dies only as a whole (fs/data/payload.h). May be NULL. */
    bool (*is_striped)(const struct omap *map, uint64_t index, bool marked);
    /* Called when a change may have fragmented a file. May be NULL. */
    void (*on_fragment)(void *arg, uint64_t ino);
    void *on_fragment_arg;
    /* Reports each change of fs_snapshot_totals.retained, for data of the log entry `index`. `swept` is false if a file
     * has dropped or regained the data. May be NULL. */
    void (*on_retained)(void *arg, uint64_t index, int64_t bytes, bool swept, bool marked);
    void *on_retained_arg;
    /* Called when the sessions that have yet to release a file have changed. May be NULL. */
    void (*on_debt)(void *arg, uint64_t ino);
    void *on_debt_arg;
    /* Extents and files freed, and extents copied, about, since the caller set it to 0, as for each entry of the log: see
     * fs_sweep. */
    uint64_t freed;
    uint64_t stamp;                   /* of the command being applied (fs/keys/stamp.h); 0: changes set none */
    struct fs_local local;
    enum format_level level;          /* whose rules are in force; 0 in a partial copy or a view */
    bool view;                        /* the map is that of a struct fs_view, on which each step costs more */
    bool first_rules;                 /* of the first version: few bytes that are written are an extent of their own, in the
                                       * log, and a key that is put belongs to ctx->uid */
    bool extended;                    /* the rules of batch 3 are in force; replicated, and never cleared once it is set */
    bool partial;                     /* a copy without extents: see fs/partial.h */
    struct fs_snapshot newest;        /* of the cluster, without its name; all zero if it has no snapshot */
    struct fs_snapshot last;          /* the same among all snapshots, including those of volumes */
    uint32_t volume_snapshots;        /* fs_snapshot_totals.of_volumes */
};

/* An empty filesystem: the root directory (mode 0755, owned by 0:0) and the counters. For a map without rows. */
void fs_format(struct fs *fs, int64_t now);

/* ---- looking ---- */
int fs_lookup(const struct fs *fs, uint64_t parent, struct slice name, struct fs_attr *out); /* "." and ".." too */
int fs_getattr(const struct fs *fs, uint64_t ino, struct fs_attr *out);                      /* ENOENT: no such inode */
int fs_readlink(const struct fs *fs, uint64_t ino, struct slice *target);                    /* borrows from the map */
/* Entries with names behind `after` (empty: from the start; "." and ".." are not among them), in byte order, until emit
 * returns false or the directory ends. Returns 1 if it ended, 0 if emit stopped it, or an error. */
int fs_readdir(const struct fs *fs, uint64_t dir, struct slice after,
               bool (*emit)(void *ctx, struct slice name, const struct fs_attr *attr), void *ctx);
/* The bytes [off, off + len) cut to the file's size, as pieces in ascending order; returns their sum. */
enum fs_piece_kind { FS_PIECE_HOLE, FS_PIECE_INLINE, FS_PIECE_LOG };
struct fs_piece {
    enum fs_piece_kind kind;
    uint64_t file_off;
    uint32_t len;
    struct slice bytes;               /* INLINE: borrows from the map */
    struct fs_loc loc;                /* LOG */
    struct fs_pack pack;              /* LOG: borrows from the map. If it has blocks, `loc` is that of the first one. */
};
/* These four take pieces in the log. kv/store/data/pieces.h turns such pieces into bytes. */
static inline struct fs_stored fs_piece_stored(const struct fs_piece *piece) { return fs_pack_stored(&piece->pack, piece->len); }
/* Returns at most `len` bytes after the first `skip`. */
struct fs_piece fs_piece_part(const struct fs_piece *piece, uint32_t skip, uint32_t len);
/* The same for a packed piece, up to the end of a block. */
struct fs_piece fs_piece_block(const struct fs_piece *piece, uint32_t skip);
/* Finds the part that depends on the bytes [from, to) of the log entry. Returns false if there is none. */
bool fs_piece_within(const struct fs_piece *piece, uint64_t from, uint64_t to, struct fs_piece *out);
int64_t fs_read(const struct fs *fs, uint64_t ino, uint64_t off, uint32_t len,
                void (*emit)(void *ctx, const struct fs_piece *piece), void *ctx);
/* SEEK_DATA/SEEK_HOLE: the offset, or ENXIO. With `more` it looks at no more than FS_SEEK_MAX extents: *more says that there is no
 * hole before the offset, which is the place to go on from. */
#define FS_SEEK_MAX 65536u
static inline uint32_t fs_seek_max(const struct fs *fs) { return fs->view ? FS_VIEW_EXTENTS : FS_SEEK_MAX; }
int64_t fs_seek(const struct fs *fs, uint64_t ino, uint64_t off, bool hole, bool *more);
/* The same, but a 4 KiB block with any data counts as data, because GNU tar needs aligned holes. `more` is required. */
int64_t fs_seek_blocks(const struct fs *fs, uint64_t ino, uint64_t off, bool hole, bool *more);
/* As fs_seek() for a hole, but it passes at most *budget extents and subtracts those that it has passed. */
int64_t fs_data_end(const struct fs *fs, uint64_t ino, uint64_t off, uint32_t *budget);
enum { FS_SEEK_HOLE = 1, FS_SEEK_BLOCKS = 2 };    /* flags of KV_SEEK */
int fs_getxattr(const struct fs *fs, uint64_t ino, struct slice name, struct slice *value); /* ENODATA */
int fs_listxattr(const struct fs *fs, uint64_t ino, struct buf *names); /* NUL-terminated; E2BIG */
/* Finds the first attribute whose name sorts after `after`, which has at most FS_XATTR_NAME_MAX bytes. The results borrow
 * from the map. */
bool fs_next_xattr(const struct fs *fs, uint64_t ino, struct slice after, struct slice *name, struct slice *value);
struct fs_usage {
    uint64_t files, dirs, bytes;      /* inodes of each kind (files: all that are no directory); sum of blocks * 512 */
};
void fs_usage(const struct fs *fs, struct fs_usage *out);
/* Returns fs_usage.bytes, with each packed extent counted by its stored length. */
uint64_t fs_stored_bytes(const struct fs *fs);
/* Whether writers should pack their data. Packed writes are accepted in either case, because some may be in flight. */
bool fs_compression(const struct fs *fs);
int fs_set_compression(struct fs *fs, bool on);
/* Returns the bytes that fallocate has reserved and that have not been written yet. They are part of fs_usage.bytes. */
uint64_t fs_reserved(const struct fs *fs);
/* Returns how many bytes of the range are neither written nor reserved, or an error. */
int64_t fs_unallocated(const struct fs *fs, uint64_t ino, uint64_t off, uint64_t len);
/* Returns EPERM if the inode flags forbid open(2) with these O_* flags, or EROFS for writing in a snapshot. */
int fs_may_open(const struct fs_attr *attr, int open_flags);

/* ---- changing: *out (where given, may be NULL) is the object's attributes afterwards ---- */
/* Regular files, directories, FIFOs, sockets, devices; symlinks with `target`. */
int fs_mknod(struct fs *fs, const struct fs_ctx *ctx, uint64_t parent, struct slice name, uint32_t mode, uint64_t rdev,
             struct slice target, struct fs_attr *out);
/* open(O_CREAT): an existing regular file is returned as it is (EEXIST with excl). EISDIR; ESTALE for other types: an
 * open that has looked before does not get here with them, and looks again. */
int fs_create(struct fs *fs, const struct fs_ctx *ctx, uint64_t parent, struct slice name, uint32_t mode, bool excl,
              struct fs_attr *out, bool *created);
/* open(O_TMPFILE): creates a file without a name, which ctx->session holds until fs_release. Unless excl is set, that
 * session can give it a name with fs_link. */
int fs_tmpfile(struct fs *fs, const struct fs_ctx *ctx, uint64_t parent, uint32_t mode, bool excl, struct fs_attr *out);
int fs_link(struct fs *fs, const struct fs_ctx *ctx, uint64_t ino, uint64_t parent, struct slice name,
            struct fs_attr *out);
/* held: the asking session has the file open. A regular file whose last name goes lives on, nameless, while a mount
 * session may have it open: those that are registered owe an answer (fs_release) each, the asking one only if held. */
int fs_unlink(struct fs *fs, const struct fs_ctx *ctx, uint64_t parent, struct slice name, bool held);
int fs_rmdir(struct fs *fs, const struct fs_ctx *ctx, uint64_t parent, struct slice name);
#define FS_RENAME_NOREPLACE 1u
#define FS_RENAME_EXCHANGE 2u
#define FS_RENAME_WHITEOUT 4u         /* leaves a character device 0:0, owned by ctx->caller, under the old name */
/* held: as in fs_unlink, for the file that is replaced. */
int fs_rename(struct fs *fs, const struct fs_ctx *ctx, uint64_t parent, struct slice name, uint64_t to_parent,
              struct slice to_name, uint32_t flags, bool held);
enum {
    FS_SET_MODE = 1, FS_SET_UID = 2, FS_SET_GID = 4, FS_SET_SIZE = 8, FS_SET_ATIME = 16, FS_SET_MTIME = 32,
    FS_SET_ATIME_NOW = 64, FS_SET_MTIME_NOW = 128, FS_SET_CTIME = 256,
    FS_SET_IF_NAMED = 512,            /* with SIZE: ENOENT for a file that has lost its last name */
    FS_SET_NO_IDS = 1024,             /* takes the set-id bits away, whatever the mode is */
    FS_SET_IMPLICIT = 2048,           /* extended only: a directory goes with its last key, as if a put had created it */
};
int fs_setattr(struct fs *fs, const struct fs_ctx *ctx, uint64_t ino, uint32_t mask, const struct fs_attr *in,
               struct fs_attr *out);
/* Replaces the FS_FLAG_* of a file or directory. EPERM if that would change a flag that is not in `permitted`. */
int fs_setflags(struct fs *fs, const struct fs_ctx *ctx, uint64_t ino, uint32_t flags, uint32_t permitted,
                struct fs_attr *out);
/* Writes data at off, or, with append, at the file's end; *at (may be NULL) is where. The bytes are in the log at loc
 * (index and offset; -EINVAL if they reach beyond 4 GiB of the entry). */
int fs_write(struct fs *fs, const struct fs_ctx *ctx, uint64_t ino, uint64_t off, bool append, struct slice data,
             struct fs_loc loc, struct fs_attr *out, uint64_t *at);
/* The same for the blocks of a packed write. */
int fs_write_packed(struct fs *fs, const struct fs_ctx *ctx, uint64_t ino, uint64_t off, bool append,
                    const struct fs_pack *pack, struct fs_loc loc, struct fs_attr *out, uint64_t *at);
/* fallocate(2): mode as there (0, KEEP_SIZE, PUNCH_HOLE|KEEP_SIZE, ZERO_RANGE); EOPNOTSUPP for others. */
int fs_fallocate(struct fs *fs, const struct fs_ctx *ctx, uint64_t ino, uint32_t mode, uint64_t off, uint64_t len,
                 struct fs_attr *out);
/* Shares the extents of [off, off + len) of one file with another; returns the bytes "copied": fewer where either side
 * has more than 16,384 extents there (one step's worth while fs_sweep has work), or this entry of the log has done enough.
 * `ino` may have the tag of a snapshot; from LEVEL_0_4, one call then copies at most FS_VIEW_EXTENTS. */
int64_t fs_copy_range(struct fs *fs, const struct fs_ctx *ctx, uint64_t ino, uint64_t off, uint64_t to_ino,
                      uint64_t to_off, uint64_t len, struct fs_attr *out);
/* flags: XATTR_CREATE 1, XATTR_REPLACE 2. ENOSPC: one more than FS_XATTR_MAX. */
int fs_setxattr(struct fs *fs, const struct fs_ctx *ctx, uint64_t ino, struct slice name, struct slice value,
                uint32_t flags);
int fs_removexattr(struct fs *fs, const struct fs_ctx *ctx, uint64_t ino, struct slice name);

/* ---- mount sessions and files that are open without a name ---- */
void fs_session_add(struct fs *fs, uint64_t session);
void fs_session_del(struct fs *fs, uint64_t session);       /* all that it owes an answer for is released */
/* The session does not (any longer) have ino open. Harmless where nothing was owed. Frees the file at the last one. */
void fs_release(struct fs *fs, const struct fs_ctx *ctx, uint64_t ino);
/* Nameless files about which this session still owes an answer, ascending, behind `after`, at most max: how many.
 * Session 0: those that wait for fs_sweep. */
uint32_t fs_owed(const struct fs *fs, uint64_t session, uint64_t after, uint64_t *inos, uint32_t max);
/* One entry of the log frees some 2,048 extents, or 16,384 extents and files if those are small or without fs.extended.
 * What is beyond that waits, and each call frees as much of it. */
void fs_sweep(struct fs *fs);
bool fs_unswept(const struct fs *fs);                       /* does anything wait? */
/* Returns whether fs_sweep() has yet to free data that files have dropped. */
bool fs_sweeps_files(const struct fs *fs);
/* Returns the first session above `after` that has yet to release some file, or 0. */
uint64_t fs_next_debtor(const struct fs *fs, uint64_t after);

/* ---- pins of backups (fs/snapshots/pinned.h) ---- */
#define FS_PINS_MAX 16u
bool fs_pin_allowed(const struct fs *fs, uint64_t owner);   /* The owner has a pin, or there is space for one. */
/* Keeps all data that is live now, in the entry with this index. The owner must have no pin, and must be allowed one. */
void fs_pin(struct fs *fs, uint64_t owner, uint64_t index);
void fs_unpin(struct fs *fs, uint64_t owner);               /* The owner need not have a pin. */
uint64_t fs_pin_newest(const struct fs *fs);                /* Returns its index, or 0. */
/* Returns the data that only pins keep. What they took over before LEVEL_0_11 is not counted. */
uint64_t fs_pinned_bytes(const struct fs *fs);

/* ---- key/value view ----
 * A key is a path without leading slash: ENOENT, EISDIR, ENOTDIR, ENAMETOOLONG, EINVAL ("", "a//b", "a/", ".").
 * Symbolic links are not followed: ENOTDIR on the way, ELOOP at the end; EINVAL for devices and the like. */
/* What is at the key, of any type. */
int fs_walk(const struct fs *fs, struct slice key, struct fs_attr *out);
/* The same below a directory. An empty path names the directory itself. */
int fs_walk_from(const struct fs *fs, uint64_t dir, struct slice path, struct fs_attr *out);
/* Whole-file replacement, of the contents of the same inode; a new file has mode 0644 and the owner of its directory. Parent directories are made, and
 * marked as made so. */
int fs_put(struct fs *fs, const struct fs_ctx *ctx, struct slice key, struct slice data, struct fs_loc loc,
           struct fs_attr *out);
/* As fs_put, but as if a new file were renamed over an existing one, so open descriptors keep the old contents. The new
 * file gets the owner, mode, flags and extended attributes that a write would leave. */
int fs_replace(struct fs *fs, const struct fs_ctx *ctx, struct slice key, struct slice data, struct fs_loc loc,
               struct fs_attr *out);
/* As fs_replace, but the quotas count the old file as deleted, so a value of the same size fits into a full volume. */
int fs_supersede(struct fs *fs, const struct fs_ctx *ctx, struct slice key, struct slice data, struct fs_loc loc,
                 struct fs_attr *out);
int fs_append(struct fs *fs, const struct fs_ctx *ctx, struct slice key, struct slice data, struct fs_loc loc,
              struct fs_attr *out);
/* Unlinks the file and prunes empty parents that only a put had made and nobody has renamed or changed since. */
int fs_delete(struct fs *fs, const struct fs_ctx *ctx, struct slice key);
/* All regular files with keys >= from and starting with prefix, in byte order of the key, until emit returns false.
 * Returns 0 or an error. Each time that it has passed FS_LIST_PASSED things that are no keys, directories and the like, it
 * calls emit with attr NULL: all keys from `key` on are still to come, so this is a place to stop, and to go on from later. */
#define FS_LIST_PASSED 4096u
int fs_list(const struct fs *fs, struct slice prefix, struct slice from,
            bool (*emit)(void *ctx, struct slice key, const struct fs_attr *attr), void *ctx);

/* The key of the entry `name` of a directory, put behind what *out holds. -ENAMETOOLONG: longer than a key can be;
 * ENOENT: no such directory; EUCLEAN. */
int fs_path(const struct fs *fs, uint64_t dir, struct slice name, struct buf *out);
/* All keys of a regular file (several where it has hard links), until emit returns false; those that are longer than
 * a key can be are left out. 0 or an error. */
int fs_keys(const struct fs *fs, uint64_t ino, bool (*emit)(void *ctx, struct slice key), void *ctx);
/* The directory entries that refer to an inode, until emit returns false. */
void fs_names(const struct fs *fs, uint64_t ino, bool (*emit)(void *ctx, uint64_t dir, struct slice name), void *ctx);

/* ---- payload of the log that files refer to: ascending, joined unless their marks differ, each byte once ---- */
void fs_live_ranges(const struct fs *fs, uint64_t index, void (*emit)(void *ctx, uint32_t off, uint32_t len),
                    void *ctx);
void fs_all_ranges(const struct fs *fs, void (*emit)(void *ctx, uint64_t index, uint32_t off, uint32_t len), void *ctx);
/* Tells fs->on_live of all live payload, as if it came to life now. */
void fs_report_live(const struct fs *fs);
/* Adds up the payload of the entries from `first` on, until it reaches `max_bytes` or entry `last`. Returns that entry. */
uint64_t fs_live_span(const struct fs *fs, uint64_t first, uint64_t last, uint64_t max_bytes, uint64_t *bytes);
/* Whose it is: the extents of all files that are in the log, file by file from *at on (zeroed: the first)
 * until emit returns false or max files and extents were looked at. True: there may be more; *at is where to go on, where
 * emit returned false with that same extent. The pseudo files of FS_INO_RETAINED come last. */
struct fs_extent_at {
    uint64_t ino, off;
};
typedef bool fs_extent_fn(void *ctx, uint64_t ino, const struct fs_piece *extent);
bool fs_some_extents(const struct fs *fs, struct fs_extent_at *at, uint32_t max, fs_extent_fn *emit, void *ctx);

/* Walks everything and checks what must hold between the rows (link counts, parents, extents against payload
 * references, counters). 0, or -EUCLEAN with a text of the first contradiction. For tests and `quorumfs check`. */
int fs_check(const struct fs *fs, struct buf *why);

#endif
