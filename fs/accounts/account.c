/* account.c - counts what each account uses. See account.h.
 *
 * The use of an account is always the sum over its stored and counted inodes, with the attribute rows, further
 * names and excess (fs/data/packing.h) that they have at that moment. An operation may therefore store those and the
 * inode in any order. */
#include "fs/accounts/adoption.h"
#include "fs/accounts/marks.h"
#include "fs/accounts/quota.h"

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

static struct fs_amount amount_of(const struct fs_accounting *state, const struct inode *n, uint64_t xattrs)
{
    bool counts_once = fs__is_dir(n) || state->names_by_directory;
    return (struct fs_amount){n->a.blocks * BLOCK_BYTES + xattrs, counts_once ? 1 : max_u64(n->a.nlink, 1)};
}

static uint64_t further_names(const struct omap *map, const struct inode *n)
{
    return fs__is_dir(n) ? fs__further_names(map, n->a.ino) : 0;
}

static uint64_t excess_of(const struct omap *map, const struct inode *n)
{
    return fs__is_regular(n) ? fs__excess(map, n->a.ino) : 0;
}

uint64_t fs__charged_bytes(const struct omap *map, const struct inode *n)
{
    return n->a.blocks * BLOCK_BYTES + excess_of(map, n);
}

struct fs_amount fs__owned_amount(const struct fs *fs, const struct inode *n)
{
    const struct fs_accounting state = fs_accounting(fs);
    return plus(amount_of(&state, n, xattr_bytes(fs->map, n)),
                (struct fs_amount){excess_of(fs->map, n), further_names(fs->map, n)});
}

struct fs_payers fs__payers_of_inode(const struct omap *map, const struct inode *n)
{
    return fs__payers(map, fs__is_volume_root(n) ? 0 : n->volume, n->a.uid, n->a.gid);
}

static struct charge charge_of(const struct omap *map, const struct fs_accounting *state, const struct inode *n,
                               uint64_t xattrs)
{
    struct charge charge = {.payers = {{fs__is_volume_root(n) ? 0 : n->volume}},
                            .named = n->a.nlink > 0,
                            .of_volume = {n->a.blocks * BLOCK_BYTES, 1},
                            .of_owners = amount_of(state, n, xattrs)};
    if (is_counted(state, n->a.ino)) charge.payers = fs__payers_of_inode(map, n);
    return charge;
}

static struct charge with_excess(const struct omap *map, const struct inode *n, struct charge charge)
{
    const uint64_t excess =
        charge.payers.ids[FS_PAYER_VOLUME] || charge.payers.ids[FS_PAYER_USER] ? excess_of(map, n) : 0;
    charge.of_volume.bytes += excess;
    charge.of_owners.bytes += excess;
    return charge;
}

/* The names in the root of a volume are in that volume, although the root itself is not. */
static struct charge charge_of_names(const struct omap *map, const struct fs_accounting *state, const struct inode *dir,
                                     uint64_t names)
{
    struct charge charge = {.named = true, .of_owners.files = names};
    if (names && is_counted(state, dir->a.ino)) charge.payers = fs__payers(map, dir->volume, dir->a.uid, dir->a.gid);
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

/* Charges or refunds all that belongs to an inode. `tree` has its rows, and `map` has the accounts. */
static void apply_inode(struct omap *map, struct fs_accounting *state, const struct omap *tree, const struct inode *n,
                        uint64_t xattrs, bool refunds)
{
    const struct charge own = with_excess(tree, n, charge_of(tree, state, n, xattrs));
    const struct charge names = charge_of_names(tree, state, n, state->names_by_directory ? further_names(tree, n) : 0);
    apply(map, state, refunds ? refund_of(own) : own);
    if (names.of_owners.files) apply(map, state, refunds ? refund_of(names) : names);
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
    const struct fs_amount before = amount_of(state, stored, 0), after = amount_of(state, next, 0);
    if (before.bytes == after.bytes && before.files == after.files) return;
    struct charge charge = charge_of(map, state, next, 0);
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
    if (exists) apply_inode(map, &state, map, &stored, xattrs, true);
    apply_inode(map, &state, map, next, xattrs, false);
}

void fs__account_removal(struct omap *map, uint64_t ino)
{
    struct inode stored;
    struct fs_accounting state = fs__accounting_get(map);
    bool counted = is_counted(&state, ino);
    if (fs__inode_get(map, ino, &stored)) return;
    apply_inode(map, &state, map, &stored, counted ? xattr_bytes(map, &stored) : 0, true);
}

void fs__account_join(struct omap *map, const struct inode *stored, uint64_t volume)
{
    struct inode joined = *stored;
    struct fs_accounting state = fs__accounting_get(map);
    const uint64_t xattrs = is_counted(&state, stored->a.ino) ? xattr_bytes(map, stored) : 0;
    joined.volume = volume;
    apply_inode(map, &state, map, stored, xattrs, true);
    apply_inode(map, &state, map, &joined, xattrs, false);
}

void fs__account_xattr(struct omap *map, uint64_t ino, struct slice name, const struct slice *value)
{
    struct key k;
    struct inode stored;
    struct slice old;
    struct fs_accounting state = fs__accounting_get(map);
    if (!is_counted(&state, ino) || fs__inode_get(map, ino, &stored)) return;
    struct charge charge = charge_of(map, &state, &stored, 0);
    charge.of_owners = (struct fs_amount){.bytes = value ? fs__xattr_charge(name, *value) : 0};
    if (omap_get(map, fs__key_name(&k, ROW_XATTR, ino, name), &old))
        charge.of_owners.bytes -= fs__xattr_charge(name, old);
    charge_owners(map, &state, &charge);
}

void fs__account_packed(struct omap *map, uint64_t ino, struct fs_packed_sums change)
{
    struct inode stored;
    if (!change.plain && !change.stored) return;
    const uint64_t before = fs__excess(map, ino);
    fs__packing_add(map, ino, change);
    const uint64_t more = fs__excess(map, ino) - before;
    if (!more || fs__inode_get(map, ino, &stored)) return;
    struct fs_accounting state = fs__accounting_get(map);
    struct charge charge = charge_of(map, &state, &stored, 0);
    charge.of_volume = charge.of_owners = (struct fs_amount){.bytes = more};
    apply(map, &state, charge);
}

void fs__account_names(struct omap *map, struct fs_accounting *state, uint64_t dir, int64_t more)
{
    struct inode stored;
    fs__further_names_put(map, dir, fs__further_names(map, dir) + (uint64_t)more);
    if (fs__dir_get(map, dir, &stored) == 0) apply(map, state, charge_of_names(map, state, &stored, (uint64_t)more));
}

uint64_t fs__account_add(struct omap *map, struct fs_accounting *state, const struct inode *n)
{
    check(is_counted(state, n->a.ino));
    uint64_t xattrs = xattr_bytes(map, n);
    const struct charge own = with_excess(map, n, charge_of(map, state, n, xattrs));
    const struct charge names = charge_of_names(map, state, n, further_names(map, n));
    charge_owners(map, state, &own);
    charge_owners(map, state, &names);
    return xattrs;
}

/* ---- checking ---- */

static bool matches_directories(const struct fs *fs, const struct inode *n)
{
    struct omap_iter it;
    struct slice name;
    uint64_t dir, expected = fs__is_volume_root(n) ? 0 : n->volume;
    const uint64_t adopting = fs_adoption_root(fs); /* Its tree has inodes with the volume and inodes without one. */
    for (bool ok = fs__seek_rows(&it, fs->map, ROW_NAME, n->a.ino); ok; ok = fs__next_row(&it, ROW_NAME, n->a.ino)) {
        if (!fs__key_link_parts(omap_iter_key(&it), &dir, &name)) return false;
        const uint64_t found = fs_volume_of(fs, dir);
        if (found != expected && (min_u64(found, expected) || max_u64(found, expected) != adopting)) return false;
    }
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
        apply_inode(rest->map, &state, fs->map, &n, xattr_bytes(fs->map, &n), true);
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
