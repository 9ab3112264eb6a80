/* family.h - finds out which processes may work under another one's lock: its children, and those with its files. */
#ifndef QFS_MOUNT_CALLER_FAMILY_H
#define QFS_MOUNT_CALLER_FAMILY_H

#include <sys/types.h>

#include "base/base.h"

struct family_member {
    pid_t process, parent;
    pid_t own_id;  /* what getpid(2) returns in its own PID namespace */
    uint64_t name; /* a hash. A child that has not executed another program has that of its parent. */
};

/* Returns false if the thread has ended, even if it is still a zombie, or is unseen. */
bool family__describe(pid_t thread, struct family_member *out);
/* Whether the thread belongs to the same process as `ancestor`, which is a thread too, or to a descendant of that. */
bool family__descends_from(pid_t thread, pid_t ancestor);
/* Appends the u32 ids of the children of all its threads. */
void family__children(pid_t process, struct buf *out);
/* Returns the session of setsid(2), or 0 if that is unknown. A session that sudo, su or runuser has begun for its
 * command counts as that of their caller. */
pid_t family__session(pid_t thread);
/* Stores the user as whom the thread uses files. */
bool family__user(pid_t thread, uid_t *out);
/* Returns the seconds since the machine has booted, rounded down. */
uint32_t family__now(void);

/* Linux can make the reader of these facts wait while the process executes a program, which closes files and so waits
 * for the mount. The functions therefore give up after a second, and then return false. */

/* Stores the value that family__now() had when the thread started. */
bool family__started(pid_t thread, uint32_t *out);
/* Appends the u64 inode number of each of its descriptors on the device. A hidden process has none. */
bool family__open_files(pid_t process, dev_t device, struct buf *out);
/* Returns whether it has a descriptor of a directory at which the device is mounted, perhaps by a bind mount. */
bool family__opens_mount_point(pid_t process, dev_t device);

#endif
