/* pins.c - see pins.h.
 *
 * A named snapshot could not replace a backup's pin, because snapshots can exclude volumes. The client holds the
 * position of its scan, so the scan survives a leader change. */
#include "kv/store/store.h"

#include <stdlib.h>

#include "kv/store/identities/confine.h"

enum { PREPARING_KEY_MAX = 1 + ORDERED_MAX };
enum { STEP_ENTRIES = 1024, STEP_PAGES = 1024 };

_Static_assert(KV_SNAPSHOTS_MAX == FS_PINS_MAX, "each pinned tree needs a pin for its data");

static struct slice preparing_key(uint8_t key[PREPARING_KEY_MAX], uint64_t session)
{
    key[0] = ROW_PREPARING;
    return slice_of(key, 1 + store_ordered(key + 1, session));
}

bool kv__pins_preparing(const struct kv__store *st, uint64_t ino)
{
    uint8_t key[PREPARING_KEY_MAX];
    struct omap_iter it;
    omap_seek(&it, st->map, preparing_key(key, 0));
    for (; it.valid && omap_iter_key(&it).p[0] == ROW_PREPARING; omap_next(&it)) {
        struct slice volume = omap_iter_value(&it);
        if (volume.n != sizeof(uint64_t) || load_u64(volume.p) == fs_volume_of(&st->fs, ino)) return true;
    }
    return false;
}

bool kv__pins_opens(const struct kv_op *op) { return op->code == KV_SNAPSHOT_OPEN || op->code == KV_VOLUME_PIN; }

uint64_t kv__pins_volume(const struct kv__store *st, uint64_t session, const struct kv_op *op)
{
    struct kv__confinement c;
    bool confined = op->code == KV_VOLUME_PREPARE || op->code == KV_VOLUME_PIN;
    return confined && kv__confinement_load(st, session, &c) ? c.volume : 0;
}

/* ---- payload ---- */

static bool holds(const struct kv__pin *pin, uint64_t index) { return pin->released < index && index <= pin->index; }

/* Bytes that were written before a pin and die after it are part of its tree. Considers the oldest `count` pins. */
static bool defer(struct kv__pins *pins, unsigned count, uint64_t index, uint64_t bytes)
{
    uint8_t ordered[ORDERED_MAX];
    while (count && !holds(&pins->v[count - 1], index)) count--;
    if (count == 0) return false;
    struct omap *deferred = pins->v[count - 1].deferred;
    struct slice key = slice_of(ordered, store_ordered(ordered, index)), earlier;
    if (omap_get(deferred, key, &earlier)) bytes += load_u64(earlier.p);
    omap_put(deferred, key, slice_of(&bytes, sizeof bytes));
    return true;
}

bool kv__pins_defer(struct kv__store *st, uint64_t index, uint64_t bytes)
{
    return defer(&st->local.pins, st->local.pins.n, index, bytes);
}

struct range {
    uint32_t off, end;
};

static void collect_range(void *ranges, uint32_t off, uint32_t len)
{
    buf_append(ranges, &(struct range){off, off + len}, sizeof(struct range));
}

static int by_offset(const void *a, const void *b)
{
    const struct range *x = a, *y = b;
    return (x->off > y->off) - (x->off < y->off);
}

void kv__pins_live_ranges(const struct kv__store *st, uint64_t index,
                          void (*emit)(void *ctx, uint32_t off, uint32_t len), void *ctx)
{
    struct buf all = {0};
    fs_live_ranges(&st->fs, index, collect_range, &all);
    for (unsigned i = 0; i < st->local.pins.n; i++) {
        struct fs pinned = kv__store_fs_of(st->local.pins.v[i].map);
        if (holds(&st->local.pins.v[i], index)) fs_live_ranges(&pinned, index, collect_range, &all);
    }
    struct range *ranges = (struct range *)all.p;
    size_t count = all.n / sizeof *ranges;
    if (count && st->local.pins.n) qsort(ranges, count, sizeof *ranges, by_offset);
    for (size_t i = 0; i < count;) {
        struct range joined = ranges[i];
        while (++i < count && ranges[i].off <= joined.end) joined.end = (uint32_t)max_u64(joined.end, ranges[i].end);
        emit(ctx, joined.off, joined.end - joined.off);
    }
    buf_free(&all);
}

/* ---- opening and closing ---- */

static unsigned position_of(const struct kv__pins *pins, uint64_t session)
{
    unsigned at = 0;
    while (at < pins->n && pins->v[at].session != session) at++;
    return at;
}

static void remove_pin(struct kv__pins *pins, unsigned at)
{
    omap_retire(pins->v[at].map, &pins->retired);
    omap_retire(pins->v[at].deferred, &pins->retired);
    pins->n--;
    memmove(pins->v + at, pins->v + at + 1, (pins->n - at) * sizeof *pins->v);
}

static void end_pin(struct kv__pins *pins, uint64_t session)
{
    unsigned at = position_of(pins, session);
    if (at < pins->n) pins->v[at].session = 0;
}

void kv__pins_session_ends(struct kv__store *st, uint64_t session)
{
    uint8_t key[PREPARING_KEY_MAX];
    omap_del(st->map, preparing_key(key, session));
    fs_unpin(&st->fs, session);
    end_pin(&st->local.pins, session);
}

void kv__pins_end_all(struct kv__pins *pins)
{
    for (unsigned i = 0; i < pins->n; i++) pins->v[i].session = 0;
}

/* Passes up to `entries` entries of the oldest ended pin to an older pin or to the log. */
static void release_entries(struct kv__store *st, size_t entries)
{
    uint8_t key[ORDERED_MAX];
    struct omap_iter it;
    unsigned at = position_of(&st->local.pins, 0);
    if (at == st->local.pins.n) return;
    struct kv__pin *pin = &st->local.pins.v[at];
    kv__store_tell_live(st);
    omap_seek(&it, pin->deferred, slice_of(key, store_ordered(key, pin->released + 1)));
    for (; it.valid && entries; omap_next(&it), entries--) {
        uint64_t bytes = load_u64(omap_iter_value(&it).p);
        load_ordered(omap_iter_key(&it), &pin->released);
        if (!defer(&st->local.pins, at, pin->released, bytes) && st->cb.live)
            st->cb.live(st->cb.arg, pin->released, -(int64_t)bytes);
    }
    if (!it.valid) remove_pin(&st->local.pins, at);
}

bool kv__pins_releasing(const struct kv__store *st)
{
    return st->local.pins.retired.n || position_of(&st->local.pins, 0) < st->local.pins.n;
}

void kv__pins_release_step(struct kv__store *st)
{
    release_entries(st, STEP_ENTRIES);
    omap_reclaim(&st->local.pins.retired, STEP_PAGES);
}

void kv__pins_clear(struct kv__store *st)
{
    while (st->local.pins.n) remove_pin(&st->local.pins, st->local.pins.n - 1);
    omap_reclaim(&st->local.pins.retired, SIZE_MAX);
}

/* An ended pin must not cause a refusal. */
static void make_space_for_pin(struct kv__store *st)
{
    if (st->local.pins.n == KV_SNAPSHOTS_MAX) release_entries(st, SIZE_MAX);
}

static void add_pin(struct kv__pins *pins, uint64_t session, bool replicated)
{
    if (pins->n == KV_SNAPSHOTS_MAX) return;
    pins->v[pins->n++] =
        (struct kv__pin){.session = session, .released = replicated ? UINT64_MAX : 0, .deferred = omap_new()};
}

static void open_pin(struct kv__store *st, uint64_t index)
{
    bool replicated = st->level >= LEVEL_0_4;
    if (!fs_pin_allowed(&st->fs, st->cur.id)) return;
    if (replicated) fs_pin(&st->fs, st->cur.id, index);
    add_pin(&st->local.pins, st->cur.id, replicated);
}

int kv__pins_exec(struct kv__store *st, const struct kv_op *op, uint64_t index)
{
    uint8_t key[PREPARING_KEY_MAX], row[sizeof(uint64_t)];
    if (!st->fs.extended) return -EOPNOTSUPP;
    uint64_t volume = kv__pins_volume(st, st->cur.id, op);
    store_u64(row, volume);
    kv__pins_session_ends(st, st->cur.id);
    make_space_for_pin(st);
    if (!kv__pins_opens(op))
        omap_put(st->map, preparing_key(key, st->cur.id), slice_of(row, volume ? sizeof row : 0));
    else
        open_pin(st, index);
    return 0;
}

void kv__pins_batch_ends(struct kv__pins *pins, const struct omap *map, uint64_t index)
{
    for (unsigned i = 0; i < pins->n; i++) {
        struct kv__pin *pin = &pins->v[i];
        if (pin->map) continue;
        pin->map = omap_snapshot(map);
        pin->index = index;
    }
}

int kv__pins_find(const struct kv__store *st, uint64_t handle, struct fs *out)
{
    uint64_t session = handle & ~KV_SCAN_ANY_TYPE;
    unsigned at = position_of(&st->local.pins, session);
    if (at == KV_SNAPSHOTS_MAX || (at == st->local.pins.n && !fs_pin_allowed(&st->fs, session))) return -EUSERS;
    if (!session || at == st->local.pins.n || !st->local.pins.v[at].map) return -ESTALE;
    *out = (struct fs){.map = st->local.pins.v[at].map, .extended = true};
    return 0;
}
