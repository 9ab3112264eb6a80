/* check_snapshots.c - every named snapshot must equal the root of the map that was retained at its creation.
 *
 * The comparison runs on the reference store. Its digest is compared with that of every server, so the result holds for
 * the servers too, whatever restarts and installations they went through. */
#include "fs/history.h"
#include "sim/witness.h"

struct oracle {
    uint32_t id;
    struct omap *root;
};

static bool same_row(const struct omap_iter *seen, const struct omap_iter *expected)
{
    return seen->valid && slice_eq(omap_iter_key(seen), omap_iter_key(expected)) &&
           slice_eq(omap_iter_value(seen), omap_iter_value(expected));
}

/* Compares the rows of one kind and inode, and moves `expected` past them. */
static bool same_rows(const struct omap *view, struct omap_iter *expected)
{
    struct omap_iter seen;
    int kind = omap_iter_key(expected).p[0];
    uint64_t id = fs__key_get_id(omap_iter_key(expected));
    fs__seek_rows(&seen, view, kind, id);
    do {
        if (!same_row(&seen, expected)) return false;
        omap_next(&seen);
    } while (fs__next_row(expected, kind, id));
    return !seen.valid;
}

/* Inodes that have no rows of some kind in the oracle must have none in the view. */
static bool same_absences(const struct omap *view, const struct omap *root, uint64_t ino)
{
    static const char kinds[] = {ROW_DISCARD, ROW_XATTR, ROW_ENTRY, ROW_INODE, ROW_TARGET, ROW_EXTENT};
    struct omap_iter it;
    for (size_t i = 0; i < sizeof kinds; i++)
        if (fs__seek_rows(&it, view, kinds[i], ino) && !fs__seek_rows(&it, root, kinds[i], ino)) return false;
    return true;
}

static void compare(struct witness *w, const struct oracle *oracle, const struct fs_snapshot *snapshot)
{
    struct fs_view view;
    struct omap_iter it;
    bool same = true;
    fs_view_open(&view, &w->store->fs, snapshot, NULL);
    for (omap_seek(&it, oracle->root, slice_of("", 1)); it.valid && same;) {
        if (fs__history_covers(omap_iter_key(&it)))
            same = same_rows(view.map, &it);
        else
            omap_next(&it);
    }
    for (uint64_t ino = 1; same && ino <= snapshot->next_ino; ino++) same = same_absences(view.map, oracle->root, ino);
    fs_view_close(&view);
    if (!same)
        sim_fail(w->cluster, "at index %llu, snapshot %u differs from the state at its creation",
                 (unsigned long long)w->index, oracle->id);
}

/* Returns the number of snapshots that remain. */
static size_t compare_all(struct witness *w)
{
    struct oracle *oracles = (struct oracle *)w->snapshots.p;
    struct fs_snapshot snapshot;
    size_t kept = 0;
    for (size_t i = 0; i < w->snapshots.n / sizeof *oracles; i++) {
        if (fs_snapshot_get(&w->store->fs, oracles[i].id, &snapshot)) {
            compare(w, &oracles[i], &snapshot);
            oracles[kept++] = oracles[i];
        } else {
            omap_free(oracles[i].root);
        }
    }
    w->snapshots.n = kept * sizeof *oracles;
    return kept;
}

void sim__snapshots_follow(struct witness *w)
{
    const struct oracle *oracles = (const struct oracle *)w->snapshots.p;
    size_t count = w->snapshots.n / sizeof *oracles;
    struct fs_snapshot snapshot = {.id = count ? oracles[count - 1].id : 0};
    if (w->store->fs.newest.id <= snapshot.id) return;
    compare_all(w);
    while (fs_snapshot_next(&w->store->fs, snapshot.id, &snapshot))
        buf_append(&w->snapshots, &(struct oracle){snapshot.id, omap_snapshot(w->store->map)}, sizeof *oracles);
}

/* Snapshots have rows of their own, and they count in the references and the counters, which fs_check() verifies. */
static bool is_unaffected(struct slice key)
{
    static const char kinds[] = {ROW_SNAPSHOT, ROW_SAVED, ROW_SNAPSHOT_NAME, ROW_PAYLOAD, ROW_COUNTERS};
    return !memchr(kinds, key.p[0], sizeof kinds);
}

/* Returns whether `map` is `before` without its snapshots. */
static bool is_without_snapshots(const struct omap *map, const struct omap *before)
{
    struct omap_iter seen, expected;
    omap_seek(&seen, map, slice_of("", 1));
    for (omap_seek(&expected, before, slice_of("", 1)); expected.valid; omap_next(&expected)) {
        if (!is_unaffected(omap_iter_key(&expected))) continue;
        while (seen.valid && (omap_iter_key(&seen).p[0] == ROW_PAYLOAD || omap_iter_key(&seen).p[0] == ROW_COUNTERS))
            omap_next(&seen);
        if (!same_row(&seen, &expected)) return false;
        omap_next(&seen);
    }
    while (seen.valid && omap_iter_key(&seen).p[0] == ROW_PAYLOAD) omap_next(&seen);
    return !seen.valid;
}

void sim__snapshots_finish(struct witness *w)
{
    struct fs *fs = &w->store->fs;
    uint32_t last_id = fs_snapshot_totals(fs).last_id;
    if (last_id == 0) return;
    while (fs_unswept(fs)) fs_sweep(fs);
    struct omap *before = omap_snapshot(fs->map);
    for (size_t count; (count = compare_all(w)) > 0;) {
        fs_snapshot_delete(fs, ((const struct oracle *)w->snapshots.p)[prng_below(&w->cluster->rng, count)].id);
        while (fs_unswept(fs)) fs_sweep(fs);
    }
    fs_snapshots_retire(fs);
    if (!is_without_snapshots(fs->map, before) || fs_check(fs, NULL))
        sim_fail(w->cluster, "deleting all snapshots leaves rows or references behind");
    if (fs_snapshot_totals(fs).last_id != last_id) sim_fail(w->cluster, "deleting all snapshots frees their ids");
    omap_free(before);
    buf_free(&w->snapshots);
}
