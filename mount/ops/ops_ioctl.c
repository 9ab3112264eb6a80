/* ops_ioctl.c - the ioctls that read and set inode flags, for chattr(1), lsattr(1) and overlayfs.
 *
 * The kernel checks who may set a flag, but it does not enforce the flags of a FUSE inode. The store does that. */
#include "mount/caller/caller.h"
#include "mount/caller/owner.h"
#include "mount/lock_lease.h"
#include "mount/locks.h"
#include "mount/ops/ops.h"
#include "mount/ops/ops_locality.h"

#include <linux/capability.h>
#include <linux/fs.h>

/* A flag has one value in the store, one for FS_IOC_GETFLAGS and one for FS_IOC_FSGETXATTR. */
enum encoding { STORED, FLAGS, XFLAGS, ENCODINGS };

static const uint32_t flag_values[][ENCODINGS] = {
    {FS_FLAG_IMMUTABLE, FS_IMMUTABLE_FL, FS_XFLAG_IMMUTABLE},
    {FS_FLAG_APPEND, FS_APPEND_FL, FS_XFLAG_APPEND},
    {FS_FLAG_NODUMP, FS_NODUMP_FL, FS_XFLAG_NODUMP},
    {FS_FLAG_NOATIME, FS_NOATIME_FL, FS_XFLAG_NOATIME},
};

static uint32_t convert(uint32_t flags, enum encoding from, enum encoding to)
{
    uint32_t result = 0;
    for (size_t i = 0; i < sizeof flag_values / sizeof *flag_values; i++)
        if (flags & flag_values[i][from]) result |= flag_values[i][to];
    return result;
}

static void finish_get_flags(struct request *r, const struct kv_reply *reply)
{
    if (reply->status < 0) return mount__reply_stale(r, reply->status);
    uint32_t flags = convert(reply->attr.flags, STORED, FLAGS);
    mount__reply_ioctl(r, slice_of(&flags, sizeof flags));
}

static void finish_get_xflags(struct request *r, const struct kv_reply *reply)
{
    if (reply->status < 0) return mount__reply_stale(r, reply->status);
    struct fsxattr attributes = {.fsx_xflags = convert(reply->attr.flags, STORED, XFLAGS)};
    mount__reply_ioctl(r, slice_of(&attributes, sizeof attributes));
}

static void finish_set(struct request *r, const struct kv_reply *reply)
{
    if (reply->status < 0) return mount__reply_stale(r, reply->status);
    mount__reply_ioctl(r, (struct slice){0});
}

static void set_flags(fuse_req_t req, fuse_ino_t ino, uint32_t flags, enum encoding encoding)
{
    if (flags & ~convert(FS_FLAGS_ALL, STORED, encoding)) return mount__answer_err(req, -EOPNOTSUPP);
    struct request *r = mount__begin(req, KV_SETFLAGS, ino, finish_set);
    if (!r) return;
    r->call.op.flags = convert(flags, encoding, STORED);
    /* Another mount may have protected the file since the kernel made its own check. */
    r->call.op.mode =
        mount__caller_capable(req, CAP_LINUX_IMMUTABLE) ? FS_FLAGS_ALL : FS_FLAGS_ALL & ~FS_FLAGS_PROTECTING;
    mount__send_as_owner(r);
}

static void set_xflags(fuse_req_t req, fuse_ino_t ino, const void *in)
{
    struct fsxattr attributes;
    memcpy(&attributes, in, sizeof attributes);
    if (attributes.fsx_projid || attributes.fsx_extsize || attributes.fsx_cowextsize)
        return mount__answer_err(req, -EOPNOTSUPP);
    set_flags(req, ino, attributes.fsx_xflags, XFLAGS);
}

void mount__op_ioctl(fuse_req_t req, fuse_ino_t ino, unsigned command, void *arg, struct fuse_file_info *fi,
                     unsigned flags, const void *in, size_t in_size, size_t out_size)
{
    if (command == MOUNT_IOC_LOCK_LEASE || command == MOUNT_IOC_LOCK_FENCE)
        return mount__lock_lease_ioctl(req, ino, command, fi);
    if (command == LOCALITY_IOC_READ_END && in_size >= sizeof(uint64_t))
        return mount__set_read_end(req, ino, fi, load_u64(in));
    if (command == FS_IOC_SETFLAGS && in_size >= sizeof(uint32_t)) return set_flags(req, ino, load_u32(in), FLAGS);
    if (command == FS_IOC_FSSETXATTR && in_size >= sizeof(struct fsxattr)) return set_xflags(req, ino, in);
    if (command != FS_IOC_GETFLAGS && command != FS_IOC_FSGETXATTR) return mount__answer_err(req, -ENOTTY);
    struct request *r =
        mount__begin(req, KV_GETATTR, ino, command == FS_IOC_GETFLAGS ? finish_get_flags : finish_get_xflags);
    if (!r) return;
    r->call.op.flags = CACHE_WITH_FLAGS;
    mount__send(r);
}
