/* extent.h - the contents of regular files: extents, and plans that replace a range of them. */
#ifndef QFS_FS_EXTENT_H
#define QFS_FS_EXTENT_H

#include "fs/data/discard.h"
#include "fs/inode.h"
#include "fs/data/packing.h"

struct extent {
    uint64_t off;            /* in the file */
    uint32_t len;
    bool inlined;
    bool reserved;           /* space from fallocate: it has no bytes and reads as zeros */
    struct fs_loc loc;       /* where the log has it; not of an inlined one */
    const uint8_t *bytes;    /* of an inlined one */
    struct fs_pack pack;     /* Its sizes borrow from the row, like `bytes`. */
};

static inline uint64_t fs__extent_end(const struct extent *e) { return e->off + e->len; }
static inline bool fs__extent_in_log(const struct extent *e) { return !e->inlined && !e->reserved; }
/* The number of bytes at `loc` that it refers to. */
static inline uint32_t fs__extent_stored(const struct extent *e) { return fs_pack_stored(&e->pack, e->len).bytes; }
static inline uint32_t fs__extent_excess(const struct extent *e) { return (uint32_t)max_u64(fs__extent_stored(e), e->len) - e->len; }
/* Adds a packed extent to the sums, or subtracts it if `sign` is -1. */
void fs__extent_count(const struct extent *e, int64_t sign, struct fs_packed_sums *sums);
static inline struct fs_piece fs__extent_piece(const struct extent *e)
{
    return (struct fs_piece){.kind = FS_PIECE_LOG, .file_off = e->off, .len = e->len, .loc = e->loc, .pack = e->pack};
}
/* Numbers the plain bytes of a log entry, and returns the number of the extent's first byte. */
static inline uint64_t fs__extent_address(const struct extent *e)
{
    return e->pack.sizes ? ((uint64_t)e->loc.off - e->pack.offset + 1) << 32 | e->pack.position : e->loc.off;
}
/* Returns 0 or -EUCLEAN. */
int fs__extent_decode(struct slice key, struct slice row, struct extent *e);
/* The part of *e inside [lo, hi), which must overlap it. */
struct extent fs__extent_part(const struct extent *e, uint64_t lo, uint64_t hi);

/* Extents of inode.contents, in ascending order. first: the extent that holds `off` or else the next one behind it. 1, 0 at the end, or -EUCLEAN
 * for damage, extents that overlap among it. Valid until the next change of the map. */
struct extent_iter {
    struct omap_iter it;
    uint64_t contents, end;
    struct discard discard;  /* the next range to skip; looked up again after its end */
};
int fs__extent_first(struct extent_iter *i, const struct omap *map, uint64_t contents, uint64_t off, struct extent *out);
int fs__extent_next(struct extent_iter *i, struct extent *out);

/* Returns the stored bytes that fs__extent_count() counts more than once for the extents that overlap [lo, hi), because
 * they are rests of one block. To bound the work, each extent is only compared with the 16 before it. */
int64_t fs__repeated_bytes(const struct omap *map, uint64_t contents, uint64_t lo, uint64_t hi);

/* How far one operation goes: to `end`, or to the end of the max-th extent from `off` on. 0 or -EUCLEAN. */
#define PIECES_MAX 16384u        /* the most */
#define PIECES_LATE 64u          /* where the entry of the log has done enough: fs->freed */
#define PIECES_STEP 2048u        /* the most with fs.extended */
#define PIECES_FEW 4u            /* freed at once even then, because discarding them would cost as much */
static inline unsigned fs__step(const struct fs *fs) { return fs->extended ? PIECES_STEP : PIECES_MAX; }
static inline unsigned fs__budget(const struct fs *fs) { return fs->freed > fs__step(fs) ? PIECES_FEW : fs__step(fs); }
int fs__extent_reach(const struct omap *map, uint64_t contents, uint64_t off, uint64_t end, unsigned max,
                     uint64_t *reach);

/* Where one inline extent is all that n has: puts one of data, 1 .. FS_INLINE_MAX bytes, in its place. */
bool fs__extent_swap(struct omap *map, const struct inode *n, struct slice data);

/* These give an extent row the address of *e, and leave the references to the caller. */
void fs__extent_replace(struct fs *fs, uint64_t ino, uint64_t contents, const struct extent *e);
void fs__extent_replace_saved(struct omap *map, uint64_t contents, uint32_t id, const struct extent *e);

/* A plan says what the extents in [lo, hi) of a file are to become. It is made without touching the map, and finds all
 * damage there is; applying it then cannot fail. */
struct extents {
    struct extent *v;
    size_t n, cap;
};
struct plan {
    uint64_t contents, lo, hi;
    struct extents old;          /* those that overlap [lo, hi), whole */
    struct extents rest;         /* what stays of them outside */
    struct extents add;          /* new ones, inside */
    struct buf bytes;            /* of all inlined ones: `bytes` is NULL in a plan, loc.off the place in here */
    struct plan_sizes *sizes;    /* copies for the packed ones */
    struct fs_packed_sums packed; /* what comes, less what goes, including repeated blocks */
    struct discard discard;      /* further old extents, which are left to fs_sweep; zero: none */
    uint64_t blocks_gone, blocks_come;
    uint64_t bytes_gone, bytes_come;
    uint64_t reserved_gone, reserved_come;      /* bytes */
};

/* A plan for a range that is known to be empty. */
static inline struct plan fs__plan_blank(uint64_t contents, uint64_t lo, uint64_t hi)
{
    return (struct plan){.contents = contents, .lo = lo, .hi = hi};
}
/* Plans to clear [lo, hi). fs__plan_free in any case. */
int fs__plan_init(struct plan *p, const struct omap *map, uint64_t contents, uint64_t lo, uint64_t hi);
/* The same, but with fs.extended the extents beyond one step are only counted and discarded. */
int fs__plan_init_bounded(struct plan *p, const struct fs *fs, uint64_t contents, uint64_t lo, uint64_t hi);
/* Adds an extent inside [lo, hi), not overlapping another one added; inlined bytes are copied. live: its payload is
 * referred to already. -EINVAL, -EUCLEAN as fs__payload_check. */
int fs__plan_add(struct plan *p, const struct omap *map, const struct extent *e, bool live);
void fs__plan_free(struct plan *p);
static inline const uint8_t *fs__plan_bytes(const struct plan *p, const struct extent *e)
{
    return e->inlined ? p->bytes.p + e->loc.off : NULL;
}

/* Can the block counts follow the plan? 0 or -EUCLEAN. */
int fs__plan_check(const struct plan *p, const struct inode *n, const struct counters *c);
/* Changes the rows, and the block counts in memory; counts the old and the added extents in fs->freed. */
void fs__plan_apply(struct plan *p, struct fs *fs, struct inode *n, struct counters *c);

#endif
