/* new_files.c - see new_files.h. */
#include "cache/new_files.h"

#include <stdlib.h>

void cache__new_files_add(struct cache_new_files **files, struct slice name, uint64_t ino)
{
    check(ino && name.n);
    if (!*files) *files = xcalloc(1, sizeof **files);
    if (!(*files)->inodes) (*files)->inodes = omap_new();
    omap_put((*files)->inodes, name, slice_of(&ino, sizeof ino));
}

void cache__new_files_remove(struct cache_new_files *files, struct slice name)
{
    if (!cache__new_files_find(files, name)) return;
    omap_del(files->inodes, name);
    if (omap_count(files->inodes)) return;
    omap_free(files->inodes);
    files->inodes = NULL;
}

uint64_t cache__new_files_find(const struct cache_new_files *files, struct slice name)
{
    struct slice ino;
    if (!files || !files->inodes || name.n == 0 || name.n > OMAP_KEY_MAX) return 0;
    return omap_get(files->inodes, name, &ino) ? load_u64(ino.p) : 0;
}

bool cache__new_files_wanted(const struct cache_new_files *files, uint64_t now)
{
    return !files || contention_may_ask(&files->contention, now);
}

void cache__new_files_saved_commit(struct cache_new_files *files)
{
    if (files) contention_saved(&files->contention, CONTENTION_COMMIT);
}

/* One listing recalls many files, which counts as one loss. */
void cache__new_files_recalled(struct cache_new_files *files, uint64_t now, uint64_t cost_ns)
{
    if (files && cache__new_files_wanted(files, now)) contention_lost(&files->contention, now, cost_ns);
}

uint64_t cache__new_files_bytes(const struct cache_new_files *files)
{
    return files ? sizeof *files + (files->inodes ? omap_bytes(files->inodes) : 0) : 0;
}

void cache__new_files_free(struct cache_new_files *files)
{
    if (files) omap_free(files->inodes);
    free(files);
}
