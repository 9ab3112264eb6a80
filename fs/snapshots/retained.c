/* retained.c - see retained.h. */
#include "fs/snapshots/retained.h"

#include "fs/data/payload.h"

/* Moves to the payload row that holds this byte of the entry, or to one before the next row that could. */
static void seek_run(struct omap_iter *it, const struct omap *map, uint64_t index, uint64_t off)
{
    struct key k;
    struct slice key = fs__key_pair(&k, ROW_PAYLOAD, index, off);
    if (!omap_seek_le(it, map, key) || !fs__key_of(omap_iter_key(it), ROW_PAYLOAD, index)) omap_seek(it, map, key);
}

bool fs__some_retained(const struct fs *fs, struct fs_extent_at *at, uint32_t max, fs_extent_fn *emit, void *ctx)
{
    struct omap_iter it;
    struct run run;
    uint64_t index;
    if (fs_snapshot_totals(fs).retained == 0) return false;
    if (!(at->ino & FS_INO_RETAINED)) *at = (struct fs_extent_at){.ino = FS_INO_RETAINED};
    for (seek_run(&it, fs->map, at->ino & ~FS_INO_RETAINED, at->off); fs__run_at(&it, &index, &run); omap_next(&it)) {
        if (at->ino != (FS_INO_RETAINED | index)) *at = (struct fs_extent_at){.ino = FS_INO_RETAINED | index};
        if (run.hi <= at->off) continue;
        if (max-- == 0) return true;
        struct fs_loc loc = {.index = index, .off = (uint32_t)max_u64(run.lo, at->off)};
        const struct fs_piece piece = {
            .kind = FS_PIECE_LOG, .file_off = loc.off, .len = (uint32_t)(run.hi - loc.off), .loc = loc};
        if (fs__is_retained(run.refs) && !emit(ctx, at->ino, &piece)) return true;
        at->off = run.hi;
    }
    return false;
}
