/* activity.h - tells a command that works in silence from one that hangs. */
#ifndef QFS_MR_TASK_ACTIVITY_H
#define QFS_MR_TASK_ACTIVITY_H

#include <stdint.h>
#include <sys/types.h>

/* Returns a number that changes while a descendant of the process computes, reads or writes. */
uint64_t mr__activity(pid_t root);

#endif
