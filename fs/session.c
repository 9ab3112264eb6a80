/* session.c - mount sessions, and regular files that live on without a name.
 *
 * The last name of a file goes: every registered mount session may have the file open (the asking one says whether it
 * has), so each is owed for: rows o (by file) and q (by session). A session answers with fs_release when it does not,
 * or not any longer, have the file open; when the last answer is in, the file goes. A session that ends answers for
 * all. If there is nobody to ask, the file goes at once. Files of other types hold nothing that an open descriptor
 * could read, and go at once, too.
 *
 * Nothing else is applied meanwhile, so one entry of the log frees only so many extents and files (fs.freed). A file that is
 * beyond that, or has too many extents itself, is owed for by session 0, which is nobody's, when nobody else does any more:
 * fs_sweep() frees its contents in portions, then the file. One that is emptied, or loses most of its extents, in such a case
 * leaves its contents to a new file of that kind. A session that owes for very many files and ends keeps the rest
 * of its debts, without being registered: fs_sweep() answers for them, too. */
#include "fs/data/data.h"
#include "fs/data/parity_mark.h"
#include "fs/snapshots/hidden.h"
#include "fs/snapshots/history.h"
#include "fs/snapshots/last_rights.h"
#include "fs/snapshots/omitted.h"
#include "fs/snapshots/pinned.h"
#include "fs/accounts/quota.h"
#include "fs/session.h"
#include "fs/varint.h"

int fs__funeral_init(struct funeral *f, const struct omap *map, const struct inode *n, const struct counters *c)
{
    *f = (struct funeral){0};
    if (fs__is_dir(n) ? c->dirs < 2 : c->files == 0) return -EUCLEAN;
    int err = fs__plan_init(&f->plan, map, n->contents, 0, fs__is_regular(n) ? FS_SIZE_MAX : 0);
    if (err) return err;
    return fs__plan_check(&f->plan, n, c);
}

static void drop_xattrs(struct fs *fs, uint64_t ino)
{
    struct omap_iter it;
    for (; fs__seek_rows(&it, fs->map, ROW_XATTR, ino); fs->freed++) omap_del(fs->map, omap_iter_key(&it));
}

void fs__funeral_apply(struct funeral *f, struct fs *fs, struct inode *n, struct counters *c)
{
    fs__plan_apply(&f->plan, fs, n, c);
    if (fs__is_regular(n)) fs__hidden_forget(fs, n->contents);
    fs__omitted_forget_file(fs, n);
    fs->freed++;
    fs__account_removal(fs->map, n->a.ino);
    if (n->a.has_xattr) drop_xattrs(fs, n->a.ino);
    struct key k;
    if (S_ISLNK(n->a.mode)) omap_del(fs->map, fs__key_id(&k, ROW_TARGET, n->a.ino));
    omap_del(fs->map, fs__key_id(&k, ROW_INODE, n->a.ino));
    if (fs__is_dir(n)) {
        c->dirs--;
    } else {
        c->files--;
    }
}

void fs__funeral_free(struct funeral *f) { fs__plan_free(&f->plan); }

static bool next_mount(struct omap_iter *it, const struct omap *map, bool first, uint64_t *session)
{
    const uint8_t kind = ROW_MOUNT;
    bool ok = first ? omap_seek(it, map, slice_of(&kind, 1)) : omap_next(it);
    for (; ok; ok = omap_next(it)) {
        struct slice key = omap_iter_key(it);
        if (key.p[0] != ROW_MOUNT) return false;
        if (!fs__key_is_id(key)) continue;
        *session = fs__key_get_id(key);
        return true;
    }
    return false;
}

/* Those who may have the file open; of the asking session we know it. */
static bool must_ask(const struct omap_iter *mount, const struct fs_ctx *ctx, bool held, const struct inode *n)
{
    struct reader confined = reader_of(omap_iter_value(mount));
    if (reader_left(&confined) && varint_get(&confined) != n->volume) return false;
    return fs__key_get_id(omap_iter_key(mount)) != ctx->session || held;
}

static bool anyone_to_ask(const struct omap *map, const struct fs_ctx *ctx, bool held, const struct inode *n)
{
    struct omap_iter it;
    uint64_t s;
    for (bool ok = next_mount(&it, map, true, &s); ok; ok = next_mount(&it, map, false, &s))
        if (must_ask(&it, ctx, held, n)) return true;
    return false;
}

static void report_debt(const struct fs *fs, uint64_t ino)
{
    if (fs->on_debt) fs->on_debt(fs->on_debt_arg, ino);
}

static void owe(struct omap *map, uint64_t session, uint64_t ino)
{
    struct key k;
    omap_put(map, fs__key_pair(&k, ROW_OWED, ino, session), (struct slice){0});
    omap_put(map, fs__key_pair(&k, ROW_OWING, session, ino), (struct slice){0});
}

void fs__orphan_hold(struct omap *map, uint64_t session, uint64_t ino) { owe(map, session, ino); }

bool fs__orphan_adopt(struct omap *map, uint64_t session, uint64_t ino)
{
    struct key k;
    if (!session || !omap_del(map, fs__key_pair(&k, ROW_OWED, ino, session))) return false;
    omap_del(map, fs__key_pair(&k, ROW_OWING, session, ino));
    return true;
}

static void owe_all(struct omap *map, const struct fs_ctx *ctx, bool held, const struct inode *n)
{
    struct omap_iter it;
    struct key k;
    uint64_t s;
    bool ok = next_mount(&it, map, true, &s);
    while (ok) {
        if (must_ask(&it, ctx, held, n)) owe(map, s, n->a.ino);
        /* The map has changed: find the place again. */
        ok = s < UINT64_MAX && omap_seek(&it, map, fs__key_id(&k, ROW_MOUNT, s)) && next_mount(&it, map, false, &s);
    }
}

/* Each extent takes a block, so most files need no look. */
bool fs__must_wait(const struct fs *fs, const struct inode *n)
{
    uint64_t reach;
    unsigned max = fs__budget(fs);
    if (fs->freed > PIECES_MAX) return true;
    return fs__rounded_blocks(n) > max && fs__extent_reach(fs->map, n->contents, 0, FS_SIZE_MAX, max, &reach) == 0 &&
           reach < FS_SIZE_MAX;
}

void fs__leave_contents(struct fs *fs, struct inode *n, struct counters *c)
{
    struct inode old = *n;
    old.a.ino = c->next_ino++;
    old.a.nlink = 0;
    old.a.has_xattr = false;
    old.spot = (struct omap_spot){0};
    c->files++;
    fs__inode_put(fs->map, &old);
    const struct fs_packed_sums packed = fs__packing_of(fs->map, n->a.ino);
    fs__account_packed(fs->map, n->a.ino, (struct fs_packed_sums){-packed.plain, -packed.stored});
    fs__account_packed(fs->map, old.a.ino, packed);
    fs__counters_put(fs->map, c);
    owe(fs->map, 0, old.a.ino);
    fs__hidden_move(fs, n->contents, old.a.ino);
    n->contents = old.a.ino;
    n->a.blocks = 0;
    n->allocation = (struct allocation){0};
}

int fs__unname_init(struct unname *u, const struct fs *fs, const struct fs_ctx *ctx, bool held, struct inode *inode)
{
    *u = (struct unname){.inode = inode};
    int err = fs__counters_get(fs->map, &u->counters);
    if (err) return err;
    if (!fs__is_dir(inode) && inode->a.nlink > 1) return 0;
    u->asks = fs__is_regular(inode) && anyone_to_ask(fs->map, ctx, held, inode);
    u->nameless = u->asks || (fs__is_regular(inode) && fs__must_wait(fs, inode));
    u->dies = !u->nameless;
    return u->dies ? fs__funeral_init(&u->funeral, fs->map, inode, &u->counters) : 0;
}

void fs__unname_apply(struct unname *u, struct fs *fs, const struct fs_ctx *ctx, bool held)
{
    if (u->dies) {
        fs__funeral_apply(&u->funeral, fs, u->inode, &u->counters);
        fs__counters_put(fs->map, &u->counters);
        return;
    }
    check(u->inode->a.nlink > 0);
    u->inode->a.nlink--;
    fs__touch_attr(u->inode, ctx->now);
    fs__inode_put(fs->map, u->inode);
    if (u->nameless) fs__hide(fs, u->inode->contents);
    if (u->asks) fs->local.orphaned_bytes += u->inode->a.blocks * BLOCK_BYTES;
    fs->local.orphaned_files += u->asks;
    if (u->asks) owe_all(fs->map, ctx, held, u->inode);
    else if (u->nameless) owe(fs->map, 0, u->inode->a.ino);
    if (u->asks) report_debt(fs, u->inode->a.ino);
}

void fs__unname_free(struct unname *u) { fs__funeral_free(&u->funeral); }

/* The last answer about a nameless file is in. Damage leaves it where it is, for fs_check to find. */
static void bury(struct fs *fs, uint64_t ino)
{
    struct inode n;
    struct counters c;
    if (fs__inode_get(fs->map, ino, &n) != 0 || n.a.nlink != 0 || fs__counters_get(fs->map, &c) != 0) return;
    if (fs__must_wait(fs, &n)) return owe(fs->map, 0, ino);
    struct funeral f;
    if (fs__funeral_init(&f, fs->map, &n, &c) == 0) {
        fs__funeral_apply(&f, fs, &n, &c);
        fs__counters_put(fs->map, &c);
    }
    fs__funeral_free(&f);
}

static void answer(struct fs *fs, uint64_t session, uint64_t ino)
{
    struct key k;
    struct omap_iter it;
    omap_del(fs->map, fs__key_pair(&k, ROW_OWING, session, ino));
    if (!omap_del(fs->map, fs__key_pair(&k, ROW_OWED, ino, session))) return;
    report_debt(fs, ino);
    if (!fs__seek_rows(&it, fs->map, ROW_OWED, ino)) bury(fs, ino);
}

/* The first fs__step() extents. */
static int free_portion(struct fs *fs, uint64_t ino)
{
    struct data d;
    uint64_t end;
    int err = fs__data_init(&d, fs, ino);
    if (!err) err = fs__extent_reach(fs->map, d.inode.contents, 0, FS_SIZE_MAX, fs__step(fs), &end);
    if (!err) err = fs__plan_init(&d.plan, fs->map, d.inode.contents, 0, end);
    if (!err) err = fs__data_store_extents(&d, fs);
    fs__plan_free(&d.plan);
    return err;
}

/* Answers for the files that the session owes for, as far as one entry goes. */
static void answer_all(struct fs *fs, uint64_t session)
{
    struct omap_iter it;
    uint64_t ino;
    for (; fs->freed <= fs__step(fs) && fs__seek_rows(&it, fs->map, ROW_OWING, session); fs->freed++) {
        if (fs__key_second(omap_iter_key(&it), &ino)) {
            answer(fs, session, ino);
        } else {
            omap_del(fs->map, omap_iter_key(&it));
        }
    }
}

uint64_t fs_next_debtor(const struct fs *fs, uint64_t after) { return fs__next_id(fs->map, ROW_OWING, after); }

/* The first session that owes and is not registered any more; 0: none. */
static uint64_t ended_debtor(const struct omap *map)
{
    struct key k;
    struct slice none;
    for (uint64_t s = 0; (s = fs__next_id(map, ROW_OWING, s));)
        if (!omap_get(map, fs__key_id(&k, ROW_MOUNT, s), &none)) return s;
    return 0;
}

void fs_sweep(struct fs *fs)
{
    struct key k;
    uint64_t ino, session;
    fs->freed = 0;
    fs__discard_sweep(fs);
    while (fs->freed < fs__step(fs) && fs_owed(fs, 0, 0, &ino, 1)) {
        omap_del(fs->map, fs__key_pair(&k, ROW_OWING, 0, ino));
        omap_del(fs->map, fs__key_pair(&k, ROW_OWED, ino, 0));
        if (!free_portion(fs, ino)) bury(fs, ino);
    }
    while (fs->freed < fs__step(fs) && (session = ended_debtor(fs->map)) != 0) answer_all(fs, session);
    fs__history_sweep(fs, fs__last_rights_recall);
    fs__pinned_sweep(fs);
    fs__account_sweep(fs);
    fs__marks_sweep(fs);
}

bool fs_sweeps_files(const struct fs *fs)
{
    uint64_t ino;
    return fs_owed(fs, 0, 0, &ino, 1) || fs__discard_pending(fs->map);
}

bool fs_unswept(const struct fs *fs)
{
    return fs_sweeps_files(fs) || ended_debtor(fs->map) || fs_snapshot_totals(fs).sweeping ||
           fs__pinned_sweeping(fs->map) || fs__account_unswept(fs) || fs_is_marking(fs);
}

void fs_session_add(struct fs *fs, uint64_t session)
{
    struct key k;
    check(session != 0);
    omap_put(fs->map, fs__key_id(&k, ROW_MOUNT, session), (struct slice){0});
}

void fs_session_confine(struct fs *fs, uint64_t session, uint64_t volume)
{
    struct key k;
    uint8_t row[VARINT_MAX];
    omap_put(fs->map, fs__key_id(&k, ROW_MOUNT, session), slice_of(row, (size_t)(varint_put(row, volume) - row)));
}

void fs_session_del(struct fs *fs, uint64_t session)
{
    struct key k;
    answer_all(fs, session);
    omap_del(fs->map, fs__key_id(&k, ROW_MOUNT, session));
}

void fs_release(struct fs *fs, const struct fs_ctx *ctx, uint64_t ino) { answer(fs, ctx->session, ino); }

uint32_t fs_owed(const struct fs *fs, uint64_t session, uint64_t after, uint64_t *inos, uint32_t max)
{
    struct omap_iter it;
    struct key k;
    uint32_t n = 0;
    bool ok = omap_seek(&it, fs->map, fs__key_pair(&k, ROW_OWING, session, after));
    for (; ok && n < max && fs__key_of(omap_iter_key(&it), ROW_OWING, session); ok = omap_next(&it)) {
        uint64_t ino;
        if (fs__key_second(omap_iter_key(&it), &ino) && ino > after) inos[n++] = ino;
    }
    return n;
}

static bool is_charged_to(const struct fs *fs, const struct inode *n, uint64_t account)
{
    const struct fs_payers payers = fs__payers_of_inode(fs->map, n);
    return account == n->volume || account == payers.ids[FS_PAYER_USER] || account == payers.ids[FS_PAYER_GROUP];
}

bool fs_session_holdings(const struct fs *fs, uint64_t session, uint64_t account, struct omap *seen, uint32_t *budget,
                         struct fs_amount *sum)
{
    struct omap_iter it;
    for (bool ok = fs__seek_rows(&it, fs->map, ROW_OWING, session); ok; ok = fs__next_row(&it, ROW_OWING, session)) {
        struct slice number = fs__key_tail(omap_iter_key(&it)), none;
        struct inode n;
        uint64_t ino;
        if (*budget == 0) return false;
        --*budget;
        if (!fs__key_second(omap_iter_key(&it), &ino) || omap_get(seen, number, &none)) continue;
        if (fs__inode_get(fs->map, ino, &n) || (account && !is_charged_to(fs, &n, account))) continue;
        omap_put(seen, number, (struct slice){0});
        sum->bytes += account > FS_DEFAULT_ACCOUNT ? fs__owned_amount(fs, &n).bytes : fs__charged_bytes(fs->map, &n);
        sum->files++;
    }
    return true;
}
