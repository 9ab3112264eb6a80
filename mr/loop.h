/* loop.h - creates the event loop of a coordinator or worker. */
#ifndef QFS_MR_LOOP_H
#define QFS_MR_LOOP_H

#include "io/io.h"

/* The loop prints network warnings. With an identity it accepts only peers that may write, because a coordinator runs
 * commands on its workers and a worker decides what the output contains. */
struct io_loop *mr__loop_new(void);

#endif
