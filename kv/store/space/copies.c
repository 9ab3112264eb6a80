/* copies.c - see copies.h. */
#include "kv/store/space/copies.h"

static const uint8_t settings_key[] = {ROW_COPIES};

struct member_key {
    uint8_t bytes[1 + ORDERED_MAX];
};

static struct slice key_of(uint64_t id, struct member_key *key)
{
    key->bytes[0] = ROW_MEMBER_FLAGS;
    return slice_of(key->bytes, 1 + store_ordered(key->bytes + 1, id));
}

struct kv_copies kv__copies_load(const struct omap *map)
{
    const struct kv_copies defaults = {.copies = KV_COPIES_ALL, .min = 1, .out_after_s = KV_OUT_AFTER_DEFAULT_S};
    struct slice row;
    if (!omap_get(map, slice_of(settings_key, sizeof settings_key), &row)) return defaults;
    struct reader in = reader_of(row);
    struct kv_copies settings = {.copies = get_u32(&in)};
    settings.min = get_u32(&in);
    settings.out_after_s = get_u32(&in);
    if (reader_left(&in)) settings.recorded = get_u32(&in);
    return in.bad || kv_copies_problem(&settings) ? defaults : settings;
}

unsigned kv__member_flags(const struct omap *map, uint64_t id)
{
    struct member_key key;
    struct slice row;
    return omap_get(map, key_of(id, &key), &row) && row.n ? row.p[0] : 0;
}

uint32_t kv__member_silence(const struct omap *map, uint64_t id)
{
    struct member_key key;
    struct slice row;
    return omap_get(map, key_of(id, &key), &row) && row.n > sizeof(uint32_t) ? load_u32(row.p + 1) : 0;
}

uint64_t kv__member_flagged_after(const struct omap *map, uint64_t after)
{
    struct member_key key;
    struct omap_iter it;
    uint64_t id = 0;
    if (after == UINT64_MAX || !omap_seek(&it, map, key_of(after + 1, &key))) return 0;
    struct slice found = omap_iter_key(&it);
    return found.p[0] == ROW_MEMBER_FLAGS && load_ordered(slice_sub(found, 1, found.n - 1), &id) ? id : 0;
}

static void save_settings(struct omap *map, const struct kv_copies *settings)
{
    struct buf row = {0};
    put_u32(&row, settings->copies);
    put_u32(&row, settings->min);
    put_u32(&row, settings->out_after_s);
    if (settings->recorded) put_u32(&row, settings->recorded);
    omap_put(map, slice_of(settings_key, sizeof settings_key), buf_slice(&row));
    buf_free(&row);
}

static int record_copies(struct omap *map, uint64_t copies)
{
    struct kv_copies settings = kv__copies_load(map);
    if (settings.copies != KV_COPIES_AUTO || copies < 1 || copies > RAFT_PEERS_MAX) return -EINVAL;
    settings.recorded = (uint32_t)copies;
    save_settings(map, &settings);
    return 0;
}

static int set_copies(struct omap *map, const struct kv_op *op)
{
    struct kv_copies settings = kv__copies_load(map);
    struct slice stored;
    if (op->flags & ~(KV_COPIES_SET_ALL | KV_COPIES_SET_IF_UNSET)) return -EINVAL;
    if (op->len > UINT32_MAX || op->off > UINT32_MAX) return -EINVAL;
    if (op->flags & KV_COPIES_SET_IF_UNSET && omap_get(map, slice_of(settings_key, sizeof settings_key), &stored))
        return 0;
    if (op->flags & KV_COPIES_SET_COPIES) {
        settings.copies = (uint32_t)op->len;
        settings.recorded = 0;
    }
    if (op->flags & KV_COPIES_SET_MIN) settings.min = op->mode;
    if (op->flags & KV_COPIES_SET_OUT_AFTER) settings.out_after_s = (uint32_t)op->off;
    if (kv_copies_problem(&settings)) return -EINVAL;
    save_settings(map, &settings);
    return 0;
}

static int save_member(struct omap *map, uint64_t id, unsigned flags, uint64_t silence)
{
    struct member_key key;
    uint8_t row[1 + sizeof(uint32_t)] = {(uint8_t)flags};
    if (id == 0 || silence > UINT32_MAX) return -EINVAL;
    store_u32(row + 1, (uint32_t)silence);
    if (flags || silence)
        omap_put(map, key_of(id, &key), slice_of(row, silence ? sizeof row : 1));
    else
        omap_del(map, key_of(id, &key));
    return 0;
}

static int mark(struct omap *map, uint64_t id, unsigned mask, unsigned flags)
{
    if (mask & ~(unsigned)MEMBER_FLAGS_ALL || flags & ~mask) return -EINVAL;
    uint32_t silence = mask == MEMBER_FLAGS_ALL ? 0 : kv__member_silence(map, id);
    return save_member(map, id, (kv__member_flags(map, id) & ~mask) | flags, silence);
}

int kv__copies_exec(struct omap *map, const struct kv_op *op)
{
    if (op->code == KV_COPIES_SET) return set_copies(map, op);
    if (op->code == KV_COPIES_RECORD) return record_copies(map, op->len);
    if (op->code == KV_MEMBER_MARK) return mark(map, op->ino, op->mode, op->flags);
    if (op->code == KV_MEMBER_SILENT) return save_member(map, op->ino, kv__member_flags(map, op->ino), op->len);
    check(op->code == KV_MEMBER_DRAIN);
    return op->flags > 1 ? -EINVAL : mark(map, op->ino, MEMBER_DRAINING, op->flags ? MEMBER_DRAINING : 0);
}
