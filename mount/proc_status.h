/* proc_status.h (public) - reads /proc/PID/status, for the mount and its command line. caller/ implements it, and
 * caller/thread.h has the mount's other questions about threads. */
#ifndef QFS_MOUNT_PROC_STATUS_H
#define QFS_MOUNT_PROC_STATUS_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#define PROC_NAME_MAX 16

/* A field that the text lacks is zero. */
struct proc_status {
    char name[PROC_NAME_MAX];
    char state; /* the letter that ps(1) shows */
    pid_t process, parent, tracer;
    pid_t own_id; /* what getpid(2) returns in its own PID namespace */
    uid_t real_uid, fs_uid;
    uint64_t capabilities;                      /* the effective set */
    uint64_t pending, blocked, ignored, caught; /* bit N - 1 is signal N; `pending` covers thread and process */
};

/* Returns false if the text has no user ids, so that a truncated file never describes root. */
bool proc_status_parse(const char *text, struct proc_status *out);
/* `pid` may be a thread id. Returns false if the process cannot be inspected. */
bool proc_status(pid_t pid, struct proc_status *out);
/* Whether the thread is running or waiting for a CPU. */
bool proc_is_runnable(pid_t thread);
/* Returns ns of a clock that stops while the machine is suspended, like threads and the kernel's timeouts. */
uint64_t proc_clock(void);
/* Whether /proc belongs to the PID namespace of this process. Otherwise a caller's id names another thread there. */
bool proc_is_own(void);
/* Whether it also reports run times. */
bool proc_shows_threads(void);

#endif
