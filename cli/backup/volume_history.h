/* volume_history.h - `quorumfs volume rollback`, `clone` and `delete --recursive`. Each returns an exit code. */
#ifndef QFS_CLI_BACKUP_VOLUME_HISTORY_H
#define QFS_CLI_BACKUP_VOLUME_HISTORY_H

#include "admin/client/scope.h"
#include "admin/client/volumes.h"

struct history_request {
    struct volumes *volumes;
    struct scope *scope;
    const char *cluster, *given; /* the option -C and the first operand, as the user gave them */
    const char *path, *target;   /* in the cluster; only a clone has a target */
    const char *from;            /* the name of a snapshot; NULL for a clone of the present state */
    struct fs_amount limit;
    uint32_t limits_given; /* KV_VOLUME_BYTES, KV_VOLUME_FILES or both */
    bool absolute, dry_run, force, no_undo, no_verify, yes;
};

int volume_rollback(const struct history_request *request);
int volume_clone(const struct history_request *request);
/* Removes the unfinished clone of request->target. */
int volume_clone_discard(const struct history_request *request);
int volume_delete_recursively(const struct history_request *request);

#endif
