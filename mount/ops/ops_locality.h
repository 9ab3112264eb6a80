/* ops_locality.h - the mount's side of base/locality.h. */
#ifndef QFS_MOUNT_OPS_LOCALITY_H
#define QFS_MOUNT_OPS_LOCALITY_H

#include "base/locality.h"
#include "mount/request.h"

/* Handles a GETXATTR whose name passes locality_is_name(). */
void mount__locality_request(fuse_req_t req, fuse_ino_t ino, const char *name, size_t size);
/* Handles LOCALITY_IOC_READ_END. */
void mount__set_read_end(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, uint64_t end);

#endif
