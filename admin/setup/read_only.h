/* read_only.h - lets a member give up a data directory that can be neither moved nor deleted, because its filesystem
 * has become read-only. Nothing here changes that directory. */
#ifndef QFS_SETUP_READ_ONLY_H
#define QFS_SETUP_READ_ONLY_H

#include "admin/client/host/machine.h"

/* Returns true if the filesystem refuses every write to this data directory. */
bool read_only_data(const char *dir);
/* Refuses to switch from m->data to `path` unless that holds a complete copy, or is empty and the other members can
 * rebuild the node with all of its data. `is_copy` says whether `path` holds data. It prints its error, and returns an
 * exit code. */
int read_only_check_switch(const struct machine *m, const char *path, bool is_copy);

#endif
