/* values.c - see values.h. */
#include "kv/store/data/values.h"

#include "kv/lock/rows.h"

bool kv__must_keep_inode(const struct fs *fs, const struct fs_attr *file)
{
    return file->nlink > 1 || kv__file_has_locks(fs->map, file->ino);
}

static bool must_keep_inode(const struct kv__store *st, struct slice key)
{
    struct fs_attr file;
    return fs_walk(&st->fs, key, &file) == 0 && kv__must_keep_inode(&st->fs, &file);
}

int kv__store_value(struct kv__store *st, const struct fs_ctx *ctx, const struct kv_step *step, struct fs_loc loc,
                    struct fs_attr *out)
{
    check(kv_stores_value(step->code));
    if (step->code == KV_APPEND) return fs_append(&st->fs, ctx, step->key, step->value, loc, out);
    if (step->code == KV_REPLACE) return fs_replace(&st->fs, ctx, step->key, step->value, loc, out);
    if (step->code == KV_SET && !must_keep_inode(st, step->key))
        return fs_supersede(&st->fs, ctx, step->key, step->value, loc, out);
    return fs_put(&st->fs, ctx, step->key, step->value, loc, out);
}
