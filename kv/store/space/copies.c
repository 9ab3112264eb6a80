/* copies.c - see copies.h. */
#include "kv/store/space/copies.h"

#include "kv/proto/volume_changes.h"
#include "kv/proto/zone.h"

static const uint8_t settings_key[] = {ROW_COPIES}, choice_key[] = {ROW_COPIES, 'p'}, waiver_key[] = {ROW_COPIES, 'r'};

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
    if (reader_left(&in)) settings.parity = kv_parity_decode(&in);
    if (reader_left(&in)) settings.parity.volume_parities = get_u32(&in);
    return in.bad || kv_copies_problem(&settings) ? defaults : settings;
}

struct member_row {
    unsigned flags;
    uint32_t silence;
    struct member_space space;
    struct slice zone; /* borrowed from the map */
};

static struct member_row load_member(const struct omap *map, uint64_t id)
{
    struct member_row member = {0};
    struct slice row;
    if (!omap_get(map, ROW_KEY(ROW_MEMBER_FLAGS, id), &row)) return member;
    struct reader in = reader_of(row);
    member.flags = get_u8(&in);
    member.silence = get_u32(&in);
    member.space.capacity = get_u64(&in);
    member.space.disk_bytes = get_u64(&in);
    if (!in.bad && reader_left(&in)) member.zone = get_slice16(&in);
    return member;
}

unsigned kv__member_flags(const struct omap *map, uint64_t id) { return load_member(map, id).flags; }
uint32_t kv__member_silence(const struct omap *map, uint64_t id) { return load_member(map, id).silence; }
struct member_space kv__member_space(const struct omap *map, uint64_t id) { return load_member(map, id).space; }
struct slice kv__member_zone(const struct omap *map, uint64_t id) { return load_member(map, id).zone; }

uint64_t kv__member_flagged_after(const struct omap *map, uint64_t after)
{
    struct omap_iter it;
    uint64_t id = 0;
    if (after == UINT64_MAX || !omap_seek(&it, map, ROW_KEY(ROW_MEMBER_FLAGS, after + 1))) return 0;
    struct slice found = omap_iter_key(&it);
    return found.p[0] == ROW_MEMBER_FLAGS && load_ordered(slice_sub(found, 1, found.n - 1), &id) ? id : 0;
}

static void save_settings(struct omap *map, const struct kv_copies *settings)
{
    struct buf row = {0};
    put_u32(&row, settings->copies);
    put_u32(&row, settings->min);
    put_u32(&row, settings->out_after_s);
    if (settings->recorded || settings->parity.on) put_u32(&row, settings->recorded);
    if (settings->parity.on) kv_parity_encode(settings->parity, &row);
    if (settings->parity.volume_parities) put_u32(&row, settings->parity.volume_parities);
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
    if (settings.parity.volume_parities && settings.copies != KV_COPIES_ALL)
        settings.parity.volume_parities = kv_parity_columns(&settings.parity, settings.copies);
    if (op->flags & KV_COPIES_SET_MIN) settings.min = op->mode;
    if (op->flags & KV_COPIES_SET_OUT_AFTER) settings.out_after_s = (uint32_t)op->off;
    if (kv_copies_problem(&settings)) return -EINVAL;
    save_settings(map, &settings);
    return 0;
}

static int set_parity(struct omap *map, const struct kv_op *op)
{
    struct kv_copies settings = kv__copies_load(map);
    const uint64_t parities = op->code == KV_PARITY_SCOPE ? op->len : op->flags ? settings.parity.volume_parities : 0;
    settings.parity = (struct kv_parity){
        .on = op->flags, .columns = op->mode, .after_s = (uint32_t)op->off, .volume_parities = (uint32_t)parities};
    if (op->flags > 1 || op->off > UINT32_MAX || parities > UINT32_MAX || kv_copies_problem(&settings)) return -EINVAL;
    save_settings(map, &settings);
    return 0;
}

static int save_member(struct omap *map, uint64_t id, const struct member_row *member)
{
    struct buf row = {0};
    if (id == 0) return -EINVAL;
    put_u8(&row, (uint8_t)member->flags);
    if (member->silence || member->space.disk_bytes || member->zone.n) put_u32(&row, member->silence);
    if (member->space.disk_bytes || member->zone.n) {
        put_u64(&row, member->space.capacity);
        put_u64(&row, member->space.disk_bytes);
    }
    if (member->zone.n) put_slice16(&row, member->zone);
    if (member->flags || row.n > 1)
        omap_put(map, ROW_KEY(ROW_MEMBER_FLAGS, id), buf_slice(&row));
    else
        omap_del(map, ROW_KEY(ROW_MEMBER_FLAGS, id));
    buf_free(&row);
    return 0;
}

static int mark(struct omap *map, uint64_t id, unsigned mask, unsigned flags)
{
    if (mask & ~(unsigned)MEMBER_FLAGS_ALL || flags & ~mask) return -EINVAL;
    struct member_row member = mask == MEMBER_FLAGS_ALL ? (struct member_row){0} : load_member(map, id);
    member.flags = (member.flags & ~mask) | flags;
    return save_member(map, id, &member);
}

static int record_member(struct omap *map, const struct kv_op *op)
{
    struct member_row member = load_member(map, op->ino);
    if (op->code == KV_MEMBER_SPACE)
        member.space = (struct member_space){.capacity = op->off, .disk_bytes = op->len};
    else if (op->len > UINT32_MAX)
        return -EINVAL;
    else
        member.silence = (uint32_t)op->len;
    return save_member(map, op->ino, &member);
}

static int set_zone(struct omap *map, uint64_t id, struct slice name)
{
    struct member_row member = load_member(map, id);
    member.zone = name;
    return kv_zone_is_storable(name) ? save_member(map, id, &member) : -EINVAL;
}

int kv__copies_exec(struct omap *map, const struct kv_op *op)
{
    if (op->code == KV_COPIES_SET) return set_copies(map, op);
    if (op->code == KV_PARITY_SET || op->code == KV_PARITY_SCOPE) return set_parity(map, op);
    if (op->code == KV_COPIES_RECORD) return record_copies(map, op->len);
    if (op->code == KV_MEMBER_MARK) return mark(map, op->ino, op->mode, op->flags);
    if (op->code == KV_MEMBER_SILENT || op->code == KV_MEMBER_SPACE) return record_member(map, op);
    if (op->code == KV_MEMBER_ZONE) return set_zone(map, op->ino, op->name);
    check(op->code == KV_MEMBER_DRAIN);
    return op->flags > 1 ? -EINVAL : mark(map, op->ino, MEMBER_DRAINING, op->flags ? MEMBER_DRAINING : 0);
}

/* ---- the reserve for parity ---- */

bool kv__reserve_is_waived(const struct omap *map)
{
    return omap_get(map, slice_of(waiver_key, sizeof waiver_key), &(struct slice){0});
}

void kv__reserve_waive(struct omap *map, bool is_waived)
{
    if (is_waived)
        omap_put(map, slice_of(waiver_key, sizeof waiver_key), slice_str(""));
    else
        omap_del(map, slice_of(waiver_key, sizeof waiver_key));
}

/* ---- parity for volumes without a command ---- */

struct kv__parity_choice kv__parity_choice(const struct omap *map)
{
    struct slice row;
    const bool exists = omap_get(map, slice_of(choice_key, sizeof choice_key), &row) && row.n == 2;
    return (struct kv__parity_choice){exists && row.p[0], exists ? row.p[1] : 0};
}

static int choose_parity(struct omap *map, const struct kv_op *op, struct kv__parity_choice choice)
{
    const uint8_t row[] = {choice.is_declined, choice.voters};
    const int err = set_parity(map, op);
    if (!err) omap_put(map, slice_of(choice_key, sizeof choice_key), slice_of(row, sizeof row));
    return err;
}

int kv__parity_exec(struct omap *map, const struct kv_op *op, enum format_level level)
{
    struct kv_parity parity = kv__copies_load(map).parity;
    struct kv__parity_choice choice = kv__parity_choice(map);
    struct kv_op change = *op;
    if (level < LEVEL_0_14 || (op->code == KV_COPIES_RECORD && op->len <= UINT32_MAX)) return kv__copies_exec(map, op);
    if (level >= LEVEL_0_15 && op->code == KV_COPIES_RECORD && op->len & KV__RECORD_RESERVE)
        return kv__reserve_waive(map, op->len & 1), 0;
    if (op->code == KV_COPIES_RECORD) {
        if (!parity.volume_parities) return -EINVAL;
        if (choice.voters) parity.volume_parities = (uint8_t)(op->len >> 32);
        choice.voters = (uint8_t)(op->len >> 40);
        change = kv_op_parity_scope(parity);
    } else if (op->code == KV_PARITY_SCOPE && op->flags == KV_PARITY_BY_DEFAULT) {
        if (parity.on || choice.is_declined) return 0;
        choice.voters = KV__PARITY_UNCHOSEN;
        change = kv_op_parity_scope(
            (struct kv_parity){.on = true, .after_s = KV_PARITY_AFTER_DEFAULT_S, .volume_parities = 1});
    } else {
        choice.is_declined = !op->flags;
        if (op->code == KV_PARITY_SCOPE || !op->flags) choice.voters = 0;
    }
    return choose_parity(map, &change, choice);
}
