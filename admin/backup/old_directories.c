/* old_directories.c - see old_directories.h. */
#include "admin/backup/old_directories.h"

#include <stdlib.h>

#include "admin/backup/scan.h"

enum state { UNCLAIMED, IMPLIED, CLAIMED, REMOVED };

struct backup__old_directory {
    struct buf path; /* first, for by_path() */
    enum state state;
};

static int by_path(const void *a, const void *b) { return backup__compare_paths(a, b); }

/* Returns NULL if there is none, or if it has been removed. */
static struct backup__old_directory *find(const struct backup__old_directories *old, struct slice path)
{
    if (!old->count) return NULL;
    SCOPED_BUF key = {0};
    put_bytes(&key, path);
    struct backup__old_directory *dir = bsearch(&key, old->all, old->count, sizeof *old->all, by_path);
    return dir && dir->state != REMOVED ? dir : NULL;
}

static void drop(struct backup__old_directory *dir, backup__old_fn *remove, void *ctx)
{
    if (dir->state != UNCLAIMED) return;
    dir->state = REMOVED;
    remove(ctx, buf_slice(&dir->path));
}

void backup__old_want(struct backup__old_directories *old, struct slice path, bool is_directory)
{
    if (!old->wanted) old->wanted = omap_new();
    if (!is_directory) kv_path_last(&path);
    for (; path.n && !backup__paths_have(old->wanted, path); kv_path_last(&path)) backup__paths_add(old->wanted, path);
}

void backup__old_load(struct backup__old_directories *old, struct slice paths)
{
    check(!old->all);
    for (struct reader in = reader_of(paths); reader_left(&in); old->count++) get_slice32(&in);
    old->all = xcalloc(old->count + 1, sizeof *old->all);
    struct reader in = reader_of(paths);
    for (size_t i = 0; i < old->count; i++) put_bytes(&old->all[i].path, get_slice32(&in));
    qsort(old->all, old->count, sizeof *old->all, by_path);
}

void backup__old_remove_unwanted(struct backup__old_directories *old, backup__old_fn *remove, void *ctx)
{
    check(old->wanted);
    for (size_t i = old->count; i-- > 0;)
        if (!backup__paths_have(old->wanted, buf_slice(&old->all[i].path))) drop(&old->all[i], remove, ctx);
}

void backup__old_claim(struct backup__old_directories *old, struct slice path)
{
    struct backup__old_directory *dir = find(old, path);
    if (dir) dir->state = CLAIMED;
    for (kv_path_last(&path); old->count && path.n; kv_path_last(&path)) {
        dir = find(old, path);
        if (dir && dir->state != UNCLAIMED) return;
        if (dir) dir->state = IMPLIED;
    }
}

void backup__old_each_implied(const struct backup__old_directories *old, backup__old_fn *visit, void *ctx)
{
    for (size_t i = 0; i < old->count; i++)
        if (old->all[i].state == IMPLIED) visit(ctx, buf_slice(&old->all[i].path));
}

bool backup__old_release(struct backup__old_directories *old, struct slice path)
{
    struct backup__old_directory *dir = find(old, path);
    if (dir) dir->state = UNCLAIMED;
    return dir != NULL;
}

void backup__old_remove(struct backup__old_directories *old, struct slice path, backup__old_fn *remove, void *ctx)
{
    struct backup__old_directory *first = path.n ? find(old, path) : old->all, *end = first;
    if (!first) return;
    while (end < old->all + old->count && kv_path_contains(path, buf_slice(&end->path))) end++;
    while (end > first) drop(--end, remove, ctx);
}

void backup__old_free(struct backup__old_directories *old)
{
    for (size_t i = 0; i < old->count; i++) buf_free(&old->all[i].path);
    free(old->all);
    omap_free(old->wanted);
}
