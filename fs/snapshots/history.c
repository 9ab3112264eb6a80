/* history.c - see history.h.
 *
 * The map calls an observer before each write, so no write path can forget to save a row.
 *
 * Retaining one root of the map for each snapshot would instead copy a whole page for each changed row, and would
 * need checkpoints and digests of its own. */
#include "fs/snapshots/history.h"

#include "fs/data/extent.h"
#include "fs/dirent.h"
#include "fs/snapshots/hidden.h"
#include "fs/data/payload.h"
#include "fs/snapshots/last_rights.h"
#include "fs/snapshots/omitted.h"

/* A saved key ends with a zero byte and a big-endian id. Names contain no zero byte, so saved keys keep their order. */
enum { ID_BYTES = 4, SUFFIX_BYTES = 1 + ID_BYTES };
/* The value is a byte of these flags, the u64 volume and the old value. Without any flag, it is empty. */
enum { SAVED_PRESENT = 1, SAVED_VOLUME = 2 };

bool fs__history_covers(struct slice key)
{
    static const char kinds[] = {ROW_DISCARD, ROW_XATTR, ROW_ENTRY, ROW_INODE, ROW_TARGET, ROW_EXTENT};
    return key.n && key.n <= KEY_MAX && memchr(kinds, key.p[0], sizeof kinds) && fs__key_has_id(key);
}

/* No view shows these rows. */
static bool is_record(struct slice key)
{
    if (key.p[0] == ROW_NAME) return fs__key_has_id(key) && fs__name_check(fs__key_tail(key)) == 0;
    return key.p[0] == ROW_VOLUME && fs__key_is_id(key);
}

struct slice fs__saved_key(struct saved_key *k, struct slice key, uint32_t id)
{
    check(key.n <= KEY_MAX);
    k->p[0] = ROW_SAVED;
    memcpy(k->p + 1, key.p, key.n);
    k->p[1 + key.n] = 0;
    store_u32(k->p + 2 + key.n, __builtin_bswap32(id));
    return slice_of(k->p, 1 + key.n + SUFFIX_BYTES);
}

bool fs__saved_row(const struct omap_iter *it, struct saved_row *out)
{
    if (!it->valid) return false;
    struct slice key = omap_iter_key(it), value = omap_iter_value(it);
    if (key.p[0] != ROW_SAVED || key.n <= 1 + SUFFIX_BYTES || key.p[key.n - SUFFIX_BYTES] != 0) return false;
    const uint8_t flags = value.n ? value.p[0] : 0;
    const size_t header = flags & SAVED_VOLUME ? 1 + sizeof out->volume : value.n > 0;
    if (value.n < header) return false;
    *out = (struct saved_row){.key = slice_sub(key, 1, key.n - 1 - SUFFIX_BYTES),
                              .value = header ? slice_sub(value, header, value.n - header) : value,
                              .volume = flags & SAVED_VOLUME ? load_u64(value.p + 1) : 0,
                              .id = __builtin_bswap32(load_u32(key.p + key.n - ID_BYTES)),
                              .present = flags & SAVED_PRESENT};
    return fs__history_covers(out->key) || is_record(out->key);
}

bool fs__saved_find(const struct omap *map, struct slice key, uint32_t id, struct saved_row *out)
{
    struct saved_key k;
    struct omap_iter it;
    omap_seek(&it, map, fs__saved_key(&k, key, id));
    return fs__saved_row(&it, out) && slice_eq(out->key, key);
}

/* Returns the extent that a saved row refers to in the log. The references of a damaged row are left alone. */
static bool has_payload(const struct fs *fs, struct slice key, struct slice value, struct extent *e)
{
    return key.p[0] == ROW_EXTENT && fs__extent_decode(key, value, e) == 0 && fs__extent_in_log(e) &&
           fs__payload_check(fs->map, e->loc, fs__extent_stored(e), true) == 0;
}

/* ---- saving ---- */

static bool needs_saving(void *ctx, struct slice key)
{
    const struct fs *fs = ctx;
    return fs__history_covers(key) && fs__key_get_id(key) < fs->last.next_ino;
}

/* Returns the id of the newest snapshot that can show a row which needs saving, or 0. */
static uint32_t newest_showing(const struct fs *fs, struct slice key, uint64_t volume)
{
    struct fs_snapshot snapshot;
    uint32_t bound = fs__hidden_from(fs, key);
    if (bound > fs->last.id && !volume) return fs->last.id;
    if (!fs__snapshot_showing(fs, bound - 1, volume, &snapshot)) return 0;
    return fs__key_get_id(key) < snapshot.next_ino ? snapshot.id : 0;
}

static void put_saved(struct omap *map, struct slice key, uint32_t id, uint64_t volume, const struct slice *value)
{
    struct saved_key k;
    struct buf row = {0};
    if (value || volume) put_u8(&row, (value ? SAVED_PRESENT : 0) | (volume ? SAVED_VOLUME : 0));
    if (volume) put_u64(&row, volume);
    if (value) put_bytes(&row, *value);
    omap_put(map, fs__saved_key(&k, key, id), buf_slice(&row));
    buf_free(&row);
}

void fs__saved_put(struct omap *map, struct slice key, uint32_t id, const struct slice *value)
{
    struct saved_row old;
    check(fs__saved_find(map, key, id, &old) && old.id == id);
    put_saved(map, key, id, old.volume, value);
}

void fs__saved_add(struct omap *map, struct slice key, uint32_t id, struct slice value)
{
    check(is_record(key));
    put_saved(map, key, id, 0, &value);
}

static void save(struct fs *fs, struct slice key, const struct slice *value, uint32_t id)
{
    struct extent e;
    bool refers = value && has_payload(fs, key, *value, &e);
    put_saved(fs->map, key, id, fs__omitted_with(fs, key), value);
    if (refers) fs__payload_adjust(fs, e.loc, fs__extent_stored(&e), REFERENCE_SAVED);
    fs->freed++;
}

static void before_change(void *ctx, struct slice key, const struct slice *replacement)
{
    struct fs *fs = ctx;
    struct saved_key k;
    struct saved_row saved, later;
    struct slice current;
    uint32_t id = newest_showing(fs, key, fs__omitted_with(fs, key));
    if (id == 0) return;
    if (fs__saved_find(fs->map, key, id, &saved)) {
        /* A name that comes and goes between two snapshots must leave nothing behind. */
        if (!replacement && !saved.present && !fs__saved_find(fs->map, key, saved.id + 1, &later))
            omap_del(fs->map, fs__saved_key(&k, key, saved.id));
    } else if (omap_get(fs->map, key, &current)) {
        if (!replacement || !slice_eq(current, *replacement)) save(fs, key, &current, id);
    } else if (replacement) {
        save(fs, key, NULL, id);
    }
}

void fs__history_attach(struct fs *fs)
{
    const struct omap_observer observer = {.ctx = fs, .wants = needs_saving, .before = before_change};
    omap_observe(fs->map, fs->last.id ? &observer : NULL);
}

uint32_t fs__history_showing(const struct fs *fs, struct slice key)
{
    struct saved_row saved;
    if (!fs->last.id || !needs_saving((void *)fs, key)) return 0;
    uint32_t id = newest_showing(fs, key, fs__omitted_with(fs, key));
    return id && !fs__saved_find(fs->map, key, id, &saved) ? id : 0;
}

void fs__history_preserve(struct fs *fs, struct slice key)
{
    struct slice current;
    uint32_t id = fs__history_showing(fs, key);
    if (id && omap_get(fs->map, key, &current)) save(fs, key, &current, id);
}

/* ---- sweeping ---- */

/* A saved row serves the snapshots after the key's previous saved row, up to its own id. */
static bool is_needed(const struct fs *fs, const struct omap_iter *it, const struct saved_row *row)
{
    struct omap_iter back = *it;
    struct saved_row other;
    struct fs_snapshot snapshot;
    struct slice current;
    if (row->key.p[0] == ROW_NAME) return fs__last_rights_are_needed(fs, row->value);
    if (!fs__snapshot_showing(fs, row->id, row->volume, &snapshot)) return false;
    if (fs__key_get_id(row->key) >= snapshot.next_ino) return false;
    omap_prev(&back);
    if (fs__saved_row(&back, &other) && slice_eq(other.key, row->key) && other.id >= snapshot.id) return false;
    return row->present || fs__saved_find(fs->map, row->key, row->id + 1, &other) ||
           omap_get(fs->map, row->key, &current);
}

static void drop(struct fs *fs, struct slice saved_key, const struct saved_row *row)
{
    struct extent e;
    bool refers = row->present && has_payload(fs, row->key, row->value, &e);
    omap_del(fs->map, saved_key);
    if (refers) fs__payload_adjust(fs, e.loc, fs__extent_stored(&e), -REFERENCE_SAVED);
}

/* Examines the last saved row before the cursor and moves the cursor there. Returns false if there is none. Going
 * backwards lets an "absent" marker go in the same pass as the rows that made it necessary. */
static bool sweep_row(struct fs *fs, struct snapshot_state *state, saved_row_fn *recall)
{
    struct omap_iter it;
    struct saved_row row;
    struct slice cursor = slice_of(state->cursor.p, state->cursor_bytes);
    if (omap_seek_le(&it, fs->map, cursor) && slice_eq(omap_iter_key(&it), cursor)) omap_prev(&it);
    if (!fs__saved_row(&it, &row)) return false;
    state->cursor_bytes = omap_iter_key(&it).n;
    memcpy(state->cursor.p, omap_iter_key(&it).p, state->cursor_bytes);
    if (state->recalls)
        recall(fs, &row);
    else if (!is_needed(fs, &it, &row))
        drop(fs, slice_of(state->cursor.p, state->cursor_bytes), &row);
    return true;
}

void fs__history_sweep(struct fs *fs, saved_row_fn *recall)
{
    struct snapshot_state state;
    fs__snapshot_state_get(fs->map, &state);
    if (!state.totals.sweeping) return;
    for (; state.totals.sweeping && fs->freed < fs__step(fs); fs->freed++) {
        if (state.cursor_bytes == 0) state.cursor.p[state.cursor_bytes++] = ROW_SAVED + 1;
        if (sweep_row(fs, &state, recall)) continue;
        state.totals.sweeping = state.sweep_again || state.recalls;
        state.sweep_again = state.recalls = false;
        state.cursor_bytes = 0;
    }
    const struct fs_snapshot_totals left = fs_snapshot_totals(fs);
    fs->local.swept_bytes += state.totals.retained - left.retained;
    state.totals.retained = left.retained;
    state.totals.retained_marked = left.retained_marked;
    fs__snapshot_state_put(fs->map, &state);
}

bool fs__saved_inode(const struct omap *map, uint64_t ino, uint32_t snapshot, struct inode *out)
{
    struct key k;
    struct saved_row row;
    if (!fs__saved_find(map, fs__key_id(&k, ROW_INODE, ino), snapshot, &row)) return fs__inode_get(map, ino, out) == 0;
    return row.present && fs__inode_decode(row.value, ino, out) == 0;
}
