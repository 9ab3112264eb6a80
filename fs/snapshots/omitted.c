/* omitted.c - see omitted.h. */
#include "fs/snapshots/omitted.h"

#include "base/scoped.h"
#include "fs/inode.h"
#include "fs/snapshots/history.h"
#include "fs/snapshots/unsent.h"

enum part { PART_OPTION = 1, PART_LIST, PART_CONTENTS, PART_MIXED, PART_WHOLE };
enum { ITEM_BYTES = sizeof(uint64_t) + sizeof(uint32_t) };

_Static_assert((uint64_t)FS_VOLUMES_MAX *ITEM_BYTES <= OMAP_VALUE_MAX, "a list must fit in one row");

/* ---- rows ---- */

static bool get_row(const struct omap *map, enum part part, uint64_t id, struct slice *value)
{
    struct key k;
    return omap_get(map, fs__key_pair(&k, ROW_OMITTED, part, id), value);
}

static void put_row(struct fs *fs, enum part part, uint64_t id, struct slice value)
{
    struct key k;
    check(fs->level >= LEVEL_0_12);
    omap_put(fs->map, fs__key_pair(&k, ROW_OMITTED, part, id), value);
}

static void delete_row(struct fs *fs, enum part part, uint64_t id)
{
    struct key k;
    if (fs->level >= LEVEL_0_12) omap_del(fs->map, fs__key_pair(&k, ROW_OMITTED, part, id));
}

static uint64_t next_row(const struct omap *map, enum part part, uint64_t after)
{
    struct key k;
    struct omap_iter it;
    uint64_t id;
    if (after == UINT64_MAX || !omap_seek(&it, map, fs__key_pair(&k, ROW_OMITTED, part, after + 1))) return 0;
    return fs__key_of(omap_iter_key(&it), ROW_OMITTED, part) && fs__key_second(omap_iter_key(&it), &id) ? id : 0;
}

static bool has_lists(const struct fs *fs) { return fs->level >= LEVEL_0_12 && next_row(fs->map, PART_LIST, 0); }

/* ---- the option ---- */

bool fs_volume_is_unscheduled(const struct fs *fs, uint64_t volume)
{
    return volume && get_row(fs->map, PART_OPTION, volume, &(struct slice){0});
}

int fs_volume_set_unscheduled(struct fs *fs, uint64_t volume, bool unscheduled)
{
    struct fs_volume row;
    if (!fs_volume_get(fs, volume, &row)) return -ENODEV;
    if (row.no_snapshots) return -EPERM;
    if (unscheduled)
        put_row(fs, PART_OPTION, volume, slice_str(""));
    else
        delete_row(fs, PART_OPTION, volume);
    return 0;
}

uint64_t fs_unscheduled_next(const struct fs *fs, uint64_t after) { return next_row(fs->map, PART_OPTION, after); }

/* ---- snapshots ---- */

struct item {
    uint64_t volume; /* 0: there is none */
    uint32_t shown_by;
};

static struct item item_after(const struct omap *map, uint32_t snapshot, uint64_t after)
{
    struct slice list;
    if (!get_row(map, PART_LIST, snapshot, &list)) return (struct item){0};
    size_t count = list.n / ITEM_BYTES, lo = 0, hi = count;
    while (lo < hi) {
        size_t middle = lo + (hi - lo) / 2;
        if (load_u64(list.p + middle * ITEM_BYTES) > after)
            hi = middle;
        else
            lo = middle + 1;
    }
    if (lo == count) return (struct item){0};
    const uint8_t *found = list.p + lo * ITEM_BYTES;
    return (struct item){load_u64(found), load_u32(found + sizeof(uint64_t))};
}

uint64_t fs_omitted_next(const struct omap *map, uint32_t snapshot, uint64_t after)
{
    return item_after(map, snapshot, after).volume;
}

bool fs_snapshot_omits(const struct omap *map, uint32_t snapshot, uint64_t volume)
{
    return volume && fs_omitted_next(map, snapshot, volume - 1) == volume;
}

static bool of_cluster_showing(const struct fs *fs, uint32_t id, uint64_t volume, struct fs_snapshot *out)
{
    while (fs__snapshot_at_most(fs, id, out)) {
        if (!volume) return true;
        const struct item item = item_after(fs->map, out->id, volume - 1);
        if (item.volume != volume) return true;
        id = (uint32_t)min_u64(item.shown_by, out->id - 1);
    }
    return false;
}

bool fs__snapshot_showing(const struct fs *fs, uint32_t id, uint64_t volume, struct fs_snapshot *out)
{
    const bool found = of_cluster_showing(fs, id, volume, out);
    if (!fs->volume_snapshots || volume == IN_NO_VOLUME) return found;
    return fs__snapshot_or_newer_own(fs, volume & ~VOLUME_ROOT, id, found, out);
}

/* A standby can hold more volumes than the limit while it imports. The snapshot shows the further ones. */
static bool omit(struct fs *fs, uint64_t (*next)(const struct fs *fs, uint64_t after))
{
    SCOPED_BUF list = {0};
    struct fs_snapshot earlier;
    check(fs->newest.id);
    for (uint64_t volume = 0; list.n / ITEM_BYTES < FS_VOLUMES_MAX && (volume = next(fs, volume));) {
        put_u64(&list, volume);
        put_u32(&list, of_cluster_showing(fs, fs->newest.id - 1, volume, &earlier) ? earlier.id : 0);
    }
    if (list.n) put_row(fs, PART_LIST, fs->newest.id, buf_slice(&list));
    return list.n;
}

void fs_snapshot_omit_unscheduled(struct fs *fs) { omit(fs, fs_unscheduled_next); }

static uint64_t next_absent(const struct fs *fs, uint64_t after)
{
    for (struct fs_volume volume = {.id = after}; fs_volume_next(fs, volume.id, &volume);)
        if (volume.no_snapshots || fs_unsent_is_absent(fs, &volume)) return volume.id;
    return 0;
}

void fs_snapshot_omit_absent(struct fs *fs)
{
    if (fs->level >= LEVEL_0_15 && omit(fs, next_absent)) put_row(fs, PART_WHOLE, fs->newest.id, slice_str(""));
}

bool fs_snapshot_is_whole(const struct omap *map, uint32_t id)
{
    return !fs_omitted_next(map, id, 0) || get_row(map, PART_WHOLE, id, &(struct slice){0});
}

/* ---- the volume of a row ---- */

static bool is_mixed(const struct fs *fs, uint64_t volume)
{
    struct slice row;
    struct fs_snapshot snapshot;
    return get_row(fs->map, PART_MIXED, volume, &row) && row.n == sizeof(uint32_t) &&
           fs__any_snapshot_at_most(fs, load_u32(row.p), &snapshot);
}

static uint64_t volume_of(const struct fs *fs, uint64_t ino)
{
    struct inode n;
    if (fs__inode_get(fs->map, ino, &n)) return 0;
    return n.volume || !fs->volume_snapshots ? n.volume : IN_NO_VOLUME;
}

uint64_t fs__omitted_with(const struct fs *fs, struct slice key)
{
    struct slice row;
    if (!fs->volume_snapshots && !has_lists(fs)) return 0;
    uint64_t id = fs__key_get_id(key), volume = volume_of(fs, id);
    const bool describes_root = id == volume && id != FS_ROOT_INO && key.p[0] != ROW_ENTRY;
    if (describes_root) return fs->volume_snapshots && !is_mixed(fs, volume) ? volume | VOLUME_ROOT : 0;
    bool is_data = key.p[0] == ROW_EXTENT || key.p[0] == ROW_DISCARD;
    if (is_data && get_row(fs->map, PART_CONTENTS, id, &row) && row.n == sizeof volume) volume = load_u64(row.p);
    return volume && !is_mixed(fs, volume) ? volume : 0;
}

/* From LEVEL_0_13, this does not wait for a snapshot, or else a report of lost data would name those of all volumes. */
void fs__omitted_note_file(struct fs *fs, const struct inode *n)
{
    struct slice row;
    uint8_t volume[sizeof n->volume];
    if (n->contents == n->a.ino || (fs->level < LEVEL_0_13 && (!n->volume || !has_lists(fs)))) return;
    store_u64(volume, n->volume ? n->volume : IN_NO_VOLUME);
    if (!get_row(fs->map, PART_CONTENTS, n->contents, &row))
        put_row(fs, PART_CONTENTS, n->contents, slice_of(volume, sizeof volume));
}

void fs__omitted_mix(struct fs *fs, uint64_t volume)
{
    uint8_t last[sizeof fs->last.id];
    store_u32(last, fs->last.id);
    if (fs->volume_snapshots || has_lists(fs)) put_row(fs, PART_MIXED, volume, slice_of(last, sizeof last));
}

/* ---- removing and checking rows ---- */

void fs__omitted_forget_file(struct fs *fs, const struct inode *n)
{
    if (n->contents != n->a.ino) delete_row(fs, PART_CONTENTS, n->contents);
}

void fs__omitted_forget_volume(struct fs *fs, uint64_t volume)
{
    delete_row(fs, PART_OPTION, volume);
    delete_row(fs, PART_MIXED, volume);
}

void fs__omitted_forget_snapshot(struct fs *fs, uint32_t id)
{
    delete_row(fs, PART_LIST, id);
    delete_row(fs, PART_WHOLE, id);
    fs__unsent_forget_snapshot(fs, id);
}

bool fs__omitted_is_list(struct slice key) { return fs__key_of(key, ROW_OMITTED, PART_LIST); }

bool fs__omitted_is_valid(const struct fs *fs, struct slice key, struct slice value)
{
    struct fs_snapshot snapshot;
    struct fs_volume volume;
    uint64_t id;
    if (!fs__key_has_id(key) || !fs__key_second(key, &id)) return false;
    switch (fs__key_get_id(key)) {
    case PART_OPTION:
        return value.n == 0 && fs_volume_get(fs, id, &volume);
    case PART_LIST:
        return value.n && value.n % ITEM_BYTES == 0 && fs_snapshot_get(fs, id, &snapshot);
    case PART_CONTENTS:
        return value.n == sizeof(uint64_t);
    case PART_MIXED:
        return value.n == sizeof(uint32_t);
    case PART_WHOLE:
        return value.n == 0 && fs_snapshot_get(fs, id, &snapshot);
    default:
        return fs__unsent_is_valid(fs, fs__key_get_id(key), id, value);
    }
}
