/* exclusive.h (public) - a mount with -o exclusive keeps the lock of its volume, or ends. kv/exclusive.h explains the
 * rule. The process takes the lock before it mounts, and names the volume in the ledger. */
#ifndef QFS_MOUNT_EXCLUSIVE_H
#define QFS_MOUNT_EXCLUSIVE_H

/* A running mount of a volume's root can also take and release the lock, so that the readers of a machine share it with
 * a writer that comes and goes. The caller answers for there being no writer while the mount is ordinary. These virtual
 * attributes are read, for which the kernel requires CAP_SYS_ADMIN. Earlier releases fail with ENODATA. */
#define MOUNT_HOLD_XATTR    "trusted.quorumfs.hold" /* EAGAIN: another has the volume; EBUSY: try again */
#define MOUNT_RELEASE_XATTR "trusted.quorumfs.release"
#define MOUNT_USE_XATTR     "trusted.quorumfs.use" /* a struct kv_volume_use */

struct buf;
struct kv_op;
struct mount;
struct mount_options;

/* Gives the lock to a lock client that has no saved state. It does nothing on an ordinary mount. */
void mount__exclusive_keep(struct mount *m);
/* Ends the process of an exclusive mount, and prevents a restart. The dead mount stays, so that no program writes to
 * the directory below it. It returns only on an ordinary mount. */
void mount__exclusive_lose(struct mount *m, const char *cause);
/* The same for a change that has returned and is lost, unless the mount is stopping. A program that opened its file
 * again would continue on older data. */
void mount__exclusive_lose_change(struct mount *m);
/* Between these calls, an exclusive mount ends if its cluster has been replaced. */
void mount__exclusive_start(struct mount *m);
void mount__exclusive_stop(struct mount *m);

/* The cluster has refused a change of any mount with EROFS. Now and then, this logs who holds that volume. */
void mount__exclusive_note_refusal(struct mount *m, const struct kv_op *op);
/* The cluster has refused a rename with EBUSY. */
void mount__exclusive_note_rename(struct mount *m);

/* Fails like mount_new() if the mount point or the machine is unfit. A dead mount stays, so that nothing is written
 * below it if the volume is then refused. */
int mount_exclusive_check_place(const struct mount_options *options, struct buf *why);

#endif
