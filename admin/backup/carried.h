/* carried.h - carries the files of a volume through the increments that omit it.
 *
 * An increment from a scheduled snapshot says nothing about the files of such a volume, although those of 0.12.0 list
 * them as removed. The files therefore stay until a later archive has the whole volume or deletes it. Archives do not
 * identify their volumes, so a removed one is set aside if it may only have moved to an omitted path. */
#ifndef QFS_BACKUP_CARRIED_H
#define QFS_BACKUP_CARRIED_H

#include "admin/backup/archive/reader.h"
#include "admin/backup/volumes.h"

/* The caller sets `volumes`, zeroes the rest, and frees `omissions`. */
struct backup__carried {
    struct backup__volumes *volumes;
    struct buf omissions; /* u64 archive, u8 whether its base lacks the volume, and slice32 path */
    uint64_t last;        /* the id of the last archive that has been noted */
};

/* Takes each member of each archive. In a chain, all must have been noted before the first increment is applied. */
void backup__carried_note(struct backup__carried *carried, const struct backup__reader *reader);
/* Corrects the list of removals of the command's present increment. `top` is the target, and no change is in flight. */
void backup__carried_revise(struct backup__carried *carried, struct fs_attr top, struct buf *list);
/* Names the volumes that the last archive omits, and counts them in cmd->omitted. */
void backup__carried_report(const struct backup__carried *carried, struct fs_attr top);

#endif
