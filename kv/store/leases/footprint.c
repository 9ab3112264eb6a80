/* footprint.c - which inodes an operation uses. The store finds conflicting leases with it, and a mount decides with it
 * whether its cache can answer. */
#include "kv/store/entries/entries.h"

#include <fcntl.h>
#include <limits.h>
#include <sys/stat.h>

#include "kv/store/data/values.h"
#include "kv/store/snapshots/old_access.h"

#define STREAMED_RESERVATION_MAX ((uint64_t)1 * MIB)

struct walk {
    const struct fs *fs;
    kv_access_fn *visit;
    void *ctx;
};

static void use(const struct walk *w, uint64_t ino, enum kv_access access)
{
    if (ino && !fs_tag_of(ino)) w->visit(w->ctx, ino, access);
}

static void use_name(const struct walk *w, uint64_t dir, enum kv_access on_dir, struct slice name,
                     enum kv_access on_child)
{
    use(w, dir, on_dir);
    use(w, fs_child(w->fs, dir, name, NULL), on_child);
}

/* Follows a key as far as it exists. Returns its inode, or 0; *dir is the last directory that was searched. */
static uint64_t use_path(const struct walk *w, struct slice key, uint64_t *dir)
{
    *dir = FS_ROOT_INO;
    while (key.n && key.n <= FS_KEY_MAX) {
        const uint8_t *slash = memchr(key.p, '/', key.n);
        size_t length = slash ? (size_t)(slash - key.p) : key.n;
        uint32_t type;
        use(w, *dir, KV_ACCESS_READ);
        uint64_t child = fs_child(w->fs, *dir, slice_sub(key, 0, length), &type);
        if (!slash) return child;
        if (!S_ISDIR(type)) break;
        *dir = child;
        key = slice_sub(key, length + 1, key.n - length - 1);
    }
    return 0;
}

/* Whether the operation takes the name from this regular file, and leaves its contents alone. */
static bool displaces(const struct fs *fs, enum kv_code code, uint64_t file)
{
    struct fs_attr attr;
    if ((code != KV_DELETE && !kv_may_replace(code)) || fs_getattr(fs, file, &attr) || !S_ISREG(attr.mode))
        return false;
    return code != KV_SET || !kv__must_keep_inode(fs, &attr);
}

/* `steps` is the number of steps that run together. Any of them may help to empty a directory. */
static void use_key(const struct walk *w, enum kv_code code, struct slice key, unsigned steps)
{
    uint64_t dir;
    uint64_t file = use_path(w, key, &dir);
    use(w, file, code == KV_GET ? KV_ACCESS_READ : displaces(w->fs, code, file) ? KV_ACCESS_MOVE : KV_ACCESS_WRITE);
    if (code == KV_GET || (code != KV_DELETE && !kv_may_replace(code) && file)) return;
    use(w, dir, KV_ACCESS_WRITE);
    for (size_t depth = 0; code == KV_DELETE && depth < key.n; depth++) {
        uint64_t parent = fs_prunable(w->fs, dir, steps);
        if (!parent) break;
        use(w, dir, KV_ACCESS_MOVE);
        use(w, parent, KV_ACCESS_WRITE);
        dir = parent;
    }
}

static void use_transaction(const struct walk *w, struct slice request)
{
    struct kv_txn txn;
    if (kv_txn_decode(request, &txn)) return;
    for (unsigned i = 0; i < txn.nconds; i++) use_key(w, KV_GET, txn.conds[i].key, 0);
    for (unsigned branch = 0; branch < 2; branch++)
        for (unsigned i = 0; i < txn.nsteps[branch]; i++)
            use_key(w, txn.steps[branch][i].code, txn.steps[branch][i].key, txn.nsteps[branch]);
}

static void use_entry(const void *walk, enum kv_code code, struct slice path, bool alone)
{
    use_key(walk, code, path, alone ? 1 : UINT_MAX);
}

/* A resumed stream needs exclusive leases, which conflict with every other lease. */
static void use_conditions(const struct walk *w, struct slice conditions)
{
    struct kv_lease_condition condition;
    for (struct reader in = reader_of(conditions); kv_lease_condition_next(&in, &condition);)
        use(w, condition.ino, KV_ACCESS_MOVE);
}

static void use_present(void *walk, uint64_t ino, bool is_directory)
{
    use(walk, ino, is_directory ? KV_ACCESS_READ : KV_ACCESS_ATTR);
}

/* A mount's copy has no snapshots, so it finds nothing. */
static void use_heirs(struct walk w, const struct kv_op *op)
{
    struct fs_snapshot snapshot;
    struct fs_view view;
    if (!fs_snapshot_tagged(w.fs, op->ino, &snapshot)) return;
    struct fs_old_access access = kv__old_access(op, snapshot.id);
    access.visit = use_present;
    access.ctx = &w;
    fs_view_open(&view, w.fs, &snapshot, NULL);
    fs_find_withdrawal(w.fs, &(struct fs){.map = view.map, .extended = true, .view = true}, &access, &(uint64_t){0});
    fs_view_close(&view);
}

void kv_footprint(const struct fs *fs, const struct kv_op *op, kv_access_fn *visit, void *ctx)
{
    const struct walk *w = &(struct walk){fs, visit, ctx};
    const struct kv_op_info *info = kv__op_info(op->code);
    switch (info ? info->footprint : KV_FOOTPRINT_NONE) {
    case KV_FOOTPRINT_NONE:
    case KV_FOOTPRINT_VOLUME:
    case KV_FOOTPRINT_TREE:
        return;
    case KV_FOOTPRINT_ATTRS:
    case KV_FOOTPRINT_UNNAMED:
        return use(w, op->ino, KV_ACCESS_ATTR);
    case KV_FOOTPRINT_READS:
        return use(w, op->ino, KV_ACCESS_READ);
    case KV_FOOTPRINT_FINDS:
        return use_name(w, op->ino, KV_ACCESS_READ, op->name, KV_ACCESS_ATTR);
    case KV_FOOTPRINT_HEIRS:
        return use_heirs(*w, op);
    case KV_FOOTPRINT_RESUMES:
        return use_conditions(w, op->data);
    case KV_FOOTPRINT_KEY:
        return use_key(w, kv_effect_of(op), op->name, 1);
    case KV_FOOTPRINT_KEYS:
        return use_transaction(w, op->data);
    case KV_FOOTPRINT_ENTRIES:
        return kv__entries_paths(fs, op, use_entry, w);
    case KV_FOOTPRINT_WRITES:
    case KV_FOOTPRINT_MAKES:
        return use(w, op->ino, KV_ACCESS_WRITE);
    case KV_FOOTPRINT_RIGHTS:
        return use(w, op->ino, KV_ACCESS_RIGHTS);
    case KV_FOOTPRINT_SETS:
        return use(w, op->ino,
                   op->flags & (FS_SET_MODE | FS_SET_UID | FS_SET_GID) ? KV_ACCESS_RIGHTS : KV_ACCESS_WRITE);
    case KV_FOOTPRINT_COPIES:
    case KV_FOOTPRINT_LINKS:
        use(w, op->ino2, KV_ACCESS_WRITE);
        return use(w, op->ino, info->footprint == KV_FOOTPRINT_LINKS ? KV_ACCESS_WRITE : KV_ACCESS_READ);
    case KV_FOOTPRINT_OPENS:
        return use_name(w, op->ino, KV_ACCESS_WRITE, op->name, KV_ACCESS_ATTR);
    case KV_FOOTPRINT_TAKES:
        return use_name(w, op->ino, KV_ACCESS_WRITE, op->name, KV_ACCESS_MOVE);
    case KV_FOOTPRINT_MOVES:
        /* The loop check of a rename also reads the parent links of ancestors. No holder changes those locally. */
        use_name(w, op->ino, KV_ACCESS_WRITE, op->name, KV_ACCESS_MOVE);
        return use_name(w, op->ino2, KV_ACCESS_WRITE, op->name2, KV_ACCESS_MOVE);
    case KV_FOOTPRINT_DISPLACES:
        use_name(w, op->ino, KV_ACCESS_WRITE, op->name, KV_ACCESS_MOVE);
        return use(w, op->ino2, KV_ACCESS_MOVE);
    }
}

static bool is_directory(const struct fs *fs, uint64_t dir, struct slice name)
{
    uint32_t type;
    return fs_child(fs, dir, name, &type) && S_ISDIR(type);
}

bool kv_streamable(const struct fs *fs, const struct kv_op *op)
{
    struct fs_attr attr;
    switch (op->code) {
    case KV_LINK: /* Linking an O_TMPFILE depends on orphan references, which a holder does not have. */
        return fs_getattr(fs, op->ino, &attr) != 0 || attr.nlink > 0;
    case KV_MKNOD:
    case KV_CREATE:
    case KV_UNLINK:
    case KV_RMDIR:
    case KV_SETATTR:
    case KV_WRITE:
    case KV_REMOVEXATTR:
        return true;
    case KV_FALLOCATE: /* A holder has to check the level itself. */
        return (fs->partial || fs->level >= LEVEL_0_11) && !(op->flags & ~(uint32_t)FALLOC_FL_KEEP_SIZE) &&
               op->len <= STREAMED_RESERVATION_MAX;
    case KV_SETXATTR:
        return fs_xattr_bytes(fs, op->ino) + op->name.n + op->data.n <= KV_LEASE_XATTR_MAX;
    case KV_RENAME:
        if (op->flags & FS_RENAME_WHITEOUT) return false;
        return op->ino == op->ino2 || !(is_directory(fs, op->ino, op->name) || is_directory(fs, op->ino2, op->name2));
    default:
        return false;
    }
}

uint64_t kv_created(const struct kv_op *op, const struct kv_reply *reply)
{
    bool created = op->code == KV_MKNOD || op->code == KV_TMPFILE || (op->code == KV_CREATE && reply->off);
    return created ? reply->attr.ino : 0;
}
