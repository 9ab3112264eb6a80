/* payers.c - which accounts a change may charge. See kv/proto/quota.h. */
#include "kv/proto/quota.h"

#include <sys/stat.h>

#include "kv/proto/tight.h"

struct search {
    const struct fs *fs;
    const struct kv_op *op;
    kv_payer_fn *visit;
    void *ctx;
};

static struct fs_payers payers_at(const struct search *s, const struct fs_attr *at)
{
    const struct kv_op *op = s->op;
    uint64_t volume = fs_volume_of(s->fs, at->ino);
    if (op->code == KV_CREATE || op->code == KV_MKNOD || op->code == KV_TMPFILE)
        return fs_payers_of(s->fs, volume, op->uid, at->mode & S_ISGID ? at->gid : op->gid);
    if (op->code != KV_SETATTR) return fs_payers_of(s->fs, volume, at->uid, at->gid);
    struct fs_payers payers = fs_payers_of(s->fs, volume, op->uid, op->gid);
    payers.ids[FS_PAYER_VOLUME] = 0;
    if (!(op->flags & FS_SET_UID) || op->uid == at->uid) payers.ids[FS_PAYER_USER] = 0;
    if (!(op->flags & FS_SET_GID) || op->gid == at->gid) payers.ids[FS_PAYER_GROUP] = 0;
    return payers;
}

static void report(const struct search *s, struct fs_payers payers, uint64_t ino)
{
    for (unsigned i = 0; i < FS_PAYERS; i++)
        if (payers.ids[i]) s->visit(s->ctx, payers.ids[i], ino);
}

/* A further name is charged to its directory, and before LEVEL_0_8 to its file. A partial copy does not know which. */
static bool grows(const struct search *s, uint64_t ino, enum kv_access access)
{
    struct fs_attr file;
    if (s->op->code != KV_LINK) return access >= KV_ACCESS_WRITE || s->op->code == KV_TMPFILE;
    if (fs_getattr(s->fs, s->op->ino, &file)) return false;
    if (s->fs->partial) return true;
    return ino == (file.nlink && fs_accounting(s->fs).names_by_directory ? s->op->ino2 : s->op->ino);
}

static void visit_inode(void *ctx, uint64_t ino, enum kv_access access)
{
    const struct search *s = ctx;
    struct fs_attr attr;
    if (!grows(s, ino, access) || fs_getattr(s->fs, ino, &attr)) return;
    report(s, payers_at(s, &attr), ino);
}

void kv_payers(const struct fs *fs, const struct kv_op *op, kv_payer_fn *visit, void *ctx)
{
    if (kv__op_info(op->code)->space != KV_SPACE_NEVER)
        kv_footprint(fs, op, visit_inode, &(struct search){fs, op, visit, ctx});
}

static bool helps_to_clean_up(const struct kv_op *op, const struct fs_attr *at)
{
    if (op->code == KV_SETFLAGS) return (at->flags & ~op->flags & FS_FLAGS_PROTECTING) != 0;
    if (op->code == KV_SETATTR && op->flags & FS_SET_SIZE) return op->len < at->size;
    if (op->code != KV_SETATTR || !(op->flags & FS_SET_MODE) || !S_ISDIR(at->mode)) return false;
    return op->mode & ~at->mode & S_IRWXU && !(at->mode & ~op->mode & S_IRWXU);
}

static void report_owners(const struct search *s, uint64_t ino)
{
    struct fs_attr attr;
    if (!ino || fs_getattr(s->fs, ino, &attr) || helps_to_clean_up(s->op, &attr)) return;
    report(s, fs_payers_of(s->fs, fs_volume_of(s->fs, ino), attr.uid, attr.gid), ino);
}

void kv_retainers(const struct fs *fs, const struct kv_op *op, kv_payer_fn *visit, void *ctx)
{
    const struct search s = {fs, op, visit, ctx};
    if (op->code == KV_SETATTR || op->code == KV_SETFLAGS) report_owners(&s, op->ino);
    if (op->code != KV_RENAME) return;
    report_owners(&s, fs_child(fs, op->ino, op->name, NULL));
    if (op->flags & FS_RENAME_EXCHANGE) report_owners(&s, fs_child(fs, op->ino2, op->name2, NULL));
}
