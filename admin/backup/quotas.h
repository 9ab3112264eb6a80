/* quotas.h - stores the settings of accounts (fs/accounts/account.h) in a backup, and restores them.
 *
 * Each is an attribute whose value is "GIVEN BYTES FILES RETAINED", as in struct fs_limits. A volume has its own on its
 * directory. Those of users and groups apply to the whole cluster, so only its root has them. */
#ifndef QFS_BACKUP_QUOTAS_H
#define QFS_BACKUP_QUOTAS_H

#include "admin/backup/archive/member.h"
#include "kv/proto/quota.h"

/* Appends all accounts with their use, in the format of kv_quota_next(). */
void backup__quotas_list(struct backup_cmd *cmd, struct buf *entries);
/* Returns whether the files in this directory are charged to users and groups. */
bool backup__quotas_apply(struct backup_cmd *cmd, uint64_t dir);
/* Returns whether the snapshot with this tag omits the volume, or for 0, whether the next scheduled one would. */
bool backup__quotas_unscheduled(struct backup_cmd *cmd, uint64_t volume, uint64_t tag);

/* Adds the current settings to a member of a scan, if it is the cluster's root or a volume. */
void backup__quotas_describe(struct backup_cmd *cmd, struct backup__member *member);
/* Appends the settings that a member has, in the format of kv_quota_next(). */
void backup__quotas_collect(const struct backup__member *member, struct buf *entries);
/* Returns the settings of the member's volume, which may include KV_UNSCHEDULED. */
struct fs_limits backup__quotas_of_volume(const struct backup__member *member);
/* Returns the schedule of the member's volume, which is all zero if it has none. */
struct kv_schedule backup__quotas_schedule(const struct backup__member *member);
/* Gives the collected users and groups their limits, unless they have some. If the restore was not `to_root`, it only
 * warns. */
void backup__quotas_restore(struct backup_cmd *cmd, struct slice entries, bool to_root);

#endif
