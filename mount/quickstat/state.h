/* state.h - the state that the files of this folder share. See mount/quickstat.h. */
#ifndef QFS_MOUNT_QUICKSTAT_STATE_H
#define QFS_MOUNT_QUICKSTAT_STATE_H

#include "mount/quickstat.h"
#include "mount/quickstat/silence.h"
#include "mount/state.h"

#define CALLER_POLL_NS NS_PER_MS /* until the caller of a request has gone to sleep */

/* The queries that stat(1), df(1) and `ls -l` make of a mount point, in the order in which they are fetched. */
enum root_query { ROOT_ATTR, ROOT_STATFS, ROOT_XATTRS, ROOT_ACL, ROOT_DEFAULT_ACL, ROOT_LABEL, ROOT_QUERIES };

struct last_known {
    struct fs_attr attr;
    struct buf data[ROOT_QUERIES]; /* empty if the reply is unknown or the extended attribute is absent */
    struct kv_call call;
    struct timer timer;
    enum root_query next;
    bool calling;
    bool has_attr; /* Otherwise `attr` is made up. */
};

struct bound_dirs {
    struct buf attrs; /* of struct fs_attr, with the inode numbers of stat(2). It belongs to a running search. */
    uint64_t valid_until;
    bool searching;
};

struct unchecked_thread {
    struct list link;
    pid_t id;
    uint64_t dir; /* the inode of a bound directory, or 0 for the root */
    unsigned idle_polls;
    int refusal;       /* The thread's next query of the directory fails with this error. */
    bool is_hidden;    /* Its system call is unknown. */
    bool asks_again;   /* Its system call sends a request about whatever directory it finds. */
    bool repeats_path; /* Its next GETATTR of the directory has to wait. */
};

struct quickstat {
    struct last_known known;
    struct bound_dirs bound;
    struct silence silence;
    struct kv_call probe;
    struct list unchecked;
    struct timer unchecked_poll;
    bool replaying; /* a request that has passed mount__recheck() */
};

/* Until a sub-directory has been found, requests carry the kernel's own number for the root. */
static inline uint64_t quickstat__root(const struct mount *m) { return m->root.ino ? m->root.ino : FUSE_ROOT_ID; }

/* bound.c. Returns 0 with the kernel's attributes, -ENOENT unless `id` is a bound directory, or -EAGAIN while it is
 * finding out. */
int quickstat__find_bound(struct mount *m, uint64_t id, struct fs_attr *out);

/* last_known.c. quickstat__query_of() ignores the inode, and returns ROOT_QUERIES for any other operation. */
void quickstat__known_init(struct mount *m);
enum root_query quickstat__query_of(const struct kv_op *op);
struct kv_op quickstat__op_of(const struct mount *m, enum root_query query);

/* unchecked.c */
struct unchecked_thread *quickstat__mark_unchecked(fuse_req_t req, uint64_t id);
struct unchecked_thread *quickstat__find_unchecked(fuse_req_t req, uint64_t id);
/* Returns the thread's refusal or 0, and forgets it. */
int quickstat__take_refusal(fuse_req_t req, uint64_t id);

#endif
