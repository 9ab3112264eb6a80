/* last_whole.h - lets the leader choose the snapshots of kv/store/snapshots/last_whole.h.
 *
 * While a voter that is assigned all data is full or lacks data, its row names the newest scheduled snapshot up to the
 * index that it reports as whole. A silent voter has a row too, because it may return with a full disk. The row never
 * goes back. */
#ifndef QFS_KV_SERVER_LAST_WHOLE_H
#define QFS_KV_SERVER_LAST_WHOLE_H

struct kv_server;

/* Proposes the changes of the rows. It must precede each run of the schedule. */
void kv__last_whole_review(struct kv_server *s);

#endif
