/* leftovers.h - the parts of `pod purge` that concern no claim. A member's pod has no mount in which to delete files.
 */
#ifndef QFS_DAEMON_POD_LEFTOVERS_H
#define QFS_DAEMON_POD_LEFTOVERS_H

#include <stdbool.h>

/* Deletes the files and the volumes below a directory, such as "/a/b" or "" for the root, and returns an exit code. It
 * changes nothing unless each volume in or around it is unfinished because of a restore into exactly that directory.
 * If there is no such volume, it needs `force`. */
int leftovers_undo_restore(const char *directory, bool force);
/* Tells the user if snapshots of the cluster may keep the space of purged files. */
void leftovers_note_snapshots(void);

#endif
