/* pins.c - see pins.h.
 *
 * A named snapshot could not replace a backup's pin, because snapshots can exclude volumes. The client holds the
 * position of its scan, so the scan survives a leader change. */
#include "kv/store/store.h"

#include "kv/store/identities/confine.h"

enum { STEP_PAGES = 1024 };

_Static_assert(KV_SNAPSHOTS_MAX == FS_PINS_MAX, "each pinned tree needs a pin for its data");

bool kv__pins_preparing(const struct kv__store *st, uint64_t ino)
{
    struct omap_iter it;
    omap_seek(&it, st->map, ROW_KEY(ROW_PREPARING, 0));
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
    if (op->code == KV_VSNAP_PREPARE || op->code == KV_VSNAP_TAKE) return op->ino;
    bool confined = op->code == KV_VOLUME_PREPARE || op->code == KV_VOLUME_PIN;
    return confined && kv__confinement_load(st, session, &c) ? c.volume : 0;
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
    pins->n--;
    memmove(pins->v + at, pins->v + at + 1, (pins->n - at) * sizeof *pins->v);
}

static void end_pin(struct kv__pins *pins, uint64_t session)
{
    unsigned at = position_of(pins, session);
    if (at < pins->n) remove_pin(pins, at);
}

void kv__pins_session_ends(struct kv__store *st, uint64_t session)
{
    omap_del(st->map, ROW_KEY(ROW_PREPARING, session));
    fs_unpin(&st->fs, session);
    end_pin(&st->local.pins, session);
}

void kv__pins_end_all(struct kv__pins *pins)
{
    while (pins->n) remove_pin(pins, pins->n - 1);
}

bool kv__pins_releasing(const struct kv__store *st) { return st->local.pins.retired.n != 0; }

void kv__pins_release_step(struct kv__store *st) { omap_reclaim(&st->local.pins.retired, STEP_PAGES); }

void kv__pins_clear(struct kv__store *st)
{
    kv__pins_end_all(&st->local.pins);
    omap_reclaim(&st->local.pins.retired, SIZE_MAX);
}

/* Below LEVEL_0_4, nothing keeps the payload of a pin, so its backup has to start again. */
static void open_pin(struct kv__store *st, uint64_t index)
{
    struct kv__pins *pins = &st->local.pins;
    if (st->level < LEVEL_0_4 || !fs_pin_allowed(&st->fs, st->cur.id)) return;
    fs_pin(&st->fs, st->cur.id, index);
    if (pins->n < KV_SNAPSHOTS_MAX) pins->v[pins->n++] = (struct kv__pin){.session = st->cur.id};
}

int kv__pins_exec(struct kv__store *st, const struct kv_op *op, uint64_t index)
{
    uint8_t row[sizeof(uint64_t)];
    if (!st->fs.extended) return -EOPNOTSUPP;
    uint64_t volume = kv__pins_volume(st, st->cur.id, op);
    store_u64(row, volume);
    kv__pins_session_ends(st, st->cur.id);
    if (!kv__pins_opens(op))
        omap_put(st->map, ROW_KEY(ROW_PREPARING, st->cur.id), slice_of(row, volume ? sizeof row : 0));
    else
        open_pin(st, index);
    return 0;
}

void kv__pins_batch_ends(struct kv__pins *pins, const struct omap *map)
{
    for (unsigned i = 0; i < pins->n; i++)
        if (!pins->v[i].map) pins->v[i].map = omap_snapshot(map);
}

int kv__pins_find(const struct kv__store *st, uint64_t handle, struct fs *out)
{
    uint64_t session = handle & ~KV_SCAN_FLAG_0_14;
    unsigned at = position_of(&st->local.pins, session);
    if (at == KV_SNAPSHOTS_MAX || (at == st->local.pins.n && !fs_pin_allowed(&st->fs, session))) return -EUSERS;
    if (!session || at == st->local.pins.n || !st->local.pins.v[at].map) return -ESTALE;
    *out = (struct fs){.map = st->local.pins.v[at].map, .extended = true};
    return 0;
}
