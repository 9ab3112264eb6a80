/* volume_snapshots.h - takes, finds, deletes and schedules the snapshots of a volume. A volume is named by the inode
 * number of its root. Functions return 0 or a negative error, and print nothing. */
#ifndef QFS_CLUSTER_VOLUME_SNAPSHOTS_H
#define QFS_CLUSTER_VOLUME_SNAPSHOTS_H

#include "admin/client/cluster.h"
#include "kv/proto/volume_snapshots.h"

struct volume_snapshots {
    struct kv_volume_history history;
    struct fs_snapshot *all; /* history.count of them, oldest first */
    struct buf reply;        /* holds the names */
};

/* Loads the snapshots of a volume. If `volume` is 0, it is the one that has or would have the path, such as "/a/b". If
 * there is none, the result is empty and history.volume is 0. The caller frees the result in any case. */
int volume_snapshots_fetch(struct cli_client *client, uint64_t timeout_ms, uint64_t volume, const char *path,
                           struct volume_snapshots *out);
/* Completes a list of which only the reply to a VSNAP_LIST has been set. */
int volume_snapshots_decode(struct volume_snapshots *list);
/* Returns NULL if the volume has no snapshot of that name. */
const struct fs_snapshot *volume_snapshots_find(const struct volume_snapshots *list, struct slice name);
/* Appends a struct fs_snapshot for each snapshot of the volume and of the cluster, oldest first. */
void volume_snapshots_merge(const struct volume_snapshots *own, const struct fs_snapshot *of_cluster, size_t count,
                            struct buf *out);
void volume_snapshots_free(struct volume_snapshots *list);
/* Appends each volume that has snapshots or a schedule, in the format of kv_volume_history_next(). */
int volume_snapshots_fetch_volumes(struct cli_client *client, uint64_t timeout_ms, struct buf *histories);
/* Loads the snapshots of a volume that has one of this name. The result is empty if no volume has one. */
int volume_snapshots_search(struct cli_client *client, uint64_t timeout_ms, struct slice name,
                            struct volume_snapshots *out);
/* Finds a volume in the result of volume_snapshots_fetch_volumes(). It is all zero if that lacks it. */
struct kv_volume_history volume_snapshots_history_of(struct slice histories, uint64_t volume);

/* Takes a manual snapshot, and stores its id in reply->off. The name may be empty. `silent` may be NULL; it receives
 * the names of the mounts whose changes the snapshot may lack, each as a text16. Fails with -EEXIST if the name is in
 * use. */
int volume_snapshots_take(struct cli_client *client, uint64_t timeout_ms, uint64_t volume, struct slice name,
                          struct kv_reply *reply, struct buf *silent);
/* Fails with -ENOENT if there is no such snapshot. */
int volume_snapshots_delete(struct cli_client *client, uint64_t timeout_ms, uint64_t volume, struct slice name);
/* Replaces the whole schedule. One that is all zero switches it off. */
int volume_snapshots_schedule(struct cli_client *client, uint64_t timeout_ms, uint64_t volume,
                              const struct kv_schedule *schedule);
/* Describes an error that only the snapshots of volumes have, with the next step. Returns NULL for any other. */
const char *volume_snapshots_explain(int err);

#endif
