/* ports.h - the range of TCP ports on which the processes of a job listen. */
#ifndef QFS_MR_JOB_PORTS_H
#define QFS_MR_JOB_PORTS_H

#include "base/base.h"
#include "mr/settings.h"

/* Listens at `address`. If its port is 0, it takes a free one from the range. Returns 0 and the actual address in
 * `*out`, which the caller frees, or a negative error and `why`. */
int mr__ports_listen(struct net *net, const char *address, struct mr_ports ports,
                     void (*accept)(void *arg, struct conn *c), void *arg, char **out, struct buf *why);

/* Returns FIRST-LAST, which the caller frees. */
char *mr__ports_text(struct mr_ports ports);

/* A coordinator stores a range that is not the default in the directory of its epoch, where workers find it. */
int mr__ports_store(const char *epoch_directory, struct mr_ports ports);
struct mr_ports mr__ports_of_job(const char *job_directory);

#endif
