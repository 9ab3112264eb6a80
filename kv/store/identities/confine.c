/* confine.c - see confine.h.
 *
 * Keys stay absolute on the wire; a confined client adds its volume's path, and the nodes check it. */
#include "kv/store/identities/confine.h"

#include "base/scoped.h"
#include "kv/lock/rows.h"
#include "kv/pid_lock.h"
#include "kv/proto/unscheduled.h"
#include "kv/store/identities/alias.h"
#include "kv/store/leases/interrupted.h"
#include "kv/store/snapshots/named.h"
#include "kv/store/snapshots/volume_snapshots.h"
#include "kv/store/store.h"

#define OVERDRAFT_MAX (2 * KV_LEASE_CREDIT)

/* ---- sessions ---- */

static void save(struct kv__store *st, const struct kv__confinement *c)
{
    struct buf row = {0};
    put_u64(&row, c->volume);
    put_u64(&row, c->overdraft);
    put_bytes(&row, c->key);
    omap_put(st->map, ROW_KEY(ROW_CONFINEMENT, c->session), buf_slice(&row));
    buf_free(&row);
}

bool kv__confinement_load(const struct kv__store *st, uint64_t session, struct kv__confinement *out)
{
    struct slice row;
    if (!omap_get(st->map, ROW_KEY(ROW_CONFINEMENT, session), &row)) return false;
    struct reader in = reader_of(row);
    out->session = session;
    out->volume = get_u64(&in);
    out->overdraft = get_u64(&in);
    out->key = get_bytes(&in, reader_left(&in));
    if (!out->volume) out->volume = kv__alias_find(&st->fs, out->key);
    return true;
}

void kv__confinement_add(struct kv__store *st, uint64_t session, bool mount, struct slice key)
{
    const struct kv__confinement c = {.session = session, .volume = kv__alias_find(&st->fs, key), .key = key};
    save(st, &c);
    if (c.volume) kv__alias_add(&st->fs, c.volume);
    if (mount && c.volume) fs_session_confine(&st->fs, session, c.volume);
}

void kv__confinement_delete(struct kv__store *st, uint64_t session)
{
    omap_del(st->map, ROW_KEY(ROW_CONFINEMENT, session));
}

bool kv__confinement_overdraw(struct kv__store *st, uint64_t session, uint64_t bytes)
{
    struct kv__confinement c;
    if (!kv__confinement_load(st, session, &c) || (!bytes && !c.overdraft)) return true;
    c.overdraft = bytes ? c.overdraft + bytes : 0;
    save(st, &c);
    return c.overdraft <= OVERDRAFT_MAX;
}

/* ---- inodes ---- */

struct check {
    const struct kv__store *st;
    const struct fs *fs;
    const struct kv__confinement *c;
    bool escapes;
};

static int check_in_tree(const struct check *k, const struct fs *tree, uint64_t ino)
{
    struct fs_attr attr;
    uint64_t volume = fs_volume_of(tree, ino);
    if (volume == k->c->volume || (tree->view && fs_volume_owns(k->fs, k->c->volume, volume))) return 0;
    return fs_getattr(tree, ino, &attr) == -ENOENT ? -ENOENT : -EACCES;
}

static int check_inode(const struct check *k, uint64_t ino)
{
    struct fs_snapshot snapshot;
    struct fs_view view;
    if (!fs_tag_of(ino) || fs_tag_of(ino) == FS_TAG_LIST) return check_in_tree(k, k->fs, fs_untagged(ino));
    if (!fs_snapshot_tagged(k->fs, ino, &snapshot)) return -ESTALE;
    fs_view_open(&view, k->fs, &snapshot, NULL);
    int err = check_in_tree(k, &(struct fs){.map = view.map, .view = true}, fs_untagged(ino));
    fs_view_close(&view);
    return err;
}

static void note_escape(void *ctx, uint64_t ino, enum kv_access access)
{
    struct check *k = ctx;
    k->escapes |= check_inode(k, ino) == -EACCES;
}

/* The footprint adds the inodes that names lead to, which matters for "..". A missing inode must not hide a foreign
 * one, because LEASE_WAIT goes on after any error but EACCES. */
static int check_footprint(struct check *k, const struct kv_op *op)
{
    int err = check_inode(k, op->ino);
    if (!err && kv__op_info(op->code)->args & A_INO2) err = check_inode(k, op->ino2);
    kv_footprint(k->fs, op, note_escape, k);
    return k->escapes ? -EACCES : err;
}

/* A client reaches its volume from the root, so it may see the attributes of the directories on that path. */
static int check_on_path(const struct check *k, uint64_t ino, uint64_t target)
{
    int err = check_inode(k, ino);
    if (err != -EACCES || fs_tag_of(ino)) return err;
    for (uint64_t dir = k->c->volume; dir; dir = fs_child(k->fs, dir, slice_str(".."), NULL)) {
        if (dir == target) return 0;
        if (dir == FS_ROOT_INO) break;
    }
    return -EACCES;
}

/* A file can be freed while the session still has a lock on it. */
static int check_lock(const struct check *k, uint64_t ino)
{
    uint64_t next = ino - 1;
    bool holds = kv__lock_next_file(k->st->map, LOCK_ROW_FILE, k->c->session, &next) && next == ino;
    return holds ? 0 : check_inode(k, k->st->level >= LEVEL_0_13 ? kv_locked_file(ino) : ino);
}

/* ---- keys ---- */

bool kv__key_within(struct slice root, struct slice key)
{
    if (key.n <= root.n || memcmp(key.p, root.p, root.n) != 0 || key.p[root.n] != '/') return false;
    return !memmem(key.p, key.n, "/../", strlen("/../"));
}

static bool txn_within(struct slice root, struct slice request)
{
    struct kv_txn txn;
    bool within = kv_txn_decode(request, &txn) == 0;
    for (unsigned i = 0; within && i < txn.nconds; i++) within = kv__key_within(root, txn.conds[i].key);
    for (unsigned branch = 0; branch < 2; branch++)
        for (unsigned i = 0; within && i < txn.nsteps[branch]; i++)
            within = kv__key_within(root, txn.steps[branch][i].key);
    return within;
}

static int check_keys(const struct check *k, const struct kv_op *op)
{
    SCOPED_BUF root = {0};
    struct fs_attr past;
    bool within =
        fs_volume_key(k->fs, k->c->volume, &root) == 0 &&
        (op->code == KV_TXN ? txn_within(buf_slice(&root), op->data) : kv__key_within(buf_slice(&root), op->name));
    if (!within) return -EACCES;
    /* A key below the volume can lead into a snapshot in which the file was not in the volume. */
    return op->code == KV_GET && kv__named_walk(k->st, op->name, &past) == 0 && check_inode(k, past.ino) ? -ENOENT : 0;
}

/* ---- leases ---- */

static int check_stream(struct check *k, const struct kv_op *op)
{
    struct kv__interrupted stream;
    if (kv__interrupted_load(k->st->map, op->off, &stream) && stream.volume != k->c->volume) return -EACCES;
    kv_footprint(k->fs, op, note_escape, k);
    return k->escapes ? -EACCES : 0;
}

/* Waiting recalls the leases that the awaited change conflicts with. */
static int check_wait(const struct check *k, const struct kv_op *op)
{
    struct kv_op awaited;
    if (kv_op_decode(op->data, &awaited) || !kv_is_change(awaited.code)) return -EACCES;
    if (awaited.code == KV_SNAPSHOT_OPEN) return -EACCES; /* It would concern all volumes. */
    return kv__confine(k->st, k->c, &awaited) == -EACCES ? -EACCES : 0;
}

/* ---- backups ---- */

/* A snapshot may be older than the volume, or have another one in its place. It then simply lacks the caller's path. */
static int check_named_scan(const struct check *k, const struct fs *past, const struct kv_op *op)
{
    struct fs_volume own = {0};
    struct fs_attr start;
    struct buf root = {0};
    fs_volume_get(k->fs, k->c->volume, &own);
    if (op->data.n) {
        bool within = kv__scan_within(past, op, k->c->volume);
        return within || (own.predecessor && kv__scan_within(past, op, own.predecessor)) ? 0 : -EACCES;
    }
    bool found = kv__named_locate(k->fs, past, op, &start) == 0;
    if (found ? check_in_tree(k, past, start.ino) == 0 : kv__scan_within(past, op, k->c->volume)) return 0;
    bool is_own = fs_volume_key(k->fs, k->c->volume, &root) == 0 &&
                  (slice_eq(buf_slice(&root), op->name) || kv__key_within(buf_slice(&root), op->name));
    buf_free(&root);
    return is_own ? -ENOENT : -EACCES;
}

static int check_tree(const struct check *k, const struct fs *tree, const struct kv_op *op)
{
    struct kv_file_range range;
    int err = 0;
    if (op->code == KV_SNAPSHOT_SCAN && tree->view) return check_named_scan(k, tree, op);
    if (op->code == KV_SNAPSHOT_SCAN) return kv__scan_within(tree, op, k->c->volume) ? 0 : -EACCES;
    for (struct reader in = reader_of(op->data); !err && kv_file_range_next(&in, &range);)
        err = check_in_tree(k, tree, range.ino);
    return err;
}

static int check_backup(const struct check *k, const struct kv_op *op)
{
    struct fs_snapshot snapshot;
    struct fs_view view;
    struct fs pinned;
    if (!(op->off & KV_SNAPSHOT_NAMED)) {
        int err = kv__pins_find(k->st, op->off, &pinned);
        return err ? err : check_tree(k, &pinned, op);
    }
    if (!kv__named_scanned(k->fs, op, &snapshot)) return -ESTALE;
    fs_view_open(&view, k->fs, &snapshot, NULL);
    int err = check_tree(k, &(struct fs){.map = view.map, .view = true}, op);
    fs_view_close(&view);
    return err;
}

/* A diff reveals what two scans of the same directory would. */
static int check_diff(const struct check *k, const struct kv_op *op)
{
    int err = check_backup(k, &(struct kv_op){.code = KV_SNAPSHOT_SCAN, .off = op->off, .name = op->name});
    return err ? err : check_backup(k, &(struct kv_op){.code = KV_SNAPSHOT_SCAN, .off = op->off2, .name = op->name});
}

/* ---- the rules ---- */

bool kv__confinable(enum kv_code code) { return kv__op_info(code)->confined != KV_CONFINED_DENIED; }

int kv__confine(const struct kv__store *st, const struct kv__confinement *c, const struct kv_op *op)
{
    struct check k = {.st = st, .fs = &st->fs, .c = c};
    struct fs_volume volume;
    const enum kv_confined rule = kv__op_info(op->code)->confined;
    if (!c->volume && rule != KV_CONFINED_SESSION && rule != KV_CONFINED_OWN) return -EACCES;
    switch (rule) {
    case KV_CONFINED_DENIED:
        break;
    case KV_CONFINED_SESSION:
    case KV_CONFINED_ALLOWED:
        return 0;
    case KV_CONFINED_OWN:
        return c->session && op->off == c->session ? 0 : op->code == KV_LOCK_POLL ? QE_SESSION : -EACCES;
    case KV_CONFINED_INODE:
        return check_inode(&k, op->ino);
    case KV_CONFINED_FOOTPRINT:
        return check_footprint(&k, op);
    case KV_CONFINED_ON_PATH:
        return check_on_path(&k, op->ino, op->code == KV_LOOKUP ? fs_child(k.fs, op->ino, op->name, NULL) : op->ino);
    case KV_CONFINED_LOCK:
        return check_lock(&k, op->ino);
    case KV_CONFINED_KEYS:
        return check_keys(&k, op);
    case KV_CONFINED_ENTRIES:
        return fs_volume_at(k.fs, op->name) == c->volume ? 0 : -EACCES;
    case KV_CONFINED_STREAM:
        return check_stream(&k, op);
    case KV_CONFINED_WAIT:
        return check_wait(&k, op);
    case KV_CONFINED_BACKUP:
        return op->code == KV_SNAPSHOT_DIFF ? check_diff(&k, op) : check_backup(&k, op);
    case KV_CONFINED_OWN_SNAPSHOTS:
        return kv__volume_snapshots_subject(k.fs, op) == c->volume ? 0 : -EACCES;
    case KV_CONFINED_OWN_VOLUME:
        if (!(op->flags & KV_VOLUME_ONLY_ONE)) return -EACCES;
        if (op->flags & KV_VOLUME_UNSCHEDULED) return fs_untagged(op->ino) + 1 == c->volume ? 0 : -EACCES;
        return fs_volume_next(k.fs, op->ino, &volume) && volume.id == c->volume ? 0 : -EACCES;
    }
    return -EACCES;
}
