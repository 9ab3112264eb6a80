/* files.h - util/file.h for commands. Each function prints its error and returns an exit code. */
#ifndef QFS_CLUSTER_FILES_H
#define QFS_CLUSTER_FILES_H

#include "admin/client/cluster.h"

/* The caller frees the text, also after a failure. A missing file counts as empty. */
int files_read(const char *path, char **text);
/* Replaces the file atomically. The mode applies only to a new file. */
int files_write(const char *path, struct slice contents, mode_t mode);
/* A missing file is not an error. */
int files_remove(const char *path);
/* Also creates missing parents. An existing directory is not an error. Root's umask does not apply, because the
 * user of the service and those of a mount must be able to pass through the parents. */
int files_make_directory(const char *path, mode_t mode);

#endif
