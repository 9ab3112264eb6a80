/* quickstat.h - with -o quickstat, programs can examine the mount point while the cluster is absent.
 *
 * A query of the root that waits for a silent cluster gets the last known reply, which is called a *quick reply*. The
 * same holds for a *bound* directory, which is the root of a bind mount.
 *
 * The kernel also sends such queries to check a path, and the request does not say so. Three rules keep a quick reply
 * from granting anything:
 *
 *  1. A caller keeps waiting if /proc shows a system call that does more than examine a file (caller/system_call.h).
 *     If /proc shows nothing, all but root and the mount's user keep waiting, because no request follows access(2).
 *  2. Any other caller becomes unchecked. Its next use of the root waits for the cluster, and is then checked against
 *     the real permissions. A descriptor of the root is checked when it is first read.
 *  3. While a thread is unchecked, the kernel may cache neither the root's attributes nor its names.
 *
 * Two more keep programs from acting on an untrue one:
 *
 *  4. The mount keeps the replies current (refresh.c) and stores them for the next boot (stored.c). What it has never
 *     known is an error, except for the mode and the owner, which are as closed as rule 2 allows.
 *  5. Only a viewer (caller/program.h) receives old permissions, times or extended attributes. Any other program waits
 *     for the real ones. The mount could not stop it later, because it may copy them to another filesystem.
 *     The same holds for a stored figure of free space, by which a cleaner would delete files once the cluster is back.
 */
#ifndef QFS_MOUNT_QUICKSTAT_H
#define QFS_MOUNT_QUICKSTAT_H

#include "mount/request.h"

/* ---- quickstat/replies.c ---- */

/* `file` is mount_options.last_known. */
void mount__quickstat_init(struct mount *m, const char *file);
/* Call it before the cache stops. */
void mount__quickstat_stop(struct mount *m);
/* Call it after the notifier threads have ended. */
void mount__quickstat_free(struct mount *m);
/* Like mount__send(), for the kernel's GETATTR, STATFS, GETXATTR and LISTXATTR of the node `id`. */
void mount__quickstat_send(struct request *r, uint64_t id);
/* These handle MOUNT_QUICKSTAT_XATTR and MOUNT_NOQUICKSTAT_XATTR. */
void mount__quickstat_enable(struct request *r);
void mount__quickstat_disable(struct request *r);

/* ---- quickstat/refresh.c ---- */

/* Starts to keep the replies current, if the option is set. */
void mount__last_known_fetch(struct mount *m);

/* ---- quickstat/last_known.c ---- */

/* Takes the result of every request. */
void mount__last_known_note(struct mount *m, const struct kv_op *op, const struct kv_reply *reply);

/* ---- quickstat/silence.c ---- */

/* ---- quickstat/unchecked.c ---- */

/* Both return false unless `id` is the root or a bound directory, or has a refusal waiting (recheck.c). */
bool mount__unchecked_exist(const struct mount *m, uint64_t id);
bool mount__caller_is_unchecked(fuse_req_t req, uint64_t id);
/* Takes each GETATTR that has obtained the real attributes. */
void mount__unchecked_clear(const struct request *r);

/* ---- quickstat/recheck.c ---- */

/* Takes over the request in the input buffer, and returns true. Its handler runs again once the real
 * permissions of `id` have granted the `rights`, and this function then returns false. */
bool mount__recheck(fuse_req_t req, uint64_t id, unsigned rights);
/* Does that for the LOOKUP of an unchecked caller, or makes the kernel repeat the whole path instead. */
bool mount__recheck_lookup(fuse_req_t req, uint64_t parent, const char *name);

#endif
