/* order.h - orders the replies and notifications that change the kernel's copy of an inode.
 *
 * The kernel discards a reply that another update of the inode has overtaken, and continues with what it had. The reply
 * to a GETATTR therefore takes these steps, after which it no longer matters whether the kernel accepts it:
 *
 *  1. If the kernel may have other permissions, too large a size or too few links, the request waits for a check
 *     (permissions.h, links.h, checks.h).
 *  2. Notifications drop stale pages, and then raise the size (pages.h).
 *  3. A directory waits until the kernel has given up its stale names (names.h).
 *
 * A check and the notifications of step 2 exclude each other. Nothing is lent while the permissions are in doubt. A
 * request that holds a page lock (page cache reads, page cache writes and writeback) must never wait for either.
 *
 * mount__order_advance() moves a request through these phases:
 *
 *     GETATTR          CONFIRM --> REFRESH --> GATE --> REPLY, or REFRESH --> REPLY_TO_READER
 *     LOOKUP           CONFIRM_LINKS --> RESUME before it is sent, and CONFIRM_ENTRY --> RESUME afterwards
 *     UNLINK, RENAME   CONFIRM_REMOVAL --> RESUME before it is sent
 *     SETATTR, LINK    (the end of a check) --> GROW --> REPLY or REPLY_ENTRY
 *     a short READ     (short_reads.h) --> REPLY_PAGES or RESUME
 *     others           (the end of a check, or a notification) --> RESUME */
#ifndef QFS_MOUNT_KERNEL_ORDER_H
#define QFS_MOUNT_KERNEL_ORDER_H

#include "mount/kernel/pages.h"
#include "mount/request.h"

/* Takes the request's next steps, until it has to wait, has been answered or is back with its handler. Whatever it has
 * waited for calls this again. */
void mount__order_advance(struct request *r);

/* ---- replies with attributes ---- */

/* These reply, unless a GETATTR has to be sent again (installer.h). r->shrinks is as for mount__refresh(). */
void mount__order_getattr(struct request *r, const struct fs_attr *attr, void (*resend)(struct request *r));
void mount__order_setattr(struct request *r, const struct fs_attr *attr);
void mount__order_link(struct request *r, const struct fs_attr *attr);
/* Calls send() when a LOOKUP of a name may be sent. */
void mount__order_before_lookup(struct request *r, void (*send)(struct request *r));
/* The same for an UNLINK or RENAME. */
void mount__order_before_removal(struct request *r, void (*send)(struct request *r));
/* Calls resume() when a LOOKUP may be answered with r->attr. */
void mount__order_lookup(struct request *r, void (*resume)(struct request *r));

/* These reply at once. mount__order_create() returns false if nobody wants the handle any more. */
void mount__order_entry(struct request *r, const struct fs_attr *attr);
bool mount__order_create(struct request *r, const struct fs_attr *attr);
void mount__order_absent(struct request *r);
/* For a listing. It records the reference and the name r->dentry[0] that the kernel gains from the entry. */
struct fuse_entry_param mount__entry_of(const struct request *r, const struct fs_attr *a);

/* Records the attributes of a LOOKUP or GETATTR that has no struct request. The reply must follow at once. */
struct node *mount__order_report(struct mount *m, const struct fs_attr *attr, pid_t thread);
/* For a SETATTR that has no struct request: records the attributes, and calls send() when the reply may follow. */
void mount__order_forced(struct mount *m, const struct fs_attr *attr, pid_t thread, void (*send)(void *arg), void *arg);

/* ---- other requests ---- */

/* Replies to a READ that fills pages, or calls resend() to read them again (short_reads.h). */
void mount__order_pages(struct request *r, struct slice data, void (*resend)(struct request *r));
/* For a request whose end would make the kernel discard the inspector's reply. r->node may be NULL. */
void mount__order_after_check(struct request *r, void (*resume)(struct request *r));

/* ---- notifications ---- */

/* Makes the kernel ask for the attributes and ACLs again, and discard the replies to its pending requests. It never
 * blocks. Returns false if the kernel does not have the inode. */
bool mount__order_invalidate(struct mount *m, uint64_t id);
/* Sends a notice about the pages that no request waits for, and records its effect before then() runs. */
void mount__order_notify(struct mount *m, struct node *n, struct notice *notice);
/* Both work on r->node and call resume() afterwards, at once if there is nothing to do. mount__refresh() needs the
 * current attributes in r->attr, and in r->shrinks the value that pages.shrinks had before they were fetched. */
void mount__refresh(struct request *r, struct refresh plan, void (*resume)(struct request *r));
void mount__refresh_range(struct request *r, uint64_t off, uint64_t len, void (*resume)(struct request *r));

#endif
