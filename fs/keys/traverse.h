/* traverse.h - visits files and directories in the order of their keys (list.c). */
#ifndef QFS_FS_TRAVERSE_H
#define QFS_FS_TRAVERSE_H

#include "fs/inode.h"

enum stop_kind {
    STOP_FILE,      /* a regular file within the range */
    STOP_NAME,      /* the name of a directory, which may lie before the range */
    STOP_DIRECTORY, /* the same with a slash, just before its entries; also each directory on the way to the range */
    STOP_PAUSE,     /* See FS_LIST_PASSED. */
};

struct stop {
    enum stop_kind kind;
    struct slice key;
    uint64_t ino;
    const struct inode *inode; /* of STOP_FILE and STOP_DIRECTORY */
    uint64_t named;            /* the highest such stamp on the path; in a volume, below its root */
};

/* The range is that of fs_list(). It ends when `visit` returns false. Returns 0 or an error.
 *
 * Unless `entries_at` is 0, the keys of entries start at that offset. Their spread components (entry_name.h) are then
 * joined, and everything but a regular file or a directory is a STOP_PAUSE. */
int fs__traverse(const struct fs *fs, struct slice prefix, struct slice from, size_t entries_at,
                 bool (*visit)(void *ctx, const struct stop *stop), void *ctx);

#endif
