/* volumes.h - recreates the volumes of a backup.
 *
 * A volume gets its limits when the restore has succeeded, because its files may exceed them: a limit can be lowered,
 * and an increment can raise it. A target that is a volume already keeps its settings, and gets those that it lacks.
 *
 * The restore holds each volume that it creates, and leaves it unfinished unless it succeeds. It does the same with the
 * volume that is its target, and with an exclusive one around that. A shared one around it is only marked as
 * unfinished, because holding it would make the writes of all its other users fail. */
#ifndef QFS_BACKUP_VOLUMES_H
#define QFS_BACKUP_VOLUMES_H

#include "admin/backup/archive/member.h"
#include "admin/hold/hold.h"

struct backup__volumes {
    struct backup_cmd *cmd;
    struct buf *target; /* the path of the restore's top directory */
    struct omap *found; /* the hash of a member's path to what is known about its volume */
    struct holds *holds;
    struct backup__destination *destination;
    uint64_t around;   /* the volume that existed before, if the restore has marked it */
    bool was_finished; /* before the restore */
};

bool backup__member_has_parity(const struct backup__member *member); /* It is the root of a parity volume. */

/* Call this first, also if the command has failed. */
void backup__volumes_open(struct backup__volumes *volumes);
/* Makes the command fail if the restore would lose the member's volume or its settings (volume_fit.h). */
void backup__volumes_admit(struct backup__volumes *volumes, const struct backup__member *member);
/* Call it before the first change. */
void backup__volumes_begin(struct backup__volumes *volumes);
/* Makes the directory `ino` a volume, or notes new limits for one. The member is a volume, no change is in flight, and
 * a directory that is not yet a volume must still be empty. */
void backup__volumes_restore(struct backup__volumes *volumes, const struct backup__member *member, uint64_t ino);
/* Returns whether a directory above the current `path` is a volume that snapshots leave out. */
bool backup__volumes_exclude(struct backup_cmd *cmd, struct slice path);
/* Whether the restore has made a volume at the member's path that cannot be changed into what the member is. */
bool backup__volumes_outdated(const struct backup__volumes *volumes, const struct backup__member *member);
/* Forgets a directory that is no longer a volume. Returns whether the restore had made it one. */
bool backup__volumes_forget(struct backup__volumes *volumes, struct slice path);
/* Returns whether the archives have a volume at this path, even if the restore could not make it one. */
bool backup__volumes_have(const struct backup__volumes *volumes, struct slice path);
/* Notes that such a volume has been renamed. */
void backup__volumes_move(struct backup__volumes *volumes, struct slice from, struct slice to);
/* Returns the absolute path of a member. The caller frees it. */
struct buf backup__volumes_path(const struct backup__volumes *volumes, struct slice path);
/* Sets the limits, and ends the holds. No change may be in flight. */
void backup__volumes_finish(struct backup__volumes *volumes);

#endif
