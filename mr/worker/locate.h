/* locate.h - finds the directory of a job on a machine that may have mounted the cluster elsewhere. */
#ifndef QFS_MR_WORKER_LOCATE_H
#define QFS_MR_WORKER_LOCATE_H

/* `path` is the coordinator's. Returns this machine's, which the caller frees, or reports the problem and returns NULL.
 * It forks, and a mount that hangs only delays it. */
char *mr__locate_job(const char *path);

#endif
