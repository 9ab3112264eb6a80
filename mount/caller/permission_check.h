/* permission_check.h - tells the kernel's check of a directory's permissions from stat(2).
 *
 * Both send the same GETATTR, and one system call can send both, so only the caller's kernel stack shows the
 * difference. Reading it needs CAP_SYS_ADMIN. Every doubt counts as stat(2), which costs time but is always correct. */
#ifndef QFS_MOUNT_CALLER_PERMISSION_CHECK_H
#define QFS_MOUNT_CALLER_PERMISSION_CHECK_H

#include <stdbool.h>
#include <sys/types.h>

enum getattr_purpose {
    GETATTR_UNKNOWN,    /* The stack is hidden, or the thread is still running. */
    GETATTR_FOR_STAT,   /* or for anything else that is not known to be a permission check */
    GETATTR_FOR_CHECK,  /* No program will get the reply, which also holds for the next two. */
    GETATTR_FOR_WALK,   /* It is the check of a directory on a path, which holds no lock. */
    GETATTR_FOR_CHANGE, /* It is the check that follows the lookups of a change, usually under the directory's lock. */
};

/* For a thread that waits for the GETATTR of a directory. */
enum getattr_purpose permission_check__purpose(pid_t thread);

/* These two take the texts of /proc/TID/stack and /proc/TID/stat. The second returns whether the thread has left its
 * processor, given that the reader was running on `processor`. */
enum getattr_purpose permission_check__purpose_in(const char *stack);
bool permission_check__is_at_rest(const char *stat, int processor);

#endif
