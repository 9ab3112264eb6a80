/* signals.h - classifies the signals that are pending for a thread blocked in a FUSE request. Private to mount/. */
#ifndef QFS_MOUNT_SIGNALS_H
#define QFS_MOUNT_SIGNALS_H

#include "mount/proc_status.h"

enum signal_effect {
    SIGNAL_HARMLESS,  /* none, job control, or a handled signal that programs do not expect to fail file I/O */
    SIGNAL_ALARM,     /* a handled SIGALRM, which may be a timeout or only drive a progress meter */
    SIGNAL_INTERRUPT, /* a handled request to stop waiting, or an unknown signal */
    SIGNAL_FATAL,     /* the process terminates as soon as the system call returns */
};

enum signal_effect mount__signal_classify(const struct proc_status *status);
/* Returns SIGNAL_INTERRUPT for a thread that is not visible in /proc. */
enum signal_effect mount__signal_pending(pid_t tid);

#endif
