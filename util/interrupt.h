/* interrupt.h - lets Ctrl-C end the calling script. A shell continues after a program that handles SIGINT and exits, so
 * such a program must clean up and then die of the signal. */
#ifndef QFS_UTIL_INTERRUPT_H
#define QFS_UTIL_INTERRUPT_H

/* Call this before any handler is set. Without it, or if SIGINT is ignored, interrupt_finish() does nothing. */
void interrupt_init(void);
/* Records a signal if it is SIGINT. A signal handler may call this. */
void interrupt_note(int signal_number);
/* Ends the process by SIGINT if one was recorded. */
void interrupt_finish(void);

#endif
