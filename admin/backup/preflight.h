/* preflight.h - checks that the archives of a restore are intact, are in order and can fit, before it writes. */
#ifndef QFS_BACKUP_PREFLIGHT_H
#define QFS_BACKUP_PREFLIGHT_H

#include "admin/backup/demand.h"

/* `dir` is the target, or the nearest directory above it that exists. If all is well, this also restores the setting
 * for compression, on which the size depends. The observer sees all members. It returns false and does nothing if the
 * only input is a stream. */
bool backup__preflight(struct backup_cmd *cmd, const struct backup_input *inputs, size_t count, uint64_t dir,
                       bool is_cluster_empty, struct backup__observer *observer);
/* Waits until the free space has stopped growing after a deletion, or holds all data of the archives. */
void backup__await_freed(struct backup_cmd *cmd, uint64_t dir);
/* The command describes inputs[at], and `previous_id` the input before it. Returns cmd->err. */
int backup__check_order(struct backup_cmd *cmd, const struct backup_input *inputs, size_t at, uint64_t previous_id);

#endif
