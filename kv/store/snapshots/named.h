/* named.h - named snapshots and their schedule in the replicated store (kv/proto/named.h).
 *
 * The schedule divides time into slots. The leader proposes SNAPSHOT_DUE when its clock enters another slot, and a
 * snapshot is named after its slot, so a repetition after a leader change does nothing. Retention is by count, which
 * tolerates wrong clocks.
 *
 *   key    value
 *   X      the schedule; for each scheduled kind, the u64 start of its last slot; u64 expired; i64 expired_at;
 *          u8 1 for KV_WHEN_FULL_KEEP, or from LEVEL_0_14 u8 2 for KV_WHEN_FULL_DELETE; without it, the level decides
 */
#ifndef QFS_KV_STORE_NAMED_H
#define QFS_KV_STORE_NAMED_H

#include "kv/kv.h"

struct kv__store;
struct kv__result;

/* Executes an operation that creates, deletes, holds or schedules snapshots. */
int kv__named_exec(struct kv__store *st, const struct kv_op *op, uint64_t index, struct kv_reply *reply);
/* Returns whether a SNAPSHOT_DUE with this time, in seconds since 1970, has work to do. */
bool kv__named_due(const struct kv__store *st, uint64_t now_s);
/* Returns whether a snapshot may be deleted because the disks are full, unless it is that of last_day.h. */
bool kv__named_expirable(const struct kv__store *st, const struct fs_snapshot *snapshot);
/* Returns whether a cluster's snapshot outlasts full disks even when no session holds it and no standby needs it. */
bool kv__named_protected(const struct kv__store *st, const struct fs_snapshot *snapshot);
/* Ends the session's holds, and deletes the snapshots that have outlived their schedule because of them. */
void kv__named_session_ends(struct kv__store *st, uint64_t session);
struct kv_snapshot_summary kv__named_summary(const struct kv__store *st);
/* Only a primary ever deletes snapshots for space. */
enum kv_when_full kv__named_when_full(const struct kv__store *st);
/* Takes a snapshot whose name is `word` and the time. */
int kv__named_take(struct kv__store *st, enum kv_snapshot_kind kind, const char *word, uint64_t index);
int kv__named_delete(struct kv__store *st, uint32_t id);
/* Deletes the snapshots that have outlived their schedule and are no longer held. */
void kv__named_delete_surplus(struct kv__store *st);
/* Deletes the copies that were superseded long enough ago. */
void kv__named_prune_copies(struct kv__store *st);
void kv__named_hide(struct kv__store *st, uint32_t id);
/* If the snapshot is hidden, it becomes a copy whose name is `word` and the time. */
void kv__named_reveal(struct kv__store *st, uint32_t id, const char *word);
/* A standby copies the newest snapshot. If that omits a volume, a source with standbys takes a hidden one. */
void kv__named_offer_whole(struct kv__store *st, uint64_t index);
/* Deletes the hidden snapshots that no transfer needs. */
void kv__named_prune_hidden(struct kv__store *st);
/* The count leaves out the hidden snapshots and those of volumes. */
struct fs_snapshot_totals kv__named_totals(const struct fs *fs);
/* Fills the slots that are due. A standby does this only when it publishes a copy. */
void kv__named_run_schedule(struct kv__store *st, uint64_t index);

/* named_diff.c */
int kv__named_diff(const struct kv__store *st, const struct kv_op *op, struct kv__result *res);

/* named_query.c */
/* Returns whether kv__named_query() answers the operation. */
bool kv__named_answers(const struct kv_op *op);
/* Finds a key of the form [DIR/].snapshots/NAME/PATH, as a mount of DIR would. The inode number has the snapshot's tag.
 */
int kv__named_walk(const struct kv__store *st, struct slice key, struct fs_attr *out);
/* Finds the start of a SNAPSHOT_SCAN in the tree of a named snapshot. If the snapshot lacks a path that now leads
 * into a volume, the search continues wherever that volume was. KV_SCAN_FOLLOW extends this to every directory. */
int kv__named_locate(const struct fs *fs, const struct fs *past, const struct kv_op *scan, struct fs_attr *out);
/* Finds the snapshot that a SNAPSHOT_SCAN or SNAPSHOT_READ names. */
bool kv__named_scanned(const struct fs *fs, const struct kv_op *op, struct fs_snapshot *out);
/* Sets res->more if the query has to be repeated; see struct fs_view. */
int kv__named_query(const struct kv__store *st, const struct kv_op *op, struct kv__result *res);

#endif
