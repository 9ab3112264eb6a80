/* catalog.h - the list of a cluster's named snapshots, for the commands that use them. Functions that return an exit
 * code have printed the error. */
#ifndef QFS_CLI_CATALOG_H
#define QFS_CLI_CATALOG_H

#include "admin/backup/backup.h"
#include "admin/client/scope.h"
#include "admin/client/volume_snapshots.h"
#include "cli/cli.h"

struct catalog {
    struct kv_snapshot_summary summary;
    struct fs_snapshot *snapshots; /* oldest first; their names follow in the same allocation */
    size_t count;
    struct volume_snapshots of_volume; /* see catalog_load_for() */
    struct buf rivals;                 /* the u32 ids of the cluster's snapshots that are rivals of the volume's */
    struct scope *scope;               /* The caller may set it after loading, for paths of snapshots in mounts. */
};

/* Loads the snapshots whose id is above `after`. The caller frees the catalog in any case. */
int catalog_load(struct catalog *catalog, struct cli_client *client, uint64_t timeout_ms, uint32_t after);
/* Loads the snapshots that can have a path such as "/a/b", which need not exist: those of the cluster, and those of the
 * volume on that path. */
int catalog_load_for(struct catalog *catalog, struct cli_client *client, uint64_t timeout_ms, const char *path);
/* Takes a name, or the path of a snapshot in .snapshots. It refuses the name of rivals (kv/proto/volume_snapshots.h).
 */
int catalog_find(const struct catalog *catalog, const char *name, const struct fs_snapshot **out);
/* Finds the snapshot `name` in the .snapshots through which a path of the cluster leads. */
int catalog_find_at(const struct catalog *catalog, const char *path, const char *name, const struct fs_snapshot **out);
/* Returns the shortest text for which catalog_find() gives this snapshot. The caller frees it. */
char *catalog_name(const struct catalog *catalog, const struct fs_snapshot *snapshot);
/* As catalog_find(), but on a standby the name `latest` means what it does in the mount. */
int catalog_resolve(const struct catalog *catalog, struct cli_client *client, uint64_t timeout_ms, const char *name,
                    const struct fs_snapshot **out);
/* Returns NULL if there is no such snapshot. */
const struct fs_snapshot *catalog_by_id(const struct catalog *catalog, uint32_t id);
void catalog_free(struct catalog *catalog);

/* Takes a manual snapshot of a volume, or of the cluster if `volume` is 0; `name` may be empty. Returns 0 or an error.
 */
int catalog_create_in(struct cli_client *client, uint64_t timeout_ms, uint64_t volume, const char *name,
                      struct kv_reply *reply);
int catalog_create_in_failed(int err, uint64_t volume, const char *name);
/* Describes the snapshot that a new one would become the rival of. Returns 0, -EEXIST if there is one, or an error. */
int catalog_check_name(struct cli_client *client, uint64_t timeout_ms, uint64_t volume, const char *name,
                       struct buf *rival);
/* Deletes a snapshot of the cluster or of a volume. Returns 0 or an error. */
int catalog_delete(struct cli_client *client, uint64_t timeout_ms, const struct fs_snapshot *snapshot);

/* Explains why a request about snapshots has failed. `action` completes "cannot". */
int catalog_failed(int err, const char *action);
int catalog_failed_in(int err, uint64_t volume, const char *action);
/* Explains why a command has failed. */
int catalog_cmd_failed(const struct backup_cmd *cmd, const struct cli_client *client);
/* Makes SIGINT and SIGTERM end the command. */
void catalog_cmd_interruptible(struct backup_cmd *cmd);

#endif
