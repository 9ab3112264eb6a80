/* spares.h (public) - forked processes that io_spawn() takes in place of an exec of /proc/self/exe, which would load
 * and relocate the libraries again. A spare waits for its arguments, environment and standard streams, and then calls
 * the program's main function anew. One that is not taken ends with its parent. */
#ifndef QFS_IO_SPARES_H
#define QFS_IO_SPARES_H

#include "io/io.h"

/* Call it before any loop, thread or identity exists. With a NULL `run`, only a former spare forks any. */
void io_fork_spares(unsigned count, int (*run)(int argc, char **argv));

/* For process.c: returns the spare that has become the child, or 0. */
pid_t io__start_spare(const struct io_child_options *o);

#endif
