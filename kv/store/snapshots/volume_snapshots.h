/* volume_snapshots.h - takes, deletes and schedules the snapshots of volumes (kv/proto/volume_snapshots.h).
 *
 * The schedules work like the cluster's (named.h), and these snapshots are never deleted for space.
 *
 * From LEVEL_0_14, a standby runs the schedules when it publishes a copy. Its source can lengthen such a schedule, but
 * cannot shorten it, and the standby's scheduled snapshots of the cluster omit no volume.
 *
 * From LEVEL_0_15, a standby follows the source's period of KV_SNAPSHOT_EVERY. When that changes, each existing
 * snapshot of this kind gets a *promise*, which keeps it for as long as the former period would have. A slot stays
 * empty if the promises leave no room for its snapshot.
 *
 * The limits apply to a volume's *claim*. For each scheduled kind, that is the number that the schedule keeps, and for
 * the other kinds it is the number that exist. A schedule that has been accepted can therefore always run. The
 * snapshots that outlive it because a session holds them do not count. */
#ifndef QFS_KV_STORE_VOLUME_SNAPSHOTS_H
#define QFS_KV_STORE_VOLUME_SNAPSHOTS_H

#include "kv/kv.h"

struct kv__store;
struct kv__result;

/* Executes VSNAP_TAKE, VSNAP_DELETE, VSNAP_SCHEDULE, VSNAP_IMPORT or VSNAP_DUE. */
int kv__volume_snapshots_exec(struct kv__store *st, const struct kv_op *op, uint64_t index, struct kv_reply *reply);
/* Returns whether the cluster is a standby with the rules above. */
bool kv__keeps_own_history(const struct kv__store *st);
/* Fills the slots that are due, on such a standby. */
void kv__volume_snapshots_publish(struct kv__store *st, uint64_t index);
/* Deletes the volume's snapshots that have outlived their schedule and are no longer held. */
void kv__volume_snapshots_trim(struct kv__store *st, uint64_t volume);
/* Ends the schedule of a volume that has been deleted. */
void kv__volume_snapshots_forget(struct kv__store *st, uint64_t volume);
/* Returns whether a standby has imported the deletion of the volume, but not yet saved its settings for the snapshots
 * (fs/accounts/volume_settings.h). The source's lack of settings must not replace them. */
bool kv__volume_is_vanishing(const struct fs *fs, uint64_t volume);

/* volume_snapshots_query.c */
bool kv__volume_snapshots_answers(enum kv_code code);
int kv__volume_snapshots_query(const struct kv__store *st, const struct kv_op *op, struct kv__result *res);
/* Returns whether the cluster has a rival of this snapshot of a volume (kv/proto/volume_snapshots.h). */
bool kv__volume_snapshot_has_rival(const struct fs *fs, const struct fs_snapshot *own);
/* Returns the volume if the path starts with its KV_DELETED_VOLUME key, which is then removed. Otherwise it returns 0.
 */
uint64_t kv__enter_deleted_volume(const struct fs *fs, struct slice *path);
/* Returns the volume that a VSNAP_LIST or VSNAP_FIND is about, or 0. */
uint64_t kv__volume_snapshots_subject(const struct fs *fs, const struct kv_op *op);

#endif
