/* ops.h - the handlers of the FUSE operations. */
#ifndef QFS_MOUNT_OPS_OPS_H
#define QFS_MOUNT_OPS_OPS_H

#include "mount/state.h"

/* ops.c and its parts: one function a FUSE operation */
extern const struct fuse_lowlevel_ops mount__ops;
void mount__op_init(void *mount, struct fuse_conn_info *conn);
void mount__op_lookup(fuse_req_t req, fuse_ino_t parent, const char *name);
void mount__op_forget(fuse_req_t req, fuse_ino_t ino, uint64_t nlookup);
void mount__op_forget_multi(fuse_req_t req, size_t count, struct fuse_forget_data *forgets);
void mount__op_readlink(fuse_req_t req, fuse_ino_t ino);
void mount__op_mknod(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, dev_t rdev);
void mount__op_mkdir(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode);
void mount__op_symlink(fuse_req_t req, const char *target, fuse_ino_t parent, const char *name);
void mount__op_link(fuse_req_t req, fuse_ino_t ino, fuse_ino_t parent, const char *name);
void mount__op_unlink(fuse_req_t req, fuse_ino_t parent, const char *name);
void mount__op_rmdir(fuse_req_t req, fuse_ino_t parent, const char *name);
void mount__op_rename(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t to_parent, const char *to_name,
                      unsigned flags);
void mount__op_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void mount__op_setattr(fuse_req_t req, fuse_ino_t ino, struct stat *st, int to_set, struct fuse_file_info *fi);
void mount__op_statfs(fuse_req_t req, fuse_ino_t ino);
void mount__op_setxattr(fuse_req_t req, fuse_ino_t ino, const char *name, const char *value, size_t size, int flags);
void mount__op_getxattr(fuse_req_t req, fuse_ino_t ino, const char *name, size_t size);
void mount__op_listxattr(fuse_req_t req, fuse_ino_t ino, size_t size);
void mount__op_removexattr(fuse_req_t req, fuse_ino_t ino, const char *name);
void mount__op_ioctl(fuse_req_t req, fuse_ino_t ino, unsigned command, void *arg, struct fuse_file_info *fi,
                     unsigned flags, const void *in, size_t in_size, size_t out_size);
void mount__op_tmpfile(fuse_req_t req, fuse_ino_t parent, mode_t mode, struct fuse_file_info *fi);
void mount__op_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void mount__op_create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, struct fuse_file_info *fi);
void mount__op_release(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void mount__op_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi);
void mount__op_write(fuse_req_t req, fuse_ino_t ino, const char *buf, size_t size, off_t off,
                     struct fuse_file_info *fi);
void mount__op_retrieve_reply(fuse_req_t req, void *cookie, fuse_ino_t ino, off_t off, struct fuse_bufvec *page);
void mount__op_fallocate(fuse_req_t req, fuse_ino_t ino, int mode, off_t off, off_t len, struct fuse_file_info *fi);
void mount__op_lseek(fuse_req_t req, fuse_ino_t ino, off_t off, int whence, struct fuse_file_info *fi);
void mount__op_copy_file_range(fuse_req_t req, fuse_ino_t from, off_t from_off, struct fuse_file_info *from_fi,
                               fuse_ino_t to, off_t to_off, struct fuse_file_info *to_fi, size_t len, int flags);
void mount__op_opendir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void mount__op_readdir(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi);
void mount__op_readdirplus(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi);
void mount__op_releasedir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);

/* ops_dir.c */
struct dir *mount__dir_restore(struct mount *m, uint64_t id); /* of a slot of an earlier process */
/* Appends the directory, offset and name of each entry after which an open stream may continue. */
void mount__dirs_save(const struct mount *m, struct buf *out);
void mount__dirs_free(struct mount *m);

/* ops_sync.c. The first calls `finish` when all completed changes of the mount are committed. */
void mount__commit(struct request *r, uint64_t ino, void (*finish)(struct request *r, const struct kv_reply *reply));
/* A remount with -o sync reads this empty attribute, because the kernel itself syncs only after writes. */
#define MOUNT_SYNC_XATTR "system.quorumfs.sync"
void mount__become_synchronous(struct request *r);
void mount__op_syncfs(fuse_req_t req, fuse_ino_t ino, int padding);
void mount__op_fsync(fuse_req_t req, fuse_ino_t ino, int data_only, struct fuse_file_info *fi);

#endif
