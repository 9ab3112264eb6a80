/* changes.c - which keys an operation has changed.
 *
 * Operations by inode change all keys of the file (its hard links), and so do those by key where there are several;
 * those by directory and name change one key; a rename of a directory all keys below it, of which there may be too
 * many to tell: then history is cut at this entry, and whoever watches has to list again. Objects that are no regular
 * files are no keys; what is not below the root (an open file without a name) or too deep for a key has none.
 *
 * Damaged rows cannot stop an operation that has been executed: the keys they hide are left out, and history is cut,
 * too. */
#include "kv/store/watches/changes.h"

#include <sys/stat.h>

#include "fs/keys/entry.h"
#include "kv/store/watches/moved_volumes.h"

/* ---- by directory and name ---- */

static void told(struct kv__store *st, int err)
{
    if (err && err != -ENAMETOOLONG) kv__history_cut(&st->local.history);
}

static void name_changed(struct kv__store *st, enum kv_event_type type, uint64_t dir, struct slice name,
                         const struct fs_attr *attr)
{
    struct buf key = {0};
    int err = fs_path(&st->fs, dir, name, &key);
    if (!err) kv__history_add(&st->local.history, type, buf_slice(&key), attr);
    told(st, err);
    buf_free(&key);
}

/* ---- by inode ---- */

struct putting {
    struct kv__store *st;
    const struct fs_attr *attr;
    uint32_t left;
};

static bool put_key(void *ctx, struct slice key)
{
    struct putting *p = ctx;
    if (p->left-- == 0) {
        kv__history_cut(&p->st->local.history);
        return false;
    }
    kv__history_add(&p->st->local.history, KV_EVENT_PUT, key, p->attr);
    return true;
}

static void file_changed(struct kv__store *st, uint64_t ino, const struct fs_attr *attr)
{
    struct putting p = {st, attr, KV_CHANGES_MAX};
    if (attr->nlink > KV_CHANGES_MAX) kv__history_cut(&st->local.history);
    if (st->local.history.cut) return;
    told(st, fs_keys(&st->fs, ino, put_key, &p));
}

/* The label of an entry is the only attribute that has events. */
static void attribute_changed(struct kv__store *st, uint64_t ino, struct slice name)
{
    struct fs_attr attr;
    if (st->level < LEVEL_0_8 || !slice_eq(name, slice_str(FS_ENTRY_XATTR)) || !fs_volume_of(&st->fs, ino)) return;
    if (fs_getattr(&st->fs, ino, &attr) == 0 && S_ISREG(attr.mode)) file_changed(st, ino, &attr);
}

/* ---- by key: which may be one of several of its file ---- */

void kv__changes_key(struct kv__store *st, enum kv_event_type type, struct slice key, const struct fs_attr *attr)
{
    if (type == KV_EVENT_PUT && attr->nlink > 1) file_changed(st, attr->ino, attr);
    else kv__history_add(&st->local.history, type, key, attr);
}

/* ---- renames: all keys at a place ---- */

/* Calls emit for the key there, or for all keys below. */
static int keys_at(const struct kv__store *st, uint64_t dir, struct slice name, const struct fs_attr *attr,
                   bool (*emit)(void *ctx, struct slice key, const struct fs_attr *attr), void *ctx)
{
    struct buf path = {0};
    int err = S_ISREG(attr->mode) || S_ISDIR(attr->mode) ? fs_path(&st->fs, dir, name, &path) : -ENAMETOOLONG;
    if (!err && S_ISREG(attr->mode)) {
        emit(ctx, buf_slice(&path), attr);
    } else if (!err) {
        put_u8(&path, '/');
        err = fs_list(&st->fs, buf_slice(&path), (struct slice){0}, emit, ctx);
    }
    buf_free(&path);
    return err == -ENAMETOOLONG ? 0 : err;
}

static bool remember_key(void *ctx, struct slice key, const struct fs_attr *attr)
{
    struct kv__before *b = ctx;
    if (!attr || b->n++ == KV_CHANGES_MAX) b->too_many = true;
    else put_slice16(&b->keys, key);
    return !b->too_many;
}

static void before_rename(const struct kv__store *st, const struct kv_op *op, struct kv__before *b)
{
    struct fs_attr source, target;
    if (fs_lookup(&st->fs, op->ino, op->name, &source)) return;
    bool replaces = fs_lookup(&st->fs, op->ino2, op->name2, &target) == 0;
    b->same = replaces && source.ino == target.ino;
    if (b->same) return;
    int err = keys_at(st, op->ino, op->name, &source, remember_key, b);
    if (!err && replaces) err = keys_at(st, op->ino2, op->name2, &target, remember_key, b);
    if (err) b->too_many = true;
}

static bool put_listed(void *ctx, struct slice key, const struct fs_attr *attr)
{
    struct putting *all = ctx, now = {.st = all->st, .attr = attr, .left = attr ? all->left : 0};
    bool more = put_key(&now, key);
    all->left = now.left;
    return more;
}

static void keys_appear(struct kv__store *st, uint64_t dir, struct slice name, struct putting *p)
{
    struct fs_attr attr;
    int err = fs_lookup(&st->fs, dir, name, &attr);
    if (!err) err = keys_at(st, dir, name, &attr, put_listed, p);
    told(st, err);
}

static void after_rename(struct kv__store *st, const struct kv_op *op, const struct kv__before *b)
{
    struct reader r = reader_of(buf_slice(&b->keys));
    struct putting p = {.st = st, .left = 2 * KV_CHANGES_MAX};
    if (b->same) return;
    kv__volumes_moved(st, op->ino2, op->name2);
    if (op->flags & FS_RENAME_EXCHANGE) kv__volumes_moved(st, op->ino, op->name);
    if (b->too_many) {
        kv__history_cut(&st->local.history);
        return;
    }
    while (reader_left(&r)) {
        struct slice key = get_slice16(&r);
        struct fs_attr attr;
        bool there = fs_walk(&st->fs, key, &attr) == 0 && S_ISREG(attr.mode);
        if (!there) kv__history_add(&st->local.history, KV_EVENT_DELETE, key, NULL);
    }
    keys_appear(st, op->ino2, op->name2, &p);
    if (op->flags & FS_RENAME_EXCHANGE) keys_appear(st, op->ino, op->name, &p);
}

/* ---- every operation ---- */

void kv__changes_before(const struct kv__store *st, const struct kv_op *op, struct kv__before *b)
{
    struct fs_attr attr = {0};
    *b = (struct kv__before){0};
    const enum kv_events events = kv__op_info(op->code)->events;
    if (op->code == KV_VOLUME_DELETE) b->volume = fs_child(&st->fs, op->ino, op->name, NULL);
    else if (events == KV_EVENTS_REMOVES) b->file = fs_lookup(&st->fs, op->ino, op->name, &attr) == 0 && S_ISREG(attr.mode);
    if (events == KV_EVENTS_MOVES) before_rename(st, op, b);
    if (events == KV_EVENTS_WRITES && op->code != KV_WRITE) fs_getattr(&st->fs, op->ino, &attr);
    if (op->code == KV_APPEND) b->file = op->data.n == 0 && fs_walk(&st->fs, op->name, &attr) == 0;
    b->version = attr.version;
}

void kv__changes_after(struct kv__store *st, const struct kv_op *op, const struct kv_reply *r, struct kv__before *b)
{
    const struct fs_attr *attr = &r->attr;
    switch (kv__op_info(op->code)->events) {
    case KV_EVENTS_MAKES:
        if (op->code == KV_VOLUME_CREATE || op->code == KV_VOLUME_CREATE_WITH) kv__history_place(&st->local.history, attr->ino);
        if (S_ISREG(attr->mode)) name_changed(st, KV_EVENT_PUT, op->ino, op->name, attr);
        break;
    case KV_EVENTS_OPENS:
        if (r->off) name_changed(st, KV_EVENT_PUT, op->ino, op->name, attr);
        break;
    case KV_EVENTS_LINKS:
        if (S_ISREG(attr->mode)) name_changed(st, KV_EVENT_PUT, op->ino2, op->name, attr);
        break;
    case KV_EVENTS_REMOVES:
        if (op->code == KV_VOLUME_DELETE) kv__history_unplace(&st->local.history, b->volume);
        if (b->file) name_changed(st, KV_EVENT_DELETE, op->ino, op->name, NULL);
        break;
    case KV_EVENTS_MOVES: after_rename(st, op, b); break;
    case KV_EVENTS_SETS:
        if (op->flags & FS_SET_SIZE) file_changed(st, op->ino, attr);
        break;
    case KV_EVENTS_WRITES:
        if (op->code == KV_WRITE ? op->data.n > 0 : attr->version != b->version) file_changed(st, op->ino, attr);
        break;
    case KV_EVENTS_COPIES:
        if (r->off) file_changed(st, op->ino2, attr);
        break;
    case KV_EVENTS_ATTRIBUTES: attribute_changed(st, op->ino, op->name); break;
    case KV_EVENTS_KEY:
        if (op->code == KV_DELETE) kv__changes_key(st, KV_EVENT_DELETE, op->name, NULL);
        else if (!b->file || attr->version != b->version) kv__changes_key(st, KV_EVENT_PUT, op->name, attr);
        break;
    case KV_EVENTS_KEYS:
    case KV_EVENTS_OWN:
    case KV_EVENTS_NONE: break;
    }
}
