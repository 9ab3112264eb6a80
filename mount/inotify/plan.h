/* plan.h - chooses the system calls that replay a change, and the inodes that they act on. The code is pure.
 *
 * The helper reaches a directory by its node id, so a call needs the kernel to hold that directory. The lookup of the
 * name then gets a stand-in, which exists only for that call. It gets the real inode if the kernel holds that, so that
 * the watchers of the inode itself are notified too.
 *
 * The kernel drops an entry when a lookup contradicts it. That detaches mounts on it, and marks open files and working
 * directories as deleted. An entry that is still correct is therefore displaced only while nothing uses it (gate.h).
 * Otherwise the change is postponed. A rename that can neither wait nor be replayed whole becomes a removal and a
 * creation. If the kernel does not hold one directory of a rename, a hidden stand-in directory takes its place. */
#ifndef QFS_MOUNT_INOTIFY_PLAN_H
#define QFS_MOUNT_INOTIFY_PLAN_H

#include "kv/kv.h"

#define PLAN_STEPS_MAX 6U
#define PLAN_STAND_IN  UINT64_MAX /* in place of an inode */
#define PLAN_HIDDEN    UINT64_MAX /* in place of a directory */

/* What the kernel has for one name of a change. */
struct name_view {
    uint64_t dir;   /* the node id, or 0 if the kernel does not hold the directory */
    uint64_t bound; /* the inode that it has under the name, or 0 */
    bool current;   /* that entry is correct now */
    bool in_use;    /* that entry is open, is a working directory, or has a mount on or below it */
    bool local;     /* a local program has changed the name, perhaps after this change */
};

struct kernel_view {
    struct name_view at, to;
    bool holds_inode, holds_replaced;
    bool repeated;   /* the change has been postponed before */
    bool last_turn;  /* a later change of its names waits */
    bool must_split; /* the kernel cannot make the rename */
};

enum replay_action {
    REPLAY_CREATE,
    REPLAY_DELETE,
    REPLAY_MOVE,
    REPLAY_MODIFY,
    REPLAY_ATTRIBUTES,
    REPLAY_CLOSE,
    REPLAY_RESTORE, /* A lookup, which brings a displaced directory back and causes no event. */
};

struct replay_target {
    uint64_t dir; /* with 0, the call uses the inode itself */
    struct slice name;
    uint64_t ino; /* the reply to a lookup of the name; 0 denies it */
    uint32_t type;
    uint64_t displaces; /* the node id of an entry that may go only if it is unused, or 0 */
};

struct replay_step {
    enum replay_action action;
    struct replay_target target;
    struct replay_target destination; /* of REPLAY_MOVE */
};

struct replay_plan {
    struct replay_step steps[PLAN_STEPS_MAX];
    unsigned count;
    bool weakened;         /* The steps report less than a local change would. */
    struct kv_change rest; /* what has to be postponed; its kind is 0 if there is nothing */
};

static inline bool plan__changes_names(const struct kv_change *change) { return change->kind <= KV_CHANGE_MOVED; }

/* The removal and the creation that together have the effect of a rename. */
struct kv_change plan__departure(const struct kv_change *move);
struct kv_change plan__arrival(const struct kv_change *move);
struct replay_plan plan__change(const struct kv_change *change, const struct kernel_view *view);
/* Whether the plan depends on view->at.current, and likewise view->to.current, for a name with this inode. */
bool plan__needs_truth(const struct kv_change *change, uint64_t bound);

#endif
