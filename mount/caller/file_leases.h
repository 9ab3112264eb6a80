/* file_leases.h - finds the leases that programs have taken with fcntl(F_SETLEASE). FUSE does not report them, and
 * opening such a file sends its program a SIGIO, which is fatal by default. */
#ifndef QFS_MOUNT_CALLER_FILE_LEASES_H
#define QFS_MOUNT_CALLER_FILE_LEASES_H

#include <sys/types.h>

#include "base/base.h"

/* `ino` is as stat(2) shows it. Returns true if /proc cannot tell. It can block, so it is for notifier threads. */
bool file_leases__exist(dev_t device, uint64_t ino);

#endif
