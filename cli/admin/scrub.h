/* scrub.h - what `quorumfs scrub` shares with `node` and `status`. */
#ifndef QFS_CLI_SCRUB_H
#define QFS_CLI_SCRUB_H

#include "cli/cli.h"

/* These parse an option's value. They return EXIT_OK, or print the error and return EXIT_USAGE. */
int scrub_parse_rate(const char *command, const char *text, uint64_t *bytes_per_s);
int scrub_parse_interval(const char *command, const char *text, uint64_t *seconds);
/* Prints the last pass of each node, and the progress of a running one. */
void scrub_print_status(const struct cluster_facts *f);
/* Prints the result of the node's last pass, without a newline. */
void scrub_print_result(const struct node_facts *n);

#endif
