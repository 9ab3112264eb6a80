/* alias.h - finds the volume of a confined identity after a directory above it has been renamed. From LEVEL_0_4.
 *
 * A certificate names its volume by key. The store remembers which volume a key has named. That memory counts only
 * while no volume has the key, and while the remembered one has the same name in the same directory. Moving the volume
 * itself therefore still withdraws it from new sessions.
 *
 *   key                        value
 *   v | u64 hash of the key    u64 volume, u64 its directory, the key */
#ifndef QFS_KV_STORE_ALIAS_H
#define QFS_KV_STORE_ALIAS_H

#include "fs/fs.h"

/* Returns the volume that an identity with this key is confined to, or 0. */
uint64_t kv__alias_find(const struct fs *fs, struct slice key);
/* Remembers the volume's current key. */
void kv__alias_add(struct fs *fs, uint64_t volume);
/* Forgets the keys of a deleted volume. */
void kv__alias_remove(struct fs *fs, uint64_t volume);

#endif
