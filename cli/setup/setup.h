/* setup.h - the commands that set up a machine as part of a secured cluster. They write the files and start the
 * services that the manual recipe in docs/SECURITY.md describes. */
#ifndef QFS_CLI_SETUP_H
#define QFS_CLI_SETUP_H

#include "cli/cli.h"

int cmd_init(int argc, char **argv);
int cmd_join(int argc, char **argv);
int cmd_token(int argc, char **argv);
int cmd_leave(int argc, char **argv);

struct setup_up {
    const char *http; /* may be NULL */
    uint64_t wait_ms;
    bool no_mount, writeback;
};
/* `quorumfs up` in a directory made by `init` or `join`. It does not wait for the other machines. */
int setup_up(const char *dir, const struct setup_up *options);
/* For `quorumfs down` in such a directory: replaces the members with the node that runs here, if there is one. */
int setup_local_members(struct cluster *cluster);

#endif
