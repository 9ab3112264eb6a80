/* chain.h - jobs one after the other; mr_chain() is in mr.h. */
#ifndef QFS_MR_CHAIN_H
#define QFS_MR_CHAIN_H

#include "mr/mr.h"

/* Returns true if `path` is the directory of a chain. */
bool mr__chain_is(const char *path);
/* Where the job at hand of the chain in `path` is. NULL: `path` is no chain's, or there is none now. free() it. */
char *mr__chain_job(const char *path);

#endif
