/* pipeline.h - sends the changes of a restore without waiting for each reply.
 *
 * A change can be submitted for an inode that is still being created. It is sent when the inode's number is known, and
 * the changes of one inode keep their order. The first failure goes to the command and ends all sending.
 *
 * A regular file is built without a name and gets it when all its changes have succeeded, so it is whole or absent
 * however the process ends.
 *
 * A pipeline can track paths. It then knows each object for as long as it has changes for it, and finds the others by
 * queries that it does not wait for either. An object waits until the previous one at its path is finished. */
#ifndef QFS_BACKUP_PIPELINE_H
#define QFS_BACKUP_PIPELINE_H

#include "admin/backup/archive/member.h"

#define BACKUP_IMPLIED_MODE (S_IFDIR | 0755) /* of a directory that leads to a member, but is none */

struct backup__pipeline {
    struct backup_cmd *cmd;
    struct list sent, held, gathered;
    struct list byte_copies; /* the files whose next data is to be read from a snapshot */
    bool gathers;
    struct omap *paths;          /* from a struct backup__path_key to the latest inode there; NULL: it tracks none */
    struct fs_amount unanswered; /* the changes that have been submitted; each counts as a file */
    struct buf protections;      /* u64 inode and u8 flags, to be set at the end */
};
struct backup__inode;

/* A file that may be removed only while it has these contents, because a snapshot has them. */
struct backup__saved {
    uint64_t ino, version;
};

void backup__pipeline_init(struct backup__pipeline *pipeline, struct backup_cmd *cmd, bool tracks_paths);
/* Sends nothing until the pipeline is full or is drained. Otherwise each change that is submitted between two blocking
 * queries would take a commit of its own. */
void backup__pipeline_gather(struct backup__pipeline *pipeline);
/* Waits for all replies. Returns cmd->err. */
int backup__pipeline_drain(struct backup__pipeline *pipeline);
/* Drains the pipeline, sets the protecting flags and frees it. All inodes must have been released. */
void backup__pipeline_finish(struct backup__pipeline *pipeline);

/* These functions return a reference for the caller to release. The path is for messages, and for tracking. */
struct backup__inode *backup__inode_existing(struct backup__pipeline *pipeline, uint64_t ino, struct slice path);
struct backup__inode *backup__inode_hold(struct backup__inode *inode);
/* Decides how the failures of its changes count. With the last purpose, it is none if a flag or a volume keeps an
 * object from being deleted. */
enum backup__purpose { PIPELINE_RESTORES, PIPELINE_DELETES, PIPELINE_TRIES_DELETING };
void backup__inode_set_purpose(struct backup__inode *inode, enum backup__purpose purpose);
/* Submits a KV_MKNOD in `parent`. A new inode does not keep the ACLs and flags that it inherits. */
struct backup__inode *backup__inode_create(struct backup__inode *parent, const struct kv_op *op, struct slice path);
/* Gives `source` a further name once it has its first. With `may_fail`, a link that the source cannot take does not
 * make the command fail, and the result keeps the number 0. */
struct backup__inode *backup__inode_link(struct backup__inode *parent, struct backup__inode *source, struct slice name,
                                         struct slice path, bool may_fail);
/* The same, in place of a regular file. That stays if the source cannot be completed. */
void backup__file_relink(struct backup__inode *parent, struct backup__inode *source, struct slice name,
                         struct slice path, const struct backup__saved *replaces);
/* Finds the entry of `parent` that has this tracked path. BACKUP_DIRECTORY_MADE creates it as kv_path_walk() does. */
enum backup__wanted { BACKUP_ANY_TYPE, BACKUP_DIRECTORY, BACKUP_DIRECTORY_MADE };
struct backup__inode *backup__inode_find(struct backup__inode *parent, struct slice path, enum backup__wanted wanted);
/* Starts a regular file that is to become `name` in `parent`. It replaces an existing file only if `replaces` names it.
 */
struct backup__inode *backup__file_begin(struct backup__inode *parent, const struct fs_attr *attr, struct slice name,
                                         struct slice path, const struct backup__saved *replaces);
/* Submits the KV_UNLINK, KV_RMDIR or KV_VOLUME_DELETE of a tracked path. A file may be absent. */
void backup__inode_remove(struct backup__inode *parent, enum kv_code code, struct slice path);
/* Submits the removal of a name that is not a directory. */
void backup__file_remove(struct backup__inode *parent, struct slice name, struct slice path,
                         const struct backup__saved *saved);
/* Declares that all changes of the file have been submitted. It gets its name when they have succeeded. */
void backup__file_end(struct backup__inode *file);
/* Returns the operation that creates a member under `name`. */
struct kv_op backup__creation(const struct backup__member *member, struct slice name);
/* Returns 0 while the inode is being created. */
uint64_t backup__inode_number(const struct backup__inode *inode);
/* Submits the member's attributes, and with `resize` its size. They must follow the data, because a write removes file
 * capabilities. Protecting flags would forbid later links and entries, so they are set when the restore has succeeded.
 */
void backup__inode_restore(struct backup__inode *inode, const struct backup__member *member, bool resize);
void backup__inode_restore_xattrs(struct backup__inode *inode, const struct backup__member *member);
/* Submits a change of the inode, which is the target of a KV_COPY_RANGE. Waits if the pipeline is full. */
void backup__inode_change(struct backup__inode *inode, const struct kv_op *op);
/* Submits a change of a directory that is sent only when its earlier changes have succeeded and its files have their
 * names. */
void backup__inode_conclude(struct backup__inode *dir, const struct kv_op *op);
/* Gives a directory its mtime back when it has been released and its entries are complete. That is the time of `attr`,
 * or if that has always been NULL, the one with which it was found. */
void backup__inode_keep_time(struct backup__inode *dir, const struct fs_attr *attr, bool implicit);
/* Removes the extended attributes of a directory, and cancels the protecting flags that it was to get. */
void backup__inode_strip(struct backup__inode *dir, bool keeps_labels);
/* Submits inode flags. Protecting ones are deferred, as in backup__inode_restore(). */
void backup__inode_set_flags(struct backup__inode *inode, uint8_t flags);
/* Removes the ACLs and flags of an inode that existed before its member was read. */
void backup__inode_reset(struct backup__inode *inode, uint32_t mode);
void backup__inode_release(struct backup__inode *inode);

/* Makes the command fail because of a request about `path`. */
int backup__restore_failed(struct backup_cmd *cmd, int err, const char *path);

#endif
