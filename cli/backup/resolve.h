/* resolve.h - turns a path that was given to rm, and may no longer exist, into a path in the cluster.
 *
 * Symbolic links before the last component are followed, and ".." applies to their targets, as in the kernel. A link
 * that has been deleted too is taken from the newest snapshot that has it. */
#ifndef QFS_CLI_RESOLVE_H
#define QFS_CLI_RESOLVE_H

#include "cli/backup/catalog.h"
#include "admin/client/scope.h"

struct resolver {
    struct scope *scope;
    struct cli_client *client;
    struct backup_cmd *cmd;
    struct catalog_list *catalogs; /* the cluster's, and then those of the volumes that have been met */
};

/* Connects the command to the client, and loads the cluster's snapshots. Returns an exit code. The caller frees the
 * resolver in any case, before it closes the client. */
int resolver_open(struct resolver *r, struct scope *scope, struct cli_client *client, struct backup_cmd *cmd);
void resolver_free(struct resolver *r);
/* Finds the snapshots that can have a path of the cluster, as catalog_load_for() does. Returns an exit code. */
int resolver_catalog(const struct resolver *r, const char *path, const struct catalog **out);

/* Returns `given` as an absolute path of this machine, even if the current directory has been deleted. The caller frees
 * the result. */
char *resolve_absolute(const char *given);
/* Stores "/a/b" or "/". A path that leads into no mount of the cluster is a path in the cluster. Returns an exit code.
 */
int resolve_path(const struct resolver *r, const char *given, char out[PATH_MAX]);

/* Leaves `target` empty if the path is not a symbolic link. */
typedef void resolve_link_fn(const char *path, struct buf *target);
/* As resolve_path(), but it needs no cluster and stores a path of this machine. */
int resolve_local(const char *given, resolve_link_fn *reader, char out[PATH_MAX]);

#endif
