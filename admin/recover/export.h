/* export.h - `backup --from-survivor`: checks the directories of stopped nodes and archives their tree. It only reads
 * them. Functions that return an exit code have printed the error. */
#ifndef QFS_RECOVER_EXPORT_H
#define QFS_RECOVER_EXPORT_H

#include "admin/backup/backup.h"
#include "raft/raft.h"

struct export_request {
    const char *dirs[RAFT_PEERS_MAX], *stores[LOG_STORES_MAX];
    size_t ndirs, nstores;
    const char *path, *snapshot; /* Both may be NULL. */
    const char *file;            /* the archive, which must be in none of the directories */
    bool newest, quiet;
};

/* These two take a struct export_request. They return NULL, or what the option needs instead of `path`. */
const char *export_add_survivor(void *request, const char *path);
const char *export_add_store(void *request, const char *path);

struct exporter;

/* Loads and checks the tree, and gives the command its loop and its source. The caller closes *out in any case. */
int export_open(const struct export_request *request, struct backup_cmd *cmd, struct exporter **out);
/* As backup_create(), but it names every damaged file even if the command does not skip them. */
int export_write(struct exporter *e, int fd, bool compress);
/* Reports the outcome of the command, and returns the command's exit code. */
int export_conclude(struct exporter *e);
/* Returns whether the command checks one directory of a cluster with parity. It then calls export_check_share(), which
 * returns an exit code, instead of writing an archive. */
bool export_is_share(const struct exporter *e, const char *file);
int export_check_share(struct exporter *e);
void export_close(struct exporter *e);

#endif
