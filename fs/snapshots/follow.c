/* follow.c - finds a current directory in a snapshot, across renames and restores. See snapshot.h. */
#include "fs/dirent.h"

static int step_down(const struct fs *fs, struct slice name, struct fs_attr *at)
{
    return fs__is_dot(name) || fs__is_dotdot(name) ? -EINVAL : fs_lookup(fs, at->ino, name, at);
}

int fs_walk_from(const struct fs *fs, uint64_t dir, struct slice path, struct fs_attr *out)
{
    int err = path.n > FS_KEY_MAX ? -ENAMETOOLONG : fs_getattr(fs, dir, out);
    while (!err && path.n) err = step_down(fs, fs__take_name(&path), out);
    return err;
}

int fs_follow(const struct fs *fs, const struct fs *past, struct slice key, struct fs_attr *out)
{
    struct fs_attr at = {.ino = FS_ROOT_INO}, old;
    uint64_t anchor = FS_ROOT_INO, deepest = FS_ROOT_INO;
    struct slice below = key;
    if (key.n > FS_KEY_MAX) return -ENAMETOOLONG;
    for (struct slice rest = key; rest.n && step_down(fs, fs__take_name(&rest), &at) == 0 && S_ISDIR(at.mode);) {
        deepest = at.ino;
        if (fs_getattr(past, at.ino, &old)) continue;
        anchor = at.ino;
        below = rest;
    }
    int err = fs_walk_from(past, anchor, below, out);
    uint64_t volume = fs_volume_of(fs, deepest);
    return err || !volume || fs_volume_owns(fs, volume, fs_volume_of(past, out->ino)) ? err : -ENOENT;
}

bool fs_follow_directory(const struct fs *fs, const struct fs *past, uint64_t dir, struct fs_attr *out)
{
    struct buf key = {0};
    int err = fs_getattr(past, dir, out);
    if (err == -ENOENT) {
        err = fs_volume_key(fs, dir, &key);
        if (!err) err = fs_follow(fs, past, buf_slice(&key), out);
    }
    buf_free(&key);
    return !err && S_ISDIR(out->mode);
}
