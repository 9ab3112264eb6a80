/* disk_change.h - `quorumfs disk add`, `replace` and `remove`, which change the stores of this machine's running node.
 */
#ifndef QFS_SETUP_DISK_CHANGE_H
#define QFS_SETUP_DISK_CHANGE_H

#include "base/base.h"

struct disk_change {
    const char *dir;             /* NULL for the machine that systemd runs */
    const char *removed, *added; /* One may be NULL. They are equal for a new disk in the place of the old one. */
    bool force, dry_run, json;
};

/* Prints the result or the error, and returns an exit code. */
int disk_change_run(const struct disk_change *request);

#endif
