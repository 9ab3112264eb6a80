/* scope.h - turns the paths that a user gives into paths in the cluster.
 *
 * A command's scope is a cluster and the directory that its keys and paths start from. That is the root, the PATH of
 * -C CLUSTER:/PATH, or the directory of the sub-directory mount in which the command runs. A path of this machine that
 * leads into a mount of the same cluster means that location. Functions that return an exit code have printed the
 * error. */
#ifndef QFS_CLUSTER_SCOPE_H
#define QFS_CLUSTER_SCOPE_H

#include "admin/client/cluster.h"
#include "admin/client/host/mount_table.h"
#include "kv/path.h"

#define SCOPE_ELSEWHERE (-1)

struct scope {
    struct cluster cluster;
    char root[PATH_MAX]; /* "/a/b", or "" for the whole cluster */
    bool for_mounting; /* A standby's snapshot is /NAME, because the path of a mount cannot lead through .snapshots. */
    /* The rest is private. */
    struct cli_client *client;
    uint64_t timeout_ms;
    struct mount_entry home; /* the mount that may determine the root; its point is "" if there is none */
    char volume[PATH_MAX];   /* where the volume of a confined identity is now, or "" */
    bool home_named;         /* by a path argument, rather than by the current directory */
    struct {
        char point[PATH_MAX], path[PATH_MAX];
        char snapshot[sizeof "/" KV_SNAPSHOTS_NAME "/" + FS_NAME_MAX]; /* for the mount of one: "/.snapshots/NAME" */
    } last; /* the last mount point that was looked up, and its path in the cluster */
};

/* Like cluster_parse(). Without `spec`, a mount that contains `path` (which may be NULL) selects the cluster. */
int scope_parse(struct scope *s, const char *command, const char *spec, const char *path);
/* Determines the root. This and the later calls may ask the cluster through `client`. */
int scope_open(struct scope *s, struct cli_client *client, uint64_t timeout_ms);
/* Translates a path of this machine. Returns 0, an exit code, or SCOPE_ELSEWHERE if it is in no mount of the cluster.
 */
int scope_locate(struct scope *s, const char *local, char out[PATH_MAX]);
/* Translates an argument that names a directory of the cluster; NULL means the scope's root. `exists` says whether the
 * command expects to find the directory. */
int scope_directory(struct scope *s, const char *given, bool exists, char out[PATH_MAX]);
/* The same for a command that deletes or replaces something there. It refuses every name that leads into a mount, and
 * also names something else in the cluster. */
int scope_target(struct scope *s, const char *given, char out[PATH_MAX]);

/* The remaining functions take paths in the cluster. The root of the cluster, of the scope and of the mount that was
 * located last has a directory .snapshots, and so has a volume with snapshots, unless a real entry has that name. */

/* Returns 0 or a negative error, and prints nothing. It follows no symbolic link. */
int scope_look_up(struct scope *s, const char *path, uint64_t *ino);
/* The reverse for a directory. For one of a snapshot, it gives the path that the directory had then. */
int scope_path_of(struct scope *s, uint64_t ino, char out[PATH_MAX]);
/* On a standby, turns /NAME/REST and /latest/REST into /.snapshots/NAME/REST. scope_locate() does that itself. */
int scope_follow_standby(struct scope *s, char path[PATH_MAX]);
/* Splits DIR/.snapshots/NAME/REST into NAME and DIR/REST. For any other path, `name` gets "" and `out` the path. */
int scope_split_snapshot(struct scope *s, const char *path, char name[FS_NAME_MAX + 1], char out[PATH_MAX]);
/* Fails if creating the path would hide that directory. */
int scope_refuse_snapshots(struct scope *s, const char *path);

/* Calls `visit` for the entries of a directory until it returns true. Returns 1 if it did, 0 if not, or an error. */
typedef bool scope_entry_fn(void *ctx, struct slice name, const struct fs_attr *attr);
int scope_find_entry(struct cli_client *client, uint64_t timeout_ms, uint64_t dir, scope_entry_fn *visit, void *ctx);

#endif
