/* scrub.h - what `quorumfs scrub` shares with `status`. */
#ifndef QFS_CLI_SCRUB_H
#define QFS_CLI_SCRUB_H

#include "cli/cli.h"

/* Prints the last pass of each node, and the progress of a running one. */
void scrub_print_status(const struct cluster_facts *f);
/* Prints the result of the node's last pass, without a newline. */
void scrub_print_result(const struct node_facts *n);

#endif
