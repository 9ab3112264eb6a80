/* libfuse.h - includes the low-level interface of libfuse at the version that the mount uses. */
#ifndef QFS_MOUNT_LIBFUSE_H
#define QFS_MOUNT_LIBFUSE_H

#define FUSE_USE_VERSION 35

#include <fuse_lowlevel.h>

#define MOUNT_LIBFUSE_HAS_TMPFILE (FUSE_VERSION >= FUSE_MAKE_VERSION(3, 17))

#endif
