/* interrupt.h - decides whether a signal to the caller ends its request. */
#ifndef QFS_MOUNT_CALLER_INTERRUPT_H
#define QFS_MOUNT_CALLER_INTERRUPT_H

struct request;

void mount__interrupt_watch(struct request *r);

#endif
