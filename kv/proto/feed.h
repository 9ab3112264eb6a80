/* feed.h - the change feed, from which a mount learns what other sessions do to files and directories.
 *
 * Unlike a watch, the feed names inodes and directory entries. The nodes record it in memory, and only while a session
 * has subscribed. docs/dev/FORMATS.md has the encoding. */
#ifndef QFS_KV_PROTO_FEED_H
#define QFS_KV_PROTO_FEED_H

#include "kv/proto/ops.h"

#define KV_FEED_CLOSED_MAX 1024U /* inodes of one FEED_CLOSED */

enum kv_change_kind {
    KV_CHANGE_CREATED = 1,
    KV_CHANGE_DELETED,
    KV_CHANGE_MOVED,
    KV_CHANGE_MODIFIED,
    KV_CHANGE_ATTRIBUTES,
    KV_CHANGE_CLOSED,        /* A writer has closed the file. */
    KV_CHANGE_SESSION_ENDED, /* It will send no more close hints. */
};

/* A position between two changes. The revision 0 means none. */
struct kv_feed_cursor {
    uint64_t revision, position;
};

/* A directory entry. The directory is 0 if there is none, or if it is outside the tree that the reader asked for. */
struct kv_entry_name {
    uint64_t dir;
    struct slice name;
};

struct kv_change {
    struct kv_feed_cursor next; /* the position after this change */
    enum kv_change_kind kind;
    bool open;    /* A writer has the file open, so a close follows. */
    bool hinted;  /* The session will report that close. */
    bool removed; /* DELETED has removed the last name. */
    uint64_t session, ino;
    uint32_t type;           /* the S_IFMT bits */
    struct kv_entry_name at; /* of MOVED: the old name */
    struct kv_entry_name to; /* of MOVED */
    uint64_t replaced;       /* an inode that has lost its last name to MOVED, or 0 */
    uint32_t replaced_type;
};

void kv_change_encode(const struct kv_change *change, struct buf *out);
/* Borrows from the input. Returns false at the end, or with in->bad set if the input is malformed. */
bool kv_change_next(struct reader *in, struct kv_change *out);

/* Asks for the changes below the directory `root` that other sessions have made. It waits up to a second for one. The
 * reply's data is the next cursor as two u64, followed by the changes. It fails with QE_GONE if some are missing. */
static inline struct kv_op kv_op_feed_poll(uint64_t session, uint64_t root, struct kv_feed_cursor from)
{
    return (struct kv_op){
        .code = KV_FEED_POLL, .ino = root, .off = from.revision, .len = from.position, .off2 = session};
}

static inline uint64_t kv_feed_poll_session(const struct kv_op *op) { return op->off2; }

static inline struct kv_feed_cursor kv_feed_poll_cursor(const struct kv_op *op)
{
    return (struct kv_feed_cursor){op->off, op->len};
}

#endif
