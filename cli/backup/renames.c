/* renames.c - see renames.h. */
#include "cli/backup/renames.h"

#include <sys/stat.h>

#include "base/scoped.h"

struct difference {
    enum backup_difference kind;
    struct buf path;
    struct fs_attr attr;
    const struct difference *partner;
};

void renames_collect(void *list, enum backup_difference kind, struct slice path, const struct fs_attr *attr)
{
    struct difference d = {.kind = kind, .attr = *attr};
    put_bytes(&d.path, path);
    buf_append(list, &d, sizeof d);
}

/* A key is an inode number and a position, so the names of a file with several links pair up in their order. */
static void pair_up(struct difference *all, size_t count)
{
    struct omap *removed = omap_new();
    struct omap_iter it;
    uint8_t key[2 * sizeof(uint64_t)];
    for (size_t i = 0; i < count; i++) {
        store_be64(key, all[i].attr.ino);
        store_be64(key + sizeof(uint64_t), i);
        if (all[i].kind == BACKUP_REMOVED) omap_put(removed, slice_of(key, sizeof key), (struct slice){0});
    }
    for (size_t i = 0; i < count; i++) {
        store_be64(key, all[i].attr.ino);
        if (all[i].kind != BACKUP_ADDED || !omap_seek(&it, removed, slice_of(key, sizeof(uint64_t)))) continue;
        struct difference *old = &all[load_be64(omap_iter_key(&it).p + sizeof(uint64_t))];
        if (old->attr.ino != all[i].attr.ino) continue;
        all[i].partner = old;
        old->partner = &all[i];
        omap_del(removed, omap_iter_key(&it));
    }
    omap_free(removed);
}

/* Returns what follows the directory in a path below it, or else nothing. */
static struct slice below(const struct buf *dir, const struct buf *path)
{
    bool inside = path->n > dir->n && path->p[dir->n] == '/' && slice_eq(slice_of(path->p, dir->n), buf_slice(dir));
    return inside ? slice_of(path->p + dir->n, path->n - dir->n) : (struct slice){0};
}

/* `moved` is a stack with the u64 positions of the renamed directories above the last path. */
static bool moved_with_directory(struct buf *moved, const struct difference *all, const struct difference *d)
{
    for (; moved->n; moved->n -= sizeof(uint64_t)) {
        const struct difference *dir = &all[load_u64(moved->p + moved->n - sizeof(uint64_t))];
        struct slice rest = below(&dir->path, &d->path);
        if (rest.n) return slice_eq(rest, below(&dir->partner->path, &d->partner->path));
    }
    return false;
}

/* A rename itself changes the ctime. */
static bool has_changed(const struct fs_attr *a, const struct fs_attr *b, bool renamed)
{
    if (a->mode != b->mode || a->uid != b->uid || a->gid != b->gid) return true;
    return !S_ISDIR(a->mode) && (renamed ? a->mtime != b->mtime || a->size != b->size : a->ctime != b->ctime);
}

void renames_report(struct buf *list, backup_diff_fn *report, renames_fn *renamed, void *ctx)
{
    struct difference *all = (void *)list->p;
    size_t count = list->n / sizeof *all;
    SCOPED_BUF moved = {0};
    pair_up(all, count);
    for (size_t i = 0; i < count; i++) {
        const struct difference *d = &all[i];
        if (!d->partner) report(ctx, d->kind, buf_slice(&d->path), &d->attr);
        if (!d->partner || d->kind == BACKUP_REMOVED) continue;
        bool by_itself = !moved_with_directory(&moved, all, d);
        if (by_itself) renamed(ctx, buf_slice(&d->partner->path), buf_slice(&d->path), &d->attr);
        if (by_itself && S_ISDIR(d->attr.mode)) put_u64(&moved, i);
        if (has_changed(&d->partner->attr, &d->attr, by_itself))
            report(ctx, BACKUP_CHANGED, buf_slice(&d->path), &d->attr);
    }
    for (size_t i = 0; i < count; i++) buf_free(&all[i].path);
    buf_free(list);
}
