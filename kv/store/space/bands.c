/* bands.c - see bands.h. */
#include "kv/store/store.h"

enum { KEY_MAX = 1 + ORDERED_MAX };

/* ---- rows ---- */

static struct slice key_of(uint8_t key[KEY_MAX], uint64_t last)
{
    key[0] = ROW_BAND;
    return slice_of(key, 1 + store_ordered(key + 1, last));
}

static void put_members(struct buf *out, const struct band_members *set)
{
    put_u8(out, (uint8_t)set->n);
    for (uint32_t i = 0; i < set->n; i++) put_u64(out, set->ids[i]);
}

static void get_members(struct reader *r, struct band_members *set)
{
    uint8_t count = get_u8(r);
    r->bad |= count > RAFT_PEERS_MAX;
    for (set->n = 0; set->n < count && !r->bad; set->n++) set->ids[set->n] = get_u64(r);
}

static bool decode(struct slice key, struct slice value, struct band *out)
{
    struct reader r = reader_of(value);
    unsigned used = load_ordered(slice_sub(key, 1, key.n - 1), &out->last);
    out->first = get_u64(&r);
    out->generation = get_u64(&r);
    out->settled_generation = get_u64(&r);
    get_members(&r, &out->holders);
    get_members(&r, &out->confirmed);
    get_members(&r, &out->excused);
    get_members(&r, &out->keepers);
    get_members(&r, &out->lacking);
    return used && key.n == 1 + used && reader_done(&r);
}

/* The ids of `part` must also ascend. */
static bool is_subset(const struct band_members *part, const struct band_members *whole)
{
    for (uint32_t i = 0; i < part->n; i++)
        if (!band_has(whole, part->ids[i]) || (i && part->ids[i] <= part->ids[i - 1])) return false;
    return true;
}

bool kv__band_row_valid(struct slice key, struct slice value)
{
    struct band b = {0};
    if (!decode(key, value, &b) || b.first > b.last || b.last >= b.generation || b.holders.n == 0) return false;
    return is_subset(&b.confirmed, &b.holders) && is_subset(&b.excused, &b.holders) &&
           is_subset(&b.lacking, &b.keepers);
}

bool kv__band_from(const struct omap *map, uint64_t index, struct band *out)
{
    uint8_t from[KEY_MAX];
    struct omap_iter it;
    if (!omap_seek(&it, map, key_of(from, index)) || omap_iter_key(&it).p[0] != ROW_BAND) return false;
    check(decode(omap_iter_key(&it), omap_iter_value(&it), out));
    return true;
}

static void save(struct kv__store *st, const struct band *b)
{
    uint8_t key[KEY_MAX];
    struct buf *row = &st->scratch;
    buf_clear(row);
    put_u64(row, b->first);
    put_u64(row, b->generation);
    put_u64(row, b->settled_generation);
    put_members(row, &b->holders);
    put_members(row, &b->confirmed);
    put_members(row, &b->excused);
    put_members(row, &b->keepers);
    put_members(row, &b->lacking);
    omap_put(st->map, key_of(key, b->last), buf_slice(row));
    if (st->cb.band) st->cb.band(st->cb.arg, b);
}

/* ---- sizes ---- */

struct band_size {
    uint64_t last, bytes;
};

static struct band_size *sizes(const struct kv__store *st) { return (struct band_size *)st->band_sizes.bands.p; }

size_t kv__bands_count(const struct kv__store *st) { return st->band_sizes.bands.n / sizeof(struct band_size); }

/* Returns the position of the first band that ends at or after `index`. */
static size_t position_of(const struct kv__store *st, uint64_t index)
{
    size_t lo = 0, hi = kv__bands_count(st);
    while (lo < hi) {
        size_t mid = (lo + hi) / 2;
        if (sizes(st)[mid].last < index)
            lo = mid + 1;
        else
            hi = mid;
    }
    return lo;
}

static void append_size(struct kv__store *st, uint64_t last, uint64_t bytes)
{
    buf_append(&st->band_sizes.bands, &(struct band_size){last, bytes}, sizeof(struct band_size));
}

uint64_t kv__band_bytes(const struct kv__store *st, const struct band *b)
{
    size_t at = position_of(st, b->last);
    check(at < kv__bands_count(st) && sizes(st)[at].last == b->last);
    return sizes(st)[at].bytes;
}

uint64_t kv__band_at(const struct kv__store *st, size_t position, uint64_t *bytes)
{
    check(position < kv__bands_count(st));
    *bytes = sizes(st)[position].bytes;
    return sizes(st)[position].last;
}

uint64_t kv__bands_open_first(const struct kv__store *st)
{
    size_t count = kv__bands_count(st);
    return count ? sizes(st)[count - 1].last + 1 : 1;
}

uint64_t kv__bands_open_bytes(const struct kv__store *st) { return st->band_sizes.open; }

uint64_t kv__bands_cut(const struct kv__store *st, uint64_t first, uint64_t max_bytes, uint64_t *bytes)
{
    return fs_live_span(&st->fs, first, st->local.applied, max_bytes, bytes);
}

void kv__bands_live(struct kv__store *st, uint64_t index, int64_t delta)
{
    bool is_open = index >= kv__bands_open_first(st);
    *(is_open ? &st->band_sizes.open : &sizes(st)[position_of(st, index)].bytes) += (uint64_t)delta;
}

void kv__bands_load(struct kv__store *st)
{
    buf_clear(&st->band_sizes.bands);
    st->band_sizes.open = 0;
    for (struct band b = {0}; kv__band_from(st->map, b.last + 1, &b);) append_size(st, b.last, 0);
}

/* Deletes the rows of the bands at the positions from `from` up to but excluding `to`. Returns their bytes. */
static uint64_t delete_bands(struct kv__store *st, size_t from, size_t to)
{
    uint8_t key[KEY_MAX];
    uint64_t bytes = 0;
    if (from == to) return 0;
    for (size_t i = from; i < to; i++) {
        bytes += sizes(st)[i].bytes;
        omap_del(st->map, key_of(key, sizes(st)[i].last));
    }
    memmove(sizes(st) + from, sizes(st) + to, (kv__bands_count(st) - to) * sizeof(struct band_size));
    st->band_sizes.bands.n -= (to - from) * sizeof(struct band_size);
    return bytes;
}

/* ---- operations ---- */

struct kv_op kv_op_band_assign(uint64_t first, uint64_t last, const struct band_members *holders, uint64_t seen)
{
    return (struct kv_op){.code = KV_BAND_ASSIGN,
                          .off = first,
                          .off2 = last,
                          .ino = seen,
                          .data = slice_of(holders->ids, holders->n * sizeof *holders->ids)};
}

struct kv_op kv_op_band_delete(uint64_t last) { return (struct kv_op){.code = KV_BAND_DELETE, .off2 = last}; }

struct kv_op kv_op_band_confirm(uint64_t member, struct slice claims)
{
    return (struct kv_op){.code = KV_BAND_CONFIRM, .ino = member, .data = claims};
}

static bool parse_holders(struct slice ids, struct band_members *out)
{
    if (ids.n == 0 || ids.n % sizeof(uint64_t) || ids.n > sizeof out->ids) return false;
    for (struct reader r = reader_of(ids); reader_left(&r);) band_add(out, get_u64(&r));
    return out->ids[0] != 0;
}

static void create(struct kv__store *st, const struct band *b)
{
    uint64_t bytes;
    fs_live_span(&st->fs, b->first, b->last, UINT64_MAX, &bytes);
    check(bytes <= st->band_sizes.open);
    st->band_sizes.open -= bytes;
    append_size(st, b->last, bytes);
}

/* Gives `b` the keepers of the bands that it replaces. Returns false if it cannot replace them. */
static bool inherit(const struct kv__store *st, struct band *b, uint64_t seen)
{
    struct band part;
    if (!kv__band_from(st->map, b->first, &part) || part.first != b->first) return false;
    b->keepers = part.keepers;
    do {
        if (part.generation > seen || !band_same(&part.keepers, &b->keepers)) return false;
        b->settled_generation = max_u64(b->settled_generation, part.settled_generation);
        for (uint32_t i = 0; i < part.lacking.n; i++) band_add(&b->lacking, part.lacking.ids[i]);
    } while (part.last < b->last && kv__band_from(st->map, part.last + 1, &part));
    return part.last == b->last;
}

static void assign(struct kv__store *st, const struct kv_op *op, uint64_t index)
{
    struct band b = {.first = op->off, .last = op->off2, .generation = index};
    if (!parse_holders(op->data, &b.holders) || b.first > b.last || b.last >= index) return;
    if (b.first == kv__bands_open_first(st)) {
        create(st, &b);
    } else {
        if (!inherit(st, &b, op->ino)) return;
        size_t from = position_of(st, b.first);
        uint64_t merged = delete_bands(st, from, position_of(st, b.last));
        sizes(st)[from].bytes += merged;
    }
    save(st, &b);
}

static void delete_if_empty(struct kv__store *st, uint64_t last)
{
    size_t at = position_of(st, last);
    if (at < kv__bands_count(st) && sizes(st)[at].last == last && !sizes(st)[at].bytes) delete_bands(st, at, at + 1);
}

/* Loads the band that the claim would change. */
static bool load_claimed(const struct kv__store *st, uint64_t member, const struct band_claim *claim, struct band *b)
{
    if (!kv__band_from(st->map, claim->last, b) || b->last != claim->last) return false;
    if (b->generation != claim->generation) return false;
    if (st->level >= LEVEL_0_5) return band_claim_differs(b, member, claim->holding);
    return band_has(&b->holders, member) && band_holding_of(b, member) != claim->holding;
}

bool kv__band_claim_has_effect(const struct kv__store *st, uint64_t member, const struct band_claim *claim)
{
    struct band b;
    return load_claimed(st, member, claim, &b);
}

static void confirm(struct band *b, uint64_t member)
{
    band_remove(&b->lacking, member);
    if (!band_has(&b->holders, member)) return;
    band_add(&b->confirmed, member);
    if (!band_settled(b)) return;
    b->settled_generation = b->generation;
    b->keepers = b->holders;
    b->lacking.n = 0;
}

static void retract(struct band *b, uint64_t member)
{
    band_remove(&b->confirmed, member);
    if (band_has(&b->keepers, member)) band_add(&b->lacking, member);
}

static void record_claims(struct kv__store *st, uint64_t member, struct slice claims)
{
    struct band_claim claim;
    struct band b;
    for (struct reader r = reader_of(claims); band_claim_next(&r, &claim);) {
        if (!load_claimed(st, member, &claim, &b)) continue;
        band_remove(&b.excused, member);
        if (claim.holding == BAND_EXCUSED && band_has(&b.holders, member)) band_add(&b.excused, member);
        if (claim.holding == BAND_LACKING)
            retract(&b, member);
        else
            confirm(&b, member);
        save(st, &b);
    }
}

void kv__bands_review(struct kv__store *st, uint64_t index)
{
    for (struct band b = {0}; kv__band_from(st->map, b.last + 1, &b);) {
        b.generation = index;
        b.confirmed.n = b.excused.n = 0;
        save(st, &b);
    }
}

void kv__bands_exec(struct kv__store *st, const struct kv_op *op, uint64_t index)
{
    if (st->level < LEVEL_0_4) return;
    if (op->code == KV_BAND_ASSIGN) assign(st, op, index);
    if (op->code == KV_BAND_DELETE) delete_if_empty(st, op->off2);
    if (op->code == KV_BAND_CONFIRM) record_claims(st, op->ino, op->data);
}
