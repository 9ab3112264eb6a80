/* queue.h - the changes that wait to be replayed. The code is pure.
 *
 * The queue holds one reply of the feed, and the next one is requested when it is empty. A backlog therefore stays in
 * the nodes' ring. Repeated changes of a file are merged. If a writer sends no close hints, or its session has ended, a
 * pause in its writes stands in for the close. */
#ifndef QFS_MOUNT_INOTIFY_QUEUE_H
#define QFS_MOUNT_INOTIFY_QUEUE_H

#include "kv/kv.h"

#define QUEUE_PAUSE_NS    (2 * NS_PER_S)
#define QUEUE_WRITTEN_MAX 65536U

struct change_queue {
    struct buf changes;
    size_t taken;         /* bytes of `changes` */
    struct omap *written; /* the files whose close has not been reported */
    size_t unhinted;      /* how many of them wait for a pause */
    uint64_t filled_at;
    uint64_t quiet_time; /* a clock that stands still while the feed is unavailable */
    uint64_t review_at;  /* in quiet time */
};

void queue__init(struct change_queue *q);
void queue__free(struct change_queue *q);
/* Takes the changes of a reply into the empty queue. A reply that is not `complete` has more changes after it. Returns
 * false if a change or a close has been dropped. */
bool queue__fill(struct change_queue *q, struct slice changes, bool complete, uint64_t now);
/* Appends a change of the mount's own making. */
void queue__add(struct change_queue *q, const struct kv_change *change);
/* The names of the change are valid until the queue is filled or added to. Returns false if it is empty. */
bool queue__next(struct change_queue *q, struct kv_change *out);
/* After a gap, the hints for the open files may have been missed. */
void queue__distrust_hints(struct change_queue *q);

#endif
