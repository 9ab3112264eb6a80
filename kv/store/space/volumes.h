/* volumes.h - the operations on volumes, and the rule that keeps write-back within their limits. */
#ifndef QFS_KV_STORE_VOLUMES_H
#define QFS_KV_STORE_VOLUMES_H

#include "kv/store/query.h"

/* Executes an operation that creates, changes or deletes a volume, or that changes the settings of an account. */
int kv__volumes_exec(struct kv__store *st, const struct fs_ctx *ctx, const struct kv_op *op, struct kv_reply *reply);
int kv__volumes_list(const struct kv__store *st, const struct kv_op *op, struct kv__result *res);
/* Replaces the cluster's numbers by those of the inode's volume, if it is in one. */
void kv__volume_statfs(const struct fs *fs, uint64_t ino, struct kv_statfs *numbers);
/* These return whether any snapshots, or the next scheduled ones, include the inode. */
bool kv__has_snapshots(const struct fs *fs, uint64_t ino);
bool kv__has_scheduled_snapshots(const struct fs *fs, uint64_t ino);

/* A streamed change is never refused, so a volume has no exclusive leases while the uncommitted changes of one holder
 * could exceed a limit. Returns whether that is the case. */
bool kv__volume_nearly_full(const struct fs *fs, uint64_t id);
/* Whether every mount may write back in the volume. */
bool kv__volume_writes_back(const struct fs *fs, uint64_t id);

#endif
