/* lease_table.c - see lease_table.h. */
#include "kv/store/leases/lease_table.h"

enum { PENDING_SWEEP, PENDING_BARRIER };

#define KEY_PARTS     3u
#define LEASE_BYTES   9u
#define HOLDER_BYTES  42u
#define BARRIER_BYTES 16u
#define SWEEP_ROWS    512u

struct row_key {
    uint8_t kind;
    uint64_t part[KEY_PARTS];
    uint8_t bytes[1 + KEY_PARTS * ORDERED_MAX];
};
#define KEY(row_kind, ...) (&(struct row_key){.kind = (row_kind), .part = {__VA_ARGS__}})

static unsigned parts_of(uint8_t kind)
{
    if (kind == ROW_LEASE_HOLDER) return 1;
    return kind == ROW_LEASE_BY_EPOCH ? 3 : 2;
}

static struct slice encode(struct row_key *key)
{
    size_t n = 1;
    key->bytes[0] = key->kind;
    for (unsigned i = 0; i < parts_of(key->kind); i++) n += store_ordered(key->bytes + n, key->part[i]);
    return slice_of(key->bytes, n);
}

/* Advances `key` to the first row at or after it that has the same kind and the same first `fixed` parts. */
static bool seek(const struct omap *map, struct row_key *key, unsigned fixed, struct slice *value)
{
    struct omap_iter it;
    if (!omap_seek(&it, map, encode(key))) return false;
    struct slice found = omap_iter_key(&it);
    if (found.p[0] != key->kind) return false;
    size_t at = 1;
    for (unsigned i = 0; i < parts_of(key->kind); i++) {
        uint64_t part = 0;
        unsigned n = load_ordered(slice_sub(found, at, found.n - at), &part);
        if (n == 0 || part == UINT64_MAX || (i < fixed && part != key->part[i])) return false;
        key->part[i] = part;
        at += n;
    }
    if (value) *value = omap_iter_value(&it);
    return at == found.n;
}

bool kv__lease_rows_exist(const struct omap *map)
{
    struct omap_iter it;
    return omap_seek(&it, map, encode(KEY(ROW_LEASE, 0))) && omap_iter_key(&it).p[0] <= ROW_LEASE_PENDING;
}

/* ---- holders ---- */

enum { HOLDER_WRITEBACK = 1, HOLDER_VOLUMES = 2, HOLDER_BY_VOLUME = 4 };

bool kv__holder_load(const struct omap *map, uint64_t session, struct kv__holder *out)
{
    struct slice row;
    if (!omap_get(map, encode(KEY(ROW_LEASE_HOLDER, session)), &row)) return false;
    struct reader in = reader_of(row);
    out->session = session;
    out->epoch = get_u64(&in);
    out->chunks = get_u64(&in);
    out->next_ino = get_u64(&in);
    out->end_ino = get_u64(&in);
    out->leases = get_u32(&in);
    out->exclusive = get_u32(&in);
    uint8_t abilities = get_u8(&in);
    out->writeback = abilities & HOLDER_WRITEBACK;
    out->volumes = abilities & HOLDER_VOLUMES;
    out->by_volume = abilities & HOLDER_BY_VOLUME;
    out->expired = get_u8(&in) != 0;
    out->resumed = reader_left(&in) ? get_u64(&in) : 0;
    return reader_done(&in);
}

bool kv__holder_next(const struct omap *map, uint64_t after, struct kv__holder *out)
{
    struct row_key *key = KEY(ROW_LEASE_HOLDER, after + 1);
    return seek(map, key, 0, NULL) && kv__holder_load(map, key->part[0], out);
}

void kv__holder_save(struct omap *map, const struct kv__holder *holder)
{
    uint8_t row[HOLDER_BYTES + sizeof holder->resumed];
    store_u64(row, holder->epoch);
    store_u64(row + 8, holder->chunks);
    store_u64(row + 16, holder->next_ino);
    store_u64(row + 24, holder->end_ino);
    store_u32(row + 32, holder->leases);
    store_u32(row + 36, holder->exclusive);
    row[40] = (holder->writeback ? HOLDER_WRITEBACK : 0) | (holder->volumes ? HOLDER_VOLUMES : 0);
    row[40] |= holder->by_volume ? HOLDER_BY_VOLUME : 0;
    row[41] = holder->expired;
    store_u64(row + HOLDER_BYTES, holder->resumed);
    omap_put(map, encode(KEY(ROW_LEASE_HOLDER, holder->session)),
             slice_of(row, holder->resumed ? sizeof row : HOLDER_BYTES));
}

void kv__holder_end_epoch(struct omap *map, struct kv__holder *holder)
{
    if (holder->leases) omap_put(map, encode(KEY(ROW_LEASE_PENDING, PENDING_SWEEP, holder->epoch)), (struct slice){0});
    *holder = (struct kv__holder){.session = holder->session};
}

void kv__holder_delete(struct omap *map, uint64_t session) { omap_del(map, encode(KEY(ROW_LEASE_HOLDER, session))); }

/* ---- leases ---- */

static enum kv_lease level_of(struct slice row)
{
    return row.n == LEASE_BYTES ? (enum kv_lease)row.p[LEASE_BYTES - 1] : KV_LEASE_NONE;
}

enum kv_lease kv__lease_get(const struct omap *map, const struct kv__holder *holder, uint64_t ino)
{
    struct slice row;
    return omap_get(map, encode(KEY(ROW_LEASE, ino, holder->epoch)), &row) ? level_of(row) : KV_LEASE_NONE;
}

bool kv__lease_excludes_writers(const struct omap *map, uint64_t session, uint64_t ino)
{
    struct kv__holder holder;
    if (!kv__holder_load(map, session, &holder)) return false;
    return kv__lease_get(map, &holder, ino) >= (holder.expired ? KV_LEASE_EXCLUSIVE : KV_LEASE_ATTR);
}

void kv__lease_set(struct omap *map, struct kv__holder *holder, uint64_t ino, enum kv_lease level)
{
    enum kv_lease old = kv__lease_get(map, holder, ino);
    if (old != KV_LEASE_NONE) {
        omap_del(map, encode(KEY(ROW_LEASE_BY_EPOCH, holder->epoch, old == KV_LEASE_EXCLUSIVE, ino)));
        holder->leases--;
        holder->exclusive -= old == KV_LEASE_EXCLUSIVE;
    }
    if (level == KV_LEASE_NONE) {
        omap_del(map, encode(KEY(ROW_LEASE, ino, holder->epoch)));
        return;
    }
    uint8_t row[LEASE_BYTES];
    store_u64(row, holder->session);
    row[LEASE_BYTES - 1] = (uint8_t)level;
    omap_put(map, encode(KEY(ROW_LEASE, ino, holder->epoch)), slice_of(row, sizeof row));
    omap_put(map, encode(KEY(ROW_LEASE_BY_EPOCH, holder->epoch, level == KV_LEASE_EXCLUSIVE, ino)), (struct slice){0});
    holder->leases++;
    holder->exclusive += level == KV_LEASE_EXCLUSIVE;
}

uint64_t kv__lease_next_exclusive(const struct omap *map, const struct kv__holder *holder, uint64_t after)
{
    struct row_key *key = KEY(ROW_LEASE_BY_EPOCH, holder->epoch, true, after + 1);
    return seek(map, key, 2, NULL) ? key->part[2] : 0;
}

void kv__lease_sweep(struct omap *map)
{
    struct row_key *ended = KEY(ROW_LEASE_PENDING, PENDING_SWEEP);
    if (!seek(map, ended, 1, NULL)) return;
    struct row_key *lease = KEY(ROW_LEASE_BY_EPOCH, ended->part[1]);
    for (unsigned i = 0; i < SWEEP_ROWS; i++) {
        if (!seek(map, lease, 1, NULL)) {
            omap_del(map, encode(ended));
            return;
        }
        omap_del(map, encode(KEY(ROW_LEASE, lease->part[2], lease->part[0])));
        omap_del(map, encode(lease));
    }
}

static bool in_force(const struct omap *map, const struct kv__conflict *lease)
{
    struct kv__holder holder;
    if (!kv__holder_load(map, lease->session, &holder) || holder.epoch != lease->epoch) return false;
    return !holder.expired || lease->level == KV_LEASE_EXCLUSIVE;
}

bool kv__leased_above(const struct omap *map, uint64_t ino, uint64_t self, enum kv_lease keep, kv__conflict_fn *report,
                      void *ctx)
{
    bool found = false;
    struct slice row;
    for (struct row_key *key = KEY(ROW_LEASE, ino); seek(map, key, 1, &row); key->part[1]++) {
        if (level_of(row) <= keep) continue;
        struct kv__conflict lease = {
            .session = load_u64(row.p), .epoch = key->part[1], .ino = ino, .level = level_of(row), .keep = keep};
        if (lease.session == self || !in_force(map, &lease)) continue;
        if (!report) return true;
        report(ctx, &lease);
        found = true;
    }
    return found;
}

/* ---- barriers ---- */

bool kv__barrier_load(const struct omap *map, uint64_t session, struct kv__barrier *out)
{
    struct slice row;
    if (!omap_get(map, encode(KEY(ROW_LEASE_PENDING, PENDING_BARRIER, session)), &row) || row.n != BARRIER_BYTES)
        return false;
    *out = (struct kv__barrier){.next = load_u64(row.p), .last = load_u64(row.p + 8)};
    return true;
}

void kv__barrier_save(struct omap *map, uint64_t session, const struct kv__barrier *barrier)
{
    uint8_t row[BARRIER_BYTES];
    store_u64(row, barrier->next);
    store_u64(row + 8, barrier->last);
    omap_put(map, encode(KEY(ROW_LEASE_PENDING, PENDING_BARRIER, session)), slice_of(row, sizeof row));
}

void kv__barrier_delete(struct omap *map, uint64_t session)
{
    omap_del(map, encode(KEY(ROW_LEASE_PENDING, PENDING_BARRIER, session)));
}
