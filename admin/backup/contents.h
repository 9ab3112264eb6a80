/* contents.h - compares the contents of two regular files in the cluster. */
#ifndef QFS_BACKUP_CONTENTS_H
#define QFS_BACKUP_CONTENTS_H

#include "admin/backup/archive/member.h"

/* The members come from scans, and `tags` has the tag of each one's snapshot, or 0 for the current tree. Data that the
 * files share is not read. A file that cannot be read, or that has its holes elsewhere, counts as different. */
bool backup__same_contents(struct backup_cmd *cmd, const struct backup__member *a, const struct backup__member *b,
                           const uint64_t tags[2]);

#endif
