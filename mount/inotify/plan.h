/* plan.h - chooses the system calls that replay a change, and the inodes that they act on. The code is pure.
 *
 * The helper reaches a directory by its node id, so a call needs the kernel to hold that directory. The lookup of the
 * name then gets a stand-in, which exists only for that call. It gets the real inode if the kernel holds that, so that
 * the watchers of the inode itself are notified too.
 *
 * The kernel drops an entry when a lookup contradicts it. That detaches mounts on it, and marks open files and working
 * directories as deleted. An entry that is still correct is therefore left alone, and its file is reported as written.
 * Where one side of a rename cannot be used, a name in a hidden stand-in directory takes its place. */
#ifndef QFS_MOUNT_INOTIFY_PLAN_H
#define QFS_MOUNT_INOTIFY_PLAN_H

#include "kv/kv.h"

#define PLAN_STEPS_MAX 4U
#define PLAN_STAND_IN  UINT64_MAX /* in place of an inode */
#define PLAN_HIDDEN    UINT64_MAX /* in place of a directory */

/* What the kernel has for one name of a change. */
struct name_view {
    uint64_t dir;   /* the node id, or 0 if the kernel does not hold the directory */
    uint64_t bound; /* the inode that it has under the name, or 0 */
    bool current;   /* that entry is correct now */
};

struct kernel_view {
    struct name_view at, to;
    bool holds_inode, holds_replaced;
};

enum replay_action { REPLAY_CREATE, REPLAY_DELETE, REPLAY_MOVE, REPLAY_MODIFY, REPLAY_ATTRIBUTES, REPLAY_CLOSE };

struct replay_target {
    uint64_t dir; /* with 0, the call uses the inode itself */
    struct slice name;
    uint64_t ino; /* the reply to a lookup of the name; 0 denies it */
    uint32_t type;
};

struct replay_step {
    enum replay_action action;
    struct replay_target target;
    struct replay_target destination; /* of REPLAY_MOVE */
};

struct replay_plan {
    struct replay_step steps[PLAN_STEPS_MAX];
    unsigned count;
};

struct replay_plan plan__change(const struct kv_change *change, const struct kernel_view *view);
/* Whether the plan depends on view->at.current, and likewise view->to.current, for a name with this inode. */
bool plan__needs_truth(const struct kv_change *change, uint64_t bound);

#endif
