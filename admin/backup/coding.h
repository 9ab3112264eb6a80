/* coding.h - lets a restore use the space that parity frees. `df` counts free space in copies, but a cluster that fills
 * up codes data of any age. */
#ifndef QFS_BACKUP_CODING_H
#define QFS_BACKUP_CODING_H

#include "admin/backup/cmd.h"

/* The least that is written between two calls of backup__await_coding(). */
#define BACKUP_CODING_STEP ((uint64_t)8 * MIB)

/* Precedes the restore of a volume with parity; see kv_op_parity_by_default(). */
void backup__offer_parity(struct backup_cmd *cmd);
/* Estimates what parity can add to the free space, for a restore into `dir` that has `marked` bytes in parity volumes.
 */
uint64_t backup__coding_gain(struct backup_cmd *cmd, uint64_t dir, uint64_t marked);
/* Waits while the cluster is nearly full and coding advances. Returns the bytes to write before the next call. */
uint64_t backup__await_coding(struct backup_cmd *cmd);

#endif
