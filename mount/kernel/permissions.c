/* permissions.c - see permissions.h. tests/explore/attributes_model.c checks it against a model of the kernel. */
#include "mount/kernel/permissions.h"

#include <sys/stat.h>

enum { GROUP_SHIFT = 3 };

uint64_t permissions__digest(const struct fs_attr *attr)
{
    return hash_mix(hash_mix(hash_mix(hash_mix(attr->ino) ^ attr->mode) ^ attr->uid) ^ attr->gid) | 1;
}

void permissions__doubt(struct permissions *p)
{
    if (!p->doubted) {
        p->withdrawn = 0;
        p->check_failed = false;
    }
    p->doubted = p->disturbed = true;
}

static uint8_t withdrawn_by(const struct permissions *p, const struct fs_attr *attr)
{
    if (p->uid != attr->uid || p->gid != attr->gid) return S_IRWXO;
    uint32_t lost = p->mode & ~attr->mode;
    return (lost | lost >> GROUP_SHIFT) & S_IRWXO;
}

void permissions__seen(struct permissions *p, const struct fs_attr *attr)
{
    uint64_t digest = permissions__digest(attr);
    if (p->digest && p->digest != digest) {
        permissions__doubt(p);
        p->withdrawn |= withdrawn_by(p, attr);
    }
    p->digest = digest;
    p->mode = attr->mode;
    p->uid = attr->uid;
    p->gid = attr->gid;
}

bool permissions__setattr_ends_doubt(const struct permissions *p, const struct fs_attr *attr, uint32_t flags)
{
    if (flags & (FS_SET_MODE | FS_SET_UID | FS_SET_GID)) return true;
    return !p->doubted && p->digest == permissions__digest(attr);
}

void permissions__forced(struct permissions *p, int32_t thread, bool ends_doubt)
{
    check(p->digest != 0);
    if (!thread) return;
    p->installer = thread;
    p->disturbed = true;
    if (ends_doubt) p->doubted = false;
}

void permissions__receipt(struct permissions *p, int32_t thread)
{
    if (p->installer == thread) p->installer = 0;
}

int32_t permissions__begin_check(struct permissions *p)
{
    p->disturbed = false;
    return p->installer;
}

void permissions__confirm(struct permissions *p)
{
    check(p->digest != 0);
    if (p->disturbed) return;
    p->installer = 0;
    p->doubted = false;
}

void permissions__catch_up(struct fs_attr *attr, const struct fs_attr *reported)
{
    if (reported->ctime > attr->ctime) *attr = *reported;
}

/* The kernel forgets the ACL before it sends a GETATTR, but another thread can load it again before it changes. The
 * notification voids a reply, so it waits for one that brings nothing new. */
bool permissions__review_acl(struct permissions *p, bool changed, bool may_have_acl)
{
    p->old_acl |= changed && may_have_acl;
    if (changed || !p->old_acl || !permissions__are_certain(p)) return false;
    p->old_acl = false;
    return true;
}
