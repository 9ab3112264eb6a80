/* snapshot.c - the records of snapshots. See snapshot.h. */
#include "fs/dirent.h"
#include "fs/snapshots/history.h"
#include "fs/snapshots/of_volume.h"
#include "fs/snapshots/omitted.h"
#include "fs/snapshots/unsent.h"
#include "fs/accounts/adoption.h"
#include "fs/varint.h"

#define TAGS 0xfffeu /* 0 means the current tree, and the highest tag is FS_TAG_LIST */

_Static_assert(FS_SNAPSHOTS_MAX + FS_VOLUME_SNAPSHOTS_MAX < TAGS, "each snapshot needs its own tag");

enum {
    STATE_SWEEPING = 1,
    STATE_SWEEP_AGAIN = 2,
    STATE_OF_VOLUMES = 4, /* Their u32 count follows. */
    STATE_MARKED = 8,     /* The retained bytes with the parity mark follow, as a u64. */
    STATE_RECALLS = 16,
};

static const uint8_t STATE_KEY[] = {ROW_SNAPSHOT};

/* ---- totals ---- */

void fs__snapshot_state_get(const struct omap *map, struct snapshot_state *out)
{
    struct slice row = {0};
    struct counters counters;
    if (!omap_get(map, slice_of(STATE_KEY, sizeof STATE_KEY), &row)) row = (struct slice){0};
    struct reader in = reader_of(row);
    out->totals.count = get_u32(&in);
    out->totals.last_id = get_u32(&in);
    out->totals.retained = get_u64(&in);
    uint8_t flags = get_u8(&in);
    out->totals.sweeping = flags & STATE_SWEEPING;
    out->sweep_again = flags & STATE_SWEEP_AGAIN;
    out->recalls = flags & STATE_RECALLS;
    out->totals.of_volumes = flags & STATE_OF_VOLUMES ? get_u32(&in) : 0;
    out->totals.retained_marked = flags & STATE_MARKED ? get_u64(&in) : 0;
    out->cursor_bytes = in.bad ? 0 : min_u64(reader_left(&in), sizeof out->cursor.p);
    if (out->cursor_bytes) memcpy(out->cursor.p, in.p, out->cursor_bytes);
    if (row.n == 0 && fs__counters_get(map, &counters) == 0) out->totals.last_id = counters.last_snapshot;
}

void fs__snapshot_state_put(struct omap *map, const struct snapshot_state *state)
{
    struct buf row = {0};
    put_u32(&row, state->totals.count);
    put_u32(&row, state->totals.last_id);
    put_u64(&row, state->totals.retained);
    put_u8(&row, (state->totals.sweeping ? STATE_SWEEPING : 0) | (state->sweep_again ? STATE_SWEEP_AGAIN : 0) |
                     (state->totals.of_volumes ? STATE_OF_VOLUMES : 0) | (state->recalls ? STATE_RECALLS : 0) |
                     (state->totals.retained_marked ? STATE_MARKED : 0));
    if (state->totals.of_volumes) put_u32(&row, state->totals.of_volumes);
    if (state->totals.retained_marked) put_u64(&row, state->totals.retained_marked);
    put_bytes(&row, slice_of(state->cursor.p, state->cursor_bytes));
    omap_put(map, slice_of(STATE_KEY, sizeof STATE_KEY), buf_slice(&row));
    buf_free(&row);
}

struct fs_snapshot_totals fs_snapshot_totals(const struct fs *fs)
{
    struct snapshot_state state;
    fs__snapshot_state_get(fs->map, &state);
    return state.totals;
}

void fs__retained_add(struct omap *map, int64_t bytes, bool marked)
{
    struct snapshot_state state;
    fs__snapshot_state_get(map, &state);
    state.totals.retained += (uint64_t)bytes;
    if (marked) state.totals.retained_marked += (uint64_t)bytes;
    fs__snapshot_state_put(map, &state);
}

void fs_snapshots_upgrade(struct fs *fs)
{
    struct snapshot_state state = {.totals = fs_snapshot_totals(fs), .recalls = true};
    state.totals.sweeping = true;
    if (state.totals.count) fs__snapshot_state_put(fs->map, &state);
}

bool fs_snapshots_retirable(const struct fs *fs)
{
    struct slice row;
    if (!omap_get(fs->map, slice_of(STATE_KEY, sizeof STATE_KEY), &row)) return false;
    struct fs_snapshot_totals totals = fs_snapshot_totals(fs);
    return totals.count == 0 && !totals.sweeping && totals.retained == 0;
}

void fs_snapshots_retire(struct fs *fs)
{
    struct counters counters;
    if (!fs_snapshots_retirable(fs) || fs__counters_get(fs->map, &counters)) return;
    counters.last_snapshot = fs_snapshot_totals(fs).last_id;
    fs__counters_put(fs->map, &counters);
    omap_del(fs->map, slice_of(STATE_KEY, sizeof STATE_KEY));
}

/* ---- finding snapshots ---- */

uint64_t fs_snapshot_tag(uint32_t id) { return (uint64_t)((id - 1) % TAGS + 1) << FS_TAG_SHIFT; }

bool fs_snapshot_tagged(const struct fs *fs, uint64_t ino, struct fs_snapshot *out)
{
    uint64_t first = fs_tag_of(ino) >> FS_TAG_SHIFT;
    if (first == 0 || first > TAGS || !fs__any_snapshot_at_most(fs, UINT32_MAX, out) || out->id < first) return false;
    for (uint64_t round = (out->id - first) / TAGS + 1; round-- > 0;)
        if (fs_snapshot_get(fs, first + round * TAGS, out)) return true;
    return false;
}

/* ---- creating and deleting ---- */

void fs_snapshots_load(struct fs *fs)
{
    if (!fs__snapshot_at_most(fs, UINT32_MAX, &fs->newest)) fs->newest = (struct fs_snapshot){0};
    if (!fs__any_snapshot_at_most(fs, UINT32_MAX, &fs->last)) fs->last = (struct fs_snapshot){0};
    fs->newest.name = fs->last.name = (struct slice){0};
    fs->volume_snapshots = fs_snapshot_totals(fs).of_volumes;
    fs__history_attach(fs);
}

/* The counters include the files that have no name. The limit keeps the entry from stalling every node. */
static void omit_nameless(const struct fs *fs, struct fs_snapshot *snapshot)
{
    enum { EXAMINED_MAX = 100000 };
    struct inode n;
    uint64_t ino = 0;
    for (unsigned i = 0; i < EXAMINED_MAX && (ino = fs__next_id(fs->map, ROW_OWED, ino)); i++) {
        if (fs__inode_get(fs->map, ino, &n) || n.a.nlink) continue;
        snapshot->files -= snapshot->files > 0;
        snapshot->bytes -= min_u64(snapshot->bytes, n.a.blocks * BLOCK_BYTES);
    }
}

static bool is_at_limit(const struct fs_snapshot_totals *totals, uint64_t volume)
{
    if (totals->last_id >= UINT32_MAX - TAGS) return true;
    return volume ? totals->of_volumes >= FS_VOLUME_SNAPSHOTS_MAX
                  : totals->count - totals->of_volumes >= FS_SNAPSHOTS_MAX;
}

int fs_snapshot_create(struct fs *fs, struct fs_snapshot *snapshot)
{
    struct snapshot_state state;
    struct counters counters;
    struct fs_snapshot other;
    struct fs_volume volume = {0};
    check(!snapshot->volume || fs->level >= LEVEL_0_13);
    int err = fs__is_dot(snapshot->name) || fs__is_dotdot(snapshot->name) ? -EINVAL : fs__name_check(snapshot->name);
    if (!err) err = fs__counters_get(fs->map, &counters);
    if (err) return err;
    if (snapshot->volume && !fs_volume_get(fs, snapshot->volume, &volume)) return -ENODEV;
    if (volume.no_snapshots) return -EPERM;
    const uint64_t adopting = fs_adoption_root(fs);
    if (adopting && (!volume.id || volume.id == adopting)) return -EBUSY;
    if (fs_volume_snapshot_named(fs, snapshot->volume, snapshot->name, &other)) return -EEXIST;
    fs__snapshot_state_get(fs->map, &state);
    if (is_at_limit(&state.totals, snapshot->volume)) return -EMLINK;
    snapshot->id = state.totals.last_id + 1;
    while (fs_snapshot_tagged(fs, fs_snapshot_tag(snapshot->id), &other)) snapshot->id++;
    snapshot->next_ino = counters.next_ino;
    snapshot->files = volume.id ? volume.used.files : counters.files;
    snapshot->bytes = volume.id ? volume.used.bytes : counters.blocks * BLOCK_BYTES;
    if (fs->level >= LEVEL_0_11 && !volume.id) omit_nameless(fs, snapshot);
    fs__snapshot_put(fs->map, snapshot);
    if (!volume.id) fs__unsent_record(fs, snapshot->id);
    state.totals.last_id = snapshot->id;
    state.totals.count++;
    state.totals.of_volumes += volume.id != 0;
    fs__snapshot_state_put(fs->map, &state);
    fs_snapshots_load(fs);
    return 0;
}

void fs_snapshot_relabel(struct fs *fs, uint32_t id, uint8_t kind, struct slice name)
{
    struct fs_snapshot snapshot;
    uint8_t old_name[FS_NAME_MAX];
    check(!fs_snapshot_named(fs, name, &snapshot) && fs_snapshot_get(fs, id, &snapshot) && !snapshot.volume);
    snapshot.name.p = memcpy(old_name, snapshot.name.p, snapshot.name.n);
    fs__snapshot_remove(fs->map, &snapshot);
    snapshot.kind = kind;
    if (name.n) snapshot.name = name;
    fs__snapshot_put(fs->map, &snapshot);
    fs_snapshots_load(fs);
}

int fs_snapshot_delete(struct fs *fs, uint32_t id)
{
    struct snapshot_state state;
    struct fs_snapshot snapshot;
    if (!fs_snapshot_get(fs, id, &snapshot)) return -ENOENT;
    fs__snapshot_remove(fs->map, &snapshot);
    fs__omitted_forget_snapshot(fs, id);
    fs__snapshot_state_get(fs->map, &state);
    state.totals.count--;
    state.totals.of_volumes -= snapshot.volume != 0;
    state.totals.sweeping = true;
    state.sweep_again = state.cursor_bytes > 0;
    fs__snapshot_state_put(fs->map, &state);
    fs_snapshots_load(fs);
    return 0;
}
