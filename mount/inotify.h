/* inotify.h - reports the changes of other sessions to programs that use inotify.
 *
 * The kernel notifies programs only of its own system calls. With -o inotify, the mount therefore replays each change
 * of the feed (kv/proto/feed.h): a helper thread makes an equivalent call on the mount, and the mount replies to that
 * thread without changing anything.
 *
 *   events.c     follows the feed and drives the rest     queue.c      merges changes and infers closes (pure)
 *   plan.c       chooses the calls for a change (pure)    postponed.c  keeps changes whose names are in use (pure)
 *   helper.c     makes the calls                          replies.c    replies to the helper
 *   gate.c       guards the entries that a call drops     (caller/users.h searches /proc for their users)
 *   creations.c  guards the names that programs create    hints.c      reports this mount's closes to other mounts
 *   view.c       finds out what the kernel holds
 *
 * Invariants:
 *  1. Only lookups and listings of a helper reach libfuse, so a replay never changes the store. The pages of programs
 *     that the kernel writes in that thread are no part of the replay.
 *  2. An entry that the kernel holds and that is still correct is never denied or replaced while it is in use.
 *  3. The kernel gets the current attributes of every real file, and no reply to the helper may be cached.
 *  4. A stand-in inode is visible to the helper alone.
 *  5. The kernel applies the reply to the helper's SETATTR whenever that thread runs again, even over newer attributes.
 *     Until then, no program learns of another size of that file. */
#ifndef QFS_MOUNT_INOTIFY_H
#define QFS_MOUNT_INOTIFY_H

#include "mount/mount.h"

struct mount;
struct request;

/* ---- the watching mount. Without the option, m->inotify is NULL. ---- */

/* Returns 0, or a negative errno with a text in `why` if this mount cannot replay changes. */
int mount__inotify_check(const struct mount_options *o, struct buf *why);
void mount__inotify_start(struct mount *m);
/* Returns true if it has handled the request in the input buffer. */
bool mount__inotify_intercept(struct mount *m);
/* Returns true if the reply must not reach the kernel yet. The request is then sent again later. */
bool mount__inotify_postpone(struct request *r, const struct kv_reply *reply);
/* Takes the reply to each request of a program, also without the option. */
void mount__inotify_note_reply(const struct request *r, const struct kv_reply *reply);
/* The first ends the calls to the cluster and dismisses the helper. The second follows once the helper has ended. */
void mount__inotify_stop(struct mount *m);
void mount__inotify_free(struct mount *m);

/* ---- every mount (hints.c) ---- */

struct close_hints {
    struct buf slots; /* u64 ids of the SLOT_CLOSE_HINT, oldest first */
    size_t sent;      /* how many of them are in `call` */
    struct kv_call call, announcement;
    bool calling, withdrawing, announcing, stopped;
    uint64_t announced_session;
    uint32_t announced_lapses;
    uint64_t not_before;
    struct timer timer;
};

/* Also takes over the hints of an earlier process. */
void mount__hints_start(struct mount *m);
void mount__hints_stop(struct mount *m);
/* Call it before a change is sent. */
void mount__hints_before_change(struct request *r);
void mount__hints_change_failed(const struct request *r);
/* A handle that was open for writing has been released. */
void mount__hints_closed(struct mount *m, uint64_t ino);

#endif
