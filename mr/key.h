/* key.h - the TLS key of a job whose user has no identity.
 *
 * The coordinator makes a CA for the job, issues one identity and discards the CA's key. Every process of the job uses
 * that identity, and so accepts only peers that have it. A process keeps it in an anonymous file and out of its
 * environment, because the job's commands may use quorumfs with an identity of their own. */
#ifndef QFS_MR_KEY_H
#define QFS_MR_KEY_H

#include "base/base.h"

/* Appends a new key to `pem`. `scratch` is a private local directory. Returns 0, or a negative error and `why`. */
int mr__job_key_make(const char *scratch, struct buf *pem, struct buf *why);

/* Makes the loops that this process creates from now on use the key. Returns 0 or a negative errno. */
int mr__job_key_use(struct slice pem);
void mr__job_key_forget(void);

/* Returns the descriptor of the file that holds the key, or -1 if this process uses none. */
int mr__job_key_fd(void);

/* Stores the key for workers that do not get it through ssh, in a file that only this user can read. Returns its path,
 * which the caller frees, or NULL with errno set. */
char *mr__job_key_store(const char *epoch_directory, struct slice pem);

/* Uses the key that is stored for the job or chain in `directory`, and returns false if there is none. */
bool mr__job_key_find(const char *directory);

#endif
