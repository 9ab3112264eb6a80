/* interrupt.h - decides whether a signal to the caller ends its request. */
#ifndef QFS_MOUNT_CALLER_INTERRUPT_H
#define QFS_MOUNT_CALLER_INTERRUPT_H

struct request;

void mount__interrupt_watch(struct request *r);
/* Call it in addition for a READ that fills pages for which read(2) may be waiting. */
void mount__interrupt_watch_pages(struct request *r);

#endif
