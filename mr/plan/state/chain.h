/* chain.h - reads the directory of a chain. mr/coordinator/chain.c describes its layout and writes it. The caller frees
 * every returned path. */
#ifndef QFS_MR_CHAIN_H
#define QFS_MR_CHAIN_H

#include "mr/plan/state/chainfile.h"

/* Returns true if `path` is the directory of a chain. */
bool mr__chain_is(const char *path);
/* Returns false if `path` is not a chain's directory or its description cannot be read. */
bool mr__chain_read(const char *path, struct chainfile *out);
/* Returns the output of the job with this index, from 0. */
char *mr__chain_output(const char *path, size_t index);
/* Returns how many of the chain's jobs have published their output. */
uint32_t mr__chain_done(const char *path, uint32_t jobs);
/* Returns the directory of the unfinished job that makes `output`, or NULL. */
char *mr__chain_live_job(const char *output);
/* Returns the directory of the chain's current job. It is NULL if there is none or `path` is not a chain's. */
char *mr__chain_job(const char *path);

#endif
