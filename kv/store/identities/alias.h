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

#include "kv/kv.h"

/* The client still looks its volume up along the key. Where that leaves the tree, it gets placeholder directories,
 * whose inode number is this plus the depth. */
#define KV_ALIAS_PLACEHOLDER (UINT64_C(1) << 62 | FS_TAG_LIST)

static inline bool kv__is_placeholder(uint64_t ino) { return (ino & KV_ALIAS_PLACEHOLDER) == KV_ALIAS_PLACEHOLDER; }

/* Returns the volume that an identity with this key is confined to, or 0. */
uint64_t kv__alias_find(const struct fs *fs, struct slice key);
/* Returns whether a LOOKUP that has been denied is a step along `key`. It then turns it into a lookup of "." in the
 * next placeholder, or in the volume. */
bool kv__alias_redirect(const struct fs *fs, struct slice key, uint64_t volume, struct kv_op *lookup);
/* Remembers the volume's current key. */
void kv__alias_add(struct fs *fs, uint64_t volume);
/* Forgets the keys of a deleted volume. */
void kv__alias_remove(struct fs *fs, uint64_t volume);

#endif
