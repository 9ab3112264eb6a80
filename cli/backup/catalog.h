/* catalog.h - the list of a cluster's named snapshots, for the commands that use them. Functions that return an exit
 * code have printed the error. */
#ifndef QFS_CLI_CATALOG_H
#define QFS_CLI_CATALOG_H

#include "admin/backup/backup.h"
#include "cli/cli.h"

struct catalog {
    struct kv_snapshot_summary summary;
    struct fs_snapshot *snapshots; /* oldest first */
    size_t count;
    struct buf encoded; /* holds the names */
};

/* Loads the snapshots whose id is above `after`. The caller frees the catalog in any case. */
int catalog_load(struct catalog *catalog, struct cli_client *client, uint64_t timeout_ms, uint32_t after);
int catalog_find(const struct catalog *catalog, const char *name, const struct fs_snapshot **out);
/* The same, but on a standby the name `latest` means what it does in the mount. */
int catalog_resolve(const struct catalog *catalog, struct cli_client *client, uint64_t timeout_ms, const char *name,
                    const struct fs_snapshot **out);
/* Returns NULL if there is no such snapshot. */
const struct fs_snapshot *catalog_by_id(const struct catalog *catalog, uint32_t id);
void catalog_free(struct catalog *catalog);

/* Takes a manual snapshot; `name` may be empty. Returns 0 or an error, which catalog_create_failed() explains. */
int catalog_create(struct cli_client *client, uint64_t timeout_ms, const char *name, struct kv_reply *reply);
int catalog_create_failed(int err, const char *name);

/* Explains why a request about snapshots has failed. `action` completes "cannot". */
int catalog_failed(int err, const char *action);
/* Explains why a job has failed. */
int catalog_job_failed(const struct backup_job *job, const struct cli_client *client);
/* Makes SIGINT and SIGTERM end the job. */
void catalog_job_interruptible(struct backup_job *job);

#endif
