/* site.c - see site.h. */
#include "kv/store/standbys/site.h"

#include "base/codec.h"
#include "fs/data/parity_mark.h"
#include "fs/snapshots/omitted.h"

enum { PREFIX_BYTES = 2, NUMBERED_BYTES = PREFIX_BYTES + sizeof(uint64_t) };

static struct slice numbered_key(uint8_t key[NUMBERED_BYTES], enum kv__site_row row, uint64_t number)
{
    key[0] = ROW_SITE;
    key[1] = (uint8_t)row;
    store_be64(key + PREFIX_BYTES, number);
    return slice_of(key, NUMBERED_BYTES);
}

struct slice kv__site_get(const struct kv__store *st, enum kv__site_row row, uint64_t number)
{
    uint8_t key[NUMBERED_BYTES];
    struct slice value;
    return omap_get(st->map, numbered_key(key, row, number), &value) ? value : slice_str("");
}

void kv__site_put(struct kv__store *st, enum kv__site_row row, uint64_t number, struct slice value)
{
    uint8_t key[NUMBERED_BYTES];
    check(st->level >= LEVEL_0_7 || !value.n);
    if (value.n)
        omap_put(st->map, numbered_key(key, row, number), value);
    else
        omap_del(st->map, numbered_key(key, row, number));
}

/* ---- the role ---- */

static const uint8_t STATE_KEY[] = {ROW_STANDBY};

struct kv_site_state kv__site_state(const struct kv__store *st)
{
    struct kv_site_state state = {0};
    struct slice row;
    if (!omap_get(st->map, slice_of(STATE_KEY, sizeof STATE_KEY), &row)) return state;
    struct reader in = reader_of(row);
    kv_site_state_decode(&in, &state);
    if (reader_left(&in)) kv_site_extension_decode(&in, &state);
    return reader_done(&in) ? state : (struct kv_site_state){0};
}

void kv__site_save(struct kv__store *st, const struct kv_site_state *state)
{
    struct buf row = {0};
    kv_site_state_encode(state, &row);
    if (st->level >= LEVEL_0_7) kv_site_extension_encode(state, &row);
    omap_put(st->map, slice_of(STATE_KEY, sizeof STATE_KEY), buf_slice(&row));
    buf_free(&row);
    st->site = state->role;
    fs_marks_pause(&st->fs, state->phase != KV_STANDBY_IDLE);
}

static void code_past(struct codec c, struct kv__site_past *past)
{
    code_u32(c, past->kept_through);
    code_i64(c, past->followed_at);
    code_u32(c, past->own_files);
    code_u64(c, past->first_ino);
    code_u64(c, past->end_ino);
    code_u64(c, past->source_ino);
    code_i64(c, past->promoted_at);
    code_u8(c, past->follows_successor);
}

struct kv__site_past kv__site_past(const struct kv__store *st)
{
    struct reader in = reader_of(kv__site_get(st, KV__SITE_PAST, 0));
    struct kv__site_past past = {0};
    code_past(codec_reading(&in), &past);
    return past;
}

void kv__site_past_save(struct kv__store *st, const struct kv__site_past *past)
{
    struct buf row = {0};
    if (st->level < LEVEL_0_7) return;
    ENCODE(code_past, past, &row);
    kv__site_put(st, KV__SITE_PAST, 0, buf_slice(&row));
    buf_free(&row);
}

/* ---- standbys ---- */

struct row_key {
    uint8_t bytes[1 + IDENTITY_ID_BYTES];
};

static struct slice key_of(struct row_key *key, const uint8_t machine[IDENTITY_ID_BYTES])
{
    key->bytes[0] = ROW_STANDBY;
    memcpy(key->bytes + 1, machine, IDENTITY_ID_BYTES);
    return slice_of(key->bytes, sizeof key->bytes);
}

static bool decode(struct slice key, struct slice row, struct kv_standby *out)
{
    struct row_key own;
    struct reader in = reader_of(row);
    if (key.p[0] != ROW_STANDBY || !kv_standby_next(&in, out)) return false;
    out->remembered = out->progress.as_of;
    if (reader_left(&in)) {
        kv_standby_extension_decode(&in, out);
        for (size_t i = 0; i < sizeof out->key; i++) out->key[i] = get_u8(&in);
        out->remembered = get_i64(&in);
    }
    const unsigned flags = reader_left(&in) ? get_u8(&in) : 0;
    out->damaged = flags & KV_REPORT_DAMAGED;
    out->takes_blocks = flags & KV_REPORT_TAKES_BLOCKS;
    out->omits_volumes = flags & KV_REPORT_OMITS;
    return slice_eq(key, key_of(&own, out->machine));
}

void kv__standby_save(struct kv__store *st, const struct kv_standby *standby)
{
    struct row_key key;
    struct buf row = {0};
    kv_standby_encode(standby, &row);
    if (st->level >= LEVEL_0_7) {
        kv_standby_extension_encode(standby, &row);
        buf_append(&row, standby->key, sizeof standby->key);
        put_i64(&row, standby->remembered);
    }
    check(st->level >= LEVEL_0_8 || !standby->damaged);
    const int flags = (standby->damaged ? KV_REPORT_DAMAGED : 0) |
                      (standby->takes_blocks ? KV_REPORT_TAKES_BLOCKS : 0) |
                      (standby->omits_volumes ? KV_REPORT_OMITS : 0);
    if (flags) put_u8(&row, (uint8_t)flags);
    omap_put(st->map, key_of(&key, standby->machine), buf_slice(&row));
    buf_free(&row);
}

bool kv__standby_next(const struct kv__store *st, struct kv_standby *standby)
{
    struct row_key key;
    struct omap_iter it;
    struct slice after = key_of(&key, standby->machine);
    if (omap_seek(&it, st->map, after) && slice_eq(omap_iter_key(&it), after)) omap_next(&it);
    return it.valid && decode(omap_iter_key(&it), omap_iter_value(&it), standby);
}

bool kv__standby_find(const struct kv__store *st, const uint8_t machine[IDENTITY_ID_BYTES], struct kv_standby *out)
{
    struct row_key bytes;
    struct slice key = key_of(&bytes, machine), row;
    return omap_get(st->map, key, &row) && decode(key, row, out);
}

void kv__standby_delete(struct kv__store *st, const struct kv_standby *standby)
{
    struct row_key key;
    omap_del(st->map, key_of(&key, standby->machine));
}

bool kv__standby_has_copied(const struct kv__store *st, int64_t time)
{
    for (struct kv_standby standby = {0}; kv__standby_next(st, &standby);)
        if (standby.remembered == time || standby.progress.target.time == time) return true;
    return kv__site_get(st, KV__SITE_REMOVED, (uint64_t)time).n > 0;
}

bool kv__standby_holds(const struct kv__store *st, uint32_t id)
{
    for (struct kv_standby standby = {0}; kv__standby_next(st, &standby);)
        if (standby.progress.origin.id == id || standby.progress.target.id == id) return true;
    return false;
}

bool kv__site_holds(const struct kv__store *st, uint32_t id)
{
    const struct kv_site_state state = kv__site_state(st);
    return state.base.id == id || state.start == id || state.partial == id;
}

/* ---- snapshots ---- */

struct kv_snapshot_ref kv__snapshot_ref(const struct fs_snapshot *snapshot)
{
    return (struct kv_snapshot_ref){snapshot->id, snapshot->index, snapshot->time};
}

bool kv__snapshot_exists(const struct fs *fs, struct kv_snapshot_ref ref)
{
    struct fs_snapshot snapshot;
    return fs_snapshot_get(fs, ref.id, &snapshot) && !snapshot.volume &&
           kv_same_snapshot(kv__snapshot_ref(&snapshot), ref);
}

/* Release 0.6.0 recorded only the origin of the base. */
struct kv_origin kv__origin_of(const struct kv__store *st, struct kv_snapshot_ref snapshot)
{
    struct kv_origin origin;
    struct fs_snapshot base;
    struct reader in = reader_of(kv__site_get(st, KV__SITE_ORIGIN, snapshot.id));
    if (kv_origin_next(&in, &origin)) return origin;
    const struct kv_site_state state = kv__site_state(st);
    if (state.base.id == snapshot.id && state.progress.origin.id && fs_snapshot_get(&st->fs, snapshot.id, &base) &&
        base.kind == KV_SNAPSHOT_COPY)
        return (struct kv_origin){snapshot, state.progress.origin, state.progress.skipped > 0};
    return (struct kv_origin){snapshot, snapshot, false};
}

void kv__origin_save(struct kv__store *st, struct kv_origin origin)
{
    struct buf row = {0};
    if (st->level < LEVEL_0_7 || !kv__snapshot_exists(&st->fs, origin.snapshot)) return;
    kv_origin_encode(&origin, &row);
    kv__site_put(st, KV__SITE_ORIGIN, origin.snapshot.id, buf_slice(&row));
    buf_free(&row);
}

void kv__origin_share(struct kv__store *st, uint32_t after, struct kv_origin origin)
{
    for (struct fs_snapshot s = {.id = after}; origin.original.id && fs_snapshot_next(&st->fs, s.id, &s);) {
        origin.snapshot = kv__snapshot_ref(&s);
        if (fs_snapshot_is_whole(st->map, s.id)) kv__origin_save(st, origin);
    }
}

/* ---- gaps ---- */

bool kv__gap_next(const struct kv__store *st, uint64_t after, struct kv__gap *out)
{
    uint8_t key[NUMBERED_BYTES];
    struct omap_iter it;
    if (!omap_seek(&it, st->map, numbered_key(key, KV__SITE_GAP, after + 1))) return false;
    struct reader in = reader_of(omap_iter_value(&it));
    if (!kv_gap_next(&in, &out->range)) return false;
    out->failed = get_u8(&in);
    return out->range.ino < FS_INO_END && slice_eq(omap_iter_key(&it), numbered_key(key, KV__SITE_GAP, out->range.ino));
}

void kv__gap_save(struct kv__store *st, const struct kv__gap *gap)
{
    struct buf row = {0};
    kv_gap_encode(&gap->range, &row);
    put_u8(&row, gap->failed);
    kv__site_put(st, KV__SITE_GAP, gap->range.ino, buf_slice(&row));
    buf_free(&row);
}
