/* moves.h - decides how to answer the lookup of a directory that another mount has moved to a different parent. Pure;
 * private to mount/. moved.c carries out the decisions.
 *
 * The kernel keeps one entry per directory. To move it during a lookup, the kernel tries to take the mount's rename
 * lock and the old parent's lock. If either is held, even by the caller's own rename(2), the lookup fails with ESTALE
 * and the system call is repeated once. The mount prevents a second failure in three steps:
 *
 * 1. It drops the old entry and waits for FORGET. The wait is bounded, because the kernel does not forget a directory
 *    that is in use, and because the notification needs the old parent's lock, which the caller may hold.
 * 2. It lets the kernel try to move the entry, so that working directories follow the move. The kernel does not report
 *    the outcome. A request for the directory shows success, and a second lookup of the name shows failure.
 * 3. After a failure, it replies with an alias (alias.c), for which the kernel has no entry to move. */
#ifndef QFS_MOUNT_KERNEL_MOVES_H
#define QFS_MOUNT_KERNEL_MOVES_H

#include <sys/types.h>

#include "base/base.h"

#define PARENT_UNKNOWN    UINT64_MAX
#define MOVE_POLL_NS      (NS_PER_MS / 2)
#define MOVE_WAIT_NS      (100 * NS_PER_MS)
#define MOVE_TICK_NS      (100 * NS_PER_MS)
#define MOVE_IDLE_TICKS   20u /* A caller that was not waiting at so many ticks has left its system call. */
#define MOVE_ATTEMPTS_MAX 32u
#define MOVED_NOTICES_MAX 8u /* they can wait for a request that needs a notifier thread itself */

/* Where the kernel has its entry for one node id of a directory. */
struct placement {
    uint64_t parent;     /* 0 if none is recorded, or PARENT_UNKNOWN after an attempt */
    uint64_t keep_until; /* the entry is not dropped before this time */
    uint64_t replied;    /* when a lookup last returned the directory */
};

struct move_attempt {
    pid_t caller; /* 0: a free slot */
    uint64_t id;  /* of the directory; 0 once the attempt counts as failed */
    uint64_t parent, name_hash;
    uint64_t since;
    unsigned idle_ticks;
};

struct moves {
    pid_t dropping[MOVED_NOTICES_MAX]; /* the callers whose notifications are in flight */
    struct move_attempt attempts[MOVE_ATTEMPTS_MAX];
    struct timer timer; /* for moves__tick() */
    bool ticking;
};

/* A lookup that has found a directory. */
struct move_lookup {
    pid_t caller; /* not 0 */
    uint64_t id;  /* the node id that a reply would carry */
    uint64_t parent, name_hash;
    uint64_t recorded; /* the node id that the kernel has under the name, or 0 */
    bool waiting;      /* an earlier step returned MOVE_WAIT */
    uint64_t since;    /* the time of the first step */
};

enum move_action {
    MOVE_WAIT,     /* step again after MOVE_POLL_NS */
    MOVE_REPLY,    /* reply with the node id */
    MOVE_ATTEMPT,  /* the same, but the kernel will try to move its entry */
    MOVE_ALIAS,    /* reply with an unused alias */
    MOVE_REPLACED, /* the same, but do not record the name, because the kernel will discard the reply */
};

struct move_step {
    enum move_action action;
    bool forget_name; /* first remove the record of the name that is looked up */
    bool drop_entry;  /* tell the kernel to drop the directory's old entry */
};

/* In these functions, `dir` is NULL if the kernel does not know the node id. */
struct move_step moves__step(struct moves *s, const struct move_lookup *lookup, struct placement *dir, uint64_t now);
/* The reply has been sent, and `dir` belongs to the node id in it. */
void moves__replied(struct placement *dir, enum move_action action, uint64_t now);
/* The notification for drop_entry has been started, or has returned. */
void moves__drop_started(struct moves *s, pid_t caller);
void moves__drop_ended(struct moves *s, pid_t caller);
/* The caller has sent a request for `id`. `resolves_path`: a path walk can send such a request. */
void moves__used(struct moves *s, pid_t caller, uint64_t id, struct placement *dir, bool resolves_path);
/* Ends old attempts, and returns whether any remain. It counts ticks instead of time, because a system call lasts as
 * long as the cluster or this process stalls. */
bool moves__tick(struct moves *s, bool (*is_waiting)(void *arg, pid_t caller), void *arg);

#endif
