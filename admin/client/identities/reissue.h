/* reissue.h - replaces identities that are not valid now, on a machine that holds their CA.
 *
 * Such an identity has expired, or was issued while the clock was wrong. It cannot connect to be renewed. The new
 * certificate has the same origin, so a revocation still covers it. */
#ifndef QFS_CLUSTER_REISSUE_H
#define QFS_CLUSTER_REISSUE_H

#include "admin/client/cluster.h"

/* These report to `trace`, or to stderr if that is NULL. They leave alone a file that is valid or from another CA. */
void reissue_file(const char *path, const char *ca, const struct trace *trace);
/* Handles the *.pem files in the directory of the CA. */
void reissue_directory(const char *ca, const struct trace *trace);
/* Handles a file only if `init` or `join` has set up the directory that holds it. */
void reissue_machine_file(const char *path);

#endif
