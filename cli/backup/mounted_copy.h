/* mounted_copy.h - copies what a file or tree lacks from .snapshots, with the caller's own permissions.
 *
 * A file gets its name when it is complete, and nothing is overwritten. A new directory is private and sticky until it
 * is complete, by which a repeated run recognizes it. Meanwhile, the top directory records the snapshot's name. */
#ifndef QFS_CLI_BACKUP_MOUNTED_COPY_H
#define QFS_CLI_BACKUP_MOUNTED_COPY_H

#include "cli/backup/mounted.h"

struct mounted_copy_result {
    uint64_t entries, kept;
    uint64_t denied;  /* entries that the user may not read or create */
    uint64_t adopted; /* restored entries that could not keep their owner or group */
};

/* Copies a version to the absolute path `target`, and prints each error. An entry that is denied does not stop it.
 * Returns -EEXIST, without a message, if the target is another file. */
int mounted_version_copy(const struct mounted_versions *all, const struct mounted_version *version, const char *target,
                         struct mounted_copy_result *result);
/* Returns whether a copy to this directory has been interrupted, and then stores the name of its snapshot. */
bool mounted_copy_unfinished(const char *dir, char snapshot[FS_NAME_MAX + 1]);

#endif
