/* purge.h - deletes the contents of a directory in the cluster. It uses inode numbers, so a symbolic link or a local
 * mount cannot lead it out of the tree. */
#ifndef QFS_DAEMON_VOLUME_PURGE_H
#define QFS_DAEMON_VOLUME_PURGE_H

#include "admin/client/volumes.h"

/* Returns 0 if the directory is empty, -EAGAIN if it has been deleting for `limit_ms`, or an error. */
int purge_directory(struct volumes *v, uint64_t directory, uint64_t limit_ms);

#endif
