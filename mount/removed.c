/* removed.c - answers for directories, symbolic links and special files that have been removed.
 *
 * The store frees these inodes with their last name, but the kernel may still refer to one through a descriptor, a
 * working directory or a path walk that raced with a rename. The mount answers from the attributes it reported last.
 * Extended attributes are gone with the inode; setting one counts as having happened just before the removal. */
#include "mount/state.h"

#include <sys/stat.h>

static void set_attributes(struct fs_attr *attr, const struct kv_op *op, int64_t now)
{
    if (op->flags & FS_SET_MODE) attr->mode = (attr->mode & S_IFMT) | op->mode;
    if (op->flags & FS_SET_UID) attr->uid = op->uid;
    if (op->flags & FS_SET_GID) attr->gid = op->gid;
    if (op->flags & FS_SET_ATIME) attr->atime = op->atime;
    if (op->flags & FS_SET_MTIME) attr->mtime = op->mtime;
    if (op->flags & FS_SET_ATIME_NOW) attr->atime = now;
    if (op->flags & FS_SET_MTIME_NOW) attr->mtime = now;
    attr->ctime = fs_time_after(attr->ctime, now);
}

bool mount__removed_answer(struct mount *m, const struct kv_op *op, struct kv_reply *reply)
{
    struct node *n = mount__node_find(m, op->ino);
    if (!n || !n->attr.ino || S_ISREG(n->attr.mode)) return false;
    *reply = (struct kv_reply){0};
    switch (op->code) {
    case KV_SETATTR:
        set_attributes(&n->attr, op, clock_wall(m->clock));
        break;
    case KV_GETXATTR:
    case KV_REMOVEXATTR:
        reply->status = -ENODATA;
        break;
    case KV_GETATTR:
    case KV_LISTXATTR:
    case KV_SETXATTR:
        break;
    default:
        return false;
    }
    n->attr.nlink = 0;
    if (S_ISDIR(n->attr.mode)) n->attr.size = 0;
    reply->attr = n->attr;
    return true;
}
