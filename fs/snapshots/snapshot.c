/* snapshot.c - the records of snapshots. See snapshot.h. */
#include "fs/dirent.h"
#include "fs/snapshots/history.h"
#include "fs/snapshots/omitted.h"
#include "fs/varint.h"

#define TAGS 0xfffeu /* 0 means the current tree, and the highest tag is FS_TAG_LIST */

_Static_assert(FS_SNAPSHOTS_MAX < TAGS, "each snapshot needs its own tag");

enum { STATE_SWEEPING = 1, STATE_SWEEP_AGAIN = 2 };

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
    put_u8(&row, (state->totals.sweeping ? STATE_SWEEPING : 0) | (state->sweep_again ? STATE_SWEEP_AGAIN : 0));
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

void fs__retained_add(struct omap *map, int64_t bytes)
{
    struct snapshot_state state;
    fs__snapshot_state_get(map, &state);
    state.totals.retained += (uint64_t)bytes;
    fs__snapshot_state_put(map, &state);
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

static struct slice name_key(struct key *k, struct slice name) { return fs__key_name(k, ROW_SNAPSHOT_NAME, 0, name); }

static bool get_by_name_row(const struct fs *fs, struct slice row, struct fs_snapshot *out)
{
    return row.n == sizeof(uint32_t) && fs_snapshot_get(fs, load_u32(row.p), out);
}

bool fs_snapshot_named(const struct fs *fs, struct slice name, struct fs_snapshot *out)
{
    struct key k;
    struct slice row;
    return fs__name_check(name) == 0 && omap_get(fs->map, name_key(&k, name), &row) && get_by_name_row(fs, row, out);
}

bool fs_snapshot_next_named(const struct fs *fs, struct slice after, struct fs_snapshot *out)
{
    struct key k;
    struct omap_iter it;
    struct slice from = name_key(&k, after);
    if (omap_seek(&it, fs->map, from) && slice_eq(omap_iter_key(&it), from)) omap_next(&it);
    return it.valid && omap_iter_key(&it).p[0] == ROW_SNAPSHOT_NAME && get_by_name_row(fs, omap_iter_value(&it), out);
}

uint64_t fs_snapshot_tag(uint32_t id) { return (uint64_t)((id - 1) % TAGS + 1) << FS_TAG_SHIFT; }

bool fs_snapshot_tagged(const struct fs *fs, uint64_t ino, struct fs_snapshot *out)
{
    uint64_t first = fs_tag_of(ino) >> FS_TAG_SHIFT;
    if (first == 0 || first > TAGS || !fs__snapshot_at_most(fs, UINT32_MAX, out) || out->id < first) return false;
    for (uint64_t round = (out->id - first) / TAGS + 1; round-- > 0;)
        if (fs_snapshot_get(fs, first + round * TAGS, out)) return true;
    return false;
}

/* ---- creating and deleting ---- */

void fs_snapshots_load(struct fs *fs)
{
    if (!fs__snapshot_at_most(fs, UINT32_MAX, &fs->newest)) fs->newest = (struct fs_snapshot){0};
    fs->newest.name = (struct slice){0};
    fs__history_attach(fs);
}

static void put_record(struct omap *map, const struct fs_snapshot *snapshot)
{
    struct key k;
    struct buf row = {0};
    uint8_t id[sizeof(uint32_t)];
    put_u8(&row, snapshot->kind);
    put_u64(&row, snapshot->index);
    put_i64(&row, snapshot->time);
    put_u64(&row, snapshot->next_ino);
    put_u64(&row, snapshot->files);
    put_u64(&row, snapshot->bytes);
    put_slice16(&row, snapshot->name);
    omap_put(map, fs__key_id(&k, ROW_SNAPSHOT, snapshot->id), buf_slice(&row));
    store_u32(id, snapshot->id);
    omap_put(map, name_key(&k, snapshot->name), slice_of(id, sizeof id));
    buf_free(&row);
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

int fs_snapshot_create(struct fs *fs, struct fs_snapshot *snapshot)
{
    struct snapshot_state state;
    struct counters counters;
    struct fs_snapshot other;
    int err = fs__is_dot(snapshot->name) || fs__is_dotdot(snapshot->name) ? -EINVAL : fs__name_check(snapshot->name);
    if (!err) err = fs__counters_get(fs->map, &counters);
    if (err) return err;
    if (fs_snapshot_named(fs, snapshot->name, &other)) return -EEXIST;
    fs__snapshot_state_get(fs->map, &state);
    if (state.totals.count >= FS_SNAPSHOTS_MAX || state.totals.last_id >= UINT32_MAX - TAGS) return -EMLINK;
    snapshot->id = state.totals.last_id + 1;
    while (fs_snapshot_tagged(fs, fs_snapshot_tag(snapshot->id), &other)) snapshot->id++;
    snapshot->next_ino = counters.next_ino;
    snapshot->files = counters.files;
    snapshot->bytes = counters.blocks * BLOCK_BYTES;
    if (fs->level >= LEVEL_0_11) omit_nameless(fs, snapshot);
    put_record(fs->map, snapshot);
    state.totals.last_id = snapshot->id;
    state.totals.count++;
    fs__snapshot_state_put(fs->map, &state);
    fs_snapshots_load(fs);
    return 0;
}

void fs_snapshot_relabel(struct fs *fs, uint32_t id, uint8_t kind, struct slice name)
{
    struct fs_snapshot snapshot;
    struct key k;
    check(!fs_snapshot_named(fs, name, &snapshot) && fs_snapshot_get(fs, id, &snapshot));
    struct slice old_key = name_key(&k, snapshot.name);
    snapshot.kind = kind;
    snapshot.name = name.n ? name : fs__key_tail(old_key);
    omap_del(fs->map, old_key);
    put_record(fs->map, &snapshot);
    fs_snapshots_load(fs);
}

int fs_snapshot_delete(struct fs *fs, uint32_t id)
{
    struct snapshot_state state;
    struct fs_snapshot snapshot;
    struct key k;
    if (!fs_snapshot_get(fs, id, &snapshot)) return -ENOENT;
    omap_del(fs->map, name_key(&k, snapshot.name));
    omap_del(fs->map, fs__key_id(&k, ROW_SNAPSHOT, id));
    fs__omitted_forget_snapshot(fs, id);
    fs__snapshot_state_get(fs->map, &state);
    state.totals.count--;
    state.totals.sweeping = true;
    state.sweep_again = state.cursor_bytes > 0;
    fs__snapshot_state_put(fs->map, &state);
    fs_snapshots_load(fs);
    return 0;
}
