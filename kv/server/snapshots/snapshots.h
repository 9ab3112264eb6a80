/* snapshots.h - the leader's part in named snapshots.
 *
 * The leader runs the schedule. When a permitted change lacks disk space, it finds the oldest scheduled snapshots that
 * together free enough for that change, and deletes those. If there are none, it deletes nothing. It spares the
 * snapshot that keeps a day of history (kv/store/snapshots/last_day.h), and its status says when writes fail for that.
 */
#ifndef QFS_KV_SERVER_SNAPSHOTS_H
#define QFS_KV_SERVER_SNAPSHOTS_H

#include "kv/server/snapshots/expendable.h"

struct kv_server;

void kv__snapshots_init(struct kv_server *s);
void kv__snapshots_tick(struct kv_server *s);
void kv__snapshots_status(struct kv_server *s, struct buf *out); /* on the leader */
void kv__snapshots_free(struct kv_server *s);
struct kv__expendable_count kv__snapshots_expendable(const struct kv_server *s);
struct fs_tally kv__snapshots_expendable_data(void *server); /* see kv__expendable_data() */
/* Returns the time by which the nodes should have reused the space of deleted snapshots, or 0 if none has been deleted
 * for lack of space since that time. */
uint64_t kv__snapshots_reclaim_until(const struct kv_server *s, uint64_t since);
/* Returns false if snapshots retain nothing, and if no deleted one is about to give space back. */
bool kv__snapshots_may_help(struct kv_server *s);
/* Handles a permitted change that lacks so many bytes. Returns true if it should wait and be tried again.
 * `proven` says that the members' reports show the lack too, and that no dead data is waiting to be reused.
 * `waited_ns` is how long this change has waited. */
bool kv__snapshots_make_space(struct kv_server *s, uint64_t lacking, bool proven, uint64_t waited_ns);

#endif
