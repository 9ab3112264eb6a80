/* new_files.h - the files that a write-back mount has just created in a directory that it shares with other clients.
 *
 * Such a creation is synchronous, but it asks for an exclusive lease on the file, so the writes that follow are local.
 * The file is *new* while that lease lasts and the mount does not change its name. Other clients need the lease to
 * rename or remove the file, so the mount knows that name without a lease on the directory.
 *
 * A client that reads each file at once would pay for a recall every time. The recalls of a directory's new files
 * therefore count as the losses of one lease, which decides whether a creation asks. */
#ifndef QFS_CACHE_NEW_FILES_H
#define QFS_CACHE_NEW_FILES_H

#include "base/contention.h"

struct cache_new_files {
    struct omap *inodes; /* by name; NULL while there are none */
    struct contention contention;
};

/* A directory that has never had a new file has NULL, which all these functions accept. */
void cache__new_files_add(struct cache_new_files **files, struct slice name, uint64_t ino);
void cache__new_files_remove(struct cache_new_files *files, struct slice name);
/* Returns the inode, or 0. */
uint64_t cache__new_files_find(const struct cache_new_files *files, struct slice name);
bool cache__new_files_wanted(const struct cache_new_files *files, uint64_t now);
void cache__new_files_saved_commit(struct cache_new_files *files);
void cache__new_files_recalled(struct cache_new_files *files, uint64_t now, uint64_t cost_ns);
uint64_t cache__new_files_bytes(const struct cache_new_files *files);
void cache__new_files_free(struct cache_new_files *files);

#endif
