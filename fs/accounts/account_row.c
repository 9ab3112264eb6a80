/* account_row.c - the rows of accounts. See account.h.
 *
 *   key           value
 *   ^ | 0         revision, generation, cursor, end, the default limits[, u8 1 if names count by directory]
 *   ^ | id        limits, generation, the bytes and files of the use, and those of the unlinked files
 *   ` | dir | 0   the number of further names in the directory, unless it is 0
 *   ` | ino | 1   struct first_name, for a file with several names
 *
 * Limits are the FS_LIMIT_* that are given, and then bytes, files and retained bytes. A use of an earlier generation
 * counts as zero, so a new count starts in constant time. A volume has only FS_LIMITS_OF_VOLUMES here, and the rest in
 * its own row. An account without a use or a setting needs no row. */
#include "fs/accounts/quota.h"
#include "fs/varint.h"

enum { ROW_NUMBERS_MAX = 9 };
enum { OF_DIRECTORY, OF_FILE };

/* ---- encoding ---- */

static uint8_t *put_limits(uint8_t *p, const struct fs_limits *limit)
{
    p = varint_put(p, limit->given);
    p = varint_put(p, limit->given & FS_LIMIT_BYTES ? limit->bytes : 0);
    p = varint_put(p, limit->given & FS_LIMIT_FILES ? limit->files : 0);
    return varint_put(p, limit->given & FS_LIMIT_RETAINED ? limit->retained : 0);
}

static struct fs_limits get_limits(struct reader *in)
{
    struct fs_limits limit = {.given = (uint32_t)varint_get(in)};
    limit.bytes = varint_get(in);
    limit.files = varint_get(in);
    limit.retained = varint_get(in);
    return limit;
}

static bool open_row(const struct omap *map, uint64_t id, struct reader *in)
{
    struct key k;
    struct slice row;
    if (!omap_get(map, fs__key_id(&k, ROW_ACCOUNT, id), &row)) return false;
    *in = reader_of(row);
    return true;
}

struct fs_accounting fs__accounting_get(const struct omap *map)
{
    struct reader in;
    struct fs_accounting state = {0};
    if (!open_row(map, 0, &in)) return state;
    state.revision = varint_get(&in);
    state.generation = varint_get(&in);
    state.cursor = varint_get(&in);
    state.end = varint_get(&in);
    state.defaults = get_limits(&in);
    state.names_by_directory = reader_left(&in) && get_u8(&in);
    return state;
}

struct fs_accounting fs_accounting(const struct fs *fs) { return fs__accounting_get(fs->map); }

void fs__accounting_put(struct omap *map, const struct fs_accounting *state)
{
    struct key k;
    uint8_t row[ROW_NUMBERS_MAX * VARINT_MAX];
    uint8_t *end = varint_put(varint_put(row, state->revision), state->generation);
    end = put_limits(varint_put(varint_put(end, state->cursor), state->end), &state->defaults);
    if (state->names_by_directory) *end++ = 1;
    omap_put(map, fs__key_id(&k, ROW_ACCOUNT, 0), slice_of(row, (size_t)(end - row)));
}

/* ---- one account ---- */

const char *fs_account_kind_name(uint64_t id)
{
    static const char names[][sizeof "default"] = {"volume", "default", "user", "group"};
    return names[min_u64(fs_account_kind(id), FS_ACCOUNT_GROUP)];
}

void fs__limits_override(struct fs_limits *limit, const struct fs_limits *by)
{
    limit->given |= by->given;
    if (by->given & FS_LIMIT_BYTES) limit->bytes = by->bytes;
    if (by->given & FS_LIMIT_FILES) limit->files = by->files;
    if (by->given & FS_LIMIT_RETAINED) limit->retained = by->retained;
}

static void inherit_limits(struct fs_account *account, const struct fs_limits *defaults)
{
    struct fs_limits limit = fs_account_inherits(account->id) ? *defaults : (struct fs_limits){0};
    fs__limits_override(&limit, &account->limit);
    if (!(limit.given & FS_LIMIT_RETAINED)) limit.retained = limit.bytes;
    limit.given = account->limit.given;
    account->limit = limit;
}

static void decode_account(struct reader *in, const struct fs_accounting *state, struct fs_account *out)
{
    out->limit = get_limits(in);
    if (varint_get(in) != state->generation) return;
    out->used = fs__amount_get(in);
    out->unlinked = fs__amount_get(in);
}

bool fs__account_get(const struct omap *map, const struct fs_accounting *state, uint64_t id, struct fs_account *out)
{
    struct reader in;
    struct fs_volume volume;
    *out = (struct fs_account){.id = id};
    if (id == 0) return false;
    if (id == FS_DEFAULT_ACCOUNT) {
        out->limit = state->defaults;
    } else if (state->revision && open_row(map, id, &in)) {
        decode_account(&in, state, out);
    }
    if (fs_account_kind(id) != FS_ACCOUNT_VOLUME) {
        inherit_limits(out, &state->defaults);
        return id == FS_DEFAULT_ACCOUNT || id == fs_user((uint32_t)id) || id == fs_group((uint32_t)id);
    }
    if (!fs__volume_get(map, id, &volume)) return false;
    out->limit.bytes = volume.limit.bytes;
    out->limit.files = volume.limit.files;
    out->used = volume.used;
    out->unlinked = volume.unlinked;
    return true;
}

bool fs_account_get(const struct fs *fs, uint64_t id, struct fs_account *out)
{
    const struct fs_accounting state = fs_accounting(fs);
    return fs__account_get(fs->map, &state, id, out);
}

bool fs__account_is_used(const struct fs_account *account)
{
    return account->used.bytes || account->used.files || account->unlinked.bytes || account->unlinked.files;
}

void fs__account_put(struct omap *map, const struct fs_accounting *state, const struct fs_account *account)
{
    struct key k;
    uint8_t row[ROW_NUMBERS_MAX * VARINT_MAX];
    check(account->id != 0 && account->id != FS_DEFAULT_ACCOUNT);
    uint8_t *end = varint_put(put_limits(row, &account->limit), state->generation);
    end = fs__amount_put(fs__amount_put(end, account->used), account->unlinked);
    if (account->limit.given || fs__account_is_used(account))
        omap_put(map, fs__key_id(&k, ROW_ACCOUNT, account->id), slice_of(row, (size_t)(end - row)));
    else
        omap_del(map, fs__key_id(&k, ROW_ACCOUNT, account->id));
}

uint64_t fs_account_next(const struct fs *fs, uint64_t after)
{
    struct key k;
    struct omap_iter it;
    struct fs_volume volume;
    if (after < FS_DEFAULT_ACCOUNT && fs_volume_next(fs, after, &volume)) return volume.id;
    if (after < FS_DEFAULT_ACCOUNT && fs_accounting(fs).defaults.given) return FS_DEFAULT_ACCOUNT;
    if (after >= fs_group(UINT32_MAX)) return 0;
    if (!omap_seek(&it, fs->map, fs__key_id(&k, ROW_ACCOUNT, max_u64(after + 1, fs_user(0))))) return 0;
    return fs__key_of_kind(omap_iter_key(&it), ROW_ACCOUNT) ? fs__key_get_id(omap_iter_key(&it)) : 0;
}

static void read_owner(struct fs_account_iter *it)
{
    it->account = (struct fs_account){0};
    if (!it->row.valid || !fs__key_of_kind(omap_iter_key(&it->row), ROW_ACCOUNT)) return;
    struct reader in = reader_of(omap_iter_value(&it->row));
    it->account.id = fs__key_get_id(omap_iter_key(&it->row));
    decode_account(&in, &it->state, &it->account);
    inherit_limits(&it->account, &it->state.defaults);
}

void fs_account_iter_seek(struct fs_account_iter *it, const struct fs *fs, uint64_t after)
{
    struct key k;
    uint64_t id = fs_account_next(fs, after);
    it->fs = fs;
    it->state = fs_accounting(fs);
    if (id <= FS_DEFAULT_ACCOUNT) {
        check(fs__account_get(fs->map, &it->state, id, &it->account) || id == 0);
        return;
    }
    omap_seek(&it->row, fs->map, fs__key_id(&k, ROW_ACCOUNT, id));
    read_owner(it);
}

void fs_account_iter_next(struct fs_account_iter *it)
{
    check(it->account.id != 0);
    if (it->account.id <= FS_DEFAULT_ACCOUNT) return fs_account_iter_seek(it, it->fs, it->account.id);
    omap_next(&it->row);
    read_owner(it);
}

static bool is_near(uint64_t limit, uint64_t used, uint64_t margin) { return limit && used + margin > limit; }

bool fs_account_is_tight(const struct fs_account *account)
{
    uint64_t files = fs_account_kind(account->id) == FS_ACCOUNT_VOLUME ? FS_TIGHT_VOLUME_FILES : FS_TIGHT_FILES;
    return is_near(account->limit.bytes, account->used.bytes + account->unlinked.bytes, FS_TIGHT_BYTES) ||
           is_near(account->limit.files, account->used.files + account->unlinked.files, files);
}

/* ---- further names ---- */

uint64_t fs__further_names(const struct omap *map, uint64_t dir)
{
    struct key k;
    struct slice row;
    if (!omap_get(map, fs__key_pair(&k, ROW_FURTHER_NAMES, dir, OF_DIRECTORY), &row)) return 0;
    struct reader in = reader_of(row);
    return varint_get(&in);
}

void fs__further_names_put(struct omap *map, uint64_t dir, uint64_t count)
{
    struct key k;
    uint8_t row[VARINT_MAX];
    struct slice key = fs__key_pair(&k, ROW_FURTHER_NAMES, dir, OF_DIRECTORY);
    if (count)
        omap_put(map, key, slice_of(row, (size_t)(varint_put(row, count) - row)));
    else
        omap_del(map, key);
}

bool fs__first_name_get(const struct omap *map, uint64_t ino, struct first_name *out)
{
    struct key k;
    struct slice row;
    if (!omap_get(map, fs__key_pair(&k, ROW_FURTHER_NAMES, ino, OF_FILE), &row)) return false;
    struct reader in = reader_of(row);
    out->dir = varint_get(&in);
    out->pending = varint_get(&in);
    return true;
}

void fs__first_name_put(struct omap *map, uint64_t ino, const struct first_name *first)
{
    struct key k;
    uint8_t row[2 * VARINT_MAX];
    struct slice key = fs__key_pair(&k, ROW_FURTHER_NAMES, ino, OF_FILE);
    if (first)
        omap_put(map, key, slice_of(row, (size_t)(varint_put(varint_put(row, first->dir), first->pending) - row)));
    else
        omap_del(map, key);
}

/* ---- the accounts of an inode ---- */

struct fs_payers fs__payers(const struct omap *map, uint64_t volume, uint32_t uid, uint32_t gid)
{
    struct reader in;
    bool exempt = volume && open_row(map, volume, &in) && get_limits(&in).given & FS_LIMIT_EXEMPT;
    return exempt ? (struct fs_payers){{volume}} : (struct fs_payers){{volume, fs_user(uid), fs_group(gid)}};
}

struct fs_payers fs_payers_of(const struct fs *fs, uint64_t volume, uint32_t uid, uint32_t gid)
{
    return fs__payers(fs->map, volume, uid, gid);
}
