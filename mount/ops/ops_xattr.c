/* ops_xattr.c - extended attributes, including POSIX ACLs and file capabilities.
 *
 * The kernel checks access to each namespace and enforces ACLs. It reads an ACL again whenever it refreshes the inode's
 * attributes, so a change on another mount takes effect at once. ACLs and capabilities need an upgraded cluster,
 * because older nodes neither inherit nor clear them. */
#include <sys/xattr.h>

#include "base/affix.h"
#include "fs/accounts/marks.h"
#include "fs/snapshots/narrowed.h"
#include "kv/promise.h"
#include "mount/exclusive.h"
#include "mount/activity.h"
#include "mount/caller/owner.h"
#include "mount/caller/program.h"
#include "mount/kernel/mappings.h"
#include "mount/ops/access.h"
#include "mount/ops/cached_write.h"
#include "mount/ops/ops.h"
#include "mount/ops/ops_locality.h"
#include "mount/ops/ops_holding.h"
#include "mount/ops/ops_quota.h"
#include "mount/ops/withdrawn.h"
#include "mount/quickstat.h"
#include "mount/state.h"

static bool is_acl(const char *name)
{
    return strcmp(name, FS_XATTR_ACL_ACCESS) == 0 || strcmp(name, FS_XATTR_ACL_DEFAULT) == 0;
}

/* The kernel reads these attributes on its own, and fails the system call on any error except ENODATA. */
static bool is_interpreted(const char *name) { return is_acl(name) || strcmp(name, FS_XATTR_CAPABILITY) == 0; }

static bool is_stored(const char *name)
{
    return is_acl(name) || str_starts_with(name, "user.") || str_starts_with(name, "trusted.") ||
           str_starts_with(name, "security.");
}

/* The mode governs only this namespace. */
static bool refuse_access(fuse_req_t req, fuse_ino_t ino, const char *name, unsigned rights)
{
    return str_starts_with(name, "user.") && mount__refuse_access(req, ino, rights);
}

static void finish_changed(struct request *r, const struct kv_reply *reply)
{
    if (reply->status < 0) return mount__reply_stale(r, reply->status);
    mount__reply_err(r, 0);
}

static void finish_compare_claim(struct request *r, const struct kv_reply *reply)
{
    if (reply->status < 0 && reply->status != -ENODATA) return mount__reply_stale(r, reply->status);
    mount__reply_err(r, reply->status >= 0 && slice_eq(reply->data, buf_slice(&r->data)) ? 0 : -EPERM);
}

static void finish_set_claim(struct request *r, const struct kv_reply *reply)
{
    if (reply->status != -EEXIST) return finish_changed(r, reply);
    r->call.op = (struct kv_op){.code = KV_GETXATTR, .ino = r->call.op.ino, .name = slice_str(FS_CLAIM_XATTR)};
    r->finish = finish_compare_claim;
    mount__send(r);
}

/* An archive or an old copy may have the label of another volume, which must not replace this one's. */
static void set_claim(struct request *r)
{
    put_bytes(&r->data, r->call.op.data);
    r->call.op.flags |= XATTR_CREATE;
    r->finish = finish_set_claim;
    mount__send(r);
}

void mount__op_setxattr(fuse_req_t req, fuse_ino_t ino, const char *name, const char *value, size_t size, int flags)
{
    if (!is_stored(name)) return mount__answer_err(req, -EOPNOTSUPP);
    if (refuse_access(req, ino, name, W_OK)) return;
    struct request *r = mount__begin(req, KV_SETXATTR, ino, finish_changed);
    if (!r) return;
    r->call.op.name = slice_str(name);
    r->call.op.data = slice_of(value, size);
    r->call.op.flags = (uint32_t)flags;
    if (strcmp(name, FS_CLAIM_XATTR) == 0 && !(flags & XATTR_CREATE)) return set_claim(r);
    if (is_acl(name)) return mount__send_as_owner(r);
    mount__send(r);
}

void mount__op_removexattr(fuse_req_t req, fuse_ino_t ino, const char *name)
{
    if (!is_stored(name)) return mount__answer_err(req, -EOPNOTSUPP);
    if (refuse_access(req, ino, name, W_OK)) return;
    struct request *r = mount__begin(req, KV_REMOVEXATTR, ino, finish_changed);
    if (!r) return;
    r->call.op.name = slice_str(name);
    if (is_acl(name)) return mount__send_as_owner(r);
    mount__send(r);
}

static void finish_getxattr(struct request *r, const struct kv_reply *reply)
{
    if (reply->status < 0) return mount__reply_stale(r, reply->status);
    mount__reply_xattr(r, reply->data);
}

/* A path walk or an O_PATH descriptor may still use an inode that has been removed. */
static void finish_get_interpreted(struct request *r, const struct kv_reply *reply)
{
    if (reply->status == -ENOENT) return mount__reply_err(r, -ENODATA);
    if (reply->status >= 0) mount__node_get(r->m, r->call.op.ino)->acl_read = true;
    finish_getxattr(r, reply);
}

/* ls -l asks for the label of every file until it gets EOPNOTSUPP. Programs that show or copy labels get ENODATA. */
static void finish_get_label(struct request *r, const struct kv_reply *reply)
{
    pid_t caller = fuse_req_ctx(r->req)->pid;
    if (reply->status == -ENODATA && !r->m->strict && caller != r->m->label_reader &&
        program__is_ls_without_labels(caller))
        return mount__reply_err(r, -EOPNOTSUPP);
    r->m->label_reader = caller;
    finish_getxattr(r, reply);
}

static void get_virtual(fuse_req_t req, fuse_ino_t ino, size_t size, void (*handle)(struct request *r))
{
    struct request *r = mount__begin(req, KV_GETXATTR, ino, NULL);
    if (!r) return;
    r->size = size;
    handle(r);
}

static void get_quotas(fuse_req_t req, fuse_ino_t ino, size_t size, uint64_t skipped)
{
    struct request *r = mount__begin(req, KV_GETXATTR, ino, NULL);
    if (!r) return;
    r->size = size;
    mount__quota_request(r, skipped);
}

static void get_permitted(struct request *r)
{
    r->finish = finish_getxattr;
    r->call.op.name = buf_slice(&r->data);
    mount__send(r);
}

static void get_narrowed(struct request *r)
{
    r->finish = finish_getxattr;
    mount__ask_narrowed(r);
}

void mount__op_getxattr(fuse_req_t req, fuse_ino_t ino, const char *name, size_t size)
{
    uint64_t skipped;
    if (strcmp(name, MOUNT_STATS_XATTR) == 0) return get_virtual(req, ino, size, mount__stats_reply);
    if (strcmp(name, MOUNT_WRITE_BACK_XATTR) == 0) return get_virtual(req, ino, size, mount__write_back_for_request);
    if (strcmp(name, MOUNT_ACTIVITY_XATTR) == 0) return get_virtual(req, ino, size, mount__activity_reply);
    if (strcmp(name, MOUNT_QUICKSTAT_XATTR) == 0) return get_virtual(req, ino, size, mount__quickstat_enable);
    if (strcmp(name, MOUNT_NOQUICKSTAT_XATTR) == 0) return get_virtual(req, ino, size, mount__quickstat_disable);
    if (strcmp(name, MOUNT_SYNC_XATTR) == 0) return get_virtual(req, ino, size, mount__become_synchronous);
    if (locality_is_name(slice_str(name))) return mount__locality_request(req, ino, name, size);
    if (mount__quota_name(name, &skipped)) return get_quotas(req, ino, size, skipped);
    if (strcmp(name, MOUNT_UPGRADE_XATTR) == 0) return get_virtual(req, ino, size, mount__upgrade_request);
    if (strcmp(name, MOUNT_HOLD_XATTR) == 0) return get_virtual(req, ino, size, mount__holding_take);
    if (strcmp(name, MOUNT_RELEASE_XATTR) == 0) return get_virtual(req, ino, size, mount__holding_release);
    if (strcmp(name, MOUNT_USE_XATTR) == 0) return get_virtual(req, ino, size, mount__holding_tell_use);
    if (strcmp(name, FS_NARROWED_XATTR) == 0) return get_virtual(req, ino, size, get_narrowed);
    if (strcmp(name, FS_XATTR_CAPABILITY) == 0) mount__cached_write_expect(req, ino);
    if (!is_stored(name)) return mount__answer_err(req, -EOPNOTSUPP);
    if (refuse_access(req, ino, name, R_OK)) return;
    struct request *r =
        mount__begin(req, KV_GETXATTR, ino, is_interpreted(name) ? finish_get_interpreted : finish_getxattr);
    if (!r) return;
    /* The kernel does not cache this error, and goes on to the capabilities of the mount's thread. */
    if (is_acl(name) && mount__batch_of(r)) return mount__reply_err(r, -EACCES);
    if (strcmp(name, XATTR_LABEL) == 0) r->finish = finish_get_label;
    put_bytes(&r->data, slice_str(name));
    r->call.op.name = buf_slice(&r->data);
    r->size = size;
    if (str_starts_with(name, "user.") && mount__may_be_withdrawn(req, ino))
        return mount__unless_withdrawn(r, R_OK, get_permitted);
    if (strcmp(name, FS_XATTR_CAPABILITY) != 0) return mount__quickstat_send(r, ino);
    /* This request precedes each truncation and allocation, during which the kernel discards all attributes. */
    r->node = mount__node_find(r->m, ino);
    mount__order_after_check(r, mount__send);
}

static void finish_listxattr(struct request *r, const struct kv_reply *reply)
{
    if (reply->status < 0) return mount__reply_stale(r, reply->status);
    mount__reply_xattr_names(r, reply->data);
}

void mount__op_listxattr(fuse_req_t req, fuse_ino_t ino, size_t size)
{
    struct request *r = mount__begin(req, KV_LISTXATTR, ino, finish_listxattr);
    if (!r) return;
    r->size = size;
    mount__quickstat_send(r, ino);
}
