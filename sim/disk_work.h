/* disk_work.h - runs the work that is attached to an operation of a simulated disk (base/work.h).
 *
 * The operation's position decides when the work runs, where its parts end, their order and their buffer. */
#ifndef QFS_SIM_DISK_WORK_H
#define QFS_SIM_DISK_WORK_H

#include "base/base.h"

/* Fills some writes at once, so that they reach the disk even if their work is withdrawn. */
void sim_work_on_submit(const struct disk_io *io);
/* Completes io->p. Returns false if the work was withdrawn before it ran. */
bool sim_work_before_write(const struct disk_io *io);
/* Returns the result for the caller. */
int64_t sim_work_after_read(const struct disk_io *io, int64_t result);

#endif
