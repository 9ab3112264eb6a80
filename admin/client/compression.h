/* compression.h - changes and describes a cluster's setting for compression. */
#ifndef QFS_CLIENT_COMPRESSION_H
#define QFS_CLIENT_COMPRESSION_H

#include "admin/client/cluster.h"

/* Prints its errors, and returns an exit code. */
int compression_set(const struct cluster *cluster, bool on, uint64_t timeout_ms);
/* The same for the option --compression of a command that has started the cluster in this directory. */
int compression_enable(const char *command, const char *dir);
/* Returns whether the setting is on or has left compressed data. */
bool compression_is_used(const struct status *leader);
/* Prints the setting, the bytes of files and the bytes stored as one line. */
void compression_print(FILE *to, const struct status *leader);

#endif
