/* bands.c - see bands.h. */
#include "fs/data/parity_mark.h"
#include "kv/store/store.h"

enum { K_MIXED = 128 };

/* ---- rows ---- */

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

static void put_k(struct buf *out, uint8_t k, bool mixed) { put_u8(out, mixed ? k | K_MIXED : k); }

static uint8_t get_k(struct reader *r, bool *mixed)
{
    const uint8_t byte = get_u8(r);
    *mixed = byte >= K_MIXED;
    return byte % K_MIXED;
}

static void put_code(struct buf *out, const struct band_code *code, uint32_t members)
{
    put_k(out, code->k, code->mixed);
    put_bytes(out, slice_of(code->columns, members));
}

static void get_code(struct reader *r, struct band_code *code, uint32_t members)
{
    code->k = get_k(r, &code->mixed);
    for (uint32_t i = 0; i < members; i++) code->columns[i] = get_u8(r);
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
    out->born_s = reader_left(&r) ? get_u64(&r) : 0;
    out->striped = reader_left(&r) > 0;
    out->only_mixed = false;
    out->former_k = out->striped ? get_k(&r, &out->only_mixed) : 0;
    out->code = out->kept_code = (struct band_code){0};
    if (out->striped) {
        get_code(&r, &out->code, out->holders.n);
        get_code(&r, &out->kept_code, out->keepers.n);
    }
    return used && key.n == 1 + used && reader_done(&r);
}

/* The ids of `part` must also ascend. */
static bool is_subset(const struct band_members *part, const struct band_members *whole)
{
    for (uint32_t i = 0; i < part->n; i++)
        if (!band_has(whole, part->ids[i]) || (i && part->ids[i] <= part->ids[i - 1])) return false;
    return true;
}

static bool is_valid_k(unsigned k, uint32_t members)
{
    return !k || (k >= BAND_K_MIN && k <= BAND_K_MAX && k <= members);
}

static bool is_valid_code(const struct band_code *code, uint32_t members)
{
    for (uint32_t i = 0; i < members; i++) {
        const uint8_t column = code->columns[i];
        if (code->k ? column >= RAFT_PEERS_MAX || memchr(code->columns, column, i) : column) return false;
    }
    return is_valid_k(code->k, members) && (code->k || !code->mixed);
}

static bool splits_all(const struct band_code *code) { return code->k && !code->mixed; }

static bool changes_scope(const struct band *b)
{
    return b->code.k && b->kept_code.k && b->code.mixed != b->kept_code.mixed;
}

bool kv__band_row_valid(struct slice key, struct slice value)
{
    struct band b = {0};
    if (!decode(key, value, &b) || b.first > b.last || b.last >= b.generation || b.holders.n == 0) return false;
    if (!is_valid_code(&b.code, b.holders.n) || !is_valid_code(&b.kept_code, b.keepers.n)) return false;
    if (changes_scope(&b) || (b.only_mixed && (splits_all(&b.code) || splits_all(&b.kept_code)))) return false;
    if (!is_valid_k(b.former_k, RAFT_PEERS_MAX) || (b.striped && !b.keepers.n)) return false;
    return is_subset(&b.confirmed, &b.holders) && is_subset(&b.excused, &b.holders) &&
           is_subset(&b.lacking, &b.keepers);
}

bool kv__band_from(const struct omap *map, uint64_t index, struct band *out)
{
    struct omap_iter it;
    if (!omap_seek(&it, map, ROW_KEY(ROW_BAND, index)) || omap_iter_key(&it).p[0] != ROW_BAND) return false;
    check(decode(omap_iter_key(&it), omap_iter_value(&it), out));
    return true;
}

bool kv__band_is_striped(const struct omap *map, uint64_t index, bool marked)
{
    struct band b;
    return kv__band_from(map, index, &b) && b.first <= index && band_for_range(&b, marked).striped;
}

bool kv__band_of_range(const struct fs *fs, struct fs_loc loc, struct band *out)
{
    if (!kv__band_from(fs->map, loc.index, out) || out->first > loc.index) return false;
    if (band_heeds_marks(out)) *out = band_for_range(out, fs_is_marked(fs, loc));
    return true;
}

static void save(struct kv__store *st, const struct band *b)
{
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
    if (b->born_s || b->striped) put_u64(row, b->born_s);
    if (b->striped) {
        put_k(row, b->former_k, b->only_mixed);
        put_code(row, &b->code, b->holders.n);
        put_code(row, &b->kept_code, b->keepers.n);
    }
    omap_put(st->map, ROW_KEY(ROW_BAND, b->last), buf_slice(row));
    if (st->cb.band) st->cb.band(st->cb.arg, b);
}

/* ---- sizes ---- */

static struct kv__band_size *sizes(const struct kv__store *st)
{
    return (struct kv__band_size *)st->band_sizes.bands.p;
}

size_t kv__bands_count(const struct kv__store *st) { return st->band_sizes.bands.n / sizeof(struct kv__band_size); }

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

static void append_size(struct kv__store *st, struct kv__band_size size)
{
    buf_append(&st->band_sizes.bands, &size, sizeof size);
}

static struct kv__band_size size_of(const struct kv__store *st, const struct band *b)
{
    size_t at = position_of(st, b->last);
    check(at < kv__bands_count(st) && sizes(st)[at].last == b->last);
    return sizes(st)[at];
}

uint64_t kv__band_bytes(const struct kv__store *st, const struct band *b) { return size_of(st, b).bytes; }

uint64_t kv__band_marked(const struct kv__store *st, const struct band *b) { return size_of(st, b).marked; }

struct kv__band_size kv__band_size_at(const struct kv__store *st, size_t position)
{
    check(position < kv__bands_count(st));
    return sizes(st)[position];
}

uint64_t kv__bands_open_first(const struct kv__store *st)
{
    size_t count = kv__bands_count(st);
    return count ? sizes(st)[count - 1].last + 1 : 1;
}

uint64_t kv__bands_open_bytes(const struct kv__store *st) { return st->band_sizes.open; }

uint64_t kv__bands_open_marked(const struct kv__store *st) { return st->band_sizes.open_marked; }

uint64_t kv__bands_cut(const struct kv__store *st, uint64_t first, uint64_t max_bytes, uint64_t *bytes)
{
    return fs_live_span(&st->fs, first, st->local.applied, max_bytes, bytes);
}

void kv__bands_live(struct kv__store *st, uint64_t index, int64_t delta, bool marked)
{
    struct kv__band_size *size = index < kv__bands_open_first(st) ? &sizes(st)[position_of(st, index)] : NULL;
    *(size ? &size->bytes : &st->band_sizes.open) += (uint64_t)delta;
    if (marked) *(size ? &size->marked : &st->band_sizes.open_marked) += (uint64_t)delta;
}

void kv__bands_load(struct kv__store *st)
{
    buf_clear(&st->band_sizes.bands);
    st->band_sizes.open = st->band_sizes.open_marked = 0;
    for (struct band b = {0}; kv__band_from(st->map, b.last + 1, &b);)
        append_size(st, (struct kv__band_size){.last = b.last});
}

/* Deletes the rows of the bands at the positions from `from` up to but excluding `to`. Returns their sum. */
static struct kv__band_size delete_bands(struct kv__store *st, size_t from, size_t to)
{
    struct kv__band_size sum = {0};
    if (from == to) return sum;
    for (size_t i = from; i < to; i++) {
        sum.bytes += sizes(st)[i].bytes;
        sum.marked += sizes(st)[i].marked;
        omap_del(st->map, ROW_KEY(ROW_BAND, sizes(st)[i].last));
    }
    memmove(sizes(st) + from, sizes(st) + to, (kv__bands_count(st) - to) * sizeof(struct kv__band_size));
    st->band_sizes.bands.n -= (to - from) * sizeof(struct kv__band_size);
    return sum;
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

struct kv_op kv_op_band_code(uint64_t first, uint64_t last, const struct band_members *holders, unsigned k,
                             uint64_t seen)
{
    struct kv_op op = kv_op_band_assign(first, last, holders, seen);
    if (k) op.code = KV_BAND_CODE;
    op.mode = k;
    return op;
}

struct kv_op kv_op_band_mix(uint64_t first, uint64_t last, const struct band_members *holders, unsigned k,
                            uint64_t seen)
{
    struct kv_op op = kv_op_band_code(first, last, holders, k, seen);
    if (k) op.code = KV_BAND_MIX;
    return op;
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

static void create(struct kv__store *st, struct band *b)
{
    uint64_t bytes;
    if (st->level >= LEVEL_0_11 && st->wall > 0) b->born_s = (uint64_t)st->wall / NS_PER_S;
    fs_live_span(&st->fs, b->first, b->last, UINT64_MAX, &bytes);
    const uint64_t marked = st->band_sizes.open_marked ? fs_marked_bytes(&st->fs, b->first, b->last) : 0;
    check(bytes <= st->band_sizes.open && marked <= st->band_sizes.open_marked);
    st->band_sizes.open -= bytes;
    st->band_sizes.open_marked -= marked;
    append_size(st, (struct kv__band_size){b->last, bytes, marked});
}

enum { NO_COLUMN = UINT8_MAX };

static bool is_free(const struct band *b, unsigned column)
{
    return !memchr(b->code.columns, (int)column, b->holders.n);
}

static void retain_columns(struct band *b, const struct band_members *members, const struct band_code *code)
{
    for (uint32_t i = 0; code->k == b->code.k && i < b->holders.n; i++) {
        if (b->code.columns[i] != NO_COLUMN || !band_has(members, b->holders.ids[i])) continue;
        const unsigned column = band_column_in(members, code, b->holders.ids[i]);
        if (is_free(b, column)) b->code.columns[i] = (uint8_t)column;
    }
}

static void give_free_columns(struct band *b, bool to_keepers)
{
    for (uint32_t i = 0, column = 0; i < b->holders.n; i++) {
        if (b->code.columns[i] != NO_COLUMN || band_has(&b->keepers, b->holders.ids[i]) != to_keepers) continue;
        while (!is_free(b, column)) column++;
        b->code.columns[i] = (uint8_t)column;
    }
}

/* In a new code, the keepers come last and so take the parity, which they can compute from what they have. */
static void order_columns(struct band *b, const struct band *before, const struct band *model)
{
    memset(b->code.columns, NO_COLUMN, b->holders.n);
    retain_columns(b, &b->keepers, &b->kept_code);
    retain_columns(b, &before->holders, &before->code);
    retain_columns(b, &model->holders, &model->code);
    give_free_columns(b, false);
    give_free_columns(b, true);
    check(is_valid_code(&b->code, b->holders.n));
}

/* Gives `b` the keepers of the bands that it replaces. Returns false if it cannot replace them. */
static bool inherit(const struct kv__store *st, struct band *b, uint64_t seen, uint64_t model_last)
{
    struct band part, model = {0};
    if (model_last) kv__band_from(st->map, model_last, &model);
    if (!kv__band_from(st->map, b->first, &part) || part.first != b->first) return false;
    b->keepers = part.keepers;
    b->kept_code = part.kept_code;
    if ((b->code.k && !b->keepers.n) || changes_scope(b)) return false;
    bool has_split_all = splits_all(&b->code);
    if (b->code.k) order_columns(b, &part, &model);
    do {
        if (part.generation > seen || !band_same(&part.keepers, &b->keepers)) return false;
        if (memcmp(&part.kept_code, &b->kept_code, sizeof b->kept_code) != 0) return false;
        if (part.former_k) b->former_k = part.former_k;
        b->striped |= part.striped;
        has_split_all |= part.striped && !part.only_mixed;
        b->born_s = max_u64(b->born_s, part.born_s);
        b->settled_generation = max_u64(b->settled_generation, part.settled_generation);
        for (uint32_t i = 0; i < part.lacking.n; i++) band_add(&b->lacking, part.lacking.ids[i]);
    } while (part.last < b->last && kv__band_from(st->map, part.last + 1, &part));
    b->only_mixed = b->striped && !has_split_all;
    return part.last == b->last;
}

static void assign(struct kv__store *st, const struct kv_op *op, uint64_t index)
{
    struct band b = {.first = op->off, .last = op->off2, .generation = index};
    if (!parse_holders(op->data, &b.holders) || b.first > b.last || b.last >= index) return;
    if (op->code != KV_BAND_ASSIGN) {
        b.code.mixed = op->code == KV_BAND_MIX;
        if (st->level < (b.code.mixed ? LEVEL_0_13 : LEVEL_0_11)) return;
        if (!op->mode || !is_valid_k(op->mode, b.holders.n)) return;
        b.code.k = (uint8_t)op->mode;
        b.striped = true;
    }
    if (b.first == kv__bands_open_first(st) && !b.striped) {
        create(st, &b);
    } else {
        if (!inherit(st, &b, op->ino, op->len)) return;
        size_t from = position_of(st, b.first);
        const struct kv__band_size merged = delete_bands(st, from, position_of(st, b.last));
        sizes(st)[from].bytes += merged.bytes;
        sizes(st)[from].marked += merged.marked;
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
    if (band_recodes(b)) b->former_k = b->kept_code.k;
    b->keepers = b->holders;
    b->kept_code = b->code;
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
    if (op->code == KV_BAND_ASSIGN || op->code == KV_BAND_CODE || op->code == KV_BAND_MIX) assign(st, op, index);
    if (op->code == KV_BAND_DELETE) delete_if_empty(st, op->off2);
    if (op->code == KV_BAND_CONFIRM) record_claims(st, op->ino, op->data);
}
