/* entry_name.h (public) - the names of *entries*, which are the keys of one volume as the HTTP API shows them.
 *
 * The path of an entry's file is normally its key. There are two exceptions, because a key may also be the prefix of
 * other keys, and may end with a slash: while `a` is a directory, the key `a` is the file `a/.quorumfs-value`, and the
 * key `a/` is always the file `a/.quorumfs-folder`. Keys and paths are relative to the root of the volume.
 *
 * From LEVEL_0_9, a component that exceeds a file name is *spread*: each full name is a directory, and the next name
 * continues it after FS_ENTRY_MORE. The path of a prefix is therefore a prefix of the paths of its keys. */
#ifndef QFS_FS_ENTRY_NAME_H
#define QFS_FS_ENTRY_NAME_H

#include "base/base.h"

#define FS_ENTRY_RESERVED ".quorumfs-"
#define FS_ENTRY_VALUE    FS_ENTRY_RESERVED "value"
#define FS_ENTRY_FOLDER   FS_ENTRY_RESERVED "folder"
#define FS_ENTRY_MORE     FS_ENTRY_RESERVED "more-"
/* This leaves room for the path of the volume and for the names above. */
#define FS_ENTRY_KEY_MAX 3072U

/* Returns NULL for a valid key, and otherwise what is wrong with it, as in "the key is empty". */
const char *fs_entry_key_fault(struct slice key);
/* Returns whether a component of the key has to be spread. */
bool fs_entry_key_is_long(struct slice key);
/* Appends a key or prefix with its long components spread. */
void fs_entry_key_spread(struct slice key, struct buf *path);
/* Sets `key` to the key of the file with this path. Returns false if the file has no key. */
bool fs_entry_key_of(struct slice path, struct buf *key);

#endif
