/* proc_status.h - reads /proc/PID/status and its neighbors, for the mount and its command line. */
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
    uid_t real_uid, fs_uid;
    uint64_t capabilities;                      /* the effective set */
    uint64_t pending, blocked, ignored, caught; /* bit N - 1 is signal N; `pending` covers thread and process */
};

/* Returns false if the text has no user ids, so that a truncated file never describes root. */
bool proc_status_parse(const char *text, struct proc_status *out);
/* `pid` may be a thread id. Returns false if the process cannot be inspected. */
bool proc_status(pid_t pid, struct proc_status *out);
/* Reads the start of /proc/TID/NAME. Returns the number of bytes, or a negative errno. */
ssize_t proc_read(pid_t tid, const char *name, void *out, size_t size);
/* Returns the thread's CPU time in ns, which differs whenever it has run, or 0 if the kernel does not report it. */
uint64_t proc_run_time(pid_t thread);
/* Whether the thread is running or waiting for a CPU. */
bool proc_is_runnable(pid_t thread);
/* Returns ns of a clock that stops while the machine is suspended, like threads and the kernel's timeouts. */
uint64_t proc_clock(void);
/* Whether /proc belongs to the PID namespace of this process and reports run times. */
bool proc_shows_threads(void);

#endif
