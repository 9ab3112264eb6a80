/* moved_volumes.c - see moved_volumes.h. */
#include "kv/store/watches/moved_volumes.h"

#include <sys/stat.h>

#include "fs/keys/reach.h"

struct search {
    const struct fs *fs;
    void (*visit)(void *arg, uint64_t volume);
    void *arg;
};

static void visit_if_volume(void *search, uint64_t ino)
{
    const struct search *s = search;
    if (fs_volume_get(s->fs, ino, &(struct fs_volume){0})) s->visit(s->arg, ino);
}

/* Returns false if the tree is too large. */
static bool search_tree(struct search s, uint64_t dir, struct slice name)
{
    struct buf path = {0};
    const bool has_path = fs_path(s.fs, dir, name, &path) == 0;
    put_u8(&path, '/');
    const struct fs_reach tree = {
        .prefix = buf_slice(&path), .budget = FS_SMALL_TREE, .visit = visit_if_volume, .ctx = &s};
    const bool is_complete = has_path && fs_reach(s.fs, tree);
    buf_free(&path);
    return is_complete;
}

static bool is_at_or_below(const struct fs *fs, uint64_t dir, uint64_t top)
{
    while (dir && dir != top && dir != FS_ROOT_INO) dir = fs_child(fs, dir, slice_str(".."), NULL);
    return dir == top;
}

/* A directory with two links has no subdirectory. */
void kv__volumes_below(const struct fs *fs, uint64_t dir, struct slice name, void (*visit)(void *arg, uint64_t volume),
                       void *arg)
{
    struct fs_attr moved;
    struct fs_volume v;
    if (!fs_volume_next(fs, 0, &v) || fs_lookup(fs, dir, name, &moved) || !S_ISDIR(moved.mode)) return;
    const uint64_t volume = fs_volume_of(fs, moved.ino);
    if (volume == moved.ino) visit(arg, volume);
    if (volume || moved.nlink == 2 || search_tree((struct search){fs, visit, arg}, dir, name)) return;
    for (v.id = 0; fs_volume_next(fs, v.id, &v);)
        if (is_at_or_below(fs, v.id, moved.ino)) visit(arg, v.id);
}

static void place(void *store, uint64_t volume)
{
    struct kv__store *st = store;
    kv__history_place(&st->local.history, volume);
}

void kv__volumes_moved(struct kv__store *st, uint64_t dir, struct slice name)
{
    kv__volumes_below(&st->fs, dir, name, place, st);
}
