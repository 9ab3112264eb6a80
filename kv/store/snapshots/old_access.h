/* old_access.h - the arguments of KV_WITHDRAWN. */
#ifndef QFS_KV_STORE_OLD_ACCESS_H
#define QFS_KV_STORE_OLD_ACCESS_H

#include <sys/stat.h>

#include "fs/snapshots/withdrawn.h"
#include "kv/proto/ops.h"

static inline struct fs_old_access kv__old_access(const struct kv_op *op, uint32_t snapshot)
{
    return (struct fs_old_access){.ino = fs_untagged(op->ino),
                                  .snapshot = snapshot,
                                  .root = op->ino2,
                                  .rights = op->mode & S_IRWXO,
                                  .process = op->data,
                                  .entries = op->name};
}

#endif
