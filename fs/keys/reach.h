/* reach.h (public) - finds the inodes on which a listing of keys depends. */
#ifndef QFS_FS_REACH_H
#define QFS_FS_REACH_H

#include "fs/fs.h"

#define FS_SMALL_TREE 256U /* a budget that costs about as much as a few ordinary operations */

struct fs_reach {
    struct slice prefix, from; /* as for fs_list() */
    struct slice before;       /* The listing ends before this key, unless it is empty. */
    uint64_t keys;             /* Unless it is 0, the listing ends with so many keys, or where fs_list() pauses. */
    bool with_ancestors;       /* The directories above the prefix count too. */
    uint64_t budget;           /* the inodes that the search may visit */
    void (*visit)(void *ctx, uint64_t ino);
    void *ctx;
};

/* Visits each regular file of the listing and each directory that it reads. Returns false if it has visited only some,
 * because the budget is used up or a row is damaged. */
bool fs_reach(const struct fs *fs, struct fs_reach reach);

#endif
