/* checks.h - holds the requests of an inode while an inspector (inspector.h) confirms its attributes. order.c decides
 * which requests wait. An inode has at most one check. */
#ifndef QFS_MOUNT_KERNEL_CHECKS_H
#define QFS_MOUNT_KERNEL_CHECKS_H

#include "mount/kernel/inspector.h"
#include "mount/request.h"

struct mount_check {
    struct list link;
    struct mount *m;
    struct node *node;
    struct list early, late; /* the requests that came before the inspector started, and after */
    struct inspection inspection;
    struct fs_attr attr; /* the result of the inspector's last GETATTR of the inode */
    uint64_t shrinks;    /* of the node's pages at that time */
    uint64_t name;       /* the hash of a name that a waiting caller has just used, or 0 */
    struct timer patience, lock_poll;
    bool started, abandoned;
};

/* Parks the request until the check of r->node has ended, starts one if necessary, and then calls
 * mount__order_advance(). r->ordering.checked then says whether the check has served the request. If it has also
 * succeeded, r->attr is current. Returns false if the check has been abandoned, so that the request goes on at once. */
bool mount__check_await(struct request *r);
/* Replies EINTR to a request that has been taken from the check's list. */
void mount__check_cancel(struct request *r);
/* Call it when the node's last notification about pages has ended, because a check starts only then. */
void mount__check_continue(struct node *node);
/* Returns the check whose inspector the thread is, or NULL. */
struct mount_check *mount__check_of_thread(const struct mount *m, pid_t thread);

void mount__checks_init(struct mount *m);
/* Call it after the notifier threads have ended. */
void mount__checks_free(struct mount *m);

#endif
