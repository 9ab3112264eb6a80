/* withdrawn.h - refuses to open an inode of a snapshot for a user who has lost that right (fs/snapshots/withdrawn.h).
 */
#ifndef QFS_MOUNT_OPS_WITHDRAWN_H
#define QFS_MOUNT_OPS_WITHDRAWN_H

#include "mount/request.h"

static inline bool mount__may_be_withdrawn(fuse_req_t req, uint64_t id)
{
    return fs_tag_of(id) && fs_tag_of(id) != FS_TAG_LIST && fuse_req_ctx(req)->uid != 0;
}

/* Fails the request, or calls resume(), which must set r->finish. Of r->call.op, only the code and the inode stay. */
void mount__unless_withdrawn(struct request *r, unsigned rights, void (*resume)(struct request *r));
/* Answers a request for FS_NARROWED_XATTR, whose r->finish sends the value. */
void mount__ask_narrowed(struct request *r);

#endif
