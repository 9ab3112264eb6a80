/* warn.h (public) - lets a process choose which failed dials it logs. */
#ifndef QFS_IO_NET_WARN_H
#define QFS_IO_NET_WARN_H

#include <stdbool.h>

/* From now on, no loop logs a dial whose error passes this test. NULL logs all again. */
void io_expect_dial_errors(bool (*is_expected)(int err));

#endif
