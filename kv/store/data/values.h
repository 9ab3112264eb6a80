/* values.h - stores the value of a key, for single operations and for the steps of transactions. */
#ifndef QFS_KV_STORE_VALUES_H
#define QFS_KV_STORE_VALUES_H

#include "kv/store/store.h"

/* Executes a step for which kv_stores_value() holds. `loc` is where the log has its value.
 *
 * A SET makes a new file, so that a program which reads the old one in several calls gets one value. It overwrites a
 * file that has a lock, because the next program would otherwise lock another file and not wait. It also overwrites
 * one with several names, which must keep showing the same contents. */
int kv__store_value(struct kv__store *st, const struct fs_ctx *ctx, const struct kv_step *step, struct fs_loc loc,
                    struct fs_attr *out);
/* Whether a SET overwrites this file. */
bool kv__must_keep_inode(const struct fs *fs, const struct fs_attr *file);

#endif
