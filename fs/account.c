/* account.c - counts what each account uses, and changes its settings. See account.h.
 *
 * The use of an account is always the sum over its stored and counted inodes, with the attribute rows that they have
 * at that moment. An operation may therefore store an inode and its attributes in any order. */
#include "fs/marks.h"
#include "fs/quota.h"

enum { COUNT_STEP_ROWS = 1024, XATTR_BYTES_PER_ROW = 16 };

/* ---- charges ---- */

/* A change of the use of some accounts. The numbers wrap around, so they can also stand for a decrease. */
struct charge {
    struct fs_payers payers;
    bool named;
    struct fs_amount of_volume, of_owners;
};

static struct fs_amount plus(struct fs_amount a, struct fs_amount b)
{
    return (struct fs_amount){a.bytes + b.bytes, a.files + b.files};
}

static struct charge refund_of(struct charge charge)
{
    charge.of_volume = (struct fs_amount){-charge.of_volume.bytes, -charge.of_volume.files};
    charge.of_owners = (struct fs_amount){-charge.of_owners.bytes, -charge.of_owners.files};
    return charge;
}

static bool is_counted(const struct fs_accounting *state, uint64_t ino)
{
    return state->generation && (ino < state->cursor || ino >= state->end);
}

static uint64_t xattr_bytes(struct omap *map, const struct inode *n)
{
    struct omap_iter it;
    uint64_t bytes = 0;
    if (!n->a.has_xattr) return 0;
    for (bool ok = fs__seek_rows(&it, map, ROW_XATTR, n->a.ino); ok; ok = fs__next_row(&it, ROW_XATTR, n->a.ino))
        bytes += fs__xattr_charge(fs__key_tail(omap_iter_key(&it)), omap_iter_value(&it));
    return bytes;
}

uint64_t fs__xattr_charge(struct slice name, struct slice value)
{
    bool is_mark = slice_eq(name, slice_str(FS_TRUSTED_MARK)) || slice_eq(name, slice_str(FS_USER_MARK));
    return is_mark && value.n <= FS_NAME_MAX ? 0 : name.n + value.n;
}

static struct fs_amount amount_of(const struct inode *n, uint64_t xattrs)
{
    return (struct fs_amount){n->a.blocks * BLOCK_BYTES + xattrs, fs__is_dir(n) ? 1 : max_u64(n->a.nlink, 1)};
}

struct fs_amount fs__owned_amount(const struct fs *fs, const struct inode *n)
{
    return amount_of(n, xattr_bytes(fs->map, n));
}

struct fs_payers fs__payers_of_inode(const struct omap *map, const struct inode *n)
{
    return fs__payers(map, fs__is_volume_root(n) ? 0 : n->volume, n->a.uid, n->a.gid);
}

static struct charge charge_of(const struct omap *map, const struct inode *n, bool counted, uint64_t xattrs)
{
    struct charge charge = {.payers = {{fs__is_volume_root(n) ? 0 : n->volume}},
                            .named = n->a.nlink > 0,
                            .of_volume = {n->a.blocks * BLOCK_BYTES, 1},
                            .of_owners = amount_of(n, xattrs)};
    if (counted) charge.payers = fs__payers_of_inode(map, n);
    return charge;
}

/* A partial copy has no volume rows, and an unlinked file can outlive its volume. Neither is counted. */
static void charge_volume(struct omap *map, const struct charge *charge)
{
    struct fs_volume volume;
    struct fs_amount *amount = charge->named ? &volume.used : &volume.unlinked;
    if (!fs__volume_get(map, charge->payers.ids[FS_PAYER_VOLUME], &volume)) return;
    *amount = plus(*amount, charge->of_volume);
    fs__volume_put(map, &volume);
}

static void charge_owners(struct omap *map, struct fs_accounting *state, const struct charge *charge)
{
    for (unsigned payer = FS_PAYER_USER; payer < FS_PAYERS; payer++) {
        struct fs_account account;
        struct fs_amount *amount = charge->named ? &account.used : &account.unlinked;
        if (!fs__account_get(map, state, charge->payers.ids[payer], &account)) continue;
        bool was_tight = fs_account_is_tight(&account);
        *amount = plus(*amount, charge->of_owners);
        fs__account_put(map, state, &account);
        if (was_tight == fs_account_is_tight(&account)) continue;
        state->revision++;
        fs__accounting_put(map, state);
    }
}

static void apply(struct omap *map, struct fs_accounting *state, struct charge charge)
{
    charge_volume(map, &charge);
    charge_owners(map, state, &charge);
}

/* ---- changes of inodes ---- */

static bool keeps_accounts(const struct inode *a, const struct inode *b)
{
    return a->a.uid == b->a.uid && a->a.gid == b->a.gid && !a->a.nlink == !b->a.nlink;
}

/* This is the usual case, and it need not read the attributes. */
static void charge_difference(struct omap *map, struct fs_accounting *state, const struct inode *stored,
                              const struct inode *next)
{
    const struct fs_amount before = amount_of(stored, 0), after = amount_of(next, 0);
    if (before.bytes == after.bytes && before.files == after.files) return;
    struct charge charge = charge_of(map, next, is_counted(state, next->a.ino), 0);
    charge.of_volume = (struct fs_amount){.bytes = after.bytes - before.bytes};
    charge.of_owners = (struct fs_amount){after.bytes - before.bytes, after.files - before.files};
    apply(map, state, charge);
}

void fs__account_inode(struct omap *map, const struct inode *next)
{
    struct inode stored;
    struct fs_accounting state = fs__accounting_get(map);
    bool counted = is_counted(&state, next->a.ino);
    if (!counted && !next->volume) return;
    bool exists = fs__inode_get(map, next->a.ino, &stored) == 0;
    if (exists && keeps_accounts(&stored, next)) return charge_difference(map, &state, &stored, next);
    uint64_t xattrs = counted ? xattr_bytes(map, next) : 0;
    if (exists) apply(map, &state, refund_of(charge_of(map, &stored, counted, xattrs)));
    apply(map, &state, charge_of(map, next, counted, xattrs));
}

void fs__account_removal(struct omap *map, uint64_t ino)
{
    struct inode stored;
    struct fs_accounting state = fs__accounting_get(map);
    bool counted = is_counted(&state, ino);
    if (fs__inode_get(map, ino, &stored)) return;
    apply(map, &state, refund_of(charge_of(map, &stored, counted, counted ? xattr_bytes(map, &stored) : 0)));
}

void fs__account_xattr(struct omap *map, uint64_t ino, struct slice name, const struct slice *value)
{
    struct key k;
    struct inode stored;
    struct slice old;
    struct fs_accounting state = fs__accounting_get(map);
    if (!is_counted(&state, ino) || fs__inode_get(map, ino, &stored)) return;
    struct charge charge = charge_of(map, &stored, true, 0);
    charge.of_owners = (struct fs_amount){.bytes = value ? fs__xattr_charge(name, *value) : 0};
    if (omap_get(map, fs__key_name(&k, ROW_XATTR, ino, name), &old))
        charge.of_owners.bytes -= fs__xattr_charge(name, old);
    charge_owners(map, &state, &charge);
}

/* ---- counting the existing inodes ---- */

void fs__account_sweep(struct fs *fs)
{
    struct fs_accounting state = fs_accounting(fs);
    if (!fs_is_counting(state)) return;
    for (uint64_t rows = 0; rows < COUNT_STEP_ROWS && fs_is_counting(state); rows++) {
        struct inode n;
        uint64_t ino = fs_next_inode(fs, state.cursor);
        bool found = ino && ino < state.end;
        state.cursor = found ? ino + 1 : state.end;
        if (!found || fs__inode_get(fs->map, ino, &n)) continue;
        uint64_t xattrs = xattr_bytes(fs->map, &n);
        const struct charge charge = charge_of(fs->map, &n, true, xattrs);
        charge_owners(fs->map, &state, &charge);
        rows += xattrs / XATTR_BYTES_PER_ROW;
    }
    fs__accounting_put(fs->map, &state);
}

static void start_count(const struct fs *fs, struct fs_accounting *state)
{
    struct counters counters;
    state->generation++;
    state->cursor = FS_ROOT_INO;
    state->end = fs__counters_get(fs->map, &counters) ? FS_INO_END : counters.next_ino;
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
    fs_account_set(fs, id, FS_LIMITS_OF_VOLUMES, &(struct fs_limits){0});
    omap_del(fs->map, fs__key_id(&k, ROW_VOLUME, id));
}

/* ---- checking ---- */

static bool matches_directories(const struct fs *fs, const struct inode *n)
{
    struct omap_iter it;
    struct slice name;
    uint64_t dir, expected = fs__is_volume_root(n) ? 0 : n->volume;
    for (bool ok = fs__seek_rows(&it, fs->map, ROW_NAME, n->a.ino); ok; ok = fs__next_row(&it, ROW_NAME, n->a.ino))
        if (!fs__key_link_parts(omap_iter_key(&it), &dir, &name) || fs_volume_of(fs, dir) != expected) return false;
    return true;
}

/* Subtracts every inode from its accounts in `rest`, which must leave zeros. */
static uint64_t recount(const struct fs *fs, const struct fs *rest)
{
    struct inode n;
    struct fs_account account;
    struct fs_accounting state = fs_accounting(rest);
    for (uint64_t ino = fs_next_inode(fs, 0); ino; ino = fs_next_inode(fs, ino + 1)) {
        if (fs__inode_get(fs->map, ino, &n) || !matches_directories(fs, &n)) return ino;
        if (n.volume && n.a.nlink && !fs_account_get(rest, n.volume, &account)) return ino;
        apply(rest->map, &state, refund_of(charge_of(fs->map, &n, is_counted(&state, ino), xattr_bytes(fs->map, &n))));
    }
    for (uint64_t id = 0; (id = fs_account_next(rest, id));) {
        if (!fs_account_get(rest, id, &account) || fs__account_is_used(&account)) return id;
        if (fs_account_kind(id) == FS_ACCOUNT_VOLUME && fs_volume_of(fs, id) != id) return id;
    }
    return 0;
}

static void copy_rows(const struct omap *from, int kind, struct omap *to)
{
    struct key k;
    struct omap_iter it;
    for (omap_seek(&it, from, fs__key_id(&k, kind, 0)); it.valid && omap_iter_key(&it).p[0] == kind; omap_next(&it))
        omap_put(to, omap_iter_key(&it), omap_iter_value(&it));
}

uint64_t fs__account_check(const struct fs *fs)
{
    const struct fs rest = {.map = omap_new()};
    copy_rows(fs->map, ROW_VOLUME, rest.map);
    copy_rows(fs->map, ROW_ACCOUNT, rest.map);
    uint64_t wrong = recount(fs, &rest);
    omap_free(rest.map);
    return wrong;
}
