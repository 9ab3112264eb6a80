/* member_name.h - the host names of the members. */
#ifndef QFS_CLUSTER_MEMBER_NAME_H
#define QFS_CLUSTER_MEMBER_NAME_H

#include "admin/client/cluster.h"

/* Writes the name of the machine that runs a member and returns `out`, or returns NULL if no node knows it. */
const char *facts_host(const struct cluster_facts *f, uint64_t id, char out[IDENTITY_NAME_MAX + 1]);
/* Returns true if a node holds the CA, as after `init` or `join`, so that advice can use tokens. */
bool facts_joined(const struct cluster_facts *f);
/* Returns false for a text that can name no member, such as "" or "0". */
bool member_text_valid(const char *text);
/* Converts a member's id or host name to its id. A number is always an id, and need not be a member's. The host in a
 * member's address also counts as its name. Prints the error and returns an exit code. */
int member_resolve(const struct cluster_facts *f, const char *text, uint64_t *id);

#endif
