/* feed.h - records and serves the change feed (kv/proto/feed.h).
 *
 *   key            meaning
 *   t | session    The session has subscribed.
 *   u | session    The session sends close hints. These rows exist only while there is a subscriber.
 *
 * The changes are not part of the replicated state. Every replica keeps the latest ones in a ring, so a reader
 * continues at a new leader. Each change is stored with the directories above it at that time, which decide who may see
 * it. */
#ifndef QFS_KV_STORE_FEED_H
#define QFS_KV_STORE_FEED_H

#include "kv/store/watches/history.h"

struct kv__store;
struct kv__result;

struct kv__feed {
    bool has_news; /* a change has been recorded since the server last cleared this */
    struct kv__history ring;
    struct buf record;
};

/* feed.c */
void kv__feed_load(struct kv__store *st);
/* Executes KV_FEED_SUBSCRIBE or KV_FEED_CLOSED for the current session and returns the status. */
int kv__feed_exec(struct kv__store *st, const struct kv_op *op);
void kv__feed_session_ends(struct kv__store *st, uint64_t session);
/* Answers KV_FEED_POLL. reply.off is the number of changes that it has passed. */
int kv__feed_poll(const struct kv__store *st, const struct kv_op *op, struct kv__result *res);
bool kv__feed_hints(const struct kv__store *st, uint64_t session);
/* Records a change of the current session. */
void kv__feed_add(struct kv__store *st, struct kv_change change);
/* The same if change.at.dir may have been removed. `ancestors` has it and the directories above it, as u64. */
void kv__feed_add_below(struct kv__store *st, struct kv_change change, struct slice ancestors);
/* Records a change of the inode under each of its names. */
void kv__feed_add_inode(struct kv__store *st, struct kv_change change, uint64_t ino);

/* feed_changes.c. These surround the execution of an operation. The second one frees `before`,
 * and its `reply` is NULL if the operation has failed. */
void kv__feed_before(const struct kv__store *st, const struct kv_op *op, struct buf *before);
void kv__feed_after(struct kv__store *st, const struct kv_op *op, const struct kv_reply *reply, struct buf *before);

#endif
