/* diagnose.h - explains network and TLS problems from the status replies of a cluster's nodes. */
#ifndef QFS_CLI_DIAGNOSE_H
#define QFS_CLI_DIAGNOSE_H

#include "cli/cli.h"

/* Prints the reason for each node that did not answer. */
void diagnose_unreachable(FILE *to, const struct cluster_facts *f);
/* If the nodes that answered follow a leader, but this machine reaches too little of the cluster, prints that and
 * returns true. */
bool diagnose_partial_view(FILE *to, const char *prefix, const struct cluster_facts *f);
/* Warns about nodes without TLS, certificates that expire soon, and an unfinished upgrade. */
void diagnose_warnings(FILE *to, const struct cluster_facts *f);

#endif
