/* drafts.h - keeps the hidden copies of an unfinished clone or undelete out of backups.
 *
 * An increment still lists the removals in a draft, because a base from release 0.14.0 or earlier has it. */
#ifndef QFS_BACKUP_DRAFTS_H
#define QFS_BACKUP_DRAFTS_H

#include "admin/backup/scan.h"

/* As backup__scan_next(), but it skips the drafts below the top, with their contents. */
bool backup__drafts_skip(struct backup__scan *scan);
/* Returns the start of a path up to its first directory with the name of a draft. It is empty if there is none. */
struct slice backup__drafts_around(struct slice path, bool is_directory);

#endif
