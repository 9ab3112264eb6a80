/* rejoin.h - the commands with which a machine that leaves can join again, with the same role and settings. */
#ifndef QFS_SETUP_REJOIN_H
#define QFS_SETUP_REJOIN_H

#include "admin/client/host/machine.h"

/* Finds the rights of the machine, which must still have its identities. Returns false if they are unknown. */
bool rejoin_find_grant(const struct machine *m, struct token_grant *out);
void rejoin_print_steps(const struct machine *m, const struct token_grant *grant);

#endif
