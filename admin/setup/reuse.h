/* reuse.h - hands the store of a former member to this machine's node, which then scans it instead of fetching its
 * data. A store holds only committed bytes, and those are the same on every member of a cluster. The functions print
 * their errors and return an exit code. */
#ifndef QFS_SETUP_REUSE_H
#define QFS_SETUP_REUSE_H

#include "admin/client/admin.h"
#include "admin/client/host/machine.h"

/* Also sets the owner of the directory, which may be empty. `replaces` is a member that this machine replaces, or 0. */
int reuse_store(struct admin *a, const struct machine *m, const char *path, uint64_t replaces);
/* Does that for the stores of a machine that runs or repeats `join`, from the one at index `first` on. */
int reuse_stores(const struct machine *m, unsigned first, struct token_grant *grant);
/* Refuses the stores of another cluster or member without spending the token. */
int reuse_check_stores(const struct machine *m, const struct token *token, const struct cluster *members);

#endif
