/* marks.h (public) - the extended attributes with which `undelete` marks a directory that it has not finished.
 *
 * Quotas do not count a mark of up to FS_NAME_MAX bytes, so an owner can get back a tree that fills the limit. */
#ifndef QFS_FS_MARKS_H
#define QFS_FS_MARKS_H

#define FS_TRUSTED_MARK "trusted.quorumfs.unfinished"
#define FS_USER_MARK    "user.quorumfs.unfinished"

/* Release 0.12.0 marks the root of an exclusive volume with this one; see kv/exclusive.h. */
#define FS_EXCLUSIVE_MARK "trusted.quorumfs.exclusive"

/* The provisioner ties the root of a volume to its claim with the first two. A copy of the volume has none of them. */
#define FS_CLAIM_XATTR    "trusted.quorumfs.claim"
#define FS_RESTORED_XATTR "trusted.quorumfs.restored"
#define FS_CLONE_XATTR    "trusted.quorumfs.clone"
/* Until a clone is whole, its name has this prefix. See admin/backup/undelete/clone.c. */
#define FS_CLONE_PREFIX ".unfinished-clone."
/* The same for a tree that `undelete` is building. See admin/backup/undelete/draft.h. */
#define FS_DRAFT_PREFIX ".unfinished-undelete."
/* The mode of a directory that awaits its attributes. No program has a use for the sticky bit on a private one. */
#define FS_DRAFT_MODE (S_ISVTX | S_IRWXU)

#endif
