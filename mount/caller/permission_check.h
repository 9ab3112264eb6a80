/* permission_check.h - tells the kernel's check of a directory's permissions from stat(2).
 *
 * Both send the same GETATTR, and one system call can send both, so only the caller's kernel stack shows the
 * difference. Reading it needs CAP_SYS_ADMIN. Every doubt counts as stat(2), which costs time but is always correct. */
#ifndef QFS_MOUNT_CALLER_PERMISSION_CHECK_H
#define QFS_MOUNT_CALLER_PERMISSION_CHECK_H

#include <stdbool.h>
#include <sys/types.h>

/* For a thread that waits for the GETATTR of a directory. Returns true only if no program will get the reply. */
bool permission_check__is_caller(pid_t thread);

/* These two take the texts of /proc/TID/stack and /proc/TID/stat. The second returns whether the thread has left its
 * processor, given that the reader was running on `processor`. */
bool permission_check__is_in_stack(const char *stack);
bool permission_check__is_at_rest(const char *stat, int processor);

#endif
