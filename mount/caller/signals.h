/* signals.h - classifies the signals that are pending for a thread blocked in a FUSE request. Private to mount/. */
#ifndef QFS_MOUNT_SIGNALS_H
#define QFS_MOUNT_SIGNALS_H

#include "mount/proc_status.h"

enum signal_effect {
    SIGNAL_HARMLESS,  /* none, job control, or a handled signal that programs do not expect to fail file I/O */
    SIGNAL_ROUTINE,   /* a handled SIGALRM, SIGHUP or SIGTERM, after which a program may go on with its work */
    SIGNAL_INTERRUPT, /* a handled SIGINT or SIGQUIT, or a fatal signal that a debugger may discard */
    SIGNAL_UNKNOWN,   /* The thread is not visible in /proc. */
    SIGNAL_FATAL,     /* the process terminates as soon as the system call returns */
};

enum signal_effect mount__signal_classify(const struct proc_status *status);
enum signal_effect mount__signal_pending(pid_t tid);

#endif
