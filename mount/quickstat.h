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
 * Three more keep programs from acting on an untrue one:
 *
 *  4. The mount keeps the replies current (refresh.c) and stores them for the next boot (stored.c). What it has never
 *     known is an error, except for the mode and the owner, which are as closed as rule 2 allows.
 *  5. Programs whose purpose is to change or copy attributes keep waiting. The mount could not stop them later,
 *     because they may write to another filesystem.
 *  6. Any other process whose quick reply proves untrue gets ECANCELED when it lists or changes the directory. So do
 *     changes that pass the untrue values on within the mount (told.h).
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

enum directory_use {
    USE_ENTRIES,    /* The request lists the directory or changes a name in it. */
    USE_ATTRIBUTES, /* It changes the directory's own attributes. */
};

/* What a SETATTR sets. */
struct new_attributes {
    uint32_t mask; /* of FS_SET_MODE, FS_SET_UID, FS_SET_GID and FS_SET_MTIME; other bits are ignored */
    uint32_t mode; /* only ACCESSPERMS, because chmod(1) keeps the set-group-ID bit of a directory */
    uint32_t uid, gid;
    int64_t seconds; /* of the mtime; programs may drop the fraction */
};

/* Applies rule 6 to the request in the input buffer. Returns true if it has refused the request, or has taken it over
 * until the real replies are known. `sets` may be NULL. */
bool mount__refuse_misled(fuse_req_t req, uint64_t id, enum directory_use use, const struct new_attributes *sets);

#endif
