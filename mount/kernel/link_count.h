/* link_count.h - what the mount knows about the kernel's link count of one file. Pure.
 *
 * A thread that has removed a name subtracts 1 from that count when it next runs, even if another reply has installed
 * the new count before. The count must be 0 exactly when the last name is gone: at 0, link(2) fails without asking the
 * mount, and above 0, inotify reports no IN_DELETE_SELF.
 *
 * During a removal, the kernel therefore gets one more than the true count, unless the name is the last one. A count
 * that may be wrong is corrected by a check (checks.h) before the call that depends on it.
 * tests/explore/test_link_count_model.c runs these rules against a model of the kernel. */
#ifndef QFS_MOUNT_KERNEL_LINK_COUNT_H
#define QFS_MOUNT_KERNEL_LINK_COUNT_H

#include "base/base.h"

/* The ways in which the kernel's count may be wrong. */
enum {
    MISCOUNT_EXCESS = 1, /* It has been given more than the true count. */
    MISCOUNT_ZERO = 2,   /* A removal may have brought it to 0. */
    MISCOUNT_ONLY = 4,   /* It has risen, and nothing else has put the inode in doubt. */
};

/* The kernel's inode lock allows only one removal at a time. It lasts until its thread has subtracted. */
enum removal_state {
    REMOVAL_NONE,
    REMOVAL_UNCOUNTED, /* The mount does not know the count. */
    REMOVAL_OF_LAST,   /* It becomes the next state if another client adds a name. */
    REMOVAL_OF_SPARE,  /* The file has further names. */
};

struct link_count {
    uint32_t least;    /* The kernel's count is at least this, unless the inode is in doubt. */
    uint8_t miscounts; /* MISCOUNT_* */
    struct name_removal {
        uint32_t before;   /* `least` when it began, but at least 2 once the count has risen */
        int32_t thread;    /* 0 if it is in another PID namespace */
        uint64_t name;     /* its hash; 0 without a removal */
        uint64_t deadline; /* set when the request is first found to have ended */
    } removal;
};

/* `doubted` is the field of the inode's permissions (permissions.h), which a successful check clears. */

enum removal_state link_count__removal(const struct link_count *c);
/* A lookup has found the file under this name. Call it before its count is seen. */
void link_count__found(struct link_count *c, uint64_t name);
/* Takes the count of every reply. If it has risen, the kernel may discard that reply, so the function returns true and
 * the caller puts the inode in doubt. */
bool link_count__seen(struct link_count *c, uint32_t count, bool doubted);
/* Returns the count that the kernel may install instead of the true one. */
uint32_t link_count__to_install(struct link_count *c, uint32_t count);

/* A removal may take the only name by which the mount can reach the file, so a check has to come first. */
bool link_count__checks_removal(const struct link_count *c, bool doubted);
bool link_count__checks_link(const struct link_count *c, bool doubted);

/* The request is about to be sent; it has succeeded; its thread has certainly subtracted. */
void link_count__begin_removal(struct link_count *c, struct name_removal removal, bool doubted);
void link_count__removed(struct link_count *c);
void link_count__end_removal(struct link_count *c);

#endif
