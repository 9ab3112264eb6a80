/* adoption_row.c - the functions of adoption.h that the lower parts of fs/ call. They need only the rows. */
#include "fs/accounts/adoption_row.h"

#include "fs/accounts/adoption.h"
#include "fs/inode.h"

/* A survey begins with its root. */
uint64_t fs_adoption_root(const struct fs *fs)
{
    struct key k;
    struct slice row;
    if (fs->level < LEVEL_0_15 || !omap_get(fs->map, fs__adoption_key(&k), &row)) return 0;
    struct reader in = reader_of(row);
    get_u8(&in);
    return get_u64(&in);
}

bool fs__adoption_has_missed(const struct fs *fs, const struct inode *n, uint64_t volume)
{
    struct key k;
    struct slice row;
    return n->linkable && !n->volume && omap_get(fs->map, fs__adoption_border_key(&k, volume), &row) &&
           row.n == sizeof n->a.ino && n->a.ino < load_u64(row.p);
}

void fs__adoption_forget_volume(struct fs *fs, uint64_t volume)
{
    struct key k;
    if (fs->level >= LEVEL_0_15) omap_del(fs->map, fs__adoption_border_key(&k, volume));
}
