/* account_count.c - changes the settings of accounts, and counts the existing inodes in steps. See account.h. */
#include "fs/accounts/adoption.h"
#include "fs/accounts/quota.h"
#include "fs/snapshots/unsent.h"
#include "fs/snapshots/omitted.h"
#include "fs/accounts/volume_settings.h"

enum { COUNT_STEP_ROWS = 1024, XATTR_BYTES_PER_ROW = 16 };

/* ---- counting the existing inodes ---- */

static void start_count(const struct fs *fs, struct fs_accounting *state)
{
    struct counters counters;
    state->generation++;
    state->names_by_directory = fs->level >= LEVEL_0_8;
    state->cursor = FS_ROOT_INO;
    state->end = fs__counters_get(fs->map, &counters) ? FS_INO_END : counters.next_ino;
}

static bool follows_old_rules(const struct fs *fs, const struct fs_accounting *state)
{
    return state->generation && !state->names_by_directory && fs->level >= LEVEL_0_8;
}

bool fs__account_unswept(const struct fs *fs)
{
    const struct fs_accounting state = fs_accounting(fs);
    return fs_is_counting(state) || follows_old_rules(fs, &state);
}

/* The cursor stays at a file until all of its names have been counted. */
void fs__account_sweep(struct fs *fs)
{
    struct fs_accounting state = fs_accounting(fs);
    if (follows_old_rules(fs, &state)) {
        start_count(fs, &state);
        state.revision++;
    }
    if (!fs_is_counting(state)) return;
    for (uint64_t rows = 0; rows < COUNT_STEP_ROWS && fs_is_counting(state); rows++) {
        struct inode n;
        uint64_t ino = fs_next_inode(fs, state.cursor);
        bool found = ino && ino < state.end, is_readable = found && fs__inode_get(fs->map, ino, &n) == 0;
        if (is_readable && !fs__names_count(fs->map, &state, &n, &rows, COUNT_STEP_ROWS)) break;
        state.cursor = found ? ino + 1 : state.end;
        if (is_readable) rows += fs__account_add(fs->map, &state, &n) / XATTR_BYTES_PER_ROW;
    }
    fs__accounting_put(fs->map, &state);
}

/* ---- settings ---- */

static bool is_valid(uint64_t id, uint32_t unset, const struct fs_limits *limit)
{
    uint32_t allowed = fs_account_kind(id) == FS_ACCOUNT_VOLUME ? FS_LIMITS_OF_VOLUMES : FS_LIMITS_OF_OWNERS;
    return !((unset | limit->given) & ~allowed) &&
           max_u64(limit->bytes, max_u64(limit->files, limit->retained)) <= FS_SIZE_MAX;
}

int fs_account_set(struct fs *fs, uint64_t id, uint32_t unset, const struct fs_limits *limit)
{
    struct fs_account account;
    struct fs_accounting state = fs_accounting(fs);
    bool is_volume = fs_account_kind(id) == FS_ACCOUNT_VOLUME;
    if (!is_valid(id, unset, limit)) return -EINVAL;
    if (!fs__account_get(fs->map, &state, id, &account)) return is_volume ? -ENODEV : -EINVAL;
    uint32_t before = account.limit.given;
    if (!before && !limit->given) return 0;
    account.limit.given &= ~unset;
    fs__limits_override(&account.limit, limit);
    if (id == FS_DEFAULT_ACCOUNT)
        state.defaults = account.limit;
    else
        fs__account_put(fs->map, &state, is_volume ? &(struct fs_account){.id = id, .limit = account.limit} : &account);
    bool moves_files = (before ^ account.limit.given) & FS_LIMIT_EXEMPT && fs__account_is_used(&account);
    bool counts = state.generation ? moves_files : !is_volume;
    if (counts) start_count(fs, &state);
    state.revision++;
    fs__accounting_put(fs->map, &state);
    if (counts) fs__account_sweep(fs);
    return 0;
}

/* The unlinked files of an exempt volume outlive it, and they count for their owners from then on. */
void fs__volume_remove(struct fs *fs, uint64_t id)
{
    struct key k;
    fs__volume_settings_save(fs, id);
    fs_account_set(fs, id, FS_LIMITS_OF_VOLUMES, &(struct fs_limits){0});
    fs__omitted_forget_volume(fs, id);
    fs_volume_advise(fs, id, (struct slice){0});
    omap_del(fs->map, fs__key_id(&k, ROW_VOLUME, id));
    fs__adoption_forget_volume(fs, id);
    fs__unsent_note(fs, id);
}
