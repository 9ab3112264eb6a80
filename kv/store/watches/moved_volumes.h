/* moved_volumes.h - finds the volumes to which a rename gives another path, and tells the history of events. */
#ifndef QFS_KV_STORE_MOVED_VOLUMES_H
#define QFS_KV_STORE_MOVED_VOLUMES_H

#include "kv/store/store.h"

/* Passes each volume at or below an entry, perhaps twice. It searches a small tree, or else all volumes. */
void kv__volumes_below(const struct fs *fs, uint64_t dir, struct slice name, void (*visit)(void *arg, uint64_t volume),
                       void *arg);
/* The entry is the new one. */
void kv__volumes_moved(struct kv__store *st, uint64_t dir, struct slice name);

#endif
