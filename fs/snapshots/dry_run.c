/* dry_run.c - see dry_run.h. */
#include "fs/snapshots/dry_run.h"

#include <stdlib.h>

#include "fs/data/data.h"

enum { DELETIONS_PER_STEP = 128 };

struct fs_dry_run {
    struct fs fs;
    struct buf ids;
    struct reader remaining;
    bool counting; /* The earlier deletions have been swept. */
    uint64_t freed;
    uint64_t volume, next_ino; /* to empty, or 0 */
};

static void count_freed(void *arg, struct fs_loc loc, uint32_t len, int sign, bool marked)
{
    struct fs_dry_run *run = arg;
    if (run->counting && sign < 0) run->freed += len;
}

struct fs_dry_run *fs_dry_run_new(const struct fs *fs, struct omap *copy, struct slice ids)
{
    struct fs_dry_run *run = xcalloc(1, sizeof *run);
    check(copy != fs->map && ids.n % sizeof(uint32_t) == 0);
    /* Without is_striped, the bytes that would become remnants count as freed, as they are once they are reclaimed. */
    run->fs = (struct fs){
        .map = copy, .level = fs->level, .extended = fs->extended, .on_live = count_freed, .on_live_arg = run};
    fs_snapshots_load(&run->fs); /* This replaces the observer of the original. */
    put_bytes(&run->ids, ids);
    run->remaining = reader_of(buf_slice(&run->ids));
    return run;
}

void fs_dry_run_empty(struct fs_dry_run *run, uint64_t volume)
{
    check(volume && !run->counting);
    run->volume = volume;
}

void fs_dry_run_free(struct fs_dry_run *run)
{
    if (!run) return;
    omap_observe(run->fs.map, NULL);
    buf_free(&run->ids);
    free(run);
}

/* Removes the first extents of the inode if it is a file of the volume. Returns whether it has no others. */
static bool clear_file(struct fs_dry_run *run, uint64_t ino)
{
    struct data d;
    uint64_t end = FS_SIZE_MAX;
    if (!fs__data_init(&d, &run->fs, ino) && d.inode.volume == run->volume && d.inode.a.nlink) {
        int err = fs__extent_reach(run->fs.map, d.inode.contents, 0, FS_SIZE_MAX, PIECES_STEP, &end);
        if (!err) err = fs__plan_init(&d.plan, run->fs.map, d.inode.contents, 0, end);
        if (!err) err = fs__data_store_extents(&d, &run->fs);
        if (err) end = FS_SIZE_MAX;
        if (!err) run->freed += d.plan.reserved_gone;
        fs__plan_free(&d.plan);
    }
    return end == FS_SIZE_MAX;
}

/* Returns true at the end. */
static bool clear_some_files(struct fs_dry_run *run)
{
    struct key k;
    struct omap_iter it;
    for (run->fs.freed = 0; run->fs.freed < PIECES_STEP; run->fs.freed++) {
        omap_seek(&it, run->fs.map, fs__key_id(&k, ROW_INODE, run->next_ino));
        if (!it.valid || !fs__key_of_kind(omap_iter_key(&it), ROW_INODE)) return true;
        const uint64_t ino = fs__key_get_id(omap_iter_key(&it));
        run->next_ino = ino + clear_file(run, ino);
    }
    return false;
}

bool fs_dry_run_step(struct fs_dry_run *run, struct fs_dry_run_result *out)
{
    if ((run->counting || run->volume) && reader_left(&run->remaining)) {
        for (unsigned i = 0; i < DELETIONS_PER_STEP && reader_left(&run->remaining); i++)
            fs_snapshot_delete(&run->fs, get_u32(&run->remaining));
    } else if (fs_unswept(&run->fs)) {
        fs_sweep(&run->fs);
    } else if (!run->counting) {
        run->counting = true;
        run->fs.local.swept_bytes = 0;
    } else if (run->volume) {
        const bool is_done = clear_some_files(run);
        *out = (struct fs_dry_run_result){.freed = run->freed};
        return is_done;
    } else {
        check(run->freed <= run->fs.local.swept_bytes);
        *out = (struct fs_dry_run_result){.freed = run->freed, .pinned = run->fs.local.swept_bytes - run->freed};
        return true;
    }
    return false;
}
