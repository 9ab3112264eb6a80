/* thread.h - starts the threads of the disks and of offloaded work. Private to io/. */
#ifndef QFS_IO_THREAD_H
#define QFS_IO_THREAD_H

#include <uv.h>

/* Returns 0 or a negative error. The thread leaves all signals to the loop. */
int io__thread_start(uv_thread_t *thread, uv_thread_cb run, void *arg);

#endif
