/* payload.h - which bytes of the log the files refer to, and how often. */
#ifndef QFS_FS_PAYLOAD_H
#define QFS_FS_PAYLOAD_H

#include "fs/key.h"

/* The references of saved extents (fs/snapshots/history.h) are counted in the upper half of `refs`. */
#define REFERENCE_SAVED (INT64_C(1) << 32)
/* Parity covers a live range of a striped band as a whole. Bytes that lose their last reference therefore become
 * a *remnant*, which has this value and stays live until nothing else is left of its range. */
#define REFERENCE_STRIPE (UINT64_C(1) << 61)
static inline bool fs__is_retained(uint64_t refs) { return refs && refs != REFERENCE_STRIPE && refs % REFERENCE_SAVED == 0; }

/* A run of payload bytes of one log entry, [lo, hi), each referred to by `refs` extents. */
struct run {
    uint64_t lo, hi, refs;
    bool marked; /* See parity_mark.h. Runs that touch belong to one range only if they agree in this. */
};

static inline uint64_t fs__run_references(const struct run *run)
{
    return run->refs % REFERENCE_STRIPE / REFERENCE_SAVED + run->refs % REFERENCE_SAVED;
}

/* Returns false unless the iterator is at a well-formed payload row. */
bool fs__run_at(const struct omap_iter *it, uint64_t *index, struct run *run);
/* 0 or -EUCLEAN. */
int fs__run_decode(struct slice key, struct slice row, struct run *out);

/* Can the references to these bytes be changed? -EINVAL if an entry cannot have them, -EUCLEAN if the rows around them
 * are damaged or, with must_live, there is a byte among them that nobody refers to. */
int fs__payload_check(const struct omap *map, struct fs_loc loc, uint32_t len, bool must_live);
/* Reports the whole of each run that overlaps these bytes, except for remnants. */
typedef void run_fn(void *ctx, const struct run *run);
void fs__payload_runs(const struct omap *map, struct fs_loc loc, uint32_t len, run_fn *emit, void *ctx);
/* Returns the highest `refs` among these bytes. */
uint64_t fs__payload_references(const struct omap *map, struct fs_loc loc, uint32_t len);
/* One reference more (+1) or less (-1) to each of these bytes, after a successful fs__payload_check. For a saved
 * extent, `step` is REFERENCE_SAVED with that sign. */
void fs__payload_adjust(struct fs *fs, struct fs_loc loc, uint32_t len, int64_t step);
/* The same for a reference to bytes that may come to life, and then get this mark. */
void fs__payload_add(struct fs *fs, struct fs_loc loc, uint32_t len, int64_t step, bool marked);
/* Marks the bytes of a current extent. Returns false instead if their band has had a code, if another extent of a file
 * refers to them, or if an extent of a snapshot or a backup might cross the new border. */
bool fs__payload_mark(struct fs *fs, struct fs_loc loc, uint32_t len);
bool fs__payload_may_mark(const struct fs *fs, struct fs_loc loc, uint32_t len);
/* Drops the reference of a pinned range, which no other pin takes over. */
void fs__payload_release(struct fs *fs, struct fs_loc loc, uint32_t len);

#endif
