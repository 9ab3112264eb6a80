/* leftovers.h - records what a failed restore has left in a volume, so that its undo need not save that.
 *
 * The record is a checksum of the tree at the end of the volume's advice, which is all that a full cluster can store.
 * A restore that is killed or interrupted leaves none. backup_has_only_leftovers() compares it. */
#ifndef QFS_BACKUP_LEFTOVERS_H
#define QFS_BACKUP_LEFTOVERS_H

#include "admin/backup/cmd.h"
#include "admin/hold/hold.h"

/* The command has failed, and still holds the volume at `key`. Nothing reports a failure of this call. */
void backup__leftovers_record(const struct backup_cmd *failed, struct holds *holds, uint64_t volume, struct buf *key);

#endif
