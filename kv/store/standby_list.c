/* standby_list.c - what a source records about its standbys. See standby.h. */
#include "kv/store/named.h"
#include "kv/store/standby.h"
#include "kv/store/tokens.h"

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
    return key.p[0] == ROW_STANDBY && kv_standby_next(&in, out) && slice_eq(key, key_of(&own, out->machine));
}

static void save(struct kv__store *st, const struct kv_standby *standby)
{
    struct row_key key;
    struct buf row = {0};
    kv_standby_encode(standby, &row);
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

void kv__standby_list_clear(struct kv__store *st)
{
    struct row_key key;
    for (struct kv_standby standby = {0}; kv__standby_next(st, &standby);)
        omap_del(st->map, key_of(&key, standby.machine));
}

bool kv__standby_needs(const struct kv__store *st, uint32_t id)
{
    for (struct kv_standby standby = {0}; kv__standby_next(st, &standby);)
        if (standby.progress.origin.id == id || standby.progress.target.id == id) return true;
    return kv__site_state(st).base.id == id;
}

static bool can_never_report(const struct kv__store *st, const struct kv_standby *standby)
{
    struct kv_machine machine;
    if (standby->progress.name[0]) return false;
    if (kv__token_verdict(st, standby->machine)) return true;
    return !kv__token_recorded(st, standby->machine) && !kv__token_user(st, standby->machine, &machine);
}

static int add(struct kv__store *st, const uint8_t machine[IDENTITY_ID_BYTES])
{
    struct row_key key;
    struct kv_standby added = {0};
    unsigned count = 0;
    for (struct kv_standby other = {0}; kv__standby_next(st, &other);) {
        if (can_never_report(st, &other))
            omap_del(st->map, key_of(&key, other.machine));
        else
            count++;
    }
    if (count >= KV_STANDBYS_MAX) return -EMLINK;
    memcpy(added.machine, machine, sizeof added.machine);
    save(st, &added);
    return 0;
}

/* A promoted cluster keeps its last copy for the old source, until a standby has something newer. */
static void release_base(struct kv__store *st, struct kv_snapshot_ref copied)
{
    struct kv_site_state state = kv__site_state(st);
    if (state.role != KV_SITE_PRIMARY || !state.base.id || copied.id <= state.base.id) return;
    kv__site_save(st, &(struct kv_site_state){.step = state.step});
}

static int report(struct kv__store *st, struct kv_standby *standby, struct slice encoded, uint64_t *has)
{
    struct kv_standby_progress *progress = &standby->progress;
    struct reader in = reader_of(encoded);
    int64_t as_of = progress->name[0] ? progress->as_of : st->wall;
    kv_standby_progress_decode(&in, progress);
    if (!reader_done(&in) || !identity_name_valid(progress->name)) return -EINVAL;
    int64_t origin_time = progress->origin.time;
    if (!kv__snapshot_exists(&st->fs, progress->origin)) progress->origin = (struct kv_snapshot_ref){0};
    if (!kv__snapshot_exists(&st->fs, progress->target)) progress->target = (struct kv_snapshot_ref){0};
    progress->as_of = progress->origin.id ? progress->origin.time : as_of;
    *has = (progress->origin.id ? KV_HAS_ORIGIN : 0) | (progress->target.id ? KV_HAS_TARGET : 0);
    if (progress->as_of == origin_time) *has |= KV_REMEMBERS_ORIGIN;
    save(st, standby);
    release_base(st, progress->origin);
    return 0;
}

int kv__standby_list_exec(struct kv__store *st, const struct kv_op *op, struct kv_reply *reply)
{
    struct row_key bytes;
    struct kv_standby standby;
    struct slice row;
    if (op->name.n != IDENTITY_ID_BYTES) return -EINVAL;
    struct slice key = key_of(&bytes, op->name.p);
    bool known = omap_get(st->map, key, &row) && decode(key, row, &standby);
    if (op->code == KV_STANDBY_ADD) return known ? 0 : add(st, op->name.p);
    if (!known) return -ENOENT;
    if (op->code == KV_STANDBY_REMOVE) omap_del(st->map, key);
    int err = op->code == KV_STANDBY_REPORT ? report(st, &standby, op->data, &reply->off) : 0;
    kv__named_delete_surplus(st);
    return err;
}
